/* Start: directories, metadata log, partitions. Stop: shards, checkpoints, markers. Each step is a job or a message to
 * the data shards, and the next one begins when it has ended. */
#include "base/check.h"
#include "base/guard.h"
#include "node/broker/setting_shadows.h"
#include "node/controller.h"
#include "node/metadata/metadata_view.h"
#include "node/node_struct.h"
#include "node/partition/partitions.h"
#include "node/quorum/quorum_recovery.h"

#include <stdio.h>
#include <string.h>

static struct stele_controller *control_of(struct stele_job *job)
{
    return STELE_CONTAINER_OF(job, struct stele_controller, job);
}

static void run(struct stele_controller *control, void (*work)(struct stele_job *), void (*done)(struct stele_job *))
{
    control->job = (struct stele_job){.work = work, .done = done};
    stele_node_dirs_job(control->node, &control->job);
}

static void start_failed(struct stele_controller *control, enum stele_err err)
{
    struct stele_node_context *node = control->node;
    if (control->error.text[0] == 0)
        (void)stele_error_set(&control->error, err, "the node cannot start: %s", stele_err_text(err));
    control->error.err = err;
    control->is_joining = false;
    control->node->phase = STELE_PHASE_FAILED;
    node->options.ready(node->options.arg, err, &control->error);
}

static void look_at_services(struct stele_controller *control)
{
    stele_producer_id_pool_look(&control->services.producer_ids);
    stele_mirror_pollers_look(&control->services.mirror_pollers);
    stele_mirror_actions_look(&control->services.mirror_actions);
    stele_snapshot_uploader_look(&control->services.snapshot_uploader);
    if (control->node->phase == STELE_PHASE_SERVING)
        stele_upload_signals_look(&control->upload_signals, &control->mlog.image.backup);
}

enum { ELECTIONS_WAIT_MS = 2000 };

/* The only voter depends on no other node, so it reports that it is ready when its partitions have their leaders. */
static bool awaits_own_elections(const struct stele_controller *control)
{
    const struct stele_image_member *self = stele_image_member_of(&control->mlog.image, control->node->node_id);
    const bool is_online = stele_life_is_known(&control->broker.life) && !self->is_fenced;
    const bool is_electing = control->mlog.image.tally.leaderless > 0 &&
                             (control->active_nodes.wants_settling || control->active_nodes.is_settling);
    return stele_quorum_voters(&control->mlog.quorum)->count == 1 && stele_quorum_is_voter(&control->mlog.quorum) &&
           (!is_online || is_electing) && STELE_GUARD(1512);
}

static void report_ready(struct stele_controller *control)
{
    if (control->has_reported_ready)
        return;
    control->has_reported_ready = true;
    stele_timer_cancel(control->shard->wheel, &control->ready_timer);
    control->node->options.ready(control->node->options.arg, STELE_OK, NULL);
    if (control->wants_stop)
        stele_controller_stop(control);
}

static void elections_ended(struct stele_task *task)
{
    report_ready(STELE_CONTAINER_OF(task, struct stele_controller, ready_task));
}

static void elections_overdue(struct stele_timer *timer)
{
    report_ready(STELE_CONTAINER_OF(timer, struct stele_controller, ready_timer));
}

/* The task runs after the one that gives the partitions their states. */
static void check_elections(struct stele_controller *control)
{
    struct stele_env *env = control->shard->env;
    if (control->has_reported_ready || control->ready_task.run != NULL || awaits_own_elections(control))
        return;
    control->ready_task.run = elections_ended;
    env->ops->post(env, &control->ready_task);
}

/* Step 5: everything that could be opened is open. */
static void serve(struct stele_controller *control)
{
    struct stele_node_context *node = control->node;
    stele_broker_publish_view(&control->broker);
    if (stele_shard_view(control->shard) == NULL) { /* the handlers of a ready node rely on a view */
        start_failed(control, STELE_NO_MEMORY);
        return;
    }
    control->node->phase = STELE_PHASE_SERVING;
    stele_clock_monitor_start(&control->clock, &control->mlog, &control->peers);
    stele_life_serve(&control->broker.life);
    node->has_cluster_id = true;
    node->is_ready = true;
    stele_broker_begin_rounds(&control->broker);
    stele_link_monitor_check(&control->broker.links);
    stele_broker_take_new_settings(&control->broker); /* of records that came meanwhile */
    stele_setting_shadows_log(&control->broker);
    stele_reconcile_stir(&control->broker.reconcile);
    stele_moves_resume(&control->broker);
    stele_purger_look(&control->purger);
    look_at_services(control);
    if (awaits_own_elections(control))
        stele_shard_arm(control->shard, &control->ready_timer,
                        stele_env_mono_ms(control->shard->env) + ELECTIONS_WAIT_MS);
    else
        report_ready(control);
}

static void partitions_opened(struct stele_broker *broker, enum stele_err err)
{
    struct stele_controller *control = STELE_CONTAINER_OF(broker, struct stele_controller, broker);
    if (err == STELE_OK)
        serve(control);
    else
        start_failed(control, err);
}

/* Step 4 */
static void format_done(struct stele_job *job)
{
    struct stele_controller *control = control_of(job);
    if (control->job_err != STELE_OK) {
        start_failed(control, control->job_err);
        return;
    }
    stele_life_begin(&control->broker.life);
    stele_reconcile_begin(&control->broker.reconcile, &control->error, partitions_opened);
}

static void format_work(struct stele_job *job)
{
    struct stele_controller *control = control_of(job);
    const struct stele_node_context *node = control->node;
    control->job_err = stele_log_dirs_format(control->node->log_dirs, node->cluster_id, node->node_id);
}

/* As after a restore. It would serve none of them, and its retention is not that of a broker. */
static bool is_lone_controller_with_partitions(const struct stele_controller *control)
{
    const struct stele_image *image = &control->mlog.image;
    const int32_t node_id = control->node->node_id;
    if (strcmp(stele_settings_text(control->node->settings, "process.roles"), "controller") != 0 ||
        (image->members != NULL && (image->members->node_id != node_id || image->members->next != NULL)))
        return false;
    for (const struct stele_image_topic *topic = image->by_name; topic != NULL; topic = topic->by_name.next) {
        for (int32_t i = 0; i < topic->partition_count; i++) {
            if (stele_node_set_has(&topic->partitions[i].state.replicas, node_id))
                return true;
        }
    }
    return false;
}

/* Step 3: the image holds all that was ever committed, a FORMAT record at least. */
static void formatted(struct stele_controller *control)
{
    struct stele_node_context *node = control->node;
    struct stele_meta_properties properties;
    const char *cluster_id = control->mlog.image.cluster_id;
    bool has_identity = stele_log_dirs_identity(control->node->log_dirs, &properties);
    if (has_identity && strcmp(properties.cluster_id, cluster_id) != 0) {
        start_failed(control, stele_error_set(&control->error, STELE_FOREIGN,
                                              "%s belongs to cluster %s, and the metadata log in it to cluster %s: it "
                                              "was put together from two; restore the one or the other from a copy",
                                              stele_log_dirs_path(control->node->log_dirs, 0), properties.cluster_id,
                                              cluster_id));
        return;
    }
    if (is_lone_controller_with_partitions(control) && STELE_GUARD(1729)) {
        start_failed(control, stele_error_set(&control->error, STELE_INVALID_CONFIG,
                                              "this node is its cluster's only one and holds partitions, which "
                                              "process.roles=controller cannot serve: start it with "
                                              "process.roles=broker,controller and a broker's listeners and settings, "
                                              "or run stele backup restore again with a broker's --node-id"));
        return;
    }
    if (strcmp(node->cluster_id, cluster_id) != 0) /* who forms a cluster tells it already, on every shard */
        (void)snprintf(node->cluster_id, sizeof(node->cluster_id), "%s", cluster_id);
    stele_broker_take_settings(&control->broker);
    run(control, format_work, format_done);
}

/* Step 2: this node takes part in the metadata quorum. Alone it leads at once; a log that is empty gets its first
 * record then. */
/* The id under which this node votes: a crash may have left the log that says so without the file that does. */
static bool voted_as(const struct stele_controller *control, struct stele_uuid *out_directory_id)
{
    if (control->begin.history_count == 0)
        return false;
    const struct stele_voters *voters = &control->begin.history[control->begin.history_count - 1].voters;
    int32_t at = stele_voters_find_node(voters, control->node->node_id);
    if (at < 0 || stele_uuid_is_zero(&voters->keys[at].directory_id))
        return false;
    *out_directory_id = voters->keys[at].directory_id;
    return true;
}

static bool draw_ids(struct stele_controller *control, struct stele_uuid *out_directory_id)
{
    struct stele_env *env = control->shard->env;
    struct stele_meta_properties properties;
    bool has_identity = stele_log_dirs_identity(control->node->log_dirs, &properties), is_usable = false;
    if (has_identity && control->mlog.image.cluster_id == NULL) {
        start_failed(control, stele_error_set(&control->error, STELE_CORRUPT,
                                              "%s has a " STELE_META_PROPERTIES_FILE
                                              " but no metadata log: restore " STELE_METADATA_TOPIC_NAME
                                              "-0 from a copy, or choose another directory",
                                              stele_log_dirs_path(control->node->log_dirs, 0)));
        return false;
    }
    if (has_identity &&
        stele_uuid_parse(properties.directory_id, strlen(properties.directory_id), out_directory_id) == STELE_OK)
        return true;
    is_usable = voted_as(control, out_directory_id);
    while (!is_usable) {
        uint64_t high = env->ops->random(env), low = env->ops->random(env);
        *out_directory_id = stele_uuid_make(high, low, &is_usable);
    }
    if (!has_identity)
        stele_log_dirs_set_id(control->node->log_dirs, 0, out_directory_id);
    is_usable = control->mlog.image.cluster_id != NULL;
    while (!is_usable) {
        uint64_t high = env->ops->random(env), low = env->ops->random(env);
        struct stele_uuid uuid = stele_uuid_make(high, low, &is_usable);
        stele_uuid_text(&uuid, control->node->cluster_id);
    }
    return true;
}

static void open_links(struct stele_controller *control)
{
    stele_peers_init(&control->peers, control->shard, &control->mlog, &control->formation.file.peers);
    stele_isr_wishes_begin(&control->broker.wishes, &control->broker);
    stele_forward_open(&control->forward, &control->active);
}

static void join_quorum(struct stele_controller *control)
{
    const char *cluster_id = control->mlog.image.cluster_id;
    struct stele_quorum_start start = {.self = {.node_id = control->node->node_id}};
    if (!draw_ids(control, &start.self.directory_id))
        return;
    if (cluster_id == NULL)
        cluster_id = control->node->cluster_id;
    if (stele_uuid_parse(cluster_id, strlen(cluster_id), &start.cluster_id) != STELE_OK)
        start.cluster_id = (struct stele_uuid){.bytes = {0}}; /* an id that is no uuid names no cluster */
    control->mlog.new_cluster_id = control->node->cluster_id;
    open_links(control);
    stele_metadata_log_run(&control->mlog, &control->begin, &start);
}

/* Of a cluster. */

static void take_part(struct stele_controller *control)
{
    struct stele_formation_file *file = &control->formation.file;
    struct stele_meta_properties properties;
    struct stele_quorum_start start = {.self = {.node_id = file->node_id, .directory_id = file->directory_id},
                                       .cluster_id = file->cluster_id};
    for (int i = 0; i < file->peers.count; i++)
        start.peers.ids[start.peers.count++] = stele_peer_list_id(&file->peers, i);
    if (!stele_log_dirs_identity(control->node->log_dirs, &properties))
        stele_log_dirs_set_id(control->node->log_dirs, 0, &file->directory_id);
    if (control->begin.history_count == 0) /* it was not formed when the log was read: the log is empty */
        control->begin.history[control->begin.history_count++] =
            (struct stele_voters_at){.offset = -1, .voters = file->voters};
    control->mlog.new_cluster_id = control->node->cluster_id;
    control->mlog.may_have_grown = file->voters.count == 0;
    stele_metadata_log_run(&control->mlog, &control->begin, &start);
}

void stele_controller_formed(struct stele_controller *control)
{
    struct stele_node_context *node = control->node;
    const struct stele_formation_file *file = &control->formation.file;
    if (!node->has_cluster_id) /* or other shards read it already */
        stele_uuid_text(&file->cluster_id, node->cluster_id);
    node->has_cluster_id = true;
    stele_peers_set_identity(&control->peers, node->cluster_id, &file->directory_id);
    stele_leader_search_begin(&control->search, &control->peers, &control->formation.configured);
    take_part(control);
}

void stele_controller_formation_failed(struct stele_controller *control, enum stele_err err)
{
    (void)stele_error_set(&control->error, err, STELE_FORMATION_FILE " cannot be written: %s", stele_err_text(err));
    start_failed(control, err);
}

static void growth_refused(struct stele_growth *growth, const struct stele_error *error)
{
    struct stele_controller *control = STELE_CONTAINER_OF(growth, struct stele_controller, growth);
    control->error = *error;
    start_failed(control, error->err);
}

/* Whether the directory has data but belongs to no cluster. */
static bool was_single(const struct stele_controller *control)
{
    struct stele_meta_properties properties;
    bool has_identity = stele_log_dirs_identity(control->node->log_dirs, &properties);
    bool is_used = has_identity || control->begin.has_election || stele_log_end_offset(control->mlog.log) > 0;
    return is_used && control->formation.file.stage != STELE_FORM_FORMED;
}

/* Below this feature level release 0.4 may open the directory again, and would read "ID@HOST" as a host name. */
enum { FEATURE_PEER_IDS = 6 };

/* Only the metadata log will say that this node is the voter, and releases before 0.3 did not write that. */
static enum stele_err prepare_growth(struct stele_controller *control)
{
    struct stele_growth *growth = &control->growth;
    struct stele_node_context *node = control->node;
    struct stele_meta_properties properties;
    const struct stele_metadata_begin *begin = &control->begin;
    const char *path = stele_log_dirs_path(node->log_dirs, 0);
    if (control->formation.file.stage != STELE_FORM_EMPTY ||
        (begin->history_count > 0 && begin->history[begin->history_count - 1].voters.count > 1))
        return stele_error_set(&control->error, STELE_FOREIGN,
                               "%.300s belongs to a cluster but has lost its file " STELE_FORMATION_FILE
                               ": give an empty directory with --data, and readmit the node",
                               path);
    if (!stele_log_dirs_identity(node->log_dirs, &properties) || !voted_as(control, &growth->directory_id) ||
        stele_uuid_parse(properties.cluster_id, strlen(properties.cluster_id), &growth->cluster_id) != STELE_OK)
        return stele_error_set(&control->error, STELE_FOREIGN,
                               "%.300s holds a single node that is not ready to grow: start it once without --peers, "
                               "or give an empty directory with --data",
                               path);
    if (control->formation.file.peers.has_ids && control->mlog.image.level < FEATURE_PEER_IDS)
        return stele_error_set(&control->error, STELE_FOREIGN,
                               "%.200s holds a single node at feature level %d, and voters that are not numbered from "
                               "1 need level %d: start it once without --peers and controller.quorum.voters, and run "
                               "stele cluster level %d",
                               path, (int)control->mlog.image.level, FEATURE_PEER_IDS, FEATURE_PEER_IDS);
    growth->formation = &control->formation;
    growth->refused = growth_refused;
    stele_uuid_text(&growth->cluster_id, node->cluster_id);
    node->has_cluster_id = true;
    return STELE_OK;
}

/* stele quorum recover changes the formation file first, and meta.properties last. */
static enum stele_err check_recovery_ended(struct stele_controller *control)
{
    struct stele_meta_properties properties;
    char cluster_id[STELE_UUID_TEXT_BYTES];
    stele_uuid_text(&control->formation.file.cluster_id, cluster_id);
    if (!stele_log_dirs_identity(control->node->log_dirs, &properties) ||
        !stele_cluster_id_replaces(cluster_id, properties.cluster_id) || !STELE_GUARD(103))
        return STELE_OK;
    return stele_error_set(&control->error, STELE_FOREIGN,
                           "the recovery of %.300s was interrupted: run stele quorum recover again",
                           stele_log_dirs_path(control->node->log_dirs, 0));
}

/* Old nodes that went on together would accept writes that the recovered cluster never sees. */
static void peer_greeted(const struct stele_link *link, const struct stele_hello_response *hello)
{
    struct stele_controller *control = STELE_CONTAINER_OF(link->group->owner, struct stele_controller, peers);
    struct stele_node_context *node = control->node;
    struct stele_error error;
    if (!stele_cluster_id_replaces(hello->cluster_id, control->peers.cluster_id) || !STELE_GUARD(109))
        return;
    (void)stele_error_set(&error, STELE_FOREIGN,
                          "this node's cluster was replaced by stele quorum recover on the node at %.200s. Keep its "
                          "data directory if you need records from it, and start it with an empty one",
                          link->address);
    node->options.fatal(node->options.arg, STELE_EXIT_DIR, &error);
}

static void peer_changed(struct stele_peers *peers, struct stele_peer *peer, bool was_up)
{
    struct stele_controller *control = STELE_CONTAINER_OF(peers, struct stele_controller, peers);
    stele_node_watch_peer_changed(&control->active_nodes.watch, peer, was_up);
    if (!peer->is_up)
        stele_life_shaken(&control->broker.life, peer->node_id);
}

static void join_cluster(struct stele_controller *control)
{
    struct stele_node_context *node = control->node;
    bool is_growing = was_single(control);
    enum stele_err err = is_growing ? prepare_growth(control) : check_recovery_ended(control);
    if (err != STELE_OK) {
        start_failed(control, err);
        return;
    }
    node->has_peers = true;
    open_links(control);
    control->peers.changed = peer_changed;
    control->peers.group->greeted = peer_greeted;
    if (node->options.open != NULL)
        node->options.open(node->options.arg);
    control->is_joining = true;
    if (is_growing)
        stele_growth_begin(&control->growth);
    else
        stele_formation_begin(&control->formation);
    if (control->wants_stop)
        stele_controller_stop(control);
}

static void trace_leader(struct stele_controller *control)
{
    const struct stele_election_state *election = &control->mlog.quorum.election;
    if (!control->mlog.is_running || election->leader_id == STELE_NO_NODE || control->traced_epoch == election->epoch)
        return;
    control->traced_epoch = election->epoch;
    stele_trace(control->shard->env, STELE_TRACE_QUORUM_LEADER, STELE_METADATA_TOPIC_NAME, NULL, election->leader_id,
                election->epoch, 0);
}

void stele_controller_metadata_changed(struct stele_controller *control)
{
    if (control->node->is_ready)
        stele_broker_publish_view(&control->broker); /* first: what follows may send responses */
    trace_leader(control);
    stele_peers_look(&control->peers);
    stele_leader_search_check(&control->search);
    stele_active_look(&control->active);
    stele_active_scan_look(&control->scan);
    stele_active_recovery_look(&control->recovery);
    stele_isr_wishes_look(&control->broker.wishes);
    stele_active_nodes_look(&control->active_nodes);
    stele_life_look(&control->broker.life);
    if (control->node->phase == STELE_PHASE_SERVING) {
        stele_broker_take_new_settings(&control->broker);
        stele_link_monitor_check(&control->broker.links);
        stele_reconcile_stir(&control->broker.reconcile);
        check_elections(control);
        stele_online_wait_check(&control->online_wait);
    }
    stele_purger_look(&control->purger);
    look_at_services(control);
    stele_forward_look(&control->forward); /* last: who is answered finds everything taken over */
    if (control->node->phase != STELE_PHASE_STARTING || control->is_formatted ||
        !stele_metadata_log_is_current(&control->mlog))
        return;
    control->is_formatted = true;
    control->is_joining = false;
    formatted(control);
}

void stele_controller_metadata_failed(struct stele_controller *control, enum stele_err err)
{
    stele_metadata_log_halt(&control->mlog);
    if (control->node->phase == STELE_PHASE_STARTING && !control->is_formatted) {
        if (control->mlog.apply_error.text[0] != 0)
            (void)stele_error_set(&control->error, err, "%s", control->mlog.apply_error.text);
        start_failed(control, err);
    } else {
        stele_node_fatal(control->node, err, "the metadata log " STELE_METADATA_TOPIC_NAME "-0 failed");
    }
}

static void open_done(struct stele_job *job)
{
    struct stele_controller *control = control_of(job);
    if (control->job_err != STELE_OK) {
        start_failed(control, control->job_err);
        return;
    }
    stele_metadata_log_attach(&control->mlog, control->opened, &control->begin);
    control->opened = NULL;
    if (stele_formation_is_wanted(&control->formation))
        join_cluster(control);
    else
        join_quorum(control);
}

/* Step 1 */
static enum stele_err open_metadata(struct stele_controller *control)
{
    char path[STELE_PATH_BYTES];
    struct stele_log_open open = {
        .env = control->shard->env, .dir = path, .name = STELE_METADATA_TOPIC_NAME "-0", .was_clean = true};
    open.high_watermark = -1;
    bool is_found = false, is_named = false;
    for (int i = 0; i < stele_log_dirs_found_count(control->node->log_dirs); i++) {
        const struct stele_found_log *found = stele_log_dirs_found(control->node->log_dirs, i);
        if (strcmp(found->topic, STELE_METADATA_TOPIC_NAME) != 0 || found->partition != 0 || found->dir != 0)
            continue;
        is_found = true;
        is_named = !stele_uuid_is_zero(&found->topic_id) && (found->was_clean || found->recovery_point > 0);
        open.was_clean = found->was_clean;
        open.recovery_point = found->recovery_point;
        open.log_start_offset = found->log_start_offset;
        open.high_watermark = found->high_watermark;
        open.layout = found->layout;
    }
    struct stele_uuid topic_id = stele_metadata_topic_id();
    enum stele_err err =
        is_found
            ? stele_path_join(path, stele_log_dirs_path(control->node->log_dirs, 0), STELE_METADATA_TOPIC_NAME "-0")
            : stele_log_dirs_create(control->node->log_dirs, 0, STELE_METADATA_TOPIC_NAME, 0, &topic_id, path);
    if (err == STELE_NOT_FOUND)
        (void)stele_error_set(&control->error, err,
                              "a new node cannot start while a log directory is offline; fix the directory that is "
                              "named above, or remove it from log.dirs");
    stele_metadata_log_config(&open.config);
    stele_metadata_log_bound_import(&open);
    if (err == STELE_OK && !is_named) /* before a recovery point says so */
        err = stele_partition_metadata_write(control->shard->env->vfs, path, &topic_id, true);
    if (err == STELE_OK)
        err = stele_formation_load(&control->formation, control->shard->env, path, &control->error);
    if (err == STELE_OK && control->formation.file.stage == STELE_FORM_FORMED)
        control->begin.history[control->begin.history_count++] =
            (struct stele_voters_at){.offset = -1, .voters = control->formation.file.voters};
    if (err == STELE_OK)
        err = stele_log_open(&open, &control->opened, &control->report, &control->error);
    if (err == STELE_OK)
        stele_trace(control->shard->env, STELE_TRACE_METADATA_OPENED, STELE_METADATA_TOPIC_NAME "-0", NULL,
                    stele_log_end_offset(control->opened), 0, 0);
    if (err == STELE_OK)
        err = stele_metadata_log_replay(control->opened, control->shard->env, &control->mlog.image,
                                        control->node->node_id, &control->begin, &control->error);
    /* What a kill left in the page cache is committed by being synced now. */
    if (err == STELE_OK && stele_log_recovery_point(control->opened) < stele_log_end_offset(control->opened))
        err = stele_log_flush(control->opened);
    if (err == STELE_OK) /* the directory's entry, before anything rests on it */
        err = control->shard->env->vfs->ops->sync_dir(control->shard->env->vfs,
                                                      stele_log_dirs_path(control->node->log_dirs, 0));
    return err;
}

static void open_work(struct stele_job *job)
{
    struct stele_controller *control = control_of(job);
    struct stele_node_context *node = control->node;
    struct stele_log_dirs_options options = {.env = control->shard->env,
                                             .paths = (const char *const *)node->dir_paths,
                                             .count = node->dir_count,
                                             .reserve_bytes =
                                                 stele_settings_int(node->settings, "log.dir.reserve.bytes"),
                                             .node_id = node->node_id};
    control->error.text[0] = 0;
    control->job_err = stele_log_dirs_open(&options, &control->node->log_dirs, &control->error);
    if (control->job_err == STELE_OK)
        control->job_err = open_metadata(control);
}

void stele_controller_start(struct stele_controller *control)
{
    STELE_ASSERT(control->node->phase == STELE_PHASE_NEW);
    control->node->phase = STELE_PHASE_STARTING;
    run(control, open_work, open_done);
}

/* Stop. */

static void stopped(struct stele_job *job)
{
    struct stele_controller *control = control_of(job);
    struct stele_node_context *node = control->node;
    control->node->phase = STELE_PHASE_STOPPED;
    stele_log_dirs_close(control->node->log_dirs);
    control->node->log_dirs = NULL;
    node->options.stopped(node->options.arg, control->job_err);
}

static void mark_work(struct stele_job *job)
{
    struct stele_controller *control = control_of(job);
    struct stele_node_context *node = control->node;
    /* Without a registration no replica has followed or led, so the previous stop still counts. */
    const int64_t epoch = node->node_epoch >= 0 ? node->node_epoch : stele_log_dirs_clean_epoch(node->log_dirs);
    for (int i = 0; i < node->dir_count; i++) {
        if (node->dirs[i].has_failed_log || stele_log_dirs_is_offline(control->node->log_dirs, i))
            continue;
        enum stele_err err = stele_log_dirs_mark_clean(control->node->log_dirs, i, epoch);
        if (err != STELE_OK)
            control->job_err = err;
    }
}

static bool was_all_clean(const struct stele_log_dirs *dirs)
{
    for (int i = 0; i < stele_log_dirs_found_count(dirs); i++) {
        if (!stele_log_dirs_found(dirs, i)->was_clean)
            return false;
    }
    return stele_log_dirs_clean_epoch(dirs) >= 0;
}

/* The marker says that nothing needs to be recovered: never without the checkpoints. */
static void last_checkpoint_done(struct stele_broker *broker, enum stele_err err)
{
    struct stele_controller *control = STELE_CONTAINER_OF(broker, struct stele_controller, broker);
    control->job_err = err;
    if (err == STELE_OK) {
        run(control, mark_work, stopped);
        return;
    }
    stopped(&control->job);
}

/* A leader says that it goes, so that another is there at once; for a while it waits to be heard. */

enum { STOP_WAIT_MS = 500 };

static void stop_waited(struct stele_timer *timer)
{
    struct stele_controller *control = STELE_CONTAINER_OF(timer, struct stele_controller, stop_timer);
    control->has_waited = true;
    stele_controller_check_stopped(control);
}

static void stop_taken(struct stele_quorum_input *input, const struct stele_quorum_answer *answer)
{
    struct stele_controller *control = STELE_CONTAINER_OF(input, struct stele_controller, stop_input);
    (void)answer;
    control->has_told_stop = true;
    stele_controller_check_stopped(control);
}

static void resign(struct stele_controller *control)
{
    control->has_told_stop = true;
    if (!control->mlog.is_running)
        return;
    control->has_told_stop = false;
    control->stop_input = (struct stele_quorum_input){.event = {.kind = STELE_QUORUM_STOP}, .done = stop_taken};
    stele_shard_arm(control->shard, &control->stop_timer, stele_env_mono_ms(control->shard->env) + STOP_WAIT_MS);
    stele_metadata_log_feed(&control->mlog, &control->stop_input);
}

static bool has_resigned(const struct stele_controller *control)
{
    return control->has_told_stop && (control->has_waited || control->mlog.quorum.role != STELE_QUORUM_RESIGNED ||
                                      control->mlog.quorum.end_retry_ms == INT64_MAX);
}

static void shards_stopped(struct stele_visit *visit)
{
    struct stele_controller *control = STELE_CONTAINER_OF(visit, struct stele_controller, stop_visit);
    control->are_shards_stopped = true;
    stele_controller_check_stopped(control);
}

void stele_controller_check_shard_stopped(struct stele_shard *shard)
{
    if (shard->index == STELE_SHARD_CONTROL)
        stele_node_check_stopped(shard->node);
    else if (shard->session_count == 0 && stele_list_is_empty(&shard->departures) && stele_pending_is_drained(shard))
        stele_partitions_close(shard);
}

/* On a data shard: refuses new work, lets what is under way end, then closes connections and logs. */
static void stop_shard(struct stele_visit *visit, struct stele_shard *shard)
{
    struct stele_pending telling = {.is_awaited = true}; /* no log closes before everybody has been told */
    shard->stop_visit = visit;
    stele_pending_add(shard, &telling);
    stele_last_upload_report(shard);
    stele_pending_stop_all(shard);
    stele_partitions_stop(shard);
    struct stele_list *at = shard->sessions.next;
    while (at != &shard->sessions) {
        struct stele_session *session = STELE_CONTAINER_OF(at, struct stele_session, link);
        at = at->next; /* only this session can go away in the call */
        stele_session_stop(session);
    }
    stele_pending_end(&telling);
}

enum stele_err stele_controller_init_stop(struct stele_controller *control)
{
    stele_timer_init(&control->stop_timer, stop_waited);
    stele_timer_init(&control->ready_timer, elections_overdue);
    stele_list_init(&control->stop_input.link);
    control->stop_visit =
        (struct stele_visit){.home = control->shard, .each = stop_shard, .done = shards_stopped, .waits = true};
    return stele_visit_make_parallel(&control->stop_visit);
}

void stele_controller_check_stopped(struct stele_controller *control)
{
    if (control->node->phase != STELE_PHASE_STOPPING || !control->are_shards_stopped ||
        !stele_pending_is_drained(control->shard) || !stele_broker_is_idle(&control->broker) ||
        !stele_metadata_log_is_idle(&control->mlog) || control->formation.is_writing || control->is_closing ||
        !has_resigned(control))
        return;
    control->is_closing = true;
    stele_timer_cancel(control->shard->wheel, &control->stop_timer);
    stele_metadata_log_halt(&control->mlog);
    stele_active_scan_end(&control->scan);
    stele_active_recovery_stop(&control->recovery);
    stele_isr_wishes_end(&control->broker.wishes);
    stele_link_monitor_end(&control->broker.links);
    stele_forward_end(&control->forward);
    stele_life_end(&control->broker.life);
    stele_active_nodes_end(&control->active_nodes);
    stele_leader_search_end(&control->search);
    stele_clock_monitor_stop(&control->clock);
    stele_peers_end(&control->peers);
    if (stele_log_close(control->mlog.log) != STELE_OK)
        control->node->dirs[0].has_failed_log = true;
    if (!control->is_formatted) { /* no partition has been opened */
        if (was_all_clean(control->node->log_dirs))
            run(control, mark_work, stopped);
        else
            stopped(&control->job);
        return;
    }
    bool has_begun = stele_broker_checkpoint(&control->broker, last_checkpoint_done);
    STELE_ASSERT(has_begun);
}

void stele_controller_stop(struct stele_controller *control)
{
    struct stele_node_context *node = control->node;
    control->wants_stop |= node->phase != STELE_PHASE_NEW;
    /* A start that waits for other nodes may be given up at any time, another at its end. */
    if ((!control->has_reported_ready && !control->is_joining) || control->is_leaving)
        return;
    control->is_joining = false;
    control->is_leaving = true;
    stele_online_wait_cancel(&control->online_wait);
    stele_growth_end(&control->growth);
    stele_formation_end(&control->formation);
    stele_trace(control->shard->env, STELE_TRACE_NODE_STOPPING, NULL, "a shutdown was requested", node->node_id, 0, 0);
    stele_last_upload_begin(&control->last_upload);
}

void stele_controller_left(struct stele_broker *broker)
{
    struct stele_controller *control = STELE_CONTAINER_OF(broker, struct stele_controller, broker);
    STELE_ASSERT(!control->node->is_freeing);
    control->node->phase = STELE_PHASE_STOPPING;
    stele_timer_cancel(control->shard->wheel, &control->broker.checkpoint_timer);
    stele_timer_cancel(control->shard->wheel, &control->broker.pause_timer);
    stele_disk_monitor_stop(&control->broker.disks);
    stele_forward_stop(&control->forward);
    look_at_services(control);
    stele_pending_stop_all(control->shard);
    stele_timer_cancel(control->shard->wheel, &control->broker.settings_timer);
    stele_visit_begin(&control->stop_visit);
    stele_reconcile_stop(&control->broker.reconcile);
    resign(control);
}
