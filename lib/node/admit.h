/* Offers to the embedding program (wkim/admit.h).  The shard of the connection and the program
 * share each offer; its verdict is that of the answer, the time limit or the stop, whichever is
 * first. */
#ifndef WK_NODE_ADMIT_H
#define WK_NODE_ADMIT_H
#include "im/refusal.h"
#include "node/node.h"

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
    struct wk_list in_conn;
    /* private */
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
void wk_offer_unref(struct wk_offer *o);
/* Refuses all that wait; from then on no answer touches the shard.  @shard */
void wk_admit_stop(struct wk_node_shard *ns);
void wk_admit_unref(struct wk_admit *a); /* NULL allowed */
#endif
