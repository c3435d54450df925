#include "cli/cluster/replica_moves.h"

#include "base/check.h"
#include "base/err.h"
#include "base/plural.h"
#include "cli/cluster/cordon.h"
#include "cli/cluster/move_check.h"
#include "cli/cluster/move_throttle.h"
#include "cli/cluster/move_watch.h"
#include "cli/common/format.h"
#include "cli/common/progress.h"
#include "host/system/clock.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

enum { LOOK_MS = 100, LOOKS_PER_LINE = 100 };

static volatile sig_atomic_t is_interrupted;

/* Some moves of the current batch. */
struct selection {
    struct stele_partition_wish wishes[STELE_CLI_LIST_MAX];
    struct stele_partition_expectation expectations[STELE_CLI_LIST_MAX];
    size_t places[STELE_CLI_LIST_MAX]; /* in the batch */
    size_t count;
};

struct run {
    const struct stele_cli *cli;
    struct stele_client *client;
    const struct stele_layout *layout;
    struct stele_replica_moves *moves;
    size_t first, count; /* the current batch */
    struct stele_move_trace traces[STELE_CLI_LIST_MAX];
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

static struct selection select_moves(const struct run *run, enum stele_move_stage stage)
{
    struct selection selection = {.count = 0};
    for (size_t i = 0; i < run->count; i++) {
        if (run->traces[i].stage != stage)
            continue;
        selection.wishes[selection.count] = run->layout->targets[run->first + i];
        selection.expectations[selection.count] = run->layout->expectations[run->first + i];
        selection.places[selection.count++] = i;
    }
    return selection;
}

static void skip(struct run *run, size_t place, enum stele_move_stage stage, const char *reason)
{
    const struct stele_partition_wish *wish = &run->layout->targets[run->first + place];
    struct stele_document *document = run->moves->document;
    cJSON *row = stele_document_row(document, cJSON_GetObjectItemCaseSensitive(document->root, "skipped"));
    stele_document_text(document, row, "topic", wish->topic);
    stele_document_number(document, row, "partition", wish->partition);
    stele_document_text(document, row, "reason", reason);
    run->traces[place].stage = stage;
    run->moves->skipped_count++;
    run->moves->overruled_count += stage == STELE_MOVE_OVERRULED;
    stele_progress_wipe(&run->progress);
    (void)stele_cli_fail(run->cli, STELE_CLI_FAILED, "warning: skipped %s/%d: %s", wish->topic, (int)wish->partition,
                         reason);
}

static struct stele_result describe_batch(const struct run *run, struct stele_topic_descriptions **out_topics)
{
    const struct stele_partition_wish *targets = run->layout->targets + run->first;
    const char *names[STELE_CLI_LIST_MAX + 1] = {NULL};
    for (size_t i = 0, count = 0; i < run->count; i++) {
        if (count == 0 || strcmp(names[count - 1], targets[i].topic) != 0)
            names[count++] = targets[i].topic;
    }
    return stele_topic_describe(run->client, names, out_topics);
}

int stele_replica_moves_check_cordons(const struct stele_cli *cli, const struct stele_replica_moves *moves,
                                      const struct stele_cluster_description *cluster)
{
    for (size_t i = 0; i < cluster->member_count; i++) {
        for (size_t k = 0; k < moves->cordoned_count && !cluster->members[i]->is_cordoned; k++) {
            if (cluster->members[i]->node_id == moves->cordoned_ids[k])
                return stele_cli_uncordoned(cli, moves->cordoned_ids[k]);
        }
    }
    return STELE_CLI_DONE;
}

/* A controller of release 0.5 ignores the expectations, and no controller knows what the plan assumed of the nodes. */
static int skip_outdated(struct run *run)
{
    const struct selection open = select_moves(run, STELE_MOVE_RUNS);
    struct stele_cluster_description *cluster = NULL;
    struct stele_topic_descriptions *topics = NULL;
    struct stele_result result = stele_cluster_describe(run->client, false, &cluster);
    if (result.code == 0)
        result = describe_batch(run, &topics);
    const int status = result.code == 0 ? stele_replica_moves_check_cordons(run->cli, run->moves, cluster)
                                        : stele_cli_report_controlled(run->cli, &result);
    for (size_t i = 0; i < open.count && result.code == 0 && status == STELE_CLI_DONE; i++) {
        char text[STELE_MOVE_REASON_BYTES];
        const char *reason = stele_move_partition_change(topics, &open.wishes[i], &open.expectations[i]);
        if (reason == NULL &&
            stele_move_node_change(run->layout->cluster, cluster, &open.wishes[i], &open.expectations[i], text))
            reason = text;
        if (reason != NULL)
            skip(run, open.places[i], STELE_MOVE_OUTDATED, reason);
    }
    stele_topic_descriptions_free(topics);
    stele_cluster_description_free(cluster);
    return status;
}

/* Notes what has ended. */
static int look(struct run *run)
{
    const struct selection open = select_moves(run, STELE_MOVE_RUNS);
    struct stele_topic_descriptions *topics = NULL;
    const struct stele_result result = describe_batch(run, &topics);
    for (size_t i = 0; i < open.count && result.code == 0; i++) {
        struct stele_move_trace *trace = &run->traces[open.places[i]];
        stele_move_follow(trace, topics, &open.wishes[i], stele_clock_mono_us());
        if (trace->stage == STELE_MOVE_DONE) {
            run->done_count++;
            run->done_bytes += run->layout->bytes[run->first + open.places[i]];
        } else if (trace->stage != STELE_MOVE_RUNS) {
            skip(run, open.places[i], trace->stage, trace->reason);
        }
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
    (void)snprintf(text, sizeof(text), "reassigned %zu of %lld partition%s, %s of %s", run->done_count,
                   STELE_COUNTED(run->layout->move_count), done, total);
    if (!run->progress.is_on && is_due)
        (void)fprintf(stderr, "%s\n", text);
    else if (stele_progress_is_due(&run->progress))
        stele_progress_show(&run->progress, "%s", text);
}

static bool has_batch_ended(const struct run *run)
{
    return run->done_count + run->moves->skipped_count == run->first + run->count;
}

static int wait_for_batch(struct run *run)
{
    for (int looks = 1; !is_interrupted; looks++) {
        const int status = look(run);
        if (status == STELE_CLI_DONE)
            show_progress(run, has_batch_ended(run) || looks % LOOKS_PER_LINE == 0);
        if (status != STELE_CLI_DONE || has_batch_ended(run))
            return status;
        (void)stele_client_poll(run->client, LOOK_MS);
    }
    return STELE_CLI_DONE;
}

static int take_refusal(struct run *run, const struct selection *sent, const struct stele_partition_result *refusal)
{
    const bool is_outdated =
        refusal->code == STELE_INVALID_UPDATE_VERSION || refusal->code == STELE_UNKNOWN_TOPIC_OR_PARTITION;
    if (sent->wishes[0].replicas == NULL && (is_outdated || refusal->code == STELE_NO_REASSIGNMENT_IN_PROGRESS))
        return STELE_CLI_DONE; /* there is nothing of ours to cancel */
    for (size_t i = 0; i < sent->count && is_outdated; i++) {
        if (sent->wishes[i].partition == refusal->partition && strcmp(sent->wishes[i].topic, refusal->topic) == 0) {
            skip(run, sent->places[i], STELE_MOVE_OUTDATED, refusal->text);
            return STELE_CLI_DONE;
        }
    }
    return stele_cli_fail(run->cli, stele_cli_exit_of(refusal->code), "%s/%d: %s", refusal->topic,
                          (int)refusal->partition, refusal->text);
}

static int reassign(struct run *run, const struct selection *selection)
{
    struct stele_partition_results *results = NULL;
    if (selection->count == 0)
        return STELE_CLI_DONE;
    const struct stele_result result = stele_partitions_reassign_if(
        run->client, selection->wishes, selection->expectations, selection->count, &results);
    stele_progress_wipe(&run->progress);
    int status = stele_cli_report_controlled(run->cli, &result);
    for (size_t i = 0; result.code == 0 && i < results->outcome_count; i++) {
        const int own =
            results->outcomes[i]->code != 0 ? take_refusal(run, selection, results->outcomes[i]) : STELE_CLI_DONE;
        status = own != STELE_CLI_DONE ? own : status;
    }
    stele_partition_results_free(results);
    return status;
}

/* Without it, the unfinished reassignments would continue at full speed once the throttle is removed. It leaves those
 * of other commands alone. */
static void cancel_batch(struct run *run)
{
    const struct selection open = select_moves(run, STELE_MOVE_RUNS);
    struct selection own = {.count = 0};
    struct stele_topic_descriptions *topics = NULL;
    (void)describe_batch(run, &topics); /* without it, the controller still compares */
    for (size_t i = 0; i < open.count; i++) {
        const struct stele_partition_wish *wish = &open.wishes[i];
        if (topics != NULL && stele_move_partition_change(topics, wish, &open.expectations[i]) != NULL)
            continue;
        own.wishes[own.count] = (struct stele_partition_wish){.topic = wish->topic, .partition = wish->partition};
        own.expectations[own.count++] = (struct stele_partition_expectation){.topic_id = open.expectations[i].topic_id,
                                                                             .replicas = wish->replicas,
                                                                             .replica_count = wish->replica_count};
    }
    stele_topic_descriptions_free(topics);
    (void)reassign(run, &own);
}

/* A failure leaves a valid leader, and the controller prefers the first replica by itself later. */
static void elect_preferred(const struct run *run)
{
    const struct selection done = select_moves(run, STELE_MOVE_DONE);
    struct stele_partition_choice choices[STELE_CLI_LIST_MAX];
    struct stele_partition_results *results = NULL;
    if (done.count == 0)
        return; /* an election without partitions is for all */
    for (size_t i = 0; i < done.count; i++)
        choices[i] = (struct stele_partition_choice){done.wishes[i].topic, done.wishes[i].partition};
    (void)stele_partitions_elect(run->client, false, choices, done.count, &results);
    stele_partition_results_free(results);
}

static int move_batch(struct run *run)
{
    const struct selection open = select_moves(run, STELE_MOVE_RUNS);
    int status = reassign(run, &open);
    if (status == STELE_CLI_DONE)
        status = wait_for_batch(run);
    if (has_batch_ended(run))
        elect_preferred(run);
    else
        cancel_batch(run);
    return status;
}

static int run_batch(struct run *run)
{
    const struct stele_replica_moves *moves = run->moves;
    struct stele_move_throttle throttle;
    for (size_t i = 0; i < run->count; i++) {
        run->traces[i] = (struct stele_move_trace){.stage = STELE_MOVE_RUNS};
        (void)snprintf(run->traces[i].topic_id, sizeof(run->traces[i].topic_id), "%s",
                       run->layout->expectations[run->first + i].topic_id);
    }
    stele_progress_wipe(&run->progress);
    int status = skip_outdated(run);
    if (status != STELE_CLI_DONE || has_batch_ended(run))
        return status;
    if (moves->bytes_per_second == 0)
        return move_batch(run);
    const struct selection open = select_moves(run, STELE_MOVE_RUNS);
    status =
        stele_move_throttle_begin(run->cli, run->client, moves->bytes_per_second, open.wishes, open.count, &throttle);
    if (status != STELE_CLI_DONE)
        return status;
    status = skip_outdated(run); /* again, because the throttle took a request for each topic */
    if (status == STELE_CLI_DONE)
        status = move_batch(run);
    const int removed = stele_move_throttle_end(run->cli, run->client, &throttle);
    return status != STELE_CLI_DONE ? status : removed;
}

int stele_replica_moves_run(const struct stele_cli *cli, struct stele_client *client, const struct stele_layout *layout,
                            struct stele_replica_moves *moves)
{
    /* A second signal ends the process. */
    const struct sigaction action = {.sa_handler = interrupt, .sa_flags = (int)SA_RESETHAND};
    struct sigaction old_int, old_term, old_hangup;
    struct run run = {.cli = cli, .client = client, .layout = layout, .moves = moves};
    const size_t count = layout->move_count;
    int status = moves->bytes_per_second > 0 && count > 0
                     ? stele_move_throttle_check(cli, client, layout->targets, count)
                     : STELE_CLI_DONE;
    moves->skipped_count = moves->overruled_count = 0;
    for (size_t i = 0; i < count; i++)
        run.total_bytes += layout->bytes[i];
    (void)sigaction(SIGINT, &action, &old_int);
    (void)sigaction(SIGTERM, &action, &old_term);
    if (sigaction(SIGHUP, NULL, &old_hangup) == 0 && old_hangup.sa_handler != SIG_IGN)     /* nohup */
        (void)sigaction(SIGHUP, &(const struct sigaction){.sa_handler = interrupt}, NULL); /* it often comes twice */
    stele_progress_init(&run.progress);
    for (; run.first < count && status == STELE_CLI_DONE && !is_interrupted; run.first += run.count) {
        run.count = stele_min_size(moves->batch, count - run.first);
        status = run_batch(&run);
    }
    stele_progress_end(&run.progress);
    (void)sigaction(SIGINT, &old_int, NULL);
    (void)sigaction(SIGTERM, &old_term, NULL);
    (void)sigaction(SIGHUP, &old_hangup, NULL);
    if (status == STELE_CLI_DONE && is_interrupted)
        return stele_cli_fail(cli, STELE_CLI_FAILED,
                              "interrupted after %zu of %lld partition%s; run the command again to continue",
                              run.done_count, STELE_COUNTED(count));
    return status;
}
