/* One file of a backup, written or read frame by frame.  The README has the format. */
#ifndef WK_BACKUP_FILE_H
#define WK_BACKUP_FILE_H
#include <limits.h>
#include <stdio.h>
#include "backup/backup.h"
#include "store/level.h"

#define WK_BACKUP_ENDING ".backup"
#define WK_BACKUP_UNFINISHED WK_BACKUP_ENDING ".part"

struct wk_backup_file {
    FILE *stream;
    wk_backup_emit_fn emit; /* if set, it gets what is written instead */
    void *user;
    uint64_t reserve; /* writes leave this much of the disk free */
    char path[PATH_MAX];
    uint32_t crc;   /* of the frames so far */
    uint64_t bytes; /* likewise */
    uint64_t row_bytes;  /* likewise */
    uint32_t slots_read; /* progress, also of a writer; with head.dedup a share of the bytes */
    struct wk_buf frame, packed;
    struct wk_backup_head head;
};
/* Deletes the file unless somebody still writes it. */
void wk_backup_file_clear(const char *dir, const char *name);
/* A new file, for its owner alone, or one to read, whose head is read.  Close it also on errors. */
int wk_backup_file_create(struct wk_backup_file *f, const char *dir, const char *name,
                          wkim_error *err);
int wk_backup_file_open(struct wk_backup_file *f, const char *dir, const char *name,
                        wkim_error *err);
/* As open, for what follows in fd, which stays the caller's.  `name` is for messages. */
int wk_backup_file_attach(struct wk_backup_file *f, int fd, const char *name, wkim_error *err);
/* The same for a stream, which becomes f's.  f must be all zeros. */
int wk_backup_file_take(struct wk_backup_file *f, FILE *stream, const char *name, wkim_error *err);
bool wk_backup_file_has_end(struct wk_backup_file *f); /* without reading what lies between */
void wk_backup_file_close(struct wk_backup_file *f);
int wk_backup_file_write_head(struct wk_backup_file *f, wkim_error *err);
int wk_backup_file_write(struct wk_backup_file *f, wkim_error *err); /* f->frame, then empty */
int wk_backup_file_read(struct wk_backup_file *f, wkim_error *err);  /* into f->frame */
int wk_backup_file_damaged(const struct wk_backup_file *f, wkim_error *err); /* WKIM_ECORRUPT */

/* Only the nodes of a cluster make files that belong into one backup. */
bool wk_backup_head_same_cluster(const struct wk_backup_head *x, const struct wk_backup_head *y);
int wk_backup_check_space(int fd, uint64_t bytes, uint64_t reserve, wkim_error *err);
int wk_backup_errno(wkim_error *err, const char *path); /* errno as code and text */
int wk_backup_path(char out[PATH_MAX], const char *dir, const char *name, wkim_error *err);
int wk_backup_folder_make(const char *dir, wkim_error *err); /* durably, with its parents */
int wk_backup_folder_sync(const char *dir, wkim_error *err);
#endif
