#include "members/recovery.h"

#include <stdlib.h>

#include "base/level.h"
#include "base/mem.h"
#include "members/internal.h"

#define BACKUP "docs/operations/restore.md#restore-a-backup"

struct check {
    const struct wk_recovery_view *v;
    struct wk_recovery_plan *plan;
    struct wkim_error *err;
    struct wk_node_set replaced; /* survivors whose earlier data a group without a majority needs */
};

/* The surviving replicas of one group. */
struct group {
    uint32_t slot;
    struct wk_raft_survivor of[WK_MEMBERS_NODES_MAX];
    size_t n;
};

uint32_t wk_node_set_count(const struct wk_node_set *s)
{
    uint32_t count = 0;

    for (size_t i = 0; i < sizeof(s->bits); i++)
        count += (uint32_t)__builtin_popcount(s->bits[i]);
    return count;
}

bool wk_members_gave_up(const struct wk_members *m, const struct wk_members_claim *c)
{
    const struct wk_members_node *n = wk_members_node(m, c->id);

    if (!n || memcmp(c->cluster, m->cluster, sizeof(m->cluster)) != 0)
        return false;
    if (memcmp(n->uuid, c->uuid, sizeof(n->uuid)) == 0)
        return wk_members_is_lost(n);
    return c->generation / WK_RECOVERY_GENERATIONS < n->generation / WK_RECOVERY_GENERATIONS;
}

/* ---- nodes ----------------------------------------------------------------------------------- */

static const struct wk_recovery_report *recovery_report(const struct check *c, uint16_t node)
{
    for (size_t i = 0; i < c->v->n_reports; i++)
        if (c->v->reports[i].node == node)
            return &c->v->reports[i];
    return NULL;
}

static bool recovery_survives(const struct check *c, const struct wk_members_node *n)
{
    const struct wk_recovery_report *r = recovery_report(c, n->id);

    return n->state != WK_MEMBERS_REMOVED && r && r->code == WKIM_OK &&
           memcmp(r->uuid, n->uuid, sizeof(n->uuid)) == 0;
}

/* The first survivor that sees the node; 0: none. */
static uint16_t recovery_seen_by(const struct check *c, uint16_t node)
{
    for (const struct wk_recovery_report *r = c->v->reports; r < c->v->reports + c->v->n_reports;
         r++)
        if (wk_node_set_has(&c->plan->survivors, r->node) && wk_node_set_has(&r->sees, node))
            return r->node;
    return 0;
}

static int recovery_refuse_answering(const struct check *c, uint16_t node)
{
    return wk_fail(c->err, WKIM_EDENIED,
                   "node %u answers with its data: name only the nodes whose data is lost for good",
                   node);
}

/* Of a member that has not reported with its data. */
static int recovery_check_missing(const struct check *c, const struct wk_members_node *n)
{
    const struct wk_recovery_report *r = recovery_report(c, n->id);
    const uint16_t seen = recovery_seen_by(c, n->id);
    struct wkim_error why;

    if (c->v->refuses && c->v->refuses(c->v->user, n->id, &why))
        return wk_fail(c->err, WKIM_EDENIED, "node %u runs, or did a moment ago: %.200s", n->id,
                       why.text);
    if (wk_node_set_has(&c->plan->named, n->id) && seen && !r)
        return wk_fail(c->err, WKIM_EDENIED,
                       "node %u answers node %u, so it is not lost: run `wkim-server status` there",
                       n->id, seen);
    if (wk_node_set_has(&c->plan->named, n->id))
        return seen ? recovery_refuse_answering(c, n->id) : WKIM_OK;
    if (r && r->code == WKIM_OK)
        return wk_fail(c->err, WKIM_EDENIED,
                       "node %u runs without its data: mount its disk, or name it too if the data "
                       "is lost for good",
                       n->id);
    return wk_fail(c->err, WKIM_EDENIED,
                   "node %u does not answer this node: start it with its data, or name it too if "
                   "that is lost for good",
                   n->id);
}

static int recovery_check_nodes(struct check *c)
{
    const struct wk_members *m = c->v->m;
    int rc = WKIM_OK;

    for (uint16_t id = 0; id <= WK_NODE_ID_MAX; id++)
        if (wk_node_set_has(&c->plan->named, id) && !wk_members_node(m, id))
            return wk_fail(c->err, WKIM_EINVAL, "the cluster has no node %u", id);
    for (const struct wk_members_node *n = m->nodes; n < m->nodes + m->n_nodes; n++) {
        if (!recovery_survives(c, n))
            continue;
        wk_node_set_add(&c->plan->survivors, n->id);
        c->plan->term = wk_raft_term_covering(c->plan->term, recovery_report(c, n->id)->term);
        /* Only the successor of lost data may answer; recovery_check_named knows which are. */
        if (!n->generation && wk_node_set_has(&c->plan->named, n->id))
            return recovery_refuse_answering(c, n->id);
    }
    for (const struct wk_members_node *n = m->nodes; !c->v->named && n < m->nodes + m->n_nodes; n++)
        if (n->state != WK_MEMBERS_REMOVED && !recovery_survives(c, n) &&
            !recovery_seen_by(c, n->id))
            wk_node_set_add(&c->plan->named, n->id);
    for (const struct wk_members_node *n = m->nodes; rc == WKIM_OK && n < m->nodes + m->n_nodes;
         n++)
        if (n->state != WK_MEMBERS_REMOVED && !recovery_survives(c, n))
            rc = recovery_check_missing(c, n);
    return rc;
}

/* The i-th, in a circle, of the survivors that may hold replicas; 0: there is none. */
static uint16_t recovery_storing_survivor(const struct check *c, uint32_t i)
{
    const struct wk_members *m = c->v->m;
    uint16_t ids[WK_MEMBERS_NODES_MAX];
    uint32_t count = 0;

    for (const struct wk_members_node *n = m->nodes; n < m->nodes + m->n_nodes; n++)
        if (n->weight && wk_node_set_has(&c->plan->survivors, n->id) &&
            count < WK_MEMBERS_NODES_MAX)
            ids[count++] = n->id;
    return count ? ids[i % count] : 0;
}

/* ---- groups ---------------------------------------------------------------------------------- */

static int recovery_order(const void *a, const void *b)
{
    const struct wk_recovery_replica *x = a, *y = b;

    if (x->slot != y->slot)
        return x->slot < y->slot ? -1 : 1;
    return (x->state.member > y->state.member) - (x->state.member < y->state.member);
}

/* Takes the replicas of g->slot from the sorted ones, from *next on. */
static int recovery_gather(const struct check *c, struct group *g, size_t *next)
{
    g->n = 0;
    for (; *next < c->v->n_replicas && c->v->replicas[*next].slot <= g->slot; ++*next) {
        const struct wk_recovery_replica *r = &c->v->replicas[*next];
        const uint16_t node = (uint16_t)r->state.member;

        if (r->slot != g->slot || node > WK_NODE_ID_MAX ||
            !wk_node_set_has(&c->plan->survivors, node) || g->n == WK_MEMBERS_NODES_MAX)
            continue;
        if (r->state.state == WK_SURVIVOR_BUSY)
            return wk_fail(c->err, WKIM_EAGAIN, "node %u is still applying its log: try again",
                           node);
        g->of[g->n++] = r->state;
    }
    return WKIM_OK;
}

/* `proceed` can put new data under an id whose vote a group still needs. */
static void recovery_note_replaced(struct check *c, const uint64_t *members, uint8_t n)
{
    for (uint8_t i = 0; i < n; i++) {
        const struct wk_members_node *node = wk_members_node(c->v->m, (uint16_t)members[i]);

        if (node && (node->state == WK_MEMBERS_REMOVED || wk_members_id(node) != members[i]))
            wk_node_set_add(&c->replaced, node->id);
    }
}

static void recovery_note_needed(struct check *c, const struct group *g)
{
    const struct wk_members_slot *s = wk_members_slot(c->v->m, g->slot);
    const struct wk_raft_survivor *best = wk_raft_survivor_best(g->of, g->n);

    if (best && best->last_index) {
        recovery_note_replaced(c, best->committed.voters, best->committed.n_voters);
        recovery_note_replaced(c, best->newest.voters, best->newest.n_voters);
        return;
    }
    /* Nobody knows its members any more. */
    for (uint8_t i = 0; g->slot != WK_MEMBERS_CONTROL && i < s->place.n_wanted; i++)
        if (wk_members_node(c->v->m, s->place.wanted[i])->generation)
            wk_node_set_add(&c->replaced, s->place.wanted[i]);
}

static void recovery_continue(const struct group *g, const struct wk_raft_survivor *best,
                              struct wk_recovery_slot *out)
{
    const struct wk_raft_survivor *rows = best;

    out->conf.voters[0] = best->member;
    for (const struct wk_raft_survivor *s = g->of; s < g->of + g->n; s++) {
        if (s == best || s->state != WK_SURVIVOR_RUNS || !s->last_index ||
            out->conf.n_learners == WK_RAFT_PEERS_MAX - 1)
            continue;
        out->conf.learners[out->conf.n_learners++] = s->member;
        if (rows->lossy && !s->lossy)
            rows = s;
    }
    out->node = (uint16_t)rows->member;
    out->rows = rows->lossy ? WK_RECOVERY_LOSSY : WK_RECOVERY_INTACT;
    if (best->state == WK_SURVIVOR_COPIES)
        out->rows = WK_RECOVERY_PARTIAL;
}

static int recovery_check_slot(struct check *c, const struct group *g)
{
    struct wk_recovery_plan *p = c->plan;
    const struct wk_raft_survivor *best = wk_raft_survivor_best(g->of, g->n);

    if (!c->v->m->slots[g->slot].n_first || wk_raft_survivors_suffice(g->of, g->n))
        return WKIM_OK;
    for (const struct wk_raft_survivor *s = g->of; s < g->of + g->n; s++) {
        if (s->state != WK_SURVIVOR_STOPPED && s->state != WK_SURVIVOR_UNFIT)
            continue;
        p->verdict = WK_RECOVERY_BLOCKED;
        return wk_fail(c->err, WKIM_EDENIED,
                       "node %u cannot open its replica of slot %u, which may be the best one: "
                       "fix its disk, or stop it and run `wkim-server repair-data --lossy`",
                       (uint16_t)s->member, g->slot);
    }
    struct wk_recovery_slot *s = &p->slots[p->n_slots++];

    recovery_note_needed(c, g);
    *s = (struct wk_recovery_slot){ .slot = g->slot, .conf.n_voters = 1 };
    if (best && best->last_index) {
        recovery_continue(g, best, s);
    } else {
        s->rows = WK_RECOVERY_EMPTY;
        s->node = recovery_storing_survivor(c, g->slot);
        s->conf.voters[0] = wk_members_id(wk_members_node(c->v->m, s->node));
    }
    p->n_without_replica += s->rows == WK_RECOVERY_EMPTY || s->rows == WK_RECOVERY_PARTIAL;
    return WKIM_OK;
}

/* Its whole state is the metadata, which every survivor has.  So any of them can continue it. */
static void recovery_check_controller(struct check *c, const struct group *g)
{
    const struct wk_raft_survivor *best = wk_raft_survivor_best(g->of, g->n);
    const struct wk_members_node *n =
        best ? wk_members_node(c->v->m, (uint16_t)best->member) : NULL;

    c->plan->controller_begun = best && wk_era(best->last_term) >= wk_era(c->v->m->version);
    c->plan->controller_lost =
        !c->plan->controller_begun || !wk_raft_survivors_suffice(g->of, g->n);
    c->plan->controller = n && n->weight ? n->id : recovery_storing_survivor(c, 0);
    for (const struct wk_raft_survivor *s = g->of; s < g->of + g->n; s++)
        c->plan->old_controller_runs |=
            s->last_index && wk_era(s->last_term) < wk_era(c->v->m->version);
    if (c->plan->controller_lost)
        recovery_note_needed(c, g);
}

static int recovery_check_groups(struct check *c)
{
    const struct wk_members *m = c->v->m;
    struct group *g = wk_malloc(sizeof(*g));
    size_t next = 0;
    int rc = WKIM_OK;

    c->plan->slots = wk_calloc(m->n_slots, sizeof(*c->plan->slots));
    if (!g || !c->plan->slots) {
        wk_free(g);
        return wk_fail(c->err, WKIM_ENOMEM, "out of memory");
    }
    if (c->v->n_replicas)
        qsort(c->v->replicas, c->v->n_replicas, sizeof(*c->v->replicas), recovery_order);
    for (uint32_t i = 0; rc == WKIM_OK && i <= m->n_slots; i++) {
        g->slot = i < m->n_slots ? i : WK_MEMBERS_CONTROL;
        rc = recovery_gather(c, g, &next);
        if (rc == WKIM_OK && i < m->n_slots)
            rc = recovery_check_slot(c, g);
        else if (rc == WKIM_OK)
            recovery_check_controller(c, g);
    }
    wk_free(g);
    return rc;
}

/* ---- the verdict ----------------------------------------------------------------------------- */

/* The first named node that is still a member, and has no data; 0: none. */
static uint16_t recovery_newly_lost(const struct check *c)
{
    const struct wk_members *m = c->v->m;

    for (const struct wk_members_node *n = m->nodes; n < m->nodes + m->n_nodes; n++)
        if (n->state != WK_MEMBERS_REMOVED && !wk_node_set_has(&c->plan->survivors, n->id))
            return n->id;
    return 0;
}

static int recovery_check_named(struct check *c)
{
    const struct wk_members *m = c->v->m;
    struct wk_recovery_plan *p = c->plan;

    for (const struct wk_members_node *n = m->nodes; n < m->nodes + m->n_nodes; n++) {
        const bool answers = wk_node_set_has(&p->survivors, n->id);

        if (!c->v->named && p->begun && wk_members_is_lost(n))
            wk_node_set_add(&p->named, n->id);
        if (answers && wk_node_set_has(&p->named, n->id) && !p->begun &&
            !wk_node_set_has(&c->replaced, n->id))
            return recovery_refuse_answering(c, n->id);
    }
    if (wk_node_set_count(&p->named))
        return WKIM_OK;
    /* No member is missing.  Once a recovery has begun, any replaced node stands for it. */
    p->named = c->replaced;
    for (uint32_t i = 0; p->begun && i < m->n_nodes && !wk_node_set_count(&p->named); i++)
        if (m->nodes[i].generation)
            wk_node_set_add(&p->named, m->nodes[i].id);
    return WKIM_OK;
}

static int recovery_check_need(struct check *c, uint16_t newly_lost)
{
    struct wk_recovery_plan *p = c->plan;

    if (!p->n_slots && !p->controller_lost) {
        p->verdict = WK_RECOVERY_NEEDLESS;
        if (!newly_lost)
            return wk_fail(c->err, WKIM_EDENIED,
                           "every group has a majority, and the named nodes are no members any "
                           "more: there is nothing to recover");
        return wk_fail(c->err, WKIM_EDENIED,
                       "every group still has a majority: replace node %u by starting it with an "
                       "empty data directory, or run `wkim-server discard %u`",
                       newly_lost, newly_lost);
    }
    if (p->n_without_replica && !c->v->lossy) {
        p->verdict = WK_RECOVERY_NEEDS_LOSSY;
        return wk_fail(c->err, WKIM_EDENIED,
                       "%u slots have no surviving replica: restore a backup (" BACKUP
                       "), or pass --lossy to start them empty",
                       p->n_without_replica);
    }
    p->verdict = WK_RECOVERY_POSSIBLE;
    return WKIM_OK;
}

/* What always holds of a plan that may be carried out. */
static void recovery_check_plan(const struct wk_members *m, const struct wk_recovery_plan *p)
{
    WK_ASSERT(wk_node_set_has(&p->survivors, p->controller));
    WK_ASSERT(wk_era(p->term) >= wk_era(m->version) + !p->begun);
    for (const struct wk_members_node *n = m->nodes; n < m->nodes + m->n_nodes; n++)
        WK_ASSERT(n->state == WK_MEMBERS_REMOVED || wk_node_set_has(&p->named, n->id) ||
                  wk_node_set_has(&p->survivors, n->id));
    for (const struct wk_recovery_slot *s = p->slots; s < p->slots + p->n_slots; s++) {
        WK_ASSERT(s->conf.n_voters == 1 && wk_node_set_has(&p->survivors, s->node));
        WK_ASSERT(wk_node_set_has(&p->survivors, (uint16_t)s->conf.voters[0]));
    }
}

int wk_recovery_check(const struct wk_recovery_view *v, struct wk_recovery_plan *out,
                      struct wkim_error *err)
{
    struct check c = { .v = v, .plan = out, .err = err };

    *out = (struct wk_recovery_plan){ .verdict = WK_RECOVERY_REFUSED };
    if (v->named)
        out->named = *v->named;
    int rc = recovery_check_nodes(&c);

    if (rc == WKIM_OK && !recovery_storing_survivor(&c, 0))
        rc = wk_fail(err, WKIM_EDENIED, "no survivor stores data: restore a backup (" BACKUP ")");
    if (rc == WKIM_OK)
        rc = recovery_check_groups(&c);
    if (rc == WKIM_EAGAIN || rc == WKIM_ENOMEM)
        out->verdict = WK_RECOVERY_UNKNOWN;
    if (rc != WKIM_OK)
        return rc;
    const uint16_t newly_lost = recovery_newly_lost(&c);
    const uint64_t era = wk_era(v->m->version);

    out->begun = era && !newly_lost && !out->controller_begun &&
                 wk_node_set_has(&out->survivors, v->m->control.place.wanted[0]);
    if (out->begun)
        out->controller = v->m->control.place.wanted[0];
    out->term = wk_raft_term_of_recovery(out->term, era + !out->begun);
    rc = recovery_check_named(&c);
    if (rc == WKIM_OK)
        rc = recovery_check_need(&c, newly_lost);
    if (rc == WKIM_OK)
        recovery_check_plan(v->m, out);
    return rc;
}

void wk_recovery_plan_fini(struct wk_recovery_plan *p)
{
    wk_free(p->slots);
    p->slots = NULL;
}

/* ---- the next era ---------------------------------------------------------------------------- */

/* A repeated recovery continues its remaining slots in a later era than the first ones.  The
 * metadata must say so beforehand: a later recovery may find no replica that knows of that era, and
 * would then give out its sequence numbers again. */
bool wk_recovery_needs_era(const struct wk_members *m, const struct wk_recovery_plan *p)
{
    return !p->begun || (p->n_slots && wk_era(p->term) > wk_era(m->version));
}

/* The slots keep their places, and the planner replaces the lost nodes in them as it does after a
 * discard.  Every record counts as changed, because other copies may be of a history that is
 * lost. */
void wk_recovery_begin(struct wk_members *m, const struct wk_recovery_plan *p, uint64_t epoch)
{
    WK_ASSERT(p->verdict == WK_RECOVERY_POSSIBLE && wk_era(p->term) > wk_era(m->version));
    m->version = wk_era(p->term) << WK_ERA_SHIFT;
    if (p->n_slots)
        m->epoch = epoch > m->epoch ? epoch : m->epoch + 1;
    if (m->level < WK_LEVEL_FLOOR)
        m->level = WK_LEVEL_FLOOR;
    for (struct wk_members_node *n = m->nodes; n < m->nodes + m->n_nodes; n++) {
        n->changed = m->version;
        if (!wk_node_set_has(&p->named, n->id) || wk_node_set_has(&p->survivors, n->id) ||
            wk_members_is_lost(n))
            continue;
        n->state = WK_MEMBERS_REMOVED;
        n->absent = false;
        n->generation = (n->generation / WK_RECOVERY_GENERATIONS + 1) * WK_RECOVERY_GENERATIONS;
    }
    for (struct wk_members_slot *s = m->slots; s < m->slots + m->n_slots; s++)
        s->changed = m->version;
    m->control.changed = m->version;
    m->control.placed = m->control.led = false;
    m->control.place = (struct wk_members_place){ .wanted = { p->controller }, .n_wanted = 1 };
}
