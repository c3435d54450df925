/* The syntax of SCRAM messages: attributes such as "r=abc", separated by commas. Internal to the two sides of SASL. */
#ifndef STELE_PROTO_SCRAM_TEXT_H
#define STELE_PROTO_SCRAM_TEXT_H

#include "proto/sasl.h"

enum { STELE_SCRAM_NONCE_BYTES_MAX = 256 }; /* of one side */

struct stele_scram_text {
    const char *at;
    size_t count;
};

/** RFC 5802's AuthMessage: the first three messages, which both sides sign. */
struct stele_scram_transcript {
    size_t count;
    char bytes[3 * (STELE_SASL_TOKEN_BYTES_MAX + 1)];
};

/** False: the bytes are empty, longer than a token may be, or contain a NUL. */
bool stele_scram__open(const void *bytes, size_t count, struct stele_scram_text *out_text);
/** Takes everything up to the next comma, and that comma, off the front of `rest`. */
struct stele_scram_text stele_scram__field(struct stele_scram_text *rest);
/** The same for an attribute. False: the next field is not `name`= with a value. */
bool stele_scram__attribute(struct stele_scram_text *rest, char name, struct stele_scram_text *out_value);
bool stele_scram__is(struct stele_scram_text text, const char *expected);
/** Whether the text has only the printable ASCII characters that a nonce may have. */
bool stele_scram__is_nonce(struct stele_scram_text text);
/** Decodes padded base64. Returns the number of bytes; 0: it is empty, malformed, or longer than `capacity`. */
size_t stele_scram__decode(struct stele_scram_text text, uint8_t *out_bytes, size_t capacity);

/* The caller's limits must make these fit. */
void stele_scram__put(struct stele_sasl_token *token, const void *bytes, size_t count);
void stele_scram__put_text(struct stele_sasl_token *token, const char *text);
void stele_scram__put_base64(struct stele_sasl_token *token, const void *bytes, size_t count);
/** Appends a message, after a comma unless it is the first. Returns the copy. */
struct stele_scram_text stele_scram__record(struct stele_scram_transcript *transcript, const char *bytes, size_t count);

/** XORs `inout_key` with the ClientSignature, which turns a ClientKey into a ClientProof and back, and computes the
 * ServerSignature. False: the crypto library failed. */
STELE_MUST_CHECK bool stele_scram__sign(const struct stele_crypto *crypto, const struct stele_verifier *verifier,
                                        const struct stele_scram_transcript *transcript, uint8_t *inout_key,
                                        uint8_t *out_server_signature);

#endif
