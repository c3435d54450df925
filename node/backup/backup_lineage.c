#include "node/backup/backup_lineage.h"

#include "base/crc32c.h"
#include "base/cursor.h"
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
    return is_restored(cluster, original, original->newest.point.at.end_offset);
}

bool stele_lineage_is_rehearsal(const struct stele_backup_cluster *cluster, const struct stele_backup_cluster *original)
{
    return stele_lineage_is_copy(cluster, original) && !stele_lineage_continues(cluster, original) &&
           original->newest.modified_ms > cluster->newest.modified_ms;
}

int stele_lineage_pick(const struct stele_backup_cluster *clusters, int count)
{
    int picked = -1;
    for (int i = 0; i < count; i++) {
        bool is_passed_over = false;
        for (int k = 0; k < count && !is_passed_over; k++)
            is_passed_over = stele_lineage_continues(&clusters[k], &clusters[i]) ||
                             stele_lineage_is_rehearsal(&clusters[i], &clusters[k]);
        if (!is_passed_over && picked >= 0)
            return -1;
        picked = is_passed_over ? picked : i;
    }
    return picked;
}

static void add_partition(struct stele_lineage_surplus *surplus, const struct stele_image_partition *own,
                          const struct stele_image_partition *other)
{
    const struct stele_backup_range range = stele_backup_range_of(own), others = stele_backup_range_of(other);
    if (range.start_offset == range.end_offset)
        return;
    const bool is_later = range.end_offset > others.end_offset;
    surplus->has_earlier |= range.start_offset < others.start_offset;
    surplus->has_later |= is_later;
    surplus->has_newer |= is_later && own->tier->head.timestamp > stele_tier_or_none(other->tier)->head.timestamp;
}

struct stele_lineage_surplus stele_lineage_surplus(const struct stele_image *image, const struct stele_image *other)
{
    const struct stele_image_partition unknown = {.tier = NULL}, deleted = {.state.start_offset = INT64_MAX};
    struct stele_lineage_surplus surplus = {.has_earlier = false};
    for (const struct stele_image_topic *topic = image->by_name; topic != NULL; topic = topic->by_name.next) {
        const struct stele_image_topic *same = stele_image_topic_of(other, &topic->topic_id);
        const bool is_deleted = stele_image_removed_of(other, &topic->topic_id, NULL) != NULL;
        for (int32_t i = 0; i < topic->partition_count && !topic->is_internal; i++)
            add_partition(&surplus, &topic->partitions[i],
                          same != NULL && i < same->partition_count ? &same->partitions[i]
                          : is_deleted                              ? &deleted
                                                                    : &unknown);
    }
    return surplus;
}
