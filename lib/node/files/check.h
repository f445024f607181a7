/* Finds the attachments that files.dir has lost.  Any thread may call these functions.  On a node
 * without a folder, they do nothing, except that a pass over all files covers a bucket too. */
#ifndef WK_NODE_FILES_CHECK_H
#define WK_NODE_FILES_CHECK_H
#include "backup/label.h"
#include "node/node.h"

int wk_file_check_start(wkim_node *n, wkim_error *err);
void wk_file_check_free(wkim_node *n); /* Call it after the jobs have ended. */
/* The records are about to change without the node's service, so its next start makes a pass. */
void wk_file_check_forget(const wkim_node *n);

/* A pass does what it is asked, and what is listed before that. */
enum wk_file_pass {
    WK_FILE_PASS_NONE,
    WK_FILE_PASS_RECORDS, /* It looks for each file that messages carry. */
    WK_FILE_PASS_SHARE,   /* It reads a share of all files. */
    WK_FILE_PASS_ALL
};
void wk_file_check_ask(wkim_node *n, enum wk_file_pass pass);

/* These two are for a backup, which walks the folder anyway.  They block.  The first begins the
 * node's next share.  The second reads the file if the share takes it or is NULL, gives it a digest
 * if it has none, and returns how many bytes it has read. */
struct wk_share wk_file_check_next_share(wkim_node *n);
uint64_t wk_file_check_one(wkim_node *n, const char *id, struct wk_share *share);

/* A file whose upload never finishes is not lost.  So the node tells when it has signed an upload
 * URL, and when it has stored the bytes.  Only the second call touches the disk. */
void wk_file_check_await(wkim_node *n, wkim_slice id, uint32_t slot, uint64_t bytes);
void wk_file_check_arrived(wkim_node *n, const char *id);

struct wk_file_losses {
    uint64_t files;
    char example[IM_FILE_ID_BYTES + 1];
    bool is_verifying; /* A pass that reads all files has yet to end. */
};
struct wk_file_losses wk_file_check_losses(const wkim_node *n);
/* Whether the folder's list has all losses that this node knows, so that a restore can go by it.
 * WKIM_EAGAIN: the node is still making it.  Every refusal has its cause in wkim_last_error. */
int wk_file_check_vouch(const wkim_node *n);
#endif
