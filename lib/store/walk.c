/* Keys taken apart: the reverse of what the codec of each table builds. */
#include "store/walk.h"
#include "store/txn.h"

struct walk {
    enum wk_table table;
    int (*each)(void *arg, const struct wk_walked *key);
    void *arg;
};

int wk_walked_decode(struct wk_walked *out, enum wk_table t, wkim_slice key)
{
    struct wk_cursor c = wk_cursor(key);
    struct wk_walked k = { .which = 0 };

    (void)wk_cursor_bytes(&c, t == WK_TABLE_SENT ? WK_KEY_INDEX_PREFIX_BYTES : WK_KEY_HEAD_BYTES);
    if (t == WK_TABLE_DEVICE || t == WK_TABLE_CONVERSATION)
        k.uid = wk_cursor_str16(&c);
    if (t != WK_TABLE_DEVICE && t != WK_TABLE_SYSTEM_UID) {
        k.channel.type = wk_cursor_u8(&c);
        k.channel.id = wk_cursor_str16(&c);
    }
    if (t == WK_TABLE_DEVICE || t == WK_TABLE_MEMBER)
        k.which = wk_cursor_u8(&c);
    if (t == WK_TABLE_MEMBER || t == WK_TABLE_SYSTEM_UID)
        k.uid = wk_cursor_rest(&c);
    if (t == WK_TABLE_SENT)
        k.uid = wk_cursor_str16(&c);
    *out = k;
    return c.bad || wk_cursor_left(&c) ? WKIM_ECORRUPT : WKIM_OK;
}

static int walk_row(void *arg, wkim_slice key, wkim_slice value)
{
    const struct walk *w = arg;
    struct wk_walked k;
    (void)value;

    return wk_walked_decode(&k, w->table, key) == WKIM_OK ? w->each(w->arg, &k) : WKIM_ECORRUPT;
}

int wk_store_walk(struct wk_store *s, uint32_t slot, enum wk_table table,
                  int (*each)(void *arg, const struct wk_walked *key), void *arg)
{
    struct walk w = { table, each, arg };
    struct wk_key lo, hi;

    wk_key_init(&lo, slot, (uint8_t)table);
    wk_key_init(&hi, slot, (uint8_t)(table + 1));
    const struct wk_range r = { wk_key_slice(&lo), wk_key_slice(&hi), false, false };
    return s->ops->scan(s->self, table == WK_TABLE_SENT ? WK_COLUMN_INDEX : WK_COLUMN_METADATA, &r,
                        walk_row, &w);
}
