/* What `stele consume` needs of a share consumer besides the public calls. */
#ifndef STELE_CLIENT_SHARE_SHARE_WORKER_H
#define STELE_CLIENT_SHARE_SHARE_WORKER_H

#include "client/stele.h"

struct stele_share_lock {
    bool is_held;    /* false: its session has ended or its time is up, and the rest is zero */
    bool has_pauses; /* its node observes the delay of a release */
    int32_t lock_ms; /* for how long the last renewal lasts */
};

/** What is known of the lock of a record that was returned and not acknowledged. */
struct stele_share_lock stele_share__lock_of(const struct stele_share_consumer *consumer,
                                             const struct stele_share_record *record);
/** Call right before stele_share_consumer_close. The node then takes back the records that were returned and not
 * acknowledged like those that were fetched ahead: their delivery does not count. */
void stele_share__forget_held(struct stele_share_consumer *consumer);

#endif
