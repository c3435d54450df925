/* Kafka's KRaft settings in Stele's terms. Stele has one listener for all traffic between nodes, and the addresses of
 * Kafka's quorum name the controller listener, so that becomes the peer listener. A node's id is its place in `peers`.
 */
#include "host/config/config.h"
#include "host/system/own_place.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define ROLES "process.roles"
#define VOTERS "controller.quorum.voters"
#define SERVERS "controller.quorum.bootstrap.servers"
#define CONTROLLER_NAMES "controller.listener.names"
#define PEER_NAME "inter.broker.listener.name"

struct quorum {
    struct stele_node_config *config;
    const char *setting, *origin; /* VOTERS or SERVERS */
    struct stele_peer_list list;
    int node_id;
    int own_place; /* from 1; 0: this node is not listed */
};

static bool is_given(const struct stele_node_config *config, const char *name)
{
    return stele_settings_text(config->settings, name)[0] != 0;
}

static bool has_role(const struct stele_node_config *config, const char *role)
{
    return !is_given(config, ROLES) || strstr(stele_settings_text(config->settings, ROLES), role) != NULL;
}

/* Marks the controller listener as the peer listener. */
static void take_controller_listener(struct stele_node_config *config, struct stele_listeners *listeners)
{
    const char *name = stele_settings_text(config->settings, CONTROLLER_NAMES);
    const char *origin = stele_config__origin(config, CONTROLLER_NAMES);
    const struct stele_listener *before = stele_listeners_peer(listeners), *found = NULL;
    size_t bytes = strcspn(name, ", \t");
    for (int i = 0; i < listeners->count; i++) {
        struct stele_listener *listener = &listeners->items[i];
        listener->is_peer = strlen(listener->name) == bytes && strncasecmp(listener->name, name, bytes) == 0;
        found = listener->is_peer ? listener : found;
    }
    if (found == NULL) {
        stele_config_report(
            config, STELE_LEVEL_ERROR, origin,
            CONTROLLER_NAMES
            ": every node needs this listener, also one with process.roles=broker: add %.*s://HOST:PORT to listeners",
            (int)bytes, name);
        return;
    }
    const bool is_chosen = is_given(config, PEER_NAME) || is_given(config, "security.inter.broker.protocol");
    if (is_chosen && ((before->has_tls && !found->has_tls) || (before->has_sasl && !found->has_sasl)))
        stele_config_report(
            config, STELE_LEVEL_ERROR, origin,
            "all traffic between nodes uses the controller listener %s, which is less protected than %s: "
            "give both the same protocol in listener.security.protocol.map",
            found->name, before->name);
    else if (found != before && is_given(config, PEER_NAME))
        stele_config_report(config, STELE_LEVEL_INFO, stele_config__origin(config, PEER_NAME),
                            PEER_NAME " is ignored: all traffic between nodes uses the controller listener %s",
                            found->name);
    stele_config_take(config, PEER_NAME, found->name, origin);
}

/* One ID@HOST:PORT, which must end with a comma or the text. */
static bool parse_voter(const char *item, long *out_id, char out_address[STELE_ADDRESS_BYTES])
{
    char *at = NULL;
    *out_id = strtol(item, &at, 10);
    if (at == item || *at != '@' || *out_id < 0 || *out_id > INT32_MAX)
        return false;
    return snprintf(out_address, STELE_ADDRESS_BYTES, "%.*s", (int)strcspn(at + 1, ","), at + 1) < STELE_ADDRESS_BYTES;
}

/* Writes the voters' addresses in the order of their ids. A node that is its own only voter may have any id. */
static bool order_voters(struct quorum *quorum, char out_peers[STELE_PEERS_TEXT_BYTES])
{
    const char *text = stele_settings_text(quorum->config->settings, VOTERS);
    struct stele_peer_list ordered = {.count = 1};
    for (const char *at = text; *at != 0; at++)
        ordered.count += *at == ',';
    if (ordered.count > STELE_VOTERS_MAX) {
        stele_config_report(quorum->config, STELE_LEVEL_ERROR, quorum->origin, VOTERS ": there may be at most %d",
                            (int)STELE_VOTERS_MAX);
        return false;
    }
    for (int i = 0; i < ordered.count; i++, text += strcspn(text, ",") + 1) {
        char address[STELE_ADDRESS_BYTES];
        long id = 0;
        if (!parse_voter(text, &id, address) || address[0] == 0) {
            stele_config_report(quorum->config, STELE_LEVEL_ERROR, quorum->origin,
                                VOTERS ": '%.*s' is not ID@HOST:PORT", (int)strcspn(text, ","), text);
            return false;
        }
        long place = ordered.count == 1 && id == quorum->node_id ? 1 : id;
        if (place < 1 || place > ordered.count || ordered.addresses[place - 1][0] != 0) {
            stele_config_report(quorum->config, STELE_LEVEL_ERROR, quorum->origin,
                                VOTERS ": the ids must run from 1 to %d, each once, and %ld does not fit: renumber the "
                                       "voters and their node.id",
                                ordered.count, id);
            return false;
        }
        memcpy(ordered.addresses[place - 1], address, sizeof(address));
        if (id == quorum->node_id)
            quorum->own_place = (int)place;
    }
    stele_peer_list_text(&ordered, out_peers);
    return true;
}

/* Sets `*out_unknown` if the host cannot be looked up. */
static bool is_own_address(const char *address, const struct stele_listeners *listeners, const char **out_unknown)
{
    const struct stele_listener *own = stele_listeners_peer(listeners);
    struct stele_peer_list one = {.count = 1};
    char host[STELE_HOST_BYTES];
    int32_t port = 0, place = 0;
    if (stele_address_split(address, host, &port) != STELE_OK)
        return false;
    if (own->is_advertised && port == own->told_port && strcasecmp(host, own->told_host) == 0)
        return true;
    /* Nodes on one machine may differ only in their address. */
    bool are_literals =
        strspn(host, "0123456789.") == strlen(host) && strspn(own->host, "0123456789.") == strlen(own->host);
    if (port != own->port || (are_literals && !stele_host_is_any(own->host) && strcmp(host, own->host) != 0))
        return false;
    memcpy(one.addresses[0], address, strlen(address) + 1);
    const enum stele_err err = stele_own_place(&one, listeners, &place, NULL);
    if (err == STELE_UNREACHABLE)
        *out_unknown = address;
    return err == STELE_OK;
}

/* The bootstrap servers have no ids. A node in the wrong place could form a cluster of its own. */
static bool place_among_servers(struct quorum *quorum, const struct stele_listeners *listeners)
{
    const struct stele_peer_list *list = &quorum->list;
    const char *unknown = NULL;
    bool has_listed_id = quorum->node_id >= 1 && quorum->node_id <= list->count;
    for (int place = 1; place <= list->count && quorum->own_place != (has_listed_id ? quorum->node_id : -1); place++)
        quorum->own_place = is_own_address(list->addresses[place - 1], listeners, &unknown) ? place : quorum->own_place;
    if (quorum->own_place == (has_listed_id ? quorum->node_id : 0) || (list->count == 1 && quorum->own_place == 1))
        return true;
    if (unknown != NULL && quorum->own_place == 0) {
        quorum->config->lookup_errors++;
        stele_config_report(
            quorum->config, STELE_LEVEL_ERROR, quorum->origin,
            SERVERS ": cannot look up %.300s to find this machine: try again when names resolve, or use " VOTERS,
            unknown);
        return false;
    }
    stele_config_report(quorum->config, STELE_LEVEL_ERROR, quorum->origin,
                        SERVERS ": entry K must be the controller listener of node K, which does not hold for "
                                "node.id=%d: reorder the list, or use " VOTERS,
                        quorum->node_id);
    return false;
}

/* Kafka reaches a voter at its address in the quorum. Stele reaches it at the advertised one. */
static void advertise_own_address(const struct quorum *quorum, const struct stele_listener *peer)
{
    const char *before = stele_settings_text(quorum->config->settings, "advertised.listeners");
    char after[8192];
    if (peer->is_advertised || quorum->own_place == 0)
        return;
    (void)snprintf(after, sizeof(after), "%s%s%s://%s", before, before[0] != 0 ? "," : "", peer->name,
                   quorum->list.addresses[quorum->own_place - 1]);
    stele_config_take(quorum->config, "advertised.listeners", after, quorum->origin);
}

/* `listeners` is NULL if they are invalid. */
static void take_quorum(struct stele_node_config *config, const struct stele_listeners *listeners)
{
    bool has_voters = is_given(config, VOTERS);
    struct quorum quorum = {.config = config,
                            .setting = has_voters ? VOTERS : SERVERS,
                            .node_id = (int)stele_settings_int(config->settings, "node.id")};
    struct stele_error error = {.text = ""};
    char peers[STELE_PEERS_TEXT_BYTES];
    quorum.origin = stele_config__origin(config, quorum.setting);
    if (is_given(config, "peers")) {
        stele_config_report(config, STELE_LEVEL_INFO, quorum.origin, "%s is ignored: peers is set", quorum.setting);
        return;
    }
    if (has_voters && !order_voters(&quorum, peers))
        return;
    if (stele_peer_list_parse(has_voters ? peers : stele_settings_text(config->settings, SERVERS), &quorum.list,
                              &error) != STELE_OK) {
        stele_config_report(config, STELE_LEVEL_ERROR, quorum.origin, "%s, read as %s", quorum.setting, error.text);
        return;
    }
    if (quorum.list.count > 1 && !stele_settings_is_set(config->settings, "node.id")) {
        stele_config_report(config, STELE_LEVEL_ERROR, quorum.origin, "%s lists several nodes: set node.id",
                            quorum.setting);
        return;
    }
    if (listeners == NULL || (!has_voters && !place_among_servers(&quorum, listeners)))
        return;
    if (quorum.own_place > 0 && !has_role(config, "controller"))
        stele_config_report(config, STELE_LEVEL_ERROR, stele_config__origin(config, ROLES),
                            ROLES "=broker, but %s makes this node a voter: add the role controller, or change node.id",
                            quorum.setting);
    advertise_own_address(&quorum, stele_listeners_peer(listeners));
    stele_peer_list_text(&quorum.list, peers);
    if (quorum.list.count > 1 || quorum.own_place == 0)
        stele_config_take(config, "peers", peers, quorum.origin);
}

void stele_config__map_kraft(struct stele_node_config *config)
{
    struct stele_listeners listeners;
    bool has_listeners = stele_listeners_read(config->settings, &listeners, NULL) == STELE_OK; /* reported later */
    if (!has_role(config, "broker"))
        stele_config_report(
            config, STELE_LEVEL_ERROR, stele_config__origin(config, ROLES),
            ROLES "=controller is not supported, because every node stores partitions: write broker,controller");
    if (has_listeners && is_given(config, CONTROLLER_NAMES))
        take_controller_listener(config, &listeners);
    if (is_given(config, VOTERS) || is_given(config, SERVERS))
        take_quorum(config, has_listeners ? &listeners : NULL);
    else if (!has_role(config, "controller") && !is_given(config, "peers"))
        stele_config_report(config, STELE_LEVEL_ERROR, stele_config__origin(config, ROLES),
                            ROLES "=broker needs a quorum to join: set " VOTERS ", or add the role controller");
}
