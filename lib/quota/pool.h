/* An evicting pool: the connections of a thread that wait for their clients.  Decides which of them
 * is closed when memory, places or time run out.
 *
 * Connections are grouped by address, and the group that holds most loses its oldest connection
 * first.  So a client that fills the limits loses its own connections, while requests that come
 * without delay are never the oldest. */
#ifndef WK_QUOTA_POOL_H
#define WK_QUOTA_POOL_H

#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>

enum wk_wait_for {
    WK_WAIT_NOBODY, /* nobody: its request is being handled */
    WK_WAIT_IDLE,   /* for the next request, which may never come */
    WK_WAIT_CLIENT  /* for a whole request, or until the client has taken its answer */
};

struct wk_wait { /* one connection; zeroed at first */
    TAILQ_ENTRY(wk_wait) link;
    size_t bytes;     /* memory that it holds */
    uint64_t moved;   /* bytes that came or went since it waits */
    uint32_t since_s; /* time at which the wait began */
    uint8_t group;    /* of its address, below WK_WAIT_GROUPS */
    uint8_t what;     /* enum wk_wait_for */
};

TAILQ_HEAD(wk_wait_list, wk_wait);

#define WK_WAIT_GROUPS 64
struct wk_wait_group {
    struct wk_wait_list light, heavy; /* without and with memory, each in order of arrival */
    struct wk_wait_list idle;         /* oldest first */
    size_t n, n_idle, bytes;
};

struct wk_pool {
    struct wk_wait_group groups[WK_WAIT_GROUPS];
    size_t n, n_idle; /* n: those that wait for a client; n_idle: those that idle */
    size_t bytes;     /* of all connections, whatever they wait for */
};

void wk_pool_init(struct wk_pool *w);
/* From now on x waits for `what`; its time begins anew when that is something else. */
void wk_pool_set(struct wk_pool *w, struct wk_wait *x, enum wk_wait_for what, uint32_t now_s);
/* Notes that x holds so many bytes now. */
void wk_pool_hold(struct wk_pool *w, struct wk_wait *x, size_t bytes);

/* The connection to close next.  NULL: there is none. */
struct wk_wait *wk_pool_heaviest(struct wk_pool *w); /* of those that hold memory */
struct wk_wait *wk_pool_oldest(struct wk_pool *w); /* of those that wait for their client */
struct wk_wait *wk_pool_idlest(struct wk_pool *w);   /* of those between two requests */

/* Calls late(x, arg) for each that idles for idle_s, or whose client took more than wait_s and a
 * second for each WK_WAIT_RATE bytes.  late may remove x from the lists, and no other. */
#define WK_WAIT_RATE 16384
void wk_pool_sweep(struct wk_pool *w, uint32_t now_s, uint32_t idle_s, uint32_t wait_s,
                   void (*late)(struct wk_wait *x, void *arg), void *arg);

#endif
