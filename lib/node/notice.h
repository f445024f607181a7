/* An event without content that may be raised again and again, and is never lost: it is one reply
 * that goes back and forth, so raising it needs no memory. */
#ifndef WK_NODE_NOTICE_H
#define WK_NODE_NOTICE_H
#include <wkim/queue.h>

struct wk_notice;
struct wk_notice *wk_notice_new(wkim_queue *q, int kind, uint64_t tag); /* NULL: no memory */
/* Puts the reply into the queue; if it is out, that happens when it is freed.  Any thread. */
void wk_notice_raise(void *notice);
void wk_notice_close(struct wk_notice *n); /* after the last raise; NULL allowed */
#endif
