/* What all steps share: memory, errors and timers. */
#include "base/check.h"
#include "base/utf8.h"
#include "coordinator/state/state.h"

enum { WHEEL_SLOTS = 20 };

static void *checked(struct stele_groups *groups, void *block)
{
    if (block == NULL)
        groups->failure = STELE_NO_MEMORY;
    return block;
}

void *stele_coord_alloc(struct stele_groups *groups, size_t count, size_t bytes)
{
    return checked(groups, stele_mem_array(groups->mem, STELE_MEM_GROUPS, count, bytes));
}

void *stele_coord_arena_alloc(struct stele_groups *groups, struct stele_arena *arena, size_t count, size_t bytes)
{
    bool can_lose = arena != &groups->scratch && groups->sink.response_lost != NULL;
    /* A response leaves as much memory as it takes, for encoding it or an error. */
    groups->response_bytes += can_lose ? count * bytes : 0;
    bool fits = !can_lose || (int64_t)(groups->response_bytes + count * bytes) <= stele_mem_room(groups->mem);
    void *block = fits ? stele_arena_array(arena, count, bytes) : NULL;
    if (block == NULL && can_lose) {
        if (arena != groups->lost_arena)
            groups->sink.response_lost(groups->sink.arg, arena);
        groups->lost_arena = arena;
        block = stele_arena_array(&groups->lost, count, bytes);
    }
    return checked(groups, block);
}

void *stele_coord_response_array(struct stele_groups *groups, size_t count, size_t bytes)
{
    return count == 0 ? NULL : stele_coord_arena_alloc(groups, groups->step->arena, count, bytes);
}

const char *stele_coord_response_text(struct stele_groups *groups, const char *text)
{
    if (text == NULL)
        return NULL;
    /* A response that is lost needs no texts. */
    bool is_needed = text[0] != 0 && groups->step->arena != groups->lost_arena;
    char *copy = is_needed ? stele_coord_arena_alloc(groups, groups->step->arena, strlen(text) + 1, 1) : NULL;
    return copy != NULL ? memcpy(copy, text, strlen(text) + 1) : "";
}

bool stele_coord_set_text(struct stele_groups *groups, char **inout_text, const char *text)
{
    if (coord_text_equal(*inout_text, text))
        return false;
    stele_mem_free(groups->mem, *inout_text);
    *inout_text = text == NULL ? NULL : checked(groups, stele_mem_string(groups->mem, STELE_MEM_GROUPS, text));
    return true;
}

size_t stele_coord_prefix_bytes(const char *text, size_t bytes_max)
{
    size_t at = 0;
    for (size_t bytes = strnlen(text, bytes_max); at < bytes;) {
        bool is_valid;
        size_t length = stele_utf8_next((const uint8_t *)text + at, bytes - at, &is_valid);
        if (!is_valid)
            break;
        at += length;
    }
    return at;
}

bool stele_coord_set_label(struct stele_groups *groups, char **inout_label, const char *text)
{
    char label[STELE_GROUP_ID_BYTES_MAX + 1];
    size_t bytes = stele_coord_prefix_bytes(text, STELE_GROUP_ID_BYTES_MAX);
    memcpy(label, text, bytes);
    label[bytes] = 0;
    return stele_coord_set_text(groups, inout_label, label);
}

void stele_coord_set_partitions(struct stele_groups *groups, struct stele_partition_set *set,
                                const struct stele_partition_set *from)
{
    if (set->count == from->count &&
        (set->count == 0 || memcmp(set->items, from->items, set->count * sizeof *set->items) == 0))
        return;
    struct stele_partition_set copy = {0};
    if (from->count > 0 && (copy.items = stele_coord_alloc(groups, from->count, sizeof *copy.items)) != NULL) {
        memcpy(copy.items, from->items, from->count * sizeof *copy.items);
        copy.count = from->count;
    }
    stele_mem_free(groups->mem, set->items);
    *set = copy;
}

enum stele_err stele_coord_check_id(const char *what, const char *id, enum stele_err err, struct stele_error *error)
{
    size_t bytes = strlen(coord_text(id));
    if (bytes == 0 || bytes > STELE_GROUP_ID_BYTES_MAX)
        return stele_error_set(error, err, "the %s has %zu bytes; use 1 to %d", what, bytes, STELE_GROUP_ID_BYTES_MAX);
    for (size_t at = 0; at < bytes;) {
        bool is_valid;
        size_t length = stele_utf8_next((const uint8_t *)id + at, bytes - at, &is_valid);
        if (!is_valid)
            return stele_error_set(error, err, "the %s is not valid UTF-8 at byte %zu; use UTF-8 text", what, at);
        at += length;
    }
    return STELE_OK;
}

void stele_coord_respond(struct stele_groups *groups, const struct stele_error *error, enum stele_err *out_err,
                         const char **out_message)
{
    *out_err = error->err;
    *out_message = error->err == STELE_OK ? "" : stele_coord_response_text(groups, error->text);
}

bool stele_coord_begin(struct stele_groups *groups, struct stele_group_step *step)
{
    STELE_ASSERT(groups->is_loaded);
    groups->step = step;
    groups->step_work = groups->response_bytes = 0;
    groups->now_ms = step->now_ms;
    step->wait_offset = 0;
    groups->has_notes |= !step->has_old_nodes;
    if (!coord_has_failed(groups) && step->topics.version != groups->topics_version)
        stele_coord_topics_update(groups);
    return !coord_has_failed(groups);
}

enum stele_err stele_coord_end(struct stele_groups *groups, int64_t wait_offset)
{
    groups->step->wait_offset = wait_offset;
    groups->step = NULL;
    stele_arena_deinit(&groups->scratch);
    stele_arena_deinit(&groups->lost);
    groups->lost_arena = NULL;
    return groups->failure;
}

static void on_timer(struct stele_timer *fired)
{
    struct coord_timer *timer = STELE_CONTAINER_OF(fired, struct coord_timer, timer);
    stele_list_push(&timer->groups->due, &timer->due_link);
}

void stele_coord_timer_init(struct stele_groups *groups, struct coord_group *group, struct coord_timer *timer,
                            void (*expire)(struct stele_groups *groups, struct coord_timer *timer))
{
    stele_timer_init(&timer->timer, on_timer);
    stele_list_init(&timer->due_link);
    timer->groups = groups;
    timer->group = group;
    timer->expire = expire;
}

void stele_coord_timer_set(struct coord_timer *timer, int64_t deadline_ms)
{
    struct stele_groups *groups = timer->groups;
    stele_list_remove(&timer->due_link);
    if (deadline_ms == INT64_MAX) {
        if (groups->wheel != NULL)
            stele_timer_cancel(groups->wheel, &timer->timer);
        return;
    }
    if (groups->wheel == NULL)
        groups->wheel = stele_timing_wheel_new(groups->mem, 1, WHEEL_SLOTS, groups->now_ms);
    if (groups->wheel == NULL || stele_timer_arm(groups->wheel, &timer->timer, deadline_ms) != STELE_OK)
        groups->failure = STELE_NO_MEMORY;
}
