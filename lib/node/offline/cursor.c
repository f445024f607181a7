/* Public cursors: one table is read slot after slot, and each visible row becomes an item.
 * Functions that look for an item return 1 with one, 0 without, or an error. */
#include "node/offline/offline.h"
#include "base/hash.h"
#include "im/channel/channel.h"
#include "im/records/records.h"
#include "node/reply.h"
#include "proto/thread_id.h"
#include "store/browse.h"

#define BATCH_BYTES (256u << 10)

struct wkim_store_cursor {
    wkim_store *reader;
    struct wk_store *rows;
    int kind;
    int status; /* the last result of wkim_store_cursor_next; an error is final */
    uint32_t slot, end_slot;
    uint64_t now_ms;
    struct wk_buf only_id;
    struct wk_channel_key only;
    struct wk_buf batch, resume; /* (str key, str value)*; where the next batch starts */
    struct wk_cursor unread;
    bool more;
    /* The channel or uid that was seen last in this slot. */
    bool has_previous;
    struct wk_buf previous_id;
    struct wk_channel_key previous;
    uint64_t retained_from; /* of that channel */
    union {
        wkim_store_channel channel;
        wkim_store_member member;
        wkim_message message;
        wkim_store_user user;
        wkim_store_conversation conversation;
        wkim_record record;
    } item;
};

/* Returns 1 if the key differs from the previous one, whose place it takes. */
static int cursor_remember(wkim_store_cursor *c, struct wk_channel_key key)
{
    if (c->has_previous && c->previous.type == key.type && wk_slice_eq(c->previous.id, key.id))
        return 0;
    wk_buf_clear(&c->previous_id);
    wk_buf_bytes(&c->previous_id, key.id.p, key.id.n);
    c->previous = (struct wk_channel_key){ key.type, wk_buf_slice(&c->previous_id) };
    c->has_previous = true;
    return c->previous_id.oom ? WKIM_ENOMEM : 1;
}

/* ---- channels -------------------------------------------------------------------------------- */

static int cursor_show_channel(wkim_store_cursor *c, const struct wk_channel_key *key,
                               const struct wk_row_channel *row)
{
    uint64_t last = row->last_seq_floor;
    const int rc = wk_message_last_seq(c->rows, c->slot, key, last, &last);

    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        return rc;
    c->item.channel = (wkim_store_channel){ .size = sizeof(wkim_store_channel),
                                            .channel_id = key->id,
                                            .channel_type = key->type,
                                            .subscribers = row->n_subscribers,
                                            .last_message_seq = last,
                                            .created_ms = row->created_ms,
                                            .updated_ms = row->updated_ms,
                                            .flags = im_channel_flags(row) };
    return row->exists || last || row->n_subscribers || row->n_allow || row->n_deny ||
           c->item.channel.flags;
}

static int cursor_take_channel(wkim_store_cursor *c, const struct wk_browse_row *at)
{
    return cursor_show_channel(c, &at->channel, &at->u.channel);
}

/* Moves c->previous to the next channel that may have messages. */
static int cursor_next_history(wkim_store_cursor *c)
{
    struct wk_buf id = WK_BUF_INIT;
    struct wk_channel_key key;

    if (c->only.id.n)
        return cursor_remember(c, c->only);
    int rc = wk_message_channel_before(c->rows, c->slot, c->has_previous ? &c->previous : NULL,
                                       &key, &id);
    if (rc == WKIM_OK)
        rc = cursor_remember(c, key);
    wk_buf_fini(&id);
    return rc == WKIM_ENOTFOUND ? 0 : rc;
}

/* A channel can have messages without having a row. */
static int cursor_next_implicit_channel(wkim_store_cursor *c)
{
    int rc;

    while ((rc = cursor_next_history(c)) == 1) {
        struct wk_row_channel row = { .exists = false };

        rc = wk_channel_get(c->rows, c->slot, &c->previous, &row);
        if (rc == WKIM_ENOTFOUND)
            rc = cursor_show_channel(c, &c->previous, &row);
        if (rc != 0)
            break;
    }
    return rc;
}

/* ---- other kinds ----------------------------------------------------------------------------- */

static int cursor_take_member(wkim_store_cursor *c, const struct wk_browse_row *at)
{
    if (at->list == WK_LIST_SOURCE) /* only a cache of the data source's answer */
        return 0;
    c->item.member = (wkim_store_member){ .size = sizeof(wkim_store_member),
                                          .channel_id = at->channel.id,
                                          .channel_type = at->channel.type,
                                          .uid = at->uid,
                                          .list = at->list,
                                          .created_ms = at->u.member.created_ms,
                                          .updated_ms = at->u.member.updated_ms };
    return 1;
}

static int cursor_take_message(wkim_store_cursor *c, const struct wk_browse_row *at)
{
    struct wk_record r;

    if (wk_record_decode(&r, at->u.record) != WKIM_OK)
        return WKIM_ECORRUPT;
    int rc = cursor_remember(c, (struct wk_channel_key){ r.channel_type, r.channel_id });
    if (rc == 1) {
        struct wk_row_channel row = { .exists = false };

        rc = wk_channel_get(c->rows, c->slot, &c->previous, &row);
        c->retained_from = row.retained_from;
    }
    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        return rc;
    c->item.message = wk_reply_message_of(&r);
    return r.message_seq >= c->retained_from && !im_expired(NULL, &r, c->now_ms);
}

/* A user has one row for each device. */
static int cursor_take_user(wkim_store_cursor *c, const struct wk_browse_row *at)
{
    c->item.user = (wkim_store_user){ .size = sizeof(wkim_store_user), .uid = at->uid };
    return cursor_remember(c, (struct wk_channel_key){ .id = at->uid });
}

static int cursor_take_conversation(wkim_store_cursor *c, const struct wk_browse_row *at)
{
    const struct wk_row_conversation row = at->u.conversation;

    c->item.conversation = (wkim_store_conversation){ .size = sizeof(wkim_store_conversation),
                                                      .uid = at->uid,
                                                      .channel_id = at->channel.id,
                                                      .channel_type = at->channel.type,
                                                      .read_to_seq = row.read_seq,
                                                      .deleted_to_seq = row.deleted_seq,
                                                      .created_ms = row.created_ms,
                                                      .updated_ms = row.updated_ms,
                                                      .deleted = row.deleted };
    return row.kind == 0; /* the others are positions in command channels */
}

static int cursor_take_record(wkim_store_cursor *c, const struct wk_browse_row *at)
{
    return im_record_row_decode(&c->item.record, at->key, at->u.record) == WKIM_OK ? 1
                                                                                   : WKIM_ECORRUPT;
}

static const struct {
    uint8_t table;
    bool by_channel;
    int (*take)(wkim_store_cursor *c, const struct wk_browse_row *at);
} kinds[] = {
    [WKIM_STORE_CHANNELS] = { WK_TABLE_CHANNEL, true, cursor_take_channel },
    [WKIM_STORE_MEMBERS] = { WK_TABLE_MEMBER, true, cursor_take_member },
    [WKIM_STORE_MESSAGES] = { WK_TABLE_MESSAGE, true, cursor_take_message },
    [WKIM_STORE_USERS] = { WK_TABLE_DEVICE, false, cursor_take_user },
    [WKIM_STORE_CONVERSATIONS] = { WK_TABLE_CONVERSATION, false, cursor_take_conversation },
    [WKIM_STORE_RECORDS] = { IM_TABLE_RECORD, false, cursor_take_record },
};

/* ---- the calls ------------------------------------------------------------------------------- */

static void cursor_enter_slot(wkim_store_cursor *c, uint32_t slot)
{
    c->slot = slot;
    c->has_previous = false;
    c->more = true;
    wk_buf_clear(&c->resume);
}

/* Returns 1 at the row that starts the next batch. */
static int cursor_buffer_row(void *arg, const struct wk_browse_row *row)
{
    wkim_store_cursor *c = arg;

    if (c->batch.n >= BATCH_BYTES) {
        wk_buf_clear(&c->resume);
        wk_buf_bytes(&c->resume, row->key.p, row->key.n);
        return c->resume.oom ? WKIM_ENOMEM : 1;
    }
    wk_buf_str(&c->batch, row->key);
    wk_buf_str(&c->batch, row->stored);
    return c->batch.oom ? WKIM_ENOMEM : 0;
}

static int cursor_next_row(wkim_store_cursor *c, struct wk_browse_row *out)
{
    out->table = kinds[c->kind].table;
    if (c->more && !wk_cursor_left(&c->unread)) {
        struct wk_browse_range range = { c->slot, out->table, .oldest_first = true,
                                         .uid = c->only.id, .from = wk_buf_slice(&c->resume) };
        if (kinds[c->kind].by_channel)
            range.channel = c->only;
        wk_buf_clear(&c->batch);
        const int rc = wk_browse(c->rows, &range, cursor_buffer_row, c);
        if (rc < 0)
            return rc;
        c->more = rc == 1;
        c->unread = wk_cursor(wk_buf_slice(&c->batch));
    }
    if (!wk_cursor_left(&c->unread))
        return 0;
    out->key = wk_cursor_str(&c->unread);
    out->stored = wk_cursor_str(&c->unread);
    return wk_browse_decode(out) == WKIM_OK ? 1 : WKIM_ECORRUPT;
}

static int cursor_next_in_slot(wkim_store_cursor *c)
{
    struct wk_browse_row at;
    int rc;

    while ((rc = cursor_next_row(c, &at)) == 1) {
        rc = kinds[c->kind].take(c, &at);
        if (rc != 0)
            break;
    }
    return rc == 0 && c->kind == WKIM_STORE_CHANNELS ? cursor_next_implicit_channel(c) : rc;
}

int wkim_store_cursor_next(wkim_store_cursor *c)
{
    if (!c)
        return wk_refuse(WKIM_EINVAL, "cursor is NULL");
    while (c->status >= 0 && c->slot < c->end_slot) {
        c->status = c->reader->has_slot[c->slot] ? cursor_next_in_slot(c) : 0;
        if (c->status != 0)
            break;
        cursor_enter_slot(c, c->slot + 1);
    }
    if (c->status < 0)
        return wk_refuse(c->status, "slot %u cannot be read: %s", c->slot,
                         wkim_strerror(c->status));
    return c->status;
}

/* Limits the cursor to one id and its slot. */
static int cursor_select(wkim_store_cursor *c, wkim_slice id, uint8_t channel_type)
{
    const bool by_channel = kinds[c->kind].by_channel;

    if (by_channel)
        wk_channel_id_put(&c->only_id, channel_type, id, wk_slice(NULL, 0), false);
    else
        wk_buf_bytes(&c->only_id, id.p, id.n);
    if (c->only_id.oom)
        return wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
    c->only = (struct wk_channel_key){ channel_type, wk_buf_slice(&c->only_id) };
    struct wk_thread_id room;
    const wkim_slice place = by_channel ? wk_channel_place(&room, channel_type, c->only.id) : id;
    c->slot = wk_crc32_ieee(place) % c->reader->info.slot_count;
    c->end_slot = c->slot + 1;
    if (!c->reader->has_slot[c->slot])
        return wk_refuse(WKIM_ENOTFOUND, "the id belongs to slot %u, which this node does not hold",
                         c->slot);
    return WKIM_OK;
}

int wkim_store_cursor_open(wkim_store_cursor **out, wkim_store *s, int kind, wkim_slice id,
                           uint8_t channel_type)
{
    if (!out || !s)
        return wk_refuse(WKIM_EINVAL, "%s is NULL", out ? "store" : "out");
    *out = NULL;
    if (kind < WKIM_STORE_CHANNELS || kind > WKIM_STORE_RECORDS)
        return wk_refuse(WKIM_EINVAL, "kind %d is not an enum wkim_store_kind", kind);
    int rc = id.n ? wk_api_check_id("id", id) : WKIM_OK;
    if (rc != WKIM_OK)
        return rc;
    wkim_store_cursor *c = wk_malloc(sizeof(*c));
    if (!c)
        return wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
    *c = (wkim_store_cursor){ .reader = s,
                              .rows = s->rows,
                              .kind = kind,
                              .end_slot = s->info.slot_count,
                              .now_ms = wk_wall_ms() };
    s->refs++;
    rc = id.n ? cursor_select(c, id, channel_type) : WKIM_OK;
    if (rc != WKIM_OK) {
        wkim_store_cursor_close(c);
        return rc;
    }
    cursor_enter_slot(c, c->slot);
    *out = c;
    return WKIM_OK;
}

void wkim_store_cursor_close(wkim_store_cursor *c)
{
    if (!c)
        return;
    wk_buf_fini(&c->batch);
    wk_buf_fini(&c->resume);
    wk_buf_fini(&c->only_id);
    wk_buf_fini(&c->previous_id);
    wkim_store_close(c->reader);
    wk_free(c);
}

static const void *cursor_item(const wkim_store_cursor *c, int kind)
{
    return c && c->kind == kind && c->status == 1 ? &c->item : NULL;
}

const wkim_store_channel *wkim_store_cursor_channel(const wkim_store_cursor *c)
{
    return cursor_item(c, WKIM_STORE_CHANNELS);
}

const wkim_store_member *wkim_store_cursor_member(const wkim_store_cursor *c)
{
    return cursor_item(c, WKIM_STORE_MEMBERS);
}

const wkim_message *wkim_store_cursor_message(const wkim_store_cursor *c)
{
    return cursor_item(c, WKIM_STORE_MESSAGES);
}

const wkim_store_user *wkim_store_cursor_user(const wkim_store_cursor *c)
{
    return cursor_item(c, WKIM_STORE_USERS);
}

const wkim_store_conversation *wkim_store_cursor_conversation(const wkim_store_cursor *c)
{
    return cursor_item(c, WKIM_STORE_CONVERSATIONS);
}

const wkim_record *wkim_store_cursor_record(const wkim_store_cursor *c)
{
    return cursor_item(c, WKIM_STORE_RECORDS);
}
