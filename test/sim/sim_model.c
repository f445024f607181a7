/* --model: prints what the cores of group 0 do as steps of test/model/Replay.tla.  It only reports
 * what changed; whether that was allowed is for the model to say. */
#include "sim.h"
#include <stdio.h>
#include "raft/internal.h"

/* The model has no damaged disks, so a trace ends at a flipped bit, else with the faults. */
static bool model_on(const struct sim_node *n, uint32_t group)
{
    const struct sim *s = n->sim;
    bool on = s->opt.model && group == 0 && !s->quiet && n->groups[0].raft;

    for (unsigned i = 0; on && i < s->opt.nodes; i++)
        on = !s->nodes[i].may_be_damaged;
    return on;
}

static void model_print(const char *name, const struct wk_raft_conf *conf, const uint64_t *numbers,
                        size_t count)
{
    printf("<<\"%s\"", name);
    for (size_t i = 0; i < count; i++)
        printf(", %llu", (unsigned long long)numbers[i]);
    for (unsigned i = 0; conf && i < conf->n_voters; i++)
        printf(", %s%llu", i ? "" : "{", (unsigned long long)conf->voters[i]);
    if (conf && conf->joint)
        printf(", Needs(%llu)", (unsigned long long)conf->voters[0]);
    puts(conf ? "}>>" : ">>");
}
#define STEP(name, conf, ...)                                                                      \
    model_print(name, conf, (uint64_t[]){ __VA_ARGS__ },                                           \
                sizeof((uint64_t[]){ __VA_ARGS__ }) / sizeof(uint64_t))

static struct sim_seen model_look(const struct wk_raft *r)
{
    const uint8_t role = r->role == WK_RAFT_PRECANDIDATE ? WK_RAFT_FOLLOWER : r->role;

    return (struct sim_seen){ r->term, r->vote, r->commit_known, r->applied, role, r->installing };
}

void sim_model_start(struct sim_node *n, uint32_t group)
{
    if (!model_on(n, group))
        return;
    const struct wk_raft *r = n->groups[0].raft;
    STEP("Restart", NULL, n->id, r->applied);
    if (n->seen.installing && !r->installing)
        STEP("Seed", NULL, n->id, r->applied);
    STEP("Has", NULL, n->id, r->term, r->vote, wk_raft_log_last_term(&r->log), r->log.last,
         r->commit_known);
    n->seen = model_look(r);
}

/* Entries that the next update will hand out. */
static void model_entries(const struct sim_node *n, struct wk_raft *r)
{
    uint64_t i = r->log.handed + 1;
    struct wk_raft_conf conf;

    if (r->role != WK_RAFT_LEADER) {
        if (i <= r->log.last)
            STEP("Accept", NULL, n->id, r->term, i, r->log.last, wk_raft_log_last_term(&r->log));
        return;
    }
    if (n->seen.role != WK_RAFT_LEADER) {
        STEP("Lead", NULL, n->id);
        i++; /* its empty entry */
    }
    for (; i <= r->log.last; i++) {
        const struct wk_raft_entry *e = wk_raft_log_tail_at(&r->log, i);
        if (e->type == WK_RAFT_ENTRY_CONF &&
            wk_raft_conf_decode(&conf, wk_blob_slice(e->data)) == WKIM_OK)
            STEP("Reconfigure", &conf, n->id);
        else
            STEP("Propose", NULL, n->id);
    }
}

void sim_model_step(struct sim_node *n, uint32_t group)
{
    if (!model_on(n, group))
        return;
    struct wk_raft *r = n->groups[0].raft;
    const struct sim_seen was = n->seen, now = model_look(r);

    if (was.installing && !now.installing)
        STEP("Seed", NULL, n->id, now.applied);
    else if (now.applied != was.applied)
        STEP("Apply", &r->conf, n->id, now.applied);
    if (now.term != was.term || (now.role != was.role && now.role != WK_RAFT_LEADER))
        STEP(now.role == WK_RAFT_FOLLOWER ? "Follow" : "Stand", NULL, n->id, now.term);
    if (now.vote && now.vote != n->id && (now.term != was.term || now.vote != was.vote))
        STEP("Grant", NULL, n->id, now.term, now.vote);
    model_entries(n, r);
    if (now.commit != was.commit)
        STEP("Commit", NULL, n->id, now.commit);
    if (r->pending->install)
        STEP("Offer", NULL, n->id, r->install.index);
    n->seen = now;
}

void sim_model_batch(struct sim_node *n, const struct sim_item *it, bool durable)
{
    if (model_on(n, it->group) && it->persist)
        STEP(durable ? "Sync" : "Write", NULL, n->id, it->batch.hard_commit);
}

void sim_model_send(struct sim_node *n, uint32_t group, const struct wk_raft_msg *m)
{
    if (!model_on(n, group) || m->reject)
        return;
    if (m->type == WK_RAFT_MSG_VOTE || m->type == WK_RAFT_MSG_VOTE_RESP)
        STEP("SendsVote", NULL, n->id, m->term, m->type == WK_RAFT_MSG_VOTE ? n->id : m->to);
    else if (m->type == WK_RAFT_MSG_APPEND_RESP && m->index > 0)
        STEP("SendsAck", NULL, n->id, m->term, m->index);
}
