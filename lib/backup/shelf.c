/* A listing is refreshed every few seconds, so it reads only the two ends of each backup.  That
 * cannot show that a backup is intact.  Only a verification can, so it leaves a note in the
 * backup's folder, which ends with that folder.  The note names its backup by the time, because
 * somebody may put another one there. */
#include "backup/shelf.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>

#include "backup/file.h"
#include "backup/files.h"
#include "backup/restore.h"
#include "backup/saved_list.h"
#include "base/clock.h"
#include "base/doc.h"
#include "base/folder.h"
#include "base/json.h"

#define NOTE "verified.json"

static void shelf_add_verification(json_t *item, const char *backup, uint64_t made_ms)
{
    struct wk_buf text = WK_BUF_INIT;
    json_t *note = NULL;

    if (wk_folder_get(backup, NOTE, &text))
        note = wk_json_load(wk_buf_slice(&text), 0, NULL);
    if (note && (uint64_t)wk_doc_int(note, "backup_ms") == made_ms) {
        json_object_set_new(item, "verified_ms", json_integer(wk_doc_int(note, "verified_ms")));
        if (*wk_doc_str(note, "problem"))
            json_object_set(item, "problem", json_object_get(note, "problem"));
    }
    json_decref(note);
    wk_buf_fini(&text);
}

static void shelf_add_size(json_t *item, const char *backup, uint64_t database_bytes)
{
    char files[PATH_MAX];
    int64_t files_bytes = 0;

    if (wk_backup_path(files, backup, WK_BACKUP_FILES, &(wkim_error){}) != WKIM_OK ||
        wk_folder_has(files) != 0)
        files_bytes = wk_saved_list_bytes(files);
    if (files_bytes >= 0)
        json_object_set_new(item, "files_bytes", json_integer(files_bytes));
    json_object_set_new(
        item, "bytes",
        json_integer((json_int_t)(database_bytes + (files_bytes > 0 ? (uint64_t)files_bytes : 0))));
}

/* Inserts the backup in the folder `name`, if there is one, keeping the newest first. */
static void shelf_list_one(json_t *items, const char *dir, const char *name)
{
    char path[PATH_MAX];
    wkim_error why = {};
    wkim_backup found;
    struct stat st;
    size_t at = 0;

    if (wk_backup_path(path, dir, name, &why) != WKIM_OK || !wk_backup_is_in(path))
        return;
    const bool complete = wk_backup_skim(path, &found, &why) == WKIM_OK;
    json_int_t ms = (json_int_t)found.unix_ms;

    if (!ms && stat(path, &st) == 0)
        ms = (json_int_t)st.st_mtime * 1000;
    json_t *item =
        json_pack("{s:o, s:I, s:b, s:o*}", "name", wk_doc_text(wk_str(name)), "time_ms", ms,
                  "complete", complete, "problem", complete ? NULL : wk_doc_text(wk_str(why.text)));

    shelf_add_size(item, path, found.bytes);
    shelf_add_verification(item, path, found.unix_ms);
    while (at < json_array_size(items) && wk_doc_int(json_array_get(items, at), "time_ms") > ms)
        at++;
    json_array_insert_new(items, at, item);
}

json_t *wk_shelf_list(const char *dir)
{
    DIR *d = opendir(dir);
    int error = d || errno == ENOENT ? 0 : errno;
    json_t *items = json_array();

    for (const struct dirent *e; d && (e = wk_folder_next(d, &error));)
        if (e->d_name[0] != '.')
            shelf_list_one(items, dir, e->d_name);
    if (d)
        (void)closedir(d);
    if (!error)
        return items;
    json_decref(items);
    return NULL;
}

static int shelf_note(const char *backup, uint64_t made_ms, const char *problem, wkim_error *err)
{
    struct wk_buf text = WK_BUF_INIT;
    json_t *note = json_pack("{s:I, s:I, s:o}", "backup_ms", (json_int_t)made_ms, "verified_ms",
                             (json_int_t)wk_wall_ms(), "problem", wk_doc_text(wk_str(problem)));
    int rc = WKIM_OK;

    wk_json_dump(&text, note, 0);
    if (!note || text.oom)
        rc = wk_fail(err, WKIM_ENOMEM, "no memory to note the result");
    else if (!wk_folder_put(backup, NOTE, wk_buf_slice(&text)))
        rc = wk_fail(err, WKIM_EIO, "the result cannot be noted in its folder (%s). It is: %s",
                     strerror(errno), *problem ? problem : "the backup is intact");
    json_decref(note);
    wk_buf_fini(&text);
    return rc;
}

int wk_shelf_verify(const char *backup, const wkim_config *cfg, const _Atomic bool *stop,
                    wkim_error *err)
{
    wkim_backup_files files = WKIM_INIT(wkim_backup_files);
    const wkim_restore_options how = {
        .size = sizeof(how), .dir = backup, .config = cfg, .files = &files
    };
    wkim_error problem = {};
    wkim_backup found;

    (void)wk_backup_skim(backup, &found, &(wkim_error){});
    const int rc = wk_backup_check_until(&how, stop, NULL);

    if (rc == WKIM_ESTOPPED || rc == WKIM_ENOMEM)
        return wk_fail(err, rc, "%s", wkim_strerror(rc));
    if (rc != WKIM_OK)
        (void)wk_fail(&problem, rc, "%s", wkim_last_error()->text);
    else if (files.missing || files.damaged)
        (void)wk_fail(&problem, WKIM_ECORRUPT,
                      "attachments missing: %" PRIu64 ", damaged: %" PRIu64
                      ". The rest can be restored, and check-backup names them",
                      files.missing, files.damaged);
    return shelf_note(backup, found.unix_ms, problem.text, err);
}
