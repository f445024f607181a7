/* Folders whose names outlast a power cut.  The calls block; false leaves the cause in errno. */
#ifndef WK_BASE_FOLDER_H
#define WK_BASE_FOLDER_H
#include <stdbool.h>
#include "base/buf.h"

bool wk_folder_make(const char *path); /* with its parents; those that exist stay as they are */
bool wk_folder_sync(const char *path); /* after a file in it was created, renamed or removed */
/* A small file: after a crash it has the old bytes or the new.  <name>.new is used meanwhile. */
bool wk_folder_put(const char *path, const char *name, wkim_slice bytes);
bool wk_folder_get(const char *path, const char *name, struct wk_buf *out); /* appends */

/* A copy that names the same file after the program has changed its working directory.
 * Owned: wk_free.  NULL: no memory. */
char *wk_folder_absolute(const char *path);
#endif
