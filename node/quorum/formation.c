#include "node/quorum/formation.h"

#include "base/check.h"
#include "base/guard.h"
#include "node/core/context.h"
#include "node/quorum/peer_address.h"

#include <stdio.h>
#include <string.h>

enum { ROUND_MS = 100, SILENT_MS = 10000, SILENT_AGAIN_MS = 60000 };

enum trouble { FINE, OTHER_LIST, OTHER_CLUSTER, SAME_NODE, ID_IN_USE, OTHER_NODE, OTHER_DISK, REFUSES };

static const char *const troubles[] = {
    [FINE] = "",
    [OTHER_LIST] = "its list of peers differs: start both nodes with the same --peers",
    [OTHER_CLUSTER] = "its disk belongs to another cluster: give it an empty directory, or check --peers",
    [SAME_NODE] = "it has this node's id: check --node and --peers of both",
    [ID_IN_USE] =
        "the cluster knows this node id, its position in --peers, at another address: choose the id with --node",
    [OTHER_NODE] = "another node serves at its address: check --peers",
    [OTHER_DISK] = "its disk changed while the cluster was forming: empty all nodes' directories, which hold no data",
    [REFUSES] = "it refuses this node",
};

bool stele_formation_is_wanted(const struct stele_formation *formation)
{
    return formation->file.peers.count > 0;
}

static int32_t id_at(const struct stele_formation *formation, int index)
{
    return stele_peer_list_id(&formation->file.peers, index);
}

static bool is_listed(const struct stele_formation *formation)
{
    return stele_peer_list_find(&formation->file.peers, formation->file.node_id) >= 0;
}

/* What the disk knows against what the settings say. */

static enum stele_err check_disk(const struct stele_formation *formation, const struct stele_formation_file *disk,
                                 const struct stele_peer_list *wanted, struct stele_error *error)
{
    int32_t node_id = formation->shard->node->node_id;
    char known[STELE_PEERS_TEXT_BYTES], asked[STELE_PEERS_TEXT_BYTES];
    if (disk->node_id != node_id)
        return stele_error_set(error, STELE_FOREIGN,
                               "the data directory is of node %d of its cluster, this is node %d: check --node and "
                               "--data",
                               (int)disk->node_id, (int)node_id);
    stele_peer_list_text(&disk->peers, known);
    stele_peer_list_text(wanted, asked);
    if (disk->stage == STELE_FORM_FORMING && wanted->count > 0 && strcmp(known, asked) != 0)
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "the cluster of this data directory is forming with --peers %.200s, which is not the "
                               "list given: give that one, or none",
                               known);
    return STELE_OK;
}

enum stele_err stele_formation_load(struct stele_formation *formation, struct stele_env *env, const char *dir,
                                    struct stele_error *error)
{
    struct stele_node_context *node = formation->shard->node;
    struct stele_formation_file *file = &formation->file, disk;
    struct stele_peer_list wanted;
    *file = (struct stele_formation_file){.stage = STELE_FORM_EMPTY};
    enum stele_err err = stele_peer_list_parse(stele_settings_text(node->settings, "peers"), &wanted, error);
    if (err != STELE_OK)
        return err;
    err = stele_formation_file_read(env->vfs, env->mem, dir, &disk, error);
    if (err == STELE_OK) {
        err = check_disk(formation, &disk, &wanted, error);
        *file = disk;
    }
    if (err != STELE_OK && err != STELE_NOT_FOUND)
        return err;
    if (file->stage == STELE_FORM_EMPTY)
        file->peers = wanted;
    formation->configured = wanted;
    file->node_id = node->node_id;
    error->text[0] = 0;
    return STELE_OK;
}

/* Writing. */

static void advance(struct stele_formation *formation);

static void cancel_requests(struct stele_formation *formation)
{
    for (int i = 0; i < STELE_VOTERS_MAX; i++) {
        if (formation->heard[i].is_asking)
            stele_link_cancel(&stele_peers_find(formation->peers, formation->heard[i].asked_id)->control,
                              &formation->heard[i].call);
        formation->heard[i].is_asking = false;
    }
}

static void write_work(struct stele_job *job)
{
    struct stele_formation *formation = STELE_CONTAINER_OF(job, struct stele_formation, job);
    formation->job_err =
        stele_formation_file_write(job->env->vfs, stele_log_dir(formation->mlog->log), &formation->next);
}

static const char *stage_text(const struct stele_formation *formation)
{
    static const char *const texts[] = {[STELE_FORM_EMPTY] = "waits for its peers",
                                        [STELE_FORM_FORMING] = "has reached all peers and is forming the cluster",
                                        [STELE_FORM_FORMED] = "is a founding voter"};
    if (formation->file.stage != STELE_FORM_FORMED || formation->file.voters.count > 0)
        return texts[formation->file.stage];
    if (formation->mlog->image.cluster_id != NULL)
        return "was a single node and is now its only voter: other nodes can join it";
    return is_listed(formation) ? "joins with a new disk, as an observer; to restore its vote, run stele quorum readmit"
                                : "joins as an observer; to make it a voter, run stele quorum add";
}

static void write_done(struct stele_job *job)
{
    struct stele_formation *formation = STELE_CONTAINER_OF(job, struct stele_formation, job);
    char id[STELE_UUID_TEXT_BYTES] = "not formed yet";
    formation->is_writing = false;
    if (formation->job_err != STELE_OK) {
        formation->failed(formation, formation->job_err);
        return;
    }
    formation->file = formation->next;
    if (formation->file.stage != STELE_FORM_EMPTY)
        stele_uuid_text(&formation->file.cluster_id, id);
    stele_trace(formation->shard->env, STELE_TRACE_CLUSTER_FORMATION, id, stage_text(formation),
                formation->file.node_id, 0, 0);
    if (formation->is_ended)
        stele_node_check_stopped(formation->shard->node);
    else
        advance(formation);
}

static void write_next(struct stele_formation *formation)
{
    formation->is_writing = true;
    formation->job = (struct stele_job){.work = write_work, .done = write_done};
    stele_node_dirs_job(formation->shard->node, &formation->job);
}

/* The id of the cluster that these disks form: 128 bits of what they are, so that equal ids mean equal disks. */

static uint64_t mix(uint64_t hash, uint64_t value)
{
    hash = (hash ^ value) * UINT64_C(0xff51afd7ed558ccd);
    hash = (hash ^ (hash >> 32)) * UINT64_C(0xc4ceb9fe1a85ec53);
    return hash ^ (hash >> 29);
}

static uint64_t mix_bytes(uint64_t hash, const void *bytes, size_t count)
{
    for (size_t i = 0; i < count; i++)
        hash = mix(hash, ((const uint8_t *)bytes)[i]);
    return hash;
}

/* The voters as this node has heard of them; false: not of all. */
static bool voters_heard(const struct stele_formation *formation, struct stele_voters *out_voters)
{
    out_voters->count = formation->file.peers.count;
    for (int i = 0; i < formation->file.peers.count; i++) {
        const struct stele_formation_heard *heard = &formation->heard[i];
        bool is_self = id_at(formation, i) == formation->file.node_id;
        if (!is_self && !heard->is_heard)
            return false;
        out_voters->keys[i] =
            (struct stele_replica_key){.node_id = id_at(formation, i),
                                       .directory_id = is_self ? formation->file.directory_id : heard->directory_id};
    }
    return is_listed(formation);
}

static struct stele_uuid cluster_of(const struct stele_formation *formation, const struct stele_voters *voters)
{
    char peers[STELE_PEERS_TEXT_BYTES];
    uint64_t high = UINT64_C(0x9e3779b97f4a7c15), low = UINT64_C(0xd1b54a32d192ed03);
    struct stele_uuid uuid;
    bool is_usable = false;
    stele_peer_list_text(&formation->file.peers, peers);
    high = mix_bytes(high, peers, strlen(peers));
    low = mix_bytes(low, peers, strlen(peers));
    for (int32_t i = 0; i < voters->count; i++) {
        high = mix_bytes(high, voters->keys[i].directory_id.bytes, sizeof(voters->keys[i].directory_id.bytes));
        low = mix_bytes(low, voters->keys[i].directory_id.bytes, sizeof(voters->keys[i].directory_id.bytes));
    }
    do {
        high = mix(high, 1);
        uuid = stele_uuid_make(high, low, &is_usable);
    } while (!is_usable);
    return uuid;
}

/* Going on. */

static void told_trouble(struct stele_formation *formation, int32_t node_id, const char *where, enum trouble trouble,
                         const char *text)
{
    /* With ids from 1, the unused entries serve the next ids, so that a node that wants to join is reported once too.
     */
    const struct stele_peer_list *list = &formation->file.peers;
    const int index = list->has_ids ? stele_peer_list_find(list, node_id) : node_id > 0 ? node_id - 1 : -1;
    int *told = index >= 0 && index < STELE_VOTERS_MAX ? &formation->heard[index].trouble : NULL;
    if (trouble != FINE && (told == NULL || *told != (int)trouble))
        stele_trace(formation->shard->env, trouble == REFUSES ? STELE_TRACE_PEER_REFUSES : STELE_TRACE_PEER_REFUSED,
                    where, text, node_id, 0, 0);
    if (told != NULL)
        *told = (int)trouble;
}

static const char *address_of(const struct stele_formation *formation, int32_t node_id)
{
    const int index = stele_peer_list_find(&formation->file.peers, node_id);
    return index >= 0 ? formation->file.peers.addresses[index] : "?";
}

static const struct stele_formation_heard *somebody_formed(const struct stele_formation *formation)
{
    for (int i = 0; i < formation->file.peers.count; i++) {
        const struct stele_formation_heard *heard = &formation->heard[i];
        if (id_at(formation, i) != formation->file.node_id && heard->is_heard && heard->stage == STELE_FORM_FORMED)
            return heard;
    }
    return NULL;
}

/* Invariant 7. */
static bool may_name_another_node(const struct stele_formation *formation)
{
    return formation->file.peers.count == 1 && stele_peers_find(formation->peers, id_at(formation, 0)) != NULL &&
           !formation->heard[0].is_self;
}

static void advance_empty(struct stele_formation *formation)
{
    const struct stele_formation_heard *formed = somebody_formed(formation);
    struct stele_voters voters;
    formation->next = formation->file;
    if (formed != NULL) {
        formation->next.stage = STELE_FORM_FORMED;
        formation->next.cluster_id = formed->cluster_id;
        write_next(formation);
        return;
    }
    if (!voters_heard(formation, &voters) || may_name_another_node(formation))
        return;
    struct stele_uuid cluster_id = cluster_of(formation, &voters);
    for (int i = 0; i < voters.count; i++) {
        const struct stele_formation_heard *heard = &formation->heard[i];
        if (id_at(formation, i) == formation->file.node_id || heard->stage == STELE_FORM_EMPTY)
            continue;
        if (!stele_uuid_equal(&heard->cluster_id, &cluster_id)) {
            told_trouble(formation, id_at(formation, i), address_of(formation, id_at(formation, i)), OTHER_DISK,
                         troubles[OTHER_DISK]);
            return;
        }
    }
    formation->next.stage = STELE_FORM_FORMING;
    formation->next.cluster_id = cluster_id;
    formation->next.voters = voters;
    write_next(formation);
}

static void advance_forming(struct stele_formation *formation)
{
    struct stele_formation_file *file = &formation->file;
    bool is_ready = true, is_formed = false;
    for (int i = 0; i < file->peers.count; i++) {
        const struct stele_formation_heard *heard = &formation->heard[i];
        if (id_at(formation, i) == file->node_id)
            continue;
        bool is_same = heard->is_heard && heard->stage != STELE_FORM_EMPTY &&
                       stele_uuid_equal(&heard->cluster_id, &file->cluster_id);
        bool is_disk = stele_uuid_equal(&heard->directory_id, &file->voters.keys[i].directory_id);
        is_formed = is_formed || (is_same && heard->stage == STELE_FORM_FORMED);
        is_ready = is_ready && is_same && is_disk;
        if (heard->is_heard && !is_disk)
            told_trouble(formation, id_at(formation, i), address_of(formation, id_at(formation, i)), OTHER_DISK,
                         troubles[OTHER_DISK]);
    }
    if (!is_ready && !is_formed)
        return;
    formation->next = *file;
    formation->next.stage = STELE_FORM_FORMED;
    write_next(formation);
}

static void advance(struct stele_formation *formation)
{
    if (formation->is_writing || formation->is_ended || !formation->is_begun)
        return;
    switch (formation->file.stage) {
    case STELE_FORM_EMPTY:
        advance_empty(formation);
        return;
    case STELE_FORM_FORMING:
        advance_forming(formation);
        return;
    case STELE_FORM_FORMED:
        stele_formation_end(formation);
        formation->formed(formation);
        return;
    }
}

/* What is heard. */

struct said {
    int32_t node_id;
    const struct stele_uuid *directory_id;
    enum stele_form_stage stage;
    const char *cluster_id;
};

static enum trouble hear(struct stele_formation *formation, const struct said *said)
{
    const struct stele_formation_file *file = &formation->file;
    struct stele_uuid cluster_id = {.bytes = {0}};
    if (said->node_id == file->node_id)
        return SAME_NODE;
    if (said->stage != STELE_FORM_EMPTY &&
        stele_uuid_parse(said->cluster_id, strlen(said->cluster_id), &cluster_id) != STELE_OK)
        return OTHER_CLUSTER;
    bool is_formed_elsewhere = said->stage == STELE_FORM_FORMED && file->stage != STELE_FORM_EMPTY &&
                               !stele_uuid_equal(&cluster_id, &file->cluster_id);
    if (is_formed_elsewhere || (file->stage == STELE_FORM_FORMED && said->stage == STELE_FORM_FORMING &&
                                !stele_uuid_equal(&cluster_id, &file->cluster_id)))
        return OTHER_CLUSTER;
    const int index = stele_peer_list_find(&file->peers, said->node_id);
    if (index < 0)
        return FINE; /* one that comes to the cluster and never formed it */
    struct stele_formation_heard *heard = &formation->heard[index];
    heard->is_heard = true;
    heard->directory_id = *said->directory_id;
    heard->stage = said->stage;
    heard->cluster_id = cluster_id;
    return FINE;
}

/* Asking. */

/* Invariant 6. */
static void join(struct stele_formation *formation, const struct stele_form_response *response)
{
    struct stele_formation_file *next = &formation->next;
    if (formation->is_writing || formation->file.stage != STELE_FORM_EMPTY || response->stage != STELE_FORM_FORMED)
        return;
    *next = formation->file;
    next->stage = STELE_FORM_FORMED;
    if (response->peers != NULL &&
        (stele_peer_list_parse(response->peers, &next->peers, NULL) != STELE_OK || next->peers.count == 0))
        return;
    if (stele_uuid_parse(response->cluster_id, strlen(response->cluster_id), &next->cluster_id) == STELE_OK)
        write_next(formation);
}

static void form_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct stele_formation_heard *heard = STELE_CONTAINER_OF(call, struct stele_formation_heard, call);
    struct stele_formation *formation = heard->formation;
    int32_t node_id = heard->asked_id;
    heard->is_asking = false;
    if (err != STELE_OK || formation->is_ended)
        return;
    const struct stele_form_response *response = &answer->response->body.form;
    enum trouble trouble = REFUSES;
    const char *text = response->message[0] != 0 ? response->message : stele_err_text(response->err);
    if (response->err == STELE_BROKER_NOT_AVAILABLE) { /* it only begins, or it is this node */
        heard->is_self = stele_uuid_equal(&response->directory_id, &formation->file.directory_id);
        advance(formation);
        return;
    }
    bool is_moved = response->node_id != node_id && response->stage == STELE_FORM_FORMED &&
                    formation->file.stage == STELE_FORM_EMPTY;
    if (response->err == STELE_OK && (response->peers != NULL || is_moved)) {
        join(formation, response);
        return;
    }
    if (response->err == STELE_OK) {
        struct said said = {.node_id = response->node_id,
                            .directory_id = &response->directory_id,
                            .stage = response->stage,
                            .cluster_id = response->cluster_id};
        trouble = response->node_id != node_id ? OTHER_NODE : hear(formation, &said);
        text = troubles[trouble];
    }
    told_trouble(formation, node_id, address_of(formation, node_id), trouble, text);
    advance(formation);
}

static bool is_id_explicit(const struct stele_formation *formation)
{
    const char *origin = NULL;
    return stele_settings_given(formation->shard->node->options.settings, "node.id", &origin) != NULL &&
           strcmp(origin, STELE_ORIGIN_OF_PEERS) != 0;
}

static void ask(struct stele_formation *formation, struct stele_formation_heard *heard, struct stele_peer *peer)
{
    char peers[STELE_PEERS_TEXT_BYTES], cluster_id[STELE_UUID_TEXT_BYTES] = "";
    const struct stele_formation_file *file = &formation->file;
    char address[STELE_ADDRESS_BYTES];
    stele_peers_own_address(formation->peers, address);
    stele_peer_list_text(&file->peers, peers);
    if (file->stage != STELE_FORM_EMPTY)
        stele_uuid_text(&file->cluster_id, cluster_id);
    struct stele_request request = {.header.api = STELE_API_FORM,
                                    .body.form = {.node_id = file->node_id,
                                                  .directory_id = file->directory_id,
                                                  .peers = peers,
                                                  .stage = file->stage,
                                                  .cluster_id = cluster_id,
                                                  .address = address,
                                                  .is_id_explicit = is_id_explicit(formation)}};
    heard->formation = formation;
    heard->asked_id = peer->node_id;
    heard->call.done = form_done;
    heard->is_asking = stele_peers_call(peer, &heard->call, &request) == STELE_OK;
}

static bool is_awaited(const struct stele_formation *formation, int index)
{
    const int32_t node_id = id_at(formation, index);
    return (node_id != formation->file.node_id || may_name_another_node(formation)) &&
           !formation->heard[index].is_heard && stele_peers_find(formation->peers, node_id) != NULL;
}

/* For /readyz and Hello. */
static void publish_awaited(const struct stele_formation *formation)
{
    struct stele_quorum_loss *loss = &formation->shard->node->quorum_loss;
    int32_t count = 0;
    for (int i = 0; i < formation->file.peers.count; i++) {
        if (is_awaited(formation, i))
            loss->awaited[count++] = id_at(formation, i);
    }
    loss->awaited_count = count;
}

/* Whom it waits for, and why: without them it waits for ever. */
static void tell_silent(struct stele_formation *formation)
{
    for (int i = 0; i < formation->file.peers.count; i++) {
        const struct stele_formation_heard *heard = &formation->heard[i];
        const struct stele_peer *peer = stele_peers_find(formation->peers, id_at(formation, i));
        if (!is_awaited(formation, i))
            continue;
        const char *text = heard->is_self
                               ? "this node listens there: in a new cluster, --node is its position in --peers"
                           : heard->trouble != FINE ? troubles[heard->trouble]
                           : peer->is_up            ? "it does not respond"
                                         : "it cannot be reached: check that it is running, and check --peers";
        stele_trace(formation->shard->env, STELE_TRACE_PEER_SILENT, address_of(formation, id_at(formation, i)), text,
                    id_at(formation, i), 0, 0);
    }
}

static void round_fired(struct stele_timer *timer)
{
    struct stele_formation *formation = STELE_CONTAINER_OF(timer, struct stele_formation, timer);
    int64_t now_ms = stele_env_mono_ms(formation->shard->env);
    stele_shard_arm(formation->shard, timer, now_ms + ROUND_MS);
    publish_awaited(formation);
    if (now_ms >= formation->tell_ms) {
        formation->tell_ms = now_ms + SILENT_AGAIN_MS;
        tell_silent(formation);
    }
    for (int i = 0; i < formation->file.peers.count; i++) {
        struct stele_peer *peer = stele_peers_find(formation->peers, id_at(formation, i));
        if (peer != NULL && !formation->heard[i].is_asking && !formation->heard[i].is_self && !formation->is_writing)
            ask(formation, &formation->heard[i], peer);
    }
}

void stele_formation_begin(struct stele_formation *formation)
{
    struct stele_env *env = formation->shard->env;
    stele_timer_init(&formation->timer, round_fired);
    formation->is_begun = true;
    if (formation->file.stage == STELE_FORM_FORMED) {
        advance(formation);
        return;
    }
    formation->tell_ms = stele_env_mono_ms(env) + SILENT_MS;
    stele_shard_arm(formation->shard, &formation->timer, stele_env_mono_ms(env));
    if (formation->file.stage != STELE_FORM_EMPTY)
        return;
    bool is_usable = !stele_uuid_is_zero(&formation->file.directory_id);
    while (!is_usable) {
        uint64_t high = env->ops->random(env), low = env->ops->random(env);
        formation->file.directory_id = stele_uuid_make(high, low, &is_usable);
    }
    formation->next = formation->file;
    write_next(formation);
}

void stele_formation_adopt(struct stele_formation *formation, const struct stele_uuid *cluster_id,
                           const struct stele_uuid *directory_id)
{
    stele_timer_init(&formation->timer, round_fired);
    formation->is_begun = true;
    formation->file.directory_id = (struct stele_uuid){.bytes = {0}}; /* FORM is not answered as an empty node */
    formation->next = formation->file;
    formation->next.stage = STELE_FORM_FORMED;
    formation->next.cluster_id = *cluster_id;
    formation->next.directory_id = *directory_id;
    write_next(formation);
}

void stele_formation_end(struct stele_formation *formation)
{
    formation->is_ended = true;
    if (!formation->is_begun)
        return;
    formation->shard->node->quorum_loss.awaited_count = 0;
    stele_timer_cancel(formation->shard->wheel, &formation->timer);
    cancel_requests(formation);
}

/* Being asked. */

static enum trouble check_request(struct stele_formation *formation, const struct stele_form_request *request,
                                  const char *peers)
{
    char known[STELE_ADDRESS_BYTES];
    struct said said = {.node_id = request->node_id,
                        .directory_id = &request->directory_id,
                        .stage = request->stage,
                        .cluster_id = request->cluster_id};
    if (strcmp(peers, request->peers) == 0)
        return hear(formation, &said);
    if (formation->file.stage != STELE_FORM_FORMED || request->stage != STELE_FORM_EMPTY || request->address == NULL)
        return OTHER_LIST;
    /* An id that is only a position in some list must not replace a node of this cluster. */
    if (!request->is_id_explicit && STELE_GUARD(107) &&
        stele_formation_peer_address(formation, request->node_id, known) && strcmp(known, request->address) != 0)
        return ID_IN_USE;
    return hear(formation, &said);
}

void stele_formation_respond(struct stele_formation *formation, const struct stele_form_request *request,
                             struct stele_form_texts *texts, struct stele_form_response *response)
{
    static const enum stele_err errs[] = {[FINE] = STELE_OK,
                                          [OTHER_LIST] = STELE_INVALID_CONFIG,
                                          [ID_IN_USE] = STELE_INVALID_CONFIG,
                                          [OTHER_CLUSTER] = STELE_INCONSISTENT_CLUSTER_ID,
                                          [SAME_NODE] = STELE_DUPLICATE_BROKER_REGISTRATION};
    *response = (struct stele_form_response){
        .message = "", .node_id = formation->file.node_id, .stage = formation->file.stage, .cluster_id = ""};
    /* A list of the current nodes may name the sender at any position. */
    bool is_from_self = stele_uuid_equal(&request->directory_id, &formation->file.directory_id);
    if (is_from_self)
        response->directory_id = request->directory_id;
    if (!formation->is_begun || is_from_self || stele_uuid_is_zero(&formation->file.directory_id) ||
        (formation->is_writing && formation->next.stage == STELE_FORM_EMPTY)) {
        response->err = STELE_BROKER_NOT_AVAILABLE;
        response->message = "the node runs alone, or is still starting";
    } else {
        stele_peer_list_text(&formation->file.peers, texts->peers);
        enum trouble trouble = check_request(formation, request, texts->peers);
        if (trouble == FINE && strcmp(texts->peers, request->peers) != 0)
            response->peers = texts->peers;
        response->err = errs[trouble];
        response->message = troubles[trouble];
        response->directory_id = formation->file.directory_id;
        if (formation->file.stage != STELE_FORM_EMPTY) {
            stele_uuid_text(&formation->file.cluster_id, texts->cluster_id);
            response->cluster_id = texts->cluster_id;
        }
        told_trouble(formation, request->node_id, texts->where, trouble, troubles[trouble]);
        advance(formation);
    }
}
