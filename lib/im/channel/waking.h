/* The attributes of a channel's members, and which members a message reaches live.
 *
 * Every message is stored for all members.  A member who follows the chat gets each one live.  Any
 * other gets only those whose routing wakes them.  The attributes are stored in the members' rows,
 * and are in memory whenever the list of subscribers is.  @shard of the slot */
#ifndef WK_IM_CHANNEL_WAKING_H
#define WK_IM_CHANNEL_WAKING_H
#include "im/internal.h"
#include "proto/routing.h"

/* Bits of enum wk_member_attribute.  The list of subscribers must have been loaded. */
uint8_t im_attributes_of(const struct im_channel *ch, wkim_slice uid);
/* Changes them in memory only.  A member who leaves gets 0.  WKIM_OK or WKIM_ENOMEM. */
int im_attributes_note(struct im_slot *is, struct im_channel *ch, wkim_slice uid,
                       uint8_t attributes);
/* Replaces those of `to`.  WKIM_OK or WKIM_ENOMEM. */
int im_attributes_copy(struct im_channel *to, const struct im_channel *from);
void im_attributes_forget(struct im_channel *ch);

struct im_waking {
    wkim_slice sender;
    struct wk_routing routing;
    bool in_thread;
    bool is_event; /* Events have lists of their own, which are cached apart. */
};
/* Replaces the counted list *members, which may be NULL, by those of them whom the message reaches.
 * The cost does not grow with the members whom it leaves out.  The list of subscribers must have
 * been loaded. */
int im_waking_select(struct im_slot *is, struct im_channel *ch, const struct im_waking *w,
                     struct im_members **members);
/* Appends (str uid)* of the members who get the message only because it wakes them. */
void im_waking_list_woken(const struct im_channel *ch, const struct im_waking *w,
                          const struct im_members *members, struct wk_buf *uids);
#endif
