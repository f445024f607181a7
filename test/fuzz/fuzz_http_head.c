/* Any bytes as an HTTP request with a chunked body. An accepted head has one unambiguous length,
 * and reading byte by byte gives the same result as reading all at once. */
#include "base/buf.h"
#include "base/error.h"
#include "http/head.h"

static bool within(wkim_slice part, wkim_slice text)
{
    return !part.n || (part.p >= text.p && part.p + part.n <= text.p + text.n);
}

static void check_head(wkim_slice text)
{
    struct wk_head h;
    const int status = wk_head_parse(&h, text);

    if (status) {
        WK_ASSERT(status == 400 || status == 417 || status == 501 || status == 505);
        return;
    }
    const wkim_slice length = wk_head_field(&h, "content-length");

    WK_ASSERT(h.method.n && within(h.method, text) && within(h.query, text));
    WK_ASSERT(within(h.fields, text) && within(length, text));
    WK_ASSERT(h.path.n && (h.path.p[0] == '/' || wk_head_same(h.path, "*")));
    WK_ASSERT(!memchr(h.path.p, '\r', h.path.n) && !memchr(h.path.p, 0, h.path.n));
    WK_ASSERT(h.chunked == (wk_head_field(&h, "transfer-encoding").p != NULL));
    WK_ASSERT(length.p ? !h.chunked : h.length == 0);
}

/* Appends the body's data, the last result and the number of bytes used. */
static void read_chunks(wkim_slice body, size_t step, struct wk_buf *out)
{
    struct wk_chunked state = { 0 };
    enum wk_chunked_step result = WK_CHUNKED_MORE;
    wkim_slice in = wk_slice(body.p, 0), piece;

    while (result == WK_CHUNKED_MORE && in.p < body.p + body.n) {
        in.n = step;
        while ((result = wk_chunked_next(&state, &in, &piece)) == WK_CHUNKED_DATA)
            wk_buf_bytes(out, piece.p, piece.n);
    }
    wk_buf_u8(out, (uint8_t)result);
    wk_buf_u32(out, (uint32_t)(in.p - body.p));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wk_buf whole = { 0 }, bytewise = { 0 };
    size_t seen = 0, found = 0;
    const size_t end = wk_head_end(data, size, &seen);

    seen = 0;
    for (size_t n = 1; n <= size && !found; n++)
        found = wk_head_end(data, n, &seen);
    WK_ASSERT(found == end && end <= size);
    if (end)
        check_head(wk_slice(data, end));
    read_chunks(wk_slice(data + end, size - end), size - end, &whole);
    read_chunks(wk_slice(data + end, size - end), 1, &bytewise);
    WK_ASSERT(whole.n == bytewise.n && memcmp(whole.p, bytewise.p, whole.n) == 0);
    wk_buf_fini(&whole);
    wk_buf_fini(&bytewise);
    return 0;
}
