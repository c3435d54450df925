/* The budgets for producer state and for metadata. */
#include "node/node_struct.h"
#include "node/partition/partition_struct.h"
#include "node/test/node_world_kafka.h"
#include "storage/log/evicted.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PARTITIONS = 8, PRODUCER_BUDGET = 32 << 10, FLOOD = 1200, METADATA_BUDGET = 2 << 20 };

struct fixture {
    struct node_world *world;
    struct node_conn *conn;
    struct stele_uuid topic_id;
    int64_t next_producer_id;
};

static void start(struct fixture *f)
{
    node_world_start(f->world);
    f->conn = node_world_greet(f->world, 1);
}

static struct fixture begin(const char *name, int bytes)
{
    char value[16];
    struct fixture f = {.world = node_world_new(1, 3), .next_producer_id = 1000};
    (void)snprintf(value, sizeof(value), "%d", bytes);
    node_world_set(f.world, name, value);
    node_world_set(f.world, "auto.create.topics.enable", "true");
    node_world_set(f.world, "authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    node_world_set(f.world, "super.users", "User:ANONYMOUS");
    start(&f);
    assert_ok(node_conn_create_topic(f.conn, "t", PARTITIONS, &f.topic_id));
    return f;
}

static int64_t used(const struct fixture *f, enum stele_budget_kind kind)
{
    return stele_budget_used(&f->world->mem.mem, kind);
}

static int64_t actions(const struct fixture *f, enum stele_budget_kind kind, enum stele_budget_action action)
{
    return f->world->mem.mem.budgets[kind].actions[action];
}

static struct stele_response call(struct fixture *f, struct stele_request request)
{
    struct node_answer answer;
    (void)node_conn_send(f->conn, &request, NULL, 0);
    node_conn_take(f->conn, &answer);
    return answer.response;
}

static enum stele_err set(struct fixture *f, const char *topic, const char *name, const char *value)
{
    const struct stele_altered_setting setting = {name, value};
    const struct stele_alter_settings_request body = {.kind =
                                                          topic[0] != 0 ? STELE_SUBJECT_TOPIC : STELE_SUBJECT_CLUSTER,
                                                      .subject = topic,
                                                      .settings = &setting,
                                                      .setting_count = 1};
    return call(f, (struct stele_request){.header = {.api = STELE_API_ALTER_SETTINGS}, .body.alter_settings = body})
        .body.alter_settings.err;
}

/* Producers. */

static struct node_entry *put(struct fixture *f, int32_t partition, int64_t producer_id, int32_t sequence)
{
    const struct node_shape shape = {.count = 1, .producer_id = producer_id, .sequence = sequence, .acks = -1};
    return node_conn_put(f->conn, &f->topic_id, partition, &shape);
}

/* Returns the offset, which for a retry that the node recognizes is that of the original. */
static int64_t produce(struct fixture *f, int32_t partition, int64_t producer_id, int32_t sequence)
{
    f->world->entry_count = 0;
    const struct node_entry *entry = put(f, partition, producer_id, sequence);
    node_world_run(f->world);
    node_world_drain(f->world);
    assert_true(entry->is_answered);
    assert_ok(entry->err);
    return entry->offset;
}

static void flood(struct fixture *f, int32_t partition, int producers, int batches)
{
    for (int i = 0; i < producers; i++, f->next_producer_id++) {
        for (int32_t sequence = 0; sequence < batches; sequence++)
            (void)produce(f, partition >= 0 ? partition : i % PARTITIONS, f->next_producer_id, sequence);
    }
}

static int64_t known_in(struct fixture *f, int32_t number)
{
    const struct stele_describe_log_partition partition = {f->topic_id, number};
    const struct stele_request request = {.header = {.api = STELE_API_DESCRIBE_LOG},
                                          .body.describe_log = {.partitions = &partition, .partition_count = 1}};
    return call(f, request).body.describe_log.logs[0].producer_total;
}

static int64_t known_producers(struct fixture *f)
{
    int64_t count = 0;
    for (int32_t number = 0; number < PARTITIONS; number++)
        count += known_in(f, number);
    return count;
}

static bool is_known(struct fixture *f, int64_t producer_id)
{
    const struct stele_partition *partition =
        stele_partition_find(stele_shard_of(&f->world->node->context, &f->topic_id, 0),
                             &(struct stele_partition_key){.topic_id = f->topic_id});
    return stele_producers_has(stele_log_producers(partition->log), producer_id);
}

static void a_flood_evicts_only_its_own_kind(void **state)
{
    (void)state;
    for (int batches = 1; batches <= 2; batches++) {
        struct fixture f = begin("memory.budget.producers", PRODUCER_BUDGET);
        struct stele_budget_client clients[STELE_BUDGET_CLIENTS];
        (void)produce(&f, 0, 7, 0);
        node_world_pass(f.world, 1000);
        const int64_t steady = produce(&f, 0, 7, 1), once = produce(&f, 0, 8, 0);
        node_world_pass(f.world, 1000);
        flood(&f, -1, FLOOD, batches);
        assert_in_range(used(&f, STELE_BUDGET_PRODUCERS), PRODUCER_BUDGET * 3 / 4, PRODUCER_BUDGET);
        const int64_t evicted = actions(&f, STELE_BUDGET_PRODUCERS, STELE_BUDGET_EVICTED);
        if (batches == 1) /* otherwise a producer may be evicted after each batch */
            assert_int_equal(evicted + known_producers(&f), FLOOD + 2);
        assert_int_equal(stele_budget_clients(&f.world->shards[0].env, STELE_BUDGET_PRODUCERS, clients), 1);
        assert_non_null(strstr(clients[0].text, "User:ANONYMOUS"));
        assert_int_equal(produce(&f, 0, 7, 1), steady);
        node_world_pass(f.world, 1000);
        assert_int_equal(produce(&f, 0, 8, 0), once);
        assert_true(is_known(&f, 7) && !is_known(&f, 8));
        const int64_t returned = produce(&f, 0, 8, 1);
        assert_true(returned > once);
        assert_int_equal(produce(&f, 0, 8, 1), returned);
        node_world_free(f.world);
    }
}

static void the_longest_idle_producers_go_on_whichever_shard(void **state)
{
    (void)state;
    for (int32_t idle = 1; idle < PARTITIONS; idle++) {
        struct fixture f = begin("memory.budget.producers", PRODUCER_BUDGET);
        const int64_t oldest_id = f.next_producer_id;
        flood(&f, idle, 100, 1);
        node_world_pass(f.world, 500);
        const int64_t recent = produce(&f, 0, 7, 0);
        flood(&f, 0, 60, 1);
        assert_true(used(&f, STELE_BUDGET_PRODUCERS) <= PRODUCER_BUDGET);
        assert_int_equal(produce(&f, 0, 7, 0), recent);
        assert_int_equal(produce(&f, idle, oldest_id, 0), 0);
        assert_int_equal(known_in(&f, 0), 61);
        assert_true(known_in(&f, idle) < 100);
        node_world_free(f.world);
    }
}

static void uncommitted_producers_stay_and_new_ones_are_refused(void **state)
{
    enum { CONNS = 4, EACH = 50 };
    struct fixture f = begin("memory.budget.producers", PRODUCER_BUDGET);
    int refused = 0;
    (void)state;
    const int64_t committed = produce(&f, 1, 7, 0);
    assert_ok(set(&f, "t", "flush.before.ack", "true"));
    f.world->entry_count = 0;
    f.world->holds_jobs = true;
    for (int i = 0; i < CONNS * EACH; i++) {
        f.conn = i % EACH == 0 ? node_world_greet(f.world, 1) : f.conn;
        (void)put(&f, 0, f.next_producer_id++, 0);
    }
    node_world_pass(f.world, 1500);
    assert_true(used(&f, STELE_BUDGET_PRODUCERS) <= PRODUCER_BUDGET);
    assert_int_equal(actions(&f, STELE_BUDGET_PRODUCERS, STELE_BUDGET_EVICTED), 0);
    f.conn = node_world_greet(f.world, 2);
    const struct node_entry *elsewhere = put(&f, 2, 9, 0);
    node_world_run(f.world);
    const struct node_entry *first = put(&f, 0, 8, 0);
    node_world_run(f.world);
    f.world->holds_jobs = false;
    node_world_run(f.world);
    node_world_drain(f.world);
    assert_int_equal(first->err, STELE_NOT_ENOUGH_REPLICAS);
    const struct node_entry *behind = put(&f, 0, 8, 1); /* there is room now, but it must not overtake the first */
    node_world_run(f.world);
    node_world_drain(f.world);
    assert_int_equal(behind->err, STELE_NOT_ENOUGH_REPLICAS);
    const int64_t retried = produce(&f, 0, 8, 0);
    assert_int_equal(produce(&f, 0, 8, 1), retried + 1);
    assert_true(elsewhere->is_answered && elsewhere->err == STELE_OK);
    for (int i = 0; i < CONNS * EACH; i++) {
        const struct node_entry *entry = &f.world->entries[i];
        assert_true(entry->is_answered);
        if (entry->err == STELE_OK)
            continue;
        assert_int_equal(entry->err, STELE_NOT_ENOUGH_REPLICAS);
        assert_non_null(strstr(entry->message, "memory.budget.producers"));
        refused++;
    }
    assert_in_range(refused, 100, CONNS * EACH - 50);
    assert_int_equal(actions(&f, STELE_BUDGET_PRODUCERS, STELE_BUDGET_REFUSED), refused + 2);
    assert_int_equal(produce(&f, 1, 7, 0), committed);
    node_world_free(f.world);
}

static void stored_producers_shrink_to_a_lower_budget(void **state)
{
    enum { AT_RUN_TIME, AFTER_STOP, AFTER_CRASH, WAYS };
    (void)state;
    for (int way = 0; way < WAYS; way++) {
        struct fixture f = begin("memory.budget.producers", 0);
        (void)produce(&f, 0, 7, 0);
        const int64_t repeated = produce(&f, 0, 7, 1);
        flood(&f, 0, FLOOD, 1);
        flood(&f, -1, FLOOD / 4, 1);
        assert_true(used(&f, STELE_BUDGET_PRODUCERS) > 10 * PRODUCER_BUDGET);
        if (way == AT_RUN_TIME) {
            assert_ok(set(&f, "", "memory.budget.producers", "32KiB"));
        } else {
            if (way == AFTER_STOP)
                assert_ok(node_world_stop(f.world));
            else
                node_world_crash(f.world, SIM_DISK_KILL);
            node_world_set(f.world, "memory.budget.producers", "32KiB");
            start(&f);
        }
        node_world_pass(f.world, 1000);
        assert_in_range(used(&f, STELE_BUDGET_PRODUCERS), 1, PRODUCER_BUDGET);
        assert_int_equal(actions(&f, STELE_BUDGET_PRODUCERS, STELE_BUDGET_EVICTED) + known_producers(&f),
                         FLOOD + FLOOD / 4 + 1);
        assert_true(is_known(&f, 7));
        assert_int_equal(produce(&f, 0, 7, 1), repeated);
        assert_int_equal(produce(&f, 0, 1000, 0), repeated + 1);
        node_world_free(f.world);
    }
}

static void assert_refused(struct fixture *f, int64_t producer_id, int32_t sequence, const char *text)
{
    const struct node_entry *entry = put(f, 0, producer_id, sequence);
    node_world_run(f->world);
    node_world_drain(f->world);
    assert_int_equal(entry->err, STELE_NOT_ENOUGH_REPLICAS);
    assert_non_null(strstr(entry->message, text));
}

/* Producers 1 and 3 come to share a span, with many index intervals between them. */
static void a_batch_waits_for_the_search_for_its_first_attempt(void **state)
{
    struct fixture f = begin("memory.budget.producers", 1);
    (void)state;
    assert_ok(set(&f, "t", "index.interval.bytes", "0"));
    assert_int_equal(produce(&f, 0, 1, 0), 0);
    for (int i = 0; i < 2500; i++)
        assert_ok(node_conn_produce(f.conn, &f.topic_id, 0)->err);
    int64_t last = produce(&f, 0, 3, 0);
    for (int64_t i = 1; i < STELE_EVICTED_SPANS_MAX; i++)
        last = produce(&f, 0, i << 40, 0);
    assert_int_equal(known_producers(&f), 0);
    assert_refused(&f, 1, 0, "still searching");
    assert_refused(&f, 1, 1, "must be sent first");
    assert_int_equal(produce(&f, 0, 1, 0), 0);
    assert_refused(&f, 1, 1, "still searching");
    assert_int_equal(produce(&f, 0, 1, 1), last + 1);
    node_world_free(f.world);
}

/* While `is_on`, partition 0 refuses a compressed batch with `err`. */
static void switch_refusal(struct fixture *f, enum stele_err err, bool is_on)
{
    struct stele_mem *mem = &f->world->mem.mem;
    if (err == STELE_MESSAGE_TOO_LARGE) {
        assert_ok(set(f, "t", "max.message.bytes", is_on ? "61" : "1000000"));
    } else if (err == STELE_THROTTLING_QUOTA_EXCEEDED) { /* no memory to decompress it */
        mem->limit_bytes = is_on ? mem->total_bytes + (32 << 10) : 0;
    } else if (is_on) {
        sim_disk_break(f->world->disk, "*t-0/*.log", SIM_DISK_BIT(SIM_DISK_WRITE), STELE_NO_SPACE, 0);
    } else {
        sim_disk_heal(f->world->disk);
        node_world_pass(f->world, 10000);
    }
}

/* The log has no batch of the producer, as after an eviction and retention, so it would take any sequence. */
static void no_batch_of_an_unknown_producer_overtakes_a_refused_one(void **state)
{
    static const enum stele_err errs[] = {STELE_THROTTLING_QUOTA_EXCEEDED, STELE_MESSAGE_TOO_LARGE,
                                          STELE_KAFKA_STORAGE_ERROR};
    const struct node_shape first = {
        .count = 2, .value_bytes = 20000, .codec = STELE_CODEC_ZSTD, .producer_id = 7, .sequence = 3, .acks = -1};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(errs); i++) {
        struct fixture f = begin("memory.budget.producers", PRODUCER_BUDGET);
        switch_refusal(&f, errs[i], true);
        const struct node_entry *refused = node_conn_put(f.conn, &f.topic_id, 0, &first);
        node_world_run(f.world);
        node_world_drain(f.world);
        assert_int_equal(refused->err, errs[i]);
        switch_refusal(&f, errs[i], false);
        assert_refused(&f, 7, 6, "must be sent first");
        assert_refused(&f, 7, 5, "must be sent first");
        for (int32_t sequence = 3; sequence <= 6; sequence++)
            assert_int_equal(produce(&f, 0, 7, sequence), sequence - 3);
        node_world_free(f.world);
    }
}

static void a_flood_of_producers_gives_way_to_topics(void **state)
{
    struct fixture f = begin("memory.limit", 0);
    struct stele_mem *mem = &f.world->mem.mem;
    struct stele_uuid topic_id;
    (void)state;
    mem->machine_bytes = 2 << 20;
    assert_ok(set(&f, "", "memory.budget.requests", "32MiB"));
    const int64_t first = produce(&f, 0, 7, 0);
    flood(&f, -1, 3 * FLOOD, 1);
    const int64_t before = used(&f, STELE_BUDGET_PRODUCERS);
    assert_in_range(before, mem->machine_bytes / 4, mem->machine_bytes / 100 * 38);
    assert_ok(node_conn_create_topic(f.conn, "more", 40, &topic_id));
    node_world_pass(f.world, 2000);
    assert_true(used(&f, STELE_BUDGET_PRODUCERS) < before / 2);
    assert_int_equal(produce(&f, 0, 7, 0), first);
    node_world_free(f.world);
}

/* Metadata. */

static void assert_refusal(int err, const char *message)
{
    assert_int_equal(err, STELE_POLICY_VIOLATION);
    assert_non_null(strstr(message, "memory.budget.metadata"));
}

/* All requests arrive before any replica has opened. Returns how many topics were created. */
static int fill_with_topics(struct fixture *f, int name_bytes, int32_t partitions)
{
    enum { CONNS = 8, EACH = 25 };
    struct node_conn *conns[CONNS];
    struct node_answer answer;
    char name[256];
    int created = 0;
    for (int i = 0; i < CONNS; i++)
        conns[i] = node_world_greet(f->world, 1 + i % 3);
    f->world->holds_free_jobs = true;
    for (int i = 0; i < CONNS * EACH; i++) {
        (void)snprintf(name, sizeof(name), "%0*d", name_bytes, i);
        node_conn_send_create(conns[i % CONNS], name, partitions, NULL, 0);
    }
    node_world_run(f->world);
    f->world->holds_free_jobs = false;
    for (int i = 0; i < CONNS * EACH; i++) {
        node_conn_take(conns[i % CONNS], &answer);
        const struct stele_create_topic_response *response = &answer.response.body.create_topic;
        created += response->err == STELE_OK;
        if (response->err != STELE_OK)
            assert_refusal(response->err, response->message);
    }
    assert_int_equal(actions(f, STELE_BUDGET_METADATA, STELE_BUDGET_REFUSED), CONNS * EACH - created);
    return created;
}

static void the_estimate_is_close_to_what_topics_take(void **state)
{
    static const int shapes[][2] = {{4, 1}, {4, 10}, {240, 1}, {240, 10}};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(shapes); i++) {
        struct fixture f = begin("memory.budget.metadata", METADATA_BUDGET);
        assert_in_range(fill_with_topics(&f, shapes[i][0], shapes[i][1]), 1, 199);
        assert_in_range(used(&f, STELE_BUDGET_METADATA), METADATA_BUDGET / 10 * 8, METADATA_BUDGET / 10 * 11);
        node_world_free(f.world);
    }
}

static void a_budget_admits_as_many_topics_as_in_0_7(void **state)
{
    enum { SHARD_BYTES = 104 << 10, FIXTURE_TOPIC_BYTES = 98074, TOPIC_BYTES = 12644 }; /* by the estimate of 0.7 */
    (void)state;
    struct fixture f = begin("memory.budget.metadata", METADATA_BUDGET);
    const int admitted = (METADATA_BUDGET - f.world->shard_count * SHARD_BYTES - FIXTURE_TOPIC_BYTES) / TOPIC_BYTES;
    assert_true(fill_with_topics(&f, 4, 1) >= admitted);
    node_world_free(f.world);
}

static enum stele_err add_acl(struct fixture *f, int number)
{
    char name[201];
    (void)snprintf(name, sizeof(name), "%0200d", number);
    const struct stele_acl_binding acl = {
        STELE_RESOURCE_TOPIC, name, STELE_PATTERN_LITERAL, "User:a", "*", STELE_OPERATION_READ, STELE_PERMISSION_ALLOW};
    const struct stele_create_acls_response response =
        call(f, (struct stele_request){.header = {.api = STELE_API_CREATE_ACLS}, .body.create_acls = {&acl, 1}})
            .body.create_acls;
    if (response.err != STELE_OK)
        assert_refusal(response.err, response.message);
    return response.err;
}

static enum stele_err set_quota(struct fixture *f, int number, int64_t rate)
{
    char user[251];
    (void)snprintf(user, sizeof(user), "%0250d", number);
    return call(f, (struct stele_request){.header = {.api = STELE_API_ALTER_QUOTA},
                                          .body.alter_quota = {.user = user, .producer_byte_rate = rate}})
        .body.alter_quota.err;
}

static enum stele_err set_user(struct fixture *f, int number)
{
    static const uint8_t key[32] = {1};
    char user[201];
    (void)snprintf(user, sizeof(user), "%0200d", number);
    const struct stele_scram_credential credential = {STELE_SCRAM_SHA_256, 4096, key, 16, key, 32, key, 32};
    return call(f,
                (struct stele_request){
                    .header = {.api = STELE_API_ALTER_USER},
                    .body.alter_user = {.user = user, .credentials = &credential, .credential_count = 1}})
        .body.alter_user.err;
}

static enum stele_err delete_topic(struct fixture *f, const char *name)
{
    return call(f,
                (struct stele_request){.header = {.api = STELE_API_DELETE_TOPIC}, .body.delete_topic = {.name = name}})
        .body.delete_topic.err;
}

static void check_topics_are_refused(struct fixture *f)
{
    const char *missing = "missing";
    const struct stele_create_partitions_response grown =
        call(f, (struct stele_request){.header = {.api = STELE_API_CREATE_PARTITIONS},
                                       .body.create_partitions = {.name = "t", .partition_count = PARTITIONS + 2}})
            .body.create_partitions;
    assert_refusal(grown.err, grown.message);
    const struct stele_response metadata =
        call(f, (struct stele_request){
                    .header = {.api = STELE_API_METADATA},
                    .body.metadata = {.topics = &missing, .topic_count = 1, .allow_auto_topic_creation = true}});
    assert_int_equal(metadata.body.metadata.topics[0].err, STELE_POLICY_VIOLATION);

    struct kafka_create_topics_request_topics topic = {.name = "k", .num_partitions = 10000, .replication_factor = 1};
    const union kafka_request request = {.create_topics = {.topics = &topic, .topics_count = 1, .timeout_ms = 1000}};
    const union kafka_response response =
        node_kafka_call(node_world_connect(f->world, 1), KAFKA_CREATE_TOPICS, 5, &request);
    assert_refusal(response.create_topics.topics[0].error_code, response.create_topics.topics[0].error_message);
}

static void a_full_budget_refuses_only_additions(void **state)
{
    char replicas[1024] = "0:1";
    struct fixture f = begin("memory.budget.metadata", METADATA_BUDGET);
    struct stele_uuid topic_id;
    int acls = 0;
    (void)state;
    for (int i = 1; i < 150; i++)
        (void)snprintf(replicas + strlen(replicas), sizeof(replicas) - strlen(replicas), ",%d:1", i);
    (void)fill_with_topics(&f, 4, 1);
    check_topics_are_refused(&f);

    /* These have a reserve. */
    assert_ok(set(&f, "t", "retention.ms", "86400000"));
    assert_ok(set_quota(&f, 1, 1000000));
    assert_ok(set_user(&f, 1));
    while (acls < 2000 && add_acl(&f, acls) == STELE_OK)
        acls++;
    assert_in_range(acls, METADATA_BUDGET / 8 / 500, METADATA_BUDGET / 8 / 250);
    assert_int_equal(set_quota(&f, 2, 1000000), STELE_POLICY_VIOLATION);
    assert_int_equal(set_user(&f, 2), STELE_POLICY_VIOLATION);
    assert_int_equal(set(&f, "t", "leader.replication.throttled.replicas", replicas), STELE_POLICY_VIOLATION);

    assert_ok(set(&f, "t", "retention.ms", "43200000"));
    assert_ok(set_quota(&f, 1, 2000000));
    assert_ok(set_user(&f, 1));
    assert_ok(
        call(&f, (struct stele_request){.header = {.api = STELE_API_CREATE_TOPIC},
                                        .body.create_topic = {.name = STELE_OFFSETS_TOPIC_NAME, .is_internal = true}})
            .body.create_topic.err);
    assert_ok(set(&f, "t", "retention.ms", NULL));
    assert_ok(set_quota(&f, 1, 0));
    assert_ok(delete_topic(&f, "0000"));
    assert_ok(set(&f, "", "memory.limit", "1GiB"));
    assert_ok(set(&f, "", "memory.budget.metadata", "4MiB"));
    assert_ok(node_conn_create_topic(f.conn, "more", 10, &topic_id));
    node_world_free(f.world);
}

static void a_node_above_its_limit_starts_and_lets_topics_be_deleted(void **state)
{
    struct fixture f = begin("memory.limit", 0);
    struct stele_uuid topic_id;
    (void)state;
    assert_ok(node_conn_create_topic(f.conn, "large", 400, &topic_id));
    assert_ok(node_world_stop(f.world));
    node_world_set(f.world, "memory.limit", "8MiB");
    start(&f);
    assert_true(f.world->mem.mem.total_bytes > f.world->mem.mem.limit_bytes);
    assert_int_equal(produce(&f, 0, 7, 0), 0);
    assert_int_equal(node_conn_create_topic(f.conn, "small", 1, &topic_id), STELE_POLICY_VIOLATION);
    assert_ok(delete_topic(&f, "large"));
    assert_ok(node_conn_create_topic(f.conn, "small", 1, &topic_id));
    node_world_free(f.world);
}

static void the_history_of_configs_is_bounded_in_bytes(void **state)
{
    char replicas[4000] = "0:1";
    struct fixture f = begin("memory.budget.metadata", METADATA_BUDGET);
    (void)state;
    for (int i = 1; i < 600; i++)
        (void)snprintf(replicas + strlen(replicas), sizeof(replicas) - strlen(replicas), ",%d:1", i);
    for (int i = 0; i < 600; i++)
        assert_ok(set(&f, "t", "leader.replication.throttled.replicas", replicas));
    assert_true(used(&f, STELE_BUDGET_METADATA) <= METADATA_BUDGET);
    node_world_free(f.world);
}

/* Writes 4,000 small batches with a config that costs memory for each, and returns by how much the node has grown. */
static int64_t growth_with(const char *name, const char *value, const char *budget)
{
    struct fixture f = begin("memory.limit", 0);
    assert_ok(set(&f, "t", name, value));
    assert_ok(set(&f, "", "memory.budget.metadata", budget));
    const int64_t before = used(&f, STELE_BUDGET_METADATA);
    for (int i = 0; i < 4000; i++) {
        f.world->wall_ms += 2;
        assert_ok(node_conn_produce(f.conn, &f.topic_id, 0)->err);
    }
    const int64_t growth = used(&f, STELE_BUDGET_METADATA) - before;
    node_world_crash(f.world, SIM_DISK_KILL);
    start(&f);
    assert_int_equal(node_world_check_partition(f.conn, &f.topic_id, 0, false), 4000);
    node_world_free(f.world);
    return growth;
}

static void segments_and_indexes_slow_down_at_the_budget(void **state)
{
    (void)state;
    assert_in_range(growth_with("segment.ms", "1", "1"), 64 << 10, 160 << 10);
    assert_in_range(growth_with("segment.bytes", "1024", "1"), 64 << 10, 160 << 10);
    assert_true(growth_with("index.interval.bytes", "0", "1") < 32 << 10);
    assert_true(growth_with("index.interval.bytes", "0", "1GiB") < 32 << 10); /* only their tails are in memory */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_flood_evicts_only_its_own_kind),
        cmocka_unit_test(the_longest_idle_producers_go_on_whichever_shard),
        cmocka_unit_test(uncommitted_producers_stay_and_new_ones_are_refused),
        cmocka_unit_test(stored_producers_shrink_to_a_lower_budget),
        cmocka_unit_test(a_batch_waits_for_the_search_for_its_first_attempt),
        cmocka_unit_test(no_batch_of_an_unknown_producer_overtakes_a_refused_one),
        cmocka_unit_test(a_flood_of_producers_gives_way_to_topics),
        cmocka_unit_test(the_estimate_is_close_to_what_topics_take),
        cmocka_unit_test(a_budget_admits_as_many_topics_as_in_0_7),
        cmocka_unit_test(a_full_budget_refuses_only_additions),
        cmocka_unit_test(a_node_above_its_limit_starts_and_lets_topics_be_deleted),
        cmocka_unit_test(the_history_of_configs_is_bounded_in_bytes),
        cmocka_unit_test(segments_and_indexes_slow_down_at_the_budget),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
