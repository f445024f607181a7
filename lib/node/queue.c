/* Answers wait in a list; an eventfd tells that it is not empty. */
#include "node/reply.h"
#include <errno.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "node/backlog.h"
#include "node/node.h"

#define LOOK_MS 2 /* between looks for offers that their own taker waits for */
#define TAKERS_MAX 16

struct wkim_queue {
    pthread_mutex_t lock;
    struct wkim_reply *head, **tail;
    size_t n, event_bytes;
    struct wk_backlog events; /* but for `freed` and what it says of the reader */
    pid_t event_taker;
    _Atomic uint64_t events_freed;
    _Atomic size_t bytes; /* of the answers in the list */
    struct wk_read_memory *memory;
    size_t held; /* of that memory */
    int fd;
    bool closed, woken, signalled;
    _Atomic uint32_t refs;
    _Atomic uint32_t calls; /* under way; falls under the lock */
    pthread_t taker;
    bool has_taker, has_offers;
    bool alone; /* the taker has said so, or no other thread came for its first offer */
    pid_t takers[TAKERS_MAX]; /* with has_offers: thread ids, or -1 for unlisted ones; then 0 */
    /* Set by wk_queue_expect_offer until no call is under way. */
    struct wkim_queue *offers;
    uint64_t offered_ms, patience_ms;
    enum wk_withdrawal rule;
};

int wkim_queue_new(wkim_queue **out)
{
    struct wkim_queue *q;

    if (!out)
        return wk_refuse(WKIM_EINVAL, "out is NULL");
    q = wk_calloc(1, sizeof(*q));
    if (!q)
        return wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
    q->fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    if (q->fd < 0) {
        wk_free(q);
        return wk_refuse(WKIM_EIO, "eventfd: %s", strerror(errno));
    }
    pthread_mutex_init(&q->lock, NULL);
    q->tail = &q->head;
    atomic_init(&q->refs, 1);
    *out = q;
    return WKIM_OK;
}

struct wkim_queue *wk_queue_ref(struct wkim_queue *q)
{
    if (q)
        atomic_fetch_add(&q->refs, 1);
    return q;
}

void wk_queue_unref(struct wkim_queue *q)
{
    if (!q || atomic_fetch_sub(&q->refs, 1) != 1)
        return;
    wk_queue_unref(q->offers);
    pthread_mutex_destroy(&q->lock);
    close(q->fd);
    wk_free(q);
}

void wk_queue_share_memory(struct wkim_queue *q, struct wk_read_memory *memory)
{
    q->memory = memory;
}

struct wk_read_memory *wk_queue_memory(const struct wkim_queue *q)
{
    return q ? q->memory : NULL;
}

/* Under the lock. */
static void queue_count_memory(struct wkim_queue *q)
{
    if (!q->memory)
        return;
    const size_t bytes = q->closed ? 0 : atomic_load(&q->bytes);

    wk_read_memory_set(q->memory, &q->held, bytes > WK_READ_SMALL_BYTES ? bytes : 0);
}

void wkim_queue_free(wkim_queue *q)
{
    struct wkim_reply *r;

    if (!q)
        return;
    pthread_mutex_lock(&q->lock);
    q->closed = true;
    r = q->head;
    q->head = NULL;
    q->events.queued = 0;
    queue_count_memory(q);
    pthread_mutex_unlock(&q->lock);
    while (r) {
        struct wkim_reply *next = r->next;
        wkim_reply_free(r);
        r = next;
    }
    wk_queue_unref(q);
}

const _Atomic size_t *wk_queue_waiting(const struct wkim_queue *q)
{
    return q ? &q->bytes : NULL;
}

int wk_reply_at_once(struct wk_buf *json_take, struct wkim_queue *q, uint64_t tag)
{
    struct wkim_reply *r = json_take->oom ? NULL : wk_reply_new(WKIM_REPLY_CALL, tag);

    if (!r) {
        wk_buf_fini(json_take);
        return wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
    }
    wk_reply_result(r, WKIM_OK, 0);
    wk_reply_fill(r, json_take, WK_REPLY_JSON);
    wk_queue_put(q, r);
    return WKIM_OK;
}

size_t wk_queue_length(struct wkim_queue *q)
{
    pthread_mutex_lock(&q->lock);
    const size_t n = q->n;
    pthread_mutex_unlock(&q->lock);
    return n;
}

int wkim_queue_fd(const wkim_queue *q)
{
    return q ? q->fd : wk_refuse(WKIM_EINVAL, "queue is NULL");
}

static void queue_signal_fd(struct wkim_queue *q)
{
    if (!q->signalled)
        (void)eventfd_write(q->fd, 1);
    q->signalled = true;
}

void wkim_queue_wake(wkim_queue *q)
{
    if (!q)
        return;
    pthread_mutex_lock(&q->lock);
    if (!q->woken) {
        q->woken = true;
        queue_signal_fd(q);
    }
    pthread_mutex_unlock(&q->lock);
}

static bool queue_may_drop(const struct wkim_reply *r)
{
    return r->kind == WKIM_EVENT_MESSAGE || r->kind == WKIM_EVENT_ONLINE ||
           r->kind == WKIM_EVENT_CHANGE;
}

static size_t queue_event_bytes(const struct wkim_reply *r)
{
    return queue_may_drop(r) ? r->bytes.n : 0;
}

static struct wkim_reply *queue_take_oldest_event(struct wkim_queue *q)
{
    for (struct wkim_reply **at = &q->head; *at; at = &(*at)->next) {
        struct wkim_reply *r = *at;
        if (!queue_may_drop(r))
            continue;
        *at = r->next;
        if (q->tail == &r->next)
            q->tail = at;
        q->n--;
        q->events.queued--;
        q->event_bytes -= r->bytes.n;
        atomic_fetch_sub(&q->bytes, r->bytes.n);
        return r;
    }
    return NULL;
}

/* Takes out the events that have to go for r, and returns them as a list. */
static struct wkim_reply *queue_make_room(struct wkim_queue *q, const struct wkim_reply *r,
                                          size_t max)
{
    struct wkim_reply *list = NULL, *old;
    bool too_many = max && q->n >= max;

    while ((too_many || q->event_bytes + queue_event_bytes(r) > WK_EVENT_BYTES_MAX) &&
           (old = queue_take_oldest_event(q))) {
        old->next = list;
        list = old;
        too_many = false;
    }
    return list;
}

/* With `first` the descriptor is not signalled, and *first says whether the list was empty. */
static size_t queue_put(struct wkim_queue *q, struct wkim_reply *r, size_t max, bool *first)
{
    struct wkim_reply *old = NULL;
    struct wkim_queue *offers = NULL;
    bool closed;

    r->next = NULL;
    pthread_mutex_lock(&q->lock);
    closed = q->closed;
    if (first)
        *first = q->head == NULL;
    if (first && atomic_fetch_sub(&q->calls, 1) == 1) {
        offers = q->offers;
        q->offers = NULL;
    }
    if (!closed) {
        old = queue_make_room(q, r, max);
        *q->tail = r;
        q->tail = &r->next;
        q->n++;
        q->events.queued += queue_may_drop(r);
        q->event_bytes += queue_event_bytes(r);
        atomic_fetch_add(&q->bytes, r->bytes.n);
        queue_count_memory(q);
        if (!first)
            queue_signal_fd(q);
    }
    pthread_mutex_unlock(&q->lock);
    wk_queue_unref(offers);
    if (closed)
        wkim_reply_free(r);
    size_t dropped = 0;
    for (; old; dropped++) {
        struct wkim_reply *next = old->next;
        wkim_reply_free(old);
        old = next;
    }
    return dropped;
}

void wk_queue_put(struct wkim_queue *q, struct wkim_reply *r)
{
    if (!q)
        wkim_reply_free(r);
    else
        (void)queue_put(q, r, 0, NULL);
}

bool wk_queue_put_quietly(struct wkim_queue *q, struct wkim_reply *r)
{
    bool first;

    (void)queue_put(q, r, 0, &first);
    return first;
}

void wk_queue_signal(struct wkim_queue *q)
{
    pthread_mutex_lock(&q->lock);
    if (q->head)
        queue_signal_fd(q);
    pthread_mutex_unlock(&q->lock);
}

size_t wk_queue_put_event(struct wkim_queue *q, struct wkim_reply *r, size_t max)
{
    return queue_put(q, r, max, NULL);
}

/* Under the lock. */
static void queue_clear_fd(struct wkim_queue *q)
{
    eventfd_t signals;

    if (!q->head && !q->woken && q->signalled) {
        (void)eventfd_read(q->fd, &signals);
        q->signalled = false;
    }
}

void wk_queue_expect(struct wkim_queue *q)
{
    if (q)
        atomic_fetch_add(&q->calls, 1);
}

void wk_queue_assume_taker(struct wkim_queue *q)
{
    if (!q)
        return;
    pthread_mutex_lock(&q->lock);
    if (!q->has_taker)
        q->taker = pthread_self();
    q->has_taker = q->has_offers = true;
    pthread_mutex_unlock(&q->lock);
}

/* Under the lock. */
static bool queue_is_mine(const struct wkim_queue *q)
{
    return q->has_taker && pthread_equal(q->taker, pthread_self());
}

static bool queue_thread_lives(pid_t id)
{
    return !syscall(SYS_tgkill, getpid(), id, 0) || errno != ESRCH;
}

/* Lists this thread and counts the other takers; if `exact`, only living ones.  Under the lock. */
static size_t queue_note_taker(struct wkim_queue *q, bool exact)
{
    const pid_t self = (pid_t)syscall(SYS_gettid);
    const bool keep = !exact && !q->takers[TAKERS_MAX - 1];
    size_t others = 0;

    for (size_t i = 0; i < TAKERS_MAX && q->takers[i]; i++) {
        const pid_t id = q->takers[i];

        q->takers[i] = 0;
        if (id != self && (keep || queue_thread_lives(id)))
            q->takers[others++] = id;
    }
    q->takers[others % TAKERS_MAX] = others < TAKERS_MAX ? self : -1;
    return others;
}

bool wk_queue_expect_offer(struct wkim_queue *q, struct wkim_queue *offers, uint32_t patience_ms,
                           enum wk_withdrawal rule)
{
    if (!q || !offers || q == offers)
        return false;
    pthread_mutex_lock(&offers->lock);
    const bool mine = queue_is_mine(offers);
    pthread_mutex_unlock(&offers->lock);
    if (!mine)
        return false;
    pthread_mutex_lock(&q->lock);
    struct wkim_queue *before = q->offers;
    q->offers = wk_queue_ref(offers);
    q->offered_ms = wk_now_ms();
    q->patience_ms = patience_ms;
    q->rule = rule;
    pthread_mutex_unlock(&q->lock);
    wk_queue_unref(before);
    return true;
}

/* Takes out the offers of the calls of `answers` as a list, if there are `least` or more.
 * Under the lock. */
static struct wkim_reply *queue_withdraw(struct wkim_queue *q, const struct wkim_queue *answers,
                                         uint32_t least)
{
    struct wkim_reply *list = NULL, **end = &list, **at = &q->head;
    uint32_t found = 0;

    for (const struct wkim_reply *r = q->head; r; r = r->next)
        found += r->awaited_on == answers;
    if (!least || found < least)
        return NULL;
    for (struct wkim_reply *r; (r = *at);) {
        if (r->awaited_on == answers) {
            *at = r->next;
            r->next = NULL;
            *end = r;
            end = &r->next;
        } else {
            at = &r->next;
        }
    }
    q->tail = at;
    q->n -= found;
    q->alone = true;
    queue_clear_fd(q);
    return list;
}

/* Whether the last taker, which is this thread, can stop waiting for another one.  `waited`: a
 * thread that has yet to take its first offer has had the time to come.  Under the lock. */
static bool queue_expects_no_taker(struct wkim_queue *q, bool waited)
{
    return (q->alone || waited) && !queue_note_taker(q, true);
}

/* This thread is about to wait on q until `until`.  If only offers that it would have to take
 * itself can end the wait, they are withdrawn.  True: that may yet be so, look again. */
static bool queue_unblock(struct wkim_queue *q, uint64_t now, uint64_t until)
{
    struct wkim_reply *list = NULL;

    pthread_mutex_lock(&q->lock);
    const uint64_t offered_ms = q->offered_ms, patience_ms = q->patience_ms;
    const enum wk_withdrawal rule = q->rule;
    const uint32_t least = q->head ? 0 : rule == WK_WITHDRAW_EAGER ? 1 : atomic_load(&q->calls);
    const bool blocks = rule == WK_WITHDRAW_EAGER || until >= offered_ms + patience_ms;
    struct wkim_queue *offers = blocks ? wk_queue_ref(q->offers) : NULL;
    pthread_mutex_unlock(&q->lock);
    if (!offers)
        return false;
    pthread_mutex_lock(&offers->lock);
    const bool mine = queue_is_mine(offers);
    if (mine && queue_expects_no_taker(offers, now >= offered_ms + patience_ms / 2))
        list = queue_withdraw(offers, q, least);
    pthread_mutex_unlock(&offers->lock);
    wk_queue_unref(offers);
    for (struct wkim_reply *r; (r = list);) {
        list = r->next;
        r->withdraw(r);
    }
    return mine;
}

static void queue_claim(struct wkim_queue *q)
{
    pthread_mutex_lock(&q->lock);
    if (!q->alone || !queue_is_mine(q))
        memcpy(q->takers, (pid_t[TAKERS_MAX]){ (pid_t)syscall(SYS_gettid) }, sizeof(q->takers));
    q->taker = pthread_self();
    q->has_taker = q->alone = true;
    pthread_mutex_unlock(&q->lock);
}

static void queue_event_freed(struct wkim_reply *r)
{
    struct wkim_queue *q = r->request;

    r->give_back = NULL;
    wkim_reply_free(r);
    atomic_fetch_add(&q->events_freed, 1);
    wk_queue_unref(q);
}

/* The program takes an event, and is busy with it until it frees it.  Under the lock. */
static void queue_lend_event(struct wkim_queue *q, struct wkim_reply *r)
{
    q->events.queued--;
    q->events.taken++;
    r->request = wk_queue_ref(q);
    r->give_back = queue_event_freed;
}

struct wk_backlog wk_queue_backlog(wkim_queue *q)
{
    pthread_mutex_lock(&q->lock);
    struct wk_backlog backlog = q->events;
    backlog.freed = atomic_load(&q->events_freed);
    backlog.other_reader = q->has_taker && !q->closed && !queue_is_mine(q);
    backlog.reader_lives = q->event_taker && queue_thread_lives(q->event_taker);
    pthread_mutex_unlock(&q->lock);
    return backlog;
}

/* woken: somebody ended the wait, and there is no answer. */
static size_t queue_take(struct wkim_queue *q, struct wkim_reply **out, size_t max, bool *woken)
{
    size_t n = 0;

    pthread_mutex_lock(&q->lock);
    if (q->has_offers)
        (void)queue_note_taker(q, false);
    q->alone = q->alone && queue_is_mine(q);
    q->has_taker = true;
    q->taker = pthread_self();
    const uint64_t events_before = q->events.taken;
    for (*out = NULL; n < max && q->head; q->head = out[n++]->next) {
        out[n] = q->head;
        if (queue_may_drop(q->head))
            queue_lend_event(q, q->head);
        q->event_bytes -= queue_event_bytes(q->head);
        atomic_fetch_sub(&q->bytes, q->head->bytes.n);
    }
    if (q->events.taken != events_before) {
        q->events.taken_ms = wk_now_ms();
        q->event_taker = (pid_t)syscall(SYS_gettid);
    }
    q->n -= n;
    queue_count_memory(q);
    *woken = !n && q->woken;
    if (!n)
        q->woken = false;
    if (!q->head)
        q->tail = &q->head;
    queue_clear_fd(q);
    pthread_mutex_unlock(&q->lock);
    return n;
}

wkim_ssize wkim_queue_take(wkim_queue *q, wkim_reply **out, size_t max, int timeout_ms)
{
    const uint64_t until = timeout_ms > 0 ? wk_now_ms() + (uint64_t)timeout_ms : 0;

    if (max == 0) {
        if (q)
            queue_claim(q);
        return 0;
    }
    if (!q || !out)
        return wk_refuse(WKIM_EINVAL, "queue or out is NULL");
    for (;;) {
        bool woken;
        const size_t n = queue_take(q, out, max, &woken);
        if (n)
            return (wkim_ssize)n;
        const uint64_t now = wk_now_ms();
        if (woken || (timeout_ms >= 0 && now >= until))
            return WKIM_EAGAIN;
        struct pollfd p = { .fd = q->fd, .events = POLLIN };
        int wait_ms = timeout_ms < 0 ? -1 : (int)(until - now);
        if (queue_unblock(q, now, timeout_ms < 0 ? UINT64_MAX : until))
            wait_ms = LOOK_MS;
        if (poll(&p, 1, wait_ms) < 0 && errno != EINTR)
            return wk_refuse(WKIM_EIO, "poll: %s", strerror(errno));
    }
}

int wkim_queue_next(wkim_queue *q, wkim_reply **out, int timeout_ms)
{
    const wkim_ssize n = wkim_queue_take(q, out, 1, timeout_ms);

    return n < 0 ? (int)n : WKIM_OK;
}
