/* The rules that decide which cluster may delete in a folder or bucket.  Pure. */
#ifndef WK_NODE_FILES_CLAIM_H
#define WK_NODE_FILES_CLAIM_H
#include "backup/mark.h"
#include "im/tenure.h"

enum wk_claim_state {
    WK_CLAIM_UNKNOWN,
    WK_CLAIM_OWNER,
    WK_CLAIM_WAITS,     /* for the end of the lease */
    WK_CLAIM_UNPROVEN,  /* Silence proves nothing here, so it waits for the operator. */
    WK_CLAIM_ELSEWHERE, /* This is not the cluster's folder or bucket. */
    WK_CLAIM_DISPUTED,
    WK_CLAIM_COPY,
    WK_CLAIM_REHEARSAL
};

/* What a node knows at one moment. */
struct wk_claim_facts {
    struct im_tenure record; /* Its id is 0 if there is none. */
    uint64_t epoch;          /* of the last restore or recovery, or 0 */
    uint32_t level;
    bool is_rehearsal;
    bool has_records;  /* Slots on this node have had files. */
    bool is_upgraded;  /* The data is from below level 9. */
    bool is_original;  /* An earlier release ran on it since its last restore. */
    bool is_moved;     /* The data directory is a copy of the one that the node ran on. */
    bool is_chosen;    /* The operator has confirmed that this cluster takes the place. */
    uint64_t held_id;  /* This process has owned the place under that id, unless it is 0. */
    uint64_t fresh[3]; /* These numbers are random, and not 0. */

    bool is_bucket;
    bool has_mark;
    struct wk_owner_mark mark;
    uint64_t silent_ms; /* The node has seen the mark's beat for so long. */
    bool was_renewed;   /* It has read another beat before, since the cluster took its id. */
    bool renews_now;    /* The process has not renewed the mark yet. */
    bool is_new;        /* A node has begun the folder from nothing, and nobody has marked it. */
    bool is_empty;      /* It has no files.  This is needed only while the cluster is no owner. */
    enum wk_filled filled; /* A restore has filled the folder since the mark's last renewal. */
};

/* The record is stored first, and the mark is written only if that succeeds. */
struct wk_claim {
    enum wk_claim_state state;
    struct im_tenure record;
    bool writes_mark;
    struct wk_owner_mark mark;
};
struct wk_claim wk_claim_decide(const struct wk_claim_facts *f);
/* Whether a node may make a new folder where there is none.  The facts of the place are unused. */
bool wk_claim_may_create(const struct wk_claim_facts *f);
/* Whether the mark names this cluster, or is the one that it has decided to take. */
bool wk_claim_is_named(const struct wk_claim_facts *f);
/* How often an owner renews a mark. */
uint64_t wk_claim_period_ms(const struct wk_owner_mark *m);
#endif
