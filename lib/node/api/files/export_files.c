/* An export copies files.dir into its bundle as it is.  That includes avatars and older files,
 * which have no record. */
#include "node/api/import.h"

#include <errno.h>
#include <stdio.h>

#include "backup/file.h"
#include "backup/files.h"
#include "base/folder.h"
#include "bundle/bundle.h"
#include "node/files/dir.h"

/* Leaves `root` empty if the node has no folder.  Sets *is_used if it has ever used one. */
static int files_find(const wkim_export_options *opt, char root[PATH_MAX], bool *is_used,
                      wkim_error *err)
{
    struct wk_buf used = WK_BUF_INIT;
    int rc = WKIM_OK;

    *is_used = wk_folder_get(opt->data_dir, WK_FILE_DIR_USED, &used);
    if (!*is_used && errno != ENOENT)
        rc = wk_backup_errno(err, opt->data_dir);
    if (rc == WKIM_OK && wk_files_place(opt->config) == WKIM_LEFT_OUT_FOLDER) {
        char *configured = wk_files_root(opt->config);

        rc = configured ? WKIM_OK : wk_fail(err, WKIM_ENOMEM, "out of memory");
        (void)snprintf(root, PATH_MAX, "%s", configured ? configured : "");
        wk_free(configured);
    } else if (rc == WKIM_OK && used.n) {
        const bool is_absolute = used.p[0] == '/';

        (void)snprintf(root, PATH_MAX, "%s%s%.*s", is_absolute ? "" : opt->data_dir,
                       is_absolute ? "" : "/../", (int)used.n, (const char *)used.p);
    }
    wk_buf_fini(&used);
    return rc;
}

static void files_tell(const wkim_export_options *opt, const char *text)
{
    if (opt->left_out)
        opt->left_out(opt->user, text, "{}");
}

static void files_tell_damaged(void *user, const char *id)
{
    char text[200];

    (void)snprintf(text, sizeof(text), "warning: the attachment %s is damaged", id);
    files_tell(user, text);
}

static int files_save(const wkim_export_options *opt, const char *root, wkim_backup_files *out,
                      wkim_error *err)
{
    char to[PATH_MAX];
    const wkim_backup_copy_options how = {
        .from = root, .to = opt->dir ? to : NULL, .user = (void *)opt, .damaged = files_tell_damaged
    };
    int rc = opt->dir ? wk_backup_path(to, opt->dir, WK_BUNDLE_ATTACHMENTS, err) : WKIM_OK;

    if (rc != WKIM_OK)
        return rc;
    rc = wk_files_copy(&how, out, err);
    if (opt->dir && (rc != WKIM_OK || !(out->files + out->damaged)))
        (void)wk_folder_remove(to);
    return rc;
}

int export_files(const wkim_export_options *opt, bool has_records, wkim_import_counts *counts,
                 wkim_backup_files *out, wkim_error *err)
{
    char root[PATH_MAX] = "", text[400];
    bool is_used;

    if (wk_files_place(opt->config) == WKIM_LEFT_OUT_BUCKET) {
        out->left_out = WKIM_LEFT_OUT_BUCKET;
        files_tell(opt, "warning: the attachments in the bucket are not included, so give the new "
                        "node the same bucket");
        return WKIM_OK;
    }
    const int rc = files_find(opt, root, &is_used, err);

    if (rc == WKIM_OK && !*root && has_records) {
        out->left_out = WKIM_LEFT_OUT_BUCKET;
        files_tell(opt, "warning: the attachments are not included, because the node has used no "
                        "folder. Give the new node their bucket, or export with their files.dir");
    }
    if (rc != WKIM_OK || !*root)
        return rc;
    const int is_there = opt->no_files ? 0 : wk_files_are_in(root, err);

    if (is_there) {
        const int saved = is_there < 0 ? is_there : files_save(opt, root, out, err);

        counts->left_out += out->damaged;
        return saved;
    }
    if (!is_used && !opt->no_files)
        return WKIM_OK;
    out->left_out = WKIM_LEFT_OUT_FOLDER;
    counts->left_out += !opt->no_files;
    (void)snprintf(text, sizeof(text), "warning: the attachments in %.200s are not included%s",
                   root,
                   opt->no_files ? ""
                                 : ", because that folder is not there. Mount it, or give "
                                   "the node's configuration");
    files_tell(opt, text);
    return WKIM_OK;
}
