/* Calls of one shard to another node whose order counts, also when one of them fails: those behind
 * it are refused until their maker begins a new row, with the one that failed.  Both sides number
 * them. */
#ifndef WK_IM_LINE_H
#define WK_IM_LINE_H
#include "base/buf.h"
#include "im/im.h"

struct im_line {
    uint64_t row, next; /* the next call of the row */
};
/* Rows of a node that starts anew differ from those before; they may be lower, as its clock may. */
void im_line_begin(struct im_line *l, uint64_t wall_ms);
void im_line_put(struct wk_buf *request, struct im_line *l); /* at its beginning; 16 bytes */
static inline void im_line_break(struct im_line *l)
{
    l->row++;
    l->next = 0;
}

/* The other end: c is a request of wk_call_send_node.  NULL: something before it is missing, answer
 * WKIM_EAGAIN.  @shard of the call */
struct im_line *im_line_take(struct im *im, const struct wk_call *c, struct wk_cursor *cur);
/* It was taken, but cannot be done. */
static inline void im_line_refuse(struct im_line *l)
{
    l->next = UINT64_MAX;
}
void im_lines_free(struct im *im);
#endif
