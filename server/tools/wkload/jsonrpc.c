/* The JSON-RPC form of the packets that the load client sends and receives.  It builds no tree,
 * because the client shares its cores with the server.  Strings keep their escapes: options.c
 * admits no name that needs one. */
#include "wkload.h"

#include <openssl/evp.h>
#include <string.h>

#define TEXT_BYTES_MAX 320u /* of a request without its strings */
#define PING_ID "p"
#define CONNECT_ID "c"
#define PUT(at, literal) ((uint8_t *)mempcpy((at), literal, sizeof(literal) - 1))
#define IS(slice, literal)                                                                         \
    ((slice).n == sizeof(literal) - 1 && memcmp((slice).p, literal, sizeof(literal) - 1) == 0)

static uint8_t *put_number(uint8_t *at, uint64_t v)
{
    uint8_t text[20];
    size_t from = sizeof(text);

    do {
        text[--from] = (uint8_t)('0' + v % 10);
        v /= 10;
    } while (v);
    return mempcpy(at, text + from, sizeof(text) - from);
}

static uint8_t *put_text(uint8_t *at, wkim_slice text)
{
    return text.n ? mempcpy(at, text.p, text.n) : at;
}

static uint8_t *put_header(uint8_t *at, uint8_t flags)
{
    at = PUT(at, "\"header\":{\"redDot\":");
    at = flags & WKIM_FLAG_RED_DOT ? PUT(at, "true") : PUT(at, "false");
    return flags & WKIM_FLAG_NO_PERSIST ? PUT(at, ",\"noPersist\":true}") : PUT(at, "}");
}

static uint8_t *put_connect(uint8_t *at, const wkim_packet *p)
{
    at = PUT(at, "\"connect\",\"id\":\"" CONNECT_ID "\",\"params\":{\"version\":");
    at = put_number(at, p->version);
    at = put_number(PUT(at, ",\"deviceFlag\":"), p->device_flag);
    at = put_number(PUT(at, ",\"clientTimestamp\":"), (uint64_t)p->timestamp);
    at = put_text(PUT(at, ",\"uid\":\""), p->uid);
    at = put_text(PUT(at, "\",\"deviceId\":\""), p->device_id);
    at = put_text(PUT(at, "\",\"token\":\""), p->token);
    return PUT(at, "\"}}");
}

static uint8_t *put_send(uint8_t *at, const wkim_packet *p)
{
    at = put_number(PUT(at, "\"send\",\"id\":\""), p->client_seq);
    at = put_header(PUT(at, "\",\"params\":{"), p->flags);
    at = put_number(PUT(at, ",\"channelType\":"), p->channel_type);
    at = put_text(PUT(at, ",\"channelId\":\""), p->channel_id);
    at = put_text(PUT(at, "\",\"clientMsgNo\":\""), p->client_msg_no);
    at = PUT(at, "\",\"payload\":\"");
    at += EVP_EncodeBlock(at, p->payload.p, (int)p->payload.n);
    return PUT(at, "\"}}");
}

static uint8_t *put_recvack(uint8_t *at, const wkim_packet *p)
{
    at = put_header(PUT(at, "\"recvack\",\"params\":{"), p->flags);
    at = put_number(PUT(at, ",\"messageId\":\""), (uint64_t)p->message_id);
    at = put_number(PUT(at, "\",\"messageSeq\":"), p->message_seq);
    return PUT(at, "}}");
}

wkim_ssize jsonrpc_encode(const wkim_packet *p, uint8_t *out, size_t cap)
{
    const size_t most = TEXT_BYTES_MAX + p->uid.n + p->device_id.n + p->token.n + p->channel_id.n +
                        p->client_msg_no.n + (p->payload.n + 2) / 3 * 4;

    if (most > cap)
        return (wkim_ssize)most;
    uint8_t *at = PUT(out, "{\"jsonrpc\":\"2.0\",\"method\":");
    switch (p->type) {
    case WKIM_PACKET_CONNECT: return put_connect(at, p) - out;
    case WKIM_PACKET_SEND: return put_send(at, p) - out;
    case WKIM_PACKET_RECVACK: return put_recvack(at, p) - out;
    case WKIM_PACKET_PING: return PUT(at, "\"ping\",\"id\":\"" PING_ID "\"}") - out;
    default: return WKIM_EUNSUPPORTED;
    }
}

static uint64_t number_of(wkim_slice text)
{
    uint64_t v = 0;

    for (size_t i = 0; i < text.n && text.p[i] >= '0' && text.p[i] <= '9'; i++)
        v = v * 10 + (uint64_t)(text.p[i] - '0');
    return v;
}

/* The names that matter are unique within an object, whatever their depth. */
static void take_member(wkim_packet *p, wkim_slice name, wkim_slice value)
{
    if (IS(name, "id")) {
        p->client_seq = (uint32_t)number_of(value);
        if (!p->type)
            p->type = IS(value, CONNECT_ID) ? WKIM_PACKET_CONNACK
                      : IS(value, PING_ID)  ? WKIM_PACKET_PONG
                                            : WKIM_PACKET_SENDACK;
    } else if (IS(name, "method")) {
        p->type = IS(value, "recv")         ? WKIM_PACKET_RECV
                  : IS(value, "disconnect") ? WKIM_PACKET_DISCONNECT
                                            : WKIM_PACKET_EVENT;
    } else if (IS(name, "messageId")) {
        p->message_id = (int64_t)number_of(value);
    } else if (IS(name, "messageSeq")) {
        p->message_seq = number_of(value);
    } else if (IS(name, "reasonCode") || IS(name, "code")) { /* a negative code is reason 0 */
        p->reason = (uint8_t)number_of(value);
    } else if (IS(name, "redDot")) {
        p->flags |= IS(value, "true") ? WKIM_FLAG_RED_DOT : 0;
    } else if (IS(name, "noPersist")) {
        p->flags |= IS(value, "true") ? WKIM_FLAG_NO_PERSIST : 0;
    } else if (IS(name, "clientMsgNo")) {
        p->client_msg_no = value;
    } else if (IS(name, "channelId")) {
        p->channel_id = value;
    } else if (IS(name, "payload")) {
        p->payload = value;
    } else if (IS(name, "reason") || IS(name, "message")) {
        p->name = value;
    }
}

/* The closing quote of the string whose text begins at `from`; NULL when it has not arrived. */
static const uint8_t *string_end(const uint8_t *from, const uint8_t *end)
{
    for (const uint8_t *at = from; (at = memchr(at, '"', (size_t)(end - at))) != NULL; at++) {
        const uint8_t *run = at;
        while (run > from && run[-1] == '\\')
            run--;
        if ((at - run) % 2 == 0)
            return at;
    }
    return NULL;
}

wkim_ssize jsonrpc_decode(wkim_packet *out, const uint8_t *in, size_t n)
{
    const uint8_t *end = in + n;
    wkim_slice name = { NULL, 0 };
    unsigned depth = 0;

    if (in[0] != '{')
        return WKIM_EPROTO;
    for (const uint8_t *at = in; at < end;) {
        const uint8_t *from = at++;
        if (*from == '{') {
            depth++;
        } else if (*from == '}') {
            if (--depth == 0)
                return at - in;
        } else if (*from == '"') {
            at = string_end(at, end);
            if (!at || ++at == end)
                return 0;
            const wkim_slice text = { from + 1, (size_t)(at - from) - 2 };
            if (*at == ':')
                name = text;
            else
                take_member(out, name, text);
        } else if (*from != ':' && *from != ',') {
            while (at < end && *at != ',' && *at != '}')
                at++;
            take_member(out, name, (wkim_slice){ from, (size_t)(at - from) });
        }
    }
    return 0;
}

wkim_slice jsonrpc_payload(wkim_slice text, uint8_t *out, size_t size)
{
    if (text.n != (size + 2) / 3 * 4 || EVP_DecodeBlock(out, text.p, (int)text.n) < 0)
        return (wkim_slice){ out, 0 };
    const size_t padding = (size_t)(text.p[text.n - 1] == '=') + (text.p[text.n - 2] == '=');
    return (wkim_slice){ out, text.n / 4 * 3 - padding };
}
