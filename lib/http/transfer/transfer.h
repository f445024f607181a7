/* One upload or download.  It runs on the thread of its connection, unless noted. */
#ifndef WK_HTTP_TRANSFER_TRANSFER_H
#define WK_HTTP_TRANSFER_TRANSFER_H
#include "http/request.h"
#include "node/files/dir.h"

/* After so many bytes, the worker serves the next transfer. */
#define WK_TRANSFER_SLICE_BYTES (UINT64_C(8) << 20)
/* The worker copies through a buffer of this size on its stack. */
#define WK_TRANSFER_PIECE_BYTES 65536

struct wk_transfer;
typedef void wk_transfer_step(struct wk_transfer *t);

struct wk_transfer {
    struct wk_work work;
    struct wk_req *req;
    struct wk_file_dir *dir;
    struct wk_file_grant grant; /* A download has only the id. */
    bool is_upload;
    /* These two are for a download.  The text lives as long as the request. */
    uint64_t cache_s;
    const char *disposition;

    /* Only transfer.c uses these. */
    LIST_ENTRY(wk_transfer) link;
    bool is_counted;
    char address[WK_ADDR_TEXT];
    wk_transfer_step *run, *then;
    struct event *ready;
    uint64_t wait_began_ms, waited_ms, moved_before;

    /* While a worker runs a step, only that worker uses what follows. */
    int socket; /* This is -1 until it is borrowed from the connection. */
    /* This holds the start of an upload's body, which came with the head, or a download's head. */
    struct wk_buf bytes;
    uint64_t left;  /* So many bytes of the file are still to move. */
    uint64_t moved; /* The socket has given or taken so many bytes. */
    int error;      /* The folder has failed with this errno. */
    bool is_gone;   /* The client has closed the connection. */
    struct wk_file_draft draft;
    uint64_t reserved; /* wk_file_dir_reserve holds so many bytes for it. */
    struct wk_file_opened file;
    uint64_t offset; /* The download goes on here in that file. */
};

/* client/gate.c asks whether a request to the client API is for a file in the folder. */
bool wk_transfer_is_wanted(const struct wk_req *r);
/* Answers the request, or sets r->is_transfer. */
void wk_transfer_admit(struct wk_req *r);
void wk_transfer_handle(struct wk_req *r);
/* Returns where the caller reaches the client API, as a text that lives as long as the request.  If
 * that is not known, it answers the request and returns NULL.  The node must have a folder. */
const char *wk_transfer_address(struct wk_req *r);

/* Makes r->state, or answers the request and returns NULL. */
struct wk_transfer *wk_transfer_new(struct wk_req *r);
/* Counts it against the limits, or answers the request and returns false. */
bool wk_transfer_enter(struct wk_transfer *t);
/* Has a worker call `run`, and then calls `then`. */
void wk_transfer_work(struct wk_transfer *t, wk_transfer_step *run, wk_transfer_step *then);
/* Takes the socket from the connection, until the request is answered.  It returns false if the
 * client is gone. */
bool wk_transfer_borrow(struct wk_transfer *t);
/* Repeats the last work once the socket is ready.  It returns false if the client is too slow. */
bool wk_transfer_wait(struct wk_transfer *t);
/* A worker notes how a call on the socket has failed.  It may only have had to wait. */
void wk_transfer_socket_failed(struct wk_transfer *t, int error);
/* A worker gives up the file, the draft and the reserved space.  This may be repeated. */
void wk_transfer_close(struct wk_transfer *t);

/* These end the request.  rc is what a call of dir.h has returned, and a cut closes the
 * connection. */
void wk_transfer_refuse(struct wk_req *r, int status, const char *code, const char *text);
void wk_transfer_refuse_for_dir(struct wk_req *r, int rc);
void wk_transfer_cut(struct wk_transfer *t);

void wk_upload_begin(struct wk_transfer *t);
void wk_download_begin(struct wk_transfer *t);
#endif
