/* Until this node belongs to a cluster: it founds one with others, or joins one.  @home */
#include "control/internal.h"
#include "store/level.h"

#define FOUNDING_WAIT_MS 500u /* for nodes of the list that come a moment later */
#define FOUNDING_ELECTION_MS 5000u /* a controller without a leader for longer lacks its majority */

int wk_founding_new(struct wk_control *k, struct wkim_error *err)
{
    struct wk_found_options o = { .id = k->own.id,
                                  .list = k->opt.list,
                                  .n_list = k->opt.n_list,
                                  .last = k->opt.last,
                                  .n_last = k->opt.n_last };
    const int rc = wk_control_own_get(k, "founding", &k->stored, err);

    o.stored = wk_buf_slice(&k->stored);
    if (k->holds) /* its group is not that of the list, which empty nodes may run meanwhile */
        o = (struct wk_found_options){ .id = k->own.id, .list = &k->own.id, .n_list = 1 };
    return rc == WKIM_OK ? wk_found_new(&k->found, &o, err) : rc;
}

/* ---- the controller's group ------------------------------------------------------------------ */

/* Votes that lost data had given were in lower terms than the clock says. */
static void founding_run(struct wk_control *k, const struct wk_raft_conf *conf)
{
    struct wk_slot *s = wk_cluster_slot(k->cluster, WK_SLOT_CONTROL);

    if (!wk_slot_is_open(s))
        wk_slot_open(s, k->own.id, conf, k->home->wall_ms / 1000);
}

/* A replica that cannot tell counts as one that has entries. */
static void founding_give_up(struct wk_control *k)
{
    const struct wk_slot *s = wk_cluster_slot(k->cluster, WK_SLOT_CONTROL);
    struct wk_raft_status st;

    if (wk_found_give_up(k->found, !wk_slot_status(s, &st) || st.last_index > 0))
        wk_log(k->opt.log, WK_LOG_INFO, "control", "founding_given_up",
               "text=\"a node of cluster.initNodes has a cluster already: this one joins it\"");
}

/* What the others count on is on disk before they hear it. */
static bool founding_store(struct wk_control *k)
{
    struct wkim_error err = { 0 };

    wk_buf_clear(&k->stored);
    wk_found_store(k->found, &k->stored);
    const int rc = k->stored.oom
                       ? wk_fail(&err, WKIM_ENOMEM, "out of memory")
                       : wk_control_own_put(k, "founding", wk_buf_slice(&k->stored), true, &err);
    if (rc != WKIM_OK)
        wk_log(k->opt.log, WK_LOG_ERROR, "control", "founding_not_stored", "code=%s reason=\"%s\"",
               wkim_err_name(rc), err.text);
    return rc == WKIM_OK;
}

/* ---- the first leader ------------------------------------------------------------------------ */

static void founding_record(const struct wk_control *k, uint16_t id, struct wk_members_node *out)
{
    if (id != k->own.id) {
        *out = k->peers[id]->node;
        return;
    }
    *out = k->opt.self;
    memcpy(out->uuid, k->own.uuid, sizeof(out->uuid));
}

/* Who is in the list and has not come yet gets his replicas all the same: a slot has as many voters
 * as it is meant to have from its first entry on.  Nobody has the uuid.  With its address,
 * nodes that join later notice too if it comes with other data. */
static int founding_await(const struct wk_control *k, uint16_t id, uint32_t level,
                          struct wk_members_node *out)
{
    struct wk_buf names = WK_BUF_INIT;

    *out = (struct wk_members_node){
        .id = id, .state = WK_MEMBERS_AWAITED, .weight = 1, .level = level
    };
    if (k->opt.addresses)
        k->opt.addresses(k->opt.user, id, &names);
    if (!names.oom && names.n > 1 && names.n <= sizeof(out->addresses))
        memcpy(out->addresses, names.p + 1, names.n - 1);
    wk_buf_fini(&names);
    return wk_clock_random(k->opt.clock, out->uuid, sizeof(out->uuid));
}

static void founding_propose(struct wk_control *k)
{
    uint16_t ids[WK_MEMBERS_NODES_MAX];
    struct wk_members_node nodes[WK_MEMBERS_NODES_MAX];
    struct wk_members_command c = { .op = WK_MEMBERS_FOUND,
                                    .holds = k->holds,
                                    .origin = wk_found_origin(k->found),
                                    .n_slots = wk_cluster_slot_count(k->cluster),
                                    .replicas = k->opt.replicas,
                                    .level = k->opt.self.level,
                                    .nodes = nodes };
    struct wk_buf b = WK_BUF_INIT;

    if (k->planning || wk_clock_random(k->opt.clock, c.cluster, sizeof(c.cluster)) != WKIM_OK)
        return;
    uint32_t there = c.n_nodes = 1;
    ids[0] = k->own.id;
    if (k->holds) { /* existing data rises only to the floor, so that the node can roll back */
        const uint32_t stored = wk_store_level(k->opt.store);
        c.level = stored > WK_LEVEL_FLOOR ? stored : WK_LEVEL_FLOOR;
    } else {
        there = wk_found_nodes(k->found, ids, &c.n_nodes);
    }
    if (there < c.n_nodes && k->home->now_ms < k->leads_ms + FOUNDING_WAIT_MS)
        return;
    for (uint32_t i = 0; i < there; i++) {
        founding_record(k, ids[i], &nodes[i]);
        c.level = nodes[i].level < c.level ? nodes[i].level : c.level;
    }
    for (uint32_t i = there; i < c.n_nodes; i++)
        if (founding_await(k, ids[i], c.level, &nodes[i]) != WKIM_OK)
            return;
    wk_members_command(&b, &c);
    wk_control_propose(k, &b);
}

/* ---- joining --------------------------------------------------------------------------------- */

static void founding_join(struct wk_control *k, bool votes)
{
    const struct wk_members *m = wk_control_m(k);
    const struct wk_members_node *n = m ? wk_members_node(m, k->own.id) : NULL;
    struct wk_members_node self = k->opt.self;

    if (!m)
        return; /* it comes with the next pulse */
    if (n && wk_members_awaits(n) && m->origin == wk_found_origin(k->found) &&
        wk_found_come(k->found))
        return; /* first it votes */
    memcpy(self.uuid, k->own.uuid, sizeof(self.uuid));
    wk_control_wish(k,
                    &(struct wk_members_command){ .op = WK_MEMBERS_JOIN,
                                                  .founding = votes,
                                                  .force = k->forces,
                                                  .replaces = n ? n->generation : 0,
                                                  .nodes = &self,
                                                  .n_nodes = 1 },
                    k->joins);
}

/* ---- waiting --------------------------------------------------------------------------------- */

static bool founding_is_replacing(const struct wk_control *k)
{
    const struct wk_members *m = wk_control_m(k);
    const struct wk_members_node *old = m ? wk_members_node(m, k->own.id) : NULL;

    return old && wk_members_is_replaced_by(old, k->own.uuid) && k->joins &&
           wk_cluster_linked(k->cluster, k->joins);
}

/* The members that are silent or empty, with this node. */
static struct wk_note founding_missing_members(struct wk_control *k)
{
    const struct wk_members *m = wk_control_m(k);
    struct wk_note note = { .kind = WK_NOTE_REPLACEMENT_WAITS };

    for (const struct wk_members_node *n = m->nodes; n < m->nodes + m->n_nodes; n++) {
        const bool missing = !wk_cluster_linked(k->cluster, n->id) || wk_control_has_new_data(k, n);

        if (missing && n->state != WK_MEMBERS_REMOVED && note.n_nodes < WK_NOTE_NODES_MAX)
            note.nodes[note.n_nodes++] = n->id;
    }
    return note;
}

static struct wk_control_wait founding_find_wait(struct wk_control *k)
{
    const bool judged = k->wish_code == WKIM_EDENIED || k->wish_code == WKIM_EBUSY;
    const bool replacing = founding_is_replacing(k);
    struct wk_control_wait wait = { 0 };

    if (!replacing || judged)
        k->unheard_ms = 0;
    else if (!k->unheard_ms)
        k->unheard_ms = k->home->now_ms;
    if (!replacing) {
        k->forces = false;
        if (wk_found_can_proceed(k->found, &wait.awaited))
            wait.kind = WK_CONTROL_WAITS_FOR_NODES;
        return wait;
    }
    wait.awaited = founding_missing_members(k);
    if (k->wish_code == WKIM_EDENIED)
        wait.kind = WK_CONTROL_WAITS_FOR_OLD_DATA;
    else if (!judged && k->home->now_ms >= k->unheard_ms + FOUNDING_ELECTION_MS)
        wait.kind = WK_CONTROL_WAITS_FOR_MAJORITY;
    return wait;
}

static void founding_take_command(struct wk_control *k, enum wk_control_wait_kind waits)
{
    const int ends = atomic_exchange(&k->proceeds, WK_CONTROL_WAITS_NOT);

    if (ends == WK_CONTROL_WAITS_FOR_NODES && waits == WK_CONTROL_WAITS_FOR_NODES)
        wk_found_proceed(k->found);
    if (ends == WK_CONTROL_WAITS_FOR_OLD_DATA && waits == WK_CONTROL_WAITS_FOR_OLD_DATA)
        k->forces = true;
}

static void founding_note(struct wk_control *k)
{
    struct wk_note notes[WK_CONTROL_NOTES_MAX];
    struct wk_notes list = { .p = notes, .max = WK_CONTROL_NOTES_MAX };
    struct wk_control_wait wait = { 0 };

    if (!k->holds)
        wait = founding_find_wait(k);
    if (wait.kind == WK_CONTROL_WAITS_FOR_OLD_DATA || wait.kind == WK_CONTROL_WAITS_FOR_MAJORITY)
        notes[list.n++] = wait.awaited;
    else if (!k->holds)
        wk_found_waits(k->found, &list);
    /* Where a group lacks its majority, the replacement would leave it down. */
    if (wait.kind == WK_CONTROL_WAITS_FOR_OLD_DATA &&
        wk_control_outlook(k).verdict == WK_RECOVERY_NEEDLESS)
        notes[list.n++] =
            (struct wk_note){ .kind = WK_NOTE_REPLACEMENT_POSSIBLE, .node = k->own.id };
    pthread_mutex_lock(&k->lock);
    k->wait = wait;
    pthread_mutex_unlock(&k->lock);
    wk_control_note(k, &list);
    founding_take_command(k, wait.kind);
}

struct wk_control_wait wk_control_wait(struct wk_control *k)
{
    struct wk_control_wait wait = { 0 };

    pthread_mutex_lock(&k->lock);
    if (!k->belongs)
        wait = k->wait;
    pthread_mutex_unlock(&k->lock);
    return wait;
}

void wk_control_proceed(struct wk_control *k, enum wk_control_wait_kind kind)
{
    atomic_store(&k->proceeds, (int)kind);
}

/* The first node of a cluster that others joined names nobody in its configuration.  When it has
 * lost its data, only their dials tell it that it must not found a second cluster. */
static bool founding_listens(struct wk_control *k)
{
    struct wk_note note = { .kind = WK_NOTE_FOUNDING_LISTENS };

    if (k->holds || k->home->now_ms >= k->started_ms + k->opt.listens_ms)
        return false;
    wk_control_note(k, &(struct wk_notes){ .p = &note, .n = 1, .max = 1 });
    return true;
}

static bool founding_is_removed(const struct wk_members *m, uint16_t id, const uint8_t *uuid)
{
    const struct wk_members_node *n = m ? wk_members_node(m, id) : NULL;

    return n && n->state == WK_MEMBERS_REMOVED && memcmp(n->uuid, uuid, sizeof(n->uuid)) == 0;
}

/* A removed node that still runs answers, but its document stands still: it would never show this
 * node as a member. */
static void founding_count_out(struct wk_control *k)
{
    const struct wk_members *m = wk_control_m(k);

    for (uint16_t node = 1; node < WK_NODES_MAX; node++) {
        if (!k->peers[node])
            continue;
        if (!wk_cluster_linked(k->cluster, node) ||
            founding_is_removed(m, node, k->peers[node]->last.uuid))
            wk_found_lost(k->found, node);
    }
}

/* All members of the cluster that this node was about to join may have been cleared since.  Its
 * metadata would then hide that of the next cluster, whose versions begin anew. */
static void founding_forget_lost(struct wk_control *k, uint16_t join)
{
    const struct wk_members *m = wk_control_m(k);
    const size_t bytes = sizeof(m->cluster);

    if (m && memcmp(m->cluster, k->state.cluster, bytes) != 0 &&
        (!join || memcmp(m->cluster, k->peers[join]->last.cluster, bytes) != 0))
        wk_control_document_forget(k);
}

void wk_founding_beat(struct wk_control *k)
{
    const struct wk_raft_conf alone = { .voters = { k->own.id }, .n_voters = 1 };
    struct wk_found_next next = { .runs = true, .conf = alone };

    /* A node that was removed belongs to no cluster when it starts again, but it is not empty. */
    if (founding_is_removed(wk_control_m(k), k->own.id, k->own.uuid) || founding_listens(k))
        return;
    if (!k->holds) {
        founding_count_out(k);
        founding_give_up(k);
        wk_found_next(k->found, &next);
        founding_forget_lost(k, next.join);
    }
    k->joins = next.drops ? 0 : next.join;
    founding_note(k);
    if (next.store && !founding_store(k))
        return;
    if (next.drops && !wk_slot_drop(wk_cluster_slot(k->cluster, WK_SLOT_CONTROL)))
        return;
    k->joins = next.join;
    if (next.runs)
        founding_run(k, &next.conf);
    if (k->joins)
        founding_join(k, next.runs);
    else if (k->leads && !wk_members_founded(&k->state))
        founding_propose(k);
}
