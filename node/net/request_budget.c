#include "node/net/request_budget.h"

#include "base/guard.h"
#include "node/core/context.h"

#include <string.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

enum {
    SMALL_BYTES = 64 << 10,      /* of a frame that never waits, and of a connection that holds little */
    FIRST_BYTES = 16 << 10,      /* of a growing frame; how soon they arrive shows whether its client is slow */
    SMALL_FIRST_BYTES = 1 << 10, /* the same for a small frame */
    CALL_BYTES = 8 << 10,        /* what any call takes beside its held_bytes */
    ARENA_BLOCK_BYTES = 4032,    /* of base/arena.c */
    SLOW_MS = 1000,              /* memory that a client has kept for so long does not count as draining */
    LARGE_SLOW_MS = 5000,        /* the same for a large frame while another one waits */
    STARVED_MS = 100,            /* a fast client that has waited for so long makes the node close slow ones */
    OFFENDER_MS = 30000,         /* after one of its connections was closed, a client gives way to others for so long */
    RETRY_MS = 10,
    SCAN_MS = 100,
    SIZE_CLASSES = 64
};

/* Marks, in eighths of the budget. Each action is allowed while the use stays at or below its mark. */
enum mark {
    MARK_FRAME = 1,     /* the size above which a frame is large; large frames have a tag and a sum of their own */
    MARK_WHOLE = 2,     /* allocate a whole frame at its header, which saves copying it as it grows */
    MARK_GROW = 3,      /* double a frame's buffer */
    MARK_RECLAIMED = 4, /* closing connections aims at this use */
    MARK_BEGIN = 5,     /* allocate a frame's first bytes */
    MARK_SLOW = 6,      /* allocate the rest of a frame for a slow client, one that holds much, or an offender */
    MARK_LARGE = 6,     /* what a large frame leaves free */
    MARK_FAST = 7,      /* allocate the rest of any other frame */
    MARK_BUDGET = 8,
    MARK_URGENT = 12 /* above it, connections are closed however briefly they have kept their memory */
};

/* What reclaiming leaves to each kind of holder, in eighths. Together with one frame they stay below MARK_FAST. */
enum { LEFT_STUCK = 2, LEFT_PENDING = 4 };

struct pressure {
    int64_t eighth; /* of the budget, in bytes; 0: there is no budget */
    int64_t used;   /* counts memory of other kinds too, as far as that leaves less room than the budget */
    int64_t room;   /* below the limit */
};

static struct pressure pressure_of(const struct stele_mem *mem)
{
    const int64_t limit = mem->limit_bytes, room = stele_mem_room(mem);
    int64_t budget = stele_budget_limit(mem, STELE_BUDGET_REQUESTS);
    if (limit > 0)
        budget = stele_min_i64(budget, limit / 2);
    return (struct pressure){.eighth = budget / 8 + (budget % 8 != 0),
                             .used = stele_max_i64(stele_budget_used(mem, STELE_BUDGET_REQUESTS), budget - room),
                             .room = room};
}

static bool fits(struct pressure pressure, int64_t more, enum mark mark)
{
    return pressure.eighth == 0 || pressure.used + more <= pressure.eighth * mark;
}

static int64_t large_bytes(const struct stele_mem *mem)
{
    return mem->tag_bytes[STELE_MEM_LARGE_REQUEST];
}

static bool is_recent(int64_t then_ms, int64_t now_ms)
{
    return then_ms != 0 && now_ms - then_ms <= 2 * (int64_t)RETRY_MS + STARVED_MS;
}

/* What a connection holds. */

static bool is_waiting(const struct stele_session *session)
{
    return !stele_list_is_empty(&session->wait_link);
}

static int64_t capacity_of(const struct stele_session *session)
{
    return session->frame != NULL ? (int64_t)session->frame->capacity : 0;
}

/* The time for which the node has waited for the bytes of the frame. */
static int64_t receiving_ms(const struct stele_session *session, int64_t now_ms)
{
    return (is_waiting(session) ? session->waits_since_ms : now_ms) - session->frame_began_ms;
}

static int64_t held_beside_frame(const struct stele_session *session)
{
    return (int64_t)(session->call_bytes + session->unsent_memory) + (int64_t)session->call_count * CALL_BYTES;
}

static bool is_large(const struct stele_session *session, struct pressure pressure)
{
    return (int64_t)session->frame_bytes > stele_max_i64(pressure.eighth * MARK_FRAME, SMALL_BYTES);
}

/* The memory that a connection has kept for some time, by what frees it. */
struct kept {
    int64_t stuck;   /* only its client, by sending or reading */
    int64_t polling; /* the end of a fetch's wait */
    int64_t pending; /* the end of any other request, such as a JoinGroup */
    struct stele_server_call *poll;
};

/* What a pending call takes beside its held_bytes. Too little would leave such calls the whole budget, and too much
 * would close a large group's members. The blocks of an arena can be half empty, but most calls need only one. */
static size_t pending_overhead(const struct stele_server_call *call)
{
    if (call->charged_bytes <= ARENA_BLOCK_BYTES && STELE_GUARD(852))
        return sizeof(*call) + ARENA_BLOCK_BYTES - call->charged_bytes;
    return call->charged_bytes + CALL_BYTES;
}

static struct kept kept_by(const struct stele_session *session, int64_t now_ms, int64_t age_ms)
{
    struct kept kept = {.poll = NULL};
    int64_t *sum = &kept.pending; /* a response counts as the request that it waits behind */
    if (session->conn == NULL || session->is_of_node)
        return kept;
    if (!session->has_large_frame && receiving_ms(session, now_ms) >= age_ms)
        kept.stuck += capacity_of(session);
    if (now_ms - session->unsent_since_ms >= age_ms)
        kept.stuck += (int64_t)session->unsent_memory;
    for (struct stele_list *at = session->calls.next; at != &session->calls; at = at->next) {
        struct stele_server_call *call = STELE_CONTAINER_OF(at, struct stele_server_call, link);
        const bool is_first = at == session->calls.next;
        if (!call->is_done && (call->is_produce || (call->is_fetch && call->is_hurried && is_first)))
            break; /* it ends soon, whatever the client does */
        if (now_ms - call->came_us / 1000 < age_ms)
            break;
        if (call->is_fetch && is_first && !call->is_done) {
            kept.poll = call;
            sum = &kept.polling;
        }
        *sum += (int64_t)(call->held_bytes + (sum == &kept.pending ? pending_overhead(call) : CALL_BYTES));
    }
    return kept;
}

/* Offenders. Without them, a client would wait in line behind every connection that stalls. */

static uint32_t key_of(const char *client)
{
    return XXH32(client, strlen(client), 0);
}

static void note_offender(struct stele_shard *shard, uint32_t key)
{
    struct stele_request_offender *slot = &shard->node->requests.offenders[key % STELE_REQUEST_OFFENDERS];
    slot->key = key;
    slot->until_ms = stele_env_mono_ms(shard->env) + OFFENDER_MS;
}

static bool is_offender(const struct stele_session *session, int64_t now_ms)
{
    char client[STELE_BUDGET_CLIENT_BYTES];
    const uint32_t key = is_waiting(session) ? session->client_key : key_of(stele_session_client(session, client));
    const struct stele_request_offender *slot =
        &session->shard->node->requests.offenders[key % STELE_REQUEST_OFFENDERS];
    return slot->key == key && now_ms < slot->until_ms;
}

/* Closing connections. */

static void evict(struct stele_session *session)
{
    char client[STELE_BUDGET_CLIENT_BYTES];
    stele_budget_note(session->shard->env, STELE_BUDGET_REQUESTS, STELE_BUDGET_EVICTED, 1,
                      stele_session_client(session, client));
    note_offender(session->shard, key_of(client));
    stele_session_close(session, "it kept too much of memory.budget.requests: it sent or read too slowly");
}

static int size_class_of(int64_t bytes)
{
    return SIZE_CLASSES - 1 - __builtin_clzll((unsigned long long)bytes);
}

/* Requests other than fetches cannot end early without an error, so they are the last resort. */
enum holders { STUCK_OR_POLLING, PENDING };

static int64_t bytes_of(struct kept kept, enum holders holders)
{
    if (!STELE_GUARD(740))
        return kept.stuck + kept.polling + kept.pending;
    return holders == PENDING ? (STELE_GUARD(741) ? kept.pending : 0) : kept.stuck + kept.polling;
}

static void take_back(struct stele_session *session, struct kept kept, enum holders holders)
{
    if (holders == PENDING || kept.polling <= kept.stuck || !STELE_GUARD(742)) {
        evict(session);
        return;
    }
    kept.poll->is_hurried = true;
    if (kept.poll->hurry != NULL)
        kept.poll->hurry(kept.poll);
}

/* Takes memory back from the shard's largest holders until the use is down to MARK_RECLAIMED. A part of the budget is
 * left to them, so that they do not suffer for memory that is held elsewhere. False: it took none. */
static bool reclaim_from(struct stele_shard *shard, enum holders holders, int64_t now_ms, int64_t age_ms)
{
    const struct pressure pressure = pressure_of(shard->env->mem);
    int64_t classes[SIZE_CLASSES] = {0}, total = 0;
    for (struct stele_list *at = shard->sessions.next; at != &shard->sessions; at = at->next) {
        const int64_t bytes =
            bytes_of(kept_by(STELE_CONTAINER_OF(at, struct stele_session, link), now_ms, age_ms), holders);
        if (bytes > 0)
            classes[size_class_of(bytes)] += bytes;
        total += bytes;
    }
    const int kind = holders == PENDING ? STELE_CLAIM_PENDING_BYTES : STELE_CLAIM_STUCK_BYTES;
    const int64_t left = stele_claim_fair_allowance(
        shard, kind, pressure.eighth * (holders == PENDING && STELE_GUARD(740) ? LEFT_PENDING : LEFT_STUCK));
    int64_t goal = stele_min_i64(pressure.used - pressure.eighth * MARK_RECLAIMED, total - left);
    shard->claims[kind] = stele_min_i64(total, left);
    if (goal <= 0)
        return false;
    int last = SIZE_CLASSES - 1; /* all of the classes above it are taken, and `goal` bytes of it */
    for (; classes[last] < goal; last--)
        goal -= classes[last];
    for (struct stele_list *at = shard->sessions.next; at != &shard->sessions;) {
        struct stele_session *session = STELE_CONTAINER_OF(at, struct stele_session, link);
        const struct kept kept = kept_by(session, now_ms, age_ms);
        const int64_t bytes = bytes_of(kept, holders);
        const int size_class = bytes > 0 ? size_class_of(bytes) : -1;
        session->refs++; /* closing it may end other sessions */
        if (size_class > last || (size_class == last && goal > 0)) {
            goal -= size_class == last ? bytes : 0;
            take_back(session, kept, holders);
        }
        at = at->next;
        stele_session_unref(session);
    }
    return true;
}

static bool reclaim(struct stele_shard *shard, int64_t now_ms, int64_t age_ms)
{
    return reclaim_from(shard, STUCK_OR_POLLING, now_ms, age_ms) || reclaim_from(shard, PENDING, now_ms, age_ms);
}

static void close_slow_large_frame(struct stele_shard *shard, int64_t now_ms)
{
    for (struct stele_list *at = shard->sessions.next; at != &shard->sessions; at = at->next) {
        struct stele_session *session = STELE_CONTAINER_OF(at, struct stele_session, link);
        if (session->has_large_frame && !is_waiting(session) &&
            (receiving_ms(session, now_ms) >= LARGE_SLOW_MS || now_ms - session->active_ms >= SLOW_MS)) {
            evict(session);
            return;
        }
    }
}

static void scan(struct stele_shard *shard, int64_t now_ms)
{
    const struct pressure pressure = pressure_of(shard->env->mem);
    shard->requests.scan_due_ms = now_ms + SCAN_MS;
    if (is_recent(shard->node->requests.starved_ms, now_ms) ||
        is_recent(shard->node->requests.offender_starved_ms, now_ms))
        (void)reclaim(shard, now_ms, SLOW_MS);
    else if (!fits(pressure, 0, MARK_BUDGET))
        (void)reclaim_from(shard, STUCK_OR_POLLING, now_ms, SLOW_MS);
    if (is_recent(shard->node->requests.large_starved_ms, now_ms) ||
        is_recent(shard->node->requests.large_offender_starved_ms, now_ms))
        close_slow_large_frame(shard, now_ms);
}

/* The periodic check. */

/* In order of arrival. A retry can end any session, so each one is taken from the head of a list. */
static void retry_waiting(struct stele_shard *shard)
{
    struct stele_list *waiting = &shard->requests.waiting, end;
    stele_list_push(waiting, &end);
    shard->requests.is_retrying = true;
    while (waiting->next != &end) {
        struct stele_session *session = STELE_CONTAINER_OF(waiting->next, struct stele_session, wait_link);
        stele_list_remove(&session->wait_link);
        stele_list_push(waiting, &session->wait_link);
        stele_session_retry_frame(session);
    }
    shard->requests.is_retrying = false;
    stele_list_remove(&end);
}

static void timer_fired(struct stele_timer *timer)
{
    struct stele_shard *shard = STELE_CONTAINER_OF(timer, struct stele_shard, requests.timer);
    const int64_t now_ms = stele_env_mono_ms(shard->env);
    if (now_ms >= shard->requests.scan_due_ms)
        scan(shard, now_ms);
    retry_waiting(shard);
    stele_request_budget_watch(shard);
    if (!stele_timer_is_armed(timer))
        shard->claims[STELE_CLAIM_STUCK_BYTES] = shard->claims[STELE_CLAIM_PENDING_BYTES] = 0;
}

void stele_request_budget_watch(struct stele_shard *shard)
{
    const struct stele_mem *mem = shard->env->mem;
    struct stele_timer *timer = &shard->requests.timer;
    const bool has_waiting = !stele_list_is_empty(&shard->requests.waiting);
    if (!has_waiting && large_bytes(mem) == 0 && fits(pressure_of(mem), 0, MARK_WHOLE))
        return;
    const int64_t due_ms = stele_env_mono_ms(shard->env) + (has_waiting ? RETRY_MS : SCAN_MS);
    if (timer->fire == NULL)
        stele_timer_init(timer, timer_fired);
    if (!stele_timer_is_armed(timer) || timer->deadline_ms > due_ms)
        stele_shard_arm(shard, timer, due_ms);
}

void stele_request_budget_check(struct stele_session *session)
{
    struct stele_shard *shard = session->shard;
    const struct pressure pressure = pressure_of(shard->env->mem);
    if (pressure.eighth == 0 || (pressure.room >= 2 * pressure.eighth && fits(pressure, 0, MARK_URGENT)))
        return;
    const int64_t now_ms = stele_env_mono_ms(shard->env);
    /* A scan that found nothing is not repeated for every request. */
    if (now_ms < shard->requests.urgent_due_ms && pressure.used < shard->requests.urgent_used + pressure.eighth / 2)
        return;
    shard->requests.urgent_due_ms = reclaim(shard, now_ms, 0) ? 0 : now_ms + RETRY_MS;
    shard->requests.urgent_used = pressure.used;
}

bool stele_request_budget_may_linger(const struct stele_session *session)
{
    return session->unsent_memory <= CALL_BYTES || fits(pressure_of(session->shard->env->mem), 0, MARK_WHOLE);
}

/* Admitting frames. */

static struct stele_frame_grant granted(int64_t capacity, enum stele_mem_tag tag)
{
    return (struct stele_frame_grant){.verdict = STELE_FRAME_GRANTED, .capacity = (size_t)capacity, .tag = tag};
}

/* A large frame is allocated whole, and leaves most of the budget to other requests. Large frames together take no more
 * than the budget, but a single one may. */
static struct stele_frame_grant decide_large(struct stele_session *session, struct pressure pressure, int64_t now_ms)
{
    struct stele_shard *shard = session->shard;
    const struct stele_mem *mem = shard->env->mem;
    const int64_t bytes = (int64_t)session->frame_bytes, others = large_bytes(mem);
    const int64_t needed = bytes + pressure.eighth * MARK_LARGE;
    struct stele_request_pressure *shared = &shard->node->requests;
    const bool is_offending = is_offender(session, now_ms);
    const bool gives_way = is_offending && is_recent(shared->large_starved_ms, now_ms);
    if (!gives_way && needed <= pressure.room && (others == 0 || others + bytes <= pressure.eighth * MARK_BUDGET))
        return granted(bytes, STELE_MEM_LARGE_REQUEST);
    if (needed - others - stele_budget_used(mem, STELE_BUDGET_REQUESTS) > pressure.room)
        return (struct stele_frame_grant){.verdict = STELE_FRAME_NEVER};
    if (is_waiting(session) && now_ms - session->waits_since_ms >= STARVED_MS)
        *(is_offending ? &shared->large_offender_starved_ms : &shared->large_starved_ms) = now_ms;
    return (struct stele_frame_grant){.verdict = STELE_FRAME_WAITS};
}

static struct stele_frame_grant decide(struct stele_session *session, int64_t now_ms)
{
    struct stele_shard *shard = session->shard;
    const struct pressure pressure = pressure_of(shard->env->mem);
    const int64_t bytes = (int64_t)session->frame_bytes, capacity = capacity_of(session), rest = bytes - capacity;
    if (pressure.eighth == 0 || session->is_of_node)
        return granted(bytes, STELE_MEM_REQUEST);
    /* A request can take a hundred times its frame, and those of closed connections need a moment to end. */
    if (rest == 0)
        return bytes <= SMALL_FIRST_BYTES ||
                       fits(pressure, 0, pressure.room < pressure.eighth * MARK_RECLAIMED ? MARK_BUDGET : MARK_URGENT)
                   ? granted(bytes, STELE_MEM_REQUEST)
                   : (struct stele_frame_grant){.verdict = STELE_FRAME_WAITS};
    if (capacity == 0 && is_large(session, pressure))
        return decide_large(session, pressure, now_ms);
    if (fits(pressure, rest, MARK_WHOLE))
        return granted(bytes, STELE_MEM_REQUEST);

    /* A connection's last request predicts its next one: the frame of a fetch is a fraction of what it takes. */
    const int64_t held = held_beside_frame(session);
    const bool is_light = held <= (fits(pressure, 0, MARK_BUDGET) ? SMALL_BYTES : CALL_BYTES * 2) &&
                          session->last_call_memory <= SMALL_BYTES;
    if (bytes <= SMALL_BYTES && (is_light || capacity > 0))
        return granted(stele_min_i64(bytes, stele_max_i64(2 * capacity, SMALL_FIRST_BYTES)), STELE_MEM_REQUEST);

    const int64_t next = stele_min_i64(bytes, stele_max_i64(2 * capacity, FIRST_BYTES));
    if (fits(pressure, next - capacity, capacity == 0 ? MARK_BEGIN : MARK_GROW))
        return granted(next, STELE_MEM_REQUEST);

    const bool is_fast = receiving_ms(session, now_ms) < SLOW_MS && held <= pressure.eighth;
    const bool gives_way = is_offender(session, now_ms);
    _Atomic int64_t *starved_ms =
        gives_way ? &shard->node->requests.offender_starved_ms : &shard->node->requests.starved_ms;
    const bool would_overtake = !shard->requests.is_retrying && is_recent(*starved_ms, now_ms);
    /* A frame that began under a larger budget must not need more than the gap between two marks. */
    const int64_t charged = stele_min_i64(rest, pressure.eighth);
    if (!would_overtake && fits(pressure, charged, is_fast && !gives_way ? MARK_FAST : MARK_SLOW))
        return granted(bytes, STELE_MEM_REQUEST);
    if (is_fast && is_waiting(session) && now_ms - session->waits_since_ms >= STARVED_MS)
        *starved_ms = now_ms;
    return (struct stele_frame_grant){.verdict = STELE_FRAME_WAITS};
}

struct stele_frame_grant stele_request_budget_grant(struct stele_session *session)
{
    struct stele_shard *shard = session->shard;
    const int64_t now_ms = stele_env_mono_ms(shard->env);
    const struct stele_frame_grant grant = decide(session, now_ms);
    char client[STELE_BUDGET_CLIENT_BYTES];
    if (grant.verdict == STELE_FRAME_WAITS && !is_waiting(session)) {
        session->waits_since_ms = now_ms;
        stele_list_push(&shard->requests.waiting, &session->wait_link);
        STELE_METRIC_ADD(shard->env->metrics, memory_pauses, 1);
        stele_budget_note(shard->env, STELE_BUDGET_REQUESTS, STELE_BUDGET_PAUSED, 1,
                          stele_session_client(session, client));
        session->client_key = key_of(client);
    } else if (grant.verdict != STELE_FRAME_WAITS && is_waiting(session)) {
        session->frame_began_ms += now_ms - session->waits_since_ms;
        stele_list_remove(&session->wait_link);
    }
    if (grant.verdict == STELE_FRAME_NEVER)
        stele_budget_note(shard->env, STELE_BUDGET_REQUESTS, STELE_BUDGET_REFUSED, 1,
                          stele_session_client(session, client));
    return grant;
}
