#ifndef WKIM_HOOK_H
#define WKIM_HOOK_H
#include <wkim/node.h>
#ifdef __cplusplus
extern "C" {
#endif
enum wkim_hook_target {
    WKIM_HOOK_MAIN = 0,
    WKIM_HOOK_AGENT = 1,
    WKIM_HOOK_DATASOURCE = 2,
    WKIM_HOOK_PUSH = 3
};
#define WKIM_HOOK_EVENTS(X)                                                                        \
    X(NOTIFY, "msg.notify")                                                                        \
    X(OFFLINE, "msg.offline")                                                                      \
    X(ONLINESTATUS, "user.onlinestatus")                                                           \
    X(PUSH, "msg.push")                                                                            \
    X(GROUP, "group.change")                                                                       \
    X(REPORT, "msg.report")                                                                        \
    X(STREAM, "msg.stream")                                                                        \
    X(UNREAD, "msg.unread")
#define WKIM_HOOK_EVENT_NAMES WKIM_HOOK_EVENTS(WKIM_HOOK_EVENT_NAME)
#define WKIM_HOOK_EVENT_NAME(name, text) " " text
typedef struct wkim_hook_request {
    size_t size;
    wkim_slice event;
    wkim_slice body;
    wkim_slice content_type;
    wkim_slice delivery;
    int32_t target;
    int32_t dead;
    uint32_t attempt;
    uint32_t items;
    uint64_t answer_max;
    uint32_t timeout_ms;
    uint32_t reserved;
} wkim_hook_request;
WKIM_API int wkim_node_hooks(wkim_node *n, wkim_queue *q);
WKIM_API const wkim_hook_request *wkim_reply_hook(wkim_reply *r);
WKIM_API void wkim_hook_answer(wkim_reply *r, int ok);
WKIM_API int wkim_node_datasource(wkim_node *n, wkim_queue *q);
WKIM_API void wkim_hook_answer_body(wkim_reply *r, int status, wkim_slice body);
#ifdef __cplusplus
}
#endif
#endif
