/* A send with `enforce` takes the steps of a client's SEND (node/conn/send.c).  It makes the same
 * requests too, so a leader of any release checks it. */
#ifndef WK_NODE_API_ENFORCED_SEND_H
#define WK_NODE_API_ENFORCED_SEND_H
#include "im/refusal.h"
#include "node/node.h"

struct wk_enforced {
    struct wk_call step; /* private */
    struct wk_api_call *api;
    struct wk_node_shard *ns; /* of the call's slot; everything runs there */
    /* Ends each of the functions below, maybe before it returns. */
    void (*then)(struct wk_enforced *e, enum im_refusal why);
};

/* The steps before moderation.  r is as for node/send/send_rules.h. */
void wk_enforced_check(struct wk_enforced *e, const struct wk_record *r);
/* The steps after it.  IM_PERMITTED: the call has the result from the slots, and awaits done(). */
void wk_enforced_send(struct wk_enforced *e);

/* In WuKongIM 3, a user's send_ban also stops what the back-end sends in their name.  This ends
 * the call if `uid` has that flag, and gives it to `go` otherwise.  Any thread may call it. */
void wk_api_send_unless_silenced(struct wk_api_call *a, wkim_slice uid,
                                 void (*go)(struct wk_api_call *a));
#endif
