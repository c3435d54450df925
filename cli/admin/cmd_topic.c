/* topic: create, list, alter, delete. */
#include "base/err.h"
#include "cli/admin/setting_risks.h"
#include "cli/admin/undo_notice.h"
#include "cli/common/document.h"
#include "cli/common/options.h"
#include "cli/common/pairs.h"
#include "node/core/settings.h"
#include "json/topics.h"

#include <string.h>

enum { REPLICAS_MAX = 16 };

/* create and alter */

struct change {
    struct stele_cli_words words;
    int64_t partitions, replicas;
    struct stele_cli_list settings, unset;
    bool if_missing, is_check;
};

static const struct change change_initial = {.partitions = -1, .replicas = -1};

/* --config of a line; `pairs` is all zero. */
static bool take_settings(const struct stele_cli *cli, const struct change *change, struct stele_cli_pairs *pairs)
{
    const char *bad = "";
    if (!stele_cli_pairs(&change->settings, pairs, &bad)) {
        (void)stele_cli_fail(cli, STELE_CLI_USAGE, "--config %s: want NAME=VALUE, and at most 64 settings", bad);
        return false;
    }
    if (pairs->count + change->unset.count > STELE_CLI_LIST_MAX) {
        (void)stele_cli_fail(cli, STELE_CLI_USAGE, "at most %d settings are allowed", STELE_CLI_LIST_MAX);
        return false;
    }
    for (size_t i = 0; i < change->unset.count; i++)
        pairs->settings[pairs->count++] = (struct stele_setting){.name = change->unset.items[i]};
    return true;
}

static int run_create(const struct stele_cli *cli, void *line)
{
    const struct change *change = line;
    struct stele_cli_pairs pairs = {.count = 0};
    struct stele_document document;
    int status = STELE_CLI_DONE;
    if (!take_settings(cli, change, &pairs))
        return STELE_CLI_USAGE;
    struct stele_client *client = stele_cli_client(cli, &status);
    if (client == NULL)
        return status;
    struct stele_result result = stele_topic_create_replicated(
        client, change->words.items[0], (int32_t)change->partitions, (int32_t)change->replicas, pairs.settings);
    stele_client_free(client);
    bool was_there = change->if_missing && stele_cli_exit_of(result.code) == STELE_CLI_EXISTS;
    status = was_there ? STELE_CLI_DONE : stele_cli_report(cli, &result);
    if (status != STELE_CLI_DONE)
        return status;
    if (!was_there) {
        stele_setting_risks_warn(pairs.settings, true);
        stele_setting_risks_warn_of_units(NULL, STELE_CONFIG_TOPIC, change->words.items[0], pairs.settings);
    }
    stele_document_init(&document);
    stele_document_text(&document, document.root, "topic", change->words.items[0]);
    stele_document_flag(&document, document.root, "created", !was_there);
    (void)stele_document_print(&document, cli, &status);
    stele_document_deinit(&document);
    return status;
}

#define CONFIG_OPTION                                                                                                  \
    {                                                                                                                  \
        .name = "--config", .alias = "-c", .value = "NAME=VALUE", .kind = STELE_CLI_LIST,                              \
        .at = offsetof(struct change, settings),                                                                       \
        .help = "a setting of the topic; 'stele config describe --topic TOPIC' lists them"                             \
    }

static const struct stele_cli_option create_options[] = {
    {.name = "-p",
     .alias = "--partitions",
     .value = "PARTITIONS",
     .kind = STELE_CLI_NUMBER,
     .at = offsetof(struct change, partitions),
     .min = 1,
     .max = STELE_PARTITIONS_MAX,
     .help = "the number of partitions (the cluster's num.partitions)"},
    {.name = "-r",
     .alias = "--replicas",
     .synonym = "--replication-factor",
     .value = "REPLICAS",
     .kind = STELE_CLI_NUMBER,
     .at = offsetof(struct change, replicas),
     .min = 1,
     .max = REPLICAS_MAX,
     .help = "the replication factor (default.replication.factor: 1 with one voter, else up to 3)"},
    CONFIG_OPTION,
    {.name = "--if-missing",
     .synonym = "--if-not-exists",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct change, if_missing),
     .help = "succeed if the topic already exists"},
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_topic_create = {
    .name = "topic create",
    .arguments = "TOPIC",
    .words_min = 1,
    .words_max = 1,
    .summary = "create a topic",
    .options = create_options,
    .line_bytes = sizeof(struct change),
    .initial = &change_initial,
    .run = run_create,
};

static int run_alter(const struct stele_cli *cli, void *line)
{
    const struct change *change = line;
    const char *topic = change->words.items[0];
    struct stele_cli_pairs pairs = {.count = 0};
    struct stele_document document;
    struct stele_result result = {.code = 0};
    int status = STELE_CLI_DONE;
    if (!take_settings(cli, change, &pairs))
        return STELE_CLI_USAGE;
    if (pairs.count == 0 && change->partitions < 0)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "nothing to change: -p, --config or --unset is missing");
    if (change->is_check && change->partitions >= 0)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "--check validates only settings, and cannot be used with -p");
    struct stele_client *client = stele_cli_client(cli, &status);
    if (client == NULL)
        return status;
    stele_setting_risks_warn_of_units(client, STELE_CONFIG_TOPIC, topic, pairs.settings);
    if (pairs.count > 0)
        result = stele_config_alter(client, STELE_CONFIG_TOPIC, topic, pairs.settings, change->is_check);
    if (result.code == 0 && change->partitions >= 0)
        result = stele_topic_grow(client, topic, (int32_t)change->partitions);
    stele_client_free(client);
    status = stele_cli_report(cli, &result);
    if (status != STELE_CLI_DONE)
        return status;
    stele_setting_risks_warn(pairs.settings, true);
    stele_document_init(&document);
    stele_document_text(&document, document.root, "topic", topic);
    stele_document_flag(&document, document.root, "altered", !change->is_check);
    (void)stele_document_print(&document, cli, &status);
    stele_document_deinit(&document);
    return status;
}

static const struct stele_cli_option alter_options[] = {
    {.name = "-p",
     .alias = "--partitions",
     .value = "PARTITIONS",
     .kind = STELE_CLI_NUMBER,
     .at = offsetof(struct change, partitions),
     .min = 1,
     .max = STELE_PARTITIONS_MAX,
     .help = "raise the number of partitions to this; keys then map to other partitions, and it cannot be undone"},
    CONFIG_OPTION,
    {.name = "--unset",
     .value = "NAME",
     .kind = STELE_CLI_LIST,
     .at = offsetof(struct change, unset),
     .help = "remove the topic's override of a setting"},
    {.name = "--check",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct change, is_check),
     .help = "validate the settings without applying them"},
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_topic_alter = {
    .name = "topic alter",
    .arguments = "TOPIC",
    .words_min = 1,
    .words_max = 1,
    .summary = "change settings or the number of partitions of a topic",
    .details = "The settings change first, atomically. Then the partitions are added.",
    .options = alter_options,
    .line_bytes = sizeof(struct change),
    .initial = &change_initial,
    .run = run_alter,
};

/* list */

struct names {
    struct stele_cli_words words;
    bool if_there, with_internal;
};

static int run_list(const struct stele_cli *cli, void *line)
{
    static const struct stele_view_column columns[] = {{"name", "TOPIC", STELE_VIEW_TEXT},
                                                       {"partitions", "PARTITIONS", STELE_VIEW_COUNT},
                                                       {"id", "ID", STELE_VIEW_TEXT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    struct stele_topics *topics = NULL;
    struct stele_document document;
    int status = STELE_CLI_DONE;
    const struct names *names = line;
    struct stele_client *client = stele_cli_client(cli, &status);
    if (client == NULL)
        return status;
    struct stele_result result = stele_topic_list(client, &topics);
    status = stele_cli_report(cli, &result);
    stele_document_init(&document);
    cJSON *list = stele_document_list(&document, document.root, "topics");
    for (size_t i = 0; status == STELE_CLI_DONE && i < topics->topic_count; i++) {
        const struct stele_topic_info *topic = topics->topics[i];
        if (topic->is_internal && !names->with_internal)
            continue;
        (void)stele_json_topic_listing(&document, list, topic);
    }
    stele_topics_free(topics);
    stele_client_free(client);
    if (status == STELE_CLI_DONE && !stele_document_print(&document, cli, &status))
        stele_view_table(stdout, list, columns, cli->is_exact);
    stele_document_deinit(&document);
    return status;
}

static const struct stele_cli_option list_options[] = {
    {.name = "--internal",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct names, with_internal),
     .help = "also list internal topics, such as __consumer_offsets"},
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_topic_list = {
    .name = "topic list",
    .arguments = "",
    .summary = "list the topics",
    .options = list_options,
    .line_bytes = sizeof(struct names),
    .run = run_list,
};

/* delete */

static int run_delete(const struct stele_cli *cli, void *line)
{
    const struct names *names = line;
    struct stele_document document;
    int status = STELE_CLI_DONE;
    struct stele_client *client = stele_cli_client(cli, &status);
    if (client == NULL)
        return status;
    stele_document_init(&document);
    cJSON *list = stele_document_list(&document, document.root, "topics");
    struct stele_undo_notice notice;
    stele_undo_notice_init(&notice, cli);
    for (int i = 0; i < names->words.count; i++) {
        stele_undo_notice_look(&notice, names->words.items[i]);
        struct stele_result result = stele_client__delete_topic(client, names->words.items[i], &notice.note);
        bool was_gone = names->if_there && stele_cli_exit_of(result.code) == STELE_CLI_MISSING;
        int one = was_gone ? STELE_CLI_DONE : stele_cli_report(cli, &result);
        cJSON *row = stele_document_row(&document, list);
        stele_document_text(&document, row, "name", names->words.items[i]);
        stele_document_flag(&document, row, "deleted", result.code == 0);
        if (result.code == 0)
            stele_undo_notice_tell(&notice, cli, names->words.items[i], &document, row);
        status = one != STELE_CLI_DONE ? one : status;
    }
    stele_undo_notice_deinit(&notice);
    stele_client_free(client);
    (void)stele_document_print(&document, cli, &status);
    stele_document_deinit(&document);
    return status;
}

static const struct stele_cli_option delete_options[] = {
    {.name = "--if-there",
     .synonym = "--if-exists",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct names, if_there),
     .help = "succeed if a topic does not exist"},
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_topic_delete = {
    .name = "topic delete",
    .arguments = "TOPIC...",
    .words_min = 1,
    .words_max = STELE_CLI_LIST_MAX,
    .summary = "delete topics and all their records permanently",
    .details =
        "If the cluster has a backup with a history, it says until when the backup keeps each topic, and how many "
        "of the newest records it lacks. Run 'stele backup now' first to have it lack none.",
    .options = delete_options,
    .line_bytes = sizeof(struct names),
    .run = run_delete,
};
