/* Any bytes as a compressed WebSocket message: fragmentation may not change the result. And any
 * bytes, deflated as several final blocks, come back whole. The first byte is the fragment size. */
#define ZLIB_CONST
#include <zlib.h>

#include "base/buf.h"
#include "base/error.h"
#include "listen/ws_frame.h"
#include "listen/ws_inflate.h"

static unsigned inflate_message(wkim_slice in, size_t step, bool text, struct wk_buf *out)
{
    struct wk_ws_inflater *z = NULL;
    wkim_slice chunk;
    unsigned code = 0;

    for (size_t at = 0; !code && at < in.n; at += step) {
        const bool last = in.n - at <= step;

        code = wk_ws_inflate_add(&z, wk_slice(in.p + at, last ? in.n - at : step), text, last);
        while (!code && (code = wk_ws_inflate_peek(&z, &chunk)) == 0 && chunk.n) {
            wk_buf_bytes(out, chunk.p, chunk.n);
            wk_ws_inflate_consume(z);
        }
    }
    WK_ASSERT((code || !z) && out->n <= WK_WS_MESSAGE_BYTES_MAX);
    wk_ws_inflate_free(&z);
    return code;
}

static void put_final_block(struct wk_buf *out, const uint8_t *p, size_t n)
{
    z_stream z = { .next_in = p, .avail_in = (uInt)n, .avail_out = (uInt)(2 * n + 64) };

    WK_ASSERT(deflateInit2(&z, 1, Z_DEFLATED, -9, 1, Z_DEFAULT_STRATEGY) == Z_OK);
    WK_ASSERT(wk_buf_reserve(out, z.avail_out) == WKIM_OK);
    z.next_out = out->p + out->n;
    WK_ASSERT(deflate(&z, Z_FINISH) == Z_STREAM_END);
    out->n += z.total_out;
    (void)deflateEnd(&z);
}

static bool holds(const struct wk_buf *b, const uint8_t *p, size_t n)
{
    return b->n == n && (!n || memcmp(b->p, p, n) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wk_buf whole = { 0 }, parts = { 0 }, packed = { 0 };

    if (size < 2)
        return 0;
    const wkim_slice in = wk_slice(data + 1, size - 1);
    const size_t step = data[0] / 2u + 1;
    const bool text = data[0] & 1;
    const bool valid = inflate_message(in, in.n, text, &whole) == 0;

    WK_ASSERT(valid == (inflate_message(in, step, text, &parts) == 0));
    WK_ASSERT(!valid || holds(&parts, whole.p, whole.n));

    put_final_block(&packed, in.p, in.n / 2);
    put_final_block(&packed, in.p + in.n / 2, in.n - in.n / 2);
    wk_buf_u8(&packed, 0);
    parts.n = 0;
    WK_ASSERT(inflate_message(wk_slice(packed.p, packed.n), step, false, &parts) == 0);
    WK_ASSERT(holds(&parts, in.p, in.n));
    wk_buf_fini(&whole);
    wk_buf_fini(&parts);
    wk_buf_fini(&packed);
    return 0;
}
