/* What nodes say to each other about slots: items, gathered per round of a shard, so that one frame
 * carries all that a round has for a node.
 *
 * An item is u8 kind, u32 slot, u32 length, bytes.  Its slot names the shard that takes it.  The
 * transport brings frames of one class to a node in their order, or tells that the link went. */
#ifndef WK_CLUSTER_WIRE_H
#define WK_CLUSTER_WIRE_H
#include "base/buf.h"
#include "cluster/cluster.h"

/* Part of the protocol between nodes: never reuse a number. */
enum wk_wire_kind {
    WK_WIRE_RAFT = 1,   /* a message of the consensus core (raft.h) */
    WK_WIRE_CALL = 2,  /* a question to the leader of the slot, or to this node */
    WK_WIRE_ANSWER = 3,
    WK_WIRE_LED = 4,    /* u64 term, u8 whether the sender leads the slot in it and takes calls */
    WK_WIRE_MEMBER = 5, /* u64 member, u64 number, u8 unfit: is it still one? (retire.c) */
    WK_WIRE_OUT = 6,    /* the same, u64 entry by which it was none any more */
    WK_WIRE_SEED = 7,   /* a question for the rows of the slot (seed.h) */
    WK_WIRE_PART = 8,
    WK_WIRE_WHO = 9,    /* if the receiver leads the slot, it wakes and sends LED.  Empty, or
                         * a u64 term: if it no longer leads in that one, LED says so */
    WK_WIRE_STOPS = 10, /* empty: the sender stops, and wants no leadership while this link lasts */
    WK_WIRE_SICK = 11,  /* u8 enum wk_health of the sender; well: it is slow; again each second.
                         * Then u8 enum wk_space_level */
    WK_WIRE_ALL_HAVE = 12, /* u64 index up to which every member has the log */
    WK_WIRE_BEAT = 13,  /* empty: all shards of the sender tick (quiet.c) */
    WK_WIRE_REPORT = 14, /* the sender's links and sync time (survey.c) */
    WK_WIRE_TUNNEL = 15, /* a whole frame to or from a relay (tunnel.c) */
    WK_WIRE_CLOCK = 16, /* clocks_probe.c */
    WK_WIRE_PROBE = 20, /* a whole frame that tests a connection (path.c) */
    WK_WIRE_VERIFY = 21, /* checksum.c */
    /* Of confirm.c: */
    WK_WIRE_READ = 24,    /* u64 member that will witness the answer, then as CALL */
    WK_WIRE_CONFIRM = 25, /* u64 term, u64 round: does the receiver follow the sender? */
    WK_WIRE_FOLLOWS = 26, /* the same, u64 member: it does */
    WK_WIRE_STANDING = 27, /* of the sender's replicas (standing.c) */
    /* Each of these has the u64 number of the next call, and sets one of its members: */
    WK_WIRE_REFUSABLE = 28,   /* wk_call.memory: an answer that does not fit may be refused */
    WK_WIRE_SHARES_SYNC = 29, /* wk_call.rides, which is the public can_wait */
    WK_WIRE_KINDS
};

#define WK_WIRE_FRAME_BYTES 262144u /* a frame leaves when it has more */
#define WK_WIRE_ITEM_BYTES_MAX 67108864u

struct wk_wire;
/* Who hears that a link went or came.  @every shard */
struct wk_wire_events {
    void (*lost)(struct wk_cluster *c, struct wk_shard *s, uint16_t node); /* first */
    void (*changed)(struct wk_cluster *c, struct wk_shard *s, uint16_t node, bool went, bool came);
};
int wk_wire_new(struct wk_wire **out, struct wk_cluster *c, struct wk_wire_events told);
void wk_wire_free(struct wk_wire *w); /* after the shard threads stopped */

/* Begin an item and append its bytes to the result, then wk_wire_end.  What does not fit into
 * memory is dropped with its frame, as if the link had lost it.  The frame leaves at the end of
 * the round.  @shard */
struct wk_buf *wk_wire_begin(struct wk_wire *w, struct wk_shard *s, uint16_t node,
                             enum wk_link_class class, enum wk_wire_kind kind, uint32_t slot);
void wk_wire_end(struct wk_wire *w, struct wk_shard *s);
/* The number of the link to the node, as the shard knows it; 0: there is none, and items for it are
 * dropped. */
uint32_t wk_wire_link(const struct wk_wire *w, const struct wk_shard *s, uint16_t node);

/* Who takes items of a kind.  bytes: borrowed.  @shard of the slot */
typedef void (*wk_wire_taker)(struct wk_cluster *c, uint32_t slot, uint16_t node,
                              wkim_slice bytes);
void wk_wire_take(struct wk_wire *w, enum wk_wire_kind kind, wk_wire_taker taker);
/* Who hears, before the slots do, that a link came or went.  @every shard */
typedef void (*wk_wire_watcher)(struct wk_cluster *c, struct wk_shard *s, uint16_t node);
void wk_wire_watch(struct wk_wire *w, wk_wire_watcher watcher);
#endif
