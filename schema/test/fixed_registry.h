/* A registry that gives one response to every request, with a record decoder that uses it. */
#ifndef STELE_SCHEMA_TEST_FIXED_REGISTRY_H
#define STELE_SCHEMA_TEST_FIXED_REGISTRY_H

#include "base/test/support.h"
#include "schema/record_decoder.h"

struct fixed_registry {
    struct stele_test_mem mem;
    struct stele_schema_registry registry;
    struct stele_schema_cache cache;
    struct stele_record_decoder decoder;
    int status; /* 0: there is no response */
    const char *body;
    int64_t now_ms, delay_ms;
    int requests;
};

static inline int64_t fixed_registry_now(struct stele_schema_registry *registry)
{
    return STELE_CONTAINER_OF(registry, struct fixed_registry, registry)->now_ms;
}

static inline void fixed_registry_get(struct stele_schema_registry *registry, const char *path, int64_t timeout_ms,
                                      struct stele_http_response *out)
{
    struct fixed_registry *fixed = STELE_CONTAINER_OF(registry, struct fixed_registry, registry);
    const size_t count = strlen(fixed->body);
    assert_true(path[0] == '/' && timeout_ms > 0);
    fixed->requests++;
    fixed->now_ms += fixed->delay_ms;
    *out = (struct stele_http_response){.status = fixed->status,
                                        .body = fixed->status != 0 ? stele_buf_new(registry->mem, STELE_MEM_HOST, count)
                                                                   : NULL};
    if (out->body == NULL) {
        out->error.err = STELE_UNREACHABLE;
        return;
    }
    memcpy(out->body->bytes, fixed->body, count);
    out->body->count = count;
}

static inline void fixed_registry_init(struct fixed_registry *fixed, const char *body)
{
    *fixed = (struct fixed_registry){
        .registry = {&fixed->mem.mem, 1000, fixed_registry_get, fixed_registry_now}, .status = 200, .body = body};
    stele_test_mem_init(&fixed->mem);
    stele_schema_cache_init(&fixed->cache, &fixed->registry);
    stele_record_decoder_init(&fixed->decoder, &fixed->mem.mem, 1 << 16);
    fixed->decoder.cache = &fixed->cache;
}

static inline void fixed_registry_deinit(struct fixed_registry *fixed)
{
    stele_schema_cache_deinit(&fixed->cache);
    stele_record_decoder_deinit(&fixed->decoder);
    stele_test_mem_check_empty(&fixed->mem);
}

#endif
