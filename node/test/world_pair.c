#include "node/test/world_pair.h"

#include "node/node_struct.h"

#include <stdlib.h>
#include <string.h>

static enum stele_err dial(struct stele_net *net, const char *address, const struct stele_conn_handler *handler,
                           void *arg, struct stele_conn **out_conn)
{
    const struct node_world_shard *shard = STELE_CONTAINER_OF(net, struct node_world_shard, net);
    struct node_world *world = shard->world;
    struct world_pair *pair = ((const struct pair_side *)(const void *)net->ops)->pair;
    struct pair_side *from = &pair->sides[world == pair->sides[PAIR_NEW].world];
    struct pair_side *to = &pair->sides[strcmp(address, pair->sides[PAIR_NEW].address) == 0];
    if (strcmp(address, to->address) != 0 || to->conn == NULL)
        return STELE_UNREACHABLE;
    struct node_conn *conn = stele_mem_alloc(&world->own.mem, STELE_MEM_TOOL, sizeof(*conn));
    assert_true(conn != NULL && world->conn_count < NODE_WORLD_CONNS_MAX);
    *conn = (struct node_conn){.world = world,
                               .shard = shard->index,
                               .index = world->conn_count,
                               .handler = handler,
                               .arg = arg,
                               .is_up = true};
    world->conns[world->conn_count++] = conn;
    pair->links[pair->link_count++] = (struct pair_link){.dialed = conn, .from = from, .to = to};
    *out_conn = (struct stele_conn *)(void *)conn;
    return STELE_OK;
}

struct world_pair *world_pair_new(uint64_t seed)
{
    struct world_pair *pair = calloc(1, sizeof(*pair));
    assert_non_null(pair);
    for (int i = 0; i < PAIR_SIDES; i++) {
        struct pair_side *side = &pair->sides[i];
        side->pair = pair;
        side->world = node_world_new(2 * seed + 1 + (uint64_t)i, 1);
        side->address = i == PAIR_OLD ? "old:1" : "new:1";
        side->net_ops = *side->world->shards[0].net.ops;
        side->net_ops.connect = dial;
        for (int shard = 0; shard < side->world->shard_count; shard++)
            side->world->shards[shard].net.ops = &side->net_ops;
        node_world_set(side->world, "offsets.topic.num.partitions", "1");
    }
    return pair;
}

void world_pair_free(struct world_pair *pair)
{
    for (int i = 0; i < PAIR_SIDES; i++)
        node_world_free(pair->sides[i].world);
    free(pair);
}

void pair_side_start(struct pair_side *side)
{
    assert_ok(node_world_begin(side->world));
    stele_node_set_advertised(side->world->node, side == &side->pair->sides[PAIR_OLD] ? "old" : "new", 1);
    node_world_run(side->world);
    assert_true(side->world->is_ready);
    assert_ok(side->world->ready);
    side->conn = node_world_greet(side->world, STELE_SHARD_DATA);
    assert_non_null(side->conn);
}

static void open_dialed(struct node_conn *conn, enum stele_err err)
{
    const int poster = conn->world->poster;
    conn->is_up = err == STELE_OK;
    conn->world->poster = conn->shard;
    conn->handler->opened(conn->arg, err);
    conn->world->poster = poster;
}

/* The ends on the side `gone` are not touched. */
static void cut(struct world_pair *pair, int at, const struct pair_side *gone)
{
    const struct pair_link link = pair->links[at];
    pair->links[at] = pair->links[--pair->link_count];
    if (link.from != gone && link.dialed->is_up && link.accepted == NULL)
        open_dialed(link.dialed, STELE_UNREACHABLE);
    else if (link.from != gone)
        node_conn_drop(link.dialed);
    if (link.to != gone && link.accepted != NULL)
        node_conn_drop(link.accepted);
}

static void cut_all(struct pair_side *side)
{
    side->conn = NULL;
    for (int at = side->pair->link_count - 1; at >= 0; at--)
        cut(side->pair, at, side);
}

void pair_side_kill(struct pair_side *side)
{
    cut_all(side);
    node_world_drop(side->world);
}

void pair_side_stop(struct pair_side *side)
{
    cut_all(side);
    assert_ok(node_world_stop(side->world));
}

static bool pass_bytes(struct node_conn *from, struct node_conn *to)
{
    if (from->out_count == 0)
        return false;
    node_conn_bytes(to, from->out + from->out_at, from->out_count);
    from->out_at = from->out_count = 0;
    return true;
}

static void replace_bytes(struct node_conn *from, const char *old, const char *text)
{
    for (size_t at = 0; old != NULL && at + strlen(old) <= from->out_count; at++) {
        if (memcmp(from->out + from->out_at + at, old, strlen(old)) == 0)
            memcpy(from->out + from->out_at + at, text, strlen(old));
    }
}

static bool move_link(struct world_pair *pair, int at)
{
    struct pair_link *link = &pair->links[at];
    if (link->dialed->is_up && link->accepted == NULL) {
        link->accepted = node_world_connect(link->to->world, STELE_SHARD_DATA);
        open_dialed(link->dialed, link->accepted != NULL ? STELE_OK : STELE_UNREACHABLE);
        return true;
    }
    if (!link->dialed->is_up || !link->accepted->is_up) {
        cut(pair, at, NULL);
        return true;
    }
    replace_bytes(link->dialed, link->to->renamed[1], link->to->renamed[0]);
    replace_bytes(link->accepted, link->to->renamed[0], link->to->renamed[1]);
    if (link->to->is_silent || (link->from->holds_fetches && link->dialed->shard != STELE_SHARD_CONTROL))
        return false;
    return pass_bytes(link->dialed, link->accepted) || pass_bytes(link->accepted, link->dialed);
}

bool world_pair_step(struct world_pair *pair)
{
    for (int i = 0; i < PAIR_SIDES; i++) {
        assert_false(pair->sides[i].world->is_fatal);
        if (node_world_step(pair->sides[i].world))
            return true;
    }
    for (int at = 0; at < pair->link_count; at++) {
        if (move_link(pair, at))
            return true;
    }
    return false;
}

int64_t world_pair_advance(struct world_pair *pair, int64_t ms)
{
    for (int i = 0; i < PAIR_SIDES; i++) {
        const struct node_world *world = pair->sides[i].world;
        for (int shard = 0; world->node != NULL && shard < world->shard_count; shard++)
            ms = stele_min_i64(ms, stele_max_i64(stele_node_deadline(world->node, shard) - world->mono_us / 1000, 1));
    }
    for (int i = 0; i < PAIR_SIDES; i++) {
        struct node_world *world = pair->sides[i].world;
        if (world->node != NULL) {
            node_world_jump(world, ms);
        } else {
            world->mono_us += ms * 1000;
            world->wall_ms += ms;
        }
    }
    return ms;
}

void world_pair_pass(struct world_pair *pair, int64_t ms)
{
    for (;;) {
        while (world_pair_step(pair)) {
        }
        if (ms == 0)
            return;
        ms -= world_pair_advance(pair, ms);
    }
}

struct stele_response pair_side_take(struct pair_side *side)
{
    struct node_answer answer;
    for (int64_t ms = 0; !node_conn_poll(side->conn, &answer);) {
        assert_true(ms < 60000);
        if (!world_pair_step(side->pair))
            ms += world_pair_advance(side->pair, 1000);
    }
    return answer.response;
}

struct stele_response pair_side_ask(struct pair_side *side, struct stele_request request)
{
    (void)node_conn_send(side->conn, &request, NULL, 0);
    return pair_side_take(side);
}

static void node_written(struct stele_metadata_change *change, enum stele_err err)
{
    (void)change;
    assert_ok(err);
}

void pair_side_write_second_node(struct pair_side *side, bool is_fenced)
{
    struct stele_metadata_log *log = &side->world->node->control.mlog;
    const struct stele_listener_address listener = {
        .name = "PLAINTEXT", .host = side->second_host != NULL ? side->second_host : "nobody", .port = 1};
    const struct stele_metadata_record record = {.kind = STELE_METADATA_NODE,
                                                 .u.node = {.node_id = 2,
                                                            .node_epoch = log->applied_offset,
                                                            .incarnation_id = {{2}},
                                                            .rack = "",
                                                            .listeners = &listener,
                                                            .listener_count = 1,
                                                            .level_min = 1,
                                                            .level_max = STELE_METADATA_LEVEL,
                                                            .is_fenced = is_fenced,
                                                            .software_version = ""}};
    struct stele_metadata_change change = {.records = &record, .count = 1, .done = node_written};
    side->world->poster = STELE_SHARD_CONTROL;
    stele_metadata_log_change(log, &change);
    node_world_run(side->world);
}
