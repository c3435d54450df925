#include "node/core/token_config.h"

#include "base/guard.h"
#include "base/settings_scope.h"

#include <stdio.h>
#include <string.h>

#define PREFIX "sasl.oauthbearer."

enum { PREFIX_BYTES_MAX = 64 };

struct reader {
    const struct stele_settings *settings;
    const struct stele_listener *listener;
    struct stele_arena *arena;
    const char *missing; /* the first required setting that is empty */
    bool lacks_memory;
};

const struct stele_settings *stele_mechanism_settings(const struct stele_settings *settings,
                                                      const struct stele_listener *listener,
                                                      enum stele_sasl_mechanism mechanism, const char *name)
{
    char scope[STELE_LISTENER_NAME_BYTES + 16];
    (void)snprintf(scope, sizeof(scope), "%s.%s", listener->name, stele_sasl_name(mechanism));
    const struct stele_settings *own = stele_settings_for(settings, scope, name);
    return own != settings ? own : stele_settings_for(settings, listener->name, name);
}

static const struct stele_settings *settings_of(const struct reader *reader, const char *name)
{
    return stele_mechanism_settings(reader->settings, reader->listener, STELE_SASL_OAUTHBEARER, name);
}

static int64_t read_number(const struct reader *reader, const char *name)
{
    return stele_settings_int(settings_of(reader, name), name);
}

static const char *read_text(struct reader *reader, const char *name)
{
    const char *text = stele_settings_text(settings_of(reader, name), name);
    const char *copy = stele_arena_string(reader->arena, text, strlen(text));
    reader->lacks_memory |= copy == NULL;
    return copy != NULL ? copy : "";
}

static const char *require_text(struct reader *reader, const char *name)
{
    const char *text = read_text(reader, name);
    if (text[strspn(text, ", \t")] == 0 && reader->missing == NULL)
        reader->missing = name;
    return text;
}

/* Strimzi's spelling would match no claim, and so no Deny for a group. */
static bool is_json_path(const char *claim)
{
    return claim[0] == '[' || (claim[0] == '$' && (claim[1] == '.' || claim[1] == '[')) || strstr(claim, "[*]") != NULL;
}

/* What follows the prefix; NULL: `text` does not have it. */
static const char *after(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : NULL;
}

/* Clients may read the settings, so the URL must not hold a password. */
static bool take_url(struct stele_key_source *source)
{
    const char *url = source->url,
               *host = after(url, "https://") != NULL ? after(url, "https://") : after(url, "http://");
    if (host != NULL)
        return strcspn(host, "/?#") > 0 && strcspn(host, "@") >= strcspn(host, "/?#") && strchr(url, ' ') == NULL;
    source->path = after(url, "file://") != NULL ? after(url, "file://") : after(url, "file:");
    return source->path != NULL && source->path[0] != 0;
}

/* A listener with its own URL has another provider, which must not get the token for the node's. */
static const char *read_token_file(struct reader *reader)
{
    static const char name[] = PREFIX "jwks.endpoint.token.file";
    const bool has_own_url = settings_of(reader, PREFIX "jwks.endpoint.url") != reader->settings;
    return has_own_url && settings_of(reader, name) == reader->settings && STELE_GUARD(1837) ? ""
                                                                                             : read_text(reader, name);
}

/* With '=', a prefixed name could be the subject of a certificate. */
static bool is_usable_prefix(const char *prefix)
{
    return prefix[0] == 0 ||
           (strlen(prefix) <= PREFIX_BYTES_MAX && stele_user_problem(prefix) == NULL && strpbrk(prefix, " ;=") == NULL);
}

enum stele_err stele_token_config_read(const struct stele_settings *settings, const struct stele_listener *listener,
                                       struct stele_arena *arena, struct stele_key_source *out_source,
                                       struct stele_token_rules *out_rules, struct stele_error *error)
{
    struct reader reader = {.settings = settings, .listener = listener, .arena = arena};
    out_source->url = require_text(&reader, PREFIX "jwks.endpoint.url");
    out_source->ca_file = read_text(&reader, PREFIX "jwks.endpoint.ca.location");
    out_source->token_file = read_token_file(&reader);
    out_source->refresh_ms = read_number(&reader, PREFIX "jwks.endpoint.refresh.ms");
    out_source->backoff_ms = read_number(&reader, PREFIX "jwks.endpoint.retry.backoff.ms");
    out_source->backoff_max_ms = read_number(&reader, PREFIX "jwks.endpoint.retry.backoff.max.ms");
    out_source->cache_age_max_ms = read_number(&reader, PREFIX "jwks.cache.max.age.ms");
    out_rules->issuer = require_text(&reader, PREFIX "expected.issuer");
    out_rules->audiences = require_text(&reader, PREFIX "expected.audience");
    out_rules->name_claim = require_text(&reader, PREFIX "sub.claim.name");
    out_rules->groups_claim = read_text(&reader, PREFIX "groups.claim.name");
    out_rules->group_delimiters = read_text(&reader, PREFIX "groups.claim.delimiter");
    out_rules->skew_ms = 1000 * read_number(&reader, PREFIX "clock.skew.seconds");
    out_rules->type = read_text(&reader, PREFIX "expected.type");
    out_rules->prefix = read_text(&reader, PREFIX "principal.prefix");
    if (strcmp(out_rules->group_delimiters, "space") == 0)
        out_rules->group_delimiters = " ";
    if (reader.lacks_memory)
        return stele_error_set(error, STELE_NO_MEMORY, "out of memory");
    if (reader.missing != NULL && STELE_GUARD(935))
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "listener %s offers OAUTHBEARER, which always verifies tokens: set %s, or leave the "
                               "mechanism out of listener.name.%s.sasl.enabled.mechanisms",
                               listener->name, reader.missing, listener->name);
    if ((is_json_path(out_rules->name_claim) || is_json_path(out_rules->groups_claim)) && STELE_GUARD(1072))
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "listener %s: " PREFIX "%s.claim.name takes no JSONPath: write $.a.b or [a].[b] as a.b",
                               listener->name, is_json_path(out_rules->name_claim) ? "sub" : "groups");
    if (!is_usable_prefix(out_rules->prefix))
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "listener %s: " PREFIX "principal.prefix must have at most %d bytes of UTF-8, without "
                               "blanks, control characters, ; and =, such as partner/",
                               listener->name, PREFIX_BYTES_MAX);
    if (!take_url(out_source))
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "listener %s: " PREFIX "jwks.endpoint.url must be https://HOST/PATH, http://HOST/PATH "
                               "or file:///PATH, without a user or a password",
                               listener->name);
    if (out_source->path != NULL) { /* a file needs no token and no copy */
        out_source->token_file = "";
        out_source->cache_age_max_ms = 0;
    }
    return STELE_OK;
}
