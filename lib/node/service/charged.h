/* What the HTTP API needs of the calls that are charged to a user's budget. */
#ifndef WK_NODE_SERVICE_CHARGED_H
#define WK_NODE_SERVICE_CHARGED_H
#include <stdbool.h>
#include <wkim/file.h>

/* A rate of all users, multiplied as limits.userBudgets says for this one.  Any thread. */
uint64_t wk_node_limit_of(const wkim_node *n, wkim_slice uid, uint64_t limit);
/* Whether the call exceeded a budget.  *retry_s: when it will fit; 0: it never does. */
bool wk_reply_over_budget(const wkim_reply *r, uint64_t *retry_s);
/* wkim_file_upload_with for a back-end, which files.bytesPerDay does not limit. */
int wk_file_upload_uncharged(wkim_node *n, const wkim_upload *upload, wkim_queue *q, uint64_t tag);
#endif
