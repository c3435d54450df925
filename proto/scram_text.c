#include "proto/scram_text.h"

#include "base/check.h"

#include <string.h>

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

bool stele_scram__open(const void *bytes, size_t count, struct stele_scram_text *out_text)
{
    *out_text = (struct stele_scram_text){bytes, count};
    return count > 0 && count <= STELE_SASL_TOKEN_BYTES_MAX && memchr(bytes, 0, count) == NULL;
}

struct stele_scram_text stele_scram__field(struct stele_scram_text *rest)
{
    const char *comma = memchr(rest->at, ',', rest->count);
    struct stele_scram_text field = {rest->at, comma != NULL ? (size_t)(comma - rest->at) : rest->count};
    const size_t taken = field.count + (comma != NULL);
    rest->at += taken;
    rest->count -= taken;
    return field;
}

bool stele_scram__attribute(struct stele_scram_text *rest, char name, struct stele_scram_text *out_value)
{
    struct stele_scram_text field = stele_scram__field(rest);
    if (field.count < 3 || field.at[0] != name || field.at[1] != '=')
        return false;
    *out_value = (struct stele_scram_text){field.at + 2, field.count - 2};
    return true;
}

bool stele_scram__is(struct stele_scram_text text, const char *expected)
{
    return text.count == strlen(expected) && memcmp(text.at, expected, text.count) == 0;
}

bool stele_scram__is_nonce(struct stele_scram_text text)
{
    for (size_t i = 0; i < text.count; i++) {
        if ((uint8_t)text.at[i] <= ' ' || (uint8_t)text.at[i] > '~')
            return false;
    }
    return true;
}

size_t stele_scram__decode(struct stele_scram_text text, uint8_t *out_bytes, size_t capacity)
{
    size_t length = text.count, count = 0;
    unsigned bits = 0, bit_count = 0;
    if (length % 4 != 0)
        return 0;
    while (length > 0 && text.count - length < 2 && text.at[length - 1] == '=')
        length--;
    if (length * 3 / 4 > capacity)
        return 0;
    for (size_t i = 0; i < length; i++) {
        const char *digit = memchr(digits, text.at[i], sizeof(digits) - 1);
        if (digit == NULL)
            return 0;
        bits = bits << 6 | (unsigned)(digit - digits);
        bit_count += 6;
        if (bit_count >= 8) {
            bit_count -= 8;
            out_bytes[count++] = (uint8_t)(bits >> bit_count);
            bits &= (1u << bit_count) - 1;
        }
    }
    return bits == 0 ? count : 0;
}

void stele_scram__put(struct stele_sasl_token *token, const void *bytes, size_t count)
{
    STELE_ASSERT(count <= sizeof(token->bytes) - token->count);
    memcpy(token->bytes + token->count, bytes, count);
    token->count += count;
}

void stele_scram__put_text(struct stele_sasl_token *token, const char *text)
{
    stele_scram__put(token, text, strlen(text));
}

void stele_scram__put_base64(struct stele_sasl_token *token, const void *bytes, size_t count)
{
    for (size_t i = 0; i < count; i += 3) {
        uint8_t in[3] = {0};
        const size_t taken = stele_min_size(count - i, 3);
        memcpy(in, (const uint8_t *)bytes + i, taken);
        const unsigned bits = (unsigned)in[0] << 16 | (unsigned)in[1] << 8 | in[2];
        for (size_t j = 0; j < 4; j++)
            stele_scram__put(token, j <= taken ? &digits[bits >> (18 - 6 * j) & 63] : "=", 1);
    }
}

struct stele_scram_text stele_scram__record(struct stele_scram_transcript *transcript, const char *bytes, size_t count)
{
    STELE_ASSERT(count < sizeof(transcript->bytes) - transcript->count);
    if (transcript->count > 0)
        transcript->bytes[transcript->count++] = ',';
    struct stele_scram_text copy = {memcpy(transcript->bytes + transcript->count, bytes, count), count};
    transcript->count += count;
    return copy;
}

bool stele_scram__sign(const struct stele_crypto *crypto, const struct stele_verifier *verifier,
                       const struct stele_scram_transcript *transcript, uint8_t *inout_key,
                       uint8_t *out_server_signature)
{
    const enum stele_hash hash = stele_scram_hash(verifier->mechanism);
    const size_t bytes = stele_hash_bytes(hash);
    uint8_t signature[STELE_HASH_BYTES_MAX];
    bool is_ok =
        crypto->hmac(hash, verifier->stored_key, bytes, transcript->bytes, transcript->count, signature) &&
        crypto->hmac(hash, verifier->server_key, bytes, transcript->bytes, transcript->count, out_server_signature);
    for (size_t i = 0; is_ok && i < bytes; i++)
        inout_key[i] ^= signature[i];
    stele_wipe(signature, sizeof(signature));
    return is_ok;
}
