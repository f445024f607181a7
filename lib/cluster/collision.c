/* A replica that has lost a channel's newest messages gives their sequence numbers to the next
 * ones.  When it is merged with a replica that has lost nothing, two messages claim one key.  The
 * older one keeps it, and the other can be appended to the channel, so that neither is lost. */
#include "cluster/collision.h"

#include "base/cursor.h"
#include "proto/record.h"
#include "store/browse.h"
#include "store/key.h"

static bool collision_decode(struct wk_record *out, wkim_slice value)
{
    wkim_slice record;

    return wk_message_decode(&record, value) == WKIM_OK && wk_record_decode(out, record) == WKIM_OK;
}

int wk_collision_order(wkim_slice a, wkim_slice b)
{
    struct wk_record x, y;

    if (!collision_decode(&x, a) || !collision_decode(&y, b) || x.message_id == y.message_id)
        return 0;
    if (x.timestamp_ms != y.timestamp_ms)
        return x.timestamp_ms < y.timestamp_ms ? -1 : 1;
    return x.message_id < y.message_id ? -1 : 1;
}

static int collision_note(void *arg, uint64_t seq, wkim_slice bytes)
{
    struct wk_renumber *r = arg;
    struct wk_record record;

    if (wk_record_decode(&record, bytes) == WKIM_OK)
        wk_buf_bytes(&r->ids, &record.message_id, sizeof(record.message_id));
    if (seq > r->last_seq)
        r->last_seq = seq;
    return r->ids.oom ? WKIM_ENOMEM : 0;
}

static int collision_read_channel(struct wk_renumber *r, const struct wk_channel_key *channel,
                                  uint64_t from_seq)
{
    struct wk_row_channel row = { 0 };
    const int rc = wk_channel_get(r->store, r->slot, channel, &row);

    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        return rc;
    r->last_seq = row.last_seq_floor;
    wk_buf_clear(&r->ids);
    return wk_message_scan(r->store, r->slot, channel, from_seq, UINT64_MAX, false, collision_note,
                           r);
}

static bool collision_has(const struct wk_renumber *r, int64_t id)
{
    for (size_t at = 0; at < r->ids.n; at += sizeof(id))
        if (memcmp(r->ids.p + at, &id, sizeof(id)) == 0)
            return true;
    return false;
}

static int collision_append(struct wk_renumber *r, const struct wk_channel_key *channel,
                            struct wk_record *record)
{
    struct wk_buf b = WK_BUF_INIT;

    record->message_seq = ++r->last_seq;
    wk_record_encode(&b, record);
    wk_buf_bytes(&r->ids, &record->message_id, sizeof(record->message_id));
    if (!b.oom)
        wk_message_put(r->txn, r->slot, channel, record->message_seq, wk_buf_slice(&b));
    const int rc = b.oom || r->ids.oom ? WKIM_ENOMEM : wk_txn_rc(r->txn);

    wk_buf_fini(&b);
    return rc;
}

int wk_renumber_row(struct wk_renumber *r, wkim_slice key, wkim_slice value)
{
    struct wk_cursor in = wk_cursor(key);
    struct wk_channel_key channel;
    struct wk_record record;

    if (wk_cursor_u8(&in) != WK_TABLE_MESSAGE || !collision_decode(&record, value))
        return WKIM_OK;
    (void)wk_cursor_u32(&in); /* the hash of the channel */
    channel.type = wk_cursor_u8(&in);
    channel.id = wk_cursor_bytes(&in, wk_cursor_u16(&in));
    const wkim_slice prefix = wk_slice(key.p, key.n - wk_cursor_left(&in));
    const uint64_t seq = wk_cursor_u64(&in);
    int rc = in.bad ? WKIM_ECORRUPT : WKIM_OK;

    if (rc == WKIM_OK && !wk_slice_eq(prefix, wk_buf_slice(&r->channel))) {
        wk_buf_clear(&r->channel);
        wk_buf_bytes(&r->channel, prefix.p, prefix.n);
        rc = r->channel.oom ? WKIM_ENOMEM : collision_read_channel(r, &channel, seq);
    }
    if (rc != WKIM_OK || collision_has(r, record.message_id))
        return rc;
    return collision_append(r, &channel, &record);
}

void wk_renumber_fini(struct wk_renumber *r)
{
    wk_buf_fini(&r->channel);
    wk_buf_fini(&r->ids);
}
