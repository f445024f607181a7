/* The backups in a node's backup.dir, as the manager API shows them.  Everything here blocks; any
 * thread. */
#ifndef WK_BACKUP_SHELF_H
#define WK_BACKUP_SHELF_H
#include <jansson.h>
#include <stdbool.h>
#include <wkim/config.h>
#include <wkim/error.h>

/* Returns an array of the backups in `dir`, the newest first, or NULL if it cannot be read. */
json_t *wk_shelf_list(const char *dir);
/* Reads the whole backup as check-backup does, and notes the result in its folder.  Damage is such
 * a result, so an error means that none was noted.  It ends early once *stop is true. */
int wk_shelf_verify(const char *backup, const wkim_config *cfg, const _Atomic bool *stop,
                    wkim_error *err);
#endif
