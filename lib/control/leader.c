/* What the controller's leader does: it knows who answers and how slots are, and has the planner
 * improve the document.  @home */
#include "control/internal.h"
#include "base/mem.h"
#include "cluster/standing.h"
#include "control/survivor.h"

/* By then a leader without a majority has stepped down, and its last report has expired. */
#define JUST_LEFT_MS (3 * (uint64_t)WK_CONTROL_SILENT_MS)

/* ---- proposals ------------------------------------------------------------------------------- */

struct proposal {
    struct wk_call call;
    struct wk_control *k;
};

static void leader_proposed(struct wk_call *c)
{
    struct proposal *p = WK_CONTAINER(c, struct proposal, call);

    p->k->planning = false;
    wk_call_fini(c);
    wk_free(p);
}

void wk_control_propose(struct wk_control *k, struct wk_buf *command_take)
{
    struct wk_buf *b = command_take;
    struct wk_blob *in = b->oom || !b->n ? NULL : wk_blob_copy(b->p, b->n);
    struct proposal *p = in ? wk_malloc(sizeof(*p)) : NULL;

    wk_buf_fini(b);
    if (!p) {
        wk_blob_unref(in);
        return;
    }
    wk_call_init(&p->call, WK_CONTROL_CHANGE, in, leader_proposed);
    p->k = k;
    p->call.origin = k->home;
    k->planning = true;
    wk_slot_send(wk_cluster_slot(k->cluster, WK_SLOT_CONTROL), &p->call);
}

/* ---- view ------------------------------------------------------------------------------------ */

struct view {
    struct wk_plan_view v;
    struct wk_plan_node *nodes;
    struct wk_plan_slot *slots;
};

static void leader_view_node(const struct wk_control *k, const struct wk_members_node *n,
                             struct wk_plan_node *out)
{
    const struct wk_control_peer *p = k->peers[n->id];
    /* Silence is counted from the day on which this node began to listen. */
    const uint64_t heard = p && p->heard_ms > k->leads_ms ? p->heard_ms : k->leads_ms;
    const uint64_t silent = k->home->now_ms - heard;

    out->answers = n->id == k->own.id || (p && p->heard_ms && silent < WK_CONTROL_SILENT_MS);
    out->unlinked = n->id != k->own.id && !wk_cluster_linked(k->cluster, n->id);
    out->refuses = out->unlinked && wk_control_refuses(k, n->id);
    out->just_left = !out->answers && silent < JUST_LEFT_MS;
    out->lost = !out->answers && silent >= WK_PLAN_SILENT_MS;
}

static struct wk_plan_slot leader_view_slot(const struct wk_control *k, uint32_t slot,
                                            uint64_t changed)
{
    const struct wk_control_report *r = &k->reports[slot];

    if (!r->heard_ms || k->home->now_ms - r->heard_ms >= WK_CONTROL_SILENT_MS)
        return (struct wk_plan_slot){ 0 };
    return (struct wk_plan_slot){ .leads = true,
                                  .busy = r->busy || r->version < changed,
                                  .arriving = r->arriving,
                                  .percent = r->percent };
}

/* How the slots are that this node leads itself; its own report comes with no pulse. */
static void leader_own_reports(struct wk_control *k)
{
    for (uint32_t i = 0; i <= wk_cluster_slot_count(k->cluster); i++) {
        const uint32_t s = atomic_load_explicit(&k->slots[i], memory_order_relaxed);
        if (s & 1)
            k->reports[i] = (struct wk_control_report){ .heard_ms = k->home->now_ms,
                                                        .version = wk_control_slots_version(k),
                                                        .node = k->own.id,
                                                        .arriving = (uint16_t)(s >> 16),
                                                        .percent = (uint8_t)(s >> 8 & 0xff),
                                                        .busy = s >> 1 & 0x7f };
    }
}

static int leader_view(struct wk_control *k, struct view *out)
{
    const struct wk_members *m = wk_control_m(k);

    out->nodes = wk_calloc(m->n_nodes, sizeof(*out->nodes));
    out->slots = wk_calloc(m->n_slots, sizeof(*out->slots));
    out->v = (struct wk_plan_view){ .nodes = out->nodes, .slots = out->slots };
    if (!out->nodes || !out->slots)
        return WKIM_ENOMEM;
    leader_own_reports(k);
    for (uint32_t i = 0; i < m->n_nodes; i++)
        leader_view_node(k, &m->nodes[i], &out->nodes[i]);
    for (uint32_t i = 0; i < m->n_slots; i++)
        out->slots[i] = leader_view_slot(k, i, m->slots[i].changed);
    out->v.control = leader_view_slot(k, m->n_slots, m->control.changed);
    for (uint32_t i = 0; i <= m->n_slots; i++) {
        const struct wk_plan_slot *s = i < m->n_slots ? &out->slots[i] : &out->v.control;
        out->v.changing += s->busy || !s->leads;
    }
    return WKIM_OK;
}

static void leader_view_fini(struct view *v)
{
    wk_free(v->nodes);
    wk_free(v->slots);
}

/* Pulses go only to the leader, so a new one has yet to hear nodes that have run all along.
 * Returns whether there are such nodes. */
static bool leader_excuse_unheard(const struct wk_control *k, const struct wk_members *m,
                                  struct view *v)
{
    const bool is_new = k->home->now_ms - k->leads_ms < WK_CONTROL_SILENT_MS;
    bool any = false;

    for (uint32_t i = 0; is_new && i < m->n_nodes; i++)
        if (!v->nodes[i].answers && wk_cluster_member_link(k->cluster, m->nodes[i].id))
            any = v->nodes[i].answers = true;
    return any;
}

/* Leaders of slots serve before they report, and people ask for what is served. */
static void leader_note(struct wk_control *k, const struct wk_members *m, struct view *v)
{
    struct wk_note notes[WK_CONTROL_NOTES_MAX];
    struct wk_notes list = { .p = notes, .max = WK_CONTROL_NOTES_MAX };

    for (uint32_t i = 0; i < m->n_slots; i++) {
        const uint16_t leader = wk_cluster_leader(k->cluster, i);
        v->slots[i].leads |=
            leader && (leader == k->own.id || wk_cluster_linked(k->cluster, leader));
    }
    v->v.changing += k->planning;
    v->v.planning = k->planning;
    wk_control_sum_changes(k, &v->v);
    v->v.planning |= leader_excuse_unheard(k, m, v); /* The list stays nonempty. */
    wk_members_waits(m, &v->v, &list);
    wk_control_note(k, &list);
}

/* For the safety check, a node counts only with its data, and a slot only with a whole replica: it
 * may have a Raft leader while its only whole copy is on a silent node. */
static void leader_view_copies(const struct wk_control *k, struct view *v)
{
    const struct wk_members *m = wk_control_m(k);

    for (uint32_t i = 0; i < m->n_nodes; i++) {
        const uint16_t id = m->nodes[i].id;

        v->nodes[i].unlinked = id != k->own.id && !wk_cluster_member_link(k->cluster, id);
    }
    for (uint32_t i = 0; i < m->n_slots; i++)
        v->slots[i].leads &= !wk_standing_lacks_whole(k->cluster, i);
}

/* Only a slot's leader removes replicas, later.  So an election or a report that is still to come
 * is no reason to refuse these commands, and the links decide. */
static void leader_view_for_shrinking(const struct wk_control *k, struct view *v)
{
    for (uint32_t i = 0; i < wk_control_m(k)->n_slots; i++)
        v->slots[i].leads = true;
    for (uint32_t i = 0; i < wk_control_m(k)->n_nodes; i++)
        v->nodes[i].answers = true;
}

int wk_control_permit(struct wk_control *k, wkim_slice command, struct wkim_error *err)
{
    const uint8_t op = command.n ? command.p[0] : 0;
    struct view v;

    if (!wk_control_m(k))
        return WKIM_OK;
    if (wk_survivor_is_claimed(k))
        return wk_fail(err, WKIM_EBUSY, "a recovery is under way");
    int rc = leader_view(k, &v);
    if (rc == WKIM_OK) {
        v.v.changing += k->planning; /* a plan in the log is applied before this command */
        if (op == WK_MEMBERS_LEAVE || op == WK_MEMBERS_REPLICAS)
            leader_view_for_shrinking(k, &v);
        leader_view_copies(k, &v);
        rc = wk_members_permit(wk_control_m(k), &v.v, command, err);
    }
    leader_view_fini(&v);
    return rc;
}

/* Links and routes stand in for the pulses, which only the leader gets. */
bool wk_control_may_discard(struct wk_control *k, const struct wk_members *m, uint16_t node)
{
    const struct wk_members_command c = { .op = WK_MEMBERS_REMOVE, .force = true, .node = node };
    struct view v = { .nodes = wk_calloc(m->n_nodes, sizeof(*v.nodes)),
                      .slots = wk_calloc(m->n_slots, sizeof(*v.slots)) };
    struct wk_buf b = WK_BUF_INIT;
    struct wk_members after = { 0 };
    bool may = v.nodes && v.slots && wk_members_copy(&after, m) == WKIM_OK;

    v.v = (struct wk_plan_view){ .nodes = v.nodes, .slots = v.slots };
    for (uint32_t i = 0; may && i < m->n_nodes; i++) {
        v.nodes[i].answers =
            m->nodes[i].id == k->own.id || wk_cluster_member_link(k->cluster, m->nodes[i].id);
        v.nodes[i].refuses = wk_control_refuses(k, m->nodes[i].id);
    }
    for (uint32_t i = 0; may && i <= m->n_slots; i++) {
        const uint16_t leader = wk_cluster_leader(k->cluster, i < m->n_slots ? i : WK_SLOT_CONTROL);

        may = leader == k->own.id || wk_cluster_member_link(k->cluster, leader);
        if (i < m->n_slots)
            v.slots[i].leads = !wk_standing_lacks_whole(k->cluster, i);
    }
    wk_members_command(&b, &c);
    may = may && !b.oom && wk_members_permit(m, &v.v, wk_buf_slice(&b), NULL) == WKIM_OK &&
          wk_members_apply(&after, wk_buf_slice(&b), NULL) == WKIM_OK;
    wk_members_fini(&after);
    wk_buf_fini(&b);
    leader_view_fini(&v);
    return may;
}

void wk_control_lead_beat(struct wk_control *k)
{
    const struct wk_members *m = wk_control_m(k);
    struct wk_buf b = WK_BUF_INIT;
    struct view v;

    /* It plans from what its own log made: a copy from others may be ahead of that. */
    if (!m || m->version != k->state.version || k->planning)
        return;
    if (leader_view(k, &v) == WKIM_OK) {
        if (wk_members_plan(m, &v.v, &b) == WKIM_OK)
            wk_control_propose(k, &b);
        leader_note(k, m, &v);
    }
    leader_view_fini(&v);
    wk_buf_fini(&b);
}
