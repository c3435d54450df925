/* Cryptography for simulated hosts: the real hash functions, and "secure" random bytes that a seed replays. */
#ifndef STELE_BASE_TEST_SEEDED_CRYPTO_H
#define STELE_BASE_TEST_SEEDED_CRYPTO_H

#include "host/system/crypto.h"

/** For stele_env_ops.secure_random: draws from the env's own generator. */
bool stele_seeded_random(struct stele_env *env, void *out, size_t count);

#endif
