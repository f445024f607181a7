/* Typing signals, with clientApi.selfService.  The channel's leader counts them, so more
 * connections or nodes give a sender no more. */
#include "im/message/internal.h"
#include "im/channel/revision.h"
#include "im/client.h"
#include "proto/content.h"
#include "proto/thread_id.h"

#define INTERVAL_US 3000000

bool im_client_is_typing(const struct im *im, const struct wk_record *r)
{
    return r->flags & WKIM_FLAG_NO_PERSIST && im->opt.clients.self_service &&
           wk_content_is_typing(r);
}

bool im_typing_is(const struct im *im, const wkim_channel_id *id, const struct wk_record *stored)
{
    struct wk_record r = *stored;
    struct wk_thread_name name;

    if (r.channel_type != id->channel_type)
        r.channel_id = wk_thread_name_for(&name, r.channel_type, r.channel_id, r.from_uid);
    else if (r.channel_type == WKIM_CHANNEL_PERSON)
        r.channel_id = wkim_channel_id_peer(id, r.from_uid);
    else
        r.channel_id = id->base;
    return im_client_is_typing(im, &r);
}

bool im_typing_is_due(struct im_slot *is, const struct im_channel *ch, wkim_slice uid)
{
    const struct wk_channel_key key = im_channel_key(ch);
    const struct wk_shard *shard = wk_slot_shard(is->slot);
    struct wk_key k;
    uint64_t wait_us;

    return im_is_system(is->im, shard->index, uid) ||
           wk_rates_take(&is->im->typists[im_quota_of(is->im, uid)->cls],
                         im_key_with_name(&k, &key, uid), (struct wk_rate_limit){ 1, INTERVAL_US },
                         1, shard->now_us, &wait_us) == WKIM_OK;
}
