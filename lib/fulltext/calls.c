#include "fulltext/internal.h"

int ft_calls(size_t count, int (*start)(void *user, size_t i, wkim_queue *queue),
             int (*finish)(void *user, size_t i, const wkim_reply *reply), void *user,
             uint64_t deadline_ms)
{
    wkim_queue *queue = NULL;
    int rc = wkim_queue_new(&queue);

    for (size_t started = 0, finished = 0; rc == WKIM_OK && finished < count;) {
        const uint64_t now = wk_now_ms();
        wkim_reply *reply = NULL;

        if (started < count && started - finished < FT_CALLS_MAX) {
            rc = start(user, started++, queue);
        } else if (wkim_queue_next(queue, &reply,
                                   now < deadline_ms ? (int)(deadline_ms - now) : 0) == WKIM_OK) {
            rc = finish(user, (size_t)wkim_reply_tag(reply), reply);
            wkim_reply_free(reply);
            finished++;
        } else {
            rc = wk_refuse(WKIM_ETIMEOUT, "a slot did not answer the search in time");
        }
    }
    if (queue)
        wkim_queue_free(queue);
    return rc;
}
