/* The query string of a console request. Pure. */
#ifndef STELE_CONSOLE_QUERY_H
#define STELE_CONSOLE_QUERY_H

#include "base/err.h"

enum { STELE_CONSOLE_TEXT_BYTES = 256, STELE_CONSOLE_LIMIT_MAX = 200, STELE_CONSOLE_RANGES_MAX = 32 };

/** The offsets from `start` to before `end`. */
struct stele_console_range {
    int32_t partition;
    int64_t start, end;
};

/** A parameter that is absent or empty is "" or -1. */
struct stele_console_query {
    char topic[STELE_CONSOLE_TEXT_BYTES]; /* has only the characters of a legal topic name */
    char group[STELE_CONSOLE_TEXT_BYTES];
    char filter[STELE_CONSOLE_TEXT_BYTES];
    char state[STELE_CONSOLE_TEXT_BYTES];
    char sort[STELE_CONSOLE_TEXT_BYTES];
    char key[STELE_CONSOLE_TEXT_BYTES], text[STELE_CONSOLE_TEXT_BYTES], header[STELE_CONSOLE_TEXT_BYTES];
    char field[STELE_CONSOLE_TEXT_BYTES]; /* of a JSON value: PATH or PATH=VALUE */
    char part[STELE_CONSOLE_TEXT_BYTES];  /* of a record, to download */
    int64_t partition, node;              /* at most INT32_MAX */
    int64_t internal;                     /* 1: include internal topics */
    int64_t uncommitted;                  /* 1: include the records of aborted and open transactions */
    int64_t first, limit;                 /* the page of a list; limit is 1 to STELE_CONSOLE_LIMIT_MAX */
    int64_t offset, before, time;         /* where to read records */
    int64_t until;                        /* the latest timestamp that a search accepts */
    int64_t share;                        /* the most matches that one step takes from one range */
    /* Of ranges=PARTITION:START-END,... No range is empty, and no partition comes twice. */
    struct stele_console_range ranges[STELE_CONSOLE_RANGES_MAX];
    size_t range_count;
};

/** Decodes `count` bytes of application/x-www-form-urlencoded text, without the question mark.
 * Errors: INVALID_ARGUMENT (an unknown or repeated name, a bad escape, a zero byte, a value out of range). */
STELE_MUST_CHECK enum stele_err stele_console_query_read(const char *bytes, size_t count,
                                                         struct stele_console_query *out_query,
                                                         struct stele_error *error);

#endif
