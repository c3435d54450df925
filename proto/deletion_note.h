/* The message of a successful DeleteTopic response says what the backup has of the topic. It is empty if the node has
 * nothing to say, as before release 0.8. */
#ifndef STELE_PROTO_DELETION_NOTE_H
#define STELE_PROTO_DELETION_NOTE_H

/** If the backup has the topic, the message begins with this, a number (-1: not known) and a blank. Any other text
 * says why the backup may lack records. */
#define STELE_DELETION_NOTE_PREFIX "unsaved_offsets="

enum { STELE_DELETION_NOTE_BYTES = 400 };

/** Values of the request's timeout_ms. */
enum {
    STELE_DELETION_TIMEOUT_MS = 15000, /* limits the wait for an upload if the request has no timeout */
    STELE_DELETION_NO_WAIT = -2,       /* it has none, and the node does not wait for an upload */
};

#endif
