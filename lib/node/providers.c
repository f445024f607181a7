/* The providers of addresses that are built in: static, seed, dns.  Items of their keys are
 * "[id@]host[:port]"; the form was checked when the key was set. */
#include "node/discovery.h"
#include "link/link.h"
#include "node/peers/seeds.h"
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include "node/peers/last_members.h"
#include "node/links.h"

#define DNS_KEY "cluster.discovery.dns"

static const char *providers_split(const char *item, uint64_t *id)
{
    const char *at = strchr(item, '@');

    *id = at ? strtoul(item, NULL, 10) : 0;
    return at ? at + 1 : item;
}

uint16_t wk_node_listed(const struct wkim_node *n, uint32_t i)
{
    const char *item = NULL;

    return i < wkim_config_list(n->cfg, "cluster.initNodes", i, &item)
               ? (uint16_t)strtoul(item, NULL, 10)
               : 0;
}

static int providers_list_key(const wkim_config *cfg, const char *key, wkim_discovery_list *list)
{
    const char *item = NULL;
    int rc = WKIM_OK;

    for (size_t i = 0; rc == WKIM_OK && i < wkim_config_list(cfg, key, i, &item); i++) {
        uint64_t id;
        const char *address = providers_split(item, &id);
        rc = wkim_discovery_add(list, id, address);
    }
    return rc;
}

static int providers_list_static(void *cfg, wkim_discovery_list *list)
{
    return providers_list_key(cfg, "cluster.initNodes", list);
}

static int providers_list_seed(void *cfg, wkim_discovery_list *list)
{
    return providers_list_key(cfg, "cluster.seed", list);
}

/* Every A and AAAA record is a node.  A name that does not exist has none. */
static int providers_resolve(const char *item, wkim_discovery_list *list)
{
    const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
    struct addrinfo *found = NULL;
    char host[256], address[300];
    uint64_t id;
    const char *name = providers_split(item, &id), *port = name + strcspn(name, ":");

    if (*name == '[')
        return wkim_discovery_add(list, id, name);
    snprintf(host, sizeof(host), "%.*s", (int)(port - name), name);
    const int answer = getaddrinfo(host, NULL, &hints, &found);
    if (answer != 0)
        return answer == EAI_NONAME || answer == EAI_NODATA ? WKIM_OK : WKIM_EAGAIN;
    int rc = WKIM_OK;
    for (const struct addrinfo *a = found; a && rc == WKIM_OK; a = a->ai_next) {
        if (getnameinfo(a->ai_addr, a->ai_addrlen, host, sizeof(host), NULL, 0, NI_NUMERICHOST))
            continue;
        snprintf(address, sizeof(address), a->ai_family == AF_INET6 ? "[%s]%.7s" : "%s%.7s", host,
                 port);
        rc = wkim_discovery_add(list, id, address);
    }
    freeaddrinfo(found);
    return rc;
}

/* items: texts one behind the other, the last one empty. */
static int providers_list_dns(void *items, wkim_discovery_list *list)
{
    int rc = WKIM_OK;

    for (const char *item = items; rc == WKIM_OK && *item; item += strlen(item) + 1)
        rc = providers_resolve(item, list);
    return rc;
}

/* A name server may be silent for half a minute, and no stop waits for it: so the names are a
 * copy. */
static int providers_add_dns(struct wkim_node *n)
{
    struct wk_buf items = WK_BUF_INIT;
    const char *item = NULL;

    for (size_t i = 0; i < wkim_config_list(n->cfg, DNS_KEY, i, &item); i++)
        wk_buf_bytes(&items, item, strlen(item) + 1);
    wk_buf_u8(&items, 0);
    const int rc = items.oom ? WKIM_ENOMEM
                             : wk_discovery_provider(n, "dns", WK_PROVIDER_DETACHED,
                                                     providers_list_dns, items.p);
    if (rc != WKIM_OK)
        wk_buf_fini(&items);
    return rc;
}

static bool providers_has(const struct wkim_node *n, const char *key)
{
    return wkim_config_list(n->cfg, key, 0, NULL) > 0;
}

/* The key of a configured registry that has no provider, or NULL.  The service adds those; a node
 * that ignored the key would found a cluster of its own. */
static const char *providers_missing_registry(struct wkim_node *n)
{
    static const char *const registries[][2] = {
        { "etcd", "cluster.discovery.etcd.endpoints" },
        { "kubernetes", "cluster.discovery.kubernetes.service" },
        { "zookeeper", "cluster.discovery.zookeeper.servers" }
    };
    wkim_discovery_info p = { .size = sizeof(p) };

    for (size_t r = 0; r < sizeof(registries) / sizeof(registries[0]); r++) {
        bool missing = *wkim_config_get(n->cfg, registries[r][1]);
        for (uint32_t i = 0; missing && wkim_node_discovery_info(n, i, &p) == WKIM_OK; i++)
            missing = strcmp(p.name, registries[r][0]) != 0;
        if (missing)
            return registries[r][1];
    }
    return NULL;
}

int wk_seeds_check(const wkim_config *cfg)
{
    if (wkim_config_list(cfg, "cluster.seed", 0, NULL) > WK_LINK_SEEKS_MAX)
        return wk_refuse(WKIM_ECONFIG, "cluster.seed: at most %u addresses", WK_LINK_SEEKS_MAX);
    return WKIM_OK;
}

int wk_providers_add(struct wkim_node *n, struct wkim_error *err)
{
    const char *key = "cluster.initNodes", *registry = providers_missing_registry(n);
    int rc = WKIM_OK;

    if (registry)
        return wk_fail(err, WKIM_ECONFIG,
                       "%s works only in a running server or a wkim_service: leave it out here",
                       registry);
    if (wk_discovery_is_dynamic(n) && !*wkim_config_get(n->cfg, "cluster.joinToken"))
        return wk_fail(err, WKIM_ECONFIG,
                       "discovery needs cluster.joinToken, the same on every node");
    if (providers_has(n, key))
        rc = wk_discovery_provider(n, "static", WK_PROVIDER_FIXED, providers_list_static, n->cfg);
    if (rc == WKIM_OK && providers_has(n, key = "cluster.seed"))
        rc = wk_discovery_provider(n, "seed", WK_PROVIDER_FIXED, providers_list_seed, n->cfg);
    if (rc == WKIM_OK && providers_has(n, key = DNS_KEY))
        rc = providers_add_dns(n);
    if (rc == WKIM_OK)
        return rc;
    return wk_fail(err, rc == WKIM_ENOMEM ? rc : WKIM_ECONFIG, "%s: %s", key,
                   rc == WKIM_EINVAL ? "an address is not host[:port]" : wkim_strerror(rc));
}

bool wk_providers_join(const struct wkim_node *n)
{
    return providers_has(n, "cluster.seed") ||
           ((wk_discovery_is_dynamic(n) || n->last_members->joins) &&
            !providers_has(n, "cluster.initNodes"));
}
