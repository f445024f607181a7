#include "service/service.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>

#include "base/level.h"
#include "config/doors.h"
#include "http/auth/accounts.h"
#include "net/net.h"

#define TOO_FEW 256 /* open files */

/* The URL of a listener's page for a browser on this machine. */
static void banner_say_page(struct wkim_service *s, const char *what, const char *key,
                            const char *path)
{
    char host[256];
    unsigned port;

    if (wk_net_split(wkim_config_get(s->config, key), host, sizeof(host), &port) != 0)
        return;
    if (strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0)
        (void)snprintf(host, sizeof(host), "127.0.0.1");
    int is_ip6 = strchr(host, ':') != NULL;

    wk_service_logf(s->log, WKIM_LOG_INFO, "open", "page=%s url=http://%s%s%s:%u%s", what,
                    is_ip6 ? "[" : "", host, is_ip6 ? "]" : "", port, path);
}

/* Says where a generated secret is, and never what it is. */
static void banner_say_file(struct wkim_service *s, const char *event, const char *field,
                            const char *name)
{
    char path[PATH_MAX], quoted[PATH_MAX + 200];

    (void)wk_generated_path(s->config, name, path);
    wk_service_logf(s->log, WKIM_LOG_INFO, event, "%s=%s", field,
                    wk_log_quote(quoted, sizeof(quoted), path, strlen(path)));
}

static void banner_say_console(struct wkim_service *s)
{
    banner_say_page(s, "console", "manager.addr", "/web/");
    if (!wkim_config_list(s->config, "auth.users", 0, NULL))
        banner_say_file(s, "console_account", "name=admin password_file", WK_ADMIN_PASSWORD_FILE);
}

static void banner_say_pages(struct wkim_service *s)
{
    const wkim_config *c = s->config;
    const bool api = wkim_config_int(c, "httpOn");

    if (api)
        banner_say_page(s, "health", "httpAddr", "/health");
    if (api && *s->token.own.text)
        banner_say_file(s, "api_token", "file", WK_TOKEN_FILE);
    if (api && strcmp(wkim_config_get(c, "mode"), "release") != 0)
        banner_say_page(s, "api", "httpAddr", "/docs");
    if (wkim_config_int(c, "manager.on")) {
        banner_say_page(s, "metrics", "manager.addr", "/metrics");
        banner_say_console(s);
    }
    if (wkim_config_int(c, "demo.on"))
        banner_say_page(s, "demo", "demo.addr", "/");
}

/* Says which setting clients on other machines need when external.* is not set. */
static void banner_say_external(struct wkim_service *s)
{
    char ip[INET_ADDRSTRLEN];
    int alone;

    if (*wkim_config_get(s->config, "external.ip") ||
        (*wkim_config_get(s->config, "external.tcpAddr") &&
         *wkim_config_get(s->config, "external.wsAddr")))
        return;
    wk_net_own_ip(ip, sizeof(ip));
    alone = strncmp(ip, "127.", 4) == 0;
    wk_service_logf(
        s->log, alone ? WKIM_LOG_WARN : WKIM_LOG_INFO, "external_unset",
        "text=\"external.ip is not set, nor is external.%s: clients are told to connect to the "
        "host at which /route was asked, or to %s%s\"",
        *wkim_config_get(s->config, "external.tcpAddr") ? "wsAddr" : "tcpAddr",
        ip, alone ? ", which other machines cannot reach" : "");
}

/* A token says who a user is, not what that user may do to others. */
static void banner_say_client_rules(struct wkim_service *s)
{
    const wkim_config *c = s->config;
    const bool types = wkim_config_list(c, "clients.channelTypes", 0, NULL) > 0;
    const bool content = !wkim_config_int(c, "clients.systemContent");
    const bool chats = wkim_config_int(c, "clients.newChatsPerHour") > 0;
    const bool bytes = wkim_config_int(c, "files.bytesPerDay") > 0;

    if (wkim_config_int(c, "tokenAuthOn") && !(types && content && chats && bytes))
        wk_service_logf(s->log, WKIM_LOG_WARN, "unprotected",
                        "text=\"users can abuse each other if anyone can sign up; set:%s%s%s%s\"",
                        types ? "" : " clients.channelTypes",
                        content ? "" : " clients.systemContent=false",
                        chats ? "" : " clients.newChatsPerHour", bytes ? "" : " files.bytesPerDay");
    if (wkim_config_int(c, "limits.sendPerSecond") &&
        !wkim_config_int(c, "limits.sendPerSecondPerUser"))
        wk_service_logf(s->log, WKIM_LOG_WARN, "unprotected",
                        "text=\"each connection of a user has its own limits.sendPerSecond; set "
                        "limits.sendPerSecondPerUser\"");
}

static void banner_say_unprotected(struct wkim_service *s)
{
    const wkim_config *c = s->config;

    for (const struct wk_door *d = NULL; (d = wk_door_next_open(c, d));)
        wk_service_logf(s->log, WKIM_LOG_WARN, "unprotected", "text=\"%s is %s, so %s\"", d->key,
                        wkim_config_get(c, d->key), d->effect);
    if (wkim_config_int(c, "demo.on") && wkim_config_int(c, "demo.openSignIn"))
        wk_service_logf(s->log, WKIM_LOG_WARN, "unprotected",
                        "text=\"whoever reaches demo.addr gets a token for any user: remove "
                        "demo.openSignIn\"");
    if (wk_door_trusts_addresses(c))
        wk_service_logf(s->log, WKIM_LOG_WARN, "unprotected",
                        "text=\"any program at the address of a node may speak as that node: set "
                        "cluster.joinToken\"");
    if (*wkim_config_get(c, "managerToken") && wk_door_api_lacks_token(c) &&
        !wkim_config_int(c, "httpOpen"))
        wk_service_logf(s->log, WKIM_LOG_INFO, "api_local_only",
                        "text=\"the HTTP API serves only this machine until you set a random "
                        "managerToken\"");
}

void wk_banner_ready(struct wkim_service *s)
{
    const bool manager = wkim_config_int(s->config, "manager.on");
    const struct {
        const char *what, *key;
        bool on;
    } rows[] = {{"clients_tcp", "addr", true},  {"clients_tls", "tlsAddr", true},
                {"clients_ws", "wsAddr", true}, {"clients_wss", "wssAddr", true},
                {"api", "httpAddr", wkim_config_int(s->config, "httpOn")},
                {"manager", "manager.addr", manager},
                {"demo", "demo.addr", wkim_config_int(s->config, "demo.on")},
                {"client_api", "clientApi.addr", true}};
    uint32_t total = 0, ready = wkim_node_slots_ready(s->node, &total);

    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        const char *address = wkim_config_get(s->config, rows[i].key);

        if (*address && rows[i].on)
            wk_service_logf(s->log, WKIM_LOG_INFO, "listening", "for=%s addr=%s", rows[i].what,
                            address);
    }
    banner_say_external(s);
    banner_say_unprotected(s);
    banner_say_client_rules(s);
    wk_service_logf(s->log, WKIM_LOG_INFO, "ready", "version=%s slots=%u/%u", wkim_version(), ready,
                    total);
    banner_say_pages(s);
}

void wk_banner_files(struct wkim_service *s)
{
    const int64_t asked = wkim_config_int(s->config, "limits.maxConnections");
    struct rlimit r = {WK_FILES_RESERVED, WK_FILES_RESERVED};

    (void)getrlimit(RLIMIT_NOFILE, &r);
    const int64_t limit = (int64_t)r.rlim_cur, fit = wk_net_client_files(), reserved = limit - fit;

    if (asked > fit)
        wk_service_logf(
            s->log, WKIM_LOG_WARN, "too_few_files",
            "text=\"limits.maxConnections: %lld do not fit into %lld open files, raise the "
            "hard limit (ulimit -Hn, LimitNOFILE=) to %lld\"",
            (long long)asked, (long long)limit, (long long)asked + WK_FILES_RESERVED);
    else if (limit < TOO_FEW)
        wk_service_logf(s->log, WKIM_LOG_WARN, "too_few_files",
                        "text=\"%lld open files leave hardly any to clients, raise the hard limit "
                        "(ulimit -Hn, LimitNOFILE=)\"", (long long)limit);
    wk_service_logf(s->log, WKIM_LOG_INFO, "open_files",
                    "limit=%lld reserved=%lld maxConnections=%lld", (long long)limit,
                    (long long)reserved, (long long)(asked && asked < fit ? asked : fit));
}
