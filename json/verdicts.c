#include "json/verdicts.h"

#include "base/bucket.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct stele_replicas_verdict stele_verdict_of_replicas(const struct stele_partition_description *partition,
                                                        bool is_leader_silent)
{
    const struct stele_replicas_facts facts = {.replicas = partition->replicas,
                                               .replica_count = partition->replica_count,
                                               .isr = partition->isr,
                                               .isr_count = partition->isr_count,
                                               .adding = partition->adding,
                                               .adding_count = partition->adding_count,
                                               .removing_count = partition->removing_count,
                                               .has_leader = partition->leader_id >= 0,
                                               .is_leader_silent = is_leader_silent};
    return stele_replicas_judge(&facts);
}

/* Groups. */

static void add_offset(struct stele_group_tally *tally, const struct stele_committed_offset *from)
{
    struct stele_share_progress window = {.message = ""};
    if (from->window != NULL)
        window = (struct stele_share_progress){.archiving_records = from->window->archiving_records,
                                               .failed_records = from->window->failed_records,
                                               .dead_letters = from->window->dead_letters,
                                               .deleted_records = from->window->deleted_records,
                                               .message = from->window->text};
    const struct stele_group_offset offset = {.offset = from->offset,
                                              .high_watermark = from->high_watermark,
                                              .lag_records = from->lag_records,
                                              .lag_ms = from->lag_ms,
                                              .shares = &window,
                                              .share_count = from->window != NULL};
    stele_group_tally_add(tally, &offset);
}

struct stele_group_tally stele_verdict_tally(const struct stele_group_description *group)
{
    if (group == NULL)
        return (struct stele_group_tally){.records = -1, .age_ms = -1};
    struct stele_group_tally tally = {.is_share = group->is_share};
    for (size_t i = 0; i < group->offset_count; i++)
        add_offset(&tally, group->offsets[i]);
    return tally;
}

enum stele_lag_state stele_verdict_of_offset(const struct stele_committed_offset *offset)
{
    struct stele_group_tally tally = {.is_share = false};
    add_offset(&tally, offset);
    return stele_lag_judge(&tally);
}

/* "": it has none. `config` may be NULL. */
static const char *value_of(const struct stele_config *config, const char *name)
{
    for (size_t i = 0; config != NULL && i < config->setting_count; i++) {
        if (strcmp(config->settings[i]->name, name) == 0 && config->settings[i]->value != NULL)
            return config->settings[i]->value;
    }
    return "";
}

bool stele_verdict_letter_topic(struct stele_client *client, const char *group_id,
                                char out_topic[STELE_LETTER_TOPIC_BYTES])
{
    static const char *const names[] = {STELE_DEAD_LETTER_TOPIC_CONFIG, NULL};
    struct stele_config *config = NULL;
    const int code = stele_config_describe(client, STELE_CONFIG_GROUP, group_id, names, 0, &config).code;
    (void)snprintf(out_topic, STELE_LETTER_TOPIC_BYTES, "%s", value_of(config, names[0]));
    stele_config_free(config);
    return code == 0;
}

/* 0, or why the topic cannot be described. It needs fewer rights than its configs. */
static int code_of_topic(struct stele_client *client, const char *topic)
{
    struct stele_topic_descriptions *topics = NULL;
    (void)stele_topic_describe(client, (const char *[]){topic, NULL}, &topics);
    const int code = topics != NULL && topics->topic_count == 1 ? topics->topics[0]->code : STELE_UNREACHABLE;
    stele_topic_descriptions_free(topics);
    return code;
}

static bool is_offline(struct stele_client *client, const char *topic)
{
    struct stele_topic_descriptions *topics = NULL;
    bool lacks_leader = false;
    (void)stele_topic_describe(client, (const char *[]){topic, NULL}, &topics);
    for (size_t i = 0; topics != NULL && topics->topic_count == 1 && i < topics->topics[0]->partition_count; i++)
        lacks_leader |= topics->topics[0]->partitions[i]->leader_id < 0;
    stele_topic_descriptions_free(topics);
    return lacks_leader;
}

enum stele_letters_cause stele_verdict_of_letter_topic(struct stele_client *client, const char *topic,
                                                       bool is_read_by_group)
{
    static const char *const names[] = {"errors.deadletterqueue.group.enable", "cleanup.policy", NULL};
    struct stele_config *config = NULL;
    const int code =
        topic[0] != 0 ? stele_config_describe(client, STELE_CONFIG_TOPIC, topic, names, 0, &config).code : 0;
    const struct stele_letters_topic facts = {.is_set = topic[0] != 0,
                                              .exists = code == 0,
                                              .is_enabled = strcmp(value_of(config, names[0]), "true") == 0,
                                              .is_compacted = strstr(value_of(config, names[1]), "compact") != NULL,
                                              .is_read_by_group = is_read_by_group,
                                              .is_offline = config != NULL && is_offline(client, topic)};
    stele_config_free(config);
    const bool is_known =
        code == 0 || code == STELE_UNKNOWN_TOPIC_OR_PARTITION ||
        (code == STELE_TOPIC_AUTHORIZATION_FAILED && code_of_topic(client, topic) == STELE_UNKNOWN_TOPIC_OR_PARTITION);
    return is_known ? stele_letters_judge_topic(&facts) : STELE_LETTERS_UNCHECKED;
}

void stele_json_letters(struct stele_document *document, cJSON *to, struct stele_client *client,
                        const struct stele_group_description *group)
{
    const struct stele_group_tally tally = stele_verdict_tally(group);
    enum stele_letters_cause of_topic = STELE_LETTERS_UNCHECKED;
    char topic[STELE_LETTER_TOPIC_BYTES];
    if (stele_verdict_letter_topic(client, group->group_id, topic)) {
        bool is_read = false;
        for (size_t i = 0; i < group->offset_count; i++)
            is_read = is_read || strcmp(group->offsets[i]->topic, topic) == 0;
        of_topic = stele_verdict_of_letter_topic(client, topic, is_read);
        if (of_topic != STELE_LETTERS_UNCHECKED || code_of_topic(client, topic) == 0)
            stele_document_text(document, to, "dead_letter_topic", topic[0] != 0 ? topic : NULL);
    }
    const struct stele_letters_words *words =
        stele_letters_words_of(stele_letters_judge(of_topic, &tally, group->member_count > 0));
    stele_document_text(document, to, "dead_letter_state", words->state);
    stele_document_text(document, to, "dead_letter_cause", words->cause);
    if (words->problem == NULL)
        return;
    stele_document_text(document, to, "dead_letter_problem", words->cause);
    stele_document_text(document, to, "dead_letter_reason", words->problem);
}

/* Backups. */

static int32_t cause_named(const char *name)
{
    for (enum stele_bucket_cause cause = STELE_BUCKET_OK; cause <= STELE_BUCKET_UNCLAIMED; cause++) {
        if (strcmp(stele_bucket_cause_name(cause), name) == 0)
            return (int32_t)cause;
    }
    return STELE_BUCKET_OTHER;
}

/* Both return `out`, or NULL for NULL. */
static const struct stele_tier_status *status_of(const struct stele_tier_description *tier,
                                                 struct stele_tier_status *out)
{
    if (tier == NULL)
        return NULL;
    *out = (struct stele_tier_status){.is_tiered = tier->is_tiered,
                                      .start_offset = tier->start_offset,
                                      .local_start_offset = tier->local_start_offset,
                                      .superseded_end_offset = tier->superseded_end_offset,
                                      .lost_offset = tier->lost_offset,
                                      .lost_end_offset = tier->lost_end_offset,
                                      .cause = cause_named(tier->cause),
                                      .message = tier->failure,
                                      .is_unverified = tier->is_unverified};
    return out;
}

static const struct stele_describe_backup_response *response_of(const struct stele_backup_description *backup,
                                                                struct stele_describe_backup_response *out)
{
    if (backup == NULL)
        return NULL;
    const enum stele_writer_state writer = strcmp(backup->writer_state, "sole") == 0        ? STELE_WRITER_SOLE
                                           : strcmp(backup->writer_state, "unclaimed") == 0 ? STELE_WRITER_UNCLAIMED
                                           : strcmp(backup->writer_state, "contested") == 0 ? STELE_WRITER_CONTESTED
                                                                                            : STELE_WRITER_STOPPED;
    *out = (struct stele_describe_backup_response){.url = backup->url,
                                                   .is_enabled = backup->is_enabled,
                                                   .snapshot_offset = backup->snapshot_offset,
                                                   .has_end_offsets = backup->has_end_offsets,
                                                   .cause = cause_named(backup->cause),
                                                   .failure = backup->failure,
                                                   .hidden_count = backup->hidden_count,
                                                   .writer_state = writer,
                                                   .is_unchecked = backup->is_unchecked,
                                                   .is_unverified = backup->is_unverified};
    return out;
}

struct stele_missing_range stele_missing_range_of(const struct stele_log_description *log)
{
    struct stele_tier_status tier;
    return stele_restore_missing_range(status_of(log->tier, &tier));
}

static int compare_log(const void *key, const void *item)
{
    const struct stele_log_description *left = key, *right = *(const struct stele_log_description *const *)item;
    const int order = strcmp(left->topic, right->topic);
    return order != 0 ? order : (left->partition > right->partition) - (left->partition < right->partition);
}

const struct stele_log_description *stele_verdict_find_log(const struct stele_log_descriptions *logs, const char *topic,
                                                           int32_t partition)
{
    const struct stele_log_description key = {.topic = topic, .partition = partition};
    if (logs == NULL || logs->log_count == 0)
        return NULL;
    const struct stele_log_description *const *found =
        bsearch(&key, logs->logs, logs->log_count, sizeof(void *), compare_log);
    return found != NULL ? *found : NULL;
}

struct stele_restore_verdict stele_verdict_of_controller(const struct stele_backup_description *backup)
{
    struct stele_describe_backup_response response;
    return stele_restore_judge_controller(response_of(backup, &response));
}

struct stele_restore_verdict stele_verdict_of_log(const struct stele_backup_description *backup,
                                                  const struct stele_log_description *log, int64_t saved_end)
{
    struct stele_describe_backup_response response;
    struct stele_tier_status tier;
    struct stele_restore_partition facts = {.has_leader = false};
    if (log != NULL && log->code == 0 && log->replica_count > 0)
        facts = (struct stele_restore_partition){.has_leader = true,
                                                 .start_offset = log->log_start_offset,
                                                 .end_offset = log->high_watermark,
                                                 .tier = status_of(log->tier, &tier),
                                                 .saved_end = saved_end};
    return stele_restore_judge_partition(response_of(backup, &response), &facts);
}

struct stele_restore_verdict stele_verdict_of_topic(const struct stele_backup_description *backup,
                                                    const struct stele_backup_topic *topic,
                                                    const struct stele_log_descriptions *logs)
{
    struct stele_restore_verdict verdict = {.cause = STELE_RESTORE_NO_CAUSE};
    for (size_t i = 0; i < topic->partition_count; i++) {
        const struct stele_log_description *log = stele_verdict_find_log(logs, topic->name, (int32_t)i);
        stele_restore_merge(&verdict, stele_verdict_of_log(backup, log, topic->end_offsets[i]));
    }
    return verdict;
}

void stele_json_backup_state(struct stele_document *document, enum stele_restore_cause cause)
{
    stele_document_text(document, document->root, "state",
                        stele_restore_state_name(stele_restore_cluster_state(cause)));
    stele_document_text(document, document->root, "state_cause", stele_restore_cause_name(cause));
    stele_document_text(document, document->root, "reason", stele_restore_cause_text(cause));
}
