/* What the files of this module share. */
#ifndef WK_LOOP_INTERNAL_H
#define WK_LOOP_INTERNAL_H
#include <pthread.h>
#include "loop/loop.h"

/* A thread puts off at most this many wake-ups, and makes further ones at once. */
#define WK_LOOP_WAITING_MAX 16

/* A thread gains spare time while it sleeps and spends it while it is awake, so it has some while
 * it is awake less than half of the time. This bounds both its savings and its debt. */
#define WK_LOOP_SPARE_MAX_US 2000

/* A round of this length has probably waited for something. The node then counts as held up for
 * so many times its length, up to the maximum. */
#define WK_LOOP_LONG_ROUND_US 20000
#define WK_LOOP_HELD_UP_TIMES 100
#define WK_LOOP_HELD_UP_MAX_US 60000000

struct wk_loop {
    struct wk_shard *shard;
    struct event_base *base;
    struct event *wake_event, *timer_event;
    int wake_fd, timer_fd;
    pthread_t thread;
    bool started;
    _Atomic bool stop;
    bool (*may_block)(const struct wk_shard *s); /* If it is NULL, every round may block. */

    /* Siblings read these times, which change under shard_lock. 0 stands for none. */
    _Atomic uint64_t round_began_us, held_up_until_us;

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
    uint64_t spare_max_us;   /* A test raises this, so that the speed of its host is no matter. */
    uint64_t spare_until_us; /* It may borrow until this time, if it stays awake. */
    struct wk_loop *waiting[WK_LOOP_WAITING_MAX]; /* Their wake-ups are put off, oldest first. */
    unsigned n_waiting;
};

/* These four are in wake.c. The last two need shard_lock. */
struct wk_loop *wk_loop_sibling(const struct wk_loop *l, uint32_t index); /* It may be NULL. */
void wk_loop_signal(const struct wk_loop *l);
void wk_loop_arm(struct wk_loop *l, uint64_t at_ms);
void wk_loop_timer_fired(struct wk_loop *l);

/* The rest is in borrow.c. The loop's thread calls these two first and last, and has the shard in
 * between, except while it sleeps. */
void wk_borrow_thread_begins(struct wk_loop *l);
void wk_borrow_thread_ends(struct wk_loop *l);

/* Runs one round as wk_shard_poll does, and notes its length. The caller has the shard. */
uint64_t wk_borrow_poll(struct wk_loop *l, uint64_t now_ms);
void wk_borrow_note_round(struct wk_loop *l, uint64_t began_us, uint64_t ended_us);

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
