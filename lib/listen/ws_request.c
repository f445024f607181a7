#include "listen/ws_request.h"

#include <libwebsockets.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define ACCEPT_GUID "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
#define WINDOW_BITS 12    /* of compressed output; each client costs four times the window */
#define WINDOW_BITS_MIN 9 /* the smallest that zlib can write */

#define ANSWER(status, length, text)                                                               \
    "HTTP/1.1 " status "\r\nContent-Type: text/plain\r\nContent-Length: " length                   \
    "\r\nConnection: close\r\n\r\n" text

enum { LOOK_METHOD, LOOK_HEADERS };

static enum wk_ws_verdict request_look_method(struct wk_ws_look *l, uint8_t c)
{
    static const char *const known[] = {
        "GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"
    };

    if (c != ' ') {
        if (l->n == WK_WS_METHOD_MAX)
            return WK_WS_NOT_HTTP;
        l->method[l->n++] = (char)c;
        /* Another protocol may never send a space, so each letter is checked as it comes. */
        return c >= 'A' && c <= 'Z' ? WK_WS_PART : WK_WS_NOT_HTTP;
    }
    for (size_t i = 0; i < sizeof(known) / sizeof(*known); i++)
        if (strcmp(known[i], l->method) == 0) {
            l->at = LOOK_HEADERS;
            l->n = 0;
            return WK_WS_PART;
        }
    return WK_WS_NOT_HTTP;
}

enum wk_ws_verdict wk_ws_look(struct wk_ws_look *l, const uint8_t *p, size_t n)
{
    enum wk_ws_verdict v = WK_WS_PART;

    for (size_t i = 0; i < n && v == WK_WS_PART; i++) {
        l->bytes++;
        if (l->at == LOOK_METHOD)
            v = request_look_method(l, p[i]);
        else if (l->bytes > WK_WS_REQUEST_BYTES_MAX)
            v = WK_WS_TOO_LONG;
        else if (p[i] == '\n' && l->n)
            v = WK_WS_WHOLE;
        else if (p[i] != '\r') /* a line may end with LF alone */
            l->n = p[i] == '\n';
    }
    return v;
}

const char *wk_ws_refusal(enum wk_ws_verdict v)
{
    if (v == WK_WS_TOO_LONG)
        return ANSWER("431 Request Header Fields Too Large", "55",
                      "Request line and headers may take 16384 bytes at most.\n");
    return ANSWER("400 Bad Request", "68",
                  "This port speaks WebSocket: it takes a GET with Upgrade: websocket.\n");
}

struct text {
    const char *p;
    size_t n;
};

static int request_is_space(char c)
{
    return c == ' ' || c == '\t' || c == '\r';
}

static struct text request_trim(const char *p, const char *end)
{
    while (p < end && request_is_space(*p))
        p++;
    while (end > p && request_is_space(end[-1]))
        end--;
    return (struct text){p, (size_t)(end - p)};
}

/* Value of the first header of that name; .p NULL: there is none. */
static struct text request_header(const char *head, size_t n, const char *name)
{
    const char *end = head + n, *line = memchr(head, '\n', n), *next;
    size_t length = strlen(name);

    for (; line && ++line < end; line = next) {
        next = memchr(line, '\n', (size_t)(end - line));
        if (next && (size_t)(next - line) > length && line[length] == ':' &&
            strncasecmp(line, name, length) == 0)
            return request_trim(line + length + 1, next);
    }
    return (struct text){NULL, 0};
}

/* 0: there is no such header, or it is too long. */
static int request_copy_header(const char *head, size_t n, const char *name, char *out, size_t cap)
{
    struct text t = request_header(head, n, name);

    out[0] = '\0';
    if (!t.p || t.n == 0 || t.n >= cap)
        return 0;
    memcpy(out, t.p, t.n);
    out[t.n] = '\0';
    return 1;
}

/* Takes the next part of a list out of it; .n 0: there is none. */
static struct text request_next_part(struct text *list, char separator)
{
    struct text item = {NULL, 0};

    while (list->n && item.n == 0) {
        const char *end = list->p + list->n, *at = memchr(list->p, separator, list->n);

        item = request_trim(list->p, at ? at : end);
        list->p = at ? at + 1 : end;
        list->n = (size_t)(end - list->p);
    }
    return item;
}

static struct text request_next_item(struct text *list)
{
    return request_next_part(list, ',');
}

static int request_is(struct text t, const char *word)
{
    return t.n == strlen(word) && strncasecmp(t.p, word, t.n) == 0;
}

static int request_has_item(struct text list, const char *word)
{
    for (struct text i = request_next_item(&list); i.n; i = request_next_item(&list))
        if (request_is(i, word))
            return 1;
    return 0;
}

/* The first protocol that the client offers.  0: it is no valid name, which must not get into the
 * answer. */
static int request_take_protocol(struct wk_ws_request *r, struct text list)
{
    struct text first = request_next_item(&list);

    for (size_t i = 0; i < first.n; i++)
        if (first.p[i] <= ' ' || first.p[i] > '~')
            return 0;
    r->protocol = (wkim_slice){(const uint8_t *)(first.n ? first.p : ""), first.n};
    return 1;
}

/* A window size from 8 to 15, which may be quoted; 0 for anything else. */
static uint8_t request_window_bits(struct text value)
{
    static const char *const sizes[] = { "8", "9", "10", "11", "12", "13", "14", "15" };

    if (value.n > 2 && value.p[0] == '"' && value.p[value.n - 1] == '"')
        value = (struct text){value.p + 1, value.n - 2};
    for (size_t i = 0; i < sizeof(sizes) / sizeof(*sizes); i++)
        if (request_is(value, sizes[i]))
            return (uint8_t)(8 + i);
    return 0;
}

/* One extension offer (RFC 7692 7.1).  It is declined if a parameter is unknown or invalid. */
static struct wk_ws_compression request_read_offer(struct text offer)
{
    const struct wk_ws_compression declined = {0, 0};
    struct wk_ws_compression c = {WINDOW_BITS, 0};
    struct text param;

    if (!request_is(request_next_part(&offer, ';'), "permessage-deflate"))
        return declined;
    while ((param = request_next_part(&offer, ';')).n) {
        const struct text name = request_next_part(&param, '=');
        const uint8_t bits = request_window_bits(request_trim(param.p, param.p + param.n));

        if (request_is(name, "server_max_window_bits") && bits >= WINDOW_BITS_MIN)
            c.window_bits = bits < c.window_bits ? bits : c.window_bits;
        else if (request_is(name, "server_no_context_takeover") && !param.n)
            c.no_context_takeover = 1;
        else if (!(request_is(name, "client_no_context_takeover") && !param.n) &&
                 !(request_is(name, "client_max_window_bits") && (bits || !param.n)))
            return declined;
    }
    return c;
}

/* Accepts the first usable offer and writes its response header.  Clients are told to keep no
 * context, so that an idle connection needs no inflater. */
static void request_negotiate(struct wk_ws_request *r, struct text offers, char *header, size_t cap)
{
    static const char limit[] = "server_max_window_bits";
    struct text offer = {NULL, 0};
    char window[32] = "";

    while (!r->compression.window_bits && (offer = request_next_item(&offers)).n)
        r->compression = request_read_offer(offer);
    if (!offer.n)
        return;
    if (memmem(offer.p, offer.n, limit, sizeof(limit) - 1))
        (void)snprintf(window, sizeof(window), "; %s=%d", limit, r->compression.window_bits);
    (void)snprintf(
        header, cap,
        "Sec-WebSocket-Extensions: permessage-deflate; client_no_context_takeover%s%s\r\n",
        r->compression.no_context_takeover ? "; server_no_context_takeover" : "", window);
}

/* 16 bytes in base64. */
static int request_key_is_good(const char *key)
{
    static const char letters[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

    return strlen(key) == 24 && strspn(key, letters) == 22 && strcmp(key + 22, "==") == 0;
}

static int request_refuse(char *answer, const char *status, const char *headers, const char *body)
{
    (void)snprintf(answer, WK_WS_ANSWER_BYTES_MAX,
                   "HTTP/1.1 %s\r\nContent-Type: text/plain\r\nContent-Length: %zu\r\n"
                   "Connection: close\r\n%s\r\n%s",
                   status, strlen(body), headers, body);
    return 0;
}

static void request_accept_upgrade(const struct wk_ws_request *r, const char *extensions,
                                   char *answer)
{
    char text[sizeof(r->key) + sizeof(ACCEPT_GUID)], accept[32];
    unsigned char digest[20];
    int n = snprintf(text, sizeof(text), "%s" ACCEPT_GUID, r->key);

    (void)lws_SHA1((unsigned char *)text, (size_t)n, digest);
    (void)lws_b64_encode_string((const char *)digest, sizeof(digest), accept, sizeof(accept));
    (void)snprintf(answer, WK_WS_ANSWER_BYTES_MAX,
                   "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n"
                   "Connection: Upgrade\r\nSec-WebSocket-Accept: %s\r\n%s%s%.*s%s\r\n",
                   accept, extensions, r->protocol.n ? "Sec-WebSocket-Protocol: " : "",
                   (int)r->protocol.n, (const char *)r->protocol.p, r->protocol.n ? "\r\n" : "");
}

int wk_ws_upgrade(struct wk_ws_request *r, const char *head, size_t n, int compress, char *answer)
{
    char version[8], extensions[160] = "";

    if (strncmp(head, "GET ", 4) != 0 ||
        !request_has_item(request_header(head, n, "Upgrade"), "websocket"))
        return request_refuse(answer, "426 Upgrade Required", "Upgrade: websocket\r\n",
                              "This port speaks WebSocket only.\n");
    if (!request_copy_header(head, n, "Sec-WebSocket-Version", version, sizeof(version)) ||
        strcmp(version, "13") != 0)
        return request_refuse(answer, "426 Upgrade Required",
                              "Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\n",
                              "WebSocket version 13 is needed.\n");
    if (!request_has_item(request_header(head, n, "Connection"), "upgrade") ||
        request_header(head, n, "Host").n == 0 ||
        !request_copy_header(head, n, "Sec-WebSocket-Key", r->key, sizeof(r->key)) ||
        !request_key_is_good(r->key))
        return request_refuse(
            answer, "400 Bad Request", "",
            "Connection: Upgrade, Host and a Sec-WebSocket-Key of 16 bytes are needed\n");
    if (!request_take_protocol(r, request_header(head, n, "Sec-WebSocket-Protocol")))
        return request_refuse(answer, "400 Bad Request", "",
                              "Sec-WebSocket-Protocol must be printable ASCII without spaces.\n");
    r->head = (wkim_slice){(const uint8_t *)head, n};
    (void)request_copy_header(head, n, "X-Real-Port", r->real_port, sizeof(r->real_port));
    r->compression = (struct wk_ws_compression){0, 0};
    if (compress)
        request_negotiate(r, request_header(head, n, "Sec-WebSocket-Extensions"), extensions,
                          sizeof(extensions));
    request_accept_upgrade(r, extensions, answer);
    return 1;
}

wkim_slice wk_ws_probe_path(const char *head, size_t n)
{
    struct text line = {head, n};
    const struct text method = request_next_part(&line, ' ');
    struct text target = request_next_part(&line, ' ');
    const struct text path = request_next_part(&target, '?');

    if (!(request_is(method, "GET") || request_is(method, "HEAD") ||
          request_is(method, "OPTIONS")) ||
        request_header(head, n, "Upgrade").p)
        return (wkim_slice){NULL, 0};
    return (wkim_slice){(const uint8_t *)path.p, path.n};
}

const char *wk_ws_status(int status)
{
    return status == 200   ? ANSWER("200 OK", "0", "")
           : status == 500 ? ANSWER("500 Internal Server Error", "0", "")
                           : ANSWER("503 Service Unavailable\r\nRetry-After: 1", "0", "");
}
