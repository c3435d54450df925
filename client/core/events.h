/* What a client tells the application about itself: connection errors, log lines and statistics. Errors and lines are
 * queued, and dispatched like other callbacks. */
#ifndef STELE_CLIENT_EVENTS_H
#define STELE_CLIENT_EVENTS_H

#include "client/core/client_internal.h"

void stele_client__events_init(struct stele_client *client);
void stele_client__events_deinit(struct stele_client *client);
/** Queues a line, if the application has a log callback for this STELE_LOG_LEVEL_. */
void stele_client__log(struct stele_client *client, int level, const char *format, ...) STELE_PRINTF(3, 4);
/** Reports a mistake that a call cannot return: to the log callback if there is one, otherwise to standard error. */
void stele_client__warn(struct stele_client *client, const char *text);
/** `changed` of the client's links. */
void stele_client__link_changed(struct stele_link_client *links, const struct stele_link *link, enum stele_err why,
                                const char *text);

#endif
