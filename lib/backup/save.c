/* The rows of a source, by slot or by age, into a file or a stream. */
#include "backup/file.h"
#include <unistd.h>
#include "backup/dedup.h"
#include "base/mem.h"

/* Between two syncs.  One sync of gigabytes would hold up those of the log on the same disk. */
#define SYNC_BYTES (16u << 20)

struct save {
    const struct wk_backup_source *from;
    struct wk_backup_file *file;
    uint64_t synced;
};

static int save_sync(struct save *s, wkim_error *err)
{
    s->synced = s->file->bytes;
    if (s->file->emit)
        return WKIM_OK;
    return fflush(s->file->stream) == 0 && fdatasync(fileno(s->file->stream)) == 0
               ? WKIM_OK
               : wk_backup_errno(err, s->file->path);
}

static int save_rows(void *user, uint32_t slot, const struct wk_part *p, wkim_error *err)
{
    struct save *s = user;

    wk_buf_u32(&s->file->frame, slot);
    wk_buf_u8(&s->file->frame, p->column);
    wk_buf_bytes(&s->file->frame, p->rows.p, p->rows.n);
    const int rc = wk_backup_file_write(s->file, err);
    s->from->progress->bytes = s->file->bytes;
    s->from->progress->messages += wk_backup_count_messages(p->column, wk_buf_slice(&p->rows));
    if (s->file->head.dedup)
        s->from->progress->slots = s->file->slots_read;
    return rc == WKIM_OK && s->file->bytes - s->synced >= SYNC_BYTES ? save_sync(s, err) : rc;
}

static int save_by_slot(struct save *s, wkim_error *err)
{
    int rc = wk_backup_file_write_head(s->file, err);

    for (uint32_t i = 0; rc == WKIM_OK && i < s->file->head.slot_count; i++) {
        struct wk_part p = { 0 };

        if (s->file->head.applied[i].index == 0)
            continue;
        do {
            rc = s->from->read(s->from->user, i, NULL, &p, err);
            if (rc == WKIM_OK && p.rows.n)
                rc = save_rows(s, i, &p, err);
        } while (rc == WKIM_OK && wk_part_next(&p));
        wk_part_fini(&p);
        s->from->progress->slots += rc == WKIM_OK;
    }
    return rc;
}

static int save_by_age(struct save *s, wkim_error *err)
{
    struct wk_dedup *d;
    int rc = wk_dedup_survey(&d, s->from, &s->file->head.row_bytes, err);

    if (rc == WKIM_OK)
        rc = wk_backup_file_write_head(s->file, err);
    if (rc == WKIM_OK)
        rc = wk_dedup_write(d, save_rows, s, err);
    if (rc == WKIM_OK)
        s->from->progress->slots = s->file->head.slot_count;
    wk_dedup_free(d);
    return rc;
}

static int save_frames(struct save *s, wkim_error *err)
{
    s->file->head = *s->from->head;
    int rc = s->file->head.dedup ? save_by_age(s, err) : save_by_slot(s, err);

    if (rc == WKIM_OK)
        rc = wk_backup_file_write(s->file, err); /* the end */
    s->from->progress->bytes = s->file->bytes;
    return rc == WKIM_OK ? save_sync(s, err) : rc;
}

int wk_backup_save(const struct wk_backup_source *from, struct wk_backup_file *to, wkim_error *err)
{
    return save_frames(&(struct save){ .from = from, .file = to }, err);
}

int wk_backup_stream(const struct wk_backup_source *from, wk_backup_emit_fn emit, wkim_error *err)
{
    struct wk_backup_file *f = wk_calloc(1, sizeof(*f));

    if (!f)
        return WKIM_ENOMEM;
    f->emit = emit;
    f->user = from->user;
    const int rc = wk_backup_save(from, f, err);
    wk_backup_file_close(f);
    wk_free(f);
    return rc;
}
