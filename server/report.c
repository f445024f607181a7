/* What the process logs about itself: its start, and its counters on SIGUSR1. */
#include "server.h"

#include <unistd.h>

#include "log_line.h"

void wk_report_start(struct server *s)
{
    const int takes_one = !wkim_config_is_set(s->config, "cluster.nodeId") &&
                          wkim_config_list(s->config, "cluster.initNodes", 0, NULL) == 0 &&
                          (wkim_config_list(s->config, "cluster.seed", 0, NULL) > 0 ||
                           *wkim_config_get(s->config, "cluster.discovery.etcd.endpoints") ||
                           *wkim_config_get(s->config, "cluster.discovery.kubernetes.service") ||
                           *wkim_config_get(s->config, "cluster.discovery.zookeeper.servers") ||
                           wkim_config_list(s->config, "cluster.discovery.dns", 0, NULL) > 0);
    char path[512], text[1024];

    wk_log_file_say(
        s->log, WKIM_LOG_INFO, "starting", "version=%s mode=%s node=%s pid=%ld rootDir=%s",
        wkim_version(), wkim_config_get(s->config, "mode"),
        takes_one ? "of_its_cluster" : wkim_config_get(s->config, "cluster.nodeId"), (long)getpid(),
        wk_log_line_quote(wkim_config_get(s->config, "rootDir"), path, sizeof(path)));
    for (size_t i = 0; i < s->problems.n; i++)
        wk_log_file_say(s->log, s->problems.items[i].level < 0 ? WKIM_LOG_INFO : WKIM_LOG_WARN,
                        s->problems.items[i].level < 0 ? "config_note" : "config_warning",
                        "text=%s",
                        wk_log_line_quote(s->problems.items[i].text, text, sizeof(text)));
}

void wk_report_stats(struct server *s)
{
    wkim_node *node = wkim_service_node(s->service);
    wkim_node_stats st = { .size = sizeof(st) };
    uint32_t total = 0, ready = wkim_node_slots_ready(node, &total);

    if (wkim_node_stats_get(node, &st) != WKIM_OK)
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
