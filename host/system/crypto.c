#include "host/system/crypto.h"

#include <limits.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

static const EVP_MD *digest_of(enum stele_hash hash)
{
    return hash == STELE_HASH_SHA_256 ? EVP_sha256() : EVP_sha512();
}

/* An error left in the thread's queue would be blamed on the next TLS call. */
static bool checked(bool is_ok)
{
    if (!is_ok)
        ERR_clear_error();
    return is_ok;
}

static bool openssl_hash(enum stele_hash hash, const void *bytes, size_t count, uint8_t *out)
{
    return checked(EVP_Digest(bytes, count, out, NULL, digest_of(hash), NULL) == 1);
}

static bool openssl_hmac(enum stele_hash hash, const void *key, size_t key_bytes, const void *bytes, size_t count,
                         uint8_t *out)
{
    return key_bytes <= INT_MAX && checked(HMAC(digest_of(hash), key, (int)key_bytes, bytes, count, out, NULL) != NULL);
}

static bool openssl_pbkdf2(enum stele_hash hash, const void *password, size_t password_bytes, const void *salt,
                           size_t salt_bytes, int32_t iterations, uint8_t *out)
{
    return password_bytes <= INT_MAX && salt_bytes <= INT_MAX &&
           checked(PKCS5_PBKDF2_HMAC(password, (int)password_bytes, salt, (int)salt_bytes, iterations, digest_of(hash),
                                     (int)stele_hash_bytes(hash), out) == 1);
}

static bool openssl_is_equal(const void *a, const void *b, size_t count)
{
    return CRYPTO_memcmp(a, b, count) == 0;
}

const struct stele_crypto stele_openssl_crypto = {
    .hash = openssl_hash, .hmac = openssl_hmac, .pbkdf2 = openssl_pbkdf2, .is_equal = openssl_is_equal};

bool stele_openssl_random(struct stele_env *env, void *out, size_t count)
{
    (void)env;
    return count <= INT_MAX && checked(RAND_bytes(out, (int)count) == 1);
}
