/* The loop of the listening sockets, on a thread of its own.  Thousands of strangers keep it busy
 * and no client waits for it, so it gets the processor after the others.
 *
 * Threads: one at a time; listeners are made and freed while it is stopped.  It may run again. */
#ifndef WK_LISTEN_ACCEPT_LOOP_H
#define WK_LISTEN_ACCEPT_LOOP_H

#include <event2/event.h>

struct wk_accept_loop;

struct wk_accept_loop *wk_accept_loop_new(void); /* owned: wk_accept_loop_free; NULL: no memory */
struct event_base *wk_accept_loop_base(struct wk_accept_loop *l);
int wk_accept_loop_run(struct wk_accept_loop *l);   /* -1: no thread can be had */
void wk_accept_loop_stop(struct wk_accept_loop *l); /* nothing more is accepted; NULL allowed */
void wk_accept_loop_free(struct wk_accept_loop *l); /* NULL allowed */

/* From now on this thread gets the processor after the others, a tenth of what they get when all
 * want it: for threads that any stranger can keep busy.  Threads it starts later are like it. */
void wk_accept_step_back(void);

#endif
