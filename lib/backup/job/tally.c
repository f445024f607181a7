#include "backup/job/tally.h"

#include <stdlib.h>

#include "backup/file.h"
#include "backup/files.h"
#include "backup/label.h"
#include "base/folder.h"
#include "base/hash.h"

#define NAME_BYTES (IM_FILE_ID_BYTES + sizeof(WK_LABEL_ENDING))

static uint64_t tally_hash(const char *name)
{
    return wk_hash64(name, strlen(name), 0);
}

static void tally_add(struct wk_buf *set, const char *name)
{
    const uint64_t hash = tally_hash(name);

    wk_buf_bytes(set, &hash, sizeof(hash));
}

static int tally_order(const void *x, const void *y)
{
    return memcmp(x, y, sizeof(uint64_t));
}

static void tally_sort(struct wk_buf *set)
{
    if (set->n)
        qsort(set->p, set->n / sizeof(uint64_t), sizeof(uint64_t), tally_order);
}

static bool tally_has(const struct wk_buf *set, const char *name)
{
    const uint64_t hash = tally_hash(name);

    return set->n && bsearch(&hash, set->p, set->n / sizeof(hash), sizeof(hash), tally_order);
}

/* A name that cannot be looked up counts as present. */
static bool tally_is_in_folder(const struct wk_tally *t, const char *name)
{
    char path[PATH_MAX];

    return wk_backup_path(path, t->folder, name, nullptr) != WKIM_OK || wk_folder_has(path) != 0;
}

static int tally_note_present(void *user, const char *id, uint64_t bytes)
{
    struct wk_tally *t = user;
    char label[NAME_BYTES];

    (void)bytes;
    (void)snprintf(label, sizeof(label), "%s" WK_LABEL_ENDING, id);
    tally_add(&t->before, id);
    if (tally_is_in_folder(t, label))
        tally_add(&t->before, label);
    return WKIM_OK;
}

int wk_tally_begin(struct wk_tally *t)
{
    return wk_files_each(t->folder, tally_note_present, t, t->err);
}

void wk_tally_add_saved(struct wk_tally *t, const char *path, uint64_t bytes)
{
    const size_t n = strlen(t->folder);

    if (strncmp(path, t->folder, n) != 0 || path[n] != '/')
        return;
    const char *name = path + n + 1;

    tally_add(&t->saved, name);
    if (im_is_file_id(wk_str(name))) {
        t->files++;
        t->bytes += bytes;
    }
}

static int tally_require(const struct wk_tally *t, const char *name)
{
    if (tally_has(&t->saved, name) || !tally_has(&t->before, name) || !tally_is_in_folder(t, name))
        return WKIM_OK;
    return wk_fail(t->err, WKIM_EIO,
                   "the snapshot lacks %s, which may be unreadable, excluded or behind a link",
                   name);
}

static int tally_require_both(void *user, const char *id, uint64_t bytes)
{
    char label[NAME_BYTES];
    const int rc = tally_require(user, id);

    (void)bytes;
    (void)snprintf(label, sizeof(label), "%s" WK_LABEL_ENDING, id);
    return rc == WKIM_OK ? tally_require(user, label) : rc;
}

int wk_tally_compare(struct wk_tally *t)
{
    if (t->before.oom || t->saved.oom)
        return wk_fail(t->err, WKIM_ENOMEM, "no memory to compare the snapshot with the folder");
    tally_sort(&t->before);
    tally_sort(&t->saved);
    const int rc = wk_files_each(t->folder, tally_require_both, t, t->err);

    return rc == WKIM_OK ? wk_files_require_mounted(t->folder, t->err) : rc;
}

void wk_tally_fini(struct wk_tally *t)
{
    wk_buf_fini(&t->before);
    wk_buf_fini(&t->saved);
}
