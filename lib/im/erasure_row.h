/* A row of IM_TABLE_ERASURE (erasure/README).  Any thread */
#ifndef WK_IM_ERASURE_ROW_H
#define WK_IM_ERASURE_ROW_H
#include "im/im.h"

#define IM_ERASURE_SLOT 0

struct im_erasure {
    uint64_t started_ms, finished_ms; /* finished_ms 0: it is running */
    uint64_t messages, memberships;   /* removed so far */
    uint32_t slots_done;
    uint8_t stage;       /* see im/tables.def */
    wkim_slice position; /* within the stage; empty: its start */
};

/* Appends the key of a running erasure in IM_TABLE_ERASURE_QUEUE, whose value is the uid. */
void im_erasure_queue_key(struct wk_buf *out, wkim_slice uid, uint64_t started_ms);
void im_erasure_encode(struct wk_buf *out, const struct im_erasure *e);
int im_erasure_decode(struct im_erasure *out, wkim_slice row); /* borrows; WKIM_EPROTO */
#endif
