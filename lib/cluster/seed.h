/* A replica that needs more than the log has takes the state of another one.  Inside the room only.
 *
 * seed.c asks, part by part, and makes the rows of its slot equal to what it is told; cut.c lets it
 * read the rows as they were at one moment.  Both belong to the shard of the slot. */
#ifndef WK_CLUSTER_SEED_H
#define WK_CLUSTER_SEED_H
#include "cluster/internal.h"
#include "cluster/reconcile.h"

/* Items of WK_WIRE_SEED: u64 number of the pull | u32 step | u64 index that the state must have |
 * u8 column | after | to | u64 hash of what the asker has between them (store.h, struct wk_part).
 * Of WK_WIRE_PART: number | step | u32 code | u8 enum wk_part_flag | u64 index, u64 term and
 * u64 mark of the state (store.h, struct wk_row_applied) |
 * with WK_PART_LOSS, str ranges | to | rows. */
#define WK_SEED_OVER 0xff /* instead of a column: nothing more will be asked */
enum wk_part_flag {
    WK_PART_SAME = 1, /* the asker has these rows */
    WK_PART_SLOWLY = 2, /* the log of the source is busy */
    WK_PART_LOSSY = 4, /* the source lacks rows (lossy.h) */
    WK_PART_LOSS = 8   /* in the first step: where it lacks them */
};

/* An item of WK_WIRE_PART, from the flags on. */
struct wk_part_answer {
    uint8_t flags;
    struct wk_row_applied at;
    wkim_slice loss, to, rows;
};
int wk_part_answer_decode(struct wk_part_answer *out, wkim_slice bytes); /* WKIM_EPROTO */

/* An item of WK_WIRE_SEED. */
struct wk_part_question {
    uint64_t number, index, hash;
    uint32_t step;
    uint8_t column;
    wkim_slice after, to;
};
void wk_part_ask(const struct wk_slot *s, uint64_t member, const struct wk_part_question *q);

/* What is under way with the rows of a slot; kept with the rows of the node. */
enum wk_mark {
    WK_MARK_NONE,
    WK_MARK_PULLS,  /* they are of no use until it ends */
    WK_MARK_PULLED, /* they are those of `req`, behind which the log has to begin */
    WK_MARK_FORGETS, /* they go */
    /* They went: who founded the slot counts no more, nor do members from before req.term, which is
     * the entry by which this node had left. */
    WK_MARK_GONE
};
struct wk_seed_mark {
    uint8_t what;
    struct wk_raft_snapshot_req req;
};

/* A copy under way. */
enum wk_seed_state {
    WK_SEED_RESTS, /* until due_ms; then it begins anew */
    WK_SEED_READS, /* a reader has it */
    WK_SEED_WAITS, /* with its next question, for room in the rate */
    WK_SEED_ASKS,  /* the question is repeated at due_ms */
    WK_SEED_LOGS   /* the log is to begin behind the rows */
};
struct wk_seed {
    struct wk_list link;        /* of the shard */
    struct wk_slot *slot;
    struct wk_raft_snapshot_req req; /* index 0: there will be nothing */
    enum wk_seed_state state;
    bool counted;               /* among SEEDS_MAX */
    bool fresh;                 /* nothing is read of this try yet */
    bool prunes;                /* new rows do not fit: the rest of this try only deletes */
    bool repairs;               /* the replica is damaged, outvoted or lossy */
    bool merges;                /* the source is lossy, so rows that it lacks may stay */
    bool declared;              /* as in its standing when the try began */
    bool set_aside;             /* rows were, in this transfer */
    struct wk_reconcile merge;  /* with a lossy source */
    struct wk_lossy lossy;      /* the replica's own mark when the try began */
    uint64_t applied;           /* of its own rows, before the transfer */
    uint64_t unflushed;         /* bytes of rows that it has written since its last flush */
    uint64_t number, due_ms, since_ms, try_ms;
    uint64_t bytes, parts, same_parts;
    int64_t room;               /* bytes until the next look */
    uint32_t step;
    struct wk_read_job job;
    struct wk_post post;
    struct wk_txn *txn;
    struct wk_store *before;    /* the rows when the try began: those ahead are still the same */
    struct wk_part own;
    uint64_t hash;              /* of own.rows */
    struct wk_blob *answer;     /* from the flags on; NULL: there is none */
    struct wk_row_applied at;   /* what is pulled */
    bool whole, logged;         /* the rows are; the log begins behind them */
    int rc;
    struct wk_wal_submit reset;
    bool superseded;            /* by `next`: the core wants another state */
    struct wk_raft_snapshot_req next;
    /* The latest request removes the replica.  The shard reads this flag instead of req, which a
     * reader may be writing. */
    bool forgets;
};

/* copy.c: the next step with the rows; its result in x->rc.  On a reader. */
void wk_copy_run(struct wk_read_job *j);
int wk_seed_mark_get(struct wk_store *s, uint32_t slot, struct wk_seed_mark *out);
/* Commits the mark with what is in the transaction. */
int wk_seed_mark_put(struct wk_txn *txn, uint32_t slot, enum wk_mark what,
                     const struct wk_raft_snapshot_req *req);

/* @shard */
/* Marks the rows as waiting for this state, or with index 0 for their removal. */
int wk_seed_mark_invalid(struct wk_slot *s, const struct wk_raft_snapshot_req *req);
/* Makes the transfer rest with such a mark, while repair.holds is set.  WKIM_EAGAIN: ask again. */
int wk_seed_hold(struct wk_slot *s);
int wk_seed_begin(struct wk_slot *s, const struct wk_raft_snapshot_req *req);
/* The slot's rows and its log leave this node; then it is not open any more.  Nobody may count on
 * them: by the entry left_at this node was a member no more.  WKIM_OK or WKIM_ENOMEM. */
int wk_slot_forget(struct wk_slot *s, uint64_t left_at);
static inline bool wk_slot_forgets(const struct wk_slot *s)
{
    return s->seed && s->seed->forgets;
}
bool wk_seed_resume(struct wk_slot *s); /* at a start; true: the slot is still being forgotten */
void wk_seed_free(struct wk_slot *s);   /* the threads are gone */
void wk_seed_watch(struct wk_slot_runner *r); /* looks at seeds and cuts while there are any */
void wk_seed_look(struct wk_timer *t);  /* of a runner */
void wk_seed_listen(struct wk_cluster *c);

void wk_cut_listen(struct wk_cluster *c);
void wk_cut_lost(struct wk_cluster *c, const struct wk_shard *s, uint16_t node); /* the link went */
void wk_cut_look(struct wk_slot_runner *r, uint64_t idle_ms); /* ends those that nobody asks */
#endif
