/* What the doctor knows about a cluster: the nodes' responses, unchanged. doctor/gather.h collects them, and
 * doctor/report.h turns them into findings. A response is NULL if it was not requested, did not arrive, or is an
 * error. */
#ifndef STELE_DOCTOR_FACTS_H
#define STELE_DOCTOR_FACTS_H

#include "proto/api.h"

/** A transaction that has blocked a partition for less time is not examined. */
enum { STELE_DOCTOR_BLOCKED_MS = 10000 };
/** A mirrored partition that has lagged for less time is not examined. */
enum { STELE_DOCTOR_MIRROR_LAG_MS = 60000 };

/** An address to which the doctor connected. */
struct stele_doctor_endpoint {
    const char *address;
    bool is_bootstrap;
    bool was_accepted;       /* a connection was made */
    enum stele_err err;      /* OK: it responded to Hello. UNREACHABLE: no connection. REQUEST_TIMED_OUT: silence. */
    const char *refusal;     /* the message of a refused Hello or SASL; otherwise NULL */
    const char *tls_failure; /* why TLS failed; otherwise NULL */
    int32_t node_id;         /* who responded or refused; -1: nobody */
    const char *cluster_id;  /* theirs; NULL: nobody responded */
};

/** A node of the cluster that responded. */
struct stele_doctor_node {
    int32_t id;
    const char *address; /* at which it was queried */
    enum stele_err err;  /* why it stopped responding after Hello; OK: it did not */
    bool has_clock;
    int64_t clock_offset_ms; /* its wall clock minus the doctor's */
    int64_t clock_error_ms;  /* half of the round trip */
    const struct stele_hello_response *hello;
    const struct stele_describe_quorum_response *quorum; /* its own view */
    const struct stele_describe_cluster_response *cluster;
    const struct stele_describe_settings_response *settings;
    const struct stele_node_status_response *status;
    const struct stele_replica_health_response *replicas; /* release 0.3 has none */
    const struct stele_list_groups_response *groups;
    const struct stele_list_transactions_response *finishing; /* those that have waited for markers for a while */
    const struct stele_list_transactions_response *blocking;  /* the ids of the producers that block a partition */
    /* Of a node with blocked partitions, after all coordinators have responded. */
    const struct stele_replica_health_response *replicas_again;
    const struct stele_mirror_progress_response *mirrored;
    /* A second later, if some node has a partition that lags, or is being promoted or truncated. */
    const struct stele_mirror_progress_response *mirrored_again;
};

struct stele_doctor_transaction {
    const struct stele_listed_transaction *listed;
    const struct stele_describe_transaction_response *description;
};

struct stele_doctor_group {
    const char *id;
    const struct stele_describe_group_response *description; /* with lag */
};

struct stele_doctor_facts {
    struct stele_doctor_endpoint *endpoints;
    struct stele_doctor_node *nodes;
    struct stele_doctor_group *groups;             /* those that have committed offsets or members */
    struct stele_doctor_transaction *transactions; /* from the nodes' two lists; one for each producer id */
    size_t endpoint_count, node_count, group_count, transaction_count;
    bool has_unlisted_blockers; /* there were too many to look all up */
    bool is_denied;             /* the user may not describe the cluster */
    const char *cluster_id;     /* of the first node that named one; NULL: none did */
    const char *listener;       /* the name of the listener that the bootstrap addresses lead to; NULL: not known */
    const struct stele_describe_quorum_response *quorum;   /* the leader's view; NULL: no leader was found */
    const struct stele_describe_cluster_response *cluster; /* the most recent of the nodes' views */
    const struct stele_describe_topic_response *topics;    /* from the same node */
    const struct stele_describe_mirrors_response *mirrors;
    const struct stele_describe_backup_response *backup; /* if the controller has a bucket or a backup */
    const struct stele_describe_acls_response *acls;     /* all of them; also kept if it is an error */
};

/** NULL: that node did not respond. */
struct stele_doctor_node *stele_doctor_node_of(const struct stele_doctor_facts *facts, int32_t id);
/** NULL: the address was not tried. */
const struct stele_doctor_endpoint *stele_doctor_endpoint_of(const struct stele_doctor_facts *facts,
                                                             const char *address);
/** What `member` advertises on the facts' listener. NULL: it has no such listener, or the listener is not known. */
const struct stele_listener_address *stele_doctor_advertised(const struct stele_doctor_facts *facts,
                                                             const struct stele_described_node *member);
/** NULL: no coordinator listed that producer id. */
const struct stele_doctor_transaction *stele_doctor_transaction_of(const struct stele_doctor_facts *facts,
                                                                   int64_t producer_id);
/** Whether the replica leads, and a transaction has blocked it for STELE_DOCTOR_BLOCKED_MS. */
bool stele_doctor_is_blocked(const struct stele_replica_health *replica);
/** Whether the partition copies, and has lagged for STELE_DOCTOR_MIRROR_LAG_MS or ever since its leader began. */
bool stele_doctor_mirror_lags(const struct stele_mirror_partition *partition);
bool stele_doctor_serves(const struct stele_doctor_node *node, enum stele_api api);

#endif
