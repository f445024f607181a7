/* One step of an erasure, on a reader thread of the slot's leader. */
#include "im/erasure/erasure.h"
#include <wkim/channel.h>
#include "im/history/history.h"
#include "im/update/update.h"
#include "store/cursor.h"

/* A step ends with the batch of the cursor (256 KiB) in which it reaches one of these. */
#define BATCHES_MAX 32
#define FOUND_MAX 1000

struct finding {
    struct im_slot *is;
    wkim_slice uid;
    struct wk_buf request, commands;
    uint32_t found;
    struct wk_table_cursor rows;
};

static void find_emit(struct finding *f, enum im_op op)
{
    wk_buf_u16(&f->commands, (uint16_t)op);
    wk_buf_str(&f->commands, wk_buf_slice(&f->request));
    f->commands.oom |= f->request.oom;
    wk_buf_clear(&f->request);
    f->found++;
}

/* The user on any list, and anybody on the user's own allow and deny lists. */
static int find_member(struct finding *f, const struct wk_table_row *row)
{
    const struct wk_walked *k = &row->names;

    if (!wk_slice_eq(k->uid, f->uid) &&
        !(k->channel.type == WKIM_CHANNEL_PERSON && wk_slice_eq(k->channel.id, f->uid)))
        return WKIM_OK;
    im_channel_key_encode(&f->request, k->channel.type, k->channel.id);
    wk_buf_u8(&f->request, k->which);
    wk_buf_u8(&f->request, WKIM_LIST_OP_REMOVE);
    wk_buf_u64(&f->request, im_wall_ms(f->is->im));
    wk_buf_str(&f->request, k->uid);
    find_emit(f, k->which == WK_LIST_SOURCE ? IM_SOURCE_SET : IM_LIST_CHANGE);
    return WKIM_OK;
}

static int find_update(struct finding *f, const struct wk_table_row *row)
{
    struct im_update u;
    const int rc = im_update_of_row(&u, f->rows.table, row->key, row->value);

    if (rc != WKIM_OK || !wk_slice_eq(u.uid, f->uid))
        return rc;
    if (f->rows.table == IM_TABLE_RECEIPT)
        u.seq = 0;
    im_update_encode(&f->request, &u);
    find_emit(f, IM_UPDATE_FORGET);
    return WKIM_OK;
}

/* Somebody else's message may name the user as its revoker. */
static int find_revoker(struct finding *f, const struct wk_record *r)
{
    const struct im_update u = { .key = { r->channel_type, r->channel_id },
                                 .uid = f->uid,
                                 .seq = r->message_seq };

    if (wk_slice_eq(r->revoker, f->uid)) {
        im_update_encode(&f->request, &u);
        find_emit(f, IM_UPDATE_FORGET);
    }
    return WKIM_OK;
}

static int find_message(struct finding *f, const struct wk_table_row *row)
{
    struct wk_cursor c = wk_cursor(row->key);
    struct wk_row_channel channel = { 0 };
    struct wk_channel_key key;
    struct wk_record r;

    if (wk_record_decode(&r, row->value) != WKIM_OK)
        return WKIM_ECORRUPT;
    if (!wk_slice_eq(r.from_uid, f->uid))
        return find_revoker(f, &r);
    (void)wk_cursor_bytes(&c, WK_KEY_MESSAGE_PREFIX_BYTES - WK_KEY_HEAD_BYTES);
    key.type = wk_cursor_u8(&c);
    key.id = wk_cursor_str16(&c);
    const uint64_t seq = wk_cursor_u64(&c);
    const int rc = c.bad ? WKIM_ECORRUPT
                         : wk_channel_get(f->rows.store, wk_slot_id(f->is->slot), &key, &channel);
    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        return rc;
    if (seq < channel.retained_from)
        return WKIM_EBUSY; /* IM_DROP would skip it: wait until the keeper has removed it */
    im_channel_key_encode(&f->request, key.type, key.id);
    wk_buf_u64(&f->request, seq);
    im_drop_encode(f->is->im, &f->request, &r, row->value.n);
    find_emit(f, IM_DROP);
    return WKIM_OK;
}

static int find_sent(struct finding *f, const struct wk_table_row *row)
{
    if (!wk_slice_eq(row->names.uid, f->uid))
        return WKIM_OK;
    wk_buf_str(&f->request, f->uid);
    im_channel_key_encode(&f->request, row->names.channel.type, row->names.channel.id);
    find_emit(f, IM_SENT_FORGET);
    return WKIM_OK;
}

static int find_conversation(struct finding *f, const struct wk_table_row *row)
{
    wk_buf_str(&f->request, f->uid);
    im_channel_key_encode(&f->request, row->names.channel.type, row->names.channel.id);
    wk_buf_u8(&f->request, IM_CONV_DROP);
    for (int unused = 0; unused < 3; unused++)
        wk_buf_u64(&f->request, 0);
    find_emit(f, IM_CONV_POSITION);
    return WKIM_OK;
}

static int find_device(struct finding *f, const struct wk_table_row *row)
{
    wk_buf_str(&f->request, f->uid);
    wk_buf_u8(&f->request, row->names.which);
    find_emit(f, IM_USER_FORGET);
    return WKIM_OK;
}

/* What is deleted without a search, in the last step. */
static void find_rest(struct finding *f)
{
    wk_buf_str(&f->request, f->uid);
    find_emit(f, IM_USER_FORGET);
    wk_buf_str(&f->request, f->uid);
    wk_buf_u8(&f->request, IM_PLUGIN_SET);
    wk_buf_str(&f->request, WK_LIT(""));
    wk_buf_u64(&f->request, 0);
    find_emit(f, IM_PLUGIN_BIND);
}

static const struct {
    uint8_t table;
    int (*visit)(struct finding *f, const struct wk_table_row *row);
} stages[IM_ERASURE_STAGES] = {
    [IM_ERASURE_MEMBERS] = { WK_TABLE_MEMBER, find_member },
    [IM_ERASURE_MESSAGES] = { WK_TABLE_MESSAGE, find_message },
    [IM_ERASURE_SENT] = { WK_TABLE_SENT, find_sent },
    [IM_ERASURE_REACTIONS] = { IM_TABLE_REACTION, find_update },
    [IM_ERASURE_RECEIPTS] = { IM_TABLE_RECEIPT, find_update },
    [IM_ERASURE_CONVERSATIONS] = { WK_TABLE_CONVERSATION, find_conversation },
    [IM_ERASURE_DEVICES] = { WK_TABLE_DEVICE, find_device },
};

static int find_scan(struct finding *f, uint8_t stage, wkim_slice position)
{
    const struct wk_channel_key only = { 0,
                                         stage >= IM_ERASURE_CONVERSATIONS ? f->uid : WK_LIT("") };
    struct wk_table_row row;
    int rc, batches = 0;

    wk_table_cursor_start(&f->rows, wk_slot_store(f->is->slot), wk_slot_id(f->is->slot),
                          stages[stage].table, &only);
    if (position.n) {
        f->rows.from.n = WK_KEY_HEAD_BYTES;
        wk_key_tail(&f->rows.from, position);
    }
    while ((rc = wk_table_cursor_next(&f->rows, &row)) == 1) {
        rc = stages[stage].visit(f, &row);
        if (rc != WKIM_OK || (!wk_cursor_left(&f->rows.unread) &&
                              (++batches == BATCHES_MAX || f->found >= FOUND_MAX)))
            break;
    }
    if (stage == IM_ERASURE_DEVICES && !f->rows.more)
        find_rest(f);
    return rc;
}

static void find_read(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor in = wk_cursor(wk_blob_slice(c->in));
    struct finding f = { .is = is, .uid = wk_cursor_str(&in) };
    const uint8_t stage = wk_cursor_u8(&in);
    const wkim_slice position = wk_cursor_str(&in);

    c->code = in.bad || !wk_uid_fits(f.uid) || stage >= IM_ERASURE_STAGES
                  ? WKIM_EPROTO
                  : find_scan(&f, stage, position);
    if (c->code == WKIM_OK) {
        wk_buf_str(&c->out, wk_slice(f.rows.from.p + WK_KEY_HEAD_BYTES,
                                     f.rows.more ? f.rows.from.n - WK_KEY_HEAD_BYTES : 0));
        wk_buf_bytes(&c->out, f.commands.p, f.commands.n);
    }
    if (f.commands.oom || c->out.oom)
        c->code = WKIM_ENOMEM;
    wk_table_cursor_fini(&f.rows);
    wk_buf_fini(&f.request);
    wk_buf_fini(&f.commands);
}

enum wk_call_result im_erasure_find_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read_slowly(is, c, find_read, NULL);
}
