/* A backup into a folder is made in a draft, and gets its name when all of it is on disk.
 * Everything here blocks; any thread. */
#ifndef WK_BACKUP_DRAFT_H
#define WK_BACKUP_DRAFT_H
#include "backup/file.h"

struct wk_backup_draft {
    char dir[PATH_MAX];    /* The backup is for this folder. */
    char folder[PATH_MAX]; /* It is made in this one. */
    char files[PATH_MAX];  /* The caller copies the attachments to here. */
    char name[40];         /* This is the name of the node's file. */
    uint32_t node_id;
    bool is_inside; /* `dir` existed already, and contains `folder`. */
    bool is_ours;   /* `file` is locked, so nobody else uses `folder`. */
    struct wk_backup_file file;
};

/* Opens d->file for the messages.  `d` must be all zeros, and needs wk_backup_draft_end even after
 * an error.  WKIM_EEXIST: `dir` has a backup of this node, or another process is making one. */
int wk_backup_draft_begin(struct wk_backup_draft *d, const char *dir, uint32_t node_id,
                          wkim_error *err);
/* Returns what wk_backup_draft_begin would say about a backup that is in `dir` already. */
int wk_backup_draft_refuse_taken(const char *dir, uint32_t node_id, wkim_error *err);
/* Gives the whole backup its name. */
int wk_backup_draft_publish(struct wk_backup_draft *d, wkim_error *err);
/* Leaves the messages in d->folder, without attachments, until the backup is repeated. */
int wk_backup_draft_keep_messages(struct wk_backup_draft *d, wkim_error *err);
/* Removes whatever has been neither published nor kept. */
void wk_backup_draft_end(struct wk_backup_draft *d);
#endif
