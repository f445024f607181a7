/* The planner, second part: replicas move from nodes that have more to nodes that have less.
 *
 * Every move brings replicas of a slot into different zones, or leaves them as far apart and lowers
 * the sum of copies * copies / weight: so this ends.  When no move is left, of two nodes with the
 * same weight and zone none has two more: there would be a slot that is on the one and not on the
 * other. */
#include "members/planner.h"

struct balance_move {
    struct wk_planner_slot *slot;
    uint32_t at; /* in `wanted` */
    int gain;
    int32_t apart; /* fewer neighbours in the same zone */
    bool fits;     /* the leadership is where it should be afterwards */
};

static bool balance_movable(const struct wk_planner *p, const struct wk_planner_slot *s,
                            uint16_t to)
{
    /* Of two replicas one votes, and all members have them. */
    return !s->fixed && !s->placed && s->n != 2 && !wk_planner_has(s, to) &&
           (s->fresh || p->nodes[to].arriving < WK_PLAN_ARRIVALS_MAX);
}

/* The most apart first, then the most loaded node, then what saves a change of leaders. */
static bool balance_before(const struct wk_planner *p, const struct balance_move *a,
                           const struct balance_move *b)
{
    if (!b->slot || a->apart != b->apart)
        return !b->slot || a->apart > b->apart;
    if (a->gain != b->gain)
        return a->gain > b->gain;
    const struct wk_planner_node *x = &p->nodes[a->slot->wanted[a->at]];
    const struct wk_planner_node *y = &p->nodes[b->slot->wanted[b->at]];
    const uint64_t load_a = (uint64_t)x->copies * y->weight;
    const uint64_t load_b = (uint64_t)y->copies * x->weight;
    if (load_a != load_b)
        return load_a > load_b;
    return a->fits && !b->fits;
}

static struct balance_move balance_best(struct wk_planner *p, uint16_t to, bool unbalanced)
{
    const struct wk_planner_node *n = &p->nodes[to];
    struct balance_move best = { 0 };

    for (uint32_t i = 0; i < p->n_slots; i++) {
        struct wk_planner_slot *s = &p->slots[i];
        if (!(unbalanced || s->crowded) || !balance_movable(p, s, to))
            continue;
        for (uint32_t at = 0; at < s->n; at++) {
            const uint16_t from = s->wanted[at];
            const struct wk_planner_node *f = &p->nodes[from];
            const bool gives =
                f->leads > 0 && wk_planner_gain(f->leads, f->weight, n->leads, n->weight) > 0;
            const struct balance_move m = { .slot = s,
                                            .at = at,
                                            .fits = gives == (s->leader == from),
                                            .gain = wk_planner_gain(f->copies, f->weight, n->copies,
                                                                    n->weight),
                                            .apart = (int32_t)wk_planner_near(p, s, from, from) -
                                                     (int32_t)wk_planner_near(p, s, to, from) };
            if ((m.apart > 0 || (m.apart == 0 && m.gain > 0)) && balance_before(p, &m, &best))
                best = m;
        }
    }
    return best;
}

/* The node with the smallest load that may still get something; NONE: there is none. */
static uint16_t balance_receiver(const struct wk_planner *p, const bool *done)
{
    uint16_t to = WK_PLANNER_NONE;

    for (uint16_t i = 0; i < p->n_nodes; i++) {
        const struct wk_planner_node *n = &p->nodes[i];
        if (done[i] || !n->takes)
            continue;
        if (to == WK_PLANNER_NONE ||
            (uint64_t)n->copies * p->nodes[to].weight < (uint64_t)p->nodes[to].copies * n->weight)
            to = i;
    }
    return to;
}

/* Whether anybody has enough to give. */
static bool balance_due(const struct wk_planner *p, uint16_t to)
{
    const struct wk_planner_node *n = &p->nodes[to];

    for (uint32_t i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].copies > 0 &&
            wk_planner_gain(p->nodes[i].copies, p->nodes[i].weight, n->copies, n->weight) > 0)
            return true;
    return false;
}

/* Who leads goes on to lead from the new node. */
static void balance_apply(struct wk_planner *p, struct wk_planner_slot *s, uint32_t at, uint16_t to)
{
    const uint16_t from = s->wanted[at];

    p->nodes[from].copies--;
    p->nodes[to].copies++;
    p->nodes[to].arriving += !s->fresh;
    if (s->leader == from) {
        p->nodes[from].leads--;
        p->nodes[to].leads++;
        s->leader = to;
    }
    s->wanted[at] = to;
    s->fixed = !s->fresh;
}

/* A node that would spread the group better than its member at `at` does; NONE: there is none. */
static uint16_t balance_further(const struct wk_planner *p, const struct wk_planner_slot *s,
                                uint32_t at)
{
    const uint16_t from = s->wanted[at];
    const uint32_t near = wk_planner_near(p, s, from, from);

    for (uint16_t to = 0; near > 0 && to < p->n_nodes; to++)
        if (p->nodes[to].takes && wk_planner_near(p, s, to, from) < near && !wk_planner_has(s, to))
            return to;
    return WK_PLANNER_NONE;
}

static void balance_mark_crowded(struct wk_planner *p)
{
    for (uint32_t i = 0; i < p->n_slots; i++) {
        struct wk_planner_slot *s = &p->slots[i];
        for (uint32_t at = 0; at < s->n && !s->crowded; at++)
            s->crowded = balance_further(p, s, at) != WK_PLANNER_NONE;
    }
}

/* The controller is no load: only zones move it.  Its oldest members stay. */
static void balance_control(struct wk_planner *p)
{
    struct wk_planner_slot *s = &p->control;

    for (uint32_t at = s->n; s->n > 2 && !s->fixed && !s->placed && at-- > 0;) {
        const uint16_t to = balance_further(p, s, at);
        if (to == WK_PLANNER_NONE)
            continue;
        if (s->leader == s->wanted[at])
            s->leader = WK_PLANNER_NONE;
        s->wanted[at] = to;
        s->fixed = true;
    }
}

void wk_planner_balance(struct wk_planner *p)
{
    bool done[WK_NODE_ID_MAX + 1] = { false };

    if (p->zones) {
        balance_mark_crowded(p);
        balance_control(p);
    }
    for (uint16_t to; (to = balance_receiver(p, done)) != WK_PLANNER_NONE;) {
        const bool due = balance_due(p, to);
        const struct balance_move m =
            due || p->zones ? balance_best(p, to, due) : (struct balance_move){ 0 };
        if (m.slot)
            balance_apply(p, m.slot, m.at, to);
        done[to] = !m.slot;
    }
}
