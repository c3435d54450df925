#include "node/controller/cordon.h"

#include "node/core/context.h"

#include <stdio.h>
#include <string.h>

#define CORDON "cordoned.log.dirs"

/* NULL: the node is not cordoned. */
static const struct stele_image_change *cordon_of(const struct stele_image *image, int32_t node_id)
{
    char subject[16];
    (void)snprintf(subject, sizeof(subject), "%d", (int)node_id);
    const struct stele_image_settings *settings = stele_image_settings_of(image, STELE_SUBJECT_NODE, subject);
    const struct stele_image_change *change = settings != NULL ? stele_image_setting(settings, CORDON) : NULL;
    return change != NULL && change->value != NULL && change->value[0] != 0 ? change : NULL;
}

bool stele_node_is_cordoned(const struct stele_image *image, int32_t node_id)
{
    return cordon_of(image, node_id) != NULL;
}

bool stele_node_is_only_controller(const struct stele_image_member *member)
{
    return member->level_min == STELE_FEATURE_DEDICATED_CONTROLLER;
}

enum stele_err stele_cordon_check_setting(const struct stele_active *active, enum stele_subject_kind kind,
                                          const struct stele_altered_setting *setting, struct stele_error *error)
{
    if (setting->value == NULL || strcmp(setting->name, CORDON) != 0)
        return STELE_OK;
    if (active->mlog->image.level < STELE_FEATURE_CORDON)
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               CORDON
                               " needs feature level %d, and the cluster is at level %d; see stele cluster level",
                               STELE_FEATURE_CORDON, (int)active->mlog->image.level);
    if (setting->value[0] == 0)
        return STELE_OK;
    if (strcmp(setting->value, "*") != 0)
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               CORDON " can only be * or empty: a node is cordoned with all its log directories");
    if (!active->node->has_peers)
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "a single node cannot be cordoned, because no other node could take new replicas");
    if (kind != STELE_SUBJECT_NODE)
        return stele_error_set(error, STELE_INVALID_CONFIG, CORDON " is set for one node: use stele node cordon NODE");
    return STELE_OK;
}

enum stele_err stele_cordon_check_replicas(const struct stele_active *active, const struct stele_node_set *replicas,
                                           const struct stele_node_set *present, struct stele_error *error)
{
    const struct stele_image *image = &active->mlog->image;
    for (int32_t i = 0; i < replicas->count; i++) {
        const int32_t id = replicas->ids[i];
        const struct stele_image_member *member = stele_image_member_of(image, id);
        if (!stele_node_set_has(present, id) && member != NULL && stele_node_is_only_controller(member))
            return stele_error_set(error, STELE_INVALID_REPLICA_ASSIGNMENT,
                                   "node %d has only the controller listener and gets no replicas; name a broker",
                                   (int)id);
        if (!stele_node_set_has(present, id) && stele_node_is_cordoned(image, id))
            return stele_error_set(error, STELE_INVALID_REPLICA_ASSIGNMENT,
                                   "node %d is cordoned and gets no new replicas; name another node, or run stele node "
                                   "uncordon %d",
                                   (int)id, (int)id);
    }
    return STELE_OK;
}

enum stele_err stele_cordon_add_removal(struct stele_active_turn *turn, int32_t node_id)
{
    const struct stele_image_change *cordon = cordon_of(&turn->active->mlog->image, node_id);
    if (cordon == NULL)
        return STELE_OK;
    const char *subject = stele_arena_string(&turn->arena, cordon->subject, strlen(cordon->subject));
    if (subject == NULL)
        return STELE_NO_MEMORY;
    return stele_active_add(turn, &(struct stele_metadata_record){
                                      .kind = STELE_METADATA_SETTING,
                                      .u.setting = {.scope = STELE_SUBJECT_NODE, .subject = subject, .name = CORDON}});
}
