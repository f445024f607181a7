/* Continues a group that has lost its majority for good.
 *
 * The best survivor appends a configuration in which it is the only voter, and writes it as
 * committed.  Its core then starts again from the log, applies everything, and elects itself.  The
 * other survivors are its learners, and the ordinary changes of members take it from there.
 *
 * Always:
 *   - The entries are one batch of the log, so a crash leaves all of them or none.
 *   - The survivor's log is only appended to.  No row is read or copied, so the time does not
 *     depend on the size of the slot.
 *   - Logs and rows keep the formats of earlier releases. */
#include "cluster/force.h"

#include "base/mem.h"
#include "cluster/rank.h"
#include "cluster/repair.h"
#include "store/loss.h"

#define READ_ENTRIES 64
#define READ_BYTES (1U << 20)
#define REPLAYS_ENTRIES 4096 /* a replica that has more to apply is asked again later */

/* ---- what a replica has ---------------------------------------------------------------------- */

/* Calls `each` for the durable entries that are not applied yet, until it returns false. */
static int force_read_tail(struct wk_slot *s, bool (*each)(void *, const struct wk_wal_entry *),
                           void *user)
{
    struct wk_wal_group_state g = { 0 };
    struct wk_wal_entry e[READ_ENTRIES];
    bool goes_on = true;

    (void)wk_wal_writer_group_find(s->cluster->writer, s->id, &g);
    for (uint64_t next = s->applied + 1; goes_on && next <= g.last_index;) {
        const wkim_ssize n = wk_wal_writer_entries(s->cluster->writer, s->id, next,
                                                   g.last_index + 1, READ_BYTES, e, READ_ENTRIES);

        if (n <= 0)
            return n < 0 ? (int)n : WKIM_ECORRUPT;
        for (wkim_ssize i = 0; i < n; i++) {
            goes_on = goes_on && each(user, &e[i]);
            wk_blob_unref(e[i].data);
        }
        next += (uint64_t)n;
    }
    return WKIM_OK;
}

static bool force_note_conf(void *user, const struct wk_wal_entry *e)
{
    struct wk_raft_survivor *out = user;

    if (e->type == WK_RAFT_ENTRY_CONF &&
        wk_raft_conf_decode(&out->newest, wk_blob_slice(e->data)) == WKIM_OK &&
        e->index <= out->commit)
        out->committed = out->newest;
    return true;
}

/* A reader may be writing the request of a transfer, so this takes it from the core. */
static void force_position(const struct wk_slot *s, struct wk_raft_survivor *out)
{
    struct wk_wal_group_state g = { 0 };
    struct wk_raft_status st = { 0 };

    if (s->cluster->writer)
        (void)wk_wal_writer_group_find(s->cluster->writer, s->id, &g);
    (void)wk_slot_status(s, &st);
    out->term = st.term > g.hard_term ? st.term : g.hard_term;
    out->commit = st.commit > g.hard_commit ? st.commit : g.hard_commit;
    out->last_index = g.last_index;
    out->last_term = g.base_term;
    if (g.last_index && g.last_index >= g.first_index)
        (void)wk_wal_writer_term(s->cluster->writer, s->id, g.last_index, &out->last_term);
    if (s->applied_term > out->last_term) /* its log has yet to follow its rows */
        out->last_term = s->applied_term;
    if (st.installing)
        wk_raft_survivor_copies(out, s->raft);
}

static enum wk_survivor_state force_state(const struct wk_slot *s, uint64_t commit)
{
    if (s->log_moves || (s->cure == WK_CURE_OPEN && s->trouble.code == WKIM_EAGAIN))
        return WK_SURVIVOR_BUSY;
    if (s->unfit)
        return WK_SURVIVOR_UNFIT;
    if (!s->raft || s->cure == WK_CURE_OPEN)
        return WK_SURVIVOR_STOPPED;
    if (s->seed)
        return WK_SURVIVOR_COPIES;
    const bool works = s->cure == WK_CURE_NONE || s->cure == WK_CURE_LEAD;

    return works && commit > s->applied + REPLAYS_ENTRIES ? WK_SURVIVOR_BUSY : WK_SURVIVOR_RUNS;
}

bool wk_slot_survey(struct wk_slot *s, struct wk_raft_survivor *out)
{
    WK_ASSERT_SHARD(s->shard);
    if (!s->open || wk_slot_forgets(s) || s->cluster->ending)
        return false;
    *out = (struct wk_raft_survivor){ .member = s->member,
                                      .leads = s->leading,
                                      .lossy = wk_record_is_bad(wk_standing_of(s, s->member)),
                                      .left_at = s->left_at,
                                      .committed = s->conf,
                                      .newest = s->conf };
    force_position(s, out);
    out->state = force_state(s, out->commit);
    if ((out->state == WK_SURVIVOR_RUNS || out->state == WK_SURVIVOR_STOPPED) &&
        force_read_tail(s, force_note_conf, out) != WKIM_OK)
        out->state = WK_SURVIVOR_STOPPED;
    return true;
}

uint64_t wk_slot_era(const struct wk_slot *s)
{
    struct wk_raft_survivor at = { 0 };

    if (s->open)
        force_position(s, &at);
    return wk_era(at.last_term);
}

bool wk_slot_precedes_era(const struct wk_slot *s, uint64_t era)
{
    struct wk_raft_survivor at = { 0 };

    if (era && s->open && !s->log_moves)
        force_position(s, &at);
    return at.last_index > 0 && wk_era(at.last_term) < era;
}

uint64_t wk_slot_applied_term(const struct wk_slot *s)
{
    return s->applied_term;
}

struct visitor {
    bool (*each)(void *user, wkim_slice command);
    void *user;
};

static bool force_visit_commands(void *user, const struct wk_wal_entry *e)
{
    const struct visitor *v = user;
    bool goes_on = true;

    if (e->type != WK_RAFT_ENTRY_NORMAL || !e->data)
        return true;
    for (struct wk_cursor c = wk_cursor(wk_blob_slice(e->data)); goes_on && wk_cursor_left(&c);) {
        const uint16_t op = wk_cursor_u16(&c);
        const wkim_slice command = wk_cursor_str(&c);

        goes_on =
            !c.bad && (op == WK_SLOT_SKIP || op == WK_SLOT_CHECK || v->each(v->user, command));
    }
    return goes_on;
}

void wk_slot_each_unapplied(struct wk_slot *s, bool (*each)(void *user, wkim_slice command),
                            void *user)
{
    WK_ASSERT_SHARD(s->shard);
    if (s->open && !s->seed && !s->log_moves && !s->cluster->ending)
        (void)force_read_tail(s, force_visit_commands, &(struct visitor){ each, user });
}

/* ---- beginning from the rows ----------------------------------------------------------------- */

/* The core begins again once the log has all that it was given. */
static void force_stop_core(struct wk_slot *s)
{
    if (s->leading)
        wk_slot_lead_ends(s);
    s->pause_ms = 0;
    wk_slot_fails(s, WK_CURE_OPEN, WKIM_EAGAIN, "it is being recovered");
}

static bool force_is_at_rest(const struct wk_slot *s)
{
    const bool copies = s->seed && (s->seed->state == WK_SEED_READS || s->seed->forgets);

    return !copies && !s->log_moves && !s->newest_persist && !s->cluster->ending;
}

/* As at the end of a snapshot transfer: the mark makes the log begin behind the rows (open.c). */
static int force_start_at(struct wk_slot *s, const struct wk_raft_snapshot_req *at,
                          struct wk_txn *rows)
{
    struct wk_buf conf = WK_BUF_INIT;

    WK_ASSERT(force_is_at_rest(s) && at->index > 0);
    wk_raft_conf_encode(&conf, &at->conf);
    wk_value_put(rows, s->id, WK_LIT(WK_CONF_ROW), wk_buf_slice(&conf));
    wk_applied_put(rows, s->id, &(struct wk_row_applied){ .index = at->index, .term = at->term });
    int rc = conf.oom ? WKIM_ENOMEM : wk_seed_mark_put(rows, s->id, WK_MARK_PULLED, at);

    wk_buf_fini(&conf);
    if (rc != WKIM_OK)
        return rc;
    wk_seed_free(s);
    force_stop_core(s);
    if (s->state)
        s->machine->undo(s->machine->user, s); /* what it remembers is of the old rows */
    s->applied_term = at->term;
    rc = wk_store_flush(s->cluster->opt.store, NULL);
    if (rc != WKIM_OK) {
        wk_slot_fails(s, WK_CURE_OPEN, rc, "its recovered state could not be stored");
        s->retry_ms = UINT64_MAX; /* the log must not move before the rows are safe */
    }
    return rc;
}

int wk_slot_begin_anew(struct wk_slot *s, uint64_t term, struct wk_txn *rows)
{
    struct wk_raft_survivor old;

    WK_ASSERT_SHARD(s->shard);
    if (!s->open || !force_is_at_rest(s))
        return WKIM_EAGAIN;
    force_position(s, &old);
    const struct wk_raft_snapshot_req at = { .index = old.last_index + 1,
                                             .term = term,
                                             .conf = { .voters = { s->member }, .n_voters = 1 } };

    wk_lossy_put(rows, s->id, &(struct wk_lossy){ .is = false });
    return force_start_at(s, &at, rows);
}

/* The source is gone, and nothing better exists.  So the rows stay, as a lossy replica. */
static int force_end_copy(struct wk_slot *s)
{
    struct wk_raft_survivor at;
    struct wk_txn *txn = NULL;
    int rc = force_is_at_rest(s) ? wk_txn_new(&txn, s->cluster->opt.store) : WKIM_EAGAIN;

    force_position(s, &at);
    const struct wk_raft_snapshot_req req = { .index = at.last_index, .term = at.last_term };

    if (rc == WKIM_OK) {
        wk_lossy_put(txn, s->id, &(struct wk_lossy){ .is = wk_cluster_can_repair(s->cluster) });
        wk_lossy_put_loss(txn, s->id, &(struct wk_loss){ .known = false });
        rc = force_start_at(s, &req, txn);
    }
    wk_txn_free(txn);
    return rc == WKIM_OK ? WKIM_EAGAIN : rc;
}

/* ---- continuing the log ---------------------------------------------------------------------- */

/* The entry by which this replica had left is lost, so it would wait for it for ever. */
static int force_forget_leaving(const struct wk_slot *s)
{
    struct wk_txn *txn = NULL;
    int rc = wk_txn_new(&txn, s->cluster->opt.store);

    if (rc == WKIM_OK)
        rc = wk_seed_mark_put(txn, s->id, WK_MARK_GONE, &(struct wk_raft_snapshot_req){ 0 });
    wk_txn_free(txn);
    return rc == WKIM_OK ? wk_store_flush(s->cluster->opt.store, NULL) : rc;
}

static int force_append(struct wk_slot *s, uint64_t term, const struct wk_raft_conf *conf,
                        uint16_t op, wkim_slice command)
{
    const uint64_t last = wk_raft_last_index(s->raft);
    struct wk_buf commands = WK_BUF_INIT, members = WK_BUF_INIT;

    wk_buf_u16(&commands, op);
    wk_buf_str(&commands, command);
    wk_raft_conf_encode(&members, conf);
    struct wk_blob *first = wk_blob_take(&commands), *second = wk_blob_take(&members);
    const struct wk_raft_entry entries[] = {
        { term, last + 1, WK_RAFT_ENTRY_NORMAL, command.n ? first : NULL },
        { term, last + 2, WK_RAFT_ENTRY_CONF, second },
    };
    const struct wk_raft_ready batch = { .hard = { term, s->member, last + 2 },
                                         .entries = entries,
                                         .n_entries = 2 };
    const int rc = first && second ? wk_replica_persist(s, &batch) : WKIM_ENOMEM;

    wk_blob_unref(first);
    wk_blob_unref(second);
    if (rc != WKIM_OK)
        return rc;
    atomic_store(&s->announced, 0); /* what the lost leader has told will never come */
    force_stop_core(s);
    wk_log(s->cluster->opt.log, WK_LOG_WARN, "cluster", "slot_recovered",
           "slot=%u last_entry=%llu learners=%u", s->id, (unsigned long long)last,
           conf->n_learners);
    return WKIM_OK;
}

int wk_slot_force(struct wk_slot *s, uint64_t term, const struct wk_raft_conf *conf, uint16_t op,
                  wkim_slice command)
{
    struct wk_raft_status st;

    WK_ASSERT_SHARD(s->shard);
    WK_ASSERT(s->open && conf->n_voters == 1 && conf->voters[0] == s->member);
    if (s->cluster->ending || !wk_slot_status(s, &st) || wk_era(st.term) >= wk_era(term))
        return WKIM_EAGAIN;
    if (s->seed)
        return st.installing ? force_end_copy(s) : WKIM_EAGAIN;
    wk_replica_drive(s); /* the log gets all that the core has, before the new entries */
    if (s->cure == WK_CURE_OPEN)
        return WKIM_EAGAIN;
    const int rc = s->left_at > s->applied ? force_forget_leaving(s) : WKIM_OK;

    return rc == WKIM_OK ? force_append(s, term, conf, op, command) : rc;
}
