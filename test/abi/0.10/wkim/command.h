#ifndef WKIM_COMMAND_H
#define WKIM_COMMAND_H
#include <wkim/node.h>
#ifdef __cplusplus
extern "C" {
#endif
WKIM_API int wkim_command_sync(wkim_node *n, wkim_slice uid, uint32_t limit, wkim_queue *q,
                               uint64_t tag);
WKIM_API int wkim_command_ack(wkim_node *n, wkim_slice uid, uint64_t last_message_seq,
                              wkim_queue *q, uint64_t tag);
WKIM_API int wkim_command_bind(wkim_node *n, wkim_slice uid, wkim_slice channel_id,
                               uint8_t channel_type, int bind, wkim_queue *q, uint64_t tag);
#ifdef __cplusplus
}
#endif
#endif
