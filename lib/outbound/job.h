/* A request that is passed to the thread of a transport. */
#ifndef WK_SERVER_OUT_JOB_H
#define WK_SERVER_OUT_JOB_H

#include <pthread.h>
#include <wkim/hook.h>

/* The status of a request that was sent and failed without an HTTP status of its own. */
#define WK_OUT_STATUS_FAILED 502

/* A transport takes the job and calls `done` once, from its own thread; the slices of `request` are
 * borrowed until then. */
struct wk_out_job {
    struct wk_out_job *next; /* of the transport */
    wkim_hook_request request;
    int status; /* of HTTP, set before done; 0: the receiver was not reached */
    /* why: of a failure, a printable text without quotes. */
    void (*done)(struct wk_out_job *job, int ok, const char *why);
};

/* Jobs for one thread: put by any thread, taken all at once. */
struct wk_out_inbox {
    pthread_mutex_t lock;
    struct wk_out_job *head, **tail;
};
void wk_out_inbox_init(struct wk_out_inbox *b);
void wk_out_inbox_fini(struct wk_out_inbox *b); /* its jobs fail */
/* 1: the inbox was empty, so the caller must wake its thread. */
int wk_out_inbox_put(struct wk_out_inbox *b, struct wk_out_job *job);
struct wk_out_job *wk_out_inbox_take(struct wk_out_inbox *b); /* in order, by `next` */

/* Each is "sha256=<hex>" of the body, or "" if it is not sent.  While webhook.previousSecret is
 * set, it signs `current`, the only header that some receivers read, and webhook.secret signs
 * `next`. */
#define WK_OUT_SIGNATURE_MAX 80
struct wk_out_signatures {
    char current[WK_OUT_SIGNATURE_MAX], next[WK_OUT_SIGNATURE_MAX];
    char timestamp[24]; /* Unix seconds, signed in front of the body with a full stop; or "" */
};
struct im_secret;
/* Any thread.  0, or -1.  Receivers refuse an old timestamp, so call it for each attempt. */
int wk_out_sign(struct wk_out_signatures *out, struct im_secret *secret, wkim_slice body,
                bool timed);

#endif
