/* Which dynamic configs of Stele can go back to Kafka. Kafka does not start with a topic config that is out of its
 * bounds. After one such broker config it drops all of them, and with them the cluster's retention. */
#ifndef STELE_TAKEOVER_KAFKA_CONFIGS_H
#define STELE_TAKEOVER_KAFKA_CONFIGS_H

#include "takeover/kafka_record.h"

/** Why a Kafka at that metadata.version would not apply a config of a topic or broker as Stele does; NULL if it would.
 * `before` is the value that Kafka had at the takeover, or NULL. */
const char *stele_kafka_config_problem(struct stele_takeover *run, int32_t version, const struct kraft_record *config,
                                       const char *before);

#endif
