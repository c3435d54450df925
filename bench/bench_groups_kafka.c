/* Commits through librdkafka. */
#include "bench/bench_groups.h"

#include <librdkafka/rdkafka.h>
#include <stdio.h>

static void open_committer(struct committer *committer)
{
    const struct stele_setting settings[] = {{"bootstrap.servers", committer->servers},
                                             {"group.id", committer->group_id},
                                             {"enable.auto.commit", "false"},
                                             {"socket.nagle.disable", "true"}, /* as in libstele */
                                             /* These keep librdkafka's backoff out of Kafka's failover time. */
                                             {"reconnect.backoff.max.ms", "1000"},
                                             {"coordinator.query.interval.ms", "1000"}};
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
        if (rd_kafka_conf_set(conf, settings[i].name, settings[i].value, committer->error, sizeof(committer->error)) !=
            RD_KAFKA_CONF_OK)
            groups_fail(committer->error);
    }
    committer->library = rd_kafka_new(RD_KAFKA_CONSUMER, conf, committer->error, sizeof(committer->error));
    if (committer->library == NULL)
        groups_fail(committer->error);
    committer->handle = rd_kafka_queue_new(committer->library);
}

static void committed(rd_kafka_t *kafka, rd_kafka_resp_err_t err, rd_kafka_topic_partition_list_t *offsets, void *arg)
{
    struct committer *committer = arg;
    (void)kafka;
    if (err == RD_KAFKA_RESP_ERR_NO_ERROR)
        err = offsets->elems[0].err;
    if (err == RD_KAFKA_RESP_ERR_NO_ERROR) {
        committer->succeeded++;
        return;
    }
    committer->failed++;
    (void)snprintf(committer->error, sizeof(committer->error), "%s", rd_kafka_err2str(err));
}

static void commit(struct committer *committer, int64_t offset)
{
    rd_kafka_topic_partition_list_t *offsets = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_add(offsets, committer->topic, 0)->offset = offset;
    rd_kafka_resp_err_t err =
        rd_kafka_commit_queue(committer->library, offsets, committer->handle, committed, committer);
    if (err != RD_KAFKA_RESP_ERR_NO_ERROR)
        groups_fail(rd_kafka_err2str(err));
    rd_kafka_topic_partition_list_destroy(offsets);
}

static void poll_results(struct committer *committer)
{
    (void)rd_kafka_queue_poll_callback(committer->handle, 100);
}

static int coordinator(struct committer *committer)
{
    const struct rd_kafka_group_list *list = NULL;
    rd_kafka_resp_err_t err = rd_kafka_list_groups(committer->library, committer->group_id, &list, 10000);
    if (err != RD_KAFKA_RESP_ERR_NO_ERROR || list->group_cnt != 1)
        groups_fail("cannot find the group's coordinator");
    int node_id = list->groups[0].broker.id;
    rd_kafka_group_list_destroy(list);
    return node_id;
}

const struct commit_backend commit_kafka = {open_committer, commit, poll_results, coordinator};
