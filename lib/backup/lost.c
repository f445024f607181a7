/* A restore of lost files takes only what is listed.  The rest of a backup may have been deleted or
 * erased since, and must not come back. */
#include "backup/lost.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "backup/file.h"
#include "backup/files.h"
#include "backup/label.h"
#include "base/folder.h"
#include "base/mem.h"
#include "base/sized.h"

static bool lost_stat(const char *folder, const char *id, struct stat *st)
{
    char path[PATH_MAX];

    return wk_backup_path(path, folder, id, &(wkim_error){}) == WKIM_OK && stat(path, st) == 0;
}

bool wk_listed_is_intact(const char *folder, const struct wk_listed_file *f)
{
    struct stat st;

    return lost_stat(folder, f->id, &st) && (!f->bytes || (uint64_t)st.st_size == f->bytes) &&
           wk_files_has_intact(folder, f->id);
}

/* ---- bringing lost files back ---------------------------------------------------------------- */

struct rescue {
    const wkim_restore_options *o;
    const char *root;
    struct wk_files_source backup;
    struct wk_buf list, answer;
    bool has_backup;
    wkim_backup_files result;
    wkim_error *err;
};

/* A file that was only found damaged, and has gone since, may have been deleted on purpose. */
static bool lost_is_wanted(const struct rescue *r, const struct wk_listed_file *f)
{
    struct stat st;

    return (f->bytes || lost_stat(r->root, f->id, &st)) && !wk_listed_is_intact(r->root, f);
}

static bool lost_choose(void *user, const struct wk_listed_file *f)
{
    struct rescue *r = user;
    struct stat st;

    if (lost_stat(r->backup.root, f->id, &st) && lost_is_wanted(r, f) &&
        wk_listed_is_intact(r->backup.root, f))
        wk_buf_printf(&r->list, "%s %" PRIu64 "\n", f->id, (uint64_t)st.st_size);
    return !r->list.oom;
}

/* To the copier, the backup has only the chosen files. */
static int lost_fetch(void *user, const char *name, uint64_t offset, wkim_slice *bytes)
{
    struct rescue *r = user;

    if (!*name) {
        *bytes = r->backup.is_listed ? WK_LIT("") : wk_buf_slice(&r->list);
        r->backup.is_listed = true;
        return WKIM_OK;
    }
    const int rc = wk_files_read(&r->backup, name, offset, &r->answer, r->err);

    *bytes = wk_buf_slice(&r->answer);
    return rc;
}

static int lost_each(struct rescue *r, bool (*each)(void *, const struct wk_listed_file *))
{
    errno = wk_listed_each(r->root, WK_FILES_LOST, each, r);
    return errno ? wk_backup_errno(r->err, r->root) : WKIM_OK;
}

static int lost_from_files(struct rescue *r, const char *files)
{
    const wkim_backup_copy_options how = { .fetch = lost_fetch,
                                           .user = r,
                                           .to = r->root,
                                           .reserve = (uint64_t)wkim_config_int(
                                               r->o->config, "storage.reserve") };

    r->has_backup = true;
    r->backup = (struct wk_files_source){ .root = files, .is_saved = true };
    wk_buf_clear(&r->list);
    const int rc = lost_each(r, lost_choose);

    if (r->list.oom)
        return wk_fail(r->err, WKIM_ENOMEM, "no memory to list the lost attachments");
    return rc == WKIM_OK && r->list.n ? wk_files_copy_back(&how, &r->result, r->err) : rc;
}

static int lost_from_backup(struct rescue *r, const char *dir)
{
    char files[PATH_MAX];
    const int rc = wk_backup_path(files, dir, WK_BACKUP_FILES, r->err);

    return rc == WKIM_OK && wk_folder_has(files) > 0 ? lost_from_files(r, files) : rc;
}

/* `dir` is a backup, a folder of backups, or a folder of saved attachments.  Every intact copy of a
 * file is as good as any other, so the order does not matter. */
static int lost_from(struct rescue *r, const char *dir)
{
    char path[PATH_MAX];
    DIR *all = opendir(dir);
    bool has_uploader = false;
    int error = 0;

    if (!all)
        return wk_backup_errno(r->err, dir);
    int rc = lost_from_backup(r, dir);

    for (const struct dirent *e; rc == WKIM_OK && (e = wk_folder_next(all, &error));) {
        has_uploader |= strspn(e->d_name, "0123456789abcdef") == IM_FILE_PART;
        rc = wk_backup_path(path, dir, e->d_name, r->err);
        if (rc == WKIM_OK && e->d_name[0] != '.')
            rc = lost_from_backup(r, path);
    }
    closedir(all);
    errno = error;
    if (rc == WKIM_OK && error)
        return wk_backup_errno(r->err, dir);
    if (rc == WKIM_OK && has_uploader)
        rc = lost_from_files(r, dir);
    if (rc == WKIM_OK && !r->has_backup)
        return wk_fail(r->err, WKIM_ENOTFOUND, "there is no backup with attachments in %s", dir);
    return rc;
}

static bool lost_tell_missing(void *user, const struct wk_listed_file *f)
{
    struct rescue *r = user;

    if (!lost_is_wanted(r, f))
        return true;
    r->result.missing++;
    if (r->o->missing)
        r->o->missing(r->o->user, f->id);
    return true;
}

static int lost_run(struct rescue *r)
{
    int rc = wk_files_are_in(r->root, r->err);

    if (rc == 0)
        return wk_fail(
            r->err, WKIM_EIO,
            "%.100s has no subfolder meta. Run this on a host that has files.dir mounted", r->root);
    if (rc > 0)
        rc = lost_from(r, r->o->dir);
    return rc == WKIM_OK ? lost_each(r, lost_tell_missing) : rc;
}

int wk_restore_lost(const wkim_restore_options *o)
{
    if (!o->dir || !*o->dir || o->data_dir || o->files_from || o->no_files)
        return wk_refuse(WKIM_EINVAL,
                         "lost_files needs dir, and no data_dir, files_from, no_files");
    if (wk_files_place(o->config) != WKIM_LEFT_OUT_FOLDER)
        return wk_refuse(WKIM_ECONFIG, "lost attachments go into files.dir, which is not in use");
    char *root = wk_files_root(o->config);
    wkim_error why = {}; /* The callback may make calls that set the thread's error. */
    struct rescue r = { .o = o, .root = root, .result = { .size = sizeof(r.result) }, .err = &why };
    const int rc = root ? lost_run(&r) : wk_fail(&why, WKIM_ENOMEM, "out of memory");

    wk_buf_fini(&r.list);
    wk_buf_fini(&r.answer);
    wk_free(root);
    if (rc != WKIM_OK)
        return wk_refuse(rc, "%s", why.text);
    return o->files ? WK_SIZED_OUT(o->files, &r.result, "wkim_backup_files") : WKIM_OK;
}
