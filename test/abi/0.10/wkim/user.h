#ifndef WKIM_USER_H
#define WKIM_USER_H
#include <wkim/node.h>
#ifdef __cplusplus
extern "C" {
#endif
WKIM_API int wkim_user_token_set(wkim_node *n, wkim_slice uid, wkim_slice token,
                                 uint8_t device_flag, uint8_t device_level, wkim_queue *q,
                                 uint64_t tag);
WKIM_API int wkim_user_token_set_expiring(wkim_node *n, wkim_slice uid, wkim_slice token,
                                          uint8_t device_flag, uint8_t device_level,
                                          uint32_t expire_s, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_user_device_quit(wkim_node *n, wkim_slice uid, int device_flag, wkim_queue *q,
                                   uint64_t tag);
WKIM_API int wkim_user_kick(wkim_node *n, wkim_slice uid, int device_flag, wkim_queue *q,
                            uint64_t tag);
WKIM_API int wkim_user_erase(wkim_node *n, wkim_slice uid, wkim_queue *q, uint64_t tag);
typedef struct wkim_erasure {
    size_t size;
    uint64_t started_ms, finished_ms;
    uint64_t messages, memberships;
    uint32_t slots_done, slots_total;
} wkim_erasure;
WKIM_API const wkim_erasure *wkim_reply_erasure(const wkim_reply *r);
WKIM_API int wkim_user_erasure(wkim_node *n, wkim_slice uid, wkim_queue *q, uint64_t tag);
typedef struct wkim_device {
    size_t size;
    wkim_slice uid;
    uint8_t device_flag;
    uint8_t reserved[7];
} wkim_device;
WKIM_API const wkim_device *wkim_reply_device(const wkim_reply *r, size_t i);
WKIM_API int wkim_user_devices(wkim_node *n, wkim_slice uid, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_user_online(wkim_node *n, const wkim_slice *uids, size_t n_uids, wkim_queue *q,
                              uint64_t tag);
WKIM_API int wkim_user_system_change(wkim_node *n, int add, const wkim_slice *uids, size_t n_uids,
                                     wkim_queue *q, uint64_t tag);
WKIM_API int wkim_user_system_list(wkim_node *n, wkim_queue *q, uint64_t tag);
enum wkim_plugin_op {
    WKIM_PLUGIN_OP_BIND = 1,
    WKIM_PLUGIN_OP_UNBIND = 2,
    WKIM_PLUGIN_OP_SET = 3
};
WKIM_API int wkim_user_plugin_bind(wkim_node *n, wkim_slice uid, wkim_slice plugin_no, int op,
                                   wkim_queue *q, uint64_t tag);
typedef struct wkim_plugin {
    size_t size;
    wkim_slice uid, plugin_no;
    uint64_t bound_ms;
} wkim_plugin;
WKIM_API const wkim_plugin *wkim_reply_plugin(const wkim_reply *r, size_t i);
WKIM_API int wkim_user_plugins(wkim_node *n, wkim_slice uid, wkim_slice plugin_no, wkim_queue *q,
                               uint64_t tag);
#ifdef __cplusplus
}
#endif
#endif
