#include "proto/link_scout.h"

#include "proto/sasl.h"

#include <string.h>

enum {
    HEAD_START_MS = 250, /* as in Happy Eyeballs (RFC 8305); each further scout has twice the time of the last */
    DOUBLINGS_MAX = 5,
    ADDRESS_TRIES = 3, /* the link's own address can be both a bootstrap address and that of a known node */
};

struct stele_link_scout {
    struct stele_link link;
    struct stele_call call; /* a link connects only for a call */
    char address[STELE_ADDRESS_BYTES];
    bool has_won, has_failed;
};

static struct stele_link_scout *scout_of(struct stele_link *link)
{
    return STELE_CONTAINER_OF(link, struct stele_link_scout, link);
}

static void scout_address(struct stele_link *link, char out_address[STELE_ADDRESS_BYTES])
{
    memcpy(out_address, scout_of(link)->address, STELE_ADDRESS_BYTES);
}

static void scout_changed(struct stele_link *link, enum stele_err err)
{
    /* After a refusal the link moves there too, and reports it. */
    scout_of(link)->has_won = err == STELE_OK || stele_sasl_is_refusal(err);
    scout_of(link)->has_failed = !scout_of(link)->has_won;
}

static void ignore_response(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    (void)call;
    (void)err;
    (void)answer;
}

static bool is_name(const char *address)
{
    return address[0] != '[' && address[strspn(address, "0123456789.:")] != 0;
}

/* A host name is worth a second attempt: the host moves on to the name's next IP address. */
static bool choose_address(struct stele_link *link, char out_address[STELE_ADDRESS_BYTES])
{
    for (int i = 0; i < ADDRESS_TRIES; i++) {
        link->next_address(link, out_address);
        if (strcmp(out_address, link->address) != 0 || is_name(out_address))
            return true;
    }
    return false;
}

/* Without memory there is no race. */
static void start_scout(struct stele_link *link)
{
    struct stele_link_group *group = link->group;
    struct stele_request request = {.header.api = STELE_API_METADATA};
    struct stele_link_scout *scout = stele_mem_alloc(group->env->mem, group->tag, sizeof(*scout));
    if (scout == NULL)
        return;
    link->scout = scout;
    stele_link_init(&scout->link, group);
    scout->link.is_admin = link->is_admin;
    scout->link.next_address = scout_address;
    scout->link.changed = scout_changed;
    scout->call.done = ignore_response;
    stele_list_init(&scout->call.link);
    if (!choose_address(link, scout->address) ||
        stele_link_call(&scout->link, &scout->call, &request, NULL) != STELE_OK)
        stele_link_scout__end(link);
}

void stele_link_scout__arm(struct stele_link *link, int64_t now_ms)
{
    link->scout_ms = link->group->has_scouts ? now_ms + HEAD_START_MS : INT64_MAX;
    link->scout_count = 0;
}

/* The scout's own link is ticked only to take a token: it makes one attempt, and has no scout of its own. */
bool stele_link_scout__tick(struct stele_link *link, int64_t now_ms, char out_address[STELE_ADDRESS_BYTES])
{
    if (link->scout != NULL && link->scout->link.awaits_token) {
        link->scout->link.scout_ms = INT64_MAX;
        stele_link_tick(&link->scout->link, now_ms);
    }
    if (link->scout != NULL && link->scout->has_won) {
        scout_address(&link->scout->link, out_address);
        stele_link_scout__end(link);
        return true;
    }
    if (now_ms >= link->scout_ms || (link->scout != NULL && link->scout->has_failed))
        stele_link_scout__end(link);
    if (now_ms >= link->scout_ms) {
        link->scout_ms = now_ms + ((int64_t)HEAD_START_MS << stele_min_i64(link->scout_count++, DOUBLINGS_MAX));
        start_scout(link);
    }
    return false;
}

int64_t stele_link_scout__deadline(const struct stele_link *link)
{
    return link->scout != NULL && link->scout->has_won ? 0 : link->scout_ms;
}

void stele_link_scout__end(struct stele_link *link)
{
    struct stele_link_scout *scout = link->scout;
    if (scout == NULL)
        return;
    link->scout = NULL;
    stele_link_cancel(&scout->link, &scout->call);
    stele_link_close(&scout->link);
    stele_mem_free(link->group->env->mem, scout);
}
