/* stele takeover apply. A repeated run checks Kafka's files again wherever they are, and builds Stele's anew. */
#include "base/guard.h"
#include "base/plural.h"
#include "node/quorum/formation_file.h"
#include "storage/files/election_file.h"
#include "takeover/file_settings.h"
#include "takeover/internal_topics.h"
#include "takeover/log_dir.h"
#include "takeover/metadata_dir.h"
#include "takeover/to_stele.h"

#include <stdio.h>
#include <string.h>

enum { RECOVERY_POINTS, LOG_STARTS, HIGH_WATERMARKS, CLEANED_OFFSETS, CHECKPOINT_COUNT };

static const char *const checkpoint_names[CHECKPOINT_COUNT] = {STELE_RECOVERY_POINT_FILE, STELE_LOG_START_FILE,
                                                               STELE_HIGH_WATERMARK_FILE, STELE_CLEANER_OFFSET_FILE};

/* What Kafka has in one log directory. */
struct content {
    bool is_clean;     /* Kafka has synced and closed its files */
    bool may_be_short; /* but they may lack records that the broker has acknowledged */
    struct stele_checkpoint kafka[CHECKPOINT_COUNT], stele[CLEANED_OFFSETS];
    struct takeover_buffer replicas; /* struct takeover_replica */
};

struct applying {
    struct stele_takeover *run;
    const struct stele_takeover_node *node;
    struct stele_takeover_bytes plan_file;
    struct takeover_plan plan;
    struct kraft_state kafka;
    struct stele_image image; /* `is_in_turn` marks the partitions that were found */
    struct takeover_dirs dirs;
    struct content *contents;
    struct stele_uuid cluster_id;
    const char *cluster_text; /* the id in Stele's files */
    int64_t bytes;
    int replica_count;
};

/* Checking the node. */

static void check_peers(struct applying *work)
{
    const struct stele_peer_list *peers = &work->node->peers;
    const struct stele_node_set *voters = &work->plan.voters;
    bool is_same = peers->count == voters->count;
    for (int32_t i = 0; i < voters->count; i++)
        is_same = is_same && stele_peer_list_find(peers, voters->ids[i]) >= 0;
    if (peers->count == 0 && stele_takeover_is_single_node(&work->plan, &work->kafka))
        return;
    if (!is_same && STELE_GUARD(817))
        takeover_refuse(work->run, "the configuration does not list Kafka's %lld controller%s: set %s=ID@HOST:PORT,...",
                        STELE_COUNTED(voters->count), voters->count == 1 ? "peers" : "controller.quorum.voters");
}

/* A node without peers can store any text, but cannot be joined then. */
static void choose_cluster_id(struct applying *work)
{
    const char *kafkas = work->plan.cluster_id;
    char text[STELE_UUID_TEXT_BYTES];
    work->cluster_id = stele_takeover_cluster_uuid(&work->plan, text);
    work->cluster_text = kafkas;
    if (strcmp(text, kafkas) == 0 || strcmp(work->node->advertised_id, kafkas) == 0)
        work->cluster_text = stele_takeover_text(work->run, "%s", text);
    else if (work->node->peers.count > 0 && STELE_GUARD(1062))
        takeover_refuse(work->run, "clients would get another cluster id: set advertised.cluster.id=%s on every node",
                        kafkas);
}

static void check_node(struct applying *work)
{
    struct stele_takeover *run = work->run;
    const struct stele_takeover_node *node = work->node;
    const char *parent = stele_takeover_kafka_dir(run, &work->dirs.items[0], TAKEOVER_METADATA_DIR);
    for (int i = 0; i < work->dirs.count; i++)
        stele_takeover_check_identity(run,
                                      stele_takeover_kafka_dir(run, &work->dirs.items[i], STELE_META_PROPERTIES_FILE),
                                      node->node_id, work->plan.cluster_id);
    const struct takeover_path metadata = stele_takeover_path(run, parent, TAKEOVER_METADATA_DIR);
    if (!run->is_rehearsal && stele_kraft_state_version(&work->kafka) == KRAFT_3_3 &&
        stele_takeover_has_writer(run, metadata.text))
        takeover_refuse(run, "%s is in use: stop Kafka on this node first", metadata.text);
    if (stele_takeover_is_steles(run, metadata.text))
        takeover_refuse(run, "%s is Stele's, and its takeover is finished", parent);
    if (!stele_takeover_is_ok(run))
        return;
    const struct stele_metadata_point end = stele_takeover_read_metadata(run, metadata.text, NULL, NULL);
    if (!run->is_rehearsal && stele_takeover_is_ahead(&end, &work->plan.source) && STELE_GUARD(818))
        takeover_refuse(run,
                        "the plan is stale: it ends at metadata offset %lld, and this node has newer metadata up to "
                        "%lld. Undo it on the other nodes, and make a new one from all controllers and this node",
                        (long long)work->plan.source.end_offset, (long long)end.end_offset);
    if (stele_kraft_state_broker(&work->kafka, node->node_id) != NULL &&
        stele_max_i64(node->min_isr, 1) > work->plan.min_isr &&
        stele_kraft_state_config(&work->kafka, KRAFT_RESOURCE_BROKER, "", "min.insync.replicas") == NULL)
        takeover_refuse(
            run,
            "this broker has min.insync.replicas=%d, and the plan %d: give stele takeover plan this file with --config",
            (int)node->min_isr, (int)work->plan.min_isr);
    stele_takeover_check_defaults(&work->plan, &work->kafka, node);
    check_peers(work);
}

/* Checking the entries. */

static int64_t point_of(const struct content *content, int which, const char *topic, int32_t number)
{
    int64_t offset = 0;
    return stele_checkpoint_get(&content->kafka[which], topic, number, &offset) ? stele_max_i64(offset, 0) : 0;
}

static bool may_lead(const struct applying *work, const struct stele_partition_state *state)
{
    const int32_t node_id = work->node->node_id;
    return state->leader_id == node_id || stele_node_set_has(&state->elr, node_id) ||
           stele_node_set_has(&state->last_known_elr, node_id);
}

/* Kafka checkpoints a high watermark without syncing the log up to it, and Stele would take the rest for lost. A
 * replica that is out of sync gets none: it may have missed an unclean election, which Kafka does not record, and must
 * be able to truncate. */
static void add_points(struct applying *work, struct content *content, const struct stele_image_topic *topic,
                       int32_t number, const struct takeover_replica *replica)
{
    const int64_t high_watermark =
        may_lead(work, &topic->partitions[number].state) ? point_of(content, HIGH_WATERMARKS, topic->name, number) : 0;
    const int64_t offsets[] = {[RECOVERY_POINTS] = stele_min_i64(replica->recovery_point, replica->end_offset),
                               [LOG_STARTS] = point_of(content, LOG_STARTS, topic->name, number),
                               [HIGH_WATERMARKS] = stele_min_i64(high_watermark, replica->end_offset)};
    for (size_t i = 0; i < STELE_ARRAY_LEN(offsets); i++)
        (void)stele_takeover_check(work->run, stele_checkpoint_add(&content->stele[i], topic->name, number, offsets[i]),
                                   "allocate", "memory");
}

static bool is_compacted(const struct applying *work, const struct stele_image_topic *topic)
{
    const struct stele_image_change *policy = stele_image_setting(&topic->settings, "cleanup.policy");
    if (policy == NULL)
        policy = stele_image_setting(&work->image.cluster, "log.cleanup.policy");
    return policy != NULL ? strstr(policy->value, "compact") != NULL : work->node->compacts;
}

/* A running Kafka may delete a segment after it was listed. The replica is then read anew. */
static void read_replica(struct stele_takeover *run, const char *path, const struct stele_image_topic *topic,
                         struct takeover_replica *replica)
{
    enum { READS_MAX = 5 };
    const struct takeover_replica unread = *replica;
    const bool may_repeat = run->is_rehearsal && !stele_takeover_has_failed(run);
    for (int reads = 1;; reads++) {
        stele_takeover_survey_replica(run, path, replica);
        if (topic->is_internal)
            stele_takeover_check_internal(run, stele_internal_kind_of(topic->name)->id, path, replica);
        if (!may_repeat || run->error.err != STELE_NOT_FOUND || reads == READS_MAX)
            return;
        run->error = (struct stele_error){.err = STELE_OK};
        *replica = unread;
    }
}

static void survey_replica(struct applying *work, struct content *content, const char *path, const char *name,
                           struct stele_image_topic *topic, int32_t number)
{
    struct stele_takeover *run = work->run;
    struct takeover_replica replica = {
        .name = name,
        .topic_id = topic->topic_id,
        .recovery_point = content->is_clean ? INT64_MAX : point_of(content, RECOVERY_POINTS, topic->name, number),
        .cleaned_offset = point_of(content, CLEANED_OFFSETS, topic->name, number)};
    replica.is_compacted = replica.cleaned_offset > 0 || is_compacted(work, topic);
    if (topic->partitions[number].is_in_turn)
        takeover_refuse(run, "%s is in two log directories: delete the older copy", name);
    topic->partitions[number].is_in_turn = true;
    read_replica(run, path, topic, &replica);
    if (replica.has_gap && !replica.is_compacted)
        stele_takeover_report(run, STELE_TAKEOVER_LEFT_OUT,
                              "some offsets that %s lacks: unless it was compacted once, it has lost records", path);
    const int64_t synced_offset = point_of(content, RECOVERY_POINTS, topic->name, number);
    if (replica.end_offset < synced_offset)
        stele_takeover_report(run, STELE_TAKEOVER_LEFT_OUT, "offsets %lld to %lld, which Kafka had synced and %s lacks",
                              (long long)replica.end_offset, (long long)synced_offset - 1, path);
    content->may_be_short =
        content->may_be_short || replica.end_offset < synced_offset || (replica.has_gap && !replica.is_compacted);
    for (size_t i = 0; i < replica.segment_count; i++)
        work->bytes += replica.segments[i].bytes;
    add_points(work, content, topic, number, &replica);
    stele_takeover_append(run, &content->replicas, &replica, sizeof(replica));
    work->replica_count++;
}

static void survey_entry(struct applying *work, struct content *content, const char *parent, const char *name)
{
    struct stele_takeover *run = work->run;
    const struct takeover_path path = stele_takeover_path(run, parent, name);
    char topic_name[STELE_TOPIC_NAME_MAX + 1];
    int32_t number = 0;
    enum stele_dir_kind kind;
    if (stele_partition_dir_parse(name, topic_name, &number, &kind) != STELE_OK) {
        if (!stele_takeover_is_data(name) && strcmp(name, STELE_LOCK_FILE) != 0 &&
            strcmp(name, STELE_KAFKA_BEFORE_DIR) != 0 && !stele_takeover_starts_with(name, STELE_TAKEOVER_STAGE_FILE))
            stele_takeover_report(run, STELE_TAKEOVER_NOTE, "%s is not Kafka's, and stays where it is", path.text);
        return;
    }
    struct stele_image_topic *topic = stele_image_topic_named(&work->image, topic_name);
    if (kind == STELE_DIR_LIVE && !run->host.is_plain_dir(run->host.arg, parent, path.text) && STELE_GUARD(904))
        takeover_refuse(run,
                        "%s is a file, a symbolic link or a mount point: put the directory itself there, or remove it",
                        path.text);
    else if (kind == STELE_DIR_FUTURE)
        takeover_refuse(run, "%s is being moved between log directories: let Kafka finish that", path.text);
    else if (kind == STELE_DIR_LIVE && topic != NULL && number < topic->partition_count &&
             stele_node_set_has(&topic->partitions[number].state.replicas, work->node->node_id) &&
             stele_takeover_is_of_topic(run, path.text, &topic->topic_id))
        survey_replica(work, content, path.text, name, topic, number);
    else if (kind == STELE_DIR_DELETE)
        stele_takeover_report(run, STELE_TAKEOVER_NOTE, "%s was deleted in Kafka, and is not taken over", path.text);
    else if (strcmp(name, TAKEOVER_METADATA_DIR) != 0)
        stele_takeover_report(run, STELE_TAKEOVER_LEFT_OUT, "%s, which is no replica of this broker", path.text);
}

/* With another epoch than its registration's, the broker may have been killed, or restored from a backup, before this
 * clean stop. Before release 3.7 the marker is empty. */
static bool is_of_other_epoch(struct applying *work, const char *marker)
{
    const struct kraft_record *broker = stele_kraft_state_broker(&work->kafka, work->node->node_id);
    return broker != NULL && marker[0] != 0 &&
           strstr(marker, stele_takeover_text(work->run, "\"brokerEpoch\":%lld}", (long long)broker->long_number)) ==
               NULL;
}

static void read_checkpoint(struct stele_takeover *run, const struct takeover_dir *dir, int which,
                            struct stele_checkpoint *checkpoint)
{
    const char *name = checkpoint_names[which], *parent = stele_takeover_kafka_dir(run, dir, name);
    const enum stele_err err = stele_checkpoint_read(checkpoint, run->env->vfs, parent, name, NULL);
    if (err == STELE_CORRUPT)
        takeover_refuse(run, "%s/%s is corrupt: delete it. %s", parent, name,
                        which == LOG_STARTS ? "Deleted records that are still in a segment can then be read again"
                                            : "That loses no record");
    else
        (void)stele_takeover_check(run, err, "read", stele_takeover_path(run, parent, name).text);
}

static void survey_dir(struct applying *work, const struct takeover_dir *dir, struct content *content)
{
    struct stele_takeover *run = work->run;
    const char *const parents[] = {dir->before, dir->path};
    const char *marked = stele_takeover_kafka_dir(run, dir, STELE_CLEAN_SHUTDOWN_FILE);
    content->is_clean = stele_takeover_exists(run, marked, STELE_CLEAN_SHUTDOWN_FILE);
    content->may_be_short =
        is_of_other_epoch(work, (const char *)stele_takeover_read(run, marked, STELE_CLEAN_SHUTDOWN_FILE).bytes);
    for (int i = 0; i < CHECKPOINT_COUNT; i++)
        read_checkpoint(run, dir, i, &content->kafka[i]);
    for (size_t k = 0; k < STELE_ARRAY_LEN(parents); k++) {
        const struct takeover_names names = stele_takeover_list(run, parents[k]);
        for (size_t i = 0; i < names.count; i++) {
            if (stele_takeover_kafka_dir(run, dir, names.items[i]) == parents[k])
                survey_entry(work, content, parents[k], names.items[i]);
        }
    }
    if ((!content->is_clean || content->may_be_short) && content->replicas.count > 0 && !run->is_rehearsal)
        stele_takeover_report(
            run, STELE_TAKEOVER_NOTE,
            "%s has no valid record of a clean stop: Stele compares the replicas before it elects leaders", dir->path);
}

/* Stele would create such a replica empty, and might elect it. */
static void check_missing(struct applying *work)
{
    for (const struct stele_image_topic *topic = work->image.by_name; topic != NULL; topic = topic->by_name.next) {
        for (int32_t number = 0; number < topic->partition_count; number++) {
            const struct stele_image_partition *partition = &topic->partitions[number];
            if (!partition->is_in_turn && may_lead(work, &partition->state) && STELE_GUARD(819))
                takeover_refuse(work->run,
                                "the in-sync replica %s-%d is missing: name all of Kafka's directories in log.dirs, or "
                                "start and stop Kafka once",
                                topic->name, (int)number);
        }
    }
}

/* Changing. */

static void move_aside(struct stele_takeover *run, const struct takeover_dir *dir)
{
    stele_takeover_mkdir(run, dir->path, STELE_KAFKA_BEFORE_DIR);
    stele_takeover_sync_dir(run, dir->path);
    if (!stele_takeover_exists(run, dir->before, STELE_META_PROPERTIES_FILE)) {
        const struct stele_takeover_bytes identity = stele_takeover_read(run, dir->path, STELE_META_PROPERTIES_FILE);
        stele_takeover_replace(run, dir->before, STELE_META_PROPERTIES_FILE, identity.bytes, identity.count);
    }
    stele_takeover_sync_dir(run, dir->before);
    stele_takeover_bar_kafka(run, dir->path);
    const struct takeover_names names = stele_takeover_list(run, dir->path);
    for (size_t i = 0; i < names.count; i++) {
        if (stele_takeover_is_data(names.items[i]) && !stele_takeover_exists(run, dir->before, names.items[i]))
            stele_takeover_move(run, dir->path, dir->before, names.items[i]);
    }
    stele_takeover_sync_tree(run, dir->path);
}

static enum stele_err write_formation(const struct applying *work, const char *dir)
{
    const struct stele_takeover_node *node = work->node;
    const struct stele_formation_file file = {.stage = STELE_FORM_FORMED,
                                              .node_id = node->node_id,
                                              .directory_id =
                                                  stele_takeover_directory_id(&work->plan, node->node_id, 0),
                                              .cluster_id = work->cluster_id,
                                              .peers = node->peers};
    return node->peers.count > 0 ? stele_formation_file_write(work->run->env->vfs, dir, &file) : STELE_OK;
}

/* A snapshot, and an empty log that begins at its end. */
static void write_metadata(const struct applying *work, const char *parent)
{
    struct stele_takeover *run = work->run;
    const struct stele_metadata_point *at = &work->plan.target;
    const struct takeover_path dir = stele_takeover_path(run, parent, TAKEOVER_METADATA_DIR);
    const struct stele_election_file election = {.epoch = at->epoch, .leader_id = -1, .voted_id = -1};
    struct stele_metadata_snapshot snapshot;
    stele_takeover_mkdir(run, parent, TAKEOVER_METADATA_DIR);
    stele_takeover_new_segment(run, dir.text, at->end_offset);
    stele_takeover_write(run, dir.text, TAKEOVER_PLAN_FILE, work->plan_file.bytes, work->plan_file.count);
    stele_takeover_dirs_record(&work->dirs, dir.text);
    if (stele_takeover_has_failed(run) ||
        !stele_takeover_check(run, stele_metadata_snapshot_make(run->env, &work->image, at, &snapshot), "build",
                              dir.text))
        return;
    enum stele_err err = stele_metadata_snapshot_write(&snapshot, run->env->vfs, dir.text, at->end_offset);
    stele_metadata_snapshot_free(&snapshot);
    if (err == STELE_OK)
        err = stele_election_file_write(run->env->vfs, dir.text, &election);
    (void)stele_takeover_check(run, err == STELE_OK ? write_formation(work, dir.text) : err, "write to", dir.text);
}

static enum stele_err write_small_files(const struct applying *work, int position, bool is_clean)
{
    struct stele_env *env = work->run->env;
    const char *dir = work->dirs.items[position].path;
    struct content *content = &work->contents[position];
    const struct stele_uuid id = stele_takeover_directory_id(&work->plan, work->node->node_id, position);
    struct stele_meta_properties properties = {.node_id = work->node->node_id};
    enum stele_err err = STELE_OK;
    for (int i = 0; i < CLEANED_OFFSETS && err == STELE_OK; i++)
        err = stele_checkpoint_sort(&content->stele[i])
                  ? stele_checkpoint_write(&content->stele[i], env->vfs, dir, checkpoint_names[i])
                  : STELE_CORRUPT;
    if (err == STELE_OK && is_clean)
        err = stele_clean_shutdown_write(
            env->vfs, dir, content->may_be_short && STELE_GUARD(903) ? -1 : stele_takeover_broker_epoch(&work->plan));
    (void)snprintf(properties.cluster_id, sizeof(properties.cluster_id), "%s", work->cluster_text);
    stele_uuid_text(&id, properties.directory_id);
    return err == STELE_OK ? stele_meta_properties_write(env->vfs, dir, &properties, stele_env_wall_ms(env)) : err;
}

static void build(const struct applying *work, int position)
{
    struct stele_takeover *run = work->run;
    const struct takeover_dir *dir = &work->dirs.items[position];
    const struct content *content = &work->contents[position];
    const struct takeover_replica *replicas = (const void *)content->replicas.bytes;
    stele_takeover_remove_data(run, dir);
    for (size_t i = 0; i < content->replicas.count / sizeof(*replicas); i++)
        stele_takeover_build_replica(run, &replicas[i], dir->before, dir->path);
    if (position == 0)
        write_metadata(work, dir->path);
    stele_takeover_sync_tree(run, dir->path);
    /* Kafka leaves no marker in a directory that has only the metadata log. */
    if (!stele_takeover_has_failed(run))
        (void)stele_takeover_check(run,
                                   write_small_files(work, position, content->is_clean || content->replicas.count == 0),
                                   "write to", dir->path);
}

static void change(struct applying *work)
{
    struct takeover_dir *dirs = work->dirs.items;
    for (int i = 0; i < work->dirs.count; i++) {
        if (dirs[i].stage == TAKEOVER_AT_REST)
            stele_takeover_set_stage(work->run, &dirs[i], dirs[i].has_before ? TAKEOVER_BUILDING : TAKEOVER_MOVING);
    }
    for (int i = 0; i < work->dirs.count; i++) {
        if (dirs[i].stage == TAKEOVER_MOVING)
            move_aside(work->run, &dirs[i]);
        stele_takeover_set_stage(work->run, &dirs[i], TAKEOVER_BUILDING);
    }
    for (int i = 0; i < work->dirs.count; i++)
        build(work, i);
    stele_takeover_dirs_end(&work->dirs);
}

/* Stele may have run since, so nothing is built again. */
static bool is_applied(const struct applying *work)
{
    struct stele_takeover *run = work->run;
    const struct takeover_dir *first = &work->dirs.items[0];
    bool has_before = false;
    for (int i = 0; i < work->dirs.count; i++)
        has_before = has_before || work->dirs.items[i].has_before;
    if (work->dirs.stages != 0 || !has_before)
        return false;
    const struct stele_takeover_bytes applied =
        stele_takeover_read(run, stele_takeover_path(run, first->path, TAKEOVER_METADATA_DIR).text, TAKEOVER_PLAN_FILE);
    if (applied.count != work->plan_file.count || memcmp(applied.bytes, work->plan_file.bytes, applied.count) != 0)
        takeover_refuse(run, "this node was taken over with another plan: run stele takeover undo first");
    stele_takeover_sync_dir(run, first->path);
    return true;
}

static void check_and_change(struct applying *work)
{
    struct stele_takeover *run = work->run;
    work->contents = stele_takeover_alloc(run, (size_t)work->dirs.count, sizeof(*work->contents));
    if (work->contents == NULL)
        return;
    struct takeover_plan own = work->plan;
    choose_cluster_id(work);
    (void)snprintf(own.cluster_id, sizeof(own.cluster_id), "%s", work->cluster_text);
    stele_takeover_to_stele(&own, &work->kafka, true, &work->image);
    check_node(work);
    const bool surveys = stele_takeover_is_ok(run);
    for (int i = 0; i < work->dirs.count; i++) {
        for (int k = 0; k < CHECKPOINT_COUNT; k++)
            stele_checkpoint_init(&work->contents[i].kafka[k], run->env->mem);
        for (int k = 0; k < CLEANED_OFFSETS; k++)
            stele_checkpoint_init(&work->contents[i].stele[k], run->env->mem);
        if (surveys)
            survey_dir(work, &work->dirs.items[i], &work->contents[i]);
    }
    if (surveys) {
        check_missing(work);
        stele_takeover_report(run, STELE_TAKEOVER_KEPT, "replicas: %d, with %lld bytes", work->replica_count,
                              (long long)work->bytes);
        stele_takeover_check_omissions(run);
    }
    if (stele_takeover_confirm(run))
        change(work);
    for (int i = 0; i < work->dirs.count; i++) {
        for (int k = 0; k < CHECKPOINT_COUNT; k++)
            stele_checkpoint_deinit(&work->contents[i].kafka[k]);
        for (int k = 0; k < CLEANED_OFFSETS; k++)
            stele_checkpoint_deinit(&work->contents[i].stele[k]);
    }
}

void stele_takeover_apply(struct stele_takeover *run, const struct stele_takeover_node *node,
                          struct stele_takeover_bytes plan)
{
    const unsigned stages = TAKEOVER_STAGE_BIT(TAKEOVER_MOVING) | TAKEOVER_STAGE_BIT(TAKEOVER_BUILDING);
    struct applying work = {.run = run, .node = node, .plan_file = plan, .kafka.run = run};
    stele_image_init(&work.image, run->env->mem);
    if (stele_takeover_plan_decode(run, plan, &work.plan, &work.kafka) && work.plan.is_return)
        takeover_refuse(run, "this plan was made from Stele's directories: it is for stele takeover give-back");
    if (stele_takeover_is_ok(run) && stele_takeover_dirs_open(&work.dirs, run, node, true, stages) &&
        !is_applied(&work))
        check_and_change(&work);
    stele_takeover_dirs_close(&work.dirs);
    stele_image_deinit(&work.image);
    stele_kraft_state_deinit(&work.kafka);
}
