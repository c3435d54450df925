/* An immutable, reference-counted copy of what the metadata says about nodes, topics and partitions. The control shard
 * builds one after each change and publishes it; every shard reads its own without a lock or a message.
 *
 * Invariants
 *  1. A view is published before any response that rests on its change leaves the control shard, so no shard reads an
 *     older view after that response. If there was no memory for the view, the node's `is_view_stale` is set instead.
 *  2. Views share the topics that did not change. Building one takes time in proportion to the number of topics plus
 *     the partitions of the topics that changed. */
#ifndef STELE_NODE_METADATA_METADATA_VIEW_H
#define STELE_NODE_METADATA_METADATA_VIEW_H

#include "node/core/context.h"
#include "node/metadata/metadata_image.h"

struct stele_view_topic {
    _Atomic int32_t refs;
    unsigned name_hash;
    struct stele_metadata_topic topic;          /* as a Metadata response has it; it points into this block */
    const struct stele_mirror_binding *binding; /* in this block; NULL: it is not bound to a mirror */
    const uint8_t *mirror_states;               /* with a binding: the MirrorState of each partition */
    bool takes_dead_letters;                    /* errors.deadletterqueue.group.enable */
    bool has_policy, is_compacted;              /* it sets cleanup.policy itself, and that includes compact */
};

struct stele_metadata_view {
    struct stele_mem *mem;
    _Atomic int32_t refs;
    int64_t offset;        /* of the metadata log, up to which it holds the records */
    int32_t controller_id; /* STELE_NO_NODE: not known */
    struct stele_nodes *nodes;
    struct stele_security *security; /* ACLs, SCRAM verifiers and quotas; never NULL */
    struct stele_mirrors mirrors;
    struct stele_group_table *groups; /* the groups' own configs (group_table.h); never NULL */
    uint32_t *index;                  /* open addressing by name: a position in `topics` plus one, or 0 */
    uint32_t *id_index;               /* the same by topic id */
    size_t index_mask;
    uint64_t topics_hash; /* of the topics' ids and partition counts */
    size_t topic_count;
    struct stele_view_topic *topics[]; /* oldest first */
};

/** On the image's shard: a view with one reference, which takes one of `nodes`. Caches each topic's copy in the image.
 * NULL: no memory. */
STELE_MUST_CHECK struct stele_metadata_view *
stele_metadata_view_new(struct stele_image *image, struct stele_nodes *nodes, int64_t offset, int32_t controller_id);
/** From any thread. */
struct stele_metadata_view *stele_metadata_view_ref(struct stele_metadata_view *view);
/** From any thread. NULL is fine. */
void stele_metadata_view_unref(struct stele_metadata_view *view);
/** Borrowed from the view. NULL: there is no such topic. */
const struct stele_metadata_topic *stele_metadata_view_topic(const struct stele_metadata_view *view, const char *name);
const struct stele_metadata_topic *stele_metadata_view_topic_of(const struct stele_metadata_view *view,
                                                                const struct stele_uuid *topic_id);
/** Borrowed from the view; takes O(1). NULL: there is no such topic, or it is not bound. */
const struct stele_mirror_binding *stele_metadata_view_binding(const struct stele_metadata_view *view,
                                                               const struct stele_uuid *topic_id);
/** MIRROR_NONE also if there is no such partition. */
enum stele_mirror_state stele_metadata_view_mirror_state(const struct stele_metadata_view *view,
                                                         const struct stele_uuid *topic_id, int32_t partition);

/** On the control shard: makes `view` the one that every shard reads from now on. Takes references of its own. */
void stele_metadata_view_publish(struct stele_node_context *node, struct stele_metadata_view *view);
/** On `shard`: the latest published view, or NULL before the first; a ready node has one. Borrowed until the next call
 * for that shard. */
struct stele_metadata_view *stele_shard_view(struct stele_shard *shard);
/** False if this node knows that its metadata may stay outdated. Its partitions may then have other leaders. */
bool stele_shard_follows_controller(const struct stele_shard *shard);
/** As that, and false too while the view lacks a change that is known to be committed, such as on a full disk. That
 * also holds for a moment at each change, so use it only for errors that make a client give up its position. */
bool stele_shard_has_current_view(const struct stele_shard *shard);
/** When the node is freed: drops the shard's references. */
void stele_shard_view_deinit(struct stele_shard *shard);

/** For the image: drops the cached copy of a topic that changes or goes. */
void stele_view_topic_drop(struct stele_mem *mem, struct stele_image_topic *topic);

#endif
