#include "im/erasure/erasure.h"

struct first {
    struct wk_buf after, *uid;
};

static int task_take_first(void *arg, wkim_slice key, wkim_slice uid)
{
    struct first *f = arg;

    wk_buf_bytes(&f->after, key.p, key.n);
    wk_buf_u8(&f->after, 0);
    wk_buf_bytes(f->uid, uid.p, uid.n);
    return f->after.oom || f->uid->oom ? WKIM_ENOMEM : 1;
}

int im_erasure_next(struct wk_store *store, struct wk_buf *from, struct wk_buf *uid)
{
    struct first f = { .after = WK_BUF_INIT, .uid = uid };
    const int rc = wk_row_scan(store, IM_ERASURE_SLOT, IM_TABLE_ERASURE_QUEUE, wk_slice(NULL, 0),
                               wk_buf_slice(from), task_take_first, &f);

    if (rc != 1) {
        wk_buf_fini(&f.after);
        return rc == WKIM_OK ? WKIM_ENOTFOUND : rc;
    }
    wk_buf_fini(from);
    *from = f.after;
    return WKIM_OK;
}

static int task_write(struct im_slot *is, struct wk_txn *txn, wkim_slice uid,
                      const struct im_erasure *e, wkim_slice row)
{
    const uint32_t slot = wk_slot_id(is->slot);
    struct wk_buf key = WK_BUF_INIT;

    im_erasure_queue_key(&key, uid, e->started_ms);
    wk_row_put(txn, slot, IM_TABLE_ERASURE, uid, row);
    if (e->finished_ms)
        wk_row_delete(txn, slot, IM_TABLE_ERASURE_QUEUE, wk_buf_slice(&key));
    else
        wk_row_put(txn, slot, IM_TABLE_ERASURE_QUEUE, wk_buf_slice(&key), uid);
    const int rc = key.oom ? WKIM_ENOMEM : im_round_put(is, IM_ROUND_ERASURE, uid, row);
    wk_buf_fini(&key);
    return rc;
}

/* A start leaves a running task alone.  Progress counts only for the task that is running. */
int im_erasure_put_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_cursor c = wk_cursor(cmd->in);
    const wkim_slice uid = wk_cursor_str(&c);
    const bool start = wk_cursor_u8(&c);
    const wkim_slice row = wk_cursor_rest(&c);
    struct wk_buf stored = WK_BUF_INIT;
    struct im_erasure next, old = { 0 };
    wkim_slice old_row = { 0 };

    if (c.bad || !wk_uid_fits(uid) || im_erasure_decode(&next, row) != WKIM_OK)
        return WKIM_EPROTO;
    int rc = im_round_get(is, IM_ROUND_ERASURE, uid, &old_row);
    if (rc == WKIM_ENOTFOUND) {
        rc = wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_ERASURE, uid,
                        &stored);
        old_row = wk_buf_slice(&stored);
    }
    const bool running =
        rc == WKIM_OK && im_erasure_decode(&old, old_row) == WKIM_OK && !old.finished_ms;
    wk_buf_fini(&stored);
    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        return rc;
    if (start ? !running : running && old.started_ms == next.started_ms)
        return task_write(is, txn, uid, &next, row);
    if (!start && cmd->call)
        cmd->call->code = WKIM_ECONFLICT;
    return WKIM_OK;
}

static void task_read(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor in = wk_cursor(wk_blob_slice(c->in));
    const wkim_slice uid = wk_cursor_str(&in);

    c->code = in.bad ? WKIM_EPROTO
                     : wk_row_get(wk_slot_store(is->slot), c->slot, IM_TABLE_ERASURE, uid, &c->out);
}

enum wk_call_result im_erasure_get_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read(is, c, task_read);
}
