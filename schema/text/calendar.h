/* Dates and times as strings of RFC 3339, for the years 1 to 9999. */
#ifndef STELE_SCHEMA_TEXT_CALENDAR_H
#define STELE_SCHEMA_TEXT_CALENDAR_H

#include "schema/text/json_value.h"

enum { STELE_DAY_SECONDS = 86400, STELE_SECOND_NANOS = 1000000000 };
/** The parts of a string, as bits. */
enum { STELE_CALENDAR_DATE = 1, STELE_CALENDAR_TIME = 2, STELE_CALENDAR_ZONE = 4, STELE_CALENDAR_ALL = 7 };

struct stele_instant {
    int64_t seconds; /* since 1970, or without a date since midnight */
    int64_t nanos;
};

/** Whether the instant has such a string. */
bool stele_calendar_covers(struct stele_instant instant, unsigned parts);
/** The instant must be covered. False: the conversion has failed. */
bool stele_calendar_print(struct stele_conv *conv, struct stele_instant instant, unsigned parts);
/** Nothing, or a point and 3, 6 or 9 digits. */
void stele_calendar_print_fraction(struct stele_conv *conv, int64_t nanos);
/** False: the conversion has failed. */
bool stele_calendar_scan(struct stele_conv *conv, const struct stele_value *value, unsigned parts,
                         struct stele_instant *out);
/** Takes a point and up to 9 digits, if they are there, and returns nanoseconds. */
int64_t stele_calendar_scan_fraction(const char **inout_at);

#endif
