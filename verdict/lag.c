#include "verdict/lag.h"

static int64_t add_capped(int64_t sum, int64_t more)
{
    return sum + stele_min_i64(stele_max_i64(more, 0), INT64_MAX - sum);
}

int64_t stele_window_dropped(const struct stele_share_progress *window)
{
    const int64_t kept = add_capped(stele_max_i64(window->dead_letters, 0), window->archiving_records);
    return window->failed_records > kept ? window->failed_records - kept : 0;
}

void stele_group_tally_add(struct stele_group_tally *tally, const struct stele_group_offset *offset)
{
    if (offset->share_count > 0) {
        tally->dropped = add_capped(tally->dropped, stele_window_dropped(offset->shares));
        tally->deleted = add_capped(tally->deleted, offset->shares->deleted_records);
        tally->archiving = add_capped(tally->archiving, offset->shares->archiving_records);
        tally->has_letter_fault |= offset->shares->message[0] != 0;
    }
    if (offset->offset < 0) {
        tally->uncommitted_count += !tally->is_share;
        return;
    }
    tally->is_ahead |= !tally->is_share && offset->lag_records == 0 && offset->offset > offset->high_watermark;
    if (tally->records < 0 || offset->lag_records < 0 ||
        __builtin_add_overflow(tally->records, offset->lag_records, &tally->records))
        tally->records = -1;
    tally->age_ms = tally->age_ms < 0 || offset->lag_ms < 0 ? -1 : stele_max_i64(tally->age_ms, offset->lag_ms);
}

enum stele_lag_state stele_lag_judge(const struct stele_group_tally *tally)
{
    return tally->records < 0             ? STELE_LAG_UNKNOWN
           : tally->is_ahead              ? STELE_LAG_AHEAD
           : tally->uncommitted_count > 0 ? STELE_LAG_UNCOMMITTED
           : tally->records > 0           ? STELE_LAG_BEHIND
                                          : STELE_LAG_CURRENT;
}

const char *stele_lag_state_name(enum stele_lag_state state)
{
    static const char *const names[] = {"current", "behind", "uncommitted", "ahead", "unknown"};
    return names[state];
}
