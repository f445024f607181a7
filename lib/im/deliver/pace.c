/* A channel with heavy parcels has a budget: the work that it can deliver in TARGET_MS, as measured
 * by its last delivery.  While its backlog fills the budget, further SENDs wait in front of the
 * log, in order.  So a refused SEND was never stored, and an acknowledged one arrives soon.
 *
 * Other shards and nodes only count down in the parcel, and a timer collects the results. */
#include "im/deliver/pace.h"
#include "im/deliver/internal.h"
#include "im/refusal.h"

#define TARGET_MS 2000
#define WAIT_MS 5000 /* then a SEND is refused */
#define LOOK_MS 10
#define SHORT_BYTES 384 /* a short message with its ids */
/* The budget before anything is measured, in copies of short messages, for all busy channels. */
#define BURST_COPIES 500000
#define BATCH_MIN 8  /* short messages always fit: a write costs as much as several copies */
#define GROWTH_MAX 4 /* the budget is at most so many times a backlog that was measured */
/* After a link is lost, other nodes may hold their answers for so long (away.c). */
#define FAILOVER_MS 6000
/* Per node.  Waiting calls take room on the links that other channels need, too. */
#define WAITING_BYTES_MAX (16u << 20)
#define CALL_BYTES 256

/* A message or an event in one of the lists of a backlog. */
struct item {
    struct wk_list link;
    struct wk_call *call;     /* while it is waiting or released */
    struct wk_blob *request;  /* while it is proposed; counted */
    struct im_parcel *parcel; /* while it is delivered; counted */
    int64_t message_id;
    uint64_t work;
    uint64_t ahead; /* the work in delivery when it went out, with its own */
    uint64_t since_ms;
};

struct backlog {
    struct wk_map_entry entry; /* pace.channels */
    struct wk_list link;       /* pace.all */
    struct pace *pace;
    struct im_slot *is; /* NULL: the leadership has ended, and it is not in the map */
    /* The stages of an item.  A released call is being handled, and may wait for a data source. */
    struct wk_list waiting, released, proposed, delivering;
    uint64_t work;                        /* of all stages but the first */
    uint64_t delivering_work, event_work; /* parts of it */
    uint64_t receivers;
    uint64_t measured_work, measured_ms; /* of the last delivery; 0: there was none */
    uint64_t used_ms;
    uint64_t key;
};

/* Of a shard. */
struct pace {
    struct im_paces *node;
    struct wk_shard *shard;
    struct wk_map channels;
    struct wk_list all;
    struct wk_timer look;
    uint64_t look_ms;
    uint32_t released;
    struct im_pace_counts count;
};

struct im_paces {
    struct im *im;
    im_pace_handler handle;
    uint64_t seed;
    _Atomic uint32_t busy; /* backlogs with work */
    _Atomic uint64_t waiting_bytes;
    struct pace shards[];
};

static struct pace *pace_of(const struct im_slot *is)
{
    return &is->im->paces->shards[wk_slot_shard(is->slot)->index];
}

static struct item *pace_first(const struct wk_list *list)
{
    return wk_list_empty(list) ? NULL : WK_CONTAINER(list->next, struct item, link);
}

static uint64_t pace_age_ms(const struct backlog *b, const struct item *it)
{
    return it ? b->pace->shard->now_ms - it->since_ms : 0;
}

/* False: there is no memory for the timer. */
static bool pace_look_within(struct pace *p, uint64_t ms)
{
    if (p->look.pos && p->look_ms <= p->shard->now_ms + ms)
        return true;
    p->look_ms = p->shard->now_ms + ms;
    return wk_timer_arm(&p->shard->timers, &p->look, p->look_ms) == WKIM_OK;
}

/* ---- backlogs -------------------------------------------------------------------------------- */

/* The slot and a seeded hash.  If two channels of a slot ever collide, they share a budget. */
static uint64_t pace_key(const struct im_slot *is, struct wk_channel_key channel)
{
    return wk_hash64(channel.id.p, channel.id.n, is->im->paces->seed + channel.type) << 16 |
           wk_slot_id(is->slot);
}

static struct backlog *pace_find(const struct im_slot *is, struct wk_channel_key channel)
{
    const struct wk_map *channels = &pace_of(is)->channels;

    if (!channels->count)
        return NULL;
    const uint64_t key = pace_key(is, channel);
    struct wk_map_entry *e = wk_map_get(channels, wk_slice(&key, sizeof(key)));
    return e ? WK_CONTAINER(e, struct backlog, entry) : NULL;
}

static struct backlog *pace_find_by_call(const struct im_slot *is, const struct wk_call *c)
{
    struct im_send_head head;
    struct wk_record r;
    wkim_channel_id id;

    if (im_send_read(&head, &r, &id, wk_blob_slice(c->in)) != WKIM_OK)
        return NULL;
    return pace_find(is, (struct wk_channel_key){ id.channel_type, id.base });
}

static struct wk_channel_key pace_channel_of(const struct im_parcel *p)
{
    return (struct wk_channel_key){ p->channel.channel_type, p->channel.base };
}

static struct backlog *pace_new_backlog(struct im_slot *is, struct wk_channel_key channel)
{
    struct pace *p = pace_of(is);
    struct backlog *b = wk_malloc(sizeof(*b));

    if (!b)
        return NULL;
    *b = (struct backlog){ .pace = p, .is = is, .key = pace_key(is, channel) };
    if (wk_map_put(&p->channels, &b->entry, wk_slice(&b->key, sizeof(b->key))) != WKIM_OK) {
        wk_free(b);
        return NULL;
    }
    wk_list_init(&b->waiting);
    wk_list_init(&b->released);
    wk_list_init(&b->proposed);
    wk_list_init(&b->delivering);
    wk_list_push(&p->all, &b->link);
    return b;
}

static void pace_free_backlog(struct backlog *b)
{
    if (b->is)
        wk_map_remove(&b->pace->channels, &b->entry);
    wk_list_remove(&b->link);
    wk_free(b);
}

static uint64_t pace_budget(const struct backlog *b)
{
    const uint64_t copy = im_walk_copy_work(SHORT_BYTES), least = BATCH_MIN * b->receivers * copy;
    const uint32_t busy = atomic_load_explicit(&b->pace->node->busy, memory_order_relaxed);
    const uint64_t burst = BURST_COPIES * copy / (busy ? busy : 1);
    uint64_t budget = b->measured_ms > TARGET_MS / GROWTH_MAX
                          ? b->measured_work * TARGET_MS / b->measured_ms
                          : b->measured_work * GROWTH_MAX;

    /* The burst holds until a measurement shows that it would take too long. */
    if (budget < burst && b->measured_ms < TARGET_MS / 2)
        budget = burst;
    return budget > least ? budget : least;
}

uint64_t im_pace_bytes_max(const struct im *im)
{
    return im->opt.fanout_bytes_max ? im->opt.fanout_bytes_max : im->shares.bytes[WK_FOR_FANOUT];
}

/* The message is heavy, and heavy ones have used up the node's memory for deliveries. */
static bool pace_is_full(const struct im *im, uint64_t receivers, size_t bytes, uint32_t share)
{
    return im_walk_is_heavy(receivers, bytes) &&
           atomic_load_explicit(&im->backlog_bytes, memory_order_relaxed) >
               wk_quota_share(im_pace_bytes_max(im), share);
}

static bool pace_has_room(const struct backlog *b)
{
    return b->work < pace_budget(b);
}

/* ---- items ----------------------------------------------------------------------------------- */

/* NULL: no memory.  b may be NULL for the same reason. */
static struct item *pace_new_item(struct backlog *b, uint64_t receivers, size_t bytes)
{
    struct item *it = b && pace_look_within(b->pace, LOOK_MS) ? wk_calloc(1, sizeof(*it)) : NULL;

    if (!it)
        return NULL;
    b->receivers = receivers ? receivers : 1;
    it->work = b->receivers * im_walk_copy_work(bytes);
    it->since_ms = b->used_ms = b->pace->shard->now_ms;
    return it;
}

static void pace_add(struct backlog *b, struct wk_list *stage, struct item *it)
{
    if (!b->work)
        b->pace->node->busy++;
    b->work += it->work;
    b->pace->released += it->call != NULL;
    if (it->parcel) {
        b->delivering_work += it->work;
        b->event_work += it->parcel->is_event ? it->work : 0;
        wk_count(&b->pace->count.backlog, 1);
    }
    wk_list_push(stage, &it->link);
}

static void pace_remove(struct backlog *b, struct item *it)
{
    b->work -= it->work;
    if (!b->work)
        b->pace->node->busy--;
    b->pace->released -= it->call != NULL;
    if (it->parcel) {
        b->delivering_work -= it->work;
        b->event_work -= it->parcel->is_event ? it->work : 0;
        wk_count(&b->pace->count.backlog, (uint64_t)-1);
    }
    b->used_ms = b->pace->shard->now_ms;
    wk_list_remove(&it->link);
    wk_blob_unref(it->request);
    im_parcel_unref(it->parcel);
    wk_free(it);
}

/* The item of a released call or of a proposed request: nearly always the first. */
static struct item *pace_find_item(const struct wk_list *stage, const struct wk_call *call,
                                   const struct wk_blob *request)
{
    for (struct wk_list *n = stage->next; n != stage; n = n->next) {
        struct item *it = WK_CONTAINER(n, struct item, link);
        if (it->call == call && it->request == request)
            return it;
    }
    return NULL;
}

static void pace_end_proposal(struct backlog *b, const struct wk_blob *request)
{
    struct item *it = b ? pace_find_item(&b->proposed, NULL, request) : NULL;

    if (it)
        pace_remove(b, it);
}

static bool pace_in_failover(const struct pace *p)
{
    const struct im *im = p->node->im;

    for (uint16_t node = 0; !im->alone && node < WK_NODES_MAX; node++) {
        const uint64_t lost_ms = wk_cluster_link_lost_ms(im->opt.cluster, node);
        if (lost_ms && p->shard->wall_ms - lost_ms < FAILOVER_MS)
            return true;
    }
    return false;
}

/* When the parcel should be delivered, at the rate that was last measured. */
static uint64_t pace_expected_ms(const struct backlog *b, const struct item *it)
{
    const uint64_t ms =
        b->measured_work ? it->ahead * b->measured_ms / b->measured_work : TARGET_MS;

    return ms < TARGET_MS ? ms : TARGET_MS;
}

/* During a failover a missing answer says nothing about the load. */
static void pace_collect(struct backlog *b, bool failover)
{
    struct wk_list *n, *next;

    WK_LIST_EACH(n, next, &b->delivering)
    {
        struct item *it = WK_CONTAINER(n, struct item, link);
        if (!atomic_load_explicit(&it->parcel->undelivered, memory_order_relaxed)) {
            b->measured_work = it->ahead;
            b->measured_ms = pace_age_ms(b, it);
        } else if (!failover || pace_age_ms(b, it) < pace_expected_ms(b, it)) {
            break;
        }
        pace_remove(b, it);
    }
    /* Nobody tells of a proposal that failed.  One that is only late counts again when it commits.
     */
    WK_LIST_EACH(n, next, &b->proposed)
    {
        struct item *it = WK_CONTAINER(n, struct item, link);
        if (pace_age_ms(b, it) < TARGET_MS)
            break;
        pace_remove(b, it);
    }
}

/* ---- SENDs ----------------------------------------------------------------------------------- */

static enum im_pace_verdict pace_wait(struct backlog *b, const struct im_pace_send *send)
{
    struct pace *p = b->pace;
    const bool fits =
        wk_list_empty(&b->waiting) || /* whatever waits in other channels */
        p->node->waiting_bytes < wk_quota_share(WAITING_BYTES_MAX, send->quota->fanout_share);
    struct item *it = fits ? pace_new_item(b, send->receivers, send->call->in->n) : NULL;

    if (!it) {
        wk_count(&p->count.refused, 1);
        return IM_PACE_FULL;
    }
    it->call = send->call;
    it->message_id = send->message_id;
    wk_list_push(&b->waiting, &it->link);
    p->node->waiting_bytes += it->call->in->n + CALL_BYTES;
    wk_count(&p->count.waiting, 1);
    wk_count(&p->count.delayed, 1);
    return IM_PACE_WAITS;
}

static struct item *pace_take_waiting(struct backlog *b)
{
    struct item *it = WK_CONTAINER(wk_list_pop(&b->waiting), struct item, link);

    b->pace->node->waiting_bytes -= it->call->in->n + CALL_BYTES;
    wk_count(&b->pace->count.waiting, (uint64_t)-1);
    return it;
}

enum im_pace_verdict im_pace_check(struct im_slot *is, const struct im_pace_send *send)
{
    struct backlog *b = pace_find(is, send->channel);

    if (pace_is_full(is->im, send->receivers, send->call->in->n, send->quota->fanout_share)) {
        wk_count(&pace_of(is)->count.refused, 1);
        return IM_PACE_FULL;
    }
    if (b)
        pace_collect(b, false);
    if (!b || pace_find_item(&b->released, send->call, NULL) ||
        (wk_list_empty(&b->waiting) && wk_list_empty(&b->released) && pace_has_room(b)))
        return IM_PACE_GOES;
    return pace_wait(b, send);
}

void im_pace_propose(struct im_slot *is, const struct im_pace_send *send)
{
    struct wk_blob *request = send->call->in;

    if (!im_walk_is_heavy(send->receivers, request->n))
        return;
    struct backlog *b = pace_find(is, send->channel);
    if (!b)
        b = pace_new_backlog(is, send->channel);
    struct item *it = pace_new_item(b, send->receivers, request->n);
    if (!it)
        return;
    it->request = wk_blob_ref(request);
    pace_add(b, &b->proposed, it);
}

void im_pace_decided(struct im_slot *is, const struct wk_call *c)
{
    struct backlog *b = pace_of(is)->released && c->op == IM_SEND ? pace_find_by_call(is, c) : NULL;
    struct item *it = b ? pace_find_item(&b->released, c, NULL) : NULL;

    if (it)
        pace_remove(b, it);
}

void im_pace_cancel(struct im_slot *is, const struct wk_call *c)
{
    pace_end_proposal(pace_find_by_call(is, c), c->in);
}

static void pace_release_first(struct backlog *b)
{
    struct item *it = pace_take_waiting(b);
    struct wk_call *c = it->call;
    struct im_slot *is = b->is;

    pace_add(b, &b->released, it);
    const enum wk_call_result result = b->pace->node->handle(is, c);
    if (result == WK_CALL_DONE)
        wk_call_finish(c);
    else if (result == WK_CALL_PROPOSE)
        wk_slot_propose(is->slot, c);
}

static void pace_refuse_first(struct backlog *b)
{
    struct item *it = pace_take_waiting(b);
    struct wk_call *c = it->call;

    wk_count(&b->pace->count.refused, 1);
    im_refuse(c, IM_REFUSED_FANOUT_BEHIND);
    c->code = WKIM_EDENIED;
    c->number[0] = (uint64_t)it->message_id;
    c->number[1] = 0;
    wk_free(it);
    wk_call_finish(c);
}

/* A SEND from another node is refused before that node gives up and calls its result unknown. */
static uint64_t pace_wait_ms(const struct im *im)
{
    const uint64_t half = wk_cluster_request_ms(im->opt.cluster) / 2;

    return im->alone || half > WAIT_MS ? WAIT_MS : half;
}

/* ---- deliveries ------------------------------------------------------------------------------ */

void im_pace_deliver(struct im_slot *is, struct im_parcel *p)
{
    struct backlog *b = pace_find(is, pace_channel_of(p));

    pace_end_proposal(b, p->blob);
    if (p->quiet || !im_parcel_is_heavy(p))
        return;
    if (!b)
        b = pace_new_backlog(is, pace_channel_of(p));
    struct item *it = pace_new_item(b, p->members->n, p->blob->n);
    if (!it)
        return;
    p->paced = true;
    it->parcel = im_parcel_ref(p);
    pace_add(b, &b->delivering, it);
    it->ahead = b->delivering_work;
}

/* A burst of events passes.  Once the channel is behind, they get half of its budget. */
bool im_pace_drops_event(const struct im_slot *is, const struct im_parcel *p)
{
    const struct backlog *b = pace_find(is, pace_channel_of(p));

    if (pace_is_full(is->im, p->members->n, p->blob->n, 0))
        return true;
    if (!b)
        return false;
    const bool behind = pace_age_ms(b, pace_first(&b->delivering)) > TARGET_MS / 2;
    return b->event_work > (behind ? pace_budget(b) / 2 : pace_budget(b) * GROWTH_MAX);
}

static void pace_serve_waiting(struct backlog *b)
{
    while (!wk_list_empty(&b->waiting)) {
        if (pace_has_room(b))
            pace_release_first(b);
        else if (pace_age_ms(b, pace_first(&b->waiting)) >= pace_wait_ms(b->is->im))
            pace_refuse_first(b);
        else
            return;
    }
}

/* Only this frees backlogs: an answer can bring the next SEND, or end a leadership. */
static void pace_look(struct wk_timer *t)
{
    struct pace *p = WK_CONTAINER(t, struct pace, look);
    const bool failover = pace_in_failover(p);
    struct wk_list *n, *next;
    uint64_t lag_ms = 0;

    (void)pace_look_within(p, TARGET_MS); /* its place among the timers is still free */
    WK_LIST_EACH(n, next, &p->all)
    {
        struct backlog *b = WK_CONTAINER(n, struct backlog, link);
        pace_collect(b, failover);
        pace_serve_waiting(b);
        const uint64_t age_ms = pace_age_ms(b, pace_first(&b->delivering));
        lag_ms = age_ms > lag_ms ? age_ms : lag_ms;
        if (b->work)
            (void)pace_look_within(p, LOOK_MS);
        else if (p->shard->now_ms >= b->used_ms + TARGET_MS)
            pace_free_backlog(b);
    }
    wk_count(&p->count.lag_ms, lag_ms - p->count.lag_ms);
    if (wk_list_empty(&p->all))
        wk_timer_disarm(&p->shard->timers, &p->look);
}

/* ---- life ------------------------------------------------------------------------------------ */

static void pace_clear(struct backlog *b)
{
    struct wk_list *n;

    while ((n = wk_list_pop(&b->released)) || (n = wk_list_pop(&b->proposed)) ||
           (n = wk_list_pop(&b->delivering)))
        pace_remove(b, WK_CONTAINER(n, struct item, link));
}

void im_pace_unlead(struct im_slot *is)
{
    struct pace *p = pace_of(is);
    struct wk_list calls, *n;

    wk_list_init(&calls);
    for (n = p->all.next; n != &p->all; n = n->next) {
        struct backlog *b = WK_CONTAINER(n, struct backlog, link);
        if (b->is != is)
            continue;
        while (!wk_list_empty(&b->waiting)) {
            struct item *it = pace_take_waiting(b);
            wk_list_push(&calls, &it->call->link);
            wk_free(it);
        }
        pace_clear(b);
        wk_map_remove(&p->channels, &b->entry);
        b->is = NULL;
    }
    while ((n = wk_list_pop(&calls))) {
        struct wk_call *c = WK_CONTAINER(n, struct wk_call, link);
        c->code = WKIM_ENOTLEADER;
        c->confirmed = true; /* nothing was done, so the next leader may take it */
        wk_call_finish(c);
    }
}

int im_paces_new(struct im *im, uint64_t seed, im_pace_handler handle)
{
    im->paces = wk_calloc(1, sizeof(*im->paces) + im->opt.n_shards * sizeof(struct pace));
    if (!im->paces)
        return WKIM_ENOMEM;
    im->paces->im = im;
    im->paces->handle = handle;
    im->paces->seed = seed;
    for (uint32_t i = 0; i < im->opt.n_shards; i++) {
        struct pace *p = &im->paces->shards[i];
        p->node = im->paces;
        p->shard = &im->opt.shards[i];
        p->look.fire = pace_look;
        wk_map_init(&p->channels, seed);
        wk_list_init(&p->all);
    }
    return WKIM_OK;
}

void im_paces_free(struct im *im)
{
    for (uint32_t i = 0; im->paces && i < im->opt.n_shards; i++) {
        struct pace *p = &im->paces->shards[i];
        wk_timer_disarm(&p->shard->timers, &p->look);
        for (struct wk_list *n; (n = wk_list_pop(&p->all));)
            pace_free_backlog(WK_CONTAINER(n, struct backlog, link));
        wk_map_fini(&p->channels);
    }
    wk_free(im->paces);
}

struct im_pace_counts im_pace_counts(const struct im *im)
{
    struct im_pace_counts sum = { 0 };
    uint64_t lag_ms = 0;

    for (uint32_t i = 0; i < im->opt.n_shards; i++) {
        sum.lag_ms = 0;
        wk_metric_sum(&sum, &im->paces->shards[i].count, sizeof(sum));
        lag_ms = sum.lag_ms > lag_ms ? sum.lag_ms : lag_ms;
    }
    sum.lag_ms = lag_ms;
    return sum;
}
