/* What the pass needs to know of the queue's rows.  Any thread. */
#ifndef WK_IM_REMIND_QUEUE_H
#define WK_IM_REMIND_QUEUE_H
#include "im/internal.h"
#include "im/remind_requests.h"

void im_remind_queue_put_key(struct wk_buf *out, const struct im_remind_period *p);
/* The time until the rows of a period are due, or 0. */
uint64_t im_remind_queue_due_in_ms(const struct im *im, uint64_t until_ms);
#endif
