/* Any bytes as a pattern, a zero byte and a name. A pattern is refused, or takes at most one step for each instruction
 * and position in a topic name. Other characters cost more, so the node limits those matches. */
#include "base/check.h"
#include "base/test/support.h"
#include "coordinator/patterns/regex.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

enum { NAME_BYTES = 250, STEPS_MAX = 200000 };

/* Replaces the characters that no topic name has. */
static void check_topic_name(struct stele_regex *regex, const char *name)
{
    static const char legal[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
    char topic[NAME_BYTES] = "";
    for (size_t i = 0; name[i] != 0; i++)
        topic[i] = (strchr(legal, name[i]) != NULL ? name + i : legal + (unsigned char)name[i] % strlen(legal))[0];
    const bool is_match = stele_regex_matches(regex, topic);
    STELE_ASSERT(regex->steps <= (strlen(topic) + 1) * regex->count);
    STELE_ASSERT(stele_regex_matches(regex, topic) == is_match);
}

/* A limit that a match does not reach changes neither its result nor its work. */
static void check_any_name(struct stele_regex *regex, const char *name)
{
    regex->steps_max = STEPS_MAX;
    const bool is_match = stele_regex_matches(regex, name);
    const size_t steps = regex->steps;
    regex->steps_max = steps <= STEPS_MAX ? 0 : STEPS_MAX;
    STELE_ASSERT(stele_regex_matches(regex, name) == is_match && regex->steps == steps);
}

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
    if (stele_regex_init(&memory.mem, text, &regex, &error) == STELE_OK && strlen(name) < NAME_BYTES) {
        check_topic_name(&regex, name);
        check_any_name(&regex, name);
    }
    stele_regex_deinit(&memory.mem, &regex);
    stele_mem_free(&memory.mem, text);
    STELE_ASSERT(stele_mem_is_empty(&memory.mem));
    return 0;
}
