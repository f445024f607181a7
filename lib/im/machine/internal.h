/* Inside im/machine only. */
#ifndef WK_IM_MACHINE_INTERNAL_H
#define WK_IM_MACHINE_INTERNAL_H
#include "im/internal.h"

/* changed.c: a channel was changed, and several parts have to know */
bool im_send_ban_applied(struct im_slot *is, const struct im_command *cmd);
bool im_channel_set_applied(struct im_slot *is, const struct im_command *cmd);
bool im_channel_delete_applied(struct im_slot *is, const struct im_command *cmd);
bool im_list_change_applied(struct im_slot *is, const struct im_command *cmd);
/* needs.c: for the machine's prefetch() and subject() */
void im_prefetch_call(struct im_slot *is, uint16_t op, wkim_slice in);
void im_prefetch_lead(struct im_slot *is);
uint64_t im_call_subject(uint16_t op, wkim_slice in);
/* WKIM_ECORRUPT if the command's channel is damaged.  Once in the log, such a command would hold up
 * all later ones of the slot.  It reads nothing until the store has met damage. */
int im_command_check_channel(struct im_slot *is, uint16_t op, wkim_slice in);
/* effects.c */
int im_effects_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
#endif
