/* The state that post.c, away.c and written.c share.  @shard */
#ifndef WK_IM_DELIVER_POST_H
#define WK_IM_DELIVER_POST_H
#include "im/line.h"
#include "im/deliver/internal.h"

#define IM_AWAY_CELLS 1024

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
    uint32_t held[IM_AWAY_CELLS]; /* how many of them, by a hash of the channel */
    bool stopped;                 /* away.c holds no more walks */
    struct wk_list questions;     /* struct im_question that are being made */
    uint32_t asking;              /* those without an answer */
    void (*all_answered)(struct im_posts *ps);
    struct wk_list decided; /* struct im_walk (by link) whose reports away.c has completed */
    struct wk_timer look;
    struct wk_deferred first_look;        /* on a single node, when the round's output is written */
    uint64_t looked;                      /* number of the last walk that has had it */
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

static inline void im_walk_set_walked(struct im_walk *w)
{
    if (w->parcel->paced)
        w->parcel->undelivered--;
    w->walked = true;
}

/* away.c */
void im_away_hold(struct im_posts *ps, struct im_walk *w); /* the walk has ended, with its report */
void im_away_review(struct im_posts *ps); /* completes the reports of those that are decided */
void im_away_look(struct im_posts *ps);   /* the same, and asks the nodes about the others */

/* written.c */
/* number: the last push that the login's node has walked.  Send before the holders can change. */
void im_written_ask(struct im_posts *ps, uint32_t slot, struct im_login *l, uint64_t number);
void im_written_send(struct im_posts *ps);
/* On a single node: whether the socket has taken what the connection was given up to wall_ms. */
enum im_receipt im_written_look(struct im_slot *is, struct im_login *l, uint64_t wall_ms);
#endif
