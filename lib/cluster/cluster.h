/* Slots: key -> slot -> Raft group -> apply.  Every use case is a wk_call addressed to a slot; it
 * is run by the slot's leader, wherever that is.
 *
 * A call is bytes in, bytes out, so that it can travel to another node unchanged.  On the leader
 * the use case's handler decides:
 *   answered at once, or   pending (it answers later), or   propose: the command joins the slot's
 *   next log entry; its answer is made when the entry is applied and goes out after the batch is in
 *   the store.
 *
 * Threads: a slot belongs to one shard; all its handlers, applies and answers run there.  done()
 * runs on the caller's shard. */
#ifndef WK_CLUSTER_CLUSTER_H
#define WK_CLUSTER_CLUSTER_H
#include "base/blob.h"
#include "base/buf.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/logger.h"
#include "wal/writer.h"
#include "raft/raft.h"
#include "shard/shard.h"
#include "store/reader.h"
#include "store/store.h"

struct wk_clocks;
struct wk_cluster;
struct wk_read_memory;
struct wk_slot;

enum wk_call_result {
    WK_CALL_DONE,    /* call->code and out are set: answer now */
    WK_CALL_PENDING, /* the handler keeps the call and answers with wk_call_finish */
    WK_CALL_PROPOSE  /* call->in goes into the log under call->op */
};

struct wk_call {
    struct wk_post post;      /* private: travels between shards */
    struct wk_list link;      /* whoever holds the call may use it */
    struct wk_cluster *cluster; /* private, set by send */
    struct wk_shard *origin;  /* where done() runs; NULL: done runs on the slot's shard */
    void (*done)(struct wk_call *c); /* takes the call back */
    uint32_t slot;
    uint16_t op;              /* enum of the room above */
    uint16_t cause;           /* of reason: enum of the room above; 0: not told */
    struct wk_blob *in;       /* request bytes; owned by the call */
    int code;                 /* WKIM_OK or an error */
    int32_t reason;           /* WKIM_REASON_*, 0: not told */
    struct wk_buf out;        /* answer bytes; owned by the call */
    uint64_t number[2];       /* small answers: message id and seq, counts */
    void *mark;               /* scratch of the handler while it holds the call */
    uint64_t term, round;     /* private: of the leadership that handles it; confirms it */
    uint64_t witness;         /* private: the member that confirms the answer on arrival; 0 */
    uint8_t stage;            /* of multi-step calls */
    bool rides;               /* its command waits for others (options.ride_ms) */
    uint16_t node;            /* of wk_call_send_node; its handler reads which node asks */
    /* The answer rests on no state that a later leader may have changed.  Handlers set it. */
    bool confirmed;
    bool nested; /* a read for a call of the same slot, whose confirmation covers it */
    bool saves; /* of machine.save: it is handled while others wait for a hand-over */
    bool settles; /* of machine.settle: it is handled while a node that stops refuses others */
    bool own;     /* private: of wk_slot_send; it waits for no prefetch */
    const _Atomic size_t *waiting; /* bytes of answers that the same caller has yet to take; NULL:
                                    * nobody counts */
    /* Not NULL: a read whose caller can wait and repeat it.  Its answer counts against this memory
     * until wk_call_fini, and is replaced by WKIM_EBUSY if it does not fit. */
    struct wk_read_memory *memory;
    size_t held; /* private: of that memory */
};
void wk_call_init(struct wk_call *c, uint16_t op, struct wk_blob *in_take,
                  void (*done)(struct wk_call *c));
void wk_call_fini(struct wk_call *c); /* frees in and out */
/* Counts the answer against c->memory, if there is one, or replaces it. */
void wk_call_hold(struct wk_call *c);
void wk_call_refuse_answer(struct wk_call *c); /* frees it, and sets WKIM_EBUSY */
/* The same on the heap.  NULL: no memory, or in_take is NULL. */
struct wk_call *wk_call_new(uint16_t op, struct wk_blob *in_take, struct wk_shard *origin,
                            void (*done)(struct wk_call *c));
void wk_call_free(struct wk_call *c);

/* What becomes of a call whose leader was lost before it answered. */
enum wk_call_kind {
    WK_CALL_CHANGES, /* the caller is told WKIM_EUNKNOWN: it must not be done twice */
    WK_CALL_REPEATS, /* it is done again, which is the same as once */
    WK_CALL_ASKS,    /* so is this, which changes nothing but keeps its place among changes */
    WK_CALL_READS    /* and this, which others may pass */
};

enum wk_prefetch_for {
    WK_PREFETCH_CALL,        /* handle() */
    WK_PREFETCH_COMMAND,     /* apply() */
    WK_PREFETCH_OWN_COMMAND, /* apply() of what this leader has proposed */
    WK_PREFETCH_ANSWER,      /* using the answer to a call of the machine's own */
    WK_PREFETCH_LEAD         /* lead(); there is no operation */
};
/* Calls of the first two have nothing to prefetch. */
#define WK_SUBJECT_NONE 0u  /* it may pass all other calls */
#define WK_SUBJECT_ALL 1u   /* it keeps its place among all that have a subject */
#define WK_SUBJECT_FIRST 2u /* and higher: among those of the same subject */

/* What the room above provides. */
struct wk_slot_machine {
    /* In-memory state, from the first entry to the end of the slot: calls under way hold it, and
     * followers apply too.  @shard of the slot */
    int (*open)(void *user, struct wk_slot *slot);
    void (*close)(void *user, struct wk_slot *slot);
    /* Called once the leader has applied everything of earlier terms; what only a leader does
     * begins, and ends with unlead.  Who is connected stays.  May come again. */
    void (*lead)(void *user, struct wk_slot *slot);
    void (*unlead)(void *user, struct wk_slot *slot);
    enum wk_call_result (*handle)(void *user, struct wk_slot *slot, struct wk_call *c);
    /* A call to this node, whoever leads the slot, which may have no state here: as handle(), but
     * there is nothing to propose.  NULL: it is refused. */
    enum wk_call_result (*node_handle)(void *user, struct wk_slot *slot, struct wk_call *c);
    /* Apply one command: rows into the transaction, state in memory, answer into *call (NULL on
     * replay or on a follower).  Deterministic in (state, op, bytes, index). id = raft index << 16
     * | number.  WKIM_OK for every byte string of a known operation.  ENOMEM, EIO, ENOSPC, ECORRUPT
     * (a stored row): the storage failed, undo() follows and later the same commands again.
     * Anything else, EVERSION for an operation that is not known: no retry can help, the slot stays
     * in front of the entry (skip.c). */
    int (*apply)(void *user, struct wk_slot *slot, struct wk_txn *txn, uint64_t id, uint16_t op,
                 wkim_slice bytes, struct wk_call *call);
    /* The batch with this command is in the store.  Returns true when the call is to be answered
     * now; false: the machine finishes it later (wk_call_finish). call may be NULL. */
    bool (*applied)(void *user, struct wk_slot *slot, uint64_t id, uint16_t op, wkim_slice bytes,
                    struct wk_call *call);
    /* Every entry of the round is applied: last chance to add rows to its transaction. */
    void (*batch_end)(void *user, struct wk_slot *slot, struct wk_txn *txn);
    /* The transaction with everything applied since the last call is in the store.  This and
     * undo() come for all slots of the shard before any of them is called again; they answer
     * nothing. */
    void (*round_end)(void *user, struct wk_slot *slot);
    /* It is not, nor will it be: every state in memory that those commands may have changed is
     * dropped and read again from the store.  Who is connected stays. */
    void (*undo)(void *user, struct wk_slot *slot);
    enum wk_call_kind (*kind)(void *user, uint16_t op, wkim_slice in); /* NULL: all are changes */
    /* How long the leader may hold back the answer on purpose.  A call to another node has so much
     * more time than options.request_ms.  NULL: none has. */
    uint64_t (*wait_ms)(uint16_t op, wkim_slice in);
    /* Whether a command only gives room back: such ones go on while the disk is nearly full. */
    bool (*frees)(uint16_t op, wkim_slice in);
    /* What an operation is called in logs and reasons, "unknown" if it is not known.  NULL: no
     * operation has a name. */
    const char *(*name)(uint16_t op);
    /* Whether the node may speak in the group of the slot.  NULL: who is linked may. */
    bool (*admits)(void *user, const struct wk_slot *slot, uint16_t node);
    /* The leader is asked whether the next one can do without having applied the commands up to
     * this mark (wk_slot_mark) itself; if not, it works towards that.  NULL: it always can. */
    bool (*settle)(void *user, struct wk_slot *slot, uint64_t mark);
    /* Calls wait for a hand-over.  True: the log has all that the leader acknowledged; else it
     * sends calls that put it there.  NULL: it acknowledges nothing else. */
    bool (*save)(void *user, struct wk_slot *slot);
    /* Makes the reads that this step will make, and changes nothing (prefetch.h).  subject: what a
     * call is about.  Both may be NULL. */
    void (*prefetch)(void *user, struct wk_slot *slot, enum wk_prefetch_for what, uint16_t op,
                     wkim_slice in);
    uint64_t (*subject)(uint16_t op, wkim_slice in);
    void *user;
};

/* Operation of this room, in the log beside those of the machine: leave out the commands of one
 * operation in one entry (skip.c).  Asked for by (u64 index, u16 operation) as told by the trouble
 * of the slot; WKIM_ENOTFOUND when the slot does not stand in front of it. */
#define WK_SLOT_SKIP 0xffff

enum wk_slot_phase {
    WK_SLOT_STARTING,  /* or calls have not reached a leader for 3 s */
    WK_SLOT_SERVING,
    WK_SLOT_FOLLOWING, /* another node leads */
    WK_SLOT_READ_ONLY, /* reads are answered */
    WK_SLOT_FAILED,    /* nothing is, until the trouble ends */
    WK_SLOT_PHASES
};
struct wk_slot_trouble {
    int code;           /* WKIM_OK: none; what writes are answered */
    bool parked;        /* in front of an entry that cannot be applied: */
    uint64_t index;     /* its number in the log of the slot */
    uint16_t op;        /* the operation; 0: its bytes make no sense from some place on */
    uint64_t since_ms;  /* Unix time */
    char reason[200];
};
/* Any thread. */
enum wk_slot_phase wk_cluster_trouble(struct wk_cluster *c, uint32_t slot,
                                      struct wk_slot_trouble *out);
/* Entries of a slot that neither its stored state (`applied`) nor its log has; `g`: what the log
 * says, NULL when it does not know the slot.  `*to` is UINT64_MAX when nobody knows how many. */
bool wk_slot_lost(const struct wk_wal_group_state *g, uint64_t applied, uint64_t *from,
                  uint64_t *to);
/* Up to which entry the store has the slot.  WKIM_ENOTFOUND: it has no replica, or one whose rows
 * are coming or going. */
int wk_slot_stored(struct wk_store *s, uint32_t slot, struct wk_row_applied *out);
/* Rows that were copied into a store become a slot whose one member is whoever opens it. */
void wk_slot_store_alone(struct wk_txn *t, uint32_t slot, const struct wk_row_applied *at);
uint64_t wk_cluster_free_bytes(const struct wk_cluster *c); /* of the disk, a second ago */
/* Until the disk reaches the reserve at its present growth.  Ten years at most. */
uint64_t wk_cluster_disk_seconds_left(const struct wk_cluster *c);
uint32_t wk_cluster_in_phase(const struct wk_cluster *c, enum wk_slot_phase phase);

/* How nodes reach each other: node/link over TCP, tests in memory. */
enum wk_link_class {
    WK_LINK_RAFT, /* heartbeats, votes: behind nothing else; may be dropped */
    WK_LINK_CALL, /* log entries, calls and their answers */
    WK_LINK_PUSH, /* deliveries */
    WK_LINK_SEED, /* copies of slots */
    WK_LINK_CLASSES
};
struct wk_transport {
    /* Takes a reference to the frame.  Never blocks.  Frames of a class arrive in their order.  A
     * frame that cannot be sent is dropped; unless it is of class RAFT, the link goes down with it,
     * which wk_cluster_link tells both sides.  `link`: as told there; a frame for another link than
     * the present one is dropped and harms nothing.  Any shard */
    void (*send)(void *user, uint16_t node, uint32_t link, enum wk_link_class class,
                 struct wk_blob *frame_take);
    /* There was no memory for a frame: the same as one that is dropped. */
    void (*lost)(void *user, uint16_t node, uint32_t link, enum wk_link_class class);
    void *user;
    /* Bytes for the node that are not sent yet.  May be NULL.  Any shard */
    size_t (*backlog)(void *user, uint16_t node);
};

/* A tunnel (tunnel.h) has no hello, so its ends check each other with these.  NULL: every node is
 * admitted.  Any shard */
struct wk_identity {
    void (*introduce)(void *user, struct wk_buf *out);
    bool (*admits)(void *user, uint16_t node, wkim_slice introduction);
    void *user;
};

#define WK_RIDE_MS 400u /* a node's options.ride_ms */
#define WK_NODES_MAX 1024u /* node ids are below */
#define WK_SLOT_CONTROL 0xf000u /* the group that keeps the cluster's document: also a slot */

struct wk_cluster_options {
    uint64_t node_id;
    const struct wk_transport *transport; /* borrowed; NULL: there are no other nodes */
    struct wk_identity identity;
    /* The members of slots that do not exist yet, as generation << 16 | node id; empty: this node
     * alone.  Afterwards the configuration counts that was stored with the slot. */
    struct wk_raft_conf founders;
    uint32_t slot_count;
    struct wk_shard *shards;
    uint32_t n_shards;
    struct wk_store *store;
    struct wk_fs *log_fs;
    struct wk_readers *readers;
    /* For prefetch.h; stop them before wk_cluster_free.  NULL: shards read for themselves. */
    struct wk_readers *loaders;
    const struct wk_log *log;
    struct wk_slot_machine machine;
    /* Of WK_SLOT_CONTROL; borrowed.  With it a node has only the slots that wk_slot_open names.
     * NULL: there is no such group, and a node has all slots. */
    const struct wk_slot_machine *control;
    /* The cluster's feature level, or 0 before there is a cluster; borrowed.  Below the floor
     * (base/level.h), slots open and vote, but this node neither serves them nor calls them. */
    const _Atomic uint32_t *level;
    uint64_t request_ms;          /* a call to another node is answered by then; 0: 10 s */
    uint64_t ride_ms;             /* the longest wait of a command that rides; 0: none */
    uint64_t log_segment_bytes;   /* 0: WK_WAL_SEGMENT_BYTES */
    uint64_t log_bytes_max;       /* flush the store and drop log segments beyond this */
    uint64_t log_keep_ms;         /* but not what other members may lack; 0: ten minutes ... */
    uint64_t log_keep_bytes;      /* ... while the log is not longer than this; 0: 8 GiB */
    /* Writes that do not give room back are refused while less than this is free below data_dir,
     * or less than a twentieth of a small disk.  0: never. */
    uint64_t reserve_bytes;
    uint64_t unflushed_bytes_max; /* the most that a flush of the store writes; 0: unknown */
    uint64_t log_age_ms;          /* the log's files are emptied at this age; 0: never */
    bool disk_files;              /* keep BALLAST and DISK in data_dir */
    const char *data_dir;         /* borrowed */
    /* Any thread: WKIM_OK and the free and all bytes; NULL: ask the system */
    int (*space)(const char *dir, uint64_t *free_bytes, uint64_t *total_bytes);
    /* Called about once a second on the maintenance thread, until wk_cluster_refuse; may be NULL */
    void (*on_maintain)(void *user);
    void *maintain_user;
    bool sync;
    bool probes; /* idle disks and connections are tested (survey.h); needs loaders */
    /* For simulations: there are no threads, who made the cluster calls wk_wal_writer_run and
     * wk_maintain_run (driven.h). */
    bool driven;
    const struct wk_clock *clock; /* borrowed; NULL: the system's */
    struct wk_clocks *clocks;     /* borrowed; NULL: the nodes do not compare theirs */
    struct wk_read_memory *read_memory; /* borrowed; for the reads of other nodes; may be NULL */
};

/* Of one shard's slots; summed by wk_cluster_count. */
#define WK_CLUSTER_ERRORS 64 /* by -code */
struct wk_cluster_counters {
    uint64_t entries, commands;       /* proposed */
    uint64_t fast, slow;              /* entries answered within 500 ms, and later */
    uint64_t refused[WK_CLUSTER_ERRORS]; /* commands that did not enter the log */
    uint64_t elections_won, leaders_lost;
    uint64_t raft_messages;           /* sent */
    uint64_t quiet_slots;             /* replicas that get no ticks at present */
    uint64_t fetches, fetching;       /* given to the loaders; of them, not back yet */
    uint64_t calls_again, calls_unknown; /* given to another leader; answered with WKIM_EUNKNOWN */
    struct wk_histogram queue;        /* us from the proposal to the log's taking it */
    struct wk_histogram replicate;    /* us from there to the commit */
    struct wk_histogram commit;       /* us from there to rows and answers */
    struct wk_histogram propose;      /* us of all three, bounds in ms */
};
/* Any thread; adds to *out. */
void wk_cluster_count(const struct wk_cluster *c, struct wk_cluster_counters *out,
                      struct wk_wal_counters *log);
/* Most committed entries that a slot has still to apply, over all slots; slots that lead. */
uint64_t wk_cluster_apply_gap(const struct wk_cluster *c);

int wk_cluster_new(struct wk_cluster **out, const struct wk_cluster_options *opt,
                   struct wkim_error *err);
/* After the shard threads run: opens every slot on its shard. */
void wk_cluster_start(struct wk_cluster *c);
/* Gives away what this node leads and others could lead, now and later.  Returns how many slots are
 * left; ask again until there are none, or the time is over.  Each slot serves on until it has
 * settled (wk_slot_settle), for the first call's settle_ms at most.  One thread at a time */
uint32_t wk_cluster_leave(struct wk_cluster *c, uint64_t settle_ms);
/* The node begins to stop: commands that ride wait no longer.  Any thread */
void wk_cluster_end_rides(struct wk_cluster *c);
/* Before the shard threads stop: refuse calls; then wait until nothing is under way. */
void wk_cluster_refuse(struct wk_cluster *c);
/* After that: whether the slots that have no other voter are settled, as for a next leader, which
 * is this node again.  Ask until it is true, or the time is over.  One thread at a time */
bool wk_cluster_is_settled(struct wk_cluster *c);
uint64_t wk_cluster_calls(const struct wk_cluster *c); /* under way */
/* After the shard threads stopped. */
void wk_cluster_free(struct wk_cluster *c);

/* There is a link to the node, told before anything arrives over it: `link` is a number that no
 * earlier one to this node had, so that nothing which was meant for the old link overtakes what was
 * lost with it.  It is below 2^31; 0: there is none.  Nothing of an old link arrives once a new one
 * is told.  Any thread */
void wk_cluster_link(struct wk_cluster *c, uint16_t node, uint32_t link);
/* Who is no member of the cluster, whatever its id says, may ask; nothing else that it says counts.
 * Told before its link is; everybody is a member until then.  Any thread */
enum wk_standing {
    WK_STANDING_MEMBER,
    WK_STANDING_STRANGER, /* or a new member of which this node has not heard yet */
    WK_STANDING_REMOVED
};
void wk_cluster_set_standing(struct wk_cluster *c, uint16_t node, enum wk_standing standing);
enum wk_standing wk_cluster_standing(const struct wk_cluster *c, uint16_t node);
/* This node is a member of the cluster from now on.  With options.control it takes part in nothing
 * but WK_SLOT_CONTROL before: who it is linked with may be of another cluster.  Links begin anew,
 * so that both sides hear who the other one is.  Any thread */
void wk_cluster_belong(struct wk_cluster *c);
/* This node's data is an old copy, which has forgotten what it voted for and acknowledged.  From
 * now on it hears no other node and refuses writes; its links end.  False: it knew.  Any thread */
bool wk_cluster_outdate(struct wk_cluster *c);
bool wk_cluster_is_outdated(const struct wk_cluster *c);
#define WK_CLUSTER_OUTDATED                                                                        \
    "an old copy of the data was restored: keep it, and begin with an empty dataDir only if the "  \
    "others serve all slots"
/* While this node gives way to another cluster (node/peers/second_cluster.c), the slots that it
 * leads refuse writes: the two histories could never be put together.  Any thread */
void wk_cluster_set_apart(struct wk_cluster *c, bool is);
bool wk_cluster_is_apart(const struct wk_cluster *c);
bool wk_cluster_linked(const struct wk_cluster *c, uint16_t node); /* any thread */
/* When a link to the node last went, by the wall clock; 0: never.  Any thread */
uint64_t wk_cluster_link_lost_ms(const struct wk_cluster *c, uint16_t node);
/* When the latest link to the node came, by the shards' clock; 0: never.  Any thread */
uint64_t wk_cluster_link_made_ms(const struct wk_cluster *c, uint16_t node);
uint64_t wk_cluster_request_ms(const struct wk_cluster *c); /* options.request_ms, or its default */
/* The number of the link; 0: there is none, or the node is a stranger.  Any thread */
uint32_t wk_cluster_member_link(const struct wk_cluster *c, uint16_t node);
/* A frame of another node.  WKIM_EPROTO: it is damaged, close the link.  WKIM_ENOMEM: it is lost in
 * part, close the link.  Any shard */
int wk_cluster_receive(struct wk_cluster *c, uint16_t node, struct wk_blob *frame);
/* Who leads the slot, as far as this node has heard; 0: nobody is known. Any thread */
uint16_t wk_cluster_leader(const struct wk_cluster *c, uint32_t slot);
/* The same with its term, and how much of the slot's log this node has applied.  Any thread */
struct wk_slot_look {
    uint16_t leader;
    uint64_t term, committed, applied; /* 0: nothing, or there is no replica here */
    uint64_t lag; /* on the leader: applied entries that its slowest follower has not confirmed */
};
void wk_cluster_look(const struct wk_cluster *c, uint32_t slot, struct wk_slot_look *out);
/* The commit index that a leader last sent with entries or a snapshot.  Any thread */
uint64_t wk_cluster_announced(const struct wk_cluster *c, uint32_t slot);
/* The leader with a number that grows with every change.  Two nodes that have the same one mean the
 * same leadership. */
uint64_t wk_cluster_route(const struct wk_cluster *c, uint32_t slot, uint16_t *node);
bool wk_cluster_is_alone(const struct wk_cluster *c); /* there can be no other nodes */

uint32_t wk_slot_among(uint32_t count, wkim_slice key); /* in a cluster of `count` slots */
uint32_t wk_cluster_slot_of(const struct wk_cluster *c, wkim_slice key); /* crc32 mod slotCount */
struct wk_shard *wk_cluster_shard_of(const struct wk_cluster *c, uint32_t slot);
uint32_t wk_cluster_slot_count(const struct wk_cluster *c);
/* Whoever opens the store next has `n` slots.  It has data of none yet; the transaction is empty,
 * and committed. */
int wk_cluster_keep_slot_count(struct wk_store *store, struct wk_txn *txn, uint32_t n,
                               struct wkim_error *err);
/* Slots that take reads and writes, here or on another node. */
uint32_t wk_cluster_ready(const struct wk_cluster *c);
struct wk_store *wk_cluster_store(const struct wk_cluster *c);
struct wk_readers *wk_cluster_readers(const struct wk_cluster *c);
uint64_t wk_cluster_log_delay_ms(const struct wk_cluster *c); /* as wk_wal_writer_delay_ms */
void wk_cluster_log_stats(struct wk_cluster *c, struct wk_wal_stats *out);
/* As wk_wal_writer_scrub and wk_wal_writer_scrubbed.  Any thread */
void wk_cluster_log_scrub(struct wk_cluster *c);
bool wk_cluster_log_scrubbed(struct wk_cluster *c);
/* Flushes the store soon.  What earlier flushes covered leaves the log even if a member lacks it,
 * which then gets a copy of the slot.  Any thread */
void wk_cluster_log_release(struct wk_cluster *c);

/* Send the call to the leader of call->slot; done() comes exactly once.  From a shard thread or
 * (origin NULL) from any thread.  A call to a slot of the same shard may run before this returns.
 *
 * The changes of a shard to one subject (machine.subject) are made in their order, whoever leads.
 * WKIM_ENOLEADER: nobody led for 2 s, nothing was done.  WKIM_EUNKNOWN: see enum wk_call_kind. */
void wk_call_send(struct wk_cluster *c, struct wk_call *call);
/* The same for what only the present leader has use for, on its own behalf: WKIM_ENOTLEADER when
 * this node does not lead the slot, or no more. */
void wk_slot_send(struct wk_slot *s, struct wk_call *call);
/* To a node, this one too, whoever leads call->slot, which only says which shard takes the call
 * here and there.  Calls of one shard to one slot arrive in their order.  They wait for their
 * answers without end, and are never repeated.  WKIM_EAGAIN: there is no link to the node.
 * WKIM_EBUSY: it has 64 MiB of requests to answer.  Neither was sent.  WKIM_EUNKNOWN: the link
 * went. */
void wk_call_send_node(struct wk_cluster *c, struct wk_call *call, uint16_t node);
/* Half of what this shard may have asked of the node is without an answer.  @shard s */
bool wk_cluster_is_crowded(const struct wk_cluster *c, const struct wk_shard *s, uint16_t node);
/* What *c->waiting says, or 0.  Any thread that holds the call: its caller may go meanwhile. */
size_t wk_call_waiting(const struct wk_call *c);
/* Answer a call that a handler kept.  With other voters it leaves when a majority has confirmed
 * that this node still leads (confirm.c).  @shard of the slot */
void wk_call_finish(struct wk_call *c);
/* Handlers and machine: put the held call's command into the next entry. */
void wk_slot_propose(struct wk_slot *s, struct wk_call *c);
/* Why a command that adds data would be refused now, such as WKIM_ENOSPC; or WKIM_OK.  @shard */
int wk_slot_write_refusal(const struct wk_slot *s);

/* This node has a replica of the slot from now on, as the Raft member generation << 16 | node id.
 * When nothing is stored of it, it begins with the members `first` at `term`; with none it waits
 * for the leader to tell.  @shard */
void wk_slot_open(struct wk_slot *s, uint64_t member, const struct wk_raft_conf *first,
                  uint64_t term);
bool wk_slot_is_open(const struct wk_slot *s); /* @shard */
uint64_t wk_slot_member(const struct wk_slot *s); /* as which it was opened.  @shard */
/* The replica is not wanted here any more: once the leader says that its group has given it up, its
 * rows and its log leave this node.  Ask again until it is not open.  @shard */
void wk_slot_retire(struct wk_slot *s);
/* The same without asking, for a group that came to nothing; it need not be open.  True: nothing
 * of it is left; else ask again.  @shard */
bool wk_slot_drop(struct wk_slot *s);
/* The replica cannot begin from its own log, and others have votes: retire it and open it again.
 * Until it has left, its leader gives it up: then members are not to be added.  @shard */
bool wk_slot_is_unfit(const struct wk_slot *s);
bool wk_slot_gives_up(const struct wk_slot *s);
/* It has left this node once: who founded the slot counts no more here.  Any thread */
bool wk_slot_retired(const struct wk_slot *s);
/* Store or log hold something of a replica, so that it may have a vote.  @shard */
bool wk_slot_has_data(const struct wk_slot *s);
/* False: there is no replica, or none that works. @shard */
bool wk_slot_status(const struct wk_slot *s, struct wk_raft_status *out);
/* The leader moves the members of the slot to `to`, which differs by one: one learner more, one
 * learner that gets a vote or loses it, or one member less.  WKIM_OK: it is in the log; WKIM_EBUSY:
 * ask again later; WKIM_ENOTLEADER; WKIM_EINVAL.  @shard */
int wk_slot_change(struct wk_slot *s, const struct wk_raft_conf *to);
/* Another voter is to lead the slot: the one on `node`, or with 0 whoever has most of the log.
 * Calls wait for it and follow.  WKIM_OK: it is asked; that may fail without harm.
 * WKIM_ENOTLEADER, WKIM_EBUSY (one is asked already), WKIM_EAGAIN (no such voter answers).  @shard
 * of the slot */
int wk_slot_hand_over(struct wk_slot *s, uint16_t node);
/* Of the storage of a node, the better first.  The numbers are on the wire. */
enum wk_health {
    WK_HEALTH_WELL,
    WK_HEALTH_DAMAGED, /* some rows cannot be read; the slots that do not need them work */
    WK_HEALTH_FAILING, /* it cannot write */
    WK_HEALTHS
};
/* What the other node has just said.  Unless it is well it declines to lead, and also when its
 * storage is slow.  now_ms: monotonic.  Any thread */
enum wk_health wk_cluster_health(const struct wk_cluster *c, uint16_t node, uint64_t now_ms);
bool wk_cluster_declines_lead(const struct wk_cluster *c, uint16_t node, uint64_t now_ms);
/* Before a planned hand-over to `node`; ask again at least once a second until it is true.  True:
 * what was applied before the first question at which the heir was there is settled
 * (machine.settle), or wait_ms have passed since.  @shard */
bool wk_slot_settle(struct wk_slot *s, uint16_t node, uint64_t wait_ms);
/* Call when `level` of the options has risen, so that what has waited for it goes on.  @shard */
void wk_slot_level_raised(struct wk_slot *s);
/* If calls reach no leader of the slot, asks these nodes whether one of them leads it.  @shard */
void wk_slot_find_leader(struct wk_slot *s, const uint16_t *nodes, uint32_t n);

uint32_t wk_slot_id(const struct wk_slot *s);
/* A number of the machine that is stored with the applied index.  Set in apply(); undo() finds the
 * one before the round.  @shard */
uint64_t wk_slot_mark(const struct wk_slot *s);
void wk_slot_set_mark(struct wk_slot *s, uint64_t mark);
/* In apply(): later entries wait until this one is in the store and round_end() has come. */
void wk_slot_end_round(struct wk_slot *s);
uint64_t wk_slot_mark_age_us(const struct wk_slot *s); /* it was set at least so long ago */
uint64_t wk_slot_term(const struct wk_slot *s); /* in which this node leads it; 0: not.  @shard */
struct wk_shard *wk_slot_shard(const struct wk_slot *s);
struct wk_cluster *wk_slot_cluster(const struct wk_slot *s);
struct wk_store *wk_slot_store(const struct wk_slot *s);
void *wk_slot_state(const struct wk_slot *s); /* of the machine */
void wk_slot_set_state(struct wk_slot *s, void *state);
struct wk_slot *wk_cluster_slot(const struct wk_cluster *c, uint32_t slot);
#endif
