/* A slot's side of an online restore (backup/README).  On the slot's shard. */
#ifndef WK_IM_IMPORT_RESTORE_H
#define WK_IM_IMPORT_RESTORE_H
#include "im/internal.h"

/* restore.c */
enum wk_call_result im_restore_get_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_restore_keys_handle(struct im_slot *is, struct wk_call *c);
int im_restore_set_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
int im_restore_part_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
void im_restore_close_clients(struct im_slot *is);

/* restore_news.c: the leader of slot 0 tells every node its state.  Other slots do nothing. */
void im_restore_news_start(struct im_slot *is);
void im_restore_news_stop(struct im_slot *is);
uint32_t im_restore_news_untold(const struct im_slot *is);
enum wk_call_result im_restore_news_handle(struct im *im, struct wk_call *c);
#endif
