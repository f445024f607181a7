/* The job that finds the attachments that a bucket has lost.  check.c passes its calls on to these.
 * Any thread may call them. */
#ifndef WK_NODE_FILES_BUCKET_CHECK_H
#define WK_NODE_FILES_BUCKET_CHECK_H
#include "node/files/check.h"

int wk_bucket_check_add(wkim_node *n, wkim_error *err); /* The runner frees it. */
void wk_bucket_check_ask(struct wk_bucket_check *c);
struct wk_file_losses wk_bucket_check_losses(struct wk_bucket_check *c);
#endif
