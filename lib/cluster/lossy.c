/* Marks replicas that are known to lack rows.
 *
 * `repair-data --lossy` leaves a replica that works but lacks rows.  Its mark is one of the slot's
 * own named values, so every snapshot passes it on, and a snapshot from a whole replica removes it.
 * Earlier releases copy the value like any other, and checksums leave it out.
 *
 * The value is u8 format, u8 whether log entries were lost, and a u16 for each node.  From feature
 * level 7, a second value has the key ranges of the loss (store/loss.h), if they are known.
 *
 * A third value outlasts the mark.  It has the time of the last repair that accepted a loss. */
#include "cluster/lossy.h"

#include "base/cursor.h"
#include "store/backend.h"
#include "store/key.h"
#include "store/loss.h"

#define MARK_NAME "lossy"
#define LOSS_NAME "loss"
#define REPAIR_NAME "repaired"
#define MARK_FORMAT 1

bool wk_lossy_has(const struct wk_lossy *mark, uint16_t node)
{
    for (uint8_t i = 0; i < mark->n_nodes; i++)
        if (mark->nodes[i] == node)
            return true;
    return false;
}

void wk_lossy_add(struct wk_lossy *mark, uint16_t node)
{
    if (wk_lossy_has(mark, node))
        return;
    if (mark->n_nodes == WK_LOSSY_NODES_MAX) /* the oldest has probably left the group */
        memmove(mark->nodes, mark->nodes + 1, --mark->n_nodes * sizeof(*mark->nodes));
    mark->nodes[mark->n_nodes++] = node;
}

/* A mark that does not decode says the worst: the log was lost too, and nothing is merged yet. */
static void lossy_decode(struct wk_lossy *out, struct wk_cursor *in)
{
    if (wk_cursor_left(in) % sizeof(uint16_t) || wk_cursor_u8(in) != MARK_FORMAT) {
        out->lost_log = true;
        return;
    }
    out->lost_log = wk_cursor_u8(in);
    while (wk_cursor_left(in) >= sizeof(uint16_t))
        wk_lossy_add(out, wk_cursor_u16(in));
}

int wk_lossy_get(struct wk_store *store, uint32_t slot, struct wk_lossy *out)
{
    struct wk_buf b = WK_BUF_INIT;
    const int rc = wk_value_get(store, slot, WK_LIT(MARK_NAME), &b);
    struct wk_cursor in = wk_cursor(wk_buf_slice(&b));

    *out = (struct wk_lossy){ .is = rc == WKIM_OK };
    if (out->is)
        lossy_decode(out, &in);
    wk_buf_fini(&b);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

/* As in a wk_part. */
static wkim_slice lossy_key(struct wk_key *k)
{
    wk_key_init(k, 0, WK_TABLE_VALUE);
    wk_key_id(k, WK_LIT(MARK_NAME));
    return wk_slice(k->p + sizeof(uint16_t), k->n - sizeof(uint16_t));
}

void wk_lossy_add_row(struct wk_lossy *mark, wkim_slice key, wkim_slice value)
{
    struct wk_cursor in = wk_cursor(value);
    struct wk_key k;

    (void)wk_cursor_u8(&in); /* the format of all named values */
    if (wk_slice_eq(key, lossy_key(&k)))
        lossy_decode(mark, &in);
}

bool wk_lossy_mark_may_be_lost(const struct wk_loss *loss, uint32_t slot)
{
    struct wk_key k;

    return wk_loss_covers(loss, WK_COLUMN_QUEUES, slot, lossy_key(&k));
}

int wk_lossy_get_loss(struct wk_store *store, uint32_t slot, struct wk_loss *out)
{
    struct wk_buf b = WK_BUF_INIT;
    const int rc = wk_value_get(store, slot, WK_LIT(LOSS_NAME), &b);

    wk_loss_fini(out);
    if (rc == WKIM_OK)
        wk_loss_set(out, wk_buf_slice(&b));
    wk_buf_fini(&b);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

void wk_lossy_put_loss(struct wk_txn *t, uint32_t slot, const struct wk_loss *loss)
{
    if (loss->known)
        wk_value_put(t, slot, WK_LIT(LOSS_NAME), wk_buf_slice(&loss->ranges));
    else
        wk_value_delete(t, slot, WK_LIT(LOSS_NAME));
}

void wk_lossy_put(struct wk_txn *t, uint32_t slot, const struct wk_lossy *mark)
{
    uint8_t value[2 + 2 * WK_LOSSY_NODES_MAX] = { MARK_FORMAT, mark->lost_log };
    size_t n = 2;

    for (uint8_t i = 0; i < mark->n_nodes; i++) {
        value[n++] = (uint8_t)(mark->nodes[i] >> 8);
        value[n++] = (uint8_t)mark->nodes[i];
    }
    if (mark->is) {
        wk_value_put(t, slot, WK_LIT(MARK_NAME), wk_slice(value, n));
    } else {
        wk_value_delete(t, slot, WK_LIT(MARK_NAME));
        wk_value_delete(t, slot, WK_LIT(LOSS_NAME));
    }
}

bool wk_lossy_is(struct wk_store *store, uint32_t slot)
{
    struct wk_lossy mark;

    return wk_lossy_get(store, slot, &mark) == WKIM_OK && mark.is;
}

int wk_lossy_get_repair(struct wk_store *store, uint32_t slot, uint64_t *time_ms)
{
    struct wk_buf b = WK_BUF_INIT;
    const int rc = wk_value_get(store, slot, WK_LIT(REPAIR_NAME), &b);
    struct wk_cursor in = wk_cursor(wk_buf_slice(&b));

    *time_ms = wk_cursor_u64(&in);
    wk_buf_fini(&b);
    if (rc == WKIM_OK && in.bad)
        return WKIM_ECORRUPT;
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

void wk_lossy_put_repair(struct wk_txn *t, uint32_t slot, uint64_t time_ms)
{
    const uint64_t value = htobe64(time_ms);

    wk_value_put(t, slot, WK_LIT(REPAIR_NAME), wk_slice(&value, sizeof(value)));
}
