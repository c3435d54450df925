/* Each rule: which facts raise it, which nearly equal facts do not, and the command that it prints. */
#include "base/bucket.h"
#include "base/test/support.h"
#include "doctor/report_json.h"
#include "doctor/rules.h"
#include "doctor/test/sample_facts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct stele_test_mem mem;
static struct sample sample;
static struct stele_report report;
static const char *bootstrap;

static int set_up(void **state)
{
    (void)state;
    stele_test_mem_init(&mem);
    sample_init(&sample);
    bootstrap = NULL;
    return stele_report_init(&report, &mem.mem, &sample.facts, NULL) != STELE_OK;
}

static int tear_down(void **state)
{
    (void)state;
    stele_report_deinit(&report);
    stele_test_mem_check_empty(&mem);
    return 0;
}

/* Applies the rules, and compares the findings in order: "SEVERITY'S FIRST LETTER:check.rule[@node] ...". */
static void expect(const char *expected)
{
    char found[1024] = "";
    size_t at = 0;
    stele_report_deinit(&report);
    assert_ok(stele_report_init(&report, &mem.mem, &sample.facts, bootstrap));
    for (size_t i = 0; i < report.finding_count; i++) {
        const struct stele_finding *finding = report.findings[i];
        assert_true(finding->summary[0] != 0 && finding->cause[0] != 0 && finding->fix_count > 0);
        at += (size_t)snprintf(found + at, sizeof(found) - at, "%s%c:%s.%s", i > 0 ? " " : "",
                               stele_severity_name(finding->severity)[0], stele_check_name(finding->check),
                               finding->rule);
        if (finding->node_id >= 0)
            at += (size_t)snprintf(found + at, sizeof(found) - at, "@%d", (int)finding->node_id);
    }
    assert_string_equal(found, expected);
}

#define assert_fix(finding, fix, expected) assert_string_equal(report.findings[finding]->fixes[fix].command, expected)

static void assert_contains(const char *text, const char *part)
{
    if (strstr(text, part) == NULL)
        fail_msg("'%s' lacks '%s'", text, part);
}

static void assert_skipped(enum stele_check check, const char *part)
{
    for (const struct stele_skipped *at = report.skipped; at != NULL; at = at->next) {
        if (at->check == check && strstr(at->reason, part) != NULL)
            return;
    }
    fail_msg("%s is not skipped for '%s'", stele_check_name(check), part);
}

static void set_isr(size_t count)
{
    for (int i = 0; i < SAMPLE_TOPICS * SAMPLE_PARTITIONS; i++)
        sample.partitions[i / SAMPLE_PARTITIONS][i % SAMPLE_PARTITIONS].isr_count = count;
}

static void test_backup(void **state)
{
    struct stele_describe_backup_response backup = {.url = "s3://logs", .is_enabled = true, .failure = "a\033b"};
    (void)state;
    sample.facts.backup = &backup;
    expect("");
    assert_skipped(STELE_CHECK_BUCKET, "has not uploaded a snapshot");
    backup.snapshot_offset = 5;
    backup.has_end_offsets = backup.is_unverified = true;
    expect("w:bucket.backup_unverified");
    backup.is_unchecked = true;
    expect("w:bucket.backup_unverified");
    assert_string_equal(report.verdicts->cause, "check_timed_out");
    backup.cause = STELE_BUCKET_REGION;
    expect("w:bucket.backup_fails@1");
    assert_contains(report.findings[0]->summary, "wrong region");
    assert_null(strchr(report.findings[0]->cause, '\033'));
    assert_fix(0, 0, "stele backup status");
    backup = (struct stele_describe_backup_response){.url = "", .is_enabled = true, .failure = ""};
    expect("w:bucket.backup_fails@1");
    backup = (struct stele_describe_backup_response){.url = "s3://logs", .cause = STELE_BUCKET_DENIED, .failure = "no"};
    expect("w:bucket.denied@1");
}

static void test_uploads(void **state)
{
    struct stele_tier_status tier = {.is_tiered = true, .interval_ms = 300000, .waiting_ms = 600000, .message = ""};
    struct stele_replica_health *leader = &sample.of[0].replicas[SAMPLE_PARTITIONS * SAMPLE_ORDERS];
    (void)state;
    leader->tiers = &tier;
    leader->tier_count = 1;
    expect("");
    tier.superseded_offset = 4;
    tier.superseded_end_offset = 10;
    expect("w:bucket.backup_superseded@1");
    assert_contains(report.findings[0]->cause, "orders/0 ended at offset 4, and its backup at offset 10");
    assert_fix(0, 0, "stele backup status");
    tier.superseded_offset = tier.superseded_end_offset = 0;
    tier.waiting_ms++;
    expect("w:bucket.upload_lags@1");
    assert_fix(0, 0, "stele log explain orders/0");
    tier.message = "PUT a\033b: 403";
    tier.cause = STELE_BUCKET_CLOCK;
    expect("w:bucket.clock@1");
    assert_contains(report.findings[0]->cause, "403. About");
    assert_null(strchr(report.findings[0]->cause, '\033'));
    tier.cause = STELE_BUCKET_NO_OBJECT;
    expect("c:bucket.object_missing@1");
    tier.is_tiered = false;
    expect("w:bucket.object_missing@1");
    tier.cause = 77;
    expect("w:bucket.error@1");
}

static void test_another_writer(void **state)
{
    struct stele_describe_backup_response backup = {.url = "s3://logs", .failure = "a\033b"};
    struct stele_tier_status tier = {.is_tiered = true, .cause = STELE_BUCKET_UNCLAIMED, .message = ""};
    struct stele_replica_health *leader = &sample.of[0].replicas[SAMPLE_PARTITIONS * SAMPLE_ORDERS];
    (void)state;
    leader->tiers = &tier;
    leader->tier_count = 1;
    expect("w:bucket.unclaimed@1");
    tier.cause = STELE_BUCKET_OTHER_WRITER;
    expect("c:bucket.other_writer@1");
    sample.facts.backup = &backup;
    backup.writer_state = STELE_WRITER_CONTESTED;
    expect("c:bucket.other_writer@1");
    assert_null(strchr(report.findings[0]->cause, '\033'));
    assert_fix(0, 0, "stele backup resume --other-writer-gone");
    tier.cause = STELE_BUCKET_OK;
    backup.is_enabled = true;
    backup.cause = STELE_BUCKET_OTHER_WRITER;
    backup.writer_state = STELE_WRITER_STOPPED;
    expect("c:bucket.other_writer@1");
    assert_fix(0, 0, "stele backup resume --new-identity");
    backup.writer_state = STELE_WRITER_SOLE; /* below feature level 8 */
    expect("c:bucket.other_writer@1");
}

static void test_missing_objects(void **state)
{
    struct stele_tier_status tier = {
        .is_tiered = true, .cause = STELE_BUCKET_NO_OBJECT, .message = "", .lost_offset = 4, .lost_end_offset = 10};
    struct stele_replica_health *leader = &sample.of[0].replicas[SAMPLE_PARTITIONS * SAMPLE_ORDERS];
    (void)state;
    leader->tiers = &tier;
    leader->tier_count = 1;
    tier.local_start_offset = 4;
    expect("w:bucket.object_missing@1");
    assert_contains(report.findings[0]->cause, "orders/0 between the offsets 4 and 9");
    tier.local_start_offset = 5;
    expect("c:bucket.object_missing@1");
    tier.cause = STELE_BUCKET_FULL;
    expect("c:bucket.object_missing@1 w:bucket.full@1");
    tier.cause = STELE_BUCKET_NO_OBJECT;
    tier.start_offset = 5;
    expect("w:bucket.object_missing@1");
    tier.start_offset = 0;
    tier.is_tiered = false;
    expect("w:bucket.object_missing@1");
    tier.cause = STELE_BUCKET_OK;
    tier.local_start_offset = -1; /* a follower */
    expect("");
}

static void test_acls_that_are_not_enforced(void **state)
{
    struct stele_acl_binding acl = {STELE_RESOURCE_TOPIC, "orders",     STELE_PATTERN_LITERAL,
                                    "User:a\n",           "10.0.0.0/8", STELE_OPERATION_WRITE,
                                    STELE_PERMISSION_DENY};
    struct stele_describe_acls_response stored = {.acls = &acl, .acl_count = 1};
    struct stele_describe_cluster_response cluster = *sample.facts.cluster;
    (void)state;
    sample.facts.acls = &stored;
    sample.facts.cluster = &cluster;
    cluster.level = 7;
    expect("");
    acl.host = "db.example.com";
    expect("w:nodes.unenforced_acls");
    assert_contains(report.findings[0]->subjects[0], "from db.example.com: Write on Topic orders");
    assert_null(strchr(report.findings[0]->subjects[0], '\n'));
    assert_fix(0, 0, "stele acl list --unenforced");
    acl.host = "10.0.0.0/8";
    cluster.level = 6;
    expect("w:nodes.acl_ranges");
    cluster.level = 7;
    sample_set_setting(&sample.of[1], "authorizer.class.name", "", 0);
    sample_set_setting(&sample.of[2], "authorizer.class.name", "", 0);
    sample_set_setting(&sample.of[2], "process.roles", "controller", 0);
    expect("w:nodes.no_authorizer@2");
    stored = (struct stele_describe_acls_response){.err = STELE_SECURITY_DISABLED, .message = "ACLs are off: set"};
    expect("");
    stored.message = "ACLs are off, although some are stored: set";
    expect("w:nodes.no_authorizer@2");
    stored = (struct stele_describe_acls_response){.err = STELE_TOO_LARGE};
    expect("");
    assert_skipped(STELE_CHECK_NODES, "the ACLs");
}

static void test_a_healthy_cluster_is_quiet(void **state)
{
    (void)state;
    expect("");
    assert_null(report.skipped);
    assert_int_equal(report.nodes, 3);
    assert_int_equal(report.partitions, 4);
}

static void test_no_node_responds(void **state)
{
    (void)state;
    sample_kill(&sample, STELE_UNREACHABLE);
    sample_kill(&sample, STELE_REQUEST_TIMED_OUT);
    sample_kill(&sample, STELE_MALFORMED);
    sample.facts = (struct stele_doctor_facts){.endpoints = sample.endpoints, .endpoint_count = 3};
    expect("c:nodes.none_responds");
    assert_contains(report.findings[0]->cause, "n1:7835 does not speak Stele's protocol. n2:7835 does not respond");
}

static void test_nodes_go_down(void **state)
{
    (void)state;
    sample_kill(&sample, STELE_UNREACHABLE);
    set_isr(2);
    expect("w:quorum.no_margin w:nodes.down@3 w:isr.under_replicated@3");
    assert_fix(1, 0, "steled --node 3 USUAL_OPTIONS");
    assert_fix(2, 1, "stele node decommission 3");
    assert_int_equal(report.findings[2]->subject_count, 4);

    const struct stele_doctor_endpoint down = sample.endpoints[2];
    sample.endpoints[2] = (struct stele_doctor_endpoint){.address = down.address, .node_id = 3, .cluster_id = "theirs"};
    expect("w:quorum.no_margin w:nodes.down@3 w:isr.under_replicated@3");
    assert_contains(report.findings[1]->fixes[0].text, "another cluster");
    sample.endpoints[2] = down;

    sample_kill(&sample, STELE_REQUEST_TIMED_OUT);
    sample.facts.quorum = NULL;
    expect("c:quorum.lost w:nodes.down@2 w:nodes.down@3");
    assert_contains(report.findings[0]->cause, "2 of 3 voters. Not responding: 2 (n2:7835), 3 (n3:7835).");
    assert_contains(report.findings[0]->fixes[0].text, "paused");
    assert_fix(0, 1, "steled --node 3 USUAL_OPTIONS");
    assert_skipped(STELE_CHECK_ISR, "stale");

    for (int i = 1; i < 3; i++) {
        sample.endpoints[i] = (struct stele_doctor_endpoint){
            .address = sample.endpoints[i].address, .node_id = i + 1, .cluster_id = "theirs"};
    }
    expect("c:quorum.lost w:nodes.down@2 w:nodes.down@3");
    assert_contains(report.findings[0]->cause, "old data directory");
    assert_int_equal(report.findings[0]->fix_count, 1); /* no recovery of the quorum */
    assert_fix(0, 0, "stele -b n3:7835 doctor");
}

static void test_voters_that_run_but_do_not_vote(void **state)
{
    (void)state;
    sample.of[2].quorum.is_observer = 1;
    expect("w:quorum.not_readmitted@3");
    assert_fix(0, 0, "stele quorum readmit 3");

    sample.of[1].quorum.is_observer = 1;
    sample.facts.quorum = NULL;
    expect("c:quorum.lost");
    assert_contains(report.findings[0]->cause, "new disk, without a vote: 2, 3");
    assert_contains(report.findings[0]->fixes[0].text, "original disk");
    assert_contains(report.findings[0]->fixes[2].text, "stop node 1");
    assert_fix(0, 2, "stele quorum recover --dry-run DATA_DIRECTORY");

    sample.of[1].quorum.is_observer = sample.of[2].quorum.is_observer = 0;
    expect("c:quorum.lost");
    assert_contains(report.findings[0]->cause, "cannot reach each other");

    sample.facts.quorum = &sample.quorum;
    sample.of[2].hello.quorum_warning = "no leader";
    expect(""); /* it has found the leader since its Hello */
    sample.voters[2].last_fetch_ms = 9000;
    expect("c:quorum.isolated@3");
}

static void test_too_few_voters(void **state)
{
    (void)state;
    sample.quorum.voter_count = 1;
    sample.of[1].quorum.is_observer = sample.of[2].quorum.is_observer = 1;
    bootstrap = "n1:7835";
    expect("w:quorum.too_few_voters");
    assert_fix(0, 0, "stele -b n1:7835 quorum add 2 && stele -b n1:7835 quorum add 3");
    bootstrap = NULL;
    sample_set_setting(&sample.of[2], "process.roles", "broker", STELE_SETTING_OF_START);
    expect(""); /* two voters would survive no failure either */

    sample.quorum.voter_count = 2;
    sample.of[1].quorum.is_observer = 0;
    expect("");
    sample.of[2].setting_rows[0].value = "broker,controller";
    expect("w:quorum.too_few_voters");
    assert_fix(0, 0, "stele quorum add 3");
    sample.nodes[2].settings = NULL;
    expect(""); /* its roles are not known */
    sample.nodes[2].settings = &sample.of[2].settings;

    sample.members[2].is_cordoned = true; /* as while it is decommissioned */
    expect("");
    sample.of[2].setting_rows[0].value = "controller";
    expect("w:quorum.too_few_voters");
}

static void test_node_states(void **state)
{
    (void)state;
    sample.nodes[0].err = STELE_REQUEST_TIMED_OUT;
    sample.of[1].hello.is_starting = 1;
    sample.members[2].is_fenced = true;
    expect("c:nodes.stopped_responding@1 w:nodes.fenced@3 w:nodes.starting@2");
}

static void test_release_0_3_is_checked_in_part(void **state)
{
    (void)state;
    sample.of[2].hello = (struct stele_hello_response){.software_version = "0.3.0"};
    sample.of[2].status.metric_count = 0;
    sample.nodes[2].replicas = NULL;
    sample.nodes[2].has_clock = false;
    expect("i:nodes.mixed_releases");
    assert_int_equal(stele_report_severity(&report), STELE_SEVERITY_INFO);
    const enum stele_check skipped[] = {STELE_CHECK_DISKS, STELE_CHECK_LIMITS, STELE_CHECK_CLOCKS,
                                        STELE_CHECK_SEGMENTS};
    for (size_t i = 0; i < STELE_ARRAY_LEN(skipped); i++)
        assert_skipped(skipped[i], "node 3, which runs release 0.3.0");
    sample.of[2].directories[0].is_full = true;
    expect("c:disks.full@3 i:nodes.mixed_releases");
}

static void test_advertised_addresses(void **state)
{
    (void)state;
    sample.of[2].listeners[1] = (struct stele_listener_address){.name = "PEERS", .host = "::1", .port = 9};
    sample.members[2].listener_count = 2;
    sample.of[2].listeners[0].host = "n2"; /* the configuration of node 2 was copied */
    expect("c:addresses.unreachable@3");
    assert_contains(report.findings[0]->cause, "leads to node 2");
    assert_fix(0, 0, "steled --node 3 USUAL_OPTIONS --set 'advertised.listeners=PLAINTEXT://n3:7835,PEERS://[::1]:9'");

    sample.of[2].listeners[0].host = "127.0.0.1";
    sample.endpoints[sample.facts.endpoint_count++] =
        (struct stele_doctor_endpoint){.address = "127.0.0.1:7835", .node_id = 3, .cluster_id = "ours"};
    expect("w:addresses.loopback@3");
    sample.endpoints[3].cluster_id = "theirs";
    expect("c:addresses.unreachable@3");
    assert_contains(report.findings[0]->cause, "another cluster");

    sample.of[2].listeners[0].name = "OTHER";
    expect("c:addresses.no_listener@3");
    sample.members[2].is_cordoned = true; /* it still has replicas */
    expect("c:addresses.no_listener@3 w:isr.cordon_blocks_internal_topic@3");
    sample.topic_list.topic_count = 0;
    sample_set_setting(&sample.of[2], "process.roles", "controller", STELE_SETTING_OF_DEFAULT);
    expect("");
    sample.members[2].is_cordoned = false; /* it will get some */
    expect("c:addresses.no_listener@3");
}

static void test_a_running_node_behind_a_wrong_address_is_not_down(void **state)
{
    (void)state;
    sample_unreach(&sample, STELE_UNREACHABLE);
    expect("c:addresses.unreachable@3");
    assert_skipped(STELE_CHECK_NODES, "node 3");
    assert_contains(report.findings[0]->cause, "restarting"); /* the facts of a node that has just stopped */
    assert_null(strstr(report.findings[0]->cause, "firewall"));
    sample.endpoints[2].err = STELE_REQUEST_TIMED_OUT;
    expect("c:addresses.unreachable@3");
    sample.endpoints[2].was_accepted = true;
    expect("c:nodes.stopped_responding@3");
    sample.endpoints[2].err = STELE_CLOSED;
    expect("c:limits.refuses_clients@3");
}

static void test_a_stale_bootstrap_address(void **state)
{
    (void)state;
    sample.endpoints[sample.facts.endpoint_count++] =
        (struct stele_doctor_endpoint){.address = "old:7835", .is_bootstrap = true, .err = STELE_UNREACHABLE};
    expect("w:addresses.bootstrap");
    assert_fix(0, 0, "export STELE_BOOTSTRAP=n1:7835,n2:7835,n3:7835");
}

static void test_isr(void **state)
{
    static const int32_t third[] = {3};
    static const struct stele_setting_pair throttle = {"follower.replication.throttled.replicas", "*"};
    struct stele_described_partition *partition = &sample.partitions[SAMPLE_ORDERS][0];
    (void)state;
    partition->isr_count = 2;
    partition->adding = third;
    partition->adding_count = 1;
    expect(""); /* a reassignment */
    partition->adding_count = 0;
    expect("w:isr.under_replicated@3");
    assert_contains(report.findings[0]->cause, "catching up");
    sample.topics[SAMPLE_ORDERS].settings = &throttle;
    sample.topics[SAMPLE_ORDERS].setting_count = 1;
    expect("w:isr.under_replicated@3 i:isr.unused_throttle");
    assert_contains(report.findings[0]->fixes[0].command, "stele config unset --topic orders leader.replication");
    assert_string_equal(report.findings[1]->fixes[0].command, report.findings[0]->fixes[0].command);
    partition->adding_count = 1;
    expect("");
    partition->adding_count = 0;
    sample.topics[SAMPLE_ORDERS].setting_count = 0;
    sample.of[2].directories[0].is_full = true;
    expect("c:disks.full@3 w:isr.under_replicated@3");
    assert_contains(report.findings[1]->cause, "/data is full");

    sample.of[2].directories[0].is_full = false;
    partition->isr_count = 1;
    expect("c:isr.under_min_isr@2 c:isr.under_min_isr@3");

    sample_kill(&sample, STELE_UNREACHABLE);
    partition->leader_id = -1;
    expect("c:isr.offline w:quorum.no_margin w:nodes.down@3");
    assert_fix(0, 0, "steled --node 3 USUAL_OPTIONS");
    assert_fix(0, 1, "stele partition elect --unclean orders/0");
    assert_true(report.findings[0]->fixes[1].loses_data && !report.findings[0]->fixes[0].loses_data);
    assert_skipped(STELE_CHECK_GROUPS, "1 group");
}

static void test_diverged_offsets(void **state)
{
    const struct stele_recent_loss loss = {
        .topic_id = {.bytes = {7}}, .partition = 1, .first_offset = 2000, .end_offset = 3000, .age_ms = 5000};
    (void)state;
    for (int i = 0; i < 2; i++)
        sample.offsets[i] = (struct stele_group_offset){
            .topic = "orders", .partition = i, .offset = 3000, .is_diverged = true, .epoch_end_offset = 2000 + i};
    expect("w:groups.offset_diverged");
    assert_contains(report.findings[0]->cause,
                    "offset 3000 of orders/0, and the log was then truncated to offset 2000");
    assert_fix(
        0, 0,
        "stele group reset-offsets --to 2000 billing orders/0 && stele group reset-offsets --to 2001 billing orders/1");

    /* A commit without a leader epoch counts if it is older than the loss of an only replica. */
    sample.offsets[0].is_diverged = sample.offsets[1].is_diverged = false;
    sample.offsets[1].leader_epoch = -1;
    sample.offsets[1].commit_time_ms = 90000;
    sample.of[1].hello.wall_ms = 100000;
    sample.topics[SAMPLE_ORDERS].topic_id = loss.topic_id;
    sample.cluster.losses = &loss;
    sample.cluster.loss_count = 1;
    expect("w:isr.records_lost");
    assert_contains(report.findings[0]->fixes[0].text, "groups.offset_diverged");
    sample.partitions[SAMPLE_ORDERS][1].replica_count = 1;
    expect("w:isr.records_lost w:groups.offset_diverged");
    assert_fix(1, 0, "stele group reset-offsets --to 2000 billing orders/1");
    sample.offsets[1].commit_time_ms = 96000;
    expect("w:isr.records_lost");
}

static void test_advice_for_a_single_node(void **state)
{
    static const int32_t only = 1;
    static const char *const words[] = {"network",        "unclean ",   "rebalance",
                                        "other replicas", "each other", "the others"};
    const struct stele_recent_loss loss = {.topic_id = {.bytes = {7}}, .first_offset = -1, .end_offset = -1};
    (void)state;
    sample.facts.node_count = sample.facts.endpoint_count = sample.cluster.node_count = 1;
    sample.quorum.voter_count = sample.of[0].quorum.voter_count = 1;
    sample.facts.group_count = 0;
    for (int i = 0; i < SAMPLE_TOPICS * SAMPLE_PARTITIONS; i++)
        sample.partitions[i / SAMPLE_PARTITIONS][i % SAMPLE_PARTITIONS] = (struct stele_described_partition){
            .partition = i % SAMPLE_PARTITIONS, .leader_id = -1, .replicas = &only, .replica_count = 1};
    sample.members[0].is_fenced = sample.of[0].directories[0].is_full = true;
    sample.topics[SAMPLE_ORDERS].topic_id = loss.topic_id;
    sample.cluster.losses = &loss;
    sample.cluster.loss_count = 1;
    for (int round = 0; round < 2; round++) {
        expect(round == 0 ? "c:disks.full@1 c:isr.offline w:nodes.fenced@1 w:isr.only_replica_lost"
                          : "c:quorum.lost c:disks.offline@1 w:isr.only_replica_lost");
        for (size_t i = 0; i < report.finding_count * STELE_ARRAY_LEN(words); i++) {
            const struct stele_finding *finding = report.findings[i / STELE_ARRAY_LEN(words)];
            const char *word = words[i % STELE_ARRAY_LEN(words)];
            assert_null(strstr(finding->cause, word));
            for (size_t k = 0; k < finding->fix_count; k++)
                assert_true(strstr(finding->fixes[k].text, word) == NULL &&
                            strstr(finding->fixes[k].command, word) == NULL);
        }
        sample.facts.quorum = NULL;
        sample.of[0].directories[0].is_offline = true;
    }
    assert_fix(2, 1, "stele config set --cluster log.flush.before.ack=true");
}

static void test_recent_losses(void **state)
{
    const struct stele_uuid id = {.bytes = {7}};
    const struct stele_recent_loss losses[] = {{.topic_id = {.bytes = {8}}, .end_offset = 5},
                                               {.topic_id = id, .partition = 1, .first_offset = -1, .end_offset = -1},
                                               {.topic_id = id, .partition = 1, .first_offset = -1, .end_offset = -1},
                                               {.topic_id = id, .first_offset = 10, .end_offset = 17}};
    (void)state;
    sample.topics[SAMPLE_ORDERS].topic_id = id;
    sample.cluster.losses = losses;
    sample.cluster.loss_count = 1;
    expect(""); /* that topic was deleted */
    sample.cluster.loss_count = 3;
    expect("w:isr.only_replica_lost");
    assert_contains(report.findings[0]->summary, "1 partition with");
    assert_contains(report.findings[0]->cause, "orders/1");
    assert_fix(0, 0, "stele topic offsets orders");
    sample.cluster.losses = &losses[3];
    sample.cluster.loss_count = 1;
    expect("w:isr.records_lost");
    assert_contains(report.findings[0]->cause, "offsets 10 to 16 of orders/0");
    sample.cluster.losses = &(struct stele_recent_loss){.topic_id = id, .first_offset = 10, .end_offset = -1};
    expect("w:isr.journal_lost");
    assert_contains(report.findings[0]->cause, "orders/0 from offset 10 on");
}

static void test_cut_link(void **state)
{
    (void)state;
    sample_set_metric(&sample.of[2], "stele_cluster_link_silent{node=\"1\"}", 1);
    expect("w:nodes.link_cut@3");
    assert_contains(report.findings[0]->cause, "node 3 gets no response from node 1");
    sample_set_metric(&sample.of[0], "stele_cluster_link_silent{node=\"3\"}", 1);
    expect("w:nodes.link_cut@1");
    assert_contains(report.findings[0]->cause, "neither");
    sample.nodes[0].err = STELE_REQUEST_TIMED_OUT; /* the node is at fault, not the link */
    expect("c:nodes.stopped_responding@1");
}

static void test_a_node_that_most_do_not_reach_is_named(void **state)
{
    (void)state;
    sample_set_metric(&sample.of[0], "stele_cluster_link_silent{node=\"2\"}", 1);
    sample_set_metric(&sample.of[2], "stele_cluster_link_silent{node=\"2\"}", 1);
    expect("w:nodes.link_cut@2");
    sample_set_metric(&sample.of[1], "stele_cluster_link_silent{node=\"1\"}", 1);
    sample_set_metric(&sample.of[1], "stele_cluster_link_silent{node=\"3\"}", 1);
    expect("w:nodes.link_cut@2");
    assert_contains(report.findings[0]->cause, "large packets");
    assert_contains(report.findings[0]->cause, "ISR or ELR");
    sample.of[1].status.uptime_ms = 1000; /* it was down */
    sample_set_metric(&sample.of[1], "stele_cluster_link_silent{node=\"1\"}", 0);
    sample_set_metric(&sample.of[1], "stele_cluster_link_silent{node=\"3\"}", 0);
    expect("");
}

static void test_a_node_that_cannot_connect_out_is_named(void **state)
{
    (void)state;
    sample_set_metric(&sample.of[1], "stele_cluster_link_silent{node=\"1\"}", 1);
    sample_set_metric(&sample.of[1], "stele_cluster_link_silent{node=\"3\"}", 1);
    expect("w:nodes.link_cut@2");
    assert_contains(report.findings[0]->cause, "outbound");
}

static void test_a_dedicated_controller_that_cannot_connect(void **state)
{
    (void)state;
    sample_set_metric(&sample.of[2], "stele_cluster_link_silent{node=\"1\"}", 1);
    expect("w:nodes.link_cut@3");
    assert_contains(report.findings[0]->cause, "cannot replicate");
    sample_set_setting(&sample.of[2], "process.roles", "controller", STELE_SETTING_OF_DEFAULT);
    expect("w:nodes.link_cut@3");
    assert_contains(report.findings[0]->cause, "As the controller");

    /* Two of three nodes report node 1, but the only other broker does not. */
    struct stele_doctor_node broker = sample.nodes[0];
    struct stele_member members[] = {{.id = 1, .node = &sample.nodes[0]},
                                     {.id = 2, .node = &sample.nodes[1]},
                                     {.id = 3, .node = &sample.nodes[2]},
                                     {.id = 4, .node = &broker}};
    const struct stele_survey survey = {.members = members, .member_count = 4};
    sample_set_setting(&sample.of[1], "process.roles", "controller", STELE_SETTING_OF_DEFAULT);
    sample_set_metric(&sample.of[1], "stele_cluster_link_silent{node=\"1\"}", 1);
    assert_false(stele_link_is_unreachable(&survey, &members[0]));
    broker.status = sample.nodes[1].status;
    assert_true(stele_link_is_unreachable(&survey, &members[0]));
}

static void test_slow_link(void **state)
{
    (void)state;
    sample_set_metric(&sample.of[1], "stele_cluster_link_slow{node=\"1\"}", 0);
    expect("");
    sample_set_metric(&sample.of[1], "stele_cluster_link_slow{node=\"1\"}", 1);
    sample_set_metric(&sample.of[2], "stele_cluster_link_slow{node=\"1\"}", 1);
    expect("w:nodes.link_slow@1");
    assert_contains(report.findings[0]->summary, "from node 1 to node 2, node 3");
    assert_fix(0, 1, "stele partition reassign logs/0=2,1,3 && stele partition elect logs/0");
    assert_true(report.findings[0]->fixes[2].loses_data);

    sample.nodes[0].err = STELE_REQUEST_TIMED_OUT;
    expect("c:nodes.stopped_responding@1 w:nodes.link_slow@1");
    assert_contains(report.findings[0]->cause, "network is slow");

    sample.nodes[0].err = STELE_OK;
    sample_set_metric(&sample.of[0], "stele_cluster_link_slow{node=\"2\"}", 1);
    sample_set_metric(&sample.of[0], "stele_cluster_link_slow{node=\"3\"}", 1);
    expect("w:nodes.link_slow@1 w:nodes.link_slow@2 w:nodes.link_slow@3");
    assert_int_equal(report.findings[0]->fix_count, 1); /* no successor is better */
}

static void miss_node_3(void)
{
    sample_set_metric(&sample.of[0], "stele_cluster_link_silent{node=\"3\"}", 1);
    sample_set_metric(&sample.of[1], "stele_cluster_link_silent{node=\"3\"}", 1);
}

static void test_a_network_fault_that_also_hits_the_doctor(void **state)
{
    (void)state;
    miss_node_3();
    sample.nodes[2].err = STELE_REQUEST_TIMED_OUT;
    expect("c:nodes.link_cut@3");
    assert_contains(report.findings[0]->cause, "MTU");

    sample_unreach(&sample, STELE_REQUEST_TIMED_OUT);
    sample.endpoints[2].was_accepted = true; /* the TLS handshake is large */
    expect("c:nodes.link_cut@3");
    assert_contains(report.findings[0]->cause, "MTU");

    sample.endpoints[2].was_accepted = false;
    expect("c:nodes.link_cut@3 c:addresses.unreachable@3");
    assert_contains(report.findings[0]->cause, "firewall");
    assert_contains(report.findings[0]->cause, "restarting");
    assert_contains(report.findings[1]->fixes[0].text, "firewall");

    sample.voters[2].last_fetch_ms = 5000;
    expect("w:quorum.no_margin w:nodes.down@3");
}

/* As for a dedicated controller, which has no listener for clients. */
static void test_a_voter_that_was_not_tried(void **state)
{
    (void)state;
    sample_kill(&sample, STELE_UNREACHABLE);
    sample.facts.endpoint_count--;
    sample.facts.quorum = NULL;
    expect("c:quorum.lost");
    assert_contains(report.findings[0]->cause, "voters. Not tried from this machine: 3 (");
    assert_skipped(STELE_CHECK_NODES, "no address of it was tried");
    assert_int_equal(report.findings[0]->fix_count, 2);
    assert_fix(0, 1, "stele -b n3:7835 doctor");

    miss_node_3();
    expect("c:quorum.lost w:nodes.down@3");
    assert_contains(report.findings[0]->cause, "voters. Not responding: 3 (");
    assert_string_equal(report.findings[1]->cause, "The other nodes do not reach it.");
}

static void test_a_new_disk_of_a_voter_that_was_not_tried(void **state)
{
    struct stele_described_voter observer = {.node_id = 3, .directory_id.bytes = {1}, .last_fetch_ms = 100};
    (void)state;
    sample_unreach(&sample, STELE_UNREACHABLE);
    sample.facts.endpoint_count--;
    sample.of[2].listeners[0].name = "CONTROLLER";
    sample.members[2].is_cordoned = true;
    for (int i = 0; i < SAMPLE_TOPICS * SAMPLE_PARTITIONS; i++)
        sample.partitions[i / SAMPLE_PARTITIONS][i % SAMPLE_PARTITIONS].replica_count = 2;
    set_isr(2);
    sample.quorum.observers = &observer;
    sample.quorum.observer_count = 1;
    expect(""); /* the original disk is back */
    assert_skipped(STELE_CHECK_NODES, "the settings");
    assert_skipped(STELE_CHECK_NODES, "-b n3:7835");
    sample.voters[2].last_fetch_ms = 5000;
    expect("w:quorum.not_readmitted@3");
    sample.voters[2].last_fetch_ms = -1;
    expect("w:quorum.not_readmitted@3");
    sample.voters[2].directory_id = observer.directory_id; /* just readmitted */
    expect("");
}

static void test_hung_disk(void **state)
{
    (void)state;
    sample.members[1].is_fenced = true;
    expect("w:nodes.fenced@2");
    sample.members[1].is_disk_hung = true;
    expect("c:disks.hung@2");
    sample.members[1].is_fenced = false; /* a partition needs it */
    expect("c:disks.hung@2");
    assert_contains(report.findings[0]->cause, "that a healthy replica can lead");
}

static void test_full_and_offline_disks(void **state)
{
    struct sample_node *node = &sample.of[0];
    (void)state;
    SAMPLE_EACH_REPLICA(&sample, SAMPLE_LOGS, replica->recent_bytes = 0);
    SAMPLE_EACH_REPLICA(&sample, SAMPLE_ORDERS, replica->recent_bytes = 0; replica->bytes = 12 * SAMPLE_GIB);
    node->directories[0].free_bytes = 100 << 20;
    expect("w:disks.nearly_full@1");
    node->directories[0].free_bytes = 0;
    node->directories[0].is_full = true;
    node->directories[1] = (struct stele_node_directory){.path = "/big disk", .free_bytes = 100 * SAMPLE_GIB};
    node->status.directory_count = 2;
    expect("c:disks.full@1");
    assert_fix(0, 0, "stele partition move --node 1 'orders/0=/big disk'");
    assert_fix(0, 2, "stele config set --topic orders retention.bytes=6442450944");
    assert_true(report.findings[0]->fixes[2].loses_data);
    sample.topics[SAMPLE_ORDERS].mirror = "old"; /* so it refuses both that and a trim */
    expect("c:disks.full@1");
    assert_fix(0, 2, "stele mirror status old");
    node->directories[1].is_offline = true;
    expect("c:disks.full@1 c:disks.offline@1");
    assert_fix(0, 0, "df -h /data");
}

/* Node 1 has only orders/0, with the default settings, and `room_mib` above its reserve. */
static struct stele_replica_health *keep_one_replica(int64_t mib, int32_t segments, int64_t room_mib)
{
    struct sample_node *node = &sample.of[0];
    struct stele_replica_health *replica = &node->replicas[SAMPLE_PARTITIONS * SAMPLE_ORDERS];
    node->health.replicas = replica;
    node->health.replica_count = 1;
    node->directories[0].free_bytes = (64 + room_mib) << 20;
    node->directories[0].is_full = room_mib == 0;
    replica->bytes = mib << 20;
    replica->segments = segments;
    return replica;
}

static void assert_only_a_trim(void)
{
    assert_int_equal(report.findings[0]->fix_count, 2);
    assert_fix(0, 1, "stele topic trim --before end orders/0");
    assert_true(report.findings[0]->fixes[1].loses_data);
}

static void test_retention_is_advised_only_if_it_deletes_a_segment(void **state)
{
    (void)state;
    struct stele_replica_health *replica = keep_one_replica(80, 1, 28);
    replica->recent_bytes = 0;
    expect("w:disks.nearly_full@1");
    assert_only_a_trim();

    /* A segment of 80 MiB from before segment.bytes was lowered, and 28 MiB behind it. */
    keep_one_replica(108, 4, 0);
    replica->segment_bytes = 14 << 20;
    replica->retention_bytes = 54 << 20;
    expect("c:disks.full@1");
    assert_fix(0, 1, "stele config set --topic orders retention.bytes=22020096 segment.bytes=5505024");
    assert_fix(0, 2, "stele topic trim --before end orders/0");
    replica->retention_bytes = 22020096;
    expect("c:disks.full@1");
    assert_only_a_trim();

    /* Small segments that rolled by time. */
    keep_one_replica(400, 41, 0);
    replica->segment_bytes = SAMPLE_GIB;
    replica->retention_bytes = -1;
    expect("c:disks.full@1");
    assert_fix(0, 1, "stele config set --topic orders retention.bytes=209715200 segment.bytes=52428800");
}

static void test_retention_for_a_disk_that_fills(void **state)
{
    (void)state;
    SAMPLE_EACH_REPLICA(&sample, SAMPLE_ORDERS, replica->recent_bytes = 100 << 20);
    /* The segment of 600 MiB stays until retention.bytes more are written, and 210 MiB are left for those. */
    struct stele_replica_health *log = keep_one_replica(600, 1, 210);
    expect("w:disks.filling@1");
    assert_contains(report.findings[0]->fixes[1].text, "only 100 MiB");
    log->retention_bytes = 40 << 20;
    expect("w:disks.filling@1");
    assert_fix(0, 1, "stele config set --topic orders segment.bytes=10485760");

    SAMPLE_EACH_REPLICA(&sample, SAMPLE_ORDERS, replica->recent_bytes = 10 * SAMPLE_GIB);
    expect("c:disks.filling@1 w:disks.filling@2 w:disks.filling@3"); /* node 1 before its next retention check */
    assert_only_a_trim();
    assert_contains(report.findings[0]->cause, "if the writes go on");
    SAMPLE_EACH_REPLICA(&sample, SAMPLE_ORDERS, replica->log_start_offset = replica->log_end_offset);
    expect(""); /* nothing was written since the trim */
}

static void test_a_tiered_topic_is_never_trimmed(void **state)
{
    struct stele_tier_status tier = {
        .is_tiered = true, .interval_ms = 300000, .message = "", .local_retention_bytes = -1, .local_retention_ms = -1};
    (void)state;
    struct stele_replica_health *replica = keep_one_replica(80, 1, 0);
    replica->tiers = &tier;
    replica->tier_count = 1;
    expect("c:disks.full@1");
    assert_fix(0, 1, "stele config set --topic orders local.retention.bytes=0");
    assert_int_equal(report.findings[0]->fix_count, 2);
    keep_one_replica(10240, 11, 0);
    expect("c:disks.full@1");
    assert_fix(0, 1, "stele config set --topic orders local.retention.bytes=5368709120");
    tier.local_retention_bytes = 0;
    expect("c:disks.full@1");
    assert_fix(0, 1, "stele log explain orders");
}

static void test_a_disk_that_refuses_writes_with_free_bytes(void **state)
{
    struct stele_disk_fault fault = {.cause = STELE_DISK_NO_INODES, .path = "", .total_inodes = 400};
    struct stele_node_directory *directory = &sample.of[2].directories[0];
    (void)state;
    directory->faults = &fault;
    directory->fault_count = 1;
    sample.of[2].replicas[3].segments = 90;
    expect("c:disks.full@3"); /* before a write has failed */
    assert_contains(report.findings[0]->cause, "its 400 inodes");
    assert_contains(report.findings[0]->cause, "orders/1, with 90");
    assert_fix(0, 0, "df -i /data");
    fault.cause = STELE_DISK_QUOTA;
    expect(""); /* writes succeed again */
    directory->is_full = true;
    set_isr(2);
    expect("c:disks.full@3 w:isr.under_replicated@3");
    for (int i = 0; i < 2; i++)
        assert_contains(report.findings[i]->cause, "quota");
    fault.cause = 1000; /* of a later release */
    expect("c:disks.full@3 w:isr.under_replicated@3");
    assert_fix(0, 0, "df -h /data");
}

static void test_a_denied_file_is_no_failing_disk(void **state)
{
    static const int32_t offline[] = {3};
    struct stele_disk_fault fault = {
        .cause = STELE_DISK_DENIED, .path = "/data/logs-0/0.log", .mode = 0600, .user_id = 1000};
    struct sample_node *node = &sample.of[2];
    struct stele_described_partition *partition = &sample.partitions[SAMPLE_LOGS][0];
    (void)state;
    node->replicas[0].is_offline = true;
    node->replicas[0].faults = node->directories[0].faults = &fault;
    node->replicas[0].fault_count = node->directories[0].fault_count = 1;
    partition->isr_count = 2;
    expect("w:isr.under_replicated@3 w:segments.offline@3");
    for (int i = 0; i < 2; i++) {
        assert_contains(report.findings[i]->cause,
                        "user 1000 and may not use /data/logs-0/0.log, which belongs to user 0 and has mode 0600");
        assert_fix(i, 0, "chown -RH 1000 /data && chmod -R u+rwX /data");
    }
    node->replicas[0].fault_count = 0;
    node->directories[0].is_offline = true;
    partition->leader_id = -1;
    partition->offline = offline;
    partition->offline_count = 1;
    fault.path = "/";
    expect("c:disks.offline@3 c:isr.offline");
    for (int i = 0; i < 2; i++)
        assert_fix(i, 0, "ls -ld /");
    fault.cause = STELE_DISK_READ_ONLY;
    expect("c:disks.offline@3 c:isr.offline");
    assert_contains(report.findings[0]->cause, "read-only");
    fault.cause = STELE_DISK_FAILED;
    expect("c:disks.offline@3 c:isr.offline");
    assert_contains(report.findings[0]->fixes[0].text, "replace the disk");
}

static void test_time_until_full(void **state)
{
    (void)state;
    SAMPLE_EACH_REPLICA(&sample, SAMPLE_LOGS, replica->recent_bytes = 0);
    sample.of[0].replicas[2].recent_bytes = 1000 * SAMPLE_GIB;
    expect(""); /* one replica has just caught up */

    /* Two partitions of 5 GiB an hour fill 100 GiB in ten hours. */
    SAMPLE_EACH_REPLICA(&sample, SAMPLE_ORDERS, replica->recent_bytes = 5 * SAMPLE_GIB);
    sample.of[1].directories[0].free_bytes = 5 * SAMPLE_GIB + (64 << 20);
    sample.of[2].directories[0].free_bytes = 250 * SAMPLE_GIB;
    expect("c:disks.filling@2 w:disks.filling@1");
    assert_contains(report.findings[0]->summary, "full in 30 min");
    assert_contains(report.findings[1]->summary, "full in 9 h 59 min");
    assert_contains(report.findings[1]->cause, "orders");
    /* Half of 20 GiB stored and 5 GiB free, less 1 GiB until retention acts, for two partitions. */
    assert_contains(report.findings[0]->fixes[1].text, "only 6.00 GiB of each partition");

    SAMPLE_EACH_REPLICA(&sample, SAMPLE_ORDERS, replica->retention_bytes = 40 * SAMPLE_GIB);
    expect("c:disks.filling@2");
    SAMPLE_EACH_REPLICA(&sample, SAMPLE_ORDERS, replica->retention_ms = 2 * SAMPLE_HOUR_MS);
    expect(""); /* retention holds the present size */

    /* The same rate for 12 seconds says nothing about the next hours. */
    SAMPLE_EACH_REPLICA(&sample, SAMPLE_ORDERS, replica->is_deleting = false; replica->recent_ms /= 300;
                        replica->recent_bytes /= 300);
    expect("");
}

static void test_limits(void **state)
{
    (void)state;
    sample_set_metric(&sample.of[0], "stele_client_descriptors", 319);
    sample_set_setting(&sample.of[1], "max.connections", "26", STELE_SETTING_OF_START);
    sample.of[1].status.connection_count = 26; /* mostly of other nodes */
    sample.of[2].status.memory_limit_bytes = 2 * SAMPLE_GIB;
    expect("");
    sample_set_metric(&sample.of[0], "stele_client_descriptors", 320);
    sample_set_metric(&sample.of[1], "stele_client_descriptors", 26);
    sample.of[2].status.memory_bytes = 3 * SAMPLE_GIB / 2;
    sample_set_setting(&sample.of[2], "memory.limit", "3000000000", STELE_SETTING_OF_START);
    expect("c:limits.connections@2 w:limits.descriptors@1 w:limits.memory@3");
    assert_fix(0, 0, "stele -b n2:7835 config set --node max.connections=52");
    assert_fix(1, 0, "prlimit --pid 71 --nofile=2048");
    assert_fix(2, 0, "stele -b n3:7835 config set --node memory.limit=6000000000");
}

static void test_saturated_shards(void **state)
{
    (void)state;
    sample.of[0].status.shard_count = 8;
    sample_set_metric(&sample.of[0], "stele_process_cpus", 12);
    sample_set_metric(&sample.of[0], "stele_shard_cpu_mean_percent", 80);
    sample_set_metric(&sample.of[0], "stele_shard_cpu_max_percent", 84);
    expect("");
    sample_set_metric(&sample.of[0], "stele_shard_cpu_max_percent", 95);
    expect("w:limits.shards@1");
    assert_fix(0, 0, "steled --node 1 USUAL_OPTIONS --set num.network.threads=12");
    sample_set_metric(&sample.of[0], "stele_process_cpus", 8);
    expect("w:limits.shards@1");
    assert_fix(0, 0, "stele cluster rebalance");
    sample_set_metric(&sample.of[0], "stele_shard_cpu_mean_percent", 20);
    expect("w:limits.shards@1");
    assert_fix(0, 0, "stele topic alter TOPIC --partitions COUNT");
}

static void test_memory_budgets(void **state)
{
    (void)state;
    sample_set_metric(&sample.of[0], "stele_memory_budget_bytes{kind=\"offsets\"}", 1000);
    sample_set_metric(&sample.of[0], "stele_memory_budget_used_bytes{kind=\"offsets\"}", 524);
    sample_set_metric(&sample.of[1], "stele_memory_budget_bytes{kind=\"producers\"}", 500);
    sample_set_metric(&sample.of[1], "stele_memory_budget_used_bytes{kind=\"producers\"}", 500);
    expect("");
    sample_set_metric(&sample.of[0], "stele_memory_budget_used_bytes{kind=\"offsets\"}",
                      526); /* release 0.5 refuses at 700 */
    sample_set_metric(&sample.of[1], "stele_memory_budget_client_actions{kind=\"producers\",client=\"job\033\"}", 7);
    expect("w:limits.memory_budget@1 w:limits.memory_budget@2");
    assert_fix(0, 0, "stele -b n1:7835 config set --node memory.budget.offsets=2000");
    assert_non_null(strstr(report.findings[1]->cause, "concerned job\\x1b (7 times)."));
    assert_non_null(strstr(report.findings[1]->summary, "is short of memory for producers: it uses 500"));
    sample_set_metric(&sample.of[1], "stele_memory_budget_used_bytes{kind=\"producers\"}", 5);
    expect("w:limits.memory_budget@1 w:limits.memory_budget@2");
    assert_non_null(strstr(report.findings[1]->summary, "was recently short of memory for producers: it now uses 5"));
}

static void test_the_memory_pool(void **state)
{
    (void)state;
    sample_set_setting(&sample.of[0], "memory.limit", "4000", STELE_SETTING_OF_START);
    sample_set_metric(&sample.of[0], "stele_memory_budget_bytes{kind=\"groups\"}", 1000);
    sample_set_metric(&sample.of[0], "stele_memory_budget_used_bytes{kind=\"groups\"}", 600);
    sample_set_metric(&sample.of[0], "stele_memory_budget_fill_percent{kind=\"groups\"}", 74);
    sample_set_metric(&sample.of[1], "stele_memory_budget_fill_percent{kind=\"requests\"}", 90);
    expect("");
    sample_set_metric(&sample.of[0], "stele_memory_budget_fill_percent{kind=\"groups\"}", 75);
    expect("w:limits.memory_budget@1");
    assert_fix(0, 0, "stele -b n1:7835 config set --node memory.limit=8000");
    sample_set_setting(&sample.of[0], "memory.budget.groups", "1000", STELE_SETTING_OF_START);
    expect("w:limits.memory_budget@1");
    assert_fix(0, 0, "stele -b n1:7835 config set --node memory.budget.groups=2000");
}

static void test_tls(void **state)
{
    static const char expiry[] = "stele_tls_certificate_expiry_timestamp_us";
    const int64_t now_ms = INT64_C(1800000000000), weeks_ms = SAMPLE_HOUR_MS * 24 * 14;
    (void)state;
    for (int i = 0; i < SAMPLE_NODES; i++)
        sample.of[i].hello.wall_ms = now_ms;
    sample_set_metric(&sample.of[0], expiry, 0);
    sample_set_metric(&sample.of[1], expiry, (now_ms + weeks_ms + 1) * 1000);
    expect("");
    sample_set_metric(&sample.of[0], expiry, (now_ms - 1) * 1000);
    sample_set_metric(&sample.of[1], expiry, (now_ms + weeks_ms) * 1000);
    sample_set_metric(&sample.of[2], "stele_tls_reload_failed", 1);
    expect("c:nodes.certificate_expires@1 w:nodes.certificate_expires@2 w:nodes.tls_reload_failed@3");
}

static void test_oauth_keys(void **state)
{
    (void)state;
    for (int i = 0; i < SAMPLE_NODES; i++)
        sample_set_metric(&sample.of[i], "stele_oauth_key_set_age_us", SAMPLE_HOUR_MS * 1000);
    expect("");
    sample_set_metric(&sample.of[0], "stele_oauth_key_sets_failing", 1);
    sample_set_metric(&sample.of[0], "stele_oauth_key_sets_empty", 1);
    sample_set_metric(&sample.of[1], "stele_oauth_key_sets_failing", 1);
    sample_set_setting(&sample.of[0], "sasl.oauthbearer.jwks.endpoint.url", "https://idp.example/k?a&b", 0);
    expect("c:nodes.oauth_keys_missing@1 w:nodes.oauth_keys_old@2");
    assert_fix(0, 0, "curl 'https://idp.example/k?a&b'");
}

static void test_token_names(void **state)
{
    (void)state;
    sample_set_metric(&sample.of[0], "stele_oauth_listeners_sharing_names", 0);
    sample_set_metric(&sample.of[0], "stele_oauth_nameable_super_users", 0);
    expect("");
    sample_set_metric(&sample.of[1], "stele_oauth_listeners_sharing_names", 2);
    sample_set_metric(&sample.of[2], "stele_oauth_listeners_sharing_names", 2);
    sample_set_metric(&sample.of[2], "stele_oauth_nameable_super_users", 1);
    expect("w:nodes.oauth_shared_names@2 w:nodes.oauth_super_users@3");
}

static void test_acls_for_groups(void **state)
{
    struct stele_acl_binding acl = {
        STELE_RESOURCE_TOPIC, "t", STELE_PATTERN_LITERAL, "Group:a", "*", STELE_OPERATION_READ, STELE_PERMISSION_DENY};
    const struct stele_describe_acls_response stored = {.acls = &acl, .acl_count = 1};
    (void)state;
    sample.facts.acls = &stored;
    expect("w:nodes.group_acls");
    sample_set_metric(&sample.of[1], "stele_oauth_groups_enabled", 1);
    expect("");
    acl.principal = "Group:CN=Ext,DC=x";
    expect("w:nodes.group_delimiter");
    sample_set_setting(&sample.of[1], "sasl.oauthbearer.groups.claim.delimiter", "space", 0);
    expect("");
    sample_set_metric(&sample.of[2], "stele_oauth_key_set_age_us", 1000);
    expect("w:nodes.oauth_no_groups@3");
}

static void test_clocks(void **state)
{
    (void)state;
    for (int i = 0; i < SAMPLE_NODES; i++)
        sample.nodes[i].clock_offset_ms = SAMPLE_HOUR_MS; /* the doctor's own clock is wrong */
    expect("");
    sample.nodes[1].clock_offset_ms -= 3000;
    expect("w:clocks.skew@2");
    assert_contains(report.findings[0]->summary, "3.00 s behind");
    sample.nodes[1].clock_error_ms = 800;
    expect(""); /* a slow response explains it */
    sample_set_metric(&sample.of[0], "stele_time_retention_suspended", 1);
    expect("w:clocks.retention_suspended@1");
    sample.of[0].status.uptime_ms = 1000;
    expect("");

    /* Of two nodes, the one that disagrees with the doctor is wrong. */
    sample.nodes[2].has_clock = false;
    sample.nodes[1].clock_offset_ms = 0;
    expect("w:clocks.skew@1");
}

static void test_groups_and_retention(void **state)
{
    struct stele_group_offset *offset = &sample.offsets[1];
    (void)state;
    sample.description.member_count = 0;
    *offset = (struct stele_group_offset){
        .topic = "orders", .partition = 1, .offset = 3000, .lag_records = 8000, .lag_ms = 130 * SAMPLE_HOUR_MS};
    expect("");
    offset->lag_ms = 140 * SAMPLE_HOUR_MS;
    expect("w:groups.near_retention");
    assert_fix(0, 0, "stele config set --topic orders retention.ms=1209600000");
    SAMPLE_EACH_REPLICA(&sample, SAMPLE_ORDERS, replica->retention_ms = -1; replica->retention_bytes = 9 * SAMPLE_GIB);
    expect("w:groups.near_retention");
    assert_fix(0, 0, "stele config set --topic orders retention.bytes=19327352832");
    SAMPLE_EACH_REPLICA(&sample, SAMPLE_ORDERS, replica->is_deleting = false);
    expect("");
    offset->offset = 400;
    expect("w:groups.records_deleted");
    assert_contains(report.findings[0]->summary, "missed 600 records");
    assert_string_equal(report.findings[0]->subjects[0], "orders/1");
    sample.topics[SAMPLE_ORDERS].mirror = "old";
    expect(""); /* the offset is a copy */
    sample.description.member_count = 1;
    SAMPLE_EACH_REPLICA(&sample, SAMPLE_ORDERS, replica->bytes = 1000); /* the page cache holds it */
    offset->lag_ms = 0;
    expect("w:groups.records_deleted");
}

static void test_markers_are_not_unread_records(void **state)
{
    struct stele_group_offset *offset = &sample.offsets[1];
    (void)state;
    *offset = (struct stele_group_offset){
        .topic = "orders", .partition = 1, .offset = 3000, .lag_records = 8000, .is_caught_up = true};
    SAMPLE_EACH_REPLICA(&sample, SAMPLE_ORDERS, replica->retention_bytes = 9 * SAMPLE_GIB);
    expect("");
    SAMPLE_EACH_REPLICA(&sample, SAMPLE_ORDERS, replica->deleted_tail_offsets = 2);
    offset->offset = 998;
    expect("");
    *offset = (struct stele_group_offset){
        .topic = "orders", .partition = 1, .offset = 998, .high_watermark = 1001, .lag_records = 3};
    expect("w:groups.offset_before_start");
    offset->offset = 997;
    expect("w:groups.records_deleted");
    assert_contains(report.findings[0]->summary, "missed up to 1 record");
}

static void test_share_groups_that_are_stuck(void **state)
{
    struct stele_share_progress window = {
        .start_offset = 4242, .start_delivery_count = 2, .start_holder = "m1", .start_age_ms = 60000, .message = ""};
    (void)state;
    sample.description.is_share = true;
    sample.offsets[1].shares = &window;
    sample.offsets[1].share_count = 1;
    expect("");
    window.is_full = true;
    expect("w:groups.share_window_blocked");
    assert_contains(report.findings[0]->summary, "Offset 4242 of orders-1");
    window.start_age_ms = 100;
    expect("");
    window.message = "there is no topic dlq.orders";
    expect("w:groups.dead_letters_failing");
    window.message = "";
    window.archiving_records = 3;
    expect("");
    sample.description.member_count = 0;
    expect("w:groups.dead_letters_failing");
    assert_contains(report.findings[0]->summary, "not written");
    assert_contains(report.findings[0]->fixes[0].text, "not be one that the group reads");
    window.archiving_records = 0;
    window.failed_records = window.dead_letters = 3;
    expect("");
    window.failed_records = 5;
    window.lost_time_ms = 1000;
    expect("w:groups.share_records_dropped");
    assert_contains(report.findings[0]->summary, "has dropped 2 records");
    window.failed_records = 3;
    window.deleted_records = 48;
    expect("w:groups.share_records_deleted");
    sample.description.coordinator_id = 1;
    for (size_t i = 0; i < STELE_ARRAY_LEN(sample.of); i++)
        sample.of[i].hello.wall_ms = 1000 + 24 * 3600 * 1000;
    expect("i:groups.share_records_deleted");
    window.deleted_records = 0;
    sample.offsets[1].offset = 400;
    expect("w:groups.records_deleted");
    assert_contains(report.findings[0]->cause, "before it finished them");
}

static void test_groups_and_the_page_cache(void **state)
{
    struct stele_group_offset *offset = &sample.offsets[1];
    (void)state;
    /* The node writes 256 MiB an hour and caches 4 GiB. The group's own backlog is small. */
    offset->lag_records = 10;
    offset->lag_ms = 12 * SAMPLE_HOUR_MS;
    expect("");
    offset->lag_ms = 14 * SAMPLE_HOUR_MS;
    expect("w:groups.page_cache@2");
    assert_contains(report.findings[0]->summary, "about to fall out");
    offset->lag_ms = 0;
    offset->lag_records = 5000;
    expect("w:groups.page_cache@2");
    assert_contains(report.findings[0]->summary, "has fallen out");
    sample.description.member_count = 0;
    expect("");
}

/* Transactions. Node 1 leads orders/0, and node P + 1 coordinates partition P of the state topic. */

static struct {
    struct stele_active_producer producer;
    struct stele_listed_transaction listed;
    struct stele_topic_partitions topic;
    struct stele_describe_transaction_response description;
    struct stele_doctor_transaction transaction;
    struct stele_list_transactions_response lists[SAMPLE_PARTITIONS];
    struct stele_described_partition state_partitions[SAMPLE_PARTITIONS];
    struct stele_replica_health *blocked;
    struct stele_described_topic *state_topic;
} txn;

static const int32_t numbers[] = {0, 1};

/* The transaction "copier" has been open in orders/0 for `open_ms`. */
static void open_transaction(int64_t open_ms)
{
    memset(&txn, 0, sizeof(txn));
    memcpy(txn.state_partitions, sample.partitions[SAMPLE_LOGS], sizeof(txn.state_partitions));
    txn.state_topic = &sample.topics[sample.topic_list.topic_count++];
    *txn.state_topic = (struct stele_described_topic){.name = STELE_TXN_TOPIC_NAME,
                                                      .is_internal = true,
                                                      .partitions = txn.state_partitions,
                                                      .partition_count = SAMPLE_PARTITIONS};
    for (int i = 0; i < SAMPLE_PARTITIONS; i++) {
        txn.lists[i] = (struct stele_list_transactions_response){
            .partitions = &numbers[i], .partition_count = 1, .total_partitions = SAMPLE_PARTITIONS};
        sample.nodes[i].blocking = sample.nodes[i].finishing = &txn.lists[i];
    }
    txn.producer = (struct stele_active_producer){.producer_id = 7, .producer_epoch = 3, .txn_first_offset = 5000};
    txn.blocked = &sample.of[0].replicas[(size_t)SAMPLE_ORDERS * SAMPLE_PARTITIONS];
    txn.blocked->blockers = &txn.producer;
    txn.blocked->blocker_count = 1;
    txn.blocked->blocked_ms = open_ms;
    sample.nodes[0].replicas_again = &sample.of[0].health;
    txn.listed = (struct stele_listed_transaction){.transactional_id = "copier",
                                                   .state = STELE_TXN_ONGOING,
                                                   .producer_id = 7,
                                                   .producer_epoch = 3,
                                                   .open_ms = open_ms,
                                                   .timeout_ms = 900000};
    txn.topic = (struct stele_topic_partitions){.topic = "orders", .partitions = numbers, .partition_count = 2};
    txn.description = (struct stele_describe_transaction_response){
        .state = STELE_TXN_ONGOING, .open_ms = open_ms, .topics = &txn.topic, .topic_count = 1};
    txn.transaction = (struct stele_doctor_transaction){&txn.listed, &txn.description};
    sample.facts.transactions = &txn.transaction;
    sample.facts.transaction_count = 1;
    sample.cluster.level = 6;
}

static void test_a_long_transaction(void **state)
{
    (void)state;
    open_transaction(9000);
    expect("");
    assert_null(report.skipped);
    txn.blocked->blocked_ms = 1000 * SAMPLE_HOUR_MS; /* from an old timestamp */
    expect("");
    txn.listed.open_ms = 20000;
    expect("i:transactions.blocking");
    txn.listed.open_ms = 600000;
    expect("w:transactions.blocking");
    assert_contains(report.findings[0]->summary,
                    "copier has blocked read_committed consumers of orders/0 at offset 5000 for 10");
    assert_contains(report.findings[0]->cause, "aborts it in 5");
    assert_fix(0, 1, "stele txn abort copier");
    txn.listed.transactional_id = "-a\x1b;b";
    expect("w:transactions.blocking");
    assert_null(strchr(report.findings[0]->summary, '\x1b'));
    assert_fix(0, 1, "stele txn abort -- $'-a\\x1b;b'");
}

static void test_a_hanging_transaction(void **state)
{
    (void)state;
    open_transaction(20000);
    txn.listed.producer_epoch++;
    expect("c:transactions.hanging");
    assert_contains(report.findings[0]->summary, "of copier has blocked");
    assert_fix(0, 0, "stele txn abort --topic=orders --partition=0 --start-offset=5000");
    assert_true(report.findings[0]->fixes[0].loses_data);
    txn.listed.state = txn.description.state = STELE_TXN_PREPARE_COMMIT; /* its markers have the next epoch */
    expect("i:transactions.blocking");
    txn.listed.producer_epoch--;
    txn.listed.state = txn.description.state = STELE_TXN_COMPLETE_COMMIT;
    expect("c:transactions.hanging");
    txn.listed.state = txn.description.state = STELE_TXN_ONGOING;
    txn.topic.topic = "logs";
    expect("c:transactions.hanging");
    sample.facts.transaction_count = 0;
    expect("c:transactions.hanging");
    assert_contains(report.findings[0]->summary, "of producer id 7");
    sample.topics[SAMPLE_ORDERS].mirror = "old";
    expect("i:transactions.mirrored");
    assert_fix(0, 0, "stele mirror status old");
}

static void test_no_transaction_hangs_without_proof(void **state)
{
    (void)state;
    open_transaction(20000);
    sample.facts.transaction_count = 0;
    txn.lists[1].has_hidden = true;
    expect("i:transactions.unverified");
    txn.lists[1].has_hidden = false;
    txn.lists[1].partitions = &numbers[0]; /* a deposed coordinator */
    expect("i:transactions.unverified");
    txn.lists[1].partition_count = 0;
    expect("i:transactions.unverified");
    assert_contains(report.findings[0]->cause, "__transaction_state/1 is not available");
    assert_skipped(STELE_CHECK_TRANSACTIONS, "1 of 2 partitions");
    txn.lists[1].partitions = &numbers[1];
    txn.lists[1].partition_count = 1;
    txn.state_partitions[1].leader_id = 3; /* node 2 is deposed, and its successor lists nothing yet */
    expect("i:transactions.unverified");
    txn.state_partitions[1].leader_id = 2;
    sample.nodes[0].replicas_again = NULL;
    expect("i:transactions.unverified");

    struct stele_active_producer next = {.producer_id = 7, .producer_epoch = 3, .txn_first_offset = 6000};
    struct stele_replica_health later = *txn.blocked;
    const struct stele_replica_health_response again = {.replicas = &later, .replica_count = 1};
    sample.nodes[0].replicas_again = &again;
    expect("c:transactions.hanging");
    sample.partitions[SAMPLE_ORDERS][0].leader_id = 2; /* a deposed leader misses the marker */
    expect("");
    sample.partitions[SAMPLE_ORDERS][0].leader_id = 1;
    later.blockers = &next;
    expect("");
    later.blocker_count = 0;
    expect("");
}

static void test_a_transaction_that_cannot_finish(void **state)
{
    (void)state;
    open_transaction(20000);
    sample.partitions[SAMPLE_ORDERS][1].leader_id = -1;
    expect("c:isr.offline i:transactions.blocking");
    txn.listed.state = txn.description.state = STELE_TXN_PREPARE_COMMIT;
    expect("c:isr.offline c:transactions.cannot_finish");
    assert_string_equal(report.findings[1]->summary,
                        "Transaction copier cannot finish, because orders/1 has no leader");
    sample.partitions[SAMPLE_ORDERS][1].leader_id = 2;
    sample.partitions[SAMPLE_ORDERS][0].isr_count = 1;
    expect("c:isr.under_min_isr@2 c:isr.under_min_isr@3 c:transactions.cannot_finish");
}

static void test_the_topic_of_transactions(void **state)
{
    static const struct stele_setting_pair flush = {.name = "flush.before.ack", .value = "true"};
    (void)state;
    open_transaction(0);
    txn.state_partitions[0].leader_id = -1;
    txn.state_partitions[1].isr_count = 2;
    expect("c:isr.offline w:isr.under_replicated@3");
    assert_string_equal(report.findings[0]->subjects[0], "__transaction_state/0");
    assert_string_equal(report.findings[1]->subjects[0], "__transaction_state/1");
    txn.state_topic->partitions = sample.partitions[SAMPLE_LOGS];

    sample_set_setting(&sample.of[0], "log.flush.before.ack", "false", STELE_SETTING_OF_TOPIC);
    expect("");
    sample.topics[SAMPLE_ORDERS].settings = txn.state_topic->settings = sample.topics[SAMPLE_LOGS].settings = &flush;
    sample.topics[SAMPLE_ORDERS].setting_count = 1;
    expect("w:transactions.mixed_flush");
    assert_fix(0, 0, "stele config set --topic=__transaction_state flush.before.ack=true");
    txn.state_topic->setting_count = 1;
    expect("i:transactions.mixed_flush");
    assert_string_equal(report.findings[0]->subjects[0], "logs");
    sample.topics[SAMPLE_LOGS].setting_count = 1;
    expect("");
    sample.topics[sample.topic_list.topic_count++] =
        (struct stele_described_topic){.name = STELE_OFFSETS_TOPIC_NAME, .is_internal = true};
    expect("w:transactions.mixed_flush");

    txn.state_topic->is_internal = false;
    expect("w:transactions.name_taken");
    sample.cluster.level = 5;
    expect("i:transactions.name_taken");
    txn.state_topic->name = "other"; /* no transactions, so the mix does not matter */
    expect("");
}

/* The mirror "old" copies "orders", and node 1 reports partition 0. */
static struct {
    struct stele_describe_mirrors_response list;
    struct stele_described_mirror described;
    struct stele_mirror_topic topic;
    struct stele_mirror_partition before, now;
    struct stele_mirror_progress_response none, first, second;
} mirror;

static void add_mirror(void)
{
    mirror.topic = (struct stele_mirror_topic){.name = "orders", .state = STELE_MIRROR_COPYING, .is_bound = true};
    mirror.described =
        (struct stele_described_mirror){.definition.name = "old", .topics = &mirror.topic, .topic_count = 1};
    mirror.list = (struct stele_describe_mirrors_response){.mirrors = &mirror.described, .mirror_count = 1};
    mirror.before = mirror.now = (struct stele_mirror_partition){.mirror = "old",
                                                                 .topic = "orders",
                                                                 .state = STELE_MIRROR_COPYING,
                                                                 .message = "why\033",
                                                                 .source_end_offset = 50};
    mirror.first = (struct stele_mirror_progress_response){.partitions = &mirror.before, .partition_count = 1};
    mirror.second = (struct stele_mirror_progress_response){.partitions = &mirror.now, .partition_count = 1};
    sample.facts.mirrors = &mirror.list;
    sample.nodes[0].mirrored = &mirror.first;
    sample.nodes[1].mirrored = sample.nodes[2].mirrored = &mirror.none;
}

static void test_each_stop_of_a_mirror(void **state)
{
    static const char *const stops[][3] = {
        {"w:mirrors.diverged", "stele mirror truncate old", "stele mirror failover --topics=orders old"},
        {"w:mirrors.source_deleted", "stele mirror failover --topics=orders old", "stele topic delete orders"},
        {"w:mirrors.source_recreated", "stele topic delete orders", "stele mirror failover --topics=orders old"},
        {"w:mirrors.tombstones_missed", "stele topic delete orders",
         "stele mirror resume --accept-gaps --topics=orders old"},
        {"w:mirrors.bad_batch", "stele mirror status old", "stele mirror failover --topics=orders old"}};
    (void)state;
    add_mirror();
    expect("");
    assert_null(report.skipped);
    for (size_t i = 0; i < STELE_ARRAY_LEN(stops); i++) {
        mirror.before.stop = (enum stele_mirror_stop)(STELE_MIRROR_DIVERGED + i);
        expect(stops[i][0]);
        assert_contains(report.findings[0]->cause, "orders/0: why\\");
        assert_fix(0, 0, stops[i][1]);
        assert_fix(0, 1, stops[i][2]);
    }
    sample.facts.mirrors = NULL;
    expect("w:mirrors.bad_batch");
    assert_skipped(STELE_CHECK_MIRRORS, "controller");
}

static void test_the_source_of_a_mirror(void **state)
{
    (void)state;
    add_mirror();
    mirror.before.stop = STELE_MIRROR_RETRYING;
    mirror.described.err = STELE_GROUP_AUTHORIZATION_FAILED;
    mirror.described.message = "add Describe on the group";
    sample.nodes[2].mirrored = NULL;
    expect("w:mirrors.poll_fails w:mirrors.retrying");
    assert_contains(report.findings[0]->cause, "add Describe on the group");
    assert_true(report.findings[1]->fixes[2].loses_data);
    assert_skipped(STELE_CHECK_MIRRORS, "node 3");

    add_mirror();
    mirror.before.stop = STELE_MIRROR_PAUSED;
    mirror.before.lag_ms = SAMPLE_HOUR_MS;
    mirror.before.skipped_records = 7;
    mirror.described.definition.is_paused = true;
    mirror.topic =
        (struct stele_mirror_topic){.name = "logs", .err = STELE_TOPIC_ALREADY_EXISTS, .message = "it exists"};
    expect("w:mirrors.topic_refused i:mirrors.paused i:mirrors.records_skipped");
    assert_fix(1, 0, "stele mirror resume old");
}

static void test_what_a_mirror_leaves_out(void **state)
{
    static const struct stele_mirror_item items[] = {{.text = "clicks-.*"}, {.text = "paymnets", .is_name = true}};
    (void)state;
    add_mirror();
    mirror.described.unmatched_items = items;
    mirror.described.unmatched_item_count = 2;
    expect("w:mirrors.name_missing i:mirrors.pattern_unmatched");
    assert_contains(report.findings[0]->cause, "topic 'paymnets'");
    assert_contains(report.findings[1]->cause, "topic 'clicks-.*'");

    add_mirror();
    mirror.described.definition.excluded_groups = "a";
    mirror.described.refused_groups = (const char *[]){"^$"};
    mirror.described.refused_group_count = 1;
    expect("w:mirrors.group_refused");
    assert_fix(0, 0, "stele mirror alter --exclude-groups='a|^$' old");
    mirror.described.refused_groups = (const char *[]){"(hidden)"};
    expect("w:mirrors.group_refused");
    assert_fix(0, 0, "stele mirror status old");

    add_mirror();
    mirror.topic.replication_factor = 1;
    expect("w:mirrors.single_replica");
    mirror.described.definition.replication_factor = 1;
    expect("");

    mirror.before.stop = STELE_MIRROR_RETRYING;
    mirror.before.message = "the leader's disk is full; make room, and the copy resumes by itself";
    expect("w:mirrors.retrying");
    assert_int_equal(report.findings[0]->fix_count, 1); /* no failover */
}

static void test_the_lag_of_a_mirror(void **state)
{
    (void)state;
    add_mirror();
    sample.nodes[0].mirrored_again = &mirror.second;
    mirror.now.source_end_offset = 60;
    mirror.now.lag_ms = STELE_DOCTOR_MIRROR_LAG_MS - 1;
    expect("");
    mirror.now.lag_ms++;
    mirror.described.definition.bytes_per_s = 1024;
    expect("w:mirrors.lag_grows");
    assert_fix(0, 0, "stele mirror alter --throttle 0 old");
    mirror.now.high_watermark = 11;
    expect("i:mirrors.catching_up");
    mirror.now.lag_ms = -1;
    mirror.now.high_watermark = 10;
    expect("i:mirrors.catching_up");
    mirror.described.definition.bytes_per_s = 0;
    expect("w:mirrors.lag_grows");
    assert_contains(report.findings[0]->cause, "since its leaders began");
}

static void test_a_promotion_that_waits(void **state)
{
    (void)state;
    add_mirror();
    mirror.topic.state = mirror.before.state = mirror.now.state = STELE_MIRROR_PROMOTING;
    sample.nodes[0].mirrored_again = &mirror.none;
    expect("");
    sample.nodes[0].mirrored_again = &mirror.second;
    expect("c:mirrors.promotion_waits");
    sample.partitions[SAMPLE_ORDERS][1].leader_id = -1;
    expect("c:isr.offline c:mirrors.promotion_waits");
    assert_contains(report.findings[1]->cause, "1 of them has no leader, and 1 waits");
}

static void test_names_stay_text(void **state)
{
    (void)state;
    sample.offsets[0].offset = 0;
    bootstrap = "[::1]:1";
    sample.group.id = "a b;$(c)";
    expect("w:groups.records_deleted");
    assert_fix(0, 1, "stele -b '[::1]:1' group delete 'a b;$(c)'");
    bootstrap = NULL;
    sample.group.id = "-it's\\\x1b\xff";
    expect("w:groups.records_deleted");
    assert_fix(0, 0, "stele group reset-offsets --shift-by 0 -- $'-it\\x27s\\x5c\\x1b\\xff' orders");
    assert_contains(report.findings[0]->summary, "Group -it's\\x5c\\x1b\\xff has");
}

static void shred(int topic)
{
    SAMPLE_EACH_REPLICA(&sample, topic, replica->segments = 2000; replica->segment_ms = 1000;
                        replica->segment_bytes = 1 << 20; replica->segment_index_bytes = 1200);
}

static void test_every_cause_of_small_segments_is_named(void **state)
{
    static const struct stele_setting_pair own = {"segment.bytes", "1048576"};
    (void)state;
    shred(SAMPLE_LOGS);
    shred(SAMPLE_ORDERS);
    sample.topics[SAMPLE_LOGS].settings = &own;
    sample.topics[SAMPLE_LOGS].setting_count = 1;
    sample_set_setting(&sample.of[0], "log.index.size.max.bytes", "1200", STELE_SETTING_OF_NODE);
    SAMPLE_EACH_REPLICA(&sample, SAMPLE_LOGS, replica->retention_bytes = 1000 << 20;
                        replica->retention_ms = 100 * SAMPLE_HOUR_MS);
    expect("w:segments.low_index_limit@1 w:segments.short_roll_time w:segments.small_segment_size "
           "w:segments.small_segment_size");
    assert_fix(0, 0, "stele -b n1:7835 config set --node log.index.size.max.bytes=10485760");
    assert_fix(1, 0, "stele config set --cluster log.roll.ms=36000000"); /* a tenth of the shorter retention */
    assert_int_equal(report.findings[1]->subject_count, 2);
    assert_fix(2, 0, "stele config set --cluster log.segment.bytes=1073741824");
    assert_fix(3, 0, "stele config set --topic logs segment.bytes=104857600");
    sample.topics[SAMPLE_LOGS].mirror = "old";
    expect("w:segments.low_index_limit@1 w:segments.short_roll_time w:segments.small_segment_size "
           "w:segments.small_segment_size");
    assert_fix(3, 0, "stele mirror status old");
}

static void test_segments_without_a_cause(void **state)
{
    (void)state;
    shred(SAMPLE_LOGS);
    SAMPLE_EACH_REPLICA(&sample, SAMPLE_LOGS, replica->segments = 30; replica->bytes = 30 << 20);
    expect(""); /* few segments */
    SAMPLE_EACH_REPLICA(&sample, SAMPLE_LOGS, replica->recent_segments = 29; replica->recent_ms = 60000;
                        replica->recent_bytes = 0; replica->segment_index_bytes = 10 << 20;
                        replica->segment_bytes = SAMPLE_GIB);
    expect("w:segments.short_roll_time"); /* but it has begun */
    SAMPLE_EACH_REPLICA(&sample, SAMPLE_LOGS, replica->retention_ms = 15000);
    expect(""); /* a short retention needs short segments */

    sample_init(&sample);
    SAMPLE_EACH_REPLICA(&sample, SAMPLE_LOGS, replica->segments = 2000);
    expect("i:segments.many_segments");
    SAMPLE_EACH_REPLICA(&sample, SAMPLE_LOGS, replica->bytes = 2000 * SAMPLE_GIB);
    expect(""); /* a large log */
}

static void test_segment_integrity(void **state)
{
    (void)state;
    sample.of[0].replicas[0].is_damaged = sample.of[1].replicas[0].is_damaged = true;
    sample.of[1].replicas[1].is_offline = true;
    sample.of[2].replicas[3].is_uncleanable = true;
    expect("w:segments.compaction_fails@3 w:segments.corrupt@1 w:segments.offline@2 w:segments.refetching@2");
    assert_fix(0, 0, "stele log explain orders/1");
    sample.of[1].replicas[1].is_offline = sample.of[2].replicas[3].is_uncleanable = false;
    sample.of[1].replicas[0].is_open = false;
    expect("w:segments.corrupt@1 w:segments.corrupt@2");
    sample.of[2].replicas[0].is_damaged = true;
    expect("c:segments.corrupt_everywhere@1");
    assert_fix(0, 0,
               "mkdir salvage-logs-0.2 && scp -rp n2:/data/logs-0 'n2:/data/*-offset-checkpoint' salvage-logs-0.2 && "
               "{ scp -p 'n2:/data/stele-manifest*' salvage-logs-0.2 || true; } && "
               "mkdir salvage-logs-0.3 && scp -rp n3:/data/logs-0 'n3:/data/*-offset-checkpoint' salvage-logs-0.3 && "
               "{ scp -p 'n3:/data/stele-manifest*' salvage-logs-0.3 || true; } && "
               "stele log salvage /data/logs-0 salvage-logs-0.2/logs-0 salvage-logs-0.3/logs-0 --to "
               "/data/logs-0.salvaged && "
               "mv /data/logs-0 /data/logs-0.damaged && mv /data/logs-0.salvaged /data/logs-0 && sync");
    assert_true(!report.findings[0]->fixes[0].loses_data && report.findings[0]->fixes[1].loses_data);
    assert_contains(report.findings[0]->fixes[2].text, "Delete all records");
    sample.of[0].replicas[0].is_deleting = false;
    expect("c:segments.corrupt_everywhere@1");
    assert_contains(report.findings[0]->fixes[2].text, "cleanup.policy of logs to compact,delete");
    sample.of[0].replicas[0].is_open = false; /* so its cleanup.policy is not known */
    expect("c:segments.corrupt_everywhere@1");
    assert_int_equal(report.findings[0]->fix_count, 2);
}

/* It then comes before "orders" by name, and after it among a finding's subjects. */
static void make_logs_internal(void)
{
    sample.topics[SAMPLE_LOGS].name = "__consumer_offsets";
    sample.topics[SAMPLE_LOGS].is_internal = true;
    SAMPLE_EACH_REPLICA(&sample, SAMPLE_LOGS, replica->topic = "__consumer_offsets"; replica->is_deleting = false);
}

static void test_every_fix_is_about_the_first_subject(void **state)
{
    (void)state;
    make_logs_internal();
    SAMPLE_EACH_REPLICA(&sample, SAMPLE_LOGS, replica->is_damaged = replica->partition == 0);
    expect("c:segments.corrupt_everywhere@1");
    assert_int_equal(report.findings[0]->fix_count, 2); /* an internal topic cannot be trimmed */
    SAMPLE_EACH_REPLICA(&sample, SAMPLE_ORDERS, replica->is_damaged = replica->partition == 0);
    expect("c:segments.corrupt_everywhere@1");
    assert_contains(report.findings[0]->fixes[0].command, "salvage /data/orders-0 ");
    assert_contains(report.findings[0]->fixes[2].text, "Delete all records of orders/0 ");
    assert_fix(0, 2, "stele topic trim --before OFFSET orders/0");

    sample_init(&sample);
    make_logs_internal();
    sample.partitions[SAMPLE_LOGS][0].leader_id = sample.partitions[SAMPLE_ORDERS][1].leader_id = -1;
    expect("c:isr.offline");
    assert_contains(report.findings[0]->cause, "orders/1");
    assert_fix(0, 1, "stele partition elect --unclean orders/1");

    sample_init(&sample);
    sample.partitions[SAMPLE_LOGS][0].isr_count = sample.partitions[SAMPLE_ORDERS][0].isr_count = 2;
    sample.of[0].replicas[2].min_isr = 3;
    sample.of[2].replicas[2].is_damaged = true;
    expect("c:isr.under_min_isr@3 w:segments.refetching@3");
    assert_string_equal(report.findings[0]->subjects[0], "orders/0");
    assert_contains(report.findings[0]->cause, "damaged");
}

static void test_a_loss_is_explained_by_its_first_partition(void **state)
{
    const struct stele_uuid internal = {.bytes = {8}}, id = {.bytes = {7}};
    struct stele_recent_loss losses[] = {{.topic_id = internal, .end_offset = 3},
                                         {.topic_id = id, .first_offset = 10, .end_offset = 17},
                                         {.topic_id = id, .partition = 1, .end_offset = 4},
                                         {.topic_id = internal, .partition = 1, .end_offset = 5}};
    (void)state;
    make_logs_internal();
    sample.topics[SAMPLE_LOGS].topic_id = internal;
    sample.topics[SAMPLE_ORDERS].topic_id = id;
    sample.cluster.losses = losses;
    sample.cluster.loss_count = STELE_ARRAY_LEN(losses);
    for (int round = 0; round < 2; round++) {
        expect(round == 0 ? "w:isr.records_lost" : "w:isr.only_replica_lost");
        assert_string_equal(report.findings[0]->subjects[0], "orders/0");
        assert_contains(report.findings[0]->cause, round == 0 ? "10 to 16 of orders/0" : "replica of orders/0");
        assert_fix(0, 0, "stele topic offsets orders");
        for (size_t i = 0; i < STELE_ARRAY_LEN(losses); i++)
            losses[i].first_offset = losses[i].end_offset = -1;
    }
}

static void test_full_disks_that_stop_groups(void **state)
{
    const struct stele_disk_fault quota = {.cause = STELE_DISK_QUOTA, .path = ""};
    (void)state;
    make_logs_internal();
    sample.of[0].directories[0].is_full = sample.of[1].directories[0].is_full = true;
    sample.of[1].directories[0].faults = &quota;
    sample.of[1].directories[0].fault_count = 1;
    expect("c:disks.full@1 c:disks.full@2");
    assert_null(strstr(report.findings[0]->summary, "groups"));
    assert_null(strstr(report.findings[0]->cause, "group"));
    sample.of[2].directories[0].is_full = true;
    expect("c:disks.full@1 c:disks.full@2 c:disks.full@3");
    for (int i = 0; i < SAMPLE_NODES; i++) {
        assert_contains(report.findings[i]->summary, "takes no records, so groups cannot join or commit");
        assert_contains(report.findings[i]->cause, "A consumer without a group can still read.");
    }
    sample.of[2].directories[1] = (struct stele_node_directory){.path = "/more", .free_bytes = 100 * SAMPLE_GIB};
    sample.of[2].status.directory_count = 2;
    sample.of[2].replicas[0].directory = 1;
    expect("c:disks.full@1 c:disks.full@2 c:disks.full@3");
    assert_contains(report.findings[0]->summary, "so some groups cannot");
    assert_contains(report.findings[0]->cause, "1 partition of __consumer_offsets");
}

static void test_no_records_are_deleted_for_too_little_space(void **state)
{
    (void)state;
    struct stele_replica_health *replica = keep_one_replica(3, 40, 28); /* 36 MiB are missing */
    replica->recent_bytes = 0;
    expect("w:disks.nearly_full@1");
    assert_int_equal(report.findings[0]->fix_count, 1);
    keep_one_replica(4, 1, 28);
    expect("w:disks.nearly_full@1");
    assert_only_a_trim();
    keep_one_replica(4, 1, 0);
    expect("c:disks.full@1");
    assert_only_a_trim();
    replica->bytes = 1100;
    expect("c:disks.full@1");
    assert_int_equal(report.findings[0]->fix_count, 1);
    keep_one_replica(4, 1, 0);
    sample.of[0].directories[0].free_bytes = 0;
    expect("c:disks.full@1");
    assert_int_equal(report.findings[0]->fix_count, 1);
}

static void test_an_awaited_node_that_runs_without_peers(void **state)
{
    (void)state;
    sample.facts.node_count = sample.facts.endpoint_count = 2;
    sample.cluster.node_count = sample.quorum.voter_count = sample.of[0].quorum.voter_count = 1;
    sample.facts.topics = NULL;
    sample.facts.group_count = 0;
    sample.nodes[1] = (struct stele_doctor_node){.id = 2, .address = "n2:7835", .hello = &sample.of[1].hello};
    sample.of[1].hello.is_starting = 1;
    sample.of[1].hello.message = "this node is waiting for nodes 3, 1, because the first start needs every node";
    sample_set_setting(&sample.of[0], "peers", "", STELE_SETTING_OF_DEFAULT);
    expect("w:nodes.starting@2");
    assert_contains(report.findings[0]->cause, "Node 1 runs as a single node");
    assert_fix(0, 0, "steled --node 1 USUAL_OPTIONS --peers SAME_LIST");
    sample.of[0].setting_rows[0].value = "n1:7835,n2:7835,n3:7835";
    expect("w:nodes.starting@2");
    assert_null(strstr(report.findings[0]->cause, "single"));
    sample.of[0].setting_rows[0].value = "";
    sample.of[1].hello.message = "this node is waiting for node 11, because the first start needs every node";
    expect("w:nodes.starting@2");
    assert_null(strstr(report.findings[0]->cause, "single"));
}

static void test_missing_files_are_no_corruption(void **state)
{
    (void)state;
    SAMPLE_EACH_REPLICA(&sample, SAMPLE_LOGS, replica->is_damaged = replica->has_lost_files = replica->partition == 0);
    expect("c:segments.files_missing@1");
    assert_contains(report.findings[0]->fixes[0].text, "look for the disk");
    SAMPLE_EACH_REPLICA(&sample, SAMPLE_LOGS, replica->has_lost_files = false; replica->bytes = 0); /* release 0.5 */
    expect("c:segments.files_missing@1");
}

static void test_a_partition_in_one_rack(void **state)
{
    (void)state;
    sample.members[0].rack = sample.members[1].rack = sample.members[2].rack = "a";
    expect("");
    sample.members[2].rack = "b";
    expect("");
    sample.partitions[SAMPLE_ORDERS][1].replica_count = sample.partitions[SAMPLE_ORDERS][1].isr_count = 2;
    sample.partitions[SAMPLE_LOGS][0].replica_count = sample.partitions[SAMPLE_LOGS][0].isr_count = 1;
    expect("w:isr.single_rack");
    assert_int_equal(report.findings[0]->subject_count, 1);
    assert_contains(report.findings[0]->cause, "orders/1 is only in rack a");
    assert_fix(0, 0, "stele cluster rebalance");
    sample.members[2].is_cordoned = true;
    expect("w:isr.cordon_blocks_internal_topic@3");
}

static void test_a_follower_behind_a_damaged_leader_is_no_intact_copy(void **state)
{
    (void)state;
    sample.partitions[SAMPLE_LOGS][0].isr_count = 1;
    sample.of[0].replicas[0].is_damaged = sample.of[1].replicas[0].is_damaged = true;
    sample.of[0].replicas[0].log_end_offset = sample.of[2].replicas[0].log_end_offset + 1;
    expect("c:isr.under_min_isr@2 c:isr.under_min_isr@3 c:segments.corrupt_everywhere@1");
    assert_contains(report.findings[0]->cause, "damaged");
}

static void test_many_partitions_give_one_finding(void **state)
{
    enum { COUNT = 10000 };
    struct stele_described_partition *partitions = calloc(COUNT, sizeof(*partitions));
    (void)state;
    assert_non_null(partitions);
    set_isr(2);
    for (int32_t i = 0; i < COUNT; i++) {
        partitions[i] = sample.partitions[SAMPLE_LOGS][0];
        partitions[i].partition = i;
    }
    sample.topics[SAMPLE_LOGS].partitions = partitions;
    sample.topics[SAMPLE_LOGS].partition_count = COUNT;
    expect("w:isr.under_replicated@3");
    free(partitions);
    assert_int_equal(report.findings[0]->subject_count, COUNT + 2);
    assert_true(report.arena.total_bytes < 100000);
}

static void make_sick(void)
{
    sample_kill(&sample, STELE_UNREACHABLE);
    set_isr(2);
    shred(SAMPLE_LOGS);
    sample.offsets[0].offset = 0;
    sample.of[0].directories[0].is_full = true;
    sample.of[1].replicas[0].is_damaged = true;
    sample.nodes[1].has_clock = false;
}

static void test_each_allocation_may_fail(void **state)
{
    (void)state;
    make_sick();
    for (int64_t at = 1;; at++) {
        stele_report_deinit(&report);
        stele_test_mem_fail(&mem, at, true);
        enum stele_err err = stele_report_init(&report, &mem.mem, &sample.facts, "n1:7835");
        assert_int_equal(err, mem.has_failed ? STELE_NO_MEMORY : STELE_OK);
        if (err == STELE_OK) {
            assert_true(at > 2);
            break;
        }
    }
}

static int json_allocations_left;

static void *failing_malloc(size_t bytes)
{
    return json_allocations_left-- == 0 ? NULL : malloc(bytes);
}

static void test_json(void **state)
{
    (void)state;
    sample.offsets[0].offset = 0;
    sample.nodes[1].has_clock = false;
    expect("w:groups.records_deleted");
    *report.findings[0] = (struct stele_finding){.check = STELE_CHECK_DISKS,
                                                 .rule = "r",
                                                 .severity = STELE_SEVERITY_WARNING,
                                                 .node_id = -1,
                                                 .summary = "s",
                                                 .cause = "\"",
                                                 .fixes = {{.text = "t", .command = "c", .loses_data = true}},
                                                 .fix_count = 1,
                                                 .subjects = {"x"},
                                                 .subject_count = 1};
    report.skipped->reason = "why";
    cJSON *json = NULL;
    cJSON_InitHooks(&(cJSON_Hooks){.malloc_fn = failing_malloc, .free_fn = free});
    for (int at = 0; json == NULL; at++) {
        json_allocations_left = at;
        json = stele_report_json(&report);
    }
    cJSON_InitHooks(NULL);
    char *text = cJSON_PrintUnformatted(json);
    assert_string_equal(
        text,
        "{\"status\":\"warning\",\"cluster_id\":\"ours\",\"nodes\":3,\"nodes_responding\":3,\"topics\":2,"
        "\"partitions\":4,\"groups\":1,\"findings\":[{\"check\":\"disks\",\"rule\":\"r\",\"severity\":\"warning\","
        "\"node\":null,\"summary\":\"s\",\"cause\":\"\\\"\",\"subject_count\":1,\"subjects\":[\"x\"],\"fixes\":[{"
        "\"text\":\"t\",\"command\":\"c\",\"on_node\":false,\"loses_data\":true}]}],\"not_checked\":[{\"check\":"
        "\"clocks\",\"reason\":\"why\"}],\"verdicts\":[]}");
    cJSON_free(text);
    cJSON_Delete(json);
}

static void test_slow_disk(void **state)
{
    static char name[200];
    (void)state;
    (void)snprintf(name, sizeof(name), "stele_directory_sync_us{directory=\"%s\"}", sample.of[1].directories[0].path);
    sample_set_metric(&sample.of[1], name, 499000);
    expect("");
    sample_set_metric(&sample.of[1], name, 700000);
    expect("w:disks.slow@2");
    assert_contains(report.findings[0]->summary, sample.of[1].directories[0].path);
    assert_contains(report.findings[0]->summary, "700 ms");
}

static void test_bypassed_journal(void **state)
{
    static char name[200];
    (void)state;
    (void)snprintf(name, sizeof(name), "stele_directory_journal_bypassed{directory=\"%s\"}",
                   sample.of[1].directories[0].path);
    sample_set_metric(&sample.of[1], name, 0);
    expect("");
    sample_set_metric(&sample.of[1], name, 1);
    expect("i:disks.journal@2");
}

static void test_kafka_before(void **state)
{
    static char name[200];
    (void)state;
    (void)snprintf(name, sizeof(name), "stele_directory_kafka_before{directory=\"%s\"}",
                   sample.of[1].directories[0].path);
    sample_set_metric(&sample.of[1], name, 1);
    expect("i:disks.kafka_before@2");
}

static void test_few_internal_replicas(void **state)
{
    (void)state;
    sample.partitions[SAMPLE_LOGS][1].replica_count = sample.partitions[SAMPLE_LOGS][1].isr_count = 2;
    expect("");
    sample.topics[SAMPLE_LOGS].is_internal = true;
    expect("w:isr.few_internal_replicas");
    assert_fix(0, 0, "stele partition reassign logs/1=1,2,3");
    assert_contains(report.findings[0]->cause, "controller's file");
    sample.members[2].is_cordoned = true;
    sample_set_setting(&sample.of[2], "process.roles", "controller", STELE_SETTING_OF_DEFAULT);
    expect("");
    sample.members[2].is_cordoned = false;
    sample_set_setting(&sample.of[0], "offsets.topic.replication.factor", "2", STELE_SETTING_OF_DEFAULT);
    expect("");
}

static void test_an_internal_topic_below_its_setting(void **state)
{
    (void)state;
    sample.topics[SAMPLE_LOGS].is_internal = true;
    sample.partitions[SAMPLE_LOGS][1].replica_count = sample.partitions[SAMPLE_LOGS][1].isr_count = 2;
    sample_set_setting(&sample.of[0], "offsets.topic.replication.factor", "3", STELE_SETTING_OF_START);
    expect("w:isr.few_internal_replicas");
    assert_contains(report.findings[0]->cause, "offsets.topic.replication.factor is 3");
    assert_fix(0, 0, "stele partition reassign logs/1=1,2,3");
}

static void test_settings_that_differ(void **state)
{
    struct stele_described_setting *own = &sample.of[0].setting_rows[sample.of[0].settings.setting_count];
    (void)state;
    sample_set_setting(&sample.of[0], "num.partitions", "4", STELE_SETTING_OF_START);
    sample_set_setting(&sample.of[1], "num.partitions", "1", STELE_SETTING_OF_DEFAULT);
    own->is_dynamic = true;
    expect("w:nodes.settings_differ");
    assert_string_equal(report.findings[0]->summary, "num.partitions is 4 on node 1 and not set on node 2");
    assert_fix(0, 0, "stele config set --cluster num.partitions=VALUE");
    own->origin = STELE_SETTING_OF_CLUSTER; /* node 2 has not applied the change yet */
    expect("");
    own->origin = STELE_SETTING_OF_START;
    sample_set_setting(&sample.of[0], "process.roles", "controller", STELE_SETTING_OF_START);
    expect("");
}

static void test_a_difference_names_the_files(void **state)
{
    struct stele_described_setting *rows[3];
    (void)state;
    for (int i = 0; i < 3; i++) {
        rows[i] = &sample.of[i].setting_rows[sample.of[i].settings.setting_count];
        sample_set_setting(&sample.of[i], "num.partitions", "4", STELE_SETTING_OF_START);
    }
    sample_set_setting(&sample.of[0], "process.roles", "controller", STELE_SETTING_OF_START);
    rows[0]->origin_detail = "from node 3";
    expect("");
    rows[1]->origin_detail = "from node 3";
    expect("w:nodes.settings_differ");
    assert_string_equal(report.findings[0]->summary, "num.partitions is 4 on node 3 and not set on node 2");
    rows[1]->ignored_value = "2";
    expect("w:nodes.settings_differ");
    assert_contains(report.findings[0]->cause, "set to 2 on node 2, 4 on node 3.");
}

static void test_an_ignored_setting(void **state)
{
    struct stele_described_setting *own = &sample.of[1].setting_rows[sample.of[1].settings.setting_count];
    (void)state;
    sample_set_setting(&sample.of[1], "log.flush.before.ack", "false", STELE_SETTING_OF_DEFAULT);
    expect("");
    own->ignored_value = "true";
    expect("w:nodes.setting_ignored@2");
    assert_contains(report.findings[0]->summary, "log.flush.before.ack=true, but false applies");
}

static void test_a_cordon_that_blocks_an_internal_topic(void **state)
{
    (void)state;
    sample.members[2].is_cordoned = true;
    expect("w:isr.cordon_blocks_internal_topic@3");
    sample_set_setting(&sample.of[2], "offsets.topic.replication.factor", "2", STELE_SETTING_OF_DEFAULT);
    expect("i:isr.cordon_blocks_internal_topic@3");
    assert_contains(report.findings[0]->summary, "transactional producer");
    assert_fix(0, 0, "stele node uncordon 3");
    sample_set_setting(&sample.of[2], "transaction.state.log.replication.factor", "2", STELE_SETTING_OF_DEFAULT);
    expect("");
}

static void test_an_internal_topic_that_needs_more_nodes(void **state)
{
    (void)state;
    sample_set_setting(&sample.of[0], "offsets.topic.replication.factor", "3", STELE_SETTING_OF_DEFAULT);
    expect("");
    sample_set_setting(&sample.of[1], "offsets.topic.replication.factor", "4", STELE_SETTING_OF_DEFAULT);
    expect("w:isr.internal_topic_needs_nodes");
    assert_fix(0, 0, "stele config set --cluster offsets.topic.replication.factor=-1");
    sample.of[1].setting_rows[0].value = "3";
    expect("");
    sample_set_setting(&sample.of[2], "process.roles", "controller", STELE_SETTING_OF_DEFAULT);
    expect("w:isr.internal_topic_needs_nodes");
    assert_contains(report.findings[0]->cause, "only 2 brokers");
    assert_fix(0, 0, "stele config set --cluster offsets.topic.replication.factor=2");
    sample.of[0].setting_rows[0].value = sample.of[1].setting_rows[0].value = "-1";
    expect("w:isr.internal_topic_needs_nodes");
    assert_fix(0, 0, "stele config set --cluster offsets.topic.replication.factor=2");
}

static void test_a_controller_that_reports_no_settings_is_no_broker(void **state)
{
    (void)state;
    sample_set_setting(&sample.of[0], "default.replication.factor", "-1", STELE_SETTING_OF_DEFAULT);
    expect("");
    sample.members[2].is_only_controller = true;
    expect("w:isr.default_factor_needs_nodes");
    sample_set_setting(&sample.of[0], "transaction.state.log.replication.factor", "-1", STELE_SETTING_OF_DEFAULT);
    expect("w:isr.default_factor_needs_nodes i:isr.internal_topic_needs_nodes");
    assert_fix(0, 0,
               "stele config set --cluster transaction.state.log.replication.factor=2 default.replication.factor=2");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(test_a_healthy_cluster_is_quiet),
        TEST(test_acls_that_are_not_enforced),
        TEST(test_no_node_responds),
        TEST(test_nodes_go_down),
        TEST(test_voters_that_run_but_do_not_vote),
        TEST(test_too_few_voters),
        TEST(test_node_states),
        TEST(test_release_0_3_is_checked_in_part),
        TEST(test_advertised_addresses),
        TEST(test_a_running_node_behind_a_wrong_address_is_not_down),
        TEST(test_a_stale_bootstrap_address),
        TEST(test_isr),
        TEST(test_an_internal_topic_that_needs_more_nodes),
        TEST(test_a_controller_that_reports_no_settings_is_no_broker),
        TEST(test_recent_losses),
        TEST(test_diverged_offsets),
        TEST(test_advice_for_a_single_node),
        TEST(test_cut_link),
        TEST(test_a_node_that_cannot_connect_out_is_named),
        TEST(test_a_dedicated_controller_that_cannot_connect),
        TEST(test_slow_link),
        TEST(test_a_node_that_most_do_not_reach_is_named),
        TEST(test_a_network_fault_that_also_hits_the_doctor),
        TEST(test_a_voter_that_was_not_tried),
        TEST(test_a_new_disk_of_a_voter_that_was_not_tried),
        TEST(test_hung_disk),
        TEST(test_slow_disk),
        TEST(test_bypassed_journal),
        TEST(test_kafka_before),
        TEST(test_few_internal_replicas),
        TEST(test_an_internal_topic_below_its_setting),
        TEST(test_settings_that_differ),
        TEST(test_a_difference_names_the_files),
        TEST(test_an_ignored_setting),
        TEST(test_a_cordon_that_blocks_an_internal_topic),
        TEST(test_full_and_offline_disks),
        TEST(test_retention_is_advised_only_if_it_deletes_a_segment),
        TEST(test_retention_for_a_disk_that_fills),
        TEST(test_a_tiered_topic_is_never_trimmed),
        TEST(test_a_disk_that_refuses_writes_with_free_bytes),
        TEST(test_a_denied_file_is_no_failing_disk),
        TEST(test_time_until_full),
        TEST(test_limits),
        TEST(test_saturated_shards),
        TEST(test_memory_budgets),
        TEST(test_the_memory_pool),
        TEST(test_clocks),
        TEST(test_tls),
        TEST(test_acls_for_groups),
        TEST(test_oauth_keys),
        TEST(test_token_names),
        TEST(test_groups_and_retention),
        TEST(test_groups_and_the_page_cache),
        TEST(test_share_groups_that_are_stuck),
        TEST(test_markers_are_not_unread_records),
        TEST(test_a_long_transaction),
        TEST(test_a_hanging_transaction),
        TEST(test_no_transaction_hangs_without_proof),
        TEST(test_a_transaction_that_cannot_finish),
        TEST(test_the_topic_of_transactions),
        TEST(test_each_stop_of_a_mirror),
        TEST(test_the_source_of_a_mirror),
        TEST(test_what_a_mirror_leaves_out),
        TEST(test_the_lag_of_a_mirror),
        TEST(test_a_promotion_that_waits),
        TEST(test_names_stay_text),
        TEST(test_every_cause_of_small_segments_is_named),
        TEST(test_segments_without_a_cause),
        TEST(test_segment_integrity),
        TEST(test_every_fix_is_about_the_first_subject),
        TEST(test_a_loss_is_explained_by_its_first_partition),
        TEST(test_full_disks_that_stop_groups),
        TEST(test_no_records_are_deleted_for_too_little_space),
        TEST(test_an_awaited_node_that_runs_without_peers),
        TEST(test_missing_files_are_no_corruption),
        TEST(test_a_partition_in_one_rack),
        TEST(test_a_follower_behind_a_damaged_leader_is_no_intact_copy),
        TEST(test_backup),
        TEST(test_another_writer),
        TEST(test_missing_objects),
        TEST(test_uploads),
        TEST(test_many_partitions_give_one_finding),
        TEST(test_each_allocation_may_fail),
        TEST(test_json),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
