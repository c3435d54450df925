/* What the guard does to a response (stele_access.filter). A filter gives refused items their errors and names back, or
 * leaves out what the principal may not describe. */
#ifndef STELE_NODE_ACCESS_ACCESS_FILTERS_H
#define STELE_NODE_ACCESS_ACCESS_FILTERS_H

#include "node/access/access.h"

/** The arrays of a request and of its response belong to the call, but the generated structs declare them const. */
static inline void *stele_access_writable(const void *items)
{
    return (void *)(uintptr_t)items;
}

/** OK, TOPIC_AUTHORIZATION_FAILED, or UNKNOWN_TOPIC_ID if the shard's view lacks the topic. */
enum stele_err stele_access_require_id(struct stele_server_call *call, enum stele_operation operation,
                                       const struct stele_uuid *topic_id);
/** Read, or Describe for a fetch that cannot return records. That is how OffsetForLeaderEpoch is served. */
enum stele_operation stele_access_fetch_operation(const struct stele_fetch_request *request);

void stele_filter_produce(struct stele_server_call *call);
void stele_filter_fetch(struct stele_server_call *call);
void stele_filter_list_offsets(struct stele_server_call *call);
void stele_filter_delete_records(struct stele_server_call *call);
void stele_filter_describe_log(struct stele_server_call *call);
void stele_filter_offset_lag(struct stele_server_call *call);
void stele_filter_metadata(struct stele_server_call *call);
void stele_filter_describe_topic(struct stele_server_call *call);
void stele_filter_offset_commit(struct stele_server_call *call);
void stele_filter_offset_delete(struct stele_server_call *call);
void stele_filter_offset_fetch(struct stele_server_call *call);
void stele_filter_list_groups(struct stele_server_call *call);
void stele_filter_describe_group(struct stele_server_call *call);
void stele_filter_txn_offset_commit(struct stele_server_call *call);
void stele_filter_describe_producers(struct stele_server_call *call);
void stele_filter_describe_transaction(struct stele_server_call *call);
void stele_filter_list_transactions(struct stele_server_call *call);
void stele_filter_describe_settings(struct stele_server_call *call);
void stele_filter_alter_settings(struct stele_server_call *call);
void stele_filter_describe_log_dirs(struct stele_server_call *call);
void stele_filter_replica_health(struct stele_server_call *call);
void stele_filter_node_status(struct stele_server_call *call);
void stele_filter_describe_mirrors(struct stele_server_call *call);
void stele_filter_mirror_progress(struct stele_server_call *call);

#endif
