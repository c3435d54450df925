/* The facts of a healthy cluster, for a test to spoil: three nodes, the topics "logs" and "orders" with two partitions
 * on all nodes each, and the group "billing", which has read all of "orders". Node N is at "nN:7835", node 1 leads the
 * quorum, and node P + 1 leads partition P. */
#ifndef STELE_DOCTOR_TEST_SAMPLE_FACTS_H
#define STELE_DOCTOR_TEST_SAMPLE_FACTS_H

#include "doctor/facts.h"

enum { SAMPLE_NODES = 3, SAMPLE_TOPICS = 2, SAMPLE_PARTITIONS = 2, SAMPLE_LOGS = 0, SAMPLE_ORDERS = 1 };

#define SAMPLE_GIB (INT64_C(1) << 30)
#define SAMPLE_HOUR_MS INT64_C(3600000)

struct sample_node {
    struct stele_hello_response hello;
    struct stele_describe_quorum_response quorum;
    struct stele_describe_settings_response settings;
    struct stele_described_setting setting_rows[4];
    struct stele_node_status_response status;
    struct stele_node_directory directories[2];
    struct stele_node_metric metrics[8];
    struct stele_replica_health_response health;
    struct stele_replica_health replicas[SAMPLE_TOPICS * SAMPLE_PARTITIONS];
    struct stele_listener_address listeners[2];
};

struct sample {
    struct stele_doctor_facts facts;
    struct stele_doctor_endpoint endpoints[SAMPLE_NODES + 1];
    struct stele_doctor_node nodes[SAMPLE_NODES];
    struct sample_node of[SAMPLE_NODES]; /* by id - 1 */
    struct stele_describe_quorum_response quorum;
    struct stele_described_voter voters[SAMPLE_NODES];
    struct stele_describe_cluster_response cluster;
    struct stele_described_node members[SAMPLE_NODES];
    struct stele_describe_topic_response topic_list;
    struct stele_described_topic topics[SAMPLE_TOPICS + 2]; /* a test may add the internal ones */
    struct stele_described_partition partitions[SAMPLE_TOPICS][SAMPLE_PARTITIONS];
    struct stele_doctor_group group;
    struct stele_describe_group_response description;
    struct stele_group_offset offsets[SAMPLE_PARTITIONS];
};

void sample_init(struct sample *sample);
/** The last node that responds no longer does, at an endpoint that fails with `err`. It still fetches. */
void sample_unreach(struct sample *sample, enum stele_err err);
/** The same, and the quorum's leader does not hear from it. */
void sample_kill(struct sample *sample, enum stele_err err);
void sample_set_metric(struct sample_node *node, const char *name, int64_t value);
void sample_set_setting(struct sample_node *node, const char *name, const char *value,
                        enum stele_setting_origin origin);

/** Runs a statement for each replica of a topic, as `replica`. */
#define SAMPLE_EACH_REPLICA(sample, topic, statement)                                                                  \
    for (int at_ = 0; at_ < SAMPLE_NODES * SAMPLE_PARTITIONS; at_++) {                                                 \
        struct stele_replica_health *replica =                                                                         \
            &(sample)->of[at_ / SAMPLE_PARTITIONS].replicas[SAMPLE_PARTITIONS * (topic) + at_ % SAMPLE_PARTITIONS];    \
        statement;                                                                                                     \
    }

#endif
