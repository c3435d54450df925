#include "cli/admin/apply_changes.h"

#include "cli/common/format.h"
#include "proto/acl.h"

#include <stdlib.h>
#include <string.h>

static const char *text_of(const cJSON *object, const char *key)
{
    const char *text = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(object, key));
    return text == NULL ? "(none)" : text[0] == 0 ? "(empty)" : text;
}

static void add(const struct stele_apply_changes *changes, const char *name, const char *old_value,
                const char *new_value)
{
    cJSON *row = stele_document_row(changes->document, changes->list);
    stele_document_text(changes->document, row, "name", name);
    stele_document_text(changes->document, row, "old", old_value);
    stele_document_text(changes->document, row, "new", new_value);
}

void stele_apply_change(const struct stele_apply_changes *changes, const char *name, const char *old_value,
                        const char *new_value)
{
    for (const cJSON *row = cJSON_GetArrayItem(changes->list, 0); row != NULL; row = row->next)
        if (strcmp(text_of(row, "name"), name) == 0)
            return;
    add(changes, name, old_value, new_value);
}

void stele_apply_change_count(const struct stele_apply_changes *changes, const char *name, int64_t old_count,
                              int64_t new_count)
{
    char old_text[21], new_text[21];
    (void)snprintf(old_text, sizeof(old_text), "%lld", (long long)old_count);
    (void)snprintf(new_text, sizeof(new_text), "%lld", (long long)new_count);
    stele_apply_change(changes, name, old_count >= 0 ? old_text : NULL, new_count >= 0 ? new_text : "(default)");
}

void stele_apply_change_acls(const struct stele_apply_changes *changes, const struct stele_apply_acls *before,
                             const struct stele_acl_set *set)
{
    char text[STELE_ACL_NAME_BYTES_MAX + STELE_ACL_PRINCIPAL_BYTES_MAX + STELE_ACL_HOST_BYTES_MAX + 100];
    for (size_t i = 0; i < set->count; i++) {
        const struct stele_acl *acl = &set->acls[i];
        if (before->sorted != NULL &&
            bsearch(acl, before->sorted, before->listed->acl_count, sizeof(*acl), stele_acl_order) != NULL)
            continue;
        (void)snprintf(text, sizeof(text), "%s on %s %s%s for %s from %s",
                       stele_operation_name((enum stele_operation)acl->operation),
                       stele_resource_type_name((enum stele_resource_type)acl->resource_type),
                       acl->pattern_type == STELE_ACL_PREFIXED ? "prefix " : "", acl->name, acl->principal, acl->host);
        add(changes, text, before->sorted != NULL ? NULL : "(unknown)",
            acl->permission == STELE_ACL_DENY ? "deny" : "allow");
    }
}

void stele_apply_changes_print(const cJSON *items, FILE *out)
{
    const char *separator = "\n";
    for (const cJSON *item = cJSON_GetArrayItem(items, 0); item != NULL; item = item->next) {
        const cJSON *change = cJSON_GetArrayItem(cJSON_GetObjectItemCaseSensitive(item, "changes"), 0);
        for (; change != NULL; change = change->next, separator = "") {
            (void)fputs(separator, out);
            stele_format_line(out, "%s %s: %s: %s -> %s%s", text_of(item, "kind"), text_of(item, "name"),
                              text_of(change, "name"), text_of(change, "old"), text_of(change, "new"),
                              strcmp(text_of(item, "result"), "failed") == 0 ? " (not confirmed)" : "");
        }
    }
}

struct stele_result stele_apply_acls_read(struct stele_apply_acls *acls, struct stele_client *client)
{
    const struct stele_acl all = {.resource_type = STELE_ACL_ANY,
                                  .pattern_type = STELE_ACL_ANY,
                                  .operation = STELE_ACL_ANY,
                                  .permission = STELE_ACL_ANY};
    if (acls->listed != NULL)
        return (struct stele_result){.code = 0};
    const struct stele_result result = stele_acl_list(client, &all, 1, &acls->listed);
    acls->sorted = result.code == 0 ? calloc(acls->listed->acl_count + 1, sizeof(*acls->sorted)) : NULL;
    if (acls->sorted == NULL)
        return result;
    for (size_t i = 0; i < acls->listed->acl_count; i++)
        acls->sorted[i] = *acls->listed->acls[i];
    qsort(acls->sorted, acls->listed->acl_count, sizeof(*acls->sorted), stele_acl_order);
    return result;
}

void stele_apply_acls_deinit(struct stele_apply_acls *acls)
{
    free(acls->sorted);
    stele_acls_free(acls->listed);
}
