/* What the files of the plugin host share.  All of it runs on the host's thread unless noted. */
#ifndef WK_PLUGIN_INTERNAL_H
#define WK_PLUGIN_INTERNAL_H

#include <event2/event.h>
#include <jansson.h>
#include <pthread.h>
#include <wkim/wkim.h>

#include "base/json.h"
#include "base/clock.h"
#include "base/limits.h"
#include "base/list.h"
#include "base/logger.h"
#include "im/deliver/tap.h"
#include "plugin/plugin.h"
#include "plugin/wire.h"

#define PLUGIN_BACKLOG_MAX ((size_t)64 << 20) /* bytes in each queue */
#define PLUGIN_CALL_MS 5000                   /* for a route, or one message of PersistAfter */
#define PLUGIN_CONTROL_MS 3000                /* to start, to stop and to take a configuration */
/* In a record: the server did not start this plugin, so no file says whether it is installed. */
#define PLUGIN_EXTERNAL "external"

enum plugin_hook { PLUGIN_SEND = 1, PLUGIN_PERSIST_AFTER = 2, PLUGIN_RECEIVE = 4 };

/* Work that another thread hands to the host.  `run` owns it. */
struct plugin_job {
    struct wk_list link;
    void (*run)(struct wk_plugins *h, struct plugin_job *job);
};

/* The tag of a call into the node. */
struct plugin_wait {
    void (*then)(struct plugin_wait *wait, const wkim_reply *reply);
};

struct plugin_conn {
    struct wk_list link; /* in conns */
    struct wk_list rank; /* in running, while it is the newest connection of its number */
    struct wk_plugins *host;
    struct bufferevent *socket;
    pid_t group;                         /* the peer's process group */
    char no[WK_PLUGIN_NO_BYTES_MAX + 1]; /* empty unless it is registered */
    unsigned hooks;                      /* enum plugin_hook */
    int32_t priority;
    bool persist_sync, reply_sync, closing;
    uint64_t send_failed_ms; /* when its last Send call refused a message by failing, or 0 */
    struct wk_map pending;   /* our requests, by id */
    struct wk_list pending_order;
    size_t n_requests; /* its requests under way */
    struct wk_map streams;
    struct evbuffer *persist_backlog;    /* for each message its size, then a batch of it alone */
    size_t persist_awaited;              /* messages in the request that is under way */
    bool persist_probing, persist_paced; /* whether it serves the request form; see persist.c */
    size_t persist_calls;                /* since the last response */
};

/* A request from a plugin, until it is answered. */
struct plugin_request {
    struct wk_list link;
    struct plugin_wait wait;
    struct wk_plugins *host;
    struct plugin_conn *conn; /* NULL once that has closed */
    uint64_t id;
    struct wk_arena arena;
    void *in; /* the unpacked body */
    struct wk_buf out;
    size_t index; /* the handler's */
    void (*then)(struct plugin_request *r, const wkim_reply *reply);
};

struct plugin_route {
    const char *path;
    const ProtobufCMessageDescriptor *body;
    void (*handle)(struct plugin_request *r);
};

struct wk_plugins {
    wkim_node *node;
    const wkim_config *config;
    struct wk_out_tls *tls;
    const struct wk_log *log;
    uint64_t node_id;
    uint32_t send_timeout_ms;
    char *folder, *sandbox, *state_folder, *socket_path;

    pthread_t thread;
    _Atomic bool started, stopping;
    pthread_mutex_t lock; /* guards the next five */
    struct wk_list inbox, operations;
    struct wk_filter_state shown; /* in the verdict */
    bool ready;
    pthread_cond_t became_ready;
    int inbox_fd;
    struct event_base *base;
    struct event *inbox_event, *queue_event, *tick;
    wkim_queue *queue;
    uint64_t started_ms, stopped_ms, scan_ms, next_id;
    uint64_t warned_ms, n_warnings; /* within the second since warned_ms */

    struct evconnlistener *listener;
    void (*on_accept)(struct wk_plugins *h, int fd, pid_t group);
    struct wk_list conns;   /* oldest first */
    struct wk_list running; /* by priority, then number */
    unsigned hooks;         /* of all running plugins */
    struct wk_list requests, files;
    json_t *records; /* by plugin number; NULL if the file is unreadable */

    bool is_absent;    /* an expected filter is not connected */
    uint64_t absences; /* how often that was found */
    struct wk_filter_state last_absent;

    struct im_tap tap;
    _Atomic size_t message_bytes; /* of all struct plugin_message */
    struct plugin_receiver *receiver;
    struct plugin_installer *installer;
    _Atomic uint64_t stats[WK_PLUGINS_STATS];
};

/* NOLINTBEGIN(bugprone-macro-parentheses): `it` is declared */
#define PLUGIN_EACH(it, head)                                                                      \
    for (struct wk_list *it = (head)->next; (it) != (head); (it) = (it)->next)
/* NOLINTEND(bugprone-macro-parentheses) */

static inline struct timeval plugin_timeval(uint64_t ms)
{
    return (struct timeval){ (time_t)(ms / 1000), (suseconds_t)(ms % 1000 * 1000) };
}

/* inbox.c */
struct plugin_message {
    struct plugin_job job;
    struct im_parcel *parcel;
};
/* Any thread.  Takes the parcel.  NULL: it was dropped. */
struct plugin_message *plugin_message_new(struct wk_plugins *h, struct im_parcel *parcel);
void plugin_message_free(struct wk_plugins *h, struct plugin_message *m);
void plugin_post(struct wk_plugins *h, struct plugin_job *job); /* any thread */
void plugin_run_jobs(struct wk_plugins *h);

/* log.c */
void plugin_count_drops(struct plugin_conn *c, size_t n);
void plugin_log(const struct wk_plugins *h, int level, const char *event, const char *plugin,
                wkim_slice text); /* any thread */
/* For what a plugin can cause at any rate: at most ten lines a second. */
void plugin_warn(struct wk_plugins *h, const char *event, const char *plugin, wkim_slice text);

/* socket.c */
const char *plugin_socket_open(struct wk_plugins *h); /* NULL if it is open, else the cause */
void plugin_socket_close(struct wk_plugins *h);

/* conn.c.  After a failure `body` is its description. */
typedef void (*plugin_done)(void *user, int code, wkim_slice body);
size_t plugin_conn_unsent(const struct plugin_conn *c);
bool plugin_conn_write(struct plugin_conn *c, const struct plugin_frame *f);
/* If it returns true, `done` runs once, later.  Without `done` the response is ignored. */
bool plugin_conn_ask(struct plugin_conn *c, const char *path, wkim_slice body, uint64_t timeout_ms,
                     plugin_done done, void *user);
void plugin_conn_resolve(struct plugin_conn *c, const struct plugin_frame *f); /* a response */
void plugin_conn_fail_pending(struct plugin_conn *c, const char *cause);

/* session.c */
void plugin_conn_new(struct wk_plugins *h, int fd, pid_t group);
void plugin_conn_close(struct plugin_conn *c, const char *cause);

/* registry.c */
bool plugin_name_is_valid(wkim_slice name);
struct plugin_conn *plugin_find(const struct wk_plugins *h, wkim_slice no); /* a running one */
int plugin_order(const struct plugin_conn *c, int32_t priority, const char *no);
void plugin_register(struct plugin_conn *c, const Pdk__PluginInfo *info);
void plugin_unregister(struct plugin_conn *c);
void plugin_ask_to_stop(struct plugin_conn *c);

/* start.c */
void plugin_call_start(struct plugin_request *r);

/* records.c */
void plugin_records_load(struct wk_plugins *h);
/* Takes `record`; NULL deletes it.  After a failure (errno) nothing has changed. */
bool plugin_records_put(struct wk_plugins *h, const char *no, json_t *record);
json_t *plugin_record_new(const Pdk__PluginInfo *info, const json_t *old, bool is_external);
json_t *plugin_record_configure(json_t *record, wkim_slice text, wkim_error *err);
json_t *plugin_record_masked(const json_t *record);
void plugin_json_dump(struct wk_buf *out, const json_t *value);
bool plugin_json_is_text(const json_t *value, const char *text);

/* request.c.  A handler calls one of finish, end, fail and await. */
void plugin_request_handle(struct plugin_conn *c, const struct plugin_route *route,
                           const struct plugin_frame *f);
void plugin_request_finish(struct plugin_request *r,
                           const ProtobufCMessage *more); /* r->out first */
void plugin_request_end(struct plugin_request *r, uint32_t status, wkim_slice body);
void plugin_request_fail(struct plugin_request *r, const char *text);
/* `rc` is the result of a call tagged with &r->wait.  Runs `then` if it succeeds, else fails r. */
void plugin_request_await(struct plugin_request *r, int rc,
                          void (*then)(struct plugin_request *r, const wkim_reply *reply));

/* messages.c */
Pdk__Message plugin_message_of(const wkim_message *m);
void plugin_send_message(struct plugin_request *r, uint8_t setting,
                         void (*then)(struct plugin_request *r, const wkim_reply *reply));
void plugin_call_send(struct plugin_request *r);
void plugin_call_history(struct plugin_request *r);
void plugin_call_conversations(struct plugin_request *r);

/* stream.c */
void plugin_call_stream_open(struct plugin_request *r);
void plugin_call_stream_write(struct plugin_request *r);
void plugin_call_stream_close(struct plugin_request *r);
void plugin_streams_abort(struct plugin_conn *c);

/* cluster.c */
void plugin_call_cluster(struct plugin_request *r);
void plugin_call_leaders(struct plugin_request *r);
void plugin_call_forward(struct plugin_request *r);

/* persist.c */
void plugin_observe(struct im_tap *tap, struct im_parcel *parcel); /* @shard */
bool plugin_persist_flush(struct wk_plugins *h); /* false: a plugin is still at work */

/* receive.c */
bool plugin_receiver_new(struct wk_plugins *h);
void plugin_receiver_add(struct plugin_receiver *r, struct plugin_message *m); /* takes m */
void plugin_receiver_free(struct plugin_receiver *r);

/* filters.c */
bool plugin_fails_open(const struct wk_plugins *h, const char *no);
/* Call it after a change of the running plugins, their records or their files. */
void plugin_filters_update(struct wk_plugins *h);

/* send.c */
int plugin_send_install(struct wk_plugins *h);

/* operation.c */
void plugin_operations_open(struct wk_plugins *h);

/* files.c */
bool plugin_file_name_is_valid(const char *name);
void plugin_files_tick(struct wk_plugins *h);
/* Also true before the first scan of the folder, and for a few seconds after a removal. */
bool plugin_file_is_installed(const struct wk_plugins *h, const char *name);
bool plugin_files_starting(const struct wk_plugins *h);
const char *plugin_file_of(const struct plugin_conn *c); /* NULL: started by somebody else */
uint64_t plugin_file_restarts(const struct wk_plugins *h, const char *name);
bool plugin_file_delete(struct wk_plugins *h, const char *name); /* false: errno */

/* spawn.c: the id of the process and of its group, or -1 and errno. */
pid_t plugin_spawn(const struct wk_plugins *h, const char *name);

/* install.c */
void plugin_installer_start(struct wk_plugins *h);
void plugin_installer_free(struct plugin_installer *installer);

#endif
