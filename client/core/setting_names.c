#include "client/core/setting_names.h"

#include "client/core/client_internal.h"

#include <stdio.h>
#include <string.h>

#define DIGITS "0123456789"
#define LONGEST_MS "2147483647" /* 24 days, for librdkafka's "no limit" */

/** Reads up to 12 digits, and returns what follows them. NULL: there are none, or more. */
static const char *read_digits(const char *text, int64_t *out_number)
{
    const size_t count = strspn(text, DIGITS);
    if (count == 0 || count > 12)
        return NULL;
    *out_number = 0;
    for (size_t i = 0; i < count; i++)
        *out_number = (*out_number * 10) + (text[i] - '0');
    return text + count;
}

static bool read_number(const char *text, int64_t min, int64_t max, int64_t *out_number)
{
    const char *rest = read_digits(text, out_number);
    return rest != NULL && *rest == 0 && *out_number >= min && *out_number <= max;
}

static enum stele_err set_number(struct stele_settings *set, const char *name, int64_t number,
                                 struct stele_error *error)
{
    char text[STELE_SETTING_NUMBER_BYTES];
    (void)snprintf(text, sizeof(text), "%lld", (long long)number);
    return stele_settings_set(set, name, text, "call", error);
}

static enum stele_err set_buffer_kbytes(struct stele_settings *set, const char *value, struct stele_error *error)
{
    int64_t kbytes = 0;
    if (!read_number(value, 1, INT32_MAX, &kbytes))
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "queue.buffering.max.kbytes=%.100s: the value must be a number of KiB from 1 to %d; "
                               "buffer.memory takes units",
                               value, INT32_MAX);
    return set_number(set, "buffer.memory", kbytes * 1024, error);
}

/* The codec may be chosen later, so each codec gets the nearest level that it has. */
static enum stele_err set_compression_level(struct stele_settings *set, const char *value, struct stele_error *error)
{
    static const struct {
        const char *name;
        int min, max;
    } levels[] = {
        {"compression.gzip.level", 1, 9}, {"compression.lz4.level", 1, 12}, {"compression.zstd.level", 0, 12}};
    int64_t level = -1;
    if (strcmp(value, "-1") != 0 && !read_number(value, 0, 12, &level))
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "compression.level=%.100s: the value must be between -1 and 12", value);
    enum stele_err err = STELE_OK;
    for (size_t i = 0; i < STELE_ARRAY_LEN(levels) && err == STELE_OK; i++) {
        if (level == -1)
            stele_settings_unset(set, levels[i].name);
        else
            err = set_number(set, levels[i].name, stele_min_i64(stele_max_i64(level, levels[i].min), levels[i].max),
                             error);
    }
    return err;
}

static const struct alias {
    const char *name;
    const char *ours; /* NULL: `convert` sets the value */
    enum stele_err (*convert)(struct stele_settings *set, const char *value, struct stele_error *error);
} aliases[] = {
    {"auto.commit.enable", "enable.auto.commit", NULL},
    {"compression.codec", "compression.type", NULL},
    {"compression.level", NULL, set_compression_level},
    {"fetch.message.max.bytes", "max.partition.fetch.bytes", NULL},
    {"fetch.wait.max.ms", "fetch.max.wait.ms", NULL},
    {"max.in.flight", "max.in.flight.requests.per.connection", NULL},
    {"message.max.bytes", "max.request.size", NULL},
    {"message.send.max.retries", "retries", NULL},
    {"message.timeout.ms", "delivery.timeout.ms", NULL},
    {"queue.buffering.max.kbytes", NULL, set_buffer_kbytes},
    {"queue.buffering.max.ms", "linger.ms", NULL},
    {"request.required.acks", "acks", NULL},
    {"socket.timeout.ms", "request.timeout.ms", NULL},
    {"topic.metadata.refresh.interval.ms", "metadata.max.age.ms", NULL},
};

static const struct {
    const char *name, *theirs;
    const char *ours; /* NULL: the setting keeps its value */
} special_values[] = {
    {"auto.offset.reset", "smallest", "earliest"}, {"auto.offset.reset", "beginning", "earliest"},
    {"auto.offset.reset", "largest", "latest"},    {"auto.offset.reset", "end", "latest"},
    {"auto.offset.reset", "error", "none"},        {"compression.type", "inherit", NULL},
    {"delivery.timeout.ms", "0", LONGEST_MS},      {"metadata.max.age.ms", "-1", LONGEST_MS},
};

/* Settings of other clients whose job libstele does in another way. */
static const struct {
    const char *name, *advice;
} replaced[] = {
    {"batch.num.messages", "batch.size limits a batch, in bytes"},
    {"enable.partition.eof", "compare the consumer's position with stele_topic_offsets"},
    {"group.protocol", "libstele always uses the consumer protocol of KIP-848"},
    {"heartbeat.interval.ms", "the coordinator chooses the interval"},
    {"partition.assignment.strategy", "use group.remote.assignor"},
    {"partitioner", "keys are hashed with murmur2; for another rule, set the message's partition"},
    {"queue.buffering.max.messages", "buffer.memory limits the queue, in bytes"},
    {"transactional.id", "pass the id to stele_transactor_new"},
};

static const struct alias *find_alias(const char *name)
{
    for (size_t i = 0; i < STELE_ARRAY_LEN(aliases); i++) {
        if (strcmp(aliases[i].name, name) == 0)
            return &aliases[i];
    }
    return NULL;
}

static const struct stele_setting_row *find_row(const char *name)
{
    int count = 0;
    const struct stele_setting_row *rows = stele_client__setting_rows(&count);
    return stele_settings_find(rows, count, name, false, NULL);
}

bool stele_client__is_bootstrap_name(const char *name)
{
    return strcmp(name, "bootstrap.servers") == 0 || strcmp(name, "metadata.broker.list") == 0;
}

const char *stele_client__setting_name(const char *name)
{
    const struct alias *alias = find_alias(name);
    if (alias != NULL)
        return alias->ours != NULL ? alias->ours : alias->name;
    const struct stele_setting_row *row = find_row(name);
    return row != NULL ? row->name : NULL;
}

static const char *nearer(const char *name, const char *a, const char *b)
{
    return stele_setting_name_distance(name, b) < stele_setting_name_distance(name, a) ? b : a;
}

static enum stele_err refuse_unknown(const char *name, struct stele_error *error)
{
    enum { TYPO_EDITS_MAX = 3 }; /* a name that differs more is probably another setting */
    const char *advice = "`stele -X list` shows all settings", *nearest = "bootstrap.servers";
    int count = 0;
    const struct stele_setting_row *rows = stele_client__setting_rows(&count);
    for (int i = 0; i < count; i++)
        nearest = nearer(name, nearest, rows[i].name);
    for (size_t i = 0; i < STELE_ARRAY_LEN(aliases); i++)
        nearest = nearer(name, nearest, aliases[i].name);
    if (stele_setting_name_distance(name, nearest) <= stele_min_i64(TYPO_EDITS_MAX, (int64_t)strlen(name) / 2))
        return stele_error_set(error, STELE_INVALID_CONFIG, "there is no client setting '%.100s'; the nearest is '%s'",
                               name, nearest);
    for (size_t i = 0; i < STELE_ARRAY_LEN(replaced); i++) {
        if (strcmp(replaced[i].name, name) == 0)
            advice = replaced[i].advice;
    }
    return stele_error_set(error, STELE_INVALID_CONFIG, "there is no client setting '%.100s'; %s", name, advice);
}

/* Also takes the values that only librdkafka has. */
static enum stele_err set_own(struct stele_settings *set, const char *name, const char *value,
                              struct stele_error *error)
{
    enum { THEIR_IN_FLIGHT_MAX = 1000000 };
    const struct stele_setting_row *row = find_row(name);
    if (row == NULL)
        return refuse_unknown(name, error);
    for (size_t i = 0; i < STELE_ARRAY_LEN(special_values); i++) {
        const char *ours = special_values[i].ours;
        if (strcmp(special_values[i].name, name) == 0 && strcmp(special_values[i].theirs, value) == 0)
            return ours != NULL ? stele_settings_set(set, name, ours, "call", error) : STELE_OK;
    }
    int64_t number = 0;
    if (strcmp(name, "max.in.flight.requests.per.connection") == 0 &&
        read_number(value, row->max, THEIR_IN_FLIGHT_MAX, &number))
        return set_number(set, name, row->max, error);
    const char *point = strcmp(name, "linger.ms") == 0 ? read_digits(value, &number) : NULL;
    if (point != NULL && *point == '.' && point[1 + strspn(point + 1, DIGITS)] == 0) /* rounded up */
        return set_number(set, name, number + (strpbrk(point, "123456789") != NULL), error);
    return stele_settings_set(set, name, value, "call", error);
}

enum stele_err stele_client__set(struct stele_settings *set, const char *name, const char *value,
                                 struct stele_error *error)
{
    const struct alias *alias = find_alias(name);
    if (alias == NULL)
        return set_own(set, name, value, error);
    if (alias->ours == NULL)
        return alias->convert(set, value, error);
    struct stele_error cause = {.text = ""};
    const enum stele_err err = set_own(set, alias->ours, value, &cause);
    return err == STELE_OK ? err : stele_error_set(error, err, "%s stands for %.400s", name, cause.text);
}
