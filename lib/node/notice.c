#include "node/notice.h"
#include "node/reply.h"

enum { OUT = 1, AGAIN = 2, CLOSED = 4 }; /* OUT: in the queue, or with its reader */

struct wk_notice {
    struct wkim_reply reply;
    struct wkim_queue *queue;
    _Atomic unsigned state;
};

static void notice_free(struct wk_notice *n)
{
    wk_queue_unref(n->queue);
    wk_free(n);
}

static void notice_put(struct wk_notice *n)
{
    struct wkim_queue *q = wk_queue_ref(n->queue); /* n may be gone before the put returns */

    wk_queue_put(q, &n->reply);
    wk_queue_unref(q);
}

static void notice_back(struct wkim_reply *r)
{
    struct wk_notice *n = WK_CONTAINER(r, struct wk_notice, reply);
    unsigned was = atomic_load(&n->state);

    while (!atomic_compare_exchange_weak(&n->state, &was, was & AGAIN ? OUT : 0))
        ;
    if (was & CLOSED)
        notice_free(n);
    else if (was & AGAIN)
        notice_put(n);
}

struct wk_notice *wk_notice_new(wkim_queue *q, int kind, uint64_t tag)
{
    struct wk_notice *n = wk_calloc(1, sizeof(*n));

    if (!n)
        return NULL;
    n->reply = (struct wkim_reply){
        .kind = kind, .tag = tag, .reason = WKIM_REASON_SUCCESS, .give_back = notice_back
    };
    n->queue = wk_queue_ref(q);
    return n;
}

void wk_notice_raise(void *notice)
{
    struct wk_notice *n = notice;
    unsigned was = atomic_load(&n->state);

    while (!atomic_compare_exchange_weak(&n->state, &was, was ? OUT | AGAIN : OUT))
        ;
    if (!was)
        notice_put(n);
}

void wk_notice_close(struct wk_notice *n)
{
    if (n && !(atomic_fetch_or(&n->state, CLOSED) & OUT))
        notice_free(n);
}
