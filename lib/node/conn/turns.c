/* Strangers, those that come and those that send, have LOGINS_US of each round of their shard
 * all together, so that they cannot delay the others.  Strangers for whom a round has no time left
 * wait in a queue, and their bytes wait in their transports.  One step of a stranger may take
 * longer than a round allows; the excess is subtracted from the next rounds.  While users of the
 * shard talk, the share is LOGINS_BESIDE_US: logins leave the thread time to sleep.
 *
 * Visitors have a share and a queue of their own, so that no login waits behind them.
 * Strangers that have sent more than a login needs share that one.
 *
 * A short read can cause a write that costs several times as much, so writing to visitors has a
 * third share and queue.  That queue rests now and then: the system makes a thread that never
 * sleeps wait for others.  Strangers are written to at once: that is their end, and while they
 * waited they would push out logins.  That time is subtracted from their next rounds. */
#include "node/conn/conn.h"

#define LOGINS_US 1000        /* their queue goes on each millisecond, so this is all the time */
#define LOGINS_BESIDE_US 400  /* while users talk: a message crosses several rounds */
#define TALK_MS 100           /* so long after their last SEND or delivery */
#define REFUSAL_WEIGHT 2 /* so that a flood of refusals leaves the thread time to sleep */
#define VISITORS_US 250
#define WRITES_US 250
#define WRITES_PART 4         /* in the long run a quarter of the time */
#define WRITES_BURST_US 50000 /* before that limit holds: a message for some thousands */
#define LOGIN_BYTES 4096
#define OWED_SHARES_MAX 10 /* the thread may have been stopped meanwhile: that is nobody's fault */

/* ---- reading --------------------------------------------------------------------------------- */

static uint64_t turn_share_us(const struct wk_turns *t, const struct wk_node_shard *ns)
{
    const bool users_talk = ns->shard->now_ms < ns->talked_ms + TALK_MS;

    return users_talk && t->share_us > LOGINS_BESIDE_US ? LOGINS_BESIDE_US : t->share_us;
}

static bool turn_has_time(struct wk_turns *t, const struct wk_shard *s)
{
    const struct wk_node_shard *ns = s->user;
    const uint64_t now = wk_clock_now_us(ns->node->clock), share = turn_share_us(t, ns);

    if (t->round_us != s->now_us) {
        const uint64_t paid = t->owed_us < share ? t->owed_us : share;
        const uint64_t most = (share - paid) * 7 / 8; /* or all and nothing would alternate */
        const uint64_t refusals = t->refusals_us < most ? t->refusals_us : most;
        t->round_us = s->now_us;
        t->until_us = now + share - paid - refusals;
        t->owed_us -= paid;
        t->refusals_us -= refusals;
    }
    if (now < t->until_us)
        return true;
    t->owed_us += now - t->until_us;
    t->until_us = now;
    if (t->owed_us > OWED_SHARES_MAX * share)
        t->owed_us = OWED_SHARES_MAX * share;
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

/* ---- writing to visitors --------------------------------------------------------------------- */

static bool turn_write_must_rest(const struct wk_write_turns *t)
{
    return t->paid_at_us > t->shard->now_us + WRITES_BURST_US * WRITES_PART;
}

static bool turn_write_has_time(struct wk_write_turns *t)
{
    if (t->round != t->shard->rounds) {
        t->round = t->shard->rounds;
        t->spent_us = 0;
    }
    return t->spent_us < WRITES_US && (!turn_write_must_rest(t) || t->no_timer);
}

/* Writes to users lie between the others, so each one is timed by itself.  What is longer than a
 * whole share was not the write: the thread was stopped. */
static uint64_t turn_write_timed_us(struct wk_conn *c)
{
    const struct wk_clock *clock = c->node->clock;
    const uint64_t began = wk_clock_now_us(clock);

    wk_conn_write(c);
    const uint64_t took = wk_clock_now_us(clock) - began;
    return took < WRITES_US ? took : WRITES_US;
}

static void turn_write_to_visitor(struct wk_write_turns *t, struct wk_conn *c)
{
    const uint64_t took = turn_write_timed_us(c);

    t->spent_us += took;
    if (t->paid_at_us < t->shard->now_us)
        t->paid_at_us = t->shard->now_us;
    t->paid_at_us += took * WRITES_PART;
}

static void turn_write_go_on(struct wk_write_turns *t)
{
    struct wk_shard *s = t->shard;
    const bool rests = turn_write_must_rest(t);

    t->no_timer = rests && wk_timer_arm(&s->timers, &t->rest, s->now_ms + 1) != WKIM_OK;
    if (!rests || t->no_timer)
        wk_shard_defer(s, WK_STAGE_FLUSH, &t->flush);
}

static void turn_write_to_stranger(struct wk_turns *logins, struct wk_conn *c)
{
    const uint64_t most = OWED_SHARES_MAX * turn_share_us(logins, wk_conn_per(c));

    logins->refusals_us += REFUSAL_WEIGHT * turn_write_timed_us(c);
    if (logins->refusals_us > most)
        logins->refusals_us = most;
}

bool wk_conn_write_in_turn(struct wk_conn *c)
{
    struct wk_write_turns *t = &wk_conn_per(c)->writes;
    const bool first = wk_list_empty(&t->waiting);

    if (!c->visitor) {
        turn_write_to_stranger(&wk_conn_per(c)->turns[0], c);
        return true;
    }
    if (first && turn_write_has_time(t)) {
        turn_write_to_visitor(t, c);
        return true;
    }
    if (wk_list_empty(&c->write_turn))
        wk_list_push(&t->waiting, &c->write_turn);
    if (first)
        turn_write_go_on(t);
    return false;
}

static void turn_write_on_flush(struct wk_shard *s, struct wk_deferred *h)
{
    struct wk_write_turns *t = WK_CONTAINER(h, struct wk_write_turns, flush);
    (void)s;

    while (!wk_list_empty(&t->waiting) && turn_write_has_time(t))
        turn_write_to_visitor(t, WK_CONTAINER(t->waiting.next, struct wk_conn, write_turn));
    if (!wk_list_empty(&t->waiting))
        turn_write_go_on(t);
}

static void turn_write_on_rest(struct wk_timer *timer)
{
    struct wk_write_turns *t = WK_CONTAINER(timer, struct wk_write_turns, rest);

    wk_shard_defer(t->shard, WK_STAGE_FLUSH, &t->flush);
}

static void turn_init(struct wk_turns *t, struct wk_shard *s, uint64_t share_us)
{
    *t = (struct wk_turns){ .shard = s, .share_us = share_us, .timer.fire = turn_on_timer };
    wk_list_init(&t->waiting);
}

void wk_turns_init(struct wk_node_shard *ns, struct wk_shard *s)
{
    turn_init(&ns->turns[0], s, LOGINS_US);
    turn_init(&ns->turns[1], s, VISITORS_US);
    ns->writes = (struct wk_write_turns){ .shard = s,
                                          .flush.run = turn_write_on_flush,
                                          .rest.fire = turn_write_on_rest };
    wk_list_init(&ns->writes.waiting);
}
