/* A list has one small file in meta/ for each of its attachments.  So all nodes add to the
 * same list without a lock, it outlasts their restarts, and a restore needs to ask none of them. */
#include "backup/lost.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/file.h"
#include "base/folder.h"

#define FILE_MODE 0660

static const char *const listed_prefixes[] = { [WK_FILES_LOST] = "lost-",
                                               [WK_FILES_AWAITED] = "awaited-" };

static void listed_separate(char *id, char separator)
{
    id[IM_FILE_CHANNEL_AT - 1] = id[IM_FILE_RANDOM_AT - 1] = separator;
}

/* A path that is too long becomes empty. */
static const char *listed_path(char path[PATH_MAX], const char *root, enum wk_file_list list,
                               const char *id)
{
    const int n = snprintf(path, PATH_MAX, "%s/meta/%s%s", root, listed_prefixes[list], id);

    if (n >= PATH_MAX)
        path[0] = '\0';
    else
        listed_separate(path + n - IM_FILE_ID_BYTES, '-');
    return path;
}

int wk_listed_put(const char *root, const struct wk_listed_file *f)
{
    char path[PATH_MAX];
    const int fd = open(listed_path(path, root, f->list, f->id),
                        O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, FILE_MODE);

    if (fd < 0)
        return errno;
    const int result =
        f->bytes ? dprintf(fd, "%" PRIu32 " %" PRIu64 "\n", f->slot, f->bytes) : futimens(fd, NULL);
    const int error = result < 0 ? errno : 0;

    close(fd);
    if (error && f->bytes)
        (void)unlink(path);
    return error;
}

bool wk_listed_drop(const char *root, enum wk_file_list list, const char *id)
{
    char path[PATH_MAX];

    return unlink(listed_path(path, root, list, id)) == 0;
}

bool wk_listed_has(const char *root, enum wk_file_list list, const char *id)
{
    char path[PATH_MAX];

    return wk_folder_has(listed_path(path, root, list, id)) > 0;
}

bool wk_listed_parse(enum wk_file_list list, const char *name, char id[IM_FILE_ID_BYTES + 1])
{
    const size_t skipped = strlen(listed_prefixes[list]);

    if (strlen(name) != skipped + IM_FILE_ID_BYTES ||
        memcmp(name, listed_prefixes[list], skipped) != 0)
        return false;
    memcpy(id, name + skipped, IM_FILE_ID_BYTES + 1);
    listed_separate(id, '/');
    return im_is_file_id(wk_str(id));
}

/* Returns false if the name is no entry, or has been dropped meanwhile. */
static bool listed_read(int folder, const char *name, struct wk_listed_file *f)
{
    char text[48] = "", *rest;
    struct stat st = {};

    if (!wk_listed_parse(f->list, name, f->id))
        return false;
    const int fd = openat(folder, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    const bool is_read = fd >= 0 && fstat(fd, &st) == 0 && read(fd, text, sizeof(text) - 1) >= 0;

    if (fd >= 0)
        close(fd);
    f->slot = (uint32_t)strtoul(text, &rest, 10);
    f->bytes = strtoull(rest, NULL, 10);
    f->noted_s = st.st_mtime;
    return is_read;
}

int wk_listed_each(const char *root, enum wk_file_list list,
                   bool (*each)(void *user, const struct wk_listed_file *f), void *user)
{
    struct wk_listed_file f = { .list = list };
    char path[PATH_MAX];
    int error = 0;

    if (wk_backup_path(path, root, "meta", nullptr) != WKIM_OK)
        return ENAMETOOLONG;
    DIR *dir = opendir(path);

    if (!dir)
        return errno;
    for (const struct dirent *e; (e = wk_folder_next(dir, &error));)
        if (listed_read(dirfd(dir), e->d_name, &f) && !each(user, &f))
            break;
    closedir(dir);
    return error;
}
