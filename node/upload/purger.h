/* The active controller deletes the objects of removed topics, one topic at a time, once remote.delete.delay.ms has
 * passed. A topic stays in the metadata until its prefix is empty, so another controller finishes the work.
 *
 * A node that has not learned of the removal may still upload. The objects go on time, but the topic is then held in
 * the metadata, and swept again once every registered node has applied the removal. */
#ifndef STELE_NODE_UPLOAD_PURGER_H
#define STELE_NODE_UPLOAD_PURGER_H

#include "node/controller/active.h"

struct stele_bucket_task;

struct stele_purger {
    struct stele_active *active;
    int64_t ripe_offset;             /* the delay has passed for the records up to this metadata offset */
    int64_t ripening_offset;         /* likewise at `ripe_ms`, if it is larger */
    int64_t ripe_ms, retry_ms;       /* monotonic */
    struct stele_bucket_task *sweep; /* NULL: none runs */
    bool is_writing;
    struct stele_uuid topic_id; /* that is being swept or written */
    bool is_last_sweep;         /* no node could upload any more when it began */
    int held_count;             /* the oldest removed topics, which were swept and need another sweep */
    struct stele_active_turn turn;
    struct stele_timer timer;
};

void stele_purger_init(struct stele_purger *purger, struct stele_active *active);
/** The image, the active controller or the node's phase may have changed. */
void stele_purger_look(struct stele_purger *purger);
/** When the node is freed, before `active` is. */
void stele_purger_deinit(struct stele_purger *purger);

#endif
