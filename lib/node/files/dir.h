/* The node's view of files.dir.  Any thread; only the calls that say so touch the disk. */
#ifndef WK_NODE_FILES_DIR_H
#define WK_NODE_FILES_DIR_H
#include "node/files/layout.h"
#include "node/node.h"

/* The first that applies.  Up to FAILING, they also concern downloads. */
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
    char cause[120];     /* for operators and users, so it has no path */
    unsigned other_node; /* of WK_FILES_DIFFER */
};

/* n->file_dir is NULL unless files.dir is set, and no bucket is.  Every node that is not simulated
 * calls these, because it has to tell the others that it has no folder. */
int wk_file_dir_new(wkim_node *n, wkim_error *err);
int wk_file_dir_start(wkim_node *n, wkim_error *err); /* waits briefly for a first look */
void wk_file_dir_stop(wkim_node *n); /* no more calls to the node; does not wait for the disk */
void wk_file_dir_free(wkim_node *n);

const char *wk_file_dir_path(const wkim_node *n); /* absolute; NULL: the node has no folder */
struct wk_file_writer *wk_file_dir_writer(struct wk_file_dir *d);
/* Where clients reach the client API, without a final slash, as far as the configuration says.
 * Empty: it does not say. */
const char *wk_file_dir_address(const struct wk_file_dir *d);
/* WKIM_OK, or WKIM_EBUSY with the cause in wkim_last_error. */
int wk_file_dir_key(struct wk_file_dir *d, char key[WK_FILE_KEY_CHARS + 1]);
struct wk_file_state wk_file_dir_state(struct wk_file_dir *d);

/* Whether a download, or an upload of this size, can begin, as of the last look.  WKIM_OK, or
 * WKIM_EBUSY or WKIM_ENOSPC with the cause in wkim_last_error. */
int wk_file_dir_admit_download(struct wk_file_dir *d);
int wk_file_dir_admit_upload(struct wk_file_dir *d, uint64_t bytes);
/* Blocks.  Counts bytes that are yet to be written as used, until they are released.  With 0, it
 * checks that the space which messages need is still free.  0 or an errno, such as ENOSPC. */
int wk_file_dir_reserve(struct wk_file_dir *d, uint64_t bytes);
void wk_file_dir_release(struct wk_file_dir *d, uint64_t bytes);
/* Notes the errno of a failed upload or download for the verdict, and refuses with it as
 * wk_file_dir_admit_upload does. */
int wk_file_dir_failed(struct wk_file_dir *d, int error, uint64_t upload_bytes);
#endif
