/* Two lists of attachments in files.dir.  The nodes keep them (node/files/check.c), and a restore
 * of lost files reads one.  `root` is the folder.  The calls block, and any thread may make them.
 */
#ifndef WK_BACKUP_LOST_H
#define WK_BACKUP_LOST_H
#include <time.h>
#include <wkim/backup.h>
#include "im/file_requests.h"

enum wk_file_list {
    WK_FILES_LOST,   /* These are missing or damaged. */
    WK_FILES_AWAITED /* An upload URL was signed, and the bytes have never arrived. */
};

struct wk_listed_file {
    enum wk_file_list list;
    char id[IM_FILE_ID_BYTES + 1];
    /* These two are from its record.  bytes is 0 for a file that was only found damaged. */
    uint32_t slot;
    uint64_t bytes;
    time_t noted_s; /* This is by the clock of the folder, and 0 until the entry is stored. */
};
/* Returns 0 or an errno.  An entry that is there keeps what it knows of the record. */
int wk_listed_put(const char *root, const struct wk_listed_file *f);
/* Returns whether it has removed an entry. */
bool wk_listed_drop(const char *root, enum wk_file_list list, const char *id);
/* Whether this name in meta/ is an entry of the list.  If so, it sets `id`. */
bool wk_listed_parse(enum wk_file_list list, const char *name, char id[IM_FILE_ID_BYTES + 1]);
bool wk_listed_has(const char *root, enum wk_file_list list, const char *id);
/* Calls `each` until it returns false.  Returns 0 or an errno. */
int wk_listed_each(const char *root, enum wk_file_list list,
                   bool (*each)(void *user, const struct wk_listed_file *f), void *user);
/* Whether `folder`, which may be a backup's, has this file intact.  It reads the file. */
bool wk_listed_is_intact(const char *folder, const struct wk_listed_file *f);

/* This is wkim_restore with lost_files. */
int wk_restore_lost(const wkim_restore_options *o);
#endif
