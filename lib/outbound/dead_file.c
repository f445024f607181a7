#include "outbound/dead_file.h"

#include "base/mem.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "outbound/dead_line.h"

#define GAP_MAX 1000000 /* ids missing between two lines */

uint8_t wk_dead_event(const char *event)
{
#define FILE_EVENT(event, text) text,
    static const char *const names[] = { WKIM_HOOK_EVENTS(FILE_EVENT) };
#undef FILE_EVENT

    for (uint8_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (strcmp(event, names[i]) == 0)
            return (uint8_t)(i + 1);
    }
    return 0;
}

static void file_path_of(char out[WK_DEAD_NAME_MAX], const char *dir, uint64_t first,
                         const char *end)
{
    (void)snprintf(out, WK_DEAD_NAME_MAX, "%s/%016llu.%s", dir, (unsigned long long)first, end);
}

static int file_open(const char *dir, const struct wk_dead_file *f, const char *end, int flags)
{
    char path[WK_DEAD_NAME_MAX];

    file_path_of(path, dir, f->first, end);
    return open(path, flags | O_CLOEXEC, 0640);
}

int wk_dead_file_new(struct wk_dead_file **out, uint64_t first)
{
    *out = wk_calloc(1, sizeof(**out));
    if (!*out)
        return WKIM_ENOMEM;
    (*out)->first = first;
    return WKIM_OK;
}

void wk_dead_file_free(struct wk_dead_file *f)
{
    if (!f)
        return;
    wk_free(f->places);
    wk_free(f);
}

bool wk_dead_file_unlink(const char *dir, const struct wk_dead_file *f)
{
    char path[WK_DEAD_NAME_MAX];

    /* The .done list is removed last: without it settled letters would be open again. */
    file_path_of(path, dir, f->first, "jsonl");
    if (unlink(path) != 0 && errno != ENOENT)
        return false;
    file_path_of(path, dir, f->first, "done");
    (void)unlink(path);
    return true;
}

int wk_dead_file_room(struct wk_dead_file *f)
{
    size_t cap = f->cap ? f->cap * 2 : 64;
    struct wk_dead_place *more;

    if (f->n < f->cap)
        return WKIM_OK;
    more = wk_realloc(f->places, cap * sizeof(*more));
    if (!more)
        return WKIM_ENOMEM;
    f->places = more;
    f->cap = cap;
    return WKIM_OK;
}

static void file_note_time(struct wk_dead_file *f, uint64_t time_s)
{
    if (!f->n)
        f->first_s = time_s;
    if (time_s > f->newest_s)
        f->newest_s = time_s;
}

/* ---- reading at the start -------------------------------------------------------------------- */

static int file_add_place(struct wk_dead_file *f, struct wk_dead_place p)
{
    int rc = wk_dead_file_room(f);

    if (rc == WKIM_OK) {
        f->places[f->n++] = p;
        f->open += !p.gone;
    }
    return rc;
}

static int file_add_line(struct wk_dead_file *f, const char *line, size_t n, uint64_t *bad)
{
    struct wk_dead_item item;
    size_t head = n < WK_DEAD_LINE_MAX && n > 2 && memcmp(line + n - 2, WK_DEAD_TAIL, 2) == 0
                      ? wk_dead_head_get(line, &item)
                      : 0;
    int rc = WKIM_OK;

    if (!head || head > n - 2 || item.id < f->first + f->n || item.id - f->first - f->n > GAP_MAX ||
        f->end > UINT32_MAX) {
        (*bad)++;
        return WKIM_OK;
    }
    file_note_time(f, item.time_s);
    while (rc == WKIM_OK && f->first + f->n < item.id)
        rc = file_add_place(f, (struct wk_dead_place){ .gone = true });
    if (rc == WKIM_OK)
        rc = file_add_place(f, (struct wk_dead_place){ .at = (uint32_t)f->end,
                                                       .size = (uint32_t)n,
                                                       .event = wk_dead_event(item.event) });
    return rc;
}

static int file_take_letter(struct wk_dead_file *f, const char *line, size_t n, uint64_t *bad)
{
    const int rc = file_add_line(f, line, n, bad);

    f->end += n;
    return rc;
}

static int file_take_settled(struct wk_dead_file *f, const char *line, size_t n, uint64_t *bad)
{
    const uint64_t id = strtoull(line, NULL, 10);
    struct wk_dead_place *p =
        id >= f->first && id - f->first < f->n ? &f->places[id - f->first] : NULL;

    (void)bad;
    if (p && !p->gone) {
        p->gone = true;
        f->open--;
    }
    f->sealed |= id >= f->first + f->n; /* a power cut took that line: its id must not come again */
    f->done_end += n;
    return WKIM_OK;
}

/* Gives each whole line to `take`, removes a last one that was cut off, and closes fd.  An error of
 * a read must not pass for the end of the file: what is behind it would be removed. */
static int file_read_lines(struct wk_dead_file *f, int fd, uint64_t *bad,
                           int (*take)(struct wk_dead_file *f, const char *line, size_t n,
                                       uint64_t *bad))
{
    FILE *in = fd >= 0 ? fdopen(fd, "r+") : NULL;
    char *line = NULL;
    size_t cap = 0;
    ssize_t n = 0;
    off_t end = 0;
    int rc = in ? WKIM_OK : WKIM_EIO;

    while (rc == WKIM_OK && (n = getline(&line, &cap, in)) > 0 && line[n - 1] == '\n') {
        rc = take(f, line, (size_t)n, bad);
        end += n;
    }
    if (rc == WKIM_OK && (ferror(in) || !feof(in) || (n > 0 && ftruncate(fd, end) != 0)))
        rc = WKIM_EIO;
    *bad += rc == WKIM_OK && n > 0;
    const int e = errno;
    free(line);
    if (in)
        (void)fclose(in);
    else if (fd >= 0)
        (void)close(fd);
    errno = e;
    return rc;
}

int wk_dead_file_read(struct wk_dead_file **out, const char *dir, uint64_t first, uint64_t *bad)
{
    int rc = wk_dead_file_new(out, first);
    struct wk_dead_file *f = *out;

    if (rc == WKIM_OK)
        rc = file_read_lines(f, file_open(dir, f, "jsonl", O_RDWR), bad, file_take_letter);
    if (rc == WKIM_OK) {
        const int fd = file_open(dir, f, "done", O_RDWR);
        if (fd >= 0 || errno != ENOENT)
            rc = file_read_lines(f, fd, bad, file_take_settled);
        f->bytes = f->end + f->done_end;
    }
    if (rc != WKIM_OK) {
        wk_dead_file_free(f);
        *out = NULL;
    }
    return rc;
}

/* ---- letters --------------------------------------------------------------------------------- */

static int file_write_line(int fd, const char *head, size_t head_n, const wkim_hook_request *r)
{
    struct iovec v[3] = { { (void *)(uintptr_t)head, head_n },
                          { (void *)(uintptr_t)r->body.p, r->body.n },
                          { (void *)(uintptr_t)WK_DEAD_TAIL, 2 } };
    size_t left = head_n + r->body.n + 2;
    int i = 0;

    while (left) {
        ssize_t n = writev(fd, v + i, 3 - i);

        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return -1;
        left -= (size_t)n;
        for (size_t done = (size_t)n; done;) {
            size_t part = done < v[i].iov_len ? done : v[i].iov_len;

            v[i].iov_base = (char *)v[i].iov_base + part;
            v[i].iov_len -= part;
            done -= part;
            i += v[i].iov_len == 0;
        }
    }
    return 0;
}

/* A .done list that has outlived its file would settle the letters of a new one of that name. */
static int file_open_for_letter(const char *dir, const struct wk_dead_file *f)
{
    char path[WK_DEAD_NAME_MAX];

    file_path_of(path, dir, f->first, "done");
    if (f->n == 0 && unlink(path) != 0 && errno != ENOENT)
        return -1;
    return file_open(dir, f, "jsonl", O_WRONLY | O_CREAT);
}

int wk_dead_file_append(const char *dir, struct wk_dead_file *f, const wkim_hook_request *r,
                        uint64_t time_s)
{
    char head[WK_DEAD_HEAD_MAX], event[32];
    int n = wk_dead_head_put(head, f->first + f->n, time_s, r);
    int fd = n > 0 ? file_open_for_letter(dir, f) : -1, rc, e;
    size_t size = (size_t)n + r->body.n + 2;

    if (fd < 0)
        return WKIM_EIO;
    (void)snprintf(event, sizeof(event), "%.*s", (int)r->event.n, (const char *)r->event.p);
    rc = lseek(fd, (off_t)f->end, SEEK_SET) < 0 ? -1 : file_write_line(fd, head, (size_t)n, r);
    e = errno;
    if (rc != 0 && ftruncate(fd, (off_t)f->end) != 0)
        e = errno; /* the next line overwrites the rest of this one */
    if (close(fd) != 0 && rc == 0) {
        e = errno;
        rc = -1;
    }
    errno = e;
    if (rc != 0)
        return WKIM_EIO;
    file_note_time(f, time_s);
    f->places[f->n++] = (struct wk_dead_place){ .at = (uint32_t)f->end,
                                                .size = (uint32_t)size,
                                                .event = wk_dead_event(event) };
    f->open++;
    f->end += size;
    f->bytes += size;
    return WKIM_OK;
}

static int file_sync_path(const char *path, int flags)
{
    const int fd = open(path, flags | O_CLOEXEC);

    if (fd < 0)
        return errno;
    const int e = fsync(fd) == 0 ? 0 : errno;
    (void)close(fd);
    return e;
}

int wk_dead_file_sync(const char *dir, struct wk_dead_file *f)
{
    char path[WK_DEAD_NAME_MAX];

    file_path_of(path, dir, f->first, "jsonl");
    int e = file_sync_path(path, O_WRONLY);
    if (!e && !f->listed)
        e = file_sync_path(dir, O_RDONLY | O_DIRECTORY);
    f->listed |= !e;
    return e;
}

bool wk_dead_file_create(const char *dir, struct wk_dead_file *f)
{
    const int fd = file_open_for_letter(dir, f);

    return fd >= 0 && close(fd) == 0 && wk_dead_file_sync(dir, f) == 0;
}

static bool file_is_chosen(const struct wk_dead_file *f, uint64_t id, uint8_t kind)
{
    const struct wk_dead_place *p = &f->places[id - f->first];

    return !p->gone && (!kind || p->event == kind);
}

/* What a failed try has left is cut off first: half of one id would be another. */
static int file_write_settled(const char *dir, struct wk_dead_file *f, uint64_t first,
                              uint64_t last, uint8_t kind)
{
    const int fd = file_open(dir, f, "done", O_WRONLY | O_CREAT | O_APPEND);
    FILE *out = fd >= 0 && ftruncate(fd, (off_t)f->done_end) == 0 ? fdopen(fd, "a") : NULL;
    uint64_t bytes = 0;
    int n = 0;

    if (!out) {
        if (fd >= 0)
            (void)close(fd);
        return WKIM_EIO;
    }
    for (uint64_t id = first; n >= 0 && id <= last; id++) {
        n = file_is_chosen(f, id, kind) ? fprintf(out, "%llu\n", (unsigned long long)id) : 0;
        bytes += (uint64_t)n;
    }
    if (fclose(out) != 0 || n < 0)
        return WKIM_EIO;
    f->done_end += bytes;
    f->bytes += bytes;
    return WKIM_OK;
}

wkim_ssize wk_dead_file_settle(const char *dir, struct wk_dead_file *f, uint64_t first,
                               uint64_t last, uint8_t kind, uint64_t *marked)
{
    size_t n = 0;

    for (uint64_t id = first; id <= last; id++)
        n += file_is_chosen(f, id, kind);
    if (n && file_write_settled(dir, f, first, last, kind) != WKIM_OK)
        return WKIM_EIO;
    for (uint64_t id = first; id <= last; id++) {
        if (!file_is_chosen(f, id, kind))
            continue;
        *marked -= f->places[id - f->first].marked;
        f->places[id - f->first] = (struct wk_dead_place){ .gone = true };
    }
    f->open -= n;
    return (wkim_ssize)n;
}

static int file_read_at(int fd, char *out, size_t n, off_t at)
{
    while (n) {
        ssize_t got = pread(fd, out, n, at);

        if (got < 0 && errno == EINTR)
            continue;
        if (got <= 0)
            return -1;
        out += got;
        at += got;
        n -= (size_t)got;
    }
    return 0;
}

int wk_dead_file_get(const char *dir, const struct wk_dead_file *f, uint64_t id,
                     struct wk_dead_item *out, char **body)
{
    const struct wk_dead_place *p = &f->places[id - f->first];
    char head[WK_DEAD_HEAD_MAX + 1];
    size_t n = p->size < WK_DEAD_HEAD_MAX ? p->size : WK_DEAD_HEAD_MAX, at;
    int fd = file_open(dir, f, "jsonl", O_RDONLY), rc = WKIM_EIO;

    if (fd < 0)
        return WKIM_EIO;
    if (file_read_at(fd, head, n, (off_t)p->at) == 0) {
        head[n] = '\0';
        at = wk_dead_head_get(head, out);
        if (at && at + 2 <= p->size && out->id == id)
            rc = WKIM_OK;
        out->bytes = p->size - at - 2;
        out->marked = p->marked;
    }
    if (rc == WKIM_OK && body) {
        *body = wk_malloc(out->bytes + 1);
        rc = *body ? WKIM_OK : WKIM_ENOMEM;
        if (*body && file_read_at(fd, *body, out->bytes, (off_t)(p->at + at)) != 0) {
            wk_free(*body);
            rc = WKIM_EIO;
        }
        if (rc == WKIM_OK)
            (*body)[out->bytes] = '\0';
    }
    (void)close(fd);
    return rc;
}
