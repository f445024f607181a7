/* Rows of events: apply() puts them, and deletes them with their message.
 *
 * Every replica must delete the same rows.  The store does not show those of the round under way,
 * so their keys are noted until the round ends. */
#include "im/event/internal.h"
#include "store/txn.h"

static int rows_note(struct im_slot *is, uint8_t table, wkim_slice key)
{
    struct wk_buf *b = &is->events->round_keys;
    size_t before = b->n;

    wk_buf_u8(b, table);
    wk_buf_str(b, key);
    if (!b->oom)
        return WKIM_OK;
    b->n = before;
    b->oom = false;
    return WKIM_ENOMEM;
}

void im_events_round_end(struct im_slot *is)
{
    struct wk_buf *b = &is->events->round_keys;

    if (b->cap > 65536)
        wk_buf_fini(b);
    else
        wk_buf_clear(b);
}

/* ---- events are stored ----------------------------------------------------------------------- */

static int rows_put_chunks(struct im_slot *is, struct wk_txn *txn, wkim_slice in)
{
    struct wk_cursor c = wk_cursor(in);

    while (wk_cursor_left(&c) && !c.bad) {
        wkim_slice key = wk_cursor_str(&c), row = wk_cursor_str(&c);
        if (c.bad)
            break;
        if (key.n > WK_ROW_KEY_BYTES_MAX)
            continue;
        wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_CHUNK, key, row);
        if (rows_note(is, IM_TABLE_CHUNK, key) != WKIM_OK)
            return WKIM_ENOMEM;
    }
    return WKIM_OK;
}

int im_event_chunks_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    return rows_put_chunks(is, txn, cmd->in);
}

/* Tells the change feed about a lane that has ended. */
static void rows_report_end(struct im_slot *is, struct wk_txn *txn, wkim_slice key, wkim_slice row)
{
    struct wk_cursor c = wk_cursor(key);
    struct wk_channel_key channel;

    im_channel_key_decode(&c, &channel);
    const wkim_slice client_msg_no = wk_cursor_str(&c);
    const struct im_lane lane = { .status = row.n > 1 ? row.p[1] : IM_LANE_NONE };
    if (!c.bad && im_lane_terminal(&lane))
        IM_CHANGED(is, txn, .kind = IM_CHANGE_STREAM, .channel = channel, .text = client_msg_no);
}

int im_event_put_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_cursor c = wk_cursor(cmd->in);
    wkim_slice key = wk_cursor_str(&c), row = wk_cursor_str(&c);
    const uint64_t first = wk_cursor_u64(&c), end = wk_cursor_u64(&c);
    struct wk_buf lo = WK_BUF_INIT, hi = WK_BUF_INIT;
    int rc = WKIM_OK;

    if (c.bad || key.n + 8 > WK_ROW_KEY_BYTES_MAX)
        return WKIM_OK;
    wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_LANE, key, row);
    rows_report_end(is, txn, key, row);
    if (rows_note(is, IM_TABLE_LANE, key) != WKIM_OK ||
        rows_put_chunks(is, txn, wk_cursor_rest(&c)) != WKIM_OK)
        return WKIM_ENOMEM;
    if (first < end) {
        wk_buf_bytes(&lo, key.p, key.n);
        wk_buf_u64(&lo, first);
        wk_buf_bytes(&hi, key.p, key.n);
        wk_buf_u64(&hi, end);
        if (lo.oom || hi.oom)
            rc = WKIM_ENOMEM;
        else
            wk_row_delete_range(txn, wk_slot_id(is->slot), IM_TABLE_CHUNK, wk_buf_slice(&lo),
                                wk_buf_slice(&hi));
    }
    wk_buf_fini(&lo);
    wk_buf_fini(&hi);
    return rc;
}

/* ---- their message is deleted ---------------------------------------------------------------- */

static int rows_add_key(void *arg, wkim_slice key, wkim_slice value)
{
    struct wk_buf *keys = arg;
    (void)value;

    wk_buf_str(keys, key);
    return keys->oom ? WKIM_ENOMEM : 0;
}

static bool rows_starts_with(wkim_slice s, wkim_slice prefix)
{
    return s.n >= prefix.n && (prefix.n == 0 || memcmp(s.p, prefix.p, prefix.n) == 0);
}

static int rows_table(struct im_slot *is, struct wk_txn *txn, uint8_t table, wkim_slice prefix)
{
    uint32_t slot = wk_slot_id(is->slot);
    struct wk_buf keys = WK_BUF_INIT;
    int rc = wk_row_scan(wk_slot_store(is->slot), slot, table, prefix, wk_slice(NULL, 0),
                         rows_add_key, &keys);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&is->events->round_keys));

    while (rc == WKIM_OK && wk_cursor_left(&c)) {
        uint8_t of = wk_cursor_u8(&c);
        wkim_slice key = wk_cursor_str(&c);
        if (of == table && rows_starts_with(key, prefix))
            wk_buf_str(&keys, key);
    }
    if (rc == WKIM_OK && keys.oom)
        rc = WKIM_ENOMEM;
    c = wk_cursor(wk_buf_slice(&keys));
    while (rc == WKIM_OK && wk_cursor_left(&c))
        wk_row_delete(txn, slot, table, wk_cursor_str(&c));
    wk_buf_fini(&keys);
    return rc;
}

int im_events_purge(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *key,
                    wkim_slice client_msg_no)
{
    struct wk_buf prefix = WK_BUF_INIT;

    im_stream_key(&prefix, key->type, key->id, client_msg_no);
    if (prefix.n > WK_ROW_KEY_BYTES_MAX) { /* no event has room for it */
        wk_buf_fini(&prefix);
        return WKIM_OK;
    }
    int rc = prefix.oom ? WKIM_ENOMEM
                        : rows_table(is, txn, IM_TABLE_LANE, wk_buf_slice(&prefix));
    if (rc == WKIM_OK)
        rc = rows_table(is, txn, IM_TABLE_CHUNK, wk_buf_slice(&prefix));
    struct im_stream *st = rc == WKIM_OK ? im_stream_find(is, wk_buf_slice(&prefix)) : NULL;
    if (st)
        im_cache_gone(is, st);
    wk_buf_fini(&prefix);
    return rc;
}

void im_events_purge_channel(struct im_slot *is, struct wk_txn *txn,
                             const struct wk_channel_key *key)
{
    struct wk_buf b = WK_BUF_INIT;
    struct wk_list *n, *tmp;

    im_channel_key_encode(&b, key->type, key->id);
    wkim_slice prefix = wk_buf_slice(&b);
    if (b.oom) {
        wk_txn_fail(txn, WKIM_ENOMEM);
        return;
    }
    wk_row_delete_prefix(txn, wk_slot_id(is->slot), IM_TABLE_LANE, prefix);
    wk_row_delete_prefix(txn, wk_slot_id(is->slot), IM_TABLE_CHUNK, prefix);
    WK_LIST_EACH(n, tmp, &is->events->lru) {
        struct im_stream *st = WK_CONTAINER(n, struct im_stream, lru);
        if (rows_starts_with(wk_slice(st->key, st->key_n), prefix))
            im_cache_gone(is, st);
    }
    wk_buf_fini(&b);
}
