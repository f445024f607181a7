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
    uint64_t messages;
} wkim_backup;
WKIM_API const wkim_backup *wkim_reply_backup(const wkim_reply *r);
WKIM_API int wkim_node_backup(wkim_node *n, const char *dir, wkim_queue *q, uint64_t tag);
enum wkim_left_out {
    WKIM_LEFT_OUT_NOTHING = 0,
    WKIM_LEFT_OUT_FOLDER = 1,
    WKIM_LEFT_OUT_BUCKET = 2
};
typedef struct wkim_backup_files {
    size_t size;
    uint64_t files, bytes;
    uint64_t copied;
    uint64_t missing;
    uint32_t left_out;
    uint32_t reserved;
    uint64_t damaged;
} wkim_backup_files;
WKIM_API const wkim_backup_files *wkim_reply_backup_files(const wkim_reply *r);
typedef struct wkim_backup_options {
    size_t size;
    const char *dir;
    const char *previous;
    int32_t files;
    int32_t dedup;
    uint32_t lease_ms;
    uint32_t no_files;
} wkim_backup_options;
WKIM_API int wkim_node_backup_with(wkim_node *n, const wkim_backup_options *options, wkim_queue *q,
                                   uint64_t tag);
WKIM_API int wkim_backup_stream_open(wkim_node *n, uint32_t lease_ms, uint64_t *id);
WKIM_API int wkim_backup_stream_open_dedup(wkim_node *n, uint32_t lease_ms, uint64_t *id);
WKIM_API int wkim_backup_stream_open_with(wkim_node *n, const wkim_backup_options *options,
                                          uint64_t *id);
WKIM_API int wkim_backup_stream_files(wkim_node *n, uint64_t id, const char *name, uint64_t offset,
                                      wkim_queue *q, uint64_t tag);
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
typedef int (*wkim_backup_fetch_fn)(void *user, const char *name, uint64_t offset,
                                    wkim_slice *bytes);
typedef struct wkim_backup_copy_options {
    size_t size;
    const char *from;
    wkim_backup_fetch_fn fetch;
    void *user;
    const char *to;
    const char *previous;
    uint64_t reserve;
    void (*damaged)(void *user, const char *file_id);
} wkim_backup_copy_options;
WKIM_API int wkim_backup_copy_files(const wkim_backup_copy_options *options,
                                    wkim_backup_files *out);
#define WKIM_SKIP_SEQ_NONE UINT64_MAX
typedef struct wkim_restore_options {
    size_t size;
    const char *dir;
    int64_t fd;
    const char *data_dir;
    wkim_node *node;
    uint64_t skip_seq;
    wkim_backup_progress_fn progress;
    void *user;
    const wkim_config *config;
    const char *files_from;
    wkim_backup_files *files;
    void (*missing)(void *user, const char *file_id);
    int32_t no_files;
    int32_t reserved;
    void (*damaged)(void *user, const char *file_id);
    int32_t quick;
    int32_t lost_files;
    int32_t rehearsal;
    int32_t reserved2;
    void (*note)(void *user, const char *text);
} wkim_restore_options;
WKIM_API int wkim_restore(const wkim_restore_options *options, wkim_backup *out);
WKIM_API int wkim_backup_check_with(const wkim_restore_options *options, wkim_backup *out);
#ifdef __cplusplus
}
#endif
#endif
