/* Inside of the streams: their threads and one connection.
 *
 * Threads: everything belongs to the thread of the connection, except the fields that say
 * otherwise. */
#ifndef WK_LISTEN_STREAM_CONN_H
#define WK_LISTEN_STREAM_CONN_H

#include <event2/event.h>
#include <event2/event_struct.h>
#include <pthread.h>
#include <stdatomic.h>

#include "base/list.h"
#include "listen/ready.h"
#include "listen/stream.h"
#include "listen/ws_deflate.h"
#include "listen/ws_frame.h"
#include "listen/ws_inflate.h"
#include "listen/ws_request.h"
#include "node/node.h"
#include "node/service/tunnel.h"

enum wk_stream_at {
    WK_STREAM_HANDSHAKE, /* of TLS */
    WK_STREAM_REQUEST,   /* of WebSocket */
    WK_STREAM_OPEN,      /* it has a session */
    WK_STREAM_LEAVING    /* its last bytes are being written; what the client sends is discarded */
};

enum wk_stream_end {   /* what happens when the last bytes are written */
    WK_STREAM_END_WAIT, /* for the other side's close frame */
    WK_STREAM_END_SHUT, /* close the sending side, wait until the client closes */
    WK_STREAM_END_NOW
};

struct wk_stream {
    struct wk_ready_link link; /* first: a link is its connection */
    struct wk_stream *prev, *next;
    struct wk_list turn; /* in a fair queue of its thread; its socket is not watched meanwhile */
    struct wk_wait stranger; /* in the pool of its thread until it has a session */
    const struct wk_quota *quota; /* of its session, as of the last frame */
    struct wk_stream_thread *thread;
    struct event io;    /* waits for `want` */
    struct event timer; /* of the way to the session, and of leaving */
    SSL_CTX *tls;       /* owned, until its handshake begins */
    SSL *ssl;           /* NULL: plain; owned */
    wkim_session *session;
    char *proxied;                   /* "ip:port" from a PROXY header, or NULL; owned */
    struct wk_ws_deflater *deflater; /* from the first compressed message to the client */
    struct wk_ws_inflater *inflater; /* while a compressed message of the client is read */
    uint64_t accepted_ms;
    size_t held; /* bytes that count towards limits.loginMemory here, not in its session */
    size_t queued; /* bytes of `in` that count towards the bound on unanswered input */
    int fd;
    short want;
    struct wk_ws_compression compression;
    uint8_t at;       /* enum wk_stream_at */
    uint8_t listener; /* enum wkim_listener */
    uint8_t ws;       /* 1: frames of WebSocket around the protocol */
    uint8_t fed;      /* bytes of the client were offered to its session */
    uint8_t told;     /* a frame of the node was sent */
    uint8_t turns;    /* times it was served, up to what a login needs */
    uint8_t controls, second; /* control frames it sent until then; afterwards in this second */
    uint8_t blocked;  /* the session takes nothing at present */
    uint8_t end;      /* enum wk_stream_end, while it leaves */
    uint8_t ssl_writes; /* OpenSSL can only go on when the socket takes bytes */
    uint8_t long_hello; /* its handshake may hold WK_TLS_HELLO_BYTES */
    uint8_t second_hello; /* it has begun another handshake */
    struct wk_stream_bytes {
        uint8_t *p; /* owned */
        size_t n, at;
    } in, out;        /* not taken yet by the session, by the socket */
    size_t in_plain;  /* bytes of `in` that are unmasked payload already */
    union {
        struct wk_ws_look look;
        struct wk_ws_frames frames;
    };
};

struct wk_stream_thread {
    struct wk_streams *owner;
    pthread_t id;
    int running;
    bool handshakes; /* it runs TLS handshakes and passes the connections on */
    struct event_base *base;
    struct wk_ws_deflate_pool *deflaters; /* NULL without wsCompression */
    int wake_fd;
    struct event *wake;
    struct wk_ready ready;
    struct wk_stream conns; /* circular */
    struct wk_pool strangers;
    int n_leaving;         /* in WK_STREAM_LEAVING */
    struct wk_fair turns[WK_CLASSES]; /* used by the classes that have a time slice */
    int rest_fd;           /* a timer: those that wait may go on */
    uint64_t rest_ends_us; /* no turns before it */
    struct event *rest;
    uint8_t *buf;          /* WK_STREAM_BUF_BYTES: what is read, what is written */
    pthread_mutex_t lock;  /* of accepted */
    struct wk_stream accepted; /* circular */
    int n_accepted;            /* under the same lock */
    atomic_int n_conns;    /* read by any thread */
    atomic_int stopping;   /* 1: say goodbye to everybody, 2: leave the loop */
};
#define WK_STREAM_BUF_BYTES 65536

/* TLS handshakes have threads of their own, which get the processor after all others: one costs a
 * signature, and whoever sends old bytes again may have any number of them. */
struct wk_streams {
    wkim_node *node;
    const struct wk_trust *trust;
    uint64_t login_ms;
    int compress;      /* wsCompression */
    int strangers_max; /* of a thread; as many may be leaving */
    struct wk_stream_thread *threads; /* owned: n_threads for clients, as many for handshakes */
    size_t n_threads;
    atomic_size_t next_thread, next_handshake;
    atomic_int closing;
};

void wk_stream_give_turns(struct wk_stream_thread *t); /* to those that wait, and to new ones */
void wk_stream_ready(struct wk_stream *c); /* the session has output, or takes input again */
void wk_stream_goodbye(struct wk_stream *c);
void wk_stream_free(struct wk_stream *c);

/* stream_queue.c: connections on their way to a thread.  By any thread; of more than fit the oldest
 * ends. */
void wk_stream_wake(void *thread);
void wk_stream_wake_at(struct wk_stream_thread *t, uint64_t at_us); /* by that thread only */
void wk_stream_enqueue(struct wk_stream_thread *t, struct wk_stream *c);
void wk_stream_enqueue_next(struct wk_stream *c); /* each thread that serves clients in turn */
struct wk_stream *wk_stream_take_accepted(struct wk_stream_thread *t); /* NULL: none */
void wk_stream_free_accepted(struct wk_stream *c);

/* stream_io.c: > 0 bytes; 0: not now; -1: the connection is gone. */
ssize_t wk_stream_read(struct wk_stream *c, void *buf, size_t cap);
ssize_t wk_stream_write(struct wk_stream *c, const void *p, size_t n);
int wk_stream_handshake(struct wk_stream *c); /* 1: done */
void wk_stream_shut(struct wk_stream *c);     /* nothing more is written */
/* Consumes the PROXY header of a trusted peer, if there is one.  -1: it is malformed. */
int wk_stream_read_proxy(const struct wk_trust *trust, struct wk_stream *c);
/* "ip:port" of the client, forwarding headers of trusted proxies honoured; r may be NULL; out has
 * WK_ADDR_TEXT. */
void wk_stream_remote(const struct wk_trust *trust, const struct wk_stream *c,
                      const struct wk_ws_request *r, char *out);
/* The status of a health check, or 503 while the node refuses logins.  0: it may be upgraded. */
int wk_stream_status(const struct wk_stream *c, const char *head, size_t n);

#endif
