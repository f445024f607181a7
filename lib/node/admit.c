#include "node/admit.h"
#include "node/reply.h"

#define TIMEOUT_MS 3000
#define PATIENCE_MS 1000 /* a shorter wait is taken for a turn of an event loop */
#define MAX_BYTES (64u << 20)
#define KINDS ((uint32_t)(WKIM_ADMIT_LOGIN | WKIM_ADMIT_SEND))

static const struct {
    enum im_refusal refused, timeout, error, overload;
} causes[WK_SEND_STAGES] = {
    [WK_SEND_STAGE_PROGRAM] = { IM_REFUSED_PROGRAM_SEND, IM_REFUSED_PROGRAM_SILENT,
                                IM_REFUSED_PROGRAM_BLOCKED, IM_REFUSED_PROGRAM_BEHIND },
    [WK_SEND_STAGE_PLUGINS] = { IM_REFUSED_PLUGIN, IM_REFUSED_PLUGIN_TIMEOUT,
                                IM_REFUSED_PLUGIN_ERROR, IM_REFUSED_PLUGIN_OVERLOAD },
    [WK_SEND_STAGE_WEBHOOK] = { IM_REFUSED_WEBHOOK, IM_REFUSED_WEBHOOK_TIMEOUT,
                                IM_REFUSED_WEBHOOK_ERROR, IM_REFUSED_WEBHOOK_OVERLOAD },
};

/* Of logins or of one stage.  Each offer holds a reference, so it may outlive the node. */
struct wk_admit {
    wkim_admit_options opt;
    struct wkim_queue *queue;
    pthread_mutex_t lock;
    _Atomic uint64_t bytes, logged_ms, own_call_logged_ms;
    _Atomic uint32_t refs;
    enum wk_send_stage stage;
    uint32_t max_pending;     /* 0: no limit */
    _Atomic uint32_t pending; /* offers that are not settled */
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

static int admit_read_options(wkim_admit_options *out, const wkim_node *n, const wkim_queue *q,
                              const wkim_admit_options *given)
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
    if (opt.own_calls > WKIM_OWN_CALLS_WAIT)
        return wk_refuse(WKIM_EINVAL, "own_calls: %llu is not of enum wkim_own_calls",
                         (unsigned long long)opt.own_calls);
    opt.kinds = opt.kinds ? opt.kinds : KINDS;
    opt.timeout_ms = opt.timeout_ms ? opt.timeout_ms : TIMEOUT_MS;
    opt.max_bytes = opt.max_bytes ? opt.max_bytes : MAX_BYTES;
    *out = opt;
    return WKIM_OK;
}

int wk_stage_install(wkim_node *n, enum wk_send_stage stage, wkim_queue *q,
                     const wkim_admit_options *given, uint32_t max_pending)
{
    wkim_admit_options opt = { 0 };
    int rc = admit_read_options(&opt, n, q, given);

    if (rc != WKIM_OK)
        return rc;
    rc = admit_set(&n->stages[stage], q, &opt);
    if (rc != WKIM_OK)
        return rc;
    n->stages[stage]->stage = stage;
    n->stages[stage]->max_pending = max_pending;
    return WKIM_OK;
}

void wk_stage_enable(wkim_node *n, enum wk_send_stage stage, bool enabled)
{
    if (enabled && n->stages[stage])
        atomic_fetch_or(&n->stages_enabled, 1u << stage);
    else
        atomic_fetch_and(&n->stages_enabled, ~(1u << stage));
}

int wkim_node_admit_v2(wkim_node *n, wkim_queue *q, const wkim_admit_options *given)
{
    wkim_admit_options opt = { 0 };
    int rc = admit_read_options(&opt, n, q, given);

    if (rc != WKIM_OK)
        return rc;
    if (opt.kinds & WKIM_ADMIT_SEND) {
        rc = wk_stage_install(n, WK_SEND_STAGE_PROGRAM, q, given, 0);
        wk_stage_enable(n, WK_SEND_STAGE_PROGRAM, true);
        wk_queue_assume_taker(q);
    }
    if (opt.timeout_ms > n->set.connect_ms) /* the fallback comes before the connection's end */
        opt.timeout_ms = (uint32_t)n->set.connect_ms;
    if (rc == WKIM_OK && opt.kinds & WKIM_ADMIT_LOGIN)
        rc = admit_set(&n->admit_login, q, &opt);
    return rc;
}

struct wk_sender wk_admit_caller(const struct wk_api_call *call)
{
    const struct wk_admit *a = call->node->stages[WK_SEND_STAGE_PROGRAM];
    struct wk_sender sender = { .stages = WK_STAGES_CLIENT, .tag = call->tag };

    if (!a || a->opt.own_calls == WKIM_OWN_CALLS_WAIT)
        return sender;
    const uint32_t half = a->opt.timeout_ms / 2;
    const enum wk_withdrawal rule =
        a->opt.own_calls == WKIM_OWN_CALLS_OFFER ? WK_WITHDRAW_EAGER : WK_WITHDRAW_SOLE_TAKER;

    if (wk_queue_expect_offer(call->queue, a->queue, half < PATIENCE_MS ? half : PATIENCE_MS, rule))
        sender.awaited_on = call->queue;
    return sender;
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

static void admit_count(struct wk_node_shard *ns, const struct wk_admit *a,
                        enum wk_check_result result)
{
    if (a != ns->node->admit_login && result != WK_CHECK_RESULTS)
        wk_count(&ns->count.send_checks[(size_t)a->stage * WK_CHECK_RESULTS + result], 1);
}

/* Replaces an accepted offer by one to the next stage.  False: its verdict is final. */
static bool admit_pass_on(struct wk_offer *o, struct wk_node_shard *ns)
{
    struct wk_offer *next = NULL;

    if (o->why != IM_PERMITTED || !(o->sender.stages & wk_stages_enabled(ns->node)))
        return false;
    wkim_offer what = o->shown;
    if (o->payload)
        what.payload = wk_blob_slice(o->payload);
    o->why = wk_lane_offer(&next, &o->in_lane, ns, &what, o->sender); /* inserts it before o */
    if (!next)
        return false;
    next->done = o->done;
    next->user = o->user;
    wk_list_remove(&o->in_lane);
    wk_offer_unref(o);
    return true;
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
    admit_count(s->user, o->admit, o->result);
    if (!admit_pass_on(o, s->user))
        o->done(o);
}

/* Any thread.  Takes payload.  False: there is a verdict already. */
static bool admit_settle(struct wk_offer *o, enum wk_check_result result, enum im_refusal why,
                         uint8_t reason, struct wk_blob *payload)
{
    pthread_mutex_lock(&o->admit->lock);
    const bool first = !o->settled;
    if (first) {
        atomic_fetch_sub(&o->admit->pending, 1);
        o->settled = true;
        o->result = result;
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

    return admit_settle(o, WK_CHECK_TIMEOUT,
                        accept ? IM_PERMITTED : causes[o->admit->stage].timeout, 0, NULL);
}

/* At most once a minute for each logged_ms. */
static void admit_log(_Atomic uint64_t *logged_ms, struct wk_node_shard *ns, const char *key,
                      uint64_t value, const char *text)
{
    const uint64_t now = wk_node_now_ms(ns->node), last = atomic_load(logged_ms);

    if (last && now < last + 60000)
        return;
    atomic_store(logged_ms, now);
    wk_log(&ns->node->log, WK_LOG_WARN, "node", "admission_behind", "%s=%llu text=\"%s\"", key,
           (unsigned long long)value, text);
}

static void admit_warn(struct wk_admit *a, struct wk_node_shard *ns, enum im_refusal why,
                       const char *key, uint64_t value)
{
    admit_log(&a->logged_ms, ns, key, value,
              a->stage == WK_SEND_STAGE_PROGRAM
                  ? "answer offers sooner, or raise this option of wkim_node_admit"
                  : im_refused_cause(&(struct im_refused){ .why = why }));
}

static void admit_on_timer(struct wk_timer *t)
{
    struct wk_offer *o = WK_CONTAINER(t, struct wk_offer, timer);
    struct wk_admit *a = o->admit;

    if (!admit_fall_back(o))
        return;
    if (a->stage == WK_SEND_STAGE_PROGRAM && o->sender.awaited_on)
        admit_log(&a->own_call_logged_ms, o->shard->user, "timeout_ms", a->opt.timeout_ms,
                  "a thread that takes offers made this call, and nobody answered its offer: see "
                  "own_calls in docs/features/embedding.md#admission");
    else
        admit_warn(a, o->shard->user, causes[a->stage].timeout, "timeout_ms", a->opt.timeout_ms);
}

void wk_admit_stop(struct wk_node_shard *ns)
{
    ns->offers_stopped = true;
    for (struct wk_list *it = ns->offers.next; it != &ns->offers; it = it->next)
        (void)admit_settle(WK_CONTAINER(it, struct wk_offer, in_shard), WK_CHECK_RESULTS,
                           IM_REFUSED_STOPPING, 0, NULL);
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
        return fits ? IM_REFUSED_MEMORY : causes[a->stage].overload;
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

/* An offer within the limits of `a`, which nobody has seen yet. */
static enum im_refusal admit_new(struct wk_offer **out, struct wk_admit *a,
                                 struct wk_node_shard *ns, const wkim_offer *what)
{
    struct wk_offer *o = NULL;

    if (ns->offers_stopped)
        return IM_REFUSED_STOPPING;
    const bool full = atomic_fetch_add(&a->pending, 1) >= a->max_pending && a->max_pending;
    const enum im_refusal why = full ? causes[a->stage].overload : admit_copy(&o, a, *what);
    if (why == causes[a->stage].overload) {
        admit_count(ns, a, WK_CHECK_OVERLOAD);
        admit_warn(a, ns, why, full ? "max_in_flight" : "max_bytes",
                   full ? a->max_pending : a->opt.max_bytes);
    }
    if (!o) {
        atomic_fetch_sub(&a->pending, 1);
        return why;
    }
    o->shard = ns->shard;
    o->payload_max = ns->node->set.payload_max;
    o->post.run = admit_on_verdict;
    o->timer.fire = admit_on_timer;
    wk_list_push(&ns->offers, &o->in_shard);
    *out = o;
    return IM_PERMITTED;
}

/* On the thread that waits for the offer's call. */
static void admit_withdraw(struct wkim_reply *r)
{
    const struct wk_offer *o = r->request;

    r->tag = o->sender.tag;
    if (o->admit->opt.own_calls == WKIM_OWN_CALLS_OFFER)
        wk_queue_put(o->sender.awaited_on, r);
    else
        wk_stage_fail(r, false);
}

static void admit_show(struct wk_offer *o, struct wk_node_shard *ns)
{
    static const struct wk_hook_request_ops ops = { .release = admit_release };
    struct wk_admit *a = o->admit;
    struct wkim_reply *r = wk_reply_new(WKIM_EVENT_ADMIT, a->opt.tag);
    if (!r || wk_timer_arm(&o->shard->timers, &o->timer,
                           wk_node_now_ms(ns->node) + a->opt.timeout_ms) != WKIM_OK) {
        wkim_reply_free(r);
        (void)admit_settle(o, WK_CHECK_ERROR, IM_REFUSED_MEMORY, 0, NULL);
        return;
    }
    atomic_fetch_add(&o->refs, 1);
    r->request_ops = &ops;
    r->request = o;
    r->awaited_on = a->stage == WK_SEND_STAGE_PROGRAM ? o->sender.awaited_on : NULL;
    r->withdraw = admit_withdraw;
    if (a->queue)
        wk_queue_put(a->queue, r);
    else
        a->opt.on_offer(r);
}

enum im_refusal wk_offer_make(struct wk_offer **out, struct wk_admit *a, struct wk_node_shard *ns,
                              const wkim_offer *what)
{
    const enum im_refusal why = admit_new(out, a, ns, what);

    if (why == IM_PERMITTED)
        admit_show(*out, ns);
    return why;
}

enum im_refusal wk_lane_offer(struct wk_offer **out, struct wk_list *lane, struct wk_node_shard *ns,
                              const wkim_offer *what, struct wk_sender sender)
{
    const uint32_t ahead = sender.stages & wk_stages_enabled(ns->node);
    unsigned stage = 0;

    /* With no stage ahead, the message only waits in its lane, on the budget of any stage. */
    while (stage + 1 < WK_SEND_STAGES && !(ahead ? ahead >> stage & 1 : !!ns->node->stages[stage]))
        stage++;
    const enum im_refusal why = admit_new(out, ns->node->stages[stage], ns, what);
    if (why != IM_PERMITTED)
        return why;
    sender.stages &= ~((2u << stage) - 1);
    (*out)->sender = sender;
    wk_list_push(lane, &(*out)->in_lane);
    if (ahead)
        admit_show(*out, ns);
    else
        (void)admit_settle(*out, WK_CHECK_RESULTS, IM_PERMITTED, 0, NULL);
    return IM_PERMITTED;
}

struct wk_offer *wk_lane_take(struct wk_list *lane)
{
    if (wk_list_empty(lane) || !WK_CONTAINER(lane->next, struct wk_offer, in_lane)->decided)
        return NULL;
    return WK_CONTAINER(wk_list_pop(lane), struct wk_offer, in_lane);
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

uint8_t wk_stage_device_level(const wkim_reply *r)
{
    const struct wk_offer *o = r->request;

    return o->sender.device_level;
}

bool wk_stage_expired(const wkim_reply *r)
{
    const struct wk_offer *o = r->request;

    pthread_mutex_lock(&o->admit->lock);
    const bool settled = o->settled;
    pthread_mutex_unlock(&o->admit->lock);
    return settled;
}

void wk_stage_fail(wkim_reply *r, bool allow)
{
    struct wk_offer *o = r->request;

    (void)admit_settle(o, WK_CHECK_ERROR, allow ? IM_PERMITTED : causes[o->admit->stage].error, 0,
                       NULL);
    wkim_reply_free(r);
}

/* Takes r and payload. */
static int admit_answer(wkim_reply *r, enum im_refusal why, uint8_t reason, struct wk_blob *payload)
{
    struct wk_offer *o = admit_offer_of(r);
    const enum wk_check_result result = why != IM_PERMITTED ? WK_CHECK_REFUSED
                                        : payload           ? WK_CHECK_REWRITTEN
                                                            : WK_CHECK_ALLOWED;
    int rc = WKIM_OK;

    if (!o)
        rc = wk_refuse(WKIM_EINVAL, "the reply is no offer (WKIM_EVENT_ADMIT)");
    else if (!admit_settle(o, result, why, reason, payload))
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
    const struct wk_offer *o = admit_offer_of(r);
    const bool valid = reason >= 0 && reason <= UINT8_MAX && reason != WKIM_REASON_SUCCESS;
    const bool send = o && o->shown.kind == WKIM_ADMIT_SEND;
    const enum im_refusal why = send ? causes[o->admit->stage].refused : IM_REFUSED_PROGRAM_LOGIN;
    const int rc = admit_answer(r, why, (uint8_t)(valid ? reason : 0), NULL);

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
