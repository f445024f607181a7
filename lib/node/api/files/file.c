/* The calls of wkim/file.h that give URLs.  Links are signed on the caller's thread, and released
 * once the access rule has agreed.  An upload passes that rule and the user's budget, gets its
 * record, and is signed last, because the first answer completes its id. */
#include "node/api/files/file.h"

#include <inttypes.h>
#include <stdio.h>
#include <strings.h>

#include "base/hex.h"
#include "base/level.h"
#include "base/sized.h"
#include "cluster/scatter.h"
#include "im/answer.h"
#include "im/files/file_records.h"
#include "im/charge.h"
#include "node/service/charged.h"
#include "node/files/file_links.h"
#include "node/files/owner.h"
#include "node/files/check.h"
#include "node/files/url.h"
#include "node/service/people.h"

/* An upload may begin until its URL expires, and goes on while it averages a byte a millisecond. */
#define UPLOAD_SPARE_MS 3600000

struct asking {
    struct wk_api_target target;
    uint16_t op;
    char channel[IM_FILE_PART];
    struct wk_buf kept; /* for the answer */
    wkim_slice payer;
    uint64_t charged_bytes;
    bool no_store;
    void (*done)(struct wk_call *c); /* NULL: the first answer is the last. */
};

/* What a call for an upload URL asks for. */
struct uploading {
    wkim_upload upload;
    bool is_avatar, is_charged, needs_address;
};

void wkim_file_prefix(wkim_slice uid, char *out)
{
    im_file_uploader_part(out, uid);
    memcpy(out + IM_FILE_PART, "/", 2);
}

int wk_file_ready(const wkim_node *n, bool needs_address)
{
    const int rc = wk_api_started(n);
    char key[WK_FILE_KEY_CHARS + 1];

    if (rc != WKIM_OK || *wkim_config_get(n->cfg, "files.s3.publicUrl"))
        return rc;
    if (n->world && *wkim_config_get(n->cfg, "files.dir"))
        return wk_node_refuse_simulated("files.dir");
    if (!n->file_dir)
        return wk_refuse(WKIM_ECONFIG,
                         "attachments are off: files.s3.publicUrl is not set, nor is files.dir");
    if (needs_address && !*wk_file_dir_address(n->file_dir))
        return wk_refuse(WKIM_ECONFIG, WK_FILE_NO_ADDRESS);
    return wk_file_dir_key(n->file_dir, key);
}

static int file_begin(struct asking *s, wkim_node *n, wkim_slice uid, wkim_slice channel_id,
                      uint8_t type, int action)
{
    struct wk_api_target *t = &s->target;
    int rc = wk_api_target(t, n, type, channel_id, uid);

    if (rc == WKIM_OK)
        rc = wk_api_target_enforce(t, uid, action, 0);
    if (rc != WKIM_OK)
        return rc;
    const struct im_files request = { .key = t->key,
                                      .uid = uid,
                                      .upload = action == WKIM_ACTION_SEND };

    s->op = IM_FILES;
    wk_buf_clear(&t->request);
    im_files_encode(&t->request, &request);
    im_file_channel_part(s->channel, &t->key);
    return WKIM_OK;
}

/* Avatars have no access rule but the uploader's bans (im/actor.h). */
static int file_begin_avatar(struct asking *s, wkim_node *n, wkim_slice uid)
{
    int rc = wk_api_started(n);

    if (rc == WKIM_OK)
        rc = wk_api_check_uid("login_uid", uid);
    if (rc != WKIM_OK)
        return rc;
    s->target = (struct wk_api_target){ .node = n, .slot = wk_api_slot(n, uid) };
    s->op = IM_CHANNEL_GET;
    im_channel_key_encode(&s->target.request, WKIM_CHANNEL_PERSON, uid);
    memcpy(s->channel, IM_FILE_AVATARS, sizeof(s->channel));
    return WKIM_OK;
}

static struct im_charge file_charge(const struct asking *s)
{
    const wkim_node *n = s->target.node;
    const uint64_t limit = im_quota_of(n->im, s->payer)->budgets[WK_BUDGET_UPLOAD_BYTES];
    const uint64_t wanted = (uint64_t)wkim_config_int(n->cfg, "files.minCharge");
    /* A charge above the budget would admit no file at all. */
    const uint64_t least = wanted < limit ? wanted : limit;
    uint64_t count = s->charged_bytes;

    if (count && count < least)
        count = least;
    return (struct im_charge){
        .uid = s->payer, .budget = WK_BUDGET_UPLOAD_BYTES, .count = count, .limit = limit
    };
}

/* Asks the access rule unless rc is a failure, and frees s. */
static int file_end(struct asking *s, int rc, void (*fill)(struct wk_api_call *, wkim_reply *),
                    wkim_queue *q, uint64_t tag)
{
    struct wk_api_target *t = &s->target;
    struct wk_api_call *a = NULL;

    t->request.oom |= s->kept.oom;
    if (rc == WKIM_OK)
        rc = wk_api_prepare(&a, t->node, s->op, t->slot, &t->request, wk_buf_slice(&s->kept), q,
                            tag);
    if (a) {
        a->fill = fill;
        if (s->done)
            a->call.done = s->done;
        if (s->op == IM_CHANNEL_GET && !s->charged_bytes)
            a->call.done(&a->call);
        else
            wk_api_send_charged(a, file_charge(s));
    }
    wk_buf_fini(&t->request);
    wk_buf_fini(&t->id);
    wk_buf_fini(&s->kept);
    return rc;
}

/* Moves s->url into the rows of an answer. */
static void file_add(struct wk_buf *rows, struct wk_file_signing *s, wkim_slice id)
{
    im_row_a(rows, id, wk_file_signing_expires_ms(s), 0, 0);
    im_row_a(rows, wk_file_signing_url(s), 0, 0, 0);
    rows->oom |= s->url.oom;
    wk_buf_clear(&s->url);
}

/* a->text has the rows. */
static void file_fill(struct wk_api_call *a, struct wkim_reply *r)
{
    if (r->code == WKIM_OK)
        wk_reply_fill(r, &a->text, WK_REPLY_FILES);
    if (r->code == WKIM_EDENIED && a->call.op == IM_CHANNEL_GET)
        wk_reply_silenced(r);
    if (r->code != WKIM_EDENIED || a->call.op != IM_FILES)
        return;
    const int refusal = a->call.out.n ? a->call.out.p[0] : 0;
    const char *why = "is from before the user joined";

    if (refusal == IM_FILE_HAS_ENDED)
        why = "has ended: no message carries it any more";
    else if (refusal == IM_FILE_NOT_SENT)
        why = "has not been sent yet";
    else if (refusal)
        why = "is from a message that is hidden from the user";
    r->refusal = refusal == IM_FILE_HAS_ENDED ? "file_ended" : "channel_not_accessible";
    if (a->call.number[1])
        (void)snprintf(r->text, sizeof(r->text), "file_ids[%" PRIu64 "] %s", a->call.number[1] - 1,
                       why);
}

/* a->text has the upload, as an im_file_add. */
static void file_fill_upload(struct wk_api_call *a, struct wkim_reply *r)
{
    struct wk_buf rows = WK_BUF_INIT;
    struct wk_file_signing s;
    struct im_file_add u;

    if (r->code != WKIM_OK || im_file_add_decode(&u, wk_buf_slice(&a->text)) != WKIM_OK) {
        file_fill(a, r);
        return;
    }
    if (a->call.op == IM_FILE_ADD)
        wk_file_check_await(a->node, u.id, a->call.slot, u.bytes);
    rows.oom = !wk_file_signing_init(&s, a->node);
    if (!rows.oom) {
        wk_sigv4_put(&s.url, &s.s3, u.id, u.bytes, u.content_type);
        file_add(&rows, &s, u.id);
    }
    if (rows.oom)
        wk_reply_result(r, WKIM_ENOMEM, 0);
    else
        wk_reply_fill(r, &rows, WK_REPLY_FILES);
    wk_buf_fini(&rows);
    wk_file_signing_fini(&s);
}

void wk_file_call_next(struct wk_api_call *a, uint16_t op, uint32_t slot, struct wk_buf *in_take,
                       void (*done)(struct wk_call *c))
{
    struct wk_call *c = &a->call;

    wk_call_fini(c);
    wk_call_init(c, op, wk_blob_take(in_take), done);
    c->slot = slot;
    if (c->in && !atomic_load(&a->node->stopping)) {
        wk_call_send(a->node->cluster, c);
        return;
    }
    c->code = c->in ? WKIM_ESTOPPED : WKIM_ENOMEM;
    done(c);
}

/* For a channel, the answer has its last seq, which completes the id in a->text.  The record comes
 * only now, so that a user who is refused stores nothing. */
static void file_on_admitted(struct wk_call *c)
{
    struct wk_api_call *a = WK_CONTAINER(c, struct wk_api_call, call);
    struct wk_buf request = WK_BUF_INIT;
    struct im_file_add u;
    char seq[24];

    if (c->code != WKIM_OK || im_file_add_decode(&u, wk_buf_slice(&a->text)) != WKIM_OK) {
        wk_api_done(c);
        return;
    }
    if (c->op == IM_FILES && snprintf(seq, sizeof(seq), "%0*" PRIx64, IM_FILE_SEQ_DIGITS,
                                      c->number[0]) == IM_FILE_SEQ_DIGITS)
        memcpy(a->text.p + (u.id.p - a->text.p) + IM_FILE_RANDOM_AT, seq, IM_FILE_SEQ_DIGITS);
    wk_buf_bytes(&request, a->text.p, a->text.n);
    wk_file_call_next(a, IM_FILE_ADD, im_channel_slot(a->node->cluster, u.key.type, u.key.id),
                      &request, wk_api_done);
}

/* It becomes a signed header, in which S3 would collapse blanks. */
bool wk_file_is_content_type(wkim_slice type)
{
    if (!type.p || !type.n || type.n > WK_FILE_TYPE_BYTES_MAX || !memchr(type.p, '/', type.n))
        return false;
    for (size_t i = 0; i < type.n; i++) {
        const bool edge = i == 0 || i + 1 == type.n;

        if (type.p[i] < ' ' || type.p[i] > '~' ||
            (type.p[i] == ' ' && (edge || type.p[i - 1] == ' ')))
            return false;
    }
    return true;
}

/* Everybody can open an avatar, so it must not be a document that runs scripts. */
static bool file_is_picture(wkim_slice type)
{
    return type.n > 6 && !strncasecmp((const char *)type.p, "image/", 6) &&
           !wk_slice_has_any(type, "+,;");
}

static int file_check_upload(wkim_node *n, const struct uploading *how)
{
    const wkim_upload *u = &how->upload;
    const int rc = wk_file_ready(n, how->needs_address);

    if (rc != WKIM_OK)
        return rc;
    const uint64_t max = (uint64_t)wkim_config_int(n->cfg, "files.maxSize");
    if (u->bytes > max)
        return wk_refuse(WKIM_ETOOBIG, "the file has %" PRIu64 " bytes; files.maxSize is %" PRIu64,
                         u->bytes, max);
    if (!u->bytes)
        return wk_refuse(WKIM_EINVAL, "size must be at least 1 byte");
    if (!wk_file_is_content_type(u->content_type))
        return wk_refuse(WKIM_EINVAL, "content_type must be a media type, such as image/png");
    if (how->is_avatar && !file_is_picture(u->content_type))
        return wk_refuse(WKIM_EINVAL, "content_type of an avatar must be an image type, not SVG");
    if (how->is_avatar && u->bytes > WKIM_AVATAR_BYTES_MAX)
        return wk_refuse(WKIM_ETOOBIG, "size of an avatar must be at most 10 MiB");
    return n->file_dir ? wk_file_dir_admit_upload(n->file_dir, u->bytes)
                       : wk_file_owner_admit_upload(n);
}

static int file_upload(wkim_node *n, const struct uploading *how, wkim_queue *q, uint64_t tag)
{
    const wkim_upload *u = &how->upload;
    struct asking s = { .payer = u->login_uid, .charged_bytes = how->is_charged ? u->bytes : 0 };
    uint8_t random[IM_FILE_PART / 2];
    char id[IM_FILE_ID_BYTES];
    int rc = file_check_upload(n, how);

    if (rc != WKIM_OK)
        return rc;
    if (wk_clock_random(n->clock, random, sizeof(random)) != WKIM_OK)
        return wk_refuse(WKIM_EIO, "the system gives no random numbers");
    if (how->is_avatar)
        rc = file_begin_avatar(&s, n, u->login_uid);
    else
        rc = file_begin(&s, n, u->login_uid, u->channel_id, u->channel_type, WKIM_ACTION_SEND);
    if (rc != WKIM_OK)
        return rc;
    wkim_file_prefix(u->login_uid, id);
    memcpy(id + IM_FILE_CHANNEL_AT, s.channel, IM_FILE_PART);
    id[IM_FILE_RANDOM_AT - 1] = '/';
    wk_hex_lower(id + IM_FILE_RANDOM_AT, random, sizeof(random));
    if (!how->is_avatar || wkim_node_level(n) >= WK_LEVEL_10) {
        const wkim_slice mark = WK_LIT(IM_FILE_RECORDED);

        memcpy(id + sizeof(id) - mark.n, mark.p, mark.n);
        s.done = file_on_admitted;
    }
    const uint64_t now_ms = wk_clock_wall_ms(n->clock);
    const uint64_t url_ms = (uint64_t)wkim_config_int(n->cfg, "files.linkExpire");
    const struct im_file_add add = {
        .key = how->is_avatar ? im_avatar_key(wk_slice(id, sizeof(id))) : s.target.key,
        .id = wk_slice(id, sizeof(id)),
        .state = u->for_message ? IM_FILE_DECLARED : IM_FILE_UPLOADED,
        .bytes = u->bytes,
        .content_type = u->content_type,
        .created_ms = now_ms,
        .upload_until_ms = now_ms + url_ms + UPLOAD_SPARE_MS + u->bytes,
    };

    im_file_add_encode(&s.kept, &add);
    return file_end(&s, WKIM_OK, file_fill_upload, q, tag);
}

int wkim_file_upload_with(wkim_node *n, const wkim_upload *upload, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&upload);
    struct uploading how = { .is_charged = true, .needs_address = true };
    const int rc = WK_SIZED_IN(&how.upload, upload, "wkim_upload");

    return rc == WKIM_OK ? file_upload(n, &how, q, tag) : rc;
}

int wkim_file_upload(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                     uint8_t channel_type, uint64_t bytes, wkim_slice content_type, wkim_queue *q,
                     uint64_t tag)
{
    WK_REMOTE_READ(&login_uid, &channel_id, &channel_type, &bytes, &content_type);
    const wkim_upload upload = { .size = sizeof(upload),
                                 .login_uid = login_uid,
                                 .channel_id = channel_id,
                                 .content_type = content_type,
                                 .bytes = bytes,
                                 .channel_type = channel_type };

    return wkim_file_upload_with(n, &upload, q, tag);
}

int wk_file_upload_uncharged(wkim_node *n, const wkim_upload *upload, wkim_queue *q, uint64_t tag)
{
    return file_upload(n, &(struct uploading){ *upload, .needs_address = true }, q, tag);
}

int wk_file_admit_store(wkim_node *n, const wkim_upload *upload, wkim_queue *q)
{
    return file_upload(n, &(struct uploading){ *upload, .is_charged = true }, q, 0);
}

static int file_upload_avatar(wkim_node *n, wkim_slice login_uid, uint64_t bytes,
                              wkim_slice content_type, bool charged, wkim_queue *q, uint64_t tag)
{
    const struct uploading how = {
        .upload = { .login_uid = login_uid, .content_type = content_type, .bytes = bytes },
        .is_avatar = true,
        .is_charged = charged,
        .needs_address = true
    };

    return file_upload(n, &how, q, tag);
}

int wk_file_check_id(wkim_slice id)
{
    return im_is_file_id(id) ? WKIM_OK : wk_refuse(WKIM_EINVAL, "file_id is not a file id");
}

static int file_check_link(const struct asking *s, wkim_slice id, wkim_slice name, size_t index)
{
    if (!im_is_file_id(id))
        return wk_refuse(WKIM_EINVAL, "file_ids[%zu] is not a file id", index);
    if (memcmp(id.p + IM_FILE_CHANNEL_AT, s->channel, IM_FILE_PART) != 0)
        return wk_refuse(WKIM_EDENIED, "file_ids[%zu] belongs to another channel", index);
    if (name.n && (!name.p || name.n > WKIM_FILE_NAME_BYTES_MAX || !wk_slice_is_utf8(name)))
        return wk_refuse(WKIM_EINVAL, "names[%zu] must be UTF-8 of at most %d bytes", index,
                         WKIM_FILE_NAME_BYTES_MAX);
    return WKIM_OK;
}

/* names may be NULL. */
static int file_sign_links(struct asking *a, const wkim_slice *ids, const wkim_slice *names,
                           size_t n)
{
    struct wk_file_signing s;
    int rc = wk_file_signing_init(&s, a->target.node) ? WKIM_OK
                                                      : wk_refuse(WKIM_ENOMEM, "out of memory");

    wk_file_signing_keep_stable(&s);
    s.s3.no_store = a->no_store;
    for (size_t i = 0; rc == WKIM_OK && i < n; i++) {
        const wkim_slice name = names ? names[i] : WK_LIT("");

        rc = file_check_link(a, ids[i], name, i);
        if (rc != WKIM_OK)
            break;
        wk_sigv4_get(&s.url, &s.s3, ids[i], name);
        file_add(&a->kept, &s, ids[i]);
        wk_buf_bytes(&a->target.request, ids[i].p, ids[i].n);
    }
    wk_file_signing_fini(&s);
    return rc;
}

/* The call's request has no_store and the ids, and the reply's bytes have those that have ended.
 * The avatars of many people are asked for together, so one that has ended is only left out. */
static void file_fill_avatars(struct wk_api_call *a, struct wkim_reply *r)
{
    struct wk_cursor ids = wk_cursor(wk_blob_slice(a->call.in));
    struct wk_buf rows = WK_BUF_INIT;
    struct wk_file_signing s;

    if (r->code != WKIM_OK)
        return;
    rows.oom = !wk_file_signing_init(&s, a->node);
    wk_file_signing_keep_stable(&s);
    s.s3.no_store = wk_cursor_u8(&ids);
    while (!rows.oom && wk_cursor_left(&ids)) {
        const wkim_slice id = wk_cursor_bytes(&ids, IM_FILE_ID_BYTES);

        if (im_file_is_among(id, wk_buf_slice(&r->bytes)))
            continue;
        wk_sigv4_get(&s.url, &s.s3, id, WK_LIT(""));
        file_add(&rows, &s, id);
    }
    if (rows.oom) {
        wk_reply_result(r, WKIM_ENOMEM, 0);
    } else if (rows.n || !r->bytes.n) {
        wk_reply_fill(r, &rows, WK_REPLY_FILES);
    } else {
        wk_reply_result(r, WKIM_EDENIED, 0);
        r->refusal = "file_ended";
        (void)snprintf(r->text, sizeof(r->text),
                       "file_ids[0] has ended: no profile has it any more");
    }
    wk_buf_fini(&rows);
    wk_file_signing_fini(&s);
}

static void file_on_avatars_read(struct wk_scatter *s)
{
    struct wk_api_call *a = wk_scatter_user(s);

    a->call.code = wk_scatter_code(s);
    if (a->call.code == WKIM_OK)
        wk_scatter_join(s, 0, &a->call.out);
    if (a->call.out.oom)
        a->call.code = WKIM_ENOMEM;
    wk_scatter_free(s);
    a->call.done(&a->call);
}

/* Older avatars have no record to ask. */
static void file_read_avatars(struct wk_api_call *a, const wkim_slice *ids, size_t n)
{
    struct wk_scatter *s = NULL;

    for (size_t i = 0; a->call.code == WKIM_OK && i < n; i++) {
        const struct wk_channel_key key = im_avatar_key(ids[i]);

        if (!im_file_had_record(ids[i]) || wkim_node_level(a->node) < WK_LEVEL_10)
            continue;
        if (!s)
            a->call.code = wk_scatter_new(&s, a->node->cluster, NULL);
        if (a->call.code == WKIM_OK)
            wk_buf_bytes(wk_scatter_request(s, im_channel_slot(a->node->cluster, key.type, key.id)),
                         ids[i].p, ids[i].n);
    }
    if (s && a->call.code == WKIM_OK)
        wk_scatter_send(s, IM_FILES_ENDED, file_on_avatars_read, a);
    else
        a->call.done(&a->call);
}

static int file_link_avatars(wkim_node *n, const struct wk_file_links *l, wkim_queue *q,
                             uint64_t tag)
{
    struct wk_buf request = WK_BUF_INIT;
    struct wk_api_call *a = NULL;
    struct asking s = { 0 };
    int rc = WKIM_OK;

    memcpy(s.channel, IM_FILE_AVATARS, sizeof(s.channel));
    for (size_t i = 0; rc == WKIM_OK && i < l->n_file_ids; i++)
        rc = file_check_link(&s, l->file_ids[i], WK_LIT(""), i);
    if (rc != WKIM_OK)
        return rc;
    wk_buf_u8(&request, l->no_store);
    for (size_t i = 0; i < l->n_file_ids; i++)
        wk_buf_bytes(&request, l->file_ids[i].p, l->file_ids[i].n);
    rc = wk_api_prepare(&a, n, IM_FILE_GET, 0, &request, WK_LIT(""), q, tag);
    if (!a)
        return rc;
    a->fill = file_fill_avatars;
    file_read_avatars(a, l->file_ids, l->n_file_ids);
    return WKIM_OK;
}

int wk_file_links_with(wkim_node *n, const struct wk_file_links *l, wkim_queue *q, uint64_t tag)
{
    struct asking s = { .no_store = l->no_store };
    const size_t n_names = l->are_avatars ? 0 : l->n_names;
    int rc = wk_file_ready(n, true);

    if (rc == WKIM_OK)
        rc = wk_api_check_given("file_ids", l->file_ids, l->n_file_ids);
    if (rc == WKIM_OK)
        rc = wk_api_check_given("names", l->names, n_names);
    if (rc == WKIM_OK)
        rc = wk_api_check_count("file_ids", l->n_file_ids, WKIM_FILE_LINKS_MAX);
    if (rc == WKIM_OK && n_names && n_names != l->n_file_ids)
        rc = wk_refuse(WKIM_EINVAL, "names must have one entry for each of file_ids");
    if (rc == WKIM_OK && l->are_avatars)
        return file_link_avatars(n, l, q, tag);
    if (rc == WKIM_OK)
        rc = file_begin(&s, n, l->login_uid, l->channel_id, l->channel_type, WKIM_ACTION_READ);
    if (rc != WKIM_OK)
        return rc;
    rc = file_sign_links(&s, l->file_ids, n_names ? l->names : NULL, l->n_file_ids);
    return file_end(&s, rc, file_fill, q, tag);
}

int wkim_file_links_named(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                          uint8_t channel_type, const wkim_slice *file_ids, size_t n_file_ids,
                          const wkim_slice *names, size_t n_names, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&login_uid, &channel_id, &channel_type, &file_ids, &n_file_ids, &names,
                   &n_names);
    const struct wk_file_links links = { .login_uid = login_uid,
                                         .channel_id = channel_id,
                                         .file_ids = file_ids,
                                         .names = names,
                                         .n_file_ids = n_file_ids,
                                         .n_names = n_names,
                                         .channel_type = channel_type };

    return wk_file_links_with(n, &links, q, tag);
}

int wk_file_admit_read(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                       uint8_t channel_type, wkim_slice id, wkim_queue *q)
{
    struct asking s = { 0 };
    const int rc = file_begin(&s, n, login_uid, channel_id, channel_type, WKIM_ACTION_READ);

    return rc == WKIM_OK ? file_end(&s, file_sign_links(&s, &id, NULL, 1), file_fill, q, 0) : rc;
}

int wkim_file_links(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id, uint8_t channel_type,
                    const wkim_slice *file_ids, size_t n_file_ids, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&login_uid, &channel_id, &channel_type, &file_ids, &n_file_ids);
    return wkim_file_links_named(n, login_uid, channel_id, channel_type, file_ids, n_file_ids, NULL,
                                 0, q, tag);
}

int wkim_avatar_upload(wkim_node *n, wkim_slice login_uid, uint64_t bytes, wkim_slice content_type,
                       wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&login_uid, &bytes, &content_type);
    return file_upload_avatar(n, login_uid, bytes, content_type, true, q, tag);
}

int wk_avatar_upload_uncharged(wkim_node *n, wkim_slice login_uid, uint64_t bytes,
                               wkim_slice content_type, wkim_queue *q, uint64_t tag)
{
    return file_upload_avatar(n, login_uid, bytes, content_type, false, q, tag);
}

void wk_file_link(struct wk_buf *out, wkim_node *n, wkim_slice channel_id, uint8_t channel_type,
                  wkim_slice id)
{
    struct asking a = { 0 };
    struct wk_file_signing s;

    im_file_channel_part(a.channel, &(struct wk_channel_key){ channel_type, channel_id });
    if (wk_file_ready(n, true) != WKIM_OK ||
        (channel_id.n && file_check_link(&a, id, WK_LIT(""), 0) != WKIM_OK))
        return;
    out->oom |= !wk_file_signing_init(&s, n);
    if (!out->oom) {
        wk_sigv4_get(&s.url, &s.s3, id, WK_LIT(""));
        const wkim_slice url = wk_file_signing_url(&s);

        wk_buf_bytes(out, url.p, url.n);
        out->oom |= s.url.oom;
    }
    wk_file_signing_fini(&s);
}

void wk_file_sign_for_import(struct wk_buf *out, wkim_node *n, wkim_slice id, uint64_t bytes,
                             wkim_slice content_type)
{
    struct wk_file_signing s;

    WK_ASSERT(!n->file_dir);
    out->oom |= !wk_file_signing_init(&s, n);
    if (!out->oom && bytes)
        wk_sigv4_put(out, &s.s3, id, bytes, content_type);
    else if (!out->oom)
        wk_sigv4_get(out, &s.s3, id, WK_LIT(""));
    wk_file_signing_fini(&s);
}

bool wk_is_avatar_id(wkim_slice id)
{
    return im_is_avatar_id(id);
}

int wkim_avatar_links(wkim_node *n, const wkim_slice *file_ids, size_t n_file_ids, wkim_queue *q,
                      uint64_t tag)
{
    WK_REMOTE_READ(&file_ids, &n_file_ids);
    const struct wk_file_links links = { .file_ids = file_ids,
                                         .n_file_ids = n_file_ids,
                                         .are_avatars = true };

    return wk_file_links_with(n, &links, q, tag);
}
