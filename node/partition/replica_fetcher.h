/* Fetches what a shard's partitions follow: one connection to each node that leads some of them, an incremental session
 * on it, and one call that is renewed whenever there is something to tell. A leader that streams
 * (replication/fetch_stream.h) responds to a request any number of times, and each response makes a request due. Any
 * other responds once to each, and gets at most STELE_FETCHES_IN_FLIGHT at a time.
 *
 * Invariants
 *  1. A partition is in the fetcher of its leader, by a line that outlives its stay until the server was told.
 *  2. An answer that is not streamed is of the question that the server knew when it made it: the latest one of that
 *     request or before.
 *  3. A connection on which a response is overdue is replaced. The time that a response may take doubles each time.
 * States: idle -> asking (kick) -> idle (answers), any -> lost (the connection ends) -> idle (a while later). */
#ifndef STELE_NODE_REPLICA_FETCHER_H
#define STELE_NODE_REPLICA_FETCHER_H

#include "node/partition/partition_struct.h"
#include "proto/link.h"
#include "replication/fetch_stream.h"

struct stele_replica_line {
    struct stele_fetcher_entry entry;
    struct stele_partition *partition; /* NULL: it left */
    struct stele_partition_key key;
    struct stele_fetch_line sent;      /* the latest, in this session */
    struct stele_stream_reader reader; /* out of step also after any answer that a server makes once for a line */
    struct {
        uint64_t request; /* the number of the request that it went with; 0: none */
        struct stele_follower_ticket ticket;
    } asked[STELE_FETCHES_IN_FLIGHT]; /* the newest first */
};

void stele_replica_fetchers_init(struct stele_shard *shard);
/** No more questions. */
void stele_replica_fetchers_stop(struct stele_shard *shard);
/** Before `nodes` replaces the shard's list: connects at once to the leaders that are no longer silent or unreachable.
 */
void stele_replica_fetchers_reconnect(struct stele_shard *shard, const struct stele_nodes *nodes);
/** At the end of the node. */
void stele_replica_fetchers_free(struct stele_shard *shard);

/** The partition follows `leader_id` from now on; its question is due. False: there is no memory, or nobody knows where
 * that node is. */
bool stele_replica_fetcher_join(struct stele_partition *partition, int32_t leader_id);
/** Of one that is in none it is fine. */
void stele_replica_fetcher_leave(struct stele_partition *partition);
/** The node that it fetches from; NO_NODE: from none. */
int32_t stele_replica_fetcher_leader(const struct stele_partition *partition);
/** Its question is due. */
void stele_replica_fetcher_touch(struct stele_partition *partition);

#endif
