/* Each provider that may block has a thread, so that none holds up another or a shard. */
#include "node/discovery.h"
#include <stdio.h>
#include "base/clock.h"
#include "base/thread.h"
#include "link/link.h"

#define PROGRAM_PROVIDERS_MAX 4
#define PROVIDERS_MAX (PROGRAM_PROVIDERS_MAX + 3)
#define ADDRESSES_MAX 1024
#define AGAIN_MS 5000 /* after a failure, and to confirm a list that lost most addresses */
#define STALE_REFRESHES 3

struct wkim_discovery_list {
    struct wk_buf items; /* repeated u16 id, str address */
    uint32_t n, unnamed;
    const char *port;    /* ":11110" */
};

struct provider {
    struct wk_discovery *all;
    char name[32];
    enum wk_provider_kind kind;
    wkim_discovery_fn list;
    void *user;
    pthread_t thread;
    bool has_thread, asking, changed, warned;
    struct wkim_discovery_list kept;
    int code;
    char reason[256]; /* of `code`; printable ASCII that needs no escaping in JSON or the log */
    uint64_t lists, success_unix_ms;
    uint64_t success_ms; /* monotonic; at first the start */
    uint64_t held_ms;    /* since when its lists lack most of `kept`; 0: the last did not */
};

struct wk_discovery {
    pthread_mutex_t lock;
    pthread_cond_t wake;
    uint32_t refs; /* the node and the threads */
    bool stopped;  /* `node` may be gone */
    struct wkim_node *node;
    void (*listed)(struct wkim_node *n);
    uint64_t refresh_ms;
    char port[8];
    uint32_t n;
    struct provider providers[PROVIDERS_MAX];
};

/* ---- lists ----------------------------------------------------------------------------------- */

static bool discovery_next(struct wk_cursor *c, uint16_t *id, wkim_slice *address)
{
    if (!wk_cursor_left(c))
        return false;
    *id = wk_cursor_u16(c);
    *address = wk_cursor_str(c);
    return !c->bad;
}

static bool discovery_has(const wkim_discovery_list *list, uint16_t id, wkim_slice address)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&list->items));
    wkim_slice other;

    for (uint16_t other_id; discovery_next(&c, &other_id, &other);) {
        if (other_id == id && wk_slice_eq(other, address))
            return true;
    }
    return false;
}

static bool discovery_drops_most(const wkim_discovery_list *old, const wkim_discovery_list *now)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&old->items));
    wkim_slice address;
    uint32_t dropped = 0;

    for (uint16_t id; discovery_next(&c, &id, &address);)
        dropped += !discovery_has(now, id, address);
    return 2 * dropped > old->n;
}

int wkim_discovery_add(wkim_discovery_list *list, uint64_t node_id, const char *address)
{
    char full[WK_LINK_NAME_BYTES];

    if (!list || !address)
        return wk_refuse(WKIM_EINVAL, "list or address is NULL");
    if (node_id >= WK_NODES_MAX)
        return wk_refuse(WKIM_EINVAL, "node_id is %llu, the highest is %u",
                         (unsigned long long)node_id, WK_NODES_MAX - 1);
    const char *behind = strrchr(address, ']'); /* an IPv6 address has colons, too */
    const int n = snprintf(full, sizeof(full), "%s%s", address,
                           strchr(behind ? behind : address, ':') ? "" : list->port);
    if (n < 0 || (size_t)n >= sizeof(full) || !wk_link_is_name(wk_str(full)))
        return wk_refuse(WKIM_EINVAL, "address \"%.100s\" is not host[:port]", address);
    if (discovery_has(list, (uint16_t)node_id, wk_str(full)))
        return WKIM_OK;
    if (list->n == ADDRESSES_MAX || (!node_id && list->unnamed == WK_DISCOVERY_UNNAMED_MAX))
        return wk_refuse(WKIM_ETOOBIG, "a list has %d addresses at most, %d without a node_id",
                         ADDRESSES_MAX, WK_DISCOVERY_UNNAMED_MAX);
    wk_buf_u16(&list->items, (uint16_t)node_id);
    wk_buf_str(&list->items, wk_str(full));
    list->n++;
    list->unnamed += !node_id;
    return list->items.oom ? wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM)) : WKIM_OK;
}

/* ---- asking; all under the lock -------------------------------------------------------------- */

/* Returns the pause until the next question.  *list is what is not kept. */
static uint64_t discovery_take(struct provider *p, wkim_discovery_list *list)
{
    const uint64_t now_ms = wk_now_ms(), refresh_ms = p->all->refresh_ms;
    const uint64_t again_ms = refresh_ms < AGAIN_MS ? refresh_ms : AGAIN_MS;

    p->lists++;
    if (p->code != WKIM_OK || list->n == 0)
        return again_ms;
    p->success_ms = now_ms;
    p->success_unix_ms = wk_wall_ms();
    if (discovery_drops_most(&p->kept, list)) {
        if (!p->held_ms)
            p->held_ms = now_ms;
        if (now_ms < p->held_ms + again_ms)
            return p->held_ms + again_ms - now_ms;
    }
    const wkim_discovery_list old = p->kept;
    p->held_ms = 0;
    p->kept = *list;
    *list = old;
    return refresh_ms;
}

static void discovery_keep_reason(struct provider *p)
{
    const wkim_error *last = wkim_last_error();

    snprintf(p->reason, sizeof(p->reason), "%.255s",
             last->code == p->code && *last->text ? last->text : wkim_strerror(p->code));
    for (char *c = p->reason; *c; c++) {
        if (*c == '"' || *c == '\\')
            *c = '\'';
        else if (*c < ' ' || *c > '~')
            *c = ' ';
    }
}

/* Lets go of the lock meanwhile. */
static uint64_t discovery_ask(struct provider *p)
{
    wkim_discovery_list list = { .items = WK_BUF_INIT, .port = p->all->port };

    p->changed = false;
    p->asking = true;
    pthread_mutex_unlock(&p->all->lock);
    (void)wk_error_begin();
    const int rc = p->list(p->user, &list);
    pthread_mutex_lock(&p->all->lock);
    p->asking = false;
    p->code = list.items.oom ? WKIM_ENOMEM : rc;
    discovery_keep_reason(p);
    const uint64_t pause_ms = discovery_take(p, &list);
    wk_buf_fini(&list.items);
    return pause_ms;
}

static void discovery_describe(const struct provider *p, wkim_discovery_info *out)
{
    const uint64_t age_ms = wk_now_ms() - p->success_ms;

    *out = (wkim_discovery_info){ .name = p->name,
                                  .addresses = p->kept.n,
                                  .lists = p->lists,
                                  .last_success_unix_ms = p->success_unix_ms,
                                  .code = p->code,
                                  .stale = p->has_thread &&
                                           age_ms > STALE_REFRESHES * p->all->refresh_ms };
    if (out->stale)
        snprintf(out->warning, sizeof(out->warning),
                 "discovery by %s has found no node for %u s: %.78s", p->name,
                 (unsigned)(age_ms / 1000),
                 p->code != WKIM_OK ? p->reason
                 : p->asking        ? "it has not answered yet"
                                    : "its list is empty");
}

/* Lets go of the lock meanwhile. */
static void discovery_tell(struct provider *p)
{
    struct wk_discovery *d = p->all;
    const bool warned = p->warned;
    wkim_discovery_info info;

    discovery_describe(p, &info);
    p->warned = info.stale;
    pthread_mutex_unlock(&d->lock);
    if (info.stale && !warned)
        wk_log(&d->node->log, WK_LOG_WARN, "node", "discovery_stale", "provider=%s reason=\"%s\"",
               p->name, info.warning);
    else if (warned && !info.stale)
        wk_log(&d->node->log, WK_LOG_INFO, "node", "discovery_works", "provider=%s", p->name);
    d->listed(d->node);
    pthread_mutex_lock(&d->lock);
}

static void discovery_pause(struct provider *p, uint64_t ms)
{
    const uint64_t until_ms = wk_now_ms() + ms;

    while (!p->all->stopped && !p->changed) {
        if (!wk_cond_wait_until(&p->all->wake, &p->all->lock, until_ms))
            return;
    }
}

/* Unlocks; the last one frees all. */
static void discovery_leave(struct wk_discovery *d)
{
    const bool last = --d->refs == 0;

    pthread_mutex_unlock(&d->lock);
    if (!last)
        return;
    for (uint32_t i = 0; i < d->n; i++) {
        wk_buf_fini(&d->providers[i].kept.items);
        if (d->providers[i].kind == WK_PROVIDER_DETACHED)
            wk_free(d->providers[i].user);
    }
    pthread_cond_destroy(&d->wake);
    pthread_mutex_destroy(&d->lock);
    wk_free(d);
}

static void *discovery_run(void *arg)
{
    struct provider *p = arg;

    (void)pthread_setname_np(pthread_self(), "wk-discovery");
    pthread_mutex_lock(&p->all->lock);
    while (!p->all->stopped) {
        const uint64_t pause_ms = discovery_ask(p);
        if (!p->all->stopped)
            discovery_tell(p);
        discovery_pause(p, pause_ms);
    }
    discovery_leave(p->all);
    return NULL;
}

/* ---- life ------------------------------------------------------------------------------------ */

static struct wk_discovery *discovery_of(struct wkim_node *n)
{
    const char *port = strrchr(wkim_config_get(n->cfg, "cluster.addr"), ':');
    struct wk_discovery *d = n->discovery;

    if (d || !(d = wk_calloc(1, sizeof(*d))))
        return d;
    pthread_mutex_init(&d->lock, NULL);
    wk_cond_init(&d->wake);
    d->refs = 1;
    d->node = n;
    d->refresh_ms = (uint64_t)wkim_config_int(n->cfg, "cluster.discovery.refresh");
    snprintf(d->port, sizeof(d->port), "%.7s", port ? port : "");
    return n->discovery = d;
}

int wk_discovery_provider(struct wkim_node *n, const char *name, enum wk_provider_kind kind,
                          wkim_discovery_fn list, void *user)
{
    struct wk_discovery *d = discovery_of(n);

    if (!d)
        return wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
    if (d->n >= (kind == WK_PROVIDER_PROGRAM ? PROGRAM_PROVIDERS_MAX : PROVIDERS_MAX))
        return wk_refuse(WKIM_ETOOBIG, "a node takes %d providers", PROGRAM_PROVIDERS_MAX);
    pthread_mutex_lock(&d->lock);
    struct provider *p = &d->providers[d->n++];
    *p = (struct provider){ .all = d, .kind = kind, .list = list, .user = user };
    snprintf(p->name, sizeof(p->name), "%.31s", name);
    if (kind == WK_PROVIDER_FIXED)
        (void)discovery_ask(p);
    pthread_mutex_unlock(&d->lock);
    return p->code;
}

int wkim_node_discovery(wkim_node *n, const char *name, wkim_discovery_fn list, void *user)
{
    if (!n || !name || !list)
        return wk_refuse(WKIM_EINVAL, "node, name or list is NULL");
    if (n->store)
        return wk_refuse(WKIM_EINVAL, "providers are added before the node starts");
    const size_t bytes = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_");
    if (bytes == 0 || bytes > 31 || name[bytes])
        return wk_refuse(WKIM_EINVAL, "name \"%.40s\" is not 1 to 31 of a-z 0-9 _", name);
    bool taken = !strcmp(name, "static") || !strcmp(name, "seed") || !strcmp(name, "dns");
    for (uint32_t i = 0; n->discovery && i < n->discovery->n; i++)
        taken |= !strcmp(name, n->discovery->providers[i].name);
    return taken ? wk_refuse(WKIM_EINVAL, "name \"%s\" is that of another provider", name)
                 : wk_discovery_provider(n, name, WK_PROVIDER_PROGRAM, list, user);
}

bool wk_discovery_is_dynamic(const struct wkim_node *n)
{
    return (n->discovery && n->discovery->providers[0].kind == WK_PROVIDER_PROGRAM) ||
           wkim_config_list(n->cfg, "cluster.discovery.dns", 0, NULL) > 0;
}

int wk_discovery_start(struct wkim_node *n, void (*listed)(struct wkim_node *n),
                       struct wkim_error *err)
{
    struct wk_discovery *d = n->discovery;
    int rc = WKIM_OK;

    if (!d)
        return rc;
    pthread_mutex_lock(&d->lock);
    d->listed = listed;
    for (struct provider *p = d->providers; rc == WKIM_OK && p < d->providers + d->n; p++) {
        if (p->kind == WK_PROVIDER_FIXED)
            continue;
        p->success_ms = wk_now_ms();
        p->has_thread = wk_thread_create(&p->thread, NULL, discovery_run, p) == 0;
        d->refs += p->has_thread;
        if (!p->has_thread)
            rc = wk_fail(err, WKIM_EBUSY, "discovery by %s: no thread", p->name);
    }
    pthread_mutex_unlock(&d->lock);
    return rc;
}

void wk_discovery_stop(struct wkim_node *n)
{
    struct wk_discovery *d = n->discovery;

    if (!d)
        return;
    pthread_mutex_lock(&d->lock);
    d->stopped = true;
    pthread_cond_broadcast(&d->wake);
    for (struct provider *p = d->providers; p < d->providers + d->n; p++) {
        if (p->has_thread && p->asking && p->kind == WK_PROVIDER_DETACHED) {
            pthread_detach(p->thread);
        } else if (p->has_thread) {
            pthread_mutex_unlock(&d->lock);
            pthread_join(p->thread, NULL);
            pthread_mutex_lock(&d->lock);
        }
        p->has_thread = false;
    }
    pthread_mutex_unlock(&d->lock);
}

void wk_discovery_free(struct wkim_node *n)
{
    if (!n->discovery)
        return;
    pthread_mutex_lock(&n->discovery->lock);
    discovery_leave(n->discovery);
    n->discovery = NULL;
}

/* ---- what other threads ask ------------------------------------------------------------------ */

void wkim_node_discovery_changed(wkim_node *n)
{
    struct wk_discovery *d = n ? n->discovery : NULL;

    if (!d)
        return;
    pthread_mutex_lock(&d->lock);
    for (uint32_t i = 0; i < d->n; i++)
        d->providers[i].changed = true;
    pthread_cond_broadcast(&d->wake);
    pthread_mutex_unlock(&d->lock);
}

void wk_discovery_addresses(const struct wkim_node *n, uint16_t id, bool fixed, struct wk_buf *out)
{
    struct wk_discovery *d = n->discovery;
    wkim_slice address;

    if (!d)
        return;
    pthread_mutex_lock(&d->lock);
    for (const struct provider *p = d->providers; p < d->providers + d->n; p++) {
        struct wk_cursor c = wk_cursor(wk_buf_slice(&p->kept.items));
        for (uint16_t of; discovery_next(&c, &of, &address);) {
            if (of == id && fixed == (p->kind == WK_PROVIDER_FIXED))
                wk_buf_printf(out, " %.*s", (int)address.n, (const char *)address.p);
        }
    }
    pthread_mutex_unlock(&d->lock);
}

void wk_discovery_ids(const struct wkim_node *n, bool listed[WK_NODES_MAX])
{
    struct wk_discovery *d = n->discovery;
    wkim_slice address;

    if (!d)
        return;
    pthread_mutex_lock(&d->lock);
    for (uint32_t i = 0; i < d->n; i++) {
        struct wk_cursor c = wk_cursor(wk_buf_slice(&d->providers[i].kept.items));
        for (uint16_t id; discovery_next(&c, &id, &address);)
            listed[id] = true;
    }
    pthread_mutex_unlock(&d->lock);
}

int wkim_node_discovery_info(wkim_node *n, uint32_t i, wkim_discovery_info *out)
{
    struct wk_discovery *d = n ? n->discovery : NULL;
    wkim_discovery_info info;

    if (!d || i >= d->n)
        return wk_refuse(WKIM_ENOTFOUND, "there is no provider %u", i);
    pthread_mutex_lock(&d->lock);
    discovery_describe(&d->providers[i], &info);
    pthread_mutex_unlock(&d->lock);
    return WK_SIZED_OUT(out, &info, "wkim_discovery_info");
}

void wk_discovery_warnings(const struct wkim_node *n, struct wk_buf *out)
{
    struct wk_discovery *d = n->discovery;
    wkim_discovery_info info;

    if (!d)
        return;
    pthread_mutex_lock(&d->lock);
    for (const struct provider *p = d->providers; p < d->providers + d->n; p++) {
        discovery_describe(p, &info);
        if (p->code == WKIM_OK && !info.stale)
            continue;
        wk_buf_printf(out, "%s", out->n ? "," : "");
        if (p->code != WKIM_OK)
            wk_buf_printf(out, "\"discovery by %s failed: %s\"", p->name, p->reason);
        else
            wk_buf_printf(out, "\"%s\"", info.warning);
    }
    pthread_mutex_unlock(&d->lock);
}

void wk_discovery_metrics(struct wkim_node *n, struct wk_buf *out)
{
    static const char *const families[][3] = {
        { "wkim_discovery_addresses", "gauge", "Addresses that count of the provider." },
        { "wkim_discovery_last_success_seconds", "gauge",
          "Unix time at which it last listed a node; 0: never." },
        { "wkim_discovery_stale", "gauge", "1: it has listed no node for three refreshes." },
        { "wkim_discovery_lists_total", "counter", "Answers of the provider, failures too." }
    };
    wkim_discovery_info p = { .size = sizeof(p) };

    for (size_t f = 0; n->discovery && f < sizeof(families) / sizeof(families[0]); f++) {
        const char *name = families[f][0];
        wk_buf_printf(out, "# HELP %s %s\n# TYPE %s %s\n", name, families[f][2], name,
                      families[f][1]);
        for (uint32_t i = 0; wkim_node_discovery_info(n, i, &p) == WKIM_OK; i++) {
            const unsigned long long values[] = { p.addresses, p.last_success_unix_ms / 1000,
                                                  p.stale != 0, p.lists };
            wk_buf_printf(out, "%s{provider=\"%s\"} %llu\n", name, p.name, values[f]);
        }
    }
}
