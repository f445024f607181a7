/* An archive in a folder.  It touches only these names:
 *
 *   auto-<time>/             cluster.backup, files/, and an empty file for each pin
 *   incomplete-auto-<time>/  the messages of the latest run whose attachments have failed
 *   .unfinished/             the backup that is being written or deleted
 *   .lock */
#include "backup/job/archive.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "backup/file.h"
#include "backup/files.h"
#include "base/clock.h"
#include "base/folder.h"
#include "base/mem.h"

#define COMPLETE "auto-"
#define INCOMPLETE "incomplete-auto-"
#define TIME_PATTERN "[0-9]*-[0-9][0-9]-[0-9][0-9]T[0-9][0-9][0-9][0-9][0-9][0-9].[0-9][0-9][0-9]Z"
#define TIME_BYTES 22
#define MESSAGES "cluster" WK_BACKUP_ENDING

static const struct {
    enum wk_pin pin;
    const char *name;
} pin_files[] = { { WK_PIN_LAST_COPY, "keep-last-copy" },
                  { WK_PIN_PREDECESSOR, "keep-predecessor" } };

struct folder {
    struct wk_archive archive;
    char dir[PATH_MAX / 2]; /* So the names above always fit. */
    char published[WK_SAVED_NAME_BYTES];
    int lock, messages;
};

static void folder_path(const struct wk_archive *a, const char *backup, const char *part,
                        char out[PATH_MAX])
{
    (void)snprintf(out, PATH_MAX, "%s/%.100s%s%.100s", ((const struct folder *)a)->dir, backup,
                   *part ? "/" : "", part);
}

static void folder_name(struct wk_archive *a, const struct wk_saved *s, char out[PATH_MAX])
{
    folder_path(a, s->messages, "", out);
}

static int folder_find(struct folder *f)
{
    char path[PATH_MAX];

    if (!realpath(f->archive.job->dir, path))
        return wk_backup_errno(f->archive.err, f->archive.job->dir);
    if (strlen(path) >= sizeof(f->dir))
        return wk_fail(f->archive.err, WKIM_ETOOBIG, "the backups' path has more than %zu bytes",
                       sizeof(f->dir) - 1);
    memcpy(f->dir, path, strlen(path) + 1);
    return WKIM_OK;
}

static int folder_lock(struct wk_archive *a)
{
    struct folder *f = (struct folder *)a;
    char path[PATH_MAX];
    int rc = wk_backup_folder_make(a->job->dir, a->err);

    if (rc == WKIM_OK)
        rc = folder_find(f);
    if (rc != WKIM_OK)
        return rc;
    folder_path(a, ".lock", "", path);
    f->lock = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    return f->lock < 0 ? wk_backup_errno(a->err, path) : wk_archive_lock(a, f->lock, f->dir);
}

/* Calls `each` with the names that are this prefix and a time. */
static int folder_each(struct wk_archive *a, const char *prefix,
                       int (*each)(struct wk_archive *a, const char *name))
{
    const char *dir = ((struct folder *)a)->dir;
    const size_t n = strlen(prefix);
    DIR *d = opendir(dir);
    int rc = WKIM_OK, error = 0;

    if (!d)
        return wk_backup_errno(a->err, dir);
    for (const struct dirent *e; rc == WKIM_OK && (e = wk_folder_next(d, &error));) {
        if (strlen(e->d_name) == n + TIME_BYTES && strncmp(e->d_name, prefix, n) == 0 &&
            fnmatch(TIME_PATTERN, e->d_name + n, 0) == 0)
            rc = each(a, e->d_name);
    }
    closedir(d);
    errno = error;
    return error ? wk_backup_errno(a->err, dir) : rc;
}

/* Returns 1, 0 or an error. */
static int folder_has(struct wk_archive *a, const char *backup, const char *part)
{
    char path[PATH_MAX];

    folder_path(a, backup, part, path);
    const int has = wk_folder_has(path);

    return has < 0 ? wk_backup_errno(a->err, path) : has;
}

static int folder_add(struct wk_archive *a, const char *name)
{
    struct wk_saved *s = wk_archive_add(a);

    if (!s)
        return WKIM_ENOMEM;
    memcpy(s->messages, name, strlen(name) + 1);
    int has = folder_has(a, name, WK_BACKUP_FILES);

    if (has > 0)
        memcpy(s->files, name, strlen(name) + 1);
    for (size_t i = 0; has >= 0 && i < sizeof(pin_files) / sizeof(*pin_files); i++) {
        has = folder_has(a, name, pin_files[i].name);
        s->pins |= has > 0 ? pin_files[i].pin : 0;
    }
    return has < 0 ? has : WKIM_OK;
}

static int folder_compare(const void *x, const void *y)
{
    return strcmp(((const struct wk_saved *)x)->messages, ((const struct wk_saved *)y)->messages);
}

static int folder_list(struct wk_archive *a)
{
    int rc = folder_find((struct folder *)a);

    if (rc == WKIM_OK)
        rc = folder_each(a, COMPLETE, folder_add);
    if (a->count)
        qsort(a->older, a->count, sizeof(*a->older), folder_compare);
    return rc;
}

/* ---- the new backup -------------------------------------------------------------------------- */

static int folder_begin_messages(struct wk_archive *a, bool files_follow, int *fd)
{
    struct folder *f = (struct folder *)a;
    char path[PATH_MAX];
    const int rc = wk_backup_path(path, a->scratch, MESSAGES, a->err);

    (void)files_follow;
    if (rc != WKIM_OK)
        return rc;
    *fd = f->messages = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return *fd < 0 ? wk_backup_errno(a->err, path) : WKIM_OK;
}

static int folder_end_messages(struct wk_archive *a)
{
    return fsync(((struct folder *)a)->messages) == 0 ? WKIM_OK
                                                      : wk_backup_errno(a->err, a->scratch);
}

static int folder_save_files(struct wk_archive *a, const char *files_dir, wkim_backup_files *out)
{
    char previous[PATH_MAX];
    size_t n = a->count;

    (void)files_dir;
    while (n && !*a->older[n - 1].files)
        n--;
    if (n)
        folder_path(a, a->older[n - 1].files, WK_BACKUP_FILES, previous);
    return wk_archive_fetch_files(a, NULL, n ? previous : NULL, out);
}

/* It loses its name first, because half of a backup must not look like a whole one. */
static int folder_remove(struct wk_archive *a, const char *name)
{
    char path[PATH_MAX];

    folder_path(a, name, "", path);
    if (rename(path, a->scratch) != 0 || !wk_folder_sync(((struct folder *)a)->dir) ||
        !wk_folder_remove(a->scratch))
        return wk_backup_errno(a->err, path);
    return WKIM_OK;
}

static int folder_remove_if_replaced(struct wk_archive *a, const char *name)
{
    return strcmp(name, ((struct folder *)a)->published) == 0 ? WKIM_OK : folder_remove(a, name);
}

static int folder_publish(struct wk_archive *a, bool is_whole)
{
    struct folder *f = (struct folder *)a;
    const uint64_t now_ms = wk_wall_ms();
    char when[24] = "", path[PATH_MAX];
    struct tm tm;

    if (gmtime_r(&(time_t){ (time_t)(now_ms / 1000) }, &tm))
        (void)strftime(when, sizeof(when), "%Y-%m-%dT%H%M%S", &tm);
    (void)snprintf(f->published, sizeof(f->published), "%s%s.%03uZ",
                   is_whole ? COMPLETE : INCOMPLETE, when, (unsigned)(now_ms % 1000));
    folder_path(a, f->published, "", path);
    if (!is_whole && wk_folder_has(a->files) > 0 && !wk_folder_remove(a->files))
        return wk_backup_errno(a->err, a->files);
    if (!wk_folder_sync(a->scratch) || rename(a->scratch, path) != 0 || !wk_folder_sync(f->dir))
        return wk_backup_errno(a->err, path);
    wk_archive_say(a, false, "wrote %s", path);
    return folder_each(a, INCOMPLETE, folder_remove_if_replaced);
}

/* ---- the older ones -------------------------------------------------------------------------- */

static int folder_read_head(struct wk_archive *a, const struct wk_saved *s,
                            struct wk_backup_head *out)
{
    char path[PATH_MAX];

    folder_path(a, s->messages, MESSAGES, path);
    const int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0)
        return wk_backup_errno(a->err, path);
    const int rc = wk_backup_read_head(fd, path, out, a->err);

    close(fd);
    return rc;
}

static int folder_strike_files(struct wk_archive *a, const struct wk_saved *s, json_t *wanted)
{
    char files[PATH_MAX];
    const char *id;
    json_t *bytes;
    void *next;

    folder_path(a, s->files, WK_BACKUP_FILES, files);
    json_object_foreach_safe(wanted, next, id, bytes)
    {
        const int has = wk_archive_has_file(a, files, id, (uint64_t)json_integer_value(bytes));

        if (has < 0)
            return has;
        if (has)
            (void)json_object_del(wanted, id);
    }
    return WKIM_OK;
}

static int folder_pin(struct wk_archive *a, const struct wk_saved *s, unsigned pins)
{
    char backup[PATH_MAX], path[PATH_MAX];

    folder_name(a, s, backup);
    for (size_t i = 0; i < sizeof(pin_files) / sizeof(*pin_files); i++) {
        const bool is_on = pins & pin_files[i].pin, was_on = s->pins & pin_files[i].pin;

        folder_path(a, s->messages, pin_files[i].name, path);
        if (is_on && !was_on && !wk_folder_put(backup, pin_files[i].name, WK_LIT("")))
            return wk_backup_errno(a->err, path);
        if (was_on && !is_on && unlink(path) != 0)
            return wk_backup_errno(a->err, path);
    }
    return WKIM_OK;
}

static int folder_prune(struct wk_archive *a, const struct wk_saved *s)
{
    const int rc = folder_remove(a, s->messages);

    if (rc == WKIM_OK)
        wk_archive_say(a, false, "pruned %s/%s", ((struct folder *)a)->dir, s->messages);
    return rc;
}

static void folder_free(struct wk_archive *a)
{
    struct folder *f = (struct folder *)a;

    if (f->messages >= 0)
        close(f->messages);
    if (*a->scratch)
        (void)wk_folder_remove(a->scratch);
    if (f->lock >= 0)
        close(f->lock);
    wk_free(f);
}

struct wk_archive *wk_archive_in_folder(const wkim_backup_job *job, wkim_error *err)
{
    static const struct wk_archive_calls calls = { .lock = folder_lock,
                                                   .list = folder_list,
                                                   .begin_messages = folder_begin_messages,
                                                   .end_messages = folder_end_messages,
                                                   .save_files = folder_save_files,
                                                   .publish = folder_publish,
                                                   .name = folder_name,
                                                   .read_head = folder_read_head,
                                                   .strike_files = folder_strike_files,
                                                   .pin = folder_pin,
                                                   .prune = folder_prune,
                                                   .free = folder_free };
    struct folder *f = wk_malloc(sizeof(*f));

    if (f)
        *f = (struct folder){
            .archive = { .calls = &calls, .job = job, .err = err, .place = job->dir },
            .lock = -1,
            .messages = -1
        };
    return (struct wk_archive *)f;
}
