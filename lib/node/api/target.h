/* A public call about one channel: wk_api_target, encode the request, then wk_api_target_send. */
#ifndef WK_NODE_API_TARGET_H
#define WK_NODE_API_TARGET_H
#include "node/reply.h"

struct wk_api_target {
    struct wkim_node *node;
    struct wk_channel_key key; /* as stored; borrows from id */
    struct wk_buf id, request;
    uint32_t slot;
    bool enforced;
};

/* Checks the node and resolves login_uid's name for the channel.  A failure leaves nothing to free.
 */
int wk_api_target(struct wk_api_target *t, struct wkim_node *n, uint8_t type, wkim_slice channel_id,
                  wkim_slice login_uid);
/* access.c: puts the access rule in front of `op`.  Call it before encoding the request.  A failure
 * frees the target. */
int wk_api_target_enforce(struct wk_api_target *t, wkim_slice login_uid, int action, uint16_t op);
/* Whether a call with this `enforce` and this user follows the access rule (wkim/access.h). */
static inline bool wk_api_enforces(uint64_t enforce, wkim_slice uid)
{
    return enforce ? enforce != WKIM_ENFORCE_OFF : uid.n != 0;
}
/* access.c: wk_api_target_send, for an operation that knows no reader and shows no message.  It
 * runs in `slot`, if `reader` is empty or may read the channel. */
int wk_api_target_send_for(struct wk_api_target *t, wkim_slice reader, uint16_t op, uint32_t slot,
                           uint8_t layout,
                           void (*fill)(struct wk_api_call *a, struct wkim_reply *r), wkim_queue *q,
                           uint64_t tag);
/* wk_api_send of t->request; frees the buffers. */
int wk_api_target_send(struct wk_api_target *t, uint16_t op, uint8_t layout,
                       void (*fill)(struct wk_api_call *a, struct wkim_reply *r), wkim_queue *q,
                       uint64_t tag);

/* charged.c: the reply to a call that has the cause and number[0] of a refused charge. */
void wk_api_fill_over_budget(struct wk_api_call *a, struct wkim_reply *r);
/* The reply to an edit, event or reaction that came too soon or is too long.  False: it did not. */
bool wk_api_fill_gate_refusal(struct wk_api_call *a, struct wkim_reply *r);
/* file.c: appends the bucket's URL for an upload, or without bytes for a download. */
void wk_file_sign_for_import(struct wk_buf *out, wkim_node *n, wkim_slice id, uint64_t bytes,
                             wkim_slice content_type);
bool wk_file_is_content_type(wkim_slice type);
/* conversation_state.c: a mute_until in seconds, whichever unit it was given in. */
int64_t wk_api_seconds(int64_t time);
int wk_api_check_mute(int64_t until);
#endif
