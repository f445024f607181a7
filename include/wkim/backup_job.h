/* The scheduled backup that wkim-backup runs (docs/operations/backup.md#schedule-backups).  It
 * pulls a backup stream from a node, verifies and stores it, and decides which older backups must
 * stay.  The caller supplies the way to the node.  The calls block, and may run on any thread. */
#ifndef WKIM_BACKUP_JOB_H
#define WKIM_BACKUP_JOB_H

#include <wkim/backup.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Set dir or restic.  With neither, the stream goes to fd.  The callbacks return WKIM_OK or an
 * error.  The program must ignore SIGPIPE. */
typedef struct wkim_backup_job {
    size_t size;
    const char *dir;           /* each backup becomes its subfolder auto-<UTC time> */
    const char *const *restic; /* the options of `restic backup`, which end with NULL */
    int64_t fd;
    const char *files_to, *previous; /* with fd, as in wkim_backup_copy_options; may be NULL */
    uint32_t keep;    /* with dir: so many of the newest backups stay, and at least one */
    int32_t no_files; /* not 0: the attachments are left out */
    uint64_t reserve; /* as for wkim_backup_check_space */
    /* Opens the stream, and keeps its lease until `close`.  *files_dir gets the node's folder of
     * attachments, which must stay valid until the job ends.  It gets an empty text for a bucket.
     * With NULL, the node has neither, so older backups have the last copies of its files. */
    int (*open)(void *user, const wkim_backup_options *options, const char **files_dir);
    /* Sets *bytes to the stream's next bytes, which must stay valid until the next callback. */
    int (*read)(void *user, uint64_t offset, wkim_slice *bytes);
    wkim_backup_fetch_fn fetch;
    /* Confirms the stream if `error` is NULL, and cancels it otherwise.  `predecessor` names the
     * last backup of an earlier cluster, is empty if there is none, and NULL if that is unknown. */
    int (*close)(void *user, const char *error, const char *predecessor);
    void (*say)(void *user, int is_warning, const char *line); /* may be NULL */
    void *user;
} wkim_backup_job;

/* Makes one backup.  Every failure is reported through `close`, also that of a volume which cannot
 * be used at all, except these: an error of `open`, and WKIM_EBUSY while another job runs. */
WKIM_API int wkim_backup_job_run(const wkim_backup_job *job);
/* Sets *name to the path of the newest backup, or to the id of its restic snapshot.  Free it with
 * wkim_text_free.  It needs no callbacks.  WKIM_ENOTFOUND: there is no backup; WKIM_ECONFLICT: it
 * is of a cluster that began empty, and the error's text also names the last of its predecessor. */
WKIM_API int wkim_backup_job_newest(const wkim_backup_job *job, char **name);

#ifdef __cplusplus
}
#endif
#endif
