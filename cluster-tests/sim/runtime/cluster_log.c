#include "cluster-tests/sim/runtime/cluster_log.h"

#include "cluster-tests/sim/runtime/sim_image.h"
#include "storage/files/log_state.h"
#include "storage/files/manifest.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { NAME_DIGITS = 20, BATCHES_MAX = 10000000, READ_BYTES = 16384, NEIGHBOURS = 4 };

/* The segment with the greatest base that is not above an offset, and the next one behind it. */
struct pick {
    int64_t offset, base, next;
};

/* The base offset of a segment's log file, or -1 for any other name. */
static int64_t base_of(const char *name)
{
    if (strlen(name) <= NAME_DIGITS || strcmp(name + NAME_DIGITS, ".log") != 0)
        return -1;
    char *end = NULL;
    int64_t base = strtoll(name, &end, 10);
    return end - name == NAME_DIGITS ? base : -1;
}

static void look_at_name(void *arg, const char *name)
{
    struct pick *pick = arg;
    int64_t base = base_of(name);
    if (base < 0)
        return;
    if (base <= pick->offset && base > pick->base)
        pick->base = base;
    if (base > pick->offset && base < pick->next)
        pick->next = base;
}

static void path_of(const char *dir, int64_t base, char out_path[STELE_PATH_BYTES])
{
    (void)snprintf(out_path, STELE_PATH_BYTES, "%s/%020lld.log", dir, (long long)base);
}

static bool read_header(struct sim_disk *disk, const char *path, int64_t pos, struct stele_batch_header *out_header)
{
    uint8_t bytes[STELE_BATCH_HEADER_BYTES];
    if (sim_disk_peek(disk, path, bytes, sizeof(bytes), pos) < sizeof(bytes))
        return false;
    return stele_batch_header_read(bytes, sizeof(bytes), out_header) == STELE_OK && out_header->length > 0;
}

static int64_t size_of(const struct stele_batch_header *header)
{
    return (int64_t)header->length + STELE_BATCH_PREFIX_BYTES;
}

static bool is_sound(struct sim_disk *disk, const char *path, int64_t pos, const struct stele_batch_header *header)
{
    struct stele_batch_header checked;
    size_t count = (size_t)size_of(header);
    uint8_t last;
    if (sim_disk_peek(disk, path, &last, 1, pos + size_of(header) - 1) == 0) /* damage may claim gigabytes */
        return false;
    uint8_t *bytes = sim_alloc(count);
    bool is_fine =
        sim_disk_peek(disk, path, bytes, count, pos) == count && stele_batch_check(bytes, count, &checked) == STELE_OK;
    free(bytes);
    return is_fine;
}

/* The first sound batch behind `pos`, up to the one that holds the offset: what is below a log's start may be damaged
 * after a loss of power. */
static bool find_behind(struct sim_disk *disk, const char *path, int64_t *inout_pos, int64_t offset,
                        struct stele_batch_header *out_header)
{
    uint8_t bytes[STELE_BATCH_HEADER_BYTES];
    int64_t passed_end = -1;
    for (int64_t pos = *inout_pos + 1; sim_disk_peek(disk, path, bytes, sizeof(bytes), pos) == sizeof(bytes); pos++) {
        if (stele_batch_header_read(bytes, sizeof(bytes), out_header) != STELE_OK || out_header->length <= 0 ||
            out_header->base_offset < 0 || !is_sound(disk, path, pos, out_header))
            continue;
        /* Two adjacent batches are past the offset, so a later one that claims it has a corrupt base offset. */
        if (out_header->base_offset == passed_end)
            return false;
        if (out_header->base_offset > offset) {
            passed_end = stele_batch_last_offset(out_header) + 1;
            continue;
        }
        *inout_pos = pos;
        return true;
    }
    return false;
}

/* A later valid batch begins before this one ends, so a base offset, which no CRC covers, is corrupt. Those of the next
 * batches may be corrupt too. */
static bool is_misplaced(struct sim_disk *disk, const char *path, int64_t pos, const struct stele_batch_header *header)
{
    struct stele_batch_header next = *header;
    for (int i = 0; i < NEIGHBOURS; i++) {
        pos += size_of(&next) - 1;
        if (!find_behind(disk, path, &pos, INT64_MAX, &next))
            return false;
        if (next.base_offset <= stele_batch_last_offset(header))
            return true;
    }
    return false;
}

/* From `pos` of a segment on. */
static bool walk(struct sim_disk *disk, const char *path, int64_t base, int64_t *inout_pos, int64_t offset,
                 struct stele_batch_header *out_header)
{
    int64_t expected = base;
    for (int i = 0; i < BATCHES_MAX; i++) {
        bool is_there = read_header(disk, path, *inout_pos, out_header) && is_sound(disk, path, *inout_pos, out_header);
        if (!is_there && !find_behind(disk, path, inout_pos, offset, out_header))
            return false;
        if (stele_batch_last_offset(out_header) >= offset &&
            (out_header->base_offset == expected || !is_misplaced(disk, path, *inout_pos, out_header)))
            return true;
        expected = stele_batch_last_offset(out_header) + 1;
        *inout_pos += size_of(out_header);
    }
    return false;
}

/* The batch behind the last one is in the same segment, or the first of one that begins there. */
static bool go_on(struct sim_disk *disk, const char *dir, struct cluster_log_place *place,
                  struct stele_batch_header *out_header)
{
    char path[STELE_PATH_BYTES];
    struct stele_batch_header header;
    struct cluster_log_place next = *place;
    path_of(dir, next.segment_base, path);
    bool is_there = read_header(disk, path, next.pos, &header) && header.base_offset == next.offset;
    if (!is_there) {
        next.segment_base = next.offset;
        next.pos = 0;
        path_of(dir, next.segment_base, path);
        is_there = read_header(disk, path, 0, &header) && header.base_offset == next.offset;
    }
    if (!is_there)
        return false;
    *place = (struct cluster_log_place){.segment_base = next.segment_base,
                                        .at = next.pos,
                                        .pos = next.pos + size_of(&header),
                                        .offset = stele_batch_last_offset(&header) + 1,
                                        .is_known = true};
    *out_header = header;
    return true;
}

bool cluster_log_find(struct sim_disk *disk, const char *dir, struct cluster_log_place *place, int64_t offset,
                      struct stele_batch_header *out_header)
{
    char path[STELE_PATH_BYTES];
    struct stele_batch_header header;
    if (place->is_known && place->offset == offset && go_on(disk, dir, place, out_header))
        return true;
    struct pick pick = {.offset = offset, .base = -1, .next = INT64_MAX};
    sim_disk_peek_names(disk, dir, look_at_name, &pick);
    for (int64_t base = pick.base; base >= 0;) {
        int64_t pos = 0;
        path_of(dir, base, path);
        if (walk(disk, path, base, &pos, offset, &header)) {
            *place = (struct cluster_log_place){.segment_base = base,
                                                .at = pos,
                                                .pos = pos + size_of(&header),
                                                .offset = stele_batch_last_offset(&header) + 1,
                                                .is_known = true};
            *out_header = header;
            return true;
        }
        base = base == pick.base && pick.next != INT64_MAX ? pick.next : -1;
    }
    return false;
}

uint8_t *cluster_log_batch(struct sim_disk *disk, const char *dir, const struct cluster_log_place *place,
                           const struct stele_batch_header *header, size_t *out_bytes)
{
    char path[STELE_PATH_BYTES];
    size_t count = (size_t)size_of(header);
    uint8_t *bytes = sim_alloc(count);
    path_of(dir, place->segment_base, path);
    *out_bytes = count;
    if (sim_disk_peek(disk, path, bytes, count, place->at) == count)
        return bytes;
    free(bytes);
    return NULL;
}

static uint8_t *read_whole(struct sim_disk *disk, const char *path, size_t *out_count)
{
    uint8_t *bytes = NULL;
    int64_t capacity = 0;
    size_t count = 0;
    do {
        bytes = sim_grow(bytes, &capacity, (int64_t)count + READ_BYTES, 1);
        count += sim_disk_peek(disk, path, bytes + count, (size_t)capacity - count, (int64_t)count);
    } while (count == (size_t)capacity);
    *out_count = count;
    return bytes;
}

struct bases {
    int64_t *items, count, capacity;
};

static void add_base(void *arg, const char *name)
{
    struct bases *bases = arg;
    int64_t base = base_of(name);
    if (base < 0)
        return;
    bases->items = sim_grow(bases->items, &bases->capacity, bases->count + 1, sizeof(*bases->items));
    bases->items[bases->count++] = base;
}

static int compare_bases(const void *a, const void *b)
{
    int64_t first = *(const int64_t *)a, second = *(const int64_t *)b;
    return (first > second) - (first < second);
}

void cluster_log_each(struct sim_disk *disk, const char *dir,
                      void (*each)(void *arg, const struct stele_batch_header *header, const uint8_t *bytes,
                                   size_t count),
                      void *arg)
{
    struct bases bases = {0};
    sim_disk_peek_names(disk, dir, add_base, &bases);
    if (bases.count > 0)
        qsort(bases.items, (size_t)bases.count, sizeof(*bases.items), compare_bases);
    for (int64_t i = 0; i < bases.count; i++) {
        char path[STELE_PATH_BYTES];
        size_t count = 0;
        path_of(dir, bases.items[i], path);
        uint8_t *bytes = read_whole(disk, path, &count);
        for (size_t pos = 0; pos < count;) {
            struct stele_batch_header header;
            bool is_valid = stele_batch_header_read(bytes + pos, count - pos, &header) == STELE_OK &&
                            header.length > 0 && size_of(&header) <= (int64_t)(count - pos) &&
                            stele_batch_check(bytes + pos, (size_t)size_of(&header), &header) == STELE_OK;
            size_t size = is_valid ? (size_t)size_of(&header) : 1;
            each(arg, is_valid ? &header : NULL, bytes + pos, size);
            pos += size;
        }
        free(bytes);
    }
    free(bases.items);
}

struct deleted_search {
    struct sim_disk *disk;
    const char *dir;
    int64_t offset;
    struct stele_batch_header header;
    uint8_t *bytes; /* NULL: nothing was found */
};

static void search_deleted(void *arg, const char *name)
{
    struct deleted_search *search = arg;
    struct stele_batch_header header;
    char path[STELE_PATH_BYTES];
    int64_t pos = 0;
    if (strlen(name) <= NAME_DIGITS || strcmp(name + NAME_DIGITS, ".log.deleted") != 0)
        return;
    (void)snprintf(path, sizeof(path), "%s/%s", search->dir, name);
    if (!walk(search->disk, path, strtoll(name, NULL, 10), &pos, search->offset, &header) ||
        header.base_offset > search->offset ||
        (search->bytes != NULL && header.partition_leader_epoch <= search->header.partition_leader_epoch))
        return;
    free(search->bytes);
    search->header = header;
    search->bytes = sim_alloc((size_t)size_of(&header));
    (void)sim_disk_peek(search->disk, path, search->bytes, (size_t)size_of(&header), pos);
}

uint8_t *cluster_log_deleted_batch(struct sim_disk *disk, const char *dir, int64_t offset,
                                   struct stele_batch_header *out_header, size_t *out_bytes)
{
    struct deleted_search search = {.disk = disk, .dir = dir, .offset = offset};
    sim_disk_peek_names(disk, dir, search_deleted, &search);
    *out_header = search.header;
    *out_bytes = (size_t)size_of(&search.header);
    return search.bytes;
}

/* A file that a crash could change counts as empty. */
static uint8_t *read_durable(struct sim_disk *disk, const char *path, size_t *out_count)
{
    uint8_t *bytes = read_whole(disk, path, out_count);
    if (!sim_disk_is_durable(disk, path, 0, (int64_t)*out_count))
        *out_count = 0;
    return bytes;
}

static int64_t durable_first_base(struct sim_disk *disk, const char *dir)
{
    struct stele_log_state newest = STELE_LOG_STATE_NONE, slot;
    char path[STELE_PATH_BYTES];
    size_t count = 0;
    (void)snprintf(path, sizeof(path), "%s/%s", dir, STELE_LOG_STATE_FILE);
    uint8_t *bytes = read_durable(disk, path, &count);
    for (size_t pos = 0; pos + STELE_LOG_STATE_SLOT_BYTES <= count; pos += STELE_LOG_STATE_SLOT_BYTES) {
        if (stele_log_state_parse(bytes + pos, &slot) && slot.generation > newest.generation)
            newest = slot;
    }
    free(bytes);
    return newest.first_base;
}

int64_t cluster_log_durable_start(struct sim_disk *disk, struct stele_mem *mem, const char *dir,
                                  const struct stele_uuid *topic_id, int32_t partition)
{
    int64_t start_offset = 0, generation = 0;
    for (int copy = 0; copy < 2; copy++) {
        struct stele_manifest manifest = {.mem = mem};
        char path[STELE_PATH_BYTES];
        size_t count = 0;
        (void)snprintf(path, sizeof(path), "%.*s/%s", (int)(strrchr(dir, '/') - dir), dir, stele_manifest_name(copy));
        uint8_t *bytes = read_durable(disk, path, &count);
        if (stele_manifest_parse(&manifest, bytes, count) == STELE_OK && manifest.generation > generation) {
            generation = manifest.generation;
            start_offset = 0;
            for (int i = 0; i < manifest.count; i++) {
                const struct stele_manifest_entry *entry = &manifest.entries[i];
                if (entry->partition == partition && stele_uuid_equal(&entry->topic_id, topic_id))
                    start_offset = entry->log_start_offset;
            }
        }
        stele_manifest_clear(&manifest);
        free(bytes);
    }
    return stele_max_i64(start_offset, durable_first_base(disk, dir));
}
