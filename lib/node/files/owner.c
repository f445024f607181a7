/* Each node has a job that reads the cluster's record and the mark, asks claim.c, and stores
 * what that decides.  The nodes need no leader: a change of the record succeeds for only one of
 * them, and the mark is written after it.
 *
 * No permission is kept for later.  Whoever is about to delete waits for a new look at the mark.
 * The lock is never held during a call to the disk, the bucket or a slot. */
#include "node/files/owner.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/cursor.h"
#include "base/folder.h"
#include "base/level.h"
#include "im/changes.h"
#include "im/files/file_records.h"
#include "im/restored.h"
#include "node/files/check.h"
#include "node/files/dir.h"
#include "node/files/owner_state.h"
#include "node/reply.h"

#define STARTING_MS 50
#define LOOK_MS 2000
#define AWAIT_MS 2000
/* A bucket that has no mark yet is left alone for so long, unless something is to be deleted. */
#define BUCKET_REST_MS 60000
#define STEPS_IN_A_ROW 4

/* ---- the data directory ---------------------------------------------------------------------- */

static void owner_note_home(struct wk_file_owner *o)
{
    char text[24];

    (void)snprintf(text, sizeof(text), "%" PRIu64 "\n", o->inode);
    (void)wk_folder_put(o->node->data_dir, IM_TENURE_HOME, wk_str(text));
    o->is_moved = false;
}

/* A copy of the directory has another inode.  After a move to another disk, deletions only wait. */
static void owner_find_home(struct wk_file_owner *o)
{
    struct wk_buf text = WK_BUF_INIT;
    struct stat st;

    o->inode = stat(o->node->data_dir, &st) == 0 ? st.st_ino : 0;
    const bool is_noted = wk_folder_get(o->node->data_dir, IM_TENURE_HOME, &text);

    if (!is_noted && errno == ENOENT) {
        owner_note_home(o);
    } else {
        wk_buf_u8(&text, 0);
        o->is_moved = text.oom || strtoull((const char *)text.p, NULL, 10) != o->inode;
    }
    wk_buf_fini(&text);
}

/* ---- the record ------------------------------------------------------------------------------ */

static int owner_call(struct wk_file_owner *o, uint16_t op, struct wk_buf *in_take,
                      struct wk_buf *answer)
{
    wk_task_send(o->store.task, op, IM_TENURE_SLOT, in_take);
    return wk_task_wait(o->store.task, answer);
}

static int owner_decode(struct im_tenure *out, wkim_slice row)
{
    *out = (struct im_tenure){ .id = 0 };
    if (row.n && (im_tenure_decode(out, row) != WKIM_OK || out->role >= IM_TENURE_ROLES))
        return WKIM_ECORRUPT;
    return WKIM_OK;
}

static int owner_read_record(struct wk_file_owner *o, struct wk_claim_facts *f)
{
    struct wk_buf in = WK_BUF_INIT, answer = WK_BUF_INIT;

    f->level = atomic_load(&o->node->level);
    if (f->level < WK_LEVEL_FLOOR)
        return WKIM_ENOLEADER;
    wk_buf_u8(&in, o->place);
    int rc = owner_call(o, IM_TENURE_GET, &in, &answer);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&answer));

    f->epoch = wk_cursor_u64(&c);
    f->is_rehearsal = wk_cursor_u8(&c);
    const wkim_slice row = wk_cursor_str(&c);

    if (rc == WKIM_OK)
        rc = c.bad ? WKIM_EPROTO : owner_decode(&f->record, row);
    wk_buf_fini(&answer);
    return rc;
}

static bool owner_is_same(const struct im_tenure *a, const struct im_tenure *b)
{
#define SAME_FIELD(kind, name) a->name == b->name &&
    return IM_TENURE_FIELDS(SAME_FIELD) true;
#undef SAME_FIELD
}

static int owner_store_record(struct wk_file_owner *o, const struct wk_claim_facts *f,
                              const struct im_tenure *record)
{
    struct wk_buf expected = WK_BUF_INIT, row = WK_BUF_INIT, in = WK_BUF_INIT;

    if (f->record.id)
        im_tenure_encode(&expected, &f->record);
    im_tenure_encode(&row, record);
    im_tenure_swap_encode(&in, &(struct im_tenure_swap){ .place = o->place,
                                                         .expected = wk_buf_slice(&expected),
                                                         .row = wk_buf_slice(&row) });
    in.oom |= expected.oom || row.oom;
    wk_buf_fini(&expected);
    wk_buf_fini(&row);
    return owner_call(o, IM_TENURE_SWAP, &in, NULL);
}

static bool owner_has_records(struct wk_file_owner *o)
{
    const wkim_node *n = o->node;
    bool found = false;

    for (uint32_t i = 0; !found && i < wk_cluster_slot_count(n->cluster); i++) {
        struct im_file_totals t;

        found = im_file_totals_stored(n->store, i, &t) != WKIM_OK || t.changes;
    }
    return found;
}

static void owner_describe_data(struct wk_file_owner *o, struct wk_claim_facts *f)
{
    const uint64_t first_ms = o->node->first_start_ms;

    f->is_bucket = o->place == IM_TENURE_OF_BUCKET;
    f->is_upgraded = first_ms || atomic_load(&o->node->was_below_floor);
    f->is_original = f->is_upgraded && !o->is_moved && (!f->epoch || f->epoch < first_ms);
    f->is_moved = o->is_moved;
    f->held_id = o->held_id;
    f->renews_now = !o->has_renewed;
    const bool is_settled =
        f->record.role == IM_TENURE_OWNS && f->record.epoch == f->epoch && !f->is_moved;

    f->has_records = is_settled || (!f->epoch && o->has_signed) || owner_has_records(o);
}

/* ---- the place ------------------------------------------------------------------------------- */

/* A listing is made only if it can matter. */
static int owner_look_for_files(struct wk_file_owner *o, struct wk_claim_facts *f, wkim_error *err)
{
    const bool is_own = f->has_mark && f->mark.owner == f->record.id && f->record.epoch == f->epoch;

    if (is_own || (f->has_mark && f->mark.owner != f->held_id))
        return WKIM_OK;
    const int found = o->store.calls->has_file(&o->store, err);

    f->is_empty = found == 0;
    return found < 0 ? found : WKIM_OK;
}

/* A beat is random, so one that is still there proves silence, however seldom it was read. */
static void owner_watch(struct wk_file_owner *o, struct wk_claim_facts *f)
{
    const uint64_t beat = f->has_mark ? f->mark.beat : 0;
    const bool is_same_cluster =
        o->watch.id == f->record.id && f->record.id && f->record.epoch == f->epoch;

    f->was_renewed = is_same_cluster && o->watch.beat && beat != o->watch.beat;
    if (!is_same_cluster || beat != o->watch.beat)
        o->watch.since_ms = wk_node_now_ms(o->node);
    o->watch.id = f->record.id;
    o->watch.beat = beat;
    o->watch.period_ms = f->has_mark ? wk_claim_period_ms(&f->mark) : 0;
    f->silent_ms = wk_node_now_ms(o->node) - o->watch.since_ms;
}

/* ---- one look -------------------------------------------------------------------------------- */

/* A cluster that only waits for a restore must not mark a bucket, and one that has no files yet has
 * nothing to protect in it.  One that has just been raised to the floor does not wait, because a
 * node that joined it below the floor forgets at a restart that the mark is the cluster's own. */
static bool owner_leaves_bucket_alone(const struct wk_file_owner *o, const struct wk_claim_facts *f)
{
    const bool has_rested = atomic_load(&o->node->was_below_floor) ||
                            wk_node_now_ms(o->node) > o->started_ms + BUCKET_REST_MS;

    return f->is_bucket && !f->record.id && (!f->epoch || f->is_original) &&
           !(has_rested && (f->has_records || f->is_upgraded));
}

/* The folder is created, and gets its key, only once the record is known. */
static void owner_tell_folder(struct wk_file_owner *o, const struct wk_claim_facts *f)
{
    const bool may_create = wk_claim_may_create(f);

    pthread_mutex_lock(&o->lock);
    const bool is_news = !o->shown.is_decided || may_create != o->shown.may_create;

    o->shown.is_decided = true;
    o->shown.may_create = may_create;
    pthread_mutex_unlock(&o->lock);
    if (is_news && !f->is_bucket)
        wk_file_dir_check_now(o->node->file_dir, o->store.task);
}

/* The record is read on both sides of the mark, so the two belong to one moment.  WKIM_ECONFLICT:
 * another node has changed it. */
static int owner_gather(struct wk_file_owner *o, struct wk_claim_facts *f, wkim_error *err)
{
    struct wk_claim_facts after = { 0 };
    int rc = o->store.calls->read_mark(&o->store, f, err);

    if (rc == WKIM_OK)
        rc = owner_look_for_files(o, f, err);
    if (rc == WKIM_OK)
        rc = owner_read_record(o, &after);
    if (rc != WKIM_OK)
        return rc;
    if (after.level != f->level || after.epoch != f->epoch ||
        !owner_is_same(&after.record, &f->record))
        return WKIM_ECONFLICT;
    owner_watch(o, f);
    rc = wk_clock_random(o->node->clock, f->fresh, sizeof(f->fresh));
    for (size_t i = 0; i < sizeof(f->fresh) / sizeof(f->fresh[0]); i++)
        f->fresh[i] = f->fresh[i] >> 1 | 2;
    return rc;
}

struct look {
    bool is_asked, is_chosen;
    enum wk_claim_state state;
    uint64_t wait_s, restore, id;
    bool goes_on; /* The decision has had an effect that the next step must see. */
    wkim_error failure, write_failure;
};

static int owner_act(struct wk_file_owner *o, const struct wk_claim_facts *f, struct look *l)
{
    const struct wk_claim c = wk_claim_decide(f);
    const bool changes = !owner_is_same(&c.record, &f->record);
    const bool owns = c.record.role == IM_TENURE_OWNS;
    const int rc = changes ? owner_store_record(o, f, &c.record) : WKIM_OK;

    /* An owner whose log is full cannot renew the mark, but must go on deleting. */
    if (rc != WKIM_OK && (rc != WKIM_ENOSPC || c.state != WK_CLAIM_OWNER || !f->record.is_marked))
        return rc;
    l->is_chosen = false;
    l->state = c.state;
    l->id = c.record.id;
    /* A folder that has missed renewals was put back from a snapshot, and may lack files. */
    if (!o->has_read_mark && f->has_mark && f->mark.renewals + 1 < f->record.renewals)
        wk_file_check_ask(o->node, WK_FILE_PASS_RECORDS);
    o->has_read_mark = true;
    if (c.state == WK_CLAIM_WAITS)
        l->wait_s = f->mark.lease_s - f->silent_ms / 1000;
    if (o->is_moved)
        owner_note_home(o);
    if (o->watch.id != c.record.id)
        o->watch.since_ms = wk_node_now_ms(o->node);
    o->watch.id = c.record.id;
    if (owns)
        o->held_id = c.record.id;
    if (rc == WKIM_OK && c.writes_mark &&
        o->store.calls->write_mark(&o->store, &c.mark, &l->write_failure) == WKIM_OK) {
        l->goes_on = !f->has_mark || c.state == WK_CLAIM_UNKNOWN;
        o->has_renewed = true;
        if (f->filled && f->mark.beat != c.mark.beat)
            wk_filled_drop(wk_file_dir_path(o->node), f->mark.beat);
        if (o->watch.beat != c.mark.beat)
            o->watch.since_ms = wk_node_now_ms(o->node);
        o->watch.beat = c.mark.beat;
        o->watch.period_ms = wk_claim_period_ms(&c.mark);
    }
    return WKIM_OK;
}

static int owner_step(struct wk_file_owner *o, struct look *l)
{
    struct wk_claim_facts f = { .is_chosen = l->is_chosen };
    int rc = owner_read_record(o, &f);

    l->goes_on = false;
    if (rc != WKIM_OK)
        return rc;
    owner_describe_data(o, &f);
    owner_tell_folder(o, &f);
    l->state = f.is_rehearsal ? WK_CLAIM_REHEARSAL : WK_CLAIM_UNKNOWN;
    if (f.is_rehearsal || (!l->is_asked && owner_leaves_bucket_alone(o, &f)))
        return WKIM_OK;
    rc = owner_gather(o, &f, &l->failure);
    if (rc == WKIM_OK)
        rc = owner_act(o, &f, l);
    l->goes_on |= rc == WKIM_ECONFLICT;
    return rc;
}

static void owner_log(const struct wk_file_owner *o, enum wk_claim_state state)
{
    static const char *const names[] = {
        [WK_CLAIM_UNKNOWN] = "unknown",     [WK_CLAIM_OWNER] = "owner",
        [WK_CLAIM_WAITS] = "waits",         [WK_CLAIM_UNPROVEN] = "unproven",
        [WK_CLAIM_ELSEWHERE] = "elsewhere", [WK_CLAIM_DISPUTED] = "disputed",
        [WK_CLAIM_COPY] = "copy",           [WK_CLAIM_REHEARSAL] = "rehearsal"
    };

    if (state == WK_CLAIM_OWNER)
        wk_log(&o->node->log, WK_LOG_INFO, "node", "files_owner", "state=%s", names[state]);
    else if (state != WK_CLAIM_UNKNOWN)
        wk_log(&o->node->log, WK_LOG_WARN, "node", "files_owner", "state=%s text=\"%s\"",
               names[state],
               "no attachments are deleted: see "
               "docs/features/attachments.md#one-cluster-owns-the-files");
}

/* After a failure, the state of the last look stays, but nobody gets a confirmation. */
static void owner_publish(struct wk_file_owner *o, const struct look *l, int rc)
{
    pthread_mutex_lock(&o->lock);
    const bool is_news = rc == WKIM_OK && l->state != o->shown.state;
    const bool has_recovered = rc == WKIM_OK && o->result.code != WKIM_OK;

    if (rc == WKIM_OK) {
        o->shown.state = l->state;
        o->shown.wait_s = l->wait_s;
        o->shown.restore = l->restore;
        o->shown.id = l->id;
    }
    o->result = l->failure;
    o->result.code = rc;
    o->is_chosen |= l->is_chosen && rc == WKIM_ECONFLICT;
    o->shown.is_choosing = o->is_chosen;
    pthread_mutex_unlock(&o->lock);
    if (is_news)
        owner_log(o, l->state);
    if (is_news || has_recovered) {
        wk_job_retry(o->node, WK_JOB_ERASURE);
        wk_job_retry(o->node, WK_JOB_DELETION);
    }
}

/* Each request to a bucket has a price. */
static uint64_t owner_next_look_ms(const struct wk_file_owner *o, const struct look *l, int rc)
{
    const bool is_settled = l->state == WK_CLAIM_OWNER || l->state == WK_CLAIM_COPY;
    const uint64_t period_ms = o->watch.period_ms ? o->watch.period_ms : LOOK_MS;

    if (!wk_file_ownership(o->node).is_decided || rc == WKIM_ECONFLICT ||
        im_is_restoring(o->node->im))
        return STARTING_MS;
    if (o->place == IM_TENURE_OF_BUCKET && is_settled && rc == WKIM_OK)
        return period_ms;
    return period_ms < LOOK_MS ? period_ms : LOOK_MS;
}

/* Only the folder or bucket makes the job fail.  A slot without a leader is reported by itself. */
static int owner_look(void *owner, struct wk_job_step *step)
{
    struct wk_file_owner *o = owner;
    struct look l = { .goes_on = true, .restore = im_restored_epoch(o->node->im) };
    int rc = WKIM_OK;

    if (!o->store.task)
        o->store = wk_file_store_open(step->task);
    pthread_mutex_lock(&o->lock);
    l.is_asked = o->is_asked;
    l.is_chosen = o->is_chosen;
    o->is_asked = o->is_chosen = false;
    pthread_mutex_unlock(&o->lock);
    for (int i = 0; i < STEPS_IN_A_ROW && l.goes_on; i++)
        rc = owner_step(o, &l);
    owner_publish(o, &l, rc);
    step->failure = rc == WKIM_OK ? l.write_failure : l.failure;
    if (!*step->failure.text) {
        step->outcome.again_ms = owner_next_look_ms(o, &l, rc);
        return WKIM_OK;
    }
    if (o->place == IM_TENURE_OF_BUCKET)
        step->problem = WK_PROBLEM_ATTACHMENTS_UNMARKED;
    else if (wk_file_dir_state(o->node->file_dir).trouble)
        step->problem = WK_JOB_REPORTED_ELSEWHERE;
    return WKIM_EIO;
}

/* ---- beginning and end ----------------------------------------------------------------------- */

static int owner_read_stored(const struct wk_file_owner *o, struct wk_claim_facts *f)
{
    struct wk_buf row = WK_BUF_INIT;
    int rc = im_feed_epoch_get(o->node->store, IM_TENURE_SLOT, &f->epoch);

    f->level = atomic_load(&o->node->level);
    if (rc == WKIM_OK)
        rc = im_tenure_stored(o->node->store, o->place, &row);
    if (rc == WKIM_OK)
        rc = owner_decode(&f->record, wk_buf_slice(&row));
    wk_buf_fini(&row);
    return rc;
}

int wk_file_owner_is_another(wkim_node *n, wkim_error *err)
{
    struct wk_file_owner o = { .node = n, .place = IM_TENURE_OF_FOLDER };
    struct wk_claim_facts f = {};
    struct wk_task task = { .node = n };

    o.store = wk_file_store_open(&task);
    int rc = o.store.calls->read_mark(&o.store, &f, err);

    if (rc != WKIM_OK || !f.has_mark || f.filled)
        return rc;
    rc = owner_read_stored(&o, &f);
    if (rc != WKIM_OK)
        return wk_fail(err, rc, "the owner of files.dir cannot be read from the store");
    owner_find_home(&o);
    f.is_moved = o.is_moved;
    f.is_upgraded = n->first_start_ms != 0;
    return !wk_claim_is_named(&f);
}

/* A node that is alone has the record in its own store, so its first upload need not wait. */
static void owner_decide_alone(struct wk_file_owner *o)
{
    struct wk_claim_facts f = {};

    if (owner_read_stored(o, &f) == WKIM_OK) {
        owner_describe_data(o, &f);
        pthread_mutex_lock(&o->lock);
        o->shown.may_create = wk_claim_may_create(&f);
        pthread_mutex_unlock(&o->lock);
    }
}

int wk_file_owner_new(wkim_node *n, wkim_error *err)
{
    const bool has_bucket = wk_file_store_is_bucket(n);

    if (n->file_owner || (!has_bucket && !n->file_dir))
        return WKIM_OK;
    struct wk_file_owner *o = wk_calloc(1, sizeof(*o));

    if (!o)
        return wk_fail(err, WKIM_ENOMEM, "files: out of memory");
    o->node = n;
    o->place = has_bucket ? IM_TENURE_OF_BUCKET : IM_TENURE_OF_FOLDER;
    o->shown.is_bucket = has_bucket;
    pthread_mutex_init(&o->lock, NULL);
    n->file_owner = o;
    return WKIM_OK;
}

void wk_file_owner_start(wkim_node *n)
{
    static const struct wk_job_calls calls = { .step = owner_look };
    struct wk_file_owner *o = n->file_owner;

    if (o)
        o->started_ms = wk_node_now_ms(n);
    if (o && !n->world)
        owner_find_home(o);
    if (o && !n->links)
        owner_decide_alone(o);
    wk_file_dir_start(n);
    if (!o)
        return;
    wk_job_add(n, WK_JOB_OWNERSHIP, &calls, o);
    wk_job_wake(n, WK_JOB_OWNERSHIP);
}

void wk_file_owner_await(wkim_node *n)
{
    struct wk_file_owner *o = n->file_owner;

    if (!o || !n->file_dir)
        return;
    const uint64_t now_ms = wk_node_now_ms(n);
    uint64_t until_ms = 0;

    if (atomic_compare_exchange_strong(&o->await_until_ms, &until_ms, now_ms + AWAIT_MS))
        until_ms = now_ms + AWAIT_MS;
    if (now_ms < until_ms && !wk_file_ownership(n).state)
        (void)wk_job_await(n, WK_JOB_OWNERSHIP, NULL, until_ms - now_ms);
    o->await_until_ms = 1;
}

void wk_file_owner_free(wkim_node *n)
{
    struct wk_file_owner *o = n->file_owner;

    if (!o)
        return;
    wk_file_store_close(&o->store);
    pthread_mutex_destroy(&o->lock);
    wk_free(o);
    n->file_owner = NULL;
}
