/* The state that post.c and away.c share.  @shard */
#ifndef WK_IM_DELIVER_POST_H
#define WK_IM_DELIVER_POST_H
#include "im/line.h"
#include "im/deliver/internal.h"

/* Of a shard. */
struct im_posts {
    struct im *im;
    struct wk_shard *shard;
    struct wk_list open;      /* struct im_walk, in the order in which they began */
    struct wk_list settling;  /* earlier ones, all walked */
    struct wk_list pushes;    /* struct push without an answer, oldest first */
    size_t bytes;             /* of their requests */
    uint64_t log_ms;          /* no line about what is left out before */
    uint64_t pushed;          /* number of the last one */
    uint64_t settle_to;       /* of the last one that carries something of `settling` */
    uint32_t confirming;      /* questions whether this node still leads */
    bool unsure;              /* one of them was not answered well */
    struct wk_list undecided; /* struct im_walk (by link) that away.c holds, oldest first */
    size_t undecided_bytes;
    bool stopped; /* away.c holds no more walks */
    struct wk_timer look;
    struct wk_buf request, request_slots; /* of the call that is made; scratch */
    struct im_line lines[WK_NODES_MAX];
    uint32_t links[WK_NODES_MAX]; /* of the last push */
};

struct push {
    struct wk_call call;
    struct wk_list link;
    struct im_posts *posts;
    struct im_report *report; /* waits for the answer; NULL: none */
    uint64_t number;
    uint64_t row;
};

/* away.c */
void im_away_hold(struct im_posts *ps, struct im_walk *w); /* the walk has ended, with its report */
/* Completes the report of the oldest held walk and returns the walk, or NULL if it has to wait. */
struct im_walk *im_away_decide_next(struct im_posts *ps);
#endif
