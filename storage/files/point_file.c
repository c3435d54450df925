#include "storage/files/point_file.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "base/cursor.h"

#include <string.h>

enum { FIELDS_POS = 8, FIELD_COUNT = 20 };
_Static_assert(sizeof(struct stele_stored_point) == FIELD_COUNT * sizeof(int64_t), "other fields need a new version");

const char *stele_point_file_name(int slot)
{
    return slot == 0 ? "stele-recovery-point.0" : "stele-recovery-point.1";
}

void stele_point_file_encode(const struct stele_stored_point *point, uint8_t *bytes, size_t count)
{
    int64_t fields[FIELD_COUNT];
    STELE_ASSERT(count >= STELE_POINT_HEADER_BYTES);
    memcpy(fields, point, sizeof(fields));
    stele_put_i32(bytes + 4, 0);
    for (size_t i = 0; i < FIELD_COUNT; i++)
        stele_put_i64(bytes + FIELDS_POS + i * 8, fields[i]);
    stele_put_u32(bytes, stele_crc32c(0, bytes + 4, count - 4));
}

static bool is_valid(const struct stele_stored_point *point)
{
    const int64_t at_most_pos[] = {point->last_pos,      point->sum_bytes,   point->bytes_since_entry,
                                   point->offsets.count, point->times.count, point->txns.count};
    for (size_t i = 0; i < STELE_ARRAY_LEN(at_most_pos); i++) {
        if (at_most_pos[i] < 0 || at_most_pos[i] > point->pos)
            return false;
    }
    return point->last_pos < point->pos && point->pos <= INT32_MAX && point->segment_base >= 0 &&
           point->segment_base <= point->offset_of_max_timestamp && point->offset_of_max_timestamp < point->offset;
}

bool stele_point_file_parse(const uint8_t *bytes, size_t count, struct stele_stored_point *out_point)
{
    struct stele_stored_point point;
    int64_t fields[FIELD_COUNT];
    if (count < STELE_POINT_HEADER_BYTES || stele_get_i32(bytes + 4) != 0 ||
        stele_get_u32(bytes) != stele_crc32c(0, bytes + 4, count - 4))
        return false;
    for (size_t i = 0; i < FIELD_COUNT; i++)
        fields[i] = stele_get_i64(bytes + FIELDS_POS + i * 8);
    memcpy(&point, fields, sizeof(point));
    if (!is_valid(&point))
        return false;
    *out_point = point;
    return true;
}
