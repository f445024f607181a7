/* Compaction marks, deletion of segments nobody needs, restart of a group after a snapshot. */
#include "wal/internal.h"

int wk_wal_compact(struct wk_wal *l, uint32_t group, uint64_t index)
{
    uint64_t term;
    int rc = WKIM_OK;

    pthread_mutex_lock(&l->mu);
    struct wk_wal_group *g = wk_wal_group_get(l, group);
    if (!g || !g->known)
        rc = WKIM_ENOTFOUND;
    else if (g->code)
        rc = g->code;
    else {
        if (index > wk_wal_group_stable(l, g)) /* a failure must find the entries it goes back to */
            index = wk_wal_group_stable(l, g);
        rc = index < g->first ? WKIM_OK : wk_wal_group_term(g, index, &term);
        if (rc == WKIM_OK && index >= g->first)
            wk_wal_group_front(l, g, index + 1, term);
    }
    pthread_mutex_unlock(&l->mu);
    return rc;
}

/* Oldest segment that holds an entry somebody may still ask for.  While a group is damaged that is
 * the first: a repair needs what is whole of it, in a log without further gaps. */
static uint32_t purge_oldest_needed(struct wk_wal *l)
{
    uint32_t seq;

    pthread_mutex_lock(&l->mu);
    seq = wk_wal_current(l)->seq;
    for (size_t i = 0; i < l->n_groups; i++) {
        const struct wk_wal_group *g = l->groups[i];
        if (g->code)
            seq = l->segs[0]->seq;
        else if (g->n_nodes > 0 && wk_wal_pos_seq(g->nodes[g->node_head].pos) < seq)
            seq = wk_wal_pos_seq(g->nodes[g->node_head].pos);
    }
    pthread_mutex_unlock(&l->mu);
    return seq;
}

/* A purged file is kept for reuse when no reader holds it and it has the common size. */
static int purge_remove_file(struct wk_wal *l, const struct wk_wal_seg *s, bool reuse)
{
    char name[WK_WAL_NAME_BYTES], spare[WK_WAL_NAME_BYTES];

    wk_wal_seg_name(name, s->seq);
    pthread_mutex_lock(&l->mu);
    if (l->n_spares == WK_WAL_SPARES_MAX || s->end < l->opt.segment_bytes ||
        s->end > l->opt.segment_bytes * 2 || s->seq < l->scrub_below)
        reuse = false;
    pthread_mutex_unlock(&l->mu);
    if (!reuse)
        return l->fs.unlink(l->fs.user, name);
    wk_wal_spare_name(spare, s->seq);
    int rc = l->fs.rename(l->fs.user, name, spare);
    if (rc)
        return rc;
    pthread_mutex_lock(&l->mu);
    const bool room = l->n_spares < WK_WAL_SPARES_MAX; /* wk_wal_prepare may have been first */
    if (room)
        l->spares[l->n_spares++] = s->seq;
    pthread_mutex_unlock(&l->mu);
    return room ? WKIM_OK : l->fs.unlink(l->fs.user, spare);
}

/* A file that cannot be removed now is tried again at the next purge. */
static int purge_remove_oldest(struct wk_wal *l)
{
    struct wk_wal_seg *s = l->segs[0];

    pthread_mutex_lock(&l->mu);
    bool busy = s->refs > 0; /* no entry leads to it any more: nobody comes to it anew */
    pthread_mutex_unlock(&l->mu);
    const int rc = purge_remove_file(l, s, !busy);
    if (rc && rc != WKIM_ENOTFOUND)
        return rc;
    pthread_mutex_lock(&l->mu);
    memmove(l->segs, l->segs + 1, (l->n_segs - 1) * sizeof(struct wk_wal_seg *));
    l->n_segs--;
    s->dead = true;
    busy = s->refs > 0;
    pthread_mutex_unlock(&l->mu);
    if (!busy)
        wk_wal_seg_close(l, s);
    return WKIM_OK;
}

wkim_ssize wk_wal_purge(struct wk_wal *l, struct wkim_error *err)
{
    const uint32_t keep = purge_oldest_needed(l);
    wkim_ssize n = 0;
    int rc;

    if (keep == l->segs[0]->seq)
        return 0;
    if (l->failed)
        return wk_fail(err, l->failed, "log: refuses writes after a failure");
    if (wk_wal_state_reserve(l))
        return wk_fail(err, WKIM_ENOMEM, "log: no memory to purge");
    const uint32_t before = l->purged_to;
    l->purged_to = keep;
    rc = wk_wal_state_write(l, false, true, NULL, err);
    if (rc == WKIM_OK)
        rc = wk_wal_sync(l, err);
    if (rc) {
        l->purged_to = before;
        return rc;
    }
    for (; rc == WKIM_OK && l->segs[0]->seq < keep; n++)
        rc = purge_remove_oldest(l);
    if (rc)
        wk_fail(err, rc, "log: a segment cannot be removed (%s)", wkim_strerror(rc));
    const int synced = l->fs.sync_dir(l->fs.user);
    if (synced)
        return wk_wal_broken(l, err, synced, "deleting a segment");
    return rc ? rc : n;
}

/* One line for one group, durable on return; the caller then changes the index. */
static int purge_line_put(struct wk_wal *l, struct wk_wal_group *g,
                          const struct wk_wal_group_line *line, struct wkim_error *err)
{
    int rc = wk_wal_state_write(l, false, false, line, err);

    if (rc == WKIM_OK)
        rc = wk_wal_sync(l, err);
    if (rc)
        return rc;
    pthread_mutex_lock(&l->mu);
    if (line->flags == WK_WAL_STATE_MENDED)
        wk_wal_group_mended(l, g, line->first, line->base_term);
    else
        wk_wal_group_restart(l, g, line->last, line->base_term);
    g->recno = line->recno;
    g->hard_term = line->hard_term;
    g->hard_vote = line->hard_vote;
    g->hard_commit = line->hard_commit;
    g->mark_dirty = false;
    pthread_mutex_unlock(&l->mu);
    wk_wal_tally_write(l);
    return WKIM_OK;
}

/* The group goes on behind `index`, which is of `term`. */
static struct wk_wal_group_line purge_line_behind(const struct wk_wal_group *g, uint64_t index,
                                                  uint64_t term)
{
    struct wk_wal_group_line line;

    wk_wal_group_line(g, &line);
    line.recno++; /* so that it shows when this line is lost */
    line.first = index + 1;
    line.base_term = term;
    line.hard_commit = line.hard_commit > index ? line.hard_commit : index;
    if (line.hard_term < term) { /* the log is never of a later term than the hard state */
        line.hard_term = term;
        line.hard_vote = 0;
    }
    return line;
}

int wk_wal_reset(struct wk_wal *l, uint32_t group, uint64_t index, uint64_t term,
                 struct wkim_error *err)
{
    if (l->failed)
        return wk_fail(err, l->failed, "log: refuses writes after a failure");
    pthread_mutex_lock(&l->mu);
    struct wk_wal_group *g = group == WK_WAL_NO_GROUP ? NULL : wk_wal_group_make(l, group);
    pthread_mutex_unlock(&l->mu);
    if (!g || wk_wal_state_reserve(l))
        return wk_fail(err, WKIM_ENOMEM, "log: no memory to reset group %u", group);
    struct wk_wal_group_line line = purge_line_behind(g, index, term);
    line.flags = WK_WAL_STATE_RESET;
    line.last = index;
    line.hard_commit = index; /* also when the group starts anew */
    return purge_line_put(l, g, &line, err);
}

int wk_wal_mend(struct wk_wal *l, uint32_t group, uint64_t index, uint64_t term,
                struct wkim_error *err)
{
    if (l->failed)
        return wk_fail(err, l->failed, "log: refuses writes after a failure");
    pthread_mutex_lock(&l->mu);
    struct wk_wal_group *g = wk_wal_group_get(l, group);
    /* The segments of a damaged group may be gone already. */
    const bool there = g && g->code && index >= g->lost_to && index + 1 >= g->first &&
                       index <= g->last &&
                       (g->n_nodes == 0 ||
                        wk_wal_pos_seq(g->nodes[g->node_head].pos) >= l->segs[0]->seq);
    pthread_mutex_unlock(&l->mu);
    if (!there)
        return wk_fail(err, WKIM_EINVAL, "log: group %u cannot be mended at %llu", group,
                       (unsigned long long)index);
    if (wk_wal_state_reserve(l))
        return wk_fail(err, WKIM_ENOMEM, "log: no memory to mend group %u", group);
    struct wk_wal_group_line line = purge_line_behind(g, index, term);
    line.flags = WK_WAL_STATE_MENDED;
    return purge_line_put(l, g, &line, err);
}
