/* What the files of this module share. */
#ifndef WK_LOOP_INTERNAL_H
#define WK_LOOP_INTERNAL_H
#include <pthread.h>
#include "loop/loop.h"

/* A thread puts off at most this many wake-ups, and makes further ones at once. */
#define WK_LOOP_WAITING_MAX 16

struct wk_loop {
    struct wk_shard *shard;
    struct event_base *base;
    struct event *wake_event, *timer_event;
    int wake_fd, timer_fd;
    pthread_t thread;
    bool started;
    _Atomic bool stop;

    /* Siblings read these times, which change under shard_lock. UINT64_MAX stands for none. */
    _Atomic uint64_t timer_at_ms; /* The timer descriptor is set to this time. */
    _Atomic uint64_t shared_ms;   /* A sibling's thread is to wake the shard at this time. */

    /* The thread that runs the shard holds this lock, which also guards the fields after it. */
    pthread_mutex_t shard_lock;
    bool slept;         /* the shard's clock was read before the last wait: it is stale */
    bool borrowed;      /* The holder runs a round in place of the loop's thread. */
    bool base_borrowed; /* The holder has base_lock too. */
    bool base_changed;  /* A borrower has changed the descriptors since the thread fell asleep. */

    /* The loop's thread holds this lock while it sleeps in libevent without the shard. */
    pthread_mutex_t base_lock;

    /* Only the loop's thread uses these. */
    bool asleep;
    uint64_t asleep_since_us;
    uint64_t spare_until_us; /* It may borrow until this time, if it stays awake. */
    struct wk_loop *waiting[WK_LOOP_WAITING_MAX]; /* Their wake-ups are put off, oldest first. */
    unsigned n_waiting;
};

/* These three are in wake.c. The last two need shard_lock. */
void wk_loop_signal(const struct wk_loop *l);
void wk_loop_arm(struct wk_loop *l, uint64_t at_ms);
void wk_loop_timer_fired(struct wk_loop *l);

/* The rest is in borrow.c. The loop's thread calls these two first and last, and has the shard in
 * between, except while it sleeps. */
void wk_borrow_thread_begins(struct wk_loop *l);
void wk_borrow_thread_ends(struct wk_loop *l);

/* This is the shard's wake function, for any thread. */
void wk_borrow_wake(void *loop);

/* Makes the wake-ups that the thread has put off. */
void wk_borrow_wake_all(struct wk_loop *l);

/* Runs or wakes the shards that wait, while the thread's own has work left. */
void wk_borrow_between_rounds(struct wk_loop *l);

/* Gives up the shard, and runs those that wait. The caller then blocks in libevent, and calls
 * wk_borrow_wake_up. Returns false if posts have come: the thread then still has its shard. */
bool wk_borrow_fall_asleep(struct wk_loop *l);

/* Takes the calling thread's shard back, if it is asleep. Each callback of libevent begins with
 * this. Returns false if the callback's descriptor may be gone: if not, it is reported again. */
bool wk_borrow_wake_up(void);

/* Whoever has the shard calls this before changing anything in the event base. */
void wk_borrow_base(struct wk_loop *l);
#endif
