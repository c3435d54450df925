#include "coordinator/state/admission.h"

#include "coordinator/members/migration.h"
#include "coordinator/state/classic_state.h"

#include <stdio.h>

enum { RETRY_SOON_MS = 1, RETRY_FOR_MEMORY_MS = 5000, OVERDRAFT_BYTES = 32 << 10 };

int64_t stele_groups_membership_end(const struct stele_groups *groups, const char *group_id)
{
    return stele_coord_membership_end(groups, stele_coord_group_find(groups, group_id));
}

/** Whether `account` may grow to `bytes`. `new_id` is NULL if its group exists. `out_next` is what it would be then. */
static bool may_grow(const struct stele_groups *groups, enum stele_budget_kind kind,
                     const struct stele_account *account, int64_t bytes, const char *new_id,
                     struct stele_account *out_next)
{
    const struct stele_group_step *step = groups->step;
    const struct stele_group_ledgers *ledgers = groups->config.ledgers;
    *out_next = (struct stele_account){bytes, account->payer};
    if (step->client != NULL)
        out_next->payer = stele_payer_of(step->principal, step->client_host, step->client_id);
    out_next->payer.family = new_id != NULL ? stele_family_of(new_id) : account->payer.family;
    const struct stele_ledger *ledger = kind == STELE_BUDGET_GROUPS ? &ledgers->groups : &ledgers->offsets;
    const int64_t scale = stele_budget_scale(groups->mem, kind);
    const int64_t headroom = stele_ledger_headroom(ledger, scale, account, *out_next, new_id == NULL);
    /* What a load has brought, however much, does not shut out the groups with the best claim. */
    return stele_budget_admits(groups->mem, kind, bytes - account->bytes, headroom) ||
           (headroom == 0 && step->client != NULL && stele_ledger_attributed_bytes(ledger) + bytes <= scale / 2);
}

static enum stele_err refuse(const struct stele_groups *groups, const struct coord_group *group,
                             enum stele_budget_kind kind, enum stele_err err, struct stele_error *error)
{
    char text[STELE_BUDGET_ERROR_BYTES], reserved[64] = "";
    if (kind == STELE_BUDGET_GROUPS)
        (void)snprintf(reserved, sizeof reserved, " Groups have reserved %lld bytes.",
                       (long long)groups->config.ledgers->groups.total_bytes);
    stele_coord_note_pressure(groups, group, kind, STELE_BUDGET_REFUSED);
    return stele_error_set(error, err, "%s.%s The last %lld bytes are kept for groups and clients that hold little",
                           stele_budget_error(groups->mem, kind, text), reserved,
                           (long long)stele_budget_reserve(groups->mem, kind));
}

/** How far a group may exceed its reservation: not at all for a member that takes no other's place. */
static int64_t overdraft_bytes(struct stele_groups *groups, const struct coord_group *group, bool is_from_member)
{
    const int64_t reserved = group->reservation.bytes, scale = stele_budget_scale(groups->mem, STELE_BUDGET_GROUPS);
    if (!is_from_member &&
        stele_coord_footprint(groups, group, NULL) + stele_coord_member_footprint(NULL, 0) / 2 > reserved)
        return 0;
    return stele_min_i64(reserved / 4, stele_max_i64(scale / 32, OVERDRAFT_BYTES));
}

static bool reserve_new(struct stele_groups *groups, const char *group_id, int64_t bytes)
{
    struct stele_account next;
    if (!may_grow(groups, STELE_BUDGET_GROUPS, &(struct stele_account){0}, bytes, group_id, &next))
        return false;
    groups->admitted = next;
    return true;
}

/** Raises the reservation as far as the change needs. `is_from_member`: it adds no member. */
static bool reserve(struct stele_groups *groups, struct coord_group *group, const struct coord_change *change,
                    bool is_from_member)
{
    struct stele_account next;
    if (groups->config.ledgers == NULL)
        return true;
    int64_t bytes = stele_coord_footprint(groups, group, change);
    if (group == NULL)
        return reserve_new(groups, change->group_id, bytes);
    stele_coord_reserve_loaded(groups, group);
    const int64_t reserved = group->reservation.bytes;
    if (bytes > reserved && may_grow(groups, STELE_BUDGET_GROUPS, &group->reservation, bytes, NULL, &next))
        stele_coord_set_reservation(groups, group, next);
    else if (bytes > reserved + overdraft_bytes(groups, group, is_from_member))
        return false;
    if (!is_from_member || bytes > reserved)
        stele_coord_renew_reservation(groups, group);
    return true;
}

/** `error` may be NULL. */
static enum stele_err admit(struct stele_groups *groups, struct coord_group *group, const struct coord_change *change,
                            bool is_from_member, struct stele_error *error)
{
    if (reserve(groups, group, change, is_from_member))
        return STELE_OK;
    if (group != NULL && change->subscription != NULL &&
        (change->replaced == NULL || change->replaced->subscription == change->subscription)) {
        struct coord_change limited = *change;
        limited.is_within_extent = true;
        if (reserve(groups, group, &limited, is_from_member))
            return STELE_OK;
    }
    return refuse(groups, group, STELE_BUDGET_GROUPS,
                  group == NULL ? STELE_GROUP_MAX_SIZE_REACHED : STELE_COORDINATOR_NOT_AVAILABLE, error);
}

/* Requests. */

/** The request may have repeated partitions. */
static void shrink(struct stele_groups *groups, struct stele_partition_set *set)
{
    if (set->count == 0)
        return;
    void *items = stele_mem_resize(groups->mem, STELE_MEM_GROUPS, set->items, set->count * sizeof *set->items);
    if (items != NULL)
        set->items = items;
    else
        groups->failure = STELE_NO_MEMORY;
}

enum stele_err stele_coord_admit_heartbeat(struct stele_groups *groups, struct coord_group *group,
                                           const struct stele_group_heartbeat_request *request,
                                           struct coord_subscription *subscription, struct stele_partition_set *owned,
                                           struct stele_error *error)
{
    const struct coord_member *member = stele_coord_member_find(group, request->member_id);
    if (member == NULL)
        member = stele_coord_member_by_instance(group, request->instance_id);
    shrink(groups, owned);
    struct coord_change change = {.group_id = request->group_id, .replaced = member, .subscription = subscription};
    if (member != NULL && subscription == NULL)
        change.subscription = member->subscription;
    change.more_bytes = stele_coord_member_footprint(
        member, member != NULL && !request->has_owned ? member->reported.count : owned->count);
    if (member != NULL && change.subscription == member->subscription &&
        change.more_bytes <= stele_coord_member_footprint(member, member->reported.count))
        return STELE_OK;
    if (group != NULL && group->classic != NULL)
        change.more_bytes += stele_coord_upgrade_footprint(group, &change.partition_count);
    return admit(groups, group, &change, member != NULL, error);
}

static int64_t choices_growth(const struct kafka_join_group_request *request, const struct classic_choices *choices)
{
    return (int64_t)stele_classic_protocol_bytes(request->protocols, request->protocols_count) -
           (choices != NULL ? (int64_t)choices->bytes : 0);
}

enum stele_err stele_coord_admit_classic_join(struct stele_groups *groups, struct coord_group *group,
                                              const struct kafka_join_group_request *request,
                                              const struct classic_choices *choices, bool is_pending)
{
    /* A request for a member id reserves what the join with that id will need. */
    const bool is_known = choices != NULL || is_pending;
    struct coord_change change = {.group_id = request->group_id,
                                  .more_bytes = choices_growth(request, choices) +
                                                (is_known ? 0 : stele_coord_member_footprint(NULL, 0))};
    return change.more_bytes <= 0 ? STELE_OK : admit(groups, group, &change, choices != NULL, NULL);
}

enum stele_err stele_coord_admit_assignments(struct stele_groups *groups, struct coord_group *group,
                                             const struct kafka_sync_group_request *request)
{
    struct coord_change change = {0};
    for (size_t i = 0; i < request->assignments_count; i++)
        change.more_bytes += (int64_t)request->assignments[i].assignment.count;
    for (const struct classic_member *member = group->classic->members; member != NULL && change.more_bytes > 0;
         member = member->hh.next)
        change.more_bytes -= (int64_t)member->assignment_bytes;
    return change.more_bytes <= 0 ? STELE_OK : admit(groups, group, &change, true, NULL);
}

enum stele_err stele_coord_admit_mixed_join(struct stele_groups *groups, struct coord_group *group,
                                            const struct kafka_join_group_request *request,
                                            const struct coord_member *member)
{
    struct stele_classic_subscription given;
    stele_classic_subscription_read(request->protocols[0].metadata, &given);
    struct coord_change change = {.replaced = member,
                                  .subscription = stele_mixed_acquire_subscription(groups, given.topics),
                                  .more_bytes = choices_growth(request, member != NULL ? &member->choices : NULL) +
                                                stele_coord_member_footprint(member, given.owned.partition_count)};
    bool is_no_larger = member != NULL && change.subscription == member->subscription &&
                        change.more_bytes <= stele_coord_member_footprint(member, member->reported.count);
    enum stele_err err = is_no_larger ? STELE_OK : admit(groups, group, &change, member != NULL, NULL);
    stele_coord_subscription_release(groups, change.subscription);
    return err;
}

enum stele_err stele_coord_admit_offset(struct stele_groups *groups, struct coord_group *group, const char *new_id,
                                        int64_t more_bytes, struct stele_error *error)
{
    struct stele_account none = {0}, *account = group != NULL ? &group->offsets_account : &none, next;
    enum stele_budget_kind kind = STELE_BUDGET_OFFSETS;
    if (groups->config.ledgers == NULL || more_bytes <= 0)
        return STELE_OK;
    if (may_grow(groups, kind, account, account->bytes + more_bytes, new_id, &next)) {
        kind = STELE_BUDGET_GROUPS;
        if (group != NULL)
            stele_ledger_set(&groups->config.ledgers->offsets, account,
                             (struct stele_account){account->bytes, next.payer});
        if (group != NULL || reserve_new(groups, new_id, stele_coord_footprint(groups, NULL, NULL)))
            return STELE_OK;
    }
    if (groups->has_refused_offset)
        return stele_error_set(error, STELE_INVALID_COMMIT_OFFSET_SIZE, "memory.budget.%s is used up",
                               stele_budget_name(kind));
    groups->has_refused_offset = true;
    return refuse(groups, group, kind, STELE_INVALID_COMMIT_OFFSET_SIZE, error);
}

/* Work that no request asks for. */

static bool put_off(struct stele_groups *groups, struct coord_group *group, int64_t delay_ms)
{
    stele_coord_timer_set(&group->assignment_timer, groups->now_ms + delay_ms);
    return false;
}

static bool reserve_or_put_off(struct stele_groups *groups, struct coord_group *group, size_t partition_count)
{
    if (admit(groups, group, &(struct coord_change){.partition_count = partition_count}, true, NULL) == STELE_OK)
        return true;
    group->extent.is_outgrown = true;
    return put_off(groups, group, RETRY_FOR_MEMORY_MS);
}

static bool has_pattern(const struct coord_group *group)
{
    for (const struct coord_member *member = group->members; member != NULL; member = member->hh.next)
        if (member->subscription->matcher != NULL)
            return true;
    return false;
}

bool stele_coord_may_follow(struct stele_groups *groups, struct coord_group *group)
{
    if (group->members != NULL && groups->step->is_read_only)
        return put_off(groups, group, RETRY_SOON_MS);
    if (has_pattern(group) && !reserve_or_put_off(groups, group, 0)) /* for the topics that are new */
        return false;
    if (group->members != NULL && group->assignment_epoch >= group->epoch) /* no refused assignment is pending */
        group->extent.is_outgrown = false;
    for (struct coord_member *member = group->members; member != NULL; member = member->hh.next) {
        stele_coord_subscription_resolve(groups, member->subscription, NULL);
        if (!stele_coord_subscription_is_current(groups, member->subscription))
            return put_off(groups, group,
                           stele_pacer_delay_ms(groups->config.pacer, &member->subscription->ticket, groups->now_ms));
    }
    return true;
}

static bool is_followed(const struct stele_groups *groups, const struct coord_member *member)
{
    return stele_coord_subscription_is_current(groups, member->subscription) &&
           member->topics_hash == member->subscription->hash;
}

bool stele_coord_may_assign(struct stele_groups *groups, struct coord_group *group)
{
    if (groups->step->is_read_only)
        return put_off(groups, group, RETRY_SOON_MS);
    /* With a pattern that is only partly matched, the assignor would revoke partitions. Within the extent, it is enough
     * that the pattern has been matched once. */
    for (const struct coord_member *member = group->members; member != NULL; member = member->hh.next) {
        if (is_followed(groups, member))
            continue;
        group->seen_seq = 0;
        /* The timer is set if the group has just been put off, perhaps for longer. */
        if (!stele_timer_is_armed(&group->assignment_timer.timer))
            put_off(groups, group, RETRY_SOON_MS);
        if (!group->extent.is_outgrown || group->extent.is_assigned || !member->subscription->is_resolved)
            return false;
    }
    return true;
}

bool stele_coord_may_hold(struct stele_groups *groups, struct coord_group *group, size_t partition_count)
{
    for (const struct coord_member *member = group->members; member != NULL; member = member->hh.next)
        if (!is_followed(groups, member))
            return false;
    return partition_count <= HASH_COUNT(group->slots) || reserve_or_put_off(groups, group, partition_count);
}

void stele_coord_await_room(struct stele_groups *groups, struct coord_group *group)
{
    stele_coord_rebalance(groups, group, "waiting for memory", "memory.budget.groups");
    group->extent.is_assigned = true;
    put_off(groups, group, RETRY_FOR_MEMORY_MS);
}
