/* Inside the room only. */
#ifndef WK_CLUSTER_INTERNAL_H
#define WK_CLUSTER_INTERNAL_H
#include <pthread.h>
#include "base/level.h"
#include "cluster/cluster.h"
#include "cluster/disk_history.h"
#include "cluster/driven.h"
#include "cluster/lossy.h"
#include "cluster/space.h"
#include "cluster/watch.h"
#include "cluster/prefetch.h"
#include "cluster/wire.h"
#include "store/probe.h"

#define WK_CONF_ROW "raft_conf" /* name of the value that holds a slot's members */

/* Commands of one proposed entry and the calls that wait for them, in order.  The end of a
 * leadership answers them: who is found here at apply was proposed in the term that still lasts. */
struct wk_pending {
    struct wk_list link;
    uint64_t term, index;
    struct wk_blob *bytes;
    struct wk_list calls;
    uint64_t proposed_us, begun_us, persisted_us;
};

/* One batch handed to the log. */
struct wk_persist {
    struct wk_wal_submit submit;
    struct wk_post post;
    struct wk_slot *slot;
    uint64_t ready, term, index;
    struct wk_buf promises;       /* messages that leave when it is durable (peers.c) */
    struct wk_wal_entry *entries; /* small batches: inline_entries */
    struct wk_wal_entry inline_entries[4];
};

/* What ends the trouble of a slot. */
enum wk_cure {
    WK_CURE_NONE,  /* there is none */
    WK_CURE_READ,  /* the core asks the log again at each look (fault.c) */
    WK_CURE_APPLY, /* the committed entries are applied again after a pause */
    WK_CURE_OPEN,  /* the core starts again from the log after a pause */
    WK_CURE_LEAD,  /* it has: to lead again, or follow */
    WK_CURE_SKIP   /* an operator, or a version that knows the operation */
};

/* The leadership is about to go to another voter (handover.c). */
struct wk_handover {
    uint64_t heir;              /* member; 0: it stays */
    bool asked;                 /* the core is; commands wait in their batch */
    bool whatever, parks;       /* parks: calls are not handled but wait in `parked` */
    uint16_t fled_to;           /* the node that it last gave way to; 0: none */
    bool copy_failed;           /* for another replica, on damaged rows, in this leadership */
    struct wk_list parked;
    struct wk_deferred unpark;
    uint64_t until_ms;          /* for what is under way */
    uint64_t late_index;        /* another voter has it on disk, this node not yet, for so long */
    uint32_t late_ticks, slow_ticks;
    uint64_t fled_ms;           /* when it last gave way because of its disk; 0: never */
    uint64_t settle_mark;       /* wk_slot_settle: what it waits for */
    uint64_t settle_first_ms, settle_last_ms; /* its first and its latest question; 0: none */
};

/* A replica has asked whether it is out; the answer waits for a round of heartbeats (retire.c). */
struct wk_retire_question {
    uint16_t node;
    uint64_t member, number;
    uint64_t until_ms; /* so long no other question is taken */
};

/* A command of checksum.c.  It changes no rows. */
#define WK_SLOT_CHECK 0xfffe

/* What the verifier knows of a replica, and wants from it (repair.h). */
struct wk_slot_repair {
    struct wk_buf questions; /* the WK_SLOT_CHECKs of the round under way, as strings */
    bool due, refilled;      /* is to be compared; was, since the start.  The verifier's own */
    bool has_aside;          /* aside.h.  Likewise */
    bool merges, puts_back;  /* the operator has asked for it.  Likewise */
    bool no_source;          /* the others differed at the last comparison.  Likewise */
    _Atomic bool lost_blocks; /* the refill that is under way follows damage in a table */
    _Atomic uint8_t finding; /* enum wk_finding */
    _Atomic bool accused;    /* another node has found it to differ */
    _Atomic bool unreadable; /* a damaged block may hold rows of it */
    _Atomic bool declines;   /* appends */
    _Atomic bool holds;      /* a snapshot transfer does not begin */
};

/* The standing of this node's replica (rank.h). */
struct wk_slot_standing {
    _Atomic uint8_t record;  /* without what the verifier has found */
    _Atomic uint64_t member; /* 0: the replica has not been opened yet */
    _Atomic bool no_space;   /* the last try of its snapshot did not fit */
    bool invalid;            /* its rows are marked as waiting for a snapshot */
    bool keeps_up;           /* with the leader's commit index */
    uint64_t awaited, awaited_ms; /* a committed entry that it lacks, and since when */
    struct wk_lossy lossy;
    uint64_t repaired_ms; /* wk_lossy_get_repair */
    /* Of a lossy replica: */
    bool yields;          /* it leads, but does not serve */
    bool declared;        /* by `verify --merge`, so it may have lost nothing */
    bool changed;         /* it has applied a command since its merge began */
    bool log_checked;     /* no learner has the entries that it lost */
    uint64_t abstains_ms; /* it stands for no election until then; 0: it has not tried yet */
    uint64_t refused_leader, refused_term; /* its core has failed on that leader's message */
};

struct wk_slot {
    uint32_t id;
    struct wk_cluster *cluster;
    const struct wk_slot_machine *machine;
    struct wk_shard *shard;
    struct wk_raft *raft;
    uint64_t member;            /* this node in the group: generation << 16 | node */
    struct wk_raft_conf first;  /* members and term of a slot that does not exist yet */
    uint64_t first_term;
    uint64_t left_at;           /* as its core was told (wk_raft_options) */
    uint64_t declined_ms;       /* when it last had no space for an append */
    uint64_t declined_commit, needed_ms; /* the leader's commit index then; it is stuck from */
    bool open;                  /* this node has a replica, or is about to */
    uint64_t asks_out;          /* number of its question (retire.c); 0: there is none */
    struct wk_retire_question asked_out; /* as its leader: that of another replica */
    bool unfit;                 /* its log lost what others count on: it is made anew from them */
    uint64_t unfit_ms;          /* as its leader: when a member last said so; 0: none did */
    void *state;
    struct wk_raft_conf conf;   /* the members, as of what is applied */
    struct wk_raft_conf next_conf; /* of the round under way, if conf_changes */
    bool conf_changes;
    bool conf_unstored;         /* the store does not have it: it is written with the next round */
    _Atomic uint64_t route;     /* who leads it and takes calls (route.c) */
    struct wk_dispatch *dispatch; /* calls of this node (dispatch.c); NULL without a transport */
    uint64_t leader;            /* member that the core takes for the leader; 0: none */
    uint8_t unled_ticks;        /* since it last looked whether to stand in (peers.c) */
    bool stood_again;           /* after a split vote, since it last knew a leader (peers.c) */
    bool leading;
    bool reached;               /* calls reach its leader, or did so a moment ago (fault.c) */
    uint64_t unreached_ms;      /* since when they do not; 0: they do */
    struct wk_slot_trouble unreached; /* what people are told of it; as trouble */
    bool serving;               /* reads are answered; writes too while there is no trouble */
    bool led;                   /* the machine was told to lead */
    /* Why writes are refused; read by others under the cluster's lock. */
    struct wk_slot_trouble trouble;
    enum wk_cure cure;
    uint8_t counted;            /* enum wk_slot_phase it is counted under */
    bool resting;               /* until retry_ms */
    uint64_t retry_ms, pause_ms, said_ms;
    int read_rc;                /* of the core's last question to the log */
    uint64_t read_lo, read_hi, read_bytes; /* that question */
    uint64_t hard_term;
    uint64_t lead_term;         /* since which it leads without a break; 0: others may lead */
    uint64_t ended_term;        /* of its latest leadership that is over; 0: none */
    struct wk_persist *newest_persist; /* of those in flight */
    bool log_moves;             /* the log is told to begin behind the state */
    struct wk_buf batch;        /* commands of the next entry */
    struct wk_list batch_calls;
    uint32_t batch_n;
    struct wk_list ride_link;   /* wk_slot_runner.riding */
    struct wk_list pending;     /* struct wk_pending, by index */
    struct wk_deferred propose;
    struct wk_list unconfirmed; /* answers of this round, then those whose round is under way */
    struct wk_list confirming;
    struct wk_deferred confirm;
    void (*then)(struct wk_slot *s); /* wk_confirm_then */
    uint64_t then_round;
    uint64_t rounds;            /* numbers of them */
    uint64_t confirmed_round;   /* the latest that a call has waited for with success */
    uint64_t looked_round, beat_round; /* the latest at the last look; the latest with heartbeats */
    uint64_t round_of_all;      /* The latest in which all voters were asked. */
    struct wk_handover handover;
    struct wk_prefetch prefetch;
    struct wk_seed *seed;       /* its rows become those of another replica; NULL */
    struct wk_slot_repair repair;
    struct wk_slot_standing standing;
    uint64_t apply_from, apply_to; /* committed, to be applied at this round's commit stage */
    struct wk_list apply_link;
    bool follows;               /* apply_link was put into to_follow, and it is not applied yet */
    /* The round under way. */
    struct wk_list *apply_pending; /* next of pending */
    bool ends_round;               /* the entry that is being applied */
    uint64_t round_to;             /* 0: nothing can be applied */
    uint64_t round_term;           /* applied_term before it */
    int round_rc;
    struct wk_slot_trouble bad;    /* index 0, or the entry in front of which it ends */
    struct wk_buf skips;           /* (u64 index, u16 operation) to be left out (skip.c) */
    _Atomic uint64_t applied;   /* in the store; read by maintenance */
    _Atomic uint64_t committed; /* read by metrics */
    _Atomic uint64_t announced; /* see wk_cluster_announced */
    _Atomic uint64_t all_have;  /* every member has the log up to here; read by maintenance */
    _Atomic uint64_t lag;       /* wk_slot_look.lag */
    _Atomic bool went_back;     /* `applied` did; maintenance takes note and clears it */
    _Atomic bool shared;        /* with other members; read by maintenance */
    /* Somebody copies the rows as of this index, and will need the log behind it; last heard. */
    _Atomic uint64_t pin, pin_ms;
    uint64_t applied_term;
    uint64_t mark, round_mark;  /* wk_slot_set_mark; before the round under way */
    uint64_t opened_mark, opened_us; /* what the store held when the replica was opened, and when */
};

/* The replica begins with rows as of this index, which may be less than it had.  @shard */
static inline void wk_slot_begin_at(struct wk_slot *s, uint64_t applied)
{
    if (applied < atomic_exchange(&s->applied, applied))
        atomic_store(&s->went_back, true);
}

/* Whether a replica goes without ticks (quiet.c). */
enum wk_quiet {
    WK_QUIET_NO,
    WK_QUIET_NOT_YET, /* it gets at least one more tick */
    WK_QUIET_WOKEN,   /* the same, and those that it missed while nodes were silent */
    WK_QUIET_YES,     /* and higher: one more for each second, up to: */
    WK_QUIET_DORMANT = WK_QUIET_YES + 3
};

/* What a shard knows of the beats of nodes, its own included (quiet.c). */
struct wk_beats {
    uint16_t seen[WK_NODES_MAX];      /* wk_cluster.beats at the last tick */
    uint8_t ticks_left[WK_NODES_MAX]; /* until the node is silent; 0: it is */
    bool leaders_may_rest;
};

/* Per shard. */
struct wk_slot_runner {
    struct wk_cluster *cluster;
    struct wk_shard *shard;
    struct wk_txn *txn;
    struct wk_store_probe probe;      /* with options.loaders */
    struct wk_deferred commit, wake_log;
    struct wk_list to_apply;    /* slots with committed entries */
    struct wk_list to_follow;   /* the same, but others lead them: they wait for the timer */
    struct wk_timer follow;
    struct wk_list riding;      /* slots whose batch waits for other commands (slot.c) */
    struct wk_timer ride;       /* ends their wait */
    struct wk_post end_rides;
    struct wk_persist *free_persists;
    struct wk_post start;
    struct wk_timer look;       /* at slots that wait for something (fault.c) */
    struct wk_timer tick;       /* armed while a slot has other members (peers.c) */
    _Atomic uint64_t tick_due_ms; /* for other shards; 0: it is not armed */
    struct wk_beats beats;
    struct wk_timer seeding;    /* while there is one of these: */
    struct wk_list seeds, cuts; /* seed.c, cut.c */
    uint64_t said_ms;           /* when a message was last refused aloud */
    uint32_t ticks;
    uint32_t confirm_sent[WK_NODES_MAX]; /* the shard's round of the last such item (confirm.c) */
    uint16_t quickest;          /* The only node that is asked to confirm reads; 0: all are. */
    uint64_t quickest_ms;       /* That choice holds until then. */
    uint64_t fled_ms;           /* a leadership that leaves this disk is told again by then */
    uint64_t fit_ms;            /* when the node was last fit to lead */
    uint64_t slow_ms, sick_told_ms; /* the disk counts as slow until; WK_WIRE_SICK was sent at */
    _Atomic uint32_t shared_leads; /* slots it leads and others could, as of the last tick */
    struct wk_post leave, settle;
    _Atomic bool settle_asked, settled; /* wk_cluster_is_settled: it asks; the answer */
    struct wk_cluster_counters count;
    uint64_t committed_us;      /* when the rows of this round were in the store */
};

/* Of maintain.c; of its thread. */
#define WK_FLUSHES_MAX 64u
struct wk_flush {
    uint64_t at_ms;
    uint64_t *applied;          /* per slot: what it covered */
};
struct wk_upkeep {
    uint64_t *applied;          /* per slot: what the flush under way is to cover */
    uint64_t *flushed;          /* what the last one that succeeded covers */
    uint64_t *forgot;           /* what the log was told before: idle slots cost nothing */
    uint64_t *kept_from;        /* what it may forget of slots with other members */
    struct wk_flush flushes[WK_FLUSHES_MAX]; /* those of the last minutes, oldest first */
    uint32_t n_flushes;
    bool room;                  /* the log may keep what others may lack */
    bool spare_fits;            /* the disk has plenty of space for a prepared segment */
    uint64_t sync_us, syncs;    /* of the log until the last look */
    uint64_t flushed_at;        /* bytes the log had written by then */
    uint32_t trim_below;        /* flushes are to cover the segments below this one */
    uint64_t told_ms, damage_told_ms;
    _Atomic bool release;       /* set by wk_cluster_log_release, on any thread */
    int told_code;
    uint64_t flush_ms, deletions; /* of the last flush: its time, and wk_store_deletions */
    uint32_t drops;             /* of the space, at the last look */
    bool emptied, low;          /* the log was, since the start; the space was, at the last look */
    uint64_t emptying_ms;       /* Unix time at which that began; 0: it is done */
    struct wk_disk_history history;
    uint64_t save_ms;           /* when that is saved next */
    _Atomic uint64_t seconds_left; /* wk_cluster_disk_seconds_left */
    uint64_t emptied_at;        /* bytes that the log had written when it was last emptied */
};

struct wk_remote;
struct wk_dispatch;
struct wk_serve;
struct wk_cluster {
    struct wk_cluster_options opt;
    struct wk_wal_writer *writer;
    struct wk_slot *slots;      /* the controller's group is behind them, if there is one */
    uint32_t n_groups;          /* with it */
    uint8_t *quiet;             /* enum wk_quiet of each; apart, so that ticks skip them cheaply */
    _Atomic uint16_t beats[WK_NODES_MAX]; /* counts those of each node */
    struct wk_slot_runner *runners;
    struct wk_timer clocks_tick; /* on the shard of slot 0 */
    struct wk_wire *wire;        /* NULL without a transport, as the next two */
    struct wk_remote *remote;    /* calls that other nodes have, by shard */
    struct wk_serve *serve;      /* calls of other nodes, by shard */
    struct wk_tunnels *tunnels;  /* NULL without a transport, as the next */
    struct wk_survey *survey;
    struct wk_paths *paths;
    struct wk_vitals *vitals;    /* also without a transport */
    _Atomic uint32_t phases[WK_SLOT_PHASES]; /* slots in each */
    _Atomic bool refusing, rides_ended;
    _Atomic bool belongs;       /* wk_cluster_belong */
    _Atomic bool apart;         /* wk_cluster_set_apart */
    _Atomic bool outdated;      /* wk_cluster_outdate */
    _Atomic uint64_t repair_bytes; /* wk_verify_status.bytes */
    _Atomic bool stop_announced;
    struct wk_post announce_stop;
    _Atomic bool leaving;       /* it gives its leaderships away */
    uint64_t leave_settle_ms;   /* set before `leaving` */
    _Atomic uint32_t stops[WK_NODES_MAX]; /* the link over which the node said that it stops */
    _Atomic uint64_t sick_ms[WK_NODES_MAX][WK_HEALTHS]; /* what a node said of itself holds until */
    _Atomic uint64_t slow_ms[WK_NODES_MAX];             /* the same: it is well, but slow */
    _Atomic uint8_t fitness[WK_NODES_MAX]; /* enum wk_fitness (survey.c) */
    _Atomic bool log_is_busy;   /* copies of slots go slower */
    struct wk_verify *verify;   /* NULL: nothing is verified */
    struct wk_standings *standings; /* of other nodes' replicas; NULL without a transport */
    _Atomic int lossy_slots;    /* of this node */
    _Atomic int seeds, cuts;    /* copies under way, in and out */
    struct {
        _Atomic bool armed;
        pthread_mutex_t lock;
        pthread_cond_t wake;
    } watch;                    /* watch.h */
    struct wk_space space;
    bool ending;                /* the shards' threads are gone */
    _Atomic uint64_t calls, stand_ins; /* of them: nobody waits for these (fault.c) */
    /* maintenance */
    pthread_t maintainer;
    pthread_mutex_t lock;       /* also of every slot's trouble */
    pthread_cond_t wake;
    bool stop, running, hurry;
    struct wk_upkeep upkeep;
};

/* By number. */
static inline bool wk_slot_is(const struct wk_cluster *c, uint32_t slot)
{
    return slot < c->opt.slot_count || (slot == WK_SLOT_CONTROL && c->opt.control);
}
static inline struct wk_slot *wk_slot_at(const struct wk_cluster *c, uint32_t slot)
{
    WK_ASSERT(wk_slot_is(c, slot));
    return &c->slots[slot < c->opt.slot_count ? slot : c->opt.slot_count];
}
static inline struct wk_slot_runner *wk_slot_runner(const struct wk_slot *s)
{
    return &s->cluster->runners[s->shard->index];
}

/* open.c, replica.c: the core of a slot and its log, on every member of the group.  @shard */
void wk_replica_open(struct wk_slot *s);
void wk_replica_fini(struct wk_slot *s);
void wk_replica_drive(struct wk_slot *s);          /* take ready updates from the core */
/* Event for the core, then drive.  Its code; one that ends the core restarts it from the log. */
int wk_replica_try(struct wk_slot *s, const struct wk_raft_event *ev);
/* The same for an event that it has no reason to refuse: any failure restarts it. */
void wk_replica_step(struct wk_slot *s, const struct wk_raft_event *ev, const char *what);
bool wk_replica_begins(const struct wk_slot *s);   /* is to stand first while nobody leads */
void wk_replica_requeue(struct wk_slot *s);        /* committed entries are applied in this round */
int wk_replica_persist(struct wk_slot *s, const struct wk_raft_ready *rd); /* its batch; ENOMEM */
void wk_replica_free_persists(struct wk_slot_runner *r);
/* Commits what it likes, and nobody else can lead. */
static inline bool wk_replica_sole(const struct wk_slot *s)
{
    return s->conf.n_voters == 1 && s->conf.voters[0] == s->member;
}

/* peers.c: what the members of a group say to each other.  @shard */
static inline uint16_t wk_member_node(uint64_t member)
{
    return (uint16_t)member; /* generation << 16 | node */
}
bool wk_peers_lack_space(const struct wk_slot *s); /* its majority needs a scarce voter */
void wk_peers_send(struct wk_slot *s, const struct wk_raft_msg *m);
void wk_peers_hold(struct wk_slot *s, struct wk_buf *held, const struct wk_raft_msg *m);
void wk_peers_release(struct wk_slot *s, struct wk_buf *held);
void wk_peers_watch(struct wk_slot *s);            /* ticks for it, if it has other members */
/* Every node: this one leads and takes calls, or does so no more. */
void wk_peers_tell(struct wk_slot *s, bool leads);
void wk_peers_tell_over(struct wk_slot *s, uint16_t node, uint64_t term); /* one node */
/* The link to a node went, or another came, or both. */
void wk_peers_link(struct wk_cluster *c, struct wk_shard *sh, uint16_t node, bool went, bool came);
void wk_peers_tick(struct wk_timer *t);            /* of a runner */
void wk_peers_listen(struct wk_cluster *c);

/* clocks_probe.c: these do nothing without options.clocks, or on another shard than slot 0's */
void wk_clocks_listen(struct wk_cluster *c);
void wk_clocks_start(struct wk_cluster *c, const struct wk_shard *s);

/* quiet.c: idle groups get no ticks.  @shard */
bool wk_quiet_beat_is_due(const struct wk_slot_runner *r); /* at this tick of this shard */
void wk_quiet_count_beats(struct wk_slot_runner *r); /* at each tick, before those of the slots */
/* At each tick too.  hands_over: the node wants to give all its leaderships away. */
void wk_quiet_review(struct wk_slot_runner *r, bool hands_over);
/* Ticks that the core of a replica that is awake gets now; 0: it becomes quiet.  announced: its
 * leader has said that it leads, and will say when it does no more. */
uint32_t wk_quiet_ticks_due(struct wk_slot *s, bool announced);
void wk_quiet_wake(struct wk_slot *s);             /* it gets the next tick at least */
void wk_quiet_wake_for(struct wk_slot *s, uint16_t node); /* if it relies on that node */
/* Whether this node beats, and the voters that beat are no majority without that member. */
bool wk_quiet_needs_vote(const struct wk_slot *s, uint64_t member);
void wk_quiet_age(const struct wk_slot_runner *r); /* once a second */
void wk_quiet_attend(struct wk_slot *s);           /* it is not dormant (quiet.h) for a while */
void wk_quiet_check(struct wk_slot *s);            /* after an event: wakes it if it needs ticks */

/* call.c: as wk_call_finish, for what the room itself says */
void wk_call_answer(struct wk_call *c);
void wk_call_count(const struct wk_call *c, int by); /* as under way */

/* An answer of the leader (retire.c) counts only if the replica has neither heard nor said anything
 * since its question: it may be wanted again, or be counted on for what it said. */
static inline void wk_retire_void(struct wk_slot *s)
{
    s->asks_out = 0;
}

/* confirm.c: whether this node still leads when it answers.  @shard */
bool wk_confirm_first(struct wk_call *c);          /* true: taken, it is answered later */
void wk_confirm_stage(struct wk_shard *sh, struct wk_deferred *h);
/* `then` runs, perhaps at once, when a round that begins now is confirmed, else never; it gives the
 * core no event.  It takes the place of an earlier one that still waits. */
void wk_confirm_then(struct wk_slot *s, void (*then)(struct wk_slot *s));
void wk_confirm_heard(struct wk_slot *s, const struct wk_raft_read_state *reads, uint32_t n);
void wk_confirm_end(struct wk_slot *s);            /* nobody will confirm what waits */
bool wk_confirm_look(struct wk_slot *s);           /* at late rounds; true: look again */
/* This replica's member id, if it can confirm that the node leads in that term; else 0. */
uint64_t wk_confirm_witness(const struct wk_slot *s, uint16_t node, uint64_t term);
void wk_confirm_listen(struct wk_cluster *c);

/* handover.c: the leadership goes to another voter without a failed call.  @shard */
void wk_handover_listen(struct wk_cluster *c);
void wk_handover_tick(struct wk_slot_runner *r);
void wk_handover_go_on(struct wk_slot *s);         /* something that was under way has ended */
void wk_handover_over(struct wk_slot *s, struct wk_list *parked); /* takes the calls that wait */

void wk_retire_listen(struct wk_cluster *c);       /* retire.c */

/* slot.c: what a leader does.  @shard */
void wk_slot_handle(struct wk_slot *s, struct wk_call *c);
void wk_slot_run(struct wk_slot *s, struct wk_call *c); /* the same for one that has waited */
void wk_slot_batch(struct wk_slot *s, struct wk_call *c); /* into the next entry, unchecked */
void wk_slot_propose_riders(struct wk_slot_runner *r);    /* all of the shard, in this round */
void wk_slot_lead_begins(struct wk_slot *s);
void wk_slot_lead_ends(struct wk_slot *s);
/* Answers the calls whose commands are not proposed yet, and those whose are. */
void wk_slot_end_calls(struct wk_slot *s, int batched, int proposed);
void wk_slot_propose_stage(struct wk_shard *sh, struct wk_deferred *h);
void wk_slot_apply_round(struct wk_slot_runner *r);
void wk_slot_maybe_serve(struct wk_slot *s); /* a new leader begins to, if it can */
/* apply.c: an entry, from the log or from s->apply_pending, which then becomes *pending. */
int wk_apply_entry_bytes(struct wk_slot *s, uint64_t index, struct wk_pending **pending,
                         struct wk_wal_entry *e);

/* maintain.c */
int wk_maintain_start(struct wk_cluster *c, struct wkim_error *err);
void wk_maintain_hurry(struct wk_cluster *c); /* the next look is now; any thread */
void wk_maintain_stop(struct wk_cluster *c);
void wk_maintain_free(struct wk_cluster *c);

/* fault.c: what keeps a slot from writing, and its end.  @shard of the slot */
void wk_slot_trouble(struct wk_slot *s, enum wk_cure cure, const struct wk_slot_trouble *t);
void wk_slot_fails(struct wk_slot *s, enum wk_cure cure, int code, const char *reason);
void wk_slot_cured(struct wk_slot *s);
void wk_slot_count(struct wk_slot *s);  /* after a change of serving or trouble */
void wk_slot_watch(struct wk_slot *s);  /* something is waited for */
void wk_slot_look(struct wk_timer *t);  /* of a runner */
/* Calls that wait are answered; what follows their commands still happens once they are applied. */
void wk_slot_answer_early(struct wk_slot *s, int code, uint64_t proposed_before_us);
/* Why no slot of the node may write at present; WKIM_OK.  `frees`: as the machine says. */
int wk_cluster_refusal(const struct wk_cluster *c, bool frees);
const char *wk_slot_op_name(const struct wk_slot *s, uint16_t op); /* for people */
const char *wk_cluster_refusal_reason(const struct wk_cluster *c);

/* route.c: who leads a slot and takes calls, as far as this node has heard */
uint64_t wk_route(const struct wk_slot *s);        /* grows with every change; any thread */
uint64_t wk_route_term(uint64_t route);
uint16_t wk_route_node(uint64_t route);            /* 0: nobody is known */
/* The node leads in that term, or it leads no more.  False: that is no news.  @shard */
bool wk_route_learn(struct wk_slot *s, uint64_t term, uint16_t node, bool leads);

/* skip.c: entries that cannot be applied */
void wk_skip_handle(struct wk_slot *s, struct wk_call *c);
/* Whether the log says to leave out what s->bad names: WKIM_OK, ENOTFOUND, or why it cannot be
 * read. */
int wk_skip_find(struct wk_slot *s);
bool wk_skip_listed(const struct wk_slot *s, uint64_t index, uint16_t op); /* s->skips */
bool wk_skip_names(wkim_slice entry, const struct wk_slot_trouble *bad); /* it says to skip that */
/* open.c: repeats the read that failed and updates read_rc.  The core may never ask again: a former
 * leader no longer needs the entries that it was sending. */
void wk_replica_read_again(struct wk_slot *s);

/* The node has a cluster, which has reached the floor of feature levels.  Until then no group is
 * quiet, and nothing new is stored, so that the data still suits the release that wrote it. */
static inline bool wk_cluster_at_floor(const struct wk_cluster *c)
{
    return atomic_load_explicit(c->opt.level, memory_order_relaxed) >= WK_LEVEL_FLOOR;
}

/* The controller does not wait, because it raises the level. */
static inline bool wk_slot_awaits_floor(const struct wk_slot *s)
{
    return !wk_cluster_at_floor(s->cluster) && s->id != WK_SLOT_CONTROL;
}
#endif
