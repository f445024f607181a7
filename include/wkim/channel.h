/* Channels and their three uid lists.  Call rules: node.h.  Ids as stored (a pair in either order),
 * except where a person channel's list is meant: there channel_id is the uid that owns the list.
 * Commands have no flags and lists of their own: changes of them are WKIM_EINVAL. */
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
    WKIM_CHANNEL_FLAG_ALLOW_STRANGER = 16, /* of an info channel: anybody may read it */
    /* What members see in the history and in search (access.h).  Give at most one of these three;
     * without any, the channel keeps its setting. */
    WKIM_CHANNEL_FLAG_HISTORY_ALL = 256,
    WKIM_CHANNEL_FLAG_HISTORY_JOINED = 512,  /* only messages since they joined */
    WKIM_CHANNEL_FLAG_HISTORY_DEFAULT = 1024, /* follow channel.history again; never returned */
    WKIM_CHANNEL_FLAG_UNDELETE = 2048,        /* see wkim_channel_set; never returned */
    WKIM_CHANNEL_FLAG_AGENT_GROUP = 4096      /* its members have attributes; only returned */
};
/* Creates a channel, or overwrites all its flags.  A deleted channel, which is one with the flag
 * DISBAND, is purged first, so the new one starts empty.  With the flag UNDELETE, it comes back
 * with its members and messages instead.  A person channel is never purged. */
WKIM_API int wkim_channel_set(wkim_node *n, wkim_slice channel_id, uint8_t channel_type,
                              uint32_t flags, wkim_queue *q, uint64_t tag);

typedef struct wkim_channel_info {
    size_t size;
    uint64_t subscribers;
    uint32_t flags; /* WKIM_CHANNEL_FLAG_* */
    uint32_t reserved;
} wkim_channel_info;
WKIM_API const wkim_channel_info *wkim_reply_channel_info(const wkim_reply *r);
/* wkim_channel_info; WKIM_ENOTFOUND when it does not exist. */
WKIM_API int wkim_channel_get(wkim_node *n, wkim_slice channel_id, uint8_t channel_type,
                              wkim_queue *q, uint64_t tag);
/* Disband (sends are refused with 24, data stays); purge 1 also deletes members, lists,
 * conversations and messages, the sequence counter stays. */
WKIM_API int wkim_channel_delete(wkim_node *n, wkim_slice channel_id, uint8_t channel_type,
                                 int purge, wkim_queue *q, uint64_t tag);

enum wkim_list { WKIM_LIST_SUBSCRIBER = 1, WKIM_LIST_ALLOW = 2, WKIM_LIST_DENY = 3 };
enum wkim_list_op {
    WKIM_LIST_OP_ADD = 1,
    WKIM_LIST_OP_REMOVE = 2,
    WKIM_LIST_OP_SET = 3, /* empty first, then add */
    WKIM_LIST_OP_CLEAR = 4
};
/* Durable when answered, conversations of the uids included.  Blank uids are
 * WKIM_EINVAL. */
WKIM_API int wkim_channel_list_change(wkim_node *n, int list, int op, wkim_slice channel_id,
                                      uint8_t channel_type, const wkim_slice *uids, size_t n_uids,
                                      wkim_queue *q, uint64_t tag);

typedef struct wkim_member {
    size_t size;
    wkim_slice uid;
    uint64_t row; /* number of the row, as version 2 shows it */
    uint64_t created_ms, updated_ms;
} wkim_member;
WKIM_API const wkim_member *wkim_reply_member(const wkim_reply *r, size_t i);
/* Members ascending by uid, from behind `after` (the cursor of the page before), at most limit (0:
 * as many as fit into an answer), and a page. */
WKIM_API int wkim_channel_list_get(wkim_node *n, int list, wkim_slice channel_id,
                                   uint8_t channel_type, wkim_slice after, uint32_t limit,
                                   wkim_queue *q, uint64_t tag);
/* Receiver lists in memory of channels that were sent to, as JSON rows ("," between) of {key,
 * channel_id, channel_type, uid_count, uids, slot_ids, made_ms, used_ms, uses, version}, at most
 * 10000 uids each.  By key (may be empty) and stored channel id (empty: every channel).  drop 1:
 * they leave memory instead, the answer is empty. */
WKIM_API int wkim_channel_tags(wkim_node *n, wkim_slice key, wkim_slice channel_id,
                               uint8_t channel_type, int drop, wkim_queue *q, uint64_t tag);

#ifdef __cplusplus
}
#endif
#endif
