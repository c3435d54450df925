/* stele takeover plan: chooses the metadata log that the controllers would elect, and converts it. */
#include "base/crc32c.h"
#include "base/guard.h"
#include "base/plural.h"
#include "storage/files/election_file.h"
#include "takeover/file_settings.h"
#include "takeover/internal_topics.h"
#include "takeover/log_dir.h"
#include "takeover/metadata_dir.h"
#include "takeover/to_kafka.h"
#include "takeover/to_stele.h"

#include <stdio.h>
#include <string.h>

struct planning {
    struct stele_takeover *run;
    struct takeover_plan plan;
    const char *best_dir;        /* the metadata directory whose log ends at plan.source */
    struct stele_node_set named; /* the first nodes whose directories were named */
    struct stele_node_set taken; /* those of them that still have the plan of their takeover */
    const char *taken_dir;       /* the metadata directory of one of those */
    const struct stele_takeover_node *nodes;
    int node_count;
    bool is_running;
    struct kraft_state kafka;
    struct takeover_buffer batches;
    struct stele_image image;
};

static void look_at(struct planning *work, const char *dir)
{
    struct stele_takeover *run = work->run;
    struct stele_meta_properties properties;
    const char *metadata = stele_takeover_text(run, "%s/" TAKEOVER_METADATA_DIR, dir);
    if (stele_takeover_exists(run, dir, STELE_TAKEOVER_STAGE_FILE)) {
        takeover_refuse(run, "a stele takeover command was interrupted in %s: run it again, or undo it", dir);
        return;
    }
    if (!stele_takeover_read_identity(run, dir, &properties))
        return;
    work->is_running =
        work->is_running || run->host.is_locked(run->host.arg, stele_takeover_path(run, dir, STELE_LOCK_FILE).text);
    const bool is_stele = stele_takeover_is_steles(run, metadata);
    if (!stele_takeover_exists(run, dir, TAKEOVER_METADATA_DIR)) {
        stele_takeover_report(run, STELE_TAKEOVER_NOTE, "%s has no metadata log", dir);
        return;
    }
    if (work->best_dir != NULL &&
        (strcmp(properties.cluster_id, work->plan.cluster_id) != 0 || is_stele != work->plan.is_return)) {
        takeover_refuse(run, "%s is not of the same cluster and program as %s", dir, work->best_dir);
        return;
    }
    const struct stele_metadata_point end = stele_takeover_read_metadata(run, metadata, NULL, NULL);
    if (!stele_node_set_add(&work->named, properties.node_id))
        takeover_refuse(run, "name at most %d nodes: only the controllers are needed", STELE_REPLICAS_MAX);
    if (stele_takeover_exists(run, metadata, TAKEOVER_PLAN_FILE) &&
        stele_node_set_add(&work->taken, properties.node_id))
        work->taken_dir = metadata;
    if (work->best_dir != NULL && (!stele_takeover_is_ahead(&end, &work->plan.source) || !STELE_GUARD(808)))
        return;
    work->best_dir = metadata;
    work->plan.source = end;
    work->plan.is_return = is_stele;
    (void)snprintf(work->plan.cluster_id, sizeof(work->plan.cluster_id), "%s", properties.cluster_id);
}

static int count_common(const struct stele_node_set *a, const struct stele_node_set *b)
{
    int count = 0;
    for (int32_t i = 0; i < a->count; i++)
        count += stele_node_set_has(b, a->ids[i]);
    return count;
}

static void check_majority(struct planning *work)
{
    const struct stele_node_set *voters = &work->plan.voters;
    const int named = count_common(voters, &work->named);
    if (2 * named <= voters->count && STELE_GUARD(809))
        takeover_refuse(work->run,
                        "you named %d of %lld controller%s, which may lack committed metadata: copy meta.properties "
                        "and " TAKEOVER_METADATA_DIR " of the others here, and name them too",
                        named, STELE_COUNTED(voters->count));
}

/* From Kafka. */

static void keep_batch(void *arg, const struct takeover_batch *batch)
{
    struct planning *work = arg;
    const int64_t before = work->kafka.records;
    stele_kraft_state_apply_batch(&work->kafka, batch);
    if (work->kafka.records > before)
        stele_takeover_append(work->run, &work->batches, batch->bytes, batch->count);
}

/* Adds the number after each `mark` in `text`, and with `has_first` the one at its start. */
static void add_voters(struct planning *work, const char *text, const char *mark, bool has_first)
{
    for (const char *at = has_first ? text : strstr(text, mark); at != NULL; at = strstr(at, mark)) {
        int64_t node_id = 0;
        at += stele_takeover_starts_with(at, mark) ? strlen(mark) : 0;
        for (; *at >= '0' && *at <= '9' && node_id <= INT32_MAX; at++)
            node_id = node_id * 10 + (*at - '0');
        if (node_id > INT32_MAX || !stele_node_set_add(&work->plan.voters, (int32_t)node_id))
            takeover_refuse(work->run, "%s lists invalid controllers", work->best_dir);
    }
}

static void find_voters(struct planning *work)
{
    const char *dynamic = work->kafka.voters;
    if (dynamic != NULL)
        add_voters(work, dynamic, ",", true);
    else
        add_voters(work, (const char *)stele_takeover_read(work->run, work->best_dir, STELE_ELECTION_FILE).bytes,
                   "\"voterId\":", false);
    if (work->plan.voters.count == 0)
        takeover_refuse(work->run, "%s/" STELE_ELECTION_FILE " lists no controllers: start and stop Kafka once",
                        work->best_dir);
}

static void report_settings(struct planning *work)
{
    struct stele_takeover *run = work->run;
    const bool is_single = stele_takeover_is_single_node(&work->plan, &work->kafka);
    char own_id[STELE_UUID_TEXT_BYTES];
    (void)stele_takeover_cluster_uuid(&work->plan, own_id);
    if (strcmp(own_id, work->plan.cluster_id) != 0)
        stele_takeover_report(run, STELE_TAKEOVER_NOTE, "%severy server.properties needs advertised.cluster.id=%s",
                              is_single ? "if nodes are to be added later, " : "", work->plan.cluster_id);
    if (work->kafka.voters != NULL && !is_single)
        stele_takeover_report(run, STELE_TAKEOVER_NOTE, "every server.properties needs controller.quorum.voters=%s",
                              work->kafka.voters);
    KRAFT_EACH (entry, &work->kafka, KRAFT_BROKER) {
        if (!stele_node_set_has(&work->plan.voters, entry->record.number))
            stele_takeover_report(run, STELE_TAKEOVER_NOTE,
                                  "server.properties of broker %d needs the controller listener in listeners",
                                  (int)entry->record.number);
    }
    if (work->plan.voters.count == 1 && !is_single &&
        stele_kraft_state_broker(&work->kafka, work->plan.voters.ids[0]) != NULL)
        stele_takeover_report(
            run, STELE_TAKEOVER_NOTE,
            "every server.properties needs peers=%d@HOST:PORT, the address of that node's controller listener",
            (int)work->plan.voters.ids[0]);
    if (stele_kraft_state_config(&work->kafka, KRAFT_RESOURCE_BROKER, "", "min.insync.replicas") == NULL)
        stele_takeover_report(
            run, STELE_TAKEOVER_NOTE,
            "min.insync.replicas=%d is stored for the whole cluster; if the brokers' files set another "
            "value, name one with --config",
            (int)work->plan.min_isr);
    if (stele_kraft_state_version(&work->kafka) < KRAFT_4_0)
        stele_takeover_report(run, STELE_TAKEOVER_NOTE,
                              "like Kafka 4, Stele refuses timestamps more than an hour ahead, unless "
                              "log.message.timestamp.after.max.ms allows them");
}

static void plan_takeover(struct planning *work)
{
    struct takeover_plan *plan = &work->plan;
    struct stele_uuid base = {{0}};
    plan->source = stele_takeover_read_metadata(work->run, work->best_dir, keep_batch, work);
    plan->target = (struct stele_metadata_point){.end_offset = plan->source.end_offset + 1, .epoch = 1};
    plan->batches = (struct stele_takeover_bytes){work->batches.bytes, work->batches.count};
    if (!stele_takeover_is_ok(work->run))
        return;
    find_voters(work);
    if (!stele_takeover_is_ok(work->run))
        return;
    stele_takeover_plan_settings(plan, &work->kafka, work->nodes, work->node_count);
    /* Nodes that apply different plans get different voters, and cannot form one quorum. */
    stele_put_u32(base.bytes, stele_crc32c(0, plan->batches.bytes, plan->batches.count));
    stele_put_i32(base.bytes + 4, plan->min_isr);
    for (int i = 0; i < STELE_TAKEOVER_DEFAULTS; i++)
        base = stele_takeover_derive_id(&base, i, plan->defaults[i]);
    plan->takeover_id = stele_takeover_derive_id(&base, plan->source.end_offset, plan->source.epoch);
    stele_takeover_to_stele(plan, &work->kafka, false, &work->image);
    report_settings(work);
}

/* From Stele. */

struct replaying {
    struct stele_takeover *run;
    struct stele_metadata_replay replay;
};

static void replay_batch(void *arg, const struct takeover_batch *batch)
{
    struct replaying *replaying = arg;
    if (stele_takeover_is_ok(replaying->run) &&
        stele_metadata_replay_batch(&replaying->replay, batch->bytes, batch->count) != STELE_OK)
        takeover_refuse(replaying->run, "%s", replaying->replay.error->text);
}

static void plan_return(struct planning *work, bool needs_plan)
{
    struct stele_takeover *run = work->run;
    struct takeover_plan *plan = &work->plan, applied;
    struct stele_error error = {.text = "out of memory"};
    struct replaying replaying = {.run = run};
    if (work->taken_dir == NULL) {
        takeover_refuse(run, "%s is Stele's, and has no unfinished takeover to give back: use a mirror",
                        work->best_dir);
        return;
    }
    if (!stele_takeover_plan_decode(run, stele_takeover_read(run, work->taken_dir, TAKEOVER_PLAN_FILE), &applied,
                                    &work->kafka))
        return;
    if (needs_plan && 2 * count_common(&applied.voters, &work->taken) <= applied.voters.count && STELE_GUARD(906))
        takeover_refuse(
            run,
            "Kafka would have no quorum: name a majority of its %lld controller%s, with the disks that were "
            "taken over and without finish",
            STELE_COUNTED(applied.voters.count));
    stele_takeover_to_stele(&applied, &work->kafka, true, &work->image);
    stele_image_deinit(&work->image);
    stele_image_init(&work->image, run->env->mem);
    stele_metadata_replay_init(&replaying.replay, run->env, &work->image, work->best_dir, &error);
    plan->source = stele_takeover_read_metadata(run, work->best_dir, replay_batch, &replaying);
    stele_metadata_replay_deinit(&replaying.replay);
    char own_id[STELE_UUID_TEXT_BYTES];
    const char *id = work->image.cluster_id != NULL ? work->image.cluster_id : "";
    (void)stele_takeover_cluster_uuid(&applied, own_id);
    if (stele_takeover_is_ok(run) && strcmp(id, applied.cluster_id) != 0 && strcmp(id, own_id) != 0)
        takeover_refuse(run, "the cluster id is no longer Kafka's, as after stele quorum recover: use a mirror");
    if (!stele_takeover_is_ok(run))
        return;
    for (size_t i = 0; i < work->image.voter_count; i++)
        plan->voters.ids[plan->voters.count++] = work->image.voters[i].key.node_id;
    plan->takeover_id = applied.takeover_id;
    memcpy(plan->cluster_id, applied.cluster_id, sizeof(plan->cluster_id));
    /* Kafka tells two snapshots apart only by this, so a later plan must be ahead of an earlier one. */
    plan->target = (struct stele_metadata_point){STELE_GUARD(909) ? plan->source.end_offset : applied.target.end_offset,
                                                 applied.source.epoch + plan->source.epoch};
    plan->batches = stele_takeover_to_kafka(&applied, &work->kafka, &work->image, plan->target.epoch);
}

struct stele_takeover_bytes stele_takeover_plan(struct stele_takeover *run, const char *const *dirs, int count,
                                                const struct stele_takeover_node *nodes, int node_count,
                                                bool needs_plan)
{
    struct planning work = {.run = run, .nodes = nodes, .node_count = node_count, .kafka.run = run};
    struct stele_takeover_bytes file = {.count = 0};
    stele_image_init(&work.image, run->env->mem);
    for (int i = 0; i < count; i++)
        look_at(&work, dirs[i]);
    if (work.best_dir == NULL && stele_takeover_is_ok(run))
        takeover_refuse(run, "no directory has " TAKEOVER_METADATA_DIR
                             ": name metadata.log.dir, or else the first of log.dirs, of each controller. A cluster "
                             "that uses ZooKeeper must migrate to KRaft first, or use a mirror");
    run->plans_return = work.plan.is_return;
    if (stele_takeover_is_ok(run) && work.plan.is_return)
        plan_return(&work, needs_plan);
    else if (stele_takeover_is_ok(run))
        plan_takeover(&work);
    for (int i = 0; i < count && work.best_dir != NULL && !work.plan.is_return; i++) {
        if (!needs_plan) {
            stele_takeover_check_running_internal(run, dirs[i]);
            stele_takeover_check_formats(run, dirs[i]);
        } else if (stele_kraft_state_version(&work.kafka) == KRAFT_3_3 &&
                   stele_takeover_has_writer(run, stele_takeover_path(run, dirs[i], TAKEOVER_METADATA_DIR).text)) {
            work.is_running = true;
        }
    }
    if (work.plan.voters.count > 0 && needs_plan)
        check_majority(&work);
    if (work.is_running && needs_plan && STELE_GUARD(810))
        takeover_refuse(run, "a controller is running: stop all nodes, or leave out --to for a check");
    stele_takeover_check_omissions(run);
    if (stele_takeover_is_ok(run) && needs_plan)
        file = stele_takeover_plan_encode(run, &work.plan);
    stele_kraft_state_deinit(&work.kafka);
    stele_image_deinit(&work.image);
    return file;
}

void stele_takeover_rehearse(struct stele_takeover *run, const struct stele_takeover_node *node)
{
    struct planning work = {.run = run, .nodes = node, .node_count = 1, .kafka.run = run};
    struct stele_takeover_bytes file = {.count = 0};
    run->is_rehearsal = true;
    stele_image_init(&work.image, run->env->mem);
    if (node->dir_count > 0)
        look_at(&work, node->dirs[0]);
    if (stele_takeover_is_ok(run) && work.best_dir == NULL)
        takeover_refuse(run, "the first of log.dirs has no " TAKEOVER_METADATA_DIR ": put the directory of "
                             "metadata.log.dir first. A broker that uses ZooKeeper must migrate to KRaft first");
    else if (stele_takeover_is_ok(run) && work.plan.is_return)
        takeover_refuse(run, "%s is Stele's already", node->dirs[0]);
    if (stele_takeover_is_ok(run))
        plan_takeover(&work);
    if (stele_takeover_is_ok(run))
        file = stele_takeover_plan_encode(run, &work.plan);
    stele_kraft_state_deinit(&work.kafka);
    stele_image_deinit(&work.image);
    if (stele_takeover_is_ok(run))
        stele_takeover_apply(run, node, file);
}
