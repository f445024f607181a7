#include "config/config.h"
#include "config/compat.h"
#include "config/doors.h"
#include "config/protect.h"
#include "config/secrets.h"
#include "base/url.h"
#include "base/secret.h"
#include <wkim/hook.h>
#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

struct report {
    const wkim_config *c;
    void (*fn)(void *user, int level, const char *text);
    void *user;
    int errors;
};

static void check_report(void *user, int level, const char *text)
{
    struct report *r = user;

    r->errors += level;
    if (r->fn)
        r->fn(r->user, level, text);
}

/* Reports "config: key: reason [source of the key]".  A reason that starts with "[index]" follows
 * the key without a colon; for one that starts with the key, the key is not repeated. */
static void check_say(struct report *r, int level, const char *key, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
static void check_say(struct report *r, int level, const char *key, const char *fmt, ...)
{
    char reason[320], text[512];
    const char *sep = ": ";
    size_t n = strlen(key);
    va_list ap;

    va_start(ap, fmt);
    (void)vsnprintf(reason, sizeof(reason), fmt, ap);
    va_end(ap);
    if (strncmp(reason, key, n) == 0 && reason[n] == ' ')
        sep = "";
    (void)snprintf(text, sizeof(text), "config: %s%s%s [%.100s]", *sep ? key : "",
                   reason[0] == '[' ? "" : sep, reason,
                   wk_config_where(r->c, wk_config_find(key, NULL)));
    check_report(r, level, text);
}

static bool check_on(const struct report *r, const char *key)
{
    return wkim_config_int(r->c, key) != 0;
}
static bool check_filled(const struct report *r, const char *key)
{
    return *wkim_config_get(r->c, key);
}

static void check_zeros(struct report *r)
{
    for (int i = 0; i < WK_CONFIG_KEYS; i++) {
        const struct wk_config_key *k = &wk_config_keys[i];

        if (r->c->entries[i].zero && wk_protection_needs_value(i))
            check_say(r, 1, k->name, "has no value: give one, or remove the key to get %s", k->def);
        else if (r->c->entries[i].zero)
            check_say(r, 0, k->name, "%s is treated as \"not set\" (default %s)",
                      k->kind == WK_CONFIG_INT || k->kind == WK_CONFIG_SIZE ||
                              k->kind == WK_CONFIG_DURATION
                          ? "0"
                          : "\"\"",
                      k->def);
    }
}

static void check_capped(struct report *r)
{
    for (int i = 0; i < WK_CONFIG_KEYS; i++) {
        const struct wk_config_key *k = &wk_config_keys[i];
        const char *text = r->c->entries[i].text;
        int64_t given;

        if ((k->flags & WK_CONFIG_CAPPED) && text && wk_config_number(text, true, &given) &&
            given > k->max)
            check_say(r, 0, k->name, "%.32s counts as %lld, the maximum", text, (long long)k->max);
    }
}

bool wk_config_has_effect(const wkim_config *c, int i)
{
    static const struct {
        const char *prefix, *needs;
    } features[] = {{"wssConfig.", "wssAddr"},
                    {"tlsConfig.", "tlsAddr"},
                    {"manager.addr", "manager.on"},
                    {"demo.addr", "demo.on"}};
    const struct wk_config_key *k = &wk_config_keys[i];

    for (size_t f = 0; f < sizeof(features) / sizeof(features[0]); f++) {
        const char *value = wkim_config_get(c, features[f].needs);

        if (strncmp(k->name, features[f].prefix, strlen(features[f].prefix)) == 0)
            return *value && strcmp(value, "false") != 0;
    }
    if (strcmp(k->name, "webhook.httpAddr") == 0)
        return !*wkim_config_get(c, "webhook.grpcAddr");
    return !(k->flags & WK_CONFIG_INERT);
}

/* Warns of keys that are set and have no effect in this version. */
static void check_inert(struct report *r)
{
    for (int i = 0; i < WK_CONFIG_KEYS; i++) {
        const struct wk_config_entry *e = &r->c->entries[i];

        if ((wk_config_keys[i].flags & (WK_CONFIG_INERT | WK_CONFIG_QUIET)) == WK_CONFIG_INERT &&
            e->source != WKIM_SOURCE_DEFAULT)
            check_say(r, 0, wk_config_keys[i].name, "has no effect (%s)", wk_config_keys[i].text);
    }
    if (strcmp(wkim_config_get(r->c, "defaults"), "0.7") != 0)
        check_say(r, 0, "defaults", "%s has no effect, because there is only one behaviour",
                  wkim_config_get(r->c, "defaults"));
}

struct listener {
    const char *key;
    char host[256];
    unsigned port;
    bool used;
};

static bool check_any_host(const char *host)
{
    return *host == '\0' || strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0;
}

static void check_listeners(struct report *r)
{
    struct listener l[] = {{.key = "addr"},      {.key = "tlsAddr"},     {.key = "wsAddr"},
                           {.key = "wssAddr"},   {.key = "httpAddr"},    {.key = "manager.addr"},
                           {.key = "demo.addr"}, {.key = "cluster.addr"},
                           {.key = "clientApi.addr"}};
    size_t n = sizeof(l) / sizeof(l[0]);

    for (size_t i = 0; i < n; i++) {
        const char *text = wkim_config_get(r->c, l[i].key);
        const char *sep = strstr(text, "://");

        l[i].used = wk_config_hostport(sep ? sep + 3 : text, l[i].host, sizeof(l[i].host),
                                       &l[i].port) == 0 &&
                    l[i].port != 0;
    }
    l[4].used = l[4].used && check_on(r, "httpOn");
    l[5].used = l[5].used && check_on(r, "manager.on");
    l[6].used = l[6].used && check_on(r, "demo.on");
    for (size_t i = 0; i < n; i++) {
        for (size_t j = 0; j < i; j++) {
            if (!l[i].used || !l[j].used || l[i].port != l[j].port)
                continue;
            if (strcasecmp(l[i].host, l[j].host) == 0 || check_any_host(l[i].host) ||
                check_any_host(l[j].host))
                check_say(r, 1, l[i].key, "%s and %s both use %s:%u", l[i].key, l[j].key,
                          check_any_host(l[i].host) ? l[i].host : l[j].host, l[i].port);
        }
    }
}

static void check_tls(struct report *r, const char *addr, const char *cert, const char *key)
{
    if (check_filled(r, addr) && (!check_filled(r, cert) || !check_filled(r, key)))
        check_say(r, 1, addr, "needs %s and %s", cert, key);
    else if (!check_filled(r, addr) && (check_filled(r, cert) || check_filled(r, key)))
        check_say(r, 0, check_filled(r, cert) ? cert : key,
                  "is unused without %s: no TLS port is opened", addr);
}

/* A mistake in the list would found another cluster, or none. */
static void check_founders(struct report *r)
{
    const char *item, *other;
    const long long self = (long long)wkim_config_int(r->c, "cluster.nodeId");
    const size_t n = wkim_config_list(r->c, "cluster.initNodes", 0, NULL);
    bool own = n == 0;

    for (size_t i = 0; i < n; i++) {
        (void)wkim_config_list(r->c, "cluster.initNodes", i, &item);
        own |= strtoll(item, NULL, 10) == self;
        for (size_t j = 0; j < i; j++) {
            (void)wkim_config_list(r->c, "cluster.initNodes", j, &other);
            if (strtoll(item, NULL, 10) == strtoll(other, NULL, 10))
                check_say(r, 1, "cluster.initNodes", "[%zu]: node %lld is there twice", i,
                          strtoll(item, NULL, 10));
            else if (strcasecmp(strchr(item, '@'), strchr(other, '@')) == 0)
                check_say(r, 1, "cluster.initNodes", "[%zu]: nodes %lld and %lld have one address",
                          i, strtoll(other, NULL, 10), strtoll(item, NULL, 10));
        }
    }
    if (!own)
        check_say(r, 1, "cluster.initNodes", "does not contain this node (cluster.nodeId %lld)",
                  self);
}

static void check_pair(struct report *r, const char *a, const char *b)
{
    const bool has_a = check_filled(r, a);

    if (has_a != check_filled(r, b))
        check_say(r, 1, has_a ? b : a, "is needed when %s is set", has_a ? a : b);
}

/* Returns whether a provider is configured. */
static bool check_discovery(struct report *r)
{
    static const char *const keys[] = {"cluster.discovery.dns", "cluster.discovery.etcd.endpoints",
                                       "cluster.discovery.kubernetes.service",
                                       "cluster.discovery.zookeeper.servers"};
    bool any = false;

    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        any |= check_filled(r, keys[i]);
        if (check_filled(r, keys[i]) && !check_filled(r, "cluster.joinToken"))
            check_say(r, 1, keys[i], "needs cluster.joinToken, the same on every node");
    }
    check_pair(r, "cluster.discovery.etcd.username", "cluster.discovery.etcd.password");
    check_pair(r, "cluster.discovery.etcd.certFile", "cluster.discovery.etcd.keyFile");
    return any;
}

static void check_cluster(struct report *r)
{
    const bool joins = check_filled(r, "cluster.seed");
    const bool discovers = check_discovery(r);

    check_founders(r);
    if (wkim_config_int(r->c, "cluster.joinTokenOptional"))
        check_say(r, 0, "cluster.joinTokenOptional",
                  "any program at the address of a node may speak as that node: remove this key "
                  "once all nodes have cluster.joinToken");
    if (joins && check_filled(r, "cluster.initNodes"))
        check_say(r, 1, "cluster.seed",
                  "a node founds a cluster with cluster.initNodes or joins one with cluster.seed: "
                  "leave out one of them");
    if (check_filled(r, "cluster.previousJoinToken") && !check_filled(r, "cluster.joinToken"))
        check_say(r, 1, "cluster.previousJoinToken", "needs the new token in cluster.joinToken");
    if (joins && !check_filled(r, "cluster.joinToken"))
        check_say(r, 1, "cluster.seed", "needs cluster.joinToken, the same on every node");
    if (!joins && (!discovers || check_filled(r, "cluster.initNodes")) &&
        strcmp(wkim_config_get(r->c, "cluster.role"), "proxy") == 0)
        check_say(r, 1, "cluster.role", "a proxy holds no data: it joins others with cluster.seed");
}

static void check_cluster_tls(struct report *r)
{
    static const char *const keys[] = {"cluster.tls.caFile", "cluster.tls.certFile",
                                       "cluster.tls.keyFile"};
    unsigned set = 0;

    for (unsigned i = 0; i < 3; i++)
        set += check_filled(r, keys[i]);
    for (unsigned i = 0; set && i < 3; i++) {
        if (!check_filled(r, keys[i]))
            check_say(r, 1, keys[i], "is needed when another key of cluster.tls is set");
    }
}

static bool check_known_resource(const char *p, size_t n)
{
    static const char *const known[] = {"*",
                                        "overview",
                                        "node",
                                        "slot",
                                        "channel",
                                        "message",
                                        "connection",
                                        "user",
                                        "device",
                                        "tag",
                                        "diagnostics",
                                        "plugin",
                                        "webhook",
                                        "conversation",
                                        "log",
                                        "metrics",
                                        "config",
                                        "backup",
                                        "db",
                                        "test",
                                        "account",
                                        "payload",
                                        "token",
                                        "erase",
                                        "audit",
                                        "slotMigrate",
                                        "slotElection",
                                        "clusterchannel",
                                        "clusterchannelStart",
                                        "clusterchannelStop",
                                        "clusterchannelMigrate",
                                        "pluginUninstall",
                                        "pluginConfigUpdate",
                                        "pluginUserAdd",
                                        "pluginUserDelete"};

    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
        if (strlen(known[i]) == n && memcmp(known[i], p, n) == 0)
            return true;
    return false;
}

static void check_grants(struct report *r, size_t index, const char *permission)
{
    const char *p = permission + 1;

    if (*permission != '[')
        return;
    while (*p && *p != ']') {
        size_t n = strcspn(p, ",]");
        size_t name;

        while (n && isspace((unsigned char)*p)) {
            p++;
            n--;
        }
        name = strcspn(p, ":,]");
        if (name < n && !check_known_resource(p, name))
            check_say(r, 0, "auth.users",
                      "[%zu]: unknown resource \"%.*s\" (known: slot, channel, message, user, "
                      "connection, "
                      "plugin, \xe2\x80\xa6)",
                      index, name < 40 ? (int)name : 40, p);
        if (name < n && strspn(p + name + 1, "rw* ") < n - name - 1)
            check_say(r, 0, "auth.users", "[%zu]: actions of \"%.*s\" must be r, w or *", index,
                      name < 40 ? (int)name : 40, p);
        p += n + (p[n] == ',');
    }
}

static void check_accounts(struct report *r)
{
    const char *manager = wkim_config_get(r->c, "managerUID");
    size_t n = wkim_config_list(r->c, "auth.users", 0, NULL);

    for (size_t i = 0; i < n; i++) {
        struct wk_config_account a, b;
        const char *item, *other;

        (void)wkim_config_list(r->c, "auth.users", i, &item);
        (void)wk_config_account_split(item, &a);
        if (strlen(manager) == a.name_n && strncmp(manager, item, a.name_n) == 0)
            check_say(r, 1, "auth.users", "[%zu]: the name \"%s\" is taken by managerUID", i,
                      manager);
        for (size_t j = 0; j < i; j++) {
            (void)wkim_config_list(r->c, "auth.users", j, &other);
            (void)wk_config_account_split(other, &b);
            if (a.name_n == b.name_n && strncmp(item, other, a.name_n) == 0) {
                check_say(r, 1, "auth.users", "duplicate user \"%.*s\"", (int)a.name_n, item);
                break;
            }
        }
        check_grants(r, i, a.permission);
    }
}

bool wk_config_exposes_sign_in(const wkim_config *c)
{
    return wkim_config_int(c, "demo.on") && wkim_config_int(c, "demo.openSignIn") &&
           *wkim_config_get(c, "demo.addr") &&
           !wk_config_is_loopback(wkim_config_get(c, "demo.addr"));
}

static void check_client_jwt(struct report *r)
{
    const char *jwks = wkim_config_get(r->c, "clientJwt.jwks");
    const bool plain = strncasecmp(jwks, "http://", 7) == 0;
    const bool remote = plain || strncasecmp(jwks, "https://", 8) == 0;

    if ((*jwks || check_filled(r, "clientJwt.keys")) && !check_filled(r, "clientJwt.audience"))
        check_say(r, remote, "clientJwt.audience",
                  "%s: tokens that the same keys sign for other applications would be accepted",
                  remote ? "is required with keys from a URL" : "is empty");
    if (plain && !wk_config_is_loopback(jwks))
        check_say(r, 0, "clientJwt.jwks",
                  "is not https: whoever can change that traffic can sign in as any user");
}

/* `docker run --env-file` keeps the quotes that a shell or Compose would remove. */
static void check_quotes(struct report *r, int i)
{
    const struct wk_config_entry *e = &r->c->entries[i];
    bool quoted = e->text && !e->derived && wk_unfilled_is_quoted(wk_str(e->text));

    for (size_t at = 0; at < e->n_items; at++)
        quoted |= wk_unfilled_is_quoted(wk_str(e->items[at]));
    if (quoted)
        check_say(r, 0, wk_config_keys[i].name,
                  "is in quotes, which are part of the value: remove them (docker run --env-file "
                  "keeps quotes)");
}

/* Such a value stays as it is, because its other users may have it from the same file. */
static void check_secrets(struct report *r)
{
    for (int i = 0; i < WK_CONFIG_KEYS; i++) {
        const struct wk_config_key *k = &wk_config_keys[i];
        const wkim_slice value =
            wk_str(k->kind == WK_CONFIG_SECRET ? wkim_config_get(r->c, k->name) : "");

        if (wk_secret_skip_bom(value).n != value.n)
            check_say(r, 0, k->name, "begins with a byte order mark, which is part of the secret");
        if (wk_secrets_check(r->c, i, check_report, r) <= WK_UNFILLED_EMPTY)
            check_quotes(r, i);
    }
}

/* The bytes of blanks and of the punctuation with which people separate items. */
static size_t check_separators(const char *text)
{
    static const char *const wide[] = { "\uff0c", "\uff1b", "\u3001", "\u3000", "\u00a0" };
    const size_t n = strspn(text, " \t\r\n,;|&");

    for (size_t i = 0; i < sizeof(wide) / sizeof(wide[0]); i++)
        if (strncmp(text + n, wide[i], strlen(wide[i])) == 0)
            return n + strlen(wide[i]);
    return n;
}

/* A uid may contain any text, so "a:10;b:5" is a valid item, but hardly one that was meant.  One
 * blank does separate items. */
static void check_budgets(struct report *r)
{
    const char *key = "limits.userBudgets", *item;

    for (size_t i = 0; i < wkim_config_list(r->c, key, i, &item); i++) {
        for (const char *colon = strchr(item, ':'); colon; colon = strchr(colon + 1, ':')) {
            const char *end = colon + 1 + strspn(colon + 1, "0123456789");
            const size_t n = check_separators(end);

            if (end > colon + 1 && n && !(n == 1 && *end == ' ')) {
                check_say(r, 0, key,
                          "[%zu]: \"%.96s\" looks like entries that ran together: write them as "
                          "[one:10, other:5]", i, item);
                break;
            }
        }
    }
}

/* A development server, which is on loopback and refuses foreign pages, gets no warning. */
static void check_open_api(struct report *r)
{
    const char *address = wkim_config_get(r->c, "httpAddr");

    if (!wk_door_api_lacks_token(r->c))
        check_say(r, 0, "httpOpen", "has no effect, because requests need managerToken");
    else if (!check_on(r, "httpSameOrigin") || !wk_config_is_loopback(address))
        check_say(r, 0, "httpOpen", "the HTTP API on %s is open to everybody who reaches it",
                  address);
}

static void check_exposure(struct report *r)
{
    if (check_on(r, "stress"))
        check_say(r, 0, "stress",
                  "is on: load test routes are open and tokenAuthOn counts as false");
    if (strcmp(wkim_config_get(r->c, "mode"), "release") == 0 && !check_on(r, "tokenAuthOn"))
        check_say(r, 0, "tokenAuthOn", "tokenAuthOn is false: any client may connect as any uid");
    if (check_filled(r, "previousManagerToken") && !check_filled(r, "managerToken"))
        check_say(r, 1, "previousManagerToken", "needs the new token in managerToken");
    if (check_filled(r, "webhook.previousSecret") && !check_filled(r, "webhook.secret"))
        check_say(r, 1, "webhook.previousSecret", "needs the new secret in webhook.secret");
    if (check_on(r, "httpOpen") && check_on(r, "httpOn"))
        check_open_api(r);
    if (wk_config_exposes_sign_in(r->c))
        check_say(r, 0, "demo.openSignIn", "whoever reaches %s can sign in as any user",
                  wkim_config_get(r->c, "demo.addr"));
    if (!check_filled(r, "proxyProtocol.trusted"))
        check_say(
            r, 0, "proxyProtocol.trusted",
            "is empty: anybody may claim another address by a PROXY header or X-Forwarded-For");
}

/* A wildcard address is a warning and counts as not set.  A malformed host is an error. */
static void check_external(struct report *r)
{
    static const struct wk_config_address forms[] = {
        {"external.ip", "a host name or IP address", NULL, false},
        {"external.tcpAddr", "host:port", NULL, true},
        {"external.wsAddr", "ws://host:port", "ws", false},
        {"external.wssAddr", "wss://host:port", "wss", false},
        {"external.apiUrl", "http://host:port", "http", false},
        {"external.managerAddr", "host:port", NULL, true},
        {"intranet.tcpAddr", "host:port", NULL, true}};

    for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++) {
        struct wk_config_address form = forms[i];
        const char *value = wkim_config_get(r->c, form.key), *host, *mistake;
        const size_t n = wk_config_url_host(value, &host);

        if (!*value)
            continue;
        if (strcmp(form.key, "external.managerAddr") == 0 && strstr(value, "://"))
            form = (struct wk_config_address){form.key, "http://host:port", "http", false};
        if (*host == '\0' || *host == ':' || *host == '*' || strncmp(host, "0.0.0.0", 7) == 0 ||
            strncmp(host, "[::]", 4) == 0)
            check_say(r, 0, form.key,
                      "\"%.64s\" is no address that clients can connect to, not used", value);
        else if (!wk_config_host_valid(host, n))
            check_say(r, 1, form.key, "\"%.64s\" has no valid host name or IP address", host);
        else if ((mistake = wk_config_address_mistake(value, &form)))
            check_say(r, 0, form.key, "\"%.64s\" is not %s, so clients cannot connect: %s", value,
                      form.pattern, mistake);
    }
}

static void check_events(struct report *r, const char *key)
{
#define CHECK_ITEM(event, text) text,
    static const char *const events[] = { WKIM_HOOK_EVENTS(CHECK_ITEM) };
    size_t n = wkim_config_list(r->c, key, 0, NULL);

    for (size_t i = 0; i < n; i++) {
        const char *item;
        bool known = false, is_typo = false;

        (void)wkim_config_list(r->c, key, i, &item);
        for (size_t k = 0; k < sizeof(events) / sizeof(events[0]); k++) {
            known = known || strcmp(item, events[k]) == 0;
            is_typo = is_typo || wk_config_distance(item, events[k]) <= 2;
        }
        if (strcmp(item, "msg.push") == 0)
            check_say(r, 0, key, "[%zu]: msg.push goes only to push.httpAddr", i);
        if (!known)
            check_say(r, is_typo, key,
                      "[%zu]: unknown event \"%.64s\" (known:" WKIM_HOOK_EVENT_NAMES ")", i, item);
    }
}

static bool check_lists_unread(const struct report *r, const char *key)
{
    const char *item;

    for (size_t i = 0; i < wkim_config_list(r->c, key, 0, NULL); i++) {
        (void)wkim_config_list(r->c, key, i, &item);
        if (strcmp(item, "msg.unread") == 0)
            return true;
    }
    return false;
}

static void check_reminders(struct report *r)
{
    const char *key = "webhook.unreadAfter";
    const bool in_focus = check_lists_unread(r, "webhook.focusEvents");
    const bool in_process = check_lists_unread(r, "webhook.inProcessEvents");
    const bool has_receiver = check_filled(r, "webhook.httpAddr") ||
                              check_filled(r, "webhook.grpcAddr") ||
                              check_on(r, "webhook.inProcess");
    const bool takes_all = !wkim_config_list(r->c, "webhook.focusEvents", 0, NULL);

    if (!wkim_config_int(r->c, key)) {
        if (in_focus || in_process)
            check_say(r, 0, key, "is 0, so the event msg.unread is never sent");
    } else if (!check_on(r, "conversation.on")) {
        check_say(r, 0, key, "has no effect while conversation.on is false");
    } else if (!in_process && !has_receiver) {
        check_say(r, 0, key, "has no effect without webhook.httpAddr or a hook for msg.unread");
    } else if (!in_process && !in_focus && !takes_all) {
        check_say(r, 0, key, "has no effect until webhook.focusEvents lists msg.unread");
    }
}

static void check_words(struct report *r)
{
    check_reminders(r);
    check_events(r, "webhook.focusEvents");
    check_events(r, "webhook.inProcessEvents");
    if (check_filled(r, "webhook.httpAddr") && check_filled(r, "webhook.grpcAddr"))
        check_say(r, 0, "webhook.httpAddr", "is not used because webhook.grpcAddr is set");
}

static void check_before_send(struct report *r)
{
    const char *address = "webhook.before_send.http_addr";
    const char *mistake = wk_protection_moderation_mistake(r->c);

    if (mistake)
        check_say(r, 1, address, "%s", mistake);
    else if (!check_on(r, "webhook.before_send.enabled") && check_filled(r, address))
        check_say(r, 0, address, "has no effect while webhook.before_send.enabled is false");
}

static void check_datasource(struct report *r)
{
    /* WuKongIM has no key membersOn, and its files often have channelInfoOn. */
    const bool is_chosen =
        wkim_config_is_set(r->c, "datasource.membersOn") || wk_preset(r->c, WK_PRESET_WUKONGIM2);

    if (check_on(r, "datasource.membersOn") && !check_filled(r, "datasource.addr") &&
        !check_on(r, "datasource.inProcess"))
        check_say(r, 1, "datasource.addr", "required when datasource.membersOn is true");
    if (check_on(r, "datasource.channelInfoOn") && check_filled(r, "datasource.addr") &&
        !check_on(r, "datasource.membersOn"))
        check_say(r, !is_chosen, "datasource.channelInfoOn",
                  "has no effect while datasource.membersOn is false: set that key explicitly");
}

static void check_client_api(struct report *r)
{
    static const char *const keys[] = {"clientApi.origins", "demo.clientApiUrl", "demo.backendUrl"};
    const bool on = check_filled(r, "clientApi.addr");
    const char *origin;

    if (on && !check_on(r, "tokenAuthOn"))
        check_say(r, 1, "clientApi.addr", "needs tokenAuthOn: it knows users by their tokens");
    if (!on && check_on(r, "demo.openSignIn"))
        check_say(r, 1, "demo.openSignIn", "needs clientApi.addr");
    if (!on && check_on(r, "clientApi.page"))
        check_say(r, 0, "clientApi.page", "has no effect without clientApi.addr");
    if (!on && check_on(r, "clientApi.onSockets"))
        check_say(r, 0, "clientApi.onSockets", "has no effect without clientApi.addr");
    for (size_t i = 0; !on && i < sizeof(keys) / sizeof(keys[0]); i++)
        if (check_filled(r, keys[i]))
            check_say(r, 0, keys[i], "has no effect without clientApi.addr");
    for (size_t i = 0; i < wkim_config_list(r->c, keys[0], i, &origin); i++) {
        const char *mistake = wk_config_origin_mistake(origin);

        if (mistake)
            check_say(r, 0, keys[0], "[%zu]: no browser sends the origin \"%.96s\": %s", i, origin,
                      mistake);
    }
}

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._"

/* Whether clients and proxies leave the path as it is, so that its signature holds. */
static bool check_plain_path(const char *path)
{
    while (*path == '/' && path[1]) {
        const size_t n = strspn(++path, NAME_CHARACTERS "~");

        if (n == strspn(path, "."))
            return false;
        path += n;
    }
    return !*path || *path == '/';
}

static bool check_first_label(const char *host, const char *name, const char *ends)
{
    return strncasecmp(host, name, strlen(name)) == 0 && !strcspn(host + strlen(name), ends);
}

/* The host begins with the bucket's name, and goes on with `rest`.  It is surely the bucket's own
 * if a provider's endpoint or that name follows. */
static void check_bucket_host(struct report *r, const char *key, const char *bucket,
                              const char *rest)
{
    const bool own = check_first_label(rest, ".s3", ".-") || check_first_label(rest, ".oss", "-") ||
                     check_first_label(rest, ".cos", ".") ||
                     (*rest == '.' && check_first_label(rest + 1, bucket, ".:/"));

    if (!own)
        check_say(r, 0, "compat",
                  "the host of %s is ambiguous: it begins with the bucket's name and is used as it "
                  "is. If the host is the bucket's own, give the endpoint without that name; "
                  "otherwise put the name in front once more", key);
}

/* The bucket's name in a host or path can be a coincidence, so there it is added all the same. */
static void check_bucket_url(struct report *r, const char *key, const char *host, const char *path)
{
    const char *bucket = wkim_config_get(r->c, "files.s3.bucket");
    const size_t n = strlen(bucket);
    const bool path_style = check_on(r, "files.s3.pathStyle");
    const bool in_host = check_first_label(host, bucket, ".:/");
    bool in_path = false, last = false;
    unsigned segments = 0;

    for (const char *p = path; *p && p[1]; p += 1 + strcspn(p + 1, "/"), segments++) {
        last = strncmp(p + 1, bucket, n) == 0 && !strcspn(p + 1 + n, "/");
        in_path |= last;
    }
    if (!last && !path_style && wk_url_host_is_ip(host))
        check_say(r, 0, "files.s3.pathStyle", "is taken as true: %s has an IP address", key);
    else if (!last && path_style && in_host)
        check_say(r, 0, key,
                  "the host begins with the bucket's name, which is also added to the path. If the "
                  "host is the bucket's own, set files.s3.pathStyle: false; otherwise end the URL "
                  "with /%s", bucket);
    else if (!last && in_host)
        check_bucket_host(r, key, bucket, host + n);
    else if (!last && in_path)
        check_say(r, 0, key, "the bucket is added again, because the path does not end with /%s",
                  bucket);
    if (segments == (last ? 1u : 0u) && check_on(r, "files.s3.proxyStripsPath"))
        check_say(r, 0, "files.s3.proxyStripsPath", "has no effect: %s has no path prefix", key);
}

static void check_files(struct report *r)
{
    const char *url = "files.s3.publicUrl", *host = strstr(wkim_config_get(r->c, url), "://");
    const char *bucket = wkim_config_get(r->c, "files.s3.bucket");
    const char *rest = host ? host + 3 + strcspn(host + 3, "/?#@") : "";
    const char *token = "files.s3.sessionToken";

    check_pair(r, url, "files.s3.bucket");
    check_pair(r, url, "files.s3.accessKey");
    check_pair(r, url, "files.s3.secretKey");
    if (!check_plain_path(rest))
        check_say(r, 1, url, "must be scheme://host[:port][/path], with a path of letters, digits "
                             "and -._~");
    else if (!*bucket && *rest && rest[1])
        check_say(r, 1, url, "the bucket goes in files.s3.bucket, even if the URL names it");
    else if (host && *bucket)
        check_bucket_url(r, url, host + 3, rest);
    if (bucket[strspn(bucket, NAME_CHARACTERS)])
        check_say(r, 1, "files.s3.bucket", "must be the bucket's name, without s3:// or a folder");
    if (strpbrk(wkim_config_get(r->c, token), " \t\r\n"))
        check_say(r, 1, token, "contains a space or a line break");
    if (!host && check_filled(r, token))
        check_say(r, 0, token, "has no effect without %s", url);
}

static void check_file_dir(struct report *r)
{
    const char *url = "files.publicUrl", *host = strstr(wkim_config_get(r->c, url), "://");
    const bool has_dir = check_filled(r, "files.dir");
    const bool has_bucket = check_filled(r, "files.s3.publicUrl");

    if (host && !check_plain_path(host + 3 + strcspn(host + 3, "/?#@")))
        check_say(r, 1, url, "must be scheme://host[:port][/path], with a path of letters, digits "
                             "and -._~");
    if (host && (!has_dir || has_bucket))
        check_say(r, 0, url, "has no effect: it is only for attachments in files.dir");
    if (has_dir && has_bucket)
        check_say(r, 0, "files.dir", "has no effect, because a bucket is set. Move the files that "
                                     "it holds (docs/features/attachments.md), and remove the key");
    else if (has_dir && !host && !check_filled(r, "clientApi.addr"))
        check_say(r, 0, "files.dir", "attachments are off without clientApi.addr, which serves "
                                     "them, or the %s of a node that does", url);
}

/* Whoever means months and writes `90m` would lose the messages within hours.  And a limit without
 * retention.on may be a line of 0.9.0 that never had an effect, so it must not begin to delete. */
static void check_retention(struct report *r)
{
    static const char *const limits[] = { "retention.maxAge", "retention.maxMessages",
                                          "retention.maxBytes" };
    const char *age = wkim_config_get(r->c, limits[0]);
    const char *number = age + (*age == '+');
    const int digits = (int)strspn(number, "0123456789.");

    if (check_on(r, limits[0]) && strcmp(number + digits, "m") == 0)
        check_say(r, 1, limits[0],
                  "%.40s would mean minutes, not months: write days, as in 90d, or 0h%.40s if you "
                  "mean minutes",
                  age, number);
    for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++)
        if (check_on(r, limits[i]) && !wkim_config_is_set(r->c, "retention.on"))
            check_say(r, 1, limits[i],
                      "needs retention.on: true, which deletes the messages beyond it for good. "
                      "To keep them, remove this limit");
}

int wkim_config_check(const wkim_config *c, void (*report)(void *user, int level, const char *text),
                      void *user)
{
    struct report r = {c, report, user, 0};

    if (!c)
        return 1;
    check_zeros(&r);
    check_capped(&r);
    check_inert(&r);
    check_listeners(&r);
    check_tls(&r, "wssAddr", "wssConfig.certFile", "wssConfig.keyFile");
    check_tls(&r, "tlsAddr", "tlsConfig.certFile", "tlsConfig.keyFile");
    check_cluster_tls(&r);
    check_cluster(&r);
    check_accounts(&r);
    check_exposure(&r);
    check_client_jwt(&r);
    check_secrets(&r);
    check_budgets(&r);
    check_external(&r);
    check_words(&r);
    check_before_send(&r);
    check_datasource(&r);
    check_client_api(&r);
    check_files(&r);
    check_file_dir(&r);
    check_retention(&r);
    return r.errors;
}
