/* For the dry runs of the command line. */
#ifndef STELE_CLIENT_ADMIN_ADMIN_TOPIC_CHECK_H
#define STELE_CLIENT_ADMIN_ADMIN_TOPIC_CHECK_H

#include "client/stele.h"

/** Like stele_topic_create_replicated. With `is_check`, the controller only validates the request. */
struct stele_result stele_topic__create(struct stele_client *client, const char *topic, int32_t partitions,
                                        int32_t replicas, const struct stele_setting *settings, bool is_check);

#endif
