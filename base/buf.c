#include "base/buf.h"

#include "base/check.h"
#include "base/crypto.h"

#include <string.h>

struct stele_buf *stele_buf_new(struct stele_mem *mem, enum stele_mem_tag tag, size_t capacity)
{
    if (capacity > SIZE_MAX - sizeof(struct stele_buf))
        return NULL;
    struct stele_buf *buf = stele_mem_raw(mem, tag, sizeof(*buf) + capacity);
    if (buf == NULL)
        return NULL;
    buf->mem = mem;
    atomic_init(&buf->refs, 1);
    buf->is_secret = false;
    buf->capacity = capacity;
    buf->count = 0;
    buf->bytes = (uint8_t *)(buf + 1);
    return buf;
}

struct stele_buf *stele_buf_grow(struct stele_buf *buf, enum stele_mem_tag tag, size_t capacity)
{
    STELE_ASSERT(buf->refs == 1 && capacity >= buf->capacity && capacity <= SIZE_MAX - sizeof(*buf));
    const bool is_secret = buf->is_secret; /* resizing could leave a copy of its bytes behind */
    struct stele_buf *grown = stele_mem_resize(buf->mem, tag, is_secret ? NULL : buf, sizeof(*buf) + capacity);
    if (grown == NULL)
        return NULL;
    if (is_secret) {
        memcpy(grown, buf, sizeof(*buf) + buf->capacity);
        stele_buf_unref(buf);
    }
    grown->capacity = capacity;
    grown->bytes = (uint8_t *)(grown + 1);
    return grown;
}

struct stele_buf *stele_buf_ref(struct stele_buf *buf)
{
    int32_t before = atomic_fetch_add_explicit(&buf->refs, 1, memory_order_relaxed);
    STELE_ASSERT(before > 0);
    return buf;
}

void stele_buf_unref(struct stele_buf *buf)
{
    if (buf == NULL)
        return;
    int32_t before = atomic_fetch_sub_explicit(&buf->refs, 1, memory_order_acq_rel);
    STELE_ASSERT(before > 0);
    if (before > 1)
        return;
    if (buf->is_secret)
        stele_wipe(buf->bytes, buf->capacity);
    stele_mem_free(buf->mem, buf);
}
