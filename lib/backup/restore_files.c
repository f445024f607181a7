/* A restore cannot know whether it replaces a cluster or makes a copy of one.  A copy must not put
 * back what the original has deleted or erased since the backup.  So it writes into files.dir only
 * where no other cluster can be keeping files.  Elsewhere the restored cluster finds what is
 * missing, and can bring it back once it owns the folder (lost.c). */
#include "backup/restore_files.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>

#include "backup/file.h"
#include "backup/later.h"
#include "backup/lost.h"
#include "backup/mark.h"
#include "backup/saved_list.h"
#include "base/cursor.h"
#include "base/folder.h"
#include "base/mem.h"
#include "base/sized.h"
#include "im/tenure.h"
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
    if (rc == WKIM_OK && !restores && *f->from && !(f->named = json_object()))
        rc = wk_fail(err, WKIM_ENOMEM, "no memory to check attachments");
    f->compares =
        (!restores || o->files || o->missing) && !o->no_files && place != WKIM_LEFT_OUT_BUCKET;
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
    /* A message can carry a file whose upload has never arrived. */
    if (st.st_size < 0 && *f->from && wk_listed_has(f->from, WK_FILES_AWAITED, id))
        return WKIM_OK;
    if (f->named && json_object_set_new(f->named, id, json_null()) != 0)
        return wk_fail(err, WKIM_ENOMEM, "no memory to check attachments");
    f->result.missing++;
    if (f->o->missing)
        f->o->missing(f->o->user, id);
    return WKIM_OK;
}

static void files_note_place(struct wk_restore_files *f, uint8_t column, wkim_slice rows)
{
    struct wk_cursor c = wk_cursor(rows);
    struct im_tenure record;
    wkim_slice key, value;
    uint8_t table;

    while (f->o && wk_later_next_row(column, &c, &table, &key, &value)) {
        if (table != WK_LATER_TENURE || key.n != 1)
            continue;
        f->had_bucket |= key.p[0] == IM_TENURE_OF_BUCKET;
        f->had_folder |= key.p[0] == IM_TENURE_OF_FOLDER;
        if (key.p[0] == IM_TENURE_OF_FOLDER && im_tenure_decode(&record, value) == WKIM_OK)
            f->place = record.place;
    }
}

int wk_restore_files_compare(struct wk_restore_files *f, uint8_t column, wkim_slice rows,
                             wkim_error *err)
{
    struct wk_cursor c = wk_cursor(rows);
    wkim_slice id;
    uint64_t bytes;
    int rc = WKIM_OK;

    files_note_place(f, column, rows);
    while (rc == WKIM_OK && f->compares && im_restored_next_needed(column, &c, &id, &bytes))
        rc = files_compare_one(f, id, bytes, err);
    return rc;
}

/* ---- whose folder it is ---------------------------------------------------------------------- */

struct target {
    struct wk_owner_mark mark; /* It is all zeros if there is none. */
    bool is_served;            /* A cluster has used the folder. */
    bool has_files; /* Files that were deleted by their ids count, since their folders stay. */
};

/* Returns 1, 0, or -1 with the cause in errno. */
static int files_has(const char *folder, const char *name)
{
    char path[PATH_MAX];

    errno = ENAMETOOLONG;
    return wk_backup_path(path, folder, name, &(wkim_error){}) == WKIM_OK ? wk_folder_has(path)
                                                                          : -1;
}

static int files_look_at_target(const char *root, struct target *t, wkim_error *err)
{
    struct wk_buf text = WK_BUF_INIT;
    /* A node removes this note after it has written the mark. */
    const bool is_new = files_has(root, "meta/new") > 0;
    const bool has_mark = wk_folder_get(root, WK_MARK_NAME, &text);
    int error = has_mark || errno == ENOENT ? 0 : errno;

    wk_buf_u8(&text, 0);
    if (text.oom)
        error = ENOMEM;
    if (has_mark && !error)
        t->mark = wk_mark_parse((const char *)text.p);
    wk_buf_fini(&text);
    t->is_served = has_mark || (!is_new && files_has(root, "meta/key") != 0);
    if (!error)
        error = wk_files_find_uploader(root, &t->has_files);
    errno = error;
    return error ? wk_backup_errno(err, root) : WKIM_OK;
}

static bool files_is_same(const char *path, const char *folder, const char *name)
{
    char other[PATH_MAX];
    struct stat a, b;

    return wk_backup_path(other, folder, name, &(wkim_error){}) == WKIM_OK && stat(path, &a) == 0 &&
           stat(other, &b) == 0 && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

/* A folder that lies beside <rootDir>/data belongs to the server with that data, unless it is a
 * mount or a link. */
static bool files_lies_in(const char *root, const char *folder)
{
    struct statx st;

    return files_is_same(root, folder, "..") && statx(AT_FDCWD, folder, 0, 0, &st) == 0 &&
           st.stx_attributes_mask & ~st.stx_attributes & STATX_ATTR_MOUNT_ROOT;
}

bool wk_files_is_beside_data(const wkim_config *cfg, const char *folder)
{
    const char *root = wkim_config_get(cfg, "rootDir");

    return files_lies_in(root, folder) &&
           files_is_same(wkim_config_get(cfg, "dataDir"), root, "data");
}

/* If the restore takes the place of the data beside the folder, the folder's cluster is gone. */
static bool files_replaces_owner(const struct wk_restore_files *f)
{
    const wkim_restore_options *o = f->o;
    const char *root = wkim_config_get(o->config, "rootDir");
    const char *data = wkim_config_get(o->config, "dataDir");
    char usual[PATH_MAX];

    if (o->rehearsal || !files_lies_in(root, f->to) ||
        wk_backup_path(usual, root, "data", &(wkim_error){}) != WKIM_OK)
        return false;
    if (o->node)
        return wk_files_is_beside_data(o->config, f->to);
    /* A tool may restore into a draft of the data directory, and rename that afterwards. */
    return files_is_same(o->data_dir, root, "data") ||
           (strcmp(data, usual) == 0 && files_has(usual, "state") == 0);
}

/* Decides whether the restore may write, and leaves a note for the restored cluster if the folder
 * has an id that this would not accept.  The note also lets an interrupted restore go on. */
static int files_claim_target(const struct wk_restore_files *f, bool *may_write, wkim_error *err)
{
    struct target t = {};
    const int rc = files_look_at_target(f->to, &t, err);
    const bool is_of_original = f->place && f->place == t.mark.place;
    const bool is_vacant = !t.has_files && !is_of_original;

    *may_write = !t.is_served || wk_filled_get(f->to, t.mark.beat);
    if (rc != WKIM_OK || *may_write)
        return rc;
    *may_write = is_vacant || files_replaces_owner(f);
    if (!*may_write || !(is_vacant || (f->place && !is_of_original)))
        return WKIM_OK;
    return wk_filled_put(f->to, t.mark.beat, is_vacant ? WK_FILLED_VACANT : WK_FILLED_BESIDE)
               ? WKIM_OK
               : wk_backup_errno(err, f->to);
}

/* ---- the copy -------------------------------------------------------------------------------- */

static int files_count_one(void *user, const char *id, uint64_t bytes)
{
    struct wk_restore_files *f = user;
    char path[PATH_MAX];
    struct stat st;

    if (wk_backup_path(path, f->to, id, &(wkim_error){}) == WKIM_OK && stat(path, &st) == 0 &&
        (uint64_t)st.st_size == bytes) {
        f->result.files++;
        f->result.bytes += bytes;
    } else {
        f->withheld++;
    }
    return WKIM_OK;
}

int wk_restore_files_count(struct wk_restore_files *f, wkim_error *err)
{
    return wk_files_each(f->from, files_count_one, f, err);
}

static int files_withhold(struct wk_restore_files *f, wkim_error *err)
{
    const int rc = wk_restore_files_count(f, err);

    if (rc != WKIM_OK || !f->withheld)
        return rc;
    f->result.left_out = WKIM_LEFT_OUT_FOLDER;
    wk_later_tell(&(struct wk_later){ .o = f->o },
                  "nothing was copied into %s, because another cluster may be using it. It lacks "
                  "%" PRIu64
                  " of the backup's attachments, which may have been deleted or erased%s",
                  f->to, f->withheld,
                  f->o->rehearsal ? ""
                                  : ". If that cluster is gone for good, run `wkim-server proceed` "
                                    "on this one, and then `wkim-server restore BACKUP "
                                    "--lost-files`. That brings back no avatars from before "
                                    "feature level 10. If you need those, and only if that cluster "
                                    "is gone, move the folder's content aside and repeat this "
                                    "restore instead");
    return WKIM_OK;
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
    bool may_write = false;
    int rc = wk_backup_folder_make(f->to, err);

    if (rc == WKIM_OK)
        rc = files_claim_target(f, &may_write, err);
    if (rc != WKIM_OK)
        return rc;
    return may_write ? wk_files_restore(&how, saved_ms, &f->result, err) : files_withhold(f, err);
}

static void files_advise(const struct wk_restore_files *f)
{
    const wkim_restore_options *o = f->o;

    if ((o->node || o->data_dir) && f->result.left_out == WKIM_LEFT_OUT_FOLDER && !f->withheld &&
        !o->rehearsal)
        wk_later_tell(&(struct wk_later){ .o = o },
                      "attachments need a backup with files, a configuration whose files.dir this "
                      "host can see, and --files-from beside --data. You can still copy them into "
                      "a folder that no other cluster uses: cp -r BACKUP/files/. FOLDER");
}

/* ---- the check ------------------------------------------------------------------------------- */

static void files_note_vanished(void *user, const char *id)
{
    struct wk_restore_files *f = user;

    if (json_object_get(f->named, id))
        return;
    f->result.damaged++;
    if (f->o->damaged)
        f->o->damaged(f->o->user, id);
}

/* A check may run without the cluster's configuration.  That decides only if the cluster has had
 * both a folder and a bucket. */
static bool files_are_in_bucket(const struct wk_restore_files *f)
{
    return !*f->from && f->had_bucket &&
           (!f->had_folder || wk_files_place(f->o->config) != WKIM_LEFT_OUT_FOLDER);
}

static int files_check(struct wk_restore_files *f, wkim_error *err)
{
    const wkim_restore_options *o = f->o;
    const wkim_backup_copy_options how = { .from = f->from,
                                           .user = o->user,
                                           .damaged = o->damaged };
    const bool is_told = o->files || o->damaged;
    int rc = *f->from ? wk_saved_list_check(f->from, files_note_vanished, f, err) : WKIM_OK;

    if (rc == WKIM_OK && *f->from && is_told)
        rc = o->quick ? wk_files_copy_back(&how, &f->result, err)
                      : wk_files_check(&how, f->stop, &f->result, err);
    if (files_are_in_bucket(f)) {
        f->result.left_out = WKIM_LEFT_OUT_BUCKET;
        f->result.missing = 0;
    }
    const uint64_t lacking = f->result.missing + f->result.damaged;

    /* A caller that has no way to hear of them must not take the backup for whole. */
    if (rc == WKIM_OK && lacking && !is_told && !o->missing)
        return wk_fail(err, WKIM_ECORRUPT, "the backup lacks %" PRIu64 " attachments", lacking);
    return rc;
}

int wk_restore_files_end(struct wk_restore_files *f, int rc, wkim_error *err)
{
    const wkim_restore_options *o = f->o;

    wk_free(f->to);
    f->to = NULL;
    if (rc == WKIM_OK && o)
        files_advise(f);
    if (rc == WKIM_OK && o && !o->node && !o->data_dir && !o->no_files)
        rc = files_check(f, err);
    json_decref(f->named);
    f->named = NULL;
    return rc == WKIM_OK && o && o->files ? WK_SIZED_OUT(o->files, &f->result, "wkim_backup_files")
                                          : rc;
}
