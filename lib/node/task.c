#include "node/task.h"
#include "base/thread.h"

int wk_task_start(struct wk_task *t, struct wkim_node *n, void *(*run)(void *), void *arg)
{
    *t = (struct wk_task){ .node = n };
    const int rc = wkim_queue_new(&t->queue);

    if (rc != WKIM_OK || wk_thread_start(&t->thread, run, arg) == 0)
        return rc;
    wkim_queue_free(t->queue);
    t->queue = NULL;
    return WKIM_ENOMEM;
}

void wk_task_stop(struct wk_task *t)
{
    if (!t->queue)
        return;
    t->stop = true;
    wkim_queue_wake(t->queue);
    pthread_join(t->thread, NULL);
    wkim_queue_free(t->queue);
    t->queue = NULL;
}

void wk_task_note(struct wk_task *t, int rc)
{
    t->pending += rc == WKIM_OK;
    if (t->code == WKIM_OK)
        t->code = rc;
}

void wk_task_send(struct wk_task *t, uint16_t op, uint32_t slot, struct wk_buf *in_take)
{
    wk_task_note(t, wk_api_send(t->node, op, slot, in_take, WK_REPLY_JSON, NULL, wk_slice(NULL, 0),
                                t->queue, 0));
}

int wk_task_wait(struct wk_task *t, struct wk_buf *answer)
{
    int rc = t->code;

    t->code = WKIM_OK;
    while (t->pending && !t->stop) {
        wkim_reply *r;

        if (wkim_queue_next(t->queue, &r, -1) != WKIM_OK)
            continue;
        t->pending--;
        if (rc == WKIM_OK)
            rc = wkim_reply_code(r);
        if (rc == WKIM_OK && answer) {
            wk_buf_clear(answer);
            wk_buf_bytes(answer, wkim_reply_json(r).p, wkim_reply_json(r).n);
            rc = answer->oom ? WKIM_ENOMEM : WKIM_OK;
        }
        wkim_reply_free(r);
    }
    return t->stop ? WKIM_ESTOPPED : rc;
}

bool wk_task_sleep(struct wk_task *t, int ms)
{
    wkim_reply *r;

    if (!t->stop && wkim_queue_next(t->queue, &r, ms) == WKIM_OK)
        wkim_reply_free(r);
    return !t->stop;
}
