/* The part of the access rule that needs no channel: clients.channelTypes, clients.systemContent
 * and the buttons of cards.  The node that a client talks to applies it, before moderation and
 * whichever release leads the channel. */
#ifndef WK_IM_CLIENT_H
#define WK_IM_CLIENT_H
#include "im/refusal.h"

/* About a SEND or an edit, whose channel_id is the sender's name for the channel.  @shard */
enum im_refusal im_client_may(struct im *im, uint32_t shard, const struct wk_record *r);
/* Whether the rules for typing signals hold for it; r as above.  Any thread */
bool im_client_is_typing(const struct im *im, const struct wk_record *r);
/* Has a data source name the system accounts before im_client_may needs them.  @shard */
void im_client_expect(struct im *im, uint32_t shard);
/* Whose personal lists a message must pass, with IM_SEND_PEER: the other person whom the id names,
 * who is a peer or the customer.  Empty: there is none.  Any thread */
wkim_slice im_addressee(const wkim_channel_id *id, wkim_slice from);
#endif
