/* The checker of transactions. It is told what clients request, are told and read, and which markers the committed logs
 * hold. It knows nothing of the faults or of the nodes' memory.
 *
 *  ST5.  A transaction has one outcome. Responses, markers, what read_committed shows on any replica, and committed
 *        offsets all agree on it. So an acknowledged commit is visible everywhere, and a refused one nowhere.
 *  ST6.  Only a transaction whose producer has requested its commit is committed or read.
 *  ST7.  A transaction that a producer begins after it was fenced appends nothing.
 *  ST8.  A copier resumes after its last committed transaction, so it copies each record once.
 *  ST9.  The last stable offset never falls, and after the faults it reaches the high watermark.
 *  ST10. A producer is fenced only by another producer or by its timeout, and gets no other fatal error.
 *
 * A violation ends the process (sim_world_fail). Sessions and transactions count from 1; 0 is none. A session is what
 * one InitProducerId begins. Transactional ids count from 0. */
#ifndef STELE_CLUSTER_TESTS_SIM_CLUSTER_OUTCOMES_H
#define STELE_CLUSTER_TESTS_SIM_CLUSTER_OUTCOMES_H

#include "cluster-tests/sim/cluster/cluster_excuses.h"

enum { CLUSTER_TXN_IDS = 3 };

enum cluster_outcome { CLUSTER_UNDECIDED, CLUSTER_COMMITTED, CLUSTER_ABORTED };

struct cluster_outcomes;

/** `excuses` is borrowed. It counts the violations that the functions at the end of this file have excused. */
struct cluster_outcomes *cluster_outcomes_new(struct sim_world *world, struct cluster_excuses *excuses);
/** NULL is fine. */
void cluster_outcomes_free(struct cluster_outcomes *outcomes);

/* Producers. */

/** Before a new producer's first InitProducerId. Returns its session. */
int cluster_outcomes_start(struct cluster_outcomes *outcomes, int id, int64_t timeout_ms);
/** `producer_id` is -1 if the producer has given up. */
void cluster_outcomes_started(struct cluster_outcomes *outcomes, int session, int64_t producer_id);
/** A request of the session that raises the epoch or opens a transaction may still arrive, although it was retried. */
void cluster_outcomes_stray(struct cluster_outcomes *outcomes, int session);
/** ST10: the producer is told that it is fenced, or that its transaction was aborted for it. */
void cluster_outcomes_fenced(struct cluster_outcomes *outcomes, int session, const char *error);
/** The time since the session's last committed transaction began, or else since the session did. */
int64_t cluster_outcomes_idle_ms(const struct cluster_outcomes *outcomes, int session);
/** Before a transaction. A session that has a new producer id, after its transactional id was unused for `expiry_ms`,
 * has been initialized again and is no longer fenced. An InitProducerId that has not succeeded is no use of the id: it
 * may never have reached the coordinator. */
void cluster_outcomes_renew(struct cluster_outcomes *outcomes, int session, int64_t producer_id, int64_t expiry_ms);
/** ST10: any other error that the producer does not survive. */
void cluster_outcomes_fatal(struct cluster_outcomes *outcomes, int session, const char *error);

/* Transactions. */

/** Returns the transaction. */
int cluster_outcomes_begin(struct cluster_outcomes *outcomes, int session, int64_t producer_id);
/** Before the commit is requested. */
void cluster_outcomes_request_commit(struct cluster_outcomes *outcomes, int txn);
/** ST5 and ST6. `evidence` is a static text that completes "it is committed, because ...". */
void cluster_outcomes_settle(struct cluster_outcomes *outcomes, int txn, enum cluster_outcome outcome,
                             const char *evidence);
enum cluster_outcome cluster_outcomes_of(const struct cluster_outcomes *outcomes, int txn);
/** ST7: a batch of the transaction is in a committed log. `follows` is the transaction that its producer id has open
 * there, or 0. `is_marked`: that log has the transaction's marker already. */
void cluster_outcomes_appended(struct cluster_outcomes *outcomes, int txn, int follows, bool is_marked);

/* Copiers. Each transactional id has a group, whose one offset names the transaction that committed it. */

/** Before the transaction sends the end of the input that it has copied. That input began where transaction `follows`
 * ended. With 0 it began at the start; `is_new_input` then says that the input topic may have been deleted. With -1 it
 * began anywhere else. */
void cluster_outcomes_copy(struct cluster_outcomes *outcomes, int txn, int follows, int64_t offset, bool is_new_input);
/** The last transaction of the id that is known to have committed an offset. */
int cluster_outcomes_last_copy(const struct cluster_outcomes *outcomes, int id);
/** A stable OffsetFetch has returned `offset` of `txn`, or -1 and 0. `at_least` is last_copy as of the request, or 0 if
 * the input topic may have been deleted. */
void cluster_outcomes_fetched(struct cluster_outcomes *outcomes, int id, int at_least, int txn, int64_t offset);

/* Partitions. */

/** What a client knows of one partition's last stable offset; all zero at first. */
struct cluster_stable {
    int32_t leader_epoch;
    int64_t offset;
};
/** ST9: the leader in `seen.leader_epoch` has returned `seen.offset`. A deposed leader may lag. */
void cluster_outcomes_stable(struct cluster_outcomes *outcomes, const char *partition, struct cluster_stable *known,
                             struct cluster_stable seen);
/** ST9: `txn` is open in the partition, and no coordinator will end it. 0: it is not known. */
void cluster_outcomes_hanging(struct cluster_outcomes *outcomes, const char *partition, int txn);
/** ST8, when every transaction has ended. */
void cluster_outcomes_end(struct cluster_outcomes *outcomes);

/* Losses of committed records, which strict runs never report. */

/** A partition has lost a record or the marker of the transaction. */
void cluster_outcomes_excuse(struct cluster_outcomes *outcomes, int txn);
/** An internal topic may have lost its tail. This excuses the producer ids that have been given out so far. */
void cluster_outcomes_excuse_producers(struct cluster_outcomes *outcomes);
/** With 0: whether any transaction is. */
bool cluster_outcomes_is_excused(const struct cluster_outcomes *outcomes, int txn);

#endif
