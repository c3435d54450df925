/* A request that lists what this node coordinates: one step of each coordinator of an internal topic. A partition that
 * is loading or led elsewhere is not covered, which tells the client that the list is not complete yet. */
#ifndef STELE_NODE_API_LISTING_H
#define STELE_NODE_API_LISTING_H

#include "node/coordinator/runtime.h"
#include "node/core/internal_kinds.h"
#include "node/net/server_call.h"

struct stele_listing;

/** One coordinator's share. */
struct stele_listing_part {
    struct stele_coordinator_request request;
    struct stele_listing *listing;
    struct stele_arena arena; /* used on the coordinator's shard */
    union {
        struct stele_list_groups_response groups;
        struct stele_list_transactions_response transactions;
    } response;
    int64_t item_count;
    bool needs_slices;
};

struct stele_listing_kind {
    enum stele_internal_id topic;
    /** At most how many items the coordinator would list without slices. */
    int64_t (*count)(const struct stele_server_call *call, const struct stele_coordinator *coordinator);
    /** The step. It sets the part's `response` and its request's `wait_offset`. */
    enum stele_err (*list)(struct stele_listing_part *part, struct stele_coordinator *coordinator);
    /** On the call's shard: ends the call. */
    void (*respond)(const struct stele_listing *listing);
};

struct stele_listing {
    struct stele_server_call *call;
    const struct stele_listing_kind *kind;
    int32_t slice_count;

    /* For `respond`. */
    struct stele_error error;         /* of the whole request; a topic that does not exist is none */
    struct stele_listing_part *parts; /* the `response` of one that is not covered is zero */
    size_t count;
    int32_t *partitions; /* that are covered */
    size_t partition_count;
    int32_t total_partitions, needed_slice_count;

    size_t pending;
};

/** `slice_count` is the request's. */
void stele_listing_begin(struct stele_server_call *call, const struct stele_listing_kind *kind, int32_t slice_count);

#endif
