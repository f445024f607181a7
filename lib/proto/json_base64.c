#include "proto/json_text.h"
#include "base/error.h"
#include "proto/jsonrpc.h"

#define SEXTET(c)                                                                                  \
    ((c) >= 'A' && (c) <= 'Z'   ? (c) - 'A'                                                        \
     : (c) >= 'a' && (c) <= 'z' ? (c) - 'a' + 26                                                   \
     : (c) >= '0' && (c) <= '9' ? (c) - '0' + 52                                                   \
     : (c) == '+'               ? 62                                                               \
     : (c) == '/'               ? 63                                                               \
                                : -1)
#define SEXTETS_4(c) SEXTET(c), SEXTET((c) + 1), SEXTET((c) + 2), SEXTET((c) + 3)
#define SEXTETS_16(c) SEXTETS_4(c), SEXTETS_4((c) + 4), SEXTETS_4((c) + 8), SEXTETS_4((c) + 12)
#define SEXTETS_64(c)                                                                              \
    SEXTETS_16(c), SEXTETS_16((c) + 16), SEXTETS_16((c) + 32), SEXTETS_16((c) + 48)

/* A table, because comparisons of random text are branches that cannot be predicted. */
static const int16_t sextets[256] = { SEXTETS_64(0), SEXTETS_64(64), SEXTETS_64(128),
                                      SEXTETS_64(192) };

wkim_ssize wk_json_base64_decode(uint8_t *out, wkim_slice text)
{
    uint32_t bits = 0;
    unsigned have = 0, pads = 0;
    size_t n = 0, i = 0;
    for (; text.n - i >= 4; i += 4) { /* whole groups, up to padding, a line break or an error */
        const uint8_t *p = text.p + i;
        const uint32_t v = (uint32_t)sextets[p[0]] << 18 | (uint32_t)sextets[p[1]] << 12 |
                           (uint32_t)sextets[p[2]] << 6 | (uint32_t)sextets[p[3]];
        if (v >> 24)
            break;
        out[n++] = (uint8_t)(v >> 16);
        out[n++] = (uint8_t)(v >> 8);
        out[n++] = (uint8_t)v;
    }
    for (; i < text.n; i++) {
        const uint8_t c = text.p[i];
        if (c == '\r' || c == '\n')
            continue;
        const int v = c == '=' ? 0 : sextets[c];
        if (v < 0 || (pads && c != '=') || (c == '=' && have < 2))
            return WKIM_EPROTO;
        pads += c == '=';
        bits = bits << 6 | (uint32_t)v;
        if (++have < 4)
            continue;
        out[n++] = (uint8_t)(bits >> 16);
        if (pads < 2)
            out[n++] = (uint8_t)(bits >> 8);
        if (pads < 1)
            out[n++] = (uint8_t)bits;
        have = 0;
        bits = 0;
    }
    /* A complete group ends with have == 0; '=' at the start of a group was refused above. */
    return have == 0 ? (wkim_ssize)n : WKIM_EPROTO;
}

void wk_json_base64_encode(uint8_t *out, wkim_slice in)
{
    static const char alphabet[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    size_t i = 0;
    for (; i + 3 <= in.n; i += 3) {
        const uint32_t v = (uint32_t)in.p[i] << 16 | (uint32_t)in.p[i + 1] << 8 | in.p[i + 2];
        *out++ = (uint8_t)alphabet[v >> 18];
        *out++ = (uint8_t)alphabet[v >> 12 & 63];
        *out++ = (uint8_t)alphabet[v >> 6 & 63];
        *out++ = (uint8_t)alphabet[v & 63];
    }
    const size_t rest = in.n - i;
    if (rest == 0)
        return;
    const uint32_t v = (uint32_t)in.p[i] << 16 | (rest == 2 ? (uint32_t)in.p[i + 1] << 8 : 0);
    *out++ = (uint8_t)alphabet[v >> 18];
    *out++ = (uint8_t)alphabet[v >> 12 & 63];
    *out++ = rest == 2 ? (uint8_t)alphabet[v >> 6 & 63] : '=';
    *out++ = '=';
}

void wk_json_base64(struct wk_buf *out, wkim_slice s)
{
    const size_t n = WK_JSON_BASE64_LEN(s.n);

    if (wk_buf_reserve(out, n) != WKIM_OK) {
        out->oom = true;
        return;
    }
    wk_json_base64_encode(out->p + out->n, s);
    out->n += n;
}
