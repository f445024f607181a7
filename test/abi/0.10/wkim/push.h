#ifndef WKIM_PUSH_H
#define WKIM_PUSH_H
#include <wkim/node.h>
#ifdef __cplusplus
extern "C" {
#endif
#define WKIM_PUSH_DEVICES_MAX 10
#define WKIM_PUSH_BYTES_MAX 4096
typedef struct wkim_push_device {
    size_t size;
    wkim_slice uid;
    wkim_slice device_id;
    wkim_slice provider;
    wkim_slice token;
    wkim_slice fid;
    wkim_slice endpoint;
    wkim_slice p256dh;
    wkim_slice auth;
    uint64_t registered_ms;
    uint8_t device_flag;
    uint8_t sandbox;
    uint8_t reserved[6];
} wkim_push_device;
WKIM_API int wkim_push_register(wkim_node *n, const wkim_push_device *d, wkim_queue *q,
                                uint64_t tag);
WKIM_API int wkim_push_unregister(wkim_node *n, wkim_slice uid, wkim_slice device_id,
                                  uint64_t registered_ms, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_push_devices(wkim_node *n, wkim_slice uid, wkim_queue *q, uint64_t tag);
WKIM_API const wkim_push_device *wkim_reply_push_device(const wkim_reply *r, size_t i);
WKIM_API int wkim_node_push(wkim_node *n, wkim_queue *q);
#ifdef __cplusplus
}
#endif
#endif
