/* Plain data that crosses the ABI, and the export macro.  C99 and C++11 clean.
 *
 * Structs grow at their end, and programs that were built with a shorter one go on running.  For
 * that each begins with `size`, and whoever owns the memory sets it: you in what you give or let
 * fill, the library in what it hands out.
 *   - What a program gives: a shorter struct is filled up with zeros.  Zero is the default of every
 *     member.  Of a longer one the unknown rest must be zero, else the call is WKIM_EUNSUPPORTED.
 *   - What a program lets fill (WKIM_INIT first): as many bytes as it has room for.
 *   - What the library hands out, as a pointer to const: WKIM_HAS asks for members of later
 *     versions.  Neighbours in a list lie `size` bytes apart.
 * Five small structs are values without a size and never change: wkim_slice, wkim_error, wkim_mem,
 * wkim_channel_pos, wkim_channel_id. */
#ifndef WKIM_TYPES_H
#define WKIM_TYPES_H

#include <stddef.h>
#include <stdint.h>

#include <wkim/version.h>

/* An empty struct of this type: wkim_send send = WKIM_INIT(wkim_send); */
#ifdef __cplusplus
#define WKIM_INIT(type) ([] { type v = type(); v.size = sizeof(type); return v; }())
#else
#define WKIM_INIT(type) ((type){ .size = sizeof(type) })
#endif
/* Whether the library that handed out *p knows this member. */
#define WKIM_HAS(p, member) \
    ((size_t)((const char *)(&(p)->member + 1) - (const char *)(p)) <= (p)->size)

/* A pointer as the tag of a call; wkim_reply_user gives it back. */
#define WKIM_TAG(pointer) ((uint64_t)(uintptr_t)(pointer))

#ifdef __cplusplus
extern "C" {
#endif

#if defined(__GNUC__)
#define WKIM_API __attribute__((visibility("default")))
#else
#define WKIM_API
#endif

/* Signed byte count or negative error code. */
typedef int64_t wkim_ssize;

/* Borrowed bytes.  `p` may be NULL when `n` is 0.  Never NUL-terminated by promise. */
typedef struct wkim_slice {
    const uint8_t *p;
    size_t n;
} wkim_slice;

/* The bytes of a string, without its NUL. */
WKIM_API wkim_slice wkim_str(const char *s);

/* Channel types of the protocol (any other value behaves as a group). */
enum wkim_channel_type {
    WKIM_CHANNEL_PERSON = 1,
    WKIM_CHANNEL_GROUP = 2,
    WKIM_CHANNEL_CUSTOMER_SERVICE = 3,
    WKIM_CHANNEL_COMMUNITY = 4,
    WKIM_CHANNEL_COMMUNITY_TOPIC = 5,
    WKIM_CHANNEL_INFO = 6,
    WKIM_CHANNEL_DATA = 7,
    WKIM_CHANNEL_TEMP = 8,
    WKIM_CHANNEL_LIVE = 9,
    WKIM_CHANNEL_VISITORS = 10,
    WKIM_CHANNEL_AGENT = 11,
    WKIM_CHANNEL_AGENT_GROUP = 12,
    WKIM_CHANNEL_THREAD = 13 /* docs/features/threads.md#thread-channels */
};

/* Device flags of the protocol; other values are accepted and kept. */
enum wkim_device_flag {
    WKIM_DEVICE_APP = 0,
    WKIM_DEVICE_WEB = 1,
    WKIM_DEVICE_PC = 2,
    WKIM_DEVICE_SYSTEM = 99
};

enum wkim_device_level { WKIM_DEVICE_SLAVE = 0, WKIM_DEVICE_MASTER = 1 };

/* Frame header flags (low nibble of byte 0 on the wire). */
enum wkim_flag {
    WKIM_FLAG_NO_PERSIST = 1,
    WKIM_FLAG_RED_DOT = 2,
    WKIM_FLAG_SYNC_ONCE = 4,
    WKIM_FLAG_DUP = 8,
    /* Only in wkim_send: the send does not mark the chat as read for its sender.  It is no part of
     * a frame. */
    WKIM_FLAG_KEEP_UNREAD = 16,
    /* Only in wkim_send: the message is neither unread nor pushed.  Without it, a stored message
     * from a user gets WKIM_FLAG_RED_DOT, unless it is a command. */
    WKIM_FLAG_QUIET = 32
};

/* As the `enforce` of a call: it has the back-end's rights, although it names a user (access.h). */
#define WKIM_ENFORCE_OFF 111

/* Bits of the setting byte the server looks at; all others pass through. */
enum wkim_setting { WKIM_SETTING_TOPIC = 0x08, WKIM_SETTING_STREAM = 0x02 };

/* Reason codes told to clients (SENDACK, CONNACK, DISCONNECT).  Not API errors: see error.h. */
enum wkim_reason {
    WKIM_REASON_UNKNOWN = 0,
    WKIM_REASON_SUCCESS = 1,
    WKIM_REASON_AUTH_FAIL = 2,
    WKIM_REASON_NOT_SUBSCRIBER = 3,
    WKIM_REASON_IN_DENYLIST = 4,
    WKIM_REASON_CHANNEL_NOT_EXIST = 5,
    WKIM_REASON_USER_NOT_ON_NODE = 6,
    WKIM_REASON_SENDER_OFFLINE = 7,
    WKIM_REASON_MSG_KEY = 8,
    WKIM_REASON_PAYLOAD_DECODE = 9,
    WKIM_REASON_FORWARD_FAIL = 10,
    WKIM_REASON_NOT_ALLOW_SEND = 11,
    WKIM_REASON_KICK = 12,
    WKIM_REASON_NOT_IN_ALLOWLIST = 13,
    WKIM_REASON_TOKEN_QUERY = 14,
    WKIM_REASON_SYSTEM_ERROR = 15,
    WKIM_REASON_CHANNEL_ID = 16,
    WKIM_REASON_NODE_MATCH = 17,
    WKIM_REASON_NODE_NOT_MATCH = 18,
    WKIM_REASON_BAN = 19,
    WKIM_REASON_HEADER = 20,
    WKIM_REASON_CLIENT_KEY_EMPTY = 21,
    WKIM_REASON_RATE_LIMIT = 22,
    WKIM_REASON_CHANNEL_TYPE = 23,
    WKIM_REASON_DISBAND = 24,
    WKIM_REASON_SEND_BAN = 25,
    WKIM_REASON_AGENT_LOOP = 31
};

#ifdef __cplusplus
}
#endif
#endif
