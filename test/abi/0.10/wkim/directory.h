#ifndef WKIM_DIRECTORY_H
#define WKIM_DIRECTORY_H
#include <wkim/channel.h>
#include <wkim/conversation.h>
#ifdef __cplusplus
extern "C" {
#endif
#define WKIM_DIRECTORY_PAGE_MAX 1000
WKIM_API int wkim_channels(wkim_node *n, wkim_slice cursor, uint32_t limit, wkim_queue *q,
                           uint64_t tag);
WKIM_API int wkim_users(wkim_node *n, wkim_slice cursor, uint32_t limit, wkim_queue *q,
                        uint64_t tag);
WKIM_API int wkim_channel_list_has(wkim_node *n, int list, wkim_slice channel_id,
                                   uint8_t channel_type, wkim_slice uid, wkim_queue *q,
                                   uint64_t tag);
#ifdef __cplusplus
}
#endif
#endif
