/* Posts encoded calls to the nodes of a cluster, with failover and retries. */
#ifndef WK_REMOTE_TRANSPORT_H
#define WK_REMOTE_TRANSPORT_H

#include <wkim/remote.h>

#include "base/buf.h"
#include "base/list.h"

#define WK_TRANSPORT_LANES 8

enum wk_job_kind {
    WK_JOB_WRITE,   /* sent at most once */
    WK_JOB_MESSAGE, /* the server recognizes a repeat */
    WK_JOB_READ,
    WK_JOB_PROBE /* a read that tries each node once, briefly */
};

struct wk_job {
    const char *function; /* static */
    enum wk_job_kind kind;
    uint32_t lane; /* 1 to WK_TRANSPORT_LANES: keeps its order and may be batched; else 0 */
    struct wk_buf arguments;
    /* The transport sets the rest. */
    struct wk_list link;
    wkim_queue *queue;
    wkim_reply *reply;
    uint64_t deadline_ms;
    uint64_t refused_by; /* a bit for each node */
    bool maybe_done;     /* a response was lost */
    bool alone;          /* its batch was too large */
};

struct wk_out_tls;
struct wk_rpc_transport;

/* Borrows tls.  Free *out also after an error. */
int wk_transport_new(struct wk_rpc_transport **out, const wkim_remote_options *options,
                     struct wk_out_tls *tls);
/* Any thread.  With WKIM_OK it owns job->arguments, and one reply will come. */
int wk_transport_add(struct wk_rpc_transport *t, const struct wk_job *job, wkim_queue *q,
                     uint64_t tag);
/* Refuses new calls, waits for the others, and fails those that are left. */
void wk_transport_stop(struct wk_rpc_transport *t, int timeout_ms);
size_t wk_transport_urls(const struct wk_rpc_transport *t); /* how many it has */
void wk_transport_free(struct wk_rpc_transport *t);         /* NULL allowed */
#endif
