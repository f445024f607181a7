/* A backup that the caller pulls chunk by chunk, so that a slow reader costs no memory. */
#include "http/answer.h"

#include "http/decode.h"
#include "http/manager/respond.h"
#include "http/route.h"
#include "node/backup/backup_gather.h"
#include "node/files/dir.h"
#include "node/files/store.h"

#include <wkim/backup.h>

#define LEASE_MS 20000

struct stream_body {
    uint64_t stream_id, offset;
    const json_t *stored;
    wkim_slice name, error, predecessor;
};

static const struct wk_field renew_fields[] = { WK_FIELD(struct stream_body, stream_id, U64) };
static const struct wk_field read_fields[] = { WK_FIELD(struct stream_body, stream_id, U64),
                                               WK_FIELD(struct stream_body, offset, U64) };
static const struct wk_field close_fields[] = { WK_FIELD(struct stream_body, stream_id, U64),
                                                WK_FIELD(struct stream_body, stored, BOOL),
                                                WK_FIELD(struct stream_body, error, STR),
                                                WK_FIELD(struct stream_body, predecessor, STR) };
static const struct wk_field files_fields[] = { WK_FIELD(struct stream_body, stream_id, U64),
                                                WK_FIELD(struct stream_body, name, STR),
                                                WK_FIELD(struct stream_body, offset, U64) };
WK_BODY(backup_files, "backupFilesReq", files_fields);
WK_BODY(backup_renew, "backupRenewReq", renew_fields);
WK_BODY(backup_read, "backupReadReq", read_fields);
WK_BODY(backup_close, "backupCloseReq", close_fields);

/* True: the request has been answered. */
static bool stream_failed(struct wk_req *r, int rc)
{
    if (rc != WKIM_OK)
        wk_answer_code(r, rc, wkim_last_error()->text);
    return rc != WKIM_OK;
}

/* Returns 0, 1, or -1 for any other value. */
static int stream_switch(struct wk_req *r, const char *name)
{
    const wkim_slice text = wk_req_query(r, name);

    if (wk_slice_eq(text, WK_LIT("1")))
        return 1;
    return wk_req_query_has(r, name) && !wk_slice_eq(text, WK_LIT("0")) ? -1 : 0;
}

void wk_api_backup_open(struct wk_req *r)
{
    const wkim_backup_options o = { .size = sizeof(o),
                                    .files = stream_switch(r, "files"),
                                    .dedup = stream_switch(r, "dedup"),
                                    .lease_ms = LEASE_MS };
    const char *folder = wk_file_dir_path(wk_req_node(r));
    uint64_t id;

    if (o.dedup < 0 || o.files < 0) {
        wk_answer_code(r, WKIM_EINVAL,
                       o.dedup < 0 ? "dedup must be 0 or 1" : "files must be 0 or 1");
        return;
    }
    const int rc = wkim_backup_stream_open_with(wk_req_node(r), &o, &id);
    const bool has_bucket = o.files && wk_file_store_is_bucket(wk_req_node(r));

    if (rc == WKIM_EBUSY)
        wk_answer_coded(r, 409, "backup_running", wkim_last_error()->text);
    else if (!stream_failed(r, rc))
        wk_respond(r, 200,
                   json_pack("{s:I, s:o*, s:o*}", "stream_id", (json_int_t)id, "files_dir",
                             o.files ? wk_doc_text(wk_str(folder ? folder : "")) : NULL, "bucket",
                             has_bucket ? json_true() : NULL));
}

static void stream_send_chunk(struct wk_http_call *c, const wkim_reply *reply)
{
    const wkim_slice chunk = wkim_reply_backup_bytes(reply);
    struct wk_jsonbuf b;

    if (wk_answer_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    wk_jsonbuf_raw(&b, (const char *)chunk.p, chunk.n);
    if (b.n == chunk.n)
        wk_answer_buf(c->req, 200, "application/octet-stream", &b);
    else
        wk_answer_code(c->req, WKIM_ENOMEM, NULL);
}

void wk_api_backup_read(struct wk_req *r)
{
    struct stream_body b = { 0 };

    if (wk_decode_object(r, &wk_body_backup_read, &b) != WKIM_OK)
        return;
    const int rc = wkim_backup_stream_read(wk_req_node(r), b.stream_id, b.offset, wk_req_queue(r),
                                           WKIM_TAG(&r->call));

    (void)stream_failed(r, wk_req_try(&r->call, stream_send_chunk, rc));
}

void wk_api_backup_files(struct wk_req *r)
{
    struct stream_body b = { 0 };
    char name[128] = "";

    if (wk_decode_object(r, &wk_body_backup_files, &b) != WKIM_OK)
        return;
    if (b.name.n) /* What is cut off here is too long for the node too. */
        memcpy(name, b.name.p, b.name.n < sizeof(name) ? b.name.n : sizeof(name) - 1);
    const int rc = wkim_backup_stream_files(wk_req_node(r), b.stream_id, name, b.offset,
                                            wk_req_queue(r), WKIM_TAG(&r->call));

    (void)stream_failed(r, wk_req_try(&r->call, stream_send_chunk, rc));
}

void wk_api_backup_renew(struct wk_req *r)
{
    struct stream_body b = { 0 };

    if (wk_decode_object(r, &wk_body_backup_renew, &b) == WKIM_OK &&
        !stream_failed(r, wkim_backup_stream_renew(wk_req_node(r), b.stream_id)))
        wk_api_backup_status(r);
}

static void stream_closed(struct wk_http_call *c, const wkim_reply *reply)
{
    const wkim_backup *made = wkim_reply_backup(reply);
    const char *files = wk_file_dir_path(wk_req_node(c->req));

    if (wk_answer_failed(c, reply))
        return;
    if (!made) {
        wk_answer_ok(c->req);
        return;
    }
    const uint32_t left_out = wkim_reply_backup_files(reply)->left_out;

    wk_respond(c->req, 200,
               json_pack("{s:i, s:I, s:I, s:i, s:i, s:o*, s:o*}", "status", 200, "message_count",
                         (json_int_t)made->messages, "bytes", (json_int_t)made->bytes, "slots",
                         (int)made->slots, "slot_count", (int)made->slot_count, "files_dir",
                         files && left_out ? wk_doc_text(wk_str(files)) : NULL, "bucket",
                         left_out == WKIM_LEFT_OUT_BUCKET ? json_true() : NULL));
}

void wk_api_backup_close(struct wk_req *r)
{
    struct stream_body b = { 0 };

    if (wk_decode_object(r, &wk_body_backup_close, &b) != WKIM_OK)
        return;
    wk_node_backup_note(wk_req_node(r), b.stream_id, json_is_true(b.stored) ? WK_LIT("") : b.error,
                        b.predecessor.p ? &b.predecessor : NULL);
    const int rc = wkim_backup_stream_close(wk_req_node(r), b.stream_id, json_is_true(b.stored),
                                            wk_req_queue(r), WKIM_TAG(&r->call));

    (void)stream_failed(r, wk_req_try(&r->call, stream_closed, rc));
}
