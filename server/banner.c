#include "server.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "http/auth/accounts.h"
#include "log_line.h"

void wk_banner_start(struct server *s)
{
    const int takes_one = !wkim_config_is_set(s->config, "cluster.nodeId") &&
                          wkim_config_list(s->config, "cluster.initNodes", 0, NULL) == 0 &&
                          (wkim_config_list(s->config, "cluster.seed", 0, NULL) > 0 ||
                           wkim_config_list(s->config, "cluster.discovery.dns", 0, NULL) > 0);
    char path[512], text[1024];

    wk_log_file_say(s->log, WKIM_LOG_INFO, "starting",
                    "version=%s mode=%s node=%s pid=%ld rootDir=%s", wkim_version(),
                    wkim_config_get(s->config, "mode"),
                    takes_one ? "of_its_cluster" : wkim_config_get(s->config, "cluster.nodeId"),
                    (long)getpid(),
                    wk_log_line_quote(wkim_config_get(s->config, "rootDir"), path, sizeof(path)));
    for (size_t i = 0; i < s->problems.n; i++)
        wk_log_file_say(s->log, s->problems.items[i].level < 0 ? WKIM_LOG_INFO : WKIM_LOG_WARN,
                        s->problems.items[i].level < 0 ? "config_note" : "config_warning",
                        "text=%s",
                        wk_log_line_quote(s->problems.items[i].text, text, sizeof(text)));
}

/* The URL of a listener's page for a browser on this machine. */
static void banner_say_page(struct server *s, const char *what, const char *key, const char *path)
{
    char host[256];
    unsigned port;

    if (wk_net_split(wkim_config_get(s->config, key), host, sizeof(host), &port) != 0)
        return;
    if (strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0)
        (void)snprintf(host, sizeof(host), "127.0.0.1");
    int is_ip6 = strchr(host, ':') != NULL;

    wk_log_file_say(s->log, WKIM_LOG_INFO, "open", "page=%s url=http://%s%s%s:%u%s", what,
                    is_ip6 ? "[" : "", host, is_ip6 ? "]" : "", port, path);
}

static void banner_say_console(struct server *s)
{
    char path[4200], quoted[4300];

    banner_say_page(s, "console", "manager.addr", "/web/");
    if (wkim_config_list(s->config, "auth.users", 0, NULL))
        return;
    (void)snprintf(path, sizeof(path), "%s/" WK_ADMIN_PASSWORD_FILE,
                   wkim_config_get(s->config, "rootDir"));
    wk_log_file_say(s->log, WKIM_LOG_INFO, "console_account", "name=admin password_file=%s",
                    wk_log_line_quote(path, quoted, sizeof(quoted)));
}

static void banner_say_pages(struct server *s)
{
    const wkim_config *c = s->config;

    banner_say_page(s, "health", "httpAddr", "/health");
    if (strcmp(wkim_config_get(c, "mode"), "release") != 0)
        banner_say_page(s, "api", "httpAddr", "/docs");
    if (wkim_config_int(c, "manager.on")) {
        banner_say_page(s, "metrics", "manager.addr", "/metrics");
        banner_say_console(s);
    }
    if (wkim_config_int(c, "demo.on"))
        banner_say_page(s, "demo", "demo.addr", "/");
}

/* Says which setting clients on other machines need when external.* is not set. */
static void banner_say_external(struct server *s)
{
    char ip[INET_ADDRSTRLEN];
    int alone;

    if (*wkim_config_get(s->config, "external.ip") ||
        (*wkim_config_get(s->config, "external.tcpAddr") &&
         *wkim_config_get(s->config, "external.wsAddr")))
        return;
    wk_net_own_ip(ip, sizeof(ip));
    alone = strncmp(ip, "127.", 4) == 0;
    wk_log_file_say(
        s->log, alone ? WKIM_LOG_WARN : WKIM_LOG_INFO, "external_unset",
        "text=\"external.ip is not set: clients are told to connect to the host at which "
        "/route was asked, or to %s%s\"",
        ip, alone ? ", which other machines cannot reach" : "");
}

/* Who asks for tokens does not expect these ways past them, which version 2 has, too. */
static void banner_say_unprotected(struct server *s)
{
    const wkim_config *c = s->config;
    const bool tokens = wkim_config_int(c, "tokenAuthOn");
    const bool manager = *wkim_config_get(c, "managerToken");
    const struct {
        bool open;
        const char *text;
    } ways[] = {
        {tokens && wkim_config_int(c, "customerService.visitorsOn"),
         "visitors sign in without a token and may write to users: set customerService.visitorsOn: "
         "false if you have none"},
        {manager && !tokens, "clients sign in under any name without a token: set tokenAuthOn"},
        {tokens && !manager, "managerUID signs in without a token: set managerToken"},
        {(tokens || manager) && wkim_config_list(c, "cluster.initNodes", 0, NULL) > 1 &&
             !*wkim_config_get(c, "cluster.joinToken") &&
             !*wkim_config_get(c, "cluster.tls.caFile"),
         "any program at the address of a node may speak as that node: set cluster.joinToken"}};

    for (size_t i = 0; i < sizeof(ways) / sizeof(ways[0]); i++)
        if (ways[i].open)
            wk_log_file_say(s->log, WKIM_LOG_WARN, "unprotected", "text=\"%s\"", ways[i].text);
}

void wk_banner_ready(struct server *s)
{
    static const struct {
        const char *what, *key, *on;
    } rows[] = {{"clients_tcp", "addr", NULL},   {"clients_tls", "tlsAddr", NULL},
                {"clients_ws", "wsAddr", NULL},  {"clients_wss", "wssAddr", NULL},
                {"api", "httpAddr", NULL},       {"manager", "manager.addr", "manager.on"},
                {"demo", "demo.addr", "demo.on"}};
    uint32_t total = 0, ready = wkim_node_slots_ready(s->node, &total);

    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        const char *address = wkim_config_get(s->config, rows[i].key);

        if (*address && (!rows[i].on || wkim_config_int(s->config, rows[i].on)))
            wk_log_file_say(s->log, WKIM_LOG_INFO, "listening", "for=%s addr=%s", rows[i].what,
                            address);
    }
    banner_say_external(s);
    banner_say_unprotected(s);
    wk_log_file_say(s->log, WKIM_LOG_INFO, "ready", "version=%s slots=%u/%u", wkim_version(), ready,
                    total);
    banner_say_pages(s);
}

void wk_banner_stats(struct server *s)
{
    wkim_node_stats st = {.size = sizeof(st)};
    uint32_t total = 0, ready = wkim_node_slots_ready(s->node, &total);

    if (wkim_node_stats_get(s->node, &st) != WKIM_OK)
        return;
    wk_log_file_say(
        s->log, WKIM_LOG_INFO, "stats",
        "slots=%u/%u connections=%llu users_online=%llu in_msgs=%llu out_msgs=%llu "
        "in_bytes=%llu out_bytes=%llu in_packets=%llu out_packets=%llu retry_queue=%llu "
        "slow_clients=%llu log_bytes=%llu log_syncs=%llu store_bytes_written=%llu",
        ready, total, (unsigned long long)st.connections, (unsigned long long)st.users_online,
        (unsigned long long)st.in_msgs, (unsigned long long)st.out_msgs,
        (unsigned long long)st.in_bytes, (unsigned long long)st.out_bytes,
        (unsigned long long)st.in_packets, (unsigned long long)st.out_packets,
        (unsigned long long)st.retry_queue, (unsigned long long)st.slow_clients,
        (unsigned long long)st.log_bytes, (unsigned long long)st.log_syncs,
        (unsigned long long)st.store_bytes_written);
}
