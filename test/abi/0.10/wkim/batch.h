#ifndef WKIM_BATCH_H
#define WKIM_BATCH_H
#include <wkim/message.h>
#ifdef __cplusplus
extern "C" {
#endif
WKIM_API wkim_ssize wkim_message_send_many(wkim_node *n, const wkim_send *sends, size_t n_sends,
                                           wkim_queue *q, uint64_t tag);
WKIM_API wkim_ssize wkim_queue_take(wkim_queue *q, wkim_reply **out, size_t max, int timeout_ms);
#ifdef __cplusplus
}
#endif
#endif
