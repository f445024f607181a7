/* A request's part of the memory that all reads share.  reading.c describes the mechanism. */
#ifndef WK_HTTP_READING_H
#define WK_HTTP_READING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <wkim/node.h>

#include "base/list.h"

/* Users are counted in this many buckets, by a hash of their uid. */
#define WK_READING_OWNERS 4096

struct event;
struct wk_http;
struct wk_http_thread;
struct wk_req;

/* Bytes that are counted, first for a request and then for its connection.  Zeroed at first. */
struct wk_holding {
    size_t bytes;
    uint16_t owner;    /* 0: the back-end or an operator */
    bool is_passed_on; /* The bytes count for their owner, but no longer as read memory. */
};

enum wk_reading_state {
    WK_READING_FIXED,    /* It cannot be repeated, so its bytes are counted but never refused. */
    WK_READING_TRYING,   /* It runs, and may be set aside. */
    WK_READING_ASIDE,    /* It did not fit.  Its calls are ending, and their replies are dropped. */
    WK_READING_WAITING,  /* It holds nothing, and waits for a permit. */
    WK_READING_PERMITTED /* It runs again, and is not refused. */
};

/* The state of one request. */
struct wk_reading {
    struct wk_list link; /* It is in the thread's queue while it waits. */
    struct wk_holding holding;
    size_t needed;    /* It needs at least this much, to judge by what it has read. */
    size_t fields;    /* r->fields had this many bytes before it ran. */
    uint32_t since_s; /* It began to wait at this time. */
    uint8_t state;    /* enum wk_reading_state */
};

/* The state of one HTTP thread. */
struct wk_readings {
    struct wk_list waiting; /* The oldest request is first. */
    size_t n_waiting;
    unsigned permits[2]; /* The back-end holds [0] permits, and users hold [1]. */
    struct event *event;
    wkim_queue *queue; /* Requests that may be set aside make their calls with it. */
    struct event *queue_event;
};

/* Changes what is counted to `bytes`, whether or not they fit.  Any thread may call it. */
void wk_holding_set(struct wk_http *h, struct wk_holding *holding, size_t bytes);
/* Takes the bytes out of the read memory, because they count against a WebSocket from now on. */
void wk_holding_pass_on(struct wk_http *h, struct wk_holding *holding);
/* Returns the bytes of all reads, with those that were passed on. */
size_t wk_holdings_bytes(const struct wk_http *h);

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
/* Call when the request is freed. */
void wk_reading_end(struct wk_req *r);
/* Resumes the requests whose wait is over; those that fit now get a permit.  `event` calls it. */
void wk_reading_admit(struct wk_http_thread *t, void (*resume)(struct wk_req *r));

#endif
