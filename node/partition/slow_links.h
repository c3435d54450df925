/* What a shard's replica fetchers have measured of the links from their leaders. */
#ifndef STELE_NODE_PARTITION_SLOW_LINKS_H
#define STELE_NODE_PARTITION_SLOW_LINKS_H

#include <stdbool.h>
#include <stdint.h>

struct stele_shard;

/** Whether the link from that leader has lately limited replication to a low rate. Call it on that data shard.
 * Overload looks the same, so this is only reported. */
bool stele_replica_fetchers_is_slow(const struct stele_shard *shard, int32_t leader_id);

#endif
