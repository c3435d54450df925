#include "node/api/group_policy.h"

#include <string.h>

struct stele_migration_policy stele_migration_policy_of(const struct stele_node_context *node)
{
    const char *policy = stele_settings_text(node->settings, "group.consumer.migration.policy");
    bool is_bidirectional = strcmp(policy, "bidirectional") == 0;
    return (struct stele_migration_policy){.may_upgrade = is_bidirectional || strcmp(policy, "upgrade") == 0,
                                           .may_downgrade = is_bidirectional || strcmp(policy, "downgrade") == 0};
}
