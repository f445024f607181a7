/* An attachment never changes, so of two digests for one id, the older is right.  The copier never
 * gives an id to bytes that differ from it.  Damage therefore does not spread: a bad copy in the
 * target or the previous backup is fetched again, and a bad source displaces no good copy.
 *
 * A file is written under another name and then renamed, after its label, because the target may be
 * the folder of a running node.  The volume is synced once, at the end.  A crash before that can
 * leave incomplete files, which the next run replaces. */
#include "backup/files.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/file.h"
#include "backup/label.h"
#include "backup/lost.h"
#include "backup/saved_list.h"
#include "base/clock.h"
#include "base/folder.h"
#include "base/mem.h"
#include "base/sized.h"

#define PAGE_BYTES (64u << 10)
#define VISIT_BYTES (16u << 20) /* A page also ends when `visit` has read so much. */
#define CHUNK_BYTES (1u << 20)
#define NAME_BYTES (IM_FILE_ID_BYTES + sizeof(WK_LABEL_ENDING))
#define ROUND_FILE "links.round" /* It counts the backups that have each linked the one before. */
#define AWAITED " awaited\n"
#define FILE_MODE 0660
#define FOLDER_MODE 0770
#define DELETED 1 /* The source has lost the file since it was listed. */
#define DAMAGED 2 /* Its bytes do not match the digest. */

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

int wk_files_find_uploader(const char *root, bool *found)
{
    DIR *dir = opendir(root);
    int error = 0;

    *found = false;
    if (!dir)
        return errno;
    for (const struct dirent *entry; !*found && (entry = wk_folder_next(dir, &error));)
        *found = strspn(entry->d_name, "0123456789abcdef") == IM_FILE_PART;
    closedir(dir);
    return error;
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

int wk_files_require_mounted(const char *root, wkim_error *err)
{
    const int has = wk_files_are_in(root, err);

    if (has)
        return has < 0 ? has : WKIM_OK;
    return wk_fail(err, WKIM_EIO,
                   "the attachments are not in %.150s: it has no subfolder meta, so "
                   "its volume may not be mounted",
                   root);
}

static int files_source_require_mounted(const struct wk_files_source *s, wkim_error *err)
{
    return s->is_saved ? WKIM_OK : wk_files_require_mounted(s->root, err);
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
    if (!is_file || !S_ISREG(st.st_mode))
        return WKIM_OK;
    wk_buf_printf(out, "%s %" PRIu64 "\n", s->id, (uint64_t)st.st_size);
    if (s->visit)
        s->visited_bytes += s->visit(s->user, s->id);
    return WKIM_OK;
}

/* An upload places its file and then drops its entry.  So with the entries listed first, each
 * upload is in one of the two lists. */
static int files_source_step_awaited(struct wk_files_source *s, struct wk_buf *out, wkim_error *err)
{
    char id[IM_FILE_ID_BYTES + 1];
    int error = 0;
    const struct dirent *e = wk_folder_next(s->meta, &error);

    if (e && wk_listed_parse(WK_FILES_AWAITED, e->d_name, id))
        wk_buf_printf(out, "%s" AWAITED, id);
    if (!e) {
        closedir(s->meta);
        s->meta = nullptr;
    }
    errno = error;
    return error ? files_fail(err, s->root, "meta") : WKIM_OK;
}

static int files_source_begin(struct wk_files_source *s, bool with_awaited, wkim_error *err)
{
    char meta[PATH_MAX];
    const int rc = wk_backup_path(meta, s->root, "meta", err);

    if (rc == WKIM_OK && with_awaited && !(s->meta = opendir(meta)))
        return files_fail(err, s->root, "meta");
    if (rc == WKIM_OK && !files_source_enter(s, AT_FDCWD, s->root, 0))
        return files_fail(err, s->root, "");
    return rc;
}

static int files_source_list(struct wk_files_source *s, uint64_t offset, struct wk_buf *out,
                             wkim_error *err)
{
    int rc = files_source_require_mounted(s, err);

    if (rc == WKIM_OK && !s->depth && !s->is_listed)
        rc = files_source_begin(s, offset == WK_FILES_WITH_AWAITED, err);
    s->visited_bytes = 0;
    while (rc == WKIM_OK && s->depth && out->n < PAGE_BYTES && !out->oom &&
           s->visited_bytes < VISIT_BYTES)
        rc = s->meta ? files_source_step_awaited(s, out, err) : files_source_step(s, out, err);
    return rc;
}

static int files_source_read(const struct wk_files_source *s, const char *name, uint64_t offset,
                             struct wk_buf *out, wkim_error *err)
{
    const size_t n = strlen(name);
    const bool is_type =
        n > IM_FILE_ID_BYTES && strcmp(name + IM_FILE_ID_BYTES, WK_LABEL_ENDING) == 0;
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
    const int rc = *name ? files_source_read(s, name, offset, out, err)
                         : files_source_list(s, offset, out, err);

    return out->oom ? wk_fail(err, WKIM_ENOMEM, "no memory to read attachments") : rc;
}

void wk_files_source_fini(struct wk_files_source *s)
{
    if (s->meta)
        closedir(s->meta);
    s->meta = nullptr;
    while (s->depth)
        closedir(s->open[--s->depth]);
}

/* ---- asking a source ------------------------------------------------------------------------- */

struct reader {
    const wkim_backup_copy_options *o;
    struct wk_files_source source;
    struct wk_buf answer;
    bool notes_awaited; /* It notes them in o->to. */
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

static int files_reader_note_awaited(const struct reader *r, const char *id)
{
    struct wk_listed_file f = { .list = WK_FILES_AWAITED };

    memcpy(f.id, id, IM_FILE_ID_BYTES);
    errno = wk_listed_put(r->o->to, &f);
    return errno ? files_fail(r->err, r->o->to, "meta") : WKIM_OK;
}

/* Ids become paths, so they are checked whoever has listed them. */
static int files_reader_take_page(const struct reader *r, char *line, wk_files_each_fn each,
                                  void *user)
{
    int rc = WKIM_OK;

    for (char *end; rc == WKIM_OK && *line; line = end + 1) {
        const size_t n = strcspn(line, " ");
        const uint64_t bytes = strtoull(line + n, &end, 10);
        const bool is_awaited =
            r->notes_awaited && strncmp(line + n, AWAITED, strlen(AWAITED)) == 0;

        if (is_awaited)
            end = line + n + strlen(AWAITED) - 1;
        if (*end != '\n' || !im_is_file_id(wk_slice(line, n)))
            return wk_fail(r->err, WKIM_EPROTO, "the list of attachments is malformed");
        line[n] = '\0';
        rc = is_awaited ? files_reader_note_awaited(r, line) : each(user, line, bytes);
    }
    return rc;
}

static int files_reader_run(struct reader *r, wk_files_each_fn each, void *user)
{
    struct wk_buf page = WK_BUF_INIT;
    wkim_slice lines = WK_LIT("");
    const uint64_t kind = r->notes_awaited ? WK_FILES_WITH_AWAITED : 0;
    int rc = WKIM_OK;

    while (rc == WKIM_OK && (rc = files_reader_fetch(r, "", kind, &lines)) == WKIM_OK && lines.n) {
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
    const _Atomic bool *stop; /* of a check */
    struct reader reader;
    wkim_backup_files *out;
    FILE *list;       /* A backup lists what it has saved. */
    int to, previous; /* Each is -1 without such a folder. */
    bool is_new;      /* This run has made the target, so that has nothing yet. */
    bool gives_away;  /* Root restores for the server's user, who is `owner`. */
    struct stat owner;
    uint64_t saved_s;                /* A restore's backup began then.  Otherwise this is 0. */
    struct wk_share share;           /* These files of the previous backup are read again. */
    char draft[48], label_draft[56]; /* A node deletes leftovers with such names. */
    char parent[IM_FILE_RANDOM_AT];  /* This folder is known to exist. */
};

/* The file that is being copied. */
struct attachment {
    const char *id;
    uint64_t bytes; /* The source has listed this size. */
    char label_name[NAME_BYTES];
    struct wk_label label; /* The target gets this one. */
    struct wk_label had;   /* The target has this one. */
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

static int files_copy_create(const struct copy *c, const char *name)
{
    return openat(c->to, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, FILE_MODE);
}

/* Fetches the bytes into the draft.  Returns WKIM_OK, DELETED or an error. */
static int files_copy_fetch(struct copy *c, const struct attachment *a, struct wk_digest *digest)
{
    const int fd = files_copy_create(c, c->draft);
    struct wk_hasher hasher = {};
    wkim_slice chunk = WK_LIT("");
    int rc = fd < 0 ? files_copy_fail(c, c->draft) : WKIM_OK;

    for (uint64_t at = 0; rc == WKIM_OK && at < a->bytes; at += chunk.n) {
        rc = files_reader_fetch(&c->reader, a->id, at, &chunk);
        if (rc == WKIM_OK)
            rc = chunk.n ? files_copy_write(c, fd, a->id, chunk) : DELETED;
        if (rc == WKIM_OK && !wk_hasher_add(&hasher, chunk))
            rc = wk_fail(c->reader.err, WKIM_ENOMEM, "no memory for a digest");
    }
    *digest = wk_hasher_end(&hasher);
    if (fd >= 0 && close(fd) != 0 && rc == WKIM_OK)
        rc = files_copy_fail(c, a->id);
    if (rc == WKIM_OK && !files_copy_give_away(c, c->draft))
        rc = files_copy_fail(c, a->id);
    return rc;
}

/* A file that an operator has put into a folder may have no label. */
static int files_copy_put_label(const struct copy *c, const struct attachment *a)
{
    const wkim_slice text = wk_slice(a->label.text, a->label.n);

    if (!text.n || wk_slice_eq(text, wk_slice(a->had.text, a->had.n)))
        return WKIM_OK;
    const int fd = files_copy_create(c, c->label_draft);

    if (fd < 0)
        return files_copy_fail(c, c->label_draft);
    int rc = files_copy_write(c, fd, a->label_name, text);

    if (close(fd) != 0 && rc == WKIM_OK)
        rc = files_copy_fail(c, a->label_name);
    if (rc == WKIM_OK && (!files_copy_give_away(c, c->label_draft) ||
                          renameat(c->to, c->label_draft, c->to, a->label_name) != 0))
        rc = files_copy_fail(c, a->label_name);
    if (rc != WKIM_OK)
        (void)unlinkat(c->to, c->label_draft, 0);
    return rc;
}

static bool files_copy_stat(int folder, const char *id, struct stat *st)
{
    return folder >= 0 && fstatat(folder, id, st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st->st_mode);
}

/* A copy that cannot be read is as bad as one that differs. */
static bool files_copy_matches(int folder, const char *id, struct wk_digest expected)
{
    struct wk_digest found;

    return folder >= 0 && wk_digest_of(folder, id, &found) == 0 && wk_digest_eq(found, expected);
}

/* Links the file and its label as the previous backup has them, without asking the source. */
static bool files_copy_link_both(struct copy *c, const struct attachment *a)
{
    struct stat st;

    if (a->label.kind != WK_LABEL_DIGEST || !files_copy_stat(c->previous, a->id, &st))
        return false;
    if (wk_share_takes(&c->share, a->id, &st, &a->label) &&
        !files_copy_matches(c->previous, a->id, a->label.digest))
        return false;
    return linkat(c->previous, a->label_name, c->to, a->label_name, 0) == 0 &&
           linkat(c->previous, a->id, c->to, a->id, 0) == 0;
}

/* Takes the label with the oldest digest.  A saved source is older than its target, and a live one
 * is newer.  a->label is that of the previous backup. */
static int files_copy_choose_label(struct copy *c, struct attachment *a)
{
    const bool is_saved = c->reader.source.is_saved;
    struct wk_label offered;
    wkim_slice text;

    if (a->had.kind == WK_LABEL_DIGEST)
        a->label = a->had;
    if (a->label.kind == WK_LABEL_DIGEST && !is_saved)
        return WKIM_OK;
    const int rc = files_reader_fetch(&c->reader, a->label_name, 0, &text);

    if (rc != WKIM_OK)
        return rc;
    wk_label_parse(&offered, text);
    if (offered.kind == WK_LABEL_DIGEST || a->label.kind != WK_LABEL_DIGEST)
        a->label = offered;
    return WKIM_OK;
}

static bool files_copy_is_there(const struct copy *c, const struct attachment *a)
{
    struct stat st;

    if (c->is_new || !files_copy_stat(c->to, a->id, &st))
        return false;
    if (a->label.kind == WK_LABEL_DIGEST)
        return files_copy_matches(c->to, a->id, a->label.digest);
    return (uint64_t)st.st_size >= a->bytes;
}

/* Puts a link to the previous backup's file in the place of the draft, if that has these bytes.
 * This serves the backups that have no digests. */
static bool files_copy_link_equal(const struct copy *c, const char *id, struct wk_digest digest)
{
    return files_copy_matches(c->previous, id, digest) &&
           linkat(c->previous, id, c->to, c->label_draft, 0) == 0 &&
           renameat(c->to, c->label_draft, c->to, c->draft) == 0;
}

/* Returns WKIM_OK, DELETED, DAMAGED or an error. */
static int files_copy_anew(struct copy *c, struct attachment *a)
{
    struct wk_digest fetched;
    int rc = files_copy_fetch(c, a, &fetched);

    if (a->label.kind < WK_LABEL_DIGEST && !c->reader.source.is_saved)
        wk_label_set_digest(&a->label, fetched);
    const struct wk_digest right = a->label.kind == WK_LABEL_DIGEST ? a->label.digest : fetched;
    const bool is_linked = rc == WKIM_OK && files_copy_link_equal(c, a->id, right);

    if (rc == WKIM_OK && !is_linked && !wk_digest_eq(fetched, right))
        rc = DAMAGED;
    if (rc == WKIM_OK)
        rc = files_copy_put_label(c, a);
    if (rc == WKIM_OK && renameat(c->to, c->draft, c->to, a->id) != 0)
        rc = files_copy_fail(c, a->id);
    /* A rename between two links of one file leaves both. */
    if (rc != WKIM_OK || is_linked)
        (void)unlinkat(c->to, c->draft, 0);
    c->out->copied += rc == WKIM_OK && !is_linked;
    return rc;
}

/* A digest of fewer bytes than the source has may have been taken of a file that was cut off. */
static void files_copy_read_label(int folder, const struct attachment *a, struct wk_label *out)
{
    (void)wk_label_read(folder, a->id, out);
    if (out->kind == WK_LABEL_DIGEST && out->digest.bytes < a->bytes)
        *out = (struct wk_label){};
}

static int files_copy_attachment(struct copy *c, struct attachment *a)
{
    int rc = files_copy_make_parents(c, a->id);

    if (rc != WKIM_OK)
        return rc;
    if (c->previous >= 0)
        files_copy_read_label(c->previous, a, &a->label);
    if (files_copy_link_both(c, a))
        return WKIM_OK;
    if (!c->is_new || c->previous >= 0)
        files_copy_read_label(c->to, a, &a->had);
    rc = files_copy_choose_label(c, a);
    if (rc != WKIM_OK)
        return rc;
    return files_copy_is_there(c, a) ? files_copy_put_label(c, a) : files_copy_anew(c, a);
}

static void files_copy_tell_damaged(const struct copy *c, const char *id)
{
    c->out->damaged++;
    if (c->reader.o->damaged)
        c->reader.o->damaged(c->reader.o->user, id);
}

/* The folder may still be another cluster's, and then nobody would erase the file a second time. */
static bool files_copy_was_erased(const struct copy *c, const char *id)
{
    struct wk_buf note = WK_BUF_INIT;
    char name[sizeof(WK_FILES_ERASED) + IM_FILE_PART];

    (void)snprintf(name, sizeof(name), WK_FILES_ERASED, IM_FILE_PART, id);
    const bool has_note = wk_folder_get(c->reader.o->to, name, &note);

    wk_buf_u8(&note, 0);
    const bool was = has_note && !note.oom && strtoull((char *)note.p, NULL, 10) >= c->saved_s;

    wk_buf_fini(&note);
    return was;
}

/* A damaged label says nothing about the bytes.  So they are copied with it, and named too. */
static int files_copy_one(void *user, const char *id, uint64_t bytes)
{
    struct copy *c = user;
    struct attachment a = { .id = id, .bytes = bytes };

    if (c->saved_s && files_copy_was_erased(c, id))
        return WKIM_OK;
    (void)snprintf(a.label_name, sizeof(a.label_name), "%s" WK_LABEL_ENDING, id);
    const int rc = c->to < 0 ? WKIM_OK : files_copy_attachment(c, &a);

    if (rc == DAMAGED || (rc == WKIM_OK && a.label.kind == WK_LABEL_DAMAGED)) {
        files_copy_tell_damaged(c, id);
    } else if (rc == WKIM_OK) {
        c->out->files++;
        c->out->bytes += a.label.kind == WK_LABEL_DIGEST ? a.label.digest.bytes : bytes;
    }
    if (rc == WKIM_OK && c->list && fprintf(c->list, "%s\n", id) < 0)
        return files_copy_fail(c, "meta");
    return rc < 0 ? rc : WKIM_OK;
}

/* The round is counted and not taken from the date, so that any schedule reaches every file. */
static int files_copy_count_round(struct copy *c)
{
    const wkim_backup_copy_options *o = c->reader.o;
    struct wk_buf before = WK_BUF_INIT;
    char text[24];

    (void)wk_folder_get(o->previous, ROUND_FILE, &before);
    wk_buf_u8(&before, 0);
    c->share.round = 1 + (before.oom ? 0 : strtoull((const char *)before.p, NULL, 10));
    wk_buf_fini(&before);
    (void)snprintf(text, sizeof(text), "%" PRIu64 "\n", c->share.round);
    return wk_folder_put(o->to, ROUND_FILE, wk_str(text)) ? WKIM_OK
                                                          : files_copy_fail(c, ROUND_FILE);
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
    (void)snprintf(c->label_draft, sizeof(c->label_draft), "%s" WK_LABEL_ENDING, c->draft);
    const int rc = files_copy_make_folder(c, "meta");

    return rc == WKIM_OK && c->previous >= 0 ? files_copy_count_round(c) : rc;
}

static int files_copy_all(const wkim_backup_copy_options *o, bool is_saved, uint64_t saved_s,
                          wkim_backup_files *out, wkim_error *err)
{
    struct copy c = {
        .reader = { .o = o, .source = { .root = o->from, .is_saved = is_saved }, .err = err },
        .out = out,
        .to = -1,
        .previous = -1,
        .saved_s = saved_s
    };
    const bool is_backup = o->fetch && o->to && !is_saved;
    int rc = o->from ? files_source_require_mounted(&c.reader.source, err) : WKIM_OK;

    c.reader.notes_awaited = is_backup;
    if (rc == WKIM_OK && o->to)
        rc = files_copy_open(&c);
    if (rc == WKIM_OK && is_backup)
        rc = wk_saved_list_begin(o->to, &c.list, err);
    if (rc == WKIM_OK)
        rc = files_reader_run(&c.reader, files_copy_one, &c);
    if (c.list && fclose(c.list) != 0 && rc == WKIM_OK)
        rc = files_copy_fail(&c, "meta");
    if (rc == WKIM_OK && c.to >= 0 && syncfs(c.to) != 0)
        rc = files_copy_fail(&c, "");
    if (rc == WKIM_OK && is_backup)
        rc = wk_saved_list_publish(o->to, out->bytes, err);
    if (c.to >= 0)
        close(c.to);
    if (c.previous >= 0)
        close(c.previous);
    return rc;
}

int wk_files_copy(const wkim_backup_copy_options *o, wkim_backup_files *out, wkim_error *err)
{
    return files_copy_all(o, false, 0, out, err);
}

int wk_files_copy_back(const wkim_backup_copy_options *o, wkim_backup_files *out, wkim_error *err)
{
    return files_copy_all(o, true, 0, out, err);
}

int wk_files_restore(const wkim_backup_copy_options *o, uint64_t saved_ms, wkim_backup_files *out,
                     wkim_error *err)
{
    return files_copy_all(o, true, saved_ms / 1000, out, err);
}

static int files_check_one(void *user, const char *id, uint64_t bytes)
{
    struct copy *c = user;
    char path[PATH_MAX];

    if (c->stop && *c->stop)
        return WKIM_ESTOPPED;
    const int rc = wk_backup_path(path, c->reader.o->from, id, c->reader.err);
    const int error = rc == WKIM_OK ? wk_label_verify(AT_FDCWD, path) : 0;

    errno = error;
    if (error == EBADMSG || error == EIO)
        files_copy_tell_damaged(c, id);
    else if (error)
        return files_fail(c->reader.err, c->reader.o->from, id);
    c->out->files += !error;
    c->out->bytes += error ? 0 : bytes;
    return rc;
}

int wk_files_check(const wkim_backup_copy_options *o, const _Atomic bool *stop,
                   wkim_backup_files *out, wkim_error *err)
{
    struct copy c = { .reader = { .o = o, .err = err }, .out = out, .stop = stop };

    return wk_files_each(o->from, files_check_one, &c, err);
}

bool wk_files_has_intact(const char *from, const char *id)
{
    char path[PATH_MAX];

    return wk_backup_path(path, from, id, &(wkim_error){}) == WKIM_OK &&
           wk_label_verify(AT_FDCWD, path) == 0;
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
