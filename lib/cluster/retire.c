/* A replica that its group has given up: others no longer speak to it, so it asks the leader, and
 * its rows and its log leave the node (seed.c).  The leader answers only when a majority has said,
 * after the question, that it still leads: a deposed one does not know who became a member since.
 *
 * One whose log is damaged may have forgotten what it promised: it neither votes nor follows, and
 * says so.  The leader gives it up, and leaves it out until it says so no more: then it comes again
 * as one that has nothing. */
#include "cluster/seed.h"
#include "base/cursor.h"

#define UNFIT_MS 3000 /* a damaged replica says so each second */
#define CONFIRM_MS 1000 /* then the next question takes the place of one that is not answered */

static bool retire_knows(const uint64_t *members, uint8_t n, uint64_t member)
{
    for (uint8_t i = 0; i < n; i++)
        if (members[i] == member)
            return true;
    return false;
}

static struct wk_buf *retire_begin(struct wk_slot *s, uint16_t node, enum wk_wire_kind kind,
                                   uint64_t member, uint64_t number)
{
    struct wk_buf *b = wk_wire_begin(s->cluster->wire, s->shard, node, WK_LINK_RAFT, kind, s->id);

    wk_buf_u64(b, member);
    wk_buf_u64(b, number);
    return b;
}

/* ---- the leader ------------------------------------------------------------------------------ */

/* The change that took its vote may have needed what is in its log: that goes once those who vote
 * now could elect nobody without the change. */
static bool retire_can_do_without(const struct wk_slot *s, uint64_t member)
{
    struct wk_raft_status st;
    unsigned have = 0;

    if (!s->led || retire_knows(s->conf.voters, s->conf.n_voters, member) ||
        retire_knows(s->conf.learners, s->conf.n_learners, member) || !wk_slot_status(s, &st))
        return false;
    for (uint8_t i = 0; i < st.n_peers; i++)
        have += !st.peers[i].learner && st.peers[i].match >= st.commit;
    return have > st.conf.n_voters / 2u;
}

static uint8_t retire_without(uint64_t *members, uint8_t n, uint64_t member)
{
    uint8_t left = 0;

    for (uint8_t i = 0; i < n; i++)
        if (members[i] != member)
            members[left++] = members[i];
    return left;
}

/* Refused while another change is under way: the question comes again. */
static void retire_give_up(struct wk_slot *s, uint64_t member)
{
    struct wk_raft_conf to = s->conf;

    if (to.joint) /* the slot has to leave that configuration first */
        return;
    s->unfit_ms = s->shard->now_ms;
    to.n_voters = retire_without(to.voters, to.n_voters, member);
    to.n_learners = retire_without(to.learners, to.n_learners, member);
    if (to.n_voters && to.n_voters + to.n_learners < s->conf.n_voters + s->conf.n_learners)
        (void)wk_slot_change(s, &to);
}

bool wk_slot_gives_up(const struct wk_slot *s)
{
    return s->unfit_ms && s->shard->now_ms < s->unfit_ms + UNFIT_MS;
}

static void retire_answer(struct wk_slot *s)
{
    struct wk_retire_question *q = &s->asked_out;

    q->until_ms = 0;
    if (!retire_can_do_without(s, q->member))
        return;
    s->unfit_ms = 0; /* it may come again at once: every voter less is a risk */
    struct wk_buf *b = retire_begin(s, q->node, WK_WIRE_OUT, q->member, q->number);
    wk_buf_u64(b, atomic_load(&s->applied));
    wk_wire_end(s->cluster->wire, s->shard);
}

static void retire_on_question(struct wk_cluster *c, uint32_t slot, uint16_t node, wkim_slice bytes)
{
    struct wk_slot *s = wk_slot_at(c, slot);
    struct wk_cursor cur = wk_cursor(bytes);
    const uint64_t member = wk_cursor_u64(&cur), number = wk_cursor_u64(&cur);
    const bool unfit = wk_cursor_u8(&cur);

    if (!cur.bad && unfit && s->led && wk_member_node(member) == node)
        retire_give_up(s, member);
    if (cur.bad || !retire_can_do_without(s, member) || s->shard->now_ms < s->asked_out.until_ms)
        return;
    s->asked_out = (struct wk_retire_question){ .node = node, .member = member, .number = number,
                                                .until_ms = s->shard->now_ms + CONFIRM_MS };
    wk_confirm_then(s, retire_answer);
}

/* ---- the replica ----------------------------------------------------------------------------- */

static void retire_on_out(struct wk_cluster *c, uint32_t slot, uint16_t node, wkim_slice bytes)
{
    struct wk_slot *s = wk_slot_at(c, slot);
    struct wk_cursor cur = wk_cursor(bytes);
    const uint64_t member = wk_cursor_u64(&cur), number = wk_cursor_u64(&cur);
    const uint64_t left_at = wk_cursor_u64(&cur);
    (void)node;

    /* What is under way comes to its end first; the question comes again. */
    if (cur.bad || !s->asks_out || number != s->asks_out || member != s->member || s->leading ||
        s->newest_persist || s->log_moves)
        return;
    s->asks_out = 0;
    (void)wk_slot_forget(s, left_at);
}

void wk_slot_retire(struct wk_slot *s)
{
    const uint16_t leader = wk_cluster_leader(s->cluster, s->id);

    WK_ASSERT_SHARD(s->shard);
    if (!s->open || wk_slot_forgets(s) || !leader || leader == s->cluster->opt.node_id)
        return;
    if (!s->asks_out && /* else the same again: its answer may be on the way */
        wk_clock_random(s->cluster->opt.clock, &s->asks_out, sizeof(s->asks_out)) != WKIM_OK)
        return;
    struct wk_buf *b = retire_begin(s, leader, WK_WIRE_MEMBER, s->member, s->asks_out);
    wk_buf_u8(b, s->unfit);
    wk_wire_end(s->cluster->wire, s->shard);
}

bool wk_slot_drop(struct wk_slot *s)
{
    WK_ASSERT_SHARD(s->shard);
    if (!s->open && wk_slot_retired(s))
        return true;
    if (wk_slot_forgets(s) || s->newest_persist || s->log_moves)
        return false;
    const bool open = s->open;
    s->open = true;
    if (wk_slot_forget(s, 0) != WKIM_OK)
        s->open = open;
    return false;
}

bool wk_slot_is_unfit(const struct wk_slot *s)
{
    return s->unfit;
}

bool wk_slot_retired(const struct wk_slot *s)
{
    struct wk_seed_mark m;

    return wk_seed_mark_get(s->cluster->opt.store, s->id, &m) == WKIM_OK && m.what == WK_MARK_GONE;
}

/* Rows that were not flushed are gone after a crash: then the log alone tells of a replica.  What
 * cannot be read counts as there. */
bool wk_slot_has_data(const struct wk_slot *s)
{
    struct wk_wal_group_state g;
    struct wk_row_applied row;
    struct wk_seed_mark m;

    if (wk_applied_get(s->cluster->opt.store, s->id, &row) != WKIM_ENOTFOUND ||
        wk_seed_mark_get(s->cluster->opt.store, s->id, &m) != WKIM_OK || m.what == WK_MARK_PULLS)
        return true;
    const int rc = wk_wal_writer_group_find(s->cluster->writer, s->id, &g);
    return rc == WKIM_OK ? g.last_index > 0 || g.code != WKIM_OK : rc != WKIM_ENOTFOUND;
}

void wk_retire_listen(struct wk_cluster *c)
{
    wk_wire_take(c->wire, WK_WIRE_MEMBER, retire_on_question);
    wk_wire_take(c->wire, WK_WIRE_OUT, retire_on_out);
}
