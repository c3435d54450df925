/* For the command line; not exported. */
#ifndef STELE_CLIENT_ADMIN_TOPIC_DELETION_H
#define STELE_CLIENT_ADMIN_TOPIC_DELETION_H

#include "client/stele.h"

/** What the backup has of a deleted topic. All zero if the node says nothing, as before release 0.8. */
struct stele_deletion_note {
    bool is_in_backup;
    int64_t unsaved_offsets; /* -1: not known */
    char reason[400];        /* why the backup may lack records */
};

/** stele_topic_delete, which also returns the node's note if it succeeds. */
struct stele_result stele_client__delete_topic(struct stele_client *client, const char *topic,
                                               struct stele_deletion_note *out_note);

#endif
