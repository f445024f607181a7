/* The Unix socket, open to the server's user only. */
#include "plugin/internal.h"

#include <errno.h>
#include <event2/listener.h>
#include <libgen.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/folder.h"

#define CONNS_MAX 256
#define ACCEPT_PAUSE_MS 100

static void socket_on_accept(struct evconnlistener *listener, evutil_socket_t fd,
                             struct sockaddr *address, int length, void *user)
{
    struct wk_plugins *h = user;
    struct ucred peer;
    socklen_t size = sizeof(peer);
    size_t count = 0;

    (void)listener;
    (void)address;
    (void)length;
    PLUGIN_EACH (it, &h->conns)
        count++;
    if (count < CONNS_MAX && getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
        peer.uid == geteuid()) {
        h->on_accept(h, fd, peer.pid ? getpgid(peer.pid) : -1);
        return;
    }
    plugin_warn(h, "plugin_refused", "",
                wk_str(count < CONNS_MAX ? "it runs as another user" : "too many connections"));
    close(fd);
}

static void socket_resume(evutil_socket_t fd, short what, void *user)
{
    struct wk_plugins *h = user;

    (void)fd;
    (void)what;
    if (h->listener)
        (void)evconnlistener_enable(h->listener);
}

/* Without a pause, the loop would spin while the process is out of descriptors. */
static void socket_on_error(struct evconnlistener *listener, void *user)
{
    struct wk_plugins *h = user;
    const struct timeval pause = plugin_timeval(ACCEPT_PAUSE_MS);

    plugin_warn(h, "plugin_refused", "", wk_str(strerror(errno)));
    if (event_base_once(h->base, -1, EV_TIMEOUT, socket_resume, h, &pause) == 0)
        (void)evconnlistener_disable(listener);
}

/* Replaces the socket of a server that was killed, but nothing else. */
static const char *socket_bind(int fd, const struct sockaddr_un *address)
{
    struct sockaddr_un copy = *address;
    struct stat st;

    if (lstat(address->sun_path, &st) == 0) {
        if (!S_ISSOCK(st.st_mode))
            return "it exists and is not a socket";
        if (connect(fd, (const struct sockaddr *)address, sizeof(*address)) == 0)
            return "another server is listening on it";
        if (errno != ECONNREFUSED || unlink(address->sun_path) != 0)
            return strerror(errno);
    }
    /* bind gives the file the mode of the descriptor, so it is never open to others. */
    if (!wk_folder_make(dirname(copy.sun_path)) || fchmod(fd, 0600) != 0 ||
        bind(fd, (const struct sockaddr *)address, sizeof(*address)) != 0)
        return strerror(errno);
    return NULL;
}

const char *plugin_socket_open(struct wk_plugins *h)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    const size_t length = strlen(h->socket_path);

    if (h->listener)
        return NULL;
    if (length >= sizeof(address.sun_path))
        return "the path is longer than 107 bytes";
    memcpy(address.sun_path, h->socket_path, length + 1);
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return strerror(errno);
    const char *cause = socket_bind(fd, &address);
    if (!cause)
        h->listener =
            evconnlistener_new(h->base, socket_on_accept, h,
                               LEV_OPT_CLOSE_ON_FREE | LEV_OPT_CLOSE_ON_EXEC, CONNS_MAX, fd);
    if (!h->listener) {
        close(fd);
        return cause ? cause : "cannot listen on it";
    }
    evconnlistener_set_error_cb(h->listener, socket_on_error);
    return NULL;
}

void plugin_socket_close(struct wk_plugins *h)
{
    if (!h->listener)
        return;
    (void)unlink(h->socket_path);
    evconnlistener_free(h->listener);
    h->listener = NULL;
}
