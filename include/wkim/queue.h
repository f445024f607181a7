/* Answers and events.  Every call of the library that takes a queue answers through it exactly
 * once; nothing is called back on your threads.  A queue has a file descriptor, so any loop can
 * wait.
 *
 * Threads: put by the node's threads, taken by any one thread at a time.  wkim_queue_wake: any. */
#ifndef WKIM_QUEUE_H
#define WKIM_QUEUE_H

#include <wkim/error.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct wkim_queue wkim_queue;
typedef struct wkim_reply wkim_reply; /* one answer or event, owned by the taker */

WKIM_API int wkim_queue_new(wkim_queue **out);
/* Answers that were not taken are freed; calls still under way answer into nothing.  Free queues
 * before the node, or after wkim_node_stop. */
WKIM_API void wkim_queue_free(wkim_queue *q);
WKIM_API int wkim_queue_fd(const wkim_queue *q); /* readable while something is queued */
/* Take the oldest.  WKIM_OK; WKIM_EAGAIN when nothing came within timeout_ms (0: do not wait, < 0:
 * for ever), or when wkim_queue_wake ended the wait. */
WKIM_API int wkim_queue_next(wkim_queue *q, wkim_reply **out, int timeout_ms);
/* Ends the wait of wkim_queue_next, or the next one if nobody waits; the descriptor becomes
 * readable until then. */
WKIM_API void wkim_queue_wake(wkim_queue *q);

enum wkim_reply_kind {
    WKIM_REPLY_CALL = 1,     /* answer of a call */
    WKIM_EVENT_MESSAGE = 2,  /* a message was stored: wkim_reply_message 0 */
    WKIM_EVENT_ONLINE = 3,   /* a client came or went: wkim_reply_presence */
    WKIM_EVENT_HOOK = 5,     /* a webhook request, wkim/hook.h */
    WKIM_EVENT_ADMIT = 6,    /* a login or a SEND is offered, wkim/admit.h */
    WKIM_EVENT_LOG = 8,      /* a line of the log: wkim_reply_log */
    WKIM_EVENT_SESSION = 9,  /* the session with this tag is ready, wkim/session.h */
    WKIM_EVENT_CHANGE = 10   /* a stored message has changed: wkim_reply_change, wkim/update.h */
};

/* What each answer holds is said at its call; these functions read it.  They return NULL, or an
 * empty slice, for what is not in it.  All they return is owned by the reply.  A NULL reply, which
 * wkim_queue_next leaves after a timeout, holds nothing and has the code WKIM_EINVAL. */
WKIM_API void wkim_reply_free(wkim_reply *r); /* NULL allowed */
WKIM_API int wkim_reply_kind(const wkim_reply *r);
WKIM_API uint64_t wkim_reply_tag(const wkim_reply *r); /* as given with the call */
WKIM_API void *wkim_reply_user(const wkim_reply *r);   /* the tag, when it was a WKIM_TAG */
WKIM_API int wkim_reply_code(const wkim_reply *r);     /* WKIM_OK or an error code */
WKIM_API int wkim_reply_reason(const wkim_reply *r);   /* enum wkim_reason, 1 unless refused */
WKIM_API const char *wkim_reply_error(const wkim_reply *r); /* in words; "" for WKIM_OK */
/* Elements of a list: messages, conversations, members and so on, whichever the call asks for. */
WKIM_API size_t wkim_reply_count(const wkim_reply *r);
/* The i-th element of a list of names. */
WKIM_API wkim_slice wkim_reply_name(const wkim_reply *r, size_t i);
/* An answer that is JSON text. */
WKIM_API wkim_slice wkim_reply_json(const wkim_reply *r);

/* Where a list goes on. */
typedef struct wkim_page {
    size_t size;
    wkim_slice cursor; /* for the next call; empty: this was the last page */
    int32_t more;      /* 1: there is more behind the last element */
    int32_t reserved;
    uint64_t through_seq; /* of a view (message.h): the last number that the page covers, in its
                           * direction; 0 for other lists */
} wkim_page;
WKIM_API const wkim_page *wkim_reply_page(const wkim_reply *r);

#ifdef __cplusplus
}
#endif
#endif
