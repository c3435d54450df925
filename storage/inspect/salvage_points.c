/* Reads the state file of an input and the checkpoints and manifest beside it, and ignores those of another topic. */
#include "base/guard.h"
#include "storage/files/checkpoint.h"
#include "storage/files/manifest.h"
#include "storage/inspect/salvage_struct.h"

enum { GUARD_IGNORES_FOREIGN_MANIFEST = 3412 };

static void report_ignored(const struct stele_salvaging *s, const char *dir, enum stele_salvage_ignored what)
{
    if (s->options->ignored != NULL)
        s->options->ignored(s->options->arg, dir, what);
}

/* A checkpoint that is missing, corrupt or unreadable leaves its offset unchanged. */
static enum stele_err read_checkpoints(const struct stele_salvaging *s, const char *parent, const char *topic,
                                       int32_t partition, struct stele_salvage_points *points)
{
    const struct {
        const char *name;
        int64_t *offset;
    } files[] = {{STELE_LOG_START_FILE, &points->start},
                 {STELE_RECOVERY_POINT_FILE, &points->recovery_point},
                 {STELE_HIGH_WATERMARK_FILE, &points->high_watermark},
                 {STELE_CLEANER_OFFSET_FILE, &points->cleaned_offset}};
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        struct stele_checkpoint checkpoint;
        stele_checkpoint_init(&checkpoint, s->env->mem);
        const enum stele_err err = stele_checkpoint_read(&checkpoint, s->env->vfs, parent, files[i].name, NULL);
        if (err == STELE_OK)
            (void)stele_checkpoint_get(&checkpoint, topic, partition, files[i].offset);
        stele_checkpoint_deinit(&checkpoint);
        if (err == STELE_NO_MEMORY)
            return err;
    }
    return STELE_OK;
}

/* Resets `state` if it may be another partition's. False if the manifest's `entry` may be another topic's; the
 * checkpoints have no topic id, so that applies to them too. `entry` may be NULL. */
static bool check_owners(const struct stele_salvaging *s, const struct stele_salvage_input *input,
                         const struct stele_manifest_entry *entry, struct stele_log_state *state)
{
    /* A name alone does not tell the partition: a copy may be called "backup-2024". */
    struct stele_log_owner owner = {.partition = -1, .topic_id = input->topic_id};
    const bool has_id = !stele_uuid_is_zero(&input->topic_id);
    const bool is_foreign =
        entry != NULL &&
        stele_topic_ids_conflict(&entry->topic_id, has_id ? &input->topic_id : &state->owner.topic_id) &&
        STELE_GUARD(GUARD_IGNORES_FOREIGN_MANIFEST);
    if (entry != NULL)
        owner = (struct stele_log_owner){entry->partition, has_id ? input->topic_id : entry->topic_id};
    const bool is_state_foreign = stele_log_state_claim(state, &owner);
    if (is_foreign && !has_id) {
        report_ignored(s, input->dir, STELE_SALVAGE_CONFLICTING_IDS);
        return false;
    }
    if (is_state_foreign)
        report_ignored(s, input->dir, STELE_SALVAGE_FOREIGN_STATE);
    if (is_foreign)
        report_ignored(s, input->dir, STELE_SALVAGE_FOREIGN_MANIFEST);
    return !is_foreign;
}

/* Once one input has had a manifest, a log start offset without a checksum deletes nothing. */
static void apply_entry(struct stele_salvaging *s, const struct stele_manifest_entry *entry,
                        struct stele_salvage_points *points)
{
    if (entry != NULL) {
        points->start = entry->log_start_offset;
        points->recovery_point = entry->recovery_point;
        points->high_watermark = entry->high_watermark;
        s->has_manifest = true;
    } else if (s->has_manifest) {
        points->start = -1;
    }
}

enum stele_err stele_salvage__read_points(struct stele_salvaging *s, const struct stele_salvage_input *input,
                                          struct stele_salvage_points *out_points)
{
    char topic[STELE_TOPIC_NAME_MAX + 1];
    struct stele_manifest manifest = {.mem = s->env->mem};
    struct stele_manifest_files files;
    enum stele_dir_kind kind = STELE_DIR_LIVE;
    int32_t partition = 0;
    const bool is_live =
        stele_partition_dir_parse(input->name, topic, &partition, &kind) == STELE_OK && kind == STELE_DIR_LIVE;
    *out_points =
        (struct stele_salvage_points){.start = -1, .recovery_point = -1, .high_watermark = -1, .cleaned_offset = -1};
    enum stele_err err = stele_log_state_read(s->env->vfs, input->dir, &out_points->state);
    if (err == STELE_OK && is_live &&
        stele_manifest_read(&manifest, s->env->vfs, input->parent, &files) == STELE_NO_MEMORY)
        err = STELE_NO_MEMORY;
    const struct stele_manifest_entry *entry = is_live ? stele_manifest_find(&manifest, topic, partition) : NULL;
    if (err == STELE_OK && check_owners(s, input, entry, &out_points->state) && is_live) {
        err = read_checkpoints(s, input->parent, topic, partition, out_points);
        apply_entry(s, entry, out_points);
    }
    stele_manifest_clear(&manifest);
    return err;
}
