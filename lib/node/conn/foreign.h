/* The inside of a wkim_session, which foreign.c and tunnel.c share. */
#ifndef WK_NODE_CONN_FOREIGN_H
#define WK_NODE_CONN_FOREIGN_H
#include <pthread.h>
#include "node/conn/conn.h"

#define WK_FOREIGN_OUT_BYTES_MAX 4194304u

enum { WK_FOREIGN_FRAME_BINARY, WK_FOREIGN_FRAME_TEXT, WK_FOREIGN_FRAME_OF_TUNNEL };

struct wkim_session {
    pthread_mutex_t lock;
    _Atomic uint32_t refs; /* transport side, shard side, notification under way */
    struct wkim_node *node;
    struct wk_conn *conn;   /* shard side; NULL once it closed */
    struct wk_shard *shard; /* where conn lives */
    void (*on_ready)(void *user);
    void *user;
    struct wk_notice *notice;     /* which on_ready raises, if there is a queue */
    struct wk_buf in, out;        /* out: u32 length, u8 kind, frame ... */
    const struct wk_quota *quota; /* of conn, at its last flush */
    uint32_t in_max;
    struct wk_buf current; /* transport side: frames being drained */
    size_t current_at;
    uint64_t drained;         /* transport side: bytes of all frames so far */
    _Atomic uint64_t written; /* of these; all, unless the transport calls wk_foreign_written */
    bool tells_written;
    _Atomic bool began_binary;  /* wk_foreign_begins_binary */
    _Atomic bool has_tunnel;    /* wk_tunnel_consider */
    _Atomic uint32_t in_tunnel; /* places that are taken; each holds a reference */
    bool overrun;               /* an event of the tunnel did not fit, so the connection ends */
    size_t unpulled;            /* bytes of responses that the tunnel holds, under the lock */
    size_t draining;            /* bytes of current, under the lock */
    uint32_t in_held;           /* memory of in, counted while it is no client yet */
    uint32_t in_queued;         /* the same for a user, beyond one piece */
    bool posted;                /* notification under way */
    bool started, ended, closing, starved;
    bool tell_drained; /* the shard is to flush again when `out` is taken */
    bool alive;        /* only notes that the client is alive: no bytes were fed */
    struct wk_post post;
};

static inline void wk_foreign_unref(struct wkim_session *s)
{
    if (atomic_fetch_sub(&s->refs, 1) != 1)
        return;
    pthread_mutex_destroy(&s->lock);
    wk_buf_fini(&s->in);
    wk_buf_fini(&s->out);
    wk_buf_fini(&s->current);
    wk_free(s);
}

/* Under the lock.  Like a socket that becomes ready, it does not end a rest of the shard. */
static inline void wk_foreign_notify_shard(struct wkim_session *s)
{
    if (s->posted || s->ended || !s->shard)
        return;
    s->posted = true;
    atomic_fetch_add(&s->refs, 1);
    wk_shard_post_unhurried(s->shard, &s->post);
}

static inline void wk_foreign_tell_transport(struct wkim_session *s)
{
    void (*fn)(void *) = s->on_ready;
    if (fn)
        fn(s->user);
}
#endif
