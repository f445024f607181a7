/* The rules of `wkim-server recover`: whether survivors may continue the cluster, and how.
 *
 * One function judges the survivors' reports.  The command calls it before each of its steps, and
 * `status` takes its advice from it.  Nothing records how far a recovery has come: an unfinished
 * one shows as metadata of an era that the controller has not begun yet.
 *
 * Always:
 *   - Every member has either reported or is named as lost, and no survivor sees a named one.
 *     A node that refuses a survivor is seen, because it runs.
 *   - A slot whose survivors are a majority is not touched.
 *   - The same reports give the same plan.
 *
 * Pure: no clock, no I/O. */
#ifndef WK_MEMBERS_RECOVERY_H
#define WK_MEMBERS_RECOVERY_H
#include "members/members.h"
#include "raft/survivor.h"

struct wk_node_set {
    uint8_t bits[(WK_NODE_ID_MAX + 8) / 8];
};
static inline bool wk_node_set_has(const struct wk_node_set *s, uint16_t id)
{
    return s->bits[id / 8] >> id % 8 & 1;
}
static inline void wk_node_set_add(struct wk_node_set *s, uint16_t id)
{
    s->bits[id / 8] |= (uint8_t)(1U << id % 8);
}
uint32_t wk_node_set_count(const struct wk_node_set *s);
void wk_node_set_print(struct wk_buf *out, const struct wk_node_set *s, const char *between);

/* A recovery raises the generation of a lost node to the next multiple of this.  No replacement
 * does that, so it tells the directories from before the recovery from those after it. */
#define WK_RECOVERY_GENERATIONS 0x10000U
static inline bool wk_members_is_lost(const struct wk_members_node *n)
{
    return n->state == WK_MEMBERS_REMOVED && n->generation &&
           n->generation % WK_RECOVERY_GENERATIONS == 0;
}
/* Whether a recovery has given up the directory that makes this claim. */
bool wk_members_gave_up(const struct wk_members *m, const struct wk_members_claim *c);

/* The member whose process has made this claim before one side refused the other; 0: none that
 * matters.  `dialled` is the node that was expected, or 0, and *why has the words of the refusal,
 * which are replaced if they miss the cause. */
uint16_t wk_members_refuser(const struct wk_members *m, uint16_t dialled,
                            const struct wk_members_claim *c, struct wkim_error *why);

struct wk_recovery_report {
    uint16_t node;
    int code; /* Any error means that the node has not answered. */
    uint8_t uuid[WK_MEMBERS_UUID_BYTES];
    uint64_t version;        /* of the metadata that it acts on */
    uint64_t term;           /* covers those of all slots, as far as it has heard */
    struct wk_node_set sees; /* the members that are linked to it with their data, or refuse it */
};

struct wk_recovery_replica {
    uint32_t slot; /* or WK_MEMBERS_CONTROL */
    struct wk_raft_survivor state;
};

struct wk_recovery_view {
    const struct wk_members *m; /* the newest that anybody has reported */
    const struct wk_recovery_report *reports;
    struct wk_recovery_replica *replicas; /* the check sorts them */
    size_t n_reports, n_replicas;
    const struct wk_node_set *named; /* NULL: whoever is missing, as `status` would name them */
    bool lossy;
    /* Whether that member runs and refuses the node that judges, and why.  May be NULL */
    bool (*refuses)(void *user, uint16_t node, struct wkim_error *why);
    void *user;
};

/* What a slot continues with. */
enum wk_recovery_rows {
    WK_RECOVERY_INTACT,
    WK_RECOVERY_LOSSY,
    WK_RECOVERY_PARTIAL, /* an unfinished copy */
    WK_RECOVERY_EMPTY,
    WK_RECOVERY_ROWS
};

struct wk_recovery_slot {
    uint32_t slot;
    uint8_t rows;             /* enum wk_recovery_rows */
    uint16_t node;            /* whose rows it keeps; an intact replica wins over a lossy one */
    struct wk_raft_conf conf; /* its one voter has the best log, and passes it on to `node` */
};

enum wk_recovery_verdict {
    WK_RECOVERY_UNKNOWN, /* there are no reports yet, or a replica is about to change */
    WK_RECOVERY_POSSIBLE,
    WK_RECOVERY_NEEDLESS,    /* every group has a majority */
    WK_RECOVERY_NEEDS_LOSSY, /* possible, but some slot has no surviving replica */
    WK_RECOVERY_BLOCKED,     /* by something that the operator has to correct on a survivor */
    WK_RECOVERY_REFUSED      /* for another reason */
};

struct wk_recovery_plan {
    enum wk_recovery_verdict verdict;
    struct wk_node_set named, survivors;
    bool begun;               /* the metadata is that of this recovery already */
    bool controller_lost;     /* its group has no majority */
    bool controller_begun;    /* in the era of the metadata */
    bool old_controller_runs; /* some survivor has yet to drop its replica of an earlier era */
    uint16_t controller;      /* the survivor that begins it anew */
    uint64_t term;            /* in which the slots continue */
    struct wk_recovery_slot *slots; /* those without a majority */
    uint32_t n_slots, n_without_replica;
};

/* WKIM_OK if the verdict is POSSIBLE.  Otherwise err says why not: WKIM_EAGAIN for UNKNOWN,
 * WKIM_EINVAL for a node that the cluster has never had, WKIM_EDENIED or WKIM_ENOMEM.  *out is
 * owned in any case. */
int wk_recovery_check(const struct wk_recovery_view *v, struct wk_recovery_plan *out,
                      struct wkim_error *err);
void wk_recovery_plan_fini(struct wk_recovery_plan *p);

/* Whether wk_recovery_begin must come before the plan's other steps. */
bool wk_recovery_needs_era(const struct wk_members *m, const struct wk_recovery_plan *p);
/* Turns the metadata into that of the plan's era, in which the named nodes are lost.  epoch:
 * the content epoch for all slots, if any of them may have lost writes. */
void wk_recovery_begin(struct wk_members *m, const struct wk_recovery_plan *p, uint64_t epoch);

/* recovery_text.c: the plan as a JSON object, whose `text` is for the operator. */
void wk_recovery_json(struct wk_buf *out, const struct wk_members *m,
                      const struct wk_recovery_plan *p);
#endif
