/* Judges the links between nodes, and which nodes are fit to lead. Pure: the time comes with each event.
 * node/quorum/link_monitor.h gathers the evidence. The tables at the top of reach.c say what each verdict allows.
 *
 * Invariants of a link. "The limit" is stele_reach_limit_ms.
 *  1. Only a round trip is contact: the response to a probe, or a replica fetch that follows a response. A link is
 *     silent after the limit without contact, so a cut in one direction is silent at both ends.
 *  2. Time in which this node did not run is not counted.
 *  3. A link is one-way when the node is in contact, but no connection that this node opened has received anything for
 *     twice the limit. After a slow probe that time is doubled.
 *  4. A failed fetch starts a test with large probes on a new connection. The test fails only when small probes have
 *     been prompt for twice the limit meanwhile. A congested link delays both kinds, and so fails no test.
 *  5. Records that are replicated in both directions pass the test like a large probe, once its connection is open.
 *  6. A link that fails a test, or falls silent twice within a minute, is unsteady until it has worked for 8 s. */
#ifndef STELE_REPLICATION_REACH_H
#define STELE_REPLICATION_REACH_H

#include <stdbool.h>
#include <stdint.h>

enum {
    STELE_REACH_PROBE_MS = 500,      /* between two probes; a probe that takes longer is slow */
    STELE_REACH_LARGE_BYTES = 10000, /* more than a jumbo frame, and less than TCP's initial window */
};

/** The link from this node to another. */
enum stele_reach {
    STELE_REACH_UP,
    STELE_REACH_UNSTEADY,
    STELE_REACH_ONE_WAY,     /* it fetches from this node, which cannot connect to it */
    STELE_REACH_CLOSED,      /* new connections to it fail, and replication is disturbed */
    STELE_REACH_LOSES_LARGE, /* connections to it open, but large packets are lost */
    STELE_REACH_SILENT,
    STELE_REACH_GONE, /* silent, and its probes have failed for as long as make a link one-way */
    STELE_REACH_COUNT
};

/** When a follower is in the ISR. No link removes a follower that min.insync.replicas needs. */
enum stele_reach_isr {
    STELE_REACH_ISR_BY_LAG,          /* replica.lag.time.max.ms alone decides */
    STELE_REACH_ISR_WHILE_PROMPT,    /* as BY_LAG while it keeps up closely, and otherwise as LAST_RESORT */
    STELE_REACH_ISR_JOINS_IF_NEEDED, /* a member stays */
    STELE_REACH_ISR_LAST_RESORT,     /* it joins if needed, and a member leaves unless it is the last follower */
    STELE_REACH_ISR_LEAVES           /* it never joins */
};

struct stele_reach_rule {
    enum stele_reach_isr isr;
    bool is_reported;       /* as unreachable, to the controller */
    bool carries_metadata;  /* this node would learn over the link that it is deposed, so it may serve clients */
    bool regains_preferred; /* this node, as the controller, gives it its partitions back by itself */
};

const struct stele_reach_rule *stele_reach_rule(enum stele_reach link);
bool stele_reach_is_silent(enum stele_reach link);
/** Whether requests of any size reach the node. */
bool stele_reach_works(enum stele_reach link);

/** A quarter of broker.session.timeout.ms, and at least 2 s. */
int64_t stele_reach_limit_ms(int64_t session_ms);
/** The longest time from a fault that stops a leader's followers until the controller has elected one of them. */
int64_t stele_reach_handover_ms(int64_t session_ms, int64_t fetch_wait_ms);

enum stele_reach_test { STELE_REACH_TEST_NONE, STELE_REACH_TEST_CONNECTING, STELE_REACH_TEST_CONNECTED };

/** Read-only for the owner, who sends large probes while there is a test. Times are monotonic. */
struct stele_reach_link {
    enum stele_reach state;
    enum stele_reach_test test;
    bool is_slow; /* the last probe that got a response */
    int64_t limit_ms;
    int64_t contact_ms, received_ms; /* for invariants 1 and 3 */
    int64_t tested_ms;               /* for how long probes have been prompt in this test */
    int64_t returned_ms;             /* when its last silence ended; INT64_MIN: there was none */
    int64_t steady_ms;               /* it is unsteady until then; INT64_MAX: the 8 s have not begun */
};

/** The comments say what `ms` of stele_reach_step is, where it is used. */
enum stele_reach_event {
    STELE_REACH_TICK,         /* the only event that changes the state */
    STELE_REACH_PAUSED,       /* for how long this node did not run */
    STELE_REACH_PROMPT_PROBE, /* the time since the response before */
    STELE_REACH_SLOW_PROBE,   /* a small probe took longer than STELE_REACH_PROBE_MS */
    STELE_REACH_FETCHED,      /* when the node last fetched from this one */
    STELE_REACH_RECEIVED,     /* when a fetch of this node last received bytes from it */
    STELE_REACH_REPLICATED,   /* since when large responses have arrived in both directions */
    STELE_REACH_FETCH_FAILED, /* and the link may be the cause */
    STELE_REACH_TEST_OPENED,  /* the connection for large probes */
    STELE_REACH_TEST_PASSED,  /* a large probe got its response */
    STELE_REACH_EVENT_COUNT
};

void stele_reach_init(struct stele_reach_link *link, int64_t limit_ms, int64_t now_ms);
void stele_reach_step(struct stele_reach_link *link, enum stele_reach_event event, int64_t ms, int64_t now_ms);
/** When a TICK will next change the state, if nothing else happens: `now_ms` or later. INT64_MAX: never. */
int64_t stele_reach_deadline(const struct stele_reach_link *link, int64_t now_ms);
/** How long a probe may take before its connection counts as dead. */
int64_t stele_reach_probe_timeout_ms(const struct stele_reach_link *link);

/** The controller's verdict on a replica. */
enum stele_fitness {
    STELE_FIT,
    STELE_FIT_DISK_SLOW, /* its disk is halfway to counting as hung */
    STELE_UNFIT_STALE,   /* its node has stopped applying metadata */
    STELE_UNFIT_UNAWARE, /* the same, and it was elected after that */
    STELE_UNFIT_DISK_HUNG,
    STELE_UNFIT_UNREACHABLE, /* for the partition's other replicas */
    STELE_FITNESS_COUNT
};

/** Otherwise it is elected only if no other replica may lead. */
bool stele_fitness_is_electable(enum stele_fitness fitness);
/** Whether the leader gives up a partition to such a replica. If so, that one would not give it up in turn. */
bool stele_fitness_yields(enum stele_fitness leader, enum stele_fitness successor);

/** Whether a node applies metadata, by its heartbeats. All zero before the first one. */
struct stele_reach_progress {
    int64_t offset;
    int64_t due_ms; /* when it must have applied more; 0: it has all */
    bool is_stale;
};

/** Takes a heartbeat. A node is stale if it has been behind `controller_offset` for the limit without advancing. */
void stele_reach_note_progress(struct stele_reach_progress *progress, int64_t offset, int64_t controller_offset,
                               int64_t limit_ms, int64_t now_ms);

#endif
