/* The faults of each file. Files are found by listing, so a new kind of file is covered without a change here. */
#include "base/check.h"
#include "base/cursor.h"
#include "cluster-tests/sim/log/damage.h"
#include "cluster-tests/sim/runtime/sim_disk_struct.h"
#include "cluster-tests/sim/runtime/sim_file_loss.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { FLIPS_PER_FILE = 4 };

struct listing {
    const struct damage_scene *scene;
    const char *dir;
    bool flips_all;
    struct damage_fault *faults;
    int count;
    char path[64];
    /* Of the file's uncommitted batch. Nothing vouches for its leader epoch (docs/corruption.md): it is not flipped. */
    int64_t tail_pos;
};

static void add(struct listing *listing, struct damage_fault fault)
{
    STELE_ASSERT(listing->count < DAMAGE_FAULTS_MAX);
    memcpy(fault.path, listing->path, sizeof(fault.path));
    listing->faults[listing->count++] = fault;
}

static void add_flip(struct listing *listing, int64_t pos, uint8_t mask, bool is_paired)
{
    const int64_t in_tail = pos - listing->tail_pos;
    if (in_tail < STELE_BATCH_POS_EPOCH || in_tail >= STELE_BATCH_POS_MAGIC)
        add(listing, (struct damage_fault){.how = DAMAGE_FLIPPED, .pos = pos, .mask = mask, .is_paired = is_paired});
}

/* Aims at what no CRC shows: a cut between two batches, base offsets and leader epochs. */
static void add_segment_faults(struct listing *listing, const uint8_t *bytes, int64_t count)
{
    int64_t last = 0; /* the last committed batch */
    for (int64_t pos = 0; pos < count; pos += stele_batch_size(bytes + pos)) {
        STELE_ASSERT(stele_batch_size(bytes + pos) > 0);
        if (stele_get_i64(bytes + pos) < listing->scene->committed)
            last = pos;
        else
            listing->tail_pos = pos;
    }
    for (int64_t pos = 0; pos < count; pos += stele_batch_size(bytes + pos)) {
        for (int mask = 1; mask <= (listing->flips_all ? 2 : 1); mask++) {
            add_flip(listing, pos + STELE_BATCH_POS_LENGTH - 1, (uint8_t)mask, false);
            add_flip(listing, pos + STELE_BATCH_POS_MAGIC - 1, (uint8_t)mask, pos == last && mask == 1);
        }
    }
    add(listing, (struct damage_fault){.how = DAMAGE_SHORTENED, .pos = last, .is_paired = true});
}

static void add_content_faults(struct listing *listing, const uint8_t *bytes, int64_t count)
{
    const bool is_segment = sim_pattern_fits("*.log", listing->path);
    int64_t used = count; /* without preallocated space */
    while (used > 1 && bytes[used - 1] == 0)
        used--;
    listing->tail_pos = count;
    if (is_segment)
        add_segment_faults(listing, bytes, count);
    else /* in a text file, the last digit */
        add_flip(listing, stele_max_i64(used - 2, 0), 4, true);
    add(listing, (struct damage_fault){.how = DAMAGE_SHORTENED, .pos = used / 2, .is_paired = !is_segment});
    add(listing, (struct damage_fault){.how = DAMAGE_SHORTENED, .pos = 0});
    const int64_t step = listing->flips_all ? 1 : used / FLIPS_PER_FILE + 1;
    for (int64_t pos = step / 2; pos < used; pos += step)
        add_flip(listing, pos, 1, false);
}

/* NULL if there is no such file. */
static uint8_t *read_file(struct sim_disk *disk, const char *path, int64_t *out_count)
{
    *out_count = sim_file_bytes(disk, path);
    if (*out_count < 0)
        return NULL;
    uint8_t *bytes = sim_alloc((size_t)*out_count + 1);
    (void)sim_disk_peek(disk, path, bytes, (size_t)*out_count, 0);
    return bytes;
}

static void see_file(void *arg, const char *name)
{
    struct listing *listing = arg;
    int64_t count = 0, old_count = 0;
    STELE_ASSERT(snprintf(listing->path, sizeof(listing->path), "%s/%s", listing->dir, name) <
                 (int)sizeof(listing->path));
    for (int i = 0; i < listing->count; i++) {
        if (strcmp(listing->faults[i].path, listing->path) == 0)
            return;
    }
    uint8_t *bytes = read_file(listing->scene->victim->disk, listing->path, &count);
    uint8_t *old = read_file(listing->scene->backup, listing->path, &old_count);
    if (bytes != NULL)
        add(listing, (struct damage_fault){.how = DAMAGE_REMOVED, .is_paired = true});
    if (old != NULL && (bytes == NULL || old_count != count || memcmp(old, bytes, (size_t)count) != 0))
        add(listing, (struct damage_fault){.how = DAMAGE_OLDER, .is_paired = true});
    if (bytes != NULL && count > 0)
        add_content_faults(listing, bytes, count);
    free(bytes);
    free(old);
}

int damage_list_faults(const struct damage_scene *scene, bool flips_all, struct damage_fault *out_faults)
{
    static const char *const dirs[] = {DAMAGE_LOG_DIR, DAMAGE_PARTITION_DIR};
    struct listing listing = {.scene = scene, .flips_all = flips_all, .faults = out_faults};
    for (size_t i = 0; i < STELE_ARRAY_LEN(dirs); i++) {
        listing.dir = dirs[i];
        sim_disk_peek_names(scene->victim->disk, dirs[i], see_file, &listing);
        sim_disk_peek_names(scene->backup, dirs[i], see_file, &listing);
    }
    return listing.count;
}

void damage_apply(const struct damage_scene *scene, const struct damage_fault *fault)
{
    struct sim_disk *disk = scene->victim->disk;
    if (fault->how == DAMAGE_OLDER)
        sim_restore_file(disk, fault->path, scene->backup);
    else if (fault->how == DAMAGE_FLIPPED)
        STELE_ASSERT(sim_disk_flip(disk, fault->path, fault->pos, fault->mask) == STELE_OK);
    else
        sim_shorten_file(disk, fault->path, fault->how == DAMAGE_REMOVED ? -1 : fault->pos);
}

static bool is_one_of(const char *path, const char *const *patterns)
{
    while (*patterns != NULL && !sim_pattern_fits(*patterns, path))
        patterns++;
    return *patterns != NULL;
}

/* Every file that is not named here can be lost without consequence. */
bool damage_may_be_reported(const struct damage_fault *const *faults, int count)
{
    static const char *const single_copies[] = {"*.log", "*/stele-compaction", NULL};
    static const char *const double_copies[] = {"*/stele-manifest*", "*/stele-replica-checkpoint", "*/stele-log-state",
                                                NULL};
    int copies = 0;
    for (int i = 0; i < count; i++) {
        if (is_one_of(faults[i]->path, single_copies))
            return true;
        copies += is_one_of(faults[i]->path, double_copies);
    }
    return copies > 1;
}
