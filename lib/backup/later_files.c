/* The files in files.dir that have had a record, and have none in the backup.  Nobody can tell
 * whether a message still needs one of them, for example in a later backup, so none is deleted.
 * Each gets a record without a channel (im/file_requests.h), by which it is counted. */
#include "backup/later.h"

#include <inttypes.h>
#include <stdlib.h>

#include "backup/files.h"
#include "base/hash.h"
#include "base/mem.h"
#include "im/file_requests.h"

struct counting {
    struct wk_later *later;
    const struct wk_backup_head *head;
    uint64_t files, bytes;
};

static uint64_t later_hash_id(wkim_slice id)
{
    return wk_hash64(id.p, id.n, 0);
}

void wk_later_see_file(struct wk_later *l, wkim_slice id)
{
    const uint64_t hash = later_hash_id(id);

    wk_buf_bytes(&l->files, &hash, sizeof(hash));
}

static int later_compare_hashes(const void *a, const void *b)
{
    const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    return (x > y) - (x < y);
}

static int later_put_file_row(const struct counting *c, uint8_t table, wkim_slice key,
                              struct wk_buf *row_take)
{
    const struct wk_later *l = c->later;
    int rc = row_take->oom ? WKIM_ENOMEM : WKIM_OK;

    if (rc == WKIM_OK)
        rc = l->put(l->user, c->head->slot_count - 1, table, key, wk_buf_slice(row_take));
    wk_buf_fini(row_take);
    return rc;
}

static int later_count_file(void *user, const char *name, uint64_t bytes)
{
    struct counting *c = user;
    const struct wk_buf *known = &c->later->files;
    const wkim_slice id = wk_str(name);
    const uint64_t hash = later_hash_id(id);
    struct wk_buf row = WK_BUF_INIT;

    if (!im_file_had_record(id) || (known->n && bsearch(&hash, known->p, known->n / sizeof(hash),
                                                        sizeof(hash), later_compare_hashes)))
        return WKIM_OK;
    c->files++;
    c->bytes += bytes;
    wk_later_tell(c->later, "newer than the backup: %s", name);
    im_file_encode(&row, &(struct im_file){ .format = IM_FILE_FORMAT,
                                            .state = IM_FILE_UPLOADED,
                                            .bytes = bytes,
                                            .created_ms = c->head->unix_ms });
    return later_put_file_row(c, WK_LATER_FILE, id, &row);
}

static int later_put_totals(const struct counting *c)
{
    const struct wk_buf *saved = &c->later->totals;
    struct im_file_totals t = { .format = IM_FILE_FORMAT };
    struct wk_buf row = WK_BUF_INIT;

    if (saved->n && im_file_totals_decode(&t, wk_buf_slice(saved)) != WKIM_OK)
        return WKIM_ECORRUPT;
    t.files += c->files;
    t.bytes += c->bytes;
    t.changes++;
    im_file_totals_encode(&row, &t);
    return later_put_file_row(c, WK_LATER_FILE_TOTALS, WK_LIT(""), &row);
}

int wk_later_count_files(struct wk_later *l, const struct wk_backup_head *head, wkim_error *err)
{
    struct counting c = { .later = l, .head = head };

    if (wk_files_place(l->o->config) != WKIM_LEFT_OUT_FOLDER)
        return WKIM_OK;
    char *root = wk_files_root(l->o->config);

    if (!root)
        return wk_fail(err, WKIM_ENOMEM, "no memory to count the attachments");
    if (l->files.n)
        qsort(l->files.p, l->files.n / sizeof(uint64_t), sizeof(uint64_t), later_compare_hashes);
    int rc = WKIM_OK;

    if (wk_files_are_in(root, NULL) > 0)
        rc = wk_files_each(root, later_count_file, &c, err);
    wk_free(root);
    if (rc != WKIM_OK || !c.files)
        return rc;
    wk_later_tell(l,
                  "%" PRIu64 " attachments (%" PRIu64 " bytes) are newer than the backup. Users "
                  "get no links to them, and POST /file/delete removes one",
                  c.files, c.bytes);
    return later_put_totals(&c);
}
