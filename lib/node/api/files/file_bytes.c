/* wkim_file_store and wkim_file_read.  They ask the slot as a client's calls do, and then use the
 * folder on the caller's thread, so that a disk which hangs holds up no thread of the node. */
#include "node/api/files/file.h"

#include <errno.h>
#include <unistd.h>

#include "base/sized.h"
#include "im/files/file_records.h"
#include "node/files/check.h"

static int bytes_ready(const wkim_node *n)
{
    const int rc = wk_file_ready(n, false);

    if (rc == WKIM_OK && !n->file_dir)
        return wk_refuse(WKIM_ECONFIG, "the files are in a bucket, and this call needs files.dir");
    return rc;
}

/* Waits for the one call on q, and frees q.  rc is what starting the call has returned.  With `id`,
 * the id of the answer's file is written there. */
static int bytes_await(wkim_queue *q, int rc, char *id)
{
    wkim_reply *r = NULL;

    while (rc == WKIM_OK && wkim_queue_next(q, &r, -1) != WKIM_OK)
        continue;
    if (r && wkim_reply_code(r) != WKIM_OK)
        rc = wk_refuse(wkim_reply_code(r), "%s", wkim_reply_error(r));
    else if (r && id)
        memcpy(id, wkim_reply_file(r, 0)->file_id.p, IM_FILE_ID_BYTES);
    wkim_reply_free(r);
    wkim_queue_free(q);
    return rc;
}

/* Returns 0 or an errno. */
static int bytes_put(struct wk_file_dir *dir, const struct wk_file_grant *g, const void *data,
                     uint64_t n)
{
    struct wk_file_writer *writer = wk_file_dir_writer(dir);
    struct wk_file_draft draft;
    int error = wk_file_dir_reserve(dir, n);

    if (error)
        return error;
    error = wk_layout_draft(writer, &draft);
    if (!error)
        error = wk_layout_append(&draft, wk_slice(data, (size_t)n));
    if (!error)
        error = wk_layout_commit(writer, &draft, g);
    wk_layout_discard(writer->root, &draft);
    wk_file_dir_release(dir, n);
    return error;
}

int wkim_file_store(wkim_node *n, const wkim_upload *upload, const void *data, char *file_id)
{
    wkim_upload u;
    wkim_queue *q;
    int rc = bytes_ready(n);

    if (rc == WKIM_OK)
        rc = WK_SIZED_IN(&u, upload, "wkim_upload");
    if (rc == WKIM_OK && (!data || !file_id))
        return wk_refuse(WKIM_EINVAL, "data or file_id is NULL");
    if (rc == WKIM_OK)
        rc = wkim_queue_new(&q);
    if (rc != WKIM_OK)
        return rc;
    struct wk_file_grant g = { .type = u.content_type,
                               .signed_s = wk_clock_wall_ms(n->clock) / 1000 };

    rc = bytes_await(q, wk_file_admit_store(n, &u, q), g.id);
    if (rc != WKIM_OK)
        return rc;
    const int error = bytes_put(n->file_dir, &g, data, u.bytes);

    if (!error) {
        wk_file_check_arrived(n, g.id);
        memcpy(file_id, g.id, WKIM_FILE_ID_BYTES);
        return WKIM_OK;
    }
    (void)wkim_file_delete(n, wk_str(g.id), NULL, 0); /* Nobody else knows this id. */
    if (error == WK_FILE_ERASED)
        return wk_refuse(WKIM_EDENIED, "the user was erased meanwhile");
    return wk_file_dir_failed(n->file_dir, error, u.bytes);
}

static int bytes_admit_read(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                            uint8_t channel_type, wkim_slice id)
{
    char channel[IM_FILE_PART];
    struct wk_api_target t;
    wkim_queue *q;
    int rc = wk_api_check_given("login_uid", login_uid.p, login_uid.n);

    if (rc != WKIM_OK || (!login_uid.n && !channel_id.n))
        return rc;
    if (login_uid.n) {
        rc = wkim_queue_new(&q);
        if (rc != WKIM_OK)
            return rc;
        rc = wk_file_admit_read(n, login_uid, channel_id, channel_type, id, q);
        return bytes_await(q, rc, NULL);
    }
    rc = wk_api_target(&t, n, channel_type, channel_id, login_uid);
    if (rc != WKIM_OK)
        return rc;
    im_file_channel_part(channel, &t.key);
    wk_buf_fini(&t.id);
    if (memcmp(id.p + IM_FILE_CHANNEL_AT, channel, IM_FILE_PART) != 0)
        return wk_refuse(WKIM_EDENIED, "file_id belongs to another channel");
    return WKIM_OK;
}

wkim_ssize wkim_file_read(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                          uint8_t channel_type, wkim_slice file_id, uint64_t offset, void *out,
                          size_t cap)
{
    char id[IM_FILE_ID_BYTES + 1] = "";
    struct wk_file_opened file;
    size_t done = 0;
    int rc = bytes_ready(n);

    if (rc == WKIM_OK)
        rc = wk_file_check_id(file_id);
    if (rc == WKIM_OK)
        rc = wk_api_check_given("out", out, cap);
    if (rc == WKIM_OK)
        rc = bytes_admit_read(n, login_uid, channel_id, channel_type, file_id);
    if (rc == WKIM_OK)
        rc = wk_file_dir_admit_download(n->file_dir);
    if (rc != WKIM_OK)
        return rc;
    memcpy(id, file_id.p, IM_FILE_ID_BYTES);
    int error = wk_layout_open(wk_file_dir_path(n), id, &file);

    if (error == ENOENT)
        return wk_refuse(WKIM_ENOTFOUND, "the file was never uploaded, or has been deleted");
    while (!error && done < cap && offset < file.bytes && done < file.bytes - offset) {
        const ssize_t got = pread(file.fd, (char *)out + done, cap - done, (off_t)(offset + done));

        if (got > 0)
            done += (size_t)got;
        else if (got == 0 || errno != EINTR)
            error = got ? errno : ENODATA;
    }
    if (file.fd >= 0)
        close(file.fd);
    return error ? wk_file_dir_failed(n->file_dir, error, 0) : (wkim_ssize)done;
}
