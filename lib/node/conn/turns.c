/* Strangers, those that come and those that send, have LOGINS_US of each round of their shard all
 * together, so that they cannot delay the others.  Strangers for whom a round has no time left wait
 * in a queue, and their bytes wait in their transports.  One step of a stranger may take longer
 * than a round allows; the excess is subtracted from the next rounds.
 *
 * Visitors have a share and a queue of their own, so that no login waits behind them.
 * Strangers that have sent more than a login needs share that one.
 *
 * A short read can cause a write that costs several times as much, so writing to strangers and
 * visitors has a third share and queue. */
#include "node/conn/conn.h"

#define LOGINS_US 1000 /* queues go on each millisecond: less would slow logins down */
#define VISITORS_US 500
#define WRITES_US 500
#define LOGIN_BYTES 4096
#define OWED_US_MAX 10000 /* the thread may have been stopped meanwhile: that is nobody's fault */

static bool turn_has_time(struct wk_turns *t, const struct wk_shard *s)
{
    const struct wk_node_shard *ns = s->user;
    const uint64_t now = wk_clock_now_us(ns->node->clock);

    if (t->round_us != s->now_us) {
        const uint64_t paid = t->owed_us < t->share_us ? t->owed_us : t->share_us;
        t->round_us = s->now_us;
        t->until_us = now + t->share_us - paid;
        t->owed_us -= paid;
    }
    if (now < t->until_us)
        return true;
    t->owed_us += now - t->until_us;
    t->until_us = now;
    if (t->owed_us > OWED_US_MAX)
        t->owed_us = OWED_US_MAX;
    return false;
}

/* False without memory for the timer. */
static bool turn_arm(struct wk_turns *t)
{
    struct wk_shard *s = t->shard;

    return t->timer.pos || wk_timer_arm(&s->timers, &t->timer, s->now_ms + 1) == WKIM_OK;
}

static bool turn_waits(struct wk_turns *t, struct wk_list *place)
{
    if (!wk_list_empty(place))
        return true;
    if ((wk_list_empty(&t->waiting) && turn_has_time(t, t->shard)) || !turn_arm(t))
        return false;
    wk_list_push(&t->waiting, place);
    return true;
}

bool wk_conn_waits(struct wk_conn *c)
{
    struct wk_turns *t = &wk_conn_per(c)->turns[c->visitor || c->in_bytes >= LOGIN_BYTES];

    if (wk_conn_is_known(c))
        return !wk_list_empty(&c->turn);
    return turn_waits(t, &c->turn);
}

static void turn_on_read_timer(struct wk_timer *timer)
{
    struct wk_turns *t = WK_CONTAINER(timer, struct wk_turns, timer);
    struct wk_shard *s = t->shard;

    while (!wk_list_empty(&t->waiting) && turn_has_time(t, s)) {
        struct wk_conn *c = WK_CONTAINER(wk_list_pop(&t->waiting), struct wk_conn, turn);
        if (!c->session)
            wk_conn_begin(c);
        else if (c->paused)
            wk_conn_resume(c);
        else
            c->tr->read(c);
    }
    if (!wk_list_empty(&t->waiting) && !turn_arm(t))
        while (!wk_list_empty(&t->waiting))
            wk_conn_destroy(WK_CONTAINER(t->waiting.next, struct wk_conn, turn));
}

bool wk_conn_output_waits(struct wk_conn *c)
{
    struct wk_turns *t = &wk_conn_per(c)->writes;

    if (wk_conn_is_known(c) || wk_session_out(c->session).n == 0)
        return false;
    return turn_waits(t, &c->write_turn);
}

static void turn_write(struct wk_shard *s, struct wk_deferred *h)
{
    struct wk_turns *t = WK_CONTAINER(h, struct wk_turns, flush);
    const bool comes_again = !wk_list_empty(&t->waiting) && turn_arm(t);

    while (!wk_list_empty(&t->waiting) && (!comes_again || turn_has_time(t, s)))
        wk_conn_write(WK_CONTAINER(wk_list_pop(&t->waiting), struct wk_conn, write_turn));
}

/* Output leaves only in the stage for it, after the commits of the round. */
static void turn_on_write_timer(struct wk_timer *timer)
{
    struct wk_turns *t = WK_CONTAINER(timer, struct wk_turns, timer);

    wk_shard_defer(t->shard, WK_STAGE_FLUSH, &t->flush);
}

static void turn_init(struct wk_turns *t, struct wk_shard *s, uint64_t share_us,
                      void (*fire)(struct wk_timer *))
{
    *t = (struct wk_turns){ .shard = s, .share_us = share_us, .timer.fire = fire };
    wk_list_init(&t->waiting);
}

void wk_turns_init(struct wk_node_shard *ns, struct wk_shard *s)
{
    turn_init(&ns->turns[0], s, LOGINS_US, turn_on_read_timer);
    turn_init(&ns->turns[1], s, VISITORS_US, turn_on_read_timer);
    turn_init(&ns->writes, s, WRITES_US, turn_on_write_timer);
    ns->writes.flush.run = turn_write;
}
