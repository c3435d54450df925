/* Values that are within their bounds but destroy data or contradict another setting. Release 0.3 accepted them, so
 * they are not refused. */
#ifndef STELE_NODE_SETTING_WARNINGS_H
#define STELE_NODE_SETTING_WARNINGS_H

#include "base/settings.h"

/** Returns true if the node's value of `row` deserves a warning. `out_warning` then names the risk and the way out. */
bool stele_setting_warning(const struct stele_settings *settings, const struct stele_setting_row *row,
                           struct stele_error *out_warning);
/** Returns a static text if `value`, which is valid for the setting, is a risk whatever the other settings are.
 * Otherwise, and for an unknown name, NULL. */
const char *stele_setting_risk(const char *name, const char *value, bool of_topic);

#endif
