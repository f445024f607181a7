#include "im/owner.h"

#include "im/changes.h"
#include "im/internal.h"

int im_owner_stored(struct wk_store *store, uint8_t place, struct wk_buf *row)
{
    const int rc = wk_row_get(store, IM_OWNER_SLOT, IM_TABLE_OWNER, wk_slice(&place, 1), row);

    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

static bool owner_is_place(uint8_t place)
{
    return place == IM_OWNER_OF_FOLDER || place == IM_OWNER_OF_BUCKET;
}

static void owner_read(struct im_slot *is, struct wk_call *c)
{
    struct wk_store *store = wk_slot_store(is->slot);
    const wkim_slice in = wk_blob_slice(c->in);
    struct wk_buf row = WK_BUF_INIT;
    uint64_t epoch = 0;
    int rc = in.n == 1 && c->slot == IM_OWNER_SLOT ? WKIM_OK : WKIM_EPROTO;

    if (rc == WKIM_OK)
        rc = im_feed_epoch_get(store, IM_OWNER_SLOT, &epoch);
    if (rc == WKIM_OK)
        rc = im_owner_stored(store, in.p[0], &row);
    wk_buf_u64(&c->out, epoch);
    wk_buf_u8(&c->out, im_is_rehearsal(is->im));
    wk_buf_str(&c->out, wk_buf_slice(&row));
    c->code = c->out.oom ? WKIM_ENOMEM : rc;
    wk_buf_fini(&row);
}

enum wk_call_result im_owner_get_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read(is, c, owner_read);
}

static bool owner_is_row(wkim_slice row)
{
    struct wk_cursor c = wk_cursor(row);
    struct im_owner o;

    return im_owner_take(&o, &c) && !wk_cursor_left(&c) && o.format == IM_OWNER_FORMAT &&
           o.role < IM_OWNER_ROLES;
}

int im_owner_swap_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_buf row = WK_BUF_INIT;
    struct im_owner_swap s;
    wkim_slice stored;

    if (im_owner_swap_decode(&s, cmd->in) != WKIM_OK || !owner_is_place(s.place) ||
        !owner_is_row(s.row))
        return WKIM_EPROTO;
    /* Among the pending changes of a round, no record of an application has a key of one byte. */
    const wkim_slice key = wk_slice(&s.place, 1);
    const uint32_t slot = wk_slot_id(is->slot);
    int rc = im_round_get(is, IM_ROUND_RECORD, key, &stored);

    if (rc == WKIM_ENOTFOUND) {
        rc = wk_row_get(wk_slot_store(is->slot), slot, IM_TABLE_OWNER, key, &row);
        rc = rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
        stored = wk_buf_slice(&row);
    }
    if (rc == WKIM_OK && wk_slice_eq(stored, s.expected)) {
        rc = im_round_put(is, IM_ROUND_RECORD, key, s.row);
        wk_row_put(txn, slot, IM_TABLE_OWNER, key, s.row);
    } else if (rc == WKIM_OK && cmd->call) {
        cmd->call->code = WKIM_ECONFLICT;
    }
    wk_buf_fini(&row);
    return rc;
}

/* ---- rehearsals ------------------------------------------------------------------------------ */

bool im_is_rehearsal(const struct im *im)
{
    return im && im->is_rehearsal;
}

void im_rehearsal_put(struct wk_txn *txn, uint32_t slot)
{
    const uint8_t format = IM_OWNER_FORMAT;

    wk_row_put(txn, slot, IM_TABLE_REHEARSAL, WK_LIT(""), wk_slice(&format, 1));
}

int im_rehearsal_note(struct im *im, struct wk_store *store, uint32_t slot)
{
    struct wk_buf row = WK_BUF_INIT;
    const int rc = wk_row_get(store, slot, IM_TABLE_REHEARSAL, WK_LIT(""), &row);

    if (rc == WKIM_OK)
        im->is_rehearsal = true;
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

/* Only a slot that a restore is filling takes it, so it can never silence a cluster that serves. */
int im_rehearse_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    if (is->restored.state.phase >= IM_RESTORE_LOADING) {
        im_rehearsal_put(txn, wk_slot_id(is->slot));
        is->im->is_rehearsal = true;
    } else if (cmd->call && !is->im->is_rehearsal) {
        cmd->call->code = WKIM_ECONFLICT;
    }
    return WKIM_OK;
}
