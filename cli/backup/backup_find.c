#include "cli/backup/backup_find.h"

#include "cli/backup/backup_choice.h"
#include "cli/backup/history_cost.h"
#include "cli/common/options.h"

#include <stdlib.h>

enum { CHECK_PATIENCE_MS = 3000 };

/* The endpoint that a node is configured with may be unreachable from here, so the environment wins. */
static int fill_line(const struct stele_cli *cli, const struct stele_backup_description *described,
                     struct stele_backup_line *inout_line)
{
    struct stele_bucket_options *bucket = &inout_line->bucket;
    if (!described->is_enabled || described->url[0] == 0)
        return stele_cli_fail(cli, STELE_CLI_FAILED,
                              "the cluster has no backup: set remote.storage.url and remote.backup.enable=true");
    bucket->url = described->url;
    if (bucket->endpoint == NULL && getenv("AWS_ENDPOINT_URL") == NULL && getenv("AWS_ENDPOINT_URL_S3") == NULL)
        bucket->endpoint = described->endpoint;
    if (bucket->region == NULL)
        bucket->region = described->region;
    inout_line->cluster_id = described->bucket_id;
    inout_line->must_find = true;
    return STELE_CLI_DONE;
}

int stele_backup_find(const struct stele_cli *cli, struct stele_backup_line *inout_line,
                      struct stele_backup_found *out_found)
{
    int status = STELE_CLI_DONE;
    *out_found = (struct stele_backup_found){.client = NULL};
    if (inout_line->words.count > 0) {
        inout_line->bucket.url = inout_line->words.items[0];
        inout_line->only_inspects = true;
        return STELE_CLI_DONE;
    }
    if (inout_line->cluster_id != NULL)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "--cluster needs the bucket's URL");
    out_found->client = stele_cli_client(cli, &status);
    if (out_found->client == NULL)
        return status;
    const struct stele_result result = stele_backup_describe(out_found->client, &out_found->described);
    return result.code == 0 ? fill_line(cli, out_found->described, inout_line)
                            : stele_cli_report_controlled(cli, &result);
}

void stele_backup_found_free(struct stele_backup_found *found)
{
    stele_backup_description_free(found->described);
    if (found->client != NULL)
        stele_client_free(found->client);
}

/* The cluster may have uploaded another snapshot since it was described. */
const char *stele_backup_find_problem(const struct stele_backup_source *source,
                                      const struct stele_backup_description *described)
{
    if (source->corrupt_count > 0 && source->choice.at_ms == STELE_BACKUP_AT_NEWEST)
        return "the newest metadata snapshot is corrupt";
    if (strcmp(described->writer_state, "stopped") == 0)
        return "the newest snapshot may be another writer's, and this cluster uploads nothing; see stele backup status";
    if (source->snapshots[source->snapshot_count - 1].point.at.end_offset < described->snapshot_offset)
        return "the bucket lacks the metadata snapshot that the cluster uploaded last";
    return NULL;
}

static int judge(const struct stele_cli *cli, const struct stele_backup_session *session,
                 const struct stele_backup_description *described)
{
    const struct stele_error *error = &session->error;
    if (error->err == STELE_NOT_FOUND || error->err == STELE_CORRUPT)
        return stele_cli_fail(cli, STELE_CLI_FAILED, "%s", error->text);
    if (error->err != STELE_OK)
        return stele_cli_fail(cli, STELE_CLI_DONE,
                              "warning: did not check that a restore finds this backup, because the bucket cannot be "
                              "read from here: %s",
                              error->text);
    const char *problem = stele_backup_find_problem(&session->backup->source, described);
    if (problem != NULL)
        return stele_cli_fail(cli, STELE_CLI_FAILED, "%s", problem);
    if (session->backup->source.needs_home && !stele_backup_has_records(&session->backup->source.image))
        (void)stele_cli_fail(
            cli, STELE_CLI_DONE,
            "warning: this backup's newest point has no records, and other clusters have used its URL, so a restore "
            "needs --cluster; stele backup list shows their ids");
    else if (session->backup->source.needs_home)
        (void)stele_cli_fail(cli, STELE_CLI_DONE,
                             "warning: several clusters have used this URL, so a restore needs --cluster %s",
                             described->bucket_id);
    return STELE_CLI_DONE;
}

void stele_backup_request_audit(const struct stele_cli *cli, struct stele_client *client)
{
    const struct stele_result result = stele_backup_alter(client, STELE_ALTER_BACKUP_CHECK, NULL);
    if (result.code == 0)
        (void)stele_cli_fail(cli, STELE_CLI_DONE, "the cluster now looks for missing objects; see stele backup status");
    else
        (void)stele_cli_fail(cli, STELE_CLI_DONE,
                             "warning: cannot start an audit, so the cluster may still report a current backup: %s",
                             result.text);
}

static void list_objects(struct stele_backup_session *session, const struct stele_backup_line *line,
                         struct stele_document *document, bool lists_all)
{
    struct stele_listed_chains lacking;
    stele_history_cost_add(session, document, lists_all, &lacking);
    if (lacking.count > 0) {
        struct stele_backup_session later;
        stele_backup_session_try(&later, session->cli, line, STELE_BACKUP_AT_NEWEST);
        const struct stele_backup *newest = later.error.err == STELE_OK ? later.backup : session->backup;
        stele_listed_chains_report(&lacking, &newest->source.image, document);
        stele_backup_session_close(&later);
    }
    stele_listed_chains_free(&lacking);
}

int stele_backup_find_check(const struct stele_cli *cli, const struct stele_backup_description *described,
                            struct stele_document *document, bool lists_all)
{
    struct stele_backup_line line = {.patience_ms = CHECK_PATIENCE_MS};
    struct stele_backup_session session;
    int status = fill_line(cli, described, &line);
    if (status != STELE_CLI_DONE)
        return status;
    stele_backup_session_try(&session, cli, &line, STELE_BACKUP_AT_NEWEST);
    status = judge(cli, &session, described);
    if (status == STELE_CLI_DONE && session.error.err == STELE_OK)
        list_objects(&session, &line, document, lists_all);
    stele_backup_session_close(&session);
    return status;
}
