/* What the modes of `stele consume` share: reading by assignment, in a consumer group and in a share group. */
#ifndef STELE_CLI_CONSUME_H
#define STELE_CLI_CONSUME_H

#include "cli/common/progress.h"
#include "cli/records/printer.h"
#include "cli/records/schema_source.h"
#include "schema/record_decoder.h"

struct stele_consume {
    struct stele_cli_words words; /* TOPIC[/PARTITIONS] */
    const char *format, *key_separator, *delimiter, *null_text, *rack, *client_id;
    const char *isolation;            /* NULL: not given */
    struct stele_cli_list partitions; /* of -p */
    int64_t limit, last;              /* of records; -1: none */
    struct stele_cli_place from, to;
    bool shows_null, is_from_beginning, exits_at_end, has_no_group;
    const char *group, *instance_id, *assignor;     /* NULL: not given */
    const char *share_group, *exec;                 /* likewise */
    int64_t session_timeout_ms, commit_interval_ms; /* -1: not given */
    int64_t retry_backoff_ms;                       /* likewise */
    int64_t reject_code;                            /* likewise */
    int64_t idle_timeout_ms;                        /* 0: none */
    bool decodes, has_raw_keys;
    struct stele_schema_source schemas;

    const struct stele_cli *cli;                /* own_cli */
    struct stele_cli own_cli;                   /* with --isolation-level among its properties */
    const char *topics[STELE_CLI_LIST_MAX + 1]; /* each once; NULL ends them */
    size_t topic_count;
    const char *word_partitions[STELE_CLI_LIST_MAX]; /* what followed each word's slash, or NULL */
    struct stele_client *client;
    struct stele_printer printer;
    struct stele_progress progress; /* on when the records do not go to the terminal */
    int64_t records;                /* given to the printer */
    int64_t idle_since_ms;          /* 0: it is not waiting for a record */
    bool has_timed_out;             /* of --idle-timeout */
    struct stele_record_decoder decoder;
    int64_t undecoded; /* records that were printed raw */
};

/* Throughput counts here: a fetch response is a large part of a segment. Records that were deleted before they were
 * read are skipped. */
#define STELE_CONSUME_SETTINGS(consume)                                                                                \
    {"max.partition.fetch.bytes", "8388608"}, {"auto.offset.reset", "earliest"},                                       \
    {                                                                                                                  \
        "client.rack", (consume)->rack                                                                                 \
    }

/** From now on SIGINT and SIGTERM, and in a group SIGHUP, only make stele_consume_is_interrupted true. */
void stele_consume_catch_signals(const struct stele_consume *consume);
bool stele_consume_is_interrupted(void);
/** Whether a SIGINT has come since the last call. */
bool stele_consume_take_sigint(void);
/** Counts a printed record and shows the progress. */
void stele_consume_count(struct stele_consume *consume, const char *topic, const struct stele_record_view *record);
/** Sets `has_timed_out` once `is_waiting` for a record has been true in every call for --idle-timeout, and for at
 * least `least_ms`. */
void stele_consume_note_idle(struct stele_consume *consume, bool is_waiting, int64_t least_ms);
/** Prints a line on standard error. */
__attribute__((format(printf, 2, 3))) void stele_consume_say(struct stele_consume *consume, const char *format, ...);
/** An on_reset callback; `arg` is the struct stele_consume. */
void stele_consume_say_reset(void *arg, const struct stele_reset *reset);

/** Reports a lasting outage once, and its end. All zero at first. */
struct stele_consume_outage {
    int64_t check_at_ms, since_ms; /* since_ms 0: there is none */
    bool has_warned;
};
/** Whether it is time to look at the consumer's status again. */
bool stele_consume_outage_is_due(struct stele_consume_outage *outage);
/** `subject` names what is read. */
void stele_consume_outage_note(struct stele_consume *consume, struct stele_consume_outage *outage,
                               const struct stele_result *status, const char *subject);

/** Where one partition is read. */
struct stele_consume_span {
    bool is_selected;
    int64_t start, stop; /* the offsets of --from and --to; `stop` is INT64_MAX without --to */
};
/** Finds the offsets of the selected ones among a topic's `count` partitions. Polls. */
struct stele_result stele_consume_find_spans(const struct stele_consume *consume, const char *topic, int32_t count,
                                             struct stele_consume_span *inout_spans);
/** The high watermark of a partition, whatever the isolation level. Polls. */
struct stele_result stele_consume_find_end(const struct stele_consume *consume, const char *topic, int32_t partition,
                                           int64_t *out_end);
/** Fails if --from is an offset beyond the partition's `end`, since reading would then start elsewhere. */
struct stele_result stele_consume_check_from(const struct stele_consume *consume, const char *topic, int32_t partition,
                                             int64_t end);
/** Ends the progress line, reports the printer's error, an early stop or `result`, and returns the exit code. */
int stele_consume_end(struct stele_consume *consume, const struct stele_result *result, bool is_before_to);

/** Checks the options of --decode, and gives the printer its decoder. Returns the exit code. Call close in either
 * case. */
int stele_consume_open_decoder(struct stele_consume *consume);
/** Call it before a record is printed. False: it must be neither printed nor committed, and the command ends. */
bool stele_consume_decode(struct stele_consume *consume, const char *topic, const struct stele_record_view *record,
                          struct stele_result *out_failure);
/** Reports the records that were not decoded, and returns the exit code that replaces `status`. */
int stele_consume_close_decoder(struct stele_consume *consume, int status);

/** Runs the command without --group. Returns the exit code. */
int stele_consume_alone(struct stele_consume *consume);
/** Runs the command with --group. Returns the exit code. */
int stele_consume_in_group(struct stele_consume *consume);
/** Runs the command with --share-group. Returns the exit code. */
int stele_consume_in_share_group(struct stele_consume *consume);

#endif
