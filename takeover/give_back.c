/* stele takeover give-back. The partitions stay in place. Every step can be repeated, and none needs Stele's metadata,
 * so only the first run checks the node. */
#include "base/guard.h"
#include "node/core/context.h"
#include "storage/files/log_state.h"
#include "storage/files/manifest.h"
#include "storage/segment/segment.h"
#include "takeover/file_settings.h"
#include "takeover/internal_topics.h"
#include "takeover/log_dir.h"
#include "takeover/metadata_dir.h"
#include "takeover/to_stele.h"

#include <stdio.h>
#include <string.h>

/* In kafka-before: the plan with which give-back began. Only the stages change before it is there. */
#define RETURN_PLAN_FILE "stele-return-plan"

struct returning {
    struct stele_takeover *run;
    const struct stele_takeover_node *node;
    struct stele_takeover_bytes plan_file;
    struct takeover_plan plan;
    struct kraft_state kafka;
    struct takeover_dirs dirs;
    const char *stele_id; /* the cluster id in Stele's files */
};

struct replica_name {
    char topic[STELE_TOPIC_NAME_MAX + 1];
    int32_t number;
    enum stele_dir_kind kind;
};

/* Whether `name` is the directory of a partition other than the metadata log. */
static bool is_replica(const char *name, struct replica_name *out)
{
    return stele_partition_dir_parse(name, out->topic, &out->number, &out->kind) == STELE_OK &&
           strcmp(name, TAKEOVER_METADATA_DIR) != 0;
}

/* The kind of an internal topic that this Kafka could not read as it is, or NULL. */
static const struct stele_internal_kind *to_downgrade(struct returning *work, const char *topic)
{
    return stele_kraft_state_version(&work->kafka) < KRAFT_3_5 ? stele_internal_kind_named(topic, STELE_METADATA_LEVEL)
                                                               : NULL;
}

/* Empty if Stele has not run, or if give-back has deleted it. The caller clears it. */
static struct stele_manifest read_manifest(struct stele_takeover *run, const char *dir)
{
    struct stele_manifest manifest = {.mem = run->env->mem};
    struct stele_manifest_files files;
    if (!stele_takeover_has_failed(run))
        (void)stele_takeover_check(run, stele_manifest_read(&manifest, run->env->vfs, dir, &files), "read",
                                   stele_takeover_path(run, dir, STELE_MANIFEST_FILE).text);
    return manifest;
}

/* Checking. */

static bool lacks_a_segment(struct stele_takeover *run, const char *path, const struct stele_manifest_entry *entry)
{
    char name[STELE_SEGMENT_NAME_BYTES];
    bool lacks = false;
    for (int i = 0; entry != NULL && entry->layout != NULL && i < entry->layout->segment_count; i++) {
        const struct stele_layout_segment *segment = &entry->layout->segments[i];
        stele_segment_name(segment->base_offset, ".log", name);
        lacks = lacks || (segment->end_offset > entry->log_start_offset &&
                          stele_takeover_stat(run, path, name).bytes < segment->bytes);
    }
    return lacks && STELE_GUARD(901);
}

/* Damage does not count in the segments before that of the log start offset, which Kafka deletes. */
static bool has_damage(const struct stele_log_state *state, const struct stele_manifest_entry *entry)
{
    int64_t from = 0;
    for (int i = 0; entry != NULL && entry->layout != NULL && i < entry->layout->segment_count; i++) {
        if (entry->layout->segments[i].base_offset <= entry->log_start_offset)
            from = entry->layout->segments[i].base_offset;
    }
    return stele_log_state_is_damaged(state, from, INT64_MAX);
}

static void check_replica(struct stele_takeover *run, const char *path, const struct stele_manifest_entry *entry)
{
    const struct takeover_names names = stele_takeover_list(run, path);
    struct stele_log_state state = STELE_LOG_STATE_NONE;
    (void)stele_takeover_check(run, stele_log_state_read(run->env->vfs, path, &state), "read", path);
    bool is_damaged = has_damage(&state, entry) || state.aside_copy != 0 || lacks_a_segment(run, path, entry);
    for (size_t i = 0; i < names.count; i++)
        is_damaged = is_damaged || strstr(names.items[i], ".aside-") != NULL;
    if (is_damaged)
        takeover_refuse(run,
                        "%s is damaged or being repaired, which Kafka would not notice: start the cluster, and run "
                        "stele doctor",
                        path);
}

/* If not, it may have been metadata.log.dir, or have been added since. */
static bool had_replicas(struct stele_takeover *run, const struct takeover_dir *dir)
{
    const struct takeover_names names = stele_takeover_list(run, dir->before);
    struct replica_name replica;
    bool has_one = false;
    for (size_t i = 0; i < names.count; i++)
        has_one = has_one || is_replica(names.items[i], &replica);
    return has_one;
}

static void check_dir(struct returning *work, const struct takeover_dir *dir)
{
    struct stele_takeover *run = work->run;
    const struct takeover_names names = stele_takeover_list(run, dir->path);
    struct stele_manifest manifest = read_manifest(run, dir->path);
    const bool is_clean = stele_takeover_exists(run, dir->path, STELE_CLEAN_SHUTDOWN_FILE);
    struct replica_name replica;
    int count = 0;
    stele_takeover_check_identity(run, dir->path, work->node->node_id, work->stele_id);
    for (size_t i = 0; i < names.count; i++) {
        const struct takeover_path path = stele_takeover_path(run, dir->path, names.items[i]);
        if (!is_replica(names.items[i], &replica) || replica.kind == STELE_DIR_DELETE)
            continue;
        if (replica.kind == STELE_DIR_FUTURE)
            takeover_refuse(run, "%s is being moved between log directories: let Stele finish that", path.text);
        count++;
        if (replica.kind != STELE_DIR_LIVE || !is_clean)
            continue;
        check_replica(run, path.text, stele_manifest_find(&manifest, replica.topic, replica.number));
        if (strcmp(replica.topic, STELE_OFFSETS_TOPIC_NAME) == 0)
            stele_takeover_check_share_groups(run, path.text);
        const struct stele_internal_kind *internal = to_downgrade(work, replica.topic);
        if (internal != NULL)
            stele_takeover_check_downgrade(run, internal->id, path.text);
    }
    stele_manifest_clear(&manifest);
    if (count > 0 && !is_clean)
        takeover_refuse(run, "Stele did not stop cleanly in %s: start it, stop it with SIGTERM, and make a new plan",
                        dir->path);
    stele_takeover_report(run, STELE_TAKEOVER_KEPT, "replicas in %s: %d", dir->path, count);
    if (count > 0 && !had_replicas(run, dir))
        stele_takeover_report(run, STELE_TAKEOVER_NOTE,
                              "Kafka had no replicas in %s: add it to Kafka's log.dirs, or Kafka starts without them",
                              dir->path);
}

/* Kafka would create a missing replica empty, and might elect it. It does not start with a duplicate. */
static void check_partition(struct returning *work, const struct kraft_record *partition)
{
    struct stele_takeover *run = work->run;
    const struct kraft_entry *topic =
        stele_kraft_state_find(&work->kafka, &(struct kraft_record){.type = KRAFT_TOPIC, .id = partition->id});
    if (topic == NULL)
        return;
    const char *name = stele_takeover_text(run, "%s-%d", topic->record.name, (int)partition->number);
    int found = 0, current = 0;
    for (int i = 0; i < work->dirs.count; i++) {
        const char *dir = work->dirs.items[i].path;
        if (stele_takeover_exists(run, dir, name)) {
            found++;
            current += stele_takeover_is_of_topic(run, stele_takeover_path(run, dir, name).text, &partition->id);
        }
    }
    if (found > 1)
        takeover_refuse(run, "%s is in two log directories: start the cluster, and run stele doctor", name);
    if (current == 0 && stele_node_set_has(&partition->partition.isr, work->node->node_id) && STELE_GUARD(900))
        takeover_refuse(run,
                        "the in-sync replica %s is missing: name all of Stele's directories in log.dirs, or start and "
                        "stop the cluster, and make a new plan",
                        name);
}

/* A node that has got a new disk since the takeover has no plan of it. */
static void check_node(struct returning *work)
{
    struct stele_takeover *run = work->run;
    const struct takeover_path metadata = stele_takeover_path(run, work->dirs.items[0].path, TAKEOVER_METADATA_DIR);
    const struct stele_takeover_bytes file = stele_takeover_read(run, metadata.text, TAKEOVER_PLAN_FILE);
    struct takeover_plan applied = work->plan;
    if (file.count > 0 && !stele_takeover_plan_decode(run, file, &applied, NULL))
        return;
    const struct stele_metadata_point end = stele_takeover_read_metadata(run, metadata.text, NULL, NULL);
    if (!stele_uuid_equal(&applied.takeover_id, &work->plan.takeover_id) ||
        (stele_takeover_is_ahead(&end, &work->plan.source) && STELE_GUARD(818)))
        takeover_refuse(run, "the plan is stale: this node has newer metadata. Make a new one from all controllers");
    struct stele_meta_properties first;
    char own_id[STELE_UUID_TEXT_BYTES];
    if (!stele_takeover_read_identity(run, work->dirs.items[0].path, &first))
        return;
    (void)stele_takeover_cluster_uuid(&work->plan, own_id);
    work->stele_id =
        strcmp(first.cluster_id, own_id) == 0 ? stele_takeover_text(run, "%s", own_id) : work->plan.cluster_id;
    for (int i = 0; i < work->dirs.count; i++)
        check_dir(work, &work->dirs.items[i]);
    KRAFT_EACH (entry, &work->kafka, KRAFT_PARTITION)
        check_partition(work, &entry->record);
    if (stele_kraft_state_broker(&work->kafka, work->node->node_id) == NULL)
        return;
    stele_takeover_report_retention(&work->kafka, work->node);
    stele_takeover_report(run, STELE_TAKEOVER_NOTE,
                          "Kafka deletes records by the retention in its own server.properties: if you have raised it "
                          "in Stele's file, raise it there before you start Kafka");
}

/* Changing. */

static void remove_stele_files(struct stele_takeover *run, const char *dir)
{
    const struct takeover_names names = stele_takeover_list(run, dir);
    struct replica_name replica;
    for (size_t i = 0; i < names.count; i++) {
        const char *name = names.items[i];
        if (stele_takeover_starts_with(name, "stele-") && stele_takeover_is_data(name) && !is_replica(name, &replica))
            stele_takeover_remove(run, dir, name);
    }
}

/* Kafka deletes records on the word of these files, which have no checksum, so they are written from the manifest. They
 * have no line for the metadata log. */
static void write_checkpoint(struct stele_takeover *run, const char *dir, const struct stele_manifest *manifest,
                             const char *name, size_t field)
{
    struct stele_checkpoint checkpoint;
    enum stele_err err = STELE_OK;
    if (stele_takeover_has_failed(run))
        return;
    stele_checkpoint_init(&checkpoint, run->env->mem);
    for (int i = 0; i < manifest->count && err == STELE_OK; i++) {
        const struct stele_manifest_entry *entry = &manifest->entries[i];
        const int64_t offset = *(const int64_t *)(const void *)((const char *)entry + field);
        if (strcmp(entry->topic, STELE_METADATA_TOPIC_NAME) != 0)
            err = stele_checkpoint_add(&checkpoint, entry->topic, entry->partition, stele_max_i64(offset, 0));
    }
    (void)stele_takeover_check(run,
                               err == STELE_OK ? stele_checkpoint_write(&checkpoint, run->env->vfs, dir, name) : err,
                               "write", stele_takeover_path(run, dir, name).text);
    stele_checkpoint_deinit(&checkpoint);
}

/* Without a manifest, they are those of apply or of an earlier run. */
static void write_checkpoints(struct stele_takeover *run, const char *dir)
{
    struct stele_manifest manifest = read_manifest(run, dir);
    if (manifest.generation > 0 && STELE_GUARD(902)) {
        write_checkpoint(run, dir, &manifest, STELE_RECOVERY_POINT_FILE,
                         offsetof(struct stele_manifest_entry, recovery_point));
        write_checkpoint(run, dir, &manifest, STELE_LOG_START_FILE,
                         offsetof(struct stele_manifest_entry, log_start_offset));
        write_checkpoint(run, dir, &manifest, STELE_HIGH_WATERMARK_FILE,
                         offsetof(struct stele_manifest_entry, high_watermark));
    }
    stele_manifest_clear(&manifest);
}

static void restore_file(struct stele_takeover *run, const struct takeover_dir *dir, const char *name)
{
    const struct stele_takeover_bytes file = stele_takeover_read(run, dir->before, name);
    if (file.count > 0)
        stele_takeover_replace(run, dir->path, name, file.bytes, file.count);
}

/* Kafka starts from a snapshot without a log as after it has fetched one. */
static void write_metadata(const struct returning *work, const char *parent)
{
    char name[STELE_METADATA_SNAPSHOT_NAME_BYTES];
    stele_metadata_snapshot_name(&work->plan.target, "", name);
    stele_takeover_remove(work->run, parent, TAKEOVER_METADATA_DIR);
    stele_takeover_mkdir(work->run, parent, TAKEOVER_METADATA_DIR);
    stele_takeover_write(work->run, stele_takeover_path(work->run, parent, TAKEOVER_METADATA_DIR).text, name,
                         work->plan.batches.bytes, work->plan.batches.count);
}

static void convert(struct returning *work, const struct takeover_dir *dir)
{
    struct stele_takeover *run = work->run;
    const struct kraft_record *broker = stele_kraft_state_broker(&work->kafka, work->node->node_id);
    const struct takeover_names names = stele_takeover_list(run, dir->path);
    struct replica_name replica;
    for (size_t i = 0; i < names.count; i++) {
        const struct takeover_path path = stele_takeover_path(run, dir->path, names.items[i]);
        if (!is_replica(names.items[i], &replica))
            continue;
        const struct stele_internal_kind *internal = to_downgrade(work, replica.topic);
        if (internal != NULL && replica.kind == STELE_DIR_LIVE)
            stele_takeover_downgrade_internal(run, internal->id, path.text);
        else if (strcmp(replica.topic, STELE_OFFSETS_TOPIC_NAME) == 0 && replica.kind == STELE_DIR_LIVE)
            stele_takeover_remove_replaced_groups(run, path.text);
        remove_stele_files(run, path.text);
    }
    write_checkpoints(run, dir->path);
    remove_stele_files(run, dir->path);
    restore_file(run, dir, TAKEOVER_BOOTSTRAP_FILE);
    /* With another epoch than its registration's, Kafka takes the broker for killed, and out of every ISR and ELR. */
    if (!stele_takeover_has_failed(run))
        (void)stele_takeover_check(
            run, stele_clean_shutdown_write(run->env->vfs, dir->path, broker != NULL ? broker->long_number : -1),
            "write to", dir->path);
    stele_takeover_sync_tree(run, dir->path);
}

/* A disk that is new since the takeover keeps its directory id, and gets Kafka's cluster id. */
static void keep_identity(const struct returning *work, const struct takeover_dir *dir)
{
    struct stele_takeover *run = work->run;
    struct stele_meta_properties identity;
    if (stele_takeover_exists(run, dir->before, STELE_META_PROPERTIES_FILE) || stele_takeover_has_failed(run))
        return;
    if (!stele_takeover_read_identity(run, dir->path, &identity)) {
        (void)stele_takeover_check(run, STELE_CORRUPT, "read " STELE_META_PROPERTIES_FILE " in", dir->path);
        return;
    }
    (void)snprintf(identity.cluster_id, sizeof(identity.cluster_id), "%s", work->plan.cluster_id);
    stele_takeover_mkdir(run, dir->path, STELE_KAFKA_BEFORE_DIR);
    stele_takeover_sync_dir(run, dir->path);
    if (!stele_takeover_has_failed(run))
        (void)stele_takeover_check(
            run, stele_meta_properties_write(run->env->vfs, dir->before, &identity, stele_env_wall_ms(run->env)),
            "write to", dir->before);
}

static void convert_all(struct returning *work)
{
    struct stele_takeover *run = work->run;
    struct takeover_dir *dirs = work->dirs.items;
    for (int i = 0; i < work->dirs.count; i++)
        stele_takeover_set_stage(run, &dirs[i], TAKEOVER_RETURNING);
    for (int i = 0; i < work->dirs.count; i++)
        keep_identity(work, &dirs[i]);
    stele_takeover_replace(run, dirs[0].before, RETURN_PLAN_FILE, work->plan_file.bytes, work->plan_file.count);
    stele_takeover_bar_kafka(run, dirs[0].path);
    write_metadata(work, dirs[0].path);
    for (int i = work->dirs.count - 1; i >= 0; i--) {
        convert(work, &dirs[i]);
        restore_file(run, &dirs[i], STELE_META_PROPERTIES_FILE);
    }
}

static void delete_before(struct returning *work)
{
    for (int i = 0; i < work->dirs.count; i++)
        stele_takeover_set_stage(work->run, &work->dirs.items[i], TAKEOVER_RETURNED);
    for (int i = 0; i < work->dirs.count; i++) {
        stele_takeover_remove(work->run, work->dirs.items[i].path, STELE_KAFKA_BEFORE_DIR);
        stele_takeover_remove(work->run, work->dirs.items[i].path, TAKEOVER_DELETED_DIR);
        stele_takeover_sync_dir(work->run, work->dirs.items[i].path);
    }
    stele_takeover_dirs_end(&work->dirs);
}

static bool holds_plan(struct stele_takeover *run, const char *dir, const char *name, struct stele_takeover_bytes plan)
{
    const struct stele_takeover_bytes found = stele_takeover_read(run, dir, name);
    return found.count == plan.count && memcmp(found.bytes, plan.bytes, plan.count) == 0;
}

static void give_back(struct returning *work)
{
    struct stele_takeover *run = work->run;
    const struct takeover_dir *first = &work->dirs.items[0];
    const bool is_converted = (work->dirs.stages & TAKEOVER_STAGE_BIT(TAKEOVER_RETURNED)) != 0;
    const struct takeover_path metadata = stele_takeover_path(run, first->path, TAKEOVER_METADATA_DIR);
    char snapshot[STELE_METADATA_SNAPSHOT_NAME_BYTES];
    stele_metadata_snapshot_name(&work->plan.target, "", snapshot);
    if (work->dirs.stages == 0 && !stele_takeover_is_steles(run, metadata.text)) {
        if (!holds_plan(run, metadata.text, snapshot, work->plan.batches))
            takeover_refuse(run, "%s is Kafka's, and was not given back with this plan", first->path);
        stele_takeover_sync_dir(run, first->path);
        return;
    }
    if (!is_converted && !stele_takeover_exists(run, first->before, RETURN_PLAN_FILE))
        check_node(work);
    else if (!is_converted && !holds_plan(run, first->before, RETURN_PLAN_FILE, work->plan_file))
        takeover_refuse(run, "give-back began with another plan: use %s/" RETURN_PLAN_FILE, first->before);
    if (!stele_takeover_confirm(run))
        return;
    if (!is_converted)
        convert_all(work);
    delete_before(work);
}

void stele_takeover_give_back(struct stele_takeover *run, const struct stele_takeover_node *node,
                              struct stele_takeover_bytes plan)
{
    const unsigned stages = TAKEOVER_STAGE_BIT(TAKEOVER_RETURNING) | TAKEOVER_STAGE_BIT(TAKEOVER_RETURNED);
    struct returning work = {.run = run, .node = node, .plan_file = plan, .kafka.run = run};
    if (stele_takeover_plan_decode(run, plan, &work.plan, &work.kafka) && !work.plan.is_return)
        takeover_refuse(run, "this is the plan of the takeover: make a new one from Stele's stopped controllers");
    if (stele_takeover_is_ok(run) && stele_takeover_dirs_open(&work.dirs, run, node, true, stages))
        give_back(&work);
    stele_takeover_dirs_close(&work.dirs);
    stele_kraft_state_deinit(&work.kafka);
}
