/* The job that ends files when their time has come, and deletes their bytes.  Any thread. */
#ifndef WK_NODE_FILES_DELETER_H
#define WK_NODE_FILES_DELETER_H
#include "node/jobs/runner.h"

int wk_file_deleter_add(wkim_node *n); /* WKIM_OK or WKIM_ENOMEM */

/* The figures are those of the slots that this node leads, as of the last poll. */
struct wk_file_figures {
    uint64_t files, bytes;
    uint64_t deleting; /* These files are due, and their bytes are still there. */
};
struct wk_file_figures wk_file_deleter_figures(const wkim_node *n);

/* For the step of an erasure: deletes all files of a wkim_file_prefix in the folder, or with
 * files.deleteAfter in the bucket, except those that reports hold.  A copy succeeds without that.
 * A failure is described in `step`, and sets *stops_all unless the files of other users may still
 * be deleted. */
int wk_file_deleter_erase(struct wk_job_step *step, const char *prefix, bool *stops_all);
#endif
