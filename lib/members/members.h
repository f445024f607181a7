/* The cluster's document: who belongs to the cluster and where every slot is meant to live.
 *
 * The controller, a Raft group of a few nodes, applies commands to it; all other nodes hold a copy
 * that they bring up to date by what changed since theirs.  The same commands give the same
 * document everywhere.  Nothing else remembers what is under way: who comes to lead the controller
 * or a slot looks at the document, compares it with what is there, and goes on.
 *
 * A node is named by its id (1..1023).  Its Raft member id is generation << 16 | id: a node that
 * comes back without its data gets the next generation, so that votes it has forgotten do not
 * count.
 *
 * Pure: no clock, no I/O, no threads.  A document belongs to one thread at a time. */
#ifndef WK_MEMBERS_MEMBERS_H
#define WK_MEMBERS_MEMBERS_H
#include "base/blob.h"
#include "base/buf.h"
#include "base/error.h"
#include "base/limits.h"
#include "raft/raft.h"

#define WK_MEMBERS_NODES_MAX 128u  /* that are not removed */
#define WK_MEMBERS_REPLICAS_MAX 9u /* of a slot; odd */
#define WK_MEMBERS_WEIGHT_MAX 1000u
#define WK_MEMBERS_ZONE_BYTES 64u /* texts with their final NUL */
#define WK_MEMBERS_API_BYTES 264u
#define WK_MEMBERS_ADDRESSES_BYTES 1024u
#define WK_MEMBERS_UUID_BYTES 16u
#define WK_MEMBERS_CONTROL 0xf000u    /* the controller, where a slot is named */
#define WK_MEMBERS_BYTES_MAX 4194304u /* an encoded document or command */

/* Stored: never reuse a number. */
enum wk_members_state {
    WK_MEMBERS_JOINING = 1, /* has its place, does not hold the document yet */
    WK_MEMBERS_ACTIVE = 2,
    WK_MEMBERS_LEAVING = 3, /* its replicas move elsewhere */
    WK_MEMBERS_REMOVED = 4, /* kept, so that its id gets a new generation */
    WK_MEMBERS_AWAITED = 5  /* of cluster.initNodes; replicas wait for it, it has not come yet */
};

struct wk_members_node {
    uint64_t changed; /* version of the document that changed it last */
    uint16_t id;
    uint8_t state;   /* enum wk_members_state */
    bool absent;     /* LEAVING, and was AWAITED before: wk_members_awaits */
    uint16_t weight; /* share of replicas; 0: holds none */
    uint32_t generation;
    uint32_t level;                      /* highest feature level that it can write */
    uint8_t uuid[WK_MEMBERS_UUID_BYTES]; /* made with its data */
    char zone[WK_MEMBERS_ZONE_BYTES];
    char api[WK_MEMBERS_API_BYTES];             /* HTTP base, for display and tools */
    char addresses[WK_MEMBERS_ADDRESSES_BYTES]; /* host:port, separated by blanks, best first */
    struct wk_blob *more; /* fields of a newer version, kept as they came; NULL: none */
};

/* A record by itself, as nodes tell of themselves. */
void wk_members_node_encode(struct wk_buf *out, const struct wk_members_node *n);
/* Owned: wk_members_node_fini.  WKIM_OK, EPROTO or ENOMEM; *out is empty then. */
int wk_members_node_decode(struct wk_members_node *out, wkim_slice in);
void wk_members_node_fini(struct wk_members_node *n);

/* Where a slot is meant to live.  Of an odd number of nodes all vote; of an even number the last
 * one is a learner: one more voter would only be one more that may not fail. */
struct wk_members_place {
    uint16_t wanted[WK_MEMBERS_REPLICAS_MAX];
    uint8_t n_wanted;
    uint16_t leader; /* preferred; 0: none */
};

struct wk_members_slot {
    uint64_t changed;
    struct wk_members_place place;
    /* The Raft members that the slot began with, in the order of its first place.  None: it is not
     * placed yet, and does not exist. */
    uint64_t first[WK_MEMBERS_REPLICAS_MAX];
    uint8_t n_first;
    bool placed; /* an operator chose the nodes: they are not moved for balance */
    bool led;    /* an operator chose the leader */
    struct wk_blob *more;
};

struct wk_members {
    uint8_t cluster[WK_MEMBERS_UUID_BYTES]; /* zeros: not founded */
    uint64_t version; /* grows by one with each change; a recovery begins a new era (wk_era) */
    uint64_t origin;  /* wk_found_origin() of the list that it was founded from */
    uint64_t epoch;   /* the content epoch that the last recovery gave all slots; 0: none */
    uint32_t level;   /* feature level: nothing above it is written by anybody */
    uint8_t replicas; /* of a slot, as far as there are nodes; odd */
    uint32_t n_nodes, n_slots;
    struct wk_members_node *nodes; /* by id */
    struct wk_members_slot *slots;
    struct wk_members_slot control;
    struct wk_blob *more;
};

void wk_members_init(struct wk_members *m);
void wk_members_fini(struct wk_members *m);
int wk_members_copy(struct wk_members *out, const struct wk_members *m); /* WKIM_OK or ENOMEM */

bool wk_members_founded(const struct wk_members *m);
/* NULL: the document does not know it. */
const struct wk_members_node *wk_members_node(const struct wk_members *m, uint16_t id);
/* A slot or WK_MEMBERS_CONTROL; NULL: there is no such slot. */
const struct wk_members_slot *wk_members_slot(const struct wk_members *m, uint32_t slot);
static inline uint64_t wk_members_id(const struct wk_members_node *n)
{
    return (uint64_t)n->generation << 16 | n->id;
}
/* A node of cluster.initNodes that has not come: nobody has its uuid, and who comes under its id
 * has its votes.  They count also while it leaves. */
static inline bool wk_members_awaits(const struct wk_members_node *n)
{
    return n->state == WK_MEMBERS_AWAITED || (n->state == WK_MEMBERS_LEAVING && n->absent);
}
/* Whether data with this uuid would take the place of data that the cluster counts on. */
static inline bool wk_members_is_replaced_by(const struct wk_members_node *n, const uint8_t *uuid)
{
    return n->state != WK_MEMBERS_REMOVED && !wk_members_awaits(n) &&
           memcmp(n->uuid, uuid, sizeof(n->uuid)) != 0;
}
static inline uint32_t wk_members_voters(uint32_t n_wanted)
{
    return n_wanted > 0 && n_wanted % 2 == 0 ? n_wanted - 1 : n_wanted;
}
bool wk_members_place_has(const struct wk_members_place *p, uint16_t node);
/* The Raft configurations that the slot is meant to have, and that it began with. */
void wk_members_conf(const struct wk_members *m, const struct wk_members_place *p,
                     struct wk_raft_conf *out);
void wk_members_first(const struct wk_members_slot *s, struct wk_raft_conf *out);

/* What changed after version `since`; 0: the whole document. */
void wk_members_encode(const struct wk_members *m, uint64_t since, struct wk_buf *out);
/* The document that `in` makes of `base` (NULL: of nothing; unchanged).  WKIM_EPROTO: damaged;
 * WKIM_EAGAIN: it continues a newer document than base, ask for more; WKIM_EVERSION: written by a
 * release that this one cannot follow; WKIM_ENOMEM.  *out is set only with WKIM_OK. */
int wk_members_decode(struct wk_members *out, const struct wk_members *base, wkim_slice in,
                      struct wkim_error *err);

/* Commands.  Stored: never reuse a number. */
enum wk_members_op {
    WK_MEMBERS_FOUND = 1,     /* cluster, origin, n_slots, replicas, level, nodes; holds */
    WK_MEMBERS_JOIN = 2,      /* nodes (one), replaces; also a known node with new addresses */
    WK_MEMBERS_ACTIVATE = 3,  /* node: it holds the document */
    WK_MEMBERS_LEAVE = 4,     /* node: its replicas move elsewhere */
    WK_MEMBERS_STAY = 5,      /* node: it does not leave after all */
    WK_MEMBERS_REMOVE = 6,    /* node; force: though replicas are meant to be on it */
    WK_MEMBERS_PLACE = 7,     /* seen, places: the planner's */
    WK_MEMBERS_LEAD = 8,      /* slot, to: who is to lead it; 0: the planner decides again */
    WK_MEMBERS_MOVE = 9,      /* slot, node, to: its replica; 0, 0: the planner decides again */
    WK_MEMBERS_LEVEL = 10,    /* level; 0: the highest that all nodes can write */
    WK_MEMBERS_REPLICAS = 11, /* replicas */
    WK_MEMBERS_OPS
};

struct wk_members_placed {
    uint32_t slot;
    struct wk_members_place place;
};

/* Fields that the operation does not name are not written. */
struct wk_members_command {
    uint8_t op;
    bool holds;    /* FOUND: the one node has the slots already, with their data */
    bool founding; /* JOIN: it took part in the founding and keeps generation 0 */
    bool force;    /* JOIN: it replaces a member without the safety check */
    uint8_t cluster[WK_MEMBERS_UUID_BYTES];
    uint64_t origin;
    uint32_t n_slots, replicas, level;
    uint32_t replaces; /* JOIN with a new uuid: the generation that it saw under its id */
    uint64_t seen;     /* version of the document that the planner looked at */
    uint16_t node, to;
    uint32_t slot;
    /* Borrowed.  Of its state only AWAITED counts, in FOUND; generation and changed do not. */
    const struct wk_members_node *nodes;
    uint32_t n_nodes;
    const struct wk_members_placed *places;
    uint32_t n_places;
};
void wk_members_command(struct wk_buf *out, const struct wk_members_command *c);

/* Any bytes have a result, the same on every node.  WKIM_OK: done, or it was so already.  Refused,
 * nothing changed: EPROTO, EINVAL, ENOTFOUND, EEXIST, EDENIED, ETOOBIG, EAGAIN (PLACE: the document
 * has moved on, plan again); err says why in words for the operator.  WKIM_EVERSION: a newer
 * release wrote the command; to skip it would make another document: stop.  WKIM_ENOMEM: nothing
 * changed, apply it again. */
int wk_members_apply(struct wk_members *m, wkim_slice command, struct wkim_error *err);

/* Who is it that presents himself under a node id? */
#define WK_MEMBERS_EARLIER_BOOTS 32
struct wk_members_claim {
    uint16_t id;
    uint8_t uuid[WK_MEMBERS_UUID_BYTES];
    uint8_t cluster[WK_MEMBERS_UUID_BYTES]; /* zeros: none yet */
    uint64_t boot;                          /* grows with each start; as a rule its Unix time, ms */
    uint64_t earlier[WK_MEMBERS_EARLIER_BOOTS]; /* boots in its data, newest first; then 0 */
    uint64_t log_position; /* what is durable of its log; grows while the data lives */
    uint32_t level, release, generation; /* as in its hello */
};
struct wk_members_known {         /* what the asked node has heard under that id before */
    bool answers;                 /* on another connection, within the last 3 s */
    struct wk_members_claim last; /* highest boot and log position; id 0: never heard */
};
enum wk_members_verdict {
    WK_MEMBERS_KNOWN,       /* a member */
    WK_MEMBERS_NEW,         /* may join */
    WK_MEMBERS_REPLACES,    /* may join: the id has new data, the old one counts as removed */
    WK_MEMBERS_TWICE,       /* another node answers under the id: refuse */
    WK_MEMBERS_ROLLED_BACK, /* its data is older than it has told, or than a recovery: refuse */
    WK_MEMBERS_GONE,        /* was removed: refuse */
    WK_MEMBERS_RENAMED,     /* its data belongs to another node id: refuse */
    WK_MEMBERS_FOREIGN,     /* of another cluster: refuse */
    WK_MEMBERS_TOO_OLD      /* cannot write what the cluster writes: refuse */
};
/* err: why, for all but KNOWN and NEW. */
enum wk_members_verdict wk_members_identify(const struct wk_members *m,
                                            const struct wk_members_claim *c,
                                            const struct wk_members_known *known,
                                            struct wkim_error *err);
#endif
