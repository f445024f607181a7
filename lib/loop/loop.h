/* The libevent driver of a shard: its thread, its wake-up, and readiness of file descriptors.
 * The only room that includes libevent headers. */
#ifndef WK_LOOP_LOOP_H
#define WK_LOOP_LOOP_H
#include "base/error.h"
#include "shard/shard.h"

struct wk_loop;
int wk_loop_new(struct wk_loop **out, struct wk_shard *shard, struct wkim_error *err);
int wk_loop_start(struct wk_loop *l, struct wkim_error *err); /* its own thread */
/* Ask the thread to end after the current round and join it. */
void wk_loop_stop(struct wk_loop *l);
void wk_loop_free(struct wk_loop *l); /* stops it first */

/* Lets the threads of its siblings run the shard's rounds (borrow.c), except while may_block is
 * true. They call it without owning the shard. Call this before any sibling starts. */
void wk_loop_lend(struct wk_loop *l, bool (*may_block)(const struct wk_shard *s));

/* Whether a round of this shard or of a sibling is taking long, or did so lately. Any thread. */
bool wk_loop_is_held_up(const struct wk_loop *l, uint64_t now_us);

/* Whether the calling thread will run other shards before the next round of the one that it is
 * running (borrow.c). */
bool wk_loop_runs_siblings_next(void);

enum { WK_IO_READ = 1, WK_IO_WRITE = 2 };

/* A watched descriptor; lives in its owner.  ready() is called on the shard thread. */
struct wk_io {
    struct wk_loop *loop;
    struct event *read_event, *write_event;
    int fd;
    uint8_t want;
    void (*ready)(struct wk_io *io, int what);
};
uint64_t wk_loop_cpu_us(const struct wk_loop *l); /* CPU time of its thread; any thread may ask */
/* The following three are called on the shard thread. */
int wk_io_open(struct wk_io *io, struct wk_loop *l, int fd,
               void (*ready)(struct wk_io *io, int what));
int wk_io_want(struct wk_io *io, int what); /* bits; WKIM_OK or WKIM_ENOMEM */
void wk_io_close(struct wk_io *io);         /* stops watching; the descriptor stays open */

/* Fails if the linker gave us libev's functions of the same names in place of libevent's. */
int wk_loop_check_libevent(struct wkim_error *err);
#endif
