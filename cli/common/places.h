/* Turns a place (an offset, a time, the beginning or the end) into offsets of a topic's partitions. The calls poll. */
#ifndef STELE_CLI_PLACES_H
#define STELE_CLI_PLACES_H

#include "cli/common/cmd.h"
#include "client/stele.h"

struct stele_places_topic {
    char id[32]; /* changes when the topic is deleted and created again */
    int32_t partitions;
};

/** Code 3: there is no such topic. Needs no partition leader. */
struct stele_result stele_places_topic(struct stele_client *client, const char *topic,
                                       struct stele_places_topic *out_topic);
/** A time after the last record gives the end. An offset is returned as it is. */
struct stele_result stele_places_one(struct stele_client *client, const char *topic, int32_t partition,
                                     const struct stele_cli_place *place, int64_t *out_offset);
/** The same for partitions 0 to count - 1, with a few requests in all. Fails if any of them fails. */
struct stele_result stele_places_all(struct stele_client *client, const char *topic, int32_t count,
                                     const struct stele_cli_place *place, int64_t *out_offsets);

#endif
