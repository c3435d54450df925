/* Invariants: bucket_marker.h. */
#include "node/core/bucket_marker.h"

#include "base/guard.h"
#include "node/core/bucket_claim.h"

#include <stdio.h>

/* The cluster's id is spelled as in the keys of pieces. No controller writes the key of marker 0. */
static struct stele_bucket_call call_of(const struct stele_node_context *node, int64_t marker_id,
                                        enum stele_bucket_op op)
{
    struct stele_bucket_call call = {.op = op};
    const struct stele_uuid id = stele_bucket_piece_id(node->cluster_id, node->fork_id);
    char text[STELE_UUID_TEXT_BYTES];
    stele_uuid_text(&id, text);
    if (marker_id != 0 && STELE_GUARD(1362))
        (void)snprintf(call.key, sizeof(call.key), "%s/bucket-%lld", text, (long long)marker_id);
    else
        (void)snprintf(call.key, sizeof(call.key), "%s/bucket", text);
    return call;
}

struct stele_bucket_call stele_bucket_marker_read(const struct stele_node_context *node, int64_t id, uint8_t *byte)
{
    struct stele_bucket_call call = call_of(node, id, STELE_BUCKET_GET);
    call.get.count = 1;
    call.get.into = byte;
    return call;
}

struct stele_bucket_call stele_bucket_marker_write(const struct stele_node_context *node, int64_t id)
{
    static const char text[] = "The cluster writes only to the bucket that has this object.\n";
    static const struct stele_bucket_part part = {.bytes = (const uint8_t *)text, .count = sizeof(text) - 1};
    struct stele_bucket_call call = call_of(node, id, STELE_BUCKET_PUT);
    call.put.parts = &part;
    call.put.part_count = 1;
    return call;
}

void stele_bucket_marker_explain(const struct stele_node_context *node, struct stele_bucket_call *call)
{
    if (call->cause != STELE_BUCKET_NO_OBJECT)
        return;
    (void)stele_bucket_fail(
        call, STELE_BUCKET_NO_BUCKET, "%.120s lacks the object %.50s%s", node->options.bucket->url, call->key,
        node->backup_offset > 0
            ? "; mount the bucket, correct remote.storage.url, or copy the old prefix there. If this is "
              "the right bucket, or the old one is lost, create that object with one byte or more, and run "
              "stele backup now --check"
            : ", which the controller writes first; give the controller the same "
              "remote.storage.url and the right s3:PutObject");
}
