#include "planner.h"
#include <stdlib.h>
#include "members/plan.h"
#include "node.h"

#define PLAN_US (200 * WK_SIM_MS)
#define REPORT_VALID_US WK_SIM_S
#define PLANS_PER_COUNT 10 /* on average, so some changes interrupt the one before */

struct planner {
    struct world *world;
    struct wk_members m;
    struct wk_timer timer;
    struct wk_rng rng;
    struct report {
        struct wk_plan_slot slot;
        uint64_t version, at_us;
        uint8_t voters; /* when it was last settled */
    } reports[SLOTS_MAX];
};

static void planner_apply(struct planner *p, struct wk_buf *command)
{
    if (command->n && wk_members_apply(&p->m, wk_buf_slice(command), NULL) != WKIM_OK)
        abort();
    wk_buf_fini(command);
}

static void planner_plan(struct planner *p)
{
    struct wk_plan_node nodes[NODES_MAX];
    struct wk_plan_slot slots[SLOTS_MAX];
    const struct wk_plan_view view = { .nodes = nodes, .slots = slots };
    const bool bootstraps = p->m.slots[0].n_first == 0;
    struct wk_buf command = WK_BUF_INIT;

    for (uint32_t i = 0; i < p->m.n_nodes; i++)
        nodes[i] = (struct wk_plan_node){ .answers = bootstraps || p->world->nodes[i]->host.up };
    for (uint32_t i = 0; i < p->m.n_slots; i++) {
        const struct report *r = &p->reports[i];

        slots[i] = r->slot;
        slots[i].leads &= p->world->time.now_us < r->at_us + REPORT_VALID_US;
        slots[i].busy |= r->version < p->m.slots[i].changed;
    }
    if (wk_members_plan(&p->m, &view, &command) != WKIM_OK)
        abort();
    planner_apply(p, &command);
}

static void planner_tick(struct wk_timer *t)
{
    struct planner *p = WK_CONTAINER(t, struct planner, timer);
    struct wk_members_command c = { .op = WK_MEMBERS_REPLICAS, .replicas = p->m.replicas };
    struct wk_buf command = WK_BUF_INIT;

    if (p->world->calm)
        c.replicas = p->m.n_nodes;
    else if (draw(&p->rng, PLANS_PER_COUNT) == 0)
        c.replicas = 1 + 2 * (uint32_t)draw(&p->rng, (p->m.n_nodes + 1) / 2);
    if (c.replicas != p->m.replicas)
        world_trace(p->world, "replica count %u", c.replicas);
    wk_members_command(&command, &c);
    planner_apply(p, &command);
    planner_plan(p);
    wk_sim_arm(&p->world->time, t, PLAN_US);
}

struct planner *planner_new(struct world *w)
{
    if (w->plan.moves != MOVES_PLANNED || w->plan.nodes < 3 || w->plan.nodes % 2 == 0)
        return NULL;
    struct planner *p = wk_sim_must(calloc(1, sizeof(*p)));
    struct wk_members_node nodes[NODES_MAX];
    struct wk_buf command = WK_BUF_INIT;

    p->world = w;
    p->timer.fire = planner_tick;
    world_rng(w, &p->rng, 'P', 0);
    for (uint32_t id = 1; id <= w->plan.nodes; id++)
        nodes[id - 1] =
            (struct wk_members_node){ .id = (uint16_t)id, .weight = 1, .uuid = { (uint8_t)id } };
    wk_members_command(&command,
                       &(struct wk_members_command){ .op = WK_MEMBERS_FOUND,
                                                     .cluster = { 1 },
                                                     .n_slots = (uint32_t)w->plan.slots,
                                                     .replicas = (uint32_t)w->plan.nodes,
                                                     .nodes = nodes,
                                                     .n_nodes = (uint32_t)w->plan.nodes });
    planner_apply(p, &command);
    planner_plan(p);
    wk_sim_arm(&w->time, &p->timer, PLAN_US);
    return p;
}

void planner_free(struct planner *p)
{
    if (p)
        wk_members_fini(&p->m);
    free(p);
}

const struct wk_members_place *planner_place(const struct planner *p, uint32_t slot)
{
    return &p->m.slots[slot].place;
}

void planner_report(struct planner *p, uint32_t slot, const struct wk_step *step)
{
    struct report *r = &p->reports[slot];

    r->slot =
        (struct wk_plan_slot){ .leads = true, .busy = step->busy, .arriving = step->arriving };
    r->version = p->m.version;
    r->at_us = p->world->time.now_us;
    if (step->busy || p->world->calm)
        return;
    p->world->count.grown += r->voters && step->conf.n_voters > r->voters;
    p->world->count.shrunk += step->conf.n_voters < r->voters;
    r->voters = step->conf.n_voters;
}

bool planner_is_full(const struct planner *p)
{
    for (uint32_t i = 0; i < p->m.n_slots; i++)
        if (p->m.slots[i].place.n_wanted < p->m.n_nodes)
            return false;
    return true;
}
