/* A Kafka consumer cannot report a CRC mismatch. It can only fetch the same offset again, so a repeated fetch stands in
 * for the report. A connection keeps hashes of its recent fetches in a small table: a collision may forget one, or
 * have a valid batch verified. */
#ifndef STELE_NODE_KAFKA_KAFKA_REFETCH_H
#define STELE_NODE_KAFKA_KAFKA_REFETCH_H

#include "node/net/session.h"

/** Records were sent for this partition and offset. Does nothing without memory. */
void stele_kafka_refetch_note(struct stele_session *session, const struct stele_fetch_partition *partition);
/** Whether records were sent for this partition and offset on this connection recently. */
bool stele_kafka_is_refetch(const struct stele_session *session, const struct stele_fetch_partition *partition);

#endif
