/* Warns of a setting's value that deletes data, without a request to a node. */
#ifndef STELE_CLI_SETTING_RISKS_H
#define STELE_CLI_SETTING_RISKS_H

#include "client/stele.h"

/** Prints to standard error. A node has accepted the settings. They end with a NULL name; a NULL value is skipped. */
void stele_setting_risks_warn(const struct stele_setting *settings, bool of_topic);

#endif
