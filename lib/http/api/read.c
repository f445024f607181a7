/* Reading messages: /channel/messagesync, /messages, /message and the like. */
#include "http/answer.h"
#include "http/api/enforce.h"
#include "http/api/epoch.h"
#include "http/api/channel_body.h"
#include "http/api/chat_state.h"
#include "http/api/reactions.h"
#include "http/api/view.h"
#include "http/client/client.h"
#include "http/decode.h"
#include "http/message_json.h"
#include "http/render.h"
#include "http/reply_json.h"
#include "http/route.h"
#include "http/text.h"
#include "node/service/client.h"

#include <wkim/message.h>

#include <stddef.h>
#include <stdlib.h>
#include <strings.h>

#define LIMIT_MAX 10000
#define LIMIT_DEFAULT 100
#define PAGE_BYTES_MIN 4096

struct range_body {
    wkim_slice login_uid, channel_id, event_summary_mode, view;
    uint64_t start_message_seq, end_message_seq, root_seq;
    int64_t limit, pull_mode, include_event_meta;
    struct wk_strs include, include_state;
    const json_t *enforce;
    uint32_t page_bytes;
    uint8_t channel_type;
    bool refuses_with_400;
};

#define F(name, kind) WK_FIELD(struct range_body, name, kind)
static const struct wk_field range_fields[] = {
    F(login_uid, STR),         F(channel_id, STR),         F(channel_type, U8),
    F(start_message_seq, U64), F(end_message_seq, U64),    F(limit, I64),
    F(pull_mode, I64),         F(enforce, BOOL),
    WK_FIELD(struct range_body, view, STR),
    WK_FIELD(struct range_body, root_seq, U64),
    WK_FIELD_WITH(struct range_body, event_summary_mode, STR, WK_FIELD_TEXT),
    F(include_event_meta, I64),
    F(include, STRS),
    F(page_bytes, U32),
    F(include_state, STRS),
};
#undef F
WK_BODY(messagesync, "channelMessageSyncReq", range_fields);

struct range_state {
    uint64_t start, end;
    struct range_body body; /* of /channel/messagesync */
    struct wk_view chosen;
    struct wk_reactions reactions;
    struct wk_chat_state chat;
    wkim_message_range range; /* is read after `chat` */
    const wkim_message **sorted; /* of /messages, with the preset wukongim3 */
};

static void read_free_range(void *state)
{
    wk_reactions_fini(&((struct range_state *)state)->reactions);
    wk_chat_state_fini(&((struct range_state *)state)->chat);
}

/* reply NULL: there are no messages. */
static void read_render_range(struct wk_jsonbuf *b, const struct wk_http_call *c,
                              const wkim_reply *reply)
{
    const struct range_state *s = c->req->state;
    const bool descending = s->body.pull_mode != 1 || (!s->start && !s->end);
    const struct wk_page_limit limit = { .bytes = s->body.page_bytes, .descending = descending };

    wk_jsonbuf_char(b, '{');
    const uint64_t cut_at = wk_reply_json_range(b, s->start, s->end, reply, s->reactions.counts,
                                                wk_req_reader(c->req, s->body.login_uid), limit);
    wk_view_put_through(b, s->chosen, reply, cut_at);
    wk_chat_state_put(b, &s->chat);
    wk_jsonbuf_char(b, '}');
}

static void read_answer_empty_range(struct wk_req *r)
{
    struct wk_jsonbuf b;

    wk_jsonbuf_init(&b);
    read_render_range(&b, &r->call, NULL);
    wk_answer_json(r, &b);
}

static void read_on_range(struct wk_http_call *c, const wkim_reply *reply)
{
    int code = wkim_reply_code(reply);
    struct range_state *s = c->req->state;

    if (s->body.refuses_with_400 && wkim_reply_refusal(reply)) {
        wk_answer_coded(c->req, 400, wkim_reply_refusal(reply), wkim_reply_refusal(reply));
        return;
    }
    if (wk_enforce_refused(c, reply))
        return;
    if (code == WKIM_OK)
        code = wk_reactions_fetch(&s->reactions, c, &s->body.include, s->body.login_uid,
                                  s->body.channel_id, s->body.channel_type);
    if (code > 0)
        return;
    if (code == WKIM_OK)
        wk_render_answer(c, reply, read_render_range);
    else if (code == WKIM_ENOTFOUND)
        read_answer_empty_range(c->req);
    else
        wk_answer_code(c->req, code, wkim_reply_error(reply));
}

static struct range_state *read_range_state(struct wk_req *r, uint64_t start, uint64_t end)
{
    struct range_state *s = wk_req_alloc(r, sizeof(*s));

    if (!s) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return NULL;
    }
    s->start = start;
    s->end = end;
    r->state = s;
    r->state_free = read_free_range;
    return s;
}

/* Snapshots are shown without a mode and in "full". */
static uint8_t read_without_snapshots(wkim_slice mode)
{
    static const char full[] = "full";

    mode = wk_text_trim(mode);
    return mode.n && (mode.n != sizeof(full) - 1 ||
                      strncasecmp((const char *)mode.p, full, sizeof(full) - 1) != 0);
}

static void read_ask_range(struct wk_req *r)
{
    const struct range_state *s = r->state;

    wk_req_call(&r->call, read_on_range,
                wkim_message_sync(wk_req_node(r), &s->range, wk_req_queue(r), WKIM_TAG(&r->call)));
}

void wk_api_messagesync(struct wk_req *r)
{
    struct range_body b = {0};

    if (!wk_epoch_ready(r))
        return;
    if (wk_decode_object(r, &wk_body_messagesync, &b) != WKIM_OK)
        return;
    b.refuses_with_400 = wk_enforce_refuses_with_400(r, b.enforce);
    if (!wk_enforce_choose(r, WK_ENFORCE_V2_READ, &b.enforce, b.login_uid))
        return;
    struct range_state *s = read_range_state(r, b.start_message_seq, b.end_message_seq);

    if (!s)
        return;
    if (b.page_bytes && b.page_bytes < PAGE_BYTES_MIN)
        b.page_bytes = PAGE_BYTES_MIN;
    s->body = b;
    /* Here a person channel is named by its peer only, an agent channel by its stored id only. */
    const bool enforce = json_is_true(b.enforce);
    int stored = wkim_channel_name_check(b.channel_id) == WKIM_ID_SPECIAL;

    if (b.limit <= 0)
        b.limit = LIMIT_DEFAULT;
    wkim_message_range range = { .size = sizeof(range),
                                 .login_uid = b.login_uid,
                                 .channel_id = b.channel_id,
                                 .channel_type = b.channel_type,
                                 .events_basic = read_without_snapshots(b.event_summary_mode),
                                 .start_seq = b.start_message_seq,
                                 .end_seq = b.end_message_seq,
                                 .limit = (int32_t)(b.limit > LIMIT_MAX ? LIMIT_MAX : b.limit),
                                 .enforce = wk_enforce_value(b.enforce),
                                 .max_bytes = r->user.n ? wk_quotas[WK_CLASS_USER].page_bytes : 0,
                                 .pull_up = b.pull_mode == 1 };

    if (!wk_view_choose(r, &s->chosen, b.view, b.root_seq))
        return;
    wk_chat_state_choose(&s->chat, &b.include_state, WK_STATE_PARTS);
    wk_view_apply(r, &range, s->chosen, &b.include);
    if (!enforce && ((b.channel_type == WKIM_CHANNEL_PERSON && stored) ||
                     (b.channel_type == WKIM_CHANNEL_AGENT && !stored))) {
        read_answer_empty_range(r);
        return;
    }
    s->range = range;
    wk_chat_state_read(r, &s->chat, &(struct wk_chat){ b.login_uid, b.channel_id, b.channel_type,
                                                       enforce },
                       read_ask_range);
}

static void read_on_max_seq(struct wk_http_call *c, const wkim_reply *reply)
{
    int code = wkim_reply_code(reply);
    struct wk_jsonbuf b;

    if (wk_enforce_refused(c, reply))
        return;
    if (code != WKIM_OK && code != WKIM_ENOTFOUND) {
        wk_answer_code(c->req, code, wkim_reply_error(reply));
        return;
    }
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit_u64(
        &b, "{\"message_seq\":", code == WKIM_OK ? wkim_reply_newest(reply)->message_seq : 0);
    wk_jsonbuf_char(&b, '}');
    wk_answer_json(c->req, &b);
}

static void read_on_one(struct wk_http_call *c, const wkim_reply *reply)
{
    int code = wkim_reply_code(reply);
    const wkim_message *m = wkim_reply_message(reply, 0);
    struct wk_jsonbuf b;

    if (wk_enforce_refused(c, reply))
        return;
    if (code != WKIM_OK && code != WKIM_ENOTFOUND) {
        wk_answer_code(c->req, code, wkim_reply_error(reply));
    } else if (code == WKIM_ENOTFOUND || !m) {
        wk_answer_soft(c->req, 404);
    } else {
        wk_jsonbuf_init(&b);
        wk_message_json(&b, m);
        wk_answer_json(c->req, &b);
    }
}

static void read_last_of(struct wk_req *r, int with_message, int takes_pair)
{
    wkim_slice channel_id = wk_req_query(r, "channel_id");
    wkim_slice login_uid = wk_req_query(r, "login_uid");
    uint8_t type = wk_req_query_u8(r, "channel_type");
    bool enforce;

    if (!wk_enforce_query(r, WK_ENFORCE_V2_READ, &enforce))
        return;
    if (type == WKIM_CHANNEL_PERSON && wk_text_blank(login_uid) &&
        !(takes_pair && wk_channel_is_pair(type, channel_id))) {
        wk_answer_error(r, "login_uid不能为空");
        return;
    }
    if (!enforce && !wk_enforce_drop_user(r, &login_uid, &channel_id, type))
        return;
    wk_req_call(&r->call, with_message ? read_on_one : read_on_max_seq,
                wkim_message_last(wk_req_node(r), login_uid, channel_id, type, with_message,
                                  wk_req_queue(r), WKIM_TAG(&r->call)));
}

void wk_api_max_message_seq(struct wk_req *r)
{
    read_last_of(r, 0, 1);
}

void wk_api_last_message(struct wk_req *r)
{
    read_last_of(r, 1, 0);
}

struct find_one_body {
    wkim_slice login_uid, channel_id, client_msg_no;
    int64_t message_id;
    const json_t *enforce;
    uint8_t channel_type;
};

#define F(name, kind) WK_FIELD(struct find_one_body, name, kind)
static const struct wk_field find_one_fields[] = {
    F(login_uid, STR),  F(channel_id, STR),    F(channel_type, U8),
    F(message_id, I64), F(client_msg_no, STR), F(enforce, BOOL),
};
#undef F
WK_BODY(message_find_one, "searchMessageReq", find_one_fields);

static int read_by_seq(const void *a, const void *b)
{
    const uint64_t x = (*(const wkim_message *const *)a)->message_seq;
    const uint64_t y = (*(const wkim_message *const *)b)->message_seq;

    return (x > y) - (x < y);
}

static void read_render_sorted(struct wk_jsonbuf *b, const struct wk_http_call *c,
                               const wkim_reply *reply)
{
    const struct range_state *s = c->req->state;
    const wkim_message **sorted = s->sorted;
    const size_t n = wkim_reply_count(reply);

    for (size_t i = 0; i < n; i++)
        sorted[i] = wkim_reply_message(reply, i);
    qsort(sorted, n, sizeof(const wkim_message *), read_by_seq);
    wk_jsonbuf_lit(b, "{\"start_message_seq\":0,\"end_message_seq\":0,\"more\":0,\"messages\":[");
    for (size_t i = 0; i < n; i++) {
        if (i && sorted[i]->message_seq == sorted[i - 1]->message_seq)
            continue;
        wk_message_json_for(b, sorted[i], wk_req_reader(c->req, s->body.login_uid));
        wk_jsonbuf_char(b, ',');
    }
    wk_jsonbuf_chop(b, ',');
    wk_jsonbuf_lit(b, "]}");
}

/* Version 3 returns each message once, in the order of the channel. */
static void read_on_found(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_req *r = c->req;
    struct range_state *s = r->state;
    const bool sorts = wk_req_is_version3(r);

    if (wkim_reply_code(reply) == WKIM_ETOOBIG && wk_answer_bytes_max(r)) {
        wk_answer_too_long(r);
        return;
    }
    if (!sorts || wkim_reply_code(reply) != WKIM_OK || wkim_reply_count(reply) < 2) {
        read_on_range(c, reply);
        return;
    }
    s->sorted = wk_req_alloc(r, wkim_reply_count(reply) * sizeof(const wkim_message *));
    if (s->sorted)
        wk_render_answer(c, reply, read_render_sorted);
    else
        wk_answer_code(r, WKIM_ENOMEM, NULL);
}

void wk_api_messages(struct wk_req *r)
{
    struct wk_find_body b = {0};

    if (!wk_epoch_ready(r))
        return;
    if (wk_decode_object(r, &wk_body_messages_read, &b) != WKIM_OK)
        return;
    const bool refuses_with_400 = wk_enforce_refuses_with_400(r, b.enforce);

    if (!wk_enforce_choose(r, WK_ENFORCE_V2_READ, &b.enforce, b.login_uid))
        return;
    struct range_state *s = read_range_state(r, 0, 0);

    if (!s)
        return;
    s->body.refuses_with_400 = refuses_with_400;
    s->body.login_uid = b.login_uid;
    const bool lacks_user = b.channel_type == WKIM_CHANNEL_PERSON && wk_text_blank(b.login_uid);

    if (lacks_user && !wk_req_has_dialect(r)) {
        wk_answer_invalid(r, "login_uid", "login_uid is required with channel_type 1");
        return;
    }
    if (wk_req_is_version3(r) && wk_find_body_names(&b) == 0) {
        wk_answer_error(r, "message_seqs, message_ids or client_msg_nos must name a message");
        return;
    }
    if (lacks_user || wk_find_body_names(&b) == 0) {
        read_answer_empty_range(r);
        return;
    }
    const wkim_message_find find = wk_find_body_of(&b);
    const size_t payload_max = wk_answer_bytes_max(r) / 4 * 3; /* before base64 */

    wk_req_call(&r->call, read_on_found,
                wk_message_get_within(wk_req_node(r), &find, payload_max, wk_req_queue(r),
                                      WKIM_TAG(&r->call)));
}

void wk_api_message(struct wk_req *r)
{
    struct find_one_body b = {0};

    if (wk_decode_object(r, &wk_body_message_find_one, &b) != WKIM_OK ||
        !wk_enforce_choose(r, WK_ENFORCE_V2_READ, &b.enforce, b.login_uid))
        return;
    if (b.channel_type == WKIM_CHANNEL_PERSON && wk_text_blank(b.login_uid)) {
        wk_answer_error(r, "login_uid不能为空！");
        return;
    }
    if (b.message_id == 0 && b.client_msg_no.n == 0) {
        wk_answer_soft(r, 404);
        return;
    }
    const wkim_message_find find = {.size = sizeof(find),
                                    .login_uid = b.login_uid,
                                    .channel_id = b.channel_id,
                                    .channel_type = b.channel_type,
                                    .enforce = wk_enforce_value(b.enforce),
                                    .ids = &b.message_id,
                                    .n_ids = b.message_id != 0,
                                    .client_msg_nos = &b.client_msg_no,
                                    .n_client_msg_nos = b.message_id == 0};

    wk_req_call(&r->call, read_on_one,
                wkim_message_get(wk_req_node(r), &find, wk_req_queue(r), WKIM_TAG(&r->call)));
}

void wk_api_message_byclientmsgno(struct wk_req *r)
{
    wkim_slice channel_id = wk_req_query(r, "channel_id");
    wkim_slice no = wk_req_query(r, "client_msg_no");
    uint8_t type = wk_req_query_u8(r, "channel_type");
    bool enforce;

    if (!wk_enforce_query(r, WK_ENFORCE_V2_READ, &enforce))
        return;
    if (!enforce && type == WKIM_CHANNEL_PERSON && !wk_channel_is_pair(type, channel_id)) {
        wk_answer_soft(r, 404);
        return;
    }
    const wkim_message_find find = {.size = sizeof(find),
                                    .channel_id = channel_id,
                                    .channel_type = type,
                                    .client_msg_nos = &no,
                                    .n_client_msg_nos = 1,
                                    .enforce = enforce,
                                    .login_uid = enforce ? wk_req_query(r, "login_uid")
                                                         : wkim_str(""),
                                    .oldest = 1};

    wk_req_call(&r->call, read_on_one,
                wkim_message_get(wk_req_node(r), &find, wk_req_queue(r), WKIM_TAG(&r->call)));
}
