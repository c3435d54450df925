/* Any bytes as a line of --input json: an error text, or a record whose fields lie inside the line. */
#include "cli/records/record_parser.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

static bool is_inside(const void *field, int32_t bytes, const char *line, size_t count)
{
    const char *at = field;
    return at == NULL ? bytes == 0 : bytes >= 0 && at >= line && at + bytes <= line + count;
}

/* As with --subject. A message's name is terminated in place. */
static void read_for_encoding(const uint8_t *bytes, size_t count)
{
    struct stele_record_parser parser = {.encodes_keys = true, .encodes_values = true};
    char *line = memcpy(malloc(count == 0 ? 1 : count), bytes, count);
    if (stele_record_parser_read(&parser, line, count) && parser.value_message != NULL &&
        !is_inside(parser.value_message, (int32_t)strlen(parser.value_message) + 1, line, count))
        __builtin_trap();
    stele_record_parser_deinit(&parser);
    free(line);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    struct stele_record_parser parser = {0};
    const struct stele_record_in *record = &parser.record;
    char *line = malloc(count == 0 ? 1 : count); /* no terminator: a read past the end must show */
    memcpy(line, bytes, count);
    bool is_read = stele_record_parser_read(&parser, line, count);
    bool is_valid = is_read ? parser.partition >= -1 && is_inside(record->key, record->key_bytes, line, count) &&
                                  is_inside(record->value, record->value_bytes, line, count)
                            : parser.error[0] != 0;
    for (int32_t i = 0; is_read && i < record->header_count; i++) {
        const struct stele_header_in *header = &record->headers[i];
        is_valid = is_valid && header->key != NULL && is_inside(header->key, header->key_bytes, line, count) &&
                   is_inside(header->value, header->value_bytes, line, count);
    }
    stele_record_parser_deinit(&parser);
    free(line);
    if (!is_valid)
        __builtin_trap();
    read_for_encoding(bytes, count);
    return 0;
}
