/* The secrets that nodes share: one opaque value in a table of its own, which the record API,
 * the offline reader and export do not read. */
#include "im/records/records.h"

/* Among the pending changes of a round, no record has a key of one byte. */
#define KEY WK_LIT("s")

static int secrets_load(struct im_slot *is, struct wk_buf *out)
{
    const int rc =
        wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_SECRETS, KEY, out);

    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

int im_secrets_swap_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_cursor in = wk_cursor(cmd->in);
    const wkim_slice expected = wk_cursor_str(&in);
    const wkim_slice value = wk_cursor_rest(&in);
    struct wk_buf row = WK_BUF_INIT;
    wkim_slice stored;

    if (in.bad)
        return WKIM_EPROTO;
    int rc = im_round_get(is, IM_ROUND_RECORD, KEY, &stored);
    if (rc == WKIM_ENOTFOUND) {
        rc = secrets_load(is, &row);
        stored = wk_buf_slice(&row);
    }
    if (rc == WKIM_OK && wk_slice_eq(stored, expected)) {
        rc = im_round_put(is, IM_ROUND_RECORD, KEY, value);
        wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_SECRETS, KEY, value);
    } else if (rc == WKIM_OK && cmd->call) {
        cmd->call->code = WKIM_ECONFLICT;
    }
    wk_buf_fini(&row);
    return rc;
}

static void secrets_get(struct im_slot *is, struct wk_call *c)
{
    c->code = secrets_load(is, &c->out);
}

enum wk_call_result im_secrets_get_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read(is, c, secrets_get);
}
