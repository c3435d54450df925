#include "node/coordinator/txn_service.h"

#include "base/guard.h"
#include "base/utf8.h"
#include "node/coordinator/txn_request.h"
#include "node/metadata/metadata_view.h"
#include "node/partition/internal_log.h"

/* With the hold before it, this stays below the timeout of an admission's lane. */
enum { COMMIT_TIMEOUT_MS = 2000, LOG_TEXT_BYTES = 200 };

enum {
    BATCHES_IN_FLIGHT = 8, /* the leaders of a transaction's partitions add them at about the same time */
    LINGER_MS = 5,         /* a Complete record shares the batch of the next transaction's first add */
};

/* What the runtime holds as a machine. */
struct machine {
    struct stele_coordinator *coordinator;
    struct stele_transactions *txns;
};

struct stele_txn_service *stele_txn_service_of(const struct stele_coordinator *coordinator)
{
    return STELE_CONTAINER_OF(coordinator->all, struct stele_txn_service, coordinators);
}

struct stele_transactions *stele_txn_machine_of(const struct stele_coordinator *coordinator)
{
    const struct machine *machine = coordinator->machine;
    return machine->txns;
}

static const struct stele_metadata_topic *find_topic(const void *view, const char *name)
{
    return stele_metadata_view_topic(view, name);
}

static const struct stele_metadata_topic *find_topic_id(const void *view, const struct stele_uuid *topic_id)
{
    return stele_metadata_view_topic_of(view, topic_id);
}

static bool is_mirrored_since(const void *view, const struct stele_uuid *topic_id, int32_t partition, int64_t version)
{
    const struct stele_mirror_binding *binding = stele_metadata_view_binding(view, topic_id);
    return binding != NULL && (binding->adoption_offset >= version ||
                               stele_metadata_view_mirror_state(view, topic_id, partition) != STELE_MIRROR_NONE);
}

/* Of a full disk's reserve, what one coordinator may spend on records that a client can multiply. */
enum { RESERVE_BYTES = 128 << 10 };

struct stele_txn_step stele_txn_step_now(const struct stele_coordinator *coordinator, struct stele_arena *arena)
{
    struct stele_shard *shard = coordinator->all->shard;
    const struct stele_transaction_limits *limits = &shard->node->limits.transactions;
    const struct stele_metadata_view *view = stele_shard_view(shard);
    const struct stele_clock_reading clock = stele_node_clock(shard->node, shard->env);
    return (struct stele_txn_step){.now_ms = stele_env_mono_ms(shard->env),
                                   .wall_ms = clock.timestamp_ms,
                                   .is_wall_trusted = clock.is_trusted,
                                   .is_read_only = stele_coordinator_is_read_only(coordinator),
                                   .is_disk_full = stele_coordinator_has_used_reserve(coordinator, 0),
                                   .is_reserve_short = stele_coordinator_has_used_reserve(coordinator, RESERVE_BYTES),
                                   .limits = {.timeout_max_ms = limits->timeout_max_ms,
                                              .expiration_ms = limits->expiration_ms,
                                              .partitions_max = limits->partitions_max,
                                              .epoch_max = limits->epoch_max},
                                   .topics = {.find = find_topic,
                                              .find_id = find_topic_id,
                                              .version = view->offset,
                                              .arg = view,
                                              .is_mirrored_since = is_mirrored_since},
                                   .arena = arena};
}

/* What a machine calls. */

static enum stele_err emit(void *arg, const uint8_t *key, size_t key_bytes, const uint8_t *value, size_t value_bytes)
{
    return stele_coordinator_emit(arg, key, key_bytes, value, value_bytes);
}

static enum stele_err send_markers(void *arg, const struct stele_txn_decision *decision)
{
    return stele_marker_sender_add(&stele_txn_service_of(arg)->sender, arg, decision);
}

static void wake(void *arg, struct stele_txn_waiter *waiter)
{
    (void)arg;
    stele_txn_request_wake(waiter);
}

static void decided(void *arg, const char *transactional_id, int64_t producer_id, bool is_commit, int32_t timed_out_ms)
{
    const struct stele_coordinator *coordinator = arg;
    struct stele_env *env = coordinator->all->shard->env;
    char id[LOG_TEXT_BYTES];
    if (is_commit)
        STELE_METRIC_ADD(env->metrics, txn_commits, 1);
    else
        STELE_METRIC_ADD(env->metrics, txn_aborts, 1);
    if (timed_out_ms == 0)
        return;
    STELE_METRIC_ADD(env->metrics, txn_timeouts, 1);
    stele_utf8_printable(transactional_id, id, sizeof(id));
    stele_trace(env, STELE_TRACE_TXN_TIMED_OUT, id, NULL, producer_id, timed_out_ms, 0);
}

static void pressure(void *arg, enum stele_budget_action action, const char *client)
{
    const struct stele_coordinator *coordinator = arg;
    stele_budget_note(coordinator->all->shard->env, STELE_BUDGET_TRANSACTIONS, action, 1, client);
}

/* What the runtime calls. */

static void *create(struct stele_coordinator *coordinator)
{
    const struct stele_transactions_sink sink = {.emit = emit,
                                                 .send_markers = send_markers,
                                                 .wake = wake,
                                                 .decided = decided,
                                                 .pressure = pressure,
                                                 .arg = coordinator};
    struct stele_mem *mem = coordinator->all->shard->env->mem;
    struct machine *machine = stele_mem_alloc(mem, STELE_MEM_COORDINATOR, sizeof(*machine));
    if (machine == NULL)
        return NULL;
    machine->coordinator = coordinator;
    machine->txns = stele_transactions_new(mem, stele_txn_service_of(coordinator)->ledger, &sink);
    if (machine->txns != NULL)
        return machine;
    stele_mem_free(mem, machine);
    return NULL;
}

static void destroy(void *arg)
{
    struct machine *machine = arg;
    const struct stele_coordinator *coordinator = machine->coordinator;
    stele_marker_sender_forget(&stele_txn_service_of(coordinator)->sender, coordinator);
    stele_transactions_free(machine->txns);
    stele_mem_free(coordinator->all->shard->env->mem, machine);
}

static enum stele_err replay(void *arg, const struct stele_batch_header *header, const struct stele_record *record)
{
    const struct machine *machine = arg;
    if ((header->attributes & STELE_BATCH_CONTROL) != 0)
        return STELE_OK;
    return stele_transactions_replay(machine->txns, record->key, (size_t)record->key_bytes, record->value,
                                     (size_t)record->value_bytes);
}

static enum stele_err loaded(struct stele_coordinator *coordinator, int64_t end_offset)
{
    const struct stele_shard *shard = coordinator->all->shard;
    struct stele_txn_step step = stele_txn_step_now(coordinator, NULL);
    step.connection_order = shard->node->last_connection_order + 1;
    return stele_transactions_loaded(stele_txn_machine_of(coordinator), &step, end_offset, coordinator->leader_epoch,
                                     stele_internal_log_of(shard, &coordinator->key).unclean_epoch);
}

static enum stele_err committed(struct stele_coordinator *coordinator, int64_t committed_offset)
{
    return stele_transactions_committed(stele_txn_machine_of(coordinator), committed_offset);
}

static int64_t deadline(const void *arg)
{
    const struct machine *machine = arg;
    return stele_transactions_deadline(machine->txns);
}

static enum stele_err tick(struct stele_coordinator *coordinator)
{
    struct stele_txn_step step = stele_txn_step_now(coordinator, NULL);
    return stele_transactions_tick(stele_txn_machine_of(coordinator), &step);
}

static const struct stele_coordinator_machine txn_machine = {.create = create,
                                                             .destroy = destroy,
                                                             .replay = replay,
                                                             .loaded = loaded,
                                                             .committed = committed,
                                                             .deadline = deadline,
                                                             .tick = tick};

/* What the other parts call. */

static void markers_finished(struct stele_coordinator *coordinator, const struct stele_txn_decision *decision)
{
    struct stele_txn_step step = stele_txn_step_now(coordinator, NULL);
    stele_coordinator_stepped(coordinator,
                              stele_transactions_markers_done(stele_txn_machine_of(coordinator), &step, decision));
}

static void ids_arrived(struct stele_spare_ids *spare)
{
    struct stele_txn_service *service = STELE_CONTAINER_OF(spare, struct stele_txn_service, spare);
    while (!stele_list_is_empty(&service->id_waiters))
        stele_txn_request_wake(STELE_CONTAINER_OF(service->id_waiters.next, struct stele_txn_waiter, link));
}

static void admit(struct stele_txn_admission *admission)
{
    stele_admission_client_ask(&stele_txn_service_on(admission->shard)->admissions, admission);
}

/* Start and stop. */

enum stele_err stele_txn_service_new(struct stele_shard *shard, struct stele_ledger *ledger)
{
    struct stele_txn_service *service = stele_mem_alloc(shard->env->mem, STELE_MEM_COORDINATOR, sizeof(*service));
    if (service == NULL)
        return STELE_NO_MEMORY;
    service->coordinators = (struct stele_coordinators){.shard = shard,
                                                        .topic = STELE_TXN_TOPIC_NAME,
                                                        .ops = &txn_machine,
                                                        .commit_timeout_ms = COMMIT_TIMEOUT_MS,
                                                        .commit_timeout_name = "2 s",
                                                        .budget = STELE_BUDGET_TRANSACTIONS,
                                                        .uses_reserve = STELE_GUARD(688),
                                                        .batches_in_flight = BATCHES_IN_FLIGHT,
                                                        .linger_ms = LINGER_MS};
    service->ledger = ledger;
    stele_list_init(&service->id_waiters);
    stele_spare_ids_init(&service->spare, shard, ids_arrived);
    stele_marker_sender_init(&service->sender, shard, markers_finished);
    stele_admission_client_init(&service->admissions, shard);
    stele_coordinators_start(&service->coordinators);
    shard->node->admit_transaction = admit;
    return STELE_OK;
}

struct stele_txn_service *stele_txn_service_on(const struct stele_shard *shard)
{
    struct stele_coordinators *all = stele_coordinators_of(shard, &txn_machine);
    return all != NULL ? STELE_CONTAINER_OF(all, struct stele_txn_service, coordinators) : NULL;
}

void stele_txn_service_free(struct stele_shard *shard)
{
    struct stele_txn_service *service = stele_txn_service_on(shard);
    if (service == NULL)
        return;
    stele_coordinators_free(&service->coordinators);
    stele_marker_sender_deinit(&service->sender);
    stele_spare_ids_deinit(&service->spare);
    stele_mem_free(shard->env->mem, service);
}
