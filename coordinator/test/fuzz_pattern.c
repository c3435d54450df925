/* Any bytes as a pattern, a zero byte and a topic name. A pattern is refused, or takes at most one step for each
 * instruction and position in the name. */
#include "base/check.h"
#include "base/test/support.h"
#include "coordinator/patterns/regex.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    struct stele_test_mem memory;
    struct stele_regex regex;
    struct stele_error error;
    stele_test_mem_init(&memory);
    char *text = stele_mem_alloc(&memory.mem, STELE_MEM_TOOL, count + 1);
    STELE_ASSERT(text != NULL);
    memcpy(text, bytes, count);
    const char *name = text + stele_min_size(strlen(text) + 1, count);
    if (stele_regex_init(&memory.mem, text, &regex, &error) == STELE_OK && strlen(name) < 250) {
        bool is_match = stele_regex_matches(&regex, name);
        STELE_ASSERT(regex.steps <= (strlen(name) + 1) * regex.count);
        STELE_ASSERT(stele_regex_matches(&regex, name) == is_match);
    }
    stele_regex_deinit(&memory.mem, &regex);
    stele_mem_free(&memory.mem, text);
    STELE_ASSERT(stele_mem_is_empty(&memory.mem));
    return 0;
}
