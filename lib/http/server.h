/* Inside the HTTP room: the object behind wk_http, its threads and what was read from the
 * configuration.  A thread owns its event base, its queue and its requests. */
#ifndef WK_HTTP_SERVER_H
#define WK_HTTP_SERVER_H

#include "http/http.h"

#include "config/compat.h"
#include "http/advertise.h"
#include "http/auth/accounts.h"
#include "http/auth/attempts.h"

#include "http/jsonbuf.h"
#include "http/reading.h"
#include "quota/fair.h"
#include "quota/pool.h"
#include "quota/quota.h"
#include "http/work.h"

#include <event2/event.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>

#define WK_HTTP_THREADS_MAX 8
#define WK_HTTP_HEADERS_MAX (64 * 1024) /* bytes of the header of a request */
#define WK_HTTP_IDLE_S 120              /* a silent connection is closed after this */

/* Texts are owned. */
struct wk_http_options {
    char *api_addr, *manager_addr, *demo_addr; /* "": not served */
    char *_Atomic token;                       /* of wk_auth_tokens; see wk_http_reload_token */
    char *manager_uid;
    char *mode;
    struct wk_advertise_options advertise;
    char *backup_dir;
    char *config_json;    /* every key with its value, secrets masked; only with debug_on */
    int64_t tag_expire_ms;
    int shows_mentions; /* conversations have mention_seq */
    int64_t edit_window_ms, revoke_window_ms;
    int64_t body_max;     /* bytes */
    int64_t requests_max; /* under way, per thread */
    int64_t memory_max;   /* bytes of all requests that are not answered */
    int64_t alone_max;    /* replaces that for one request while the others hold little */
    int64_t bodies_max;   /* bytes of the connections that wait for their client */
    int64_t reads_max;    /* bytes of all responses to reads */
    int64_t conns_max;    /* connections */
    uint64_t files_below; /* a socket with this number or above needs another one to go */
    uint32_t request_s;   /* for a complete request, plus 1 s per 16 KiB */
    int threads;
    int send_async;
    int manager_on, metrics_on_api, cmd_sync_off;
    int batch_on, debug_on;
    int cmd_legacy_id; /* command channel ids as v2 shows them */
    int trace_on, loki_on, prometheus_on, stress_on;
    int robot_on;
    bool is_open, same_origin, open_sign_in;
    bool compat[WK_COMPAT_SWITCHES], preset[WK_PRESETS];
};

int wk_http_options_read(struct wk_http_options *o, const wkim_config *cfg, wkim_error *err);
void wk_http_options_fini(struct wk_http_options *o);

/* Which listener a request came in by. */
enum wk_http_side { WK_SIDE_API, WK_SIDE_MANAGER, WK_SIDE_DEMO, WK_SIDE_CLIENT };
#define WK_HTTP_SIDES 4

struct evconnlistener;
struct wk_chunk;
struct wk_http_conn;
struct wk_req;

struct wk_http_listener {
    struct wk_http_thread *thread;
    enum wk_http_side side;
    int64_t body_max; /* bytes */
    struct evconnlistener *socket;
    struct event *retry; /* accepts again after a pause */
    int accepted;        /* since the last one */
};

struct wk_http_thread {
    struct wk_http *http;
    pthread_t id;
    int running; /* id is joinable */
    struct event_base *base;
    struct wk_http_listener listeners[WK_HTTP_SIDES];
    wkim_queue *queue;
    struct event *queue_event;
    int stop_fd; /* eventfd, written by wk_http_stop */
    struct event *stop_event;
    wkim_reply *reply;      /* owned while its continuation runs, unless render.c takes it */
    struct wk_readings readings;
    struct wk_work_done done;
    struct event *done_event;
    /* runs after the events that became due together with the first call */
    struct event *round_event;
    int holding;               /* calls are held back until round_event */
    int stopping;
    struct wk_chunk *spare; /* memory for requests to come, memory.c */
    int n_spare;
    struct wk_req *reqs; /* under way, doubly linked */
    int64_t n_reqs;
    STAILQ_HEAD(, wk_req) pages; /* of these, those that wait for their turn */
    int64_t n_pages;
    struct event *page_event;
    struct wk_list unfetched; /* responses on WebSockets that have pieces left, client/tunnel.c */
    TAILQ_HEAD(, wk_http_conn) conns;
    /* Of these, strangers whose sockets are ready: before their first read, and behind it. */
    struct wk_fair turns[2];
    int first_reads; /* that did not wait, in this round */
    struct event *turn_event;
    size_t n_conns, conns_max;
    struct wk_pool waiting[2]; /* of conns: strangers, and those that have shown credentials */
    size_t waiting_max[2];        /* bytes that they may hold */
    _Atomic uint64_t waiting_bytes; /* that both hold, for other threads */
    struct event *second;
    uint32_t now_s;         /* seconds that the thread runs */
    uint32_t cut_logged_s;  /* now_s + 1 when the log last told of a response that was cut */
    int evicting;           /* wk_conn_sweep walks through the connections */
    struct wk_jsonbuf head; /* of the answer being made */
    uint8_t bytes[65536];   /* just read */
};

#define WK_HTTP_BUCKETS 15 /* of durations, bounds in metrics.c */
/* Counters of one route for /metrics: by class of status (1xx..5xx), and times. */
struct wk_http_count {
    _Atomic uint64_t by_class[6];
    _Atomic uint64_t bucket[WK_HTTP_BUCKETS], sum_us;
};

/* Processor time at the last look, for a percentage. */
struct wk_http_cpu {
    pthread_mutex_t lock;
    double at_s, cpu_s, percent;
};

/* Counters at a moment, for the rates of /top. */
struct wk_top_sample {
    uint64_t ms; /* monotonic; 0: none */
    uint64_t in_msgs, out_msgs, in_bytes, out_bytes, log_syncs;
};

/* How manager/ takes part in every request, for the audit log and for relaying. */
struct wk_http_middleware {
    void (*arrived)(struct wk_req *r);
    bool (*divert)(struct wk_req *r); /* true: it runs instead of the handler */
    /* Only if r->actor or r->relayed is set.  body NULL: the request ends without an answer. */
    void (*ended)(struct wk_req *r, int status, const struct wk_jsonbuf *body);
};

/* /message/send to the channels with one hash (api/message.c). */
#define WK_HTTP_SEND_CELLS 1024
struct wk_http_sends {
    _Atomic uint32_t unfinished;
    _Atomic int64_t sync_until_ns;
};

#define WK_HTTP_IGNORED_MAX 100

struct wk_http {
    wkim_node *node; /* borrowed */
    struct wk_http_host host;
    struct wk_http_options opt;
    struct wk_accounts *_Atomic accounts; /* owned; see wk_http_reload */
    struct wk_attempts attempts;
    struct wk_client_api *client_api; /* owned */
    void (*handle)(struct wk_req *r); /* validates a request, and runs its handler */
    struct wk_workers workers;
    pthread_mutex_t transfers_lock;
    LIST_HEAD(, wk_transfer) transfers; /* those under way, transfer/transfer.c */
    struct wk_http_retired *retired;      /* old values, freed at the end */
    struct wk_history *history;   /* owned; of the first thread */
    const struct wk_http_middleware *middleware; /* may be NULL */
    struct wk_operator *ops;      /* owned */
    struct wk_probe *probe;       /* owned; NULL: there are no other nodes */
    struct wk_robot *robot;       /* as history; NULL: nobody asked for it */
    struct wk_http_thread threads[WK_HTTP_THREADS_MAX];
    struct wk_http_count *counts; /* owned; one per route, then unknown paths, then transfers */
    _Atomic uint64_t refused;     /* requests answered 503 because too many were under way */
    _Atomic uint64_t not_local;   /* requests refused because there is no secret managerToken */
    _Atomic uint64_t under_way;   /* requests */
    _Atomic uint64_t connections;
    _Atomic uint64_t evicted;     /* connections and requests that ended to make room for others */
    _Atomic uint64_t late;        /* requests whose clients were too slow */
    _Atomic uint64_t stalled;     /* of these, clients that stopped reading their response */
    _Atomic uint64_t reads_waiting, reads_delayed; /* now, and since the start */
    _Atomic size_t owned[WK_READING_OWNERS]; /* of the read memory, by owner; reading.c */
    _Atomic size_t passed_on;                /* of those, what counts against WebSockets instead */
    uint64_t owner_seed;
    _Atomic int64_t memory;       /* bytes of requests under way, beside their bodies */
    _Atomic uint64_t bytes_in, bytes_out; /* bodies */
    _Atomic uint64_t failed_sends;
    _Atomic uint64_t ignored[WK_HTTP_IGNORED_MAX]; /* hashes of logged names, validate/names.c */
    struct wk_http_sends sends[WK_HTTP_SEND_CELLS];
    struct wk_http_cpu cpu;
    _Atomic uint64_t epoch;       /* the content epoch, api/epoch.c */
    _Atomic bool epoch_known;
    uint64_t start_ms;            /* Unix time */
    pthread_mutex_t top_lock;     /* of top: the last two samples, older first */
    struct wk_top_sample top[2];
};

/* Calls of this round of the thread reach the node together: when round_event releases them. */
void wk_http_thread_hold(struct wk_http_thread *t);
void wk_http_thread_release(struct wk_http_thread *t);
/* The last request of a stopping thread was answered. */
void wk_http_thread_idle(struct wk_http_thread *t);
int64_t wk_http_now_ns(void); /* monotonic */
/* The timer fires when the sockets have been looked at once more.  0: no memory. */
int wk_http_next_round(struct event *e);

#endif
