#include "raft/internal.h"
#include "base/cursor.h"

#define CONF_VERSION 1
#define CONF_VERSION_JOINT 2 /* the same layout */

void wk_raft_conf_encode(struct wk_buf *out, const struct wk_raft_conf *c)
{
    /* With too many peers the count is written as it is, so that decoding refuses it. */
    wk_buf_u8(out, c->joint ? CONF_VERSION_JOINT : CONF_VERSION);
    wk_buf_u8(out, c->n_voters);
    wk_buf_u8(out, c->n_learners);
    for (uint8_t i = 0; i < c->n_voters && i < WK_RAFT_PEERS_MAX; i++)
        wk_buf_u64(out, c->voters[i]);
    for (uint8_t i = 0; i < c->n_learners && i < WK_RAFT_PEERS_MAX; i++)
        wk_buf_u64(out, c->learners[i]);
}

int wk_raft_conf_decode(struct wk_raft_conf *out, wkim_slice in)
{
    struct wk_cursor cur = wk_cursor(in);
    struct wk_raft_conf c = { 0 };
    const uint8_t version = wk_cursor_u8(&cur);
    c.n_voters = wk_cursor_u8(&cur);
    c.n_learners = wk_cursor_u8(&cur);
    c.joint = version == CONF_VERSION_JOINT;
    if (cur.bad || (version != CONF_VERSION && !c.joint) ||
        c.n_voters + c.n_learners > WK_RAFT_PEERS_MAX)
        return WKIM_EPROTO;
    for (uint8_t i = 0; i < c.n_voters; i++)
        c.voters[i] = wk_cursor_u64(&cur);
    for (uint8_t i = 0; i < c.n_learners; i++)
        c.learners[i] = wk_cursor_u64(&cur);
    if (cur.bad || wk_cursor_left(&cur) > 0 || !wk_raft_conf_valid(&c))
        return WKIM_EPROTO;
    *out = c;
    return WKIM_OK;
}

bool wk_raft_conf_has(const struct wk_raft_conf *c, uint64_t id, bool *learner)
{
    for (uint8_t i = 0; i < c->n_voters; i++) {
        if (c->voters[i] == id) {
            *learner = false;
            return true;
        }
    }
    for (uint8_t i = 0; i < c->n_learners; i++) {
        if (c->learners[i] == id) {
            *learner = true;
            return true;
        }
    }
    return false;
}

/* No id twice, none 0, at most WK_RAFT_PEERS_MAX.  An empty configuration is valid: that of a node
 * that does not know its group yet. */
bool wk_raft_conf_valid(const struct wk_raft_conf *c)
{
    uint64_t all[2 * WK_RAFT_PEERS_MAX];
    uint32_t n = 0;
    if (c->n_voters + c->n_learners > WK_RAFT_PEERS_MAX || (c->joint && c->n_voters != 3))
        return false;
    for (uint8_t i = 0; i < c->n_voters; i++)
        all[n++] = c->voters[i];
    for (uint8_t i = 0; i < c->n_learners; i++)
        all[n++] = c->learners[i];
    for (uint32_t i = 0; i < n; i++) {
        if (all[i] == 0)
            return false;
        for (uint32_t j = 0; j < i; j++)
            if (all[i] == all[j])
                return false;
    }
    return true;
}

/* WKIM_OK for: one learner added, one learner promoted, one voter demoted, one peer removed;
 * or the way into or out of a joint configuration (R17). */
static int membership_change_check(const struct wk_raft_conf *from, const struct wk_raft_conf *to)
{
    uint32_t changes = 0;
    bool was_learner = false, is_learner = false;
    for (uint8_t i = 0; i < to->n_voters; i++) {
        if (!wk_raft_conf_has(from, to->voters[i], &was_learner))
            return WKIM_EINVAL; /* a new peer begins as a learner (R9) */
        changes += was_learner;
    }
    for (uint8_t i = 0; i < to->n_learners; i++)
        changes += !wk_raft_conf_has(from, to->learners[i], &was_learner) || !was_learner;
    for (uint8_t i = 0; i < from->n_voters; i++)
        changes += !wk_raft_conf_has(to, from->voters[i], &is_learner);
    for (uint8_t i = 0; i < from->n_learners; i++)
        changes += !wk_raft_conf_has(to, from->learners[i], &is_learner);
    if (to->joint && (from->n_voters != 1 || to->voters[0] != from->voters[0]))
        return WKIM_EINVAL;
    return changes == (to->joint ? 2u : from->joint ? 0u : 1u) ? WKIM_OK : WKIM_EINVAL;
}

int wk_raft_propose_conf(struct wk_raft *r, const struct wk_raft_conf *conf)
{
    if (r->role != WK_RAFT_LEADER)
        return WKIM_ENOTLEADER;
    if (!conf || !wk_raft_conf_valid(conf) || conf->n_voters == 0 ||
        membership_change_check(&r->conf, conf) != WKIM_OK)
        return WKIM_EINVAL;
    if (r->transferee || r->pending_conf > r->applied || r->commit < r->own_first)
        return WKIM_EBUSY;
    for (uint8_t i = 0; i < conf->n_voters; i++) {
        /* A voter that is silent or far behind raises the quorum without helping to reach it. */
        const struct wk_raft_progress *p = wk_raft_peer(r, conf->voters[i]);
        WK_RAFT_HOLDS(p != NULL);
        if (p->learner && (p->active_tick + r->opt.election_ticks <= r->now ||
                           p->match + WK_RAFT_TRANSFER_LAG_MAX < r->log.last))
            return WKIM_EBUSY;
    }
    struct wk_buf b = WK_BUF_INIT;
    wk_raft_conf_encode(&b, conf);
    struct wk_blob *blob = wk_blob_take(&b);
    if (!blob)
        return WKIM_ENOMEM;
    wk_raft_append_own(r, WK_RAFT_ENTRY_CONF, blob);
    wk_raft_log_conf_add(&r->log, r->log.last, conf);
    r->pending_conf = r->log.last;
    wk_raft_append_broadcast(r);
    return WKIM_OK;
}

void wk_raft_conf_switch(struct wk_raft *r, const struct wk_raft_conf *conf)
{
    bool learner = false;
    WK_RAFT_HOLDS(wk_raft_conf_valid(conf));
    r->conf = *conf;
    for (uint8_t i = 0; i < r->n_peers;) {
        struct wk_raft_progress *p = &r->peers[i];
        if (wk_raft_conf_has(conf, p->id, &learner)) {
            p->learner = learner;
            i++;
            continue;
        }
        wk_raft_progress_fini(p);
        *p = r->peers[--r->n_peers];
        memset(&r->peers[r->n_peers], 0, sizeof(*p));
    }
    for (uint32_t i = 0; i < (uint32_t)conf->n_voters + conf->n_learners; i++) {
        const uint64_t id =
            i < conf->n_voters ? conf->voters[i] : conf->learners[i - conf->n_voters];
        if (wk_raft_peer(r, id))
            continue;
        WK_RAFT_HOLDS(r->n_peers < WK_RAFT_PEERS_MAX);
        struct wk_raft_progress *p = &r->peers[r->n_peers++];
        p->id = id;
        p->learner = i >= conf->n_voters;
        wk_raft_progress_reset(p, r->log.last + 1, r->now);
    }
    r->self_voter = wk_raft_conf_has(conf, r->opt.id, &learner) && !learner;
}

static void membership_conf_applied(struct wk_raft *r, const struct wk_raft_conf *conf)
{
    wk_raft_conf_switch(r, conf);
    if (r->role == WK_RAFT_FOLLOWER)
        return;
    if (!r->self_voter) {
        wk_raft_become_follower(r, r->term, 0); /* this node was removed, by itself if it led */
        return;
    }
    if (r->role != WK_RAFT_LEADER) {
        wk_raft_votes_count(r);
        return;
    }
    if (r->transferee)
        wk_raft_transfer_advance(r); /* ends it when the target is no voter any more */
    wk_raft_commit_advance(r);       /* the quorum may have become smaller */
    wk_raft_reads_advance(r);        /* a sole voter gets no more answers to heartbeats */
    wk_raft_append_broadcast(r);
}

void wk_raft_confs_applied(struct wk_raft *r)
{
    while (r->log.confs.n > 0) {
        const struct wk_raft_pending_conf *p =
            WK_RAFT_FIFO_AT(&r->log.confs, struct wk_raft_pending_conf, 0);
        if (p->index > r->applied)
            break;
        WK_RAFT_HOLDS(p->index <= r->commit);
        const struct wk_raft_conf conf = p->conf;
        wk_raft_fifo_pop(&r->log.confs, 1);
        membership_conf_applied(r, &conf);
    }
}

bool wk_raft_conf_unapplied(const struct wk_raft *r)
{
    const uint64_t known = r->commit_known;
    const uint64_t seen = known < r->log.unknown_to ? known : r->log.unknown_to;
    if (r->log.scanned_to < seen)
        return true; /* entries that are not searched yet may hold one */
    return r->log.confs.n > 0 &&
           WK_RAFT_FIFO_AT(&r->log.confs, struct wk_raft_pending_conf, 0)->index <= known;
}

/* The commit index passes a configuration only when a hard state with that index is durable.
 * Otherwise the others could apply the change and switch a removed peer off, while this node
 * forgets the commit in a restart and then waits for the vote of that peer for ever.  Entries from
 * before the start may all be configurations. */
uint64_t wk_raft_conf_commit_max(const struct wk_raft *r)
{
    const uint64_t to = r->commit_known, kept = r->durable_hard.commit;
    if (to <= kept)
        return to;
    if (r->commit < r->log.unknown_to && kept < r->log.unknown_to)
        return kept;
    for (size_t i = 0; i < r->log.confs.n; i++) {
        const uint64_t at = WK_RAFT_FIFO_AT(&r->log.confs, struct wk_raft_pending_conf, i)->index;
        if (at > kept)
            return at <= to ? at - 1 : to;
    }
    return to;
}

/* When a leader applies a configuration, it begins to count its voters.  By then most of these must
 * have the commit on disk: if the leader fails later, they must know whom to ask for votes. */
uint64_t wk_raft_conf_apply_max(const struct wk_raft *r)
{
    for (size_t i = 0; i < r->log.confs.n; i++) {
        const struct wk_raft_pending_conf *p =
            WK_RAFT_FIFO_AT(&r->log.confs, struct wk_raft_pending_conf, i);
        uint64_t kept[WK_RAFT_PEERS_MAX] = { 0 };
        const bool newest = i + 1 == r->log.confs.n && r->log.scanned_to >= r->log.unknown_to;
        if (p->index <= r->apply_handed || (p->index < r->own_first && !newest))
            continue; /* a later one may have had its voters switched off */
        for (uint8_t k = 0; k < r->n_peers; k++)
            for (uint8_t v = 0; v < p->conf.n_voters; v++)
                if (p->conf.voters[v] == r->peers[k].id)
                    kept[v] = r->peers[k].id == r->opt.id ? r->durable_hard.commit
                                                          : r->peers[k].kept_commit;
        if (wk_raft_quorum_reached(kept, p->conf.n_voters) < p->index)
            return p->index - 1;
    }
    return UINT64_MAX;
}

void wk_raft_scan(struct wk_raft *r)
{
    struct wk_raft_log *l = &r->log;
    struct wk_raft_entry e[WK_RAFT_SCAN_ENTRIES];
    struct wk_raft_conf c;
    uint64_t to = l->unknown_to < r->commit ? l->unknown_to : r->commit;
    to = to < l->durable ? to : l->durable;
    /* One range at a time: it is applied before the next one is searched. */
    if (r->installing || l->scanned_to >= to || r->apply_handed < l->scanned_to)
        return;
    if (to - l->scanned_to > WK_RAFT_SCAN_ENTRIES)
        to = l->scanned_to + WK_RAFT_SCAN_ENTRIES;
    const wkim_ssize n = wk_raft_log_read(l, l->scanned_to + 1, to + 1, r->opt.apply_bytes_max, e);
    if (n == WKIM_ENOTFOUND || n == WKIM_ECORRUPT || n == 0)
        wk_raft_fault_set(r, "a committed entry is missing from the log or damaged");
    size_t confs = 0;
    for (wkim_ssize i = 0; i < n; i++)
        confs += e[i].type == WK_RAFT_ENTRY_CONF;
    const bool room = wk_raft_fifo_reserve(&l->confs, confs, sizeof(struct wk_raft_pending_conf)) ==
                      WKIM_OK; /* if memory is short, the next event tries again */
    for (wkim_ssize i = 0; i < n; i++) {
        l->scanned_to += room;
        if (room && e[i].type == WK_RAFT_ENTRY_CONF) {
            if (wk_raft_conf_decode(&c, wk_blob_slice(e[i].data)) == WKIM_OK && c.n_voters > 0)
                wk_raft_log_conf_add(l, e[i].index, &c);
            else
                wk_raft_fault_set(r, "a committed configuration cannot be read");
        }
        wk_blob_unref(e[i].data);
    }
}
