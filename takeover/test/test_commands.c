/* What the takeover commands keep, and what they refuse. */
#include "storage/files/checkpoint.h"
#include "storage/files/compaction_file.h"
#include "storage/files/log_state.h"
#include "storage/files/manifest.h"
#include "takeover/file_settings.h"
#include "takeover/test/world.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CONFIG(type_, subject_, name_, value_)                                                                         \
    ((struct kraft_record){                                                                                            \
        .type = KRAFT_CONFIG, .number = (type_), .subject = (subject_), .name = (name_), .value = (value_)})

#define ONE_VOTER "{\"currentVoters\":[{\"voterId\":1}]}"
#define NO_EPOCH "{\"version\":0,\"brokerEpoch\":-1}"

static const struct stele_uuid orders = {{1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1}};

static struct stele_acl_binding deny(const char *host)
{
    return (struct stele_acl_binding){STELE_RESOURCE_TOPIC, "orders", STELE_PATTERN_LITERAL,
                                      "User:eve",           host,     STELE_OPERATION_READ,
                                      STELE_PERMISSION_DENY};
}

static struct stele_acl_binding deny_group(void)
{
    struct stele_acl_binding acl = deny("*");
    acl.principal = "Group:contractors";
    return acl;
}

static void run_ok(struct world *world, enum command command)
{
    if (!world_run(world, command))
        fail_msg("command %d failed:\n%s", (int)command, world->findings);
}

static struct world *planned(int version)
{
    struct world *world = world_new(version);
    run_ok(world, PLAN);
    return world;
}

/* Node 1 is taken over and the only voter, so that its directory is enough for a plan. */
static struct world *taken_over(int version)
{
    struct world *world = world_new(version);
    disk_put_text(world->disk, METADATA "/quorum-state", ONE_VOTER);
    world->plan_dirs = world->node.peers.count = 1;
    run_ok(world, PLAN);
    run_ok(world, APPLY);
    return world;
}

/* As a node leaves it in /b: orders-1 starts at offset 1, and its first segment ends at `end_offset`. */
static void write_manifest(struct world *world, int64_t end_offset, int32_t bytes)
{
    struct stele_layout_segment segments[] = {{.end_offset = end_offset, .bytes = bytes},
                                              {.base_offset = end_offset, .end_offset = end_offset}};
    struct stele_log_layout layout = {
        .high_watermark = end_offset, .end_offset = end_offset, .segment_count = 2, .segments = segments};
    struct stele_manifest_entry entries[] = {
        {.topic = "__cluster_metadata"},
        {.topic = "orders", .partition = 1, .topic_id = orders, .log_start_offset = 1, .layout = &layout}};
    struct stele_manifest manifest = {.mem = world->env.env.mem, .generation = 1, .entries = entries, .count = 2};
    struct stele_manifest_files files = {.first = 0};
    assert_ok(stele_manifest_write(&manifest, sim_disk_vfs(world->disk), "/b", &files));
}

static void record_damage(struct world *world, int64_t end_offset)
{
    struct stele_log_state state = STELE_LOG_STATE_NONE;
    assert_true(stele_log_state_add_damage(&state, 0, end_offset));
    assert_ok(stele_log_state_write(sim_disk_vfs(world->disk), "/b/orders-1", &state, true));
}

static void rename_file(struct world *world, const char *from, const char *to)
{
    struct stele_vfs *vfs = sim_disk_vfs(world->disk);
    assert_ok(vfs->ops->rename(vfs, from, to));
}

static void refused(struct world *world, enum command command, const char *text)
{
    world_assert_refused(world, command, text);
    world_free(world);
}

static void plan_refuses_hex(const char *hex, const char *text)
{
    struct world *world = world_new(KRAFT_4_4);
    world_add_hex(world, hex);
    refused(world, PLAN, text);
}

static void plan_refuses(struct kraft_record record, const char *text)
{
    struct world *world = world_new(KRAFT_4_4);
    world_add(world, record);
    refused(world, PLAN, text);
}

static void return_refuses(int version, struct stele_metadata_record record, const char *text)
{
    struct world *world = taken_over(version);
    world_change_stele(world, &record);
    refused(world, PLAN, text);
}

static void test_metadata_carries_over(void **state)
{
    (void)state;
    struct world *world = world_new(KRAFT_4_4);
    struct stele_image image;
    const struct stele_acl_binding acl = deny("192.0.2.0/24");
    world_add(world, (struct kraft_record){.type = KRAFT_ACL, .id = orders, .acl = acl});
    world_add(world, CONFIG(KRAFT_RESOURCE_TOPIC, "orders", "retention.ms", "5000"));
    world_add(world, CONFIG(KRAFT_RESOURCE_GROUP, "billing", "share.auto.offset.reset", "earliest"));
    world_add(world, CONFIG(KRAFT_RESOURCE_GROUP, "billing", "streams.num.standby.replicas", "1"));
    world_add_hex(world, "01050200000001" ORDERS_ID "030001010104ffffffff06050200000002"); /* no leader, ELR 2 */
    world_add_hex(world, "01170000");                                                      /* aborted: */
    world_add(world, CONFIG(KRAFT_RESOURCE_TOPIC, "orders", "retention.ms", "1"));
    world_add_hex(world, "01190000");
    world_add_hex(world, "01170000"); /* unfinished: */
    world_add_hex(world, "010900" ORDERS_ID "00");
    run_ok(world, PLAN);
    assert_non_null(strstr(world->findings, "L streams.num.standby.replicas of the group billing"));
    run_ok(world, APPLY);
    world_read_image(world, &image);
    const struct stele_image_topic *topic = stele_image_topic_of(&image, &orders);
    assert_non_null(topic);
    assert_string_equal(stele_image_setting(&topic->settings, "retention.ms")->value, "5000");
    assert_string_equal(stele_image_setting(&image.cluster, "min.insync.replicas")->value, "1");
    assert_true(stele_node_set_equal(&topic->partitions[0].state.elr, &(struct stele_node_set){{1, 2}, 2}));
    assert_true(stele_node_set_equal(&topic->partitions[1].state.elr, &(struct stele_node_set){{2}, 1}));
    assert_int_equal(topic->partitions[1].state.leader_epoch, 3);
    assert_string_equal(
        stele_image_setting(stele_image_settings_of(&image, STELE_SUBJECT_GROUP, "billing"), "share.auto.offset.reset")
            ->value,
        "earliest");
    assert_true(stele_image_topic_named(&image, "__consumer_offsets")->is_internal);
    assert_non_null(stele_security_acl(&image.security.tables, &acl));
    assert_int_equal(image.next_producer_id, 1000);
    assert_int_equal(image.voter_count, 3);
    stele_image_deinit(&image);
    world_free(world);
}

static void test_a_deleted_topic_loses_its_configs(void **state)
{
    (void)state;
    struct world *world = world_new(KRAFT_4_4);
    world_add(world, CONFIG(KRAFT_RESOURCE_TOPIC, "orders", "remote.storage.enable", "true"));
    world_add_hex(world, "010900" ORDERS_ID "00");
    world_add(world, (struct kraft_record){.type = KRAFT_TOPIC, .name = "orders", .id = {{9}}});
    run_ok(world, PLAN);
    run_ok(world, APPLY);
    assert_non_null(strstr(world->findings, "L /a/orders-0, which is no replica of this broker"));
    assert_false(disk_has(world->disk, "/a/orders-0"));
    world_free(world);
}

static void test_gaps_and_torn_tails(void **state)
{
    (void)state;
    struct world *world = planned(KRAFT_4_4);
    struct stele_vfs *vfs = sim_disk_vfs(world->disk);
    struct stele_compaction_file file;
    uint8_t bytes[256];
    const size_t whole = disk_read(world->disk, "/b/orders-1" SEGMENT_0, bytes, sizeof(bytes));
    memcpy(bytes + whole, bytes, 30);
    disk_put(world->disk, "/b/orders-1" SEGMENT_0, bytes, whole + 30);
    disk_put_text(world->disk, "/b/" STELE_HIGH_WATERMARK_FILE, "0\n1\norders 1 2\n");
    assert_ok(vfs->ops->unlink(vfs, "/b/" STELE_CLEAN_SHUTDOWN_FILE));
    run_ok(world, APPLY);
    assert_int_equal(disk_read(world->disk, "/b/orders-1" SEGMENT_0, bytes, sizeof(bytes)), whole);
    assert_true(disk_has(world->disk, "/b/orders-1/00000000000000000001.log"));
    assert_false(disk_has(world->disk, "/b/" STELE_CLEAN_SHUTDOWN_FILE));
    disk_assert_text(world->disk, "/b/" STELE_HIGH_WATERMARK_FILE, "0\n2\n__consumer_offsets 0 0\norders 1 1\n");
    assert_false(disk_has(world->disk, "/b/orders-1/" STELE_COMPACTION_FILE));
    assert_ok(stele_compaction_file_read(&world->env.env, "/a/orders-0", &file));
    assert_int_equal(file.state.gaps_below, 6);
    assert_non_null(stele_compaction_file_gap(&file, 0, 2, 5));
    stele_mem_free(world->env.env.mem, file.segments);
    world_free(world);
}

static void test_a_replica_that_is_behind_keeps_its_log(void **state)
{
    (void)state;
    struct world *world = world_new(KRAFT_4_4);
    struct stele_compaction_file file;
    struct stele_image image;
    world_add_hex(world, "01050000000000" ORDERS_ID "0100050200000002"); /* only node 2 is in the ISR of orders-0 */
    disk_put_text(world->disk, "/a/" STELE_HIGH_WATERMARK_FILE, "0\n1\norders 0 6\n");
    rename_file(world, "/a/" STELE_CLEAN_SHUTDOWN_FILE, "/marker");
    run_ok(world, PLAN);
    run_ok(world, APPLY);
    disk_assert_text(world->disk, "/a/" STELE_HIGH_WATERMARK_FILE, "0\n1\norders 0 0\n");
    assert_ok(stele_compaction_file_read(&world->env.env, "/a/orders-0", &file));
    assert_int_equal(file.state.gaps_below, 5);
    stele_mem_free(world->env.env.mem, file.segments);
    world_read_image(world, &image);
    assert_int_equal(stele_image_topic_of(&image, &orders)->partitions[0].state.unclean_epoch, 0);
    stele_image_deinit(&image);
    world_free(world);
}

static void test_a_complete_swap_replaces_its_segments(void **state)
{
    (void)state;
    struct world *world = planned(KRAFT_4_4);
    uint8_t swap[256], linked[256];
    world_append(world, "/a/orders-0" SEGMENT_0 ".swap", 5, "02", "02");
    world_append(world, "/a/orders-0/00000000000000000006.log", 6, "04", "04");
    disk_put_text(world->disk, "/a/orders-0/00000000000000000000.txnindex", "old");
    disk_put_text(world->disk, "/a/orders-0/00000000000000000000.txnindex.swap", "new");
    const size_t count = disk_read(world->disk, "/a/orders-0" SEGMENT_0 ".swap", swap, sizeof(swap));
    run_ok(world, APPLY);
    disk_assert_text(world->disk, "/a/orders-0/00000000000000000000.txnindex", "new");
    assert_int_equal(disk_read(world->disk, "/a/orders-0" SEGMENT_0, linked, sizeof(linked)), count);
    assert_memory_equal(linked, swap, count);
    assert_false(disk_has(world->disk, "/a/orders-0/00000000000000000005.log"));
    world_free(world);
}

static void test_omissions_need_consent(void **state)
{
    (void)state;
    struct world *world = world_new(KRAFT_4_4);
    world->keeps_all = true;
    disk_put_text(world->disk, "/a/" STELE_CLEANER_OFFSET_FILE, "0\n1\norders 0 5\n");
    run_ok(world, CHECK);
    run_ok(world, PLAN);
    world_append(world, "/b/__consumer_offsets-0" SEGMENT_0, 1, "000b000167", "0000"); /* a share group */
    world_assert_refused(world, CHECK, "1 of the above");
    world_assert_refused(world, APPLY, "1 of the above");
    assert_non_null(strstr(world->findings, "L the members of share groups"));
    world_add(world, (struct kraft_record){.type = KRAFT_TOPIC, .name = "__share_group_state", .id = {{9}}});
    world_assert_refused(world, PLAN, "add --leave-out");
    assert_non_null(strstr(world->findings, "L the positions of share groups"));
    world_free(world);
}

static void test_corruption_after_the_recovery_point_is_named(void **state)
{
    (void)state;
    struct world *world = planned(KRAFT_4_4);
    rename_file(world, "/b/" STELE_CLEAN_SHUTDOWN_FILE, "/marker");
    world_append(world, "/b/orders-1" SEGMENT_0, 1, "04", "04");
    assert_ok(sim_disk_flip(world->disk, "/b/orders-1" SEGMENT_0, 40, 1));
    run_ok(world, APPLY);
    assert_non_null(strstr(world->findings, "L the records of /b/orders-1 from offset 0 on"));
    world_free(world);
}

static void test_a_doubtful_clean_stop_does_not_count(void **state)
{
    (void)state;
    static const char *const files[][2] = {{"/b/" STELE_CLEAN_SHUTDOWN_FILE, "{\"version\":0,\"brokerEpoch\":70}"},
                                           {"/b/" STELE_RECOVERY_POINT_FILE, "0\n1\norders 1 2\n"},
                                           {"/b/orders-1/00000000000000000003.log", ""},
                                           {"/b/" STELE_CLEAN_SHUTDOWN_FILE, ""}};
    for (size_t i = 0; i < STELE_ARRAY_LEN(files); i++) {
        struct world *world = planned(KRAFT_4_4);
        disk_put_text(world->disk, files[i][0], files[i][1]);
        run_ok(world, APPLY);
        disk_assert_text(world->disk, "/b/" STELE_CLEAN_SHUTDOWN_FILE,
                         i < 3 ? NO_EPOCH : "{\"version\":0,\"brokerEpoch\":10}");
        world_free(world);
    }
}

static void test_a_controller_without_a_lock_is_noticed(void **state)
{
    (void)state;
    struct world *world = planned(KRAFT_3_3);
    world->is_written = true;
    world_assert_refused(world, APPLY, "is in use");
    run_ok(world, CHECK);
    refused(world, PLAN, "is running");
}

static void test_plan_refuses_metadata(void **state)
{
    (void)state;
    plan_refuses_hex("01630000", "unknown record");
    plan_refuses_hex("01020100", "unknown record");
    plan_refuses_hex("01020005", "malformed");
    plan_refuses_hex("0115000100", "ZooKeeper");
    plan_refuses_hex("01050000000000" ORDERS_ID "0104050200000003", "being reassigned");
    plan_refuses(CONFIG(KRAFT_RESOURCE_TOPIC, "orders", "remote.storage.enable", "true"), "remote storage");
    plan_refuses(CONFIG(KRAFT_RESOURCE_BROKER, "1", "listener.name.a.ssl.client.auth", "required"), "would drop");
    plan_refuses((struct kraft_record){.type = KRAFT_ACL, .acl = deny("192.0.2.0/99")}, "denies access");
    plan_refuses((struct kraft_record){.type = KRAFT_ACL, .acl = deny_group()}, "denies access");
    plan_refuses((struct kraft_record){.type = KRAFT_TOPIC, .name = "../x", .id = {{9}}}, "illegal name");
    refused(world_new(KRAFT_4_4 + 1), PLAN, "metadata.version is 34");
}

static void test_plan_refuses_directories(void **state)
{
    (void)state;
    struct world *world = world_new(KRAFT_4_4);
    world->is_running = true;
    world_assert_refused(world, PLAN, "is running");
    world->is_running = false;
    world->plan_dirs = 1;
    world_assert_refused(world, PLAN, "1 of 3 controllers");
    assert_ok(sim_disk_flip(world->disk, METADATA SEGMENT_0, 400, 1));
    world_assert_refused(world, PLAN, "is corrupt");
    world->plan_dirs = 2;
    disk_put_text(world->disk, "/two/meta.properties", "version=0\nbroker.id=2\n");
    refused(world, PLAN, "ZooKeeper");
}

static void test_apply_refuses(void **state)
{
    (void)state;
    struct world *world = planned(KRAFT_4_4);
    struct stele_vfs *vfs = sim_disk_vfs(world->disk);
    const struct stele_takeover_node node = world->node;
    struct stele_file *lock = NULL;
    assert_ok(vfs->ops->lock(vfs, "/b/.lock", &lock));
    world_assert_refused(world, APPLY, "is in use");
    vfs->ops->close(lock);
    world->plan[80] ^= 1;
    world_assert_refused(world, APPLY, "the plan is corrupt");
    world->plan[80] ^= 1;
    world->node.node_id = 2;
    world_assert_refused(world, APPLY, "belongs to node 1");
    world->node = node;
    world->node.peers.count = 2;
    world_assert_refused(world, APPLY, "3 controllers");
    world->node = node;
    world->node.dir_count = 1;
    world_assert_refused(world, APPLY, "orders-1 is missing");
    world->node = node;
    world->node.min_isr = 2;
    world_assert_refused(world, APPLY, "min.insync.replicas=2");
    world->node = node;
    world->node.dirs++;
    world->node.dir_count = 1;
    world_assert_refused(world, UNDO, "metadata.log.dir first");
    world->node = node;
    world->link = "/b/orders-1";
    world_assert_refused(world, APPLY, "symbolic link");
    world->link = NULL;
    world_assert_refused(world, GIVE_BACK, "the plan of the takeover");
    world_assert_refused(world, FINISH, "was not taken over");
    world_append(world, "/b/__consumer_offsets-0" SEGMENT_0, 1, "000100016700017400000000", "0063");
    world_assert_refused(world, APPLY, "unknown record at offset 1");
    assert_ok(sim_disk_flip(world->disk, "/b/orders-1" SEGMENT_0, 40, 1));
    world_assert_refused(world, APPLY, "corrupt at byte 0");
    world_add_hex(world, "01140000");
    world_assert_refused(world, APPLY, "the plan is stale");
    disk_put_text(world->disk, "/a/stele-takeover", "removing\n");
    refused(world, APPLY, "undo was interrupted");
}

static void test_undo_and_finish(void **state)
{
    (void)state;
    struct world *world = planned(KRAFT_4_4);
    const uint32_t kafka = world_digest(world, "/");
    world->declines = true;
    run_ok(world, APPLY);
    assert_int_equal(world_digest(world, "/"), kafka);
    world->declines = false;
    run_ok(world, APPLY);
    world_append(world, "/b/orders-1/00000000000000000001.log", 1, "05", "05");
    run_ok(world, APPLY); /* it must not build anew */
    run_ok(world, UNDO);
    assert_non_null(strstr(world->findings, "L 1 offset that was written to orders-1"));
    assert_int_equal(world_digest(world, "/"), kafka);
    run_ok(world, APPLY);
    run_ok(world, FINISH);
    assert_false(disk_has(world->disk, "/b/kafka-before"));
    world_assert_refused(world, APPLY, "finished");
    world->plan_dirs = 1;
    world_assert_refused(world, PLAN, "no unfinished takeover");
    refused(world, UNDO, "finished");
}

static struct stele_metadata_record partition_record(const struct stele_partition_state *partition)
{
    return stele_partition_record(STELE_METADATA_LEVEL, &orders, 0, partition);
}

static void test_return_refuses(void **state)
{
    (void)state;
    const struct stele_acl_binding range = deny("192.0.2.0/24"), group = deny_group();
    const uint8_t key[32] = {0};
    const struct stele_partition_state moving = {.replicas = {{1, 2}, 2}, .isr = {{1}, 1}, .adding = {{2}, 1}};
    const struct stele_partition_state elsewhere = {.replicas = {{1, 4}, 2}, .isr = {{1}, 1}};
    return_refuses(
        KRAFT_4_4,
        (struct stele_metadata_record){.kind = STELE_METADATA_SETTING,
                                       .u.setting = {STELE_SUBJECT_TOPIC, "orders", "flush.before.ack", "true"}},
        "cannot hold flush.before.ack");
    return_refuses(KRAFT_4_4, partition_record(&moving), "being reassigned");
    return_refuses(KRAFT_4_4, partition_record(&elsewhere), "node 4");
    return_refuses(
        KRAFT_4_4,
        (struct stele_metadata_record){
            .kind = STELE_METADATA_TIER,
            .u.tier = {.topic_id = partition_record(&moving).u.partition.topic_id, .version = 1, .is_tiered = true}},
        "is tiered");
    return_refuses(
        KRAFT_4_0,
        (struct stele_metadata_record){.kind = STELE_METADATA_ACL, .u.acl = {.acls = &range, .acl_count = 1}},
        "would not enforce");
    return_refuses(
        KRAFT_4_4,
        (struct stele_metadata_record){.kind = STELE_METADATA_ACL, .u.acl = {.acls = &group, .acl_count = 1}},
        "would not enforce the ACL of Group:contractors");
    return_refuses(
        KRAFT_3_3,
        (struct stele_metadata_record){.kind = STELE_METADATA_SCRAM,
                                       .u.scram = {"bob", STELE_SCRAM_SHA_256, 4096, key, 32, key, 32, key, 32, false}},
        "user delete bob");
}

static void test_return_refuses_a_mirror(void **state)
{
    (void)state;
    struct world *world = taken_over(KRAFT_4_4);
    world_change_stele(world, &(struct stele_metadata_record){.kind = STELE_METADATA_MIRROR,
                                                              .u.mirror = {.definition = {.name = "old",
                                                                                          .bootstrap = "kafka:9092",
                                                                                          .topics = "",
                                                                                          .groups = "",
                                                                                          .client_config = "",
                                                                                          .excluded_topics = "",
                                                                                          .excluded_groups = ""},
                                                                           .source_cluster_id = "other"}});
    refused(world, PLAN, "mirror");
}

static void test_return_needs_kafkas_controllers(void **state)
{
    (void)state;
    const struct stele_voter voter = {.node_id = 1, .directory_id = orders, .host = ""};
    struct world *world = planned(KRAFT_4_4);
    run_ok(world, APPLY);
    world_change_stele(world, &(struct stele_metadata_record){.kind = STELE_METADATA_VOTERS,
                                                              .u.voters = {.voters = &voter, .voter_count = 1}});
    world->plan_dirs = 1;
    refused(world, PLAN, "no quorum");
}

static void test_give_back_refuses(void **state)
{
    (void)state;
    struct world *world = taken_over(KRAFT_3_3);
    run_ok(world, PLAN);
    world->node.dir_count = 1;
    rename_file(world, "/b", "/failed");
    world_assert_refused(world, GIVE_BACK, "orders-1 is missing");
    rename_file(world, "/failed", "/b");
    world->node.dir_count = 2;
    disk_make_dir(world->disk, "/a/orders-1");
    world_assert_refused(world, GIVE_BACK, "in two log directories");
    rename_file(world, "/a/orders-1", "/other");
    write_manifest(world, 2, 1000);
    world_assert_refused(world, GIVE_BACK, "/b/orders-1 is damaged");
    write_manifest(world, 1, 1000); /* that segment is below the log start offset */
    record_damage(world, 2);
    world_assert_refused(world, GIVE_BACK, "/b/orders-1 is damaged");
    record_damage(world, 1);
    assert_ok(sim_disk_flip(world->disk, "/b/__consumer_offsets-0" SEGMENT_0, 40, 1));
    world_assert_refused(world, GIVE_BACK, "has a corrupt record");
    assert_null(strstr(world->findings, "/b/orders-1 is damaged"));
    world_free(world);
}

static void test_only_kafkas_group_configs_and_no_share_group_go_back(void **state)
{
    (void)state;
    const char *offsets = "/b/__consumer_offsets-0/00000000000000000001.log";
    static const char name[] = "share.isolation.level";
    struct world *world = world_new(KRAFT_4_4);
    world_add(world, CONFIG(KRAFT_RESOURCE_GROUP, "g", name, "read_committed"));
    disk_put_text(world->disk, METADATA "/quorum-state", ONE_VOTER);
    world->plan_dirs = world->node.peers.count = 1;
    run_ok(world, PLAN);
    run_ok(world, APPLY);
    run_ok(world, PLAN);
    bool has_config = false;
    for (size_t i = 0; i + sizeof(name) < world->plan_bytes; i++)
        has_config |= memcmp(world->plan + i, name, sizeof(name) - 1) == 0;
    assert_true(has_config);
    world_append(world, offsets, 1, "0003000167", "000000000001019b4e080000000000000001");
    world_assert_refused(world, GIVE_BACK, "the share group g:");
    world_change_stele(world, &(struct stele_metadata_record){
                                  .kind = STELE_METADATA_SETTING,
                                  .u.setting = {STELE_SUBJECT_GROUP, "g", "share.delivery.count.limit", "1"}});
    world_assert_refused(world, PLAN, "config unset --group g share.delivery.count.limit");
    world_change_stele(world, &(struct stele_metadata_record){
                                  .kind = STELE_METADATA_SETTING,
                                  .u.setting = {STELE_SUBJECT_GROUP, "a;b", "share.delivery.count.limit", "1"}});
    refused(world, PLAN, "config unset --group 'a;b' share.delivery.count.limit");
}

static bool contains(const uint8_t *bytes, size_t count, const char *text)
{
    for (size_t i = 0; i + strlen(text) <= count; i++) {
        if (memcmp(bytes + i, text, strlen(text)) == 0)
            return true;
    }
    return false;
}

/* Kafka had the share groups g and h. Stele has had a share group g too, and has deleted it. */
static void test_a_deleted_share_group_does_not_go_back(void **state)
{
    (void)state;
    const char *offsets = "/b/__consumer_offsets-0/00000000000000000001.log";
    struct world *world = taken_over(KRAFT_4_4);
    uint8_t bytes[1024];
    world_append(world, offsets, 1, "000b000167", "00006f6c642d67"); /* the values end in old-g and old-h */
    world_append(world, offsets, 2, "000b000168", "00006f6c642d68");
    world_append(world, offsets, 3, "0003000167", "000000000001019b4e080000000000000001");
    world_append(world, offsets, 4, "0003000167", NULL);
    world_append(world, offsets, 5, "000b000167", "00006e65772d67"); /* new-g, as after an earlier give-back */
    run_ok(world, PLAN);
    run_ok(world, GIVE_BACK);
    assert_non_null(strstr(world->findings, "N Kafka's earlier share or streams group g does not return"));
    const size_t count = disk_read(world->disk, offsets, bytes, sizeof(bytes));
    assert_false(contains(bytes, count, "old-g"));
    assert_true(contains(bytes, count, "old-h") && contains(bytes, count, "new-g"));
    disk_put_text(world->disk, METADATA "/quorum-state", ONE_VOTER);
    run_ok(world, PLAN);
    run_ok(world, APPLY); /* which reads every record */
    world_free(world);
}

static void test_give_back(void **state)
{
    (void)state;
    struct world *world = taken_over(KRAFT_3_3);
    char snapshot[128];
    const char *offsets = "/b/__consumer_offsets-0/00000000000000000001.log";
    const struct stele_metadata_record ids = {.kind = STELE_METADATA_PRODUCER_IDS, .u.producer_ids = {5000}};
    uint8_t bytes[256], expected[256];
    world_append(world, offsets, 1, "000100016700017400000000", "00040000000000000009ffffffff01000000000000000200");
    world_append(world, "/expected", 1, "000100016700017400000000", "00030000000000000009ffffffff00000000000000000002");
    run_ok(world, PLAN);
    world_change_stele(world, &ids);
    world_assert_refused(world, GIVE_BACK, "the plan is stale");
    run_ok(world, PLAN);
    rename_file(world, "/b/" STELE_CLEAN_SHUTDOWN_FILE, "/marker");
    world_assert_refused(world, GIVE_BACK, "did not stop cleanly");
    rename_file(world, "/marker", "/b/" STELE_CLEAN_SHUTDOWN_FILE);
    write_manifest(world, 1, 61);
    disk_put_text(world->disk, "/b/" STELE_LOG_START_FILE, "0\n1\norders 1 9\n");
    run_ok(world, GIVE_BACK);
    disk_assert_text(world->disk, "/b/" STELE_LOG_START_FILE, "0\n1\norders 1 1\n");
    assert_false(disk_has(world->disk, "/b/" STELE_MANIFEST_FILE) ||
                 disk_has(world->disk, "/b/" STELE_MANIFEST_COPY_FILE));
    (void)snprintf(snapshot, sizeof(snapshot), METADATA "/%020lld-0000000002.checkpoint",
                   (long long)world->metadata_end + 2); /* where Stele's metadata ended */
    assert_true(disk_has(world->disk, snapshot));
    const size_t count = disk_read(world->disk, "/expected", expected, sizeof(expected));
    assert_int_equal(disk_read(world->disk, offsets, bytes, sizeof(bytes)), count);
    assert_memory_equal(bytes, expected, count);
    disk_assert_text(world->disk, "/b/" STELE_CLEAN_SHUTDOWN_FILE, "{\"version\":0,\"brokerEpoch\":7}");
    assert_false(disk_has(world->disk, "/a/kafka-before") || disk_has(world->disk, "/a/orders-0/stele-compaction"));

    disk_put_text(world->disk, METADATA "/quorum-state", ONE_VOTER);
    run_ok(world, PLAN);
    assert_non_null(strstr(world->findings, "partitions: 3"));
    assert_non_null(strstr(world->findings, "the next producer id is 5000"));
    world_free(world);
}

static void test_foreign_files_are_refused(void **state)
{
    (void)state;
    static const char *const paths[] = {"/b", METADATA, "/b/orders-1", ("/b/orders-1" SEGMENT_0)};
    struct world *world = planned(KRAFT_4_4);
    for (size_t i = 0; i < STELE_ARRAY_LEN(paths); i++) {
        world->foreign = paths[i];
        world_assert_refused(world, APPLY, paths[i]);
    }
    disk_make_dir(world->disk, "/b/lost+found");
    world->foreign = "/b/lost+found";
    run_ok(world, APPLY);
    world_free(world);

    world = taken_over(KRAFT_4_4);
    run_ok(world, PLAN);
    world->foreign = "/b/orders-1";
    world_assert_refused(world, GIVE_BACK, "chown");
    refused(world, UNDO, "chown");
}

static void test_every_directory_must_be_named(void **state)
{
    (void)state;
    struct world *world = taken_over(KRAFT_4_4);
    run_ok(world, PLAN);
    world->node.dir_count = 1;
    world_assert_refused(world, UNDO, "name all of /a,/b");
    world_assert_refused(world, GIVE_BACK, "name all of /a,/b");
    world_assert_refused(world, FINISH, "name all of /a,/b");
    rename_file(world, "/b", "/failed");
    run_ok(world, FINISH);
    world_free(world);
}

static void test_refusals_name_the_way_out(void **state)
{
    (void)state;
    struct world *world = planned(KRAFT_4_4);
    disk_put_text(world->disk, "/b/" STELE_LOG_START_FILE, "garbage\n");
    world_assert_refused(world, APPLY, "is corrupt: delete it. Deleted records");
    disk_put_text(world->disk, METADATA "/quorum-state", "");
    world_assert_refused(world, PLAN, "lists no controllers");
    assert_null(strstr(world->findings, "\nR "));
    world_free(world);
}

/* Its last character has bits that no UUID has. Kafka ignores them, and examples in wide use set this id. */
#define ODD_ID "MkU3OEVBNTcwNTJENDM2Qk"

static struct stele_meta_properties identity_of(struct world *world, const char *path)
{
    struct stele_meta_properties identity;
    struct stele_error error;
    uint8_t bytes[256];
    const size_t count = disk_read(world->disk, path, bytes, sizeof(bytes));
    assert_ok(stele_meta_properties_parse((const char *)bytes, count, &identity, &error));
    return identity;
}

static void test_a_cluster_id_that_is_no_uuid(void **state)
{
    (void)state;
    static const char *dirs[] = {"/a", "/b", "/added"};
    struct world *world = world_new(KRAFT_4_4);
    struct stele_image image;
    struct stele_uuid uuid;
    disk_put_text(world->disk, "/a/meta.properties", "version=1\nnode.id=1\ncluster.id=" ODD_ID "\n");
    disk_put_text(world->disk, "/b/meta.properties", "version=1\nnode.id=1\ncluster.id=" ODD_ID "\n");
    disk_put_text(world->disk, METADATA "/quorum-state", ONE_VOTER);
    world->plan_dirs = world->node.peers.count = 1;
    run_ok(world, PLAN);
    assert_non_null(strstr(world->findings, "N every server.properties needs advertised.cluster.id=" ODD_ID));
    world_assert_refused(world, APPLY, "set advertised.cluster.id=" ODD_ID);
    world->node.advertised_id = ODD_ID;
    run_ok(world, APPLY);
    const struct stele_meta_properties own = identity_of(world, "/b/meta.properties");
    assert_ok(stele_uuid_parse(own.cluster_id, strlen(own.cluster_id), &uuid));
    world_read_image(world, &image);
    assert_string_equal(image.cluster_id, own.cluster_id);
    stele_image_deinit(&image);

    disk_make_dir(world->disk, "/added");
    assert_ok(stele_meta_properties_write(sim_disk_vfs(world->disk), "/added", &own, 0));
    disk_put_text(world->disk, "/added/" STELE_CLEAN_SHUTDOWN_FILE, NO_EPOCH);
    rename_file(world, "/b/orders-1", "/added/orders-1");
    world->node.dirs = dirs;
    world->node.dir_count = 3;
    world->node.advertised_id = ""; /* as in Kafka's own file */
    run_ok(world, PLAN);
    run_ok(world, GIVE_BACK);
    assert_non_null(strstr(world->findings, "N Kafka had no replicas in /added"));
    assert_null(strstr(world->findings, "no replicas in /b"));
    const struct stele_meta_properties first = identity_of(world, "/a/meta.properties"),
                                       added = identity_of(world, "/added/meta.properties");
    assert_string_equal(first.cluster_id, ODD_ID);
    assert_string_equal(added.cluster_id, ODD_ID);
    world_free(world);
}

static struct stele_metadata_record setting(int32_t scope, const char *name, const char *value)
{
    return (struct stele_metadata_record){
        .kind = STELE_METADATA_SETTING,
        .u.setting = {scope, scope == STELE_SUBJECT_TOPIC ? "orders" : "", name, value}};
}

/* Node 1 is the only voter, and nodes 2 and 3 are only brokers. */
static struct world *with_one_voter(int version)
{
    struct world *world = world_new(version);
    disk_put_text(world->disk, METADATA "/quorum-state", ONE_VOTER);
    world->plan_dirs = world->node.peers.count = 1;
    return world;
}

static void test_only_kafkas_names_and_values_go_back(void **state)
{
    (void)state;
    static const char *const rows[][3] = {{"log.retention.hours", "8760", "first set log.retention.ms"},
                                          {"log.roll.hours", "1", "first set log.roll.ms"},
                                          {"log.retention.ms", "0", "at least 1"},
                                          {"log.segment.bytes", "1048575", "1048576"},
                                          {"log.cleaner.threads", "64", "depend on Kafka's file"},
                                          {"max.connections.per.ip", "0", "with overrides"},
                                          {"leader.replication.throttled.replicas", "*", "no such dynamic config"}};
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows); i++)
        return_refuses(KRAFT_3_8, setting(STELE_SUBJECT_CLUSTER, rows[i][0], rows[i][1]), rows[i][2]);
    struct world *world = with_one_voter(KRAFT_4_4);
    world_add(world, CONFIG(KRAFT_RESOURCE_TOPIC, "orders", "compression.gzip.level", "1"));
    run_ok(world, PLAN);
    run_ok(world, APPLY);
    struct stele_metadata_record change = setting(STELE_SUBJECT_CLUSTER, "log.retention.ms", "31536000000");
    world_change_stele(world, &change);
    run_ok(world, PLAN);
    run_ok(world, CHECK);
    assert_true(contains(world->plan, world->plan_bytes, "31536000000"));
    change = setting(STELE_SUBJECT_TOPIC, "compression.gzip.level", "0");
    world_change_stele(world, &change);
    refused(world, PLAN, "unset --topic orders compression.gzip.level");
}

static void test_a_config_that_kafka_ignores_stays_without_effect(void **state)
{
    (void)state;
    struct world *world = world_new(KRAFT_4_4);
    struct stele_image image;
    world_add(world, CONFIG(KRAFT_RESOURCE_BROKER, "", "log.retention.hours", "1"));
    run_ok(world, PLAN);
    run_ok(world, APPLY);
    world_read_image(world, &image);
    assert_null(stele_image_setting(&image.cluster, "log.retention.hours"));
    stele_image_deinit(&image);
    world_free(world);
}

static void test_acls_need_an_authorizer(void **state)
{
    (void)state;
    struct world *world = world_new(KRAFT_4_4);
    world_add(world, (struct kraft_record){.type = KRAFT_ACL, .id = orders, .acl = deny("*")});
    run_ok(world, PLAN);
    world->node.ignores_acls = true;
    run_ok(world, APPLY); /* with --leave-out */
    assert_non_null(strstr(world->findings, "L the enforcement of all ACLs on node 1"));
    world_free(world);
}

static void test_the_brokers_defaults_carry_over(void **state)
{
    (void)state;
    struct world *world = with_one_voter(KRAFT_4_4);
    struct stele_image image;
    assert_string_equal(stele_takeover_default_name(0), "default.replication.factor");
    world->node.defaults[0] = 2;
    world->declines = true;
    run_ok(world, PLAN);
    assert_non_null(strstr(world->findings, "N Stele takes num.partitions"));
    run_ok(world, APPLY);
    assert_non_null(strstr(world->findings, "N default.replication.factor=2 of this broker is not in the plan"));
    world->declines = false;
    world->plan_configs = 1;
    run_ok(world, PLAN);
    run_ok(world, APPLY);
    world_read_image(world, &image);
    assert_non_null(stele_image_setting(&image.cluster, "default.replication.factor"));
    assert_string_equal(stele_image_setting(&image.cluster, "default.replication.factor")->value, "2");
    assert_string_equal(stele_image_setting(&image.cluster, "offsets.topic.replication.factor")->value, "3");
    stele_image_deinit(&image);
    run_ok(world, PLAN);
    assert_false(contains(world->plan, world->plan_bytes, "replication.factor"));
    world_free(world);
}

/* Turns the plan into one of release 0.6. */
static void age_plan(struct world *world)
{
    struct stele_takeover run;
    struct takeover_plan plan;
    stele_takeover_init(&run, &world->env.env, &(struct stele_takeover_host){.arg = NULL});
    assert_true(
        stele_takeover_plan_decode(&run, (struct stele_takeover_bytes){world->plan, world->plan_bytes}, &plan, NULL));
    plan.is_of_0_6 = true;
    const struct stele_takeover_bytes file = stele_takeover_plan_encode(&run, &plan);
    memcpy(world->plan, file.bytes, file.count);
    world->plan_bytes = file.count;
    stele_takeover_deinit(&run);
}

static void test_an_allow_that_matches_nobody_closes_its_resource(void **state)
{
    (void)state;
    struct stele_acl_binding acls[] = {deny("payroll.example"), deny_group(), deny("192.0.2.0/24")};
    for (size_t i = 0; i < STELE_ARRAY_LEN(acls); i++)
        acls[i].permission = STELE_PERMISSION_ALLOW;
    for (int is_of_0_6 = 0; is_of_0_6 < 2; is_of_0_6++) {
        struct world *world = with_one_voter(KRAFT_4_4);
        struct stele_image image;
        world->keeps_all = true;
        disk_put_text(world->disk, "/a/" STELE_CLEANER_OFFSET_FILE, "0\n1\norders 0 5\n");
        world_add(world, (struct kraft_record){.type = KRAFT_ACL, .id = {{1}}, .acl = acls[0]});
        world_add(world, (struct kraft_record){.type = KRAFT_ACL, .id = {{2}}, .acl = acls[1]});
        run_ok(world, PLAN);
        if (is_of_0_6)
            age_plan(world);
        run_ok(world, APPLY);
        world_read_image(world, &image);
        assert_int_equal(image.security.tables.acls.count, is_of_0_6 ? 0 : 2);
        stele_image_deinit(&image);
        run_ok(world, PLAN);
        assert_true(contains(world->plan, world->plan_bytes, "payroll.example") &&
                    contains(world->plan, world->plan_bytes, "Group:contractors"));
        world_free(world);
    }
    struct world *world = world_new(KRAFT_4_0);
    world_add(world, (struct kraft_record){.type = KRAFT_ACL, .acl = acls[2]});
    refused(world, PLAN, "would let that range in");
}

static void test_a_running_broker_is_checked(void **state)
{
    (void)state;
    struct world *world = world_new(KRAFT_3_3);
    struct stele_vfs *vfs = sim_disk_vfs(world->disk);
    struct stele_file *lock = NULL;
    uint8_t old[64];
    world->is_running = world->is_written = true;
    assert_ok(vfs->ops->lock(vfs, "/b/.lock", &lock));
    rename_file(world, "/b/" STELE_CLEAN_SHUTDOWN_FILE, "/marker");
    const uint32_t before = world_digest(world, "/");
    run_ok(world, REHEARSE);
    assert_non_null(strstr(world->findings, "K replicas: 3"));
    assert_int_equal(world_digest(world, "/"), before);
    world->link = "/b/orders-1";
    world_assert_refused(world, REHEARSE, "symbolic link");
    world->link = NULL;
    /* One record of format v1, after the recovery point. */
    disk_put(
        world->disk, "/b/orders-1" SEGMENT_0, old,
        stele_test_hex("0000000000000000000000171234567801000000000000000001ffffffff000000016f", old, sizeof(old)));
    world_assert_refused(world, REHEARSE, "orders-1" SEGMENT_0 " has records in a format before");
    world_assert_refused(world, CHECK, "orders-1" SEGMENT_0 " has records in a format before");
    vfs->ops->close(lock);
    world_free(world);
}

static void test_a_broker_that_once_used_zookeeper(void **state)
{
    (void)state;
    static const char identity[] = "#\nbroker.id=1\nversion=0\ncluster.id=5L6g3nShT-eMCtK--X86sw\n";
    struct world *world = with_one_voter(KRAFT_3_8);
    disk_put_text(world->disk, "/a/meta.properties", identity);
    disk_put_text(world->disk, "/b/meta.properties", identity);
    world_add_hex(world, "0115000300"); /* the migration is finished */
    run_ok(world, PLAN);
    run_ok(world, APPLY);
    assert_int_equal(identity_of(world, "/b/meta.properties").node_id, 1);
    run_ok(world, PLAN);
    run_ok(world, GIVE_BACK);
    disk_assert_text(world->disk, "/b/meta.properties", identity);
    world_free(world);
}

/* Kafka's containers format a directory without meta.properties at each start. */
static void test_an_interruption_leaves_nothing_to_format(void **state)
{
    (void)state;
    struct world *world = planned(KRAFT_4_4);
    struct sim_disk *start = world->disk;
    sim_disk_commit_names(start);
    for (int64_t operation = 1; !disk_has(world->disk, "/a/kafka-before/orders-0"); operation++) {
        if (world->disk != start)
            sim_disk_free(world->disk);
        world->disk = sim_disk_copy(start);
        sim_disk_arm(world->disk, operation, &(struct sim_disk_fault){.err = STELE_IO, .is_crash = true});
        (void)world_run(world, APPLY);
        sim_disk_crash(world->disk, SIM_DISK_KILL);
        assert_true(disk_has(world->disk, "/a/meta.properties"));
    }
    sim_disk_free(start);
    /* As after an interruption of release 0.6, and a start of Kafka. */
    disk_put_text(world->disk, "/a/meta.properties", "version=1\nnode.id=1\ncluster.id=formatted\n");
    disk_make_dir(world->disk, "/a/orders-0");
    world_assert_refused(world, APPLY, "Kafka has created /a/orders-0");
    world_assert_refused(world, UNDO, "Kafka has created /a/orders-0");
    rename_file(world, "/a/orders-0", "/new");
    run_ok(world, APPLY);
    assert_string_equal(identity_of(world, "/a/kafka-before/meta.properties").cluster_id, "5L6g3nShT-eMCtK--X86sw");
    world_free(world);
}

/* Kills the command at each file operation, with and without a loss of power, and then runs `next`. */
static void kill_everywhere(struct world *world, enum command command, enum command next)
{
    struct sim_disk *start = world->disk;
    sim_disk_commit_names(start);
    const uint32_t before = world_digest(world, "/");
    world->disk = sim_disk_copy(start);
    run_ok(world, command);
    const uint32_t complete = world_digest(world, "/"), expected = next == command ? complete : before;
    bool has_struck = true;
    for (int64_t round = 2; has_struck; round += stele_test_stride(1)) {
        sim_disk_free(world->disk);
        world->disk = sim_disk_copy(start);
        sim_disk_seed(world->disk, (uint64_t)round);
        sim_disk_arm(world->disk, round / 2, &(struct sim_disk_fault){.err = STELE_IO, .is_crash = true});
        (void)world_run(world, command);
        has_struck = sim_disk_has_struck(world->disk);
        sim_disk_crash(world->disk, round % 2 == 0 ? SIM_DISK_KILL : SIM_DISK_ADVERSARIAL);
        if (!world_run(world, next) || world_digest(world, "/") != expected)
            fail_msg("wrong files after a kill of command %d in round %lld:\n%s", (int)command, (long long)round,
                     world->findings);
    }
    sim_disk_free(start);
    world_free(world);
}

static void test_apply_is_killed(void **state)
{
    (void)state;
    kill_everywhere(planned(KRAFT_4_4), APPLY, APPLY);
    kill_everywhere(planned(KRAFT_4_4), APPLY, UNDO);
}

static void test_give_back_is_killed(void **state)
{
    (void)state;
    struct world *world = taken_over(KRAFT_3_3);
    write_manifest(world, 1, 61);
    run_ok(world, PLAN);
    kill_everywhere(world, GIVE_BACK, GIVE_BACK);

    world = taken_over(KRAFT_4_4); /* and then it got new disks */
    run_ok(world, PLAN);
    run_ok(world, FINISH);
    kill_everywhere(world, GIVE_BACK, GIVE_BACK);
}

static void test_undo_and_finish_are_killed(void **state)
{
    (void)state;
    kill_everywhere(taken_over(KRAFT_4_4), UNDO, UNDO);
    kill_everywhere(taken_over(KRAFT_4_4), FINISH, FINISH);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_metadata_carries_over),
        cmocka_unit_test(test_a_deleted_topic_loses_its_configs),
        cmocka_unit_test(test_gaps_and_torn_tails),
        cmocka_unit_test(test_a_replica_that_is_behind_keeps_its_log),
        cmocka_unit_test(test_a_complete_swap_replaces_its_segments),
        cmocka_unit_test(test_omissions_need_consent),
        cmocka_unit_test(test_corruption_after_the_recovery_point_is_named),
        cmocka_unit_test(test_a_doubtful_clean_stop_does_not_count),
        cmocka_unit_test(test_a_controller_without_a_lock_is_noticed),
        cmocka_unit_test(test_plan_refuses_metadata),
        cmocka_unit_test(test_plan_refuses_directories),
        cmocka_unit_test(test_apply_refuses),
        cmocka_unit_test(test_undo_and_finish),
        cmocka_unit_test(test_return_refuses),
        cmocka_unit_test(test_return_refuses_a_mirror),
        cmocka_unit_test(test_return_needs_kafkas_controllers),
        cmocka_unit_test(test_give_back_refuses),
        cmocka_unit_test(test_give_back),
        cmocka_unit_test(test_a_deleted_share_group_does_not_go_back),
        cmocka_unit_test(test_only_kafkas_group_configs_and_no_share_group_go_back),
        cmocka_unit_test(test_foreign_files_are_refused),
        cmocka_unit_test(test_every_directory_must_be_named),
        cmocka_unit_test(test_refusals_name_the_way_out),
        cmocka_unit_test(test_a_cluster_id_that_is_no_uuid),
        cmocka_unit_test(test_only_kafkas_names_and_values_go_back),
        cmocka_unit_test(test_a_config_that_kafka_ignores_stays_without_effect),
        cmocka_unit_test(test_acls_need_an_authorizer),
        cmocka_unit_test(test_the_brokers_defaults_carry_over),
        cmocka_unit_test(test_an_allow_that_matches_nobody_closes_its_resource),
        cmocka_unit_test(test_a_running_broker_is_checked),
        cmocka_unit_test(test_a_broker_that_once_used_zookeeper),
        cmocka_unit_test(test_an_interruption_leaves_nothing_to_format),
        cmocka_unit_test(test_apply_is_killed),
        cmocka_unit_test(test_give_back_is_killed),
        cmocka_unit_test(test_undo_and_finish_are_killed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
