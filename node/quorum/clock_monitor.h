/* Polls the voters' wall clocks with Hello requests, feeds replication/clock_check.h and publishes the result to all
 * threads. Runs on the control shard. It has its own connections, because a timeout on a peer's control connection
 * counts as a sign that the peer has failed. */
#ifndef STELE_NODE_CLOCK_MONITOR_H
#define STELE_NODE_CLOCK_MONITOR_H

#include "node/quorum/peers.h"
#include "replication/clock_check.h"

struct stele_voter_clock {
    struct stele_clock_monitor *monitor;
    int32_t node_id; /* STELE_NO_NODE: the slot is unused */
    struct stele_link link;
    struct stele_call call;
    bool is_polling;
    bool is_clockless;         /* its last response had no clock */
    int64_t base_ms;           /* see replication/clock_check.h */
    int64_t sent_ms, valid_ms; /* monotonic: when the last request was sent, and until when base_ms counts */
};

/** All zero before stele_clock_monitor_start. */
struct stele_clock_monitor {
    struct stele_metadata_log *mlog;
    struct stele_peers *peers; /* NULL: not running */
    struct stele_clock_check check;
    struct stele_voter_clock voters[STELE_VOTERS_MAX];
    struct stele_timer timer;
    int64_t warn_ms; /* monotonic: the earliest next warning */
    bool has_warned;
};

/** The metadata quorum must be running. Borrows `mlog` and `peers`. */
void stele_clock_monitor_start(struct stele_clock_monitor *monitor, struct stele_metadata_log *mlog,
                               struct stele_peers *peers);
/** Closes the connections. Call it before stele_peers_end. Does nothing if the monitor is not running. */
void stele_clock_monitor_stop(struct stele_clock_monitor *monitor);

#endif
