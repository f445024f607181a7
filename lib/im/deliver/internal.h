/* Inside im/deliver only. */
#ifndef WK_IM_DELIVER_INTERNAL_H
#define WK_IM_DELIVER_INTERNAL_H
#include "im/deliver/deliver.h"
#include "im/owner/owner.h"

/* The next of a user's logins to which something may be delivered, or NULL.  `after` is NULL for
 * the first. */
static inline const struct im_login *im_next_recipient(const struct im_user *u,
                                                       const struct im_login *after)
{
    for (const struct wk_list *n = after ? after->link.next : u->logins.next; n != &u->logins;
         n = n->next) {
        const struct im_login *l = WK_CONTAINER(n, struct im_login, link);

        if (!l->locked_out)
            return l;
    }
    return NULL;
}

/* parcel.c: a message or an event and who gets it.  Nobody changes it once it is on its way. */
struct im_parcel {
    _Atomic uint32_t refs;
    struct wk_blob *blob;       /* by im_send_encode or im_event_push_encode; slices point here */
    struct wk_record record;    /* of an event only the channel */
    wkim_channel_id channel;    /* of record; whom it names are receivers beside all others */
    uint64_t root_seq;          /* Not 0: record is in a thread, and `channel` is its parent. */
    wkim_slice thread;          /* as in im_send_head */
    struct im_members *members; /* counted; NULL: nobody */
    wkim_slice uids;            /* repeated str */
    bool named;                 /* the sender named the receivers: there are no members */
    bool api;                   /* a back-end sent it */
    bool quiet;                 /* nothing is pushed: it only looks who is away */
    bool notifies;              /* it has a row for msg.push */
    bool is_event;
    struct wk_event event;
    uint64_t about_seq;    /* im_event_push.message_seq */
    uint64_t about_digest; /* with that: im_cleared_digest of the channel */
    bool not_for_visitors;
    uint64_t skip_conn;      /* the sender's connection and device get no copy */
    wkim_slice skip_device;  /* empty: none */
    uint64_t stored_us;      /* of the round in which the message was stored; 0: elsewhere */
    struct wk_blob *also;    /* counted; holds uids that are not in blob */
    uint32_t from;           /* with other nodes: slot of the channel, */
    uint64_t id;             /* and the message there, 0: it is sent once */
    uint64_t cutoff;         /* it was stored by then (im/cutoff.h) */
    bool repeated;           /* connections that were let in after that do not get it */
    bool is_pushed;          /* it came by IM_PUSH, and only these get it; held by `also`: */
    wkim_slice slots, conns; /* repeated u32 slot, u64 login_no; repeated u32 slot, u64 conn */
    bool is_live;            /* it came by IM_LIVE_COPY, and the channel's viewers get it */
    struct im_parcel_live {
        uint64_t version, came_us;
        uint32_t viewers;
    } live;
    _Atomic uint8_t verdict;      /* im_push.verdict.  Only this and `undelivered` change */
    bool paced;                   /* pace.c watches the next field */
    _Atomic uint32_t undelivered; /* its walks; with other nodes, its unanswered DELIVERs */
};
struct im_parcel *im_parcel_new(struct wk_blob *blob); /* refers to it; NULL: oom */
struct im_parcel *im_parcel_ref(struct im_parcel *p);
void im_parcel_unref(struct im_parcel *p); /* NULL allowed */
/* Everything but the members comes from the blob.  WKIM_EPROTO, WKIM_ETOOBIG. */
int im_parcel_read_event(struct im_parcel *p);
/* Takes over what the head of a message says; p->record must be set. */
void im_parcel_set_head(struct im_parcel *p, const struct im_send_head *h);
int im_parcel_from_bytes(struct im_parcel **out, wkim_slice bytes, bool is_event); /* copies them */
struct im_push im_parcel_push(const struct im_parcel *p, wkim_slice uid); /* as uid gets it */
/* It is the sender that is logged in there. */
bool im_parcel_skips(const struct im_parcel *p, wkim_slice uid, uint64_t conn, wkim_slice device);
static inline bool im_parcel_predates(const struct im_parcel *p, const struct im_conn *c)
{
    return p->repeated && (!c->online || c->login_us > p->cutoff);
}
/* Receivers in one slot; those who are not online may be left out. */
void im_parcel_each(const struct im_parcel *p, const struct im_slot *is,
                    void (*each)(void *arg, wkim_slice uid), void *arg);

/* report.c: what the shards say of a parcel.  `left` of them end with im_report_done or
 * im_report_skipped. */
struct im_report {
    struct wk_post post;
    _Atomic uint32_t left;
    struct im *im;
    struct wk_shard *home;
    struct im_parcel *parcel;         /* counted */
    void (*end)(struct im_report *r); /* @shard home; takes the report */
    bool wanted;                      /* it ends like this also when nobody is away */
    bool asks;                        /* somebody wants to know who is away */
    uint32_t slot;                    /* of the row */
    struct im_offline_row row;        /* offline.c */
    struct im_delivery *delivery;     /* delivery.c; NULL without other nodes */
    struct wk_call *call;             /* an IM_PUSH that is answered at the end */
    struct wk_buf away[];             /* by shard: repeated str */
};
struct im_report *im_report_new(struct im *im, struct wk_shard *home, struct im_parcel *p,
                                void (*end)(struct im_report *r)); /* NULL on oom */
void im_report_free(struct im_report *r);
/* u: the user's logins; NULL: there are none.  @the shard */
void im_report_note(struct im_report *r, uint32_t shard, wkim_slice uid, const struct im_user *u);
void im_report_done(struct im_report *r);
void im_report_skipped(struct im_report *r, uint32_t shard); /* the shard had no memory to look */

/* False: of this receiver nobody wants to know whether he is away. */
bool im_report_concerns(const struct im_parcel *p, wkim_slice uid);
/* Whether msg.offline may name the user. */
bool im_report_lists(const struct im *im, const struct im_parcel *p, wkim_slice uid);

/* offline.c: the report becomes a list for msg.offline. */
struct im_report *im_offline_ask(struct im_slot *is, struct im_parcel *p,
                                 const struct im_offline_row *row); /* NULL: oom */
/* away: repeated str.  resent: a node may have been asked twice, so uids may be repeated. */
void im_offline_tell(const struct im *im, uint32_t slot, const struct im_parcel *p,
                     const struct im_offline_row *row, struct wk_buf *away, bool resent);
/* Appends receivers of the marked slots, whose leaders could not be asked: they count as away. */
void im_offline_unreached(const struct im *im, const struct im_parcel *p, const bool *slots,
                          struct wk_buf *away);

/* delivery.c: with other nodes, a parcel that came by IM_DELIVER.  Shared by the shards; each
 * writes only of its own slots. */
enum im_slot_part {
    IM_SLOT_OTHERS, /* another node leads it */
    IM_SLOT_OURS,   /* its clients get the parcel */
    IM_SLOT_HAD,    /* the same, but those of this node have it already */
    IM_SLOT_REFUSED /* this node does not lead it, or no more */
};
struct im_delivery {
    struct wk_post post;
    _Atomic uint32_t refs;
    _Atomic uint32_t unsettled; /* walks that are not settled */
    _Atomic uint64_t held_us;   /* when away.c began to hold the last walk; 0: it held none */
    struct im *im;
    struct wk_shard *home;  /* where the call came */
    struct wk_call *call;   /* NULL: it is answered */
    struct wk_blob *in;     /* its request; holds slots_asked */
    wkim_slice slots_asked; /* repeated u32 slot, u64 route */
    uint32_t slot;          /* of the call */
    uint16_t node;          /* which asks */
    uint64_t row, number;   /* of the call in its line */
    uint8_t part[];         /* by slot: enum im_slot_part */
};
struct im_delivery *im_delivery_ref(struct im_delivery *d); /* NULL allowed, as below */
void im_delivery_unref(struct im_delivery *d);
/* str (u32 slot)*: what this node does not lead, or no more. */
void im_delivery_put_refused(const struct im_delivery *d, struct wk_buf *out);
/* A walk is over and every client has the parcel for sure, or its slot is refused.  Any shard */
void im_delivery_settled(struct im_delivery *d);
/* The next slot of a shard in repeated (u32 slot, u64 number): slots_asked, or a parcel's slots. */
bool im_next_slot_of(const struct im *im, const struct wk_shard *s, struct wk_cursor *at,
                     uint32_t *slot, uint64_t *number);

/* walk.c: a parcel to its receivers on this node */
/* What a walk has for the clients of another node. */
struct im_out {
    uint16_t node;
    struct wk_buf conns; /* repeated u32 slot, u64 conn */
};
struct im_walk { /* on one shard */
    struct wk_post post;
    struct wk_list link; /* walk_queue.all */
    struct im *im;
    struct im_parcel *parcel;    /* counted */
    struct im_report *report;    /* NULL: nobody asks */
    bool over;                   /* it expired before its turn came */
    bool heavy;                  /* im_parcel_is_heavy */
    bool lent;                   /* the memory is its maker's */
    uint32_t batch, batch_bytes; /* for im_push, in the first walk of a convoy */
    uint32_t pushed;             /* connections that got it */
    uint64_t due_ms;             /* until then it waits for others to share its writes */
    /* With other nodes (post.c). */
    struct im_delivery *delivery; /* counted; NULL: alone */
    struct wk_list posted;        /* im_posts.open or settling */
    struct im_out *outs;          /* what is for clients of other nodes */
    uint32_t n_outs;
    bool walked; /* it has ended, and counts no more in im_parcel.undelivered */
    /* While its report is deferred (away.c). */
    bool logins_unknown;  /* some node had not listed its clients when the walk began */
    struct wk_buf unsure; /* repeated str: receivers who are looked up again */
    uint64_t ended_ms, ended_wall_ms;
    uint64_t last_push; /* its number, after those of the pushes that may carry it */
    bool takes[];       /* of a pushed parcel, by slot: its clients get it */
};
#define IM_SEARCH_WORK 8 /* of finding a uid in a long list, in the unit of walk.c */
uint64_t im_walk_copy_work(size_t bytes); /* of one copy, in the unit of walk.c */
static inline struct im_push im_walk_push(const struct im_walk *w, wkim_slice uid)
{
    struct im_push push = im_parcel_push(w->parcel, uid);

    push.verdict = &w->parcel->verdict;
    push.batch = w->batch;
    push.batch_bytes = w->batch_bytes;
    return push;
}
/* Whether so many copies of so many bytes take too long to be made at once. */
bool im_walk_is_heavy(uint64_t receivers, size_t bytes);
bool im_parcel_is_heavy(const struct im_parcel *p);
static inline bool im_parcel_is_long(const struct im_parcel *p)
{
    return p->members && p->members->n > IM_LONG_MEMBERS;
}
uint32_t im_walks(const struct im *im, const struct im_parcel *p,
                  const struct im_delivery *d); /* how many shards have a walk */
/* Without other nodes; report NULL: nobody asks. */
void im_walk(struct im *im, struct im_parcel *p, struct im_report *report);
/* d NULL: it was pushed.  WKIM_ENOMEM: nobody got it, report and d are as they were. */
int im_walk_asked(struct im *im, struct im_parcel *p, struct im_report *report,
                  struct im_delivery *d);
void im_walk_free(struct im_walk *w); /* in delivery.c */

/* pushed.c: a parcel for the connections that another node names.  @shard of the walk */
#define IM_PUSHED_CONN_BYTES 12
bool im_pushed_concerns(const struct im *im, const struct im_parcel *p, const struct wk_shard *s);
void im_pushed_choose(struct wk_shard *s, struct im_walk *w); /* sets takes, when it arrives */
/* To the i-th; false: not here, or gone.  *found keeps the connection for the next walk with the
 * same connections, and is NULL for the first. */
bool im_pushed_give(const struct im_walk *w, size_t i, struct im_conn **found);

/* viewed.c: a parcel for the viewers of a live channel.  @shard of the walk */
/* Counts a walk that has arrived, and returns its due_ms.  0: it goes at once. */
uint64_t im_viewed_due_ms(const struct wk_shard *s, const struct im_walk *w);
bool im_viewed_begin(const struct wk_shard *s, const struct im_walk *w); /* false: nobody gets it */
/* Gives n walks, linked from `first`, to the next viewer.  False: there is none left. */
bool im_viewed_next(const struct wk_shard *s, const struct im_walk *first, uint32_t n);

/* post.c: clients of other nodes.  @shard of the walk */
void im_post_begin(struct wk_shard *s, struct im_walk *w);
void im_post_add(struct wk_shard *s, struct im_walk *w, uint32_t slot, const struct im_login *l);
void im_post_end(struct wk_shard *s, struct im_walk *w); /* takes the walk */
bool im_posts_full(const struct im *im); /* nothing more is taken for clients of other nodes */
/* Whether the walk keeps its report for im_post_end, so that the sender is slowed down. */
bool im_post_slows(const struct wk_shard *s, const struct im_walk *w);
/* Whether a parcel is left out for the node: it is sent once, and too much waits for the node. */
bool im_post_leaves_out(struct im *im, const struct wk_shard *s, const struct im_parcel *p,
                        uint16_t node);

enum im_push_bits {
    IM_PUSH_EVENT = 1,
    IM_PUSH_WALKED = 2, /* it is answered when the connections have it */
    IM_PUSH_REPEAT = 4  /* from level 10: it has the message's age */
};

/* away.c: who has missed a stored message.  @shard of the walk */
static inline bool im_away_is_deferred(const struct im_walk *w)
{
    return w->report && (w->report->asks || w->parcel->notifies) && (w->delivery || w->im->alone) &&
           (w->parcel->id || w->parcel->quiet);
}
void im_away_hold_alone(struct wk_shard *s, struct im_walk *w); /* takes it, with its report */
void im_away_stop(struct im *im, uint32_t shard); /* fails the reports that are still deferred */

/* window.c: with other nodes, a parcel to the nodes that lead its receivers' slots.  row: of
 * msg.offline; asks: who is away is wanted. */
void im_window_send(struct im_slot *is, struct im_parcel *p, const struct im_offline_row *row,
                    bool asks);
/* Clients anywhere may lack messages of the slot that nobody can deliver: they are closed before
 * they get anything newer. */
void im_window_missed(struct im_slot *is, uint64_t cutoff);
enum im_deliver_bits {
    IM_DELIVER_EVENT = 1,  /* the bytes are of im_event_push_encode */
    IM_DELIVER_QUIET = 2,  /* nothing is pushed */
    IM_DELIVER_AWAY = 4,   /* who is away is wanted */
    IM_DELIVER_LONG = 8,   /* the members come as mirror.h says */
    IM_DELIVER_REPEAT = 16 /* from level 10: it has the message's age */
};

/* receivers.c */
/* Replaces the counted list *m, which may be NULL, by one without the denied members. */
int im_receivers_drop_denied(struct im_slot *is, struct im_channel *ch, struct im_members **m);
static inline bool im_names_customer(const wkim_channel_id *id)
{
    return id->n_uids && id->channel_type != WKIM_CHANNEL_PERSON &&
           id->channel_type != WKIM_CHANNEL_AGENT;
}
/* The same for that customer.  It may replace *p, which is a message with the head h. */
int im_receivers_drop_customer(struct im_slot *is, struct im_channel *ch,
                               const struct im_send_head *h, struct im_parcel **p);
#endif
