#ifndef WKIM_FEED_H
#define WKIM_FEED_H
#include <wkim/channel.h>
#ifdef __cplusplus
extern "C" {
#endif
#define WKIM_FEED_PAGE_MAX 1000
#define WKIM_FEED_BYTES_MAX 8388608
#define WKIM_FEED_CONSUMER_MAX 64
#define WKIM_FEED_CONSUMERS_MAX 64
WKIM_API int wkim_feed_read(wkim_node *n, uint32_t slot, wkim_slice consumer, wkim_slice cursor,
                            uint32_t limit, uint32_t max_bytes, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_feed_ack(wkim_node *n, uint32_t slot, wkim_slice consumer, wkim_slice cursor,
                           wkim_queue *q, uint64_t tag);
#ifdef __cplusplus
}
#endif
#endif
