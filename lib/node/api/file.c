/* The calls of wkim/file.h.  Links are signed on the caller's thread, and released once the access
 * rule has agreed.  An upload is signed afterwards, because the answer completes its id. */
#include "node/api/target.h"

#include <inttypes.h>
#include <stdio.h>
#include <strings.h>
#include <wkim/file.h>

#include "base/hex.h"
#include "base/level.h"
#include "config/compat.h"
#include "crypto/crypto.h"
#include "crypto/sigv4.h"
#include "im/answer.h"
#include "im/charge.h"
#include "im/file_requests.h"
#include "im/profile.h"
#include "node/charged.h"
#include "node/files/dir.h"
#include "node/files/url.h"
#include "node/level.h"
#include "node/people.h"
#include "node/s3_keys.h"

struct asking {
    struct wk_api_target target;
    uint16_t op;
    char channel[IM_FILE_PART];
    struct wk_buf kept; /* for the answer */
    wkim_slice payer;
    uint64_t charged_bytes;
};

struct signing {
    struct wk_s3 s3;
    struct wk_s3_keys keys;
    struct wk_buf url;
    struct wk_file_dir *dir; /* NULL: the files are in a bucket */
    char dir_key[WK_FILE_KEY_CHARS + 1];
};

#define UPLOAD_FIELDS(X) X(str, id) X(u64, bytes) X(str, content_type)
IM_REQUEST(upload, UPLOAD_FIELDS)

static void file_digest(char out[IM_FILE_PART], const wkim_slice *parts, size_t n)
{
    uint8_t digest[32];

    wk_sha256(digest, parts, n);
    wk_hex_lower(out, digest, IM_FILE_PART / 2);
}

void wkim_file_prefix(wkim_slice uid, char *out)
{
    file_digest(out, &uid, 1);
    memcpy(out + IM_FILE_PART, "/", 2);
}

static int file_ready(const wkim_node *n)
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
    if (!*wk_file_dir_address(n->file_dir))
        return wk_refuse(WKIM_ECONFIG, "attachments are off: " WK_FILE_NO_ADDRESS);
    return wk_file_dir_key(n->file_dir, key);
}

/* Below level 4 the access rule knows only the channel. */
static int file_begin(struct asking *s, wkim_node *n, wkim_slice uid, wkim_slice channel_id,
                      uint8_t type, int action)
{
    struct wk_api_target *t = &s->target;
    int rc = wk_api_target(t, n, type, channel_id, uid);

    if (rc == WKIM_OK)
        rc = wk_api_target_enforce(t, uid, action, 0);
    if (rc != WKIM_OK)
        return rc;
    s->op = wkim_node_level(n) >= WK_LEVEL_4 ? IM_FILES : IM_READ_AS;
    if (s->op == IM_FILES) {
        const struct im_files request = { .key = t->key,
                                          .uid = uid,
                                          .upload = action == WKIM_ACTION_SEND };

        wk_buf_clear(&t->request);
        im_files_encode(&t->request, &request);
    } else {
        im_channel_key_encode(&t->request, type, t->key.id);
    }
    file_digest(s->channel, (wkim_slice[]){ wk_slice(&type, 1), t->key.id }, 2);
    return WKIM_OK;
}

/* Avatars have no access rule but the uploader's bans (im/actor.h). */
static int file_begin_avatar(struct asking *s, wkim_node *n, wkim_slice uid)
{
    int rc = wk_api_require_level(n, WK_LEVEL_4, "an avatar");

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
    const struct wk_quota *quota = im_quota_of(s->target.node->im, s->payer);

    return (struct im_charge){ .uid = s->payer,
                               .budget = WK_BUDGET_UPLOAD_BYTES,
                               .count = s->charged_bytes,
                               .limit = quota->budgets[WK_BUDGET_UPLOAD_BYTES] };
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

/* False without memory.  Call file_signing_fini in either case. */
static bool file_signing_init(struct signing *s, wkim_node *n)
{
    const bool copied = wk_s3_keys_get(n, &s->keys);

    s->url = (struct wk_buf)WK_BUF_INIT;
    s->s3 = (struct wk_s3){
        .endpoint = wkim_config_get(n->cfg, "files.s3.publicUrl"),
        .region = wkim_config_get(n->cfg, "files.s3.region"),
        .bucket = wkim_config_get(n->cfg, "files.s3.bucket"),
        .access_key = s->keys.text[WK_S3_ACCESS_KEY],
        .secret_key = s->keys.text[WK_S3_SECRET_KEY],
        .session_token = s->keys.text[WK_S3_SESSION_TOKEN],
        .path_style = wkim_config_int(n->cfg, "files.s3.pathStyle"),
        .prepend_bucket = wk_compat(n->cfg, WK_COMPAT_PREPEND_BUCKET),
        .proxy_strips_path = wkim_config_int(n->cfg, "files.s3.proxyStripsPath"),
        .conditional = wkim_config_int(n->cfg, "files.s3.conditionalWrites"),
    };
    s->dir = n->file_dir;
    if (s->dir) {
        const int rc = wk_file_dir_key(s->dir, s->dir_key);

        WK_ASSERT(rc == WKIM_OK); /* file_ready has seen one, and it is never forgotten */
        s->s3 = wk_file_url_signer(s->dir_key);
    }
    s->s3.signed_s = wk_clock_wall_ms(n->clock) / 1000;
    s->s3.expires_s = (uint64_t)wkim_config_int(n->cfg, "files.linkExpire") / 1000;
    return copied;
}

/* Completes s->url after it was signed. */
static wkim_slice file_url(struct signing *s)
{
    if (s->dir)
        wk_file_url_set_address(&s->url, wk_file_dir_address(s->dir));
    return wk_buf_slice(&s->url);
}

static void file_signing_fini(struct signing *s)
{
    wk_buf_fini(&s->keys.bytes);
    wk_buf_fini(&s->url);
}

/* Dates a link at the start of a period, so that all nodes give the same one during that period and
 * caches can find it.  It is valid for longer by as much, within the limit of S3. */
static void file_keep_stable(struct wk_s3 *s3)
{
    const uint64_t spare = WK_SIGV4_EXPIRES_S_MAX - s3->expires_s;
    const uint64_t period = s3->expires_s / 2 < spare ? s3->expires_s / 2 : spare;

    if (period > 1) {
        s3->signed_s -= s3->signed_s % period;
        s3->expires_s += period;
    }
}

/* Moves s->url into the rows of an answer. */
static void file_add(struct wk_buf *rows, struct signing *s, wkim_slice id)
{
    im_row_a(rows, id, (s->s3.signed_s + s->s3.expires_s) * 1000, 0, 0);
    im_row_a(rows, file_url(s), 0, 0, 0);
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
    r->refusal = "channel_not_accessible";
    if (a->call.number[1])
        (void)snprintf(
            r->text, sizeof(r->text), "file_ids[%" PRIu64 "] is from %s", a->call.number[1] - 1,
            a->call.out.n ? "a message that is hidden from the user" : "before the user joined");
}

/* a->text has the upload. */
static void file_fill_upload(struct wk_api_call *a, struct wkim_reply *r)
{
    struct wk_buf rows = WK_BUF_INIT;
    struct signing s;
    struct upload u;
    char seq[24];

    if (r->code != WKIM_OK || upload_decode(&u, wk_buf_slice(&a->text)) != WKIM_OK) {
        file_fill(a, r);
        return;
    }
    if (a->call.op == IM_FILES && snprintf(seq, sizeof(seq), "%0*" PRIx64, IM_FILE_SEQ_DIGITS,
                                           a->call.number[0]) == IM_FILE_SEQ_DIGITS)
        memcpy(a->text.p + (u.id.p - a->text.p) + IM_FILE_RANDOM_AT, seq, IM_FILE_SEQ_DIGITS);
    rows.oom = !file_signing_init(&s, a->node);
    if (!rows.oom) {
        wk_sigv4_put(&s.url, &s.s3, u.id, u.bytes, u.content_type);
        file_add(&rows, &s, u.id);
    }
    if (rows.oom)
        wk_reply_result(r, WKIM_ENOMEM, 0);
    else
        wk_reply_fill(r, &rows, WK_REPLY_FILES);
    wk_buf_fini(&rows);
    file_signing_fini(&s);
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

/* channel: as the user names it; NULL for an avatar. */
static int file_upload(wkim_node *n, wkim_slice login_uid, const struct wk_channel_key *channel,
                       uint64_t bytes, wkim_slice content_type, bool charged, wkim_queue *q,
                       uint64_t tag)
{
    struct asking s = { .payer = login_uid, .charged_bytes = charged ? bytes : 0 };
    uint8_t random[IM_FILE_PART / 2];
    char id[IM_FILE_ID_BYTES];
    int rc = file_ready(n);

    if (rc != WKIM_OK)
        return rc;
    const uint64_t max = (uint64_t)wkim_config_int(n->cfg, "files.maxSize");
    if (bytes > max)
        return wk_refuse(WKIM_ETOOBIG, "the file has %" PRIu64 " bytes; files.maxSize is %" PRIu64,
                         bytes, max);
    if (!bytes)
        return wk_refuse(WKIM_EINVAL, "size must be at least 1 byte");
    if (!wk_file_is_content_type(content_type))
        return wk_refuse(WKIM_EINVAL, "content_type must be a media type, such as image/png");
    if (!channel && !file_is_picture(content_type))
        return wk_refuse(WKIM_EINVAL, "content_type of an avatar must be an image type, not SVG");
    if (!channel && bytes > WKIM_AVATAR_BYTES_MAX)
        return wk_refuse(WKIM_ETOOBIG, "size of an avatar must be at most 10 MiB");
    rc = n->file_dir ? wk_file_dir_admit_upload(n->file_dir, bytes) : WKIM_OK;
    if (rc != WKIM_OK)
        return rc;
    if (wk_clock_random(n->clock, random, sizeof(random)) != WKIM_OK)
        return wk_refuse(WKIM_EIO, "the system gives no random numbers");
    rc = channel ? file_begin(&s, n, login_uid, channel->id, channel->type, WKIM_ACTION_SEND)
                 : file_begin_avatar(&s, n, login_uid);
    if (rc != WKIM_OK)
        return rc;
    wkim_file_prefix(login_uid, id);
    memcpy(id + IM_FILE_CHANNEL_AT, s.channel, IM_FILE_PART);
    id[IM_FILE_RANDOM_AT - 1] = '/';
    wk_hex_lower(id + IM_FILE_RANDOM_AT, random, sizeof(random));
    const struct upload upload = { .id = wk_slice(id, sizeof(id)),
                                   .bytes = bytes,
                                   .content_type = content_type };

    upload_encode(&s.kept, &upload);
    return file_end(&s, WKIM_OK, file_fill_upload, q, tag);
}

int wkim_file_upload(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                     uint8_t channel_type, uint64_t bytes, wkim_slice content_type, wkim_queue *q,
                     uint64_t tag)
{
    WK_REMOTE_READ(&login_uid, &channel_id, &channel_type, &bytes, &content_type);
    return file_upload(n, login_uid, &(struct wk_channel_key){ channel_type, channel_id }, bytes,
                       content_type, true, q, tag);
}

int wk_file_upload_uncharged(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                             uint8_t channel_type, uint64_t bytes, wkim_slice content_type,
                             wkim_queue *q, uint64_t tag)
{
    return file_upload(n, login_uid, &(struct wk_channel_key){ channel_type, channel_id }, bytes,
                       content_type, false, q, tag);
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
    struct signing s;
    int rc =
        file_signing_init(&s, a->target.node) ? WKIM_OK : wk_refuse(WKIM_ENOMEM, "out of memory");

    if (!wk_compat(a->target.node->cfg, WK_COMPAT_EXACT_LINK_EXPIRY))
        file_keep_stable(&s.s3);
    for (size_t i = 0; rc == WKIM_OK && i < n; i++) {
        const wkim_slice name = names ? names[i] : WK_LIT("");

        rc = file_check_link(a, ids[i], name, i);
        if (rc != WKIM_OK)
            break;
        wk_sigv4_get(&s.url, &s.s3, ids[i], name);
        file_add(&a->kept, &s, ids[i]);
        if (a->op == IM_FILES)
            wk_buf_bytes(&a->target.request, ids[i].p, ids[i].n);
    }
    file_signing_fini(&s);
    return rc;
}

int wkim_file_links_named(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                          uint8_t channel_type, const wkim_slice *file_ids, size_t n_file_ids,
                          const wkim_slice *names, size_t n_names, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&login_uid, &channel_id, &channel_type, &file_ids, &n_file_ids, &names,
                   &n_names);
    struct asking s = { 0 };
    int rc = file_ready(n);

    if (rc == WKIM_OK)
        rc = wk_api_check_given("file_ids", file_ids, n_file_ids);
    if (rc == WKIM_OK)
        rc = wk_api_check_given("names", names, n_names);
    if (rc == WKIM_OK)
        rc = wk_api_check_count("file_ids", n_file_ids, WKIM_FILE_LINKS_MAX);
    if (rc == WKIM_OK && n_names && n_names != n_file_ids)
        rc = wk_refuse(WKIM_EINVAL, "names must have one entry for each of file_ids");
    if (rc == WKIM_OK)
        rc = file_begin(&s, n, login_uid, channel_id, channel_type, WKIM_ACTION_READ);
    if (rc != WKIM_OK)
        return rc;
    rc = file_sign_links(&s, file_ids, n_names ? names : NULL, n_file_ids);
    return file_end(&s, rc, file_fill, q, tag);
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
    return file_upload(n, login_uid, NULL, bytes, content_type, true, q, tag);
}

int wk_avatar_upload_uncharged(wkim_node *n, wkim_slice login_uid, uint64_t bytes,
                               wkim_slice content_type, wkim_queue *q, uint64_t tag)
{
    return file_upload(n, login_uid, NULL, bytes, content_type, false, q, tag);
}

void wk_file_link(struct wk_buf *out, wkim_node *n, wkim_slice channel_id, uint8_t channel_type,
                  wkim_slice id)
{
    struct asking a = { 0 };
    struct signing s;

    file_digest(a.channel, (wkim_slice[]){ wk_slice(&channel_type, 1), channel_id }, 2);
    if (file_ready(n) != WKIM_OK ||
        (channel_id.n && file_check_link(&a, id, WK_LIT(""), 0) != WKIM_OK))
        return;
    out->oom |= !file_signing_init(&s, n);
    if (!out->oom) {
        wk_sigv4_get(&s.url, &s.s3, id, WK_LIT(""));
        const wkim_slice url = file_url(&s);

        wk_buf_bytes(out, url.p, url.n);
        out->oom |= s.url.oom;
    }
    file_signing_fini(&s);
}

void wk_file_sign_for_import(struct wk_buf *out, wkim_node *n, wkim_slice id, uint64_t bytes,
                             wkim_slice content_type)
{
    struct signing s;

    WK_ASSERT(!n->file_dir);
    out->oom |= !file_signing_init(&s, n);
    if (!out->oom && bytes)
        wk_sigv4_put(out, &s.s3, id, bytes, content_type);
    else if (!out->oom)
        wk_sigv4_get(out, &s.s3, id, WK_LIT(""));
    file_signing_fini(&s);
}

bool wk_is_avatar_id(wkim_slice id)
{
    return im_is_avatar_id(id);
}

int wkim_avatar_links(wkim_node *n, const wkim_slice *file_ids, size_t n_file_ids, wkim_queue *q,
                      uint64_t tag)
{
    WK_REMOTE_READ(&file_ids, &n_file_ids);
    struct asking s = { 0 };
    int rc = file_ready(n);

    if (rc == WKIM_OK)
        rc = wk_api_check_given("file_ids", file_ids, n_file_ids);
    if (rc == WKIM_OK)
        rc = wk_api_check_count("file_ids", n_file_ids, WKIM_FILE_LINKS_MAX);
    if (rc == WKIM_OK)
        rc = file_begin_avatar(&s, n, WK_LIT(WKIM_SYSTEM_UID));
    if (rc != WKIM_OK)
        return rc;
    return file_end(&s, file_sign_links(&s, file_ids, NULL, n_file_ids), file_fill, q, tag);
}
