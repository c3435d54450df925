/* Any text as controller.quorum.voters: it is refused, or becomes valid peers. It is also a variable and the advertised
 * listeners of the image for Kafka's users. */
#include "base/check.h"
#include "base/test/support.h"
#include "host/config/config.h"
#include "node/core/peer_list.h"
#include "node/core/settings.h"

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
    struct stele_peer_list peers;
    char text[5000] = "";
    int row_count = 0;
    const struct stele_setting_row *rows = stele_node_setting_rows(&row_count);
    stele_test_mem_init(&memory);
    struct stele_node_config config = {.settings = stele_settings_new(&memory.mem, rows, row_count), .report = drop};
    memcpy(text, bytes, count < sizeof(text) ? count : sizeof(text) - 1);
    stele_config_take(&config, "node.id", "2", "fuzz");
    stele_config_take(&config, "controller.quorum.voters", text, "fuzz");
    stele_config__map_kraft(&config);
    STELE_ASSERT(stele_peer_list_parse(stele_settings_text(config.settings, "peers"), &peers, NULL) == STELE_OK);
    config.is_kafka_image = true;
    stele_config_take(&config, "advertised.listeners", text, "fuzz");
    stele_config_read_environment(&config, (char *[]){text, NULL});
    stele_config__fit_kafka_image(&config);
    stele_settings_free(config.settings);
    STELE_ASSERT(stele_mem_is_empty(&memory.mem));
    return 0;
}
