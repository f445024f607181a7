/* Puts a slot's chats back into their members' lists after the cluster has lost rows (heal.c).
 * @shard of the slot, unless noted. */
#ifndef WK_IM_CHANNEL_HEAL_H
#define WK_IM_CHANNEL_HEAL_H
#include "im/internal.h"

/* On the leader: starts a pass if one is due, in place of one that is under way. */
void im_heal_start(struct im_slot *is);
void im_heal_stop(struct im_slot *is);
/* While is->heal is set: this channel has a new message, so it need not wait for its turn. */
void im_heal_hurry(struct im_slot *is, struct im_channel *ch);
enum wk_call_result im_heal_handle(struct im_slot *is, struct wk_call *c);
/* Follows IM_EFFECTS, by which other slots ask for a pass. */
bool im_heal_effects_applied(struct im_slot *is, const struct im_command *cmd);

/* Any thread.  1 if a pass is due or under way, 0 if not, or an error. */
int im_heal_is_due(const struct im *im, struct wk_store *store, uint32_t slot);
/* Any thread.  The latest time of a repair in the cluster that this slot knows of, or 0. */
int im_heal_last_repair(struct wk_store *store, uint32_t slot, uint64_t *time_ms);
/* Any thread.  Reads what im_heal_start does. */
void im_heal_prefetch(struct wk_store *store, uint32_t slot);
/* For a repair, while the slot does not serve: records that it has lost rows for good. */
int im_heal_note_loss(struct wk_store *store, struct wk_txn *txn, uint32_t slot, uint64_t now_ms);
#endif
