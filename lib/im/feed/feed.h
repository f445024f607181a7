/* The change feed of a slot.  Runs on the slot's shard unless noted. */
#ifndef WK_IM_FEED_FEED_H
#define WK_IM_FEED_FEED_H
#include <wkim/feed.h>
#include "im/internal.h"

/* Part of stored cursors: keep the numbers. */
enum im_feed_stage {
    IM_FEED_FOLLOWING,
    IM_FEED_CHANNELS,
    IM_FEED_MEMBERS,
    IM_FEED_MESSAGES,
    IM_FEED_REACTIONS,
    IM_FEED_READS,
    IM_FEED_COPIED
};

struct im_feed_cursor {
    uint32_t slot;
    uint64_t history; /* 0: it was issued below feature level 3 */
    uint64_t epoch, position;
    uint8_t stage;
    uint64_t generation; /* during a copy */
    wkim_slice from;     /* during a copy: where the stage resumes */
};

/* cursor.c, any thread */
void im_feed_cursor_encode(struct wk_buf *out, const struct im_feed_cursor *cursor);
bool im_feed_cursor_decode(struct im_feed_cursor *out, uint32_t slot, wkim_slice in);
bool im_feed_cursor_is_valid(wkim_slice in); /* for any slot */
void im_feed_cursor_print(struct wk_buf *out, const struct im_feed_cursor *cursor);
/* Appends the bytes of a cursor in text form.  WKIM_EINVAL: it is not one of this slot. */
int im_feed_cursor_parse(struct wk_buf *out, uint32_t slot, wkim_slice text);

/* read.c */
#define IM_FEED_PAGE_START "{\"cursor\":\"" /* of every page */
enum wk_call_result im_feed_read_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_feed_searchable_handle(struct im *im, struct wk_call *c);
int im_feed_copy_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);

/* consumers.c */
int im_feed_ack_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
bool im_feed_consumer_is_valid(wkim_slice name);               /* any thread */
void im_feed_metrics(const struct im *im, struct wk_buf *out); /* any thread */

/* upkeep.c */
int im_feed_trim_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
bool im_feed_trim_applied(struct im_slot *is, const struct im_command *cmd);
void im_feed_lead(struct im_slot *is);
void im_feed_unlead(struct im_slot *is);
#endif
