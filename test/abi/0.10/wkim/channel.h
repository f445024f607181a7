#ifndef WKIM_CHANNEL_H
#define WKIM_CHANNEL_H
#include <wkim/node.h>
#ifdef __cplusplus
extern "C" {
#endif
enum wkim_channel_flag {
    WKIM_CHANNEL_FLAG_BAN = 1,
    WKIM_CHANNEL_FLAG_DISBAND = 2,
    WKIM_CHANNEL_FLAG_SEND_BAN = 4,
    WKIM_CHANNEL_FLAG_LARGE = 8,
    WKIM_CHANNEL_FLAG_ALLOW_STRANGER = 16,
    WKIM_CHANNEL_FLAG_HISTORY_ALL = 256,
    WKIM_CHANNEL_FLAG_HISTORY_JOINED = 512,
    WKIM_CHANNEL_FLAG_HISTORY_DEFAULT = 1024,
    WKIM_CHANNEL_FLAG_UNDELETE = 2048
};
WKIM_API int wkim_channel_set(wkim_node *n, wkim_slice channel_id, uint8_t channel_type,
                              uint32_t flags, wkim_queue *q, uint64_t tag);
typedef struct wkim_channel_info {
    size_t size;
    uint64_t subscribers;
    uint32_t flags;
    uint32_t reserved;
} wkim_channel_info;
WKIM_API const wkim_channel_info *wkim_reply_channel_info(const wkim_reply *r);
WKIM_API int wkim_channel_get(wkim_node *n, wkim_slice channel_id, uint8_t channel_type,
                              wkim_queue *q, uint64_t tag);
WKIM_API int wkim_channel_delete(wkim_node *n, wkim_slice channel_id, uint8_t channel_type,
                                 int purge, wkim_queue *q, uint64_t tag);
enum wkim_list { WKIM_LIST_SUBSCRIBER = 1, WKIM_LIST_ALLOW = 2, WKIM_LIST_DENY = 3 };
enum wkim_list_op {
    WKIM_LIST_OP_ADD = 1,
    WKIM_LIST_OP_REMOVE = 2,
    WKIM_LIST_OP_SET = 3,
    WKIM_LIST_OP_CLEAR = 4
};
WKIM_API int wkim_channel_list_change(wkim_node *n, int list, int op, wkim_slice channel_id,
                                      uint8_t channel_type, const wkim_slice *uids, size_t n_uids,
                                      wkim_queue *q, uint64_t tag);
typedef struct wkim_member {
    size_t size;
    wkim_slice uid;
    uint64_t row;
    uint64_t created_ms, updated_ms;
} wkim_member;
WKIM_API const wkim_member *wkim_reply_member(const wkim_reply *r, size_t i);
WKIM_API int wkim_channel_list_get(wkim_node *n, int list, wkim_slice channel_id,
                                   uint8_t channel_type, wkim_slice after, uint32_t limit,
                                   wkim_queue *q, uint64_t tag);
WKIM_API int wkim_channel_tags(wkim_node *n, wkim_slice key, wkim_slice channel_id,
                               uint8_t channel_type, int drop, wkim_queue *q, uint64_t tag);
#ifdef __cplusplus
}
#endif
#endif
