#include "takeover/replica.h"

#include "base/guard.h"
#include "storage/files/checkpoint.h"
#include "storage/files/compaction_file.h"
#include "storage/segment/segment.h"

#include <string.h>

enum { INDEX_ENTRY_BYTES = 8 };

/* Eight bytes of a file that has them. */
static int64_t read_number(struct stele_takeover *run, const char *path, int64_t pos)
{
    struct stele_vfs *vfs = run->env->vfs;
    uint8_t bytes[sizeof(int64_t)] = {0};
    struct stele_file *file = NULL;
    if (stele_takeover_has_failed(run) ||
        !stele_takeover_check(run, vfs->ops->open(vfs, path, STELE_OPEN_READ, &file), "open", path))
        return 0;
    (void)stele_takeover_check(run, stele_file_read(file, bytes, sizeof(bytes), pos), "read", path);
    vfs->ops->close(file);
    return stele_get_i64(bytes);
}

/* The position in the last entry of a segment's index; 0 if there is none. */
static int64_t last_indexed_pos(struct stele_takeover *run, const char *dir, int64_t base_offset)
{
    char name[STELE_SEGMENT_NAME_BYTES];
    stele_segment_name(base_offset, ".index", name);
    const int64_t entries = stele_takeover_stat(run, dir, name).bytes / INDEX_ENTRY_BYTES;
    if (entries <= 0)
        return 0;
    return read_number(run, stele_takeover_path(run, dir, name).text, (entries - 1) * INDEX_ENTRY_BYTES) & INT32_MAX;
}

static void note_gap(void *arg, const struct takeover_batch *batch)
{
    struct takeover_segment *segment = arg;
    segment->has_gap =
        segment->has_gap || (segment->end_offset >= 0 && batch->header.base_offset > segment->end_offset);
    segment->end_offset = stele_batch_last_offset(&batch->header) + 1;
}

/* A segment that was written across an upgrade to Kafka 0.11 has the older format only at its start. */
static bool begins_with_v2(struct stele_takeover *run, const char *path)
{
    return (uint64_t)read_number(run, path, STELE_BATCH_POS_MAGIC) >> 56 == 2;
}

/* With `trusts_index`, reads from the last index entry on, and all of the segment only if that entry is wrong. */
static void measure(struct stele_takeover *run, const char *dir, struct takeover_segment *segment, bool trusts_index)
{
    const struct takeover_path path = stele_takeover_path(run, dir, segment->name);
    const int64_t pos = trusts_index ? last_indexed_pos(run, dir, segment->base_offset) : 0;
    segment->end_offset = -1;
    struct takeover_scan scan = stele_takeover_scan(run, path.text, pos, note_gap, segment);
    if (pos > 0 && (scan.end_offset < 0 || !begins_with_v2(run, path.text)))
        scan = stele_takeover_scan(run, path.text, 0, note_gap, segment);
    segment->has_gap = segment->has_gap || (scan.pos > 0 && read_number(run, path.text, 0) > segment->base_offset);
    segment->end_offset = stele_max_i64(scan.end_offset, segment->base_offset);
    segment->bytes = scan.pos;
    segment->is_torn = !scan.is_whole;
    segment->has_later_batch = scan.has_later_batch;
    segment->has_indexes = trusts_index;
}

static bool is_named(const char *name, const char *wanted_suffix, int64_t *out_base_offset)
{
    const char *suffix = "";
    return stele_segment_name_parse(name, out_base_offset, &suffix) && strcmp(suffix, wanted_suffix) == 0;
}

/* A swap of the cleaner is complete unless a *.cleaned file is beside or below it. It replaces the segments that it
 * covers, and sorts directly after the first of them. */
static void find_segments(struct stele_takeover *run, const char *dir, struct takeover_replica *replica)
{
    int64_t cleaned_from = INT64_MAX, swapped_to = 0, base_offset = 0;
    const char *suffix = "";
    for (size_t i = 0; i < replica->files.count; i++) {
        if (stele_segment_name_parse(replica->files.items[i], &base_offset, &suffix) &&
            stele_takeover_ends_with(suffix, ".cleaned"))
            cleaned_from = stele_min_i64(cleaned_from, base_offset);
    }
    replica->segments = stele_takeover_alloc(run, replica->files.count, sizeof(*replica->segments));
    for (size_t i = 0; i < replica->files.count && replica->segments != NULL; i++) {
        struct takeover_segment segment = {.name = replica->files.items[i]};
        size_t *count = &replica->segment_count;
        if (is_named(segment.name, ".log.swap", &segment.base_offset) && segment.base_offset < cleaned_from) {
            measure(run, dir, &segment, false);
            swapped_to = segment.end_offset;
            *count -= *count > 0 && replica->segments[*count - 1].base_offset == segment.base_offset;
            replica->segments[(*count)++] = segment;
        } else if (is_named(segment.name, ".log", &segment.base_offset) && segment.base_offset >= swapped_to) {
            replica->segments[(*count)++] = segment;
        }
    }
}

static bool is_known_file(const char *name)
{
    static const char *const ends[] = {".log",     ".index",   ".timeindex", ".txnindex", ".snapshot",
                                       ".deleted", ".cleaned", ".swap",      ".tmp"};
    bool is_known = strcmp(name, STELE_LEADER_EPOCH_FILE) == 0 || strcmp(name, STELE_PARTITION_METADATA_FILE) == 0;
    for (size_t i = 0; i < STELE_ARRAY_LEN(ends); i++)
        is_known = is_known || stele_takeover_ends_with(name, ends[i]);
    return is_known;
}

/* Whether a record of format v0 or v1 is at `pos`. A file that a running Kafka has deleted has none. */
static bool has_old_record(struct stele_takeover *run, const char *path, int64_t pos, int64_t first_offset)
{
    enum { LENGTH_POS = 8, LENGTH_END = 12, LENGTH_MIN = 14 };
    struct stele_vfs *vfs = run->env->vfs;
    struct stele_file *file = NULL;
    uint8_t head[STELE_BATCH_POS_MAGIC + 1] = {0};
    int64_t bytes = 0;
    enum stele_err err =
        stele_takeover_has_failed(run) ? STELE_NOT_FOUND : vfs->ops->open(vfs, path, STELE_OPEN_READ, &file);
    if (err == STELE_NOT_FOUND || !stele_takeover_check(run, err, "open", path))
        return false;
    err = vfs->ops->size(file, &bytes);
    if (err == STELE_OK && bytes - pos >= (int64_t)sizeof(head))
        err = stele_file_read(file, head, sizeof(head), pos);
    vfs->ops->close(file);
    const int64_t offset = stele_get_i64(head), length = stele_get_i32(head + LENGTH_POS);
    return stele_takeover_check(run, err, "read", path) && head[STELE_BATCH_POS_MAGIC] < 2 && length >= LENGTH_MIN &&
           length <= bytes - pos - LENGTH_END && offset >= first_offset && offset - first_offset <= INT32_MAX;
}

static bool refuses_old_record(struct stele_takeover *run, const char *dir, const char *name, int64_t pos,
                               int64_t first_offset)
{
    if (!has_old_record(run, stele_takeover_path(run, dir, name).text, pos, first_offset) || !STELE_GUARD(1805))
        return false;
    takeover_refuse(run,
                    "%s/%s has records in a format before Kafka 0.11: use a mirror, or have Kafka delete all of that "
                    "segment, with kafka-delete-records.sh or by retention",
                    dir, name);
    return true;
}

void stele_takeover_check_formats(struct stele_takeover *run, const char *log_dir)
{
    const struct takeover_names names = stele_takeover_list(run, log_dir);
    for (size_t i = 0; i < names.count; i++) {
        char topic[STELE_TOPIC_NAME_MAX + 1];
        int32_t number = 0;
        int64_t base_offset = 0;
        enum stele_dir_kind kind;
        if (stele_partition_dir_parse(names.items[i], topic, &number, &kind) != STELE_OK || kind != STELE_DIR_LIVE)
            continue;
        const struct takeover_path dir = stele_takeover_path(run, log_dir, names.items[i]);
        const struct takeover_names files = stele_takeover_list(run, dir.text);
        for (size_t k = files.count; k > 0; k--) { /* the last such segment says how much must go */
            if (is_named(files.items[k - 1], ".log", &base_offset) &&
                refuses_old_record(run, dir.text, files.items[k - 1], 0, base_offset))
                break;
        }
    }
}

/* Kafka would truncate it too. With later records, it may be corruption rather than an interrupted write. */
static void report_truncation(struct stele_takeover *run, const char *dir, const struct takeover_segment *segment,
                              bool has_later_records)
{
    stele_takeover_report(run, has_later_records ? STELE_TAKEOVER_LEFT_OUT : STELE_TAKEOVER_NOTE,
                          has_later_records ? "the records of %s from offset %lld on, where %s has an invalid batch"
                                            : "%s is truncated to offset %lld, after which %s has no valid batch",
                          dir, (long long)segment->end_offset, segment->name);
}

void stele_takeover_survey_replica(struct stele_takeover *run, const char *dir, struct takeover_replica *replica)
{
    replica->files = stele_takeover_list(run, dir);
    for (size_t i = 0; i < replica->files.count; i++) {
        if (!is_known_file(replica->files.items[i]))
            stele_takeover_report(run, STELE_TAKEOVER_LEFT_OUT, "%s/%s, which is no file of a log", dir,
                                  replica->files.items[i]);
    }
    find_segments(run, dir, replica);
    for (size_t i = 0; i < replica->segment_count; i++) {
        struct takeover_segment *segment = &replica->segments[i];
        const int64_t next = i + 1 < replica->segment_count ? segment[1].base_offset : INT64_MAX;
        measure(run, dir, segment, next <= replica->recovery_point && stele_takeover_ends_with(segment->name, ".log"));
        const bool is_old =
            segment->is_torn && refuses_old_record(run, dir, segment->name, segment->bytes, segment->end_offset);
        const bool is_corrupt =
            segment->end_offset > next ||
            (segment->is_torn && segment->end_offset < stele_min_i64(next, replica->recovery_point));
        if (is_corrupt && !is_old && STELE_GUARD(814))
            takeover_refuse(run,
                            "%s/%s is corrupt at byte %lld: let Kafka "
                            "copy the replica again from another broker, or delete those records",
                            dir, segment->name, (long long)segment->bytes);
        replica->end_offset = segment->end_offset;
        replica->has_gap = replica->has_gap || segment->has_gap;
        if (segment->is_torn && segment->end_offset < next) {
            replica->segment_count = i + 1;
            const bool has_later_records = segment->has_later_batch || next != INT64_MAX;
            if (!is_corrupt && !is_old && (has_later_records || !run->is_rehearsal))
                report_truncation(run, dir, segment, has_later_records);
        } else if (segment->end_offset < next && next != INT64_MAX) {
            replica->has_gap = true;
        }
    }
}

int64_t stele_takeover_log_end(struct stele_takeover *run, const char *dir)
{
    struct takeover_replica replica = {.files = stele_takeover_list(run, dir)};
    find_segments(run, dir, &replica);
    if (replica.segment_count == 0)
        return 0;
    measure(run, dir, &replica.segments[replica.segment_count - 1], true);
    return replica.segments[replica.segment_count - 1].end_offset;
}

/* Building. */

struct building {
    struct stele_takeover *run;
    const struct takeover_replica *replica;
    struct takeover_path from, to;
};

static void link_as(const struct building *work, const char *name, const char *new_name)
{
    struct stele_takeover *run = work->run;
    const struct takeover_path from = stele_takeover_path(run, work->from.text, name);
    const struct takeover_path to = stele_takeover_path(run, work->to.text, new_name);
    const enum stele_err err =
        stele_takeover_has_failed(run) ? STELE_OK : run->host.link(run->host.arg, from.text, to.text);
    (void)stele_takeover_check(run, err, "make a hard link to", from.text);
}

static void link_if_found(const struct building *work, const char *name)
{
    if (stele_takeover_exists(work->run, work->from.text, name))
        link_as(work, name, name);
}

static void truncate_file(const struct building *work, const char *name, int64_t bytes)
{
    struct stele_takeover *run = work->run;
    struct stele_vfs *vfs = run->env->vfs;
    const struct takeover_path path = stele_takeover_path(run, work->to.text, name);
    struct stele_file *file = NULL;
    if (stele_takeover_has_failed(run) ||
        !stele_takeover_check(run, vfs->ops->open(vfs, path.text, STELE_OPEN_WRITE, &file), "open", path.text))
        return;
    (void)stele_takeover_check(run, vfs->ops->truncate(file, bytes), "truncate", path.text);
    vfs->ops->close(file);
}

/* The node rebuilds the indexes that are not linked. */
static void link_segment(const struct building *work, const struct takeover_segment *segment)
{
    static const char *const indexes[] = {".index", ".timeindex", ".txnindex"};
    char name[STELE_SEGMENT_NAME_BYTES];
    stele_segment_name(segment->base_offset, ".log", name);
    link_as(work, segment->name, name);
    if (segment->is_torn)
        truncate_file(work, name, segment->bytes);
    for (size_t i = 0; i < STELE_ARRAY_LEN(indexes) && segment->has_indexes; i++) {
        stele_segment_name(segment->base_offset, indexes[i], name);
        link_if_found(work, name);
    }
    /* A node derives a missing transaction index only when it needs it, and Kafka never would after give-back. */
    char swap[STELE_SEGMENT_NAME_BYTES];
    stele_segment_name(segment->base_offset, ".txnindex", name);
    stele_segment_name(segment->base_offset, ".txnindex.swap", swap);
    if (stele_takeover_exists(work->run, work->from.text, swap) &&
        !stele_takeover_exists(work->run, work->to.text, name))
        link_as(work, swap, name);
}

/* Without it, a gap is damage. Kafka does not record that a log was compacted under an earlier cleanup.policy, so a gap
 * has to show that. Other logs get no such state, because it makes a replica that is behind copy the whole log. */
static void write_compaction_state(const struct building *work)
{
    struct stele_takeover *run = work->run;
    const struct takeover_replica *replica = work->replica;
    struct stele_compaction_file file = {
        .generation = 1, .first_base = replica->segments[0].base_offset, .state = STELE_COMPACTION_NONE};
    uint8_t *bytes = NULL;
    size_t count = 0;
    /* After a kill, an in-sync replica that ends below this offset copies the whole log. The last segment was read
     * then, and the cleaner has not touched it. */
    const struct takeover_segment *last = &replica->segments[replica->segment_count - 1];
    const bool is_gapless = !last->has_indexes && !last->has_gap && stele_takeover_ends_with(last->name, ".log") &&
                            last->base_offset >= replica->cleaned_offset;
    file.state.gaps_below = is_gapless ? last->base_offset : replica->end_offset;
    file.state.tombstone_horizon = stele_min_i64(replica->cleaned_offset, replica->end_offset);
    file.segments = stele_takeover_alloc(run, replica->segment_count, sizeof(*file.segments));
    for (size_t i = 0; i + 1 < replica->segment_count && file.segments != NULL; i++) {
        const struct takeover_segment *segment = &replica->segments[i];
        if (segment->end_offset < segment[1].base_offset)
            file.segments[file.count++] = (struct stele_compacted_segment){.base_offset = segment->base_offset,
                                                                           .end_offset = segment->end_offset,
                                                                           .next_offset = segment[1].base_offset,
                                                                           .bytes = -1};
    }
    if (stele_takeover_check(run, stele_compaction_file_encode(run->env->mem, &file, &bytes, &count), "allocate",
                             "memory"))
        stele_takeover_write(run, work->to.text, STELE_COMPACTION_FILE, bytes, count);
    stele_mem_free(run->env->mem, bytes);
}

void stele_takeover_new_segment(struct stele_takeover *run, const char *dir, int64_t base_offset)
{
    static const char *const suffixes[] = {".log", ".index", ".timeindex"};
    char name[STELE_SEGMENT_NAME_BYTES];
    for (size_t i = 0; i < STELE_ARRAY_LEN(suffixes); i++) {
        stele_segment_name(base_offset, suffixes[i], name);
        stele_takeover_write(run, dir, name, "", 0);
    }
}

void stele_takeover_build_replica(struct stele_takeover *run, const struct takeover_replica *replica,
                                  const char *from_parent, const char *to_parent)
{
    const struct building work = {run, replica, stele_takeover_path(run, from_parent, replica->name),
                                  stele_takeover_path(run, to_parent, replica->name)};
    int64_t offset = 0;
    stele_takeover_mkdir(run, to_parent, replica->name);
    for (size_t i = 0; i < replica->segment_count; i++) {
        if (replica->segments[i].base_offset < replica->end_offset)
            link_segment(&work, &replica->segments[i]);
    }
    for (size_t i = 0; i < replica->files.count; i++) {
        const char *file = replica->files.items[i];
        if (strcmp(file, STELE_LEADER_EPOCH_FILE) == 0 ||
            (is_named(file, ".snapshot", &offset) && offset <= replica->end_offset))
            link_as(&work, file, file);
    }
    stele_takeover_new_segment(run, work.to.text, replica->end_offset);
    if (!stele_takeover_has_failed(run))
        (void)stele_takeover_check(
            run, stele_partition_metadata_write(run->env->vfs, work.to.text, &replica->topic_id, false), "write to",
            work.to.text);
    if ((replica->is_compacted || replica->has_gap) && replica->segment_count > 0 &&
        replica->end_offset > replica->segments[0].base_offset && STELE_GUARD(815))
        write_compaction_state(&work);
}
