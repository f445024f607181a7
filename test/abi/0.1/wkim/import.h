#ifndef WKIM_IMPORT_H
#define WKIM_IMPORT_H
#include <wkim/node.h>
#ifdef __cplusplus
extern "C" {
#endif
typedef struct wkim_import_counts {
    size_t size;
    uint64_t users, devices, channels, members, logs, messages, conversations, events, others;
    uint64_t present;
    uint64_t expired;
    uint64_t left_out;
    uint64_t bytes;
    uint64_t permille;
    uint64_t passes;
    uint64_t fresh;
    uint64_t pass_ms;
} wkim_import_counts;
typedef struct wkim_import_options {
    size_t size;
    const char *const *dirs;
    size_t n_dirs;
    int lossy;
    int follow;
    int fresh;
    int reserved;
    void (*left_out)(void *user, const char *why, const char *record);
    void (*progress)(void *user, const wkim_import_counts *so_far);
    void *user;
} wkim_import_options;
WKIM_API int wkim_import_v2(wkim_node *n, const wkim_import_options *opt, wkim_import_counts *out);
#ifdef __cplusplus
}
#endif
#endif
