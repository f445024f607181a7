#include "listen/stream_conn.h"

#include <stdlib.h>
#include <sys/timerfd.h>
#include <unistd.h>

#define ACCEPTED_MAX 256 /* per thread */

void wk_stream_wake(void *user)
{
    const struct wk_stream_thread *t = user;
    uint64_t one = 1;

    if (write(t->wake_fd, &one, sizeof(one)) < 0)
        return; /* the counter is full: a wake-up is under way anyway */
}

/* A timer of our own: those of libevent follow the kernel's tick, which may be 10 ms. */
void wk_stream_wake_at(struct wk_stream_thread *t, uint64_t at_us)
{
    const uint64_t now = wk_now_us();
    struct itimerspec in = { 0 };

    if (at_us > now)
        in.it_value.tv_nsec = (long)(at_us - now) * 1000;
    if (at_us <= now || timerfd_settime(t->rest_fd, 0, &in, NULL) != 0) {
        t->rest_ends_us = 0; /* no timer would end the rest */
        wk_stream_wake(t);
    }
}

/* Under the lock. */
static void queue_unlink(struct wk_stream_thread *t, struct wk_stream *c)
{
    c->prev->next = c->next;
    c->next->prev = c->prev;
    t->n_accepted--;
}

/* The newest first: when more come than can be served, some are served in time. */
struct wk_stream *wk_stream_take_accepted(struct wk_stream_thread *t)
{
    struct wk_stream *c;

    (void)pthread_mutex_lock(&t->lock);
    c = t->accepted.prev;
    if (c == &t->accepted)
        c = NULL;
    else
        queue_unlink(t, c);
    (void)pthread_mutex_unlock(&t->lock);
    return c;
}

void wk_stream_free_accepted(struct wk_stream *c)
{
    (void)wkim_session_reserve(c->thread->owner->node, -(int64_t)c->held);
    SSL_CTX_free(c->tls);
    SSL_free(c->ssl);
    (void)close(c->fd);
    wk_free(c->proxied);
    wk_free(c);
}

void wk_stream_enqueue(struct wk_stream_thread *t, struct wk_stream *c)
{
    struct wk_stream *oldest = NULL;
    int first;

    c->thread = t;
    (void)pthread_mutex_lock(&t->lock);
    first = t->accepted.next == &t->accepted;
    c->next = &t->accepted;
    c->prev = t->accepted.prev;
    c->prev->next = c->next->prev = c;
    if (++t->n_accepted > ACCEPTED_MAX) {
        oldest = t->accepted.next; /* the last to be served */
        queue_unlink(t, oldest);
    }
    (void)pthread_mutex_unlock(&t->lock);
    if (oldest)
        wk_stream_free_accepted(oldest);
    if (first)
        wk_stream_wake(t);
}

void wk_stream_enqueue_next(struct wk_stream *c)
{
    struct wk_streams *s = c->thread->owner;

    wk_stream_enqueue(&s->threads[atomic_fetch_add(&s->next_thread, 1) % s->n_threads], c);
}
