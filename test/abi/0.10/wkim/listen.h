#ifndef WKIM_LISTEN_H
#define WKIM_LISTEN_H
#include <wkim/node.h>
#ifdef __cplusplus
extern "C" {
#endif
typedef struct wkim_listen_options {
    size_t size;
    const char *cert_file;
    const char *key_file;
    const char *name;
    int32_t deferred;
    int32_t reserved;
} wkim_listen_options;
WKIM_API int wkim_node_listen(wkim_node *n, const char *address, const wkim_listen_options *opt,
                              uint16_t *port);
WKIM_API int wkim_node_listen_open(wkim_node *n);
WKIM_API int wkim_node_listen_reload(wkim_node *n);
WKIM_API void wkim_node_listen_close(wkim_node *n);
#ifdef __cplusplus
}
#endif
#endif
