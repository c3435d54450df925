/* The accounts of groups in the node's ledgers, and what the machine forgets when memory is short. */
#include "coordinator/state/admission.h"
#include "coordinator/state/classic_state.h"

#include <stdio.h>

enum { HISTORY_UNDER_PRESSURE = 2 };

static bool is_under_pressure(const struct stele_groups *groups)
{
    const enum stele_budget_kind kind = STELE_BUDGET_GROUPS;
    const int64_t limit = stele_budget_limit(groups->mem, kind);
    /* A refusal can leave the budget a little below the mark. */
    return limit > 0 && stele_budget_claim(groups->mem, kind) + stele_budget_scale(groups->mem, kind) / 10 >
                            limit - stele_budget_reserve(groups->mem, kind);
}

void stele_coord_note_pressure(const struct stele_groups *groups, const struct coord_group *group,
                               enum stele_budget_kind kind, enum stele_budget_action action)
{
    char name[STELE_BUDGET_CLIENT_BYTES];
    const char *client = groups->step->client;
    (void)snprintf(name, sizeof name, "group '%.100s'", group != NULL ? group->id : "");
    if (groups->sink.pressure != NULL)
        groups->sink.pressure(groups->sink.arg, kind, action, client != NULL ? client : name);
}

void stele_coord_set_reservation(struct stele_groups *groups, struct coord_group *group, struct stele_account next)
{
    stele_budget_pin(groups->mem, STELE_BUDGET_GROUPS, next.bytes - group->reservation.bytes);
    stele_ledger_set(&groups->config.ledgers->groups, &group->reservation, next);
}

static void reserve(struct stele_groups *groups, struct coord_group *group, int64_t bytes)
{
    stele_coord_set_reservation(groups, group, (struct stele_account){bytes, group->reservation.payer});
}

void stele_coord_reserve_loaded(struct stele_groups *groups, struct coord_group *group)
{
    if (group->is_reserved || groups->config.ledgers == NULL)
        return;
    /* Only the chosen protocol of a classic group is stored, and its members send the others again. */
    reserve(groups, group,
            stele_coord_footprint(groups, group, NULL) +
                (group->classic != NULL ? 2 * (int64_t)group->classic_bytes : 0));
    group->is_reserved = true;
    for (const struct coord_member *member = group->members; member != NULL; member = member->hh.next)
        group->is_reserved &= member->subscription->is_resolved; /* or else the size of its pattern is not known */
}

void stele_coord_renew_reservation(struct stele_groups *groups, struct coord_group *group)
{
    if (groups->config.ledgers == NULL || stele_budget_limit(groups->mem, STELE_BUDGET_GROUPS) == 0)
        return;
    stele_coord_timer_set(&group->reservation_timer, groups->now_ms + STELE_GROUP_RESERVATION_MS);
    if (is_under_pressure(groups))
        stele_coord_history_trim(groups, group, HISTORY_UNDER_PRESSURE);
}

bool stele_coord_expire_reservation(struct stele_groups *groups, struct coord_group *group)
{
    const bool was_under_pressure = is_under_pressure(groups);
    groups->step_work += 1 + stele_coord_member_count(group);
    if (was_under_pressure && !group->type->is_in_use(group) && !coord_has_offsets(group)) {
        stele_coord_note_pressure(groups, group, STELE_BUDGET_GROUPS, STELE_BUDGET_EVICTED);
        return true;
    }
    if (group->members == NULL)
        stele_coord_extent_clear(groups, group);
    reserve(groups, group, stele_min_i64(group->reservation.bytes, stele_coord_footprint(groups, group, NULL)));
    if (group->classic != NULL && group->classic->pending != NULL) /* these expire without a record */
        stele_coord_renew_reservation(groups, group);
    return false;
}

void stele_coord_charge_offsets(struct stele_groups *groups, struct coord_group *group, int64_t bytes)
{
    struct stele_account *account = &group->offsets_account;
    if (groups->config.ledgers != NULL && bytes != 0)
        stele_ledger_set(&groups->config.ledgers->offsets, account,
                         (struct stele_account){account->bytes + bytes, account->payer});
}

void stele_coord_accounts_open(struct stele_groups *groups, struct coord_group *group)
{
    group->reservation.payer.family = group->offsets_account.payer.family = stele_family_of(group->id);
    if (groups->config.ledgers == NULL || !groups->is_loaded)
        return;
    groups->admitted.payer.family = group->reservation.payer.family;
    stele_coord_set_reservation(groups, group, groups->admitted);
    group->offsets_account.payer = groups->admitted.payer;
    group->is_reserved = groups->admitted.bytes > 0;
    groups->admitted = (struct stele_account){0};
}

void stele_coord_accounts_close(struct stele_groups *groups, struct coord_group *group)
{
    stele_coord_timer_set(&group->reservation_timer, INT64_MAX);
    if (groups->config.ledgers != NULL)
        reserve(groups, group, 0);
}
