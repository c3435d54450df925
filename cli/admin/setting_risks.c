#include "cli/admin/setting_risks.h"

#include "cli/common/format.h"
#include "node/core/setting_warnings.h"

void stele_setting_risks_warn(const struct stele_setting *settings, bool of_topic)
{
    for (; settings->name != NULL; settings++) {
        const char *risk =
            settings->value == NULL ? NULL : stele_setting_risk(settings->name, settings->value, of_topic);
        if (risk != NULL)
            stele_format_line(stderr, "warning: %s: %s", settings->name, risk);
    }
}
