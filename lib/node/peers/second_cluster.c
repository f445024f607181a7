/* Two clusters that meet can never be joined together, and only the operator knows which one
 * counts.  So both report the other and keep serving.  The exception is a cluster that came about
 * without the nodes that it should have had.  Its nodes give way, and refuse requests:
 *
 *   - A majority created it, and a founder that it still awaits answers with other data.
 *   - The node is alone in it, and so is missed by nobody.  Either a node of its cluster.initNodes
 *     has another cluster that does not await this one, as after a restore on each node.  Or it
 *     was not restored, and an older cluster has it as a member.
 *
 * What is left of a cluster gives way too, while most of its members' addresses answer for another.
 * So does a node that dials a member, and hears that a recovery of which it knows nothing has given
 * that member up.  It was probably given up too, but it may be a survivor that lacks the news.
 * A mark of its own keeps that across restarts, until the node learns which of the two it is.
 *
 * Otherwise, a cluster of several nodes that awaits no founder keeps serving while it has half of
 * its members, and so does a restored node that lists no others.  A dial from outside never stops a
 * cluster of several nodes.
 *
 * A cluster that began empty keeps giving way when the other node stops, since it would serve an
 * empty history.  A mark in the data directory names that node. */
#include "node/peers/second_cluster.h"

#include "control/control.h"
#include "im/changes.h"
#include "node/data.h"
#include "node/recovery/given_up.h"
#include "node/peers/last_members.h"
#include "node/links.h"
#include "node/backup/restore.h"

#define MARK "SECOND_CLUSTER"
#define MISSED_MARK "MISSED_RECOVERY"
#define CLAIM_MS 15000 /* three times the longest pause between dials */

struct wk_second_cluster {
    pthread_mutex_t deciding;
    _Atomic uint16_t marked;   /* the node in the mark; 0: there is none */
    _Atomic bool kept;         /* by the operator, since the start */
    _Atomic bool chosen;       /* and that in view of the other cluster, not of silent nodes */
    _Atomic uint16_t older;    /* a node of an older cluster that has this one as a member */
    _Atomic uint64_t given_up; /* wk_given_up_identity of a member that has said so; or 0 */
    uint64_t missed;           /* the identity in MISSED_MARK, or 0; under `deciding` */
    _Atomic bool unaware[WK_NODES_MAX]; /* it has another cluster, which does not know this node */
    _Atomic uint64_t claimed_ms[WK_NODES_MAX];
};

struct decision {
    struct wk_read_job job;
    struct wkim_node *node;
};

bool wk_node_is_foreign(const struct wkim_node *n, const struct wk_members *m, uint16_t id)
{
    const struct wk_members_node *known = wk_members_node(m, id);
    struct wk_link_status s;

    return (!known || known->state != WK_MEMBERS_REMOVED) && wk_links_status(n->links, id, &s) &&
           s.foreign;
}

/* A member of its last cluster need not belong to the present one. */
bool wk_node_expects(const struct wkim_node *n, const struct wk_members *m, uint16_t id)
{
    const struct wk_members_node *known = wk_members_node(m, id);

    return known ? known->state != WK_MEMBERS_REMOVED
                 : !wk_members_founded(m) || !wk_last_members_address(n, id);
}

/* ---- the decision, on a reader's thread ------------------------------------------------------ */

/* Only a restore or an import gives slots a content epoch. */
static bool second_is_restored(const struct wkim_node *n)
{
    uint64_t epoch = 0;

    for (uint32_t slot = 0; !epoch && slot < wk_cluster_slot_count(n->cluster); slot++)
        (void)im_epoch_get(n->store, slot, &epoch);
    return epoch || wk_node_is_restoring(n);
}

/* The node that the mark should name; 0: none. */
static uint16_t second_find_mark(const struct wkim_node *n, const struct wk_members *m)
{
    const struct wk_second_cluster *s = n->second_cluster;
    const struct wk_members_node *marked = wk_members_node(m, s->marked);
    const bool still_applies = marked ? wk_members_awaits(marked) : s->marked && !s->chosen;

    if (still_applies)
        return s->marked;
    for (const struct wk_members_node *x = m->nodes; x < m->nodes + m->n_nodes; x++)
        if (wk_members_awaits(x) && wk_node_is_foreign(n, m, x->id))
            return x->id;
    return m->n_nodes == 1 && s->older && !s->chosen && !second_is_restored(n) ? s->older : 0;
}

static bool second_has_rival(const struct wkim_node *n, const struct wk_members *m)
{
    const struct wk_second_cluster *s = n->second_cluster;
    bool has = false;
    uint16_t id;

    for (uint32_t i = 0; (id = wk_node_listed(n, i)) && id < WK_NODES_MAX; i++)
        has |= s->unaware[id];
    return has && m->n_nodes == 1 && !s->kept;
}

static bool second_is_outnumbered(const struct wkim_node *n, const struct wk_members *m)
{
    uint32_t members = 0, foreign = 0;

    for (const struct wk_members_node *x = m->nodes; x < m->nodes + m->n_nodes; x++) {
        if (x->state == WK_MEMBERS_REMOVED || wk_members_awaits(x))
            continue;
        members++;
        foreign += x->id != n->set.node_id && wk_node_is_foreign(n, m, x->id);
    }
    return 2 * foreign > members && !n->second_cluster->kept;
}

/* In metadata that has the recovery, this data is that of a lost node or of none. */
uint16_t wk_second_cluster_missed_recovery(const struct wkim_node *n, const struct wk_members *m)
{
    const uint64_t identity = n->second_cluster ? n->second_cluster->given_up : 0;

    if (!identity || wk_cluster_is_outdated(n->cluster) || wk_control_is_out(n->control))
        return 0;
    for (const struct wk_members_node *x = m->nodes; x < m->nodes + m->n_nodes; x++)
        if (x->state != WK_MEMBERS_REMOVED && wk_given_up_identity(x->uuid) == identity)
            return x->id;
    return 0;
}

bool wk_second_cluster_lacks_recovery(const struct wkim_node *n, struct wkim_error *why)
{
    struct wk_members m;

    if (!n->control || wk_control_document(n->control, &m) != WKIM_OK)
        return false;
    const uint16_t given_up = wk_second_cluster_missed_recovery(n, &m);

    wk_members_fini(&m);
    if (given_up)
        (void)wk_fail(why, WKIM_EDENIED,
                      "a recovery has continued the cluster without node %u: start the nodes that "
                      "survived it. See docs/operations/recovery.md#a-lost-node-returns",
                      given_up);
    return given_up != 0;
}

static void second_list_nodes(struct wk_buf *out, const struct wk_note *note)
{
    for (uint32_t i = 0; i < note->n_nodes; i++)
        wk_buf_printf(out, "%s%u", i ? ", " : "", note->nodes[i]);
}

/* An outnumbered node has founded nothing, and may have the older data. */
static void second_text(struct wk_buf *out, const struct wkim_node *n, const struct wk_members *m,
                        const struct wk_note *note)
{
    const uint16_t given_up = wk_second_cluster_missed_recovery(n, m);

    if (given_up) {
        wk_buf_printf(out,
                      "node %u has been given up by a recovery that this node has missed, so this "
                      "node refuses requests.  Start the nodes that survived it",
                      given_up);
        return;
    }
    if (!second_is_outnumbered(n, m)) {
        wk_note_text(out, note);
        return;
    }
    wk_buf_printf(out, "most members of this node's cluster now belong to another: the nodes ");
    second_list_nodes(out, note);
    wk_buf_printf(out,
                  " have other data, so this node refuses requests; its slots have had %u "
                  "entries.  Stop one side and keep its data, or let this node serve with "
                  "`wkim-server proceed`",
                  note->n);
}

void wk_second_cluster_json(struct wk_buf *out, const struct wkim_node *n,
                            const struct wk_members *m, const struct wk_note *note)
{
    if (note->kind != WK_NOTE_SECOND_CLUSTER ||
        (!second_is_outnumbered(n, m) && !wk_second_cluster_missed_recovery(n, m))) {
        wk_note_json(out, note);
        return;
    }
    wk_buf_printf(out, "{\"key\":\"second_cluster\",\"n\":%u,\"nodes\":[", note->n);
    second_list_nodes(out, note);
    wk_buf_printf(out, "],\"text\":\"");
    second_text(out, n, m, note);
    wk_buf_printf(out, "\"}");
}

static void second_store_mark(struct wkim_node *n, uint16_t id)
{
    const uint64_t number = id;
    wkim_error err = { 0 };

    if (atomic_exchange(&n->second_cluster->marked, id) != id &&
        wk_mark_write(n->data_dir, MARK, id ? &number : NULL, &err) != WKIM_OK)
        wk_log(&n->log, WK_LOG_ERROR, "node", "second_cluster_not_kept", "reason=\"%s\"", err.text);
}

/* Returns whether the node has missed a recovery, and makes the mark say the same. */
static bool second_keep_missed(struct wkim_node *n, const struct wk_members *m)
{
    struct wk_second_cluster *s = n->second_cluster;
    const uint16_t id = wk_second_cluster_missed_recovery(n, m);
    const uint64_t identity = id ? wk_given_up_identity(wk_members_node(m, id)->uuid) : 0;
    wkim_error err = { 0 };

    if (identity == s->missed)
        return id != 0;
    if (wk_mark_write(n->data_dir, MISSED_MARK, id ? &identity : NULL, &err) != WKIM_OK)
        wk_log(&n->log, WK_LOG_ERROR, "node", "second_cluster_not_kept", "reason=\"%s\"", err.text);
    s->missed = identity;
    return id != 0;
}

static void second_log(const struct wkim_node *n, const struct wk_members *m)
{
    const struct wk_note note = wk_second_cluster_note(n, m);
    struct wk_buf text = WK_BUF_INIT;

    second_text(&text, n, m, &note);
    wk_log(&n->log, WK_LOG_ERROR, "node", "second_cluster", "by=%u text=\"%.*s\"", note.nodes[0],
           (int)text.n, text.n ? (const char *)text.p : "");
    wk_buf_fini(&text);
}

static void second_decide(struct wk_read_job *job)
{
    struct wkim_node *n = WK_CONTAINER(job, struct decision, job)->node;
    struct wk_members m;

    pthread_mutex_lock(&n->second_cluster->deciding);
    if (!job->stopping && wk_control_document(n->control, &m) == WKIM_OK) {
        const uint16_t mark = second_find_mark(n, &m);
        const bool gives_way = second_keep_missed(n, &m) || mark || second_has_rival(n, &m) ||
                               second_is_outnumbered(n, &m);
        const bool begins = gives_way && !wk_cluster_is_apart(n->cluster);

        wk_cluster_set_apart(n->cluster, gives_way);
        second_store_mark(n, mark);
        if (begins)
            second_log(n, &m);
        wk_members_fini(&m);
    }
    pthread_mutex_unlock(&n->second_cluster->deciding);
}

static void second_decided(struct wk_read_job *job)
{
    wk_free(WK_CONTAINER(job, struct decision, job));
}

/* A shard must not wait for the disk.  If the job is refused, the next dial asks again. */
static void second_ask(struct wkim_node *n)
{
    struct decision *d = wk_malloc(sizeof(*d));

    if (!d)
        return;
    *d = (struct decision){ .job = { .run = second_decide, .done = second_decided }, .node = n };
    if (wk_readers_submit(n->readers, &d->job) != WKIM_OK)
        wk_free(d);
}

/* ---- what the links tell --------------------------------------------------------------------- */

void wk_second_cluster_foreign(void *node, uint16_t id, const struct wk_peer_hello *hello)
{
    struct wkim_node *n = node;

    n->second_cluster->unaware[id] = hello && !wk_node_id_is_told(hello->notes, n->set.node_id);
    second_ask(n);
}

void wk_second_cluster_given_up(struct wkim_node *n, const struct wk_peer_hello *member)
{
    n->second_cluster->given_up = wk_given_up_identity(member->uuid);
    second_ask(n);
}

bool wk_second_cluster_expects(void *node, uint16_t id, bool *member)
{
    const struct wkim_node *n = node;
    struct wk_members m;

    if (wk_control_document(n->control, &m) != WKIM_OK)
        return false;
    const struct wk_members_node *known = wk_members_node(&m, id);
    const bool expects = wk_node_expects(n, &m, id);

    *member = expects && known && !wk_members_awaits(known);
    wk_members_fini(&m);
    return expects;
}

static uint64_t second_first_known_start(uint64_t boot, const uint64_t *earlier)
{
    for (size_t i = 0; i < WK_MEMBERS_EARLIER_BOOTS && earlier[i]; i++)
        boot = earlier[i];
    return boot;
}

/* Whether that node's data was in use before this node's existed. */
static bool second_is_older(const struct wkim_node *n, const struct wk_peer_hello *other)
{
    struct wk_members_claim own;

    wk_control_self(n->control, &own);
    const bool knows_first_start = !own.earlier[WK_MEMBERS_EARLIER_BOOTS - 1];

    return knows_first_start && second_first_known_start(other->boot, other->earlier) <
                                    second_first_known_start(own.boot, own.earlier);
}

void wk_second_cluster_claimed(void *node, const struct wk_peer_hello *by, bool member)
{
    struct wkim_node *n = node;

    n->second_cluster->claimed_ms[by->node] = wk_node_now_ms(n);
    if (!member || !second_is_older(n, by))
        return;
    n->second_cluster->older = by->node;
    second_ask(n);
}

void wk_second_cluster_members_changed(struct wkim_node *n)
{
    if (n->second_cluster && wk_cluster_is_apart(n->cluster))
        second_ask(n);
}

/* ---- the operator ---------------------------------------------------------------------------- */

/* A measure of how much there is to lose; a restore keeps it. */
static uint32_t second_count_entries(const struct wkim_node *n)
{
    struct wk_slot_look s;
    uint64_t sum = 0;

    for (uint32_t i = 0; i < wk_cluster_slot_count(n->cluster); i++) {
        wk_cluster_look(n->cluster, i, &s);
        sum += s.applied;
    }
    return sum < UINT32_MAX ? (uint32_t)sum : UINT32_MAX;
}

struct wk_note wk_second_cluster_note(const struct wkim_node *n, const struct wk_members *m)
{
    const struct wk_second_cluster *s = n->second_cluster;
    const uint64_t now_ms = wk_node_now_ms(n);
    const uint16_t given_up =
        wk_cluster_is_apart(n->cluster) ? wk_second_cluster_missed_recovery(n, m) : 0;
    struct wk_note note = { .kind = wk_cluster_is_apart(n->cluster) ? WK_NOTE_SECOND_CLUSTER
                                                                    : WK_NOTE_OTHER_CLUSTER };

    for (uint16_t id = 1; s && id < WK_NODES_MAX && note.n_nodes < WK_NOTE_NODES_MAX; id++) {
        const bool dials = s->claimed_ms[id] && now_ms < s->claimed_ms[id] + CLAIM_MS;

        if (id == s->marked || id == given_up || dials ||
            (wk_node_is_foreign(n, m, id) && wk_node_expects(n, m, id)))
            note.nodes[note.n_nodes++] = id;
    }
    if (note.n_nodes)
        note.n = second_count_entries(n);
    return note;
}

void wk_second_cluster_keep(struct wkim_node *n, bool has_met)
{
    n->second_cluster->chosen |= has_met;
    n->second_cluster->kept = true;
    second_ask(n);
}

/* ---- life ------------------------------------------------------------------------------------ */

/* A mark that is empty, or that names no member, stops nothing. */
static int second_read_missed(struct wkim_node *n, struct wkim_error *err)
{
    struct wk_second_cluster *s = n->second_cluster;
    struct wk_members m;
    const int marked = wk_mark_read(n->data_dir, MISSED_MARK, &s->missed, err);

    if (marked <= 0)
        return marked;
    const int rc = wk_control_document(n->control, &m);

    if (rc != WKIM_OK)
        return wk_fail(err, rc, "cannot read the cluster's metadata");
    s->given_up = s->missed;
    if (second_keep_missed(n, &m)) {
        wk_cluster_set_apart(n->cluster, true);
        second_log(n, &m);
    }
    wk_members_fini(&m);
    return WKIM_OK;
}

int wk_second_cluster_open(struct wkim_node *n, struct wkim_error *err)
{
    struct wk_second_cluster *s = wk_calloc(1, sizeof(*s));
    uint64_t id = 0;

    if (!s)
        return wk_fail(err, WKIM_ENOMEM, "out of memory");
    pthread_mutex_init(&s->deciding, NULL);
    n->second_cluster = s;
    const int marked = wk_mark_read(n->data_dir, MARK, &id, err);

    if (marked < 0)
        return marked;
    s->marked = (uint16_t)id; /* 0 if a crash has left the file empty: the next dial tells again */
    wk_cluster_set_apart(n->cluster, s->marked != 0);
    return second_read_missed(n, err);
}

void wk_second_cluster_free(struct wkim_node *n)
{
    if (n->second_cluster)
        pthread_mutex_destroy(&n->second_cluster->deciding);
    wk_free(n->second_cluster);
    n->second_cluster = NULL;
}
