/* Rows that commands of the round under way wrote: the store does not show them yet, so a command
 * that reads what it changes looks here first.  Replaying a log puts more commands into a round
 * than came in one when they were answered. */
#include "im/internal.h"

struct row {
    struct wk_map_entry entry;
    struct wk_buf value;
    size_t n;
    uint8_t key[]; /* kind, key */
};

void im_round_clear(struct im_slot *is)
{
    struct wk_map_entry *e = is->round.count ? wk_map_next(&is->round, NULL) : NULL;

    while (e) {
        struct row *r = WK_CONTAINER(e, struct row, entry);
        e = is->round.count > 1 ? wk_map_next(&is->round, e) : NULL;
        wk_map_remove(&is->round, &r->entry);
        wk_buf_fini(&r->value);
        wk_free(r);
    }
}

static int round_full_key(struct wk_buf *out, enum im_round_kind kind, wkim_slice key)
{
    wk_buf_u8(out, (uint8_t)kind);
    wk_buf_bytes(out, key.p, key.n);
    return out->oom ? WKIM_ENOMEM : WKIM_OK;
}

int im_round_get(struct im_slot *is, enum im_round_kind kind, wkim_slice key, wkim_slice *value)
{
    struct wk_buf k = WK_BUF_INIT;

    if (!is->round.count)
        return WKIM_ENOTFOUND;
    int rc = round_full_key(&k, kind, key);
    struct wk_map_entry *e = rc == WKIM_OK ? wk_map_get(&is->round, wk_buf_slice(&k)) : NULL;
    wk_buf_fini(&k);
    if (rc != WKIM_OK || !e)
        return rc != WKIM_OK ? rc : WKIM_ENOTFOUND;
    *value = wk_buf_slice(&WK_CONTAINER(e, struct row, entry)->value);
    return WKIM_OK;
}

int im_round_put(struct im_slot *is, enum im_round_kind kind, wkim_slice key, wkim_slice value)
{
    struct wk_buf k = WK_BUF_INIT, copy = WK_BUF_INIT;
    int rc = round_full_key(&k, kind, key);

    wk_buf_bytes(&copy, value.p, value.n);
    struct wk_map_entry *e = rc == WKIM_OK ? wk_map_get(&is->round, wk_buf_slice(&k)) : NULL;
    struct row *r = e ? WK_CONTAINER(e, struct row, entry) : NULL;
    if (rc == WKIM_OK && copy.oom)
        rc = WKIM_ENOMEM;
    if (rc == WKIM_OK && !r) {
        r = wk_calloc(1, sizeof(*r) + k.n);
        rc = r ? WKIM_OK : WKIM_ENOMEM;
        if (r) {
            r->n = k.n;
            memcpy(r->key, k.p, k.n);
            rc = wk_map_put(&is->round, &r->entry, wk_slice(r->key, r->n));
            if (rc != WKIM_OK)
                wk_free(r);
        }
    }
    wk_buf_fini(&k);
    if (rc != WKIM_OK) {
        wk_buf_fini(&copy);
        return rc;
    }
    wk_buf_fini(&r->value);
    r->value = copy;
    return WKIM_OK;
}

/* The numbers of tables are above those of enum im_round_kind. */
int im_row_get(struct im_slot *is, enum im_table table, wkim_slice key, struct wk_buf *out)
{
    wkim_slice value = WK_LIT("");
    int rc = im_round_get(is, (enum im_round_kind)table, key, &value);

    wk_buf_bytes(out, value.p, value.n);
    if (rc == WKIM_ENOTFOUND)
        rc = wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), (uint8_t)table, key, out);
    return out->oom ? WKIM_ENOMEM : rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

int im_row_put(struct im_slot *is, struct wk_txn *txn, enum im_table table, wkim_slice key,
               const struct wk_buf *value)
{
    if (value->oom)
        return WKIM_ENOMEM;
    if (value->n)
        wk_row_put(txn, wk_slot_id(is->slot), (uint8_t)table, key, wk_buf_slice(value));
    else
        wk_row_delete(txn, wk_slot_id(is->slot), (uint8_t)table, key);
    return im_round_put(is, (enum im_round_kind)table, key, wk_buf_slice(value));
}
