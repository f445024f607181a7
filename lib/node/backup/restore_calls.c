#include "node/backup/restore.h"
#include "im/tenure.h"
#include "im/restored.h"
#include "node/node.h"
#include "node/reply.h"

#define RETRY_MS 200
#define PATIENCE_MS 60000

bool wk_node_is_restoring(const wkim_node *n)
{
    return im_is_restoring(n->im);
}

bool wk_node_is_rehearsal(const wkim_node *n)
{
    return im_is_rehearsal(n->im);
}

int wk_restore_call(wkim_node *n, uint32_t slot, uint16_t op, wkim_slice request, wkim_queue *q,
                    uint64_t tag)
{
    WK_REMOTE_READ(&slot, &op, &request);
    struct wk_buf in = WK_BUF_INIT;
    const int rc = wk_api_started(n);

    if (rc != WKIM_OK)
        return rc;
    const bool is_known = op == IM_REHEARSE || (op >= IM_RESTORE_GET && op <= IM_RESTORE_ROWS);
    if (!is_known || slot >= wk_cluster_slot_count(n->cluster))
        return wk_refuse(WKIM_EINVAL, "a restore has no operation %u for slot %u", op, slot);
    wk_buf_bytes(&in, request.p, request.n);
    return wk_api_send(n, op, slot, &in, WK_REPLY_JSON, NULL, WK_LIT(""), q, tag);
}

static void calls_failed(struct wk_restore_window *w, struct wk_restore_pending *c, int code,
                         const char *why)
{
    const bool passes = wkim_err_retryable(code) || code == WKIM_EUNKNOWN ||
                        code == WKIM_ETIMEOUT || code == WKIM_ENOSPC;

    if (!c->until_ms)
        c->until_ms = wk_now_ms() + PATIENCE_MS;
    if (passes && wk_now_ms() < c->until_ms)
        c->retry_ms = wk_now_ms() + RETRY_MS;
    else if (code == WKIM_ECONFLICT)
        (void)wk_fail(&w->failure, code, "another restore has taken over this cluster");
    else if (passes)
        (void)wk_fail(&w->failure, code, "slot %u: %s", c->slot, why);
    else
        (void)wk_fail(&w->failure, code, "%s", why);
}

static void calls_start(struct wk_restore_window *w, struct wk_restore_pending *c)
{
    const int rc = wk_restore_call(w->node, c->slot, c->op, wk_buf_slice(&c->request), w->queue,
                                   (uint64_t)(c - w->calls));

    c->retry_ms = 0;
    if (rc != WKIM_OK)
        calls_failed(w, c, rc, wkim_last_error()->text);
}

static void calls_answered(struct wk_restore_window *w, const wkim_reply *r)
{
    struct wk_restore_pending *c = &w->calls[wkim_reply_tag(r)];

    if (wkim_reply_code(r) != WKIM_OK) {
        calls_failed(w, c, wkim_reply_code(r), wkim_reply_error(r));
        return;
    }
    wk_buf_clear(&w->answer);
    wk_buf_bytes(&w->answer, wkim_reply_json(r).p, wkim_reply_json(r).n);
    if (w->answer.oom)
        (void)wk_fail(&w->failure, WKIM_ENOMEM, "no memory for a restore");
    wk_buf_fini(&c->request);
    c->op = 0;
    w->pending--;
}

static int calls_wait(struct wk_restore_window *w, uint32_t pending_max)
{
    while (w->pending > pending_max && w->failure.code == WKIM_OK) {
        wkim_reply *r;

        for (struct wk_restore_pending *c = w->calls; c < w->calls + WK_RESTORE_WINDOW; c++) {
            if (c->retry_ms && c->retry_ms <= wk_now_ms())
                calls_start(w, c);
        }
        if (wkim_queue_next(w->queue, &r, RETRY_MS) == WKIM_OK) {
            calls_answered(w, r);
            wkim_reply_free(r);
        }
    }
    return w->failure.code ? wk_refuse(w->failure.code, "%s", w->failure.text) : WKIM_OK;
}

int wk_restore_send(struct wk_restore_window *w, uint32_t slot, uint16_t op,
                    struct wk_buf *request_take)
{
    struct wk_restore_pending *c = w->calls;

    if (request_take->oom)
        (void)wk_fail(&w->failure, WKIM_ENOMEM, "no memory for a restore");
    const int rc = calls_wait(w, WK_RESTORE_WINDOW - 1);
    if (rc != WKIM_OK) {
        wk_buf_fini(request_take);
        return rc;
    }
    while (c->op)
        c++;
    *c = (struct wk_restore_pending){ .request = *request_take, .slot = slot, .op = op };
    *request_take = (struct wk_buf)WK_BUF_INIT;
    w->pending++;
    calls_start(w, c);
    return WKIM_OK;
}

int wk_restore_drain(struct wk_restore_window *w)
{
    return calls_wait(w, 0);
}

void wk_restore_window_fini(struct wk_restore_window *w)
{
    for (size_t i = 0; i < WK_RESTORE_WINDOW; i++)
        wk_buf_fini(&w->calls[i].request);
    wk_buf_fini(&w->answer);
    wkim_queue_free(w->queue);
}
