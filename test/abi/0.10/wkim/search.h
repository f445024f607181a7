#ifndef WKIM_SEARCH_H
#define WKIM_SEARCH_H
#include <wkim/channel.h>
#ifdef __cplusplus
extern "C" {
#endif
#define WKIM_SEARCH_PAGE_MAX 1000
#define WKIM_SEARCH_SCAN_DEFAULT 5000000
enum wkim_search_kind {
    WKIM_SEARCH_USERS = 1,
    WKIM_SEARCH_DEVICES = 2,
    WKIM_SEARCH_CHANNELS = 3,
    WKIM_SEARCH_CONVERSATIONS = 4,
    WKIM_SEARCH_MESSAGES = 5
};
enum wkim_search_option {
    WKIM_SEARCH_OLDEST_FIRST = 1,
    WKIM_SEARCH_SECRETS = 2,
    WKIM_SEARCH_ONE_DEVICE = 4,
    WKIM_SEARCH_IMPLICIT = 8
};
typedef struct wkim_search_query {
    size_t size;
    uint32_t kind;
    uint32_t options;
    uint32_t limit;
    uint32_t scan_limit;
    wkim_slice cursor;
    uint64_t after_rank;
    wkim_slice slots;
    wkim_slice uid;
    wkim_slice channel_id;
    wkim_slice text;
    wkim_slice client_msg_no;
    int64_t message_id;
    uint64_t since_ms, until_ms;
    uint64_t subscribers_min, subscribers_below;
    uint64_t allowlist_min, allowlist_below;
    uint64_t denylist_min, denylist_below;
    uint16_t flags_set, flags_clear;
    uint8_t channel_type;
    uint8_t device_flag;
    uint8_t reserved[2];
} wkim_search_query;
WKIM_API int wkim_search(wkim_node *n, const wkim_search_query *query, wkim_queue *q, uint64_t tag);
#ifdef __cplusplus
}
#endif
#endif
