/* What a promotion takes over from the polls of its mirror. */
#ifndef STELE_NODE_MIRROR_POLLER_OFFSETS_H
#define STELE_NODE_MIRROR_POLLER_OFFSETS_H

#include "node/mirror/copiers/acl_copier.h"
#include "node/mirror/copiers/offset_copier.h"
#include "node/mirror/poll/poller.h"

/** The copier that the polls of mirror `name` use, borrowed until the caller returns to the loop. NULL: none. */
const struct stele_offset_copier *stele_poller_offsets(const struct stele_mirror_pollers *pollers, const char *name);
/** The same for the ACLs that only this cluster had at the last poll. */
const struct stele_acl_surplus *stele_poller_surplus(const struct stele_mirror_pollers *pollers, const char *name);

#endif
