/* Proves that a snapshot has the attachments of a folder that changes while it is read.  A file
 * that was there both before and after must be in the snapshot, and any other may be.
 * Everything here blocks. */
#ifndef WK_BACKUP_JOB_TALLY_H
#define WK_BACKUP_JOB_TALLY_H
#include <wkim/error.h>

#include "base/buf.h"

/* Set `folder` and `err`, and leave the rest zero.  Then make the calls in their order. */
struct wk_tally {
    const char *folder;
    wkim_error *err;
    struct wk_buf before, saved; /* These hold an 8-byte hash of each name. */
    uint64_t files, bytes;       /* These count the snapshot's attachments. */
};
int wk_tally_begin(struct wk_tally *t);
/* Takes the path of any regular file in the snapshot. */
void wk_tally_add_saved(struct wk_tally *t, const char *path, uint64_t bytes);
/* WKIM_EIO: the snapshot lacks a file, or the folder is no longer mounted. */
int wk_tally_compare(struct wk_tally *t);
void wk_tally_fini(struct wk_tally *t);
#endif
