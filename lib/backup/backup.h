/* Backups as files.  Everything here blocks; any thread. */
#ifndef WK_BACKUP_BACKUP_H
#define WK_BACKUP_BACKUP_H
#include <stdatomic.h>
#include <wkim/backup.h>
#include "store/store.h"

#define WK_BACKUP_CLUSTER_BYTES 16

struct wk_backup_source {
    struct wk_store *store;
    uint32_t node_id, slot_count;
    uint8_t cluster[WK_BACKUP_CLUSTER_BYTES]; /* zeros: a node alone */
    uint64_t unix_ms;
    const uint64_t *applied_min; /* by slot: a replica that has less is left out */
    const _Atomic bool *stop;    /* ends the work with WKIM_ESTOPPED */
};
/* Writes the node's file into dir; after a failure there is none. */
int wk_backup_save(const struct wk_backup_source *from, const char *dir, wkim_backup *out,
                   wkim_error *err);
bool wk_backup_is_in(const char *dir); /* the folder has a backup file, finished or not */
/* Checks the backup as a restore does, and writes its rows into an empty store. */
int wk_backup_unpack(const char *dir, struct wk_store *into, wkim_backup *out, wkim_error *err);
/* WKIM_ECORRUPT: a restore into data_dir has begun and not ended. */
int wk_backup_refuse_unfinished(const char *data_dir, wkim_error *err);
#endif
