/* What verify.c, checksum.c, refill.c, merge.c and pull.c share.  Unless noted, calls belong to
 * the verifier's thread, and block. */
#ifndef WK_CLUSTER_REPAIR_H
#define WK_CLUSTER_REPAIR_H
#include "base/limits.h"
#include "cluster/aside.h"
#include "cluster/seed.h"
#include "cluster/verify.h"
#include "store/damage.h"

/* About this node's replica.  The numbers are stored. */
enum wk_finding {
    WK_FINDING_NONE,
    WK_FINDING_DISPUTED, /* the replicas differ, and no majority is equal */
    WK_FINDING_OUTVOTED, /* it differs from a majority */
    WK_FINDING_REFILLING
};

/* A replica's checksum of one range of rows. */
struct wk_checksum {
    bool heard;
    int code;
    uint64_t hash, bytes;
    struct wk_buf next; /* where the next range begins: u8 column, key; empty: this was the last */
};

/* The question that the verifier has asked, and its answers so far. */
struct wk_inquiry {
    uint64_t number;
    int code;                                 /* a failure ends the wait */
    uint32_t awaited;                         /* answers */
    struct wk_raft_snapshot_req leader;       /* what it has applied */
    bool included;                            /* a lossy one has merged this node's rows */
    struct wk_buf part;                       /* of a merge: a wk_part_answer */
    struct wk_checksum of[WK_RAFT_PEERS_MAX]; /* by leader.conf.voters */
};

struct wk_verify {
    struct wk_cluster *cluster;
    struct wk_verify_hooks hooks;
    uint64_t interval_ms, bytes_per_s;
    pthread_t thread;
    bool running;
    _Atomic bool stop, asked, merge_asked;
    _Atomic int checksums; /* that readers compute */

    pthread_mutex_t lock; /* for this group */
    pthread_cond_t wake;
    struct wk_inquiry inquiry;
    struct wk_verify_status shown;

    /* The rest belongs to the thread. */
    struct wk_verify_status pass;
    uint64_t table;                         /* older ones are still to be checked */
    uint32_t next_slot;                     /* index of the next one to compare */
    struct wk_buf damaged;                  /* uint64_t: tables */
    uint32_t saved_crc;                     /* of the file */
    bool was_damaged;                       /* as the store was last told */
    bool bad_row;                           /* WK_TABLE_UNNAMED was met */
    bool urgent;                            /* there is new damage: the pass gives way */
    enum wk_outlook outlook, table_outlook; /* the latter: of the tables, at their last try */
    bool bad_slots[WK_SLOT_COUNT_MAX];      /* a row of the slot is known not to decode */
    struct wk_aside_review aside;
    uint64_t lossy_ms, aside_ms; /* lossy replicas, and the review of rows set aside, wait */
    uint64_t put_back_ms;        /* likewise, after a failure */
    uint64_t saved_ms, news_ms;  /* when the file was written, and when work last came up */
    uint64_t paced_us, mend_ms, pass_ms, remind_ms; /* reads, repairs, the pass and the log wait */
};

/* Sets of replicas, by their place in conf.voters, which here includes the learners. */
struct wk_comparison {
    struct wk_raft_conf conf;
    uint32_t all, self;
    uint32_t read;  /* they have read all their rows */
    uint32_t equal; /* the largest set of those with the same rows */
    uint32_t good;  /* `equal`, if it is a majority or all others are damaged; else empty */
};

static inline bool wk_cluster_can_repair(const struct wk_cluster *c)
{
    return c->wire && wk_cluster_at_floor(c);
}

/* checksum.c */
typedef int (*wk_slot_step)(struct wk_slot *s, const void *arg);
int wk_verify_on_shard(struct wk_slot *s, wk_slot_step step, const void *arg);
int wk_checksum_ask_leader(struct wk_slot *s, struct wk_raft_snapshot_req *out);
/* The same of any member.  *included: its lossy copy has merged the rows of this node. */
int wk_checksum_ask_replica(struct wk_slot *s, uint64_t member, struct wk_raft_snapshot_req *out,
                            bool *included);
void wk_checksum_tell_lossy(struct wk_slot *s, uint16_t node); /* that its replica is.  @shard */
/* needs_all: WKIM_EAGAIN at once if a replica is away or damaged.  Those that turn out to differ
 * are told to compare for themselves. */
int wk_checksum_compare(struct wk_slot *s, bool needs_all, const struct wk_table_pace *pace,
                        struct wk_comparison *out);
/* Reads all rows of this node's replica, and asks nobody.  WKIM_ECORRUPT: one cannot be read or
 * does not decode, which the store has reported.  WKIM_EAGAIN: the pace has ended it. */
int wk_checksum_read_own(struct wk_slot *s, const struct wk_table_pace *pace);
void wk_checksum_listen(struct wk_cluster *c);
void wk_checksum_applied(struct wk_slot *s); /* the store has s->repair.questions.  @shard */

/* refill.c.  After a failure, nothing is lost and the call can be repeated. */
int wk_refill_slot(struct wk_slot *s, const struct wk_comparison *found);
/* Without a comparison, from a member that need not lead. */
int wk_refill_from(struct wk_slot *s, uint64_t member);
enum wk_outlook wk_refill_outlook(const struct wk_slot *s); /* if it is damaged or lossy.  @shard */
/* The damaged table leaves the store, and the slots that lose rows begin to be refilled. */
int wk_refill_table(struct wk_cluster *c, uint64_t table, const struct wk_table_pace *pace,
                    struct wkim_error *err);

/* merge.c */
/* Takes the next step for a lossy replica.  WKIM_EBUSY: it waits, and has read nothing. */
int wk_lossy_mend(struct wk_slot *s, const struct wk_table_pace *pace);
/* Declares all replicas lossy, so that they are merged.  WKIM_EAGAIN: not all are current. */
int wk_lossy_merge(struct wk_slot *s);

/* pull.c */
/* Merges the rows of a lossy member that has applied the same entries into this lossy replica.
 * WKIM_EBUSY: either has moved on, or the member does not answer.  The call can be repeated. */
int wk_pull_merge(struct wk_slot *s, uint64_t member);
#endif
