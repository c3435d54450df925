/* The interface to cryptography. The host implements it with OpenSSL (host/system/crypto.h), and the core finds it in
 * its env. Secure random bytes are an operation of the env, so that a simulation can draw them from its seed. */
#ifndef STELE_BASE_CRYPTO_H
#define STELE_BASE_CRYPTO_H

#include "base/types.h"

#include <stdbool.h>
#include <string.h>

enum stele_hash { STELE_HASH_SHA_256, STELE_HASH_SHA_512 };

enum { STELE_HASH_BYTES_MAX = 64 };

static inline size_t stele_hash_bytes(enum stele_hash hash)
{
    return hash == STELE_HASH_SHA_256 ? 32 : 64;
}

/** Any thread may call these. `out` takes stele_hash_bytes(hash) bytes. The first three return false if the library
 * fails, for example without memory; `out` is then undefined. */
struct stele_crypto {
    bool (*hash)(enum stele_hash hash, const void *bytes, size_t count, uint8_t *out);
    bool (*hmac)(enum stele_hash hash, const void *key, size_t key_bytes, const void *bytes, size_t count,
                 uint8_t *out);
    /* PBKDF2 with that hash's HMAC. It takes about a microsecond per iteration. */
    bool (*pbkdf2)(enum stele_hash hash, const void *password, size_t password_bytes, const void *salt,
                   size_t salt_bytes, int32_t iterations, uint8_t *out);
    /* Its time does not depend on the bytes. */
    bool (*is_equal)(const void *a, const void *b, size_t count);
};

/** Zeroes a secret. Unlike a memset, the compiler cannot remove it. */
static inline void stele_wipe(void *bytes, size_t count)
{
    memset(bytes, 0, count);
    __asm__ volatile("" : : "r"(bytes) : "memory");
}

#endif
