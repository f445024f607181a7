/* A message that is delivered late, as the store has it now.  @shard of the channel's leader */
#ifndef WK_IM_DELIVER_CURRENT_H
#define WK_IM_DELIVER_CURRENT_H
#include "im/deliver/internal.h"

/* send and *out are by im_send_encode.  *out is counted, and is `send` if nothing has changed.
 * WKIM_ENOTFOUND: the message was removed. */
int im_current_send(struct im_slot *is, struct wk_blob *send, struct wk_blob **out);
/* The same for a parcel and its receivers.  WKIM_ENOTFOUND also if the message was recalled. */
int im_current_parcel(struct im_slot *is, struct im_parcel *p, struct im_parcel **out);
#endif
