/* A node's part in its cluster: it founds or finds one, keeps a copy of the cluster's document
 * (lib/members), and brings the slots of this node where the document wants them.
 *
 * A few nodes are the controller: the document is the state of their Raft group, WK_SLOT_CONTROL.
 * All others ask the controller's leader what has changed, and tell it how their slots are. */
#ifndef WK_CONTROL_CONTROL_H
#define WK_CONTROL_CONTROL_H
#include "base/clock.h"
#include "base/logger.h"
#include "cluster/cluster.h"
#include "control/status.h"
#include "members/note.h"

/* Operations of WK_SLOT_CONTROL, of them CHANGE in its log: never reuse a number. */
enum wk_control_op {
    WK_CONTROL_PULSE = 1,  /* what a node tells of itself, and what it has of the document */
    /* A command on the document, for the controller's leader; the answer to who is refused is the
     * reason. */
    WK_CONTROL_CHANGE = 2,
    WK_CONTROL_ASK = 3,    /* the same for any node, which passes it on */
    WK_CONTROL_RECOVER = 4 /* a step of a recovery, for a node (survivor.h) */
};


struct wk_control;
struct wk_control_options {
    struct wk_members_node self;   /* uuid, generation and state do not count */
    const uint16_t *list;          /* ids of cluster.initNodes, borrowed during wk_control_new */
    uint32_t n_list;               /* 0: this node only joins */
    const uint16_t *last;          /* as wk_found_options.last, borrowed likewise */
    uint32_t n_last;
    uint32_t listens_ms;           /* an empty node waits so long to be dialled before it founds */
    uint32_t replicas;             /* of a slot, in a cluster that is founded */
    struct wk_shard *shards;
    uint32_t n_shards;
    struct wk_store *store;
    const struct wk_log *log;
    const struct wk_clock *clock; /* borrowed; NULL: the system's */
    /* Who belongs to the cluster, where they are, or what this node says of itself has changed.
     * NULL: nobody cares.  @a shard */
    void (*changed)(void *user, const struct wk_members *m);
    /* Whether this node has started too recently to miss the leader of a group with this place.
     * NULL: never.  @a shard */
    bool (*awaits_election)(void *user, const struct wk_members_place *place);
    bool (*has_served)(void *user); /* It has been ready once.  Given with awaits_election. */
    /* Appends the addresses of a node of the list, each after a blank.  May be NULL.  @a shard */
    void (*addresses)(void *user, uint16_t id, struct wk_buf *out);
    /* Whether the node runs although it has no link, because one side refuses the other; and why.
     * NULL: never.  Any thread */
    bool (*refuses)(void *user, uint16_t id, struct wkim_error *why);
    uint32_t contact_ms; /* so long after its start, every node that runs has dialled this one */
    void *user;
    /* Appends the command of operation mark_op that gives a slot this content epoch, and makes its
     * channels skip so many more sequence numbers; or nothing, if the slot needs none.  May be
     * NULL.  @shard of the slot */
    int (*mark)(struct wk_slot *s, uint64_t epoch, uint64_t skip, struct wk_buf *out);
    uint16_t mark_op;
};

/* Whether a node with this store has belonged to a cluster, as far as others could join it. */
int wk_control_belonged(struct wk_store *store, bool *out, struct wkim_error *err);
/* The id that a node took without being told one; 0: none. */
int wk_control_kept_id(struct wk_store *store, uint16_t *out, struct wkim_error *err);
int wk_control_keep_id(struct wk_store *store, uint16_t id, struct wkim_error *err); /* on disk */
/* Reads what the node knows of itself, and counts this start.  Before wk_cluster_new, whose option
 * `control` is wk_control_machine. */
int wk_control_new(struct wk_control **out, const struct wk_control_options *opt,
                   struct wkim_error *err);
/* The node has data of its own, and belongs to no cluster yet.  Any thread */
bool wk_control_holds(const struct wk_control *k);
/* The node has neither data of its own nor a cluster's metadata.  Ask before wk_control_start. */
bool wk_control_is_new(const struct wk_control *k);
const struct wk_slot_machine *wk_control_machine(const struct wk_control *k);
/* Behind wk_cluster_start.  WKIM_OK, WKIM_ENOMEM, or WKIM_EDENIED: the data fits no node of its
 * cluster. */
int wk_control_start(struct wk_control *k, struct wk_cluster *c, struct wkim_error *err);
/* Nothing happens by itself any more.  The shards' threads are gone, the cluster is still there. */
void wk_control_stop(struct wk_control *k);
void wk_control_free(struct wk_control *k); /* behind wk_cluster_free and what it posted */

/* The node's folder was empty and its cluster has another number of slots, which is stored now: it
 * can join when it starts the next time, and does nothing until then.  Any thread */
bool wk_control_wants_restart(const struct wk_control *k);
/* It was removed, or other data has taken its id: it never serves again.  Any thread */
bool wk_control_is_out(const struct wk_control *k);
/* WKIM_ECONFIG: its data is that of a member with another id.  Any thread */
int wk_control_check_id(struct wk_control *k, struct wkim_error *err);

/* What an empty node waits for, as far as the operator can decide about it. */
enum wk_control_wait_kind {
    WK_CONTROL_WAITS_NOT,
    WK_CONTROL_WAITS_FOR_NODES,    /* to create a cluster */
    WK_CONTROL_WAITS_FOR_OLD_DATA, /* the controller refuses to replace it */
    WK_CONTROL_WAITS_FOR_MAJORITY  /* of the controller, which could admit it: that has no end */
};
struct wk_control_wait {
    enum wk_control_wait_kind kind;
    struct wk_note awaited;
};
struct wk_control_wait wk_control_wait(struct wk_control *k); /* any thread */
/* Whether this node leads the group, and has found its members to be those of the newest metadata.
 * Any thread */
bool wk_control_is_as_placed(struct wk_control *k, uint32_t slot);
/* Ends the wait at the next beat, if it is still of this kind.  Any thread */
void wk_control_proceed(struct wk_control *k, enum wk_control_wait_kind kind);
/* A member discards the founders that its cluster still awaits.  Any thread */
void wk_control_discard_awaited(struct wk_control *k);

/* A node that wants a link says who it is: KNOWN, NEW and REPLACES may have one; the others are
 * told why not.  Only a proved claim is remembered: one before each wk_cluster_link.  Any thread */
enum wk_members_verdict wk_control_meet(struct wk_control *k, const struct wk_members_claim *c,
                                        bool proved, struct wkim_error *err);
/* The claim that an earlier start of this node had met last.  Before wk_control_start */
void wk_control_met_before(struct wk_control *k, const struct wk_members_claim *c);
/* Others reach this node there, as one of them has shown.  Any thread */
void wk_control_reached(struct wk_control *k, const char *address);
/* What this node says of itself to others.  Any thread */
void wk_control_self(struct wk_control *k, struct wk_members_claim *out);

/* The document as this node has it; not founded: it waits.  Owned: wk_members_fini.  WKIM_OK or
 * WKIM_ENOMEM.  Any thread */
int wk_control_document(struct wk_control *k, struct wk_members *out);

/* The WK_RELEASE that another member ran when it was last seen; 0: unknown.  Any thread */
uint32_t wk_control_release(struct wk_control *k, const struct wk_members_node *n);
/* Whether that member was last seen with other data than `n` has on record.  Any thread */
bool wk_control_has_new_data(struct wk_control *k, const struct wk_members_node *n);
/* WKIM_OK if every member is reachable and supports the level; else err names one.  Any thread */
int wk_control_check_level(struct wk_control *k, const struct wk_members *m, uint32_t level,
                           struct wkim_error *err);

/* What this node knows of a cluster, which may be itself alone. */
struct wk_control_view {
    const struct wk_cluster *cluster;
    const struct wk_members *m;
    struct wk_control *peers; /* knows the releases of the others; NULL: there are none */
    uint16_t self;
    uint32_t control; /* its leader counts as the controller: WK_SLOT_CONTROL if there is one */
};
/* Owned: wk_status_free.  NULL: no memory.  Any thread */
struct wk_status *wk_control_status(const struct wk_control_view *v);
/* The same view in numbers.  A member without a link is offline, whatever else it is. */
enum { WK_NODES_ONLINE, WK_NODES_OFFLINE, WK_NODES_JOINING, WK_NODES_LEAVING, WK_NODES_STATES };
struct wk_control_counts {
    uint64_t nodes[WK_NODES_STATES];
    uint64_t is_controller, leaderless_slots, replica_lag;
};
void wk_control_count(const struct wk_control_view *v, struct wk_control_counts *out);
/* Appends what is waited for, as notes in JSON with commas between them: before there is a cluster
 * by this node, afterwards by anybody.  Any thread */
void wk_control_waits(struct wk_control *k, struct wk_buf *out);
#endif
