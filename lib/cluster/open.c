/* A replica begins: what its log, its stored state and the founders say becomes a core. */
#include "cluster/seed.h"
#include <stdio.h>
#include "base/limits.h"
#include "base/mem.h"
#include "cluster/cluster.h"
#include "cluster/rank.h"
#include "cluster/stored.h"
#include "raft/survivor.h"

#define RECOVERY_ENTRIES 64 /* at the end of the log, in which those of a recovery are looked for */

static int open_reader_term(void *user, uint64_t index, uint64_t *term)
{
    const struct wk_slot *s = user;
    return wk_wal_writer_term(s->cluster->writer, s->id, index, term);
}

/* After a loss of rows, the log no longer leads to the rows that the slot has.  A new member that
 * applied it from the start would differ, so it gets a snapshot, as if the log were compacted. */
static bool open_withholds(const struct wk_slot *s, uint64_t index)
{
    const bool has_lost_rows = s->standing.lossy.is || s->standing.repaired_ms;

    return index == 1 && has_lost_rows && s->applied && s->id != WK_SLOT_CONTROL;
}

/* "Cannot be read" is not "not resident": the core asks again in both cases, but only the first is
 * told, and somebody must see to it that the core is woken (fault.c). */
static wkim_ssize open_reader_entries(void *user, uint64_t lo, uint64_t hi, uint64_t bytes_max,
                                      struct wk_raft_entry *out, uint32_t out_max)
{
    struct wk_slot *s = user;
    struct wk_wal_entry e[64];
    size_t max = out_max < 64 ? out_max : 64;
    wkim_ssize n = WKIM_ENOTFOUND;

    if (!open_withholds(s, lo))
        n = wk_wal_writer_entries(s->cluster->writer, s->id, lo, hi, bytes_max, e, max);
    for (wkim_ssize i = 0; i < n; i++)
        out[i] = (struct wk_raft_entry){ e[i].term, e[i].index, e[i].type, e[i].data };
    s->read_rc = n < 0 && n != WKIM_EAGAIN && n != WKIM_ENOTFOUND ? (int)n : WKIM_OK;
    s->read_lo = lo;
    s->read_hi = hi - lo > max ? lo + max : hi;
    s->read_bytes = bytes_max;
    return s->read_rc == WKIM_OK ? n : WKIM_EAGAIN;
}

void wk_replica_read_again(struct wk_slot *s)
{
    struct wk_raft_entry e[64];
    const wkim_ssize n = open_reader_entries(s, s->read_lo, s->read_hi, s->read_bytes, e, 64);

    for (wkim_ssize i = 0; i < n; i++)
        wk_blob_unref(e[i].data);
}

static void open_reset_back(struct wk_shard *sh, struct wk_post *post)
{
    struct wk_persist *p = WK_CONTAINER(post, struct wk_persist, post);
    struct wk_slot *s = p->slot;
    int rc = p->submit.rc;
    (void)sh;

    wk_free(p);
    s->log_moves = false;
    if (s->cluster->ending)
        return;
    if (rc != WKIM_OK)
        wk_slot_fails(s, WK_CURE_OPEN, rc, "the log could not be moved up to the stored state");
    else
        wk_replica_open(s);
}

static void open_reset_done(struct wk_wal_submit *sub)
{
    struct wk_persist *p = WK_CONTAINER(sub, struct wk_persist, submit);
    p->post.run = open_reset_back;
    wk_shard_post(p->slot->shard, &p->post);
}

/* The store was flushed beyond what is left of the log (its last, never acknowledged round was
 * torn), or beyond what the log lost: the log starts again behind the state. */
static void open_move_log_up(struct wk_slot *s, const struct wk_row_applied *a,
                             const struct wk_wal_group_state *g)
{
    struct wk_persist *p = wk_calloc(1, sizeof(*p));

    if (!p) {
        wk_slot_fails(s, WK_CURE_OPEN, WKIM_ENOMEM, "the slot cannot be opened");
        return;
    }
    wk_log(s->cluster->opt.log, WK_LOG_WARN, "cluster", "log_behind_state", "slot=%u applied=%llu",
           s->id, (unsigned long long)a->index);
    s->log_moves = true;
    p->slot = s;
    p->submit.done = open_reset_done;
    p->submit.batch.group = s->id;
    if (g->code != WKIM_OK && a->index < g->last_index) /* what is whole behind it stays */
        wk_wal_writer_mend(s->cluster->writer, &p->submit, a->index, a->term);
    else
        wk_wal_writer_reset(s->cluster->writer, &p->submit, a->index, a->term);
}

/* With the entries may have gone what the replica promised to others: among several voters it would
 * help to elect a leader that lacks what was acknowledged. */
static void open_log_behind(struct wk_slot *s, const struct wk_row_applied *a,
                            const struct wk_wal_group_state *g)
{
    if (wk_replica_sole(s))
        open_move_log_up(s, a, g);
    else
        wk_slot_fails(s, WK_CURE_OPEN, WKIM_ECORRUPT,
                      "its log lost entries that others count on: the replica is made anew from "
                      "theirs as soon as the slot has a leader");
}

/* What is missing between the stored state and the log, for the operator. */
static void open_log_fails(struct wk_slot *s, uint64_t from, uint64_t to)
{
    char reason[200];

    if (to == UINT64_MAX)
        snprintf(reason, sizeof(reason), "its log is damaged: entries from %llu on are missing; "
                 "wkim-server check-data tells more", (unsigned long long)from);
    else
        snprintf(reason, sizeof(reason), "its log is damaged: entries %llu to %llu are missing; "
                 "wkim-server check-data tells more", (unsigned long long)from,
                 (unsigned long long)to);
    wk_slot_fails(s, WK_CURE_OPEN, WKIM_ECORRUPT, reason);
}

/* The log names every group that it ever had: one that is unknown to it, but was applied, is of
 * another log. */
bool wk_slot_lost(const struct wk_wal_group_state *g, uint64_t applied, uint64_t *from,
                  uint64_t *to)
{
    *from = applied + 1;
    *to = UINT64_MAX;
    if (!g)
        return applied > 0;
    if (g->code != WKIM_OK && g->lost_from > applied)
        *from = g->lost_from;
    *to = g->code != WKIM_OK ? g->lost_to : g->first_index - 1;
    return *from <= *to;
}

/* Whether the log shows that a recovery has made this replica the only member (force.c). */
static bool open_was_left_alone(const struct wk_slot *s)
{
    struct wk_wal_group_state g = { 0 };
    struct wk_raft_conf conf = { 0 };
    struct wk_wal_entry e = { .type = WK_RAFT_ENTRY_NORMAL };

    (void)wk_wal_writer_group_find(s->cluster->writer, s->id, &g);
    for (uint64_t i = g.last_index; i > 0 && i + RECOVERY_ENTRIES > g.last_index; i--) {
        if (wk_wal_writer_entries(s->cluster->writer, s->id, i, i + 1, UINT64_MAX, &e, 1) != 1)
            return false;
        if (e.type == WK_RAFT_ENTRY_CONF)
            (void)wk_raft_conf_decode(&conf, wk_blob_slice(e.data));
        wk_blob_unref(e.data);
        if (e.type == WK_RAFT_ENTRY_CONF)
            break;
    }
    return wk_era(e.term) && conf.n_voters == 1 && conf.voters[0] == s->member;
}

/* As of the applied index.  A slot that was stored without a configuration has this node alone. */
static int open_conf(struct wk_slot *s, bool exists)
{
    const struct wk_raft_conf alone = { .voters = { s->member }, .n_voters = 1 };
    int rc = wk_stored_members(s->cluster->opt.store, s->id, &s->conf);

    s->conf_changes = s->conf_unstored = false;
    if (rc == WKIM_ENOTFOUND) {
        rc = WKIM_OK;
        s->conf_unstored = !exists && s->cluster->wire;
        s->conf = exists ? alone : s->first;
    }
    /* A lossy replica may have lost that row or its newer versions, and must not lead alone. */
    if (s->standing.lossy.is && wk_replica_sole(s) && !s->conf.n_learners &&
        s->first.n_voters + s->first.n_learners > 1 && !open_was_left_alone(s)) {
        s->conf = s->first;
        s->conf_unstored = true;
    }
    return rc;
}

/* Whoever else could lead the group gets an election timeout to show itself; of founders that all
 * start at once each begins with its share of the slots. */
bool wk_replica_begins(const struct wk_slot *s)
{
    return wk_replica_sole(s) ||
           (s->conf.n_voters > 0 &&
            s->conf.voters[s->id % s->conf.n_voters] == s->member);
}

static int open_core(struct wk_slot *s, const struct wk_wal_group_state *g,
                     const struct wk_row_applied *a, const struct wk_seed_mark *m,
                     struct wkim_error *err)
{
    const struct wk_cluster_options *o = &s->cluster->opt;
    uint64_t seed = 0; /* must differ at every start (raft.h) */

    if (wk_clock_random(o->clock, &seed, sizeof(seed)) != WKIM_OK)
        return wk_fail(err, WKIM_EIO, "no randomness");
    const struct wk_raft_options ro = {
        .id = s->member,
        .seed = seed,
        .election_ticks = 10,
        .heartbeat_ticks = 1,
        .inflight_msgs_max = 256,
        .inflight_bytes_max = 4194304,
        .msg_bytes_max = 1048576,
        .uncommitted_bytes_max = WK_RAFT_UNCOMMITTED_BYTES_MAX,
        .apply_bytes_max = 4194304,
        .lazy_commit = s->id != WK_SLOT_CONTROL, /* every node acts on the cluster metadata */
        .reader = { open_reader_term, open_reader_entries, s },
        /* The commit index is written lazily; applied implies committed. */
        .hard = { g->hard_term, g->hard_vote,
                  g->hard_commit < a->index ? a->index : g->hard_commit },
        .conf = s->conf,
        .first_index = g->first_index,
        .last_index = g->last_index,
        .applied = a->index,
        .left_at = m->what == WK_MARK_GONE ? m->req.term : 0,
        .installing = m->what == WK_MARK_PULLS ? &m->req : NULL
    };
    s->hard_term = g->hard_term;
    s->left_at = ro.left_at;
    wk_slot_begin_at(s, a->index);
    s->applied_term = a->term;
    s->mark = s->opened_mark = a->mark;
    s->opened_us = wk_clock_now_us(o->clock);
    return wk_raft_new(&s->raft, &ro, err);
}

struct opening {
    struct wk_wal_group_state g;
    struct wk_row_applied a;
    struct wk_seed_mark m;
    bool known; /* to the log */
};

static int open_read(struct wk_slot *s, struct opening *o)
{
    struct wk_store *st = s->cluster->opt.store;
    int rc = wk_seed_mark_get(st, s->id, &o->m);

    if (rc == WKIM_OK && s->cluster->wire)
        rc = wk_standing_load(s);
    if (rc != WKIM_OK)
        return rc;
    s->standing.invalid = o->m.what == WK_MARK_PULLS;
    if (o->m.what == WK_MARK_GONE)
        s->first = (struct wk_raft_conf){ 0 };
    if (o->m.what != WK_MARK_PULLS) {
        rc = wk_applied_get(st, s->id, &o->a);
        return rc == WKIM_OK || rc == WKIM_ENOTFOUND ? open_conf(s, rc == WKIM_OK) : rc;
    }
    /* The rows are between two states: the core asks for the new one and uses neither. */
    s->conf = o->m.req.conf;
    s->conf_changes = s->conf_unstored = false;
    o->a = (struct wk_row_applied){ .index = o->g.first_index - 1, .term = o->g.base_term };
    return WKIM_OK;
}

/* Whether store and log fit together.  False: something else is done about it. */
static bool open_fits(struct wk_slot *s, const struct opening *o)
{
    uint64_t from, to;

    if (o->m.what == WK_MARK_PULLED && o->a.index == o->m.req.index &&
        (!o->known || o->g.first_index <= o->a.index)) {
        open_move_log_up(s, &o->a, &o->g); /* it had not followed the rows yet */
        return false;
    }
    if (wk_slot_lost(o->known ? &o->g : NULL, o->a.index, &from, &to)) {
        /* The entries that are lost may be those that gave the slot more voters. */
        const uint16_t leader = wk_cluster_leader(s->cluster, s->id);
        s->unfit = !wk_replica_sole(s) || (leader && leader != s->cluster->opt.node_id);
        open_log_fails(s, from, to);
        return false;
    }
    if (o->g.code != WKIM_OK || o->a.index > o->g.last_index) {
        s->unfit = !wk_replica_sole(s);
        open_log_behind(s, &o->a, &o->g);
        return false;
    }
    return true;
}

void wk_replica_open(struct wk_slot *s)
{
    struct opening o = { .known = true };
    struct wkim_error err = { 0 };

    s->unfit = false;
    s->propose.run = wk_slot_propose_stage;
    s->confirm.run = wk_confirm_stage;
    int rc = wk_wal_writer_group_find(s->cluster->writer, s->id, &o.g);
    if (rc == WKIM_ENOTFOUND) {
        o.known = false;
        o.g = (struct wk_wal_group_state){ .group = s->id, .hard_term = s->first_term,
                                           .first_index = 1 };
    } else if (rc != WKIM_OK) {
        wk_slot_fails(s, WK_CURE_OPEN, rc, "its log cannot be asked");
        return;
    }
    rc = open_read(s, &o);
    if (rc != WKIM_OK) {
        wk_slot_fails(s, WK_CURE_OPEN, rc, "its applied index and members cannot be read");
        return;
    }
    if (o.m.what != WK_MARK_PULLS && !wk_rank_may_open(s)) {
        wk_slot_fails(s, WK_CURE_OPEN, WKIM_ECORRUPT, "it waits for rows that it has lost");
        return;
    }
    if (!open_fits(s, &o))
        return;
    rc = open_core(s, &o.g, &o.a, &o.m, &err);
    if (rc != WKIM_OK) {
        wk_slot_fails(s, WK_CURE_OPEN, rc, err.text);
        return;
    }
    if (s->cure == WK_CURE_OPEN)
        s->cure = WK_CURE_LEAD;
    const bool begins = wk_replica_begins(s) && o.m.what != WK_MARK_PULLS;
    const struct wk_raft_event begin = { .type = begins ? WK_RAFT_CAMPAIGN : WK_RAFT_TICK };
    wk_slot_watch(s);
    wk_peers_watch(s);
    wk_replica_step(s, &begin, "the group cannot start");
}

void wk_slot_open(struct wk_slot *s, uint64_t member, const struct wk_raft_conf *first,
                  uint64_t term)
{
    WK_ASSERT_SHARD(s->shard);
    WK_ASSERT(!s->open && wk_member_node(member) == s->cluster->opt.node_id);
    s->open = true;
    s->member = member;
    s->first = *first;
    s->first_term = term;
    wk_replica_open(s);
}

bool wk_slot_is_open(const struct wk_slot *s)
{
    WK_ASSERT_SHARD(s->shard);
    return s->open;
}

uint64_t wk_slot_member(const struct wk_slot *s)
{
    WK_ASSERT_SHARD(s->shard);
    return s->member;
}

bool wk_slot_status(const struct wk_slot *s, struct wk_raft_status *out)
{
    WK_ASSERT_SHARD(s->shard);
    if (!s->raft || s->cure == WK_CURE_OPEN)
        return false;
    wk_raft_status(s->raft, out);
    return true;
}
