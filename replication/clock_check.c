#include "replication/clock_check.h"

#include "replication/guard.h"
#include "replication/types.h"

static bool is_near(int64_t a_ms, int64_t b_ms)
{
    return a_ms - b_ms <= STELE_CLOCK_TOLERANCE_MS && b_ms - a_ms <= STELE_CLOCK_TOLERANCE_MS;
}

/* The local clock comes last. */
static int64_t base_at(const struct stele_clock_samples *samples, int at)
{
    return at < samples->count ? samples->bases_ms[at] : samples->own_base_ms;
}

/* The lower median of the first `count` clocks. */
static int64_t median(const struct stele_clock_samples *samples, int count)
{
    int64_t median_ms = INT64_MAX;
    for (int i = 0; i < count; i++) {
        int not_later = 0;
        for (int k = 0; k < count; k++)
            not_later += base_at(samples, k) <= base_at(samples, i);
        if (2 * not_later >= count)
            median_ms = stele_min_i64(median_ms, base_at(samples, i));
    }
    return median_ms;
}

static void step_alone(struct stele_clock_check *check, const struct stele_clock_samples *samples)
{
    if (!check->was_confirmed || is_near(samples->own_base_ms, check->reference.base_ms) ||
        samples->now_ms - check->stepped_ms >= STELE_CLOCK_SETTLE_MS)
        check->reference.base_ms = samples->own_base_ms;
    check->reference.basis = STELE_CLOCK_SINGLE;
    check->was_confirmed = true;
}

static void step_with_voters(struct stele_clock_check *check, const struct stele_clock_samples *samples)
{
    int count = samples->count + samples->is_voter, agreeing = 0;
    int64_t median_ms = median(samples, count), latest_ms = samples->own_base_ms;
    for (int i = 0; i < count; i++) {
        agreeing += is_near(base_at(samples, i), median_ms);
        latest_ms = stele_max_i64(latest_ms, base_at(samples, i));
    }
    if (2 * agreeing > count + samples->silent_count) {
        check->reference.basis = agreeing > 1 ? STELE_CLOCK_MAJORITY : STELE_CLOCK_SINGLE;
        check->reference.base_ms = median_ms;
        check->was_confirmed = true;
    } else if (check->was_confirmed) {
        check->reference.basis = STELE_CLOCK_NO_MAJORITY;
    } else if (count + samples->clockless_count > samples->silent_count) {
        check->reference.basis = STELE_CLOCK_NO_MAJORITY;
        check->reference.base_ms = latest_ms;
    }
}

void stele_clock_check_step(struct stele_clock_check *check, const struct stele_clock_samples *samples)
{
    if (!is_near(samples->own_base_ms, check->last_own_base_ms))
        check->stepped_ms = samples->now_ms;
    check->last_own_base_ms = samples->own_base_ms;
    if (samples->count + samples->silent_count == 0)
        step_alone(check, samples);
    else
        step_with_voters(check, samples);
}

struct stele_clock_reading stele_clock_check_read(struct stele_clock_reference reference, int64_t wall_ms,
                                                  int64_t mono_ms)
{
    if (reference.basis == STELE_CLOCK_PENDING)
        return (struct stele_clock_reading){.is_pending = true, .timestamp_ms = wall_ms};
    int64_t reference_ms = STELE_GUARD(30) ? reference.base_ms + mono_ms : wall_ms;
    struct stele_clock_reading reading = {
        .expiry_ms = stele_min_i64(wall_ms, reference_ms), .timestamp_ms = wall_ms, .skew_ms = wall_ms - reference_ms};
    if (is_near(wall_ms, reference_ms))
        reading.is_trusted = reference.basis != STELE_CLOCK_NO_MAJORITY;
    else if (reference.basis == STELE_CLOCK_MAJORITY)
        reading.timestamp_ms = reference_ms;
    else /* either may be wrong, and the later one loses no record */
        reading.timestamp_ms = stele_max_i64(wall_ms, reference_ms);
    return reading;
}
