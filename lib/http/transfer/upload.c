/* PUT of a file.  Its space is reserved before the first byte is read, the bytes go into a draft,
 * and the 200 follows the commit.  However else it ends, the draft is gone before the answer. */
#include "http/transfer/transfer.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/socket.h>

#include "http/answer.h"
#include "node/files/check.h"

/* After so many bytes, the free space is checked again, since messages and other nodes also take
 * some.  Their writeback is begun too, or a sync of the log could wait behind a whole file. */
#define CHECK_BYTES (UINT64_C(1) << 20)

static void upload_open(struct wk_transfer *t)
{
    struct wk_file_writer *w = wk_file_dir_writer(t->dir);

    t->error = wk_layout_vacant(w->root, &t->grant);
    if (!t->error)
        t->error = wk_file_dir_reserve(t->dir, t->left);
    if (!t->error) {
        t->reserved = t->left;
        t->error = wk_layout_draft(w, &t->draft);
    }
    if (t->error)
        wk_transfer_close(t);
}

/* A browser reads no answer until it has sent the body, and it must learn that the file is there.
 * So that body is read and dropped. */
static bool upload_goes_on(const struct wk_transfer *t)
{
    return t->left && !t->is_gone && (!t->error || t->error == EEXIST);
}

static void upload_write(struct wk_transfer *t, wkim_slice bytes)
{
    const uint64_t checked = t->moved / CHECK_BYTES * CHECK_BYTES;

    WK_ASSERT(bytes.n <= t->left);
    t->left -= bytes.n;
    t->moved += bytes.n;
    if (!t->error)
        t->error = wk_layout_append(&t->draft, bytes);
    if (t->error || t->moved - checked < CHECK_BYTES)
        return;
    (void)sync_file_range(t->draft.fd, (off_t)checked, (off_t)CHECK_BYTES, SYNC_FILE_RANGE_WRITE);
    wk_file_dir_release(t->dir, t->reserved - t->left);
    t->reserved = t->left;
    if (t->left)
        t->error = wk_file_dir_reserve(t->dir, 0);
}

static void upload_receive(struct wk_transfer *t)
{
    const uint64_t until = t->moved + WK_TRANSFER_SLICE_BYTES;
    uint8_t piece[WK_TRANSFER_PIECE_BYTES];

    upload_write(t, wk_buf_slice(&t->bytes));
    wk_buf_fini(&t->bytes);
    while (upload_goes_on(t) && t->moved < until) {
        const ssize_t n =
            recv(t->socket, piece, t->left < sizeof(piece) ? (size_t)t->left : sizeof(piece), 0);

        if (n <= 0) {
            wk_transfer_socket_failed(t, n ? errno : EPIPE);
            break;
        }
        upload_write(t, wk_slice(piece, (size_t)n));
    }
    if (!t->left && !t->error)
        t->error = wk_layout_commit(wk_file_dir_writer(t->dir), &t->draft, &t->grant);
    if (!t->left && !t->error)
        wk_file_check_arrived(wk_req_node(t->req), t->grant.id);
    if (!upload_goes_on(t))
        wk_transfer_close(t);
}

static void upload_answer(struct wk_transfer *t)
{
    struct wk_req *r = t->req;
    const uint64_t bytes = r->head.length;

    WK_ASSERT(t->draft.fd < 0 && !t->reserved);
    atomic_fetch_add_explicit(&r->thread->http->bytes_in, t->moved, memory_order_relaxed);
    r->head.length = t->left; /* The connection ends if any of the body is unread. */
    if (t->error == EEXIST)
        wk_transfer_refuse(r, 412, "exists", "the file is there already");
    else if (t->error == WK_FILE_ERASED)
        wk_transfer_refuse(r, 403, "forbidden", "the user was erased after the URL was signed");
    else if (t->error)
        wk_transfer_refuse_for_dir(r, wk_file_dir_failed(t->dir, t->error, bytes));
    else if (t->left)
        wk_transfer_refuse(r, 408, "timeout", "the file came too slowly");
    else
        wk_answer_ok(r);
}

static void upload_on_received(struct wk_transfer *t)
{
    if (t->is_gone)
        wk_transfer_cut(t);
    else if (!upload_goes_on(t))
        upload_answer(t);
    else if (!wk_transfer_wait(t))
        wk_transfer_work(t, wk_transfer_close, upload_answer);
}

/* A client that sent "Expect: 100-continue" waits for this. */
static bool upload_invite(const struct wk_transfer *t)
{
    static const char go_on[] = "HTTP/1.1 100 Continue\r\n\r\n";

    return !t->req->head.wants_continue || t->bytes.n ||
           send(t->socket, go_on, sizeof(go_on) - 1, MSG_NOSIGNAL) == sizeof(go_on) - 1;
}

static void upload_on_opened(struct wk_transfer *t)
{
    if (!upload_goes_on(t) || (t->error && t->req->head.wants_continue))
        upload_answer(t);
    else if (wk_transfer_borrow(t) && upload_invite(t))
        wk_transfer_work(t, upload_receive, upload_on_received);
    else
        wk_transfer_work(t, wk_transfer_close, wk_transfer_cut);
}

void wk_upload_begin(struct wk_transfer *t)
{
    WK_ASSERT(t->req->head.length > 0);
    t->left = t->req->head.length;
    wk_transfer_work(t, upload_open, upload_on_opened);
}
