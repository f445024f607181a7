#include "base/json_write.h"

#include "base/error.h"
#include "base/hex.h"

#define PIECE_BYTES                                                                                \
    256 /* of text escaped at a time, so that no buffer grows for the worst case                   \
         */

static char *write_code(char *p, uint8_t high, uint8_t low)
{
    *p++ = '\\';
    *p++ = 'u';
    wk_hex_lower(p, (const uint8_t[]){ high, low }, 2);
    return p + 4;
}

static char *write_ascii(char *p, uint8_t c, enum wk_json_style style)
{
    static const char letters[128] = {
        ['"'] = '"', ['\\'] = '\\', ['\n'] = 'n', ['\r'] = 'r', ['\t'] = 't'
    };

    if (letters[c] && style != WK_JSON_CODES) {
        *p++ = '\\';
        *p++ = letters[c];
    } else if (letters[c] || c < ' ' ||
               (style == WK_JSON_HTML && (c == '<' || c == '>' || c == '&'))) {
        p = write_code(p, 0, c);
    } else {
        *p++ = (char)c;
    }
    return p;
}

/* Escapes the characters that begin in the first `bytes` of *s, and takes them off it. */
static char *write_escaped(char *p, wkim_slice *s, size_t bytes, enum wk_json_style style)
{
    const bool html = style == WK_JSON_HTML;

    for (size_t done = 0, n; done < bytes; done += n, s->p += n, s->n -= n) {
        const uint8_t *c = s->p;

        n = *c >= 0x80 ? wk_utf8_length(c, s->n) : html ? 0 : wk_json_run(c, bytes - done, true);
        if (html && n == 3 && c[0] == 0xe2 && c[1] == 0x80 && (c[2] & 0xfe) == 0xa8)
            p = write_code(p, 0x20, c[2] & 0x3f);
        else if (n)
            p = mempcpy(p, c, n);
        else if (*c < 0x80)
            p = write_ascii(p, *c, style);
        else
            p = html ? write_code(p, 0xff, 0xfd) : mempcpy(p, WK_UNICODE_REPLACEMENT, 3);
        n += !n;
    }
    return p;
}

static void write_append(struct wk_buf *out, wkim_slice s, enum wk_json_style style)
{
    char piece[WK_JSON_STR_MAX(PIECE_BYTES)];

    while (s.n) {
        const char *end = write_escaped(piece, &s, s.n < PIECE_BYTES ? s.n : PIECE_BYTES, style);

        wk_buf_bytes(out, piece, (size_t)(end - piece));
    }
}

void wk_json_quote(struct wk_buf *out, wkim_slice s, enum wk_json_style style)
{
    wk_buf_u8(out, '"');
    write_append(out, s, style);
    wk_buf_u8(out, '"');
}

void wk_json_string(struct wk_buf *out, wkim_slice s)
{
    wk_json_quote(out, s, WK_JSON_HTML);
}

void wk_json_escape(struct wk_buf *out, wkim_slice s)
{
    write_append(out, s, WK_JSON_HTML);
}

void wk_json_base64(struct wk_buf *out, wkim_slice s)
{
    out->oom |= wk_buf_reserve(out, WK_BASE64_LEN(s.n)) != WKIM_OK;
    if (out->oom || !s.n)
        return;
    wk_base64_encode((char *)out->p + out->n, s.p, s.n);
    out->n += WK_BASE64_LEN(s.n);
}

char *wk_json_put_str(char *p, wkim_slice s)
{
    *p++ = '"';
    p = write_escaped(p, &s, s.n, WK_JSON_PLAIN);
    *p++ = '"';
    return p;
}

char *wk_json_put_base64(char *p, wkim_slice s)
{
    *p++ = '"';
    wk_base64_encode(p, s.p, s.n);
    p += WK_BASE64_LEN(s.n);
    *p++ = '"';
    return p;
}
