/* Inside the room only. */
#ifndef WK_CONTROL_INTERNAL_H
#define WK_CONTROL_INTERNAL_H
#include <pthread.h>
#include "control/control.h"
#include "control/recovery.h"
#include "members/found.h"
#include "members/note.h"
#include "members/plan.h"
#include "members/replication.h"

#define WK_CONTROL_OWN 0xf001u /* the node's own rows: no other node gets them */
#define WK_CONTROL_BEAT_MS 1000u
#define WK_CONTROL_SILENT_MS 3500u /* without a word a node or a leader counts as gone */

#define WK_CONTROL_NOTES_MAX 32u

/* Counted; never changed once others see it. */
struct wk_control_document {
    _Atomic uint32_t refs;
    uint64_t member; /* this node in it: generation << 16 | node id; 0: it is not in it */
    struct wk_members m;
};

/* Another node, as it told of itself. */
struct wk_control_peer {
    struct wk_members_node node;
    struct wk_members_claim last;
    uint64_t heard_ms;
    uint64_t said_ms; /* when it was last refused aloud */
    bool asking;      /* a pulse to it has no answer yet */
};

/* How a slot is, for the planner: as its leader says, wherever it is. */
struct wk_control_report {
    uint64_t heard_ms; /* 0: never */
    uint64_t version;  /* of the document that it was compared with */
    uint16_t node, arriving;
    uint8_t percent; /* of the slot that is there */
    uint8_t busy;    /* 0, or wk_control_busy_report */
};

/* The groups whose members are changing, as the controller's leader sees them. */
struct wk_control_changes {
    uint16_t groups;
    struct wk_tolerance tolerance; /* the least among them */
};

/* What belongs to one shard. */
struct wk_control_shard {
    struct wk_control *k;
    struct wk_shard *shard;
    struct wk_control_document *doc; /* as the slots of the shard follow it; NULL: none */
    struct wk_post news;             /* there is a newer one */
    _Atomic bool told;
    bool opened; /* the slots of earlier starts */
    struct wk_timer look;
    _Atomic uint64_t version; /* of doc */
};

/* The room lives on the shard of the controller's group, `home`, but for what says otherwise. */
struct wk_control {
    struct wk_control_options opt;
    struct wk_slot_machine machine;
    struct wk_cluster *cluster;
    struct wk_shard *home;
    struct wk_post start;
    struct wk_timer beat;
    struct wk_txn *txn; /* for own rows */
    struct wk_members_claim own;
    bool belongs;   /* to a cluster, which its data tells */
    _Atomic bool holds; /* it has data, and belongs to none yet */
    bool wishing;   /* a command about itself is under way */
    _Atomic bool wants_restart; /* wk_control_wants_restart */
    _Atomic bool is_out;        /* wk_control_is_out */
    int wish_code;              /* the answer to the last of them */
    _Atomic int proceeds;       /* enum wk_control_wait_kind that the next beat is to end */
    _Atomic bool discards_awaited;
    bool forces;          /* it replaces its old data without the safety check */
    uint64_t unheard_ms;  /* since then no controller has judged its replacement; 0: one has */
    uint16_t asked; /* last of those that were asked without a leader */
    uint16_t joins; /* node whose cluster it is to join; 0: none */

    uint64_t started_ms;
    uint64_t replaced; /* the last version of the document in which a node was replaced */
    struct wk_found *found;
    struct wk_buf stored; /* of the founding */
    struct wk_control_saving *saving; /* document.c; NULL: no document waits for the disk */

    pthread_mutex_t lock;         /* of own, belongs, newest, and the rest of this block */
    char reached[WK_MEMBERS_ADDRESSES_BYTES]; /* for the next beat; "": there is no news */
    bool is_reached;                          /* wk_control_reached was called */
    char zone[WK_MEMBERS_ZONE_BYTES];         /* for the next beat */
    struct wk_members_claim *met; /* by node: as it was linked last; id 0: never */
    struct wk_control_document *newest;
    struct wk_buf waits;          /* notes as JSON */
    struct wk_control_changes changes;
    struct wk_control_wait wait;
    struct wk_recovery_outlook outlook;

    struct wk_control_peer *peers[WK_NODES_MAX];
    struct wk_control_shard *shards;
    _Atomic uint32_t *slots; /* as led here: 1 | busy << 1 | percent << 8 | arriving << 16; 0: not
                              * led */

    struct wk_read_back *read_backs; /* by slot */
    uint32_t n_read_backs;

    /* Of recoveries. */
    struct wk_list runs; /* those that this node runs */
    bool surveys;        /* one of them is for the outlook */
    bool stopped;
    uint64_t outlook_due_ms, last_ballot;
    struct {
        uint64_t ballot, until_ms;
        uint64_t era; /* of the controller's state then */
    } claim;          /* of the run whose steps this node takes */

    /* As a controller. */
    struct wk_members state; /* what the group's log makes */
    bool state_changed;
    bool leads;
    uint64_t leads_ms; /* since then */
    struct wk_control_report *reports;
    struct wk_tolerance *tolerances; /* of each group, as last known */
    bool planning;          /* a plan is in the log and not applied yet */
    struct wk_list waiting; /* pulses that are answered when something changes */
};

/* The next beat is now. */
static inline void wk_control_hurry(struct wk_control *k)
{
    (void)wk_timer_arm(&k->home->timers, &k->beat, k->home->now_ms);
}

static inline bool wk_control_refuses(const struct wk_control *k, uint16_t node)
{
    struct wkim_error why;

    return k->opt.refuses && k->opt.refuses(k->opt.user, node, &why);
}

/* own.c: the node's own rows */
int wk_control_own_read(struct wk_control *k, struct wkim_error *err); /* who it is */
int wk_control_own_data(struct wk_control *k, struct wkim_error *err); /* sets k->holds */
/* Appends; nothing when there is no such row. */
int wk_control_own_get(struct wk_control *k, const char *name, struct wk_buf *out,
                       struct wkim_error *err);
/* flush: before this returns it is on disk. */
int wk_control_own_put(struct wk_control *k, const char *name, wkim_slice value, bool flush,
                       struct wkim_error *err);

/* document.c */
static inline const struct wk_members *wk_control_m(const struct wk_control *k)
{
    return k->newest ? &k->newest->m : NULL;
}
int wk_control_document_read(struct wk_control *k,
                             struct wkim_error *err); /* of an earlier start */
/* Refuses: the node has data in `own` slots, its cluster has another number of them. */
int wk_control_other_slots(uint32_t own, uint32_t cluster, struct wkim_error *err);
void wk_control_document_unref(struct wk_control_document *d);
/* This node's member id; 0: it does not belong to the cluster, or not yet. */
static inline uint64_t wk_control_member(const struct wk_control *k)
{
    return k->newest ? k->newest->member : 0;
}
/* Takes *m, which is empty then; an older one than there is changes nothing. */
void wk_control_adopt(struct wk_control *k, struct wk_members *m_take);

void wk_control_document_forget(struct wk_control *k); /* only a node that is no member */
void wk_control_document_tell(struct wk_control *k); /* shards and node */
void wk_control_stand_aside(struct wk_control *k);   /* if it was a member and is none any more */

/* meet.c */
void wk_control_meet_again(struct wk_control *k);
void wk_control_meet_told(struct wk_control *k, const struct wk_members_claim *c); /* by a pulse */
void wk_control_position(struct wk_control *k); /* how far this node's log is now */

/* status.c: what is waited for, as of now: by this node, or as the controller's leader says */
void wk_control_note(struct wk_control *k, const struct wk_notes *notes);
void wk_control_note_told(struct wk_control *k, wkim_slice json);
/* A document is new before the leader's notes are: one with a node that joins must not look as if
 * nothing were waited for. */
void wk_control_note_joining(struct wk_control *k, const struct wk_members *m);

/* tolerance.c */
/* What the leader of a changing group with these members reports; 1 to 127.  @shard */
uint8_t wk_control_busy_report(const struct wk_control_shard *p, uint32_t slot,
                               const struct wk_raft_conf *conf);
void wk_control_sum_changes(struct wk_control *k, const struct wk_plan_view *v); /* the leader */
void wk_control_set_changes(struct wk_control *k, struct wk_control_changes changes);
/* Call this before the node takes the document m. */
void wk_control_note_replacements(struct wk_control *k, const struct wk_members *m);

/* machine.c: the controller's group */
void wk_control_machine_init(struct wk_control *k);

/* ask.c: commands on their way to the controller's leader */
void wk_control_wish(struct wk_control *k, const struct wk_members_command *c, uint16_t to);
/* By the controller's leader itself; k->planning until it is applied. */
void wk_control_propose(struct wk_control *k, struct wk_buf *command_take);
enum wk_call_result wk_control_asked(struct wk_control *k, struct wk_call *c);

/* pulse.c */
void wk_control_pulse(struct wk_control *k, uint16_t node);
enum wk_call_result wk_control_pulsed(struct wk_control *k, struct wk_call *c);
void wk_control_answer_waiting(struct wk_control *k);

/* founding.c: until there is a document */
int wk_founding_new(struct wk_control *k, struct wkim_error *err);
void wk_founding_beat(struct wk_control *k);

/* leader.c: what the controller's leader does */
void wk_control_lead_beat(struct wk_control *k);
/* wk_members_permit with what this leader sees; also WKIM_ENOMEM. */
int wk_control_permit(struct wk_control *k, wkim_slice command, struct wkim_error *err);

/* read_back.c */
int wk_read_backs_new(struct wk_control *k, uint32_t slots); /* WKIM_OK or WKIM_ENOMEM */
void wk_read_backs_free(struct wk_control *k);
/* Whether all rows of this node's replica have been read without an error since the slot got this
 * term and placement.  Until then, each call reads on.  @shard */
bool wk_read_back(struct wk_control_shard *p, uint32_t slot, uint64_t term, uint64_t placed);

/* slots.c: the slots of a shard follow the document.  @shard */
void wk_control_slots_init(struct wk_control_shard *p);
/* Of the document that all shards have looked at. */
uint64_t wk_control_slots_version(const struct wk_control *k);
#endif
