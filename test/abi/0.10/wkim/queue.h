#ifndef WKIM_QUEUE_H
#define WKIM_QUEUE_H
#include <wkim/error.h>
#ifdef __cplusplus
extern "C" {
#endif
typedef struct wkim_queue wkim_queue;
typedef struct wkim_reply wkim_reply;
WKIM_API int wkim_queue_new(wkim_queue **out);
WKIM_API void wkim_queue_free(wkim_queue *q);
WKIM_API int wkim_queue_fd(const wkim_queue *q);
WKIM_API int wkim_queue_next(wkim_queue *q, wkim_reply **out, int timeout_ms);
WKIM_API void wkim_queue_wake(wkim_queue *q);
enum wkim_reply_kind {
    WKIM_REPLY_CALL = 1,
    WKIM_EVENT_MESSAGE = 2,
    WKIM_EVENT_ONLINE = 3,
    WKIM_EVENT_HOOK = 5,
    WKIM_EVENT_ADMIT = 6,
    WKIM_EVENT_LOG = 8,
    WKIM_EVENT_SESSION = 9,
    WKIM_EVENT_CHANGE = 10
};
WKIM_API void wkim_reply_free(wkim_reply *r);
WKIM_API int wkim_reply_kind(const wkim_reply *r);
WKIM_API uint64_t wkim_reply_tag(const wkim_reply *r);
WKIM_API void *wkim_reply_user(const wkim_reply *r);
WKIM_API int wkim_reply_code(const wkim_reply *r);
WKIM_API int wkim_reply_reason(const wkim_reply *r);
WKIM_API const char *wkim_reply_error(const wkim_reply *r);
WKIM_API size_t wkim_reply_count(const wkim_reply *r);
WKIM_API wkim_slice wkim_reply_name(const wkim_reply *r, size_t i);
WKIM_API wkim_slice wkim_reply_json(const wkim_reply *r);
typedef struct wkim_page {
    size_t size;
    wkim_slice cursor;
    int32_t more;
    int32_t reserved;
    uint64_t through_seq;
} wkim_page;
WKIM_API const wkim_page *wkim_reply_page(const wkim_reply *r);
#ifdef __cplusplus
}
#endif
#endif
