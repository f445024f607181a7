/* What window.c, depart.c and missed.c know of the ways to other nodes and slots.  @shard */
#ifndef WK_IM_DELIVER_WINDOW_H
#define WK_IM_DELIVER_WINDOW_H
#include "im/line.h"
#include "im/deliver/mirror.h"


/* A message that every replica remembers (kept.c). */
struct kept {
    struct wk_list link;   /* im_slot.kept */
    uint64_t id;
    struct wk_blob *blob;  /* of im_send_encode, with the number of the message */
    uint64_t cutoff;       /* when this replica applied it (im/cutoff.h) */
    uint64_t channel;      /* kept_channel_sum; 0: nobody has asked yet */
    struct im_members *members; /* counted: the subscribers at its time; NULL: they are the same */
    size_t members_bytes;  /* what holding them costs, with one of the messages that share them */
};

/* What a message owes to a slot. */
enum owed {
    OWED_NOTHING,
    OWED_ALL,
    OWED_WORD /* its clients were sent it, as far as they are known */
};

struct im_sent {
    struct wk_list link;       /* im_slot.window, im_window.once or im_window.lookups */
    struct wk_list age;        /* im_window.age */
    struct im_window *window;
    struct im_slot *is;        /* NULL: the leadership is over, or it is sent once */
    struct im_parcel *parcel;  /* counted */
    struct wk_call *held;      /* its SEND, which is answered at the end; NULL: it was */
    struct im_offline_row row;
    uint32_t slot;
    bool asks, told;           /* somebody wants to know who is away; was told */
    bool resent;
    uint64_t deadline_ms;      /* of a lookup */
    uint64_t latency_us;       /* of the slowest node that has answered */
    struct wk_buf away;        /* repeated str */
    uint32_t parts;
    uint32_t n;
    struct owed_slot {
        uint32_t slot;
        uint8_t what; /* enum owed */
    } owed[];
};

/* A call to a node, until it is settled. */
struct part {
    struct wk_call call;
    struct wk_list link;       /* way.parts or im_window.ended */
    struct im_sent *sent;
    uint64_t row, number;
    size_t backlog_bytes;      /* its share of im.backlog_bytes */
    struct im_parcel *paced;   /* counted; undelivered until the answer.  NULL: not paced */
    bool answered;
    bool over;                 /* it is in `ended`, or goes there when it is answered */
    uint32_t n;
    struct part_slot {
        uint32_t slot;
        uint32_t at;           /* in im_sent.owed */
        uint64_t route;        /* 0: the node does not lead it */
    } slots[];
};

/* To one node. */
struct way {
    struct im_line line;
    struct wk_list parts;   /* struct part of this row, in order */
    struct im_mirror_out *mirror; /* NULL: no long list went there yet */
    uint64_t again_ms;      /* 0: it works; else when it is tried again */
    uint32_t link;          /* by which the oldest part went */
};

/* To one slot. */
struct reach {
    uint64_t route;         /* the leadership that has what was sent */
    uint64_t refused_ms;    /* 0: it takes messages; else when it said that it is over */
    uint32_t owed;          /* messages that it may lack */
    uint16_t node;          /* 0: nobody leads */
    bool due;               /* all that it is owed goes again */
    /* Its clients lack messages that nobody can deliver: they are closed, and sync, before anything
     * newer goes to the slot.  again: so they did once more while the leader was asked for it. */
    bool missed, asked, again;
    uint64_t cutoff;        /* with `missed`: which clients (im/cutoff.h) */
};

/* Of a shard. */
struct im_window {
    struct im *im;
    uint64_t made_us;
    struct wk_shard *shard;
    struct wk_list slots;   /* struct im_slot with messages */
    struct wk_list ended;   /* struct part */
    struct wk_deferred sweep;
    struct wk_timer look;
    struct reach *reach;    /* by slot */
    bool *mark;             /* by slot; scratch, all false */
    uint32_t *found;        /* slots; scratch */
    uint32_t n_found;
    struct wk_buf request, request_slots; /* of the call that is made; scratch */
    uint32_t n_missed;      /* slots */
    struct wk_list age;     /* struct im_sent that are kept, of all slots, oldest first */
    size_t bytes;           /* of their messages */
    struct wk_list once;    /* struct im_sent that are sent once and lack answers, oldest first */
    size_t once_bytes;
    struct wk_list lookups; /* struct im_sent of quiet parcels that lack answers, oldest first */
    struct way ways[WK_NODES_MAX];
};

static inline void im_window_arm(struct im_window *w)
{
    if (!w->look.pos)
        (void)wk_timer_arm(&w->shard->timers, &w->look, wk_shard_next_period_ms(w->shard));
}

/* depart.c: the request of the call, which takes its place in the line; NULL: no memory, and the
 * row must end. */
struct wk_blob *im_depart_encode(struct im_window *w, const struct part *p);

/* missed.c */
/* The slot's clients up to the cutoff lack a message. */
void im_missed_note(struct im_window *w, uint32_t slot, uint64_t cutoff);
void im_missed_tell_all(struct im_window *w);            /* at each look */
#endif
