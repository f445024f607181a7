/* A user who wants messages from known people only.  The user's slot knows the wish and the allow
 * list, but only the slot of the chat knows whether the user has written there.  So IM_SEND_PEER
 * answers with a condition, and the message goes on as IM_SEND_IF_KNOWN. */
#include "im/channel/channel.h"
#include "im/message/internal.h"
#include "im/message/message.h"

bool im_privacy_applies(struct im_slot *is, const wkim_channel_id *id, wkim_slice from)
{
    const struct wk_channel_key to = { WKIM_CHANNEL_PERSON, wkim_channel_id_peer(id, from) };
    const uint32_t shard = wk_slot_shard(is->slot)->index;
    struct im_channel *ch = to.id.n ? im_channel_peek(is, &to) : NULL;

    if (!ch || !ch->row.known_only || is->im->opt.source.members || wk_slice_eq(to.id, from) ||
        im_is_system(is->im, shard, from) || im_is_system(is->im, shard, to.id))
        return false;
    return !ch->row.n_allow || im_channel_look_up(is, ch, WK_LIST_ALLOW, from) != 1;
}

enum im_refusal im_privacy_check(struct im_slot *is, const wkim_channel_id *id, wkim_slice from)
{
    const struct wk_channel_key chat = { id->channel_type, id->base };
    uint64_t seq;
    const int rc = wk_sent_get(wk_slot_store(is->slot), wk_slot_id(is->slot), &chat,
                               wkim_channel_id_peer(id, from), &seq);

    if (rc == WKIM_OK)
        return IM_PERMITTED;
    return rc == WKIM_ENOTFOUND ? IM_REFUSED_UNKNOWN_TO_PEER : IM_REFUSED_CHANNEL_UNREADABLE;
}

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
