#include "node/mirror/definition/definition.h"

#include "base/address.h"
#include "coordinator/patterns/pattern.h"
#include "node/metadata/metadata_mirrors.h"
#include "node/mirror/source/source.h"
#include "replication/types.h"

#include <string.h>

enum { FILE_NAME_BYTES = 256, SHOWN_BYTES = 100 };

static bool is_plain_name(const char *name, size_t bytes_max)
{
    size_t count = 0;
    for (char c = name[0]; c != 0; c = name[++count]) {
        const bool is_word = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_';
        if (!is_word && (count == 0 || (c != '.' && c != '-')))
            return false;
    }
    return count > 0 && count < bytes_max;
}

enum stele_err stele_mirror_name_check(const char *name, struct stele_error *error)
{
    char shown[SHOWN_BYTES];
    if (is_plain_name(name, STELE_MIRROR_NAME_BYTES))
        return STELE_OK;
    return stele_error_set(error, STELE_INVALID_REQUEST,
                           "invalid mirror name '%s': use 1 to %d of a-z A-Z 0-9 . _ -, and neither . nor - first",
                           stele_source_printable(name, shown, sizeof(shown)), STELE_MIRROR_NAME_BYTES - 1);
}

static bool is_address(const char *text, size_t count)
{
    char address[STELE_ADDRESS_BYTES], host[STELE_HOST_BYTES];
    int32_t port = 0;
    if (count >= sizeof(address))
        return false;
    for (size_t i = 0; i < count; i++) {
        if (text[i] <= ' ' || text[i] > '~' || text[i] == '/' || text[i] == '@')
            return false;
    }
    memcpy(address, text, count);
    address[count] = 0;
    return stele_address_split(address, host, &port) == STELE_OK && host[0] != 0 && port > 0;
}

/* The message does not quote the address, because a URL may contain a password. */
static enum stele_err check_bootstrap(const char *bootstrap, struct stele_error *error)
{
    if (strlen(bootstrap) > STELE_MIRROR_BOOTSTRAP_BYTES_MAX)
        return stele_error_set(error, STELE_INVALID_REQUEST,
                               "the source's addresses are longer than %d bytes; a few brokers are enough",
                               STELE_MIRROR_BOOTSTRAP_BYTES_MAX);
    for (int number = 1;; number++) {
        const char *comma = strchr(bootstrap, ',');
        if (!is_address(bootstrap, comma != NULL ? (size_t)(comma - bootstrap) : strlen(bootstrap)))
            return stele_error_set(
                error, STELE_INVALID_REQUEST,
                "address %d of the source is not HOST:PORT; write them as in kafka1:9092,kafka2:9092", number);
        if (comma == NULL)
            return STELE_OK;
        bootstrap = comma + 1;
    }
}

static enum stele_err check_pattern(struct stele_mem *mem, const char *text, const char *what,
                                    struct stele_error *error)
{
    struct stele_pattern *pattern = NULL;
    struct stele_error reason = {.text = "memory ran out"};
    if (strlen(text) > STELE_MIRROR_PATTERN_BYTES_MAX)
        return stele_error_set(error, STELE_INVALID_REGULAR_EXPRESSION, "the pattern of %s is longer than %d bytes",
                               what, STELE_MIRROR_PATTERN_BYTES_MAX);
    const enum stele_err err = stele_pattern_new(mem, text, &pattern, &reason);
    stele_pattern_free(pattern);
    if (err == STELE_OK)
        return STELE_OK;
    return stele_error_set(error, err, "%s: %.300s. Write a pattern for whole names, such as 'orders|clicks-.*'", what,
                           reason.text);
}

enum stele_err stele_mirror_definition_check(struct stele_mem *mem, const struct stele_mirror_definition *definition,
                                             struct stele_error *error)
{
    if (definition->topics[0] == 0)
        return stele_error_set(error, STELE_INVALID_REQUEST, "the pattern of topics is empty; '.*' matches all topics");
    if (definition->client_config[0] != 0 && !is_plain_name(definition->client_config, FILE_NAME_BYTES))
        return stele_error_set(
            error, STELE_INVALID_REQUEST,
            "the client config must be the name of a file in every node's mirror.config.dir, without a directory");
    if (definition->bytes_per_s < 0)
        return stele_error_set(error, STELE_INVALID_REQUEST, "the throttle cannot be negative; 0 means no limit");
    if (definition->replication_factor < 0 || definition->replication_factor > STELE_REPLICAS_MAX)
        return stele_error_set(error, STELE_INVALID_REQUEST,
                               "the replication factor must be 1 to %d, or 0 for the source's", STELE_REPLICAS_MAX);
    enum stele_err err = check_bootstrap(definition->bootstrap, error);
    if (err == STELE_OK)
        err = check_pattern(mem, definition->topics, "topics", error);
    if (err == STELE_OK && definition->groups[0] != 0)
        err = check_pattern(mem, definition->groups, "groups", error);
    if (err == STELE_OK && definition->excluded_topics[0] != 0)
        err = check_pattern(mem, definition->excluded_topics, "excluded topics", error);
    if (err == STELE_OK && definition->excluded_groups[0] != 0)
        err = check_pattern(mem, definition->excluded_groups, "excluded groups", error);
    return err;
}

struct stele_mirror_definition stele_mirror_definition_of(const struct stele_alter_mirror_request *request)
{
    struct stele_mirror_definition definition = request->definition;
    definition.excluded_topics = definition.excluded_topics != NULL ? definition.excluded_topics : "";
    definition.excluded_groups = definition.excluded_groups != NULL ? definition.excluded_groups : "";
    return definition;
}

bool stele_mirror_definition_same_topics(const struct stele_mirror_definition *a,
                                         const struct stele_mirror_definition *b)
{
    return strcmp(a->topics, b->topics) == 0 && strcmp(a->excluded_topics, b->excluded_topics) == 0;
}

bool stele_mirror_definition_same_groups(const struct stele_mirror_definition *a,
                                         const struct stele_mirror_definition *b)
{
    return strcmp(a->groups, b->groups) == 0 && strcmp(a->excluded_groups, b->excluded_groups) == 0;
}

bool stele_mirror_definition_equal(const struct stele_mirror_definition *a, const struct stele_mirror_definition *b)
{
    return strcmp(a->name, b->name) == 0 && strcmp(a->bootstrap, b->bootstrap) == 0 &&
           stele_mirror_definition_same_topics(a, b) && stele_mirror_definition_same_groups(a, b) &&
           strcmp(a->client_config, b->client_config) == 0 && a->copies_acls == b->copies_acls &&
           a->bytes_per_s == b->bytes_per_s && a->is_paused == b->is_paused &&
           a->replication_factor == b->replication_factor;
}

bool stele_mirror_definition_take(struct stele_mirror_definition *definition,
                                  const struct stele_mirror_definition *from, const char *field)
{
#define TAKE(name)                                                                                                     \
    if (strcmp(field, #name) == 0) {                                                                                   \
        definition->name = from->name;                                                                                 \
        return true;                                                                                                   \
    }
    TAKE(bootstrap)
    TAKE(topics)
    TAKE(groups)
    TAKE(excluded_topics)
    TAKE(excluded_groups)
    TAKE(client_config)
    TAKE(copies_acls)
    TAKE(bytes_per_s)
    TAKE(is_paused)
    TAKE(replication_factor)
#undef TAKE
    return false;
}
