/* An archive that is only a descriptor, and a folder for the attachments.  It has no older backups.
 */
#include "backup/job/archive.h"

#include <errno.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/file.h"
#include "base/mem.h"

#define POLL_MS 20

static int output_begin_messages(struct wk_archive *a, bool files_follow, int *fd)
{
    (void)files_follow;
    *fd = (int)a->job->fd;
    return WKIM_OK;
}

/* The messages are stored when they are on disk, or the reader of the pipe has taken all of them.
 */
static int output_end_messages(struct wk_archive *a)
{
    struct pollfd out = { .fd = (int)a->job->fd };
    struct stat st;
    int unread, gone = 0;

    if (fstat(out.fd, &st) != 0 || (S_ISREG(st.st_mode) && fsync(out.fd) != 0))
        return wk_backup_errno(a->err, a->place);
    while (S_ISFIFO(st.st_mode) && ioctl(out.fd, FIONREAD, &unread) == 0 && unread > 0) {
        errno = EPIPE;
        if (gone > 0)
            return wk_backup_errno(a->err, a->place);
        gone = poll(&out, 1, POLL_MS);
    }
    return WKIM_OK;
}

static int output_save_files(struct wk_archive *a, const char *files_dir, wkim_backup_files *out)
{
    (void)files_dir;
    return wk_archive_fetch_files(a, a->job->files_to, a->job->previous, out);
}

static void output_free(struct wk_archive *a)
{
    wk_free(a);
}

struct wk_archive *wk_archive_in_output(const wkim_backup_job *job, wkim_error *err)
{
    static const struct wk_archive_calls calls = { .begin_messages = output_begin_messages,
                                                   .end_messages = output_end_messages,
                                                   .save_files = output_save_files,
                                                   .free = output_free };
    struct wk_archive *a = wk_malloc(sizeof(*a));

    if (a)
        *a = (struct wk_archive){ .calls = &calls, .job = job, .err = err, .place = "the output" };
    return a;
}
