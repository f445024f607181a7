#include "node/send/send_rules.h"

#include "base/hash.h"
#include "base/level.h"
#include "im/client.h"
#include "node/admit.h"
#include "proto/thread_id.h"
#include "proto/topic.h"

#define WAIT_US 1000000 /* senders may overdraw their bucket so far, and then wait for it */

/* DUP says that a SEND comes from a queue, and so proves nothing about what its user has seen
 * since. Unlike a bit of the setting, no release stores it or passes it on to receivers. */
uint8_t wk_send_read_flag(uint8_t flags, wkim_slice topic)
{
    const bool has_unread = !(flags & (WKIM_FLAG_NO_PERSIST | WKIM_FLAG_SYNC_ONCE));
    const bool keeps = flags & (WKIM_FLAG_KEEP_UNREAD | WKIM_FLAG_DUP) || wk_topic_root(topic);

    return has_unread && keeps ? WKIM_FLAG_KEEP_UNREAD : 0;
}

static enum im_refusal rules_of_thread(const struct wkim_node *n, const struct wk_record *r)
{
    struct wk_thread_id thread;

    if (!wk_thread_id_read(&thread, r->channel_type, r->channel_id))
        return IM_PERMITTED;
    if (wkim_node_level(n) < WK_LEVEL_10)
        return IM_REFUSED_THREAD_LEVEL;
    if (wk_thread_is_of_others(&thread, r->from_uid))
        return IM_REFUSED_THREAD_ID;
    return r->flags & WKIM_FLAG_SYNC_ONCE ? IM_REFUSED_THREAD_COMMAND : IM_PERMITTED;
}

enum im_refusal wk_send_rules(const struct wk_node_shard *ns, const struct wk_record *r)
{
    struct im *im = ns->node->im;
    const bool is_pair =
        ns->node->set.version3 && wk_names_agent_pair(r->channel_type, r->channel_id);

    if ((!is_pair && wkim_channel_name_check(r->channel_id) != WKIM_ID_FINE) ||
        !wk_name_is_unambiguous(r->channel_id))
        return IM_REFUSED_CHANNEL_NAME;
    if (r->payload.n > ns->node->set.payload_max)
        return IM_REFUSED_PAYLOAD_LONG;
    const enum im_refusal why = rules_of_thread(ns->node, r);
    return why == IM_PERMITTED ? im_client_may(im, ns->shard->index, r) : why;
}

uint32_t wk_send_stages(const struct wkim_node *n, const struct wk_record *r)
{
    return WK_STAGES_CLIENT & ~(im_client_is_typing(n->im, r) ? 1u << WK_SEND_STAGE_WEBHOOK : 0);
}

/* What is stored is read again, by shards and readers that serve everybody. */
enum im_refusal wk_visitor_check(struct wkim_node *n, const struct wk_quota *q,
                                 const struct wk_record *r)
{
    const uint32_t id_max = q->id_bytes;

    if (r->channel_id.n > id_max)
        return IM_REFUSED_VISITOR_CHANNEL_LONG;
    if (r->client_msg_no.n > id_max || r->topic.n > id_max || r->stream_no.n > id_max)
        return IM_REFUSED_VISITOR_NAME_LONG;
    if (r->payload.n > q->payload_bytes)
        return IM_REFUSED_VISITOR_PAYLOAD_LONG;
    if (!atomic_load(&n->limits.short_shards))
        return IM_PERMITTED;
    atomic_fetch_add(&n->limits.memory_refusals, 1);
    return IM_REFUSED_VISITORS_MEMORY;
}

static uint64_t rules_larger(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

uint64_t wk_visitor_cost_us(const struct wk_quota *q, uint64_t bytes)
{
    return rules_larger(wk_bucket_cost(1, q->sends_per_s), wk_bucket_cost(bytes, q->bytes_per_s));
}

bool wk_visitor_charge(struct wkim_node *n, const struct wk_quota *q, const struct wk_record *r,
                       size_t bytes, uint64_t *rest_us)
{
    struct wk_limits *l = &n->limits;
    const uint64_t now = wk_clock_now_us(n->clock);
    struct wk_bucket nobody = { 0 }, *receiver = &nobody;
    wkim_channel_id id = { 0 };

    if (r)
        wkim_channel_id_read(&id, r->channel_type, r->channel_id);
    const wkim_slice to = id.n_uids ? id.uids[0] : id.base;
    if (to.n)
        receiver = &l->receivers[wk_hash64(to.p, to.n, l->addresses.seed) % WK_LIMIT_RECEIVERS];
    const bool fits = !wk_bucket_overdrawn(&l->sends, now + WAIT_US) &&
                      !wk_bucket_overdrawn(receiver, now + WAIT_US);
    if (fits)
        wk_bucket_charge(&l->sends, now, wk_visitor_cost_us(q, bytes));
    if (fits && to.n)
        wk_bucket_charge(receiver, now,
                         wk_bucket_cost(bytes + IM_RECV_BYTES, q->recipient_bytes_per_s));
    *rest_us = rules_larger(wk_bucket_debt(&l->sends, now + WK_BURST_US),
                            wk_bucket_debt(receiver, now + WK_BURST_US));
    return fits;
}
