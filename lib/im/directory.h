/* A slot as a whole: its channels, its users, how much of its log is applied. */
#ifndef WK_IM_DIRECTORY_H
#define WK_IM_DIRECTORY_H
#include "im/internal.h"

enum wk_call_result im_directory_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_applied_get_handle(struct im_slot *is, struct wk_call *c);
/* For rows that come from another cluster: its nodes have no clients here, and logins are not to
 * wait for them.  Any thread. */
void im_forget_nodes(struct wk_txn *txn, uint32_t slot);
#endif
