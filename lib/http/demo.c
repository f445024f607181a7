/* The demo port: redirects and the files in the demo_dir of the service. */
#include "http/answer.h"
#include "base/mem.h"
#include "http/robot.h"
#include "http/route.h"
#include "http/text.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#define PREFIX "/chatdemo/"
#define FILE_MAX_BYTES (64 * 1024 * 1024)

static void demo_redirect(struct wk_req *r, int status, const char *path, wkim_slice query)
{
    char *location = wk_format("%s%s%.*s", path, query.n ? "?" : "", (int)query.n,
                               query.n ? (const char *)query.p : "");

    if (!location) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    wk_answer_redirect(r, status, location);
    wk_free(location);
}

void wk_demo_root(struct wk_req *r)
{
    const char *at[WK_ADVERTISED];
    char *query = NULL;

    wk_advertise(r, 1, at);
    query = wk_format("apiurl=%s", at[WK_ADVERTISED_API]);
    if (!query) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    demo_redirect(r, 302, "/chatdemo", wk_text_slice(query));
    wk_free(query);
}

void wk_demo_enter(struct wk_req *r)
{
    demo_redirect(r, 301, PREFIX, r->head.query);
}

/* The account that answers everybody who writes to it.  It signs in when the first page asks for
 * it, so a server whose demo nobody opens has no such account.  {"uid":""}: demo.robot is off. */
void wk_demo_robot(struct wk_req *r)
{
    struct wk_http *h = r->thread->http;
    int on = h->opt.robot_on;
    struct wk_jsonbuf b;

    if (on && !h->robot && wk_robot_start(&h->robot, h->node, r->thread->base) != WKIM_OK) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    if (on)
        wk_robot_look(h->robot);
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"uid\":");
    wk_jsonbuf_cstr(&b, on ? WK_ROBOT_UID : "");
    wk_jsonbuf_char(&b, '}');
    wk_answer_json(r, &b);
}

static const char *demo_content_type(wkim_slice name)
{
    static const char *const types[][2] = {
        {".html", "text/html; charset=utf-8"},
        {".js", "text/javascript; charset=utf-8"},
        {".mjs", "text/javascript; charset=utf-8"},
        {".css", "text/css; charset=utf-8"},
        {".json", "application/json; charset=utf-8"},
        {".map", "application/json; charset=utf-8"},
        {".svg", "image/svg+xml"},
        {".png", "image/png"},
        {".jpg", "image/jpeg"},
        {".gif", "image/gif"},
        {".ico", "image/x-icon"},
        {".webp", "image/webp"},
        {".woff", "font/woff"},
        {".woff2", "font/woff2"},
        {".wasm", "application/wasm"},
        {".txt", "text/plain; charset=utf-8"},
    };

    for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
        if (wk_text_ends(name, types[i][0]))
            return types[i][1];
    }
    return "application/octet-stream";
}

/* Only plain names that are not hidden are allowed, so nothing outside the directory can be
 * named. */
static int demo_is_safe(wkim_slice path)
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
static int demo_open_file(int dir, wkim_slice path, off_t *size)
{
    char name[512];
    struct stat st;

    if (!demo_is_safe(path) || path.n >= sizeof(name))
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

static void demo_serve(struct wk_req *r, int fd, off_t size, wkim_slice name)
{
    int is_page = wk_text_ends(name, ".html");
    struct wk_jsonbuf b;

    wk_jsonbuf_init(&b);
    char *p = size ? wk_jsonbuf_room(&b, (size_t)size) : NULL;

    if (size && p) {
        ssize_t n = pread(fd, p, (size_t)size, 0);

        wk_jsonbuf_used(&b, p + (n > 0 ? n : 0));
    }
    close(fd);
    if (b.n != (size_t)size) {
        wk_jsonbuf_fini(&b);
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    wk_answer_field(r, "X-Content-Type-Options", "nosniff");
    wk_answer_field(r, "Referrer-Policy", "no-referrer");
    wk_answer_field(r, "Cache-Control", is_page ? "no-cache" : "public, max-age=3600");
    wk_answer_buf(r, 200, demo_content_type(name), &b);
}

/* `make run` builds the page while the server already runs.  Until then this page reloads
 * itself. */
static void demo_answer_no_page(struct wk_req *r)
{
    wk_answer_field(r, "Refresh", "2");
    wk_answer_text(r, 503, "text/html; charset=utf-8",
                   "<!doctype html><title>wkim</title><p>The demo page is not built yet. "
                   "<code>make run</code> is at it and this page will change by itself; in other "
                   "cases <code>make web</code> or <code>make install</code> builds it.\n");
}

void wk_demo_file(struct wk_req *r)
{
    const size_t before = strlen(PREFIX);
    wkim_slice rest = {r->head.path.p + before, r->head.path.n - before};
    wkim_slice index = wk_text_slice("index.html");
    uint8_t *out = wk_req_alloc(r, rest.n);
    wkim_ssize n = out ? wk_text_unescape(rest, 0, out) : -1;
    wkim_slice name = n > 0 ? (wkim_slice){out, (size_t)n} : index;
    int dir = open(r->thread->http->host.options.demo_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    off_t size = 0;
    int fd = dir < 0 ? -1 : demo_open_file(dir, name, &size);

    /* Paths that only the page itself knows are answered with the page. */
    if (fd < 0 && dir >= 0) {
        name = index;
        fd = demo_open_file(dir, index, &size);
    }
    if (dir >= 0)
        close(dir);
    if (fd < 0)
        demo_answer_no_page(r);
    else
        demo_serve(r, fd, size, name);
}
