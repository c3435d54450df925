#include "cli/common/time_mistakes.h"

#include "cli/common/format.h"
#include "cli/common/options.h"
#include "host/system/clock.h"

/* Round numbers that stand for "the end", such as 1000000000 and 2147483647, are outside these bounds. */
#define EARLIEST_S INT64_C(1104537600)
#define YEAR_S INT64_C(31536000)

struct stele_time_guess stele_time_guess(int64_t number, int64_t now_ms)
{
    static const char *const units[] = {"seconds", "milliseconds", "microseconds", "nanoseconds"};
    int64_t per_second = 1;
    for (size_t i = 0; i < STELE_ARRAY_LEN(units); i++, per_second *= 1000) {
        if (number / per_second >= EARLIEST_S && number / per_second <= now_ms / 1000 + YEAR_S)
            return (struct stele_time_guess){units[i], i == 0 ? number * 1000 : number / (per_second / 1000)};
    }
    return (struct stele_time_guess){.unit = NULL, .time_ms = number};
}

int stele_time_check_unit(const struct stele_cli *cli, const char *option, int64_t time_ms, bool changes_data)
{
    const struct stele_time_guess guess = stele_time_guess(time_ms, stele_clock_wall_ms());
    char meant[STELE_FORMAT_BYTES];
    if (guess.time_ms == time_ms)
        return STELE_CLI_DONE;
    stele_format_time(guess.time_ms, meant);
    const int status = changes_data ? STELE_CLI_USAGE : STELE_CLI_DONE;
    (void)stele_cli_fail(cli, status, "%s%s: %lld looks like %s, but times are in milliseconds; for %s, write @%lld",
                         changes_data ? "" : "warning: ", option, (long long)time_ms, guess.unit, meant,
                         (long long)guess.time_ms);
    return status;
}

/* Of the partitions that respond; -1: none does, which the command reports itself. */
static int64_t highest_end(struct stele_client *client, const char *topic)
{
    struct stele_offsets *ends = NULL;
    int64_t highest = -1;
    if (stele_topic_offsets(client, topic, STELE_OFFSET_LATEST, &ends).code != 0)
        return -1;
    for (size_t i = 0; i < ends->partition_count; i++) {
        if (ends->partitions[i]->code == 0)
            highest = stele_max_i64(highest, ends->partitions[i]->offset);
    }
    stele_offsets_free(ends);
    return highest;
}

int stele_time_check_place(const struct stele_cli *cli, struct stele_client *client, const char *topic,
                           const char *option, const struct stele_cli_place *place, bool changes_data)
{
    char meant[STELE_FORMAT_BYTES];
    if (!place->is_there || place->is_from_end)
        return STELE_CLI_DONE;
    if (!place->is_offset)
        return place->is_epoch_time ? stele_time_check_unit(cli, option, place->value, changes_data) : STELE_CLI_DONE;
    const struct stele_time_guess guess = stele_time_guess(place->value, stele_clock_wall_ms());
    const int64_t end = guess.unit != NULL ? highest_end(client, topic) : -1;
    if (end < 0 || end >= place->value / 2)
        return STELE_CLI_DONE;
    stele_format_time(guess.time_ms, meant);
    return stele_cli_fail(cli, STELE_CLI_FAILED,
                          "%s %lld is an offset, but topic '%s' ends at offset %lld; for the time %s, write @%lld "
                          "(@MILLISECONDS)",
                          option, (long long)place->value, topic, (long long)end, meant, (long long)guess.time_ms);
}
