/* The node's view of files.dir.  Any thread may call these functions, and only those that say so
 * touch the disk. */
#ifndef WK_NODE_FILES_DIR_H
#define WK_NODE_FILES_DIR_H
#include "node/files/layout.h"
#include "node/task.h"

/* This file in the data directory has the value of files.dir that the node has used. */
#define WK_FILE_DIR_USED "FILES"

/* The state is the first of these that applies.  Those up to FAILING also concern downloads. */
enum wk_file_trouble {
    WK_FILES_WELL,
    WK_FILES_HUNG,
    WK_FILES_MISSING,
    WK_FILES_FAILING,
    WK_FILES_DIFFER,
    WK_FILES_FULL
};

struct wk_file_state {
    enum wk_file_trouble trouble;
    char cause[120];     /* Users see this text too, so it has no path. */
    unsigned other_node; /* With WK_FILES_DIFFER, this node has another folder. */
};

/* n->file_dir is NULL unless files.dir is set, and no bucket is.  Every node that is not simulated
 * calls these, because it has to tell the others that it has no folder. */
int wk_file_dir_new(wkim_node *n, wkim_error *err);
/* Waits briefly for the first check of the folder. */
void wk_file_dir_start(wkim_node *n);
void wk_file_dir_free(wkim_node *n); /* Call it after the jobs have ended.  It touches the disk. */
/* For the step of another job.  Unless the folder has been usable, this has it checked at once, and
 * waits briefly for that. */
void wk_file_dir_check_now(struct wk_file_dir *d, struct wk_task *t);

/* Returns the absolute path, or NULL if the node has no folder. */
const char *wk_file_dir_path(const wkim_node *n);
struct wk_file_writer *wk_file_dir_writer(struct wk_file_dir *d);
/* Returns where clients reach the client API, without a final slash.  It is empty if the
 * configuration does not say. */
const char *wk_file_dir_address(const struct wk_file_dir *d);
/* Returns WKIM_OK, or WKIM_EBUSY with the cause in wkim_last_error. */
int wk_file_dir_key(struct wk_file_dir *d, char key[WK_FILE_KEY_CHARS + 1]);
struct wk_file_state wk_file_dir_state(struct wk_file_dir *d);
/* Whether the node has compared its folder with those of its peers since it became ready. */
bool wk_file_dir_is_compared(struct wk_file_dir *d);
/* The free space of the folder's volume, as of the last check. */
uint64_t wk_file_dir_free_bytes(struct wk_file_dir *d);

/* These say whether a download, or an upload of this size, can begin, as of the last check.  They
 * return WKIM_OK, or WKIM_EBUSY or WKIM_ENOSPC with the cause in wkim_last_error. */
int wk_file_dir_admit_download(struct wk_file_dir *d);
int wk_file_dir_admit_upload(struct wk_file_dir *d, uint64_t bytes);
/* Counts bytes that are yet to be written as used, until they are released.  With 0, it checks that
 * the space which messages need is still free.  It blocks, and returns 0 or an errno. */
int wk_file_dir_reserve(struct wk_file_dir *d, uint64_t bytes);
void wk_file_dir_release(struct wk_file_dir *d, uint64_t bytes);
/* Notes the errno of a failed upload or download for the verdict, and refuses with it as
 * wk_file_dir_admit_upload does. */
int wk_file_dir_failed(struct wk_file_dir *d, int error, uint64_t upload_bytes);
#endif
