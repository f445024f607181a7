#ifndef WKIM_IMPORT_H
#define WKIM_IMPORT_H
#include <wkim/backup.h>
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
    uint64_t replaced;
} wkim_import_counts;
typedef struct wkim_import_missing {
    size_t size;
    wkim_slice channel_id;
    uint8_t channel_type, reserved[7];
    wkim_slice name;
    uint64_t messages;
    uint64_t deleted, kept;
    uint64_t members_removed, members_kept;
} wkim_import_missing;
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
    uint64_t skip_seq;
    int allow_emptying;
    int reserved2;
    void (*missing)(void *user, const wkim_import_missing *chat);
} wkim_import_options;
WKIM_API int wkim_import_v2(wkim_node *n, const wkim_import_options *opt, wkim_import_counts *out);
WKIM_API int wkim_import_bundle(wkim_node *n, const wkim_import_options *opt,
                                wkim_import_counts *out);
typedef struct wkim_import_changes {
    size_t size;
    uint64_t messages;
    uint64_t added, edited, deleted;
    uint64_t members_added, members_removed;
    uint64_t files;
    uint64_t refused_chats;
    uint64_t left_out;
} wkim_import_changes;
WKIM_API int wkim_import_continue(wkim_node *n, const wkim_import_options *opt, int dry_run,
                                  wkim_import_changes *out);
typedef struct wkim_export_options {
    size_t size;
    const char *data_dir;
    const char *dir;
    uint64_t since_ms;
    int since_import;
    int reserved;
    void (*left_out)(void *user, const char *why, const char *record);
    void (*progress)(void *user, const wkim_import_counts *so_far);
    void *user;
    const wkim_config *config;
    wkim_backup_files *files;
    int no_files;
    int reserved2;
} wkim_export_options;
WKIM_API int wkim_export_bundle(const wkim_export_options *opt, wkim_import_counts *out);
#ifdef __cplusplus
}
#endif
#endif
