/* Fails the running test if memory is freed while it still contains a secret. */
#ifndef STELE_BASE_TEST_SECRET_WATCH_H
#define STELE_BASE_TEST_SECRET_WATCH_H

#include "base/test/support.h"

#include <malloc.h>
#include <string.h>

static struct stele_mem_source secret_source;
static const char *secret_text;

/* New blocks are zeroed, because the allocator may hand out what the test itself has freed. */
static inline void *secret_resize(void *ctx, void *ptr, size_t bytes)
{
    const size_t before = ptr != NULL ? malloc_usable_size(ptr) : 0;
    if (ptr != NULL && memmem(ptr, before, secret_text, strlen(secret_text)) != NULL)
        fail_msg("a block of %zu bytes is freed or moved with the secret in it", before);
    uint8_t *block = secret_source.resize(ctx, ptr, bytes);
    if (block != NULL && malloc_usable_size(block) > before)
        memset(block + before, 0, malloc_usable_size(block) - before);
    return block;
}

/** Call it once, before the first allocation. */
static inline void stele_test_watch_secret(struct stele_test_mem *test, const char *secret)
{
    secret_source = test->mem.source;
    secret_text = secret;
    test->mem.source.resize = secret_resize;
}

#endif
