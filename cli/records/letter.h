/* Reads the headers of a dead letter (KIP-1191), and removes them again. It does no I/O. */
#ifndef STELE_CLI_LETTER_H
#define STELE_CLI_LETTER_H

#include "client/stele.h"

/** Where the failed record was. */
struct stele_letter {
    char topic[256];
    char topic_id[32]; /* "": the letter has a copy, or is from Kafka or release 0.7 */
    int64_t partition, offset;
};

bool stele_letter_is_of(const struct stele_record_view *record, const char *group_id);
/** False: a header is missing or malformed. */
bool stele_letter_read(const struct stele_record_view *record, struct stele_letter *out_letter);
/** Sets the message's key, value and headers to the record's, without the headers of a letter. The message borrows from
 * the record and from *out_headers, which the caller frees in any case. Returns 0, STELE_ERR_NO_MEMORY, or
 * STELE_ERR_INVALID_RECORD if a header's name has a zero byte. */
int stele_letter_unwrap(const struct stele_record_view *record, struct stele_message *message,
                        struct stele_header **out_headers);

#endif
