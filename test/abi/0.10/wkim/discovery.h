#ifndef WKIM_DISCOVERY_H
#define WKIM_DISCOVERY_H
#include <wkim/node.h>
#ifdef __cplusplus
extern "C" {
#endif
typedef struct wkim_discovery_list wkim_discovery_list;
typedef int (*wkim_discovery_fn)(void *user, wkim_discovery_list *list);
WKIM_API int wkim_discovery_add(wkim_discovery_list *list, uint64_t node_id, const char *address);
WKIM_API int wkim_node_discovery(wkim_node *n, const char *name, wkim_discovery_fn list,
                                 void *user);
WKIM_API void wkim_node_discovery_changed(wkim_node *n);
typedef struct wkim_discovery_info {
    size_t size;
    const char *name;
    uint64_t addresses;
    uint64_t lists;
    uint64_t last_success_unix_ms;
    int32_t code;
    int32_t stale;
    char warning[160];
} wkim_discovery_info;
WKIM_API int wkim_node_discovery_info(wkim_node *n, uint32_t i, wkim_discovery_info *out);
#ifdef __cplusplus
}
#endif
#endif
