/* Kafka's ConsumerProtocol: what the members of a classic group of the protocol type "consumer" send each other.
 *
 * subscription  version i16, [topic], user data, owned [topic, [partition i32]] (1+), generation i32 (2+), rack? (3+)
 * assignment    version i16, [topic, [partition i32]], user data
 *
 * Arrays and user data have an i32 length and strings an i16; -1 is null. A later version only appends fields. Some
 * clients stop before the last field of the version that they name, so fields at the end may be missing. */
#ifndef STELE_COORDINATOR_CONSUMER_PROTOCOL_H
#define STELE_COORDINATOR_CONSUMER_PROTOCOL_H

#include "base/cursor.h"
#include "proto/kafka/kafka_codec.h"

#define STELE_CONSUMER_PROTOCOL_TYPE "consumer"

enum { STELE_CONSUMER_PROTOCOL_VERSION = 3, STELE_TOPIC_ENTRY_NAME_BYTES = 250 };

/** An array of topics, in the bytes that it was read from. If it is not valid, it is empty. */
struct stele_topic_list {
    bool is_valid, has_partitions;
    size_t topic_count, partition_count; /* with repeated ones */
    struct stele_reader reader;
};

struct stele_topic_entry {
    char name[STELE_TOPIC_ENTRY_NAME_BYTES];
    const uint8_t *partitions; /* big-endian i32 */
    size_t partition_count;
};

struct stele_classic_subscription {
    int16_t version;
    struct stele_topic_list topics, owned;
    int32_t generation; /* of `owned`; -1: not known */
    struct kafka_bytes rack;
};

struct stele_classic_assignment {
    struct stele_topic_list topics;
    bool has_user_data;
};

/* The results point into `bytes`. False: they are malformed, but `topics` may still be valid. */

bool stele_classic_subscription_read(struct kafka_bytes bytes, struct stele_classic_subscription *out_subscription);
/** No bytes at all are an assignment of nothing. */
bool stele_classic_assignment_read(struct kafka_bytes bytes, struct stele_classic_assignment *out_assignment);

/** Takes the next topic from the list, and skips names that no topic can have. False: there is none left. */
bool stele_topic_list_next(struct stele_topic_list *list, struct stele_topic_entry *out_entry);

/* Writing an assignment without user data: the head, each topic followed by its partitions as i32, and the tail. */

enum { STELE_ASSIGNMENT_BYTES = 10, STELE_ASSIGNMENT_TOPIC_BYTES = 6 /* besides its name and partitions */ };

/** `version` is that of the member's subscription. */
void stele_classic_assignment_begin(struct stele_writer *writer, int16_t version, size_t topic_count);
void stele_classic_assignment_topic(struct stele_writer *writer, const char *name, size_t partition_count);
void stele_classic_assignment_end(struct stele_writer *writer);

#endif
