#include "base/ratio.h"

#include "base/check.h"

#include <string.h>

enum { EXPONENT_DIGITS_MAX = 3 };

static const char digits[] = "0123456789";

/* The digits around the point, and the power of ten. */
struct decimal {
    const char *whole, *fraction;
    int64_t whole_count, fraction_count, exponent;
};

static bool parse_exponent(const char *text, int64_t *out_exponent)
{
    const bool is_negative = text[0] == '-';
    text += is_negative || text[0] == '+';
    const size_t count = strspn(text, digits);
    if (count == 0 || count > EXPONENT_DIGITS_MAX || text[count] != 0)
        return false;
    for (*out_exponent = 0; *text != 0; text++)
        *out_exponent = *out_exponent * 10 + (is_negative ? '0' - *text : *text - '0');
    return true;
}

static bool parse(const char *text, struct decimal *out)
{
    *out = (struct decimal){.whole = text + (text[0] == '+')};
    out->whole_count = (int64_t)strspn(out->whole, digits);
    out->fraction = out->whole + out->whole_count + (out->whole[out->whole_count] == '.');
    out->fraction_count = (int64_t)strspn(out->fraction, digits);
    const char *rest = out->fraction + out->fraction_count;
    return out->whole_count + out->fraction_count > 0 &&
           (*rest == 0 || ((*rest == 'e' || *rest == 'E') && parse_exponent(rest + 1, &out->exponent)));
}

/* Place 0 is the units, place 1 the tenths. */
static char digit_at(const struct decimal *number, int64_t place)
{
    const int64_t written = place + number->exponent;
    if (written <= -number->whole_count || written > number->fraction_count)
        return '0';
    return (char)(written <= 0 ? number->whole[number->whole_count - 1 + written] : number->fraction[written - 1]);
}

bool stele_ratio_plain(const char *text, int decimals_max, char out_text[STELE_RATIO_BYTES])
{
    struct decimal number;
    STELE_ASSERT(decimals_max <= STELE_RATIO_DECIMALS_MAX);
    if (!parse(text, &number) || digit_at(&number, 0) > '1')
        return false;
    const int64_t last = number.fraction_count - number.exponent;
    const bool is_one = digit_at(&number, 0) == '1';
    for (int64_t place = 1 - number.whole_count - number.exponent; place <= last; place++) {
        if (digit_at(&number, place) != '0' && (place < 0 || (place > 0 && is_one)))
            return false;
    }
    char *to = out_text;
    *to++ = digit_at(&number, 0);
    for (int64_t place = 1; place <= last && place <= decimals_max; place++) {
        if (place == 1)
            *to++ = '.';
        *to++ = digit_at(&number, place);
    }
    *to = 0;
    return true;
}

bool stele_ratio_percent(const char *text, int64_t *out_percent)
{
    char plain[STELE_RATIO_BYTES];
    int64_t percent = 0, weight = 100;
    if (!stele_ratio_plain(text, 2, plain))
        return false;
    for (const char *at = plain; *at != 0; at++) {
        if (*at == '.')
            continue;
        percent += (*at - '0') * weight;
        weight /= 10;
    }
    *out_percent = percent;
    return true;
}
