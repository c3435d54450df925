/* Work on one mirror: a poll, an operator's action, or a client's reading of the source. A task is a chain of steps on
 * one shard. Each step ends by starting one wait, which names the next step, or by ending the task.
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

/** The state of a sub-chain of steps, such as a copier's. It is in the task's arena. Its functions may be NULL. */
struct stele_task_part {
    void (*stop)(struct stele_task_part *part); /* after an abort: makes the holds end soon */
    void (*deinit)(struct stele_task_part *part);
};

struct stele_mirror_task {
    struct stele_shard *shard;
    struct stele_active *active;               /* NULL: the task only reads the source */
    struct stele_arena arena;                  /* lasts until the task is dropped */
    struct stele_mirror *mirror;               /* a reference; NULL: it does not exist yet */
    struct stele_mirror_definition definition; /* the mirror's, or the one that it is to get */
    struct stele_source *source;               /* NULL until the first call */
    struct stele_mirror_progress *progress;    /* of the latest collection */
    int64_t collected_wall_ms;                 /* when that began */
    struct stele_mirror_survey *survey;        /* the latest (node/mirror/survey/survey.h) */
    struct stele_task_part *part;              /* the latest */
    struct stele_buf *frame;                   /* during a reply: what the response's records point into */
    struct stele_error error;
    bool is_source_error;
    const char *doing; /* for the message after a timeout, such as "reading the source's topics" */
    bool is_running;
    bool has_changed_mirror;   /* the latest turn had a MirrorRecord */
    stele_mirror_step *cancel; /* at the end: stops the waits that the owner began itself; may be NULL */

    /* Private. */
    stele_mirror_step *next, *timed, *ended;
    void (*work)(struct stele_mirror_task *task, struct stele_active_turn *turn);
    struct stele_list calls;
    struct stele_timer timer;
    struct stele_active_turn turn;
    struct stele_log_inquiry *inquiry;
    struct stele_mirror_progress *collection;
    size_t holds;
    struct stele_task release;
};

/** Begins a task on the mirror `name`, which need not exist. `name` must last as long as the task. The caller runs the
 * first step. */
void stele_mirror_task_begin(struct stele_mirror_task *task, struct stele_active *active, const char *name,
                             stele_mirror_step *ended);
/** The same on any shard, for a task that only reads the source of `mirror`. */
void stele_mirror_task_begin_reading(struct stele_mirror_task *task, struct stele_shard *shard,
                                     struct stele_mirror *mirror, stele_mirror_step *ended);
/** From a step: ends the task, with its error if it has one. */
void stele_mirror_task_end(struct stele_mirror_task *task);
/** From outside its steps: fails the task and stops its wait. It ends now, or after its last hold. */
void stele_mirror_task_abort(struct stele_mirror_task *task, enum stele_err err, const char *message);
/** Frees what a task holds, from any shard if it has ended. A running one is dropped only when the node is freed. Also
 * safe on zeros. */
void stele_mirror_task_drop(struct stele_mirror_task *task);

/** Stores the task's first error. The step must still end the task or start a wait. */
void stele_mirror_task_fail(struct stele_mirror_task *task, enum stele_err err, const char *format, ...)
    STELE_PRINTF(3, 4);
void stele_mirror_task_fail_for_memory(struct stele_mirror_task *task);
/** The same for an error code in a response of the source about `name`. */
void stele_mirror_task_fail_source(struct stele_mirror_task *task, enum stele_source_api api, int16_t error_code,
                                   const char *name);
/** False if the task has failed, and it has then been ended: the step must return at once. */
STELE_MUST_CHECK bool stele_mirror_task_continues(struct stele_mirror_task *task);

/* Zeroed memory in the task's arena. Without memory they fail the task, and return NULL or "". */
void *stele_mirror_task_array(struct stele_mirror_task *task, size_t count, size_t bytes);
const char *stele_mirror_task_text(struct stele_mirror_task *task, const char *format, ...) STELE_PRINTF(2, 3);
/** Acquires `task->source` if need be, and returns it. Without memory it fails the task, and returns NULL. */
struct stele_source *stele_mirror_task_source(struct stele_mirror_task *task);
/** Deinitializes the task's part, and replaces it. `part` may be NULL. */
void stele_mirror_task_set_part(struct stele_mirror_task *task, struct stele_task_part *part);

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
/** Sends one request to any broker, and keeps the response in `arena`. If the source does not respond, `out_response`
 * stays as it is and `out_error` is set, which fails the task only if it is `task->error`. */
void stele_mirror_task_read(struct stele_mirror_task *task, enum stele_source_api api,
                            const union kafka_request *request, struct stele_arena *arena,
                            union kafka_response *out_response, struct stele_error *out_error, stele_mirror_step *next);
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
/** The same, but it replaces a collection that the caller frees, at the latest when the task ends. */
void stele_mirror_task_collect_into(struct stele_mirror_task *task, struct stele_mirror_progress **inout_progress,
                                    stele_mirror_step *next);
/** Asks the nodes for the logs of `partitions` (node/controller/log_inquiry.h), which are in the task's arena. */
void stele_mirror_task_inquire(struct stele_mirror_task *task, struct stele_asked_partition *partitions, size_t count,
                               stele_mirror_step *next);
void stele_mirror_task_sleep(struct stele_mirror_task *task, int64_t ms, stele_mirror_step *next);

/* Waits for work that a step starts itself. That work may report from inside the call that starts it. */

/** Takes the step `next` from the loop. Call it when work ends that the task's `cancel` or part would have stopped. */
void stele_mirror_task_wake(struct stele_mirror_task *task, stele_mirror_step *next);
/** Before such work or a collection: takes the step `late` at `until_ms` instead, which must stop the work. */
void stele_mirror_task_limit(struct stele_mirror_task *task, int64_t until_ms, stele_mirror_step *late);
/** Before `count` pieces of work, at least one, that cannot be cancelled. The task neither goes on nor ends until each
 * has released it. */
void stele_mirror_task_hold(struct stele_mirror_task *task, size_t count, stele_mirror_step *next);
void stele_mirror_task_release(struct stele_mirror_task *task);

#endif
