/* Events on messages: /message/event, /message/eventsync. */
#include "http/answer.h"
#include "http/api/coded.h"
#include "http/api/enforce.h"
#include "http/decode.h"
#include "http/route.h"
#include "base/json.h"
#include "http/text.h"
#include "node/service/user_event.h"
#include "proto/event_payload.h"
#include "proto/routing.h"

#include <wkim/event.h>
#include <wkim/update.h>

#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#define LIMIT_MAX 2000

struct event_body {
    wkim_slice channel_id, from_uid, client_msg_no, event_id, event_type, event_key, visibility;
    int64_t message_id, occurred_at, limit, text_offset;
    uint64_t from_msg_event_seq, attempt;
    struct wk_strs wake_uids;
    uint8_t channel_type, include_private;
    wkim_slice login_uid;
    const json_t *payload, *enforce, *append_only, *wake_all;
};

#define F(name, kind) WK_FIELD(struct event_body, name, kind)
static const struct wk_field event_fields[] = {
    F(channel_id, STR), F(channel_type, U8), F(from_uid, STR),   F(message_id, I64),
    F(client_msg_no, STR), F(event_id, STR), F(event_type, STR), F(event_key, STR),
    F(visibility, STR), F(occurred_at, I64), F(payload, JSON), F(enforce, BOOL),
    F(login_uid, STR), F(text_offset, I64), F(append_only, BOOL),
    F(wake_uids, STRS), F(wake_all, BOOL), F(attempt, U64),
};
static const struct wk_field sync_fields[] = {
    F(channel_id, STR), F(channel_type, U8), F(from_uid, STR),
    F(client_msg_no, STR), F(event_key, STR), F(from_msg_event_seq, U64),
    F(limit, I64), F(include_private, U8), F(enforce, BOOL), F(login_uid, STR),
};
#undef F
WK_BODY(event, "messageEventReq", event_fields);
WK_BODY(event_sync, "messageEventSyncReq", sync_fields);

/* The source of the payload if the body had broken Unicode, and otherwise nothing. */
static wkim_slice event_broken_source(const struct wk_req *r)
{
    return wk_event_payload_source(wk_decode_broken_body(r), "payload");
}

/* Whether the source has halves of UTF-16 pairs, which the parsed payload has lost. */
static bool event_has_halves(wkim_slice source)
{
    struct wk_buf mended = WK_BUF_INIT;
    const bool has = source.n && source.n <= WKIM_EVENT_PAYLOAD_MAX && wk_slice_is_utf8(source) &&
                     wk_json_mend(&mended, source, WK_JSON_UNICODE);

    wk_buf_fini(&mended);
    return has;
}

static bool event_delta_is_valid(const struct wk_req *r)
{
    return wk_slice_is_utf8(wk_event_payload_source(event_broken_source(r), "delta"));
}

/* The payload as it came, compact; empty for none.  0: out of memory. */
static int event_payload_of(struct wk_req *r, const json_t *value, wkim_slice *out)
{
    struct wk_buf text = WK_BUF_INIT;

    *out = (wkim_slice){NULL, 0};
    if (!value)
        return 1;
    const wkim_slice source = event_broken_source(r);
    if (event_has_halves(source))
        wk_buf_bytes(&text, source.p, source.n);
    else
        wk_json_dump(&text, value, 0);
    void *copy = text.oom ? NULL : wk_req_alloc(r, text.n + 1);
    if (copy)
        *out = wk_slice(memcpy(copy, text.p, text.n), text.n);
    wk_buf_fini(&text);
    return copy != NULL;
}

/* The text of WKIM_ETOOBIG names the limit, so the general list of limits is left out. */
static void event_refuse(struct wk_req *r, int code, const char *text)
{
    if (code == WKIM_ETOOBIG)
        wk_answer_problem(r, 413, WK_JSON_TYPE, text, NULL);
    else
        wk_answer_code(r, code, text);
}

static void event_on(struct wk_http_call *c, const wkim_reply *reply)
{
    int code = wkim_reply_code(reply);
    struct wk_jsonbuf b;

    if (wk_enforce_refused(c, reply))
        return;
    if (code == WKIM_EDENIED) {
        wk_answer_error(c->req, "stream closed");
        return;
    }
    if (code == WKIM_ENOTFOUND) {
        const bool is_bad = wk_req_options(c->req)->compat[WK_COMPAT_STREAM_EVENTS_ONLY];

        wk_answer_problem(c->req, is_bad ? 400 : 404, WK_JSON_TYPE, "message not found", NULL);
        return;
    }
    if (code == WKIM_ECONFLICT) {
        wk_answer_problem(c->req, 409, WK_JSON_TYPE, wkim_reply_error(reply), NULL);
        return;
    }
    if (code != WKIM_OK) {
        event_refuse(c->req, code, wkim_reply_error(reply));
        return;
    }
    const wkim_slice text = wkim_reply_json(reply);

    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"data\":");
    wk_jsonbuf_raw(&b, (const char *)text.p, text.n);
    wk_jsonbuf_lit(&b, ",\"status\":200}");
    wk_answer_json(c->req, &b);
}

/* With enforce or text_offset, errors have a code. */
static void event_on_coded(struct wk_http_call *c, const wkim_reply *reply)
{
    if (wkim_reply_code(reply) == WKIM_ETOOBIG)
        wk_answer_coded(c->req, 413, "too_large", wkim_reply_error(reply));
    else if (wkim_reply_code(reply) == WKIM_ECONFLICT && !wkim_reply_refusal(reply))
        wk_answer_coded(c->req, 409, "offset_mismatch",
                        "text_offset is not the length of the text: post stream.snapshot");
    else if (!wk_coded_failed(c, reply))
        event_on(c, reply);
}

static void event_on_append_only(struct wk_http_call *c, const wkim_reply *reply)
{
    if (wkim_reply_code(reply) == WKIM_ECONFLICT && !wkim_reply_refusal(reply))
        wk_answer_coded(c->req, 409, "text_replaced",
                        "somebody else has changed the text: only append from now on");
    else
        event_on_coded(c, reply);
}

/* Appends whom the event wakes, if anybody.  False: the request has been answered. */
static bool event_routing_of(struct wk_req *r, const struct event_body *b, struct wk_buf *out)
{
    if (!b->wake_uids.n && !json_is_true(b->wake_all))
        return true;
    json_t *given = json_pack("{s:O?,s:O?}", "wake_uids", wk_decode_member(r->root, "wake_uids"),
                              "wake_all", b->wake_all);
    const char *problem = given ? wk_routing_read(out, given) : NULL;

    json_decref(given);
    if (given && !out->oom && !problem)
        return true;
    wk_buf_fini(out);
    if (problem)
        wk_answer_error(r, problem);
    else
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    return false;
}

void wk_api_message_event(struct wk_req *r)
{
    struct event_body b = {.text_offset = INT64_MIN};
    struct wk_buf routing = WK_BUF_INIT;
    wkim_slice payload;

    if (wk_decode_object(r, &wk_body_event, &b) != WKIM_OK)
        return;
    if (!b.enforce && !wk_enforce_choose(r, WK_ENFORCE_OURS, &b.enforce, b.login_uid))
        return;
    const bool enforce = json_is_true(b.enforce), placed = b.text_offset != INT64_MIN;

    const wkim_slice actor = enforce ? wk_enforce_actor(r, b.login_uid, b.from_uid) : WK_LIT("");

    if (!wk_coded_require(r, !enforce || !wk_text_blank(actor),
                          "enforce needs the user: login_uid or from_uid") ||
        !wk_coded_require(r, !placed || b.text_offset >= 0, "text_offset is negative") ||
        !wk_coded_require(r, event_delta_is_valid(r),
                          "delta: invalid UTF-8; do not split the bytes of a character"))
        return;
    if (enforce &&
        (json_is_null(b.payload) || (json_is_object(b.payload) && !json_object_size(b.payload))))
        b.payload = NULL;
    if (!event_payload_of(r, b.payload, &payload)) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    if (!event_routing_of(r, &b, &routing))
        return;
    const wkim_event e = {.size = sizeof(e),
                          .channel_id = b.channel_id,
                          .from_uid = b.from_uid.n ? b.from_uid : actor,
                          .client_msg_no = b.client_msg_no,
                          .event_id = b.event_id,
                          .event_type = b.event_type,
                          .event_key = b.event_key,
                          .visibility = b.visibility,
                          .payload = payload,
                          .message_id = b.message_id,
                          .occurred_ms = b.occurred_at > 0 ? (uint64_t)b.occurred_at : 0,
                          .append_only = json_is_true(b.append_only) && !placed,
                          .channel_type = b.channel_type};
    const struct wk_event_options options = {actor, b.text_offset, wk_buf_slice(&routing),
                                             b.attempt};
    const int rc =
        wk_event_put_as(wk_req_node(r), &e, options, wk_req_queue(r), WKIM_TAG(&r->call));

    wk_buf_fini(&routing);
    if (e.append_only)
        wk_coded_call(r, event_on_append_only, rc);
    else if (enforce || placed || b.attempt || rc == WKIM_EUNSUPPORTED)
        wk_coded_call(r, event_on_coded, rc);
    else if (wk_req_try(&r->call, event_on, rc) != WKIM_OK)
        event_refuse(r, rc,
                     rc == WKIM_EINVAL || rc == WKIM_ETOOBIG ? wkim_last_error()->text : NULL);
}

void wk_api_message_eventsync(struct wk_req *r)
{
    struct event_body b = {0};

    if (wk_decode_object(r, &wk_body_event_sync, &b) != WKIM_OK ||
        !wk_enforce_choose(r, WK_ENFORCE_OURS, &b.enforce, b.login_uid))
        return;
    if (b.limit < 0) {
        wk_answer_error(r, "limit不能为负数！");
        return;
    }
    const wkim_event_range range = {
        .size = sizeof(range),
        .channel_id = b.channel_id,
        .from_uid = b.from_uid,
        .client_msg_no = b.client_msg_no,
        .event_key = b.event_key,
        .from_seq = b.from_msg_event_seq,
        .limit = b.limit > LIMIT_MAX ? LIMIT_MAX : (uint32_t)b.limit,
        .channel_type = b.channel_type,
        .include_private = b.include_private == 1,
        .login_uid = b.login_uid,
        .enforce = wk_enforce_value(b.enforce),
    };

    wk_req_call(&r->call, event_on,
                wkim_event_sync(wk_req_node(r), &range, wk_req_queue(r), WKIM_TAG(&r->call)));
}
