#include "node/backup/backup_lineage.h"

#include "base/crc32c.h"
#include "base/cursor.h"
#include "base/guard.h"
#include "node/backup/backup_plan.h"

/* The derivation must never change. */
struct stele_uuid stele_lineage_id(const char *home)
{
    struct stele_uuid id = {.bytes = {0}};
    if (stele_uuid_parse(home, strlen(home), &id) != STELE_OK)
        stele_put_i32(id.bytes, (int32_t)stele_crc32c(0, home, strlen(home)));
    return id;
}

static bool is_restored(const struct stele_backup_cluster *cluster, const struct stele_backup_cluster *original,
                        int64_t offset)
{
    const struct stele_uuid id = stele_lineage_id(cluster->home), old_id = stele_lineage_id(original->home);
    return cluster != original && stele_backup_is_restored_from(&id, &old_id, offset);
}

bool stele_lineage_is_copy(const struct stele_backup_cluster *cluster, const struct stele_backup_cluster *original)
{
    return is_restored(cluster, original, -1);
}

bool stele_lineage_continues(const struct stele_backup_cluster *cluster, const struct stele_backup_cluster *original)
{
    const bool ran_side_by_side = original->claimed_ms > cluster->began_ms && STELE_GUARD(1730);
    return !ran_side_by_side && is_restored(cluster, original, original->newest.point.at.end_offset);
}

/* The lower half of a new identity is the fork id, but for the two bits of the UUID's variant. */
bool stele_lineage_is_fork(const struct stele_backup_cluster *cluster, const struct stele_backup_cluster *original)
{
    const struct stele_uuid id = stele_lineage_id(cluster->home);
    uint64_t low = 0;
    for (int i = 8; i < 16; i++)
        low = low << 8 | id.bytes[i];
    for (uint64_t variant = 0; variant < 4 && cluster != original; variant++) {
        char home[STELE_BUCKET_HOME_BYTES];
        stele_bucket_home(original->home, (int64_t)(low ^ variant << 62), home);
        if (strcmp(home, cluster->home) == 0)
            return true;
    }
    return false;
}

int stele_lineage_pick(const struct stele_backup_cluster *clusters, int count)
{
    int picked = -1;
    for (int i = 0; i < count; i++) {
        bool is_passed_over = false;
        for (int k = 0; k < count && !is_passed_over; k++)
            is_passed_over = stele_lineage_continues(&clusters[k], &clusters[i]);
        if (!is_passed_over && picked >= 0)
            return -1;
        picked = is_passed_over ? picked : i;
    }
    return picked;
}

int stele_lineage_latest(const struct stele_backup_cluster *clusters, int count)
{
    int latest = 0, original_count = 0;
    for (int i = 0; i < count; i++) {
        bool is_copy = false;
        for (int k = 0; k < count; k++)
            is_copy = is_copy || stele_lineage_is_copy(&clusters[i], &clusters[k]);
        original_count += !is_copy;
        latest = clusters[i].newest.modified_ms > clusters[latest].newest.modified_ms ? i : latest;
    }
    return original_count == 1 ? latest : -1;
}

static void add_partition(struct stele_lineage_surplus *surplus, const struct stele_image_partition *own,
                          const struct stele_image_partition *other)
{
    const struct stele_backup_range range = stele_backup_range_of(own), others = stele_backup_range_of(other);
    if (range.start_offset == range.end_offset)
        return;
    surplus->has_earlier |= range.start_offset < others.start_offset;
    surplus->has_later |= range.end_offset > others.end_offset;
}

struct stele_lineage_surplus stele_lineage_surplus(const struct stele_image *image, const struct stele_image *other)
{
    const struct stele_image_partition unknown = {.tier = NULL}, deleted = {.state.start_offset = INT64_MAX};
    struct stele_lineage_surplus surplus = {.has_earlier = false};
    for (const struct stele_image_topic *topic = image->by_name; topic != NULL; topic = topic->by_name.next) {
        const struct stele_image_topic *same = stele_image_topic_of(other, &topic->topic_id);
        const bool is_deleted = stele_image_removed_of(other, &topic->topic_id, NULL) != NULL;
        surplus.has_topics |= same == NULL && !topic->is_internal;
        for (int32_t i = 0; i < topic->partition_count && !topic->is_internal; i++)
            add_partition(&surplus, &topic->partitions[i],
                          same != NULL && i < same->partition_count ? &same->partitions[i]
                          : is_deleted                              ? &deleted
                                                                    : &unknown);
    }
    return surplus;
}
