#include "node/api/enforced_send.h"

#include <string.h>

#include "im/charge.h"
#include "im/client.h"
#include "node/send_rules.h"

static void enforced_call(struct wk_enforced *e, uint16_t op, wkim_slice key, struct wk_blob *in,
                          void (*done)(struct wk_call *c))
{
    struct wk_cluster *cluster = e->ns->node->cluster;

    if (!in || e->ns->offers_stopped) {
        const enum im_refusal why = in ? IM_REFUSED_STOPPING : IM_REFUSED_MEMORY;
        wk_blob_unref(in);
        e->then(e, why);
        return;
    }
    wk_call_init(&e->step, op, in, done);
    e->step.slot = key.n ? wk_cluster_slot_of(cluster, key) : e->api->call.slot;
    e->step.origin = e->ns->shard;
    wk_call_send(cluster, &e->step);
}

/* A connection learns these flags at its login. */
static void enforced_on_account(struct wk_call *c)
{
    struct wk_enforced *e = WK_CONTAINER(c, struct wk_enforced, step);
    const uint64_t flags = c->number[1];
    const enum im_refusal why = c->code == WKIM_ENOTFOUND            ? IM_PERMITTED
                                : c->code != WKIM_OK                 ? IM_REFUSED_SENDER_SILENT
                                : flags & WKIM_CHANNEL_FLAG_BAN      ? IM_REFUSED_USER_BAN
                                : flags & WKIM_CHANNEL_FLAG_SEND_BAN ? IM_REFUSED_SENDER_SEND_BAN
                                                                     : IM_PERMITTED;

    wk_call_fini(c);
    e->then(e, why);
}

void wk_enforced_check(struct wk_enforced *e, const struct wk_record *r)
{
    struct wkim_node *n = e->ns->node;
    struct wk_buf *in = &e->ns->scratch;
    const struct wk_quota *q = im_quota_of(n->im, r->from_uid);
    enum im_refusal why = e->ns->offers_stopped ? IM_REFUSED_STOPPING : wk_send_rules(e->ns, r);
    uint64_t rest_us;

    if (why == IM_PERMITTED && q->shed_first)
        why = wk_visitor_check(n, q, r);
    if (why == IM_PERMITTED && q->shed_first &&
        !wk_visitor_charge(n, q, r, im_copy_bytes(r), &rest_us))
        why = IM_REFUSED_VISITORS_RATE;
    if (why != IM_PERMITTED) {
        e->then(e, why);
        return;
    }
    wk_buf_clear(in);
    im_channel_key_encode(in, WKIM_CHANNEL_PERSON, r->from_uid);
    enforced_call(e, IM_CHANNEL_GET, r->from_uid, in->oom ? NULL : wk_blob_copy(in->p, in->n),
                  enforced_on_account);
}

static void enforced_on_sent(struct wk_call *c)
{
    struct wk_enforced *e = WK_CONTAINER(c, struct wk_enforced, step);
    struct wk_call *answer = &e->api->call;

    if (im_send_goes_on(e->ns->node->cluster, c))
        return;
    answer->code = c->code;
    answer->reason = c->reason;
    answer->cause = c->cause;
    if (c->code == WKIM_OK)
        memcpy(answer->number, c->number, sizeof(c->number));
    wk_call_fini(c);
    e->then(e, IM_PERMITTED);
}

/* The request was made by this node, so it is well-formed. */
static wkim_slice enforced_sender(const struct wk_enforced *e, wkim_channel_id *to)
{
    struct im_send_head head;
    struct wk_record r = { 0 };

    (void)im_send_read(&head, &r, to, wk_blob_slice(e->api->call.in));
    return r.from_uid;
}

static void enforced_go(struct wk_enforced *e)
{
    wkim_channel_id id = { 0 };
    const wkim_slice from = enforced_sender(e, &id);
    const wkim_slice to = im_client_addressee(e->ns->node->im, &id, from);

    enforced_call(e, to.n ? IM_SEND_PEER : IM_SEND, to, wk_blob_ref(e->api->call.in),
                  enforced_on_sent);
}

static void enforced_on_charged(struct wk_call *c)
{
    struct wk_enforced *e = WK_CONTAINER(c, struct wk_enforced, step);
    const enum im_refusal why = im_charge_verdict(e->ns->node->im, WK_BUDGET_SENDS, c->code);

    wk_call_fini(c);
    if (why == IM_PERMITTED)
        enforced_go(e);
    else
        e->then(e, why);
}

void wk_enforced_send(struct wk_enforced *e)
{
    struct im *im = e->ns->node->im;
    const wkim_slice from = enforced_sender(e, &(wkim_channel_id){ 0 });
    const struct im_charge one = { .uid = from,
                                   .budget = WK_BUDGET_SENDS,
                                   .count = 1,
                                   .limit = im_quota_of(im, from)->budgets[WK_BUDGET_SENDS] };

    if (one.limit)
        im_charge_send(im, e->ns->shard, &e->step, &one, enforced_on_charged);
    else
        enforced_go(e);
}
