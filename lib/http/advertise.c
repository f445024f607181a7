#include "http/advertise.h"

#include "base/mem.h"
#include "http/answer.h"
#include "http/conn.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define HOST_MAX 256

/* Who can connect to a host by its name or address. */
enum reach {
    REACH_NONE,   /* it is no host, or nobody can connect to it */
    REACH_CALLER, /* loopback, or a name without a dot: only the caller can */
    REACH_ALL
};

static enum reach advertise_reach_of_ip4(const struct in_addr *a)
{
    uint32_t net = ntohl(a->s_addr) >> 24;

    return net == 0 || net >= 224 ? REACH_NONE : net == 127 ? REACH_CALLER : REACH_ALL;
}

static enum reach advertise_reach_of_ip6(const struct in6_addr *a)
{
    if (IN6_IS_ADDR_LOOPBACK(a))
        return REACH_CALLER;
    return IN6_IS_ADDR_UNSPECIFIED(a) || IN6_IS_ADDR_MULTICAST(a) || IN6_IS_ADDR_LINKLOCAL(a) ||
                   IN6_IS_ADDR_V4MAPPED(a)
               ? REACH_NONE
               : REACH_ALL;
}

static enum reach advertise_reach_of_name(const char *host)
{
    const char *dot = strrchr(host, '.'), *last = dot ? dot + 1 : host;
    size_t n = strlen(host);

    /* A name whose last label is a number is an IPv4 address in an unusual spelling. */
    if (!isalpha((unsigned char)*last) || !isalnum((unsigned char)host[n - 1]) ||
        !isalnum((unsigned char)*host))
        return REACH_NONE;
    for (size_t i = 0; i < n; i++) {
        if (!isalnum((unsigned char)host[i]) && !strchr("-_.", host[i]))
            return REACH_NONE;
    }
    return dot && strcasecmp(last, "localhost") != 0 ? REACH_ALL : REACH_CALLER;
}

/* The host of "host[:port]", without brackets, as a caller wrote it.  out has HOST_MAX bytes. */
static enum reach advertise_parse_host(const char *text, char *out)
{
    int in_brackets = *text == '[';
    size_t n = strcspn(text += in_brackets, in_brackets ? "]" : ":/");
    struct in6_addr ip6;
    struct in_addr ip4;

    if (n == 0 || n >= HOST_MAX)
        return REACH_NONE;
    memcpy(out, text, n);
    out[n] = '\0';
    if (in_brackets)
        return inet_pton(AF_INET6, out, &ip6) == 1 ? advertise_reach_of_ip6(&ip6) : REACH_NONE;
    return inet_pton(AF_INET, out, &ip4) == 1 ? advertise_reach_of_ip4(&ip4)
                                              : advertise_reach_of_name(out);
}

/* The last item of the list: the nearest proxy wrote it. */
static const char *advertise_last_item(const char *list)
{
    const char *comma = strrchr(list, ',');

    list = comma ? comma + 1 : list;
    return list + strspn(list, " \t");
}

static const char *advertise_host_header(struct wk_req *r)
{
    const struct wk_trust *proxies = &wk_req_options(r)->advertise.proxies;
    const char *forwarded = wk_req_field(r, "X-Forwarded-Host");

    if (*forwarded && proxies->n && wk_trust_sockaddr(proxies, wk_conn_peer(r->conn)))
        return advertise_last_item(forwarded);
    return wk_req_field(r, "Host");
}

/* Whether the caller is a script of a page from the same host: then its own browser will
 * connect. */
static int advertise_is_from_page_of(struct wk_req *r, const char *host)
{
    const char *start = strstr(wk_req_field(r, "Origin"), "://");
    char page[HOST_MAX];

    return start && advertise_parse_host(start + 3, page) != REACH_NONE &&
           strcasecmp(page, host) == 0;
}

/* The host by which the caller reached this node, if the readers of the answer can use it, too;
 * else this machine's own address.  out has HOST_MAX bytes. */
static void advertise_find_host(struct wk_req *r, int is_page, char *out)
{
    enum reach reach = r->conn ? advertise_parse_host(advertise_host_header(r), out) : REACH_NONE;

    if (reach == REACH_NONE ||
        (reach == REACH_CALLER && !is_page && !advertise_is_from_page_of(r, out))) {
        wk_net_own_ip(out, HOST_MAX);
        return;
    }
    /* The answer depends on the caller, so a cache must not give it to others. */
    if (!wk_answer_has_field(r, "Cache-Control"))
        wk_answer_field(r, "Cache-Control", "no-store");
}

/* scheme://host:port of a listener, as clients connect to it.  host "": the address it is bound to,
 * or `found` when it has all of them.  text: WK_ADVERTISED_BYTES, or NULL without memory. */
static const char *advertise_make(char *text, const char *scheme, const char *listener,
                                  const char *host, const char *found)
{
    char bound[HOST_MAX];
    unsigned port;

    if (wk_net_split(listener, bound, sizeof(bound), &port) != 0 || port == 0)
        return "";
    if (!*host)
        host = strcmp(bound, "0.0.0.0") == 0 || strcmp(bound, "::") == 0 ? found : bound;
    int is_ip6 = *host != '[' && strchr(host, ':') != NULL;

    if (!text)
        return "";
    (void)snprintf(text, WK_ADVERTISED_BYTES, "%.8s%s%.255s%s:%u", scheme, is_ip6 ? "[" : "", host,
                   is_ip6 ? "]" : "", port);
    return text;
}

static const char *const schemes[WK_ADVERTISED] = {"", "ws://", "wss://", "", "http://"};

void wk_advertise_own(const struct wk_advertise_options *o,
                      char room[WK_ADVERTISED][WK_ADVERTISED_BYTES], const char *out[WK_ADVERTISED])
{
    char found[HOST_MAX];

    wk_net_own_ip(found, sizeof(found));
    for (size_t i = 0; i < WK_ADVERTISED; i++)
        out[i] = *o->set[i] || !*o->listener[i]
                     ? o->set[i]
                     : advertise_make(room[i], schemes[i], o->listener[i], o->host, found);
}

void wk_advertise(struct wk_req *r, int is_page, const char *out[WK_ADVERTISED])
{
    const struct wk_advertise_options *o = &wk_req_options(r)->advertise;
    char found[HOST_MAX] = "";

    for (size_t i = 0; i < WK_ADVERTISED; i++) {
        out[i] = o->set[i];
        if (*out[i] || !*o->listener[i])
            continue;
        if (!*o->host && !*found)
            advertise_find_host(r, is_page, found);
        out[i] = advertise_make(wk_req_alloc(r, WK_ADVERTISED_BYTES), schemes[i], o->listener[i],
                                o->host, found);
    }
}

const char *wk_advertise_intranet(struct wk_req *r)
{
    const struct wk_advertise_options *o = &wk_req_options(r)->advertise;
    char found[HOST_MAX];

    if (*o->intranet)
        return o->intranet;
    wk_net_own_ip(found, sizeof(found));
    return advertise_make(wk_req_alloc(r, WK_ADVERTISED_BYTES), "", o->listener[WK_ADVERTISED_TCP],
                          "", found);
}

/* A copy of what the operator set, or "" when nobody can connect to that address. */
static char *advertise_copy_usable(const char *text)
{
    const char *sep = strstr(text, "://");
    const char *host = sep ? sep + 3 : text;
    size_t n = strcspn(host, *host == '[' ? "]" : ":/");
    int is_any = n == 0 || (n == 7 && strncmp(host, "0.0.0.0", n) == 0) ||
                 (n == 3 && strncmp(host, "[::", n) == 0) || (n == 1 && *host == '*');

    return wk_strdup(is_any ? "" : text);
}

int wk_advertise_read(struct wk_advertise_options *o, const wkim_config *cfg)
{
    static const char *const keys[WK_ADVERTISED][2] = {
        [WK_ADVERTISED_TCP] = {"external.tcpAddr", "addr"},
        [WK_ADVERTISED_WS] = {"external.wsAddr", "wsAddr"},
        [WK_ADVERTISED_WSS] = {"external.wssAddr", "wssAddr"},
        [WK_ADVERTISED_MANAGER] = {"external.managerAddr", "manager.addr"},
        [WK_ADVERTISED_API] = {"external.apiUrl", "httpAddr"},
    };
    int failed = wk_trust_init(&o->proxies, cfg, wk_calloc) != WKIM_OK;

    o->host = advertise_copy_usable(wkim_config_get(cfg, "external.ip"));
    o->intranet = advertise_copy_usable(wkim_config_get(cfg, "intranet.tcpAddr"));
    failed |= !o->host || !o->intranet;
    for (size_t i = 0; i < WK_ADVERTISED; i++) {
        int served = i != WK_ADVERTISED_MANAGER || wkim_config_int(cfg, "manager.on");

        o->set[i] = advertise_copy_usable(wkim_config_get(cfg, keys[i][0]));
        o->listener[i] = wk_strdup(served ? wkim_config_get(cfg, keys[i][1]) : "");
        failed |= !o->set[i] || !o->listener[i];
    }
    return failed ? WKIM_ENOMEM : WKIM_OK;
}

void wk_advertise_fini(struct wk_advertise_options *o)
{
    wk_free(o->host);
    wk_free(o->intranet);
    for (size_t i = 0; i < WK_ADVERTISED; i++) {
        wk_free(o->set[i]);
        wk_free(o->listener[i]);
    }
    wk_trust_fini(&o->proxies, wk_free);
}
