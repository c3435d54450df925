/* A container's health check. Docker runs it as a new process, which sees neither the node's options nor its file, so
 * the node writes where it serves into the file that STELE_READY_FILE names. */
#ifndef STELE_HOST_HEALTH_H
#define STELE_HOST_HEALTH_H

#include "base/settings.h"
#include "host/system/log_sink.h"

/** Removes the file of an earlier run. Without the variable, this and the next function do nothing. */
void stele_health_starting(void);
/** `addresses` are those of the ready line. Logs a failure. */
void stele_health_ready(const struct stele_settings *settings, const char *addresses,
                        const struct stele_log_sink *sink);
/** Replaces the process with `stele quorum status`, or returns 0 for a healthy node and 1 after printing why not. */
int stele_health_check(void);

#endif
