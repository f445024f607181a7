/* One run of a backup job.  The stream is verified on its way into the archive, and stays open
 * until all is stored, so the node counts only whole backups and hears of every failure.  Nothing
 * is pruned before the node has confirmed the new backup. */
#include "backup/job/archive.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "backup/file.h"
#include "backup/lost.h"
#include "base/cursor.h"
#include "base/mem.h"
#include "base/sized.h"
#include "im/file_requests.h"
#include "im/restored.h"

struct carried {
    char id[IM_FILE_ID_BYTES + 1];
    uint64_t bytes;
};

struct run {
    struct wk_archive *archive;
    const wkim_backup_job *job;
    wkim_error *err;
    struct wk_backup_file file; /* This reads the stream through job_pull. */
    int out;                    /* The archive takes the stream here. */
    wkim_slice unread;
    uint64_t offset;
    wkim_error pull_error; /* The reader sees only an end of its input. */
    FILE *carried;         /* There may be millions of struct carried, so they wait on disk. */
    uint64_t messages, restored;
    char predecessor[PATH_MAX];
    bool knows_predecessor;
};

/* ---- the messages ---------------------------------------------------------------------------- */

static int job_write(const struct run *r, wkim_slice bytes, wkim_error *err)
{
    const int rc = wk_backup_check_space(r->out, bytes.n, r->job->reserve, err);

    for (size_t done = 0; rc == WKIM_OK && done < bytes.n;) {
        const ssize_t n = write(r->out, bytes.p + done, bytes.n - done);

        if (n < 0 && errno != EINTR)
            return wk_backup_errno(err, r->archive->place);
        done += n > 0 ? (size_t)n : 0;
    }
    return rc;
}

static ssize_t job_pull(void *user, char *to, size_t cap)
{
    struct run *r = user;

    if (!r->unread.n) {
        int rc = r->job->read(r->job->user, r->offset, &r->unread);

        if (rc != WKIM_OK)
            rc = wk_fail(&r->pull_error, rc, "the node has not sent the whole backup");
        else
            rc = job_write(r, r->unread, &r->pull_error);
        if (rc != WKIM_OK || !r->unread.n) {
            r->unread.n = 0;
            return 0;
        }
        r->offset += r->unread.n;
    }
    const size_t n = r->unread.n < cap ? r->unread.n : cap;

    memcpy(to, r->unread.p, n);
    r->unread = wk_slice(r->unread.p + n, r->unread.n - n);
    return (ssize_t)n;
}

static int job_note_rows(struct run *r)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&r->file.frame));
    const uint32_t slot = wk_cursor_u32(&c);
    const uint8_t column = wk_cursor_u8(&c);
    const wkim_slice rows = wk_cursor_rest(&c);
    struct im_restore_state state;
    const int has_state = im_restored_find(column, rows, &state);
    struct carried file = { 0 };
    wkim_slice id;

    if (c.bad || slot >= r->file.head.slot_count || has_state < 0)
        return wk_backup_file_damaged(&r->file, r->err);
    if (has_state && state.phase != IM_RESTORE_OPEN)
        return wk_fail(r->err, WKIM_EAGAIN, "the cluster is being restored");
    if (has_state && slot == 0)
        r->restored = state.backup;
    r->messages += wk_backup_count_messages(column, rows);
    c = wk_cursor(rows);
    while (r->carried && im_restored_next_needed(column, &c, &id, &file.bytes)) {
        memcpy(file.id, id.p, IM_FILE_ID_BYTES);
        if (fwrite(&file, sizeof(file), 1, r->carried) != 1)
            return wk_backup_errno(r->err, r->archive->scratch);
    }
    return WKIM_OK;
}

static int job_make_list(struct run *r)
{
    char path[PATH_MAX];
    const int rc = wk_backup_path(path, r->archive->scratch, "carried", r->err);

    if (rc != WKIM_OK)
        return rc;
    r->carried = fopen(path, "w+xe");
    return r->carried && unlink(path) == 0 ? WKIM_OK : wk_backup_errno(r->err, path);
}

static int job_save_messages(struct run *r, bool files_follow)
{
    struct wk_backup_file *f = &r->file;
    int rc = r->archive->calls->begin_messages(r->archive, files_follow, &r->out);

    if (rc != WKIM_OK)
        return rc;
    FILE *stream = fopencookie(r, "r", (cookie_io_functions_t){ .read = job_pull });

    rc = stream ? wk_backup_file_take(f, stream, "the stream", r->err) : WKIM_ENOMEM;
    while (rc == WKIM_OK && (rc = wk_backup_file_read(f, r->err)) == WKIM_OK && f->frame.n)
        rc = job_note_rows(r);
    if (rc == WKIM_OK &&
        (fgetc(f->stream) != EOF || wk_backup_head_slots(&f->head) < f->head.slot_count))
        rc = wk_backup_file_damaged(f, r->err);
    wk_backup_file_close(f);
    if (r->pull_error.code)
        return wk_fail(r->err, r->pull_error.code, "%s", r->pull_error.text);
    return rc == WKIM_OK ? r->archive->calls->end_messages(r->archive) : rc;
}

/* ---- the older backups ----------------------------------------------------------------------- */

static int job_keep_predecessors(struct run *r)
{
    struct wk_archive *a = r->archive;
    const int rc = wk_keep_predecessors(a, &r->file.head, r->restored);
    const struct wk_saved *last = wk_keep_newest_predecessor(a);

    r->knows_predecessor = rc == WKIM_OK;
    if (rc != WKIM_OK || !last)
        return rc;
    a->calls->name(a, last, r->predecessor);
    wk_archive_say(a, true, "kept %s, the last backup from before this cluster began empty",
                   r->predecessor);
    return WKIM_OK;
}

/* Returns 1, 0 or an error.  An upload that has never arrived is no loss. */
static int job_has_saved(struct wk_archive *a, const struct carried *file)
{
    if (!*a->files)
        return 0;
    const int has = wk_archive_has_file(a, a->files, file->id, file->bytes);

    return has ? has : wk_listed_has(a->files, WK_FILES_AWAITED, file->id);
}

static int job_keep_last_copies(struct run *r)
{
    json_t *lost = json_object();
    struct carried file;
    int rc = WKIM_OK;

    if (fseek(r->carried, 0, SEEK_SET) != 0)
        rc = wk_backup_errno(r->err, r->archive->scratch);
    while (rc == WKIM_OK && fread(&file, sizeof(file), 1, r->carried) == 1) {
        const int has = job_has_saved(r->archive, &file);

        if (has < 0)
            rc = has;
        else if (!has && json_object_set_new(lost, file.id, json_integer((json_int_t)file.bytes)))
            rc = wk_fail(r->err, WKIM_ENOMEM, "no memory to list the lost attachments");
    }
    if (rc == WKIM_OK && ferror(r->carried))
        rc = wk_backup_errno(r->err, r->archive->scratch);
    if (rc == WKIM_OK && json_object_size(lost))
        wk_archive_say(r->archive, true, "the backup lacks %zu attachments that messages carry",
                       json_object_size(lost));
    if (rc == WKIM_OK)
        rc = wk_keep_last_copies(r->archive, lost);
    json_decref(lost);
    return rc;
}

/* ---- a run ----------------------------------------------------------------------------------- */

static void job_close_list(struct run *r)
{
    if (r->carried)
        (void)fclose(r->carried);
    r->carried = NULL;
}

static int job_publish(struct run *r, bool is_whole)
{
    job_close_list(r);
    return r->archive->calls->publish ? r->archive->calls->publish(r->archive, is_whole) : WKIM_OK;
}

static int job_keep_only_messages(struct run *r, int rc)
{
    const wkim_error cause = *r->err;

    if (job_publish(r, false) != WKIM_OK)
        return wk_fail(r->err, rc, "%s", cause.text);
    if (r->job->dir)
        wk_archive_say(r->archive, true,
                       "the attachments were not saved, so no backup is pruned. If you save them "
                       "in another way, give --no-files");
    return wk_fail(r->err, rc, "only the messages were saved: %.200s", cause.text);
}

/* restic finds out by itself what is new. */
static void job_say_counts(const struct run *r, const wkim_backup_files *files)
{
    char of_them[50] = "";

    if (files->files && !r->job->restic)
        (void)snprintf(of_them, sizeof(of_them), ", %" PRIu64 " of them new", files->copied);
    wk_archive_say(r->archive, false, "%" PRIu64 " messages, %" PRIu64 " attachments%s",
                   r->messages, files->files, of_them);
    if (files->damaged)
        wk_archive_say(r->archive, true,
                       "%" PRIu64 " damaged attachments were left out: see `status`",
                       files->damaged);
}

/* `place` is what the callback `open` has said.  Only a bucket's files are no backup's concern. */
static int job_store(struct run *r, bool wants_files, const char *place)
{
    struct wk_archive *a = r->archive;
    const char *files_dir = wants_files && place && *place ? place : NULL;
    const bool has_older = a->calls->lock;
    wkim_backup_files files = WKIM_INIT(wkim_backup_files);
    int rc = has_older ? a->calls->list(a) : WKIM_OK;

    if (rc == WKIM_OK && has_older && wants_files && (files_dir || !place))
        rc = job_make_list(r);
    if (rc == WKIM_OK)
        rc = job_save_messages(r, files_dir != NULL);
    if (rc == WKIM_OK && has_older)
        rc = job_keep_predecessors(r);
    if (rc == WKIM_OK && files_dir && (rc = a->calls->save_files(a, files_dir, &files)) != WKIM_OK)
        return job_keep_only_messages(r, rc);
    if (rc == WKIM_OK && r->carried)
        rc = job_keep_last_copies(r);
    if (rc == WKIM_OK)
        rc = job_publish(r, true);
    if (rc == WKIM_OK)
        job_say_counts(r, &files);
    return rc;
}

/* The stream is opened even if the archive cannot be used, so that the node hears of it. */
static int job_run(struct run *r)
{
    const wkim_backup_job *job = r->job;
    const bool has_place_for_files = job->dir || job->restic || job->files_to;
    const wkim_backup_options how = { .size = sizeof(how),
                                      .files = has_place_for_files && !job->no_files,
                                      .dedup = job->restic != NULL };
    const char *files_dir = NULL;
    int rc = r->archive->calls->lock ? r->archive->calls->lock(r->archive) : WKIM_OK;

    if (rc == WKIM_EBUSY)
        return rc;
    const int opened = job->open(job->user, &how, &files_dir);

    if (opened != WKIM_OK)
        return rc != WKIM_OK ? rc : wk_fail(r->err, opened, "the node has not begun a backup");
    if (rc == WKIM_OK)
        rc = job_store(r, how.files, files_dir);
    if (rc != WKIM_OK && r->err->code != rc)
        (void)wk_fail(r->err, rc, "%s", wkim_strerror(rc));
    const int closed = job->close(job->user, rc == WKIM_OK ? NULL : r->err->text,
                                  r->knows_predecessor ? r->predecessor : NULL);

    if (rc == WKIM_OK && closed != WKIM_OK)
        return wk_fail(r->err, closed, "the node has not confirmed the backup");
    return rc == WKIM_OK ? wk_keep_prune(r->archive) : rc;
}

static int job_open_archive(struct wk_archive **out, const wkim_backup_job *job, wkim_error *err)
{
    if (job->dir ? job->restic || !*job->dir : !job->restic && (job->fd < 0 || job->fd > INT_MAX))
        return wk_fail(err, WKIM_EINVAL, "a backup job needs one of dir, restic and fd");
    if (job->dir)
        *out = wk_archive_in_folder(job, err);
    else
        *out = job->restic ? wk_archive_in_restic(job, err) : wk_archive_in_output(job, err);
    return *out ? WKIM_OK : wk_fail(err, WKIM_ENOMEM, "no memory for a backup job");
}

/* The error is the call's own until its end, because callbacks may set that of the thread. */
static int job_end(struct wk_archive *a, int rc, const wkim_error *err)
{
    if (a) {
        wk_free(a->older);
        a->calls->free(a);
    }
    return rc == WKIM_OK ? rc : wk_refuse(rc, "%s", err->text);
}

int wkim_backup_job_run(const wkim_backup_job *job)
{
    wkim_backup_job j;
    wkim_error err = { 0 };
    struct wk_archive *a = NULL;
    int rc = WK_SIZED_IN(&j, job, "wkim_backup_job");

    if (rc != WKIM_OK)
        return rc;
    if (!j.open || !j.read || !j.fetch || !j.close || (j.dir && !j.keep))
        return wk_refuse(WKIM_EINVAL, "a backup job needs its callbacks, and dir needs keep");
    struct run *r = wk_calloc(1, sizeof(*r));

    if (!r)
        return wk_refuse(WKIM_ENOMEM, "no memory for a backup job");
    rc = job_open_archive(&a, &j, &err);
    if (rc == WKIM_OK) {
        r->archive = a;
        r->job = &j;
        r->err = &err;
        rc = job_run(r);
    }
    job_close_list(r);
    wk_free(r);
    return job_end(a, rc, &err);
}

static int job_find_newest(struct wk_archive *a, char **name)
{
    const struct wk_saved *last = wk_keep_newest_predecessor(a);
    char newest[PATH_MAX], other[PATH_MAX];
    size_t n = a->count;

    while (n && !*a->older[n - 1].messages)
        n--;
    if (!n)
        return wk_fail(a->err, WKIM_ENOTFOUND, "there is no complete backup in %.200s",
                       a->job->dir ? a->job->dir : "the repository");
    a->calls->name(a, &a->older[n - 1], newest);
    if (!last || last == &a->older[n - 1])
        return (*name = wk_strdup(newest)) ? WKIM_OK : wk_fail(a->err, WKIM_ENOMEM, "no memory");
    a->calls->name(a, last, other);
    const size_t skip = a->job->dir ? strlen(other) - strlen(last->messages) : 0;

    return wk_fail(a->err, WKIM_ECONFLICT,
                   "the newest backup, %.48s, is of a cluster that began empty. The last one from "
                   "before that is %.48s. Name the one to restore",
                   newest + skip, other + skip);
}

int wkim_backup_job_newest(const wkim_backup_job *job, char **name)
{
    wkim_backup_job j;
    wkim_error err = { 0 };
    struct wk_archive *a = NULL;
    int rc = WK_SIZED_IN(&j, job, "wkim_backup_job");

    if (rc != WKIM_OK)
        return rc;
    if (!name || (!j.dir && !j.restic))
        return wk_refuse(WKIM_EINVAL, "name is NULL, or the job has neither dir nor restic");
    *name = NULL;
    rc = job_open_archive(&a, &j, &err);
    if (rc == WKIM_OK)
        rc = a->calls->list(a);
    if (rc == WKIM_OK)
        rc = job_find_newest(a, name);
    return job_end(a, rc, &err);
}
