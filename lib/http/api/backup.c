/* Making, verifying and listing backups.  The caller gives a name and no path: all stays below
 * backup.dir. */
#include "http/answer.h"

#include "backup/backup.h"
#include "backup/draft.h"
#include "backup/shelf.h"
#include "base/mem.h"
#include "http/decode.h"
#include "http/manager/operator.h"
#include "http/manager/respond.h"
#include "http/route.h"
#include "http/text.h"
#include "node/files/dir.h"
#include "node/node.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <wkim/backup.h>

#define NAME_BYTES_MAX WK_BACKUP_NAME_MAX

struct backup_body {
    wkim_slice name;
};

static const struct wk_field backup_fields[] = {WK_FIELD(struct backup_body, name, STR)};
WK_BODY(backup, "backupReq", backup_fields);

static int backup_name_is_good(wkim_slice name)
{
    for (size_t i = 0; i < name.n; i++)
        if (!isalnum(name.p[i]) && (i == 0 || !memchr("._-", name.p[i], 3)))
            return 0;
    return name.n > 0 && name.n <= NAME_BYTES_MAX;
}

static void backup_made(struct wk_http_call *c, const wkim_reply *reply)
{
    const wkim_backup *made = wkim_reply_backup(reply);
    const wkim_backup_files *saved = wkim_reply_backup_files(reply);
    const char *files = wk_file_dir_path(wk_req_node(c->req));
    struct wk_jsonbuf b;

    if (wk_answer_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit_u64(&b, "{\"bytes\":", made->bytes);
    wk_jsonbuf_member_u64(&b, "message_count", made->messages);
    wk_jsonbuf_member_u64(&b, "slots", made->slots);
    wk_jsonbuf_member_u64(&b, "slot_count", made->slot_count);
    wk_jsonbuf_lit(&b, made->slots < made->slot_count ? ",\"complete\":false"
                                                      : ",\"complete\":true");
    wk_jsonbuf_member_cstr(&b, "dir", c->req->state);
    if (saved->left_out == WKIM_LEFT_OUT_BUCKET) {
        wk_jsonbuf_lit(&b, ",\"bucket\":true");
    } else if (files && saved->left_out) {
        wk_jsonbuf_member_cstr(&b, "files_dir", files);
    } else if (files) {
        wk_jsonbuf_member_u64(&b, "files", saved->files);
        wk_jsonbuf_member_u64(&b, "files_bytes", saved->bytes);
        wk_jsonbuf_member_u64(&b, "files_damaged", saved->damaged);
    }
    wk_jsonbuf_char(&b, '}');
    wk_answer_json(c->req, &b);
}

/* Puts the folder into r->state.  0: the request has been answered. */
static int backup_read_folder(struct wk_req *r)
{
    const char *base = wk_req_options(r)->backup_dir;
    const size_t cap = strlen(base) + NAME_BYTES_MAX + 2;
    struct backup_body b = {0};

    if (wk_decode_object(r, &wk_body_backup, &b) != WKIM_OK)
        return 0;
    if (!backup_name_is_good(b.name)) {
        wk_answer_error(r, "name: up to 100 letters, digits and ._- that begin with a letter or "
                           "digit; it becomes a folder in backup.dir");
        return 0;
    }
    r->state = wk_req_alloc(r, cap);
    if (!r->state) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return 0;
    }
    (void)snprintf(r->state, cap, "%s/%.*s", base, (int)b.name.n, (const char *)b.name.p);
    return 1;
}

void wk_api_backup(struct wk_req *r)
{
    const wkim_slice files = wk_req_query(r, "files"), previous = wk_req_query(r, "previous");
    wkim_backup_options o = {.size = sizeof(o), .no_files = wk_slice_eq(files, WK_LIT("0"))};
    char path[PATH_MAX];

    if (!backup_read_folder(r))
        return;
    if ((files.n && !o.no_files && !wk_slice_eq(files, WK_LIT("1"))) ||
        (previous.n && !backup_name_is_good(previous))) {
        wk_answer_error(r, "files must be 0 or 1, and previous the name of a backup");
        return;
    }
    o.dir = r->state;
    if (previous.n) {
        (void)snprintf(path, sizeof(path), "%s/%.*s", wk_req_options(r)->backup_dir,
                       (int)previous.n, (const char *)previous.p);
        o.previous = path;
    }
    const int rc = wkim_node_backup_with(wk_req_node(r), &o, wk_req_queue(r), WKIM_TAG(&r->call));

    if (wk_req_try(&r->call, backup_made, rc) != WKIM_OK)
        wk_answer_code(r, rc, wkim_last_error()->text);
}

static wkim_backup_status backup_status_of(struct wk_req *r)
{
    wkim_backup_status s = WKIM_INIT(wkim_backup_status);

    (void)wkim_node_backup_status(wk_req_node(r), &s);
    return s;
}

static json_t *backup_status_json(wkim_backup_status s)
{
    return json_pack("{s:b, s:I, s:i, s:i, s:I}", "running", (int)s.running, "bytes",
                     (json_int_t)s.bytes, "slots", (int)s.slots, "slot_count", (int)s.slot_count,
                     "last_good_ms", (json_int_t)s.last_good_ms);
}

void wk_api_backup_status(struct wk_req *r)
{
    wk_respond(r, 200, backup_status_json(backup_status_of(r)));
}

/* The console's last backup, updated with its result if that has come. */
static struct wk_operator_backup *backup_poll(struct wk_req *r)
{
    struct wk_operator_backup *b = &wk_operator_of(r)->backup;
    wkim_reply *reply;

    if (!b->queue || wkim_queue_next(b->queue, &reply, 0) != WKIM_OK)
        return b;
    const wkim_backup *made = wkim_reply_backup(reply);

    if (wkim_reply_code(reply) != WKIM_OK)
        (void)snprintf(b->error, sizeof(b->error), "%s", wkim_reply_error(reply));
    else if (made->slots < made->slot_count)
        (void)snprintf(b->error, sizeof(b->error), WK_BACKUP_INCOMPLETE, made->slots,
                       made->slot_count);
    wkim_reply_free(reply);
    wkim_queue_free(b->queue);
    b->queue = NULL;
    return b;
}

static void backup_start_now(struct wk_req *r)
{
    struct wk_operator_backup *b = backup_poll(r);
    wkim_queue *q = NULL;

    if (b->queue) {
        wk_respond_error(r, 409, "backup_running", "a backup is already running on this node");
        return;
    }
    int rc = wkim_queue_new(&q);

    if (rc == WKIM_OK)
        rc = wkim_node_backup(wk_req_node(r), r->state, q, 0);
    if (rc != WKIM_OK) {
        wk_answer_code(r, rc, wkim_last_error()->text);
        wkim_queue_free(q);
        return;
    }
    *b = (struct wk_operator_backup){.queue = q};
    (void)snprintf(b->name, sizeof(b->name), "%s", strrchr(r->state, '/') + 1);
    wk_respond(r, 202, json_pack("{s:s}", "running", b->name));
}

/* Other obstacles are left to the backup itself, which counts them as its failure. */
static json_t *backup_refuse_taken(void *request, int *status)
{
    const struct wk_req *r = request;

    if (wk_backup_draft_refuse_taken(r->state, (uint32_t)wk_operator_of(r)->node_id,
                                     &(wkim_error){0}) != WKIM_EEXIST)
        return NULL;
    *status = 409;
    return wk_doc_error("backup_exists", "this node already has a backup with that name");
}

void wk_api_backup_start(struct wk_req *r)
{
    if (backup_read_folder(r))
        wk_respond_unless(r, WK_WORK_FILES, backup_refuse_taken, backup_start_now);
}

/* It outlives its request. */
struct verification {
    struct wk_work work;
    wkim_error error;
    char folder[PATH_MAX];
};

static void backup_verify_run(struct wk_work *w)
{
    struct verification *v = (struct verification *)w;
    const struct wk_http *h = w->thread->http;

    (void)wk_shelf_verify(v->folder, h->node->cfg, &h->ops->stopping, &v->error);
}

static void backup_verify_drop(struct wk_work *w)
{
    wk_free(w);
}

static void backup_verify_done(struct wk_work *w)
{
    struct wk_operator_verification *last = &w->thread->http->ops->verification;

    last->is_running = false;
    last->error = ((struct verification *)w)->error;
    wk_free(w);
}

static void backup_verify_now(struct wk_req *r)
{
    struct wk_operator_verification *last = &wk_operator_of(r)->verification;

    if (last->is_running) {
        wk_respond_error(r, 409, "verification_running", "this node is already verifying a backup");
        return;
    }
    struct verification *v = wk_calloc(1, sizeof(*v));

    if (!v) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    v->work = (struct wk_work){.thread = r->thread, .run = backup_verify_run,
                               .done = backup_verify_done, .drop = backup_verify_drop};
    (void)snprintf(v->folder, sizeof(v->folder), "%s", (const char *)r->state);
    *last = (struct wk_operator_verification){.is_running = true};
    (void)snprintf(last->name, sizeof(last->name), "%s", strrchr(r->state, '/') + 1);
    /* It can take hours, and this kind has threads to spare. */
    (void)wk_work_add(&r->thread->http->workers, WK_WORK_TRANSFER, &v->work);
    wk_respond(r, 202, json_pack("{s:s}", "verifying", last->name));
}

static json_t *backup_refuse_absent(void *request, int *status)
{
    const struct wk_req *r = request;

    if (wk_backup_is_in(r->state))
        return NULL;
    *status = 404;
    return wk_doc_error("not_found", "this node has no backup with that name");
}

void wk_api_backup_verify(struct wk_req *r)
{
    if (backup_read_folder(r))
        wk_respond_unless(r, WK_WORK_FILES, backup_refuse_absent, backup_verify_now);
}

struct listing {
    const char *dir;
    wkim_backup_status status;
    struct wk_operator_backup last;
    struct wk_operator_verification verification;
};

static json_t *backup_failure(const char *name, const char *error)
{
    if (!*error)
        return NULL;
    return json_pack("{s:s, s:o}", "name", name, "error", wk_doc_text(wk_text_slice(error)));
}

static json_t *backup_list(void *arg, int *status)
{
    const struct listing *l = arg;
    const struct wk_operator_verification *v = &l->verification;
    json_t *items = wk_shelf_list(l->dir);

    if (!items) {
        *status = 503;
        return wk_doc_error("unreadable", "backup.dir cannot be read");
    }
    return json_pack("{s:o, s:o, s:s*, s:o*, s:o, s:s*, s:o*}", "dir",
                     wk_doc_text(wk_text_slice(l->dir)), "items", items, "running",
                     l->last.queue ? l->last.name : NULL, "failed",
                     backup_failure(l->last.name, l->last.error), "progress",
                     backup_status_json(l->status), "verifying", v->is_running ? v->name : NULL,
                     "not_verified", backup_failure(v->name, v->error.text));
}

void wk_api_backup_list(struct wk_req *r)
{
    struct listing *l = wk_req_alloc(r, sizeof(*l));

    if (!l) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    *l = (struct listing){wk_req_options(r)->backup_dir, backup_status_of(r), *backup_poll(r),
                          wk_operator_of(r)->verification};
    wk_respond_later(r, WK_WORK_FILES, backup_list, l);
}
