#include "cli/mirror/mirror_prompt.h"

#include <string.h>

static bool is_of(const struct stele_topic_description *topic, const char *mirror)
{
    return topic->mirror != NULL && strcmp(topic->mirror, mirror) == 0;
}

/* A topic that the mirror has `now` and did not have `before`; NULL: there is none. Both are sorted by name. */
static const char *find_new_topic(const struct stele_topic_descriptions *before,
                                  const struct stele_topic_descriptions *now, const char *mirror)
{
    for (size_t i = 0, at = 0; i < now->topic_count; i++) {
        const struct stele_topic_description *topic = now->topics[i];
        while (at < before->topic_count && strcmp(before->topics[at]->name, topic->name) < 0)
            at++;
        if (is_of(topic, mirror) && (at == before->topic_count || !is_of(before->topics[at], mirror) ||
                                     strcmp(before->topics[at]->topic_id, topic->topic_id) != 0))
            return topic->name;
    }
    return NULL;
}

int stele_mirror_confirm(const struct mirror_command *command, const char *word)
{
    struct stele_topic_descriptions *before = NULL, *now = NULL;
    struct stele_result result = stele_topic_describe(command->client, NULL, &before);
    int status = result.code == 0 ? stele_cli_confirm(command->cli, word) : stele_cli_report(command->cli, &result);
    if (status == STELE_CLI_DONE) {
        result = stele_topic_describe(command->client, NULL, &now);
        status = stele_cli_report(command->cli, &result);
    }
    const char *name = before != NULL && now != NULL ? find_new_topic(before, now, command->name) : NULL;
    if (name != NULL)
        status = stele_cli_fail(command->cli, STELE_CLI_FAILED,
                                "topic %s was created or joined the mirror while the command waited, so nothing was "
                                "changed; run it again",
                                name);
    stele_topic_descriptions_free(before);
    stele_topic_descriptions_free(now);
    return status;
}
