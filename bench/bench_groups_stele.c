/* Commits through libstele. */
#include "bench/bench_groups.h"

#include <stdio.h>

static void open_committer(struct committer *committer)
{
    const struct stele_setting settings[] = {
        {"group.id", committer->group_id}, {"enable.auto.commit", "false"}, {NULL, NULL}};
    struct stele_result result;
    committer->library = stele_client_new(committer->servers, NULL, &result);
    groups_check(result);
    committer->handle = stele_group_consumer_new(committer->library, settings, &result);
    groups_check(result);
}

static void committed(void *arg, const struct stele_commit_report *report)
{
    struct committer *committer = arg;
    if (report->result.code == 0) {
        committer->succeeded++;
        return;
    }
    committer->failed++;
    (void)snprintf(committer->error, sizeof(committer->error), "%s", report->result.text);
}

static void commit(struct committer *committer, int64_t offset)
{
    struct stele_topic_offset wanted = {committer->topic, 0, offset, NULL};
    groups_check(stele_group_consumer_commit_async(committer->handle, &wanted, 1, committed, committer));
}

static void poll_results(struct committer *committer)
{
    (void)stele_client_poll(committer->library, 100);
}

/* Fails while a restarted node is catching up, so that the next kill meets a whole cluster. */
static int coordinator(struct committer *committer)
{
    struct stele_topic_descriptions *topics = NULL;
    struct stele_group_description *group = NULL;
    groups_check(stele_topic_describe(committer->library, (const char *const[]){"__consumer_offsets", NULL}, &topics));
    for (size_t i = 0; i < topics->topics[0]->partition_count; i++) {
        if (topics->topics[0]->partitions[i]->isr_count < topics->topics[0]->partitions[i]->replica_count)
            groups_fail("__consumer_offsets is under-replicated");
    }
    stele_topic_descriptions_free(topics);
    groups_check(stele_group_describe(committer->library, committer->group_id, 0, &group));
    int node_id = group->coordinator_id;
    stele_group_description_free(group);
    return node_id;
}

const struct commit_backend commit_stele = {open_committer, commit, poll_results, coordinator};
