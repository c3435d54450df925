/* Sends the numbered records of `stele produce`, and stops at the first one that fails.
 *
 * A record that the topic may refuse is sent alone, after all earlier ones are acknowledged. So if it is refused,
 * exactly the records before it are stored. Any other failure aborts the producer: requests that are already in flight
 * may still succeed, and `outcomes` says which did.
 *
 * With a transactional id, all records are one transaction, which is committed only if nothing stopped the sender. */
#ifndef STELE_CLI_SENDER_H
#define STELE_CLI_SENDER_H

#include "cli/common/progress.h"
#include "cli/records/outcomes.h"
#include "cli/records/topic_limits.h"

struct stele_sender {
    /* Set by the owner before open. */
    const struct stele_cli *cli;
    const char *topic;
    const char *codec, *acks;
    const char *report_path;      /* NULL: none */
    const char *transactional_id; /* NULL: none */
    int64_t transaction_timeout_ms;
    const char *partition_hint;      /* follows the error for a partition that does not exist */
    bool is_typed;                   /* the input is a terminal: no progress is shown, and Ctrl-C is an ordinary end */
    struct stele_outcomes outcomes;  /* its `unit` */
    int64_t input_bytes, file_bytes; /* for the progress: so far, and in all (0: unknown) */

    int status;     /* the exit code; after a failure nothing more is sent */
    uint64_t sent;  /* records, including one that was refused before it left */
    int64_t now_ms; /* the wall clock at the last poll */

    /* Private; zero at first. */
    struct stele_client *client;
    struct stele_producer *producer;
    struct stele_transactor *transactor;
    bool has_begun, is_transaction_lost;
    struct stele_topic_limits limits;
    struct stele_progress progress;
    FILE *report;
    int64_t stalled_since_ms;
    uint64_t stalled_at;
    bool has_warned, has_warned_of_timestamp, is_aborted;
    bool is_alone; /* the pending record is the only one */
};

/** Connects, and from then on catches SIGINT and SIGTERM. False: the reason is on stderr. Call close in either case. */
bool stele_sender_open(struct stele_sender *sender);
/** Whether nothing has failed and no signal has come. */
bool stele_sender_is_running(const struct stele_sender *sender);
/** `number` must rise from call to call; `partition` -1 chooses by key. May poll. */
void stele_sender_send(struct stele_sender *sender, uint64_t number, int32_t partition,
                       const struct stele_record_in *record);
/** Whether record `number`, of which `bytes` have been read, may still fit into the topic. If not, the sender stops.
 * May poll. */
bool stele_sender_check_size(struct stele_sender *sender, uint64_t number, int64_t bytes);
/** Handles responses until `fd` is readable or the sender stops. */
void stele_sender_wait_for_input(struct stele_sender *sender, int fd);
/** Stops for an error of the input, and prints it. The records before it are still delivered. */
__attribute__((format(printf, 2, 3))) void stele_sender_fail(struct stele_sender *sender, const char *format, ...);
/** Waits for the pending records, reports the outcome, frees everything and returns the exit code. After a signal it
 * waits at most two seconds, and then ends the process with that signal, unless a transaction may be committed. */
int stele_sender_close(struct stele_sender *sender);

#endif
