/* Any text as KAFKA_CREATE_TOPICS, with its first line as the separator: the node starts, and every topic is valid. */
#include "base/check.h"
#include "base/test/support.h"
#include "host/config/config.h"
#include "node/core/settings.h"
#include "storage/files/checkpoint.h"

#include <stdio.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

static void drop(void *arg, enum stele_trace_level level, const char *text)
{
    (void)arg;
    (void)level;
    (void)text;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    struct stele_test_mem memory;
    char text[5000] = "", topics[5100], separator[5100];
    int row_count = 0;
    const struct stele_setting_row *rows = stele_node_setting_rows(&row_count);
    stele_test_mem_init(&memory);
    struct stele_node_config config = {
        .settings = stele_settings_new(&memory.mem, rows, row_count), .report = drop, .is_kafka_image = true};
    memcpy(text, bytes, count < sizeof(text) ? count : sizeof(text) - 1);
    const size_t line_bytes = strcspn(text, "\n");
    (void)snprintf(separator, sizeof(separator), "KAFKA_CREATE_TOPICS_SEPARATOR=%.*s", (int)line_bytes, text);
    (void)snprintf(topics, sizeof(topics), "KAFKA_CREATE_TOPICS=%s", text + line_bytes);
    stele_config_read_topics(&config, &memory.mem, (char *[]){topics, separator, NULL});
    STELE_ASSERT(config.errors == 0);
    for (size_t i = 0; i < config.start_topics.count; i++) {
        const struct stele_start_topic *topic = &config.start_topics.topics[i];
        STELE_ASSERT(stele_topic_name_is_legal(topic->name) && topic->partition_count > 0 &&
                     topic->replication_factor > 0);
    }
    stele_mem_free(&memory.mem, config.start_topics.topics);
    stele_settings_free(config.settings);
    STELE_ASSERT(stele_mem_is_empty(&memory.mem));
    return 0;
}
