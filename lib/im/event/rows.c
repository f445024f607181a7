/* Rows of events: apply() puts them, and deletes them with their message.
 *
 * Every replica must delete the same rows.  The store does not show those of the round under way,
 * so their keys are noted until the round ends. */
#include "im/event/internal.h"
#include "im/channel/revision.h"
#include "store/browse.h"
#include "store/uncommitted.h"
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

/* A recall or deletion can overtake events on their way through the log.  1, 0, or an error. */
static int rows_wanted(struct im_slot *is, struct wk_txn *txn, wkim_slice key, uint64_t owner)
{
    struct wk_buf bytes = WK_BUF_INIT;
    struct im_lane_key k;
    struct wk_record r;

    if (im_lane_key_decode(&k, key) != WKIM_OK)
        return 1;
    const uint64_t seq = owner ? owner : im_stream_name_seq(k.stream);
    if (!seq)
        return 1;
    int rc = wk_uncommitted_message_get(txn, wk_slot_id(is->slot), &k.key, seq, &bytes);
    if (rc == WKIM_OK)
        rc = wk_record_decode(&r, wk_buf_slice(&bytes)) == WKIM_OK && !r.revoker.n;
    wk_buf_fini(&bytes);
    return rc == WKIM_ENOTFOUND ? 0 : rc;
}

static int rows_put_chunks(struct im_slot *is, struct wk_txn *txn, wkim_slice in)
{
    struct wk_cursor c = wk_cursor(in);

    while (wk_cursor_left(&c) && !c.bad) {
        wkim_slice key = wk_cursor_str(&c), row = wk_cursor_str(&c);
        if (c.bad)
            break;
        const int wanted = key.n > WK_ROW_KEY_BYTES_MAX ? 0 : rows_wanted(is, txn, key, 0);
        if (wanted < 0)
            return wanted;
        if (!wanted)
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

/* Tells the change feed and the update cursor about a lane that has ended or is deleted. */
static int rows_report(struct im_slot *is, struct wk_txn *txn, wkim_slice key, uint64_t owner)
{
    struct wk_cursor c = wk_cursor(key);
    struct wk_channel_key channel;

    im_channel_key_decode(&c, &channel);
    const wkim_slice name = wk_cursor_str(&c);
    const uint64_t seq = owner ? owner : im_stream_name_seq(name);
    if (c.bad)
        return WKIM_OK;
    if (seq)
        IM_CHANGED(is, txn, .kind = IM_CHANGE_MESSAGE, .channel = channel, .seq = seq);
    else
        IM_CHANGED(is, txn, .kind = IM_CHANGE_STREAM, .channel = channel, .text = name);
    return seq ? im_revision_note(is, txn, &channel, seq, WKIM_CHANGE_STREAM) : WKIM_OK;
}

/* From feature level 3, an empty key before the pieces introduces the sequence number of the
 * message, which the name of an older stream does not tell.  0: unknown. */
static uint64_t rows_take_owner(struct wk_cursor *c)
{
    struct wk_cursor rest = *c;

    if (!wk_cursor_left(c) || wk_cursor_str(&rest).n)
        return 0;
    *c = rest;
    return wk_cursor_u64(c);
}

int im_event_put_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_cursor c = wk_cursor(cmd->in);
    wkim_slice key = wk_cursor_str(&c), row = wk_cursor_str(&c);
    const uint64_t first = wk_cursor_u64(&c), end = wk_cursor_u64(&c);
    const uint64_t owner = rows_take_owner(&c);
    struct wk_buf lo = WK_BUF_INIT, hi = WK_BUF_INIT;
    const struct im_lane lane = { .status = row.n > 1 ? row.p[1] : IM_LANE_NONE };
    int rc = c.bad || key.n + 8 > WK_ROW_KEY_BYTES_MAX ? 0 : rows_wanted(is, txn, key, owner);

    if (rc != 1)
        return rc;
    wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_LANE, key, row);
    rc = rows_note(is, IM_TABLE_LANE, key);
    if (rc == WKIM_OK && im_lane_terminal(&lane))
        rc = rows_report(is, txn, key, owner);
    if (rc == WKIM_OK)
        rc = rows_put_chunks(is, txn, wk_cursor_rest(&c));
    if (rc == WKIM_OK && first < end) {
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

static int rows_add_key(void *arg, const struct wk_browse_row *row)
{
    struct wk_buf *keys = arg;

    wk_buf_str(keys, row->key);
    return keys->oom ? WKIM_ENOMEM : 0;
}

static bool rows_starts_with(wkim_slice s, wkim_slice prefix)
{
    return s.n >= prefix.n && (prefix.n == 0 || memcmp(s.p, prefix.p, prefix.n) == 0);
}

static int rows_table(struct im_slot *is, struct wk_txn *txn, uint8_t table, wkim_slice from,
                      wkim_slice end)
{
    uint32_t slot = wk_slot_id(is->slot);
    struct wk_buf keys = WK_BUF_INIT;
    const struct wk_browse_range range = { slot, table, .from = from, .to = end };
    int rc = wk_browse(wk_slot_store(is->slot), &range, rows_add_key, &keys);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&is->events->round_keys));

    while (rc == WKIM_OK && wk_cursor_left(&c)) {
        uint8_t of = wk_cursor_u8(&c);
        wkim_slice key = wk_cursor_str(&c);
        if (of == table && wk_slice_cmp(key, from) >= 0 && wk_slice_cmp(key, end) < 0)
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

/* Deletes the rows from the prefix `first` through the prefix `last`. */
static int rows_delete(struct im_slot *is, struct wk_txn *txn, wkim_slice first, wkim_slice last)
{
    struct wk_key end;

    if (!first.n || first.n > WK_ROW_KEY_BYTES_MAX) /* no event has room for it */
        return WKIM_OK;
    end.n = 0;
    wk_key_tail(&end, last);
    wk_key_after_prefix(&end);
    const int rc = rows_table(is, txn, IM_TABLE_LANE, first, wk_key_slice(&end));
    return rc == WKIM_OK ? rows_table(is, txn, IM_TABLE_CHUNK, first, wk_key_slice(&end)) : rc;
}

static void rows_forget_cached(struct im_slot *is, wkim_slice prefix, uint64_t first, uint64_t last)
{
    struct wk_list *n, *tmp;

    WK_LIST_EACH(n, tmp, &is->events->lru) {
        struct im_stream *st = WK_CONTAINER(n, struct im_stream, lru);
        if (st->message_seq >= first && st->message_seq <= last &&
            rows_starts_with(wk_slice(st->key, st->key_n), prefix))
            im_cache_gone(is, st);
    }
}

int im_events_purge(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *key,
                    wkim_slice client_msg_no)
{
    struct im_stream *st = im_stream_find(is, key, client_msg_no);
    struct wk_key k;
    const wkim_slice prefix = im_stream_key(&k, key, client_msg_no);

    if (st)
        im_cache_gone(is, st);
    return rows_delete(is, txn, prefix, prefix);
}

int im_events_purge_messages(struct im_slot *is, struct wk_txn *txn,
                             const struct wk_channel_key *key, uint64_t first, uint64_t last)
{
    uint8_t names[2][IM_STREAM_NAME_BYTES];
    struct wk_key lo, hi;

    rows_forget_cached(is, im_key_with_name(&lo, key, WK_LIT("")), first, last);
    return rows_delete(is, txn, im_stream_key(&lo, key, im_stream_name(names[0], first)),
                       im_stream_key(&hi, key, im_stream_name(names[1], last)));
}

int im_lane_forget_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct im_lane_key k;

    if (im_lane_key_decode(&k, cmd->in) != WKIM_OK)
        return WKIM_EPROTO;
    struct im_stream *st = im_stream_find(is, &k.key, k.stream);
    struct im_lane *lane = st ? im_stream_lane(st, k.lane) : NULL;
    if (lane) {
        im_stream_remove_lane(st, lane);
        im_cache_recount(is, st);
    }
    int rc = rows_delete(is, txn, cmd->in, cmd->in);
    if (rc == WKIM_OK)
        rc = rows_report(is, txn, cmd->in, 0);
    im_revision_announce(is,
                         (struct im_announcement){ .key = k.key, .kind = IM_CHANGE_LANE_ERASED });
    return rc;
}

void im_events_purge_channel(struct im_slot *is, struct wk_txn *txn,
                             const struct wk_channel_key *key)
{
    struct wk_key k;
    const wkim_slice prefix = im_key_with_name(&k, key, WK_LIT(""));

    wk_row_delete_prefix(txn, wk_slot_id(is->slot), IM_TABLE_LANE, prefix);
    wk_row_delete_prefix(txn, wk_slot_id(is->slot), IM_TABLE_CHUNK, prefix);
    rows_forget_cached(is, prefix, 0, UINT64_MAX);
}
