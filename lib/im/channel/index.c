#include "im/channel/index.h"
#include "im/channel/revision.h"
#include "store/uncommitted.h"

#define SWITCH_KEY WK_LIT("i") /* the key of any channel is longer */

/* The first number in a row of the table by message; 0 with WKIM_ENOTFOUND. */
static int index_get(struct im_slot *is, const struct im_seq_index *index, wkim_slice key,
                     uint64_t *number)
{
    struct wk_buf row = WK_BUF_INIT;
    const int rc = wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot),
                              (uint8_t)index->by_message, key, &row);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&row));

    *number = wk_cursor_u64(&c);
    wk_buf_fini(&row);
    return rc;
}

int im_seq_index_switch_get(struct im_slot *is, const struct im_seq_index *index, uint64_t *value)
{
    return index_get(is, index, SWITCH_KEY, value);
}

int im_seq_index_newest(struct im_slot *is, const struct im_seq_index *index,
                        const struct wk_channel_key *key, uint64_t *seq)
{
    struct wk_key k;
    const int rc = index_get(is, index, im_key_with_number(&k, key, 0), seq);

    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

int im_seq_index_has(struct im_slot *is, const struct im_seq_index *index,
                     const struct wk_channel_key *key, uint64_t seq)
{
    struct wk_key k;
    const int rc = index_get(is, index, im_key_with_number(&k, key, seq), &(uint64_t){ 0 });

    return rc == WKIM_OK || rc == WKIM_ENOTFOUND ? rc == WKIM_OK : rc;
}

void im_seq_index_switch_put(struct im_slot *is, struct wk_txn *txn,
                             const struct im_seq_index *index, wkim_slice value)
{
    wk_row_put(txn, wk_slot_id(is->slot), (uint8_t)index->by_message, SWITCH_KEY, value);
}

/* The whole key of the next entry among `keys`. */
static wkim_slice index_next_key(struct wk_key *k, const struct im_seq_index *index,
                                 const struct wk_channel_key *channel, struct wk_cursor *keys)
{
    const wkim_slice key = wk_cursor_bytes(keys, index->key_bytes);

    return index->after_channel ? im_key_with_name(k, channel, key) : key;
}

int im_seq_index_put(struct im_slot *is, struct wk_txn *txn, const struct im_seq_index *index,
                     const struct im_channel *ch, uint64_t seq, wkim_slice keys, wkim_slice value)
{
    const struct wk_channel_key key = im_channel_key(ch);
    const uint64_t newest = htobe64(seq > ch->last_seq ? seq : ch->last_seq);
    const uint32_t slot = wk_slot_id(is->slot);
    struct wk_key k;

    for (struct wk_cursor c = wk_cursor(keys); wk_cursor_left(&c) >= index->key_bytes;)
        wk_row_put(txn, slot, (uint8_t)index->entries, index_next_key(&k, index, &key, &c), value);
    wk_row_put(txn, slot, (uint8_t)index->by_message, im_key_with_number(&k, &key, seq), keys);
    const wkim_slice mark = im_key_with_number(&k, &key, 0);
    wk_row_put(txn, slot, (uint8_t)index->by_message, mark, wk_slice(&newest, sizeof(newest)));
    return im_round_put(is, (enum im_round_kind)index->by_message, mark, WK_LIT(""));
}

int im_seq_index_forget(struct im_slot *is, struct wk_txn *txn, const struct im_seq_index *index,
                        const struct wk_channel_key *key, uint64_t first, uint64_t last)
{
    const uint32_t slot = wk_slot_id(is->slot);
    struct wk_buf rows = WK_BUF_INIT;
    struct wk_key k, end;
    uint64_t newest = UINT64_MAX;
    const wkim_slice mark = im_key_with_number(&k, key, 0);
    int rc =
        im_round_get(is, (enum im_round_kind)index->by_message, mark, &(wkim_slice){ NULL, 0 });

    if (rc == WKIM_ENOTFOUND)
        rc = index_get(is, index, mark, &newest);
    if (rc != WKIM_OK || newest < first)
        return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
    rc = wk_uncommitted_row_versions(txn, slot, (uint8_t)index->by_message,
                                     im_key_with_number(&k, key, first),
                                     im_key_with_number(&end, key, last + 1), &rows);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&rows));
    while (rc == WKIM_OK && wk_cursor_left(&c)) {
        wk_row_delete(txn, slot, (uint8_t)index->by_message, wk_cursor_str(&c));
        struct wk_cursor keys = wk_cursor(wk_cursor_str(&c));
        while (wk_cursor_left(&keys) >= index->key_bytes)
            wk_row_delete(txn, slot, (uint8_t)index->entries,
                          index_next_key(&k, index, key, &keys));
    }
    wk_buf_fini(&rows);
    return rc;
}
