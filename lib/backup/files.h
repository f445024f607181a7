/* Copies attachments between folders that have the layout of files.dir (node/files/README).  This
 * serves backups, restores, exports and imports alike.  Everything here blocks; any thread. */
#ifndef WK_BACKUP_FILES_H
#define WK_BACKUP_FILES_H
#include <dirent.h>
#include <wkim/backup.h>
#include "base/buf.h"
#include "im/file_requests.h"

#define WK_BACKUP_FILES "files" /* The attachments of a backup are in this subfolder. */
#define WK_FILES_DEPTH 3        /* An id has so many parts. */
#define WK_FILES_WITH_AWAITED 1
/* With an uploader's part of an id, this names the note that has the second of their erasure. */
#define WK_FILES_ERASED "meta/erased-%.*s"

/* Reads one folder once.  Set the members up to `user`, and leave the rest zero. */
struct wk_files_source {
    const char *root;
    bool is_saved; /* It is part of a backup or bundle, which may have lost its empty meta/. */
    /* If set, this sees each file as it is listed, and returns how many bytes it has read. */
    uint64_t (*visit)(void *user, const char *id);
    void *user;
    uint64_t visited_bytes;
    DIR *meta; /* It is open while the awaited uploads are listed. */
    DIR *open[WK_FILES_DEPTH];
    int depth; /* So many are open. */
    bool is_listed;
    char id[IM_FILE_ID_BYTES + 1];
};
/* Replaces *out with the answer to one request of the copier:
 *
 *   an empty name     the next lines of the form "ID SIZE"; nothing after the last.  With the
 *                     offset WK_FILES_WITH_AWAITED, the list begins with a line "ID awaited" for
 *                     each upload that has not arrived.  The previous release sends none
 *   ID, or ID.type    the next bytes from `offset`; nothing if the file has been deleted
 *
 * A folder without meta/ is a missing mount, and so an error and not an empty answer. */
int wk_files_read(struct wk_files_source *s, const char *name, uint64_t offset, struct wk_buf *out,
                  wkim_error *err);
void wk_files_source_fini(struct wk_files_source *s);
/* Calls `each` for all files of the saved folder `from`, until it fails. */
typedef int (*wk_files_each_fn)(void *user, const char *id, uint64_t bytes);
int wk_files_each(const char *from, wk_files_each_fn each, void *user, wkim_error *err);
/* As wkim_backup_copy_files, and adds to *out.  Without o->to, it only counts.  What it
 * gets through o->fetch is a backup, so that gets a list (saved_list.h), and notes the awaited
 * uploads (lost.h). */
int wk_files_copy(const wkim_backup_copy_options *o, wkim_backup_files *out, wkim_error *err);
/* The same from a folder that `is_saved`. */
int wk_files_copy_back(const wkim_backup_copy_options *o, wkim_backup_files *out, wkim_error *err);
/* The same, but it leaves out the uploaders that o->to notes as erased at saved_ms or later. */
int wk_files_restore(const wkim_backup_copy_options *o, uint64_t saved_ms, wkim_backup_files *out,
                     wkim_error *err);
/* Reads all files of the saved folder o->from, and counts them as a copy would.  It ends with
 * WKIM_ESTOPPED once *stop is true.  stop may be NULL. */
int wk_files_check(const wkim_backup_copy_options *o, const _Atomic bool *stop,
                   wkim_backup_files *out, wkim_error *err);
/* Whether the saved folder has the file, and no digest speaks against it.  It reads the file. */
bool wk_files_has_intact(const char *from, const char *id);
/* Says where a configuration keeps attachments.  cfg may be NULL. */
enum wkim_left_out wk_files_place(const wkim_config *cfg);
/* Returns the absolute path of files.dir, for wk_free, or NULL without memory. */
char *wk_files_root(const wkim_config *cfg);
/* Returns 1 if the folder has meta/, 0 if not, or an error. */
int wk_files_are_in(const char *root, wkim_error *err);
/* WKIM_EIO if it has not. */
int wk_files_require_mounted(const char *root, wkim_error *err);
/* Finds out whether anybody has stored a file in the folder.  Returns 0 or an errno. */
int wk_files_find_uploader(const char *root, bool *found);
#endif
