/* Whether a record meets the conditions of a search. Pure, and linear in the size of the record. */
#ifndef STELE_CONSOLE_RECORD_MATCH_H
#define STELE_CONSOLE_RECORD_MATCH_H

#include "client/stele.h"
#include "console/query.h"

/** Whether the bytes contain `text`, ignoring the case of ASCII letters. `text` is not empty, and is shorter than
 * STELE_CONSOLE_TEXT_BYTES. `bytes` may be NULL if `count` is 0. */
bool stele_console_contains(const void *bytes, size_t count, const char *text);

/** Every condition that the query has must hold:
 *  key          equals the key.
 *  text         is contained in the key, the value, or a header's name or value.
 *  header       equals a header's NAME, or its NAME=VALUE.
 *  time, until  are the earliest and the latest timestamp. */
bool stele_console_record_matches(const struct stele_console_query *query, const struct stele_record_view *record);

#endif
