/* A user's event passes the access rule, the budget of sends and moderation, in this order.  The
 * call starts as the access check, with the event in its `text`. */
#include "node/service/user_event.h"

#include <stdio.h>

#include "im/charge.h"
#include "im/event/lane.h"
#include "node/admit.h"
#include "node/api/target.h"

#define NAME_BYTES_MAX 255

void wk_event_fill_cause(const struct wk_api_call *a, struct wkim_reply *r)
{
    const wkim_slice cause = wk_buf_slice(&a->call.out);

    if (r->code == WKIM_ECONFLICT && cause.n)
        r->refusal = "superseded";
    if ((r->code == WKIM_ETOOBIG || r->code == WKIM_EINVAL || r->code == WKIM_ECONFLICT) && cause.n)
        (void)snprintf(r->text, sizeof(r->text), "%.*s", (int)cause.n, (const char *)cause.p);
}

static void user_event_fill(struct wk_api_call *a, struct wkim_reply *r)
{
    const char *text = a->refusal;

    if (wk_api_fill_gate_refusal(a, r))
        return;
    if (r->code == WKIM_EDENIED) {
        r->refusal = text ? "moderation_refused" : "not_author";
        text = text ? text : "the message or the lane is another user's";
    } else if (r->code == WKIM_ECONFLICT && text) {
        r->refusal = "snapshot_required";
    } else if (r->code == WKIM_EUNSUPPORTED) {
        text = "the message was not sent as a stream";
    }
    wk_event_fill_cause(a, r);
    if (text)
        (void)snprintf(r->text, sizeof(r->text), "%s", text);
}

/* Makes the call that of the event, and sends it unless that returns an error. */
static int user_event_put(struct wk_api_call *a)
{
    const uint32_t slot = a->call.slot;
    struct im_event e;

    wk_call_fini(&a->call);
    wk_call_init(&a->call, IM_EVENT, wk_blob_copy(a->text.p, a->text.n), wk_api_done);
    a->call.slot = slot;
    a->layout = WK_REPLY_JSON;
    a->fill = user_event_fill;
    if (!a->call.in || im_event_decode(&e, wk_blob_slice(a->call.in)) != WKIM_OK)
        return WKIM_ENOMEM;
    if (im_event_is_empty(&e) || !wk_stages_enabled(a->node)) {
        wk_call_send(a->node->cluster, &a->call);
        return WKIM_OK;
    }
    if (im_event_kind_of(e.type) == IM_EVENT_DELTA) { /* pieces could split a word */
        a->refusal = "moderation checks whole texts: post stream.snapshot";
        return WKIM_ECONFLICT;
    }
    if (im_event_kind_of(e.type) == IM_EVENT_SNAPSHOT && !(e.bits & IM_EVENT_OFFSET)) {
        struct wk_buf request = WK_BUF_INIT;

        e.shows_addition = true;
        im_event_encode(&request, &e);
        wk_blob_unref(a->call.in);
        a->call.in = wk_blob_take(&request);
        if (!a->call.in)
            return WKIM_ENOMEM;
    }
    wk_api_send_staged(a);
    return WKIM_OK;
}

static void user_event_on_charged(struct wk_call *c)
{
    struct wk_api_call *a = WK_CONTAINER(c, struct wk_api_call, call);
    int rc = atomic_load(&a->node->stopping) ? WKIM_ESTOPPED : c->code;

    if (rc == WKIM_OK && (rc = user_event_put(a)) == WKIM_OK)
        return;
    c->code = rc;
    wk_api_done(c);
}

int wk_user_event_send(wkim_node *n, wkim_slice request, wkim_queue *q, uint64_t tag)
{
    const wkim_slice prefix = WK_LIT("stream.");
    struct wk_api_call *a = NULL;
    struct wk_api_target t;
    struct im_event e;

    (void)im_event_decode(&e, request);
    /* Apps take other types for the server's own hints. */
    if (e.type.n < prefix.n || memcmp(e.type.p, prefix.p, prefix.n) != 0)
        return wk_refuse(WKIM_EINVAL, "event_type of a user must start with \"stream.\"");
    if (e.event_id.n + e.key.n + e.given_type.n + e.visibility.n > NAME_BYTES_MAX)
        return wk_refuse(WKIM_EINVAL, "event_id, _key, _type and visibility exceed 255 bytes");
    if (wk_slice_eq(e.event_id, WK_LIT(IM_TIMEOUT_EVENT_ID)))
        return wk_refuse(WKIM_EINVAL, "event_id " IM_TIMEOUT_EVENT_ID " is the server's own");
    /* Who may no longer write can still end a stream. */
    const bool ends = im_event_kind_of(e.type) >= IM_EVENT_CLOSE && !e.payload.n && !e.visibility.n;
    int rc = wk_api_check_bytes("payload (limits.maxPayload)", e.payload.n, n->set.payload_max);
    if (rc == WKIM_OK)
        rc = wk_api_target(&t, n, e.channel_type, e.channel_id, e.actor);
    if (rc == WKIM_OK)
        rc = wk_api_target_enforce(&t, e.actor, ends ? WKIM_ACTION_READ : WKIM_ACTION_UPDATE, 0);
    if (rc != WKIM_OK)
        return rc;
    im_channel_key_encode(&t.request, t.key.type, t.key.id);
    wk_buf_fini(&t.id);
    rc = wk_api_prepare(&a, n, IM_READ_AS, t.slot, &t.request, request, q, tag);
    if (a) {
        a->call.done = user_event_on_charged;
        wk_api_send_charged(a, im_charge_for_send(im_quota_of(n->im, e.actor), e.actor));
    }
    return rc;
}
