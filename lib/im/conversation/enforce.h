/* A ban refuses the calls in which users use their own conversations or commands.  These come to
 * the user's slot, which has the flag.  Calls to a channel's slot ask for it (message/check.h). */
#ifndef WK_IM_CONVERSATION_ENFORCE_H
#define WK_IM_CONVERSATION_ENFORCE_H

struct im_slot;
struct wk_call;

/* For any call, before its handler: WKIM_OK, WKIM_EDENIED or an error.  WKIM_EAGAIN: the row is
 * not in memory, so im_conv_read_ban must decide. */
int im_conv_check_ban(struct im_slot *is, const struct wk_call *c);
/* The same on a reader, into c->code. */
void im_conv_read_ban(struct im_slot *is, struct wk_call *c);
#endif
