/* Makes replicas lossy, and lets the real verifiers merge them while the run's faults come again.
 *
 * Groups get subscribers and messages, and some of these are then deleted.  Each replica loses a
 * range of the subscribers and one of the messages, as with a damaged block: the rows in it are
 * gone, or are as before the deletions.  It is marked as `repair-data --lossy` would mark it.
 *
 * In the end all replicas are whole and equal, and each row that some replica has not lost is as
 * it was acknowledged: present, or deleted. */
#include "merge.h"

#include <stdio.h>
#include <stdlib.h>
#include <wkim/channel.h>

#include "cluster/lossy.h"
#include "cluster/standing.h"
#include "fault.h"
#include "im/history_requests.h"
#include "node.h"
#include "replicas.h"
#include "store/loss.h"
#include "store/txn.h"

#define GROUPS 4
#define ITEMS 6 /* subscribers and messages of a group, before the deletions */
#define HEAL_S 300

static const struct {
    uint8_t column, table;
} tables[] = { { WK_COLUMN_MESSAGES, WK_TABLE_MESSAGE }, { WK_COLUMN_METADATA, WK_TABLE_MEMBER } };
#define TABLES (sizeof(tables) / sizeof(tables[0]))

enum moment { BEFORE, AFTER }; /* the deletions */

struct row {
    struct wk_buf key, value[2]; /* by moment; empty: there was no such row */
    bool vouched;                /* some replica has not lost it */
};

/* Of one table in one slot, sorted. */
struct rows {
    struct row *of;
    size_t n;
    enum moment reading;
};

struct merge {
    struct world *world;
    struct wk_rng rng;
    struct rows rows[SLOTS_MAX][TABLES];
};

/* ---- writing and deleting -------------------------------------------------------------------- */

static bool answered;

static void merge_note_answer(struct wk_call *call)
{
    (void)call;
    answered = true;
}

static bool merge_is_answered(struct world *w)
{
    (void)w;
    return answered;
}

/* Returns number[0] of the answer. */
static uint64_t merge_call(struct world *w, uint16_t op, wkim_slice group, struct wk_buf *in_take)
{
    struct wk_cluster *c = w->nodes[0]->host.cluster;
    static struct wk_call call; /* a failed run ends with it under way */

    if (!w->rule) {
        wk_call_init(&call, op, wk_sim_must(wk_blob_copy(in_take->p, in_take->n)),
                     merge_note_answer);
        call.slot = im_channel_slot(c, WKIM_CHANNEL_GROUP, group);
        answered = false;
        wk_call_send(c, &call);
        if (!world_run(w, HEAL_S * WK_SIM_S, merge_is_answered) || call.code != WKIM_OK)
            world_fail(w, "liveness", "%s fails without a fault", im_op_name(op));
    }
    const uint64_t number = call.number[0];

    if (!w->rule)
        wk_call_fini(&call);
    wk_buf_fini(in_take);
    return number;
}

static void merge_change_list(struct world *w, wkim_slice group, uint8_t op, unsigned item)
{
    struct wk_buf in = WK_BUF_INIT;
    const char uid[] = { (char)('a' + item), 0 };

    im_channel_key_encode(&in, WKIM_CHANNEL_GROUP, group);
    wk_buf_u8(&in, WK_LIST_SUBSCRIBER);
    wk_buf_u8(&in, op);
    wk_buf_u64(&in, 0);
    wk_buf_str(&in, wk_str(uid));
    (void)merge_call(w, IM_LIST_CHANGE, group, &in);
}

static void merge_add(struct world *w, wkim_slice group, unsigned item)
{
    const struct wk_record r = { .channel_type = WKIM_CHANNEL_GROUP,
                                 .message_id = ++w->ids,
                                 .channel_id = group,
                                 .from_uid = WK_LIT("sender"),
                                 .payload = WK_LIT("text") };
    struct wk_buf in = WK_BUF_INIT;

    merge_change_list(w, group, WKIM_LIST_OP_ADD, item);
    im_send_encode(&in, &(struct im_send_head){ .bits = IM_SEND_API }, &r);
    (void)merge_call(w, IM_SEND, group, &in);
}

static void merge_delete(struct world *w, wkim_slice group, unsigned item)
{
    const uint64_t seq = item + 1;
    struct wk_buf in = WK_BUF_INIT;

    merge_change_list(w, group, WKIM_LIST_OP_REMOVE, item);
    im_lookup_encode(&in, &(struct im_lookup){ .key = { WKIM_CHANNEL_GROUP, group },
                                               .seqs = { .n = 1, .array = &seq } });
    if (merge_call(w, IM_DELETE, group, &in) != 1)
        world_fail(w, "liveness", "a message is not found for its deletion");
}

static int merge_compare_rows(const void *a, const void *b)
{
    return wk_slice_cmp(wk_buf_slice(&((const struct row *)a)->key),
                        wk_buf_slice(&((const struct row *)b)->key));
}

static int merge_note_row(void *arg, wkim_slice key, wkim_slice value)
{
    struct rows *rows = arg;
    struct row *r = rows->of;

    while (r < rows->of + rows->n && !wk_slice_eq(wk_buf_slice(&r->key), key))
        r++;
    if (r == rows->of + rows->n) {
        rows->of = wk_sim_must(realloc(rows->of, ++rows->n * sizeof(*r)));
        r = &rows->of[rows->n - 1];
        *r = (struct row){ .vouched = false };
        wk_buf_bytes(&r->key, key.p, key.n);
    }
    wk_buf_bytes(&r->value[rows->reading], value.p, value.n);
    return WKIM_OK;
}

static bool merge_is_even(struct world *w)
{
    return replicas_even(w);
}

static void merge_read(struct merge *m, enum moment moment)
{
    struct wk_store *store = wk_sim_store_of(m->world->nodes[0]->host.store);

    if (!world_run(m->world, HEAL_S * WK_SIM_S, merge_is_even))
        replicas_tell_uneven(m->world);
    for (uint32_t slot = 0; slot < m->world->plan.slots; slot++) {
        for (size_t t = 0; t < TABLES; t++) {
            struct rows *rows = &m->rows[slot][t];
            struct wk_key lo, hi;

            wk_key_init(&lo, slot, tables[t].table);
            wk_key_init(&hi, slot, (uint8_t)(tables[t].table + 1));
            const struct wk_range all = { .lo = wk_key_slice(&lo), .hi = wk_key_slice(&hi) };

            rows->reading = moment;
            if (store->ops->scan(store->self, tables[t].column, &all, merge_note_row, rows) != 0)
                abort();
            if (rows->n)
                qsort(rows->of, rows->n, sizeof(*rows->of), merge_compare_rows);
        }
    }
}

static void merge_write(struct merge *m)
{
    static const char *const groups[GROUPS] = { "merge0", "merge1", "merge2", "merge3" };

    for (unsigned i = 0; i < m->world->plan.nodes; i++) { /* a death at a write may be pending */
        node_end(m->world->nodes[i], NODE_IS_KILLED, WK_SIM_CUT_KEEP);
        node_start(m->world->nodes[i]);
    }
    if (!world_run(m->world, HEAL_S * WK_SIM_S, merge_is_even))
        replicas_tell_uneven(m->world);
    for (unsigned i = 0; i < GROUPS * ITEMS; i++)
        merge_add(m->world, wk_str(groups[i / ITEMS]), i % ITEMS);
    merge_read(m, BEFORE);
    for (unsigned i = 0; i < GROUPS * ITEMS; i++)
        if (draw(&m->rng, 2))
            merge_delete(m->world, wk_str(groups[i / ITEMS]), i % ITEMS);
    for (unsigned i = 0; i < GROUPS; i++)
        merge_add(m->world, wk_str(groups[i]), ITEMS);
    merge_read(m, AFTER);
}

/* ---- losing ---------------------------------------------------------------------------------- */

static void merge_set_row(struct wk_txn *txn, uint8_t column, const struct row *r, wkim_slice value)
{
    struct wk_key k = { .n = r->key.n };

    memcpy(k.p, r->key.p, r->key.n);
    if (!value.n) {
        wk_txn_delete(txn, column, &k);
        return;
    }
    wk_buf_bytes(wk_txn_put_begin(txn, column, &k, value.n), value.p, value.n);
    wk_txn_put_end(txn);
}

static void merge_lose_range(struct merge *m, struct wk_txn *txn, struct wk_loss *loss,
                             struct rows *rows, uint8_t column)
{
    const size_t first = draw(&m->rng, rows->n), last = first + draw(&m->rng, rows->n - first);
    const bool shows_old = draw(&m->rng, 4);

    wk_loss_add(loss, &(struct wk_loss_range){ column, wk_buf_slice(&rows->of[first].key),
                                               wk_buf_slice(&rows->of[last].key) });
    for (size_t i = 0; i < rows->n; i++) {
        struct row *r = &rows->of[i];

        if (i < first || i > last)
            r->vouched |= loss->known;
        else
            merge_set_row(txn, column, r, shows_old ? wk_buf_slice(&r->value[BEFORE]) : WK_LIT(""));
    }
}

/* Now and then a replica stays whole, or does not know what it has lost. */
static void merge_damage(struct merge *m, struct node *n, uint32_t slot)
{
    struct wk_store *store = wk_sim_store_of(n->host.store);
    const bool whole = draw(&m->rng, 8) == 0;
    struct wk_loss loss = { .known = draw(&m->rng, 8) != 0 };
    struct wk_txn *txn;

    if (wk_txn_new(&txn, store) != WKIM_OK)
        abort();
    for (size_t t = 0; t < TABLES; t++) {
        struct rows *rows = &m->rows[slot][t];

        for (size_t i = 0; whole && i < rows->n; i++)
            rows->of[i].vouched = true;
        if (!whole && rows->n)
            merge_lose_range(m, txn, &loss, rows, tables[t].column);
    }
    if (!whole) {
        wk_lossy_put(txn, slot, &(struct wk_lossy){ .is = true });
        wk_lossy_put_loss(txn, slot, &loss);
    }
    world_trace(m->world, "n%u slot %u: whole %d, loss known %d", n->id, slot, whole, loss.known);
    if (wk_txn_commit(txn, NULL) != WKIM_OK || wk_store_flush(store, NULL) != WKIM_OK)
        abort();
    wk_txn_free(txn);
    wk_loss_fini(&loss);
}

/* ---- what must hold -------------------------------------------------------------------------- */

static unsigned merge_count(const struct world *w, uint32_t slot, enum wk_replica_standing standing)
{
    unsigned count = 0;

    for (unsigned i = 0; i < w->plan.nodes; i++) {
        const struct wk_sim_host *h = &w->nodes[i]->host;

        count += h->up && wk_standing_own(h->cluster, slot) == standing;
    }
    return count;
}

/* Without a fault, nodes hear of each other's transfers in time. */
static bool merge_risks_all(struct world *w)
{
    for (uint32_t slot = 0; slot < w->plan.slots && w->count.faults == w->faults_before_merge;
         slot++)
        if (merge_count(w, slot, WK_REPLICA_COPYING) + 1 >= w->plan.nodes)
            world_fail(w, "turns", "slot %u has only one valid replica left", slot);
    return w->rule;
}

static bool merge_is_over(struct world *w)
{
    for (uint32_t slot = 0; slot < w->plan.slots; slot++)
        if (merge_count(w, slot, WK_REPLICA_CURRENT) < w->plan.nodes)
            return false;
    return replicas_even(w);
}

static int merge_take_value(void *arg, wkim_slice value)
{
    wk_buf_bytes(arg, value.p, value.n);
    return WKIM_OK;
}

static void merge_check_rows(struct node *n, uint32_t slot, const struct rows *rows, uint8_t column)
{
    struct wk_store *store = wk_sim_store_of(n->host.store);

    for (size_t i = 0; i < rows->n; i++) {
        const struct row *r = &rows->of[i];
        struct wk_buf value = WK_BUF_INIT;

        (void)store->ops->get(store->self, column, wk_buf_slice(&r->key), merge_take_value, &value);
        if (r->vouched && !wk_slice_eq(wk_buf_slice(&value), wk_buf_slice(&r->value[AFTER])))
            world_fail(n->world, r->value[AFTER].n ? "lost" : "undone",
                       "row %zu of table %u in slot %u on n%u, which a replica vouched for", i,
                       r->key.p[2], slot, n->id);
        n->world->count.deletions_kept += r->vouched && !r->value[AFTER].n;
        wk_buf_fini(&value);
    }
}

static void merge_check(const struct merge *m, struct node *n)
{
    for (uint32_t slot = 0; slot < m->world->plan.slots; slot++) {
        for (size_t t = 0; t < TABLES; t++)
            merge_check_rows(n, slot, &m->rows[slot][t], tables[t].column);
        if (n->hash[slot] != m->world->nodes[0]->hash[slot])
            world_fail(m->world, "equal rows", "slot %u differs on n%u after its merge", slot,
                       n->id);
    }
}

/* ---- the run --------------------------------------------------------------------------------- */

static void merge_under_faults(struct merge *m)
{
    struct world *w = m->world;

    for (unsigned i = 0; i < w->plan.nodes; i++)
        node_end(w->nodes[i], NODE_STOPS, WK_SIM_CUT_KEEP);
    w->merges = true;
    w->faults_before_merge = w->count.faults;
    for (unsigned i = 0; i < w->plan.nodes; i++) {
        for (uint32_t slot = 0; slot < w->plan.slots; slot++)
            merge_damage(m, w->nodes[i], slot);
        node_start_later(w->nodes[i], WK_SIM_S);
    }
    faults_again(w);
    (void)world_run(w, MERGE_FAULTS_MS * WK_SIM_MS, merge_risks_all);
    world_trace(w, "all is healed again");
    faults_heal(w);
    if (!world_run(w, HEAL_S * WK_SIM_S, merge_is_over))
        world_fail(w, "liveness", "a merge has not ended long after the last fault");
    for (unsigned i = 0; i < w->plan.nodes && !w->rule; i++)
        merge_check(m, w->nodes[i]);
}

void merge_play(struct world *w)
{
    struct merge m = { .world = w };

    if (w->plan.merge != MERGE_ON || w->rule)
        return;
    world_rng(w, &m.rng, 'M', 0);
    merge_write(&m);
    if (!w->rule)
        merge_under_faults(&m);
    for (size_t i = 0; i < SLOTS_MAX * TABLES; i++) {
        struct rows *rows = &m.rows[i / TABLES][i % TABLES];

        for (size_t k = 0; k < rows->n; k++) {
            wk_buf_fini(&rows->of[k].key);
            wk_buf_fini(&rows->of[k].value[BEFORE]);
            wk_buf_fini(&rows->of[k].value[AFTER]);
        }
        free(rows->of);
    }
}
