/* The EasySDKs want a payload as a JSON object inside the frame.  A sender chooses its bytes, so
 * unchecked ones could close the object and add members to the frame, or make it unreadable.
 *
 * The scanner proves that the brackets, commas and colons form one object.  This file checks the
 * strings, numbers and words that it steps over.  Jansson would build a tree of up to 1 MiB for
 * that on a shard's thread, and it refuses integers beyond 64 bits, which are valid.
 *
 * What passes is valid by RFC 8259.  It also has no lone surrogate and no number beyond a double,
 * for which strict clients reject the whole frame, and the frame stays within WK_JSON_DEPTH_MAX. */
#include "proto/json_check.h"

#include <float.h>
#include <jansson.h>

#include "base/error.h"
#include "base/limits.h"
#include "proto/json_text.h"
#include "proto/jsonrpc.h"

enum {
    FRAME_LEVELS = 2, /* the frame and its params enclose the payload */
    ESCAPE_BYTES = 6, /* \uXXXX */
    HIGH_SURROGATE = 0xd800,
    LOW_SURROGATE = 0xdc00,
    SURROGATE_MASK = 0xfc00
};

wkim_slice wk_json_trim(wkim_slice text)
{
    while (text.n && wk_json_is_blank(text.p[text.n - 1]))
        text.n--;
    while (text.n && wk_json_is_blank(text.p[0]))
        text = wk_slice(text.p + 1, text.n - 1);
    return text;
}

/* Each of the next functions returns the end of what begins at p, or NULL if it is not valid.  The
 * object's closing brace stops their loops, so they need not compare p with `end`. */

static const uint8_t *check_escape(const uint8_t *p, const uint8_t *end)
{
    const int unit = wk_json_escaped_unit(p, end);

    if (unit < 0)
        return p[1] && strchr("\"\\/bfnrt", p[1]) ? p + 2 : NULL;
    p += ESCAPE_BYTES;
    if ((unit & SURROGATE_MASK) == HIGH_SURROGATE)
        return (wk_json_escaped_unit(p, end) & SURROGATE_MASK) == LOW_SURROGATE ? p + ESCAPE_BYTES
                                                                                : NULL;
    return (unit & SURROGATE_MASK) == LOW_SURROGATE ? NULL : p;
}

static const uint8_t *check_string(const uint8_t *p, const uint8_t *end)
{
    for (p++; p;) {
        p += wk_json_run(p, (size_t)(end - p), true);
        WK_ASSERT(p < end); /* the scanner has found its closing quote */
        if (*p == '"')
            return p + 1;
        if (*p < ' ')
            return NULL;
        if (*p == '\\') {
            p = check_escape(p, end);
        } else {
            const size_t n = wk_utf8_length(p, (size_t)(end - p));
            p = n ? p + n : NULL;
        }
    }
    return NULL;
}

static const uint8_t *check_digits(const uint8_t *p)
{
    const uint8_t *first = p;

    while (*p >= '0' && *p <= '9')
        p++;
    return p == first ? NULL : p;
}

static bool check_fits_double(const uint8_t *p, const uint8_t *end)
{
    json_t *number = json_loadb((const char *)p, (size_t)(end - p),
                                JSON_DECODE_ANY | JSON_DECODE_INT_AS_REAL, NULL);
    const bool fits = number != NULL;

    json_decref(number);
    return fits;
}

static const uint8_t *check_number(const uint8_t *first)
{
    const uint8_t *p = first + (*first == '-');

    p = *p == '0' ? p + 1 : check_digits(p);
    if (p && *p == '.')
        p = check_digits(p + 1);
    if (!p)
        return NULL;
    size_t magnitude = (size_t)(p - first); /* at least the power of ten of the number */
    if (*p == 'e' || *p == 'E') {
        const bool negative = p[1] == '-';
        const uint8_t *digit = p + 1 + (negative || p[1] == '+');
        size_t exponent = 0;

        p = check_digits(digit);
        for (; p && !negative && digit < p && exponent <= DBL_MAX_10_EXP; digit++)
            exponent = exponent * 10 + (size_t)(*digit - '0');
        magnitude += exponent;
    }
    return p && (magnitude <= DBL_MAX_10_EXP || check_fits_double(first, p)) ? p : NULL;
}

static const uint8_t *check_word(const uint8_t *p, const char *word)
{
    while (*word && *p == (uint8_t)*word) {
        p++;
        word++;
    }
    return *word ? NULL : p;
}

static const uint8_t *check_scalar(const uint8_t *p)
{
    switch (*p) {
    case 't': p = check_word(p, "true"); break;
    case 'f': p = check_word(p, "false"); break;
    case 'n': p = check_word(p, "null"); break;
    default: p = check_number(p); break;
    }
    const bool ends = p && (*p == ',' || *p == '}' || *p == ']' || wk_json_is_blank(*p));
    return ends ? p : NULL;
}

bool wk_json_is_payload_object(wkim_slice text)
{
    text = wk_json_trim(text);
    if (text.n == 0 || wk_json_extent(text) != text.n)
        return false;
    const uint8_t *p = text.p, *end = p + text.n;
    unsigned depth = FRAME_LEVELS;

    while (p && p < end && depth <= WK_JSON_DEPTH_MAX) {
        if (*p == '"') {
            p = check_string(p, end);
        } else if (*p == '{' || *p == '[') {
            depth++;
            p++;
        } else if (*p == '}' || *p == ']') {
            depth--;
            p++;
        } else if (*p == ',' || *p == ':' || wk_json_is_blank(*p)) {
            p++;
        } else {
            p = check_scalar(p);
        }
    }
    return p == end;
}

static uint8_t *check_put_utf8(uint8_t *to, uint32_t code)
{
    static const uint8_t leads[] = { 0x00, 0xc0, 0xe0, 0xf0 };
    const int more = (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);

    *to++ = (uint8_t)(leads[more] | code >> 6 * more);
    for (int i = more; i-- > 0;)
        *to++ = (uint8_t)(0x80 | (code >> 6 * i & 0x3f));
    return to;
}

/* Returns the character of the escape at *p, and moves behind it. */
static uint32_t check_take_escape(const uint8_t **p, const uint8_t *end)
{
    static const uint8_t controls[UINT8_MAX + 1] = {
        ['b'] = '\b', ['f'] = '\f', ['n'] = '\n', ['r'] = '\r', ['t'] = '\t'
    };
    const int unit = wk_json_escaped_unit(*p, end);
    const uint8_t letter = (*p)[1];

    *p += unit < 0 ? 2 : ESCAPE_BYTES;
    if (unit < 0)
        return controls[letter] ? controls[letter] : letter;
    const int low = (unit & SURROGATE_MASK) == HIGH_SURROGATE ? wk_json_escaped_unit(*p, end) : -1;
    if ((low & SURROGATE_MASK) != LOW_SURROGATE)
        return (uint32_t)unit;
    *p += ESCAPE_BYTES;
    return (uint32_t)(0x10000 + ((unit - HIGH_SURROGATE) << 10) + (low - LOW_SURROGATE));
}

wkim_slice wk_json_unquote(struct wk_buf *copy, wkim_slice value)
{
    if (value.n < 2 || value.p[0] != '"')
        return WK_LIT("");
    const uint8_t *p = value.p + 1, *end = value.p + value.n - 1;

    if (!memchr(p, '\\', value.n - 2))
        return wk_slice(p, value.n - 2);
    copy->n = 0;
    copy->oom |= wk_buf_reserve(copy, value.n) != WKIM_OK; /* no escape is shorter than its text */
    if (copy->oom)
        return WK_LIT("");
    uint8_t *to = copy->p;

    while (p < end) {
        if (*p == '\\')
            to = check_put_utf8(to, check_take_escape(&p, end));
        else
            *to++ = *p++;
    }
    copy->n = (size_t)(to - copy->p);
    return wk_buf_slice(copy);
}
