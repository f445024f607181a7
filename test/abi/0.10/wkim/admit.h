#ifndef WKIM_ADMIT_H
#define WKIM_ADMIT_H
#include <wkim/node.h>
#ifdef __cplusplus
extern "C" {
#endif
enum wkim_admit_kind { WKIM_ADMIT_LOGIN = 1, WKIM_ADMIT_SEND = 2 };
enum wkim_admit_fallback {
    WKIM_FALLBACK_REFUSE = 0,
    WKIM_FALLBACK_ACCEPT = 1
};
enum wkim_own_calls {
    WKIM_OWN_CALLS_PASS = 0,
    WKIM_OWN_CALLS_FAIL = 1,
    WKIM_OWN_CALLS_OFFER = 2,
    WKIM_OWN_CALLS_WAIT = 3
};
typedef struct wkim_admit_options {
    size_t size;
    uint32_t kinds;
    uint32_t timeout_ms;
    int32_t fallback;
    int32_t reserved;
    uint64_t max_bytes;
    uint64_t tag;
    void (*on_offer)(wkim_reply *offer);
    uint64_t own_calls;
} wkim_admit_options;
#define wkim_node_admit wkim_node_admit_v2
WKIM_API int wkim_node_admit_v2(wkim_node *n, wkim_queue *q, const wkim_admit_options *opt);
typedef struct wkim_offer {
    size_t size;
    int32_t kind;
    int32_t listener;
    int64_t conn_id;
    wkim_slice uid;
    wkim_slice device_id;
    wkim_slice remote;
    wkim_slice token;
    uint8_t device_flag;
    uint8_t channel_type;
    uint8_t flags;
    uint8_t setting;
    uint32_t expire_s;
    wkim_slice channel_id;
    wkim_slice client_msg_no;
    wkim_slice topic;
    wkim_slice payload;
    int64_t edited_message_id;
} wkim_offer;
WKIM_API const wkim_offer *wkim_reply_offer(const wkim_reply *r);
WKIM_API int wkim_admit_accept(wkim_reply *r);
WKIM_API int wkim_admit_refuse(wkim_reply *r, int reason);
WKIM_API int wkim_admit_replace(wkim_reply *r, wkim_slice payload);
#ifdef __cplusplus
}
#endif
#endif
