/* Folders whose names outlast a power cut.  The calls block; false leaves the cause in errno. */
#ifndef WK_BASE_FOLDER_H
#define WK_BASE_FOLDER_H
#include <dirent.h>
#include <stdbool.h>
#include "base/buf.h"

bool wk_folder_make(const char *path); /* with its parents; those that exist stay as they are */
bool wk_folder_sync(const char *path); /* after a file in it was created, renamed or removed */
bool wk_folder_remove(const char *path); /* with its content; links are not followed */
/* A small file: after a crash it has the old bytes or the new.  <name>.new is used meanwhile. */
bool wk_folder_put(const char *path, const char *name, wkim_slice bytes);
bool wk_folder_get(const char *path, const char *name, struct wk_buf *out); /* appends */

/* An error of the disk must not pass for a file that is not there, or for the end of a folder. */
int wk_folder_has(const char *path); /* 1, 0; -1: that cannot be told, errno says why */
const struct dirent *wk_folder_next(DIR *dir, int *error); /* NULL at the end; *error: errno or 0 */

/* A copy that names the same file after the program has changed its working directory.
 * Owned: wk_free.  NULL: no memory. */
char *wk_folder_absolute(const char *path);
#endif
