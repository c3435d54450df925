#include "base/err.h"
#include "base/test/support.h"

/* Release 0.3.0 prints these as the "error" of a partition with -o json, so scripts may compare them. */
static void test_texts_in_json(void **state)
{
    static const struct {
        enum stele_err err;
        const char *text;
    } released[] = {
        {STELE_UNKNOWN_TOPIC_OR_PARTITION, "this node does not hold that topic or partition"},
        {STELE_LEADER_NOT_AVAILABLE, "the partition has no leader at the moment"},
        {STELE_NOT_LEADER_OR_FOLLOWER, "this node does not lead the partition"},
        {STELE_REQUEST_TIMED_OUT, "the request timed out"},
        {STELE_BROKER_NOT_AVAILABLE, "the node is starting or stopping"},
        {STELE_REPLICA_NOT_AVAILABLE, "the replica is not there to be read from"},
        {STELE_INVALID_REPLICATION_FACTOR, "the replication factor is not legal"},
        {STELE_INVALID_REPLICA_ASSIGNMENT, "the assignment of replicas is not legal"},
        {STELE_NOT_CONTROLLER, "this node is not the active controller"},
        {STELE_KAFKA_STORAGE_ERROR, "the partition's storage is unusable"},
        {STELE_LOG_DIR_NOT_FOUND, "the node has no such log directory"},
        {STELE_FENCED_LEADER_EPOCH, "the request carries an older leader epoch"},
        {STELE_UNKNOWN_LEADER_EPOCH, "the request carries a newer leader epoch than this node knows"},
        {STELE_OFFSET_NOT_AVAILABLE, "the leader is new and does not know yet how far the log is committed"},
        {STELE_PREFERRED_LEADER_NOT_AVAILABLE, "the preferred leader is not in sync or not there"},
        {STELE_ELIGIBLE_LEADERS_NOT_AVAILABLE, "no replica that may lead is there"},
        {STELE_ELECTION_NOT_NEEDED, "the partition has that leader already"},
        {STELE_NO_REASSIGNMENT_IN_PROGRESS, "no reassignment is under way"},
        {STELE_UNKNOWN_TOPIC_ID, "this node does not know that topic id"},
        {STELE_NO_SPACE, "the disk is full or its reserve is reached"},
        {STELE_CLOSED, "the connection or object is closed"},
        {STELE_OFFLINE, "it is offline after a failure of its disk"},
        {STELE_UNREACHABLE, "no connection could be made"},
    };
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(released); i++)
        assert_string_equal(stele_err_text(released[i].err), released[i].text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_texts_in_json)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
