#include "im/deliver/live.h"
#include "im/actor.h"
#include "im/channel/channel.h"
#include "im/deliver/internal.h"
#include "im/deliver/pace.h"

#define COPY_BYTES 1024 /* a copy counts once more for so many bytes */

struct lease {
    uint64_t until_ms;
    uint32_t shard, viewers;
    uint16_t node;
};

struct live {
    struct wk_map_entry entry; /* im_slot.live */
    struct im_slot *is;
    struct wk_timer tick;
    struct wk_buf leases; /* (struct lease)* */
    struct wk_bucket budgets[IM_LIVE_TRAFFICS];
    uint64_t version; /* that the nodes were told */
    uint8_t id[];
};

static struct live *live_find(const struct im_slot *is, wkim_slice id)
{
    struct wk_map_entry *e = wk_map_get(&is->live, id);

    return e ? WK_CONTAINER(e, struct live, entry) : NULL;
}

/* NULL behind the last one. */
static struct lease *live_lease(const struct live *l, size_t i)
{
    return l && i < l->leases.n / sizeof(struct lease) ? (struct lease *)l->leases.p + i : NULL;
}

/* Adds up the viewers by node, and returns those of the node with the most. */
static uint32_t live_count(const struct live *l, uint32_t viewers[WK_NODES_MAX])
{
    uint32_t most = 0;

    for (size_t i = 0; live_lease(l, i); i++) {
        const uint32_t n = viewers[live_lease(l, i)->node] += live_lease(l, i)->viewers;
        most = n > most ? n : most;
    }
    return most;
}

uint64_t im_live_viewers(const struct im_slot *is, wkim_slice channel_id)
{
    const struct live *l = live_find(is, channel_id);
    uint64_t n = 0;

    for (size_t i = 0; live_lease(l, i); i++)
        n += live_lease(l, i)->viewers;
    return n;
}

bool im_live_has_budget(const struct im_slot *is, wkim_slice channel_id, enum im_live_traffic of)
{
    const struct live *l = live_find(is, channel_id);

    return !l || !wk_bucket_overdrawn(&l->budgets[of], wk_slot_shard(is->slot)->now_us);
}

static uint64_t live_cost_us(const struct im_slot *is, const struct live *l, uint64_t copies_each)
{
    return wk_bucket_cost(live_count(l, (uint32_t[WK_NODES_MAX]){ 0 }) * copies_each,
                          is->im->opt.clients.live_copies_per_s);
}

bool im_live_is_too_long(const struct im_slot *is, wkim_slice channel_id, size_t bytes)
{
    return bytes >= COPY_BYTES &&
           live_cost_us(is, live_find(is, channel_id), bytes / COPY_BYTES) > WK_BURST_US;
}

void im_live_charge(struct im_slot *is, wkim_slice channel_id, enum im_live_traffic of,
                    size_t bytes)
{
    struct live *l = live_find(is, channel_id);

    if (l)
        wk_bucket_charge(&l->budgets[of], wk_slot_shard(is->slot)->now_us,
                         live_cost_us(is, l, 1 + bytes / COPY_BYTES));
}

bool im_live_admit_event(struct im_slot *is, wkim_slice channel_id, size_t bytes)
{
    const bool admitted = im_live_has_budget(is, channel_id, IM_LIVE_EVENTS);

    if (admitted)
        im_live_charge(is, channel_id, IM_LIVE_EVENTS, bytes);
    else
        wk_count(&is->count->live_skipped, 1);
    return admitted;
}

/* A new leader does not know the viewers yet, so it sends to every node.  Without `delivers`, the
 * copy only carries the version. */
static void live_spread(struct im_slot *is, wkim_slice channel_id, struct im_live_copy copy,
                        bool delivers)
{
    const struct wk_cluster *cluster = wk_slot_cluster(is->slot);
    const struct wk_shard *s = wk_slot_shard(is->slot);
    const bool to_all = s->now_ms < is->led_ms + IM_LIVE_RENEW_MS;
    uint32_t viewers[WK_NODES_MAX] = { 0 };

    (void)live_count(live_find(is, channel_id), viewers);
    for (uint16_t node = 0; node < WK_NODES_MAX; node++) {
        const bool here = node == is->im->opt.node_id;
        struct wk_buf in = WK_BUF_INIT;

        if (!viewers[node] &&
            !(to_all && (here || (!is->im->alone && wk_cluster_member_link(cluster, node)))))
            continue;
        copy.viewers = !delivers ? 0 : viewers[node] + (to_all ? IM_LONG_MEMBERS + 1 : 0);
        if (!here && delivers && wk_cluster_is_crowded(cluster, s, node)) {
            wk_count(&is->count->live_skipped, 1);
            continue;
        }
        im_live_copy_encode(&in, &copy);
        (void)im_ask_node(is, node, IM_LIVE_COPY, &in, NULL, wk_call_free);
    }
}

void im_live_send(struct im_slot *is, const struct im_channel *ch, const struct im_parcel *p)
{
    const struct im_live_copy copy = { .id = p->id,
                                       .version = im_live_version(ch),
                                       .event = p->is_event,
                                       .bytes = wk_blob_slice(p->blob) };

    live_spread(is, im_channel_id(ch), copy, true);
}

/* A node renews its lease when it gets another version than that of its last renewal. */
static void live_send_version(struct im_slot *is, wkim_slice channel_id, uint64_t version)
{
    const struct im_event_push empty = { .channel_type = WKIM_CHANNEL_LIVE,
                                         .stored_id = channel_id };
    struct wk_buf event = WK_BUF_INIT;

    im_event_push_encode(&event, &empty);
    const struct im_live_copy copy = { .version = version,
                                       .event = true,
                                       .bytes = wk_buf_slice(&event) };
    live_spread(is, channel_id, copy, false);
    wk_buf_fini(&event);
}

/* No channel ever has this version.  The renewal brings the real one, so nobody is judged again. */
void im_live_announce(struct im_slot *is, const struct wk_channel_key *key)
{
    if (key->type == WKIM_CHANNEL_LIVE && live_find(is, key->id))
        live_send_version(is, key->id, UINT64_MAX);
}

/* Live channels may take half of the memory for deliveries, so that groups go on. */
enum wk_call_result im_live_copy_handle(struct im *im, struct wk_call *c)
{
    struct im_parcel *p = NULL;
    struct im_live_copy copy;

    c->code = im_live_copy_decode(&copy, wk_blob_slice(c->in));
    if (c->code == WKIM_OK)
        c->code = im_parcel_from_bytes(&p, copy.bytes, copy.event);
    if (c->code != WKIM_OK)
        return WK_CALL_DONE;
    p->is_live = true;
    p->id = copy.id;
    p->live = (struct im_parcel_live){ copy.version, wk_clock_now_us(im->opt.clock), copy.viewers };
    if (copy.viewers && im->backlog_bytes > im_pace_bytes_max(im) / 2)
        wk_count(
            &im->shards[wk_cluster_shard_of(im->opt.cluster, c->slot)->index].count.live_skipped,
            1);
    else
        im_walk(im, p, NULL);
    im_parcel_unref(p);
    return WK_CALL_DONE;
}

static void live_free(struct live *l)
{
    wk_timer_disarm(&wk_slot_shard(l->is->slot)->timers, &l->tick);
    wk_map_remove(&l->is->live, &l->entry);
    wk_buf_fini(&l->leases);
    wk_free(l);
}

static void live_tick(struct wk_timer *t)
{
    struct live *l = WK_CONTAINER(t, struct live, tick);
    const struct im_channel *ch =
        im_channel_peek(l->is, &(struct wk_channel_key){ WKIM_CHANNEL_LIVE, l->entry.key });
    struct wk_shard *s = wk_slot_shard(l->is->slot);
    size_t kept = 0;

    for (size_t i = 0; live_lease(l, i); i++) {
        if (live_lease(l, i)->viewers && s->now_ms < live_lease(l, i)->until_ms)
            *live_lease(l, kept++) = *live_lease(l, i);
    }
    l->leases.n = kept * sizeof(struct lease);
    if (!kept || wk_timer_arm(&s->timers, t, s->now_ms + IM_LIVE_TICK_MS) != WKIM_OK) {
        live_free(l);
    } else if (ch && l->version != im_live_version(ch)) {
        l->version = im_live_version(ch);
        live_send_version(l->is, l->entry.key, l->version);
    }
}

int im_live_lease(struct im_slot *is, const struct im_channel *ch, const struct im_live_renew *r)
{
    struct wk_shard *s = wk_slot_shard(is->slot);
    const struct lease lease = { s->now_ms + IM_LIVE_LEASE_MS, r->shard, r->viewers, r->node };
    struct live *l = live_find(is, r->key.id);

    for (size_t i = 0; live_lease(l, i); i++) {
        if (live_lease(l, i)->node == r->node && live_lease(l, i)->shard == r->shard) {
            *live_lease(l, i) = lease;
            return WKIM_OK;
        }
    }
    if (!r->viewers)
        return WKIM_OK;
    if (!l && (l = wk_malloc(sizeof(*l) + r->key.id.n))) {
        *l = (struct live){ .is = is, .tick.fire = live_tick, .version = im_live_version(ch) };
        memcpy(l->id, r->key.id.p, r->key.id.n);
        if (wk_timer_arm(&s->timers, &l->tick, s->now_ms + IM_LIVE_TICK_MS) != WKIM_OK ||
            wk_map_put(&is->live, &l->entry, wk_slice(l->id, r->key.id.n)) != WKIM_OK) {
            wk_timer_disarm(&s->timers, &l->tick);
            wk_free(l);
            return WKIM_ENOMEM;
        }
    }
    if (!l || wk_buf_reserve(&l->leases, sizeof(lease)) != WKIM_OK)
        return WKIM_ENOMEM;
    wk_buf_bytes(&l->leases, &lease, sizeof(lease));
    return WKIM_OK;
}

void im_live_unlead(struct im_slot *is)
{
    for (struct wk_map_entry *e; (e = wk_map_next(&is->live, NULL));)
        live_free(WK_CONTAINER(e, struct live, entry));
}
