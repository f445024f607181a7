/* A request for a file is judged by its head.  Its URL is signed again from what the request says,
 * and the two signatures must be equal.  So the id, the times, the size and type of an upload, and
 * the name of a download are all values that a node has chosen. */
#include "http/transfer/transfer.h"

#include <time.h>

#include "http/answer.h"
#include "http/client/client.h"
#include "http/conn.h"
#include "http/text.h"
#include "node/files/url.h"

bool wk_transfer_is_wanted(const struct wk_req *r)
{
    const size_t n = strlen(WK_FILE_URL_PATH);

    return wk_req_node(r)->file_dir && r->head.path.n > n &&
           memcmp(r->head.path.p, WK_FILE_URL_PATH, n) == 0;
}

/* Returns 0 unless the stamp is like 20270104T040000Z. */
static uint64_t admit_read_date(wkim_slice stamp)
{
    char text[sizeof("20270104T040000Z")] = "";
    struct tm tm = { 0 };

    if (stamp.n != sizeof(text) - 1)
        return 0;
    memcpy(text, stamp.p, stamp.n);
    const time_t date = strptime(text, "%Y%m%dT%H%M%SZ", &tm) ? timegm(&tm) : 0;

    return date > 0 ? (uint64_t)date : 0;
}

static bool admit_is_signed(struct wk_transfer *t, const struct wk_s3 *signer)
{
    struct wk_req *r = t->req;
    const wkim_slice id = wk_str(t->grant.id), given = wk_req_query(r, "X-Amz-Signature");
    struct wk_buf url = WK_BUF_INIT;

    if (t->is_upload)
        wk_sigv4_put(&url, signer, id, r->head.length, t->grant.type);
    else
        wk_sigv4_get_as(&url, signer, id, wk_str(t->disposition));
    const bool is_empty = t->is_upload && !r->head.length; /* No node signs that. */
    const bool is_signed = !url.oom && !is_empty && given.n == WK_SIGV4_SIGNATURE_CHARS &&
                           wk_slice_eq_ct(given, wk_slice(url.p + url.n - given.n, given.n));

    if (url.oom)
        wk_transfer_refuse(r, 503, "unavailable", "out of memory");
    else if (!is_signed)
        wk_transfer_refuse(r, 403, "bad_signature",
                           t->is_upload ? "the URL was not signed for this size and Content-Type"
                                        : "the URL was not signed for this download");
    wk_buf_fini(&url);
    return is_signed;
}

static const char *admit_copy(struct wk_req *r, wkim_slice text)
{
    char *copy = text.n ? wk_req_alloc(r, text.n + 1) : NULL; /* It comes zeroed. */

    if (!copy)
        return "";
    memcpy(copy, text.p, text.n);
    return copy;
}

static void admit_check_url(struct wk_transfer *t)
{
    struct wk_req *r = t->req;
    char key[WK_FILE_KEY_CHARS + 1];
    const int rc = wk_file_dir_key(t->dir, key);
    struct wk_s3 signer = wk_file_url_signer(key);

    if (rc != WKIM_OK) {
        wk_transfer_refuse_for_dir(r, rc);
        return;
    }
    signer.signed_s = t->grant.signed_s = admit_read_date(wk_req_query(r, "X-Amz-Date"));
    signer.expires_s = wk_req_query_u64(r, "X-Amz-Expires");
    signer.no_store = wk_text_equal(wk_req_query(r, "response-cache-control"), "no-store");
    t->cache_s = signer.no_store ? 0 : signer.expires_s;
    t->grant.type = wk_str(wk_req_field(r, "Content-Type"));
    t->disposition = admit_copy(r, wk_req_query(r, "response-content-disposition"));
    if (!admit_is_signed(t, &signer))
        return;
    if ((uint64_t)wk_req_time_s(r) >= signer.signed_s + signer.expires_s)
        wk_transfer_refuse(r, 403, "expired", "the URL has expired: ask for a new one");
    else
        r->is_transfer = true;
}

void wk_transfer_admit(struct wk_req *r)
{
    const bool allowed = wk_client_cors_for_files(r);
    const bool is_upload = wk_text_equal(r->head.method, "PUT");
    const size_t before = strlen(WK_FILE_URL_PATH);
    const wkim_slice id = wk_slice(r->head.path.p + before, r->head.path.n - before);
    struct wk_transfer *t = NULL;

    wk_answer_field(r, "X-Content-Type-Options", "nosniff");
    if (wk_text_equal(r->head.method, "OPTIONS") && allowed) {
        wk_answer_text(r, 204, NULL, "");
    } else if (wk_text_equal(r->head.method, "OPTIONS")) {
        wk_transfer_refuse(r, 403, "forbidden", "the origin is not in clientApi.origins");
    } else if (!im_is_file_id(id)) {
        wk_transfer_refuse(r, 404, "not_found", "this is not a file id");
    } else if (!is_upload && !wk_head_is_get(&r->head)) {
        wk_transfer_refuse(r, 403, "forbidden", "a file takes only PUT, GET and HEAD");
    } else if (is_upload && r->head.chunked) {
        wk_transfer_refuse(r, 411, "length_required", "an upload needs Content-Length");
    } else {
        t = wk_transfer_new(r);
    }
    if (!t)
        return;
    memcpy(t->grant.id, id.p, id.n);
    t->is_upload = is_upload;
    admit_check_url(t);
}

void wk_transfer_handle(struct wk_req *r)
{
    struct wk_transfer *t = r->state;
    const int rc =
        t->is_upload ? wk_file_dir_admit_upload(t->dir, 0) : wk_file_dir_admit_download(t->dir);

    WK_ASSERT(r->is_transfer && r->conn);
    wk_conn_trust(r->conn);
    if (r->thread->stopping)
        wk_transfer_refuse(r, 503, "unavailable", "the node is stopping, try again");
    else if (rc == WKIM_EBUSY) /* Space is judged later, because the file may be there already. */
        wk_transfer_refuse_for_dir(r, rc);
    else if (wk_transfer_enter(t))
        (t->is_upload ? wk_upload_begin : wk_download_begin)(t);
}
