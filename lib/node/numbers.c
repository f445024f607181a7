/* After a repair: numbers of lost messages are not given out again.  Who has read up to one of them
 * would miss the new messages.  Rows of senders and of conversations tell how far a channel was. */
#include "node/data.h"
#include <wkim/id.h>
#include "base/hash.h"
#include "im/channel/due.h"
#include "store/browse.h"

#define AHEAD_MAX 16777216 /* a position further ahead is one that a back-end made up */

struct numbers {
    struct wk_store *store;
    struct wk_txn *txn;
    const bool *lost;
    uint32_t slots, at;
};

static int numbers_keep(struct numbers *n, const struct wk_channel_key *key, uint64_t seq)
{
    struct wk_row_channel row = { 0 };
    wkim_channel_id id;
    uint64_t last = 0;

    wkim_channel_id_read(&id, key->type, key->id);
    const uint32_t slot = wk_crc32_ieee(id.base) % n->slots;
    if (!n->lost[slot])
        return WKIM_OK;
    int rc = wk_channel_get(n->store, slot, key, &row);
    if (rc == WKIM_OK || rc == WKIM_ENOTFOUND)
        rc = wk_message_last_seq(n->store, slot, key, row.retained_from, &last);
    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        return rc;
    if (last < row.last_seq_floor)
        last = row.last_seq_floor;
    if (seq <= last || seq - last > AHEAD_MAX)
        return WKIM_OK;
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
    return rc ? wk_fail(err, rc, "the new state cannot be read: %s", wkim_strerror(rc)) : rc;
}

void wk_indexes_drop(struct wk_txn *t, uint32_t slots)
{
    for (uint32_t slot = 0; slot < slots; slot++)
        wk_row_delete_prefix(t, slot, IM_TABLE_CONV_INDEX, WK_LIT(""));
}
