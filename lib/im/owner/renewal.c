/* A gateway node's side of the lease on logins (im/lease.h).  A login begins or extends the lease
 * of its slot, and the node renews it while it has connections there.  When the lease ends, the
 * node is cut off: it closes those connections, and their clients go where they are reached. */
#include "im/actor.h"
#include "im/cutoff.h"
#include "im/lease.h"
#include "im/level.h"
#include "im/owner/internal.h"

#define RENEW_MS 4000
#define RETRY_MS 500

static void renewal_look(struct wk_timer *t);

/* Clients come back one by one: what they end is taken out before the next is looked for. */
size_t im_owner_close_all(struct im_owner *o, uint64_t cutoff)
{
    size_t closed = 0;
    struct wk_map_entry *e = wk_map_next(&o->conns, NULL);

    while (e) {
        struct im_conn *c = WK_CONTAINER(e, struct im_conn, entry);
        e = wk_map_next(&o->conns, e);
        if (c->online && c->login_us <= cutoff) {
            closed++;
            c->ops->close(c);
        }
    }
    return closed;
}

static void renewal_close_if_ended(struct im_owner *o, uint64_t now_ms)
{
    if (!o->lease_ms || now_ms < o->lease_ms)
        return;
    o->lease_ms = 0;
    const size_t closed = im_owner_close_all(o, IM_CUTOFF_ALL);
    if (closed)
        wk_log(o->im->opt.log, WK_LOG_WARN, "im", "clients_cut_off",
               "slot=%u clients=%zu reason=\"no leader has renewed their lease\"", o->slot, closed);
}

/* All slots of a shard use the same multiples of period_ms, and so share a wake-up. */
static void renewal_arm(struct im_owner *o, uint64_t period_ms)
{
    const uint64_t now_ms = im_lease_now_ms(o->im, o->shard);
    const uint64_t left_ms = o->lease_ms > now_ms ? o->lease_ms - now_ms : 1;
    const uint64_t pause_ms = period_ms - o->shard->now_ms % period_ms;

    if (!o->lease_ms || !o->conns.count)
        return;
    o->watch.fire = renewal_look;
    (void)wk_timer_arm(&o->shard->timers, &o->watch,
                       o->shard->now_ms + (pause_ms < left_ms ? pause_ms : left_ms));
}

bool im_owner_extend_lease(struct im_owner *o, uint64_t asked_ms)
{
    if (o->im->alone)
        return true;
    const uint64_t now_ms = im_lease_now_ms(o->im, o->shard), end_ms = asked_ms + IM_LEASE_MS;

    renewal_close_if_ended(o, now_ms);
    if (end_ms <= now_ms)
        return false;
    if (end_ms > o->lease_ms)
        o->lease_ms = end_ms;
    if (!o->watch.pos)
        renewal_arm(o, RENEW_MS);
    return true;
}

static void renewal_answered(struct wk_call *c)
{
    struct im_owner *o = WK_CONTAINER(c, struct im_owner, renewal);
    const int code = c->code;

    wk_call_fini(c);
    o->is_renewing = false;
    if (code == WKIM_OK)
        (void)im_owner_extend_lease(o, o->renewal_ms);
    else if (code != WKIM_ESTOPPED)
        renewal_arm(o, RETRY_MS);
}

static void renewal_look(struct wk_timer *t)
{
    struct im_owner *o = WK_CONTAINER(t, struct im_owner, watch);
    const uint64_t now_ms = im_lease_now_ms(o->im, o->shard);
    struct wk_buf in = WK_BUF_INIT;

    renewal_close_if_ended(o, now_ms);
    renewal_arm(o, RENEW_MS);
    if (!o->lease_ms || !o->conns.count || o->is_renewing || im_level(o->im) < WK_LEVEL_10)
        return;
    o->is_renewing = true;
    o->renewal_ms = now_ms;
    im_lease_encode(&in, &(struct im_lease){ .node = (uint16_t)o->im->opt.node_id });
    im_ask(o->im, o->shard, &o->renewal, IM_LEASE, o->slot, &in, renewal_answered);
}

bool im_owner_has_lease(const struct im *im, const struct im_conn *c)
{
    if (im->alone)
        return true;
    const struct im_owner *o = c->name ? c->name->owner : NULL;
    return o && im_lease_now_ms(im, o->shard) < o->lease_ms;
}
