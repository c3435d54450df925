/* How a share consumer's acknowledgements ended: the queue for its callback, and the failures that commit returns. */
#include "client/share/share_internal.h"

#include "base/check.h"
#include "base/guard.h"

enum { GUARD_COMMIT_REPORTS_OWN_FAILURE = 2510 };
enum { FIRST_CAPACITY = 16, OUTCOMES_PER_UNLOCK = 32 };

struct queued_outcome {
    struct stele_share_outcome outcome;
    char *owned_text; /* NULL: its text is static */
};

static struct queued_outcome *outcome_at(const struct share_outcomes *outcomes, uint64_t number)
{
    return &outcomes->ring[number & (outcomes->capacity - 1)];
}

static bool grow(struct share_outcomes *outcomes, struct stele_mem *mem)
{
    const size_t capacity = outcomes->capacity > 0 ? 2 * outcomes->capacity : FIRST_CAPACITY;
    struct queued_outcome *ring = stele_mem_array(mem, STELE_MEM_CLIENT, capacity, sizeof(*ring));
    if (ring == NULL)
        return false;
    for (uint64_t number = outcomes->dispatched; number < outcomes->queued; number++)
        ring[number & (capacity - 1)] = *outcome_at(outcomes, number);
    stele_mem_free(mem, outcomes->ring);
    outcomes->ring = ring;
    outcomes->capacity = capacity;
    return true;
}

/* A thread without an entry takes over an idle one, so threads that have ended leave nothing behind. */
struct share_caller *stele_share__reserve_outcome(struct stele_share_consumer *consumer)
{
    struct share_outcomes *outcomes = &consumer->outcomes;
    struct stele_mem *mem = consumer->client->env->mem;
    const uintptr_t thread = consumer->client->holder.thread;
    struct share_caller *caller = NULL;
    uint64_t used = outcomes->queued - outcomes->dispatched;
    for (struct share_caller *it = outcomes->callers; it != NULL; it = it->next) {
        used += it->open_count;
        if (it->thread == thread || (caller == NULL && it->open_count == 0 && it->failure.code == 0))
            caller = it;
    }
    if (used == outcomes->capacity && !grow(outcomes, mem))
        return NULL;
    if (caller == NULL) {
        caller = stele_mem_alloc(mem, STELE_MEM_CLIENT, sizeof(*caller));
        if (caller == NULL)
            return NULL;
        caller->next = outcomes->callers;
        outcomes->callers = caller;
    }
    caller->thread = thread;
    return caller;
}

static void keep_first_failure(struct stele_result *failure, const struct stele_share_outcome *outcome)
{
    if (outcome->code == 0 || failure->code != 0)
        return;
    *failure =
        stele_client__failure((enum stele_err)outcome->code, "cannot acknowledge offset %lld of %.200s-%d: %.230s",
                              (long long)outcome->offset, outcome->topic, outcome->partition, outcome->text);
    failure->is_retriable = false; /* it is not sent again */
}

void stele_share__report(struct stele_share_consumer *consumer, struct share_caller *caller,
                         const struct stele_share_outcome *outcome)
{
    struct share_outcomes *outcomes = &consumer->outcomes;
    STELE_ASSERT(caller->open_count > 0 && outcomes->queued - outcomes->dispatched < outcomes->capacity);
    caller->open_count--;
    keep_first_failure(&caller->failure, outcome);
    keep_first_failure(&outcomes->failure, outcome);
    if (outcomes->callback == NULL)
        return;
    struct queued_outcome *queued = outcome_at(outcomes, outcomes->queued++);
    *queued = (struct queued_outcome){.outcome = *outcome};
    if (outcome->code != 0) {
        queued->owned_text = stele_mem_string(consumer->client->env->mem, STELE_MEM_CLIENT, outcome->text);
        queued->outcome.text =
            queued->owned_text != NULL ? queued->owned_text : stele_err_text((enum stele_err)outcome->code);
    }
    stele_client__post(consumer->client, &consumer->part);
}

/* Dispatches up to `count` outcomes in one release of the lock. Returns the number of callbacks. */
static int dispatch_some(struct stele_share_consumer *consumer, size_t count)
{
    struct share_outcomes *outcomes = &consumer->outcomes;
    void (*const callback)(void *arg, const struct stele_share_outcome *outcome) = outcomes->callback;
    void *const arg = outcomes->arg;
    const uint32_t callback_changes = outcomes->callback_changes;
    struct queued_outcome taken[OUTCOMES_PER_UNLOCK]; /* the ring can move */
    struct stele_client_suspension suspension;
    size_t done = 0;
    for (size_t i = 0; i < count; i++)
        taken[i] = *outcome_at(outcomes, outcomes->dispatched + i);
    stele_client__suspend(consumer->client, &suspension);
    for (; done < count && outcomes->callback_changes == callback_changes; done++) {
        if (callback != NULL)
            callback(arg, &taken[done].outcome);
        stele_mem_free(consumer->client->env->mem, taken[done].owned_text);
    }
    stele_client__resume(consumer->client, &suspension);
    outcomes->dispatched += done;
    return callback != NULL ? (int)done : 0;
}

int stele_share__dispatch(struct stele_client_part *part)
{
    struct stele_share_consumer *consumer = STELE_CONTAINER_OF(part, struct stele_share_consumer, part);
    const struct share_outcomes *outcomes = &consumer->outcomes;
    int count = 0;
    for (const uint64_t end = outcomes->queued; outcomes->dispatched < end && !part->is_muted;)
        count += dispatch_some(consumer, stele_min_size((size_t)(end - outcomes->dispatched), OUTCOMES_PER_UNLOCK));
    return count;
}

void stele_share_consumer_on_outcome(struct stele_share_consumer *consumer,
                                     void (*done)(void *arg, const struct stele_share_outcome *outcome), void *arg)
{
    STELE_QUICK_CALL_OR(STELE_CLIENT_OF(consumer), );
    consumer->outcomes.callback = done;
    consumer->outcomes.arg = arg;
    consumer->outcomes.callback_changes++;
}

struct stele_result stele_share__take_failure(struct stele_share_consumer *consumer)
{
    struct share_outcomes *outcomes = &consumer->outcomes;
    struct stele_result result = outcomes->failure;
    const bool clears = !stele_client__is_in_callback(consumer->client); /* a commit may have run the callback */
    if (clears)
        outcomes->failure = stele_client__result(STELE_OK, "");
    for (struct share_caller *caller = outcomes->callers; caller != NULL; caller = caller->next) {
        if (caller->thread != consumer->client->holder.thread || caller->failure.code == 0)
            continue;
        if (STELE_GUARD(GUARD_COMMIT_REPORTS_OWN_FAILURE))
            result = caller->failure;
        if (clears)
            caller->failure.code = 0;
    }
    return result;
}

void stele_share__free_outcomes(struct stele_share_consumer *consumer)
{
    struct share_outcomes *outcomes = &consumer->outcomes;
    struct stele_mem *mem = consumer->client->env->mem;
    while (outcomes->dispatched < outcomes->queued)
        stele_mem_free(mem, outcome_at(outcomes, outcomes->dispatched++)->owned_text);
    stele_mem_free(mem, outcomes->ring);
    while (outcomes->callers != NULL) {
        struct share_caller *caller = outcomes->callers;
        outcomes->callers = caller->next;
        stele_mem_free(mem, caller);
    }
}
