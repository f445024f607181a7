/* A new log from what is whole in a damaged one: its records are appended again in their order. */
#include "wal/internal.h"

#define FILL_AT_ONCE 1024
#define FILL_MAX 16777216 /* more is not filled: the group starts behind the gap */

struct wk_wal_copy {
    struct wk_wal *to;
    const struct wk_wal_options *opt;
    uint64_t (*applied)(void *user, uint32_t group);
    struct wk_wal_entry *entries;
    size_t cap;
    int rc;
};

static void rebuild_tell(const struct wk_wal_copy *c, uint32_t group, uint64_t from, uint64_t to)
{
    wk_wal_tell(c->to, "slot %u: entries %llu to %llu are lost", group, (unsigned long long)from,
                (unsigned long long)to);
}

static void rebuild_append(struct wk_wal_copy *c, const struct wk_wal_batch *b)
{
    if (c->rc == WKIM_OK)
        c->rc = wk_wal_append(c->to, b, 1, NULL);
}

/* Entries [from, to] without content; the state machine passes over them. */
static void rebuild_fill(struct wk_wal_copy *c, uint32_t group, uint64_t from, uint64_t to,
                         uint64_t term)
{
    struct wk_wal_entry e[FILL_AT_ONCE];
    const uint64_t applied = c->applied(c->opt->user, group);

    rebuild_tell(c, group, from, to);
    if (applied >= from || to - from >= FILL_MAX) {
        from = applied >= to || to - applied > FILL_MAX ? to + 1 : applied + 1;
        c->rc = wk_wal_reset(c->to, group, from - 1, term, NULL);
    }
    while (from <= to && c->rc == WKIM_OK) {
        uint32_t n = 0;
        for (; n < FILL_AT_ONCE && from <= to; n++, from++)
            e[n] = (struct wk_wal_entry){ .term = term, .index = from };
        rebuild_append(c, &(struct wk_wal_batch){ .group = group, .entries = e, .n_entries = n });
    }
}

void wk_wal_copy_line(struct wk_wal_copy *c, const struct wk_wal_group_line *s, bool start)
{
    struct wk_wal_group_state g;
    const bool known = wk_wal_group_find(c->to, s->group, &g) == WKIM_OK;

    if (c->rc || s->flags & WK_WAL_STATE_MENDED)
        return;
    if (s->flags & WK_WAL_STATE_RESET)
        c->rc = wk_wal_reset(c->to, s->group, s->last, s->base_term, NULL);
    else if ((start || !known) && !(s->flags & WK_WAL_STATE_CORRUPT))
        c->rc = wk_wal_reset(c->to, s->group, s->first - 1, s->base_term, NULL);
}

static int rebuild_entries_of(struct wk_wal_copy *c, const struct wk_wal_record *r,
                              const struct wk_wal_body *b)
{
    const uint8_t *data = b->data;
    uint32_t k = 0;

    if (wk_wal_grow(&c->entries, &c->cap, r->n, sizeof(*c->entries)))
        return WKIM_ENOMEM;
    for (uint32_t run = 0; run < b->n_runs; run++) {
        const uint8_t *at = b->runs + (size_t)run * WK_WAL_RUN_BYTES;
        for (uint32_t left = wk_wal_get32(at + 8); left > 0; left--, k++) {
            const uint32_t word = wk_wal_get32(b->words + (size_t)k * WK_WAL_WORD_BYTES);
            const uint32_t n = word & 0xffffff;
            c->entries[k] = (struct wk_wal_entry){ .term = wk_wal_get64(at), .index = r->first + k,
                                                   .type = (uint8_t)(word >> 24) };
            if (n > 0 && !(c->entries[k].data = wk_blob_copy(data, n))) {
                while (k > 0)
                    wk_blob_unref(c->entries[--k].data);
                return WKIM_ENOMEM;
            }
            data += n;
        }
    }
    return WKIM_OK;
}

void wk_wal_copy_batch(struct wk_wal_copy *c, const struct wk_wal_record *r,
                       const struct wk_wal_body *b)
{
    struct wk_wal_group_state g = { .first_index = 1 };
    struct wk_wal_batch batch = { .group = r->group, .n_entries = r->n };

    if (c->rc)
        return;
    const bool known = wk_wal_group_find(c->to, r->group, &g) == WKIM_OK;
    if (r->n > 0 && !known) /* what came before it is the state's */
        c->rc = wk_wal_reset(c->to, r->group, r->first - 1, wk_wal_get64(b->runs), NULL);
    else if (r->n > 0 && r->first > g.last_index + 1)
        rebuild_fill(c, r->group, g.last_index + 1, r->first - 1, wk_wal_get64(b->runs));
    else if (r->n > 0 && r->first < g.first_index)
        c->rc = wk_wal_reset(c->to, r->group, r->first - 1, 0, NULL);
    if (c->rc == WKIM_OK)
        c->rc = rebuild_entries_of(c, r, b);
    if (c->rc)
        return;
    batch.entries = c->entries;
    if (b->hard) {
        batch.has_hard = true;
        batch.hard_term = wk_wal_get64(b->hard);
        batch.hard_vote = wk_wal_get64(b->hard + 8);
        batch.hard_commit = wk_wal_get64(b->hard + 16);
    }
    rebuild_append(c, &batch);
    for (uint32_t i = 0; i < r->n; i++)
        wk_blob_unref(c->entries[i].data);
}

/* A group that ends in front of the state could not make its rows again: it keeps no entry. */
static void rebuild_drop_if_behind(struct wk_wal_copy *c, const struct wk_wal_group_state *g)
{
    uint64_t term;

    if (c->rc == WKIM_OK && g->last_index < c->applied(c->opt->user, g->group) &&
        g->last_index >= g->first_index &&
        wk_wal_term(c->to, g->group, g->last_index, &term) == WKIM_OK)
        c->rc = wk_wal_reset(c->to, g->group, g->last_index, term, NULL);
}

/* Hard states that came last, and what is missing at the ends. */
static void rebuild_finish(struct wk_wal_copy *c, const struct wk_wal *from)
{
    struct wk_wal_group_state s, g;

    for (size_t i = 0; c->rc == WKIM_OK && wk_wal_group(from, i, &s) == WKIM_OK; i++) {
        struct wk_wal_batch hard = { .group = s.group, .has_hard = true, .hard_term = s.hard_term,
                                     .hard_vote = s.hard_vote, .hard_commit = s.hard_commit };
        g = (struct wk_wal_group_state){ .first_index = 1 };
        (void)wk_wal_group_find(c->to, s.group, &g);
        if (s.code)
            rebuild_drop_if_behind(c, &g);
        if (hard.hard_commit > g.last_index)
            hard.hard_commit = g.last_index;
        if (s.code && s.lost_to == UINT64_MAX)
            wk_wal_tell(c->to, "slot %u: entries behind %llu are lost, if there were any", s.group,
                        (unsigned long long)g.last_index);
        else if (s.code && s.lost_to > g.last_index)
            rebuild_tell(c, s.group, g.last_index + 1, s.lost_to);
        rebuild_append(c, &hard);
    }
}

int wk_wal_rebuild(const struct wk_fs *from, const struct wk_fs *to,
                   uint64_t (*applied)(void *user, uint32_t group),
                   const struct wk_wal_options *opt, struct wkim_error *err)
{
    struct wk_wal_options look = *opt, put = *opt;
    struct wk_wal_copy c = { .opt = opt, .applied = applied };
    struct wk_wal *l = NULL;

    look.read_only = true;
    look.tell = NULL;
    put.read_only = false;
    int rc = wk_wal_open(&c.to, to, &put, err);
    if (rc)
        return rc;
    rc = wk_wal_open_copy(&l, from, &look, &c, err);
    if (rc == WKIM_OK) {
        rebuild_finish(&c, l);
        rc = c.rc ? c.rc : wk_wal_sync(c.to, err);
        if (c.rc)
            wk_fail(err, rc, "log: the new one cannot be written (%s)", wkim_strerror(rc));
        wk_wal_close(l);
    }
    wk_free(c.entries);
    wk_wal_close(c.to);
    return rc;
}
