/* What the product does, whoever asks: the machine of the slots (messages, channels, users,
 * conversations), presence and fan-out.  HTTP, JSON-RPC, binary clients and the C API end here.
 *
 * Everything is a wk_call to a slot with one of the operations in ops.def, which has the layouts of
 * their requests and answers. */
#ifndef WK_IM_IM_H
#define WK_IM_IM_H
#include <pthread.h>
#include <wkim/hook.h>
#include "base/cursor.h"
#include "base/metric.h"
#include "cluster/cluster.h"
#include "proto/id.h"
#include "proto/packet.h"
#include "proto/record.h"
#include "quota/quota.h"

/* The operations, IM_SEND and so on: ops.def has them all. */
enum im_op {
#define IM_CALL(name, number, ...) IM_##name = (number),
#define IM_COMMAND(name, number, ...) IM_##name = (number),
#define IM_NODE_CALL(name, number, ...) IM_##name = (number),
#include "im/ops.def"
#undef IM_CALL
#undef IM_COMMAND
#undef IM_NODE_CALL
};
enum im_op_bits {
    IM_FREES = 1,
    IM_READS = 2,
    IM_ASKS = 4,
    IM_REPEATS = 8,
    IM_REPEATS_NO = 16,
    IM_NO_DRY_RUN = 32,
    IM_IN_RESTORE = 64,
    IM_TIMED = 128
};
/* Further bits of ops.def, above those of frees.h. */
enum im_op_rights {
    IM_AS_USER = 1 << 16,
    IM_OWN_DATA = 1 << 17,
    IM_NO_THREAD = 1 << 20,
    IM_NO_THREAD_OF_UID = 1 << 21
};
unsigned im_op_rights(uint16_t op);
uint32_t im_op_level(uint16_t op);   /* the feature level that it needs */
const char *im_op_name(uint16_t op); /* "SEND"; "unknown": of a newer version */

#define IM_DELETE_MAX 1000u /* messages of one IM_DELETE */

#define IM_SYSTEM_DEVICE "____device"

/* Questions to the data source; SUBSCRIBERS, ALLOW and DENY are wk_list_kinds. */
enum im_source_cmd {
    IM_SOURCE_SYSTEM,
    IM_SOURCE_SUBSCRIBERS,
    IM_SOURCE_ALLOW,
    IM_SOURCE_DENY,
    IM_SOURCE_INFO
};
enum im_source_flag { IM_SOURCE_LARGE = 1, IM_SOURCE_BAN = 2, IM_SOURCE_DISBAND = 4 };
struct im_members;
struct im_source_known {
    struct im_members *members; /* counted for who asked; NULL for flags */
    uint32_t flags;
};
struct im_asker {
    uint64_t since; /* a moment: what came after it is good enough */
    enum wk_class cls;
};
/* All @shard of the slot.  Answers come by im_source_answered and im_source_system. */
struct im_source_options {
    bool system;  /* system accounts are asked for, stored ones are not loaded */
    bool members; /* lists are asked for */
    bool info;    /* flags too */
    void (*ask_system)(void *user, uint32_t shard); /* not answered from inside */
    uint64_t (*mark)(void *user, uint32_t shard); /* a moment, later than every earlier one */
    /* WKIM_OK; WKIM_EAGAIN: it was asked; WKIM_EBUSY: the class may not ask now; else there is no
     * answer to be had. */
    int (*get)(void *user, uint32_t slot, int cmd, uint8_t type, wkim_slice id,
               const struct im_asker *who, struct im_source_known *out);
    bool (*peek)(void *user, uint32_t slot, int cmd, uint8_t type, wkim_slice id,
                 struct im_source_known *out); /* what was last said, however old */
    void (*forget)(void *user, uint32_t slot, uint8_t type, wkim_slice id);
    void (*drop)(void *user, uint32_t slot);
    /* Whether get would ask no new question. */
    bool (*knows)(void *user, uint32_t slot, int cmd, uint8_t type, wkim_slice id);
    uint64_t (*ready_ms)(void *user, uint32_t slot, enum wk_class cls); /* when it may ask */
    uint32_t questions_max; /* under way, of the node */
};

/* Queues of rows that the webhooks wait for (pending.c), one for each event: IM_PENDING_NOTIFY,
 * IM_PENDING_OFFLINE, IM_PENDING_ONLINESTATUS, IM_PENDING_PUSH. */
enum im_pending {
#define IM_PENDING(name, text) IM_PENDING_##name,
    WKIM_HOOK_EVENTS(IM_PENDING)
#undef IM_PENDING
    IM_PENDINGS
};
/* The row a list of receivers belongs to; ticket 0: none (the message is not stored). */
struct im_offline_row {
    uint32_t ticket;
    enum wk_class cls;
    uint64_t id;
    bool unwanted; /* no list is made, as for a typing signal */
    uint64_t repeat_cutoff; /* not 0: a new leader repeats it, with this cutoff (cutoff.h) */
};
struct im_offline_list {
    struct im_offline_row row;
    struct wk_blob *blob;
    const struct wk_record *record; /* borrowed from blob */
    bool named;                     /* the receivers were named by the sender */
    bool unacked;                   /* they did not acknowledge it, and may have lost access */
    bool lost;                      /* no memory: there is a row, and it must be asked for again */
    wkim_slice uids;                /* repeated str; with a row also empty */
};

/* A secret that any thread may replace while others use it. */
struct im_secret {
    pthread_mutex_t lock;
    char *text, *previous; /* "": there is none; previous counts only beside a text */
};

/* clients.channelTypes and clients.systemContent; all zero restricts nothing. */
struct im_client_rules {
    bool listed;        /* there is a list of types, and so no type is open to everybody */
    bool plain_content; /* no commands and no system notices */
    bool given_chats;   /* clients.startChats is off; then `listed` is set */
    bool read_history;  /* clientApi.addr: users can make enforced reads themselves */
    bool self_service;  /* clientApi.selfService: typing and mentions have limits */
    bool admins_mute;   /* clients.adminsModerate */
    bool deny_mutes;    /* compat: members on the deny list still read and receive */
    bool public_info;   /* the dialect wukongim2: anybody may read an info channel */
    uint64_t live_copies_per_s; /* limits.roomCopiesPerSecond */
    bool types[UINT8_MAX + 1];
};

struct im;
struct im_deletion;
struct im_options {
    struct wk_cluster *cluster; /* set by im_set_cluster when it exists */
    struct wk_shard *shards;
    uint32_t n_shards;
    uint64_t node_id;
    const struct wk_log *log;
    const struct wk_clock *clock; /* borrowed; NULL: the system's */
    uint64_t (*boot_ms)(void);    /* for leases (lease.h); NULL: the time of the shards */
    const _Atomic uint32_t *level; /* the feature level, borrowed; NULL: the newest */
    bool token_auth;            /* tokenAuthOn */
    bool any_device_counts;     /* as online for msg.offline, also if the user has a master */
    bool only_masters_count;    /* also if the user has none; any_device_counts wins */
    bool connected_is_online;   /* for msg.offline, also without a RECVACK */
    bool lists_sender;          /* msg.offline names the sender too */
    bool event_names_peer, event_quotes_id; /* compat: peerChannelIds, stringEventIds */
    bool allowlist_off_of_person;
    struct im_client_rules clients;
    bool idempotent;
    bool version3;              /* the effects of the dialect wukongim3 (config/compat.def) */
    bool stream_events_only;    /* compat: streamEventsOnly */
    bool bound_commands;        /* compat: boundCommands */
    uint64_t idle_channels_max; /* cached channel objects per slot */
    uint64_t fanout_bytes_max;  /* waiting for long lists; 0: its row in quota/shares.def */
    /* For simulations, in which work takes no time: pieces of heavy deliveries are tiny and so far
     * apart, so that faults come in the middle of them.  0: they are not. */
    uint32_t piece_pause_ms;
    /* While this holds, live rooms do not wait to share writes. If it is NULL, it never holds. */
    bool (*has_cpu_to_spare)(const struct wk_shard *s);
    const struct wk_quota *quotas; /* by enum wk_class; borrowed; NULL: wk_quotas */
    struct wk_factors *factors; /* of single users' budgets; borrowed; may be NULL */
    uint64_t recent_bytes;      /* of deliveries and refusals that IM_TRACE can tell of; 0: none */
    uint64_t user_connections_max; /* 0: no limit */
    bool channels_must_exist;   /* SENDs to groups that were not created are refused */
    uint8_t history;            /* channel.history: enum wk_member_history */
    bool conversations_off;     /* none are kept, none are shown */
    bool quiet_uncounted;       /* conversation.countQuiet is off */
    uint64_t unread_after_ms;   /* webhook.unreadAfter; 0: off, or nobody takes msg.unread */
    uint64_t summary_bytes;     /* the cache of im/channel/summary.h, all shards together */
    bool eager_dormancy;        /* for tests: every account counts as large, every row as idle */
    uint64_t conversations_max; /* rows of a user a sync looks at */
    uint64_t tag_expire_ms;     /* a receiver list that was not sent to for this long is freed */
    wkim_slice manager_uid, visitor_suffix; /* borrowed for the life of im */
    struct im_secret *manager_token;        /* likewise; NULL: there is none */
    const struct im_verifier *verifier;     /* likewise; NULL: only stored tokens count */
    wkim_slice online_cmd_channel_id;
    /* Events on messages: what the node holds in memory, deltas per message, when idle ones
     * leave. */
    uint64_t event_quiet_ms;    /* a stream without an event for this long ends; 0: never */
    uint64_t event_streams_max, event_bytes_max, event_deltas_max, event_idle_ms, event_sweep_ms;
    bool event_allow_orphan;    /* events on messages that are not stored */
    bool event_push_private;    /* to all receivers, not to from_uid only */
    /* The node's limits for histories (keep.set is not used; 0: none), how they are enforced:
     * channels looked at and messages erased at once, pause between two passes over a slot. */
    struct im_retention {
        bool on;
        bool old_limits_sleep; /* a channel's limits need WK_KEEP_AWAKE, and `keep` has none */
        uint64_t expired_from_ms; /* messages that expired before this Unix time stay for now */
        uint32_t batch, trim;
        uint64_t scan_ms;
        struct wk_keep keep;
        uint64_t forget_ms; /* 0: never */
        bool abuse_records; /* they outlive an erasure */
    } retention;
    bool all_users; /* manager.allUsers */
    struct im_feed_options {
        bool on;
        uint64_t max_age_ms, max_bytes; /* per slot */
    } feed;
    /* Replaces the node's limits by those of its cluster; NULL: they stand.  Any thread */
    void (*on_deletion)(void *user, struct im_deletion *d);
    struct wk_readers *background; /* for jobs that may take long; NULL: those of the cluster */
    /* A message was stored (false: nobody listens; a new leader may repeat the last ones) / a
     * user's connections changed.  @shard of the slot; may be NULL. */
    bool (*on_stored)(void *user, const struct wk_record *r);
    void (*on_online)(void *user, wkim_slice uid, uint8_t device_flag, bool online,
                      uint64_t conn_id, uint64_t device_count, uint64_t user_count);
    /* kind: enum wkim_change_kind.  @shard of the slot; may be NULL. */
    void (*on_changed)(void *user, const struct wk_channel_key *key, uint64_t seq, uint8_t kind);
    /* Sends uid an unstored command; NULL: hints are events only.  @shard of its slot */
    void (*on_hint_command)(void *user, wkim_slice uid, wkim_slice payload);
    /* Webhooks.  pending: bits 1 << enum im_pending of the queues that somebody empties; the others
     * get no rows.  on_pending: one more row is in the store; on_lead: the slot's rows are ours to
     * send, until on_close.  @shard of the slot. */
    uint32_t pending;
    const _Atomic uint32_t *pending_elsewhere; /* those that other nodes empty; may be NULL */
    void (*on_pending)(void *user, uint32_t slot, enum im_pending what, enum wk_class cls);
    void (*on_lead)(void *user, uint32_t slot);
    void (*on_close)(void *user, uint32_t slot);
    /* Row `id` of the offline queue is in the store, in the order of the rows.  Not 0: its
     * receivers are wanted, with this ticket; 0: im_offline_again asks for them later. */
    uint32_t (*on_offline_row)(void *user, uint32_t slot, enum wk_class cls, uint64_t id);
    /* Comes first for a new row of the notify or push queue; may be NULL.  `message` is NULL if the
     * row has to be read from the store. */
    void (*on_message_row)(void *user, uint32_t slot, enum im_pending what, enum wk_class cls,
                           uint64_t id, const struct wk_record *message);
    /* Row `id` of the push queue is in the store. */
    void (*on_push_row)(void *user, uint32_t slot, enum wk_class cls, uint64_t id);
    uint64_t push_max_age_ms;
    bool push_badge;
    /* Who has no online master device; lists of one channel come in message order. @shard of the
     * slot; NULL: nobody looks. */
    void (*on_offline)(void *user, uint32_t slot, const struct im_offline_list *l);
    /* The shard's part of a message's delivery is in the output queues of its connections;
     * stored_us: the clock of the round in which it was stored.  @shard; may be NULL. */
    void (*on_delivered)(void *user, const struct wk_shard *s, uint64_t stored_us);
    /* Answers IM_REPORT; may be NULL.  @shard of slot 0 */
    int (*on_report)(void *user, struct wk_buf *out);
    /* Takes an IM_RELAY, and after WKIM_OK finishes it later; may be NULL. */
    int (*on_relay)(void *user, struct wk_call *c);
    /* Sets is_member[id] for each node of the cluster; it has WK_NODES_MAX entries.  Returns
     * WKIM_OK or WKIM_ENOMEM.  Any thread; may be NULL. */
    int (*list_members)(void *user, bool *is_member);
    struct im_source_options source;
    void *user;
};

/* The settings that delete, as they apply now.  Use them in handlers and timers, never in apply. */
struct im_deletion {
    bool paused; /* a member's settings are unknown, so no limit may delete anything */
    struct im_retention retention;
    struct im_feed_options feed;
};
static inline struct im_deletion im_deletion_of(const struct im_options *o)
{
    struct im_deletion d = { .retention = o->retention, .feed = o->feed };

    if (o->on_deletion)
        o->on_deletion(o->user, &d);
    return d;
}

/* Of one shard; read with im_count. */
#define IM_TYPES 16 /* channel types by number; the last: all others */
enum im_removed { IM_REMOVED_HISTORY, IM_REMOVED_EXPIRED, IM_REMOVED_DELETED, IM_REMOVED };
struct im_counters {
    uint64_t users, devices;          /* online */
    uint64_t channels, evicted;       /* in memory; dropped for others */
    uint64_t ops[IM_OPS];             /* calls that a slot of the shard began to handle */
    uint64_t stored, stored_bytes;    /* messages and the payload in them */
    uint64_t api_in[IM_TYPES];        /* SENDs of the API by channel type */
    uint64_t api_in_bytes;            /* payload */
    uint64_t lists[2];                /* member lists found in memory, read from the store */
    uint64_t summaries[2];            /* channels answered from their summaries, or after a read */
    uint64_t members_added;
    uint64_t viewers;                 /* subscriptions to live channels */
    uint64_t live_skipped;            /* times that a viewer, shard or node was left out */
    uint64_t reregistered;            /* lists of clients that nodes gave to leaders here */
    uint64_t effects;                 /* of other slots, under way */
    uint64_t deliveries;              /* long ones under way and those behind them */
    uint64_t unsettled;               /* messages that a new leader would deliver again */
    uint64_t removed[IM_REMOVED];     /* messages, by why */
    uint64_t trims;                   /* histories that were over a limit */
    uint64_t keep_failed;             /* steps in the background that are tried again */
    uint64_t erasing;                 /* slots with rows to be erased */
    uint64_t sleeping_limits;         /* channels of led slots whose limits do not apply */
    uint64_t over_budget[WK_BUDGETS]; /* refused requests; of the node, added by im_count */
    struct wk_histogram recipients;   /* receivers of a message, online or not */
    struct wk_histogram conv_sync;    /* us */
};
void im_count(const struct im *im, struct im_counters *out); /* any thread; adds to *out */
static inline unsigned im_type_index(uint8_t type)
{
    return type < IM_TYPES - 1 ? type : IM_TYPES - 1;
}
int im_new(struct im **out, const struct im_options *opt);
int im_set_cluster(struct im *im, struct wk_cluster *c); /* once; WKIM_ENOMEM, WKIM_EIO */
void im_free(struct im *im);
/* access.c; any thread */
uint32_t im_uid_classes(const struct im *im); /* how many are in use */
bool im_is_visitor(const struct im *im, wkim_slice uid);
const struct wk_quota *im_quota_of(const struct im *im, wkim_slice uid);
/* What a receiver may be sent of a message, which names the sender twice.  Any thread */
size_t im_copy_bytes(const struct wk_record *r);
#define IM_RECV_BYTES 128 /* count beside these for each RECV; JSON has about twice as many */
struct wk_slot_machine im_machine(struct im *im);

/* No more background work is started; any thread. */
void im_keep_stop(struct im *im);

/* When the shards' threads are gone: long deliveries are given up, so that the calls that asked for
 * them end.  Poll the shards after it, before the cluster is freed. */
void im_deliveries_stop(struct im *im);

/* Every delta of an event is in the log; any thread. */
bool im_events_saved(const struct im *im);

/* ---- data source (message/source.c) ---------------------------------------------------------- */
/* Repeated str to a counted list, sorted, each once.  Any thread.  WKIM_EPROTO, WKIM_ENOMEM. */
int im_members_build(struct im_members **out, struct wk_cluster *c, wkim_slice uids);
struct im_members *im_members_ref(struct im_members *m);
void im_members_unref(struct im_members *m); /* NULL allowed */
size_t im_members_bytes(const struct im_members *m);
/* A question about the channel was answered, or no answer is to be had.  @shard of the slot */
void im_source_answered(struct im *im, uint32_t slot, uint8_t type, wkim_slice id);
/* The system accounts, or NULL: there is no answer; slow: it took so long that nobody waits for the
 * next try.  One thread. */
void im_source_system(struct im *im, struct im_members *uids_take, bool slow);
struct im_source_counts {
    uint64_t waiting; /* SENDs */
    uint64_t refused; /* SENDs beyond the number that may wait */
    uint64_t lost;    /* deliveries whose receivers were not known any more */
};
struct im_source_counts im_source_counts(const struct im *im); /* any thread */

/* Delivery to large groups (deliver/pace.c). */
struct im_pace_counts {
    uint64_t backlog;          /* messages and events that are accepted and not delivered */
    uint64_t lag_ms;           /* age of the oldest of them */
    uint64_t waiting;          /* SENDs */
    uint64_t delayed, refused; /* SENDs since the start */
};
struct im_pace_counts im_pace_counts(const struct im *im); /* any thread */

/* ---- what webhooks wait for (pending.c) ------------------------------------------------------ */
/* Rows from from_id on, as repeated (u64 id, str value), at most max and until bytes_max.  Values
 * are, by queue, the record; what im_offline_again takes; u64 ms and the text of the entry;
 * im_push_select.  Empty: the message is gone.  Reader thread. */
int im_pending_read(struct im *im, enum im_pending what, enum wk_class cls, uint32_t slot,
                    uint64_t from_id, uint32_t max, size_t bytes_max, struct wk_buf *out,
                    bool *more);
/* A webhook of the message goes to the dead letters, for IM_TRACE.  On the shard's thread. */
void im_pending_given_up(struct im *im, uint32_t shard, enum im_pending what, int64_t message_id,
                         uint64_t wall_ms);
/* Reader thread. */
uint64_t im_pending_count(struct im *im, enum im_pending what, enum wk_class cls, uint32_t slot);
/* on_offline comes for the row, after those asked for before; nothing is delivered.  @shard of the
 * slot.  *members: how many are looked up.  An error: nothing will come. */
int im_offline_again(struct im *im, uint32_t slot, const struct im_offline_row *row,
                     wkim_slice value, uint64_t *members);

/* ---- connections ----------------------------------------------------------------------------- */
/* One in the whole cluster: node << 53 | its number on the node, which stays below 2^53. */
static inline uint64_t im_conn_of(uint64_t node, uint64_t id) { return node << 53 | id; }
static inline uint16_t im_conn_node(uint64_t conn) { return (uint16_t)(conn >> 53); }
static inline uint64_t im_conn_id(uint64_t conn) { return conn & ((1ull << 53) - 1); }

/* ---- ids ------------------------------------------------------------------------------------- */
/* The slot of a channel holds its commands, too. */
uint32_t im_channel_slot(const struct wk_cluster *c, uint8_t type, wkim_slice stored_id);
bool im_is_system(struct im *im, uint32_t shard, wkim_slice uid);
/* Asks the data source for them, unless it has answered or is being asked.  @shard */
void im_system_expect(struct im *im, uint32_t shard);

/* The message's time is over: nobody gets it any more. */
bool im_expired(const struct wk_clock *clock, const struct wk_record *r, uint64_t now_ms);
uint64_t im_expires_ms(const struct wk_clock *clock, const struct wk_record *r); /* if expire_s */

/* ---- request bytes --------------------------------------------------------------------------- */
enum im_send_bits {
    IM_SEND_API = 1,   /* system device: no sender checks */
    IM_SEND_LIST = 2,  /* receivers are listed */
    IM_SEND_NOTIFY = 4,  /* set by the leader: with a row of the notify queue */
    IM_SEND_DEVICE = 8,  /* the sender's device is named: it gets no copy */
    IM_SEND_SOURCE = 16, /* set by the leader: the members are those of WK_LIST_SOURCE */
    IM_SEND_QUIET = 32,  /* set by the leader: no conversations come of it */
    IM_SEND_ONCE = 64,   /* set by the leader: a repeated client_msg_no is stored once */
    IM_SEND_OFFLINE = 128 /* set by the leader: with a row of the offline queue; no bit is left */
};
/* False only if this node leads the slot and knows the copy to be current.  @shard of the slot */
bool im_message_may_have_changed(const struct im *im, const struct wk_record *copy);
/* Whether the messages that this leader has stored from command `id` on are still as they were.
 * @shard of the slot */
bool im_messages_are_unchanged(const struct im *im, uint32_t slot, uint64_t id);
/* Prefix of a SEND request; the record follows. */
struct im_send_head {
    uint8_t bits;
    uint64_t conn;     /* im_conn_of the sender, 0 none: it gets no copy */
    wkim_slice uids;   /* IM_SEND_LIST: repeated str */
    wkim_slice device_id; /* IM_SEND_DEVICE */
    wkim_slice record;
    bool push;         /* set by the leader from level 3: with a row of the push queue */
    /* From level 10: it goes to a thread channel.  root_seq is 0 until the leader has found it.
     * Decoding sets `thread` to what the encoder has derived from the thread's id. */
    bool in_thread;
    uint64_t root_seq;
    wkim_slice thread;
};
/* `push` is stored as this bit of the request's second byte, the unused top bit of `conn`. */
#define IM_SEND_PUSH 0x80
void im_send_encode(struct wk_buf *out, const struct im_send_head *h, const struct wk_record *r);
int im_send_decode(struct im_send_head *h, wkim_slice in);
/* What a back-end sends in somebody's name has the quota of back-ends. */
const struct wk_quota *im_quota_of_send(const struct im *im, const struct im_send_head *h,
                                        const struct wk_record *r);
/* For done() of IM_SEND_PEER.  True: the receiver lets the sender through, and the same call is on
 * its way to the slot of the channel, as IM_SEND; done() comes again. */
bool im_send_goes_on(struct wk_cluster *c, struct wk_call *call);
/* The request with its record and what the id of its channel says; for a thread, that of its
 * parent.  WKIM_ETOOBIG: no row has room for the ids. */
int im_send_read(struct im_send_head *h, struct wk_record *r, wkim_channel_id *ch, wkim_slice in);
void im_channel_key_encode(struct wk_buf *out, uint8_t type, wkim_slice id);
/* Bad also when no row has room for the id. */
void im_channel_key_decode(struct wk_cursor *c, struct wk_channel_key *out);
#endif
