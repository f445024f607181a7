#include "proto/jsonrpc_params.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include "base/json.h"
#include "base/limits.h"
#include "proto/hints.h"
#include "proto/routing.h"

void wk_json_params_fail(struct wk_json_params *p, const char *why)
{
    if (!p->bad[0])
        (void)snprintf(p->bad, sizeof(p->bad), "%s", why);
}

static void params_fail_field(struct wk_json_params *p, const char *name, const char *why)
{
    if (!p->bad[0])
        (void)snprintf(p->bad, sizeof(p->bad), "%s: %s", name, why);
}

/* The last member of that name, whatever its case, or else of that name in snake_case; NULL when
 * absent or null. */
static const json_t *params_member(struct wk_json_params *p, const json_t *object, const char *name)
{
    const json_t *found = NULL, *snake = NULL;
    /* The iterator of the parser's library takes no const object but does not change it. */
    json_t *members = (json_t *)(uintptr_t)object;

    for (void *it = json_object_iter(members); it; it = json_object_iter_next(members, it)) {
        const enum wk_json_spelling spelling = wk_json_spelling(json_object_iter_key(it), name);

        if (spelling == WK_JSON_CAMEL_CASE)
            found = json_object_iter_value(it);
        else if (spelling == WK_JSON_SNAKE_CASE)
            snake = json_object_iter_value(it);
    }
    if (found && !json_is_null(found))
        return found;
    if (!snake || json_is_null(snake))
        return NULL;
    p->snake_case = true;
    return snake;
}

static wkim_slice params_text(struct wk_json_params *p, const char *name)
{
    const json_t *v = params_member(p, p->object, name);
    if (!v)
        return wk_slice(NULL, 0);
    if (!json_is_string(v)) {
        params_fail_field(p, name, "not a string");
        return wk_slice(NULL, 0);
    }
    const size_t n = json_string_length(v);
    if (n > WK_PROTO_STRING_BYTES_MAX) {
        params_fail_field(p, name, "too long");
        return wk_slice(NULL, 0);
    }
    if (n == 0)
        return wk_slice(NULL, 0);
    const void *copy = wk_arena_dup(p->arena, json_string_value(v), n);
    p->oom |= copy == NULL;
    return wk_slice(copy, copy ? n : 0);
}

static int64_t params_number(struct wk_json_params *p, const char *name, int64_t min, int64_t max)
{
    const json_t *v = params_member(p, p->object, name);
    if (!v)
        return 0;
    if (!json_is_integer(v)) {
        params_fail_field(p, name, "not an integer");
        return 0;
    }
    const json_int_t n = json_integer_value(v);
    if (n < min || n > max) {
        params_fail_field(p, name, "out of range");
        return 0;
    }
    return n;
}

static uint8_t params_octet(struct wk_json_params *p, const char *name)
{
    return (uint8_t)params_number(p, name, 0, UINT8_MAX);
}

/* Bits of an object of booleans; members that are not in the table are ignored. */
struct bit {
    const char *name;
    uint8_t bit;
};

static uint8_t params_bits(struct wk_json_params *p, const char *name, const struct bit *table,
                           size_t n)
{
    const json_t *object = params_member(p, p->object, name);
    if (!object)
        return 0;
    if (!json_is_object(object)) {
        params_fail_field(p, name, "not an object");
        return 0;
    }
    unsigned out = 0;
    for (size_t i = 0; i < n; i++) {
        const json_t *v = params_member(p, object, table[i].name);
        if (v && !json_is_boolean(v))
            params_fail_field(p, table[i].name, "not a boolean");
        if (json_is_true(v))
            out |= table[i].bit;
    }
    return (uint8_t)out;
}

static uint8_t params_header(struct wk_json_params *p)
{
    /* "end" is checked for its type but has no bit. */
    static const struct bit table[] = { { "noPersist", WKIM_FLAG_NO_PERSIST },
                                        { "redDot", WKIM_FLAG_RED_DOT },
                                        { "syncOnce", WKIM_FLAG_SYNC_ONCE },
                                        { "dup", WKIM_FLAG_DUP },
                                        { "end", 0 } };
    return params_bits(p, "header", table, sizeof(table) / sizeof(table[0]));
}

static uint8_t params_setting(struct wk_json_params *p)
{
    static const struct bit table[] = { { "receipt", 0x80 },
                                        { "signal", 0x20 },
                                        { "stream", WKIM_SETTING_STREAM },
                                        { "topic", WKIM_SETTING_TOPIC } };
    return params_bits(p, "setting", table, sizeof(table) / sizeof(table[0]));
}

static wkim_slice params_payload_bytes(struct wk_json_params *p, const json_t *array)
{
    const size_t n = json_array_size(array);
    uint8_t *out = wk_arena_alloc(p->arena, n);
    if (!out) {
        p->oom = true;
        return wk_slice(NULL, 0);
    }
    for (size_t i = 0; i < n; i++) {
        const json_int_t v = json_integer_value(json_array_get(array, i));
        if (v < 0 || v > UINT8_MAX)
            params_fail_field(p, "payload", "byte out of range");
        out[i] = (uint8_t)v;
    }
    return wk_slice(out, n);
}

static bool params_all_integers(const json_t *array)
{
    for (size_t i = 0; i < json_array_size(array); i++)
        if (!json_is_integer(json_array_get(array, i)))
            return false;
    return true;
}

/* A string that is not base64 may hold JSON text, which is then the payload. */
static wkim_slice params_payload_text(struct wk_json_params *p, const json_t *string)
{
    wkim_slice out = { NULL, 0 };

    if (p->raw_payload.n > WK_JSON_PARSED_BYTES_MAX) {
        params_fail_field(p, "payload", "illegal base64 data, and JSON text may have 64 KiB");
        return out;
    }
    json_t *uncut = p->cut ? wk_json_load(p->raw_payload, JSON_DECODE_ANY, NULL) : NULL;
    if (p->cut)
        string = uncut;
    const wkim_slice text = wk_slice(json_string_value(string), json_string_length(string));
    json_t *value = text.n ? wk_json_load(text, JSON_DECODE_ANY, NULL) : NULL;

    if (value) {
        const void *copy = wk_arena_dup(p->arena, text.p, text.n);
        p->oom |= copy == NULL;
        out = wk_slice(copy, copy ? text.n : 0);
    } else {
        params_fail_field(p, "payload", "illegal base64 data");
    }
    json_decref(value);
    json_decref(uncut);
    return out;
}

/* The payload is base64 text, a string of JSON text or an array of bytes.  Of any other value, its
 * JSON text is the payload. */
static wkim_slice params_payload(struct wk_json_params *p)
{
    const json_t *v = params_member(p, p->object, "payload");
    wkim_slice out = { NULL, 0 };
    if (!v)
        return out;
    if (json_is_array(v) && params_all_integers(v))
        return params_payload_bytes(p, v);
    if (!json_is_string(v)) {
        if (p->raw_payload.n == 0) /* The key was written with escapes. */
            params_fail_field(p, "payload", "not a base64 string");
        else if (wk_json_compact(&out, p->raw_payload, p->arena))
            p->oom = true;
        return out;
    }
    wkim_slice coded = wk_slice(json_string_value(v), json_string_length(v));
    const int rc = p->cut && coded.n == 0 ? wk_json_ascii(&coded, p->raw_payload, p->arena) : 0;
    if (rc == WKIM_EPROTO)
        return params_payload_text(p, v);
    uint8_t *bytes = wk_arena_alloc(p->arena, coded.n / 4 * 3 + 1);
    if (!bytes || rc) {
        p->oom = true;
        return out;
    }
    const wkim_ssize n = wk_base64_decode_lines(bytes, coded);
    return n < 0 ? params_payload_text(p, v) : wk_slice(bytes, (size_t)n);
}

static wkim_slice params_routing(struct wk_json_params *p)
{
    const json_t *v = params_member(p, p->object, "agentRouting");
    struct wk_buf bytes = WK_BUF_INIT;

    if (!v || (json_is_object(v) && !json_object_size(v)))
        return wk_slice(NULL, 0);
    const char *problem = wk_routing_read(&bytes, v);
    const void *copy = problem || bytes.oom ? NULL : wk_arena_dup(p->arena, bytes.p, bytes.n);
    const wkim_slice routing = wk_slice(copy, copy ? bytes.n : 0);

    if (problem)
        params_fail_field(p, "agentRouting", problem);
    p->oom |= !problem && !copy;
    wk_buf_fini(&bytes);
    return routing;
}

void wk_json_params_connect(struct wk_json_params *p, struct wk_json_in *out)
{
    struct wk_connect *c = &out->packet.u.connect;
    out->packet.type = WK_PACKET_CONNECT;
    out->packet.flags = params_header(p);
    c->version = params_octet(p, "version");
    if (c->version == 0)
        c->version = WK_PROTO_VERSION_DEFAULT;
    c->client_key = params_text(p, "clientKey");
    c->device_id = params_text(p, "deviceId");
    c->device_flag = params_octet(p, "deviceFlag");
    c->client_timestamp = params_number(p, "clientTimestamp", INT64_MIN, INT64_MAX);
    c->uid = params_text(p, "uid");
    c->token = params_text(p, "token");
    c->asks_client_api = params_octet(p, "clientApi") != 0;
    out->snake_case = p->snake_case;
}

void wk_json_params_send(struct wk_json_params *p, struct wk_json_in *out)
{
    struct wk_send *s = &out->packet.u.send;
    out->packet.type = WK_PACKET_SEND;
    out->packet.flags = params_header(p);
    s->setting = params_setting(p);
    s->msg_key = params_text(p, "msgKey");
    s->expire = (uint32_t)params_number(p, "expire", 0, UINT32_MAX);
    s->client_msg_no = params_text(p, "clientMsgNo");
    s->stream_no = params_text(p, "streamNo");
    s->channel_id = params_text(p, "channelId");
    s->channel_type = params_octet(p, "channelType");
    s->topic =
        params_text(p, "topic"); /* kept also without the topic bit: JSON clients show it */
    s->payload = params_payload(p);
    s->routing = params_routing(p);
    out->generated_client_msg_no = s->client_msg_no.n == 0;
}

void wk_json_params_subscribe(struct wk_json_params *p, struct wk_json_in *out)
{
    out->packet.type = WK_PACKET_SUB;
    out->packet.u.sub.sub_no = params_text(p, "subNo");
    out->packet.u.sub.channel_id = params_text(p, "channelId");
    out->packet.u.sub.channel_type = params_octet(p, "channelType");
}

void wk_json_params_unsubscribe(struct wk_json_params *p, struct wk_json_in *out)
{
    wk_json_params_subscribe(p, out);
    out->packet.u.sub.action = 1;
}

void wk_json_params_ping(struct wk_json_params *p, struct wk_json_in *out)
{
    (void)p;
    out->packet.type = WK_PACKET_PING;
}

void wk_json_params_disconnect(struct wk_json_params *p, struct wk_json_in *out)
{
    out->packet.type = WK_PACKET_DISCONNECT;
    out->packet.flags = params_header(p);
    out->packet.u.disconnect.reason = params_octet(p, "reasonCode");
    out->packet.u.disconnect.text = params_text(p, "reason");
}

/* A decimal string or a number.  A value that is no int64 counts as 0. */
static int64_t params_message_id(struct wk_json_params *p)
{
    const json_t *v = params_member(p, p->object, "messageId");
    if (!v || json_is_real(v))
        return 0;
    if (json_is_integer(v))
        return json_integer_value(v);
    if (!json_is_string(v)) {
        params_fail_field(p, "messageId", "not a string");
        return 0;
    }
    const char *s = json_string_value(v);
    const char *first = *s == '-' || *s == '+' ? s + 1 : s;
    char *end;
    errno = 0;
    const long long n = strtoll(s, &end, 10);
    const bool whole = (size_t)(end - s) == json_string_length(v);
    return *first >= '0' && *first <= '9' && whole && errno == 0 ? n : 0;
}

void wk_json_params_recvack(struct wk_json_params *p, struct wk_json_in *out)
{
    out->packet.type = WK_PACKET_RECVACK;
    out->packet.flags = params_header(p);
    out->packet.u.recvack.message_id = params_message_id(p);
    out->packet.u.recvack.message_seq = (uint64_t)params_number(p, "messageSeq", 0, INT64_MAX);
}

void wk_json_params_event(struct wk_json_params *p, struct wk_json_in *out)
{
    const char *type = json_string_value(params_member(p, p->object, "type"));
    struct wk_event *e = &out->packet.u.event;
    uint8_t wanted;

    const bool enables = type && strcmp(type, WK_HINTS_ENABLE) == 0;
    if (!enables && (!type || strcmp(type, WK_HINTS_SHOW) != 0))
        return;
    out->packet.type = WK_PACKET_EVENT;
    e->id = params_text(p, "id");
    e->type = params_text(p, "type");
    e->timestamp = params_number(p, "timestamp", INT64_MIN, INT64_MAX);
    e->data = params_text(p, "data");
    if (enables && !wk_hints_parse(e, &wanted))
        params_fail_field(p, "data", "not the text of an object with the boolean 'enabled'");
}

void wk_json_params_any(struct wk_json_params *p, struct wk_json_in *out)
{
    (void)p;
    (void)out;
}
