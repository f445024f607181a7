/* One member of a slot's group: consensus core -> log -> committed.  apply.c takes it from there,
 * slot.c does what only a leader does, peers.c speaks to the other members. */
#include "cluster/seed.h"
#include "base/mem.h"
#include "cluster/cluster.h"

#define FOLLOW_MS 30 /* committed entries wait to be applied where another node leads */

/* ---- batches for the log --------------------------------------------------------------------- */

/* Of the waiting proposals that this write made durable. */
static void replica_note_times(struct wk_slot *s, const struct wk_persist *p)
{
    struct wk_list *it, *tmp;

    WK_LIST_EACH(it, tmp, &s->pending) {
        struct wk_pending *w = WK_CONTAINER(it, struct wk_pending, link);
        if (w->index > p->index)
            return;
        if (w->persisted_us)
            continue;
        w->begun_us = p->submit.begun_us;
        w->persisted_us = s->shard->now_us;
    }
}

static void replica_persist_free(struct wk_persist *p)
{
    struct wk_slot_runner *r = wk_slot_runner(p->slot);

    for (uint32_t i = 0; i < p->submit.batch.n_entries; i++)
        wk_blob_unref(p->entries[i].data);
    if (p->entries != p->inline_entries)
        wk_free(p->entries);
    p->entries = p->inline_entries;
    wk_buf_fini(&p->promises);
    p->submit.next = (struct wk_wal_submit *)(void *)r->free_persists;
    r->free_persists = p;
}

void wk_replica_free_persists(struct wk_slot_runner *r)
{
    struct wk_persist *p = r->free_persists;

    while (p) {
        struct wk_persist *next = (struct wk_persist *)(void *)p->submit.next;
        wk_free(p);
        p = next;
    }
    r->free_persists = NULL;
}

static void replica_persisted(struct wk_shard *sh, struct wk_post *post)
{
    struct wk_persist *p = WK_CONTAINER(post, struct wk_persist, post);
    struct wk_slot *s = p->slot;
    struct wk_raft_event ev = { .type = WK_RAFT_PERSISTED };
    const int rc = p->submit.rc;
    /* The core that asked is gone, or goes: the next one begins from the log. */
    const bool late = s->cluster->ending || s->cure == WK_CURE_OPEN;
    (void)sh;

    replica_note_times(s, p);
    ev.u.persisted.ready = p->ready;
    ev.u.persisted.term = p->term;
    ev.u.persisted.index = p->index;
    if (s->newest_persist == p)
        s->newest_persist = NULL;
    if (rc == WKIM_OK && !late)
        wk_peers_release(s, &p->promises);
    replica_persist_free(p);
    if (late)
        return;
    if (rc != WKIM_OK) {
        wk_slot_fails(s, WK_CURE_OPEN, rc, "the log could not be written");
        return;
    }
    wk_replica_step(s, &ev, "the consensus core refused what was written");
}

static void replica_log_done(struct wk_wal_submit *sub)
{
    struct wk_persist *p = WK_CONTAINER(sub, struct wk_persist, submit);
    p->post.run = replica_persisted;
    wk_shard_post_unhurried(p->slot->shard, &p->post);
}

static struct wk_persist *replica_persist_new(struct wk_slot_runner *r, uint32_t n)
{
    struct wk_persist *p = r->free_persists;

    if (p)
        r->free_persists = (struct wk_persist *)(void *)p->submit.next;
    else
        p = wk_calloc(1, sizeof(*p));
    if (!p)
        return NULL;
    p->entries = p->inline_entries;
    if (n > 4) {
        p->entries = wk_calloc(n, sizeof(*p->entries));
        if (!p->entries) {
            wk_free(p);
            return NULL;
        }
    }
    return p;
}

int wk_replica_persist(struct wk_slot *s, const struct wk_raft_ready *rd)
{
    struct wk_persist *p = replica_persist_new(wk_slot_runner(s), rd->n_entries);
    if (!p)
        return WKIM_ENOMEM;
    p->slot = s;
    p->ready = rd->number;
    p->term = p->index = 0;
    for (uint32_t i = 0; i < rd->n_entries; i++) {
        const struct wk_raft_entry *e = &rd->entries[i];
        p->entries[i] = (struct wk_wal_entry){ e->term, e->index, e->type,
                                               e->data ? wk_blob_ref(e->data) : NULL };
        p->term = e->term;
        p->index = e->index;
    }
    for (uint32_t i = 0; i < rd->n_msgs; i++) {
        if (rd->msgs[i].after_persist)
            wk_peers_hold(s, &p->promises, &rd->msgs[i]);
    }
    p->submit = (struct wk_wal_submit){ .done = replica_log_done };
    p->submit.batch = (struct wk_wal_batch){ .group = s->id,
                                             .has_hard = true,
                                             .hard_term = rd->hard.term,
                                             .hard_vote = rd->hard.vote,
                                             .hard_commit = rd->hard.commit,
                                             .entries = p->entries,
                                             .n_entries = rd->n_entries };
    s->hard_term = rd->hard.term;
    s->newest_persist = p;
    wk_wal_writer_queue(s->cluster->writer, &p->submit);
    wk_shard_defer(s->shard, WK_STAGE_LOG, &wk_slot_runner(s)->wake_log);
    return WKIM_OK;
}

/* ---- what the core wants --------------------------------------------------------------------- */

void wk_replica_requeue(struct wk_slot *s)
{
    struct wk_slot_runner *r = wk_slot_runner(s);

    if (s->follows)
        wk_list_remove(&s->apply_link);
    if (wk_list_empty(&s->apply_link))
        wk_list_push(&r->to_apply, &s->apply_link);
    wk_shard_defer(s->shard, WK_STAGE_COMMIT, &r->commit);
}

/* No call waits for a follower's rows, and many entries at once cost less each.  Not so with a
 * change of members: until it is applied the follower cannot be elected. */
static void replica_apply_soon(struct wk_slot *s)
{
    struct wk_slot_runner *r = wk_slot_runner(s);
    const bool waits = !s->leading && s->state && s->id != WK_SLOT_CONTROL &&
                       !s->cluster->ending && !wk_raft_conf_unapplied(s->raft);

    if (!waits || (!r->follow.pos && wk_timer_arm(&s->shard->timers, &r->follow,
                                                  s->shard->now_ms + FOLLOW_MS) != WKIM_OK)) {
        wk_replica_requeue(s);
    } else if (wk_list_empty(&s->apply_link)) {
        wk_list_push(&r->to_follow, &s->apply_link);
        s->follows = true;
    }
}

static void replica_role_changed(struct wk_slot *s, const struct wk_raft_ready *rd)
{
    const bool lead = rd->role == WK_RAFT_LEADER;

    wk_quiet_wake(s);
    s->leader = rd->leader;
    if (lead && !s->leading)
        wk_slot_lead_begins(s);
    else if (!lead && s->leading)
        wk_slot_lead_ends(s);
    if (s->cure == WK_CURE_LEAD && !lead && rd->leader)
        wk_slot_cured(s); /* another one leads */
    wk_slot_count(s);
}

/* Callers are answered last: they may come with the next call at once, and what the core handed out
 * is valid until its next event. */
static int replica_take(struct wk_slot *s, const struct wk_raft_ready *rd)
{
    int rc = WKIM_OK;

    for (uint32_t i = 0; i < rd->n_msgs; i++) {
        if (!rd->msgs[i].after_persist)
            wk_peers_send(s, &rd->msgs[i]);
    }
    if (rd->must_persist)
        rc = wk_replica_persist(s, rd);
    if (rd->install && rc == WKIM_OK)
        rc = wk_seed_begin(s, rd->install);
    if (rd->apply_to != 0) {
        if (s->apply_to == 0)
            s->apply_from = rd->apply_from;
        s->apply_to = rd->apply_to;
        atomic_store_explicit(&s->committed, rd->apply_to, memory_order_relaxed);
        replica_apply_soon(s);
    }
    if (rd->soft_changed)
        replica_role_changed(s, rd);
    else if (rd->n_reads)
        wk_confirm_heard(s, rd->reads, rd->n_reads);
    return rc;
}

void wk_replica_drive(struct wk_slot *s)
{
    struct wk_raft_ready rd;
    int rc = WKIM_OK;

    if (s->cure == WK_CURE_OPEN)
        return; /* another core takes its place */
    while (rc == WKIM_OK && wk_raft_has_ready(s->raft)) {
        rc = wk_raft_ready(s->raft, &rd);
        if (rc == WKIM_OK)
            rc = replica_take(s, &rd);
    }
    if (rc != WKIM_OK)
        wk_slot_fails(s, WK_CURE_OPEN, rc,
                      wk_raft_fault(s->raft) ? wk_raft_fault(s->raft) : "the slot cannot go on");
    wk_quiet_check(s);
}

int wk_replica_try(struct wk_slot *s, const struct wk_raft_event *ev)
{
    const int rc = wk_raft_step(s->raft, ev);
    const char *fault = wk_raft_fault(s->raft);

    if (fault)
        wk_slot_fails(s, WK_CURE_OPEN, rc, fault);
    else
        wk_replica_drive(s);
    return rc;
}

void wk_replica_step(struct wk_slot *s, const struct wk_raft_event *ev, const char *what)
{
    const int rc = wk_replica_try(s, ev);

    if (rc != WKIM_OK && s->cure != WK_CURE_OPEN)
        wk_slot_fails(s, WK_CURE_OPEN, rc, what);
}

void wk_replica_fini(struct wk_slot *s)
{
    if (s->led)
        s->machine->unlead(s->machine->user, s);
    s->led = false;
    if (s->state)
        s->machine->close(s->machine->user, s);
    if (s->cluster)
        wk_slot_end_calls(s, WKIM_ESTOPPED, WKIM_ESTOPPED);
    wk_seed_free(s);
    wk_raft_free(s->raft);
    wk_buf_fini(&s->batch);
    wk_buf_fini(&s->skips);
}
