/* Reads a backup for a restore.  Everything here blocks; any thread. */
#ifndef WK_BACKUP_RESTORE_H
#define WK_BACKUP_RESTORE_H
#include "backup/backup.h"
#include "im/restored.h"

/* Takes the place of a data directory.  Its functions set the thread's error. */
struct wk_backup_sink {
    int (*check)(void *user, const struct wk_backup_head *head); /* early; changes nothing */
    int (*begin)(void *user, const struct wk_backup_head *head);
    /* The same backup gives the same calls in the same order. */
    int (*rows)(void *user, uint32_t slot, uint8_t column, wkim_slice rows);
    /* Rows that are not the backup's, after its last. */
    int (*add)(void *user, uint32_t slot, uint8_t column, wkim_slice rows);
    /* All is read and verified.  `s` has the backup's index_offset and the new skip.  It is
     * im_restore_is_erasing if erasures wait. */
    int (*end)(void *user, const struct wk_backup_head *head, const struct im_restore_state *s);
    void *user;
};
/* Into o->data_dir or the sink.  With neither, it only checks. */
int wk_backup_read(const wkim_restore_options *o, const struct wk_backup_sink *sink,
                   wkim_backup *out);
/* As wkim_backup_check_with, but it ends with WKIM_ESTOPPED soon after *stop has become true. */
int wk_backup_check_until(const wkim_restore_options *o, const _Atomic bool *stop,
                          wkim_backup *out);
#endif
