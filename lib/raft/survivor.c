#include "raft/survivor.h"

#include "raft/internal.h"

/* Lost members may have gone through some elections that no survivor has heard of. */
#define UNHEARD_TERMS 1000

uint64_t wk_raft_term_covering(uint64_t a, uint64_t b)
{
    const uint64_t era = wk_era(a > b ? a : b);

    return era << WK_ERA_SHIFT | ((uint32_t)a > (uint32_t)b ? (uint32_t)a : (uint32_t)b);
}

uint64_t wk_raft_term_of_recovery(uint64_t known, uint64_t era)
{
    if (era <= wk_era(known))
        era = wk_era(known) + 1;
    return era << WK_ERA_SHIFT | (uint32_t)(known + UNHEARD_TERMS);
}

void wk_raft_survivor_copies(struct wk_raft_survivor *s, const struct wk_raft *r)
{
    WK_ASSERT(r->installing);
    s->last_index = r->install.index;
    s->last_term = r->install.term;
}

/* ---- on the wire ----------------------------------------------------------------------------- */

static void survivor_put_conf(struct wk_buf *out, const struct wk_raft_conf *conf)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_raft_conf_encode(&b, conf);
    wk_buf_str(out, wk_buf_slice(&b));
    out->oom |= b.oom;
    wk_buf_fini(&b);
}

void wk_raft_survivor_encode(struct wk_buf *out, const struct wk_raft_survivor *s)
{
    wk_buf_varint(out, s->member);
    wk_buf_u8(out, s->state);
    wk_buf_u8(out, s->leads);
    wk_buf_u8(out, s->lossy);
    wk_buf_varint(out, s->term);
    wk_buf_varint(out, s->last_index);
    wk_buf_varint(out, s->last_term);
    wk_buf_varint(out, s->commit);
    wk_buf_varint(out, s->left_at);
    survivor_put_conf(out, &s->committed);
    survivor_put_conf(out, &s->newest);
}

void wk_raft_survivor_decode(struct wk_raft_survivor *out, struct wk_cursor *in)
{
    out->member = wk_cursor_varint(in);
    out->state = wk_cursor_u8(in);
    out->leads = wk_cursor_u8(in);
    out->lossy = wk_cursor_u8(in);
    out->term = wk_cursor_varint(in);
    out->last_index = wk_cursor_varint(in);
    out->last_term = wk_cursor_varint(in);
    out->commit = wk_cursor_varint(in);
    out->left_at = wk_cursor_varint(in);
    const int committed = wk_raft_conf_decode(&out->committed, wk_cursor_str(in));
    const int newest = wk_raft_conf_decode(&out->newest, wk_cursor_str(in));

    in->bad |= committed != WKIM_OK || newest != WKIM_OK || out->state >= WK_SURVIVOR_STATES;
}

/* ---- comparing ------------------------------------------------------------------------------- */

static bool survivor_votes(const struct wk_raft_survivor *s)
{
    bool learner = false;

    return wk_raft_conf_has(&s->newest, s->member, &learner) && !learner;
}

static bool survivor_has_rows(const struct wk_raft_survivor *s)
{
    return s->last_index > 0 && s->state != WK_SURVIVOR_COPIES;
}

/* Raft's own order of logs.  The replicas are not read at the same instant, so a leader is ahead of
 * its followers whatever their numbers say.  The order is total: every recovery chooses alike. */
static bool survivor_is_better(const struct wk_raft_survivor *a, const struct wk_raft_survivor *b)
{
    if (survivor_has_rows(a) != survivor_has_rows(b))
        return survivor_has_rows(a);
    if (a->last_term != b->last_term)
        return a->last_term > b->last_term;
    const bool a_leads = a->leads && a->term == a->last_term;
    const bool b_leads = b->leads && b->term == b->last_term;

    if (a_leads != b_leads)
        return a_leads;
    if (a->last_index != b->last_index)
        return a->last_index > b->last_index;
    if (a->lossy != b->lossy)
        return b->lossy;
    if (survivor_votes(a) != survivor_votes(b))
        return survivor_votes(a);
    return a->member < b->member;
}

const struct wk_raft_survivor *wk_raft_survivor_best(const struct wk_raft_survivor *all, size_t n)
{
    const struct wk_raft_survivor *best = NULL;

    for (size_t i = 0; i < n; i++)
        if (!best || survivor_is_better(&all[i], best))
            best = &all[i];
    return best;
}

/* A member that has left and come back helps nobody who has missed its leaving (R9). */
static bool survivor_answers(const struct wk_raft_survivor *all, size_t n, uint64_t member,
                             uint64_t commit)
{
    for (size_t i = 0; i < n; i++)
        if (all[i].member == member)
            return all[i].state != WK_SURVIVOR_UNFIT && all[i].left_at <= commit;
    return false;
}

static bool survivor_has_quorum(const struct wk_raft_survivor *all, size_t n,
                                const struct wk_raft_conf *conf, uint64_t commit)
{
    uint32_t votes = 0;

    for (uint8_t i = 0; i < conf->n_voters; i++)
        votes += survivor_answers(all, n, conf->voters[i], commit);
    return votes > conf->n_voters / 2U &&
           (!conf->joint || survivor_answers(all, n, conf->voters[0], commit));
}

/* A change that is in the best log will be committed, so its members are needed too. */
bool wk_raft_survivors_suffice(const struct wk_raft_survivor *all, size_t n)
{
    const struct wk_raft_survivor *best = wk_raft_survivor_best(all, n);

    return best && best->state != WK_SURVIVOR_COPIES &&
           survivor_has_quorum(all, n, &best->committed, best->commit) &&
           survivor_has_quorum(all, n, &best->newest, best->commit);
}
