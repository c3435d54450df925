/* Describes and alters the cluster's backup. */
#include "client/admin/admin_internal.h"

#include "base/bucket.h"
#include "base/sort.h"

#include <string.h>

static void make_topic(struct stele_answer_memory *memory, const struct stele_backed_up_topic *from,
                       struct stele_backup_topic *to)
{
    int64_t *offsets = stele_answer_alloc(memory, (from->end_offset_count + 1) * sizeof(*offsets));
    for (size_t i = 0; offsets != NULL && i < from->end_offset_count; i++)
        offsets[i] = from->end_offsets[i];
    *to = (struct stele_backup_topic){.name = stele_answer_text(memory, from->name),
                                      .partition_count = from->end_offset_count,
                                      .end_offsets = offsets};
}

static int compare_topics(const void *a, const void *b)
{
    const struct stele_backup_topic *left = *(void *const *)a, *right = *(void *const *)b;
    return strcmp(left->name, right->name);
}

static const char *writer_state_name(enum stele_writer_state state)
{
    return state == STELE_WRITER_SOLE        ? "sole"
           : state == STELE_WRITER_UNCLAIMED ? "unclaimed"
           : state == STELE_WRITER_CONTESTED ? "contested"
                                             : "stopped";
}

static void take_backup(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_describe_backup_response *from = &response->body.describe_backup;
    struct stele_backup_description *to = waited->arg;
    struct stele_answer_memory *memory = stele_answer_of(to);
    const char *bucket_id = from->bucket_id != NULL ? from->bucket_id : from->cluster_id;
    stele_waited_end(waited, from->err, from->message);
    *to = (struct stele_backup_description){.cluster_id = stele_answer_text(memory, from->cluster_id),
                                            .url = stele_answer_text(memory, from->url),
                                            .endpoint = stele_answer_text(memory, from->endpoint),
                                            .region = stele_answer_text(memory, from->region),
                                            .is_enabled = from->is_enabled,
                                            .interval_ms = from->interval_ms,
                                            .snapshot_offset = from->snapshot_offset > 0 ? from->snapshot_offset : -1,
                                            .snapshot_ms = from->snapshot_offset > 0 ? from->snapshot_ms : -1,
                                            .has_end_offsets = from->has_end_offsets,
                                            .cause = stele_bucket_cause_name((enum stele_bucket_cause)from->cause),
                                            .failure = stele_answer_text(memory, from->failure),
                                            .hidden_count = from->hidden_count,
                                            .topic_count = from->topic_count,
                                            .bucket_id = stele_answer_text(memory, bucket_id),
                                            .writer_state = writer_state_name(from->writer_state),
                                            .other_writer_ms = from->other_writer_ms > 0 ? from->other_writer_ms : -1,
                                            .history_ms = from->history_ms,
                                            .is_unchecked = from->is_unchecked,
                                            .is_unverified = from->is_unverified,
                                            .oldest_ms = from->oldest_ms > 0 ? from->oldest_ms : -1};
    STELE_ANSWER_LIST(memory, to->topics, from->topic_count, from->topics, struct stele_backup_topic, make_topic);
    if (!memory->is_out_of_memory)
        stele_sort((void *)(uintptr_t)to->topics, to->topic_count, sizeof(void *), compare_topics);
}

struct stele_result stele_backup_describe(struct stele_client *client, struct stele_backup_description **out_backup)
{
    STELE_CALL(client);
    STELE_REQUIRE(out_backup);
    struct stele_error error = {.text = ""};
    struct stele_backup_description *backup = stele_answer_new(client, sizeof(*backup));
    struct stele_waited waited = {.take = take_backup, .error = &error, .arg = backup};
    struct stele_request request = {.header.api = STELE_API_DESCRIBE_BACKUP};
    void *made = NULL;
    const enum stele_err err = backup != NULL ? stele_client__wait_for(client, &waited, &request) : STELE_NO_MEMORY;
    const struct stele_result result = stele_answer_finish(err, &error, backup, &made);
    *out_backup = made;
    return result;
}

void stele_backup_description_free(struct stele_backup_description *backup)
{
    stele_answer_free(backup);
}

static void take_altered(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_alter_backup_response *from = &response->body.alter_backup;
    stele_waited_end(waited, from->err, from->message);
    if (from->err == STELE_OK && waited->arg != NULL)
        *(int64_t *)waited->arg = from->metadata_offset;
}

struct stele_result stele_backup_alter(struct stele_client *client, enum stele_backup_change change,
                                       int64_t *out_metadata_offset)
{
    STELE_CALL(client);
    static const enum stele_backup_action actions[] = {[STELE_ALTER_BACKUP_UPLOAD] = STELE_BACKUP_UPLOAD,
                                                       [STELE_ALTER_BACKUP_CHECK] = STELE_BACKUP_CHECK,
                                                       [STELE_ALTER_BACKUP_OTHER_WRITER_GONE] =
                                                           STELE_BACKUP_OTHER_WRITER_GONE,
                                                       [STELE_ALTER_BACKUP_NEW_IDENTITY] = STELE_BACKUP_NEW_IDENTITY};
    if ((size_t)change >= STELE_ARRAY_LEN(actions))
        return stele_client__failure(STELE_INVALID_ARGUMENT, "%d is not a stele_backup_change", (int)change);
    const bool resumes = change == STELE_ALTER_BACKUP_OTHER_WRITER_GONE || change == STELE_ALTER_BACKUP_NEW_IDENTITY;
    struct stele_error error = {.text = ""};
    struct stele_waited waited = {.take = take_altered, .error = &error, .is_change = resumes, .is_sent_once = resumes};
    struct stele_request request = {.header.api = STELE_API_ALTER_BACKUP, .body.alter_backup.action = actions[change]};
    waited.arg = out_metadata_offset;
    const enum stele_err err = stele_client__wait_for(client, &waited, &request);
    return stele_client__result(err, error.text);
}
