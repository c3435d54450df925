/* The command line of the simulator; USAGE below lists the options, and docs/dev/simulator.md explains them.
 *
 * A run is a cluster (cluster_run.h), two clusters with a mirror (--mirror, mirror_run.h), a cluster with a bucket
 * (--tier, tier_run.h) or a single node (--one-node, sim_node.c). Each run of the first three has its own process.
 *
 * Without --seed and --seeds it makes SEEDS runs with --half-strict, --reach-all and --acknowledged ACKNOWLEDGED_MIN.
 * Every AGAIN_EVERY-th seed of a series runs twice, and must give the same hash. With --half-strict, N runs take N / 2
 * seeds, each once without and once with --strict.
 *
 * The exit code is 0 if all runs passed, 1 if one failed, and 2 for a bad option or file. tools/hunt_failures.py reads
 * the exit code and the messages of a single run. */
#include "base/check.h"
#include "cluster-tests/sim/cluster/cluster_config.h"
#include "cluster-tests/sim/cluster/cluster_gray.h"
#include "cluster-tests/sim/cluster/cluster_try.h"
#include "cluster-tests/sim/cluster/fault_filter.h"
#include "cluster-tests/sim/node/sim_node.h"
#include "cluster-tests/sim/runtime/sim_image.h"
#include "replication/guard.h"

#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { SEEDS = 500, JOBS_MAX = 64, AGAIN_EVERY = 20, FAILURES_MAX = 20, SHRINK_SECONDS = 600, ACKNOWLEDGED_MIN = 1000 };

static const char USAGE[] =
    "usage: stele-sim [--seed S] [--seeds N] [--nodes N] [--config FILE] [--strict | --half-strict] [SERIES] [RUN]\n"
    "       stele-sim --seed S [--nodes N] [--config FILE] [--strict] [--script-out FILE] [--shrink [--seconds N]]\n"
    "       stele-sim --script FILE [--seeds N] [--failures N] [--strict] [--shrink [--seconds N]] [RUN]\n"
    "       stele-sim --gray --seed S [--seeds N | --script-out FILE] [SERIES] [RUN]\n"
    "       stele-sim --mirror faults|unclean|collision|purged|deposed|stale|crashes|cleaned|recopied\n"
    "                 --seed S [--seeds N | --faults LIST] [SERIES] [RUN]\n"
    "       stele-sim --tier faults|unclean|mirror|restore|history|clone|rollback --seed S\n"
    "                 [--seeds N | --faults LIST] [SERIES] [RUN]\n"
    "       stele-sim --one-node [--seed S] [--seeds N | --faults LIST] [--jobs N] [--verbose]\n"
    "SERIES: [--jobs N] [--failures N] [--reach-all] [--acknowledged N]\n"
    "RUN:    [--check-determinism], and with one seed or a script [--verbose]\n"
    "LIST:   the numbered faults of one seed to inject, such as 2,5-7,30- or none\n"
#ifdef STELE_MUTATIONS
    "--mutation N, before all other options, switches guard N off (cluster-tests/sim/mutations.txt).\n";
#else
    "This build cannot switch guards off (--mutation N).\n";
#endif

struct wish {
    uint64_t first, seeds;
    int64_t jobs, failures_max;
    int seconds, node_count;
    const char *script, *script_out, *config_path, *mirror, *faults;
    struct cluster_config config;
    int64_t acknowledged_min; /* by half of the seeds; -1: it is not looked at */
    bool is_verbose, shrinks, checks_determinism, must_reach_all, is_strict, is_half_strict, is_gray;
    bool has_bucket; /* `mirror` is a case of --tier */
};

/* Of all jobs, in memory that they share. */
struct sum {
    int64_t next, failures, ended;
    struct cluster_result total[2]; /* of the other runs, and of the strict ones */
    int64_t acknowledged[];         /* by seed */
};

static const struct mirror_case *case_of(const struct wish *wish)
{
    return wish->has_bucket ? tier_case_named(wish->mirror) : mirror_case_named(wish->mirror);
}

static void plan_seed(const struct wish *wish, uint64_t seed, bool is_strict, struct cluster_plan *out_plan)
{
    struct cluster_config config = wish->config;
    config.frame.is_strict = is_strict;
    if (wish->mirror != NULL)
        *out_plan = (struct cluster_plan){.seed = seed, .mirror = case_of(wish)};
    else if (wish->is_gray)
        cluster_gray_plan(out_plan, seed);
    else
        cluster_config_plan(&config, out_plan, seed, wish->node_count);
}

static bool try_seed(const struct wish *wish, uint64_t seed, bool is_strict, bool is_twice, struct cluster_try *try)
{
    struct cluster_plan plan;
    plan_seed(wish, seed, is_strict, &plan);
    cluster_try(&plan, false, false, try);
    bool is_fine = try->is_fine;
    if (!is_fine && wish->mirror != NULL)
        (void)fprintf(stderr, "seed %llu: %s\n  stele-sim --%s %s --seed %llu --verbose\n", (unsigned long long)seed,
                      try->failure, wish->has_bucket ? "tier" : "mirror", wish->mirror, (unsigned long long)seed);
    else if (!is_fine && wish->is_gray)
        (void)fprintf(stderr, "seed %llu: %s\n  stele-sim --gray --seed %llu --verbose\n", (unsigned long long)seed,
                      try->failure, (unsigned long long)seed);
    else if (!is_fine)
        (void)fprintf(stderr, "seed %llu: %s\n  stele-sim%s --seed %llu%s%s --shrink\n", (unsigned long long)seed,
                      try->failure, is_strict ? " --strict" : "", (unsigned long long)seed,
                      wish->config_path != NULL ? " --config " : "",
                      wish->config_path != NULL ? wish->config_path : "");
    if (is_fine && is_twice) {
        uint64_t hash = try->result.hash;
        cluster_try(&plan, false, false, try);
        is_fine = try->is_fine && try->result.hash == hash;
        if (!is_fine)
            (void)fprintf(stderr, "seed %llu went two ways: %016llx, %016llx\n", (unsigned long long)seed,
                          (unsigned long long)hash, (unsigned long long)try->result.hash);
    }
    cluster_plan_free(&plan);
    return is_fine;
}

static void add(struct cluster_result *total, const struct cluster_result *result)
{
    total->events += result->events;
    total->simulated_us += result->simulated_us;
    total->acknowledged += result->acknowledged;
    for (int i = 0; i < CLUSTER_POINT_COUNT; i++)
        total->reached[i] += result->reached[i];
    for (int i = 0; i < CLUSTER_CLASS_COUNT; i++)
        total->faults[i] += result->faults[i];
    for (int i = 0; i < CLUSTER_SKIP_COUNT; i++)
        total->skipped[i] += result->skipped[i];
    for (int i = 0; i < SIM_POINT_COUNT; i++)
        total->world[i] += result->world[i];
    for (int i = 0; i < MIRROR_POINT_COUNT; i++)
        total->mirror[i] += result->mirror[i];
    for (int i = 0; i < CLUSTER_EXCUSE_COUNT; i++) {
        total->excused[i] += result->excused[i];
        total->excused_seeds[i] += result->excused_seeds[i];
    }
}

/* One job takes the seeds whose turn it is. */
static void run_share(const struct wish *wish, int64_t job, struct sum *sum)
{
    struct cluster_try *try = cluster_shared(sizeof(*try));
    const uint64_t runs_per_seed = wish->is_half_strict ? 2 : 1;
    for (uint64_t i = 0; i < wish->seeds && sum->failures < wish->failures_max; i++) {
        const uint64_t index = i / runs_per_seed;
        if (index % (uint64_t)wish->jobs != (uint64_t)job)
            continue;
        bool is_strict = wish->config.frame.is_strict || i % runs_per_seed == 1;
        bool is_twice = wish->checks_determinism || index % AGAIN_EVERY == 0;
        bool is_fine = try_seed(wish, wish->first + index, is_strict, is_twice, try);
        sum->acknowledged[i] = try->result.acknowledged;
        sum->failures += !is_fine;
        sum->ended++;
        add(&sum->total[is_strict], &try->result);
    }
}

static int compare_i64(const void *a, const void *b)
{
    int64_t left = *(const int64_t *)a, right = *(const int64_t *)b;
    return left < right ? -1 : left > right;
}

static void print_total(const struct cluster_result *total, bool is_strict)
{
    static const char *const skips[CLUSTER_SKIP_COUNT] = {
#define S(name, text) text,
        CLUSTER_SKIPS(S)
#undef S
    };
    const char *mode = is_strict ? "strict " : "";
    if (total->reached[CLUSTER_POINT_SEED] == 0)
        return;
    (void)printf("%sreached:", mode);
    for (int i = 0; i < (is_strict ? CLUSTER_POINT_COUNT : CLUSTER_POINT_POSTPONED); i++)
        (void)printf("%s %s %lld", i == 0 ? "" : ",", cluster_point_text((enum cluster_point)i),
                     (long long)total->reached[i]);
    (void)printf("\n%sfaults:", mode);
    for (int i = 0; i < CLUSTER_CLASS_COUNT; i++)
        (void)printf("%s %s %lld", i == 0 ? "" : ",", cluster_class_name((enum cluster_class)i),
                     (long long)total->faults[i]);
    (void)printf("\n%sfaults skipped:", mode);
    for (int i = 0; i < CLUSTER_SKIP_COUNT; i++)
        (void)printf("%s %s %lld", i == 0 ? "" : ",", skips[i], (long long)total->skipped[i]);
    (void)printf("\n%sworld:", mode);
    for (int i = 0; i < SIM_POINT_COUNT; i++)
        (void)printf("%s %s %lld", i == 0 ? "" : ",", sim_point_text((enum sim_point)i), (long long)total->world[i]);
    (void)printf("\n");
}

static void print_excuses(const struct cluster_result *total, bool is_strict)
{
    static const char *const texts[CLUSTER_EXCUSE_COUNT] = {
#define E(name, text) text,
        CLUSTER_EXCUSES(E)
#undef E
    };
    for (int i = 0; i < CLUSTER_EXCUSE_COUNT && total->reached[CLUSTER_POINT_SEED] > 0; i++)
        (void)printf("%sexcuse: %s: %lld times in %lld seeds\n", is_strict ? "strict " : "", texts[i],
                     (long long)total->excused[i], (long long)total->excused_seeds[i]);
}

static void print_sum(const struct sum *sum)
{
    const int64_t events = sum->total[false].events + sum->total[true].events;
    const double simulated = (double)(sum->total[false].simulated_us + sum->total[true].simulated_us) / 1e6;
    const double cpu = cluster_cpu_seconds();
    (void)printf("%lld seeds, %lld failed; %lld events, %.0f simulated seconds, %.0f of a core: %.0f events and %.0f "
                 "simulated seconds in each\n",
                 (long long)sum->ended, (long long)sum->failures, (long long)events, simulated, cpu,
                 (double)events / cpu, simulated / cpu);
    print_total(&sum->total[false], false);
    print_excuses(&sum->total[false], false);
    print_total(&sum->total[true], true);
    print_excuses(&sum->total[true], true);
}

static bool is_outside_budget(int point)
{
    return point == CLUSTER_POINT_ONLY_LOST || point == CLUSTER_POINT_FORCED || point == CLUSTER_POINT_ALONE ||
           point == CLUSTER_POINT_RECOVERED || point == CLUSTER_POINT_GROUP_REWOUND;
}

/* Strict runs must reach these themselves, or the budget lets too little through. */
static bool is_due_in_strict(int point)
{
    return point >= CLUSTER_POINT_POSTPONED || point == CLUSTER_POINT_ROTTEN || point == CLUSTER_POINT_REPAIRED ||
           point == CLUSTER_POINT_AMBUSHED || point == CLUSTER_POINT_UNREADABLE || point == CLUSTER_POINT_WIPED ||
           point == CLUSTER_POINT_LOST_WHILE_OPEN || point == CLUSTER_POINT_LOST_WHILE_CLOSED;
}

/* What many seeds together must have reached: a place that none of them comes to is not tested. */
static bool is_all_reached(const struct wish *wish, const struct sum *sum)
{
    const struct cluster_result *other = &sum->total[false], *strict = &sum->total[true];
    const bool has_other = !wish->config.frame.is_strict, has_strict = !has_other || wish->is_half_strict;
    bool is_all = true;
    for (int i = 0; i < CLUSTER_POINT_COUNT; i++) {
        const bool is_possible = (has_strict || i < CLUSTER_POINT_POSTPONED) && (has_other || !is_outside_budget(i));
        const int64_t count = strict->reached[i] + (has_strict && is_due_in_strict(i) ? 0 : other->reached[i]);
        if (count > 0 || !is_possible)
            continue;
        (void)fprintf(stderr, "never reached: %s\n", cluster_point_text((enum cluster_point)i));
        is_all = false;
    }
    for (int i = SIM_POINT_OPEN_FAILED; i < SIM_POINT_COUNT && has_strict; i++) {
        if (strict->world[i] > 0)
            continue;
        (void)fprintf(stderr, "never reached: %s\n", sim_point_text((enum sim_point)i));
        is_all = false;
    }
    for (int i = 0; i < CLUSTER_CLASS_COUNT; i++) {
        const bool is_off = (wish->config.no_classes >> i & 1) != 0;
        const bool has_other_had = !has_other || other->faults[i] > 0 || cluster_class_is_strict((enum cluster_class)i);
        if (is_off || (has_other_had && (!has_strict || strict->faults[i] > 0)))
            continue;
        (void)fprintf(stderr, "never happened: %s\n", cluster_class_name((enum cluster_class)i));
        is_all = false;
    }
    return is_all;
}

/* Prints what runs of two clusters have reached, and returns whether that is everything. */
static bool print_mirror(const struct cluster_result *total, bool has_bucket)
{
    const int end = has_bucket ? MIRROR_POINT_COUNT : MIRROR_POINT_PIECE;
    bool is_all = true;
    for (int i = has_bucket ? MIRROR_POINT_PIECE : 0; i < end; i++) {
        (void)printf("%s: %s: %lld\n", total->mirror[i] > 0 ? "reached" : "never reached",
                     mirror_point_text((enum mirror_point)i), (long long)total->mirror[i]);
        is_all = is_all && total->mirror[i] > 0;
    }
    return is_all;
}

static int run_many(const struct wish *wish)
{
    size_t bytes = sizeof(struct sum) + (size_t)wish->seeds * sizeof(int64_t);
    pid_t pids[JOBS_MAX]; /* a shell may have left it other children: --config <(...) */
    struct sum *all = cluster_shared(bytes);
    struct sum **sums = cluster_shared((size_t)wish->jobs * sizeof(*sums));
    for (int64_t job = 0; job < wish->jobs; job++) {
        sums[job] = cluster_shared(bytes);
        (void)fflush(NULL);
        pids[job] = fork();
        STELE_ASSERT(pids[job] >= 0);
        if (pids[job] == 0) {
            run_share(wish, job, sums[job]);
            exit(0);
        }
    }
    for (int64_t job = 0; job < wish->jobs; job++)
        STELE_ASSERT(waitpid(pids[job], NULL, 0) == pids[job]);
    for (int64_t job = 0; job < wish->jobs; job++) {
        all->failures += sums[job]->failures;
        all->ended += sums[job]->ended;
        add(&all->total[false], &sums[job]->total[false]);
        add(&all->total[true], &sums[job]->total[true]);
        for (uint64_t i = 0; i < wish->seeds; i++)
            all->acknowledged[i] += sums[job]->acknowledged[i];
    }
    qsort(all->acknowledged, (size_t)wish->seeds, sizeof(int64_t), compare_i64);
    int64_t median = all->acknowledged[wish->seeds / 2];
    print_sum(all);
    (void)printf("acknowledged a seed: median %lld, least %lld\n", (long long)median, (long long)all->acknowledged[0]);
    if (wish->config.power_cuts > 0)
        (void)printf("%lld seeds replayed a journal, and in %lld it restored lost bytes\n",
                     (long long)all->total[true].reached[CLUSTER_POINT_JOURNAL_REPLAYED],
                     (long long)all->total[true].reached[CLUSTER_POINT_JOURNAL_RESTORED]);
    bool is_fine = all->failures == 0 && all->ended == (int64_t)wish->seeds;
    if (wish->mirror != NULL)
        is_fine = (print_mirror(&all->total[false], wish->has_bucket) || !wish->must_reach_all) && is_fine;
    else if (wish->must_reach_all)
        is_fine = is_all_reached(wish, all) && is_fine;
    if (median < wish->acknowledged_min) {
        (void)fprintf(stderr, "too little is acknowledged: half of the seeds are to have %lld records\n",
                      (long long)wish->acknowledged_min);
        is_fine = false;
    }
    return is_fine ? 0 : 1;
}

static int run_plan(const struct wish *wish, struct cluster_plan *plan)
{
    char failure[512] = "";
    if (wish->script_out != NULL) {
        FILE *file = fopen(wish->script_out, "w");
        if (file == NULL) {
            (void)fprintf(stderr, "%s cannot be written\n", wish->script_out);
            return 2;
        }
        cluster_plan_write(plan, file);
        (void)fclose(file);
    }
    if (wish->shrinks) {
        bool fails = cluster_shrink(plan, wish->seconds, failure);
        (void)printf("# %s\n", fails ? failure : "it does not fail");
        cluster_plan_write(plan, stdout);
        return fails ? 1 : 0;
    }
    struct cluster_try *try = cluster_shared(sizeof(*try));
    uint64_t hash = 0;
    for (int round = 0; round < (wish->checks_determinism ? 2 : 1); round++) {
        cluster_try(plan, wish->is_verbose && round == 0, false, try);
        if (!try->is_fine) {
            (void)fprintf(stderr, "%s\n", try->failure);
            return 1;
        }
        if (round == 1 && hash != try->result.hash) {
            (void)fprintf(stderr, "it went two ways\n");
            return 1;
        }
        hash = try->result.hash;
    }
    (void)printf("seed %llu: hash %016llx, %lld events, %lld acknowledged\n", (unsigned long long)plan->seed,
                 (unsigned long long)hash, (long long)try->result.events, (long long)try->result.acknowledged);
    return 0;
}

/* The same lines where leaders, times and programs are others. */
static int run_script(const struct wish *wish, struct cluster_plan *plan)
{
    uint64_t first = plan->seed, count = wish->seeds == 0 ? 1 : wish->seeds;
    int64_t failures = 0;
    int worst = 0;
    for (uint64_t i = 0; i < count && failures < wish->failures_max; i++) {
        struct cluster_plan shape;
        cluster_plan_of(&shape, first + i, plan->node_count);
        plan->seed = shape.seed;
        plan->client_count = shape.client_count;
        int code = run_plan(wish, plan);
        worst = code > worst ? code : worst;
        failures += code != 0;
    }
    return worst;
}

static bool read_arguments(int argc, char **argv, struct wish *out_wish)
{
    for (int i = 1; i < argc; i++) {
        bool has_value = i + 1 < argc;
        if (strcmp(argv[i], "--verbose") == 0)
            out_wish->is_verbose = true;
        else if (strcmp(argv[i], "--shrink") == 0)
            out_wish->shrinks = true;
        else if (strcmp(argv[i], "--check-determinism") == 0)
            out_wish->checks_determinism = true;
        else if (strcmp(argv[i], "--strict") == 0)
            out_wish->is_strict = true;
        else if (strcmp(argv[i], "--gray") == 0)
            out_wish->is_gray = out_wish->is_strict = true;
        else if (strcmp(argv[i], "--half-strict") == 0)
            out_wish->is_half_strict = true;
        else if (strcmp(argv[i], "--reach-all") == 0)
            out_wish->must_reach_all = true;
        else if (has_value && strcmp(argv[i], "--acknowledged") == 0)
            out_wish->acknowledged_min = strtoll(argv[++i], NULL, 10);
        else if (has_value && strcmp(argv[i], "--seed") == 0) {
            out_wish->first = strtoull(argv[++i], NULL, 10);
            out_wish->seeds = out_wish->seeds == 0 ? 1 : out_wish->seeds;
        } else if (has_value && strcmp(argv[i], "--seeds") == 0)
            out_wish->seeds = strtoull(argv[++i], NULL, 10);
        else if (has_value && strcmp(argv[i], "--jobs") == 0)
            out_wish->jobs = strtoll(argv[++i], NULL, 10);
        else if (has_value && strcmp(argv[i], "--failures") == 0)
            out_wish->failures_max = strtoll(argv[++i], NULL, 10);
        else if (has_value && strcmp(argv[i], "--nodes") == 0)
            out_wish->node_count = (int)strtol(argv[++i], NULL, 10);
        else if (has_value && strcmp(argv[i], "--seconds") == 0)
            out_wish->seconds = (int)strtol(argv[++i], NULL, 10);
        else if (has_value && strcmp(argv[i], "--script") == 0)
            out_wish->script = argv[++i];
        else if (has_value && strcmp(argv[i], "--config") == 0)
            out_wish->config_path = argv[++i];
        else if (has_value && strcmp(argv[i], "--faults") == 0)
            out_wish->faults = argv[++i];
        else if (has_value && (strcmp(argv[i], "--mirror") == 0 || strcmp(argv[i], "--tier") == 0)) {
            out_wish->has_bucket = strcmp(argv[i], "--tier") == 0;
            out_wish->mirror = argv[++i];
        } else if (has_value && strcmp(argv[i], "--script-out") == 0)
            out_wish->script_out = argv[++i];
        else
            return false;
    }
    if (out_wish->faults != NULL && (out_wish->mirror == NULL || out_wish->seeds != 1))
        return false;
    if (out_wish->is_gray && (out_wish->seeds == 0 || out_wish->script != NULL || out_wish->config_path != NULL ||
                              out_wish->node_count != 0))
        return false;
    if (out_wish->mirror != NULL) /* its faults are not a plan, and are always within the budget */
        return case_of(out_wish) != NULL && out_wish->seeds > 0 && out_wish->script == NULL &&
               out_wish->script_out == NULL && out_wish->config_path == NULL && out_wish->node_count == 0 &&
               !out_wish->shrinks && !out_wish->is_strict && !out_wish->is_half_strict;
    return out_wish->node_count >= 0 && out_wish->node_count <= CLUSTER_NODES_MAX &&
           !(out_wish->is_strict && out_wish->is_half_strict);
}

int main(int argc, char **argv)
{
    struct wish wish = {.first = 1,
                        .jobs = sysconf(_SC_NPROCESSORS_ONLN),
                        .failures_max = FAILURES_MAX,
                        .seconds = SHRINK_SECONDS,
                        .acknowledged_min = -1};
    struct cluster_plan plan = {.seed = 0};
    int line = 0;
#ifdef STELE_MUTATIONS
    if (argc > 2 && strcmp(argv[1], "--mutation") == 0) {
        stele_mutation = (int)strtol(argv[2], NULL, 10);
        argc -= 2;
        argv += 2;
    }
#endif
    if (argc > 1 && strcmp(argv[1], "--one-node") == 0)
        return sim_node_main(argc - 1, argv + 1);
    if (!read_arguments(argc, argv, &wish)) {
        (void)fputs(USAGE, stderr);
        return 2;
    }
    if (wish.faults != NULL && !fault_filter_set(wish.faults))
        return 2;
    if (wish.config_path != NULL && !cluster_config_read(&wish.config, wish.config_path, &line)) {
        (void)fprintf(stderr, "%s makes no sense at line %d\n", wish.config_path, line);
        return 2;
    }
    wish.config.frame.is_strict = wish.config.frame.is_strict || wish.is_strict;
    wish.jobs = stele_max_i64(stele_min_i64(wish.jobs, JOBS_MAX), 1);
    if (wish.script != NULL) {
        if (!cluster_plan_read(&plan, wish.script, cluster_plan_of, &line)) {
            (void)fprintf(stderr, "%s makes no sense at line %d\n", wish.script, line);
            return 2;
        }
        plan.frame.is_strict = plan.frame.is_strict || wish.is_strict;
        int code = run_script(&wish, &plan);
        cluster_plan_free(&plan);
        return code;
    }
    if (wish.seeds == 1) {
        plan_seed(&wish, wish.first, wish.config.frame.is_strict, &plan);
        int code = run_plan(&wish, &plan);
        cluster_plan_free(&plan);
        return code;
    }
    if (wish.seeds == 0) {
        wish.seeds = SEEDS;
        wish.is_half_strict = true;
        wish.must_reach_all = true;
        wish.acknowledged_min = ACKNOWLEDGED_MIN;
    }
    wish.is_half_strict = wish.is_half_strict && !wish.config.frame.is_strict;
    return run_many(&wish);
}
