/* Who gets the messages of a channel: its subscribers, or members that the data source names. */
#include "im/deliver/internal.h"
#include "im/channel/channel.h"

#define LOG_PAUSE_MS 10000

bool im_source_owns(const struct im *im, uint8_t type)
{
    return im->opt.source.members && type != WKIM_CHANNEL_PERSON && type != WKIM_CHANNEL_AGENT &&
           type != WKIM_CHANNEL_TEMP;
}

struct im_members *im_source_receivers(struct im_slot *is, struct im_channel *ch)
{
    struct wk_shard *s = wk_slot_shard(is->slot);
    struct im_shard *sh = &is->im->shards[s->index];
    struct im_source_known got;
    struct im_members *m;

    if (is->im->opt.source.peek(is->im->opt.user, wk_slot_id(is->slot), IM_SOURCE_SUBSCRIBERS,
                                ch->type, im_channel_id(ch), &got))
        return got.members;
    /* Room was needed, or nothing was asked since the start: who is on record. */
    if (im_channel_list(is, ch, WK_LIST_SOURCE, &m) == WKIM_OK && m->n)
        return im_members_ref(m);
    atomic_fetch_add_explicit(&is->im->source_lost, 1, memory_order_relaxed);
    if (s->now_ms >= sh->source_log_ms) {
        char id[160];
        wk_log(is->im->opt.log, WK_LOG_WARN, "im", "receivers_unknown",
               "channel=%s type=%u reason=\"the answer of the data source is gone: raise "
               "datasource.cacheMaxBytes\"",
               wk_log_quote(id, sizeof(id), ch->key + 1, ch->id_len), ch->type);
        sh->source_log_ms = s->now_ms + LOG_PAUSE_MS;
    }
    return NULL;
}

int im_receivers(struct im_slot *is, const struct wk_channel_key *key, struct im_members **out)
{
    const wkim_channel_id id = im_key_id(key);
    struct im_members *m = NULL;
    struct im_channel *ch;

    *out = NULL;
    if (key->type == WKIM_CHANNEL_PERSON || key->type == WKIM_CHANNEL_AGENT)
        return WKIM_OK;
    int rc = im_channel_get(is, key->type, id.base, &ch);
    if (rc == WKIM_OK && im_source_owns(is->im, key->type))
        *out = im_source_receivers(is, ch);
    else if (rc == WKIM_OK)
        rc = im_channel_list(is, ch, WK_LIST_SUBSCRIBER, &m);
    if (rc == WKIM_OK && m)
        *out = im_members_ref(m);
    im_channel_trim(is);
    return rc;
}
