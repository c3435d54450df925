/* Well-formed requests of every client API, in both protocols, with random and extreme values. The node must survive
 * them, restart, and keep a topic that they do not name. The arguments FIRST COUNT choose other seeds. */
#include "base/check.h"
#include "base/cursor.h"
#include "node/access/access.h"
#include "node/test/node_world_kafka.h"
#include "proto/codec_fields.h"
#include "proto/kafka/kafka_fields.h"

#include "kafka_tables.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { REQUESTS_PER_SEED = 110, MESSAGE_BYTES = 1 << 18, LONG_TEXT_BYTES = 1100, WIRE_VARINT = 0, WIRE_SIZED = 2 };

struct run {
    struct node_world *world;
    struct stele_prng prng;
    struct stele_uuid topic_id; /* of "t", which is also the usual name of a group, a member and a transaction */
    struct stele_buf *batch;
    struct node_conn *conns[2]; /* protobuf, Kafka */
    /* Of the request that is being written: */
    uint64_t unusual_percent;
    int batch_count;
    int16_t version;
    bool is_flexible;
};

static const struct {
    int key;
    const char *stem, *rule;
} native_apis[] = {
#define STELE_API(key, name, stem, version_min, version_max, rule, ...) {key, #stem, #rule},
#include "proto/api.def"
#undef STELE_API
};

/* The keys of APIs that share state, so that a request often meets what an earlier one made. A seed uses one row. */
static const char *const families[] = {
    NULL,                                  /* all */
    " 0 1 2 21 23 61 1001 ",               /* logs */
    " 3 19 20 34 35 37 43 45 75 ",         /* topics */
    " 8 9 11 12 13 14 15 42 47 1012 ",     /* classic groups */
    " 8 9 68 69 1012 ",                    /* consumer groups */
    " 76 78 79 ",                          /* share sessions */
    " 0 21 69 76 77 78 79 90 91 92 1012 ", /* share groups */
    " 22 24 25 26 27 28 65 66 1030 ",      /* transactions */
    " 29 30 31 32 33 44 48 49 51 1020 ",   /* ACLs, settings, quotas and users */
};

static uint64_t first_seed = 1, seed_count = 200;

#define PICK(run, array) ((array)[stele_prng_below(&(run)->prng, STELE_ARRAY_LEN(array))])

static bool is_unusual(struct run *run)
{
    return stele_prng_chance(&run->prng, run->unusual_percent, 100);
}

static int64_t pick_number(struct run *run, int bits, int64_t likely)
{
    const int64_t max = INT64_MAX >> (64 - bits);
    const int64_t usual[] = {likely, likely, likely, likely, 0, 1, 1};
    const int64_t unusual[] = {
        max, max, max - 1, -max - 1, -max, max >> (bits / 4), -1, 2, stele_prng_range(&run->prng, -8, 33)};
    return is_unusual(run) ? PICK(run, unusual) : PICK(run, usual);
}

static const char *pick_text(struct run *run)
{
    static char long_text[LONG_TEXT_BYTES];
    const char *const unusual[] = {"",
                                   "",
                                   "u",
                                   "*",
                                   "..",
                                   "1",
                                   "-1",
                                   "9223372036854775807",
                                   "%s\n\xff",
                                   "consumer",
                                   "user",
                                   "User:t",
                                   "retention.ms",
                                   "__consumer_offsets",
                                   "__transaction_state",
                                   "__cluster_metadata",
                                   long_text};
    memset(long_text, 'x', sizeof(long_text) - 1);
    return is_unusual(run) ? PICK(run, unusual) : "t";
}

static struct stele_uuid pick_uuid(struct run *run)
{
    return is_unusual(run) ? (struct stele_uuid){.bytes[15] = (uint8_t)stele_prng_below(&run->prng, 3)} : run->topic_id;
}

static int64_t pick_count(struct run *run)
{
    static const int64_t counts[] = {0, 0, 1, 1, 1, 1, 2, 3};
    return PICK(run, counts);
}

static void write_unsigned(struct stele_writer *writer, uint64_t value)
{
    for (; value >= 0x80; value >>= 7)
        stele_write_i8(writer, (int8_t)(value | 0x80));
    stele_write_i8(writer, (int8_t)value);
}

/* Kafka's protocol. */

static void write_kafka_struct(struct run *run, struct stele_writer *writer, unsigned type);

/* -1 is null. */
static void write_kafka_length(const struct run *run, struct stele_writer *writer, bool is_text, int64_t length)
{
    if (run->is_flexible)
        write_unsigned(writer, (uint64_t)(length + 1));
    else if (is_text)
        stele_write_i16(writer, (int16_t)length);
    else
        stele_write_i32(writer, (int32_t)length);
}

static void write_kafka_item(struct run *run, struct stele_writer *writer, const struct field *field)
{
    static const int number_bits[] = {
        [KIND_I8] = 8, [KIND_I16] = 16, [KIND_U16] = 16, [KIND_I32] = 32, [KIND_I64] = 64, [KIND_F64] = 64};
    if (field->kind == KIND_BOOL) {
        stele_write_i8(writer, (int8_t)stele_prng_chance(&run->prng, 1, 3));
    } else if (field->kind <= KIND_F64) {
        const uint64_t number = (uint64_t)pick_number(run, number_bits[field->kind], field->number);
        for (int shift = number_bits[field->kind] - 8; shift >= 0; shift -= 8)
            stele_write_i8(writer, (int8_t)(number >> shift));
    } else if (field->kind == KIND_UUID) {
        const struct stele_uuid id = pick_uuid(run);
        stele_write_bytes(writer, id.bytes, sizeof(id.bytes));
    } else if (field->kind == KIND_STRUCT) {
        write_kafka_struct(run, writer, field->type);
    } else if (field->kind == KIND_RECORDS && !is_unusual(run)) {
        write_kafka_length(run, writer, false, (int64_t)run->batch->count);
        stele_write_bytes(writer, run->batch->bytes, run->batch->count);
    } else {
        const char *text = pick_text(run);
        write_kafka_length(run, writer, field->kind == KIND_STR, (int64_t)strlen(text));
        stele_write_bytes(writer, text, strlen(text));
    }
}

/* Tagged fields are left out. */
static void write_kafka_struct(struct run *run, struct stele_writer *writer, unsigned type)
{
    EACH_FIELD(field, type)
    {
        if (field->tag >= 0 || run->version < field->first || run->version > field->last)
            continue;
        const bool is_nullable = run->version >= field->null_from;
        const bool is_null = is_nullable && stele_prng_chance(&run->prng, 1, 4);
        const int64_t count = is_null ? -1 : field->is_array ? pick_count(run) : 1;
        if (field->is_array)
            write_kafka_length(run, writer, false, count);
        else if (field->kind == KIND_STRUCT && is_nullable)
            stele_write_i8(writer, (int8_t)count);
        else if (is_null)
            write_kafka_length(run, writer, field->kind == KIND_STR, -1);
        for (int64_t i = 0; i < count; i++)
            write_kafka_item(run, writer, field);
    }
    if (run->is_flexible)
        write_unsigned(writer, 0);
}

static void send_kafka(struct run *run, struct node_conn *conn, const struct kafka_api *api)
{
    static uint8_t bytes[MESSAGE_BYTES];
    struct stele_writer writer = stele_writer_of(bytes, sizeof(bytes));
    struct kafka_header header;
    union kafka_request request;
    run->version = (int16_t)stele_prng_range(&run->prng, api->version_min, api->version_max);
    run->is_flexible = run->version >= api->flexible_from;
    stele_write_i16(&writer, api->key);
    stele_write_i16(&writer, run->version);
    stele_write_i32(&writer, 1);  /* the correlation id */
    stele_write_i16(&writer, -1); /* no client id */
    if (run->is_flexible)
        write_unsigned(&writer, 0);
    write_kafka_struct(run, &writer, api->request);
    assert_ok(stele_kafka_request_decode(&run->world->arena, bytes, stele_writer_pos(&writer), &header, &request));
    node_kafka_send(conn, (enum kafka_api_key)api->key, run->version, &request);
}

/* The protobuf protocol. */

static void write_sized(struct stele_writer *writer, const ProtobufCFieldDescriptor *field, const void *at,
                        size_t count)
{
    write_unsigned(writer, field->id << 3 | WIRE_SIZED);
    write_unsigned(writer, count);
    stele_write_bytes(writer, at, count);
}

static void write_number(struct stele_writer *writer, const ProtobufCFieldDescriptor *field, int64_t number)
{
    write_unsigned(writer, field->id << 3 | WIRE_VARINT);
    if (field->type == PROTOBUF_C_TYPE_SINT32 || field->type == PROTOBUF_C_TYPE_SINT64)
        stele_write_varlong(writer, number);
    else
        write_unsigned(writer, (uint64_t)number);
}

/* A timeout or a limit of 0 would end many requests at the first checks of their handler. */
static int64_t likely_number(const ProtobufCFieldDescriptor *field)
{
    return strstr(field->name, "timeout_ms") != NULL || strstr(field->name, "max_") != NULL ? 45000 : 0;
}

static bool is_absent(struct run *run, const ProtobufCFieldDescriptor *field)
{
    static const char *const optional[] = {"instance",   "pattern",  "regex",     "assignor",
                                           "cluster_id", "replica_", "session_id"};
    for (size_t i = 0; i < STELE_ARRAY_LEN(optional); i++) {
        if (strstr(field->name, optional[i]) != NULL)
            return !is_unusual(run);
    }
    return is_unusual(run) || (field->default_value != NULL && stele_prng_chance(&run->prng, 1, 3));
}

static void write_native_item(struct run *run, struct stele_writer *writer, const ProtobufCFieldDescriptor *field)
{
    if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
        const ProtobufCMessageDescriptor *message = field->descriptor;
        uint8_t bytes[MESSAGE_BYTES];
        struct stele_writer body = stele_writer_of(bytes, sizeof(bytes));
        for (unsigned i = 0; i < message->n_fields; i++) {
            const ProtobufCFieldDescriptor *one = &message->fields[i];
            for (int64_t left = one->label == PROTOBUF_C_LABEL_REPEATED ? pick_count(run) : !is_absent(run, one);
                 left > 0; left--)
                write_native_item(run, &body, one);
        }
        write_sized(writer, field, bytes, stele_writer_pos(&body));
    } else if (field->type == PROTOBUF_C_TYPE_STRING) {
        const char *text = pick_text(run);
        write_sized(writer, field, text, strlen(text));
    } else if (field->type == PROTOBUF_C_TYPE_BYTES) {
        const struct stele_uuid id = pick_uuid(run);
        write_sized(writer, field, id.bytes, sizeof(id.bytes));
    } else if (strcmp(field->name, "records_bytes") == 0 && !is_unusual(run)) {
        run->batch_count++;
        write_number(writer, field, (int64_t)run->batch->count);
    } else if (field->type == PROTOBUF_C_TYPE_BOOL) {
        write_number(writer, field, stele_prng_chance(&run->prng, 1, 3));
    } else {
        write_number(writer, field,
                     pick_number(run, field->type == PROTOBUF_C_TYPE_SINT64 ? 64 : 32, likely_number(field)));
    }
}

static const ProtobufCFieldDescriptor *envelope_field(const char *name)
{
    return protobuf_c_message_descriptor_get_field_by_name(stele_codec_request_schema(), name);
}

static void send_native(struct run *run, struct node_conn *conn, size_t api)
{
    static uint8_t bytes[MESSAGE_BYTES];
    struct stele_writer writer = stele_writer_of(bytes, sizeof(bytes));
    uint8_t header[STELE_FRAME_HEADER_BYTES];
    run->batch_count = 0;
    write_number(&writer, envelope_field("api"), native_apis[api].key);
    write_number(&writer, envelope_field("version"), 1);
    write_native_item(run, &writer, envelope_field(native_apis[api].stem));
    const uint32_t message_bytes = (uint32_t)stele_writer_pos(&writer);
    for (int i = 0; i < run->batch_count; i++)
        stele_write_bytes(&writer, run->batch->bytes, run->batch->count);
    stele_frame_header_write(&(struct stele_frame_header){4 + (uint32_t)stele_writer_pos(&writer), message_bytes},
                             header);
    node_conn_bytes(conn, header, sizeof(header));
    node_conn_bytes(conn, bytes, stele_writer_pos(&writer));
}

static bool is_in_family(const char *family, int key)
{
    char word[16];
    (void)snprintf(word, sizeof(word), " %d ", key);
    return family == NULL || strstr(family, word) != NULL;
}

/* Nodes trust each other, so their APIs are left out. */
static struct node_conn *send_request(struct run *run, const char *family)
{
    static const uint64_t percents[] = {0, 0, 10, 10, 25, 50};
    const bool is_kafka = stele_prng_chance(&run->prng, 1, 2);
    struct node_conn *conn = run->conns[is_kafka];
    size_t api;
    if (conn == NULL || conn->is_closed || conn->out_count == 0) /* the last request may still wait */
        conn = run->conns[is_kafka] = is_kafka ? node_world_connect(run->world, 1) : node_world_greet(run->world, 1);
    STELE_ASSERT(conn != NULL);
    conn->out_count = 0;
    run->unusual_percent = PICK(run, percents);
    if (is_kafka) {
        do
            api = stele_prng_below(&run->prng, STELE_ARRAY_LEN(all_apis));
        while (!is_in_family(family, all_apis[api].key));
        send_kafka(run, conn, &all_apis[api]);
    } else {
        do
            api = stele_prng_below(&run->prng, STELE_ARRAY_LEN(native_apis));
        while (!is_in_family(family, native_apis[api].key) || strcmp(native_apis[api].rule, "PEER") == 0);
        send_native(run, conn, api);
    }
    return conn;
}

/* A user's quota overrides any default quota that a request sets, which would delay the test's own requests. */
static void lift_quotas(struct node_conn *conn)
{
    struct stele_request request = {
        .header.api = STELE_API_ALTER_QUOTA,
        .body.alter_quota = {.user = "ANONYMOUS", .producer_byte_rate = INT32_MAX, .consumer_byte_rate = INT32_MAX}};
    struct node_answer answer;
    (void)node_conn_send(conn, &request, NULL, 0);
    node_conn_take(conn, &answer);
    assert_ok(answer.response.body.alter_quota.err);
    node_world_pass(conn->world, 1000); /* the clock starts at 0, when no quota has any credit */
}

/* Also after a request has deleted it. */
static void ensure_topic(struct run *run, struct node_conn *conn)
{
    struct stele_uuid id;
    if (node_conn_create_topic(conn, "t", 2, &id) != STELE_OK)
        return;
    run->topic_id = id;
    for (int i = 0; i < 3; i++)
        assert_ok(node_conn_produce(conn, &id, 0)->err);
}

static void run_seed(uint64_t seed)
{
    struct node_world *world = node_world_new(seed, 2);
    struct run run = {.world = world,
                      .batch = node_world_batch(world, &(struct node_shape){.count = 2, .value_bytes = 16}, 0)};
    struct stele_uuid kept_id;
    int answered = 0;
    stele_prng_init(&run.prng, seed, 1);
    node_world_set(world, "log.dirs", "t,u");
    node_world_set(world, "offsets.topic.num.partitions", "2");
    node_world_set(world, "transaction.state.log.num.partitions", "2");
    node_world_set(world, "group.initial.rebalance.delay.ms", "0");
    if (seed % 2 == 0) {
        node_world_set(world, "authorizer.class.name", STELE_AUTHORIZER_CLASS);
        node_world_set(world, "super.users", "User:ANONYMOUS");
    }
    node_world_start(world);
    struct node_conn *own = node_world_greet(world, 1);
    lift_quotas(own);
    assert_ok(node_conn_create_topic(own, "kept", 1, &kept_id));
    assert_ok(node_conn_produce(own, &kept_id, 0)->err);
    for (int i = 0; i < 2; i++)
        (void)node_kafka_call(node_world_connect(world, 1), KAFKA_FIND_COORDINATOR, 1,
                              &(union kafka_request){.find_coordinator = {.key = "t", .key_type = (int8_t)i}});
    for (int i = 0; i < REQUESTS_PER_SEED; i++) {
        ensure_topic(&run, own);
        const struct node_conn *conn = send_request(&run, families[seed % STELE_ARRAY_LEN(families)]);
        node_world_pass(world, 200);
        if (world->is_fatal)
            fail_msg("request %d stopped the node: %s", i, world->fatal_error.text);
        answered += conn->out_count > 0;
    }
    assert_true(answered > REQUESTS_PER_SEED / 2); /* so the requests do reach their handlers */
    node_world_pass(world, 60000);                 /* sessions, locks and transactions time out */
    if (world->is_fatal)
        fail_msg("the node stopped after the requests: %s", world->fatal_error.text);
    node_world_crash(world, SIM_DISK_KILL);
    node_world_start(world);
    node_world_pass(world, 1000);
    assert_int_equal(node_world_check_partition(node_world_greet(world, 1), &kept_id, 0, false), 1);
    stele_buf_unref(run.batch);
    node_world_free(world);
}

static void test_a_node_survives_any_values(void **state)
{
    (void)state;
    for (uint64_t seed = first_seed; seed < first_seed + seed_count; seed += (uint64_t)stele_test_stride(1)) {
        print_message("seed %llu\n", (unsigned long long)seed);
        run_seed(seed);
    }
}

int main(int argc, char **argv)
{
    if (argc == 3) {
        first_seed = strtoull(argv[1], NULL, 10);
        seed_count = strtoull(argv[2], NULL, 10);
    }
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_node_survives_any_values)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
