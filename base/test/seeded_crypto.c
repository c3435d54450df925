#include "base/test/seeded_crypto.h"

bool stele_seeded_random(struct stele_env *env, void *out, size_t count)
{
    for (size_t i = 0; i < count; i++)
        ((uint8_t *)out)[i] = (uint8_t)env->ops->random(env);
    return true;
}
