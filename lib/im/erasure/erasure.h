/* Erasing a user; see the README. */
#ifndef WK_IM_ERASURE_ERASURE_H
#define WK_IM_ERASURE_ERASURE_H
#include "im/internal.h"

#define IM_ERASURE_SLOT 0

struct im_erasure {
    uint64_t started_ms, finished_ms; /* finished_ms 0: it is running */
    uint64_t messages, memberships;   /* removed so far */
    uint32_t slots_done;
    uint8_t stage;       /* see im/tables.def */
    wkim_slice position; /* within the stage; empty: its start */
};

/* task.c.  The first three run on any thread. */
void im_erasure_encode(struct wk_buf *out, const struct im_erasure *e);
int im_erasure_decode(struct im_erasure *out, wkim_slice row); /* borrows; WKIM_EPROTO */
/* Appends the uid of the oldest running task in this replica; nothing if there is none. */
int im_erasure_next(struct wk_store *store, struct wk_buf *uid);
int im_erasure_put_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
enum wk_call_result im_erasure_get_handle(struct im_slot *is, struct wk_call *c);
/* find.c */
/* Moves on to the next stage that the feature level has.  False: none is left.  Any thread. */
bool im_erasure_advance(struct im_erasure *e, uint32_t slots, uint32_t level);
enum wk_call_result im_erasure_find_handle(struct im_slot *is, struct wk_call *c);
/* forget.c */
int im_user_forget_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
int im_sent_forget_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
#endif
