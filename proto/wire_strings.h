/* protobuf-c returns strings without their length, so "keep\0other" would be taken for "keep". Only the encoded message
 * shows the difference. */
#ifndef STELE_PROTO_WIRE_STRINGS_H
#define STELE_PROTO_WIRE_STRINGS_H

#include "base/err.h"

#include <protobuf-c/protobuf-c.h>

/** Checks every string field of an encoded message and of the messages nested in it. Unknown fields are skipped.
 * Allocates nothing, and recurses no deeper than the schema nests.
 * Errors: INVALID_REQUEST (a string contains a NUL byte), MALFORMED. */
STELE_MUST_CHECK enum stele_err stele_wire_check_strings(const ProtobufCMessageDescriptor *descriptor,
                                                         const uint8_t *bytes, size_t count);

#endif
