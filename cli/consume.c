#include "cli/consume.h"

#include "base/err.h"
#include "cli/options.h"

#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { PROGRESS_RECORDS = 1024 };

static volatile sig_atomic_t is_interrupted;

static void interrupt(int signal_number)
{
    (void)signal_number;
    is_interrupted = 1;
}

void stele_consume_catch_signals(const struct stele_consume *consume)
{
    const struct sigaction action = {.sa_handler = interrupt};
    struct sigaction hangup;
    (void)sigaction(SIGINT, &action, NULL);
    (void)sigaction(SIGTERM, &action, NULL);
    if (consume->group != NULL && sigaction(SIGHUP, NULL, &hangup) == 0 && hangup.sa_handler != SIG_IGN) /* nohup */
        (void)sigaction(SIGHUP, &action, NULL);
}

bool stele_consume_is_interrupted(void)
{
    return is_interrupted != 0;
}

void stele_consume_count(struct stele_consume *consume, const struct stele_record_view *record)
{
    if (++consume->records % PROGRESS_RECORDS == 0 && stele_progress_is_due(&consume->progress))
        stele_progress_show(&consume->progress, "%lld records, %s/%d at offset %lld", (long long)consume->records,
                            consume->topic, record->partition, (long long)record->offset);
}

void stele_consume_say(struct stele_consume *consume, const char *format, ...)
{
    char text[1024];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    stele_progress_wipe(&consume->progress);
    (void)stele_cli_fail(consume->cli, STELE_CLI_DONE, "%s", text);
}

void stele_consume_say_reset(void *arg, const struct stele_reset *reset)
{
    stele_consume_say(arg, "%s", reset->text);
}

struct stele_result stele_consume_check_from(const struct stele_consume *consume, int32_t partition, int64_t end)
{
    struct stele_result result = {.code = 0};
    if (consume->from.value > end) {
        result.code = STELE_OFFSET_OUT_OF_RANGE;
        (void)snprintf(result.text, sizeof(result.text),
                       "--from %lld: %.200s/%d ends at offset %lld; --from end reads what comes",
                       (long long)consume->from.value, consume->topic, partition, (long long)end);
    }
    return result;
}

int stele_consume_end(struct stele_consume *consume, const struct stele_result *result, bool is_before_to)
{
    bool is_early = stele_consume_is_interrupted() && is_before_to;
    stele_progress_end(&consume->progress);
    if (consume->printer.error != 0)
        stele_consume_say(consume, "standard output: %s", strerror(consume->printer.error));
    if (is_early)
        stele_consume_say(consume, "stopped before --to was reached");
    if (consume->printer.error != 0 || is_early)
        return STELE_CLI_FAILED;
    return consume->group != NULL ? stele_cli_report_coded(consume->cli, result)
                                  : stele_cli_report(consume->cli, result);
}
