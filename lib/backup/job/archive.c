#include "backup/job/archive.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <sys/file.h>
#include <sys/stat.h>

#include "backup/file.h"
#include "backup/files.h"
#include "backup/label.h"
#include "backup/lost.h"
#include "base/folder.h"
#include "base/mem.h"

struct wk_saved *wk_archive_add(struct wk_archive *a)
{
    struct wk_saved *all = wk_realloc(a->older, (a->count + 1) * sizeof(*all));

    if (!all) {
        (void)wk_fail(a->err, WKIM_ENOMEM, "no memory to list the backups");
        return NULL;
    }
    a->older = all;
    all[a->count] = (struct wk_saved){ 0 };
    return &all[a->count++];
}

int wk_archive_lock(struct wk_archive *a, int fd, const char *place)
{
    if (flock(fd, LOCK_EX | LOCK_NB) != 0)
        return errno == EWOULDBLOCK
                   ? wk_fail(a->err, WKIM_EBUSY, "another backup is writing into %.200s", place)
                   : wk_backup_errno(a->err, place);
    const int rc = wk_backup_path(a->scratch, place, ".unfinished", a->err);

    if (rc != WKIM_OK)
        return rc;
    if ((wk_folder_has(a->scratch) > 0 && !wk_folder_remove(a->scratch)) ||
        mkdir(a->scratch, 0700) != 0)
        return wk_backup_errno(a->err, a->scratch);
    return WKIM_OK;
}

int wk_archive_fetch_files(struct wk_archive *a, const char *to, const char *previous,
                           wkim_backup_files *out)
{
    const wkim_backup_copy_options how = { .fetch = a->job->fetch,
                                           .user = a->job->user,
                                           .to = to ? to : a->files,
                                           .previous = previous,
                                           .reserve = a->job->reserve };
    const int rc = to ? WKIM_OK : wk_backup_path(a->files, a->scratch, WK_BACKUP_FILES, a->err);

    return rc == WKIM_OK ? wk_files_copy(&how, out, a->err) : rc;
}

void wk_archive_say(const struct wk_archive *a, bool is_warning, const char *format, ...)
{
    char line[PATH_MAX + 200];
    va_list values;

    va_start(values, format);
    (void)vsnprintf(line, sizeof(line), format, values);
    va_end(values);
    if (a->job->say)
        a->job->say(a->job->user, is_warning, line);
}

int wk_archive_has_file(struct wk_archive *a, const char *folder, const char *id, uint64_t bytes)
{
    char path[PATH_MAX];
    struct stat st;
    const int rc = wk_backup_path(path, folder, id, a->err);

    if (rc != WKIM_OK)
        return rc;
    if (stat(path, &st) != 0)
        return errno == ENOENT ? 0 : wk_backup_errno(a->err, path);
    if ((uint64_t)st.st_size != bytes)
        return 0;
    struct wk_label label;
    const bool is_in_doubt = folder != a->files || wk_listed_has(folder, WK_FILES_LOST, id) ||
                             wk_label_read(AT_FDCWD, path, &label) != 0 ||
                             wk_label_is_outdated(&label, &st);

    return !is_in_doubt || wk_files_has_intact(folder, id);
}
