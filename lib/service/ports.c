/* The addresses of a service's listeners.
 *
 * Port 0 is replaced in the configuration before anything reads it, so /route, the log and the
 * other nodes all get the real port.  A socket that is bound but does not listen keeps the system
 * from giving the port to others, while SO_REUSEADDR lets the listener bind it too. */
#include "service/service.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "base/mem.h"
#include "config/config.h"
#include "net/net.h"

static const struct listener {
    const char *key, *scheme, *switch_key;
} listeners[] = {
    { "addr", "tcp", NULL },
    { "tlsAddr", "tls", NULL },
    { "wsAddr", "ws", NULL },
    { "wssAddr", "wss", NULL },
    { "httpAddr", "http", "httpOn" },
    { "clientApi.addr", "http", NULL },
    { "manager.addr", "http", "manager.on" },
    { "demo.addr", "http", "demo.on" },
};
#define LISTENERS (sizeof(listeners) / sizeof(*listeners))

struct wk_port {
    const char *key;
    int reservation; /* -1: none */
    char url[300];
};

static int ports_reserve(wkim_config *cfg, struct wk_port *port)
{
    const char *given = wkim_config_get(cfg, port->key);
    struct sockaddr_storage at;
    socklen_t len;
    char bound[WK_ADDR_TEXT], address[300];
    const int on = 1, fd = port->reservation = wk_net_socket(given, WK_NET_ZEROS_BOTH, &at, &len);

    if (fd < 0 || bind(fd, (struct sockaddr *)&at, len) != 0 ||
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) != 0 ||
        getsockname(fd, (struct sockaddr *)&at, &len) != 0) {
        wk_net_bind_error(wk_error_last(), port->key, given, errno);
        return WKIM_EIO;
    }
    wk_net_text((struct sockaddr *)&at, bound);
    (void)snprintf(address, sizeof(address), "%.*s%s", (int)(strrchr(given, ':') - given), given,
                   strrchr(bound, ':'));
    return wkim_config_set(cfg, port->key, address, WKIM_SOURCE_FLAG, "port 0");
}

int wk_ports_choose(struct wkim_service *s)
{
    s->ports = wk_calloc(LISTENERS, sizeof(*s->ports));
    if (!s->ports || wk_config_clone(&s->given, s->config) != WKIM_OK)
        return wk_refuse(WKIM_ENOMEM, "out of memory");
    for (const struct listener *l = listeners; l < listeners + LISTENERS; l++) {
        char host[256];
        unsigned number;

        if ((l->switch_key && !wkim_config_int(s->config, l->switch_key)) ||
            wk_net_split(wkim_config_get(s->config, l->key), host, sizeof(host), &number) != 0)
            continue;
        struct wk_port *port = &s->ports[s->n_ports++];
        *port = (struct wk_port){ .key = l->key, .reservation = -1 };
        const int rc = number ? WKIM_OK : ports_reserve(s->config, port);
        if (rc != WKIM_OK)
            return rc;
        (void)wk_net_split(wkim_config_get(s->config, l->key), host, sizeof(host), &number);
        (void)snprintf(port->url, sizeof(port->url),
                       strchr(host, ':') ? "%.8s://[%s]:%u" : "%.8s://%s:%u", l->scheme, host,
                       number);
    }
    return WKIM_OK;
}

void wk_ports_release(struct wkim_service *s)
{
    for (size_t i = 0; i < s->n_ports; i++) {
        if (s->ports[i].reservation >= 0)
            close(s->ports[i].reservation);
        s->ports[i].reservation = -1;
    }
}

const char *wkim_service_address(const wkim_service *s, size_t i, const char **key)
{
    if (!s || i >= s->n_ports)
        return NULL;
    if (key)
        *key = s->ports[i].key;
    return s->ports[i].url;
}
