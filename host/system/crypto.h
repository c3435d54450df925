/* base/crypto.h on OpenSSL. */
#ifndef STELE_HOST_CRYPTO_H
#define STELE_HOST_CRYPTO_H

#include "base/env.h"

extern const struct stele_crypto stele_openssl_crypto;

/** For stele_env_ops.secure_random. Any thread may call it; `env` is not used. */
bool stele_openssl_random(struct stele_env *env, void *out, size_t count);

#endif
