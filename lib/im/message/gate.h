/* The rules of a room that depend on the content and on the time: its size, the room's budget of
 * copies, and the slow mode.  @shard of the slot, on its leader */
#ifndef WK_IM_MESSAGE_GATE_H
#define WK_IM_MESSAGE_GATE_H
#include "im/internal.h"
#include "im/refusal.h"

/* Something that is about to reach the viewers. */
struct im_content {
    wkim_slice uid;
    size_t size;       /* of the whole message afterwards, as the size limit counts it */
    size_t copy_bytes; /* that each viewer is sent now */
    bool backend;      /* the back-end publishes it in the name of uid */
    bool says_nothing; /* it has no new text, so the slow mode ignores it */
};

/* Charges the content if it passes, so call it after all other checks, and not for a repeat.
 * Everything passes in a channel that is no open room. */
enum im_refusal im_gate_pass(struct im_slot *is, const struct im_channel *ch,
                             const struct im_content *content);
/* The same for a call that is no SEND: WKIM_OK, an error, or WKIM_EDENIED.  Then c has the cause,
 * and in number[0] the seconds until a repeat can pass, or 0 if it never does. */
int im_gate_admit(struct im_slot *is, struct wk_call *c, const struct wk_channel_key *key,
                  const struct im_content *content);
/* The time until the user may publish again; 0 for those whom the slow mode does not concern. */
uint64_t im_slow_mode_left_us(struct im_slot *is, const struct im_channel *ch, wkim_slice uid);
#endif
