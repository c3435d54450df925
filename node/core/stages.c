#include "node/core/stages.h"

#include "base/err.h"

void stele_stages_raise(struct stele_stages *stages, const struct stele_stages *of_operation)
{
    stages->queue_us = stele_max_i64(stages->queue_us, of_operation->queue_us);
    stages->append_us = stele_max_i64(stages->append_us, of_operation->append_us);
    stages->fsync_us = stele_max_i64(stages->fsync_us, of_operation->fsync_us);
    stages->read_us = stele_max_i64(stages->read_us, of_operation->read_us);
    stages->segments_searched += of_operation->segments_searched;
    stages->bytes_scanned += of_operation->bytes_scanned;
    stages->was_cold = stages->was_cold || of_operation->was_cold;
}
