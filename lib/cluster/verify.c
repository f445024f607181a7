/* The verifier's thread: schedules passes and repairs, and keeps their state in a file.  Each node
 * judges and repairs only itself. */
#include "cluster/verify.h"
#include <errno.h>
#include "base/cursor.h"
#include "base/folder.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/thread.h"
#include "cluster/aside.h"
#include "cluster/rank.h"
#include "cluster/repair.h"
#include "store/row_check.h"

/* u32 CRC-32C of the rest | u64 each: started, finished, tables, slots, differences, next table |
 * string with a byte for each slot: finding << 1 | due | u64 for each damaged table.
 * It lies in the store's folder, so `repair-data` replaces it together with the tables. */
#define FILE_NAME "VERIFY"
#define LOOK_MS 1000
#define BUSY_LOOK_MS 100 /* while lossy replicas make progress */
#define BUSY_MS 30000
#define REFILLS_MAX 8 /* of lossy replicas at once: they cannot store entries meanwhile */
#define ASIDE_MS 5000
#define PUT_BACK_MS 10000 /* after a failure: this replica then shows what was stored */
#define SAVE_MS 5000      /* of progress; findings are saved at once */
#define RETRY_MAX_MS 600000
#define REMIND_MS 60000
#define DAY_MS 86400000

/* ---- findings -------------------------------------------------------------------------------- */

static size_t verify_n_damaged(const struct wk_verify *v)
{
    return v->damaged.n / sizeof(uint64_t);
}

static uint64_t *verify_damaged(const struct wk_verify *v)
{
    return (void *)v->damaged.p;
}

static bool verify_has_whole_rows(const struct wk_slot *s)
{
    struct wk_seed_mark m;

    return wk_seed_mark_get(s->cluster->opt.store, s->id, &m) == WKIM_OK &&
           m.what != WK_MARK_PULLS && m.what != WK_MARK_FORGETS;
}

static void verify_news(struct wk_verify *v)
{
    v->news_ms = wk_now_ms();
    v->mend_ms = v->pass_ms = v->saved_ms = v->lossy_ms = 0;
}

/* What has failed for long is tried less often. */
static uint64_t verify_retry_ms(const struct wk_verify *v)
{
    const uint64_t now_ms = wk_now_ms(), pause_ms = (now_ms - v->news_ms) / 4;

    return now_ms + LOOK_MS / 2 + (pause_ms < RETRY_MAX_MS ? pause_ms : RETRY_MAX_MS);
}

static uint64_t verify_last_pass_ms(const struct wk_verify_status *pass)
{
    return pass->started_ms && pass->finished_ms ? pass->finished_ms : pass->last_pass_ms;
}

static void verify_begin_pass(struct wk_verify *v)
{
    const struct wk_cluster *c = v->cluster;

    v->pass = (struct wk_verify_status){ .started_ms = wk_clock_wall_ms(c->opt.clock),
                                         .last_pass_ms = verify_last_pass_ms(&v->pass) };
    v->aside_ms = 0;
    v->table = UINT64_MAX;
    for (uint32_t i = 0; i < c->opt.slot_count; i++)
        c->slots[i].repair.due = true;
    verify_news(v);
}

/* Damage seldom comes alone, so a pass follows. */
static void verify_add_damage(struct wk_verify *v, uint64_t table)
{
    bool known = !table || (table == WK_TABLE_UNNAMED && v->bad_row);

    for (size_t i = 0; i < verify_n_damaged(v); i++)
        known |= verify_damaged(v)[i] == table;
    if (known)
        return;
    if (table == WK_TABLE_UNNAMED)
        v->bad_row = true;
    else
        wk_buf_bytes(&v->damaged, &table, sizeof(table));
    v->urgent = true;
    verify_news(v);
    if (v->pass.finished_ms)
        verify_begin_pass(v);
}

static bool verify_has_bad_row(const struct wk_verify *v, const struct wk_slot *s)
{
    return s->id != WK_SLOT_CONTROL && v->bad_slots[s->id];
}

/* Such a replica is damaged like one with a bad block: it has no say, and it may never apply the
 * next entry.  But its tables are intact, so only the slot is refilled. */
static void verify_add_bad_row(struct wk_verify *v, struct wk_slot *s, uint8_t table)
{
    if (!table || v->bad_slots[s->id])
        return;
    v->bad_slots[s->id] = true;
    s->repair.unreadable = true;
    wk_log(v->cluster->opt.log, WK_LOG_ERROR, "cluster", "row_damaged",
           "slot=%u table=%u text=\"a stored value does not decode\"", s->id, table);
    v->saved_ms = 0;
    verify_news(v);
    if (v->pass.finished_ms)
        verify_begin_pass(v);
}

static void verify_forget_bad_row(struct wk_verify *v, struct wk_slot *s)
{
    if (!verify_has_bad_row(v, s))
        return;
    (void)wk_store_take_bad_row(v->cluster->opt.store, s->id);
    v->bad_slots[s->id] = v->bad_row = false;
    s->repair.unreadable = v->damaged.n != 0; /* verify_mend decides for the tables */
}

/* A slot with a row that does not decode is saved as due, so the next start finds the row again. */
static void verify_save(struct wk_verify *v)
{
    const struct wk_cluster *c = v->cluster;
    struct wk_buf b = WK_BUF_INIT, file = WK_BUF_INIT;

    wk_buf_u64(&b, v->pass.started_ms);
    wk_buf_u64(&b, v->pass.finished_ms);
    wk_buf_u64(&b, v->pass.tables_checked);
    wk_buf_u64(&b, v->pass.slots_compared);
    wk_buf_u64(&b, v->pass.differences);
    wk_buf_u64(&b, v->table);
    wk_buf_varint(&b, c->n_groups);
    for (const struct wk_slot *s = c->slots; s < c->slots + c->n_groups; s++)
        wk_buf_u8(&b, (uint8_t)(s->repair.finding << 1 | s->repair.due | verify_has_bad_row(v, s)));
    for (size_t i = 0; i < verify_n_damaged(v); i++)
        wk_buf_u64(&b, verify_damaged(v)[i]);
    const uint32_t crc = wk_crc32c(0, b.p, b.n);
    wk_buf_u32(&file, crc);
    wk_buf_bytes(&file, b.p, b.n);
    if (crc != v->saved_crc && !b.oom && !file.oom &&
        wk_folder_put(wk_store_dir(c->opt.store), FILE_NAME, wk_buf_slice(&file)))
        v->saved_crc = crc;
    v->saved_ms = wk_now_ms();
    wk_buf_fini(&b);
    wk_buf_fini(&file);
}

/* Without the file, the first pass is due after one interval.  With a damaged one, at once. */
static void verify_load(struct wk_verify *v)
{
    const struct wk_cluster *c = v->cluster;
    struct wk_buf b = WK_BUF_INIT;
    const bool none = !wk_folder_get(wk_store_dir(c->opt.store), FILE_NAME, &b) && errno == ENOENT;
    struct wk_cursor in = wk_cursor(wk_buf_slice(&b));

    v->saved_crc = wk_cursor_u32(&in);
    if (in.bad || v->saved_crc != wk_crc32c(0, b.p + 4, b.n - 4)) {
        v->pass.finished_ms = wk_clock_wall_ms(c->opt.clock);
        v->asked = !none;
        wk_buf_fini(&b);
        return;
    }
    v->pass.started_ms = wk_cursor_u64(&in);
    v->pass.finished_ms = wk_cursor_u64(&in);
    v->pass.tables_checked = wk_cursor_u64(&in);
    v->pass.slots_compared = wk_cursor_u64(&in);
    v->pass.differences = wk_cursor_u64(&in);
    v->table = wk_cursor_u64(&in);
    const wkim_slice slots = wk_cursor_bytes(&in, wk_cursor_varint(&in));
    for (uint32_t i = 0; i < c->n_groups && i < slots.n; i++) {
        c->slots[i].repair.finding = slots.p[i] >> 1;
        c->slots[i].repair.due = slots.p[i] & 1;
        if (wk_cursor_left(&in) && !verify_has_whole_rows(&c->slots[i]))
            c->slots[i].repair.finding = WK_FINDING_REFILLING; /* killed before it was saved */
    }
    while (!in.bad && wk_cursor_left(&in))
        verify_add_damage(v, wk_cursor_u64(&in));
    wk_buf_fini(&b);
}

static void verify_publish(struct wk_verify *v)
{
    const struct wk_cluster *c = v->cluster;
    struct wk_verify_status now = v->pass;

    now.outlook = v->outlook;
    now.aside_slots = v->aside.reported_slots;
    now.review_lists = v->aside.review_lists;
    now.aside_until_ms = v->aside.until_ms;
    now.damaged_tables = (uint32_t)verify_n_damaged(v);
    for (uint32_t i = 0; i < c->n_groups; i++) {
        const struct wk_slot_repair *r = &c->slots[i].repair;

        now.slots_left += r->due;
        now.damaged_slots += r->unreadable || r->finding >= WK_FINDING_OUTVOTED;
        if (r->finding == WK_FINDING_DISPUTED && now.disputed_slots++ == 0)
            now.first_disputed = c->slots[i].id;
    }
    const bool damaged = now.damaged_tables || now.damaged_slots || v->bad_row;
    if (damaged || v->was_damaged)
        wk_store_set_damaged(c->opt.store, damaged);
    v->was_damaged = damaged;
    pthread_mutex_lock(&v->lock);
    if (!v->asked)
        v->shown = now;
    pthread_mutex_unlock(&v->lock);
}

static void verify_take_stock(struct wk_verify *v)
{
    const struct wk_cluster *c = v->cluster;

    for (uint32_t i = 0; i < c->opt.slot_count; i++)
        verify_add_bad_row(v, &c->slots[i], wk_store_take_bad_row(c->opt.store, i));
    verify_add_damage(v, wk_store_take_suspect(c->opt.store));
    if (!v->saved_ms || v->stop || wk_now_ms() >= v->saved_ms + SAVE_MS)
        verify_save(v);
    verify_publish(v);
}

/* ---- pacing ---------------------------------------------------------------------------------- */

static void verify_sleep(struct wk_verify *v, uint64_t until_ms)
{
    pthread_mutex_lock(&v->lock);
    while (!v->stop && !v->asked && wk_cond_wait_until(&v->wake, &v->lock, until_ms))
        ;
    pthread_mutex_unlock(&v->lock);
    verify_take_stock(v);
}

static bool verify_gives_way(const struct wk_verify *v)
{
    return v->stop || v->asked || v->urgent;
}

static bool verify_pace_pass(void *user, size_t bytes)
{
    struct wk_verify *v = user;
    const uint64_t now_us = wk_now_us();

    v->cluster->repair_bytes += bytes;
    v->paced_us = (v->paced_us > now_us ? v->paced_us : now_us) + bytes * 1000000 / v->bytes_per_s;
    for (uint64_t ms; !verify_gives_way(v) && (ms = wk_now_ms()) < v->paced_us / 1000;)
        verify_sleep(v, ms + LOOK_MS < v->paced_us / 1000 ? ms + LOOK_MS : v->paced_us / 1000);
    return !verify_gives_way(v);
}

static bool verify_pace_repair(void *user, size_t bytes)
{
    const struct wk_verify *v = user;

    v->cluster->repair_bytes += bytes;
    return !v->stop;
}

/* ---- slots ----------------------------------------------------------------------------------- */

/* After a start, a replica with data may not be open yet. */
static int verify_has_peers(struct wk_slot *s, const void *arg)
{
    (void)arg;
    return s->open ? !wk_replica_sole(s) || s->conf.n_learners : wk_slot_has_data(s);
}

static void verify_set_finding(struct wk_verify *v, struct wk_slot *s, enum wk_finding finding)
{
    if (atomic_exchange(&s->repair.finding, (uint8_t)finding) == finding)
        return;
    if (finding == WK_FINDING_OUTVOTED && !s->repair.refilled)
        verify_news(v); /* one that differs again and again is refilled ever less often */
    if (finding != WK_FINDING_NONE)
        wk_log(v->cluster->opt.log, WK_LOG_ERROR, "cluster", "replicas_differ",
               "slot=%u text=\"%s\"", s->id,
               finding == WK_FINDING_OUTVOTED ? "this replica is refilled from the majority"
                                              : "no majority is equal, so nothing is changed");
    v->saved_ms = 0;
    verify_take_stock(v);
}

/* WKIM_ENOTFOUND: there is nothing to compare. */
static int verify_compare(struct wk_verify *v, struct wk_slot *s, bool needs_all,
                          const struct wk_table_pace *pace, struct wk_comparison *r)
{
    if (!wk_verify_on_shard(s, verify_has_peers, NULL)) {
        verify_set_finding(v, s, WK_FINDING_NONE);
        return WKIM_ENOTFOUND;
    }
    const int rc = wk_checksum_compare(s, needs_all, pace, r);

    if (rc != WKIM_OK || !(r->self & r->read))
        return rc == WKIM_OK ? WKIM_EAGAIN : rc;
    if (r->good)
        verify_set_finding(v, s, r->self & r->good ? WK_FINDING_NONE : WK_FINDING_OUTVOTED);
    else if (r->equal != r->read && (r->read == r->all || !s->repair.finding))
        verify_set_finding(v, s, WK_FINDING_DISPUTED);
    return WKIM_OK;
}

static void verify_await_refill(struct wk_verify *v, struct wk_slot *s)
{
    if (!verify_has_whole_rows(s))
        return;
    if (!wk_lossy_is(v->cluster->opt.store, s->id))
        wk_log(v->cluster->opt.log, WK_LOG_WARN, "cluster", "replica_repaired", "slot=%u", s->id);
    s->repair.refilled = true;
    s->repair.lost_blocks = false;
    v->aside_ms = 0;
    s->repair.due = s->id != WK_SLOT_CONTROL; /* the leader may have changed meanwhile */
    v->bad_row = false;
    verify_forget_bad_row(v, s);
    verify_set_finding(v, s, WK_FINDING_NONE);
}

/* ---- repairs --------------------------------------------------------------------------------- */

/* After wk_refill_table has returned this.  Whether there is a source is judged for each slot. */
static enum wk_outlook verify_table_outlook(int rc)
{
    switch (rc) {
    case WKIM_ENOSPC: return WK_OUTLOOK_NEEDS_SPACE;
    case WKIM_EUNSUPPORTED:
    case WKIM_ECORRUPT:
    case WKIM_EIO: return WK_OUTLOOK_NEEDS_TOOL;
    default: return WK_OUTLOOK_REPAIRS;
    }
}

static bool verify_mend_table(struct wk_verify *v, uint64_t table)
{
    const struct wk_table_pace pace = { verify_pace_repair, v };
    const struct wk_log *log = v->cluster->opt.log;
    struct wkim_error err = { 0 };
    const int rc = wk_refill_table(v->cluster, table, &pace, &err);

    if (verify_table_outlook(rc) > v->table_outlook)
        v->table_outlook = verify_table_outlook(rc);
    if (rc == WKIM_OK) {
        wk_log(log, WK_LOG_WARN, "cluster", "table_replaced", "table=%06llu.sst",
               (unsigned long long)table);
    } else if (rc != WKIM_ENOTFOUND && !v->stop && wk_now_ms() >= v->remind_ms) {
        v->remind_ms = wk_now_ms() + REMIND_MS;
        wk_log(log, WK_LOG_WARN, "cluster", "repair_waits", "table=%06llu.sst reason=\"%s\"",
               (unsigned long long)table, err.code ? err.text : wkim_strerror(rc));
    }
    return rc == WKIM_OK || rc == WKIM_ENOTFOUND;
}

/* The replicas that count have read all their rows, so they do not have this one's fault. */
static void verify_mend_bad_row(struct wk_verify *v, struct wk_slot *s)
{
    const struct wk_table_pace pace = { verify_pace_repair, v };
    struct wk_comparison r;

    if (!wk_cluster_can_repair(v->cluster) || !wk_verify_on_shard(s, verify_has_peers, NULL))
        return;
    const bool has_source = wk_checksum_compare(s, false, &pace, &r) == WKIM_OK && r.good;
    const int rc = has_source ? wk_refill_slot(s, &r) : WKIM_EAGAIN;

    if (rc == WKIM_OK || v->stop || wk_now_ms() < v->remind_ms)
        return;
    v->remind_ms = wk_now_ms() + REMIND_MS;
    wk_log(v->cluster->opt.log, WK_LOG_WARN, "cluster", "repair_waits", "slot=%u reason=\"%s\"",
           s->id, has_source ? wkim_strerror(rc) : "no other replica can be verified");
}

static void verify_mend(struct wk_verify *v)
{
    const struct wk_table_pace pace = { verify_pace_repair, v };
    const struct wk_cluster *c = v->cluster;
    struct wk_comparison r;

    v->urgent = false;
    v->table_outlook = WK_OUTLOOK_REPAIRS;
    for (size_t i = verify_n_damaged(v); i-- > 0 && !v->stop;) {
        if (!verify_mend_table(v, verify_damaged(v)[i]))
            continue;
        v->damaged.n -= sizeof(uint64_t);
        verify_damaged(v)[i] = verify_damaged(v)[verify_n_damaged(v)];
        v->bad_row = false;
        verify_news(v);
    }
    for (struct wk_slot *s = c->slots; s < c->slots + c->n_groups && !v->stop; s++) {
        if (!v->damaged.n)
            s->repair.unreadable = verify_has_bad_row(v, s);
        if (verify_has_bad_row(v, s) && s->repair.finding != WK_FINDING_REFILLING) {
            verify_mend_bad_row(v, s);
            continue;
        }
        if (s->repair.finding == WK_FINDING_DISPUTED)
            (void)verify_compare(v, s, true, &(struct wk_table_pace){ verify_pace_pass, v }, &r);
        /* So a replica is refilled only after two comparisons. */
        if (s->repair.finding == WK_FINDING_OUTVOTED &&
            verify_compare(v, s, false, &pace, &r) == WKIM_OK && r.good && !(r.good & r.self))
            (void)wk_refill_slot(s, &r);
    }
    v->mend_ms = verify_retry_ms(v);
}

static void verify_mend_lossy(struct wk_verify *v)
{
    const struct wk_table_pace pace = { verify_pace_repair, v };
    const struct wk_cluster *c = v->cluster;
    unsigned refills = 0;
    bool failed = false;

    for (uint32_t i = 0; i < c->n_groups; i++)
        refills += c->slots[i].repair.finding == WK_FINDING_REFILLING;
    for (struct wk_slot *s = c->slots; s < c->slots + c->n_groups && refills < REFILLS_MAX; s++) {
        if (v->stop || wk_standing_own(c, s->id) != WK_REPLICA_LOSSY)
            continue;
        const int rc = wk_lossy_mend(s, &pace);

        refills += rc == WKIM_OK && s->repair.finding == WK_FINDING_REFILLING;
        failed |= rc != WKIM_OK && rc != WKIM_EBUSY;
        if (rc == WKIM_OK) {
            verify_news(v);
            v->aside_ms = 0; /* a merge may have left a list for review */
        }
    }
    if (failed)
        v->lossy_ms = verify_retry_ms(v);
}

/* This replica decides which messages the slot lacks, so it must have no doubt about its rows. */
static void verify_put_back(struct wk_verify *v, struct wk_slot *s)
{
    const struct wk_cluster *c = v->cluster;
    const bool sound = wk_standing_own(c, s->id) == WK_REPLICA_CURRENT && !s->repair.merges &&
                       s->repair.finding == WK_FINDING_NONE;

    if (!sound || !wk_cluster_at_floor(c) || wk_now_ms() < v->put_back_ms)
        return;
    const int rc = v->hooks.put_back(v->hooks.user, s->id);

    s->repair.puts_back = rc != WKIM_OK;
    v->aside_ms = 0;
    if (rc == WKIM_OK)
        return;
    v->put_back_ms = wk_now_ms() + PUT_BACK_MS;
    wk_log(c->opt.log, WK_LOG_WARN, "cluster", "rows_not_put_back",
           "slot=%u code=%s text=\"it is tried again\"", s->id, wkim_err_name(rc));
}

static void verify_merge(struct wk_verify *v)
{
    struct wk_cluster *c = v->cluster;
    const bool asked = atomic_exchange(&v->merge_asked, false);

    if (c->opt.data_dir && (asked || wk_now_ms() >= v->aside_ms)) {
        v->aside = wk_aside_review(c);
        v->aside_ms = wk_now_ms() + ASIDE_MS;
    }
    for (struct wk_slot *s = c->slots; s < c->slots + c->opt.slot_count && !v->stop; s++) {
        s->repair.merges |=
            asked && (s->repair.no_source || s->repair.finding == WK_FINDING_DISPUTED);
        s->repair.puts_back |= asked && s->repair.has_aside;
        if (s->repair.puts_back)
            verify_put_back(v, s);
        if (!s->repair.merges || wk_lossy_merge(s) == WKIM_EAGAIN)
            continue;
        s->repair.merges = s->repair.no_source = false;
        v->aside_ms = 0;
        verify_news(v);
    }
}

static int verify_slot_outlook(struct wk_slot *s, const void *arg)
{
    (void)arg;
    return s->open ? (int)wk_refill_outlook(s) : WK_OUTLOOK_REPAIRS;
}

/* Damage that no slot is known for is repaired only if the pass finds that a slot differs. */
static void verify_look_ahead(struct wk_verify *v)
{
    const struct wk_cluster *c = v->cluster;
    const bool is_located = memchr(v->bad_slots, true, c->opt.slot_count) != NULL;
    const bool is_unexplained =
        v->bad_row && !is_located && v->pass.finished_ms && !v->pass.differences;

    v->outlook = is_unexplained ? WK_OUTLOOK_NEEDS_TOOL : v->table_outlook;
    for (struct wk_slot *s = c->slots; s < c->slots + c->n_groups && !v->stop; s++) {
        const enum wk_replica_standing standing = wk_standing_own(c, s->id);

        if (standing != WK_REPLICA_DAMAGED && standing != WK_REPLICA_LOSSY)
            continue;
        enum wk_outlook outlook = (enum wk_outlook)wk_verify_on_shard(s, verify_slot_outlook, NULL);

        if (outlook == WK_OUTLOOK_REPAIRS && s->repair.no_source)
            outlook = s->repair.unreadable ? WK_OUTLOOK_NEEDS_TOOL : WK_OUTLOOK_DISPUTED;
        if (outlook > v->outlook)
            v->outlook = outlook;
    }
}

/* ---- the pass -------------------------------------------------------------------------------- */

/* From the newest to the oldest: a compaction checks the tables that it replaces meanwhile. */
static bool verify_next_table(struct wk_verify *v)
{
    struct wk_store *store = v->cluster->opt.store;
    const struct wk_table_pace pace = { verify_pace_pass, v };
    const uint64_t table = wk_table_before(store, v->table);
    const int rc = table ? wk_table_check(store, table, &pace, NULL) : WKIM_ENOTFOUND;

    if (rc == WKIM_EAGAIN || verify_gives_way(v))
        return false;
    v->table = table;
    v->pass.tables_checked += rc != WKIM_ENOTFOUND;
    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        verify_add_damage(v, table);
    return true;
}

/* A comparison reads every row.  Where there can be none, this node reads its rows alone. */
static int verify_slot(struct wk_verify *v, struct wk_slot *s, struct wk_comparison *r)
{
    const struct wk_table_pace pace = { verify_pace_pass, v };
    const bool compares = wk_cluster_can_repair(v->cluster);
    const bool was_bad = verify_has_bad_row(v, s);
    int rc = compares && !was_bad ? verify_compare(v, s, true, &pace, r) : WKIM_ENOTFOUND;

    if (rc != WKIM_ENOTFOUND || s->id == WK_SLOT_CONTROL || !verify_has_whole_rows(s))
        return rc;
    rc = wk_checksum_read_own(s, &pace);
    if (rc == WKIM_OK && was_bad) { /* the row has been replaced or deleted since */
        verify_forget_bad_row(v, s);
        if (compares)
            return verify_compare(v, s, true, &pace, r);
    }
    return rc == WKIM_EAGAIN || rc == WKIM_ENOMEM ? rc : WKIM_ENOTFOUND;
}

/* False: no slot that is due can be compared now. */
static bool verify_next_slot(struct wk_verify *v)
{
    const struct wk_cluster *c = v->cluster;
    struct wk_comparison r;

    for (uint32_t n = 0; n < c->n_groups && !verify_gives_way(v); n++) {
        struct wk_slot *s = &c->slots[v->next_slot++ % c->n_groups];

        if (!s->repair.due || s->repair.finding == WK_FINDING_REFILLING ||
            wk_standing_own(c, s->id) == WK_REPLICA_LOSSY)
            continue;
        const int rc = verify_slot(v, s, &r);
        if (rc == WKIM_OK || rc == WKIM_ENOTFOUND) {
            s->repair.due = false;
            v->pass.slots_compared += rc == WKIM_OK && !v->pass.finished_ms;
            v->pass.differences += rc == WKIM_OK && r.equal != r.all;
            return true;
        }
        verify_take_stock(v);
    }
    return false;
}

/* A pass that only waits for another node must not put off the next check of the tables. */
static bool verify_pass_is_due(const struct wk_verify *v)
{
    const uint64_t wall_ms = wk_clock_wall_ms(v->cluster->opt.clock);
    const uint64_t last_ms = v->pass.started_ms ? v->pass.started_ms : v->pass.finished_ms;

    return v->interval_ms && (v->pass.finished_ms || (!v->table && v->pass_ms)) &&
           (wall_ms >= last_ms + v->interval_ms || wall_ms + DAY_MS < last_ms);
}

/* False: there is nothing to do at present. */
static bool verify_step(struct wk_verify *v)
{
    const struct wk_cluster *c = v->cluster;
    bool due = false;

    if (atomic_exchange(&v->asked, false) || verify_pass_is_due(v))
        verify_begin_pass(v);
    verify_take_stock(v);
    if (v->urgent || wk_now_ms() >= v->mend_ms)
        verify_mend(v);
    verify_merge(v);
    if (c->lossy_slots && wk_now_ms() >= v->lossy_ms)
        verify_mend_lossy(v);
    verify_look_ahead(v);
    for (struct wk_slot *s = c->slots; s < c->slots + c->n_groups; s++) {
        if (s->repair.finding == WK_FINDING_REFILLING)
            verify_await_refill(v, s);
        if (s->repair.accused && atomic_exchange(&s->repair.accused, false)) {
            s->repair.due = true;
            verify_news(v);
        }
        due |= s->repair.due;
    }
    if (!v->table && !due && !v->pass.finished_ms) {
        v->pass.finished_ms = wk_clock_wall_ms(c->opt.clock);
        v->saved_ms = 0;
        wk_log(c->opt.log, WK_LOG_INFO, "cluster", "verify_ended",
               "tables=%llu slots=%llu differences=%llu",
               (unsigned long long)v->pass.tables_checked,
               (unsigned long long)v->pass.slots_compared, (unsigned long long)v->pass.differences);
        return true;
    }
    if ((!v->table && !due) || wk_now_ms() < v->pass_ms)
        return false;
    const bool worked = (v->table && verify_next_table(v)) || verify_next_slot(v);
    v->pass_ms = worked || verify_gives_way(v) ? 0 : verify_retry_ms(v);
    return true;
}

static void *verify_main(void *arg)
{
    struct wk_verify *v = arg;

    pthread_setname_np(pthread_self(), "wk-verify");
    while (!v->stop) {
        const bool busy = v->cluster->lossy_slots && wk_now_ms() < v->news_ms + BUSY_MS;

        if (!verify_step(v))
            verify_sleep(v, wk_now_ms() + (busy ? BUSY_LOOK_MS : LOOK_MS));
    }
    if (v->asked)
        verify_begin_pass(v); /* for the next start */
    verify_take_stock(v);
    return NULL;
}

/* ---- other threads --------------------------------------------------------------------------- */

int wk_verify_new(struct wk_cluster *c, uint64_t interval_ms, uint64_t bytes_per_s,
                  const struct wk_verify_hooks *hooks)
{
    struct wk_verify *v = c->verify = wk_calloc(1, sizeof(*v));

    if (!v)
        return WKIM_ENOMEM;
    v->cluster = c;
    v->hooks = *hooks;
    v->interval_ms = interval_ms;
    v->bytes_per_s = bytes_per_s;
    pthread_mutex_init(&v->lock, NULL);
    wk_cond_init(&v->wake);
    verify_load(v);
    verify_news(v);
    verify_take_stock(v);
    if (c->wire)
        wk_checksum_listen(c);
    return wk_clock_random(c->opt.clock, &v->inquiry.number, sizeof(v->inquiry.number));
}

int wk_verify_start(struct wk_cluster *c)
{
    struct wk_verify *v = c->verify;

    if (v)
        v->running = wk_thread_start(&v->thread, verify_main, v) == 0;
    return !v || v->running ? WKIM_OK : WKIM_EAGAIN;
}

void wk_verify_stop(struct wk_cluster *c)
{
    struct wk_verify *v = c->verify;

    if (!v || !v->running)
        return;
    pthread_mutex_lock(&v->lock);
    v->stop = true;
    pthread_cond_signal(&v->wake);
    pthread_mutex_unlock(&v->lock);
    pthread_join(v->thread, NULL);
    v->running = false;
}

void wk_verify_free(struct wk_cluster *c)
{
    struct wk_verify *v = c->verify;

    if (!v)
        return;
    for (unsigned i = 0; i < WK_RAFT_PEERS_MAX; i++)
        wk_buf_fini(&v->inquiry.of[i].next);
    wk_buf_fini(&v->inquiry.part);
    wk_buf_fini(&v->damaged);
    pthread_mutex_destroy(&v->lock);
    pthread_cond_destroy(&v->wake);
    wk_free(v);
}

struct wk_verify_status wk_verify_status(struct wk_cluster *c)
{
    struct wk_verify_status out = { 0 };

    if (c->verify) {
        pthread_mutex_lock(&c->verify->lock);
        out = c->verify->shown;
        pthread_mutex_unlock(&c->verify->lock);
    }
    out.lossy_slots = (uint32_t)c->lossy_slots;
    out.bytes = c->repair_bytes;
    out.last_pass_ms = verify_last_pass_ms(&out);
    out.finished_ms = out.started_ms ? out.finished_ms : 0;
    return out;
}

void wk_verify_now(struct wk_cluster *c)
{
    struct wk_verify *v = c->verify;

    pthread_mutex_lock(&v->lock);
    v->asked = true;
    v->shown.last_pass_ms = verify_last_pass_ms(&v->shown);
    v->shown.started_ms = wk_clock_wall_ms(c->opt.clock);
    v->shown.finished_ms = v->shown.differences = 0;
    v->shown.tables_checked = v->shown.slots_compared = 0;
    pthread_cond_signal(&v->wake);
    pthread_mutex_unlock(&v->lock);
}

bool wk_verify_is_stopping(const struct wk_cluster *c)
{
    return c->verify->stop;
}

void wk_verify_merge(struct wk_cluster *c)
{
    c->verify->merge_asked = true;
}
