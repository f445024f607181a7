/* Refuses an id with blanks at its ends, unless that user or channel exists.
 *
 * Such an id is nearly always a slip, and would make a second user whom nobody can tell from the
 * first.  But earlier releases, the dialects and the library accept it, so what they have stored
 * must stay within reach.  Neither a user nor a channel needs a row of any one kind, so the places
 * where they leave a trace are asked in turn.  Ordinary requests never come here. */
#include "http/validate/check.h"

#include "base/slice.h"
#include "http/answer.h"
#include "http/text.h"

#include <wkim/channel.h>
#include <wkim/conversation.h>
#include <wkim/directory.h>
#include <wkim/message.h>
#include <wkim/user.h>

#include <stdio.h>
#include <string.h>

struct wk_padded_id {
    struct wk_padded_id *next;
    wkim_slice id, channel_id; /* The channel is the one that the request names beside the id. */
    uint8_t channel_type;
    bool is_user, is_channel;
    char path[WK_CHECK_PATH_BYTES];
};

enum trace {
    DEVICES,
    CONVERSATIONS,
    FLAGS,
    SUBSCRIBED,
    DENIED,
    ALLOWED,
    CHANNEL,
    MESSAGES,
    TRACES
};

struct search {
    struct wk_http_call call; /* This comes first, and its index is the trace. */
    const struct wk_padded_id *id;
    void (*then)(struct wk_req *r);
};

static uint8_t ids_default_type(const char *path)
{
    if (strncmp(path, "/room/", strlen("/room/")) == 0)
        return WKIM_CHANNEL_LIVE;
    return strcmp(path, "/tmpchannel/subscriber_set") == 0 ? WKIM_CHANNEL_TEMP : WKIM_CHANNEL_GROUP;
}

static void ids_read_channel(struct wk_padded_id *out, struct wk_req *r, const json_t *object)
{
    if (object) {
        out->channel_id = wk_decode_text(wk_decode_member(object, "channel_id"));
        out->channel_type = (uint8_t)json_integer_value(wk_decode_member(object, "channel_type"));
    } else {
        out->channel_id = wk_req_query(r, "channel_id");
        out->channel_type = wk_req_query_u8(r, "channel_type");
    }
    if (!out->channel_id.n) { /* A user's blocks are a list of their own channel. */
        out->channel_id = wk_decode_text(wk_decode_member(object, "login_uid"));
        out->channel_type = WKIM_CHANNEL_PERSON;
    }
    if (!out->channel_type)
        out->channel_type = ids_default_type(r->route->path);
}

bool wk_check_id(struct wk_check *c, const char *name, enum wk_trait trait, wkim_slice id,
                 const json_t *object)
{
    if (wk_text_blank(id))
        return wk_check_refuse(c, name, " must not be blank");
    if (wk_slice_eq(id, c->r->user))
        return true;
    struct wk_padded_id *noted = wk_req_alloc(c->r, sizeof(*noted));

    if (!noted) {
        wk_answer_code(c->r, WKIM_ENOMEM, NULL);
        return false;
    }
    ids_read_channel(noted, c->r, object);
    noted->id = id;
    noted->is_channel = trait == WK_TRAIT_CHANNEL;
    noted->is_user = !noted->is_channel || noted->channel_type == WKIM_CHANNEL_PERSON;
    wk_check_path(c, name, noted->path);
    noted->next = c->padded;
    c->padded = noted;
    return true;
}

/* WKIM_EINVAL: this id cannot have left that trace. */
static int ids_ask(struct search *s)
{
    static const int lists[] = { [SUBSCRIBED] = WKIM_LIST_SUBSCRIBER,
                                 [DENIED] = WKIM_LIST_DENY,
                                 [ALLOWED] = WKIM_LIST_ALLOW };
    wkim_node *node = wk_req_node(s->call.req);
    wkim_queue *queue = wk_req_queue(s->call.req);
    const uint64_t tag = WKIM_TAG(&s->call);
    const struct wk_padded_id *x = s->id;

    if (!(s->call.index < CHANNEL ? x->is_user : x->is_channel))
        return WKIM_EINVAL;
    switch (s->call.index) {
    case DEVICES: return wkim_user_devices(node, x->id, queue, tag);
    case CONVERSATIONS: return wkim_conversation_channels(node, x->id, queue, tag);
    case FLAGS: return wkim_channel_get(node, x->id, WKIM_CHANNEL_PERSON, queue, tag);
    case CHANNEL: return wkim_channel_get(node, x->id, x->channel_type, queue, tag);
    case MESSAGES:
        return wkim_message_last(node, WK_LIT(""), x->id, x->channel_type, 0, queue, tag);
    default:
        return wkim_channel_list_has(node, lists[s->call.index], x->channel_id, x->channel_type,
                                     x->id, queue, tag);
    }
}

static bool ids_is_found(enum trace trace, const wkim_reply *reply)
{
    if (wkim_reply_code(reply) != WKIM_OK)
        return false;
    if (trace == MESSAGES)
        return wkim_reply_newest(reply)->message_seq != 0;
    return trace == FLAGS || trace == CHANNEL || wkim_reply_count(reply) != 0;
}

static void ids_on_reply(struct wk_http_call *c, const wkim_reply *reply);

static void ids_next_trace(struct search *s)
{
    char text[WK_CHECK_PATH_BYTES + 200];

    /* Before a client's token has passed, the refusal makes the request start over. */
    for (; s->call.index < TRACES && !s->call.req->attempt; s->call.index++) {
        const int rc = ids_ask(s);

        if (rc != WKIM_EINVAL) {
            (void)wk_req_call(&s->call, ids_on_reply, rc);
            return;
        }
    }
    (void)snprintf(text, sizeof(text),
                   "%s has blanks at an end of \"%.*s\", and there is no such %s", s->id->path,
                   s->id->id.n < 100 ? (int)s->id->id.n : 100, (const char *)s->id->id.p,
                   s->id->is_user ? "user" : "channel");
    wk_answer_invalid(s->call.req, s->id->path, text);
}

static void ids_on_reply(struct wk_http_call *c, const wkim_reply *reply)
{
    struct search *s = (struct search *)c;
    const int code = wkim_reply_code(reply);

    if (code != WKIM_OK && wkim_err_outcome(code, 0) != WKIM_OUTCOME_REFUSED) {
        wk_answer_code(c->req, code, wkim_reply_error(reply));
        return;
    }
    if (ids_is_found((enum trace)c->index, reply)) {
        s->id = s->id->next;
        c->index = 0;
    } else {
        c->index++;
    }
    if (s->id)
        ids_next_trace(s);
    else
        s->then(c->req);
}

void wk_check_find_ids(const struct wk_check *c, void (*then)(struct wk_req *r))
{
    struct search *s = wk_req_alloc(c->r, sizeof(*s));

    if (!s) {
        wk_answer_code(c->r, WKIM_ENOMEM, NULL);
        return;
    }
    *s = (struct search){ .call.req = c->r, .id = c->padded, .then = then };
    ids_next_trace(s);
}
