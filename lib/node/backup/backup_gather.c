#include "node/backup/backup_gather.h"
#include "control/control.h"
#include "node/backup/backup_source.h"
#include "node/cluster.h"
#include "node/data.h"
#include "node/reply.h"

#define LEADER_MS 10000  /* for an election, or for a link to come back */
#define OWN_LAG_MS 10000 /* then a slot whose replica lags here is read from its leader */
#define LAG_MS 30000     /* without another slot catching up */
#define ANSWER_MS 60000  /* of a node with a slow disk */
#define RELEASE_MS 5000
#define DATA_ID_MARK "DATA_ID"
#define POLL_MS 50
#define LEADER_CALLS_MAX 256
#define ROUND_SHIFT 16 /* a tag is the round, then a slot or node */

static uint16_t gather_self(const struct wk_backup_gather *g)
{
    return (uint16_t)g->node->set.node_id;
}

static int gather_check(const struct wk_backup_gather *g)
{
    return g->node->stopping || g->cancelled ? WKIM_ESTOPPED : WKIM_OK;
}

static bool gather_pause(const struct wk_backup_gather *g, uint64_t until_ms)
{
    nanosleep(&(struct timespec){ 0, POLL_MS * 1000000L }, NULL);
    return gather_check(g) == WKIM_OK && wk_now_ms() < until_ms;
}

/* ---- rounds of requests ---------------------------------------------------------------------- */

static int gather_send(struct wk_backup_gather *g, uint16_t node, struct wk_snapshot_request q,
                       bool await)
{
    struct wk_buf bytes = WK_BUF_INIT;

    q.asker = gather_self(g);
    q.backup_id = g->id;
    wk_snapshot_request_encode(&bytes, &q);
    const int rc =
        bytes.oom ? WKIM_ENOMEM
                  : wk_node_relay_send(g->node, WK_RELAY_BACKUP, node, wk_buf_slice(&bytes),
                                       await ? g->answers : NULL, g->round << ROUND_SHIFT | node);

    g->pending += await && rc == WKIM_OK;
    wk_buf_fini(&bytes);
    return rc;
}

static void gather_send_to_sources(struct wk_backup_gather *g, uint8_t action, bool await)
{
    bool asked[WK_NODES_MAX] = { [0] = true };

    for (uint32_t i = 0; i < g->head.slot_count; i++) {
        if (!asked[g->source[i]])
            (void)gather_send(g, g->source[i], (struct wk_snapshot_request){ .action = action },
                              await);
        asked[g->source[i]] = true;
    }
}

int wk_gather_renew(struct wk_backup_gather *g)
{
    if (wk_now_ms() >= g->renewed_ms + WK_SNAPSHOT_LEASE_MS / 10) {
        g->renewed_ms = wk_now_ms();
        gather_send_to_sources(g, WK_SNAPSHOT_RENEW, false);
    }
    return gather_check(g);
}

/* The next answer of this round, owned.  NULL ends the round: later answers are dropped. */
static wkim_reply *gather_next(struct wk_backup_gather *g, uint64_t until_ms)
{
    wkim_reply *r;

    while (g->pending && wk_gather_renew(g) == WKIM_OK && wk_now_ms() < until_ms) {
        if (wkim_queue_next(g->answers, &r, POLL_MS) != WKIM_OK)
            continue;
        if (r->tag >> ROUND_SHIFT == g->round) {
            g->pending--;
            return r;
        }
        wkim_reply_free(r);
    }
    g->pending = 0;
    g->round++;
    return NULL;
}

/* ---- choosing the snapshots ------------------------------------------------------------------ */

static int gather_ask_leaders(struct wk_backup_gather *g, wkim_error *err)
{
    uint64_t until_ms = wk_now_ms() + LEADER_MS;
    uint32_t first = 0; /* without an answer */
    int rc = WKIM_ETIMEOUT;

    memset(g->wanted, 0xff, sizeof(g->wanted));
    do {
        for (uint32_t i = first; i < g->head.slot_count && g->pending < LEADER_CALLS_MAX; i++) {
            struct wk_buf in = WK_BUF_INIT;

            if (g->wanted[i] == UINT64_MAX)
                g->pending +=
                    wk_api_send(g->node, IM_APPLIED_GET, i, &in, WK_REPLY_NUMBERS, NULL, WK_LIT(""),
                                g->answers, g->round << ROUND_SHIFT | i) == WKIM_OK;
        }
        for (wkim_reply *r; (r = gather_next(g, until_ms + LAG_MS)); wkim_reply_free(r)) {
            if (r->code == WKIM_OK && r->n_rows == 1)
                g->wanted[(uint16_t)r->tag] = (uint64_t)r->rows[0].number[0];
            else
                rc = r->code == WKIM_OK ? WKIM_EPROTO : r->code;
        }
        for (; first < g->head.slot_count && g->wanted[first] != UINT64_MAX; first++)
            until_ms = wk_now_ms() + LEADER_MS;
        if (first == g->head.slot_count)
            return WKIM_OK;
    } while (gather_pause(g, until_ms));
    return wk_fail(err, rc, "slot %u does not serve: %s", first,
                   rc == WKIM_ETIMEOUT ? "timed out" : wkim_strerror(rc));
}

/* The source has no usable replica: the leader is next, and then each node in turn. */
static void gather_pass_over(struct wk_backup_gather *g, uint32_t slot)
{
    const uint16_t leader = wk_cluster_leader(g->node->cluster, slot);
    uint16_t node = g->source[slot];

    do
        node = (uint16_t)((node + 1u) % WK_NODES_MAX);
    while (node != gather_self(g) && !wk_cluster_member_link(g->node->cluster, node));
    g->instead[slot] = !g->instead[slot] && leader && leader != g->source[slot] ? leader : node;
}

/* A replica on this node comes first: it needs no network, and shares one snapshot. */
static uint16_t gather_choose(struct wk_backup_gather *g, uint32_t slot, bool patient)
{
    struct wk_row_applied at;
    const int rc = wk_slot_stored(g->node->store, slot, &at);

    if (!g->remote)
        return rc == WKIM_ENOTFOUND ? 0 : gather_self(g);
    if (g->instead[slot] && !patient && g->source[slot] == g->instead[slot] &&
        !g->head.applied[slot].index)
        gather_pass_over(g, slot);
    if (g->instead[slot])
        return g->instead[slot];
    if (rc == WKIM_OK && (patient || at.index >= g->wanted[slot]))
        return gather_self(g);
    const uint16_t leader = wk_cluster_leader(g->node->cluster, slot);

    return leader ? leader : gather_self(g);
}

static void gather_note_snapshot(struct wk_backup_gather *g, const wkim_reply *r, bool effects)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&r->bytes));
    const uint32_t level = wk_cursor_u32(&c);
    struct wk_snapshot_slot s;

    if (level > g->head.level)
        g->head.level = level;
    for (uint32_t i = 0; i < g->head.slot_count && wk_snapshot_slot_next(&s, &c); i++) {
        if (g->remote && g->source[i] == (uint16_t)r->tag && !s.index)
            gather_pass_over(g, i);
        if (g->source[i] == (uint16_t)r->tag && s.index >= g->wanted[i] &&
            (!effects || s.first_effect > g->wanted[i]))
            g->head.applied[i] = (struct wk_row_applied){ s.index, s.term, s.mark };
    }
}

/* Takes snapshots on all sources at once, until each has what its leader had applied.  effects:
 * and until those entries have made their changes in other slots. */
static int gather_catch_up(struct wk_backup_gather *g, bool effects, wkim_error *err)
{
    int rc = gather_ask_leaders(g, err);
    const uint64_t began_ms = wk_now_ms();
    uint64_t until_ms = began_ms + LAG_MS;
    uint32_t fewest = UINT32_MAX, slot = 0;

    if (rc != WKIM_OK)
        return rc;
    do {
        uint32_t lagging = 0;

        rc = WKIM_ETIMEOUT;
        for (uint32_t i = 0; i < g->head.slot_count; i++)
            g->source[i] = gather_choose(g, i, wk_now_ms() < began_ms + OWN_LAG_MS);
        memset(g->head.applied, 0, sizeof(g->head.applied));
        gather_send_to_sources(g, WK_SNAPSHOT_TAKE, true);
        for (wkim_reply *r; (r = gather_next(g, wk_now_ms() + LAG_MS)); wkim_reply_free(r)) {
            if (r->code == WKIM_OK)
                gather_note_snapshot(g, r, effects);
            else if (r->code == WKIM_EIO || r->code == WKIM_ECORRUPT)
                rc = r->code;
        }
        for (uint32_t i = 0; i < g->head.slot_count; i++) {
            if (g->source[i] && !g->head.applied[i].index && lagging++ == 0)
                slot = i;
        }
        if (!lagging)
            return WKIM_OK;
        if (lagging < fewest) {
            fewest = lagging;
            until_ms = wk_now_ms() + LAG_MS;
        }
    } while (gather_pause(g, until_ms));
    if (g->instead[slot])
        return wk_fail(err, rc, "no node has an intact and up-to-date replica of slot %u", slot);
    return wk_fail(err, rc, "slot %u is not known to be up to date on node %u: %s", slot,
                   g->source[slot], rc == WKIM_ETIMEOUT ? "timed out" : wkim_strerror(rc));
}

/* A node without a cluster passes on the count that it was restored with. */
static int gather_replica_count(struct wk_backup_gather *g, wkim_error *err)
{
    struct wk_status *s = NULL;

    if (!g->node->control)
        return wk_backup_restored_replicas(g->node->store, &g->head.replicas, err);
    const int rc = wk_node_status(g->node, &s);

    if (rc == WKIM_OK)
        g->head.replicas = s->members.replicas;
    wk_status_free(s);
    return rc;
}

/* Tells the data of a node alone from any that replaces it.  Returns 0 if it cannot be stored. */
static uint64_t gather_data_id(const wkim_node *n)
{
    wkim_error ignored;
    uint64_t id = 0;

    if (wk_mark_read(n->data_dir, DATA_ID_MARK, &id, &ignored) != 0)
        return id;
    if (wk_random_bytes(&id, sizeof(id)) != WKIM_OK)
        return 0;
    id >>= 1;
    return wk_mark_write(n->data_dir, DATA_ID_MARK, &id, &ignored) == WKIM_OK ? id : 0;
}

int wk_gather_begin(struct wk_backup_gather *g, wkim_error *err)
{
    struct wkim_node *n = g->node;
    int rc = g->answers ? WKIM_OK : wkim_queue_new(&g->answers);

    g->may_retry = false;
    g->remote = n->control != NULL;
    g->head.slot_count = wk_cluster_slot_count(n->cluster);
    g->head.unix_ms = wk_clock_wall_ms(n->clock);
    /* Replicas lag independently: one may have deleted an effect that another does not have yet.
     * So the first pass waits for the effects, and the second for what they wrote. */
    if (rc == WKIM_OK && n->control)
        rc = gather_catch_up(g, true, err);
    if (rc == WKIM_OK)
        rc = gather_catch_up(g, false, err);
    if (rc == WKIM_OK)
        rc = gather_replica_count(g, err);
    if (n->control) {
        struct wk_members_claim self;

        _Static_assert(sizeof(self.cluster) == sizeof(g->head.cluster), "ids of clusters");
        wk_control_self(n->control, &self);
        memcpy(g->head.cluster, self.cluster, sizeof(self.cluster));
    } else {
        wk_backup_head_set_node(&g->head, gather_data_id(n));
    }
    return gather_check(g) == WKIM_OK ? rc : WKIM_ESTOPPED;
}

/* ---- reading them ---------------------------------------------------------------------------- */

static int gather_read_once(struct wk_backup_gather *g, uint32_t slot,
                            const struct wk_backup_window *w, struct wk_part *p)
{
    struct wk_buf window = WK_BUF_INIT;

    if (w)
        wk_snapshot_window_encode(&window, &(struct wk_snapshot_window){ .to = wk_buf_slice(&p->to),
                                                                         .first = w->first,
                                                                         .last = w->last });
    const struct wk_snapshot_request q = { .action = w ? WK_SNAPSHOT_WINDOW : WK_SNAPSHOT_READ,
                                           .slot = slot,
                                           .column = p->column,
                                           .after = wk_buf_slice(&p->after),
                                           .window = wk_buf_slice(&window) };
    struct wk_snapshot_part part;
    int rc = window.oom ? WKIM_ENOMEM : gather_send(g, g->source[slot], q, true);
    wkim_reply *r = gather_next(g, wk_now_ms() + ANSWER_MS);

    if (rc == WKIM_OK)
        rc = r ? r->code : WKIM_ETIMEOUT;
    if (rc == WKIM_OK)
        rc = wk_snapshot_part_decode(&part, wk_buf_slice(&r->bytes));
    if (rc == WKIM_OK) {
        wk_buf_clear(&p->to);
        wk_buf_bytes(&p->to, part.to.p, part.to.n);
        wk_buf_bytes(&p->rows, part.rows.p, part.rows.n);
    }
    wkim_reply_free(r);
    wk_buf_fini(&window);
    return p->to.oom || p->rows.oom ? WKIM_ENOMEM : rc;
}

static bool gather_is_unreachable(int rc)
{
    return rc == WKIM_EAGAIN || rc == WKIM_EUNKNOWN || rc == WKIM_EBUSY;
}

int wk_gather_read(struct wk_backup_gather *g, uint32_t slot, const struct wk_backup_window *window,
                   struct wk_part *p, wkim_error *err)
{
    int rc = gather_read_once(g, slot, window, p);
    const uint64_t until_ms = wk_now_ms() + LEADER_MS;

    while (gather_is_unreachable(rc) && gather_pause(g, until_ms))
        rc = gather_read_once(g, slot, window, p);
    if (rc == WKIM_OK || gather_check(g) != WKIM_OK)
        return gather_check(g);
    if (gather_is_unreachable(rc) || rc == WKIM_ETIMEOUT || rc == WKIM_ENOTFOUND ||
        rc == WKIM_ESTOPPED)
        return wk_fail(err, WKIM_ETIMEOUT,
                       "node %u was lost before slot %u was saved: repeat the backup",
                       g->source[slot], slot);
    if (g->remote && (rc == WKIM_ECORRUPT || rc == WKIM_EIO)) {
        gather_pass_over(g, slot);
        g->may_retry = g->instead[slot] != g->source[slot];
    }
    return wk_fail(err, rc, "slot %u cannot be read on node %u: %s", slot, g->source[slot],
                   wkim_strerror(rc));
}

void wk_gather_end(struct wk_backup_gather *g, bool good)
{
    const struct wk_snapshot_request q = { .action = WK_SNAPSHOT_RELEASE,
                                           .good_ms = good ? g->head.unix_ms : 0 };
    const uint64_t until_ms = wk_now_ms() + RELEASE_MS;

    for (uint16_t node = 1; g->answers && node < WK_NODES_MAX; node++) {
        if (node == gather_self(g) || (g->remote && wk_cluster_member_link(g->node->cluster, node)))
            (void)gather_send(g, node, q, good);
    }
    for (wkim_reply *r; (r = gather_next(g, until_ms));)
        wkim_reply_free(r);
    wkim_queue_free(g->answers);
    g->answers = NULL;
}
