/* channels: channel -> u8 format | u8 flags | varint fields */
#include "store/txn.h"
#include "store/browse.h"

/* Up to 1: updated_ms; 2: keep; 3: renewed; 4: has_roles; 5: has_sleepers; 6: send_ban_direct;
 * 7: slow_mode_s; 8: hidden_to */
#define FORMAT 10

enum {
    FLAG_BAN = 1,
    FLAG_LARGE = 2,
    FLAG_DISBAND = 4,
    FLAG_SEND_BAN = 8,
    FLAG_ALLOW_STRANGER = 16,
    FLAG_EXISTS = 32,
    FLAG_CONVERSATIONS = 64,
    FLAG_KNOWN_ONLY = 128 /* from format 4 */
};

static void channel_key(struct wk_key *k, uint32_t slot, const struct wk_channel_key *ch)
{
    wk_key_init(k, slot, WK_TABLE_CHANNEL);
    wk_key_channel(k, ch);
}

static uint8_t channel_flags_of(const struct wk_row_channel *r)
{
    return (uint8_t)((r->ban ? FLAG_BAN : 0) | (r->large ? FLAG_LARGE : 0) |
                     (r->disband ? FLAG_DISBAND : 0) | (r->send_ban ? FLAG_SEND_BAN : 0) |
                     (r->allow_stranger ? FLAG_ALLOW_STRANGER : 0) | (r->exists ? FLAG_EXISTS : 0) |
                     (r->conversations ? FLAG_CONVERSATIONS : 0) |
                     (r->known_only ? FLAG_KNOWN_ONLY : 0));
}

/* The oldest that holds the row, so that earlier releases can read it. */
static uint8_t channel_format_of(const struct wk_row_channel *row)
{
    if (row->root_seq || row->has_threads)
        return FORMAT;
    if (row->agent_group || row->max_agent_turns || row->max_hop_depth || row->agent_turns ||
        row->policy_changes || row->loop_reported_ms)
        return 9;
    if (row->hidden_to[0] || row->hidden_to[1])
        return 8;
    if (row->open || row->slow_mode_s)
        return 7;
    if (row->send_bans_lifted || row->send_ban_direct)
        return 6;
    if (row->folded_revision || row->has_sleepers)
        return 5;
    if (row->has_roles || row->known_only)
        return 4;
    return row->history || row->renewed ? 3 : 2;
}

static void channel_put_agents(struct wk_buf *b, const struct wk_row_channel *row)
{
    wk_buf_u8(b, row->agent_group);
    wk_buf_u8(b, row->max_agent_turns);
    wk_buf_u8(b, row->max_hop_depth);
    wk_buf_u8(b, row->agent_turns);
    wk_buf_varint(b, row->policy_changes);
    wk_buf_varint(b, row->loop_reported_ms);
}

static void channel_take_agents(struct wk_cursor *c, struct wk_row_channel *row)
{
    row->agent_group = wk_cursor_u8(c);
    row->max_agent_turns = wk_cursor_u8(c);
    row->max_hop_depth = wk_cursor_u8(c);
    row->agent_turns = wk_cursor_u8(c);
    row->policy_changes = wk_cursor_varint(c);
    row->loop_reported_ms = wk_cursor_varint(c);
}

void wk_channel_put(struct wk_txn *t, uint32_t slot, const struct wk_channel_key *ch,
                    const struct wk_row_channel *row)
{
    struct wk_key k;

    channel_key(&k, slot, ch);
    struct wk_buf *b = wk_txn_put_begin(t, WK_COLUMN_METADATA, &k, 96);
    const uint8_t format = channel_format_of(row);
    wk_buf_u8(b, format);
    wk_buf_u8(b, channel_flags_of(row));
    wk_buf_varint(b, row->last_seq_floor);
    wk_buf_varint(b, row->retained_from);
    wk_buf_varint(b, row->members_version);
    wk_buf_varint(b, row->n_subscribers);
    wk_buf_varint(b, row->n_allow);
    wk_buf_varint(b, row->n_deny);
    wk_buf_varint(b, row->created_ms);
    wk_buf_varint(b, row->updated_ms);
    wk_buf_varint(b, row->erased_to);
    wk_buf_varint(b, row->holed_to);
    wk_buf_varint(b, row->sized_to);
    wk_buf_varint(b, row->sized_bytes);
    wk_buf_u8(b, row->keep.set);
    wk_buf_varint(b, row->keep.age_s);
    wk_buf_varint(b, row->keep.messages);
    wk_buf_varint(b, row->keep.bytes);
    if (format >= 3) {
        wk_buf_u8(b, row->history);
        wk_buf_u8(b, row->renewed);
    }
    if (format >= 4)
        wk_buf_u8(b, row->has_roles);
    if (format >= 5) {
        wk_buf_varint(b, row->folded_revision);
        wk_buf_u8(b, row->has_sleepers);
    }
    if (format >= 6) {
        wk_buf_varint(b, row->send_bans_lifted);
        wk_buf_u8(b, row->send_ban_direct);
    }
    if (format >= 7) {
        wk_buf_u8(b, row->open);
        wk_buf_u32(b, row->slow_mode_s);
    }
    if (format >= 8) {
        wk_buf_varint(b, row->hidden_to[0]);
        wk_buf_varint(b, row->hidden_to[1]);
    }
    if (format >= 9)
        channel_put_agents(b, row);
    if (format >= 10) {
        wk_buf_varint(b, row->root_seq);
        wk_buf_u8(b, row->has_threads);
    }
    wk_txn_put_end(t);
}

static int channel_decode(void *arg, wkim_slice value)
{
    struct wk_cursor c = wk_cursor(value);
    const uint8_t format = wk_row_format(&c, FORMAT), flags = wk_cursor_u8(&c);
    struct wk_row_channel row = {
        .ban = flags & FLAG_BAN,
        .large = flags & FLAG_LARGE,
        .disband = flags & FLAG_DISBAND,
        .send_ban = flags & FLAG_SEND_BAN,
        .allow_stranger = flags & FLAG_ALLOW_STRANGER,
        .exists = flags & FLAG_EXISTS,
        .conversations = flags & FLAG_CONVERSATIONS,
        .known_only = flags & FLAG_KNOWN_ONLY,
    };
    row.last_seq_floor = wk_cursor_varint(&c);
    row.retained_from = wk_cursor_varint(&c);
    row.members_version = wk_cursor_varint(&c);
    row.n_subscribers = wk_cursor_varint(&c);
    row.n_allow = wk_cursor_varint(&c);
    row.n_deny = wk_cursor_varint(&c);
    row.created_ms = wk_cursor_varint(&c);
    row.updated_ms = wk_cursor_varint(&c);
    /* When format 1 was written, raising retained_from deleted the rows at once. */
    row.erased_to = row.retained_from ? row.retained_from - 1 : 0;
    if (format >= 2) {
        row.erased_to = wk_cursor_varint(&c);
        row.holed_to = wk_cursor_varint(&c);
        row.sized_to = wk_cursor_varint(&c);
        row.sized_bytes = wk_cursor_varint(&c);
        row.keep.set = wk_cursor_u8(&c);
        row.keep.age_s = wk_cursor_varint(&c);
        row.keep.messages = wk_cursor_varint(&c);
        row.keep.bytes = wk_cursor_varint(&c);
    }
    if (format >= 3) {
        row.history = wk_cursor_u8(&c);
        row.renewed = wk_cursor_u8(&c);
    }
    if (format >= 4)
        row.has_roles = wk_cursor_u8(&c);
    if (format >= 5) {
        row.folded_revision = wk_cursor_varint(&c);
        row.has_sleepers = wk_cursor_u8(&c);
    }
    if (format >= 6) {
        row.send_bans_lifted = wk_cursor_varint(&c);
        row.send_ban_direct = wk_cursor_u8(&c);
    }
    if (format >= 7) {
        row.open = wk_cursor_u8(&c);
        row.slow_mode_s = wk_cursor_u32(&c);
    }
    if (format >= 8) {
        row.hidden_to[0] = wk_cursor_varint(&c);
        row.hidden_to[1] = wk_cursor_varint(&c);
    }
    if (format >= 9)
        channel_take_agents(&c, &row);
    if (format >= 10) {
        row.root_seq = wk_cursor_varint(&c);
        row.has_threads = wk_cursor_u8(&c);
    }
    if (c.bad || wk_cursor_left(&c) != 0 || (row.known_only && format < 4))
        return WKIM_ECORRUPT;
    *(struct wk_row_channel *)arg = row;
    return WKIM_OK;
}

int wk_channel_decode(struct wk_row_channel *out, wkim_slice value)
{
    return channel_decode(out, value);
}

int wk_channel_get(struct wk_store *s, uint32_t slot, const struct wk_channel_key *ch,
                   struct wk_row_channel *out)
{
    struct wk_key k;

    channel_key(&k, slot, ch);
    return wk_store_get(s, WK_COLUMN_METADATA, &k, channel_decode, out);
}

struct channel_scan {
    wk_channel_each each;
    void *arg;
};

static int channel_scan_row(void *arg, wkim_slice key, wkim_slice value)
{
    const struct channel_scan *scan = arg;
    struct wk_cursor c = wk_cursor(key);
    struct wk_channel_key ch;
    struct wk_row_channel row;

    (void)wk_cursor_bytes(&c, WK_KEY_HEAD_BYTES);
    ch.type = wk_cursor_u8(&c);
    ch.id = wk_cursor_str16(&c);
    const int rc = c.bad ? WKIM_ECORRUPT : channel_decode(&row, value);
    return rc == WKIM_OK ? scan->each(scan->arg, &ch, &row) : rc;
}

int wk_channel_scan(struct wk_store *s, uint32_t slot, const struct wk_channel_key *after,
                    wk_channel_each each, void *arg)
{
    struct channel_scan scan = { each, arg };
    struct wk_key k;

    wk_key_init(&k, slot, WK_TABLE_CHANNEL);
    if (after)
        wk_key_channel(&k, after);
    return wk_store_scan_after(s, &k, channel_scan_row, &scan);
}
