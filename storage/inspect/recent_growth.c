#include "storage/inspect/recent_growth.h"

#include "storage/log/log_struct.h"

struct stele_log_growth stele_log_recent_growth(const struct stele_log *log, int64_t period_min_ms)
{
    const int64_t open_ms = stele_env_mono_ms(log->env) - log->opened_ms, wall_ms = stele_env_wall_ms(log->env);
    struct stele_log_growth growth = {.period_ms = open_ms};
    /* A segment that was loaded has the time of the open as created_ms. Its bytes exceed those appended since. */
    for (int i = log->segment_count - 1; i > 0 && growth.bytes + log->segments[i]->bytes <= log->appended_bytes; i--) {
        int64_t age_ms = wall_ms - log->segments[i]->created_ms;
        growth.bytes += log->segments[i]->bytes;
        growth.segments++;
        if (age_ms >= period_min_ms && age_ms <= open_ms && !log->config.cleanup_compact) {
            growth.period_ms = age_ms;
            return growth;
        }
    }
    growth.bytes = log->appended_bytes;
    return growth;
}
