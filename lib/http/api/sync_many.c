/* Messages of several channels in one request: /conversation/syncMessages and
 * /channel/messagesyncbatch.  Some channels are asked at a time, each answer is written as it comes
 * and they are put together in request order.
 *
 * A page always has one message, however small its share is.  So a client's batch is refused as
 * soon as its pages are too long together, and only as many are under way as could still fit. */
#include "http/answer.h"
#include "http/api/enforce.h"
#include "http/api/epoch.h"
#include "http/decode.h"
#include "http/api/many.h"
#include "http/api/reactions.h"
#include "http/api/view.h"
#include "http/message_json.h"
#include "http/render.h"
#include "http/reply_json.h"
#include "http/route.h"
#include "http/text.h"
#include "node/service/client.h"

#include "base/slice.h"

#include <wkim/message.h>

#include <stddef.h>
#include <stdlib.h>

#define CHANNELS_MAX 1000u /* of one request */
#define WINDOW 16u         /* channels asked at the same time */
#define COUNT_DEFAULT 15
#define LIMIT_DEFAULT 100
#define LIMIT_MAX 10000
/* Of one answer.  The same long channel may be named a thousand times. */
#define BYTES_MAX ((size_t)64 << 20)
/* Of the pages under way: they may all come over one link between nodes. */
#define WINDOW_BYTES ((size_t)32 << 20)
#define PAGE_BYTES ((size_t)1 << 20) /* that a client's page under way counts for: one message */
#define PAGES_ALWAYS 2               /* under way, whatever room is left */

/* One channel of either request; unused members stay 0. */
struct item {
    wkim_slice channel_id, login_uid, view;
    uint64_t last_msg_seq, start_message_seq, end_message_seq, root_seq;
    int64_t limit, pull_mode;
    uint8_t channel_type;
    /* What follows is not decoded. */
    struct wk_view chosen;
    struct wk_reactions reactions;
    size_t rendering; /* its part of many.rendering */
};

struct many {
    wkim_slice uid, login_uid;
    struct wk_objects channels, items;
    struct wk_strs include;
    const json_t *enforce;
    int64_t msg_count, order_by_last;
    /* What follows is not decoded. */
    struct wk_many many;
    wkim_slice reader; /* on the client port */
    struct wk_reader viewer;
    bool refuses_with_400;
    struct item *list;
    size_t n;
    struct wk_jsonbuf *out; /* one per channel, freed with the request */
    size_t bytes;           /* that were written to out */
    size_t rendering;       /* at least so many will be, for the pages that have arrived */
    uint64_t *own;          /* syncMessages: newest message of the user, by channel */
};

static const struct wk_field channel_fields[] = {
    WK_FIELD(struct item, channel_id, STR),
    WK_FIELD(struct item, channel_type, U8),
    WK_FIELD(struct item, last_msg_seq, U64),
};
static const struct wk_field item_fields[] = {
    WK_FIELD(struct item, channel_id, STR),        WK_FIELD(struct item, channel_type, U8),
    WK_FIELD(struct item, login_uid, STR),         WK_FIELD(struct item, start_message_seq, U64),
    WK_FIELD(struct item, end_message_seq, U64),   WK_FIELD(struct item, limit, I64),
    WK_FIELD(struct item, pull_mode, I64),
    WK_FIELD(struct item, view, STR),
    WK_FIELD(struct item, root_seq, U64),
};
static const struct wk_field sync_fields[] = {
    WK_FIELD(struct many, uid, STR),
    WK_FIELD(struct many, enforce, BOOL),
    WK_FIELD(struct many, msg_count, I64),
    WK_FIELD(struct many, order_by_last, I64),
    {"channels", WK_FIELD_OBJECTS, offsetof(struct many, channels), channel_fields,
     WK_COUNT(channel_fields), sizeof(struct item), 0},
};
static const struct wk_field batch_fields[] = {
    WK_FIELD(struct many, login_uid, STR),
    WK_FIELD(struct many, enforce, BOOL),
    WK_FIELD(struct many, include, STRS),
    {"items", WK_FIELD_OBJECTS, offsetof(struct many, items), item_fields, WK_COUNT(item_fields),
     sizeof(struct item), 0},
};
WK_BODY(sync_messages, "syncMessageReq", sync_fields);
WK_BODY(messagesync_batch, "messageSyncBatchReq", batch_fields);

static void many_free(void *state)
{
    struct many *m = state;

    for (size_t i = 0; m->out && i < m->n; i++) {
        wk_jsonbuf_fini(&m->out[i]);
        wk_reactions_fini(&m->list[i].reactions);
    }
}

static int32_t many_limit(const struct many *m, const struct item *it)
{
    const int64_t limit = m->own ? m->msg_count : it->limit;

    if (limit <= 0)
        return m->own ? COUNT_DEFAULT : LIMIT_DEFAULT;
    return (int32_t)(limit > LIMIT_MAX ? LIMIT_MAX : limit);
}

static void many_put_key(struct wk_jsonbuf *b, const struct item *it)
{
    wk_jsonbuf_lit(b, "{\"channel_id\":");
    wk_jsonbuf_str(b, it->channel_id);
    wk_jsonbuf_lit(b, ",\"channel_type\":");
    wk_jsonbuf_u64(b, it->channel_type);
}

/* ---- syncMessages ---------------------------------------------------------------------------- */

/* Newest first, those from last_msg_seq on. */
static void many_put_backwards(struct wk_jsonbuf *b, const struct item *it, const wkim_reply *reply)
{
    wk_jsonbuf_char(b, '[');
    for (size_t i = wkim_reply_count(reply); i-- > 0;) {
        const wkim_message *msg = wkim_reply_message(reply, i);

        if (msg->message_seq < it->last_msg_seq)
            continue;
        wk_message_json(b, msg);
        wk_jsonbuf_char(b, ',');
    }
    wk_jsonbuf_chop(b, ',');
    wk_jsonbuf_char(b, ']');
}

/* Whether messages that were asked for had no room in the page. */
static int many_cut(const struct many *m, const struct item *it, const wkim_reply *reply)
{
    const size_t n = wkim_reply_count(reply);

    return n && n < (size_t)many_limit(m, it) && wkim_reply_page(reply)->more &&
           (m->order_by_last != 1 || wkim_reply_message(reply, 0)->message_seq > it->last_msg_seq);
}

static void many_put_synced(struct wk_jsonbuf *b, const struct many *m, size_t i,
                            const wkim_reply *reply, int cut)
{
    many_put_key(b, &m->list[i]);
    wk_jsonbuf_lit(b, ",\"messages\":");
    if (!reply)
        wk_jsonbuf_lit(b, "[]");
    else if (m->order_by_last == 1)
        many_put_backwards(b, &m->list[i], reply);
    else
        wk_reply_json_messages(b, reply, NULL, (struct wk_reader){ .uid = m->reader });
    wk_jsonbuf_lit(b, ",\"user_last_msg_seq\":");
    wk_jsonbuf_u64(b, m->own[i]);
    wk_jsonbuf_lit(b, cut ? ",\"more\":1}" : "}");
}

/* All channels above an equal share lose their messages, so that it does not matter which of them
 * answered first. */
static void many_drop_heavy(struct many *m)
{
    for (size_t i = 0; i < m->n; i++) {
        if (m->out[i].n <= BYTES_MAX / m->n)
            continue;
        wk_jsonbuf_fini(&m->out[i]);
        wk_jsonbuf_init(&m->out[i]);
        many_put_synced(&m->out[i], m, i, NULL, 1);
    }
}

/* ---- messagesyncbatch ------------------------------------------------------------------------ */

static void many_put_ranged(struct wk_jsonbuf *b, const struct many *m, const struct item *it,
                            const wkim_reply *reply, const char *error)
{
    struct wk_reader viewer = m->viewer;

    if (viewer.uid.n && it->login_uid.n)
        viewer.uid = it->login_uid;
    many_put_key(b, it);
    wk_jsonbuf_char(b, ',');
    (void)wk_reply_json_range(b, it->start_message_seq, it->end_message_seq, reply,
                              it->reactions.counts, viewer, (struct wk_page_limit){ 0 });
    wk_view_put_through(b, it->chosen, reply, 0);
    if (error) {
        wk_jsonbuf_lit(b, ",\"error\":");
        wk_jsonbuf_cstr(b, error);
    }
    wk_jsonbuf_char(b, '}');
}

/* ---- both ------------------------------------------------------------------------------------ */

/* out[i] has been written. */
static void many_count(struct many *m, size_t i)
{
    m->bytes += m->out[i].n;
    if (m->own && m->bytes > BYTES_MAX)
        many_drop_heavy(m);
}

static void many_put_empty(struct many *m, size_t i, const char *error)
{
    if (m->own)
        many_put_synced(&m->out[i], m, i, NULL, 0);
    else
        many_put_ranged(&m->out[i], m, &m->list[i], NULL, error);
    many_count(m, i);
}

static void many_render(struct wk_jsonbuf *b, const struct wk_http_call *c, const wkim_reply *reply)
{
    const struct many *m = c->req->state;
    const struct item *it = &m->list[c->index];

    if (m->own)
        many_put_synced(b, m, c->index, reply, many_cut(m, it, reply));
    else
        many_put_ranged(b, m, it, reply, NULL);
}

static bool many_has_room(const struct wk_req *r, size_t under_way)
{
    const struct many *m = r->state;
    const size_t max = wk_answer_bytes_max(r);

    return !max || under_way < PAGES_ALWAYS || m->bytes + (under_way + 1) * PAGE_BYTES <= max;
}

/* Refuses a client's batch that has become too long. */
static void many_check_size(struct wk_req *r, struct many *m)
{
    const size_t max = wk_answer_bytes_max(r);

    if (!r->answered && max && m->bytes + m->rendering > max)
        wk_answer_too_long(r);
}

static void many_on_rendered(struct wk_http_call *c, struct wk_jsonbuf *b)
{
    struct wk_req *r = c->req;
    struct many *m = r->state;

    m->rendering -= m->list[c->index].rendering;
    wk_reactions_fini(&m->list[c->index].reactions);
    if (r->answered) {
        wk_jsonbuf_fini(b);
    } else if (b->failed) {
        wk_answer_json(r, b); /* with the cause */
    } else {
        m->out[c->index] = *b;
        many_count(m, c->index);
        many_check_size(r, m);
    }
    wk_many_next(&m->many, c);
}

/* The page is not rendered if its payloads alone, in base64, make the response too long. */
static void many_take_page(struct wk_http_call *c, const wkim_reply *reply)
{
    struct many *m = c->req->state;
    struct item *it = &m->list[c->index];

    for (size_t i = 0; i < wkim_reply_count(reply); i++)
        it->rendering += wkim_reply_message(reply, i)->payload.n / 3 * 4;
    m->rendering += it->rendering;
    many_check_size(c->req, m);
    if (!c->req->answered)
        wk_render(c, reply, many_render, many_on_rendered);
}

static void many_answer(struct wk_req *r)
{
    struct many *m = r->state;
    struct wk_jsonbuf b;

    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, m->own ? "[" : "{\"items\":[");
    size_t bytes = m->n + sizeof("]}");
    for (size_t i = 0; i < m->n; i++)
        bytes += m->out[i].n;
    (void)wk_jsonbuf_room(&b, bytes);
    for (size_t i = 0; i < m->n; i++) {
        b.failed |= m->out[i].failed;
        wk_jsonbuf_raw(&b, m->out[i].p, m->out[i].n);
        wk_jsonbuf_char(&b, ',');
        wk_jsonbuf_fini(&m->out[i]);
    }
    wk_jsonbuf_chop(&b, ',');
    wk_jsonbuf_lit(&b, m->own ? "]" : "]}");
    wk_answer_json(r, &b);
}

static void many_on_range(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_req *r = c->req;
    struct many *m = r->state;
    struct item *it = &m->list[c->index];
    int code = wkim_reply_code(reply);

    if (r->answered)
        return;
    if (code == WKIM_OK && !m->own && m->bytes > BYTES_MAX)
        code = WKIM_ETOOBIG;
    if (code == WKIM_OK)
        code = wk_reactions_fetch(&it->reactions, c, &m->include,
                                  it->login_uid.n ? it->login_uid : m->login_uid, it->channel_id,
                                  it->channel_type);
    if (code > 0)
        return;
    if (code == WKIM_OK) {
        many_take_page(c, reply);
        return;
    }
    if (m->refuses_with_400 && wkim_reply_refusal(reply))
        wk_answer_coded(r, 400, wkim_reply_refusal(reply), wkim_reply_refusal(reply));
    else if (code == WKIM_ENOTFOUND || wkim_reply_refusal(reply))
        many_put_empty(m, c->index, wkim_reply_refusal(reply));
    else if (!m->own)
        many_put_empty(m, c->index, wkim_strerror(code));
    else
        wk_answer_code(r, code, wkim_reply_error(reply));
    wk_many_next(&m->many, c);
}

static int many_start_range(struct wk_req *r, struct wk_http_call *c)
{
    const struct many *m = r->state;
    const struct item *it = &m->list[c->index];
    wkim_message_range range = {.size = sizeof(range),
                                .login_uid = m->own         ? m->uid
                                             : it->login_uid.n ? it->login_uid
                                                               : m->login_uid,
                                .channel_id = it->channel_id,
                                .channel_type = it->channel_type,
                                .start_seq = it->start_message_seq,
                                .end_seq = it->end_message_seq,
                                .limit = many_limit(m, it),
                                .max_bytes = WINDOW_BYTES / (m->n < WINDOW ? m->n : WINDOW),
                                .enforce = wk_enforce_value(m->enforce),
                                .pull_up = it->pull_mode == 1};

    wk_view_apply(r, &range, it->chosen, &m->include);
    if (m->reader.n)
        range.max_bytes = wk_quotas[WK_CLASS_USER].page_bytes / m->n;
    /* Start and end 0 mean the newest messages, which is what order_by_last asks for. */
    if (m->own && m->order_by_last != 1) {
        range.start_seq = it->last_msg_seq ? it->last_msg_seq : 1;
        range.pull_up = 1;
    }
    return wk_req_try(c, many_on_range,
                      wkim_message_sync(wk_req_node(r), &range, wk_req_queue(r), WKIM_TAG(c)));
}

static void many_on_own(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_req *r = c->req;
    struct many *m = r->state;

    if (wkim_reply_code(reply) == WKIM_OK)
        m->own[c->index] = wkim_reply_newest(reply)->own_seq;
    int rc = many_start_range(r, c);

    if (rc == WKIM_OK)
        return;
    if (!r->answered)
        wk_answer_code(r, rc, NULL);
    wk_many_next(&m->many, c);
}

static int many_start_item(struct wk_req *r, struct wk_http_call *c, size_t i)
{
    const struct many *m = r->state;
    const struct item *it = &m->list[i];

    if (!m->own && m->bytes > BYTES_MAX)
        return WKIM_ETOOBIG;
    if (!m->own || wk_text_blank(m->uid))
        return many_start_range(r, c);
    return wk_req_try(c, many_on_own,
                      wk_message_own(wk_req_node(r), m->uid, it->channel_id, it->channel_type,
                                     json_is_true(m->enforce), wk_req_queue(r), WKIM_TAG(c)));
}

static void many_not_started(struct wk_req *r, size_t i, int code)
{
    const struct many *m = r->state;

    if (m->own) /* the answer has no member for the reason */
        wk_answer_code(r, code, NULL);
    else
        many_put_empty(r->state, i, wkim_strerror(code));
}

/* A back-end that passes a client's items on sets only the request's login_uid. */
static bool many_has_one_reader(struct wk_req *r, const struct many *m,
                                const struct wk_objects *list)
{
    const struct item *items = list->p;

    for (size_t i = 0; i < list->n; i++) {
        if (items[i].login_uid.n && !wk_slice_eq(items[i].login_uid, m->login_uid)) {
            wk_answer_coded(r, 403, "channel_not_accessible",
                            "an item cannot name another login_uid");
            return false;
        }
    }
    return true;
}

static void many_start(struct wk_req *r, struct many *m, const struct wk_objects *list, int own)
{
    if (!wk_decode_at_most(r, own ? "channels" : "items", list->n, CHANNELS_MAX))
        return;
    m->refuses_with_400 = !own && wk_enforce_refuses_with_400(r, m->enforce);
    if (!wk_enforce_choose(r, own ? WK_ENFORCE_V2_READ : WK_ENFORCE_OURS, &m->enforce,
                           own ? m->uid : m->login_uid) ||
        (json_is_true(m->enforce) && !many_has_one_reader(r, m, list)))
        return;
    r->state = m;
    m->reader = r->user;
    m->viewer = wk_req_reader(r, m->login_uid);
    m->list = list->p;
    m->n = list->n;
    m->out = wk_req_alloc(r, (m->n + 1) * sizeof(*m->out));
    m->own = own ? wk_req_alloc(r, (m->n + 1) * sizeof(*m->own)) : NULL;
    if (!m->out || (own && !m->own)) {
        m->n = 0;
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    r->state_free = many_free;
    m->many.start = many_start_item;
    m->many.failed = many_not_started;
    m->many.end = many_answer;
    m->many.has_room = many_has_room;
    wk_many_start(r, &m->many, m->n, WINDOW);
}

void wk_api_conversation_sync_messages(struct wk_req *r)
{
    struct many *m = wk_req_alloc(r, sizeof(*m));

    if (!m)
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    else if (wk_decode_object(r, &wk_body_sync_messages, m) == WKIM_OK)
        many_start(r, m, &m->channels, 1);
}

static bool many_choose_views(struct wk_req *r, const struct wk_objects *list)
{
    struct item *items = list->p;

    for (size_t i = 0; i < list->n; i++) {
        if (!wk_view_choose(r, &items[i].chosen, items[i].view, items[i].root_seq))
            return false;
    }
    return true;
}

void wk_api_messagesync_batch(struct wk_req *r)
{
    struct many *m = wk_req_alloc(r, sizeof(*m));

    if (!wk_epoch_ready(r))
        return;
    if (!m)
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    else if (wk_decode_object(r, &wk_body_messagesync_batch, m) == WKIM_OK &&
             many_choose_views(r, &m->items))
        many_start(r, m, &m->items, 0);
}
