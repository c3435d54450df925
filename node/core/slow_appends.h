/* Judges whether a node's disk is too slow for its event loops. Appends run on the data shards, so if every one takes
 * tens of milliseconds, all clients of the node wait for seconds although no single operation hangs.
 *
 * Only small appends count, and one quick append clears the evidence. A busy disk or CPU, a pause and a replica that
 * catches up delay some appends or large ones, but not all small ones.
 *
 * The limit of an append is a 400th of log.dir.io.timeout.ms, and at least 25 ms. A period lasts that timeout. */
#ifndef STELE_NODE_CORE_SLOW_APPENDS_H
#define STELE_NODE_CORE_SLOW_APPENDS_H

#include "base/types.h"

#include <stdbool.h>

/** All zero at first. */
struct stele_slow_appends {
    /* Since the last check. Any shard writes them. */
    _Atomic int64_t quickest_us; /* 0: there was no append */
    _Atomic int64_t total_us;

    /* The control shard's. A period begins with a check that finds only slow appends. */
    struct {
        int64_t elapsed_ms, quickest_us, total_us;
        int slow_checks;
    } period;
    /* In two checks of this period, every append took half of the limit. The node would then do no better than another
     * whose disk is too slow. */
    bool is_slow;
    /* Every append of a period took the limit, and together a quarter of the period. It ends with a quick append, or
     * with a period that has none at all. */
    bool is_too_slow;
};

/** A client's or a leader's records were written. Thread safe. */
void stele_slow_appends_note(struct stele_slow_appends *appends, size_t bytes, int64_t took_us);
/** Updates both verdicts, once in each `interval_ms`. A `timeout_ms` of 0 clears them. */
void stele_slow_appends_check(struct stele_slow_appends *appends, int64_t interval_ms, int64_t timeout_ms);
int64_t stele_slow_appends_limit_ms(int64_t timeout_ms);

#endif
