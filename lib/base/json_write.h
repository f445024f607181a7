/* Writes JSON strings.  Invalid UTF-8 becomes U+FFFD. */
#ifndef WK_BASE_JSON_WRITE_H
#define WK_BASE_JSON_WRITE_H
#include "base/base64.h"
#include "base/buf.h"

#define WK_UNICODE_REPLACEMENT "\xef\xbf\xbd"

/* All styles decode to the same text.  Each keeps the bytes of a released format. */
enum wk_json_style {
    WK_JSON_PLAIN, /* HTTP responses */
    WK_JSON_HTML,  /* as Go writes it: <, >, &, U+2028 and U+2029 are escaped too */
    WK_JSON_CODES  /* bundles: every escape is numeric */
};
void wk_json_quote(struct wk_buf *out, wkim_slice s, enum wk_json_style style);
void wk_json_string(struct wk_buf *out, wkim_slice s); /* in WK_JSON_HTML */
void wk_json_escape(struct wk_buf *out, wkim_slice s); /* the same without the quotes */
void wk_json_base64(struct wk_buf *out, wkim_slice s); /* without quotes */

/* With quotes, into space that the caller has reserved.  They return the new end. */
#define WK_JSON_STR_MAX(n) (6 * (n) + 2)
#define WK_JSON_BASE64_MAX(n) (WK_BASE64_LEN(n) + 2)
char *wk_json_put_str(char *p, wkim_slice s); /* in WK_JSON_PLAIN */
char *wk_json_put_base64(char *p, wkim_slice s);

/* Length of the run at p without '"' and '\\'; with `ascii`, also without control characters and
 * bytes above 0x7f.  Looks at eight bytes at a time. */
static inline size_t wk_json_run(const uint8_t *p, size_t n, bool ascii)
{
    const uint64_t ones = UINT64_MAX / 255;
    size_t i = 0;

    for (uint64_t w; n - i >= sizeof(w); i += sizeof(w)) {
        memcpy(&w, p + i, sizeof(w));
        /* A subtraction sets the high bit of a byte that is below what is subtracted. */
        uint64_t stops = (((w ^ ones * '"') - ones) | ((w ^ ones * '\\') - ones)) & ~w;
        if (ascii)
            stops |= w | (w - ones * ' ');
        if (stops & ones * 0x80)
            break;
    }
    while (i < n && p[i] != '"' && p[i] != '\\' && (!ascii || (p[i] >= ' ' && p[i] < 0x80)))
        i++;
    return i;
}
#endif
