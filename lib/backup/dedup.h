/* Orders the rows of a backup by age, so that unchanged history gives unchanged bytes. */
#ifndef WK_BACKUP_DEDUP_H
#define WK_BACKUP_DEDUP_H
#include "backup/backup.h"

/* As wk_part_read, without the rows outside the window.  NULL: all rows. */
int wk_dedup_read(struct wk_part *p, struct wk_store *cut, uint32_t slot,
                  const struct wk_backup_window *window);

struct wk_dedup;
/* Reads all rows once, and adds their size to *row_bytes.  Free *out also after a failure. */
int wk_dedup_survey(struct wk_dedup **out, const struct wk_backup_source *from, uint64_t *row_bytes,
                    wkim_error *err);
typedef int (*wk_dedup_frame_fn)(void *user, uint32_t slot, const struct wk_part *p,
                                 wkim_error *err);
/* Reads them again, and gives the column and rows of each frame to `write`. */
int wk_dedup_write(struct wk_dedup *d, wk_dedup_frame_fn write, void *user, wkim_error *err);
void wk_dedup_free(struct wk_dedup *d);
#endif
