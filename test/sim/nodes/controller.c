#include "controller.h"

#include "base/level.h"
#include "cluster/standing.h"
#include "im/restored.h"
#include "store/damage.h"

static void controller_introduce(void *node, struct wk_buf *out)
{
    struct wk_members_claim claim;

    wk_control_self(((struct node *)node)->controller, &claim);
    wk_buf_bytes(out, &claim, sizeof(claim));
}

static bool controller_admits_tunnel(void *node, uint16_t from, wkim_slice introduction)
{
    const struct node *n = node;
    struct wk_members_claim claim;

    WK_ASSERT(introduction.n == sizeof(claim));
    memcpy(&claim, introduction.p, sizeof(claim));
    return claim.id == from && !wk_cluster_is_outdated(n->host.cluster) &&
           wk_control_meet(n->controller, &claim, true, NULL) <= WK_MEMBERS_REPLACES;
}

int controller_new(struct node *n, struct wk_cluster_options *o)
{
    static const uint16_t all[NODES_MAX] = { 1, 2, 3, 4, 5 };
    const struct wk_control_options options = {
        .self = { .id = n->id, .weight = 1, .level = WK_LEVEL_NEWEST },
        .list = all,
        .n_list = (uint32_t)n->world->plan.nodes,
        .replicas = 3,
        .shards = o->shards,
        .n_shards = o->n_shards,
        .store = o->store,
        .log = o->log,
        .clock = o->clock,
        .mark = im_restored_mark,
        .mark_op = IM_RESTORE_SET,
    };
    const int rc = wk_control_new(&n->controller, &options, NULL);

    wk_store_set_damaged(o->store, false); /* the simulated store outlives its process */
    o->identity = (struct wk_identity){ controller_introduce, controller_admits_tunnel, n };
    if (rc == WKIM_OK)
        o->control = wk_control_machine(n->controller);
    return rc;
}

static bool controller_meets(struct node *n, struct node *other, bool proved)
{
    struct wk_members_claim own, claim;

    if (wk_cluster_is_outdated(n->host.cluster))
        return false;
    wk_control_self(n->controller, &own);
    wk_control_self(other->controller, &claim);
    struct wkim_error why;
    const enum wk_members_verdict v = wk_control_meet(n->controller, &claim, proved, &why);

    if (v > WK_MEMBERS_REPLACES)
        world_trace(n->world, "n%u refuses n%u: %s", n->id, other->id, why.text);
    if (v == WK_MEMBERS_ROLLED_BACK && !wk_control_gave_up(other->controller, &own) &&
        wk_cluster_outdate(other->host.cluster))
        world_trace(n->world, "n%u hears from n%u that it is outdated", other->id, n->id);
    return v <= WK_MEMBERS_REPLACES;
}

bool controller_admits(void *world, uint16_t a, uint16_t b)
{
    const struct world *w = world;
    struct node *x = w->nodes[a - 1], *y = w->nodes[b - 1];

    if (!x->controller)
        return true;
    const bool one = controller_meets(x, y, false), other = controller_meets(y, x, false);

    return one && other && controller_meets(x, y, true) && controller_meets(y, x, true);
}

void controller_change(struct node *n, const struct wk_members_command *command)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_members_command(&b, command);
    struct wk_call *c =
        wk_sim_must(wk_call_new(WK_CONTROL_CHANGE, wk_blob_take(&b), NULL, wk_call_free));

    world_trace(n->world, "n%u is asked for change %u", n->id, command->op);
    c->slot = WK_SLOT_CONTROL;
    wk_call_send(n->host.cluster, c);
}

bool controller_is_member(const struct node *n)
{
    return n->host.up && wk_control_member(n->controller) &&
           !wk_cluster_is_outdated(n->host.cluster);
}

static const struct wk_slot *controller_leader(const struct node *n, uint32_t slot)
{
    const uint16_t id = wk_cluster_leader(n->host.cluster, slot);
    const struct node *leader = id ? n->world->nodes[id - 1] : NULL;

    if (!leader || !leader->host.up ||
        (leader != n && !wk_cluster_member_link(n->host.cluster, id)))
        return NULL;
    const struct wk_slot *s = wk_cluster_slot(leader->host.cluster, slot);

    return s->led ? s : NULL;
}

bool controller_serves_all(const struct node *n)
{
    bool serves = controller_is_member(n) && controller_leader(n, WK_SLOT_CONTROL);

    for (uint32_t slot = 0; serves && slot < n->world->plan.slots; slot++)
        serves = controller_leader(n, slot) != NULL;
    return serves;
}

static bool controller_slot_is_settled(const struct world *w, const struct wk_members *m,
                                       uint32_t slot)
{
    const struct wk_members_place *place = &wk_members_slot(m, slot)->place;
    const struct wk_slot *leader = controller_leader(w->nodes[0], slot);
    const uint32_t size = m->replicas < w->plan.nodes ? m->replicas : (uint32_t)w->plan.nodes;
    bool settled = place->n_wanted >= size && !leader->conf.joint &&
                   leader->conf.n_voters == wk_members_voters(place->n_wanted) &&
                   leader->conf.n_voters + leader->conf.n_learners == place->n_wanted;

    for (unsigned i = 0; settled && i < w->plan.nodes; i++) {
        const struct wk_cluster *c = w->nodes[i]->host.cluster;
        const struct wk_slot *s = wk_cluster_slot(c, slot);

        if (wk_members_place_has(place, w->nodes[i]->id))
            settled = wk_standing_own(c, slot) == WK_REPLICA_CURRENT &&
                      s->applied == leader->applied && wk_raft_last_index(s->raft) == s->applied;
        else
            settled = !s->open;
    }
    return settled;
}

bool controller_is_settled(struct world *w)
{
    for (unsigned i = 0; i < w->plan.nodes; i++)
        if (!controller_serves_all(w->nodes[i]))
            return false;
    const struct wk_members *m = wk_control_m(w->nodes[0]->controller);

    for (unsigned i = 0; i < w->plan.nodes; i++)
        if (wk_control_m(w->nodes[i]->controller)->version != m->version ||
            m->nodes[i].state != WK_MEMBERS_ACTIVE)
            return false;
    for (uint32_t slot = 0; slot < m->n_slots; slot++)
        if (!controller_slot_is_settled(w, m, slot))
            return false;
    return controller_slot_is_settled(w, m, WK_SLOT_CONTROL);
}

static void controller_print_members(struct wk_buf *out, const char *name, const uint64_t *members,
                                     uint8_t n)
{
    wk_buf_printf(out, " %s", name);
    for (uint8_t i = 0; i < n; i++)
        wk_buf_printf(out, " %llx", (unsigned long long)members[i]);
}

static void controller_trace_slot(const struct node *n, const struct wk_members *m, uint32_t slot)
{
    const struct wk_slot *s = wk_cluster_slot(n->host.cluster, slot);
    struct wk_buf b = WK_BUF_INIT;
    struct wk_raft_conf wanted;

    wk_members_conf(m, &wk_members_slot(m, slot)->place, &wanted);
    controller_print_members(&b, "wanted", wanted.voters, wanted.n_voters);
    controller_print_members(&b, "and", wanted.learners, wanted.n_learners);
    controller_print_members(&b, "voters", s->conf.voters, s->conf.n_voters);
    controller_print_members(&b, "learners", s->conf.learners, s->conf.n_learners);
    if (s->open)
        world_trace(n->world, "n%u slot %u: leader %llx applied %llu standing %d%.*s", n->id, slot,
                    (unsigned long long)s->leader, (unsigned long long)s->applied,
                    wk_standing_own(n->host.cluster, slot), (int)b.n, (const char *)b.p);
    wk_buf_fini(&b);
}

void controller_trace(const struct world *w)
{
    for (unsigned i = 0; i < w->plan.nodes; i++) {
        if (!controller_is_member(w->nodes[i]))
            continue;
        const struct wk_members *m = wk_control_m(w->nodes[i]->controller);

        for (uint32_t slot = 0; slot <= m->n_slots; slot++)
            controller_trace_slot(w->nodes[i], m, slot < m->n_slots ? slot : WK_SLOT_CONTROL);
    }
}
