#include "im/restored.h"
#include "im/file_requests.h"
#include "im/frees.h"
#include "im/internal.h"
#include "im/tenure.h"
#include "store/txn.h"

#define KEY WK_LIT("s")
#define SKIP_PER_SERIAL 1000

int im_restored_get(struct wk_store *store, uint32_t slot, struct im_restore_state *out)
{
    struct wk_buf row = WK_BUF_INIT;
    int rc = wk_row_get(store, slot, IM_TABLE_RESTORE, KEY, &row);

    *out = (struct im_restore_state){ .phase = IM_RESTORE_OPEN };
    if (rc == WKIM_OK && im_restore_state_decode(out, wk_buf_slice(&row)) != WKIM_OK)
        rc = WKIM_ECORRUPT;
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

void im_restored_put(struct wk_txn *txn, uint32_t slot, const struct im_restore_state *s)
{
    struct wk_buf row = WK_BUF_INIT;

    im_restore_state_encode(&row, s);
    if (row.oom)
        wk_txn_fail(txn, WKIM_ENOMEM);
    else
        wk_row_put(txn, slot, IM_TABLE_RESTORE, KEY, wk_buf_slice(&row));
    wk_buf_fini(&row);
}

int im_restored_find(uint8_t column, wkim_slice rows, struct im_restore_state *out)
{
    struct wk_cursor c = wk_cursor(rows);

    while (column == WK_COLUMN_QUEUES && wk_cursor_left(&c) && !c.bad) {
        const wkim_slice key = wk_cursor_str(&c);
        struct wk_cursor value = wk_cursor(wk_cursor_str(&c));

        if (key.n && key.p[0] == IM_TABLE_RESTORE)
            return wk_row_format(&value, 1) && im_restore_state_take(out, &value) ? 1
                                                                                  : WKIM_ECORRUPT;
    }
    return 0;
}

bool im_restored_next_needed(uint8_t column, struct wk_cursor *rows, wkim_slice *id,
                             uint64_t *bytes)
{
    while (column == WK_COLUMN_QUEUES && wk_cursor_left(rows) && !rows->bad) {
        const wkim_slice key = wk_cursor_str(rows);
        struct wk_cursor value = wk_cursor(wk_cursor_str(rows));
        struct im_file record;

        if (!key.n || key.p[0] != IM_TABLE_FILE || !wk_row_format(&value, 1) ||
            im_file_decode(&record, wk_cursor_rest(&value)) != WKIM_OK)
            continue;
        *id = wk_slice(key.p + 1, key.n - 1);
        *bytes = record.bytes;
        if (im_is_file_id(*id) && im_file_is_needed(*id, &record))
            return true;
    }
    return false;
}

bool im_restore_keeps(wkim_slice key)
{
    static const uint8_t tables[] = {
        WK_TABLE_APPLIED, WK_TABLE_VALUE,   IM_TABLE_HOLDER,    IM_TABLE_DELIVERED,  IM_TABLE_KICK,
        IM_TABLE_SECRETS, IM_TABLE_RESTORE, IM_TABLE_REHEARSAL, IM_TABLE_DEVICE_KICK
    };

    return key.n && memchr(tables, key.p[0], sizeof(tables));
}

/* ---- a slot ---------------------------------------------------------------------------------- */

static void restored_take(struct im_slot *is, const struct im_restore_state *s)
{
    is->restored.state = *s;
    is->restored.skip = s->skip;
    is->restored.loaded = true;
    im_restore_note(is->im, wk_slot_id(is->slot), s);
}

int im_restored_load(struct im_slot *is)
{
    struct im_restore_state s;

    if (is->restored.loaded)
        return WKIM_OK;
    int rc = im_restored_get(wk_slot_store(is->slot), wk_slot_id(is->slot), &s);
    if (rc == WKIM_OK)
        rc = im_rehearsal_note(is->im, wk_slot_store(is->slot), wk_slot_id(is->slot));
    if (rc == WKIM_OK)
        restored_take(is, &s);
    return rc;
}

void im_restored_save(struct im_slot *is, struct wk_txn *txn, const struct im_restore_state *s)
{
    im_restored_put(txn, wk_slot_id(is->slot), s);
    restored_take(is, s);
}

/* An erasure consists of removals, and none of these shows anybody what is still there. */
static bool restored_serves_erasure(uint16_t op)
{
    return im_op_bits(op) & IM_FREES || im_op_frees_if(op) || op == IM_ERASURE_GET ||
           op == IM_ERASURE_FIND;
}

int im_restored_admit(struct im_slot *is, uint16_t op)
{
    const int rc = im_restored_load(is);

    if (rc != WKIM_OK || is->restored.state.phase == IM_RESTORE_OPEN)
        return rc;
    if (im_restore_is_erasing(&is->restored.state) && restored_serves_erasure(op))
        return WKIM_OK;
    return im_op_bits(op) & IM_IN_RESTORE ? WKIM_OK : WKIM_EAGAIN;
}

/* Only an earlier mark can be among the entries that the slot has yet to apply, and it skips less.
 * So the serial grows with the skip, and this mark comes out on top. */
void im_restore_state_skip(struct im_restore_state *s, uint64_t skip)
{
    s->serial += 1 + skip / SKIP_PER_SERIAL;
    s->skip = skip < IM_SKIP_MAX - s->skip ? s->skip + skip : IM_SKIP_MAX;
}

int im_restored_mark(struct wk_slot *slot, uint64_t epoch, uint64_t skip, struct wk_buf *out)
{
    const struct im_slot *is = im_slot_of(slot);
    struct im_restore_state s;

    if (is && is->restored.loaded && !skip && is->restored.state.epoch >= epoch)
        return WKIM_OK;
    const int rc = im_restored_get(wk_slot_store(slot), wk_slot_id(slot), &s);

    if (rc != WKIM_OK || s.phase != IM_RESTORE_OPEN || (!skip && s.epoch >= epoch))
        return rc;
    im_restore_state_skip(&s, skip);
    s.epoch = epoch > s.epoch ? epoch : s.epoch;
    im_restore_state_encode(out, &s);
    return out->oom ? WKIM_ENOMEM : WKIM_OK;
}

/* ---- the node -------------------------------------------------------------------------------- */

static void restored_raise(_Atomic uint64_t *number, uint64_t to)
{
    uint64_t old = atomic_load(number);

    while (old < to && !atomic_compare_exchange_weak(number, &old, to))
        continue;
}

/* Slot 0 opens last, so only it can say that the restore is over. */
void im_restore_note(struct im *im, uint32_t slot, const struct im_restore_state *s)
{
    const bool closed = s->phase != IM_RESTORE_OPEN;

    restored_raise(&im->restore_epoch, s->epoch);
    if (closed || slot == 0)
        restored_raise(&im->restore_serial, s->serial << 1 | closed);
}

void im_restore_note_stored(struct im *im)
{
    struct im_restore_state s;

    for (uint32_t i = 0; i < wk_cluster_slot_count(im->opt.cluster); i++) {
        if (im_restored_get(wk_cluster_store(im->opt.cluster), i, &s) == WKIM_OK)
            im_restore_note(im, i, &s);
        (void)im_rehearsal_note(im, wk_cluster_store(im->opt.cluster), i);
    }
}

bool im_is_restoring(const struct im *im)
{
    return im && atomic_load(&im->restore_serial) & 1;
}

uint64_t im_restored_epoch(const struct im *im)
{
    return im ? atomic_load(&im->restore_epoch) : 0;
}
