#include "node/api/enforced_send.h"

#include <string.h>

#include "im/actor.h"
#include "im/charge.h"
#include "im/client.h"
#include "node/send/send_rules.h"

static void enforced_on_account(struct wk_call *c)
{
    struct wk_enforced *e = WK_CONTAINER(c, struct wk_enforced, step);

    (void)im_actor_verdict(c);
    e->then(e, c->cause);
}

void wk_enforced_check(struct wk_enforced *e, const struct wk_record *r)
{
    struct wkim_node *n = e->ns->node;
    const struct wk_quota *q = im_quota_of(n->im, r->from_uid);
    enum im_refusal why = e->ns->offers_stopped ? IM_REFUSED_STOPPING : wk_send_rules(e->ns, r);
    uint64_t rest_us;

    if (why == IM_PERMITTED && q->shed_first)
        why = wk_visitor_check(n, q, r);
    if (why == IM_PERMITTED && q->shed_first &&
        !wk_visitor_charge(n, q, r, im_copy_bytes(r), &rest_us))
        why = IM_REFUSED_VISITORS_RATE;
    if (why == IM_PERMITTED)
        im_actor_ask(n->im, e->ns->shard, &e->step, r->from_uid, enforced_on_account);
    else
        e->then(e, why);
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
    const wkim_slice to = im_addressee(&id, from);

    if (e->ns->offers_stopped) {
        e->then(e, IM_REFUSED_STOPPING);
        return;
    }
    wk_call_init(&e->step, to.n ? IM_SEND_PEER : IM_SEND, wk_blob_ref(e->api->call.in),
                 enforced_on_sent);
    e->step.slot = to.n ? wk_cluster_slot_of(e->ns->node->cluster, to) : e->api->call.slot;
    e->step.origin = e->ns->shard;
    wk_call_send(e->ns->node->cluster, &e->step);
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
    const struct im_charge one = im_charge_for_send(im_quota_of(im, from), from);

    if (one.limit)
        im_charge_send(im, e->ns->shard, &e->step, &one, enforced_on_charged);
    else
        enforced_go(e);
}
