/* A sender who got no answer repeats the message.  If the first attempt was stored and the sender
 * has been blocked, muted or banned since, the rules refuse the repeat, and the sender would take a
 * delivered message for a failed one.
 *
 * Those rules are applied in several places: on the entry node, by moderation, and in the slots of
 * the receiver and of the channel.  So none of them looks for repeats.  Instead, the entry node
 * asks the channel's slot once, after a final refusal, and a send that passes pays nothing.  A
 * repeat is never delivered or stored again. */
#ifndef WK_IM_REPEAT_H
#define WK_IM_REPEAT_H
#include "im/im.h"

/* Whether deduplication applies to this message. */
bool im_repeat_is_possible(const struct im *im, const struct wk_record *r);

/* Whether a SEND that has ended must be looked up before its result is told. */
bool im_repeat_is_in_doubt(const struct im *im, const struct wk_call *send);
/* Looks it up.  `send` gets the first result if the message is stored, keeps its refusal if it is
 * not, and gets an error if the slot does not tell.  then() runs where done() of `send` would. */
void im_repeat_resolve(struct im *im, struct wk_call *send, void (*then)(struct wk_call *send));
#endif
