/* Who owns each partition, and how a member gets from what it owns to its target (KIP-848's reconciliation). */
#include "base/guard.h"
#include "coordinator/state/state.h"

static const struct stele_partition_set none;

enum { SLOT_KEY_BYTES = offsetof(struct stele_set_item, epoch) };

enum role { OWNER, HEIR };

static struct coord_slot *find_slot(const struct coord_group *group, const struct stele_set_item *item)
{
    struct coord_slot *slot;
    HASH_FIND(hh, group->slots, item, SLOT_KEY_BYTES, slot);
    return slot;
}

static struct coord_member **holder_of(struct coord_slot *slot, enum role role)
{
    return role == OWNER ? &slot->owner : &slot->heir;
}

static bool is_free(const struct coord_group *group, const struct stele_set_item *item, enum role role)
{
    struct coord_slot *slot = find_slot(group, item);
    return slot == NULL || *holder_of(slot, role) == NULL;
}

static void claim(struct stele_groups *groups, struct coord_member *member, const struct stele_partition_set *set,
                  enum role role)
{
    for (size_t i = 0; i < set->count; i++) {
        struct coord_slot *slot = find_slot(member->group, &set->items[i]);
        if (slot == NULL) {
            slot = stele_coord_alloc(groups, 1, sizeof *slot);
            if (slot == NULL)
                return;
            slot->key = set->items[i];
            HASH_ADD(hh, member->group->slots, key, SLOT_KEY_BYTES, slot);
            if (slot->hh.tbl == NULL) {
                stele_mem_free(groups->mem, slot);
                return;
            }
        }
        *holder_of(slot, role) = member;
    }
}

/** Releases those of `set` that the member holds and that are not in `keep`. */
static void release(struct stele_groups *groups, struct coord_member *member, const struct stele_partition_set *set,
                    const struct stele_partition_set *keep, enum role role)
{
    for (size_t i = 0; i < set->count; i++) {
        struct coord_slot *slot = find_slot(member->group, &set->items[i]);
        if (slot == NULL || *holder_of(slot, role) != member || stele_partition_set_has(keep, &set->items[i]))
            continue;
        *holder_of(slot, role) = NULL;
        if (slot->owner != NULL)
            continue;
        if (slot->heir == NULL) {
            /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): the table holds the slot, so it is not empty */
            HASH_DELETE(hh, member->group->slots, slot);
            stele_mem_free(groups->mem, slot);
        } else if (role == OWNER && !coord_has_failed(groups)) {
            stele_coord_member_wake(groups, slot->heir);
        }
    }
}

static void update_settled(struct coord_member *member)
{
    member->group->unsettled_count -= !member->is_settled;
    member->is_settled = member->revoking.count == 0 && stele_partition_set_equal(&member->assigned, &member->target);
    member->group->unsettled_count += !member->is_settled;
}

static bool are_free(const struct coord_group *group, const struct stele_partition_set *set, enum role role)
{
    for (size_t i = 0; i < set->count; i++)
        if (!is_free(group, &set->items[i], role))
            return false;
    return true;
}

bool stele_coord_claim_stored(struct stele_groups *groups, struct coord_member *member)
{
    const struct coord_group *group = member->group;
    if (!are_free(group, &member->assigned, OWNER) || !are_free(group, &member->revoking, OWNER) ||
        !are_free(group, &member->target, HEIR) || stele_partition_set_common(&member->assigned, &member->revoking) > 0)
        return false;
    claim(groups, member, &member->assigned, OWNER);
    claim(groups, member, &member->revoking, OWNER);
    claim(groups, member, &member->target, HEIR);
    update_settled(member);
    return true;
}

void stele_coord_take(struct stele_groups *groups, struct coord_member *member, const struct stele_partition_set *set)
{
    struct stele_partition_set all = {0};
    all.items = stele_coord_alloc(groups, member->assigned.count + set->count, sizeof *all.items);
    if (all.items == NULL)
        return;
    for (; all.count < member->assigned.count; all.count++)
        all.items[all.count] = member->assigned.items[all.count];
    for (const struct stele_set_item *item = set->items; item != NULL && item < set->items + set->count; item++)
        if (is_free(member->group, item, OWNER))
            all.items[all.count++] = (struct stele_set_item){item->topic_id, item->partition, member->epoch};
    stele_partition_set_normalize(&all);
    claim(groups, member, &all, OWNER);
    stele_coord_set_partitions(groups, &member->assigned, &all);
    stele_mem_free(groups->mem, all.items);
    update_settled(member);
}

bool stele_coord_owns(const struct coord_member *member, const struct stele_set_item *item)
{
    return stele_partition_set_has(&member->assigned, item) || stele_partition_set_has(&member->revoking, item);
}

bool stele_coord_can_progress(const struct coord_member *member)
{
    if (member->is_settled)
        return false;
    for (size_t i = 0; i < member->target.count; i++)
        if (is_free(member->group, &member->target.items[i], OWNER))
            return true;
    return member->revoking.count > 0 ||
           stele_partition_set_common(&member->assigned, &member->target) < member->assigned.count;
}

bool stele_coord_reports_revoked(const struct coord_member *member)
{
    return member->revoking.count > 0 && member->has_reported &&
           stele_partition_set_common(&member->reported, &member->revoking) == 0;
}

void stele_coord_release_all(struct stele_groups *groups, struct coord_member *member)
{
    release(groups, member, &member->target, &none, HEIR);
    release(groups, member, &member->assigned, &none, OWNER);
    release(groups, member, &member->revoking, &none, OWNER);
}

void stele_coord_set_target(struct stele_groups *groups, struct coord_member *member,
                            const struct stele_partition_set *target)
{
    release(groups, member, &member->target, target, HEIR);
    claim(groups, member, target, HEIR);
    stele_coord_set_partitions(groups, &member->target, target);
    update_settled(member);
    stele_coord_member_emit(groups, member, STELE_GROUP_RECORD_TARGET);
}

/** Those of `set` that are, or are not, in the member's target. The result is in the scratch arena. */
static struct stele_partition_set select_items(struct stele_groups *groups, const struct coord_member *member,
                                               const struct stele_partition_set *set, bool in_target)
{
    struct stele_partition_set result = {0};
    result.items = stele_coord_arena_alloc(groups, &groups->scratch, set->count, sizeof *result.items);
    for (size_t i = 0; result.items != NULL && i < set->count; i++)
        if (stele_partition_set_has(&member->target, &set->items[i]) == in_target)
            result.items[result.count++] = set->items[i];
    return result;
}

static void finish_revoking(struct stele_groups *groups, struct coord_member *member)
{
    release(groups, member, &member->revoking, &none, OWNER);
    stele_coord_set_partitions(groups, &member->revoking, &none);
    member->revoke_end_ms = INT64_MAX;
}

void stele_coord_shed(struct stele_groups *groups, struct coord_member *member)
{
    struct stele_partition_set kept = select_items(groups, member, &member->assigned, true);
    finish_revoking(groups, member);
    release(groups, member, &member->assigned, &kept, OWNER);
    stele_coord_set_partitions(groups, &member->assigned, &kept);
    update_settled(member);
}

/** Gives the member the free partitions of its target, in `epoch`. Returns whether there were any. */
static bool grant(struct stele_groups *groups, struct coord_member *member, int32_t epoch)
{
    struct stele_partition_set granted = {0};
    granted.items = stele_coord_arena_alloc(groups, &groups->scratch, member->target.count, sizeof *granted.items);
    for (size_t i = 0; granted.items != NULL && i < member->target.count; i++) {
        const struct stele_set_item *item = &member->target.items[i];
        const struct stele_set_item *owned = stele_partition_set_find(&member->assigned, item);
        if (owned != NULL)
            granted.items[granted.count++] = *owned;
        else if (!STELE_GUARD(53) || is_free(member->group, item, OWNER))
            granted.items[granted.count++] = (struct stele_set_item){item->topic_id, item->partition, epoch};
    }
    if (granted.count <= member->assigned.count)
        return false;
    claim(groups, member, &granted, OWNER);
    stele_coord_set_partitions(groups, &member->assigned, &granted);
    return true;
}

bool stele_coord_reconcile(struct stele_groups *groups, struct coord_member *member, int32_t sent_epoch,
                           bool has_revoked)
{
    struct coord_group *group = member->group;
    int32_t epoch = member->epoch;
    bool has_changed = epoch <= 0;
    if (epoch <= 0) /* it joins, or returns as a static member */
        epoch = (int32_t)stele_max_i64(stele_max_i64(member->previous_epoch, group->assignment_epoch), 1);
    if (member->revoking.count > 0) {
        if (!has_revoked && STELE_GUARD(54))
            return false;
        finish_revoking(groups, member);
        epoch += epoch < group->epoch;
        has_changed = true;
    }
    if (!member->is_settled &&
        stele_partition_set_common(&member->assigned, &member->target) < member->assigned.count) {
        struct stele_partition_set kept = select_items(groups, member, &member->assigned, true);
        struct stele_partition_set revoked = select_items(groups, member, &member->assigned, false);
        stele_coord_set_partitions(groups, &member->assigned, &kept);
        stele_coord_set_partitions(groups, &member->revoking, &revoked);
        has_changed = true;
    } else {
        epoch = (int32_t)stele_max_i64(epoch, group->assignment_epoch);
        has_changed |= !member->is_settled && grant(groups, member, epoch);
    }
    if (epoch != member->epoch) {
        /* If several responses in a row are lost, the member still has the epoch that it sent. */
        member->previous_epoch = sent_epoch > 0 ? sent_epoch : (int32_t)stele_max_i64(member->epoch, 0);
        member->epoch = epoch;
        has_changed = true;
    }
    if (has_changed) {
        update_settled(member);
        stele_coord_member_emit(groups, member, STELE_GROUP_RECORD_CURRENT);
        stele_coord_note_progress(groups, group);
    }
    return has_changed;
}
