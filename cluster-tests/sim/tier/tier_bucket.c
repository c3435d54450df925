/* The bucket's faults, and the rules for what it holds. */
#include "cluster-tests/sim/tier/tier_run.h"

#include "base/check.h"
#include "cluster-tests/sim/cluster/fault_filter.h"
#include "cluster-tests/sim/tier/tier_objects.h"
#include "node/node_struct.h"

#include <stdio.h>
#include <string.h>

enum { PAUSE_US_MAX = 5000000, UPSET_US_MAX = 6000000 };

static int64_t draw(struct mirror_run *run, int64_t low, int64_t high)
{
    return stele_prng_range(&run->bucket.prng, low, high);
}

/* Faults. */

static void calm(struct mirror_run *run)
{
    tier_bucket_calm(&run->bucket, TIER_DELETE_DELAY_MS);
    run->bucket.faults.refused_ops = run->keeps_objects ? 1 << STELE_BUCKET_DELETE : 0;
}

static void run_bucket_fault(struct sim_event *event)
{
    struct mirror_run *run = STELE_CONTAINER_OF(event, struct mirror_run, bucket_fault);
    const unsigned ops = draw(run, 0, 1) == 0 ? SIM_BUCKET_ALL_OPS : (unsigned)draw(run, 1, SIM_BUCKET_ALL_OPS);
    const int64_t kind = draw(run, 0, 7);
    calm(run);
    if (run->world.now_us >= run->faults_until_us)
        return;
    if (fault_filter_admits(&run->world, "bucket kind %d, calls %x", (int)kind, ops)) {
        tier_bucket_fail(&run->bucket, (int)kind, ops);
        run->reached[MIRROR_POINT_OUTAGE] += kind < TIER_FAULT_OUTAGES;
    }
    sim_event_after(&run->world, event, draw(run, 1, PAUSE_US_MAX));
}

void tier_faults_for(struct mirror_run *run, int64_t us)
{
    mirror_faults_for(run, us);
    sim_event_hurry(&run->world, &run->bucket_fault, 1);
}

void tier_faults_end(struct mirror_run *run)
{
    sim_event_cancel(&run->world, &run->bucket_fault);
    sim_event_cancel(&run->world, &run->upset);
    calm(run);
    mirror_faults_end(run);
}

/* A paused or isolated leader finishes its upload after its successor has begun. */
static void run_upset(struct sim_event *event)
{
    struct mirror_run *run = STELE_CONTAINER_OF(event, struct mirror_run, upset);
    struct mirror_node *node = run->uploader;
    const int64_t kind = draw(run, 0, 2), us = draw(run, UPSET_US_MAX / 2, UPSET_US_MAX);
    if (node->server.state != SIM_SERVER_SERVING || node->server.end.slot != 0)
        return;
    if (!fault_filter_admits(&run->world, "upload kind %d of %s", (int)kind, node->server.address))
        return;
    sim_world_log(&run->world, "FAULT %d of %s in an upload", (int)kind, node->server.address);
    run->reached[MIRROR_POINT_MID_UPLOAD]++;
    if (kind == 0)
        mirror_node_kill(node, SIM_DEATH_KILL, us / 2);
    else if (kind == 1)
        sim_process_pause(&node->server.process, us);
    else
        mirror_faults_isolate_for(node, us);
}

/* TR5. */

static void called(struct sim_bucket *bucket, const struct stele_bucket_call *call)
{
    struct mirror_run *run = bucket->arg;
    struct mirror_node *node = ((struct sim_server *)sim_env_of(call->env)->owner)->arg;
    char *own = run->cluster_ids[node->side];
    const size_t id_bytes = STELE_UUID_TEXT_BYTES - 1;
    if (call->op != STELE_BUCKET_PUT && call->op != STELE_BUCKET_DELETE)
        return;
    if (run->is_copy && strstr(call->key, "/writers/stopped-") == NULL)
        sim_world_fail(&run->world, "TR11: %s runs on an old copy of its disk, and changes %s", node->server.address,
                       call->key);
    if (call->op == STELE_BUCKET_DELETE && node->server.node->context.full_offset > 0)
        run->is_newest_short = true;
    if (own[0] == 0)
        memcpy(own, call->key, id_bytes);
    if (strncmp(call->key, own, id_bytes) != 0 || strcmp(own, run->cluster_ids[1 - node->side]) == 0)
        sim_world_fail(&run->world, "TR5: %s changes %s, which is another cluster's", node->server.address, call->key);
    if (call->op == STELE_BUCKET_PUT && run->world.now_us < run->faults_until_us && run->upset.slot == 0 &&
        draw(run, 0, 39) == 0) {
        run->uploader = node;
        sim_event_after(&run->world, &run->upset, draw(run, 1, 2 * bucket->faults.delay_us));
    }
}

static void changing(struct sim_bucket *bucket, enum stele_bucket_op op, const struct sim_object *object)
{
    struct mirror_run *run = bucket->arg;
    struct stele_piece_owner owner;
    struct stele_piece_ref ref;
    if (op == STELE_BUCKET_PUT && strstr(object->key, "/metadata/") != NULL &&
        sim_bucket_find(bucket, object->key) == NULL)
        run->is_newest_short = false;
    if (!stele_piece_key_parse(object->key, &owner, &ref))
        return;
    run->reached[op == STELE_BUCKET_PUT ? MIRROR_POINT_PIECE : MIRROR_POINT_SWEPT]++;
    if (op == STELE_BUCKET_PUT)
        tier_check_piece(bucket, object);
}

void tier_bucket_init(struct mirror_run *run, bool has_backup)
{
    char interval[16], delay[16];
    (void)snprintf(interval, sizeof(interval), "%d", (int)mirror_draw(run, 300, TIER_INTERVAL_MS_MAX));
    (void)snprintf(delay, sizeof(delay), "%d", TIER_DELETE_DELAY_MS);
    const struct stele_setting settings[] = {{"remote.backup.enable", has_backup ? "true" : "false"},
                                             {"remote.upload.interval.ms", interval},
                                             {"remote.upload.bytes", mirror_one_in(run, 2) ? "1500" : "1000000"},
                                             {"remote.delete.delay.ms", delay},
                                             {"memory.budget.remote", mirror_one_in(run, 3) ? "30000" : "0"},
                                             {"log.retention.check.interval.ms", "500"}};
    run->bucket.arg = run;
    run->bucket.called = called;
    run->bucket.changing = changing;
    calm(run);
    sim_event_init(&run->bucket_fault, "bucket fault", NULL, run_bucket_fault);
    sim_event_init(&run->upset, "upset", NULL, run_upset);
    for (int i = 0; i < MIRROR_SIDES * MIRROR_NODES; i++) {
        struct mirror_node *node = &run->nodes[i / MIRROR_NODES][i % MIRROR_NODES];
        node->server.bucket = &run->bucket;
        for (size_t k = 0; k < STELE_ARRAY_LEN(settings); k++)
            mirror_node_set(node, settings[k].name, settings[k].value);
    }
}

/* TR6. */

static struct stele_uuid topic_id_of(struct mirror_run *run, int side, int topic)
{
    const char *const names[] = {run->topics[topic].name, NULL};
    for (const int64_t since_us = run->world.now_us;;) {
        struct stele_topic_descriptions *topics = NULL;
        struct stele_uuid id;
        const struct stele_result result = stele_topic_describe(run->admins[side], names, &topics);
        const char *text = result.code == 0 && topics->topics[0]->code == 0 ? topics->topics[0]->topic_id : "";
        const bool is_known = stele_uuid_parse(text, strlen(text), &id) == STELE_OK;
        stele_topic_descriptions_free(topics);
        if (is_known)
            return id;
        mirror_retry(run, &run->operator, since_us, "a topic's id", result.text);
    }
}

/* A piece that the side has written. Partition -1: any. */
static bool is_piece_of(const struct mirror_run *run, int side, const struct sim_object *object,
                        const struct stele_piece_owner *wanted, struct stele_piece_ref *out_ref)
{
    struct stele_piece_owner owner;
    return strncmp(object->key, run->cluster_ids[side], STELE_UUID_TEXT_BYTES - 1) == 0 &&
           stele_piece_key_parse(object->key, &owner, out_ref) &&
           stele_uuid_equal(&owner.topic_id, &wanted->topic_id) &&
           (wanted->partition < 0 || owner.partition == wanted->partition);
}

/* Returns the key of a piece outside the bucket's range, or of one that overlaps another; NULL: there is none. No case
 * loses records of a topic that is only backed up, so no superseded backup may be kept. */
static const char *find_leak(struct mirror_run *run, int side, const struct stele_piece_owner *owner,
                             const struct tier_extent *extent)
{
    int64_t end_offset = -1;
    for (size_t i = 0; i < run->bucket.count; i++) { /* the pieces of a chain sort by their offsets */
        const struct sim_object *object = &run->bucket.objects[i];
        struct stele_piece_ref ref;
        if (!is_piece_of(run, side, object, owner, &ref))
            continue;
        if (ref.base_offset < end_offset)
            return object->key;
        end_offset = tier_piece_end(&run->bucket, object);
        if (end_offset <= extent->bucket_start_offset || end_offset > extent->bucket_end_offset)
            return object->key;
    }
    return NULL;
}

void tier_check_objects(struct mirror_run *run, int side)
{
    const int64_t since_us = run->world.now_us;
    for (int topic = 0; topic < run->topic_count; topic++) {
        struct stele_piece_owner owner = {.topic_id = topic_id_of(run, side, topic)};
        while (owner.partition < run->topics[topic].partition_count) {
            const struct tier_extent extent = tier_describe(run, side, topic, owner.partition);
            const char *leak = find_leak(run, side, &owner, &extent);
            if (leak == NULL)
                owner.partition++;
            else
                mirror_retry(run, &run->operator, since_us, "TR6: the deletion of an object near", leak);
        }
    }
}

void tier_delete_topics(struct mirror_run *run, int side)
{
    struct stele_piece_owner owners[MIRROR_TOPICS_MAX] = {{.partition = 0}};
    for (int topic = 0; topic < run->topic_count; topic++)
        owners[topic] = (struct stele_piece_owner){topic_id_of(run, side, topic), -1};
    tier_faults_for(run, 5 * MIRROR_SECOND_US);
    for (int topic = 0; topic < run->topic_count; topic++) {
        for (const int64_t since_us = run->world.now_us;;) {
            const struct stele_result result = stele_topic_delete(run->admins[side], run->topics[topic].name);
            if (result.code == 0 || result.code == (int)STELE_UNKNOWN_TOPIC_OR_PARTITION)
                break;
            mirror_retry(run, &run->operator, since_us, "the deletion of a topic", result.text);
        }
    }
    sim_client_pause(&run->operator, 5 * MIRROR_SECOND_US);
    tier_faults_end(run);
    sim_client_pause(&run->operator, run->bucket.faults.repeat_us);
    const int64_t since_us = run->world.now_us;
    for (size_t i = 0; i < run->bucket.count * (size_t)run->topic_count; i++) {
        const struct sim_object *object = &run->bucket.objects[i / (size_t)run->topic_count];
        struct stele_piece_ref ref;
        if (is_piece_of(run, side, object, &owners[i % (size_t)run->topic_count], &ref)) {
            mirror_retry(run, &run->operator, since_us, "TR6: the deletion of a removed topic's object", object->key);
            i = (size_t)-1;
        }
    }
}
