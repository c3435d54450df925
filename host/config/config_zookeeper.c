/* Settings that were written for Kafka's ZooKeeper mode. They name no other broker, so each broker of such a cluster
 * would form a cluster of its own. A node cannot see the others, so it judges by its own settings. */
#include "base/guard.h"
#include "host/config/config.h"
#include "host/disk/dir_list.h"

#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

enum { SIGN_BYTES = 80 };

#define WAY_OUT                                                                                                        \
    "for a cluster, set controller.quorum.voters to ID@HOST:PORT of each broker's inter-broker listener; for a "       \
    "single node, remove zookeeper.connect"

/* Such as kafka2 or broker-03.example.com. */
static bool is_later_host(const char *host)
{
    char label[STELE_HOST_BYTES];
    size_t bytes = strcspn(host, ".");
    if (bytes == 0 || host[bytes - 1] < '2' || host[bytes - 1] > '9')
        return false;
    for (bytes--; bytes > 0 && strchr("0-_", host[bytes - 1]) != NULL;)
        bytes--;
    (void)snprintf(label, sizeof(label), "%.*s", (int)bytes, host);
    return fnmatch("*kafka", label, 0) == 0 || fnmatch("*broker", label, 0) == 0;
}

/* Whether the node's id or host is that of a second or later broker. Ids usually count from 0, 1, 11, 101 or 1001. */
static bool is_later_broker(const struct stele_settings *settings, char out_sign[SIGN_BYTES])
{
    const long long id = stele_settings_int(settings, "node.id");
    struct stele_listeners listeners;
    if (id <= 1 && stele_settings_is_set(settings, "node.id"))
        return false;
    if (stele_listeners_read(settings, &listeners, NULL) != STELE_OK) /* reported later */
        listeners.count = 0;
    for (const struct stele_listener *each = listeners.items; each < listeners.items + listeners.count; each++) {
        const char *host = each->is_advertised ? each->told_host : each->host;
        if (strcmp(host, "kafka") == 0 || strcmp(host, "broker") == 0) /* at most one broker has that name */
            return false;
        (void)snprintf(out_sign, SIGN_BYTES, "the host %.60s", host);
        if (is_later_host(host))
            return true;
    }
    (void)snprintf(out_sign, SIGN_BYTES, "broker.id=%lld", id);
    return id % 100 < 20 && id % 10 >= 2;
}

/* Finds a setting that a single broker would not have. */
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
    return is_later_broker(settings, out_sign);
}

static bool has_data(const struct stele_settings *settings)
{
    const char *at = stele_settings_text(settings, "log.dirs");
    char path[PATH_MAX];
    while (stele_dir_list_next(&at, path)) {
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
    if (origin[0] == 0)
        return;
    const bool is_of_cluster = suggests_cluster(config->settings, sign);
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
