/* Wraps the consumers' `next` calls for test_pauses.py, through the linker's --wrap.
 *
 * A call that follows a successful one first prints "paused", and waits for a byte or the end of standard input.
 * Until AWAITED_RECORDS calls have succeeded, the timeout is ten minutes, so only a record or a wake-up ends a call. */
#include <stele.h>

#include <stdio.h>
#include <stdlib.h>

static long successes;
static bool is_pause_due;

/* Returns the timeout to use. */
static int before(int wait_ms)
{
    const char *awaited = getenv("AWAITED_RECORDS");
    if (is_pause_due) {
        fputs("paused\n", stderr);
        (void)getchar();
    }
    return awaited != NULL && successes < strtol(awaited, NULL, 10) ? 600000 : wait_ms;
}

static struct stele_result after(struct stele_result result)
{
    is_pause_due = result.code == STELE_ERR_OK;
    successes += is_pause_due;
    return result;
}

#define WRAP(name, parameters, ...)                                                                                    \
    __typeof__(name) __real_##name, __wrap_##name;                                                                     \
    struct stele_result __wrap_##name parameters {                                                                     \
        return after(__real_##name(consumer, before(wait_ms), __VA_ARGS__));                                           \
    }

WRAP(stele_consumer_next, (struct stele_consumer * consumer, int wait_ms, struct stele_record_view *out), out)
WRAP(stele_group_consumer_next,
     (struct stele_group_consumer * consumer, int wait_ms, struct stele_record_view *out, const char **out_topic), out,
     out_topic)
WRAP(stele_group_consumer_next_batch,
     (struct stele_group_consumer * consumer, int wait_ms, size_t count, struct stele_record_list **out), count, out)
WRAP(stele_share_consumer_next,
     (struct stele_share_consumer * consumer, int wait_ms, const struct stele_share_record **out), out)
