/* Settings that were written for Kafka's ZooKeeper mode. They name no other broker, so each broker of such a cluster
 * would form a cluster of its own. A node cannot see the others, so it judges by its own settings. */
#include "base/guard.h"
#include "host/config/config.h"

#include <limits.h>
#include <stdio.h>

enum { SIGN_BYTES = 80 };

#define WAY_OUT                                                                                                        \
    "for a cluster, set controller.quorum.voters to ID@HOST:PORT of each broker's inter-broker listener; for a "       \
    "single node, remove zookeeper.connect"

/* Finds a setting that a single broker would not have. Ids usually count from 0, 1, 101 or 1001. */
static bool suggests_cluster(const struct stele_settings *settings, char out_sign[SIGN_BYTES])
{
    static const char *const counts[] = {"offsets.topic.replication.factor", "default.replication.factor",
                                         "transaction.state.log.replication.factor", "min.insync.replicas"};
    for (size_t i = 0; i < STELE_ARRAY_LEN(counts); i++) {
        const long long count = stele_settings_int(settings, counts[i]);
        (void)snprintf(out_sign, SIGN_BYTES, "%s=%lld", counts[i], count);
        if (count > 1)
            return true;
    }
    const long long id = stele_settings_int(settings, "node.id");
    (void)snprintf(out_sign, SIGN_BYTES, "broker.id=%lld", id);
    return id % 100 >= 2 && id % 100 <= 9;
}

static bool has_data(const struct stele_settings *settings)
{
    const char *at = stele_settings_text(settings, "log.dirs");
    char path[PATH_MAX];
    while (stele_config__next_dir(&at, path)) {
        if (stele_config__holds_data(path))
            return true;
    }
    return false;
}

static bool names_quorum(const struct stele_settings *settings)
{
    return stele_settings_text(settings, "peers")[0] != 0 ||
           stele_settings_text(settings, "controller.quorum.voters")[0] != 0 ||
           stele_settings_text(settings, "controller.quorum.bootstrap.servers")[0] != 0;
}

void stele_config__check_zookeeper(struct stele_node_config *config)
{
    const char *origin = config->zookeeper_origin;
    char sign[SIGN_BYTES];
    const bool is_of_cluster = suggests_cluster(config->settings, sign);
    if (origin[0] == 0)
        return;
    if (names_quorum(config->settings))
        stele_config_report(config, STELE_LEVEL_INFO, origin, "zookeeper.connect is ignored: there is no ZooKeeper");
    else if (STELE_GUARD(487) && is_of_cluster && !has_data(config->settings))
        stele_config_report(config, STELE_LEVEL_ERROR, origin,
                            "zookeeper.connect is refused: %s suggests several brokers, and without ZooKeeper "
                            "each would form a cluster of its own; " WAY_OUT,
                            sign);
    else
        stele_config_report(config, STELE_LEVEL_WARN, origin,
                            "zookeeper.connect is ignored: there is no ZooKeeper, so this node is a cluster of its own "
                            "and shares no topic with other brokers; %s",
                            is_of_cluster ? "to join them, see \"Brokers that use ZooKeeper\" in docs/configuration.md"
                                          : WAY_OUT);
}
