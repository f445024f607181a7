#include "listen/ws_inflate.h"

#include <zlib.h>

#include "base/buf.h"
#include "base/mem.h"
#include "listen/ws_frame.h"

#define CHUNK_BYTES 8192

enum { INVALID_DATA = 1007, TOO_LARGE = 1009, INTERNAL_ERROR = 1011 };

struct wk_ws_inflater {
    z_stream stream;
    struct wk_buf input;
    uint32_t utf8;
    bool text, last;
    size_t chunk_size, message_size;
    uint8_t chunk[CHUNK_BYTES];
};

unsigned wk_ws_inflate_add(struct wk_ws_inflater **inflater, wkim_slice part, bool text, bool last)
{
    static const uint8_t omitted_trailer[] = { 0, 0, 0xff, 0xff };
    struct wk_ws_inflater *z = *inflater;

    if (!z) {
        z = wk_calloc(1, sizeof(*z));
        if (!z || inflateInit2(&z->stream, -MAX_WBITS) != Z_OK) {
            wk_free(z);
            return INTERNAL_ERROR;
        }
        z->text = text;
        *inflater = z;
    }
    z->last = last;
    z->input.n = 0;
    wk_buf_bytes(&z->input, part.p, part.n);
    if (last)
        wk_buf_bytes(&z->input, omitted_trailer, sizeof(omitted_trailer));
    z->stream.next_in = z->input.p;
    z->stream.avail_in = (uInt)z->input.n;
    return z->input.oom ? INTERNAL_ERROR : 0;
}

static unsigned inflate_next_chunk(struct wk_ws_inflater *z)
{
    int rc;

    z->stream.next_out = z->chunk;
    z->stream.avail_out = CHUNK_BYTES;
    /* More blocks may follow a final one (RFC 7692) and refer back to it, so the window is kept. */
    while ((rc = inflate(&z->stream, Z_SYNC_FLUSH)) == Z_STREAM_END)
        if (inflateResetKeep(&z->stream) != Z_OK)
            return INTERNAL_ERROR;
    if (rc != Z_OK && rc != Z_BUF_ERROR)
        return rc == Z_MEM_ERROR ? INTERNAL_ERROR : INVALID_DATA;
    z->chunk_size = CHUNK_BYTES - z->stream.avail_out;
    z->message_size += z->chunk_size;
    if (z->message_size > WK_WS_MESSAGE_BYTES_MAX)
        return TOO_LARGE;
    return z->text && !wk_ws_check_utf8(&z->utf8, z->chunk, z->chunk_size) ? INVALID_DATA : 0;
}

unsigned wk_ws_inflate_peek(struct wk_ws_inflater **inflater, wkim_slice *chunk)
{
    struct wk_ws_inflater *z = *inflater;
    unsigned code = z->chunk_size ? 0 : inflate_next_chunk(z);

    *chunk = wk_slice(z->chunk_size ? z->chunk : NULL, z->chunk_size);
    if (!code && !z->chunk_size && z->last) {
        code = z->utf8 ? INVALID_DATA : 0; /* the text ends inside a character */
        wk_ws_inflate_free(inflater);
    }
    return code;
}

void wk_ws_inflate_consume(struct wk_ws_inflater *inflater)
{
    inflater->chunk_size = 0;
}

void wk_ws_inflate_free(struct wk_ws_inflater **inflater)
{
    struct wk_ws_inflater *z = *inflater;

    if (!z)
        return;
    (void)inflateEnd(&z->stream);
    wk_buf_fini(&z->input);
    wk_free(z);
    *inflater = NULL;
}
