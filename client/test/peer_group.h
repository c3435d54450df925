/* A scripted coordinator for one member of group "g", on top of the peer, and an application that records its events.
 */
#ifndef STELE_CLIENT_TEST_PEER_GROUP_H
#define STELE_CLIENT_TEST_PEER_GROUP_H

#include "client/test/peer.h"

enum { GROUP_LOG_BYTES = 4096, GROUP_GRACE_MS = 1000 };

/* Errors for the next requests of one kind; OK lets a request through. */
struct group_script {
    enum stele_err errs[PEER_SCRIPT];
    int count;
};

/* Sets of partitions of the peer's topic are bit masks. */
struct peer_group {
    struct peer peer;
    int32_t coordinator_id; /* in a cluster; -1: there is none */
    unsigned assignment, owned;
    int32_t epoch;
    bool hides_name; /* assigns the topic without its name */
    struct group_script finds, heartbeats, commits, fetches;
    enum stele_err lasting_err; /* of every heartbeat, commit and offset fetch */
    int64_t committed[PEER_PARTITIONS];
    int32_t committed_epochs[PEER_PARTITIONS];
    char metadata[PEER_PARTITIONS][32];
    struct stele_uuid committed_topic_id;
    int heartbeat_count, full_count;
    int32_t session_ms, rebalance_ms;
    char subscription[64], assignor[16];

    struct stele_client *client;
    struct stele_group_consumer *consumer;
    void (*in_rebalance)(struct peer_group *group, const struct stele_rebalance *event);
    char reason[200]; /* of the last loss */
    /* What both sides did, in order: "join", "leave", "leave-static", "owns 0 1", "commit 0@5", "assigned 0@-1",
     * "revoked 0@5", "lost 0@5", "done 0", each followed by "; ". */
    char log[GROUP_LOG_BYTES];
};

int group_set_up(void **state);
int group_tear_down(void **state);
/** Makes the client and the consumer, with auto.offset.reset=earliest unless `settings` (may be NULL) says otherwise.
 */
void group_open(struct peer_group *group, const struct stele_setting *settings);
/** Opens and subscribes, runs until the partitions are assigned, and clears the log. They have no records yet. */
void group_join(struct peer_group *group, const struct stele_setting *settings, unsigned assignment);
void group_free(struct peer_group *group);
/** A new assignment with a new epoch. */
void group_assign(struct peer_group *group, unsigned assignment);
void group_append(struct peer_group *group, int32_t partition, int count);
/** Calls next for that long; no record may come. */
void group_idle(struct peer_group *group, int ms);
/** Polls the client without calling next. */
void group_poll(struct peer_group *group, int ms);
int64_t group_now_ms(const struct peer_group *group);
void group_expect_record(struct peer_group *group, int32_t partition, int64_t offset);
/** Compares the log and clears it. */
void group_expect(struct peer_group *group, const char *log);
/** A commit callback that logs "done CODE..."; `arg` is the group. */
void group_commit_logged(void *arg, const struct stele_commit_report *report);
void group_expect_error(struct stele_result result, enum stele_err err, const char *text);

#define GROUP_SETTINGS(...) ((const struct stele_setting[]){__VA_ARGS__, {NULL, NULL}})
#define GROUP_TEST(test) cmocka_unit_test_setup_teardown(test, group_set_up, group_tear_down)

#endif
