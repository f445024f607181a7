/* Commands for users who were away: /message/sync, /message/syncack, /message/cmd/bind, unbind. */
#include "http/answer.h"
#include "http/api/enforce.h"
#include "http/api/many.h"
#include "http/decode.h"
#include "http/message_json.h"
#include "http/render.h"
#include "http/route.h"
#include "http/text.h"
#include "node/service/client.h"
#include "node/send/message_call.h"

#include <wkim/command.h>
#include <wkim/id.h>

#include <stddef.h>
#include <string.h>

#define LIMIT_MAX 10000
#define BIND_USERS_MAX 10000
#define BIND_WINDOW 64

struct cmd_body {
    wkim_slice uid, channel_id;
    struct wk_strs uids, subscribers;
    int64_t limit;
    uint64_t message_seq, last_message_seq;
    const json_t *enforce;
    uint8_t channel_type;
};

#define F(name, kind) WK_FIELD(struct cmd_body, name, kind)
static const struct wk_field sync_fields[] = {
    F(uid, STR),
    F(limit, I64),
    F(message_seq, U64),
    F(enforce, BOOL),
};
static const struct wk_field ack_fields[] = {
    F(uid, STR),
    F(last_message_seq, U64),
};
static const struct wk_field bind_fields[] = {
    F(uid, STR),
    F(channel_id, STR),
    F(channel_type, U8),
    F(uids, STRS),
    F(subscribers, STRS),
};
#undef F
WK_BODY(cmd_sync, "syncReq", sync_fields);
WK_BODY(cmd_syncack, "syncackReq", ack_fields);
WK_BODY(cmd_bind, "cmdBindReq", bind_fields);

static void command_render(struct wk_jsonbuf *b, const struct wk_http_call *c,
                           const wkim_reply *reply)
{
    const struct cmd_body *body = c->req->state;
    const struct wk_reader reader = {
        wk_req_options(c->req)->cmd_legacy_id ? c->req->user : body->uid, wk_req_is_version3(c->req)
    };
    size_t n = wkim_reply_count(reply);

    wk_jsonbuf_char(b, '[');
    for (size_t i = 0; i < n; i++) {
        wk_message_json_for(b, wkim_reply_message(reply, i), reader);
        wk_jsonbuf_char(b, ',');
    }
    wk_jsonbuf_chop(b, ',');
    wk_jsonbuf_char(b, ']');
}

static void command_on_commands(struct wk_http_call *c, const wkim_reply *reply)
{
    if (!wk_enforce_refused(c, reply) && !wk_answer_failed(c, reply))
        wk_render_answer(c, reply, command_render);
}

void wk_api_cmd_sync(struct wk_req *r)
{
    struct cmd_body *b;

    if (wk_req_options(r)->cmd_sync_off) {
        wk_answer_text(r, 200, WK_JSON_TYPE, "[]");
        return;
    }
    b = wk_req_alloc(r, sizeof(*b));
    if (!b) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    r->state = b;
    if (wk_decode_object(r, &wk_body_cmd_sync, b) != WKIM_OK)
        return;
    if (b->limit < 0) {
        wk_answer_error(r, "limit不能为负数！");
        return;
    }
    if (!wk_enforce_choose(r, WK_ENFORCE_V2_READ, &b->enforce, b->uid))
        return;
    uint32_t limit = b->limit > LIMIT_MAX ? LIMIT_MAX : (uint32_t)b->limit;

    wk_req_call(&r->call, command_on_commands,
                wk_commands_sync(wk_req_node(r), b->uid, limit, json_is_true(b->enforce),
                                 wk_req_queue(r), WKIM_TAG(&r->call)));
}

void wk_api_cmd_syncack(struct wk_req *r)
{
    struct cmd_body b = {0};

    if (wk_req_options(r)->cmd_sync_off) {
        wk_answer_ok(r);
        return;
    }
    if (wk_decode_object(r, &wk_body_cmd_syncack, &b) != WKIM_OK)
        return;
    wk_req_call(&r->call, wk_answer_then_ok,
                wkim_command_ack(wk_req_node(r), b.uid, b.last_message_seq, wk_req_queue(r),
                                 WKIM_TAG(&r->call)));
}

struct binding {
    struct wk_many many;
    struct cmd_body body; /* with every user in `uids` */
    bool bind;
};

static void command_on_bound(struct wk_http_call *c, const wkim_reply *reply)
{
    if (!c->req->answered)
        (void)wk_answer_failed(c, reply);
    wk_many_next(&((struct binding *)c->req->state)->many, c);
}

static int command_bind_one(struct wk_req *r, struct wk_http_call *c, size_t i)
{
    const struct binding *s = r->state;

    return wk_req_try(c, command_on_bound,
                      wkim_command_bind(wk_req_node(r), s->body.uids.p[i], s->body.channel_id,
                                        s->body.channel_type, s->bind, wk_req_queue(r),
                                        WKIM_TAG(c)));
}

static void command_bind_failed(struct wk_req *r, size_t i, int code)
{
    (void)i;
    wk_answer_code(r, code, NULL);
}

/* A command to `subscribers` travels in a temporary channel that is named after them. */
static bool command_name_list(struct wk_req *r, struct cmd_body *b)
{
    const wkim_send list = { .subscribers = b->subscribers.p, .n_subscribers = b->subscribers.n };
    struct wk_buf id = WK_BUF_INIT;

    wk_message_list_channel(wk_req_node(r), &list, &id);
    uint8_t *copy = id.oom ? NULL : wk_req_alloc(r, id.n);
    if (copy)
        b->channel_id = wk_slice(memcpy(copy, id.p, id.n), id.n);
    b->channel_type = WKIM_CHANNEL_TEMP;
    b->uids = b->subscribers;
    wk_buf_fini(&id);
    return copy != NULL;
}

/* What is wrong with the request, or NULL. */
static const char *command_binding_problem(const struct cmd_body *b)
{
    const int forms = !wk_text_blank(b->uid) + (b->uids.n > 0) + (b->subscribers.n > 0);

    if (forms > 1)
        return "give only one of uid, uids and subscribers";
    if (b->uids.n > BIND_USERS_MAX || b->subscribers.n > BIND_USERS_MAX)
        return "uids and subscribers can name at most 10000 users";
    if (b->subscribers.n && !wk_text_blank(b->channel_id))
        return "subscribers cannot have a channel_id";
    return NULL;
}

static void command_change_binding(struct wk_req *r, bool bind)
{
    struct binding *s = wk_req_alloc(r, sizeof(*s));

    if (!s) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    struct cmd_body *b = &s->body;

    if (wk_decode_object(r, &wk_body_cmd_bind, b) != WKIM_OK)
        return;
    const bool has_uid = !wk_text_blank(b->uid);
    wk_strs_drop_blank(&b->uids);
    wk_strs_drop_blank(&b->subscribers);
    const char *problem = command_binding_problem(b);

    if (problem) {
        wk_answer_error(r, problem);
        return;
    }
    /* Sending to subscribers binds them.  A row made now would stay for good if nothing is sent. */
    if (b->subscribers.n && bind) {
        wk_answer_ok(r);
        return;
    }
    if (b->subscribers.n && !command_name_list(r, b)) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    if (has_uid)
        b->uids = (struct wk_strs){ &b->uid, 1 };
    s->bind = bind;
    s->many = (struct wk_many){
        .start = command_bind_one, .failed = command_bind_failed, .end = wk_answer_ok
    };
    r->state = s;
    wk_many_start(r, &s->many, b->uids.n, BIND_WINDOW);
}

void wk_api_cmd_bind(struct wk_req *r)
{
    command_change_binding(r, 1);
}

void wk_api_cmd_unbind(struct wk_req *r)
{
    command_change_binding(r, 0);
}
