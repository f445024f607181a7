#include "http/files.h"

#include "http/answer.h"
#include "http/text.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_MAX_BYTES ((off_t)64 * 1024 * 1024)

static const char *files_content_type(wkim_slice name)
{
    static const char *const types[][2] = {
        { ".html", "text/html; charset=utf-8" },
        { ".js", "text/javascript; charset=utf-8" },
        { ".mjs", "text/javascript; charset=utf-8" },
        { ".css", "text/css; charset=utf-8" },
        { ".json", "application/json; charset=utf-8" },
        { ".map", "application/json; charset=utf-8" },
        { ".svg", "image/svg+xml" },
        { ".png", "image/png" },
        { ".jpg", "image/jpeg" },
        { ".gif", "image/gif" },
        { ".ico", "image/x-icon" },
        { ".webp", "image/webp" },
        { ".woff", "font/woff" },
        { ".woff2", "font/woff2" },
        { ".wasm", "application/wasm" },
        { ".txt", "text/plain; charset=utf-8" },
    };

    for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
        if (wk_text_ends(name, types[i][0]))
            return types[i][1];
    }
    return "application/octet-stream";
}

/* Only plain names that are not hidden are allowed, so nothing outside the directory can be
 * named. */
static int files_is_safe(wkim_slice path)
{
    int at_start = 1;

    for (size_t i = 0; i < path.n; i++) {
        uint8_t c = path.p[i];

        if (c < 0x20 || c == '\\' || (at_start && (c == '.' || c == '/')))
            return 0;
        at_start = c == '/';
    }
    return path.n > 0 && !at_start;
}

/* A regular file below dir, opened, with its size; -1 otherwise. */
static int files_open(int dir, wkim_slice path, off_t *size)
{
    char name[512];
    struct stat st;

    if (!files_is_safe(path) || path.n >= sizeof(name))
        return -1;
    memcpy(name, path.p, path.n);
    name[path.n] = 0;
    int fd = openat(dir, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);

    if (fd < 0)
        return -1;
    if (fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_size <= FILE_MAX_BYTES) {
        *size = st.st_size;
        return fd;
    }
    close(fd);
    return -1;
}

/* Closes fd.  False: the request is answered with an error. */
static bool files_read(struct wk_req *r, int fd, off_t size, struct wk_jsonbuf *b)
{
    wk_jsonbuf_init(b);
    char *p = size ? wk_jsonbuf_room(b, (size_t)size) : NULL;

    if (size && p) {
        ssize_t n = pread(fd, p, (size_t)size, 0);

        wk_jsonbuf_used(b, p + (n > 0 ? n : 0));
    }
    close(fd);
    if (b->n == (size_t)size)
        return true;
    wk_jsonbuf_fini(b);
    wk_answer_code(r, WKIM_ENOMEM, NULL);
    return false;
}

static void files_serve(struct wk_req *r, int fd, off_t size, wkim_slice name, const char *policy)
{
    int is_page = wk_text_ends(name, ".html");
    struct wk_jsonbuf b;

    if (!files_read(r, fd, size, &b))
        return;
    if (policy)
        wk_answer_field(r, "Content-Security-Policy", policy);
    wk_answer_field(r, "X-Content-Type-Options", "nosniff");
    wk_answer_field(r, "Referrer-Policy", "no-referrer");
    wk_answer_field(r, "Cache-Control", is_page ? "no-cache" : "public, max-age=3600");
    wk_answer_buf(r, 200, files_content_type(name), &b);
}

int wk_files_answer(struct wk_req *r, const char *prefix, const char *folder, const char *policy)
{
    const int dir = folder ? open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;

    if (dir < 0)
        return 0;
    const size_t before = strlen(prefix);
    const wkim_slice rest = { r->head.path.p + before, r->head.path.n - before };
    uint8_t *out = wk_req_alloc(r, rest.n);
    const wkim_ssize n = out ? wk_text_unescape(rest, 0, out) : -1;
    wkim_slice name = { out, n > 0 ? (size_t)n : 0 };
    off_t size = 0;
    int fd = files_open(dir, name, &size);

    if (fd < 0) {
        name = wk_text_slice("index.html");
        fd = files_open(dir, name, &size);
    }
    close(dir);
    if (fd >= 0)
        files_serve(r, fd, size, name, policy);
    return fd >= 0;
}

static bool files_takes(struct wk_req *r, const char *coding)
{
    const char *named = strstr(wk_req_field(r, "Accept-Encoding"), coding);

    if (!named)
        return false;
    const char *weight = named + strlen(coding);

    weight += strspn(weight, "; ");
    return strncmp(weight, "q=", 2) != 0 || strcspn(weight, "123456789") < strcspn(weight, ",");
}

/* The tag follows the content, so all nodes agree on it.  True: the client has this version. */
static bool files_add_etag(struct wk_req *r, const struct wk_jsonbuf *b)
{
    uint64_t hash = UINT64_C(14695981039346656037); /* FNV-1a */
    char tag[24];

    for (size_t i = 0; i < b->n; i++)
        hash = (hash ^ (uint8_t)b->p[i]) * UINT64_C(1099511628211);
    (void)snprintf(tag, sizeof(tag), "\"%016" PRIx64 "\"", hash);
    wk_answer_field(r, "ETag", tag);
    return strstr(wk_req_field(r, "If-None-Match"), tag) != NULL;
}

bool wk_files_answer_packed(struct wk_req *r, const char *folder, wkim_slice name,
                            const char *caching)
{
    static const struct {
        const char *coding, *ending;
    } packs[] = { { "br", ".br" }, { "gzip", ".gz" } };
    const char *coding = NULL;
    int fd = -1;
    char packed[128];
    struct wk_jsonbuf b;
    off_t size = 0;

    if (name.n + sizeof(".gz") > sizeof(packed) || memchr(name.p, '/', name.n))
        return false;
    const int dir = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (dir < 0)
        return false;
    for (size_t i = 0; fd < 0 && i < sizeof(packs) / sizeof(*packs); i++) {
        (void)snprintf(packed, sizeof(packed), "%.*s%s", (int)name.n, (const char *)name.p,
                       packs[i].ending);
        if (files_takes(r, packs[i].coding))
            fd = files_open(dir, wk_text_slice(packed), &size);
        coding = fd >= 0 ? packs[i].coding : NULL;
    }
    if (fd < 0)
        fd = files_open(dir, name, &size);
    close(dir);
    if (fd < 0)
        return false;
    if (!files_read(r, fd, size, &b))
        return true;
    wk_answer_field(r, "X-Content-Type-Options", "nosniff");
    wk_answer_field(r, "Referrer-Policy", "no-referrer");
    wk_answer_field(r, "Vary", "Accept-Encoding");
    wk_answer_field(r, "Cache-Control", caching);
    if (!strstr(caching, "immutable") && files_add_etag(r, &b)) {
        wk_jsonbuf_fini(&b);
        wk_answer_text(r, 304, files_content_type(name), "");
        return true;
    }
    if (coding)
        wk_answer_field(r, "Content-Encoding", coding);
    wk_answer_buf(r, 200, files_content_type(name), &b);
    return true;
}
