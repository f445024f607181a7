/* The rows of a slot become those of another replica, or none: what seed.c has a reader do, one
 * part at a time. */
#include "cluster/seed.h"
#include <stdio.h>
#include "base/cursor.h"
#include "base/disk.h"
#include "base/hash.h"
#include "cluster/aside.h"
#include "cluster/stored.h"
#include "store/backend.h"
#include "store/key.h"
#include "store/part.h"

/* ---- the mark -------------------------------------------------------------------------------- */

static void copy_mark_name(char room[16], uint32_t slot)
{
    snprintf(room, 16, "seed %u", slot);
}

int wk_seed_mark_put(struct wk_txn *txn, uint32_t slot, enum wk_mark what,
                     const struct wk_raft_snapshot_req *req)
{
    struct wk_buf b = WK_BUF_INIT;
    char name[16];

    copy_mark_name(name, slot);
    wk_buf_u8(&b, (uint8_t)what);
    wk_buf_u64(&b, req->from);
    wk_buf_u64(&b, req->index);
    wk_buf_u64(&b, req->term);
    wk_raft_conf_encode(&b, &req->conf);
    wk_value_put(txn, WK_NODE_ROWS, wk_str(name), wk_buf_slice(&b));
    const int rc = b.oom ? WKIM_ENOMEM : wk_txn_commit(txn, NULL);
    wk_buf_fini(&b);
    return rc;
}

static int copy_mark(struct wk_seed *x, enum wk_mark what)
{
    return wk_seed_mark_put(x->txn, x->slot->id, what, &x->req);
}

int wk_seed_mark_invalid(struct wk_slot *s, const struct wk_raft_snapshot_req *req)
{
    struct wk_txn *txn = NULL;
    int rc = wk_txn_new(&txn, s->cluster->opt.store);

    if (rc == WKIM_OK)
        rc = wk_seed_mark_put(txn, s->id, req->index ? WK_MARK_PULLS : WK_MARK_FORGETS, req);
    wk_txn_free(txn);
    s->standing.invalid |= rc == WKIM_OK && req->index;
    return rc;
}

int wk_seed_mark_get(struct wk_store *s, uint32_t slot, struct wk_seed_mark *out)
{
    struct wk_buf b = WK_BUF_INIT;
    char name[16];

    *out = (struct wk_seed_mark){ 0 };
    copy_mark_name(name, slot);
    int rc = wk_value_get(s, WK_NODE_ROWS, wk_str(name), &b);
    if (rc == WKIM_OK) {
        struct wk_cursor c = wk_cursor(wk_buf_slice(&b));
        out->what = wk_cursor_u8(&c);
        out->req.from = wk_cursor_u64(&c);
        out->req.index = wk_cursor_u64(&c);
        out->req.term = wk_cursor_u64(&c);
        rc = c.bad || out->what > WK_MARK_GONE ||
                     wk_raft_conf_decode(&out->req.conf, wk_cursor_rest(&c)) != WKIM_OK
                 ? WKIM_ECORRUPT
                 : WKIM_OK;
    }
    wk_buf_fini(&b);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

int wk_slot_stored(struct wk_store *s, uint32_t slot, struct wk_row_applied *out)
{
    struct wk_seed_mark m;
    const int rc = wk_seed_mark_get(s, slot, &m);

    if (rc != WKIM_OK)
        return rc;
    return m.what == WK_MARK_PULLS || m.what == WK_MARK_FORGETS ? WKIM_ENOTFOUND
                                                                : wk_applied_get(s, slot, out);
}

void wk_slot_store_alone(struct wk_txn *t, uint32_t slot, const struct wk_row_applied *at)
{
    wk_value_delete(t, slot, WK_LIT(WK_CONF_ROW));
    wk_lossy_put(t, slot, &(struct wk_lossy){ .is = false });
    wk_applied_put(t, slot, at);
}

/* ---- on a reader ----------------------------------------------------------------------------- */

static int copy_start(struct wk_seed *x)
{
    int rc = x->txn ? WKIM_OK : wk_txn_new(&x->txn, x->slot->cluster->opt.store);

    wk_store_close(x->before);
    x->before = NULL;
    wk_part_fini(&x->own);
    x->own.column = 0;
    x->at = (struct wk_row_applied){ 0 };
    x->whole = x->prunes = x->merges = false;
    struct wk_row_applied own = { 0 };
    (void)wk_applied_get(x->slot->cluster->opt.store, x->slot->id, &own);
    x->applied = own.index;
    wk_reconcile_fini(&x->merge);
    x->merge = (struct wk_reconcile){ .slot = x->slot->id };
    if (rc == WKIM_OK)
        wk_txn_clear(x->txn);
    if (rc == WKIM_OK)
        rc = copy_mark(x, x->req.index ? WK_MARK_PULLS : WK_MARK_FORGETS);
    return rc == WKIM_OK ? wk_store_cut(&x->before, x->slot->cluster->opt.store, x->slot->id) : rc;
}

/* A repair may reach into the reserve: it mostly writes back a few blocks that it has just dropped,
 * and the node cannot free space while it has the damage.  The other half is for a second transfer.
 */
static uint64_t copy_room(const struct wk_seed *x)
{
    const struct wk_space_usage disk = wk_space_measure(x->slot->cluster);
    const uint64_t floor = wk_disk_floor(disk.reserve) * 3 / 4;

    if (x->repairs && x->slot->repair.lost_blocks && disk.total)
        return disk.free > floor ? (disk.free - floor) / 2 : 0;
    return disk.surplus / 2;
}

/* Rows of a snapshot bypass the log, so it accounts for their flush itself. */
static bool copy_fits(struct wk_seed *x, size_t bytes)
{
    struct wk_cluster *c = x->slot->cluster;

    if (!bytes || x->slot->id == WK_SLOT_CONTROL)
        return true;
    if (x->unflushed && x->unflushed + bytes > copy_room(x) &&
        wk_store_flush(c->opt.store, NULL) == WKIM_OK)
        x->unflushed = 0;
    if (x->unflushed + bytes > copy_room(x))
        return false;
    x->unflushed += bytes;
    return true;
}

/* A replica that is known to have lost rows has no message that a whole source should have too. */
static bool copy_is_known_bad(const struct wk_seed *x)
{
    return (x->lossy.is && !x->declared) || x->slot->repair.lost_blocks;
}

/* Of a repair from a whole source, which replaces every row. */
static bool copy_keeps(void *user, uint8_t column, wkim_slice key, const wkim_slice *own,
                       const wkim_slice *other)
{
    struct wk_seed *x = user;
    struct wk_removed *removed = &x->merge.removed;
    const bool message = key.p[0] == WK_TABLE_MESSAGE, known_bad = copy_is_known_bad(x);

    if (!own || key.p[0] == WK_TABLE_VALUE || key.p[0] == WK_TABLE_OUTBOX)
        return false;
    if (other && (!message || known_bad || !wk_collision_order(*own, *other)))
        return false;
    if (message && removed->cannot_save)
        return true;
    if (message || !known_bad)
        wk_aside_add(&removed->rows, column, key, *own);
    removed->has_messages |= message && !known_bad;
    return false;
}

/* The named values, such as the members, are the source's. */
static bool copy_keeps_in_merge(void *user, uint8_t column, wkim_slice key, const wkim_slice *own,
                                const wkim_slice *other)
{
    struct wk_seed *x = user;

    return key.p[0] != WK_TABLE_VALUE && wk_reconcile_keeps(&x->merge, column, key, own, other);
}

static int copy_change(struct wk_seed *x, wkim_slice to, wkim_slice rows)
{
    const struct wk_part_change how = { .puts = !x->prunes,
                                        .keeps = x->merges ? copy_keeps_in_merge : copy_keeps,
                                        .user = x };

    wk_txn_clear(x->txn);
    wk_buf_fini(&x->merge.removed.rows);
    x->merge.removed.has_messages = false;
    if ((!x->repairs && !x->merges) || x->slot->id == WK_SLOT_CONTROL)
        return (x->prunes ? wk_part_prune : wk_part_write)(x->txn, x->slot->id, &x->own, to, rows);
    return wk_part_change(x->txn, x->slot->id, &x->own, to, rows, &how);
}

/* Messages that may exist nowhere else leave the store only after they were set aside. */
static int copy_write(struct wk_seed *x, wkim_slice to, wkim_slice rows)
{
    struct wk_removed *removed = &x->merge.removed;

    removed->cannot_save = false;
    x->prunes = x->prunes || (!x->repairs && !copy_fits(x, rows.n));
    int rc = copy_change(x, to, rows);
    if (rc == WKIM_OK && x->repairs && !x->prunes && !copy_fits(x, wk_txn_bytes(x->txn))) {
        x->prunes = true;
        rc = copy_change(x, to, rows);
    }
    if (rc == WKIM_OK && wk_aside_save(x->slot, removed, &x->set_aside) != WKIM_OK &&
        removed->has_messages) {
        removed->cannot_save = true;
        rc = copy_change(x, to, rows);
    }
    return rc == WKIM_OK ? wk_txn_commit(x->txn, NULL) : rc;
}

int wk_part_answer_decode(struct wk_part_answer *out, wkim_slice bytes)
{
    struct wk_cursor c = wk_cursor(bytes);

    *out = (struct wk_part_answer){ .flags = wk_cursor_u8(&c) };
    out->at.index = wk_cursor_u64(&c);
    out->at.term = wk_cursor_u64(&c);
    out->at.mark = wk_cursor_u64(&c);
    if (out->flags & WK_PART_LOSS)
        out->loss = wk_cursor_str(&c);
    if (!(out->flags & WK_PART_SAME))
        out->to = wk_cursor_str(&c);
    out->rows = wk_cursor_rest(&c);
    return c.bad ? WKIM_EPROTO : WKIM_OK;
}

/* This replica's rows are older or half replaced, so it vouches for none.  The source vouches for
 * what it has not lost, unless it has lost entries that this replica has applied. */
static int copy_read_answer(struct wk_seed *x, struct wk_part_answer *a)
{
    const int rc = wk_part_answer_decode(a, wk_blob_slice(x->answer));

    x->merges = a->flags & WK_PART_LOSSY;
    x->at = a->at;
    if (a->flags & WK_PART_LOSS && a->at.index >= x->applied)
        wk_loss_set(&x->merge.other, a->loss);
    return rc;
}

/* What was told becomes the part that was read. */
static int copy_take(struct wk_seed *x)
{
    struct wk_part_answer a = { .to = wk_buf_slice(&x->own.to) };
    int rc = x->answer ? copy_read_answer(x, &a) : WKIM_OK;
    const bool same = a.flags & WK_PART_SAME;

    if (rc == WKIM_OK && !same)
        rc = copy_write(x, a.to, a.rows);
    if (rc == WKIM_OK && x->answer && !same && (!x->prunes || x->own.rows.n)) {
        wk_buf_clear(&x->own.to);
        wk_buf_bytes(&x->own.to, a.to.p, a.to.n);
        rc = x->own.to.oom ? WKIM_ENOMEM : WKIM_OK;
    }
    x->whole = rc == WKIM_OK && !wk_part_next(&x->own);
    return rc;
}

/* Entries that will never be applied would hold all later segments, and with them the space for the
 * next try.  So the log moves up to the offer, for which the core votes already. */
static int copy_give_up(struct wk_seed *x)
{
    const struct wk_slot *s = x->slot;

    if (!wk_wal_writer_bytes_after(s->cluster->writer, s->id, atomic_load(&s->applied)))
        return WKIM_ENOSPC;
    x->at = (struct wk_row_applied){ .index = x->req.index, .term = x->req.term };
    return wk_store_flush(s->cluster->opt.store, NULL); /* the mark comes first */
}

/* The source's mark has come with its rows.  After a merge, this copy has those of both. */
static int copy_inherit_mark(struct wk_seed *x)
{
    struct wk_cluster *c = x->slot->cluster;
    struct wk_lossy mark;
    const int rc = wk_lossy_get(c->opt.store, x->slot->id, &mark);

    if (rc != WKIM_OK)
        return rc;
    if (mark.is) {
        wk_lossy_add(&mark, wk_member_node(x->req.from));
        for (uint8_t i = 0; i < x->lossy.n_nodes; i++)
            wk_lossy_add(&mark, x->lossy.nodes[i]);
        wk_lossy_add(&mark, (uint16_t)c->opt.node_id);
        mark.lost_log = false;
        wk_lossy_put(x->txn, x->slot->id, &mark);
        wk_lossy_put_loss(x->txn, x->slot->id, &x->merge.other);
        wk_review_save(&x->merge.review, c, x->slot->id);
    }
    x->lossy = mark;
    return WKIM_OK;
}

/* The rows are complete: from here on the log has to follow them. */
static int copy_finish(struct wk_seed *x)
{
    struct wk_raft_conf conf;
    int rc;

    WK_ASSERT(x->whole && x->own.column == WK_COLUMN_COUNT); /* every part was compared */
    if (x->prunes)
        return copy_give_up(x);
    wk_txn_clear(x->txn);
    if (!x->req.index) {
        x->lossy = (struct wk_lossy){ .is = false };
        wk_applied_delete(x->txn, x->slot->id);
        rc = wk_txn_commit(x->txn, NULL);
    } else if (x->at.index < x->req.index || x->at.term < x->req.term) {
        rc = WKIM_EPROTO;
    } else if ((rc = wk_stored_members(x->slot->cluster->opt.store, x->slot->id, &conf)) == 0 &&
               (rc = copy_inherit_mark(x)) == WKIM_OK) {
        x->req.index = x->at.index;
        x->req.term = x->at.term;
        x->req.conf = conf;
        wk_applied_put(x->txn, x->slot->id, &x->at);
        rc = copy_mark(x, WK_MARK_PULLED);
    }
    return rc == WKIM_OK ? wk_store_flush(x->slot->cluster->opt.store, NULL) : rc;
}

/* A mark that a crash brings back would make a slot forget what it has learned since. */
static int copy_close(struct wk_seed *x)
{
    const int rc = copy_mark(x, x->req.index ? WK_MARK_NONE : WK_MARK_GONE);

    return rc == WKIM_OK && !x->req.index ? wk_store_flush(x->slot->cluster->opt.store, NULL) : rc;
}

void wk_copy_run(struct wk_read_job *j)
{
    struct wk_seed *x = WK_CONTAINER(j, struct wk_seed, job);

    x->rc = x->logged ? copy_close(x) : x->fresh ? copy_start(x) : copy_take(x);
    x->fresh = false;
    if (x->rc != WKIM_OK || x->logged)
        return;
    x->rc = x->whole ? copy_finish(x) : wk_part_read(&x->own, x->before, x->slot->id);
    x->hash = wk_hash64(x->own.rows.p, x->own.rows.n, x->number);
}
