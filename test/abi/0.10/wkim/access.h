#ifndef WKIM_ACCESS_H
#define WKIM_ACCESS_H
#include <wkim/node.h>
#ifdef __cplusplus
extern "C" {
#endif
enum wkim_action {
    WKIM_ACTION_READ = 0,
    WKIM_ACTION_SEND = 1,
    WKIM_ACTION_UPDATE = 2,
    WKIM_ACTION_SEARCH = 3
};
WKIM_API wkim_slice wkim_as_user(wkim_slice uid);
typedef struct wkim_access {
    size_t size;
    uint64_t first_seq;
} wkim_access;
WKIM_API const wkim_access *wkim_reply_access(const wkim_reply *r);
WKIM_API int wkim_access_check(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                               uint8_t channel_type, int action, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_token_check(wkim_node *n, wkim_slice uid, wkim_slice token, uint8_t device_flag,
                              wkim_queue *q, uint64_t tag);
#ifdef __cplusplus
}
#endif
#endif
