#include "coordinator/patterns/pacer.h"

/** Well below half of the burst, so that the first of a queue comes back before others may pass it. */
enum { POLL_MS = 10 };

static size_t lane_of(const struct stele_pacer_ticket *ticket)
{
    if (ticket->is_costly)
        return 2;
    return ticket->work < STELE_PACER_TURN_WORK ? 0 : 1;
}

/** Negative after a turn that took more than was left. */
static int64_t credit_of(const struct stele_pacer_lane *lane, int64_t now_ms)
{
    const int64_t backlog = lane->busy_until - now_ms * STELE_PACER_WORK_PER_MS;
    return STELE_PACER_BURST_WORK - (backlog > 0 ? backlog : 0);
}

void stele_pacer_init(struct stele_pacer *pacer)
{
    for (size_t i = 0; i < STELE_PACER_LANES; i++) {
        pacer->lanes[i].busy_until = 0;
        stele_list_init(&pacer->lanes[i].queue);
    }
}

bool stele_pacer_begin(struct stele_pacer *pacer, struct stele_pacer_ticket *ticket, int64_t now_ms)
{
    struct stele_pacer_lane *lane = &pacer->lanes[lane_of(ticket)];
    if (credit_of(lane, now_ms) >= (lane->queue.next == &ticket->link ? 0 : STELE_PACER_BURST_WORK / 2)) {
        stele_list_remove(&ticket->link);
        return true;
    }
    if (stele_list_is_empty(&ticket->link))
        stele_list_push(&lane->queue, &ticket->link);
    return false;
}

bool stele_pacer_charge(struct stele_pacer *pacer, struct stele_pacer_ticket *ticket, int64_t now_ms, size_t work)
{
    const size_t index = lane_of(ticket);
    const int64_t now = now_ms * STELE_PACER_WORK_PER_MS;
    struct stele_pacer_lane *lane = &pacer->lanes[index];
    lane->busy_until = (lane->busy_until > now ? lane->busy_until : now) + (int64_t)work;
    ticket->work += (int64_t)work;
    ticket->is_costly = work > STELE_PACER_NAME_WORK;
    return lane_of(ticket) == index;
}

int64_t stele_pacer_delay_ms(const struct stele_pacer *pacer, const struct stele_pacer_ticket *ticket, int64_t now_ms)
{
    if (stele_list_is_empty(&ticket->link))
        return 1;
    const int64_t debt_ms = 1 - credit_of(&pacer->lanes[lane_of(ticket)], now_ms) / STELE_PACER_WORK_PER_MS;
    return debt_ms > POLL_MS ? debt_ms : POLL_MS;
}

void stele_pacer_finish(struct stele_pacer_ticket *ticket)
{
    stele_list_remove(&ticket->link);
    ticket->work = 0;
}
