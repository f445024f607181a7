/* The planner, first part: every slot gets as many replicas as it should have, on nodes that stay.
 */
#include "members/planner.h"
#include "members/replication.h"

bool wk_planner_has(const struct wk_planner_slot *s, uint16_t node)
{
    for (uint32_t i = 0; i < s->n; i++)
        if (s->wanted[i] == node)
            return true;
    return false;
}

uint32_t wk_planner_near(const struct wk_planner *p, const struct wk_planner_slot *s, uint16_t node,
                         uint16_t except)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < s->n; i++)
        n += s->wanted[i] != except && p->nodes[s->wanted[i]].zone == p->nodes[node].zone;
    return n;
}

/* The better node for one more replica: far from the others, then with the smaller load.
 * The controller's group looks at zones only. */
static bool replace_better(const struct wk_planner *p, const struct wk_planner_slot *s, uint16_t a,
                           uint16_t b, uint16_t except)
{
    const struct wk_planner_node *x = &p->nodes[a], *y = &p->nodes[b];
    const bool control = s == &p->control;
    const int gain = control ? 0 : wk_planner_gain(y->copies + 1, y->weight, x->copies, x->weight);
    const uint32_t near_a = wk_planner_near(p, s, a, except),
                   near_b = wk_planner_near(p, s, b, except);

    return near_a != near_b ? near_a < near_b : gain > 0;
}

/* For one more replica, `except` being about to go.  *some: there are nodes, now or later. */
static uint16_t replace_candidate(const struct wk_planner *p, const struct wk_planner_slot *s,
                                  uint16_t except, bool *some)
{
    uint16_t best = WK_PLANNER_NONE;
    uint32_t least_near = UINT32_MAX;

    *some = false;
    for (uint16_t i = 0; i < p->n_nodes; i++) {
        const struct wk_planner_node *n = &p->nodes[i];
        if (!(n->holds || n->joins) || n->lost || wk_planner_has(s, i))
            continue;
        *some = true;
        if (!n->takes)
            continue;
        const uint32_t near = wk_planner_near(p, s, i, except);
        least_near = near < least_near ? near : least_near;
        if (!s->fresh && s != &p->control && n->arriving >= WK_PLAN_ARRIVALS_MAX)
            continue;
        if (best == WK_PLANNER_NONE || replace_better(p, s, i, best, except))
            best = i;
    }
    /* A busy node in a better zone is worth waiting for. */
    if (best != WK_PLANNER_NONE && wk_planner_near(p, s, best, except) > least_near)
        return WK_PLANNER_NONE;
    return best;
}

/* A new slot starts with all its replicas.  If too few nodes answer, it prefers nodes that have
 * been seen to awaited nodes, which may never come. */
static uint16_t replace_absent(const struct wk_planner *p, const struct wk_planner_slot *s)
{
    uint16_t best = WK_PLANNER_NONE;

    for (uint16_t i = 0; i < p->n_nodes && s->fresh; i++) {
        const struct wk_planner_node *n = &p->nodes[i];
        const bool listed = p->m->nodes[i].generation == 0;
        if (!listed || n->goes || n->lost || wk_planner_has(s, i))
            continue;
        if (best == WK_PLANNER_NONE ||
            (n->awaited != p->nodes[best].awaited ? !n->awaited
                                                  : replace_better(p, s, i, best, WK_PLANNER_NONE)))
            best = i;
    }
    return best;
}

static void replace_drop(struct wk_planner *p, struct wk_planner_slot *s, uint32_t at)
{
    if (s != &p->control)
        p->nodes[s->wanted[at]].copies--;
    s->n--;
    for (uint32_t i = at; i < s->n; i++)
        s->wanted[i] = s->wanted[i + 1];
}

static void replace_add(struct wk_planner *p, struct wk_planner_slot *s, uint16_t node)
{
    if (s != &p->control) {
        p->nodes[node].copies++;
        p->nodes[node].arriving += !s->fresh;
    }
    s->wanted[s->n++] = node;
    s->fixed = !s->fresh;
}

/* Who should give up its replica next: who leaves, then who is lost; s->n: nobody. */
static uint32_t replace_goer(const struct wk_planner *p, const struct wk_planner_slot *s)
{
    for (uint32_t i = 0; i < s->n; i++)
        if (p->nodes[s->wanted[i]].goes)
            return i;
    for (uint32_t i = 0; i < s->n; i++)
        if (p->nodes[s->wanted[i]].lost)
            return i;
    return s->n;
}

/* Of too many: one that does not answer; else not the leader, and one that is near others or has
 * much. */
static uint32_t replace_surplus(const struct wk_planner *p, const struct wk_planner_slot *s)
{
    uint32_t worst = s->n;

    for (uint32_t i = 0; i < s->n; i++) {
        const uint16_t a = s->wanted[i];
        if (!p->nodes[a].takes)
            return i;
        if (a == s->leader)
            continue;
        if (worst == s->n || replace_better(p, s, s->wanted[worst], a, WK_PLANNER_NONE))
            worst = i;
    }
    return worst;
}

static void replace_slot(struct wk_planner *p, struct wk_planner_slot *s, uint32_t size)
{
    const uint32_t voters = s->n;
    bool some;

    /* Nobody can take over: who is gone or leaves goes, who is only silent stays. */
    for (uint32_t at = replace_goer(p, s); at < s->n && !s->fixed; at = replace_goer(p, s)) {
        const uint16_t node = s->wanted[at];
        const uint16_t to = replace_candidate(p, s, node, &some);
        if (to != WK_PLANNER_NONE) {
            replace_drop(p, s, at);
            replace_add(p, s, to);
        } else if (!some && p->nodes[node].goes && s->n > 1) {
            replace_drop(p, s, at);
        } else {
            break;
        }
    }
    while (s->n > size && !s->fixed)
        replace_drop(p, s, replace_surplus(p, s));
    while (s->n < size && !s->fixed) {
        uint16_t to = replace_candidate(p, s, WK_PLANNER_NONE, &some);
        if (to == WK_PLANNER_NONE)
            to = replace_absent(p, s);
        if (to == WK_PLANNER_NONE)
            break;
        replace_add(p, s, to);
    }
    /* All that are left of three or more can vote: any of them may be the one that goes on. */
    if (voters > 2 && s->n == 2 && s != &p->control)
        s->open = true;
}

/* Whether a group of this size can be placed so that it survives the loss of any zone. */
static bool replace_fits_zones(const struct wk_planner *p, uint32_t size)
{
    uint8_t in_zone[WK_NODE_ID_MAX + 1] = { 0 };
    uint32_t placed = 0;

    for (uint32_t i = 0; i < p->n_nodes; i++)
        placed += !p->nodes[i].goes && in_zone[p->nodes[i].zone]++ < size / 2;
    return placed >= size;
}

/* The controller survives what the slots survive, in nodes and in zones. */
static uint32_t replace_control_size(const struct wk_planner *p, uint32_t slot_size)
{
    const uint32_t size = wk_members_control_size(p->members);

    if (slot_size >= size || (replace_fits_zones(p, slot_size) && !replace_fits_zones(p, size)))
        return slot_size;
    return size;
}

void wk_planner_repair(struct wk_planner *p)
{
    const uint32_t size = wk_members_slot_size(p->m->replicas, p->members);

    if (size == 0)
        return; /* nobody may hold anything: all stays where it is */
    for (uint32_t i = 0; i < p->n_slots; i++)
        if (!p->slots[i].fixed)
            replace_slot(p, &p->slots[i], size);
    if (!p->control.fixed)
        replace_slot(p, &p->control, replace_control_size(p, size));
    if (!wk_planner_has(&p->control, p->control.leader))
        p->control.leader = WK_PLANNER_NONE;
}
