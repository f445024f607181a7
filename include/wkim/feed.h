/* The change feed: each slot lists its changed messages, reactions, read positions, members and
 * channels in order.  docs/features/feed.md describes the JSON.  Call rules: node.h.
 *
 * Reading and acknowledging need feed.on or search.on; otherwise they return WKIM_EUNSUPPORTED.
 * Cursors are ASCII text, valid for one slot on every node. */
#ifndef WKIM_FEED_H
#define WKIM_FEED_H

#include <wkim/channel.h>

#ifdef __cplusplus
extern "C" {
#endif

#define WKIM_FEED_PAGE_MAX 1000
#define WKIM_FEED_BYTES_MAX 8388608
#define WKIM_FEED_CONSUMER_MAX 64 /* a name has letters, digits, '.', '_' and '-' */
#define WKIM_FEED_CONSUMERS_MAX 64

/* The changes after `cursor`.  An empty cursor resumes at the acknowledgement of `consumer`, if
 * there is one, and otherwise starts a copy of the slot.  A page ends at `limit` changes or with
 * the change that reaches `max_bytes`; 0 selects the maximum.
 *
 * Answers one JSON object (wkim_reply_json), and a page with the next cursor.  The object says if
 * the cursor has expired.  WKIM_EINVAL: not a cursor of this slot. */
WKIM_API int wkim_feed_read(wkim_node *n, uint32_t slot, wkim_slice consumer, wkim_slice cursor,
                            uint32_t limit, uint32_t max_bytes, wkim_queue *q, uint64_t tag);

/* Stores the consumer's cursor; an empty cursor removes the consumer from the slot.
 * WKIM_ECONFLICT: the cursor is from another content epoch.  WKIM_ETOOBIG: too many consumers. */
WKIM_API int wkim_feed_ack(wkim_node *n, uint32_t slot, wkim_slice consumer, wkim_slice cursor,
                           wkim_queue *q, uint64_t tag);

#ifdef __cplusplus
}
#endif
#endif
