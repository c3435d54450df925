/* steled: the arguments; host/server.c is the rest. */
#include "host/config/config.h"
#include "host/disk/dir_list.h"
#include "host/disk/io_errors.h"
#include "host/disk/vfs_posix.h"
#include "host/health.h"
#include "host/reference.h"
#include "host/server.h"
#include "host/system/container.h"
#include "host/system/heap.h"
#include "host/system/log_sink.h"
#include "host/system/notify.h"
#include "host/tls/tls.h"
#include "node/core/settings.h"
#include "node/node.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

static const char synopsis[] =
    "steled [--config FILE] [--data DIR] [--listen HOST:PORT] [--peers HOST:PORT,... [--node K]] [--set KEY=VALUE]... "
    "[--kafka-image] [--check | --health]";

/* The help and the manual page are made of these. */
static const struct {
    const char *option, *meaning;
} option_rows[] = {
    {"--config FILE", "settings as Java properties, such as Kafka's server.properties (--settings-example prints one)"},
    {"--data DIR", "the log directory; short for --set log.dirs=DIR"},
    {"--listen HOST:PORT",
     "the address to listen on; port 0 picks a free port; short for --set listeners=PLAINTEXT://HOST:PORT"},
    {"--peers HOST:PORT,...",
     "the nodes that form a cluster, the same list on each; later, its current nodes; short for --set peers=..."},
    {"--node K", "this node's position in --peers, from 1; by default the entry that is an address of this machine"},
    {"--set KEY=VALUE", "one setting; --settings-reference lists them"},
    {"STELED_KEY=VALUE", "the same in the environment, dots as underscores: STELED_LOG_DIRS=/data"},
    {"--check", "report every error and warning of the settings, and exit"},
    {"--kafka-image", "obey the KAFKA_ variables and CLUSTER_ID, with the defaults of the image apache/kafka"},
    {"--health",
     "check the running node that wrote the file named by STELE_READY_FILE, as the image's health check does"},
};

static const struct {
    int code;
    const char *meaning;
} exit_rows[] = {
    {STELE_EXIT_OK, "stopped"},
    {STELE_EXIT_FAILED, "failed"},
    {STELE_EXIT_USAGE, "wrong usage or setting"},
    {STELE_EXIT_DIR, "the data directory cannot be used"},
    {STELE_EXIT_STORAGE, "the disk under the metadata log or a checkpoint failed"},
};

static const char beginning[] = "Serves a log. Without arguments: data in ./stele-data, clients at 127.0.0.1:7835.";
static const char ending[] =
    "Prints one line on standard output when it serves: ready HOST:PORT, and behind it "
    "NAME://HOST:PORT of each listener\n"
    "after the first. The log goes to standard error; see the settings log.level and log.format.\n"
    "SIGTERM, SIGINT and SIGHUP stop it cleanly.";

static void print_usage(void)
{
    printf("usage: %s\n\n%s\n", synopsis, beginning);
    for (size_t i = 0; i < STELE_ARRAY_LEN(option_rows); i++)
        printf("  %-18s  %s\n", option_rows[i].option, option_rows[i].meaning);
    printf("%s Exit codes:\n", ending);
    for (size_t i = 0; i < STELE_ARRAY_LEN(exit_rows); i++)
        printf("  %d  %s\n", exit_rows[i].code, exit_rows[i].meaning);
}

static void put_roff(const char *text)
{
    for (; *text != 0; text++) {
        if (*text == '-')
            putchar('\\');
        putchar(*text);
    }
}

/* steled.1 */
static void print_manual(void)
{
    printf(".TH STELED 1\n.SH NAME\nsteled \\- node of the Stele log\n.SH SYNOPSIS\n");
    put_roff(synopsis);
    printf("\n.SH DESCRIPTION\n%s\n%s\n.SH OPTIONS\n", beginning, ending);
    for (size_t i = 0; i < STELE_ARRAY_LEN(option_rows); i++) {
        printf(".TP\n.B ");
        put_roff(option_rows[i].option);
        printf("\n");
        put_roff(option_rows[i].meaning);
        printf("\n");
    }
    printf(".SH EXIT STATUS\n");
    for (size_t i = 0; i < STELE_ARRAY_LEN(exit_rows); i++)
        printf(".TP\n.B %d\n%s\n", exit_rows[i].code, exit_rows[i].meaning);
    printf(".SH SEE ALSO\n.BR stele (1)\n");
}

struct steled {
    struct stele_mem mem;
    struct stele_heap heap;
    struct stele_vfs *vfs;
    struct stele_settings *settings;
    struct stele_node_config config;   /* fills `settings` */
    const struct stele_log_sink *sink; /* while it serves */
    struct stele_disk_faults *faults;  /* from then on */
    FILE *reports;                     /* of the configuration, until the log's format is known; may be NULL */
    char *reports_text;                /* of each: a digit for its level, its text and a zero byte */
    size_t reports_bytes;
    int ready_fd; /* of host/health.h */
};

/* Arguments */

static void report(void *arg, enum stele_trace_level level, const char *text)
{
    const struct steled *steled = arg;
    if (steled->reports == NULL || fprintf(steled->reports, "%d%s%c", (int)level, text, 0) < 0)
        stele_log_directly(level, text);
}

static enum stele_trace_level level_at_start(const struct steled *steled)
{
    return stele_log_level_of(stele_settings_text(steled->settings, "log.level"));
}

/* --check is for a person, so it prints every report as text. */
static void begin_log(struct steled *steled)
{
    stele_log_use_json(!steled->config.is_check &&
                       strcmp(stele_settings_text(steled->settings, "log.format"), "json") == 0);
    if (steled->reports != NULL)
        (void)fclose(steled->reports);
    steled->reports = NULL;
    for (size_t at = 0; steled->reports_text != NULL && at < steled->reports_bytes;
         at += strlen(steled->reports_text + at) + 1) {
        const enum stele_trace_level level = (enum stele_trace_level)(steled->reports_text[at] - '0');
        if (steled->config.is_check || level >= level_at_start(steled))
            stele_log_directly(level, steled->reports_text + at + 1);
    }
    free(steled->reports_text);
}

static int fail(struct steled *steled, int code, const char *text)
{
    report(steled, STELE_LEVEL_ERROR, text);
    return code;
}

static void set_pair(struct steled *steled, const char *pair)
{
    char name[128];
    const char *equals = strchr(pair, '=');
    if (equals == NULL || (size_t)(equals - pair) >= sizeof(name)) {
        stele_config_report(&steled->config, STELE_LEVEL_ERROR, NULL, "--set %.200s must be KEY=VALUE", pair);
        return;
    }
    (void)snprintf(name, sizeof(name), "%.*s", (int)(equals - pair), pair);
    stele_config_take(&steled->config, name, equals + 1, "--set");
}

static void take_option(struct steled *steled, const char *option, const char *value)
{
    if (strcmp(option, "--config") == 0)
        stele_config_read_file(&steled->config, &steled->mem, value);
    else if (strcmp(option, "--data") == 0)
        stele_config_take(&steled->config, "log.dirs", value, option);
    else if (strcmp(option, "--listen") == 0)
        stele_config_take(&steled->config, "listeners", value, option);
    else if (strcmp(option, "--peers") == 0)
        stele_config_take(&steled->config, "peers", value, option);
    else if (strcmp(option, "--node") == 0)
        stele_config_take(&steled->config, "node.id", value, option);
    else if (strcmp(option, "--set") == 0)
        set_pair(steled, value);
    else
        stele_config_report(&steled->config, STELE_LEVEL_ERROR, NULL, "unknown option %.100s; see steled --help",
                            option);
}

/* The setting that the option at argv[at] changes, if that names directories, addresses or a node; otherwise NULL. */
static const char *named_setting(char **argv, int at)
{
    static const char *const settings[][2] = {
        {"--data", "log.dirs"}, {"--listen", "listeners"}, {"--peers", "peers"}, {"--node", "node.id"}};
    for (size_t i = 0; i < STELE_ARRAY_LEN(settings); i++) {
        const size_t bytes = strlen(settings[i][1]);
        if (strcmp(argv[at], settings[i][0]) == 0 ||
            (strcmp(argv[at], "--set") == 0 && strncmp(argv[at + 1], settings[i][1], bytes) == 0 &&
             argv[at + 1][bytes] == '='))
            return settings[i][1];
    }
    return NULL;
}

static const char *named_value(char **argv, int at)
{
    return strcmp(argv[at], "--set") == 0 ? strchr(argv[at + 1], '=') + 1 : argv[at + 1];
}

/* Start scripts override a default with a later option. A second --data or --listen may also be meant as one more
 * directory or listener, so its warning says how to give several. */
static void check_repeat(struct steled *steled, char **argv, int at)
{
    const char *setting = named_setting(argv, at);
    for (int i = at - 2; setting != NULL && i > 0; i--) {
        if (named_setting(argv, i) != setting)
            continue;
        const bool is_list = strcmp(argv[at], "--data") == 0 || strcmp(argv[at], "--listen") == 0;
        if (strcmp(named_value(argv, i), named_value(argv, at)) != 0)
            stele_config_report(&steled->config, STELE_LEVEL_WARN, NULL, "%s %.300s replaces the earlier %s %.300s%s",
                                argv[at], argv[at + 1], argv[i], argv[i + 1],
                                is_list ? "; to use several, give the option once, with commas between its values"
                                        : "");
        return;
    }
}

/* Every file is read, which is not what a reader of the command line may expect. */
static void check_repeated_file(struct steled *steled, const char *earlier, const char *path)
{
    if (earlier != NULL && strcmp(earlier, path) != 0)
        stele_config_report(&steled->config, STELE_LEVEL_WARN, NULL,
                            "--config %.300s is read after --config %.300s, and replaces the settings that both have",
                            path, earlier);
}

static int print_example(struct steled *steled)
{
    int count = 0;
    const struct stele_setting_row *rows = stele_node_setting_rows(&count);
    char *page = stele_settings_example(&steled->mem, rows, count);
    if (page == NULL)
        return fail(steled, STELE_EXIT_FAILED, "out of memory");
    fputs(page, stdout);
    stele_mem_free(&steled->mem, page);
    return STELE_EXIT_OK;
}

/* An option after which nothing is served. -1: it is none. */
static int run_special(struct steled *steled, const char *option)
{
    if (strcmp(option, "--settings-reference") == 0)
        return stele_reference_print_settings(&steled->mem) ? STELE_EXIT_OK
                                                            : fail(steled, STELE_EXIT_FAILED, "out of memory");
    if (strcmp(option, "--settings-example") == 0)
        return print_example(steled);
    if (strcmp(option, "--health") == 0)
        return stele_health_check();
    if (strcmp(option, "--help") == 0)
        print_usage();
    else if (strcmp(option, "--version") == 0)
        printf("steled %s\n", STELE_VERSION);
    else if (strcmp(option, "--manual") == 0)
        print_manual();
    else if (strcmp(option, "--metrics-reference") == 0)
        stele_reference_print_metrics();
    else
        return -1;
    return STELE_EXIT_OK;
}

/* -1: go on; otherwise the exit code. The file is read first, then the environment, then the options that stand beside
 * it, so that the later ones win. */
static int parse(struct steled *steled, int argc, char **argv)
{
    const char *file = NULL;
    for (int i = 1; i < argc; i++)
        steled->config.is_kafka_image |= strcmp(argv[i], "--kafka-image") == 0;
    for (int pass = 0; pass < 2; pass++) {
        if (pass == 1)
            stele_config_read_environment(&steled->config, environ);
        for (int i = 1; i < argc; i++) {
            int code = run_special(steled, argv[i]);
            if (code >= 0)
                return code;
            steled->config.is_check |= strcmp(argv[i], "--check") == 0;
            if (strcmp(argv[i], "--check") == 0 || strcmp(argv[i], "--kafka-image") == 0)
                continue;
            if (i + 1 == argc || argv[i][0] != '-') {
                stele_config_report(&steled->config, STELE_LEVEL_ERROR, argv[i], "%s; see steled --help",
                                    argv[i][0] == '-' ? "unknown, or its value is missing"
                                                      : "unknown argument; a configuration file needs --config");
                return STELE_EXIT_USAGE;
            }
            bool is_file = strcmp(argv[i], "--config") == 0;
            if (is_file && pass == 0) {
                check_repeated_file(steled, file, argv[i + 1]);
                file = argv[i + 1];
            }
            if (is_file == (pass == 0))
                take_option(steled, argv[i], argv[i + 1]);
            if (pass == 1)
                check_repeat(steled, argv, i);
            i++;
        }
    }
    stele_config_finish(&steled->config);
    stele_config_read_topics(&steled->config, &steled->mem, environ);
    if (steled->config.errors > STELE_CONFIG_ERRORS_MAX)
        return fail(steled, STELE_EXIT_USAGE, "there are more errors; is this a properties file?");
    if (steled->config.errors == 0)
        return -1;
    /* A service manager does not restart a node after EXIT_USAGE. */
    return steled->config.errors == steled->config.lookup_errors ? STELE_EXIT_FAILED : STELE_EXIT_USAGE;
}

static void print_ready(void *arg, const char *addresses)
{
    struct steled *steled = arg;
    steled->ready_fd = stele_health_ready(steled->settings, addresses, steled->sink);
    printf("ready %s\n", addresses);
    if (steled->config.is_kafka_image) /* the phrases that the Testcontainers modules wait for */
        printf("[KafkaServer id=%d] started: Kafka Server started, Transitioning from RECOVERY to RUNNING (Stele %s)\n",
               (int)stele_settings_int(steled->settings, "node.id"), STELE_VERSION);
    fflush(stdout);
    stele_notify("READY=1\nSTATUS=serving");
}

static void tell_directory(const struct steled *steled, const char *path)
{
    char text[STELE_LOG_LINE_BYTES], here[PATH_MAX] = "";
    const bool is_relative = path[0] != '/' && getcwd(here, sizeof(here)) != NULL;
    (void)snprintf(text, sizeof(text), "data directory: %.400s%s%.500s", is_relative ? here : "",
                   is_relative && strcmp(here, "/") != 0 ? "/" : "",
                   path + (is_relative && strncmp(path, "./", 2) == 0 ? 2 : 0));
    stele_log_sink_line(steled->sink, STELE_LEVEL_INFO, text);

    /* What a container's user meets first, whose directory was made by root. */
    struct stat stat_of;
    const bool is_dir = stat(path, &stat_of) != 0 || S_ISDIR(stat_of.st_mode);
    if (is_dir && access(path, R_OK | W_OK | X_OK) != 0 && errno == EACCES) {
        (void)snprintf(text, sizeof(text), "user %d, who runs this, may not read and write %.900s", (int)geteuid(),
                       path);
        stele_log_directly(STELE_LEVEL_ERROR, text);
    }
}

static void tell_start(const struct steled *steled)
{
    char text[100], path[PATH_MAX];
    (void)snprintf(text, sizeof(text), "Stele %s is starting as node %d", STELE_VERSION,
                   (int)stele_settings_int(steled->settings, "node.id"));
    stele_log_sink_line(steled->sink, STELE_LEVEL_INFO, text);
    for (const char *at = stele_settings_text(steled->settings, "log.dirs"); stele_dir_list_next(&at, path);)
        tell_directory(steled, path);
}

/* The rest of the container's memory is for the page cache and the kernel's socket buffers. */
static void limit_memory(struct steled *steled, const struct stele_log_sink *sink)
{
    int64_t bytes = stele_container_limits().memory_bytes;
    const char *source = "the control group";
    struct stele_error error = {.text = ""};
    struct rlimit space;
    char number[24], text[160];
    if (getrlimit(RLIMIT_AS, &space) == 0 && space.rlim_cur < (rlim_t)(bytes > 0 ? bytes : steled->mem.machine_bytes)) {
        bytes = (int64_t)space.rlim_cur;
        source = "the address space";
    }
    if (bytes == 0 || stele_settings_is_set(steled->settings, "memory.limit"))
        return;
    (void)snprintf(number, sizeof(number), "%lld", (long long)(bytes / 4 * 3));
    (void)snprintf(text, sizeof(text), "memory.limit is %s, three quarters of %s's memory limit", number, source);
    if (stele_settings_set(steled->settings, "memory.limit", number, source, &error) == STELE_OK)
        stele_log_sink_line(sink, STELE_LEVEL_INFO, text);
    else
        stele_log_sink_line(sink, STELE_LEVEL_WARN, error.text);
}

static void tell_request_limit(const struct steled *steled, const struct stele_log_sink *sink)
{
    const int64_t bytes = steled->mem.limit_bytes - stele_budget_limit(&steled->mem, STELE_BUDGET_REQUESTS) / 4 * 3;
    const bool is_set = stele_settings_is_set(steled->settings, "socket.request.max.bytes");
    char text[200];
    if (steled->mem.limit_bytes == 0 || bytes >= stele_settings_int(steled->settings, "socket.request.max.bytes"))
        return;
    (void)snprintf(text, sizeof(text),
                   "memory.limit has room for a request of at most %lld bytes, less than socket.request.max.bytes; a "
                   "larger one closes its connection",
                   (long long)stele_max_i64(bytes, 0));
    stele_log_sink_line(sink, is_set ? STELE_LEVEL_WARN : STELE_LEVEL_INFO, text);
}

static void log_io_error(void *arg, const char *verb, const char *path, int number)
{
    const struct steled *steled = arg;
    stele_io_errors_log(steled->sink, steled->faults, verb, path, number);
}

static void reword_event(void *faults, const struct stele_trace_event *event, char *inout_text, size_t bytes)
{
    stele_disk_faults_reword(faults, event, inout_text, bytes);
}

static int serve(struct steled *steled)
{
    static struct stele_log_output output; /* its thread can outlast this call */
    static struct stele_log_limits limits = {.lock = PTHREAD_MUTEX_INITIALIZER};
    static struct stele_log_sink sink = {.output = &output, .limits = &limits};
    steled->faults = stele_disk_faults_new(&steled->mem, stele_settings_text(steled->settings, "log.dirs"));
    if (steled->faults == NULL)
        return fail(steled, STELE_EXIT_FAILED, "out of memory");
    struct stele_server_options options = {.mem = &steled->mem,
                                           .faults = steled->faults,
                                           .vfs = steled->vfs,
                                           .settings = steled->settings,
                                           .sink = &sink,
                                           .start_topics = &steled->config.start_topics,
                                           .ready = print_ready,
                                           .arg = steled};
    sink.level_min = level_at_start(steled);
    sink.reword = reword_event;
    sink.reword_arg = steled->faults;
    steled->sink = &sink;
    steled->ready_fd = -1;
    stele_log_output_init(&output, STDERR_FILENO);
    stele_vfs_posix_on_error(steled->vfs, log_io_error, steled);
    steled->mem.block_overhead_bytes = 32; /* the header of base/mem.c, and malloc's with its padding */
    steled->mem.machine_bytes = stele_max_i64(sysconf(_SC_PHYS_PAGES), 0) / 4 * 3 * sysconf(_SC_PAGESIZE);
    tell_start(steled);
    limit_memory(steled, &sink);
    stele_node_limit_memory(steled->settings, &steled->mem);
    tell_request_limit(steled, &sink);
    if (steled->mem.limit_bytes > 0)
        steled->mem.source = stele_heap_hold(&steled->heap, &steled->mem);
    stele_notify("STATUS=starting: recovering its logs, or waiting for a majority of the nodes");
    int code = stele_server_run(&options);
    stele_health_stopped(steled->ready_fd);
    stele_log_sink_flush(&sink);
    return code;
}

int main(int argc, char **argv)
{
    static struct steled steled; /* OpenSSL frees its memory after main has returned */
    int count = 0;
    stele_mem_init(&steled.mem, stele_heap_source(), 0);
    stele_tls_count_memory(&steled.mem);
    steled.vfs = stele_vfs_posix_new(&steled.mem);
    const struct stele_setting_row *rows = stele_node_setting_rows(&count);
    steled.settings = stele_settings_new(&steled.mem, rows, count);
    if (steled.vfs == NULL || steled.settings == NULL)
        return fail(&steled, STELE_EXIT_FAILED, "out of memory");
    steled.config = (struct stele_node_config){.settings = steled.settings, .report = report, .arg = &steled};
    steled.reports = open_memstream(&steled.reports_text, &steled.reports_bytes);
    int code = parse(&steled, argc, argv);
    begin_log(&steled);
    if (code < 0)
        code = steled.config.is_check ? STELE_EXIT_OK : serve(&steled);
    stele_mem_free(&steled.mem, steled.config.start_topics.topics);
    stele_settings_free(steled.settings);
    stele_vfs_posix_free(steled.vfs);
    stele_disk_faults_free(steled.faults);
    return code;
}
