#ifndef WKIM_BACKUP_H
#define WKIM_BACKUP_H
#include <wkim/node.h>
#ifdef __cplusplus
extern "C" {
#endif
typedef struct wkim_backup {
    size_t size;
    uint64_t unix_ms;
    uint64_t bytes;
    uint32_t slots;
    uint32_t slot_count;
} wkim_backup;
WKIM_API const wkim_backup *wkim_reply_backup(const wkim_reply *r);
WKIM_API int wkim_node_backup(wkim_node *n, const char *dir, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_backup_check(const char *dir, wkim_backup *out);
WKIM_API int wkim_backup_restore(const char *dir, const char *data_dir, wkim_backup *out);
#ifdef __cplusplus
}
#endif
#endif
