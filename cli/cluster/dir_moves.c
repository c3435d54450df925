#include "cli/cluster/dir_moves.h"

#include "base/plural.h"
#include "cli/common/progress.h"
#include "client/core/client_internal.h"

#include <stdlib.h>
#include <string.h>

enum { POLL_MS = 500, CREATION_TRIES = 100, CREATION_WAIT_MS = 100 };

static bool is_same_path(const char *a, const char *b)
{
    size_t bytes = strlen(a), other = strlen(b);
    while (bytes > 1 && a[bytes - 1] == '/')
        bytes--;
    while (other > 1 && b[other - 1] == '/')
        other--;
    return bytes == other && memcmp(a, b, bytes) == 0;
}

enum where { IS_THERE, IS_MOVING, IS_ELSEWHERE };

static enum where look_for(const struct stele_placed_replicas *placed, const struct stele_replica_move *move)
{
    enum where where = IS_ELSEWHERE;
    for (size_t i = 0; i < placed->replica_count; i++) {
        const struct stele_placed_replica *replica = placed->replicas[i];
        if (strcmp(replica->topic, move->topic) != 0 || replica->partition != move->partition)
            continue;
        if (replica->is_future)
            return IS_MOVING;
        where = is_same_path(replica->directory, move->directory) ? IS_THERE : where;
    }
    return where;
}

static int count_moving(const struct stele_cli *cli, const struct stele_placed_replicas *placed,
                        const struct stele_replica_move *moves, size_t count, int *out_moving)
{
    int status = STELE_CLI_DONE;
    *out_moving = 0;
    for (size_t i = 0; i < count; i++) {
        enum where where = look_for(placed, &moves[i]);
        *out_moving += where == IS_MOVING;
        if (where == IS_ELSEWHERE)
            status = stele_cli_fail(cli, STELE_CLI_FAILED, "%s/%d: the move has stopped; see the node's log",
                                    moves[i].topic, moves[i].partition);
    }
    return status;
}

int stele_dir_moves_wait(const struct stele_cli *cli, struct stele_client *client, int32_t node_id,
                         const struct stele_replica_move *moves, size_t count)
{
    const char *names[STELE_CLI_LIST_MAX + 1] = {NULL};
    struct stele_progress progress;
    int status = STELE_CLI_DONE, left = 1;
    for (size_t i = 0; i < count && count <= STELE_CLI_LIST_MAX; i++) /* no names: all topics */
        names[i] = moves[i].topic;
    stele_progress_init(&progress);
    while (status == STELE_CLI_DONE && left > 0) {
        struct stele_placed_replicas *placed = NULL;
        struct stele_result result = stele_replicas_describe(client, node_id, names, &placed);
        stele_progress_wipe(&progress);
        status = stele_cli_report(cli, &result);
        left = 0;
        if (status == STELE_CLI_DONE)
            status = count_moving(cli, placed, moves, count, &left);
        stele_placed_replicas_free(placed);
        if (left > 0 && stele_progress_is_due(&progress))
            stele_progress_show(&progress, "moving %d of %lld replica%s", left, STELE_COUNTED(count));
        if (left > 0)
            (void)stele_client_poll(client, POLL_MS);
    }
    stele_progress_end(&progress);
    return status;
}

/* Repeating a move that is under way or complete changes nothing. */
static int start_moves(const struct stele_cli *cli, struct stele_client *client, int32_t node_id,
                       const struct stele_replica_move *moves, size_t count)
{
    int status = STELE_CLI_DONE;
    bool is_early = true;
    for (int tries = 1; is_early; tries++) {
        struct stele_partition_results *outcomes = NULL;
        const struct stele_result result = stele_replicas_move(client, node_id, moves, count, &outcomes);
        if (result.code != 0)
            return stele_cli_fail(cli, stele_cli_exit_of(result.code), "the log_dirs of node %d were not applied: %s",
                                  (int)node_id, result.text);
        is_early = false;
        for (size_t i = 0; i < outcomes->outcome_count && tries < CREATION_TRIES; i++)
            is_early = is_early || outcomes->outcomes[i]->code == STELE_REPLICA_NOT_AVAILABLE;
        for (size_t i = 0; i < outcomes->outcome_count && !is_early; i++) {
            const struct stele_partition_result *outcome = outcomes->outcomes[i];
            if (outcome->code != 0)
                status = stele_cli_fail(cli, stele_cli_exit_of(outcome->code),
                                        "%s/%d is reassigned, but not moved to its log directory on node %d: %s",
                                        outcome->topic, outcome->partition, (int)node_id, outcome->text);
        }
        stele_partition_results_free(outcomes);
        for (const int64_t end_ms = stele_client__now_ms(client) + CREATION_WAIT_MS;
             is_early && stele_client__now_ms(client) < end_ms;)
            (void)stele_client_poll(client, CREATION_WAIT_MS);
    }
    return status;
}

/* The lowest id above `after` of a node for which the plan names a directory; -1: there is none. */
static int32_t next_node(const struct stele_plan_file *plan, int32_t after)
{
    int32_t next = -1;
    for (const struct stele_plan_entry *entry = plan->entries; entry < plan->entries + plan->count; entry++) {
        for (size_t i = 0; i < entry->replica_count; i++) {
            if (entry->directories[i] != NULL && entry->replicas[i] > after && (next < 0 || entry->replicas[i] < next))
                next = entry->replicas[i];
        }
    }
    return next;
}

typedef int node_action(const struct stele_cli *cli, struct stele_client *client, int32_t node_id,
                        const struct stele_replica_move *moves, size_t count);

static int for_each_node(const struct stele_cli *cli, struct stele_client *client, const struct stele_plan_file *plan,
                         node_action *action)
{
    int status = STELE_CLI_DONE;
    struct stele_replica_move *moves = calloc(plan->count, sizeof(*moves));
    if (moves == NULL)
        return stele_cli_fail(cli, STELE_CLI_FAILED, "out of memory");
    for (int32_t node_id = next_node(plan, -1); node_id >= 0; node_id = next_node(plan, node_id)) {
        size_t count = 0;
        for (const struct stele_plan_entry *entry = plan->entries; entry < plan->entries + plan->count; entry++) {
            size_t at = 0;
            while (at < entry->replica_count && entry->replicas[at] != node_id)
                at++;
            if (at < entry->replica_count && entry->directories[at] != NULL)
                moves[count++] =
                    (struct stele_replica_move){entry->name.topic, entry->name.partition, entry->directories[at]};
        }
        const int node_status = action(cli, client, node_id, moves, count);
        status = status != STELE_CLI_DONE ? status : node_status;
    }
    free(moves);
    return status;
}

int stele_dir_moves_start_plan(const struct stele_cli *cli, struct stele_client *client,
                               const struct stele_plan_file *plan)
{
    return for_each_node(cli, client, plan, start_moves);
}

int stele_dir_moves_wait_for_plan(const struct stele_cli *cli, struct stele_client *client,
                                  const struct stele_plan_file *plan)
{
    return for_each_node(cli, client, plan, stele_dir_moves_wait);
}
