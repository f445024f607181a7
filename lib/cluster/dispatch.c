/* Calls of this node on their way to the leader of their slot, wherever that is.
 *
 * The shard of a slot keeps those without an answer in the order in which they came, and gives them
 * to the leader in that order.  A leader takes calls of its own term only: what it refuses because
 * it leads no more, it refuses from there on.  The next one is given nothing until it is known what
 * became of every change that the one before had: done, told to the caller as unknown, or to be
 * given again in its old place. */
#include "cluster/remote.h"
#include "base/mem.h"

#define LEADER_MS 2000 /* a call waits for a leader */
#define SILENT_MS 300  /* a leader that another one has followed is waited for */

struct dispatched {
    struct wk_remote_call remote; /* its node has it if it is `given` */
    struct wk_list link;          /* in wk_dispatch.calls */
    uint64_t route;               /* who was given it */
    uint64_t since_ms;
    uint8_t kind; /* enum wk_call_kind */
    bool given;
    bool perhaps; /* it changes something, and an earlier leader may have done it */
};

/* Per slot. */
struct wk_dispatch {
    struct wk_deferred pump;
    struct wk_slot *slot;
    struct wk_list calls; /* without an answer */
    struct wk_list *next; /* the first that is still to be given; calls: all are */
    uint64_t route;       /* who was given those before it */
    uint32_t unsettled;   /* of those that keep their order, how many have no answer */
    bool again;           /* one of them is to be given again: the others come after it */
    uint64_t turned_ms;   /* when another leader was last heard of; 0: no call is with an old one */
    uint64_t alone_ms;    /* since when nobody can be asked; 0: somebody can */
};

static bool dispatch_ordered(const struct dispatched *e)
{
    return e->kind != WK_CALL_READS;
}

/* What waits may be able to go. */
static void dispatch_wake(struct wk_dispatch *d)
{
    if (d->next != &d->calls || d->again)
        wk_shard_defer(d->slot->shard, WK_STAGE_COMMIT, &d->pump);
}

/* ---- a call comes back ----------------------------------------------------------------------- */

static void dispatch_leave(struct wk_dispatch *d, struct dispatched *e)
{
    if (d->next == &e->link)
        d->next = e->link.next;
    wk_list_remove(&e->link);
}

/* The answer is in the call.  It goes into `home`, whose calls are answered when nothing is half
 * done any more: their makers may come with the next call at once. */
static void dispatch_end(struct wk_dispatch *d, struct dispatched *e, struct wk_list *home)
{
    struct wk_call *c = e->remote.call;

    if (c->code == WKIM_ENOTLEADER)
        c->code = WKIM_ENOLEADER;
    if (c->code != WKIM_OK && e->perhaps)
        c->code = WKIM_EUNKNOWN;
    if (c->code == WKIM_EUNKNOWN)
        wk_count(&wk_slot_runner(d->slot)->count.calls_unknown, 1);
    dispatch_leave(d, e);
    wk_free(e);
    wk_list_push(home, &c->link);
}

static void dispatch_go_home(struct wk_list *home)
{
    struct wk_list *n;

    while ((n = wk_list_pop(home)))
        wk_call_answer(WK_CONTAINER(n, struct wk_call, link));
}

/* It waits again as if nobody had answered. */
static void dispatch_return(struct wk_dispatch *d, struct dispatched *e)
{
    struct wk_call *c = e->remote.call;

    wk_buf_fini(&c->out);
    c->code = WKIM_OK;
    c->reason = 0;
    c->cause = 0;
    c->number[0] = c->number[1] = 0;
    wk_count(&wk_slot_runner(d->slot)->count.calls_again, 1);
    if (dispatch_ordered(e)) {
        d->again = true;
        return;
    }
    dispatch_leave(d, e);
    wk_list_add_before(d->next, &e->link);
    d->next = &e->link;
}

/* Whoever was given it is done with it. */
static void dispatch_settle(struct wk_dispatch *d, struct dispatched *e, struct wk_list *home)
{
    const int code = e->remote.call->code;

    const bool over = e->remote.lost || wk_route(d->slot) != e->route;
    const bool again = code == WKIM_ENOTLEADER ||
                       (code == WKIM_EUNKNOWN && e->kind != WK_CALL_CHANGES);

    d->unsettled -= dispatch_ordered(e);
    e->given = false;
    if (over && again && !d->slot->cluster->ending) {
        e->perhaps |= code == WKIM_EUNKNOWN && e->kind == WK_CALL_REPEATS;
        dispatch_return(d, e);
    } else {
        dispatch_end(d, e, home);
    }
    dispatch_wake(d);
}

static void dispatch_back(struct wk_remote_call *r)
{
    struct wk_list home;

    wk_list_init(&home);
    dispatch_settle(wk_slot_at(r->call->cluster, r->call->slot)->dispatch,
                    WK_CONTAINER(r, struct dispatched, remote), &home);
    dispatch_go_home(&home);
}

/* ---- a call goes to the leader --------------------------------------------------------------- */

/* A node that is back with an empty folder leads nothing.  As a stranger, it cannot say so. */
bool wk_dispatch_reaches(const struct wk_slot *s)
{
    const uint16_t node = wk_route_node(wk_route(s));

    if (!node || wk_slot_awaits_floor(s))
        return false;
    if (node == (uint16_t)s->cluster->opt.node_id)
        return s->serving;
    return wk_wire_link(s->cluster->wire, s->shard, node) != 0 &&
           wk_cluster_standing(s->cluster, node) == WK_STANDING_MEMBER;
}

/* Whether the leader of the moment may be given calls. */
static bool dispatch_follow(struct wk_dispatch *d)
{
    const uint64_t route = wk_route(d->slot);

    if (route != d->route || d->again) {
        if (d->unsettled)
            return false;
        d->route = route;
        d->again = false;
        d->next = d->calls.next;
    }
    return wk_dispatch_reaches(d->slot);
}

/* False: the leader has enough to answer.  The call may be gone afterwards. */
static bool dispatch_give(struct wk_dispatch *d, struct dispatched *e)
{
    const bool ordered = dispatch_ordered(e);

    e->route = d->route;
    e->given = true;
    d->unsettled += ordered;
    d->next = e->link.next;
    const int rc =
        wk_remote_send(&e->remote, wk_route_node(d->route), wk_route_term(d->route));
    if (rc == WKIM_OK)
        return true;
    if (rc != WKIM_EBUSY) {
        e->remote.call->code = rc;
        dispatch_back(&e->remote);
        return true;
    }
    e->given = false;
    d->unsettled -= ordered;
    d->next = &e->link;
    return false;
}

/* A call that is answered at once may bring others, which end up here again. */
static void dispatch_pump(struct wk_dispatch *d)
{
    while (dispatch_follow(d) && d->next != &d->calls) {
        struct dispatched *e = WK_CONTAINER(d->next, struct dispatched, link);
        if (e->given)
            d->next = e->link.next;
        else if (!dispatch_give(d, e))
            return;
    }
}

static void dispatch_pump_stage(struct wk_shard *s, struct wk_deferred *h)
{
    (void)s;
    dispatch_pump(WK_CONTAINER(h, struct wk_dispatch, pump));
}

void wk_dispatch_wake(struct wk_slot *s)
{
    dispatch_wake(s->dispatch);
}

void wk_dispatch_turn(struct wk_slot *s)
{
    if (!s->dispatch)
        return;
    s->dispatch->turned_ms = s->shard->now_ms;
    dispatch_wake(s->dispatch);
}

static struct dispatched *dispatch_new(const struct wk_dispatch *d, struct wk_call *c)
{
    const struct wk_slot_machine *m = d->slot->machine;
    struct dispatched *e = wk_malloc(sizeof(*e));

    if (!e)
        return NULL;
    *e = (struct dispatched){ .remote = { .call = c, .back = dispatch_back },
                              .since_ms = d->slot->shard->now_ms };
    if (m->kind)
        e->kind = (uint8_t)m->kind(m->user, c->op, wk_blob_slice(c->in));
    e->remote.reads = e->kind == WK_CALL_READS;
    return e;
}

void wk_dispatch_take(struct wk_call *c)
{
    const struct wk_cluster *cl = c->cluster;
    struct wk_dispatch *d = wk_slot_at(cl, c->slot)->dispatch;
    const bool stops =
        cl->ending || atomic_load_explicit(&cl->refusing, memory_order_relaxed);
    struct dispatched *e = stops ? NULL : dispatch_new(d, c);

    WK_ASSERT_SHARD(d->slot->shard);
    if (!e) {
        c->code = stops ? WKIM_ESTOPPED : WKIM_ENOMEM;
        wk_call_answer(c);
        return;
    }
    if (wk_list_empty(&d->calls))
        d->alone_ms = 0;
    wk_list_push(&d->calls, &e->link);
    if (d->next == &d->calls)
        d->next = &e->link;
    wk_slot_watch(d->slot);
    if (d->next == &e->link)
        dispatch_pump(d);
}

/* ---- time ------------------------------------------------------------------------------------ */

/* Another leads, and the one before says nothing: what it had is lost. */
static void dispatch_give_up(struct wk_dispatch *d, struct wk_list *home)
{
    const uint64_t route = wk_route(d->slot);
    struct wk_list *it, *tmp;

    d->turned_ms = 0;
    WK_LIST_EACH(it, tmp, &d->calls) {
        struct dispatched *e = WK_CONTAINER(it, struct dispatched, link);
        if (!e->given || e->route == route)
            continue;
        wk_remote_cancel(&e->remote);
        e->remote.call->code = WKIM_EUNKNOWN;
        dispatch_settle(d, e, home);
    }
}

uint64_t wk_cluster_request_ms(const struct wk_cluster *c)
{
    return c->opt.request_ms;
}

static uint64_t dispatch_limit_ms(const struct wk_slot *s, const struct dispatched *e)
{
    const struct wk_call *c = e->remote.call;
    const bool may_be_held = e->given && s->machine->wait_ms;

    return s->cluster->opt.request_ms +
           (may_be_held ? s->machine->wait_ms(c->op, wk_blob_slice(c->in)) : 0);
}

/* Why a call waits no longer; WKIM_OK: it does. */
static int dispatch_time_over(const struct wk_dispatch *d, const struct dispatched *e)
{
    const struct wk_slot *s = d->slot;
    const uint64_t now = s->shard->now_ms;

    if (e->remote.served)
        return WKIM_OK; /* the slot itself sees to it */
    const bool over = now >= e->since_ms + dispatch_limit_ms(s, e);
    if (e->given)
        return !over ? WKIM_OK : e->kind >= WK_CALL_ASKS ? WKIM_ETIMEOUT : WKIM_EUNKNOWN;
    if (atomic_load_explicit(&s->cluster->refusing, memory_order_relaxed))
        return WKIM_ESTOPPED;
    if (d->alone_ms && now >= d->alone_ms + LEADER_MS)
        return s->trouble.code != WKIM_OK ? s->trouble.code : WKIM_ENOLEADER;
    return over ? WKIM_EBUSY : WKIM_OK;
}

static void dispatch_end_old(struct wk_dispatch *d, struct wk_list *home)
{
    const uint64_t now = d->slot->shard->now_ms;
    const bool stops = atomic_load_explicit(&d->slot->cluster->refusing, memory_order_relaxed);
    struct wk_list *it, *tmp;

    WK_LIST_EACH(it, tmp, &d->calls) {
        struct dispatched *e = WK_CONTAINER(it, struct dispatched, link);
        if (!stops && now < e->since_ms + LEADER_MS)
            return; /* later ones are younger */
        const int code = dispatch_time_over(d, e);
        if (code == WKIM_OK)
            continue;
        if (e->given) {
            wk_remote_cancel(&e->remote);
            d->unsettled -= dispatch_ordered(e);
        }
        e->remote.call->code = code;
        dispatch_end(d, e, home);
    }
}

bool wk_dispatch_look(struct wk_slot *s)
{
    struct wk_dispatch *d = s->dispatch;
    const uint64_t now = s->shard->now_ms;
    const bool confirms = wk_confirm_look(s);
    struct wk_list home;

    if (!d || wk_list_empty(&d->calls))
        return confirms;
    wk_list_init(&home);
    dispatch_pump(d);
    if (wk_dispatch_reaches(s))
        d->alone_ms = 0;
    else if (!d->alone_ms)
        d->alone_ms = now;
    if (d->turned_ms && !d->alone_ms && now >= d->turned_ms + SILENT_MS)
        dispatch_give_up(d, &home);
    dispatch_end_old(d, &home);
    dispatch_go_home(&home);
    return confirms || !wk_list_empty(&d->calls);
}

/* ---- life ------------------------------------------------------------------------------------ */

int wk_dispatch_new(struct wk_slot *s)
{
    struct wk_dispatch *d = wk_calloc(1, sizeof(*d));

    s->dispatch = d;
    if (!d)
        return WKIM_ENOMEM;
    d->pump.run = dispatch_pump_stage;
    d->slot = s;
    wk_list_init(&d->calls);
    d->next = &d->calls;
    return WKIM_OK;
}

/* Those that are given come back by remote.c and by their slots. */
void wk_dispatch_end(struct wk_slot *s)
{
    struct wk_list home, *it, *tmp;

    if (!s->dispatch)
        return;
    wk_list_init(&home);
    WK_LIST_EACH(it, tmp, &s->dispatch->calls) {
        struct dispatched *e = WK_CONTAINER(it, struct dispatched, link);
        if (e->given)
            continue;
        e->remote.call->code = WKIM_ESTOPPED;
        dispatch_end(s->dispatch, e, &home);
    }
    dispatch_go_home(&home);
}
