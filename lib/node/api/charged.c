/* Calls that are charged to a user's budget (im/charge.h) once their check has passed. */
#include "node/service/charged.h"

#include <inttypes.h>
#include <stdio.h>

#include "im/actor.h"
#include "im/charge.h"
#include "node/api/target.h"

static const char over_budget[] = "budget_exceeded";

struct charged {
    struct wk_call call; /* the check, then the charge */
    struct wk_api_call *api;
    struct im_charge charge;
    uint8_t uid[];
};

bool wk_reply_over_budget(const wkim_reply *r, uint64_t *retry_s)
{
    *retry_s = r->refusal == over_budget ? r->u.retry_s : 0;
    return r->refusal == over_budget;
}

void wk_api_fill_over_budget(struct wk_api_call *a, struct wkim_reply *r)
{
    const char *cause = im_refused_cause(&(struct im_refused){ .why = a->call.cause });

    r->refusal = over_budget;
    r->u.retry_s = a->call.number[0];
    /* No wait would help, although the reason of a rate limit suggests that. */
    if (!r->u.retry_s)
        r->reason = WKIM_REASON_NOT_ALLOW_SEND;
    if (r->u.retry_s)
        (void)snprintf(r->text, sizeof(r->text), "%s: try again in %" PRIu64 " s", cause,
                       r->u.retry_s);
    else
        (void)snprintf(r->text, sizeof(r->text), "%s with this request alone", cause);
}

bool wk_api_fill_gate_refusal(struct wk_api_call *a, struct wkim_reply *r)
{
    const enum im_refusal why = a->call.code == WKIM_EDENIED ? a->call.cause : IM_PERMITTED;

    if (why == IM_REFUSED_SLOW_MODE || why == IM_REFUSED_LIVE_COPIES) {
        wk_api_fill_over_budget(a, r);
        return true;
    }
    if (why != IM_REFUSED_ROOM_LONG && why != IM_REFUSED_LIVE_LONG &&
        why != IM_REFUSED_PAYLOAD_LONG && why != IM_REFUSED_VISITOR_PAYLOAD_LONG)
        return false;
    r->refusal = "content_not_allowed";
    if (why == IM_REFUSED_LIVE_LONG) /* no wait would help */
        r->reason = WKIM_REASON_NOT_ALLOW_SEND;
    (void)snprintf(r->text, sizeof(r->text), "%s",
                   im_refused_cause(&(struct im_refused){ .why = why }));
    return true;
}

static void charged_end(struct charged *x)
{
    struct wk_call *answer = &x->api->call;

    wk_call_fini(&x->call);
    wk_free(x);
    answer->done(answer);
}

static void charged_on_verdict(struct wk_call *c)
{
    struct charged *x = WK_CONTAINER(c, struct charged, call);
    struct wk_call *answer = &x->api->call;

    answer->code = c->code;
    if (c->code == WKIM_EDENIED) {
        im_refuse(answer, im_charge_verdict(x->api->node->im, x->charge.budget, c->code));
        answer->number[0] = c->number[0];
        x->api->fill = wk_api_fill_over_budget;
    }
    charged_end(x);
}

/* A check that has passed ends on the shard of its slot. */
static void charged_on_checked(struct wk_call *c)
{
    struct charged *x = WK_CONTAINER(c, struct charged, call);
    struct wkim_node *n = x->api->node;
    struct wk_call *answer = &x->api->call;

    if (c->op == IM_CHANNEL_GET)
        c->code = im_actor_verdict(c);
    answer->code = c->code == WKIM_OK && atomic_load(&n->stopping) ? WKIM_ESTOPPED : c->code;
    answer->reason = c->reason;
    answer->cause = c->cause;
    memcpy(answer->number, c->number, sizeof(c->number));
    if (answer->code != WKIM_OK || !x->charge.limit) {
        charged_end(x);
        return;
    }
    wk_call_fini(c);
    im_charge_send(n->im, wk_cluster_shard_of(n->cluster, c->slot), c, &x->charge,
                   charged_on_verdict);
}

void wk_api_send_charged(struct wk_api_call *a, struct im_charge charge)
{
    const wkim_slice uid = charge.uid;

    if (!charge.count) {
        wk_call_send(a->node->cluster, &a->call);
        return;
    }
    struct charged *x = wk_calloc(1, sizeof(*x) + uid.n);
    if (!x) {
        a->call.code = WKIM_ENOMEM;
        a->call.done(&a->call);
        return;
    }
    memcpy(x->uid, uid.p, uid.n);
    x->api = a;
    x->charge = charge;
    x->charge.uid = wk_slice(x->uid, uid.n);
    wk_call_init(&x->call, a->call.op, wk_blob_ref(a->call.in), charged_on_checked);
    x->call.slot = a->call.slot;
    wk_call_send(a->node->cluster, &x->call);
}
