/* Enumerates damage to the files of one replica: each file and each pair of files is removed, shortened, older or has a
 * flipped bit; in a plain, a compacted and a transactional log; after a clean stop, a kill and a power loss; with and
 * without a full disk. Each case runs in a fork of the cluster, so an assertion fails only that case. */
#include "cluster-tests/sim/log/damage.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { FILTERS_MAX = 8, NAME_BYTES = 256, SETUPS = (int)DAMAGE_KIND_COUNT * DAMAGE_STOP_COUNT * 2 };
enum { CASE_INTACT = 0, CASE_FAILED = 1, CASE_REPAIRED = 10 }; /* exit codes */

static const char usage[] =
    "usage: sim_log_damage [--singles] [--share N] [--every-byte] [--results] [--verbose] [TEXT...]\n"
    "Runs the cases whose names contain every TEXT.\n"
    "  --singles     no pairs of files\n"
    "  --share N     run a pair, or a further position in one file, in every Nth of the 18 setups (default 1)\n"
    "  --every-byte  flip each byte of each file in turn\n"
    "  --results     print the result of each case, to compare two builds\n"
    "  --verbose     print each case, and what the nodes log\n";

struct options {
    const char *filters[FILTERS_MAX];
    int filter_count, share;
    bool is_singles, flips_all, prints_results, is_verbose;
};

struct run {
    const struct options *options;
    struct damage_scene scene;
    struct damage_fault faults[DAMAGE_FAULTS_MAX];
    bool has_failed[DAMAGE_FAULTS_MAX]; /* alone */
    int fault_count;
    int setup; /* below SETUPS; the disk is full in the odd ones */
    char name[NAME_BYTES];
    int intact, repaired, failed;
};

static void failed(void *arg, const char *text)
{
    fprintf(stderr, "FAIL %s: %s\n", ((const struct run *)arg)->name, text);
    _exit(CASE_FAILED);
}

static void name_case(struct run *run, const struct damage_fault *const *faults, int count)
{
    static const char *const kinds[] = {"plain", "compacted", "transactional"};
    static const char *const stops[] = {"clean-stop", "kill", "power-loss"};
    static const char *const hows[] = {"removed", "shortened", "older", "flipped"};
    int used = snprintf(run->name, sizeof(run->name), "%s %s %s", kinds[run->setup / 2 / DAMAGE_STOP_COUNT],
                        stops[run->setup / 2 % DAMAGE_STOP_COUNT], run->setup % 2 == 1 ? "full" : "room");
    for (int i = 0; i < count; i++) {
        const char *name = strrchr(faults[i]->path, '/') + 1;
        while (name[0] == '0' && name[1] != '.')
            name++;
        used += snprintf(run->name + used, sizeof(run->name) - (size_t)used, " %s:%s@%lld^%d", name,
                         hows[faults[i]->how], (long long)faults[i]->pos, faults[i]->mask);
    }
}

static bool is_chosen(const struct run *run)
{
    for (int i = 0; i < run->options->filter_count; i++) {
        if (strstr(run->name, run->options->filters[i]) == NULL)
            return false;
    }
    return true;
}

/* The child's exit code, or -1 if a signal ended it. */
static int await_child(pid_t child)
{
    int status = 0;
    if (child < 0 || waitpid(child, &status, 0) != child) {
        perror("sim_log_damage");
        exit(2);
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

static int play_case(struct run *run, const struct damage_fault *const *faults, int count)
{
    cluster.world.is_verbose = run->options->is_verbose;
    sim_world_log(&cluster.world, "CASE %s", run->name);
    for (int i = 0; i < count; i++)
        damage_apply(&run->scene, faults[i]);
    const bool is_reported = damage_check(&run->scene, run->setup % 2 == 1);
    if (is_reported && !damage_may_be_reported(faults, count))
        failed(run, "the replica reports damage although its log is intact");
    return is_reported ? CASE_REPAIRED : CASE_INTACT;
}

/* False if it fails. */
static bool run_case(struct run *run, const struct damage_fault *const *faults, int count)
{
    name_case(run, faults, count);
    if (!is_chosen(run))
        return true;
    const pid_t child = fork();
    if (child == 0)
        _exit(play_case(run, faults, count));
    const int code = await_child(child);
    const bool has_passed = code == CASE_INTACT || code == CASE_REPAIRED;
    if (!has_passed && code != CASE_FAILED)
        fprintf(stderr, "FAIL %s: the process crashed\n", run->name);
    if (run->options->prints_results)
        printf("%s: %s\n", run->name, !has_passed ? "failed" : code == CASE_INTACT ? "intact" : "repaired");
    run->intact += code == CASE_INTACT;
    run->repaired += code == CASE_REPAIRED;
    run->failed += !has_passed;
    return has_passed;
}

static bool is_due(const struct run *run, int number)
{
    return (number + run->setup) % run->options->share == 0;
}

/* A fault that fails alone is not paired, which keeps the list of failures short. */
static void run_cases(struct run *run)
{
    const struct damage_fault *all = run->faults;
    if (!run_case(run, NULL, 0))
        return;
    for (int i = 0; i < run->fault_count; i++) {
        const struct damage_fault *single = &all[i];
        run->has_failed[i] = (single->is_paired || is_due(run, i)) && !run_case(run, &single, 1);
    }
    for (int i = 0, number = 0; i < run->fault_count && !run->options->is_singles; i++) {
        for (int k = i + 1; k < run->fault_count && all[i].is_paired; k++) {
            const struct damage_fault *pair[] = {&all[i], &all[k]};
            if (all[k].is_paired && strcmp(all[i].path, all[k].path) != 0 && is_due(run, number++) &&
                !run->has_failed[i] && !run->has_failed[k])
                (void)run_case(run, pair, 2);
        }
    }
}

/* Runs two setups, which differ in whether the disk is full. */
static int run_history(const struct options *options, int first_setup)
{
    static struct run run;
    run.options = options;
    damage_play_history(&run.scene, (enum damage_kind)(first_setup / 2 / DAMAGE_STOP_COUNT),
                        (enum damage_stop)(first_setup / 2 % DAMAGE_STOP_COUNT));
    run.fault_count = damage_list_faults(&run.scene, options->flips_all, run.faults);
    cluster.world.failed = failed;
    cluster.world.arg = &run;
    bool has_failed = false;
    for (run.setup = first_setup; run.setup < first_setup + 2; run.setup++) {
        run.intact = run.repaired = run.failed = 0;
        run_cases(&run);
        name_case(&run, NULL, 0);
        if (run.intact + run.repaired + run.failed > 0)
            printf("%s: %d intact, %d repaired, %d failed\n", run.name, run.intact, run.repaired, run.failed);
        has_failed = has_failed || run.failed > 0;
    }
    return has_failed ? CASE_FAILED : 0;
}

static bool parse(int argc, char **argv, struct options *options)
{
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--singles") == 0)
            options->is_singles = true;
        else if (strcmp(argv[i], "--every-byte") == 0)
            options->flips_all = true;
        else if (strcmp(argv[i], "--results") == 0)
            options->prints_results = true;
        else if (strcmp(argv[i], "--verbose") == 0)
            options->is_verbose = true;
        else if (strcmp(argv[i], "--share") == 0 && i + 1 < argc)
            options->share = (int)strtol(argv[++i], NULL, 10);
        else if (argv[i][0] != '-' && options->filter_count < FILTERS_MAX)
            options->filters[options->filter_count++] = argv[i];
        else
            return false;
    }
    return options->share >= 1;
}

int main(int argc, char **argv)
{
    struct options options = {.share = 1};
    int result = 0;
    if (!parse(argc, argv, &options)) {
        fputs(usage, stderr);
        return 2;
    }
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    for (int setup = 0; setup < SETUPS; setup += 2) {
        const pid_t child = fork();
        if (child == 0)
            _exit(run_history(&options, setup));
        result |= await_child(child) != 0;
    }
    return result;
}
