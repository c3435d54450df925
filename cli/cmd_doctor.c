/* doctor: runs doctor/gather.h on an event loop of its own, and prints the report. */
#include "cli/doctor_text.h"
#include "cli/document.h"
#include "cli/options.h"
#include "doctor/gather.h"
#include "doctor/report_json.h"
#include "host/heap.h"
#include "host/tcp.h"

#include <string.h>

struct doctor {
    struct stele_cli_words words;
    int64_t timeout_ms;
    bool shows_all;
};

/* The printed commands need -b only if a plain `stele` would go elsewhere. */
static const char *explicit_bootstrap(const struct stele_cli *cli)
{
    return strcmp(cli->bootstrap, stele_cli_default_bootstrap()) != 0 ? cli->bootstrap : NULL;
}

static int print(const struct stele_cli *cli, const struct doctor *options, const struct stele_report *report)
{
    static const int statuses[] = {[STELE_SEVERITY_INFO] = STELE_CLI_DONE,
                                   [STELE_SEVERITY_WARNING] = STELE_CLI_WARNINGS,
                                   [STELE_SEVERITY_CRITICAL] = STELE_CLI_CRITICAL};
    int status = report->nodes_responding == 0 ? STELE_CLI_UNREACHABLE : statuses[stele_report_severity(report)];
    if (!stele_cli_is_json(cli)) {
        stele_doctor_print(stdout, report, options->shows_all);
        return status;
    }
    struct stele_document document = {.root = stele_report_json(report)};
    document.is_short = document.root == NULL;
    (void)stele_document_print(&document, cli, &status);
    stele_document_deinit(&document);
    return status;
}

static int examine(const struct stele_cli *cli, const struct doctor *options, struct stele_loop *loop,
                   struct stele_tcp *tcp)
{
    struct stele_env *env = stele_loop_env(loop);
    struct stele_doctor_gather *gather = NULL;
    enum stele_err err = stele_doctor_gather_new(env, stele_tcp_net(tcp), cli->bootstrap, options->timeout_ms, &gather);
    if (err == STELE_INVALID_ARGUMENT)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "'%.200s' is not a list of at most %d HOST:PORT addresses",
                              cli->bootstrap, STELE_DOCTOR_ENDPOINTS_MAX);
    for (int64_t due_ms; err == STELE_OK && (due_ms = stele_doctor_gather_tick(gather)) != INT64_MAX;) {
        stele_loop_flush(loop);
        stele_loop_run_once(loop, stele_max_i64(due_ms - stele_env_mono_ms(env), 0));
    }
    const struct stele_doctor_facts *facts = err == STELE_OK ? stele_doctor_gather_facts(gather) : NULL;
    struct stele_report report;
    int status = facts != NULL && stele_report_init(&report, env->mem, facts, explicit_bootstrap(cli)) == STELE_OK
                     ? print(cli, options, &report)
                     : stele_cli_fail(cli, STELE_CLI_FAILED, "out of memory");
    if (facts != NULL)
        stele_report_deinit(&report);
    stele_doctor_gather_free(gather);
    return status;
}

static int run(const struct stele_cli *cli, void *line)
{
    struct stele_mem mem;
    stele_mem_init(&mem, stele_heap_source(), 0);
    struct stele_loop *loop = stele_loop_new(&(struct stele_loop_options){.mem = &mem});
    struct stele_tcp *tcp = loop != NULL ? stele_tcp_new(loop) : NULL;
    /* A name server that does not respond must not extend the timeouts. */
    int status = tcp != NULL && stele_tcp_look_up_aside(tcp, stele_addresses_find) == STELE_OK
                     ? examine(cli, line, loop, tcp)
                     : stele_cli_fail(cli, STELE_CLI_FAILED, "out of memory or file descriptors");
    stele_tcp_free(tcp);
    stele_loop_free(loop);
    return status;
}

static const struct stele_cli_option options[] = {
    {.name = "--all",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct doctor, shows_all),
     .help = "print every finding, not only the worst three of each rule; JSON always has all"},
    {.name = "--timeout",
     .value = "MS",
     .kind = STELE_CLI_NUMBER,
     .at = offsetof(struct doctor, timeout_ms),
     .min = 100,
     .max = 600000,
     .help = "how long to wait for a response (3000); the command takes at most 4 times that, plus 2 seconds"},
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_doctor = {
    .name = "doctor",
    .arguments = "",
    .summary = "find what is wrong with the cluster, and print the commands that fix it",
    .details = "Checks the metadata quorum, the nodes, their advertised addresses as a client on this machine sees "
               "them, disks and the time until they are full, leaders and ISRs, limits, clocks, consumer groups that "
               "are about to fall out of the page cache or retention, and segments. It changes nothing, and needs only "
               "one node that responds. What it could not check is listed as SKIPPED.\n\n"
               "Exits with 0 if nothing has to be done, 6 for warnings, 7 for a critical finding, and 5 if no node "
               "responds.",
    .options = options,
    .line_bytes = sizeof(struct doctor),
    .initial = &(const struct doctor){.timeout_ms = 3000},
    .run = run,
};
