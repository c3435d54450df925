/* The admin calls on a backup: what they send, and what becomes of the responses. */
#include "client/test/peer.h"

#include "base/bucket.h"

#include <string.h>

struct script {
    struct stele_describe_backup_response described;
    struct stele_tier_status tier;
    struct stele_described_log log;
    enum stele_backup_action action; /* of the last AlterBackup */
    enum stele_err err;
    int alter_count;
    bool loses_first;
};

struct world {
    struct peer peer;
    struct script script;
    struct stele_client *client;
};

static void respond(struct peer *peer, const struct stele_request *request, struct stele_response *response)
{
    struct script *script = peer->admin_arg;
    if (request->header.api == STELE_API_DESCRIBE_BACKUP) {
        response->body.describe_backup = script->described;
    } else if (request->header.api == STELE_API_DESCRIBE_LOG) {
        script->log = (struct stele_described_log){
            .message = "", .topic_id = peer->topic_id, .directory = "", .tiers = &script->tier, .tier_count = 1};
        response->body.describe_log = (struct stele_describe_log_response){.logs = &script->log, .log_count = 1};
    } else {
        assert_int_equal(request->header.api, STELE_API_ALTER_BACKUP);
        script->action = request->body.alter_backup.action;
        peer->loses_response = ++script->alter_count == 1 && script->loses_first;
        response->body.alter_backup = (struct stele_alter_backup_response){
            .err = script->err, .message = script->err != STELE_OK ? "no backup" : "", .metadata_offset = 77};
    }
}

static int set_up(void **state)
{
    static struct world world;
    peer_init(&world.peer);
    world.script = (struct script){
        .described = {
            .message = "", .cluster_id = "c1", .url = "file:///b", .endpoint = "", .region = "", .failure = ""}};
    world.peer.admin = respond;
    world.peer.admin_arg = &world.script;
    world.client = peer_client(&world.peer, NULL);
    *state = &world;
    return 0;
}

static int tear_down(void **state)
{
    struct world *world = *state;
    stele_client_free(world->client);
    peer_deinit(&world->peer);
    return 0;
}

static void an_older_node_is_the_sole_writer_under_its_cluster_id(void **state)
{
    struct world *world = *state;
    struct stele_backup_description *backup = NULL;
    assert_int_equal(stele_backup_describe(world->client, &backup).code, 0);
    assert_string_equal(backup->bucket_id, "c1");
    assert_string_equal(backup->writer_state, "sole");
    assert_true(backup->other_writer_ms == -1 && backup->history_ms == 0 && backup->oldest_ms == -1);
    stele_backup_description_free(backup);
}

static void the_writer_and_the_history_are_described(void **state)
{
    static const char *const names[] = {"sole", "unclaimed", "contested", "stopped"};
    struct world *world = *state;
    struct stele_describe_backup_response *described = &world->script.described;
    described->bucket_id = "fork";
    described->other_writer_ms = 5;
    described->history_ms = 6;
    described->oldest_ms = 7;
    for (size_t i = 0; i < STELE_ARRAY_LEN(names); i++) {
        struct stele_backup_description *backup = NULL;
        described->writer_state = (enum stele_writer_state)i;
        assert_int_equal(stele_backup_describe(world->client, &backup).code, 0);
        assert_string_equal(backup->bucket_id, "fork");
        assert_string_equal(backup->writer_state, names[i]);
        assert_true(backup->other_writer_ms == 5 && backup->history_ms == 6 && backup->oldest_ms == 7);
        stele_backup_description_free(backup);
    }
}

static void missing_objects_are_described(void **state)
{
    struct world *world = *state;
    struct stele_log_descriptions *logs = NULL;
    world->script.tier = (struct stele_tier_status){
        .cause = STELE_BUCKET_NO_OBJECT, .message = "gone", .lost_offset = 10, .lost_end_offset = 20};
    assert_int_equal(stele_topic_logs(world->client, world->peer.topic, 0, 0, &logs).code, 0);
    const struct stele_tier_description *tier = logs->logs[0]->tier;
    assert_true(tier->lost_offset == 10 && tier->lost_end_offset == 20);
    assert_string_equal(tier->cause, "no_object");
    stele_log_descriptions_free(logs);
}

static void only_uploads_and_checks_are_sent_again(void **state)
{
    static const struct {
        enum stele_backup_change change;
        enum stele_backup_action action;
        int count;
    } cases[] = {{STELE_ALTER_BACKUP_UPLOAD, STELE_BACKUP_UPLOAD, 2},
                 {STELE_ALTER_BACKUP_CHECK, STELE_BACKUP_CHECK, 2},
                 {STELE_ALTER_BACKUP_OTHER_WRITER_GONE, STELE_BACKUP_OTHER_WRITER_GONE, 1},
                 {STELE_ALTER_BACKUP_NEW_IDENTITY, STELE_BACKUP_NEW_IDENTITY, 1}};
    struct world *world = *state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(cases); i++) {
        int64_t offset = -1;
        world->script = (struct script){.loses_first = true};
        const struct stele_result result = stele_backup_alter(world->client, cases[i].change, &offset);
        assert_int_equal(world->script.action, cases[i].action);
        assert_int_equal(world->script.alter_count, cases[i].count);
        assert_int_equal(result.code == 0, cases[i].count == 2);
        assert_true(offset == (result.code == 0 ? 77 : -1));
    }
}

static void a_refusal_and_an_unknown_change_are_errors(void **state)
{
    struct world *world = *state;
    assert_int_equal(stele_backup_alter(world->client, STELE_ALTER_BACKUP_UPLOAD, NULL).code, 0);
    world->script.err = STELE_INVALID_CONFIG;
    const struct stele_result result = stele_backup_alter(world->client, STELE_ALTER_BACKUP_UPLOAD, NULL);
    assert_int_equal(result.code, STELE_INVALID_CONFIG);
    assert_string_equal(result.text, "no backup");
    /* NOLINTNEXTLINE(clang-analyzer-optin.core.EnumCastOutOfRange) */
    assert_int_equal(stele_backup_alter(world->client, (enum stele_backup_change)4, NULL).code, STELE_INVALID_ARGUMENT);
    assert_int_equal(world->script.alter_count, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(an_older_node_is_the_sole_writer_under_its_cluster_id, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_writer_and_the_history_are_described, set_up, tear_down),
        cmocka_unit_test_setup_teardown(missing_objects_are_described, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_uploads_and_checks_are_sent_again, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_refusal_and_an_unknown_change_are_errors, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
