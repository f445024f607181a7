#include "fulltext/internal.h"

#define WAIT_MS 50

int ft_calls(const struct wk_fulltext *f, size_t count,
             int (*start)(void *user, size_t i, wkim_queue *queue),
             int (*finish)(void *user, size_t i, const wkim_reply *reply), void *user,
             uint64_t deadline_ms)
{
    wkim_queue *queue = NULL;
    int rc = wkim_queue_new(&queue);

    for (size_t started = 0, finished = 0; rc == WKIM_OK && finished < count;) {
        const bool late = wk_now_ms() >= deadline_ms;
        wkim_reply *reply = NULL;

        if (started < count && started - finished < FT_CALLS_MAX) {
            wkim_calls_hold();
            while (rc == WKIM_OK && started < count && started - finished < FT_CALLS_MAX)
                rc = start(user, started++, queue);
            wkim_calls_release();
        } else if (wkim_queue_next(queue, &reply, late ? 0 : WAIT_MS) == WKIM_OK) {
            rc = finish(user, (size_t)wkim_reply_tag(reply), reply);
            wkim_reply_free(reply);
            finished++;
        } else if (f->stop) {
            rc = WKIM_ESTOPPED;
        } else if (late) {
            rc = wk_refuse(WKIM_ETIMEOUT, "a slot did not answer the search in time");
        }
    }
    if (queue)
        wkim_queue_free(queue);
    return rc;
}
