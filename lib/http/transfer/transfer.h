/* One upload or download.  It runs on the thread of its connection, unless noted. */
#ifndef WK_HTTP_TRANSFER_TRANSFER_H
#define WK_HTTP_TRANSFER_TRANSFER_H
#include "http/request.h"
#include "node/files/dir.h"

#define WK_TRANSFER_SLICE_BYTES (UINT64_C(8) << 20) /* then the worker serves the next transfer */
#define WK_TRANSFER_PIECE_BYTES 65536               /* of the worker's stack */

struct wk_transfer;
typedef void wk_transfer_step(struct wk_transfer *t);

struct wk_transfer {
    struct wk_work work;
    struct wk_req *req;
    struct wk_file_dir *dir;
    struct wk_file_grant grant; /* a download has only the id */
    bool is_upload;
    uint64_t cache_s;        /* of a download, like the next */
    const char *disposition; /* lives as long as the request */

    /* transfer.c */
    LIST_ENTRY(wk_transfer) link;
    bool is_counted;
    char address[WK_ADDR_TEXT];
    wk_transfer_step *run, *then;
    struct event *ready;
    uint64_t wait_began_ms, waited_ms, moved_before;

    /* While a worker runs a step, only that worker uses what follows. */
    int socket; /* borrowed from the connection; -1 until then */
    struct wk_buf
        bytes;      /* the start of the body, which came with the head; or the response's head */
    uint64_t left;  /* bytes of the file that are still to move */
    uint64_t moved; /* all bytes that the socket has given or taken */
    int error;      /* an errno of the folder */
    bool is_gone;   /* the client */
    struct wk_file_draft draft;
    uint64_t reserved; /* bytes of wk_file_dir_reserve */
    struct wk_file_opened file;
    uint64_t offset; /* in that file */
};

/* admit.c: for client/gate.c.  Whether a request to the client API is for a file in the folder. */
bool wk_transfer_is_wanted(const struct wk_req *r);
void wk_transfer_admit(struct wk_req *r); /* answers, or sets r->is_transfer */
void wk_transfer_handle(struct wk_req *r);
/* address.c: where the caller reaches the client API; lives as long as the request.  NULL: that is
 * not known, and the request has been answered.  The node must have a folder. */
const char *wk_transfer_address(struct wk_req *r);

/* Makes r->state.  NULL: the request has been answered. */
struct wk_transfer *wk_transfer_new(struct wk_req *r);
/* Counts it against the limits.  False: the request has been answered. */
bool wk_transfer_enter(struct wk_transfer *t);
/* Has a worker call `run`, and then calls `then`. */
void wk_transfer_work(struct wk_transfer *t, wk_transfer_step *run, wk_transfer_step *then);
/* Takes the socket from the connection, until the request is answered.  False: the client is gone.
 */
bool wk_transfer_borrow(struct wk_transfer *t);
/* Repeats the last work once the socket is ready.  False: the client is too slow. */
bool wk_transfer_wait(struct wk_transfer *t);
/* Worker: notes how a call on the socket has failed.  It may only have had to wait. */
void wk_transfer_socket_failed(struct wk_transfer *t, int error);
/* Worker: gives up the file, the draft and the reserved space.  May be repeated. */
void wk_transfer_close(struct wk_transfer *t);

/* These end the request. */
void wk_transfer_refuse(struct wk_req *r, int status, const char *code, const char *text);
void wk_transfer_refuse_for_dir(struct wk_req *r, int rc); /* as a call of dir.h has returned */
void wk_transfer_cut(struct wk_transfer *t);               /* closes the connection */

void wk_upload_begin(struct wk_transfer *t);
void wk_download_begin(struct wk_transfer *t);
#endif
