/* Marks replicas that are known to lack rows.
 *
 * `repair-data --lossy` leaves a replica that works but lacks rows.  Its mark is one of the slot's
 * own named values, so every snapshot passes it on, and a snapshot from a whole replica removes it.
 * Earlier releases copy the value like any other, and checksums leave it out.
 *
 * The value is u8 format, u8 whether log entries were lost, and a u16 for each node. */
#include "cluster/lossy.h"

#include "base/cursor.h"

#define MARK_NAME "lossy"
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

int wk_lossy_get(struct wk_store *store, uint32_t slot, struct wk_lossy *out)
{
    struct wk_buf b = WK_BUF_INIT;
    const int rc = wk_value_get(store, slot, WK_LIT(MARK_NAME), &b);
    struct wk_cursor in = wk_cursor(wk_buf_slice(&b));

    *out = (struct wk_lossy){ .is = rc == WKIM_OK };
    if (out->is && wk_cursor_u8(&in) == MARK_FORMAT) {
        out->lost_log = wk_cursor_u8(&in);
        while (wk_cursor_left(&in) >= sizeof(uint16_t))
            wk_lossy_add(out, wk_cursor_u16(&in));
    }
    wk_buf_fini(&b);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

void wk_lossy_put(struct wk_txn *t, uint32_t slot, const struct wk_lossy *mark)
{
    uint8_t value[2 + 2 * WK_LOSSY_NODES_MAX] = { MARK_FORMAT, mark->lost_log };
    size_t n = 2;

    for (uint8_t i = 0; i < mark->n_nodes; i++) {
        value[n++] = (uint8_t)(mark->nodes[i] >> 8);
        value[n++] = (uint8_t)mark->nodes[i];
    }
    if (mark->is)
        wk_value_put(t, slot, WK_LIT(MARK_NAME), wk_slice(value, n));
    else
        wk_value_delete(t, slot, WK_LIT(MARK_NAME));
}

bool wk_lossy_is(struct wk_store *store, uint32_t slot)
{
    struct wk_lossy mark;

    return wk_lossy_get(store, slot, &mark) == WKIM_OK && mark.is;
}
