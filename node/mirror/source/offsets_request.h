/* Builds a ListOffsets request for one broker of a source. */
#ifndef STELE_NODE_MIRROR_OFFSETS_REQUEST_H
#define STELE_NODE_MIRROR_OFFSETS_REQUEST_H

#include "node/mirror/source/source.h"

enum { STELE_SOURCE_LATEST = -1, STELE_SOURCE_EARLIEST = -2 };

struct stele_offsets_request {
    union kafka_request request;
    int64_t timestamp;
    struct kafka_list_offsets_request_partitions *next; /* private */
};

/** With room in `arena` for so many topics, and partitions in all. False: no memory. */
STELE_MUST_CHECK bool stele_offsets_request_init(struct stele_offsets_request *list, struct stele_arena *arena,
                                                 size_t topic_count, size_t partition_count, int64_t timestamp);
/** A topic takes room again whenever the address `name`, which is borrowed, changes. `leader_epoch` -1: any. */
void stele_offsets_request_add(struct stele_offsets_request *list, const char *name, int32_t number,
                               int32_t leader_epoch);
/** Init and add, for the partitions that the broker leads of those topics that `wants` accepts. */
STELE_MUST_CHECK bool stele_offsets_request_led(struct stele_offsets_request *list, struct stele_arena *arena,
                                                const struct kafka_metadata_response *metadata, int32_t broker_id,
                                                int64_t timestamp,
                                                bool (*wants)(void *arg, const struct kafka_metadata_response_topics *),
                                                void *arg);

#endif
