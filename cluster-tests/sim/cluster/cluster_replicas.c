/* What must hold of the replicas of a partition, looked at after every event of a node: facts 8.1. What is looked at is
 * what moved: ends, high watermarks, roles. Batches are read from the files of the simulated disks. */
#include "base/check.h"
#include "cluster-tests/sim/cluster/cluster_tiers.h"
#include "cluster-tests/sim/runtime/sim_image.h"
#include "node/partition/partition_replica.h"

#include <stdlib.h>
#include <string.h>

enum { AGAIN_OFFSETS = 500 };

/* What is looked at. */
struct look {
    struct cluster *run;
    struct cluster_node *node;
    struct cluster_replica *replica;
    const struct stele_partition *of;
    struct cluster_topic *topic;
    struct cluster_partition *partition;
    const char *name;
};

static struct cluster_replica *replica_of(struct cluster_node *node, const struct cluster_topic *topic, int32_t number)
{
    return &node->replicas[topic - node->run->book.topics][number];
}

static struct cluster_past *past_of(const struct look *look)
{
    return cluster_past_of(look->node, look->topic, look->of->key.number);
}

/* The replica's first batch at or after `offset`. A backup's files can bring back valid batches of an abandoned
 * history. Where the node knows them as a corrupt range it does not serve them, so they count as lost files. */
static bool find_batch(const struct look *look, struct cluster_log_place *place, int64_t offset,
                       struct stele_batch_header *out_header)
{
    const struct stele_log *log = look->of->log;
    while (look->replica->files == CLUSTER_FILES_REFILLING && stele_log_damage_end(log, offset) > offset) {
        offset = stele_log_damage_end(log, offset);
        place->is_known = false; /* the backup's segment may reach past the start of the next one */
    }
    return cluster_log_find(look->node->server.disk, stele_log_dir(log), place, offset, out_header);
}

/* Rot that nobody has read yet: it is no other batch that lies there. What its checksum does not cover may have rotted
 * too. `place` is of the header; NULL: nothing was found. */
static bool is_rotten(const struct look *look, const struct cluster_log_place *place,
                      const struct stele_batch_header *header, const struct cluster_batch *known)
{
    struct stele_batch_header checked;
    size_t bytes = 0;
    bool is_anywhere = sim_disk_stats(look->node->server.disk)->rotten > 0; /* by a script, not cluster_rot */
    const struct cluster_rot *rot = &past_of(look)->rot;
    const bool is_absent = place == NULL || header->base_offset > known->base_offset;
    /* Once it has noticed, it does not follow without the batch. check_refilled compares the whole log later. */
    if (cluster_excuse(look->run, CLUSTER_EXCUSE_REFILLING,
                       look->replica->files == CLUSTER_FILES_UNNOTICED ||
                           (look->replica->files == CLUSTER_FILES_REFILLING && is_absent &&
                            look->of->replica.role != STELE_REPLICA_FOLLOWER)))
        return true;
    if (!is_anywhere && (known->end_offset <= rot->from || known->base_offset >= rot->to))
        return false;
    if (is_absent)
        return cluster_excuse(look->run, CLUSTER_EXCUSE_ROTTEN, true);
    /* What a client sends twice is the same in another epoch. */
    if (header->crc == known->crc && (is_anywhere || rot->is_latent || header->partition_leader_epoch == known->epoch))
        return cluster_excuse(look->run, CLUSTER_EXCUSE_ROTTEN, true);
    uint8_t *batch = cluster_log_batch(look->node->server.disk, stele_log_dir(look->of->log), place, header, &bytes);
    bool is_bad = batch == NULL || stele_batch_check(batch, bytes, &checked) != STELE_OK;
    free(batch);
    return cluster_excuse(look->run, CLUSTER_EXCUSE_ROTTEN, is_bad);
}

/* A replica that lost its compaction state can be elected uncleanly. It then serves batches that it had cleaned. */
static bool may_be_cleaned(const struct look *look, const struct cluster_batch *known)
{
    return cluster_excuse(look->run, CLUSTER_EXCUSE_DIVERGED,
                          look->partition->state.unclean_epoch > 0 &&
                              known->base_offset < look->partition->lost_gaps_below);
}

/* A forced leader began behind all that was known: of what it had deleted nobody saw a batch. */
static bool is_in_hole(const struct look *look, const struct cluster_batch *known, int64_t offset)
{
    return cluster_excuse(look->run, CLUSTER_EXCUSE_DIVERGED, known == NULL || known->base_offset > offset);
}

/* Compares the files with what is committed, up to an offset that is. */
static void verify(struct look *look, int64_t to, const char *rule)
{
    struct cluster_replica *replica = look->replica;
    struct sim_world *world = &look->run->world;
    replica->checked_to = stele_max_i64(replica->checked_to, stele_log_start_offset(look->of->log));
    const int64_t cleaned_to = stele_min_i64(cluster_gaps_below(look->topic, look->of->log), to);
    if (replica->checked_to < cleaned_to) { /* cluster_compaction.c compares these */
        if (replica->role == STELE_REPLICA_FOLLOWER && replica->copied_from < 0 && !replica->needs_audit)
            replica->copied_from = replica->checked_to;
        replica->needs_audit = true;
        replica->checked_to = cleaned_to;
    }
    while (replica->checked_to < to) {
        struct stele_batch_header header = {.base_offset = -1};
        const struct cluster_batch *known = cluster_book_batch(look->partition, replica->checked_to);
        if (is_in_hole(look, known, replica->checked_to)) {
            replica->checked_to = known == NULL ? to : known->base_offset;
            continue;
        }
        bool is_there = find_batch(look, &replica->place, replica->checked_to, &header);
        if (known->base_offset < cleaned_to) { /* gaps_below is inside this batch */
            replica->checked_to = known->end_offset;
            continue;
        }
        bool is_same = is_there && header.base_offset == known->base_offset &&
                       stele_batch_last_offset(&header) + 1 == known->end_offset &&
                       (header.crc == known->crc || may_be_cleaned(look, known)) &&
                       header.partition_leader_epoch == known->epoch;
        if (!is_same && is_there && cluster_rot_has_moved(&past_of(look)->rot, look->partition, &header)) {
            is_there = false; /* the search has stopped at another batch */
            is_same = cluster_files_hold(look->node->server.disk, stele_log_dir(look->of->log), known);
        }
        if (!is_same && !is_rotten(look, is_there ? &replica->place : NULL, &header, known))
            sim_world_fail(world,
                           "%s: %s holds at %lld a batch of epoch %d up to %lld, and committed is one of epoch %d "
                           "from %lld up to %lld",
                           rule, look->name, (long long)replica->checked_to,
                           is_there ? (int)header.partition_leader_epoch : -1,
                           is_there ? (long long)stele_batch_last_offset(&header) : -1LL, (int)known->epoch,
                           (long long)known->base_offset, (long long)known->end_offset - 1);
        replica->checked_to = known->end_offset;
    }
}

/* Where its first batch begins, which may lie around its start: batches are lost, and committed, as a whole. */
static int64_t begin_of(const struct look *look)
{
    struct cluster_log_place place = {.is_known = false};
    struct stele_batch_header header;
    int64_t start = stele_log_start_offset(look->of->log);
    bool is_there = cluster_log_find(look->node->server.disk, stele_log_dir(look->of->log), &place, start, &header);
    return is_there ? stele_min_i64(header.base_offset, start) : start;
}

/* From `at` on, other replicas may differ from this forced leader until they learn of its epoch. */
static void mark_others_stale(struct look *look, int64_t at)
{
    look->partition->forced_epoch = look->of->replica.leader.leader_epoch;
    for (int i = 0; i < look->run->node_count; i++) {
        struct cluster_replica *other = replica_of(&look->run->nodes[i], look->topic, look->of->key.number);
        other->checked_to = stele_min_i64(other->checked_to, at);
        /* It may have what is lost, or get it of who leads and has not heard, until it is cut; also what was lost the
         * time before, while it was away. */
        other->stale_from = other->stale_from < 0 ? at : stele_min_i64(other->stale_from, at);
    }
    look->replica->stale_from = -1;
}

/* Of what is committed, this is to lead without the rest: somebody wanted it so. */
static void lose_what_is_not_there(struct look *look)
{
    struct cluster_replica *replica = look->replica;
    struct cluster_log_place place = {.is_known = false};
    struct stele_batch_header header;
    int64_t at = stele_log_start_offset(look->of->log), end_offset = stele_log_end_offset(look->of->log);
    while (at < look->partition->end_offset && at < end_offset) {
        const struct cluster_batch *known = cluster_book_batch(look->partition, at);
        if (known == NULL) {
            if (stele_log_damage_end(look->of->log, at) >= look->partition->end_offset) /* a batch that was cut */
                at = look->partition->end_offset;
            break;
        }
        if (is_in_hole(look, known, at)) {
            at = known->base_offset;
            continue;
        }
        bool is_there = find_batch(look, &place, at, &header);
        const bool is_cleaned = is_there && at < cluster_gaps_below(look->topic, look->of->log);
        if (is_cleaned && header.base_offset > at) {
            known = cluster_book_batch(look->partition, header.base_offset);
            if (known == NULL) /* nothing tells whether the gap held what is committed */
                break;
        }
        bool is_same = is_there && header.base_offset == known->base_offset &&
                       (header.crc == known->crc || is_cleaned || may_be_cleaned(look, known)) &&
                       header.partition_leader_epoch == known->epoch;
        if (!is_same && !is_rotten(look, is_there ? &place : NULL, &header, known))
            break;
        at = stele_min_i64(known->end_offset, end_offset); /* a damaged log may end inside the batch */
    }
    if (at == stele_log_start_offset(look->of->log)) /* it has none of what is known */
        at = begin_of(look);
    const int64_t overruled_below = look->partition->overruled_below;
    look->partition->overruled_below = stele_min_i64(overruled_below, at);
    if (at >= look->partition->end_offset) { /* it may begin behind what it had, lost to force before, and deleted */
        look->partition->end_offset = at;
        look->partition->start_offset =
            stele_max_i64(look->partition->start_offset, stele_log_start_offset(look->of->log));
        /* Nothing is lost yet, but the absent replica may be the former leader, and go on to commit alone. */
        if (look->partition->was_overruled &&
            cluster_epoch_at(look->partition, look->of->replica.leader.leader_epoch)->is_excused)
            mark_others_stale(look, at);
        return;
    }
    sim_world_log(&look->run->world, "%s leads, forced to: what is committed from %lld up to %lld is lost", look->name,
                  (long long)at, (long long)look->partition->end_offset);
    cluster_reach(look->run, CLUSTER_POINT_FORCED);
    bool is_excused = cluster_epoch_at(look->partition, look->of->replica.leader.leader_epoch)->is_excused;
    if (is_excused && look->partition->was_overruled && stele_log_damaged_count(look->of->log) > 0)
        look->partition->given_up_to = at;
    is_excused = is_excused || look->partition->end_offset <= look->partition->given_up_to;
    (void)cluster_excuse(look->run, CLUSTER_EXCUSE_OVERRULED, at < overruled_below);
    cluster_check_loss(look->run, look->topic, look->of->key.number, stele_max_i64(at, overruled_below));
    cluster_book_lose(look->run, look->topic, look->of->key.number, at, is_excused);
    look->partition->end_offset = at; /* what is below is the same, or was deleted */
    mark_others_stale(look, at);
    replica->place.is_known = false;
}

static uint8_t *read_from(struct sim_disk *disk, const struct look *look, struct cluster_log_place *place,
                          int64_t offset, struct cluster_commit *out)
{
    const char *dir = stele_log_dir(look->of->log);
    out->is_cleaned =
        offset < look->partition->salvaged_to ||
        (look->partition->was_forced &&
         offset < stele_max_i64(cluster_gaps_below(look->topic, look->of->log), look->partition->lost_gaps_below));
    const bool is_found = disk == look->node->server.disk ? find_batch(look, place, offset, &out->header)
                                                          : cluster_log_find(disk, dir, place, offset, &out->header);
    const bool is_there = is_found && (out->header.base_offset <= offset || out->is_cleaned);
    return is_there ? cluster_log_batch(disk, dir, place, &out->header, &out->count) : NULL;
}

/* The batch at an offset, or NULL. A leader may commit what its followers fetched before it lost the file. */
static uint8_t *read_batch(const struct look *look, struct cluster_log_place *place, int64_t offset,
                           struct cluster_commit *out)
{
    uint8_t *bytes = read_from(look->node->server.disk, look, place, offset, out);
    if (bytes == NULL && !out->is_cleaned && offset < stele_log_start_offset(look->of->log)) /* expired in this event */
        bytes = cluster_log_deleted_batch(look->node->server.disk, stele_log_dir(look->of->log), offset, &out->header,
                                          &out->count);
    struct sim_disk *const *disks = look->node->before_loss;
    const size_t count = look->replica->files == CLUSTER_FILES_INTACT ? 0 : STELE_ARRAY_LEN(look->node->before_loss);
    for (size_t i = 0; bytes == NULL && i < count && disks[i] != NULL; i++) {
        place->is_known = false;
        bytes = read_from(disks[i], look, place, offset, out);
        if (bytes != NULL && look->partition->was_forced && out->header.base_offset < offset &&
            offset > begin_of(look)) { /* a batch of the history that a restored backup has replaced */
            free(bytes);
            bytes = NULL;
        }
        (void)cluster_excuse(look->run, CLUSTER_EXCUSE_REFILLING, bytes != NULL);
    }
    return bytes;
}

/* The high watermark of this replica went beyond what was known to be committed. */
static void commit(struct look *look, int64_t to)
{
    struct cluster_replica *replica = look->replica;
    int64_t begin = look->partition->was_forced ? begin_of(look) : 0;
    if (cluster_excuse(look->run, CLUSTER_EXCUSE_DIVERGED, begin > look->partition->end_offset)) {
        /* What force lost it had deleted: it begins behind, and says that so much is committed by that alone. */
        look->partition->end_offset = begin;
        look->partition->start_offset =
            stele_max_i64(look->partition->start_offset, stele_log_start_offset(look->of->log));
    }
    while (look->partition->end_offset < to) {
        struct cluster_commit next = {
            .topic = look->topic, .partition = look->of->key.number, .epoch = look->of->replica.leader_epoch};
        uint8_t *bytes = read_batch(look, &replica->place, look->partition->end_offset, &next);
        if (next.is_cleaned && (bytes == NULL || next.header.base_offset >= to)) { /* a gap up to the high watermark */
            (void)cluster_excuse(look->run, CLUSTER_EXCUSE_DIVERGED, true);
            free(bytes);
            replica->checked_to = look->partition->end_offset = to;
            break;
        }
        /* The election has declared these offsets lost, and the leader refuses to read them. */
        const int64_t damage_end = stele_log_damage_end(look->of->log, look->partition->end_offset);
        if (bytes == NULL && cluster_excuse(look->run, CLUSTER_EXCUSE_DIVERGED,
                                            look->partition->was_forced && damage_end > look->partition->end_offset)) {
            replica->checked_to = look->partition->end_offset = stele_min_i64(damage_end, to);
            continue;
        }
        if (bytes == NULL)
            sim_world_fail(&look->run->world, "%s has a high watermark of %lld, and its files have nothing at %lld",
                           look->name, (long long)to, (long long)look->partition->end_offset);
        if (look->partition->end_offset == begin) /* a lost batch may hold the log start offset */
            look->partition->end_offset = stele_min_i64(begin, next.header.base_offset);
        next.bytes = bytes;
        cluster_book_commit(look->run, &next);
        free(bytes);
        replica->checked_to = look->partition->end_offset;
    }
}

/* This leader has heard of the member since its machine booted last, with the directories that it has now. */
static bool has_heard_of(const struct look *look, const struct cluster_node *node)
{
    const struct stele_leader *leader = &look->of->replica.leader;
    const struct stele_image *image = &look->node->server.node->control.mlog.image;
    const struct stele_image_member *member = stele_image_member_of(image, node->number + 1);
    const struct stele_node *of = node->server.node;
    if (member == NULL || !stele_uuid_equal(&member->boot_id, &of->context.options.boot_id))
        return false;
    for (int32_t i = 0; i < leader->replicas.count; i++) {
        if (leader->replicas.ids[i] == member->node_id && leader->followers[i].status.node_epoch < member->node_epoch)
            return false; /* the word is on its way */
    }
    const struct stele_image_topic *topic = stele_image_topic_of(image, &look->topic->id);
    if (topic != NULL && topic->partitions[look->of->key.number].state.partition_epoch > leader->partition_epoch)
        return false; /* and so is the state that came with it */
    int count = of->context.log_dirs != NULL ? stele_log_dirs_count(of->context.log_dirs) : 0; /* it is ending */
    for (int i = 0; i < count; i++) {
        struct stele_uuid id;
        bool is_there = !stele_log_dirs_id(of->context.log_dirs, i, &id);
        for (size_t k = 0; k < member->directory_count && !is_there; k++)
            is_there = stele_uuid_equal(&member->directories[k], &id);
        if (!is_there)
            return false;
    }
    return true;
}

/* Even without a reboot, the recovery of the member's new process may have truncated a corrupt batch. */
static bool knows_only_earlier_process(const struct look *look, const struct cluster_node *node)
{
    const struct stele_image_member *member =
        stele_image_member_of(&look->node->server.node->control.mlog.image, node->number + 1);
    return member != NULL && member->node_epoch != node->server.node->context.node_epoch;
}

/* A deposed leader can still receive an old fetch of a replica that the controller has removed since. */
static bool was_removed_in_later_epoch(const struct look *look, int32_t id)
{
    const struct stele_partition_state *state = &look->partition->state;
    return state->leader_epoch > look->of->replica.leader.leader_epoch && !stele_node_set_has(&state->isr, id) &&
           !stele_node_set_has(&state->elr, id);
}

/* D11: what counts as committed is in every log that may lead by what the leader knows. A node that lost its memory
 * since it said what it has is found out later, by a leader that is cut off much later, unless what it said was on its
 * disk. */
static void check_members(struct look *look, const struct stele_node_set *members, int64_t high_watermark)
{
    for (int32_t i = 0; i < members->count; i++) {
        struct cluster_node *node = &look->run->nodes[members->ids[i] - 1];
        struct cluster_replica *replica = replica_of(node, look->topic, look->of->key.number);
        if (!cluster_node_lives(node) || was_removed_in_later_epoch(look, members->ids[i]))
            continue;
        bool has_lost = node->is_amnesiac || !has_heard_of(look, node);
        const bool was_hit = cluster_past_of(node, look->topic, look->of->key.number)->sent_at_loss > 0;
        bool may_lack = (has_lost && (!look->topic->flushes_before_ack || node->is_wiped || was_hit)) ||
                        (was_hit && knows_only_earlier_process(look, node)) ||
                        replica->files == CLUSTER_FILES_REFILLING;
        if (replica->of == NULL || !cluster_probe_is_online(replica->of))
            continue;
        int64_t end_offset = stele_log_end_offset(replica->of->log);
        if (end_offset < high_watermark && !cluster_excuse(look->run, CLUSTER_EXCUSE_UNREPORTED, may_lack))
            sim_world_fail(&look->run->world, "D11: %s has a high watermark of %lld, and n%d, in sync, ends at %lld",
                           look->name, (long long)high_watermark, node->number + 1, (long long)end_offset);
        int64_t synced = stele_max_i64(stele_log_recovery_point(replica->of->log), replica->synced_to);
        if (look->topic->flushes_before_ack && synced < high_watermark &&
            !cluster_excuse(look->run, CLUSTER_EXCUSE_UNREPORTED, may_lack))
            sim_world_fail(&look->run->world, "D11: %s has a high watermark of %lld, and n%d has synced up to %lld",
                           look->name, (long long)high_watermark, node->number + 1, (long long)synced);
    }
}

/* Where that ends which was committed before an epoch. Of what was deleted before anybody saw it there are no batches:
 * as what follows it was committed no earlier, it goes with that. */
static int64_t end_before(const struct cluster_partition *partition, int32_t leader_epoch)
{
    int64_t i = partition->count;
    while (i > 0 && partition->batches[i - 1].committed_in >= leader_epoch)
        i--;
    if (i == partition->count)
        return partition->end_offset;
    return i > 0 ? partition->batches[i - 1].end_offset : 0;
}

/* The bytes of the log from offset 0 to its end. Retention by size also counts the batches that are not committed. */
static int64_t end_position(const struct look *look)
{
    const struct stele_log *log = look->of->log;
    struct cluster_log_place place = look->replica->place;
    struct stele_batch_header header;
    int64_t offset = stele_min_i64(stele_log_high_watermark(log), look->partition->end_offset);
    int64_t position = cluster_book_position(look->partition, offset);
    while (offset < stele_log_end_offset(log) &&
           cluster_log_find(look->node->server.disk, stele_log_dir(log), &place, offset, &header)) {
        position += STELE_BATCH_PREFIX_BYTES + header.length;
        offset = stele_batch_last_offset(&header) + 1;
    }
    return stele_max_i64(position, cluster_book_position(look->partition, stele_log_end_offset(log)));
}

static void check_leader(struct look *look, int64_t high_watermark)
{
    const struct stele_leader *leader = &look->of->replica.leader;
    struct cluster_replica *replica = look->replica;
    struct cluster_epoch *epoch = cluster_epoch_at(look->partition, leader->leader_epoch);
    struct sim_world *world = &look->run->world;
    if (epoch->leader != 0 && epoch->leader != look->node->number + 1)
        sim_world_fail(world, "D1: n%d and %s lead epoch %d", epoch->leader, look->name, (int)leader->leader_epoch);
    if (epoch->leader == 0) {
        cluster_reach(look->run, CLUSTER_POINT_LEADER);
        sim_world_log(world, "%s leads in epoch %d", look->name, (int)leader->leader_epoch);
    }
    epoch->leader = look->node->number + 1;
    if (look->run->tiers != NULL && look->topic->retention_bytes >= 0)
        epoch->written_position = stele_max_i64(epoch->written_position, end_position(look));
    if (look->partition->least_min_isr == 0 || stele_leader_min_isr(leader) < look->partition->least_min_isr)
        look->partition->least_min_isr = stele_leader_min_isr(leader);
    if (replica->role != STELE_REPLICA_LEADER || replica->leader_epoch != leader->leader_epoch) {
        if (epoch->is_forced)
            return;
        verify(look, end_before(look->partition, leader->leader_epoch), "D5 (a leader has all)");
        return;
    }
    if (high_watermark < replica->high_watermark)
        sim_world_fail(world, "D9: the high watermark of %s goes back from %lld to %lld", look->name,
                       (long long)replica->high_watermark, (long long)high_watermark);
    if (high_watermark == replica->high_watermark)
        return;
    /* A state that still waits to be applied does not bind the leader yet. */
    int32_t min_isr = look->of->replica.has_state ? 1 : cluster_min_isr(look->topic, &look->of->replica.state);
    if (leader->isr.count < stele_max_i64(min_isr, stele_leader_min_isr(leader)))
        sim_world_fail(world, "D12: the high watermark of %s moves with %d in sync", look->name,
                       (int)leader->isr.count);
    check_members(look, &leader->isr, high_watermark);
    if (leader->isr_state != STELE_ISR_COMMITTED)
        check_members(look, &leader->change.isr, high_watermark);
}

/* A leader that has not heard of the forced election, with followers that have not either, goes on to acknowledge. */
static void lose_what_is_deposed(struct look *look, int64_t to)
{
    struct cluster_log_place place = {.is_known = false};
    int64_t at = stele_max_i64(look->replica->high_watermark, look->replica->stale_from);
    at = stele_max_i64(at, stele_log_start_offset(look->of->log));
    while (at < to) {
        struct cluster_commit next = {.topic = look->topic, .partition = look->of->key.number};
        uint8_t *bytes = read_batch(look, &place, at, &next);
        if (bytes == NULL)
            sim_world_fail(&look->run->world, "%s has a high watermark of %lld, and its files have nothing at %lld",
                           look->name, (long long)to, (long long)at);
        next.bytes = bytes;
        cluster_book_deposed(look->run, &next); /* A consumer may read this batch, and is then reset. */
        free(bytes);
        at = stele_batch_last_offset(&next.header) + 1;
    }
}

/* It has heard of the forced election: what it has from before, it cuts. */
static bool has_heard_of_force(const struct look *look)
{
    return look->of->replica.leader_epoch >= look->partition->forced_epoch;
}

/* It leads after the forced election: by then it has what the forced leader had, or is one itself. */
static bool leads_since(const struct look *look)
{
    const struct stele_replica *replica = &look->of->replica;
    return replica->role == STELE_REPLICA_LEADER && replica->leader.leader_epoch > look->partition->forced_epoch;
}

static bool begins_forced(const struct look *look)
{
    const struct stele_replica *replica = &look->of->replica;
    int32_t epoch = replica->leader.leader_epoch;
    bool is_new = look->replica->role != STELE_REPLICA_LEADER || look->replica->leader_epoch != epoch;
    return replica->role == STELE_REPLICA_LEADER && is_new && cluster_epoch_at(look->partition, epoch)->is_forced;
}

/* An empty log whose leader has a batch around the offset where it begins: it is to begin with that batch. */
static bool begins_anew(const struct look *look)
{
    const struct stele_log *log = look->of->log;
    const struct cluster_replica *replica = look->replica;
    return stele_log_start_offset(log) == stele_log_end_offset(log) && replica->start_offset == replica->end_offset &&
           stele_log_end_offset(log) < replica->end_offset;
}

/* Retention is judged by true time. A clock-error fault is never excused. A step fault is excused only where no node
 * could detect it: without another node, or together with a second clock fault. */
int64_t cluster_retention_time_ms(const struct cluster_node *node)
{
    const struct cluster *run = node->run;
    bool is_excused = run->node_count == 1 || node->has_drifted;
    for (int i = 0; i < run->node_count; i++)
        is_excused = is_excused || (i != node->number && run->nodes[i].was_clock_ahead);
    return sim_wall_ms(&run->world, is_excused ? stele_max_i64(node->step_ms, 0) : 0);
}

static void check_local_start(struct look *look, struct cluster_start *start)
{
    if (start->offset > cluster_book_local_start(look->partition)) {
        start->held_bytes = end_position(look) - cluster_book_position(look->partition, start->offset);
        cluster_tiers_check_local_start(look->run, look->topic, look->of->key.number, start, look->name);
    }
    look->partition->local_start_offset = stele_max_i64(look->partition->local_start_offset, start->offset);
}

/* D31. A node that lost what its disk had not synced, or its disk, may begin lower again; who led and said where it
 * begins has that on its disk. */
static void check_start(struct look *look, int64_t start_offset)
{
    struct cluster_replica *replica = look->replica;
    struct cluster_start start = {.offset = start_offset,
                                  .held_bytes = stele_log_bytes(look->of->log),
                                  .wall_ms = cluster_retention_time_ms(look->node)};
    if (replica->stale_from >= 0)
        start.stale_count = stele_max_i64(start_offset - replica->stale_from, 0);
    /* See begins_anew: a replica that follows may have the batch around its start before it begins there again. */
    bool is_leader = look->of->replica.role == STELE_REPLICA_LEADER;
    bool is_empty = start_offset == stele_log_high_watermark(look->of->log);
    if (is_empty && start_offset < replica->start_floor)
        replica->start_floor = 0; /* it has nothing left, and begins where its leader does */
    if (start_offset < replica->start_offset && is_leader && !is_empty)
        sim_world_fail(&look->run->world, "D31: %s begins at %lld, and began at %lld", look->name,
                       (long long)start_offset, (long long)replica->start_offset);
    if (start_offset < replica->start_floor && is_leader)
        sim_world_fail(&look->run->world, "D31: %s begins at %lld, and has said that it begins at %lld", look->name,
                       (long long)start_offset, (long long)replica->start_floor);
    bool kept_following = replica->role == STELE_REPLICA_FOLLOWER && look->of->replica.role == STELE_REPLICA_FOLLOWER;
    if (kept_following &&
        start_offset > stele_max_i64(replica->start_offset, cluster_book_local_start(look->partition)) &&
        !cluster_excuse(look->run, CLUSTER_EXCUSE_DIVERGED, look->partition->was_forced))
        sim_world_fail(&look->run->world, "D31: follower %s raised its log start offset to %lld before any leader",
                       look->name, (long long)start_offset);
    if (look->partition->tier_version == 0 || (is_leader && !stele_partition__tier(look->of)->is_tiered))
        cluster_book_start(look->run, look->topic, look->of->key.number, &start);
    else
        check_local_start(look, &start);
}

static int64_t shown_start(const struct look *look)
{
    const struct stele_tier_record *tier = stele_partition__tier(look->of);
    if (look->partition->tier_version == 0)
        return stele_log_start_offset(look->of->log);
    return tier->is_tiered ? stele_min_i64(tier->start_offset, stele_log_start_offset(look->of->log)) : 0;
}

int64_t cluster_replicas_floor(struct cluster *run, const struct cluster_topic *topic, int partition)
{
    const struct stele_node_set *replicas = &topic->partitions[partition].state.replicas;
    int64_t floor = INT64_MAX;
    for (int i = 0; i < run->node_count; i++) {
        struct cluster_node *node = &run->nodes[i];
        const struct cluster_replica *replica = replica_of(node, topic, partition);
        bool is_there = cluster_node_lives(node) && replica->of != NULL;
        if (!is_there && stele_node_set_has(replicas, i + 1))
            return -1;
        if (is_there) /* also one that has not heard yet that it is no replica any more */
            floor = stele_min_i64(floor, replica->shown_start);
    }
    return floor == INT64_MAX ? -1 : floor;
}

struct cluster_replica *cluster_replicas_leader(struct cluster *run, const struct cluster_topic *topic, int partition)
{
    struct cluster_replica *leader = NULL;
    int count = 0;
    for (int i = 0; i < run->node_count; i++) {
        struct cluster_replica *replica = replica_of(&run->nodes[i], topic, partition);
        if (!cluster_node_lives(&run->nodes[i]) || replica->of == NULL || replica->role != STELE_REPLICA_LEADER)
            continue;
        leader = replica;
        count++;
    }
    return count == 1 ? leader : NULL;
}

/* A power loss may take an unsynced segment and leave a later one. The node must treat that as a lost file. */
static bool lost_unsynced_segment(const struct look *look)
{
    const struct stele_log *log = look->of->log;
    return look->node->is_amnesiac && !look->topic->flushes_before_ack && stele_log_damaged_count(log) > 0 &&
           stele_log_damage_offset(log) >= cluster_probe_opened_at(look->of);
}

/* A leader can lose a hole by deleting records. Until the new log start offset is on its disk, a crash undoes that. */
static bool may_get_its_hole_back(const struct look *look)
{
    return look->of->replica.role == STELE_REPLICA_LEADER &&
           cluster_log_durable_start(look->node->server.disk, &look->run->mem, stele_log_dir(look->of->log),
                                     &look->topic->id, look->of->key.number) < stele_log_start_offset(look->of->log);
}

/* D33: a log with a hole never follows. One that lost files is compared as a whole when it is back in the ISR. */
static void check_refilled(struct look *look)
{
    struct cluster_replica *replica = look->replica;
    const struct stele_partition_state *state = &look->of->replica.state;
    const bool has_hole = stele_log_damaged_count(look->of->log) > 0;
    if (has_hole && replica->role == STELE_REPLICA_FOLLOWER && look->of->replica.role == STELE_REPLICA_FOLLOWER &&
        stele_log_end_offset(look->of->log) > replica->end_offset && replica->had_hole)
        sim_world_fail(&look->run->world, "D33: %s follows, and lacks offset %lld", look->name,
                       (long long)stele_log_damage_offset(look->of->log));
    replica->had_hole = has_hole;
    if (replica->files == CLUSTER_FILES_INTACT && lost_unsynced_segment(look))
        replica->files = CLUSTER_FILES_REFILLING;
    if (replica->files == CLUSTER_FILES_REFILLING && state->leader_id != STELE_NO_NODE && !has_hole &&
        stele_node_set_has(&state->isr, look->node->number + 1) && !may_get_its_hole_back(look)) {
        replica->files = CLUSTER_FILES_INTACT;
        replica->checked_to = 0;
    }
}

/* A replica starts over if a gap, of compaction or of a salvage, may hide a tombstone or a marker that it has missed.
 * It must not be one that the partition relies on. */
static bool is_discarded(const struct look *look)
{
    const struct stele_partition_state *state = &look->partition->state;
    const int32_t id = look->node->number + 1;
    return cluster_excuse(look->run, CLUSTER_EXCUSE_DISCARDED,
                          (look->topic->keys.count > 0 || look->partition->salvaged_to > 0) &&
                              look->node->refills > 0 && !stele_node_set_has(&state->isr, id) &&
                              !stele_node_set_has(&state->elr, id));
}

/* A truncation ends the divergence, unless it removed a whole leader epoch, after which the follower asks again. At the
 * latest, joining the ISR ends it. */
static bool is_reconciled(const struct look *look)
{
    const int64_t end_offset = stele_log_end_offset(look->of->log);
    return stele_node_set_has(&look->of->replica.state.isr, look->node->number + 1) ||
           (end_offset < look->replica->end_offset &&
            stele_epoch_cache_latest(stele_log_epochs(look->of->log)) == look->replica->last_epoch);
}

/* A corrupt replica that the partition does not rely on may refetch. After a loss, so may any, until it has rejoined.
 */
static bool may_be_truncated(const struct look *look)
{
    const struct stele_partition_state *state = &look->partition->state;
    const int32_t id = look->node->number + 1;
    const bool is_relied_on = stele_node_set_has(&state->isr, id) || stele_node_set_has(&state->elr, id);
    const bool is_damaged = past_of(look)->rot.to > 0 || look->node->has_scripted_damage;
    return cluster_excuse(look->run, CLUSTER_EXCUSE_REFETCH,
                          look->replica->files != CLUSTER_FILES_INTACT || (is_damaged && !is_relied_on)) ||
           cluster_excuse(look->run, CLUSTER_EXCUSE_TRUNCATION,
                          past_of(look)->rejoined_after < look->partition->loss_count);
}

/* One event can commit a batch and expire it. D31 judges the deletion by the batch's timestamp, which is in the book
 * only after the commit. */
static void commit_expired(struct look *look, int64_t high_watermark)
{
    if (stele_log_start_offset(look->of->log) <= look->partition->end_offset || look->partition->was_forced ||
        look->replica->stale_from >= 0 || begins_forced(look))
        return;
    verify(look, look->partition->end_offset, "D2 (logs match)");
    commit(look, high_watermark);
}

static void check_replica(struct look *look)
{
    struct stele_log *log = look->of->log;
    struct cluster_replica *replica = look->replica;
    struct cluster_partition *partition = look->partition;
    int64_t end_offset = stele_log_end_offset(log), high_watermark = stele_log_high_watermark(log);
    enum stele_replica_role role = look->of->replica.role;
    if (stele_log_start_offset(log) > high_watermark || high_watermark > end_offset)
        sim_world_fail(&look->run->world, "D8: %s begins at %lld, has a high watermark of %lld and ends at %lld",
                       look->name, (long long)stele_log_start_offset(log), (long long)high_watermark,
                       (long long)end_offset);
    check_refilled(look);
    commit_expired(look, high_watermark);
    check_start(look, stele_log_start_offset(log));
    if (replica->stale_from >= 0 && has_heard_of_force(look) &&
        (end_offset <= replica->stale_from || is_reconciled(look) || leads_since(look)))
        replica->stale_from = -1;
    if (begins_forced(look))
        lose_what_is_not_there(look);
    if (end_offset < replica->checked_to) {
        bool was_deleted = replica->checked_to <= cluster_book_local_start(partition); /* all that it had */
        if (!was_deleted && !begins_anew(look) && !is_discarded(look) && !may_be_truncated(look))
            sim_world_fail(&look->run->world, "D23: %s is cut to %lld, and had what is committed up to %lld",
                           look->name, (long long)end_offset, (long long)replica->checked_to);
        replica->checked_to = end_offset;
    }
    if (has_heard_of_force(look) && stele_node_set_has(&look->of->replica.state.isr, look->node->number + 1))
        past_of(look)->rejoined_after = partition->loss_count;
    if (end_offset < replica->end_offset)
        cluster_reach(look->run, CLUSTER_POINT_CUT);
    if (role == STELE_REPLICA_FOLLOWER && look->of->replica.follower.is_read_from)
        cluster_reach(look->run, CLUSTER_POINT_FOLLOWER_READ);
    if (replica->stale_from >= 0) {
        verify(look, stele_min_i64(replica->stale_from, high_watermark), "D2 (logs match)");
        if (role == STELE_REPLICA_LEADER && !has_heard_of_force(look))
            lose_what_is_deposed(look, high_watermark);
    } else if (high_watermark > partition->end_offset) {
        verify(look, partition->end_offset, "D2 (logs match)");
        commit(look, high_watermark);
    } else {
        verify(look, high_watermark, "D2 (logs match)");
    }
    if (role == STELE_REPLICA_LEADER)
        check_leader(look, high_watermark);
    replica->role = role;
    replica->leader_epoch = look->of->replica.leader.leader_epoch;
    replica->high_watermark = high_watermark;
    replica->start_offset = stele_log_start_offset(log);
    replica->shown_start = shown_start(look);
    replica->end_offset = end_offset;
    replica->last_epoch = stele_epoch_cache_latest(stele_log_epochs(log));
}

/* The only replica there is leads whatever it lost with its power, or its disk. */
static void take_loss(struct look *look)
{
    struct cluster_partition *partition = look->partition;
    int64_t end_offset = stele_log_end_offset(look->of->log);
    bool is_alone =
        look->run->node_count == 1 || (partition->has_state && partition->state.replicas.count == 1 &&
                                       stele_node_set_has(&partition->state.replicas, look->node->number + 1));
    if (!is_alone || !look->node->is_amnesiac || end_offset >= partition->end_offset)
        return;
    (void)cluster_excuse(look->run, CLUSTER_EXCUSE_ALONE, true);
    cluster_reach(look->run, CLUSTER_POINT_ONLY_LOST);
    cluster_book_lose(look->run, look->topic, look->of->key.number, end_offset, look->node->is_wiped);
    partition->end_offset = stele_max_i64(partition->end_offset, begin_of(look));
}

/* True when something moved. */
static bool has_moved(const struct cluster_replica *replica, const struct stele_partition *of)
{
    return replica->of != of || replica->was_closed || replica->end_offset != stele_log_end_offset(of->log) ||
           replica->start_offset != stele_log_start_offset(of->log) ||
           replica->high_watermark != stele_log_high_watermark(of->log) || replica->role != of->replica.role ||
           replica->leader_epoch != of->replica.leader.leader_epoch;
}

/* Also one that failed while it began anew, lower than before: its start is what the next opening is to go by, its end
 * is still the old one, and nobody is given anything of it. */
static bool is_being_cut(const struct cluster_replica *replica, const struct stele_partition *of)
{
    return of->replica.cut != STELE_CUT_NONE ||
           (stele_log_is_failed(of->log) && stele_log_start_offset(of->log) < replica->start_offset);
}

static struct cluster_known *know(struct cluster_node *node, const struct stele_partition *of, bool is_open)
{
    for (int i = 0; i < node->known_count; i++) {
        struct cluster_known *known = &node->known[i];
        if (known->of == of && known->number == of->key.number &&
            stele_uuid_equal(&known->topic->id, &of->key.topic_id))
            return known;
    }
    struct cluster_topic *topic = cluster_book_topic(node->run, &of->key.topic_id);
    if (topic == NULL || !is_open)
        return NULL;
    if (node->known_count == CLUSTER_KNOWN_MAX)
        sim_world_fail(&node->run->world, "n%d has too many partitions", node->number + 1);
    if (of->key.number >= CLUSTER_PARTITIONS_MAX)
        sim_world_fail(&node->run->world, "%s has a partition %d", topic->name, (int)of->key.number);
    struct cluster_known *known = &node->known[node->known_count++];
    *known = (struct cluster_known){
        .of = of, .topic = topic, .number = of->key.number, .replica = replica_of(node, topic, of->key.number)};
    (void)snprintf(known->name, sizeof(known->name), "%s of n%d", of->name, node->number + 1);
    known->since_epoch = node->partition_epochs[topic - node->run->book.topics][of->key.number];
    return known;
}

/* What was compared in an earlier life is compared again at the end of the run, but for the last of it. */
static void start_at_batch(struct cluster_known *known, int32_t number)
{
    struct cluster_partition *partition = &known->topic->partitions[number];
    int64_t at = stele_min_i64(known->replica->checked_to, partition->end_offset);
    const struct cluster_batch *batch = cluster_book_batch(partition, at);
    known->replica->checked_to = batch == NULL ? partition->end_offset : batch->base_offset;
    known->replica->checked_to = stele_min_i64(known->replica->checked_to, stele_log_high_watermark(known->of->log));
}

static struct look look_at(struct cluster_node *node, const struct cluster_known *known)
{
    return (struct look){.run = node->run,
                         .name = known->name,
                         .node = node,
                         .replica = known->replica,
                         .of = known->of,
                         .topic = known->topic,
                         .partition = &known->topic->partitions[known->of->key.number]};
}

/* S17: what a node has of a partition goes when the metadata log has it that it is no replica any more, or that there
 * is no such topic. */
static void check_left(struct cluster_node *node, struct cluster_known *known)
{
    const struct stele_metadata_log *mlog = cluster_metadata_of(node);
    int32_t out_epoch = known->topic->partitions[known->number].out_epochs[node->number];
    const struct stele_image_topic *it = mlog == NULL ? NULL : stele_image_topic_of(&mlog->image, &known->topic->id);
    if (it != NULL && out_epoch < known->since_epoch)
        sim_world_fail(&node->run->world, "S17: n%d lets %s-%d go, and is a replica of it", node->number + 1,
                       known->topic->name, known->number);
    if (it != NULL)
        cluster_reach(node->run, CLUSTER_POINT_REPLICA_LEFT);
    *known->replica = (struct cluster_replica){.stale_from = -1};
}

/* Its log was opened again, or is in another log directory now. */
static void look_anew(struct cluster_known *known)
{
    struct cluster_replica *replica = known->replica;
    if (replica->was_closed) {
        replica->place.is_known = false;
        replica->needs_audit = true;
    } else if (replica->log != NULL && replica->log != known->of->log) {
        replica->place.is_known = false;
        replica->needs_audit = true;
        replica->checked_to = stele_log_start_offset(known->of->log);
        start_at_batch(known, known->of->key.number);
    }
    replica->log = known->of->log;
}

/* What was synced stays so, also where a start takes a checkpoint for its recovery point; until it is cut. */
static void note_synced(struct cluster_replica *replica, const struct stele_log *log)
{
    int64_t synced = stele_max_i64(replica->synced_to, stele_log_recovery_point(log));
    replica->synced_to = stele_min_i64(synced, stele_log_end_offset(log));
}

/* Those that the node let go. */
static void forget_others(struct cluster_node *node)
{
    int kept = 0;
    for (int i = 0; i < node->known_count; i++) {
        if (!node->known[i].is_there)
            check_left(node, &node->known[i]);
        else
            node->known[kept++] = node->known[i];
    }
    node->known_count = kept;
}

/* Its log is closed. The next one is looked at afresh. */
static void forget_replica(struct cluster_replica *replica)
{
    replica->of = NULL;
    if (replica->files == CLUSTER_FILES_UNNOTICED)
        replica->files = CLUSTER_FILES_REFILLING;
}

/* ST13: in a strict run, notes what a replica of an internal topic or of the dead letter topic has committed. */
static void note_in_ledger(struct cluster_node *node, const struct stele_partition *of)
{
    struct cluster *run = node->run;
    if (run->ledger == NULL || of->replica.cut != STELE_CUT_NONE)
        return;
    int target = CLUSTER_TOPICS_MAX;
    while (target < CLUSTER_TARGETS && strcmp(of->topic, cluster_internal_name(target)) != 0)
        target++;
    if (target == CLUSTER_TARGETS && strcmp(of->topic, CLUSTER_LETTER_TOPIC) != 0)
        return;
    const struct cluster_ledger_replica replica = {
        .disk = node->server.disk,
        .dir = stele_log_dir(of->log),
        .high_watermark = stele_log_high_watermark(of->log),
        .is_damaged = target < CLUSTER_TARGETS && of->key.number < CLUSTER_PARTITIONS_MAX &&
                      run->budget.injuries[node->number].is_damaged[target][of->key.number]};
    (void)cluster_excuse(run, CLUSTER_EXCUSE_UNSEEN,
                         cluster_ledger_note(cluster_ledger_log(run->ledger, of->topic, of->key.number), &replica));
}

void cluster_replicas_check(struct cluster_node *node)
{
    struct stele_list *all = &node->server.node->context.partitions;
    if (!cluster_node_lives(node))
        return;
    for (int i = 0; i < node->known_count; i++)
        node->known[i].is_there = false;
    for (struct stele_list *at = all->next; at != all; at = at->next) {
        const struct stele_partition *of = STELE_CONTAINER_OF(at, struct stele_partition, all);
        if (cluster_probe_is_removed(of))
            continue;
        const bool has_run = of->shard->env == node->server.stepped_env; /* only its shard changes a partition */
        const bool is_open = has_run && cluster_probe_uses_log(of);
        if (has_run)
            stele_partition_check(of);
        struct cluster_known *known = know(node, of, is_open);
        if (known == NULL && is_open)
            note_in_ledger(node, of);
        if (known == NULL)
            continue;
        known->is_there = true;
        if (!has_run)
            continue;
        known->replica->was_closed = known->replica->was_closed || !is_open;
        if (!is_open && !cluster_probe_holds_log_back(of) && known->replica->files == CLUSTER_FILES_UNNOTICED) {
            struct look last = look_at(node, known);
            if (of->log != NULL && stele_log_start_offset(of->log) > known->replica->start_offset)
                check_start(&last, stele_log_start_offset(of->log)); /* retention ran in the same event */
            forget_replica(known->replica);
        }
        if (is_open)
            note_synced(known->replica, of->log);
        if (!is_open || is_being_cut(known->replica, of))
            continue;
        if (!has_moved(known->replica, of)) {
            cluster_compaction_check(node, known);
            continue;
        }
        bool is_first = known->replica->of != of;
        if (is_first) {
            int64_t checked_to = stele_max_i64(known->replica->checked_to - AGAIN_OFFSETS, 0);
            *known->replica = (struct cluster_replica){.of = of,
                                                       .leader_epoch = -1,
                                                       .needs_audit = true,
                                                       .copied_from = -1,
                                                       .checked_to = checked_to,
                                                       .files = known->replica->files,
                                                       .stale_from = known->replica->stale_from,
                                                       .synced_to = known->replica->synced_to,
                                                       .start_floor = known->replica->start_floor};
            start_at_batch(known, of->key.number);
        }
        look_anew(known);
        struct look look = look_at(node, known);
        if (is_first) {
            take_loss(&look);
            cluster_note_torn_epochs(node, known);
        }
        check_replica(&look);
        if (is_first || known->replica->was_closed)
            cluster_forget_repaired_rot(node, known);
        known->replica->was_closed = false;
        cluster_compaction_check(node, known);
    }
    forget_others(node);
}

void cluster_replicas_check_all(struct cluster *run)
{
    for (int i = 0; i < run->node_count; i++) {
        struct cluster_node *node = &run->nodes[i];
        for (int k = 0; k < node->known_count && cluster_node_lives(node); k++) {
            struct look look = look_at(node, &node->known[k]);
            look.replica->files = CLUSTER_FILES_INTACT;
            look.replica->checked_to = 0;
            verify(&look, stele_log_high_watermark(look.of->log), "D2 (logs match, at the end)");
            cluster_compaction_check(node, &node->known[k]);
        }
    }
}

void cluster_replicas_forget(struct cluster_node *node)
{
    for (int i = 0; i < CLUSTER_LIVES_MAX; i++) {
        for (int k = 0; k < CLUSTER_PARTITIONS_MAX; k++)
            forget_replica(&node->replicas[i][k]);
    }
    node->known_count = 0;
}
