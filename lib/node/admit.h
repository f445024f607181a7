/* Offers of logins to the embedding program (wkim/admit.h) and of messages to the stages
 * (stages.h).  A shard and the stage share each offer; its verdict is that of the answer, the time
 * limit or the stop, whichever is first. */
#ifndef WK_NODE_ADMIT_H
#define WK_NODE_ADMIT_H
#include "im/refusal.h"
#include "im/tenure.h"
#include "node/node.h"

#define WK_STAGES_CLIENT ((1u << WK_SEND_STAGES) - 1)
#define WK_STAGES_HTTP (1u << WK_SEND_STAGE_WEBHOOK)

static inline uint32_t wk_stages_enabled(const struct wkim_node *n)
{
    const uint32_t stages = atomic_load_explicit(&n->stages_enabled, memory_order_acquire);
    const uint32_t webhook = stages & 1u << WK_SEND_STAGE_WEBHOOK;

    return webhook && im_is_rehearsal(n->im) ? stages & ~webhook : stages;
}

struct wk_sender {
    uint32_t stages; /* a bit for each stage that its message has yet to pass */
    uint8_t device_level;
    /* Of a call by the thread that took the program's offers last: its queue.  Else NULL. */
    struct wkim_queue *awaited_on;
    uint64_t tag; /* of that call */
};

/* The sender of a call in a user's name.  On the thread that makes the call. */
struct wk_sender wk_admit_caller(const struct wk_api_call *call);

struct wk_offer {
    wkim_offer shown; /* constant; its texts lie behind the struct */
    size_t bytes;     /* memory, as counted towards max_bytes */
    /* The verdict: read it only when `decided`. */
    bool decided;
    enum im_refusal why;
    uint8_t reason;          /* the program's own; 0: that of `why` */
    struct wk_blob *payload; /* NULL: unchanged */
    /* The caller's, on the shard. */
    void (*done)(struct wk_offer *o);
    void *user;
    /* private */
    struct wk_list in_lane;
    struct wk_sender sender;
    enum wk_check_result result; /* WK_CHECK_RESULTS: none to count */
    struct wk_admit *admit;
    struct wk_shard *shard;
    struct wk_list in_shard;
    struct wk_timer timer;
    struct wk_post post;
    uint64_t payload_max;
    bool settled; /* under the lock of admit: somebody has written the verdict */
    _Atomic uint32_t refs;
};

/* Offers a copy of *what.  IM_PERMITTED: set `done` of *out, which is called once, never before
 * this has returned, and has to call wk_offer_unref, then or later.  @shard */
enum im_refusal wk_offer_make(struct wk_offer **out, struct wk_admit *a, struct wk_node_shard *ns,
                              const wkim_offer *what);
/* As wk_offer_make, for a message that passes all enabled stages of its sender.  A lane is a list
 * of messages that keep their order.  Each stage gets an offer of its own, which inherits `done`,
 * `user` and the place in the lane, so do not keep *out.  `done` follows the last stage, and calls
 * wk_lane_take until that returns NULL.  At least one stage must be installed.  @shard */
enum im_refusal wk_lane_offer(struct wk_offer **out, struct wk_list *lane, struct wk_node_shard *ns,
                              const wkim_offer *what, struct wk_sender sender);
/* Removes the oldest offer if it is decided; the caller owes wk_offer_unref.  @shard */
struct wk_offer *wk_lane_take(struct wk_list *lane);
void wk_offer_unref(struct wk_offer *o);
/* Refuses all that wait; from then on no answer touches the shard.  @shard */
void wk_admit_stop(struct wk_node_shard *ns);
void wk_admit_unref(struct wk_admit *a); /* NULL allowed */
#endif
