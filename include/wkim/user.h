/* Users, devices, presence, system accounts.  Call rules: node.h. */
#ifndef WKIM_USER_H
#define WKIM_USER_H

#include <wkim/node.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Token and level of (uid, device_flag).  Level 1 kicks the live connections of that
 * flag.  reason 19/24 with code WKIM_EDENIED when the user is banned / disbanded. */
WKIM_API int wkim_user_token_set(wkim_node *n, wkim_slice uid, wkim_slice token,
                                 uint8_t device_flag, uint8_t device_level, wkim_queue *q,
                                 uint64_t tag);
/* The same, but logins with the token are refused after expire_s seconds (0: never). */
WKIM_API int wkim_user_token_set_expiring(wkim_node *n, wkim_slice uid, wkim_slice token,
                                          uint8_t device_flag, uint8_t device_level,
                                          uint32_t expire_s, wkim_queue *q, uint64_t tag);
/* device_flag -1: every device, custom flags and those without a token included.
 * A single flag without a stored token is left alone: WKIM_OK.  With clientJwt.keys it is signed
 * out as well, and the JWTs issued until now are revoked: for every flag, unless they have the
 * claim device_flag. */
WKIM_API int wkim_user_device_quit(wkim_node *n, wkim_slice uid, int device_flag, wkim_queue *q,
                                   uint64_t tag);
/* As wkim_user_device_quit, and also ends the connections that have no stored token, on all nodes;
 * with -1 those of any flag.  They get DISCONNECT 12, may send no more, and close within 2 s.
 * A login that still waits in admission (wkim_node_admit) is not reached. */
WKIM_API int wkim_user_kick(wkim_node *n, wkim_slice uid, int device_flag, wkim_queue *q,
                            uint64_t tag);

/* Erases a user with their messages and memberships, for good (docs/reference/manager-api.md).
 * Answers once the task is stored; the cluster then carries it out, also across restarts.  A repeat
 * leaves a running task alone.  The node's audit log records the call. */
WKIM_API int wkim_user_erase(wkim_node *n, wkim_slice uid, wkim_queue *q, uint64_t tag);
typedef struct wkim_erasure {
    size_t size;
    uint64_t started_ms, finished_ms; /* Unix times; finished_ms 0: it is running */
    uint64_t messages, memberships;   /* deleted so far */
    uint32_t slots_done, slots_total;
} wkim_erasure;
WKIM_API const wkim_erasure *wkim_reply_erasure(const wkim_reply *r);
/* The progress of the user's latest erasure: wkim_erasure, or WKIM_ENOTFOUND. */
WKIM_API int wkim_user_erasure(wkim_node *n, wkim_slice uid, wkim_queue *q, uint64_t tag);

typedef struct wkim_device {
    size_t size;
    wkim_slice uid;
    uint8_t device_flag; /* enum wkim_device_flag */
    uint8_t reserved[7];
    wkim_slice device_id;
    /* These two are of a connection in wkim_user_online.  The session is its conn_id. */
    uint64_t session_id, node_id;
    /* The others are of wkim_device_list (device.h). */
    uint64_t signed_in_ms; /* Unix time, or 0.  While it is offline, it may lag by a day. */
    uint32_t connections;
    uint32_t own_token; /* 1: a registered token or a JWT names it, so it is listed while offline */
} wkim_device;
WKIM_API const wkim_device *wkim_reply_device(const wkim_reply *r, size_t i);
/* Devices (app, web, pc) that were ever given a token, also those that quit.  None: nobody was ever
 * let in by this name. */
WKIM_API int wkim_user_devices(wkim_node *n, wkim_slice uid, wkim_queue *q, uint64_t tag);
/* A device per live connection, in the order of uids.  A cluster below feature level 10 gives no
 * device_id and no node_id. */
WKIM_API int wkim_user_online(wkim_node *n, const wkim_slice *uids, size_t n_uids, wkim_queue *q,
                              uint64_t tag);
WKIM_API int wkim_user_system_change(wkim_node *n, int add, const wkim_slice *uids, size_t n_uids,
                                     wkim_queue *q, uint64_t tag);
/* Names: the uids. */
WKIM_API int wkim_user_system_list(wkim_node *n, wkim_queue *q, uint64_t tag);

/* Which plugins speak for a uid.  A plugin need not exist or run. */
enum wkim_plugin_op {
    WKIM_PLUGIN_OP_BIND = 1,
    WKIM_PLUGIN_OP_UNBIND = 2,
    WKIM_PLUGIN_OP_SET = 3 /* this plugin only; plugin_no empty: none */
};
WKIM_API int wkim_user_plugin_bind(wkim_node *n, wkim_slice uid, wkim_slice plugin_no, int op,
                                   wkim_queue *q, uint64_t tag);

typedef struct wkim_plugin {
    size_t size;
    wkim_slice uid, plugin_no;
    uint64_t bound_ms; /* Unix time */
} wkim_plugin;
WKIM_API const wkim_plugin *wkim_reply_plugin(const wkim_reply *r, size_t i);
/* Plugins.  An empty uid or plugin_no stands for all; at most 1000 bindings per slot. */
WKIM_API int wkim_user_plugins(wkim_node *n, wkim_slice uid, wkim_slice plugin_no, wkim_queue *q,
                               uint64_t tag);

#ifdef __cplusplus
}
#endif
#endif
