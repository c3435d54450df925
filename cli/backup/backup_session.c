#include "cli/backup/backup_session.h"

#include "base/plural.h"
#include "cli/backup/backup_choice.h"
#include "cli/backup/superseded.h"
#include "cli/common/format.h"
#include "cli/common/options.h"
#include "cli/common/progress.h"
#include "cli/common/time_mistakes.h"
#include "host/disk/vfs_posix.h"
#include "host/remote/aws_profile.h"
#include "host/system/clock.h"
#include "host/system/heap.h"
#include "host/system/loop.h"

#include <stdlib.h>

enum { CLOCK_SKEW_MS = 300000, WAIT_MS = 250 };

static int64_t deadline(void *io)
{
    return stele_backup_io_deadline(io);
}

static void tick(void *io)
{
    stele_backup_io_tick(io);
}

static void show_progress(struct stele_progress *progress, const struct stele_backup *backup)
{
    const char *trouble = stele_backup_io_trouble(&backup->io);
    char done[STELE_FORMAT_BYTES], due[STELE_FORMAT_BYTES];
    stele_format_size(stele_backup_bytes_done(backup), done);
    stele_format_size(stele_max_i64(backup->bytes_due, stele_backup_bytes_done(backup)), due);
    stele_progress_show(progress, "%s of %s, %lld of %lld partition%s%s", done, due, (long long)backup->partition_count,
                        STELE_COUNTED(backup->source.image.tally.known), trouble != NULL ? "; retrying" : "");
}

/* A long wait for the store is announced once. */
static void await(struct stele_backup_session *session)
{
    const struct stele_backup *backup = session->backup;
    struct stele_progress progress;
    stele_progress_init(&progress);
    while (stele_backup_io_is_busy(&backup->io)) {
        stele_loop_run_once(session->loop, WAIT_MS);
        const char *trouble = stele_backup_io_trouble(&backup->io);
        if (trouble != NULL && backup->io.has_worked && !session->is_quiet) {
            session->is_quiet = true;
            stele_progress_wipe(&progress);
            (void)stele_cli_fail(session->cli, STELE_CLI_DONE, "warning: retrying for up to %lld s: %s",
                                 (long long)backup->io.patience_ms / 1000, trouble);
        }
        if (stele_progress_is_due(&progress) && backup->bytes_due + backup->partition_count > 0)
            show_progress(&progress, backup);
    }
    stele_progress_end(&progress);
}

static int run(struct stele_backup_session *session)
{
    const struct stele_error *error = &session->backup->io.error;
    await(session);
    if (error->err == STELE_OK)
        return STELE_CLI_DONE;
    return stele_cli_fail(session->cli, error->err == STELE_NOT_FOUND ? STELE_CLI_MISSING : STELE_CLI_FAILED, "%s",
                          error->text);
}

int stele_backup_session_load(struct stele_backup_session *session, int at, struct stele_image *image,
                              enum stele_err *out_err)
{
    struct stele_backup *backup = session->backup;
    struct stele_snapshot_load load = {.io = &backup->io, .home = backup->source.home, .image = image};
    stele_snapshot_load_begin(&load, &backup->source.snapshots[at]);
    const int status = run(session);
    stele_snapshot_load_deinit(&load);
    *out_err = load.error.err;
    return status;
}

static void called(struct stele_backup_call *call)
{
    (void)call;
}

int stele_backup_session_call(struct stele_backup_session *session, struct stele_bucket_call *inout_call)
{
    struct stele_backup_call call = {.call = *inout_call, .done = called};
    stele_backup_io_start(&session->backup->io, &call);
    const int status = run(session);
    *inout_call = call.call;
    return status;
}

/* The snapshot. */

static void add_topic(struct stele_document *document, cJSON *list, const struct stele_image_topic *topic)
{
    int64_t offsets = 0, bytes = 0, empty_count = 0, newest_ms = -1;
    bool is_tiered = false;
    cJSON *row = stele_document_row(document, list);
    stele_document_text(document, row, "topic", topic->name);
    cJSON *ranges = stele_document_list(document, row, "ranges");
    for (int32_t number = 0; number < topic->partition_count; number++) {
        const struct stele_tier_record *tier = stele_tier_or_none(topic->partitions[number].tier);
        const struct stele_backup_range range = stele_backup_range_of(&topic->partitions[number]);
        cJSON *item = stele_document_row(document, ranges);
        stele_document_number(document, item, "partition", number);
        stele_document_number(document, item, "start_offset", range.start_offset);
        stele_document_number(document, item, "end_offset", range.end_offset);
        offsets += range.end_offset - range.start_offset;
        bytes += stele_tier_bytes(tier);
        empty_count += range.start_offset == range.end_offset;
        is_tiered = is_tiered || tier->is_tiered;
        newest_ms = stele_max_i64(newest_ms, stele_tier_has_pieces(tier) ? tier->head.timestamp : -1);
    }
    stele_document_number(document, row, "partitions", topic->partition_count);
    stele_document_number(document, row, "empty_partitions", empty_count);
    stele_document_flag(document, row, "tiered", is_tiered);
    stele_document_number(document, row, "offsets", offsets);
    stele_document_number(document, row, "bytes", bytes);
    stele_document_known(document, row, "newest_record_ms", newest_ms);
}

/* A snapshot from before the new chain was complete still names the old one, and restores it. */
static void add_superseded(struct stele_document *document, cJSON *list, const struct stele_image_topic *topic)
{
    for (int32_t number = 0; number < topic->partition_count; number++) {
        const struct stele_tier_record *tier = stele_tier_or_none(topic->partitions[number].tier);
        const struct stele_piece_ref head = stele_tier_piece_ref(&tier->head);
        const struct stele_superseded loss = {.topic = topic->name,
                                              .partition = number,
                                              .log_end_offset = tier->superseded_offset,
                                              .backup_end_offset = tier->superseded_end_offset,
                                              .kept_until_ms = tier->superseded_until_ms};
        if (tier->superseded_version > 0 && !(stele_tier_has_pieces(tier) && stele_tier_keeps_superseded(tier, &head)))
            (void)stele_superseded_add(document, list, &loss);
    }
}

void stele_backup_session_describe(struct stele_backup_session *session)
{
    const struct stele_backup_source *source = &session->backup->source;
    struct stele_document *document = &session->document;
    const int later = stele_backup_source_before_deletion(source);
    stele_document_flag(document, document->root, "newest",
                        source->chosen + source->corrupt_count == source->snapshot_count - 1);
    stele_document_known(document, document->root, "before_deletion_ms",
                         later >= 0 ? stele_backup_snapshot_ms(&source->snapshots[later]) : -1);
    stele_document_number(document, document->root, "snapshot_offset", source->at.end_offset);
    stele_document_number(document, document->root, "snapshot_ms", source->snapshot_ms);
    stele_document_number(document, document->root, "corrupt_snapshots", source->corrupt_count);
    cJSON *list = stele_document_list(document, document->root, "topics");
    cJSON *superseded = stele_document_list(document, document->root, "superseded");
    for (const struct stele_image_topic *topic = source->image.by_name; topic != NULL; topic = topic->by_name.next) {
        if (!topic->is_internal || strcmp(topic->name, STELE_TXN_TOPIC_NAME) != 0)
            add_topic(document, list, topic);
        add_superseded(document, superseded, topic);
    }
}

void stele_backup_view_snapshot(const struct stele_cli *cli, const cJSON *root)
{
    static const struct stele_view_column fields[] = {{"url", "bucket", STELE_VIEW_TEXT},
                                                      {"backup_cluster_id", "cluster", STELE_VIEW_TEXT},
                                                      {"snapshot_ms", "snapshot", STELE_VIEW_TIME},
                                                      {NULL, NULL, STELE_VIEW_TEXT}};
    static const struct stele_view_column columns[] = {{"topic", "TOPIC", STELE_VIEW_TEXT},
                                                       {"partitions", "PARTITIONS", STELE_VIEW_COUNT},
                                                       {"empty_partitions", "EMPTY", STELE_VIEW_COUNT},
                                                       {"tiered", "TIERED", STELE_VIEW_TEXT},
                                                       {"offsets", "OFFSETS", STELE_VIEW_COUNT},
                                                       {"bytes", "SIZE", STELE_VIEW_SIZE},
                                                       {"newest_record_ms", "NEWEST RECORD", STELE_VIEW_TIME},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    const int64_t later_ms = stele_document_get(root, "before_deletion_ms", -1);
    char later[STELE_FORMAT_BYTES];
    stele_view_fields(stdout, root, fields, cli->is_exact);
    (void)puts("");
    stele_view_table(stdout, cJSON_GetObjectItemCaseSensitive(root, "topics"), columns, cli->is_exact);
    stele_superseded_view(cli, root);
    stele_backup_choice_view(root);
    if (stele_document_get(root, "corrupt_snapshots", 0) > 0)
        (void)puts("\nWARNING: the newest metadata snapshot is corrupt, so this is an older one.");
    if (later_ms < 0)
        return;
    stele_format_time(later_ms, later);
    (void)printf("\nThe later point %s is the last before a possible deletion, and may have more records;\n"
                 "see 'stele backup list'.\n",
                 later);
}

void stele_backup_session_try(struct stele_backup_session *session, const struct stele_cli *cli,
                              const struct stele_backup_line *line, int64_t at_ms)
{
    *session = (struct stele_backup_session){.cli = cli, .is_quiet = line->patience_ms > 0};
    stele_mem_init(&session->mem, stele_heap_source(), 0);
    stele_document_init(&session->document);
    const enum stele_err err = stele_bucket_new(&session->mem, &line->bucket, &session->bucket, &session->error);
    session->error.err = err == STELE_OK ? STELE_OK : STELE_INVALID_CONFIG;
    if (err != STELE_OK)
        return;
    struct stele_error warning;
    if (!session->is_quiet && stele_aws_profile_has_warning(&session->mem, line->bucket.url, &warning))
        (void)stele_cli_fail(cli, STELE_CLI_DONE, "warning: %s", warning.text);
    session->vfs = stele_vfs_posix_new(&session->mem);
    if (session->vfs != NULL)
        session->loop = stele_loop_new(&(struct stele_loop_options){.mem = &session->mem, .vfs = session->vfs});
    session->backup = session->loop != NULL ? malloc(sizeof(*session->backup)) : NULL;
    if (session->backup == NULL) {
        session->error = (struct stele_error){.err = STELE_NO_MEMORY, .text = "out of memory"};
        return;
    }
    const struct stele_backup_choice choice = {
        .home = line->cluster_id, .must_find = line->must_find, .only_inspects = line->only_inspects, .at_ms = at_ms};
    stele_backup_open(session->backup, stele_loop_env(session->loop), session->bucket, &choice);
    if (line->patience_ms > 0)
        session->backup->io.patience_ms = line->patience_ms;
    stele_loop_set_core(session->loop, &(struct stele_loop_core){deadline, tick, &session->backup->io});
    await(session);
    session->error = session->backup->io.error;
}

static int check_line(const struct stele_cli *cli, const struct stele_backup_line *line, int64_t *out_at_ms)
{
    const char *home = line->cluster_id;
    int64_t ms = STELE_OFFSET_LATEST;
    if (home != NULL &&
        (strlen(home) >= STELE_BUCKET_HOME_BYTES || strchr(home, '/') != NULL || !stele_bucket_key_is_valid(home)))
        return stele_cli_fail(cli, STELE_CLI_USAGE, "'%.100s' is no cluster id", home);
    if (line->at != NULL && !stele_cli_time(line->at, stele_clock_wall_ms(), &ms))
        return stele_cli_fail(cli, STELE_CLI_USAGE, "--at: '%.100s' is no time, such as -2h or 2027-01-31T09:30",
                              line->at);
    if (line->at != NULL && ms > stele_clock_wall_ms() + CLOCK_SKEW_MS &&
        (line->at[0] != '@' || ms < STELE_BACKUP_TIME_MS_MAX))
        return stele_cli_fail(cli, STELE_CLI_USAGE,
                              "--at: '%.100s' is in the future; a time is in UTC unless it ends in an offset, such as "
                              "+09:00",
                              line->at);
    *out_at_ms = ms == STELE_OFFSET_LATEST     ? STELE_BACKUP_AT_NEWEST
                 : ms == STELE_OFFSET_EARLIEST ? STELE_BACKUP_AT_OLDEST
                                               : stele_max_i64(ms, 1);
    return line->at != NULL && line->at[0] == '@' ? stele_time_check_unit(cli, "--at", ms, true) : STELE_CLI_DONE;
}

int stele_backup_session_open(struct stele_backup_session *session, const struct stele_cli *cli,
                              const struct stele_backup_line *line)
{
    int64_t at_ms = 0;
    const int status = check_line(cli, line, &at_ms);
    *session = (struct stele_backup_session){.cli = cli};
    if (status != STELE_CLI_DONE)
        return status;
    stele_backup_session_try(session, cli, line, at_ms);
    const enum stele_err err = session->error.err;
    if (err == STELE_OK) {
        stele_backup_choice_add(&session->document, &session->backup->source);
        return STELE_CLI_DONE;
    }
    (void)stele_cli_fail(cli, err == STELE_INVALID_CONFIG ? STELE_CLI_USAGE : STELE_CLI_FAILED, "%s",
                         session->error.text);
    if (session->backup != NULL)
        stele_backup_choice_explain(&session->backup->source, err);
    return err == STELE_INVALID_CONFIG                                  ? STELE_CLI_USAGE
           : err == STELE_NOT_FOUND || err == STELE_OFFSET_OUT_OF_RANGE ? STELE_CLI_MISSING
                                                                        : STELE_CLI_FAILED;
}

/* The result. */

int stele_backup_session_wait(struct stele_backup_session *session)
{
    const struct stele_backup *backup = session->backup;
    struct stele_document *document = &session->document;
    const int status = run(session);
    stele_document_number(document, document->root, "objects_read", backup->object_count);
    stele_document_number(document, document->root, "bytes_read", backup->bytes);
    stele_document_number(document, document->root, "damaged_ranges", backup->damage_count);
    cJSON *list = stele_document_list(document, document->root, "damage");
    for (int64_t i = 0; i < stele_min_i64(backup->damage_count, STELE_BACKUP_DAMAGE_MAX); i++) {
        const struct stele_backup_damage *damage = &backup->damage[i];
        cJSON *row = stele_document_row(document, list);
        stele_document_text(document, row, "topic", damage->topic->name);
        stele_document_number(document, row, "partition", damage->partition);
        stele_document_number(document, row, "first_offset", damage->first_offset);
        stele_document_number(document, row, "last_offset", damage->end_offset - 1);
        stele_document_text(document, row, "reason", damage->why);
    }
    return status;
}

void stele_backup_view_damage(const cJSON *root)
{
    const int64_t count = stele_document_get(root, "damaged_ranges", 0);
    const cJSON *row;
    if (count > 0)
        (void)puts("\nThe bucket cannot give back these records:");
    cJSON_ArrayForEach(row, cJSON_GetObjectItemCaseSensitive(root, "damage"))
    {
        stele_format_line(stdout, "  %s-%lld, offsets %lld to %lld: %s",
                          cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(row, "topic")),
                          (long long)stele_document_get(row, "partition", 0),
                          (long long)stele_document_get(row, "first_offset", 0),
                          (long long)stele_document_get(row, "last_offset", 0),
                          cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(row, "reason")));
    }
    if (count > STELE_BACKUP_DAMAGE_MAX)
        (void)printf("  and %lld more range%s\n", STELE_COUNTED(count - STELE_BACKUP_DAMAGE_MAX));
}

void stele_backup_session_close(struct stele_backup_session *session)
{
    stele_bucket_free(session->bucket);
    if (session->backup != NULL)
        stele_backup_close(session->backup);
    free(session->backup);
    stele_loop_free(session->loop);
    stele_vfs_posix_free(session->vfs);
    stele_document_deinit(&session->document);
}
