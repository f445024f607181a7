/* Strangers, those that come and those that send, have TURNS_US of each round of their shard all
 * together, so that they cannot delay the others.  Strangers for whom a round has no time left wait
 * in a queue, and their bytes wait in their transports.  One step of a stranger may take longer
 * than a round allows; the excess is subtracted from the next rounds.
 *
 * Visitors have as much again and a queue of their own, so that no login waits behind them.
 * Strangers that have sent more than a login needs share that one. */
#include "node/conn/conn.h"

#define TURNS_US 1000
#define LOGIN_BYTES 4096
#define OWED_US_MAX 10000 /* the thread may have been stopped meanwhile: that is nobody's fault */

static bool turn_has_time(struct wk_turns *t, const struct wk_shard *s)
{
    const struct wk_node_shard *ns = s->user;
    const uint64_t now = wk_clock_now_us(ns->node->clock);

    if (t->round_us != s->now_us) {
        const uint64_t paid = t->owed_us < TURNS_US ? t->owed_us : TURNS_US;
        t->round_us = s->now_us;
        t->until_us = now + TURNS_US - paid;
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

bool wk_conn_waits(struct wk_conn *c)
{
    struct wk_turns *t = &wk_conn_per(c)->turns[c->visitor || c->in_bytes >= LOGIN_BYTES];
    struct wk_shard *s = c->shard;

    if (!wk_list_empty(&c->turn))
        return true;
    if (wk_conn_is_known(c) || (wk_list_empty(&t->waiting) && turn_has_time(t, s)))
        return false;
    if (!t->timer.pos && wk_timer_arm(&s->timers, &t->timer, s->now_ms + 1) != WKIM_OK)
        return false;
    wk_list_push(&t->waiting, &c->turn);
    return true;
}

static void turn_on_timer(struct wk_timer *timer)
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
    if (!wk_list_empty(&t->waiting) && wk_timer_arm(&s->timers, timer, s->now_ms + 1) != WKIM_OK)
        while (!wk_list_empty(&t->waiting))
            wk_conn_destroy(WK_CONTAINER(t->waiting.next, struct wk_conn, turn));
}

void wk_turns_init(struct wk_turns *t, struct wk_shard *s)
{
    *t = (struct wk_turns){ .shard = s, .timer.fire = turn_on_timer };
    wk_list_init(&t->waiting);
}
