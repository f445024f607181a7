/* Rows that belong to this node alone: who it is, when it has started, its copy of the
 * document, what it promised while a cluster was being founded. */
#include "control/own.h"
#include <stdio.h>
#include "base/cursor.h"
#include "cluster/lossy.h"
#include "control/internal.h"

int wk_control_own_put(struct wk_control *k, const char *name, wkim_slice value, bool flush,
                       struct wkim_error *err)
{
    wk_value_put(k->txn, WK_CONTROL_OWN, wk_str(name), value);
    const int rc = wk_txn_commit(k->txn, err);

    return rc == WKIM_OK && flush ? wk_store_flush(k->opt.store, err) : rc;
}

int wk_control_own_get(struct wk_control *k, const char *name, struct wk_buf *out,
                       struct wkim_error *err)
{
    const int rc = wk_value_get(k->opt.store, WK_CONTROL_OWN, wk_str(name), out);

    if (rc == WKIM_OK && !out->n) /* None is ever stored empty, and callers take that for absent. */
        return wk_fail(err, WKIM_ECORRUPT, "the node's row \"%s\" is damaged", name);
    return rc == WKIM_OK || rc == WKIM_ENOTFOUND
               ? WKIM_OK
               : wk_fail(err, rc, "the node's own rows cannot be read: %s", wkim_strerror(rc));
}

int wk_control_belonged(struct wk_store *store, bool *out, struct wkim_error *err)
{
    struct wk_buf b = WK_BUF_INIT;
    const int rc = wk_value_get(store, WK_CONTROL_OWN, WK_LIT("document"), &b);

    wk_buf_fini(&b);
    *out = rc == WKIM_OK;
    return rc == WKIM_OK || rc == WKIM_ENOTFOUND
               ? WKIM_OK
               : wk_fail(err, rc, "the copy of the cluster's document cannot be read: %s",
                         wkim_strerror(rc));
}

void wk_control_stored_cluster(struct wk_store *store, char out[2 * WK_MEMBERS_UUID_BYTES + 1])
{
    struct wk_buf b = WK_BUF_INIT;
    struct wk_members m;

    out[0] = 0;
    if (wk_value_get(store, WK_CONTROL_OWN, WK_LIT("document"), &b) == WKIM_OK &&
        wk_members_decode(&m, NULL, wk_buf_slice(&b), NULL) == WKIM_OK) {
        for (size_t i = 0; wk_members_founded(&m) && i < sizeof(m.cluster); i++)
            snprintf(out + 2 * i, 3, "%02x", m.cluster[i]);
        wk_members_fini(&m);
    }
    wk_buf_fini(&b);
}

int wk_control_kept_id(struct wk_store *store, uint16_t *out, struct wkim_error *err)
{
    struct wk_buf b = WK_BUF_INIT;
    const int rc = wk_value_get(store, WK_CONTROL_OWN, WK_LIT("id"), &b);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&b));

    *out = rc == WKIM_OK ? wk_cursor_u16(&c) : 0;
    const bool bad = c.bad || wk_cursor_left(&c) || *out >= WK_NODES_MAX;
    wk_buf_fini(&b);
    if (bad)
        return wk_fail(err, WKIM_ECORRUPT, "the row with the node's id is damaged");
    return rc == WKIM_OK || rc == WKIM_ENOTFOUND
               ? WKIM_OK
               : wk_fail(err, rc, "the node's id cannot be read: %s", wkim_strerror(rc));
}

int wk_control_keep_id(struct wk_store *store, uint16_t id, struct wkim_error *err)
{
    const uint8_t bytes[2] = { (uint8_t)(id >> 8), (uint8_t)id };
    struct wk_txn *txn = NULL;

    if (wk_txn_new(&txn, store) != WKIM_OK)
        return wk_fail(err, WKIM_ENOMEM, "out of memory");
    wk_value_put(txn, WK_CONTROL_OWN, WK_LIT("id"), wk_slice(bytes, sizeof(bytes)));
    const int rc = wk_txn_commit(txn, err);
    wk_txn_free(txn);
    return rc == WKIM_OK ? wk_store_flush(store, err) : rc;
}

/* A new id comes with new data.  The number of the start is on disk before anybody hears it: data
 * that was restored from a copy shows by it.  It comes from the clock, so that a copy does not take
 * the same one again. */
int wk_control_own_read(struct wk_control *k, struct wkim_error *err)
{
    struct wk_members_claim *own = &k->own;
    struct wk_buf b = WK_BUF_INIT;
    int rc = wk_control_own_get(k, "identity", &b, err);

    if (rc == WKIM_OK && b.n > 0) {
        struct wk_cursor c = wk_cursor(wk_buf_slice(&b));
        const wkim_slice uuid = wk_cursor_bytes(&c, sizeof(own->uuid));
        for (size_t i = 0; i < WK_MEMBERS_EARLIER_BOOTS && (i == 0 || wk_cursor_left(&c)); i++)
            own->earlier[i] = wk_cursor_u64(&c);
        if (c.bad)
            rc = wk_fail(err, WKIM_ECORRUPT, "the row with the node's identity is damaged");
        else
            memcpy(own->uuid, uuid.p, sizeof(own->uuid));
    } else if (rc == WKIM_OK &&
               wk_clock_random(k->opt.clock, own->uuid, sizeof(own->uuid)) != WKIM_OK) {
        rc = wk_fail(err, WKIM_EIO, "no randomness");
    }
    const uint64_t now_ms = wk_clock_wall_ms(k->opt.clock);
    own->boot = now_ms > own->earlier[0] ? now_ms : own->earlier[0] + 1;
    wk_buf_clear(&b);
    wk_buf_bytes(&b, own->uuid, sizeof(own->uuid));
    wk_buf_u64(&b, own->boot);
    for (size_t i = 0; i < WK_MEMBERS_EARLIER_BOOTS; i++)
        wk_buf_u64(&b, own->earlier[i]);
    if (rc == WKIM_OK)
        rc = b.oom ? wk_fail(err, WKIM_ENOMEM, "control: out of memory")
                   : wk_control_own_put(k, "identity", wk_buf_slice(&b), true, err);
    wk_buf_fini(&b);
    return rc;
}

int wk_control_forget_starts(struct wk_store *store, struct wk_txn *t)
{
    struct wk_buf b = WK_BUF_INIT;
    int rc = wk_value_get(store, WK_CONTROL_OWN, WK_LIT("identity"), &b);

    if (rc == WKIM_OK && b.n > WK_MEMBERS_UUID_BYTES) {
        memset(b.p + WK_MEMBERS_UUID_BYTES, 0, b.n - WK_MEMBERS_UUID_BYTES);
        wk_value_put(t, WK_CONTROL_OWN, WK_LIT("identity"), wk_buf_slice(&b));
    }
    wk_buf_fini(&b);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

/* Whether slots have been stored here. */
static int own_has_slots(struct wk_store *store, bool *out, struct wkim_error *err)
{
    struct wk_row_applied row;

    *out = false;
    for (uint32_t i = 0; i < WK_SLOT_COUNT_MAX && !*out; i++) {
        const int rc = wk_applied_get(store, i, &row);
        if (rc != WKIM_OK && rc != WKIM_ENOTFOUND && rc != WKIM_ECORRUPT)
            return wk_fail(err, rc, "slot %u cannot be read: %s", i, wkim_strerror(rc));
        *out = rc != WKIM_ENOTFOUND;
    }
    return WKIM_OK;
}

/* A member that has lost its copy of the document must find its cluster again, and not found
 * another with its replicas. */
int wk_control_own_data(struct wk_control *k, struct wkim_error *err)
{
    if (wk_lossy_is(k->opt.store, WK_SLOT_CONTROL))
        return WKIM_OK;
    bool holds;
    const int rc = own_has_slots(k->opt.store, &holds, err);

    k->holds = holds;
    return rc;
}

int wk_control_is_empty(struct wk_store *store, bool *out, struct wkim_error *err)
{
    bool used;
    int rc = wk_control_belonged(store, &used, err);

    if (rc == WKIM_OK && !used)
        rc = own_has_slots(store, &used, err);
    *out = !used;
    return rc;
}
