#include "proto/jsonrpc.h"
#include <wkim/id.h>
#include "base/error.h"
#include "base/limits.h"
#include "proto/codec.h"
#include "proto/json_check.h"
#include "proto/json_text.h"
#include "proto/routing.h"

static void encode_dec_i64(struct wk_buf *out, int64_t v)
{
    if (v < 0)
        wk_buf_u8(out, '-');
    wk_buf_decimal(out, v < 0 ? 0 - (uint64_t)v : (uint64_t)v);
}

/* The next member: comma unless an object was just opened, name, colon. */
static void encode_name(struct wk_buf *out, const char *key)
{
    if (out->n && out->p[out->n - 1] != '{')
        wk_buf_u8(out, ',');
    wk_buf_u8(out, '"');
    wk_buf_lit(out, key);
    wk_buf_lit(out, "\":");
}

static void encode_member_text(struct wk_buf *out, const char *key, wkim_slice s)
{
    encode_name(out, key);
    wk_json_string(out, s);
}

static void encode_member_text_unless_empty(struct wk_buf *out, const char *key, wkim_slice s)
{
    if (s.n)
        encode_member_text(out, key, s);
}

static void encode_member_u64(struct wk_buf *out, const char *key, uint64_t v)
{
    encode_name(out, key);
    wk_buf_decimal(out, v);
}

static void encode_member_i64(struct wk_buf *out, const char *key, int64_t v)
{
    encode_name(out, key);
    encode_dec_i64(out, v);
}

static void encode_member_id(struct wk_buf *out, const char *key, int64_t message_id)
{
    encode_name(out, key);
    wk_buf_u8(out, '"');
    encode_dec_i64(out, message_id);
    wk_buf_u8(out, '"');
}

static void encode_member_true(struct wk_buf *out, const char *key, bool v)
{
    if (!v)
        return;
    encode_name(out, key);
    wk_buf_lit(out, "true");
}

static void encode_member_flag(struct wk_buf *out, const char *key, bool v, bool also_false)
{
    if (!v && !also_false)
        return;
    encode_name(out, key);
    wk_buf_lit(out, v ? "true" : "false");
}

static void encode_member_header(struct wk_buf *out, uint8_t flags, bool always, unsigned dialect)
{
    if ((flags & 0x0f) == 0 && !always)
        return;
    encode_name(out, "header");
    wk_buf_u8(out, '{');
    encode_member_true(out, "noPersist", flags & WKIM_FLAG_NO_PERSIST);
    encode_member_flag(out, "redDot", flags & WKIM_FLAG_RED_DOT, dialect & WK_JSON_SNAKE_TWINS);
    encode_member_true(out, "syncOnce", flags & WKIM_FLAG_SYNC_ONCE);
    encode_member_true(out, "dup", flags & WKIM_FLAG_DUP);
    wk_buf_u8(out, '}');
}

static void encode_member_setting(struct wk_buf *out, uint8_t setting, unsigned dialect)
{
    if (setting == 0)
        return;
    encode_name(out, "setting");
    wk_buf_u8(out, '{');
    encode_member_true(out, "receipt", setting & 0x80);
    encode_member_true(out, "signal", setting & 0x20);
    encode_member_flag(out, "stream", setting & WKIM_SETTING_STREAM,
                       dialect & WK_JSON_ALWAYS_STREAM);
    encode_member_true(out, "topic", setting & WKIM_SETTING_TOPIC);
    wk_buf_u8(out, '}');
}

static void encode_member_payload(struct wk_buf *out, wkim_slice payload, unsigned dialect)
{
    encode_name(out, "payload");
    if (dialect & WK_JSON_OBJECT_PAYLOAD) {
        payload = wk_json_trim(payload);
        wk_buf_bytes(out, payload.p, payload.n);
        return;
    }
    wk_buf_u8(out, '"');
    wk_json_base64(out, payload);
    wk_buf_u8(out, '"');
}

static void encode_connack(struct wk_buf *out, const struct wk_connack *c, unsigned dialect)
{
    encode_member_u64(out, "serverVersion", c->server_version);
    if (c->server_key.n || dialect & WK_JSON_VERSION_3)
        encode_member_text(out, "serverKey", c->server_key);
    if (c->salt.n || dialect & WK_JSON_VERSION_3)
        encode_member_text(out, "salt", c->salt);
    encode_member_i64(out, "timeDiff", c->time_diff);
    encode_member_u64(out, "reasonCode", c->reason);
    encode_member_u64(out, "nodeId", c->node_id);
    if (c->client_api.n)
        encode_member_text(out, "clientApi", c->client_api);
    if (!(dialect & WK_JSON_SNAKE_TWINS))
        return;
    encode_member_u64(out, "server_version", c->server_version);
    encode_member_text(out, "server_key", c->server_key);
    encode_member_i64(out, "time_diff", c->time_diff);
    encode_member_u64(out, "reason_code", c->reason);
    encode_member_u64(out, "node_id", c->node_id);
}

static void encode_sendack(struct wk_buf *out, const struct wk_sendack *a, uint8_t flags,
                           unsigned dialect)
{
    encode_member_header(out, flags, false, dialect);
    encode_member_id(out, "messageId", a->message_id);
    encode_member_u64(out, "messageSeq", a->message_seq);
    encode_member_u64(out, "reasonCode", a->reason);
    if (!(dialect & WK_JSON_SNAKE_TWINS))
        return;
    encode_member_id(out, "message_id", a->message_id);
    encode_member_u64(out, "message_seq", a->message_seq);
    encode_member_u64(out, "reason_code", a->reason);
}

/* The header is always there: a client library drops the connection without it. */
static void encode_recv_params(struct wk_buf *out, const struct wk_recv *r, uint8_t flags,
                               unsigned dialect)
{
    const bool names_system = dialect & WK_JSON_VERSION_3 && r->channel_id.n == 0 &&
                              r->channel_type == WKIM_CHANNEL_PERSON;
    const bool from_system = dialect & WK_JSON_NAMED_SYSTEM_SENDER && r->from_uid.n == 0;

    encode_member_header(out, flags, true, dialect);
    encode_member_setting(out, r->setting, dialect);
    encode_member_text_unless_empty(out, "msgKey", r->msg_key);
    if (r->expire)
        encode_member_u64(out, "expire", r->expire);
    encode_member_id(out, "messageId", r->message_id);
    encode_member_u64(out, "messageSeq", r->message_seq);
    encode_member_text_unless_empty(out, "clientMsgNo", r->client_msg_no);
    encode_member_text_unless_empty(out, "streamNo", r->stream_no);
    encode_member_text_unless_empty(out, "streamId", r->stream_no);
    if (r->stream_flag)
        encode_member_u64(out, "streamFlag", r->stream_flag);
    encode_member_i64(out, "timestamp", r->timestamp);
    encode_member_text(out, "channelId", names_system ? WK_LIT(WKIM_SYSTEM_UID) : r->channel_id);
    encode_member_u64(out, "channelType", r->channel_type);
    encode_member_text_unless_empty(out, "topic", r->topic);
    encode_member_text(out, "fromUid", from_system ? WK_LIT(WKIM_SYSTEM_UID) : r->from_uid);
    encode_member_payload(out, r->payload, dialect);
    if (r->routing.n && wk_routing_is_shown(r->routing)) {
        encode_name(out, "agentRouting");
        wk_routing_json(out, r->routing, true);
    }
}

static void encode_event_params(struct wk_buf *out, const struct wk_event *e, uint8_t flags)
{
    encode_member_header(out, flags, false, 0);
    encode_member_text(out, "id", e->id);
    encode_member_text(out, "type", e->type);
    encode_member_i64(out, "timestamp", e->timestamp);
    encode_member_text(out, "data", e->data);
}

static void encode_open_message(struct wk_buf *out, bool has_id, wkim_slice id)
{
    wk_buf_lit(out, "{\"jsonrpc\":\"2.0\"");
    if (has_id && id.n)
        encode_member_text(out, "id", id);
}

static void encode_open_params(struct wk_buf *out, const char *method)
{
    encode_member_text(out, "method", wk_str(method));
    encode_name(out, "params");
    wk_buf_u8(out, '{');
}

static void encode_body(struct wk_buf *out, const struct wk_packet *p, bool answer,
                        unsigned dialect)
{
    if (answer) {
        encode_name(out, "result");
        wk_buf_u8(out, '{');
    }
    switch (p->type) {
    case WK_PACKET_CONNACK: encode_connack(out, &p->u.connack, dialect); break;
    case WK_PACKET_SENDACK: encode_sendack(out, &p->u.sendack, p->flags, dialect); break;
    case WK_PACKET_SUBACK:
        encode_member_text(out, "subNo", p->u.suback.sub_no);
        encode_member_text(out, "channelId", p->u.suback.channel_id);
        encode_member_u64(out, "channelType", p->u.suback.channel_type);
        encode_member_u64(out, "action", p->u.suback.action);
        encode_member_u64(out, "reasonCode", p->u.suback.reason);
        break;
    case WK_PACKET_RECV:
        encode_open_params(out, "recv");
        encode_recv_params(out, &p->u.recv, p->flags, dialect);
        break;
    case WK_PACKET_EVENT:
        encode_open_params(out, "event");
        encode_event_params(out, &p->u.event, p->flags);
        break;
    case WK_PACKET_DISCONNECT:
        if (answer)
            break;
        encode_open_params(out, "disconnect");
        encode_member_u64(out, "reasonCode", p->u.disconnect.reason);
        encode_member_text_unless_empty(out, "reason", p->u.disconnect.text);
        break;
    default: /* PONG has no members. */
        break;
    }
    wk_buf_lit(out, "}}");
}

/* Removes the message again when it failed or is too long. */
static int encode_finish(struct wk_buf *out, size_t start)
{
    const int rc = out->oom                                 ? WKIM_ENOMEM
                   : out->n - start > WK_JSON_OUT_BYTES_MAX ? WKIM_ETOOBIG
                                                            : WKIM_OK;
    if (rc) {
        out->n = start;
        out->oom = false;
    }
    return rc;
}

int wk_json_encode(struct wk_buf *out, const struct wk_packet *p, bool has_id, wkim_slice id,
                   unsigned dialect)
{
    const bool refused = p->type == WK_PACKET_SENDACK && p->u.sendack.reason != WKIM_REASON_SUCCESS;
    if (refused && dialect & WK_JSON_VERSION_3)
        return wk_json_error(out, has_id, id, p->u.sendack.reason,
                             wk_reason_name(p->u.sendack.reason));
    const bool response = p->type == WK_PACKET_CONNACK || p->type == WK_PACKET_SENDACK ||
                          p->type == WK_PACKET_PONG || p->type == WK_PACKET_SUBACK;
    const bool notification = p->type == WK_PACKET_RECV || p->type == WK_PACKET_EVENT;
    if (!response && !notification && p->type != WK_PACKET_DISCONNECT)
        return WKIM_EUNSUPPORTED;
    const bool answer = response || (p->type == WK_PACKET_DISCONNECT && has_id);
    const size_t start = out->n;
    encode_open_message(out, answer && has_id, id);
    encode_body(out, p, answer, dialect);
    return encode_finish(out, start);
}

int wk_json_error(struct wk_buf *out, bool has_id, wkim_slice id, int32_t code, const char *text)
{
    const size_t start = out->n;
    encode_open_message(out, has_id, id);
    encode_name(out, "error");
    wk_buf_u8(out, '{');
    encode_member_i64(out, "code", code);
    encode_member_text(out, "message", wk_str(text));
    wk_buf_lit(out, "}}");
    return encode_finish(out, start);
}
