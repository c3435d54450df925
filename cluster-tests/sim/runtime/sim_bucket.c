#include "cluster-tests/sim/runtime/sim_bucket.h"

#include "base/check.h"
#include "base/crc32c.h"

#include <stdlib.h>
#include <string.h>

enum { STREAM = 0x6275636b, HELD_RETRY_US = 20000 };

/* A call under way, or a repeat. */
struct flight {
    struct stele_list link;
    struct sim_event event;
    struct sim_bucket *bucket;
    struct stele_bucket_call *call; /* NULL: a repeat */
    bool has_arrived, is_cancelled;
    int64_t started_us;
    enum stele_bucket_op op; /* of a repeat, as the next two */
    bool only_if_absent;
    struct sim_object object;
};

static void *checked(void *memory)
{
    if (memory == NULL)
        abort();
    return memory;
}

/* Objects. */

static size_t lower_bound(const struct sim_bucket *bucket, const char *key)
{
    size_t low = 0, high = bucket->count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (strcmp(bucket->objects[middle].key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct sim_object *sim_bucket_find(struct sim_bucket *bucket, const char *key)
{
    const size_t at = lower_bound(bucket, key);
    return at < bucket->count && strcmp(bucket->objects[at].key, key) == 0 ? &bucket->objects[at] : NULL;
}

void sim_bucket_remove(struct sim_bucket *bucket, const char *key)
{
    struct sim_object *object = sim_bucket_find(bucket, key);
    if (object == NULL)
        return;
    free(object->bytes);
    bucket->count--;
    memmove(object, object + 1, (size_t)(bucket->objects + bucket->count - object) * sizeof(*object));
}

size_t sim_bucket_bytes(const struct sim_bucket *bucket)
{
    size_t total = 0;
    for (size_t i = 0; i < bucket->count; i++)
        total += bucket->objects[i].count;
    return total;
}

static bool exceeds_quota(struct sim_bucket *bucket, enum stele_bucket_op op, size_t bytes)
{
    const size_t quota = bucket->faults.quota_bytes;
    const bool exceeds = op == STELE_BUCKET_PUT && quota > 0 && sim_bucket_bytes(bucket) + bytes > quota;
    bucket->over_quota += exceeds;
    return exceeds;
}

/* A PUT stores a copy of `object`. */
static void change(struct sim_bucket *bucket, enum stele_bucket_op op, const struct sim_object *object)
{
    sim_world_log(bucket->world, "bucket: %s %s", op == STELE_BUCKET_PUT ? "stores" : "deletes", object->key);
    sim_world_mix(bucket->world, object->count);
    if (bucket->changing != NULL)
        bucket->changing(bucket, op, object);
    sim_bucket_remove(bucket, object->key);
    if (op != STELE_BUCKET_PUT)
        return;
    if (bucket->count == bucket->capacity) {
        bucket->capacity = 2 * bucket->capacity + 16;
        bucket->objects = checked(realloc(bucket->objects, bucket->capacity * sizeof(*object)));
    }
    const size_t at = lower_bound(bucket, object->key);
    struct sim_object *slot = &bucket->objects[at];
    memmove(slot + 1, slot, (bucket->count++ - at) * sizeof(*slot));
    *slot = *object;
    slot->bytes = memcpy(checked(malloc(object->count + 1)), object->bytes, object->count);
    slot->modified_ms = sim_wall_ms(bucket->world, 0);
}

/* Calls without faults. */

static size_t body_bytes(const struct stele_bucket_call *call)
{
    size_t total = 0;
    for (int i = 0; call->op == STELE_BUCKET_PUT && i < call->put.part_count; i++)
        total += call->put.parts[i].count;
    return total;
}

/* Collects the key and the body of a PUT or DELETE. The caller frees the bytes. False: the call has failed. */
static bool take_object(struct stele_bucket_call *call, struct sim_object *out)
{
    const int part_count = call->op == STELE_BUCKET_PUT ? call->put.part_count : 0;
    const size_t total = body_bytes(call);
    memcpy(out->key, call->key, sizeof(out->key));
    out->bytes = checked(malloc(total + 1));
    out->count = 0;
    for (int i = 0; i < part_count; i++) {
        const struct stele_bucket_part *part = &call->put.parts[i];
        if (part->bytes != NULL) {
            memcpy(out->bytes + out->count, part->bytes, part->count);
        } else if (part->count > 0 &&
                   stele_file_read(part->file, out->bytes + out->count, part->count, part->pos) != STELE_OK) {
            (void)stele_bucket_fail(call, STELE_BUCKET_LOCAL, "cannot read a file for %s", call->key);
            return false;
        }
        out->count += part->count;
    }
    if (part_count == 0 || !call->put.has_crc || stele_crc32c(0, out->bytes, total) == call->put.crc)
        return true;
    (void)stele_bucket_fail(call, STELE_BUCKET_LOCAL, "the local data for %s has a CRC mismatch", call->key);
    return false;
}

static void get(struct sim_bucket *bucket, struct stele_bucket_call *call)
{
    const struct sim_object *object = sim_bucket_find(bucket, call->key);
    if (object == NULL) {
        (void)stele_bucket_fail(call, STELE_BUCKET_NO_OBJECT, "%s does not exist", call->key);
        return;
    }
    const size_t pos = stele_min_size((size_t)call->get.pos, object->count);
    call->get.got = stele_min_size(call->get.count, object->count - pos);
    call->get.object_bytes = (int64_t)object->count;
    memcpy(call->get.into, object->bytes + pos, call->get.got);
    bucket->got_bytes += (int64_t)call->get.got;
}

static void list(const struct sim_bucket *bucket, struct stele_bucket_call *call)
{
    call->list.count = 0;
    call->list.has_more = false;
    for (size_t at = lower_bound(bucket, call->key); at < bucket->count && !call->list.has_more; at++) {
        const struct sim_object *object = &bucket->objects[at];
        if (strncmp(object->key, call->key, strlen(call->key)) != 0)
            break;
        if (strcmp(object->key, call->list.after) <= 0)
            continue;
        call->list.has_more = call->list.count == call->list.capacity;
        if (call->list.has_more)
            break;
        struct stele_bucket_entry *entry = &call->list.entries[call->list.count++];
        *entry = (struct stele_bucket_entry){.bytes = (int64_t)object->count, .modified_ms = object->modified_ms};
        memcpy(entry->key, object->key, sizeof(entry->key));
    }
}

static void check_call(struct stele_bucket_call *call)
{
    if (call->op == STELE_BUCKET_LIST) {
        STELE_ASSERT(call->key[0] == 0 || call->key[strlen(call->key) - 1] == '/');
        STELE_ASSERT(call->list.capacity > 0 && call->list.capacity <= STELE_BUCKET_LIST_MAX);
    } else {
        STELE_ASSERT(stele_bucket_key_is_valid(call->key));
        STELE_ASSERT(call->op != STELE_BUCKET_GET || (call->get.count > 0 && call->get.pos >= 0));
    }
    call->cause = STELE_BUCKET_OK;
    call->text[0] = 0;
}

static bool is_change(const struct stele_bucket_call *call)
{
    return call->op == STELE_BUCKET_PUT || call->op == STELE_BUCKET_DELETE;
}

void sim_bucket_execute(struct sim_bucket *bucket, struct stele_bucket_call *call)
{
    struct sim_object object = {.bytes = NULL};
    check_call(call);
    if (call->op == STELE_BUCKET_GET)
        get(bucket, call);
    else if (call->op == STELE_BUCKET_LIST)
        list(bucket, call);
    else if (call->op == STELE_BUCKET_PUT && call->put.only_if_absent && sim_bucket_find(bucket, call->key) != NULL)
        (void)stele_bucket_fail(call, STELE_BUCKET_EXISTS, "%s exists", call->key);
    else if (take_object(call, &object))
        change(bucket, call->op, &object);
    free(object.bytes);
}

/* Calls in time. */

static struct flight *flight_new(struct sim_bucket *bucket, void (*run)(struct sim_event *event))
{
    struct flight *flight = checked(calloc(1, sizeof(*flight)));
    flight->bucket = bucket;
    flight->started_us = sim_world_now_us(bucket->world);
    sim_event_init(&flight->event, "bucket", NULL, run);
    stele_list_push(&bucket->calls, &flight->link);
    return flight;
}

static void flight_free(struct flight *flight)
{
    sim_event_cancel(flight->bucket->world, &flight->event);
    stele_list_remove(&flight->link);
    free(flight->object.bytes);
    free(flight);
}

static bool happens(struct sim_bucket *bucket, uint32_t per_thousand, int64_t *count)
{
    const bool does = per_thousand > 0 && sim_chance(&bucket->prng, per_thousand, 1000);
    *count += does;
    return does;
}

static int64_t one_way_us(struct sim_bucket *bucket)
{
    const struct sim_bucket_faults *faults = &bucket->faults;
    return 1 + (faults->delay_us + (faults->jitter_us > 0 ? sim_draw_log(&bucket->prng, faults->jitter_us) : 0)) / 2;
}

static void run_repeat(struct sim_event *event)
{
    struct flight *flight = STELE_CONTAINER_OF(event, struct flight, event);
    if ((!flight->only_if_absent || sim_bucket_find(flight->bucket, flight->object.key) == NULL) &&
        !exceeds_quota(flight->bucket, flight->op, flight->object.count))
        change(flight->bucket, flight->op, &flight->object);
    flight_free(flight);
}

static void plan_repeat(struct sim_bucket *bucket, struct stele_bucket_call *call)
{
    struct flight *flight = flight_new(bucket, run_repeat);
    flight->op = call->op;
    flight->only_if_absent = call->op == STELE_BUCKET_PUT && call->put.only_if_absent;
    if (take_object(call, &flight->object))
        sim_event_after(bucket->world, &flight->event,
                        stele_prng_range(&bucket->prng, 1, bucket->faults.repeat_us + 1));
    else
        flight_free(flight);
}

static void corrupt(struct sim_bucket *bucket, struct stele_bucket_call *call)
{
    const size_t at = (size_t)stele_prng_below(&bucket->prng, call->get.got);
    if (sim_chance(&bucket->prng, 1, 4))
        call->get.got = at;
    else
        call->get.into[at] ^= (uint8_t)(1 << stele_prng_below(&bucket->prng, 8));
}

static void shorten(struct sim_bucket *bucket, struct stele_bucket_call *call)
{
    if (call->list.count > 1 && happens(bucket, bucket->faults.short_pages, &bucket->shortened)) {
        call->list.count = 1 + (int)stele_prng_below(&bucket->prng, (uint64_t)call->list.count - 1);
        call->list.has_more = true;
    }
    if (call->list.count > 0 && !call->list.has_more)
        call->list.has_more = happens(bucket, bucket->faults.false_more, &bucket->shortened);
}

static int64_t return_us(struct sim_bucket *bucket, const struct stele_bucket_call *call)
{
    const int64_t usual_us = one_way_us(bucket);
    if (call->op != STELE_BUCKET_LIST || !happens(bucket, bucket->faults.slow_pages, &bucket->slowed))
        return usual_us;
    return usual_us + stele_prng_range(&bucket->prng, bucket->faults.slow_page_us / 2, bucket->faults.slow_page_us + 1);
}

static void serve(struct sim_bucket *bucket, struct stele_bucket_call *call, bool is_cancelled)
{
    const struct sim_bucket_faults *faults = &bucket->faults;
    const bool repeats = is_change(call) && happens(bucket, faults->repeats, &bucket->repeated);
    const bool fails = is_cancelled || happens(bucket, faults->failures, &bucket->failed) ||
                       (repeats && sim_chance(&bucket->prng, 1, 2));
    if (repeats)
        plan_repeat(bucket, call);
    if (!fails)
        sim_bucket_execute(bucket, call);
    if (fails || repeats || happens(bucket, faults->lost_responses, &bucket->lost))
        (void)stele_bucket_fail(call, fails ? STELE_BUCKET_BUSY : STELE_BUCKET_UNREACHABLE, "an injected failure");
    if (call->op == STELE_BUCKET_GET && call->cause == STELE_BUCKET_OK && call->get.got > 0 &&
        happens(bucket, faults->corruptions, &bucket->corrupted))
        corrupt(bucket, call);
    if (call->op == STELE_BUCKET_LIST && call->cause == STELE_BUCKET_OK)
        shorten(bucket, call);
}

static void run_done(struct sim_event *event)
{
    struct flight *flight = STELE_CONTAINER_OF(event, struct flight, event);
    struct stele_bucket_call *call = flight->call;
    sim_world_mix(flight->bucket->world, call->cause);
    if (call->cause != STELE_BUCKET_OK)
        sim_world_log(flight->bucket->world, "bucket: call %d of %s fails: %s", (int)call->op, call->key, call->text);
    flight_free(flight);
    call->pending = NULL;
    call->done(call);
}

/* As a job does, it reads a PUT's files on a thread of the caller's process. */
static void run_arrival(struct sim_event *event)
{
    struct flight *flight = STELE_CONTAINER_OF(event, struct flight, event);
    struct sim_bucket *bucket = flight->bucket;
    const struct sim_bucket_faults *faults = &bucket->faults;
    struct stele_bucket_call *call = flight->call;
    struct sim_env *env = sim_env_of(call->env);
    const bool is_held = (faults->held_ops & 1u << call->op) != 0;
    const bool is_late = faults->timeout_us > 0 && bucket->world->now_us >= flight->started_us + faults->timeout_us;
    if (env->process->paused_us > bucket->world->now_us || (is_held && !is_late && !flight->is_cancelled)) {
        sim_event_at(bucket->world, event,
                     stele_max_i64(env->process->paused_us, bucket->world->now_us + HELD_RETRY_US));
        return;
    }
    STELE_ASSERT(faults->refused_ops == 0 || faults->cause != STELE_BUCKET_OK);
    if (is_held)
        (void)stele_bucket_fail(call, STELE_BUCKET_UNREACHABLE, "the bucket does not respond");
    else if ((faults->refused_ops & 1u << call->op) != 0)
        (void)stele_bucket_fail(call, faults->cause, "an injected outage: %s", stele_bucket_cause_name(faults->cause));
    else if (exceeds_quota(bucket, call->op, body_bytes(call)))
        (void)stele_bucket_fail(call, STELE_BUCKET_FULL, "the bucket's quota of %zu bytes is reached",
                                faults->quota_bytes);
    else
        serve(bucket, call, flight->is_cancelled);
    if (flight->is_cancelled)
        (void)stele_bucket_fail(call, STELE_BUCKET_CANCELLED, "the call was cancelled");
    flight->has_arrived = true;
    sim_event_init(event, "bucket done", env, run_done);
    sim_event_after(bucket->world, event, flight->is_cancelled ? 1 : return_us(bucket, call));
    if (env->after != NULL)
        env->after(env);
}

static void start(struct stele_bucket *base, struct stele_env *env, struct stele_bucket_call *call)
{
    struct sim_bucket *bucket = STELE_CONTAINER_OF(base, struct sim_bucket, bucket);
    struct flight *flight = flight_new(bucket, run_arrival);
    check_call(call);
    flight->call = call;
    call->env = env;
    call->pending = flight;
    bucket->started[call->op]++;
    bucket->started_for_pieces[call->op] += strstr(call->key, "/bucket") == NULL &&
                                            strstr(call->key, "/writers/") == NULL &&
                                            strstr(call->key, "/metadata/") == NULL;
    sim_event_after(bucket->world, &flight->event, one_way_us(bucket));
    if (bucket->called != NULL)
        bucket->called(bucket, call);
}

static void cancel(struct stele_bucket *base, struct stele_bucket_call *call)
{
    struct flight *flight = call->pending;
    STELE_ASSERT(flight != NULL && &flight->bucket->bucket == base);
    flight->is_cancelled = true;
    if (flight->has_arrived)
        (void)stele_bucket_fail(call, STELE_BUCKET_CANCELLED, "the call was cancelled");
    sim_event_hurry(flight->bucket->world, &flight->event, 1);
}

void sim_bucket_init(struct sim_bucket *bucket, struct sim_world *world)
{
    *bucket = (struct sim_bucket){.bucket = {.start = start, .cancel = cancel, .url = "sim://bucket"},
                                  .world = world,
                                  .faults = {.delay_us = 1000, .cause = STELE_BUCKET_UNREACHABLE}};
    stele_prng_init(&bucket->prng, world->seed, STREAM);
    stele_list_init(&bucket->calls);
}

void sim_bucket_forget(struct sim_bucket *bucket, const struct sim_process *process)
{
    for (struct stele_list *at = bucket->calls.next; at != &bucket->calls;) {
        struct flight *flight = STELE_CONTAINER_OF(at, struct flight, link);
        at = at->next;
        if (flight->call != NULL && sim_env_of(flight->call->env)->process == process)
            flight_free(flight);
    }
}

void sim_bucket_deinit(struct sim_bucket *bucket)
{
    for (struct stele_list *at = bucket->calls.next; at != &bucket->calls;) {
        struct flight *flight = STELE_CONTAINER_OF(at, struct flight, link);
        at = at->next;
        flight_free(flight);
    }
    for (size_t i = 0; i < bucket->count; i++)
        free(bucket->objects[i].bytes);
    free(bucket->objects);
}
