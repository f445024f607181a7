#ifndef WKIM_REMOTE_H
#define WKIM_REMOTE_H
#include <wkim/node.h>
#ifdef __cplusplus
extern "C" {
#endif
typedef struct wkim_remote_options {
    size_t size;
    const char *urls;
    const char *token;
    const char *ca_file;
    uint64_t timeout_ms;
} wkim_remote_options;
WKIM_API int wkim_remote_new(wkim_node **out, const wkim_remote_options *options);
WKIM_API int wkim_remote_search(wkim_node *n, int scope, const char *request, char **out);
#ifdef __cplusplus
}
#endif
#endif
