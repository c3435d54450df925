/* backup list: the points to which a backup can be restored, and what was deleted between them. */
#include "base/plural.h"
#include "cli/backup/backup_choice.h"
#include "cli/backup/backup_find.h"
#include "cli/backup/deletions.h"
#include "cli/backup/expiry.h"
#include "cli/common/format.h"
#include "cli/common/options.h"

#include <stdlib.h>

/* Without --all. */
enum { LOADS_MAX = 64, SEARCH_LOADS_MAX = 128, LOAD_BYTES_MAX = 256 << 20, SPANS_SHOWN = 10, ROWS_SHOWN = 8 };

struct line {
    struct stele_backup_line backup;
    bool wants_all;
};

/* A row of records that the retention of the point before them would delete again after a restore. */
struct expired {
    cJSON *span, *row; /* `row` is NULL once it has an earlier point */
    struct stele_uuid topic_id;
};

struct comparing {
    struct stele_backup_session *session;
    struct stele_image images[2];
    const struct stele_image *after;
    int after_at; /* in the source's snapshots */
    cJSON *spans;
    struct expired *expired; /* from realloc */
    size_t expired_count;
    int64_t corrupt_count;
    int64_t search_loads, search_bytes;
};

static int64_t time_of(const struct stele_backup_source *source, int at)
{
    return stele_backup_snapshot_ms(&source->snapshots[at]);
}

static enum stele_err expiry_of(const struct stele_image *image, const struct stele_image_topic *topic,
                                const cJSON *span, struct stele_expiry *out_expiry)
{
    *out_expiry = (struct stele_expiry){.has_records = false};
    if (topic == NULL || topic->partition_count == 0)
        return STELE_OK;
    return stele_expiry_of(image, topic, topic->partitions[0].state.replicas.ids[0],
                           stele_document_get(span, "after_ms", 0), out_expiry);
}

static enum stele_err note_expired(struct comparing *comparing, const struct stele_image *before, cJSON *span)
{
    cJSON *row;
    cJSON_ArrayForEach(row, cJSON_GetObjectItemCaseSensitive(span, "deleted"))
    {
        const char *kind = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(row, "kind"));
        const char *name = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(row, "name"));
        struct stele_expiry expiry;
        if (kind == NULL || name == NULL || strcmp(kind, "records") != 0)
            continue;
        const struct stele_image_topic *topic = stele_image_topic_named(before, name);
        if (expiry_of(before, topic, span, &expiry) != STELE_OK)
            return STELE_NO_MEMORY;
        if (!expiry.deletes_some)
            continue;
        struct expired *all = realloc(comparing->expired, (comparing->expired_count + 1) * sizeof(*all));
        if (all == NULL)
            return STELE_NO_MEMORY;
        all[comparing->expired_count++] = (struct expired){span, row, topic->topic_id};
        comparing->expired = all;
    }
    return STELE_OK;
}

/* The row gets a span that begins at `before_ms`, which it shares with the others of its old one. */
static void move_row(struct comparing *comparing, struct expired *expired, int64_t before_ms)
{
    struct stele_document *document = &comparing->session->document;
    const int64_t last_ms = stele_document_get(expired->span, "before_ms", 0);
    cJSON *rows = cJSON_GetObjectItemCaseSensitive(expired->span, "deleted");
    cJSON *span = cJSON_GetArrayItem(comparing->spans, cJSON_GetArraySize(comparing->spans) - 1);
    if (stele_document_get(span, "last_ms", -1) != last_ms || stele_document_get(span, "before_ms", -1) != before_ms) {
        span = stele_document_row(document, comparing->spans);
        stele_document_number(document, span, "before_ms", before_ms);
        stele_document_number(document, span, "after_ms", stele_document_get(expired->span, "after_ms", 0));
        stele_document_number(document, span, "last_ms", last_ms);
        if (stele_document_list(document, span, "deleted") == NULL)
            return;
    }
    (void)cJSON_AddItemToArray(cJSON_GetObjectItemCaseSensitive(span, "deleted"),
                               cJSON_DetachItemViaPointer(rows, expired->row));
    expired->row = NULL;
}

static bool is_longer(int64_t limit, int64_t other)
{
    return other >= 0 && (limit < 0 || limit > other);
}

/* Expired records are undone by the last point with a longer retention that would have kept them. */
static enum stele_err move_expired(struct comparing *comparing, const struct stele_image *before, int64_t before_ms)
{
    const struct stele_image *after = comparing->after;
    for (size_t i = 0; i < comparing->expired_count; i++) {
        struct expired *expired = &comparing->expired[i];
        struct stele_expiry old, now;
        if (expired->row == NULL)
            continue;
        if (expiry_of(before, stele_image_topic_of(before, &expired->topic_id), expired->span, &old) != STELE_OK ||
            expiry_of(after, stele_image_topic_of(after, &expired->topic_id), expired->span, &now) != STELE_OK)
            return STELE_NO_MEMORY;
        if (old.has_records && !old.deletes_all &&
            (is_longer(old.retention_ms, now.retention_ms) ||
             (!old.deletes_some && is_longer(old.retention_bytes, now.retention_bytes))))
            move_row(comparing, expired, before_ms);
    }
    return STELE_OK;
}

/* Compares that snapshot with the one that was loaded before it. One that the history has just dropped is left out. */
static int compare(struct comparing *comparing, int at)
{
    const struct stele_backup_source *source = &comparing->session->backup->source;
    struct stele_document *document = &comparing->session->document;
    struct stele_image *before = &comparing->images[comparing->after == &comparing->images[0]];
    enum stele_err err = STELE_OK;
    const int status = stele_backup_session_load(comparing->session, at, before, &err);
    comparing->corrupt_count += err == STELE_CORRUPT;
    if (status != STELE_CLI_DONE || err != STELE_OK)
        return status;
    cJSON *span = stele_document_row(document, comparing->spans);
    stele_document_number(document, span, "before_ms", time_of(source, at));
    stele_document_number(document, span, "after_ms", time_of(source, comparing->after_at));
    cJSON *rows = stele_document_list(document, span, "deleted");
    stele_deletions_add(document, rows, before, comparing->after);
    if (move_expired(comparing, before, time_of(source, at)) != STELE_OK ||
        note_expired(comparing, before, span) != STELE_OK)
        return stele_cli_fail(comparing->session->cli, STELE_CLI_FAILED, "out of memory");
    comparing->after = before;
    comparing->after_at = at;
    return STELE_CLI_DONE;
}

/* Applications such as Kafka Streams trim all the time. */
static bool has_only_trims(const cJSON *rows)
{
    const cJSON *row;
    cJSON_ArrayForEach(row, rows)
    {
        const char *kind = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(row, "kind"));
        if (kind != NULL && strcmp(kind, "records") != 0)
            return false;
    }
    return true;
}

/* Whether more than trims lie between that snapshot and the one that was compared last. A topic that came and went
 * between them still waits for the deletion of its objects. */
static int differs(struct comparing *comparing, int at, bool *out_differs)
{
    struct stele_image *before = &comparing->images[comparing->after == &comparing->images[0]];
    struct stele_document scratch;
    enum stele_err err = STELE_OK;
    const int status = stele_backup_session_load(comparing->session, at, before, &err);
    comparing->search_loads++;
    comparing->search_bytes += comparing->session->backup->source.snapshots[at].bytes;
    *out_differs = false;
    if (status != STELE_CLI_DONE || err != STELE_OK)
        return status;
    stele_document_init(&scratch);
    cJSON *rows = stele_document_list(&scratch, scratch.root, "deleted");
    stele_deletions_add(&scratch, rows, before, comparing->after);
    *out_differs = !has_only_trims(rows);
    stele_document_deinit(&scratch);
    for (const struct stele_image_purge *purge = comparing->after->purges; purge != NULL; purge = purge->next)
        *out_differs |=
            purge->record.metadata_offset >= comparing->session->backup->source.snapshots[at].point.at.end_offset;
    return STELE_CLI_DONE;
}

/* Finds the deletions other than trims among the points that are too many to compare, by bisection. */
static int search_deletions(struct comparing *comparing)
{
    const int oldest = comparing->session->backup->source.oldest;
    int status = STELE_CLI_DONE;
    while (status == STELE_CLI_DONE && comparing->search_loads < SEARCH_LOADS_MAX &&
           comparing->search_bytes < LOAD_BYTES_MAX) {
        int low = oldest, high = comparing->after_at;
        while (status == STELE_CLI_DONE && high - low > 1) {
            const int middle = low + (high - low) / 2;
            bool is_different = false;
            status = differs(comparing, middle, &is_different);
            *(is_different ? &low : &high) = middle;
        }
        if (status != STELE_CLI_DONE || low == oldest)
            break;
        if (high < comparing->after_at)
            status = compare(comparing, high);
        if (status == STELE_CLI_DONE)
            status = compare(comparing, low);
    }
    return status;
}

static void drop_empty(cJSON *spans)
{
    for (cJSON *span = spans != NULL ? spans->child : NULL, *next = NULL; span != NULL; span = next) {
        next = span->next;
        if (cJSON_GetArraySize(cJSON_GetObjectItemCaseSensitive(span, "deleted")) == 0)
            cJSON_Delete(cJSON_DetachItemViaPointer(spans, span));
    }
}

/* From the newest back, the points on both sides of each mark, and the oldest. Retention sets no mark, so the spans
 * between the marks count too. */
static int add_deletions(struct stele_backup_session *session, bool wants_all)
{
    const struct stele_backup_source *source = &session->backup->source;
    struct stele_document *document = &session->document;
    struct comparing comparing = {.session = session,
                                  .after = &source->image,
                                  .after_at = source->chosen,
                                  .spans = stele_document_list(document, document->root, "deletions"),
                                  .corrupt_count = source->corrupt_count};
    int64_t load_count = 0, bytes = 0, skipped_count = 0;
    int status = STELE_CLI_DONE;
    stele_image_init(&comparing.images[0], &session->mem);
    stele_image_init(&comparing.images[1], &session->mem);
    for (int at = source->chosen - 1; at >= source->oldest && status == STELE_CLI_DONE; at--) {
        const struct stele_backup_snapshot *snapshot = &source->snapshots[at];
        if (at > source->oldest && !snapshot[0].point.follows_deletion && !snapshot[1].point.follows_deletion &&
            snapshot[-1].point.generation == snapshot[1].point.generation)
            continue;
        bytes += snapshot->bytes;
        if (at == source->oldest && skipped_count > 0)
            status = search_deletions(&comparing);
        if (at > source->oldest && !wants_all && (++load_count > LOADS_MAX || bytes > LOAD_BYTES_MAX))
            skipped_count++;
        else if (status == STELE_CLI_DONE)
            status = compare(&comparing, at);
    }
    drop_empty(comparing.spans);
    free(comparing.expired);
    stele_document_number(document, document->root, "uncompared_points", skipped_count);
    stele_document_number(document, document->root, "corrupt_snapshots", comparing.corrupt_count);
    stele_image_deinit(&comparing.images[0]);
    stele_image_deinit(&comparing.images[1]);
    return status;
}

static void add_points(struct stele_document *document, const struct stele_backup_source *source)
{
    stele_document_number(document, document->root, "point_count", source->snapshot_count - source->oldest);
    stele_document_number(document, document->root, "oldest_ms", time_of(source, source->oldest));
    stele_document_number(document, document->root, "newest_ms", time_of(source, source->snapshot_count - 1));
    cJSON *list = stele_document_list(document, document->root, "points");
    for (int at = source->oldest; at < source->snapshot_count; at++) {
        cJSON *row = stele_document_row(document, list);
        stele_document_number(document, row, "time_ms", time_of(source, at));
        stele_document_number(document, row, "snapshot_offset", source->snapshots[at].point.at.end_offset);
        stele_document_number(document, row, "bytes", source->snapshots[at].bytes);
    }
}

/* `home` is what a restore needs for --cluster, or NULL. */
static void view_span(const cJSON *span, const char *home, bool wants_all)
{
    char before[STELE_FORMAT_BYTES], after[STELE_FORMAT_BYTES];
    const cJSON *row;
    int count = 0;
    stele_format_time(stele_document_get(span, "before_ms", 0), before);
    stele_format_time(stele_document_get(span, "after_ms", 0), after);
    (void)printf("\nGone by %s; to get it back, restore --at %s", after, before);
    if (home != NULL)
        (void)printf(" --cluster=%s", home);
    (void)puts("");
    cJSON_ArrayForEach(row, cJSON_GetObjectItemCaseSensitive(span, "deleted"))
    {
        if (count++ < ROWS_SHOWN || wants_all)
            stele_format_line(stdout, "  %s %s: %s",
                              cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(row, "kind")),
                              cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(row, "name")),
                              cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(row, "detail")));
    }
    if (count > ROWS_SHOWN && !wants_all)
        (void)printf("  and %d more; see --all\n", count - ROWS_SHOWN);
    if (stele_document_get(span, "last_ms", -1) < 0)
        return;
    stele_format_time(stele_document_get(span, "last_ms", 0), before);
    (void)printf("  That is before the retention changed. For later records too, use --keep-expired --at %s\n", before);
}

static void view(const struct stele_cli *cli, const cJSON *root, const char *home, bool wants_all)
{
    static const struct stele_view_column fields[] = {
        {"url", "bucket", STELE_VIEW_TEXT},          {"backup_cluster_id", "cluster", STELE_VIEW_TEXT},
        {"point_count", "points", STELE_VIEW_COUNT}, {"oldest_ms", "oldest", STELE_VIEW_TIME},
        {"newest_ms", "newest", STELE_VIEW_TIME},    {NULL, NULL, STELE_VIEW_TEXT}};
    static const struct stele_view_column columns[] = {{"time_ms", "POINT", STELE_VIEW_TIME},
                                                       {"snapshot_offset", "METADATA OFFSET", STELE_VIEW_COUNT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    const int64_t skipped_count = stele_document_get(root, "uncompared_points", 0);
    const cJSON *span;
    int trim_count = 0, other_count = 0, hidden_count = 0;
    stele_view_fields(stdout, root, fields, cli->is_exact);
    if (wants_all) {
        (void)puts("");
        stele_view_table(stdout, cJSON_GetObjectItemCaseSensitive(root, "points"), columns, cli->is_exact);
    }
    cJSON_ArrayForEach(span, cJSON_GetObjectItemCaseSensitive(root, "deletions"))
    {
        int *count = has_only_trims(cJSON_GetObjectItemCaseSensitive(span, "deleted")) ? &trim_count : &other_count;
        if ((*count)++ < SPANS_SHOWN || wants_all)
            view_span(span, home, wants_all);
        else
            hidden_count++;
    }
    if (trim_count + other_count == 0)
        (void)puts("\nThe points that were compared show no deletion.");
    if (hidden_count > 0)
        (void)printf("\n%lld more span%s deletions too; see --all.\n",
                     STELE_COUNTED_AS(hidden_count, " has", "s have"));
    if (skipped_count > 0)
        (void)printf("\n%lld older point%s not compared, next to a possible deletion; --all compares all.\n",
                     STELE_COUNTED_AS(skipped_count, " was", "s were"));
    stele_backup_choice_view(root);
}

static int list(const struct stele_cli *cli, const struct line *line)
{
    struct stele_backup_session session;
    struct stele_document *document = &session.document;
    int status = stele_backup_session_open(&session, cli, &line->backup);
    if (status == STELE_CLI_DONE) {
        add_points(document, &session.backup->source);
        status = add_deletions(&session, line->wants_all);
    }
    if (status == STELE_CLI_DONE && !stele_document_print(document, cli, &status)) {
        const struct stele_backup_source *source = &session.backup->source;
        const bool is_chosen = line->backup.cluster_id != NULL && !line->backup.must_find;
        view(cli, document->root, is_chosen || source->cluster_count > 1 ? source->home : NULL, line->wants_all);
    }
    const int64_t corrupt_count = stele_document_get(document->root, "corrupt_snapshots", 0);
    if (status == STELE_CLI_DONE && corrupt_count > 0)
        status = stele_cli_fail(cli, STELE_CLI_FAILED, "%lld of the points %s corrupt, and cannot be restored",
                                STELE_COUNTED_AS(corrupt_count, "is", "are"));
    stele_backup_session_close(&session);
    return status;
}

static int run(const struct stele_cli *cli, void *parsed)
{
    struct line *line = parsed;
    struct stele_backup_found found;
    int status = stele_backup_find(cli, &line->backup, &found);
    if (status == STELE_CLI_DONE)
        status = list(cli, line);
    stele_backup_found_free(&found);
    return status;
}

static const struct stele_cli_option options[] = {
    STELE_BACKUP_OPTIONS,
    {.name = "--all",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct line, wants_all),
     .help = "print every point and deletion, however many snapshots that downloads"},
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_backup_list = {
    .name = "backup list",
    .arguments = "[URL]",
    .words_max = 1,
    .summary = "list the points that a backup can restore, and what was deleted between them",
    .details =
        "It compares metadata snapshots, the newest first, and shows deleted topics, records, users and ACLs, and "
        "changed retention configs. Without --all it compares about 64 snapshots, and searches the others for all but "
        "trims. "
        "Without URL, it asks the cluster for its bucket. It reads the bucket itself, so it needs credentials.",
    .options = options,
    .line_bytes = sizeof(struct line),
    .run = run,
};
