#include "cluster/replay.h"
#include "base/cursor.h"
#include "base/mem.h"
#include "cluster/seed.h"

#define ROUND_BYTES (1u << 20)

struct replay {
    struct wk_slot *slot;
    struct wk_wal *log;
    struct wk_txn *txn;
    uint64_t index, last;
};

int wk_replay_new(struct wk_cluster **out, const struct wk_cluster_options *opt)
{
    struct wk_cluster *c = wk_calloc(1, sizeof(*c));
    struct wk_slot *slots = c ? wk_calloc(opt->slot_count, sizeof(*slots)) : NULL;

    if (!slots) {
        wk_free(c);
        return WKIM_ENOMEM;
    }
    c->opt = *opt;
    c->slots = slots;
    c->n_groups = opt->slot_count;
    for (uint32_t i = 0; i < opt->slot_count; i++)
        slots[i] = (struct wk_slot){
            .id = i, .cluster = c, .shard = opt->shards, .machine = &c->opt.machine
        };
    *out = c;
    return WKIM_OK;
}

void wk_replay_free(struct wk_cluster *c)
{
    if (c)
        wk_free(c->slots);
    wk_free(c);
}

/* *out is NULL for an entry without commands. */
static int replay_read(const struct replay *r, uint64_t index, struct wk_blob **out)
{
    struct wk_wal_entry e;
    const wkim_ssize n = wk_wal_entries(r->log, r->slot->id, index, index + 1, UINT64_MAX, &e, 1);

    *out = NULL;
    if (n != 1)
        return n < 0 && n != WKIM_ENOTFOUND ? (int)n : WKIM_ECORRUPT;
    if (e.type == WK_RAFT_ENTRY_NORMAL)
        *out = e.data;
    else
        wk_blob_unref(e.data);
    return WKIM_OK;
}

/* Whether an operator told the slot to skip this operation of the current entry (skip.c). */
static bool replay_is_skipped(const struct replay *r, uint16_t op)
{
    const struct wk_slot_trouble bad = { .index = r->index, .op = op };
    struct wk_blob *entry;
    bool found = false;

    for (uint64_t i = r->index + 1; !found && i <= r->last && replay_read(r, i, &entry) == WKIM_OK;
         i++) {
        found = entry && wk_skip_names(wk_blob_slice(entry), &bad);
        wk_blob_unref(entry);
    }
    return found;
}

static int replay_commands(const struct replay *r, wkim_slice entry)
{
    const struct wk_slot_machine *m = r->slot->machine;
    struct wk_cursor c = wk_cursor(entry);
    int rc = WKIM_OK;

    for (uint64_t id = r->index << 16; rc == WKIM_OK && wk_cursor_left(&c); id++) {
        const uint16_t op = wk_cursor_u16(&c);
        const wkim_slice body = wk_cursor_str(&c);

        if (c.bad)
            return replay_is_skipped(r, 0) ? WKIM_OK : WKIM_ECORRUPT;
        if (op != WK_SLOT_SKIP && op != WK_SLOT_CHECK)
            rc = m->apply(m->user, r->slot, r->txn, id, op, body, NULL);
        if (rc == WKIM_EVERSION && replay_is_skipped(r, op))
            rc = WKIM_OK;
        if (rc == WKIM_OK)
            rc = wk_txn_rc(r->txn);
    }
    return rc;
}

static int replay_entry(const struct replay *r)
{
    const struct wk_slot_machine *m = r->slot->machine;
    struct wk_blob *entry;
    int rc = replay_read(r, r->index, &entry);

    r->slot->ends_round = false;
    if (entry)
        rc = replay_commands(r, wk_blob_slice(entry));
    wk_blob_unref(entry);
    if (rc != WKIM_OK ||
        (r->index < r->last && !r->slot->ends_round && wk_txn_bytes(r->txn) < ROUND_BYTES))
        return rc;
    m->batch_end(m->user, r->slot, r->txn);
    rc = wk_txn_commit(r->txn, NULL);
    if (rc == WKIM_OK)
        m->round_end(m->user, r->slot);
    return rc;
}

static int replay_entries(struct replay *r, wkim_error *err)
{
    const struct wk_slot_machine *m = r->slot->machine;
    int rc = wk_txn_new(&r->txn, wk_slot_store(r->slot));

    if (rc == WKIM_OK)
        rc = m->open(m->user, r->slot);
    while (rc == WKIM_OK && r->index < r->last) {
        r->index++;
        rc = replay_entry(r);
    }
    if (rc != WKIM_OK && r->slot->state)
        m->undo(m->user, r->slot);
    m->close(m->user, r->slot);
    wk_txn_free(r->txn);
    if (rc != WKIM_OK)
        return wk_fail(err, rc, "log entry %llu of slot %u cannot be applied: %s",
                       (unsigned long long)r->index, r->slot->id, wkim_strerror(rc));
    return WKIM_OK;
}

int wk_replay_slot(struct wk_cluster *c, struct wk_wal *log, uint32_t slot, wkim_error *err)
{
    struct wk_wal_group_state g = { .first_index = 1 };
    struct wk_row_applied applied = { 0 };
    struct wk_seed_mark mark = { 0 };
    uint64_t from, to;
    const bool known = wk_wal_group_find(log, slot, &g) == WKIM_OK;
    int rc = wk_seed_mark_get(c->opt.store, slot, &mark);

    if (rc == WKIM_OK)
        rc = wk_applied_get(c->opt.store, slot, &applied);
    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        return wk_fail(err, rc, "slot %u cannot be read: %s", slot, wkim_strerror(rc));
    if (mark.what == WK_MARK_PULLS || mark.what == WK_MARK_FORGETS)
        return 0;
    if (mark.what == WK_MARK_PULLED && applied.index == mark.req.index &&
        g.first_index <= applied.index)
        return 1; /* the log is older than the snapshot that has just arrived */
    if (wk_slot_lost(known ? &g : NULL, applied.index, &from, &to))
        return wk_fail(err, WKIM_ECORRUPT,
                       "the log of slot %u lacks entry %llu; wkim-server check-data tells more",
                       slot, (unsigned long long)from);
    if (g.last_index <= applied.index)
        return applied.index > 0;
    struct replay r = {
        .slot = &c->slots[slot], .log = log, .index = applied.index, .last = g.last_index
    };
    r.slot->mark = applied.mark;
    rc = replay_entries(&r, err);
    return rc == WKIM_OK ? 1 : rc;
}
