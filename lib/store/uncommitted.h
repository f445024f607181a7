/* Reads that also see the uncommitted writes of a transaction.  Each one passes over the whole
 * transaction, so they are not for the send path. */
#ifndef WK_STORE_UNCOMMITTED_H
#define WK_STORE_UNCOMMITTED_H
#include "store/store.h"

/* As wk_message_get and wk_row_get.  The table may also be WK_TABLE_SENT. */
int wk_uncommitted_message_get(const struct wk_txn *t, uint32_t slot,
                               const struct wk_channel_key *ch, uint64_t seq, struct wk_buf *out);
int wk_uncommitted_row_get(const struct wk_txn *t, uint32_t slot, uint8_t table, wkim_slice key,
                           struct wk_buf *out);
/* Appends (str key, str value) for each stored row and each put with from <= key < end, including
 * those that the transaction has since replaced or deleted. */
int wk_uncommitted_row_versions(const struct wk_txn *t, uint32_t slot, uint8_t table,
                                wkim_slice from, wkim_slice end, struct wk_buf *out);
/* Likewise calls each() for the puts of a list, the newest first, and then for its stored rows. */
int wk_uncommitted_member_versions(const struct wk_txn *t, uint32_t slot,
                                   const struct wk_channel_key *ch, uint8_t list,
                                   wk_member_each each, void *arg);
#endif
