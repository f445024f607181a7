/* Inside im/history only. */
#ifndef WK_IM_HISTORY_INTERNAL_H
#define WK_IM_HISTORY_INTERNAL_H
#include "im/history/history.h"
#include "im/recent.h"

/* each() for every message that a request of IM_MESSAGE_GET names; `over`: also those
 * whose time is over. */
int im_history_each(struct im_slot *is, wkim_slice in, bool over,
                    int (*each)(void *arg, wkim_slice record), void *arg);
/* Whether that is a job for im_read_slowly.  @shard of the slot */
bool im_history_each_is_slow(struct im_slot *is, wkim_slice in);
/* recall.c: what all nodes remember of a message.  An item is u8 kind (enum im_recent_kind), varint
 * wall_ms and a str.  The str of SENT is u64 message_id, u64 seq, u64 row, key, and u32 sender;
 * of REFUSED: JSON; of the others, which are found by message_id only: u32 what. */
#define IM_REFUSALS_TOLD 10u /* the newest */
struct im_recall {
    struct im_slot *is;
    void (*done)(struct im_recall *r); /* on the slot's shard, perhaps before ask returns */
    int64_t message_id;                /* that was asked for */
    struct wk_buf items;               /* the caller frees it */
    uint64_t since_ms;                 /* wall clock: nothing later is missing */
    bool unreachable[WK_NODES_MAX];    /* by id: the node has not answered */
    uint32_t waiting;
    int code;
};
/* By message_id or, if that is 0, by im_recent_no. */
void im_recall_ask(struct im_recall *r, int64_t message_id, uint64_t no_hash);
/* keeper_look.c: one look at the store, on a reader thread: what is to be proposed. */
struct im_look {
    struct wk_store *store;
    uint32_t slot;
    const struct im *im;
    struct wk_keep limits;  /* the cluster's, when the look began */
    uint64_t forget_ms;     /* likewise */
    bool old_limits_sleep;  /* likewise */
    uint64_t expired_from_ms; /* where the search for expired messages begins */
    uint64_t vacant_to_ms;    /* it found no row below this time; 0: it has not looked */
    bool has_awake;         /* as in im_keep; the look may set it */
    uint64_t now_ms;        /* wall clock */
    uint64_t age_ms;        /* wk_clock_age_ms */
    struct im_pass pass;
    struct wk_buf cursor;   /* where the phase of the pass goes on; empty: at its start */
    struct wk_buf edits;    /* the request of IM_DUE */
    uint32_t checked;       /* channels */
    struct wk_buf out;      /* repeated (u16 op, str request) */
    uint64_t erase, over;   /* messages in it */
    bool more;              /* the look stopped before its end */
    struct im_sweep_plan sweep;
    int rc;
};
void im_look_erase(struct im_look *l); /* rows below floors */
void im_look_pass(struct im_look *l);  /* keeper_due.c: what limits and time limits say */
void im_look_over(struct im_look *l);  /* expired messages */
void im_look_survey(struct im_look *l); /* keeper_survey.c: which channels have limits */
#define IM_NEVER UINT64_MAX
/* Applies the limits, and returns when to do so again if the channel does not change.  Sets `more`
 * if it needs another look at once. */
uint64_t im_look_channel(struct im_look *l, const struct wk_channel_key *key);
void im_look_emit(struct im_look *l, uint16_t op, struct wk_buf *body);
void im_look_set_cursor(struct im_look *l, wkim_slice at);
void im_look_fini(struct im_look *l);
void im_look_sweep(struct im_look *l); /* sweep.c: unused rows */
#endif
