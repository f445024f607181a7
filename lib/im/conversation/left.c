/* Tombstones: which conversations of a user went away, and when, so that a client that asks for
 * changes learns of them.  One row per uid, newest first, bounded. */
#include "im/conversation/conversation.h"
#include "im/conversation/left_row.h"

#define ENTRIES_MAX 256
#define BYTES_MAX 65536

static bool left_next(struct im_left_entry *e, struct wk_cursor *c)
{
    if (!im_left_entry_next(e, c))
        return false;
    c->bad = !im_channel_key_fits(&(struct wk_channel_key){ e->type, e->id });
    return !c->bad;
}

/* The new entry, then the old ones but the same channel's, within the bounds. */
static void left_rewrite(struct wk_buf *out, wkim_slice old, const struct wk_channel_key *key,
                         uint64_t now_ms)
{
    struct wk_cursor c = wk_cursor(old);
    struct im_left_head head;
    const bool known = im_left_head_take(&head, &c) && head.format == IM_LEFT_FORMAT;
    struct im_left_entry e = { .type = key->type, .id = key->id, .left_ms = now_ms };
    struct wk_buf kept = WK_BUF_INIT;
    uint32_t n = 1;

    if (!known)
        head = (struct im_left_head){ .format = IM_LEFT_FORMAT };
    im_left_entry_encode(&kept, &e);
    while (known && left_next(&e, &c)) {
        if (e.type == key->type && wk_slice_eq(e.id, key->id))
            continue;
        if (n == ENTRIES_MAX || kept.n + e.id.n > BYTES_MAX) {
            head.dropped_ms = e.left_ms > head.dropped_ms ? e.left_ms : head.dropped_ms;
            continue;
        }
        im_left_entry_encode(&kept, &e);
        n++;
    }
    im_left_head_encode(out, &head);
    wk_buf_bytes(out, kept.p, kept.n);
    out->oom |= kept.oom;
    wk_buf_fini(&kept);
}

int im_left_note(struct im_slot *is, struct wk_txn *txn, wkim_slice uid,
                 const struct wk_channel_key *key, uint64_t now_ms)
{
    struct wk_buf stored = WK_BUF_INIT, row = WK_BUF_INIT;
    wkim_slice old = wk_slice(NULL, 0);
    int rc = im_round_get(is, IM_ROUND_LEFT, uid, &old);

    if (rc == WKIM_ENOTFOUND) {
        rc = wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_LEFT, uid, &stored);
        old = wk_buf_slice(&stored);
    }
    if (rc == WKIM_OK || rc == WKIM_ENOTFOUND) {
        left_rewrite(&row, old, key, now_ms);
        rc = row.oom ? WKIM_ENOMEM
                     : im_round_put(is, IM_ROUND_LEFT, uid, wk_buf_slice(&row));
    }
    if (rc == WKIM_OK)
        wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_LEFT, uid, wk_buf_slice(&row));
    wk_buf_fini(&stored);
    wk_buf_fini(&row);
    return rc;
}

int im_left_read(struct im_slot *is, wkim_slice uid, uint64_t *kept_since_ms,
                 int (*each)(void *arg, const struct wk_channel_key *key, uint64_t left_ms),
                 void *arg)
{
    struct wk_buf row = WK_BUF_INIT;
    int rc = wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_LEFT, uid, &row);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&row));
    struct im_left_head head;
    struct im_left_entry e;

    *kept_since_ms = 0;
    if (rc == WKIM_OK && (!im_left_head_take(&head, &c) || head.format != IM_LEFT_FORMAT))
        rc = WKIM_ECORRUPT;
    if (rc == WKIM_OK)
        *kept_since_ms = head.dropped_ms;
    while (rc == WKIM_OK && each && left_next(&e, &c))
        rc = each(arg, &(struct wk_channel_key){ e.type, e.id }, e.left_ms);
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : c.bad ? WKIM_ECORRUPT : rc;
}

int im_left_forget(struct im_slot *is, struct wk_txn *txn, uint64_t changed_ms)
{
    struct wk_buf row = WK_BUF_INIT;
    int rc = im_row_get(is, IM_TABLE_FORGOTTEN, WK_LIT(""), &row);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&row));

    if (rc == WKIM_OK && changed_ms > wk_cursor_u64(&c)) {
        wk_buf_clear(&row);
        wk_buf_u64(&row, changed_ms);
        rc = im_row_put(is, txn, IM_TABLE_FORGOTTEN, WK_LIT(""), &row);
    }
    wk_buf_fini(&row);
    return rc;
}

int im_left_forgotten(struct im_slot *is, uint64_t *kept_since_ms)
{
    struct wk_buf row = WK_BUF_INIT;
    const int rc = wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_FORGOTTEN,
                              WK_LIT(""), &row);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&row));
    const uint64_t ms = wk_cursor_u64(&c);

    *kept_since_ms = ms > *kept_since_ms ? ms : *kept_since_ms;
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}
