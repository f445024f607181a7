#include "backup/saved_list.h"

#include <errno.h>
#include <inttypes.h>

#include "backup/file.h"
#include "base/folder.h"
#include "base/json.h"
#include "im/file_requests.h"

#define LIST "meta/saved"
#define DRAFT LIST ".part"
#define TOTAL "saved-bytes"

int wk_saved_list_begin(const char *root, FILE **out, wkim_error *err)
{
    char path[PATH_MAX];
    const int rc = wk_backup_path(path, root, DRAFT, err);

    if (rc != WKIM_OK)
        return rc;
    *out = fopen(path, "we");
    return *out ? WKIM_OK : wk_backup_errno(err, path);
}

int wk_saved_list_publish(const char *root, uint64_t bytes, wkim_error *err)
{
    char draft[PATH_MAX], list[PATH_MAX], meta[PATH_MAX], total[24];
    const int rc = wk_backup_path(draft, root, DRAFT, err);

    if (rc != WKIM_OK)
        return rc;
    (void)wk_backup_path(list, root, LIST, err);
    (void)wk_backup_path(meta, root, "meta", err);
    (void)snprintf(total, sizeof(total), "%" PRIu64 "\n", bytes);
    if (!wk_folder_put(meta, TOTAL, wk_str(total)))
        return wk_backup_errno(err, meta);
    return rename(draft, list) == 0 ? wk_backup_folder_sync(meta, err) : wk_backup_errno(err, list);
}

int64_t wk_saved_list_bytes(const char *root)
{
    struct wk_buf text = WK_BUF_INIT;
    json_t *total = NULL;

    if (wk_folder_get(root, "meta/" TOTAL, &text))
        total = wk_json_load(wk_buf_slice(&text), JSON_DECODE_ANY, NULL);
    const int64_t bytes = json_is_integer(total) ? json_integer_value(total) : -1;

    json_decref(total);
    wk_buf_fini(&text);
    return bytes;
}

static int saved_list_read(FILE *list, const char *root, void (*each)(void *user, const char *id),
                           void *user, wkim_error *err)
{
    char id[IM_FILE_ID_BYTES + 2], path[PATH_MAX];

    while (fgets(id, sizeof(id), list)) {
        id[strcspn(id, "\n")] = '\0';
        if (!im_is_file_id(wk_str(id)))
            return wk_fail(err, WKIM_ECORRUPT, "the backup is damaged: %.200s/" LIST, root);
        const int rc = wk_backup_path(path, root, id, err);

        if (rc != WKIM_OK)
            return rc;
        const int has = wk_folder_has(path);

        if (has < 0)
            return wk_backup_errno(err, path);
        if (!has)
            each(user, id);
    }
    return ferror(list) ? wk_backup_errno(err, root) : WKIM_OK;
}

int wk_saved_list_check(const char *root, void (*each)(void *user, const char *id), void *user,
                        wkim_error *err)
{
    char path[PATH_MAX];
    int rc = wk_backup_path(path, root, DRAFT, err);

    if (rc != WKIM_OK)
        return rc;
    if (wk_folder_has(path) > 0)
        return wk_fail(err, WKIM_ECORRUPT, "the copy of the attachments is unfinished: %.200s",
                       root);
    (void)wk_backup_path(path, root, LIST, err);
    FILE *list = fopen(path, "re");

    if (!list)
        return errno == ENOENT ? WKIM_OK : wk_backup_errno(err, path);
    rc = saved_list_read(list, root, each, user, err);
    (void)fclose(list);
    return rc;
}
