/* The folder may be a network share that several nodes write at once, and any of them may be killed
 * at any moment.  So a file is written under a name of its own in meta/, synced, and only then
 * given its id, by an operation that fails if the id is taken.  A reader therefore finds the whole
 * file or none.  Its type is put in place first; every upload of an id has signed the same one.
 *
 * Nothing here needs chmod, extended attributes or hard links, which shares may refuse. */
#include "node/files/layout.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/files.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/folder.h"
#include "base/hex.h"
#include "crypto/sigv4.h"

/* With umask 007, nodes that run as different users of one group can share the folder. */
#define FILE_MODE 0660
#define FOLDER_MODE 0770
#define DRAFT_LIFE_S 3600 /* An upload that is silent ends much earlier. */
#define ERASED_LIFE_S (2 * WK_SIGV4_EXPIRES_S_MAX)
#define CHANNEL_END (IM_FILE_RANDOM_AT - 1) /* The channel's part of an id ends here. */

struct path {
    char text[PATH_MAX];
};

/* A path that is too long becomes empty, which no call accepts. */
__attribute__((format(printf, 2, 3))) static const char *layout_path(struct path *p,
                                                                     const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    if (vsnprintf(p->text, sizeof(p->text), format, arguments) >= (int)sizeof(p->text))
        p->text[0] = '\0';
    va_end(arguments);
    return p->text;
}

static int layout_errno(int result)
{
    return result < 0 ? errno : 0;
}

/* Something was not found.  Returns `error` unless the whole folder is missing. */
static int layout_unless_unmounted(const char *root, int error)
{
    struct path meta;

    if (error != ENOENT && error != ENOTDIR)
        return error;
    const int found = wk_folder_has(layout_path(&meta, "%s/meta", root));

    if (found < 0)
        return errno;
    return found ? error : WK_FILE_NOT_MOUNTED;
}

/* Some shares cannot sync a folder.  Their servers commit a name before they confirm it. */
static int layout_sync_folder(const char *path)
{
    return wk_folder_sync(path) || errno == EINVAL || errno == ENOTSUP ? 0 : errno;
}

/* NFS remembers for up to a minute that a name was missing, even if another node has made it since.
 * Opening the folder that would hold the name makes it check again. */
static void layout_refresh(const char *folder)
{
    const int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (fd >= 0)
        close(fd);
}

static void layout_refresh_parents(const char *root, const char *id)
{
    struct path path;

    layout_refresh(root);
    for (int end = IM_FILE_PART; end <= CHANNEL_END; end += IM_FILE_PART + 1)
        layout_refresh(layout_path(&path, "%s/%.*s", root, end, id));
}

static int layout_read(const char *path, void *out, size_t cap, size_t *n)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    const ssize_t got = fd < 0 ? -1 : read(fd, out, cap);
    const int error = got < 0 ? errno : 0;

    *n = got < 0 ? 0 : (size_t)got;
    if (fd >= 0)
        close(fd);
    return error;
}

static int layout_write(int fd, wkim_slice bytes)
{
    errno = ENOSPC; /* A short write sets no errno. */
    return write(fd, bytes.p, bytes.n) == (ssize_t)bytes.n ? 0 : errno;
}

int wk_layout_create(const char *root)
{
    struct path meta;

    if (!wk_folder_make(root))
        return errno;
    if (mkdir(layout_path(&meta, "%s/meta", root), FOLDER_MODE) != 0 && errno != EEXIST)
        return errno;
    return layout_sync_folder(root);
}

/* ---- drafts ---------------------------------------------------------------------------------- */

static void layout_name_draft(struct wk_file_writer *w, struct wk_file_draft *out)
{
    out->hasher = (struct wk_hasher){};
    (void)snprintf(out->name, sizeof(out->name), "upload-%u-%016" PRIx64 "-%" PRIu64, w->node,
                   w->run, w->drafts++);
}

int wk_layout_draft(struct wk_file_writer *w, struct wk_file_draft *out)
{
    struct path path;

    layout_name_draft(w, out);
    out->fd = open(layout_path(&path, "%s/meta/%s", w->root, out->name),
                   O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, FILE_MODE);
    if (out->fd >= 0)
        return 0;
    out->name[0] = '\0';
    return layout_unless_unmounted(w->root, errno);
}

int wk_layout_draft_of(struct wk_file_writer *w, const char *id, struct wk_file_draft *out)
{
    struct path file, path;

    WK_ASSERT(im_is_file_id(wk_str(id)));
    layout_name_draft(w, out);
    out->fd = -1;
    if (link(layout_path(&file, "%s/%s", w->root, id),
             layout_path(&path, "%s/meta/%s", w->root, out->name)) != 0)
        return errno;
    out->fd = open(path.text, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    return out->fd < 0 ? errno : 0;
}

int wk_layout_append(struct wk_file_draft *d, wkim_slice bytes)
{
    for (size_t done = 0; done < bytes.n;) {
        const ssize_t n = write(d->fd, bytes.p + done, bytes.n - done);

        if (n < 0 && errno != EINTR)
            return errno;
        done += n > 0 ? (size_t)n : 0;
    }
    return wk_hasher_add(&d->hasher, bytes) ? 0 : ENOMEM;
}

void wk_layout_discard(const char *root, struct wk_file_draft *d)
{
    struct path path;

    if (d->fd >= 0)
        close(d->fd);
    if (d->name[0])
        (void)unlink(layout_path(&path, "%s/meta/%s", root, d->name));
    (void)wk_hasher_end(&d->hasher);
    *d = (struct wk_file_draft){ .fd = -1 };
}

/* A share may report a failed write only at the close, and may not rename an open file. */
static int layout_seal(struct wk_file_draft *d)
{
    WK_ASSERT(d->fd >= 0);
    const int synced = layout_errno(fsync(d->fd)), closed = layout_errno(close(d->fd));

    d->fd = -1;
    return synced ? synced : closed;
}

static int layout_replace(const char *root, const struct wk_file_draft *d, const char *to)
{
    struct path from;

    WK_ASSERT(d->fd < 0);
    return layout_errno(rename(layout_path(&from, "%s/meta/%s", root, d->name), to));
}

/* Returns EEXIST if `to` exists.  Without hard links, a lock keeps the check and the rename
 * together. */
static int layout_place(const char *root, const struct wk_file_draft *d, const char *to)
{
    struct path path;

    WK_ASSERT(d->fd < 0);
    if (link(layout_path(&path, "%s/meta/%s", root, d->name), to) == 0)
        return 0;
    const bool lacks_links =
        errno == EPERM || errno == ENOTSUP || errno == ENOSYS || errno == EACCES || errno == EXDEV;

    if (!lacks_links)
        return errno;
    const int lock =
        open(layout_path(&path, "%s/meta/lock", root), O_RDWR | O_CREAT | O_CLOEXEC, FILE_MODE);

    if (lock < 0)
        return errno;
    const int taken = flock(lock, LOCK_EX) == 0 ? wk_folder_has(to) : -1;
    int error = taken < 0 ? errno : EEXIST;

    if (!taken)
        error = layout_replace(root, d, to);
    close(lock);
    return error;
}

typedef int layout_move(const char *root, const struct wk_file_draft *d, const char *to);

/* Writes a small file whole.  Its folder is left to be synced. */
static int layout_put(struct wk_file_writer *w, wkim_slice bytes, layout_move *move, const char *to)
{
    struct wk_file_draft d;
    int error = wk_layout_draft(w, &d);

    if (!error)
        error = layout_write(d.fd, bytes);
    if (!error)
        error = layout_seal(&d);
    if (!error)
        error = move(w->root, &d, to);
    wk_layout_discard(w->root, &d);
    return error;
}

int wk_layout_probe(struct wk_file_writer *w, uint64_t bytes)
{
    uint8_t block[16384];
    struct wk_file_draft d;
    int error = wk_layout_draft(w, &d);

    /* A file system that compresses would store zeros in no space. */
    if (!error && wk_random_bytes(block, sizeof(block)) != WKIM_OK)
        error = EIO;
    for (uint64_t written = 0; !error && written < bytes; written += sizeof(block))
        error = layout_write(d.fd, wk_slice(block, sizeof(block)));
    if (!error)
        error = layout_seal(&d);
    wk_layout_discard(w->root, &d);
    return error;
}

/* No node has ever served a folder that has neither a key nor a mark. */
static int layout_note_if_new(struct wk_file_writer *w)
{
    struct path path;
    const int has_mark = wk_folder_has(layout_path(&path, "%s/meta/owner", w->root));

    if (has_mark)
        return layout_errno(has_mark);
    return layout_put(w, WK_LIT("\n"), layout_replace, layout_path(&path, "%s/meta/new", w->root));
}

int wk_layout_key(struct wk_file_writer *w, char key[WK_FILE_KEY_CHARS + 1])
{
    uint8_t random[WK_FILE_KEY_CHARS / 2];
    struct path path, meta;
    size_t n;
    int error =
        layout_read(layout_path(&path, "%s/meta/key", w->root), key, WK_FILE_KEY_CHARS + 1, &n);

    if (layout_unless_unmounted(w->root, error) == ENOENT) {
        if (wk_random_bytes(random, sizeof(random)) != WKIM_OK)
            return EIO;
        wk_hex_lower(key, random, sizeof(random));
        error = layout_note_if_new(w);
        if (!error)
            error = layout_put(w, wk_slice(key, WK_FILE_KEY_CHARS), layout_place, path.text);
        if (!error || error == EEXIST) /* Another node may have been first. */
            error = layout_sync_folder(layout_path(&meta, "%s/meta", w->root));
        if (!error)
            error = layout_read(path.text, key, WK_FILE_KEY_CHARS + 1, &n);
    }
    key[WK_FILE_KEY_CHARS] = '\0';
    if (!error && (n != WK_FILE_KEY_CHARS || strspn(key, "0123456789abcdef") != n))
        return EBADMSG;
    return layout_unless_unmounted(w->root, error);
}

/* ---- files ----------------------------------------------------------------------------------- */

/* Another upload may have made these folders a moment ago, so all of them are synced. */
static int layout_sync_parents(const char *root, const char *id)
{
    struct path path;
    int error = layout_sync_folder(layout_path(&path, "%s/%.*s", root, CHANNEL_END, id));

    if (!error)
        error = layout_sync_folder(layout_path(&path, "%s/%.*s", root, IM_FILE_PART, id));
    return error ? error : layout_sync_folder(root);
}

static int layout_make_parents(const char *root, const char *id)
{
    struct path path;

    for (int end = IM_FILE_PART; end <= CHANNEL_END; end += IM_FILE_PART + 1)
        if (mkdir(layout_path(&path, "%s/%.*s", root, end, id), FOLDER_MODE) != 0 &&
            errno != EEXIST)
            return errno;
    return 0;
}

static int layout_check_uploader(const char *root, const struct wk_file_grant *g)
{
    char until_s[24] = "";
    struct path path;
    size_t n;

    layout_refresh(layout_path(&path, "%s/meta", root));
    const int error =
        layout_read(layout_path(&path, "%s/" WK_FILES_ERASED, root, IM_FILE_PART, g->id), until_s,
                    sizeof(until_s) - 1, &n);

    if (error)
        return error == ENOENT ? 0 : error;
    return g->signed_s <= strtoull(until_s, NULL, 10) ? WK_FILE_ERASED : 0;
}

int wk_layout_vacant(const char *root, const struct wk_file_grant *g)
{
    struct path path;
    int error = layout_check_uploader(root, g);

    if (error)
        return error;
    layout_refresh_parents(root, g->id);
    const int taken = wk_folder_has(layout_path(&path, "%s/%s", root, g->id));

    if (taken <= 0)
        return layout_errno(taken);
    /* The client takes this for success, and the writer may not have synced the name. */
    error = layout_sync_parents(root, g->id);
    return error ? error : EEXIST;
}

/* Two uploads of an id may have different bytes, so only the one that has placed its file adds the
 * digest.  If that fails or a crash undoes it, the file gets its digest at the next backup. */
static void layout_add_digest(struct wk_file_draft *d, const struct wk_file_grant *g,
                              const char *file)
{
    struct wk_label label;

    wk_label_parse(&label, g->type);
    if (d->hasher.bytes)
        (void)wk_label_store_digest(AT_FDCWD, file, &label, wk_hasher_end(&d->hasher));
}

/* An erasure writes its mark and then deletes, while this places the file and then reads the mark.
 * So one of the two sees the other. */
int wk_layout_commit(struct wk_file_writer *w, struct wk_file_draft *d,
                     const struct wk_file_grant *g)
{
    struct path file, type, parent;
    int error = layout_seal(d);

    WK_ASSERT(im_is_file_id(wk_str(g->id)));
    (void)layout_path(&file, "%s/%s", w->root, g->id);
    (void)layout_path(&type, "%s.type", file.text);
    if (!error)
        error = wk_layout_vacant(w->root, g);
    if (!error)
        error = layout_make_parents(w->root, g->id);
    if (error)
        return error;
    error = layout_put(w, g->type, layout_replace, type.text);
    if (!error)
        error = layout_place(w->root, d, file.text);
    if (!error)
        layout_add_digest(d, g, file.text);
    if (layout_check_uploader(w->root, g) == WK_FILE_ERASED) {
        error = WK_FILE_ERASED;
        (void)unlink(file.text);
    }
    if (!error || error == EEXIST) {
        const int unsynced = layout_sync_parents(w->root, g->id);

        return unsynced ? unsynced : error;
    }
    if (wk_folder_has(file.text) == 0)
        (void)unlink(type.text);
    if (error == WK_FILE_ERASED) {
        (void)rmdir(layout_path(&parent, "%s/%.*s", w->root, CHANNEL_END, g->id));
        (void)rmdir(layout_path(&parent, "%s/%.*s", w->root, IM_FILE_PART, g->id));
    }
    return error;
}

int wk_layout_open(const char *root, const char *id, struct wk_file_opened *out)
{
    const int flags = O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK;
    struct path path;
    struct stat st;
    size_t n = 0;

    WK_ASSERT(im_is_file_id(wk_str(id)));
    out->fd = open(layout_path(&path, "%s/%s", root, id), flags);
    if (out->fd < 0 && (errno == ENOENT || errno == ESTALE)) {
        layout_refresh_parents(root, id);
        out->fd = open(path.text, flags);
    }
    if (out->fd < 0)
        return layout_unless_unmounted(root, errno);
    int error = layout_errno(fstat(out->fd, &st));

    if (!error && !S_ISREG(st.st_mode))
        error = EISDIR;
    if (!error) {
        out->bytes = (uint64_t)st.st_size;
        error = layout_read(layout_path(&path, "%s/%s.type", root, id), out->type,
                            WK_FILE_TYPE_BYTES_MAX, &n);
    }
    out->type[n] = '\0';
    if (!error || error == ENOENT) /* A file that an operator has copied here may lack its type. */
        return 0;
    close(out->fd);
    out->fd = -1;
    return error;
}

/* ---- the end of files ------------------------------------------------------------------------ */

/* The folders above it stay, because another upload may be about to use them. */
int wk_layout_delete(const char *root, const char *id)
{
    struct path path;

    WK_ASSERT(im_is_file_id(wk_str(id)));
    layout_refresh_parents(root, id);
    int error = layout_errno(unlink(layout_path(&path, "%s/%s", root, id)));

    if (!error || error == ENOENT)
        error = layout_errno(unlink(layout_path(&path, "%s/%s.type", root, id)));
    if (!error || error == ENOENT)
        error = layout_sync_folder(layout_path(&path, "%s/%.*s", root, CHANNEL_END, id));
    error = layout_unless_unmounted(root, error);
    return error == ENOENT ? 0 : error;
}

struct erasure {
    bool (*goes_on)(void *user);
    void *user;
    wkim_slice spared;
};

/* Whether a spared file has this name as the part of its id at that depth, or as that of its type.
 * The last part is random, so it alone tells the file. */
static bool layout_is_spared(const struct erasure *e, const char *name, int depth)
{
    const size_t part = (size_t)(2 - depth) * (IM_FILE_PART + 1);

    for (size_t at = 0; at + IM_FILE_ID_BYTES <= e->spared.n; at += IM_FILE_ID_BYTES) {
        if (depth == 2 || strncmp(name, (const char *)e->spared.p + at + part, IM_FILE_PART) == 0)
            return true;
    }
    return false;
}

/* Unlike wk_folder_remove, it shows its progress and can be stopped: a user may have a million
 * files.  `depth` counts the levels of folders that are left. */
static int layout_remove(const struct erasure *e, int parent, const char *name, int depth)
{
    const int fd =
        depth ? openat(parent, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW) : -1;
    const bool is_file = !depth || (fd < 0 && (errno == ENOTDIR || errno == ELOOP));
    const bool stays = layout_is_spared(e, name, depth);

    if (is_file)
        return stays || unlinkat(parent, name, 0) == 0 || errno == ENOENT ? 0 : errno;
    if (fd < 0)
        return errno == ENOENT ? 0 : errno;
    DIR *dir = fdopendir(fd);
    int error = dir ? 0 : errno;

    for (const struct dirent *entry; !error && (entry = wk_folder_next(dir, &error));) {
        if (!e->goes_on(e->user))
            error = ECANCELED;
        else if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            error = layout_remove(e, fd, entry->d_name, depth - 1);
    }
    if (!error && stays && fsync(fd) != 0) /* No removal of this folder will be synced. */
        error = errno;
    (void)(dir ? closedir(dir) : close(fd));
    if (!error && !stays && unlinkat(parent, name, AT_REMOVEDIR) != 0 && errno != ENOENT)
        error = errno;
    return error;
}

int wk_layout_erase(struct wk_file_writer *w, const char *uploader, uint64_t until_s,
                    wkim_slice spared, bool (*goes_on)(void *user), void *user)
{
    const struct erasure e = { goes_on, user, spared };
    struct path path;
    char text[24];

    WK_ASSERT(strspn(uploader, "0123456789abcdef") == IM_FILE_PART && !uploader[IM_FILE_PART]);
    (void)snprintf(text, sizeof(text), "%" PRIu64 "\n", until_s);
    int unmarked =
        layout_put(w, wk_str(text), layout_replace,
                   layout_path(&path, "%s/" WK_FILES_ERASED, w->root, IM_FILE_PART, uploader));

    if (!unmarked)
        unmarked = layout_sync_folder(layout_path(&path, "%s/meta", w->root));
    layout_refresh(w->root);
    /* On a full disk this makes room for the mark of the next attempt. */
    int error = layout_remove(&e, AT_FDCWD, layout_path(&path, "%s/%s", w->root, uploader), 2);

    if (!error)
        error = layout_sync_folder(w->root);
    return unmarked ? unmarked : error;
}

static bool layout_begins(const char *name, const char *prefix)
{
    return strncmp(name, prefix, strlen(prefix)) == 0;
}

static bool layout_has_ended(const struct wk_file_writer *w, int meta, const char *name,
                             uint64_t age_ms)
{
    const bool is_draft = layout_begins(name, "upload-");
    char of_node[32], of_run[64];
    struct stat st;

    (void)snprintf(of_node, sizeof(of_node), "upload-%u-", w->node);
    (void)snprintf(of_run, sizeof(of_run), "%s%016" PRIx64 "-", of_node, w->run);
    if (layout_begins(name, of_node) && !layout_begins(name, of_run))
        return true;
    const bool is_beacon = layout_begins(name, "beacon-") || layout_begins(name, "node-");
    const bool ends = is_draft || is_beacon || layout_begins(name, "erased-");

    if (!ends || fstatat(meta, name, &st, 0) != 0)
        return false;
    return (int64_t)(age_ms / 1000) - st.st_mtime > (is_draft ? DRAFT_LIFE_S : ERASED_LIFE_S);
}

/* To delete a draft that is in use only fails its upload. */
int wk_layout_sweep(const struct wk_file_writer *w, uint64_t age_ms)
{
    struct path meta;
    DIR *dir = opendir(layout_path(&meta, "%s/meta", w->root));
    int error = 0;

    if (!dir)
        return errno;
    for (const struct dirent *entry; (entry = wk_folder_next(dir, &error));)
        if (layout_has_ended(w, dirfd(dir), entry->d_name, age_ms))
            (void)unlinkat(dirfd(dir), entry->d_name, 0);
    closedir(dir);
    return error;
}

/* ---- the owner's mark ------------------------------------------------------------------------ */

/* The note that the folder is new is removed after the mark is written, so it is read first. */
int wk_layout_get_mark(const char *root, struct wk_buf *out, bool *is_new)
{
    struct path path;
    char text[1024];
    size_t n;

    layout_refresh(layout_path(&path, "%s/meta", root));
    const int has_note = wk_folder_has(layout_path(&path, "%s/meta/new", root));
    int error = layout_errno(has_note);

    *is_new = has_note > 0;
    if (!error)
        error = layout_read(layout_path(&path, "%s/meta/owner", root), text, sizeof(text), &n);
    if (!error)
        wk_buf_bytes(out, text, n);
    return layout_unless_unmounted(root, error);
}

int wk_layout_put_mark(struct wk_file_writer *w, wkim_slice text)
{
    struct path path;
    int error = layout_put(w, text, layout_replace, layout_path(&path, "%s/meta/owner", w->root));

    if (!error)
        error = layout_sync_folder(layout_path(&path, "%s/meta", w->root));
    if (!error)
        (void)unlink(layout_path(&path, "%s/meta/new", w->root));
    return error;
}

/* ---- beacons --------------------------------------------------------------------------------- */

/* A copy of the cluster has the same node ids, so each process has a beacon of its own. */
static const char *layout_beacon_path(struct path *p, const char *root, uint64_t run)
{
    return layout_path(p, "%s/meta/beacon-%016" PRIx64, root, run);
}

/* It is rewritten in place, because NFS revalidates a file at each open but caches its name. */
int wk_layout_put_beacon(const struct wk_file_writer *w, uint64_t count)
{
    struct path path;
    char text[40];
    const int fd =
        open(layout_beacon_path(&path, w->root, w->run), O_WRONLY | O_CREAT | O_CLOEXEC, FILE_MODE);

    if (fd < 0)
        return layout_unless_unmounted(w->root, errno);
    (void)snprintf(text, sizeof(text), "%016" PRIx64 " %016" PRIx64 "\n", w->run, count);
    const int error = layout_write(fd, wk_str(text)), closed = layout_errno(close(fd));

    return error ? error : closed;
}

void wk_layout_remove_beacon(const struct wk_file_writer *w)
{
    struct path path;

    (void)unlink(layout_beacon_path(&path, w->root, w->run));
}

int wk_layout_get_beacon(const char *root, uint64_t run, struct wk_file_beacon *out)
{
    struct path path;
    char text[40] = "", *rest;
    size_t n;

    layout_refresh(layout_path(&path, "%s/meta", root));
    const int error = layout_read(layout_beacon_path(&path, root, run), text, sizeof(text) - 1, &n);

    out->run = strtoull(text, &rest, 16);
    out->count = strtoull(rest, NULL, 16);
    return layout_unless_unmounted(root, error);
}
