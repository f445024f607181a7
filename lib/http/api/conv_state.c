/* /conversations/settings, clear, read and unread. */
#include "http/answer.h"
#include "http/api/chat_state.h"
#include "http/api/coded.h"
#include "http/api/enforce.h"
#include "http/decode.h"
#include "http/route.h"

#include <wkim/conversation.h>

struct state_body {
    wkim_slice uid, channel_id, extra;
    struct wk_decimal message_seq;
    struct wk_strs include_state;
    int64_t mute_until;
    const json_t *enforce, *pinned, *can_wait;
    uint8_t channel_type;
};

#define F(name, kind) WK_FIELD(struct state_body, name, kind)
#define USER F(uid, STR), F(enforce, BOOL)
#define CHANNEL F(channel_id, STR), F(channel_type, U8)
static const struct wk_field settings_fields[] = { USER, CHANNEL, F(mute_until, I64),
                                                   F(pinned, BOOL), F(extra, STR) };
static const struct wk_field position_fields[] = { USER, CHANNEL, F(message_seq, DECIMAL) };
static const struct wk_field read_fields[] = { USER, CHANNEL, F(message_seq, DECIMAL),
                                               F(can_wait, BOOL), F(include_state, STRS) };
static const struct wk_field unread_fields[] = { USER };
WK_BODY(conversation_settings, "conversation_settings", settings_fields);
WK_BODY(conversation_position, "conversation_position", position_fields);
WK_BODY(conversation_read, "conversation_position", read_fields);
WK_BODY(conversation_unread, "conversation_unread", unread_fields);

#define MUTE_ABSENT INT64_MIN

typedef int change_fn(wkim_node *n, const wkim_conversation_change *c, wkim_queue *q, uint64_t tag);

struct change {
    struct wk_chat chat;
    struct wk_chat_state after;
};

static void state_free_change(void *state)
{
    wk_chat_state_fini(&((struct change *)state)->after);
}

static void state_answer(struct wk_req *r)
{
    const struct change *x = r->state;
    struct wk_jsonbuf b;

    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"status\":200");
    wk_chat_state_put(&b, &x->after);
    wk_jsonbuf_char(&b, '}');
    wk_answer_json(r, &b);
}

static void state_on_changed(struct wk_http_call *c, const wkim_reply *reply)
{
    struct change *x = c->req->state;

    if (!x->after.asked)
        wk_coded_then_ok(c, reply);
    else if (!wk_coded_failed(c, reply))
        wk_chat_state_read(c->req, &x->after, &x->chat, state_answer);
}

static void state_change(struct wk_req *r, change_fn *call)
{
    struct state_body b = { .mute_until = MUTE_ABSENT };
    struct change *x = r->state = wk_req_alloc(r, sizeof(*x));

    if (!x) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    r->state_free = state_free_change;
    if (wk_decode_object(r, r->route->body, &b) != WKIM_OK)
        return;
    wk_chat_state_choose(&x->after, &b.include_state, WK_STATE_CONVERSATION + 1);
    x->chat = (struct wk_chat){ b.uid, b.channel_id, b.channel_type, !json_is_false(b.enforce) };
    const bool mutes = b.mute_until != MUTE_ABSENT;
    const wkim_conversation_change change = {
        .size = sizeof(change),
        .uid = b.uid,
        .channel_id = b.channel_id,
        .channel_type = b.channel_type,
        .enforce = wk_enforce_value(b.enforce),
        .message_seq = b.message_seq.value,
        .fields = (uint8_t)((mutes ? WKIM_CONVERSATION_MUTE : 0) |
                            (b.pinned ? WKIM_CONVERSATION_PIN : 0) |
                            (b.extra.p ? WKIM_CONVERSATION_EXTRA : 0)),
        .mute_until = mutes ? b.mute_until : 0,
        .pinned = json_is_true(b.pinned),
        .extra = b.extra,
        .can_wait = json_is_true(b.can_wait),
    };

    wk_coded_call(r, state_on_changed,
                  call(wk_req_node(r), &change, wk_req_queue(r), WKIM_TAG(&r->call)));
}

void wk_api_conversation_settings(struct wk_req *r)
{
    state_change(r, wkim_conversation_configure);
}

void wk_api_conversation_clear(struct wk_req *r)
{
    state_change(r, wkim_conversation_clear);
}

void wk_api_conversation_read(struct wk_req *r)
{
    state_change(r, wkim_conversation_read);
}

static void state_on_total(struct wk_http_call *c, const wkim_reply *reply)
{
    const wkim_unread_total *sum = wkim_reply_unread_total(reply);
    struct wk_jsonbuf b;

    if (wk_coded_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit_u64(&b, "{\"total\":", sum->total);
    wk_jsonbuf_member_u64(&b, "muted", sum->muted);
    wk_jsonbuf_lit(&b, sum->partial ? ",\"partial\":true}" : ",\"partial\":false}");
    wk_answer_json(c->req, &b);
}

void wk_api_conversation_unread(struct wk_req *r)
{
    struct state_body b = { 0 };

    if (wk_decode_object(r, r->route->body, &b) == WKIM_OK)
        wk_coded_call(r, state_on_total,
                      wkim_conversation_unread_total(wk_req_node(r), b.uid,
                                                     wk_enforce_value(b.enforce), wk_req_queue(r),
                                                     WKIM_TAG(&r->call)));
}
