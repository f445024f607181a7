#include "im/actor.h"
#include <wkim/channel.h>
#include "im/internal.h"

static void actor_send(struct im *im, struct wk_shard *s, struct wk_call *c, uint32_t slot)
{
    c->slot = slot;
    c->origin = s;
    c->code = c->in ? WKIM_OK : WKIM_ENOMEM;
    if (c->in)
        wk_call_send(im->opt.cluster, c);
    else
        c->done(c);
}

void im_ask(struct im *im, struct wk_shard *s, struct wk_call *c, uint16_t op, uint32_t slot,
            struct wk_buf *in_take, void (*done)(struct wk_call *c))
{
    wk_call_init(c, op, wk_blob_take(in_take), done);
    actor_send(im, s, c, slot);
}

void im_ask_within(struct im_slot *is, const struct wk_call *held, struct wk_call *c, uint16_t op,
                   struct wk_buf *in_take, void (*done)(struct wk_call *c))
{
    wk_call_init(c, op, wk_blob_take(in_take), done);
    c->nested = held->term && !held->confirmed;
    actor_send(is->im, wk_slot_shard(is->slot), c, held->slot);
}

bool im_ask_node(struct im_slot *is, uint16_t node, uint16_t op, struct wk_buf *in_take, void *mark,
                 void (*done)(struct wk_call *c))
{
    struct wk_call *c = wk_call_new(op, wk_blob_take(in_take), wk_slot_shard(is->slot), done);

    if (!c)
        return false;
    c->slot = wk_slot_id(is->slot);
    c->mark = mark;
    wk_call_send_node(is->im->opt.cluster, c, node);
    return true;
}

void im_actor_ask(struct im *im, struct wk_shard *s, struct wk_call *c, wkim_slice uid,
                  void (*done)(struct wk_call *c))
{
    struct wk_buf in = WK_BUF_INIT;

    im_channel_key_encode(&in, WKIM_CHANNEL_PERSON, uid);
    im_ask(im, s, c, IM_CHANNEL_GET, wk_cluster_slot_of(im->opt.cluster, uid), &in, done);
}

int im_actor_verdict(struct wk_call *c)
{
    const int rc = c->code == WKIM_ENOTFOUND ? WKIM_OK : c->code;

    wk_call_fini(c);
    c->cause = rc != WKIM_OK                               ? IM_REFUSED_SENDER_SILENT
               : c->number[1] & WKIM_CHANNEL_FLAG_BAN      ? IM_REFUSED_USER_BAN
               : c->number[1] & WKIM_CHANNEL_FLAG_SEND_BAN ? IM_REFUSED_SENDER_SEND_BAN
                                                           : IM_PERMITTED;
    return rc == WKIM_OK && c->cause != IM_PERMITTED ? WKIM_EDENIED : rc;
}
