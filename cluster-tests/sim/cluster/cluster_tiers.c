#include "cluster-tests/sim/cluster/cluster_tiers.h"

#include "cluster-tests/sim/runtime/sim_image.h"
#include "cluster-tests/sim/tier/tier_objects.h"
#include "node/core/tier_settings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { STREAM_SHAPE = 4600, STREAM_TOPICS, STREAM_NODES /* plus the number of the node */ };
enum { DELETE_DELAY_MS = 5000, RETRY_US = 500000 };
enum { PIECE_CALLS = 3 }; /* two footers and the records */

struct cluster_tiers {
    struct sim_bucket bucket;
    struct cluster_setting topics[CLUSTER_TOPICS_MAX][CLUSTER_TIER_SETTINGS]; /* empty names: it is not tiered */
    int64_t retention_ms; /* the latest time that the retention of any node may have used */
    int64_t final_read_us;
};

/* The shape. */

static bool has_backup(const struct cluster *run)
{
    struct stele_prng prng;
    stele_prng_init(&prng, run->plan.seed, STREAM_SHAPE);
    return sim_chance(&prng, 1, 2);
}

int cluster_tiers_draw_node(const struct cluster *run, int number, struct cluster_setting *out_settings)
{
    struct stele_prng prng;
    int count = 0;
    if (!run->plan.frame.has_bucket)
        return 0;
    stele_prng_init(&prng, run->plan.seed, STREAM_NODES + (uint64_t)number);
    out_settings[count++] = cluster_setting_of("remote.upload.interval.ms", stele_prng_range(&prng, 3000, 20000));
    out_settings[count++] = cluster_setting_of("remote.upload.bytes", sim_chance(&prng, 1, 3) ? 5000 : 1000000);
    out_settings[count++] = cluster_setting_of("remote.delete.delay.ms", DELETE_DELAY_MS);
    out_settings[count++] = cluster_setting_of("log.retention.check.interval.ms", stele_prng_range(&prng, 1000, 4000));
    out_settings[count++] = cluster_setting_of("log.segment.delete.delay.ms", 1000);
    if (sim_chance(&prng, 1, 3))
        out_settings[count++] = cluster_setting_of("memory.budget.remote", 60000);
    if (has_backup(run))
        out_settings[count++] = (struct cluster_setting){"remote.backup.enable", "true"};
    return count;
}

static void draw_topic(struct stele_prng *prng, struct cluster_topic *topic, struct cluster_setting *out_settings)
{
    const int64_t ms = 500 + sim_draw_log(prng, 20000), bytes = sim_draw_log(prng, 5000);
    out_settings[0] = (struct cluster_setting){"remote.storage.enable", "true"};
    out_settings[1] = sim_chance(prng, 1, 2)
                          ? cluster_setting_of("local.retention.bytes", bytes)
                          : cluster_setting_of("local.retention.ms", stele_min_i64(ms, topic->retention_ms));
    (void)snprintf(topic->segment_bytes, sizeof(topic->segment_bytes), "%lld",
                   (long long)stele_prng_range(prng, 4000, 16000));
}

static void changing(struct sim_bucket *bucket, enum stele_bucket_op op, const struct sim_object *object)
{
    struct stele_piece_owner owner;
    struct stele_piece_ref ref;
    if (!stele_piece_key_parse(object->key, &owner, &ref)) {
        if (op == STELE_BUCKET_DELETE)
            cluster_reach(bucket->arg, CLUSTER_POINT_BACKUP);
        return;
    }
    cluster_reach(bucket->arg, op == STELE_BUCKET_PUT ? CLUSTER_POINT_PIECE : CLUSTER_POINT_SWEPT);
    if (op == STELE_BUCKET_PUT)
        tier_check_piece(bucket, object);
}

void cluster_tiers_start(struct cluster *run)
{
    struct stele_prng prng;
    if (!run->plan.frame.has_bucket)
        return;
    if (run->strict == NULL)
        sim_world_fail(&run->world, "only a strict run can have a bucket");
    struct cluster_tiers *tiers = run->tiers = sim_alloc(sizeof(*tiers));
    sim_bucket_init(&tiers->bucket, &run->world);
    tiers->bucket.arg = run;
    tiers->bucket.changing = changing;
    tier_bucket_calm(&tiers->bucket, DELETE_DELAY_MS);
    for (int i = 0; i < run->node_count; i++)
        run->nodes[i].server.bucket = &tiers->bucket;
    stele_prng_init(&prng, run->plan.seed, STREAM_TOPICS);
    for (int i = 0; i < run->book.topic_count; i++) {
        if (run->book.topics[i].keys.count == 0 && (i == 0 || sim_chance(&prng, 3, 4)))
            draw_topic(&prng, &run->book.topics[i], tiers->topics[i]);
    }
}

const struct cluster_setting *cluster_tiers_of_topic(const struct cluster *run, int name)
{
    const bool is_possible = run->tiers != NULL && (run->level == 0 || run->level >= STELE_FEATURE_TIERS);
    return is_possible && run->tiers->topics[name][0].name[0] != 0 ? run->tiers->topics[name] : NULL;
}

void cluster_tiers_enable(struct cluster_operator *self)
{
    struct cluster *run = self->run;
    for (int i = 0; i < run->book.topic_count; i++) {
        const struct cluster_setting *wanted = cluster_tiers_of_topic(run, i);
        while (wanted != NULL && !run->is_over) {
            const struct stele_setting settings[] = {
                {wanted[0].name, wanted[0].value}, {wanted[1].name, wanted[1].value}, {NULL, NULL}};
            const struct stele_result result =
                stele_config_alter(self->sim.client, STELE_CONFIG_TOPIC, run->book.topics[i].name, settings, false);
            if (result.code == (int)STELE_UNKNOWN_TOPIC_OR_PARTITION ||
                cluster_call_is_done(run, &self->sim, &result, "tiering"))
                break;
            sim_client_pause(&self->sim, RETRY_US);
        }
    }
}

void cluster_tiers_set_fault(struct cluster *run, const struct cluster_fault *fault, bool is_on)
{
    const unsigned ops = (unsigned)(fault->arg / TIER_FAULT_KINDS) & SIM_BUCKET_ALL_OPS;
    tier_bucket_calm(&run->tiers->bucket, DELETE_DELAY_MS);
    if (is_on)
        tier_bucket_fail(&run->tiers->bucket, (int)(fault->arg % TIER_FAULT_KINDS), ops > 0 ? ops : SIM_BUCKET_ALL_OPS);
}

/* While it runs. */

void cluster_tiers_note(struct cluster_node *node)
{
    struct cluster_tiers *tiers = node->run->tiers;
    if (tiers != NULL)
        tiers->retention_ms = stele_max_i64(tiers->retention_ms, cluster_retention_time_ms(node));
}

void cluster_tiers_check_record(struct cluster *run, struct cluster_topic *topic, int number,
                                const struct stele_tier_record *tier)
{
    struct cluster_partition *partition = &topic->partitions[number];
    if (tier == NULL || !tier->is_tiered || tier->version <= partition->tier_version)
        return;
    sim_world_log(&run->world, "%s-%d: tier record %d, from %lld to %lld", topic->name, number, (int)tier->version,
                  (long long)tier->start_offset, (long long)tier->end_offset);
    if (tier->end_offset > partition->end_offset || tier->end_offset < partition->tier_end_offset)
        sim_world_fail(&run->world, "TR1: the bucket has %s-%d up to %lld, after %lld, and %lld are committed",
                       topic->name, number, (long long)tier->end_offset, (long long)partition->tier_end_offset,
                       (long long)partition->end_offset);
    /* While the bucket has no piece, retention goes by the leader's log, whose tail may never be committed. */
    int64_t end_position = cluster_book_position(partition, partition->end_offset);
    if (partition->tier_end_offset <= partition->start_offset)
        end_position = stele_max_i64(end_position, cluster_epoch_at(partition, tier->leader_epoch)->written_position);
    partition->tier_version = tier->version;
    partition->tier_end_offset = tier->end_offset;
    const struct cluster_start start = {.offset = tier->start_offset,
                                        .held_bytes =
                                            end_position - cluster_book_position(partition, tier->start_offset),
                                        .wall_ms = run->tiers->retention_ms};
    cluster_book_start(run, topic, number, &start);
}

/* The topic's config from the script or else as drawn. Without one, or with -2, it is `otherwise`. */
static int64_t local_limit(const struct cluster *run, const struct cluster_topic *topic, const char *name,
                           int64_t otherwise)
{
    const struct cluster_setting *drawn = &run->tiers->topics[topic->first][1];
    const char *value = cluster_frame_topic_setting(&run->plan.frame, name);
    if (value == NULL && strcmp(drawn->name, name) == 0)
        value = drawn->value;
    return value == NULL || strcmp(value, "-2") == 0 ? otherwise : strtoll(value, NULL, 10);
}

void cluster_tiers_check_local_start(struct cluster *run, const struct cluster_topic *topic, int number,
                                     const struct cluster_start *start, const char *name)
{
    const struct cluster_partition *partition = &topic->partitions[number];
    const struct stele_piece_owner owner = {topic->id, number};
    const int64_t stored_end = tier_chain_end(&run->tiers->bucket, &owner, partition->start_offset);
    const int64_t end_offset = stele_min_i64(partition->tier_end_offset, topic->is_gone ? INT64_MAX : stored_end);
    if (start->offset > end_offset)
        sim_world_fail(&run->world, "TR1: %s begins at %lld, and the bucket ends at %lld", name,
                       (long long)start->offset, (long long)end_offset);
    const struct cluster_retention limits = {
        .ms = local_limit(run, topic, "local.retention.ms", topic->retention_ms),
        .bytes = local_limit(run, topic, "local.retention.bytes", topic->retention_bytes)};
    if (!cluster_book_may_retain_from(run, topic, number, start, limits))
        sim_world_fail(&run->world,
                       "TR9: %s begins at %lld with %lld bytes, and local retention (%lld ms, %lld bytes) keeps more",
                       name, (long long)start->offset, (long long)start->held_bytes, (long long)limits.ms,
                       (long long)limits.bytes);
    const struct cluster_strict_topic named = cluster_strict_topic_of(topic->name, topic->id);
    cluster_strict_allow_local_deletion(run->strict, &named, number, start->offset);
}

struct cluster_piece cluster_tiers_piece_at(struct cluster *run, const struct cluster_topic *topic, int number,
                                            int64_t offset)
{
    const struct stele_piece_owner owner = {topic->id, number};
    struct sim_bucket *bucket = topic->partitions[number].tier_version > 0 ? &run->tiers->bucket : NULL;
    const struct sim_object *object = bucket == NULL ? NULL : tier_piece_at(bucket, &owner, offset);
    if (object == NULL)
        return (struct cluster_piece){.end_offset = 0};
    return (struct cluster_piece){.end_offset = tier_piece_end(bucket, object),
                                  .bytes = (int64_t)object->count,
                                  .call_us = bucket->faults.delay_us + bucket->faults.jitter_us};
}

void cluster_tiers_note_read(struct cluster *run, const struct cluster_partition *partition, int64_t offset,
                             enum cluster_point point)
{
    if (offset >= partition->start_offset && offset < partition->local_start_offset)
        cluster_reach(run, point);
}

/* The end. */

void cluster_tiers_note_final_read(struct cluster_reader *reader, int32_t number, int64_t offset)
{
    struct cluster *run = reader->run;
    if (run->tiers == NULL || !run->is_over || offset < reader->piece_end[number] ||
        offset >= reader->life->partitions[number].local_start_offset)
        return;
    const struct cluster_piece piece = cluster_tiers_piece_at(run, reader->life, number, offset);
    reader->piece_end[number] = piece.end_offset;
    run->tiers->final_read_us += PIECE_CALLS * piece.call_us;
}

int64_t cluster_tiers_final_read_us(const struct cluster *run)
{
    return run->tiers == NULL ? 0 : run->tiers->final_read_us;
}

/* Whether retention.ms has had a minute to delete offsets [from, to). A marker may have a timestamp in the future. */
static bool is_overdue(const struct cluster *run, const struct cluster_topic *topic, int number, int64_t from,
                       int64_t to)
{
    const struct cluster_partition *partition = &topic->partitions[number];
    const int64_t limit_ms = sim_wall_ms(&run->world, 0) - CLUSTER_MEND_US / 1000 - topic->retention_ms;
    const struct cluster_batch *batch = cluster_book_batch(partition, from);
    while (batch != NULL && batch->base_offset < to && batch->max_timestamp < limit_ms)
        batch = cluster_book_batch(partition, batch->end_offset);
    return topic->retention_ms >= 0 && (batch == NULL || batch->base_offset >= to);
}

/* Whether a partition's oldest piece, with offsets [from, to), has only deleted records or is beyond retention. */
static bool is_surplus(struct cluster *run, const struct stele_piece_owner *owner, int64_t from, int64_t to)
{
    const struct cluster_topic *topic = cluster_book_topic(run, &owner->topic_id);
    if (topic == NULL)
        return false;
    const struct cluster_partition *partition = &topic->partitions[owner->partition];
    if (partition->tier_version == 0) /* it is only backed up */
        return to <= cluster_replicas_floor(run, topic, owner->partition);
    const int64_t later_bytes =
        cluster_book_position(partition, partition->end_offset) - cluster_book_position(partition, to);
    return (topic->retention_bytes >= 0 && later_bytes >= topic->retention_bytes) ||
           is_overdue(run, topic, owner->partition, from, to);
}

/* Returns the key of an object that no partition needs, or that overlaps another; NULL: there is none. A strict run
 * loses no committed record, so it has no superseded backup to keep. */
static const char *find_leak(struct cluster *run, const struct stele_image *image)
{
    struct sim_bucket *bucket = &run->tiers->bucket;
    const struct stele_tier_record *before = NULL;
    int64_t end_offset = -1;
    for (size_t i = 0; i < bucket->count; i++) { /* the pieces of a chain sort by their offsets */
        const struct sim_object *object = &bucket->objects[i];
        struct stele_piece_owner owner;
        struct stele_piece_ref ref;
        if (!stele_piece_key_parse(object->key, &owner, &ref))
            continue;
        const struct stele_image_topic *topic = stele_image_topic_of(image, &owner.topic_id);
        const struct stele_tier_record *tier = topic == NULL ? NULL : topic->partitions[owner.partition].tier;
        if (tier == NULL || (tier == before && ref.base_offset < end_offset))
            return object->key;
        end_offset = tier_piece_end(bucket, object);
        if (end_offset <= tier->start_offset || end_offset > tier->end_offset ||
            (tier != before && is_surplus(run, &owner, ref.base_offset, end_offset)))
            return object->key;
        before = tier;
    }
    return NULL;
}

static bool is_uploaded(struct cluster *run, const struct stele_image_topic *it, int32_t number)
{
    const struct stele_tier_record *tier = stele_tier_or_none(it->partitions[number].tier);
    const struct cluster_topic *topic = cluster_book_topic(run, &it->topic_id);
    const struct stele_piece_owner owner = {it->topic_id, number};
    if (tier_chain_end(&run->tiers->bucket, &owner, tier->start_offset) < tier->end_offset)
        sim_world_fail(&run->world, "TR1: the bucket lacks a piece of %s-%d", it->name, (int)number);
    if (topic == NULL || (!has_backup(run) && stele_image_setting(&it->settings, "remote.storage.enable") == NULL))
        return true;
    const struct cluster_partition *partition = &topic->partitions[number];
    return tier->end_offset == partition->end_offset || partition->start_offset == partition->end_offset;
}

bool cluster_tiers_are_settled(struct cluster *run, char *out_why, size_t bytes)
{
    if (run->tiers == NULL)
        return true;
    const struct stele_image *image = cluster_newest_image(run);
    const bool may_upload = run->level == 0 || run->level >= STELE_FEATURE_TIERS;
    for (const struct stele_image_topic *it = image->by_name; it != NULL && may_upload; it = it->by_name.next) {
        for (int32_t number = 0; number < it->partition_count; number++) {
            if (is_uploaded(run, it, number))
                continue;
            (void)snprintf(out_why, bytes, "%s-%d is not uploaded", it->name, (int)number);
            return false;
        }
    }
    const char *leak = find_leak(run, image);
    if (leak != NULL)
        (void)snprintf(out_why, bytes, "an object near %.150s is not deleted", leak);
    return leak == NULL;
}

void cluster_tiers_free(struct cluster *run)
{
    if (run->tiers != NULL)
        sim_bucket_deinit(&run->tiers->bucket);
    free(run->tiers);
}
