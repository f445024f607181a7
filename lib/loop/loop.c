#include "loop/loop.h"
#include <errno.h>
#include <event2/event.h>
#include <event2/thread.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>
#include "base/clock.h"
#include "base/mem.h"
#include "base/thread.h"
#include "loop/internal.h"

int wk_loop_check_libevent(struct wkim_error *err)
{
    /* libev has the first of these functions and lacks the second. */
    if (strtoul(event_get_version(), NULL, 10) == event_get_version_number() >> 24)
        return WKIM_OK;
    return wk_fail(err, WKIM_EUNSUPPORTED,
                   "libev has replaced event_add and other functions of libevent in this program: "
                   "link -Wl,--no-as-needed -levent_core before -lev");
}

static void loop_on_wake(evutil_socket_t fd, short what, void *user)
{
    uint64_t n;
    (void)what;
    (void)user;
    (void)wk_borrow_wake_up();
    ssize_t rc = read(fd, &n, sizeof(n));
    (void)rc;
}

static void loop_on_timer(evutil_socket_t fd, short what, void *user)
{
    struct wk_loop *l = user;

    loop_on_wake(fd, what, user); /* reads its counter */
    wk_loop_timer_fired(l);
}

int wk_loop_new(struct wk_loop **out, struct wk_shard *shard, struct wkim_error *err)
{
    struct wk_loop *l = wk_calloc(1, sizeof(*l));

    if (!l)
        return wk_fail(err, WKIM_ENOMEM, "event loop: out of memory");
    l->shard = shard;
    pthread_mutex_init(&l->shard_lock, NULL);
    pthread_mutex_init(&l->base_lock, NULL);
    l->timer_at_ms = UINT64_MAX;
    l->shared_ms = UINT64_MAX;
    l->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    l->timer_fd = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);
    struct event_config *cfg = event_config_new();
    if (cfg) {
        /* One thread owns the base: no locks. */
        event_config_set_flag(cfg, EVENT_BASE_FLAG_NOLOCK);
        l->base = event_base_new_with_config(cfg);
        event_config_free(cfg);
    }
    if (l->base && l->wake_fd >= 0 && l->timer_fd >= 0) {
        l->wake_event = event_new(l->base, l->wake_fd, EV_READ | EV_PERSIST, loop_on_wake, l);
        l->timer_event = event_new(l->base, l->timer_fd, EV_READ | EV_PERSIST, loop_on_timer, l);
    }
    if (!l->wake_event || !l->timer_event || event_add(l->wake_event, NULL) != 0 ||
        event_add(l->timer_event, NULL) != 0) {
        wk_loop_free(l);
        return wk_fail(err, WKIM_EIO, "event loop: %s", strerror(errno));
    }
    l->spare_max_us = WK_LOOP_SPARE_MAX_US;
    wk_shard_set_wake(shard, wk_borrow_wake, l);
    *out = l;
    return WKIM_OK;
}

/* Descriptors, timers and unhurried posts wait; any other post ends the rest. */
static void loop_rest(struct wk_loop *l)
{
    struct wk_shard *s = l->shard;
    const uint64_t until_us = s->now_us + s->rest_us, now_us = wk_now_us();
    struct pollfd wake = { .fd = l->wake_fd, .events = POLLIN };

    if (now_us >= until_us)
        return;
    const struct timespec left = { 0, (long)(until_us - now_us) * 1000 };
    atomic_store(&s->resting, true);
    if (wk_shard_sleep(s))
        (void)ppoll(&wake, 1, &left, NULL);
    wk_shard_awake(s);
    atomic_store(&s->resting, false);
    l->slept = true;
}

static void *loop_run(void *arg)
{
    struct wk_loop *l = arg;
    struct wk_shard *s = l->shard;

    wk_borrow_thread_begins(l);
    while (!atomic_load_explicit(&l->stop, memory_order_relaxed)) {
        s->now_us = wk_now_us();
        uint64_t now = s->now_us / 1000;
        uint64_t next = wk_borrow_poll(l, now);

        if (next > now && now < s->rest_until_ms) {
            wk_borrow_wake_all(l);
            loop_rest(l);
        }
        if (next > now)
            wk_loop_arm(l, next);
        if (next <= now || !wk_borrow_fall_asleep(l)) {
            wk_borrow_between_rounds(l);
            /* Without EVLOOP_ONCE the call would not return while clients keep sending. */
            event_base_loop(l->base, EVLOOP_NONBLOCK | EVLOOP_ONCE);
        } else {
            event_base_loop(l->base, EVLOOP_ONCE);
            (void)wk_borrow_wake_up();
        }
        wk_shard_awake(s);
    }
    wk_borrow_thread_ends(l);
    return NULL;
}

int wk_loop_start(struct wk_loop *l, struct wkim_error *err)
{
    int rc = wk_thread_create(&l->thread, NULL, loop_run, l);

    if (rc != 0)
        return wk_fail(err, WKIM_EAGAIN, "shard thread: %s", strerror(rc));
    l->started = true;
    char name[16];
    snprintf(name, sizeof(name), "wk-shard-%u", l->shard->index % 1000);
    pthread_setname_np(l->thread, name);
    return WKIM_OK;
}

uint64_t wk_loop_cpu_us(const struct wk_loop *l)
{
    clockid_t id;
    struct timespec ts;

    if (!l->started || pthread_getcpuclockid(l->thread, &id) != 0 || clock_gettime(id, &ts) != 0)
        return 0;
    return (uint64_t)ts.tv_sec * 1000000 + (uint64_t)ts.tv_nsec / 1000;
}

void wk_loop_stop(struct wk_loop *l)
{
    if (!l || !l->started)
        return;
    atomic_store(&l->stop, true);
    wk_loop_signal(l);
    pthread_join(l->thread, NULL);
    l->started = false;
}

void wk_loop_free(struct wk_loop *l)
{
    if (!l)
        return;
    wk_loop_stop(l);
    if (l->wake_event)
        event_free(l->wake_event);
    if (l->timer_event)
        event_free(l->timer_event);
    if (l->base)
        event_base_free(l->base);
    if (l->wake_fd >= 0)
        close(l->wake_fd);
    if (l->timer_fd >= 0)
        close(l->timer_fd);
    pthread_mutex_destroy(&l->shard_lock);
    pthread_mutex_destroy(&l->base_lock);
    wk_free(l);
}

/* Input that ends a long wait must not be stamped with the time before the wait. */
static void loop_look_at_clock(struct wk_loop *l)
{
    if (!l->slept)
        return;
    l->slept = false;
    l->shard->now_us = wk_now_us();
    l->shard->now_ms = l->shard->now_us / 1000;
    l->shard->wall_ms = wk_clock_wall_ms(l->shard->clock);
}

static void loop_on_read(evutil_socket_t fd, short what, void *user)
{
    struct wk_io *io = user;
    (void)fd;
    (void)what;
    if (!wk_borrow_wake_up())
        return;
    struct wk_shard *s = io->loop->shard;
    loop_look_at_clock(io->loop);
    /* A round follows, so posts need no wake-up, unless it has the next rest to end. */
    if (s->now_ms >= s->rest_until_ms)
        wk_shard_awake(s);
    io->ready(io, WK_IO_READ);
}

static void loop_on_write(evutil_socket_t fd, short what, void *user)
{
    struct wk_io *io = user;
    (void)fd;
    (void)what;
    if (!wk_borrow_wake_up())
        return;
    loop_look_at_clock(io->loop);
    io->ready(io, WK_IO_WRITE);
}

int wk_io_open(struct wk_io *io, struct wk_loop *l, int fd,
               void (*ready)(struct wk_io *io, int what))
{
    *io = (struct wk_io){ .loop = l, .fd = fd, .ready = ready };
    wk_borrow_base(l);
    io->read_event = event_new(l->base, fd, EV_READ | EV_PERSIST, loop_on_read, io);
    return io->read_event ? WKIM_OK : WKIM_ENOMEM;
}

int wk_io_want(struct wk_io *io, int what)
{
    int change = (io->want ^ what);

    if (change)
        wk_borrow_base(io->loop);
    if (change & WK_IO_READ) {
        int rc = what & WK_IO_READ ? event_add(io->read_event, NULL) : event_del(io->read_event);
        if (rc != 0)
            return WKIM_ENOMEM;
        io->want ^= WK_IO_READ;
    }
    if (change & WK_IO_WRITE) {
        if (what & WK_IO_WRITE) {
            if (!io->write_event)
                io->write_event =
                    event_new(io->loop->base, io->fd, EV_WRITE | EV_PERSIST, loop_on_write, io);
            if (!io->write_event || event_add(io->write_event, NULL) != 0)
                return WKIM_ENOMEM;
        } else {
            event_free(io->write_event); /* rarely needed: keep idle connections small */
            io->write_event = NULL;
        }
        io->want ^= WK_IO_WRITE;
    }
    return WKIM_OK;
}

void wk_io_close(struct wk_io *io)
{
    if (io->read_event || io->write_event)
        wk_borrow_base(io->loop);
    if (io->read_event)
        event_free(io->read_event);
    if (io->write_event)
        event_free(io->write_event);
    io->read_event = io->write_event = NULL;
    io->want = 0;
}
