/* The files of a bundle become attachments.  A file's bytes and its type are stored under its id.
 * The id names the chat and the last message before its own, which is all that the access rule
 * needs below feature level 8 (im/files/calls/files.c).  So the id must agree with the bundle's
 * record.  From that level on, the slot gets a record of the file too, with the messages that carry
 * it.
 *
 * A file is never replaced, and one that is there is not read again.  Repeating is therefore safe.
 */
#include "node/api/import.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "backup/file.h"
#include "backup/files.h"
#include "backup/restore_files.h"
#include "base/level.h"
#include "base/folder.h"
#include "bundle/bundle.h"
#include "im/files/file_links.h"
#include "node/api/target.h"
#include "node/files/bucket.h"
#include "node/files/check.h"
#include "node/files/dir.h"
#include "node/files/owner.h"

/* These references must not pull libcurl into a program that has no service. */
#pragma weak wk_s3_client_new
#pragma weak wk_s3_client_has
#pragma weak wk_s3_client_put
#pragma weak wk_s3_client_free

#define FIRST_LOOK_S 30
#define PLACE_BYTES (IM_FILE_PART + 1 + IM_FILE_SEQ_DIGITS)

/* ---- ids ------------------------------------------------------------------------------------- */

/* The part of a file's id that says which message has it.  It begins at IM_FILE_CHANNEL_AT. */
static void files_place(char out[PLACE_BYTES + 1], const struct wk_item *item, uint64_t seq)
{
    im_file_channel_part(out, &(struct wk_channel_key){ item->channel_type, item->channel_id });
    (void)snprintf(out + IM_FILE_PART, IM_FILE_SEQ_DIGITS + 2, "/%0*" PRIx64, IM_FILE_SEQ_DIGITS,
                   (seq - 1) % (UINT64_C(1) << 4 * IM_FILE_SEQ_DIGITS));
}

wkim_slice import_file_named(const struct wk_item *item, wkim_slice text)
{
    const size_t rest = IM_FILE_PART - IM_FILE_SEQ_DIGITS;
    char place[PLACE_BYTES + 1];

    if (text.n < IM_FILE_ID_BYTES || !memchr(text.p, '/', text.n))
        return WK_LIT("");
    files_place(place, item, item->seq);
    const uint8_t *at = memmem(text.p, text.n - rest, place, PLACE_BYTES);
    return at ? wk_slice(at + PLACE_BYTES, rest) : WK_LIT("");
}

wkim_slice import_move_files(struct wk_buf *out, const struct wk_item *item, wkim_slice text,
                             uint64_t seq)
{
    char from[PLACE_BYTES + 1], to[PLACE_BYTES + 1];

    if (text.n < IM_FILE_ID_BYTES || !memchr(text.p, '/', text.n))
        return text;
    files_place(from, item, item->seq);
    files_place(to, item, seq);
    WK_ASSERT(out->n == 0);
    wk_buf_bytes(out, text.p, text.n);
    for (uint8_t *at = out->p;
         !out->oom && (at = memmem(at, out->n - (size_t)(at - out->p), from, PLACE_BYTES));
         at += PLACE_BYTES)
        memcpy(at, to, PLACE_BYTES);
    return wk_buf_slice(out);
}

/* ---- the folder ------------------------------------------------------------------------------ */

static int files_fail(struct importing *i, int error)
{
    const char *cause = strerror(error);

    if (error == WK_FILE_NOT_MOUNTED)
        cause = "it has no subfolder meta, so its volume may be missing";
    return wk_fail(&i->file_error, error == ENOSPC ? WKIM_ENOSPC : WKIM_EIO, "files.dir %.120s: %s",
                   wk_file_dir_path(i->target), cause);
}

/* 1, 0 or an error.  A killed run may have left the file's name unsynced. */
static int files_folder_has(struct importing *i, const struct wk_file_grant *g)
{
    const char *root = wk_file_dir_path(i->target);
    struct wk_file_opened file;

    int error = wk_layout_open(root, g->id, &file);
    if (error == ENOENT || (error == WK_FILE_NOT_MOUNTED && i->dry_run)) /* it creates no folder */
        return 0;
    if (error)
        return files_fail(i, error);
    close(file.fd);
    error = i->resumed && !i->dry_run ? wk_layout_vacant(root, g) : EEXIST;
    return error == EEXIST ? 1 : files_fail(i, error);
}

static int files_copy(int from, struct wk_file_draft *to, uint64_t bytes)
{
    uint8_t block[65536];

    for (uint64_t at = 0; at < bytes;) {
        const ssize_t n = pread(from, block, sizeof(block), (off_t)at);

        if (n <= 0)
            return n < 0 ? errno : EIO;
        const int error = wk_layout_append(to, wk_slice(block, (size_t)n));

        if (error)
            return error;
        at += (uint64_t)n;
    }
    return 0;
}

static int files_folder_put(struct importing *i, const struct wk_file_grant *g, int fd,
                            uint64_t bytes)
{
    struct wk_file_dir *dir = i->target->file_dir;
    struct wk_file_writer *writer = wk_file_dir_writer(dir);
    struct wk_file_draft draft;
    int error = wk_file_dir_reserve(dir, bytes);

    if (error)
        return files_fail(i, error);
    error = wk_layout_draft(writer, &draft);
    if (!error)
        error = files_copy(fd, &draft, bytes);
    if (!error)
        error = wk_layout_commit(writer, &draft, g);
    wk_layout_discard(writer->root, &draft);
    wk_file_dir_release(dir, bytes);
    return error && error != EEXIST ? files_fail(i, error) : WKIM_OK;
}

/* The former id stays valid, because a backup from before the import names it.  False: the file is
 * not there, or the file system has no hard links. */
static bool files_folder_link(struct importing *i, const struct wk_file_grant *g,
                              const struct wk_item *item, uint64_t former_seq)
{
    struct wk_file_writer *writer = wk_file_dir_writer(i->target->file_dir);
    char former[IM_FILE_ID_BYTES + 1], place[PLACE_BYTES + 1];
    struct wk_file_draft draft;

    files_place(place, item, former_seq);
    memcpy(former, g->id, sizeof(former));
    memcpy(former + IM_FILE_CHANNEL_AT, place, PLACE_BYTES);
    int error = wk_layout_draft_of(writer, former, &draft);
    if (!error)
        error = wk_layout_commit(writer, &draft, g);
    wk_layout_discard(writer->root, &draft);
    return !error;
}

/* ---- the bucket ------------------------------------------------------------------------------ */

/* Without bytes, asks whether the file is there: 1, 0 or an error. */
static int files_bucket_call(struct importing *i, const struct wk_file_grant *g, int fd,
                             uint64_t bytes)
{
    struct wk_buf url = WK_BUF_INIT;
    int rc = WKIM_ENOMEM;

    wk_file_sign_for_import(&url, i->target, wk_str(g->id), bytes, g->type);
    wk_buf_u8(&url, 0);
    if (!url.oom && bytes)
        rc = wk_s3_client_put(i->bucket, (const char *)url.p, g->type, fd, bytes, &i->file_error);
    else if (!url.oom)
        rc = wk_s3_client_has(i->bucket, (const char *)url.p, &i->file_error);
    wk_buf_fini(&url);
    return rc;
}

/* ---- records --------------------------------------------------------------------------------- */

int import_files_prepare(struct importing *i, wkim_error *err)
{
    char path[PATH_MAX];
    bool has_files = false;

    for (size_t k = 0; k < i->opt->n_dirs; k++) {
        (void)snprintf(path, sizeof(path), "%s/" WK_BUNDLE_FILES, i->opt->dirs[k]);
        has_files |= wk_folder_has(path) > 0;
        (void)snprintf(path, sizeof(path), "%s/" WK_BUNDLE_ATTACHMENTS, i->opt->dirs[k]);
        has_files |= wk_folder_has(path) > 0;
    }
    if (!has_files || i->node->started)
        return WKIM_OK;
    i->opens_folder = !i->dry_run;
    return wk_file_dir_new(i->node, err);
}

/* The node's first look at the folder creates it, unless it is a mount that is missing. */
static int files_open_folder(struct importing *i, wkim_error *err)
{
    struct wk_file_dir *dir = i->node->file_dir;
    char key[WK_FILE_KEY_CHARS + 1];

    wk_file_dir_start(i->node);
    i->opens_folder = false;
    for (int s = 0; wk_file_dir_key(dir, key) != WKIM_OK; s++) {
        const struct wk_file_state state = wk_file_dir_state(dir);

        if (s == FIRST_LOOK_S || state.trouble > WK_FILES_HUNG)
            return wk_fail(err, WKIM_EIO, "files.dir %.100s cannot be used: %s",
                           wk_file_dir_path(i->node), state.cause);
        sleep(1);
    }
    return WKIM_OK;
}

int import_files_begin(struct importing *i, wkim_error *err)
{
    if (!i->target || i->bucket)
        return WKIM_OK;
    const bool has_bucket = *wkim_config_get(i->target->cfg, "files.s3.publicUrl");

    if (i->target->file_dir)
        return i->opens_folder ? files_open_folder(i, err) : WKIM_OK;
    if (!has_bucket && !i->node && *wkim_config_get(i->target->cfg, "files.dir"))
        return WKIM_OK;
    if (!has_bucket)
        return wk_fail(err, WKIM_ECONFIG,
                       "the bundle has files, and the node has no place for them: set files.dir or "
                       "a bucket, or convert without --files");
    if (!wk_s3_client_new)
        return wk_fail(err, WKIM_ECONFIG,
                       "storing files in a bucket needs the HTTP client, which this program lacks: "
                       "link wkim instead of wkim-node (libwkim.a: add -u wkim_service_new)");
    return wk_s3_client_new(&i->bucket, i->target, err);
}

struct exported {
    struct importing *i;
    char root[PATH_MAX];
};

static void files_tell(struct importing *i, const char *text)
{
    i->counts.left_out++;
    if (i->opt->left_out)
        i->opt->left_out(i->opt->user, text, "{}");
}

static void files_tell_damaged(void *user, const char *id)
{
    char text[200];

    (void)snprintf(text, sizeof(text), "the bundle's attachment %s is damaged", id);
    files_tell(user, text);
}

static int files_upload_exported(void *user, const char *id, uint64_t bytes)
{
    struct exported *e = user;
    struct wk_file_opened file;
    struct wk_file_grant g = { .signed_s = 0 };
    const int error = wk_layout_open(e->root, id, &file);

    if (error)
        return wk_fail(&e->i->file_error, WKIM_EIO, "the bundle's attachment %s cannot be read: %s",
                       id, strerror(error));
    memcpy(g.id, id, sizeof(g.id));
    g.type = wk_str(*file.type ? file.type : "application/octet-stream");
    int rc = bytes ? files_bucket_call(e->i, &g, -1, 0) : 1;

    if (rc == 0 && !wk_files_has_intact(e->root, id))
        files_tell_damaged(e->i, id);
    else if (rc == 0)
        rc = files_bucket_call(e->i, &g, file.fd, bytes);
    close(file.fd);
    return rc < 0 ? rc : WKIM_OK;
}

/* The cluster that owns the folder may have deleted or erased these files since the export. */
static int files_withhold(struct importing *i, const char *from, wkim_error *err)
{
    char to[PATH_MAX], text[400];
    struct wk_restore_files f = { .to = to };

    (void)snprintf(f.from, sizeof(f.from), "%s", from);
    (void)snprintf(to, sizeof(to), "%s", wk_file_dir_path(i->node));
    const int rc = wk_restore_files_count(&f, err);

    if (rc != WKIM_OK || !f.withheld)
        return rc;
    (void)snprintf(text, sizeof(text),
                   "nothing was copied into files.dir, because another cluster may be using it. It "
                   "lacks %" PRIu64 " of the bundle's attachments, which may have been deleted or "
                   "erased. If that cluster is gone for good, start this one, run `wkim-server "
                   "proceed`, stop it, and import again with --merge",
                   f.withheld);
    files_tell(i, text);
    return WKIM_OK;
}

int import_attachments(struct importing *i, const char *dir, wkim_error *err)
{
    struct exported e = { .i = i };
    int rc = wk_backup_path(e.root, dir, WK_BUNDLE_ATTACHMENTS, err);
    const int has = rc == WKIM_OK ? wk_folder_has(e.root) : 0;
    wkim_backup_copy_options how = { .from = e.root, .user = i, .damaged = files_tell_damaged };

    if (has <= 0)
        return has ? wk_backup_errno(err, e.root) : rc;
    if (!i->node || i->dry_run)
        return wk_files_check(&how, NULL, &(wkim_backup_files){ 0 }, err);
    if (!wk_files_place(i->node->cfg))
        return 1;
    rc = import_files_begin(i, err);
    if (rc == WKIM_OK && i->bucket) {
        rc = wk_files_each(e.root, files_upload_exported, &e, &i->file_error);
        return rc == WKIM_OK ? rc : wk_fail(err, rc, "%s", i->file_error.text);
    }
    how.to = wk_file_dir_path(i->node);
    if (rc == WKIM_OK && !wk_files_is_beside_data(i->node->cfg, how.to))
        rc = wk_file_owner_is_another(i->node, err);
    if (rc > 0)
        return files_withhold(i, e.root, err);
    how.reserve = (uint64_t)wkim_config_int(i->node->cfg, "storage.reserve");
    return rc == WKIM_OK ? wk_files_copy_back(&how, &(wkim_backup_files){ 0 }, err) : rc;
}

void import_files_end(struct importing *i)
{
    if (i->bucket)
        wk_s3_client_free(i->bucket);
    i->bucket = NULL;
    import_seen_fini(&i->shared);
}

static int files_put_record(struct importing *i, const struct wk_item *item, uint8_t state,
                            uint64_t seq)
{
    const struct im_file_add add = { .key = { item->channel_type, item->channel_id },
                                     .id = item->file_id,
                                     .state = state,
                                     .bytes = item->bytes,
                                     .content_type = item->content_type,
                                     .created_ms = item->created_ms,
                                     .upload_until_ms = item->expires_ms,
                                     .ended_ms = item->updated_ms,
                                     .seq = seq };

    wk_buf_clear(&i->row);
    im_file_add_encode(&i->row, &add);
    return import_put(i, item, IM_IMPORT_FILE);
}

/* A file that was there before this import may have messages that the import does not see.  So it
 * gets no record unless it has one, and is then never deleted. */
static int files_record(struct importing *i, const struct wk_item *item, bool is_new)
{
    if (!i->node)
        return WKIM_OK;
    int rc = files_put_record(i, item, is_new ? IM_FILE_UPLOADED : 0, item->seq);

    for (uint64_t n = 0, seq; rc == WKIM_OK && (seq = import_shared_seq(i, item->file_id, n)); n++)
        rc = files_put_record(i, item, 0, seq);
    return rc;
}

int import_file_record(struct importing *i, const struct wk_item *item)
{
    char place[PLACE_BYTES + 1];

    files_place(place, item, 1);
    const bool is_avatar =
        im_is_avatar_id(item->file_id) && wk_slice_eq(item->channel_id, item->file_id);

    if (is_avatar && i->node && wkim_node_level(i->node) < WK_LEVEL_10)
        return import_leave_out(i, item, "the record of an avatar needs feature level 10");
    if (!is_avatar && (!im_is_file_id(item->file_id) ||
                       memcmp(item->file_id.p + IM_FILE_CHANNEL_AT, place, IM_FILE_PART) != 0))
        return import_leave_out(i, item, "its file_id is not that of a file in this channel");
    if (item->state < IM_FILE_UPLOADED || item->state > IM_FILE_ERASED ||
        item->created_ms > INT64_MAX || item->updated_ms > INT64_MAX ||
        !wk_file_is_content_type(item->content_type))
        return import_leave_out(i, item, "its state, times or content_type are invalid");
    /* A message that the bundle lacks may have the file, and a new record would not know it. */
    const int is_ahead = import_is_ahead(i, item);

    if (is_ahead < 0)
        return is_ahead;
    return files_put_record(i, item, is_ahead ? 0 : item->state, item->seq);
}

/* NULL, or why the record is left out. */
static const char *files_judge(const struct importing *i, const struct wk_item *item)
{
    char place[PLACE_BYTES + 1];

    files_place(place, item, item->seq);
    if (!item->seq || !im_is_file_id(item->file_id) ||
        memcmp(item->file_id.p + IM_FILE_CHANNEL_AT, place, PLACE_BYTES) != 0)
        return "its file_id is not that of a file in this message";
    if (!item->bytes || !wk_file_is_content_type(item->content_type))
        return "it is empty, or its content_type is no media type";
    if (!wk_bundle_has_files(i->bundle))
        return "the bundle has no folder " WK_BUNDLE_FILES;
    if (i->target && item->bytes > (uint64_t)wkim_config_int(i->target->cfg, "files.maxSize"))
        return "it is larger than files.maxSize";
    return NULL;
}

int import_moved_file(struct importing *i, const struct wk_item *item, uint64_t former_seq)
{
    struct wk_file_grant g = { .type = item->content_type, .signed_s = wk_wall_ms() / 1000 };
    const char *why = files_judge(i, item);
    int rc = 0;

    if (why)
        return import_leave_out(i, item, why);
    memcpy(g.id, item->file_id.p, IM_FILE_ID_BYTES);
    if (i->node && !i->fresh)
        rc = i->bucket ? files_bucket_call(i, &g, -1, 0) : files_folder_has(i, &g);
    if (rc != 0)
        return rc < 0 ? rc : files_record(i, item, i->resumed);
    const int fd = wk_bundle_open_file(i->bundle, item);
    if (fd == WKIM_ENOTFOUND || fd == WKIM_ECORRUPT)
        return import_leave_out(i, item, "the bundle has no file of this size and checksum");
    if (fd < 0)
        return wk_fail(&i->file_error, fd, "the bundle's file %.64s cannot be read: %s",
                       (const char *)item->sha256.p, strerror(errno));
    const bool may_link = i->lanes.cluster && former_seq && !i->bucket;
    if (i->lanes.cluster && !(may_link && files_folder_link(i, &g, item, former_seq)))
        rc = i->bucket ? files_bucket_call(i, &g, fd, item->bytes)
                       : files_folder_put(i, &g, fd, item->bytes);
    close(fd);
    i->changes.files += rc == WKIM_OK;
    return rc == WKIM_OK ? files_record(i, item, true) : rc;
}

int import_file(struct importing *i, const struct wk_item *item)
{
    return import_moved_file(i, item, 0);
}
