/* A backup, on a thread of its own: backup_gather.c supplies the rows, and lib/backup writes them
 * into a file or hands them to the reader of a stream. */
#include "node/reply.h"
#include <stdio.h>
#include <stdlib.h>
#include "backup/draft.h"
#include "backup/files.h"
#include "base/folder.h"
#include "base/thread.h"
#include "im/tenure.h"
#include "node/backup/backup_gather.h"
#include "node/backup/backup_source.h"
#include "node/data.h"
#include "node/files/check.h"
#include "node/files/dir.h"

#define CHUNK_BYTES (1u << 20)
#define FAILED_MARK "BACKUP_FAILED" /* when a backup with files began that has not succeeded */
#define PREDECESSOR_FILE "BACKUP_PREDECESSOR" /* a struct predecessor, as a line of text */
#define PREDECESSOR_MS (UINT64_C(7) * 24 * 3600 * 1000)
#define WAIT_MS 200
#define TRIES 8 /* each avoids the damaged replicas that the earlier ones met */
#define ID_MASK ((UINT64_C(1) << 53) - 1) /* exact as a JSON number */

struct job {
    struct wk_backups *all;
    struct wk_backup_gather gather;
    pthread_t thread;
    struct wk_backup_progress progress;
    struct wk_buf chunk; /* what the stream's next read gets */
    wkim_error err;      /* other threads read it once `done` is set */
    bool with_files;
    const char *previous; /* behind `dir`; may be empty */
    struct wk_backup_draft draft; /* of a backup into `dir` */
    struct wk_files_source source;
    struct wk_share share; /* the files of the folder that this backup verifies */
    wkim_backup_files files;
    /* Under the lock. */
    bool asks_files; /* the call that waits wants file_name from file_offset, and not the stream */
    char file_name[IM_FILE_ID_BYTES + 8];
    uint64_t file_offset;
    struct wkim_reply *reply; /* of the one call that waits, or NULL */
    struct wkim_queue *queue;
    uint64_t offset, lease_ms, heard_ms;
    bool at_end, closed, done;
    char reader_error[200]; /* why the reader has cancelled the stream; may be empty */
    char dir[]; /* empty: a stream */
};

/* What the backup job has last said.  If later jobs ask other nodes, it ends after a while. */
struct predecessor {
    uint64_t told_ms;
    char name[200]; /* empty: there is none */
};

struct wk_backups {
    struct wk_snapshots snapshots;
    pthread_mutex_t lock;
    pthread_cond_t wake;
    struct job *job; /* the latest */
    uint64_t failures, reserve;
    uint64_t failed_ms; /* when the latest failed backup with files began; 0: none */
    wkim_error failure; /* of that one */
    struct predecessor predecessor;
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

static uint64_t backup_visit(void *user, const char *id)
{
    struct job *j = user;

    if (!j->share.round)
        j->share = wk_file_check_next_share(j->gather.node);
    return wk_file_check_one(j->gather.node, id, &j->share);
}

/* The copier asks for the label of each file that it is about to copy.  It would leave a damaged
 * one out, so the node must know of that too. */
static void backup_verify_if_copied(const struct job *j, const char *name)
{
    char id[IM_FILE_ID_BYTES + 1] = "";

    if (strlen(name) <= IM_FILE_ID_BYTES || !im_is_file_id(wk_slice(name, IM_FILE_ID_BYTES)))
        return;
    memcpy(id, name, IM_FILE_ID_BYTES);
    (void)wk_file_check_one(j->gather.node, id, NULL);
}

/* A wkim_backup_fetch_fn for the node's folder, which answers in the chunk. */
static int backup_fetch(void *user, const char *name, uint64_t offset, wkim_slice *bytes)
{
    struct job *j = user;

    *bytes = WK_LIT("");
    if (!j->source.root)
        return WKIM_OK;
    const struct wk_file_state folder = wk_file_dir_state(j->gather.node->file_dir);
    int rc = wk_gather_renew(&j->gather);

    if (rc == WKIM_OK && (folder.trouble == WK_FILES_DIFFER || folder.trouble == WK_FILES_HUNG))
        rc = wk_fail(&j->err, WKIM_EIO, "the attachments cannot be saved: %s", folder.cause);
    if (rc == WKIM_OK)
        backup_verify_if_copied(j, name);
    if (rc == WKIM_OK)
        rc = wk_files_read(&j->source, name, offset, &j->chunk, &j->err);
    *bytes = wk_buf_slice(&j->chunk);
    return rc;
}

/* After the messages, so that each of them has its file. */
static int backup_save_files(struct job *j)
{
    char previous[PATH_MAX];
    const wkim_backup_copy_options how = { .fetch = backup_fetch, .user = j,
                                           .to = j->draft.files,
                                           .previous = *j->previous ? previous : NULL,
                                           .reserve = j->all->reserve };
    int rc = wk_backup_path(previous, j->previous, WK_BACKUP_FILES, &j->err);

    if (rc == WKIM_OK)
        rc = wk_files_copy(&how, &j->files, &j->err);
    const wkim_error cause = j->err;

    if ((rc != WKIM_ENOSPC && rc != WKIM_EIO) ||
        wk_backup_draft_keep_messages(&j->draft, NULL) != WKIM_OK)
        return rc;
    const char *slash = strrchr(j->draft.folder, '/');

    return wk_fail(&j->err, rc, "only the messages were saved, in %.60s: %.160s",
                   slash ? slash + 1 : j->draft.folder, cause.text);
}

static int backup_save(struct job *j, const struct wk_backup_source *from)
{
    j->draft = (struct wk_backup_draft){ .file.reserve = j->all->reserve };
    int rc =
        wk_backup_draft_begin(&j->draft, j->dir, (uint32_t)j->gather.node->set.node_id, &j->err);

    if (rc == WKIM_OK)
        rc = wk_backup_save(from, &j->draft.file, &j->err);
    if (rc == WKIM_OK && j->source.root)
        rc = backup_save_files(j);
    if (rc == WKIM_OK)
        rc = wk_backup_draft_publish(&j->draft, &j->err);
    wk_backup_draft_end(&j->draft);
    return rc;
}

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
    if (rc == WKIM_OK && j->asks_files && !j->closed) { /* until the answer, the request stays */
        wkim_slice bytes;

        pthread_mutex_unlock(&j->all->lock);
        rc = backup_fetch(j, j->file_name, j->file_offset, &bytes);
        pthread_mutex_lock(&j->all->lock);
    }
    if (rc == WKIM_OK && j->closed)
        rc = 1;
    if (rc == WKIM_OK && !j->asks_files) {
        j->offset += j->chunk.n;
        j->at_end = j->chunk.n == 0;
    }
    if (rc == WKIM_OK) {
        j->asks_files = false;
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
        return backup_save(j, &from);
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
        j->progress.messages = 0;
        j->err = (wkim_error){ 0 };
        rc = backup_make(j);
    }
    return rc;
}

/* A folder that has no attachments yet cannot be left out. */
static enum wkim_left_out backup_left_out(const struct job *j)
{
    const wkim_node *n = j->gather.node;
    struct wk_files_source folder = { .root = wk_file_dir_path(n) };
    struct wk_buf page = WK_BUF_INIT;

    if (!folder.root)
        return wk_files_place(n->cfg);
    if (j->with_files)
        return WKIM_LEFT_OUT_NOTHING;
    const bool is_empty = wk_file_dir_state(n->file_dir).trouble != WK_FILES_HUNG &&
                          wk_files_read(&folder, "", 0, &page, &(wkim_error){ 0 }) == WKIM_OK &&
                          !page.n;

    wk_files_source_fini(&folder);
    wk_buf_fini(&page);
    return is_empty ? WKIM_LEFT_OUT_NOTHING : WKIM_LEFT_OUT_FOLDER;
}

/* Whether a backup that has succeeded becomes the last good one. */
static bool backup_counts(const struct job *j)
{
    return j->progress.slots == j->gather.head.slot_count &&
           j->files.left_out != WKIM_LEFT_OUT_FOLDER;
}

/* A name that is taken is the caller's mistake, and nothing for the verdict. */
static bool backup_was_refused(const struct job *j, int rc)
{
    return *j->dir && rc == WKIM_EEXIST;
}

static void backup_save_predecessor(struct job *j)
{
    char line[sizeof(j->all->predecessor.name) + 30];

    pthread_mutex_lock(&j->all->lock);
    const struct predecessor p = j->all->predecessor;

    pthread_mutex_unlock(&j->all->lock);
    (void)snprintf(line, sizeof(line), "%llu %s\n", (unsigned long long)p.told_ms, p.name);
    if (p.told_ms)
        (void)wk_folder_put(j->gather.node->data_dir, PREDECESSOR_FILE, wk_str(line));
}

/* The mark is written first, so that the verdict also shows a backup whose node was killed. */
static int backup_make_whole(struct job *j, uint64_t began_ms)
{
    const wkim_node *n = j->gather.node;

    if (j->with_files)
        (void)wk_mark_write(n->data_dir, FAILED_MARK, &began_ms, &(wkim_error){ 0 });
    const int rc = backup_make_around_damage(j);

    wk_files_source_fini(&j->source);
    if (j->with_files) /* A reader that sees the folder itself, such as restic, lists nothing. */
        wk_file_check_ask(j->gather.node,
                          j->source.is_listed ? WK_FILE_PASS_RECORDS : WK_FILE_PASS_SHARE);
    if (rc != WKIM_OK && j->gather.cancelled && *j->reader_error) {
        (void)wk_fail(&j->err, rc, "%s", j->reader_error);
        (void)wk_mark_write(n->data_dir, FAILED_MARK, &began_ms, &(wkim_error){ 0 });
    }
    if (backup_was_refused(j, rc))
        (void)wk_mark_write(n->data_dir, FAILED_MARK, j->all->failed_ms ? &j->all->failed_ms : NULL,
                            &(wkim_error){ 0 });
    backup_save_predecessor(j);
    if (rc == WKIM_OK)
        j->files.left_out = backup_left_out(j);
    if (rc == WKIM_OK && backup_counts(j) && (j->with_files || j->all->failed_ms))
        (void)wk_mark_write(n->data_dir, FAILED_MARK, NULL, &(wkim_error){ 0 });
    return rc;
}

static void *backup_main(void *arg)
{
    struct job *j = arg;
    const struct wk_log *log = &j->gather.node->log;
    const uint64_t began_ms = wk_clock_wall_ms(j->gather.node->clock);
    const int rc = backup_make_whole(j, began_ms);
    const uint32_t slots = j->progress.slots, slot_count = j->gather.head.slot_count;
    const bool good = rc == WKIM_OK && slots == slot_count;
    const char *dir = *j->dir ? j->dir : "-";
    char quoted[300];

    (void)pthread_setname_np(pthread_self(), "wk-backup");
    wk_gather_end(&j->gather, good && backup_counts(j));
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
    if ((j->with_files && !backup_was_refused(j, rc)) || *j->reader_error ||
        (good && backup_counts(j))) {
        j->all->failed_ms = good ? 0 : began_ms;
        j->all->failure = j->err;
    }
    if (rc == WKIM_OK)
        WK_REPLY_ANSWER(j->reply, BACKUP, backup, .unix_ms = j->gather.head.unix_ms,
                        .bytes = j->progress.bytes, .slots = slots, .slot_count = slot_count,
                        .messages = j->progress.messages);
    if (rc == WKIM_OK)
        j->reply->u.backup_files.files = j->files;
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

static int backup_start(struct wkim_node *n, const wkim_backup_options *o, wkim_queue *q,
                        uint64_t tag)
{
    const char *dir = o->dir ? o->dir : "", *previous = o->previous ? o->previous : "";
    struct wk_backups *all = n->backup;
    uint64_t id;

    if (im_is_rehearsal(n->im))
        return wk_refuse(WKIM_EUNSUPPORTED, "a rehearsal makes no backups, because they could "
                                            "displace those of the original");
    if (all->job && !all->job->done)
        return wk_refuse(WKIM_EBUSY, "a backup into %s is under way",
                         *all->job->dir ? all->job->dir : "a stream");
    if (wk_random_bytes(&id, sizeof(id)) != WKIM_OK)
        return wk_refuse(WKIM_EIO, "no random numbers for a backup");
    backup_join(all->job);
    struct job *j = all->job = wk_calloc(1, sizeof(*j) + strlen(dir) + strlen(previous) + 2);
    if (j) {
        j->all = all;
        j->gather.node = n;
        j->gather.head.dedup = o->dedup;
        j->lease_ms = o->lease_ms;
        j->with_files = o->files;
        j->source.root = o->files ? wk_file_dir_path(n) : NULL;
        j->source.visit = backup_visit;
        j->source.user = j;
        j->files.size = sizeof(j->files);
        j->previous = memcpy(j->dir + strlen(dir) + 1, previous, strlen(previous) + 1);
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

int wkim_node_backup_with(wkim_node *n, const wkim_backup_options *options, wkim_queue *q,
                          uint64_t tag)
{
    wkim_backup_options o;
    int rc = WK_SIZED_IN(&o, options, "wkim_backup_options");

    if (rc != WKIM_OK)
        return rc;
    if (!n || !o.dir || !*o.dir)
        return wk_refuse(WKIM_EINVAL, "node is NULL, or dir is empty");
    if (o.dedup || o.lease_ms)
        return wk_refuse(WKIM_EINVAL, "dedup and lease_ms need a stream");
    if (o.no_files && (o.files || o.previous))
        return wk_refuse(WKIM_EINVAL, "a backup without attachments takes no files or previous");
    o.files = !o.no_files;
    rc = backup_lock(n);
    return rc == WKIM_OK ? backup_unlock(n, backup_start(n, &o, q, tag)) : rc;
}

int wkim_node_backup(wkim_node *n, const char *dir, wkim_queue *q, uint64_t tag)
{
    const wkim_backup_options o = { .size = sizeof(o), .dir = dir };

    return wkim_node_backup_with(n, &o, q, tag);
}

int wkim_backup_stream_open_with(wkim_node *n, const wkim_backup_options *options, uint64_t *id)
{
    wkim_backup_options o;
    int rc = WK_SIZED_IN(&o, options, "wkim_backup_options");

    if (rc != WKIM_OK)
        return rc;
    if (!id)
        return wk_refuse(WKIM_EINVAL, "id is NULL");
    if (o.dir || o.previous || (o.files && o.no_files))
        return wk_refuse(WKIM_EINVAL, "a stream takes no dir, previous, or files with no_files");
    rc = backup_lock(n);
    if (rc != WKIM_OK)
        return rc;
    rc = backup_start(n, &o, NULL, 0);
    if (rc == WKIM_OK)
        *id = n->backup->job->gather.id;
    return backup_unlock(n, rc);
}

int wkim_backup_stream_open(wkim_node *n, uint32_t lease_ms, uint64_t *id)
{
    const wkim_backup_options o = { .size = sizeof(o), .lease_ms = lease_ms };

    return wkim_backup_stream_open_with(n, &o, id);
}

int wkim_backup_stream_open_dedup(wkim_node *n, uint32_t lease_ms, uint64_t *id)
{
    const wkim_backup_options o = { .size = sizeof(o), .dedup = 1, .lease_ms = lease_ms };

    return wkim_backup_stream_open_with(n, &o, id);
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

int wkim_backup_stream_files(wkim_node *n, uint64_t id, const char *name, uint64_t offset,
                             wkim_queue *q, uint64_t tag)
{
    int rc = q && name ? backup_lock_stream(n, id) : wk_refuse(WKIM_EINVAL, "q or name is NULL");

    if (rc != WKIM_OK)
        return rc;
    struct job *j = n->backup->job;
    if (j->reply)
        rc = wk_refuse(WKIM_EBUSY, "another read of the stream is under way");
    else if (!j->with_files || !j->at_end || strlen(name) >= sizeof(j->file_name))
        rc = wk_refuse(WKIM_EINVAL, "the stream was opened without files or has unread bytes, or "
                                    "the name is too long");
    else
        rc = backup_expect(j, q, tag);
    if (rc == WKIM_OK) {
        j->asks_files = true;
        j->file_offset = offset;
        memcpy(j->file_name, name, strlen(name) + 1);
    }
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

void wk_node_backup_note(wkim_node *n, uint64_t id, wkim_slice error, const wkim_slice *predecessor)
{
    if (backup_lock_stream(n, id) != WKIM_OK)
        return;
    struct predecessor *p = &n->backup->predecessor;
    struct job *j = n->backup->job;

    if (error.n)
        (void)snprintf(j->reader_error, sizeof(j->reader_error), "%.*s", (int)error.n, error.p);
    if (predecessor && (predecessor->n || *p->name)) {
        p->told_ms = wk_clock_wall_ms(n->clock);
        (void)snprintf(p->name, sizeof(p->name), "%.*s", (int)predecessor->n, predecessor->p);
    }
    (void)backup_unlock(n, WKIM_OK);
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

bool wk_node_backup_has_failed(const struct wkim_node *n, wkim_error *why)
{
    if (!n->backup)
        return false;
    pthread_mutex_lock(&n->backup->lock);
    const bool failed = n->backup->failed_ms > n->backup->snapshots.good_ms;

    *why = n->backup->failure;
    pthread_mutex_unlock(&n->backup->lock);
    return failed;
}

bool wk_node_backup_has_predecessor(const struct wkim_node *n, char *name, size_t cap)
{
    if (!n->backup)
        return false;
    pthread_mutex_lock(&n->backup->lock);
    const struct predecessor *p = &n->backup->predecessor;
    const bool has = *p->name && n->backup->snapshots.good_ms < p->told_ms + PREDECESSOR_MS;

    (void)snprintf(name, cap, "%s", p->name);
    pthread_mutex_unlock(&n->backup->lock);
    return has;
}

static void backup_load_predecessor(const char *data_dir, struct predecessor *p)
{
    struct wk_buf line = WK_BUF_INIT;
    const bool has = wk_folder_get(data_dir, PREDECESSOR_FILE, &line);
    char *name;

    wk_buf_u8(&line, 0);
    if (has && !line.oom) {
        p->told_ms = strtoull((const char *)line.p, &name, 10);
        name += *name == ' ';
        (void)snprintf(p->name, sizeof(p->name), "%.*s", (int)strcspn(name, "\n"), name);
    }
    wk_buf_fini(&line);
}

int wk_node_backup_start(struct wkim_node *n)
{
    if (n->world || n->backup)
        return WKIM_OK;
    struct wk_backups *all = wk_calloc(1, sizeof(*all));
    if (!all)
        return WKIM_ENOMEM;
    all->reserve = (uint64_t)wkim_config_int(n->cfg, "storage.reserve");
    if (wk_mark_read(n->data_dir, FAILED_MARK, &all->failed_ms, NULL) > 0)
        (void)wk_fail(&all->failure, WKIM_ESTOPPED, "it had not succeeded when the node ended");
    backup_load_predecessor(n->data_dir, &all->predecessor);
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
