/* Sending, reading and deleting messages.  Call rules: node.h.
 *
 * Channels are named as clients name them.  `login_uid` says whose view that is, and the call has
 * that user's rights (access.h).  A person channel is then named by the other person's uid.
 * Without a login_uid the back-end acts, and names a person channel "a@b".
 *
 * channel_type 0 means a person in wkim_send only.  In all other calls it is a type of its own, as
 * in the HTTP API: read with WKIM_CHANNEL_PERSON what was sent with 0. */
#ifndef WKIM_MESSAGE_H
#define WKIM_MESSAGE_H

#include <wkim/node.h>

#ifdef __cplusplus
extern "C" {
#endif

/* A message as stored. */
typedef struct wkim_message {
    size_t size;
    int64_t message_id;
    uint64_t message_seq;  /* 0: not stored */
    uint64_t timestamp_ms; /* Unix time of storage */
    uint32_t expire_s;
    uint8_t flags;         /* WKIM_FLAG_* */
    uint8_t setting;
    uint8_t channel_type;
    uint8_t reserved;
    wkim_slice channel_id; /* as stored: person channels are "a@b", commands carry the suffix */
    wkim_slice from_uid;   /* WKIM_SYSTEM_UID for the system account */
    wkim_slice client_msg_no;
    wkim_slice topic;
    wkim_slice payload;
    wkim_slice events; /* JSON keys event_meta, event_sync_hint, stream_data, end ... without
                          braces, when events came for it; messagesync and conversation sync only */
    uint64_t version;    /* rises with each edit and with a recall (update.h); 0: unchanged */
    uint64_t updated_ms; /* Unix time of that change */
    wkim_slice revoker;  /* who recalled the message; empty: nobody */
    wkim_slice routing;  /* as in wkim_send, with the hop_depth that the server has given it */
} wkim_message;
WKIM_API const wkim_message *wkim_reply_message(const wkim_reply *r, size_t i);

typedef struct wkim_send {
    size_t size;
    wkim_slice from_uid;      /* empty: the system account */
    wkim_slice channel_id;
    wkim_slice client_msg_no; /* empty: one is made */
    wkim_slice topic;
    wkim_slice payload;       /* any bytes */
    const wkim_slice *subscribers; /* instead of a channel, with WKIM_FLAG_SYNC_ONCE */
    size_t n_subscribers;
    uint32_t expire_s;        /* 0: never */
    uint8_t channel_type;     /* 0: WKIM_CHANNEL_PERSON */
    uint8_t flags;            /* WKIM_FLAG_NO_PERSIST | RED_DOT | SYNC_ONCE | KEEP_UNREAD | QUIET */
    uint8_t setting;
    uint8_t keep_type_zero;   /* 1: channel_type 0 is a type of its own, as in the HTTP API */
    int64_t message_id;       /* 0: made by the node; else of wkim_message_id_make, used once */
    wkim_slice device_id;     /* the sender's device: its connections get no copy; may be empty */
    uint64_t enforce;         /* 1: checked, moderated and charged like a SEND of from_uid's client;
                               * needs from_uid and channel_id */
    /* Attachments of this channel that the message carries although its payload does not show their
     * ids (file.h).  At most WKIM_FILE_LINKS_MAX.  Receivers do not get the list. */
    const wkim_slice *file_ids;
    size_t n_file_ids;
    /* Whom it wakes in an agent group, as the JSON object agent_routing of the HTTP API
     * (docs/features/agent-groups.md).  It may be empty. */
    wkim_slice routing;
} wkim_send;
/* An id for a message that will be sent: for callers who tell it before the message is stored. */
WKIM_API int64_t wkim_message_id_make(wkim_node *n);

typedef struct wkim_sent {
    size_t size;
    int64_t message_id;
    uint64_t message_seq; /* 0: not stored */
    wkim_slice client_msg_no;
} wkim_sent;
WKIM_API const wkim_sent *wkim_reply_sent(const wkim_reply *r);
/* Stored and synced before it answers: wkim_sent, also when the send failed.  A refusal is code
 * WKIM_EDENIED with its reason, and WKIM_EBUSY means that a check could not be made.  The repeat of
 * a stored message gets the first result, also if it would be refused now. */
WKIM_API int wkim_message_send(wkim_node *n, const wkim_send *s, wkim_queue *q, uint64_t tag);

/* Which messages a page of history shows.  A reply is a message whose topic is "re:" and the
 * message_seq of an earlier one, its root. */
enum wkim_view {
    WKIM_VIEW_ALL = 0,
    WKIM_VIEW_MAIN = 1,   /* all but the replies to roots that the reader can see */
    WKIM_VIEW_THREAD = 2, /* the replies to root_seq */
    WKIM_VIEW_PINNED = 3  /* the pinned messages, also those from before the reader joined */
};

#define WKIM_SYNC_LIMIT_DEFAULT 100
typedef struct wkim_message_range {
    size_t size;
    wkim_slice login_uid, channel_id;
    uint64_t start_seq, end_seq; /* both 0: the newest, also with pull_up; the first seq is 1 */
    int32_t limit;            /* <= 0: WKIM_SYNC_LIMIT_DEFAULT */
    int32_t pull_up;          /* 0: the newest of end_seq < seq <= start_seq; 1: the oldest of
                               * start_seq <= seq < end_seq (0: no end) */
    uint8_t channel_type;
    uint8_t events_basic;     /* 1: no snapshots in the events of messages */
    uint8_t reserved[6];
    uint64_t max_bytes;       /* of the page, which has one message at least; events may add half as
                               * much.  0, and at most: 32 MiB */
    uint64_t enforce; /* access.h; by default, only what login_uid may read */
    uint64_t root_seq;      /* with WKIM_VIEW_THREAD only */
    uint32_t view;          /* enum wkim_view */
    uint8_t with_threads;   /* 1: the reply has wkim_reply_thread */
    uint8_t with_reactions; /* 1: wkim_reply_updates (update.h) has the reactions of the page */
    uint8_t reserved2[2];
} wkim_message_range;
/* Messages ascending by message_seq, and a page without a cursor.  A page of a view can be short or
 * empty although there is more: continue after its through_seq. */
WKIM_API int wkim_message_sync(wkim_node *n, const wkim_message_range *r, wkim_queue *q,
                               uint64_t tag);

#define WKIM_THREAD_COUNT_MAX 100
typedef struct wkim_thread {
    size_t size;
    uint64_t count;    /* replies that the reader can see, at most WKIM_THREAD_COUNT_MAX */
    uint64_t last_seq; /* the newest of them; 0: there is none */
} wkim_thread;
/* The replies to the i-th message of a page that was read with_threads; otherwise NULL. */
WKIM_API const wkim_thread *wkim_reply_thread(const wkim_reply *r, size_t i);

/* By number, id or client_msg_no within one channel, in request order (seqs, ids, nos); missing
 * ones are left out. `oldest`: of a repeated client_msg_no the oldest instead of the newest. */
typedef struct wkim_message_find {
    size_t size;
    wkim_slice login_uid, channel_id;
    const uint64_t *seqs;
    size_t n_seqs;
    const int64_t *ids;
    size_t n_ids;
    const wkim_slice *client_msg_nos;
    size_t n_client_msg_nos;
    uint8_t channel_type;
    uint8_t oldest;
    uint8_t reserved[6];
    uint64_t enforce; /* access.h; by default, only what login_uid may read */
} wkim_message_find;
/* Messages. */
WKIM_API int wkim_message_get(wkim_node *n, const wkim_message_find *f, wkim_queue *q,
                              uint64_t tag);

typedef struct wkim_trace {
    size_t size;
    wkim_slice json;         /* empty: nothing is known */
    uint64_t since_unix_ms;  /* deliveries and refusals are remembered since; limits.traceMemory */
} wkim_trace;
WKIM_API const wkim_trace *wkim_reply_trace(const wkim_reply *r);
/* What the cluster knows of one message, named by one id or client_msg_no: wkim_trace with a JSON
 * object of where it is stored, who refused it, its receivers by state and its webhooks (members:
 * GET /message/trace in the server's /docs).  Without a channel_id it is looked for among recent
 * ones only.  WKIM_ENOTFOUND: nothing is known. */
WKIM_API int wkim_message_trace(wkim_node *n, const wkim_message_find *f, wkim_queue *q,
                                uint64_t tag);

typedef struct wkim_newest {
    size_t size;
    uint64_t message_seq; /* newest message of the channel, 0: none */
    uint64_t own_seq;     /* newest one that login_uid sent, 0: none; of wkim_message_own */
} wkim_newest;
WKIM_API const wkim_newest *wkim_reply_newest(const wkim_reply *r);
/* wkim_newest; with `with_message` also the newest message.  With a login_uid, the two are then
 * of the newest one that this user can see. */
WKIM_API int wkim_message_last(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                               uint8_t channel_type, int with_message, wkim_queue *q, uint64_t tag);
/* wkim_newest with own_seq. */
WKIM_API int wkim_message_own(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                              uint8_t channel_type, wkim_queue *q, uint64_t tag);

typedef struct wkim_deleted {
    size_t size;
    uint64_t count;       /* wkim_message_delete: how many there were */
    uint64_t through_seq; /* wkim_history_delete: the highest number that is deleted */
    uint64_t newest_seq;  /* and the highest that was given out */
} wkim_deleted;
WKIM_API const wkim_deleted *wkim_reply_deleted(const wkim_reply *r);
/* Delete the messages that f names, at most 1000 (`oldest` as above): their rows are gone, their
 * numbers are not given out again.  Answers wkim_deleted.  What is on its way to a receiver is not
 * called back.  No user may do this, or delete a history, or set its limits: with a login_uid,
 * these calls return WKIM_EDENIED. */
WKIM_API int wkim_message_delete(wkim_node *n, const wkim_message_find *f, wkim_queue *q,
                                 uint64_t tag);
/* Delete all messages with a number of at most through_seq (beyond the newest: all there are).
 * Nobody sees them any more when it is answered; their rows go in the background.  Answers
 * wkim_deleted. */
WKIM_API int wkim_history_delete(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                                 uint8_t channel_type, uint64_t through_seq, wkim_queue *q,
                                 uint64_t tag);

/* Limits of one channel's history instead of the node's (retention.* of the configuration). */
#define WKIM_UNLIMITED (-1)
typedef struct wkim_limits {
    size_t size;
    int64_t max_age_s;    /* each: 0 as the node, WKIM_UNLIMITED, or the limit */
    int64_t max_messages; /* the newest numbers that stay */
    int64_t max_bytes;    /* of stored records, uncompressed */
} wkim_limits;
WKIM_API int wkim_limits_set(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                             uint8_t channel_type, const wkim_limits *l, wkim_queue *q,
                             uint64_t tag);

typedef struct wkim_history {
    size_t size;
    int64_t own_age_s, own_messages, own_bytes;    /* as given to wkim_limits_set */
    int64_t used_age_s, used_messages, used_bytes; /* what holds: WKIM_UNLIMITED or the limit */
    uint64_t first_seq, newest_seq;                /* of the messages there are; 0: none */
    uint64_t removing;                             /* deleted ones whose rows are still there */
    int32_t enforced;                              /* 1: the limits apply */
    int32_t reserved;
} wkim_history;
WKIM_API const wkim_history *wkim_reply_history(const wkim_reply *r);
/* wkim_history. */
WKIM_API int wkim_limits_get(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                             uint8_t channel_type, wkim_queue *q, uint64_t tag);

#ifdef __cplusplus
}
#endif
#endif
