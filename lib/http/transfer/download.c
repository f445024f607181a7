/* GET and HEAD of a file.  A file never changes, so its id is a strong validator.
 *
 * The file may be on the origin of the app, and its uploader chose the bytes and the type.  So a
 * browser is told to save it, to sandbox it if it shows it anyway, and not to guess its type. */
#include "http/transfer/transfer.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <strings.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <unistd.h>

#include "http/answer.h"
#include "http/text.h"

#define POLICY "sandbox; default-src 'none'"
#define ETAG_BYTES (IM_FILE_PART + 3)

/* ---- the head -------------------------------------------------------------------------------- */

/* A page's policy may trust all scripts and styles of its origin, whatever headers they have. */
static const char *download_type(const char *type)
{
    static const char *const active[] = { "javascript", "ecmascript", "jscript", "livescript",
                                          "text/css" };
    bool is_safe = strchr(type, '/') != NULL;

    for (const char *c = type; *c; c++)
        is_safe &= *c >= ' ' && *c <= '~';
    for (size_t i = 0; i < sizeof(active) / sizeof(active[0]); i++)
        is_safe &= !strcasestr(type, active[i]);
    return is_safe ? type : "application/octet-stream";
}

static bool download_read_number(wkim_slice text, uint64_t *out)
{
    for (size_t i = 0; i < text.n; i++)
        if (text.p[i] < '0' || text.p[i] > '9')
            return false;
    *out = wk_text_query_u64(text);
    return text.n > 0;
}

/* Sets the part to send, and returns 206, 416, or 200 for the whole file.  That is also the answer
 * to several ranges and to a malformed one, as RFC 9110 allows. */
static int download_choose_range(struct wk_transfer *t, const char *etag)
{
    const wkim_slice condition = wk_head_field(&t->req->head, "If-Range");
    const uint64_t size = t->file.bytes;
    uint64_t first = 0, last = UINT64_MAX;
    wkim_slice unit, range, from, to;

    t->left = size;
    if ((condition.p && !wk_text_equal(condition, etag)) ||
        !wk_text_split(wk_head_field(&t->req->head, "Range"), '=', &unit, &range) ||
        !wk_head_same(unit, "bytes") || !wk_text_split(wk_text_trim(range), '-', &from, &to))
        return 200;
    if ((from.n && !download_read_number(from, &first)) ||
        ((to.n || !from.n) && !download_read_number(to, &last)) || last < first)
        return 200;
    if (!from.n) { /* The range is the last so many bytes. */
        first = last < size ? size - last : 0;
        last = UINT64_MAX;
    }
    if (first >= size)
        return 416;
    t->offset = first;
    t->left = (last < size ? last + 1 : size) - first;
    return 206;
}

static bool download_lists(const char *tags, const char *etag)
{
    return strcmp(tags, "*") == 0 || strstr(tags, etag);
}

static int download_choose_status(struct wk_transfer *t, const char *etag)
{
    const char *expected = wk_req_field(t->req, "If-Match");

    if (*expected && !download_lists(expected, etag))
        return 412;
    if (download_lists(wk_req_field(t->req, "If-None-Match"), etag))
        return 304;
    return download_choose_range(t, etag);
}

static void download_describe(struct wk_transfer *t, int status, const char *etag)
{
    struct wk_req *r = t->req;
    char text[96];

    (void)snprintf(text, sizeof(text), "private,max-age=%" PRIu64, t->cache_s);
    wk_answer_field(r, "Cache-Control", t->cache_s ? text : "no-store");
    wk_answer_field(r, "ETag", etag);
    wk_answer_field(r, "Accept-Ranges", "bytes");
    wk_answer_field(r, "Content-Type", download_type(t->file.type));
    wk_answer_field(r, "Content-Disposition", t->disposition);
    wk_answer_field(r, "Content-Security-Policy", POLICY);
    if (status != 206)
        return;
    (void)snprintf(text, sizeof(text), "bytes %" PRIu64 "-%" PRIu64 "/%" PRIu64, t->offset,
                   t->offset + t->left - 1, t->file.bytes);
    wk_answer_field(r, "Content-Range", text);
}

/* ---- the body -------------------------------------------------------------------------------- */

/* This serves a file system that lacks sendfile.  What the socket does not take is read again. */
static ssize_t download_copy(const struct wk_transfer *t, size_t most)
{
    uint8_t piece[WK_TRANSFER_PIECE_BYTES];
    const ssize_t n =
        pread(t->file.fd, piece, most < sizeof(piece) ? most : sizeof(piece), (off_t)t->offset);

    return n > 0 ? send(t->socket, piece, (size_t)n, MSG_NOSIGNAL) : n;
}

static void download_send_file(struct wk_transfer *t)
{
    const size_t most =
        (size_t)(t->left < WK_TRANSFER_SLICE_BYTES ? t->left : WK_TRANSFER_SLICE_BYTES);
    off_t at = (off_t)t->offset;
    ssize_t n = sendfile(t->socket, t->file.fd, &at, most);

    if (n < 0 && (errno == EINVAL || errno == ENOSYS))
        n = download_copy(t, most);
    if (n > 0) {
        t->offset += (uint64_t)n;
        t->left -= (uint64_t)n;
        t->moved += (uint64_t)n;
    } else if (n == 0) { /* Somebody has truncated the file. */
        t->error = ENODATA;
    } else if (errno == EIO || errno == ESTALE) {
        t->error = errno;
    } else {
        wk_transfer_socket_failed(t, errno);
    }
}

static bool download_goes_on(const struct wk_transfer *t)
{
    return (t->bytes.n || t->left) && !t->is_gone && !t->error;
}

static void download_send(struct wk_transfer *t)
{
    if (t->bytes.n) {
        const ssize_t n =
            send(t->socket, t->bytes.p, t->bytes.n, MSG_NOSIGNAL | (t->left ? MSG_MORE : 0));

        if (n < 0) {
            wk_transfer_socket_failed(t, errno);
        } else {
            wk_buf_consume(&t->bytes, (size_t)n);
            t->moved += (uint64_t)n;
        }
    }
    if (!t->bytes.n && download_goes_on(t))
        download_send_file(t);
    if (!download_goes_on(t))
        wk_transfer_close(t);
}

/* After the head, only the end of the connection can tell the client of a failure. */
static void download_on_sent(struct wk_transfer *t)
{
    if (t->error)
        (void)wk_file_dir_failed(t->dir, t->error, 0);
    if (t->is_gone || t->error)
        wk_transfer_cut(t);
    else if (!download_goes_on(t))
        wk_answer_was_sent(t->req);
    else if (!wk_transfer_wait(t))
        wk_transfer_work(t, wk_transfer_close, wk_transfer_cut);
}

/* ---- the beginning --------------------------------------------------------------------------- */

static void download_open(struct wk_transfer *t)
{
    t->error = wk_layout_open(wk_file_dir_writer(t->dir)->root, t->grant.id, &t->file);
}

static void download_refuse_range(struct wk_transfer *t)
{
    char range[40];

    (void)snprintf(range, sizeof(range), "bytes */%" PRIu64, t->file.bytes);
    wk_answer_field(t->req, "Content-Range", range);
    wk_transfer_refuse(t->req, 416, "invalid_range", "the range begins after the end of the file");
}

static void download_refuse_match(struct wk_transfer *t)
{
    wk_transfer_refuse(t->req, 412, "no_match", "If-Match names another file");
}

static void download_answer(struct wk_transfer *t)
{
    struct wk_req *r = t->req;
    char etag[ETAG_BYTES];

    (void)snprintf(etag, sizeof(etag), "\"%.*s\"", IM_FILE_PART, t->grant.id + IM_FILE_RANDOM_AT);
    const int status = download_choose_status(t, etag);

    if (status >= 400) {
        wk_transfer_work(t, wk_transfer_close,
                         status == 416 ? download_refuse_range : download_refuse_match);
        return;
    }
    download_describe(t, status, etag);
    if (!wk_transfer_borrow(t) || !wk_answer_head(r, status, t->left, &t->bytes)) {
        wk_transfer_work(t, wk_transfer_close, wk_transfer_cut);
        return;
    }
    WK_ASSERT(t->offset + t->left <= t->file.bytes);
    if (wk_text_equal(r->head.method, "HEAD"))
        t->left = 0;
    wk_transfer_work(t, download_send, download_on_sent);
}

static void download_on_opened(struct wk_transfer *t)
{
    if (t->error == ENOENT)
        wk_transfer_refuse(t->req, 404, "not_found", "there is no such file");
    else if (t->error)
        wk_transfer_refuse_for_dir(t->req, wk_file_dir_failed(t->dir, t->error, 0));
    else
        download_answer(t);
}

void wk_download_begin(struct wk_transfer *t)
{
    wk_transfer_work(t, download_open, download_on_opened);
}
