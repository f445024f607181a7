/* Sign-out times.  A JWT is not stored, so it is revoked by refusing all that were issued until
 * then. Row: u32 device flag (all ones: every device), uid -> u64 Unix time in milliseconds. */
#include "im/user/user.h"

static int revoke_load(struct im_slot *is, wkim_slice key, uint64_t *ms)
{
    struct wk_buf row = WK_BUF_INIT;
    const int rc =
        wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_REVOKED, key, &row);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&row));

    *ms = wk_cursor_u64(&c);
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

static int revoke_key(struct wk_buf *key, wkim_slice uid, int flag)
{
    wk_buf_u32(key, (uint32_t)flag);
    wk_buf_bytes(key, uid.p, uid.n);
    return key->oom ? WKIM_ENOMEM : WKIM_OK;
}

int im_revocation_get(struct im_slot *is, wkim_slice uid, int flag, uint64_t *ms)
{
    struct wk_buf key = WK_BUF_INIT;
    int rc = revoke_key(&key, uid, flag);

    if (rc == WKIM_OK)
        rc = revoke_load(is, wk_buf_slice(&key), ms);
    wk_buf_fini(&key);
    return rc;
}

/* Keeps the later time, so that neither a slow clock nor an old bundle revives a token. */
static int revoke_raise(struct im_slot *is, struct wk_txn *txn, wkim_slice key, uint64_t ms)
{
    struct wk_buf value = WK_BUF_INIT;
    wkim_slice pending = { 0 };
    int rc = im_round_get(is, IM_ROUND_REVOKED, key, &pending);
    struct wk_cursor c = wk_cursor(pending);
    uint64_t before = wk_cursor_u64(&c);

    if (rc == WKIM_ENOTFOUND)
        rc = revoke_load(is, key, &before);
    if (rc != WKIM_OK || before >= ms)
        return rc;
    wk_buf_u64(&value, ms);
    rc = value.oom ? WKIM_ENOMEM : im_round_put(is, IM_ROUND_REVOKED, key, wk_buf_slice(&value));
    if (rc == WKIM_OK)
        wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_REVOKED, key, wk_buf_slice(&value));
    wk_buf_fini(&value);
    return rc;
}

int im_revocation_put(struct im_slot *is, struct wk_txn *txn, wkim_slice uid, int flag, uint64_t ms)
{
    struct wk_buf key = WK_BUF_INIT;
    int rc = revoke_key(&key, uid, flag);

    if (rc == WKIM_OK)
        rc = revoke_raise(is, txn, wk_buf_slice(&key), ms);
    wk_buf_fini(&key);
    return rc;
}
