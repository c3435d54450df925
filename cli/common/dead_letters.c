#include "cli/common/dead_letters.h"

#include "base/err.h"
#include "cli/common/format.h"

#include <string.h>

static const char compacted[] = "is compacted, so it takes no letter without a key; set cleanup.policy=delete on it";

/* "": it has none. */
static const char *value_of(const struct stele_config *config, const char *name)
{
    for (size_t i = 0; i < config->setting_count; i++) {
        if (strcmp(config->settings[i]->name, name) == 0 && config->settings[i]->value != NULL)
            return config->settings[i]->value;
    }
    return "";
}

/* A constant text to follow the topic's name. NULL: no problem is known. */
static const char *find_problem(struct stele_client *client, const char *topic, const char *const *sources)
{
    static const char *const names[] = {"errors.deadletterqueue.group.enable", "cleanup.policy", NULL};
    struct stele_config *config = NULL;
    const char *problem = NULL;
    for (; *sources != NULL; sources++) {
        if (strcmp(*sources, topic) == 0)
            return "is read by the same group, so it takes no letters for its own records; use another group";
    }
    const int code = stele_config_describe(client, STELE_CONFIG_TOPIC, topic, names, 0, &config).code;
    if (code == STELE_UNKNOWN_TOPIC_OR_PARTITION)
        problem = "does not exist; create it with errors.deadletterqueue.group.enable=true";
    else if (code == 0 && strcmp(value_of(config, names[0]), "false") == 0)
        problem = "takes no dead letters; set errors.deadletterqueue.group.enable=true on it";
    else if (code == 0 && strstr(value_of(config, names[1]), "compact") != NULL)
        problem = compacted;
    stele_config_free(config);
    return problem;
}

bool stele_dead_letters_are_stuck(struct stele_client *client, const char *topic)
{
    const char *problem = find_problem(client, topic, (const char *const[]){NULL});
    return problem != NULL && problem != compacted;
}

void stele_dead_letters_warn(struct stele_client *client, const char *group_id, const char *const *sources)
{
    static const char *const names[] = {STELE_DEAD_LETTER_TOPIC_CONFIG, NULL};
    struct stele_config *config = NULL;
    if (stele_config_describe(client, STELE_CONFIG_GROUP, group_id, names, 0, &config).code != 0)
        return;
    const char *topic = value_of(config, names[0]);
    const char *problem = topic[0] != 0 ? find_problem(client, topic, sources) : NULL;
    if (problem != NULL)
        stele_format_line(stderr,
                          "warning: the dead letter topic %s %s. Until then a failed record stays unfinished, and its "
                          "partition stops when the window is full.",
                          topic, problem);
    stele_config_free(config);
}
