/* A folder can be unmounted, full, another one than the peers', or on a share that never answers.
 * The threads that sign URLs and admit requests must know that, and must not wait for the disk.
 * So a job checks the folder every two seconds and keeps what it finds.  It also notes when
 * it began to wait for the disk, which is how the others recognise a folder that hangs.
 *
 * The lock is never held during a call to the disk.  Uploads are admitted only while all bytes that
 * were admitted before still fit, beside the space that is left to messages. */
#include "node/files/dir.h"

#include <errno.h>
#include <stdio.h>

#include "backup/files.h"
#include "base/disk.h"
#include "base/folder.h"
#include "node/files/owner.h"
#include "node/files/peers.h"
#include "node/files/url.h"
#include "node/jobs/runner.h"

#define CHECK_MS 2000
/* This applies until the node is ready, so that it knows its peers by then. */
#define STARTING_CHECK_MS 100
#define SWEEP_MS 60000
#define HUNG_MS 10000
#define FIRST_CHECK_MS 2000
#define FAILURE_SHOWN_MS 60000
#define HEADROOM_BYTES (UINT64_C(1) << 30)
#define INODES_KEPT 10000
#define PHOTO_BYTES (UINT64_C(8) << 20)
#define UNDECIDED                                                                                  \
    EINPROGRESS /* There is no folder, and the cluster has yet to say whether it had one. */

struct wk_file_dir {
    wkim_node *node;
    char *root, *address;
    struct wk_file_writer writer;
    struct wk_task *task; /* of the step */
    /* The step has waited for the disk since then, unless it is 0. */
    _Atomic uint64_t waiting_ms;
    _Atomic uint64_t free_bytes;
    bool used; /* The data directory says that the node has used this path. */
    bool has_peers, was_ready;
    uint64_t swept_ms;
    enum wk_file_trouble logged;

    pthread_mutex_t lock; /* It guards what follows. */
    bool has_checked, is_compared;
    char key[WK_FILE_KEY_CHARS + 1]; /* This is empty until a key has been read. */
    int error;                       /* The last check has ended with this errno. */
    uint64_t beacons;
    struct wk_file_mismatch mismatch;
    uint64_t room;     /* Files may still take so many bytes. */
    uint64_t reserved; /* Running uploads will write so many of them. */
    /* The latest upload that found no space had this size.  It is 0 once one like it would fit. */
    uint64_t refused_bytes;
    /* This is the latest other failure of a request. */
    struct {
        int error;
        uint64_t at_ms;
    } failure;
    struct {
        char uploader[IM_FILE_PART + 1];
        uint64_t until_ms;
        struct wk_buf spared;
        enum wk_erasing state;
    } erasure;
};

/* ---- space ----------------------------------------------------------------------------------- */

/* Messages are refused at storage.reserve, so they need that and room to grow.  The same is kept on
 * any disk, because a path does not tell whether two volumes draw on one pool. */
static int dir_measure(struct wk_file_dir *d, uint64_t *room)
{
    struct statvfs disk;

    *room = 0;
    if (statvfs(d->root, &disk) != 0)
        return errno;
    const uint64_t size = (uint64_t)disk.f_blocks * disk.f_frsize;
    const uint64_t left = (uint64_t)disk.f_bavail * disk.f_frsize;
    const uint64_t reserve = (uint64_t)wkim_config_int(d->node->cfg, "storage.reserve");
    const uint64_t headroom = size / 10 < HEADROOM_BYTES ? size / 10 : HEADROOM_BYTES;
    const uint64_t kept = 2 * wk_disk_reserve(reserve, size) + headroom;
    const bool lacks_inodes = disk.f_favail < disk.f_files / 10 && disk.f_favail < INODES_KEPT;

    d->free_bytes = left;
    if (!size) /* Some shares do not report their size. */
        *room = UINT64_MAX;
    else if (left > kept && !lacks_inodes)
        *room = left - kept;
    return 0;
}

static bool dir_fits(const struct wk_file_dir *d, uint64_t bytes)
{
    return d->room >= d->reserved && d->room - d->reserved >= bytes;
}

static bool dir_is_no_space(int error)
{
    return error == ENOSPC || error == EDQUOT;
}

/* The folder counts as full as soon as a photo from a phone does not fit. */
static uint64_t dir_photo_bytes(const struct wk_file_dir *d)
{
    const uint64_t largest = (uint64_t)wkim_config_int(d->node->cfg, "files.maxSize");

    return largest < PHOTO_BYTES ? largest : PHOTO_BYTES;
}

int wk_file_dir_reserve(struct wk_file_dir *d, uint64_t bytes)
{
    uint64_t room;
    int error = dir_measure(d, &room);

    if (error)
        return error;
    pthread_mutex_lock(&d->lock);
    d->room = room;
    if (bytes ? dir_fits(d, bytes) : room > 0)
        d->reserved += bytes;
    else
        error = ENOSPC;
    pthread_mutex_unlock(&d->lock);
    return error;
}

void wk_file_dir_release(struct wk_file_dir *d, uint64_t bytes)
{
    pthread_mutex_lock(&d->lock);
    WK_ASSERT(d->reserved >= bytes);
    d->reserved -= bytes;
    pthread_mutex_unlock(&d->lock);
}

/* ---- the state ------------------------------------------------------------------------------- */

static struct wk_file_state dir_state_of_error(int error)
{
    struct wk_file_state s = { .trouble = WK_FILES_FAILING };

    if (dir_is_no_space(error))
        return (struct wk_file_state){ WK_FILES_FULL, "files.dir has too little free space", 0 };
    if (error == UNDECIDED)
        return (struct wk_file_state){ WK_FILES_MISSING, "the cluster does not answer yet", 0 };
    if (error == WK_FILE_NOT_MOUNTED)
        return (struct wk_file_state){ WK_FILES_MISSING,
                                       "files.dir lacks its folder meta, and may not be mounted",
                                       0 };
    (void)snprintf(s.cause, sizeof(s.cause), "files.dir cannot be used: %s",
                   error == EBADMSG ? "meta/key is damaged" : strerror(error));
    return s;
}

/* Returns what the last check has found.  The caller holds the lock. */
static struct wk_file_state dir_state_of_check(const struct wk_file_dir *d)
{
    const uint64_t since_ms = d->waiting_ms;
    struct wk_file_state s = { .trouble = WK_FILES_WELL };

    if (!d->has_checked || (since_ms && wk_node_now_ms(d->node) > since_ms + HUNG_MS))
        return (struct wk_file_state){ WK_FILES_HUNG, "the disk of files.dir does not answer", 0 };
    if (d->error)
        return dir_state_of_error(d->error);
    if (d->mismatch.node) {
        s.trouble = WK_FILES_DIFFER;
        s.other_node = d->mismatch.node;
        (void)snprintf(s.cause, sizeof(s.cause),
                       d->mismatch.has_folder ? "node %u has another folder as files.dir"
                                              : "node %u does not use files.dir",
                       d->mismatch.node);
    }
    return s;
}

struct wk_file_state wk_file_dir_state(struct wk_file_dir *d)
{
    pthread_mutex_lock(&d->lock);
    struct wk_file_state s = dir_state_of_check(d);
    const bool failed_lately =
        d->failure.error && wk_node_now_ms(d->node) < d->failure.at_ms + FAILURE_SHOWN_MS;
    const bool is_mounted_now = d->failure.error == WK_FILE_NOT_MOUNTED;

    if (d->error == UNDECIDED && s.trouble == WK_FILES_MISSING)
        s = (struct wk_file_state){ .trouble = WK_FILES_WELL };
    else if (!s.trouble && (d->refused_bytes || d->room < dir_photo_bytes(d)))
        s = dir_state_of_error(ENOSPC);
    else if (!s.trouble && failed_lately && !is_mounted_now)
        s = dir_state_of_error(d->failure.error);
    pthread_mutex_unlock(&d->lock);
    return s;
}

static int dir_refuse(const struct wk_file_state *s, const char *what)
{
    WK_ASSERT(s->trouble);
    return wk_refuse(s->trouble == WK_FILES_FULL ? WKIM_ENOSPC : WKIM_EBUSY, "%s: %s", what,
                     s->cause);
}

int wk_file_dir_failed(struct wk_file_dir *d, int error, uint64_t upload_bytes)
{
    const struct wk_file_state s = dir_state_of_error(error);

    pthread_mutex_lock(&d->lock);
    if (dir_is_no_space(error)) {
        d->refused_bytes = upload_bytes ? upload_bytes : 1;
    } else {
        d->failure.error = error;
        d->failure.at_ms = wk_node_now_ms(d->node);
    }
    pthread_mutex_unlock(&d->lock);
    return dir_refuse(&s, upload_bytes ? "the upload is refused" : "the file cannot be read");
}

int wk_file_dir_admit_upload(struct wk_file_dir *d, uint64_t bytes)
{
    pthread_mutex_lock(&d->lock);
    const struct wk_file_state s = dir_state_of_check(d);
    const bool fits = dir_fits(d, bytes);

    pthread_mutex_unlock(&d->lock);
    if (s.trouble)
        return dir_refuse(&s, "the upload is refused");
    if (wk_file_owner_admit_upload(d->node) != WKIM_OK)
        return WKIM_EBUSY;
    return fits ? WKIM_OK : wk_file_dir_failed(d, ENOSPC, bytes);
}

int wk_file_dir_admit_download(struct wk_file_dir *d)
{
    pthread_mutex_lock(&d->lock);
    const struct wk_file_state s = dir_state_of_check(d);

    pthread_mutex_unlock(&d->lock);
    return s.trouble == WK_FILES_HUNG ? dir_refuse(&s, "the file cannot be read") : WKIM_OK;
}

int wk_file_dir_key(struct wk_file_dir *d, char key[WK_FILE_KEY_CHARS + 1])
{
    pthread_mutex_lock(&d->lock);
    const struct wk_file_state s = dir_state_of_check(d);

    memcpy(key, d->key, sizeof(d->key));
    pthread_mutex_unlock(&d->lock);
    return *key ? WKIM_OK : wk_refuse(WKIM_EBUSY, "attachments are unavailable: %s", s.cause);
}

bool wk_file_dir_is_compared(struct wk_file_dir *d)
{
    pthread_mutex_lock(&d->lock);
    const bool is_compared = d->is_compared;

    pthread_mutex_unlock(&d->lock);
    return is_compared;
}

uint64_t wk_file_dir_free_bytes(struct wk_file_dir *d)
{
    return d->free_bytes;
}

const char *wk_file_dir_path(const wkim_node *n)
{
    return n->file_dir ? n->file_dir->root : NULL;
}

struct wk_file_writer *wk_file_dir_writer(struct wk_file_dir *d)
{
    return &d->writer;
}

const char *wk_file_dir_address(const struct wk_file_dir *d)
{
    return d->address;
}

/* ---- questions of the peers, and erasure ----------------------------------------------------- */

/* Begins an erasure, or tells how the same one has ended.  The caller holds the lock. */
static enum wk_erasing dir_erase(struct wk_file_dir *d, const char *uploader, uint64_t until_ms,
                                 wkim_slice spared)
{
    const bool is_known =
        d->erasure.until_ms == until_ms && strcmp(d->erasure.uploader, uploader) == 0;

    if (d->node->closing || dir_state_of_check(d).trouble == WK_FILES_HUNG)
        return WK_ERASING_FAILED;
    if (is_known && d->erasure.state != WK_ERASING_RUNS)
        return d->erasure.state;
    if (d->erasure.state != WK_ERASING_RUNS) {
        wk_buf_fini(&d->erasure.spared);
        wk_buf_bytes(&d->erasure.spared, spared.p, spared.n);
        if (d->erasure.spared.oom)
            return WK_ERASING_FAILED;
        memcpy(d->erasure.uploader, uploader, sizeof(d->erasure.uploader));
        d->erasure.until_ms = until_ms;
        d->erasure.state = WK_ERASING_RUNS;
        wk_job_wake(d->node, WK_JOB_FOLDER);
    }
    return WK_ERASING_RUNS;
}

/* Runs on a shard, so it only tells what the job has found, and gives it work. */
static int dir_answer(void *node, wkim_slice request, struct wk_relayed *handle)
{
    struct wk_file_dir *d = ((wkim_node *)node)->file_dir;
    struct wk_file_answer a = { .has_folder = d != NULL };
    char uploader[IM_FILE_PART + 1] = "";
    struct wk_buf out = WK_BUF_INIT;
    struct wk_cursor in = wk_cursor(request);
    struct wk_file_question q;

    if (!wk_file_question_take(&q, &in))
        return WKIM_EPROTO;
    if (q.uploader.n == IM_FILE_PART)
        memcpy(uploader, q.uploader.p, IM_FILE_PART);
    if (q.uploader.n && strspn(uploader, "0123456789abcdef") != IM_FILE_PART)
        return WKIM_EPROTO;
    if (d) {
        pthread_mutex_lock(&d->lock);
        a.run = d->writer.run;
        a.count = d->error ? 0 : d->beacons;
        if (*uploader)
            a.erasing = (uint8_t)dir_erase(d, uploader, q.until_ms, wk_cursor_rest(&in));
        pthread_mutex_unlock(&d->lock);
    }
    wk_file_answer_encode(&out, &a);
    wk_node_relay_answer(handle, out.oom ? WKIM_ENOMEM : WKIM_OK, wk_buf_slice(&out));
    wk_buf_fini(&out);
    return WKIM_OK;
}

static bool dir_goes_on(void *user)
{
    struct wk_file_dir *d = user;

    d->waiting_ms = wk_node_now_ms(d->node);
    return !d->task->stop;
}

/* The request does not change while its state is WK_ERASING_RUNS. */
static void dir_erase_if_asked(struct wk_file_dir *d)
{
    pthread_mutex_lock(&d->lock);
    const bool asked = d->erasure.state == WK_ERASING_RUNS;

    pthread_mutex_unlock(&d->lock);
    if (!asked)
        return;
    d->waiting_ms = wk_node_now_ms(d->node);
    /* The node that asks has read its own mark, but it may have another folder, or none. */
    const int error =
        wk_file_ownership(d->node).state != WK_CLAIM_OWNER
            ? ECANCELED
            : wk_layout_erase(&d->writer, d->erasure.uploader, d->erasure.until_ms / 1000,
                              wk_buf_slice(&d->erasure.spared), dir_goes_on, d);

    d->waiting_ms = 0;
    if (error && error != ECANCELED && error != ENOTEMPTY)
        (void)wk_file_dir_failed(d, error, 0);
    pthread_mutex_lock(&d->lock);
    d->erasure.state = error ? WK_ERASING_FAILED : WK_ERASING_DONE;
    pthread_mutex_unlock(&d->lock);
}

/* ---- the job --------------------------------------------------------------------------------- */

/* A new node of a cluster that has a folder must not make another on an empty mount point. */
static int dir_create(const struct wk_file_dir *d)
{
    const struct wk_file_ownership owner = wk_file_ownership(d->node);

    if (owner.may_create)
        return wk_layout_create(d->root);
    if (wk_files_are_in(d->root, &(wkim_error){ 0 }))
        return 0;
    return owner.is_decided ? WK_FILE_NOT_MOUNTED : UNDECIDED;
}

/* Creates the folder if this node has never used its path. */
static int dir_begin_use(struct wk_file_dir *d)
{
    const wkim_slice path = wk_str(wkim_config_get(d->node->cfg, "files.dir"));
    struct wk_buf before = WK_BUF_INIT;
    int error = wk_folder_get(d->node->data_dir, WK_FILE_DIR_USED, &before) ? 0 : errno;
    const bool is_new = error == ENOENT || (!error && !wk_slice_eq(wk_buf_slice(&before), path));

    wk_buf_fini(&before);
    if (is_new)
        error = dir_create(d);
    if (is_new && !error && !wk_folder_put(d->node->data_dir, WK_FILE_DIR_USED, path))
        error = errno;
    d->used = !error;
    return error;
}

/* A node that is alone writes only to find out that it can. */
static void dir_check(struct wk_file_dir *d)
{
    const bool writes = d->has_peers || d->error || !d->beacons;
    const bool owns = wk_file_ownership(d->node).state == WK_CLAIM_OWNER;
    char key[WK_FILE_KEY_CHARS + 1];
    uint64_t room = 0;

    d->waiting_ms = wk_node_now_ms(d->node);
    int error = d->used ? 0 : dir_begin_use(d);

    if (!error && owns &&
        (d->error || !d->swept_ms || wk_node_now_ms(d->node) > d->swept_ms + SWEEP_MS) &&
        wk_layout_sweep(&d->writer, wk_clock_age_ms(d->node->clock)) == 0)
        d->swept_ms = wk_node_now_ms(d->node);
    if (!error)
        error = wk_layout_key(&d->writer, key);
    const bool has_key = !error;

    if (!error && writes)
        error = wk_layout_put_beacon(&d->writer, d->beacons + 1);
    if (!error)
        error = dir_measure(d, &room);
    d->waiting_ms = 0;
    pthread_mutex_lock(&d->lock);
    if (has_key)
        memcpy(d->key, key, sizeof(key));
    d->error = error;
    d->beacons += !error && writes;
    d->room = room;
    d->has_checked = true;
    pthread_mutex_unlock(&d->lock);
}

/* Forgets a refused upload once there is space again.  A quota, or a share without a size, does not
 * show in the free space, so only a write can prove that. */
static void dir_review_refusal(struct wk_file_dir *d)
{
    pthread_mutex_lock(&d->lock);
    const uint64_t bytes = d->refused_bytes;
    const bool may_fit = bytes && !d->error && dir_fits(d, bytes) && d->room >= dir_photo_bytes(d);

    pthread_mutex_unlock(&d->lock);
    if (!may_fit)
        return;
    d->waiting_ms = wk_node_now_ms(d->node);
    const int error = wk_layout_probe(&d->writer, dir_photo_bytes(d));

    d->waiting_ms = 0;
    pthread_mutex_lock(&d->lock);
    if (!error && d->refused_bytes == bytes)
        d->refused_bytes = 0;
    pthread_mutex_unlock(&d->lock);
}

/* The comparison counts only if the node was ready before it asked its peers. */
static void dir_compare(struct wk_file_dir *d)
{
    struct wk_file_mismatch mismatch = { 0 };
    struct wk_file_peers peers = { 0 };

    /* A peer may restart or write between its answer and the read, so it gets a second chance. */
    for (int attempt = 0; attempt < 2 && (!attempt || mismatch.node); attempt++) {
        d->was_ready |= wkim_node_ready(d->node) != 0;
        wk_file_peers_ask(d->task, &peers);
        d->waiting_ms = wk_node_now_ms(d->node);
        mismatch = wk_file_peers_compare(&peers, d->root);
        d->waiting_ms = 0;
    }
    pthread_mutex_lock(&d->lock);
    d->mismatch = mismatch;
    d->is_compared = d->was_ready;
    pthread_mutex_unlock(&d->lock);
    d->has_peers = peers.n > 0;
}

static void dir_report_change(struct wk_file_dir *d)
{
    const struct wk_file_state s = wk_file_dir_state(d);
    char path[300];

    if (s.trouble == d->logged)
        return;
    d->logged = s.trouble;
    (void)wk_log_quote(path, sizeof(path), d->root, strlen(d->root));
    if (s.trouble) {
        wk_log(&d->node->log, WK_LOG_WARN, "node", "files_dir_trouble", "dir=%s cause=\"%s\"", path,
               s.cause);
        return;
    }
    wk_log(&d->node->log, WK_LOG_INFO, "node", "files_dir_recovered", "dir=%s", path);
    wk_job_retry(d->node, WK_JOB_OWNERSHIP);
    wk_job_retry(d->node, WK_JOB_ERASURE);
    wk_job_retry(d->node, WK_JOB_DELETION);
}

static int dir_step(void *dir, struct wk_job_step *step)
{
    struct wk_file_dir *d = dir;

    d->task = step->task;
    dir_erase_if_asked(d);
    dir_check(d);
    dir_review_refusal(d);
    dir_compare(d);
    dir_report_change(d);
    if (!d->error || d->error == UNDECIDED) {
        step->outcome.again_ms = d->was_ready ? CHECK_MS : STARTING_CHECK_MS;
        return WKIM_OK;
    }
    step->problem = WK_JOB_REPORTED_ELSEWHERE; /* The verdict shows wk_file_dir_state. */
    return wk_fail(&step->failure, WKIM_EIO, "%s", dir_state_of_error(d->error).cause);
}

void wk_file_dir_check_now(struct wk_file_dir *d, struct wk_task *t)
{
    pthread_mutex_lock(&d->lock);
    const bool has_key = *d->key;

    pthread_mutex_unlock(&d->lock);
    if (!has_key)
        (void)wk_job_await(d->node, WK_JOB_FOLDER, t, FIRST_CHECK_MS);
}

/* ---- beginning and end ----------------------------------------------------------------------- */

int wk_file_dir_new(wkim_node *n, wkim_error *err)
{
    const bool wanted =
        *wkim_config_get(n->cfg, "files.dir") && !*wkim_config_get(n->cfg, "files.s3.publicUrl");
    struct wk_file_dir *d = wanted && !n->file_dir ? wk_calloc(1, sizeof(*d)) : NULL;

    wk_node_relay_serve(n, WK_RELAY_FILES, dir_answer, n);
    if (!wanted || n->file_dir)
        return WKIM_OK;
    if (!d)
        return wk_fail(err, WKIM_ENOMEM, "files.dir: out of memory");
    n->file_dir = d;
    d->node = n;
    pthread_mutex_init(&d->lock, NULL);
    d->writer.root = d->root = wk_files_root(n->cfg);
    d->address = wk_file_url_address(n->cfg, n->in_service);
    if (d->root && d->address && wk_random_bytes(&d->writer.run, sizeof(d->writer.run)) == WKIM_OK)
        return WKIM_OK;
    wk_file_dir_free(n);
    return wk_fail(err, WKIM_ENOMEM, "files.dir: out of memory");
}

/* A service has these warnings from wkim_config_check. */
static void dir_report_unused(const wkim_node *n)
{
    const char *key = "files.dir", *why = NULL;

    if (n->file_dir && !*n->file_dir->address) {
        why = WK_FILE_NO_ADDRESS;
    } else if (!n->file_dir && *wkim_config_get(n->cfg, key)) {
        why = n->world ? "has no effect in a simulation" : "has no effect, because a bucket is set";
    } else if (!n->file_dir && *wkim_config_get(n->cfg, "files.publicUrl")) {
        key = "files.publicUrl";
        why = "has no effect without files.dir";
    }
    if (why)
        wk_log(&n->log, WK_LOG_WARN, "node", "config_ignored", "key=%s text=\"%s\"", key, why);
}

void wk_file_dir_start(wkim_node *n)
{
    static const struct wk_job_calls calls = { .step = dir_step };
    struct wk_file_dir *d = n->file_dir;

    if (!n->in_service)
        dir_report_unused(n);
    if (!d)
        return;
    d->writer.node = (unsigned)n->set.node_id;
    wk_job_add(n, WK_JOB_FOLDER, &calls, d);
    (void)wk_job_await(n, WK_JOB_FOLDER, NULL, FIRST_CHECK_MS);
}

void wk_file_dir_free(wkim_node *n)
{
    struct wk_file_dir *d = n->file_dir;

    if (!d)
        return;
    if (d->beacons)
        wk_layout_remove_beacon(&d->writer);
    WK_ASSERT(d->reserved == 0);
    pthread_mutex_destroy(&d->lock);
    wk_buf_fini(&d->erasure.spared);
    wk_free(d->root);
    wk_free(d->address);
    wk_free(d);
    n->file_dir = NULL;
}
