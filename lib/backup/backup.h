/* Backups as files.  Everything here blocks; any thread. */
#ifndef WK_BACKUP_BACKUP_H
#define WK_BACKUP_BACKUP_H
#include <stdatomic.h>
#include <wkim/backup.h>
#include "base/limits.h"
#include "store/store.h"

#define WK_BACKUP_CLUSTER_BYTES 16
/* With the slots that a backup has, and the slot count. */
#define WK_BACKUP_INCOMPLETE "incomplete: the backup has %u of %u slots"

struct wk_backup_head {
    uint8_t cluster[WK_BACKUP_CLUSTER_BYTES]; /* for a node alone, see wk_backup_head_set_node */
    uint64_t unix_ms;
    uint32_t slot_count;
    uint32_t replicas; /* the replica count; 0: not recorded */
    uint32_t level;                                   /* feature level of the store */
    struct wk_row_applied applied[WK_SLOT_COUNT_MAX]; /* index 0: the slot is left out */
    bool dedup;         /* the rows are ordered by age (dedup.h), and no slot is left out */
    uint64_t row_bytes; /* with dedup: of all frames, for progress */
};
uint32_t wk_backup_head_slots(const struct wk_backup_head *h); /* those that are not left out */
/* A node alone has no cluster, so it names its data by a random number.  0: it is not known. */
void wk_backup_head_set_node(struct wk_backup_head *h, uint64_t data_id);
uint64_t wk_backup_head_id(const struct wk_backup_head *h); /* of this backup; never 0 */
/* Whether both are known to be of one cluster, or of one node's data. */
bool wk_backup_head_same_source(const struct wk_backup_head *x, const struct wk_backup_head *y);
/* Whether `newer` is a later state of the same data, without a restore between them. */
bool wk_backup_head_continues(const struct wk_backup_head *newer,
                              const struct wk_backup_head *older);
/* Reads from fd, which stays the caller's.  `name` is for messages. */
int wk_backup_read_head(int fd, const char *name, struct wk_backup_head *out, wkim_error *err);
uint64_t wk_backup_count_messages(uint8_t column, wkim_slice rows); /* of a wk_part */

struct wk_backup_progress {
    _Atomic uint64_t bytes, messages;
    _Atomic uint32_t slots;
};
struct wk_backup_window {
    uint64_t first, last; /* times of rows, both included */
};
struct wk_backup_source {
    const struct wk_backup_head *head;
    /* As wk_dedup_read. */
    int (*read)(void *user, uint32_t slot, const struct wk_backup_window *window, struct wk_part *p,
                wkim_error *err);
    void *user;
    struct wk_backup_progress *progress;
};
/* Fills a file that was just created, and syncs it. */
struct wk_backup_file;
int wk_backup_save(const struct wk_backup_source *from, struct wk_backup_file *to, wkim_error *err);
/* Gives the same bytes to emit, with from->user. */
typedef int (*wk_backup_emit_fn)(void *user, wkim_slice bytes);
int wk_backup_stream(const struct wk_backup_source *from, wk_backup_emit_fn emit, wkim_error *err);

/* As wkim_backup_check, but reads only the head and the end of each file.  Always fills `out`. */
int wk_backup_skim(const char *dir, wkim_backup *out, wkim_error *err);
bool wk_backup_is_in(const char *dir); /* the folder has a backup file, finished or not */
/* Checks the backup as a restore does, and writes its rows into an empty store. */
int wk_backup_unpack(const char *dir, struct wk_store *into, wkim_backup *out, wkim_error *err);
/* WKIM_ECORRUPT: a restore into data_dir has begun and not ended. */
int wk_backup_refuse_unfinished(const char *data_dir, wkim_error *err);
/* The replica count of the backup that the store was restored from.  Without one, *count stays. */
int wk_backup_restored_replicas(struct wk_store *store, uint32_t *count, wkim_error *err);
#endif
