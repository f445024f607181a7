#include "node/hook.h"
#include <stdio.h>
#include <wkim/push.h>
#include "hook/hook.h"
#include "config/compat.h"
#include "config/config.h"
#include "im/tenure.h"
#include "node/notify/hook_late.h"
#include "node/notify/hook_push.h"
#include "node/hook_request.h"
#include "node/hook_rows.h"
#include "node/reply.h"
#include "quota/shares.h"

#define FOCUS_MAX 64
#define HELD_LOOK_MS 250
#define FOCUS_PUSH (1u << WK_WEBHOOK_PUSH)

/* Each receiver has its own machines, so one that is down holds up no other. */
enum receiver { TO_ADDRESS, TO_PROGRAM, TO_PUSH, RECEIVERS };
/* A ticket of im is the slot's epoch, followed by a bit for each receiver that waits for the list.
 * All machines count the same epochs. */
#define TICKET_BITS TO_PUSH

struct wk_node_hooks {
    uint32_t focus[RECEIVERS]; /* bits 1 << event; 0: the receiver has no machines */
    uint32_t first[RECEIVERS]; /* index of its first machine */
    wkim_queue *push_queue; /* counted; NULL: nobody carries msg.push */
    wkim_queue *service_queue; /* counted; NULL: the program carries the requests to the address */
    uint32_t n_classes, n_machines;
    struct wk_node_hook_machine *machines; /* by receiver, then class, then shard */
};

static struct wk_node_hook_machine *hook_of_slot(const struct wkim_node *n, uint32_t slot,
                                                 int to, uint32_t cls)
{
    return &n->hook->machines[n->hook->first[to] + cls * n->n_shards +
                              wk_cluster_shard_of(n->cluster, slot)->index];
}

static bool hook_wants(const struct wkim_node *n, int to, int event)
{
    return n->hook->focus[to] & 1u << event;
}

static bool hook_allocate(struct wkim_node *n)
{
    if (!n->hook)
        n->hook = wk_calloc(1, sizeof(*n->hook));
    return n->hook;
}

static uint32_t hook_machines(const struct wkim_node *n)
{
    return n->hook ? n->hook->n_machines : 0;
}

/* ---- to the embedder and back ---------------------------------------------------------------- */

static void hook_returned(struct wk_shard *s, struct wk_post *p)
{
    struct wk_webhook_request *r = WK_CONTAINER(p, struct wk_webhook_request, post);
    struct wk_node_hook_machine *h = r->owner;

    if (!h->node->started) {
        wk_webhook_request_unref(r); /* too late: it stays among what waits */
        return;
    }
    wk_webhook_answer(h->hook, r, s->now_ms);
    wk_node_push_pump(h);
    wk_node_hook_settle(h);
}

static int hook_describe(void *request, wkim_hook_request *out)
{
    struct wk_webhook_request *r = request;

    if (wk_webhook_body(r) != WKIM_OK)
        return WKIM_ENOMEM;
    *out = (wkim_hook_request){ .event = wk_str(wk_webhook_event_name(r->event)),
                                .body = wk_buf_slice(&r->body),
                                .content_type = WK_LIT("application/json"),
                                .delivery = wk_slice(r->delivery, WK_WEBHOOK_DELIVERY_LEN),
                                .target = r->event == WK_WEBHOOK_PUSH ? WKIM_HOOK_PUSH : r->target,
                                .dead = r->dead,
                                .attempt = r->attempt,
                                .items = r->n_items - r->n_withdrawn };
    return WKIM_OK;
}

static void hook_answer(void *request, int status, wkim_slice body)
{
    struct wk_webhook_request *r = request;

    (void)body;
    r->ok = status / 100 == 2;
    r->refused = status && !r->ok;
    r->too_large = status == 413;
}

static void hook_release(void *request)
{
    struct wk_webhook_request *r = request;
    struct wk_node_hook_machine *h = r->owner;

    r->post.run = hook_returned;
    wk_shard_post(h->shard, &r->post);
}

static void hook_refreshed(struct wk_webhook_request *r, bool send)
{
    static const struct wk_hook_request_ops ops = { hook_describe, hook_answer, hook_release };
    const struct wk_node_hook_machine *h = r->owner;
    wkim_queue *q = h->queue;
    wkim_reply *reply = r->requeued;

    r->requeued = NULL;
    if (reply) {
        reply->code = send ? WKIM_OK : WKIM_EAGAIN;
        wk_queue_put(q, reply);
    } else if (!send || wk_hook_request_put(q, &ops, r) != WKIM_OK) {
        hook_release(r); /* not sent: what is left of it is tried again */
    }
}

/* While the nodes post to different addresses, a request waits here and uses up no try. */
static void hook_hold(struct wk_node_hook_machine *h, struct wk_webhook_request *r)
{
    const size_t before = h->held.n;

    if (!h->draining &&
        wk_timer_arm(&h->shard->timers, &h->held_timer, h->shard->now_ms + HELD_LOOK_MS) == WKIM_OK)
        wk_buf_u64(&h->held, (uintptr_t)r);
    h->held.oom = false;
    if (h->held.n == before)
        hook_release(r);
}

static void hook_take_held(struct wk_node_hook_machine *h,
                           void (*take)(struct wk_webhook_request *r))
{
    struct wk_buf held = h->held;

    h->held = (struct wk_buf)WK_BUF_INIT;
    for (struct wk_cursor c = wk_cursor(wk_buf_slice(&held)); wk_cursor_left(&c);)
        take((struct wk_webhook_request *)(uintptr_t)wk_cursor_u64(&c));
    wk_buf_fini(&held);
}

static void hook_send(void *user, struct wk_webhook_request *r)
{
    const struct wk_node_hook_machine *h = r->owner = user;

    /* The receivers are those of the original.  The request counts as taken, so its rows end. */
    if (im_is_rehearsal(h->node->im) && !r->requeued) {
        r->ok = true;
        hook_release(r);
    } else if (h->receiver == TO_ADDRESS && h->node->webhooks.held && !r->dead && !r->requeued) {
        hook_hold(user, r);
    } else if (r->event == WK_WEBHOOK_PUSH) {
        wk_node_push_refresh(user, r, hook_refreshed);
    } else {
        wk_node_hook_refresh(user, r, hook_refreshed);
    }
}

static void hook_send_held(struct wk_webhook_request *r)
{
    hook_send(r->owner, r);
}

static void hook_on_held_timer(struct wk_timer *t)
{
    hook_take_held(WK_CONTAINER(t, struct wk_node_hook_machine, held_timer), hook_send_held);
}

static void hook_send_again(struct wk_shard *s, struct wk_post *p)
{
    struct wk_webhook_request *r = WK_CONTAINER(p, struct wk_webhook_request, post);
    struct wk_node_hook_machine *h = r->owner;
    (void)s;

    if (h->node->started)
        hook_send(h, r);
    else
        wkim_reply_free(r->requeued);
}

void wk_node_hook_requeue(wkim_reply *reply, uint64_t tag)
{
    struct wk_webhook_request *r = reply->request;
    const struct wk_node_hook_machine *h = r->owner;

    reply->tag = tag;
    reply->answer = WK_ANSWER_NONE;
    r->requeued = reply;
    r->post.run = hook_send_again;
    wk_shard_post(h->shard, &r->post);
}

bool wk_node_hook_low_priority(const wkim_reply *reply)
{
    const struct wk_webhook_request *r = reply->request;
    const struct wk_node_hook_machine *h = r->owner;

    return h->node->set.quotas[h->cls].low_priority;
}

int wkim_node_hooks(wkim_node *n, wkim_queue *q)
{
    if (!n || n->started)
        return wk_refuse(WKIM_EINVAL, "%s", n ? "the node is started already" : "node is NULL");
    wk_queue_unref(n->hook_queue);
    n->hook_queue = wk_queue_ref(q);
    return WKIM_OK;
}

int wk_node_hook_serve(wkim_node *n, wkim_queue *q)
{
    if (!hook_allocate(n))
        return WKIM_ENOMEM;
    n->hook->service_queue = wk_queue_ref(q);
    return WKIM_OK;
}

int wkim_node_push(wkim_node *n, wkim_queue *q)
{
    if (!n || n->started)
        return wk_refuse(WKIM_EINVAL, "%s", n ? "the node is started already" : "node is NULL");
    if (!hook_allocate(n))
        return wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
    wk_queue_unref(n->hook->push_queue);
    n->hook->push_queue = wk_queue_ref(q);
    return WKIM_OK;
}

/* ---- the machine's clock --------------------------------------------------------------------- */

static void hook_on_timer(struct wk_timer *t)
{
    struct wk_node_hook_machine *h = WK_CONTAINER(t, struct wk_node_hook_machine, timer);
    wk_webhook_run(h->hook, h->shard->now_ms);
    wk_node_push_pump(h);
}

static void hook_wake(void *user, uint64_t at_ms)
{
    struct wk_node_hook_machine *h = user;

    if (wk_timer_arm(&h->shard->timers, &h->timer, at_ms) != WKIM_OK)
        wk_log(&h->node->log, WK_LOG_ERROR, "node", "webhook_timer_lost",
               "reason=\"out of memory\"");
}

/* ---- from im --------------------------------------------------------------------------------- */

_Static_assert((int)IM_PENDINGS == (int)WK_WEBHOOK_EVENTS, "im has a queue for each event");

static void hook_on_pending(void *user, uint32_t slot, enum im_pending what, enum wk_class cls)
{
    for (int to = 0; to < TO_PUSH; to++) {
        if (!hook_wants(user, to, (int)what))
            continue;
        struct wk_node_hook_machine *h = hook_of_slot(user, slot, to, cls);
        wk_webhook_stored(h->hook, (int)what, slot, h->shard->now_ms);
        wk_node_hook_settle(h);
    }
}

static void hook_on_message_row(void *user, uint32_t slot, enum im_pending what, enum wk_class cls,
                                uint64_t id, const struct wk_record *message)
{
    for (int to = 0; to < RECEIVERS; to++) {
        if (hook_wants(user, to, (int)what))
            wk_node_hook_rows_add(hook_of_slot(user, slot, to, cls), slot, id, message);
    }
}

static void hook_on_lead(void *user, uint32_t slot)
{
    struct wkim_node *n = user;
    const uint32_t shard = wk_cluster_shard_of(n->cluster, slot)->index;

    for (uint32_t i = shard; i < n->hook->n_machines; i += n->n_shards) {
        struct wk_node_hook_machine *h = &n->hook->machines[i];
        wk_webhook_lead(h->hook, slot);
        wk_node_hook_rows_forget(h, slot);
        for (int e = 0; e < WK_WEBHOOK_EVENTS; e++) {
            if (hook_wants(n, h->receiver, e))
                wk_node_hook_rows_count(h, e, slot);
        }
    }
}

static void hook_on_close(void *user, uint32_t slot)
{
    struct wkim_node *n = user;
    const uint32_t shard = wk_cluster_shard_of(n->cluster, slot)->index;

    for (uint32_t i = shard; i < n->hook->n_machines; i += n->n_shards) {
        struct wk_node_hook_machine *h = &n->hook->machines[i];
        wk_webhook_lost(h->hook, slot);
        wk_node_hook_rows_forget(h, slot);
        if (h->push) /* the memory of its lists is free for other slots */
            hook_wake(h, h->shard->now_ms);
    }
}

static void hook_on_push_row(void *user, uint32_t slot, enum wk_class cls, uint64_t id)
{
    struct wk_node_hook_machine *h = hook_of_slot(user, slot, TO_PUSH, cls);

    (void)wk_webhook_offline_stored(h->hook, slot, id, h->shard->now_ms);
}

static uint32_t hook_ticket(const struct wk_node_hook_machine *h, uint32_t epoch)
{
    return epoch ? epoch << TICKET_BITS | 1u << h->receiver : 0;
}

static uint32_t hook_on_offline_row(void *user, uint32_t slot, enum wk_class cls, uint64_t id)
{
    uint32_t ticket = 0;

    for (int to = 0; to < TO_PUSH; to++) {
        if (!hook_wants(user, to, WK_WEBHOOK_OFFLINE))
            continue;
        struct wk_node_hook_machine *h = hook_of_slot(user, slot, to, cls);
        ticket |= hook_ticket(h, wk_webhook_offline_stored(h->hook, slot, id, h->shard->now_ms));
    }
    return ticket;
}

static void hook_on_offline(void *user, uint32_t slot, const struct im_offline_list *l)
{
    struct wk_webhook_offline o = {.slot = slot,
                                   .epoch = l->row.ticket >> TICKET_BITS,
                                   .id = l->row.id,
                                   .message = l->blob,
                                   .record = l->record,
                                   .list = l->named,
                                   .unacked = l->unacked,
                                   .uids = l->uids};

    for (int to = 0; to < TO_PUSH; to++) {
        if (o.epoch ? !(l->row.ticket & 1u << to) : !hook_wants(user, to, WK_WEBHOOK_OFFLINE))
            continue;
        struct wk_node_hook_machine *h = hook_of_slot(user, slot, to, l->row.cls);
        if (l->lost)
            wk_webhook_offline_lost(h->hook, slot, o.epoch, o.id, h->shard->now_ms);
        else
            wk_webhook_offline(h->hook, &o, h->shard->now_ms);
        wk_node_hook_settle(h);
    }
}

static int hook_receivers(void *user, uint32_t slot, uint32_t epoch, uint64_t id, wkim_slice value,
                          uint64_t *members)
{
    struct wk_node_hook_machine *h = user;
    const struct im_offline_row row = { .ticket = hook_ticket(h, epoch), .cls = h->cls, .id = id };

    return im_offline_again(h->node->im, slot, &row, value, members);
}

static void hook_given_up(void *user, int event, int64_t message_id)
{
    const struct wk_node_hook_machine *h = user;

    im_pending_given_up(h->node->im, h->shard->index, (enum im_pending)event, message_id,
                        h->shard->wall_ms);
}

/* ---- life ------------------------------------------------------------------------------------ */

static bool hook_filled(const struct wkim_node *n, const char *key)
{
    const char *v = wkim_config_get(n->cfg, key);
    return v && !wk_slice_blank(wk_str(v));
}

static uint32_t hook_focus_of(const struct wkim_node *n, const char *key)
{
    const char *names[FOCUS_MAX];
    size_t count = wkim_config_list(n->cfg, key, 0, NULL), k = 0;
    uint32_t focus = 0;

    for (; k < count && k < FOCUS_MAX; k++)
        (void)wkim_config_list(n->cfg, key, k, &names[k]);
    for (int e = 0; e < WK_WEBHOOK_EVENTS; e++)
        focus |= wk_webhook_focused(names, k, e) ? 1u << e : 0;
    return focus & ~FOCUS_PUSH;
}

static int hook_setup_push(const struct wkim_node *n, struct im_options *o, struct wkim_error *err)
{
    const bool in_process = wkim_config_int(n->cfg, "push.inProcess");
    const bool by_http = hook_filled(n, "push.httpAddr");

    o->push_max_age_ms = (uint64_t)wkim_config_int(n->cfg, "push.maxAge");
    o->push_badge = wkim_config_int(n->cfg, "push.badge");
    if (in_process && (by_http || !n->hook->push_queue))
        return wk_fail(err, WKIM_ECONFIG,
                       "push.inProcess (a push callback) needs a call of wkim_node_push and "
                       "cannot be combined with push.httpAddr");
    if (by_http && !n->hook->push_queue)
        wk_log(&n->log, WK_LOG_ERROR, "node", "webhook_not_sent",
               "reason=\"push.httpAddr is set, but nobody carries the requests (wkim_node_push)\"");
    if ((in_process || by_http) && n->hook->push_queue) {
        n->hook->focus[TO_PUSH] = FOCUS_PUSH;
        o->pending |= FOCUS_PUSH;
        o->on_push_row = hook_on_push_row;
    }
    return WKIM_OK;
}

static int hook_setup_events(struct wkim_node *n, struct im_options *o, struct wkim_error *err)
{
    const char *key = hook_filled(n, "webhook.grpcAddr") ? "webhook.grpcAddr" : "webhook.httpAddr";
    const bool listed = wkim_config_list(n->cfg, "webhook.inProcessEvents", 0, NULL) != 0;
    const bool in_process = listed || wkim_config_int(n->cfg, "webhook.inProcess");
    uint32_t *focus = n->hook->focus;

    if (in_process && !n->hook_queue)
        return wk_fail(err, WKIM_ECONFIG,
                       "webhook.inProcess%s (hook callbacks) needs a call of wkim_node_hooks",
                       listed ? "Events" : "");
    if (in_process && hook_filled(n, key) && !(listed && n->hook->service_queue))
        return wk_fail(err, WKIM_ECONFIG, "hook callbacks beside %s need %s", key,
                       listed ? "a service: a plain node sends no webhooks"
                              : "webhook.inProcessEvents instead of webhook.inProcess");
    if (in_process)
        focus[TO_PROGRAM] =
            hook_focus_of(n, listed ? "webhook.inProcessEvents" : "webhook.focusEvents");
    if (hook_filled(n, key) && (n->hook_queue || n->hook->service_queue))
        focus[TO_ADDRESS] = hook_focus_of(n, "webhook.focusEvents");
    else if (hook_filled(n, key))
        wk_log(&n->log, WK_LOG_ERROR, "node", "webhook_not_sent",
               "reason=\"%s is set, but nobody carries the requests (wkim_node_hooks)\"", key);
    o->pending = focus[TO_ADDRESS] | focus[TO_PROGRAM];
    if (o->pending & 1u << IM_PENDING_UNREAD && wkim_config_int(n->cfg, "conversation.on"))
        o->unread_after_ms = (uint64_t)wkim_config_int(n->cfg, "webhook.unreadAfter");
    o->any_device_counts =
        in_process && !n->set.token_auth && !hook_wants(n, TO_ADDRESS, WK_WEBHOOK_OFFLINE);
    o->lists_sender = wk_compat(n->cfg, WK_COMPAT_ANY_DEVICE_ONLINE);
    o->any_device_counts |= o->lists_sender;
    o->only_masters_count = wk_preset(n->cfg, WK_PRESET_WUKONGIM2);
    o->connected_is_online = o->only_masters_count || o->lists_sender;
    return WKIM_OK;
}

bool wk_node_has_push_queue(const struct wkim_node *n)
{
    return n->hook && n->hook->push_queue;
}

int wk_node_hook_setup(struct wkim_node *n, struct im_options *o, struct wkim_error *err)
{
    int rc = hook_allocate(n) ? hook_setup_events(n, o, err)
                              : wk_fail(err, WKIM_ENOMEM, "webhook: out of memory");

    if (rc == WKIM_OK)
        rc = hook_setup_push(n, o, err);
    n->webhooks.own = o->pending;
    o->pending_elsewhere = &n->webhooks.for_others;
    if (rc != WKIM_OK || !o->pending)
        return rc;
    o->on_lead = hook_on_lead;
    o->on_close = hook_on_close;
    o->on_pending = hook_on_pending;
    o->on_message_row = hook_on_message_row;
    o->on_offline_row = hook_on_offline_row;
    o->on_offline = o->pending & 1u << IM_PENDING_OFFLINE ? hook_on_offline : NULL;
    return WKIM_OK;
}

static uint64_t hook_number(const struct wkim_node *n, const char *key)
{
    int64_t v = wkim_config_int(n->cfg, key);
    return v > 0 ? (uint64_t)v : 0;
}

static struct wk_webhook_options hook_options(struct wk_node_hook_machine *h)
{
    struct wkim_node *n = h->node;
    const struct wk_quota *quota = &n->set.quotas[h->cls];
    const uint64_t workers =
        hook_number(n, "webhook.workers") / (quota->low_priority ? n->n_shards : 1);
    uint64_t per_push = hook_number(n, "webhook.msgNotifyEventCountPerPush");
    uint64_t queue = hook_number(n, "webhook.queueMaxBytes");
    const uint64_t rows = queue / WK_WEBHOOK_ROW_BYTES / n->n_shards;

    return (struct wk_webhook_options){
        .ops = { .read = wk_node_hook_rows_read,
                 .send = hook_send,
                 .remove = wk_node_hook_rows_remove,
                 .given_up = hook_given_up,
                 .receivers = h->push ? wk_node_push_select : hook_receivers,
                 .wake = hook_wake },
        .user = h,
        .log = &n->log,
        .n_slots = wk_cluster_slot_count(n->cluster),
        .node_id = n->set.node_id,
        .notify_wait_ms = hook_number(n, "webhook.msgNotifyEventPushInterval"),
        .notify_max = per_push ? (uint32_t)per_push : 20,
        .tries_max = (uint32_t)hook_number(n, "webhook.msgNotifyEventRetryMaxCount"),
        .age_max_ms = hook_number(n, "webhook.maxAge"),
        .clock = n->clock,
        .pair_ids = wk_compat(n->cfg, WK_COMPAT_PAIR_CHANNEL_IDS),
        .compress_above = (uint32_t)hook_number(n, "channel.subscriberCompressOfCount"),
        .push = h->push,
        .uids_max = h->push ? WK_WEBHOOK_DEVICES_MAX
                            : (uint32_t)hook_number(n, "webhook.offlineUidBatchSize"),
        .in_flight_max = workers ? (uint32_t)workers : 1,
        .rows_max = wk_quota_share(rows, quota->webhook_row_share) + 1,
        .offline_bytes_max =
            wk_quota_share(wk_shares_of(wk_host_limits()).bytes[WK_FOR_WEBHOOK_LISTS] / n->n_shards,
                           quota->webhook_memory_share),
        .accepted = (h - (size_t)h->cls * n->n_shards)->accepted,
        .agent = hook_filled(n, "agent.webhook.httpAddr"),
    };
}

static int hook_add_machine(struct wkim_node *n, int to)
{
    const uint32_t i = n->hook->n_machines;
    struct wk_node_hook_machine *h = &n->hook->machines[i];

    h->node = n;
    h->shard = &n->shards[i % n->n_shards];
    h->cls = (enum wk_class)(i / n->n_shards % n->hook->n_classes);
    h->receiver = to;
    h->push = to == TO_PUSH;
    h->queue = h->push ? n->hook->push_queue : n->hook_queue;
    if (to == TO_ADDRESS && n->hook->service_queue)
        h->queue = n->hook->service_queue;
    if (to == TO_PROGRAM && n->hook->focus[TO_ADDRESS]) {
        h->twin = h - n->hook->first[to];
        h->twin->twin = h;
        h->shared = h->twin->shared = n->hook->focus[TO_ADDRESS] & n->hook->focus[to];
    }
    if (wk_node_push_init(h) != WKIM_OK)
        return WKIM_EIO;
    h->timer.fire = hook_on_timer;
    h->held_timer.fire = hook_on_held_timer;
    const struct wk_webhook_options o = hook_options(h);
    if (wk_node_hook_rows_init(h, o.n_slots) == WKIM_OK && wk_webhook_new(&h->hook, &o) == WKIM_OK)
        return WKIM_OK;
    wk_node_hook_rows_fini(h);
    return WKIM_ENOMEM;
}

int wk_node_hook_start(struct wkim_node *n, struct wkim_error *err)
{
    struct wk_node_hooks *all = n->hook;
    uint32_t wanted = 0;

    all->n_classes = im_uid_classes(n->im);
    const uint32_t each = all->n_classes * n->n_shards;
    for (int to = 0; to < RECEIVERS; to++) {
        all->first[to] = wanted;
        wanted += all->focus[to] ? each : 0;
    }
    all->machines = wanted ? wk_calloc(wanted, sizeof(*all->machines)) : NULL;
    for (int to = 0; to < RECEIVERS; to++) {
        for (uint32_t i = 0; all->focus[to] && i < each; i++, all->n_machines++) {
            if (!all->machines || hook_add_machine(n, to) != WKIM_OK)
                return wk_fail(err, WKIM_ENOMEM, "webhook: out of memory");
        }
    }
    return WKIM_OK;
}

static void hook_drain(struct wk_shard *s, struct wk_post *p)
{
    struct wk_node_hook_machine *h = WK_CONTAINER(p, struct wk_node_hook_machine, drain);

    h->draining = true;
    wk_webhook_drain(h->hook, s->now_ms);
    wk_node_hook_rows_flush(h);
    wk_node_hook_settle(h);
}

void wk_node_hook_drain(struct wkim_node *n)
{
    for (uint32_t i = 0; i < hook_machines(n); i++) {
        struct wk_node_hook_machine *h = &n->hook->machines[i];
        atomic_store(&h->idle, false);
        h->drain.run = hook_drain;
        wk_shard_post(h->shard, &h->drain);
    }
}

int wk_node_hook_idle(const struct wkim_node *n)
{
    for (uint32_t i = 0; i < hook_machines(n); i++) {
        if (!atomic_load(&n->hook->machines[i].idle))
            return 0;
    }
    return 1;
}

/* Lists of messages that are not stored end with the node. */
static void hook_say_lost(const struct wkim_node *n)
{
    uint64_t lost = 0;

    for (uint32_t i = 0; i < hook_machines(n); i++)
        lost += wk_webhook_counts(n->hook->machines[i].hook, WK_WEBHOOK_OFFLINE)->unsaved;
    if (lost)
        wk_log(&n->log, WK_LOG_WARN, "node", "webhook_lost_at_stop", "event=msg.offline items=%llu",
               (unsigned long long)lost);
}

void wk_node_hook_free(struct wkim_node *n)
{
    hook_say_lost(n);
    for (uint32_t i = 0; i < hook_machines(n); i++) {
        struct wk_node_hook_machine *h = &n->hook->machines[i];
        wk_timer_disarm(&h->shard->timers, &h->timer);
        wk_timer_disarm(&h->shard->timers, &h->held_timer);
        hook_take_held(h, wk_webhook_request_unref);
        wk_node_push_fini(h);
        wk_webhook_free(h->hook);
        wk_node_hook_rows_fini(h);
    }
    if (n->hook) {
        wk_free(n->hook->machines);
        wk_queue_unref(n->hook->push_queue);
        wk_queue_unref(n->hook->service_queue);
    }
    wk_free(n->hook);
    n->hook = NULL;
    wk_queue_unref(n->hook_queue);
    n->hook_queue = NULL;
}

/* ---- metrics --------------------------------------------------------------------------------- */

struct totals {
    struct wk_webhook_counts c[WK_WEBHOOK_EVENTS];
    struct wk_histogram duration[WK_WEBHOOK_EVENTS];
    uint64_t lag_ms;
};

static uint64_t hook_look(const _Atomic uint64_t *v)
{
    return atomic_load_explicit(v, memory_order_relaxed);
}

static void hook_raise_lag(struct totals *t, uint64_t since_ms, uint64_t now_ms)
{
    if (since_ms && now_ms > since_ms + t->lag_ms)
        t->lag_ms = now_ms - since_ms;
}

/* An event's time survives a restart; its request's time survives a clock that is set back. */
static void hook_add_up(const struct wkim_node *n, struct totals *t)
{
    const uint64_t now_ms = wk_node_now_ms(n), wall_ms = wk_clock_wall_ms(n->clock);

    for (int e = 0; e < WK_WEBHOOK_EVENTS; e++) {
        for (uint32_t i = 0; i < hook_machines(n); i++) {
            const struct wk_webhook_counts *c = wk_webhook_counts(n->hook->machines[i].hook, e);
            t->c[e].ok += hook_look(&c->ok);
            t->c[e].failed += hook_look(&c->failed);
            t->c[e].retry_dropped += hook_look(&c->retry_dropped);
            t->c[e].overflow_dropped += hook_look(&c->overflow_dropped);
            t->c[e].waiting += hook_look(&c->waiting);
            wk_metric_sum(&t->duration[e], &c->duration, sizeof(c->duration));
            hook_raise_lag(t, hook_look(&c->oldest_ms), now_ms);
            hook_raise_lag(t, hook_look(&c->event_ms), wall_ms);
        }
    }
}

static void hook_head(struct wk_buf *b, const char *name, const char *type, const char *help)
{
    wk_buf_printf(b, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

static void hook_row(struct wk_buf *b, const char *name, int event, const char *label,
                     const char *value, uint64_t v)
{
    wk_buf_printf(b, "%s{event=\"%s\"", name, wk_webhook_event_name(event));
    if (label)
        wk_buf_printf(b, ",%s=\"%s\"", label, value);
    wk_buf_printf(b, "} %llu\n", (unsigned long long)v);
}

static const char *hook_event_label(unsigned i, uint64_t value, char *room, size_t n)
{
    (void)value;
    (void)snprintf(room, n, "event=\"%s\"", wk_webhook_event_name((int)i));
    return room;
}

static const struct wk_metric duration_family = {
    .name = "wkim_webhook_duration_seconds",
    .help = "time webhook requests took, failed ones too",
    .off = offsetof(struct totals, duration),
    .labels = hook_event_label,
    .values = WK_WEBHOOK_EVENTS,
    .kind = WK_HISTOGRAM,
    .bounds = WK_BOUNDS_SECONDS,
};

void wk_node_hook_metrics(const struct wkim_node *n, struct wk_buf *b)
{
    struct totals t = {0};

    hook_add_up(n, &t);
    hook_head(b, "wkim_webhook_queue_depth", "gauge",
              "messages, lists or entries not yet delivered to the webhook");
    for (int e = 0; e < WK_WEBHOOK_EVENTS; e++)
        hook_row(b, "wkim_webhook_queue_depth", e, NULL, NULL, t.c[e].waiting);
    hook_head(b, "wkim_webhook_requests_total", "counter", "webhook requests by result");
    for (int e = 0; e < WK_WEBHOOK_EVENTS; e++) {
        hook_row(b, "wkim_webhook_requests_total", e, "result", "ok", t.c[e].ok);
        hook_row(b, "wkim_webhook_requests_total", e, "result", "error", t.c[e].failed);
    }
    hook_head(b, "wkim_webhook_dropped_total", "counter",
              "messages, lists or entries given up, by reason");
    for (int e = 0; e < WK_WEBHOOK_EVENTS; e++) {
        hook_row(b, "wkim_webhook_dropped_total", e, "reason", "attempts", t.c[e].retry_dropped);
        hook_row(b, "wkim_webhook_dropped_total", e, "reason", "queue_full",
                 t.c[e].overflow_dropped);
    }
    wk_metric_put(b, &duration_family, &t);
    hook_head(b, "wkim_webhook_oldest_seconds", "gauge",
              "age of the oldest webhook event not yet delivered");
    wk_buf_printf(b, "wkim_webhook_oldest_seconds %llu\n", (unsigned long long)(t.lag_ms / 1000));
}
