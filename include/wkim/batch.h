/* Many messages and many answers in one call, for languages in which a call costs. */
#ifndef WKIM_BATCH_H
#define WKIM_BATCH_H

#include <wkim/message.h>

#ifdef __cplusplus
extern "C" {
#endif

/* As wkim_message_send for each; message i is answered with tag + i.  Returns how many will be
 * answered.  Fewer than n_sends: wkim_last_error says why not the next one.  < 0: none will. */
WKIM_API wkim_ssize wkim_message_send_many(wkim_node *n, const wkim_send *sends, size_t n_sends,
                                           wkim_queue *q, uint64_t tag);
/* As wkim_queue_next, but takes all that there are, at most max.  How many, or an error.
 * With max 0 it only notes that this thread is the one that takes from q (admit.h). */
WKIM_API wkim_ssize wkim_queue_take(wkim_queue *q, wkim_reply **out, size_t max, int timeout_ms);

#ifdef __cplusplus
}
#endif
#endif
