#include "members/plan.h"
#include "base/mem.h"
#include "members/planner.h"
#include "members/recovery.h"

static uint16_t plan_index(const struct wk_members *m, uint16_t id)
{
    const struct wk_members_node *n = wk_members_node(m, id);

    return n ? (uint16_t)(n - m->nodes) : WK_PLANNER_NONE;
}

static void plan_nodes(struct wk_planner *p, const struct wk_plan_view *v)
{
    for (uint32_t i = 0; i < p->n_nodes; i++) {
        const struct wk_members_node *n = &p->m->nodes[i];
        struct wk_planner_node *to = &p->nodes[i];
        const bool stays = n->state == WK_MEMBERS_ACTIVE || n->state == WK_MEMBERS_JOINING;
        to->awaited = n->state == WK_MEMBERS_AWAITED;
        to->goes = !(stays || to->awaited) || n->weight == 0;
        to->lost = v->nodes[i].lost;
        to->joins = n->state == WK_MEMBERS_JOINING && n->weight > 0 && !to->lost;
        to->holds = n->state == WK_MEMBERS_ACTIVE && n->weight > 0;
        to->takes = to->holds && !to->lost && v->nodes[i].answers && !v->nodes[i].unlinked;
        to->weight = n->weight ? n->weight : 1;
        to->zone = (uint16_t)i;
        for (uint16_t k = 0; *n->zone && k < i; k++) {
            if (strcmp(p->m->nodes[k].zone, n->zone) == 0) {
                to->zone = k;
                break;
            }
        }
        p->zones |= to->zone != i;
    }
}

/* A group that shrinks towards such nodes keeps other voters, and would never finish. */
static bool plan_lacks_majority(const struct wk_planner *p, const struct wk_planner_slot *s)
{
    uint32_t lost = 0;

    for (uint32_t i = 0; i < wk_members_voters(s->n); i++)
        lost += p->nodes[s->wanted[i]].lost;
    return lost > wk_members_voters(s->n) / 2;
}

/* A recovered group has one voter, which takes no second one without a third.  So it may wait for a
 * lost node although the one that it names as arriving is there. */
static bool plan_names_lost_node(const struct wk_planner *p, const struct wk_planner_slot *s)
{
    for (uint32_t i = 0; i < s->n; i++)
        if (wk_members_is_lost(&p->m->nodes[s->wanted[i]]))
            return true;
    return false;
}

static void plan_slot(struct wk_planner *p, const struct wk_members_slot *s,
                      const struct wk_plan_slot *v, struct wk_planner_slot *to)
{
    const uint16_t arriving = v->arriving ? plan_index(p->m, v->arriving) : WK_PLANNER_NONE;

    to->n = s->place.n_wanted;
    for (uint32_t i = 0; i < to->n; i++)
        to->wanted[i] = plan_index(p->m, s->place.wanted[i]);
    to->leader = s->place.leader ? plan_index(p->m, s->place.leader) : WK_PLANNER_NONE;
    to->fresh = to->open = s->n_first == 0 && s != &p->m->control;
    to->placed = s->placed;
    to->led = s->led;
    /* Who was to arrive and cannot any more is replaced like others; the slot would wait for ever.
     */
    const bool hopeless = arriving != WK_PLANNER_NONE
                              ? p->nodes[arriving].goes || p->nodes[arriving].lost
                              : v->leads && plan_lacks_majority(p, to);
    const bool recovers = v->leads && plan_names_lost_node(p, to);

    to->fixed = !to->fresh && !hopeless && !recovers && (v->busy || !v->leads);
    if (v->busy && arriving != WK_PLANNER_NONE)
        p->nodes[arriving].arriving++;
}

static void plan_slots(struct wk_planner *p, const struct wk_plan_view *v)
{
    for (uint32_t i = 0; i < p->n_slots; i++) {
        struct wk_planner_slot *s = &p->slots[i];
        plan_slot(p, &p->m->slots[i], &v->slots[i], s);
        for (uint32_t k = 0; k < s->n; k++)
            p->nodes[s->wanted[k]].copies++;
        if (s->leader != WK_PLANNER_NONE)
            p->nodes[s->leader].leads++;
    }
    plan_slot(p, &p->m->control, &v->control, &p->control);
    for (uint32_t i = 0; i < p->n_nodes; i++) {
        const struct wk_planner_node *n = &p->nodes[i];
        p->members += n->holds || n->awaited || n->joins || (!n->goes && n->copies > 0);
    }
}

/* The place as the document has it; false: nothing changed. */
static bool plan_result(const struct wk_planner *p, uint32_t slot, struct wk_members_placed *out)
{
    const struct wk_planner_slot *s = slot == WK_MEMBERS_CONTROL ? &p->control : &p->slots[slot];
    const struct wk_members_place *old = &wk_members_slot(p->m, slot)->place;
    struct wk_members_place *to = &out->place;

    memset(out, 0, sizeof(*out));
    out->slot = slot;
    to->n_wanted = s->n;
    for (uint32_t i = 0; i < s->n; i++)
        to->wanted[i] = p->m->nodes[s->wanted[i]].id;
    to->leader = s->leader == WK_PLANNER_NONE ? 0 : p->m->nodes[s->leader].id;
    return s->n > 0 && !wk_members_place_same(to, old);
}

static int plan_write(const struct wk_planner *p, struct wk_buf *out)
{
    struct wk_members_placed *places = wk_malloc((p->n_slots + 1) * sizeof(*places));
    struct wk_members_command c = { .op = WK_MEMBERS_PLACE,
                                    .seen = p->m->version,
                                    .places = places };
    const size_t before = out->n;

    if (!places)
        return WKIM_ENOMEM;
    c.n_places += plan_result(p, WK_MEMBERS_CONTROL, &places[c.n_places]);
    for (uint32_t i = 0; i < p->n_slots; i++)
        c.n_places += plan_result(p, i, &places[c.n_places]);
    if (c.n_places > 0)
        wk_members_command(out, &c);
    wk_free(places);
    if (!out->oom)
        return WKIM_OK;
    out->n = before;
    return WKIM_ENOMEM;
}

int wk_members_plan(const struct wk_members *m, const struct wk_plan_view *v, struct wk_buf *out)
{
    struct wk_planner p = { .m = m, .n_nodes = m->n_nodes, .n_slots = m->n_slots };

    p.nodes = wk_calloc(m->n_nodes, sizeof(*p.nodes));
    p.slots = wk_calloc(m->n_slots, sizeof(*p.slots));
    int rc = p.nodes && p.slots ? WKIM_OK : WKIM_ENOMEM;
    if (rc == WKIM_OK) {
        plan_nodes(&p, v);
        plan_slots(&p, v);
        wk_planner_repair(&p);
        wk_planner_balance(&p);
        rc = wk_planner_lead(&p);
    }
    if (rc == WKIM_OK)
        rc = plan_write(&p, out);
    wk_free(p.nodes);
    wk_free(p.slots);
    return rc;
}
