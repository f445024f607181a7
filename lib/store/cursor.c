#include "store/cursor.h"
#include "store/backend.h"

#define BATCH_BYTES (256u << 10)
#define VALUE_FORMAT 1 /* of messages and generic rows */

void wk_table_cursor_start(struct wk_table_cursor *c, struct wk_store *s, uint32_t slot,
                           uint8_t table, const struct wk_channel_key *only)
{
    c->store = s;
    c->table = table;
    c->more = true;
    c->unread = wk_cursor(wk_slice(NULL, 0));
    wk_key_init(&c->from, slot, table);
    if (only->id.n && table == WK_TABLE_MESSAGE)
        wk_key_messages(&c->from, slot, only);
    else if (only->id.n && (table == WK_TABLE_CHANNEL || table == WK_TABLE_MEMBER))
        wk_key_channel(&c->from, only);
    else if (only->id.n)
        wk_key_id(&c->from, only->id);
    c->end = c->from;
    wk_key_after_prefix(&c->end);
}

static enum wk_column cursor_column(const struct wk_table_cursor *c)
{
    if (c->table == WK_TABLE_MESSAGE)
        return WK_COLUMN_MESSAGES;
    if (c->table == WK_TABLE_SENT)
        return WK_COLUMN_INDEX;
    return c->table >= WK_TABLE_ROW_FIRST ? WK_COLUMN_QUEUES : WK_COLUMN_METADATA;
}

/* Returns 1 at the row that starts the next batch. */
static int cursor_add(void *arg, wkim_slice key, wkim_slice value)
{
    struct wk_table_cursor *c = arg;

    if (c->batch.n >= BATCH_BYTES) {
        c->from.n = 0;
        wk_key_tail(&c->from, key);
        return 1;
    }
    wk_buf_str(&c->batch, key);
    wk_buf_str(&c->batch, value);
    return c->batch.oom ? WKIM_ENOMEM : 0;
}

static int cursor_fetch(struct wk_table_cursor *c)
{
    const struct wk_key from = c->from;
    const struct wk_range range = { wk_key_slice(&from), wk_key_slice(&c->end), false, false };

    if (from.rc != WKIM_OK)
        return from.rc;
    wk_buf_clear(&c->batch);
    const int rc = c->store->ops->scan(c->store->self, cursor_column(c), &range, cursor_add, c);
    if (rc < 0)
        return rc;
    c->more = rc == 1;
    c->unread = wk_cursor(wk_buf_slice(&c->batch));
    return WKIM_OK;
}

int wk_table_cursor_next(struct wk_table_cursor *c, struct wk_table_row *out)
{
    const int rc = c->more && !wk_cursor_left(&c->unread) ? cursor_fetch(c) : WKIM_OK;

    if (rc != WKIM_OK || !wk_cursor_left(&c->unread))
        return rc;
    const wkim_slice key = wk_cursor_str(&c->unread);
    const wkim_slice value = wk_cursor_str(&c->unread);
    if (cursor_column(c) == WK_COLUMN_METADATA || c->table == WK_TABLE_SENT)
        return wk_walked_decode(&out->names, c->table, key) == WKIM_OK ? 1 : WKIM_ECORRUPT;
    if (value.n == 0 || value.p[0] != VALUE_FORMAT)
        return WKIM_ECORRUPT;
    out->key = wk_slice(key.p + WK_KEY_HEAD_BYTES, key.n - WK_KEY_HEAD_BYTES);
    out->value = wk_slice(value.p + 1, value.n - 1);
    return 1;
}

void wk_table_cursor_fini(struct wk_table_cursor *c)
{
    wk_buf_fini(&c->batch);
}
