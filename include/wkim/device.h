/* Single devices of a user: their tokens, their list and their sign-out.  Call rules: node.h.
 *
 * A device is a uid, a device flag and a device id.  A connection belongs to the device that its
 * JWT names in the claim device_id.  Without that claim, it belongs to the device id of its
 * CONNECT, up to the first tab.  Below feature level 10, what has to store or list a device is
 * refused with WKIM_EUNSUPPORTED. */
#ifndef WKIM_DEVICE_H
#define WKIM_DEVICE_H

#include <wkim/user.h>

#ifdef __cplusplus
extern "C" {
#endif

#define WKIM_DEVICE_ID_BYTES_MAX 128 /* of UTF-8 without control characters */
/* One more device drops the token of the one that signed in longest ago. */
#define WKIM_DEVICES_OF_FLAG_MAX 64
#define WKIM_DEVICES_MAX 192
#define WKIM_SIGN_OUT_REASON_BYTES_MAX 512

typedef struct wkim_device_token {
    size_t size;
    wkim_slice uid;
    wkim_slice device_id; /* If it is empty, all devices with the flag share the token. */
    wkim_slice token;
    uint32_t expire_s; /* 0 means never. */
    uint8_t device_flag;
    uint8_t device_level; /* 1 ends the connections of the flag's other devices. */
    uint8_t reserved[2];
} wkim_device_token;

/* Registers a token, which lifts a sign-out of that device.  The tokens of other devices stay.
 * The errors are those of wkim_user_token_set. */
WKIM_API int wkim_device_token_set(wkim_node *n, const wkim_device_token *t, wkim_queue *q,
                                   uint64_t tag);
/* As wkim_token_check, for a client that may name its device.  The level and expire_s do not count.
 * wkim_reply_device gives the device, whose id is empty if neither the token nor `t` names one. */
WKIM_API int wkim_device_token_check(wkim_node *n, const wkim_device_token *t, wkim_queue *q,
                                     uint64_t tag);

/* Lists the devices that have a token of their own or a connection, the latest sign-in first.
 * wkim_reply_device gives each. */
WKIM_API int wkim_device_list(wkim_node *n, wkim_slice uid, wkim_queue *q, uint64_t tag);

/* It names a device, a connection, or with neither all devices that have the flag. */
typedef struct wkim_sign_out {
    size_t size;
    wkim_slice uid;
    wkim_slice device_id; /* The device loses its token, its JWTs and its push registrations. */
    uint64_t session_id;  /* from wkim_user_online; only that connection ends */
    uint64_t node_id;     /* of that connection; 0 means any */
    wkim_slice reason;    /* the text of the DISCONNECT */
    int32_t device_flag;  /* -1 means any. */
    uint8_t reason_code;  /* of the DISCONNECT; 0 means WKIM_REASON_KICK */
    /* With 0, a shared token never admits the device again.  With 1, a later one does. */
    uint8_t until_next_token;
    uint8_t reserved[2];
} wkim_sign_out;

/* Answers when the connections have ended, or can send no more.  It is no error if there are none.
 * WKIM_ECONFLICT: two nodes have that session of the user, so give node_id. */
WKIM_API int wkim_device_sign_out(wkim_node *n, const wkim_sign_out *s, wkim_queue *q,
                                  uint64_t tag);

#ifdef __cplusplus
}
#endif
#endif
