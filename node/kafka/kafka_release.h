/* The Kafka release that a node reports to tools which choose their features by it (docs/tools.md). Nothing in Stele
 * depends on it. */
#ifndef STELE_NODE_KAFKA_KAFKA_RELEASE_H
#define STELE_NODE_KAFKA_KAFKA_RELEASE_H

/* Kafbat UI takes a level that its table lacks for no version at all, and 1.3 knows those up to 26. */
enum { KAFKA_METADATA_VERSION = 25 };
#define KAFKA_METADATA_VERSION_NAME "4.0-IV3"

#endif
