/* Attachments: /file/upload and /file/links. */
#include "http/answer.h"
#include "http/api/coded.h"
#include "http/client/client.h"
#include "http/route.h"
#include "http/transfer/transfer.h"
#include "node/charged.h"
#include "node/node.h"
#include "node/people.h"

#include <wkim/file.h>

struct file_body {
    wkim_slice login_uid, uid, channel_id, content_type;
    struct wk_strs file_ids, names;
    uint64_t size;
    uint8_t channel_type;
    const json_t *enforce, *avatar;
    const char *address; /* of the client API for this caller, if the files are in a folder */
};

#define F(name, kind) WK_FIELD(struct file_body, name, kind)
#define CHANNEL                                                                                    \
    F(login_uid, STR), F(uid, STR), F(channel_id, STR), F(channel_type, U8),                       \
        WK_FIELD_WITH(struct file_body, avatar, BOOL, WK_FIELD_ADDED(4))
static const struct wk_field upload_fields[] = { CHANNEL, F(size, U64), F(content_type, STR),
                                                 F(enforce, BOOL) };
static const struct wk_field links_fields[] = { CHANNEL, F(file_ids, STRS), F(names, STRS) };
WK_BODY(file_upload, "file_upload", upload_fields);
WK_BODY(file_links, "file_links", links_fields);

/* With a channel, a file always belongs to that channel. */
static bool file_is_avatar(const struct file_body *b)
{
    return !b->channel_id.n &&
           (json_is_true(b->avatar) || (b->file_ids.n && wk_is_avatar_id(b->file_ids.p[0])));
}

/* Returns the body, which is also r->state, or NULL after answering. */
static const struct file_body *file_decode(struct wk_req *r)
{
    struct file_body *b = r->state = wk_req_alloc(r, sizeof(*b));

    if (!b) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return NULL;
    }
    if (wk_decode_object(r, r->route->body, b) != WKIM_OK)
        return NULL;
    if (wk_slice_blank(b->login_uid))
        b->login_uid = b->uid;
    if (wk_req_node(r)->file_dir && !(b->address = wk_transfer_address(r)))
        return NULL;
    if (file_is_avatar(b))
        return b;
    const bool valid = wk_coded_require(r, b->login_uid.n, "login_uid is required") &&
                       wk_coded_require(r, b->channel_type, "channel_type is required");
    return valid ? b : NULL;
}

static void file_call(struct wk_req *r, void (*then)(struct wk_http_call *, const wkim_reply *),
                      int rc)
{
    if (rc == WKIM_ECONFIG)
        wk_answer_coded(r, 404, "not_configured", wkim_last_error()->text);
    else if (rc == WKIM_ETOOBIG)
        wk_answer_coded(r, 413, "too_large", wkim_last_error()->text);
    else if (rc == WKIM_ENOSPC)
        wk_answer_coded(r, 507, "storage_full", wkim_last_error()->text);
    else
        wk_coded_call(r, then, rc);
}

/* The library knows only the address that the configuration names. */
static void file_put_url(struct wk_jsonbuf *b, const struct wk_req *r, wkim_slice url)
{
    const struct file_body *body = r->state;
    struct wk_buf moved = WK_BUF_INIT;

    if (body->address) {
        const size_t skipped = strlen(wk_file_dir_address(wk_req_node(r)->file_dir));

        wk_buf_lit(&moved, body->address);
        wk_buf_bytes(&moved, url.p + skipped, url.n - skipped);
        url = wk_buf_slice(&moved);
    }
    wk_jsonbuf_str(b, url);
    b->failed |= moved.oom;
    wk_buf_fini(&moved);
}

/* Without the closing brace. */
static void file_put(struct wk_jsonbuf *b, const struct wk_req *r, const wkim_file *f)
{
    wk_jsonbuf_lit(b, "{\"file_id\":");
    wk_jsonbuf_str(b, f->file_id);
    wk_jsonbuf_lit(b, ",\"url\":");
    file_put_url(b, r, f->url);
    wk_jsonbuf_member_u64(b, "expires_at", f->expires_ms / 1000);
}

static void file_on_upload(struct wk_http_call *c, const wkim_reply *reply)
{
    const struct file_body *body = c->req->state;
    struct wk_jsonbuf b;

    if (wk_coded_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    file_put(&b, c->req, wkim_reply_file(reply, 0));
    wk_jsonbuf_lit(&b, ",\"headers\":{\"Content-Type\":");
    wk_jsonbuf_str(&b, body->content_type);
    if (body->address || wkim_config_int(wk_req_node(c->req)->cfg, "files.s3.conditionalWrites"))
        wk_jsonbuf_lit(&b, ",\"If-None-Match\":\"*\"");
    wk_jsonbuf_lit(&b, "}}");
    wk_answer_json(c->req, &b);
}

void wk_api_file_upload(struct wk_req *r)
{
    const struct file_body *b = file_decode(r);

    if (!b || (file_is_avatar(b) && !wk_client_self_service(r)))
        return;
    if (file_is_avatar(b))
        file_call(r, file_on_upload,
                  (json_is_true(b->enforce) ? wkim_avatar_upload : wk_avatar_upload_uncharged)(
                      wk_req_node(r), b->login_uid, b->size, b->content_type, wk_req_queue(r),
                      WKIM_TAG(&r->call)));
    else
        file_call(r, file_on_upload,
                  (json_is_true(b->enforce) ? wkim_file_upload : wk_file_upload_uncharged)(
                      wk_req_node(r), b->login_uid, b->channel_id, b->channel_type, b->size,
                      b->content_type, wk_req_queue(r), WKIM_TAG(&r->call)));
}

static void file_on_links(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_jsonbuf b;

    if (wk_coded_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"links\":[");
    for (size_t i = 0; i < wkim_reply_count(reply); i++) {
        file_put(&b, c->req, wkim_reply_file(reply, i));
        wk_jsonbuf_lit(&b, "},");
    }
    wk_jsonbuf_chop(&b, ',');
    wk_jsonbuf_lit(&b, "]}");
    wk_answer_json(c->req, &b);
}

void wk_api_file_links(struct wk_req *r)
{
    const struct file_body *b = file_decode(r);

    if (b && file_is_avatar(b))
        file_call(r, file_on_links,
                  wkim_avatar_links(wk_req_node(r), b->file_ids.p, b->file_ids.n, wk_req_queue(r),
                                    WKIM_TAG(&r->call)));
    else if (b)
        file_call(r, file_on_links,
                  wkim_file_links_named(wk_req_node(r), b->login_uid, b->channel_id,
                                        b->channel_type, b->file_ids.p, b->file_ids.n, b->names.p,
                                        b->names.n, wk_req_queue(r), WKIM_TAG(&r->call)));
}
