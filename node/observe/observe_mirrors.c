/* The metrics of the mirrored partitions that a shard leads. */
#include "node/mirror/fetch/mirror_fetcher.h"
#include "node/observe/observe.h"

#include <stdio.h>
#include <string.h>

static void take_partition(void *arg, const struct stele_mirror_partition *partition, int64_t behind_ms)
{
    struct stele_observation *observation = arg;
    int at = 0;
    while (at < observation->mirror_count && strcmp(observation->mirrors[at].name, partition->mirror) != 0)
        at++;
    if (at == STELE_MIRRORS_MAX) /* one was deleted and another created during the observation */
        return;
    struct stele_mirror_view *view = &observation->mirrors[at];
    if (at == observation->mirror_count) {
        observation->mirror_count++;
        (void)snprintf(view->name, sizeof(view->name), "%s", partition->mirror);
    }
    view->partitions++;
    if (partition->state == STELE_MIRROR_PROMOTING)
        return;
    const int64_t lag_records = stele_max_i64(partition->source_end_offset - partition->high_watermark, 0);
    view->stopped += partition->stop >= STELE_MIRROR_DIVERGED;
    view->lag_records += stele_min_i64(lag_records, INT64_MAX - view->lag_records);
    view->lag_us = stele_max_i64(view->lag_us, behind_ms * 1000);
}

void stele_observe__mirrors(struct stele_observation *observation, struct stele_shard *shard)
{
    (void)stele_mirror_fetchers_visit(shard, "", NULL, take_partition, observation); /* it needs no memory */
}
