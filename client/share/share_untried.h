/* For `stele consume`, which knows when it could not even try a record. */
#ifndef STELE_CLIENT_SHARE_SHARE_UNTRIED_H
#define STELE_CLIENT_SHARE_SHARE_UNTRIED_H

#include "client/stele.h"

/** Call right before stele_share_consumer_close. The node then takes back the records that were returned and not
 * acknowledged like those that were fetched ahead: their delivery does not count. */
void stele_share__forget_held(struct stele_share_consumer *consumer);

#endif
