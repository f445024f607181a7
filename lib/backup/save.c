/* The slots of a store, all as they are at one moment, into a file. */
#include "backup/file.h"
#include <unistd.h>
#include "base/folder.h"
#include "base/mem.h"
#include "cluster/cluster.h"

/* Between two syncs.  One sync of gigabytes would hold up those of the log on the same disk. */
#define SYNC_BYTES (16u << 20)

struct save {
    const struct wk_backup_source *from;
    struct wk_store *cut;
    struct wk_backup_file file;
    uint64_t synced;
    uint32_t slots;
};

static int save_sync(struct save *s, wkim_error *err)
{
    s->synced = s->file.bytes;
    return fflush(s->file.stream) == 0 && fdatasync(fileno(s->file.stream)) == 0
               ? WKIM_OK
               : wk_backup_errno(err, s->file.path);
}

static int save_head(struct save *s, wkim_error *err)
{
    struct wk_backup_head *h = &s->file.head;

    memcpy(h->cluster, s->from->cluster, sizeof(h->cluster));
    h->level = wk_store_level(s->from->store);
    h->unix_ms = s->from->unix_ms;
    h->slot_count = s->from->slot_count;
    for (uint32_t i = 0; i < h->slot_count; i++) {
        struct wk_row_applied at;
        const int rc = wk_slot_stored(s->cut, i, &at);

        if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
            return wk_fail(err, rc, "slot %u cannot be read: %s", i, wkim_strerror(rc));
        if (rc == WKIM_OK && at.index >= s->from->applied_min[i])
            h->applied[i] = at;
        s->slots += h->applied[i].index != 0;
    }
    return s->slots ? wk_backup_file_write_head(&s->file, err)
                    : wk_fail(err, WKIM_ENOTFOUND, "this node has no replicas: ask another one");
}

static int save_part(struct save *s, uint32_t slot, struct wk_part *p, wkim_error *err)
{
    int rc = atomic_load(s->from->stop) ? WKIM_ESTOPPED : wk_part_read(p, s->cut, slot);

    if (rc != WKIM_OK)
        return wk_fail(err, rc, "slot %u was not saved: %s", slot, wkim_strerror(rc));
    if (p->rows.n == 0)
        return WKIM_OK;
    wk_buf_u32(&s->file.frame, slot);
    wk_buf_u8(&s->file.frame, p->column);
    wk_buf_bytes(&s->file.frame, p->rows.p, p->rows.n);
    rc = wk_backup_file_write(&s->file, err);
    return rc == WKIM_OK && s->file.bytes - s->synced >= SYNC_BYTES ? save_sync(s, err) : rc;
}

static int save_frames(struct save *s, wkim_error *err)
{
    int rc = wk_store_cut_all(&s->cut, s->from->store);

    if (rc == WKIM_OK)
        rc = save_head(s, err);
    for (uint32_t i = 0; rc == WKIM_OK && i < s->from->slot_count; i++) {
        struct wk_part p = { 0 };

        if (s->file.head.applied[i].index == 0)
            continue;
        do
            rc = save_part(s, i, &p, err);
        while (rc == WKIM_OK && wk_part_next(&p));
        wk_part_fini(&p);
    }
    wk_store_close(s->cut);
    if (rc == WKIM_OK)
        rc = wk_backup_file_write(&s->file, err); /* the end */
    return rc == WKIM_OK ? save_sync(s, err) : rc;
}

/* Only who has made the unfinished file gets here, so nobody else makes `path` meanwhile. */
static int save_as(struct save *s, const char *dir, const char *path, wkim_error *err)
{
    const int has = wk_folder_has(path);
    int rc = has < 0 ? wk_backup_errno(err, path)
             : has   ? wk_fail(err, WKIM_EEXIST, "take another folder, there is a backup: %s", path)
                     : save_frames(s, err);

    if (rc == WKIM_OK && rename(s->file.path, path) != 0)
        rc = wk_backup_errno(err, path);
    if (rc != WKIM_OK)
        (void)unlink(s->file.path);
    else if ((rc = wk_backup_folder_sync(dir, err)) != WKIM_OK)
        (void)unlink(path);
    return rc;
}

int wk_backup_save(const struct wk_backup_source *from, const char *dir, wkim_backup *out,
                   wkim_error *err)
{
    char name[40], unfinished[40], path[PATH_MAX];
    struct save *s = wk_calloc(1, sizeof(*s));

    if (!s)
        return WKIM_ENOMEM;
    s->from = from;
    snprintf(name, sizeof(name), "node-%u" WK_BACKUP_ENDING, from->node_id);
    snprintf(unfinished, sizeof(unfinished), "node-%u" WK_BACKUP_UNFINISHED, from->node_id);
    int rc = wk_backup_path(path, dir, name, err);
    if (rc == WKIM_OK)
        rc = wk_backup_folder_make(dir, err);
    if (rc == WKIM_OK) {
        wk_backup_file_clear(dir, unfinished);
        rc = wk_backup_file_create(&s->file, dir, unfinished, err);
    }
    if (rc == WKIM_OK)
        rc = save_as(s, dir, path, err);
    *out = (wkim_backup){ sizeof(*out), from->unix_ms, s->file.bytes, s->slots, from->slot_count };
    wk_backup_file_close(&s->file);
    wk_free(s);
    return rc;
}
