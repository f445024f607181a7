/* The rows of the change feed and the content epoch. */
#include "im/changes.h"
#include "base/be64.h"
#include "im/feed_rows.h"
#include "im/internal.h"
#include "store/txn.h"

#define ROW_KEY_BYTES 16 /* about what the store adds to a row */

bool im_record_is_searchable(const struct wk_record *r)
{
    size_t first = 0, end = r->payload.n;

    while (first < end && r->payload.p[first] <= ' ')
        first++;
    while (first < end && r->payload.p[end - 1] <= ' ')
        end--;
    return r->setting & WKIM_SETTING_STREAM ||
           (first < end && r->payload.p[first] == '{' && r->payload.p[end - 1] == '}');
}

bool im_change_is_searchable(const struct im_change *change)
{
    if (change->kind == IM_CHANGE_MESSAGE)
        return !change->added || im_record_is_searchable(change->added);
    return change->kind == IM_CHANGE_CHANNEL || change->kind == IM_CHANGE_STREAM;
}

void im_change_encode(struct wk_buf *out, const struct im_change *change)
{
    wk_buf_u8(out, change->kind);
    wk_buf_u8(out, change->list);
    im_channel_key_encode(out, change->channel.type, change->channel.id);
    wk_buf_u64(out, change->seq);
    wk_buf_str(out, change->uid);
    wk_buf_str(out, change->text);
}

bool im_change_decode(struct im_change *out, wkim_slice in)
{
    struct wk_cursor c = wk_cursor(in);

    out->added = NULL;
    out->kind = wk_cursor_u8(&c);
    out->list = wk_cursor_u8(&c);
    out->channel.type = wk_cursor_u8(&c);
    out->channel.id = wk_cursor_str(&c);
    out->seq = wk_cursor_u64(&c);
    out->uid = wk_cursor_str(&c);
    out->text = wk_cursor_str(&c);
    return !c.bad && out->kind >= IM_CHANGE_MESSAGE && out->kind <= IM_CHANGE_STREAM;
}

int im_changes_head(struct wk_store *s, uint32_t slot, struct im_feed_head *out)
{
    struct wk_buf row = WK_BUF_INIT;
    int rc = wk_row_get(s, slot, IM_TABLE_FEED_STATE, IM_FEED_HEAD_KEY, &row);

    *out = (struct im_feed_head){ 0 };
    if (rc == WKIM_OK) {
        struct wk_cursor c = wk_cursor(wk_buf_slice(&row));
        rc = im_feed_head_take(out, &c) ? WKIM_OK : WKIM_ECORRUPT;
    }
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

int im_changes_load(struct im_slot *is)
{
    struct im_changes *changes = &is->changes;

    if (changes->loaded)
        return WKIM_OK;
    const int rc = im_changes_head(wk_slot_store(is->slot), wk_slot_id(is->slot), &changes->head);
    changes->loaded = rc == WKIM_OK;
    changes->off = changes->loaded && !changes->head.on;
    return rc;
}

static void changes_write(struct im_slot *is, struct wk_txn *txn, uint8_t table, wkim_slice key,
                          struct wk_buf *row_take)
{
    if (row_take->oom)
        wk_txn_fail(txn, WKIM_ENOMEM);
    else
        wk_row_put(txn, wk_slot_id(is->slot), table, key, wk_buf_slice(row_take));
    wk_buf_fini(row_take);
}

bool im_feed_head_take(struct im_feed_head *out, struct wk_cursor *c)
{
    out->on = wk_cursor_u8(c);
    out->floor = wk_cursor_u64(c);
    out->last = wk_cursor_u64(c);
    out->erased = wk_cursor_u64(c);
    out->bytes = wk_cursor_u64(c);
    out->generation = wk_cursor_u64(c);
    return !c->bad;
}

void im_changes_save(struct im_slot *is, struct wk_txn *txn)
{
    const struct im_feed_head *head = &is->changes.head;
    struct wk_buf row = WK_BUF_INIT;

    wk_buf_u8(&row, head->on);
    wk_buf_u64(&row, head->floor);
    wk_buf_u64(&row, head->last);
    wk_buf_u64(&row, head->erased);
    wk_buf_u64(&row, head->bytes);
    wk_buf_u64(&row, head->generation);
    changes_write(is, txn, IM_TABLE_FEED_STATE, IM_FEED_HEAD_KEY, &row);
    is->changes.dirty = false;
    is->changes.off = !head->on;
}

void im_changes_put(struct im_slot *is, struct wk_txn *txn, const struct im_change *change)
{
    struct im_feed_head *head = &is->changes.head;
    struct wk_buf row = WK_BUF_INIT;
    uint8_t key[8];
    const int rc = im_changes_load(is);

    if (rc != WKIM_OK)
        wk_txn_fail(txn, rc);
    if (rc != WKIM_OK || !head->on)
        return;
    im_change_encode(&row, change);
    head->bytes += ROW_KEY_BYTES + row.n;
    changes_write(is, txn, IM_TABLE_FEED, wk_put_be64(key, ++head->last), &row);
    is->changes.unsearchable = im_change_is_searchable(change) ? 0 : is->changes.unsearchable + 1;
    is->changes.dirty = true;
}

void im_changes_erase(struct wk_txn *txn, uint32_t slot, uint64_t position)
{
    uint8_t key[8];

    wk_row_delete(txn, slot, IM_TABLE_FEED, wk_put_be64(key, position));
}

struct scan {
    im_change_each each;
    void *arg;
};

static int changes_each(void *arg, wkim_slice key, wkim_slice value)
{
    const struct scan *scan = arg;
    struct wk_cursor c = wk_cursor(key);
    const uint64_t position = wk_cursor_u64(&c);
    struct im_change change;

    if (c.bad || !im_change_decode(&change, value))
        return WKIM_ECORRUPT;
    return scan->each(scan->arg, position, &change);
}

int im_changes_scan(struct wk_store *s, uint32_t slot, uint64_t after, im_change_each each,
                    void *arg)
{
    struct scan scan = { each, arg };
    uint8_t from[8];

    return wk_row_scan(s, slot, IM_TABLE_FEED, wk_slice(NULL, 0), wk_put_be64(from, after + 1),
                       changes_each, &scan);
}

static int changes_get_epoch(struct wk_store *s, uint32_t slot, wkim_slice key, uint64_t *epoch)
{
    struct wk_buf row = WK_BUF_INIT;
    int rc = wk_row_get(s, slot, IM_TABLE_FEED_STATE, key, &row);

    *epoch = 0;
    if (rc == WKIM_OK) {
        struct wk_cursor c = wk_cursor(wk_buf_slice(&row));
        *epoch = wk_cursor_u64(&c);
        rc = c.bad ? WKIM_ECORRUPT : WKIM_OK;
    }
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

int im_feed_epoch_get(struct wk_store *s, uint32_t slot, uint64_t *epoch)
{
    return changes_get_epoch(s, slot, IM_FEED_EPOCH_KEY, epoch);
}

int im_epoch_get(struct wk_store *s, uint32_t slot, uint64_t *epoch)
{
    uint64_t imported = 0;
    int rc = changes_get_epoch(s, slot, IM_FEED_EPOCH_KEY, epoch);

    if (rc == WKIM_OK)
        rc = changes_get_epoch(s, slot, IM_FEED_IMPORTED_KEY, &imported);
    *epoch = imported > *epoch ? imported : *epoch;
    return rc;
}

void im_epoch_put_imported(struct wk_txn *txn, uint32_t slot, uint64_t epoch)
{
    uint8_t value[8];

    wk_row_put(txn, slot, IM_TABLE_FEED_STATE, IM_FEED_IMPORTED_KEY, wk_put_be64(value, epoch));
}

void im_epoch_put(struct wk_txn *txn, uint32_t slot, uint64_t epoch)
{
    uint8_t value[8];

    wk_row_put(txn, slot, IM_TABLE_FEED_STATE, IM_FEED_EPOCH_KEY, wk_put_be64(value, epoch));
}

enum wk_call_result im_epoch_get_handle(struct im_slot *is, struct wk_call *c)
{
    uint64_t epoch;

    c->code = im_epoch_get(wk_slot_store(is->slot), wk_slot_id(is->slot), &epoch);
    c->number[0] = epoch;
    return WK_CALL_DONE;
}
