#include "http/render.h"

#include "http/answer.h"
#include "http/client/client.h"

#include <wkim/conversation.h>
#include <wkim/message.h>
#include <wkim/node.h>

#define ITEM_BYTES 256        /* names of members and numbers */
#define PARSED_FACTOR 8       /* JSON that is parsed first takes so much more time and memory */
#define LONG_BYTES (256 << 10) /* about a millisecond */

struct rendering {
    struct wk_work work; /* first */
    struct wk_http_call *call;
    wkim_reply *reply; /* owned */
    struct wk_jsonbuf text;
    wk_render_fn *render;
    wk_rendered_fn *then;
};

static size_t render_message_bytes(const wkim_message *m)
{
    return ITEM_BYTES + m->payload.n + m->events.n + m->from_uid.n + m->channel_id.n +
           m->client_msg_no.n + m->topic.n;
}

/* Before escapes and base64. */
static size_t render_reply_bytes(const wkim_reply *reply)
{
    const wkim_conversation *c;
    const wkim_message *m;
    const wkim_connections *rows = wkim_reply_connections(reply);
    size_t bytes = rows ? rows->json.n * PARSED_FACTOR : 0;

    for (size_t i = 0; (m = wkim_reply_message(reply, i)); i++)
        bytes += render_message_bytes(m);
    for (size_t i = 0; (c = wkim_reply_conversation(reply, i)); i++) {
        bytes += ITEM_BYTES + c->channel_id.n + c->last_client_msg_no.n;
        for (size_t k = 0; (m = wkim_reply_recent(reply, i, k)); k++)
            bytes += render_message_bytes(m);
    }
    return bytes;
}

static void render_on_run(struct wk_work *w)
{
    struct rendering *g = (struct rendering *)w;

    g->render(&g->text, g->call, g->reply);
    wkim_reply_free(g->reply);
    g->reply = NULL;
}

static void render_on_done(struct wk_work *w)
{
    struct rendering *g = (struct rendering *)w;
    struct wk_req *r = g->call->req;

    r->calls--;
    wk_http_thread_hold(r->thread);
    g->then(g->call, &g->text);
    wk_req_settle(r);
}

static void render_on_drop(struct wk_work *w)
{
    struct rendering *g = (struct rendering *)w;

    wkim_reply_free(g->reply);
    wk_jsonbuf_fini(&g->text);
}

/* 0: it is short, or the worker has no room. */
static int render_hand_over(struct wk_http_call *c, wk_render_fn *render, wk_rendered_fn *then)
{
    struct wk_http_thread *t = c->req->thread;

    if (render_reply_bytes(t->reply) < LONG_BYTES)
        return 0;
    struct rendering *g = wk_req_alloc(c->req, sizeof(*g));

    if (!g)
        return 0;
    *g = (struct rendering){ .work = { .thread = t,
                                       .run = render_on_run,
                                       .done = render_on_done,
                                       .drop = render_on_drop },
                             .call = c,
                             .reply = t->reply,
                             .text.max = wk_answer_bytes_max(c->req),
                             .render = render,
                             .then = then };
    if (!wk_work_add(&t->http->workers, WK_WORK_ANSWER, &g->work))
        return 0;
    t->reply = NULL;
    c->req->calls++;
    return 1;
}

void wk_render(struct wk_http_call *c, const wkim_reply *reply, wk_render_fn *render,
               wk_rendered_fn *then)
{
    struct wk_jsonbuf b;

    wk_jsonbuf_init(&b);
    b.max = wk_answer_bytes_max(c->req);
    if (wk_req_has_client(c->req)) { /* else nobody will read it */
        if (render_hand_over(c, render, then))
            return;
        render(&b, c, reply);
    }
    then(c, &b);
}

static void render_then_answer(struct wk_http_call *c, struct wk_jsonbuf *b)
{
    wk_answer_json(c->req, b);
}

void wk_render_answer(struct wk_http_call *c, const wkim_reply *reply, wk_render_fn *render)
{
    wk_render(c, reply, render, render_then_answer);
}
