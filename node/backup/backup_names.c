#include "node/backup/backup_names.h"

#include "base/crc32c.h"

#include <stdio.h>

enum { CLUSTER_BYTES = 4, DERIVED_BYTES = 8 };

void stele_backup_snapshot_key(const char *home, const struct stele_backup_point *point,
                               char out_key[STELE_BUCKET_KEY_BYTES])
{
    char name[2 * STELE_METADATA_SNAPSHOT_NAME_BYTES - 16] = "";
    if (point != NULL && point->is_dated)
        (void)snprintf(name, sizeof(name), "g%010d-%020lld-%010d-%013lld-%010u%s.checkpoint", (int)point->generation,
                       (long long)point->at.end_offset, (int)point->at.epoch, (long long)point->time_ms,
                       (unsigned)point->random, point->follows_deletion ? "-d" : "");
    else if (point != NULL)
        stele_metadata_snapshot_name(&point->at, "", name);
    (void)snprintf(out_key, STELE_BUCKET_KEY_BYTES, "%.64s/metadata/%s", home, name);
}

/* Reads the digits at `*inout_text`, and a hyphen after them. The result may have wrapped around. */
static uint64_t take_number(const char **inout_text)
{
    const char *text = *inout_text;
    uint64_t number = 0;
    for (; *text >= '0' && *text <= '9'; text++)
        number = number * 10 + (uint64_t)(*text - '0');
    *inout_text = text + (*text == '-');
    return number;
}

bool stele_backup_snapshot_key_parse(const char *home, const char *key, struct stele_backup_point *out_point)
{
    char canonical[STELE_BUCKET_KEY_BYTES];
    const char *text = strrchr(key, '/');
    if (text++ == NULL)
        return false;
    *out_point = (struct stele_backup_point){.is_dated = *text == 'g'};
    if (out_point->is_dated) {
        text++;
        out_point->generation = (int32_t)(take_number(&text) & INT32_MAX);
    }
    out_point->at.end_offset = (int64_t)(take_number(&text) & (INT64_MAX >> 1));
    out_point->at.epoch = (int32_t)(take_number(&text) & INT32_MAX);
    if (out_point->is_dated) {
        out_point->time_ms = (int64_t)(take_number(&text) % (STELE_BACKUP_TIME_MS_MAX + 1));
        out_point->random = (uint32_t)take_number(&text);
        out_point->follows_deletion = *text == 'd';
    }
    stele_backup_snapshot_key(home, out_point, canonical);
    return strcmp(key, canonical) == 0;
}

struct stele_uuid stele_backup_restored_id(const struct stele_uuid *old_id, int64_t offset, uint64_t random)
{
    char text[24];
    const size_t count = (size_t)snprintf(text, sizeof(text), "%lld", (long long)offset);
    struct stele_uuid id;
    bool is_usable = false;
    for (uint32_t salt = 0; !is_usable; salt++) {
        const uint32_t cluster = stele_crc32c(salt, old_id->bytes, sizeof(old_id->bytes));
        id = stele_uuid_make((uint64_t)cluster << 32 | stele_crc32c(cluster, text, count), random, &is_usable);
    }
    return id;
}

bool stele_backup_is_restored_from(const struct stele_uuid *id, const struct stele_uuid *old_id, int64_t offset)
{
    const struct stele_uuid expected = stele_backup_restored_id(old_id, offset, 0);
    return memcmp(id->bytes, expected.bytes, offset < 0 ? CLUSTER_BYTES : DERIVED_BYTES) == 0;
}
