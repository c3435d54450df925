/* Passes libstele's descriptions to the functions of verdict/, for the command line and the console. It decides
 * nothing. */
#ifndef STELE_JSON_VERDICTS_H
#define STELE_JSON_VERDICTS_H

#include "client/stele.h"
#include "verdict/letters.h"
#include "verdict/replicas.h"
#include "verdict/restore.h"
#include "json/tree.h"

#define STELE_DEAD_LETTER_TOPIC_CONFIG "errors.deadletterqueue.topic.name"

struct stele_replicas_verdict stele_verdict_of_replicas(const struct stele_partition_description *partition,
                                                        bool is_leader_silent);

/** With `group` NULL, the lag is unknown. */
struct stele_group_tally stele_verdict_tally(const struct stele_group_description *group);
/** Of one partition, which counts as uncommitted in a share group too. */
enum stele_lag_state stele_verdict_of_offset(const struct stele_committed_offset *offset);

enum { STELE_LETTER_TOPIC_BYTES = 256 };
/** These three describe configs, and so poll. False: the group's configs cannot be described. "": it has no topic. */
bool stele_verdict_letter_topic(struct stele_client *client, const char *group_id,
                                char out_topic[STELE_LETTER_TOPIC_BYTES]);
enum stele_letters_cause stele_verdict_of_letter_topic(struct stele_client *client, const char *topic,
                                                       bool is_read_by_group);
/** Adds a share group's "dead_letter_" keys to `to`. The topic is left out unless the user may describe it. */
void stele_json_letters(struct stele_document *document, cJSON *to, struct stele_client *client,
                        const struct stele_group_description *group);

struct stele_missing_range stele_missing_range_of(const struct stele_log_description *log);
/** `logs` are those of stele_topic_logs, or NULL. NULL: they lack the partition. */
const struct stele_log_description *stele_verdict_find_log(const struct stele_log_descriptions *logs, const char *topic,
                                                           int32_t partition);
/** These three borrow `failure` from their arguments. `backup` may be NULL in the last two, as in verdict/restore.h,
 * and so may the logs. */
struct stele_restore_verdict stele_verdict_of_controller(const struct stele_backup_description *backup);
struct stele_restore_verdict stele_verdict_of_log(const struct stele_backup_description *backup,
                                                  const struct stele_log_description *log, int64_t saved_end);
struct stele_restore_verdict stele_verdict_of_topic(const struct stele_backup_description *backup,
                                                    const struct stele_backup_topic *topic,
                                                    const struct stele_log_descriptions *logs);
/** Adds "state", "state_cause" and "reason" of the whole backup to the root. */
void stele_json_backup_state(struct stele_document *document, enum stele_restore_cause cause);

#endif
