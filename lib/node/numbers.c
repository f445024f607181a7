/* After a repair: numbers of lost messages are not given out again.  Who has read up to one of them
 * would miss the new messages.  Rows of senders and of conversations tell how far a channel was. */
#include "node/data.h"
#include <wkim/id.h>
#include "base/hash.h"
#include "cluster/lossy.h"
#include "im/channel/due.h"
#include "im/channel/msgno.h"
#include "proto/thread_id.h"
#include "store/browse.h"

#define AHEAD_MAX 16777216 /* a position further ahead is one that a back-end made up */

struct numbers {
    struct wk_store *store;
    struct wk_txn *txn;
    const bool *lost;
    uint32_t slots, at;
};

/* The channel's row, and the highest number that it has given out. */
static int numbers_last(const struct numbers *n, uint32_t slot, const struct wk_channel_key *key,
                        struct wk_row_channel *row, uint64_t *last)
{
    int rc = wk_channel_get(n->store, slot, key, row);

    if (rc == WKIM_OK || rc == WKIM_ENOTFOUND)
        rc = wk_message_last_seq(n->store, slot, key, row->retained_from, last);
    if (*last < row->last_seq_floor)
        *last = row->last_seq_floor;
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

static int numbers_keep(struct numbers *n, const struct wk_channel_key *key, uint64_t seq)
{
    struct wk_row_channel row = { 0 };
    struct wk_thread_id room;
    uint64_t last = 0;

    const uint32_t slot = wk_crc32_ieee(wk_channel_place(&room, key->type, key->id)) % n->slots;
    if (!n->lost[slot])
        return WKIM_OK;
    const int rc = numbers_last(n, slot, key, &row, &last);
    if (rc != WKIM_OK || seq <= last || seq - last > AHEAD_MAX)
        return rc;
    row.last_seq_floor = seq;
    wk_channel_put(n->txn, slot, key, &row);
    return wk_txn_commit(n->txn, NULL);
}

static int numbers_of_sender(void *arg, const struct wk_browse_row *k)
{
    return numbers_keep(arg, &k->channel, k->u.sent_seq);
}

static int numbers_of_conversation(void *arg, const struct wk_browse_row *k)
{
    const struct wk_row_conversation *row = &k->u.conversation;
    const uint64_t seen = row->read_seq > row->deleted_seq ? row->read_seq : row->deleted_seq;

    return numbers_keep(arg, &k->channel, seen > row->join_seq ? seen : row->join_seq);
}

static int numbers_trim_block(void *arg, const struct wk_browse_row *k)
{
    struct numbers *n = arg;
    struct wk_cursor in = wk_cursor(k->key);
    struct wk_row_channel row = { 0 };
    struct wk_channel_key key;
    uint64_t last = 0;

    im_channel_key_decode(&in, &key);
    const uint64_t block = wk_cursor_u64(&in), before = im_msgno_block_last(block, WK_LIT(""));
    const int rc = in.bad ? WKIM_OK : numbers_last(n, n->at, &key, &row, &last);

    if (rc != WKIM_OK || in.bad || im_msgno_block_last(block, k->u.record) <= last)
        return rc;
    if (last > before)
        wk_row_put(n->txn, n->at, IM_TABLE_MSGNO, k->key,
                   wk_slice(k->u.record.p, (last - before) * sizeof(uint32_t)));
    else
        wk_row_delete(n->txn, n->at, IM_TABLE_MSGNO, k->key);
    return wk_txn_commit(n->txn, NULL);
}

int wk_numbers_trim_fingerprints(struct wk_store *s, struct wk_txn *t, uint32_t slot)
{
    struct numbers n = { .store = s, .txn = t, .at = slot };

    return wk_browse_table(s, slot, IM_TABLE_MSGNO, numbers_trim_block, &n);
}

int wk_numbers_keep(struct wk_store *s, struct wk_txn *t, const bool *lost, uint32_t slots,
                    wkim_error *err)
{
    struct numbers n = { .store = s, .txn = t, .lost = lost, .slots = slots };
    int rc = WKIM_OK;

    for (; rc == WKIM_OK && n.at < slots; n.at++) {
        if (lost[n.at]) { /* the retention index may have lost rows too, and is built again */
            wk_row_delete_prefix(t, n.at, IM_TABLE_DUE, WK_LIT(""));
            rc = wk_txn_commit(t, NULL);
        }
        if (lost[n.at] && rc == WKIM_OK)
            rc = wk_browse_table(s, n.at, WK_TABLE_SENT, numbers_of_sender, &n);
        if (rc == WKIM_OK)
            rc = wk_browse_table(s, n.at, WK_TABLE_CONVERSATION, numbers_of_conversation, &n);
    }
    /* A lossy replica may get its messages back, so the end of its merge decides. */
    for (uint32_t slot = 0; rc == WKIM_OK && slot < slots; slot++)
        if (lost[slot] && !wk_lossy_is(s, slot))
            rc = wk_numbers_trim_fingerprints(s, t, slot);
    return rc ? wk_fail(err, rc, "the new state cannot be read: %s", wkim_strerror(rc)) : rc;
}

void wk_indexes_drop(struct wk_txn *t, uint32_t slots)
{
    for (uint32_t slot = 0; slot < slots; slot++)
        wk_row_delete_prefix(t, slot, IM_TABLE_CONV_INDEX, WK_LIT(""));
}
