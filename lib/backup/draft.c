/* Half of a backup must never look like a whole one, whenever its node is killed.  So it is made
 * in DIR.incomplete-<node>, and that folder is renamed last.  A DIR that exists already may be a
 * mount point, or hold the files of other nodes.  The draft is then DIR/incomplete-<node>, and its
 * parts move up, the messages last.
 *
 * Within the draft, the messages are called *.part until the end, so a draft fails its check too.
 * Their writer holds a lock on that file, and so owns the draft.  The next backup into DIR takes
 * over a draft that has no owner. */
#include "backup/draft.h"

#include <errno.h>
#include <unistd.h>

#include "backup/files.h"
#include "base/folder.h"

#define NAME_FORMAT "node-%u" WK_BACKUP_ENDING

int wk_backup_draft_refuse_taken(const char *dir, uint32_t node_id, wkim_error *err)
{
    char path[PATH_MAX], name[40];

    (void)snprintf(name, sizeof(name), NAME_FORMAT, node_id);
    const int rc = wk_backup_path(path, dir, name, err);

    if (rc != WKIM_OK)
        return rc;
    const int has = wk_folder_has(path);

    if (has < 0)
        return wk_backup_errno(err, path);
    return has ? wk_fail(err, WKIM_EEXIST, "take another folder, there is a backup: %s", path)
               : WKIM_OK;
}

static int draft_choose_folder(struct wk_backup_draft *d, const char *dir, uint32_t node_id,
                               wkim_error *err)
{
    size_t n = strlen(dir);

    while (n > 1 && dir[n - 1] == '/')
        n--;
    d->node_id = node_id;
    d->is_inside = wk_folder_has(dir) != 0;
    (void)snprintf(d->name, sizeof(d->name), NAME_FORMAT, node_id);
    (void)snprintf(d->dir, sizeof(d->dir), "%.*s", (int)n, dir);
    if (snprintf(d->folder, sizeof(d->folder), "%s%cincomplete-%u", d->dir,
                 d->is_inside ? '/' : '.', node_id) >= PATH_MAX)
        return wk_fail(err, WKIM_ETOOBIG, "the backup's path is too long: %.200s", dir);
    return wk_backup_path(d->files, d->folder, WK_BACKUP_FILES, err);
}

static int draft_remove_files(const struct wk_backup_draft *d, wkim_error *err)
{
    return wk_folder_has(d->files) == 0 || wk_folder_remove(d->files)
               ? WKIM_OK
               : wk_backup_errno(err, d->files);
}

int wk_backup_draft_begin(struct wk_backup_draft *d, const char *dir, uint32_t node_id,
                          wkim_error *err)
{
    char unfinished[40];
    int rc = draft_choose_folder(d, dir, node_id, err);

    if (rc == WKIM_OK)
        rc = wk_backup_draft_refuse_taken(d->dir, d->node_id, err);
    if (rc == WKIM_OK)
        rc = wk_backup_folder_make(d->folder, err);
    if (rc != WKIM_OK)
        return rc;
    (void)snprintf(unfinished, sizeof(unfinished), "node-%u" WK_BACKUP_UNFINISHED, node_id);
    wk_backup_file_clear(d->dir, unfinished); /* It would fail the check of the new backup. */
    wk_backup_file_clear(d->folder, unfinished);
    rc = wk_backup_file_create(&d->file, d->folder, unfinished, err);
    d->is_ours = rc == WKIM_OK;
    /* The attachments of an earlier attempt may have been erased since. */
    return d->is_ours ? draft_remove_files(d, err) : rc;
}

/* Gives the messages their name in this folder, which ends the draft. */
static int draft_name_messages(struct wk_backup_draft *d, const char *folder, wkim_error *err)
{
    char path[PATH_MAX];
    const int rc = wk_backup_path(path, folder, d->name, err);

    if (rc != WKIM_OK)
        return rc;
    if (rename(d->file.path, path) != 0)
        return wk_backup_errno(err, path);
    d->is_ours = false;
    return wk_backup_folder_sync(folder, err);
}

/* If another node's backup has put attachments there, the missing ones are added. */
static int draft_move_files(const struct wk_backup_draft *d, wkim_error *err)
{
    char to[PATH_MAX];
    const wkim_backup_copy_options how = { .from = d->files, .to = to, .reserve = d->file.reserve };
    const int rc = wk_backup_path(to, d->dir, WK_BACKUP_FILES, err);

    if (rc != WKIM_OK || wk_folder_has(d->files) == 0)
        return rc;
    if (rename(d->files, to) == 0)
        return wk_backup_folder_sync(d->dir, err);
    return wk_files_copy_back(&how, &(wkim_backup_files){}, err);
}

static int draft_move_parts(struct wk_backup_draft *d, wkim_error *err)
{
    int rc = wk_backup_draft_refuse_taken(d->dir, d->node_id, err);

    if (rc == WKIM_OK)
        rc = draft_move_files(d, err);
    if (rc == WKIM_OK)
        rc = draft_name_messages(d, d->dir, err);
    if (rc == WKIM_OK)
        (void)wk_folder_remove(d->folder);
    return rc;
}

int wk_backup_draft_publish(struct wk_backup_draft *d, wkim_error *err)
{
    char parent[PATH_MAX];

    WK_ASSERT(d->is_ours);
    /* Another node may have made the folder meanwhile. */
    if (d->is_inside || wk_folder_has(d->dir) != 0)
        return draft_move_parts(d, err);
    int rc = wk_backup_path(parent, d->dir, "..", err);

    if (rc == WKIM_OK)
        rc = draft_name_messages(d, d->folder, err);
    if (rc == WKIM_OK && rename(d->folder, d->dir) != 0)
        rc = wk_backup_errno(err, d->dir);
    return rc == WKIM_OK ? wk_backup_folder_sync(parent, err) : rc;
}

int wk_backup_draft_keep_messages(struct wk_backup_draft *d, wkim_error *err)
{
    WK_ASSERT(d->is_ours);
    const int rc = draft_remove_files(d, err);

    return rc == WKIM_OK ? draft_name_messages(d, d->folder, err) : rc;
}

void wk_backup_draft_end(struct wk_backup_draft *d)
{
    const bool is_given_up = d->is_ours;

    if (is_given_up) {
        (void)draft_remove_files(d, nullptr);
        (void)unlink(d->file.path);
    }
    wk_backup_file_close(&d->file);
    /* The folder stays if it has the messages that an earlier attempt has kept. */
    if (is_given_up)
        (void)rmdir(d->folder);
    d->is_ours = false;
}
