#include "node/quorum/quorum_recovery.h"

#include "base/crc32c.h"
#include "base/guard.h"

#include <stdio.h>
#include <string.h>

/* The lost cluster may have handed out leader epochs and producer ids that the survivor's metadata lacks, but that its
 * logs or the clients have. A producer with a reused id would have its records dropped as duplicates. */
enum { LEADER_EPOCH_GAP = 1000, PRODUCER_ID_GAP = 1000000000, PRODUCER_ID_RANGES = 65536 };

/* Cluster ids. Nodes of different releases compare them, so the derivation must never change. */

enum { DERIVED_BYTES = 8 };

static struct stele_uuid successor_of(const struct stele_uuid *old_id, uint64_t random)
{
    struct stele_uuid id;
    bool is_usable = false;
    for (uint32_t salt = 0; !is_usable; salt++) {
        const uint64_t high = (uint64_t)stele_crc32c(salt, old_id->bytes, DERIVED_BYTES) << 32 |
                              stele_crc32c(salt, old_id->bytes + DERIVED_BYTES, DERIVED_BYTES);
        id = stele_uuid_make(high, random, &is_usable);
    }
    return id;
}

bool stele_cluster_id_replaces(const char *new_id, const char *old_id)
{
    struct stele_uuid newer, older;
    if (stele_uuid_parse(new_id, strlen(new_id), &newer) != STELE_OK ||
        stele_uuid_parse(old_id, strlen(old_id), &older) != STELE_OK)
        return false;
    const struct stele_uuid expected = successor_of(&older, 0);
    return memcmp(newer.bytes, expected.bytes, DERIVED_BYTES) == 0;
}

/* Reading. */

static bool has_file(const struct stele_quorum_recovery *recovery, const char *dir, const char *name)
{
    struct stele_vfs *vfs = recovery->env->vfs;
    char path[STELE_PATH_BYTES];
    struct stele_stat stat;
    return stele_path_join(path, dir, name) == STELE_OK && vfs->ops->stat(vfs, path, &stat) != STELE_NOT_FOUND;
}

static enum stele_err open_directory(struct stele_quorum_recovery *recovery, int at, struct stele_error *error)
{
    struct stele_vfs *vfs = recovery->env->vfs;
    const char *dir = recovery->paths[at];
    char path[STELE_PATH_BYTES];
    if (!has_file(recovery, dir, STELE_META_PROPERTIES_FILE))
        return stele_error_set(
            error, STELE_NOT_FOUND,
            "%.300s has no " STELE_META_PROPERTIES_FILE ": name the log directories of a node that has its data", dir);
    for (int i = 0; i < at; i++) {
        if (strcmp(recovery->paths[i], dir) == 0)
            return stele_error_set(error, STELE_INVALID_ARGUMENT, "%.300s is named twice", dir);
    }
    enum stele_err err = stele_path_join(path, dir, STELE_LOCK_FILE);
    if (err == STELE_OK)
        err = vfs->ops->lock(vfs, path, &recovery->locks[at]);
    if (err == STELE_LOCKED)
        return stele_error_set(error, err, "%.300s is in use: stop its node first", dir);
    if (err != STELE_OK)
        return stele_error_set(error, err, "%.300s cannot be locked: %s", dir, stele_err_text(err));
    return stele_meta_properties_read(vfs, recovery->env->mem, dir, &recovery->properties[at], error);
}

static enum stele_err read_formation(struct stele_quorum_recovery *recovery, struct stele_error *error)
{
    struct stele_env *env = recovery->env;
    const char *first = recovery->paths[0];
    if (!has_file(recovery, first, STELE_METADATA_TOPIC_NAME "-0"))
        return stele_error_set(error, STELE_NOT_FOUND,
                               "%.300s has no metadata log: name the directories in the order of log.dirs", first);
    enum stele_err err = stele_path_join(recovery->metadata_dir, first, STELE_METADATA_TOPIC_NAME "-0");
    if (err == STELE_OK)
        err = stele_formation_file_read(env->vfs, env->mem, recovery->metadata_dir, &recovery->formation, error);
    if (err == STELE_NOT_FOUND || (err == STELE_OK && recovery->formation.stage != STELE_FORM_FORMED))
        return stele_error_set(error, STELE_NOT_FOUND,
                               "%.300s belongs to a single node, which needs no quorum: start it", first);
    return err;
}

/* As at a start, a corrupt checkpoint counts as absent. */
static enum stele_err read_point(const struct stele_quorum_recovery *recovery, const char *name, int64_t *inout_offset)
{
    struct stele_checkpoint checkpoint;
    stele_checkpoint_init(&checkpoint, recovery->env->mem);
    enum stele_err err = stele_checkpoint_read(&checkpoint, recovery->env->vfs, recovery->paths[0], name, NULL);
    if (err == STELE_OK)
        (void)stele_checkpoint_get(&checkpoint, STELE_METADATA_TOPIC_NAME, 0, inout_offset);
    stele_checkpoint_deinit(&checkpoint);
    return err == STELE_CORRUPT || err == STELE_TOO_LARGE ? STELE_OK : err;
}

static enum stele_err open_log(const struct stele_quorum_recovery *recovery, struct stele_log **out_log,
                               struct stele_error *error)
{
    struct stele_recovery_report report;
    struct stele_log_open open = {.env = recovery->env,
                                  .dir = recovery->metadata_dir,
                                  .name = STELE_METADATA_TOPIC_NAME "-0",
                                  .was_clean = has_file(recovery, recovery->paths[0], STELE_CLEAN_SHUTDOWN_FILE),
                                  .high_watermark = -1};
    stele_metadata_log_config(&open.config);
    enum stele_err err = read_point(recovery, STELE_RECOVERY_POINT_FILE, &open.recovery_point);
    if (err == STELE_OK)
        err = read_point(recovery, STELE_HIGH_WATERMARK_FILE, &open.high_watermark);
    stele_metadata_log_bound_import(&open);
    return err == STELE_OK ? stele_log_open(&open, out_log, &report, error) : err;
}

/* The end of the log may have been committed without this node knowing, so all of it counts. */
static enum stele_err read_metadata(struct stele_quorum_recovery *recovery, struct stele_error *error)
{
    struct stele_env *env = recovery->env;
    struct stele_log *log = NULL;
    struct stele_metadata_begin begin = {.history = {{.offset = -1, .voters = recovery->formation.voters}},
                                         .history_count = 1};
    stele_metadata_tail_init(&begin.tail, env->mem);
    enum stele_err err = open_log(recovery, &log, error);
    if (err == STELE_OK)
        err = stele_metadata_log_replay(log, env, &recovery->image, recovery->formation.node_id, &begin, error);
    if (err == STELE_OK)
        err = stele_metadata_log_apply_tail(log, env, &recovery->image, &begin, error);
    if (err == STELE_OK)
        recovery->end = (struct stele_metadata_point){
            .end_offset = stele_log_end_offset(log),
            .epoch = (int32_t)stele_max_i64(stele_epoch_cache_latest(stele_log_epochs(log)), begin.snapshot_at.epoch)};
    stele_metadata_tail_deinit(&begin.tail);
    stele_log_free(log);
    return err;
}

static enum stele_err find_stage(struct stele_quorum_recovery *recovery, struct stele_error *error)
{
    const struct stele_image *image = &recovery->image;
    char id[STELE_UUID_TEXT_BYTES];
    stele_uuid_text(&recovery->formation.cluster_id, id);
    if (image->cluster_id == NULL ||
        (strcmp(image->cluster_id, id) != 0 && !stele_cluster_id_replaces(id, image->cluster_id)))
        return stele_error_set(error, STELE_FOREIGN, "%.300s has no metadata of cluster %s: recover another node",
                               recovery->metadata_dir, id);
    bool is_interrupted = strcmp(image->cluster_id, id) != 0;
    for (int i = 0; i < recovery->count; i++) {
        const struct stele_meta_properties *properties = &recovery->properties[i];
        const bool is_old = stele_cluster_id_replaces(id, properties->cluster_id);
        if (properties->node_id != recovery->formation.node_id || (!is_old && strcmp(properties->cluster_id, id) != 0))
            return stele_error_set(error, STELE_FOREIGN,
                                   "%.300s does not belong to node %d of cluster %s: name one node's directories",
                                   recovery->paths[i], (int)recovery->formation.node_id, id);
        is_interrupted = is_interrupted || is_old;
    }
    const struct stele_replica_key self = {recovery->formation.node_id, recovery->formation.directory_id};
    const bool is_only_voter = image->voter_count == 1 && stele_replica_key_equal(&image->voters[0].key, &self);
    recovery->stage = is_interrupted  ? STELE_RECOVERY_INTERRUPTED
                      : is_only_voter ? STELE_RECOVERY_NOT_NEEDED
                                      : STELE_RECOVERY_NOT_BEGUN;
    return STELE_OK;
}

enum stele_err stele_quorum_recovery_open(struct stele_quorum_recovery *recovery, struct stele_env *env,
                                          const char *const *paths, int count, struct stele_error *error)
{
    enum stele_err err = STELE_OK;
    *recovery = (struct stele_quorum_recovery){.env = env, .paths = paths, .count = count};
    stele_image_init(&recovery->image, env->mem);
    error->text[0] = 0;
    if (count < 1 || count > STELE_RECOVERY_DIRS_MAX)
        return stele_error_set(error, STELE_INVALID_ARGUMENT, "name 1 to %d log directories", STELE_RECOVERY_DIRS_MAX);
    for (int i = 0; i < count && err == STELE_OK; i++)
        err = open_directory(recovery, i, error);
    if (err == STELE_OK)
        err = read_formation(recovery, error);
    if (err == STELE_OK)
        err = read_metadata(recovery, error);
    if (err == STELE_OK)
        err = find_stage(recovery, error);
    if (err != STELE_OK && error->text[0] == 0)
        return stele_error_set(error, err, "%.300s cannot be read: %s", paths[0], stele_err_text(err));
    return err;
}

void stele_quorum_recovery_close(struct stele_quorum_recovery *recovery)
{
    for (size_t i = 0; i < STELE_ARRAY_LEN(recovery->locks); i++) {
        if (recovery->locks[i] != NULL)
            recovery->env->vfs->ops->close(recovery->locks[i]);
    }
    stele_image_deinit(&recovery->image);
}

enum stele_survivor_copy stele_quorum_recovery_copy(const struct stele_quorum_recovery *recovery,
                                                    const struct stele_image_topic *topic, int32_t number)
{
    const struct stele_partition_state *state = &topic->partitions[number].state;
    const int32_t node_id = recovery->formation.node_id;
    char name[STELE_TOPIC_NAME_MAX + 16], path[STELE_PATH_BYTES];
    struct stele_uuid topic_id;
    (void)snprintf(name, sizeof(name), "%s-%d", topic->name, (int)number);
    for (int i = 0; i < recovery->count; i++) {
        if (stele_path_join(path, recovery->paths[i], name) == STELE_OK &&
            stele_partition_metadata_read(recovery->env->vfs, recovery->env->mem, path, &topic_id) == STELE_OK &&
            stele_uuid_equal(&topic_id, &topic->topic_id))
            return stele_node_set_has(&state->isr, node_id) || stele_node_set_has(&state->elr, node_id)
                       ? STELE_COPY_IN_SYNC
                       : STELE_COPY_BEHIND;
    }
    return STELE_COPY_MISSING;
}

/* Writing. */

static enum stele_err begin_new_cluster(struct stele_quorum_recovery *recovery)
{
    struct stele_env *env = recovery->env;
    struct stele_formation_file *formation = &recovery->formation;
    if (STELE_GUARD(102))
        formation->cluster_id = successor_of(&formation->cluster_id, env->ops->random(env));
    formation->voters.count = 0;
    return stele_formation_file_write(env->vfs, recovery->metadata_dir, formation);
}

static enum stele_err take_partitions(struct stele_image *image, int32_t node_id, int32_t epoch_gap)
{
    const struct stele_node_set self = {.ids = {node_id}, .count = 1};
    enum stele_err err = STELE_OK;
    for (struct stele_image_topic *topic = image->by_name; topic != NULL; topic = topic->by_name.next) {
        for (int32_t number = 0; number < topic->partition_count && err == STELE_OK; number++) {
            const struct stele_partition_state *old = &topic->partitions[number].state;
            const struct stele_partition_state state = {.leader_id = node_id,
                                                        .leader_epoch = old->leader_epoch + epoch_gap,
                                                        .partition_epoch = old->partition_epoch + 1,
                                                        .replicas = self,
                                                        .isr = self,
                                                        .unclean_epoch = old->unclean_epoch,
                                                        .start_offset = old->start_offset,
                                                        .mirror_state = old->mirror_state,
                                                        .mirror_offset = old->mirror_offset};
            const struct stele_metadata_record record =
                stele_partition_record(image->level, &topic->topic_id, number, &state);
            if (topic->partitions[number].is_known)
                err = stele_image_apply(image, &record, 0);
        }
    }
    return err;
}

/* Producers outlive a cluster, and one backup can be restored twice. The new cluster id, which is random, therefore
 * picks the range in which the ids go on. */
static int64_t producer_id_gap(const char *cluster_id)
{
    const int64_t range = STELE_GUARD(1539) ? stele_crc32c(0, cluster_id, strlen(cluster_id)) % PRODUCER_ID_RANGES : 0;
    return (range + 1) * PRODUCER_ID_GAP;
}

enum stele_err stele_image_begin_cluster(struct stele_image *image, const char *cluster_id,
                                         const struct stele_voter *self, int32_t epoch_gap)
{
    char *copy = stele_mem_string(image->mem, STELE_MEM_METADATA, cluster_id);
    if (copy == NULL)
        return STELE_NO_MEMORY;
    stele_mem_free(image->mem, image->cluster_id);
    image->cluster_id = copy;
    image->backup = (struct stele_backup_record){.snapshot_offset = 0}; /* the bucket has nothing below the new id */
    image->next_producer_id += STELE_GUARD(104) ? producer_id_gap(cluster_id) : 0;
    struct stele_metadata_record record = {.kind = STELE_METADATA_VOTERS,
                                           .u.voters = {.voters = self, .voter_count = 1}};
    enum stele_err err = stele_image_apply(image, &record, 0);
    while (err == STELE_OK && image->members != NULL) {
        record = (struct stele_metadata_record){.kind = STELE_METADATA_NODE_REMOVED,
                                                .u.node_removed.node_id = image->members->node_id};
        err = stele_image_apply(image, &record, 0);
    }
    return err == STELE_OK ? take_partitions(image, self->node_id, epoch_gap) : err;
}

/* The recorded log start offset is dropped: a log that ends below it would later delete its new records up to there. */
static enum stele_err rewrite_image(struct stele_quorum_recovery *recovery, const char *cluster_id)
{
    const struct stele_voter self = {
        .node_id = recovery->formation.node_id, .directory_id = recovery->formation.directory_id, .host = ""};
    for (struct stele_image_topic *topic = recovery->image.by_name; topic != NULL; topic = topic->by_name.next) {
        for (int32_t number = 0; number < topic->partition_count; number++)
            topic->partitions[number].state.start_offset = 0;
    }
    return stele_image_begin_cluster(&recovery->image, cluster_id, &self, LEADER_EPOCH_GAP);
}

/* A start that finds a snapshot above the end of the log empties the log, as after one from a leader. So the
 * directory no longer counts as cleanly closed. */
static enum stele_err write_snapshot(struct stele_quorum_recovery *recovery, const char *cluster_id)
{
    const struct stele_metadata_point at = {.end_offset = recovery->end.end_offset + 1, .epoch = recovery->end.epoch};
    struct stele_metadata_snapshot snapshot;
    struct stele_clean_shutdown marker;
    enum stele_err err = stele_clean_shutdown_take(recovery->env->vfs, recovery->env->mem, recovery->paths[0], &marker);
    if (err == STELE_OK)
        err = rewrite_image(recovery, cluster_id);
    if (err == STELE_OK)
        err = stele_metadata_snapshot_make(recovery->env, &recovery->image, &at, &snapshot);
    if (err != STELE_OK)
        return err;
    err = stele_metadata_snapshot_write(&snapshot, recovery->env->vfs, recovery->metadata_dir, at.end_offset);
    stele_metadata_snapshot_free(&snapshot);
    return err;
}

enum stele_err stele_quorum_recovery_run(struct stele_quorum_recovery *recovery, struct stele_error *error)
{
    struct stele_env *env = recovery->env;
    const bool is_first = recovery->stage == STELE_RECOVERY_NOT_BEGUN;
    const char *dir = recovery->metadata_dir;
    char id[STELE_UUID_TEXT_BYTES];
    /* A killed run may have renamed a file without syncing its directory. */
    enum stele_err err = is_first ? begin_new_cluster(recovery) : env->vfs->ops->sync_dir(env->vfs, dir);
    stele_uuid_text(&recovery->formation.cluster_id, id);
    if (err == STELE_OK && (is_first || strcmp(recovery->image.cluster_id, id) != 0))
        err = write_snapshot(recovery, id);
    for (int i = recovery->count - 1; i >= 0 && err == STELE_OK; i--) {
        struct stele_meta_properties *properties = &recovery->properties[i];
        const bool is_written = strcmp(properties->cluster_id, id) == 0;
        dir = recovery->paths[i];
        (void)snprintf(properties->cluster_id, sizeof(properties->cluster_id), "%s", id);
        err = is_written ? env->vfs->ops->sync_dir(env->vfs, dir)
                         : stele_meta_properties_write(env->vfs, dir, properties, stele_env_wall_ms(env));
    }
    if (err != STELE_OK)
        return stele_error_set(error, err, "cannot write to %.300s: %s; remove the cause and run the command again",
                               dir, stele_err_text(err));
    return STELE_OK;
}
