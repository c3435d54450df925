/* Decides whether a node's wall clock may be used to delete data. A pure machine.
 *
 * A clock is represented by its base: its wall time minus this node's monotonic time, in milliseconds. A base stays
 * constant until that wall clock is stepped, so it can be compared with the local clock at any later moment.
 *
 * Invariants
 *  1. The reference is the median of the voters' clocks. It is confirmed while a majority of the voters is within
 *     STELE_CLOCK_TOLERANCE_MS of it. A voter that does not respond counts against the majority. A voter that responds
 *     without a clock (release 0.3.0) is not counted at all.
 *  2. Without a majority the last confirmed reference stays. If there never was one, the latest clock is used, because
 *     a timestamp that is too late loses no record.
 *  3. A node with no other clock to compare trusts the clock that it started with. It accepts a step beyond the
 *     tolerance after the new time has held for STELE_CLOCK_SETTLE_MS. */
#ifndef STELE_REPLICATION_CLOCK_CHECK_H
#define STELE_REPLICATION_CLOCK_CHECK_H

#include <stdbool.h>
#include <stdint.h>

enum { STELE_CLOCK_TOLERANCE_MS = 5 * 60 * 1000, STELE_CLOCK_SETTLE_MS = 60 * 60 * 1000 };

enum stele_clock_basis {
    STELE_CLOCK_PENDING,     /* a majority of the voters has not responded since the start */
    STELE_CLOCK_NO_MAJORITY, /* too few voters respond or agree */
    STELE_CLOCK_SINGLE,      /* confirmed by the only clock that counts */
    STELE_CLOCK_MAJORITY     /* confirmed by two or more clocks */
};

struct stele_clock_reference {
    enum stele_clock_basis basis;
    int64_t base_ms; /* undefined while PENDING */
};

/** All zero at the start of a node. */
struct stele_clock_check {
    struct stele_clock_reference reference;
    bool was_confirmed;
    int64_t last_own_base_ms;
    int64_t stepped_ms; /* monotonic time of the local clock's last step */
};

struct stele_clock_samples {
    int64_t now_ms; /* monotonic */
    int64_t own_base_ms;
    bool is_voter;
    const int64_t *bases_ms; /* of the other voters that sent a clock recently; borrowed */
    int count;
    int silent_count;    /* other voters without a recent response */
    int clockless_count; /* other voters that respond without a clock */
};

/** All times are Unix milliseconds. */
struct stele_clock_reading {
    bool is_pending;      /* not compared with the voters yet: timestamp_ms is the unchecked local clock */
    bool is_trusted;      /* data may be deleted by time */
    int64_t expiry_ms;    /* the time to delete by, if trusted: the earlier of the local clock and the reference */
    int64_t timestamp_ms; /* the time to stamp and validate records with */
    int64_t skew_ms;      /* local clock minus reference */
};

/** Updates check->reference. */
void stele_clock_check_step(struct stele_clock_check *check, const struct stele_clock_samples *samples);
/** Compares the local clocks of this moment with the reference, so a step is seen before the next exchange. */
struct stele_clock_reading stele_clock_check_read(struct stele_clock_reference reference, int64_t wall_ms,
                                                  int64_t mono_ms);

#endif
