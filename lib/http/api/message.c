/* Sending: /message/send, /message/sendbatch. */
#include "http/answer.h"
#include "base/hash.h"
#include "http/api/agent_group.h"
#include "http/api/coded.h"
#include "http/api/enforce.h"
#include "http/decode.h"
#include "http/api/many.h"
#include "http/route.h"
#include "http/text.h"
#include "node/send/stages.h"
#include "node/service/threads.h"
#include "proto/id.h"
#include "proto/thread_id.h"

#include <wkim/message.h>

#include <stddef.h>
#include <string.h>
#include <strings.h>
#include <sys/random.h>

#define ASYNC_AHEAD_MAX 32 /* unfinished sends to one channel */
#define ASYNC_PAUSE_NS INT64_C(10000000000) /* after a refusal for overload */
#define RED_DOT_ABSENT INT64_MIN

#define ID_NOT_VALID "频道ID不合法！"
#define THREAD_ID_WRONG                                                                            \
    "channel_id is no thread's id, t1/<parent's type>/<root's message_id>/<parent's id in "        \
    "base64url>, nor that of another channel of type 13 that the sender may use"
/* Calls of one batch under way at the same time. */
#define BATCH_WINDOW 64u

struct send_header {
    int64_t no_persist, red_dot, sync_once;
};

/* The validator and /docs need these fields.  The node reads them from the object's text. */
struct send_routing {
    struct wk_strs wake_uids;
    const json_t *wake_all;
    wkim_slice trace_id;
    struct wk_decimal causation_msg_id;
    uint32_t hop_depth;
};

struct send_body {
    struct send_header header;
    struct send_routing agent_routing;
    wkim_slice client_msg_no, from_uid, sender_uid, channel_id, device_id, topic, payload;
    wkim_slice login_uid, thread_root_message_id;
    wkim_slice tag_key; /* between nodes of version 2; of no use here */
    struct wk_strs subscribers, file_ids;
    int64_t is_stream, no_persist, red_dot, sync_once, wait;
    const json_t *enforce, *keep_unread;
    uint32_t expire;
    uint8_t channel_type, setting;
};

static const struct wk_field header_fields[] = {
    WK_FIELD(struct send_header, no_persist, I64),
    WK_FIELD(struct send_header, red_dot, I64),
    WK_FIELD(struct send_header, sync_once, I64),
};

static const struct wk_field routing_fields[] = {
    WK_FIELD(struct send_routing, wake_uids, STRS),
    WK_FIELD(struct send_routing, wake_all, BOOL),
    WK_FIELD(struct send_routing, trace_id, STR),
    WK_FIELD(struct send_routing, causation_msg_id, DECIMAL),
    WK_FIELD(struct send_routing, hop_depth, U32),
};

#define F(name, kind) WK_FIELD(struct send_body, name, kind)
static const struct wk_field send_fields[] = {
    {"header", WK_FIELD_OBJECT, offsetof(struct send_body, header), header_fields,
     WK_COUNT(header_fields), 0, 0},
    F(client_msg_no, STR),
    F(from_uid, STR),
    F(subscribers, STRS),
    F(payload, BYTES),
    F(expire, U32),
    WK_FIELD_WITH(struct send_body, topic, STR, WK_FIELD_TEXT),
    F(setting, U8),
    F(no_persist, I64),
    F(red_dot, I64),
    F(sync_once, I64),
    F(enforce, BOOL),
    F(login_uid, STR),
    F(channel_type, U8),
    F(channel_id, STR),
    F(is_stream, I64),
    WK_FIELD_WITH(struct send_body, tag_key, STR, WK_FIELD_TEXT),
    WK_FIELD_WITH(struct send_body, device_id, STR, WK_FIELD_TEXT),
    F(wait, I64),
    F(sender_uid, STR),
    {"agent_routing", WK_FIELD_OBJECT, offsetof(struct send_body, agent_routing), routing_fields,
     WK_COUNT(routing_fields), 0, 0},
    WK_FIELD(struct send_body, keep_unread, BOOL),
    F(file_ids, STRS),
    WK_FIELD_WITH(struct send_body, thread_root_message_id, STR, WK_FIELD_TEXT),
};
#undef F
WK_BODY(message_send, "messageSendReq", send_fields);
/* A batch has the first 14 fields. */
const struct wk_body wk_body_message_sendbatch = {"messageSendBatchReq", send_fields, 14};
static const struct send_body no_body = { .header.red_dot = RED_DOT_ABSENT,
                                          .red_dot = RED_DOT_ABSENT };

static const char *message_reason_text(const struct wk_req *r, const wkim_reply *reply)
{
    static const char *const texts[] = {
        [WKIM_REASON_UNKNOWN] = "unknown reason",
        [WKIM_REASON_AUTH_FAIL] = "authentication failed",
        [WKIM_REASON_NOT_SUBSCRIBER] = "the sender is not a subscriber of the channel",
        [WKIM_REASON_IN_DENYLIST] = "the sender is on the deny list",
        [WKIM_REASON_CHANNEL_NOT_EXIST] = "the channel does not exist",
        [WKIM_REASON_PAYLOAD_DECODE] = "the payload could not be decoded",
        [WKIM_REASON_NOT_ALLOW_SEND] = "sending is not allowed",
        [WKIM_REASON_NOT_IN_ALLOWLIST] = "the sender is not on the allow list",
        [WKIM_REASON_SYSTEM_ERROR] = "the message could not be stored",
        [WKIM_REASON_CHANNEL_ID] = ID_NOT_VALID,
        [WKIM_REASON_BAN] = "the channel is banned",
        [WKIM_REASON_RATE_LIMIT] = "too many messages",
        [WKIM_REASON_CHANNEL_TYPE] = "the channel type is not valid",
        [WKIM_REASON_DISBAND] = "the channel is disbanded",
        [WKIM_REASON_SEND_BAN] = "sending is banned",
        [WKIM_REASON_AGENT_LOOP] = "the agents have reached a limit of the group's policy",
    };
    const int reason = wkim_reply_reason(reply);

    if (wk_stages_refusal(reply))
        return wk_stages_refusal(reply);
    if (reason < 0 || (size_t)reason >= WK_COUNT(texts) || !texts[reason])
        return "the message was refused";
    return wk_answer_wording(r, texts[reason]);
}

static uint8_t message_flags_of(const struct send_body *b)
{
    unsigned flags = 0;

    if (b->header.no_persist == 1 || b->no_persist == 1)
        flags |= WKIM_FLAG_NO_PERSIST;
    if (b->header.red_dot == 1 || b->red_dot == 1)
        flags |= WKIM_FLAG_RED_DOT;
    else if (b->header.red_dot != RED_DOT_ABSENT || b->red_dot != RED_DOT_ABSENT)
        flags |= WKIM_FLAG_QUIET;
    if (b->header.sync_once == 1 || b->sync_once == 1)
        flags |= WKIM_FLAG_SYNC_ONCE;
    if (json_is_true(b->keep_unread))
        flags |= WKIM_FLAG_KEEP_UNREAD;
    return (uint8_t)flags;
}

static void message_put_id(struct wk_jsonbuf *b, int64_t id)
{
    wk_jsonbuf_lit(b, "\"message_id\":");
    wk_jsonbuf_i64(b, id);
    wk_jsonbuf_lit(b, ",\"message_idstr\":\"");
    wk_jsonbuf_i64(b, id);
    wk_jsonbuf_char(b, '"');
}

static void message_put_ids(struct wk_jsonbuf *b, const wkim_reply *reply)
{
    const wkim_sent *sent = wkim_reply_sent(reply);

    message_put_id(b, sent->message_id);
    wk_jsonbuf_lit_u64(b, ",\"message_seq\":", sent->message_seq);
    wk_jsonbuf_lit(b, ",\"reason\":");
    wk_jsonbuf_i64(b, wkim_reply_reason(reply));
}

static void message_begin_data(struct wk_jsonbuf *b, wkim_slice client_msg_no)
{
    wk_jsonbuf_lit(b, "\"data\":{\"client_msg_no\":");
    wk_jsonbuf_str(b, client_msg_no);
    wk_jsonbuf_char(b, ',');
}

struct send_state {
    int to_channel, wait;
    wkim_slice client_msg_no;    /* as the request has it */
    struct wk_http_sends *sends; /* of its channel; NULL: one that is never paced */
    wkim_slice thread_id;        /* as the sender names it; empty for other channels */
    uint8_t channel_type;
};

/* A caller with "wait":1 gets the whole result, nested and flat, as in version 3. */
static void message_answer_sent(struct wk_req *r, const wkim_reply *reply,
                                const struct send_state *s)
{
    const wkim_sent *sent = wkim_reply_sent(reply);
    struct wk_jsonbuf b;

    wk_jsonbuf_init(&b);
    wk_jsonbuf_char(&b, '{');
    if (s->to_channel) {
        message_begin_data(&b, sent->client_msg_no);
        if (s->wait)
            message_put_ids(&b, reply);
        else
            message_put_id(&b, sent->message_id);
        wk_jsonbuf_lit(&b, "},");
    }
    if (s->wait) {
        message_put_ids(&b, reply);
        if (wk_req_options(r)->compat[WK_COMPAT_SEND_RESULT]) {
            wk_jsonbuf_lit(&b, ",\"client_msg_no\":");
            wk_jsonbuf_str(&b, sent->client_msg_no);
        }
        wk_jsonbuf_char(&b, ',');
    }
    if (s->thread_id.n) {
        wk_jsonbuf_lit(&b, "\"thread_channel_id\":");
        wk_jsonbuf_str(&b, s->thread_id);
        wk_jsonbuf_lit_u64(&b, ",\"thread_channel_type\":", WKIM_CHANNEL_THREAD);
        wk_jsonbuf_char(&b, ',');
    }
    wk_jsonbuf_lit(&b, "\"status\":200}");
    wk_answer_json(r, &b);
}

/* Failures as callers with "wait":1 are promised them; 1: answered. */
static int message_answer_waiting(struct wk_req *r, int code, const wkim_reply *reply)
{
    if (code == WKIM_EDENIED && wkim_reply_reason(reply) == WKIM_REASON_CHANNEL_NOT_EXIST)
        wk_answer_problem(r, 404, WK_JSON_TYPE, "channel not found", NULL);
    else if (wkim_err_retryable(code) && code != WKIM_ETIMEOUT)
        wk_answer_problem(r, 503, WK_JSON_TYPE, "retry required", wkim_strerror(code));
    else
        return 0;
    return 1;
}

/* The routes report a check that could not be made as a client gets it: with reason 15. */
static int message_code_of(const wkim_reply *reply)
{
    return wk_stages_unchecked(reply) ? WKIM_EDENIED : wkim_reply_code(reply);
}

static void message_on_sent(struct wk_http_call *c, const wkim_reply *reply)
{
    const struct send_state *s = c->req->state;
    const bool *compat = wk_req_options(c->req)->compat;
    const int code = message_code_of(reply);
    struct wk_jsonbuf b;

    if (s->sends) {
        s->sends->unfinished--;
        if (code == WKIM_EDENIED && wkim_reply_reason(reply) == WKIM_REASON_RATE_LIMIT)
            s->sends->sync_until_ns = wk_http_now_ns() + ASYNC_PAUSE_NS;
    }
    if (c->req->answered && code != WKIM_OK) /* the others are counted by their HTTP status */
        c->req->thread->http->failed_sends++;
    if (c->req->answered)
        return;
    if (code == WKIM_OK) {
        message_answer_sent(c->req, reply, s);
        return;
    }
    if (code == WKIM_EDENIED && s->channel_type == WKIM_CHANNEL_THREAD &&
        wkim_reply_reason(reply) == WKIM_REASON_CHANNEL_ID && !s->thread_id.n) {
        wk_answer_invalid(c->req, "channel_id", THREAD_ID_WRONG);
        return;
    }
    const bool as_result = code == WKIM_EDENIED && compat[WK_COMPAT_SEND_RESULT];
    const bool outage = wk_stages_unchecked(reply);
    if (s->wait && !as_result && message_answer_waiting(c->req, code, reply))
        return;
    if (code != WKIM_EDENIED) {
        wk_answer_code(c->req, code, wkim_reply_error(reply));
        return;
    }
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"msg\":");
    wk_jsonbuf_cstr(&b, message_reason_text(c->req, reply));
    wk_jsonbuf_lit(&b, ",\"reason\":");
    wk_jsonbuf_i64(&b, wkim_reply_reason(reply));
    if (as_result) {
        wk_jsonbuf_lit(&b, ",\"client_msg_no\":");
        wk_jsonbuf_str(&b, s->client_msg_no);
    }
    if (!wk_req_has_dialect(c->req))
        wk_jsonbuf_member_cstr(&b, "code", outage ? "unavailable" : "send_refused");
    wk_jsonbuf_lit(&b, as_result ? ",\"message_id\":0,\"message_seq\":0}"
                       : outage  ? ",\"status\":503}"
                                 : ",\"status\":400}");
    c->req->thread->http->failed_sends += as_result;
    wk_answer_buf(c->req, as_result ? 200 : outage ? 503 : 400, WK_JSON_TYPE, &b);
}

static int message_start(struct wk_req *r, const wkim_send *s)
{
    struct wk_http_sends *sends = ((struct send_state *)r->state)->sends;
    int rc = wk_stages_send(wk_req_node(r), s, wk_req_queue(r), WKIM_TAG(&r->call));

    /* The route has checked all other fields itself. */
    if ((s->n_file_ids || s->routing.n) && (rc == WKIM_EINVAL || rc == WKIM_EUNSUPPORTED)) {
        wk_answer_code(r, rc, wkim_last_error()->text);
        return rc;
    }
    rc = wk_req_call(&r->call, message_on_sent, rc);
    if (rc == WKIM_OK && sends)
        sends->unfinished++;
    return rc;
}

static struct wk_http_sends *message_sends_of(const struct wk_req *r, const wkim_send *s)
{
    if (!s->channel_id.n || s->channel_type == WKIM_CHANNEL_PERSON)
        return NULL;
    const uint64_t hash = wk_hash64(s->channel_id.p, s->channel_id.n, s->channel_type);
    return &r->thread->http->sends[hash % WK_HTTP_SEND_CELLS];
}

/* Then an early 200 would keep the caller from being paced, and from learning of a refusal. */
static bool message_channel_is_behind(const struct wk_http_sends *sends)
{
    return sends &&
           (sends->unfinished >= ASYNC_AHEAD_MAX || wk_http_now_ns() < sends->sync_until_ns);
}

/* The number the library would make: 32 hexadecimal digits and a 0. */
static wkim_slice message_make_msg_no(struct wk_req *r)
{
    static const char hex[] = "0123456789abcdef";
    uint8_t bytes[16];
    char *no = wk_req_alloc(r, 2 * sizeof(bytes) + 1);

    if (!no || getrandom(bytes, sizeof(bytes), 0) != (ssize_t)sizeof(bytes))
        return (wkim_slice){NULL, 0};
    for (size_t i = 0; i < sizeof(bytes); i++) {
        no[2 * i] = hex[bytes[i] >> 4];
        no[2 * i + 1] = hex[bytes[i] & 15];
    }
    no[2 * sizeof(bytes)] = '0';
    return (wkim_slice){(const uint8_t *)no, 2 * sizeof(bytes) + 1};
}

/* As in version 2 the answer goes out before the message is checked and stored.  So it has no
 * message_seq, and later failures cannot be reported. */
static void message_send_async(struct wk_req *r, wkim_send *s, int to_channel)
{
    struct wk_jsonbuf b;

    if (s->client_msg_no.n == 0)
        s->client_msg_no = message_make_msg_no(r);
    s->message_id = wkim_message_id_make(wk_req_node(r));
    if (s->client_msg_no.n == 0 || s->message_id == 0) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    if (message_start(r, s) != WKIM_OK)
        return;
    wk_jsonbuf_init(&b);
    wk_jsonbuf_char(&b, '{');
    if (to_channel) {
        message_begin_data(&b, s->client_msg_no);
        message_put_id(&b, s->message_id);
        wk_jsonbuf_lit(&b, "},");
    }
    wk_jsonbuf_lit(&b, "\"status\":200}");
    wk_answer_json(r, &b);
}

/* A blank client_msg_no counts as missing: one is made. */
static wkim_slice message_unless_blank(wkim_slice s)
{
    return wk_text_blank(s) ? (wkim_slice){NULL, 0} : s;
}

static wkim_send message_send_of(const struct wk_req *r, const struct send_body *b)
{
    /* Version 2 has no such member and ignores its value; only callers with "wait":1 know version
     * 3. */
    unsigned setting = b->wait == 1 || !wk_req_has_dialect(r) ? b->setting : 0;

    if (b->is_stream == 1)
        setting |= WKIM_SETTING_STREAM;
    if (b->topic.n && !wk_req_is_version3(r))
        setting |= WKIM_SETTING_TOPIC;
    return (wkim_send){ .size = sizeof(wkim_send),
                        .from_uid = message_unless_blank(b->from_uid),
                        .channel_id = b->channel_id,
                        .channel_type = b->channel_type,
                        .keep_type_zero = 1,
                        .client_msg_no = message_unless_blank(b->client_msg_no),
                        .topic = b->topic,
                        .device_id = b->device_id,
                        .payload = b->payload,
                        .file_ids = b->file_ids.p,
                        .n_file_ids = b->file_ids.n,
                        .expire_s = b->expire,
                        .enforce = json_is_true(b->enforce),
                        .flags = message_flags_of(b),
                        .setting = (uint8_t)setting };
}

/* The id of a person channel contains the sender, so one is needed. */
static const char *message_name_problem(const struct wk_req *r, const struct send_body *b)
{
    const bool wants_pair = wk_req_is_version3(r) && b->channel_type == WKIM_CHANNEL_AGENT;
    const int name = wants_pair ? WKIM_ID_FINE : wkim_channel_name_check(b->channel_id);
    const int from = wk_text_blank(b->from_uid) ? WKIM_ID_FINE : wkim_uid_check(b->from_uid);
    const int pair =
        b->channel_type == WKIM_CHANNEL_PERSON || b->channel_type == WKIM_CHANNEL_AGENT;

    if (wants_pair && !wk_names_agent_pair(b->channel_type, b->channel_id))
        return "the channel_id of an agent channel must be user@agent";
    if (wk_req_is_version3(r) && !b->channel_type)
        return "channel_type must not be 0";
    if (name == WKIM_ID_SPECIAL)
        return ID_NOT_VALID;
    if (name == WKIM_ID_RESERVED)
        return WK_ID_RESERVED;
    return pair && (from == WKIM_ID_SPECIAL || from == WKIM_ID_RESERVED)
               ? "from_uid不能包含特殊字符，也不能以____cmd结尾！"
               : NULL;
}

/* The system account's direct messages are in nobody's list of chats, so a caller who has only
 * forgotten the sender must not get one.  False: the request has been answered. */
static bool message_require_sender(struct wk_req *r, const wkim_send *s)
{
    const bool is_in_a_chat = !(s->flags & (WKIM_FLAG_NO_PERSIST | WKIM_FLAG_SYNC_ONCE));

    if (s->channel_type != WKIM_CHANNEL_PERSON || !is_in_a_chat || s->from_uid.n ||
        wk_req_has_dialect(r))
        return true;
    wk_answer_invalid(r, "from_uid",
                      "from_uid is required for a stored direct message; " WKIM_SYSTEM_UID
                      " sends it as the system account, which is in no list of chats");
    return false;
}

/* False: the request has been answered. */
static bool message_enforce_ready(struct wk_req *r, wkim_send s)
{
    const wkim_slice query = wk_req_query(r, "enforce"); /* A dialect's validator lets it pass. */

    if (!s.enforce && (wk_text_equal(query, "true") || wk_text_equal(query, "1")))
        wk_answer_error(r, "enforce belongs in the body of this route, not in its query");
    else if (wk_message_check_enforced(&s) != WKIM_OK)
        wk_answer_error(r, wkim_last_error()->text);
    else
        return true;
    return false;
}

/* A login_uid sends in their own name, and with their own rights.  False: it is answered. */
static bool message_take_user(struct wk_req *r, struct send_body *b)
{
    if (!b->login_uid.p || json_is_false(b->enforce))
        return true;
    if (wk_text_blank(b->from_uid))
        b->from_uid = wk_text_blank(b->sender_uid) ? b->login_uid : b->sender_uid;
    if (!wk_enforce_choose(r, WK_ENFORCE_OURS, &b->enforce, b->login_uid))
        return false;
    return wk_coded_require(r, !b->login_uid.n || wk_slice_eq(b->from_uid, b->login_uid),
                            "from_uid and login_uid name different users");
}

/* Rewrites a request of version 3 in our terms. */
static void message_from_v3(struct send_body *b, const bool *compat)
{
    wkim_channel_id id;

    if (wk_text_blank(b->from_uid))
        b->from_uid = b->sender_uid;
    if (compat[WK_COMPAT_SEND_RESULT])
        b->wait = 1;
    if (compat[WK_COMPAT_PAIR_CHANNEL_IDS] && b->channel_type == WKIM_CHANNEL_PERSON) {
        wkim_channel_id_read(&id, b->channel_type, b->channel_id);
        if (!id.command && wkim_channel_id_peer(&id, b->from_uid).n)
            b->channel_id = wkim_channel_id_peer(&id, b->from_uid);
    }
    if (compat[WK_COMPAT_CHECKED_SENDS] && !b->enforce)
        b->enforce = json_boolean(
            !wk_text_blank(b->from_uid) && !wk_text_equal(b->from_uid, WKIM_SYSTEM_UID) &&
            !wk_text_equal(b->device_id, "____device") && !b->subscribers.n &&
            b->channel_type != WKIM_CHANNEL_TEMP);
}

/* Replaces the channel by the thread of thread_root_message_id.  False: it has been answered. */
static bool message_take_root(struct wk_req *r, struct send_body *b)
{
    const uint64_t root_id = wk_thread_root_read(b->thread_root_message_id);

    if (!b->thread_root_message_id.n)
        return true;
    struct wk_thread_name *name = wk_req_alloc(r, sizeof(*name));
    if (!name) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return false;
    }
    const wkim_slice id = wk_thread_id_write(name, b->channel_type, b->channel_id, root_id);
    if (!wk_is_thread(WKIM_CHANNEL_THREAD, id)) {
        wk_answer_invalid(r, "thread_root_message_id",
                          "thread_root_message_id must be a message id in plain decimals, in a "
                          "channel of type 1, 2 or 12 whose id has at most 700 bytes");
        return false;
    }
    b->channel_id = id;
    b->channel_type = WKIM_CHANNEL_THREAD;
    return true;
}

/* Notes what the answer says of a thread.  False: the request has been answered. */
static bool message_thread_ready(struct wk_req *r, const wkim_send *s, struct send_state *state)
{
    if (!wk_is_thread(s->channel_type, s->channel_id))
        return true;
    struct wk_thread_name *name = wk_req_alloc(r, sizeof(*name));
    const int rc = name ? wk_thread_check_send(wk_req_node(r), s) : WKIM_ENOMEM;

    if (rc == WKIM_EUNSUPPORTED)
        wk_coded_refuse_level(r);
    else if (rc != WKIM_OK)
        wk_answer_code(r, rc, name ? wkim_last_error()->text : NULL);
    else
        state->thread_id = wk_thread_name_for(name, s->channel_type, s->channel_id, s->from_uid);
    return rc == WKIM_OK;
}

/* A routing that says nothing counts as none.  False: the request has been answered. */
static bool message_take_routing(struct wk_req *r, const struct send_routing *given, wkim_send *s)
{
    const bool says_something = given->wake_uids.n || json_is_true(given->wake_all) ||
                                given->trace_id.n || given->causation_msg_id.value ||
                                given->hop_depth;

    return !says_something ||
           wk_agent_routing_text(r, wk_decode_member(r->root, "agent_routing"), &s->routing);
}

void wk_api_message_send(struct wk_req *r)
{
    struct send_body b = no_body;
    struct send_state *state;

    if (wk_decode_object(r, &wk_body_message_send, &b) != WKIM_OK || !message_take_user(r, &b))
        return;
    message_from_v3(&b, wk_req_options(r)->compat);
    int has_channel = !wk_text_blank(b.channel_id);

    if (!has_channel)
        wk_strs_drop_blank(&b.subscribers);
    if (has_channel == (b.subscribers.n > 0) ||
        (!has_channel && !(message_flags_of(&b) & WKIM_FLAG_SYNC_ONCE))) {
        wk_answer_error(r, "无法处理发送消息请求！");
        return;
    }
    const char *problem = has_channel ? message_name_problem(r, &b) : NULL;

    if (problem) {
        wk_answer_error(r, problem);
        return;
    }
    if (!message_take_root(r, &b))
        return;
    wkim_send s = message_send_of(r, &b);

    if (!has_channel) {
        s.channel_id = (wkim_slice){NULL, 0};
        if (!wk_req_is_version3(r))
            s.client_msg_no = (wkim_slice){NULL, 0}; /* each command gets a new one */
        s.subscribers = b.subscribers.p;
        s.n_subscribers = b.subscribers.n;
    }
    if (!message_enforce_ready(r, s) || !message_require_sender(r, &s) ||
        !message_take_routing(r, &b.agent_routing, &s))
        return;
    const int async = wk_req_options(r)->send_async || wk_req_query_i64(r, "async") == 1;

    state = wk_req_alloc(r, sizeof(*state));
    if (!state) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    state->to_channel = has_channel;
    state->wait = b.wait == 1;
    state->client_msg_no = b.client_msg_no;
    state->sends = message_sends_of(r, &s);
    state->channel_type = s.channel_type;
    r->state = state;
    if (!message_thread_ready(r, &s, state))
        return;
    /* Events on a stream message follow at once: they must find it.  With enforce, the caller asks
     * for the verdict. */
    if (async && b.wait != 1 && b.is_stream != 1 && !s.enforce && !s.n_file_ids && !s.routing.n &&
        s.channel_type != WKIM_CHANNEL_THREAD && !message_channel_is_behind(state->sends))
        message_send_async(r, &s, has_channel);
    else
        (void)message_start(r, &s);
}

struct batch_item {
    const char *failed; /* NULL: sent */
    int64_t message_id;
};

struct batch {
    struct wk_many many;
    struct send_body body;
    struct batch_item *items;
};

static void message_batch_answer(struct wk_req *r)
{
    const struct batch *s = r->state;
    struct wk_jsonbuf b;

    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"fail_uids\":[");
    for (size_t i = 0; i < s->body.subscribers.n; i++) {
        if (!s->items[i].failed)
            continue;
        r->thread->http->failed_sends++;
        wk_jsonbuf_str(&b, s->body.subscribers.p[i]);
        wk_jsonbuf_char(&b, ',');
    }
    wk_jsonbuf_chop(&b, ',');
    wk_jsonbuf_lit(&b, "],\"reason\":[");
    for (size_t i = 0; i < s->body.subscribers.n; i++) {
        if (!s->items[i].failed)
            continue;
        wk_jsonbuf_cstr(&b, s->items[i].failed);
        wk_jsonbuf_char(&b, ',');
    }
    wk_jsonbuf_chop(&b, ',');
    wk_jsonbuf_lit(&b, "],\"message_idstrs\":[");
    for (size_t i = 0; i < s->body.subscribers.n; i++) {
        wk_jsonbuf_char(&b, '"');
        wk_jsonbuf_i64(&b, s->items[i].message_id);
        wk_jsonbuf_lit(&b, "\",");
    }
    wk_jsonbuf_chop(&b, ',');
    wk_jsonbuf_lit(&b, "]}");
    wk_answer_json(r, &b);
}

static void message_on_batch_sent(struct wk_http_call *c, const wkim_reply *reply)
{
    struct batch *s = c->req->state;
    struct batch_item *item = &s->items[c->index];
    const int code = message_code_of(reply);

    item->message_id = wkim_reply_sent(reply)->message_id;
    if (code == WKIM_EDENIED)
        item->failed = message_reason_text(c->req, reply);
    else if (code != WKIM_OK)
        item->failed = wkim_strerror(code);
    wk_many_next(&s->many, c);
}

static void message_batch_failed(struct wk_req *r, size_t i, int code)
{
    struct batch *s = r->state;

    s->items[i].failed =
        wk_answer_wording(r, code == WKIM_EDENIED ? ID_NOT_VALID : wkim_strerror(code));
}

static int message_batch_start(struct wk_req *r, struct wk_http_call *c, size_t i)
{
    struct batch *s = r->state;
    wkim_send send = message_send_of(r, &s->body);

    send.channel_type = WKIM_CHANNEL_PERSON;
    send.channel_id = s->body.subscribers.p[i];
    if (wkim_channel_name_check(send.channel_id) != WKIM_ID_FINE)
        return WKIM_EDENIED;
    return wk_req_try(c, message_on_batch_sent,
                      wk_stages_send(wk_req_node(r), &send, wk_req_queue(r), WKIM_TAG(c)));
}

/* A caller that names another type than a direct chat's expects `subscribers` to be its channels.
 * False: the request has been answered. */
static bool message_require_direct(struct wk_req *r, uint8_t channel_type)
{
    return wk_coded_require(r, !channel_type || channel_type == WKIM_CHANNEL_PERSON,
                            "channel_type must be 1, because each subscriber gets a direct "
                            "message; use /message/send for other channels");
}

void wk_api_message_sendbatch(struct wk_req *r)
{
    struct batch *s = wk_req_alloc(r, sizeof(*s));

    if (!s) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    s->body = no_body;
    if (wk_decode_object(r, &wk_body_message_sendbatch, &s->body) != WKIM_OK ||
        !message_take_user(r, &s->body) || !message_require_direct(r, s->body.channel_type))
        return;
    size_t n = s->body.subscribers.n;

    if (wk_text_blank(s->body.from_uid)) {
        wk_answer_error(r, "from_uid不能为空！");
        return;
    }
    if (!message_enforce_ready(r, message_send_of(r, &s->body)))
        return;
    s->items = wk_req_alloc(r, n * sizeof(*s->items));
    if (!s->items) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    r->state = s;
    s->many.start = message_batch_start;
    s->many.failed = message_batch_failed;
    s->many.end = message_batch_answer;
    wk_many_start(r, &s->many, n, BATCH_WINDOW);
}
