/* The list of the attachments that a backup has saved.  It lies among them, in meta/saved, and has
 * an id on each line.  With it, a check also misses the files that no message carries.
 * `root` is the backup's folder of attachments.  Everything here blocks; any thread. */
#ifndef WK_BACKUP_SAVED_LIST_H
#define WK_BACKUP_SAVED_LIST_H
#include <stdio.h>
#include <wkim/error.h>

/* Opens a new list, for the caller to write and close. */
int wk_saved_list_begin(const char *root, FILE **out, wkim_error *err);
/* Gives the list its name.  It and its files must be on disk. */
int wk_saved_list_publish(const char *root, wkim_error *err);
/* Calls `each` for the listed files that the folder lacks.  A folder without a list lacks none.
 * WKIM_ECORRUPT: the copy into the folder has not ended, or the list is damaged. */
int wk_saved_list_check(const char *root, void (*each)(void *user, const char *id), void *user,
                        wkim_error *err);
#endif
