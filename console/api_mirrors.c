/* The mirrors, with a page of their topics and the partitions that most need attention. */
#include "console/call.h"
#include "json/mirrors.h"

enum { PARTITIONS_MAX = 50 };

/* The page runs over the topics of all mirrors. */
static void keep_page(struct stele_console_call *call, cJSON *topics)
{
    for (cJSON *topic = topics != NULL ? topics->child : NULL, *next; topic != NULL; topic = next) {
        const char *name = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(topic, "name"));
        next = topic->next;
        if (name == NULL || !stele_console_matches(call, name) || !stele_console_count(call))
            cJSON_Delete(cJSON_DetachItemViaPointer(topics, topic));
    }
}

struct stele_result stele_console_mirrors(struct stele_console_call *call)
{
    struct stele_mirror_descriptions *mirrors = NULL;
    const struct stele_result result =
        stele_mirror_describe(call->client, NULL, STELE_MIRROR_WITH_PARTITIONS, &mirrors);
    const cJSON *mirror;
    if (mirrors == NULL)
        return result;
    stele_json_mirrors(call->document, call->document->root, mirrors, PARTITIONS_MAX);
    stele_mirror_descriptions_free(mirrors);
    cJSON_ArrayForEach(mirror, cJSON_GetObjectItemCaseSensitive(call->document->root, "mirrors"))
    {
        keep_page(call, cJSON_GetObjectItemCaseSensitive(mirror, "topics"));
    }
    stele_console_add_page(call);
    return result;
}
