#include "http/api/conv_extras.h"

#include <wkim/conversation.h>

#include "base/mem.h"
#include "base/slice.h"
#include "http/answer.h"
#include "http/api/profile.h"
#include "node/service/people.h"

enum { PER_ITEM = 2, ITEMS_PER_CALL = WKIM_PROFILES_MAX / PER_ITEM };

struct extras {
    struct wk_http_call call; /* first */
    struct wk_conv_profiles how;
    struct wk_http_call *page_call;
    wkim_reply *page; /* owned */
    struct wk_jsonbuf text;
    size_t *offsets; /* in text: of each item, and of the end */
    size_t done;     /* items */
};

/* The item's own profile, then that of the last sender in a group.  Returns their number. */
static size_t extras_names(wkim_profile out[PER_ITEM], const wkim_reply *page, size_t i)
{
    const wkim_conversation *c = wkim_reply_conversation(page, i);

    out[0] = out[1] = (wkim_profile){ .size = sizeof(*out) };
    if (c->state > WKIM_CONVERSATION_LIVE || !c->channel_id.n || !c->channel_type)
        return 0;
    if (c->channel_type == WKIM_CHANNEL_PERSON) {
        out[0].uid = c->channel_id;
        return 1;
    }
    const wkim_message *last = wkim_reply_recent(page, i, 0);
    out[0].channel_id = c->channel_id;
    out[0].channel_type = c->channel_type;
    out[1].uid = last ? last->from_uid : WK_LIT("");
    return out[1].uid.n ? 2 : 1;
}

static size_t extras_batch_end(const struct extras *x)
{
    const size_t n = wkim_reply_count(x->page);

    return n - x->done > ITEMS_PER_CALL ? x->done + ITEMS_PER_CALL : n;
}

static void extras_on_profiles(struct wk_http_call *c, const wkim_reply *reply);

static void extras_ask(struct extras *x)
{
    struct wk_req *r = x->call.req;
    const size_t end = extras_batch_end(x);
    wkim_profile *names = wk_calloc((end - x->done + 1) * PER_ITEM, sizeof(*names));
    size_t n = 0;

    for (size_t i = x->done; names && i < end; i++)
        n += extras_names(names + n, x->page, i);
    wk_req_call(&x->call, extras_on_profiles,
                names && x->offsets ? wkim_profiles_get(wk_req_node(r), x->how.reader, names, n,
                                                        wk_req_queue(r), WKIM_TAG(&x->call))
                                    : WKIM_ENOMEM);
    wk_free(names);
}

static void extras_on_profiles(struct wk_http_call *c, const wkim_reply *reply)
{
    struct extras *x = (struct extras *)c;
    struct wk_http_thread *t = c->req->thread;
    const wkim_profile *p;

    if (!(x->how.optional && wkim_err_retryable(wkim_reply_code(reply))) &&
        wk_answer_failed(c, reply))
        return;
    for (size_t next = 0, end = extras_batch_end(x); x->done < end;) {
        wkim_profile names[PER_ITEM];
        const size_t n = extras_names(names, x->page, x->done);

        for (size_t k = 0; k < n && (p = wkim_reply_profile(reply, next++)); k++) {
            wk_jsonbuf_lit(&x->text, k ? ",\"sender_profile\":{" : ",\"profile\":{");
            wk_profile_json(&x->text, p);
            wk_jsonbuf_char(&x->text, '}');
        }
        x->offsets[++x->done] = x->text.n;
    }
    if (x->text.failed) {
        wk_answer_code(c->req, WKIM_ENOMEM, NULL);
    } else if (x->done < wkim_reply_count(x->page)) {
        extras_ask(x);
    } else {
        /* The page becomes the thread's current reply again, as wk_render expects. */
        wkim_reply_free(t->reply);
        t->reply = x->page;
        x->page = NULL;
        x->page_call->then(x->page_call, t->reply);
    }
}

bool wk_conv_extras_fetch(struct wk_http_call *c)
{
    struct wk_req *r = c->req;
    struct extras *x = r->state;

    if (!x || x->page_call)
        return false;
    x->call.req = r;
    x->page_call = c;
    x->page = r->thread->reply;
    r->thread->reply = NULL;
    x->offsets = wk_req_alloc(r, (wkim_reply_count(x->page) + 1) * sizeof(*x->offsets));
    extras_ask(x);
    return true;
}

static void extras_free_state(void *state)
{
    struct extras *x = state;

    wkim_reply_free(x->page);
    wk_jsonbuf_fini(&x->text);
}

wkim_slice wk_conv_list_reader(struct wk_req *r, wkim_slice uid, const json_t *enforce)
{
    return wk_people_hide_strangers(wk_req_node(r)) && !json_is_false(enforce) ? uid : WK_LIT("");
}

bool wk_conv_extras_begin(struct wk_req *r, const struct wk_conv_profiles *how)
{
    if (!how->wanted)
        return true;
    struct extras *x = wk_req_alloc(r, sizeof(*x));
    if (!x) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return false;
    }
    x->how = *how;
    r->state = x;
    r->state_free = extras_free_state;
    return true;
}

void wk_conv_extras(struct wk_jsonbuf *b, const wkim_reply *reply, size_t i, const struct wk_req *r)
{
    const uint64_t mention = wkim_reply_conversation_mention(reply, i)->message_seq;
    const struct extras *x = r->state;

    if (mention && wk_req_options(r)->shows_mentions)
        wk_jsonbuf_lit_u64(b, ",\"mention_seq\":", mention);
    if (x && x->text.n)
        wk_jsonbuf_raw(b, x->text.p + x->offsets[i], x->offsets[i + 1] - x->offsets[i]);
}
