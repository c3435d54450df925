#include "takeover/internal_topics.h"

#include "base/crc32c.h"
#include "base/guard.h"
#include "base/plural.h"
#include "coordinator/common/records.h"
#include "coordinator/transactions/txn_records.h"
#include "node/metadata/metadata_replay.h"
#include "storage/files/checkpoint.h"

#include <string.h>

/* Key types of __consumer_offsets. */
enum {
    KEY_CLASSIC_GROUP = 2,
    KEY_TOPIC_METADATA = 4, /* this and KEY_PATTERN cache what a coordinator computes again */
    KEY_SHARE_FIRST = 9,
    KEY_PATTERN = 16,
    KEY_STREAMS_LAST = 23
};

static int key_type(const struct stele_record *record)
{
    return record->key_bytes >= 2 ? stele_get_i16(record->key) : -1;
}

static bool is_skipped_type(int type)
{
    return type >= KEY_SHARE_FIRST && type <= KEY_STREAMS_LAST && type != KEY_PATTERN;
}

/* Checking. */

struct checking {
    struct stele_takeover *run;
    enum stele_internal_id id;
    struct stele_arena arena;
    int64_t skipped;
    int64_t bad_offset; /* -1: none */
};

static enum stele_err check_group_record(struct checking *work, const struct stele_record *record)
{
    struct stele_group_record group;
    const int type = key_type(record);
    const enum stele_err err = stele_group_record_read(&work->arena, record->key, (size_t)record->key_bytes,
                                                       record->value, (size_t)record->value_bytes, &group);
    if (err != STELE_OK || group.type != STELE_GROUP_RECORD_UNKNOWN || type == KEY_TOPIC_METADATA ||
        type == KEY_PATTERN)
        return err;
    work->skipped += record->value != NULL;
    return is_skipped_type(type) ? STELE_OK : STELE_CORRUPT;
}

static void check_record(void *arg, const struct stele_record *record)
{
    struct checking *work = arg;
    struct stele_txn_record transaction = {.id = ""};
    enum stele_err err = STELE_CORRUPT;
    if (record->key != NULL && work->id == STELE_INTERNAL_OFFSETS)
        err = check_group_record(work, record);
    else if (record->key != NULL)
        err = stele_txn_record_read(&work->arena, record->key, (size_t)record->key_bytes, record->value,
                                    (size_t)record->value_bytes, &transaction);
    if (err == STELE_NO_MEMORY)
        (void)stele_takeover_check(work->run, err, "allocate", "memory");
    else if (err != STELE_OK || transaction.id == NULL)
        work->bad_offset = record->offset;
    stele_arena_reset(&work->arena);
}

static void check_batch(void *arg, const struct takeover_batch *batch)
{
    struct checking *work = arg;
    if ((batch->header.attributes & STELE_BATCH_CONTROL) == 0 &&
        !stele_takeover_each_record(work->run, batch, check_record, work))
        work->bad_offset = batch->header.base_offset;
}

void stele_takeover_check_internal(struct stele_takeover *run, enum stele_internal_id id, const char *dir,
                                   const struct takeover_replica *replica)
{
    struct checking work = {.run = run, .id = id, .bad_offset = -1};
    stele_arena_init(&work.arena, run->env->mem, STELE_MEM_METADATA, 0);
    for (size_t i = 0; i < replica->segment_count; i++) {
        const struct takeover_segment *segment = &replica->segments[i];
        if (!stele_takeover_exists(run, dir, segment->name)) /* a running Kafka has cleaned it */
            continue;
        const struct takeover_scan scan =
            stele_takeover_scan(run, stele_takeover_path(run, dir, segment->name).text, 0, check_batch, &work);
        if (scan.pos < segment->bytes)
            work.bad_offset = stele_max_i64(scan.end_offset, segment->base_offset);
    }
    stele_arena_deinit(&work.arena);
    if (work.bad_offset >= 0 && STELE_GUARD(816))
        takeover_refuse(run, "%s has a corrupt or unknown record at offset %lld, which Stele cannot load: use a mirror",
                        dir, (long long)work.bad_offset);
    if (work.skipped > 0)
        stele_takeover_report(run, STELE_TAKEOVER_LEFT_OUT,
                              "the members of share groups and streams groups (%lld record%s in %s)",
                              STELE_COUNTED(work.skipped), replica->name);
}

static void check_running_replica(struct stele_takeover *run, enum stele_internal_id id, const char *dir,
                                  const char *name)
{
    const struct takeover_names files = stele_takeover_list(run, dir);
    struct takeover_replica replica = {.name = name};
    replica.segments = stele_takeover_alloc(run, files.count, sizeof(*replica.segments));
    for (size_t i = 0; i < files.count && replica.segments != NULL; i++) {
        if (stele_takeover_ends_with(files.items[i], ".log"))
            replica.segments[replica.segment_count++].name = files.items[i];
    }
    stele_takeover_check_internal(run, id, dir, &replica);
}

void stele_takeover_check_running_internal(struct stele_takeover *run, const char *log_dir)
{
    const struct takeover_names names = stele_takeover_list(run, log_dir);
    for (size_t i = 0; i < names.count; i++) {
        char topic[STELE_TOPIC_NAME_MAX + 1];
        int32_t number = 0;
        enum stele_dir_kind kind;
        if (stele_partition_dir_parse(names.items[i], topic, &number, &kind) != STELE_OK || kind != STELE_DIR_LIVE)
            continue;
        const struct stele_internal_kind *internal = stele_internal_kind_named(topic, STELE_METADATA_LEVEL);
        if (internal != NULL)
            check_running_replica(run, internal->id, stele_takeover_path(run, log_dir, names.items[i]).text,
                                  names.items[i]);
    }
}

/* Share groups, on the way back.
 *
 * Stele skips the records of Kafka's share groups and streams groups, and so lets another group take such an id. Kafka
 * loads no group of a partition in which a consumer group's record follows them, so they are removed. */

struct noted_group {
    struct noted_group *next;
    const char *id;
    bool is_share;       /* it exists as a share group of Stele */
    bool has_skipped;    /* it has records that Stele skips */
    int64_t replaced_at; /* the last record of a classic or consumer group that follows one of those; 0: none */
};

struct group_search {
    struct stele_takeover *run;
    struct stele_arena arena;
    struct noted_group *groups; /* in the run's arena */
    bool has_replaced, is_malformed;
};

/* The group id that follows the key's type. It has no zero byte at its end. */
static struct stele_takeover_bytes group_of(const struct stele_record *record)
{
    const int32_t count = record->key_bytes >= 4 ? stele_get_i16(record->key + 2) : -1;
    return count >= 0 && count <= record->key_bytes - 4 ? (struct stele_takeover_bytes){record->key + 4, (size_t)count}
                                                        : (struct stele_takeover_bytes){record->key, 0};
}

static struct noted_group *find_group(struct noted_group *group, const struct stele_record *record)
{
    const struct stele_takeover_bytes id = group_of(record);
    while (group != NULL && (strlen(group->id) != id.count || memcmp(group->id, id.bytes, id.count) != 0))
        group = group->next;
    return group;
}

static bool is_share_epoch(struct group_search *work, const struct stele_record *record)
{
    struct stele_group_record group;
    const enum stele_err err = stele_group_record_read(&work->arena, record->key, (size_t)record->key_bytes,
                                                       record->value, (size_t)record->value_bytes, &group);
    if (err == STELE_NO_MEMORY)
        (void)stele_takeover_check(work->run, err, "allocate", "memory");
    stele_arena_reset(&work->arena);
    return err == STELE_OK && group.type == STELE_GROUP_RECORD_EPOCH && !group.is_tombstone && group.epoch.is_share;
}

static void search_record(void *arg, const struct stele_record *record)
{
    struct group_search *work = arg;
    const int type = key_type(record);
    if (type != KEY_CLASSIC_GROUP && type != STELE_GROUP_RECORD_EPOCH && !is_skipped_type(type))
        return;
    const bool is_share = type == STELE_GROUP_RECORD_EPOCH && is_share_epoch(work, record);
    struct noted_group *group = find_group(work->groups, record);
    if (group == NULL && (is_share || is_skipped_type(type)) &&
        (group = stele_takeover_alloc(work->run, 1, sizeof(*group))) != NULL) {
        const struct stele_takeover_bytes id = group_of(record);
        group->id = stele_takeover_text(work->run, "%.*s", (int)id.count, (const char *)id.bytes);
        group->next = work->groups;
        work->groups = group;
    }
    if (group == NULL)
        return;
    if (type == STELE_GROUP_RECORD_EPOCH)
        group->is_share = is_share;
    if (is_skipped_type(type)) {
        group->has_skipped = true;
    } else if (group->has_skipped && STELE_GUARD(1374)) {
        group->replaced_at = record->offset;
        work->has_replaced = true;
    }
}

static void search_batch(void *arg, const struct takeover_batch *batch)
{
    struct group_search *work = arg;
    if ((batch->header.attributes & STELE_BATCH_CONTROL) == 0 &&
        !stele_takeover_each_record(work->run, batch, search_record, work))
        work->is_malformed = true;
}

static void search_groups(struct group_search *work, const char *dir)
{
    struct stele_takeover *run = work->run;
    const struct takeover_names names = stele_takeover_list(run, dir);
    stele_arena_init(&work->arena, run->env->mem, STELE_MEM_METADATA, 0);
    for (size_t i = 0; i < names.count; i++) {
        if (stele_takeover_ends_with(names.items[i], ".log") &&
            !stele_takeover_scan(run, stele_takeover_path(run, dir, names.items[i]).text, 0, search_batch, work)
                 .is_whole)
            work->is_malformed = true;
    }
    stele_arena_deinit(&work->arena);
}

void stele_takeover_check_share_groups(struct stele_takeover *run, const char *dir)
{
    struct group_search work = {.run = run};
    search_groups(&work, dir);
    if (work.has_replaced && work.is_malformed)
        takeover_refuse(run, "%s has a corrupt record: start the cluster, and run stele doctor", dir);
    for (const struct noted_group *group = work.groups; group != NULL; group = group->next) {
        if (group->is_share)
            takeover_refuse(run,
                            "Kafka cannot hold the position of the share group %s: start Stele, note its offsets with "
                            "stele group describe, delete it, and make a new plan",
                            group->id);
        else if (group->replaced_at > 0)
            stele_takeover_report(run, STELE_TAKEOVER_NOTE,
                                  "Kafka's earlier share or streams group %s does not return, because its id was used "
                                  "again",
                                  group->id);
    }
}

/* Rewriting. */

struct rewriting {
    struct stele_takeover *run;
    enum stele_internal_id id;
    struct noted_group *groups; /* NULL: a downgrade; otherwise only the records of replaced groups are removed */
    struct stele_file *file;    /* NULL: nothing is written */
    int64_t pos;
    struct stele_batch_header header; /* of the batch that is being written */
    struct takeover_buffer batch;     /* reused */
    bool is_malformed;
};

static void copy_bytes(struct stele_reader *in, struct stele_writer *out, size_t count)
{
    const uint8_t *bytes = stele_read_bytes(in, count);
    if (bytes != NULL)
        stele_write_bytes(out, bytes, count);
}

static void copy_string(struct stele_reader *in, struct stele_writer *out)
{
    const uint32_t length = stele_read_uvarint(in) - 1;
    stele_write_i16(out, (int16_t)length);
    copy_bytes(in, out, length);
}

static int32_t copy_count(struct stele_reader *in, struct stele_writer *out)
{
    const int32_t count = (int32_t)(stele_read_uvarint(in) - 1);
    stele_write_i32(out, count);
    return count;
}

/* Version 4 becomes 3. */
static void downgrade_offset(struct stele_reader *in, struct stele_writer *out)
{
    stele_write_i16(out, 3);
    copy_bytes(in, out, 8 + 4); /* offset and leader epoch */
    copy_string(in, out);
    copy_bytes(in, out, 8); /* commit time */
}

/* Version 1 becomes 0. */
static void downgrade_transaction(struct stele_reader *in, struct stele_writer *out)
{
    stele_write_i16(out, 0);
    copy_bytes(in, out, 8 + 2 + 4 + 1); /* producer id, epoch, timeout and state */
    for (int32_t topics = copy_count(in, out); topics > 0 && !in->failed; topics--) {
        copy_string(in, out);
        copy_bytes(in, out, 4 * (size_t)(uint32_t)copy_count(in, out));
        for (uint32_t tags = stele_read_uvarint(in); tags > 0 && !in->failed; tags--) {
            (void)stele_read_uvarint(in);
            (void)stele_read_bytes(in, stele_read_uvarint(in));
        }
    }
    copy_bytes(in, out, 8 + 8); /* the times of the change and of the start */
}

static void append_varint(struct rewriting *work, int64_t number)
{
    uint8_t bytes[10];
    struct stele_writer out = stele_writer_of(bytes, sizeof(bytes));
    stele_write_varlong(&out, number);
    stele_takeover_append(work->run, &work->batch, bytes, stele_writer_pos(&out));
}

/* The batch builder cannot skip offsets. These records have no headers. */
static void append_record(struct rewriting *work, const struct stele_record *record)
{
    const int64_t time_delta = (int64_t)((uint64_t)record->timestamp - (uint64_t)work->header.base_timestamp);
    const int64_t offset_delta = record->offset - work->header.base_offset;
    const int32_t value_length = record->value != NULL ? record->value_bytes : -1;
    append_varint(work, (int64_t)(2 + stele_varlong_bytes(time_delta) + stele_varlong_bytes(offset_delta) +
                                  stele_varint_bytes(record->key_bytes) + stele_varint_bytes(value_length)) +
                            record->key_bytes + record->value_bytes);
    append_varint(work, 0); /* attributes */
    append_varint(work, time_delta);
    append_varint(work, offset_delta);
    append_varint(work, record->key_bytes);
    stele_takeover_append(work->run, &work->batch, record->key, (size_t)record->key_bytes);
    append_varint(work, value_length);
    stele_takeover_append(work->run, &work->batch, record->value, (size_t)record->value_bytes);
    append_varint(work, 0);
    work->header.record_count++;
}

static void keep_unless_replaced(void *arg, const struct stele_record *record)
{
    struct rewriting *work = arg;
    const struct noted_group *group = is_skipped_type(key_type(record)) ? find_group(work->groups, record) : NULL;
    if (group == NULL || record->offset >= group->replaced_at)
        append_record(work, record);
}

static void downgrade_record(void *arg, const struct stele_record *record)
{
    struct rewriting *work = arg;
    const bool is_group = work->id == STELE_INTERNAL_OFFSETS;
    struct stele_reader in =
        stele_reader_of(record->value != NULL ? record->value : record->key, (size_t)record->value_bytes);
    const int16_t version = stele_read_i16(&in);
    if (is_group && key_type(record) > KEY_CLASSIC_GROUP)
        return;
    if (version < (is_group ? 4 : 1)) {
        append_record(work, record);
        return;
    }
    const size_t capacity = 4 * (size_t)record->value_bytes; /* a count grows from one byte to four */
    uint8_t *bytes = stele_mem_raw(work->run->env->mem, STELE_MEM_LOG, capacity);
    if (stele_takeover_check(work->run, bytes != NULL ? STELE_OK : STELE_NO_MEMORY, "allocate", "memory")) {
        struct stele_writer out = stele_writer_of(bytes, capacity);
        struct stele_record older = *record;
        (is_group ? downgrade_offset : downgrade_transaction)(&in, &out);
        work->is_malformed =
            work->is_malformed || in.failed || out.failed || (is_group && key_type(record) == KEY_CLASSIC_GROUP);
        older.value = bytes;
        older.value_bytes = (int32_t)stele_writer_pos(&out);
        append_record(work, &older);
    }
    stele_mem_free(work->run->env->mem, bytes);
}

static void rewrite_batch(void *arg, const struct takeover_batch *batch)
{
    struct rewriting *work = arg;
    const bool is_control = (batch->header.attributes & STELE_BATCH_CONTROL) != 0;
    work->batch.count = 0;
    stele_takeover_append(work->run, &work->batch, batch->bytes, is_control ? batch->count : STELE_BATCH_HEADER_BYTES);
    work->header = batch->header;
    work->header.record_count = 0;
    if (!is_control && !stele_takeover_each_record(
                           work->run, batch, work->groups != NULL ? keep_unless_replaced : downgrade_record, work))
        work->is_malformed = true;
    if (stele_takeover_has_failed(work->run) || work->file == NULL)
        return;
    if (!is_control) {
        work->header.length = (int32_t)(work->batch.count - STELE_BATCH_PREFIX_BYTES);
        work->header.attributes = (int16_t)(work->header.attributes & ~STELE_BATCH_CODEC_MASK);
        stele_batch_header_write(&work->header, work->batch.bytes);
        stele_put_u32(work->batch.bytes + STELE_BATCH_POS_CRC,
                      stele_crc32c(0, work->batch.bytes + STELE_BATCH_POS_ATTRIBUTES,
                                   work->batch.count - STELE_BATCH_POS_ATTRIBUTES));
    }
    (void)stele_takeover_check(work->run, stele_file_write(work->file, work->batch.bytes, work->batch.count, work->pos),
                               "write", "a segment of an internal topic");
    work->pos += (int64_t)work->batch.count;
}

static void rewrite_segment(struct rewriting *work, const char *dir, const char *name)
{
    struct stele_takeover *run = work->run;
    struct stele_vfs *vfs = run->env->vfs;
    const struct takeover_path path = stele_takeover_path(run, dir, name),
                               next = stele_takeover_path(run, dir, "stele-downgrade");
    const unsigned flags = STELE_OPEN_WRITE | STELE_OPEN_CREATE | STELE_OPEN_TRUNCATE;
    if (stele_takeover_has_failed(run) ||
        !stele_takeover_check(run, vfs->ops->open(vfs, next.text, flags, &work->file), "create", next.text))
        return;
    work->pos = 0;
    const bool is_whole = stele_takeover_scan(run, path.text, 0, rewrite_batch, work).is_whole;
    if (stele_takeover_check(run, is_whole && !work->is_malformed ? STELE_OK : STELE_CORRUPT, "convert", path.text) &&
        stele_takeover_check(run, vfs->ops->sync(work->file), "sync", next.text))
        (void)stele_takeover_check(run, vfs->ops->rename(vfs, next.text, path.text), "replace", path.text);
    vfs->ops->close(work->file);
}

void stele_takeover_check_downgrade(struct stele_takeover *run, enum stele_internal_id id, const char *dir)
{
    struct rewriting work = {.run = run, .id = id};
    const struct takeover_names names = stele_takeover_list(run, dir);
    for (size_t i = 0; i < names.count && !work.is_malformed; i++) {
        if (stele_takeover_ends_with(names.items[i], ".log") &&
            !stele_takeover_scan(run, stele_takeover_path(run, dir, names.items[i]).text, 0, rewrite_batch, &work)
                 .is_whole)
            work.is_malformed = true;
    }
    if (work.is_malformed && STELE_GUARD(908))
        takeover_refuse(run, "%s has a corrupt record, or one that Kafka before 3.5 cannot hold: run stele doctor",
                        dir);
}

static void rewrite_replica(struct rewriting work, const char *dir)
{
    struct stele_takeover *run = work.run;
    const struct takeover_names names = stele_takeover_list(run, dir);
    for (size_t i = 0; i < names.count; i++) {
        if (stele_takeover_ends_with(names.items[i], ".index") ||
            stele_takeover_ends_with(names.items[i], ".timeindex"))
            stele_takeover_remove(run, dir, names.items[i]);
    }
    for (size_t i = 0; i < names.count; i++) {
        if (stele_takeover_ends_with(names.items[i], ".log"))
            rewrite_segment(&work, dir, names.items[i]);
    }
}

void stele_takeover_downgrade_internal(struct stele_takeover *run, enum stele_internal_id id, const char *dir)
{
    rewrite_replica((struct rewriting){.run = run, .id = id}, dir);
}

void stele_takeover_remove_replaced_groups(struct stele_takeover *run, const char *dir)
{
    struct group_search search = {.run = run};
    search_groups(&search, dir);
    if (search.has_replaced)
        rewrite_replica((struct rewriting){.run = run, .id = STELE_INTERNAL_OFFSETS, .groups = search.groups}, dir);
}
