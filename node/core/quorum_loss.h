/* Whether this node has lost the metadata quorum. The control shard writes it, and any thread may read it. A reader
 * may see the list of voters while it changes, so it is only for reports. */
#ifndef STELE_NODE_CORE_QUORUM_LOSS_H
#define STELE_NODE_CORE_QUORUM_LOSS_H

#include "base/err.h"
#include "replication/quorum_event.h"

#include <stdatomic.h>

/** A shorter time without a leader is an ordinary election, and is not reported. */
enum { STELE_QUORUM_LOSS_MS = 5000 };

/** All zero at the start of a node. */
struct stele_quorum_loss {
    _Atomic bool is_leaderless;    /* also during an ordinary election */
    _Atomic bool is_majority_down; /* so many voters refuse connections that the others are no majority */
    _Atomic int64_t duration_ms;   /* without contact with a leader; 0: no loss is reported */
    _Atomic int32_t voter_count, missing_count;
    _Atomic int32_t missing[STELE_VOTERS_MAX]; /* the ids of the voters that do not respond */
    /* Until the cluster has formed: the ids of the peers that this node has not reached. */
    _Atomic int32_t awaited_count, awaited[STELE_VOTERS_MAX];
};

bool stele_quorum_loss_is_reported(const struct stele_quorum_loss *loss);
/** Writes the sentence for the log, /readyz and clients. False: no loss is reported, and `out_text` is unchanged. */
bool stele_quorum_loss_text(const struct stele_quorum_loss *loss, int32_t node_id,
                            char out_text[STELE_ERROR_TEXT_BYTES]);
/** Writes which peers a first start waits for. False: there are none, and `out_text` is unchanged. */
bool stele_quorum_awaited_text(const struct stele_quorum_loss *loss, char out_text[STELE_ERROR_TEXT_BYTES]);

#endif
