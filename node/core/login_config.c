#include "node/core/login_config.h"

#include "base/guard.h"
#include "base/settings_scope.h"
#include "node/core/placeholder.h"

#include <string.h>

enum { FILE_BYTES_MAX = 1 << 20 };

const char *stele_credentials_line(const char *line, size_t count, struct stele_credentials *out)
{
    out->user[0] = 0;
    count -= count > 0 && line[count - 1] == '\r';
    if (count == 0 || line[0] == '#')
        return NULL;
    const char *equals = memchr(line, '=', count);
    if (equals == NULL || equals == line || memchr(line, 0, count) != NULL)
        return "write NAME=PASSWORD";
    const size_t name_bytes = (size_t)(equals - line), password_bytes = count - name_bytes - 1;
    if (name_bytes > STELE_USER_BYTES_MAX || password_bytes > STELE_PASSWORD_BYTES_MAX)
        return "a name may have 255 bytes, and a password 1024";
    if (line[0] == ' ' || equals[-1] == ' ')
        return "write NAME=PASSWORD without blanks around the name";
    memcpy(out->user, line, name_bytes);
    out->user[name_bytes] = 0;
    memcpy(out->password, equals + 1, password_bytes);
    out->password[password_bytes] = 0;
    const char *problem = stele_user_problem(out->user);
    return problem != NULL ? problem : stele_password_problem(out->password);
}

const struct stele_file_user *stele_login_config_user(const struct stele_login_config *config, const char *name)
{
    for (size_t i = 0; i < config->user_count; i++) {
        if (strcmp(config->users[i].name, name) == 0)
            return &config->users[i];
    }
    return NULL;
}

static bool add_user(struct stele_login_config *config, struct stele_env *env, const struct stele_credentials *line)
{
    if (config->users == NULL)
        config->users = stele_mem_array(env->mem, STELE_MEM_NODE, STELE_FILE_USERS_MAX, sizeof(*config->users));
    if (config->users == NULL)
        return false;
    struct stele_file_user *user = &config->users[config->user_count++];
    memcpy(user->name, line->user, sizeof(user->name));
    return stele_verifier_new(env, STELE_SASL_SCRAM_SHA_256, STELE_ITERATIONS_MIN, line->password, &user->sha_256) &&
           stele_verifier_new(env, STELE_SASL_SCRAM_SHA_512, STELE_ITERATIONS_MIN, line->password, &user->sha_512);
}

/* Only the password of `own_name` is kept; "" is the first user, and NULL is nobody. */
static enum stele_err read_users(struct stele_login_config *config, struct stele_env *env, const char *path,
                                 const char *text, size_t count, const char *own_name, struct stele_error *error)
{
    struct stele_credentials line = {.mechanism = STELE_SASL_NONE};
    enum stele_err err = STELE_OK;
    for (size_t at = 0, number = 1; at < count && err == STELE_OK; number++) {
        const char *end = memchr(text + at, '\n', count - at);
        const size_t bytes = end != NULL ? (size_t)(end - text) - at : count - at;
        const char *problem = stele_credentials_line(text + at, bytes, &line);
        at += bytes + 1;
        if (problem == NULL && line.user[0] == 0)
            continue;
        if (problem == NULL && stele_login_config_user(config, line.user) != NULL)
            problem = "an earlier line has the same user";
        if (problem == NULL && config->user_count == STELE_FILE_USERS_MAX)
            problem = "the file may have 64 users; create the others with stele user create";
        if (problem != NULL)
            err = stele_error_set(error, STELE_INVALID_CONFIG, "sasl.credentials.file: %.300s:%zu: %s", path, number,
                                  problem);
        else if (!add_user(config, env, &line))
            err = stele_error_set(error, STELE_NO_MEMORY, "out of memory");
        else if (own_name != NULL && (own_name[0] == 0 ? config->user_count == 1 : strcmp(own_name, line.user) == 0))
            config->own = line;
        stele_wipe(&line, sizeof(line));
    }
    return err;
}

static enum stele_err read_file(struct stele_login_config *config, struct stele_env *env, const char *path,
                                const char *own_name, struct stele_error *error)
{
    uint8_t *text = NULL;
    size_t count = 0;
    enum stele_err err = stele_vfs_read_whole(env->vfs, env->mem, STELE_MEM_NODE, path, FILE_BYTES_MAX, &text, &count);
    if (err != STELE_OK)
        return stele_error_set(error, err == STELE_NO_MEMORY ? err : STELE_INVALID_CONFIG,
                               "sasl.credentials.file: cannot read %.300s: %s; check the path and its permissions",
                               path, err == STELE_NOT_FOUND ? "no such file" : stele_err_text(err));
    err = read_users(config, env, path, (const char *)text, count, own_name, error);
    stele_wipe(text, count);
    stele_mem_free(env->mem, text);
    return err;
}

bool stele_login_config_offers(const struct stele_listener_login *listener, enum stele_sasl_mechanism mechanism,
                               bool is_encrypted)
{
    return (listener->mechanisms & 1u << mechanism) != 0 &&
           (mechanism != STELE_SASL_PLAIN || is_encrypted || listener->has_clear_plain);
}

unsigned stele_listener_mechanisms(const struct stele_settings *settings, const struct stele_listener *listener)
{
    static const char name[] = "sasl.enabled.mechanisms";
    const char *enabled = stele_settings_text(stele_settings_for(settings, listener->name, name), name);
    unsigned mechanisms = 0;
    for (int mechanism = STELE_SASL_SCRAM_SHA_256; mechanism <= STELE_SASL_OAUTHBEARER; mechanism++) {
        if (listener->has_sasl && strstr(enabled, stele_sasl_name((enum stele_sasl_mechanism)mechanism)) != NULL)
            mechanisms |= 1u << mechanism;
    }
    return mechanisms;
}

static enum stele_err load_listener(struct stele_listener_login *login, struct stele_arena *texts,
                                    const struct stele_settings *settings, const struct stele_listener *listener,
                                    struct stele_error *error)
{
    static const char reauth[] = "connections.max.reauth.ms", enabled[] = "sasl.enabled.mechanisms";
    login->mechanisms = stele_listener_mechanisms(settings, listener);
    login->has_clear_plain =
        !listener->has_tls && (login->mechanisms & 1u << STELE_SASL_PLAIN) != 0 &&
        (stele_settings_is_set(stele_settings_for(settings, listener->name, enabled), enabled) || !STELE_GUARD(1800));
    if (login->mechanisms == 0)
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "listener %s offers no SASL mechanism: add SCRAM-SHA-512 to sasl.enabled.mechanisms",
                               listener->name);
    for (int i = STELE_SASL_SCRAM_SHA_256; i <= STELE_SASL_OAUTHBEARER; i++)
        login->reauth_ms[i] = stele_settings_int(
            stele_mechanism_settings(settings, listener, (enum stele_sasl_mechanism)i, reauth), reauth);
    if (!stele_login_config_offers(login, STELE_SASL_OAUTHBEARER, listener->has_tls))
        return STELE_OK;
    return stele_token_config_read(settings, listener, texts, &login->key_source, &login->rules, error);
}

/* host/config has checked the lines. */
static enum stele_err load_plain_users(struct stele_listener_login *login, struct stele_env *env,
                                       struct stele_arena *texts, const char *lines, struct stele_error *error)
{
    struct stele_credentials line = {.mechanism = STELE_SASL_NONE};
    size_t count = 0;
    for (const char *at = strchr(lines, '='); at != NULL; at = strchr(at + strcspn(at, "\n"), '='))
        count++;
    if (count == 0)
        return STELE_OK;
    login->plain_users = stele_arena_array(texts, count, sizeof(*login->plain_users));
    bool is_made = login->plain_users != NULL;
    for (const char *at = lines; *at != 0 && is_made; at += *at == '\n') {
        const size_t bytes = strcspn(at, "\n");
        if (stele_credentials_line(at, bytes, &line) == NULL && line.user[0] != 0) {
            struct stele_plain_user *user = &login->plain_users[login->plain_user_count++];
            memcpy(user->name, line.user, sizeof(user->name));
            /* Nobody knows the new password. A listener without users would accept the stored ones instead. */
            if (stele_has_placeholder(line.password) && STELE_GUARD(1890))
                is_made = stele_sasl_random(env, line.password);
            is_made = is_made && stele_verifier_new(env, STELE_SASL_SCRAM_SHA_512, STELE_ITERATIONS_MIN, line.password,
                                                    &user->verifier);
        }
        at += bytes;
    }
    stele_wipe(&line, sizeof(line));
    return is_made ? STELE_OK : stele_error_set(error, STELE_NO_MEMORY, "out of memory");
}

static void read_limits(struct stele_login_config *config, const struct stele_settings *settings)
{
    config->frame_bytes_max = (uint32_t)stele_settings_int(settings, "sasl.server.max.receive.size");
    config->timeout_ms = stele_settings_int(settings, "connection.authentication.timeout.ms");
    config->failure_delay_ms = stele_settings_int(settings, "connection.failed.authentication.delay.ms");
    config->pending_max = (int)stele_settings_int(settings, "max.unauthenticated.connections");
}

static enum stele_err take_own(struct stele_login_config *config, const struct stele_settings *settings,
                               const struct stele_listeners *listeners, struct stele_error *error)
{
    const struct stele_listener *peer = stele_listeners_peer(listeners);
    const struct stele_listener_login *offer = &config->listeners[peer - listeners->items];
    const char *name = stele_settings_text(settings, "sasl.mechanism.inter.broker.protocol");
    const char *user = stele_settings_text(settings, "sasl.inter.broker.username");
    const bool is_by_token = stele_sasl_mechanism_of(name) == STELE_SASL_OAUTHBEARER;
    const bool is_alone = stele_settings_text(settings, "peers")[0] == 0;
    const enum stele_sasl_mechanism mechanism = stele_sasl_mechanism_of(name);
    /* A node never sends its own password in the clear. */
    const bool is_usable =
        stele_login_config_offers(offer, mechanism, peer->has_tls) && (mechanism != STELE_SASL_PLAIN || peer->has_tls);
    const bool has_only_plain_clients =
        config->user_count == 0 ? offer->plain_user_count > 0 : offer->has_clear_plain && !is_usable;
    if (is_alone && has_only_plain_clients) {
        stele_wipe(&config->own, sizeof(config->own));
        return STELE_OK;
    }
    if (is_alone && offer->key_source.url != NULL &&
        (is_by_token || config->user_count == 0 || offer->mechanisms == 1u << STELE_SASL_OAUTHBEARER)) {
        stele_wipe(&config->own, sizeof(config->own));
        return STELE_OK;
    }
    if (is_by_token)
        return stele_error_set(
            error, STELE_INVALID_CONFIG,
            "sasl.mechanism.inter.broker.protocol: nodes do not use OAUTHBEARER among themselves, so "
            "that they outlast an outage of the provider: enable SCRAM-SHA-512 on listener %s and "
            "name it here, and set sasl.credentials.file",
            peer->name);
    if (config->user_count == 0)
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "listener %s is for other nodes and uses SASL: set sasl.credentials.file to a file with "
                               "a line NAME=PASSWORD, the same on every node",
                               peer->name);
    if (config->own.user[0] == 0)
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "sasl.inter.broker.username: sasl.credentials.file has no user %.255s", user);
    config->own.mechanism = mechanism;
    if (!is_usable)
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "sasl.mechanism.inter.broker.protocol: listener %s does not offer %s; it must be in "
                               "sasl.enabled.mechanisms, and between nodes PLAIN needs SASL_SSL",
                               peer->name, name);
    return STELE_OK;
}

static enum stele_err load_sasl(struct stele_login_config *config, struct stele_env *env,
                                const struct stele_settings *settings, const struct stele_listeners *listeners,
                                struct stele_error *error)
{
    const struct stele_listener *peer = stele_listeners_peer(listeners);
    const char *path = stele_settings_text(settings, "sasl.credentials.file");
    stele_arena_init(&config->texts, env->mem, STELE_MEM_NODE, 0);
    config->texts.is_secret = true;
    config->has_sasl = true;
    for (int i = 0; i < listeners->count; i++) {
        const struct stele_listener *listener = &listeners->items[i];
        enum stele_err err = listener->has_sasl
                                 ? load_listener(&config->listeners[i], &config->texts, settings, listener, error)
                                 : STELE_OK;
        if (err == STELE_OK && stele_login_config_offers(&config->listeners[i], STELE_SASL_PLAIN, listener->has_tls))
            err = load_plain_users(&config->listeners[i], env, &config->texts,
                                   stele_settings_text(stele_mechanism_settings(settings, listener, STELE_SASL_PLAIN,
                                                                                STELE_PLAIN_USERS_SETTING),
                                                       STELE_PLAIN_USERS_SETTING),
                                   error);
        if (err != STELE_OK)
            return err;
        const char *claim = config->listeners[i].rules.groups_claim;
        config->has_groups |= claim != NULL && claim[0] != 0;
    }
    config->history = stele_mem_alloc(env->mem, STELE_MEM_NODE, sizeof(*config->history));
    if (config->history == NULL)
        return stele_error_set(error, STELE_NO_MEMORY, "memory ran out");
    if (!stele_sasl_random(env, config->decoy_key) ||
        !env->ops->secure_random(env, config->history->key, sizeof(config->history->key)))
        return stele_error_set(error, STELE_NO_MEMORY, "the secure random generator failed");
    const char *own_name = peer->has_sasl ? stele_settings_text(settings, "sasl.inter.broker.username") : NULL;
    enum stele_err err = path[0] != 0 ? read_file(config, env, path, own_name, error) : STELE_OK;
    return err == STELE_OK && peer->has_sasl ? take_own(config, settings, listeners, error) : err;
}

static enum stele_err load_naming(struct stele_certificate_naming *naming, struct stele_mem *mem,
                                  const struct stele_settings *settings, const struct stele_listener *listener,
                                  struct stele_error *error)
{
    static const char rules[] = "ssl.principal.mapping.rules", legacy[] = "ssl.principal.legacy.names";
    const struct stele_settings *from = stele_settings_for(settings, listener->name, rules);
    struct stele_error cause = {.text = ""};
    naming->ignores_legacy_names = !stele_settings_bool(stele_settings_for(settings, listener->name, legacy), legacy);
    if (stele_settings_text(from, rules)[0] == 0 || strcmp(stele_settings_text(from, rules), "DEFAULT") == 0)
        return STELE_OK;
    if (from == settings)
        return stele_principal_mapping_new(mem, stele_settings_text(from, rules), &naming->mapping, error);
    enum stele_err err = stele_principal_mapping_new(mem, stele_settings_text(from, rules), &naming->mapping, &cause);
    return err == STELE_OK ? err : stele_error_set(error, err, "listener %s: %.400s", listener->name, cause.text);
}

enum stele_err stele_login_config_load(struct stele_login_config *config, struct stele_env *env,
                                       const struct stele_settings *settings, const struct stele_listeners *listeners,
                                       struct stele_error *error)
{
    bool has_sasl = false;
    enum stele_err err = STELE_OK;
    for (int i = 0; i < listeners->count && err == STELE_OK; i++) {
        has_sasl = has_sasl || listeners->items[i].has_sasl;
        err = load_naming(&config->namings[i], env->mem, settings, &listeners->items[i], error);
    }
    if (err != STELE_OK || !has_sasl)
        return err;
    read_limits(config, settings);
    return load_sasl(config, env, settings, listeners, error);
}

void stele_login_config_deinit(struct stele_login_config *config, struct stele_mem *mem)
{
    if (config->users != NULL)
        stele_wipe(config->users, config->user_count * sizeof(*config->users));
    stele_mem_free(mem, config->users);
    if (config->history != NULL)
        stele_wipe(config->history, sizeof(*config->history));
    stele_mem_free(mem, config->history);
    for (int i = 0; i < STELE_LISTENERS_MAX; i++)
        stele_principal_mapping_free(config->namings[i].mapping);
    if (config->has_sasl)
        stele_arena_deinit(&config->texts);
    stele_wipe(config, sizeof(*config));
}
