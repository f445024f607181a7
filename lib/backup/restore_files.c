#include "backup/restore_files.h"

#include <errno.h>
#include <sys/stat.h>

#include "backup/file.h"
#include "base/cursor.h"
#include "base/folder.h"
#include "base/mem.h"
#include "base/sized.h"
#include "im/restored.h"

static int files_find_source(struct wk_restore_files *f, bool is_folder, wkim_error *err)
{
    const char *named = f->o->files_from;

    if (!named && !is_folder)
        return WKIM_OK;
    if (named && !*named)
        return wk_fail(err, WKIM_EINVAL, "files_from is empty");
    const int rc =
        wk_backup_path(f->from, named ? named : f->o->dir, named ? "." : WK_BACKUP_FILES, err);
    const int has = rc == WKIM_OK ? wk_folder_has(f->from) : 1;

    if (has < 0)
        return wk_backup_errno(err, f->from);
    if (!has && named)
        return wk_fail(err, WKIM_ENOTFOUND, "there is no folder with attachments at %s", named);
    if (!has)
        f->from[0] = '\0';
    return rc;
}

/* A host without the node's data and without any trace of the folder only drives the restore. */
static bool files_are_elsewhere(const struct wk_restore_files *f)
{
    return !f->o->files_from && wk_folder_has(f->to) == 0 &&
           wk_folder_has(wkim_config_get(f->o->config, "dataDir")) == 0;
}

/* A running node has made meta/, so a folder without it is not the one that the node needs.  That
 * must be found before the restore begins, because a finished one cannot be repeated. */
static int files_find_target(struct wk_restore_files *f, wkim_error *err)
{
    f->to = wk_files_root(f->o->config);
    if (!f->to)
        return wk_fail(err, WKIM_ENOMEM, "no memory to restore attachments");
    const int is_usable = f->o->node ? wk_files_are_in(f->to, err) : 1;

    if (is_usable == 0 && !files_are_elsewhere(f))
        return wk_fail(err, WKIM_EIO,
                       "%.100s has no subfolder meta, so its volume may not be mounted. Nothing "
                       "was restored: mount it and repeat this, or give --no-files",
                       f->to);
    if (is_usable <= 0) {
        wk_free(f->to);
        f->to = NULL;
    }
    return is_usable < 0 ? is_usable : WKIM_OK;
}

/* A rehearsal would put back what the original has deleted or erased since the backup. */
static int files_spare_original(struct wk_restore_files *f, wkim_error *err)
{
    struct wk_files_source folder = { .root = f->to };
    struct wk_buf first_page = WK_BUF_INIT;
    char key[PATH_MAX], note[PATH_MAX];
    int rc = wk_backup_path(key, f->to, "meta/key", err);

    if (rc == WKIM_OK)
        rc = wk_backup_path(note, f->to, "meta/new", err);
    if (rc == WKIM_OK && wk_folder_has(key) != 0 && wk_folder_has(note) <= 0)
        rc = wk_files_read(&folder, "", 0, &first_page, err);
    if (first_page.n) {
        wk_free(f->to);
        f->to = NULL;
    }
    wk_files_source_fini(&folder);
    wk_buf_fini(&first_page);
    return rc;
}

int wk_restore_files_begin(struct wk_restore_files *f, const wkim_restore_options *o,
                           bool is_folder, wkim_error *err)
{
    const enum wkim_left_out place = wk_files_place(o->config);
    const bool restores = o->node || o->data_dir;

    f->o = o;
    f->result.size = sizeof(f->result);
    if (o->files && o->files->size < sizeof(o->files->size))
        return wk_fail(err, WKIM_EINVAL, "files: the size of wkim_backup_files is not set");
    int rc = files_find_source(f, is_folder, err);

    if (rc == WKIM_OK && restores && *f->from && !o->no_files && place == WKIM_LEFT_OUT_FOLDER)
        rc = files_find_target(f, err);
    if (rc == WKIM_OK && f->to && o->rehearsal)
        rc = files_spare_original(f, err);
    f->compares = (o->files || o->missing) && !o->no_files && place != WKIM_LEFT_OUT_BUCKET;
    if (!*f->from)
        f->result.left_out = place;
    else if (restores ? !f->to : o->no_files)
        f->result.left_out = WKIM_LEFT_OUT_FOLDER;
    return rc;
}

static int files_compare_one(struct wk_restore_files *f, wkim_slice key, uint64_t bytes,
                             wkim_error *err)
{
    char id[IM_FILE_ID_BYTES + 1] = "", path[PATH_MAX];
    struct stat st = { .st_size = -1 };

    memcpy(id, key.p, IM_FILE_ID_BYTES);
    const int rc = wk_backup_path(path, f->from, id, err);

    if (rc != WKIM_OK)
        return rc;
    if (*f->from && stat(path, &st) != 0 && errno != ENOENT)
        return wk_backup_errno(err, path);
    if (st.st_size >= 0 && (uint64_t)st.st_size == bytes)
        return WKIM_OK;
    f->result.missing++;
    if (f->o->missing)
        f->o->missing(f->o->user, id);
    return WKIM_OK;
}

int wk_restore_files_compare(struct wk_restore_files *f, uint8_t column, wkim_slice rows,
                             wkim_error *err)
{
    struct wk_cursor c = wk_cursor(rows);
    wkim_slice id;
    uint64_t bytes;
    int rc = WKIM_OK;

    while (rc == WKIM_OK && f->compares && im_restored_next_carried(column, &c, &id, &bytes))
        rc = files_compare_one(f, id, bytes, err);
    return rc;
}

int wk_restore_files_copy(struct wk_restore_files *f, uint64_t saved_ms, wkim_error *err)
{
    if (!f->to)
        return WKIM_OK;
    const wkim_backup_copy_options how = { .from = f->from,
                                           .to = f->to,
                                           .user = f->o->user,
                                           .damaged = f->o->damaged,
                                           .reserve = (uint64_t)wkim_config_int(
                                               f->o->config, "storage.reserve") };
    const int rc = wk_backup_folder_make(f->to, err);

    return rc == WKIM_OK ? wk_files_restore(&how, saved_ms, &f->result, err) : rc;
}

int wk_restore_files_end(struct wk_restore_files *f, int rc, wkim_error *err)
{
    wk_free(f->to);
    f->to = NULL;
    if (rc != WKIM_OK || !f->o || (!f->o->files && !f->o->damaged))
        return rc;
    const wkim_backup_copy_options how = { .from = f->from,
                                           .user = f->o->user,
                                           .damaged = f->o->damaged };

    if (*f->from && !f->o->node && !f->o->data_dir && !f->o->no_files)
        rc = (f->o->quick ? wk_files_copy_back : wk_files_check)(&how, &f->result, err);
    return rc == WKIM_OK && f->o->files ? WK_SIZED_OUT(f->o->files, &f->result, "wkim_backup_files")
                                        : rc;
}
