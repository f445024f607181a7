#include "http/api/reactions.h"

#include "http/text.h"
#include "node/service/client.h"

unsigned wk_include_bits(const struct wk_strs *include)
{
    unsigned bits = 0;

    for (size_t i = 0; i < include->n; i++) {
        if (wk_text_equal(include->p[i], "reactions"))
            bits |= WKIM_INCLUDE_REACTIONS;
        else if (wk_text_equal(include->p[i], "reads"))
            bits |= WKIM_INCLUDE_RECEIPTS;
        else if (wk_text_equal(include->p[i], "deletions"))
            bits |= WKIM_INCLUDE_DELETIONS;
        else if (wk_text_equal(include->p[i], "streams"))
            bits |= WKIM_INCLUDE_STREAMS;
        else if (wk_text_equal(include->p[i], "pins"))
            bits |= WKIM_INCLUDE_PINS;
        else if (wk_text_equal(include->p[i], "threads"))
            bits |= WK_INCLUDE_THREADS;
        else if (wk_text_equal(include->p[i], "joining"))
            bits |= WK_INCLUDE_JOINING;
    }
    return bits;
}

static void reactions_on_counts(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_reactions *x = (struct wk_reactions *)c;
    struct wk_http_thread *t = c->req->thread;

    if (wkim_reply_code(reply) == WKIM_OK) {
        /* The page becomes the thread's current reply again, as wk_render expects. */
        x->counts = wkim_reply_updates(reply);
        x->reply = t->reply;
        t->reply = x->history;
    } else {
        wkim_reply_free(x->history);
    }
    x->history = NULL;
    x->history_call->then(x->history_call, t->reply);
}

int wk_reactions_fetch(struct wk_reactions *x, struct wk_http_call *c,
                       const struct wk_strs *include, wkim_slice login_uid, wkim_slice channel_id,
                       uint8_t channel_type)
{
    struct wk_req *r = c->req;
    wkim_reply *page = r->thread->reply;
    const size_t count = wkim_reply_count(page);

    if (!x->reply) /* a view brings those of its own messages */
        x->counts = wkim_reply_updates(page);
    if (x->counts || x->reply || count == 0 || !(wk_include_bits(include) & WKIM_INCLUDE_REACTIONS))
        return 0;
    x->call.req = r;
    const int rc = wk_reaction_counts_of_page(wk_req_node(r), login_uid, channel_id, channel_type,
                                              wkim_reply_message(page, 0)->message_seq,
                                              wkim_reply_message(page, count - 1)->message_seq,
                                              wk_req_queue(r), WKIM_TAG(&x->call));

    if (wk_req_try(&x->call, reactions_on_counts, rc) != WKIM_OK)
        return rc;
    x->history_call = c;
    x->history = page;
    r->thread->reply = NULL;
    return 1;
}

void wk_reactions_fini(struct wk_reactions *x)
{
    wkim_reply_free(x->history);
    wkim_reply_free(x->reply);
    *x = (struct wk_reactions){ 0 };
}
