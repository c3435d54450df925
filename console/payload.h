/* What the pages show of a key, a value or a header that is not text, so that a search finds it. It follows
 * assets/payload.js and assets/protobuf.js. Pure, and linear in the size of the bytes. */
#ifndef STELE_CONSOLE_PAYLOAD_H
#define STELE_CONSOLE_PAYLOAD_H

#include "base/types.h"

#include <stdbool.h>

struct stele_payload_view {
    size_t count;
    char text[64 << 10]; /* not terminated; what does not fit is left out */
};

/** Whether only a schema could tell all that the bytes hold. False for text, for JSON in a schema registry's framing,
 * and for an integer of 4 or 8 bytes. `out_view` gets the integer, the schema id and the Protobuf
 * fields that the bytes can be read as, one a line. `bytes` may be NULL if `count` is 0. */
bool stele_payload_needs_schema(const uint8_t *bytes, size_t count, struct stele_payload_view *out_view);

#endif
