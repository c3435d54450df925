/* libstele: error codes. tools/generate_codes.py writes this file from base/err.def; do not edit it.
 *
 * Every `code` in the library has one of these values. Those below 1000 have Kafka's names and numbers. Those from 1000
 * up arise in the library. A number never changes its meaning, and a later release may add codes.
 * The comments give each code's general meaning. For one failure, read `text` and `is_retriable` of its result. */
#ifndef STELE_STELE_ERRORS_H
#define STELE_STELE_ERRORS_H

enum stele_code {
    /* no error */
    STELE_ERR_OK = 0,
    /* unexpected server error; see the node's log */
    STELE_ERR_UNKNOWN_SERVER_ERROR = -1,
    /* the offset is out of range */
    STELE_ERR_OFFSET_OUT_OF_RANGE = 1,
    /* a record batch has a CRC mismatch or an invalid size (retriable) */
    STELE_ERR_CORRUPT_MESSAGE = 2,
    /* this node does not hold that topic or partition (retriable) */
    STELE_ERR_UNKNOWN_TOPIC_OR_PARTITION = 3,
    /* the partition has no leader at the moment (retriable) */
    STELE_ERR_LEADER_NOT_AVAILABLE = 5,
    /* this node does not lead the partition (retriable) */
    STELE_ERR_NOT_LEADER_OR_FOLLOWER = 6,
    /* the request timed out (retriable) */
    STELE_ERR_REQUEST_TIMED_OUT = 7,
    /* the node is starting or stopping (retriable) */
    STELE_ERR_BROKER_NOT_AVAILABLE = 8,
    /* the replica is not there to be read from (retriable) */
    STELE_ERR_REPLICA_NOT_AVAILABLE = 9,
    /* a record batch is larger than max.message.bytes */
    STELE_ERR_MESSAGE_TOO_LARGE = 10,
    /* the commit metadata is larger than offset.metadata.max.bytes */
    STELE_ERR_OFFSET_METADATA_TOO_LARGE = 12,
    /* the group coordinator is still loading its groups (retriable) */
    STELE_ERR_COORDINATOR_LOAD_IN_PROGRESS = 14,
    /* the group coordinator is not available (retriable) */
    STELE_ERR_COORDINATOR_NOT_AVAILABLE = 15,
    /* this node is not the coordinator of the group (retriable) */
    STELE_ERR_NOT_COORDINATOR = 16,
    /* invalid topic name */
    STELE_ERR_INVALID_TOPIC_EXCEPTION = 17,
    /* the record batches are larger than segment.bytes */
    STELE_ERR_RECORD_LIST_TOO_LARGE = 18,
    /* the ISR has fewer replicas than min.insync.replicas (retriable) */
    STELE_ERR_NOT_ENOUGH_REPLICAS = 19,
    /* the records were appended, but the ISR has fewer replicas than min.insync.replicas (retriable) */
    STELE_ERR_NOT_ENOUGH_REPLICAS_AFTER_APPEND = 20,
    /* acks must be -1, 0 or 1 */
    STELE_ERR_INVALID_REQUIRED_ACKS = 21,
    /* the group generation is not the current one */
    STELE_ERR_ILLEGAL_GENERATION = 22,
    /* the member's protocol does not match that of the group */
    STELE_ERR_INCONSISTENT_GROUP_PROTOCOL = 23,
    /* the group id is not valid */
    STELE_ERR_INVALID_GROUP_ID = 24,
    /* the coordinator does not know this group member */
    STELE_ERR_UNKNOWN_MEMBER_ID = 25,
    /* the session timeout is outside the range that the node allows */
    STELE_ERR_INVALID_SESSION_TIMEOUT = 26,
    /* the group is rebalancing (retriable) */
    STELE_ERR_REBALANCE_IN_PROGRESS = 27,
    /* the offset commit is too large */
    STELE_ERR_INVALID_COMMIT_OFFSET_SIZE = 28,
    /* no ACL allows this operation on the topic */
    STELE_ERR_TOPIC_AUTHORIZATION_FAILED = 29,
    /* no ACL allows this operation on the group */
    STELE_ERR_GROUP_AUTHORIZATION_FAILED = 30,
    /* no ACL allows this operation on the cluster */
    STELE_ERR_CLUSTER_AUTHORIZATION_FAILED = 31,
    /* a record's timestamp is outside the range that the topic allows */
    STELE_ERR_INVALID_TIMESTAMP = 32,
    /* the SASL mechanism is not enabled on this listener */
    STELE_ERR_UNSUPPORTED_SASL_MECHANISM = 33,
    /* the request is not valid at this point of SASL authentication */
    STELE_ERR_ILLEGAL_SASL_STATE = 34,
    /* unsupported API or format version */
    STELE_ERR_UNSUPPORTED_VERSION = 35,
    /* the topic already exists */
    STELE_ERR_TOPIC_ALREADY_EXISTS = 36,
    /* invalid number of partitions */
    STELE_ERR_INVALID_PARTITIONS = 37,
    /* the replication factor is not legal */
    STELE_ERR_INVALID_REPLICATION_FACTOR = 38,
    /* the assignment of replicas is not legal */
    STELE_ERR_INVALID_REPLICA_ASSIGNMENT = 39,
    /* a setting is unknown or has an invalid value */
    STELE_ERR_INVALID_CONFIG = 40,
    /* this node is not the active controller (retriable) */
    STELE_ERR_NOT_CONTROLLER = 41,
    /* invalid request */
    STELE_ERR_INVALID_REQUEST = 42,
    /* the record format does not support this request */
    STELE_ERR_UNSUPPORTED_FOR_MESSAGE_FORMAT = 43,
    /* the request violates a policy */
    STELE_ERR_POLICY_VIOLATION = 44,
    /* the producer's sequence number does not follow the last one */
    STELE_ERR_OUT_OF_ORDER_SEQUENCE_NUMBER = 45,
    /* the producer epoch is older than the one known */
    STELE_ERR_INVALID_PRODUCER_EPOCH = 47,
    /* the producer is in an invalid transaction state */
    STELE_ERR_INVALID_TXN_STATE = 48,
    /* the transactional id has expired or belongs to another producer id */
    STELE_ERR_INVALID_PRODUCER_ID_MAPPING = 49,
    /* the transaction timeout is outside the range that transaction.max.timeout.ms allows */
    STELE_ERR_INVALID_TRANSACTION_TIMEOUT = 50,
    /* the previous transaction of this transactional id is still finishing (retriable) */
    STELE_ERR_CONCURRENT_TRANSACTIONS = 51,
    /* the marker's coordinator epoch is older than the one known */
    STELE_ERR_TRANSACTION_COORDINATOR_FENCED = 52,
    /* no ACL allows this operation on the transactional id */
    STELE_ERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED = 53,
    /* the node has no authorizer; set authorizer.class.name */
    STELE_ERR_SECURITY_DISABLED = 54,
    /* it was not tried (retriable) */
    STELE_ERR_OPERATION_NOT_ATTEMPTED = 55,
    /* the partition's storage is unusable (retriable) */
    STELE_ERR_KAFKA_STORAGE_ERROR = 56,
    /* the node has no such log directory */
    STELE_ERR_LOG_DIR_NOT_FOUND = 57,
    /* SASL authentication failed */
    STELE_ERR_SASL_AUTHENTICATION_FAILED = 58,
    /* unknown producer id: the log has no state for this producer */
    STELE_ERR_UNKNOWN_PRODUCER_ID = 59,
    /* the group has active members */
    STELE_ERR_NON_EMPTY_GROUP = 68,
    /* the group does not exist */
    STELE_ERR_GROUP_ID_NOT_FOUND = 69,
    /* the fetch session was not found (retriable) */
    STELE_ERR_FETCH_SESSION_ID_NOT_FOUND = 70,
    /* invalid fetch session epoch (retriable) */
    STELE_ERR_INVALID_FETCH_SESSION_EPOCH = 71,
    /* the request carries an older leader epoch */
    STELE_ERR_FENCED_LEADER_EPOCH = 74,
    /* the request carries a newer leader epoch than this node knows (retriable) */
    STELE_ERR_UNKNOWN_LEADER_EPOCH = 75,
    /* the compression codec is not supported */
    STELE_ERR_UNSUPPORTED_COMPRESSION_TYPE = 76,
    /* stale broker epoch: the node has registered again since */
    STELE_ERR_STALE_BROKER_EPOCH = 77,
    /* the leader is new and does not know yet how far the log is committed (retriable) */
    STELE_ERR_OFFSET_NOT_AVAILABLE = 78,
    /* the member must join again with the member id that it was given (retriable) */
    STELE_ERR_MEMBER_ID_REQUIRED = 79,
    /* the preferred leader is not in sync or not there */
    STELE_ERR_PREFERRED_LEADER_NOT_AVAILABLE = 80,
    /* the group has reached its maximum size */
    STELE_ERR_GROUP_MAX_SIZE_REACHED = 81,
    /* another member has taken over this group.instance.id */
    STELE_ERR_FENCED_INSTANCE_ID = 82,
    /* no replica that may lead is there */
    STELE_ERR_ELIGIBLE_LEADERS_NOT_AVAILABLE = 83,
    /* the partition has that leader already */
    STELE_ERR_ELECTION_NOT_NEEDED = 84,
    /* no reassignment is under way */
    STELE_ERR_NO_REASSIGNMENT_IN_PROGRESS = 85,
    /* the group is subscribed to the topic */
    STELE_ERR_GROUP_SUBSCRIBED_TO_TOPIC = 86,
    /* a record or its batch failed validation */
    STELE_ERR_INVALID_RECORD = 87,
    /* an open transaction may replace the committed offset (retriable) */
    STELE_ERR_UNSTABLE_OFFSET_COMMIT = 88,
    /* a quota or the memory limit is exceeded (retriable) */
    STELE_ERR_THROTTLING_QUOTA_EXCEEDED = 89,
    /* a newer producer has this transactional id, or the transaction timed out */
    STELE_ERR_PRODUCER_FENCED = 90,
    /* the user or credential does not exist */
    STELE_ERR_RESOURCE_NOT_FOUND = 91,
    /* the request names the same resource twice */
    STELE_ERR_DUPLICATE_RESOURCE = 92,
    /* the credential does not meet the requirements */
    STELE_ERR_UNACCEPTABLE_CREDENTIAL = 93,
    /* the update is based on a stale version or partition epoch */
    STELE_ERR_INVALID_UPDATE_VERSION = 95,
    /* the feature level update failed */
    STELE_ERR_FEATURE_UPDATE_FAILED = 96,
    /* the snapshot was not found (retriable) */
    STELE_ERR_SNAPSHOT_NOT_FOUND = 98,
    /* the position is outside the snapshot */
    STELE_ERR_POSITION_OUT_OF_RANGE = 99,
    /* this node does not know that topic id (retriable) */
    STELE_ERR_UNKNOWN_TOPIC_ID = 100,
    /* another live node has that id */
    STELE_ERR_DUPLICATE_BROKER_REGISTRATION = 101,
    /* no node with that id is registered (retriable) */
    STELE_ERR_BROKER_ID_NOT_REGISTERED = 102,
    /* the directory belongs to a topic with another id */
    STELE_ERR_INCONSISTENT_TOPIC_ID = 103,
    /* the node belongs to another cluster */
    STELE_ERR_INCONSISTENT_CLUSTER_ID = 104,
    /* the transactional id does not exist */
    STELE_ERR_TRANSACTIONAL_ID_NOT_FOUND = 105,
    /* a replica is not eligible to join the ISR (retriable) */
    STELE_ERR_INELIGIBLE_REPLICA = 107,
    /* the ISR change elected a new leader (retriable) */
    STELE_ERR_NEW_LEADER_ELECTED = 108,
    /* the member epoch is fenced; the member must give up its partitions and rejoin */
    STELE_ERR_FENCED_MEMBER_EPOCH = 110,
    /* another member of the group still uses this group.instance.id */
    STELE_ERR_UNRELEASED_INSTANCE_ID = 111,
    /* the coordinator does not have that assignor */
    STELE_ERR_UNSUPPORTED_ASSIGNOR = 112,
    /* the member epoch is stale */
    STELE_ERR_STALE_MEMBER_EPOCH = 113,
    /* invalid broker registration */
    STELE_ERR_INVALID_REGISTRATION = 119,
    /* the transaction cannot continue and must be aborted */
    STELE_ERR_TRANSACTION_ABORTABLE = 120,
    /* the member does not hold the record; its lock may have expired */
    STELE_ERR_INVALID_RECORD_STATE = 121,
    /* the share session was not found (retriable) */
    STELE_ERR_SHARE_SESSION_NOT_FOUND = 122,
    /* invalid share session epoch (retriable) */
    STELE_ERR_INVALID_SHARE_SESSION_EPOCH = 123,
    /* the request is for another voter id or directory id */
    STELE_ERR_INVALID_VOTER_KEY = 125,
    /* the node is already a voter */
    STELE_ERR_DUPLICATE_VOTER = 126,
    /* the node is not a voter */
    STELE_ERR_VOTER_NOT_FOUND = 127,
    /* the regular expression is not valid */
    STELE_ERR_INVALID_REGULAR_EXPRESSION = 128,
    /* the node has no room for another share session (retriable) */
    STELE_ERR_SHARE_SESSION_LIMIT_REACHED = 133,
    /* I/O error */
    STELE_ERR_IO = 1000,
    /* the disk is full or its reserve is reached (retriable) */
    STELE_ERR_NO_SPACE = 1001,
    /* memory ran out or its limit is reached (retriable) */
    STELE_ERR_NO_MEMORY = 1002,
    /* not found */
    STELE_ERR_NOT_FOUND = 1003,
    /* already exists */
    STELE_ERR_EXISTS = 1004,
    /* invalid argument */
    STELE_ERR_INVALID_ARGUMENT = 1005,
    /* the stored data is corrupt */
    STELE_ERR_CORRUPT = 1006,
    /* the received data is malformed */
    STELE_ERR_MALFORMED = 1007,
    /* locked by another process */
    STELE_ERR_LOCKED = 1008,
    /* the directory was written by another program */
    STELE_ERR_FOREIGN = 1009,
    /* end of data */
    STELE_ERR_END = 1010,
    /* the connection or object is closed (retriable) */
    STELE_ERR_CLOSED = 1011,
    /* the operation was cancelled (retriable) */
    STELE_ERR_CANCELLED = 1012,
    /* the size limit is exceeded */
    STELE_ERR_TOO_LARGE = 1013,
    /* it is offline after a failure of its disk */
    STELE_ERR_OFFLINE = 1014,
    /* no connection could be made (retriable) */
    STELE_ERR_UNREACHABLE = 1015,
    /* the offset is in a corrupt range of the log */
    STELE_ERR_DAMAGED_RANGE = 1016,
    /* the TLS handshake failed */
    STELE_ERR_TLS_FAILED = 1017
};

#endif
