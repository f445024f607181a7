/* What the job needs to know of the queue's rows.  Any thread. */
#ifndef WK_IM_REMIND_QUEUE_H
#define WK_IM_REMIND_QUEUE_H
#include "im/internal.h"
#include "im/remind_requests.h"

#define IM_REMIND_BATCH_ROWS 32 /* in an answer to IM_REMIND_DUE */

void im_remind_queue_put_key(struct wk_buf *out, const struct im_remind_period *p);
/* The time until the rows of a period are due, or 0. */
uint64_t im_remind_queue_due_in_ms(const struct im *im, uint64_t until_ms);
/* The rows of periods that have ended before this time are due now. */
uint64_t im_remind_queue_first_not_due_ms(const struct im *im);
#endif
