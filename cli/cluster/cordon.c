#include "cli/cluster/cordon.h"

#include "base/err.h"

#include <stdio.h>

static struct stele_result set_cordon(struct stele_client *client, int32_t node_id, const char *value)
{
    const struct stele_setting settings[] = {{"cordoned.log.dirs", value}, {NULL, NULL}};
    struct stele_cluster_description *cluster = NULL;
    bool is_registered = false;
    char subject[16];
    struct stele_result result = stele_cluster_describe(client, false, &cluster);
    if (result.code != 0)
        return result;
    for (size_t i = 0; i < cluster->member_count; i++)
        is_registered = is_registered || cluster->members[i]->node_id == node_id;
    stele_cluster_description_free(cluster);
    if (!is_registered) {
        result.code = STELE_NOT_FOUND;
        (void)snprintf(result.text, sizeof(result.text), "there is no node %d; 'stele cluster status' lists the nodes",
                       (int)node_id);
        return result;
    }
    (void)snprintf(subject, sizeof(subject), "%d", (int)node_id);
    return stele_config_alter(client, STELE_CONFIG_NODE, subject, settings, false);
}

struct stele_result stele_cli_cordon(struct stele_client *client, int32_t node_id)
{
    return set_cordon(client, node_id, "*");
}

struct stele_result stele_cli_uncordon(struct stele_client *client, int32_t node_id)
{
    return set_cordon(client, node_id, NULL);
}

int stele_cli_uncordoned(const struct stele_cli *cli, int32_t node_id)
{
    return stele_cli_fail(cli, STELE_CLI_FAILED,
                          "node %d was uncordoned meanwhile, so it is not decommissioned; run the command again to "
                          "continue",
                          (int)node_id);
}
