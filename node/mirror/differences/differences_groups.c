#include "base/guard.h"
#include "base/shell_word.h"
#include "node/core/group_configs.h"
#include "node/mirror/differences/differences.h"

#include <stdio.h>
#include <string.h>

/* One group in the three inventories. Any of them may be NULL. */
struct group_sides {
    const struct stele_compared_sides *sides;
    const struct stele_inventory_group *before, *here, *now;

    /* Its differences are reported as one. */
    int64_t count;
    struct stele_finding_place place;
    char text[300];
    bool has_remark;
};

static const struct stele_bound_topic *topic_of(const struct group_sides *group,
                                                const struct stele_inventory_offset *offset)
{
    return &group->sides->topics->items[offset->topic];
}

/* Counts a difference. True: it is the group's first, and the caller writes its text. */
static bool note(struct group_sides *group, const struct stele_inventory_offset *offset, bool may_pass)
{
    group->place.may_pass = group->place.may_pass || may_pass;
    if (group->count++ > 0)
        return false;
    group->place.topic = topic_of(group, offset)->local->topic.name;
    group->place.partition = offset->partition;
    return true;
}

/* An offset beyond the end of the log is copied as the end. */
static int64_t clamp(const struct group_sides *group, const struct stele_inventory_offset *offset)
{
    const struct stele_bound_topic *topic = topic_of(group, offset);
    if ((size_t)offset->partition >= topic->local->topic.partition_count)
        return offset->offset;
    const int64_t end = group->sides->before->logs[topic->first + (size_t)offset->partition].end_offset;
    return end >= 0 ? stele_min_i64(offset->offset, end) : offset->offset;
}

/* Lists the group's first offset that has another value here without being a difference. */
static void remark(struct group_sides *group, const struct stele_inventory_offset *source, int64_t here,
                   const char *why)
{
    const struct stele_finding_place place = {.kind = "offset",
                                              .subject = group->place.group_id,
                                              .topic = topic_of(group, source)->local->topic.name,
                                              .group_id = group->place.group_id,
                                              .has_partition = true,
                                              .partition = source->partition};
    if (!group->has_remark)
        stele_findings_omit(group->sides->findings, place, "it has committed %lld at the source and %lld here; %s",
                            (long long)source->offset, (long long)here, why);
    group->has_remark = true;
}

static const char *why_not_replaced(const struct stele_compared_sides *sides, bool is_promoted, bool is_here)
{
    if (is_promoted)
        return ", and offsets are not copied after a promotion";
    if (sides->task->definition.is_paused)
        return ", and the mirror is paused";
    return is_here ? "; the mirror does not replace a commit of this cluster until you run `stele group delete GROUP "
                     "--offsets TOPIC`"
                   : "";
}

static void compare_source_offset(struct group_sides *group, const struct stele_inventory_offset *before)
{
    const struct stele_compared_sides *sides = group->sides;
    const struct stele_inventory_offset *here = stele_offset_inventory_find(sides->groups, group->here, before),
                                        *now = stele_offset_inventory_find(&sides->now->groups, group->now, before);
    const bool is_promoted = stele_compared_is_promoted(topic_of(group, before));
    const bool has_members = group->here != NULL && group->here->has_members;
    char copied[32] = "nothing";
    if (now == NULL || (is_promoted && !sides->covers_promoted))
        return;
    sides->findings->compared_offsets++;
    if (here != NULL && here->offset >= stele_min_i64(clamp(group, before), now->offset) &&
        here->offset <= stele_max_i64(before->offset, now->offset)) {
        const bool is_still = before->offset == now->offset && before->metadata_crc == now->metadata_crc;
        if (is_still && here->metadata_crc != now->metadata_crc && !is_promoted && !has_members &&
            note(group, before, true))
            (void)snprintf(group->text, sizeof(group->text), "its offset has other metadata here than at the source");
        if (clamp(group, before) < before->offset && here->offset < before->offset)
            remark(group, before, here->offset, "an offset beyond the end of the log is copied as the end");
        return;
    }
    if (here != NULL && here->offset > before->offset && (is_promoted || has_members)) {
        sides->findings->moved_offsets++;
        if (is_promoted && group->before->has_members)
            remark(group, before, here->offset, "it still has members at the source, which may commit there");
        return;
    }
    if (here != NULL)
        (void)snprintf(copied, sizeof(copied), "%lld", (long long)here->offset);
    if (STELE_GUARD(407) && note(group, before, !is_promoted && !has_members))
        (void)snprintf(group->text, sizeof(group->text), "it has committed %lld at the source and %s here%s",
                       (long long)before->offset, copied, why_not_replaced(sides, is_promoted, here != NULL));
}

/* A group that reads a promoted topic, or has members here, is this cluster's own. */
static void compare_local_offset(struct group_sides *group, const struct stele_inventory_offset *here)
{
    const struct stele_compared_sides *sides = group->sides;
    if (stele_offset_inventory_find(&sides->now->groups, group->now, here) != NULL ||
        stele_compared_is_promoted(topic_of(group, here)))
        return;
    if (group->here->has_members)
        sides->findings->moved_offsets++;
    else if (STELE_GUARD(408) && note(group, here, false))
        (void)snprintf(group->text, sizeof(group->text),
                       "it has committed %lld here and nothing at the source; `stele group delete GROUP --offsets "
                       "TOPIC` removes that",
                       (long long)here->offset);
}

static void compare_group(const struct stele_compared_sides *sides, struct stele_mirror_selection *selection,
                          const char *id)
{
    struct group_sides group = {.sides = sides,
                                .before = stele_offset_inventory_group(&sides->before->groups, id),
                                .here = stele_offset_inventory_group(sides->groups, id),
                                .now = stele_offset_inventory_group(&sides->now->groups, id),
                                .place = {.kind = "group", .subject = id, .group_id = id}};
    if (!stele_compared_is_selected(selection, id)) {
        stele_findings_omit(sides->findings, group.place, "the mirror's patterns leave it out");
        return;
    }
    if (group.before != NULL && group.before->is_share) {
        stele_findings_differ(sides->findings, group.place,
                              "the position of a share group is not copied; set it here with stele group "
                              "reset-offsets --create --share, and accept this difference");
        return;
    }
    for (size_t i = 0; group.before != NULL && i < group.before->count; i++)
        compare_source_offset(&group, &sides->before->groups.offsets[group.before->first + i]);
    for (size_t i = 0; group.here != NULL && i < group.here->count; i++)
        compare_local_offset(&group, &sides->groups->offsets[group.here->first + i]);
    group.place.has_partition = true;
    if (group.count == 1)
        stele_findings_differ(sides->findings, group.place, "%s", group.text);
    else if (group.count > 1)
        stele_findings_differ(sides->findings, group.place, "%s (%lld of its offsets differ)", group.text,
                              (long long)group.count);
}

static bool are_all_promoted(const struct stele_compared_sides *sides)
{
    for (size_t i = 0; i < sides->topics->count; i++) {
        if (!stele_compared_is_promoted(&sides->topics->items[i]))
            return false;
    }
    return sides->topics->count > 0 || sides->task->mirror->is_promoted;
}

/* True: it has offsets at the source, and only in promoted topics. The topics of a share group are not known. */
static bool reads_only_promoted(const struct stele_compared_sides *sides, const char *id)
{
    const struct stele_offset_inventory *source = &sides->now->groups;
    const struct stele_inventory_group *group = stele_offset_inventory_group(source, id);
    for (size_t i = 0; group != NULL && i < group->count; i++) {
        if (!stele_compared_is_promoted(&sides->topics->items[source->offsets[group->first + i].topic]))
            return false;
    }
    return group != NULL && group->count > 0;
}

/* A mirror copies none, so the operator sets each one here. After the promotion they are this cluster's own. */
static void compare_config(const struct stele_compared_sides *sides, struct stele_arena *arena,
                           const struct stele_inventory_group_config *config, bool is_promoted)
{
    const struct stele_finding_place place = {
        .kind = "group-config", .subject = config->group_id, .group_id = config->group_id};
    const struct stele_image_settings *settings =
        stele_image_settings_of(stele_mirror_task_image(sides->task), STELE_SUBJECT_GROUP, config->group_id);
    const struct stele_image_change *here = settings != NULL ? stele_image_setting(settings, config->name) : NULL;
    const char *value = config->value;
    char name[100], shown[STELE_ERROR_TEXT_BYTES];
    struct stele_error error;
    (void)stele_source_printable(config->name, name, sizeof(name));
    if (stele_group_config_find(config->name, NULL) == NULL) {
        stele_findings_omit(sides->findings, place, "Stele has no group config %s", name);
        return;
    }
    const bool is_valid = stele_group_config_to_store(arena, sides->task->active->node->settings, config->name, &value,
                                                      &error) == STELE_OK;
    if (is_valid && here != NULL && here->value != NULL && strcmp(here->value, value) == 0)
        return;
    if (is_promoted) {
        stele_findings_omit(sides->findings, place,
                            "%s is %s at the source and not here, where its topics are promoted", name,
                            stele_source_printable(config->value, shown, sizeof(shown)));
    } else if (!is_valid) {
        stele_findings_differ(sides->findings, place, "the source's %s cannot be set here: %s", name,
                              stele_source_printable(error.text, shown, sizeof(shown)));
    } else if (STELE_GUARD(1373)) {
        char group[520], word[300]; /* so that a finding has room for the whole command */
        stele_findings_differ(sides->findings, place,
                              "a mirror does not copy group configs; run stele config set --group %s %s=%s",
                              stele_shell_word(config->group_id, group, sizeof(group)) ? group : "GROUP", name,
                              stele_shell_word(value, word, sizeof(word)) ? word : "VALUE");
    }
}

static bool has_share_group(const struct stele_offset_inventory *source, struct stele_mirror_selection *selection)
{
    for (size_t i = 0; i < source->group_count; i++) {
        if (source->groups[i].is_share && stele_compared_is_selected(selection, source->groups[i].id))
            return true;
    }
    return false;
}

/* Names one selected group, and prefers one that makes a difference. A mirror of consumer groups does not need the
 * right to read their configs. Those of a share group decide what it delivers. */
static void report_unread_configs(const struct stele_compared_sides *sides, struct stele_mirror_selection *selection,
                                  bool is_all_promoted)
{
    const bool needs_right = has_share_group(&sides->now->groups, selection);
    const struct stele_inventory_unread_group *named = NULL;
    bool is_difference = false;
    struct stele_error error;
    for (const struct stele_inventory_unread_group *at = sides->now->unread_groups; at != NULL && !is_difference;
         at = at->next) {
        if (!stele_compared_is_selected(selection, at->group_id))
            continue;
        named = at;
        is_difference = (needs_right || at->error_code != STELE_GROUP_AUTHORIZATION_FAILED) && !is_all_promoted &&
                        !reads_only_promoted(sides, at->group_id);
    }
    if (named == NULL)
        return;
    const struct stele_finding_place place = {
        .kind = "unchecked", .subject = "group-configs", .group_id = named->group_id};
    (void)stele_source_explain(sides->task->source, STELE_SOURCE_DESCRIBE_CONFIGS, named->error_code, named->group_id,
                               &error);
    if (is_difference)
        stele_findings_differ(sides->findings, place, "not all group configs are compared: %s", error.text);
    else
        stele_findings_omit(sides->findings, place, "not all group configs are compared: %s", error.text);
}

static void compare_configs(const struct stele_compared_sides *sides, struct stele_mirror_selection *selection)
{
    const bool is_all_promoted = are_all_promoted(sides);
    struct stele_arena arena;
    stele_arena_init(&arena, sides->task->shard->env->mem, STELE_MEM_MIRRORS, 0);
    for (const struct stele_inventory_group_config *at = sides->now->group_configs; at != NULL; at = at->next) {
        if (stele_compared_is_selected(selection, at->group_id))
            compare_config(sides, &arena, at, is_all_promoted || reads_only_promoted(sides, at->group_id));
    }
    stele_arena_deinit(&arena);
    report_unread_configs(sides, selection, is_all_promoted);
}

/* False: it is incomplete, which is reported. */
static bool is_complete(const struct stele_compared_sides *sides, const struct stele_offset_inventory *inventory,
                        const char *side)
{
    const struct stele_finding_place place = {.kind = "unchecked",
                                              .subject = "groups",
                                              .group_id = inventory->failed_group,
                                              .may_pass = stele_err_class(inventory->error.err) != STELE_CLASS_FATAL};
    if (inventory->error.err != STELE_OK && STELE_GUARD(409))
        stele_findings_differ(sides->findings, place, "group offsets are not compared, because %s cannot be read: %s",
                              side, inventory->error.text);
    return inventory->error.err == STELE_OK;
}

static void compare_groups(const struct stele_compared_sides *sides, struct stele_mirror_selection *selection)
{
    const struct stele_offset_inventory *source = &sides->before->groups, *local = sides->groups;
    for (size_t i = 0; i < source->group_count; i++) {
        if (source->groups[i].count > 0 || source->groups[i].is_share)
            compare_group(sides, selection, source->groups[i].id);
        else if (stele_mirror_selection_has_unmatched(selection))
            (void)stele_compared_is_selected(selection, source->groups[i].id);
    }
    stele_differences_of_items(sides, selection);
    for (size_t i = 0; i < local->group_count; i++) {
        const struct stele_inventory_group *other = stele_offset_inventory_group(source, local->groups[i].id);
        if (local->groups[i].count > 0 && (other == NULL || (other->count == 0 && !other->is_share)))
            compare_group(sides, selection, local->groups[i].id);
    }
    compare_configs(sides, selection);
}

void stele_differences_of_groups(const struct stele_compared_sides *sides)
{
    const char *text = sides->task->definition.groups;
    struct stele_mirror_selection selection = {.mem = NULL};
    struct stele_error error;
    if (text[0] == 0) {
        stele_findings_omit(sides->findings, (struct stele_finding_place){.kind = "group", .subject = "*"},
                            "the mirror copies no group offsets");
        return;
    }
    if (!is_complete(sides, &sides->before->groups, "the source's") ||
        !is_complete(sides, &sides->now->groups, "the source's") ||
        !is_complete(sides, sides->groups, "this cluster's"))
        return;
    if (sides->before->coordinators_digest != sides->now->coordinators_digest)
        stele_findings_differ(
            sides->findings, (struct stele_finding_place){.kind = "unchecked", .subject = "groups", .may_pass = true},
            "group offsets are not compared, because groups have changed their coordinator at the source meanwhile");
    else if (stele_mirror_selection_init(&selection, sides->task->shard->env->mem, STELE_SELECT_GROUPS, text,
                                         sides->task->definition.excluded_groups, &error) != STELE_OK)
        sides->findings->has_no_memory = true;
    else
        compare_groups(sides, &selection);
    stele_mirror_selection_deinit(&selection);
}
