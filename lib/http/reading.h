/* A request's part of the memory that all reads share.  reading.c describes the mechanism. */
#ifndef WK_HTTP_READING_H
#define WK_HTTP_READING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <wkim/node.h>

#include "base/list.h"

#define WK_READING_OWNERS 4096 /* users are counted by a hash of their uid */

struct event;
struct wk_http;
struct wk_http_thread;
struct wk_req;

/* Bytes that are counted, first for a request and then for its connection.  Zeroed at first. */
struct wk_holding {
    size_t bytes;
    uint16_t owner; /* 0: the back-end or an operator */
};

enum wk_reading_state {
    WK_READING_FIXED,   /* it cannot be repeated, so its bytes are counted but never refused */
    WK_READING_TRYING,  /* it runs, and may be set aside */
    WK_READING_ASIDE,   /* it did not fit; its calls are ending, and their replies are dropped */
    WK_READING_WAITING, /* it holds nothing and waits for a turn */
    WK_READING_IN_TURN  /* it runs again, and is not refused */
};

struct wk_reading {      /* of a request */
    struct wk_list link; /* while it waits */
    struct wk_holding holding;
    size_t needed;    /* at least, by what it has read so far */
    size_t fields;    /* bytes of r->fields before it ran */
    uint32_t since_s; /* when it began to wait */
    uint8_t state;    /* enum wk_reading_state */
};

struct wk_readings {        /* of a thread */
    struct wk_list waiting; /* oldest first */
    size_t n_waiting;
    unsigned turns[2]; /* under way: of the back-end, and of users */
    struct event *event;
    wkim_queue *queue; /* for the calls of requests that may be set aside */
    struct event *queue_event;
};

/* Changes what is counted to `bytes`, whether or not they fit.  Any thread */
void wk_holding_set(struct wk_http *h, struct wk_holding *holding, size_t bytes);

/* Call before a request runs for the first time. */
void wk_reading_begin(struct wk_req *r, bool may_wait);
/* The request needs `bytes` in all from now on.  False: they do not fit, so free what was built and
 * call wk_reading_set_aside.  A worker may call this while it works for the request. */
bool wk_reading_hold(struct wk_req *r, size_t bytes);
/* Ends this run of the request without a response; it counts as answered.  When its calls have
 * ended, its state is freed, and it waits and runs again from the start. */
void wk_reading_set_aside(struct wk_req *r);
/* Counts a reply and the text that will be made of it.  False: the request is set aside. */
bool wk_reading_take_reply(struct wk_req *r, const wkim_reply *reply);
/* Counts the finished response in place of all else.  False: the request is set aside. */
bool wk_reading_take_response(struct wk_req *r, size_t bytes);
/* The request has freed what it had read, and pauses. */
void wk_reading_pause(struct wk_req *r);
/* For a request that is set aside and has been reset.  False: it cannot wait; refuse it. */
bool wk_reading_wait(struct wk_req *r);
void wk_reading_end(struct wk_req *r); /* when it is freed */
/* Resumes the requests whose wait is over; those that fit now are in their turn.  On `event`. */
void wk_reading_admit(struct wk_http_thread *t, void (*resume)(struct wk_req *r));

#endif
