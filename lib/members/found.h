/* What an empty node does: it joins a cluster, creates one, or waits.
 *
 * A node without data cannot know whether it is new, has lost its disk, or only lacks a mount.  So
 * the nodes tell each other what they hold, and one function decides (found_decide):
 *
 *   a member of a cluster answers                            join; the controller judges a
 *                                                            replacement (wk_members_permit)
 *   a member that it remembers or has heard does not answer  wait
 *   it remembers nothing, and a listed node does not answer  wait
 *   a node that answers waits for one of these reasons       wait
 *   most of cluster.initNodes answer and are empty           create the cluster with them
 *   all remembered members are empty, and no list suffices   the lowest id creates it alone
 *   the operator has ended the wait (wk_found_proceed)       this node creates it alone
 *
 * Nodes with the same list run the controller's Raft group with a configuration that follows from
 * the list alone.  So there is one log, whoever starts when, and its first leader writes
 * WK_MEMBERS_FOUND into it: one list makes one cluster.  Only the ids of a list count.  A node
 * creates a cluster alone only once the others have nominated it, and they then join it.
 *
 * Always: no node begins a cluster while a member of one answers.  Unless it was told to, none does
 * so while a node that may have data is silent.
 *
 * Pure: no clock, no I/O.  One thread at a time. */
#ifndef WK_MEMBERS_FOUND_H
#define WK_MEMBERS_FOUND_H
#include "members/members.h"
#include "members/note.h"

#define WK_FOUND_ELECTORS_MAX 15u /* the lowest ids of a longer list */

struct wk_found;
struct wk_found_options {
    uint16_t id;
    const uint16_t *list; /* borrowed: ids of cluster.initNodes; this node alone without the key */
    uint32_t n_list;      /* 0: cluster.seed is set, this node only joins */
    const uint16_t *last; /* borrowed: the members of its last cluster that stored data */
    uint32_t n_last;      /* at most WK_MEMBERS_NODES_MAX; 0: it remembers none */
    wkim_slice stored;    /* what wk_found_store gave before a restart; empty: nothing */
};
int wk_found_new(struct wk_found **out, const struct wk_found_options *opt, struct wkim_error *err);
void wk_found_free(struct wk_found *f);

/* What this node tells the others, in its hello and whenever wk_found_next has said `tell`.  A
 * founded document: the node belongs to its cluster. */
void wk_found_notes(const struct wk_found *f, const struct wk_members *m, struct wk_buf *out);

/* A node told about itself.  WKIM_EPROTO: damaged.  WKIM_EEXIST: it came back with other data while
 * the cluster is being founded, err says what to do: do not speak with it. */
int wk_found_heard(struct wk_found *f, const struct wk_members_claim *from, wkim_slice notes,
                   struct wkim_error *err);
void wk_found_lost(struct wk_found *f, uint16_t id); /* its link went down */

struct wk_found_next {
    /* Run the controller's group with `conf`, this node votes in it.  Where it has no state yet, it
     * begins at a term made of the clock (Unix time in s): if this node has lost its data, it gave
     * its votes in lower ones. */
    bool runs;
    bool drops;    /* it gave up: what it has of that group goes before it asks to join */
    bool store;    /* before that: make wk_found_store durable; set until it is called */
    bool tell;     /* the notes have changed */
    uint16_t join; /* ask this node for WK_MEMBERS_JOIN; 0: nobody */
    struct wk_raft_conf conf;
};
/* The cluster to join was founded from this node's list and awaits it (WK_MEMBERS_AWAITED): it
 * takes the vote that it has by the list, which may be the one that the others lack.  True: it
 * does from now on, and wk_found_next says how. */
bool wk_found_come(struct wk_found *f);
/* A node of the list belongs to another cluster, and this one had begun to found before it heard
 * so.  It gives up if it has `followed` no leader of the group, or if too few are left for one.
 * True: it has no list any more and only joins, also after a restart.  To the group that is a node
 * which stopped for ever. */
bool wk_found_give_up(struct wk_found *f, bool followed);
/* Whether the node waits, and wk_found_proceed would end that.  *awaited gets the silent nodes. */
bool wk_found_can_proceed(const struct wk_found *f, struct wk_note *awaited);
/* Gives up on the silent nodes.  It is not stored, and ends if a member of a cluster answers. */
void wk_found_proceed(struct wk_found *f);
/* What to do now; once it runs, it runs until the document is there or it gives up. */
void wk_found_next(struct wk_found *f, struct wk_found_next *out);
void wk_found_store(struct wk_found *f, struct wk_buf *out);

/* Whether messages of the controller's group count that come from a node which the document does
 * not know.  Another list makes another group. */
bool wk_found_admits(const struct wk_found *f, uint16_t id);

/* The first leader of the group founds the cluster with these: itself and who answers, then those
 * of the list who are awaited.  Returns how many answer; *n: all, at most WK_MEMBERS_NODES_MAX. */
uint32_t wk_found_nodes(const struct wk_found *f, uint16_t *out, uint32_t *n);
uint64_t wk_found_origin(const struct wk_found *f); /* of the list, for the command */
uint64_t wk_found_origin_of(const uint16_t *sorted_list, uint32_t n);

void wk_found_waits(const struct wk_found *f, struct wk_notes *out);
#endif
