/* What a record found at open does to the index, and what damage took from which group.  Records
 * of a group are numbered: one that goes on without a gap behind a damaged place lost nothing
 * there.  For what lies behind its last record the tally speaks (tally.c). */
#include "wal/internal.h"

static struct wk_wal_group *replay_group_of(struct wk_wal_replay *y, uint32_t id)
{
    struct wk_wal_group *g = wk_wal_group_make(y->l, id);

    if (!g || wk_wal_group_reserve(g, 1, 0, 0)) {
        y->rc = WKIM_ENOMEM;
        return NULL;
    }
    return g;
}

/* Records of the group are missing.  They may have superseded what was not committed. */
static void replay_gap_open(struct wk_wal_group *g)
{
    const uint64_t sure = g->hard_commit < g->last ? g->hard_commit : g->last;

    g->hard_gap = true;
    if (g->gap_from == 0)
        g->gap_from = sure + 1 > g->first ? sure + 1 : g->first;
}

/* What comes next follows entry `to`: up to there entries are lost, if there were any. */
static void replay_gap_close(struct wk_wal_replay *y, struct wk_wal_group *g, uint64_t to)
{
    const uint64_t from = g->gap_from;

    g->gap_from = 0;
    if (from == 0 || from > to)
        return;
    if (g->lost_from == 0 || from < g->lost_from)
        g->lost_from = from;
    g->lost_to = to > g->lost_to ? to : g->lost_to;
    const uint64_t lost_from = g->lost_from, lost_to = g->lost_to;
    wk_wal_group_restart(y->l, g, to, 0);
    g->lost_from = lost_from;
    g->lost_to = lost_to;
    g->code = WKIM_ECORRUPT;
}

/* False: the sizes of the record are not possible. */
static bool replay_entries(struct wk_wal_replay *y, struct wk_wal_group *g,
                           const struct wk_wal_record *r, const struct wk_wal_body *b, uint64_t pos)
{
    uint64_t index = r->first;

    if (r->first == 0 || r->first > UINT64_MAX - r->n)
        return false;
    if (r->first > g->last + 1)
        replay_gap_open(g);
    replay_gap_close(y, g, r->first - 1);
    if (r->first < g->first) { /* the lost ones reached further than what took their place */
        replay_gap_open(g);
        g->gap_from = r->first - 1;
        replay_gap_close(y, g, r->first - 1);
    }
    if (wk_wal_group_reserve(g, 1, b->n_runs, 0)) {
        y->rc = WKIM_ENOMEM;
        return true;
    }
    wk_wal_group_truncate(y->l, g, r->first);
    if (g->n_nodes > 0 && r->first - g->rel_base > UINT32_MAX)
        return false;
    wk_wal_group_node(g, pos, r->first, r->len);
    for (uint32_t i = 0; i < b->n_runs; i++) {
        const uint8_t *at = b->runs + (size_t)i * WK_WAL_RUN_BYTES;
        wk_wal_group_run(g, index, wk_wal_get64(at));
        index += wk_wal_get32(at + 8);
    }
    g->last = index - 1;
    g->cache_first = index;
    return true;
}

static void replay_batch(struct wk_wal_replay *y, const struct wk_wal_record *r, uint64_t pos,
                         const uint8_t *p)
{
    struct wk_wal_group *g = replay_group_of(y, r->group);
    struct wk_wal_body b;

    if (!g)
        return;
    if (r->recno != g->recno + 1)
        replay_gap_open(g);
    g->known = true;
    g->recno = r->recno;
    g->proven = y->damage;
    if (!wk_wal_body_decode(&b, r, p)) {
        replay_gap_open(g);
        return;
    }
    if (b.hard) {
        g->hard_gap = false;
        g->hard_term = wk_wal_get64(b.hard);
        g->hard_vote = wk_wal_get64(b.hard + 8);
        g->hard_commit = wk_wal_get64(b.hard + 16);
    }
    if (y->copy)
        wk_wal_copy_batch(y->copy, r, &b);
    if (r->n > 0 && !replay_entries(y, g, r, &b, pos))
        replay_gap_open(g);
}

static void replay_line_hard(struct wk_wal_group *g, const struct wk_wal_group_line *s)
{
    g->hard_gap = false;
    g->hard_term = s->hard_term;
    g->hard_vote = s->hard_vote;
    g->hard_commit = s->hard_commit;
    g->recno = s->recno;
}

static void replay_line_reset(struct wk_wal_replay *y, struct wk_wal_group *g,
                              const struct wk_wal_group_line *s)
{
    wk_wal_group_restart(y->l, g, s->last, s->base_term);
    replay_line_hard(g, s);
    g->proven = y->damage;
}

/* What an earlier start found to be lost. */
static void replay_line_range(struct wk_wal_group *g, const struct wk_wal_group_line *s)
{
    const uint32_t lost = s->flags >> 8;

    g->code = WKIM_ECORRUPT;
    g->gap_from = 0;
    g->lost_from = s->flags & WK_WAL_STATE_RANGE ? s->base_term : s->first;
    g->lost_to = s->flags & WK_WAL_STATE_RANGE && lost < WK_WAL_LOST_MANY ? g->lost_from + lost - 1
                                                                          : UINT64_MAX;
}

/* Nothing older is known of the group: what the line names lies in segments that were purged, or is
 * lost (wk_wal_replay_end sees that). */
static void replay_line_start(struct wk_wal_replay *y, struct wk_wal_group *g,
                              const struct wk_wal_group_line *s)
{
    replay_line_reset(y, g, s);
    g->first = s->first <= s->last ? s->first : s->last + 1;
    g->cache_first = g->last + 1;
    if (!(s->flags & WK_WAL_STATE_CORRUPT))
        return;
    replay_line_range(g, s);
    g->base_term = 0;
}

static void replay_line_corrupt(struct wk_wal_replay *y, struct wk_wal_group *g,
                                const struct wk_wal_group_line *s)
{
    const bool whole = g->code == WKIM_OK && g->gap_from == 0;

    if (whole && g->proven == y->damage && g->recno >= s->recno)
        return; /* the damage is not there any more: the file came back */
    if (whole && g->last == s->last)
        replay_line_range(g, s);
    else if (g->last != s->last || g->recno != s->recno)
        replay_line_start(y, g, s);
    replay_line_hard(g, s);
    g->proven = y->damage;
}

static void replay_line_mended(struct wk_wal_replay *y, struct wk_wal_group *g,
                               const struct wk_wal_group_line *s)
{
    if (!g->known || g->last != s->last || s->first < g->first || s->first > s->last + 1) {
        replay_line_start(y, g, s);
        return;
    }
    replay_line_hard(g, s);
    wk_wal_group_mended(y->l, g, s->first, s->base_term);
    g->proven = y->damage;
}

static void replay_line(struct wk_wal_replay *y, const struct wk_wal_group_line *s, bool start)
{
    struct wk_wal_group *g = replay_group_of(y, s->group);

    if (!g)
        return;
    if (s->flags & WK_WAL_STATE_RESET) {
        replay_line_reset(y, g, s);
        return;
    }
    if (s->flags & WK_WAL_STATE_MENDED) {
        replay_line_mended(y, g, s);
        return;
    }
    if (start || !g->known) {
        replay_line_start(y, g, s);
        return;
    }
    if (s->flags & WK_WAL_STATE_CORRUPT) {
        replay_line_corrupt(y, g, s);
        return;
    }
    if (s->recno != g->recno || s->last != g->last)
        replay_gap_open(g);
    replay_line_hard(g, s);
    replay_gap_close(y, g, s->last);
    if (g->code == WKIM_OK && s->first <= g->last + 1)
        wk_wal_group_front(y->l, g, s->first, s->base_term);
    g->proven = y->damage;
}

static void replay_state(struct wk_wal_replay *y, const struct wk_wal_record *r, const uint8_t *p)
{
    const bool full = r->flags & WK_WAL_FULL;
    struct wk_wal_group_line line;

    if ((uint64_t)r->n * WK_WAL_STATE_BYTES + WK_WAL_HEAD_BYTES != r->len) {
        wk_wal_replay_damage(y);
        return;
    }
    for (uint32_t i = 0; i < r->n && y->rc == WKIM_OK; i++) {
        wk_wal_line_decode(&line, p + WK_WAL_HEAD_BYTES + (size_t)i * WK_WAL_STATE_BYTES);
        if (y->copy)
            wk_wal_copy_line(y->copy, &line, full && y->oldest);
        replay_line(y, &line, full && y->oldest);
    }
    if (full) /* names every group there is: from here on unknown means new */
        y->l->damaged = r->flags & WK_WAL_DAMAGED;
    if (r->first > y->l->purged_to && r->first <= UINT32_MAX)
        y->l->purged_to = (uint32_t)r->first;
}

void wk_wal_replay_record(struct wk_wal_replay *y, const struct wk_wal_record *r, uint64_t pos,
                          const uint8_t *p)
{
    if (r->durable > y->durable)
        y->durable = r->durable;
    if (r->kind == WK_WAL_STATE)
        replay_state(y, r, p);
    else
        replay_batch(y, r, pos, p);
    y->oldest = false;
}

void wk_wal_replay_lost(struct wk_wal_replay *y, const struct wk_wal_record *r)
{
    struct wk_wal_group *g;

    if (r->kind == WK_WAL_STATE) {
        wk_wal_replay_damage(y);
        return;
    }
    g = replay_group_of(y, r->group);
    if (!g)
        return;
    if (r->recno != g->recno + 1)
        replay_gap_open(g);
    else if (g->gap_from == 0)
        g->gap_from = r->n > 0 ? r->first : g->last + 1;
    g->hard_gap = true;
    g->known = true;
    g->recno = r->recno;
    if (r->n > 0)
        replay_gap_close(y, g, r->first + r->n - 1);
}

void wk_wal_replay_damage(struct wk_wal_replay *y)
{
    y->damage++;
    y->l->damaged = true;
}

/* The tally is not older than what records tell: it knows the last record of every group. */
static bool replay_exact(const struct wk_wal_replay *y)
{
    return y->tally.bytes && y->tally.pos >= y->durable;
}

/* Groups that are not whole up to their end by the tally; it clears all others. */
static void replay_tally_apply(struct wk_wal_replay *y)
{
    uint64_t recno, last;
    uint32_t id;

    for (size_t i = 0; wk_wal_tally_line(&y->tally, i, &id, &recno, &last); i++) {
        struct wk_wal_group *g = replay_group_of(y, id);
        if (!g)
            return;
        if (recno <= g->recno) {
            replay_gap_close(y, g, last);
            continue;
        }
        g->known = true;
        g->recno = recno;
        /* What is whole in front of the loss stays for those who ask.  With the same last entry
         * it was a hard state only: the entry counts as doubtful. */
        if (g->gap_from == 0)
            g->gap_from = last > g->last ? g->last + 1 : last + (last == 0);
        g->lost_from = g->lost_from && g->lost_from < g->gap_from ? g->lost_from : g->gap_from;
        g->lost_to = last > g->lost_from ? last : g->lost_from;
        g->gap_from = 0;
        g->code = WKIM_ECORRUPT;
    }
    for (size_t i = 0; i < y->l->n_groups; i++)
        y->l->groups[i]->proven = y->damage;
    y->l->damaged = false;
}

static void replay_group_end(struct wk_wal_replay *y, struct wk_wal_group *g)
{
    const uint64_t from = g->n_nodes ? g->rel_base + g->nodes[g->node_head].rel : g->last + 1;

    g->mark_dirty = false;
    if (g->gap_from || g->proven < y->damage) {
        const uint64_t lost = g->gap_from ? g->gap_from : g->last + 1;
        g->lost_from = g->lost_from && g->lost_from < lost ? g->lost_from : lost;
        g->lost_to = UINT64_MAX;
        g->gap_from = 0;
        g->code = WKIM_ECORRUPT;
    }
    if (g->hard_gap && g->code == WKIM_OK) { /* no entry is missing: the last one is in doubt */
        g->lost_from = g->lost_to = g->last ? g->last : 1;
        g->code = WKIM_ECORRUPT;
    }
    if (g->first <= g->last && from > g->first) { /* the oldest ones, in a file that is missing */
        g->lost_from = g->lost_from && g->lost_from < g->first ? g->lost_from : g->first;
        g->lost_to = g->lost_to >= from ? g->lost_to : from - 1;
        g->first = from;
        g->base_term = 0;
        g->code = WKIM_ECORRUPT;
    }
}

void wk_wal_replay_end(struct wk_wal_replay *y)
{
    if (replay_exact(y))
        replay_tally_apply(y);
    for (size_t i = 0; i < y->l->n_groups; i++)
        replay_group_end(y, y->l->groups[i]);
}
