/* The check of the acting user's `ban` and `send_ban`, before a write that others would see.
 * What only protects the user or takes something back does without it: leaving, blocking, privacy,
 * reporting, and recalling their own message, which like a read heeds only `ban` (message/check.h).
 * A connection learns both flags at its login. */
#ifndef WK_IM_ACTOR_H
#define WK_IM_ACTOR_H
#include "im/im.h"
#include "im/refusal.h"

/* Initialises c and sends it to a slot.  done() runs on s, maybe before this returns.  @shard s */
void im_ask(struct im *im, struct wk_shard *s, struct wk_call *c, uint16_t op, uint32_t slot,
            struct wk_buf *in_take, void (*done)(struct wk_call *c));
/* The same for a read of the slot that holds a call.  It needs no confirmation of its own, because
 * the held call is confirmed or committed afterwards. */
struct im_slot;
void im_ask_within(struct im_slot *is, const struct wk_call *held, struct wk_call *c, uint16_t op,
                   struct wk_buf *in_take, void (*done)(struct wk_call *c));
/* A new call of the slot's leader to a node, with this `mark`.  False: no memory, and no done(). */
bool im_ask_node(struct im_slot *is, uint16_t node, uint16_t op, struct wk_buf *in_take, void *mark,
                 void (*done)(struct wk_call *c));
/* As im_ask, for the IM_CHANNEL_GET of the user. */
void im_actor_ask(struct im *im, struct wk_shard *s, struct wk_call *c, wkim_slice uid,
                  void (*done)(struct wk_call *c));
/* Frees that call's buffers.  WKIM_OK, WKIM_EDENIED or why it is not known; also sets c->cause. */
int im_actor_verdict(struct wk_call *c);
#endif
