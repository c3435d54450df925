#include "cli/cluster/replica_moves.h"

#include "base/check.h"
#include "base/err.h"
#include "cli/cluster/move_throttle.h"
#include "cli/cluster/move_watch.h"
#include "cli/common/format.h"
#include "cli/common/progress.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

/* A node that answers may not have applied a reassignment yet. After this many looks, somebody else has replaced it. */
enum { LOOK_MS = 100, STALE_LOOKS_MAX = 300, LOOKS_PER_LINE = 100 };

static volatile sig_atomic_t is_interrupted;

struct run {
    const struct stele_cli *cli;
    struct stele_client *client;
    const struct stele_replica_moves *moves;
    size_t first, count; /* the current batch */
    bool is_done[STELE_CLI_LIST_MAX];
    size_t done_count;
    int64_t done_bytes, total_bytes;
    struct stele_progress progress;
    struct stele_move_watch watch;
};

static void interrupt(int number)
{
    (void)number;
    is_interrupted = 1;
}

/* NULL if the topic has been deleted. */
static const struct stele_partition_description *find(const struct stele_topic_descriptions *topics,
                                                      const struct stele_partition_wish *target)
{
    for (size_t i = 0; i < topics->topic_count; i++) {
        const struct stele_topic_description *topic = topics->topics[i];
        if (strcmp(topic->name, target->topic) == 0 && (size_t)target->partition < topic->partition_count)
            return topic->partitions[target->partition];
    }
    return NULL;
}

/* Notes what has finished. *out_stale is a partition that neither moves nor has its target replicas, or NULL. */
static int look(struct run *run, const struct stele_partition_wish **out_stale)
{
    const struct stele_partition_wish *targets = run->moves->targets + run->first;
    const char *names[STELE_CLI_LIST_MAX + 1] = {NULL};
    struct stele_topic_descriptions *topics = NULL;
    for (size_t i = 0, count = 0; i < run->count; i++) {
        if (count == 0 || strcmp(names[count - 1], targets[i].topic) != 0)
            names[count++] = targets[i].topic;
    }
    const struct stele_result result = stele_topic_describe(run->client, names, &topics);
    *out_stale = NULL;
    for (size_t i = 0; i < run->count && result.code == 0; i++) {
        const struct stele_partition_description *now = find(topics, &targets[i]);
        if (run->is_done[i] || (now != NULL && now->adding_count + now->removing_count > 0))
            continue;
        if (now != NULL && (now->replica_count != targets[i].replica_count ||
                            memcmp(now->replicas, targets[i].replicas, now->replica_count * sizeof(int32_t)) != 0)) {
            *out_stale = &targets[i];
            continue;
        }
        run->is_done[i] = true;
        run->done_count++;
        run->done_bytes += run->moves->bytes[run->first + i];
    }
    if (result.code == 0)
        stele_move_watch_check(&run->watch, run->client, topics, &run->progress);
    stele_topic_descriptions_free(topics);
    if (result.code != 0)
        stele_progress_wipe(&run->progress);
    return stele_cli_report(run->cli, &result);
}

/* A terminal gets one line that changes; a log gets a line when `is_due`. */
static void show_progress(struct run *run, bool is_due)
{
    char done[STELE_FORMAT_BYTES], total[STELE_FORMAT_BYTES], text[200];
    stele_format_size(run->done_bytes, done);
    stele_format_size(run->total_bytes, total);
    (void)snprintf(text, sizeof(text), "reassigned %zu of %zu partitions, %s of %s", run->done_count, run->moves->count,
                   done, total);
    if (!run->progress.is_on && is_due)
        (void)fprintf(stderr, "%s\n", text);
    else if (stele_progress_is_due(&run->progress))
        stele_progress_show(&run->progress, "%s", text);
}

static int wait_for_batch(struct run *run)
{
    for (int looks = 1, stale_looks = 0; !is_interrupted; looks++) {
        const struct stele_partition_wish *stale = NULL;
        const int status = look(run, &stale);
        const bool is_done = run->done_count == run->first + run->count;
        if (status == STELE_CLI_DONE)
            show_progress(run, is_done || looks % LOOKS_PER_LINE == 0);
        if (status != STELE_CLI_DONE || is_done)
            return status;
        stale_looks = stale != NULL ? stale_looks + 1 : 0;
        if (stale_looks > STALE_LOOKS_MAX) {
            stele_progress_wipe(&run->progress);
            return stele_cli_fail(run->cli, STELE_CLI_FAILED,
                                  "the reassignment of %s/%d was cancelled or replaced; run the command again",
                                  stale->topic, (int)stale->partition);
        }
        (void)stele_client_poll(run->client, LOOK_MS);
    }
    return STELE_CLI_DONE;
}

/* `harmless` is a code that is not reported. */
static int reassign(struct run *run, const struct stele_partition_wish *targets, size_t count, int harmless)
{
    struct stele_partition_results *results = NULL;
    const struct stele_result result = stele_partitions_reassign(run->client, targets, count, &results);
    stele_progress_wipe(&run->progress);
    int status = stele_cli_report_controlled(run->cli, &result);
    for (size_t i = 0; result.code == 0 && i < results->outcome_count; i++) {
        const struct stele_partition_result *it = results->outcomes[i];
        if (it->code != 0 && it->code != harmless)
            status = stele_cli_fail(run->cli, stele_cli_exit_of(it->code), "%s/%d: %s", it->topic, (int)it->partition,
                                    it->text);
    }
    stele_partition_results_free(results);
    return status;
}

/* Without it, the unfinished reassignments would continue at full speed once the throttle is removed. */
static void cancel_batch(struct run *run)
{
    struct stele_partition_wish targets[STELE_CLI_LIST_MAX];
    for (size_t i = 0; i < run->count; i++) {
        targets[i] = run->moves->targets[run->first + i];
        targets[i].replicas = NULL;
        targets[i].replica_count = 0;
    }
    (void)reassign(run, targets, run->count, STELE_NO_REASSIGNMENT_IN_PROGRESS);
}

/* A failure leaves a valid leader, and the controller prefers the first replica by itself later. */
static void elect_preferred(const struct run *run)
{
    struct stele_partition_choice choices[STELE_CLI_LIST_MAX];
    struct stele_partition_results *results = NULL;
    for (size_t i = 0; i < run->count; i++) {
        const struct stele_partition_wish *target = &run->moves->targets[run->first + i];
        choices[i] = (struct stele_partition_choice){.topic = target->topic, .partition = target->partition};
    }
    (void)stele_partitions_elect(run->client, false, choices, run->count, &results);
    stele_partition_results_free(results);
}

static int run_batch(struct run *run)
{
    const struct stele_replica_moves *moves = run->moves;
    const struct stele_partition_wish *targets = moves->targets + run->first;
    struct stele_move_throttle throttle = {.topic_count = 0};
    int status = STELE_CLI_DONE;
    stele_progress_wipe(&run->progress);
    if (moves->bytes_per_second > 0)
        status =
            stele_move_throttle_begin(run->cli, run->client, moves->bytes_per_second, targets, run->count, &throttle);
    if (status != STELE_CLI_DONE)
        return status;
    memset(run->is_done, 0, sizeof(run->is_done));
    status = reassign(run, targets, run->count, 0);
    if (status == STELE_CLI_DONE)
        status = wait_for_batch(run);
    if (run->done_count < run->first + run->count)
        cancel_batch(run);
    else
        elect_preferred(run);
    const int removed = stele_move_throttle_end(run->cli, run->client, &throttle);
    return status != STELE_CLI_DONE ? status : removed;
}

int stele_replica_moves_run(const struct stele_cli *cli, struct stele_client *client,
                            const struct stele_replica_moves *moves)
{
    /* A second signal ends the process. */
    const struct sigaction action = {.sa_handler = interrupt, .sa_flags = (int)SA_RESETHAND};
    struct sigaction old_int, old_term, old_hangup;
    struct run run = {.cli = cli, .client = client, .moves = moves};
    int status = moves->bytes_per_second > 0 && moves->count > 0
                     ? stele_move_throttle_check(cli, client, moves->targets, moves->count)
                     : STELE_CLI_DONE;
    for (size_t i = 0; i < moves->count; i++)
        run.total_bytes += moves->bytes[i];
    (void)sigaction(SIGINT, &action, &old_int);
    (void)sigaction(SIGTERM, &action, &old_term);
    if (sigaction(SIGHUP, NULL, &old_hangup) == 0 && old_hangup.sa_handler != SIG_IGN)     /* nohup */
        (void)sigaction(SIGHUP, &(const struct sigaction){.sa_handler = interrupt}, NULL); /* it often comes twice */
    stele_progress_init(&run.progress);
    for (; run.first < moves->count && status == STELE_CLI_DONE && !is_interrupted; run.first += run.count) {
        run.count = stele_min_size(moves->batch, moves->count - run.first);
        status = run_batch(&run);
    }
    stele_progress_end(&run.progress);
    (void)sigaction(SIGINT, &old_int, NULL);
    (void)sigaction(SIGTERM, &old_term, NULL);
    (void)sigaction(SIGHUP, &old_hangup, NULL);
    if (status == STELE_CLI_DONE && is_interrupted)
        return stele_cli_fail(cli, STELE_CLI_FAILED,
                              "interrupted after %zu of %zu partitions; run the command again to continue",
                              run.done_count, moves->count);
    return status;
}
