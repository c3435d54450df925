/* KAFKA_CREATE_TOPICS, as the image wurstmeister/kafka reads it (docs/kafka-image-reference.md). */
#include "host/config/config.h"
#include "node/core/settings.h"
#include "storage/files/checkpoint.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TOPICS "KAFKA_CREATE_TOPICS"
#define BLANKS " \t\r\n"

enum { TOPICS_MAX = 10000, REPLICAS_MAX = 16, DEFAULT_TIMEOUT_S = 60, TIMEOUT_S_MAX = 86400 };

/* NULL: it is not set. */
static const char *value_of(char *const *variables, const char *name)
{
    const size_t bytes = strlen(name);
    for (; *variables != NULL; variables++) {
        if (strncmp(*variables, name, bytes) == 0 && (*variables)[bytes] == '=')
            return *variables + bytes + 1;
    }
    return NULL;
}

/* Release 0.6 and wurstmeister/kafka start with any value, so only --check counts the error. */
static void complain(struct stele_node_config *config, const char *variable, const char *value, const char *problem)
{
    const int errors = config->errors;
    stele_config_report(config, STELE_LEVEL_ERROR, variable, "'%.300s' is ignored: %s", value, problem);
    if (!config->is_check)
        config->errors = errors;
}

static char *trim(char *text)
{
    text += strspn(text, BLANKS);
    for (char *end = text + strlen(text); end > text && strchr(BLANKS, end[-1]) != NULL; end--)
        end[-1] = 0;
    return text;
}

/* 0: it is no number from 1 to `max`. */
static int32_t number_of(const char *text, int32_t max)
{
    const long long number = text[strspn(text, "0123456789")] == 0 ? strtoll(text, NULL, 10) : 0;
    return number <= max ? (int32_t)number : 0;
}

/* Splits `entry` in place. Returns what is wrong with it, or NULL. */
static const char *read_entry(char *entry, struct stele_start_topic *out, struct stele_error *error)
{
    int row_count = 0;
    const struct stele_setting_row *rows = stele_node_setting_rows(&row_count);
    const char *name = strsep(&entry, ":"), *partitions = strsep(&entry, ":"), *replicas = strsep(&entry, ":");
    if (replicas == NULL || (entry != NULL && strchr(entry, ':') != NULL))
        return "write NAME:PARTITIONS:REPLICAS or NAME:PARTITIONS:REPLICAS:CLEANUP_POLICY, with a comma or " TOPICS
               "_SEPARATOR between topics";
    *out = (struct stele_start_topic){.name = name,
                                      .partition_count = number_of(partitions, STELE_PARTITIONS_MAX),
                                      .replication_factor = number_of(replicas, REPLICAS_MAX),
                                      .cleanup_policy = entry != NULL && entry[0] != 0 ? entry : NULL};
    if (!stele_topic_name_is_legal(name))
        (void)stele_error_set(error, STELE_INVALID_CONFIG, "a topic's name has 1 to %d of a-z A-Z 0-9 . _ -",
                              STELE_TOPIC_NAME_MAX);
    else if (out->partition_count == 0)
        (void)stele_error_set(error, STELE_INVALID_CONFIG, "PARTITIONS must be 1 to %d", STELE_PARTITIONS_MAX);
    else if (out->replication_factor == 0)
        (void)stele_error_set(error, STELE_INVALID_CONFIG, "REPLICAS must be 1 to %d", REPLICAS_MAX);
    else if (out->cleanup_policy == NULL ||
             stele_settings_check_topic(rows, row_count, "cleanup.policy", out->cleanup_policy, error) == STELE_OK)
        return NULL;
    return error->text;
}

static void take_entry(struct stele_node_config *config, char *entry)
{
    struct stele_start_topic_list *list = &config->start_topics;
    struct stele_error error = {.text = ""};
    struct stele_start_topic topic;
    char whole[300];
    (void)snprintf(whole, sizeof(whole), "%s", entry);
    const char *problem =
        list->count == TOPICS_MAX ? "there are more than 10,000 topics" : read_entry(entry, &topic, &error);
    if (problem != NULL)
        complain(config, TOPICS, whole, problem);
    else
        list->topics[list->count++] = topic;
}

/* Like the shell's IFS, each character separates. The manual of wurstmeister/kafka spells a line break $'\n'. */
static const char *separators_of(struct stele_node_config *config, const char *value)
{
    if (value == NULL)
        return ",";
    if (strcmp(value, "$'\\n'") == 0 || strcmp(value, "\\n") == 0)
        return "\n";
    for (const char *at = value; *at != 0; at++) {
        if (isalnum((unsigned char)*at) || *at == ':') {
            complain(config, TOPICS "_SEPARATOR", value, "a letter, digit or colon cannot separate topics");
            return ",";
        }
    }
    return value;
}

static int64_t timeout_ms_of(struct stele_node_config *config, const char *value)
{
    const int64_t seconds = value != NULL ? number_of(value, TIMEOUT_S_MAX) : 0;
    if (seconds == 0 && value != NULL && value[0] != 0)
        complain(config, "START_TIMEOUT", value, "give 1 to 86400 seconds");
    return (seconds > 0 ? seconds : DEFAULT_TIMEOUT_S) * 1000;
}

void stele_config_read_topics(struct stele_node_config *config, struct stele_mem *mem, char *const *variables)
{
    const char *value = value_of(variables, TOPICS);
    if (!config->is_kafka_image || value == NULL || value[0] == 0)
        return;
    if (stele_config__has_role(config, "controller") && !stele_config__has_role(config, "broker")) {
        stele_config_report(config, STELE_LEVEL_WARN, NULL, TOPICS " applies only on brokers, not on this controller");
        return;
    }
    const char *separators = separators_of(config, value_of(variables, TOPICS "_SEPARATOR"));
    const size_t bytes = strlen(value) + 1, room = stele_min_size(bytes / strlen("a:1:1") + 1, TOPICS_MAX);
    struct stele_start_topic_list *list = &config->start_topics;
    list->timeout_ms = timeout_ms_of(config, value_of(variables, "START_TIMEOUT"));
    list->topics = stele_mem_alloc(mem, STELE_MEM_HOST, room * sizeof(*list->topics) + bytes);
    if (list->topics == NULL) {
        stele_config_report(config, STELE_LEVEL_ERROR, TOPICS, "out of memory");
        return;
    }
    for (char *rest = memcpy(list->topics + room, value, bytes); rest != NULL;) {
        char *entry = trim(strsep(&rest, separators));
        if (entry[0] != 0)
            take_entry(config, entry);
    }
}
