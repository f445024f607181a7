/* A restore goes back in time, but two things that have happened since must stay true.  A user who
 * was erased stays erased (later_erasures.c), and a file that was uploaded still takes space
 * (later_files.c).  Both become ordinary rows of the restored data, before any slot opens. */
#include "backup/later.h"

int wk_later_see(struct wk_later *l, const struct wk_backup_head *head, uint32_t slot,
                 uint8_t column, wkim_slice rows)
{
    struct wk_cursor c = wk_cursor(rows);
    wkim_slice key, value;
    uint8_t table;
    int rc = WKIM_OK;

    while (rc == WKIM_OK && wk_later_next_row(column, &c, &table, &key, &value)) {
        if (table == WK_LATER_ERASURE)
            rc = wk_later_see_erasure(l, key, value);
        else if (table == WK_LATER_FILE)
            wk_later_see_file(l, key);
        else if (table == WK_LATER_FILE_TOTALS && slot == head->slot_count - 1)
            wk_buf_bytes(&l->totals, value.p, value.n);
    }
    if (rc == WKIM_OK && (l->files.oom || l->totals.oom))
        rc = WKIM_ENOMEM;
    return rc;
}

int wk_later_apply(struct wk_later *l, const struct wk_backup_head *head, wkim_error *err)
{
    const int rc = wk_later_repeat_erasures(l, head);

    if (rc == WKIM_ENOMEM)
        return wk_fail(err, rc, "no memory for the erasures that are newer than the backup");
    return rc == WKIM_OK ? wk_later_count_files(l, head, err) : rc;
}

void wk_later_fini(struct wk_later *l)
{
    wk_later_forget_erasures(l);
    wk_buf_fini(&l->files);
    wk_buf_fini(&l->totals);
}
