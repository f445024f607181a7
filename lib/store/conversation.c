/* conversations: uid | channel -> u8 format | u8 kind | u8 flags | varint fields.
 * unread_shift is signed and stands zigzag-coded. */
#include "store/txn.h"
#include "store/browse.h"

#define FORMAT 3
#define FLAG_DELETED 1
#define FLAG_ACTIVATED 2
#define FLAG_WITHHELD 4
#define SETTING_PINNED 1
#define SETTING_EXTRA 2

static void conversation_key(struct wk_key *k, uint32_t slot, wkim_slice uid,
                             const struct wk_channel_key *ch)
{
    wk_key_init(k, slot, WK_TABLE_CONVERSATION);
    wk_key_id(k, uid);
    wk_key_channel(k, ch);
}

static uint64_t conversation_zigzag(int64_t v)
{
    return (uint64_t)v << 1 ^ (v < 0 ? UINT64_MAX : 0);
}

static int64_t conversation_unzigzag(uint64_t v)
{
    return (int64_t)(v >> 1 ^ (v & 1 ? UINT64_MAX : 0));
}

void wk_conversation_put(struct wk_txn *t, uint32_t slot, wkim_slice uid,
                         const struct wk_channel_key *ch, const struct wk_row_conversation *row)
{
    struct wk_key k;

    conversation_key(&k, slot, uid, ch);
    struct wk_buf *b = wk_txn_put_begin(t, WK_COLUMN_METADATA, &k, 96);
    const uint8_t format = row->dormancy.generation ? FORMAT : row->state_ms ? 2 : 1;
    wk_buf_u8(b, format);
    wk_buf_u8(b, row->kind);
    wk_buf_u8(b, (uint8_t)((row->deleted ? FLAG_DELETED : 0) |
                           (row->activated ? FLAG_ACTIVATED : 0) |
                           (row->withheld ? FLAG_WITHHELD : 0)));
    wk_buf_varint(b, row->read_seq);
    wk_buf_varint(b, row->deleted_seq);
    wk_buf_varint(b, row->join_seq);
    wk_buf_varint(b, conversation_zigzag(row->unread_shift));
    wk_buf_varint(b, row->created_ms);
    wk_buf_varint(b, row->updated_ms);
    if (format >= 2) {
        wk_buf_varint(b, row->state_ms);
        wk_buf_varint(b, conversation_zigzag(row->mute_until));
        wk_buf_u8(b, (uint8_t)((row->pinned ? SETTING_PINNED : 0) |
                               (row->has_extra ? SETTING_EXTRA : 0)));
    }
    if (format >= 3) {
        wk_buf_varint(b, row->dormancy.generation);
        wk_buf_u8(b, row->dormancy.state);
        wk_buf_varint(b, row->dormancy.rank_ms);
        wk_buf_varint(b, row->dormancy.changed_ms);
    }
    wk_txn_put_end(t);
}

void wk_conversation_delete(struct wk_txn *t, uint32_t slot, wkim_slice uid,
                            const struct wk_channel_key *ch)
{
    struct wk_key k;

    conversation_key(&k, slot, uid, ch);
    wk_txn_delete(t, WK_COLUMN_METADATA, &k);
}

static int conversation_decode(void *arg, wkim_slice value)
{
    struct wk_cursor c = wk_cursor(value);
    struct wk_row_conversation row = { 0 };

    const uint8_t format = wk_row_format(&c, FORMAT);
    row.kind = wk_cursor_u8(&c);
    uint8_t flags = wk_cursor_u8(&c);
    row.deleted = flags & FLAG_DELETED;
    row.activated = flags & FLAG_ACTIVATED;
    row.withheld = flags & FLAG_WITHHELD;
    row.read_seq = wk_cursor_varint(&c);
    row.deleted_seq = wk_cursor_varint(&c);
    row.join_seq = wk_cursor_varint(&c);
    row.unread_shift = conversation_unzigzag(wk_cursor_varint(&c));
    row.created_ms = wk_cursor_varint(&c);
    row.updated_ms = wk_cursor_varint(&c);
    if (format >= 2) {
        row.state_ms = wk_cursor_varint(&c);
        row.mute_until = conversation_unzigzag(wk_cursor_varint(&c));
        const uint8_t settings = wk_cursor_u8(&c);
        row.pinned = settings & SETTING_PINNED;
        row.has_extra = settings & SETTING_EXTRA;
    }
    if (format >= 3) {
        row.dormancy.generation = wk_cursor_varint(&c);
        row.dormancy.state = wk_cursor_u8(&c);
        row.dormancy.rank_ms = wk_cursor_varint(&c);
        row.dormancy.changed_ms = wk_cursor_varint(&c);
    }
    if (c.bad || wk_cursor_left(&c) != 0 ||
        (flags & ~(FLAG_DELETED | FLAG_ACTIVATED | FLAG_WITHHELD)))
        return WKIM_ECORRUPT;
    *(struct wk_row_conversation *)arg = row;
    return WKIM_OK;
}

int wk_conversation_decode(struct wk_row_conversation *out, wkim_slice value)
{
    return conversation_decode(out, value);
}

int wk_conversation_get(struct wk_store *s, uint32_t slot, wkim_slice uid,
                        const struct wk_channel_key *ch, struct wk_row_conversation *out)
{
    struct wk_key k;

    conversation_key(&k, slot, uid, ch);
    return wk_store_get(s, WK_COLUMN_METADATA, &k, conversation_decode, out);
}

struct conversation_scan {
    wk_conversation_each each;
    void *arg;
    size_t prefix_bytes;
};

static int conversation_scan_row(void *arg, wkim_slice key, wkim_slice value)
{
    const struct conversation_scan *scan = arg;
    struct wk_row_conversation row;
    struct wk_channel_key ch;
    int rc = conversation_decode(&row, value);

    if (rc != WKIM_OK)
        return rc;
    wkim_slice rest = wk_slice(key.p + scan->prefix_bytes, key.n - scan->prefix_bytes);
    struct wk_cursor c = wk_cursor(rest);
    ch.type = wk_cursor_u8(&c);
    ch.id = wk_cursor_str16(&c);
    if (c.bad || wk_cursor_left(&c) != 0)
        return WKIM_ECORRUPT;
    return scan->each(scan->arg, &ch, &row);
}

int wk_conversation_scan(struct wk_store *s, uint32_t slot, wkim_slice uid,
                         wk_conversation_each each, void *arg)
{
    return wk_conversation_scan_after(s, slot, uid, NULL, each, arg);
}

int wk_conversation_scan_after(struct wk_store *s, uint32_t slot, wkim_slice uid,
                               const struct wk_channel_key *after, wk_conversation_each each,
                               void *arg)
{
    struct wk_key lo, hi, at;

    wk_key_init(&lo, slot, WK_TABLE_CONVERSATION);
    wk_key_id(&lo, uid);
    wk_key_init(&hi, slot, WK_TABLE_CONVERSATION);
    wk_key_id(&hi, uid);
    wk_key_after_prefix(&hi);
    if (lo.rc != WKIM_OK)
        return lo.rc;
    struct conversation_scan scan = { each, arg, lo.n };
    if (after) {
        conversation_key(&at, slot, uid, after);
        wk_key_after_prefix(&at); /* no longer id begins with it: its length stands before it */
        if (at.rc != WKIM_OK)
            return at.rc;
    }
    struct wk_range r = { wk_key_slice(after ? &at : &lo), wk_key_slice(&hi), false, false };
    return wk_store_scan(s, WK_COLUMN_METADATA, &r, conversation_scan_row, &scan);
}
