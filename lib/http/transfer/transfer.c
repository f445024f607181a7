/* An event loop must not wait for a disk, and a hundred slow clients must not hold a hundred
 * threads or buffers.  So a transfer alternates between two threads.  Its loop waits until the
 * socket is ready.  A worker then moves bytes between the socket and the file until the socket
 * would block, and hands the transfer back.  At any moment only one of them has it, so it
 * needs no lock, and the queue of the workers is no longer than the list of transfers.
 *
 * Each holds a connection and a file, so their number is bounded.  An address may begin another
 * only while it has fewer than could still begin, which always leaves capacity for the next one. */
#include "http/transfer/transfer.h"

#include <errno.h>
#include <unistd.h>

#include "http/answer.h"
#include "http/conn.h"

/* So many uploads of one id may run at once.  Each takes space, and the budget counts only one. */
#define ATTEMPTS_MAX 4
/* A transfer may be silent for so many times limits.httpRequestTimeout, because a phone may be
 * between two networks. */
#define SILENCE_TIMES 6
#define SLOWEST_BYTES_PER_MS 1

void wk_transfer_refuse(struct wk_req *r, int status, const char *code, const char *text)
{
    wk_answer_field(r, "Cache-Control", "no-store");
    wk_answer_coded(r, status, code, text);
}

void wk_transfer_refuse_for_dir(struct wk_req *r, int rc)
{
    if (rc == WKIM_ENOSPC)
        wk_transfer_refuse(r, 507, "storage_full", wkim_last_error()->text);
    else
        wk_transfer_refuse(r, 503, "unavailable", wkim_last_error()->text);
}

void wk_transfer_cut(struct wk_transfer *t)
{
    WK_ASSERT(t->file.fd < 0 && t->draft.fd < 0);
    t->req->answered = 1;
    if (t->req->conn)
        wk_conn_abort(t->req->conn);
}

void wk_transfer_close(struct wk_transfer *t)
{
    wk_layout_discard(wk_file_dir_writer(t->dir)->root, &t->draft);
    if (t->reserved)
        wk_file_dir_release(t->dir, t->reserved);
    t->reserved = 0;
    if (t->file.fd >= 0)
        close(t->file.fd);
    t->file.fd = -1;
}

void wk_transfer_socket_failed(struct wk_transfer *t, int error)
{
    t->is_gone = error != EAGAIN && error != EINTR;
}

/* ---- capacity -------------------------------------------------------------------------------- */

/* A worker has closed the files, unless the server ends. */
static void transfer_free(void *state)
{
    struct wk_transfer *t = state;
    struct wk_http *h = t->req->thread->http;

    wk_transfer_close(t);
    if (t->ready)
        event_free(t->ready);
    wk_buf_fini(&t->bytes);
    if (!t->is_counted)
        return;
    pthread_mutex_lock(&h->transfers_lock);
    LIST_REMOVE(t, link);
    pthread_mutex_unlock(&h->transfers_lock);
}

struct wk_transfer *wk_transfer_new(struct wk_req *r)
{
    struct wk_transfer *t = r->state = wk_req_alloc(r, sizeof(*t));

    if (!t) {
        wk_transfer_refuse(r, 503, "unavailable", "out of memory");
        return NULL;
    }
    t->req = r;
    t->dir = wk_req_node(r)->file_dir;
    t->socket = t->draft.fd = t->file.fd = -1;
    r->state_free = transfer_free;
    return t;
}

/* The remaining capacity stays for the API.  Connections are bounded by the limit on open files. */
static int64_t transfer_capacity(const struct wk_http_options *o)
{
    const int64_t by_requests = o->requests_max * o->threads / 4 + 1;

    return by_requests < o->conns_max / 2 ? by_requests : o->conns_max / 2;
}

bool wk_transfer_enter(struct wk_transfer *t)
{
    struct wk_http *h = t->req->thread->http;
    int64_t vacant = transfer_capacity(&h->opt), of_address = 0, attempts = 0;
    const struct wk_transfer *other;

    WK_ASSERT(!t->is_counted);
    wk_req_client(t->req, t->address);
    pthread_mutex_lock(&h->transfers_lock);
    LIST_FOREACH(other, &h->transfers, link)
    {
        vacant--;
        of_address += strcmp(other->address, t->address) == 0;
        attempts += t->is_upload && other->is_upload && strcmp(other->grant.id, t->grant.id) == 0;
    }
    t->is_counted = of_address < vacant && attempts < ATTEMPTS_MAX;
    if (t->is_counted)
        LIST_INSERT_HEAD(&h->transfers, t, link);
    pthread_mutex_unlock(&h->transfers_lock);
    if (t->is_counted)
        return true;
    atomic_fetch_add_explicit(&h->refused, 1, memory_order_relaxed);
    if (attempts >= ATTEMPTS_MAX)
        wk_transfer_refuse(t->req, 409, "upload_running",
                           "earlier uploads of this file are still running, try again");
    else
        wk_transfer_refuse(t->req, 503, "unavailable",
                           "too many uploads and downloads are under way, try again");
    return false;
}

/* ---- time slices ----------------------------------------------------------------------------- */

static void transfer_run(struct wk_work *w)
{
    struct wk_transfer *t = WK_CONTAINER(w, struct wk_transfer, work);

    t->run(t);
}

static void transfer_on_done(struct wk_work *w)
{
    struct wk_transfer *t = WK_CONTAINER(w, struct wk_transfer, work);
    struct wk_req *r = t->req;

    r->calls--;
    t->then(t);
    wk_req_settle(r);
}

void wk_transfer_work(struct wk_transfer *t, wk_transfer_step *run, wk_transfer_step *then)
{
    struct wk_req *r = t->req;

    WK_ASSERT(t->is_counted && r->calls == 0);
    t->run = run;
    t->then = then;
    t->work =
        (struct wk_work){ .thread = r->thread, .run = transfer_run, .done = transfer_on_done };
    r->calls++;
    const int added = wk_work_add(&r->thread->http->workers, WK_WORK_TRANSFER, &t->work);

    WK_ASSERT(added);
}

/* This also runs after a time-out.  A socket takes bytes long before it reports that it is ready,
 * so only an attempt shows whether a slow client has read anything. */
static void transfer_on_ready(evutil_socket_t fd, short what, void *arg)
{
    struct wk_transfer *t = arg;

    (void)fd;
    (void)what;
    t->req->calls--;
    t->waited_ms += wk_now_ms() - t->wait_began_ms;
    if (what & (EV_READ | EV_WRITE))
        t->moved_before = UINT64_MAX;
    wk_transfer_work(t, t->run, t->then);
}

bool wk_transfer_borrow(struct wk_transfer *t)
{
    struct wk_req *r = t->req;

    WK_ASSERT(t->socket < 0);
    if (!r->conn)
        return false;
    t->socket = wk_conn_lend(r->conn, t->is_upload ? r->head.length : 0, &t->bytes);
    t->moved_before = UINT64_MAX;
    return !t->bytes.oom;
}

bool wk_transfer_wait(struct wk_transfer *t)
{
    struct wk_req *r = t->req;
    const uint64_t silence_s = (uint64_t)SILENCE_TIMES * wk_req_options(r)->request_s;
    const bool was_silent = t->moved == t->moved_before;
    const bool trickles = t->waited_ms > 2000 * silence_s + t->moved / SLOWEST_BYTES_PER_MS;

    WK_ASSERT(r->conn && t->socket >= 0 && r->calls == 0);
    if (was_silent || trickles) {
        atomic_fetch_add_explicit(&r->thread->http->late, 1, memory_order_relaxed);
        return false;
    }
    if (!t->ready)
        t->ready = event_new(r->thread->base, t->socket, t->is_upload ? EV_READ : EV_WRITE,
                             transfer_on_ready, t);
    if (!t->ready || event_add(t->ready, &(struct timeval){ .tv_sec = (time_t)silence_s }) != 0)
        return false;
    t->moved_before = t->moved;
    t->wait_began_ms = wk_now_ms();
    r->calls++;
    return true;
}
