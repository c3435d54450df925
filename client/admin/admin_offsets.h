/* An offset lookup that the command line needs beyond the public calls. */
#ifndef STELE_CLIENT_ADMIN_OFFSETS_H
#define STELE_CLIENT_ADMIN_OFFSETS_H

#include "client/stele.h"

/** stele_topic_offsets with the high watermarks, whatever the client's isolation level. */
struct stele_result stele_client__high_watermarks(struct stele_client *client, const char *topic,
                                                  struct stele_offsets **out_offsets);

#endif
