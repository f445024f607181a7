/* Where a job stores its backups: a folder, a restic repository, or a descriptor.  An archive
 * only stores, lists and marks them.  job.c has the order of the steps, and keep.c decides what
 * stays. */
#ifndef WK_BACKUP_JOB_ARCHIVE_H
#define WK_BACKUP_JOB_ARCHIVE_H
#include <jansson.h>
#include <limits.h>
#include <wkim/backup_job.h>

#include "backup/backup.h"

#define WK_SAVED_NAME_BYTES 48

/* A pin is a reason to keep a backup whatever its age.  It is stored with the backup. */
enum wk_pin {
    WK_PIN_LAST_COPY = 1,  /* It has attachments that messages carry, and newer backups lack. */
    WK_PIN_PREDECESSOR = 2 /* It is the last one of a cluster whose successor began empty. */
};

/* A backup that was there before this run.  The archive finds its two parts by these names, of
 * which either may be empty. */
struct wk_saved {
    char messages[WK_SAVED_NAME_BYTES], files[WK_SAVED_NAME_BYTES];
    unsigned pins;
};

struct wk_archive {
    const struct wk_archive_calls *calls;
    const wkim_backup_job *job;
    wkim_error *err;
    const char *place;      /* This names the archive in errors. */
    struct wk_saved *older; /* The oldest is the first. */
    size_t count;
    char scratch[PATH_MAX]; /* After `lock`, this folder belongs to this run alone. */
    char files[PATH_MAX];   /* After `save_files`, this folder has the new backup's attachments. */
};

/* A run calls the first six in this order, and `free` at any time.  An archive without `lock` has
 * no older backups, and needs only the calls that store and `free`. */
struct wk_archive_calls {
    int (*lock)(struct wk_archive *a); /* WKIM_EBUSY: another job runs. */
    int (*list)(struct wk_archive *a); /* Fills `older`. */
    int (*begin_messages)(struct wk_archive *a, bool files_follow, int *fd);
    int (*end_messages)(struct wk_archive *a);
    int (*save_files)(struct wk_archive *a, const char *files_dir, wkim_backup_files *out);
    /* Makes the new backup visible, with only the messages unless it `is_whole`.  May be NULL. */
    int (*publish)(struct wk_archive *a, bool is_whole);
    /* The name by which an operator restores it. */
    void (*name)(struct wk_archive *a, const struct wk_saved *s, char out[PATH_MAX]);
    /* WKIM_EIO: it cannot be read now.  Another error: it is no usable backup. */
    int (*read_head)(struct wk_archive *a, const struct wk_saved *s, struct wk_backup_head *out);
    /* `wanted` maps ids of attachments to their sizes.  Removes those that the backup has. */
    int (*strike_files)(struct wk_archive *a, const struct wk_saved *s, json_t *wanted);
    int (*pin)(struct wk_archive *a, const struct wk_saved *s, unsigned pins);
    int (*prune)(struct wk_archive *a, const struct wk_saved *s); /* NULL: the operator prunes. */
    void (*free)(struct wk_archive *a);
};

/* Each returns NULL without memory. */
struct wk_archive *wk_archive_in_folder(const wkim_backup_job *job, wkim_error *err);
struct wk_archive *wk_archive_in_output(const wkim_backup_job *job, wkim_error *err);
struct wk_archive *wk_archive_in_restic(const wkim_backup_job *job, wkim_error *err);

/* archive.c has what both kinds share. */
struct wk_saved *wk_archive_add(struct wk_archive *a); /* A blank one; NULL after an error. */
/* Takes the lock on fd, and empties `scratch`. */
int wk_archive_lock(struct wk_archive *a, int fd, const char *place);
/* Fetches the attachments from the node into `to`, or without it into a subfolder of `scratch`. */
int wk_archive_fetch_files(struct wk_archive *a, const char *to, const char *previous,
                           wkim_backup_files *out);
void wk_archive_say(const struct wk_archive *a, bool is_warning, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Whether a folder of attachments has this one intact.  Returns 1, 0 or an error.  a->files may be
 * the node's own folder.  Of that, it reads only the files that there is a reason to doubt. */
int wk_archive_has_file(struct wk_archive *a, const char *folder, const char *id, uint64_t bytes);

/* keep.c.  `restored` is the id of the backup from which the cluster was restored, or 0. */
int wk_keep_predecessors(struct wk_archive *a, const struct wk_backup_head *head,
                         uint64_t restored);
const struct wk_saved *wk_keep_newest_predecessor(const struct wk_archive *a); /* or NULL */
int wk_keep_last_copies(struct wk_archive *a, json_t *lost); /* `lost` is like `wanted` above. */
int wk_keep_prune(struct wk_archive *a);
#endif
