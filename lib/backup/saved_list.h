/* The list of the attachments that a backup has saved.  It lies among them, in meta/saved, and has
 * an id on each line.  With it, a check also misses the files that no message carries.
 * Beside it, meta/saved-bytes has their total size, so that a listing need not visit them.
 * `root` is the backup's folder of attachments.  Everything here blocks; any thread. */
#ifndef WK_BACKUP_SAVED_LIST_H
#define WK_BACKUP_SAVED_LIST_H
#include <stdint.h>
#include <stdio.h>
#include <wkim/error.h>

/* Opens a new list, for the caller to write and close. */
int wk_saved_list_begin(const char *root, FILE **out, wkim_error *err);
/* Gives the list its name.  It and its files must be on disk. */
int wk_saved_list_publish(const char *root, uint64_t bytes, wkim_error *err);
/* Returns the total size of the files, or -1 if the backup has not recorded it. */
int64_t wk_saved_list_bytes(const char *root);
/* Calls `each` for the listed files that the folder lacks.  A folder without a list lacks none.
 * WKIM_ECORRUPT: the copy into the folder has not ended, or the list is damaged. */
int wk_saved_list_check(const char *root, void (*each)(void *user, const char *id), void *user,
                        wkim_error *err);
#endif
