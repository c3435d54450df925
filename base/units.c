#include "base/units.h"

#include <stdio.h>
#include <string.h>

/* A number from 0.1 to below 1024 with three digits that count. */
static void print_scaled(double value, const char *unit, char *out_text)
{
    int decimals = value < 9.995 ? 2 : value < 99.95 ? 1 : 0;
    (void)snprintf(out_text, STELE_FORMAT_BYTES, "%.*f %s", decimals, value, unit);
}

void stele_format_size(int64_t bytes, char out_text[STELE_FORMAT_BYTES])
{
    static const char *const units[] = {"KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
    double value = (double)bytes / 1024;
    int unit = 0;
    if (bytes > -1024 && bytes < 1024) {
        (void)snprintf(out_text, STELE_FORMAT_BYTES, "%d B", (int)bytes);
        return;
    }
    for (; (value >= 1023.5 || value <= -1023.5) && unit < 5; unit++)
        value /= 1024;
    print_scaled(value, units[unit], out_text);
}

void stele_format_span(int64_t us, char out_text[STELE_FORMAT_BYTES])
{
    static const struct {
        int64_t us;
        const char *name;
    } units[] = {{86400000000, "d"}, {3600000000, "h"}, {60000000, "min"}, {1000000, "s"}};
    if (us < 0) {
        (void)snprintf(out_text, STELE_FORMAT_BYTES, "%lld us", (long long)us);
        return;
    }
    for (int i = 0; i < 3; i++) {
        int64_t large = us / units[i].us, small = us % units[i].us / units[i + 1].us;
        if (large == 0)
            continue;
        if (small == 0)
            (void)snprintf(out_text, STELE_FORMAT_BYTES, "%lld %s", (long long)large, units[i].name);
        else
            (void)snprintf(out_text, STELE_FORMAT_BYTES, "%lld %s %d %s", (long long)large, units[i].name, (int)small,
                           units[i + 1].name);
        return;
    }
    if (us < 1000)
        (void)snprintf(out_text, STELE_FORMAT_BYTES, "%d us", (int)us);
    else if (us < 999500)
        print_scaled((double)us / 1000, "ms", out_text);
    else
        print_scaled((double)us / 1000000, "s", out_text);
}

/* Parsing. */

struct unit {
    const char *name; /* in lower case; NULL ends a table */
    int64_t factor;
};

static const struct unit *take_unit(const char **at, const struct unit *units)
{
    char name[4];
    size_t count = 0;
    for (; (**at | 0x20) >= 'a' && (**at | 0x20) <= 'z'; ++*at) {
        if (count + 1 == sizeof(name))
            return NULL;
        name[count++] = (char)(**at | 0x20);
    }
    name[count] = 0;
    while (units->name != NULL && strcmp(units->name, name) != 0)
        units++;
    return units->name == NULL || (count == 1 && (*at)[-1] == 'M') ? NULL : units;
}

/* A decimal number and its unit. Exact: the digits are read as an integer, which is then scaled. */
static bool take_quantity(const char **at, const struct unit *units, int64_t *out_value)
{
    enum { DIGITS_MAX = 18 };
    int64_t value = 0, divisor = 1;
    int digits = 0;
    for (bool is_fraction = false;; ++*at) {
        if (**at == '.' && !is_fraction) {
            is_fraction = true;
            continue;
        }
        if (**at < '0' || **at > '9')
            break;
        if (++digits > DIGITS_MAX)
            return false;
        value = value * 10 + (**at - '0');
        divisor *= is_fraction ? 10 : 1;
    }
    *at += strspn(*at, " ");
    const struct unit *unit = take_unit(at, units);
    if (digits == 0 || unit == NULL)
        return false;
    int64_t factor = unit->factor;
    for (int64_t prime = 2; prime <= 5; prime += 3) {
        for (; divisor % prime == 0 && factor % prime == 0; divisor /= prime)
            factor /= prime;
    }
    return value % divisor == 0 && !__builtin_mul_overflow(value / divisor, factor, out_value);
}

bool stele_parse_size(const char *text, int64_t *out_bytes)
{
    static const struct unit units[] = {{"b", 1},
                                        {"kb", 1000},
                                        {"mb", 1000000},
                                        {"gb", 1000000000},
                                        {"tb", 1000000000000},
                                        {"pb", 1000000000000000},
                                        {"ki", 1LL << 10},
                                        {"mi", 1LL << 20},
                                        {"gi", 1LL << 30},
                                        {"ti", 1LL << 40},
                                        {"pi", 1LL << 50},
                                        {"kib", 1LL << 10},
                                        {"mib", 1LL << 20},
                                        {"gib", 1LL << 30},
                                        {"tib", 1LL << 40},
                                        {"pib", 1LL << 50},
                                        {NULL, 0}};
    int64_t bytes = 0;
    if (!take_quantity(&text, units, &bytes) || *text != 0)
        return false;
    *out_bytes = bytes;
    return true;
}

bool stele_parse_duration(const char *text, int64_t *out_ms)
{
    static const struct unit units[] = {{"ms", 1},      {"s", 1000},     {"m", 60000},     {"min", 60000},
                                        {"h", 3600000}, {"d", 86400000}, {"w", 604800000}, {NULL, 0}};
    int64_t sum = 0, part = 0;
    do {
        if (!take_quantity(&text, units, &part) || __builtin_add_overflow(sum, part, &sum))
            return false;
        text += strspn(text, " ");
    } while (*text != 0);
    *out_ms = sum;
    return true;
}
