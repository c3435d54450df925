/* The member "records" of a response, with the limits of docs/console-api.md. */
#ifndef STELE_CONSOLE_RECORD_LIST_H
#define STELE_CONSOLE_RECORD_LIST_H

#include "client/stele.h"
#include "json/record.h"
#include "json/tree.h"

enum { STELE_RECORD_LIST_FIELD_BYTES = 1024 };

struct stele_console_records {
    size_t field_bytes_max; /* a longer key, value or header is truncated */

    /* Private; zero at first. */
    char *text;
    size_t bytes, capacity;
    int64_t count;
    bool is_short;
};

/** Whether the list has `limit` records, or as many bytes as a response should have. */
bool stele_console_records_is_full(const struct stele_console_records *list, int64_t limit);
/** `decoder` has decoded the record, or is NULL. */
void stele_console_records_add(struct stele_console_records *list, const char *topic,
                               const struct stele_record_view *record, const struct stele_record_decoder *decoder);
/** Adds the list to the document's root, and frees it. A failed allocation sets the document's is_short. */
void stele_console_records_finish(struct stele_console_records *list, struct stele_document *document);

#endif
