#ifndef WKIM_SERVICE_H
#define WKIM_SERVICE_H
#include <wkim/node.h>
#ifdef __cplusplus
extern "C" {
#endif
typedef struct wkim_service wkim_service;
#define WKIM_SERVICE_RESERVED_FILES 1024
typedef int (*wkim_service_prepare_fn)(void *user, wkim_node *node);
typedef void (*wkim_service_release_fn)(void *user, wkim_node *node);
typedef uint64_t (*wkim_service_heap_fn)(void *user);
typedef int (*wkim_service_cancel_fn)(void *user);
typedef struct wkim_service_options {
    size_t size;
    wkim_service_prepare_fn prepare;
    wkim_service_release_fn release;
    wkim_service_heap_fn heap_bytes;
    void *user;
    uint64_t config_warnings;
    const char *demo_dir;
    const char *console_dir;
    wkim_service_cancel_fn cancel;
} wkim_service_options;
WKIM_API int wkim_service_new(wkim_service **out, const wkim_config *cfg,
                              const wkim_service_options *options);
WKIM_API int wkim_service_start(wkim_service *s, int timeout_ms);
WKIM_API wkim_node *wkim_service_node(const wkim_service *s);
WKIM_API const char *wkim_service_address(const wkim_service *s, size_t i, const char **key);
WKIM_API int wkim_service_reload(wkim_service *s, const wkim_config *cfg);
WKIM_API int wkim_config_describe(const char *path, char **out);
enum wkim_scope {
    WKIM_SCOPE_USER = 0,
    WKIM_SCOPE_CHANNELS = 1
};
WKIM_API int wkim_service_search(wkim_service *s, int scope, const char *request, char **out);
WKIM_API int wkim_service_stop(wkim_service *s, int timeout_ms);
WKIM_API wkim_ssize wkim_service_prepare_stop(wkim_service *s, int timeout_ms);
WKIM_API void wkim_service_free(wkim_service *s);
#ifdef __cplusplus
}
#endif
#endif
