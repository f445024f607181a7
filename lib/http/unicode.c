#include "http/unicode.h"

#include <ctype.h>

#define ESCAPE_BYTES ((size_t)6) /* \uXXXX */

enum surrogate { NONE, HIGH, LOW };

static enum surrogate unicode_surrogate(const uint8_t *p, size_t left)
{
    if (left < ESCAPE_BYTES || p[0] != '\\' || p[1] != 'u' || tolower(p[2]) != 'd' ||
        !isxdigit(p[3]) || !isxdigit(p[4]) || !isxdigit(p[5]) || p[3] < '8')
        return NONE;
    return tolower(p[3]) < 'c' ? HIGH : LOW;
}

/* The length of the character or escape at p; 0 when it is broken. */
static size_t unicode_length(const uint8_t *p, size_t left)
{
    if (*p >= 0x80)
        return wk_jsonbuf_utf8(p, left);
    const enum surrogate first = unicode_surrogate(p, left);

    if (first == NONE)
        return left > 1 && p[0] == '\\' && p[1] == '\\' ? 2 : 1;
    if (first == HIGH && unicode_surrogate(p + ESCAPE_BYTES, left - ESCAPE_BYTES) == LOW)
        return 2 * ESCAPE_BYTES;
    return 0;
}

size_t wk_unicode_repair(wkim_slice text, struct wk_jsonbuf *out)
{
    size_t copied = 0, replaced = 0;

    for (size_t at = 0; at < text.n;) {
        const size_t n = unicode_length(text.p + at, text.n - at);

        at += n;
        if (n)
            continue;
        wk_jsonbuf_raw(out, (const char *)text.p + copied, at - copied);
        wk_jsonbuf_lit(out, WK_UNICODE_REPLACEMENT);
        at += text.p[at] == '\\' ? ESCAPE_BYTES : 1;
        copied = at;
        replaced++;
    }
    wk_jsonbuf_raw(out, (const char *)text.p + copied, text.n - copied);
    return replaced;
}
