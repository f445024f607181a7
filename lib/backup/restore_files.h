/* The attachments of a backup that is checked or restored.  Everything here blocks. */
#ifndef WK_BACKUP_RESTORE_FILES_H
#define WK_BACKUP_RESTORE_FILES_H
#include <jansson.h>
#include <limits.h>
#include "backup/files.h"

/* While this is all zeros, the calls do nothing. */
struct wk_restore_files {
    const wkim_restore_options *o;
    const _Atomic bool *stop; /* It ends a check early, and may be NULL. */
    char from[PATH_MAX];      /* This is empty if the backup has no attachments. */
    char *to;                 /* This is NULL if they are not restored. */
    bool compares;
    bool had_folder, had_bucket; /* The backup's cluster has kept attachments there. */
    json_t *named;               /* A check has named these files as missing. */
    uint64_t place;    /* The backup's cluster knew its folder by this id, unless it is 0. */
    uint64_t withheld; /* The folder lacks so many, and may be another cluster's. */
    wkim_backup_files result;
};
/* Decides where they come from and where they go.  is_folder describes o->dir. */
int wk_restore_files_begin(struct wk_restore_files *f, const wkim_restore_options *o,
                           bool is_folder, wkim_error *err);
/* Takes all rows once, and reports the files that messages carry and the backup lacks. */
int wk_restore_files_compare(struct wk_restore_files *f, uint8_t column, wkim_slice rows,
                             wkim_error *err);
/* The backup began at saved_ms. */
int wk_restore_files_copy(struct wk_restore_files *f, uint64_t saved_ms, wkim_error *err);
/* Only counts the files that `to` has, and those that are withheld.  It needs `from` and `to`. */
int wk_restore_files_count(struct wk_restore_files *f, wkim_error *err);
/* Gives the result to the caller, and frees what f holds.  Returns rc, or a new error. */
int wk_restore_files_end(struct wk_restore_files *f, int rc, wkim_error *err);
/* Whether the folder belongs to whichever cluster has the data directory of this configuration. */
bool wk_files_is_beside_data(const wkim_config *cfg, const char *folder);
#endif
