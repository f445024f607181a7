/* Commands on the document.  Each one looks at everything first and then changes all or nothing. */
#include "members/command.h"
#include "base/mem.h"

struct apply {
    struct wk_members *m;
    const struct wk_members_command *c;
    const struct wk_parsed_command *in;
    uint64_t next; /* version that a change makes */
    bool changed;
    struct wkim_error *err;
};

static void apply_node_changed(struct apply *a, struct wk_members_node *n)
{
    n->changed = a->next;
    a->changed = true;
}

static void apply_slot_changed(struct apply *a, struct wk_members_slot *s)
{
    s->changed = a->next;
    a->changed = true;
}

/* The node of the command, NULL with *rc set when there is none. */
static struct wk_members_node *apply_node(struct apply *a, int *rc)
{
    struct wk_members_node *n = wk_members_node_find(a->m, a->c->node);

    if (n && n->state != WK_MEMBERS_REMOVED)
        return n;
    *rc = wk_fail(a->err, WKIM_ENOTFOUND, "the cluster has no node %u", a->c->node);
    return NULL;
}

static struct wk_members_slot *apply_slot(struct apply *a, int *rc)
{
    struct wk_members_slot *s = wk_members_slot_find(a->m, a->c->slot);

    if (!s)
        *rc = wk_fail(a->err, WKIM_ENOTFOUND, "there is no slot %u, the cluster has %u", a->c->slot,
                      a->m->n_slots);
    return s;
}

/* Whether a node without `except` is left that replicas may live on. */
static bool apply_others_hold(const struct wk_members *m, uint16_t except)
{
    for (uint32_t i = 0; i < m->n_nodes; i++) {
        const struct wk_members_node *n = &m->nodes[i];
        if (n->id != except && n->weight > 0 && n->state == WK_MEMBERS_ACTIVE)
            return true;
    }
    return false;
}

static int apply_replicas(uint32_t replicas, uint8_t *out, struct wkim_error *err)
{
    if (replicas == 0 || replicas > WK_MEMBERS_REPLICAS_MAX)
        return wk_fail(err, WKIM_EINVAL, "%u replicas of a slot: 1 to %u are possible", replicas,
                       WK_MEMBERS_REPLICAS_MAX);
    *out = (uint8_t)(replicas | 1); /* four stand no more failures than three */
    return WKIM_OK;
}

/* ---- founding -------------------------------------------------------------------------------- */

/* The nodes of the command into an empty document. */
static int apply_found_nodes(struct apply *a, struct wk_members *m)
{
    struct wk_cursor fields = a->in->fields;
    struct wk_members_node n;
    wkim_slice record;
    int rc = WKIM_OK;

    while (rc == WKIM_OK && wk_command_next(&fields, WK_COMMAND_NODE, &record)) {
        rc = wk_members_node_decode(&n, record);
        if (rc != WKIM_OK)
            return rc;
        if (n.state != WK_MEMBERS_AWAITED)
            n.state = WK_MEMBERS_ACTIVE;
        n.absent = false;
        n.generation = 0;
        n.changed = a->next;
        if (n.more)
            rc = WKIM_EVERSION;
        else if (wk_members_node(m, n.id))
            rc = wk_fail(a->err, WKIM_EINVAL, "node %u is there twice", n.id);
        else if (!wk_members_node_add(m, &n))
            rc = WKIM_ENOMEM;
        if (rc != WKIM_OK)
            wk_members_node_fini(&n);
    }
    return rc;
}

/* The slot begins with the members of its first place. */
static void apply_first(const struct wk_members *m, struct wk_members_slot *s)
{
    if (s->n_first > 0 || s == &m->control)
        return;
    for (; s->n_first < s->place.n_wanted; s->n_first++)
        s->first[s->n_first] = wk_members_id(wk_members_node(m, s->place.wanted[s->n_first]));
}

static void apply_found_control(struct wk_members *m, uint8_t state)
{
    struct wk_members_place *p = &m->control.place;
    const uint32_t size = wk_members_control_size(m->n_nodes); /* the planner adds more */

    for (uint32_t i = 0; i < m->n_nodes && p->n_wanted < size; i++)
        if (m->nodes[i].state == state)
            p->wanted[p->n_wanted++] = m->nodes[i].id;
}

static void apply_found_places(struct apply *a, struct wk_members *m)
{
    m->control.changed = a->next;
    apply_found_control(m, WK_MEMBERS_ACTIVE);
    apply_found_control(m, WK_MEMBERS_AWAITED);
    for (uint32_t i = 0; i < m->n_slots; i++) {
        struct wk_members_slot *s = &m->slots[i];
        s->changed = a->next;
        if (!a->c->holds)
            continue;
        s->place = (struct wk_members_place){ .wanted = { m->nodes[0].id },
                                              .n_wanted = 1,
                                              .leader = m->nodes[0].id };
        apply_first(m, s);
    }
}

static int apply_found(struct apply *a)
{
    const struct wk_members_command *c = a->c;
    struct wk_members m = { .version = a->m->version, .level = c->level, .origin = c->origin };

    if (wk_members_founded(a->m))
        return wk_fail(a->err, WKIM_EEXIST, "the cluster is founded already");
    if (wk_members_uuid_none(c->cluster) || c->n_slots == 0 || c->n_slots > WK_SLOT_COUNT_MAX ||
        c->n_nodes == 0 || c->n_nodes > WK_MEMBERS_NODES_MAX || (c->holds && c->n_nodes > 1))
        return wk_fail(a->err, WKIM_EINVAL, "a cluster of %u nodes with %u slots", c->n_nodes,
                       c->n_slots);
    int rc = apply_replicas(c->replicas, &m.replicas, a->err);
    if (rc != WKIM_OK)
        return rc;
    memcpy(m.cluster, c->cluster, sizeof(m.cluster));
    m.slots = wk_calloc(c->n_slots, sizeof(*m.slots));
    m.n_slots = m.slots ? c->n_slots : 0;
    rc = m.slots ? apply_found_nodes(a, &m) : WKIM_ENOMEM;
    if (rc != WKIM_OK) {
        wk_members_fini(&m);
        return rc;
    }
    apply_found_places(a, &m);
    wk_members_fini(a->m);
    *a->m = m;
    a->changed = true;
    return WKIM_OK;
}

/* ---- nodes ----------------------------------------------------------------------------------- */

/* A node that is known tells where it is now. */
static int apply_join_known(struct apply *a, struct wk_members_node *n,
                            const struct wk_members_node *told)
{
    if (n->state == WK_MEMBERS_REMOVED)
        return wk_fail(a->err, WKIM_EDENIED,
                       "node %u was removed from the cluster: it has to begin with empty data",
                       n->id);
    if (n->level == told->level && n->weight == told->weight && strcmp(n->zone, told->zone) == 0 &&
        strcmp(n->api, told->api) == 0 && strcmp(n->addresses, told->addresses) == 0)
        return WKIM_OK;
    n->level = told->level;
    n->weight = told->weight;
    memcpy(n->zone, told->zone, sizeof(n->zone));
    memcpy(n->api, told->api, sizeof(n->api));
    memcpy(n->addresses, told->addresses, sizeof(n->addresses));
    apply_node_changed(a, n);
    return WKIM_OK;
}

static int apply_join_new(struct apply *a, struct wk_members_node *told)
{
    uint32_t members = 0;

    for (uint32_t i = 0; i < a->m->n_nodes; i++) {
        const struct wk_members_node *n = &a->m->nodes[i];
        members += n->state != WK_MEMBERS_REMOVED && n->id != told->id;
        if (memcmp(n->uuid, told->uuid, sizeof(n->uuid)) == 0)
            return wk_fail(a->err, WKIM_EEXIST,
                           "node %u has the data of node %u: set cluster.nodeId to %u, or begin "
                           "with empty data",
                           told->id, n->id, n->id);
    }
    if (members >= WK_MEMBERS_NODES_MAX)
        return wk_fail(a->err, WKIM_ETOOBIG, "the cluster has %u nodes, which is the most",
                       members);
    struct wk_members_node *n = wk_members_node_find(a->m, told->id);
    if (n && (n->generation != a->c->replaces || n->generation == UINT32_MAX))
        return wk_fail(a->err, WKIM_EEXIST, "another node has joined as node %u meanwhile",
                       told->id);
    const bool awaited = n && wk_members_awaits(n);
    told->state = awaited && n->absent ? WK_MEMBERS_LEAVING : WK_MEMBERS_JOINING;
    told->absent = false;
    told->generation = n && !awaited ? n->generation + 1 : !a->c->founding;
    told->changed = a->next;
    if (n) {
        wk_members_node_fini(n);
        *n = *told;
    } else if (!wk_members_node_add(a->m, told)) {
        return WKIM_ENOMEM;
    }
    a->changed = true;
    return WKIM_OK;
}

static int apply_join(struct apply *a)
{
    struct wk_cursor fields = a->in->fields;
    struct wk_members_node told;
    wkim_slice record;

    if (a->c->n_nodes != 1 || !wk_command_next(&fields, WK_COMMAND_NODE, &record))
        return WKIM_EPROTO;
    int rc = wk_members_node_decode(&told, record);
    if (rc != WKIM_OK)
        return rc;
    struct wk_members_node *n = wk_members_node_find(a->m, told.id);
    if (told.more)
        rc = WKIM_EVERSION;
    else if (told.level < a->m->level)
        rc = wk_fail(a->err, WKIM_EDENIED,
                     "node %u can write feature level %u, the cluster is at %u: install a newer "
                     "release on it",
                     told.id, told.level, a->m->level);
    else if (n && memcmp(n->uuid, told.uuid, sizeof(n->uuid)) == 0)
        rc = apply_join_known(a, n, &told);
    else
        rc = apply_join_new(a, &told);
    if (rc != WKIM_OK)
        wk_members_node_fini(&told);
    return rc;
}

static int apply_state(struct apply *a)
{
    int rc = WKIM_OK;
    struct wk_members_node *n = apply_node(a, &rc);
    uint8_t to = WK_MEMBERS_ACTIVE;

    if (!n)
        return rc;
    if (a->c->op == WK_MEMBERS_ACTIVATE && n->state != WK_MEMBERS_JOINING)
        return WKIM_OK;
    if (a->c->op == WK_MEMBERS_STAY && n->state != WK_MEMBERS_LEAVING)
        return WKIM_OK;
    if (a->c->op == WK_MEMBERS_LEAVE) {
        to = WK_MEMBERS_LEAVING;
        if (!apply_others_hold(a->m, n->id))
            return wk_fail(a->err, WKIM_EDENIED,
                           "node %u cannot leave: there is no other one to hold the data", n->id);
    }
    if (a->c->op == WK_MEMBERS_STAY && n->absent)
        to = WK_MEMBERS_AWAITED;
    if (n->state == to)
        return WKIM_OK;
    n->absent = n->state == WK_MEMBERS_AWAITED;
    n->state = to;
    apply_node_changed(a, n);
    return WKIM_OK;
}

int wk_members_still_holds(uint16_t node, uint32_t slots, struct wkim_error *err)
{
    return wk_fail(err, WKIM_EDENIED,
                   "node %u still has replicas of %u slots: let it leave first, or discard it "
                   "if it is lost for good",
                   node, slots);
}

static int apply_remove(struct apply *a)
{
    uint32_t wanted = 0;
    int rc = WKIM_OK;
    struct wk_members_node *n = apply_node(a, &rc);

    if (!n)
        return rc;
    if (!apply_others_hold(a->m, n->id))
        return wk_fail(a->err, WKIM_EDENIED,
                       "node %u cannot be removed: there is no other one to hold the data", n->id);
    for (uint32_t i = 0; i < a->m->n_slots; i++)
        wanted += wk_members_place_has(&a->m->slots[i].place, n->id);
    if (wanted > 0 && !a->c->force)
        return wk_members_still_holds(n->id, wanted, a->err);
    if (wk_members_place_has(&a->m->control.place, n->id) && !a->c->force)
        return wk_fail(a->err, WKIM_EDENIED,
                       "node %u is still part of the controller: let it leave first, or discard it "
                       "if it is lost for good",
                       n->id);
    n->state = WK_MEMBERS_REMOVED;
    apply_node_changed(a, n);
    return WKIM_OK;
}

/* ---- slots ----------------------------------------------------------------------------------- */

static int apply_place_read(struct apply *a, wkim_slice record, struct wk_members_placed *out)
{
    struct wk_cursor c = wk_cursor(record);
    const struct wk_members_place *p = &out->place;
    struct wk_tlv f;

    memset(out, 0, sizeof(*out));
    while (wk_tlv_next(&c, &f))
        if (!wk_members_place_field(&c, &f, &out->slot, &out->place))
            return WKIM_EVERSION;
    const struct wk_members_slot *s = wk_members_slot(a->m, out->slot);
    if (c.bad || !s || p->n_wanted == 0)
        return WKIM_EPROTO;
    for (uint32_t i = 0; i < p->n_wanted; i++)
        if (!wk_members_node(a->m, p->wanted[i]))
            return WKIM_EINVAL;
    if (p->leader && !wk_members_place_votes(p, p->leader))
        return WKIM_EINVAL;
    return WKIM_OK;
}

static int apply_place(struct apply *a)
{
    struct wk_members_placed to;
    wkim_slice record;

    if (a->c->seen != a->m->version)
        return wk_fail(a->err, WKIM_EAGAIN, "planned for version %llu, the document has %llu",
                       (unsigned long long)a->c->seen, (unsigned long long)a->m->version);
    struct wk_cursor fields = a->in->fields;
    while (wk_command_next(&fields, WK_COMMAND_PLACE, &record)) {
        const int rc = apply_place_read(a, record, &to);
        if (rc != WKIM_OK)
            return rc;
    }
    fields = a->in->fields;
    while (wk_command_next(&fields, WK_COMMAND_PLACE, &record)) {
        const int rc = apply_place_read(a, record, &to);
        WK_ASSERT(rc == WKIM_OK);
        struct wk_members_slot *s = wk_members_slot_find(a->m, to.slot);
        s->led = s->led && s->place.leader == to.place.leader;
        s->placed = s->placed && s->place.n_wanted == to.place.n_wanted &&
                    memcmp(s->place.wanted, to.place.wanted,
                           to.place.n_wanted * sizeof(to.place.wanted[0])) == 0;
        s->place = to.place;
        apply_first(a->m, s);
        apply_slot_changed(a, s);
    }
    return WKIM_OK;
}

static int apply_lead(struct apply *a)
{
    int rc = WKIM_OK;
    struct wk_members_slot *s = apply_slot(a, &rc);

    if (!s)
        return rc;
    const struct wk_members_node *n = wk_members_node(a->m, a->c->to);
    if (a->c->to != 0 &&
        (!n || n->state != WK_MEMBERS_ACTIVE || !wk_members_place_votes(&s->place, n->id)))
        return wk_fail(a->err, WKIM_EINVAL, "node %u does not vote in slot %u: it cannot lead it",
                       a->c->to, a->c->slot);
    if (s->led == (a->c->to != 0) && (a->c->to == 0 || s->place.leader == a->c->to))
        return WKIM_OK;
    s->led = a->c->to != 0;
    if (s->led)
        s->place.leader = a->c->to;
    apply_slot_changed(a, s);
    return WKIM_OK;
}

static int apply_move(struct apply *a)
{
    int rc = WKIM_OK;
    struct wk_members_slot *s = apply_slot(a, &rc);
    const struct wk_members_node *to = wk_members_node(a->m, a->c->to);

    if (!s)
        return rc;
    if (a->c->node == 0 && a->c->to == 0) {
        if (s->placed)
            apply_slot_changed(a, s);
        s->placed = false;
        return WKIM_OK;
    }
    if (!wk_members_place_has(&s->place, a->c->node))
        return wk_fail(a->err, WKIM_EINVAL, "node %u has no replica of slot %u", a->c->node,
                       a->c->slot);
    if (!to || to->state != WK_MEMBERS_ACTIVE || to->weight == 0 ||
        wk_members_place_has(&s->place, to->id))
        return wk_fail(a->err, WKIM_EINVAL, "node %u cannot take a replica of slot %u", a->c->to,
                       a->c->slot);
    for (uint32_t i = 0; i < s->place.n_wanted; i++)
        if (s->place.wanted[i] == a->c->node)
            s->place.wanted[i] = to->id;
    if (s->place.leader == a->c->node)
        s->place.leader = to->id;
    s->placed = true;
    apply_slot_changed(a, s);
    return WKIM_OK;
}

/* ---- the cluster ----------------------------------------------------------------------------- */

static int apply_level(struct apply *a)
{
    const struct wk_members_node *lowest = NULL;

    for (uint32_t i = 0; i < a->m->n_nodes; i++) {
        const struct wk_members_node *n = &a->m->nodes[i];
        if (n->state != WK_MEMBERS_REMOVED && (!lowest || n->level < lowest->level))
            lowest = n;
    }
    WK_ASSERT(lowest); /* the last node cannot be removed */
    const uint32_t to = a->c->level ? a->c->level : lowest->level;
    if (to > lowest->level)
        return wk_fail(a->err, WKIM_EDENIED,
                       "feature level %u: node %u can write up to %u, install a newer release on "
                       "it first",
                       to, lowest->id, lowest->level);
    if (to < a->m->level)
        return wk_fail(a->err, WKIM_EDENIED,
                       "feature level %u: the cluster is at %u and does not "
                       "go back",
                       to, a->m->level);
    a->changed = to != a->m->level;
    a->m->level = to;
    return WKIM_OK;
}

static int apply_replicas_set(struct apply *a)
{
    const uint8_t old = a->m->replicas;
    const int rc = apply_replicas(a->c->replicas, &a->m->replicas, a->err);

    a->changed = rc == WKIM_OK && old != a->m->replicas;
    return rc;
}

int wk_members_apply(struct wk_members *m, wkim_slice command, struct wkim_error *err)
{
    static int (*const ops[WK_MEMBERS_OPS])(struct apply * a) = {
        [WK_MEMBERS_FOUND] = apply_found,
        [WK_MEMBERS_JOIN] = apply_join,
        [WK_MEMBERS_ACTIVATE] = apply_state,
        [WK_MEMBERS_LEAVE] = apply_state,
        [WK_MEMBERS_STAY] = apply_state,
        [WK_MEMBERS_REMOVE] = apply_remove,
        [WK_MEMBERS_PLACE] = apply_place,
        [WK_MEMBERS_LEAD] = apply_lead,
        [WK_MEMBERS_MOVE] = apply_move,
        [WK_MEMBERS_LEVEL] = apply_level,
        [WK_MEMBERS_REPLICAS] = apply_replicas_set,
    };
    struct wk_parsed_command in;
    struct apply a = { .m = m, .c = &in.c, .in = &in, .next = m->version + 1, .err = err };
    int rc;

    if (err)
        *err = (struct wkim_error){ 0 };
    if (!wk_command_decode(&in, command) || in.c.op == 0)
        rc = WKIM_EPROTO;
    else if (in.c.op >= WK_MEMBERS_OPS || in.unknown)
        rc = WKIM_EVERSION;
    else if (in.c.op != WK_MEMBERS_FOUND && !wk_members_founded(m))
        rc = wk_fail(err, WKIM_EDENIED, "the cluster is not founded yet");
    else
        rc = ops[in.c.op](&a);
    WK_ASSERT(rc == WKIM_OK || !a.changed);
    if (a.changed)
        m->version = a.next;
    if (rc != WKIM_OK && err && err->code == WKIM_OK)
        wk_fail(err, rc, "%s", wkim_strerror(rc));
    return rc;
}
