/* The worker that ends files when their time has come, and deletes their bytes.  Any thread. */
#ifndef WK_NODE_FILES_DELETER_H
#define WK_NODE_FILES_DELETER_H
#include "node/task.h"

struct wk_file_deleter;
/* Returns NULL without memory. */
struct wk_file_deleter *wk_file_deleter_new(wkim_node *n);
/* Starts the thread if something is due.  Call it about once a second, from one thread. */
void wk_file_deleter_poll(struct wk_file_deleter *d);
/* After this the worker begins nothing more.  It does not wait for the disk.  NULL is allowed. */
void wk_file_deleter_stop(struct wk_file_deleter *d);
/* Waits for the thread.  Call it once nobody polls any more.  NULL is allowed. */
void wk_file_deleter_free(struct wk_file_deleter *d);

/* The figures are those of the slots that this node leads, as of the last poll. */
struct wk_file_figures {
    uint64_t files, bytes;
    uint64_t deleting; /* These files are due, and their bytes are still there. */
    char backlog[200]; /* This says why deleting does not keep up, or is empty. */
};
struct wk_file_figures wk_file_deleter_figures(const wkim_node *n);

/* For the thread of an erasure: deletes all files of a wkim_file_prefix in the folder, or with
 * files.deleteAfter in the bucket.  A copy succeeds without that, and WKIM_EAGAIN says that the
 * cluster may not delete yet.  The verdict reports a failure until an attempt has succeeded. */
int wk_file_deleter_erase(struct wk_task *t, const char *prefix);
#endif
