#include "node/files/store.h"

#include <errno.h>

#include "backup/files.h"
#include "node/files/dir.h"
#include "node/files/peers.h"

/* `rc` is the result of reading the text, which this frees. */
static int store_parse_mark(struct wk_claim_facts *f, struct wk_buf *text, int rc)
{
    wk_buf_u8(text, 0);
    if (text->oom)
        rc = WKIM_ENOMEM;
    f->has_mark = rc == WKIM_OK;
    if (f->has_mark)
        f->mark = wk_mark_parse((const char *)text->p);
    wk_buf_fini(text);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

/* ---- a folder -------------------------------------------------------------------------------- */

static int store_result_of(int error, wkim_error *err)
{
    if (!error)
        return WKIM_OK;
    return wk_fail(err, WKIM_EIO, "files.dir: %s",
                   error == WK_FILE_NOT_MOUNTED ? "it lacks its folder meta" : strerror(error));
}

static int store_folder_read_mark(struct wk_file_store *s, struct wk_claim_facts *f,
                                  wkim_error *err)
{
    const char *root = wk_file_dir_path(s->task->node);
    struct wk_buf text = WK_BUF_INIT;
    const int error = wk_layout_get_mark(root, &text, &f->is_new);
    const int rc =
        store_parse_mark(f, &text, error == ENOENT ? WKIM_ENOTFOUND : store_result_of(error, err));

    f->filled = wk_filled_get(root, f->mark.beat);
    return rc;
}

static int store_folder_write_mark(struct wk_file_store *s, const struct wk_owner_mark *mark,
                                   wkim_error *err)
{
    struct wk_file_writer *writer = wk_file_dir_writer(s->task->node->file_dir);
    struct wk_buf text = WK_BUF_INIT;

    wk_mark_format(&text, mark);
    const int error = text.oom ? ENOMEM : wk_layout_put_mark(writer, wk_buf_slice(&text));

    wk_buf_fini(&text);
    return store_result_of(error, err);
}

static int store_folder_has_file(struct wk_file_store *s, wkim_error *err)
{
    bool found = true;
    const int error = wk_files_find_uploader(wk_file_dir_path(s->task->node), &found);

    return error ? store_result_of(error, err) : found;
}

/* In a folder that is not the cluster's, a missing file would look like a deleted one.
 * WKIM_EAGAIN: the node has just started, and does not know that yet. */
static int store_folder_delete(struct wk_file_store *s, wkim_slice id, wkim_error *err)
{
    const wkim_node *n = s->task->node;
    const struct wk_file_state state = wk_file_dir_state(n->file_dir);
    char name[IM_FILE_ID_BYTES + 1] = "";

    if (state.trouble == WK_FILES_HUNG || state.trouble == WK_FILES_MISSING ||
        state.trouble == WK_FILES_DIFFER)
        return wk_fail(err, WKIM_EIO, "%s", state.cause);
    if (!wk_file_dir_is_compared(n->file_dir))
        return WKIM_EAGAIN;
    memcpy(name, id.p, IM_FILE_ID_BYTES);
    return store_result_of(wk_layout_delete(wk_file_dir_path(n), name), err);
}

static int store_folder_erase(struct wk_file_store *s, const char *prefix, wkim_slice spared,
                              wkim_error *err)
{
    const int rc = wk_file_peers_erase(s->task, prefix, spared);

    return rc == WKIM_EIO ? wk_fail(err, rc, "a node cannot delete in its files.dir") : rc;
}

static const struct wk_file_store_calls folder_calls = { .read_mark = store_folder_read_mark,
                                                         .write_mark = store_folder_write_mark,
                                                         .has_file = store_folder_has_file,
                                                         .delete_file = store_folder_delete,
                                                         .erase = store_folder_erase };

/* ---- a bucket -------------------------------------------------------------------------------- */

static int store_bucket_read_mark(struct wk_file_store *s, struct wk_claim_facts *f,
                                  wkim_error *err)
{
    struct wk_buf text = WK_BUF_INIT;

    return store_parse_mark(f, &text, wk_objects_get(&s->bucket, WK_MARK_NAME, &text, err));
}

static int store_bucket_write_mark(struct wk_file_store *s, const struct wk_owner_mark *mark,
                                   wkim_error *err)
{
    struct wk_buf text = WK_BUF_INIT;

    wk_mark_format(&text, mark);
    const int rc = text.oom
                       ? WKIM_ENOMEM
                       : wk_objects_replace(&s->bucket, WK_MARK_NAME, wk_buf_slice(&text), err);

    wk_buf_fini(&text);
    return rc;
}

static int store_bucket_has_file(struct wk_file_store *s, wkim_error *err)
{
    const int found = wk_objects_have_file(&s->bucket, err);

    return found == WKIM_EUNSUPPORTED ? 1 : found;
}

static int store_bucket_delete(struct wk_file_store *s, wkim_slice id, wkim_error *err)
{
    WK_ASSERT(wk_file_store_is_bucket(s->task->node));
    return wk_objects_delete(&s->bucket, id, err);
}

static int store_bucket_erase(struct wk_file_store *s, const char *prefix, wkim_slice spared,
                              wkim_error *err)
{
    s->bucket.spared = spared;
    return wk_objects_erase(&s->bucket, wk_str(prefix), err);
}

static const struct wk_file_store_calls bucket_calls = { .read_mark = store_bucket_read_mark,
                                                         .write_mark = store_bucket_write_mark,
                                                         .has_file = store_bucket_has_file,
                                                         .delete_file = store_bucket_delete,
                                                         .erase = store_bucket_erase };

/* ---- either ---------------------------------------------------------------------------------- */

bool wk_file_store_is_bucket(const wkim_node *n)
{
    return *wkim_config_get(n->cfg, "files.s3.publicUrl");
}

bool wk_file_store_is_missing(const wkim_node *n)
{
    return !n->file_dir && !wk_file_store_is_bucket(n);
}

struct wk_file_store wk_file_store_open(struct wk_task *t)
{
    struct wk_file_store s = { .calls = &bucket_calls, .task = t, .bucket.task = t };

    if (t->node->world)
        s.calls = t->node->world->bucket;
    else if (t->node->file_dir)
        s.calls = &folder_calls;
    return s;
}

void wk_file_store_close(struct wk_file_store *s)
{
    wk_objects_close(&s->bucket);
}
