/* Attachments are not replicated, so nothing notices by itself that one has gone or changed.  This
 * job looks for both.  The records of the node's replicas name the files that must be there, and
 * the digest in each label shows damage, also of avatars and other files without a record.
 *
 * What it finds goes into the folder's list of lost files (backup/lost.h).  Every node reviews that
 * list, and its verdict shows what remains.  What always holds:
 *
 *   - An entry leaves the list only when the file is intact again, or is no longer wanted.  Only a
 *     slot's leader decides the latter, because another replica may lag.
 *   - Nothing is listed while the folder as a whole is in trouble, which the verdict says anyway.
 *   - A copy of the cluster has other records, so only the folder's owner lists a loss there.
 *   - The job changes no attachment, and deletes none.
 *
 * A pass goes in steps, and keeps to a rate.  A start makes none, unless the node has not looked
 * for its files since its cluster took the folder. */
#include "node/files/check.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "backup/files.h"
#include "backup/lost.h"
#include "cluster/verify.h"
#include "im/files/file_records.h"
#include "im/restored.h"
#include "node/data.h"
#include "node/files/bucket_check.h"
#include "node/files/dir.h"
#include "node/files/owner.h"
#include "node/backup/restore.h"
#include "node/files/store.h"
#include "node/jobs/runner.h"

#define ROUND_MARK "FILES_ROUND"   /* It counts the shares that this node has read. */
#define LISTED_MARK "FILES_LISTED" /* It has the id of the cluster that has listed its losses. */
#define REVIEW_MS 1000
#define REVIEW_REST 20 /* After a review, the next one waits at least so many times as long. */
#define PENDING_MAX 4096
#define RECORDS_BATCH 512
#define RECORDS_PER_S 20000
#define FILE_COST_BYTES                                                                            \
    4096 /* A file counts so much against storage.verifyRate, beside its bytes. */
/* A file may have been replaced so long before its entry, while the old one was being read. */
#define READING_S 60
#define SAME_PASS_MS 60000
#define NOT_LISTED UINT64_MAX

/* Where the running pass is. */
struct progress {
    bool has_records; /* Records are left, from `after` in `slot` on. */
    uint32_t slot;
    char after[IM_FILE_ID_BYTES + 1];
    bool has_owned; /* The cluster has owned the folder ever since the first record. */
    uint64_t epoch;
    bool has_bytes, is_share;
    struct wk_share share;
    struct wk_files_source folder;
    uint64_t read_bytes; /* in this step */
};

struct wk_file_check {
    wkim_node *node;
    const char *root;
    /* As the folder's owner, the node has looked for all carried files of this restore. */
    _Atomic uint64_t listed_epoch;
    _Atomic bool is_list_wanted; /* A restore of lost files waits for that. */
    /* These belong to the step. */
    struct progress at;
    uint64_t listed_id; /* as in LISTED_MARK */
    bool has_begun;     /* It has decided whether the start needs a pass. */
    enum wk_file_pass failed;
    uint64_t review_at_ms;
    uint64_t epoch; /* It has seen this restore. */
    struct wk_file_losses counted;
    bool rereads; /* The review reads the listed files even if they have not changed. */

    pthread_mutex_t lock; /* It guards what follows, and is never held during a call to the disk. */
    enum wk_file_pass wanted, running;
    uint64_t verified_ms; /* A pass over all files was last asked for at this time. */
    struct wk_file_losses losses;
    /* These entries are not in the folder: uploads of the last second, and losses for which the
     * disk had no room. */
    struct wk_buf pending;
};

static bool check_can_see(enum wk_file_trouble trouble)
{
    return trouble == WK_FILES_WELL || trouble == WK_FILES_FULL || trouble == WK_FILES_FAILING;
}

static bool check_stops(const struct wk_file_check *c)
{
    return atomic_load(&c->node->closing);
}

static bool check_may_judge(struct wk_file_check *c)
{
    return !check_stops(c) && wk_file_ownership(c->node).state != WK_CLAIM_ELSEWHERE &&
           check_can_see(wk_file_dir_state(c->node->file_dir).trouble);
}

/* A state from before a restore or the operator's choice says nothing about the folder now. */
static enum wk_claim_state check_claim(const struct wk_file_check *c)
{
    const struct wk_file_ownership o = wk_file_ownership(c->node);

    return o.is_choosing || o.restore != im_restored_epoch(c->node->im) ? WK_CLAIM_UNKNOWN
                                                                        : o.state;
}

static bool check_owns(const struct wk_file_check *c)
{
    return check_claim(c) == WK_CLAIM_OWNER;
}

static bool check_has_listed(const struct wk_file_check *c)
{
    return c->listed_epoch == im_restored_epoch(c->node->im);
}

/* A path that is too long becomes empty. */
static const char *check_path(const struct wk_file_check *c, char path[PATH_MAX], const char *id,
                              const char *ending)
{
    if (snprintf(path, PATH_MAX, "%s/%s%s", c->root, id, ending) >= PATH_MAX)
        path[0] = '\0';
    return path;
}

/* Returns 0, ENOENT if the folder is there and the file is not, or another errno. */
static int check_size(const struct wk_file_check *c, const char *id, uint64_t *bytes)
{
    struct wk_file_opened file = {};
    const int error = wk_layout_open(c->root, id, &file);

    if (!error)
        close(file.fd);
    *bytes = file.bytes;
    return error;
}

/* After a failure, a loss is kept in memory. */
static int check_put_lost(const struct wk_file_check *c, const struct wk_listed_file *f)
{
    return check_owns(c) ? wk_listed_put(c->root, f) : EROFS;
}

/* Returns whether the entry has gone. */
static bool check_drop(const struct wk_file_check *c, const struct wk_listed_file *f)
{
    return check_owns(c) && wk_listed_drop(c->root, f->list, f->id);
}

/* ---- entries that are not in the folder ------------------------------------------------------ */

/* The caller holds the lock.  The newest entries are the likeliest. */
static void check_forget(struct wk_file_check *c, enum wk_file_list list, const char *id)
{
    struct wk_listed_file *all = (struct wk_listed_file *)c->pending.p;
    const size_t n = c->pending.n / sizeof(*all);

    for (size_t i = n; i-- > 0;) {
        if (all[i].list != list || strcmp(all[i].id, id) != 0)
            continue;
        all[i] = all[n - 1];
        c->pending.n -= sizeof(*all);
        return;
    }
}

/* Without room, an upload that never finishes will count as lost, and a loss is not counted beside
 * thousands of others. */
static void check_remember(struct wk_file_check *c, const struct wk_listed_file *f)
{
    pthread_mutex_lock(&c->lock);
    if (f->list == WK_FILES_LOST)
        check_forget(c, f->list, f->id);
    if (c->pending.n < PENDING_MAX * sizeof(*f))
        wk_buf_bytes(&c->pending, f, sizeof(*f));
    pthread_mutex_unlock(&c->lock);
}

static bool check_keeps_a_loss(struct wk_file_check *c)
{
    bool found = false;

    pthread_mutex_lock(&c->lock);
    for (size_t i = 0; !found && i < c->pending.n / sizeof(struct wk_listed_file); i++)
        found = ((const struct wk_listed_file *)c->pending.p)[i].list == WK_FILES_LOST;
    pthread_mutex_unlock(&c->lock);
    return found;
}

void wk_file_check_await(wkim_node *n, wkim_slice id, uint32_t slot, uint64_t bytes)
{
    struct wk_listed_file f = { .list = WK_FILES_AWAITED, .slot = slot, .bytes = bytes };

    WK_ASSERT(im_is_file_id(id));
    memcpy(f.id, id.p, id.n);
    if (n->file_check)
        check_remember(n->file_check, &f);
}

void wk_file_check_arrived(wkim_node *n, const char *id)
{
    struct wk_file_check *c = n->file_check;

    if (!c)
        return;
    pthread_mutex_lock(&c->lock);
    check_forget(c, WK_FILES_AWAITED, id);
    pthread_mutex_unlock(&c->lock);
    wk_listed_drop(c->root, WK_FILES_AWAITED, id);
}

static void check_note_lost(struct wk_file_check *c, const struct wk_listed_file *f)
{
    if (!check_may_judge(c))
        return;
    if (!wk_listed_has(c->root, WK_FILES_LOST, f->id))
        wk_log(&c->node->log, WK_LOG_ERROR, "node", "attachment_lost", "file_id=%s", f->id);
    if (check_put_lost(c, f) != 0)
        check_remember(c, f);
}

/* ---- the review of the lists ----------------------------------------------------------------- */

/* Returns whether this node leads the file's slot, and the file no longer belongs in its list. */
static bool check_has_left(const struct wk_file_check *c, const struct wk_listed_file *f)
{
    const wkim_node *n = c->node;
    struct wk_buf row = WK_BUF_INIT;
    struct im_file record = {};

    if (f->slot >= wk_cluster_slot_count(n->cluster) ||
        wk_cluster_leader(n->cluster, f->slot) != n->set.node_id)
        return false;
    const int rc = im_file_stored(n->store, f->slot, wk_str(f->id), &row, &record);
    const bool may_arrive = f->list == WK_FILES_AWAITED && record.state <= IM_FILE_ENDED;
    const bool has_left = !may_arrive && !im_file_is_needed(wk_str(f->id), &record);

    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND || (rc == WKIM_OK && has_left);
}

static bool check_may_have_changed(const struct wk_file_check *c, const struct wk_listed_file *f)
{
    char path[PATH_MAX];
    struct stat file, label;

    return stat(check_path(c, path, f->id, ""), &file) != 0 ||
           stat(check_path(c, path, f->id, WK_LABEL_ENDING), &label) != 0 ||
           file.st_ctime + READING_S >= f->noted_s || label.st_ctime + READING_S >= f->noted_s;
}

static bool check_is_still_lost(struct wk_file_check *c, const struct wk_listed_file *f)
{
    uint64_t bytes;
    const bool is_absent = check_size(c, f->id, &bytes) == ENOENT;

    if (f->bytes && check_has_left(c, f))
        return false;
    if (is_absent)
        return f->bytes && !wk_listed_has(c->root, WK_FILES_AWAITED, f->id);
    if (!c->rereads && !check_may_have_changed(c, f))
        return true;
    if (wk_listed_is_intact(c->root, f))
        return false;
    if (f->noted_s)
        (void)check_put_lost(c, f);
    return true;
}

static void check_count(struct wk_file_check *c, const struct wk_listed_file *f)
{
    if (!c->counted.files++)
        memcpy(c->counted.example, f->id, sizeof(f->id));
}

static bool check_review_lost(void *user, const struct wk_listed_file *f)
{
    struct wk_file_check *c = user;

    if (check_is_still_lost(c, f))
        check_count(c, f);
    else if (check_drop(c, f) &&
             !f->bytes) /* If it has gone, its record tells whether it is lost. */
        wk_file_check_ask(c->node, WK_FILE_PASS_RECORDS);
    return !check_stops(c);
}

static bool check_review_awaited(void *user, const struct wk_listed_file *f)
{
    struct wk_file_check *c = user;
    uint64_t bytes;

    if (check_size(c, f->id, &bytes) == 0 || check_has_left(c, f))
        check_drop(c, f);
    return !check_stops(c);
}

/* An upload places its file and then drops the entry, while this puts the entry and then looks for
 * the file.  So one of the two sees the other. */
static void check_store_pending(struct wk_file_check *c)
{
    pthread_mutex_lock(&c->lock);
    struct wk_buf taken = c->pending;

    c->pending = (struct wk_buf)WK_BUF_INIT;
    pthread_mutex_unlock(&c->lock);
    for (size_t i = 0; i < taken.n / sizeof(struct wk_listed_file); i++) {
        const struct wk_listed_file *f = (const struct wk_listed_file *)taken.p + i;
        uint64_t bytes;

        if (f->list == WK_FILES_AWAITED) {
            if (wk_listed_put(c->root, f) == 0 && check_size(c, f->id, &bytes) == 0)
                wk_listed_drop(c->root, f->list, f->id);
        } else if (check_is_still_lost(c, f) && check_put_lost(c, f) != 0) {
            check_count(c, f);
            check_remember(c, f);
        }
    }
    wk_buf_fini(&taken);
}

static void check_review(struct wk_file_check *c)
{
    const uint64_t began_ms = wk_node_now_ms(c->node);

    c->counted = (struct wk_file_losses){};
    check_store_pending(c);
    const int error = wk_listed_each(c->root, WK_FILES_LOST, check_review_lost, c);

    pthread_mutex_lock(&c->lock);
    if (!error || c->counted.files)
        c->losses = c->counted;
    pthread_mutex_unlock(&c->lock);
    const uint64_t now_ms = wk_node_now_ms(c->node);

    c->review_at_ms = now_ms + REVIEW_MS / 2 + REVIEW_REST * (now_ms - began_ms);
}

/* ---- the files that messages carry ----------------------------------------------------------- */

struct batch {
    struct wk_listed_file files[RECORDS_BATCH];
    size_t n;
    uint32_t slot;
};

static int check_take_record(void *user, wkim_slice id, wkim_slice row)
{
    struct batch *b = user;
    struct im_file record;

    if (!im_is_file_id(id) || im_file_parse(&record, row) != WKIM_OK ||
        !im_file_is_needed(id, &record))
        return 0;
    struct wk_listed_file *f = &b->files[b->n++];

    *f = (struct wk_listed_file){ .list = WK_FILES_LOST, .slot = b->slot, .bytes = record.bytes };
    memcpy(f->id, id.p, id.n);
    return b->n == RECORDS_BATCH;
}

static void check_carried(struct wk_file_check *c, const struct wk_listed_file *f)
{
    char path[PATH_MAX];
    struct stat st;
    uint64_t bytes;

    if (stat(check_path(c, path, f->id, ""), &st) == 0 && (uint64_t)st.st_size == f->bytes)
        return;
    const bool is_awaited = wk_listed_has(c->root, WK_FILES_AWAITED, f->id);
    const int error = check_size(c, f->id, &bytes);

    if (error ? error == ENOENT && !is_awaited : bytes != f->bytes)
        check_note_lost(c, f);
}

static void check_begin_records(struct wk_file_check *c)
{
    c->at.has_records = true;
    c->at.slot = 0;
    c->at.after[0] = '\0';
    c->at.has_owned = check_owns(c);
    c->at.epoch = im_restored_epoch(c->node->im);
}

/* Losses that are only in memory have to be found again after a restart. */
static void check_end_records(struct wk_file_check *c)
{
    const bool is_whole = c->at.has_owned && check_owns(c) && check_may_judge(c);
    const uint64_t id = is_whole && !check_keeps_a_loss(c) ? wk_file_ownership(c->node).id : 0;

    c->at.has_records = false;
    if (id != c->listed_id)
        (void)wk_mark_write(c->node->data_dir, LISTED_MARK, &id, &(wkim_error){});
    c->listed_id = id;
    if (is_whole)
        c->listed_epoch = c->at.epoch;
}

/* It reads a batch, so that the store is not held while the disk is slow.  Damage in the store is
 * for its own verification to report. */
static int check_records(struct wk_file_check *c, struct wk_job_outcome *outcome)
{
    struct progress *at = &c->at;
    const uint32_t slots = wk_cluster_slot_count(c->node->cluster);
    struct batch *b = wk_calloc(1, sizeof(*b));

    if (!b)
        return WKIM_ENOMEM;
    at->has_owned &= check_owns(c);
    while (at->slot < slots && b->n < RECORDS_BATCH) {
        b->slot = at->slot;
        (void)wk_row_scan(c->node->store, at->slot, IM_TABLE_FILE, WK_LIT(""),
                          wk_slice(at->after, *at->after ? sizeof(at->after) : 0),
                          check_take_record, b);
        /* The last id is empty unless the batch is full. */
        memcpy(at->after, b->files[RECORDS_BATCH - 1].id, sizeof(at->after));
        at->slot += b->n < RECORDS_BATCH;
    }
    for (size_t i = 0; i < b->n && !check_stops(c); i++)
        check_carried(c, &b->files[i]);
    outcome->used = b->n;
    outcome->rate = RECORDS_PER_S;
    wk_free(b);
    if (at->slot == slots)
        check_end_records(c);
    return WKIM_OK;
}

/* Memory holds only some of the losses, so a cluster that has become the owner looks again. */
static bool check_must_list(struct wk_file_check *c)
{
    if (!check_owns(c)) {
        c->listed_epoch = NOT_LISTED;
        return false;
    }
    const bool is_listing = c->at.has_records && c->at.has_owned;
    const bool is_needed = c->is_list_wanted || c->listed_id != wk_file_ownership(c->node).id;

    return is_needed && !is_listing && !check_has_listed(c);
}

/* ---- the bytes ------------------------------------------------------------------------------- */

struct wk_share wk_file_check_next_share(wkim_node *n)
{
    struct wk_share share = {};

    (void)wk_mark_read(n->data_dir, ROUND_MARK, &share.round, NULL);
    share.round++;
    (void)wk_mark_write(n->data_dir, ROUND_MARK, &share.round, &(wkim_error){});
    return share;
}

uint64_t wk_file_check_one(wkim_node *n, const char *id, struct wk_share *share)
{
    struct wk_file_check *c = n->file_check;
    struct wk_listed_file lost = { .list = WK_FILES_LOST };
    struct wk_digest digest = {};
    struct wk_label label;
    char path[PATH_MAX];
    struct stat st;

    WK_ASSERT(im_is_file_id(wk_str(id)));
    if (!c || stat(check_path(c, path, id, ""), &st) != 0)
        return 0;
    int error = wk_label_read(AT_FDCWD, path, &label);
    const bool has_digest = label.kind == WK_LABEL_DIGEST;
    const bool gets_digest = label.kind < WK_LABEL_DIGEST;

    if (!error &&
        (gets_digest || (has_digest && (!share || wk_share_takes(share, id, &st, &label)))))
        error = wk_digest_of(AT_FDCWD, path, &digest);
    else
        digest = label.digest;
    if (!error && gets_digest)
        (void)wk_label_store_digest(AT_FDCWD, path, &label, digest);
    memcpy(lost.id, id, sizeof(lost.id));
    if (error == EIO || label.kind == WK_LABEL_DAMAGED ||
        (!error && has_digest && !wk_digest_eq(digest, label.digest)))
        check_note_lost(c, &lost);
    return digest.bytes;
}

static uint64_t check_visit(void *user, const char *id)
{
    struct wk_file_check *c = user;
    struct wk_share *share = c->at.is_share ? &c->at.share : NULL;
    const uint64_t bytes = check_stops(c) ? 0 : wk_file_check_one(c->node, id, share);

    c->at.read_bytes += FILE_COST_BYTES + bytes;
    return FILE_COST_BYTES + bytes;
}

/* Reads the files of one page of the folder's listing. */
static int check_bytes(struct wk_file_check *c, struct wk_job_step *step)
{
    struct wk_buf page = WK_BUF_INIT;
    wkim_error err = {};
    char quoted[400];

    c->at.read_bytes = 0;
    const int rc = wk_files_read(&c->at.folder, "", 0, &page, &err);

    c->at.has_bytes = page.n > 0;
    wk_buf_fini(&page);
    step->outcome.used = c->at.read_bytes;
    step->outcome.rate = (uint64_t)wkim_config_int(c->node->cfg, "storage.verifyRate");
    if (rc == WKIM_OK)
        return rc;
    /* This text may name a file, which the verdict must not. */
    wk_log(&c->node->log, WK_LOG_WARN, "node", "attachments_not_verified", "reason=%s",
           wk_log_quote(quoted, sizeof(quoted), err.text, strlen(err.text)));
    return wk_fail(&step->failure, rc, "files.dir cannot be listed; the log has the reason");
}

/* ---- the job --------------------------------------------------------------------------------- */

void wk_file_check_ask(wkim_node *n, enum wk_file_pass pass)
{
    struct wk_file_check *c = n->file_check;

    if (n->bucket_check && (pass == WK_FILE_PASS_ALL || wk_file_store_is_missing(n)))
        wk_bucket_check_ask(n->bucket_check);
    if (!c)
        return;
    pthread_mutex_lock(&c->lock);
    if (pass > c->wanted)
        c->wanted = pass;
    if (pass == WK_FILE_PASS_ALL)
        c->verified_ms = wk_clock_wall_ms(n->clock);
    pthread_mutex_unlock(&c->lock);
    wk_job_wake(n, WK_JOB_FILE_CHECK);
}

void wk_file_check_forget(const wkim_node *n)
{
    (void)wk_mark_write(n->data_dir, LISTED_MARK, NULL, &(wkim_error){});
}

/* A node looks for its files after a restore, and reads all whenever it verifies its tables. */
static enum wk_file_pass check_take_pass(struct wk_file_check *c, bool must_list, bool retries)
{
    wkim_node *n = c->node;
    const uint64_t epoch = im_restored_epoch(n->im);
    const uint64_t verifies_ms = wk_verify_status(n->cluster).started_ms;
    const enum wk_claim_state claim = check_claim(c);

    /* A cluster that does not own the folder has kept its losses only in memory. */
    must_list |= !c->has_begun && claim != WK_CLAIM_UNKNOWN && claim != WK_CLAIM_OWNER;
    c->has_begun |= claim != WK_CLAIM_UNKNOWN;
    pthread_mutex_lock(&c->lock);
    if (retries && c->failed > c->wanted)
        c->wanted = c->failed;
    if (verifies_ms > c->verified_ms + SAME_PASS_MS) {
        c->verified_ms = verifies_ms;
        c->wanted = WK_FILE_PASS_ALL;
    }
    if (!c->wanted && (must_list || epoch != c->epoch))
        c->wanted = WK_FILE_PASS_RECORDS;
    const enum wk_file_pass pass = c->running = c->wanted;

    c->wanted = WK_FILE_PASS_NONE;
    pthread_mutex_unlock(&c->lock);
    c->epoch = epoch;
    return pass;
}

static void check_begin_pass(struct wk_file_check *c, enum wk_file_pass pass)
{
    if (pass >= c->failed)
        c->failed = WK_FILE_PASS_NONE;
    c->rereads = pass == WK_FILE_PASS_ALL;
    check_review(c);
    c->rereads = false;
    (void)wk_listed_each(c->root, WK_FILES_AWAITED, check_review_awaited, c);
    c->at = (struct progress){ .has_bytes = pass >= WK_FILE_PASS_SHARE,
                               .is_share = pass == WK_FILE_PASS_SHARE,
                               .folder = { .root = c->root, .visit = check_visit, .user = c } };
    if (c->at.is_share)
        c->at.share = wk_file_check_next_share(c->node);
    check_begin_records(c);
}

/* A pass that the folder's trouble has cut short is made again once that is over. */
static void check_end_pass(struct wk_file_check *c, bool is_cut_short)
{
    wk_files_source_fini(&c->at.folder);
    c->at = (struct progress){};
    if (!is_cut_short)
        check_review(c);
    pthread_mutex_lock(&c->lock);
    if (is_cut_short && c->running > c->wanted)
        c->wanted = c->running;
    c->running = WK_FILE_PASS_NONE;
    pthread_mutex_unlock(&c->lock);
}

/* A pass can take days, so the review goes on between its steps. */
static int check_step(void *check, struct wk_job_step *step)
{
    struct wk_file_check *c = check;
    const bool must_list = check_must_list(c);
    int rc = WKIM_OK;

    step->outcome.again_ms = REVIEW_MS;
    if (!wkim_node_ready(c->node) || wk_node_is_restoring(c->node) || !check_may_judge(c)) {
        check_end_pass(c, true);
        return WKIM_OK;
    }
    if (c->running && must_list)
        check_begin_records(c);
    else if (!c->running && check_take_pass(c, must_list, step->turn.retries))
        check_begin_pass(c, c->running);
    if (c->running && step->turn.is_rested)
        rc = c->at.has_records ? check_records(c, &step->outcome) : check_bytes(c, step);
    if (rc != WKIM_OK && c->running > c->failed)
        c->failed = c->running;
    step->outcome.has_more = rc == WKIM_OK && (c->at.has_records || c->at.has_bytes);
    if (c->running && !step->outcome.has_more)
        check_end_pass(c, !check_may_judge(c));
    else if (wk_node_now_ms(c->node) >= c->review_at_ms)
        check_review(c);
    return rc;
}

struct wk_file_losses wk_file_check_losses(const wkim_node *n)
{
    struct wk_file_check *c = n->file_check;

    if (!c)
        return n->bucket_check ? wk_bucket_check_losses(n->bucket_check)
                               : (struct wk_file_losses){};
    pthread_mutex_lock(&c->lock);
    struct wk_file_losses losses = c->losses;

    losses.is_verifying = c->wanted == WK_FILE_PASS_ALL || c->running == WK_FILE_PASS_ALL;
    pthread_mutex_unlock(&c->lock);
    losses.is_verifying = losses.is_verifying && check_may_judge(c);
    return losses;
}

int wk_file_check_vouch(const wkim_node *n)
{
    struct wk_file_check *c = n->file_check;

    if (!c)
        return wk_refuse(WKIM_ECONFIG, "the node keeps no attachments in a folder");
    if (im_is_rehearsal(n->im))
        return wk_refuse(WKIM_EDENIED, "a rehearsal brings no attachments back");
    if (wk_node_is_restoring(n))
        return wk_refuse(WKIM_EBUSY, "the restore of the cluster has not finished");
    const struct wk_file_state folder = wk_file_dir_state(n->file_dir);
    const enum wk_claim_state claim = check_claim(c);

    if (!check_can_see(folder.trouble))
        return wk_refuse(WKIM_EBUSY, "the lost attachments are not known: %s", folder.cause);
    if (claim == WK_CLAIM_ELSEWHERE)
        return wk_refuse(WKIM_EBUSY,
                         "the folder at files.dir is not this cluster's. Mount its volume, or run "
                         "`wkim-server proceed` to go on with this folder. Then repeat this");
    if (claim != WK_CLAIM_OWNER && claim != WK_CLAIM_UNKNOWN)
        return wk_refuse(WKIM_EBUSY,
                         "another cluster may be using files.dir, and may have deleted or erased "
                         "these files. If it is gone for good, run `wkim-server proceed`, and "
                         "repeat this");
    c->is_list_wanted = true;
    if (claim != WK_CLAIM_OWNER || !check_has_listed(c) || check_keeps_a_loss(c))
        return wk_refuse(WKIM_EAGAIN, "the node has not yet listed the lost attachments in "
                                      "files.dir. If `status` shows no cause, repeat this later");
    return WKIM_OK;
}

/* ---- beginning and end ----------------------------------------------------------------------- */

int wk_file_check_start(wkim_node *n, wkim_error *err)
{
    static const struct wk_job_calls calls = { .step = check_step };

    if (!n->file_dir)
        return wk_bucket_check_add(n, err);
    if (n->file_check)
        return WKIM_OK;
    struct wk_file_check *c = wk_calloc(1, sizeof(*c));

    if (!c)
        return wk_fail(err, WKIM_ENOMEM, "files.dir: out of memory");
    const struct wk_verify_status last = wk_verify_status(n->cluster);

    c->node = n;
    c->listed_epoch = NOT_LISTED;
    c->verified_ms = last.finished_ms ? last.started_ms : 0;
    c->root = wk_file_dir_path(n);
    c->epoch = im_restored_epoch(n->im);
    (void)wk_mark_read(n->data_dir, LISTED_MARK, &c->listed_id, NULL);
    pthread_mutex_init(&c->lock, NULL);
    n->file_check = c;
    wk_job_add(n, WK_JOB_FILE_CHECK, &calls, c);
    wk_job_wake(n, WK_JOB_FILE_CHECK);
    return WKIM_OK;
}

void wk_file_check_free(wkim_node *n)
{
    struct wk_file_check *c = n->file_check;

    if (!c)
        return;
    if (wk_file_dir_state(n->file_dir).trouble == WK_FILES_WELL)
        check_store_pending(c);
    wk_files_source_fini(&c->at.folder);
    pthread_mutex_destroy(&c->lock);
    wk_buf_fini(&c->pending);
    wk_free(c);
    n->file_check = NULL;
}
