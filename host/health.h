/* A container's health check. Docker runs it as a new process, which sees neither the node's options nor its file, so
 * the node writes where it serves into the file that STELE_READY_FILE names, and locks it while it runs. In that name,
 * "{container}" stands for the number of the mount namespace. */
#ifndef STELE_HOST_HEALTH_H
#define STELE_HOST_HEALTH_H

#include "base/settings.h"
#include "host/system/log_sink.h"
#include "node/core/listeners.h"

/** `addresses` are those of the ready line. Returns the locked file's descriptor, or -1 without the variable and after
 * logging a failure. It leaves the file of another running node alone. */
int stele_health_ready(const struct stele_settings *settings, const char *addresses, const struct stele_log_sink *sink);
/** Removes the file and closes `fd`, the result of stele_health_ready, unless that is -1. */
void stele_health_stopped(int fd);
/** Finds the address at which `stele` reaches the running node of this container. False: there is none. */
bool stele_health_client_address(char out_address[STELE_ADDRESS_BYTES]);
/** Replaces the process with `stele quorum status`, or returns 0 for a healthy node and 1 after printing why not. */
int stele_health_check(void);

#endif
