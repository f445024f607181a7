/* The composition root: a node consists of shards, loops, cluster, im and connections.  There are
 * no business rules here. */
#ifndef WK_NODE_NODE_H
#define WK_NODE_NODE_H
#include <pthread.h>
#include <wkim/wkim.h>
#include "base/clock.h"
#include "base/error.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/sized.h"
#include "cluster/cluster.h"
#include "crypto/crypto.h"
#include "loop/loop.h"
#include "im/im.h"
#include "net/net.h"
#include "node/support/audit.h"
#include "node/peers/relay.h"
#include "node/service/remote.h"
#include "node/removal/scrub.h"
#include "node/send/stages.h"
#include "node/settings/verifier.h"
#include "quota/bucket.h"
#include "quota/cpu_use.h"
#include "quota/fair.h"
#include "quota/overload.h"
#include "quota/pool.h"
#include "quota/read_memory.h"
#include "session/sealer.h"
#include "session/session.h"

/* Latencies that are measured: SENDACKs by kind of channel, deliveries, and sends of the API. */
enum wk_measured {
    WK_ACK_PERSON,
    WK_ACK_GROUP,
    WK_ACK_OTHER,
    WK_ACK_KINDS,
    WK_DELIVERED = WK_ACK_KINDS,
    WK_API_SENT
};

enum wk_close_reason {
    WK_CLOSE_CLIENT,   /* it went away */
    WK_CLOSE_IDLE,     /* connIdleTime, or no login in time */
    WK_CLOSE_KICK,
    WK_CLOSE_PROTOCOL, /* malformed input */
    WK_CLOSE_REFUSED,  /* at login */
    WK_CLOSE_SLOW,     /* it did not read */
    WK_CLOSE_UNACKED,  /* too many RECVs without RECVACK */
    WK_CLOSE_MEMORY,   /* it held much when limits.clientMemory was used up */
    WK_CLOSE_MISSED,   /* messages passed it by: it syncs when it comes back */
    WK_CLOSE_CUT_OFF,  /* this node reaches no other or was removed: clients go elsewhere */
    WK_CLOSE_STOP,     /* the node stops */
    WK_CLOSE_ERROR,    /* ours: no memory, no descriptor */
    WK_CLOSE_REASONS
};
#define WK_LISTENERS 5 /* enum wkim_listener */
#define WK_DEVICES 4   /* app, web, pc, others */
#define WK_WIRES 2     /* binary, JSON-RPC */
#define WK_CLIENT_KINDS (WK_LISTENERS * WK_DEVICES * WK_WIRES)
#define WK_REASONS 32  /* enum wkim_reason; larger ones count as WKIM_REASON_UNKNOWN */

enum wk_limit_scope {
    WK_LIMIT_CONNECT,
    WK_LIMIT_IP,
    WK_LIMIT_USER,
    WK_LIMIT_SEND,
    WK_LIMIT_MEMORY,
    WK_LIMIT_PLACES,
    WK_LIMIT_CLIENTS, /* limits.clientMemory */
    WK_LIMIT_VISITORS,
    WK_LIMIT_OVERLOAD,
    WK_LIMIT_SCOPES
};

/* How a stage (stages.h) ended its check of a message. */
enum wk_check_result {
    WK_CHECK_ALLOWED,
    WK_CHECK_REWRITTEN,
    WK_CHECK_REFUSED,
    WK_CHECK_TIMEOUT,
    WK_CHECK_ERROR,
    WK_CHECK_OVERLOAD,
    WK_CHECK_RESULTS
};

/* limits.c */
#define WK_LIMIT_RECEIVERS 1024
struct wk_limits {
    pthread_mutex_t lock;
    struct wk_map addresses;   /* struct wk_address, those with connections */
    struct wk_full_address {   /* the latest that limits.maxConnectionsPerIp has refused */
        uint64_t refusals;     /* of all addresses */
        char text[WK_ADDR_TEXT]; /* empty if it is public */
    } full;
    struct wk_trust proxies;
    bool limits_private; /* limits.maxConnectionsPerIp is set, so it holds for private addresses */
    _Atomic bool proxy_logged;
    struct wk_bucket connects;
    struct wk_bucket sends, receivers[WK_LIMIT_RECEIVERS]; /* of visitors: all, and by a hash */
    _Atomic uint64_t held;     /* bytes of connections that are not logged in */
    _Atomic uint64_t strangers; /* these connections */
    _Atomic uint64_t queued;    /* input of users that transports have fed, and no shard has read */
    uint64_t queued_max;        /* beyond this, transports feed one small piece at a time */
    _Atomic uint64_t visitors;  /* connections that are logged in as such */
    _Atomic uint32_t slot_visitors[WK_SLOT_COUNT_MAX]; /* and by the slot of their uid */
    _Atomic int short_shards;   /* those that use more than half of their client memory */
    _Atomic uint64_t memory_refusals; /* SENDs refused because of that */
    _Atomic uint64_t logged_s[WK_LIMIT_SCOPES];
    bool made;
};
struct wk_full_address wk_limits_full_address(struct wk_limits *l); /* any thread */
int wk_limits_init(struct wk_limits *l, const wkim_config *cfg);
void wk_limits_fini(struct wk_limits *l);

struct wk_conn;

/* The input that one shard has read and not yet answered (conn/input.c). */
struct wk_input_queue {
    uint64_t bytes_max;
    uint64_t buffered_bytes; /* in sessions; SENDs under way are counted in inflight_bytes */
    struct wk_list waiting;  /* connections that are not read until there is room */
    struct wk_timer timer;
    void (*resume)(struct wk_conn *c);
    struct wk_conn *favoured; /* may exceed the bound until its next frame is complete */
    uint32_t favoured_packets;
    uint64_t favoured_until_ms;
};
#define WK_INPUT_PIECE 2048

/* Counters of one shard: written by its thread only (wk_count), summed when read.  Nothing but
 * uint64_t. */
struct wk_node_counters {
    uint64_t in_msgs, out_msgs, in_bytes, out_bytes, in_packets, out_packets;
    uint64_t connections, retry_queue, slow_clients, resends, refused_sends;
    uint64_t logins, refused_logins, kicks, flood_closes;
    uint64_t failed_logins; /* closed without a CONNACK, because the slot gave no verdict */
    uint64_t retries_exhausted;
    uint64_t send_checks[(size_t)WK_SEND_STAGES * WK_CHECK_RESULTS];
    uint64_t rate_limited[WK_LIMIT_SCOPES];
    uint64_t outbound_queue;                /* bytes that wait for their transports */
    uint64_t opened[WK_LISTENERS], closed[WK_LISTENERS * WK_CLOSE_REASONS];
    uint64_t came[WK_CLIENT_KINDS], gone[WK_CLIENT_KINDS]; /* logged in */
    uint64_t auth[WK_REASONS], sendack[WK_REASONS];
    uint64_t in_type[IM_TYPES], in_payload, out_payload;
    struct wk_session_counts frames;
    struct wk_histogram auth_time;          /* us from CONNECT read to the verdict */
    struct wk_histogram sendack_time[WK_ACK_KINDS], deliver_time, api_send_time;
};

/* Measurements that end with the round, so that the clock is not read for each message. */
#define WK_MEASURES 1024
struct wk_measures {
    struct wk_deferred hook;
    uint32_t n;
    struct {
        uint32_t from_us; /* the low half: enough for an hour */
        uint32_t what;    /* enum wk_measured */
    } at[WK_MEASURES];
};

/* conn/turns.c: connections that wait for their turn. */
enum wk_turn_kind { WK_TURN_LOGIN, WK_TURN_READ, WK_TURN_WRITE, WK_TURN_KINDS };
struct wk_turns {
    struct wk_shard *shard;
    const struct wk_quota *quota;
    struct wk_fair queue;          /* struct wk_conn */
    struct wk_timer timer;         /* runs while anybody waits */
    void (*serve_first)(struct wk_list *waiting);
};

/* conn/fence.c: how long this node has reached no leader of any slot. */
struct wk_fence {
    struct wk_timer timer;
    uint64_t since_ms;             /* 0: it reaches one */
};

struct wk_conn;
/* conn/memory.c: what the clients of a shard hold because they do not read or acknowledge. */
#define WK_KEPT_PLACES 64
struct wk_client_memory {
    uint64_t bytes;
    uint64_t look_at;              /* with so many bytes there is a look at who holds them */
    struct wk_timer relief;        /* armed while the shard is over half of its part */
    uint64_t refusals;             /* limits.memory_refusals when it was armed */
    struct wk_kept *recent[WK_KEPT_PLACES]; /* by blob; NULL, or another one: not known */
    void (*close)(struct wk_conn *c); /* frees what c holds; c itself lives on for now */
};

/* The SENDs of a shard in one period (conn/coalesce.c). */
struct wk_send_mix {
    uint64_t until_ms;
    uint32_t occasional, rapid;
};

struct wk_node_shard {
    struct wkim_node *node;
    struct wk_shard *shard;
    struct wk_loop *loop;
    struct wk_crypto *crypto;
    struct wk_sealer *sealer;
    uint32_t rereading; /* connections whose unacknowledged messages are being read again */
    struct wk_snowflake ids;
    struct wk_list conns;          /* struct wk_conn of this shard */
    struct wk_pool strangers;      /* of these, not logged in */
    struct wk_list offers;         /* struct wk_offer without a verdict */
    bool offers_stopped;           /* wk_admit_stop has run */
    struct wk_map send_lanes;      /* api/staged_send.c: HTTP sends in the stages, by channel */
    struct wk_turns turns[WK_TURN_KINDS];
    uint64_t talked_ms;            /* the last SEND of a user, or delivery to one; no visitor's */
    struct wk_send_mix send_mix;
    struct wk_bucket resends, paced; /* to visitors: repeated RECVs, frames written singly */
    struct wk_client_memory memory;
    struct wk_fence fence;
    uint64_t next_conn;
    uint8_t *read_buf;             /* WK_READ_BYTES, shared by the connections of the shard */
    struct wk_buf scratch;         /* request bytes being built */
    struct send_op *free_sends;
    uint32_t n_free_sends;
    uint64_t inflight_bytes; /* of SENDs of its clients not yet answered */
    uint64_t inflight_sends; /* the number of these */
    struct wk_input_queue input;
    struct wk_overload overload;
    struct wk_cpu_use cpu;
    struct wk_node_counters count;
    struct wk_measures measures;
    struct wk_post close_all, end_offers;
};
#define WK_READ_BYTES 65536

/* These two are in budgets.c. Any thread may ask the first, and only the shard the second. */
bool wk_node_round_may_block(const struct wk_shard *s);
bool wk_node_has_cpu_to_spare(const struct wk_shard *s);

struct wk_node_settings {
    _Atomic uint64_t clock_delay_ms;
    _Atomic uint64_t cluster_clock_delay_ms; /* of another member, if that is longer */
    bool encrypt, allow_json, token_auth, client_jwt, close_on_expiry;
    uint8_t version_max;
    uint64_t connect_ms, auth_ms;
    bool retry_on;                 /* messageRetry.on */
    bool named_system_sender;      /* proto.namedSystemSender */
    bool easy_sdk;                 /* the switch easySdk */
    bool quiet_sends;              /* a back-end's message has a red dot only if it asks for one */
    bool backend_sends_read;       /* A send in a user's name marks the chat as read for them. */
    bool version3;                 /* the dialect wukongim3 */
    uint64_t fence_ms;             /* 0: never */
    uint64_t connections_max;
    uint64_t client_memory;        /* of each shard */
    struct wk_quota quotas[WK_CLASSES];
    uint64_t node_id;
    /* live.c: these may change at any time. */
    _Atomic uint64_t idle_ms, retry_ms, retry_scan_ms, retry_max, payload_max, coalesce_ms;
    _Atomic uint64_t per_address_max, connect_rate, send_rate; /* 0: no limit */
};
int wk_node_live_init(struct wkim_node *n, const wkim_config *cfg);
void wk_node_live_fini(struct wkim_node *n);
/* Applies the row of live.def that has this key, if it is one of the node's. */
int wk_node_live_reload(struct wkim_node *n, const wkim_config *cfg, const char *key);

/* Whether r fits into a RECV frame for clients that see its channel as `channel`. */
bool wk_node_recv_fits(const struct wkim_node *n, const struct wk_record *r, wkim_slice channel);

#define WK_EVENT_BYTES_MAX ((size_t)256 << 20) /* of the events that wait in one queue */

struct wk_events_target {
    struct wkim_queue *queue;
    uint32_t mask;
    size_t max;
};

/* Events of messages from the start of a cluster's node until somebody asks for them. */
struct wk_early_events {
    bool open, over;
    struct wkim_reply *first, **end;
    size_t bytes;
    uint64_t until_ms; /* once there is a first one */
};

/* What a simulation (lib/sim/api) gives a node in place of folder, links and threads. */
struct wk_node_world {
    struct wk_store *store; /* borrowed */
    void (*configure)(void *user, struct wk_cluster_options *o);
    void (*started)(void *user); /* where the threads would begin */
    void (*sleep)(void *user, uint32_t ms);
    void (*stopped)(void *user); /* where they would end */
    void (*freed)(void *user);
    const struct wk_task_threads *threads;    /* task.h */
    const struct wk_file_store_calls *bucket; /* files/store.h */
    void *user;
};

struct wkim_node {
    const struct wk_node_world *world; /* NULL: the real one */
    struct wk_remote_node *remote;          /* NULL: the node runs in this process */
    const struct wk_clock *clock;      /* NULL: the system's; from the start on, that of `time` */
    struct {
        struct wk_clocks *clocks;
        struct wk_read_job job; /* writes the file */
        _Atomic bool saving;
        bool failing;
        uint64_t boot;           /* a hash of the kernel's boot id; 0: unknown */
        _Atomic uint64_t ids_ms; /* no new message id has an earlier time */
    } time;                            /* clock.h */
    struct wk_node_settings set;
    struct wk_limits limits;
    struct wkim_config *cfg;       /* our copy of what im borrows from */
    char *data_dir;
    uint64_t first_start_ms; /* on data of an earlier release; 0: the data began under this one */
    uint64_t forget_from_ms; /* nothing is forgotten before this Unix time; retention.c */
    uint64_t files_from_ms;  /* no file is deleted for its age before this one */
    struct im_secret manager_token, webhook_secret; /* live.c */
    _Atomic uint8_t *unfilled;                      /* unfilled.c: for each key of config.def */
    struct wk_factors *factors;                     /* likewise: limits.userBudgets */
    pthread_mutex_t s3_lock;
    struct wk_buf s3_keys; /* s3_keys.h */
    struct wk_node_verifier verifier;
    char *manager_uid, *visitor_suffix, *online_cmd;
    struct wk_log log;
    struct wk_events_target log_lines; /* of wkim_node_set_log_queue */
    _Atomic uint64_t log_dropped;
    struct wk_backups *backup;     /* NULL before the start, and in a simulation */
    struct wk_jobs *jobs;          /* jobs/runner.h */
    struct wk_file_deleter *_Atomic file_deleter; /* NULL before the start */
    struct wk_file_owner *file_owner; /* likewise, and unless there is a folder or bucket */
    struct wk_file_dir *file_dir;  /* likewise, in a simulation, and without files.dir */
    struct wk_file_check *_Atomic file_check; /* NULL until a node with file_dir has started */
    struct wk_bucket_check *_Atomic bucket_check; /* NULL without a bucket */
    struct wk_audit audit;
    struct wk_scrubs scrubs;       /* under api_lock */
    struct wk_store *store;
    struct wk_readers *readers, *background;
    struct wk_readers *loaders; /* cluster/prefetch.h; NULL in a simulation */
    struct wk_fs fs;
    bool fs_open;
    int lock_fd;
    uint64_t lock_deadline_ms; /* lock.c; 0: it has not had to wait */
    long owner; /* the process that opened lock_fd */
    struct wk_shard *shards;
    struct wk_node_shard *per;
    uint32_t n_shards;
    struct im *im;
    struct wk_links *links;        /* NULL: there are no other nodes */
    struct wk_discovery *discovery; /* NULL: no provider of addresses */
    pthread_mutex_t report_lock;   /* of the next four; held while they are called */
    wkim_report_fn report;
    void *report_user;
    struct { wk_relay_fn fn; void *user; } relay[WK_RELAY_SERVICES]; /* under report_lock */
    struct {
        pthread_rwlock_t lock; /* It is held while the server is called. */
        const struct wk_tunnel_server *server;
        void *user;
    } tunnel; /* tunnel.h */
    struct wk_control *control;    /* as links */
    struct wk_retention *retention; /* likewise */
    struct wk_compare *compare;     /* likewise */
    struct {                        /* Events are bits 1 << enum im_pending; see settings/README. */
        uint32_t own;               /* the events that this node sends */
        _Atomic uint32_t for_others; /* those that it only records */
        _Atomic bool held;           /* nothing is posted to the address */
    } webhooks;
    struct wk_cluster *cluster;
    _Atomic uint32_t next_shard;   /* of new connections */
    _Atomic uint64_t connections;
    _Atomic bool closing;          /* stop.c: it takes no more clients ... */
    _Atomic bool stopping;         /* ... and no more calls */
    uint64_t stop_began_ms;        /* stop.c: set before `closing`, like the next one */
    int stop_timeout_ms;
    _Atomic bool stop_continues;   /* stop.c: its two halves share one time limit */
    bool left_in_time;             /* stop.c: its clients and their calls ended in time */
    _Atomic uint64_t api_calls, api_refused; /* under way; answered EBUSY */
    struct wk_read_memory read_memory;       /* its limit is set by the HTTP server */
    _Atomic uint64_t refused_full; /* connections for which there was no place or descriptor */
    _Atomic uint8_t phase;         /* enum wk_node_phase of ready.h */
    _Atomic uint32_t suspended_ports; /* client ports that do not listen at present (lib/listen) */
    _Atomic uint32_t full_ports;      /* and those that do not, because the node is full */
    uint64_t started_ms;           /* by wk_node_now_ms */
    _Atomic uint64_t ready_ms;     /* ready.c: when the node was first ready; 0: not yet */
    _Atomic bool caught_up;        /* ready.c: its start is over */
    pthread_mutex_t api_lock;      /* ids of API messages, event target */
    struct wk_snowflake api_ids;
    struct wk_snowflake early_ids; /* while the time is a guess, which api_ids would keep */
    struct wk_events_target events;
    struct wk_early_events early; /* under api_lock */
    struct { uint64_t total, told, next_ms; } event_drops; /* under api_lock */
    struct wkim_queue *hook_queue; /* counted; NULL: nobody carries webhooks */
    struct wk_node_hooks *hook;    /* NULL: no webhooks */
    struct wkim_queue *source_queue; /* counted; NULL: nobody carries questions */
    struct wk_node_source *source; /* NULL: no data source */
    struct wk_admit *admit_login, *stages[WK_SEND_STAGES]; /* counted; NULL: not offered */
    _Atomic uint32_t stages_enabled; /* a bit for each stage */
    struct wk_moderator *moderator; /* plain.c; NULL: none, or the service has it */
    bool in_service;
    struct wk_listen *listen;      /* its ports */
    _Atomic uint32_t event_mask;
    uint64_t start_unix_ms;
    pthread_mutex_t metrics_lock;  /* what follows */
    uint64_t busy_at_us, busy_cpu_us, busy_permille; /* of the shard threads, metrics.c */
    _Atomic bool started;
    _Atomic uint64_t imported_epoch; /* the content epoch of an import since the start, or 0 */
    _Atomic uint32_t level;        /* level.c: wkim_node_level */
    _Atomic bool was_below_floor;  /* Its data or its cluster has had a lower level in this run. */
    struct wk_last_members *last_members;
    bool lacks_id;                 /* id.c: it does nothing but ask for one ... */
    _Atomic bool has_new_id;       /* ... and counts when the node starts again */
    struct wk_second_cluster *second_cluster;
    _Atomic bool given_up; /* given_up.c */
    _Atomic uint32_t slot_replicas, channel_replicas; /* replication.c: as configured; 0: not set */
    _Atomic uint64_t logged_settings;                 /* digest of the warnings about them */
};

static inline uint64_t wk_node_now_ms(const struct wkim_node *n)
{
    return wk_clock_now_us(n->clock) / 1000;
}

/* For calls that need sockets, files or threads. */
static inline int wk_node_refuse_simulated(const char *what)
{
    return wk_refuse(WKIM_EUNSUPPORTED, "a simulated node has no %s (wkim/sys/sim.h)", what);
}

static inline int wk_node_refuse_remote(void)
{
    return wk_refuse(WKIM_EUNSUPPORTED,
                     "a remote node cannot do this: call it in the process that runs the service, "
                     "or use wkim-server (docs/features/remote.md)");
}

/* lock.c: creates and locks the data directory without waiting.  May be repeated. */
int wk_node_lock(struct wkim_node *n, wkim_error *err);

static inline struct wk_node_shard *wk_node_shard(struct wkim_node *n, const struct wk_shard *s)
{
    return &n->per[s->index];
}

void wk_node_count(const struct wkim_node *n, struct wk_node_counters *out); /* adds; any thread */

int wk_node_report(void *user, struct wk_buf *out); /* status.c: on_report of im */
int wk_node_relay_receive(void *user, struct wk_call *c); /* relay.c: on_relay of im */

/* measure.c: at the end of the round note the time since from_us. @shard */
void wk_node_measure_init(struct wk_node_shard *ns);
void wk_node_measure(struct wk_node_shard *ns, enum wk_measured what, uint64_t from_us);

/* queue.c, reply.c */
enum wk_reply_layout {
    WK_REPLY_NONE,
    WK_REPLY_JSON,
    WK_REPLY_RECORDS,
    WK_REPLY_CONVERSATIONS,
    WK_REPLY_CONVERSATION_PAGE, /* a str, then conversations */
    WK_REPLY_NUMBERS,           /* rows; fill makes a struct of them */
    WK_REPLY_NAMES,             /* rows, as all that follow */
    WK_REPLY_MEMBERS,
    WK_REPLY_DEVICES,
    WK_REPLY_ONLINE, /* devices with their place in the question */
    WK_REPLY_DEVICE_ITEMS, /* the same, but the text of each is an im_device_item */
    WK_REPLY_CHANNELS,
    WK_REPLY_PLUGINS,
    WK_REPLY_STORE, /* wkim_record */
    WK_REPLY_FILES,
    WK_REPLY_LAYOUTS
};
struct wkim_reply *wk_reply_new(int kind, uint64_t tag);
/* Takes the bytes of *out.  A malformed answer becomes WKIM_ECORRUPT. */
void wk_reply_fill(struct wkim_reply *r, struct wk_buf *out_take, enum wk_reply_layout layout);
void wk_reply_result(struct wkim_reply *r, int code, int32_t reason);
struct wkim_queue *wk_queue_ref(struct wkim_queue *q);       /* NULL allowed */
void wk_queue_unref(struct wkim_queue *q);
void wk_queue_put(struct wkim_queue *q, struct wkim_reply *r); /* q NULL: freed */
/* Wakes nobody.  True: it is the first in the queue, and the caller owes a wk_queue_signal. */
bool wk_queue_put_quietly(struct wkim_queue *q, struct wkim_reply *r);
void wk_queue_signal(struct wkim_queue *q);
size_t wk_queue_length(struct wkim_queue *q);
/* Bytes of the answers that were not taken yet; NULL without a queue. */
const _Atomic size_t *wk_queue_waiting(const struct wkim_queue *q);
/* Call before the first use.  The calls that answer into q are reads that can wait, as with
 * wk_call.memory, and the replies in q count against that memory too. */
void wk_queue_share_memory(struct wkim_queue *q, struct wk_read_memory *memory);
struct wk_read_memory *wk_queue_memory(const struct wkim_queue *q); /* or NULL; q may be NULL */
/* Drops the oldest event when more than max wait; returns how many were dropped. */
size_t wk_queue_put_event(struct wkim_queue *q, struct wkim_reply *r, size_t max);

#define WK_API_CALLS_MAX 100000 /* under way at once; then WKIM_EBUSY */
/* api.c: one call to one slot, answered through a queue */
struct wk_api_call {
    struct wk_call call;
    struct wkim_node *node;
    struct wkim_queue *queue;
    uint64_t tag;
    uint8_t layout;
    /* Makes the struct of the answer, or its page; may be NULL. */
    void (*fill)(struct wk_api_call *a, struct wkim_reply *r);
    struct wk_buf text;   /* scratch of fill: client_msg_no of a send */
    const char *refusal;  /* of a send: wk_stages_refusal */
    bool token_passed;    /* only checks.c sets it */
    uint64_t began_us;    /* of a send that is measured; otherwise 0 */
    struct wk_deferred signal;
    struct wk_api_call *parent; /* the call whose reply waits for this one, or NULL */
};
void wk_api_done(struct wk_call *c); /* call.done as prepared: replies and frees the call */
/* Take *in and send.  WKIM_OK, or an error without an answer. */
int wk_api_send(struct wkim_node *n, uint16_t op, uint32_t slot, struct wk_buf *in_take,
                uint8_t layout, void (*fill)(struct wk_api_call *a, struct wkim_reply *r),
                wkim_slice text, wkim_queue *q, uint64_t tag);
/* The same without sending: the caller owes wk_call_send, or sets a result and calls call.done. */
int wk_api_prepare(struct wk_api_call **out, struct wkim_node *n, uint16_t op, uint32_t slot,
                   struct wk_buf *in_take, wkim_slice text, wkim_queue *q, uint64_t tag);
/* api/charged.c: sends a prepared check that answers no bytes, and the charge if it passes. */
struct im_charge;
void wk_api_send_charged(struct wk_api_call *a, struct im_charge charge);
/* api/staged_send.c: sends a prepared IM_SEND once the stages have allowed it. */
void wk_api_send_staged(struct wk_api_call *a);
/* The same for an enforced send, whose sender names the channel so. */
void wk_api_send_enforced(struct wk_api_call *a, wkim_slice channel_id);
int wk_api_enter(struct wkim_node *n); /* counts one call under way; WKIM_OK, EBUSY, ESTOPPED */
void wk_api_leave(struct wkim_node *n);
uint32_t wk_api_slot(struct wkim_node *n, wkim_slice key);
/* What follows checks arguments.  WKIM_OK, or the error with its text for wkim_last_error. */
int wk_api_started(const struct wkim_node *n);
/* What wkim_as_user makes of a uid that no user has.  It is known by its address. */
extern const wkim_slice wk_api_nobody;
/* p is NULL only with n 0, and is not that of wk_api_nobody. */
int wk_api_check_given(const char *name, const void *p, size_t n);
int wk_api_check_bytes(const char *name, size_t bytes, size_t max);
int wk_api_check_count(const char *name, size_t count, size_t max);
int wk_api_check_node(uint64_t node_id); /* WKIM_ENOTFOUND: no node can have this id */
int wk_api_check_id(const char *name, wkim_slice id); /* neither empty nor too long */
int wk_api_check_uid(const char *name, wkim_slice uid);
int wk_api_check_uids(const char *name, const wkim_slice *uids, size_t n); /* none blank */
/* Started, and the channel_id or uid as above. */
int wk_api_ready(const struct wkim_node *n, wkim_slice channel_id);
int wk_api_ready_uid(const struct wkim_node *n, wkim_slice uid);
/* WKIM_ETOOBIG: no channel can have the id. */
int wk_api_channel_slot(struct wkim_node *n, uint8_t type, const struct wk_buf *stored_id,
                        uint32_t *slot);
/* The key of the channel that login_uid calls channel_id, as wk_channel_id_put takes them. */
int wk_api_put_channel(struct wkim_node *n, struct wk_buf *in, uint8_t type, wkim_slice channel_id,
                       wkim_slice login_uid, uint32_t *slot);

/* conn.c */
void wk_conn_close_all(struct wk_node_shard *ns);
void wk_conn_free_pool(struct wk_node_shard *ns);
void wk_turns_init(struct wk_node_shard *ns, struct wk_shard *s);
int wk_conn_fence_start(struct wk_node_shard *ns); /* before the threads run; WKIM_OK or ENOMEM */
void wk_conn_make_way(struct wk_conn *c); /* close of wk_client_memory */
/* lib/listen */
int wk_listen_new(struct wkim_node *n);       /* WKIM_OK or WKIM_ENOMEM */
void wk_listen_stopping(struct wkim_node *n); /* ports close; WebSockets will close with 1001 */
void wk_listen_stop(struct wkim_node *n);     /* its threads end, within two seconds */
void wk_listen_free(struct wkim_node *n);
/* conn/foreign.c: known once the session has given its first frame.  Any thread */
const struct wk_quota *wk_foreign_quota(wkim_session *s);
/* How many bytes a transport should read for one connection: `most`, unless memory is short. */
size_t wk_foreign_read_bytes(const struct wkim_node *n, size_t most);
void wk_foreign_written(wkim_session *s); /* by the transport: its socket took all it drained */
/* By the transport, before it feeds the first bytes: they came in a binary frame of WebSocket. */
void wk_foreign_begins_binary(wkim_session *s);
/* events.c: on_hint_command, on_changed, on_stored and on_online of im */
void wk_node_hint_command(void *user, wkim_slice uid, wkim_slice payload);
void wk_node_event_change(void *user, const struct wk_channel_key *key, uint64_t seq, uint8_t kind);
bool wk_node_event_message(void *user, const struct wk_record *r);
void wk_node_event_online(void *user, wkim_slice uid, uint8_t device_flag, bool online,
                          uint64_t conn_id, uint64_t device_count, uint64_t user_count);
void wk_node_events_start(struct wkim_node *n);
void wk_node_events_free(struct wkim_node *n);
void wk_node_events_stop(struct wkim_node *n); /* logs the drops that were not told yet */
/* backup.c: the stop waits for its threads, which end soon once `stopping` is set. */
int wk_node_backup_start(struct wkim_node *n);
void wk_node_backup_free(struct wkim_node *n);
void wk_node_backup_stop(struct wkim_node *n);
/* data.c: WKIM_EIO names the first file of state and log that may not be used (R_OK, W_OK). */
int wk_data_usable(const char *data_dir, int mode, wkim_error *err);
#endif
