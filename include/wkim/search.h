/* Searching the whole cluster for users, devices, channels, conversations and messages, for
 * administration tools.  Call rules: node.h.
 *
 * A search scans the slots in short steps on reader threads.  Results are sorted by rank, the
 * highest (newest) first.  The rank of a message is its message_id, or its message_seq when the
 * query names a channel.  Any other rank is the creation time in Unix nanoseconds, where the
 * digits below a millisecond only break ties.
 *
 * One call scans about scan_limit rows at most.  More data is searched in parts of that size, each
 * sorted by itself, so a page can be short or empty although `more` is set. */
#ifndef WKIM_SEARCH_H
#define WKIM_SEARCH_H

#include <wkim/channel.h>

#ifdef __cplusplus
extern "C" {
#endif

#define WKIM_SEARCH_PAGE_MAX 1000
#define WKIM_SEARCH_SCAN_DEFAULT 5000000

/* What to search for, and the members of each result besides `rank` and `slot`. */
enum wkim_search_kind {
    /* Users who were given a token: uid, device_count, banned, created_ms, updated_ms */
    WKIM_SEARCH_USERS = 1,
    /* uid, device_flag, device_level, has_token, created_ms, updated_ms */
    WKIM_SEARCH_DEVICES = 2,
    /* channel_id, channel_type, ban, disband, send_ban, large, allow_stranger, subscriber_count,
     * allowlist_count, denylist_count, last_seq, last_message_ms, created_ms, updated_ms */
    WKIM_SEARCH_CHANNELS = 3,
    /* Including hidden ones: uid, channel_id, channel_type, created_ms, updated_ms */
    WKIM_SEARCH_CONVERSATIONS = 4,
    /* message_id (a string), message_seq, client_msg_no, from_uid, channel_id, channel_type, topic,
     * timestamp_ms, expire, payload_bytes, is_stream; after an edit or recall also version,
     * updated_ms and revoker */
    WKIM_SEARCH_MESSAGES = 5
};

enum wkim_search_option {
    WKIM_SEARCH_OLDEST_FIRST = 1,
    WKIM_SEARCH_SECRETS = 2,    /* adds `token` to devices and `payload` (base64) to messages */
    WKIM_SEARCH_ONE_DEVICE = 4, /* filter by device_flag */
    WKIM_SEARCH_IMPLICIT = 8    /* also channels that nobody created, such as those of two users */
};

/* A filter that is zero or empty, or does not apply to the kind, is ignored. */
typedef struct wkim_search_query {
    size_t size;
    uint32_t kind;         /* enum wkim_search_kind */
    uint32_t options;      /* enum wkim_search_option */
    uint32_t limit;        /* 0: 100.  A page also ends at 4 MiB */
    uint32_t scan_limit;   /* 0: WKIM_SEARCH_SCAN_DEFAULT */
    wkim_slice cursor;     /* of the previous page of the same query; valid on every node */
    uint64_t after_rank;   /* only results that sort after this rank */
    wkim_slice slots;      /* one byte per slot: slots with a 0 are skipped */
    wkim_slice uid;        /* the user, or the sender of a message */
    wkim_slice channel_id; /* as stored (a pair in either order), with channel_type */
    wkim_slice text;       /* a substring of the uid, channel id, name or payload */
    wkim_slice client_msg_no;
    int64_t message_id;
    uint64_t since_ms, until_ms; /* messages stored in this period, inclusive */
    /* Channels by list size: min <= size < below. */
    uint64_t subscribers_min, subscribers_below;
    uint64_t allowlist_min, allowlist_below;
    uint64_t denylist_min, denylist_below;
    uint16_t flags_set, flags_clear; /* channels with and without these WKIM_CHANNEL_FLAG_* */
    uint8_t channel_type; /* 1 with WKIM_SEARCH_IMPLICIT: channel_id may be a message's recipient */
    uint8_t device_flag;
    uint8_t reserved[2];
} wkim_search_query;

/* JSON objects separated by commas (wkim_reply_json), and a page.  WKIM_EINVAL: an unknown kind
 * or a bad cursor.  WKIM_ETOOBIG: the limit is too high, or a filter has more than 4096 bytes. */
WKIM_API int wkim_search(wkim_node *n, const wkim_search_query *query, wkim_queue *q, uint64_t tag);

#ifdef __cplusplus
}
#endif
#endif
