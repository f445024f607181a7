/* Conversations in pages and changes: /conversation/list, /conversation/retry. */
#include "http/answer.h"
#include "http/api/enforce.h"
#include "http/api/epoch.h"
#include "http/api/channel_body.h"
#include "http/api/conv_extras.h"
#include "http/message_json.h"
#include "http/preview.h"
#include "http/render.h"
#include "http/reply_json.h"
#include "http/route.h"
#include "http/text.h"
#include "node/service/client.h"

#include <stddef.h>

#define NS_PER_MS 1000000u
/* In WuKongIM 3's list, the last page has a cursor too, which leads to an empty page. */
#define END_CURSOR "end"

struct list_body {
    wkim_slice uid, cursor;
    int64_t limit, completed_coverage;
    const json_t *enforce, *include_profiles;
    struct wk_objects channels;
    uint32_t preview_bytes;
};

struct list_call {
    struct wk_http_call call; /* first */
    uint32_t preview_bytes;
    bool by_activation; /* it is WuKongIM 3's list */
};

#define F(name, kind) WK_FIELD(struct list_body, name, kind)
static const struct wk_field list_fields[] = {
    F(uid, STR),
    F(enforce, BOOL),
    F(include_profiles, BOOL),
    F(cursor, STR),
    F(completed_coverage, I64),
    F(limit, I64),
    F(preview_bytes, U32),
};
static const struct wk_field retry_fields[] = {
    F(uid, STR),
    F(enforce, BOOL),
    F(include_profiles, BOOL),
    WK_CHANNEL_NAMES(struct list_body, channels),
    F(preview_bytes, U32),
};
#undef F
WK_BODY(conversation_list, "conversationListReq", list_fields);
WK_BODY(conversation_retry, "conversationRetryReq", retry_fields);

static void conv_put_last_message(struct wk_jsonbuf *b, const wkim_message *whole,
                                  const struct list_call *l)
{
    const bool names_system = wk_req_is_version3(l->call.req);
    struct wk_preview preview;
    const wkim_message *m = &preview.message;

    wk_jsonbuf_lit(b, ",\"last_message\":");
    if (!whole) {
        wk_jsonbuf_lit(b, "null");
        return;
    }
    b->failed |= wk_preview_init(&preview, whole, l->preview_bytes) != WKIM_OK;
    wk_jsonbuf_lit(b, "{\"message_id\":");
    wk_jsonbuf_i64(b, m->message_id);
    wk_jsonbuf_lit(b, ",\"message_idstr\":\"");
    wk_jsonbuf_i64(b, m->message_id);
    wk_jsonbuf_lit_u64(b, "\",\"message_seq\":", m->message_seq);
    wk_jsonbuf_lit(b, ",\"from_uid\":");
    wk_jsonbuf_str(b, names_system ? m->from_uid : wk_message_json_from(m->from_uid));
    wk_jsonbuf_lit(b, ",\"client_msg_no\":");
    wk_jsonbuf_str(b, m->client_msg_no);
    wk_jsonbuf_lit_u64(b, ",\"server_timestamp_ms\":", m->timestamp_ms);
    if (m->expire_s)
        wk_jsonbuf_lit_u64(b, ",\"expire\":", m->expire_s);
    wk_jsonbuf_lit(b, ",\"payload\":");
    char *at_payload = wk_jsonbuf_room(b, WK_JSON_BASE64_MAX(m->payload.n));

    if (at_payload)
        wk_jsonbuf_used(b, wk_json_put_base64(at_payload, m->payload));
    wk_message_json_version(b, m);
    if (m->events.n) {
        wk_jsonbuf_char(b, ',');
        wk_jsonbuf_raw(b, (const char *)m->events.p, m->events.n);
    }
    wk_jsonbuf_lit(b, preview.truncated ? ",\"truncated\":true}" : "}");
    wk_preview_fini(&preview);
}

static void conv_put_one(struct wk_jsonbuf *b, const wkim_reply *reply, size_t i,
                         const wkim_conversation *c, const struct list_call *l)
{
    wk_jsonbuf_lit(b, "{\"channel_id\":");
    wk_jsonbuf_str(b, c->channel_id);
    wk_jsonbuf_lit_u64(b, ",\"channel_type\":", c->channel_type);
    if (c->state == WKIM_CONVERSATION_LIVE) {
        wk_jsonbuf_lit_u64(b, ",\"active_at\":", c->active_ms * (l->by_activation ? NS_PER_MS : 1));
        wk_jsonbuf_lit_u64(b, ",\"read_seq\":", c->readed_to_msg_seq);
        wk_jsonbuf_lit_u64(b, ",\"deleted_to_seq\":", c->deleted_to_seq);
        wk_jsonbuf_lit(b, ",\"unread\":");
        wk_jsonbuf_i64(b, c->unread);
        wk_reply_json_settings(b, wkim_reply_conversation_settings(reply, i));
        wk_conv_extras(b, reply, i, l->call.req);
        conv_put_last_message(b, wkim_reply_recent(reply, i, 0), l);
    } else if (c->state == WKIM_CONVERSATION_DELETED) {
        wk_jsonbuf_lit_u64(b, ",\"deleted_to_seq\":", c->deleted_to_seq);
        wk_jsonbuf_lit_u64(b, ",\"deleted_at\":", c->updated_ms);
    }
    wk_jsonbuf_lit(b, "},");
}

static void conv_put_state(struct wk_jsonbuf *b, const wkim_reply *reply, const char *name,
                           uint8_t state, const struct list_call *l)
{
    wk_jsonbuf_lit(b, name);
    for (size_t i = 0; i < wkim_reply_count(reply); i++) {
        const wkim_conversation *c = wkim_reply_conversation(reply, i);

        if (c->state == state)
            conv_put_one(b, reply, i, c, l);
    }
    wk_jsonbuf_chop(b, ',');
    wk_jsonbuf_char(b, ']');
}

static void conv_put_states(struct wk_jsonbuf *b, const wkim_reply *reply,
                            const struct wk_http_call *c)
{
    const struct list_call *l = (const struct list_call *)c;

    conv_put_state(b, reply, "{\"conversations\":[", WKIM_CONVERSATION_LIVE, l);
    conv_put_state(b, reply, ",\"deletes\":[", WKIM_CONVERSATION_DELETED, l);
    conv_put_state(b, reply, ",\"unresolved\":[", WKIM_CONVERSATION_UNRESOLVED, l);
}

static void conv_render_list(struct wk_jsonbuf *b, const struct wk_http_call *c,
                             const wkim_reply *reply)
{
    const wkim_coverage *coverage = wkim_reply_coverage(reply);
    const wkim_slice cursor = wkim_reply_page(reply)->cursor;

    conv_put_states(b, reply, c);
    if (cursor.n) {
        wk_jsonbuf_lit(b, ",\"next_cursor\":");
        wk_jsonbuf_str(b, cursor);
    } else if (((const struct list_call *)c)->by_activation) {
        wk_jsonbuf_lit(b, ",\"next_cursor\":\"" END_CURSOR "\"");
    }
    wk_jsonbuf_lit(b, cursor.n ? ",\"done\":false" : ",\"done\":true");
    wk_jsonbuf_lit_u64(b, ",\"coverage\":", coverage->coverage_ms);
    wk_jsonbuf_lit_u64(b, ",\"tombstones_retained_since\":", coverage->deleted_since_ms);
    wk_jsonbuf_lit(b, coverage->reset ? ",\"reset_required\":true}" : ",\"reset_required\":false}");
}

static void conv_on_list(struct wk_http_call *c, const wkim_reply *reply)
{
    if (!wk_enforce_refused(c, reply) && !wk_answer_failed(c, reply) && !wk_conv_extras_fetch(c))
        wk_render_answer(c, reply, conv_render_list);
}

/* These routes answer even while a slot does not, so its profiles are optional. */
static bool conv_ready(struct wk_req *r, const struct list_body *b)
{
    const struct wk_conv_profiles profiles = { .wanted = json_is_true(b->include_profiles),
                                               .optional = true,
                                               .reader =
                                                   wk_conv_list_reader(r, b->uid, b->enforce) };

    return wk_conv_extras_begin(r, &profiles);
}

/* NULL: the request is answered. */
static struct wk_http_call *conv_call(struct wk_req *r, const struct list_body *b)
{
    struct list_call *l = wk_req_alloc(r, sizeof(*l));

    if (!l) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return NULL;
    }
    l->call.req = r;
    l->preview_bytes = b->preview_bytes;
    return &l->call;
}

void wk_api_conversation_list(struct wk_req *r)
{
    struct list_body b = {0};

    if (!wk_epoch_ready(r))
        return;
    if (wk_decode_object(r, &wk_body_conversation_list, &b) != WKIM_OK ||
        !conv_ready(r, &b))
        return;
    if (b.limit < 0 || b.limit > WKIM_CONVERSATION_PAGE_MAX) {
        wk_answer_error(r, "limit must be 0 (default 100) to 1000");
        return;
    }
    if (b.completed_coverage < 0) {
        wk_answer_error(r, "completed_coverage must be the coverage of an earlier list, or 0");
        return;
    }
    const wkim_conversation_page page = {.size = sizeof(page),
                                         .uid = b.uid,
                                         .enforce = wk_enforce_value(b.enforce),
                                         .cursor = b.cursor,
                                         .coverage_ms = (uint64_t)b.completed_coverage,
                                         .limit = (uint32_t)b.limit};
    const bool by_activation = wk_req_is_version3(r);

    if (by_activation && wk_text_equal(b.cursor, END_CURSOR)) {
        wk_answer_text(r, 200, WK_JSON_TYPE,
                       "{\"conversations\":[],\"deletes\":[],\"unresolved\":[],\"done\":true,"
                       "\"coverage\":0,\"tombstones_retained_since\":0,\"reset_required\":false}");
        return;
    }
    struct wk_http_call *call = conv_call(r, &b);

    if (!call)
        return;
    ((struct list_call *)call)->by_activation = by_activation;
    const int rc = (by_activation ? wk_conversation_list_by_activation : wkim_conversation_list)(
        wk_req_node(r), &page, wk_req_queue(r), WKIM_TAG(call));

    if (rc == WKIM_EINVAL)
        wk_answer_error(r, "cursor is not one of this uid");
    else
        wk_req_call(call, conv_on_list, rc);
}

static void conv_render_retry(struct wk_jsonbuf *b, const struct wk_http_call *c,
                              const wkim_reply *reply)
{
    conv_put_states(b, reply, c);
    wk_jsonbuf_char(b, '}');
}

static void conv_on_retry(struct wk_http_call *c, const wkim_reply *reply)
{
    if (!wk_enforce_refused(c, reply) && !wk_answer_failed(c, reply) && !wk_conv_extras_fetch(c))
        wk_render_answer(c, reply, conv_render_retry);
}

void wk_api_conversation_retry(struct wk_req *r)
{
    struct list_body b = {0};

    if (wk_decode_object(r, &wk_body_conversation_retry, &b) != WKIM_OK ||
        !conv_ready(r, &b))
        return;
    if (!wk_decode_at_most(r, "channels", b.channels.n, WKIM_CONVERSATION_PAGE_MAX))
        return;
    wkim_channel_pos *p = wk_channel_positions(r, &b.channels);
    const wkim_conversation_page page = {.size = sizeof(page), .uid = b.uid, .channels = p,
                                         .n_channels = b.channels.n,
                                         .enforce = wk_enforce_value(b.enforce)};
    struct wk_http_call *call = p ? conv_call(r, &b) : NULL;

    if (call)
        wk_req_call(call, conv_on_retry,
                    wkim_conversation_list(wk_req_node(r), &page, wk_req_queue(r), WKIM_TAG(call)));
}
