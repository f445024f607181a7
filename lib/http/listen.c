#include "http/listen.h"

#include "config/config.h"
#include "net/net.h"
#include "quota/pool.h"

#include <errno.h>
#include <event2/util.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define BACKLOG 1024

static int listen_fail(wkim_error *err, const char *key, const char *address, int e)
{
    wk_net_bind_error(err, key, address, e);
    return -1;
}

/* A socket bound to `address`, or -1 with errno. */
static int listen_bound(const char *address, int shared)
{
    struct sockaddr_storage at;
    socklen_t len;
    int fd = wk_net_socket(address, WK_NET_ZEROS_BOTH, &at, &len);
    int on = 1, e;

    if (fd < 0)
        return -1;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    if (shared)
        setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &on, sizeof(on));
    /* Accepted sockets inherit TCP_NODELAY: the last packet of an answer must not wait for an
     * acknowledgement. */
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    if (bind(fd, (const struct sockaddr *)&at, len) == 0)
        return fd;
    e = errno;
    close(fd);
    errno = e;
    return -1;
}

int wk_listen_open(const char *key, const char *address, enum wk_listen_how how, wkim_error *err)
{
    int fd, e;

    if (how == WK_LISTEN_FIRST) {
        fd = listen_bound(address, 0);
        if (fd < 0)
            return listen_fail(err, key, address, errno);
        close(fd);
    }
    fd = listen_bound(address, how != WK_LISTEN_ALONE);
    if (fd >= 0 && listen(fd, BACKLOG) == 0)
        return fd;
    e = errno;
    if (fd >= 0)
        close(fd);
    return listen_fail(err, key, address, e);
}

static bool listen_is_loopback(const struct sockaddr *sa)
{
    char text[WK_ADDR_TEXT];

    wk_net_text(sa, text);
    return wk_config_is_loopback(text);
}

uint8_t wk_listen_peer(struct wk_http_peer *out, const struct sockaddr *sa, int fd)
{
    const struct sockaddr_in *v4 = (const struct sockaddr_in *)(const void *)sa;
    const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)(const void *)sa;
    const uint8_t *p = sa->sa_family == AF_INET ? (const uint8_t *)&v4->sin_addr
                                                : (const uint8_t *)&v6->sin6_addr;
    size_t n = sa->sa_family == AF_INET ? 4 : 8;
    uint32_t h = 2166136261u;
    struct sockaddr_storage own = { 0 };
    socklen_t size = sizeof(own);

    out->is_loopback = listen_is_loopback(sa) &&
                       getsockname(fd, (struct sockaddr *)&own, &size) == 0 &&
                       listen_is_loopback((struct sockaddr *)&own);
    memcpy(&out->address, sa, n == 4 ? sizeof(*v4) : sizeof(*v6));
    if (n == 8 && IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr)) {
        p += 12;
        n = 4;
    }
    (void)evutil_inet_ntop(n == 4 ? AF_INET : AF_INET6, p, out->text, sizeof(out->text));
    for (size_t i = 0; i < n; i++)
        h = (h ^ p[i]) * 16777619u;
    return (uint8_t)((h ^ h >> 16) % WK_WAIT_GROUPS);
}
