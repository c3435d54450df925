#include "cli/cluster/move_throttle.h"

#include "base/err.h"
#include "cli/admin/shadows.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LEADER_LIST "leader.replication.throttled.replicas"
#define FOLLOWER_LIST "follower.replication.throttled.replicas"
#define LEADER_RATE "leader.replication.throttled.rate"
#define FOLLOWER_RATE "follower.replication.throttled.rate"

static bool has(const int32_t *ids, size_t count, int32_t id)
{
    size_t at = 0;
    while (at < count && ids[at] != id)
        at++;
    return at < count;
}

/* The lists of one topic, "PARTITION:NODE" by comma: who has a replica may lead it, who gets one follows. */
static void write_lists(FILE *leaders, FILE *followers, const struct stele_topic_description *topic,
                        const struct stele_partition_wish *wish)
{
    const struct stele_partition_description *partition =
        (size_t)wish->partition < topic->partition_count ? topic->partitions[wish->partition] : NULL;
    for (size_t i = 0; partition != NULL && i < partition->replica_count; i++)
        (void)fprintf(leaders, "%s%d:%d", ftell(leaders) > 0 ? "," : "", wish->partition, partition->replicas[i]);
    for (size_t i = 0; partition != NULL && i < wish->replica_count; i++) {
        if (!has(partition->replicas, partition->replica_count, wish->replicas[i]))
            (void)fprintf(followers, "%s%d:%d", ftell(followers) > 0 ? "," : "", wish->partition, wish->replicas[i]);
    }
}

static int set_topic(const struct stele_cli *cli, struct stele_client *client,
                     const struct stele_topic_description *topic, const struct stele_partition_wish *wishes,
                     size_t count)
{
    char *lists[2] = {NULL, NULL};
    size_t bytes[2];
    FILE *files[2] = {open_memstream(&lists[0], &bytes[0]), open_memstream(&lists[1], &bytes[1])};
    int status = STELE_CLI_DONE;
    bool is_good = files[0] != NULL && files[1] != NULL;
    for (size_t i = 0; i < count && is_good; i++) {
        if (strcmp(wishes[i].topic, topic->name) == 0)
            write_lists(files[0], files[1], topic, &wishes[i]);
    }
    for (int i = 0; i < 2; i++)
        is_good = files[i] != NULL && fclose(files[i]) == 0 && is_good;
    if (is_good) {
        const struct stele_setting settings[] = {{LEADER_LIST, lists[0]}, {FOLLOWER_LIST, lists[1]}, {NULL, NULL}};
        struct stele_result result = stele_config_alter(client, STELE_CONFIG_TOPIC, topic->name, settings, false);
        status = stele_cli_report_controlled(cli, &result);
    } else {
        status = stele_cli_fail(cli, STELE_CLI_FAILED, "out of memory");
    }
    free(lists[0]);
    free(lists[1]);
    return status;
}

/* `topic` NULL: the cluster's rates. */
static void print_removal(const char *topic)
{
    if (topic != NULL)
        (void)fprintf(stderr, "  stele config unset --topic %s " LEADER_LIST " " FOLLOWER_LIST "\n", topic);
    else
        (void)fputs("  stele config unset --cluster " LEADER_RATE " " FOLLOWER_RATE "\n", stderr);
}

static bool has_lists(const struct stele_topic_description *topic)
{
    for (size_t i = 0; i < topic->setting_count; i++) {
        if (strcmp(topic->settings[i].name, LEADER_LIST) == 0 || strcmp(topic->settings[i].name, FOLLOWER_LIST) == 0)
            return true;
    }
    return false;
}

static int set_rates(const struct stele_cli *cli, struct stele_client *client, int64_t rate)
{
    char text[24];
    (void)snprintf(text, sizeof(text), "%lld", (long long)rate);
    const struct stele_setting settings[] = {{LEADER_RATE, text}, {FOLLOWER_RATE, text}, {NULL, NULL}};
    struct stele_config_shadows *shadows = NULL;
    struct stele_result result =
        stele_config_alter_with_shadows(client, STELE_CONFIG_CLUSTER, "", settings, false, &shadows);
    if (result.code == 0)
        stele_shadows_warn(shadows, true);
    stele_config_shadows_free(shadows);
    return stele_cli_report_controlled(cli, &result);
}

static bool is_moved(const struct stele_partition_wish *wishes, size_t count, const char *topic)
{
    while (count > 0 && strcmp(wishes[count - 1].topic, topic) != 0)
        count--;
    return count > 0;
}

/* Rates on the cluster would also apply to the lists of topics that do not move, so those are named too. */
static int name_throttles(const struct stele_cli *cli, int status, const char *text, const struct stele_config *rates,
                          const struct stele_topic_descriptions *topics, const struct stele_partition_wish *wishes,
                          size_t count)
{
    bool has_rates = false, has_any = false;
    for (size_t i = 0; i < rates->setting_count; i++)
        has_rates = has_rates || rates->settings[i]->origin == STELE_CONFIG_OF_CLUSTER;
    for (size_t i = 0; i < topics->topic_count && !has_any; i++)
        has_any = has_lists(topics->topics[i]) && is_moved(wishes, count, topics->topics[i]->name);
    if (!has_rates && !has_any)
        return STELE_CLI_DONE;
    (void)stele_cli_fail(cli, status, "%s If no other command is using it, remove it with:", text);
    if (has_rates)
        print_removal(NULL);
    for (size_t i = 0; i < topics->topic_count; i++) {
        if (has_lists(topics->topics[i]))
            print_removal(topics->topics[i]->name);
    }
    return status;
}

/* Returns `status` if there is a throttle. */
static int look_for_throttles(const struct stele_cli *cli, struct stele_client *client, int status, const char *text,
                              const struct stele_partition_wish *wishes, size_t count)
{
    static const char *const names[] = {LEADER_RATE, FOLLOWER_RATE, NULL};
    struct stele_config *rates = NULL;
    struct stele_topic_descriptions *topics = NULL;
    struct stele_result result = stele_config_describe(client, STELE_CONFIG_CLUSTER, "", names, 0, &rates);
    if (result.code == 0)
        result = stele_topic_describe(client, NULL, &topics);
    if (result.code == 0)
        status = name_throttles(cli, status, text, rates, topics, wishes, count);
    else if (status != STELE_CLI_DONE) /* a warning needs no further rights */
        status = stele_cli_report(cli, &result);
    stele_topic_descriptions_free(topics);
    stele_config_free(rates);
    return status;
}

int stele_move_throttle_check(const struct stele_cli *cli, struct stele_client *client,
                              const struct stele_partition_wish *wishes, size_t count)
{
    return look_for_throttles(cli, client, STELE_CLI_FAILED,
                              "the cluster or a topic already has a replication throttle. To keep it, give --throttle "
                              "0, or for partition reassign no --throttle.",
                              wishes, count);
}

void stele_move_throttle_warn(const struct stele_cli *cli, struct stele_client *client,
                              const struct stele_partition_wish *wishes, size_t count)
{
    (void)look_for_throttles(cli, client, STELE_CLI_DONE, "warning: a replication throttle is still set.", wishes,
                             count);
}

/* Of every topic once. */
static size_t name_topics(const struct stele_partition_wish *wishes, size_t count, const char **names)
{
    size_t name_count = 0;
    for (size_t i = 0; i < count; i++) {
        size_t at = 0;
        while (at < name_count && strcmp(names[at], wishes[i].topic) != 0)
            at++;
        if (at == name_count)
            names[name_count++] = wishes[i].topic;
    }
    names[name_count] = NULL;
    return name_count;
}

int stele_move_throttle_begin(const struct stele_cli *cli, struct stele_client *client, int64_t rate,
                              const struct stele_partition_wish *wishes, size_t count,
                              struct stele_move_throttle *out_throttle)
{
    struct stele_move_throttle *throttle = out_throttle;
    struct stele_topic_descriptions *topics = NULL;
    const char *names[STELE_THROTTLE_TOPICS_MAX + 1];
    *throttle = (struct stele_move_throttle){.topic_count = 0};
    (void)name_topics(wishes, count, names);
    struct stele_result result = stele_topic_describe(client, names, &topics);
    int status = stele_cli_report(cli, &result);
    for (size_t i = 0; status == STELE_CLI_DONE && i < topics->topic_count; i++) {
        if (topics->topics[i]->code != 0)
            continue; /* the reassignment says what is wrong with it */
        status = set_topic(cli, client, topics->topics[i], wishes, count);
        for (size_t at = 0; at < count && throttle->topic_count <= i; at++) {
            if (strcmp(wishes[at].topic, topics->topics[i]->name) == 0)
                throttle->topics[throttle->topic_count++] = wishes[at].topic;
        }
    }
    stele_topic_descriptions_free(topics);
    throttle->has_rates = status == STELE_CLI_DONE;
    if (status == STELE_CLI_DONE)
        status = set_rates(cli, client, rate);
    if (status != STELE_CLI_DONE && (throttle->has_rates || throttle->topic_count > 0))
        (void)stele_move_throttle_end(cli, client, throttle);
    return status;
}

int stele_move_throttle_end(const struct stele_cli *cli, struct stele_client *client,
                            const struct stele_move_throttle *throttle)
{
    static const struct stele_setting lists[] = {{LEADER_LIST, NULL}, {FOLLOWER_LIST, NULL}, {NULL, NULL}};
    static const struct stele_setting rates[] = {{LEADER_RATE, NULL}, {FOLLOWER_RATE, NULL}, {NULL, NULL}};
    const char *left[STELE_THROTTLE_TOPICS_MAX + 1]; /* as print_removal takes them */
    size_t left_count = 0;
    int status = STELE_CLI_DONE;
    bool has_controller = true; /* without one, every further request would wait for its timeout too */
    for (size_t i = 0; i < throttle->topic_count + throttle->has_rates; i++) {
        const char *topic = i < throttle->topic_count ? throttle->topics[i] : NULL;
        if (has_controller) {
            const struct stele_result result = topic != NULL
                                                   ? stele_config_alter(client, STELE_CONFIG_TOPIC, topic, lists, false)
                                                   : stele_config_alter(client, STELE_CONFIG_CLUSTER, "", rates, false);
            if (result.code == 0 || result.code == STELE_UNKNOWN_TOPIC_OR_PARTITION)
                continue;
            status = stele_cli_report_controlled(cli, &result);
            has_controller =
                result.code != STELE_NOT_CONTROLLER && stele_cli_exit_of(result.code) != STELE_CLI_UNREACHABLE;
        }
        left[left_count++] = topic;
    }
    if (left_count > 0)
        (void)stele_cli_fail(cli, status, "the throttle may still be set. To remove it, run:");
    for (size_t i = 0; i < left_count; i++)
        print_removal(left[i]);
    return status;
}
