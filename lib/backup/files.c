/* An attachment never changes, so its id and size tell whether a folder has it.  A file is written
 * under another name and then renamed, after its type, because the target may be the folder of a
 * running node.  The volume is synced once, at the end.  A crash before that can leave files that
 * are too short, which the next run replaces. */
#include "backup/files.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/file.h"
#include "base/clock.h"
#include "base/folder.h"
#include "base/mem.h"
#include "base/sized.h"

#define PAGE_BYTES (64u << 10)
#define CHUNK_BYTES (1u << 20)
#define TYPE_ENDING ".type"
#define NAME_BYTES (IM_FILE_ID_BYTES + sizeof(TYPE_ENDING))
#define FILE_MODE 0660
#define FOLDER_MODE 0770
#define DELETED 1 /* The source has lost the file since it was listed. */

static int files_fail(wkim_error *err, const char *root, const char *name)
{
    const int error = errno;

    return wk_fail(err, error == ENOSPC || error == EDQUOT ? WKIM_ENOSPC : WKIM_EIO,
                   "attachments: %s: %s/%s", strerror(error), root, name);
}

int wk_files_are_in(const char *root, wkim_error *err)
{
    char path[PATH_MAX];
    const int rc = wk_backup_path(path, root, "meta", err);
    const int has = rc == WKIM_OK ? wk_folder_has(path) : 0;

    if (has < 0)
        return errno == ENOTDIR ? 0 : files_fail(err, root, "meta");
    return rc == WKIM_OK ? has : rc;
}

enum wkim_left_out wk_files_place(const wkim_config *cfg)
{
    if (cfg && *wkim_config_get(cfg, "files.s3.publicUrl"))
        return WKIM_LEFT_OUT_BUCKET;
    return cfg && *wkim_config_get(cfg, "files.dir") ? WKIM_LEFT_OUT_FOLDER : WKIM_LEFT_OUT_NOTHING;
}

char *wk_files_root(const wkim_config *cfg)
{
    const char *path = wkim_config_get(cfg, "files.dir");
    struct wk_buf whole = WK_BUF_INIT;

    if (*path != '/')
        wk_buf_printf(&whole, "%s/", wkim_config_get(cfg, "rootDir"));
    wk_buf_bytes(&whole, path, strlen(path) + 1);
    char *root = whole.oom ? NULL : wk_folder_absolute((const char *)whole.p);

    wk_buf_fini(&whole);
    return root;
}

/* ---- the source ------------------------------------------------------------------------------ */

static int files_source_require_mounted(const struct wk_files_source *s, wkim_error *err)
{
    const int has = s->is_saved ? 1 : wk_files_are_in(s->root, err);

    if (has)
        return has < 0 ? has : WKIM_OK;
    return wk_fail(err, WKIM_EIO,
                   "the attachments are not in %.150s: it has no subfolder meta, so "
                   "its volume may not be mounted",
                   s->root);
}

/* Returns false and leaves the cause in errno. */
static bool files_source_enter(struct wk_files_source *s, int parent, const char *name, int flags)
{
    const int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC | flags);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);

    if (dir)
        s->open[s->depth++] = dir;
    else if (fd >= 0)
        close(fd);
    return dir != NULL;
}

/* Takes one entry of the innermost folder.  Whatever is deleted meanwhile is no error. */
static int files_source_step(struct wk_files_source *s, struct wk_buf *out, wkim_error *err)
{
    DIR *dir = s->open[s->depth - 1];
    char *part = s->id + (size_t)(s->depth - 1) * (IM_FILE_PART + 1);
    struct stat st;
    int error = 0;
    const struct dirent *e = wk_folder_next(dir, &error);

    errno = error;
    if (error && error != ENOENT)
        return files_fail(err, s->root, s->id);
    if (!e) {
        closedir(s->open[--s->depth]);
        s->is_listed = s->depth == 0;
        return WKIM_OK;
    }
    if (strspn(e->d_name, "0123456789abcdef") != IM_FILE_PART || e->d_name[IM_FILE_PART])
        return WKIM_OK;
    if (part > s->id)
        part[-1] = '/';
    memcpy(part, e->d_name, IM_FILE_PART + 1);
    const bool is_file = s->depth == WK_FILES_DEPTH;

    if (is_file ? fstatat(dirfd(dir), part, &st, AT_SYMLINK_NOFOLLOW) != 0
                : !files_source_enter(s, dirfd(dir), part, 0))
        return errno == ENOENT ? WKIM_OK : files_fail(err, s->root, s->id);
    if (is_file && S_ISREG(st.st_mode))
        wk_buf_printf(out, "%s %" PRIu64 "\n", s->id, (uint64_t)st.st_size);
    return WKIM_OK;
}

static int files_source_list(struct wk_files_source *s, struct wk_buf *out, wkim_error *err)
{
    int rc = files_source_require_mounted(s, err);

    if (rc == WKIM_OK && !s->depth && !s->is_listed && !files_source_enter(s, AT_FDCWD, s->root, 0))
        rc = files_fail(err, s->root, "");
    while (rc == WKIM_OK && s->depth && out->n < PAGE_BYTES && !out->oom)
        rc = files_source_step(s, out, err);
    return rc;
}

static int files_source_read(const struct wk_files_source *s, const char *name, uint64_t offset,
                             struct wk_buf *out, wkim_error *err)
{
    const size_t n = strlen(name);
    const bool is_type = n > IM_FILE_ID_BYTES && strcmp(name + IM_FILE_ID_BYTES, TYPE_ENDING) == 0;
    uint8_t block[65536];
    char path[PATH_MAX];

    if (!im_is_file_id(wk_slice(name, is_type ? IM_FILE_ID_BYTES : n)) || offset > INT64_MAX / 2)
        return wk_fail(err, WKIM_EINVAL, "the name or offset is not that of an attachment");
    int rc = wk_backup_path(path, s->root, name, err);

    if (rc != WKIM_OK)
        return rc;
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);

    if (fd < 0)
        return errno == ENOENT ? files_source_require_mounted(s, err)
                               : files_fail(err, s->root, name);
    for (ssize_t got = 1; rc == WKIM_OK && got && out->n < CHUNK_BYTES && !out->oom;) {
        got = pread(fd, block, sizeof(block), (off_t)(offset + out->n));
        if (got >= 0)
            wk_buf_bytes(out, block, (size_t)got);
        else if (errno != EINTR)
            rc = files_fail(err, s->root, name);
    }
    close(fd);
    if (rc == WKIM_OK && !out->n && !is_type && !out->oom)
        return wk_fail(err, WKIM_EIO, "the attachment %s has become shorter", name);
    return rc;
}

int wk_files_read(struct wk_files_source *s, const char *name, uint64_t offset, struct wk_buf *out,
                  wkim_error *err)
{
    wk_buf_clear(out);
    const int rc =
        *name ? files_source_read(s, name, offset, out, err) : files_source_list(s, out, err);

    return out->oom ? wk_fail(err, WKIM_ENOMEM, "no memory to read attachments") : rc;
}

void wk_files_source_fini(struct wk_files_source *s)
{
    while (s->depth)
        closedir(s->open[--s->depth]);
}

/* ---- asking a source ------------------------------------------------------------------------- */

struct reader {
    const wkim_backup_copy_options *o;
    struct wk_files_source source;
    struct wk_buf answer;
    wkim_error *err;
};

static int files_reader_fetch(struct reader *r, const char *name, uint64_t offset,
                              wkim_slice *bytes)
{
    if (r->o->fetch) {
        const int rc = r->o->fetch(r->o->user, name, offset, bytes);

        if (rc == WKIM_OK || (rc < 0 && r->err->code == rc))
            return rc;
        return wk_fail(r->err, rc < 0 ? rc : WKIM_EIO, "the attachments cannot be fetched");
    }
    const int rc = wk_files_read(&r->source, name, offset, &r->answer, r->err);

    *bytes = wk_buf_slice(&r->answer);
    return rc;
}

/* Ids become paths, so they are checked whoever has listed them. */
static int files_reader_take_page(const struct reader *r, char *line, wk_files_each_fn each,
                                  void *user)
{
    int rc = WKIM_OK;

    for (char *end; rc == WKIM_OK && *line; line = end + 1) {
        const size_t n = strcspn(line, " ");
        const uint64_t bytes = strtoull(line + n, &end, 10);

        if (*end != '\n' || !im_is_file_id(wk_slice(line, n)))
            return wk_fail(r->err, WKIM_EPROTO, "the list of attachments is malformed");
        line[n] = '\0';
        rc = each(user, line, bytes);
    }
    return rc;
}

static int files_reader_run(struct reader *r, wk_files_each_fn each, void *user)
{
    struct wk_buf page = WK_BUF_INIT;
    wkim_slice lines = WK_LIT("");
    int rc = WKIM_OK;

    while (rc == WKIM_OK && (rc = files_reader_fetch(r, "", 0, &lines)) == WKIM_OK && lines.n) {
        wk_buf_clear(&page);
        wk_buf_bytes(&page, lines.p, lines.n);
        wk_buf_u8(&page, 0);
        rc = page.oom ? wk_fail(r->err, WKIM_ENOMEM, "no memory to list attachments")
                      : files_reader_take_page(r, (char *)page.p, each, user);
    }
    wk_buf_fini(&page);
    wk_buf_fini(&r->answer);
    wk_files_source_fini(&r->source);
    return rc;
}

int wk_files_each(const char *from, wk_files_each_fn each, void *user, wkim_error *err)
{
    const wkim_backup_copy_options o = { .from = from };
    struct reader r = { .o = &o, .source = { .root = from, .is_saved = true }, .err = err };

    return files_reader_run(&r, each, user);
}

/* ---- the target ------------------------------------------------------------------------------ */

struct copy {
    struct reader reader;
    wkim_backup_files *out;
    int to, previous; /* Each is -1 without such a folder. */
    bool is_new;      /* This run has made the target, so that has nothing yet. */
    bool gives_away;  /* Root restores for the server's user, who is `owner`. */
    struct stat owner;
    char draft[48];                 /* A node deletes leftovers with such a name. */
    char parent[IM_FILE_RANDOM_AT]; /* This folder is known to exist. */
};

static int files_copy_fail(const struct copy *c, const char *name)
{
    return files_fail(c->reader.err, c->reader.o->to, name);
}

/* A share may give that owner to all files, and refuse chown. */
static bool files_copy_give_away(const struct copy *c, const char *name)
{
    struct stat st;

    if (!c->gives_away ||
        (fstatat(c->to, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && st.st_uid == c->owner.st_uid))
        return true;
    return fchownat(c->to, name, c->owner.st_uid, c->owner.st_gid, AT_SYMLINK_NOFOLLOW) == 0;
}

static int files_copy_make_folder(const struct copy *c, const char *name)
{
    const bool ok =
        mkdirat(c->to, name, FOLDER_MODE) == 0 ? files_copy_give_away(c, name) : errno == EEXIST;

    return ok ? WKIM_OK : files_copy_fail(c, name);
}

static int files_copy_make_parents(struct copy *c, const char *id)
{
    int rc = WKIM_OK;

    for (size_t end = IM_FILE_PART; rc == WKIM_OK && end < IM_FILE_RANDOM_AT;
         end += IM_FILE_PART + 1) {
        if (memcmp(c->parent, id, end) == 0)
            continue;
        memset(c->parent, 0, sizeof(c->parent));
        memcpy(c->parent, id, end);
        rc = files_copy_make_folder(c, c->parent);
    }
    return rc;
}

static int files_copy_write(const struct copy *c, int fd, const char *name, wkim_slice bytes)
{
    const int rc = wk_backup_check_space(fd, bytes.n, c->reader.o->reserve, c->reader.err);

    for (size_t done = 0; rc == WKIM_OK && done < bytes.n;) {
        const ssize_t n = write(fd, bytes.p + done, bytes.n - done);

        if (n < 0 && errno != EINTR)
            return files_copy_fail(c, name);
        done += n > 0 ? (size_t)n : 0;
    }
    return rc;
}

/* Fetches at least so many bytes.  Returns WKIM_OK, DELETED or an error. */
static int files_copy_fetch(struct copy *c, const char *name, uint64_t bytes)
{
    const int fd = openat(c->to, c->draft, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, FILE_MODE);
    wkim_slice chunk = WK_LIT("");
    int rc = WKIM_OK;

    if (fd < 0)
        return files_copy_fail(c, c->draft);
    for (uint64_t at = 0; rc == WKIM_OK && at < bytes; at += chunk.n) {
        rc = files_reader_fetch(&c->reader, name, at, &chunk);
        if (rc == WKIM_OK)
            rc = chunk.n ? files_copy_write(c, fd, name, chunk) : DELETED;
    }
    if (close(fd) != 0 && rc == WKIM_OK)
        rc = files_copy_fail(c, name);
    if (rc == WKIM_OK &&
        (!files_copy_give_away(c, c->draft) || renameat(c->to, c->draft, c->to, name)))
        rc = files_copy_fail(c, name);
    if (rc != WKIM_OK)
        (void)unlinkat(c->to, c->draft, 0);
    return rc;
}

/* Returns -1 unless it is a regular file. */
static int64_t files_copy_size(int folder, const char *name)
{
    struct stat st;

    return folder >= 0 && fstatat(folder, name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
                   S_ISREG(st.st_mode)
               ? st.st_size
               : -1;
}

static bool files_copy_link(const struct copy *c, const char *name)
{
    return linkat(c->previous, name, c->to, name, 0) == 0;
}

static int files_copy_one(void *user, const char *id, uint64_t bytes)
{
    struct copy *c = user;
    const int had = c->is_new ? -1 : c->to;
    const bool links = files_copy_size(c->previous, id) == (int64_t)bytes;
    char type[NAME_BYTES];
    int rc = c->to < 0 ? WKIM_OK : files_copy_make_parents(c, id);

    (void)snprintf(type, sizeof(type), "%s" TYPE_ENDING, id);
    if (rc == WKIM_OK && c->to >= 0 && files_copy_size(had, type) <= 0 &&
        !(links && files_copy_link(c, type)))
        rc = files_copy_fetch(c, type, 1);
    if (rc == DELETED) /* A file that an operator has put there may lack its type. */
        rc = WKIM_OK;
    if (rc == WKIM_OK && c->to >= 0 && files_copy_size(had, id) < (int64_t)bytes &&
        !(links && files_copy_link(c, id))) {
        rc = files_copy_fetch(c, id, bytes);
        c->out->copied += rc == WKIM_OK;
    }
    if (rc == DELETED) {
        (void)unlinkat(c->to, type, 0);
        return WKIM_OK;
    }
    c->out->files += rc == WKIM_OK;
    c->out->bytes += rc == WKIM_OK ? bytes : 0;
    return rc;
}

static int files_copy_open(struct copy *c)
{
    const wkim_backup_copy_options *o = c->reader.o;
    uint64_t random;

    c->is_new = mkdir(o->to, 0700) == 0;
    if (!wk_folder_make(o->to) || (c->to = open(o->to, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0)
        return files_copy_fail(c, "");
    if (fstatat(c->to, "meta", &c->owner, 0) != 0 && fstat(c->to, &c->owner) != 0)
        return files_copy_fail(c, "");
    c->gives_away = geteuid() == 0 && c->owner.st_uid != 0 && !c->is_new;
    if (o->previous && (c->previous = open(o->previous, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0 &&
        errno != ENOENT)
        return files_fail(c->reader.err, o->previous, "");
    if (wk_random_bytes(&random, sizeof(random)) != WKIM_OK)
        return wk_fail(c->reader.err, WKIM_EIO, "no random numbers to copy attachments");
    (void)snprintf(c->draft, sizeof(c->draft), "meta/upload-copy-%016" PRIx64, random);
    return files_copy_make_folder(c, "meta");
}

static int files_copy_all(const wkim_backup_copy_options *o, bool is_saved, wkim_backup_files *out,
                          wkim_error *err)
{
    struct copy c = {
        .reader = { .o = o, .source = { .root = o->from, .is_saved = is_saved }, .err = err },
        .out = out,
        .to = -1,
        .previous = -1
    };
    int rc = o->from ? files_source_require_mounted(&c.reader.source, err) : WKIM_OK;

    if (rc == WKIM_OK && o->to)
        rc = files_copy_open(&c);
    if (rc == WKIM_OK)
        rc = files_reader_run(&c.reader, files_copy_one, &c);
    if (rc == WKIM_OK && c.to >= 0 && syncfs(c.to) != 0)
        rc = files_copy_fail(&c, "");
    if (c.to >= 0)
        close(c.to);
    if (c.previous >= 0)
        close(c.previous);
    return rc;
}

int wk_files_copy(const wkim_backup_copy_options *o, wkim_backup_files *out, wkim_error *err)
{
    return files_copy_all(o, false, out, err);
}

int wk_files_copy_back(const wkim_backup_copy_options *o, wkim_backup_files *out, wkim_error *err)
{
    return files_copy_all(o, true, out, err);
}

int wkim_backup_copy_files(const wkim_backup_copy_options *options, wkim_backup_files *out)
{
    wkim_backup_files done = WKIM_INIT(wkim_backup_files);
    wkim_backup_copy_options o;
    int rc = WK_SIZED_IN(&o, options, "wkim_backup_copy_options");

    if (rc == WKIM_OK && out)
        rc = WK_SIZED_OUT(out, &done, "wkim_backup_files");
    if (rc != WKIM_OK)
        return rc;
    if (!o.from == !o.fetch || !o.to || !*o.to || (o.from && !*o.from))
        return wk_refuse(WKIM_EINVAL, "a copy needs `to`, and either `from` or `fetch`");
    wkim_error why = { 0 }; /* The callback may make calls that set the thread's error. */

    done.size = sizeof(done);
    rc = wk_files_copy(&o, &done, &why);
    if (rc != WKIM_OK)
        return wk_refuse(rc, "%s", why.text);
    return out ? WK_SIZED_OUT(out, &done, "wkim_backup_files") : WKIM_OK;
}
