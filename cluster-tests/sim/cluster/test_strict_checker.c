/* Each rule of the strict checker must fail on a history or on files that break it. */
#include "base/test/support.h"
#include "cluster-tests/sim/cluster/cluster_classic.h"
#include "cluster-tests/sim/cluster/cluster_ledger.h"
#include "proto/record_batch.h"

#include <ctype.h>
#include <setjmp.h>
#include <stdio.h>
#include <string.h>

static const struct cluster_strict_topic topic = {.name = "t", .id = "first"};

struct fixture {
    struct sim_world world;
    struct cluster_strict *strict;
    struct cluster_outcomes *outcomes;
    struct cluster_excuses excuses;
    struct cluster_ledger *ledger;
    struct sim_disk *disk;
    int64_t sent;
    int txn; /* of the records that are sent next */
    char failure[256];
    jmp_buf jump;
};

static void on_failure(void *arg, const char *text)
{
    struct fixture *fixture = arg;
    (void)snprintf(fixture->failure, sizeof(fixture->failure), "%s", text);
    longjmp(fixture->jump, 1);
}

/* Sends the next record, and acknowledges it at `offset` unless that is -1. */
static void produce(struct fixture *fixture, int32_t key, bool is_tombstone, int64_t offset)
{
    const int64_t tag = fixture->sent++;
    const struct cluster_strict_send send = {
        .tag = tag, .key = key, .txn = fixture->txn, .is_acks_all = true, .is_idempotent = true};
    const struct stele_message message = {.value = is_tombstone ? NULL : &tag,
                                          .value_bytes = is_tombstone ? 0 : sizeof(tag)};
    cluster_strict_sent(fixture->strict, &topic, &send, &message);
    if (offset >= 0)
        cluster_strict_delivered(fixture->strict, &topic,
                                 &(struct stele_delivery){.tag = (uint64_t)tag, .offset = offset});
}

static void consume(struct fixture *fixture, int64_t tag, int64_t offset)
{
    const struct stele_record_view record = {.offset = offset, .value = &tag, .value_bytes = sizeof(tag)};
    cluster_strict_read(fixture->strict, &topic, &record);
}

/* One character for each offset: 'r' was read back, '-' was not, 'd' is below the log start offset. */
static void pass(struct fixture *fixture, const char *offsets)
{
    bool was_read[8] = {false};
    for (size_t i = 0; offsets[i] != 0; i++)
        was_read[i] = offsets[i] == 'r';
    const struct cluster_strict_pass it = {
        .start = (int64_t)strspn(offsets, "d"), .end = (int64_t)strlen(offsets), .was_read = was_read};
    (void)cluster_strict_check_pass(fixture->strict, &topic, &it);
}

/* After `begin` has acknowledged two records at offsets 0 and 1. */
static struct fixture *begin(int32_t key)
{
    static struct fixture fixture;
    fixture = (struct fixture){.world = {.failed = on_failure, .arg = &fixture}, .excuses = {.world = &fixture.world}};
    fixture.outcomes = cluster_outcomes_new(&fixture.world, &fixture.excuses);
    fixture.strict = cluster_strict_new(&fixture.world, fixture.outcomes);
    fixture.ledger = cluster_ledger_new(&fixture.world);
    produce(&fixture, key, false, 0);
    produce(&fixture, key, false, 1);
    return &fixture;
}

/* An empty `expected`: the steps must pass. */
static void end(struct fixture *fixture, const char *expected)
{
    cluster_strict_free(fixture->strict);
    cluster_outcomes_free(fixture->outcomes);
    cluster_ledger_free(fixture->ledger);
    if (fixture->disk != NULL)
        sim_disk_free(fixture->disk);
    assert_int_equal(fixture->failure[0] != 0, expected[0] != 0);
    assert_non_null(strstr(fixture->failure, expected));
}

static struct fixture *it; /* static, so that longjmp keeps it */
#define HISTORY(key, expected, ...)                                                                                    \
    it = begin(key);                                                                                                   \
    if (setjmp(it->jump) == 0) {                                                                                       \
        __VA_ARGS__;                                                                                                   \
    }                                                                                                                  \
    end(it, expected)

static void test_records_are_read_back(void **state)
{
    (void)state;
    HISTORY(0, "", pass(it, "rr"));
    HISTORY(0, "is not read back", pass(it, "-r"));
    HISTORY(0, "the log ends before it", pass(it, "r"));
    HISTORY(0, "no client deleted the records", pass(it, "dr"));
    HISTORY(0, "", cluster_strict_allow_deletion(it->strict, "t", 0, 1), pass(it, "dr"));
    HISTORY(0, "no client deleted the records", cluster_strict_allow_deletion(it->strict, "t", 1, 1), pass(it, "dr"));
    HISTORY(0, "the partition is gone", cluster_strict_check_topics(it->strict));
}

static void test_compaction_keeps_the_latest(void **state)
{
    (void)state;
    HISTORY(1, "", pass(it, "-r"));
    HISTORY(1, "is not read back", pass(it, "--"));
    HISTORY(1, "", produce(it, 1, true, 2), pass(it, "---"));
    HISTORY(1, "", produce(it, 1, true, -1), pass(it, "---"));
    HISTORY(1, "is not read back", produce(it, 2, true, -1), pass(it, "---"));
    HISTORY(1, "was deleted or overwritten", produce(it, 1, true, 2), pass(it, "-r-"));
}

static void test_one_value_once_and_in_order(void **state)
{
    (void)state;
    HISTORY(0, "two different records", consume(it, 0, 1));
    HISTORY(0, "two different records", produce(it, 0, false, 1));
    HISTORY(0, "no client sent", consume(it, 9, 2));
    HISTORY(0, "repeated or out of order", consume(it, 1, 2), pass(it, "rrr"));
    HISTORY(0, "repeated or out of order", produce(it, 0, false, 3), produce(it, 0, false, 2), pass(it, "rrrr"));
}

static void test_no_reset_and_no_unclean_election(void **state)
{
    (void)state;
    const struct stele_reset truncated = {.reason = STELE_RESET_TRUNCATED, .old_offset = 2};
    const struct stele_reset deleted = {.reason = STELE_RESET_BELOW_START, .new_offset = 1};
    HISTORY(0, "ST3", cluster_strict_reset(it->strict, &topic, &truncated));
    HISTORY(0, "no client deleted the records", cluster_strict_reset(it->strict, &topic, &deleted));
    HISTORY(0, "ST3", cluster_strict_unclean(it->strict, "t-0"));
}

/* Transactions. Sessions and transactions are numbered from 1, and all have one id and a timeout of a second. */

static void pass_time(int64_t ms)
{
    it->world.now_us += 1000 * ms;
}

static void start(void)
{
    pass_time(1);
    cluster_outcomes_started(it->outcomes, cluster_outcomes_start(it->outcomes, 0, 1000), 7);
    pass_time(1);
}

static void open_txn(int session)
{
    it->txn = cluster_outcomes_begin(it->outcomes, session, 7);
}

static void request(int session)
{
    open_txn(session);
    cluster_outcomes_request_commit(it->outcomes, it->txn);
}

static void settle(enum cluster_outcome outcome)
{
    cluster_outcomes_settle(it->outcomes, it->txn, outcome, outcome == CLUSTER_COMMITTED ? "yes" : "no");
}

static void copy(int follows, int64_t offset, enum cluster_outcome outcome)
{
    request(1);
    cluster_outcomes_copy(it->outcomes, it->txn, follows, offset, false);
    settle(outcome);
}

#define TXN_HISTORY(expected, ...) HISTORY(1, expected, start(), __VA_ARGS__)

static void test_one_outcome(void **state)
{
    (void)state;
    TXN_HISTORY("", request(1), settle(CLUSTER_COMMITTED), settle(CLUSTER_COMMITTED));
    TXN_HISTORY("", request(1), settle(CLUSTER_ABORTED), settle(CLUSTER_ABORTED));
    TXN_HISTORY("because yes, and aborted", request(1), settle(CLUSTER_COMMITTED), settle(CLUSTER_ABORTED));
    TXN_HISTORY("because yes, and aborted", request(1), settle(CLUSTER_ABORTED), settle(CLUSTER_COMMITTED));
    TXN_HISTORY("ST6", open_txn(1), settle(CLUSTER_COMMITTED));
    TXN_HISTORY("", open_txn(1), cluster_outcomes_appended(it->outcomes, 1, 1, false));
    TXN_HISTORY("after its marker", open_txn(1), cluster_outcomes_appended(it->outcomes, 1, 0, true));
    TXN_HISTORY("", open_txn(1), settle(CLUSTER_ABORTED), cluster_outcomes_stray(it->outcomes, 1),
                cluster_outcomes_appended(it->outcomes, 1, 0, true));
    TXN_HISTORY("has no marker", open_txn(1), open_txn(1), cluster_outcomes_appended(it->outcomes, 2, 1, false));
}

static void test_aborted_records_supersede_nothing(void **state)
{
    (void)state;
    TXN_HISTORY("", request(1), produce(it, 1, false, 2), settle(CLUSTER_ABORTED), pass(it, "-r-"));
    TXN_HISTORY("is not read back", request(1), produce(it, 1, false, 2), settle(CLUSTER_ABORTED), pass(it, "--r"));
    TXN_HISTORY("is not read back", request(1), produce(it, 1, true, -1), settle(CLUSTER_ABORTED), pass(it, "---"));
    TXN_HISTORY("is not read back", request(1), produce(it, 1, false, 2), settle(CLUSTER_COMMITTED), pass(it, "-r-"));
}

static void test_fencing(void **state)
{
    (void)state;
    TXN_HISTORY("", open_txn(1), start(), cluster_outcomes_appended(it->outcomes, 1, 0, false));
    TXN_HISTORY("ST7", start(), open_txn(1), cluster_outcomes_appended(it->outcomes, 1, 0, false));
    TXN_HISTORY("", start(), cluster_outcomes_fenced(it->outcomes, 1, "90"));
    TXN_HISTORY("ST10", start(), cluster_outcomes_fenced(it->outcomes, 2, "90"));
    TXN_HISTORY("", open_txn(1), pass_time(1000), cluster_outcomes_fenced(it->outcomes, 1, "90"));
    TXN_HISTORY("ST10", pass_time(1000), open_txn(1), cluster_outcomes_fenced(it->outcomes, 1, "90"));
    TXN_HISTORY("", cluster_outcomes_stray(it->outcomes, 1), cluster_outcomes_fenced(it->outcomes, 1, "90"));
    TXN_HISTORY("ST10", start(), cluster_outcomes_fatal(it->outcomes, 1, "48"));
}

/* The first session is fenced. After `idle_ms` and whatever `then` does, it appends with this producer id. */
#define ZOMBIE_HISTORY(expected, idle_ms, then, producer_id)                                                           \
    TXN_HISTORY(                                                                                                       \
        expected, open_txn(1), start(), pass_time(idle_ms), then,                                                      \
        cluster_outcomes_renew(it->outcomes, 1, producer_id, EXPIRY_MS),                                               \
        cluster_outcomes_appended(it->outcomes, cluster_outcomes_begin(it->outcomes, 1, producer_id), 0, false))

static void begin_to_start(void)
{
    (void)cluster_outcomes_start(it->outcomes, 0, 1000);
}

static void fail_to_start(void)
{
    cluster_outcomes_started(it->outcomes, cluster_outcomes_start(it->outcomes, 0, 1000), -1);
}

static void test_only_an_expired_id_ends_fencing(void **state)
{
    enum { EXPIRY_MS = 5000 };
    (void)state;
    ZOMBIE_HISTORY("", EXPIRY_MS, pass_time(0), 8);
    ZOMBIE_HISTORY("ST7", EXPIRY_MS, pass_time(0), 7);
    ZOMBIE_HISTORY("ST7", EXPIRY_MS / 2, pass_time(0), 8);
    ZOMBIE_HISTORY("ST7", EXPIRY_MS / 2, fail_to_start(), 8);
    ZOMBIE_HISTORY("ST7", EXPIRY_MS, start(), 8);
    ZOMBIE_HISTORY("", EXPIRY_MS, fail_to_start(), 8);
    ZOMBIE_HISTORY("", EXPIRY_MS, begin_to_start(), 8);
}

static void test_a_copier_copies_once(void **state)
{
    (void)state;
    TXN_HISTORY("", copy(0, 5, CLUSTER_COMMITTED), copy(1, 8, CLUSTER_ABORTED), copy(1, 9, CLUSTER_COMMITTED),
                cluster_outcomes_fetched(it->outcomes, 0, 3, 3, 9), cluster_outcomes_end(it->outcomes));
    TXN_HISTORY("copies again", copy(0, 5, CLUSTER_COMMITTED), copy(0, 5, CLUSTER_COMMITTED),
                cluster_outcomes_end(it->outcomes));
    TXN_HISTORY("skips its input", copy(0, 5, CLUSTER_ABORTED), copy(1, 8, CLUSTER_COMMITTED),
                cluster_outcomes_end(it->outcomes));
    TXN_HISTORY("has not copied", copy(-1, 5, CLUSTER_COMMITTED), cluster_outcomes_end(it->outcomes));
    TXN_HISTORY("ST5", copy(0, 5, CLUSTER_ABORTED), cluster_outcomes_fetched(it->outcomes, 0, 0, 1, 5));
    TXN_HISTORY("nobody sent", copy(0, 5, CLUSTER_COMMITTED), cluster_outcomes_fetched(it->outcomes, 0, 0, 1, 6));
    TXN_HISTORY("an earlier offset", copy(0, 5, CLUSTER_COMMITTED),
                cluster_outcomes_fetched(it->outcomes, 0, cluster_outcomes_last_copy(it->outcomes, 0), 0, -1));
}

static void see_stable(int32_t leader_epoch, int64_t offset)
{
    struct cluster_stable known = {.leader_epoch = 2, .offset = 10};
    cluster_outcomes_stable(it->outcomes, "t-0", &known, (struct cluster_stable){leader_epoch, offset});
}

static void test_last_stable_offset(void **state)
{
    (void)state;
    TXN_HISTORY("", see_stable(1, 9), see_stable(2, 10), see_stable(3, 11));
    TXN_HISTORY("falls", see_stable(2, 9));
    TXN_HISTORY("falls", see_stable(3, 9));
    TXN_HISTORY("hangs", open_txn(1), cluster_outcomes_hanging(it->outcomes, "t-0", 1));
}

static void test_an_excuse_covers_one_transaction(void **state)
{
    (void)state;
    TXN_HISTORY("", open_txn(1), cluster_outcomes_excuse(it->outcomes, 1), settle(CLUSTER_COMMITTED));
    TXN_HISTORY("ST6", open_txn(1), cluster_outcomes_excuse(it->outcomes, 1), open_txn(1), settle(CLUSTER_COMMITTED));
}

static void use_excuse(bool is_strict, enum cluster_excuse excuse)
{
    it->excuses.is_strict = is_strict;
    assert_false(cluster_excuses_use(&it->excuses, excuse, false));
    assert_true(cluster_excuses_use(&it->excuses, excuse, true));
    assert_int_equal(it->excuses.counts[excuse], 1);
}

static void check_excuse(enum cluster_excuse excuse, const char *in_strict_run)
{
    HISTORY(0, "", use_excuse(false, excuse));
    HISTORY(0, in_strict_run, use_excuse(true, excuse));
}

static void test_a_strict_run_excuses_no_loss(void **state)
{
    (void)state;
#define ALLOWED(name, text) check_excuse(CLUSTER_EXCUSE_##name, "");
#define REFUSED(name, text) check_excuse(CLUSTER_EXCUSE_##name, text);
    CLUSTER_DAMAGE_EXCUSES(ALLOWED)
    CLUSTER_CLOCK_EXCUSES(ALLOWED)
    CLUSTER_LOSS_EXCUSES(REFUSED)
    TXN_HISTORY("ST12", it->excuses.is_strict = true, open_txn(1), cluster_outcomes_excuse(it->outcomes, 1),
                settle(CLUSTER_COMMITTED));
}

static void append(struct sim_disk *disk, const char *path, const void *bytes, size_t count)
{
    struct stele_vfs *vfs = sim_disk_vfs(disk);
    struct stele_file *file = NULL;
    int64_t size = 0;
    size_t written = 0;
    assert_ok(vfs->ops->open(vfs, path, STELE_OPEN_WRITE | STELE_OPEN_CREATE, &file));
    assert_ok(vfs->ops->size(file, &size));
    assert_ok(vfs->ops->pwritev(file, &(struct iovec){.iov_base = (void *)(uintptr_t)bytes, .iov_len = count}, 1, size,
                                &written));
    assert_int_equal(written, count);
    vfs->ops->close(file);
}

static const char segment[] = "a/t-0/00000000000000000000.log";

static char key_of(char record)
{
    return (char)(record == '0' ? 'a' : tolower(record));
}

/* One batch for each character, which is its key and value; '-' is a gap. A capital letter is its small one in a
 * transaction, which '+' commits and '!' aborts. '0' is a tombstone of the key 'a'. */
static struct sim_disk *replica(const char *records)
{
    struct stele_test_mem mem;
    struct sim_disk *disk = sim_disk_new(1);
    struct stele_vfs *vfs = sim_disk_vfs(disk);
    stele_test_mem_init(&mem);
    assert_ok(vfs->ops->mkdir(vfs, "a"));
    assert_ok(vfs->ops->mkdir(vfs, "a/t-0"));
    append(disk, "a/t-0/partition.metadata", topic.id, strlen(topic.id));
    for (int64_t i = 0; records[i] != 0; i++) {
        if (records[i] == '-')
            continue;
        if (records[i] == '+' || records[i] == '!') {
            const struct stele_control control = {records[i] == '+' ? STELE_CONTROL_COMMIT : STELE_CONTROL_ABORT, 0};
            uint8_t marker[STELE_MARKER_BYTES];
            stele_marker_encode(marker, 0, 0, &control, 0);
            stele_batch_stamp(marker, i, 0);
            append(disk, segment, marker, sizeof(marker));
            continue;
        }
        const bool is_tombstone = records[i] == '0';
        const char key = key_of(records[i]);
        const struct stele_record_in record = {
            .key = &key, .value = is_tombstone ? NULL : &key, .key_bytes = 1, .value_bytes = !is_tombstone};
        const struct stele_batch_options options = {.base_offset = i,
                                                    .attributes = isupper(records[i]) ? STELE_BATCH_TRANSACTIONAL : 0};
        struct stele_batch_builder *builder = stele_batch_builder_new(&mem.mem, &options);
        struct stele_buf *batch = NULL;
        assert_ok(stele_batch_builder_add(builder, &record));
        assert_ok(stele_batch_builder_finish(builder, &batch));
        append(disk, segment, batch->bytes, batch->count);
        stele_buf_unref(batch);
        stele_batch_builder_free(builder);
    }
    return disk;
}

/* Compares "aba" with `records`, after flipping the byte at `flip` unless that is -1. */
static const char *compare(bool is_compacted, int64_t start, const char *records, int64_t flip)
{
    const struct cluster_strict_files files = {.topic = topic, .start = start, .is_compacted = is_compacted};
    struct sim_disk *a = replica("aba"), *b = replica(records);
    if (flip >= 0)
        assert_ok(sim_disk_flip(b, segment, flip, 1));
    const char *problem = cluster_strict_compare(&files, a, b);
    sim_disk_free(a);
    sim_disk_free(b);
    return problem == NULL ? "equal" : problem;
}

static void test_replicas_are_valid_and_equal(void **state)
{
    (void)state;
    assert_string_equal(compare(false, 0, "aba", -1), "equal");
    assert_string_equal(compare(false, 0, "ab", -1), "the replicas differ");
    assert_string_equal(compare(false, 0, "-ba", -1), "the replicas differ");
    assert_string_equal(compare(false, 0, "aca", -1), "the replicas differ");
    assert_string_equal(compare(false, 0, "aba", STELE_BATCH_POS_EPOCH), "a replica has a corrupt batch");
    assert_string_equal(compare(false, 0, "aba", STELE_BATCH_POS_CRC), "a replica has a corrupt batch");
    assert_string_equal(compare(false, 1, "aba", STELE_BATCH_POS_CRC), "equal");
    assert_string_equal(compare(true, 0, "-ba", -1), "equal");
    assert_string_equal(compare(true, 0, "a-a", -1), "the replicas differ");
    assert_string_equal(compare(true, 0, "aba", STELE_BATCH_POS_CRC), "a replica has a corrupt batch");
    struct sim_disk *disk = replica("aba");
    append(disk, "a/t-0/00000000000000000000.log.aside-1-3", "a", 1);
    assert_string_equal(cluster_strict_compare(&(struct cluster_strict_files){.topic = topic}, disk, disk),
                        "a replica still has a set-aside file");
    sim_disk_free(disk);
}

static bool are_equal(const char *first, const char *second)
{
    const struct cluster_strict_files files = {.topic = topic, .is_compacted = true};
    struct sim_disk *a = replica(first), *b = replica(second);
    const char *problem = cluster_strict_compare(&files, a, b);
    sim_disk_free(a);
    sim_disk_free(b);
    return problem == NULL;
}

static void test_compacted_replicas_have_the_same_committed_values(void **state)
{
    (void)state;
    assert_true(are_equal("aA+", "-A+"));
    assert_true(are_equal("aA!", "a--"));
    assert_false(are_equal("aA!", "-A!"));
    assert_false(are_equal("aA!", "aA-"));
    assert_false(are_equal("aA", "-A"));
    struct sim_disk *a = replica("+"), *b = replica("+");
    assert_ok(sim_disk_flip(b, segment, STELE_BATCH_POS_MAGIC - 1, 1)); /* the marker's leader epoch */
    assert_non_null(cluster_strict_compare(&(struct cluster_strict_files){.topic = topic, .is_compacted = true}, a, b));
    sim_disk_free(a);
    sim_disk_free(b);
}

/* The ledger. Logs are written as for `replica`. */

static bool commit(const char *records, bool is_damaged)
{
    if (it->disk != NULL)
        sim_disk_free(it->disk);
    it->disk = replica(records);
    const struct cluster_ledger_replica files = {
        .disk = it->disk, .dir = "a/t-0", .high_watermark = (int64_t)strlen(records), .is_damaged = is_damaged};
    const bool has_gap = cluster_ledger_note(cluster_ledger_log(it->ledger, "t", 0), &files);
    cluster_ledger_begin_passes(it->ledger);
    return has_gap;
}

static void read_back(const char *records, bool is_compacted)
{
    struct cluster_ledger_log *log = cluster_ledger_log(it->ledger, "t", 0);
    for (int64_t i = 0; records[i] != 0; i++) {
        const char key = key_of(records[i]);
        const bool is_tombstone = records[i] == '0';
        const struct stele_record_view record = {.offset = i,
                                                 .key = &key,
                                                 .key_bytes = 1,
                                                 .value = is_tombstone ? NULL : &key,
                                                 .value_bytes = !is_tombstone};
        if (records[i] != '-')
            cluster_ledger_read(log, &record);
    }
    (void)cluster_ledger_check_pass(log, (int64_t)strlen(records), is_compacted);
    cluster_ledger_check_topics(it->ledger);
}

static void check_ledger(const char *committed, const char *read, bool is_compacted, const char *expected)
{
    HISTORY(0, expected, commit(committed, false), read_back(read, is_compacted));
}

static void test_dead_letters_are_read_back(void **state)
{
    (void)state;
    check_ledger("aba", "aba", false, "");
    check_ledger("aba", "-ba", false, "is not read back");
    check_ledger("aba", "ab", false, "the log ends before it");
    check_ledger("aba", "aca", false, "not the committed one");
    check_ledger("aba", "abab", false, "no replica has committed it");
    HISTORY(0, "the partition is gone", commit("a", false), cluster_ledger_check_topics(it->ledger));
}

static void test_internal_topics_lose_only_what_compaction_removes(void **state)
{
    (void)state;
    check_ledger("aba", "-ba", true, "");
    check_ledger("aba", "ab-", true, "the latest value");
    check_ledger("aba", "a-a", true, "the latest value");
    check_ledger("ab0", "-b-", true, "");
    check_ledger("ab0", "ab0", true, "");
    check_ledger("ab0", "ab-", true, "a value that it deleted");
    check_ledger("ab0", "aba", true, "not the committed one");
    check_ledger("aA+", "-A-", true, "");
    check_ledger("aA+", "a--", true, "the latest value");
    check_ledger("aA!", "a--", true, "");
    check_ledger("aA!", "-A-", true, "the latest value");
    check_ledger("aA", "-A", true, "the latest value");
    check_ledger("aA", "a-", true, "is not read back");
}

static void test_the_ledger_believes_no_damaged_replica(void **state)
{
    (void)state;
    HISTORY(0, "", commit("cc", true), assert_false(commit("ab", false)), read_back("ab", true));
    HISTORY(0, "files lack it", commit("a-b", false));
    HISTORY(0, "files lack it", commit("a", true), commit("a-b", false));
    HISTORY(0, "", commit("a0", true), assert_true(commit("a-b", false)), read_back("--b", true));
    HISTORY(0, "the latest value", commit("a0", true), commit("a-b", false), read_back("---", true));
}

static void test_an_unseen_id_excuses_only_the_ids_of_static_members(void **unused)
{
    (void)unused;
    struct cluster_classic_snapshot known = {.generation = 4, .plan = 4, .digest = 1, .instance_digest = 2};
    const struct cluster_classic_snapshot renamed = {.generation = 4, .plan = 4, .digest = 3, .instance_digest = 2};
    const struct cluster_classic_snapshot others[] = {{.generation = 3, .plan = 4, .digest = 3, .instance_digest = 2},
                                                      {.generation = 4, .plan = 3, .digest = 3, .instance_digest = 2},
                                                      {.generation = 4, .plan = 4, .digest = 3, .instance_digest = 5}};
    assert_false(cluster_classic_snapshot_matches(&renamed, &known));
    known.has_unseen_ids = true;
    assert_true(cluster_classic_snapshot_matches(&renamed, &known));
    for (size_t i = 0; i < STELE_ARRAY_LEN(others); i++)
        assert_false(cluster_classic_snapshot_matches(&others[i], &known));
}

static void test_each_commit_applied_after_a_newer_one_is_late(void **unused)
{
    (void)unused;
    struct cluster_group_offset offset = {0};
    assert_false(cluster_group_offset_note_serial(&offset, 5, false));
    assert_true(cluster_group_offset_note_serial(&offset, 3, false));
    assert_true(cluster_group_offset_note_serial(&offset, 4, false));
    assert_false(cluster_group_offset_note_serial(&offset, 0, false));
    assert_false(cluster_group_offset_note_serial(&offset, 6, false));
}

static void test_a_commit_that_a_load_brings_back_is_not_late(void **unused)
{
    (void)unused;
    struct cluster_group_offset offset = {.serial = 9, .newest = 9, .acknowledged = 5};
    assert_false(cluster_group_offset_note_serial(&offset, 3, true));
    assert_false(cluster_group_offset_note_serial(&offset, 3, false)); /* the same state, seen again */
    assert_true(cluster_group_offset_note_serial(&offset, 4, false));
    assert_false(cluster_group_offset_note_serial(&offset, 7, false)); /* the load may have dropped commit 9 */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_records_are_read_back),
        cmocka_unit_test(test_compaction_keeps_the_latest),
        cmocka_unit_test(test_one_value_once_and_in_order),
        cmocka_unit_test(test_no_reset_and_no_unclean_election),
        cmocka_unit_test(test_replicas_are_valid_and_equal),
        cmocka_unit_test(test_one_outcome),
        cmocka_unit_test(test_aborted_records_supersede_nothing),
        cmocka_unit_test(test_fencing),
        cmocka_unit_test(test_only_an_expired_id_ends_fencing),
        cmocka_unit_test(test_a_copier_copies_once),
        cmocka_unit_test(test_last_stable_offset),
        cmocka_unit_test(test_an_excuse_covers_one_transaction),
        cmocka_unit_test(test_a_strict_run_excuses_no_loss),
        cmocka_unit_test(test_dead_letters_are_read_back),
        cmocka_unit_test(test_internal_topics_lose_only_what_compaction_removes),
        cmocka_unit_test(test_the_ledger_believes_no_damaged_replica),
        cmocka_unit_test(test_compacted_replicas_have_the_same_committed_values),
        cmocka_unit_test(test_an_unseen_id_excuses_only_the_ids_of_static_members),
        cmocka_unit_test(test_each_commit_applied_after_a_newer_one_is_late),
        cmocka_unit_test(test_a_commit_that_a_load_brings_back_is_not_late),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
