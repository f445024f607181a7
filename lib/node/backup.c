/* A backup, on a thread of its own: backup_gather.c supplies the rows, and lib/backup writes them
 * into a file or hands them to the reader of a stream. */
#include "node/reply.h"
#include <stdio.h>
#include "base/thread.h"
#include "node/backup_gather.h"
#include "node/backup_source.h"
#include "node/level.h"

#define CHUNK_BYTES (1u << 20)
#define WAIT_MS 200
#define TRIES 8 /* each avoids the damaged replicas that the earlier ones met */
#define ID_MASK ((UINT64_C(1) << 53) - 1) /* exact as a JSON number */

struct job {
    struct wk_backups *all;
    struct wk_gather gather;
    pthread_t thread;
    struct wk_backup_progress progress;
    struct wk_buf chunk; /* what the stream's next read gets */
    wkim_error err;      /* other threads read it once `done` is set */
    /* Under the lock. */
    struct wkim_reply *reply; /* of the one call that waits, or NULL */
    struct wkim_queue *queue;
    uint64_t offset, lease_ms, heard_ms;
    bool at_end, closed, done;
    char dir[]; /* empty: a stream */
};

struct wk_backups {
    struct wk_snapshots snapshots;
    pthread_mutex_t lock;
    pthread_cond_t wake;
    struct job *job; /* the latest */
    uint64_t failures, reserve;
};

/* ---- the call that waits; under the lock ----------------------------------------------------- */

static void backup_answer(struct job *j, int code, const char *text)
{
    if (!j->reply)
        return;
    wk_reply_result(j->reply, code, 0);
    if (code != WKIM_OK)
        snprintf(j->reply->text, sizeof(j->reply->text), "%.*s", (int)sizeof(j->reply->text) - 1,
                 text);
    wk_queue_put(j->queue, j->reply);
    wk_queue_unref(j->queue);
    j->reply = NULL;
    j->heard_ms = wk_now_ms();
}

static int backup_expect(struct job *j, wkim_queue *q, uint64_t tag)
{
    j->reply = wk_reply_new(WKIM_REPLY_CALL, tag);
    if (!j->reply)
        return wk_refuse(WKIM_ENOMEM, "no memory for a backup");
    j->queue = wk_queue_ref(q);
    pthread_cond_signal(&j->all->wake);
    return WKIM_OK;
}

/* ---- the thread ------------------------------------------------------------------------------ */

/* Waits for the reader's next call, and answers a read with the chunk.  1: it closed the stream. */
static int backup_hand_over(struct job *j)
{
    int rc;

    pthread_mutex_lock(&j->all->lock);
    while ((rc = wk_gather_renew(&j->gather)) == WKIM_OK && !j->reply) {
        if (j->lease_ms && wk_now_ms() >= j->heard_ms + j->lease_ms) {
            rc = wk_fail(&j->err, WKIM_ETIMEOUT, "the reader of the stream has gone silent");
            break;
        }
        (void)wk_cond_wait_until(&j->all->wake, &j->all->lock, wk_now_ms() + WAIT_MS);
    }
    if (rc == WKIM_OK && j->closed)
        rc = 1;
    if (rc == WKIM_OK) {
        j->offset += j->chunk.n;
        j->at_end = j->chunk.n == 0;
        wk_reply_fill(j->reply, &j->chunk, WK_REPLY_NONE);
        j->reply->answer = WK_ANSWER_BACKUP_BYTES;
        backup_answer(j, WKIM_OK, NULL);
    }
    pthread_mutex_unlock(&j->all->lock);
    return rc;
}

static int backup_emit(void *user, wkim_slice bytes)
{
    struct job *j = user;

    wk_buf_bytes(&j->chunk, bytes.p, bytes.n);
    return j->chunk.oom ? WKIM_ENOMEM : j->chunk.n < CHUNK_BYTES ? WKIM_OK : backup_hand_over(j);
}

static int backup_read(void *user, uint32_t slot, const struct wk_backup_window *window,
                       struct wk_part *p, wkim_error *err)
{
    return wk_gather_read(&((struct job *)user)->gather, slot, window, p, err);
}

static int backup_make(struct job *j)
{
    const struct wk_backup_head *head = &j->gather.head;
    const struct wk_backup_source from = { head, backup_read, j, &j->progress };
    int rc = wk_gather_begin(&j->gather, &j->err);
    const uint32_t slots = wk_backup_head_slots(head);

    if (rc != WKIM_OK)
        return rc;
    if (slots == 0)
        return wk_fail(&j->err, WKIM_ENOTFOUND, "this node has no replicas: ask another one");
    if (*j->dir)
        return wk_backup_save(&from, j->dir, (uint32_t)j->gather.node->set.node_id, j->all->reserve,
                              &j->err);
    if (slots < head->slot_count)
        return wk_fail(&j->err, WKIM_EUNSUPPORTED, WK_BACKUP_INCOMPLETE, slots, head->slot_count);
    rc = wk_backup_stream(&from, backup_emit, &j->err);
    while (rc == WKIM_OK)
        rc = backup_hand_over(j);
    return rc < 0 ? rc : WKIM_OK;
}

/* The head names the applied index of each source, so another source means another beginning.  A
 * stream that has handed out bytes cannot have one. */
static int backup_make_around_damage(struct job *j)
{
    int rc = backup_make(j);

    for (int i = 1; i < TRIES && rc != WKIM_OK && j->gather.may_retry && !j->offset; i++) {
        wk_buf_clear(&j->chunk);
        j->progress.slots = 0;
        j->err = (wkim_error){ 0 };
        rc = backup_make(j);
    }
    return rc;
}

static void *backup_main(void *arg)
{
    struct job *j = arg;
    const struct wk_log *log = &j->gather.node->log;
    const int rc = backup_make_around_damage(j);
    const uint32_t slots = j->progress.slots, slot_count = j->gather.head.slot_count;
    const bool good = rc == WKIM_OK && slots == slot_count;
    const char *dir = *j->dir ? j->dir : "-";
    char quoted[300];

    (void)pthread_setname_np(pthread_self(), "wk-backup");
    wk_gather_end(&j->gather, good);
    wk_buf_fini(&j->chunk);
    if (rc == WKIM_OK)
        wk_log(log, WK_LOG_INFO, "node", "backup_made", "dir=%s slots=%u bytes=%llu",
               wk_log_quote(quoted, sizeof(quoted), dir, strlen(dir)), slots,
               (unsigned long long)j->progress.bytes);
    else if (j->err.code != rc)
        (void)wk_fail(&j->err, rc, "%s",
                      j->gather.cancelled ? "the stream was not stored" : wkim_strerror(rc));
    if (rc == WKIM_OK && !good)
        snprintf(j->err.text, sizeof(j->err.text), WK_BACKUP_INCOMPLETE, slots, slot_count);
    if (!good)
        wk_log(log, WK_LOG_ERROR, "node", "backup_failed", "reason=%s",
               wk_log_quote(quoted, sizeof(quoted), j->err.text, strlen(j->err.text)));
    pthread_mutex_lock(&j->all->lock);
    j->done = true;
    j->all->failures += !good;
    if (rc == WKIM_OK)
        WK_REPLY_ANSWER(j->reply, BACKUP, backup, .unix_ms = j->gather.head.unix_ms,
                        .bytes = j->progress.bytes, .slots = slots, .slot_count = slot_count);
    backup_answer(j, j->gather.cancelled ? WKIM_OK : rc, j->err.text);
    pthread_mutex_unlock(&j->all->lock);
    return NULL;
}

/* ---- calls ----------------------------------------------------------------------------------- */

static int backup_unlock(struct wkim_node *n, int rc)
{
    pthread_mutex_unlock(&n->backup->lock);
    return rc;
}

/* The lock is held after WKIM_OK, and wk_node_backup_stop will see a job that starts under it. */
static int backup_lock(struct wkim_node *n)
{
    if (n && n->world)
        return wk_node_refuse_simulated("backup");
    if (n && n->remote)
        return wk_node_refuse_remote();
    if (!n || !n->backup)
        return wk_refuse(n ? WKIM_ESTOPPED : WKIM_EINVAL, "node is NULL, or not started");
    pthread_mutex_lock(&n->backup->lock);
    const int rc = wk_api_started(n);
    return rc == WKIM_OK ? rc : backup_unlock(n, rc);
}

static void backup_join(struct job *j)
{
    if (j)
        pthread_join(j->thread, NULL);
    wk_free(j);
}

static int backup_start(struct wkim_node *n, const char *dir, bool dedup, wkim_queue *q,
                        uint64_t tag)
{
    struct wk_backups *all = n->backup;
    uint64_t id;

    if (all->job && !all->job->done)
        return wk_refuse(WKIM_EBUSY, "a backup into %s is under way",
                         *all->job->dir ? all->job->dir : "a stream");
    if (wk_random_bytes(&id, sizeof(id)) != WKIM_OK)
        return wk_refuse(WKIM_EIO, "no random numbers for a backup");
    backup_join(all->job);
    struct job *j = all->job = wk_calloc(1, sizeof(*j) + strlen(dir) + 1);
    if (j) {
        j->all = all;
        j->gather.node = n;
        j->gather.head.dedup = dedup;
        j->gather.id = (id & ID_MASK) | 1;
        j->heard_ms = wk_now_ms();
        memcpy(j->dir, dir, strlen(dir) + 1);
        if ((!*dir || backup_expect(j, q, tag) == WKIM_OK) &&
            wk_thread_start(&j->thread, backup_main, j) == 0)
            return WKIM_OK;
        wk_queue_unref(j->queue);
        wkim_reply_free(j->reply);
        wk_free(j);
        all->job = NULL;
    }
    return wk_refuse(WKIM_ENOMEM, "no memory or no thread for a backup");
}

int wkim_node_backup(wkim_node *n, const char *dir, wkim_queue *q, uint64_t tag)
{
    if (!n || !dir || !*dir)
        return wk_refuse(WKIM_EINVAL, "node is NULL, or dir is empty");
    const int rc = backup_lock(n);
    return rc == WKIM_OK ? backup_unlock(n, backup_start(n, dir, false, q, tag)) : rc;
}

static int backup_open(wkim_node *n, bool dedup, uint32_t lease_ms, uint64_t *id)
{
    if (!id)
        return wk_refuse(WKIM_EINVAL, "id is NULL");
    int rc = backup_lock(n);
    if (rc != WKIM_OK)
        return rc;
    if (dedup)
        rc = wk_api_require_level(n, WK_LEVEL_4, "a backup with dedup");
    if (rc == WKIM_OK)
        rc = backup_start(n, "", dedup, NULL, 0);
    if (rc == WKIM_OK) {
        n->backup->job->lease_ms = lease_ms;
        *id = n->backup->job->gather.id;
    }
    return backup_unlock(n, rc);
}

int wkim_backup_stream_open(wkim_node *n, uint32_t lease_ms, uint64_t *id)
{
    return backup_open(n, false, lease_ms, id);
}

int wkim_backup_stream_open_dedup(wkim_node *n, uint32_t lease_ms, uint64_t *id)
{
    return backup_open(n, true, lease_ms, id);
}

/* As backup_lock, if the latest job is this stream and is open. */
static int backup_lock_stream(struct wkim_node *n, uint64_t id)
{
    const int rc = backup_lock(n);

    if (rc != WKIM_OK)
        return rc;
    struct job *j = n->backup->job;
    if (!j || *j->dir || j->gather.id != id || j->closed)
        return backup_unlock(n, wk_refuse(WKIM_ENOTFOUND, "this node has no such backup stream"));
    if (j->done)
        return backup_unlock(n, wk_refuse(j->err.code, "%s", j->err.text));
    j->heard_ms = wk_now_ms();
    return WKIM_OK;
}

int wkim_backup_stream_renew(wkim_node *n, uint64_t id)
{
    const int rc = backup_lock_stream(n, id);

    return rc == WKIM_OK ? backup_unlock(n, rc) : rc;
}

int wkim_backup_stream_read(wkim_node *n, uint64_t id, uint64_t offset, wkim_queue *q, uint64_t tag)
{
    int rc = q ? backup_lock_stream(n, id) : wk_refuse(WKIM_EINVAL, "a read needs a queue");

    if (rc != WKIM_OK)
        return rc;
    struct job *j = n->backup->job;
    if (j->reply)
        rc = wk_refuse(WKIM_EBUSY, "another read of the stream is under way");
    else if (offset != j->offset)
        rc = wk_refuse(WKIM_EINVAL, "offset: the stream is at byte %llu",
                       (unsigned long long)j->offset);
    else
        rc = backup_expect(j, q, tag);
    return backup_unlock(n, rc);
}

int wkim_backup_stream_close(wkim_node *n, uint64_t id, int stored, wkim_queue *q, uint64_t tag)
{
    int rc = backup_lock_stream(n, id);

    if (rc != WKIM_OK)
        return rc;
    struct job *j = n->backup->job;
    if (stored && !j->at_end)
        return backup_unlock(n, wk_refuse(WKIM_EINVAL, "stored: the stream has unread bytes"));
    backup_answer(j, WKIM_ESTOPPED, "the stream was closed");
    rc = backup_expect(j, q, tag);
    j->closed = true;
    j->gather.cancelled = !stored || rc != WKIM_OK;
    return backup_unlock(n, rc);
}

wkim_slice wkim_reply_backup_bytes(const wkim_reply *r)
{
    return r && r->answer == WK_ANSWER_BACKUP_BYTES ? wk_buf_slice(&r->bytes) : WK_LIT("");
}

int wkim_node_backup_status(const wkim_node *n, wkim_backup_status *out)
{
    wkim_backup_status s = WKIM_INIT(wkim_backup_status);

    if (!n || !out)
        return wk_refuse(WKIM_EINVAL, "node or out is NULL");
    if (n->backup) {
        pthread_mutex_lock(&n->backup->lock);
        const struct job *j = n->backup->job;
        s.last_good_ms = n->backup->snapshots.good_ms;
        s.failures = n->backup->failures;
        s.running = j && !j->done;
        s.bytes = j ? j->progress.bytes : 0;
        s.slots = j ? j->progress.slots : 0;
        s.slot_count = wk_cluster_slot_count(n->cluster);
        pthread_mutex_unlock(&n->backup->lock);
    }
    return WK_SIZED_OUT(out, &s, "wkim_backup_status");
}

/* ---- the node -------------------------------------------------------------------------------- */

int wk_node_backup_start(struct wkim_node *n)
{
    if (n->world || n->backup)
        return WKIM_OK;
    struct wk_backups *all = wk_calloc(1, sizeof(*all));
    if (!all)
        return WKIM_ENOMEM;
    all->reserve = (uint64_t)wkim_config_int(n->cfg, "storage.reserve");
    pthread_mutex_init(&all->lock, NULL);
    wk_cond_init(&all->wake);
    wk_snapshots_start(&all->snapshots, n);
    n->backup = all;
    return WKIM_OK;
}

void wk_node_backup_stop(struct wkim_node *n)
{
    if (!n->backup)
        return;
    pthread_mutex_lock(&n->backup->lock);
    struct job *j = n->backup->job;
    n->backup->job = NULL;
    pthread_mutex_unlock(&n->backup->lock);
    backup_join(j);
    wk_snapshots_stop(&n->backup->snapshots);
}

void wk_node_backup_free(struct wkim_node *n)
{
    if (!n->backup)
        return;
    wk_snapshots_fini(&n->backup->snapshots);
    pthread_cond_destroy(&n->backup->wake);
    pthread_mutex_destroy(&n->backup->lock);
    wk_free(n->backup);
}
