#include "cli/backup/backup_session.h"

#include "cli/backup/superseded.h"
#include "cli/common/format.h"
#include "cli/common/options.h"
#include "cli/common/progress.h"
#include "host/disk/vfs_posix.h"
#include "host/system/heap.h"
#include "host/system/loop.h"

#include <stdlib.h>

enum { WAIT_MS = 250 };

static int64_t deadline(void *io)
{
    return stele_backup_io_deadline(io);
}

static void tick(void *io)
{
    stele_backup_io_tick(io);
}

static int run(struct stele_backup_session *session)
{
    const struct stele_backup *backup = session->backup;
    const struct stele_error *error = &backup->io.error;
    struct stele_progress progress;
    stele_progress_init(&progress);
    while (stele_backup_io_is_busy(&backup->io)) {
        stele_loop_run_once(session->loop, WAIT_MS);
        if (stele_progress_is_due(&progress))
            stele_progress_show(&progress, "%lld of %lld partitions", (long long)backup->partition_count,
                                (long long)backup->source.image.tally.known);
    }
    stele_progress_end(&progress);
    if (error->err == STELE_OK)
        return STELE_CLI_DONE;
    return stele_cli_fail(session->cli, error->err == STELE_NOT_FOUND ? STELE_CLI_MISSING : STELE_CLI_FAILED, "%s",
                          error->text);
}

static void list_clusters(const struct stele_backup_source *source)
{
    (void)fputs("Choose one with --cluster ID:\n", stderr);
    for (int i = 0; i < source->cluster_count; i++) {
        const struct stele_backup_cluster *cluster = &source->clusters[i];
        char id[STELE_UUID_TEXT_BYTES], time[STELE_FORMAT_BYTES], original[STELE_UUID_TEXT_BYTES] = "";
        stele_uuid_text(&cluster->id, id);
        stele_format_time(cluster->snapshots[0].modified_ms, time);
        for (int k = 0; k < source->cluster_count; k++) {
            if (stele_backup_is_restored_from(&cluster->id, &source->clusters[k].id, -1))
                stele_uuid_text(&source->clusters[k].id, original);
        }
        (void)fprintf(stderr, "  %s  last snapshot %s%s%s\n", id, time, original[0] != 0 ? ", restored from " : "",
                      original);
    }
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

static void add_snapshot(struct stele_backup_session *session)
{
    const struct stele_backup_source *source = &session->backup->source;
    struct stele_document *document = &session->document;
    stele_document_text(document, document->root, "url", session->bucket->url);
    stele_document_text(document, document->root, "backup_cluster_id", source->image.cluster_id);
    stele_document_number(document, document->root, "other_clusters", stele_max_i64(source->cluster_count - 1, 0));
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
    stele_view_fields(stdout, root, fields, cli->is_exact);
    (void)puts("");
    stele_view_table(stdout, cJSON_GetObjectItemCaseSensitive(root, "topics"), columns, cli->is_exact);
    stele_superseded_view(cli, root);
    if (stele_document_get(root, "other_clusters", 0) > 0)
        (void)puts("\nThe bucket also has the backup of a predecessor or a rehearsal of this cluster; see --cluster.");
    if (stele_document_get(root, "corrupt_snapshots", 0) > 0)
        (void)puts("\nWARNING: the newest metadata snapshot is corrupt, so this is an older one.");
}

int stele_backup_session_open(struct stele_backup_session *session, const struct stele_cli *cli,
                              const struct stele_backup_line *line)
{
    struct stele_error error;
    struct stele_uuid cluster_id;
    *session = (struct stele_backup_session){.cli = cli};
    stele_mem_init(&session->mem, stele_heap_source(), 0);
    stele_document_init(&session->document);
    if (line->cluster_id != NULL &&
        stele_uuid_parse(line->cluster_id, strlen(line->cluster_id), &cluster_id) != STELE_OK)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "'%.100s' is no cluster id", line->cluster_id);
    if (stele_bucket_new(&session->mem, &line->bucket, &session->bucket, &error) != STELE_OK)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "%s", error.text);
    session->vfs = stele_vfs_posix_new(&session->mem);
    if (session->vfs != NULL)
        session->loop = stele_loop_new(&(struct stele_loop_options){.mem = &session->mem, .vfs = session->vfs});
    session->backup = session->loop != NULL ? malloc(sizeof(*session->backup)) : NULL;
    if (session->backup == NULL)
        return stele_cli_fail(cli, STELE_CLI_FAILED, "out of memory");
    stele_backup_open(session->backup, stele_loop_env(session->loop), session->bucket,
                      line->cluster_id != NULL ? &cluster_id : NULL);
    stele_loop_set_core(session->loop, &(struct stele_loop_core){deadline, tick, &session->backup->io});
    const int status = run(session);
    if (status == STELE_CLI_DONE)
        add_snapshot(session);
    else if (session->backup->io.error.err == STELE_INVALID_ARGUMENT)
        list_clusters(&session->backup->source);
    return status;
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
        (void)printf("  and %lld more ranges\n", (long long)(count - STELE_BACKUP_DAMAGE_MAX));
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
