/* Which log wins an election with an empty ISR, and what an unclean election loses. */
#include "replication/forced_election.h"
#include "replication/test/partition_text.h"

#include <stdlib.h>
#include <string.h>

enum { NODES = 3, OFFSETS_MAX = 16 };

/* A log as text, one character for each offset: a digit is a record of that epoch, '-' a deleted record and 'x' a
 * damaged one. '|' marks the high watermark, and '>' an offset that is yet to be refetched. NULL: the replica did not
 * respond. */
struct logs {
    struct stele_replica_log items[NODES];
    struct stele_epoch_start epochs[NODES][OFFSETS_MAX];
    int32_t count;
};

static void add_log(struct logs *logs, int32_t node_id, const char *text)
{
    struct stele_epoch_start *epochs = logs->epochs[logs->count];
    struct stele_replica_log log = {.node_id = node_id, .epochs = epochs};
    log.start_offset = log.high_watermark = (int64_t)strspn(text, "-");
    for (; *text != 0; text++) {
        if (*text == '|') {
            log.high_watermark = log.end_offset;
            continue;
        }
        if (*text == '>') {
            log.high_watermark = stele_max_i64(log.high_watermark, log.end_offset) + 1;
            log.is_refetching = true;
            continue;
        }
        const int32_t epoch = *text - '0';
        if (epoch >= 0 && epoch <= 9 && (log.epoch_count == 0 || epochs[log.epoch_count - 1].epoch != epoch))
            epochs[log.epoch_count++] = (struct stele_epoch_start){epoch, log.end_offset};
        log.is_damaged |= *text == 'x';
        log.missing_tail = *text == 'x' ? log.missing_tail + 1 : 0;
        log.end_offset++;
    }
    logs->items[logs->count++] = log;
}

static void parse(struct logs *logs, const char *const texts[NODES])
{
    logs->count = 0;
    for (int32_t i = 0; i < NODES; i++) {
        if (texts[i] != NULL)
            add_log(logs, i + 1, texts[i]);
    }
}

enum kind { CLEAN, AUTOMATIC, OPERATOR };

static enum kind kind_of(const struct stele_log_choice *choice)
{
    return choice->needs_operator ? OPERATOR : choice->is_clean ? CLEAN : AUTOMATIC;
}

static void test_choice(void **unused)
{
    static const struct {
        const char *name, *elr, *last_known, *logs[NODES];
        int32_t unclean_epoch, leader_id;
        enum kind kind;
        int32_t start_offset;
    } cases[] = {
        {"longest of one epoch", "", "123", {"44", "4444", "444"}, 0, 2, AUTOMATIC, 0},
        {"epoch before length", "", "12", {"45", "4444", NULL}, 0, 1, AUTOMATIC, 0},
        {"equal logs: the first", "", "123", {"44", "44", "44"}, 0, 1, AUTOMATIC, 0},
        {"equal logs: an ELR member", "23", "", {"44", "44", "44"}, 0, 2, CLEAN, 0},
        {"an ELR member was rolled back", "12", "", {"4", "444", NULL}, 0, 2, CLEAN, 0},
        {"another replica extends the ELR member", "1", "", {"4", NULL, "445"}, 0, 3, CLEAN, 0},
        {"but not with discarded records", "1", "", {"4", NULL, "444"}, 5, 1, CLEAN, 0},
        {"nor with a damaged log", "1", "", {"44", NULL, "x444"}, 0, 1, CLEAN, 0},
        {"nor when they cannot be compared", "1", "", {"--", NULL, "333"}, 0, 1, CLEAN, 2},
        {"an outsider's uncommitted higher epoch", "", "12", {"444", "44", "4555"}, 0, 1, AUTOMATIC, 0},
        {"committed records beat a bad leader's", "", "1", {"4|66", NULL, "444|"}, 0, 3, AUTOMATIC, 0},
        {"unless an election discarded them", "", "1", {"4|66", NULL, "444|"}, 6, 1, AUTOMATIC, 0},
        {"an emptied log loses to later records", "", "12", {"---", "44444", NULL}, 0, 2, AUTOMATIC, 3},
        {"deleted records do not come back", "", "12", {"44", "----", NULL}, 0, 2, AUTOMATIC, 4},
        {"nor after a clean election", "12", "", {"44444", "--44", NULL}, 0, 1, CLEAN, 2},
        {"but there only a member's start counts", "1", "", {"44444", "--44", NULL}, 0, 1, CLEAN, 0},
        {"a missing tail does not count", "", "12", {"4xxx", "44", NULL}, 0, 2, AUTOMATIC, 0},
        {"intact before damaged", "", "12", {"4x4", "444", NULL}, 0, 2, AUTOMATIC, 0},
        {"a gap that reaches into an uncommitted tail", "", "12", {"4xx|x6", "455", NULL}, 0, 2, AUTOMATIC, 0},
        {"only the damaged log has the committed tail", "", "12", {"4x444|", "444", "4"}, 0, 1, AUTOMATIC, 0},
        {"a last known member is absent", "", "12", {"44", NULL, "44"}, 0, 1, OPERATOR, 0},
        {"an ELR member is absent", "2", "1", {"44", NULL, "44"}, 0, 1, OPERATOR, 0},
        {"the only member is empty", "", "1", {"", "", NULL}, 0, 1, OPERATOR, 0},
        {"the best log is damaged", "", "12", {"4xx", "xxx", NULL}, 0, 1, OPERATOR, 0},
        {"every replica is empty", "", "1", {"", "", ""}, 0, 1, AUTOMATIC, 0},
        {"only an outsider responds", "", "12", {NULL, NULL, "4"}, 0, 3, OPERATOR, 0},
    };
    (void)unused;
    for (size_t i = 0; i < STELE_ARRAY_LEN(cases); i++) {
        const struct stele_partition_state state = {.leader_id = STELE_NO_NODE,
                                                    .last_leader_id = STELE_NO_NODE,
                                                    .replicas = set_of_text("123"),
                                                    .elr = set_of_text(cases[i].elr),
                                                    .last_known_elr = set_of_text(cases[i].last_known),
                                                    .unclean_epoch = cases[i].unclean_epoch};
        struct logs logs;
        parse(&logs, cases[i].logs);
        const struct stele_log_choice choice = stele_log_choose(&state, logs.items, logs.count, STELE_CONSENT_NONE);
        const enum kind kind = kind_of(&choice);
        if (choice.log->node_id != cases[i].leader_id || kind != cases[i].kind ||
            choice.start_offset != cases[i].start_offset)
            fail_msg("%s: leader %d, kind %d, start offset %d", cases[i].name, (int)choice.log->node_id, (int)kind,
                     (int)choice.start_offset);
    }
}

/* `leaders`: who is elected without consent, with the setting and by an operator; 0: nobody. */
static void test_incomplete_logs(void **unused)
{
    static const struct {
        const char *name, *elr, *last_known, *logs[NODES];
        int32_t last_leader_id, leaders[3];
        bool is_clean;
    } cases[] = {
        {"a follower with a hole, alone", "12", "", {NULL, "4x44|", NULL}, 1, {0, 0, 2}, false},
        {"and beside a short intact log", "12", "", {NULL, "4x44|", "44|"}, 1, {0, 3, 2}, false},
        {"and beside an empty log", "12", "", {NULL, "4x44|", ""}, 1, {0, 0, 2}, false},
        {"and the last leader was wiped", "", "12", {"", "4x44|", "4"}, 1, {0, 3, 2}, false},
        {"an intact ELR member before the last leader", "12", "", {"4x4|44", "444|", NULL}, 1, {2, 2, 2}, true},
        {"an intact last known member before it", "", "12", {"4x4|4", "444|", "4"}, 1, {2, 2, 2}, false},
        {"the last leader, alone in the ELR", "1", "", {"4x44|", NULL, NULL}, 1, {1, 1, 1}, true},
        {"the last leader, with an ELR member absent", "12", "", {"4x44|", NULL, "44|"}, 1, {1, 1, 1}, true},
        {"every log has a hole", "23", "", {"x444|", "4x44|4", "44x4|"}, 3, {3, 3, 3}, true},
        {"every log has a hole, after a crash", "", "123", {"x444|", "4x44|", "444x|"}, 3, {3, 3, 3}, false},
        {"the same with a replica absent", "", "23", {NULL, "4x44|", "44x4|"}, 3, {0, 3, 3}, false},
        {"the last leader became shorter", "", "12", {"4x|", "x4|44", "x"}, 1, {0, 0, 2}, false},
        {"the last leader was rolled back in the ELR", "1", "2", {"4x|", "x444|", "x"}, 1, {0, 0, 2}, false},
        {"the last leader is not recorded", "", "12", {"4x|", "x444|", "x"}, STELE_NO_NODE, {2, 2, 2}, false},
        {"nor is it, and an ELR member has a hole", "1", "", {"4x44|", NULL, NULL}, STELE_NO_NODE, {1, 1, 1}, true},
        {"refetched all but an uncommitted tail", "", "13", {"4444|", "4444>", "4444|"}, 1, {1, 1, 1}, false},
        {"refetching, and its source was wiped", "", "12", {"", "44>>", ""}, 1, {0, 0, 2}, false},
        {"the same before its first fetch", "", "12", {"", ">>>>", ""}, 1, {0, 1, 1}, false},
        {"an ELR member's high watermark lags", "2", "1", {"444|", "x4|44", "4"}, 1, {0, 1, 2}, false},
        {"and the intact log has all of its records", "2", "1", {"444|4", "x4|44", "4"}, 1, {1, 1, 1}, false},
        {"the last leader's files were removed", "", "12", {"xxxx|", "4x44|", "x"}, 1, {0, 0, 2}, false},
        {"the same before level 6", "", "12", {"", "44>>", ""}, STELE_NO_NODE, {0, 0, 2}, false},
        {"refetching, and its source is back", "", "12", {"4444|", "44>>", NULL}, 1, {1, 1, 1}, false},
        {"refetching, and its source has a hole", "", "12", {"4|x44", "44>>", "4"}, 1, {1, 1, 1}, false},
    };
    (void)unused;
    for (size_t i = 0; i < STELE_ARRAY_LEN(cases) * 3; i++) {
        const size_t at = i / 3;
        const struct stele_partition_state state = {.leader_id = STELE_NO_NODE,
                                                    .last_leader_id = cases[at].last_leader_id,
                                                    .replicas = set_of_text("123"),
                                                    .elr = set_of_text(cases[at].elr),
                                                    .last_known_elr = set_of_text(cases[at].last_known)};
        struct logs logs;
        parse(&logs, cases[at].logs);
        const struct stele_log_choice choice =
            stele_log_choose(&state, logs.items, logs.count, (enum stele_consent)(i % 3));
        const int32_t leader_id = choice.needs_operator ? 0 : choice.log->node_id;
        if (leader_id != cases[at].leaders[i % 3] || choice.is_clean != cases[at].is_clean)
            fail_msg("%s, consent %d: leader %d, clean %d", cases[at].name, (int)(i % 3), (int)leader_id,
                     (int)choice.is_clean);
    }
}

/* Node 1 becomes the leader. */
static void test_loss(void **unused)
{
    static const struct {
        const char *name, *logs[NODES], *absent;
        int64_t from, to, committed_to;
    } cases[] = {
        {"nothing", {"444|", "44|", "44|4"}, "", 3, 3, 3},
        {"committed once, nowhere now", {"44xx|", "4|", NULL}, "3", 2, 4, 4},
        {"a longer log of an older epoch", {"445|5", "44444|4", NULL}, "3", 2, 6, 5},
        {"an older epoch that ends inside", {"445|5", "44|", NULL}, "3", 4, 4, 3},
        {"a log that shares nothing", {"555", "4|4", NULL}, "3", 0, 3, 1},
        {"no other response", {"5|55", NULL, NULL}, "23", 3, 3, 1},
    };
    const struct stele_partition_state state = {.leader_id = STELE_NO_NODE, .replicas = set_of_text("123")};
    (void)unused;
    for (size_t i = 0; i < STELE_ARRAY_LEN(cases); i++) {
        const struct stele_node_set absent = set_of_text(cases[i].absent);
        struct stele_lost_range lost;
        struct logs logs;
        parse(&logs, cases[i].logs);
        stele_forced_loss(&state, logs.items, logs.count, 1, &lost);
        if (lost.from_offset != cases[i].from || lost.to_offset != cases[i].to ||
            lost.committed_to_offset != cases[i].committed_to || !stele_node_set_equal(&lost.not_asked, &absent))
            fail_msg("%s: lost %d to %d, committed to %d", cases[i].name, (int)lost.from_offset, (int)lost.to_offset,
                     (int)lost.committed_to_offset);
    }
}

static void test_synced(void **unused)
{
    static const char *const texts[NODES] = {"44|", "44|4", NULL};
    struct stele_partition_state state = {
        .leader_id = STELE_NO_NODE, .replicas = set_of_text("123"), .elr = set_of_text("1")};
    struct logs logs;
    (void)unused;
    parse(&logs, texts);
    for (int64_t synced = 0; synced <= 3; synced++) {
        logs.items[1].synced_offset = synced;
        const struct stele_log_choice choice = stele_log_choose(&state, logs.items, logs.count, STELE_CONSENT_NONE);
        assert_int_equal(choice.log->node_id, 2);
        assert_int_equal(choice.is_synced, synced >= 2);
    }
    /* An ELR member synced each record before it was committed. */
    state.elr = set_of_text("12");
    logs.items[1].synced_offset = 0;
    assert_true(stele_log_choose(&state, logs.items, logs.count, STELE_CONSENT_NONE).is_synced);
}

/* Node 2 replaces the ELR member, node 1. */
static void test_only_committed_records_need_a_sync(void **unused)
{
    static const struct {
        const char *texts[NODES];
        const char *elr;
        int64_t needed;
    } cases[] = {
        {{"44|", "44|44", NULL}, "1", 2},   {{"4|44", "4|444", NULL}, "1", 3}, /* the high watermarks can lag */
        {{"4|", "444|4", NULL}, "1", 3},                                       /* the member was rolled back */
        {{"4|", "4|444", "444|"}, "1", 3},                                     /* only a third replica knows that */
        {{"4|", "4|444", "4|44"}, "13", 3}, /* the shorter member may have been rolled back */
        {{"4|", "4|44", "3333|"}, "1", 3},  /* never more than its own end */
        {{"", "44", NULL}, "1", 0},
    };
    (void)unused;
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        const struct stele_partition_state state = {
            .leader_id = STELE_NO_NODE, .replicas = set_of_text("123"), .elr = set_of_text(cases[i].elr)};
        struct logs logs;
        parse(&logs, cases[i].texts);
        for (int64_t synced = 0; synced <= logs.items[1].end_offset; synced++) {
            logs.items[1].synced_offset = synced;
            const struct stele_log_choice choice = stele_log_choose(&state, logs.items, logs.count, STELE_CONSENT_NONE);
            assert_int_equal(choice.log->node_id, 2);
            assert_int_equal(choice.is_synced, synced >= cases[i].needed);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_choice), cmocka_unit_test(test_incomplete_logs),
                                       cmocka_unit_test(test_loss), cmocka_unit_test(test_synced),
                                       cmocka_unit_test(test_only_committed_records_need_a_sync)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
