#include "im/client.h"
#include "im/internal.h"

#include "proto/content.h"
#include "proto/thread_id.h"

static bool client_mentions_too_many(wkim_slice payload)
{
    struct wk_mentions m;

    if (!wk_content_may_mention(payload))
        return false;
    (void)wk_content_mentions(&m, payload, false); /* counting needs no memory */
    wk_mentions_fini(&m);
    return m.too_many;
}

static enum im_refusal client_check(const struct im *im, const struct wk_record *r)
{
    struct wk_thread_id thread;
    const bool is_thread = wk_thread_id_read(&thread, r->channel_type, r->channel_id);
    const uint8_t type = is_thread ? thread.parent_type : r->channel_type;

    if (!im_type_is_offered(im, type))
        return type == WKIM_CHANNEL_THREAD ? IM_REFUSED_THREAD_ID : IM_REFUSED_CHANNEL_TYPE;
    if (im->opt.version3 && !r->payload.n)
        return IM_REFUSED_PAYLOAD_EMPTY;
    if (im->opt.clients.self_service && client_mentions_too_many(r->payload))
        return IM_REFUSED_MENTIONS;
    if (wk_content_may_have_buttons(r->payload))
        return IM_REFUSED_CLIENT_BUTTONS;
    if (!im->opt.clients.plain_content)
        return IM_PERMITTED;
    const enum im_refusal why = r->flags & WKIM_FLAG_SYNC_ONCE         ? IM_REFUSED_CLIENT_COMMAND
                                : wk_content_may_be_system(r->payload) ? IM_REFUSED_CLIENT_CONTENT
                                                                       : IM_PERMITTED;
    const bool typing =
        why != IM_PERMITTED && r->flags & WKIM_FLAG_NO_PERSIST && wk_content_is_typing(r);

    return typing ? IM_PERMITTED : why;
}

void im_client_expect(struct im *im, uint32_t shard)
{
    const struct im_client_rules *rules = &im->opt.clients;

    /* Without these rules, only a card needs the answer, and that can ask for it. */
    if (rules->listed || rules->plain_content || rules->self_service)
        im_system_expect(im, shard);
}

void im_system_expect(struct im *im, uint32_t shard)
{
    struct im_shard *sh = &im->shards[shard];

    if (!im->opt.source.system || sh->system_source || sh->system_asked)
        return;
    sh->system_asked = true;
    im->opt.source.ask_system(im->opt.user, shard);
}

enum im_refusal im_client_may(struct im *im, uint32_t shard, const struct wk_record *r)
{
    const struct im_shard *sh = &im->shards[shard];
    const enum im_refusal why = client_check(im, r);

    if (why == IM_PERMITTED || im_is_system(im, shard, r->from_uid))
        return IM_PERMITTED;
    im_system_expect(im, shard);
    /* The first answer may name the sender.  After a failure, all count as ordinary users. */
    return sh->system_asked && !sh->system_source && !sh->system_failed_at
               ? IM_REFUSED_SOURCE_SILENT
               : why;
}
