/* Attachments: the routes under /file. */
#include "http/answer.h"
#include "http/api/coded.h"
#include "http/client/client.h"
#include "http/route.h"
#include "http/transfer/transfer.h"
#include "node/service/charged.h"
#include "node/files/file_links.h"
#include "node/node.h"
#include "node/service/people.h"

#include <inttypes.h>
#include <stdio.h>
#include <wkim/file.h>

struct file_body {
    wkim_slice login_uid, uid, channel_id, content_type, file_id, kind, cursor;
    struct wk_strs file_ids, names;
    uint64_t size, limit;
    uint8_t channel_type;
    const json_t *enforce, *avatar, *for_message, *no_store;
    const char *address; /* of the client API for this caller, if the files are in a folder */
};

#define F(name, kind) WK_FIELD(struct file_body, name, kind)
#define CHANNEL                                                                                    \
    F(login_uid, STR), F(uid, STR), F(channel_id, STR), F(channel_type, U8), F(avatar, BOOL)
static const struct wk_field upload_fields[] = { CHANNEL, F(size, U64), F(content_type, STR),
                                                 F(enforce, BOOL), F(for_message, BOOL) };
static const struct wk_field links_fields[] = { CHANNEL, F(file_ids, STRS), F(names, STRS),
                                                F(no_store, BOOL) };
static const struct wk_field list_fields[] = { F(login_uid, STR),   F(channel_id, STR),
                                               F(channel_type, U8), F(kind, STR),
                                               F(cursor, STR),      F(limit, U64) };
static const struct wk_field id_fields[] = { F(file_id, STR) };
WK_BODY(file_list, "file_list", list_fields);
WK_BODY(file_id, "file_id", id_fields);
WK_BODY(file_upload, "file_upload", upload_fields);
WK_BODY(file_links, "file_links", links_fields);

/* With a channel, a file always belongs to that channel. */
static bool file_is_avatar(const struct file_body *b)
{
    return !b->channel_id.n &&
           (json_is_true(b->avatar) || (b->file_ids.n && wk_is_avatar_id(b->file_ids.p[0])));
}

/* Returns the body, which is also r->state, or NULL after answering. */
static struct file_body *file_decode_fields(struct wk_req *r)
{
    struct file_body *b = r->state = wk_req_alloc(r, sizeof(*b));

    if (!b) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return NULL;
    }
    return wk_decode_object(r, r->route->body, b) == WKIM_OK ? b : NULL;
}

/* Finds the address for the URLs of a folder.  Returns false after answering. */
static bool file_find_address(struct wk_req *r, struct file_body *b)
{
    return !wk_req_node(r)->file_dir || (b->address = wk_transfer_address(r));
}

/* As file_decode_fields, for a user's request for URLs. */
static const struct file_body *file_decode(struct wk_req *r)
{
    struct file_body *b = file_decode_fields(r);

    if (!b || !file_find_address(r, b))
        return NULL;
    if (wk_slice_blank(b->login_uid))
        b->login_uid = b->uid;
    return b;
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
    const bool is_charged = !json_is_false(b->enforce);
    const wkim_upload upload = { .size = sizeof(upload),
                                 .login_uid = b->login_uid,
                                 .channel_id = b->channel_id,
                                 .content_type = b->content_type,
                                 .bytes = b->size,
                                 .channel_type = b->channel_type,
                                 .for_message = json_is_true(b->for_message) };

    if (file_is_avatar(b) && upload.for_message)
        wk_coded_refuse(r, WKIM_EINVAL, NULL, "an avatar cannot be for_message");
    else if (file_is_avatar(b))
        file_call(r, file_on_upload,
                  (is_charged ? wkim_avatar_upload : wk_avatar_upload_uncharged)(
                      wk_req_node(r), b->login_uid, b->size, b->content_type, wk_req_queue(r),
                      WKIM_TAG(&r->call)));
    else
        file_call(r, file_on_upload,
                  (is_charged ? wkim_file_upload_with : wk_file_upload_uncharged)(
                      wk_req_node(r), &upload, wk_req_queue(r), WKIM_TAG(&r->call)));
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

    if (!b)
        return;
    const struct wk_file_links links = { .login_uid = b->login_uid,
                                         .channel_id = b->channel_id,
                                         .file_ids = b->file_ids.p,
                                         .names = b->names.p,
                                         .n_file_ids = b->file_ids.n,
                                         .n_names = b->names.n,
                                         .channel_type = b->channel_type,
                                         .are_avatars = file_is_avatar(b),
                                         .no_store = json_is_true(b->no_store) };

    file_call(r, file_on_links,
              wk_file_links_with(wk_req_node(r), &links, wk_req_queue(r), WKIM_TAG(&r->call)));
}

/* ---- records --------------------------------------------------------------------------------- */

/* Without the closing brace. */
static void file_put_info(struct wk_jsonbuf *b, const wkim_file_info *f)
{
    wk_jsonbuf_lit(b, "{\"file_id\":");
    wk_jsonbuf_str(b, f->file_id);
    wk_jsonbuf_lit(b, ",\"content_type\":");
    wk_jsonbuf_str(b, f->content_type);
    wk_jsonbuf_member_u64(b, "size", f->bytes);
}

static void file_on_list(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_jsonbuf b;
    char id[24];

    if (wk_coded_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"files\":[");
    for (size_t i = 0; i < wkim_reply_count(reply); i++) {
        const wkim_file_info *f = wkim_reply_file_info(reply, i);

        file_put_info(&b, f);
        wk_jsonbuf_lit(&b, ",\"from_uid\":");
        wk_jsonbuf_str(&b, f->from_uid);
        (void)snprintf(id, sizeof(id), "%" PRId64, f->message_id);
        wk_jsonbuf_lit(&b, ",\"message_id\":");
        wk_jsonbuf_str(&b, wk_str(id));
        wk_jsonbuf_member_u64(&b, "message_seq", f->message_seq);
        wk_jsonbuf_member_u64(&b, "timestamp", f->timestamp_ms / 1000);
        wk_jsonbuf_lit(&b, "},");
    }
    wk_jsonbuf_chop(&b, ',');
    wk_jsonbuf_lit(&b, "],\"next_cursor\":");
    wk_jsonbuf_str(&b, wkim_reply_page(reply)->cursor);
    wk_jsonbuf_member_u64(&b, "more", (uint64_t)wkim_reply_page(reply)->more);
    wk_jsonbuf_lit(&b, "}");
    wk_answer_json(c->req, &b);
}

void wk_api_file_list(struct wk_req *r)
{
    static const char *const kinds[] = { [WKIM_FILE_ANY] = "",
                                         [WKIM_FILE_IMAGE] = "image",
                                         [WKIM_FILE_VIDEO] = "video",
                                         [WKIM_FILE_AUDIO] = "audio",
                                         [WKIM_FILE_OTHER] = "other" };
    const struct file_body *b = file_decode_fields(r);
    uint8_t kind = WKIM_FILE_ANY;

    while (b && kind <= WKIM_FILE_OTHER && !wk_slice_eq(b->kind, wk_str(kinds[kind])))
        kind++;
    if (!b ||
        !wk_coded_require(r, kind <= WKIM_FILE_OTHER, "kind must be image, video, audio or other"))
        return;
    const uint32_t limit = b->limit < WKIM_FILE_PAGE_MAX ? (uint32_t)b->limit : WKIM_FILE_PAGE_MAX;

    wk_coded_call(r, file_on_list,
                  wkim_file_list(wk_req_node(r), b->login_uid, b->channel_id, b->channel_type, kind,
                                 b->cursor, limit, wk_req_queue(r), WKIM_TAG(&r->call)));
}

static void file_on_get(struct wk_http_call *c, const wkim_reply *reply)
{
    static const char *const states[] = {
        [WKIM_FILE_UNRECORDED] = "unrecorded", [WKIM_FILE_UPLOADED] = "uploaded",
        [WKIM_FILE_DECLARED] = "declared",     [WKIM_FILE_CARRIED] = "carried",
        [WKIM_FILE_ENDED] = "ended",           [WKIM_FILE_DELETING] = "deleting",
        [WKIM_FILE_DELETED] = "deleted"
    };
    struct wk_jsonbuf b;

    if (wk_coded_failed(c, reply))
        return;
    const wkim_file_info *f = wkim_reply_file_info(reply, 0);

    wk_jsonbuf_init(&b);
    file_put_info(&b, f);
    wk_jsonbuf_lit(&b, ",\"state\":");
    wk_jsonbuf_str(&b, wk_str(states[f->state]));
    if (f->url.n) {
        wk_jsonbuf_lit(&b, ",\"url\":");
        file_put_url(&b, c->req, f->url);
        wk_jsonbuf_member_u64(&b, "expires_at", f->expires_ms / 1000);
    }
    wk_jsonbuf_lit(&b, "}");
    wk_answer_json(c->req, &b);
}

void wk_api_file_get(struct wk_req *r)
{
    struct file_body *b = file_decode_fields(r);

    if (b && file_find_address(r, b))
        file_call(r, file_on_get,
                  wkim_file_get(wk_req_node(r), b->file_id, wk_req_queue(r), WKIM_TAG(&r->call)));
}

static void file_on_deleted(struct wk_http_call *c, const wkim_reply *reply)
{
    if (wkim_reply_code(reply) == WKIM_ENOTFOUND)
        wk_answer_coded(c->req, 404, "not_found", wkim_reply_error(reply));
    else
        wk_coded_then_ok(c, reply);
}

void wk_api_file_delete(struct wk_req *r)
{
    const struct file_body *b = file_decode_fields(r);

    if (b)
        file_call(
            r, file_on_deleted,
            wkim_file_delete(wk_req_node(r), b->file_id, wk_req_queue(r), WKIM_TAG(&r->call)));
}
