/* Whole numbers as YAML and the tools that write it spell them: 100_000, 1e+06, 5.0, 0x10, 1.5GB.
 * strtod is not used: it depends on the locale and rounds large integers. */
#include "config/config.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#define EXPONENT_MAX 400

/* value * factor + add, or INT64_MAX when that does not fit. */
static int64_t number_grow(int64_t value, int64_t factor, int64_t add)
{
    if (__builtin_mul_overflow(value, factor, &value) || __builtin_add_overflow(value, add, &value))
        return INT64_MAX;
    return value;
}

/* Appends the digits at *p to *value and returns their number. */
static int64_t number_digits(const char **p, size_t base, int64_t *value)
{
    static const char digits[] = "0123456789abcdef";

    for (int64_t n = 0;; (*p)++) {
        const char *digit = memchr(digits, tolower((unsigned char)**p), base);

        if (digit) {
            *value = number_grow(*value, (int64_t)base, digit - digits);
            n++;
        } else if (**p != '_' || n == 0) {
            return n;
        }
    }
}

static bool number_negative(const char **p)
{
    const bool negative = **p == '-';

    *p += negative || **p == '+';
    return negative;
}

static size_t number_base(const char **p)
{
    const char *s = *p;
    const int letter = s[0] == '0' && s[1] && s[2] ? tolower((unsigned char)s[1]) : 0;
    const size_t base = letter == 'x' ? 16 : letter == 'o' ? 8 : letter == 'b' ? 2 : 10;

    *p += base == 10 ? 0 : 2;
    return base;
}

/* The factor of a size unit, 1 for none, 0 for an unknown one. */
static int64_t number_unit(const char *s)
{
    static const struct {
        const char *name;
        int shift;
    } units[] = { { "", 0 },     { "b", 0 },   { "k", 10 },  { "kb", 10 },
                  { "kib", 10 }, { "m", 20 },  { "mb", 20 }, { "mib", 20 },
                  { "g", 30 },   { "gb", 30 }, { "gib", 30 } };

    s += strspn(s, " ");
    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
        if (strcasecmp(s, units[i].name) == 0)
            return (int64_t)1 << units[i].shift;
    }
    return 0;
}

bool wk_config_number(const char *text, bool with_unit, int64_t *out)
{
    const bool negative = number_negative(&text);
    const size_t base = number_base(&text);
    int64_t value = 0, exponent = 0;

    if (!number_digits(&text, base, &value))
        return false;
    if (base == 10 && *text == '.') {
        text++;
        exponent = -number_digits(&text, base, &value);
    }
    if (base == 10 && (*text == 'e' || *text == 'E')) {
        int64_t power = 0;

        text++;
        const bool down = number_negative(&text);
        if (!number_digits(&text, base, &power) || power > EXPONENT_MAX)
            return false;
        exponent += down ? -power : power;
    }
    const int64_t unit = with_unit ? number_unit(text) : *text == '\0';
    value = number_grow(value, unit, 0);
    for (; exponent > 0; exponent--)
        value = number_grow(value, 10, 0);
    for (; exponent < 0 && value % 10 == 0; exponent++)
        value /= 10;
    if (!unit || exponent)
        return false;
    *out = negative ? -value : value;
    return true;
}
