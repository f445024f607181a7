/* Any bytes as those of a WebSocket client: a request, then frames.  However they are cut, the same
 * bytes of payload and the same end come out. */
#include "listen/ws_frame.h"
#include "listen/ws_request.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "net/net.h"

struct outcome {
    uint32_t sum, controls; /* of payload, in its order; of control frames */
    unsigned code;          /* of the error, 0: none */
};

static void add(uint32_t *sum, const uint8_t *p, size_t n)
{
    for (size_t i = 0; i < n; i++)
        *sum = *sum * 31 + p[i] + 1;
}

static struct outcome read_frames(const uint8_t *data, size_t size, size_t step)
{
    struct wk_ws_frames f = { .may_compress = 1 };
    struct outcome o = { 0 };

    for (size_t i = 0; i < size; i += step) {
        size_t n = size - i < step ? size - i : step, used = 0;
        uint8_t *piece = malloc(n), *p = piece; /* of its size: a step too far is seen */

        WK_ASSERT(piece);
        memcpy(piece, data + i, n);
        for (; n && !o.code; p += used, n -= used) {
            unsigned code = 0;
            enum wk_ws_got got = wk_ws_read(&f, p, n, &used, &code);

            WK_ASSERT(used > 0 && used <= n);
            if (got == WK_WS_GOT_DATA)
                add(&o.sum, p, used);
            if (got == WK_WS_GOT_COMPRESSED)
                add(&o.sum, p, code);
            if (got == WK_WS_GOT_CONTROL) {
                WK_ASSERT(code >= WK_WS_CLOSE && code <= WK_WS_PONG);
                add(&o.controls, f.control, f.n_control);
            }
            if (got == WK_WS_GOT_ERROR)
                o.code = code;
        }
        free(piece);
        if (o.code)
            break;
    }
    return o;
}

static size_t read_request(const uint8_t *data, size_t size)
{
    struct wk_ws_look whole = { 0 }, cut = { 0 };
    struct wk_ws_request r;
    char answer[WK_WS_ANSWER_BYTES_MAX], client[INET6_ADDRSTRLEN];
    enum wk_ws_verdict v = wk_ws_look(&whole, data, size), w = WK_WS_PART;

    for (size_t i = 0; i < size && w == WK_WS_PART; i++)
        w = wk_ws_look(&cut, data + i, 1);
    WK_ASSERT(v == w && whole.bytes == cut.bytes && whole.bytes <= size);
    (void)wk_trust_forwarded(&(struct wk_trust){ NULL, 0 }, (wkim_slice){ data, size }, client);
    if (v != WK_WS_WHOLE)
        return 0;
    if (wk_ws_upgrade(&r, (const char *)data, whole.bytes, 1, answer))
        WK_ASSERT(strncmp(answer, "HTTP/1.1 101 ", 13) == 0);
    WK_ASSERT(strstr(answer, "\r\n\r\n") != NULL);
    return whole.bytes;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const size_t request = read_request(data, size);
    const struct outcome all = read_frames(data + request, size - request, size + 1);

    for (size_t step = 1; step < 8; step += 3) {
        const struct outcome o = read_frames(data + request, size - request, step);

        WK_ASSERT(o.code == all.code && o.controls == all.controls);
        WK_ASSERT(o.code || o.sum == all.sum); /* data before an error may come in parts */
    }
    return 0;
}
