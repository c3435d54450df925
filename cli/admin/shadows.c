#include "cli/admin/shadows.h"

#include "base/plural.h"
#include "base/types.h"

#include "cli/common/format.h"
#include "json/settings.h"

#include <string.h>

enum { TEXT_BYTES = 1600 };

static void describe(const struct stele_config_shadow *shadow, bool is_set, char out_text[TEXT_BYTES])
{
    char source[800];
    if (shadow->origin == STELE_CONFIG_OF_TOPIC)
        (void)snprintf(source, sizeof(source),
                       "on topic %.250s; to remove it: stele config unset --topic %.250s %.128s", shadow->subject,
                       shadow->subject, shadow->name);
    else if (shadow->origin == STELE_CONFIG_OF_NODE)
        (void)snprintf(source, sizeof(source), "on node %.16s; to remove it: stele config unset --node %.16s %.128s",
                       shadow->subject, shadow->subject, shadow->name);
    else if (shadow->origin == STELE_CONFIG_OF_CLUSTER)
        (void)snprintf(source, sizeof(source), "on the cluster; to remove it: stele config unset --cluster %.128s",
                       shadow->name);
    else
        (void)snprintf(
            source, sizeof(source),
            "at the start of node %.16s (%.256s); set %.128s instead, or remove it there and restart the node",
            shadow->subject, shadow->origin_detail, shadow->name);
    (void)snprintf(out_text, TEXT_BYTES, "%s %.128s=%.200s, set %s", is_set ? "shadowed by" : "the value in effect is",
                   shadow->name, shadow->value, source);
}

void stele_shadows_warn(const struct stele_config_shadows *shadows, bool is_set)
{
    for (size_t i = 0; i < shadows->shadow_count; i++) {
        const struct stele_config_shadow *shadow = shadows->shadows[i];
        char text[TEXT_BYTES];
        describe(shadow, is_set, text);
        stele_format_line(stderr, "warning: %s: %s", shadow->changed, text);
        if (shadow->more_topics > 0)
            stele_format_line(stderr, "warning: %s: %lld more topic%s %s", shadow->changed,
                              STELE_COUNTED_AS(shadow->more_topics, " sets", "s set"), shadow->name);
    }
    for (size_t i = 0; i < shadows->unchecked_count; i++)
        fprintf(stderr,
                "warning: cannot check whether the start-up configuration of node %d shadows this change: the node is "
                "unreachable or runs an older version; run stele config describe --node %d\n",
                (int)shadows->unchecked_nodes[i], (int)shadows->unchecked_nodes[i]);
}

void stele_shadows_add(struct stele_document *document, cJSON *row, const struct stele_config_shadows *shadows,
                       const char *name, bool is_set)
{
    cJSON *list = stele_document_list(document, row, "shadowed_by");
    char first[TEXT_BYTES] = "";
    for (size_t i = 0; i < shadows->shadow_count; i++) {
        const struct stele_config_shadow *shadow = shadows->shadows[i];
        if (strcmp(shadow->changed, name) != 0)
            continue;
        if (first[0] == 0)
            describe(shadow, is_set, first);
        cJSON *item = stele_document_row(document, list);
        stele_document_text(document, item, "name", shadow->name);
        stele_document_text(document, item, "value", shadow->value);
        stele_document_text(document, item, "origin", stele_json_origin_name(shadow->origin));
        stele_document_text(document, item, "origin_detail", shadow->origin_detail);
        stele_document_text(document, item, "subject", shadow->subject);
        stele_document_number(document, item, "more_topics", shadow->more_topics);
    }
    stele_document_text(document, row, "warning", first[0] != 0 ? first : NULL);
}
