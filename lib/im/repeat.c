#include "im/repeat.h"
#include "im/internal.h"

struct lookup {
    struct wk_call call;
    struct wk_call *send;
    void (*then)(struct wk_call *send);
};

bool im_repeat_is_possible(const struct im *im, const struct wk_record *r)
{
    return im->opt.idempotent && r->client_msg_no.n && !(r->flags & WKIM_FLAG_NO_PERSIST);
}

bool im_repeat_is_in_doubt(const struct im *im, const struct wk_call *send)
{
    struct im_send_head h;
    struct wk_record r;
    wkim_channel_id id;

    return send->code == WKIM_EDENIED &&
           wkim_err_outcome(send->code, send->reason) == WKIM_OUTCOME_REFUSED &&
           im_send_read(&h, &r, &id, wk_blob_slice(send->in)) == WKIM_OK &&
           im_repeat_is_possible(im, &r);
}

static void repeat_replace_refusal(struct wk_call *send, int code)
{
    send->code = code;
    send->reason = code == WKIM_OK ? WKIM_REASON_SUCCESS : 0;
    send->cause = 0;
}

static void repeat_on_answer(struct wk_call *c)
{
    struct lookup *l = WK_CONTAINER(c, struct lookup, call);
    struct wk_call *send = l->send;
    void (*then)(struct wk_call *) = l->then;

    if (c->code != WKIM_OK || c->number[1])
        repeat_replace_refusal(send, c->code);
    if (send->code == WKIM_OK)
        memcpy(send->number, c->number, sizeof(c->number));
    wk_call_fini(c);
    wk_free(l);
    then(send);
}

void im_repeat_resolve(struct im *im, struct wk_call *send, void (*then)(struct wk_call *send))
{
    struct lookup *l = wk_malloc(sizeof(*l));
    struct im_send_head h;
    struct wk_record r;
    wkim_channel_id id = { 0 };

    if (!l) {
        repeat_replace_refusal(send, WKIM_ENOMEM);
        then(send);
        return;
    }
    (void)im_send_read(&h, &r, &id, wk_blob_slice(send->in));
    l->send = send;
    l->then = then;
    wk_call_init(&l->call, IM_SEND_FIND, wk_blob_ref(send->in), repeat_on_answer);
    l->call.slot = wk_cluster_slot_of(im->opt.cluster, id.base);
    l->call.origin = send->origin;
    wk_call_send(im->opt.cluster, &l->call);
}
