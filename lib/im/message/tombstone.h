/* What outlives a removed message, from feature level 3 on:
 *
 * - its identity, while it is in the deduplication window, so that a retried SEND is recognized
 *   and its events reach no other message (im/channel/msgno.c keeps these rows);
 * - a mark if it was deleted, recalled or edited, so that a dead letter can tell that from mere
 *   retention.  Marks are written only where webhooks are configured.
 *
 * Whoever removes messages has read them, and proposes IM_TOMBSTONES just before the removal.
 * A tombstone has no effect while its message is visible. */
#ifndef WK_IM_MESSAGE_TOMBSTONE_H
#define WK_IM_MESSAGE_TOMBSTONE_H
#include "im/history_requests.h"
#include "im/internal.h"

/* Adds a message, if it needs a tombstone, to the request for its channel, which starts empty.
 * deleted: it is not removed by retention or expiry, and now_ms does not matter.
 * These three run on any thread. */
void im_tombstone_add(const struct im *im, struct wk_buf *request, const struct wk_record *r,
                      bool deleted, uint64_t now_ms);
/* Whether messages up to `to`, which are below the floor, may need tombstones. */
bool im_tombstones_wanted(const struct im *im, const struct wk_row_channel *row, uint64_t to);
uint64_t im_tombstone_digest(const struct wk_record *r); /* of sender, number and payload as sent */

/* Whether a removed message of this channel and client_msg_no had this message_id or this from_uid:
 * 1, 0, or an error. */
int im_tombstone_find(struct im_slot *is, const struct wk_record *named);
void im_tombstones_propose(struct im_slot *is, wkim_slice request); /* nothing if it is empty */
int im_tombstones_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
enum wk_call_result im_channel_delete_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_withdrawn_handle(struct im_slot *is, struct wk_call *c);
#endif
