/* Apply may ask neither a clock nor the configuration, and cannot wait for a disk or a bucket.  So
 * a slot's leader asks what is due (IM_FILES_DUE), and puts the answer into the log
 * (IM_FILE_STEPS). One step decides that a file's bytes go.  Only a later answer, which is read
 * from the committed record, makes this worker delete them, and a last step then says that they
 * have gone.
 *
 * The worker keeps nothing that matters.  A deletion stays in its slot's queue until it has
 * succeeded, so the next leader repeats it.  The thread exists only while something is due. */
#include "node/files/deleter.h"

#include <errno.h>
#include <stdio.h>

#include "base/hold.h"
#include "im/files/file_records.h"
#include "node/files/dir.h"
#include "node/files/objects.h"
#include "node/files/owner.h"
#include "node/files/peers.h"
#include "node/removal/retention.h"

#define RETRY_MS 3000
#define RESCAN_MS 60000 /* A restore can replace the queues without a change of their count. */
#define SLOW_MS 600000  /* Deletions that succeed are a backlog when they go on for so long. */
#define ERASURE_SHOWN_MS 180000 /* An erasure that fails tries again within this time. */
#define WARN_MS 60000
#define FAILURES_MAX 3 /* After so many in a row, the remaining deletions wait for the retry. */

/* What the poll remembers of a slot's queues. */
struct queues {
    uint64_t changes, scanned_ms;
    uint64_t head_ms[IM_FILE_QUEUES];
    struct wk_buf resume; /* The thread's im_files_due.resume.  It is empty between runs. */
};

struct wk_file_deleter {
    wkim_node *node;
    _Atomic bool working;
    pthread_mutex_t asking; /* The thread holds it while it calls the node. */
    struct wk_task task;
    /* The poll writes these while there is no thread, and the thread reads them. */
    uint32_t slots;
    bool due[WK_SLOT_COUNT_MAX];
    struct queues *queues;
    /* These belong to the thread. */
    struct wk_file_objects bucket;
    bool is_confirmed; /* The mark has been read in this run, and names this cluster. */
    uint32_t first_slot;
    unsigned failures; /* in a row */
    bool has_failed;   /* in this run */
    uint64_t warn_at_ms;

    pthread_mutex_t lock; /* It guards what follows, and the start of the thread. */
    bool stopped;
    struct wk_file_figures figures;
    uint64_t retry_at_ms, deleting_since_ms, erasure_failed_ms;
    char failure[160], erasure_failure[160];
};

static bool deleter_has_bucket(const wkim_node *n)
{
    return *wkim_config_get(n->cfg, "files.s3.publicUrl");
}

/* An erasure has always deleted in a folder.  In a bucket it does so only with the key. */
static struct im_files_due deleter_settings(const wkim_node *n)
{
    struct im_files_due settings = { .after_ms = 0 };

    (void)wk_retention_file_ms(n, &settings.after_ms);
    settings.deletes_erased = n->file_dir || settings.after_ms;
    return settings;
}

/* ---- bytes ----------------------------------------------------------------------------------- */

/* In a folder that is not the cluster's, a missing file would look like a deleted one.
 * WKIM_EAGAIN: the node has just started, and does not know that yet. */
static int deleter_delete_in_folder(wkim_node *n, wkim_slice id, wkim_error *err)
{
    const struct wk_file_state state = wk_file_dir_state(n->file_dir);
    char name[IM_FILE_ID_BYTES + 1] = "";

    if (state.trouble == WK_FILES_HUNG || state.trouble == WK_FILES_MISSING ||
        state.trouble == WK_FILES_DIFFER)
        return wk_fail(err, WKIM_EIO, "%s", state.cause);
    if (!wk_file_dir_is_compared(n->file_dir))
        return WKIM_EAGAIN;
    memcpy(name, id.p, IM_FILE_ID_BYTES);
    const int error = wk_layout_delete(wk_file_dir_path(n), name);

    return error ? wk_fail(err, WKIM_EIO, "files.dir: %s", strerror(error)) : WKIM_OK;
}

static int deleter_delete(struct wk_file_deleter *d, wkim_slice id, wkim_error *err)
{
    const int rc = d->is_confirmed ? WKIM_OK : wk_file_owner_confirm(&d->task, err);

    if (rc != WKIM_OK)
        return rc == WKIM_EDENIED ? WKIM_EAGAIN : rc;
    d->is_confirmed = true;
    if (d->node->file_dir)
        return deleter_delete_in_folder(d->node, id, err);
    if (!deleter_has_bucket(d->node))
        return wk_fail(err, WKIM_ECONFIG, "this node has neither files.dir nor a bucket");
    return wk_objects_delete(&d->bucket, id, err);
}

static void deleter_note_failure(struct wk_file_deleter *d, const char *cause)
{
    d->has_failed = true;
    if (d->task.stop)
        return;
    pthread_mutex_lock(&d->lock);
    (void)snprintf(d->failure, sizeof(d->failure), "%.150s", cause);
    pthread_mutex_unlock(&d->lock);
    if (wk_now_ms() < d->warn_at_ms)
        return;
    char quoted[400];

    d->warn_at_ms = wk_now_ms() + WARN_MS;
    (void)wk_log_quote(quoted, sizeof(quoted), cause, strlen(cause));
    wk_log(&d->node->log, WK_LOG_WARN, "node", "file_deletion_delayed", "cause=%s", quoted);
}

/* ---- the thread ------------------------------------------------------------------------------ */

/* Deletes the bytes that a step calls deleted.  Returns false if the step has to wait. */
static bool deleter_fulfil(struct wk_file_deleter *d, struct im_file_step *step)
{
    struct im_file_entry entry;
    wkim_error err = { 0 };

    if (step->action != IM_FILE_STEP_DELETED)
        return true;
    if (d->task.stop || d->failures >= FAILURES_MAX ||
        im_file_entry_parse(&entry, step->entry) != WKIM_OK)
        return false;
    const int rc = deleter_delete(d, entry.id, &err);

    if (rc == WKIM_EAGAIN) {
        d->failures = FAILURES_MAX; /* The other deletions of this run would only ask again. */
        return false;
    }
    d->failures = rc == WKIM_OK ? 0 : d->failures + 1;
    if (rc != WKIM_OK) {
        step->action = IM_FILE_STEP_FAILED;
        deleter_note_failure(d, *err.text ? err.text : wkim_strerror(rc));
    }
    return true;
}

static int deleter_call(struct wk_file_deleter *d, uint16_t op, uint32_t slot,
                        struct wk_buf *in_take, struct wk_buf *answer)
{
    pthread_mutex_lock(&d->asking);
    if (!d->task.stop)
        wk_task_send(&d->task, op, slot, in_take);
    pthread_mutex_unlock(&d->asking);
    wk_buf_fini(in_take);
    return wk_task_wait(&d->task, answer);
}

/* Removed rows slow a scan down until they are compacted.  So the next batch of a run reads only
 * the queues that had work, each from its last step.  The next run begins at their heads again. */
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
static bool deleter_serve(struct wk_file_deleter *d, uint32_t slot)
{
    struct im_files_due settings = deleter_settings(d->node);
    struct wk_buf request = WK_BUF_INIT, answer = WK_BUF_INIT, steps = WK_BUF_INIT;
    wkim_slice last[IM_FILE_QUEUES] = { { .n = 0 } };
    struct im_file_step step;
    bool advances = false;

    settings.resume = wk_buf_slice(&d->queues[slot].resume);
    im_files_due_encode(&request, &settings);
    int rc = deleter_call(d, IM_FILES_DUE, slot, &request, &answer);

    for (struct wk_cursor c = wk_cursor(wk_buf_slice(&answer)); !rc && wk_cursor_left(&c);) {
        rc = im_file_step_decode(&step, wk_cursor_str(&c));
        if (rc != WKIM_OK || !deleter_fulfil(d, &step))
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
        rc = deleter_call(d, IM_FILE_STEPS, slot, &steps, NULL);
    /* A slot without a leader, or one that is closed for a restore, is reported by itself. */
    if (rc == WKIM_ECORRUPT || rc == WKIM_EIO || rc == WKIM_EPROTO)
        deleter_note_failure(d, "the records of files cannot be read");
    wk_buf_fini(&request);
    wk_buf_fini(&answer);
    wk_buf_fini(&steps);
    return rc == WKIM_OK && advances;
}

/* The slots get a batch each, again and again, for a second.  The next poll then finds those that
 * have become due meanwhile. */
static void *deleter_run(void *arg)
{
    struct wk_file_deleter *d = arg;
    const uint64_t until_ms = wk_now_ms() + 1000;
    bool goes_on = true;

    (void)pthread_setname_np(pthread_self(), "wk-delete");
    d->failures = d->has_failed = d->is_confirmed = 0;
    d->bucket.task = &d->task;
    d->first_slot++;
    while (goes_on && wk_now_ms() < until_ms) {
        goes_on = false;
        for (uint32_t i = 0; i < d->slots && !d->task.stop; i++) {
            const uint32_t slot = (d->first_slot + i) % d->slots;

            d->due[slot] = d->due[slot] && deleter_serve(d, slot);
            goes_on |= d->due[slot];
        }
    }
    for (uint32_t slot = 0; slot < d->slots; slot++)
        wk_buf_fini(&d->queues[slot].resume);
    wk_objects_close(&d->bucket);
    pthread_mutex_lock(&d->lock);
    d->retry_at_ms = d->has_failed ? wk_now_ms() + RETRY_MS : 0;
    if (!d->has_failed)
        d->failure[0] = '\0';
    pthread_mutex_unlock(&d->lock);
    d->working = false;
    return NULL;
}

/* ---- the poll -------------------------------------------------------------------------------- */

/* Whether the slot has work.  After a failed read it has, so that the thread reports the cause. */
static bool deleter_is_due(struct wk_file_deleter *d, uint32_t slot, uint64_t changes,
                           const struct im_files_due *settings)
{
    const wkim_node *n = d->node;
    struct queues *q = &d->queues[slot];

    if (q->changes != changes || wk_now_ms() > q->scanned_ms + RESCAN_MS) {
        q->changes = 0;
        for (enum im_file_queue k = IM_FILE_QUEUE_TIMERS; k < IM_FILE_QUEUES; k++) {
            if (im_file_queue_head(n->store, slot, k, &q->head_ms[k]) != WKIM_OK)
                return true;
        }
        q->changes = changes;
        q->scanned_ms = wk_now_ms();
    }
    const uint64_t age_ms = wk_clock_age_ms(n->clock), ended_ms = q->head_ms[IM_FILE_QUEUE_ENDED];
    const bool is_due =
        q->head_ms[IM_FILE_QUEUE_TIMERS] <= age_ms ||
        (settings->after_ms && ended_ms <= age_ms && age_ms - ended_ms >= settings->after_ms) ||
        (settings->deletes_erased && q->head_ms[IM_FILE_QUEUE_ERASED] != UINT64_MAX) ||
        (q->head_ms[IM_FILE_QUEUE_DELETIONS] <= age_ms && !wk_file_owner_holds_back(n));

    if (is_due) /* A step may remove a queue row and leave all records as they are. */
        q->changes = 0;
    return is_due;
}

/* Adds up the slots that this node leads.  With `plans`, it also sets d->due, and returns whether
 * any slot has work. */
static bool deleter_survey(struct wk_file_deleter *d, bool plans, struct wk_file_figures *out)
{
    const wkim_node *n = d->node;
    const struct im_files_due settings = deleter_settings(n);
    bool any = false;

    for (uint32_t slot = 0; slot < d->slots; slot++) {
        struct im_file_totals t = { .changes = 0 };
        const bool leads = wk_cluster_leader(n->cluster, slot) == n->set.node_id;
        const int rc = leads ? im_file_totals_stored(n->store, slot, &t) : WKIM_OK;

        if (rc != WKIM_OK)
            t = (struct im_file_totals){ .changes = 0 };
        out->files += t.files;
        out->bytes += t.bytes;
        out->deleting += t.deleting;
        if (!plans)
            continue;
        d->due[slot] = t.changes && deleter_is_due(d, slot, t.changes, &settings);
        any |= d->due[slot];
    }
    return any;
}

void wk_file_deleter_poll(struct wk_file_deleter *d)
{
    struct wk_file_figures figures = { 0 };

    if (!d->node->started)
        return;
    if (!d->queues) {
        d->slots = wk_cluster_slot_count(d->node->cluster);
        d->queues = wk_calloc(d->slots, sizeof(*d->queues));
    }
    if (!d->queues)
        return;
    const bool is_idle = !d->working && !wk_is_held("deletion");
    const bool has_work = deleter_survey(d, is_idle, &figures);

    pthread_mutex_lock(&d->lock);
    d->figures = figures;
    if (is_idle && !has_work) {
        d->failure[0] = '\0';
        d->deleting_since_ms = 0;
    } else if (!d->deleting_since_ms || !figures.deleting) {
        d->deleting_since_ms = figures.deleting ? wk_now_ms() : 0;
    }
    if (has_work && !d->stopped && wk_now_ms() >= d->retry_at_ms) {
        wk_task_stop(&d->task);
        d->working = true;
        if (wk_task_start(&d->task, d->node, deleter_run, d) != WKIM_OK)
            d->working = false; /* The next poll tries again. */
    }
    pthread_mutex_unlock(&d->lock);
}

struct wk_file_figures wk_file_deleter_figures(const wkim_node *n)
{
    struct wk_file_deleter *d = n->file_deleter;
    struct wk_file_figures f = { 0 };

    if (!d)
        return f;
    pthread_mutex_lock(&d->lock);
    f = d->figures;
    if (*d->failure)
        (void)snprintf(f.backlog, sizeof(f.backlog), "%s", d->failure);
    else if (*d->erasure_failure && wk_now_ms() < d->erasure_failed_ms + ERASURE_SHOWN_MS)
        (void)snprintf(f.backlog, sizeof(f.backlog), "an erasure waits: %s", d->erasure_failure);
    else if (d->deleting_since_ms && wk_now_ms() > d->deleting_since_ms + SLOW_MS)
        (void)snprintf(f.backlog, sizeof(f.backlog), "deleting has not caught up for 10 minutes");
    pthread_mutex_unlock(&d->lock);
    return f;
}

/* ---- erasure --------------------------------------------------------------------------------- */

static int deleter_erase_in_bucket(struct wk_task *t, const char *prefix, wkim_error *err)
{
    struct wk_file_objects bucket = { .task = t };
    const int rc = wk_objects_erase(&bucket, wk_str(prefix), err);

    wk_objects_close(&bucket);
    return rc;
}

int wk_file_deleter_erase(struct wk_task *t, const char *prefix)
{
    struct wk_file_deleter *d = t->node->file_deleter;
    wkim_error err = { 0 };
    uint64_t after_ms = 0;
    int rc = deleter_has_bucket(t->node) ? wk_retention_file_ms(t->node, &after_ms) : WKIM_OK;

    if (rc == WKIM_OK && (after_ms || t->node->file_dir))
        rc = wk_file_owner_confirm(t, &err);
    if (rc == WKIM_EDENIED)
        return WKIM_OK;
    if (rc == WKIM_OK)
        rc = wk_file_peers_erase(t, prefix);
    if (!after_ms || rc == WKIM_EAGAIN)
        return rc;
    if (rc == WKIM_OK)
        rc = deleter_erase_in_bucket(t, prefix, &err);
    pthread_mutex_lock(&d->lock);
    d->erasure_failed_ms = wk_now_ms();
    d->erasure_failure[0] = '\0';
    if (rc != WKIM_OK)
        (void)snprintf(d->erasure_failure, sizeof(d->erasure_failure), "%.150s",
                       *err.text ? err.text : wkim_strerror(rc));
    pthread_mutex_unlock(&d->lock);
    return t->stop ? WKIM_ESTOPPED : rc;
}

/* ---- beginning and end ----------------------------------------------------------------------- */

struct wk_file_deleter *wk_file_deleter_new(wkim_node *n)
{
    struct wk_file_deleter *d = wk_calloc(1, sizeof(*d));

    if (d) {
        d->node = n;
        pthread_mutex_init(&d->asking, NULL);
        pthread_mutex_init(&d->lock, NULL);
    }
    return d;
}

void wk_file_deleter_stop(struct wk_file_deleter *d)
{
    if (!d)
        return;
    pthread_mutex_lock(&d->lock);
    d->stopped = true;
    if (d->task.queue) {
        d->task.stop = true;
        wkim_queue_wake(d->task.queue);
    }
    pthread_mutex_unlock(&d->lock);
    pthread_mutex_lock(&d->asking);
    pthread_mutex_unlock(&d->asking);
}

void wk_file_deleter_free(struct wk_file_deleter *d)
{
    if (!d)
        return;
    wk_file_deleter_stop(d);
    wk_task_stop(&d->task);
    pthread_mutex_destroy(&d->asking);
    pthread_mutex_destroy(&d->lock);
    wk_free(d->queues);
    wk_free(d);
}
