#include "net/net.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/resource.h>
#include <unistd.h>

int wk_net_split(const char *text, char *host, size_t cap, unsigned *port)
{
    const char *sep = strstr(text, "://");
    const char *start = sep ? sep + 3 : text;
    const char *colon = strrchr(start, ':');
    const char *end = colon;
    unsigned long value;
    char *stop;

    if (!colon || colon[1] == '\0')
        return -1;
    value = strtoul(colon + 1, &stop, 10);
    if (*stop || value > 65535)
        return -1;
    if (*start == '[' && end > start + 1 && end[-1] == ']') {
        start++;
        end--;
    }
    if ((size_t)(end - start) >= cap || cap < 8)
        return -1;
    memcpy(host, start, (size_t)(end - start));
    host[end - start] = '\0';
    if (*host == '\0' || strcmp(host, "*") == 0)
        memcpy(host, "0.0.0.0", 8);
    *port = (unsigned)value;
    return 0;
}

int wk_net_sockaddr(const char *text, struct sockaddr_storage *out, socklen_t *len)
{
    const struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV };
    struct addrinfo *found;
    char host[256], service[16];
    unsigned port;

    memset(out, 0, sizeof(*out));
    if (wk_net_split(text, host, sizeof(host), &port) != 0)
        return -1;
    (void)snprintf(service, sizeof(service), "%u", port);
    if (getaddrinfo(strcmp(host, "localhost") ? host : "127.0.0.1", service, &hints, &found) != 0)
        return -1;
    const struct addrinfo *chosen = found;

    while (chosen && chosen->ai_family != AF_INET)
        chosen = chosen->ai_next;
    chosen = chosen ? chosen : found;
    *len = chosen->ai_addrlen;
    memcpy(out, chosen->ai_addr, *len);
    freeaddrinfo(found);
    return 0;
}

static int net_open(int family)
{
    const int off = 0, fd = socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    if (fd >= 0 && family == AF_INET6)
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off));
    return fd;
}

int wk_net_socket(const char *text, enum wk_net_zeros zeros, struct sockaddr_storage *at,
                  socklen_t *len)
{
    const struct sockaddr_in *v4 = (const struct sockaddr_in *)at;

    if (wk_net_sockaddr(text, at, len) != 0) {
        errno = EINVAL;
        return -1;
    }
    const int both = at->ss_family == AF_INET && v4->sin_addr.s_addr == INADDR_ANY &&
                     (zeros == WK_NET_ZEROS_BOTH || !strstr(text, "0.0.0.0"));
    const int fd = both ? net_open(AF_INET6) : -1;

    if (fd < 0) /* also on a kernel without IPv6 */
        return net_open(at->ss_family);
    const struct sockaddr_in6 any = { .sin6_family = AF_INET6, .sin6_port = v4->sin_port };

    memcpy(at, &any, sizeof(any));
    *len = sizeof(any);
    return fd;
}

void wk_net_text(const struct sockaddr *sa, char *out)
{
    char host[INET6_ADDRSTRLEN] = "?";

    if (sa->sa_family == AF_INET) {
        const struct sockaddr_in *v4 = (const struct sockaddr_in *)sa;

        (void)inet_ntop(AF_INET, &v4->sin_addr, host, sizeof(host));
        (void)snprintf(out, WK_ADDR_TEXT, "%s:%u", host, ntohs(v4->sin_port));
    } else if (sa->sa_family == AF_INET6) {
        const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)sa;

        if (IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr)) {
            (void)inet_ntop(AF_INET, &v6->sin6_addr.s6_addr[12], host, sizeof(host));
            (void)snprintf(out, WK_ADDR_TEXT, "%s:%u", host, ntohs(v6->sin6_port));
        } else {
            (void)inet_ntop(AF_INET6, &v6->sin6_addr, host, sizeof(host));
            (void)snprintf(out, WK_ADDR_TEXT, "[%s]:%u", host, ntohs(v6->sin6_port));
        }
    } else {
        (void)snprintf(out, WK_ADDR_TEXT, "local");
    }
}

static const unsigned char v4_prefix[12] = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};

/* Address text without port to 16 bytes; *v4 tells the family.  0 or -1. */
static int net_address_bytes(const char *text, unsigned char out[16], int *v4)
{
    *v4 = inet_pton(AF_INET, text, out + 12) == 1;
    if (*v4) {
        memcpy(out, v4_prefix, sizeof(v4_prefix));
        return 0;
    }
    return inet_pton(AF_INET6, text, out) == 1 ? 0 : -1;
}

static int net_cidr_parse(const char *text, struct wk_cidr *out)
{
    char address[INET6_ADDRSTRLEN];
    size_t n = strcspn(text, "/");
    unsigned long bits = 128;
    int v4;

    if (n >= sizeof(address))
        return -1;
    memcpy(address, text, n);
    address[n] = '\0';
    if (net_address_bytes(address, out->bytes, &v4) != 0)
        return -1;
    if (text[n] == '/')
        bits = strtoul(text + n + 1, NULL, 10) + (v4 ? 96 : 0);
    if (bits > 128)
        return -1;
    out->bits = (unsigned)bits;
    return 0;
}

static int net_cidr_match(const struct wk_cidr *c, const unsigned char address[16])
{
    unsigned whole = c->bits / 8, rest = c->bits % 8;

    if (memcmp(c->bytes, address, whole) != 0)
        return 0;
    return rest == 0 || ((c->bytes[whole] ^ address[whole]) >> (8 - rest)) == 0;
}

static int net_trusted(const struct wk_trust *t, const unsigned char address[16])
{
    for (size_t i = 0; i < t->n; i++)
        if (net_cidr_match(&t->items[i], address))
            return 1;
    return t->n == 0;
}

int wk_net_source(const char *text, struct sockaddr_storage *out)
{
    char ip[WK_ADDR_TEXT];
    int v4;

    *out = (struct sockaddr_storage){ .ss_family = AF_INET6 };
    (void)snprintf(ip, sizeof(ip), "%.*s", (int)(strrchr(text, ':') - text), text);
    return net_address_bytes(ip, ((struct sockaddr_in6 *)out)->sin6_addr.s6_addr, &v4);
}

int wk_trust_init(struct wk_trust *t, const wkim_config *cfg, void *(*calloc_fn)(size_t, size_t))
{
    size_t n = wkim_config_list(cfg, "proxyProtocol.trusted", 0, NULL);

    t->n = 0;
    t->items = n ? calloc_fn(n, sizeof(*t->items)) : NULL;
    if (n && !t->items)
        return WKIM_ENOMEM;
    for (size_t i = 0; i < n; i++) {
        const char *item;

        (void)wkim_config_list(cfg, "proxyProtocol.trusted", i, &item);
        if (item && net_cidr_parse(item, &t->items[t->n]) == 0)
            t->n++;
    }
    return WKIM_OK;
}

void wk_trust_fini(struct wk_trust *t, void (*free_fn)(void *))
{
    free_fn(t->items);
    t->items = NULL;
    t->n = 0;
}

int wk_trust_sockaddr(const struct wk_trust *t, const struct sockaddr *sa)
{
    unsigned char address[16];

    if (sa->sa_family == AF_INET) {
        memcpy(address, v4_prefix, sizeof(v4_prefix));
        memcpy(address + 12, &((const struct sockaddr_in *)sa)->sin_addr, 4);
    } else if (sa->sa_family == AF_INET6) {
        memcpy(address, &((const struct sockaddr_in6 *)sa)->sin6_addr, 16);
    } else {
        return 1; /* a Unix socket: whoever can open it is trusted */
    }
    return net_trusted(t, address);
}

int wk_trust_names(const struct wk_trust *t, wkim_slice ip)
{
    const int bracket = ip.n > 2 && ip.p[0] == '[';
    char text[INET6_ADDRSTRLEN];
    unsigned char address[16];
    int v4;

    (void)snprintf(text, sizeof(text), "%.*s", (int)ip.n - 2 * bracket, ip.p + bracket);
    if (net_address_bytes(text, address, &v4) != 0)
        return 0;
    for (size_t i = 0; i < t->n; i++)
        if (t->items[i].bits > (v4 ? 96u : 0u) && net_cidr_match(&t->items[i], address))
            return 1;
    return 0;
}

int wk_net_is_private(wkim_slice ip)
{
    static const char *const ranges[] = { "10.0.0.0/8",  "172.16.0.0/12", "192.168.0.0/16",
                                          "127.0.0.0/8", "100.64.0.0/10", "fc00::/7", "::1" };
    struct wk_cidr range;
    const struct wk_trust one = { &range, 1 };

    for (size_t i = 0; i < sizeof(ranges) / sizeof(ranges[0]); i++)
        if (net_cidr_parse(ranges[i], &range) == 0 && wk_trust_names(&one, ip))
            return 1;
    return 0;
}

int wk_trust_peer(const struct wk_trust *t, int fd, char *out)
{
    struct sockaddr_storage peer = {0};
    socklen_t len = sizeof(peer);
    /* It fails after a reset, when what the peer sent before can still be read. */
    const int known = getpeername(fd, (struct sockaddr *)&peer, &len) == 0;

    wk_net_text((struct sockaddr *)&peer, out);
    return known && wk_trust_sockaddr(t, (struct sockaddr *)&peer);
}

/* Takes what stands before the first `separator` out of *text, without blanks at its ends. */
static wkim_slice net_next_part(wkim_slice *text, char separator)
{
    const uint8_t *at = text->n ? memchr(text->p, separator, text->n) : NULL;
    wkim_slice part = { text->p, at ? (size_t)(at - text->p) : text->n };

    *text = at ? (wkim_slice){ at + 1, text->n - part.n - 1 } : (wkim_slice){ text->p, 0 };
    while (part.n && part.p[0] <= ' ')
        part = (wkim_slice){ part.p + 1, part.n - 1 };
    while (part.n && part.p[part.n - 1] <= ' ')
        part.n--;
    return part;
}

/* "ip:port", "[ip]:port" and "[ip]" become "ip".  Anything else stays as it is. */
static wkim_slice net_without_port(wkim_slice item)
{
    size_t end = item.n;

    while (end && item.p[end - 1] >= '0' && item.p[end - 1] <= '9')
        end--;
    if (end > 1 && end < item.n && item.p[end - 1] == ':' &&
        (item.p[end - 2] == ']' || !memchr(item.p, ':', end - 1)))
        item.n = end - 1;
    if (item.n > 2 && item.p[0] == '[' && item.p[item.n - 1] == ']')
        return (wkim_slice){ item.p + 1, item.n - 2 };
    return item;
}

/* The next item of a list, from the left.  Only a trusted proxy vouches for what is before it. */
static void net_follow_hop(const struct wk_trust *t, wkim_slice item, char *client)
{
    char text[INET6_ADDRSTRLEN] = "";
    unsigned char address[16];
    int v4;

    if (item.n < sizeof(text))
        memcpy(text, item.p, item.n);
    if (net_address_bytes(text, address, &v4) != 0)
        client[0] = '\0';
    else if (!client[0] || !net_trusted(t, address))
        memcpy(client, text, sizeof(text));
}

/* All headers of that name are one list: some proxies add a line of their own.  0: none. */
static int net_follow_header(const struct wk_trust *t, wkim_slice headers, const char *name,
                             char *client)
{
    int seen = 0;

    while (headers.n) {
        wkim_slice list = net_next_part(&headers, '\n');
        const wkim_slice field = net_next_part(&list, ':');

        if (field.n != strlen(name) || strncasecmp((const char *)field.p, name, field.n) != 0)
            continue;
        for (seen = 1; list.n;)
            net_follow_hop(t, net_without_port(net_next_part(&list, ',')), client);
    }
    return seen;
}

int wk_trust_forwarded(const struct wk_trust *t, wkim_slice headers, char *out)
{
    out[0] = '\0';
    if (!net_follow_header(t, headers, "X-Forwarded-For", out))
        (void)net_follow_header(t, headers, "X-Real-IP", out);
    return out[0] != '\0';
}

/* The address from which this machine reaches other networks.  No packet is sent.  0 or -1. */
static int net_routed_ip(struct in_addr *out)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(9)};
    socklen_t len = sizeof(at);
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0), rc;

    if (fd < 0)
        return -1;
    at.sin_addr.s_addr = htonl(0xc0000201); /* 192.0.2.1, reserved for examples */
    rc = connect(fd, (struct sockaddr *)&at, sizeof(at));
    if (rc == 0)
        rc = getsockname(fd, (struct sockaddr *)&at, &len);
    close(fd);
    *out = at.sin_addr;
    return rc;
}

/* The first address of an interface that is up and no loopback.  0 or -1. */
static int net_interface_ip(struct in_addr *out)
{
    struct ifaddrs *list, *i;

    if (getifaddrs(&list) != 0)
        return -1;
    for (i = list; i; i = i->ifa_next) {
        if (i->ifa_addr && i->ifa_addr->sa_family == AF_INET && (i->ifa_flags & IFF_UP) &&
            !(i->ifa_flags & IFF_LOOPBACK))
            break;
    }
    if (i)
        *out = ((const struct sockaddr_in *)i->ifa_addr)->sin_addr;
    freeifaddrs(list);
    return i ? 0 : -1;
}

void wk_net_own_ip(char *out, size_t cap)
{
    struct in_addr ip;

    if (net_routed_ip(&ip) != 0 && net_interface_ip(&ip) != 0)
        ip.s_addr = htonl(INADDR_LOOPBACK);
    (void)inet_ntop(AF_INET, &ip, out, (socklen_t)cap);
}

int wk_net_client_files(void)
{
    struct rlimit r = { WK_FILES_RESERVED, WK_FILES_RESERVED };

    (void)getrlimit(RLIMIT_NOFILE, &r);
    const int limit = r.rlim_cur < INT32_MAX ? (int)r.rlim_cur : INT32_MAX;
    return limit - (limit / 4 < WK_FILES_RESERVED ? limit / 4 : WK_FILES_RESERVED);
}

void wk_net_bind_error(wkim_error *err, const char *key, const char *address, int e)
{
    const char *fix = "";

    if (e == EADDRINUSE)
        fix = " (another program listens there: end it or choose a free port)";
    else if (e == EADDRNOTAVAIL)
        fix = " (no interface of this host has that address; 0.0.0.0 is all of them)";
    else if (e == EACCES)
        fix = " (ports below 1024 need root or CAP_NET_BIND_SERVICE)";
    err->code = WKIM_EIO;
    (void)snprintf(err->text, sizeof(err->text), "%s: cannot bind %.120s: %s%s", key, address,
                   strerror(e), fix);
}
