/* Any bytes as a query string and as a Host header. */
#include "console/host_check.h"
#include "console/query.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

static void check(bool is_true)
{
    if (!is_true)
        __builtin_trap();
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    struct stele_console_query query;
    struct stele_error error = {.text = ""};
    /* No accepted host has a letter beyond those of an IPv6 address and the two names. */
    if (stele_console_host_is_allowed((const char *)bytes, count, "a.b, ,"))
        check(count > 0 && memchr(bytes, 'x', count) == NULL && memchr(bytes, 0, count) == NULL);
    if (stele_console_query_read((const char *)bytes, count, &query, &error) != STELE_OK) {
        check(error.text[0] != 0);
        return 0;
    }
    const char *texts[] = {query.topic, query.group, query.filter, query.state, query.sort,
                           query.key,   query.text,  query.header, query.field, query.part};
    for (size_t i = 0; i < STELE_ARRAY_LEN(texts); i++)
        check(memchr(texts[i], 0, STELE_CONSOLE_TEXT_BYTES) != NULL);
    check(strpbrk(query.topic, "\"\\/<") == NULL);
    check(query.limit == -1 || (query.limit >= 1 && query.limit <= STELE_CONSOLE_LIMIT_MAX));
    check(query.partition >= -1 && query.partition <= INT32_MAX && query.first >= -1 && query.first <= INT32_MAX);
    check(query.offset >= -1 && query.before >= -1 && query.time >= -1 && query.until >= -1);
    check(query.range_count <= STELE_CONSOLE_RANGES_MAX);
    for (size_t i = 0; i < query.range_count; i++)
        check(query.ranges[i].partition >= 0 && query.ranges[i].start >= 0 &&
              query.ranges[i].start < query.ranges[i].end);
    return 0;
}
