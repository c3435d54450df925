#include "node/metadata/authorizer.h"

#include "proto/acl.h"

#include <string.h>

/* The bindings of one resource pattern, which are adjacent in the table. */
struct slot {
    uint32_t hash;
    uint32_t first, end; /* end 0: the slot is free */
};

struct stele_acl_index {
    struct stele_security_entry *const *entries;
    size_t count;
    size_t longest_prefix;
    uint64_t prefix_lengths[STELE_ACL_NAME_BYTES_MAX / 64 + 1]; /* a bit for each length that a prefix has */
    size_t mask;
    struct slot slots[]; /* open addressing; more than half are free */
};

/* FNV-1a, because the hash of each prefix of a name is a step on the way to the hash of the name. */
static uint32_t hash_more(uint32_t hash, uint8_t byte)
{
    return (hash ^ byte) * 16777619U;
}

static uint32_t hash_start(enum stele_resource_type type, enum stele_pattern_type pattern)
{
    return hash_more(hash_more(2166136261U, (uint8_t)type), (uint8_t)pattern);
}

static uint32_t hash_of(enum stele_resource_type type, enum stele_pattern_type pattern, const char *name)
{
    uint32_t hash = hash_start(type, pattern);
    for (; *name != 0; name++)
        hash = hash_more(hash, (uint8_t)*name);
    return hash;
}

static size_t home_of(const struct stele_acl_index *index, uint32_t hash)
{
    return (hash ^ hash >> 15) & index->mask;
}

static bool has_pattern(const struct stele_acl_binding *acl, enum stele_resource_type type,
                        enum stele_pattern_type pattern, const char *name, size_t length)
{
    return acl->resource_type == type && acl->pattern_type == pattern && strncmp(acl->name, name, length) == 0 &&
           acl->name[length] == 0;
}

struct stele_acl_index *stele_acl_index_new(struct stele_mem *mem, const struct stele_security_table *acls)
{
    size_t slot_count = 1;
    while (slot_count <= 2 * acls->count)
        slot_count *= 2;
    struct stele_acl_index *index =
        stele_mem_alloc(mem, STELE_MEM_METADATA, sizeof(*index) + slot_count * sizeof(struct slot));
    if (index == NULL)
        return NULL;
    index->entries = acls->entries;
    index->count = acls->count;
    index->mask = slot_count - 1;
    for (size_t first = 0, end = 0; first < acls->count; first = end) {
        const struct stele_acl_binding *acl = &acls->entries[first]->acl;
        size_t length = strlen(acl->name);
        while (end < acls->count &&
               has_pattern(&acls->entries[end]->acl, acl->resource_type, acl->pattern_type, acl->name, length))
            end++;
        uint32_t hash = hash_of(acl->resource_type, acl->pattern_type, acl->name);
        size_t at = home_of(index, hash);
        while (index->slots[at].end != 0)
            at = (at + 1) & index->mask;
        index->slots[at] = (struct slot){.hash = hash, .first = (uint32_t)first, .end = (uint32_t)end};
        if (acl->pattern_type == STELE_PATTERN_PREFIXED) {
            index->prefix_lengths[length / 64] |= UINT64_C(1) << length % 64;
            index->longest_prefix = length > index->longest_prefix ? length : index->longest_prefix;
        }
    }
    return index;
}

bool stele_is_super_user(const char *super_users, const char *principal)
{
    const size_t length = strlen(principal);
    for (const char *at = super_users; *at != 0;) {
        at += strspn(at, "; \t");
        size_t entry = strcspn(at, ";");
        if (entry >= length && strncmp(at, principal, length) == 0 && strspn(at + length, " \t") == entry - length)
            return length > 0;
        at += entry;
    }
    return false;
}

/* One decision in progress. */
struct search {
    const struct stele_authorizer *authorizer;
    enum stele_operation operation;
    enum stele_resource_type type;
    const struct stele_acl_binding *allow, *deny; /* the first of each that matched */
    bool is_covered;                              /* some binding is about the resource */
};

static bool is_about(const struct stele_acl_binding *acl, enum stele_operation operation)
{
    if (acl->operation == operation || acl->operation == STELE_OPERATION_ALL)
        return true;
    if (acl->permission != STELE_PERMISSION_ALLOW)
        return false;
    if (operation == STELE_OPERATION_DESCRIBE_CONFIGS)
        return acl->operation == STELE_OPERATION_ALTER_CONFIGS;
    return operation == STELE_OPERATION_DESCRIBE &&
           (acl->operation == STELE_OPERATION_READ || acl->operation == STELE_OPERATION_WRITE ||
            acl->operation == STELE_OPERATION_DELETE || acl->operation == STELE_OPERATION_ALTER);
}

/* `host` NULL: before every host. */
static int compare_who(const struct stele_acl_binding *acl, const char *principal, const char *host)
{
    int order = strcmp(acl->principal, principal);
    return order != 0 || host == NULL ? order : strcmp(acl->host, host);
}

static size_t lower_bound(const struct stele_acl_index *index, size_t low, size_t high, const char *principal,
                          const char *host)
{
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (compare_who(&index->entries[middle]->acl, principal, host) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void search_host(struct search *search, size_t first, size_t end, const char *principal, const char *host)
{
    const struct stele_acl_index *index = search->authorizer->acls;
    for (size_t i = lower_bound(index, first, end, principal, host); i < end; i++) {
        const struct stele_acl_binding *acl = &index->entries[i]->acl;
        if (compare_who(acl, principal, host) != 0)
            return;
        const struct stele_acl_binding **found =
            acl->permission == STELE_PERMISSION_DENY ? &search->deny : &search->allow;
        if (*found == NULL && is_about(acl, search->operation))
            *found = acl;
    }
}

static void search_principal(struct search *search, const struct slot *slot, const char *principal)
{
    const struct stele_acl_index *index = search->authorizer->acls;
    size_t first = lower_bound(index, slot->first, slot->end, principal, NULL);
    if (first == slot->end || compare_who(&index->entries[first]->acl, principal, NULL) != 0)
        return;
    search_host(search, first, slot->end, principal, search->authorizer->host);
    search_host(search, first, slot->end, principal, "*");
}

static void search_pattern(struct search *search, enum stele_pattern_type pattern, const char *name, size_t length,
                           uint32_t hash)
{
    const struct stele_acl_index *index = search->authorizer->acls;
    for (size_t at = home_of(index, hash); index->slots[at].end != 0; at = (at + 1) & index->mask) {
        const struct slot *slot = &index->slots[at];
        if (slot->hash == hash && has_pattern(&index->entries[slot->first]->acl, search->type, pattern, name, length)) {
            search->is_covered = true;
            search_principal(search, slot, search->authorizer->principal);
            search_principal(search, slot, STELE_ANY_PRINCIPAL);
            return;
        }
    }
}

static void search_literal(struct search *search, const char *name)
{
    search_pattern(search, STELE_PATTERN_LITERAL, name, strlen(name),
                   hash_of(search->type, STELE_PATTERN_LITERAL, name));
}

static void search_prefixes(struct search *search, const char *name)
{
    const struct stele_acl_index *index = search->authorizer->acls;
    uint32_t hash = hash_start(search->type, STELE_PATTERN_PREFIXED);
    for (size_t length = 1; length <= index->longest_prefix && name[length - 1] != 0; length++) {
        hash = hash_more(hash, (uint8_t)name[length - 1]);
        if ((index->prefix_lengths[length / 64] >> length % 64 & 1) != 0)
            search_pattern(search, STELE_PATTERN_PREFIXED, name, length, hash);
    }
}

struct stele_decision stele_authorize(const struct stele_authorizer *authorizer, enum stele_operation operation,
                                      enum stele_resource_type type, const char *name)
{
    if (authorizer->is_super_user)
        return (struct stele_decision){.is_allowed = true, .reason = STELE_REASON_SUPER_USER};
    if (authorizer->acls == NULL)
        return (struct stele_decision){.reason = STELE_REASON_NOT_LOADED};
    struct search search = {.authorizer = authorizer, .operation = operation, .type = type};
    search_literal(&search, name);
    search_prefixes(&search, name);
    search_literal(&search, "*");
    if (search.deny != NULL)
        return (struct stele_decision){.reason = STELE_REASON_ACL, .acl = search.deny};
    if (search.allow != NULL)
        return (struct stele_decision){.is_allowed = true, .reason = STELE_REASON_ACL, .acl = search.allow};
    if (search.is_covered)
        return (struct stele_decision){.reason = STELE_REASON_NO_MATCH};
    return (struct stele_decision){.is_allowed = authorizer->allows_if_no_acl, .reason = STELE_REASON_NO_ACL};
}

/* Whether a DENY covers every name that the binding's pattern covers. */
static bool is_overridden(const struct stele_authorizer *authorizer, enum stele_operation operation,
                          const struct stele_acl_binding *acl)
{
    struct search search = {.authorizer = authorizer, .operation = operation, .type = acl->resource_type};
    if (acl->pattern_type == STELE_PATTERN_LITERAL)
        search_literal(&search, acl->name);
    if (acl->pattern_type == STELE_PATTERN_PREFIXED || strcmp(acl->name, "*") != 0)
        search_prefixes(&search, acl->name);
    search_literal(&search, "*");
    return search.deny != NULL;
}

bool stele_authorize_any(const struct stele_authorizer *authorizer, enum stele_operation operation,
                         enum stele_resource_type type)
{
    /* Only the wildcard covers the empty name, so it stands for all names that no other binding covers. */
    if (stele_authorize(authorizer, operation, type, "").is_allowed)
        return true;
    for (size_t i = 0; authorizer->acls != NULL && i < authorizer->acls->count; i++) {
        const struct stele_acl_binding *acl = &authorizer->acls->entries[i]->acl;
        if (acl->resource_type == type && acl->permission == STELE_PERMISSION_ALLOW && is_about(acl, operation) &&
            (strcmp(acl->principal, authorizer->principal) == 0 || strcmp(acl->principal, STELE_ANY_PRINCIPAL) == 0) &&
            (strcmp(acl->host, authorizer->host) == 0 || strcmp(acl->host, "*") == 0) &&
            !is_overridden(authorizer, operation, acl))
            return true;
    }
    return false;
}
