#ifndef WKIM_SESSION_H
#define WKIM_SESSION_H
#include <wkim/node.h>
#ifdef __cplusplus
extern "C" {
#endif
typedef struct wkim_session wkim_session;
typedef struct wkim_session_options {
    size_t size;
    void (*on_ready)(void *user);
    void *user;
    const char *remote;
    int32_t proxy;
    int32_t listener;
    uint64_t waited_ms;
    uint64_t transport_bytes;
    wkim_queue *queue;
    uint64_t tag;
} wkim_session_options;
enum wkim_listener {
    WKIM_LISTENER_OTHER = 0,
    WKIM_LISTENER_TCP = 1,
    WKIM_LISTENER_TLS = 2,
    WKIM_LISTENER_WS = 3,
    WKIM_LISTENER_WSS = 4
};
WKIM_API int wkim_session_reserve(wkim_node *n, int64_t bytes);
WKIM_API int wkim_session_open(wkim_session **out, wkim_node *n, const wkim_session_options *opt);
WKIM_API int wkim_session_feed(wkim_session *s, const void *p, size_t n);
WKIM_API int wkim_session_drain(wkim_session *s, wkim_slice *out, int *text);
WKIM_API int wkim_session_ended(wkim_session *s);
WKIM_API void wkim_session_close(wkim_session *s);
#ifdef __cplusplus
}
#endif
#endif
