/* Whether a record meets the conditions of a search. Pure, and linear in the size of the record. */
#ifndef STELE_CONSOLE_RECORD_MATCH_H
#define STELE_CONSOLE_RECORD_MATCH_H

#include "client/stele.h"
#include "console/json_field.h"
#include "console/query.h"
#include "schema/record_decoder.h"

/** A text to search for. The members are private. */
struct stele_console_text {
    unsigned flags, json_flags;
    struct stele_folded plain;            /* folded with `flags` */
    struct stele_folded typed, unescaped; /* with `json_flags`, before and after its own escapes are resolved */
};

/** `text` is shorter than STELE_CONSOLE_TEXT_BYTES. */
void stele_console_text_init(struct stele_console_text *wanted, const char *text);
/** Whether the bytes contain the text in any letter case, as they are or with JSON's escapes resolved. If the text has
 * `":`, white space around JSON's punctuation is ignored. A text that is not UTF-8 is compared as bytes, except for the
 * case of ASCII letters. `bytes` may be NULL if `count` is 0. */
bool stele_console_contains(const void *bytes, size_t count, const struct stele_console_text *wanted);
/** Whether the bytes are the decimal number `text` as Kafka's IntegerSerializer or LongSerializer writes it. Their
 * first byte must be 0 or 0xff, which no text starts with. */
bool stele_console_is_integer(const void *bytes, size_t count, const char *text);

/** The conditions of a query, prepared for many records. */
struct stele_console_matcher {
    const struct stele_console_query *query; /* borrowed */
    struct stele_console_text text;
    struct stele_json_field field;
    uint8_t hex[STELE_CONSOLE_TEXT_BYTES / 3 + 1]; /* the bytes that the text spells, as in "ff 00" */
    size_t hex_count;                              /* 0: it spells fewer than two */
};

/** UNDECODED: the record fails only conditions that it might meet if its schema were known. */
enum stele_console_match { STELE_MATCH_NO, STELE_MATCH_UNDECODED, STELE_MATCH_YES };

void stele_console_matcher_init(struct stele_console_matcher *matcher, const struct stele_console_query *query);
/** Every condition that the query has must hold:
 *  key          equals the key.
 *  text         is contained in the key, the value, or a header's name or value, or in what a page shows of one.
 *  field        is a field of the value (json_field.h).
 *  header       equals a header's NAME, or its NAME=VALUE.
 *  time, until  are the earliest and the latest timestamp.
 * A key, a text or a header's VALUE also matches the integer that it spells. */
enum stele_console_match stele_console_record_matches(const struct stele_console_matcher *matcher,
                                                      const struct stele_record_view *record);
/** The same for a record that `decoder` has decoded. Its JSON or its bytes may match. A key that is a JSON string also
 * matches without its quotes. */
enum stele_console_match stele_console_decoded_matches(const struct stele_console_matcher *matcher,
                                                       const struct stele_record_view *record,
                                                       const struct stele_record_decoder *decoder);

#endif
