/* `stele consume --share-group`: prints records, or runs a program for each. A record is accepted only after it is
 * delivered (cli/records/output.h), or its program has exited with 0. */
#include "base/err.h"
#include "base/types.h"
#include "cli/common/connection.h"
#include "cli/common/dead_letters.h"
#include "cli/common/options.h"
#include "cli/common/places.h"
#include "cli/records/consume.h"
#include "cli/records/output.h"
#include "cli/records/program.h"
#include "client/share/share_worker.h"
#include "host/system/clock.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    WAIT_MS = 100,
    QUICK_WAIT_MS = 2, /* for what cannot be polled: a pipe's reader, or a program without a descriptor */
    DRAIN_MS = 1000,
    STOP_GAP_MS = 1000, /* between the signals for a job and for its worker */
    JOIN_PATIENCE_MS = 10000,
    NOTICE_INTERVAL_MS = 5000,
    PRINTED_RECORDS_MAX = 500,
    RENEWALS_PER_LOCK = 3,
    RENEWAL_INTERVAL_MAX_MS = 1000, /* of a running job; a renewal is also how it learns that its lock is lost */
};
enum { FIRST_PAUSE_MS = 1000, PAUSE_FACTOR = 4, DEFAULT_PAUSE_MAX_MS = 60000 };      /* of a record */
enum { FREE_FAILURES = 32, FIRST_BACKOFF_MS = 100, DEFAULT_BACKOFF_MAX_MS = 10000 }; /* of the worker */

enum { SUSPECTS_MAX = 32, SUSPECTS_IDLE_MS = 10000 };

/* A record whose program has exited with 126 or 127. It is held until another run shows whose fault that was. */
struct suspect {
    struct stele_share_record record; /* only its place and its delivery count */
    int status;
};

struct worker {
    struct stele_consume *consume;
    struct stele_share_consumer *consumer;
    struct stele_output output;
    struct stele_program program;
    struct stele_consume_outage outage;
    struct stele_result failure;
    const struct stele_share_record *running;                          /* NULL: no program runs */
    enum { RENEWAL_WORKS, RENEWAL_FORBIDDEN, RENEWAL_FAILED } renewal; /* of its lock */
    int32_t lock_ms;
    int64_t renew_ms;        /* INT64_MAX: no record is held */
    int64_t quiet_until_ms;  /* no further warning before */
    int64_t unconfirmed;     /* acknowledgements that failed */
    int64_t abandoned;       /* runs that were ended because their lock was lost */
    int64_t failures;        /* runs that failed since the last success */
    int64_t backoff_ms;      /* the worker's last pause since then; 0: none */
    int64_t retry_due_ms;    /* by then the pauses of the records that it released have ended */
    int64_t dropped;         /* records that failed for good without a dead letter */
    int64_t maybe_dropped;   /* the same, but their release was not confirmed */
    bool are_configs_hidden; /* ACLs refuse to describe the group's configs */
    struct suspect suspects[SUSPECTS_MAX];
    size_t suspect_count;
    int64_t suspected_ms, renew_suspects_ms; /* when the last was added, and when their locks are renewed */
};

static int64_t now_ms(void)
{
    return stele_clock_mono_us() / 1000;
}

static bool may_warn(struct worker *worker)
{
    if (now_ms() < worker->quiet_until_ms)
        return false;
    worker->quiet_until_ms = now_ms() + NOTICE_INTERVAL_MS;
    return true;
}

/* A node that refuses renewals names the config, and has checked before that the member still holds the record. */
static void note_failed_renewal(struct worker *worker, const struct stele_share_outcome *outcome)
{
    const struct stele_share_record *running = worker->running;
    if (running != NULL && outcome->offset == running->view.offset && outcome->partition == running->view.partition &&
        strcmp(outcome->topic, running->topic) == 0)
        worker->renewal =
            strstr(outcome->text, "share.renew.acknowledge.enable") != NULL ? RENEWAL_FORBIDDEN : RENEWAL_FAILED;
}

static void on_outcome(void *arg, const struct stele_share_outcome *outcome)
{
    struct worker *worker = arg;
    if (outcome->code == 0)
        return;
    if (outcome->type == STELE_ACK_RENEW)
        note_failed_renewal(worker, outcome);
    else
        worker->unconfirmed++;
    if (may_warn(worker))
        stele_consume_say(worker->consume, "warning: offset %lld of %s/%d may be delivered again: %s",
                          (long long)outcome->offset, outcome->topic, outcome->partition, outcome->text);
}

static void acknowledge(struct worker *worker, const char *topic, int32_t partition, int64_t offset, int type)
{
    const struct stele_result result =
        stele_share_consumer_acknowledge(worker->consumer, topic, partition, offset, type);
    on_outcome(worker, &(struct stele_share_outcome){topic, partition, offset, type, result.code, "its lock was lost"});
}

static bool is_renewal_due(struct worker *worker)
{
    if (now_ms() < worker->renew_ms)
        return false;
    worker->renew_ms = now_ms() + worker->lock_ms / RENEWALS_PER_LOCK;
    return true;
}

/* NULL: none came. */
static const struct stele_share_record *next_record(struct worker *worker, int wait_ms)
{
    const struct stele_share_record *record = NULL;
    const struct stele_result result = stele_share_consumer_next(worker->consumer, wait_ms, &record);
    if (result.code == 0) {
        worker->lock_ms = record->lock_ms;
        worker->renew_ms = stele_min_i64(worker->renew_ms, now_ms() + record->lock_left_ms / RENEWALS_PER_LOCK);
        stele_consume_count(worker->consume, record->topic, &record->view);
        return record;
    }
    if (!result.is_retriable && result.code != STELE_CORRUPT_MESSAGE)
        worker->failure = result;
    else if (result.code != STELE_REQUEST_TIMED_OUT && may_warn(worker))
        stele_consume_say(worker->consume, "%s; retrying", result.text);
    return NULL;
}

static bool should_stop(const struct worker *worker)
{
    const struct stele_consume *consume = worker->consume;
    return consume->records == consume->limit || worker->failure.code != 0 || consume->printer.error != 0 ||
           consume->has_timed_out || stele_consume_is_interrupted();
}

/* Printing. A mark's number has both the partition and the topic's place on the command line. */

static int32_t number_of(const struct stele_consume *consume, const struct stele_share_record *record)
{
    size_t at = 0;
    while (at + 1 < consume->topic_count && strcmp(consume->topics[at], record->topic) != 0)
        at++;
    return record->view.partition * STELE_CLI_LIST_MAX + (int32_t)at;
}

static void acknowledge_mark(struct worker *worker, const struct stele_output_mark *mark, int type)
{
    acknowledge(worker, worker->consume->topics[mark->partition % STELE_CLI_LIST_MAX],
                mark->partition / STELE_CLI_LIST_MAX, mark->offset, type);
}

static bool is_any(void *arg, int32_t number)
{
    (void)arg;
    (void)number;
    return true;
}

/* Returns once the printed records are delivered, or never will be. */
static void settle(struct worker *worker)
{
    struct stele_output *output = &worker->output;
    int64_t until_ms = INT64_MAX;
    for (;;) {
        if (stele_consume_is_interrupted() && until_ms == INT64_MAX) {
            (void)stele_output_drop(output, is_any, NULL, false);
            until_ms = now_ms() + DRAIN_MS;
        }
        stele_output_write(output);
        for (struct stele_output_mark mark; stele_output_next(output, &mark);)
            acknowledge_mark(worker, &mark, STELE_ACK_ACCEPT);
        if (now_ms() >= until_ms && stele_output_is_behind(output) && output->printer->error == 0)
            output->printer->error = EINTR;
        if (stele_output_is_settled(output) || output->printer->error != 0 || now_ms() >= until_ms)
            return;
        for (size_t i = is_renewal_due(worker) ? output->first : output->count; i < output->count; i++)
            acknowledge_mark(worker, &output->marks[i], STELE_ACK_RENEW);
        (void)stele_client_poll(worker->consume->client, stele_output_is_behind(output) ? 0 : QUICK_WAIT_MS);
    }
}

static void print_records(struct worker *worker, const struct stele_share_record *record)
{
    while (record != NULL && stele_consume_decode(worker->consume, record->topic, &record->view, &worker->failure)) {
        stele_output_add(&worker->output, record->topic, number_of(worker->consume, record), &record->view);
        record = should_stop(worker) || stele_output_level(&worker->output) > 0 ? NULL : next_record(worker, 0);
    }
    settle(worker);
}

/* Running a program. */

static void wait_for_program(struct worker *worker)
{
    struct stele_client *client = worker->consume->client;
    struct pollfd fds[] = {{.fd = worker->program.pid_fd, .events = POLLIN},
                           {.fd = stele_client_fd(client), .events = POLLIN}};
    const int client_ms = stele_client_wait_ms(client), most_ms = fds[0].fd < 0 ? QUICK_WAIT_MS : WAIT_MS;
    (void)poll(fds, STELE_ARRAY_LEN(fds), client_ms >= 0 && client_ms < most_ms ? client_ms : most_ms);
    (void)stele_client_poll(client, 0);
}

/* What becomes of a record whose release or rejection is confirmed. */
enum fate { FATE_RELEASED, FATE_REJECTED, FATE_DEAD_LETTER, FATE_STUCK, FATE_DROPPED };

/* No response says that a delivery was the last, so the group's configs must. FATE_RELEASED if they are unknown. */
static enum fate find_fate(struct worker *worker, int32_t delivery_count)
{
    static const char *const names[] = {"share.delivery.count.limit", STELE_DEAD_LETTER_TOPIC_CONFIG, NULL};
    const struct stele_consume *consume = worker->consume;
    struct stele_config *config = NULL;
    const char *letters = "";
    bool is_last = false;
    if (worker->are_configs_hidden)
        return FATE_RELEASED;
    const int code =
        stele_config_describe(consume->client, STELE_CONFIG_GROUP, consume->share_group, names, 0, &config).code;
    worker->are_configs_hidden = code == STELE_GROUP_AUTHORIZATION_FAILED;
    for (size_t i = 0; code == 0 && i < config->setting_count; i++) {
        const char *value = config->settings[i]->value;
        if (value == NULL)
            continue;
        if (strcmp(config->settings[i]->name, names[0]) == 0)
            is_last = delivery_count >= strtol(value, NULL, 10);
        else
            letters = value;
    }
    const bool is_stuck = is_last && letters[0] != 0 && stele_dead_letters_are_stuck(consume->client, letters);
    const enum fate last = is_stuck ? FATE_STUCK : letters[0] != 0 ? FATE_DEAD_LETTER : FATE_DROPPED;
    stele_config_free(config);
    return is_last ? last : FATE_RELEASED;
}

static int64_t pause_max_ms(const struct worker *worker, int64_t default_ms)
{
    return worker->consume->retry_backoff_ms >= 0 ? worker->consume->retry_backoff_ms : default_ms;
}

/* By default the four pauses between five deliveries add up to 81 seconds. */
static int32_t record_pause_ms(const struct worker *worker, int32_t delivery_count)
{
    const int64_t most_ms = pause_max_ms(worker, DEFAULT_PAUSE_MAX_MS);
    int64_t pause_ms = FIRST_PAUSE_MS;
    for (int32_t i = 1; i < delivery_count && pause_ms < most_ms; i++)
        pause_ms *= PAUSE_FACTOR;
    return (int32_t)stele_min_i64(pause_ms, most_ms);
}

/* Releases or rejects a record whose program has ended with `status`, as from waitpid. */
static void give_back(struct worker *worker, const struct stele_share_record *record, int status, bool rejects)
{
    /* A lock that has expired counts as a release, but one that a new leader has forgotten does not. */
    static const char *const texts[][2] = {
        [FATE_RELEASED] = {"is released", "is released"},
        [FATE_REJECTED] = {"may be rejected", "is rejected"},
        [FATE_DEAD_LETTER] = {"may go to the dead letter topic", "goes to the dead letter topic"},
        [FATE_STUCK] = {"may wait for a usable dead letter topic", "waits for a usable dead letter topic"},
        [FATE_DROPPED] = {"may have failed for good", "has failed for good"}};
    const struct stele_record_view *view = &record->view;
    const int64_t unconfirmed_before = worker->unconfirmed;
    const int32_t pause_ms = record_pause_ms(worker, record->delivery_count);
    if (rejects || stele_share_consumer_release_with_delay(worker->consumer, record->topic, view->partition,
                                                           view->offset, pause_ms)
                           .code != 0)
        acknowledge(worker, record->topic, view->partition, view->offset,
                    rejects ? STELE_ACK_REJECT : STELE_ACK_RELEASE);
    const bool has_ended = stele_share_consumer_commit(worker->consumer, -1).code != STELE_REQUEST_TIMED_OUT;
    const bool is_confirmed = has_ended && worker->unconfirmed == unconfirmed_before;
    enum fate fate = has_ended ? find_fate(worker, rejects ? INT32_MAX : record->delivery_count) : FATE_RELEASED;
    if (fate == FATE_RELEASED && rejects)
        fate = FATE_REJECTED;
    if (fate == FATE_RELEASED)
        worker->retry_due_ms = stele_max_i64(worker->retry_due_ms, now_ms() + pause_ms);
    *(is_confirmed ? &worker->dropped : &worker->maybe_dropped) += fate == FATE_DROPPED;
    stele_consume_say(worker->consume, "offset %lld of %s/%d %s after delivery %d: %s %s %d", (long long)view->offset,
                      record->topic, view->partition, texts[fate][is_confirmed], record->delivery_count,
                      worker->program.words[0], WIFEXITED(status) ? "exited with" : "was killed by signal",
                      WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
}

/* Some bad records must not delay the others, but a program that fails for all would use up the deliveries of the whole
 * backlog. So the worker itself pauses after many failures in a row, or after each if the node pauses no records. */
static void back_off(struct worker *worker, bool has_pauses)
{
    if (++worker->failures <= FREE_FAILURES && has_pauses)
        return;
    worker->backoff_ms = stele_min_i64(stele_max_i64(2 * worker->backoff_ms, FIRST_BACKOFF_MS),
                                       pause_max_ms(worker, DEFAULT_BACKOFF_MAX_MS));
    if (worker->failures == FREE_FAILURES + 1 && worker->backoff_ms > 0)
        stele_consume_say(worker->consume,
                          "%s has failed %d times in a row; this worker slows down until a run succeeds",
                          worker->program.words[0], FREE_FAILURES + 1);
    const int64_t until_ms = now_ms() + worker->backoff_ms;
    for (int64_t left_ms; !should_stop(worker) && (left_ms = until_ms - now_ms()) > 0;)
        (void)stele_client_poll(worker->consume->client, (int)stele_min_i64(left_ms, WAIT_MS));
}

/* Shells and wrappers such as timeout exit so if they cannot start a program. */
static bool may_not_have_started(const struct worker *worker, int status)
{
    const int code = WIFEXITED(status) ? WEXITSTATUS(status) : 0;
    return (code == 126 || code == 127) && code != worker->consume->reject_code;
}

static void hold_suspect(struct worker *worker, const struct stele_share_record *record, int status)
{
    struct stele_consume *consume = worker->consume;
    worker->suspects[worker->suspect_count++] =
        (struct suspect){{.topic = consume->topics[number_of(consume, record) % STELE_CLI_LIST_MAX],
                          .view = {.partition = record->view.partition, .offset = record->view.offset},
                          .delivery_count = record->delivery_count},
                         status};
    worker->suspected_ms = now_ms();
    stele_consume_say(consume,
                      "offset %lld of %s/%d waits: %s exited with %d, as for a missing program; this delivery counts "
                      "once another job can run",
                      (long long)record->view.offset, record->topic, record->view.partition, worker->program.words[0],
                      WEXITSTATUS(status));
    if (worker->suspect_count < SUSPECTS_MAX)
        return;
    worker->failure.code = STELE_IO;
    (void)snprintf(worker->failure.text, sizeof(worker->failure.text),
                   "%.200s has exited with 126 or 127 for %d jobs in a row, which stay in the queue: check the program "
                   "that it starts, or use --reject-code if the jobs are at fault",
                   worker->program.words[0], SUSPECTS_MAX);
}

static void renew_suspects(struct worker *worker)
{
    if (worker->suspect_count == 0 || now_ms() < worker->renew_suspects_ms)
        return;
    worker->renew_suspects_ms = now_ms() + stele_min_i64(worker->lock_ms / RENEWALS_PER_LOCK, RENEWAL_INTERVAL_MAX_MS);
    for (size_t i = 0; i < worker->suspect_count; i++) {
        const struct stele_share_record *record = &worker->suspects[i].record;
        acknowledge(worker, record->topic, record->view.partition, record->view.offset, STELE_ACK_RENEW);
    }
}

static void give_back_suspects(struct worker *worker)
{
    for (size_t i = 0; i < worker->suspect_count; i++)
        give_back(worker, &worker->suspects[i].record, worker->suspects[i].status, false);
    worker->suspect_count = 0;
}

static bool has_lost_reader(int fd)
{
    struct stat file;
    struct pollfd polled = {.fd = fd, .events = POLLOUT};
    return fstat(fd, &file) == 0 && (S_ISFIFO(file.st_mode) || S_ISSOCK(file.st_mode)) && poll(&polled, 1, 0) == 1 &&
           (polled.revents & (POLLERR | POLLHUP)) != 0;
}

/* The program writes to the worker's own output. Once nothing reads that, it may fail for every record. */
static bool check_output(struct worker *worker)
{
    const char *name = has_lost_reader(STDOUT_FILENO) ? "output" : has_lost_reader(STDERR_FILENO) ? "error" : NULL;
    if (name == NULL)
        return true;
    worker->failure.code = STELE_IO;
    (void)snprintf(worker->failure.text, sizeof(worker->failure.text),
                   "%.300s has failed, and nothing reads its standard %s any more; its record stays in the queue",
                   worker->program.words[0], name);
    return false;
}

/* Keeps the record's lock while its program runs. False: the lock is lost, and another worker may run the job. */
static bool await_program(struct worker *worker, const struct stele_share_record *record, int *out_status)
{
    const struct stele_record_view *view = &record->view;
    bool has_named_wait = false;
    worker->running = record;
    worker->renewal = RENEWAL_WORKS;
    worker->renew_ms = stele_min_i64(worker->renew_ms, now_ms() + RENEWAL_INTERVAL_MAX_MS);
    while (!stele_program_has_ended(&worker->program, out_status)) {
        const struct stele_share_lock lock = stele_share__lock_of(worker->consumer, record);
        if (!lock.is_held || worker->renewal == RENEWAL_FAILED)
            return false;
        worker->lock_ms = lock.lock_ms;
        if (worker->renewal == RENEWAL_WORKS && is_renewal_due(worker))
            acknowledge(worker, record->topic, view->partition, view->offset, STELE_ACK_RENEW);
        /* The group's lock duration may have become shorter. */
        worker->renew_ms = stele_min_i64(
            worker->renew_ms, now_ms() + stele_min_i64(lock.lock_ms / RENEWALS_PER_LOCK, RENEWAL_INTERVAL_MAX_MS));
        if (stele_consume_take_sigint()) /* a terminal's signal does not reach another process group */
            (void)kill(-worker->program.group, SIGINT);
        const bool was_interrupted = stele_consume_is_interrupted();
        if (was_interrupted && !has_named_wait)
            stele_consume_say(worker->consume, "waiting for %s (process %d) to finish offset %lld of %s/%d",
                              worker->program.words[0], (int)worker->program.pid, (long long)view->offset,
                              record->topic, view->partition);
        has_named_wait = was_interrupted;
        renew_suspects(worker);
        wait_for_program(worker);
    }
    return true;
}

static void abandon(struct worker *worker, const struct stele_share_record *record)
{
    const struct stele_record_view *view = &record->view;
    stele_program_end(&worker->program);
    stele_consume_say(worker->consume, "offset %lld of %s/%d has lost its lock in delivery %d, so %s was ended",
                      (long long)view->offset, record->topic, view->partition, record->delivery_count,
                      worker->program.words[0]);
    /* The node may still hold it for this worker. */
    (void)stele_share_consumer_acknowledge(worker->consumer, record->topic, view->partition, view->offset,
                                           STELE_ACK_RELEASE);
    worker->abandoned++;
    if (find_fate(worker, record->delivery_count) == FATE_DROPPED)
        worker->maybe_dropped++;
}

/* A platform that stops every process may signal the job first. A third of the lock's duration is always left. */
static void await_own_signal(struct worker *worker, int status)
{
    const int number = WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status) - 128;
    if (number != SIGTERM && number != SIGINT && number != SIGHUP)
        return;
    const int64_t until_ms = now_ms() + stele_min_i64(STOP_GAP_MS, worker->lock_ms / RENEWALS_PER_LOCK);
    for (int64_t left_ms; !stele_consume_is_interrupted() && (left_ms = until_ms - now_ms()) > 0;)
        (void)stele_client_poll(worker->consume->client, (int)stele_min_i64(left_ms, WAIT_MS));
}

static void run_program(struct worker *worker, const struct stele_share_record *record)
{
    const struct stele_record_view *view = &record->view;
    const bool has_pauses = stele_share__lock_of(worker->consumer, record).has_pauses;
    int status = 0;
    const int failure = stele_program_start(&worker->program, record);
    if (failure != 0) {
        worker->failure.code = STELE_IO;
        (void)snprintf(worker->failure.text, sizeof(worker->failure.text), "cannot run %.300s: %s",
                       worker->program.words[0], strerror(failure));
        return;
    }
    const bool has_ended = await_program(worker, record, &status);
    worker->running = NULL;
    if (has_ended)
        await_own_signal(worker, status);
    if (!has_ended) {
        abandon(worker, record);
    } else if (WIFEXITED(status) && WEXITSTATUS(status) == 0) {
        acknowledge(worker, record->topic, view->partition, view->offset, STELE_ACK_ACCEPT);
        worker->backoff_ms = worker->failures = 0;
        give_back_suspects(worker);
    } else if (stele_consume_is_interrupted()) { /* the signal is the likely cause; closing takes the record back */
        stele_program_end(&worker->program);
        stele_consume_say(worker->consume, "offset %lld of %s/%d stays in the queue, and this delivery does not count",
                          (long long)view->offset, record->topic, view->partition);
    } else if (may_not_have_started(worker, status)) {
        hold_suspect(worker, record, status);
    } else if (check_output(worker)) {
        const bool rejects = WIFEXITED(status) && WEXITSTATUS(status) == worker->consume->reject_code;
        give_back(worker, record, status, rejects);
        give_back_suspects(worker);
        if (!rejects)
            back_off(worker, has_pauses);
    }
}

/* The command. */

/* Neither an outage nor the pause of a record must look like the end of the records. */
static void note_idle(struct worker *worker)
{
    const struct stele_result status = stele_share_consumer_status(worker->consumer);
    stele_consume_note_idle(worker->consume, now_ms() >= worker->retry_due_ms, status.code != 0 ? JOIN_PATIENCE_MS : 0);
    if (worker->consume->has_timed_out)
        worker->failure = status;
    else if (stele_consume_outage_is_due(&worker->outage))
        stele_consume_outage_note(worker->consume, &worker->outage, &status, "all assigned partitions");
}

/* True: it has left the group only to hand back the suspects, for another worker or a repaired program. */
static bool work(struct worker *worker)
{
    struct stele_consume *consume = worker->consume;
    int64_t unconfirmed_before = 0;
    bool hands_back = false;
    while (!should_stop(worker) && !hands_back) {
        worker->renew_ms = INT64_MAX;
        renew_suspects(worker);
        const struct stele_share_record *record = next_record(worker, WAIT_MS);
        unconfirmed_before = worker->unconfirmed + worker->abandoned;
        if (record != NULL)
            (consume->exec != NULL ? run_program : print_records)(worker, record);
        if (record != NULL)
            stele_consume_note_idle(consume, false, 0);
        else if (worker->failure.code == 0)
            note_idle(worker);
        hands_back = record == NULL && worker->suspect_count > 0 && now_ms() - worker->suspected_ms >= SUSPECTS_IDLE_MS;
    }
    /* Otherwise each run with -n 1 would get the same record. */
    if (consume->records == consume->limit && worker->failure.code == 0 && !stele_consume_is_interrupted())
        give_back_suspects(worker);
    const bool leaves_suspects = worker->suspect_count > 0;
    worker->suspect_count = 0;
    /* What is still held could not be written or run. A worker that is restarted must not use up its deliveries. */
    stele_share__forget_held(worker->consumer);
    /* Earlier failures were warned of, and their records have come again. */
    const struct stele_result closed =
        stele_share_consumer_close(worker->consumer, worker->failure.code == 0 ? -1 : DRAIN_MS);
    if (worker->failure.code == 0 &&
        (closed.code == STELE_REQUEST_TIMED_OUT || worker->unconfirmed + worker->abandoned > unconfirmed_before)) {
        worker->failure.code = closed.code != 0 ? closed.code : STELE_INVALID_RECORD_STATE;
        (void)snprintf(worker->failure.text, sizeof(worker->failure.text),
                       "the last records were not acknowledged, and may be delivered again: %.400s",
                       closed.code != 0 ? closed.text : "their locks were lost");
    }
    if (leaves_suspects && should_stop(worker) && worker->failure.code == 0 && !stele_consume_is_interrupted()) {
        worker->failure.code = STELE_IO;
        (void)snprintf(worker->failure.text, sizeof(worker->failure.text),
                       "%.200s has exited with 126 or 127 for the last jobs, which stay in the queue: check the "
                       "program that it starts, or use --reject-code if the jobs are at fault",
                       worker->program.words[0]);
    }
    return !should_stop(worker);
}

/* Without --share-group the command starts at the oldest record, so a new group's silence would be a surprise. */
static void note_new_group(struct stele_consume *consume)
{
    static const char *const names[] = {"share.auto.offset.reset", NULL};
    struct stele_group_description *group = NULL;
    struct stele_config *config = NULL;
    if (stele_group_describe(consume->client, consume->share_group, 0, &group).code == STELE_GROUP_ID_NOT_FOUND &&
        stele_config_describe(consume->client, STELE_CONFIG_GROUP, consume->share_group, names, 0, &config).code == 0 &&
        config->setting_count == 1 && config->settings[0]->origin == STELE_CONFIG_OF_DEFAULT)
        stele_consume_say(consume,
                          "note: a new share group starts at the end of each partition; for older records, stop its "
                          "members and run: stele group reset-offsets GROUP TOPIC --to earliest");
    stele_group_description_free(group);
    stele_config_free(config);
}

static const char *property_or(const struct stele_consume *consume, const char *name, const char *otherwise)
{
    const char *value = stele_cli_property(consume->cli, name);
    return value != NULL ? value : otherwise;
}

static bool join(struct worker *worker)
{
    struct stele_consume *consume = worker->consume;
    char records[24];
    for (size_t i = 0; i < consume->topic_count && worker->failure.code == 0; i++) {
        struct stele_places_topic topic;
        worker->failure = stele_places_topic(consume->client, consume->topics[i], &topic);
    }
    if (worker->failure.code != 0)
        return false;
    note_new_group(consume);
    if (consume->exec != NULL)
        stele_dead_letters_warn(consume->client, consume->share_group, consume->topics);
    const int64_t printed =
        consume->limit > 0 ? stele_min_i64(consume->limit, PRINTED_RECORDS_MAX) : PRINTED_RECORDS_MAX;
    (void)snprintf(records, sizeof(records), "%d", consume->exec != NULL ? 1 : (int)printed);
    /* The consumer inherits the other properties from its client. A program or a reader may take any time. */
    const struct stele_setting settings[] = {
        {"group.id", consume->share_group},
        {"max.poll.records", property_or(consume, "max.poll.records", records)},
        {"max.poll.interval.ms", property_or(consume, "max.poll.interval.ms", "2147483647")},
        {NULL, NULL}};
    worker->consumer = stele_share_consumer_new(consume->client, settings, &worker->failure);
    if (worker->consumer == NULL)
        return false;
    stele_share_consumer_on_outcome(worker->consumer, on_outcome, worker);
    worker->failure = stele_share_consumer_subscribe(worker->consumer, consume->topics);
    return worker->failure.code == 0;
}

/* A program that cannot run would use up the deliveries of the records. */
static int check_program(struct worker *worker)
{
    const struct stele_consume *consume = worker->consume;
    const char *problem = stele_program_init(&worker->program, consume->exec);
    if (problem != NULL)
        return stele_cli_fail(consume->cli, STELE_CLI_USAGE, "--exec %s: %s", consume->exec, problem);
    problem = stele_program_check(&worker->program);
    if (problem != NULL)
        return stele_cli_fail(consume->cli, STELE_CLI_USAGE, "--exec: %s %s", worker->program.words[0], problem);
    return STELE_CLI_DONE;
}

static int report_dropped(const struct worker *worker)
{
    char more[64] = "";
    if (worker->maybe_dropped > 0)
        (void)snprintf(more, sizeof(more), ", and maybe %lld more", (long long)worker->maybe_dropped);
    return stele_cli_fail(worker->consume->cli, STELE_CLI_FAILED,
                          "records that failed for good: %lld%s; to keep such records, give the group a dead letter "
                          "topic with " STELE_DEAD_LETTER_TOPIC_CONFIG,
                          (long long)worker->dropped, more);
}

int stele_consume_in_share_group(struct stele_consume *consume)
{
    struct worker worker = {.consume = consume};
    int status = consume->exec != NULL ? check_program(&worker) : STELE_CLI_DONE;
    if (status == STELE_CLI_DONE) {
        stele_output_init(&worker.output, &consume->printer);
        while (join(&worker) && work(&worker)) {
            stele_share_consumer_free(worker.consumer);
            worker.consumer = NULL;
        }
        stele_share_consumer_free(worker.consumer);
        stele_output_deinit(&worker.output);
        status = stele_consume_end(consume, &worker.failure, false);
    }
    if (status == STELE_CLI_DONE && worker.dropped + worker.maybe_dropped > 0 && !stele_consume_is_interrupted())
        status = report_dropped(&worker);
    stele_program_deinit(&worker.program);
    return status;
}
