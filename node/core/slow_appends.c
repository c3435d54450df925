#include "node/core/slow_appends.h"

#include "base/guard.h"

#include <stdatomic.h>
#include <string.h>

enum { GUARD_SLOW_APPENDS_ARE_A_HANG = 3451, GUARD_SLOW_APPENDS_TAKE_NO_PARTITIONS = 3452 };
enum { SMALL_BYTES = 64 << 10, LIMIT_MS_MIN = 25, LIMITS_IN_TIMEOUT = 400, COUNTED_US_MIN = 1000 };

/* Quick appends only read the shared counters, except for the few that are the quickest so far. */
void stele_slow_appends_note(struct stele_slow_appends *appends, size_t bytes, int64_t took_us)
{
    if (bytes >= SMALL_BYTES)
        return;
    took_us = stele_max_i64(took_us, 1);
    if (took_us >= COUNTED_US_MIN)
        appends->total_us += took_us;
    int64_t quickest_us = appends->quickest_us;
    while ((quickest_us == 0 || took_us < quickest_us) &&
           !atomic_compare_exchange_weak(&appends->quickest_us, &quickest_us, took_us))
        continue;
}

int64_t stele_slow_appends_limit_ms(int64_t timeout_ms)
{
    return stele_max_i64(LIMIT_MS_MIN, timeout_ms / LIMITS_IN_TIMEOUT);
}

void stele_slow_appends_check(struct stele_slow_appends *appends, int64_t interval_ms, int64_t timeout_ms)
{
    const int64_t quickest_us = atomic_exchange(&appends->quickest_us, 0);
    const int64_t total_us = atomic_exchange(&appends->total_us, 0);
    const int64_t limit_us = stele_slow_appends_limit_ms(timeout_ms) * 1000;
    if (timeout_ms == 0 || (quickest_us > 0 && quickest_us < limit_us / 2)) {
        memset(&appends->period, 0, sizeof(appends->period));
        appends->is_slow = appends->is_too_slow = false;
        return;
    }
    if (quickest_us > 0) {
        const bool is_first = appends->period.slow_checks++ == 0;
        appends->period.quickest_us = is_first ? quickest_us : stele_min_i64(appends->period.quickest_us, quickest_us);
        appends->period.total_us += stele_min_i64(total_us, interval_ms * 1000 / 2); /* one long stall is not enough */
    }
    if (appends->period.slow_checks == 0 && !appends->is_slow && !appends->is_too_slow)
        return;
    const bool is_slow = appends->period.slow_checks >= 2 && STELE_GUARD(GUARD_SLOW_APPENDS_TAKE_NO_PARTITIONS);
    appends->is_slow = appends->is_slow || is_slow;
    appends->period.elapsed_ms += interval_ms;
    if (appends->period.elapsed_ms < timeout_ms)
        return;
    appends->is_slow = is_slow;
    appends->is_too_slow = appends->is_too_slow
                               ? appends->period.slow_checks > 0
                               : appends->period.slow_checks >= 2 && appends->period.quickest_us >= limit_us &&
                                     appends->period.total_us >= timeout_ms * 1000 / 4 &&
                                     STELE_GUARD(GUARD_SLOW_APPENDS_ARE_A_HANG);
    memset(&appends->period, 0, sizeof(appends->period));
}
