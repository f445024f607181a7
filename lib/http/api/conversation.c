/* Conversations: sync, syncByChannels, channels, unread positions, delete. */
#include "http/answer.h"
#include "base/json.h"
#include "http/api/enforce.h"
#include "http/api/epoch.h"
#include "http/api/channel_body.h"
#include "http/api/conv_extras.h"
#include "http/render.h"
#include "http/reply_json.h"
#include "http/route.h"
#include "http/text.h"
#include "node/service/catch_up.h"
#include "node/service/client.h"

#include <stddef.h>

#define PAGE_SIZE_DEFAULT 100
#define PAGE_SIZE_MAX 500
#define SYNC_CHANNELS_COUNT 15
#define SYNC_CHANNELS_MAX 10000
#define MSG_COUNT_MAX 10000

struct sync_body {
    wkim_slice uid, last_msg_seqs, exclude_channel_types;
    int64_t version, msg_count, page, page_size;
    uint8_t only_unread;
    const json_t *enforce, *include_profiles, *allow_partial;
    struct wk_objects channels;
};

struct channel_body {
    wkim_slice uid, channel_id;
    int64_t unread;
    uint32_t message_seq; /* ignored: the newest message counts */
    const json_t *enforce;
    uint8_t channel_type;
};

#define F(name, kind) WK_FIELD(struct sync_body, name, kind)
static const struct wk_field sync_fields[] = {
    F(uid, STR),       F(version, I64),    F(last_msg_seqs, STR),
    F(msg_count, I64), F(only_unread, U8), F(exclude_channel_types, BYTES),
    F(page, I64),      F(page_size, I64),  F(enforce, BOOL),
    F(include_profiles, BOOL),
    WK_FIELD(struct sync_body, allow_partial, BOOL),
};
static const struct wk_field sync_channels_fields[] = {
    F(uid, STR),
    F(msg_count, I64),
    F(enforce, BOOL),
    F(include_profiles, BOOL),
    WK_CHANNEL_NAMES(struct sync_body, channels),
};
#undef F

#define F(name, kind) WK_FIELD(struct channel_body, name, kind)
static const struct wk_field channel_fields[] = {
    F(uid, STR),
    F(channel_id, STR),
    F(channel_type, U8),
};
static const struct wk_field clear_fields[] = {
    F(uid, STR),
    F(channel_id, STR),
    F(channel_type, U8),
    F(message_seq, U32),
    F(enforce, BOOL),
};
static const struct wk_field unread_fields[] = {
    F(uid, STR),
    F(channel_id, STR),
    F(channel_type, U8),
    F(unread, I64),
    F(enforce, BOOL),
};
static const struct wk_field activate_fields[] = {
    F(uid, STR),
    F(channel_id, STR),
    F(channel_type, U8),
    F(enforce, BOOL),
};
static const struct wk_field uid_fields[] = {F(uid, STR)};
#undef F
WK_BODY(conversation_sync, "syncUserConversationReq", sync_fields);
WK_BODY(conversation_sync_channels, "syncByChannelsReq", sync_channels_fields);
WK_BODY(conversation_uid, "conversationChannelsReq", uid_fields);
WK_BODY(conversation_name, "conversationReq", channel_fields);
WK_BODY(conversation_activate, "conversationReq", activate_fields);
WK_BODY(clear_unread, "clearConversationUnreadReq", clear_fields);
WK_BODY(set_unread, "setUnreadReq", unread_fields);

static void conversation_render(struct wk_jsonbuf *b, const struct wk_http_call *c,
                                const wkim_reply *reply)
{
    const wkim_slice uid = wk_req_reader(c->req, wk_json_member(c->req->root, "uid")).uid;

    wk_reply_json_conversations(b, reply, c->req, uid, wk_conv_extras);
}

static void conversation_on_conversations(struct wk_http_call *c, const wkim_reply *reply)
{
    if (!wk_enforce_refused(c, reply) && !wk_answer_failed(c, reply) && !wk_conv_extras_fetch(c))
        wk_render_answer(c, reply, conversation_render);
}

static void conversation_render_partial(struct wk_jsonbuf *b, const struct wk_http_call *c,
                                        const wkim_reply *reply)
{
    wk_jsonbuf_lit(b, "{\"conversations\":");
    conversation_render(b, c, reply);
    if (wk_reply_sync_is_partial(reply))
        wk_jsonbuf_lit(b, ",\"partial\":true}");
    else
        wk_jsonbuf_lit(b, ",\"partial\":false}");
}

static void conversation_on_partial(struct wk_http_call *c, const wkim_reply *reply)
{
    if (!wk_enforce_refused(c, reply) && !wk_answer_failed(c, reply) && !wk_conv_extras_fetch(c))
        wk_render_answer(c, reply, conversation_render_partial);
}

/* The ":number" at the end of *text, which is cut off; 0: there is none. */
static int conversation_take_number(wkim_slice *text, uint64_t *out)
{
    size_t i = text->n;

    while (i && text->p[i - 1] >= '0' && text->p[i - 1] <= '9')
        i--;
    if (i == 0 || text->p[i - 1] != ':' ||
        !wk_text_u64((wkim_slice){text->p + i, text->n - i}, out))
        return 0;
    text->n = i - 1;
    return 1;
}

/* "channel:type:seq"; 0: it is none. */
static int conversation_parse_position(wkim_slice text, wkim_channel_pos *out)
{
    uint64_t t, s;

    if (!conversation_take_number(&text, &s) || !conversation_take_number(&text, &t) || t > 255 ||
        text.n == 0)
        return 0;
    out->channel_id = text;
    out->channel_type = (uint8_t)t;
    out->message_seq = s;
    return 1;
}

/* "a:1:5|b:2:7" into positions: their number, -1 without memory.  Ids may hold ':' and '|', so that
 * a '|' ends a position only behind two numbers. */
static wkim_ssize conversation_parse_positions(struct wk_req *r, wkim_slice text,
                                               wkim_channel_pos **out)
{
    size_t max = 1, n = 0;

    *out = NULL;
    if (text.n == 0)
        return 0;
    for (size_t i = 0; i < text.n; i++)
        max += text.p[i] == '|';
    *out = wk_req_alloc(r, max * sizeof(**out));
    if (!*out)
        return -1;
    for (size_t i = 0, from = 0; i <= text.n; i++) {
        if (i < text.n && text.p[i] != '|')
            continue;
        if (conversation_parse_position((wkim_slice){ text.p + from, i - from }, &(*out)[n])) {
            from = i + 1;
            n++;
        }
    }
    return (wkim_ssize)n;
}

static int32_t conversation_clamp(int64_t v, int64_t max)
{
    return (int32_t)(v < 0 ? 0 : v > max ? max : v);
}

void wk_api_conversation_sync(struct wk_req *r)
{
    struct sync_body b = {0};
    wkim_channel_pos *positions;

    if (!wk_epoch_ready(r))
        return;
    if (wk_decode_object(r, &wk_body_conversation_sync, &b) != WKIM_OK)
        return;
    if (!wk_enforce_choose(r, WK_ENFORCE_V2_READ, &b.enforce, b.uid))
        return;
    const struct wk_sync_options how = { .catch_up = r->user.n != 0,
                                         .partial = json_is_true(b.allow_partial) };

    if (b.msg_count <= 0) { /* version 2 shows conversations only with messages */
        wk_answer_text(r, 200, WK_JSON_TYPE,
                       how.partial ? "{\"conversations\":[],\"partial\":false}" : "[]");
        return;
    }
    wkim_ssize n = conversation_parse_positions(r, b.last_msg_seqs, &positions);

    if (n < 0) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    const wkim_conversation_query q = {
        .size = sizeof(q),
        .uid = b.uid,
        .enforce = wk_enforce_value(b.enforce),
        .version = b.version,
        .last_msg_seqs = positions,
        .n_last_msg_seqs = (size_t)n,
        .exclude_types = b.exclude_channel_types.p,
        .n_exclude_types = b.exclude_channel_types.n,
        .recents = (uint32_t)(b.msg_count > MSG_COUNT_MAX ? MSG_COUNT_MAX : b.msg_count),
        .only_unread = b.only_unread == 1,
        .page = conversation_clamp(b.page, INT32_MAX),
        .page_size =
            b.page_size > 0 ? conversation_clamp(b.page_size, PAGE_SIZE_MAX) : PAGE_SIZE_DEFAULT
    };
    const struct wk_conv_profiles profiles = { .wanted = json_is_true(b.include_profiles),
                                               .optional = how.partial,
                                               .reader = wk_conv_list_reader(r, b.uid, b.enforce) };

    if (!wk_conv_extras_begin(r, &profiles))
        return;
    wk_req_call(&r->call, how.partial ? conversation_on_partial : conversation_on_conversations,
                wk_node_sync(wk_req_node(r), &q, how, wk_req_queue(r), WKIM_TAG(&r->call)));
}

void wk_api_conversation_sync_channels(struct wk_req *r)
{
    struct sync_body b = {0};

    if (wk_decode_object(r, &wk_body_conversation_sync_channels, &b) != WKIM_OK)
        return;
    if (!wk_enforce_choose(r, WK_ENFORCE_V2_READ, &b.enforce, b.uid))
        return;
    if (!wk_decode_at_most(r, "channels", b.channels.n, SYNC_CHANNELS_MAX))
        return;
    wkim_channel_pos *p = wk_channel_positions(r, &b.channels);

    if (!p)
        return;
    int64_t count = b.msg_count > 0 ? b.msg_count : SYNC_CHANNELS_COUNT;
    const wkim_conversation_query q = {
        .size = sizeof(q), .uid = b.uid, .channels = p, .n_channels = b.channels.n,
        .recents = (uint32_t)(count > MSG_COUNT_MAX ? MSG_COUNT_MAX : count),
        .enforce = wk_enforce_value(b.enforce)
    };
    const struct wk_conv_profiles profiles = { .wanted = json_is_true(b.include_profiles),
                                               .reader = q.enforce == 1 ? b.uid : WK_LIT("") };

    if (!wk_conv_extras_begin(r, &profiles))
        return;
    wk_req_call(&r->call, conversation_on_conversations,
                wkim_conversation_sync(wk_req_node(r), &q, wk_req_queue(r), WKIM_TAG(&r->call)));
}

static void conversation_on_channels(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_jsonbuf b;

    if (wk_answer_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    wk_jsonbuf_char(&b, '[');
    for (size_t i = 0; i < wkim_reply_count(reply); i++) {
        const wkim_channel_name *name = wkim_reply_channel(reply, i);

        wk_jsonbuf_lit(&b, "{\"channel_id\":");
        wk_jsonbuf_str(&b, name->stored_id);
        wk_jsonbuf_lit_u64(&b, ",\"channel_type\":", name->channel_type);
        wk_jsonbuf_lit(&b, "},");
    }
    wk_jsonbuf_chop(&b, ',');
    wk_jsonbuf_char(&b, ']');
    wk_answer_json(c->req, &b);
}

void wk_api_conversation_channels(struct wk_req *r)
{
    struct channel_body b = {0};

    if (wk_decode_object(r, &wk_body_conversation_uid, &b) != WKIM_OK)
        return;
    wk_req_call(
        &r->call, conversation_on_channels,
        wkim_conversation_channels(wk_req_node(r), b.uid, wk_req_queue(r), WKIM_TAG(&r->call)));
}

/* False: the request has been answered. */
static bool conversation_read_move(struct wk_req *r, enum wk_enforce_route route,
                                   struct wk_conversation_move *out)
{
    struct channel_body b = {0};

    if (wk_decode_object(r, r->route->body, &b) != WKIM_OK ||
        !wk_enforce_choose(r, route, &b.enforce, b.uid))
        return false;
    *out = (struct wk_conversation_move){ b.uid, b.channel_id, b.channel_type,
                                          json_is_true(b.enforce), b.unread,
                                          route == WK_ENFORCE_V2_READ && wk_req_is_version3(r) };
    return true;
}

/* For WuKongIM 3, a chat that the user may not read has nothing unread, which is no error. */
static void conversation_on_marked(struct wk_http_call *c, const wkim_reply *reply)
{
    const bool is_lenient = wk_req_is_version3(c->req) && !json_object_get(c->req->root, "enforce");

    if (is_lenient && wkim_reply_refusal(reply))
        wk_answer_ok(c->req);
    else if (!wk_enforce_refused(c, reply))
        wk_answer_ok_if_gone(c, reply);
}

void wk_api_clear_unread(struct wk_req *r)
{
    struct wk_conversation_move m;

    if (conversation_read_move(r, WK_ENFORCE_V2_READ, &m))
        wk_req_call(
            &r->call, conversation_on_marked,
            wk_conversation_clear_unread(wk_req_node(r), &m, wk_req_queue(r), WKIM_TAG(&r->call)));
}

void wk_api_set_unread(struct wk_req *r)
{
    struct wk_conversation_move m;

    if (conversation_read_move(r, WK_ENFORCE_V2_READ, &m))
        wk_req_call(
            &r->call, conversation_on_marked,
            wk_conversation_set_unread(wk_req_node(r), &m, wk_req_queue(r), WKIM_TAG(&r->call)));
}

void wk_api_conversation_delete(struct wk_req *r)
{
    struct channel_body b = {0};

    if (wk_decode_object(r, &wk_body_conversation_name, &b) != WKIM_OK)
        return;
    wk_req_call(&r->call, wk_answer_ok_if_gone,
                wkim_conversation_delete(wk_req_node(r), b.uid, b.channel_id, b.channel_type,
                                         wk_req_queue(r), WKIM_TAG(&r->call)));
}

static void conversation_on_activated(struct wk_http_call *c, const wkim_reply *reply)
{
    if (!wk_enforce_refused(c, reply))
        wk_answer_then_ok(c, reply);
}

void wk_api_conversation_activate(struct wk_req *r)
{
    struct wk_conversation_move m;

    if (conversation_read_move(r, WK_ENFORCE_OURS, &m))
        wk_req_call(
            &r->call, conversation_on_activated,
            wk_conversation_activate(wk_req_node(r), &m, wk_req_queue(r), WKIM_TAG(&r->call)));
}
