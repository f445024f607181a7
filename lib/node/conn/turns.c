/* Drives the fair queues of a shard: one for logins, and one each for reading from and writing to
 * other connections whose class has a time slice.  A connection that has sent more than a login
 * needs leaves the first queue, so that no login waits behind it. */
#include "node/conn/conn.h"

#define TALK_MS 100 /* users count as chatting so long after their last SEND or delivery */
#define LOGIN_BYTES 4096
#define DEBT_SLICES_MAX 10 /* beyond this the thread was probably stopped */

/* Starts the slice of this round, if it has not begun.  Returns the time. */
static uint64_t turn_begin(struct wk_turns *t)
{
    const struct wk_node_shard *ns = t->shard->user;
    const uint64_t now_us = wk_clock_now_us(ns->node->clock);
    const bool users_talk = t->shard->now_ms < ns->talked_ms + TALK_MS;

    wk_fair_begin(&t->queue, t->shard->now_us, now_us,
                  users_talk ? t->quota->slice_us : t->quota->quiet_slice_us);
    return now_us;
}

static bool turn_arm(struct wk_turns *t)
{
    return t->timer.pos ||
           wk_timer_arm(&t->shard->timers, &t->timer, t->shard->now_ms + 1) == WKIM_OK;
}

static bool turn_waits(struct wk_conn *c, enum wk_turn_kind kind, struct wk_list *link)
{
    struct wk_turns *t = &wk_conn_per(c)->turns[kind];

    if (!wk_list_empty(link))
        return true;
    if (wk_conn_is_known(c) || wk_fair_admits(&t->queue, turn_begin(t)) || !turn_arm(t))
        return false;
    wk_list_push(&t->queue.waiting, link);
    return true;
}

bool wk_conn_waits(struct wk_conn *c)
{
    const bool logs_in = !c->counted && c->in_bytes < LOGIN_BYTES;

    return turn_waits(c, logs_in ? WK_TURN_LOGIN : WK_TURN_READ, &c->turn);
}

/* A refused login is answered at once: while it waited it would push out other logins. */
bool wk_conn_waits_to_write(struct wk_conn *c)
{
    return c->counted && turn_waits(c, WK_TURN_WRITE, &c->write_turn);
}

/* The listener hands a socket over when its CONNECT has come, so that needs no second turn. */
static void turn_first(struct wk_conn *c)
{
    wk_conn_begin(c);
    if (!c->closed && !c->foreign)
        c->tr->read(c);
}

static void turn_read(struct wk_list *waiting)
{
    struct wk_conn *c = WK_CONTAINER(wk_list_pop(waiting), struct wk_conn, turn);

    if (!c->session)
        turn_first(c);
    else if (c->paused)
        wk_conn_resume(c);
    else
        c->tr->read(c);
}

static void turn_write(struct wk_list *waiting)
{
    wk_conn_write(WK_CONTAINER(waiting->next, struct wk_conn, write_turn));
}

/* Without memory for the timer, everybody is served now. */
static void turn_on_timer(struct wk_timer *timer)
{
    struct wk_turns *t = WK_CONTAINER(timer, struct wk_turns, timer);

    while (!wk_list_empty(&t->queue.waiting) &&
           (wk_fair_has_time(&t->queue, turn_begin(t)) || !turn_arm(t)))
        t->serve_first(&t->queue.waiting);
}

void wk_turns_init(struct wk_node_shard *ns, struct wk_shard *s)
{
    wk_input_init(ns, wk_conn_resume);
    for (int kind = 0; kind < WK_TURN_KINDS; kind++) {
        struct wk_turns *t = &ns->turns[kind];
        const bool writes = kind == WK_TURN_WRITE;

        t->shard = s;
        t->quota = &wk_quotas[kind == WK_TURN_LOGIN ? WK_CLASS_UNAUTHENTICATED : WK_CLASS_VISITOR];
        t->serve_first = writes ? turn_write : turn_read;
        t->timer.fire = turn_on_timer;
        /* Writes to users lie between those of the queue, so its overruns are not its own. */
        wk_fair_init(&t->queue, writes ? 0 : DEBT_SLICES_MAX * t->quota->quiet_slice_us);
    }
}
