/* Topics are created, grown and deleted: the call goes to the control shard, is carried out there
 * (node/broker/topic_change.h), and comes back. */
#include "node/api/services.h"
#include "node/backup/deletion_upload.h"
#include "node/broker/topic_change.h"

#include <string.h>

struct admin {
    struct stele_task task;
    struct stele_server_call *call; /* its arena is ours until the task goes home */
    struct stele_topic_change change;
    struct stele_deletion_upload upload;
    char client[STELE_BUDGET_CLIENT_BYTES];
};

static void home(struct stele_task *task)
{
    stele_server_call_done(STELE_CONTAINER_OF(task, struct admin, task)->call);
}

static void send_home(struct admin *admin)
{
    struct stele_server_call *call = admin->call;
    admin->task.run = home;
    stele_shard_send(&call->shard->node->shards[STELE_SHARD_CONTROL], call->shard, &admin->task);
}

/* Only when the node ends in the middle is anything still held. */
static void release(struct stele_server_call *call)
{
    struct admin *admin = call->state;
    stele_deletion_upload_drop(&admin->upload);
    stele_topic_change_drop(&admin->change);
}

static void begin(struct stele_server_call *call, void (*arrived)(struct stele_task *task))
{
    struct admin *admin = stele_arena_alloc(&call->arena, sizeof(*admin));
    if (admin == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    admin->call = call;
    (void)stele_server_call_client(call, admin->client);
    call->state = admin;
    call->release = release;
    admin->task.run = arrived;
    stele_shard_send(call->shard, &call->shard->node->shards[STELE_SHARD_CONTROL], &admin->task);
}

static const char *text_of(const struct stele_error *error)
{
    return error->err == STELE_OK ? "" : error->text;
}

/* Create. */

static void created(struct stele_topic_change *change)
{
    struct admin *admin = STELE_CONTAINER_OF(change, struct admin, change);
    const struct stele_topic_make *make = &change->make;
    admin->call->response.body.create_topic =
        (struct stele_create_topic_response){.err = make->error.err,
                                             .message = text_of(&make->error),
                                             .topic_id = make->topic_id,
                                             .partition_count = make->partition_count,
                                             .replication_factor = make->replication_factor,
                                             .is_committed = change->is_unopened};
    send_home(admin);
}

static void create_arrived(struct stele_task *task)
{
    struct admin *admin = STELE_CONTAINER_OF(task, struct admin, task);
    struct stele_server_call *call = admin->call;
    const struct stele_create_topic_request *request = &call->request.body.create_topic;
    admin->change = (struct stele_topic_change){.make = {.name = request->name,
                                                         .client = admin->client,
                                                         .validate_only = request->validate_only,
                                                         .partition_count = request->partition_count,
                                                         .replication_factor = request->replication_factor,
                                                         .is_internal = request->is_internal != 0,
                                                         .settings = request->settings,
                                                         .setting_count = request->setting_count,
                                                         .assignments = request->assignments,
                                                         .assignment_count = request->assignment_count},
                                                .timeout_ms = request->timeout_ms,
                                                .done = created};
    stele_topic_change_begin(&admin->change, stele_services_of(call->session)->broker);
}

void stele_handle_create_topic(struct stele_server_call *call)
{
    begin(call, create_arrived);
}

/* Grow. */

static void grown(struct stele_topic_change *change)
{
    struct admin *admin = STELE_CONTAINER_OF(change, struct admin, change);
    const struct stele_topic_make *make = &change->make;
    /* A client that has sent the request again learns from this that it has taken effect. */
    const bool has_count =
        make->error.err == STELE_INVALID_PARTITIONS && make->first > 0 && make->first == make->partition_count;
    admin->call->response.body.create_partitions = (struct stele_create_partitions_response){
        .err = make->error.err, .message = text_of(&make->error), .is_committed = change->is_unopened || has_count};
    send_home(admin);
}

static void grow_arrived(struct stele_task *task)
{
    struct admin *admin = STELE_CONTAINER_OF(task, struct admin, task);
    struct stele_server_call *call = admin->call;
    const struct stele_create_partitions_request *request = &call->request.body.create_partitions;
    admin->change = (struct stele_topic_change){.make = {.name = request->name,
                                                         .client = admin->client,
                                                         .is_growth = true,
                                                         .validate_only = request->validate_only,
                                                         .partition_count = request->partition_count,
                                                         .replication_factor = -1,
                                                         .assignments = request->assignments,
                                                         .assignment_count = request->assignment_count},
                                                .timeout_ms = request->timeout_ms,
                                                .done = grown};
    stele_topic_change_begin(&admin->change, stele_services_of(call->session)->broker);
}

void stele_handle_create_partitions(struct stele_server_call *call)
{
    begin(call, grow_arrived);
}

/* Delete. */

static void deleted(struct stele_topic_change *change)
{
    struct admin *admin = STELE_CONTAINER_OF(change, struct admin, change);
    struct stele_topic_remove *remove = &change->remove;
    if (remove->error.err == STELE_UNKNOWN_TOPIC_ID &&
        stele_uuid_is_zero(&admin->call->request.body.delete_topic.topic_id))
        (void)stele_error_set(&remove->error, STELE_UNKNOWN_TOPIC_OR_PARTITION,
                              "another request has deleted the topic '%.249s'", remove->name);
    if (remove->error.err == STELE_OK)
        stele_deletion_upload_report(&admin->upload, remove->name);
    admin->call->response.body.delete_topic = (struct stele_delete_topic_response){
        .err = remove->error.err,
        .message = remove->error.err == STELE_OK ? admin->upload.reason : remove->error.text,
        .name = remove->name,
        .topic_id = remove->topic_id,
        .is_in_backup = admin->upload.is_in_backup,
        .unsaved_offsets = admin->upload.unsaved_offsets,
    };
    send_home(admin);
}

/* The id keeps it from deleting a topic that has taken the name during the wait. */
static void uploaded(struct stele_deletion_upload *upload)
{
    struct admin *admin = STELE_CONTAINER_OF(upload, struct admin, upload);
    struct stele_server_call *call = admin->call;
    const struct stele_delete_topic_request *request = &call->request.body.delete_topic;
    admin->change = (struct stele_topic_change){
        .is_removal = true,
        .remove = {.arena = &call->arena, .name = request->name, .topic_id = request->topic_id},
        .timeout_ms = request->timeout_ms,
        .done = deleted};
    if (!stele_uuid_is_zero(&upload->topic_id)) {
        admin->change.remove.topic_id = upload->topic_id;
        admin->change.timeout_ms -= request->timeout_ms / 2;
    }
    stele_topic_change_begin(&admin->change, stele_services_of(call->session)->broker);
}

static void delete_arrived(struct stele_task *task)
{
    struct admin *admin = STELE_CONTAINER_OF(task, struct admin, task);
    struct stele_server_call *call = admin->call;
    stele_deletion_upload_begin(&admin->upload, &stele_services_of(call->session)->snapshot_uploader,
                                &call->request.body.delete_topic, call->came_us / 1000, uploaded);
}

void stele_handle_delete_topic(struct stele_server_call *call)
{
    begin(call, delete_arrived);
}
