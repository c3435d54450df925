/* Warnings about settings whose value deletes data. */
#ifndef STELE_CLI_SETTING_RISKS_H
#define STELE_CLI_SETTING_RISKS_H

#include "client/stele.h"

struct stele_unit_guess {
    int64_t value;
    const char *unit, *suffix; /* in which a node reads the value, such as "milliseconds" and "ms" */
    const char *meant;         /* the suffix that was probably meant */
};

/** Whether `text`, which may be NULL, is a retention that seems to lack its unit. Only then is *out_guess valid. */
bool stele_setting_lacks_unit(const char *name, const char *text, struct stele_unit_guess *out_guess);
/** Prints to standard error. A node has accepted the settings. They end with a NULL name; a NULL value is skipped. */
void stele_setting_risks_warn(const struct stele_setting *settings, bool of_topic);
/** Call before the change. Prints to standard error if it lowers a retention to a number that seems to lack its unit,
 * such as retention.ms=7. `client` reads the present value; with NULL there is none, as for a new topic. `kind` and
 * `subject` are those of stele_config_describe. */
void stele_setting_risks_warn_of_units(struct stele_client *client, int kind, const char *subject,
                                       const struct stele_setting *settings);

#endif
