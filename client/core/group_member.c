#include "client/core/group_member.h"

#include "client/core/calls.h"
#include "client/core/coordinator_link.h"
#include "client/core/events.h"

#include <string.h>

enum {
    EPOCH_LEAVE = -1,
    EPOCH_LEAVE_STATIC = -2,
    PATIENCE_MIN_MS = 500,
    PATIENCE_MAX_MS = 5000,
    UNNAMED_RETRY_MS = 200, /* between requests for an assignment that had a topic without a name */
};

struct group_member {
    struct stele_client_part part;
    struct stele_client *client;
    struct stele_env *env;
    struct stele_arena texts; /* holds the next five */
    const char *group_id, *member_id, *instance_id, *assignor, *rack;
    int32_t session_ms, poll_interval_ms, notice_interval_ms;
    int32_t hold_ms;     /* how long the coordinator may hold a heartbeat */
    int32_t patience_ms; /* how much longer than that a response may take */

    struct stele_arena subscription; /* holds the next two */
    const char *const *topics;
    const char *pattern;
    size_t topic_count;
    bool is_share; /* it owns no partitions, and its session timeout is the group's */
    bool is_subscribed;

    enum { MEMBER_OUT, MEMBER_IN, MEMBER_LEAVING } phase;
    int32_t epoch, coordinator_id, grace_ms;
    bool may_be_known;            /* a heartbeat was sent since it last left */
    struct partition_set *target; /* from the coordinator */
    struct partition_set *taken;  /* the target that the consumer took last */
    struct partition_set *kept;   /* an earlier one, while the consumer is revoking */
    bool is_target_new, is_first_target;
    struct member_news news;

    struct coordinator_link coordinator;
    struct stele_call call;
    bool is_calling, is_held, is_call_leave; /* a heartbeat is in flight; it may be held; it leaves the group */
    bool must_send_all, must_send_owned, is_urgent;
    int64_t sent_ms, next_ms;
    int64_t contact_ms; /* the connection was open until about then */
    int64_t session_until_ms, leave_until_ms, notice_ms;

    int64_t poll_until_ms, deliver_until_ms;
    bool has_news;
};

/* After a change by the application's call. */
static void tick_soon(const struct group_member *member)
{
    stele_client__due(member->client, 0);
}

static void tell_consumer(struct group_member *member)
{
    member->has_news = member->client->has_news = true;
}

/* Leaving and losing */

static void end_membership(struct group_member *member, bool tells_coordinator)
{
    if (member->phase != MEMBER_IN)
        return;
    member->phase = tells_coordinator && member->may_be_known ? MEMBER_LEAVING : MEMBER_OUT;
    member->leave_until_ms = stele_env_mono_ms(member->env) + member->patience_ms;
    member->epoch = 0;
    member->deliver_until_ms = 0;
    member->is_target_new = false;
    stele_partition_set__clear(&member->target);
}

static void lose(struct group_member *member, const struct stele_error *reason, bool tells_coordinator)
{
    stele_client__log(member->client, STELE_LOG_LEVEL_WARNING, "no longer a member of group %s: %s", member->group_id,
                      reason->text);
    member->news.loss = *reason;
    end_membership(member, tells_coordinator);
    tell_consumer(member);
}

static void check_poll_interval(struct group_member *member, int64_t now_ms, int64_t until_ms)
{
    struct stele_error reason;
    if (member->phase != MEMBER_IN || now_ms < until_ms)
        return;
    (void)stele_error_set(&reason, STELE_FENCED_MEMBER_EPOCH,
                          "the application did not poll for max.poll.interval.ms (%d ms)", member->poll_interval_ms);
    lose(member, &reason, true);
}

static void check_session(struct group_member *member, int64_t now_ms)
{
    struct stele_error reason;
    if (member->phase != MEMBER_IN || member->epoch == 0 || now_ms < member->session_until_ms)
        return;
    (void)stele_error_set(&reason, STELE_FENCED_MEMBER_EPOCH, "no heartbeat succeeded for session.timeout.ms (%d ms)",
                          member->session_ms);
    lose(member, &reason, false);
    stele_coordinator__forget(&member->coordinator);
}

static void refused(struct group_member *member, enum stele_err err, const char *message)
{
    struct stele_error reason;
    bool may_rejoin = err == STELE_FENCED_MEMBER_EPOCH || err == STELE_UNKNOWN_MEMBER_ID ||
                      err == STELE_STALE_MEMBER_EPOCH || (err == STELE_GROUP_ID_NOT_FOUND && member->epoch > 0);
    (void)stele_error_set(&reason, err, "%s", message[0] != 0 ? message : stele_err_text(err));
    if (may_rejoin && member->epoch == 0) {
        stele_coordinator__failed(&member->coordinator, err, message);
        return;
    }
    if (!may_rejoin)
        member->news.failure = reason;
    lose(member, &reason, !may_rejoin && member->epoch > 0 && err != STELE_FENCED_INSTANCE_ID);
}

/* Responses */

/* Errors: NO_MEMORY. */
static enum stele_err take_assignment(struct group_member *member,
                                      const struct stele_group_heartbeat_response *response)
{
    struct partition_set *target =
        stele_partition_set__new(member->env->mem, response->assignment, response->assignment_count, member->target);
    if (target == NULL)
        return STELE_NO_MEMORY;
    if (member->target == NULL || !stele_partition_set__is_subset(target, member->target) ||
        !stele_partition_set__is_subset(member->target, target)) {
        member->is_target_new = member->must_send_owned = true;
        tell_consumer(member);
    }
    stele_partition_set__clear(&member->target);
    member->target = target;
    return STELE_OK;
}

/* The coordinator's session started after the request was sent, so it ends later than the one computed here. */
static void extend_session(struct group_member *member, const struct stele_group_heartbeat_response *response)
{
    int64_t now_ms = stele_env_mono_ms(member->env);
    bool was_out_of_contact = now_ms >= member->deliver_until_ms;
    if (member->epoch == 0)
        stele_client__log(member->client, STELE_LOG_LEVEL_INFO, "joined group %s as %s", member->group_id,
                          member->member_id);
    member->epoch = response->member_epoch;
    member->coordinator_id = member->coordinator.node_id;
    member->grace_ms = member->instance_id != NULL ? member->session_ms : response->disconnect_grace_ms;
    member->contact_ms = stele_min_i64(now_ms, member->sent_ms + member->hold_ms);
    member->session_until_ms = member->sent_ms + member->session_ms;
    member->notice_ms = now_ms + member->notice_interval_ms;
    member->next_ms = stele_min_i64(now_ms + response->next_heartbeat_ms, member->sent_ms + member->hold_ms);
    if (!member->is_held)
        member->next_ms = now_ms; /* only a held heartbeat learns of a change at once */
    if (member->target != NULL && member->target->is_partial)
        member->next_ms = now_ms + UNNAMED_RETRY_MS;
    /* The next response is due one hold after the next request. */
    int64_t due_ms =
        stele_max_i64(member->contact_ms, stele_min_i64(member->next_ms, member->sent_ms + member->hold_ms)) +
        member->hold_ms;
    member->deliver_until_ms =
        stele_min_i64(member->session_until_ms, due_ms + stele_max_i64(member->grace_ms, PATIENCE_MIN_MS));
    if (was_out_of_contact)
        tell_consumer(member);
}

static void take_response(struct group_member *member, enum stele_err err,
                          const struct stele_group_heartbeat_response *response)
{
    bool is_current = member->phase == MEMBER_IN;
    if (response != NULL && err == STELE_OK && is_current && response->has_assignment)
        err = take_assignment(member, response);
    if (err != STELE_OK)
        member->must_send_all = member->is_urgent = true;
    /* FindCoordinator also succeeds below the feature level of share groups. */
    const bool is_level_low = member->is_share && err == STELE_UNSUPPORTED_VERSION && member->coordinator_id < 0;
    if (response == NULL || (stele_coordinator__is_transient(&member->coordinator, err) && !is_level_low)) {
        stele_coordinator__failed(&member->coordinator, err, response != NULL ? response->message : NULL);
        return;
    }
    if (err == STELE_OK)
        stele_coordinator__served(&member->coordinator);
    if (member->is_call_leave && member->phase == MEMBER_LEAVING)
        member->leave_until_ms = 0;
    else if (is_current && err == STELE_OK)
        extend_session(member, response);
    else if (is_current)
        refused(member, err, response->message);
}

static void heartbeat_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct group_member *member = STELE_CONTAINER_OF(call, struct group_member, call);
    const struct stele_group_heartbeat_response *response =
        err == STELE_OK ? &answer->response->body.group_heartbeat : NULL;
    member->is_calling = false;
    take_response(member, response != NULL ? response->err : err, response);
}

/* Requests */

static enum stele_err fill_heartbeat(const struct group_member *member, struct stele_arena *arena,
                                     struct stele_group_heartbeat_request *request)
{
    const struct partition_set *owned[] = {member->target, member->taken, member->kept};
    *request = (struct stele_group_heartbeat_request){.group_id = member->group_id,
                                                      .member_id = member->member_id,
                                                      .instance_id = member->instance_id,
                                                      .member_epoch = member->epoch,
                                                      .rebalance_timeout_ms = -1,
                                                      .pattern = "",
                                                      .is_share = member->is_share};
    if (member->phase == MEMBER_LEAVING) {
        request->member_epoch = member->instance_id != NULL ? EPOCH_LEAVE_STATIC : EPOCH_LEAVE;
        return STELE_OK;
    }
    request->max_wait_ms = member->is_urgent ? 0 : member->hold_ms;
    if (member->must_send_all || (member->target != NULL && member->target->is_partial)) {
        request->rack = member->rack;
        request->assignor = member->assignor;
        request->rebalance_timeout_ms = member->is_share ? -1 : member->poll_interval_ms;
        request->session_timeout_ms = member->is_share ? 0 : member->session_ms;
        request->has_subscription = true;
        request->topics = member->topics;
        request->topic_count = member->topic_count;
        request->pattern = member->pattern;
    }
    request->has_owned = !member->is_share && (request->has_subscription || member->must_send_owned);
    if (!request->has_owned)
        return STELE_OK;
    return stele_partition_set__union(arena, owned, STELE_ARRAY_LEN(owned), &request->owned, &request->owned_count);
}

static void send_heartbeat(struct group_member *member, int64_t now_ms)
{
    struct stele_arena arena;
    struct stele_request request = {.header.api = STELE_API_GROUP_HEARTBEAT};
    stele_arena_init(&arena, member->env->mem, STELE_MEM_CLIENT, 0);
    member->call = (struct stele_call){.done = heartbeat_done};
    stele_list_init(&member->call.link);
    enum stele_err err = fill_heartbeat(member, &arena, &request.body.group_heartbeat);
    if (err == STELE_OK)
        err = stele_link_call(&member->coordinator.link, &member->call, &request, NULL);
    stele_arena_deinit(&arena);
    if (err != STELE_OK) {
        stele_coordinator__failed(&member->coordinator, err, "");
        return;
    }
    int32_t wait_ms = request.body.group_heartbeat.max_wait_ms;
    stele_link_set_attempt(&member->coordinator.link, &member->call, wait_ms + member->patience_ms, INT64_MAX);
    member->is_calling = member->may_be_known = true;
    member->is_held = wait_ms > 0;
    member->coordinator.hold_ms = wait_ms;
    member->is_call_leave = member->phase == MEMBER_LEAVING;
    /* The coordinator accepts no revocation from the first heartbeat on a connection, or from one with an old epoch. */
    member->must_send_owned = member->must_send_all;
    member->must_send_all = member->is_urgent = false;
    member->sent_ms = now_ms;
}

static bool has_something_to_say(const struct group_member *member)
{
    return member->phase == MEMBER_LEAVING || (member->must_send_owned && !member->is_share) || member->is_urgent;
}

/* Invariant 3. */
static bool may_join(const struct group_member *member)
{
    return member->phase == MEMBER_OUT && member->is_subscribed && !member->is_calling &&
           member->news.loss.err == STELE_OK && member->news.failure.err == STELE_OK;
}

static bool needs_poke(const struct group_member *member)
{
    return member->is_calling && member->is_held && has_something_to_say(member) &&
           member->coordinator.metadata_call.frame == NULL;
}

/* The coordinator's grace period started no earlier than its last response. */
static void note_disconnect(struct group_member *member)
{
    member->coordinator.has_dropped = false;
    member->must_send_all = member->is_urgent = true;
    member->deliver_until_ms = stele_min_i64(member->deliver_until_ms, member->contact_ms + member->grace_ms);
}

static void give_notice(struct group_member *member, int64_t now_ms)
{
    const struct stele_error *trouble = &member->coordinator.trouble;
    member->notice_ms = now_ms + member->notice_interval_ms;
    if (trouble->err == STELE_OK)
        return;
    member->news.notice = *trouble;
    if (trouble->err == STELE_REQUEST_TIMED_OUT) /* which next reports for "no record" */
        member->news.notice.err = STELE_COORDINATOR_NOT_AVAILABLE;
    tell_consumer(member);
}

static bool awaits_hello(const struct group_member *member)
{
    const struct coordinator_link *coordinator = &member->coordinator;
    return member->is_share && !coordinator->link.is_ready && coordinator->metadata_call.frame != NULL;
}

/* Release 0.5 would take a share group's heartbeat for a consumer group's, so its hello is awaited first. */
static bool may_send(struct group_member *member)
{
    struct coordinator_link *coordinator = &member->coordinator;
    if (!member->is_share)
        return true;
    if (!coordinator->link.is_ready) {
        if (!awaits_hello(member) && !stele_coordinator__poke(coordinator))
            stele_coordinator__failed(coordinator, STELE_NO_MEMORY, "");
        return false;
    }
    if (!coordinator->link.is_unserved[STELE_API_INDEX_SHARE_FETCH])
        return true;
    if (member->phase == MEMBER_IN)
        refused(member, STELE_UNSUPPORTED_VERSION, STELE_NO_SHARES_TEXT);
    member->leave_until_ms = 0;
    return false;
}

static void tick_member(struct group_member *member, int64_t now_ms)
{
    struct coordinator_link *coordinator = &member->coordinator;
    check_session(member, now_ms);
    check_poll_interval(member, now_ms, member->poll_until_ms);
    stele_coordinator__tick(coordinator, now_ms);
    if (coordinator->has_dropped)
        note_disconnect(member);
    if (coordinator->is_refused && member->phase == MEMBER_IN)
        refused(member, coordinator->trouble.err, coordinator->trouble.text);
    coordinator->is_refused = false;
    if (member->phase == MEMBER_LEAVING && now_ms >= member->leave_until_ms) {
        member->phase = MEMBER_OUT;
        member->may_be_known = false;
        stele_coordinator__close(coordinator);
        tell_consumer(member);
    }
    if (may_join(member)) {
        member->phase = MEMBER_IN;
        member->must_send_all = member->is_urgent = member->is_first_target = true;
        member->notice_ms = now_ms + member->notice_interval_ms;
    }
    if (member->phase == MEMBER_OUT)
        return;
    if (member->phase == MEMBER_IN && now_ms >= member->notice_ms)
        give_notice(member, now_ms);
    if (needs_poke(member)) {
        (void)stele_coordinator__poke(coordinator); /* without memory, the hold runs out */
        member->is_held = false;
    }
    if (!member->is_calling && (has_something_to_say(member) || now_ms >= member->next_ms) &&
        stele_coordinator__is_ready(coordinator, now_ms) && may_send(member))
        send_heartbeat(member, now_ms);
}

static int64_t member_deadline(const struct group_member *member)
{
    const struct coordinator_link *coordinator = &member->coordinator;
    int64_t deadline = stele_coordinator__deadline(coordinator);
    if (coordinator->has_dropped || may_join(member))
        return 0;
    if (member->phase == MEMBER_OUT)
        return deadline;
    if (needs_poke(member))
        return 0;
    if (!member->is_calling && !awaits_hello(member))
        deadline = stele_min_i64(deadline, stele_max_i64(has_something_to_say(member) ? 0 : member->next_ms,
                                                         stele_coordinator__retry_ms(coordinator)));
    if (member->phase == MEMBER_LEAVING)
        return stele_min_i64(deadline, member->leave_until_ms);
    if (member->epoch != 0)
        deadline = stele_min_i64(deadline, member->session_until_ms);
    return stele_min_i64(deadline, stele_min_i64(member->poll_until_ms, member->notice_ms));
}

/* The member as a part of its client */

static void tick(struct stele_client_part *part, int64_t now_ms)
{
    struct group_member *member = STELE_CONTAINER_OF(part, struct group_member, part);
    tick_member(member, now_ms);
    stele_coordinator__tell_queued(&member->coordinator, member->client);
}

static int64_t deadline(const struct stele_client_part *part)
{
    return member_deadline((const struct group_member *)part);
}

/* Its member id is the other process's, so it never joins again. */
static void forked(struct stele_client_part *part)
{
    struct group_member *member = STELE_CONTAINER_OF(part, struct group_member, part);
    end_membership(member, false);
    member->phase = MEMBER_OUT;
    stele_coordinator__close(&member->coordinator);
    (void)stele_error_set(&member->news.failure, STELE_INVALID_ARGUMENT, STELE_FORKED_CONSUMER_TEXT);
    member->is_subscribed = false;
    tell_consumer(member);
}

bool stele_client__has_members(const struct stele_client *client)
{
    for (struct stele_list *at = client->consumers.next; at != &client->consumers; at = at->next) {
        const struct stele_client_part *part = STELE_CONTAINER_OF(at, struct stele_client_part, link);
        const struct group_member *member = part->tick == tick ? (const struct group_member *)part : NULL;
        if (member != NULL && (member->is_subscribed || member->phase != MEMBER_OUT))
            return true;
    }
    return false;
}

/* The consumer's side */

/* "" becomes NULL. */
static bool copy_text(struct stele_arena *arena, const char *text, const char **out_text)
{
    *out_text = text[0] == 0 ? NULL : stele_arena_string(arena, text, strlen(text));
    return text[0] == 0 || *out_text != NULL;
}

/* A response that does not come is given up early enough to find another coordinator within the session. */
static void set_times(struct group_member *member, const struct stele_settings *settings)
{
    member->session_ms = (int32_t)stele_settings_int(settings, "session.timeout.ms");
    member->poll_interval_ms = (int32_t)stele_settings_int(settings, "max.poll.interval.ms");
    member->notice_interval_ms = (int32_t)stele_settings_int(settings, "request.timeout.ms");
    member->hold_ms = (int32_t)stele_max_i64(stele_min_i64(member->session_ms / 4, PATIENCE_MAX_MS), 1);
    member->patience_ms =
        (int32_t)stele_max_i64(stele_min_i64(member->session_ms / 5, PATIENCE_MAX_MS), PATIENCE_MIN_MS);
}

void stele_member__make_id(struct stele_env *env, char out_id[STELE_UUID_TEXT_BYTES])
{
    struct stele_uuid id;
    for (bool is_usable = false; !is_usable;) {
        uint64_t high = env->ops->random(env);
        id = stele_uuid_make(high, env->ops->random(env), &is_usable);
    }
    stele_uuid_text(&id, out_id);
}

struct group_member *stele_member__new(struct stele_client *client, const struct stele_settings *settings,
                                       const char *member_id, bool is_share)
{
    struct stele_mem *mem = client->env->mem;
    const struct stele_client_threads *threads = client->driver->threads;
    if (threads != NULL && !threads->start(client->driver))
        return NULL;
    struct group_member *member = stele_mem_alloc(mem, STELE_MEM_CLIENT, sizeof(*member));
    if (member == NULL)
        return NULL;
    struct stele_arena *texts = &member->texts;
    stele_arena_init(texts, mem, STELE_MEM_CLIENT, 0);
    stele_arena_init(&member->subscription, mem, STELE_MEM_CLIENT, 0);
    if (!copy_text(texts, member_id, &member->member_id) ||
        !copy_text(texts, stele_settings_text(settings, "group.id"), &member->group_id) ||
        !copy_text(texts, stele_settings_text(settings, "group.instance.id"), &member->instance_id) ||
        !copy_text(texts, stele_settings_text(settings, "group.remote.assignor"), &member->assignor) ||
        !copy_text(texts, stele_settings_text(settings, "client.rack"), &member->rack)) {
        stele_arena_deinit(texts);
        stele_mem_free(mem, member);
        return NULL;
    }
    member->client = client;
    member->is_share = is_share;
    if (is_share)
        member->instance_id = member->assignor = NULL;
    member->env = client->env;
    member->coordinator_id = -1;
    set_times(member, settings);
    stele_coordinator__init(&member->coordinator, client, member->env, client->driver->net, member->group_id,
                            member->patience_ms);
    member->part = (struct stele_client_part){.tick = tick, .deadline = deadline, .forked = forked};
    stele_client__add_part(client, &client->consumers, &member->part);
    return member;
}

void stele_member__free(struct group_member *member)
{
    if (member == NULL)
        return;
    member->phase = MEMBER_OUT;
    stele_coordinator__deinit(&member->coordinator);
    stele_client__remove_part(&member->part);
    stele_partition_set__clear(&member->target);
    stele_partition_set__clear(&member->taken);
    stele_partition_set__clear(&member->kept);
    stele_arena_deinit(&member->subscription);
    stele_arena_deinit(&member->texts);
    stele_mem_free(member->env->mem, member);
}

enum stele_err stele_member__subscribe(struct group_member *member, const char *const *topics, size_t topic_count,
                                       const char *pattern)
{
    struct stele_arena arena;
    stele_arena_init(&arena, member->env->mem, STELE_MEM_CLIENT, 0);
    const char **names = stele_arena_array(&arena, topic_count + 1, sizeof(*names));
    const char *pattern_copy = stele_arena_string(&arena, pattern, strlen(pattern));
    bool is_copied = names != NULL && pattern_copy != NULL;
    for (size_t i = 0; i < topic_count && is_copied; i++)
        is_copied = copy_text(&arena, topics[i], &names[i]);
    if (!is_copied) {
        stele_arena_deinit(&arena);
        return STELE_NO_MEMORY;
    }
    stele_arena_deinit(&member->subscription);
    member->subscription = arena;
    member->topics = names;
    member->topic_count = topic_count;
    member->pattern = pattern_copy;
    if (member->phase != MEMBER_IN)
        member->poll_until_ms = stele_env_mono_ms(member->env) + member->poll_interval_ms;
    member->is_subscribed = member->must_send_all = member->is_urgent = true;
    member->news.failure.err = STELE_OK;
    tick_soon(member);
    return STELE_OK;
}

void stele_member__dropped(struct group_member *member)
{
    stele_partition_set__clear(&member->taken);
    stele_partition_set__clear(&member->kept);
    member->news.loss.err = STELE_OK;
    member->poll_until_ms = stele_env_mono_ms(member->env) + member->poll_interval_ms;
    tick_soon(member);
}

void stele_member__leave(struct group_member *member)
{
    member->is_subscribed = false;
    member->news.failure.err = member->news.notice.err = STELE_OK;
    end_membership(member, true);
    stele_member__dropped(member);
}

bool stele_member__is_leaving(struct group_member *member)
{
    return member->phase == MEMBER_LEAVING;
}

void stele_member__polled(struct group_member *member, int64_t now_ms)
{
    int64_t until_ms = member->poll_until_ms;
    if (until_ms == now_ms + member->poll_interval_ms)
        return;
    member->poll_until_ms = now_ms + member->poll_interval_ms;
    if (now_ms < until_ms)
        return;
    check_poll_interval(member, now_ms, until_ms);
    tick_soon(member);
}

bool stele_member__may_deliver(const struct group_member *member, int64_t now_ms)
{
    return now_ms < member->deliver_until_ms;
}

bool stele_member__has_news(const struct group_member *member)
{
    return member->has_news;
}

void stele_member__take_news(struct group_member *member, struct member_news *out_news)
{
    member->has_news = false;
    *out_news = member->news;
    member->news.notice.err = STELE_OK;
}

const struct partition_set *stele_member__take_target(struct group_member *member, bool *out_is_first)
{
    const struct partition_set *target = NULL;
    if (member->is_target_new) {
        stele_partition_set__clear(&member->kept);
        member->kept = member->taken;
        member->taken = stele_partition_set__ref(member->target);
        target = member->taken;
        *out_is_first = member->is_first_target;
        member->is_target_new = member->is_first_target = false;
    }
    return target;
}

void stele_member__released(struct group_member *member)
{
    if (!stele_partition_set__is_subset(member->kept, member->taken))
        member->must_send_owned = true;
    stele_partition_set__clear(&member->kept);
    tick_soon(member);
}

struct member_identity stele_member__identity(struct group_member *member)
{
    return (struct member_identity){.epoch = member->epoch, .coordinator_id = member->coordinator_id};
}

void stele_member__hurry(struct group_member *member)
{
    member->is_urgent = true;
    tick_soon(member);
}
