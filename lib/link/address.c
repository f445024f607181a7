/* Addresses of nodes as text and as the socket interface has them. */
#include "link/internal.h"
#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdio.h>

int wk_link_name_next(wkim_slice *list, struct wk_link_name *out)
{
    size_t n = 0, colon;

    while (list->n && *list->p == ' ') {
        list->p++;
        list->n--;
    }
    if (!list->n)
        return 0;
    while (n < list->n && list->p[n] != ' ')
        n++;
    wkim_slice host = wk_slice(list->p, n);
    list->p += n;
    list->n -= n;
    for (colon = n; colon > 0 && host.p[colon - 1] != ':';)
        colon--;
    const wkim_slice port = wk_slice(host.p + colon, n - colon);
    host.n = colon ? colon - 1 : 0;
    if (host.n > 2 && host.p[0] == '[' && host.p[host.n - 1] == ']')
        host = wk_slice(host.p + 1, host.n - 2);
    if (!host.n || host.n >= sizeof(out->host) || !port.n || port.n >= sizeof(out->port))
        return -1;
    for (size_t i = 0; i < port.n; i++) {
        if (port.p[i] < '0' || port.p[i] > '9')
            return -1;
    }
    memcpy(out->host, host.p, host.n);
    out->host[host.n] = 0;
    memcpy(out->port, port.p, port.n);
    out->port[port.n] = 0;
    return 1;
}

bool wk_link_is_name(wkim_slice text)
{
    struct wk_link_name name;

    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] <= ' ' || text.p[i] > '~' || strchr("\"\\/@", text.p[i]))
            return false;
    }
    return wk_link_name_next(&text, &name) == 1;
}

/* Nothing but family, port and address is copied: equal addresses have equal bytes. */
static void address_put_v4(struct wk_peer_address *out, const void *address, in_port_t port)
{
    struct sockaddr_in v4 = { .sin_family = AF_INET, .sin_port = port };

    memcpy(&v4.sin_addr, address, sizeof(v4.sin_addr));
    out->n = sizeof(v4);
    memcpy(out->bytes, &v4, sizeof(v4));
}

static void address_put_v6(struct wk_peer_address *out, const struct sockaddr_in6 *from)
{
    const struct sockaddr_in6 v6 = { .sin6_family = AF_INET6,
                                     .sin6_port = from->sin6_port,
                                     .sin6_addr = from->sin6_addr,
                                     .sin6_scope_id = from->sin6_scope_id };

    out->n = sizeof(v6);
    memcpy(out->bytes, &v6, sizeof(v6));
}

bool wk_link_address_take(struct wk_peer_address *out, const struct sockaddr *sa)
{
    const struct sockaddr_in *v4 = (const void *)sa;
    const struct sockaddr_in6 *v6 = (const void *)sa;

    memset(out, 0, sizeof(*out));
    if (sa->sa_family == AF_INET)
        address_put_v4(out, &v4->sin_addr, v4->sin_port);
    else if (sa->sa_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr))
        address_put_v4(out, &v6->sin6_addr.s6_addr[12], v6->sin6_port);
    else if (sa->sa_family == AF_INET6)
        address_put_v6(out, v6);
    return out->n > 0;
}

void wk_link_address_text(const struct wk_peer_address *a, char out[WK_LINK_ADDRESS_TEXT])
{
    char host[INET6_ADDRSTRLEN] = "?";
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;

    if (a->n == sizeof(v4)) {
        memcpy(&v4, a->bytes, sizeof(v4));
        (void)inet_ntop(AF_INET, &v4.sin_addr, host, sizeof(host));
        snprintf(out, WK_LINK_ADDRESS_TEXT, "%s:%u", host, ntohs(v4.sin_port));
    } else if (a->n == sizeof(v6)) {
        memcpy(&v6, a->bytes, sizeof(v6));
        (void)inet_ntop(AF_INET6, &v6.sin6_addr, host, sizeof(host));
        snprintf(out, WK_LINK_ADDRESS_TEXT, "[%s]:%u", host, ntohs(v6.sin6_port));
    } else {
        out[0] = 0;
    }
}

bool wk_link_address_is_loopback(const struct wk_peer_address *a)
{
    if (a->n == sizeof(struct sockaddr_in))
        return a->bytes[offsetof(struct sockaddr_in, sin_addr)] == IN_LOOPBACKNET;
    return memcmp(a->bytes + offsetof(struct sockaddr_in6, sin6_addr), &in6addr_loopback,
                  sizeof(in6addr_loopback)) == 0;
}

void wk_link_address_set_port(struct wk_peer_address *a, uint16_t port)
{
    const size_t at = a->n == sizeof(struct sockaddr_in) ? offsetof(struct sockaddr_in, sin_port)
                                                         : offsetof(struct sockaddr_in6, sin6_port);
    const in_port_t p = htons(port);

    memcpy(a->bytes + at, &p, sizeof(p));
}

wkim_slice wk_link_address_host(const struct wk_peer_address *a)
{
    return a->n == sizeof(struct sockaddr_in)
               ? wk_slice(a->bytes + offsetof(struct sockaddr_in, sin_addr), 4)
               : wk_slice(a->bytes + offsetof(struct sockaddr_in6, sin6_addr), 16);
}

bool wk_link_address_same_host(const struct wk_peer_address *a, const struct wk_peer_address *b)
{
    return a->n == b->n && wk_slice_eq(wk_link_address_host(a), wk_link_address_host(b));
}

bool wk_link_node_is_from(const struct wk_link_node *n, const struct wk_peer_address *a)
{
    bool is = wk_link_address_same_host(&n->linked_from, a);

    for (uint8_t i = 0; !is && i < n->n_hosts; i++)
        is = wk_link_address_same_host(&n->hosts[i], a);
    return is;
}
