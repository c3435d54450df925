/* Work of the active controller on one mirror: a poll, or an operator's action. A task is a chain of steps on the
 * control shard. Each step ends by starting one wait, which names the next step, or by ending the task.
 *
 * Invariants
 *  1. A turn of the controller begins and ends inside one step's `work`. No turn is held while the source is asked.
 *  2. In `work`, the image has the mirror as `task->mirror` shows it. Otherwise the task fails.
 *  3. After the first error no further step runs. `ended` is called once, when nothing is under way any more. */
#ifndef STELE_NODE_MIRROR_TASK_H
#define STELE_NODE_MIRROR_TASK_H

#include "node/controller/active.h"
#include "node/controller/log_inquiry.h"
#include "node/mirror/fetch/mirror_progress.h"
#include "node/mirror/source/source.h"

/** The most partitions that a task changes in one batch of the metadata log. No topic has more. */
enum { STELE_MIRROR_BATCH_PARTITIONS = 10000 };

struct stele_mirror_task;
struct stele_mirror_survey;

typedef void stele_mirror_step(struct stele_mirror_task *task);
/** The response is borrowed for the call. It may fail the task, but must not start a wait. */
typedef void stele_mirror_reply(struct stele_mirror_task *task, const union kafka_response *response);

struct stele_mirror_task {
    struct stele_active *active;
    struct stele_arena arena;                  /* lasts until the task is dropped */
    struct stele_mirror *mirror;               /* a reference; NULL: it does not exist yet */
    struct stele_mirror_definition definition; /* the mirror's, or the one that it is to get */
    struct stele_source *source;               /* NULL until the first call */
    struct stele_mirror_progress *progress;    /* of the latest collection */
    int64_t collected_wall_ms;                 /* when that began */
    struct stele_mirror_survey *survey;        /* the latest (node/mirror/survey/survey.h) */
    struct stele_error error;
    bool is_source_error;
    const char *doing; /* for the message after a timeout, such as "reading the source's topics" */
    bool is_running;
    bool has_changed_mirror;   /* the latest turn had a MirrorRecord */
    stele_mirror_step *cancel; /* stops waits that the owner began itself, such as a copier's; may be NULL */

    /* Private. */
    stele_mirror_step *next, *ended;
    void (*work)(struct stele_mirror_task *task, struct stele_active_turn *turn);
    struct stele_list calls;
    struct stele_timer timer;
    struct stele_active_turn turn;
    struct stele_log_inquiry *inquiry;
    bool is_in_turn;
};

/** Begins a task on the mirror `name`, which need not exist. `name` must last as long as the task. The caller runs the
 * first step. */
void stele_mirror_task_begin(struct stele_mirror_task *task, struct stele_active *active, const char *name,
                             stele_mirror_step *ended);
/** From a step: ends the task, with its error if it has one. */
void stele_mirror_task_end(struct stele_mirror_task *task);
/** From outside its steps: fails the task and stops its wait. It ends now, or after a turn that is under way. */
void stele_mirror_task_abort(struct stele_mirror_task *task, enum stele_err err, const char *message);
/** Frees what a task holds, from any shard if it has ended. A running one is dropped only when the node is freed. Also
 * safe on zeros. */
void stele_mirror_task_drop(struct stele_mirror_task *task);

/** Stores the task's first error. The step must still end the task or start a wait. */
void stele_mirror_task_fail(struct stele_mirror_task *task, enum stele_err err, const char *format, ...)
    STELE_PRINTF(3, 4);
/** The same for an error code in a response of the source about `name`. */
void stele_mirror_task_fail_source(struct stele_mirror_task *task, enum stele_source_api api, int16_t error_code,
                                   const char *name);
/** False if the task has failed, and it has then been ended: the step must return at once. */
STELE_MUST_CHECK bool stele_mirror_task_continues(struct stele_mirror_task *task);

/* Zeroed memory in the task's arena. Without memory they fail the task, and return NULL or "". */
void *stele_mirror_task_array(struct stele_mirror_task *task, size_t count, size_t bytes);
const char *stele_mirror_task_text(struct stele_mirror_task *task, const char *format, ...) STELE_PRINTF(2, 3);

static inline struct stele_image *stele_mirror_task_image(const struct stele_mirror_task *task)
{
    return &task->active->mlog->image;
}
/** Whether `topic`, which may be NULL, is bound to the task's mirror. */
bool stele_mirror_task_owns(const struct stele_mirror_task *task, const struct stele_image_topic *topic);
/** What the partition's leader has reported in the partition's present leader epoch; NULL: nothing. */
const struct stele_mirror_partition *stele_mirror_task_progress_of(const struct stele_mirror_task *task,
                                                                   const struct stele_image_topic *topic,
                                                                   int32_t number);

/* Waits. On a task that has failed, each ends it instead. */

/** Sends a request to the source. A step may send several, and then calls stele_mirror_task_await_calls. */
void stele_mirror_task_call(struct stele_mirror_task *task, enum stele_source_api api, int32_t broker_id,
                            const union kafka_request *request, stele_mirror_reply *reply);
void stele_mirror_task_await_calls(struct stele_mirror_task *task, stele_mirror_step *next);
/** Takes a turn, in which `work` adds records. They are committed before `next`, unless `work` fails the task. */
void stele_mirror_task_write(struct stele_mirror_task *task,
                             void (*work)(struct stele_mirror_task *task, struct stele_active_turn *turn),
                             stele_mirror_step *next);
/** From `work`: adds a record, or fails the task. */
void stele_mirror_task_add(struct stele_mirror_task *task, const struct stele_metadata_record *record);
void stele_mirror_task_add_partition(struct stele_mirror_task *task, const struct stele_uuid *topic_id, int32_t number,
                                     const struct stele_partition_state *state);
/** Binds the topic to the task's mirror, whichever `binding` names. */
void stele_mirror_task_add_binding(struct stele_mirror_task *task, const struct stele_uuid *topic_id,
                                   struct stele_mirror_binding binding);
/** Collects `progress` from the leaders of all nodes. */
void stele_mirror_task_collect(struct stele_mirror_task *task, stele_mirror_step *next);
/** Asks the nodes for the logs of `partitions` (node/controller/log_inquiry.h), which are in the task's arena. */
void stele_mirror_task_inquire(struct stele_mirror_task *task, struct stele_asked_partition *partitions, size_t count,
                               stele_mirror_step *next);
void stele_mirror_task_sleep(struct stele_mirror_task *task, int64_t ms, stele_mirror_step *next);

#endif
