/* Sign-out times.  A JWT is not stored, so it is revoked by refusing all that were issued until
 * then. Row: u32 device flag (all ones: every device), uid -> u64 Unix time in milliseconds.
 *
 * A JWT that names no device is revoked by the row of any flag.  So that a check need not try 256
 * keys, the slot remembers which flags its rows have.  That set may have too many, never too few.
 */
#include "im/user/user.h"

#define SCAN_STOPPED 1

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

static void revoke_add_flag(struct im_revoked_flags *flags, int flag)
{
    flags->bits[(flag + 1) / 8] |= (uint8_t)(1u << (flag + 1) % 8);
}

bool im_revoked_flags_has(const struct im_revoked_flags *flags, int flag)
{
    return flags->bits[(flag + 1) / 8] >> (flag + 1) % 8 & 1;
}

static int revoke_take_flag(void *flag, wkim_slice key, wkim_slice value)
{
    struct wk_cursor c = wk_cursor(key);

    (void)value;
    *(int64_t *)flag = wk_cursor_u32(&c);
    return SCAN_STOPPED;
}

/* Reads one row of each flag.  The rows of all devices come last. */
static int revoke_scan_flags(struct im_slot *is, struct im_revoked_flags *flags)
{
    struct wk_buf from = WK_BUF_INIT;
    int rc = WKIM_OK;

    for (int64_t next = 0; rc == WKIM_OK && next <= UINT8_MAX + 1;) {
        int64_t found = -1;

        wk_buf_clear(&from);
        rc = revoke_key(&from, WK_LIT(""), next > UINT8_MAX ? IM_ALL_DEVICES : (int)next);
        if (rc == WKIM_OK)
            rc = wk_row_scan(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_REVOKED,
                             WK_LIT(""), wk_buf_slice(&from), revoke_take_flag, &found);
        if (rc == SCAN_STOPPED)
            rc = WKIM_OK;
        if (found < next)
            break;
        revoke_add_flag(flags, found > UINT8_MAX ? IM_ALL_DEVICES : (int)found);
        next = found + 1;
    }
    wk_buf_fini(&from);
    return rc;
}

int im_revoked_flags_load(struct im_slot *is)
{
    const int rc = is->revoked.loaded ? WKIM_OK : revoke_scan_flags(is, &is->revoked);

    is->revoked.loaded = rc == WKIM_OK;
    return rc;
}

static int revoke_find_latest(struct im_slot *is, wkim_slice uid,
                              const struct im_revoked_flags *flags, uint64_t *ms)
{
    int rc = WKIM_OK;

    *ms = 0;
    for (size_t i = 0; i < sizeof(flags->bits); i++) {
        for (unsigned left = flags->bits[i]; left && rc == WKIM_OK; left &= left - 1) {
            uint64_t one = 0;

            rc = im_revocation_get(is, uid, (int)i * 8 + __builtin_ctz(left) - 1, &one);
            if (one > *ms)
                *ms = one;
        }
    }
    return rc;
}

/* Adds the two rows that apply to every JWT, unless the slot is known to have none such. */
static void revoke_add_own(const struct im_slot *is, struct im_revoked_flags *flags, uint8_t flag)
{
    if (!is->revoked.loaded || im_revoked_flags_has(&is->revoked, flag))
        revoke_add_flag(flags, flag);
    if (!is->revoked.loaded || im_revoked_flags_has(&is->revoked, IM_ALL_DEVICES))
        revoke_add_flag(flags, IM_ALL_DEVICES);
}

int im_revocation_find(struct im_slot *is, wkim_slice uid, uint8_t flag, bool any_flag,
                       uint64_t *ms)
{
    struct im_revoked_flags flags = { 0 };
    const int rc = im_revoked_flags_load(is);

    if (rc != WKIM_OK)
        return rc;
    if (any_flag)
        flags = is->revoked;
    revoke_add_own(is, &flags, flag);
    return revoke_find_latest(is, uid, &flags, ms);
}

void im_revoked_flags_prefetch(struct im_slot *is)
{
    (void)revoke_scan_flags(is, &(struct im_revoked_flags){ 0 });
}

void im_revocation_prefetch(struct im_slot *is, wkim_slice uid, uint8_t flag)
{
    struct im_revoked_flags flags = is->revoked;
    uint64_t ms;

    revoke_add_own(is, &flags, flag);
    (void)revoke_find_latest(is, uid, &flags, &ms);
}

static int revoke_load_in_round(struct im_slot *is, wkim_slice key, uint64_t *ms)
{
    wkim_slice pending = { 0 };
    const int rc = im_round_get(is, IM_ROUND_REVOKED, key, &pending);
    struct wk_cursor c = wk_cursor(pending);

    *ms = wk_cursor_u64(&c);
    return rc == WKIM_ENOTFOUND ? revoke_load(is, key, ms) : rc;
}

int im_revocation_in_round(struct im_slot *is, wkim_slice uid, uint8_t flag, uint64_t *ms)
{
    const int flags[] = { flag, IM_ALL_DEVICES };
    struct wk_buf key = WK_BUF_INIT;
    int rc = WKIM_OK;

    *ms = 0;
    for (size_t i = 0; rc == WKIM_OK && i < 2; i++) {
        uint64_t one = 0;

        wk_buf_clear(&key);
        rc = revoke_key(&key, uid, flags[i]);
        if (rc == WKIM_OK)
            rc = revoke_load_in_round(is, wk_buf_slice(&key), &one);
        if (one > *ms)
            *ms = one;
    }
    wk_buf_fini(&key);
    return rc;
}

/* Keeps the later time, so that neither a slow clock nor an old bundle revives a token. */
static int revoke_raise(struct im_slot *is, struct wk_txn *txn, wkim_slice key, uint64_t ms)
{
    struct wk_buf value = WK_BUF_INIT;
    uint64_t before;
    int rc = revoke_load_in_round(is, key, &before);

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

    revoke_add_flag(&is->revoked, flag);
    if (rc == WKIM_OK)
        rc = revoke_raise(is, txn, wk_buf_slice(&key), ms);
    wk_buf_fini(&key);
    return rc;
}
