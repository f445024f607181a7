#ifndef WKIM_BACKUP_JOB_H
#define WKIM_BACKUP_JOB_H
#include <wkim/backup.h>
#ifdef __cplusplus
extern "C" {
#endif
typedef struct wkim_backup_job {
    size_t size;
    const char *dir;
    const char *const *restic;
    int64_t fd;
    const char *files_to, *previous;
    uint32_t keep;
    int32_t no_files;
    uint64_t reserve;
    int (*open)(void *user, const wkim_backup_options *options, const char **files_dir);
    int (*read)(void *user, uint64_t offset, wkim_slice *bytes);
    wkim_backup_fetch_fn fetch;
    int (*close)(void *user, const char *error, const char *predecessor);
    void (*say)(void *user, int is_warning, const char *line);
    void *user;
} wkim_backup_job;
WKIM_API int wkim_backup_job_run(const wkim_backup_job *job);
WKIM_API int wkim_backup_job_newest(const wkim_backup_job *job, char **name);
#ifdef __cplusplus
}
#endif
#endif
