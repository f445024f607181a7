/* The leader asks the nodes of a slot for their clients: at once when it begins to lead or a node
 * was not reached, and now and then whether both sides still mean the same ones. */
#include "im/holder/holder.h"
#include "cluster/prefetch.h"
#include "im/cutoff.h"
#include "im/deliver/deliver.h"
#include "im/level.h"
#include "im/owner/owner.h"
#include "im/user/user.h"

#define LOOK_MS IM_HOLDER_LOOK_MS
#define COMPARE_MS 5000  /* between two questions to a node that is whole */
#define SILENT_MS 15000  /* a node that is not whole for so long is written off */
#define DIFFERS_MAX 3    /* clients that come or go meanwhile differ once or twice */

struct question {
    struct wk_call call;
    uint64_t login_no;
    uint64_t cutoff; /* of IM_GATHER_CLOSE */
    struct wk_fetch_wait fetches;
    bool may_prefetch; /* otherwise the answer is used at once */
};

static void gather_ask(struct im_slot *is, struct im_holder *h, bool repeated);

/* ---- answers --------------------------------------------------------------------------------- */

static void gather_is_whole(struct im_slot *is, struct im_holder *h)
{
    h->next_ms = wk_slot_shard(is->slot)->now_ms + COMPARE_MS;
    if (h->whole)
        return;
    h->whole = true;
    im_post_again(is, h);
}

static void gather_compared(struct im_slot *is, struct im_holder *h, bool same)
{
    h->differs = same ? 0 : (uint8_t)(h->differs + 1);
    h->unlisted = !same && (!h->whole || h->differs == DIFFERS_MAX);
    if (same)
        gather_is_whole(is, h);
    else if (!h->unlisted)
        h->next_ms = wk_slot_shard(is->slot)->now_ms + LOOK_MS;
}

/* The node is told again what it has missed, which may fail again at once. */
static int gather_listed(struct im_slot *is, struct im_holder *h, const struct question *q)
{
    const bool was_untold = h->untold;

    h->untold = false;
    h->telling++; /* Nothing counts as confirmed half-way through the list. */
    const int rc = im_logins_heard(is, h, q->login_no, wk_buf_slice(&q->call.out));
    h->telling--;
    h->untold |= was_untold && rc != WKIM_OK;
    return rc;
}

/* Whoever waits until all clients are closed hears of it. */
static void gather_end_missed(struct im_slot *is, int code)
{
    struct wk_list all, *n;

    wk_list_init(&all);
    while ((n = wk_list_pop(&is->missed)))
        wk_list_push(&all, n);
    while ((n = wk_list_pop(&all))) {
        struct wk_call *c = WK_CONTAINER(n, struct wk_call, link);
        c->code = code;
        wk_call_finish(c);
    }
}

static bool gather_any_missed(const struct im_slot *is)
{
    bool any = false;

    for (const struct wk_list *n = is->holders.next; n != &is->holders; n = n->next) {
        const struct im_holder *h = WK_CONTAINER(n, struct im_holder, link);
        any |= h->missed && !h->off; /* else it closes them before it may have others */
    }
    return any;
}

static uint64_t gather_cutoff(const struct im_holder *h)
{
    return h->missed && !h->off ? h->cutoff : IM_CUTOFF_ALL;
}

static void gather_closed(struct im_slot *is, struct im_holder *h, uint64_t cutoff)
{
    if (cutoff < gather_cutoff(h))
        return; /* more clients are affected by now, so the node is asked again */
    if (h->off) {
        im_holder_propose(is, h->node, IM_HOLDER_FORGET);
        return;
    }
    h->missed = false;
    if (!gather_any_missed(is))
        gather_end_missed(is, WKIM_OK);
}

/* NULL if the term of the question is over. */
static struct im_holder *gather_holder(struct im_slot *is, const struct question *q)
{
    const bool ours = is && is->leads && is->login_no >> 32 == q->login_no >> 32;

    return ours ? im_holder_find(is, q->call.node) : NULL;
}

/* Clients on the list may have left while their rows were loaded, so the node is asked again. */
static void gather_prefetched(struct wk_fetch_wait *w)
{
    struct question *q = WK_CONTAINER(w, struct question, fetches);
    struct im_slot *is = im_slot_of(w->slot);
    struct im_holder *h = gather_holder(is, q);

    wk_call_fini(&q->call);
    wk_free(q);
    if (h) {
        h->asked = false;
        gather_ask(is, h, true);
    }
}

static void gather_answered(struct wk_call *c)
{
    struct question *q = WK_CONTAINER(c, struct question, call);
    struct im_slot *is = im_slot_of(wk_cluster_slot(c->cluster, c->slot));
    struct im_holder *h = gather_holder(is, q);
    int code = c->code;

    if (h && code == WKIM_OK && c->number[0] == IM_GATHER_LIST && q->may_prefetch &&
        wk_prefetch_answer(&q->fetches, c))
        return;
    if (h) {
        h->asked = false;
        if (code == WKIM_OK && c->number[0] == IM_GATHER_LIST)
            code = gather_listed(is, h, q);
        if (code != WKIM_OK)
            im_holder_fails(h, wk_slot_shard(is->slot)->now_ms);
        else if (c->number[0] == IM_GATHER_CLOSE)
            gather_closed(is, h, q->cutoff);
        else
            gather_compared(is, h, c->number[0] == IM_GATHER_LIST || c->number[1]);
        if (code == WKIM_OK && c->number[0] == IM_GATHER_LIST &&
            im_status_is_wanted(is->im))
            im_status_recover(is);
        im_lease_review(is);
    }
    wk_call_fini(c);
    wk_free(q);
}

/* ---- questions ------------------------------------------------------------------------------- */

static enum im_gather gather_what(const struct im_holder *h)
{
    if (h->off || h->missed)
        return IM_GATHER_CLOSE;
    return h->unlisted || h->untold ? IM_GATHER_LIST : IM_GATHER_COMPARE;
}

static void gather_ask(struct im_slot *is, struct im_holder *h, bool repeated)
{
    struct question *q = wk_calloc(1, sizeof(*q));
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_u64(&b, is->login_no);
    wk_buf_u8(&b, (uint8_t)gather_what(h));
    wk_buf_u64(&b, h->digest);
    im_cutoff_put(&b, is->im, gather_cutoff(h));
    struct wk_blob *in = q && !b.oom ? wk_blob_copy(b.p, b.n) : NULL;
    wk_buf_fini(&b);
    if (!in) {
        wk_free(q);
        return; /* at the next look */
    }
    wk_call_init(&q->call, IM_GATHER, in, gather_answered);
    q->call.slot = wk_slot_id(is->slot);
    q->call.origin = wk_slot_shard(is->slot);
    q->login_no = is->login_no;
    q->cutoff = gather_cutoff(h);
    q->fetches = (struct wk_fetch_wait){ .slot = is->slot, .resume = gather_prefetched };
    /* Delivery must know this node's clients from the start: im_prefetch_lead loads their rows. */
    q->may_prefetch = !repeated && !h->here;
    /* Below level 10, this question renews the node's lease (owner/serve.c). */
    if (im_level(is->im) < WK_LEVEL_10 && wk_cluster_linked(is->im->opt.cluster, h->node))
        h->lease_ms = im_lease_grant(is);
    h->asked = true;
    h->next_ms = 0;
    wk_call_send_node(is->im->opt.cluster, &q->call, h->node);
}

/* A node that was removed does not come back.  While it is waited for nothing is settled, and
 * restarts of the others would close their clients. */
static void gather_look_at(struct im_slot *is, struct im_holder *h, uint64_t now_ms)
{
    const bool removed = wk_cluster_standing(is->im->opt.cluster, h->node) == WK_STANDING_REMOVED;

    if (!h->off && !h->whole && now_ms >= h->silent_ms + (removed ? LOOK_MS : SILENT_MS)) {
        h->silent_ms = now_ms; /* the row may take a while */
        im_holder_propose(is, h->node, IM_HOLDER_OFF);
    }
    if (!h->asked && now_ms >= h->next_ms)
        gather_ask(is, h, false);
}

static void gather_look(struct wk_timer *t)
{
    struct im_slot *is = WK_CONTAINER(t, struct im_slot, gather);
    struct wk_shard *s = wk_slot_shard(is->slot);
    struct wk_list *it, *tmp;

    /* All slots of the shard look at the same time, in one wake-up. */
    if (!is->holders_known || !wk_list_empty(&is->holders))
        (void)wk_timer_arm(&s->timers, t, (s->now_ms / LOOK_MS + 1) * LOOK_MS);
    if (!is->holders_known)
        im_holders_read(is);
    WK_LIST_EACH(it, tmp, &is->holders)
        gather_look_at(is, WK_CONTAINER(it, struct im_holder, link), s->now_ms);
    if (!wk_list_empty(&is->missed) && !gather_any_missed(is))
        gather_end_missed(is, WKIM_OK); /* the last one was written off */
    im_lease_review(is);
}

enum wk_call_result im_missed_handle(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor in = wk_cursor(wk_blob_slice(c->in));
    const uint64_t cutoff = im_cutoff_take(&in, is->im);
    struct wk_list *it, *tmp;

    WK_LIST_EACH(it, tmp, &is->holders) {
        struct im_holder *h = WK_CONTAINER(it, struct im_holder, link);
        if (!h->missed || cutoff > h->cutoff)
            h->cutoff = cutoff;
        h->missed = true;
        h->next_ms = 0;
    }
    if (!gather_any_missed(is))
        return WK_CALL_DONE;
    wk_list_push(&is->missed, &c->link); /* until the next look */
    return WK_CALL_PENDING;
}

void im_holders_lead(struct im_slot *is)
{
    is->leads = true;
    is->login_no = wk_slot_term(is->slot) << 32;
    if (is->im->alone)
        return;
    is->inherited_lease_ms = im_lease_grant(is);
    im_holders_read(is);
    is->gather.fire = gather_look;
    gather_look(&is->gather);
}

void im_holders_unlead(struct im_slot *is)
{
    is->leads = false;
    if (is->im->alone)
        return;
    wk_timer_disarm(&wk_slot_shard(is->slot)->timers, &is->gather);
    gather_end_missed(is, WKIM_ENOTLEADER);
    im_lease_unlead(is);
    im_users_drop_all(is);
    im_holders_forget(is);
}
