/* Logs which partitions a batch of metadata records gives another leader or ISR. Partitions with the same change share
 * a line, and a batch takes at most 13 lines. */
#ifndef STELE_NODE_CONTROLLER_CHANGE_LOG_H
#define STELE_NODE_CONTROLLER_CHANGE_LOG_H

#include "node/controller/active.h"

/** Compares the turn's records with the image, so call it before they are written. The result is in the turn's arena.
 * NULL: there is nothing to log, or no memory. */
struct stele_change_log *stele_change_log_collect(struct stele_active_turn *turn);
/** Call once the records are committed. NULL is fine. */
void stele_change_log_write(const struct stele_change_log *log, struct stele_env *env);

#endif
