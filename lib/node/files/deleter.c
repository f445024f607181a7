/* Apply may ask neither a clock nor the configuration, and cannot wait for a disk or a bucket.  So
 * a slot's leader asks what is due (IM_FILES_DUE), and puts the answer into the log
 * (IM_FILE_STEPS). One step decides that a file's bytes go.  Only a later answer, which is read
 * from the committed record, makes this job delete them, and a last step then says that they
 * have gone.
 *
 * A deletion stays in its slot's queue until it has succeeded, so the next leader repeats it.  One
 * that has failed waits for the job's backoff, while new ones go on for as long as they succeed. */
#include "node/files/deleter.h"

#include "im/files/file_records.h"
#include "im/report_requests.h"
#include "node/files/dir.h"
#include "node/files/owner.h"
#include "node/files/peers.h"
#include "node/files/store.h"
#include "node/removal/retention.h"

#define RESCAN_MS 60000 /* A restore can replace the queues without a change of their count. */
#define STEP_MS 1000    /* A step reads the mark once, and deletes for so long. */
#define FILES_PER_S 2000
#define FAILURES_MAX 3 /* After so many in a row, the remaining deletions wait for the retry. */

/* What the poll remembers of a slot's queues. */
struct queues {
    uint64_t changes, scanned_ms;
    uint64_t head_ms[IM_FILE_QUEUES];
    bool has_failed;      /* A call to the slot has, so all its work waits for the retry. */
    struct wk_buf resume; /* This is im_files_due.resume, and is empty between steps. */
};

struct wk_file_deleter {
    wkim_node *node;
    uint32_t slots;
    /* These belong to the step, and to the poll while that is idle. */
    enum wk_job_work work[WK_SLOT_COUNT_MAX];
    struct queues *queues;
    uint32_t first_slot;
    bool is_failing; /* A step has failed since the last retry began. */
    bool is_stalled; /* A new deletion has, so the other new ones wait for the retry too. */

    pthread_mutex_t lock; /* It guards the figures. */
    struct wk_file_figures figures;
};

/* One step of the job. */
struct deleting {
    struct wk_file_deleter *deleter;
    struct wk_job_step *step;
    struct wk_file_store store;
    bool is_confirmed; /* The mark has been read, and names this cluster. */
    unsigned failures; /* in a row */
    int code;
};

/* An erasure has always deleted in a folder.  In a bucket, the files of earlier erasures go
 * only when files.deleteAfter applies. */
static struct im_files_due deleter_settings(const wkim_node *n)
{
    struct im_files_due settings = { .after_ms = 0 };

    (void)wk_retention_file_ms(n, &settings.after_ms);
    if (wk_retention_spares_files(n))
        settings.after_ms = 0;
    settings.deletes_erased = n->file_dir || settings.after_ms;
    return settings;
}

/* ---- bytes ----------------------------------------------------------------------------------- */

/* A failure that the verdict has to show replaces one that it need not. */
static void deleter_note_failure(struct deleting *w, int rc, const wkim_error *err, bool is_shown)
{
    if (w->code != WKIM_OK && !is_shown)
        return;
    w->code = rc;
    w->step->failure = *err;
    w->step->problem = is_shown ? WK_PROBLEM_ATTACHMENTS_BACKLOG : WK_JOB_REPORTED_ELSEWHERE;
}

static int deleter_delete(struct deleting *w, wkim_slice id, wkim_error *err)
{
    const int rc = w->is_confirmed ? WKIM_OK : wk_file_owner_confirm(w->step->task, err);

    if (rc != WKIM_OK)
        return rc == WKIM_EDENIED ? WKIM_EAGAIN : rc;
    w->is_confirmed = true;
    w->step->outcome.used++;
    return w->store.calls->delete_file(&w->store, id, err);
}

/* Deletes the bytes that a step calls deleted.  Returns false if the step has to wait. */
static bool deleter_fulfil(struct deleting *w, struct im_file_step *step)
{
    struct im_file_entry entry;
    wkim_error err = { 0 };

    if (step->action != IM_FILE_STEP_DELETED)
        return true;
    if (w->step->task->stop || w->failures >= FAILURES_MAX ||
        im_file_entry_parse(&entry, step->entry) != WKIM_OK)
        return false;
    const bool is_new = !entry.time_ms;

    if (!w->step->turn.retries && (!is_new || w->deleter->is_stalled))
        return false;
    const int rc = deleter_delete(w, entry.id, &err);
    const bool fails_all = rc == WKIM_EAGAIN || !w->is_confirmed;

    if (rc == WKIM_OK) {
        w->failures = 0;
        return true;
    }
    w->failures = fails_all ? FAILURES_MAX : w->failures + 1;
    w->deleter->is_stalled |= is_new || fails_all;
    deleter_note_failure(w, rc, &err, rc != WKIM_EAGAIN);
    step->action = IM_FILE_STEP_FAILED;
    return !fails_all;
}

/* ---- a slot's work --------------------------------------------------------------------------- */

static int deleter_call(struct deleting *w, uint16_t op, uint32_t slot, struct wk_buf *in_take,
                        struct wk_buf *answer)
{
    wk_task_send(w->step->task, op, slot, in_take);
    return wk_task_wait(w->step->task, answer);
}

/* Removed rows slow a scan down until they are compacted.  So the next batch reads only the
 * queues that had work, each from its last row.  The job's next step begins at their heads again.
 */
static void deleter_note_progress(struct wk_buf *resume, const wkim_slice last[IM_FILE_QUEUES])
{
    wk_buf_fini(resume);
    for (enum im_file_queue k = IM_FILE_QUEUE_TIMERS; k < IM_FILE_QUEUES; k++) {
        if (last[k].n)
            wk_buf_str(resume, last[k]);
    }
    if (resume->oom)
        wk_buf_fini(resume);
}

/* Does one batch of a slot's work.  Returns whether that has changed anything for good. */
static bool deleter_serve(struct deleting *w, uint32_t slot)
{
    struct wk_file_deleter *d = w->deleter;
    struct im_files_due settings = deleter_settings(d->node);
    struct wk_buf request = WK_BUF_INIT, answer = WK_BUF_INIT, steps = WK_BUF_INIT;
    wkim_slice last[IM_FILE_QUEUES] = { { .n = 0 } };
    struct im_file_step step;
    bool advances = false;

    settings.resume = wk_buf_slice(&d->queues[slot].resume);
    im_files_due_encode(&request, &settings);
    int rc = deleter_call(w, IM_FILES_DUE, slot, &request, &answer);

    for (struct wk_cursor c = wk_cursor(wk_buf_slice(&answer)); !rc && wk_cursor_left(&c);) {
        rc = im_file_step_decode(&step, wk_cursor_str(&c));
        if (rc != WKIM_OK || !deleter_fulfil(w, &step))
            continue;
        if (step.entry.n && step.entry.p[0] < IM_FILE_QUEUES)
            last[step.entry.p[0]] = step.entry;
        advances |= step.action != IM_FILE_STEP_FAILED;
        wk_buf_clear(&request);
        im_file_step_encode(&request, &step);
        wk_buf_str(&steps, wk_buf_slice(&request));
        steps.oom |= request.oom;
    }
    deleter_note_progress(&d->queues[slot].resume, last);
    if (rc == WKIM_OK && (steps.n || steps.oom))
        rc = deleter_call(w, IM_FILE_STEPS, slot, &steps, NULL);
    if (rc != WKIM_OK) {
        /* A slot without a leader, or one that is closed for a restore, is reported by itself. */
        const bool is_damaged = rc == WKIM_ECORRUPT || rc == WKIM_EIO || rc == WKIM_EPROTO;

        d->queues[slot].has_failed = true;
        deleter_note_failure(w, rc, &(wkim_error){ rc, "the records of files cannot be read" },
                             is_damaged);
    }
    wk_buf_fini(&request);
    wk_buf_fini(&answer);
    wk_buf_fini(&steps);
    return rc == WKIM_OK && advances;
}

/* ---- what is due ----------------------------------------------------------------------------- */

/* After a failed read the slot has work, so that the step reports the cause. */
static enum wk_job_work deleter_find_work(struct wk_file_deleter *d, uint32_t slot,
                                          uint64_t changes, const struct im_files_due *settings)
{
    const wkim_node *n = d->node;
    struct queues *q = &d->queues[slot];
    const enum wk_job_work unless_failed = q->has_failed ? WK_JOB_HAS_OLD : WK_JOB_HAS_NEW;

    if (q->changes != changes || wk_node_now_ms(n) > q->scanned_ms + RESCAN_MS) {
        q->changes = 0;
        for (enum im_file_queue k = IM_FILE_QUEUE_TIMERS; k < IM_FILE_QUEUES; k++) {
            if (im_file_queue_head(n->store, slot, k, &q->head_ms[k]) != WKIM_OK)
                return unless_failed;
        }
        q->changes = changes;
        q->scanned_ms = wk_node_now_ms(n);
    }
    const uint64_t age_ms = wk_clock_age_ms(n->clock), ended_ms = q->head_ms[IM_FILE_QUEUE_ENDED];
    const uint64_t deletion_ms = q->head_ms[IM_FILE_QUEUE_DELETIONS];
    const bool decides =
        q->head_ms[IM_FILE_QUEUE_TIMERS] <= age_ms ||
        (settings->after_ms && ended_ms <= age_ms && age_ms - ended_ms >= settings->after_ms) ||
        (settings->deletes_erased && q->head_ms[IM_FILE_QUEUE_ERASED] != UINT64_MAX);
    const bool deletes = deletion_ms <= age_ms && !wk_file_owner_holds_back(n);

    if (!decides && !deletes)
        return WK_JOB_HAS_NONE;
    q->changes = 0; /* A step may remove a queue row and leave all records as they are. */
    const bool is_held_up = d->is_failing && (deletion_ms || d->is_stalled);

    return !decides && is_held_up ? WK_JOB_HAS_OLD : unless_failed;
}

/* Adds up the slots that this node leads.  With `plans`, it also sets d->work, and returns the most
 * urgent of those. */
static enum wk_job_work deleter_survey(void *deleter, bool plans)
{
    struct wk_file_deleter *d = deleter;
    const wkim_node *n = d->node;
    const struct im_files_due settings = deleter_settings(n);
    struct wk_file_figures sum = { 0 };
    enum wk_job_work most = WK_JOB_HAS_NONE;

    for (uint32_t slot = 0; slot < d->slots; slot++) {
        struct im_file_totals t = { .changes = 0 };
        const bool leads = wk_cluster_leader(n->cluster, slot) == n->set.node_id;
        const int rc = leads ? im_file_totals_stored(n->store, slot, &t) : WKIM_OK;

        if (rc != WKIM_OK)
            t = (struct im_file_totals){ .changes = 0 };
        sum.files += t.files;
        sum.bytes += t.bytes;
        sum.deleting += t.deleting;
        if (!plans)
            continue;
        d->work[slot] =
            t.changes ? deleter_find_work(d, slot, t.changes, &settings) : WK_JOB_HAS_NONE;
        d->queues[slot].has_failed &= d->work[slot] != WK_JOB_HAS_NONE;
        if (d->work[slot] > most)
            most = d->work[slot];
    }
    if (plans && most == WK_JOB_HAS_NONE)
        d->is_failing = d->is_stalled = false;
    pthread_mutex_lock(&d->lock);
    d->figures = sum;
    pthread_mutex_unlock(&d->lock);
    return most;
}

struct wk_file_figures wk_file_deleter_figures(const wkim_node *n)
{
    struct wk_file_deleter *d = n->file_deleter;

    if (!d)
        return (struct wk_file_figures){ 0 };
    pthread_mutex_lock(&d->lock);
    const struct wk_file_figures figures = d->figures;

    pthread_mutex_unlock(&d->lock);
    return figures;
}

/* ---- the job --------------------------------------------------------------------------------- */

/* The slots get a batch each, again and again.  The next step finds those that have become due
 * meanwhile. */
static int deleter_step(void *deleter, struct wk_job_step *step)
{
    struct wk_file_deleter *d = deleter;
    struct deleting w = { .deleter = d, .step = step, .store = wk_file_store_open(step->task) };
    const uint64_t until_ms = wk_node_now_ms(d->node) + STEP_MS;
    bool goes_on = true;

    if (step->turn.retries && step->turn.is_rested) {
        d->is_failing = d->is_stalled = false;
        for (uint32_t slot = 0; slot < d->slots; slot++)
            d->queues[slot].has_failed = false;
    }
    (void)deleter_survey(d, true);
    d->first_slot++;
    while (goes_on && step->turn.is_rested && step->outcome.used < FILES_PER_S &&
           wk_node_now_ms(d->node) < until_ms) {
        goes_on = false;
        for (uint32_t i = 0; i < d->slots && !step->task->stop; i++) {
            const uint32_t slot = (d->first_slot + i) % d->slots;

            if (d->work[slot] == WK_JOB_HAS_NEW && deleter_serve(&w, slot))
                goes_on = true;
            else
                d->work[slot] = WK_JOB_HAS_NONE;
        }
    }
    for (uint32_t slot = 0; slot < d->slots; slot++)
        wk_buf_fini(&d->queues[slot].resume);
    wk_file_store_close(&w.store);
    d->is_failing |= w.code != WKIM_OK;
    step->outcome.has_more = goes_on;
    step->outcome.rate = FILES_PER_S;
    return w.code;
}

static void deleter_free(void *deleter)
{
    struct wk_file_deleter *d = deleter;

    pthread_mutex_destroy(&d->lock);
    wk_free(d->queues);
    wk_free(d);
}

int wk_file_deleter_add(wkim_node *n)
{
    static const struct wk_job_calls calls = { deleter_step, deleter_survey, deleter_free };
    const uint32_t slots = wk_cluster_slot_count(n->cluster);
    struct wk_file_deleter *d = wk_calloc(1, sizeof(*d));
    struct queues *queues = d ? wk_calloc(slots, sizeof(*queues)) : NULL;

    if (!queues) {
        wk_free(d);
        return WKIM_ENOMEM;
    }
    d->node = n;
    d->slots = slots;
    d->queues = queues;
    pthread_mutex_init(&d->lock, NULL);
    n->file_deleter = d;
    wk_job_add(n, WK_JOB_DELETION, &calls, d);
    return WKIM_OK;
}

/* ---- erasure --------------------------------------------------------------------------------- */

/* These are the files of one user that reports hold. */
struct evidence {
    const char *prefix;
    struct wk_buf ids;
};

/* The erasures and the reports share a slot, so this node has every report that came before. */
static int deleter_note_evidence(void *evidence, wkim_slice key, wkim_slice row)
{
    struct evidence *e = evidence;
    struct im_reported r;
    (void)key;

    if (im_reported_decode(&r, row) != WKIM_OK)
        return WKIM_ECORRUPT;
    for (size_t at = 0; at + IM_FILE_ID_BYTES <= r.files.n; at += IM_FILE_ID_BYTES) {
        const wkim_slice id = wk_slice(r.files.p + at, IM_FILE_ID_BYTES);

        if (!memcmp(id.p, e->prefix, IM_FILE_PART) && !im_file_is_among(id, wk_buf_slice(&e->ids)))
            wk_buf_bytes(&e->ids, id.p, id.n);
    }
    return e->ids.oom ? WKIM_ENOMEM : 0;
}

/* A folder in trouble and a cluster that may not delete yet are in the verdict already. */
int wk_file_deleter_erase(struct wk_job_step *step, const char *prefix, bool *stops_all)
{
    struct wk_task *t = step->task;
    wkim_node *n = t->node;
    wkim_error err = { 0 };
    struct evidence e = { .prefix = prefix, .ids = WK_BUF_INIT };
    uint64_t after_ms = 0;
    int rc = wk_file_store_is_bucket(n) ? wk_retention_file_ms(n, &after_ms) : WKIM_OK;
    const bool deletes = after_ms || n->file_dir;

    if (rc == WKIM_OK && deletes)
        rc = wk_file_owner_confirm(t, &err);
    if (rc == WKIM_EDENIED)
        return WKIM_OK;
    if (rc == WKIM_OK)
        rc = wk_row_scan(n->store, IM_REPORT_SLOT, IM_TABLE_REPORT, WK_LIT(""), WK_LIT(""),
                         deleter_note_evidence, &e);
    if (rc == WKIM_OK && !n->file_dir) /* Other nodes may have a folder. */
        rc = wk_file_peers_erase(t, prefix, wk_buf_slice(&e.ids));
    *stops_all = rc != WKIM_OK;
    if (rc == WKIM_OK && deletes) {
        struct wk_file_store store = wk_file_store_open(t);

        rc = store.calls->erase(&store, prefix, wk_buf_slice(&e.ids), &err);
        wk_file_store_close(&store);
    }
    wk_buf_fini(&e.ids);
    if (rc == WKIM_OK)
        return t->stop ? WKIM_ESTOPPED : rc;
    step->failure = err;
    if (rc == WKIM_EAGAIN || (n->file_dir && wk_file_dir_state(n->file_dir).trouble))
        step->problem = WK_JOB_REPORTED_ELSEWHERE;
    else
        step->problem = after_ms ? WK_PROBLEM_ATTACHMENTS_BACKLOG : WK_PROBLEM_JOB_DELAYED;
    return rc;
}
