#include "node/task.h"
#include "base/thread.h"

int wk_task_start(struct wk_task *t, void *(*run)(void *), void *arg)
{
    const struct wk_node_world *world = t->node->world;
    const int rc = wkim_queue_new(&t->queue);

    if (rc != WKIM_OK)
        return rc;
    if (world)
        t->simulated = world->threads->start(world->user, run, arg);
    if (world || wk_thread_start(&t->thread, run, arg) == 0)
        return WKIM_OK;
    wkim_queue_free(t->queue);
    t->queue = NULL;
    return WKIM_ENOMEM;
}

void wk_task_wake(struct wk_task *t)
{
    if (t->simulated)
        t->node->world->threads->wake(t->simulated);
    else
        wkim_queue_wake(t->queue);
}

void wk_task_join(struct wk_task *t)
{
    if (!t->queue)
        return;
    if (t->simulated)
        t->node->world->threads->join(t->simulated);
    else
        pthread_join(t->thread, NULL);
    wkim_queue_free(t->queue);
    t->queue = NULL;
    t->simulated = NULL;
}

/* NULL: the time is over, or the task was woken. */
static wkim_reply *task_take(struct wk_task *t, int ms)
{
    wkim_reply *r;

    if (t->simulated)
        t->node->world->threads->wait(t->simulated, t->queue, ms);
    return wkim_queue_next(t->queue, &r, t->simulated ? 0 : ms) == WKIM_OK ? r : NULL;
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

wkim_reply *wk_task_next(struct wk_task *t)
{
    wkim_reply *r = NULL;

    while (!r && t->pending && !t->stop)
        r = task_take(t, -1);
    t->pending -= r != NULL;
    return r;
}

int wk_task_wait(struct wk_task *t, struct wk_buf *answer)
{
    int rc = t->code;

    t->code = WKIM_OK;
    for (wkim_reply *r; (r = wk_task_next(t));) {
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

void wk_task_pause(struct wk_task *t, int ms)
{
    if (t->stop)
        return;
    WK_ASSERT(!t->pending);
    wkim_reply_free(task_take(t, ms));
}

bool wk_task_sleep(struct wk_task *t, int ms)
{
    const uint64_t until_ms = wk_node_now_ms(t->node) + (uint64_t)ms;

    for (uint64_t now_ms; !t->stop && (now_ms = wk_node_now_ms(t->node)) < until_ms;)
        wk_task_pause(t, (int)(until_ms - now_ms));
    return !t->stop;
}
