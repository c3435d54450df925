/* The members of classic groups. */
#include "base/guard.h"
#include "coordinator/state/classic_state.h"

#include <stdio.h>

void stele_group_member_id(const char *prefix, const struct stele_uuid *nonce,
                           char out_id[STELE_GROUP_ID_BYTES_MAX + 1])
{
    enum { SUFFIX_BYTES = 37 };
    size_t at = stele_coord_prefix_bytes(prefix, STELE_GROUP_ID_BYTES_MAX - SUFFIX_BYTES);
    memcpy(out_id, prefix, at);
    for (size_t i = 0; i < sizeof nonce->bytes; i++) {
        if (i == 0 || i == 4 || i == 6 || i == 8 || i == 10)
            out_id[at++] = '-';
        out_id[at++] = "0123456789abcdef"[nonce->bytes[i] >> 4];
        out_id[at++] = "0123456789abcdef"[nonce->bytes[i] & 15];
    }
    out_id[at] = 0;
}

struct classic_member *stele_classic_find(const struct coord_group *group, const char *id)
{
    struct classic_member *member = NULL;
    if (group != NULL && group->classic != NULL)
        HASH_FIND_STR(group->classic->members, coord_text(id), member);
    return member;
}

struct classic_member *stele_classic_find_pending(const struct coord_group *group, const char *id)
{
    struct classic_member *member = NULL;
    if (group != NULL && group->classic != NULL)
        HASH_FIND_STR(group->classic->pending, coord_text(id), member);
    return member;
}

struct classic_member *stele_classic_find_instance(const struct coord_group *group, const char *instance_id)
{
    struct classic_member *member = NULL;
    if (group != NULL && group->classic != NULL && instance_id != NULL)
        HASH_FIND(instance_hh, group->classic->instances, instance_id, (unsigned)strlen(instance_id), member);
    return member;
}

enum stele_err stele_classic_require(const struct coord_group *group, const char *id, const char *instance_id,
                                     struct classic_member **out_member)
{
    struct classic_member *holder = stele_classic_find_instance(group, instance_id);
    *out_member = stele_classic_find(group, id);
    if (holder != NULL && holder != *out_member && STELE_GUARD(72))
        return STELE_FENCED_INSTANCE_ID;
    return *out_member == NULL || (instance_id != NULL && holder == NULL) ? STELE_UNKNOWN_MEMBER_ID : STELE_OK;
}

static void session_expired(struct stele_groups *groups, struct coord_timer *timer)
{
    struct classic_member *member = STELE_CONTAINER_OF(timer, struct classic_member, timer);
    struct coord_classic *classic = member->group->classic;
    stele_classic_remove(groups, member, "session expired");
    stele_classic_advance(groups, classic);
}

void stele_classic_touch(struct stele_groups *groups, struct classic_member *member)
{
    /* A client that gives up on its first join comes back as another member, so that wait has to end. */
    if (member->is_new && member->is_joining)
        stele_coord_timer_set(&member->timer, groups->now_ms + STELE_CLASSIC_NEW_MEMBER_MS);
    else if (member->is_joining || member->is_syncing)
        stele_coord_timer_set(&member->timer, INT64_MAX);
    else
        stele_coord_timer_set(&member->timer, groups->now_ms + member->session_timeout_ms);
}

static struct classic_member **table_of(const struct classic_member *member)
{
    return member->is_pending ? &member->group->classic->pending : &member->group->classic->members;
}

/** False: no memory, and the member is in no table by id. */
static bool enter(struct stele_groups *groups, struct classic_member *member, const char *id)
{
    struct classic_member **table = table_of(member);
    stele_coord_set_text(groups, &member->id, id);
    if (member->id == NULL)
        return false;
    HASH_ADD_KEYPTR(hh, *table, member->id, (unsigned)strlen(member->id), member);
    return member->hh.tbl != NULL;
}

static void withdraw(struct stele_groups *groups, struct classic_member *member)
{
    struct classic_member **table = table_of(member);
    HASH_DELETE(hh, *table, member);
}

/** Frees a member that is in no table by id. */
static void destroy(struct stele_groups *groups, struct classic_member *member)
{
    struct coord_classic *classic = member->group->classic;
    while (!stele_list_is_empty(&member->waiters))
        stele_list_remove(member->waiters.next);
    stele_coord_timer_set(&member->timer, INT64_MAX);
    if (member->has_instance_entry)
        HASH_DELETE(instance_hh, classic->instances, member);
    stele_classic_free_choices(groups, member->group, &member->choices);
    if (classic->leader == member)
        classic->leader = NULL;
    classic->joining_count -= member->is_joining;
    classic->owed_sync_count -= member->owes_sync;
    groups->member_count -= !member->is_pending;
    void *blocks[] = {member->id,          member->instance_id, member->client_id,
                      member->client_host, member->assignment,  member};
    for (size_t i = 0; i < STELE_ARRAY_LEN(blocks); i++)
        stele_mem_free(groups->mem, blocks[i]);
}

struct classic_member *stele_classic_add(struct stele_groups *groups, struct coord_group *group, const char *id,
                                         const char *instance_id, bool is_pending)
{
    struct classic_member *member = stele_coord_alloc(groups, 1, sizeof *member);
    if (member == NULL)
        return NULL;
    member->group = group;
    member->is_pending = is_pending;
    stele_list_init(&member->waiters);
    stele_coord_timer_init(groups, group, &member->timer, session_expired);
    groups->member_count += !is_pending;
    if (!enter(groups, member, id)) {
        destroy(groups, member);
        return NULL;
    }
    stele_coord_set_text(groups, &member->instance_id, instance_id);
    if (member->instance_id != NULL) {
        HASH_ADD_KEYPTR(instance_hh, group->classic->instances, member->instance_id,
                        (unsigned)strlen(member->instance_id), member);
        member->has_instance_entry = member->instance_hh.tbl != NULL;
    }
    return member;
}

void stele_classic_rename(struct stele_groups *groups, struct classic_member *member, const char *id)
{
    withdraw(groups, member);
    if (!enter(groups, member, id))
        destroy(groups, member);
}

void stele_classic_member_free(struct stele_groups *groups, struct classic_member *member)
{
    withdraw(groups, member);
    destroy(groups, member);
}

void stele_classic_label(const struct classic_member *member, char out_label[COORD_LABEL_BYTES])
{
    stele_coord_label(member->id, member->instance_id, NULL, member->client_host, out_label);
}

void stele_classic_set_assignment(struct stele_groups *groups, struct classic_member *member, struct kafka_bytes bytes)
{
    stele_mem_free(groups->mem, member->assignment);
    member->assignment = bytes.count > 0 ? stele_coord_alloc(groups, bytes.count, 1) : NULL;
    member->assignment_bytes = member->assignment != NULL ? bytes.count : 0;
    if (member->assignment != NULL)
        memcpy(member->assignment, bytes.at, bytes.count);
}

const char *stele_classic_vote(const struct coord_classic *classic)
{
    const struct classic_protocol *winner = NULL;
    for (struct classic_protocol *protocol = classic->group->protocols; protocol != NULL; protocol = protocol->hh.next)
        protocol->votes = 0;
    for (const struct classic_member *member = classic->members; member != NULL; member = member->hh.next) {
        for (size_t i = 0; i < member->choices.count; i++) {
            struct classic_protocol *protocol = member->choices.items[i].protocol;
            if (protocol->supporters < HASH_COUNT(classic->members))
                continue;
            protocol->votes++;
            if (winner == NULL || protocol->votes > winner->votes)
                winner = protocol;
            break;
        }
    }
    return winner != NULL ? winner->name : "";
}

struct kafka_bytes stele_classic_metadata(const struct classic_member *member)
{
    const struct classic_choice *choice = stele_classic_find_choice(&member->choices, member->group->classic->protocol);
    return choice != NULL ? choice->metadata : (struct kafka_bytes){0};
}
