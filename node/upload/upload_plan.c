/* Invariants: upload_plan.h. */
#include "node/upload/upload_plan.h"

#include "base/check.h"
#include "base/guard.h"
#include "node/core/tier_settings.h"

enum { SUPERSEDED_KEPT_MS_MAX = 7 * 24 * 3600 * 1000 };
#define DATE_MS_MAX (INT64_C(1) << 42) /* in the year 2109; a later timestamp is in another unit */

static struct stele_tier_record empty_at(const struct stele_tier_record *tier, int64_t offset)
{
    return (struct stele_tier_record){.is_tiered = tier->is_tiered,
                                      .start_offset = offset,
                                      .end_offset = offset,
                                      .last_epoch =
                                          offset == tier->end_offset && tier->is_tiered ? tier->last_epoch : -1};
}

static struct stele_tier_record starting_at(const struct stele_tier_record *tier, int64_t offset)
{
    struct stele_tier_record next = *tier;
    next.start_offset = stele_max_i64(offset, tier->start_offset);
    return next.start_offset < tier->end_offset ? next : empty_at(tier, next.start_offset);
}

static struct stele_tier_record ending_at(const struct stele_tier_record *tier, int64_t offset)
{
    struct stele_tier_record next = *tier;
    next.end_offset = offset;
    return offset > tier->start_offset ? next : empty_at(tier, offset);
}

bool stele_upload_may_go_on(const struct stele_uploaded_log *log, const struct stele_tier_record *next, int64_t offset)
{
    return next->is_tiered || !STELE_GUARD(1001) ||
           (log->tombstone_horizon <= stele_max_i64(offset, next->tombstone_horizon) && log->start_offset <= offset);
}

/* Whether the log continues the backup. */
static bool is_current(const struct stele_uploaded_log *log)
{
    return !log->tier->is_outdated && !log->has_diverged &&
           stele_upload_may_go_on(log, log->tier, log->tier->end_offset);
}

/* The part of the chain that the local log has too. */
static struct stele_tier_record local_part(const struct stele_uploaded_log *log, bool is_tiered)
{
    const bool is_kept = is_current(log) && log->tier->start_offset <= log->start_offset;
    struct stele_tier_record next =
        is_kept ? starting_at(log->tier, log->start_offset) : empty_at(log->tier, log->start_offset);
    next.is_tiered = is_tiered;
    return next;
}

static bool changes_mode(const struct stele_uploaded_log *log, const struct stele_upload_memory *memory,
                         struct stele_tier_record *out_next)
{
    const struct stele_tier_record *tier = log->tier;
    if (tier->is_tiered && stele_tier_is_given_up(log->config) && log->start_offset >= tier->start_offset) {
        *out_next = log->is_backed_up ? local_part(log, false) : empty_at(tier, log->start_offset);
        out_next->is_tiered = false;
        return true;
    }
    if (!tier->is_tiered && stele_log_config_tiers(log->config) && memory->has_bucket) {
        *out_next = local_part(log, true);
        return true;
    }
    /* No object is uploaded without a record, by which a removed topic is known to have objects. */
    *out_next = empty_at(tier, log->start_offset);
    return tier->version == 0 && log->is_backed_up && memory->has_bucket && log->high_watermark > 0;
}

static bool changes_start(const struct stele_uploaded_log *log, struct stele_tier_record *out_next)
{
    const struct stele_tier_record *tier = log->tier;
    const bool has_pieces = stele_tier_has_pieces(tier);
    if (!tier->is_tiered && !has_pieces) {
        *out_next = empty_at(tier, log->start_offset);
        return tier->start_offset != log->start_offset && log->is_backed_up;
    }
    int64_t start = tier->is_tiered ? log->wanted_start : log->start_offset;
    if (!has_pieces)
        start = stele_max_i64(start, stele_max_i64(log->start_offset, log->expired_offset));
    *out_next = starting_at(tier, start);
    return start > tier->start_offset;
}

static bool releases_superseded(const struct stele_uploaded_log *log)
{
    const struct stele_tier_record *tier = log->tier;
    return tier->superseded_version > 0 &&
           (log->expiry_ms >= tier->superseded_until_ms || tier->start_offset >= tier->superseded_end_offset);
}

/* A single voter trusts the clock that it starts with, however far behind. So the time counts from the newest record if
 * that is later, and begins anew after the clock has jumped ahead. */
static int64_t kept_until(const struct stele_uploaded_log *log, int64_t until_ms)
{
    const struct stele_log_config *config = log->config;
    const bool is_date = log->tier->head.timestamp <= DATE_MS_MAX || !STELE_GUARD(1457);
    const int64_t newest_ms = is_date && STELE_GUARD(1452) ? log->tier->head.timestamp : 0;
    const int64_t retention_ms = config->cleanup_delete && config->retention_ms >= 0 ? config->retention_ms : INT64_MAX;
    if (log->is_clock_ahead && STELE_GUARD(1453))
        return STELE_SUPERSEDED_UNDATED;
    if (until_ms != STELE_SUPERSEDED_UNDATED || (log->expiry_ms < 0 && STELE_GUARD(1451)))
        return until_ms;
    return stele_max_i64(log->expiry_ms, newest_ms) + stele_min_i64(retention_ms, SUPERSEDED_KEPT_MS_MAX);
}

static bool changes_superseded(const struct stele_uploaded_log *log)
{
    const int64_t until_ms = log->tier->superseded_until_ms;
    return releases_superseded(log) || (log->tier->superseded_version > 0 && kept_until(log, until_ms) != until_ms);
}

void stele_upload_keep_superseded(const struct stele_uploaded_log *log, struct stele_tier_record *next)
{
    const struct stele_tier_record *tier = log->tier,
                                   *kept = releases_superseded(log) ? stele_tier_or_none(NULL) : tier;
    next->superseded_offset = kept->superseded_offset;
    next->superseded_end_offset = kept->superseded_end_offset;
    next->superseded_until_ms = kept->superseded_version > 0 ? kept_until(log, kept->superseded_until_ms) : 0;
    next->superseded_version = kept->superseded_version;
    if (!next->is_outdated || tier->is_outdated || log->superseded_until_ms == 0)
        return;
    next->superseded_offset =
        stele_min_i64(log->superseded_offset, kept->superseded_version > 0 ? kept->superseded_offset : INT64_MAX);
    next->superseded_end_offset = stele_max_i64(tier->end_offset, kept->superseded_end_offset);
    next->superseded_until_ms = stele_max_i64(kept_until(log, log->superseded_until_ms), next->superseded_until_ms);
    next->superseded_version = tier->version;
}

static bool lacks_pieces(const struct stele_tier_record *tier, int64_t offset, int64_t end_offset)
{
    return end_offset > tier->start_offset && offset < tier->end_offset;
}

static bool is_broken(const struct stele_uploaded_log *log, const struct stele_upload_memory *memory)
{
    return memory->is_broken || (memory->loss != NULL && STELE_GUARD(1250) &&
                                 lacks_pieces(log->tier, memory->loss->offset, memory->loss->end_offset));
}

static bool changes_loss(const struct stele_uploaded_log *log, const struct stele_upload_memory *memory,
                         struct stele_tier_record *next)
{
    const struct stele_chain_loss *loss = memory->loss;
    if (loss == NULL || !memory->may_record_loss)
        return false;
    const bool is_lacking = lacks_pieces(log->tier, loss->offset, loss->end_offset);
    next->lost_offset = is_lacking ? loss->offset : 0;
    next->lost_end_offset = is_lacking ? loss->end_offset : 0;
    return next->lost_offset != log->tier->lost_offset || next->lost_end_offset != log->tier->lost_end_offset;
}

void stele_upload_finish_record(const struct stele_uploaded_log *log, bool has_level_8, struct stele_tier_record *next)
{
    next->follows_trim =
        has_level_8 && next->start_offset > log->tier->start_offset && log->trimmed_offset > log->tier->start_offset;
    if (!lacks_pieces(next, next->lost_offset, next->lost_end_offset))
        next->lost_offset = next->lost_end_offset = 0;
    if (!has_level_8 || !next->is_tiered || next->previous.end_offset <= next->start_offset)
        next->previous = (struct stele_tier_piece){.footer_bytes = 0};
}

static bool plan_commit(const struct stele_uploaded_log *log, const struct stele_upload_memory *memory,
                        struct stele_tier_record *out_next)
{
    const struct stele_tier_record *tier = log->tier;
    if (!tier->is_tiered && stele_tier_has_pieces(tier) && log->has_diverged && !tier->is_outdated &&
        STELE_GUARD(1285)) {
        *out_next = *tier;
        out_next->is_outdated = true;
        return true;
    }
    if (log->truncated_end >= 0) {
        *out_next = ending_at(tier, log->truncated_end);
        return tier->end_offset > log->truncated_end;
    }
    if (changes_mode(log, memory, out_next) || (tier->version > 0 && changes_start(log, out_next)))
        return true;
    *out_next = *tier;
    return changes_loss(log, memory, out_next) || changes_superseded(log) ||
           (memory->has_lost_draft && STELE_GUARD(1286)); /* a new version makes its pieces garbage */
}

static void plan_seek(const struct stele_uploaded_log *log, struct stele_upload_plan *plan)
{
    const struct stele_tier_record *tier = log->tier;
    const struct stele_log_config *config = log->config;
    struct stele_piece_target *target = &plan->target;
    if (!stele_tier_has_pieces(tier))
        return;
    if (tier->head.base_offset >= tier->end_offset) {
        plan->seek = STELE_SEEK_HEAD;
        target->offset = tier->end_offset - 1;
        return;
    }
    target->offset = tier->start_offset;
    if (tier->is_tiered && config->cleanup_delete && !log->is_copy) {
        if (config->retention_ms >= 0 && log->expiry_ms > config->retention_ms)
            target->retention_timestamp = log->expiry_ms - config->retention_ms;
        if (config->retention_bytes >= 0)
            target->position =
                stele_max_i64(tier->head.end_position + log->least_waiting_bytes - config->retention_bytes + 1, 0);
    }
    if (tier->first.end_offset <= target->offset || tier->first.end_position < target->position ||
        (target->retention_timestamp > 0 && tier->first.timestamp < target->retention_timestamp))
        plan->seek = STELE_SEEK_FIRST;
}

/* The piece on which the repair of a tiered chain builds, if the log no longer has all the chain's records. */
static const struct stele_tier_piece *repair_base(const struct stele_uploaded_log *log,
                                                  const struct stele_upload_memory *memory)
{
    const struct stele_tier_piece *base = memory->loss != NULL ? &memory->loss->base : NULL;
    return log->tier->is_tiered && log->start_offset > log->tier->start_offset && base != NULL &&
                   base->footer_bytes > 0 && base->end_offset >= log->start_offset &&
                   base->end_offset < log->tier->end_offset
               ? base
               : NULL;
}

static bool needs_new_chain(const struct stele_uploaded_log *log, const struct stele_upload_memory *memory)
{
    const struct stele_tier_record *tier = log->tier;
    if (!stele_tier_has_pieces(tier))
        return false;
    if (memory->draft != NULL)
        return true;
    if (tier->is_tiered)
        return is_broken(log, memory) &&
               (log->start_offset <= tier->start_offset || repair_base(log, memory) != NULL) &&
               log->stable_offset >= tier->end_offset;
    const bool is_bloated = log->gaps_below > log->start_offset && stele_tier_bytes(tier) > 2 * log->bytes;
    const bool is_inherited = memory->is_inherited && STELE_GUARD(1306);
    return is_broken(log, memory) || !is_current(log) ||
           ((is_bloated || is_inherited) && log->stable_offset >= tier->end_offset);
}

static bool wants_uploads(const struct stele_uploaded_log *log)
{
    return log->is_backed_up || stele_log_config_tiers(log->config);
}

bool stele_upload_keeps_draft(const struct stele_uploaded_log *log, const struct stele_tier_record *draft)
{
    const struct stele_tier_record *tier = log->tier;
    return wants_uploads(log) && stele_tier_has_pieces(tier) && draft->is_tiered == tier->is_tiered &&
           log->truncated_end < 0 && log->start_offset < draft->end_offset && draft->end_offset < log->stable_offset &&
           (!tier->is_tiered || tier->start_offset < draft->end_offset) &&
           stele_upload_may_go_on(log, draft, draft->end_offset);
}

static struct stele_tier_record new_chain(const struct stele_uploaded_log *log,
                                          const struct stele_upload_memory *memory)
{
    const int64_t start = log->tier->is_tiered ? log->tier->start_offset : log->start_offset;
    const struct stele_tier_piece *base = repair_base(log, memory);
    if (memory->draft != NULL)
        return starting_at(memory->draft, start);
    if (base != NULL) {
        struct stele_tier_record kept = ending_at(log->tier, base->end_offset);
        kept.head = *base;
        kept.lost_end_offset = kept.lost_offset < base->end_offset ? base->end_offset : 0;
        return kept;
    }
    struct stele_tier_record next = empty_at(log->tier, start);
    next.tombstone_horizon = log->tombstone_horizon;
    return next;
}

static bool appends_first(const struct stele_uploaded_log *log, const struct stele_upload_memory *memory)
{
    return memory->is_overdue && memory->may_append && !is_broken(log, memory) && !log->tier->is_tiered &&
           is_current(log) && log->stable_offset > log->tier->end_offset && STELE_GUARD(1287);
}

static void plan_upload(const struct stele_uploaded_log *log, const struct stele_upload_memory *memory,
                        struct stele_upload_plan *plan)
{
    const struct stele_tier_record *tier = log->tier;
    if (!wants_uploads(log))
        return;
    plan->is_replacing = needs_new_chain(log, memory);
    plan->is_new_chain = plan->is_replacing && !appends_first(log, memory);
    if (plan->is_new_chain)
        plan->next = new_chain(log, memory);
    plan->from = plan->is_new_chain ? plan->next.end_offset : tier->end_offset;
    plan->bound = STELE_GUARD(1002) ? log->stable_offset : log->high_watermark;
    if (!plan->is_new_chain)
        plan->bound = stele_min_i64(plan->bound, log->lagged_offset);
    plan->is_waiting = plan->bound > stele_max_i64(plan->from, log->start_offset);
    const bool frees_disk = tier->is_tiered && (plan->bound >= log->sealed_end || log->surplus_offset > plan->from);
    const bool is_due =
        plan->is_new_chain || memory->is_overdue || frees_disk || log->waiting_bytes >= log->config->upload_bytes;
    plan->uploads =
        plan->is_waiting && is_due && (plan->is_new_chain ? !log->is_new_leader : plan->seek != STELE_SEEK_HEAD);
}

static void check_plan(const struct stele_uploaded_log *log, const struct stele_upload_plan *plan)
{
    const struct stele_tier_record *tier = log->tier;
    STELE_ASSERT(!plan->commits || (plan->seek == STELE_SEEK_NONE && !plan->uploads));
    STELE_ASSERT(!plan->uploads || (plan->from < plan->bound && plan->bound <= log->stable_offset)); /* invariant 2 */
    STELE_ASSERT(!plan->uploads || plan->is_new_chain || plan->from == tier->end_offset);            /* invariant 3 */
    if (!plan->commits)
        return;
    struct stele_tier_record next = plan->next;
    next.version = 1; /* the proposal sets it */
    STELE_ASSERT(stele_tier_is_valid(&next));
    /* Invariant 6. */
    STELE_ASSERT(!log->has_diverged || tier->is_tiered || !stele_tier_has_pieces(&next) || next.is_outdated);
}

struct stele_upload_plan stele_upload_plan(const struct stele_uploaded_log *log,
                                           const struct stele_upload_memory *memory)
{
    struct stele_upload_plan plan = {.seek = STELE_SEEK_NONE};
    STELE_ASSERT(memory->draft == NULL || stele_upload_keeps_draft(log, memory->draft));
    plan.commits = plan_commit(log, memory, &plan.next);
    if (!plan.commits && log->truncated_end < 0) {
        plan_seek(log, &plan);
        plan_upload(log, memory, &plan);
        plan.commits = memory->has_orphan && plan.seek == STELE_SEEK_NONE && !plan.is_waiting;
        if (plan.commits) /* a new version makes the orphan garbage */
            plan.next = *log->tier;
    }
    check_plan(log, &plan);
    return plan;
}

struct stele_tier_record stele_upload_sought(const struct stele_tier_record *tier, enum stele_seek_kind seek,
                                             const struct stele_piece_entry *found)
{
    STELE_ASSERT(seek == STELE_SEEK_FIRST || (seek == STELE_SEEK_HEAD && found != NULL));
    STELE_ASSERT(found == NULL || found->level == 0);
    if (found == NULL)
        return empty_at(tier, tier->end_offset);
    struct stele_tier_record next = *tier;
    if (seek == STELE_SEEK_HEAD) {
        next.head = stele_tier_piece_of(found);
        return next;
    }
    next.first = stele_tier_piece_of(found);
    return starting_at(&next, found->ref.base_offset);
}

struct stele_tier_record stele_upload_begun(const struct stele_uploaded_log *log, const struct stele_upload_plan *plan)
{
    if (plan->is_new_chain)
        return plan->next;
    if (stele_tier_has_pieces(log->tier))
        return *log->tier;
    struct stele_tier_record next = empty_at(log->tier, plan->from);
    next.tombstone_horizon = log->tombstone_horizon;
    return next;
}

void stele_upload_add(const struct stele_uploaded_log *log, const struct stele_piece_entry *piece,
                      struct stele_tier_record *next)
{
    STELE_ASSERT(piece->level == 0 && piece->ref.base_offset == next->end_offset); /* invariant 3 */
    if (!stele_tier_has_pieces(next))
        next->first = stele_tier_piece_of(piece);
    next->previous = next->head;
    next->previous.end_offset = stele_min_i64(next->head.end_offset, next->end_offset);
    next->head = stele_tier_piece_of(piece);
    next->end_offset = piece->ref.end_offset;
    next->gaps_below = stele_max_i64(next->gaps_below, stele_min_i64(log->gaps_below, next->end_offset));
    if (piece->ref.base_offset < log->start_offset && next->is_tiered) /* see STELE_TRACE_TIER_GAP */
        next->gaps_below = stele_max_i64(next->gaps_below, stele_min_i64(log->start_offset, next->end_offset));
}

bool stele_upload_is_complete(const struct stele_uploaded_log *log, const struct stele_tier_record *next)
{
    const struct stele_tier_record *tier = log->tier;
    const bool is_new_chain = stele_tier_has_pieces(tier) && (next->first.nonce != tier->first.nonce ||
                                                              next->first.leader_epoch != tier->first.leader_epoch ||
                                                              next->end_offset < tier->end_offset);
    const int64_t goal = stele_min_i64(stele_max_i64(tier->end_offset, log->gaps_below), log->stable_offset);
    return !is_new_chain || next->end_offset >= goal || !STELE_GUARD(1003);
}

uint64_t stele_upload_nonce(int32_t version, uint32_t serial)
{
    return ((uint64_t)version + 1) << 32 | serial;
}

/* The keys of a cluster's pieces sort in the order of their uploads. */
enum stele_object_fate stele_upload_fate(const struct stele_tier_record *tier, int32_t leader_epoch,
                                         const struct stele_piece_ref *object)
{
    const struct stele_tier_piece *first = &tier->first;
    const bool is_open = object->leader_epoch > leader_epoch ||
                         (object->leader_epoch == leader_epoch && object->nonce >> 32 > (uint64_t)tier->version);
    if (is_open && STELE_GUARD(1004))
        return STELE_OBJECT_OPEN;
    if (!stele_tier_has_pieces(tier))
        return STELE_OBJECT_GARBAGE;
    const bool is_older = object->leader_epoch < first->leader_epoch ||
                          (object->leader_epoch == first->leader_epoch && object->nonce < first->nonce);
    return is_older && stele_uuid_equal(&object->cluster_id, &first->cluster_id) ? STELE_OBJECT_GARBAGE
                                                                                 : STELE_OBJECT_IF_UNNAMED;
}
