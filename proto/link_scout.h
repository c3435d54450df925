/* Races a slow connection attempt. A frozen node accepts connections and never responds, and a firewall may drop them
 * silently. While a link waits for its hello, a second link, the scout, tries the link's other addresses in turn. If
 * the scout's hello succeeds first, the link moves to that address. Otherwise the link keeps its full setup timeout, so
 * a slow network or a busy node is never given up early. Internal to link.c. */
#ifndef STELE_PROTO_LINK_SCOUT_H
#define STELE_PROTO_LINK_SCOUT_H

#include "proto/link.h"

/** The link starts a connection attempt. */
void stele_link_scout__arm(struct stele_link *link, int64_t now_ms);
/** For a link that is connecting. True: the scout got through first, to `out_address`. */
bool stele_link_scout__tick(struct stele_link *link, int64_t now_ms, char out_address[STELE_ADDRESS_BYTES]);
/** When tick has something to do, for a link that is connecting; INT64_MAX: never. */
int64_t stele_link_scout__deadline(const struct stele_link *link);
/** Closes and frees the link's scout, if it has one. */
void stele_link_scout__end(struct stele_link *link);

#endif
