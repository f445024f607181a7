/* WebSocket (RFC 6455) on the bytes of a connection: the upgrade, and one packet per message, as
 * the SDKs send and expect them.  No extension is offered. */
#include "wkload.h"

#include <string.h>

/* The example of RFC 6455 1.3. */
#define KEY "dGhlIHNhbXBsZSBub25jZQ=="
#define ACCEPT "s3pPLMBiTxaQ9kYGzzhZRbK+xOo="

enum { FIN = 0x80, MASKED = 0x80, MASK_BYTES = 4 };
enum { TEXT = 1, BINARY = 2, CLOSE = 8, PING = 9, PONG = 10 };

void websocket_request(struct conn *c, const char *host)
{
    const size_t room = strlen(host) + 256;

    bytes_reserve(&c->out, room);
    c->out.n += (size_t)snprintf((char *)c->out.p + c->out.n, room,
                                 "GET / HTTP/1.1\r\nHost: %s\r\nUpgrade: websocket\r\n"
                                 "Connection: Upgrade\r\nSec-WebSocket-Key: " KEY "\r\n"
                                 "Sec-WebSocket-Version: 13\r\n\r\n",
                                 host);
}

size_t websocket_take_answer(struct worker *w, struct conn *c, const uint8_t *p, size_t n)
{
    const uint8_t *end = memmem(p, n, "\r\n\r\n", 4);

    if (!end)
        return 0;
    const size_t size = (size_t)(end - p) + 4;
    if (size > 12 && memcmp(p, "HTTP/1.1 101", 12) == 0 &&
        memmem(p, size, ACCEPT, strlen(ACCEPT))) {
        conn_log_in(w, c);
    } else {
        const uint8_t *line_end = memchr(p, '\r', size);
        load_fail(w->load, FAIL_CONNECT, "%s: no WebSocket upgrade: %.*s", c->uid,
                  (int)(line_end - p), (const char *)p);
        conn_close(w, c);
    }
    return size;
}

/* Frames the n bytes that lie WS_HEAD_BYTES_MAX behind the end of the output. */
static void websocket_frame(struct worker *w, struct conn *c, unsigned opcode, size_t n)
{
    uint8_t *to = c->out.p + c->out.n;
    const uint8_t *from = to + WS_HEAD_BYTES_MAX;
    const size_t length_bytes = n < 126 ? 0 : n < 65536 ? 2 : 8;
    uint8_t mask[2 * MASK_BYTES];
    uint64_t key, word;
    size_t i;

    *to++ = (uint8_t)(FIN | opcode);
    *to++ = (uint8_t)(MASKED | (length_bytes == 0 ? n : length_bytes == 2 ? 126 : 127));
    for (i = length_bytes; i > 0; i--)
        *to++ = (uint8_t)((uint64_t)n >> 8 * (i - 1));
    w->mask = w->mask * 1664525u + 1013904223u;
    key = (uint64_t)w->mask << 32 | w->mask;
    memcpy(mask, &key, sizeof(key));
    memcpy(to, mask, MASK_BYTES);
    to += MASK_BYTES;
    for (i = 0; i + sizeof(word) <= n; i += sizeof(word)) {
        memcpy(&word, from + i, sizeof(word));
        word ^= key;
        memcpy(to + i, &word, sizeof(word));
    }
    for (; i < n; i++)
        to[i] = from[i] ^ mask[i % MASK_BYTES];
    c->out.n = (size_t)(to + n - c->out.p);
}

static unsigned websocket_opcode(const struct worker *w)
{
    return w->load->options.jsonrpc ? TEXT : BINARY;
}

void websocket_wrap(struct worker *w, struct conn *c, size_t n)
{
    websocket_frame(w, c, websocket_opcode(w), n);
}

static void websocket_on_frame(struct worker *w, struct conn *c, uint8_t first, const uint8_t *p,
                               size_t n)
{
    if (first == (FIN | websocket_opcode(w))) {
        if ((n && conn_take_packet(w, c, p, n) == n) || c->state == CONN_CLOSED)
            return;
        load_fail(w->load, FAIL_PROTOCOL, "%s: a WebSocket message is not one packet", c->uid);
    } else if (first == (FIN | PING)) {
        bytes_reserve(&c->out, WS_HEAD_BYTES_MAX + n);
        memcpy(c->out.p + c->out.n + WS_HEAD_BYTES_MAX, p, n);
        websocket_frame(w, c, PONG, n);
        worker_wants_flush(w, c);
        return;
    } else if (first == (FIN | CLOSE)) {
        load_fail(w->load, c->state == CONN_LOGIN ? FAIL_LOGIN : FAIL_CLOSED,
                  "%s: WebSocket closed by the server, code %d", c->uid,
                  n >= 2 ? p[0] << 8 | p[1] : 1005);
    } else {
        load_fail(w->load, FAIL_PROTOCOL, "%s: unexpected WebSocket frame 0x%02x", c->uid, first);
    }
    conn_close(w, c);
}

size_t websocket_take_frame(struct worker *w, struct conn *c, const uint8_t *p, size_t n)
{
    if (n < 2)
        return 0;
    if (p[1] & MASKED) {
        load_fail(w->load, FAIL_PROTOCOL, "%s: a masked WebSocket frame", c->uid);
        conn_close(w, c);
        return 0;
    }
    const size_t head = p[1] == 127 ? 10 : p[1] == 126 ? 4 : 2;
    uint64_t size = head == 2 ? p[1] : 0;
    if (n < head)
        return 0;
    for (size_t i = 2; i < head; i++)
        size = size << 8 | p[i];
    if (size > n - head)
        return 0;
    websocket_on_frame(w, c, p[0], p + head, (size_t)size);
    return head + (size_t)size;
}
