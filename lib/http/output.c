/* A client that keeps reading must get its whole response, however slow it is.  But writes say
 * little about that: a socket holds megabytes, and takes more only when a good part has left.  So
 * progress is what the client's host has acknowledged, which the kernel tells.
 *
 * That host buffers too, and reopens its window in large steps.  So after a step the client gets
 * time to read it at WK_WAIT_RATE.  A silent one lasts twice the limit at most. */
#include "http/output.h"

#include <errno.h>
#include <event2/buffer.h>
#include <sys/ioctl.h>

#include "base/logger.h"
#include "base/mem.h"
#include "http/server.h"
#include "quota/pool.h"

size_t wk_output_length(const struct wk_output *o)
{
    return o->buffer ? evbuffer_get_length(o->buffer) : 0;
}

static void output_free_bytes(const void *data, size_t n, void *arg)
{
    (void)data;
    (void)n;
    wk_free(arg);
}

/* A text grows by doubling, and only its length is counted. */
static void output_trim(struct wk_jsonbuf *body)
{
    char *trimmed = body->cap - body->n > body->n / 8 ? wk_realloc(body->p, body->n) : NULL;

    if (!trimmed)
        return;
    body->p = trimmed;
    body->cap = body->n;
}

bool wk_output_add(struct wk_output *o, const struct wk_jsonbuf *head, struct wk_jsonbuf *body,
                   size_t sent)
{
    const size_t of_head = sent < head->n ? sent : head->n, of_body = sent - of_head;

    if (!o->buffer)
        o->buffer = evbuffer_new();
    if (!o->buffer || evbuffer_add(o->buffer, head->p + of_head, head->n - of_head) != 0)
        return false;
    if (!body->n)
        return true;
    output_trim(body);
    if (evbuffer_add_reference(o->buffer, body->p + of_body, body->n - of_body, output_free_bytes,
                               body->p) != 0)
        return false;
    wk_jsonbuf_init(body);
    return true;
}

bool wk_output_write(struct wk_output *o, int fd)
{
    const int n = evbuffer_write(o->buffer, fd);

    if (n <= 0)
        return n < 0 && (errno == EAGAIN || errno == EINTR);
    o->unacknowledged += (uint64_t)n;
    return true;
}

/* Where the kernel does not tell, what it has taken counts as read. */
static uint64_t output_in_socket(int fd)
{
    int bytes = 0;

    return ioctl(fd, TIOCOUTQ, &bytes) == 0 && bytes > 0 ? (uint64_t)bytes : 0;
}

void wk_output_watch(struct wk_output *o, int fd, uint32_t now_s)
{
    o->unacknowledged = output_in_socket(fd);
    o->heard_s = now_s;
    o->grace_s = UINT32_MAX; /* the client's buffer has just been filled */
}

bool wk_output_is_stalled(struct wk_output *o, int fd, uint32_t now_s, uint32_t limit_s)
{
    const uint64_t left = output_in_socket(fd);
    const uint32_t silent_s = now_s - o->heard_s;

    if (o->grace_s > limit_s)
        o->grace_s = limit_s;
    if (left >= o->unacknowledged)
        return silent_s > limit_s + o->grace_s;
    o->grace_s = o->grace_s > silent_s ? o->grace_s - silent_s : 0;
    o->grace_s += (uint32_t)((o->unacknowledged - left) / WK_WAIT_RATE);
    o->unacknowledged = left;
    o->heard_s = now_s;
    return false;
}

void wk_output_fini(struct wk_output *o)
{
    if (o->buffer)
        evbuffer_free(o->buffer);
}

void wk_output_count_stall(struct wk_http *h)
{
    atomic_fetch_add_explicit(&h->late, 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&h->stalled, 1, memory_order_relaxed);
}

void wk_output_log_cut(struct wk_http_thread *t, const char *address, size_t unsent,
                       const char *reason)
{
    if (t->cut_logged_s == t->now_s + 1)
        return;
    t->cut_logged_s = t->now_s + 1;
    wk_service_logf(t->http->host.log, WKIM_LOG_WARN, "http_response_cut",
                    "address=%s unsent=%zu reason=\"%s\"", address, unsent, reason);
}
