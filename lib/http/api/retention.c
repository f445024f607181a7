/* Deleting messages and histories, limits of a channel's history. */
#include "http/answer.h"
#include "http/api/channel_body.h"
#include "http/api/enforce.h"
#include "http/decode.h"
#include "http/route.h"
#include "http/text.h"
#include "node/service/client.h"

#include <wkim/message.h>

#include <stddef.h>

#define NAMES_MAX 1000

struct body {
    wkim_slice login_uid, channel_id;
    uint64_t through_seq;
    int64_t max_age, max_messages, max_bytes;
    const json_t *enforce;
    uint8_t channel_type;
};

#define F(name, kind) WK_FIELD(struct body, name, kind)
static const struct wk_field history_fields[] = {
    F(login_uid, STR),
    F(channel_id, STR),
    F(channel_type, U8),
    F(through_seq, U64),
    F(enforce, BOOL),
};
static const struct wk_field limit_fields[] = {
    F(login_uid, STR), F(channel_id, STR),    F(channel_type, U8),
    F(max_age, I64),   F(max_messages, I64), F(max_bytes, I64),
    F(enforce, BOOL),
};
#undef F
WK_BODY(history, "messageRetentionReq", history_fields);
WK_BODY(limits, "channelRetentionReq", limit_fields);

/* The checks that all routes here share; 1: go on.  A person channel may be named by its stored id
 * "a@b", too. */
static int retention_check_channel(struct wk_req *r, wkim_slice channel_id, uint8_t type,
                                   wkim_slice login)
{
    if (type != WKIM_CHANNEL_PERSON || !wk_text_blank(login) ||
        wk_channel_is_pair(type, channel_id))
        return 1;
    wk_answer_invalid(r, "channel_id", "channel_id must name both users of a direct chat, as a@b");
    return 0;
}

/* No user may delete for everybody.  False: the request has been answered. */
static bool retention_is_backend(struct wk_req *r, const json_t **enforce, wkim_slice *login_uid,
                                 wkim_slice *channel_id, uint8_t type)
{
    if (!wk_enforce_choose(r, WK_ENFORCE_OURS, enforce, *login_uid))
        return false;
    if (!json_is_true(*enforce))
        return wk_enforce_drop_user(r, login_uid, channel_id, type);
    wk_answer_coded(r, 403, "forbidden", WK_BACKEND_ONLY);
    return false;
}

static void retention_on_deleted(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_jsonbuf b;

    if (wk_answer_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit_u64(&b,
                       "{\"status\":200,\"data\":{\"deleted\":", wkim_reply_deleted(reply)->count);
    wk_jsonbuf_lit(&b, "}}");
    wk_answer_json(c->req, &b);
}

void wk_api_message_delete(struct wk_req *r)
{
    struct wk_find_body b = {0};

    if (wk_decode_object(r, &wk_body_message_find, &b) != WKIM_OK ||
        !retention_check_channel(r, b.channel_id, b.channel_type, b.login_uid) ||
        !retention_is_backend(r, &b.enforce, &b.login_uid, &b.channel_id, b.channel_type))
        return;
    if (wk_find_body_names(&b) > NAMES_MAX) {
        wk_answer_error(r, "at most 1000 messages can be deleted at once");
        return;
    }
    const wkim_message_find find = wk_find_body_of(&b);

    wk_req_call(&r->call, retention_on_deleted,
                wkim_message_delete(wk_req_node(r), &find, wk_req_queue(r), WKIM_TAG(&r->call)));
}

static void retention_on_history(struct wk_http_call *c, const wkim_reply *reply)
{
    const wkim_deleted *d = wkim_reply_deleted(reply);
    struct wk_jsonbuf b;

    if (wk_answer_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit_u64(&b, "{\"status\":200,\"data\":{\"deleted_to_seq\":", d->through_seq);
    wk_jsonbuf_lit_u64(&b, ",\"max_message_seq\":", d->newest_seq);
    wk_jsonbuf_lit(&b, "}}");
    wk_answer_json(c->req, &b);
}

void wk_api_messages_retention(struct wk_req *r)
{
    struct body b = {0};

    if (wk_decode_object(r, &wk_body_history, &b) != WKIM_OK ||
        !retention_check_channel(r, b.channel_id, b.channel_type, b.login_uid) ||
        !retention_is_backend(r, &b.enforce, &b.login_uid, &b.channel_id, b.channel_type))
        return;
    wk_req_call(&r->call, retention_on_history,
                wkim_history_delete(wk_req_node(r), b.login_uid, b.channel_id, b.channel_type,
                                    b.through_seq, wk_req_queue(r), WKIM_TAG(&r->call)));
}

/* The API says 0 for no limit and -1 for what the node says; the library the other way round, so
 * that 0 is the default. */
#define INHERITED (-1)

static int64_t retention_limit_of(int64_t said)
{
    return said == INHERITED ? 0 : said == 0 ? WKIM_UNLIMITED : said;
}

static int64_t retention_said(int64_t limit)
{
    return limit == WKIM_UNLIMITED ? 0 : limit == 0 ? INHERITED : limit;
}

void wk_api_channel_retention(struct wk_req *r)
{
    /* A limit that is not named is the node's. */
    struct body b = { .max_age = INHERITED, .max_messages = INHERITED, .max_bytes = INHERITED };

    if (wk_decode_object(r, &wk_body_limits, &b) != WKIM_OK ||
        !retention_check_channel(r, b.channel_id, b.channel_type, b.login_uid) ||
        !retention_is_backend(r, &b.enforce, &b.login_uid, &b.channel_id, b.channel_type))
        return;
    if (b.max_age < INHERITED || b.max_messages < INHERITED || b.max_bytes < INHERITED) {
        wk_answer_error(r, "max_age, max_messages and max_bytes cannot be less than -1");
        return;
    }
    const wkim_limits limits = { .size = sizeof(limits),
                                 .max_age_s = retention_limit_of(b.max_age),
                                 .max_messages = retention_limit_of(b.max_messages),
                                 .max_bytes = retention_limit_of(b.max_bytes) };

    wk_req_call(&r->call, wk_answer_then_ok,
                wkim_limits_set(wk_req_node(r), b.login_uid, b.channel_id, b.channel_type, &limits,
                                wk_req_queue(r), WKIM_TAG(&r->call)));
}

static void retention_put_limits(struct wk_jsonbuf *b, int64_t age_s, int64_t messages,
                                 int64_t bytes)
{
    wk_jsonbuf_lit(b, "\"max_age\":");
    wk_jsonbuf_i64(b, retention_said(age_s));
    wk_jsonbuf_lit(b, ",\"max_messages\":");
    wk_jsonbuf_i64(b, retention_said(messages));
    wk_jsonbuf_lit(b, ",\"max_bytes\":");
    wk_jsonbuf_i64(b, retention_said(bytes));
}

static void retention_on_limits(struct wk_http_call *c, const wkim_reply *reply)
{
    const wkim_history *h = wkim_reply_history(reply);
    struct wk_req *r = c->req;
    struct wk_jsonbuf b;

    if (wk_enforce_refused(c, reply) || wk_answer_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"channel_id\":");
    wk_jsonbuf_str(&b, wk_req_query(r, "channel_id"));
    wk_jsonbuf_lit_u64(&b, ",\"channel_type\":", wk_req_query_u8(r, "channel_type"));
    wk_jsonbuf_char(&b, ',');
    retention_put_limits(&b, h->own_age_s, h->own_messages, h->own_bytes);
    wk_jsonbuf_lit(&b, ",\"effective\":{");
    retention_put_limits(&b, h->used_age_s, h->used_messages, h->used_bytes);
    wk_jsonbuf_lit(&b, h->enforced ? "},\"retention_on\":1" : "},\"retention_on\":0");
    wk_jsonbuf_lit_u64(&b, ",\"first_message_seq\":", h->first_seq);
    wk_jsonbuf_lit_u64(&b, ",\"max_message_seq\":", h->newest_seq);
    wk_jsonbuf_lit_u64(&b, ",\"removing\":", h->removing);
    wk_jsonbuf_char(&b, '}');
    wk_answer_json(r, &b);
}

void wk_api_channel_retention_get(struct wk_req *r)
{
    wkim_slice id = wk_req_query(r, "channel_id"), login = wk_req_query(r, "login_uid");
    uint8_t type = wk_req_query_u8(r, "channel_type");
    bool enforce;

    if (retention_check_channel(r, id, type, login) &&
        wk_enforce_query(r, WK_ENFORCE_OURS, &enforce) &&
        (enforce || wk_enforce_drop_user(r, &login, &id, type)))
        wk_req_call(
            &r->call, retention_on_limits,
            wkim_limits_get(wk_req_node(r), login, id, type, wk_req_queue(r), WKIM_TAG(&r->call)));
}
