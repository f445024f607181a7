/* Loads and saves the entries of a user's devices (devices.c).
 *
 * One row has them all, so that a change sees whatever it must weigh against the bounds.  A login
 * must not pay for the user's other devices, though, and only short rows stay in the row cache.
 * So each change also rewrites the parts of that row which IM_TABLE_DEVICE_INDEX has:
 *
 *   u16 length, uid              the head: an im_devices_row with only the floors
 *   u16 length, uid, id          (im_device)* with this id
 *   u16 length, uid, 0, digest   (im_device)* with this token
 *
 * What follows the uid is the selector.  An id has no control character, so none is ambiguous.
 * These keys are neighbours, so the block that has the head mostly has the others too. */
#include "im/user/devices.h"
#include "im/user/user.h"

static int store_get(struct im_slot *is, enum im_table table, wkim_slice key, struct wk_buf *row)
{
    const int rc =
        wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), (uint8_t)table, key, row);

    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

int im_devices_load(struct im_slot *is, wkim_slice uid, struct wk_buf *row)
{
    return store_get(is, IM_TABLE_DEVICES, uid, row);
}

/* Every login needs a key, so it takes no allocation. */
struct index_key {
    uint8_t bytes[sizeof(uint16_t) + WK_UID_BYTES_MAX + WKIM_DEVICE_ID_BYTES_MAX];
};

static wkim_slice store_index_key(struct index_key *k, wkim_slice uid, wkim_slice selector)
{
    WK_ASSERT(uid.n <= WK_UID_BYTES_MAX && selector.n <= WKIM_DEVICE_ID_BYTES_MAX);
    k->bytes[0] = (uint8_t)(uid.n >> 8);
    k->bytes[1] = (uint8_t)uid.n;
    if (uid.n)
        memcpy(k->bytes + 2, uid.p, uid.n);
    if (selector.n)
        memcpy(k->bytes + 2 + uid.n, selector.p, selector.n);
    return wk_slice(k->bytes, 2 + uid.n + selector.n);
}

static int store_load_part(struct im_slot *is, wkim_slice uid, wkim_slice selector,
                           struct wk_buf *row)
{
    struct index_key key;

    if (uid.n > WK_UID_BYTES_MAX || selector.n > WKIM_DEVICE_ID_BYTES_MAX)
        return WKIM_OK;
    return store_get(is, IM_TABLE_DEVICE_INDEX, store_index_key(&key, uid, selector), row);
}

int im_devices_load_head(struct im_slot *is, wkim_slice uid, struct wk_buf *row)
{
    return store_load_part(is, uid, WK_LIT(""), row);
}

int im_devices_load_id(struct im_slot *is, wkim_slice uid, wkim_slice id, struct wk_buf *row)
{
    return id.n && id.p[0] ? store_load_part(is, uid, id, row) : WKIM_OK;
}

#define TOKEN_SELECTOR_BYTES (1 + IM_TOKEN_DIGEST_BYTES)

static wkim_slice store_token_selector(uint8_t out[TOKEN_SELECTOR_BYTES], wkim_slice digest)
{
    WK_ASSERT(digest.n == IM_TOKEN_DIGEST_BYTES);
    out[0] = 0;
    memcpy(out + 1, digest.p, digest.n);
    return wk_slice(out, TOKEN_SELECTOR_BYTES);
}

int im_devices_load_token(struct im_slot *is, wkim_slice uid, wkim_slice digest, struct wk_buf *row)
{
    uint8_t selector[TOKEN_SELECTOR_BYTES];

    return store_load_part(is, uid, store_token_selector(selector, digest), row);
}

/* ---- changes --------------------------------------------------------------------------------- */

int im_devices_begin(struct im_devices_edit *e, struct im_push_store *registry, wkim_slice uid)
{
    struct im_device d;
    size_t n = 0;

    *e = (struct im_devices_edit){ .registry = registry, .uid = uid };
    const int rc = im_row_get(registry->is, IM_TABLE_DEVICES, uid, &e->row);
    if (rc != WKIM_OK)
        return rc;
    struct wk_cursor devices = im_devices_of(wk_buf_slice(&e->row));
    for (struct wk_cursor counted = devices; im_device_next(&d, &counted);)
        n++;
    /* A change adds one entry.  A new floor takes the place of a revocation. */
    e->all = wk_calloc(n + 1, sizeof(*e->all));
    if (!e->all)
        return WKIM_ENOMEM;
    while (e->n < n && im_device_next(&e->all[e->n], &devices))
        e->n++;
    return WKIM_OK;
}

void im_devices_touch(struct im_devices_edit *e, const struct im_device *d)
{
    uint8_t selector[TOKEN_SELECTOR_BYTES];

    if (d->id.n && d->id.n <= WKIM_DEVICE_ID_BYTES_MAX)
        wk_buf_str(&e->touched, d->id);
    if (d->digest.n == IM_TOKEN_DIGEST_BYTES)
        wk_buf_str(&e->touched, store_token_selector(selector, d->digest));
}

void im_devices_remove(struct im_devices_edit *e, struct im_device *d)
{
    WK_ASSERT(d >= e->all && d < e->all + e->n);
    im_devices_touch(e, d);
    e->n--;
    memmove(d, d + 1, (size_t)(e->all + e->n - d) * sizeof(*d));
}

/* Writes nothing if there are no entries. */
static void store_encode_flags(struct wk_buf *row, const struct im_devices_edit *e)
{
    struct im_devices_row flags = { .has_master = false };

    for (const struct im_device *d = e->all; d < e->all + e->n; d++) {
        flags.has_master |= d->digest.n && d->level == WKIM_DEVICE_MASTER;
        flags.has_tokens |= d->digest.n != 0;
    }
    if (e->n)
        im_devices_row_encode(row, &flags);
}

static int store_save_part(const struct im_devices_edit *e, wkim_slice selector)
{
    const bool is_token = selector.n && !selector.p[0];
    const wkim_slice wanted = is_token ? wk_slice(selector.p + 1, selector.n - 1) : selector;
    const uint32_t slot = wk_slot_id(e->registry->is->slot);
    struct wk_buf row = WK_BUF_INIT;
    struct index_key bytes;
    const wkim_slice key = store_index_key(&bytes, e->uid, selector);

    if (!selector.n)
        store_encode_flags(&row, e);
    for (const struct im_device *d = e->all; d < e->all + e->n; d++) {
        if (wk_slice_eq(is_token ? d->digest : d->id, wanted))
            im_device_encode(&row, d);
    }
    const int rc = row.oom ? WKIM_ENOMEM : WKIM_OK;
    if (rc == WKIM_OK && row.n)
        wk_row_put(e->registry->txn, slot, IM_TABLE_DEVICE_INDEX, key, wk_buf_slice(&row));
    else if (rc == WKIM_OK)
        wk_row_delete(e->registry->txn, slot, IM_TABLE_DEVICE_INDEX, key);
    wk_buf_fini(&row);
    return rc;
}

static int store_save(const struct im_devices_edit *e, struct wk_buf *row)
{
    struct wk_cursor touched = wk_cursor(wk_buf_slice(&e->touched));

    store_encode_flags(row, e);
    for (size_t i = 0; i < e->n; i++)
        im_device_encode(row, &e->all[i]);
    if (row->oom || e->touched.oom)
        return WKIM_ENOMEM;
    if (wk_slice_eq(wk_buf_slice(row), wk_buf_slice(&e->row)))
        return WKIM_OK;
    int rc = im_row_put(e->registry->is, e->registry->txn, IM_TABLE_DEVICES, e->uid, row);
    if (rc == WKIM_OK)
        rc = store_save_part(e, WK_LIT(""));
    while (rc == WKIM_OK && wk_cursor_left(&touched))
        rc = store_save_part(e, wk_cursor_str(&touched));
    return rc;
}

int im_devices_end(struct im_devices_edit *e, int rc)
{
    struct wk_buf row = WK_BUF_INIT;

    if (rc == WKIM_OK)
        rc = store_save(e, &row);
    wk_buf_fini(&row);
    wk_buf_fini(&e->row);
    wk_buf_fini(&e->touched);
    wk_free(e->all);
    return rc;
}

int im_devices_drop(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd,
                    wkim_slice uid, int flag, wkim_slice farewell)
{
    struct im_push_store registry = { .is = is, .txn = txn };
    struct im_devices_edit e;
    int rc = im_devices_begin(&e, &registry, uid);

    for (size_t i = e.n; rc == WKIM_OK && i-- > 0;) {
        struct im_device *d = &e.all[i];

        if (flag != IM_ALL_DEVICES && d->flag != (uint64_t)flag)
            continue;
        /* The sign-out of all devices notes the kicks of the three named flags itself. */
        if (cmd && d->state == IM_DEVICE_SIGNED_IN && d->flag > WKIM_DEVICE_PC)
            rc = im_kick_note(is, txn, cmd, uid, (uint8_t)d->flag, farewell);
        im_devices_remove(&e, d);
    }
    return im_devices_end(&e, rc);
}
