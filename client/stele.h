/* libstele: the client library of Stele. The only installed header.
 *
 * Handles are opaque. Work is done inside stele_client_poll, and in the calls that say that they poll, from the one
 * thread that uses the client. Callbacks are called from there only; a callback may send records, but must not poll or
 * free anything. The library starts threads only for the heartbeats of group members and to resolve host names.
 * After fork, the child may free the handles that it inherited, without harm to the parent. Strings are UTF-8. Offsets
 * count records from 0. Times are milliseconds since 1970 in UTC. */
#ifndef STELE_STELE_H
#define STELE_STELE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define STELE_EXPORT __attribute__((visibility("default")))

/** What went wrong: `code` is Kafka's error number, or one from 1000 up that arose here; 0 is success. */
struct stele_result {
    int code;
    bool is_retriable; /* the same call may succeed later */
    char text[512];    /* names the thing and the way out; "" on success */
};

struct stele_client;
struct stele_producer;
struct stele_consumer;

/** Name and value of a setting; ends with a row of NULLs. Settings of a client: client.id (stele), request.timeout.ms
 * (30000), socket.connection.setup.timeout.ms (10000), reconnect.backoff.ms (50) and reconnect.backoff.max.ms (1000),
 * retry.backoff.ms (100) and retry.backoff.max.ms (1000), max.in.flight.requests.per.connection (5),
 * allow.auto.create.topics (false: a mistyped name is an error; true: a producer or consumer of a missing topic has it
 * made, when the node's auto.create.topics.enable lets it), and those of producer and consumer below, which they then
 * start from. For security, with librdkafka's names: security.protocol, ssl.* (docs/tls.md), sasl.mechanism,
 * sasl.username, and sasl.password or sasl.password.file (docs/security.md). With sasl.mechanism=OAUTHBEARER, each
 * login reads sasl.oauthbearer.token.file, unless there is a stele_token_callback (docs/oauth.md). Code 58 means that
 * authentication failed. */
struct stele_setting {
    const char *name, *value;
};

/** A client that will talk to "HOST:PORT[,HOST:PORT...]". An address may start with a listener name, such as
 * PLAINTEXT://; one that names TLS, such as SSL://, is refused unless security.protocol has TLS. Nothing is sent yet.
 * NULL on failure with *result set (result may be NULL). */
STELE_EXPORT struct stele_client *stele_client_new(const char *bootstrap, const struct stele_setting *settings,
                                                   struct stele_result *result);
/** Frees the client; its producers, consumers and transactors must be freed before. NULL is fine. */
STELE_EXPORT void stele_client_free(struct stele_client *client);
/** Does what is to do; waits up to wait_ms for something to happen. A negative wait_ms does not wait, like 0. A signal
 * handler that runs on this thread ends the wait. Returns the number of callbacks made. */
STELE_EXPORT int stele_client_poll(struct stele_client *client, int wait_ms);
/** For a loop of the caller's own: a descriptor that is readable (poll, select, epoll) when the client has something to
 * do, and how long to wait for it at most, in ms (-1: for ever). Before each wait ask for the time, after it call poll
 * with wait_ms 0; and call it after sending, so that records leave. The descriptor stays the same; -1 when there are no
 * more to be had. */
STELE_EXPORT int stele_client_fd(struct stele_client *client);
STELE_EXPORT int stele_client_wait_ms(struct stele_client *client);

/** An OAuth token, as a callback fills it in. Only the library makes one, so it can grow at its end. */
struct stele_token {
    char *text;        /* write the access token here, with its NUL */
    size_t capacity;   /* of `text`; above 32 KiB */
    int64_t expiry_ms; /* the library then keeps the token for 80 % of its remaining time; 0: it calls for each login */
    char error[400];   /* why there is no token */
    bool is_retriable; /* with `error`: calls and records wait for a later attempt, instead of failing with code 58 */
};
/** Returns false if it has no token; an earlier one is then used until it expires. Unlike other callbacks, it may also
 * run on the heartbeat thread of a group consumer, but never twice at once for a client. The client waits for it. It
 * must not call the library. */
typedef bool stele_token_callback(void *arg, struct stele_token *token);
/** Sets where a client with sasl.mechanism=OAUTHBEARER gets its tokens (otherwise code 40). Call it before the client
 * is used. `arg` must be valid until the client is freed. */
STELE_EXPORT struct stele_result stele_client_set_token_callback(struct stele_client *client,
                                                                 stele_token_callback *callback, void *arg);

/** The version text of the library, for instance "0.1.0". */
STELE_EXPORT const char *stele_version(void);

/* Admin: each call polls until it is answered or request.timeout.ms passed.
 *
 * What a call brings is one object to walk, freed by one call, and before the client is. Every list in it is an array
 * of pointers, so that the structs can grow at their ends; only the library makes them. Texts are never NULL unless it
 * is said. -1 stands for a number or time that is not known. */

struct stele_topic_info {
    const char *name;
    const char *topic_id;
    int32_t partition_count;
    bool is_internal;
};

struct stele_topics {
    size_t topic_count;
    const struct stele_topic_info *const *topics; /* in the order of their names */
};

/** Every topic of the cluster. */
STELE_EXPORT struct stele_result stele_topic_list(struct stele_client *client, struct stele_topics **out_topics);
STELE_EXPORT void stele_topics_free(struct stele_topics *topics);

struct stele_partition_description {
    int32_t partition;
    int code; /* 0, or why the partition is not well, with the text of it */
    const char *text;
    int32_t leader_id; /* -1: none */
    int32_t leader_epoch;
    int32_t partition_epoch;
    size_t replica_count, isr_count, elr_count;
    const int32_t *replicas; /* the preferred leader first */
    const int32_t *isr;      /* in sync */
    const int32_t *elr;      /* may lead although not in sync */
    size_t last_known_elr_count, adding_count, removing_count;
    const int32_t *last_known_elr; /* of those, when an unclean stop took the last */
    const int32_t *adding;         /* replicas of a reassignment under way that are new, */
    const int32_t *removing;       /* and that go once those are in sync */
    bool is_recovering;            /* after an unclean election, until its leader says otherwise */
};

struct stele_topic_description {
    const char *name;
    const char *topic_id;
    int code; /* 0, or why there is no more to tell, with the text of it */
    const char *text;
    bool is_internal;
    size_t partition_count;
    const struct stele_partition_description *const *partitions;
    size_t setting_count;
    const struct stele_setting *settings; /* the topic's own; a row of NULLs ends them too */
    const char *mirror;                   /* that copies it; NULL: producers write it */
};

struct stele_topic_descriptions {
    size_t topic_count;
    const struct stele_topic_description *const *topics; /* in the order of their names */
    /* Of every topic: how many are left out because the user may not describe them. Always 0 for a user who may not
     * describe the cluster. */
    int32_t hidden_count;
};

/** `topics` ends with NULL; NULL itself: every topic. A topic that is not there comes with its code. Offsets and how
 * far the replicas are: stele_topic_logs. */
STELE_EXPORT struct stele_result stele_topic_describe(struct stele_client *client, const char *const *topics,
                                                      struct stele_topic_descriptions **out_topics);
STELE_EXPORT void stele_topic_descriptions_free(struct stele_topic_descriptions *topics);
/** partitions -1: the cluster's num.partitions. */
STELE_EXPORT struct stele_result stele_topic_create(struct stele_client *client, const char *topic, int32_t partitions,
                                                    const struct stele_setting *settings);
/** The same with so many replicas of each partition; -1: the cluster's default, 3 or as many as there are
 * voters. */
STELE_EXPORT struct stele_result stele_topic_create_replicated(struct stele_client *client, const char *topic,
                                                               int32_t partitions, int32_t replicas,
                                                               const struct stele_setting *settings);
/** With all its records, for good. */
STELE_EXPORT struct stele_result stele_topic_delete(struct stele_client *client, const char *topic);
/** Adds partitions until there are `partitions` in all. Keys go elsewhere from then on. */
STELE_EXPORT struct stele_result stele_topic_grow(struct stele_client *client, const char *topic, int32_t partitions);
/** Deletes the records below `offset` (STELE_OFFSET_LATEST: all of them). *out_start (may be NULL) is where the
 * partition begins now. */
STELE_EXPORT struct stele_result stele_records_delete(struct stele_client *client, const char *topic, int32_t partition,
                                                      int64_t offset, int64_t *out_start);

/* In the place of a time. */
enum { STELE_OFFSET_LATEST = -1, STELE_OFFSET_EARLIEST = -2, STELE_OFFSET_MAX_TIMESTAMP = -3 };
/* For tiered topics: the start of the local log, the last offset in the bucket, and the first that waits for its
 * upload. The last two give -1 if there is none. They need nodes of release 0.6. */
enum { STELE_OFFSET_EARLIEST_LOCAL = -4, STELE_OFFSET_LATEST_TIERED = -5, STELE_OFFSET_EARLIEST_PENDING_UPLOAD = -6 };

struct stele_offset_found {
    int32_t partition;
    int code; /* 0, or why there is none, with the text of it */
    const char *text;
    int64_t offset;    /* -1: no record at or after the time */
    int64_t timestamp; /* of that record; -1 for EARLIEST and LATEST */
    int32_t leader_epoch;
};

struct stele_offsets {
    size_t partition_count;
    const struct stele_offset_found *const *partitions; /* by number */
};

/** In every partition the first record at or after a time, or one of STELE_OFFSET_. If the client has
 * isolation.level=read_committed, a partition ends at its last stable offset. */
STELE_EXPORT struct stele_result stele_topic_offsets(struct stele_client *client, const char *topic, int64_t time_ms,
                                                     struct stele_offsets **out_offsets);
STELE_EXPORT void stele_offsets_free(struct stele_offsets *offsets);
/** The same for one partition. */
STELE_EXPORT struct stele_result stele_offset_at(struct stele_client *client, const char *topic, int32_t partition,
                                                 int64_t time_ms, int64_t *out_offset);

/* What settings are of. */
enum { STELE_CONFIG_NODE = 0, STELE_CONFIG_CLUSTER = 1, STELE_CONFIG_TOPIC = 2, STELE_CONFIG_GROUP = 3 };
/* Where a value comes from, the weakest first: the default, the start of the node (file, argument, environment), a
 * change at run time for the cluster, for the node, for the topic or the group. */
enum {
    STELE_CONFIG_OF_DEFAULT = 0,
    STELE_CONFIG_OF_START = 1,
    STELE_CONFIG_OF_CLUSTER = 2,
    STELE_CONFIG_OF_NODE = 3,
    STELE_CONFIG_OF_TOPIC = 4,
    STELE_CONFIG_OF_GROUP = 5
};
/* What to ask for besides names and values. */
enum { STELE_CONFIG_WITH_DOC = 1, STELE_CONFIG_WITH_HISTORY = 2 };

struct stele_config_setting {
    const char *name;
    const char *value;         /* NULL: none */
    int origin;                /* STELE_CONFIG_OF_ */
    const char *origin_detail; /* "--set", a file and line, "" */
    const char *default_value; /* NULL: none */
    bool is_dynamic;           /* may change at run time */
    const char *doc;           /* "" unless asked for */
    const char *warning;       /* "" or what the rates measured say of it */
};

struct stele_config_change {
    int64_t time_ms;
    int kind; /* STELE_CONFIG_ */
    const char *subject;
    const char *name;
    const char *value; /* NULL: back to what it was without */
};

struct stele_config {
    size_t setting_count;
    const struct stele_config_setting *const *settings;
    size_t change_count;
    const struct stele_config_change *const *changes; /* oldest first */
};

/** Settings of a topic or a group, or with subject "" of the node that answers or of the cluster. The group need not
 * exist. `names` ends with NULL; NULL itself: all. `with`: STELE_CONFIG_WITH_ values added up. */
STELE_EXPORT struct stele_result stele_config_describe(struct stele_client *client, int kind, const char *subject,
                                                       const char *const *names, unsigned with,
                                                       struct stele_config **out_config);
STELE_EXPORT void stele_config_free(struct stele_config *config);
/** Changes all of them or none; value NULL takes a setting back to what it is without. is_check: says what would
 * happen and changes nothing. */
STELE_EXPORT struct stele_result stele_config_alter(struct stele_client *client, int kind, const char *subject,
                                                    const struct stele_setting *settings, bool is_check);

/** A value that applies in place of a changed setting. */
struct stele_config_shadow {
    const char *changed;       /* the name that was set or unset */
    const char *name, *value;  /* what wins, as it was set */
    int origin;                /* STELE_CONFIG_OF_ */
    const char *origin_detail; /* "--set", a file and line, "" */
    const char *subject;       /* a topic, a node id, or "" for the cluster */
    int32_t more_topics;       /* further topics that set `name` and are not listed */
};

struct stele_config_shadows {
    size_t shadow_count;
    const struct stele_config_shadow *const *shadows;
    size_t unchecked_count;
    const int32_t *unchecked_nodes; /* their start-up configuration could not be checked */
};

/** Like stele_config_alter, and reports the values that shadow the change: synonyms, node and topic overrides, start-up
 * values. It may query each node, for up to 5 seconds each. A controller of release 0.3 reports none. On success the
 * caller frees *out_shadows. If memory runs out, the change may have been applied. */
STELE_EXPORT struct stele_result stele_config_alter_with_shadows(struct stele_client *client, int kind,
                                                                 const char *subject,
                                                                 const struct stele_setting *settings, bool is_check,
                                                                 struct stele_config_shadows **out_shadows);
STELE_EXPORT void stele_config_shadows_free(struct stele_config_shadows *shadows);

struct stele_segment_description {
    int64_t base_offset;
    int64_t next_offset; /* of the segment after it, or the end */
    int64_t bytes;
    int64_t offset_index_bytes, time_index_bytes, txn_index_bytes;
    int64_t first_timestamp, largest_timestamp;
    int64_t modified_ms;
    const char *rolled_because; /* "" for the active one */
    const char *kept_because;
    int64_t delete_at_ms;   /* by the rules and rates of now */
    int64_t manifest_bytes; /* covered by the checksum in the node's manifest; 0: none yet, or an older node */
};

struct stele_event_description {
    int64_t time_ms;
    const char *kind; /* "roll", "delete", "cut", "damage", "rebuild", "repair", "clean", "recovery" */
    int64_t offset;
    int64_t bytes;
    const char *reason;
};

struct stele_damage_description {
    int64_t first_offset, last_offset;
    int64_t segment_base, pos; /* where: the segment's first offset and the byte in its file */
};

struct stele_bucket_description {
    int64_t up_to; /* inclusive */
    int64_t count;
};

struct stele_histogram_description {
    const char *name;
    int64_t count, sum, max;
    size_t bucket_count;
    const struct stele_bucket_description *const *buckets;
};

struct stele_epoch_description {
    int32_t epoch;        /* a leader epoch */
    int64_t start_offset; /* of its first record */
};

/* A replica as the leader of its partition knows it. */
struct stele_replica_description {
    int32_t node_id;
    bool is_in_sync;
    int64_t log_end_offset;
    int64_t lag;            /* records that it lacks of those that the leader has */
    int64_t synced_offset;  /* below it all is on its disk */
    int64_t caught_up_ms;   /* since it last lacked none */
    int64_t cleaned_offset; /* it has compacted everything below; 0: nothing, or it has not told this leader */
};

/* The compaction of one replica. Offsets are exclusive bounds, times are Unix milliseconds. */
struct stele_compaction_description {
    const char *state;       /* "running", "queued" or "idle" */
    const char *reason;      /* a stable name for why the log is cleaned or not, such as "below_dirty_ratio" */
    const char *explanation; /* the same as a sentence */
    int64_t next_clean_ms;   /* when time alone makes a pass due; -1: not known */
    int64_t cleaned_offset, first_uncleanable_offset; /* the dirty range that may be cleaned */
    int64_t clean_bytes, dirty_bytes;
    int64_t gaps_below;            /* records below it may have been removed */
    int64_t tombstone_horizon;     /* tombstones below it may have been removed */
    int64_t all_cleaned_offset;    /* the lowest cleaned_offset of all assigned replicas */
    int64_t held_tombstone_offset; /* the first tombstone that waits for another replica; -1: none */
    size_t holding_replica_count;
    const int32_t *holding_replicas; /* the nodes that have not cleaned past it */
    int64_t last_clean_ms; /* the end of the last pass since the node started, which the next five describe; -1: none */
    int64_t last_duration_ms, last_bytes_before, last_bytes_after, last_records_removed, last_tombstones_removed;
    int32_t failures; /* passes that have failed in a row */
};

/** A partition's records in the bucket. */
struct stele_tier_description {
    bool is_tiered;                   /* consumers read the bucket below the local log; otherwise it is a backup */
    int64_t start_offset, end_offset; /* of the bucket's records */
    int64_t bytes;
    int64_t local_start_offset;             /* the leader's */
    int64_t waiting_offsets, waiting_bytes; /* committed but not uploaded; the bytes are an estimate */
    const char *failure;                    /* why an upload, a deletion or a recent read has failed; "": none has */
    /* A leader whose log ended at superseded_offset has lacked records of a backup that ended at superseded_end_offset.
     * That backup's objects are kept until the Unix time superseded_until_ms, which is INT64_MAX while no confirmed
     * clock has set it. All are 0 if none are kept. */
    int64_t superseded_offset, superseded_end_offset, superseded_until_ms;
    int64_t lost_offset, lost_end_offset; /* objects are missing between these offsets; both are 0 if none are known */
    const char *cause;                    /* of `failure`, as one word such as "denied" or "full"; "ok": none */
};

struct stele_log_description {
    const char *topic;
    int32_t partition;
    int code; /* 0, or why there is no more to tell, with the text of it */
    const char *text;
    const char *directory;
    int32_t leader_epoch;
    int64_t log_start_offset, high_watermark, last_stable_offset, log_end_offset;
    int64_t recovery_point;
    int64_t bytes;
    int32_t segment_total, producer_total;
    int64_t bytes_appended; /* since the start of the node, */
    int64_t appended_ms;    /* in this time */
    size_t segment_count, event_count, damage_count, histogram_count;
    const struct stele_segment_description *const *segments;
    const struct stele_event_description *const *events; /* oldest first */
    const struct stele_damage_description *const *damages;
    const struct stele_histogram_description *const *histograms;
    int32_t leader_id;          /* -1: none */
    int64_t epoch_start_offset; /* where the leader began to lead */
    size_t replica_count;
    const struct stele_replica_description *const *replicas; /* the preferred leader first */
    const struct stele_compaction_description *compaction;   /* NULL: the log is not compacted, and never was */
    size_t epoch_count;
    const struct stele_epoch_description *const *epochs; /* oldest first; with STELE_LOG_WITH_EPOCHS */
    /* NULL: it is neither tiered nor backed up. If it is tiered, log_start_offset covers both tiers, while the bytes
     * and the segments are the local ones. */
    const struct stele_tier_description *tier;
};

struct stele_log_descriptions {
    size_t log_count;
    const struct stele_log_description *const *logs; /* by topic and partition */
};

/* Segments bring events and damaged ranges with them; stats the histograms, for which every batch header is read. */
enum { STELE_LOG_WITH_SEGMENTS = 1, STELE_LOG_WITH_STATS = 2, STELE_LOG_WITH_EPOCHS = 4 };

/** The logs of the leaders, with how far the other replicas are. `topic` NULL: those of every topic; `partition` -1:
 * every one. `with`: STELE_LOG_WITH_ values added up. */
STELE_EXPORT struct stele_result stele_topic_logs(struct stele_client *client, const char *topic, int32_t partition,
                                                  unsigned with, struct stele_log_descriptions **out_logs);
STELE_EXPORT void stele_log_descriptions_free(struct stele_log_descriptions *logs);

struct stele_directory_description {
    const char *path;
    bool is_offline, is_full;
    int64_t free_bytes, reserve_bytes;
    int32_t partition_count;
};

struct stele_metric_description {
    const char *name;
    int64_t value;
};

struct stele_slow_description {
    int64_t time_ms; /* when the request came */
    int32_t api;
    const char *api_name; /* "" when this library does not know it */
    const char *client_id;
    const char *peer;
    int64_t total_us;
    int64_t queue_us, append_us, fsync_us, read_us, reply_us;
    int64_t bytes;
    int64_t segments_searched;
    int64_t bytes_scanned;
    bool was_cold; /* read ranges that were not in memory */
};

struct stele_node_description {
    int32_t node_id;
    const char *cluster_id;
    const char *software_version;
    int64_t uptime_ms;
    int32_t shard_count, connection_count, topic_count, partition_count;
    int32_t offline_count; /* partitions */
    int64_t memory_bytes;
    int64_t memory_limit_bytes; /* 0: none */
    int64_t longest_stall_us;   /* of an event loop, since the start */
    size_t directory_count, metric_count, slow_count;
    const struct stele_directory_description *const *directories;
    const struct stele_metric_description *const *metrics;
    const struct stele_slow_description *const *slow; /* the slowest first */
};

/** The node that answers: with its metrics when asked for, and up to `slow_max` of its slowest requests. */
STELE_EXPORT struct stele_result stele_node_describe(struct stele_client *client, bool with_metrics, int32_t slow_max,
                                                     struct stele_node_description **out_node);
STELE_EXPORT void stele_node_description_free(struct stele_node_description *node);

/* The metadata quorum: the nodes that vote on what the cluster knows of itself, and those that only follow. */

struct stele_quorum_member {
    int32_t node_id;
    const char *directory_id; /* of the directory with its metadata log */
    const char *host;         /* where the other nodes reach it; "": not known */
    int32_t port;
    bool is_leader, is_voter;
    int64_t log_end_offset; /* of what it has on its disk; this and the next three as the leader knows */
    int64_t lag;            /* records that it lacks of those that the leader has */
    int64_t fetched_ms;     /* since it last asked for more, */
    int64_t caught_up_ms;   /* and since it last had all */
};

struct stele_quorum_description {
    int32_t node_id;  /* which tells this, */
    const char *role; /* and what it is: "leader", "follower", "candidate", "prospective", "unattached", "resigned" */
    int32_t leader_id;
    int32_t leader_epoch;
    int64_t high_watermark; /* of the metadata log */
    size_t member_count;
    const struct stele_quorum_member *const *members; /* voters first; by number */
};

/** What the leader of the quorum knows, wherever it is; or with is_local what the node that answers knows itself,
 * which is all there is to learn when there is no leader. */
STELE_EXPORT struct stele_result stele_quorum_describe(struct stele_client *client, bool is_local,
                                                       struct stele_quorum_description **out_quorum);
STELE_EXPORT void stele_quorum_description_free(struct stele_quorum_description *quorum);
/** Makes a node that follows a voter. `directory_id` as in stele_quorum_member; NULL: the one that it has now. */
STELE_EXPORT struct stele_result stele_quorum_add(struct stele_client *client, int32_t node_id,
                                                  const char *directory_id);
/** Makes a voter one that only follows. */
STELE_EXPORT struct stele_result stele_quorum_remove(struct stele_client *client, int32_t node_id,
                                                     const char *directory_id);
/** Lets a voter that lost its disk vote again with the new one. */
STELE_EXPORT struct stele_result stele_quorum_readmit(struct stele_client *client, int32_t node_id,
                                                      const char *directory_id);

/* The nodes of the cluster. */

struct stele_listener_description {
    const char *name;
    const char *host;
    int32_t port;
};

struct stele_member_description {
    int32_t node_id;
    int64_t node_epoch;           /* of its present registration */
    const char *rack;             /* "": none */
    const char *software_version; /* "": not known */
    bool is_fenced;               /* leads nothing: it starts, or was not heard of for too long */
    bool is_shutting_down;        /* hands over what it leads */
    int64_t contact_ms;           /* since it was last heard of */
    size_t listener_count, directory_count;
    const struct stele_listener_description *const *listeners;
    const char *const *directory_ids;
    int32_t full_directory_count; /* its log directories that are full; 0 also if the responding node does not know */
    bool is_disk_hung;            /* the reason why it is fenced */
    bool is_cordoned;             /* it gets no new replicas: its cordoned.log.dirs is "*" */
};

struct stele_cluster_description {
    const char *cluster_id;
    int32_t controller_id;   /* -1: none */
    int32_t level;           /* which features may be used: all nodes know that many */
    int64_t metadata_offset; /* up to which whoever answers knows the metadata log */
    size_t member_count;
    const struct stele_member_description *const *members; /* by number */
};

/** What the active controller knows; or with is_local what the node that answers has learned of it. */
STELE_EXPORT struct stele_result stele_cluster_describe(struct stele_client *client, bool is_local,
                                                        struct stele_cluster_description **out_cluster);
STELE_EXPORT void stele_cluster_description_free(struct stele_cluster_description *cluster);
/** Forgets a node that is gone for good. What it had of partitions has to be moved before, or it is missed there. */
STELE_EXPORT struct stele_result stele_cluster_unregister(struct stele_client *client, int32_t node_id);
/** Lets features be used that nodes of an older version do not know: there is no way back. */
STELE_EXPORT struct stele_result stele_cluster_set_level(struct stele_client *client, int32_t level);

/* ACLs. They need feature level 5, and nodes with an authorizer (otherwise code 54). Any call of this library that is
 * denied fails at once with code 29, 30 or 31, and a text that names the missing right. The numbers are Kafka's. */

enum { STELE_ACL_ANY = 1 }; /* in a filter, for each of the four numbers */
enum { STELE_ACL_TOPIC = 2, STELE_ACL_GROUP = 3, STELE_ACL_CLUSTER = 4, STELE_ACL_TRANSACTIONAL_ID = 5 };
/** MATCH is for filters: it selects every pattern that covers the name. */
enum { STELE_ACL_MATCH = 2, STELE_ACL_LITERAL = 3, STELE_ACL_PREFIXED = 4 };
enum {
    STELE_ACL_ALL = 2,
    STELE_ACL_READ = 3,
    STELE_ACL_WRITE = 4,
    STELE_ACL_CREATE = 5,
    STELE_ACL_DELETE = 6,
    STELE_ACL_ALTER = 7,
    STELE_ACL_DESCRIBE = 8,
    STELE_ACL_CLUSTER_ACTION = 9,
    STELE_ACL_DESCRIBE_CONFIGS = 10,
    STELE_ACL_ALTER_CONFIGS = 11,
    STELE_ACL_IDEMPOTENT_WRITE = 12
};
enum { STELE_ACL_DENY = 2, STELE_ACL_ALLOW = 3 };

/** An ACL, or a filter. In a filter, NULL selects every string. */
struct stele_acl {
    int resource_type;
    const char *name; /* "kafka-cluster" for the cluster; the literal "*" covers every name */
    int pattern_type;
    const char *principal; /* such as "User:alice"; "User:*": everyone */
    const char *host;      /* an IP address; "*": every host */
    int operation;
    int permission;
};

struct stele_acls {
    size_t acl_count;
    const struct stele_acl *const *acls;
};

enum {
    STELE_ACL_BY_SUPER_USER = 1,
    STELE_ACL_BY_ACL = 2,
    STELE_ACL_BY_NO_MATCH = 3, /* the resource has ACLs, but none allows this */
    STELE_ACL_BY_NO_ACL = 4    /* it has none, so allow.everyone.if.no.acl.found decides */
};

struct stele_acl_decision {
    bool is_allowed;
    int reason;                  /* a STELE_ACL_BY_ value */
    const struct stele_acl *acl; /* with STELE_ACL_BY_ACL, the one that decides; otherwise NULL */
};

/** Creating an ACL that exists is no error. Code 42: one is not valid; 44: a limit is exceeded. */
STELE_EXPORT struct stele_result stele_acl_create(struct stele_client *client, const struct stele_acl *acls,
                                                  size_t count);
/** Lists the ACLs that any of the filters selects, sorted by resource and principal. */
STELE_EXPORT struct stele_result stele_acl_list(struct stele_client *client, const struct stele_acl *filters,
                                                size_t count, struct stele_acls **out_acls);
/** Deletes them. *out_deleted has an ACL once for each filter that selected it. */
STELE_EXPORT struct stele_result stele_acl_delete(struct stele_client *client, const struct stele_acl *filters,
                                                  size_t count, struct stele_acls **out_deleted);
STELE_EXPORT void stele_acls_free(struct stele_acls *acls);
/** Asks a node how it would decide. The pattern type and permission of `access` are not used; its host may be NULL. */
STELE_EXPORT struct stele_result stele_acl_explain(struct stele_client *client, const struct stele_acl *access,
                                                   struct stele_acl_decision **out_decision);
/** The same for a principal whose OAuth token has these groups, such as "Group:ops". Code 35: the node does not apply
 * groups yet. */
STELE_EXPORT struct stele_result stele_acl_explain_with_groups(struct stele_client *client,
                                                               const struct stele_acl *access,
                                                               const char *const *groups, size_t group_count,
                                                               struct stele_acl_decision **out_decision);
STELE_EXPORT void stele_acl_decision_free(struct stele_acl_decision *decision);

/* Backups. They need feature level 7. */

struct stele_backup_topic {
    const char *name;
    size_t partition_count;
    const int64_t *end_offsets; /* by partition: where a restore would end its log; -1: the backup lacks it */
};

struct stele_backup_description {
    const char *cluster_id;
    const char *url, *endpoint, *region; /* the controller's remote.storage.*; empty if not set */
    bool is_enabled;                     /* remote.backup.enable */
    int64_t interval_ms;
    int64_t snapshot_offset, snapshot_ms; /* of the newest metadata snapshot in the bucket; -1: there is none */
    bool has_end_offsets;                 /* false until a new controller has uploaded a snapshot */
    const char *cause, *failure;          /* why the last upload of a snapshot failed: "ok" and "" if it did not */
    int32_t hidden_count;                 /* topics that the user may not describe */
    size_t topic_count;
    const struct stele_backup_topic *const *topics; /* in the order of their names */
    const char *bucket_id; /* the first name in the keys of its snapshots: cluster_id, until it takes a new identity */
    /* "sole": no copy of this cluster is known to use the bucket. "unclaimed": the controller has yet to check, so
     * nothing is uploaded or deleted. "contested": a copy has used it, so nothing is deleted. "stopped": it has writes
     * that this cluster does not know, so nothing is uploaded or deleted. */
    const char *writer_state;
    int64_t other_writer_ms; /* when the other writer was first seen to write; -1: none, or not known */
    int64_t history_ms;      /* for how long earlier states stay restorable; 0 below feature level 8 */
    int64_t oldest_ms;       /* the time of the oldest snapshot; -1: not known */
};

/** What the controller has uploaded. Needs Describe on the cluster. */
STELE_EXPORT struct stele_result stele_backup_describe(struct stele_client *client,
                                                       struct stele_backup_description **out_backup);
STELE_EXPORT void stele_backup_description_free(struct stele_backup_description *backup);

enum stele_backup_change {
    STELE_ALTER_BACKUP_UPLOAD = 0,            /* the leaders upload what waits, and snapshots follow for 10 seconds */
    STELE_ALTER_BACKUP_CHECK = 1,             /* the same, and they look for missing objects; also without a backup */
    STELE_ALTER_BACKUP_OTHER_WRITER_GONE = 2, /* ends "contested" or "stopped"; the other's objects go in time */
    STELE_ALTER_BACKUP_NEW_IDENTITY = 3,      /* continues under a new bucket_id, and leaves the old objects alone */
};

/** Returns when the work has begun; stele_backup_describe shows its progress. A snapshot_offset above
 * *out_metadata_offset, which may be NULL, has all metadata from before the call. The last two changes are not sent
 * again after a lost response. Needs Alter on the cluster, and feature level 8. */
STELE_EXPORT struct stele_result stele_backup_alter(struct stele_client *client, enum stele_backup_change change,
                                                    int64_t *out_metadata_offset);

/* Client quotas. They need feature level 5. */

/** The rates of a user, a client id, or a user's client id, in bytes per second on each node; 0: no limit. For
 * stele_quota_alter start from STELE_QUOTA_INIT, because a rate of 0 removes that limit. */
struct stele_quota {
    const char *user, *client_id; /* NULL: not part of the entity; "": the default for every name */
    int64_t producer_byte_rate, consumer_byte_rate;
};

/** No entity yet, and both rates stay as they are. */
#define STELE_QUOTA_INIT                                                                                               \
    {                                                                                                                  \
        NULL, NULL, -1, -1                                                                                             \
    }

struct stele_quotas {
    size_t quota_count;
    const struct stele_quota *const *quotas; /* by user, then client id */
};

/** Lists the quotas that name `user`, or with NULL all. */
STELE_EXPORT struct stele_result stele_quota_list(struct stele_client *client, const char *user,
                                                  struct stele_quotas **out_quotas);
STELE_EXPORT void stele_quotas_free(struct stele_quotas *quotas);
/** Sets an entity's rates. A rate of -1 stays as it is. Code 44: the cluster has 10,000 quotas already. */
STELE_EXPORT struct stele_result stele_quota_alter(struct stele_client *client, const struct stele_quota *quota);

/* Where partitions lie, and who leads them. */

struct stele_partition_wish {
    const char *topic;
    int32_t partition;
    const int32_t *replicas; /* the preferred leader first; NULL: what is under way ends, back to what was before */
    size_t replica_count;
};

struct stele_partition_result {
    const char *topic;
    int32_t partition;
    int code;         /* 0, or why it was not done, with the text of it; */
    const char *text; /* with 0 "", or what there is to say of it: what is known of the loss of an unclean election */
    int32_t leader_id, leader_epoch; /* of an election; -1 otherwise */
    int64_t lost_first_offset;       /* records that an unclean election gave up: from here to before the next; */
    int64_t lost_end_offset;         /* -1: none, or nobody knows */
};

struct stele_partition_results {
    size_t outcome_count;
    const struct stele_partition_result *const *outcomes; /* by topic and partition */
};

/** Has partitions lie elsewhere, or ends that. The call returns when it has begun: how it goes on is seen by `adding`
 * and `removing` of stele_topic_describe, which are empty at its end, and the replicas of stele_topic_logs. */
STELE_EXPORT struct stele_result stele_partitions_reassign(struct stele_client *client,
                                                           const struct stele_partition_wish *wishes, size_t count,
                                                           struct stele_partition_results **out_outcomes);

/** The state of a partition on which a reassignment was planned, as stele_topic_describe gave it. */
struct stele_partition_expectation {
    const char *topic_id;    /* NULL: any */
    const int32_t *replicas; /* in order; during a reassignment, without those in `removing`. NULL: any */
    size_t replica_count;
};

/** As stele_partitions_reassign, with one expectation for each wish. A partition that differs from it is left as it is
 * and has code 95, unless it has the wished replicas already. Below feature level 7 a node of release 0.5 may ignore
 * the expectations, so compare them with stele_topic_describe first. Code 1005: a topic id is not valid. */
STELE_EXPORT struct stele_result stele_partitions_reassign_if(struct stele_client *client,
                                                              const struct stele_partition_wish *wishes,
                                                              const struct stele_partition_expectation *expectations,
                                                              size_t count,
                                                              struct stele_partition_results **out_outcomes);

struct stele_partition_choice {
    const char *topic;
    int32_t partition;
};

/** Has the preferred leaders lead, where they are in sync and do not; or, is_unclean, the replica that has the most of
 * a partition that has no leader and no replica that could become one without loss: what is lost is told, and lost for
 * good. `count` 0: all partitions that need it. A partition that has that leader already has code 84. */
STELE_EXPORT struct stele_result stele_partitions_elect(struct stele_client *client, bool is_unclean,
                                                        const struct stele_partition_choice *choices, size_t count,
                                                        struct stele_partition_results **out_outcomes);
STELE_EXPORT void stele_partition_results_free(struct stele_partition_results *outcomes);

/* The log directories of a node. Both calls go to the node itself; -1: to whichever answers. */

struct stele_replica_move {
    const char *topic;
    int32_t partition;
    const char *directory; /* one of its log.dirs */
};

/** Moves replicas of a node to other log directories of it. The call returns when the moves have begun: how they go on
 * is seen by stele_replicas_describe. A second move of a replica takes the place of the first; one to where it lies
 * ends it. Code 57 of a replica: there is no such directory; 9: that node has no such replica; 56: a directory, or the
 * replica, is offline. */
STELE_EXPORT struct stele_result stele_replicas_move(struct stele_client *client, int32_t node_id,
                                                     const struct stele_replica_move *moves, size_t count,
                                                     struct stele_partition_results **out_outcomes);

struct stele_placed_replica {
    const char *topic;
    int32_t partition;
    const char *directory;
    int64_t bytes;
    int64_t log_end_offset; /* -1: not known */
    int64_t lag;            /* records: behind what is committed; of a copy, behind the log */
    bool is_future;         /* the copy that a move makes; it comes behind the replica */
    bool is_offline;
};

struct stele_placed_replicas {
    int32_t node_id;
    size_t replica_count;
    const struct stele_placed_replica *const *replicas; /* by topic and partition */
};

/** In which log directory each replica of a node lies. `topics` ends with NULL; NULL: all. */
STELE_EXPORT struct stele_result stele_replicas_describe(struct stele_client *client, int32_t node_id,
                                                         const char *const *topics,
                                                         struct stele_placed_replicas **out_placed);
STELE_EXPORT void stele_placed_replicas_free(struct stele_placed_replicas *placed);

struct stele_header {
    const char *key;   /* zero-terminated */
    const void *value; /* NULL: null */
    size_t value_bytes;
};

/** Start from STELE_MESSAGE_INIT. Zeros are no defaults here: they mean partition 0, and the year 1970, which retention
 * deletes. */
struct stele_message {
    int32_t partition; /* -1: by key (murmur2 as Kafka's default partitioner), or sticky without key */
    int64_t timestamp; /* -1: now */
    const void *key;   /* NULL: null */
    const void *value; /* NULL: null */
    size_t key_bytes, value_bytes;
    const struct stele_header *headers;
    size_t header_count;
};

/** A record without key, value or headers, whose partition is chosen by its key and whose timestamp is now. */
#define STELE_MESSAGE_INIT                                                                                             \
    {                                                                                                                  \
        -1, -1, NULL, NULL, 0, 0, NULL, 0                                                                              \
    }

/** How a record ended. `tag` is what send was given. Called once for each record, in order within a partition. */
struct stele_delivery {
    struct stele_result result;
    uint64_t tag;
    int32_t partition;
    int64_t offset;   /* -1 on failure */
    int durability;   /* 1 written, 2 replicated, 3 synced */
    bool is_in_doubt; /* it failed, but may be in the log: a request timed out, or its connection was lost */
};

/** Settings: enable.idempotence (true), acks (all), retries (2147483647), delivery.timeout.ms (120000), linger.ms
 * (5), batch.size (16384), max.request.size (1048576), buffer.memory (33554432), compression.type (none; gzip, snappy,
 * lz4, zstd) with compression.gzip.level (-1), compression.lz4.level (9), compression.zstd.level (3).
 *
 * With idempotence no record is in the log twice, and up to 5 batches of a partition are under way. When a request ends
 * without an answer and the log cannot say any more whether it wrote the records (code 45 or 47), they fail instead of
 * being sent again. It needs acks=all and retries; unless it was set by name it gives way to other values of those.
 * Without it one batch of a partition is under way, or up to max.in.flight.requests.per.connection if that was set, and
 * one of unknown fate is sent again: a record may be there twice. Order within a partition is kept in both cases. With
 * acks=0 a record counts as delivered, at offset -1, once it was handed to the system. Polls. */
STELE_EXPORT struct stele_producer *
stele_producer_new(struct stele_client *client, const char *topic, const struct stele_setting *settings,
                   void (*delivered)(void *arg, const struct stele_delivery *delivery), void *arg,
                   struct stele_result *result);
/** Copies the record into a batch. code 1002 and is_retriable when buffer.memory is reached: poll, then try again.
 * A timestamp of 0 is sent as it is, but the producer's first one gets a warning on standard error, unless
 * warn.zero.timestamp is false. */
STELE_EXPORT struct stele_result stele_producer_send(struct stele_producer *producer,
                                                     const struct stele_message *message, uint64_t tag);
/** Polls until every record is delivered or failed, at most wait_ms (-1: as long as it takes). Code 7 when time ran
 * out. */
STELE_EXPORT struct stele_result stele_producer_flush(struct stele_producer *producer, int wait_ms);
/** Stops sending for good, for example after a failed delivery, so that later records do not follow the gap. Records
 * that are not in flight fail with code 1012 from the next poll, and so does send. Requests in flight are not retried;
 * they get at most wait_ms (-1: request.timeout.ms) for their response. Flush then gives every record's outcome. It
 * does not poll, and may be called from a delivery callback. */
STELE_EXPORT void stele_producer_abort(struct stele_producer *producer, int wait_ms);
/** Records not yet delivered. */
STELE_EXPORT size_t stele_producer_pending(const struct stele_producer *producer);
/** Drops what is pending (its deliveries are not called). */
STELE_EXPORT void stele_producer_free(struct stele_producer *producer);

/** A record as a consumer sees it; borrowed until the next call on the consumer. */
struct stele_record_view {
    int32_t partition;
    int64_t offset, timestamp;
    bool is_log_append_time;
    const void *key, *value; /* NULL: null */
    size_t key_bytes, value_bytes;
    size_t header_count;
    const void *internal; /* headers: stele_record_view_header */
};

/* Why a partition did not go on where it was: its records were deleted before they were read (retention, or a call that
 * deletes records); or those that were read are not there any more, with nothing at their offsets yet, or with others
 * (another node became the leader, and did not have them). */
enum { STELE_RESET_BELOW_START = 1, STELE_RESET_ABOVE_END = 2, STELE_RESET_TRUNCATED = 3 };

/** A partition did not hold the position, and goes on elsewhere: where auto.offset.reset says, or from the first of the
 * records on that were read and are not there any more, where that is known. */
struct stele_reset {
    int32_t partition;
    int reason;                 /* STELE_RESET_ */
    const char *text;           /* all of it as a sentence */
    int64_t old_offset;         /* which would have been the next */
    int64_t new_offset;         /* which is now */
    int64_t skipped;            /* offsets between them that are not read */
    int64_t repeated;           /* offsets that are read again */
    int64_t log_start, log_end; /* what the partition held when the node refused; -1 not known */
    const char *topic;
};

/** A consumer of one topic by assignment. Settings: fetch.min.bytes (1), fetch.max.wait.ms (500), fetch.max.bytes
 * (52428800), max.partition.fetch.bytes (1048576), check.crcs (true), isolation.level (read_uncommitted),
 * auto.offset.reset (latest; earliest, none, by_duration:PnDTnHnMn.nS), metadata.max.age.ms (300000), client.rack ("":
 * partitions are read at their leaders; otherwise where a leader sends to, for a replica in that rack). */
STELE_EXPORT struct stele_consumer *stele_consumer_new(struct stele_client *client, const char *topic,
                                                       const struct stele_setting *settings,
                                                       struct stele_result *result);
/** `on_reset` is called, from poll, before the first record after a reset. NULL: never. With auto.offset.reset=none
 * nothing is reset: next says code 1. */
STELE_EXPORT void stele_consumer_on_reset(struct stele_consumer *consumer,
                                          void (*on_reset)(void *arg, const struct stele_reset *reset), void *arg);
/** How many partitions the topic has, as far as is known: it may grow. */
STELE_EXPORT int32_t stele_consumer_partitions(const struct stele_consumer *consumer);
/** Reads `partition` from `offset` on; what was fetched of it before is forgotten. */
STELE_EXPORT struct stele_result stele_consumer_assign(struct stele_consumer *consumer, int32_t partition,
                                                       int64_t offset);
/** The same from the first record at or after a time on, or from the end when there is none; or from one of
 * STELE_OFFSET_. Polls. */
STELE_EXPORT struct stele_result stele_consumer_assign_at(struct stele_consumer *consumer, int32_t partition,
                                                          int64_t time_ms);
/** Gives no record of `partition` until it is resumed at the same position. */
STELE_EXPORT void stele_consumer_pause(struct stele_consumer *consumer, int32_t partition);
STELE_EXPORT void stele_consumer_resume(struct stele_consumer *consumer, int32_t partition);
/** Reads `partition` no more. */
STELE_EXPORT void stele_consumer_unassign(struct stele_consumer *consumer, int32_t partition);
/** The offset up to which the partition was read: that of the next record, or the end of what a compaction or a
 * transaction left out. -1: not assigned. */
STELE_EXPORT int64_t stele_consumer_position(const struct stele_consumer *consumer, int32_t partition);
/** The next record, waiting up to wait_ms; polls. Code 7: none came in time. Records of one partition come in offset
 * order. An error of a partition that no retry can mend comes after the records read before it, and again until the
 * partition is assigned anew. */
STELE_EXPORT struct stele_result stele_consumer_next(struct stele_consumer *consumer, int wait_ms,
                                                     struct stele_record_view *out_record);
/** Why assigned partitions cannot be read now, which next does not report while it retries. A retriable result names a
 * partition and the cause, such as a missing or unreachable leader, and is normal for a moment during a failover. A
 * result that is not retriable has code 3: the topic was deleted. Partitions that are paused, or whose error next
 * returns, such as a denial, do not count. Does not poll. */
STELE_EXPORT struct stele_result stele_consumer_status(const struct stele_consumer *consumer);
STELE_EXPORT bool stele_record_view_header(const struct stele_record_view *record, size_t index, const char **out_key,
                                           size_t *out_key_bytes, const void **out_value, size_t *out_value_bytes);
STELE_EXPORT void stele_consumer_free(struct stele_consumer *consumer);

/* Consumer groups. They need feature level 4; below it, calls fail with code 35. */

struct stele_group_consumer;

/** In the place of an offset: the group's committed offset, or auto.offset.reset if it has none. */
enum { STELE_OFFSET_COMMITTED = -1000 };

/** A partition and an offset in it. A committed offset is that of the next record to read. */
struct stele_topic_offset {
    const char *topic;
    int32_t partition;
    int64_t offset;
    const char *metadata; /* stored with a commit; NULL: none */
};

/** For stele_group_consumer_assign: resume at the committed offset. An offset of 0 reads the partition again. */
#define STELE_TOPIC_OFFSET_INIT                                                                                        \
    {                                                                                                                  \
        NULL, 0, STELE_OFFSET_COMMITTED, NULL                                                                          \
    }

/** A consumer that stores its positions in a group, and can share topics with the group's other members. Sends nothing
 * yet. Returns NULL on failure, with *result set (`result` may be NULL).
 *
 * Settings: those of stele_consumer_new, and group.id (required), group.instance.id ("": not a static member),
 * group.remote.assignor ("": the coordinator's default; uniform, range), enable.auto.commit (true),
 * auto.commit.interval.ms (5000), max.poll.interval.ms (300000), session.timeout.ms (10000).
 *
 * An automatic commit is made only inside next, assign, unsubscribe and close. It covers the records that earlier calls
 * of next returned, so finish processing a record before making one of these calls. */
STELE_EXPORT struct stele_group_consumer *stele_group_consumer_new(struct stele_client *client,
                                                                   const struct stele_setting *settings,
                                                                   struct stele_result *result);
/** Revokes the partitions, makes the last automatic commit, waits for pending commits and leaves the group. A static
 * member keeps its partitions for session.timeout.ms. Polls for at most wait_ms (-1: request.timeout.ms). Returns the
 * error of the automatic commit, or code 7 if commits were still pending. The consumer must still be freed. */
STELE_EXPORT struct stele_result stele_group_consumer_close(struct stele_group_consumer *consumer, int wait_ms);
/** Commits nothing and calls no callback. Without close, the coordinator sees a member that died. NULL is fine. */
STELE_EXPORT void stele_group_consumer_free(struct stele_group_consumer *consumer);

/** Joins the group, or replaces the subscription. `topics` ends with NULL; they need not exist yet. Does not poll: next
 * reports the coordinator's errors. From now on the client's heartbeat thread keeps the membership alive, as long as
 * next is called at least every max.poll.interval.ms. */
STELE_EXPORT struct stele_result stele_group_consumer_subscribe(struct stele_group_consumer *consumer,
                                                                const char *const *topics);
/** The same for all topics whose whole name matches a regular expression. The coordinator does the matching. */
STELE_EXPORT struct stele_result stele_group_consumer_subscribe_pattern(struct stele_group_consumer *consumer,
                                                                        const char *pattern);
/** Like close with wait_ms -1. Afterwards the consumer can subscribe or assign again. */
STELE_EXPORT struct stele_result stele_group_consumer_unsubscribe(struct stele_group_consumer *consumer);
/** Reads exactly these partitions without joining the group; not while subscribed. Each `offset` is an offset,
 * STELE_OFFSET_EARLIEST, _LATEST or _COMMITTED; with the last, a partition that is already assigned keeps its position.
 * Commits succeed only while the group has no members. Polls. */
STELE_EXPORT struct stele_result stele_group_consumer_assign(struct stele_group_consumer *consumer,
                                                             const struct stele_topic_offset *partitions, size_t count);
/** Returns the number of assigned partitions, and writes up to `capacity` of them with their positions (-1: not known
 * yet), sorted by topic and partition. The names are valid until the next call of next, assign, unsubscribe or close.
 */
STELE_EXPORT size_t stele_group_consumer_assignment(const struct stele_group_consumer *consumer,
                                                    struct stele_topic_offset *out_partitions, size_t capacity);
/** The id that stele_group_describe shows for this member. It never changes. */
STELE_EXPORT const char *stele_group_consumer_member_id(const struct stele_group_consumer *consumer);

enum { STELE_REBALANCE_ASSIGNED = 1, STELE_REBALANCE_REVOKED = 2, STELE_REBALANCE_LOST = 3 };

/** A change of the assignment. Rebalances are incremental: `partitions` holds only those that are added or removed.
 *  ASSIGNED  Before their first record. `offset` is the committed offset, or -1 if there is none; seek to start
 *            elsewhere. The first event after joining may have no partitions.
 *  REVOKED   After their last record, while they can still be committed. `offset` is the position, or -1. No other
 *            member gets them until the callback has returned and all pending commits have finished.
 *  LOST      Other members may already own them, and commits fail. The consumer then joins again. */
struct stele_rebalance {
    int kind;           /* STELE_REBALANCE_ */
    const char *reason; /* why they were lost; otherwise "" */
    size_t partition_count;
    const struct stele_topic_offset *partitions; /* sorted by topic and partition */
};

/** `on_rebalance` runs inside next, unsubscribe and close. Unlike other callbacks it may make calls that poll, such as
 * commit. It must not call next, subscribe, assign, unsubscribe, close or free. */
STELE_EXPORT void
stele_group_consumer_on_rebalance(struct stele_group_consumer *consumer,
                                  void (*on_rebalance)(void *arg, const struct stele_rebalance *event), void *arg);
/** As stele_consumer_on_reset. It is not called for the start of a partition that has no committed offset. */
STELE_EXPORT void stele_group_consumer_on_reset(struct stele_group_consumer *consumer,
                                                void (*on_reset)(void *arg, const struct stele_reset *reset),
                                                void *arg);

/** Runs rebalances and automatic commits, and returns the next record, waiting up to wait_ms; polls. The record and
 * *out_topic (`out_topic` may be NULL) are valid until the next call of next, seek, pause, assign, unsubscribe or
 * close. Errors:
 *  - 7: no record came in time.
 *  - is_retriable, for example 15 after request.timeout.ms without a coordinator: the consumer keeps trying.
 *  - The coordinator refused the member, for example 26, 35, 81, 82, 111, 112 or 128: repeated until the next
 * subscribe.
 *  - An error of a partition, as for stele_consumer_next: repeated until a seek or its revocation. Code 1 also means
 *    that there is no committed offset and auto.offset.reset is none. */
STELE_EXPORT struct stele_result stele_group_consumer_next(struct stele_group_consumer *consumer, int wait_ms,
                                                           struct stele_record_view *out_record,
                                                           const char **out_topic);

/* Seek, pause and resume do not poll. They fail with code 1003 if the partition is not assigned. */

/** Continues at an offset, or at STELE_OFFSET_EARLIEST or _LATEST. A paused partition stays paused. */
STELE_EXPORT struct stele_result stele_group_consumer_seek(struct stele_group_consumer *consumer, const char *topic,
                                                           int32_t partition, int64_t offset);
/** Continues at the first record at or after a time, or at the end if there is none. */
STELE_EXPORT struct stele_result stele_group_consumer_seek_time(struct stele_group_consumer *consumer,
                                                                const char *topic, int32_t partition, int64_t time_ms);
/** Returns no record of the partition until it is resumed, or revoked and assigned again. Keep calling next. */
STELE_EXPORT struct stele_result stele_group_consumer_pause(struct stele_group_consumer *consumer, const char *topic,
                                                            int32_t partition);
STELE_EXPORT struct stele_result stele_group_consumer_resume(struct stele_group_consumer *consumer, const char *topic,
                                                             int32_t partition);
/** As stele_consumer_position. -1: not assigned, or not known yet. */
STELE_EXPORT int64_t stele_group_consumer_position(const struct stele_group_consumer *consumer, const char *topic,
                                                   int32_t partition);
/** As stele_consumer_status, for the first topic that has assigned partitions which cannot be read. Code 88: a
 * partition waits for a transaction that commits its offset. */
STELE_EXPORT struct stele_result stele_group_consumer_status(const struct stele_group_consumer *consumer);

/** How a commit ended. A partition whose commit timed out may have been committed. */
struct stele_commit_report {
    struct stele_result result; /* the first error */
    size_t offset_count;
    const struct stele_topic_offset *offsets;
    const int *codes; /* for each offset; 0: committed */
};

/** Commits `offsets`, or with NULL the positions of all assigned partitions, and polls until that has ended. Commits
 * take effect in the order of the calls, and are retried for up to request.timeout.ms. A subscribed consumer can commit
 * only partitions that it owns. Returns the first error: 12 (metadata too large), 25 or 110 (no longer a member; or not
 * subscribed, and the group has members), 113 (the partition is not owned), 3 (no such partition), 7 or 14 to 16 (no
 * coordinator in time). */
STELE_EXPORT struct stele_result stele_group_consumer_commit(struct stele_group_consumer *consumer,
                                                             const struct stele_topic_offset *offsets, size_t count);
/** The same without polling; copies `offsets`. If it returns 0, `done` (may be NULL) is called once from a later poll,
 * in the order of the commits. Code 1002 and is_retriable when 10,000 commits are pending: poll, then try again. */
STELE_EXPORT struct stele_result
stele_group_consumer_commit_async(struct stele_group_consumer *consumer, const struct stele_topic_offset *offsets,
                                  size_t count, void (*done)(void *arg, const struct stele_commit_report *report),
                                  void *arg);
/** `done` is called from poll after each automatic commit. A failed one is repeated after the next interval. */
STELE_EXPORT void stele_group_consumer_on_auto_commit(struct stele_group_consumer *consumer,
                                                      void (*done)(void *arg, const struct stele_commit_report *report),
                                                      void *arg);

/** A share group's window in one partition: the offsets from its first unfinished record to its last delivered one. */
struct stele_window_description {
    int64_t start_offset;         /* all records below it are finished */
    int64_t end_offset;           /* no record from here on has been delivered */
    int32_t retry_records;        /* delivered before, and waiting for the next delivery */
    int32_t finished_records;     /* offsets in the window that need no delivery */
    int32_t archiving_records;    /* given up, and waiting for their dead letter */
    int32_t start_delivery_count; /* of the record at start_offset */
    /* Since the group's offset was set: records that were rejected or reached the delivery limit, and their letters. */
    int64_t failed_records, dead_letters;
    /* The rest comes from the partition's leader, and needs STELE_GROUP_WITH_LAG. */
    int32_t acquired_records; /* held by a member */
    bool is_full;             /* no new record is delivered until the one at start_offset is finished */
    const char *start_holder; /* the member that holds the record at start_offset; "": none */
    int64_t start_age_ms;     /* for how long that record has been unfinished since it was delivered */
    const char *text;         /* why dead letters cannot be written; "": they can */
    int64_t deleted_records; /* since the group's offset was set: offsets that were deleted before they were finished */
};

struct stele_committed_offset {
    const char *topic;
    int32_t partition;
    int64_t offset; /* -1: none is committed */
    int32_t leader_epoch;
    const char *metadata;
    int64_t commit_time_ms;
    /* Set by stele_group_describe with STELE_GROUP_WITH_LAG; otherwise -1. */
    int64_t high_watermark;
    int64_t lag_records;
    int64_t lag_ms; /* the age of the first record that is not consumed */
    /* NULL, unless a share group has read the partition. `offset` is then its start offset, and lag_records counts the
     * unfinished records. */
    const struct stele_window_description *window;
};

struct stele_committed_offsets {
    size_t offset_count;
    const struct stele_committed_offset *const *offsets;
};

/** Waits for this consumer's pending commits, then calls stele_group_offsets for its group. */
STELE_EXPORT struct stele_result stele_group_consumer_committed(struct stele_group_consumer *consumer,
                                                                const struct stele_partition_choice *partitions,
                                                                size_t count,
                                                                struct stele_committed_offsets **out_offsets);

/* Group administration. These follow the rules of the other admin calls. A group's state is "Empty", "Assigning",
 * "Reconciling" or "Stable"; with Kafka's classic protocol also "PreparingRebalance" or "CompletingRebalance". */

struct stele_group_listing {
    const char *group_id;
    const char *state;
    int32_t member_count, offset_count;
    int32_t coordinator_id;
    bool is_share; /* a share group */
};

struct stele_group_listings {
    size_t group_count;
    const struct stele_group_listing *const *groups; /* sorted by id */
};

/** Every group of the cluster. The list is never partial: code 15 if some coordinator is not available in time. */
STELE_EXPORT struct stele_result stele_group_list(struct stele_client *client,
                                                  struct stele_group_listings **out_groups);
STELE_EXPORT void stele_group_listings_free(struct stele_group_listings *groups);

struct stele_assigned_topic {
    const char *topic; /* "": it was deleted */
    const char *topic_id;
    size_t partition_count;
    const int32_t *partitions;
};

struct stele_group_member_description {
    const char *member_id;
    const char *instance_id; /* NULL: not a static member */
    const char *rack;        /* NULL: none */
    const char *client_id, *client_host;
    int32_t member_epoch; /* -2: a static member that has left for now */
    size_t topic_count;
    const char *const *topics; /* its subscription, with `pattern` */
    const char *pattern;       /* "": none */
    size_t assignment_count, revoking_count, target_count;
    const struct stele_assigned_topic *const *assignment;
    const struct stele_assigned_topic *const *revoking; /* it still owns these, and must give them up */
    const struct stele_assigned_topic *const *target;
};

struct stele_rebalance_description {
    int64_t time_ms;
    int32_t group_epoch;
    const char *cause;    /* for example "member joined" or "session expired" */
    const char *detail;   /* the member or the topic */
    int32_t member_count; /* afterwards */
    int64_t duration_ms;  /* until the group was stable or empty; -1: not yet, or not known */
};

struct stele_group_description {
    const char *group_id;
    const char *state;
    int32_t group_epoch, assignment_epoch;
    const char *assignor; /* "": the group never had members */
    int32_t coordinator_id;
    size_t member_count, offset_count, rebalance_count;
    const struct stele_group_member_description *const *members;
    const struct stele_committed_offset *const *offsets;         /* of committed or assigned partitions, sorted */
    const struct stele_rebalance_description *const *rebalances; /* the most recent ones, oldest first */
    /* NULL, unless its members use Kafka's classic protocol: for example "consumer". Its epochs are its generation. */
    const char *protocol_type;
    bool is_share; /* a share group */
};

enum { STELE_GROUP_WITH_LAG = 1 };

/** `with`: STELE_GROUP_WITH_ values added up. Code 69: there is no such group. */
STELE_EXPORT struct stele_result stele_group_describe(struct stele_client *client, const char *group_id, unsigned with,
                                                      struct stele_group_description **out_group);
STELE_EXPORT void stele_group_description_free(struct stele_group_description *group);
/** Deletes a group with its offsets. Code 68: it has members; 69: there is no such group. */
STELE_EXPORT struct stele_result stele_group_delete(struct stele_client *client, const char *group_id);
/** The committed offsets of `partitions`, in that order; with NULL all, sorted. An unknown group has none. */
STELE_EXPORT struct stele_result stele_group_offsets(struct stele_client *client, const char *group_id,
                                                     const struct stele_partition_choice *partitions, size_t count,
                                                     struct stele_committed_offsets **out_offsets);
STELE_EXPORT void stele_committed_offsets_free(struct stele_committed_offsets *offsets);
/** Commits offsets for a group that has no members (otherwise code 25), and creates the group if needed. Each partition
 * has its own code in *out_outcomes. */
STELE_EXPORT struct stele_result stele_group_offsets_alter(struct stele_client *client, const char *group_id,
                                                           const struct stele_topic_offset *offsets, size_t count,
                                                           struct stele_partition_results **out_outcomes);
/** Deletes committed offsets. Code 69: there is no such group. Code 86 of a partition: a member subscribes to it. */
STELE_EXPORT struct stele_result stele_group_offsets_delete(struct stele_client *client, const char *group_id,
                                                            const struct stele_partition_choice *partitions,
                                                            size_t count,
                                                            struct stele_partition_results **out_outcomes);

/* Share groups: a topic as a work queue (docs/share-groups.md). They need feature level 7; below it, calls fail with
 * code 35. Any number of members take records from the same partitions, and acknowledge each:
 *
 *     subscribe, then repeatedly: next, process the record, acknowledge
 *
 * A member holds a record from the fetch until it acknowledges it, its lock expires or its connection closes. */

struct stele_share_consumer;

/** Sends nothing yet. Returns NULL on failure, with *result set (`result` may be NULL).
 *
 * Settings: group.id (required), max.poll.records (500: the most records that one fetch acquires from a node; lower it
 * so that they are processed within the lock duration), fetch.max.wait.ms (500), fetch.max.bytes (52428800), check.crcs
 * (true), metadata.max.age.ms (300000), max.poll.interval.ms (300000). Where the group starts, its isolation level, its
 * lock duration and its delivery limit are configs of the group: see stele_config_alter. */
STELE_EXPORT struct stele_share_consumer *stele_share_consumer_new(struct stele_client *client,
                                                                   const struct stele_setting *settings,
                                                                   struct stele_result *result);
/** Commits, releases the records that it still holds and leaves the group. Polls for at most wait_ms (-1:
 * request.timeout.ms). Returns what commit would. The consumer must still be freed. For records that were fetched and
 * that next has not returned, the delivery does not count. */
STELE_EXPORT struct stele_result stele_share_consumer_close(struct stele_share_consumer *consumer, int wait_ms);
/** Sends nothing and calls no callback. Its connections close, which releases its records. NULL is fine. */
STELE_EXPORT void stele_share_consumer_free(struct stele_share_consumer *consumer);
/** Joins the group, or replaces the subscription. `topics` ends with NULL; they need not exist yet. Does not poll: next
 * reports the coordinator's errors. */
STELE_EXPORT struct stele_result stele_share_consumer_subscribe(struct stele_share_consumer *consumer,
                                                                const char *const *topics);
/** The id that stele_group_describe shows for this member. It never changes. */
STELE_EXPORT const char *stele_share_consumer_member_id(const struct stele_share_consumer *consumer);

/** Only the library makes one, so it can grow at its end. */
struct stele_share_record {
    const char *topic;
    struct stele_record_view view;
    int32_t delivery_count; /* 1 for the first delivery. A change of the partition's leader can repeat a count. */
    int32_t lock_ms;        /* for how long a renewal holds it */
    int32_t lock_left_ms;   /* about how long it is still held without one */
};

/** Returns the next record, waiting up to wait_ms; polls. *out_record is valid until the next call of next or close.
 * Records are fetched only after this call has found none waiting. Polls renew the locks of those that wait, and one
 * whose lock is known to be lost is skipped.
 * Errors:
 *  - 7: no record came in time.
 *  - is_retriable, for example 15 after request.timeout.ms without a coordinator: the consumer keeps trying.
 *  - The coordinator refused the member, for example 30, 35, 69 (the id is that of a consumer group) or 81: repeated
 *    until the next subscribe.
 *  - A node refused a fetch, for example 29, or a batch is corrupt (2): returned once, and the consumer keeps trying.
 */
STELE_EXPORT struct stele_result stele_share_consumer_next(struct stele_share_consumer *consumer, int wait_ms,
                                                           const struct stele_share_record **out_record);
/** Why records cannot be fetched now, which next does not report while it retries. Does not poll. */
STELE_EXPORT struct stele_result stele_share_consumer_status(const struct stele_share_consumer *consumer);

enum {
    STELE_ACK_ACCEPT = 1,  /* it was processed */
    STELE_ACK_RELEASE = 2, /* deliver it again; at the delivery limit, the same as a rejection */
    STELE_ACK_REJECT = 3,  /* never deliver it again; write a dead letter if the group has a topic for them */
    STELE_ACK_RENEW = 4    /* it needs more time: restart its lock */
};

/** Acknowledges a record that next has returned, in any order. `type`: STELE_ACK_. Does not poll: the acknowledgement
 * is sent with the next fetch, by commit, or by a poll 100 ms later. Code 121: the consumer does not hold the record,
 * because it is acknowledged already, or its lock was lost and it is delivered again. */
STELE_EXPORT struct stele_result stele_share_consumer_acknowledge(struct stele_share_consumer *consumer,
                                                                  const char *topic, int32_t partition, int64_t offset,
                                                                  int type);
/** Sends the acknowledgements, and polls until all have ended, for at most wait_ms (-1: request.timeout.ms; then code
 * 7, and they continue). Returns the first failure since the last commit. With code 0 they are confirmed: an accepted
 * or rejected record is never delivered again. A failed one is not sent again, and its record may be delivered again.
 */
STELE_EXPORT struct stele_result stele_share_consumer_commit(struct stele_share_consumer *consumer, int wait_ms);

/** How an acknowledgement ended. */
struct stele_share_outcome {
    const char *topic;
    int32_t partition;
    int64_t offset;
    int type;         /* STELE_ACK_ */
    int code;         /* 0: confirmed; 121: the lock had expired; after any other it may have taken effect */
    const char *text; /* "" with code 0 */
};

/** `done` is called from poll, once for each call of acknowledge that returned 0, except a renewal that was replaced
 * before it was sent. It must not call the consumer. */
STELE_EXPORT void stele_share_consumer_on_outcome(struct stele_share_consumer *consumer,
                                                  void (*done)(void *arg, const struct stele_share_outcome *outcome),
                                                  void *arg);

/** Sets start offsets of a share group that has no members (otherwise code 68), and creates the group if needed. All
 * records from there on are delivered anew. Each partition has its own code in *out_outcomes. */
STELE_EXPORT struct stele_result stele_share_group_offsets_alter(struct stele_client *client, const char *group_id,
                                                                 const struct stele_topic_offset *offsets, size_t count,
                                                                 struct stele_partition_results **out_outcomes);
/** Deletes start offsets of such a group, with their windows. Code 69: there is no such share group. */
STELE_EXPORT struct stele_result stele_share_group_offsets_delete(struct stele_client *client, const char *group_id,
                                                                  const struct stele_partition_choice *partitions,
                                                                  size_t count,
                                                                  struct stele_partition_results **out_outcomes);

/* Transactions. They need feature level 6; below it, calls fail with code 35.
 *
 * A transactor owns a transactional id. Records of its producers, and the offsets that it sends, are committed together
 * or not at all:
 *
 *     init, then repeatedly: begin, stele_producer_send ..., send_offsets, commit (or abort)
 *
 * A call with `wait_ms` polls for at most that long (-1: request.timeout.ms). Its work continues in later polls, and
 * the same call made again reports how it ended. With wait_ms 0 it does not poll: in a loop of your own, repeat it
 * after each stele_client_poll while it returns STELE_TXN_RETRY or STELE_TXN_UNKNOWN. */

struct stele_transactor;

enum {
    STELE_TXN_DONE = 0,
    /* It has not finished. Make the same call again. Abort can replace a commit until the commit has been sent. */
    STELE_TXN_RETRY = 1,
    /* The transaction is not committed and cannot be: a record or an offset failed, or it timed out (code 120). Call
     * abort; the transactor can then begin another. */
    STELE_TXN_MUST_ABORT = 2,
    /* Another producer has the id. The transaction is not committed, and the transactor can only be freed. */
    STELE_TXN_FENCED = 3,
    /* Only from commit: it may have taken effect. Call commit again to find out; other calls are refused until then. */
    STELE_TXN_UNKNOWN = 4,
    /* From commit, or abort after resume: a commit may have taken effect, and the coordinator can no longer tell,
     * because another producer has taken the id or the id has expired. The transactor can only be freed. */
    STELE_TXN_UNKNOWN_FENCED = 5,
    /* The call changed nothing, and repeating it does not help by itself: it is out of order or has an invalid argument
     * (code 1005), is denied (53), has too long a timeout (50), or the cluster has no transactions (35). */
    STELE_TXN_REFUSED = 6
};

struct stele_txn_result {
    int outcome;     /* STELE_TXN_ */
    int code;        /* as in stele_result; 0 exactly with STELE_TXN_DONE */
    bool is_visible; /* after a commit: read_committed consumers can read all of the transaction */
    char text[512];
};

/** `transactional_id` has 1 to 32767 bytes. Settings: transaction.timeout.ms (60000), counted from a transaction's
 * first record or offset, and request.timeout.ms. Sends nothing yet. NULL on failure, with *result set (it may be
 * NULL). */
STELE_EXPORT struct stele_transactor *stele_transactor_new(struct stele_client *client, const char *transactional_id,
                                                           const struct stele_setting *settings,
                                                           struct stele_result *result);
/** Free its producers first. An open transaction stays open until its timeout, or the next init with its id. NULL is
 * fine. */
STELE_EXPORT void stele_transactor_free(struct stele_transactor *transactor);
/** Like stele_producer_new, for a producer whose records belong to the transactor's transactions. It needs idempotence.
 * `delivered` may be NULL; a delivered record is not committed yet. Send fails with code 48 outside a transaction and
 * once commit or prepare was called, with 120 if the transaction must be aborted, and with 90 if the transactor is
 * fenced. A record that send refuses for good fails the transaction, and so does freeing the producer while it has
 * pending records. Polls.
 *
 * A transactor has one producer for each topic. Another is refused while the first exists, and after that until the end
 * of the transaction in which the first has sent. */
STELE_EXPORT struct stele_producer *stele_transactor_producer_new(
    struct stele_transactor *transactor, const char *topic, const struct stele_setting *settings,
    void (*delivered)(void *arg, const struct stele_delivery *delivery), void *arg, struct stele_result *result);
/** Fences earlier producers with this id, and aborts their open transaction. Call it once, before the first begin. */
STELE_EXPORT struct stele_txn_result stele_transactor_init(struct stele_transactor *transactor, int wait_ms);
/** Sends nothing and does not poll. */
STELE_EXPORT struct stele_txn_result stele_transactor_begin(struct stele_transactor *transactor);
/** Adds offsets of the consumer's group to the transaction: `offsets`, or with NULL the positions of all assigned
 * partitions. Copies them and does not poll; commit waits for them, and fails if the group refuses them. The consumer
 * must belong to the same client and have enable.auto.commit=false.
 *
 * The group checks a subscribed consumer's membership. If the consumer has given up partitions since begin, the
 * transaction must be aborted, because another member reads their records again. To avoid that, send the offsets and
 * commit in the callback for STELE_REBALANCE_REVOKED. */
STELE_EXPORT struct stele_txn_result stele_transactor_send_offsets(struct stele_transactor *transactor,
                                                                   struct stele_group_consumer *consumer,
                                                                   const struct stele_topic_offset *offsets,
                                                                   size_t count);
/** The same for any group, without a check of membership. */
STELE_EXPORT struct stele_txn_result stele_transactor_send_group_offsets(struct stele_transactor *transactor,
                                                                         const char *group_id,
                                                                         const struct stele_topic_offset *offsets,
                                                                         size_t count);

/** Also wait, for at most 5 seconds, until the transaction is visible. It is committed whatever is_visible says. */
enum { STELE_COMMIT_UNTIL_VISIBLE = 1 };

/** Flushes all records and offsets, and commits if none of them has failed. `flags`: STELE_COMMIT_ values added up. A
 * transaction without records and offsets needs no request. */
STELE_EXPORT struct stele_txn_result stele_transactor_commit(struct stele_transactor *transactor, unsigned flags,
                                                             int wait_ms);
/** Records that are not in flight fail with code 1012, and no record can enter a later transaction. It does not
 * move a consumer: see stele_group_consumer_rewind. */
STELE_EXPORT struct stele_txn_result stele_transactor_abort(struct stele_transactor *transactor, int wait_ms);

/** Names one transaction of a transactional id: the epoch changes after each. */
struct stele_txn_identity {
    int64_t producer_id; /* -1: none */
    int32_t producer_epoch;
};

/** The pair of the open transaction, or of the next one. */
STELE_EXPORT struct stele_txn_identity stele_transactor_identity(const struct stele_transactor *transactor);
/** Flushes like commit, and leaves the transaction open for commit or abort only. With STELE_TXN_DONE, *out_identity
 * can be saved for resume; its producer_id is -1 if the transaction is empty. The timeout still applies. */
STELE_EXPORT struct stele_txn_result stele_transactor_prepare(struct stele_transactor *transactor, int wait_ms,
                                                              struct stele_txn_identity *out_identity);
/** In place of init: takes over a prepared transaction, for example after a restart, to commit or abort it. Commit also
 * succeeds if it is committed already and the id has not been used since. Afterwards call init before begin. Sends
 * nothing and does not poll. */
STELE_EXPORT struct stele_txn_result stele_transactor_resume(struct stele_transactor *transactor,
                                                             struct stele_txn_identity identity);
/** Continues every assigned partition at its committed offset, or where auto.offset.reset says if it has none. Call it
 * after an abort. Does not poll. */
STELE_EXPORT struct stele_result stele_group_consumer_rewind(struct stele_group_consumer *consumer);

/* Transaction administration. These follow the rules of the other admin calls. The state of a transactional id is
 * "Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit" or "CompleteAbort". */

struct stele_txn_description {
    const char *transactional_id;
    const char *state;
    int64_t producer_id;
    int32_t producer_epoch;
    int32_t coordinator_id;
    int32_t timeout_ms;
    int64_t open_ms;        /* for how long its transaction has been open or finishing; -1: it is neither */
    size_t partition_count; /* that still need a marker */
    /* Set by stele_txn_describe; otherwise NULL and -1. */
    const struct stele_partition_choice *const *partitions; /* sorted */
    int64_t start_time_ms;
};

struct stele_txn_listings {
    size_t transaction_count;
    const struct stele_txn_description *const *transactions; /* sorted by id */
};

enum { STELE_TXN_WITH_IDLE = 1 };

/** The open and finishing transactions; with STELE_TXN_WITH_IDLE every transactional id. The list is never partial:
 * code 15 if some coordinator is not available in time. */
STELE_EXPORT struct stele_result stele_txn_list(struct stele_client *client, unsigned with,
                                                struct stele_txn_listings **out_transactions);
STELE_EXPORT void stele_txn_listings_free(struct stele_txn_listings *transactions);
/** Code 105: there is no such id. */
STELE_EXPORT struct stele_result stele_txn_describe(struct stele_client *client, const char *transactional_id,
                                                    struct stele_txn_description **out_transaction);
STELE_EXPORT void stele_txn_description_free(struct stele_txn_description *transaction);
/** Fences the id's producer and aborts its open transaction. A commit that is already decided completes. Code 105:
 * there is no such id. */
STELE_EXPORT struct stele_result stele_txn_terminate(struct stele_client *client, const char *transactional_id);

struct stele_producer_description {
    int64_t producer_id;
    int32_t producer_epoch;
    int32_t last_sequence;
    int64_t last_timestamp_ms;
    int32_t coordinator_epoch; /* of its last marker */
    int64_t txn_start_offset;  /* of its open transaction; -1: it has none */
};

struct stele_producer_descriptions {
    size_t producer_count;
    const struct stele_producer_description *const *producers; /* sorted by producer id */
};

/** The idempotent and transactional producers that the leader of a partition knows. */
STELE_EXPORT struct stele_result stele_producers_describe(struct stele_client *client, const char *topic,
                                                          int32_t partition,
                                                          struct stele_producer_descriptions **out_producers);
STELE_EXPORT void stele_producer_descriptions_free(struct stele_producer_descriptions *producers);

enum {
    STELE_BLOCKER_LIVE = 1,      /* its coordinator will end it */
    STELE_BLOCKER_HANGING = 2,   /* no coordinator will: see stele_txn_abort_hanging */
    STELE_BLOCKER_UNVERIFIED = 3 /* its coordinator could not be asked, or the user may not describe its id */
};

/** The oldest open transaction of a partition. read_committed consumers cannot pass its start offset. */
struct stele_txn_blocker {
    const char *topic;
    int32_t partition;
    int64_t start_offset;
    int64_t blocked_ms; /* for how long it has been open */
    int64_t producer_id;
    int32_t producer_epoch;
    const char *transactional_id; /* NULL: not known */
    int status;                   /* STELE_BLOCKER_ */
    const char *reason;           /* why it is hanging or unverified; otherwise "" */
};

struct stele_txn_blockers {
    size_t blocker_count;
    const struct stele_txn_blocker *const *blockers; /* by topic and partition */
    size_t unchecked_count;                          /* nodes that could not be asked, */
    const char *unchecked_reason;                    /* and why, for one of them; otherwise "" */
};

/** The blockers in the partitions of `topics`, which ends with NULL; NULL itself: every topic. A transaction
 * that ends normally during the call is never reported as hanging. It needs Describe on the cluster. */
STELE_EXPORT struct stele_result stele_txn_find_blockers(struct stele_client *client, const char *const *topics,
                                                         struct stele_txn_blockers **out_blockers);
STELE_EXPORT void stele_txn_blockers_free(struct stele_txn_blockers *blockers);
/** Aborts the transaction that starts at `start_offset`, in this partition only. Use it only for a hanging one: it
 * would tear a live one apart. Code 1003: no open transaction starts there. */
STELE_EXPORT struct stele_result stele_txn_abort_hanging(struct stele_client *client, const char *topic,
                                                         int32_t partition, int64_t start_offset);

/* Mirrors copy topics and group offsets from another cluster, with the same offsets (docs/migrate.md). They need
 * feature level 6 (otherwise code 35). These calls follow the rules of the other admin calls. Code 91: there is no such
 * mirror.
 */

struct stele_mirror_open_txn {
    int64_t producer_id, first_offset;
};

struct stele_mirror_partition_status {
    const char *topic;
    int32_t partition;
    int32_t leader_id, leader_epoch;
    /* "copying", "paused", "retrying", "truncating", "promoting", "promoted"; "no-leader" or "no-report" if nothing is
     * known; or one of the stops: "diverged", "source-deleted", "source-recreated", "tombstones-missed", "bad-batch".
     */
    const char *state;
    bool is_stopped;  /* it copies nothing until an operator acts */
    const char *text; /* the cause of the state and the way out; may be "" */
    int64_t high_watermark, end_offset;
    int64_t source_end_offset, contact_age_ms; /* from the source's last response, and its age */
    int64_t lag_records, lag_bytes, lag_ms;    /* lag_bytes is an estimate */
    int64_t diverged_offset;                   /* a truncation gives up the offsets from here to before end_offset */
    int64_t skipped_records;                   /* the source deleted them before this leader could copy them */
    size_t transaction_count;
    const struct stele_mirror_open_txn *const *transactions; /* the source's open ones, which a promotion aborts */
};

struct stele_mirror_topic_status {
    const char *name;
    /* "copying", "truncating", "promoting" or "promoted"; "pending" if it will be copied; "refused" if it will not. */
    const char *state;
    int code; /* 0, or why it is not copied, or why an action was refused for it */
    const char *text;
    int32_t partition_count;
    size_t ignored_config_count;
    const char *const *ignored_configs; /* set at the source and not copied */
    int32_t replication_factor;         /* that it has here, or will get; 0: not known */
};

/** An item of a mirror's patterns that matches nothing at the source. The items of a pattern are its alternatives
 * outside all parentheses, so "orders|clicks-.*" has two. */
struct stele_mirror_unmatched {
    const char *setting; /* "topics", "groups", "exclude.topics" or "exclude.groups" */
    const char *text;    /* as in the pattern; a name is without its backslashes */
    bool is_name;        /* it has no wildcard */
};

struct stele_mirror_description {
    const char *name;
    const char *bootstrap, *topic_pattern, *group_pattern, *client_config; /* as in stele_mirror_create */
    bool copies_acls, is_paused;
    int64_t bytes_per_s;
    int32_t replication_factor;
    const char *source_cluster_id;
    int poll_code; /* of the last read of the source's topics, configs, group offsets and ACLs */
    const char *poll_text;
    int64_t poll_age_ms;                   /* since the last one without an error */
    bool is_promoted;                      /* as a whole, so it copies no new topic */
    int32_t groups_copied, groups_skipped; /* a skipped group has moved to this cluster */
    size_t topic_count, partition_count;
    const struct stele_mirror_topic_status *const *topics;         /* sorted */
    const struct stele_mirror_partition_status *const *partitions; /* sorted; only with STELE_MIRROR_WITH_PARTITIONS */
    const char *excluded_topic_pattern, *excluded_group_pattern;
    size_t unmatched_count, refused_group_count;
    const struct stele_mirror_unmatched *const *unmatched;
    /* At most 20 groups whose offsets are not copied, because their ids are not 1 to 255 bytes of UTF-8. Each is
     * written as a pattern for exclude.groups. */
    const char *const *refused_groups;
    int32_t hidden_count; /* topics that are left out, because the user may not describe them */
};

struct stele_mirror_descriptions {
    size_t mirror_count;
    const struct stele_mirror_description *const *mirrors; /* sorted */
};

enum { STELE_MIRROR_WITH_PARTITIONS = 1 };

/** Describes the mirror `name`, or with NULL every mirror. STELE_MIRROR_WITH_PARTITIONS asks every node, and lists
 * every partition of every mirrored topic, also those for which no leader reports. */
STELE_EXPORT struct stele_result stele_mirror_describe(struct stele_client *client, const char *name, unsigned with,
                                                       struct stele_mirror_descriptions **out_mirrors);
STELE_EXPORT void stele_mirror_descriptions_free(struct stele_mirror_descriptions *mirrors);

struct stele_mirror_difference {
    /* "records", "behind" (the copy has not reached the source's end), "log-start", "topic", "config", "group", "acl",
     * "group-config", "item" (of a list, which matches nothing), or "unchecked" (a side could not be read). */
    const char *kind;
    const char *topic;
    int32_t partition;
    int64_t offset;
    const char *group_id; /* NULL, unless it concerns a group */
    const char *text;
    /* By which stele_mirror_promote accepts it, such as "group:billing". Several may share one. "": it has none. */
    const char *name;
    bool is_accepted;
};

/** What a change concerns. Unlike other objects it is also set after a refusal, to show the cause. It is NULL if no
 * node responded. */
struct stele_mirror_outcome {
    const char *source_cluster_id;
    size_t topic_count, partition_count, warning_count;
    const struct stele_mirror_topic_status *const *topics;         /* sorted */
    const struct stele_mirror_partition_status *const *partitions; /* sorted; as they were before the change */
    const char *const *warnings;
    /* Of create and alter, as in stele_mirror_description. The warnings name them too. */
    size_t unmatched_count, refused_group_count;
    const struct stele_mirror_unmatched *const *unmatched;
    const char *const *refused_groups;
    /* Of a promotion or a failover. Not compared: it was refused before that, the topics were promoted already, or the
     * controller runs a release before 0.6. */
    bool is_compared;
    size_t difference_count;
    const struct stele_mirror_difference *const *differences;
};

enum {
    STELE_MIRROR_DRY_RUN = 1, /* check and report, but change nothing */
    /* For create: also mirror the existing topics that share their origin with the source's. That closes them for
     * writes and truncates nothing: partitions with more than the source stop as "diverged". A dry run lists those. The
     * call can be repeated: it replaces the settings of an existing mirror of that name. */
    STELE_MIRROR_FAIL_BACK = 2
};

/** Settings: bootstrap.servers (required: the source's Kafka listeners), topics (required: a regular expression for
 * whole names), groups (.*; "": none), client.config ("": none; the name of a properties file in every node's
 * mirror.config.dir, whose bootstrap.servers must list the mirror's), copy.acls (false), throttle.bytes (0: no limit;
 * per second and node), paused (false), replication.factor (0: the source's, but at most the number of nodes),
 * exclude.topics and exclude.groups ("": none; regular expressions; they need feature level 7, otherwise code 35).
 * `flags`: STELE_MIRROR_ values added up. `out_outcome` may be NULL. Code 92: the mirror exists. */
STELE_EXPORT struct stele_result stele_mirror_create(struct stele_client *client, const char *name,
                                                     const struct stele_setting *settings, unsigned flags,
                                                     struct stele_mirror_outcome **out_outcome);
/** Replaces the given settings, and keeps the others. */
STELE_EXPORT struct stele_result stele_mirror_alter(struct stele_client *client, const char *name,
                                                    const struct stele_setting *settings, unsigned flags,
                                                    struct stele_mirror_outcome **out_outcome);
/** Refused while the mirror has topics that are not promoted. It deletes no topic. */
STELE_EXPORT struct stele_result stele_mirror_delete(struct stele_client *client, const char *name);

enum {
    STELE_MIRROR_DO_PROMOTE = 1,    /* opens topics for writes; refused while the source grows or the copy differs */
    STELE_MIRROR_DO_FAILOVER = 2,   /* the same without the source; what was not copied is missing */
    STELE_MIRROR_DO_ACCEPT_GAPS = 3 /* partitions that may have missed tombstones continue */
};

/** Starts an action for all of `topics`, or for none. `topics` ends with NULL; NULL itself: all to which it applies.
 * stele_mirror_describe shows when it has finished. */
STELE_EXPORT struct stele_result stele_mirror_act(struct stele_client *client, const char *name, int action,
                                                  const char *const *topics, unsigned flags,
                                                  struct stele_mirror_outcome **out_outcome);
/** STELE_MIRROR_DO_PROMOTE, despite the differences whose names are in `accepted`, which ends with NULL or is NULL.
 * "KIND:*" accepts all of a kind. Code 44: the outcome lists other differences, or the source grows or the copy lags.
 */
STELE_EXPORT struct stele_result stele_mirror_promote(struct stele_client *client, const char *name,
                                                      const char *const *topics, const char *const *accepted,
                                                      unsigned flags, struct stele_mirror_outcome **out_outcome);
/** Makes the diverged partitions of `topics` (as in stele_mirror_act) give up the records that the source lacks. Call
 * it with STELE_MIRROR_DRY_RUN first, and pass that outcome as `confirmed`. If the truncation would give up an offset
 * that `confirmed` does not list, nothing is changed, and the code is 44. NULL lists none. A dry run ignores
 * `confirmed`. */
STELE_EXPORT struct stele_result stele_mirror_truncate(struct stele_client *client, const char *name,
                                                       const char *const *topics,
                                                       const struct stele_mirror_outcome *confirmed, unsigned flags,
                                                       struct stele_mirror_outcome **out_outcome);
STELE_EXPORT void stele_mirror_outcome_free(struct stele_mirror_outcome *outcome);

struct stele_mirror_verdict {
    int64_t topic_count, partition_count, batch_count, bytes, group_offset_count; /* that were compared */
    int64_t compacted_records; /* only one side has them, and compaction explains it */
    int64_t expired_offsets;   /* not compared, because they are below one side's log start */
    int64_t newer_offsets;     /* not compared, because the source got them during the call */
    int64_t moved_offsets;     /* group offsets that are ahead, because the group continues in this cluster */
    size_t difference_count;   /* 0: the two sides agree */
    const struct stele_mirror_difference *const *differences; /* of a partition's records only the first */
    /* What is not compared and is no difference: the mirror's definition leaves it out, or retention has deleted it. */
    size_t omission_count;
    const struct stele_mirror_difference *const *omissions;
    size_t accepted_count; /* of the differences */
};

/** Compares `topics` (as in stele_mirror_act) with the source in both directions: their records, configs and group
 * offsets, the ACLs if the mirror copies them, and with NULL the lists of topics. It waits at most wait_ms for the
 * records that the source had at the start of the call, and again for the rest. It reads every batch of both sides, and
 * keeps at most about 200 MiB. Each request has its own request.timeout.ms. `on_progress` may be NULL; it sees the
 * counts so far, and must not use the client. Differences are no error of the call. */
STELE_EXPORT struct stele_result
stele_mirror_verify(struct stele_client *client, const char *name, const char *const *topics, int wait_ms,
                    void (*on_progress)(void *arg, const struct stele_mirror_verdict *so_far), void *arg,
                    struct stele_mirror_verdict **out_verdict);
/** The same, and marks the differences whose names are in `accepted`, as for stele_mirror_promote. */
STELE_EXPORT struct stele_result
stele_mirror_verify_accepting(struct stele_client *client, const char *name, const char *const *topics,
                              const char *const *accepted, int wait_ms,
                              void (*on_progress)(void *arg, const struct stele_mirror_verdict *so_far), void *arg,
                              struct stele_mirror_verdict **out_verdict);
STELE_EXPORT void stele_mirror_verdict_free(struct stele_mirror_verdict *verdict);

/* SASL users. Changes need feature level 5 (otherwise code 35). The library computes a salted hash of the password and
 * sends only that. A connection of a user is closed at its next request after its password is replaced or deleted. */

struct stele_credential_info {
    const char *user;
    const char *mechanism; /* "SCRAM-SHA-256" or "SCRAM-SHA-512" */
    int32_t iterations;
    bool is_from_file; /* it is in the responding node's sasl.credentials.file, and these calls cannot change it */
};

struct stele_users {
    size_t credential_count;
    const struct stele_credential_info *const *credentials; /* sorted by user */
};

/** `user` has 1 to 255 bytes and `password` 1 to 1024. `mechanism` is "SCRAM-SHA-256", "SCRAM-SHA-512", or NULL for
 * both; PLAIN works with either. `iterations` is 4096 to 16384, or 0 for 4096. Code 92: the user exists. */
STELE_EXPORT struct stele_result stele_user_create(struct stele_client *client, const char *user, const char *password,
                                                   const char *mechanism, int32_t iterations);
/** The same for an existing user (otherwise code 91). It replaces the credentials of all mechanisms. */
STELE_EXPORT struct stele_result stele_user_set_password(struct stele_client *client, const char *user,
                                                         const char *password, const char *mechanism,
                                                         int32_t iterations);
/** Code 91: there is no such user. */
STELE_EXPORT struct stele_result stele_user_delete(struct stele_client *client, const char *user);
STELE_EXPORT struct stele_result stele_user_list(struct stele_client *client, struct stele_users **out_users);
STELE_EXPORT void stele_users_free(struct stele_users *users);

/** How a node would treat a login with an OAuth token. */
struct stele_token_description {
    bool is_valid;
    const char *reason;   /* why it is refused; "" for a valid token */
    const char *listener; /* whose settings decided */
    /* The rest is for a valid token; otherwise "", none or -1. */
    const char *principal; /* such as "User:alice" */
    size_t group_count;
    const char *const *groups; /* such as "Group:ops" */
    const char *key_id;
    int64_t expiry_ms;
    int64_t session_lifetime_ms; /* of a login now */
};

/** A refused token is no error. `listener` may be NULL for the connection's own, or else the first that
 * offers OAUTHBEARER. It needs Describe on the cluster. Code 33: the listener does not offer OAUTHBEARER. */
STELE_EXPORT struct stele_result stele_user_check_token(struct stele_client *client, const char *token,
                                                        const char *listener,
                                                        struct stele_token_description **out_description);
STELE_EXPORT void stele_token_description_free(struct stele_token_description *token);

#ifdef __cplusplus
}
#endif

#endif
