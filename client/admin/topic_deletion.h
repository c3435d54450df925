/* For the command line; not exported. */
#ifndef STELE_CLIENT_ADMIN_TOPIC_DELETION_H
#define STELE_CLIENT_ADMIN_TOPIC_DELETION_H

#include "client/stele.h"
#include "proto/deletion_note.h"

/** stele_topic_delete, which also returns the node's note if it succeeds. */
struct stele_result stele_client__delete_topic(struct stele_client *client, const char *topic,
                                               char out_note[STELE_DELETION_NOTE_BYTES]);

#endif
