/* DescribeTransactions and ListTransactions. */
#include "base/guard.h"
#include "base/sort.h"
#include "coordinator/patterns/pattern.h"
#include "coordinator/transactions/txn_state.h"

#include <stdlib.h>
#include <string.h>

enum {
    /* In steps of the automaton, which take about 4 ns. */
    PATTERN_WORK = 256 << 10,
    PATTERN_WORK_PER_BYTE = 32,
};

static int64_t open_ms_of(const struct stele_transactions *txns, const struct txn_id *id)
{
    return id->open != NULL ? txns->step->now_ms - id->open->opened_ms : -1;
}

/** As in Kafka, a finishing transaction shows the pair of its markers. */
static struct txn_producer producer_of(const struct txn_id *id)
{
    if (txn_is_finishing(id))
        return (struct txn_producer){id->open->decision.marker.producer_id, id->open->decision.marker.producer_epoch};
    return (struct txn_producer){id->producer_id, id->epoch};
}

static void describe_topics(struct stele_transactions *txns, const struct txn_open *open,
                            struct stele_describe_transaction_response *response)
{
    size_t count = open->partition_count, topic_count = 0;
    for (size_t at = 0; at < count; at = stele_txn_topic_end(open->partitions, count, at))
        topic_count++;
    struct stele_topic_partitions *topics = stele_txn__response_array(txns, topic_count, sizeof *topics);
    int32_t *numbers = stele_txn__response_array(txns, count, sizeof *numbers);
    if (topics == NULL || numbers == NULL)
        return;
    for (size_t i = 0; i < count; i++)
        numbers[i] = open->partitions[i].partition;
    for (size_t i = 0, at = 0; i < topic_count; i++) {
        size_t end = stele_txn_topic_end(open->partitions, count, at);
        topics[i] = (struct stele_topic_partitions){.topic_id = open->partitions[at].topic_id,
                                                    .topic = stele_txn__response_text(txns, open->partitions[at].topic),
                                                    .partitions = numbers + at,
                                                    .partition_count = end - at};
        if (topics[i].topic == NULL)
            return;
        at = end;
    }
    response->topics = topics;
    response->topic_count = topic_count;
}

enum stele_err stele_transactions_describe(struct stele_transactions *txns, struct stele_txn_step *step,
                                           const struct stele_describe_transaction_request *request,
                                           struct stele_describe_transaction_response *out_response)
{
    *out_response = (struct stele_describe_transaction_response){
        .producer_id = -1, .producer_epoch = -1, .start_time_ms = -1, .open_ms = -1};
    const struct txn_id *id = stele_txn__begin(txns, step) ? stele_txn__look_up(txns, request->transactional_id) : NULL;
    if (id != NULL) {
        out_response->state = (enum stele_txn_state)id->state;
        out_response->producer_id = producer_of(id).id;
        out_response->producer_epoch = producer_of(id).epoch;
        out_response->timeout_ms = id->timeout_ms;
        out_response->start_time_ms = id->start_ms;
        out_response->open_ms = open_ms_of(txns, id);
        if (id->open != NULL)
            describe_topics(txns, id->open, out_response);
    } else if (txns->error.err == STELE_OK) {
        stele_error_set(&txns->error, STELE_TRANSACTIONAL_ID_NOT_FOUND,
                        "the transactional id does not exist or has expired; list the ids with: stele txn list");
    }
    return stele_txn__respond(txns, &out_response->err, &out_response->message);
}

struct listing {
    struct stele_transactions *txns;
    const struct stele_list_transactions_request *request;
    unsigned states;       /* a bit for each */
    int64_t *producer_ids; /* sorted */
    struct stele_pattern *pattern;
    size_t work_left;
    struct stele_listed_transaction *entries;
    size_t count, capacity;
    bool has_hidden;
};

static int compare_i64(const void *left, const void *right)
{
    int64_t first = *(const int64_t *)left, second = *(const int64_t *)right;
    return (first > second) - (first < second);
}

/** Like all memory that a listing needs, it is refused without failing the machine. */
static void refuse_memory(struct stele_transactions *txns)
{
    stele_error_set(&txns->error, STELE_COORDINATOR_NOT_AVAILABLE,
                    "there is no memory for the list; retry, use a filter, or raise memory.limit");
}

static void compile_pattern(struct listing *listing, const char *text)
{
    struct stele_transactions *txns = listing->txns;
    listing->work_left = PATTERN_WORK;
    if (stele_pattern_new(txns->mem, text, &listing->pattern, &txns->error) == STELE_NO_MEMORY)
        refuse_memory(txns);
}

static void prepare_filters(struct listing *listing)
{
    const struct stele_list_transactions_request *request = listing->request;
    listing->states = request->state_count == 0 ? ~0U : 0;
    for (size_t i = 0; i < request->state_count; i++) {
        if (request->states[i] >= 0 && request->states[i] <= STELE_TXN_COMPLETE_ABORT)
            listing->states |= 1U << request->states[i];
    }
    if (request->producer_id_count > 0) {
        listing->producer_ids = stele_arena_array(&listing->txns->scratch, request->producer_id_count, sizeof(int64_t));
        if (listing->producer_ids == NULL) {
            refuse_memory(listing->txns);
            return;
        }
        memcpy(listing->producer_ids, request->producer_ids, request->producer_id_count * sizeof(int64_t));
        stele_sort(listing->producer_ids, request->producer_id_count, sizeof(int64_t), compare_i64);
    }
    if (request->pattern != NULL && request->pattern[0] != 0)
        compile_pattern(listing, request->pattern);
}

static bool matches_pattern(struct listing *listing, const char *name)
{
    listing->work_left += PATTERN_WORK_PER_BYTE * strlen(name);
    stele_pattern_limit(listing->pattern, listing->work_left);
    bool is_match;
    enum stele_err err = stele_pattern_match(listing->pattern, name, &is_match, NULL);
    size_t work = stele_pattern_steps(listing->pattern);
    if (err == STELE_OK && work <= listing->work_left) {
        listing->work_left -= work;
        return is_match;
    }
    if (err == STELE_NO_MEMORY)
        refuse_memory(listing->txns);
    else
        stele_error_set(&listing->txns->error, STELE_INVALID_REGULAR_EXPRESSION,
                        "the pattern takes too much work to match against the transactional ids; simplify it");
    return false;
}

/** Nothing in a response may depend on the name of a hidden id. So no pattern is matched against one, and slice 0 tells
 * of those of all slices: a user chooses the slices, and could test the hash of a name. */
static bool is_listed(struct listing *listing, const struct txn_id *id)
{
    const struct stele_list_transactions_request *request = listing->request;
    const struct stele_txn_step *step = listing->txns->step;
    const bool is_in_slice =
        request->slice_count <= 0 || id->hash % (uint32_t)request->slice_count == (uint32_t)request->slice;
    const bool tells_of_hidden = step->may_see != NULL && listing->pattern == NULL && !listing->has_hidden &&
                                 (STELE_GUARD(449) ? request->slice == 0 : is_in_slice);
    if ((listing->states >> id->state & 1) == 0 || !(is_in_slice || tells_of_hidden))
        return false;
    int64_t producer_id = producer_of(id).id, age_ms = open_ms_of(listing->txns, id);
    if (id->open == NULL && id->start_ms >= 0)
        age_ms = txn_age_ms(listing->txns->step, id->start_ms);
    if (request->min_duration_ms >= 0 && age_ms <= request->min_duration_ms)
        return false;
    if (listing->producer_ids != NULL && bsearch(&producer_id, listing->producer_ids, request->producer_id_count,
                                                 sizeof producer_id, compare_i64) == NULL)
        return false;
    if (step->may_see != NULL && !step->may_see(step->viewer, id->name) && STELE_GUARD(450)) {
        listing->has_hidden = listing->has_hidden || tells_of_hidden;
        return false;
    }
    return is_in_slice && (listing->pattern == NULL || matches_pattern(listing, id->name));
}

static void append(struct listing *listing, const struct txn_id *id)
{
    struct stele_transactions *txns = listing->txns;
    if (listing->count == listing->capacity) {
        size_t capacity = 2 * listing->capacity + 16;
        void *entries =
            stele_mem_resize(txns->mem, STELE_MEM_COORDINATOR, listing->entries, capacity * sizeof *listing->entries);
        if (entries == NULL) {
            refuse_memory(txns);
            return;
        }
        listing->entries = entries;
        listing->capacity = capacity;
    }
    listing->entries[listing->count++] =
        (struct stele_listed_transaction){.transactional_id = stele_txn__response_text(txns, id->name),
                                          .state = (enum stele_txn_state)id->state,
                                          .producer_id = producer_of(id).id,
                                          .producer_epoch = producer_of(id).epoch,
                                          .open_ms = open_ms_of(txns, id),
                                          .timeout_ms = id->timeout_ms,
                                          .partition_count = id->open != NULL ? (int32_t)id->open->partition_count : 0};
}

static void visit(struct listing *listing, struct stele_list *ids)
{
    for (struct stele_list *at = ids->next; at != ids && listing->txns->error.err == STELE_OK; at = at->next) {
        if (is_listed(listing, txn_id_of(at)))
            append(listing, txn_id_of(at));
    }
}

enum stele_err stele_transactions_list(struct stele_transactions *txns, struct stele_txn_step *step,
                                       const struct stele_list_transactions_request *request,
                                       struct stele_list_transactions_response *out_response)
{
    const unsigned idle_states =
        1U << STELE_TXN_EMPTY | 1U << STELE_TXN_COMPLETE_COMMIT | 1U << STELE_TXN_COMPLETE_ABORT;
    struct listing listing = {.txns = txns, .request = request};
    *out_response = (struct stele_list_transactions_response){0};
    if (!stele_txn__begin(txns, step))
        return stele_txn__finish(txns);
    step->wait_offset = txns->change_end_offset;
    prepare_filters(&listing);
    visit(&listing, &txns->open);
    if ((listing.states & idle_states) != 0) {
        visit(&listing, &txns->idle);
        visit(&listing, &txns->undated);
    }
    void *entries = txns->error.err == STELE_OK && listing.count > 0
                        ? stele_txn__response_array(txns, listing.count, sizeof *listing.entries)
                        : NULL;
    if (entries != NULL) {
        out_response->transactions = memcpy(entries, listing.entries, listing.count * sizeof *listing.entries);
        out_response->transaction_count = listing.count;
    }
    out_response->has_hidden = listing.has_hidden;
    stele_mem_free(txns->mem, listing.entries);
    stele_pattern_free(listing.pattern);
    return stele_txn__respond(txns, &out_response->err, &out_response->message);
}
