#ifndef WKIM_NODE_H
#define WKIM_NODE_H
#include <wkim/config.h>
#include <wkim/queue.h>
#ifdef __cplusplus
extern "C" {
#endif
typedef struct wkim_node wkim_node;
enum wkim_log_level {
    WKIM_LOG_DEBUG = 1,
    WKIM_LOG_INFO = 2,
    WKIM_LOG_WARN = 3,
    WKIM_LOG_ERROR = 4
};
typedef void (*wkim_log_fn)(void *user, int level, const char *room, const char *event,
                            const char *fields);
WKIM_API int wkim_node_new(wkim_node **out, const wkim_config *cfg);
WKIM_API void wkim_node_set_log(wkim_node *n, int level, wkim_log_fn fn, void *user);
typedef struct wkim_log_line {
    size_t size;
    wkim_slice room, event, fields;
    uint64_t dropped;
    int32_t level;
    int32_t reserved;
} wkim_log_line;
WKIM_API const wkim_log_line *wkim_reply_log(const wkim_reply *r);
WKIM_API int wkim_node_set_log_queue(wkim_node *n, int level, wkim_queue *q, size_t max);
WKIM_API void wkim_node_set_log_level(wkim_node *n, int level);
WKIM_API int wkim_node_configure(wkim_node *n, const char *key, const char *value);
WKIM_API int wkim_config_is_live(const char *key);
WKIM_API int wkim_node_wait_lock(wkim_node *n, int timeout_ms);
WKIM_API int wkim_node_start(wkim_node *n);
WKIM_API int wkim_node_ready(const wkim_node *n);
WKIM_API int wkim_node_check_ready(wkim_node *n);
WKIM_API int wkim_node_wait_ready(wkim_node *n, int timeout_ms);
WKIM_API uint32_t wkim_node_slots_ready(const wkim_node *n, uint32_t *total);
enum wkim_slot_state {
    WKIM_SLOT_WAITING = 0,
    WKIM_SLOT_SERVING = 1,
    WKIM_SLOT_READ_ONLY = 2
};
typedef struct wkim_slot_info {
    size_t size;
    int32_t state;
    int32_t code;
    uint64_t since_unix_ms;
    uint64_t entry;
    uint32_t operation;
    uint32_t reserved;
    const char *path;
    uint64_t free_bytes;
    char reason[200];
} wkim_slot_info;
WKIM_API int wkim_node_slot(const wkim_node *n, uint32_t slot, wkim_slot_info *out);
WKIM_API int wkim_node_slot_skip(wkim_node *n, uint32_t slot, uint64_t entry, uint32_t operation,
                                 wkim_queue *q, uint64_t tag);
WKIM_API int wkim_node_stop(wkim_node *n, int timeout_ms);
WKIM_API wkim_ssize wkim_node_prepare_stop(wkim_node *n, int timeout_ms);
enum wkim_reader_state {
    WKIM_READER_STATE_NONE = 0,
    WKIM_READER_STATE_IDLE = 1,
    WKIM_READER_STATE_BUSY = 2,
    WKIM_READER_STATE_AWAY = 3,
    WKIM_READER_STATE_GONE = 4
};
WKIM_API int wkim_node_stop_waits(wkim_node *n, int reader_state, uint64_t age_ms);
WKIM_API void wkim_node_free(wkim_node *n);
typedef struct wkim_presence {
    size_t size;
    wkim_slice uid;
    int64_t conn_id;
    uint64_t device_count;
    uint64_t user_count;
    uint8_t device_flag;
    uint8_t online;
    uint8_t reserved[6];
} wkim_presence;
WKIM_API const wkim_presence *wkim_reply_presence(const wkim_reply *r);
WKIM_API int wkim_node_events(wkim_node *n, wkim_queue *q, uint32_t mask, size_t max);
WKIM_API int wkim_node_attach(wkim_node *n, int fd, int proxy, const char *remote,
                              uint64_t waited_ms);
typedef struct wkim_node_stats {
    size_t size;
    uint64_t node_id;
    uint64_t connections;
    uint64_t users_online;
    uint64_t in_msgs, out_msgs, in_bytes, out_bytes;
    uint64_t in_packets, out_packets;
    uint64_t retry_queue;
    uint64_t start_unix_ms;
    uint64_t slow_clients;
    uint64_t log_bytes, log_syncs, store_bytes_written;
} wkim_node_stats;
WKIM_API int wkim_node_stats_get(wkim_node *n, wkim_node_stats *out);
typedef int (*wkim_report_fn)(void *user, char *out, size_t cap);
WKIM_API void wkim_node_set_report(wkim_node *n, wkim_report_fn fn, void *user);
WKIM_API int wkim_node_report(wkim_node *n, uint64_t node_id, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_node_cluster(wkim_node *n, char **out);
WKIM_API int wkim_node_health(wkim_node *n, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_node_may_stop(wkim_node *n, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_status_judge(const wkim_config *cfg, const char *status, const char *health,
                               char **out);
enum wkim_verify_action {
    WKIM_VERIFY_STATUS = 0,
    WKIM_VERIFY_START = 1,
    WKIM_VERIFY_MERGE = 2
};
WKIM_API int wkim_node_verify(wkim_node *n, int action, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_node_scrub(wkim_node *n, wkim_queue *q, uint64_t tag);
WKIM_API uint32_t wkim_node_level(const wkim_node *n);
enum wkim_cluster_change {
    WKIM_CLUSTER_LEAVE = 1,
    WKIM_CLUSTER_STAY = 2,
    WKIM_CLUSTER_REMOVE = 3,
    WKIM_CLUSTER_DISCARD = 4,
    WKIM_CLUSTER_LEAD = 5,
    WKIM_CLUSTER_MOVE = 6,
    WKIM_CLUSTER_UPGRADE = 7,
    WKIM_CLUSTER_REPLICAS = 8,
    WKIM_CLUSTER_PROCEED = 9
};
WKIM_API int wkim_node_cluster_change(wkim_node *n, int what, uint32_t node, uint32_t slot,
                                      uint32_t to, wkim_queue *q, uint64_t tag);
enum wkim_recover_flags {
    WKIM_RECOVER_DRY_RUN = 1,
    WKIM_RECOVER_LOSSY = 2
};
WKIM_API int wkim_node_recover(wkim_node *n, const uint32_t *nodes, size_t count, uint32_t flags,
                               wkim_queue *q, uint64_t tag);
WKIM_API int wkim_node_metrics(wkim_node *n, char **out);
WKIM_API void wkim_text_free(char *text);
typedef struct wkim_connections {
    size_t size;
    wkim_slice json;
    uint64_t total;
} wkim_connections;
WKIM_API const wkim_connections *wkim_reply_connections(const wkim_reply *r);
WKIM_API int wkim_node_connections(wkim_node *n, uint64_t node_id, wkim_slice uid, wkim_queue *q,
                                   uint64_t tag);
enum wkim_conn_order {
    WKIM_CONN_ORDER_ID = 0,
    WKIM_CONN_ORDER_IN_MSGS = 1,
    WKIM_CONN_ORDER_OUT_MSGS = 2,
    WKIM_CONN_ORDER_IN_MSG_BYTES = 3,
    WKIM_CONN_ORDER_OUT_MSG_BYTES = 4,
    WKIM_CONN_ORDER_IN_PACKETS = 5,
    WKIM_CONN_ORDER_OUT_PACKETS = 6,
    WKIM_CONN_ORDER_IN_PACKET_BYTES = 7,
    WKIM_CONN_ORDER_OUT_PACKET_BYTES = 8,
    WKIM_CONN_ORDER_UPTIME = 9,
    WKIM_CONN_ORDER_IDLE = 10,
    WKIM_CONN_ORDER_VERSION = 11
};
typedef struct wkim_conn_page {
    size_t size;
    uint64_t node_id;
    wkim_slice uid;
    uint32_t offset;
    uint32_t limit;
    uint32_t order;
    uint32_t descending;
    uint32_t exact_uid;
    uint32_t reserved;
} wkim_conn_page;
WKIM_API int wkim_node_connections_page(wkim_node *n, const wkim_conn_page *page, wkim_queue *q,
                                        uint64_t tag);
WKIM_API int wkim_node_conn_kick(wkim_node *n, uint64_t node_id, wkim_slice uid, int64_t conn_id,
                                 int silent, wkim_queue *q, uint64_t tag);
WKIM_API void wkim_calls_hold(void);
WKIM_API void wkim_calls_release(void);
WKIM_API const char *wkim_version(void);
#ifdef __cplusplus
}
#endif
#endif
