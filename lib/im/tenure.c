#include "im/tenure.h"

#include "im/changes.h"
#include "im/internal.h"

int im_tenure_stored(struct wk_store *store, uint8_t place, struct wk_buf *row)
{
    const int rc = wk_row_get(store, IM_TENURE_SLOT, IM_TABLE_TENURE, wk_slice(&place, 1), row);

    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

static bool tenure_is_place(uint8_t place)
{
    return place == IM_TENURE_OF_FOLDER || place == IM_TENURE_OF_BUCKET;
}

static void tenure_read(struct im_slot *is, struct wk_call *c)
{
    struct wk_store *store = wk_slot_store(is->slot);
    const wkim_slice in = wk_blob_slice(c->in);
    struct wk_buf row = WK_BUF_INIT;
    uint64_t epoch = 0;
    int rc = in.n == 1 && c->slot == IM_TENURE_SLOT ? WKIM_OK : WKIM_EPROTO;

    if (rc == WKIM_OK)
        rc = im_feed_epoch_get(store, IM_TENURE_SLOT, &epoch);
    if (rc == WKIM_OK)
        rc = im_tenure_stored(store, in.p[0], &row);
    wk_buf_u64(&c->out, epoch);
    wk_buf_u8(&c->out, im_is_rehearsal(is->im));
    wk_buf_str(&c->out, wk_buf_slice(&row));
    c->code = c->out.oom ? WKIM_ENOMEM : rc;
    wk_buf_fini(&row);
}

enum wk_call_result im_tenure_get_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read(is, c, tenure_read);
}

static bool tenure_is_row(wkim_slice row)
{
    struct wk_cursor c = wk_cursor(row);
    struct im_tenure o;

    return im_tenure_take(&o, &c) && !wk_cursor_left(&c) && o.format == IM_TENURE_FORMAT &&
           o.role < IM_TENURE_ROLES;
}

int im_tenure_swap_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_buf row = WK_BUF_INIT;
    struct im_tenure_swap s;
    wkim_slice stored;

    if (im_tenure_swap_decode(&s, cmd->in) != WKIM_OK || !tenure_is_place(s.place) ||
        !tenure_is_row(s.row))
        return WKIM_EPROTO;
    /* Among the pending changes of a round, no record of an application has a key of one byte. */
    const wkim_slice key = wk_slice(&s.place, 1);
    const uint32_t slot = wk_slot_id(is->slot);
    int rc = im_round_get(is, IM_ROUND_RECORD, key, &stored);

    if (rc == WKIM_ENOTFOUND) {
        rc = wk_row_get(wk_slot_store(is->slot), slot, IM_TABLE_TENURE, key, &row);
        rc = rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
        stored = wk_buf_slice(&row);
    }
    if (rc == WKIM_OK && wk_slice_eq(stored, s.expected)) {
        rc = im_round_put(is, IM_ROUND_RECORD, key, s.row);
        wk_row_put(txn, slot, IM_TABLE_TENURE, key, s.row);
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
    const uint8_t format = IM_TENURE_FORMAT;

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
