#include "members/step.h"
#include "base/error.h"

struct step {
    const struct wk_raft_status *now;
    const struct wk_raft_conf *wanted;
    uint64_t leader;
    uint32_t slot;
    struct wk_step *out;
};

static int step_find(const uint64_t *ids, uint32_t n, uint64_t id)
{
    for (uint32_t i = 0; i < n; i++)
        if (ids[i] == id)
            return (int)i;
    return -1;
}

static bool step_votes(const struct wk_raft_conf *c, uint64_t id)
{
    return step_find(c->voters, c->n_voters, id) >= 0;
}

static bool step_learns(const struct wk_raft_conf *c, uint64_t id)
{
    return step_find(c->learners, c->n_learners, id) >= 0;
}

/* A new leader takes everybody for active at first: only who has acknowledged an entry since then
 * has answered. */
static bool step_answers(const struct step *s, uint64_t id)
{
    for (uint32_t i = 0; i < s->now->n_peers; i++)
        if (s->now->peers[i].id == id)
            return s->now->peers[i].recent_active && s->now->peers[i].match > 0;
    return false;
}

static bool step_caught_up(const struct step *s, uint64_t id)
{
    for (uint32_t i = 0; i < s->now->n_peers; i++)
        if (s->now->peers[i].id == id)
            return step_answers(s, id) &&
                   s->now->peers[i].match + WK_STEP_BEHIND_MAX >= s->now->last_index;
    return false;
}

/* Of the voters besides `except`, which may be 0. */
static uint32_t step_answering(const struct step *s, uint64_t except)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < s->now->conf.n_voters; i++)
        n += s->now->conf.voters[i] != except && step_answers(s, s->now->conf.voters[i]);
    return n;
}

static uint8_t step_percent(const struct step *s, uint64_t id)
{
    for (uint32_t i = 0; i < s->now->n_peers; i++)
        if (s->now->peers[i].id == id && s->now->last_index > 0)
            return (uint8_t)(s->now->peers[i].match * 100 / s->now->last_index);
    return 0;
}

static void step_say(struct step *s, enum wk_step_kind kind, enum wk_note_kind note,
                     uint64_t member)
{
    s->out->kind = (uint8_t)kind;
    s->out->member = member;
    s->out->note =
        (struct wk_note){ .kind = (uint8_t)note,
                          .node = (uint16_t)member,
                          .slot = s->slot,
                          .n = note == WK_NOTE_SLOT_COPIES ? step_percent(s, member) : 0 };
}

static void step_take(uint64_t *ids, uint8_t *n, uint64_t id)
{
    const int at = step_find(ids, *n, id);

    WK_ASSERT(at >= 0);
    ids[at] = ids[--*n];
}

/* ---- learners -------------------------------------------------------------------------------- */

static bool step_add(struct step *s, const uint64_t *ids, uint32_t n)
{
    struct wk_raft_conf *c = &s->out->conf;

    for (uint32_t i = 0; i < n; i++) {
        if (step_votes(c, ids[i]) || step_learns(c, ids[i]) ||
            c->n_voters + c->n_learners == WK_RAFT_PEERS_MAX)
            continue;
        c->learners[c->n_learners++] = ids[i];
        step_say(s, WK_STEP_CONF, WK_NOTE_SLOT_ADDS, ids[i]);
        return true;
    }
    return false;
}

/* Learners come and go without any effect on majorities. */
static bool step_learners(struct step *s)
{
    struct wk_raft_conf *c = &s->out->conf;

    for (uint32_t i = 0; i < c->n_learners; i++) {
        const uint64_t id = c->learners[i];
        if (step_votes(s->wanted, id) || step_learns(s->wanted, id))
            continue;
        step_take(c->learners, &c->n_learners, id);
        step_say(s, WK_STEP_CONF, WK_NOTE_SLOT_REMOVES, id);
        return true;
    }
    return step_add(s, s->wanted->voters, s->wanted->n_voters) ||
           step_add(s, s->wanted->learners, s->wanted->n_learners);
}

/* ---- voters ---------------------------------------------------------------------------------- */

/* Who takes over: the preferred leader, else one that stays, else any; 0: nobody can. */
static uint64_t step_successor(const struct step *s)
{
    uint64_t to = 0;

    for (uint32_t i = 0; i < s->now->conf.n_voters; i++) {
        const uint64_t id = s->now->conf.voters[i];
        if (id == s->now->id || !step_caught_up(s, id))
            continue;
        if (id == s->leader)
            return id;
        if (!to || (step_votes(s->wanted, id) && !step_votes(s->wanted, to)))
            to = id;
    }
    return to;
}

/* Higher goes first: a voter that does not answer, then one that leaves the group, and this node
 * last.  One that leaves may have failed a moment ago, so the group must not come to need it. */
static int step_urgency(const struct step *s, uint64_t id)
{
    if (id == s->now->id)
        return 0;
    if (!step_answers(s, id))
        return 3;
    return step_learns(s->wanted, id) ? 1 : 2;
}

/* The next voter that should not be one; 0: none can go. */
static uint64_t step_surplus(const struct step *s)
{
    const struct wk_raft_conf *c = &s->now->conf;
    uint64_t best = 0;

    for (uint32_t i = 0; i < c->n_voters; i++) {
        const uint64_t id = c->voters[i];
        const uint32_t left = c->n_voters - 1u;
        if (step_votes(s->wanted, id) || left == 0 || step_answering(s, id) < left / 2 + 1)
            continue;
        if (!best || step_urgency(s, id) > step_urgency(s, best))
            best = id;
    }
    return best;
}

static bool step_drop(struct step *s)
{
    struct wk_raft_conf *c = &s->out->conf;
    const uint64_t id = step_surplus(s);

    if (!id)
        return false;
    if (id == s->now->id) {
        const uint64_t to = step_successor(s);
        if (to)
            step_say(s, WK_STEP_TRANSFER, WK_NOTE_SLOT_TRANSFERS, to);
        return to != 0;
    }
    step_take(c->voters, &c->n_voters, id);
    if (step_learns(s->wanted, id))
        c->learners[c->n_learners++] = id;
    step_say(s, WK_STEP_CONF, WK_NOTE_SLOT_REMOVES, id);
    return true;
}

static bool step_promote(struct step *s, uint64_t id)
{
    struct wk_raft_conf *c = &s->out->conf;

    if (!id || step_answering(s, 0) + 1 < (c->n_voters + 1u) / 2 + 1)
        return false;
    step_take(c->learners, &c->n_learners, id);
    c->voters[c->n_voters++] = id;
    step_say(s, WK_STEP_CONF, WK_NOTE_SLOT_PROMOTES, id);
    return true;
}

static void step_promote_two(struct step *s, uint64_t first, uint64_t second)
{
    struct wk_raft_conf *c = &s->out->conf;

    step_take(c->learners, &c->n_learners, first);
    step_take(c->learners, &c->n_learners, second);
    c->voters[c->n_voters++] = first;
    c->voters[c->n_voters++] = second;
    c->joint = true;
    step_say(s, WK_STEP_CONF, WK_NOTE_SLOT_PROMOTES, first);
}

/* Waits for a learner that copies or for a voter that does not answer. */
static void step_wait(struct step *s)
{
    for (uint32_t i = 0; i < s->wanted->n_voters; i++) {
        const uint64_t id = s->wanted->voters[i];
        const bool copies = step_learns(&s->now->conf, id) && !step_caught_up(s, id);
        if (copies || !step_answers(s, id)) {
            step_say(s, WK_STEP_WAIT,
                     step_answers(s, id) ? WK_NOTE_SLOT_COPIES : WK_NOTE_SLOT_WAITS_FOR_NODE, id);
            return;
        }
    }
    step_say(s, WK_STEP_WAIT, WK_NOTE_SLOT_CHANGES, 0);
}

/* The node votes as what it was before it lost its data.  That vote goes before the node gets a new
 * one, or the loss of this one machine would take two. */
static bool step_has_old_vote(const struct step *s, uint64_t id)
{
    for (uint32_t i = 0; i < s->now->conf.n_voters; i++)
        if ((uint16_t)s->now->conf.voters[i] == (uint16_t)id)
            return true;
    return false;
}

static bool step_voters(struct step *s)
{
    const struct wk_raft_conf *c = &s->now->conf;
    uint32_t surplus = 0, silent = 0, missing = 0, ready = 0;
    uint64_t next = 0, last = 0;

    for (uint32_t i = 0; i < c->n_voters; i++) {
        const bool stays = step_votes(s->wanted, c->voters[i]);
        surplus += !stays;
        silent += !stays && !step_answers(s, c->voters[i]);
    }
    for (uint32_t i = 0; i < s->wanted->n_voters; i++) {
        const uint64_t id = s->wanted->voters[i];
        missing += !step_votes(c, id);
        if (step_votes(c, id) || !step_caught_up(s, id))
            continue;
        ready++;
        next = next ? next : id;
        last = id;
    }
    if (surplus == 0 && missing == 0)
        return false;
    if (c->n_voters == 1 && missing > 1) {
        if (ready > 1)
            step_promote_two(s, next, last);
        else
            step_wait(s);
        return true;
    }
    const bool even = c->n_voters % 2 == 0;
    const bool twice = next && step_has_old_vote(s, next);
    if (surplus > 0 && (even || twice || missing == 0 || silent > 1) && step_drop(s))
        return true;
    if (!twice && (even || surplus > 0 || ready > 1) && step_promote(s, next))
        return true;
    step_wait(s);
    return true;
}

/* A member that is still to get its vote; 0: none. */
static uint64_t step_arriving(const struct step *s)
{
    for (uint32_t i = 0; i < s->wanted->n_voters; i++)
        if (!step_votes(&s->now->conf, s->wanted->voters[i]))
            return s->wanted->voters[i];
    return 0;
}

/* A learner that is to stay one and copies; one that does not answer holds nothing up. */
static uint64_t step_copying(const struct step *s)
{
    for (uint32_t i = 0; i < s->wanted->n_learners; i++) {
        const uint64_t id = s->wanted->learners[i];
        if (step_answers(s, id) && !step_caught_up(s, id))
            return id;
    }
    return 0;
}

void wk_members_step(const struct wk_raft_status *now, const struct wk_raft_conf *wanted,
                     uint64_t leader, uint32_t slot, struct wk_step *out)
{
    struct step s = { now, wanted, leader, slot, out };

    *out = (struct wk_step){ .kind = WK_STEP_NONE, .conf = now->conf };
    if (now->role != WK_RAFT_LEADER || wanted->n_voters == 0)
        return;
    const uint64_t arriving = step_arriving(&s);
    out->arriving = (uint16_t)arriving;
    out->percent = step_percent(&s, arriving);
    out->busy = true;
    if (now->transferring) {
        step_say(&s, WK_STEP_WAIT, WK_NOTE_SLOT_TRANSFERS, now->transferee);
        return;
    }
    if (now->conf.joint) {
        out->conf.joint = false;
        step_say(&s, WK_STEP_CONF, WK_NOTE_SLOT_CHANGES, 0);
        return;
    }
    if (step_learners(&s) || step_voters(&s))
        return;
    const uint64_t copying = step_copying(&s);
    out->busy = copying != 0;
    out->arriving = (uint16_t)copying;
    out->percent = step_percent(&s, copying);
    if (leader && leader != now->id && step_votes(&now->conf, leader) && step_caught_up(&s, leader))
        step_say(&s, WK_STEP_TRANSFER, WK_NOTE_SLOT_TRANSFERS, leader);
    else if (copying)
        step_say(&s, WK_STEP_WAIT, WK_NOTE_SLOT_COPIES, copying);
}
