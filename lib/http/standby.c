#include "http/standby.h"

#include <errno.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/slice.h"
#include "base/thread.h"
#include "http/listen.h"
#include "node/health/ready.h"
#include "proto/proxy.h"

#define QUIET_MS 10000
#define ACCEPT_RETRY_MS 100
#define PORTS 2
#define CLIENTS 32      /* a further one replaces the oldest */
#define HEAD_BYTES 4096 /* of a request; what follows is not looked at */

struct client {
    char in[WK_PROXY_BYTES_MAX + HEAD_BYTES + 1];
    size_t n;
    bool answered;
};

struct wk_standby {
    pthread_t thread;
    atomic_bool asked_to_open, stop;
    char address[PORTS][300];
    int wake;
    struct pollfd fds[1 + PORTS + CLIENTS]; /* `wake`, the listeners, the clients */
    struct client clients[CLIENTS];
    size_t oldest;
};

static void standby_close(struct pollfd *p)
{
    if (p->fd >= 0)
        close(p->fd);
    p->fd = -1;
}

static void standby_answer(int fd, const char *head)
{
    const bool no_body = strncmp(head, "HEAD ", 5) == 0;
    const bool probe =
        no_body || strncmp(head, "GET ", 4) == 0 || strncmp(head, "OPTIONS ", 8) == 0;
    const char *target = probe ? strchr(head, ' ') + 1 : "";
    const enum wk_health_check check = wk_health_check_of(wk_slice(target, strcspn(target, " ?")));
    const bool retried = check == WK_HEALTH_NONE && strcasestr(head, "\nX-WK-Retry: 425\r");
    const char *refusal = retried ? "425 Too Early" : "503 Service Unavailable";
    const bool alive = check == WK_HEALTH_ALIVE;
    const char *body = alive ? "{\"status\":\"ok\"}"
                             : "{\"ready\":false,\"reason\":\"the node is opening its data\","
                               "\"slots\":{\"ready\":0,\"total\":0}}";
    char text[400];
    const int n = snprintf(text, sizeof(text),
                           "HTTP/1.1 %s\r\nContent-Type: application/json\r\n"
                           "Content-Length: %zu\r\nConnection: close\r\n\r\n%s",
                           alive ? "200 OK" : refusal, strlen(body), no_body ? "" : body);

    (void)send(fd, text, (size_t)n, MSG_NOSIGNAL);
    (void)shutdown(fd, SHUT_WR);
}

/* A PROXY header is skipped, because no answer depends on the client.  The rest of a request is
 * read and dropped: a close with unread data would discard the answer. */
static void standby_read(struct pollfd *p, struct client *c)
{
    struct wk_proxy_header header;
    const ssize_t got = read(p->fd, c->in + c->n, sizeof(c->in) - 1 - c->n);

    if (got == 0 || (got < 0 && errno != EAGAIN))
        standby_close(p);
    if (got <= 0 || c->answered)
        return;
    c->n += (size_t)got;
    const wkim_ssize proxy = wk_proxy_decode(&header, wk_slice(c->in, c->n));
    const size_t at = proxy > 0 ? (size_t)proxy : 0;
    const bool whole = strstr(c->in + at, "\n\r\n") || strstr(c->in + at, "\n\n");
    if (proxy == 0 || (!whole && c->n < at + HEAD_BYTES))
        return;
    standby_answer(p->fd, c->in + at);
    c->answered = true;
    c->n = 0;
}

static void standby_accept(struct wk_standby *s, int listener)
{
    const int fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    struct pollfd *p = &s->fds[1 + PORTS + s->oldest];

    if (fd < 0) {
        (void)poll(NULL, 0, ACCEPT_RETRY_MS); /* the listener stays readable without descriptors */
        return;
    }
    standby_close(p);
    p->fd = fd;
    s->clients[s->oldest] = (struct client){ 0 };
    s->oldest = (s->oldest + 1) % CLIENTS;
}

static void *standby_main(void *arg)
{
    struct wk_standby *s = arg;
    struct pollfd *const listeners = s->fds + 1, *const clients = listeners + PORTS;
    wkim_error ignored;
    eventfd_t count;

    (void)pthread_setname_np(pthread_self(), "wk-standby");
    (void)poll(s->fds, 1, QUIET_MS);
    for (int i = 0; !s->stop && i < PORTS; i++)
        if (*s->address[i])
            listeners[i].fd = wk_listen_open("", s->address[i], WK_LISTEN_ALONE, &ignored);
    while (!s->stop) {
        if (poll(s->fds, 1 + PORTS + CLIENTS, -1) <= 0)
            continue;
        if (s->fds[0].revents)
            (void)eventfd_read(s->wake, &count);
        for (int i = 0; i < CLIENTS; i++)
            if (clients[i].revents)
                standby_read(&clients[i], &s->clients[i]);
        for (int i = 0; i < PORTS; i++)
            if (listeners[i].revents)
                standby_accept(s, listeners[i].fd);
    }
    return NULL;
}

static void standby_free(struct wk_standby *s)
{
    for (int i = 0; i < 1 + PORTS + CLIENTS; i++) {
        if (i > 0 && s->fds[i].fd >= 0) /* frees the port even if a forked child has a copy */
            (void)shutdown(s->fds[i].fd, SHUT_RDWR);
        standby_close(&s->fds[i]);
    }
    wk_free(s);
}

struct wk_standby *wk_standby_start(const wkim_config *cfg)
{
    static const char *const keys[PORTS][2] = { { "httpAddr", "httpOn" },
                                                { "manager.addr", "manager.on" } };
    struct wk_standby *s = wk_calloc(1, sizeof(*s));

    if (!s)
        return NULL;
    for (int i = 0; i < PORTS; i++)
        if (wkim_config_int(cfg, keys[i][1]))
            (void)snprintf(s->address[i], sizeof(s->address[i]), "%s",
                           wkim_config_get(cfg, keys[i][0]));
    for (int i = 0; i < 1 + PORTS + CLIENTS; i++)
        s->fds[i] = (struct pollfd){ .fd = -1, .events = POLLIN };
    s->wake = s->fds[0].fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    if (s->wake >= 0 && wk_thread_start(&s->thread, standby_main, s) == 0)
        return s;
    standby_free(s);
    return NULL;
}

void wk_standby_open_now(struct wk_standby *s)
{
    if (s && !atomic_exchange(&s->asked_to_open, true))
        (void)eventfd_write(s->wake, 1);
}

void wk_standby_stop(struct wk_standby *s)
{
    if (!s)
        return;
    s->stop = true;
    (void)eventfd_write(s->wake, 1);
    pthread_join(s->thread, NULL);
    standby_free(s);
}
