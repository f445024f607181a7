/* Text level of the JSON-RPC form; private to proto/. */
#ifndef WK_PROTO_JSON_TEXT_H
#define WK_PROTO_JSON_TEXT_H
#include "base/mem.h"
#include "base/slice.h"

/* Case of ASCII letters is ignored. */
bool wk_json_key_eq(wkim_slice key, const char *name);
bool wk_json_name_eq(const char *key, const char *name); /* the same for a key with a NUL */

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

/* One object, changed so that the parser accepts it.  The protocol allows more than the parser
 * does: invalid UTF-8 and lone surrogates become U+FFFD, numbers that are no int64 become 0.5. */
struct wk_json_text {
    wkim_slice text;    /* borrowed from the input when nothing had to change, else in the arena */
    wkim_slice payload; /* raw text of params.payload, borrowed from the input; n = 0: not seen */
    bool cut;           /* the payload is a string, and `text` holds "" in its place */
};
/* WKIM_OK, WKIM_ENOMEM; WKIM_ETOOBIG: the text has more than WK_JSON_PARSED_BYTES_MAX. */
int wk_json_repair(struct wk_json_text *out, wkim_slice object, struct wk_arena *arena);
/* Raw value without blanks between its tokens, in the arena.  WKIM_OK or WKIM_ENOMEM. */
int wk_json_compact(wkim_slice *out, wkim_slice raw, struct wk_arena *arena);

/* Decodes a JSON string (`raw` includes the quotes) that holds base64: escapes for ASCII characters
 * only.  The result lies in the arena.  WKIM_OK, WKIM_ENOMEM, or WKIM_EPROTO. */
int wk_json_ascii(wkim_slice *out, wkim_slice raw, struct wk_arena *arena);

/* Standard alphabet, padding required, CR and LF skipped.  Bytes written to out (at most
 * n / 4 * 3), or WKIM_EPROTO. */
wkim_ssize wk_json_base64_decode(uint8_t *out, wkim_slice text);
#define WK_JSON_BASE64_LEN(n) (((n) + 2) / 3 * 4)
void wk_json_base64_encode(uint8_t *out, wkim_slice in);
#endif
