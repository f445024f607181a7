/* Conversations of a user: positions, unread, recent messages.  Rules: node.h. */
#ifndef WKIM_CONVERSATION_H
#define WKIM_CONVERSATION_H

#include <wkim/message.h>

#ifdef __cplusplus
extern "C" {
#endif

enum wkim_conversation_state {
    WKIM_CONVERSATION_LIVE = 1,
    WKIM_CONVERSATION_DELETED = 2,   /* gone, or hidden up to deleted_to_seq */
    WKIM_CONVERSATION_UNRESOLVED = 3 /* its channel could not be read now: retry */
};
typedef struct wkim_conversation {
    size_t size;
    wkim_slice channel_id; /* person channels: the peer's uid */
    wkim_slice stored_id;  /* as stored */
    uint8_t channel_type;
    uint8_t state;         /* enum wkim_conversation_state; wkim_conversation_list only */
    uint8_t reserved[6];
    int64_t unread;
    uint64_t timestamp_ms; /* of the newest message, 0 without one */
    uint64_t last_msg_seq;
    wkim_slice last_client_msg_no;
    uint64_t readed_to_msg_seq;
    uint64_t version;      /* grows with every change; in ns */
    uint64_t updated_ms;
    uint64_t n_recents;    /* newest first: wkim_reply_recent; fewer or none where too heavy */
    uint64_t deleted_to_seq;
    uint64_t active_ms;    /* of the newest message, else of the last change */
} wkim_conversation;
WKIM_API const wkim_conversation *wkim_reply_conversation(const wkim_reply *r, size_t i);
/* The i-th recent message of a conversation. */
WKIM_API const wkim_message *wkim_reply_recent(const wkim_reply *r, size_t conversation, size_t i);

typedef struct wkim_mention {
    size_t size;
    uint64_t message_seq; /* the first unread message that mentions the user or all; 0: none */
} wkim_mention;
/* Of wkim_reply_conversation(r, i); owned by the reply. */
WKIM_API const wkim_mention *wkim_reply_conversation_mention(const wkim_reply *r, size_t i);

typedef struct wkim_channel_pos {
    wkim_slice channel_id; /* person: the peer's uid */
    uint64_t message_seq;  /* newest the client has */
    uint8_t channel_type;
    uint8_t reserved[7];
} wkim_channel_pos;

typedef struct wkim_conversation_query {
    size_t size;
    wkim_slice uid;
    int64_t version;    /* only what changed since; 0: all */
    const wkim_channel_pos *last_msg_seqs;
    size_t n_last_msg_seqs;
    const uint8_t *exclude_types;
    size_t n_exclude_types;
    uint32_t recents;   /* messages with each conversation; 0: 1 */
    int32_t only_unread;
    int32_t page;       /* 0: no paging */
    int32_t page_size;
    uint64_t enforce; /* access.h; by default, only what uid may read */
    const wkim_channel_pos *channels; /* if any: as wkim_conversation_sync_channels of these */
    size_t n_channels;
} wkim_conversation_query;
/* Conversations, newest message first. */
WKIM_API int wkim_conversation_sync(wkim_node *n, const wkim_conversation_query *c, wkim_queue *q,
                                    uint64_t tag);
/* One conversation per channel asked, in request order, stubs for unknown ones.  recents: as
 * above. */
WKIM_API int wkim_conversation_sync_channels(wkim_node *n, wkim_slice uid,
                                             const wkim_channel_pos *channels, size_t n_channels,
                                             uint32_t recents, wkim_queue *q, uint64_t tag);

typedef struct wkim_unread {
    size_t size;
    uint64_t messages;
    uint64_t conversations; /* that have unread messages */
} wkim_unread;
WKIM_API const wkim_unread *wkim_reply_unread(const wkim_reply *r);
/* wkim_unread: the sum over the conversations that wkim_conversation_sync shows. */
WKIM_API int wkim_conversation_unread(wkim_node *n, wkim_slice uid, wkim_queue *q, uint64_t tag);

typedef struct wkim_channel_name {
    size_t size;
    wkim_slice stored_id;
    uint8_t channel_type;
    uint8_t reserved[7];
    uint64_t deleted_to_seq; /* as in wkim_conversation */
} wkim_channel_name;
WKIM_API const wkim_channel_name *wkim_reply_channel(const wkim_reply *r, size_t i);
/* Channels that uid has a conversation of.  100,000 at most: groups first then, visitors last. */
WKIM_API int wkim_conversation_channels(wkim_node *n, wkim_slice uid, wkim_queue *q, uint64_t tag);
/* These two and wkim_conversation_activate need a uid who may read the channel (access.h). */
WKIM_API int wkim_conversation_clear_unread(wkim_node *n, wkim_slice uid, wkim_slice channel_id,
                                            uint8_t channel_type, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_conversation_set_unread(wkim_node *n, wkim_slice uid, wkim_slice channel_id,
                                          uint8_t channel_type, int64_t unread, wkim_queue *q,
                                          uint64_t tag);
WKIM_API int wkim_conversation_delete(wkim_node *n, wkim_slice uid, wkim_slice channel_id,
                                      uint8_t channel_type, wkim_queue *q, uint64_t tag);
/* Shown by wkim_conversation_list also without a message. */
WKIM_API int wkim_conversation_activate(wkim_node *n, wkim_slice uid, wkim_slice channel_id,
                                        uint8_t channel_type, wkim_queue *q, uint64_t tag);

#define WKIM_CONVERSATION_PAGE_MAX 1000 /* conversations of one page or retry */
typedef struct wkim_conversation_page {
    size_t size;
    wkim_slice uid;
    wkim_slice cursor;    /* of the page before, empty: the first page */
    uint64_t coverage_ms; /* of a finished list: only what changed since; 0: everything */
    uint32_t limit;       /* 0: 100, at most WKIM_CONVERSATION_PAGE_MAX */
    uint32_t reserved;
    uint64_t enforce; /* access.h; by default, only what uid may read */
    const wkim_channel_pos *channels; /* if any: as wkim_conversation_retry of these */
    size_t n_channels;
} wkim_conversation_page;

/* What a client that keeps the list knows after this page. */
typedef struct wkim_coverage {
    size_t size;
    uint64_t coverage_ms;      /* for the next list; 0: this was not the last page */
    uint64_t deleted_since_ms; /* deletions are known since */
    int32_t reset;             /* 1: the coverage given is older than that, begin anew */
    int32_t reserved;
} wkim_coverage;
WKIM_API const wkim_coverage *wkim_reply_coverage(const wkim_reply *r);
/* Conversations with their state and newest message, in an order that does not change between
 * pages; a page and wkim_coverage.  WKIM_EINVAL: no cursor of this uid. */
WKIM_API int wkim_conversation_list(wkim_node *n, const wkim_conversation_page *p, wkim_queue *q,
                                    uint64_t tag);
/* The same for these channels (message_seq is not looked at). */
WKIM_API int wkim_conversation_retry(wkim_node *n, wkim_slice uid, const wkim_channel_pos *channels,
                                     size_t n_channels, wkim_queue *q, uint64_t tag);

/* ---- settings, clearing and reading ---------------------------------------------------------- */

#define WKIM_MUTE_ALWAYS (-1)
#define WKIM_CONVERSATION_EXTRA_MAX 1024 /* bytes */

typedef struct wkim_conversation_settings {
    size_t size;
    int64_t mute_until; /* Unix time in seconds, 0 (off) or WKIM_MUTE_ALWAYS */
    wkim_slice extra;   /* the application's own data */
    int32_t pinned;
    int32_t reserved;
} wkim_conversation_settings;
/* The settings of wkim_reply_conversation(r, i); owned by the reply. */
WKIM_API const wkim_conversation_settings *wkim_reply_conversation_settings(const wkim_reply *r,
                                                                            size_t i);

enum wkim_conversation_field {
    WKIM_CONVERSATION_MUTE = 1,
    WKIM_CONVERSATION_PIN = 2,
    WKIM_CONVERSATION_EXTRA = 4
};
typedef struct wkim_conversation_change {
    size_t size;
    wkim_slice uid;
    wkim_slice channel_id; /* person: the peer's uid */
    uint64_t message_seq;  /* clear and read; beyond the last message it means the last */
    int64_t mute_until;
    wkim_slice extra;
    uint8_t pinned;
    uint8_t fields;        /* configure: which of the three above; enum wkim_conversation_field */
    uint8_t channel_type;
    uint8_t enforce;       /* access.h; by default, uid must be allowed to read the channel */
    uint8_t reserved[4];
    /* Not 0: the change may wait up to 400 ms, to share a write with others.  As always, it is
     * stored and visible when the reply comes. */
    int32_t can_wait;
    int32_t reserved2;
} wkim_conversation_change;
/* Changes the settings that `fields` names.  Muting affects only push and the unread total. */
WKIM_API int wkim_conversation_configure(wkim_node *n, const wkim_conversation_change *c,
                                         wkim_queue *q, uint64_t tag);
/* Raises deleted_to_seq to message_seq, but keeps the conversation listed. */
WKIM_API int wkim_conversation_clear(wkim_node *n, const wkim_conversation_change *c, wkim_queue *q,
                                     uint64_t tag);
/* Advances the read position to message_seq, and the receipt where the channel has receipts.  A
 * failure may leave only the receipt advanced; the call is safe to repeat. */
WKIM_API int wkim_conversation_read(wkim_node *n, const wkim_conversation_change *c, wkim_queue *q,
                                    uint64_t tag);

typedef struct wkim_unread_total {
    size_t size;
    uint64_t total;  /* unread messages outside muted conversations */
    uint64_t muted;  /* and inside them */
    int32_t partial; /* 1: uid has over 250,000 active or unread conversations; some are left out */
    int32_t reserved;
} wkim_unread_total;
WKIM_API const wkim_unread_total *wkim_reply_unread_total(const wkim_reply *r);
/* Answers wkim_unread_total.  By default, it counts only what uid may read (access.h). */
WKIM_API int wkim_conversation_unread_total(wkim_node *n, wkim_slice uid, int enforce,
                                            wkim_queue *q, uint64_t tag);

#ifdef __cplusplus
}
#endif
#endif
