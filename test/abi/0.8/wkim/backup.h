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
WKIM_API int wkim_backup_stream_open(wkim_node *n, uint32_t lease_ms, uint64_t *id);
WKIM_API int wkim_backup_stream_open_dedup(wkim_node *n, uint32_t lease_ms, uint64_t *id);
WKIM_API int wkim_backup_stream_read(wkim_node *n, uint64_t id, uint64_t offset, wkim_queue *q,
                                     uint64_t tag);
WKIM_API wkim_slice wkim_reply_backup_bytes(const wkim_reply *r);
WKIM_API int wkim_backup_stream_renew(wkim_node *n, uint64_t id);
WKIM_API int wkim_backup_stream_close(wkim_node *n, uint64_t id, int stored, wkim_queue *q,
                                      uint64_t tag);
WKIM_API int wkim_backup_check_space(int fd, uint64_t bytes, uint64_t reserve);
typedef struct wkim_backup_status {
    size_t size;
    uint64_t last_good_ms;
    uint64_t failures;
    uint64_t bytes;
    uint32_t slots;
    uint32_t slot_count;
    uint64_t running;
} wkim_backup_status;
WKIM_API int wkim_node_backup_status(const wkim_node *n, wkim_backup_status *out);
WKIM_API int wkim_backup_check(const char *dir, wkim_backup *out);
WKIM_API int wkim_backup_restore(const char *dir, const char *data_dir, wkim_backup *out);
typedef void (*wkim_backup_progress_fn)(void *user, const wkim_backup *so_far, int restoring);
WKIM_API int wkim_backup_load(const char *dir, int fd, const char *data_dir,
                              wkim_backup_progress_fn progress, void *user, wkim_backup *out);
typedef struct wkim_restore_options {
    size_t size;
    const char *dir;
    int64_t fd;
    const char *data_dir;
    wkim_node *node;
    uint64_t skip_seq;
    wkim_backup_progress_fn progress;
    void *user;
} wkim_restore_options;
WKIM_API int wkim_restore(const wkim_restore_options *options, wkim_backup *out);
#ifdef __cplusplus
}
#endif
#endif
