#include "cli/admin/setting_risks.h"

#include "cli/common/format.h"
#include "cli/common/options.h"
#include "node/core/setting_warnings.h"

#include <string.h>

enum { MINUTE_MS = 60000, DAY_SECONDS = 86400, SMALL_BYTES = 1024 };

void stele_setting_risks_warn(const struct stele_setting *settings, bool of_topic)
{
    for (; settings->name != NULL; settings++) {
        const char *risk =
            settings->value == NULL ? NULL : stele_setting_risk(settings->name, settings->value, of_topic);
        if (risk != NULL)
            stele_format_line(stderr, "warning: %s: %s", settings->name, risk);
    }
}

static bool is_lowered(struct stele_client *client, int kind, const char *subject, const char *name, int64_t value)
{
    const char *const names[] = {name, NULL};
    struct stele_config *config = NULL;
    int64_t present = 0;
    if (client == NULL || stele_config_describe(client, kind, subject, names, 0, &config).code != 0)
        return true;
    const char *text = config->setting_count == 1 ? config->settings[0]->value : NULL;
    const bool is_as_low = text != NULL && stele_cli_number(text, 0, value, &present);
    stele_config_free(config);
    return !is_as_low;
}

bool stele_setting_lacks_unit(const char *name, const char *text, struct stele_unit_guess *out_guess)
{
    int64_t value = 0;
    name += strncmp(name, "log.", 4) == 0 ? 4 : 0;
    if (text == NULL || !stele_cli_number(text, 1, INT64_MAX, &value))
        return false;
    if (strcmp(name, "retention.ms") != 0) {
        *out_guess = (struct stele_unit_guess){.value = value, .unit = "bytes", .suffix = "B", .meant = "GiB"};
        return strcmp(name, "retention.bytes") == 0 && value < SMALL_BYTES;
    }
    const bool is_seconds = value % DAY_SECONDS == 0 && value % MINUTE_MS != 0;
    *out_guess = (struct stele_unit_guess){
        .value = value, .unit = "milliseconds", .suffix = "ms", .meant = is_seconds ? "s" : "d"};
    return is_seconds || (value < MINUTE_MS && value % 1000 != 0); /* 5000 is meant as milliseconds */
}

void stele_setting_risks_warn_of_units(struct stele_client *client, int kind, const char *subject,
                                       const struct stele_setting *settings)
{
    for (; settings->name != NULL; settings++) {
        struct stele_unit_guess guess;
        if (stele_setting_lacks_unit(settings->name, settings->value, &guess) &&
            is_lowered(client, kind, subject, settings->name, guess.value))
            stele_format_line(
                stderr,
                "warning: %s=%s is in %s, so the next retention check deletes all but the newest records; "
                "if you meant another unit, change it at once, as in %s=%s%s",
                settings->name, settings->value, guess.unit, settings->name, settings->value, guess.meant);
    }
}
