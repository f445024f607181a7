/* Keeps many connections open that never log in.  It knows no protocol: what they send comes from
 * files, so that flood.py decides what a stranger is.  One thread, epoll; cheap enough to leave a
 * core to the server.
 *
 *   strangers PORT COUNT SECONDS [--opening FILE] [--drip FILE --piece BYTES --every MS]
 *             [--rate PER_S] [--hold MS] [--deaf]
 *
 * opening is sent at once, each stranger's number in place of its first "?????"; drip in pieces,
 * again from its start when it is used up.  A connection that ends is replaced.  --hold: they hang
 * up themselves; --deaf: they do not read.  Prints one JSON object at the end. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <sched.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define TICK_MS 10
#define EVENTS 512
#define YIELD_US 200

struct bytes {
    char *p;
    size_t n;
};

struct stranger {
    int fd; /* -1: to be opened */
    int connected;
    size_t sent; /* of opening */
    size_t at;   /* in drip */
    uint64_t since_ms;
};

static struct {
    int port, deaf;
    size_t count, piece;
    uint64_t seconds, every_ms, hold_ms, rate;
    struct bytes opening, drip;
    char *number; /* in opening; NULL: none */
} opt = { .piece = 1, .every_ms = 100, .rate = 20000 };

static struct {
    uint64_t opened, refused, ended, hung_up, bytes, open, peak;
} sum;

static struct stranger *all;
static int poller;

static uint64_t now_us(void)
{
    struct timespec ts;

    (void)clock_gettime(CLOCK_MONOTONIC, &ts);
    return (uint64_t)ts.tv_sec * 1000000 + (uint64_t)ts.tv_nsec / 1000;
}

static uint64_t now_ms(void)
{
    return now_us() / 1000;
}

/* Even with the lowest priority a process may keep its processor until the kernel's next tick.
 * Strangers on other machines would not make the server and the pairs wait for that. */
static void make_way(void)
{
    static uint64_t last_us;

    if (now_us() - last_us < YIELD_US)
        return;
    (void)sched_yield();
    last_us = now_us();
}

static void fail(const char *what)
{
    perror(what);
    exit(1);
}

static struct bytes load(const char *path)
{
    struct bytes b = { 0 };
    FILE *f = fopen(path, "re");
    long n = -1;

    if (f && fseek(f, 0, SEEK_END) == 0)
        n = ftell(f);
    if (n > 0)
        b.p = malloc((size_t)n);
    if (!b.p || fseek(f, 0, SEEK_SET) != 0 || fread(b.p, 1, (size_t)n, f) != (size_t)n)
        fail(path);
    (void)fclose(f);
    b.n = (size_t)n;
    return b;
}

/* Ends with a reset, so that no port stays in TIME_WAIT. */
static void stranger_end(struct stranger *s)
{
    static const struct linger reset = { 1, 0 };

    (void)setsockopt(s->fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
    (void)close(s->fd);
    s->fd = -1;
    sum.open--;
}

/* Many source addresses: one has some 28,000 ports. */
static void stranger_open(struct stranger *s)
{
    struct sockaddr_in to = { .sin_family = AF_INET, .sin_port = htons((uint16_t)opt.port) };
    struct sockaddr_in from = { .sin_family = AF_INET };
    struct epoll_event e = { .data.ptr = s };
    int one = 1;

    make_way();
    *s = (struct stranger){ .fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0),
                            .since_ms = now_ms() };
    if (s->fd < 0)
        fail("socket");
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    from.sin_addr.s_addr = htonl(0x7f000200u + (uint32_t)((size_t)(s - all) % 200) + 1);
    (void)setsockopt(s->fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &one, sizeof(one));
    (void)bind(s->fd, (struct sockaddr *)&from, sizeof(from));
    sum.open++;
    sum.opened++;
    sum.peak = sum.open > sum.peak ? sum.open : sum.peak;
    e.events = EPOLLOUT | (opt.deaf ? 0u : EPOLLIN);
    if ((connect(s->fd, (struct sockaddr *)&to, sizeof(to)) != 0 && errno != EINPROGRESS) ||
        epoll_ctl(poller, EPOLL_CTL_ADD, s->fd, &e) != 0) {
        sum.refused++;
        stranger_end(s);
    }
}

/* Bytes written; the connection may be gone afterwards. */
static size_t stranger_write(struct stranger *s, const char *p, size_t n)
{
    ssize_t rc = send(s->fd, p, n, MSG_NOSIGNAL | MSG_DONTWAIT);

    if (rc < 0 && errno != EAGAIN && errno != EINTR) {
        sum.ended++;
        stranger_end(s);
    }
    if (rc <= 0)
        return 0;
    sum.bytes += (uint64_t)rc;
    return (size_t)rc;
}

static void stranger_event(struct stranger *s, uint32_t events)
{
    struct epoll_event quiet = { .events = opt.deaf ? 0 : EPOLLIN, .data.ptr = s };
    char waste[16384];

    make_way();
    if (events & EPOLLIN) {
        ssize_t n = recv(s->fd, waste, sizeof(waste), 0);

        if (n == 0 || (n < 0 && errno != EAGAIN))
            events |= EPOLLHUP;
    }
    if (events & (EPOLLHUP | EPOLLERR)) {
        *(s->connected ? &sum.ended : &sum.refused) += 1;
        stranger_end(s);
        return;
    }
    if (!(events & EPOLLOUT))
        return;
    s->connected = 1;
    for (size_t i = 0, number = (size_t)(s - all); opt.number && i < 5; i++, number /= 10)
        opt.number[i] = (char)('0' + number % 10);
    if (s->sent < opt.opening.n)
        s->sent += stranger_write(s, opt.opening.p + s->sent, opt.opening.n - s->sent);
    if (s->fd >= 0 && s->sent == opt.opening.n)
        (void)epoll_ctl(poller, EPOLL_CTL_MOD, s->fd, &quiet);
}

static void stranger_drip(struct stranger *s)
{
    size_t n = opt.drip.n - s->at;

    if (s->fd < 0 || !s->connected || s->sent < opt.opening.n)
        return;
    make_way();
    n = n > opt.piece ? opt.piece : n;
    s->at = (s->at + stranger_write(s, opt.drip.p + s->at, n)) % opt.drip.n;
}

/* One turn over a part of all: who is missing comes back, who has held long enough hangs up. */
static void tend(uint64_t now)
{
    static size_t next_drip, next_open;
    size_t drips = opt.drip.n ? (opt.count * TICK_MS + opt.every_ms - 1) / opt.every_ms : 0;
    uint64_t opens = (opt.rate * TICK_MS + 999) / 1000;

    for (size_t i = 0; i < drips && i < opt.count; i++)
        stranger_drip(&all[next_drip++ % opt.count]);
    for (size_t i = 0; i < opt.count && opens; i++) {
        struct stranger *s = &all[next_open++ % opt.count];

        if (s->fd >= 0 && opt.hold_ms && now - s->since_ms >= opt.hold_ms) {
            sum.hung_up++;
            stranger_end(s);
        }
        if (s->fd < 0) {
            stranger_open(s);
            opens--;
        }
    }
}

static void options(int argc, char **argv)
{
    if (argc < 4) {
        fprintf(stderr, "usage: strangers PORT COUNT SECONDS [options], see strangers.c\n");
        exit(2);
    }
    opt.port = atoi(argv[1]);
    opt.count = strtoul(argv[2], NULL, 10);
    opt.seconds = strtoul(argv[3], NULL, 10);
    for (int i = 4; i < argc; i++) {
        const char *value = i + 1 < argc ? argv[i + 1] : "";

        if (strcmp(argv[i], "--deaf") == 0) {
            opt.deaf = 1;
            continue;
        }
        if (strcmp(argv[i], "--opening") == 0)
            opt.opening = load(value);
        else if (strcmp(argv[i], "--drip") == 0)
            opt.drip = load(value);
        else if (strcmp(argv[i], "--piece") == 0)
            opt.piece = strtoul(value, NULL, 10);
        else if (strcmp(argv[i], "--every") == 0)
            opt.every_ms = strtoul(value, NULL, 10);
        else if (strcmp(argv[i], "--rate") == 0)
            opt.rate = strtoul(value, NULL, 10);
        else if (strcmp(argv[i], "--hold") == 0)
            opt.hold_ms = strtoul(value, NULL, 10);
        else
            exit(2);
        i++;
    }
    if (opt.count == 0 || opt.piece == 0 || opt.every_ms == 0)
        exit(2);
    opt.number = opt.opening.n ? memmem(opt.opening.p, opt.opening.n, "?????", 5) : NULL;
}

int main(int argc, char **argv)
{
    struct epoll_event events[EVENTS];
    struct rlimit files;
    uint64_t end, next;

    options(argc, argv);
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = files.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &files);
    }
    poller = epoll_create1(EPOLL_CLOEXEC);
    all = calloc(opt.count, sizeof(*all));
    if (poller < 0 || !all)
        fail("strangers");
    for (size_t i = 0; i < opt.count; i++)
        all[i].fd = -1;
    next = now_ms();
    end = next + opt.seconds * 1000;
    for (uint64_t now = next; now < end; now = now_ms()) {
        int n = epoll_wait(poller, events, EVENTS, now < next ? (int)(next - now) : 0);

        for (int i = 0; i < n; i++)
            if (((struct stranger *)events[i].data.ptr)->fd >= 0)
                stranger_event(events[i].data.ptr, events[i].events);
        if (now >= next) {
            tend(now);
            next = now + TICK_MS;
        }
    }
    printf("{\"opened\": %lu, \"refused\": %lu, \"ended_by_server\": %lu, \"hung_up\": %lu, "
           "\"bytes\": %lu, \"open\": %lu, \"peak\": %lu}\n",
           sum.opened, sum.refused, sum.ended, sum.hung_up, sum.bytes, sum.open, sum.peak);
    return 0;
}
