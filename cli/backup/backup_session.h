/* A backup that a command reads from the bucket itself, with the credentials of its own environment. */
#ifndef STELE_CLI_BACKUP_BACKUP_SESSION_H
#define STELE_CLI_BACKUP_BACKUP_SESSION_H

#include "cli/common/document.h"
#include "host/remote/bucket.h"
#include "node/backup/backup.h"

/** What the lines of `list`, `verify` and `restore` begin with. */
struct stele_backup_line {
    struct stele_cli_words words;
    const char *cluster_id; /* a home */
    const char *at;         /* NULL: the newest snapshot */
    struct stele_bucket_options bucket;
    bool must_find;      /* as in struct stele_backup_choice */
    bool only_inspects;  /* likewise */
    int64_t patience_ms; /* as in struct stele_backup_io; 0: its own */
};

/* clang-format off */
#define STELE_BACKUP_OPTIONS                                                                                           \
    {.name = "--cluster", .value = "ID", .kind = STELE_CLI_TEXT, .at = offsetof(struct stele_backup_line, cluster_id), \
     .help = "the cluster whose backup to read, if several have used the URL"},                                        \
    {.name = "--endpoint", .value = "URL", .kind = STELE_CLI_TEXT,                                                     \
     .at = offsetof(struct stele_backup_line, bucket.endpoint), .help = "an S3-compatible store (AWS_ENDPOINT_URL)"},  \
    {.name = "--region", .value = "REGION", .kind = STELE_CLI_TEXT,                                                    \
     .at = offsetof(struct stele_backup_line, bucket.region), .help = "the bucket's region (AWS_REGION)"},             \
    {.name = "--addressing-style", .value = "auto|path|virtual", .kind = STELE_CLI_CHOICE,                             \
     .at = offsetof(struct stele_backup_line, bucket.addressing_style),                                                \
     .help = "as the setting remote.storage.addressing.style (auto)"}
#define STELE_BACKUP_AT_OPTION                                                                                         \
    {.name = "--at", .value = "TIME", .kind = STELE_CLI_TEXT, .at = offsetof(struct stele_backup_line, at),            \
     .help = "take the newest snapshot at or before this time (the newest)"}
/* clang-format on */

struct stele_backup_session {
    const struct stele_cli *cli;
    struct stele_mem mem;
    struct stele_vfs *vfs;
    struct stele_loop *loop;
    struct stele_bucket *bucket;
    struct stele_backup *backup;
    struct stele_document document;
    struct stele_error error; /* of opening it */
    bool is_quiet;            /* about retries */
};

/** Loads the snapshot, and describes the choice in the document. Returns the exit code. Close it after a failure
 * too. */
int stele_backup_session_open(struct stele_backup_session *session, const struct stele_cli *cli,
                              const struct stele_backup_line *line);
/** Loads the snapshot of `at_ms` (struct stele_backup_choice), and prints nothing. `error` has the result. */
void stele_backup_session_try(struct stele_backup_session *session, const struct stele_cli *cli,
                              const struct stele_backup_line *line, int64_t at_ms);
/** Describes the snapshot and its topics in the document. */
void stele_backup_session_describe(struct stele_backup_session *session);
/** Loads another of the source's snapshots. Returns the exit code; `*out_err` is as in struct stele_snapshot_load. */
int stele_backup_session_load(struct stele_backup_session *session, int at, struct stele_image *image,
                              enum stele_err *out_err);
/** Waits for one GET or LIST. Returns the exit code. */
int stele_backup_session_call(struct stele_backup_session *session, struct stele_bucket_call *inout_call);
/** Waits for the work that was begun, and adds its totals and its damage to the document. Returns the exit code, which
 * damage does not change. */
int stele_backup_session_wait(struct stele_backup_session *session);
void stele_backup_session_close(struct stele_backup_session *session);

/** Print those parts of the document for a person. */
void stele_backup_view_snapshot(const struct stele_cli *cli, const cJSON *root);
void stele_backup_view_damage(const cJSON *root);

#endif
