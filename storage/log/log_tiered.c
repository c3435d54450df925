#include "storage/log/log_tiered.h"

#include "base/guard.h"
#include "storage/log/evicted.h"
#include "storage/log/log_struct.h"

void stele_log_set_tiered(struct stele_log *log, bool is_tiered, int64_t tiered_end)
{
    log->is_tiered = is_tiered;
    log->tiered_end = tiered_end;
    if (is_tiered && STELE_GUARD(1360))
        stele_log_evicted(log)->is_tiered = true;
}

struct stele_evicted *stele_log_evicted(struct stele_log *log)
{
    return stele_producers_evicted(log->producers);
}

int64_t stele_log_sealed_end(const struct stele_log *log, int64_t offset)
{
    const int next = stele_log__floor(log, offset) + 1;
    return next < log->segment_count ? log->segments[next]->base_offset : INT64_MAX;
}

int64_t stele_log_bytes_from(const struct stele_log *log, int64_t offset)
{
    int64_t bytes = 0, end = log->log_end_offset;
    for (int at = log->segment_count - 1; at >= 0 && end > offset; at--) {
        const struct stele_segment *seg = log->segments[at];
        const double share = seg->base_offset >= offset ? 1 : (double)(end - offset) / (double)(end - seg->base_offset);
        bytes += (int64_t)((double)seg->bytes * share);
        end = seg->base_offset;
    }
    return bytes;
}

int64_t stele_log_bytes_within(const struct stele_log *log, int64_t from, int64_t to)
{
    int64_t bytes = 0, end = log->log_end_offset;
    for (int at = log->segment_count - 1; at >= 0 && log->segments[at]->base_offset >= from; at--) {
        bytes += end <= to ? log->segments[at]->bytes : 0;
        end = log->segments[at]->base_offset;
    }
    return bytes;
}
