#include "node/hook_request.h"
#include "node/reply.h"

int wk_hook_request_put(struct wkim_queue *q, const struct wk_hook_request_ops *ops, void *request)
{
    struct wkim_reply *reply = wk_reply_new(WKIM_EVENT_HOOK, 0);

    if (!reply)
        return WKIM_ENOMEM;
    reply->request_ops = ops;
    reply->request = request;
    wk_queue_put(q, reply);
    return WKIM_OK;
}

const wkim_hook_request *wkim_reply_hook(wkim_reply *reply)
{
    if (!reply || reply->kind != WKIM_EVENT_HOOK)
        return NULL;
    if (reply->answer == WK_ANSWER_HOOK)
        return &reply->u.hook;
    if (reply->request_ops->describe(reply->request, &reply->u.hook) != WKIM_OK)
        return NULL;
    reply->u.hook.size = sizeof(reply->u.hook);
    reply->answer = WK_ANSWER_HOOK;
    return &reply->u.hook;
}

void wkim_hook_answer_body(wkim_reply *reply, int status, wkim_slice body)
{
    if (reply && reply->kind == WKIM_EVENT_HOOK)
        reply->request_ops->answer(reply->request, status, body);
    wkim_reply_free(reply);
}

void wkim_hook_answer(wkim_reply *reply, int ok)
{
    if (ok == 1)
        wkim_hook_answer_body(reply, 200, wk_slice(NULL, 0));
    else
        wkim_reply_free(reply);
}
