/* The index of replies. */
#ifndef WK_IM_CHANNEL_THREAD_H
#define WK_IM_CHANNEL_THREAD_H
#include "im/internal.h"

int im_replies_on_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
#endif
