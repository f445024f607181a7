/* A lifecycle rule or a person can remove an object, and the node never sees a download fail.  So
 * each verification asks the bucket for every file that is needed (im_file_is_needed), according to
 * the records of the node's replicas.  The bucket checks its own bytes, so none are read.
 *
 * A node with neither folder nor bucket has lost all of them.  It looks at each start, backup and
 * restore, so that nobody takes its backups for complete.
 *
 * The node does not see uploads either, so a file whose upload has never finished looks lost too.
 * What always holds:
 *
 *   - Only the bucket's answer that it has no such object makes a loss.  Any other failure is the
 *     job's, and the pass goes on from the same file.
 *   - A loss ends only when the object is there again, or its record no longer wants it.
 *   - Losses are kept in memory.  A mark in the data directory stays while there are any, or a pass
 *     is unfinished, and makes the next start look again. */
#include "node/files/bucket_check.h"

#include "cluster/verify.h"
#include "im/files/file_records.h"
#include "im/restored.h"
#include "node/backup/restore.h"
#include "node/data.h"
#include "node/files/owner.h"
#include "node/files/store.h"
#include "node/jobs/runner.h"

#define MARK "BUCKET_CHECK"
#define BATCH 256       /* A step reads so many records. */
#define LOSSES_MAX 1000 /* When all of these have ended, another pass finds the rest. */
#define FILES_PER_S 500
#define IDLE_MS 1000
#define RECHECK_MS 60000   /* The bucket is asked for the lost files so often. */
#define SAME_PASS_MS 60000 /* A verification that begins so soon after a request is that one. */

struct file {
    uint32_t slot;
    char id[IM_FILE_ID_BYTES + 1];
};

struct wk_bucket_check {
    wkim_node *node;
    /* These belong to the job. */
    struct file at; /* The pass has dealt with the records up to this one. */
    struct file lost[LOSSES_MAX];
    size_t n_lost;
    bool has_more_losses, is_marked;
    uint64_t recheck_at_ms, epoch;

    pthread_mutex_t lock; /* It guards what follows.  Only the job changes is_running. */
    bool is_wanted, is_running;
    uint64_t verified_ms; /* A pass was last asked for at this time. */
    struct wk_file_losses losses;
};

/* A record that cannot be read may still want its file. */
static bool bucket_wants(const struct wk_bucket_check *c, const struct file *f)
{
    struct wk_buf row = WK_BUF_INIT;
    struct im_file record;
    const int rc = im_file_stored(c->node->store, f->slot, wk_str(f->id), &row, &record);
    const bool wants =
        rc == WKIM_OK ? im_file_is_needed(wk_str(f->id), &record) : rc != WKIM_ENOTFOUND;

    wk_buf_fini(&row);
    return wants;
}

/* Returns 1, 0 or an error. */
static int bucket_has(struct wk_file_objects *bucket, const struct file *f, wkim_error *err)
{
    if (wk_file_store_is_missing(bucket->task->node))
        return 0;
    return wk_objects_has(bucket, wk_str(f->id), err);
}

static void bucket_note_loss(struct wk_bucket_check *c, const struct file *f)
{
    for (size_t i = 0; i < c->n_lost; i++) {
        if (strcmp(c->lost[i].id, f->id) == 0)
            return;
    }
    wk_log(&c->node->log, WK_LOG_ERROR, "node", "attachment_lost", "file_id=%s", f->id);
    if (c->n_lost < LOSSES_MAX)
        c->lost[c->n_lost++] = *f;
    else
        c->has_more_losses = true;
}

/* After the bucket has failed once, the other losses wait for the next time. */
static void bucket_review(struct wk_bucket_check *c, struct wk_file_objects *bucket)
{
    bool asks = wk_node_now_ms(c->node) >= c->recheck_at_ms;

    if (asks)
        c->recheck_at_ms = wk_node_now_ms(c->node) + RECHECK_MS;
    for (size_t i = c->n_lost; i-- > 0;) {
        const int has = asks ? bucket_has(bucket, &c->lost[i], &(wkim_error){}) : 0;

        asks = asks && has >= 0;
        if (has > 0 || !bucket_wants(c, &c->lost[i]))
            c->lost[i] = c->lost[--c->n_lost];
    }
}

/* ---- a pass ---------------------------------------------------------------------------------- */

struct batch {
    struct file files[BATCH];
    bool is_needed[BATCH];
    size_t n;
};

static int bucket_take_record(void *user, wkim_slice id, wkim_slice row)
{
    struct batch *b = user;
    struct im_file record;

    if (!im_is_file_id(id))
        return 0;
    memcpy(b->files[b->n].id, id.p, id.n);
    b->is_needed[b->n] = im_file_parse(&record, row) == WKIM_OK && im_file_is_needed(id, &record);
    return ++b->n == BATCH;
}

/* Moves c->at on.  Damage in the store is for its own verification to report. */
static int bucket_check_batch(struct wk_bucket_check *c, struct wk_file_objects *bucket,
                              struct wk_job_step *step)
{
    struct batch *b = wk_calloc(1, sizeof(*b));
    int rc = b ? WKIM_OK : WKIM_ENOMEM;

    if (!b)
        return rc;
    (void)wk_row_scan(c->node->store, c->at.slot, IM_TABLE_FILE, WK_LIT(""),
                      wk_slice(c->at.id, *c->at.id ? sizeof(c->at.id) : 0), bucket_take_record, b);
    for (size_t i = 0; rc >= 0 && i < b->n; i++) {
        struct file *f = &b->files[i];

        f->slot = c->at.slot;
        step->outcome.used += b->is_needed[i];
        rc = b->is_needed[i] ? bucket_has(bucket, f, &step->failure) : 1;
        if (rc == 0 && bucket_wants(c, f)) /* It may have been deleted since the scan. */
            bucket_note_loss(c, f);
        if (rc >= 0)
            c->at = *f;
    }
    if (rc >= 0 && b->n < BATCH)
        c->at = (struct file){ .slot = c->at.slot + 1 };
    wk_free(b);
    return rc < 0 ? rc : WKIM_OK;
}

static bool bucket_missed_a_restore(const struct wk_bucket_check *c)
{
    return wk_file_store_is_missing(c->node) && c->epoch != im_restored_epoch(c->node->im);
}

static void bucket_begin_if_wanted(struct wk_bucket_check *c)
{
    const uint64_t verifies_ms = wk_verify_status(c->node->cluster).started_ms;
    const uint64_t epoch = im_restored_epoch(c->node->im);
    const bool is_restored = bucket_missed_a_restore(c);

    c->epoch = epoch;
    pthread_mutex_lock(&c->lock);
    c->is_wanted |= is_restored;
    if (verifies_ms > c->verified_ms + SAME_PASS_MS) {
        c->verified_ms = verifies_ms;
        c->is_wanted = true;
    }
    if (!c->is_running && (c->is_wanted || (c->has_more_losses && !c->n_lost))) {
        c->is_running = true;
        c->is_wanted = c->has_more_losses = false;
        c->at = (struct file){ .slot = 0 };
        c->recheck_at_ms = 0;
    }
    pthread_mutex_unlock(&c->lock);
}

static void bucket_publish(struct wk_bucket_check *c, bool is_running)
{
    const bool needs_mark = is_running || c->n_lost || c->has_more_losses;

    if (needs_mark != c->is_marked &&
        wk_mark_write(c->node->data_dir, MARK, needs_mark ? &(uint64_t){ 1 } : NULL,
                      &(wkim_error){}) == WKIM_OK)
        c->is_marked = needs_mark;
    pthread_mutex_lock(&c->lock);
    c->is_running = is_running;
    c->losses = (struct wk_file_losses){ .files = c->n_lost };
    memcpy(c->losses.example, c->lost[0].id, sizeof(c->losses.example));
    pthread_mutex_unlock(&c->lock);
}

/* The original may have deleted what a copy still wants. */
static bool bucket_is_of_another(const wkim_node *n)
{
    const enum wk_claim_state state = wk_file_ownership(n).state;

    return state == WK_CLAIM_COPY || state == WK_CLAIM_REHEARSAL;
}

static int bucket_step(void *check, struct wk_job_step *step)
{
    struct wk_bucket_check *c = check;
    struct wk_file_objects bucket = { .task = step->task };
    const uint32_t slots = wk_cluster_slot_count(c->node->cluster);
    const bool has_none = wk_file_store_is_missing(c->node);
    int rc = WKIM_OK;

    step->outcome.again_ms = IDLE_MS;
    step->outcome.rate = FILES_PER_S;
    if (!wkim_node_ready(c->node) || wk_node_is_restoring(c->node))
        return WKIM_OK;
    bucket_begin_if_wanted(c);
    bucket_review(c, &bucket);
    if (bucket_is_of_another(c->node) || (has_none && c->has_more_losses))
        c->at.slot = slots;
    const bool may_ask = step->turn.is_rested && step->turn.retries;

    while (c->is_running && may_ask && rc == WKIM_OK && c->at.slot < slots &&
           step->outcome.used < BATCH && !step->task->stop)
        rc = bucket_check_batch(c, &bucket, step);
    wk_objects_close(&bucket);
    bucket_publish(c, c->is_running && c->at.slot < slots);
    step->outcome.has_more = rc == WKIM_OK && c->is_running && step->turn.retries;
    if (has_none && !c->is_marked && !c->is_running && !c->n_lost)
        step->outcome.again_ms = WK_JOB_NEVER;
    return rc;
}

static enum wk_job_work bucket_poll(void *check, bool is_idle)
{
    return is_idle && bucket_missed_a_restore(check) ? WK_JOB_HAS_NEW : WK_JOB_HAS_OLD;
}

/* ---- other threads --------------------------------------------------------------------------- */

void wk_bucket_check_ask(struct wk_bucket_check *c)
{
    pthread_mutex_lock(&c->lock);
    c->is_wanted = true;
    c->verified_ms = wk_clock_wall_ms(c->node->clock);
    pthread_mutex_unlock(&c->lock);
    wk_job_wake(c->node, WK_JOB_BUCKET_CHECK);
}

struct wk_file_losses wk_bucket_check_losses(struct wk_bucket_check *c)
{
    /* A pass that cannot go on is in the verdict, and `verify` does not wait for it. */
    const bool is_failing =
        wk_job_status(c->node, WK_JOB_BUCKET_CHECK).problem != WK_JOB_REPORTED_ELSEWHERE;

    pthread_mutex_lock(&c->lock);
    struct wk_file_losses losses = c->losses;

    losses.is_verifying = (c->is_wanted || c->is_running) && !is_failing;
    pthread_mutex_unlock(&c->lock);
    return losses;
}

static void bucket_free(void *check)
{
    struct wk_bucket_check *c = check;

    c->node->bucket_check = NULL;
    pthread_mutex_destroy(&c->lock);
    wk_free(c);
}

int wk_bucket_check_add(wkim_node *n, wkim_error *err)
{
    static const struct wk_job_calls calls = { bucket_step, bucket_poll, bucket_free };
    const bool has_none = wk_file_store_is_missing(n);

    if (n->bucket_check || n->world || (!has_none && !wk_objects_are_reachable()))
        return WKIM_OK;
    struct wk_bucket_check *c = wk_calloc(1, sizeof(*c));

    if (!c)
        return wk_fail(err, WKIM_ENOMEM, "files.s3: out of memory");
    const struct wk_verify_status last = wk_verify_status(n->cluster);

    c->node = n;
    c->verified_ms = last.finished_ms ? last.started_ms : 0;
    c->is_marked = wk_mark_read(n->data_dir, MARK, &(uint64_t){ 0 }, NULL) != 0;
    c->is_wanted = c->is_marked || has_none;
    pthread_mutex_init(&c->lock, NULL);
    n->bucket_check = c;
    wk_job_add(n, WK_JOB_BUCKET_CHECK, &calls, c);
    wk_job_wake(n, WK_JOB_BUCKET_CHECK);
    return WKIM_OK;
}
