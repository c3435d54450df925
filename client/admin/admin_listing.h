/* Lists what the coordinators of all nodes hold: groups, or transactional ids. */
#ifndef STELE_CLIENT_ADMIN_LISTING_H
#define STELE_CLIENT_ADMIN_LISTING_H

#include "client/admin/admin_internal.h"

/** What ListGroups and ListTransactions responses have in common. */
struct listing_slice {
    enum stele_err err;
    const char *message;
    const int32_t *partitions;
    size_t partition_count;
    int32_t total_partitions, needed_slice_count;
    size_t item_count;
    bool has_hidden;
};

struct listing_kind {
    const char *noun, *topic;     /* "groups" and "__consumer_offsets" */
    const char *unsupported_text; /* for a node that lacks the API */
    size_t object_bytes, item_bytes;
    void (*set_slice)(struct stele_request *request, int32_t slice_count, int32_t slice);
    struct listing_slice (*read_slice)(const struct stele_response *response);
    void (*make_item)(struct stele_answer_memory *memory, const struct stele_response *response, size_t index,
                      int32_t node_id, void *out_item);
    int (*compare)(const void *a, const void *b); /* of pointers to items */
};

struct listing {
    void *object; /* zeroed, from stele_answer_new; it owns the items */
    void **items; /* sorted */
    size_t count;
    bool has_hidden;
    int32_t *coordinators;   /* the node that listed each partition of the kind's topic */
    int32_t partition_count; /* 0: that topic does not exist */
};

/** Sends `request` to every node until all partitions of the kind's topic are covered, or request.timeout.ms has
 * passed. Polls. On success the caller frees the object. */
struct stele_result stele_client__list(struct stele_client *client, const struct listing_kind *kind,
                                       struct stele_request *request, struct listing *out_listing);

/** Lists the ids that have one of these producer ids, in any state (admin_txn.c). */
struct stele_result stele_client__list_producers(struct stele_client *client, const int64_t *producer_ids, size_t count,
                                                 struct listing *out_listing);
/** stele_txn_describe for an id that was listed. It would create __transaction_state if that were absent. */
struct stele_result stele_client__describe_txn(struct stele_client *client, const char *transactional_id,
                                               struct stele_txn_description **out_transaction);

#endif
