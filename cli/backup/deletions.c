#include "cli/backup/deletions.h"

#include "base/plural.h"
#include "node/backup/backup_plan.h"
#include "node/metadata/metadata_snapshot.h"
#include "proto/acl.h"

#include <stdarg.h>
#include <stdio.h>

struct comparison {
    struct stele_document *document;
    cJSON *list;
    const struct stele_image *before, *after;
};

STELE_PRINTF(4, 5)
static void add(const struct comparison *comparison, const char *kind, const char *name, const char *format, ...)
{
    char detail[1024];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(detail, sizeof(detail), format, args);
    va_end(args);
    cJSON *row = stele_document_row(comparison->document, comparison->list);
    stele_document_text(comparison->document, row, "kind", kind);
    stele_document_text(comparison->document, row, "name", name);
    stele_document_text(comparison->document, row, "detail", detail);
}

static bool decides_retention(const char *name)
{
    return strstr(name, "retention") != NULL || strstr(name, "cleanup.policy") != NULL ||
           strstr(name, "remote.storage.enable") != NULL || strcmp(name, "remote.backup.history.ms") == 0;
}

/* Both may be NULL. */
static void compare_settings(const struct comparison *comparison, const char *subject,
                             const struct stele_image_settings *before, const struct stele_image_settings *after)
{
    for (int i = 0; before != NULL && i < before->count; i++) {
        const struct stele_image_change *now = stele_image_setting(after, before->names[i]);
        if (decides_retention(before->names[i]) && (now == NULL || strcmp(now->value, before->values[i]) != 0))
            add(comparison, "config", subject, "%s changed from %s to %s", before->names[i], before->values[i],
                now != NULL ? now->value : "the default");
    }
    for (int i = 0; after != NULL && i < after->count; i++) {
        if (decides_retention(after->names[i]) && stele_image_setting(before, after->names[i]) == NULL)
            add(comparison, "config", subject, "%s changed from the default to %s", after->names[i], after->values[i]);
    }
}

static void compare_defaults(const struct comparison *comparison)
{
    compare_settings(comparison, "(cluster)", &comparison->before->cluster, &comparison->after->cluster);
    for (const struct stele_image_node *node = comparison->after->nodes; node != NULL; node = node->next) {
        char name[64];
        (void)snprintf(name, sizeof(name), "(node %.40s)", node->subject);
        compare_settings(comparison, name,
                         stele_image_settings_of(comparison->before, STELE_SUBJECT_NODE, node->subject),
                         &node->settings);
    }
    if (stele_image_settings_of(comparison->after, STELE_SUBJECT_NODE, STELE_SNAPSHOT_DEFAULTS) == NULL)
        compare_settings(comparison, "(node " STELE_SNAPSHOT_DEFAULTS ")",
                         stele_image_settings_of(comparison->before, STELE_SUBJECT_NODE, STELE_SNAPSHOT_DEFAULTS),
                         NULL);
}

static void compare_security(const struct comparison *comparison)
{
    const struct stele_security_tables *before = &comparison->before->security.tables;
    const struct stele_security_tables *after = &comparison->after->security.tables;
    const char *named = NULL;
    for (size_t i = 0; i < before->verifiers.count; i++) {
        const struct stele_scram_record *user = &before->verifiers.entries[i]->scram;
        if ((named != NULL && strcmp(named, user->user) == 0) ||
            stele_security_verifier(after, user->user, user->mechanism) != NULL)
            continue;
        named = user->user;
        add(comparison, "user", user->user, "credentials deleted");
    }
    for (size_t i = 0; i < before->acls.count; i++) {
        const struct stele_acl_binding *acl = &before->acls.entries[i]->acl;
        if (stele_security_acl(after, acl) == NULL)
            add(comparison, "acl", acl->principal, "removed: %s %s on %s %s%s from host %s",
                acl->permission == STELE_PERMISSION_DENY ? "deny" : "allow", stele_operation_name(acl->operation),
                stele_resource_type_name(acl->resource_type), acl->name,
                acl->pattern_type == STELE_PATTERN_PREFIXED ? " (prefixed)" : "", acl->host);
    }
}

/* The offsets below `end_offset`. */
static int64_t offsets_below(const struct stele_image_partition *partition, int64_t end_offset)
{
    const struct stele_backup_range range = stele_backup_range_of(partition);
    return stele_max_i64(stele_min_i64(range.end_offset, end_offset) - range.start_offset, 0);
}

static void compare_offsets(const struct comparison *comparison, const struct stele_image_topic *before,
                            const struct stele_image_topic *after)
{
    int64_t offsets = 0, partition_count = 0;
    for (int32_t i = 0; i < before->partition_count && i < after->partition_count; i++) {
        const struct stele_tier_record *old = stele_tier_or_none(before->partitions[i].tier);
        const struct stele_tier_record *tier = stele_tier_or_none(after->partitions[i].tier);
        const int64_t gone =
            offsets_below(&before->partitions[i], stele_backup_range_of(&after->partitions[i]).start_offset);
        offsets += gone;
        partition_count += gone > 0;
        if (tier->superseded_version > old->superseded_version)
            add(comparison, "superseded", before->name, "the leader of partition %d lacked offsets %lld to %lld",
                (int)i, (long long)tier->superseded_offset, (long long)tier->superseded_end_offset - 1);
    }
    if (offsets > 0 && !before->is_internal)
        add(comparison, "records", before->name, "%lld offset%s trimmed or expired in %lld of %lld partition%s",
            STELE_COUNTED(offsets), (long long)partition_count, STELE_COUNTED(before->partition_count));
}

/* A new generation goes on from its own disks, which may have been older than the backup. */
static void compare_generations(const struct comparison *comparison, const struct stele_image_topic *before,
                                const struct stele_image_topic *after)
{
    int64_t offsets = 0, changed_count = 0;
    for (int32_t i = 0; i < before->partition_count; i++) {
        const struct stele_tier_record *old = stele_tier_or_none(before->partitions[i].tier);
        const struct stele_tier_record *tier =
            stele_tier_or_none(i < after->partition_count ? after->partitions[i].tier : NULL);
        offsets +=
            offsets_below(&before->partitions[i], INT64_MAX) - offsets_below(&before->partitions[i], tier->end_offset);
        changed_count += stele_tier_has_pieces(old) &&
                         (old->head.nonce != tier->head.nonce || old->head.end_offset != tier->head.end_offset);
    }
    if (offsets > 0)
        add(comparison, "abandoned", before->name, "at least %lld offset%s, by stele backup resume",
            STELE_COUNTED(offsets));
    else if (changed_count > 0)
        add(comparison, "abandoned", before->name, "stele backup resume may have replaced records in %lld partition%s",
            STELE_COUNTED(changed_count));
}

void stele_deletions_add(struct stele_document *document, cJSON *list, const struct stele_image *before,
                         const struct stele_image *after)
{
    const struct comparison comparison = {document, list, before, after};
    for (const struct stele_image_topic *topic = before->by_name; topic != NULL; topic = topic->by_name.next) {
        const struct stele_image_topic *same = stele_image_topic_of(after, &topic->topic_id);
        int64_t offsets = 0;
        for (int32_t i = 0; i < topic->partition_count; i++)
            offsets += offsets_below(&topic->partitions[i], INT64_MAX);
        if (same == NULL)
            add(&comparison, "topic", topic->name, "deleted; the backup has %lld offset%s", STELE_COUNTED(offsets));
        else
            compare_settings(&comparison, topic->name, &topic->settings, &same->settings);
    }
    compare_defaults(&comparison);
    compare_security(&comparison);
    for (const struct stele_image_topic *topic = before->by_name; topic != NULL; topic = topic->by_name.next) {
        const struct stele_image_topic *same = stele_image_topic_of(after, &topic->topic_id);
        if (same != NULL && !topic->is_internal && before->backup.generation != after->backup.generation)
            compare_generations(&comparison, topic, same);
        if (same != NULL)
            compare_offsets(&comparison, topic, same);
    }
}
