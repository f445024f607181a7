/* A user who wants messages from known people only.  The user's slot knows the wish and the allow
 * list, but only the slot of the chat knows whether the user has written there.  So IM_SEND_PEER
 * answers with a condition, and the message goes on as IM_SEND_IF_KNOWN. */
#include "im/message/internal.h"
#include "im/message/message.h"

/* A malformed request passes, for IM_SEND to refuse. */
static enum im_refusal privacy_check_send(struct im_slot *is, wkim_slice in, struct wk_record *r)
{
    struct im_send_head h;
    wkim_channel_id id;

    return im_send_read(&h, r, &id, in) == WKIM_OK ? im_privacy_check(is, &id, r->from_uid)
                                                   : IM_PERMITTED;
}

void im_send_if_known_prefetch(struct im_slot *is, wkim_slice in)
{
    (void)privacy_check_send(is, in, &(struct wk_record){ 0 });
    im_send_prefetch(is, in);
}

enum wk_call_result im_send_if_known_handle(struct im_slot *is, struct wk_call *c)
{
    struct wk_record r;
    const enum im_refusal why = privacy_check_send(is, wk_blob_slice(c->in), &r);

    if (why == IM_PERMITTED) {
        c->op = IM_SEND;
        return im_send_handle(is, c);
    }
    im_refuse(c, why);
    c->code = WKIM_EDENIED;
    c->number[0] = (uint64_t)r.message_id;
    c->number[1] = 0;
    return WK_CALL_DONE;
}
