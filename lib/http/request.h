/* One HTTP request from its arrival to its answer, and the calls into the library it makes.
 *
 * wk_req_admit decides by the head alone whether the request is allowed; only then its body is
 * read. A handler either answers (answer.h) before it returns, or starts calls with wk_req_call;
 * their continuations answer or start more.  The request is freed when it is answered and no call
 * is under way.  A read that does not fit into memory is stopped, and its handler runs again later
 * (reading.h).  When the client goes away the calls run to their end and the answer is dropped. */
#ifndef WK_HTTP_REQUEST_H
#define WK_HTTP_REQUEST_H

#include "http/head.h"
#include "http/server.h"

#include <jansson.h>

struct wk_req;
struct wk_route;

/* One call under way; `user` of the wkim_* function. */
struct wk_http_call {
    struct wk_req *req;
    void (*then)(struct wk_http_call *c, const wkim_reply *reply);
    size_t index; /* the handler's */
};

struct wk_chunk;
struct wk_client_call;
struct wk_parse;

struct wk_bytes {
    char *p; /* owned; memory.h */
    size_t n, cap;
    int mapped;
};

struct wk_req {
    struct wk_http_thread *thread;
    struct wk_http_listener *listener;
    struct wk_http_conn *conn; /* NULL: answered, or the client is gone */
    struct wk_client_call *exchange; /* in place of conn, for a WebSocket; NULL once answered */
    struct wk_head head;
    struct wk_bytes body;
    struct wk_jsonbuf fields; /* of the answer, beside those that every answer has */
    const struct wk_route *route;
    struct wk_req *prev, *next;
    struct wk_reading reading;
    STAILQ_ENTRY(wk_req) turn; /* in pages of its thread */
    json_t *root;            /* owned; the parsed body, json_body.c */
    size_t root_bytes;       /* charged for it */
    struct wk_parse *parse;  /* the result when another thread parsed the body, decode.c */
    struct wk_chunk *memory; /* owned; wk_req_alloc */
    struct wk_http_call call; /* for handlers with one call at a time */
    void *state;             /* the handler's, in memory of wk_req_alloc */
    void (*state_free)(void *state);
    struct event *timer; /* owned; wk_req_after */
    void (*on_timer)(struct wk_req *r);
    struct wk_status *cluster; /* owned; set by wk_req_cluster */
    wkim_reply *group;         /* owned; set by wk_group_load */
    const char *failed_text; /* text for a failed call whose code has none */
    wkim_slice params[2];    /* path parameters, decoded */
    size_t calls;            /* under way */
    uint64_t began_us;       /* metrics.h */
    char *text;              /* owned; the head when it is long, of text_cap bytes */
    size_t text_cap;
    struct wk_relayed *relayed; /* another node waits for the answer; conn is NULL */
    bool from_program; /* that handle is of a call of the library, not of another node */
    char *client;               /* the caller's address, once it is noted */
    const char *actor;          /* for the audit log; NULL: nothing is recorded */
    wkim_slice user;            /* the caller on the client port; empty elsewhere */
    uint8_t device_flag;        /* of that caller */
    wkim_slice device_id;       /* as that caller or, after a full check, the token names it */
    struct wk_attempt *attempt; /* until that caller's token has passed (client/short_path.c) */
    bool paid;                  /* that caller's rate has been charged for this request */
    uint8_t audit;              /* enum wk_audit_mode */
    bool by_demo_port; /* a request of the client API that came in there (demo_open.h) */
    bool is_transfer; /* it has no route, and reads its body itself (transfer/transfer.h) */
    uint8_t answered;
    uint8_t started; /* it is counted in n_reqs of its thread */
    uint8_t away;    /* another thread works for it */
};

/* A request with this head, or NULL and the HTTP status that refuses it. */
struct wk_req *wk_req_new(struct wk_http_conn *c, struct wk_http_listener *l, wkim_slice text,
                          int *status);
/* 1: the request is allowed.  0: it has been refused, answered and freed. */
int wk_req_admit(struct wk_req *r);
/* Answers a health check on a public port, which gives no details.  False: it is not one. */
bool wk_req_answer_health(struct wk_req *r);
/* The thread stops, and will not read this request's body. */
bool wk_req_comes_too_late(const struct wk_req *r);
/* 0: the method has no body; if one comes, it is not read. */
int wk_req_reads_body(const struct wk_req *r);
/* Call when the request is complete: runs its handler. */
void wk_req_handle(struct wk_req *r);
/* Runs a read that has waited for memory, or refuses it if it has got no turn.  May free it. */
void wk_req_resume(struct wk_req *r);
/* Takes back what a run of the handler has left, and all but `fields` bytes of r->fields.  The
 * parsed body stays.  No call may be under way. */
void wk_req_reset(struct wk_req *r, size_t fields);
void wk_req_answer_busy(struct wk_req *r); /* 503: too many requests */
void wk_req_next_page(struct wk_http_thread *t); /* on page_event */
/* Answers a request whose body will not be complete. */
void wk_req_refuse(struct wk_req *r, int status, const char *text);
void wk_req_client_gone(struct wk_req *r);
/* Frees the request if it is answered and no call is under way. */
void wk_req_settle(struct wk_req *r);
/* Keeps the request and calls `then` after the pause.  0: the request must be answered now, because
 * its client is gone, its thread is stopping or there is no memory. */
int wk_req_after(struct wk_req *r, uint64_t pause_us, void (*then)(struct wk_req *r));
/* Frees a request whose calls will not be answered any more.  Call when its thread ends. */
void wk_req_drop(struct wk_req *r);

wkim_node *wk_req_node(const struct wk_req *r);
int64_t wk_req_time_s(const struct wk_req *r); /* the cluster's time, in Unix seconds */
wkim_queue *wk_req_queue(const struct wk_req *r);
const struct wk_http_options *wk_req_options(const struct wk_req *r);
bool wk_req_has_dialect(const struct wk_req *r); /* wukongim2 or wukongim3 */

/* Note a started call: rc is what the wkim_* function returned (its user pointer was c).  WKIM_OK:
 * then will run once, on this thread.  Otherwise the request has been answered with the failure. */
int wk_req_call(struct wk_http_call *c,
                void (*then)(struct wk_http_call *c, const wkim_reply *reply), int rc);
/* As wk_req_call but a failure is only returned. */
int wk_req_try(struct wk_http_call *c,
               void (*then)(struct wk_http_call *c, const wkim_reply *reply), int rc);

/* Zeroed memory that lives as long as the request; NULL when there is none. */
void *wk_req_alloc(struct wk_req *r, size_t n);

/* Value of a field of the head, "" without it.  Lives as long as the request. */
const char *wk_req_field(struct wk_req *r, const char *name);
/* A part of the query without escapes, in memory of the request.  0: a bad escape, or no memory. */
int wk_req_unescape(struct wk_req *r, wkim_slice text, wkim_slice *out);
/* First value of a query key, decoded; empty when absent.  Lives as long as the request. */
wkim_slice wk_req_query(struct wk_req *r, const char *key);
int wk_req_query_has(struct wk_req *r, const char *key);
/* Unparsable: 0; out of range: the nearest number. */
int64_t wk_req_query_i64(struct wk_req *r, const char *key);
uint64_t wk_req_query_u64(struct wk_req *r, const char *key);
uint8_t wk_req_query_u8(struct wk_req *r, const char *key);
/* Frees the body, which is not needed any more. */
void wk_req_free_body(struct wk_req *r);
bool wk_req_is_forwarded(const struct wk_req *r); /* it has a header that proxies add */
/* 1: the request comes from this host, and no proxy here passed it on for somebody else. */
int wk_req_is_local(const struct wk_req *r);
/* The caller's IP address: that of the socket, or what a proxy named in proxyProtocol.trusted says.
 * out has WK_ADDR_TEXT. */
void wk_req_client(const struct wk_req *r, char *out);

#endif
