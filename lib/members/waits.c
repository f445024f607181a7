/* What nodes and slots wait for, as the leader of the controller sees it. */
#include "members/plan.h"
#include "members/command.h"
#include "members/replication.h"

static struct wk_note *waits_node_add(struct wk_notes *out, enum wk_note_kind kind, uint16_t node)
{
    struct wk_note *n = wk_notes_add(out, kind);

    if (n)
        n->node = node;
    return n;
}

static uint32_t waits_copies(const struct wk_members *m, uint16_t node)
{
    uint32_t copies = 0;

    for (uint32_t i = 0; i < m->n_slots; i++)
        for (uint32_t k = 0; k < m->slots[i].place.n_wanted; k++)
            copies += m->slots[i].place.wanted[k] == node;
    return copies;
}

static bool waits_most_answer(const struct wk_members *m, const struct wk_plan_view *v,
                              const struct wk_members_place *p)
{
    const uint32_t voters = wk_members_voters(p->n_wanted);
    uint32_t answer = 0;

    for (uint32_t i = 0; i < voters; i++) {
        const struct wk_plan_node *n = &v->nodes[wk_members_node(m, p->wanted[i]) - m->nodes];

        answer += n->answers && !n->unlinked;
    }
    return answer > voters / 2;
}

static bool waits_any_just_left(const struct wk_members *m, const struct wk_plan_view *v)
{
    for (const struct wk_plan_node *n = v->nodes; n < v->nodes + m->n_nodes; n++)
        if (n->just_left || (n->answers && n->unlinked))
            return true;
    return false;
}

/* The safety check: how many slots lack a majority or a whole replica among the nodes that answer.
 * The document does not name the voters of a slot that is changing, so there a leader that has
 * outlasted every failure proves the majority too. */
static uint32_t waits_unsafe_slots(const struct wk_members *m, const struct wk_plan_view *v)
{
    const bool leaders_are_proof = !waits_any_just_left(m, v);
    uint32_t unsafe = 0;

    for (uint32_t i = 0; i < m->n_slots; i++) {
        const bool has_majority =
            waits_most_answer(m, v, &m->slots[i].place) || (v->slots[i].busy && leaders_are_proof);

        unsafe += !v->slots[i].leads || !has_majority;
    }
    return unsafe;
}

/* A slot that is changing may need the node, whatever the document says. */
static bool waits_may_count_on(const struct wk_members *m, const struct wk_plan_view *v,
                               const struct wk_members_node *n)
{
    const struct wk_plan_node *seen = &v->nodes[n - m->nodes];
    bool changing = false;

    for (uint32_t i = 0; i < m->n_slots; i++)
        changing |= v->slots[i].busy;
    return seen->answers || (seen->just_left && changing);
}

/* A discarded node never votes again, so every slot has to do without it already. */
/* A proxy has nothing that a slot could need, unless a group is still removing its old replica. */
static bool waits_holds_nothing(const struct wk_members *m, const struct wk_plan_view *v,
                                const struct wk_members_node *n)
{
    bool holds = n->weight || v->control.busy || wk_members_place_has(&m->control.place, n->id);

    for (uint32_t i = 0; i < m->n_slots; i++)
        holds |= v->slots[i].busy || wk_members_place_has(&m->slots[i].place, n->id);
    return !holds;
}

static int waits_discard(const struct wk_members *m, const struct wk_plan_view *v,
                         const struct wk_members_node *n, struct wkim_error *err)
{
    if (n->state == WK_MEMBERS_REMOVED)
        return WKIM_OK;
    if (waits_may_count_on(m, v, n))
        return wk_fail(err, WKIM_EDENIED,
                       "node %u answers, or did a moment ago: let it leave, then remove it; "
                       "discard is for a node that is lost for good",
                       n->id);
    const uint32_t unsafe = waits_unsafe_slots(m, v);

    if (!unsafe || waits_holds_nothing(m, v, n))
        return WKIM_OK;
    return wk_fail(err, WKIM_EDENIED,
                   "%u slots have no majority without node %u, or no whole replica: start the "
                   "others, or see docs/operations/recovery.md",
                   unsafe, n->id);
}

/* New data under a member's id discards the old data. */
static int waits_join(const struct wk_members *m, const struct wk_plan_view *v,
                      struct wk_parsed_command *in, struct wkim_error *err)
{
    struct wk_members_node told;
    wkim_slice record;

    if (in->c.force || !wk_command_next(&in->fields, WK_COMMAND_NODE, &record))
        return WKIM_OK;
    const int rc = wk_members_node_decode(&told, record);
    if (rc != WKIM_OK)
        return rc == WKIM_ENOMEM ? rc : WKIM_OK; /* wk_members_apply refuses it */
    const struct wk_members_node *old = wk_members_node(m, told.id);
    const bool replaces = old && wk_members_is_replaced_by(old, told.uuid);

    wk_members_node_fini(&told);
    if (!replaces)
        return WKIM_OK;
    return waits_may_count_on(m, v, old) ? WKIM_EBUSY : waits_discard(m, v, old, err);
}

/* The replicas that go are still there to be copied from, so they count. */
static int waits_shrink(const struct wk_members *m, const struct wk_plan_view *v,
                        struct wkim_error *err)
{
    const uint32_t unsafe = waits_unsafe_slots(m, v);

    if (!unsafe)
        return WKIM_OK;
    return wk_fail(err, WKIM_EDENIED,
                   "%u slots have no majority or no whole replica, so none is given up: start the "
                   "missing nodes, or see `status`",
                   unsafe);
}

int wk_members_permit(const struct wk_members *m, const struct wk_plan_view *v, wkim_slice command,
                      struct wkim_error *err)
{
    struct wk_parsed_command in;

    if (!wk_command_decode(&in, command))
        return WKIM_OK;
    const struct wk_members_node *n = wk_members_node(m, in.c.node);
    const bool leaves = in.c.op == WK_MEMBERS_LEAVE && n && wk_members_stores(n);
    const bool lowers = in.c.op == WK_MEMBERS_REPLICAS && (in.c.replicas | 1) < m->replicas;

    if (in.c.op == WK_MEMBERS_JOIN)
        return waits_join(m, v, &in, err);
    if (leaves || lowers)
        return waits_shrink(m, v, err);
    if (in.c.op != WK_MEMBERS_REMOVE || !n)
        return WKIM_OK;
    /* A founder that is still awaited has no data of this cluster. */
    if (in.c.force && v->nodes[n - m->nodes].refuses && n->state != WK_MEMBERS_REMOVED &&
        !wk_members_awaits(n))
        return wk_fail(err, WKIM_EDENIED,
                       "node %u runs, or did a moment ago, but its link is refused: correct what "
                       "`wkim-server status` names; discard is for a node that is lost for good",
                       n->id);
    if (in.c.force)
        return waits_discard(m, v, n, err);
    if (!v->changing)
        return WKIM_OK;
    const uint32_t copies = waits_copies(m, in.c.node);
    if (copies)
        return wk_members_still_holds(in.c.node, copies, err);
    return wk_fail(err, WKIM_EDENIED,
                   "node %u may still vote in %u slots that are changing: wait until the status "
                   "says it has left, or discard it if it is lost",
                   in.c.node, v->changing);
}

static void waits_node(const struct wk_members *m, const struct wk_members_node *n,
                       const struct wk_plan_node *v, uint32_t changing, struct wk_notes *out)
{
    if (n->state == WK_MEMBERS_REMOVED)
        return;
    if (n->state == WK_MEMBERS_AWAITED) {
        waits_node_add(out, WK_NOTE_NODE_AWAITED, n->id);
        return;
    }
    if (!v->answers)
        waits_node_add(out, v->lost ? WK_NOTE_NODE_REPLACED : WK_NOTE_NODE_SILENT, n->id);
    if (n->state == WK_MEMBERS_JOINING)
        waits_node_add(out, WK_NOTE_NODE_JOINING, n->id);
    if (n->state == WK_MEMBERS_LEAVING) {
        const uint32_t wanted = waits_copies(m, n->id), copies = wanted ? wanted : changing;
        struct wk_note *note =
            waits_node_add(out, copies ? WK_NOTE_NODE_LEAVING : WK_NOTE_NODE_LEFT, n->id);
        if (note)
            note->n = copies;
    }
}

/* False: the slot waits for nothing. */
static bool waits_slot(const struct wk_members_slot *s, const struct wk_plan_slot *v,
                       struct wk_note *n)
{
    if (!v->leads) {
        n->kind = WK_NOTE_SLOT_LEADERLESS;
        n->n_nodes = s->place.n_wanted;
        memcpy(n->nodes, s->place.wanted, s->place.n_wanted * sizeof(n->nodes[0]));
    } else if (v->busy) {
        n->kind = v->arriving ? WK_NOTE_SLOT_COPIES : WK_NOTE_SLOT_CHANGES;
        n->node = v->arriving;
        n->n = v->percent;
    } else {
        return false;
    }
    return true;
}

void wk_members_waits(const struct wk_members *m, const struct wk_plan_view *v,
                      struct wk_notes *out)
{
    uint32_t more = 0;

    for (uint32_t i = 0; i < m->n_nodes; i++)
        waits_node(m, &m->nodes[i], &v->nodes[i], v->changing, out);
    for (uint32_t i = 0; i < m->n_slots; i++) {
        struct wk_note n = { .slot = i };
        if (!waits_slot(&m->slots[i], &v->slots[i], &n))
            continue;
        struct wk_note *to = out->n + 1 < out->max ? wk_notes_add(out, n.kind) : NULL;
        if (to)
            *to = n;
        else
            more++;
    }
    struct wk_note *rest = more ? wk_notes_add(out, WK_NOTE_SLOTS_MORE) : NULL;
    if (rest)
        rest->n = more;
    /* Who reads that nothing is waited for may stop a node: between two plans that is too early. */
    if (out->n == 0 && (v->planning || v->control.busy))
        wk_notes_add(out, WK_NOTE_CONTROLLER_CHANGES);
}
