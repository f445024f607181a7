/* Answers that rest on what is stored or in memory.  Another node may lead by now and have taken
 * writes that are missing here.  So such an answer leaves only when a majority has said, after the
 * answer was made, that it knows no later leader.  That holds for reads on other threads, too.
 *
 * One heartbeat round serves all answers of a shard's round.  None is needed with one voter, for
 * what ends in the log of the slot, and for what a handler marks as confirmed. */
#include "cluster/internal.h"
#include "cluster/cluster.h"

/* Whoever was refused may ask elsewhere; anything else may have been done. */
static void confirm_fails(struct wk_call *c)
{
    c->code = c->code == WKIM_EDENIED ? WKIM_ENOTLEADER : WKIM_EUNKNOWN;
    wk_buf_clear(&c->out);
    wk_call_answer(c);
}

bool wk_confirm_first(struct wk_call *c)
{
    struct wk_slot *s = wk_slot_at(c->cluster, c->slot);

    if (s->cluster->ending)
        return false;
    WK_ASSERT_SHARD(s->shard);
    if (c->term != s->lead_term) {
        confirm_fails(c);
        return true;
    }
    if (wk_replica_sole(s))
        return false;
    wk_list_push(&s->unconfirmed, &c->link);
    wk_shard_defer(s->shard, WK_STAGE_PROPOSE, &s->confirm);
    return true;
}

void wk_confirm_stage(struct wk_shard *sh, struct wk_deferred *h)
{
    struct wk_slot *s = WK_CONTAINER(h, struct wk_slot, confirm);
    struct wk_raft_event ev = { .type = WK_RAFT_READ_INDEX };
    struct wk_list *n;
    (void)sh;

    if (wk_list_empty(&s->unconfirmed))
        return; /* the leadership ended, and they with it */
    ev.u.read = ++s->rounds;
    while ((n = wk_list_pop(&s->unconfirmed))) {
        WK_CONTAINER(n, struct wk_call, link)->round = s->rounds;
        wk_list_push(&s->confirming, n);
    }
    if (wk_replica_try(s, &ev) != WKIM_OK)
        wk_confirm_end(s);
}

void wk_confirm_then(struct wk_slot *s, void (*then)(struct wk_slot *s))
{
    const struct wk_raft_event ev = { .type = WK_RAFT_READ_INDEX, .u.read = ++s->rounds };

    s->then = then;
    s->then_round = s->rounds;
    (void)wk_replica_try(s, &ev);
}

/* Rounds come in their order.  Callers may come with the next call while they are answered. */
void wk_confirm_heard(struct wk_slot *s, const struct wk_raft_read_state *reads, uint32_t n)
{
    struct wk_list good, bad, *c;

    wk_list_init(&good);
    wk_list_init(&bad);
    for (uint32_t i = 0; i < n; i++) {
        if (reads[i].tag == s->then_round && reads[i].code == WKIM_OK)
            s->then(s);
        while (!wk_list_empty(&s->confirming) &&
               WK_CONTAINER(s->confirming.next, struct wk_call, link)->round <= reads[i].tag)
            wk_list_push(reads[i].code == WKIM_OK ? &good : &bad, wk_list_pop(&s->confirming));
    }
    while ((c = wk_list_pop(&good)))
        wk_call_answer(WK_CONTAINER(c, struct wk_call, link));
    while ((c = wk_list_pop(&bad)))
        confirm_fails(WK_CONTAINER(c, struct wk_call, link));
    wk_handover_go_on(s);
}

void wk_confirm_end(struct wk_slot *s)
{
    struct wk_list all, *n;

    wk_list_init(&all);
    wk_list_move(&s->confirming, &all);
    wk_list_move(&s->unconfirmed, &all);
    while ((n = wk_list_pop(&all)))
        confirm_fails(WK_CONTAINER(n, struct wk_call, link));
}
