#include "schema/text/calendar.h"

#include "base/check.h"
#include "schema/text/scalars.h"

/* From 1970 to the first day of a month, which is 1 to 13. The C library would apply a time zone's leap seconds. */
static int64_t days_until(int64_t year, int64_t month)
{
    static const int16_t before[] = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365};
    enum { DAYS_UNTIL_1970 = 719162 };
    STELE_ASSERT(month >= 1 && month <= 13);
    const int64_t februaries = year - (month <= 2);
    return (year - 1) * 365 + februaries / 4 - februaries / 100 + februaries / 400 + before[month - 1] -
           DAYS_UNTIL_1970;
}

bool stele_calendar_covers(struct stele_instant instant, unsigned parts)
{
    const bool has_date = (parts & STELE_CALENDAR_DATE) != 0;
    return instant.nanos >= 0 && instant.nanos < STELE_SECOND_NANOS &&
           instant.seconds >= (has_date ? days_until(1, 1) : 0) * STELE_DAY_SECONDS &&
           instant.seconds < (has_date ? days_until(10000, 1) : 1) * STELE_DAY_SECONDS;
}

static void print_part(struct stele_conv *conv, const char *before, int64_t number, int width)
{
    stele_conv_put_text(conv, before);
    stele_print_digits(conv, (uint64_t)number, width);
}

void stele_calendar_print_fraction(struct stele_conv *conv, int64_t nanos)
{
    int width = 9;
    for (; width > 0 && nanos % 1000 == 0; width -= 3)
        nanos /= 1000;
    if (width > 0)
        print_part(conv, ".", nanos, width);
}

bool stele_calendar_print(struct stele_conv *conv, struct stele_instant instant, unsigned parts)
{
    STELE_ASSERT(stele_calendar_covers(instant, parts));
    const int64_t days = instant.seconds / STELE_DAY_SECONDS - (instant.seconds % STELE_DAY_SECONDS < 0);
    const int64_t seconds = instant.seconds - days * STELE_DAY_SECONDS;
    if ((parts & STELE_CALENDAR_DATE) != 0) {
        int64_t year = (days - days_until(1, 1)) / 365 + 1, month = 12;
        while (days_until(year, 1) > days)
            year--;
        while (month > 1 && days_until(year, month) > days)
            month--;
        print_part(conv, "\"", year, 4);
        print_part(conv, "-", month, 2);
        print_part(conv, "-", days - days_until(year, month) + 1, 2);
    }
    if ((parts & STELE_CALENDAR_TIME) != 0) {
        print_part(conv, (parts & STELE_CALENDAR_DATE) != 0 ? "T" : "\"", seconds / 3600, 2);
        print_part(conv, ":", seconds / 60 % 60, 2);
        print_part(conv, ":", seconds % 60, 2);
        stele_calendar_print_fraction(conv, instant.nanos);
    }
    return stele_conv_put_text(conv, (parts & STELE_CALENDAR_ZONE) != 0 ? "Z\"" : "\"");
}

struct scanner {
    const char *at;
    bool is_valid;
};

/* One of the characters of `before`, unless that is empty, and then a number. Returns `min` after a failure. */
static int64_t scan_part(struct scanner *scanner, const char *before, int width, int64_t min, int64_t max)
{
    int64_t number = 0;
    if (before[0] != 0 && (*scanner->at == 0 || strchr(before, *scanner->at++) == NULL))
        scanner->is_valid = false;
    for (; width > 0 && *scanner->at >= '0' && *scanner->at <= '9'; width--)
        number = number * 10 + (*scanner->at++ - '0');
    scanner->is_valid = scanner->is_valid && width == 0 && number >= min && number <= max;
    return scanner->is_valid ? number : min;
}

int64_t stele_calendar_scan_fraction(const char **inout_at)
{
    const char *at = *inout_at;
    int64_t nanos = 0;
    if (*at++ != '.')
        return 0;
    for (int64_t unit = STELE_SECOND_NANOS / 10; unit > 0 && *at >= '0' && *at <= '9'; unit /= 10) {
        nanos += unit * (*at++ - '0');
        *inout_at = at;
    }
    return nanos;
}

bool stele_calendar_scan(struct stele_conv *conv, const struct stele_value *value, unsigned parts,
                         struct stele_instant *out)
{
    struct scanner scanner = {value->text, value->kind == STELE_VALUE_STRING};
    *out = (struct stele_instant){0, 0};
    if ((parts & STELE_CALENDAR_DATE) != 0) {
        const int64_t year = scan_part(&scanner, "", 4, 1, 9999), month = scan_part(&scanner, "-", 2, 1, 12);
        const int64_t first = days_until(year, month);
        out->seconds =
            (first + scan_part(&scanner, "-", 2, 1, days_until(year, month + 1) - first) - 1) * STELE_DAY_SECONDS;
    }
    if ((parts & STELE_CALENDAR_TIME) != 0) {
        out->seconds += 3600 * scan_part(&scanner, (parts & STELE_CALENDAR_DATE) != 0 ? "Tt " : "", 2, 0, 23);
        out->seconds += 60 * scan_part(&scanner, ":", 2, 0, 59);
        out->seconds += scan_part(&scanner, ":", 2, 0, 59);
        out->nanos = stele_calendar_scan_fraction(&scanner.at);
    }
    if (parts == STELE_CALENDAR_ALL && (*scanner.at == 'Z' || *scanner.at == 'z')) {
        scanner.at++;
    } else if (parts == STELE_CALENDAR_ALL) {
        const int64_t sign = *scanner.at == '-' ? -1 : 1;
        out->seconds -= sign * 3600 * scan_part(&scanner, "+-", 2, 0, 23);
        out->seconds -= sign * 60 * scan_part(&scanner, ":", 2, 0, 59);
    }
    if (scanner.is_valid && scanner.at == value->text + value->count && stele_calendar_covers(*out, parts))
        return true;
    return stele_value_mismatch(conv, value,
                                parts == STELE_CALENDAR_DATE   ? "a date such as \"2024-05-01\""
                                : parts == STELE_CALENDAR_TIME ? "a time such as \"12:30:00\""
                                : parts == STELE_CALENDAR_ALL  ? "a time such as \"2024-05-01T12:30:00Z\""
                                                               : "a local time such as \"2024-05-01T12:30:00\"");
}
