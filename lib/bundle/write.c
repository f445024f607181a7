/* Records -> files of a bundle.  They hold tokens and messages: only their owner may read them. */
#include "bundle/bundle.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>
#include "base/folder.h"

#define MANIFEST_NEW WK_BUNDLE_MANIFEST ".new"

struct wk_bundle_writer {
    char path[160], name[48]; /* of the folder (for errors) and of the file that is written */
    DIR *dir;
    int fd;
    gzFile gz; /* on a duplicate of fd; NULL between two files */
    uint64_t file_bytes, bytes, rows, all_bytes;
    json_t *files;
    struct wk_buf line;
};

static int write_failed(const struct wk_bundle_writer *w, wkim_error *err)
{
    return wk_fail(err, errno == ENOSPC ? WKIM_ENOSPC : WKIM_EIO, "%s/%s: %s", w->path, w->name,
                   strerror(errno));
}

static bool write_is_leftover(const char *name)
{
    int end = 0;

    (void)sscanf(name, "records-%*[0-9].jsonl.gz%n", &end);
    return (end && !name[end]) || strcmp(name, MANIFEST_NEW) == 0;
}

static int write_clear_folder(struct wk_bundle_writer *w, const char *dir, wkim_error *err)
{
    const struct dirent *e;
    bool has_records = false, has_attachments = false;
    int error;

    if (flock(dirfd(w->dir), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
        return wk_fail(err, WKIM_EBUSY, "another export writes into %s", w->path);
    while ((e = wk_folder_next(w->dir, &error))) {
        has_records |= write_is_leftover(e->d_name);
        if (strcmp(e->d_name, WK_BUNDLE_ATTACHMENTS) == 0)
            has_attachments = true;
        else if (e->d_name[0] != '.' && !write_is_leftover(e->d_name))
            return wk_fail(err, WKIM_EEXIST, "%s has %.40s already: name an empty folder", w->path,
                           e->d_name);
    }
    if (has_attachments && !error) { /* an export writes them after its records */
        char path[PATH_MAX];

        if (!has_records ||
            snprintf(path, sizeof(path), "%s/" WK_BUNDLE_ATTACHMENTS, dir) >= (int)sizeof(path))
            return wk_fail(err, WKIM_EEXIST, "%s has " WK_BUNDLE_ATTACHMENTS " already: name an "
                           "empty folder", w->path);
        if (!wk_folder_remove(path))
            return write_failed(w, err);
    }
    for (rewinddir(w->dir); !error && (e = wk_folder_next(w->dir, &error));) {
        if (write_is_leftover(e->d_name) && unlinkat(dirfd(w->dir), e->d_name, 0) != 0)
            return write_failed(w, err);
    }
    return error ? wk_fail(err, WKIM_EIO, "%s: %s", w->path, strerror(error)) : WKIM_OK;
}

int wk_bundle_create(struct wk_bundle_writer **out, const char *dir, uint64_t file_bytes,
                     wkim_error *err)
{
    struct wk_bundle_writer *w = wk_calloc(1, sizeof(*w));

    if (!w)
        return wk_fail(err, WKIM_ENOMEM, "out of memory");
    snprintf(w->path, sizeof(w->path), "%.159s", dir);
    w->fd = -1;
    w->file_bytes = file_bytes;
    w->files = json_array();
    w->dir = mkdir(dir, 0700) == 0 || errno == EEXIST ? opendir(dir) : NULL;
    const int rc = w->dir ? write_clear_folder(w, dir, err) : write_failed(w, err);
    if (rc == WKIM_OK)
        *out = w;
    else
        wk_bundle_writer_free(w);
    return rc;
}

static bool write_open(struct wk_bundle_writer *w)
{
    if (w->fd >= 0)
        close(w->fd);
    w->fd = openat(dirfd(w->dir), w->name, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return w->fd >= 0;
}

static bool write_begin_file(struct wk_bundle_writer *w)
{
    snprintf(w->name, sizeof(w->name), "records-%06zu.jsonl.gz", json_array_size(w->files) + 1);
    const int fd = write_open(w) ? fcntl(w->fd, F_DUPFD_CLOEXEC, 0) : -1;

    w->bytes = w->rows = 0;
    w->gz = gzdopen(fd, "wb1");
    if (!w->gz && fd >= 0)
        close(fd);
    return w->gz != NULL;
}

static int write_end_file(struct wk_bundle_writer *w, wkim_error *err)
{
    const int closed = gzclose(w->gz);
    struct wk_bundle_sum sum;

    w->gz = NULL;
    if (closed != Z_OK || fsync(w->fd) != 0 || wk_bundle_sum(w->fd, &sum) != WKIM_OK)
        return write_failed(w, err);
    w->all_bytes += sum.bytes;
    json_t *file = json_pack("{ss sI sI ss}", "path", w->name, "rows", (json_int_t)w->rows, "bytes",
                             (json_int_t)sum.bytes, "sha256", sum.sha256);
    return json_array_append_new(w->files, file) == 0 ? WKIM_OK
                                                      : wk_fail(err, WKIM_ENOMEM, "out of memory");
}

int wk_bundle_put(struct wk_bundle_writer *w, const struct wk_item *item, wkim_error *err)
{
    wk_buf_clear(&w->line);
    wk_item_encode(&w->line, item);
    wk_buf_u8(&w->line, '\n');
    if (w->line.oom)
        return wk_fail(err, WKIM_ENOMEM, "out of memory");
    if (w->line.n > WK_BUNDLE_LINE_BYTES_MAX)
        return wk_fail(err, WKIM_ETOOBIG, "a %s of %zu bytes is more than the %u of a line",
                       wk_item_name(item->kind), w->line.n, WK_BUNDLE_LINE_BYTES_MAX);
    if ((!w->gz && !write_begin_file(w)) || gzwrite(w->gz, w->line.p, (unsigned)w->line.n) <= 0)
        return write_failed(w, err);
    w->rows++;
    w->bytes += w->line.n;
    return w->bytes < w->file_bytes ? WKIM_OK : write_end_file(w, err);
}

static bool write_slots(json_t *manifest, const struct wk_bundle_source *source)
{
    int failed = json_object_set_new(manifest, "slots", json_array()) ||
                 json_object_set_new(manifest, "applied", json_array());
    if (!failed && source->terms)
        failed = json_object_set_new(manifest, "terms", json_array());
    json_t *slots = json_object_get(manifest, "slots"), *terms = json_object_get(manifest, "terms");
    json_t *applied = json_object_get(manifest, "applied");

    for (uint32_t i = 0; !failed && i < source->slot_count; i++) {
        failed = (source->slots[i] && json_array_append_new(slots, json_integer(i))) ||
                 json_array_append_new(applied, json_integer((json_int_t)source->applied[i])) ||
                 (terms &&
                  json_array_append_new(terms, json_integer((json_int_t)source->terms[i])));
    }
    return !failed && !json_object_set_new(json_object_get(manifest, "source"), "cluster_id",
                                           json_string(source->cluster_id));
}

int wk_bundle_finish(struct wk_bundle_writer *w, const struct wk_bundle_source *source,
                     uint64_t *bytes, wkim_error *err)
{
    const int dir = dirfd(w->dir);
    int rc = w->gz ? write_end_file(w, err) : WKIM_OK;

    if (rc != WKIM_OK)
        return rc;
    json_t *manifest = json_pack(
        "{ss si ss s{ss ss sI} sI sO}", "format", WK_BUNDLE_FORMAT, "version", WK_BUNDLE_VERSION,
        "scope", wk_bundle_scope_name(source->scope), "source", "product", "libwkim", "version",
        source->version, "slot_count", (json_int_t)source->slot_count, "created_ms",
        (json_int_t)source->created_ms, "files", w->files);
    const bool packed = manifest && (!source->slots || write_slots(manifest, source));
    /* Not by json_dumpfd: that overlooks a failed write of a key. */
    const size_t n = packed ? json_dumpb(manifest, NULL, 0, JSON_INDENT(1)) : 0;
    char *text = n ? wk_malloc(n) : NULL;
    const bool made = text && json_dumpb(manifest, text, n, JSON_INDENT(1)) == n;
    json_decref(manifest);
    snprintf(w->name, sizeof(w->name), MANIFEST_NEW);
    errno = ENOSPC; /* of a short write */
    if (!made)
        rc = wk_fail(err, WKIM_ENOMEM, "out of memory");
    else if (!write_open(w) || write(w->fd, text, n) != (ssize_t)n || fsync(w->fd) != 0 ||
             renameat(dir, MANIFEST_NEW, dir, WK_BUNDLE_MANIFEST) != 0 || fsync(dir) != 0)
        rc = write_failed(w, err);
    wk_free(text);
    *bytes = w->all_bytes;
    return rc;
}

void wk_bundle_writer_free(struct wk_bundle_writer *w)
{
    if (!w)
        return;
    if (w->gz)
        gzclose(w->gz);
    if (w->fd >= 0)
        close(w->fd);
    if (w->dir)
        closedir(w->dir);
    json_decref(w->files);
    wk_buf_fini(&w->line);
    wk_free(w);
}
