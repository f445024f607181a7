/* Push notifications.  The node keeps the registrations of devices and decides who is notified; the
 * receiver of the event msg.push talks to the providers.  Call rules: node.h. */
#ifndef WKIM_PUSH_H
#define WKIM_PUSH_H

#include <wkim/node.h>

#ifdef __cplusplus
extern "C" {
#endif

#define WKIM_PUSH_DEVICES_MAX 10 /* of a user; one more drops the oldest */
#define WKIM_PUSH_BYTES_MAX 4096 /* of a registration's texts together, without the uid */

/* All texts but the uid are UTF-8.  Exactly one of token, fid and endpoint is set. */
typedef struct wkim_push_device {
    size_t size;
    wkim_slice uid;
    wkim_slice device_id;
    wkim_slice provider; /* "apns", "fcm", "web", or a name of your own */
    wkim_slice token;
    wkim_slice fid;      /* "fcm": a Firebase installation id */
    wkim_slice endpoint; /* "web": an https URL, and the subscription's two keys */
    wkim_slice p256dh;
    wkim_slice auth;
    uint64_t registered_ms; /* Unix time; set by the node */
    uint8_t device_flag;    /* it is not notified while uid has a connection with this flag */
    uint8_t sandbox;        /* "apns": 1 for the token of a development build */
    uint8_t reserved[6];
} wkim_push_device;

/* Adds a registration, or replaces that of the same device_id or token.  Another user who had the
 * token loses it shortly afterwards.  Signing a device flag out removes its registrations. */
WKIM_API int wkim_push_register(wkim_node *n, const wkim_push_device *d, wkim_queue *q,
                                uint64_t tag);
/* Removes a registration, if it exists.  Unless registered_ms is 0, a later one stays. */
WKIM_API int wkim_push_unregister(wkim_node *n, wkim_slice uid, wkim_slice device_id,
                                  uint64_t registered_ms, wkim_queue *q, uint64_t tag);
/* Lists the registrations of uid, oldest first. */
WKIM_API int wkim_push_devices(wkim_node *n, wkim_slice uid, wkim_queue *q, uint64_t tag);
/* Owned by the reply; NULL after the last. */
WKIM_API const wkim_push_device *wkim_reply_push_device(const wkim_reply *r, size_t i);

/* The requests of msg.push (hook.h, target WKIM_HOOK_PUSH) go into q, which may be the queue of
 * wkim_node_hooks.  Call it before wkim_node_start, with push.inProcess set. */
WKIM_API int wkim_node_push(wkim_node *n, wkim_queue *q);

#ifdef __cplusplus
}
#endif
#endif
