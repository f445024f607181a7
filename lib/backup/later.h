/* What has happened since a backup, and must not be undone by its restore.  Blocks; any thread. */
#ifndef WK_BACKUP_LATER_H
#define WK_BACKUP_LATER_H
#include "backup/backup.h"
#include "base/cursor.h"
#include "base/map.h"

enum wk_later_table {
#define IM_TABLE(name, number, ...) WK_LATER_##name = (number),
#define STORE_TABLE(...)
#include "im/tables.def"
};

/* Adds a row to the restored data, or replaces one. */
typedef int (*wk_restore_put_fn)(void *user, uint32_t slot, uint8_t table, wkim_slice key,
                                 wkim_slice value);

/* Set the first three members, and leave the rest zero. */
struct wk_later {
    const wkim_restore_options *o;
    wk_restore_put_fn put;
    void *user;
    uint64_t skip;        /* Later data has skipped so many sequence numbers in all. */
    uint64_t erasures;    /* So many wait in the restored data, with the backup's own. */
    struct wk_map erased; /* by uid */
    struct wk_buf files;  /* the hashes of the ids that have a record */
    struct wk_buf totals; /* the row IM_TABLE_FILE_TOTALS of the last slot */
};

/* Takes the rows of the backup, as they are restored. */
int wk_later_see(struct wk_later *l, const struct wk_backup_head *head, uint32_t slot,
                 uint8_t column, wkim_slice rows);
/* After the last of them, this looks for later records, and puts the rows that follow from them. */
int wk_later_apply(struct wk_later *l, const struct wk_backup_head *head, wkim_error *err);
void wk_later_fini(struct wk_later *l);
/* Appends a row of a generic table, as a frame has it. */
void wk_later_put_row(struct wk_buf *rows, uint8_t table, wkim_slice key, wkim_slice value);

/* ---- for later_erasures.c and later_files.c -------------------------------------------------- */

[[gnu::format(printf, 2, 3)]] void wk_later_tell(const struct wk_later *l, const char *format, ...);
/* Moves on to the next row of a generic table in a frame.  Returns false at the end. */
bool wk_later_next_row(uint8_t column, struct wk_cursor *rows, uint8_t *table, wkim_slice *key,
                       wkim_slice *value);
int wk_later_see_erasure(struct wk_later *l, wkim_slice uid, wkim_slice row);
int wk_later_repeat_erasures(struct wk_later *l, const struct wk_backup_head *head);
void wk_later_forget_erasures(struct wk_later *l);
void wk_later_see_file(struct wk_later *l, wkim_slice id);
int wk_later_count_files(struct wk_later *l, const struct wk_backup_head *head, wkim_error *err);
#endif
