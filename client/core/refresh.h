/* Keeps what a producer or consumer knows of its topic up to date: every metadata.max.age.ms, and soon after an error
 * that says that something changed. In a cluster the nodes are asked by turns then: the one that was asked last may be
 * cut off from the others, and know of no change. So it may tell of the topic that was there before, under the same
 * name: another one than is known counts when two nodes in a row tell of it.
 *
 * A frozen leader causes no error. While a connection of the owner is stalled, the nodes are therefore asked several
 * times a second. The owner still moves only when the metadata names a new leader, so a slow leader keeps its clients.
 *
 * One request serves all topics of the owner. After an error of one topic, it names only that topic. */
#ifndef STELE_CLIENT_REFRESH_H
#define STELE_CLIENT_REFRESH_H

#include "client/core/nodes.h"

/** The owner sets `name`, `leaders` and `changed`, and zeroes the rest. */
struct stele_refresh_topic {
    struct stele_list link;
    const char *name;              /* borrowed */
    struct stele_leaders *leaders; /* borrowed, and kept up to date */
    /* Called when `leaders` has been updated. After an error the topic is requested again. */
    enum stele_err (*changed)(struct stele_refresh_topic *topic);
    struct stele_uuid other_id;
    enum stele_err last_err; /* of the last request that named it */
    int64_t missing_ms;      /* of the first of those below */
    int32_t missing_count;   /* responses in a row that did not know the topic */
    bool is_other_told;      /* the last response had `other_id` instead of the known id */
    bool is_stale;           /* the next request names it */
    bool is_requested;       /* the pending request does */
};

struct stele_refresh {
    struct stele_client *client;
    struct stele_list topics;
    size_t topic_count;
    int64_t partition_count; /* of all topics */
    int64_t all_ms;          /* from then on a request names all topics */
    int64_t age_ms, next_ms, asked_ms;
    struct stele_client_node *node; /* that is asked */
    struct stele_call call;
    bool is_asking, is_asking_all, is_urgent;
    bool creates_topics; /* the owner's: a request that names a topic without known partitions may create topics */
    struct stele_backoff backoff;
    int32_t timeouts;                           /* of urgent requests, in a row */
    const struct stele_client_node *other_from; /* sent an `other_id`; NULL: none, or the next node was silent */
    struct stele_refresh_topic only;            /* of stele_refresh__init, which also uses `changed` */
    /* The topic as it is now, its leaders taken; called from poll. Errors: NO_MEMORY, then it is called again. */
    enum stele_err (*changed)(struct stele_refresh *refresh, const struct stele_uuid *topic_id, int32_t partitions);
    /* The earliest stele_link_stall_ms of the owner's connections that this topic waits for. */
    int64_t (*stall_ms)(const struct stele_refresh *refresh, int64_t now_ms);
};

/** For a topic that was just asked for. */
void stele_refresh__init(struct stele_refresh *refresh, struct stele_leaders *leaders,
                         const struct stele_settings *settings, const char *topic);
/** For any number of topics; it has none yet. */
void stele_refresh__init_empty(struct stele_refresh *refresh, struct stele_client *client,
                               const struct stele_settings *settings);
/** If the topic's leaders are not known, the next tick requests them. */
void stele_refresh__add(struct stele_refresh *refresh, struct stele_refresh_topic *topic);
/** Not from `changed`. */
void stele_refresh__remove(struct stele_refresh *refresh, struct stele_refresh_topic *topic);
/** Like stele_refresh__note, for an error that concerns no other topic. */
void stele_refresh__note_topic(struct stele_refresh *refresh, struct stele_refresh_topic *topic, enum stele_err err);
/** `err` came from the topic's partition, or from the way to it: asks soon when it tells of a change. */
void stele_refresh__note(struct stele_refresh *refresh, enum stele_err err);
void stele_refresh__tick(struct stele_refresh *refresh, int64_t now_ms);
int64_t stele_refresh__deadline(const struct stele_refresh *refresh);
/** Whether enough nodes in a row have denied the topic that a lagging one does not explain it. */
bool stele_refresh__is_topic_missing(const struct stele_refresh_topic *topic);
void stele_refresh__stop(struct stele_refresh *refresh);

#endif
