/* One Raft consensus group without I/O: an event goes in, an update comes out.
 *
 * README lists the rules R1..R16; terms are those of the Raft dissertation and etcd/raft.  The core
 * has no clock, threads or logging, and no randomness but the seed.
 *
 * After every wk_raft_step() the caller does this, in this order:
 *   1. Take the update (wk_raft_ready).  If it says must_persist, write hard state and entries to
 *   the
 *      wal as ONE batch, behind those before it.  Also when there are no entries and term and vote
 *      are
 *      the same: then the commit index must become durable, or messages wait for earlier batches.
 *   2. Send the messages.  Those marked `after_persist` must wait until this batch and all before
 *   it are
 *      durable.  The core keeps no copy of them.
 *   3. When a batch is durable, step WK_RAFT_PERSISTED with its ready number and the (term, index)
 *   of
 *      its last entry.  Batches may be reported in any order; one counts when all before it were
 *      reported.  A batch whose entries were overwritten meanwhile does not prove the new ones.
 *   4. Apply the entries apply_from..apply_to in order, then step WK_RAFT_APPLIED.
 *
 * A new commit index alone makes a batch only when it covers a configuration (or may cover one,
 * after a start); otherwise it is written with the next term, vote or entry.
 *
 * The core keeps only the entries that are not durable yet.  It asks for others through `struct
 * wk_raft_log_reader`, which may answer WKIM_EAGAIN (not in memory); the next step then tries
 * again. */
#ifndef WK_RAFT_RAFT_H
#define WK_RAFT_RAFT_H
#include <stdbool.h>
#include "base/buf.h"
#include "base/blob.h"
#include "base/error.h"

#define WK_RAFT_PEERS_MAX 16 /* voters + learners of a group */

enum wk_raft_role { WK_RAFT_FOLLOWER, WK_RAFT_PRECANDIDATE, WK_RAFT_CANDIDATE, WK_RAFT_LEADER };

enum wk_raft_entry_type {
    WK_RAFT_ENTRY_NORMAL = 0, /* empty data: the no-op of a new leader */
    WK_RAFT_ENTRY_CONF = 1    /* a struct wk_raft_conf, encoded */
};

/* An entry.  Take a reference to the blob to keep it. */
struct wk_raft_entry {
    uint64_t term, index;
    uint8_t type;
    struct wk_blob *data; /* NULL: empty */
};

/* Durable state beside the log. */
struct wk_raft_hard_state {
    uint64_t term, vote /* node id, 0 none */, commit;
};

/* The members of a group.  Changes are by one peer at a time, except that a sole voter can promote
 * two learners at once, through a joint configuration (R17). */
struct wk_raft_conf {
    uint64_t voters[WK_RAFT_PEERS_MAX];
    uint64_t learners[WK_RAFT_PEERS_MAX];
    uint8_t n_voters, n_learners;
    bool joint; /* every quorum includes voters[0], the former sole voter; from feature level 4 */
};
void wk_raft_conf_encode(struct wk_buf *out, const struct wk_raft_conf *c);
int wk_raft_conf_decode(struct wk_raft_conf *out, wkim_slice in); /* WKIM_OK or WKIM_EPROTO */

enum wk_raft_msg_type {
    WK_RAFT_MSG_APPEND = 1,
    WK_RAFT_MSG_APPEND_RESP,
    WK_RAFT_MSG_VOTE,
    WK_RAFT_MSG_VOTE_RESP,
    WK_RAFT_MSG_PREVOTE,
    WK_RAFT_MSG_PREVOTE_RESP,
    WK_RAFT_MSG_HEARTBEAT,
    WK_RAFT_MSG_HEARTBEAT_RESP,
    WK_RAFT_MSG_SNAPSHOT,      /* an offer: pull the state from `from`, see R12 */
    WK_RAFT_MSG_SNAPSHOT_STATUS,
    WK_RAFT_MSG_TIMEOUT_NOW,
    WK_RAFT_MSG_READ_INDEX,
    WK_RAFT_MSG_READ_INDEX_RESP,
    WK_RAFT_MSG_PROPOSE        /* not supported: the caller forwards proposals */
};

struct wk_raft_msg {
    uint8_t type;
    bool reject;
    bool after_persist;        /* local: send only when the batch of this update is durable */
    bool force;                /* VOTE: leader transfer, also those who hear a leader may grant it;
                                * responses: the follower needs a snapshot */
    uint64_t from, to;
    uint64_t term;
    uint64_t index, log_term;  /* APPEND: previous entry; VOTE: last entry; RESP: matched/hint */
    uint64_t commit;           /* in votes and their answers, hint_term is the term of this entry */
    uint64_t hint, hint_term;  /* APPEND_RESP reject: where to probe next */
    uint64_t context;          /* heartbeat / read-index round */
    struct wk_raft_entry *entries; /* APPEND: owned by the update until the next step */
    uint32_t n_entries;
    struct wk_raft_conf conf;  /* SNAPSHOT */
};

/* Where the core reads durable entries. */
struct wk_raft_log_reader {
    /* Term of entry `index`: WKIM_OK; WKIM_ENOTFOUND when compacted away or beyond the end;
     * WKIM_EAGAIN when not resident. index == first-1 (the compaction point) answers its term. */
    int (*term)(void *user, uint64_t index, uint64_t *term);
    /* Entries [lo, hi), up to bytes_max but at least one.  Fills out[] with a reference to each
     * blob for the caller.  Returns the count, or WKIM_EAGAIN / WKIM_ENOTFOUND. */
    wkim_ssize (*entries)(void *user, uint64_t lo, uint64_t hi, uint64_t bytes_max,
                          struct wk_raft_entry *out, uint32_t out_max);
    void *user;
};

struct wk_raft_snapshot_req;
struct wk_raft_options {
    uint64_t id;                 /* this node */
    uint64_t seed;               /* for election timeouts and read tags.  MUST differ each start, or
                                  * a late answer to a read from before the start could match */
    uint32_t election_ticks;     /* base timeout; randomised to [n, 2n) */
    uint32_t heartbeat_ticks;
    uint32_t inflight_msgs_max;  /* per follower, R6 */
    uint64_t inflight_bytes_max; /* per follower */
    uint64_t msg_bytes_max;      /* of entries in one APPEND */
    uint64_t uncommitted_bytes_max; /* of proposals; beyond: WKIM_EBUSY.  A proposal of any size is
                                     * accepted when no other is uncommitted */
    uint64_t apply_bytes_max;    /* of one committed range in an update */
    bool lease_read;             /* default false, R10 */
    /* Followers learn a new commit index from the next entries or heartbeat, not from a message of
     * its own.  That halves the messages for an entry.  Configurations are announced at once. */
    bool lazy_commit;
    struct wk_raft_log_reader reader;
    /* Restored state. */
    struct wk_raft_hard_state hard;
    struct wk_raft_conf conf;    /* as of `applied` */
    uint64_t first_index;        /* first entry still in the log (>= 1) */
    uint64_t last_index;         /* last durable entry, first_index-1 when empty */
    uint64_t applied;
    /* 0, or an entry by which this node was a member no more: it has come back, and reads in the
     * log how the group was before.  Until that entry is applied it stands for no election, and
     * who does not know it to be committed gets neither a vote nor an acknowledgement. */
    uint64_t left_at;
    /* NULL, or the install that a restart interrupted.  The group asks for it again in its first
     * update and votes as if it had the snapshot.  Borrowed until wk_raft_new returns. */
    const struct wk_raft_snapshot_req *installing;
};

enum wk_raft_event_type {
    WK_RAFT_TICK,
    WK_RAFT_CAMPAIGN,     /* begin an election now, or when the committed configurations in the log
                           * are applied; for tests and the start of a single voter */
    WK_RAFT_PROPOSE,      /* u.propose */
    WK_RAFT_PROPOSE_CONF, /* u.conf: the whole new configuration, differing by one peer */
    WK_RAFT_RECEIVE,      /* u.msg; borrowed, except for references to the blobs of its entries */
    WK_RAFT_PERSISTED,    /* u.persisted */
    WK_RAFT_APPLIED,      /* u.applied: state machine holds everything up to index */
    WK_RAFT_READ_INDEX,   /* u.read */
    WK_RAFT_TRANSFER,     /* u.transfer: 0 aborts */
    WK_RAFT_COMPACTED,    /* u.compacted: entries below first_index are gone from the log */
    /* u.snapshot: the install ended.  ok: the state is that of index and term, which are those of
     * the request or later; the log begins behind them. */
    WK_RAFT_SNAPSHOT_DONE,
    WK_RAFT_UNREACHABLE   /* u.peer: last sends to this peer were lost */
};

struct wk_raft_event {
    uint8_t type;
    union {
        struct {
            const struct wkim_slice *data; /* n payloads, each becomes one entry (copied) */
            struct wk_blob **blobs;        /* instead of data; the group takes references */
            uint32_t n;
            uint64_t expected_term;        /* 0: any; otherwise WKIM_ENOTLEADER on mismatch */
        } propose;
        const struct wk_raft_conf *conf;
        const struct wk_raft_msg *msg;
        struct {
            uint64_t ready;               /* number of the ready whose batch is durable */
            uint64_t term, index;         /* of the batch's last entry; 0 when it had none */
        } persisted;
        uint64_t applied;
        uint64_t read; /* caller's tag, comes back in a read state */
        uint64_t transfer;
        uint64_t compacted; /* first index still present */
        struct {
            uint64_t index, term;
            bool ok;
            const struct wk_raft_conf *conf;
        } snapshot;
        uint64_t peer;
    } u;
};

struct wk_raft_read_state {
    uint64_t tag;
    uint64_t index; /* the read may run when applied >= index */
    int code;       /* WKIM_OK, or WKIM_ENOTLEADER when refused */
};

struct wk_raft_snapshot_req { /* follower: install, see R12 */
    uint64_t from, index, term;
    struct wk_raft_conf conf;
};

/* What the caller has to do.  Valid until the next wk_raft_step or wk_raft_ready of this group. */
struct wk_raft_ready {
    uint64_t number;                     /* 1, 2, 3 ...: names the batch in PERSISTED */
    bool must_persist;                   /* hard or entries present */
    bool hard_changed;                   /* also set for an empty batch, for which messages wait */
    struct wk_raft_hard_state hard;
    const struct wk_raft_entry *entries; /* append, truncating from entries[0].index */
    uint32_t n_entries;
    uint64_t apply_from, apply_to;       /* entries to apply now, both included; 0,0: none */
    const struct wk_raft_msg *msgs;
    uint32_t n_msgs;
    const struct wk_raft_read_state *reads;
    uint32_t n_reads;
    const struct wk_raft_snapshot_req *install; /* NULL: none; write it behind this batch */
    bool soft_changed;                   /* leader or role changed */
    uint64_t leader;                     /* 0 unknown */
    uint8_t role;
};

struct wk_raft;
int wk_raft_new(struct wk_raft **out, const struct wk_raft_options *opt, struct wkim_error *err);
void wk_raft_free(struct wk_raft *r);

/* WKIM_OK, or: ENOTLEADER, EBUSY (limits, pending conf change, transfer running), EINVAL,
 * ENOMEM (nothing changed), ECORRUPT (an invariant broke: the group has stopped and refuses every
 * later event, R15; wk_raft_fault says why). */
int wk_raft_step(struct wk_raft *r, const struct wk_raft_event *ev);
/* True when wk_raft_ready would return something to do. */
bool wk_raft_has_ready(const struct wk_raft *r);
int wk_raft_ready(struct wk_raft *r, struct wk_raft_ready *out);
const char *wk_raft_fault(const struct wk_raft *r); /* NULL: healthy */

/* Index of the last entry in the log, durable or not.  A leader gives the next proposal this plus
 * 1. */
uint64_t wk_raft_last_index(const struct wk_raft *r);
/* Whether a committed configuration may still wait to be applied: no election begins then. */
bool wk_raft_conf_unapplied(const struct wk_raft *r);
/* Whether the caller may leave out ticks (R16).  `reachable` says whether the caller hears from a
 * peer by other means.  Ask again after every event, and when that answer changes. */
typedef bool (*wk_raft_reachable)(const void *user, uint64_t id);
bool wk_raft_can_be_quiet(const struct wk_raft *r, wk_raft_reachable reachable, const void *user);
/* Ticks since the last message from a leader, or since the start. */
uint64_t wk_raft_unheard_ticks(const struct wk_raft *r);

/* R18.  Whom this member can confirm as the leader of that term; 0: nobody. */
uint64_t wk_raft_leader_in(const struct wk_raft *r, uint64_t term);
/* Whether this member leads, and is a quorum together with that one. */
bool wk_raft_witness_suffices(const struct wk_raft *r, uint64_t id);
/* Member `id` has confirmed this leader in one of the caller's rounds, whose numbers grow.  Returns
 * the latest round that a quorum has confirmed; 0: none. */
uint64_t wk_raft_witnessed(struct wk_raft *r, uint64_t id, uint64_t term, uint64_t round);

enum wk_raft_peer_state { WK_RAFT_PROBE, WK_RAFT_REPLICATE, WK_RAFT_SNAPSHOT_STATE };

struct wk_raft_status {
    uint64_t id, term, vote, leader, commit, applied, first_index, last_index, durable_index;
    uint8_t role;
    bool transferring;
    uint64_t transferee;
    struct wk_raft_conf conf;
    struct {
        uint64_t id, match, next;
        uint8_t state; /* enum wk_raft_peer_state */
        bool recent_active, learner;
        uint32_t inflight;
    } peers[WK_RAFT_PEERS_MAX];
    uint8_t n_peers;
    bool installing;             /* a snapshot is being installed: no appends, no candidacy */
    uint64_t install_index;
    uint64_t uncommitted_bytes;  /* of own proposals */
    uint32_t batches_in_flight;  /* handed out and not reported as PERSISTED yet */
};
void wk_raft_status(const struct wk_raft *r, struct wk_raft_status *out);

/* Wire form of a message (node-to-node frames, simulator). Bounded by in.n; blobs are copied. */
void wk_raft_msg_encode(struct wk_buf *out, const struct wk_raft_msg *m);
int wk_raft_msg_decode(struct wk_raft_msg *out, wkim_slice in); /* owned: wk_raft_msg_fini */
void wk_raft_msg_fini(struct wk_raft_msg *m);
#endif
