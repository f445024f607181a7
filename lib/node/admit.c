#include "node/admit.h"
#include "node/reply.h"

#define TIMEOUT_MS 3000
#define MAX_BYTES (64u << 20)
#define KINDS ((uint32_t)(WKIM_ADMIT_LOGIN | WKIM_ADMIT_SEND))

/* Of one kind of offers.  Each offer holds a reference, so it may outlive the node. */
struct wk_admit {
    wkim_admit_options opt;
    struct wkim_queue *queue;
    pthread_mutex_t lock;
    _Atomic uint64_t bytes, logged_ms;
    _Atomic uint32_t refs;
};

void wk_admit_unref(struct wk_admit *a)
{
    if (!a || atomic_fetch_sub(&a->refs, 1) != 1)
        return;
    wk_queue_unref(a->queue);
    pthread_mutex_destroy(&a->lock);
    wk_free(a);
}

static int admit_set(struct wk_admit **at, wkim_queue *q, const wkim_admit_options *opt)
{
    struct wk_admit *a = wk_calloc(1, sizeof(*a));

    if (!a)
        return wk_refuse(WKIM_ENOMEM, "admission: out of memory");
    a->opt = *opt;
    a->queue = wk_queue_ref(q);
    pthread_mutex_init(&a->lock, NULL);
    atomic_init(&a->refs, 1);
    wk_admit_unref(*at);
    *at = a;
    return WKIM_OK;
}

int wkim_node_admit(wkim_node *n, wkim_queue *q, const wkim_admit_options *given)
{
    wkim_admit_options opt = WKIM_INIT(wkim_admit_options);
    int rc = given ? WK_SIZED_IN(&opt, given, "wkim_admit_options") : WKIM_OK;

    if (rc != WKIM_OK)
        return rc;
    if (!n || n->started)
        return wk_refuse(WKIM_EINVAL, "call wkim_node_admit before wkim_node_start");
    if (!q == !opt.on_offer)
        return wk_refuse(WKIM_EINVAL, "give either a queue or on_offer");
    if (opt.kinds & ~KINDS)
        return wk_refuse(WKIM_EINVAL, "kinds: %u is not of enum wkim_admit_kind", opt.kinds);
    if (opt.fallback != WKIM_FALLBACK_REFUSE && opt.fallback != WKIM_FALLBACK_ACCEPT)
        return wk_refuse(WKIM_EINVAL, "fallback: %d is no wkim_admit_fallback", opt.fallback);
    opt.kinds = opt.kinds ? opt.kinds : KINDS;
    opt.timeout_ms = opt.timeout_ms ? opt.timeout_ms : TIMEOUT_MS;
    opt.max_bytes = opt.max_bytes ? opt.max_bytes : MAX_BYTES;
    if (opt.kinds & WKIM_ADMIT_SEND)
        rc = admit_set(&n->admit_send, q, &opt);
    if (opt.timeout_ms > n->set.connect_ms) /* the fallback comes before the connection's end */
        opt.timeout_ms = (uint32_t)n->set.connect_ms;
    if (rc == WKIM_OK && opt.kinds & WKIM_ADMIT_LOGIN)
        rc = admit_set(&n->admit_login, q, &opt);
    return rc;
}

/* ---- the verdict ----------------------------------------------------------------------------- */

void wk_offer_unref(struct wk_offer *o)
{
    if (atomic_fetch_sub(&o->refs, 1) != 1)
        return;
    atomic_fetch_sub(&o->admit->bytes, o->bytes);
    wk_admit_unref(o->admit);
    wk_blob_unref(o->payload);
    explicit_bzero(o + 1, o->shown.token.n); /* the first of its texts */
    wk_free(o);
}

static void admit_on_verdict(struct wk_shard *s, struct wk_post *p)
{
    struct wk_offer *o = WK_CONTAINER(p, struct wk_offer, post);

    wk_timer_disarm(&s->timers, &o->timer);
    wk_list_remove(&o->in_shard);
    /* Whoever posted may still be waking the shard, which must not be freed before that ends. */
    pthread_mutex_lock(&o->admit->lock);
    o->decided = true;
    pthread_mutex_unlock(&o->admit->lock);
    o->done(o);
}

/* Any thread.  Takes payload.  False: there is a verdict already. */
static bool admit_settle(struct wk_offer *o, enum im_refusal why, uint8_t reason,
                         struct wk_blob *payload)
{
    pthread_mutex_lock(&o->admit->lock);
    const bool first = !o->settled;
    if (first) {
        o->settled = true;
        o->why = why;
        o->reason = reason;
        o->payload = payload;
        wk_shard_post(o->shard, &o->post);
    }
    pthread_mutex_unlock(&o->admit->lock);
    if (!first)
        wk_blob_unref(payload);
    return first;
}

static bool admit_fall_back(struct wk_offer *o)
{
    const bool accept = o->admit->opt.fallback == WKIM_FALLBACK_ACCEPT;

    return admit_settle(o, accept ? IM_PERMITTED : IM_REFUSED_PROGRAM_SILENT, 0, NULL);
}

/* At most once a minute. */
static void admit_warn(struct wk_admit *a, struct wk_node_shard *ns, const char *key,
                       uint64_t value)
{
    const uint64_t now = wk_node_now_ms(ns->node), last = atomic_load(&a->logged_ms);

    if (last && now < last + 60000)
        return;
    atomic_store(&a->logged_ms, now);
    wk_log(&ns->node->log, WK_LOG_WARN, "node", "admission_behind",
           "%s=%llu text=\"answer offers sooner, or raise this option of wkim_node_admit\"", key,
           (unsigned long long)value);
}

static void admit_on_timer(struct wk_timer *t)
{
    struct wk_offer *o = WK_CONTAINER(t, struct wk_offer, timer);

    if (admit_fall_back(o))
        admit_warn(o->admit, o->shard->user, "timeout_ms", o->admit->opt.timeout_ms);
}

void wk_admit_stop(struct wk_node_shard *ns)
{
    for (struct wk_list *it = ns->offers.next; it != &ns->offers; it = it->next)
        (void)admit_settle(WK_CONTAINER(it, struct wk_offer, in_shard), IM_REFUSED_PROGRAM_SILENT,
                           0, NULL);
}

/* ---- the offer ------------------------------------------------------------------------------- */

static void admit_release(void *offer)
{
    (void)admit_fall_back(offer);
    wk_offer_unref(offer);
}

static enum im_refusal admit_copy(struct wk_offer **out, struct wk_admit *a, wkim_offer what)
{
    wkim_slice *const texts[] = { &what.token, &what.uid, &what.device_id, &what.remote,
                                  &what.channel_id, &what.client_msg_no, &what.topic,
                                  &what.payload, NULL };
    size_t size = sizeof(struct wk_offer);

    for (size_t i = 0; texts[i]; i++)
        size += texts[i]->n;
    const size_t bytes = size + sizeof(struct wkim_reply);
    const bool fits = atomic_fetch_add(&a->bytes, bytes) + bytes <= a->opt.max_bytes;
    struct wk_offer *o = fits ? wk_malloc(size) : NULL;
    if (!o) {
        atomic_fetch_sub(&a->bytes, bytes);
        return fits ? IM_REFUSED_MEMORY : IM_REFUSED_PROGRAM_BEHIND;
    }
    uint8_t *at = (uint8_t *)(o + 1);
    for (size_t i = 0; texts[i]; at += texts[i++]->n) {
        if (texts[i]->n)
            memcpy(at, texts[i]->p, texts[i]->n);
        texts[i]->p = at;
    }
    atomic_fetch_add(&a->refs, 1);
    *o = (struct wk_offer){ .shown = what, .bytes = bytes, .admit = a, .refs = 1 };
    *out = o;
    return IM_PERMITTED;
}

enum im_refusal wk_offer_make(struct wk_offer **out, struct wk_admit *a, struct wk_node_shard *ns,
                              const wkim_offer *what)
{
    static const struct wk_hook_request_ops ops = { .release = admit_release };
    struct wk_offer *o = NULL;
    const enum im_refusal why = admit_copy(&o, a, *what);

    if (why == IM_REFUSED_PROGRAM_BEHIND)
        admit_warn(a, ns, "max_bytes", a->opt.max_bytes);
    if (why != IM_PERMITTED)
        return why;
    o->shard = ns->shard;
    o->payload_max = ns->node->set.payload_max;
    o->post.run = admit_on_verdict;
    o->timer.fire = admit_on_timer;
    struct wkim_reply *r = wk_reply_new(WKIM_EVENT_ADMIT, a->opt.tag);
    if (!r || wk_timer_arm(&o->shard->timers, &o->timer,
                           wk_node_now_ms(ns->node) + a->opt.timeout_ms) != WKIM_OK) {
        wkim_reply_free(r);
        wk_offer_unref(o);
        return IM_REFUSED_MEMORY;
    }
    wk_list_push(&ns->offers, &o->in_shard);
    atomic_fetch_add(&o->refs, 1);
    r->request_ops = &ops;
    r->request = o;
    if (a->queue)
        wk_queue_put(a->queue, r);
    else
        a->opt.on_offer(r);
    *out = o;
    return IM_PERMITTED;
}

/* ---- the answer ------------------------------------------------------------------------------ */

static struct wk_offer *admit_offer_of(const wkim_reply *r)
{
    return r && r->kind == WKIM_EVENT_ADMIT ? r->request : NULL;
}

const wkim_offer *wkim_reply_offer(const wkim_reply *r)
{
    const struct wk_offer *o = admit_offer_of(r);

    return o ? &o->shown : NULL;
}

/* Takes r and payload. */
static int admit_answer(wkim_reply *r, enum im_refusal why, uint8_t reason, struct wk_blob *payload)
{
    struct wk_offer *o = admit_offer_of(r);
    int rc = WKIM_OK;

    if (!o)
        rc = wk_refuse(WKIM_EINVAL, "the reply is no offer (WKIM_EVENT_ADMIT)");
    else if (!admit_settle(o, why, reason, payload))
        rc = wk_refuse(WKIM_ETIMEOUT, "too late: timeout_ms (%u) has passed, or the node stopped",
                       o->admit->opt.timeout_ms);
    wkim_reply_free(r);
    return rc;
}

int wkim_admit_accept(wkim_reply *r)
{
    return admit_answer(r, IM_PERMITTED, 0, NULL);
}

int wkim_admit_refuse(wkim_reply *r, int reason)
{
    const wkim_offer *o = wkim_reply_offer(r);
    const bool valid = reason >= 0 && reason <= UINT8_MAX && reason != WKIM_REASON_SUCCESS;
    const bool login = o && o->kind == WKIM_ADMIT_LOGIN;
    const int rc = admit_answer(r, login ? IM_REFUSED_PROGRAM_LOGIN : IM_REFUSED_PROGRAM_SEND,
                                (uint8_t)(valid ? reason : 0), NULL);

    return valid ? rc : wk_refuse(WKIM_EINVAL, "reason: %d is neither 0 nor 2 to 255", reason);
}

int wkim_admit_replace(wkim_reply *r, wkim_slice payload)
{
    const struct wk_offer *o = admit_offer_of(r);

    if (!o || o->shown.kind != WKIM_ADMIT_SEND || (payload.n && !payload.p)) {
        (void)wkim_admit_refuse(r, 0);
        return wk_refuse(WKIM_EINVAL, "the reply is no offer of a SEND, or payload is NULL");
    }
    const unsigned long long max = o->payload_max;
    if (payload.n > max) {
        (void)admit_answer(r, IM_REFUSED_PAYLOAD_LONG, 0, NULL);
        return wk_refuse(WKIM_ETOOBIG, "payload: %zu bytes, limits.maxPayload is %llu", payload.n,
                         max);
    }
    struct wk_blob *copy = payload.n ? wk_blob_copy(payload.p, payload.n) : wk_blob_new(0);
    if (copy)
        return admit_answer(r, IM_PERMITTED, 0, copy);
    (void)admit_answer(r, IM_REFUSED_MEMORY, 0, NULL);
    return wk_refuse(WKIM_ENOMEM, "payload: out of memory");
}
