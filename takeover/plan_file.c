#include "takeover/plan_file.h"

#include "base/crc32c.h"
#include "base/guard.h"

#include <string.h>

#define MAGIC "STELETO2"
#define MAGIC_0_6 "STELETO1"

enum { MAGIC_BYTES = sizeof(MAGIC) - 1, BODY_POS = MAGIC_BYTES + 4, HEADER_BYTES_MAX = 320 };

struct stele_takeover_bytes stele_takeover_plan_encode(struct stele_takeover *run, const struct takeover_plan *plan)
{
    const size_t capacity = HEADER_BYTES_MAX + plan->batches.count;
    uint8_t *bytes = stele_takeover_alloc(run, capacity, 1);
    if (bytes == NULL)
        return (struct stele_takeover_bytes){.count = 0};
    struct stele_writer out = stele_writer_of(bytes, capacity);
    stele_write_bytes(&out, plan->is_of_0_6 ? MAGIC_0_6 : MAGIC, MAGIC_BYTES);
    stele_write_u32(&out, 0);
    stele_write_i8(&out, (int8_t)plan->is_return);
    stele_write_bytes(&out, plan->cluster_id, sizeof(plan->cluster_id));
    stele_write_bytes(&out, plan->takeover_id.bytes, sizeof(plan->takeover_id.bytes));
    stele_write_i64(&out, plan->source.end_offset);
    stele_write_i32(&out, plan->source.epoch);
    stele_write_i64(&out, plan->target.end_offset);
    stele_write_i32(&out, plan->target.epoch);
    stele_write_i32(&out, plan->min_isr);
    for (int i = 0; i < STELE_TAKEOVER_DEFAULTS && !plan->is_of_0_6; i++)
        stele_write_i32(&out, plan->defaults[i]);
    stele_write_i32(&out, plan->voters.count);
    for (int32_t i = 0; i < plan->voters.count; i++)
        stele_write_i32(&out, plan->voters.ids[i]);
    stele_write_bytes(&out, plan->batches.bytes, plan->batches.count);
    const size_t count = stele_writer_pos(&out);
    stele_put_u32(bytes + MAGIC_BYTES, stele_crc32c(0, bytes + BODY_POS, count - BODY_POS));
    return (struct stele_takeover_bytes){bytes, count};
}

static bool read_header(struct stele_reader *in, struct takeover_plan *plan)
{
    plan->is_return = stele_read_i8(in) != 0;
    const uint8_t *ids = stele_read_bytes(in, sizeof(plan->cluster_id) + sizeof(plan->takeover_id.bytes));
    if (ids == NULL)
        return false;
    memcpy(plan->cluster_id, ids, sizeof(plan->cluster_id) - 1);
    memcpy(plan->takeover_id.bytes, ids + sizeof(plan->cluster_id), sizeof(plan->takeover_id.bytes));
    plan->source.end_offset = stele_read_i64(in);
    plan->source.epoch = stele_read_i32(in);
    plan->target.end_offset = stele_read_i64(in);
    plan->target.epoch = stele_read_i32(in);
    plan->min_isr = stele_read_i32(in);
    for (int i = 0; i < STELE_TAKEOVER_DEFAULTS && !plan->is_of_0_6; i++)
        plan->defaults[i] = stele_read_i32(in);
    for (int32_t count = stele_read_i32(in); count > 0 && !in->failed; count--)
        in->failed = !stele_node_set_add(&plan->voters, stele_read_i32(in)) || in->failed;
    return !in->failed && plan->target.end_offset > 0 && plan->target.epoch > 0;
}

static bool replay(struct stele_reader *in, struct kraft_state *state)
{
    while (stele_reader_left(in) >= STELE_BATCH_HEADER_BYTES) {
        struct takeover_batch batch = {.count = (size_t)stele_batch_size(in->at)};
        batch.bytes = stele_read_bytes(in, batch.count);
        if (batch.bytes == NULL || stele_batch_check(batch.bytes, batch.count, &batch.header) != STELE_OK)
            return false;
        stele_kraft_state_apply_batch(state, &batch);
    }
    return stele_reader_left(in) == 0;
}

bool stele_takeover_plan_decode(struct stele_takeover *run, struct stele_takeover_bytes file,
                                struct takeover_plan *out_plan, struct kraft_state *state)
{
    struct stele_reader in = stele_reader_of(file.bytes, file.count);
    const uint8_t *magic = stele_read_bytes(&in, MAGIC_BYTES);
    const uint32_t crc = stele_read_u32(&in);
    *out_plan = (struct takeover_plan){.is_of_0_6 = !in.failed && memcmp(magic, MAGIC_0_6, MAGIC_BYTES) == 0};
    const bool is_valid = !in.failed && (out_plan->is_of_0_6 || memcmp(magic, MAGIC, MAGIC_BYTES) == 0) &&
                          (crc == stele_crc32c(0, in.at, stele_reader_left(&in)) || !STELE_GUARD(792)) &&
                          read_header(&in, out_plan);
    out_plan->batches = (struct stele_takeover_bytes){in.at, stele_reader_left(&in)};
    if (!is_valid || (state != NULL && !replay(&in, state)))
        takeover_refuse(run, "the plan is corrupt, or is no plan of this release: make it with stele takeover plan");
    return stele_takeover_is_ok(run);
}

static uint64_t mix(uint64_t hash, int64_t value)
{
    hash = (hash ^ (uint64_t)value) * UINT64_C(0xff51afd7ed558ccd);
    hash = (hash ^ (hash >> 32)) * UINT64_C(0xc4ceb9fe1a85ec53);
    return hash ^ (hash >> 29);
}

struct stele_uuid stele_takeover_derive_id(const struct stele_uuid *base, int64_t first, int64_t second)
{
    uint64_t high = mix(mix((uint64_t)stele_get_i64(base->bytes), first), second);
    const uint64_t low = mix(high, stele_get_i64(base->bytes + 8));
    struct stele_uuid id;
    bool is_usable = false;
    while (!is_usable) {
        high = mix(high, 1);
        id = stele_uuid_make(high, low, &is_usable);
    }
    return id;
}
