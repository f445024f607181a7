/* A node: shards, slots, storage, client connections.  Several may live in one process.
 *
 * Threads: new/start/stop/free by one thread; every other call from any thread.  Calls that take a
 * queue copy their arguments before they return, never block and answer once through the queue
 * (queue NULL: the answer is dropped).  They return WKIM_OK when the answer will come, or at once
 * WKIM_EINVAL, WKIM_ETOOBIG, WKIM_EUNSUPPORTED, WKIM_EBUSY (too many calls under way),
 * WKIM_ESTOPPED, WKIM_ENOMEM without an answer; wkim_last_error then names argument and limit.
 * `tag` comes back with the answer (wkim_reply_tag); the library does not look at it.
 *
 * exit: exit handlers and destructors of globals may use, stop and free a node, but not start one.
 * This needs a shared RocksDB.  Loading the library initialises it and OpenSSL (no thread, no
 * openssl.cnf): main is too late for CRYPTO_set_mem_functions and OPENSSL_INIT_NO_ATEXIT.
 *
 * fork: a started node and its queues belong to the process that started it.  In a child
 * wkim_node_stop and wkim_node_free do nothing, calls that take a queue are WKIM_EUNSUPPORTED, and
 * no others are allowed.  A child that lives on keeps neither the data directory nor the ports of
 * a node that its parent has freed.  It can start a node only if its parent had not opened a node
 * or a store before the fork.  docs/features/linking.md also covers signals and other libraries. */
#ifndef WKIM_NODE_H
#define WKIM_NODE_H

#include <wkim/config.h>
#include <wkim/queue.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct wkim_node wkim_node;

enum wkim_log_level {
    WKIM_LOG_DEBUG = 1,
    WKIM_LOG_INFO = 2,
    WKIM_LOG_WARN = 3,
    WKIM_LOG_ERROR = 4
};
/* Structured events; `fields` is "key=value key=value".  Any thread; must not call the library. */
typedef void (*wkim_log_fn)(void *user, int level, const char *room, const char *event,
                            const char *fields);

/* Copies what it needs of cfg. */
WKIM_API int wkim_node_new(wkim_node **out, const wkim_config *cfg);
/* Before start. */
WKIM_API void wkim_node_set_log(wkim_node *n, int level, wkim_log_fn fn, void *user);
typedef struct wkim_log_line {
    size_t size;
    wkim_slice room, event, fields; /* as wkim_log_fn gets them */
    uint64_t dropped;               /* lines that were dropped so far */
    int32_t level;                  /* enum wkim_log_level */
    int32_t reserved;
} wkim_log_line;
WKIM_API const wkim_log_line *wkim_reply_log(const wkim_reply *r);
/* Instead of wkim_node_set_log, before start: lines (WKIM_EVENT_LOG) go into q.  While `max` (0:
 * 10000) replies wait there, new lines are dropped and counted. */
WKIM_API int wkim_node_set_log_queue(wkim_node *n, int level, wkim_queue *q, size_t max);
/* Any thread, any time. */
WKIM_API void wkim_node_set_log_level(wkim_node *n, int level);
/* Changes a key of this node (not of its cluster, and not on disk) while it runs.  Any thread, any
 * time; it counts from the next check of that limit, and times that run already end as they were
 * set.  Errors as wkim_config_set; WKIM_EUNSUPPORTED: the key is read at the start only. */
WKIM_API int wkim_node_configure(wkim_node *n, const char *key, const char *value);
/* 1: wkim_node_configure takes the key.  Those are managerToken (for later logins of managerUID),
 * connIdleTime, messageRetry.interval, .maxCount, .scanInterval, and limits.connectRate,
 * .coalesceDelay, .maxPayload, .sendPerSecond, .userBudgets, .maxConnectionsPerIp (which does not
 * count connections that came while it was 0), retention.clockStepDelay, previousManagerToken,
 * webhook.secret, .previousSecret, and files.s3.accessKey, .secretKey and .sessionToken (change
 * these while no call of file.h is pending, or all at once with wkim_service_reload). */
WKIM_API int wkim_config_is_live(const char *key);
/* With storage.lockTimeout, wkim_node_start waits while another process uses the data directory.
 * Call this before it to wait in steps of timeout_ms (negative: without limit).  WKIM_OK: the start
 * will not wait.  WKIM_EAGAIN: call again.  WKIM_EBUSY: storage.lockTimeout has passed. */
WKIM_API int wkim_node_wait_lock(wkim_node *n, int timeout_ms);
/* Opens the data directory, recovers the data and starts the node's threads.  It returns before the
 * node is ready, so the program can read what the node waits for (wkim_node_cluster) and end that
 * wait (WKIM_CLUSTER_PROCEED).  A node starts only once: after wkim_node_stop, this call and
 * wkim_node_wait_ready return WKIM_ESTOPPED. */
WKIM_API int wkim_node_start(wkim_node *n);
/* Returns 1 if the node can serve clients, else 0.  It can when at least one slot answers reads,
 * and every other slot either serves or reports why it does not (wkim_node_slot).  The result is 0
 * for a node that was removed or has outdated data, and while most nodes of cluster.initNodes
 * belong to another cluster. */
WKIM_API int wkim_node_ready(const wkim_node *n);
/* Whether a load balancer should send clients to this node, by the rule of /readyz.  Unlike
 * wkim_node_ready, it still succeeds while only some slots lack a leader.  WKIM_OK, or WKIM_EAGAIN
 * with the reason in wkim_last_error.  Any thread. */
WKIM_API int wkim_node_check_ready(wkim_node *n);
/* Waits up to timeout_ms until the node is ready, and returns WKIM_OK.  The errors are:
 *   WKIM_ETIMEOUT  The node is not ready yet.  It keeps running, and you can wait again.
 *   WKIM_EAGAIN    The node started with an empty data directory, and the cluster that it found has
 *                  assigned it an id or uses another cluster.slotCount.  Free it, and start a new
 *                  node with the same configuration; that one will use the cluster's values.
 *   WKIM_EDENIED   Its data belongs to another cluster than the nodes of cluster.seed do.
 *                  wkim_node_cluster names both clusters. */
WKIM_API int wkim_node_wait_ready(wkim_node *n, int timeout_ms);
/* Returns how many slots take reads and writes, and sets *total to the number of all slots. */
WKIM_API uint32_t wkim_node_slots_ready(const wkim_node *n, uint32_t *total);

enum wkim_slot_state {
    WKIM_SLOT_WAITING = 0,  /* starting; with a code: nothing is answered until its cause ends */
    WKIM_SLOT_SERVING = 1,
    WKIM_SLOT_READ_ONLY = 2 /* writes are refused with the code */
};
/* A slot holds a share of the users and channels.  Faults of the storage end by themselves when the
 * disk works again.  A fault that has an `entry` does not, so see wkim_node_slot_skip. */
typedef struct wkim_slot_info {
    size_t size;
    int32_t state;          /* enum wkim_slot_state */
    int32_t code;           /* WKIM_OK, or the error that writes get */
    uint64_t since_unix_ms; /* 0: not known */
    uint64_t entry;         /* 0, or the log entry that the slot cannot apply */
    uint32_t operation;     /* the operation in that entry; 0 if it cannot be decoded */
    uint32_t reserved;
    const char *path;       /* where the data lies; valid until the node is freed */
    uint64_t free_bytes;    /* the free space at that path */
    char reason[200];
} wkim_slot_info;
/* Slots are numbered from 0 to `total` of wkim_node_slots_ready; WKIM_EINVAL beyond. */
WKIM_API int wkim_node_slot(const wkim_node *n, uint32_t slot, wkim_slot_info *out);
/* Leave out the commands of `operation` in `entry` (of wkim_node_slot), for good and on every
 * replica.  What they were to change is lost; a version that knows the operation would apply them.
 * Returns WKIM_ENOTFOUND if the slot is not stopped at that entry. */
WKIM_API int wkim_node_slot_skip(wkim_node *n, uint32_t slot, uint64_t entry, uint32_t operation,
                                 wkim_queue *q, uint64_t tag);
/* Closes the clients (a plain close, so that SDKs reconnect elsewhere), hands over leadership, lets
 * the program answer its last events, and then refuses calls, flushes and ends the threads.  Its
 * waits end after timeout_ms; WKIM_ETIMEOUT: calls or clients were left.  Nothing acknowledged is
 * lost in any case.
 *
 * If another thread reads wkim_node_events, the stop waits for it as wkim_node_stop_waits says.
 * That thread is busy with an event until it frees it.  A program that reads on the stopping thread
 * uses wkim_node_prepare_stop. */
WKIM_API int wkim_node_stop(wkim_node *n, int timeout_ms);
/* The first half of wkim_node_stop, up to the hand-over, within timeout_ms.  Calls still work
 * afterwards.  Returns how many events wait in the queue of wkim_node_events: answer those, and
 * then call wkim_node_stop, which no longer waits for a reader.  It cannot be undone, and may be
 * repeated.  It does nothing, and returns 0, for a remote node or one that does not run. */
WKIM_API wkim_ssize wkim_node_prepare_stop(wkim_node *n, int timeout_ms);

/* What a program is doing with its last events, which are those up to wkim_node_prepare_stop. */
enum wkim_reader_state {
    WKIM_READER_STATE_NONE = 0, /* nobody reads, and no answer is being written */
    WKIM_READER_STATE_IDLE = 1, /* the reader is finished with them */
    WKIM_READER_STATE_BUSY = 2, /* an answer is being written */
    WKIM_READER_STATE_AWAY = 3, /* the reader does not ask for an event: it is busy, or has left */
    WKIM_READER_STATE_GONE = 4  /* the reader has ended, but may have passed them on */
};
/* For bindings, between wkim_node_prepare_stop and wkim_node_stop: 1 if the stop should wait on for
 * the program, else 0.  age_ms is the time since the reader got the latest of those events.
 *
 * BUSY gets 85% of the time limit of wkim_node_prepare_stop, AWAY an age of two seconds, and GONE
 * an age of one second.  IDLE is not waited for.  After this call, the timeout_ms of wkim_node_stop
 * counts from wkim_node_prepare_stop, but at least 15% of it remain.  Any thread. */
WKIM_API int wkim_node_stop_waits(wkim_node *n, int reader_state, uint64_t age_ms);
WKIM_API void wkim_node_free(wkim_node *n);

/* A client that logged in or went. */
typedef struct wkim_presence {
    size_t size;
    wkim_slice uid;
    int64_t conn_id;
    uint64_t device_count; /* live connections of this uid and flag */
    uint64_t user_count;   /* live connections of this uid */
    uint8_t device_flag;   /* enum wkim_device_flag */
    uint8_t online;        /* 1: it came, 0: it went */
    uint8_t reserved[6];
} wkim_presence;
WKIM_API const wkim_presence *wkim_reply_presence(const wkim_reply *r);
/* Events of the node (WKIM_EVENT_*) into a queue; mask bits 1 << kind; NULL stops.  Bounded: when
 * the reader lags by more than `max` events (0: any number) or 256 MiB, the oldest are dropped and
 * counted: the log says event_dropped with a total, at most every 10 s and at the stop.  Events
 * come until wkim_node_stop returns and stay in the queue: who wants all reads it empty then.
 *
 * The kinds are MESSAGE, ONLINE and CHANGE; reports and group changes are hooks (hook.h).  A second
 * call replaces the first.  The log warns if that takes events away from a queue (events_replaced),
 * and of a mask without any of these kinds (event_mask_empty).
 *
 * In a cluster each node gets the events of the slots that it leads, so a bot runs on every node.
 * A message has one event, also in planned stops and moves.  When a leader or its majority is lost,
 * the next one repeats those of about the last second: message_id tells them.  A node takes
 * messages as soon as it runs; their events are kept for the first call that wants them (10 s from
 * the first one, 32 MiB), or not at all after a call with NULL.  What is in the queue of a process
 * that dies is lost with it: msg.notify (hook.h) survives that, too. */
WKIM_API int wkim_node_events(wkim_node *n, wkim_queue *q, uint32_t mask, size_t max);

/* Hand over a connected stream socket (TCP or Unix): the node reads, writes and closes it.  WKIM_OK
 * takes fd; on failure it stays with the caller. `proxy`: 1 when a PROXY protocol header may come
 * first.  `remote` is text "ip:port", may be NULL.  `waited_ms`: since its accept; that counts for
 * limits.loginTimeout. */
WKIM_API int wkim_node_attach(wkim_node *n, int fd, int proxy, const char *remote,
                              uint64_t waited_ms);

/* Counters for /varz and the banner. */
typedef struct wkim_node_stats {
    size_t size;
    uint64_t node_id;
    uint64_t connections;         /* all, also not logged in */
    uint64_t users_online;
    uint64_t in_msgs, out_msgs, in_bytes, out_bytes;
    uint64_t in_packets, out_packets;
    uint64_t retry_queue;
    uint64_t start_unix_ms;
    uint64_t slow_clients;
    uint64_t log_bytes, log_syncs, store_bytes_written;
} wkim_node_stats;
WKIM_API int wkim_node_stats_get(wkim_node *n, wkim_node_stats *out);
/* What the program around a node tells other nodes of itself (the server: its /varz).  Writes JSON
 * text of at most `cap` bytes (16 KiB) and returns their number, or an error.  Called on a thread
 * of the node: it must not block, and may call nothing of the node but wkim_node_stats_get. */
typedef int (*wkim_report_fn)(void *user, char *out, size_t cap);
/* Any thread, any time; NULL: none.  At return the one before is not called any more. */
WKIM_API void wkim_node_set_report(wkim_node *n, wkim_report_fn fn, void *user);
/* Asks a node (0: this one) for it: wkim_reply_json.  WKIM_EUNSUPPORTED: it has none.  WKIM_EAGAIN,
 * WKIM_EUNKNOWN: the node does not answer. */
WKIM_API int wkim_node_report(wkim_node *n, uint64_t node_id, wkim_queue *q, uint64_t tag);
/* The cluster as this node sees it, as JSON text; a node alone is a cluster of one.  Owned:
 * wkim_text_free.  `nodes` and `slots` tell who is where, `waits` what something waits for: each
 * with a `key` for programs and a `text` for people. */
WKIM_API int wkim_node_cluster(wkim_node *n, char **out);
/* The verdict on the whole cluster and its reasons: wkim_reply_json, as from GET /cluster/health.
 * It waits up to 3 s for a node that hangs.  The checks are part of a service, which needs no HTTP
 * port for this; a plain node returns WKIM_EUNSUPPORTED. */
WKIM_API int wkim_node_health(wkim_node *n, wkim_queue *q, uint64_t tag);
/* Asks whether this node may be stopped now, as `wkim-server status --ok-to-stop` does.  The answer
 * is an object in wkim_reply_json, and "no" is not an error:
 *   node      the id of this node
 *   may_stop  true if every slot keeps a working majority without it, no other node is in trouble,
 *             and no change is pending; never with fewer than three replicas
 *   reason    why not, in English; empty if it may.  A node whose stop has begun counts as gone
 *   settled   true if all slots are served, no change is pending, and there is no fault
 *   fault     true if the verdict has a problem that is an outage, or that a restart would worsen
 *
 * The answer reserves nothing, so ask and stop one node at a time.  A service collects the reports
 * of the other nodes, as wkim_node_health does.  A plain node judges by what the cluster links tell
 * it about their replicas, disks and threads.  A remote node must have exactly one URL, else
 * WKIM_EINVAL. */
WKIM_API int wkim_node_may_stop(wkim_node *n, wkim_queue *q, uint64_t tag);
/* Gives the same answer from the bodies of a server's GET /cluster/status and GET /cluster/health,
 * with the texts `overview` and `findings` that `wkim-server status` prints.  cfg is any
 * configuration, and has no effect.  Owned: wkim_text_free.  WKIM_EINVAL: it is no such body. */
WKIM_API int wkim_status_judge(const wkim_config *cfg, const char *status, const char *health,
                               char **out);
enum wkim_verify_action {
    WKIM_VERIFY_STATUS = 0, /* only reports */
    WKIM_VERIFY_START = 1,  /* begins a new pass, as `wkim-server verify` does */
    WKIM_VERIFY_MERGE = 2   /* merges replicas that differ, as `wkim-server verify --merge` does */
};
/* Controls the verification, which checks this node's files and compares its replicas with the
 * others in the background (docs/operations/repair.md).  The answer comes at once: wkim_reply_json,
 * as from GET /cluster/verify.  Repeat WKIM_VERIFY_STATUS until its `state` is "done".
 * WKIM_EINVAL: an unknown action.  WKIM_EUNSUPPORTED: a remote or simulated node. */
WKIM_API int wkim_node_verify(wkim_node *n, int action, wkim_queue *q, uint64_t tag);
/* Removes from this node's files all that has been deleted in the cluster so far, and answers when
 * that is done.  It rewrites the tables, so it can take long.  WKIM_EBUSY: a scrub is running. */
WKIM_API int wkim_node_scrub(wkim_node *n, wkim_queue *q, uint64_t tag);
/* The feature level of the cluster (docs/operations/upgrade.md#feature-levels).  It is 0 until the
 * node has started and has a cluster.  A call that needs a higher level fails with
 * WKIM_EUNSUPPORTED.  Any thread. */
WKIM_API uint32_t wkim_node_level(const wkim_node *n);
/* What is to change; the cluster then moves towards it by itself, one step at a time, and tells in
 * wkim_node_cluster what is left.  Who is refused hears why in wkim_reply_error. */
enum wkim_cluster_change {
    WKIM_CLUSTER_LEAVE = 1,   /* node: its replicas move elsewhere, then it can be removed */
    WKIM_CLUSTER_STAY = 2,    /* node: it does not leave after all */
    WKIM_CLUSTER_REMOVE = 3,  /* node that has left: it comes back with empty data only */
    WKIM_CLUSTER_DISCARD = 4, /* the same for a silent node that every slot can do without */
    WKIM_CLUSTER_LEAD = 5,    /* node leads the slot from now on; 0: the cluster chooses */
    WKIM_CLUSTER_MOVE = 6,    /* the replica of the slot on node moves to another one, `to` */
    /* Raises the feature level to the newest of this release, also on a single node.  Every member
     * must be running and support it.  Afterwards older releases cannot open the data. */
    WKIM_CLUSTER_UPGRADE = 7,
    /* Every slot gets `to` replicas (1, 3, 5, 7 or 9), as far as there are nodes.  `replication` in
     * wkim_node_cluster shows the progress and the failures that the cluster survives. */
    WKIM_CLUSTER_REPLICAS = 8,
    /* Ends the wait of this node, which is empty or has founded a second cluster, and gives up the
     * data that it waits for.  Read `waits` in wkim_node_cluster first.  WKIM_EDENIED: it waits for
     * nothing that can be given up.  On a node that serves and deletes no attachments, the cluster
     * takes their folder or bucket, which another cluster then loses. */
    WKIM_CLUSTER_PROCEED = 9
};
WKIM_API int wkim_node_cluster_change(wkim_node *n, int what, uint32_t node, uint32_t slot,
                                      uint32_t to, wkim_queue *q, uint64_t tag);
enum wkim_recover_flags {
    WKIM_RECOVER_DRY_RUN = 1, /* only makes the plan */
    WKIM_RECOVER_LOSSY = 2    /* slots that have no surviving replica start empty */
};
/* Continues a cluster that has lost a majority for good, as `wkim-server recover` does
 * (docs/operations/recovery.md).  `nodes` are the ids of all members whose data is lost, and n is
 * any member that has its data; it need not be ready.  Writes that have reached no survivor are
 * lost, and the directories of those nodes are refused from then on, so let a person decide.
 *
 * The answer comes once the result is on disk.  It is the plan, as an object in wkim_reply_json:
 *   nodes       the named nodes
 *   controller  the node that continues the cluster metadata
 *   slots       those without a majority, each with `slot`, the `node` that continues it, and that
 *               node's `replica`: "intact", "lossy", "partial" or "empty"
 *   text        the same in English, with what can be lost
 *
 * wkim_reply_error says why it fails.  WKIM_EDENIED: it is not needed or not safe.  WKIM_ECONFLICT:
 * another recovery has taken over.  WKIM_EINVAL: a node is unknown.  WKIM_EUNSUPPORTED: n is
 * remote, simulated, or without a cluster.  After an interruption, repeat it at any survivor. */
WKIM_API int wkim_node_recover(wkim_node *n, const uint32_t *nodes, size_t count, uint32_t flags,
                               wkim_queue *q, uint64_t tag);
/* Prometheus text of all metrics; owned: wkim_text_free. */
WKIM_API int wkim_node_metrics(wkim_node *n, char **out);
WKIM_API void wkim_text_free(char *text);
typedef struct wkim_connections {
    size_t size;
    wkim_slice json; /* objects with the members of /connz, comma-separated, without [ ] */
    uint64_t total;  /* how many there are without the filter */
} wkim_connections;
WKIM_API const wkim_connections *wkim_reply_connections(const wkim_reply *r);
/* Connections of a node (0: this one), in no order: wkim_connections.  uid: substring filter, may
 * be empty.  WKIM_EAGAIN, WKIM_EUNKNOWN: the node does not answer. */
WKIM_API int wkim_node_connections(wkim_node *n, uint64_t node_id, wkim_slice uid, wkim_queue *q,
                                   uint64_t tag);
/* By which member of its row a connection has its place; equal ones go by id. */
enum wkim_conn_order {
    WKIM_CONN_ORDER_ID = 0,
    WKIM_CONN_ORDER_IN_MSGS = 1,
    WKIM_CONN_ORDER_OUT_MSGS = 2,
    WKIM_CONN_ORDER_IN_MSG_BYTES = 3,
    WKIM_CONN_ORDER_OUT_MSG_BYTES = 4,
    WKIM_CONN_ORDER_IN_PACKETS = 5,
    WKIM_CONN_ORDER_OUT_PACKETS = 6,
    WKIM_CONN_ORDER_IN_PACKET_BYTES = 7,
    WKIM_CONN_ORDER_OUT_PACKET_BYTES = 8,
    WKIM_CONN_ORDER_UPTIME = 9,
    WKIM_CONN_ORDER_IDLE = 10,
    WKIM_CONN_ORDER_VERSION = 11
};
typedef struct wkim_conn_page {
    size_t size;
    uint64_t node_id;    /* 0: this one */
    wkim_slice uid;      /* substring filter, may be empty; copied */
    uint32_t offset;     /* so many are left out at the beginning */
    uint32_t limit;      /* of connections; 0: all */
    uint32_t order;      /* enum wkim_conn_order; others: WKIM_EINVAL */
    uint32_t descending; /* not 0: the greatest first */
    uint32_t exact_uid;  /* not 0: uid must match in full */
    uint32_t reserved;
} wkim_conn_page;
/* As wkim_node_connections, but in order, and only those of the page are described, which is what
 * takes time.  A connection that ends during the call is missing in its page. */
WKIM_API int wkim_node_connections_page(wkim_node *n, const wkim_conn_page *page, wkim_queue *q,
                                        uint64_t tag);
/* Kick (DISCONNECT 12 "server kick") or drop without a word one connection of uid.  node_id: only
 * if it is on that node; 0: on any.  One that nobody has: WKIM_OK.  WKIM_EUNKNOWN: a node that
 * may have it was not reached; ask again. */
WKIM_API int wkim_node_conn_kick(wkim_node *n, uint64_t node_id, wkim_slice uid, int64_t conn_id,
                                 int silent, wkim_queue *q, uint64_t tag);
/* For threads that make many calls in a row: calls between the two reach their slots at release at
 * the latest, and cost one wake-up together.  Per thread; may be nested; release before the node is
 * freed.  Each release needs its hold on the same thread: one without ends the program. */
WKIM_API void wkim_calls_hold(void);
WKIM_API void wkim_calls_release(void);
WKIM_API const char *wkim_version(void); /* of the library, as "0.1.0" */

#ifdef __cplusplus
}
#endif
#endif
