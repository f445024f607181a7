/* Who gets the messages of a channel: its subscribers, or members that the data source names. */
#include "im/deliver/internal.h"
#include "im/channel/channel.h"
#include "im/parent.h"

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

/* *out is counted, or stays NULL.  Every SEND has asked the data source for this list. */
static int receivers_denied(struct im_slot *is, struct im_channel *ch, struct im_members **out)
{
    const struct im_options *o = &is->im->opt;
    struct im_source_known got;

    if (im_source_owns(is->im, ch->type)) {
        if (o->source.peek(o->user, wk_slot_id(is->slot), IM_SOURCE_DENY, ch->type,
                           im_channel_id(ch), &got))
            *out = got.members;
        return WKIM_OK;
    }
    const int rc = ch->row.n_deny ? im_channel_list(is, ch, WK_LIST_DENY, out) : WKIM_OK;
    if (*out)
        (void)im_members_ref(*out);
    return rc;
}

/* The result is kept until either list changes, so that a message costs nothing for each denied
 * member, and other nodes are sent no new list (mirror.h). */
static int receivers_subtract(struct im_channel *ch, struct im_members *all,
                              struct im_members *denied)
{
    struct im_members_at at = { 0 };
    wkim_slice uid;

    if (ch->undenied && ch->undenied->all == all && ch->undenied->denied == denied)
        return WKIM_OK;
    im_channel_forget_undenied(ch);
    struct im_undenied *u = ch->undenied = wk_malloc(sizeof(*u));
    if (!u)
        return WKIM_ENOMEM;
    *u = (struct im_undenied){ im_members_ref(all), im_members_ref(denied), im_members_ref(all) };
    const struct im_members *shorter = all->n < denied->n ? all : denied;
    while (im_members_next(shorter, &at, &uid)) {
        const bool is_denied = shorter == denied || im_members_has(denied, uid);

        if (is_denied && im_members_remove(&u->rest, uid) < 0) {
            im_channel_forget_undenied(ch);
            return WKIM_ENOMEM;
        }
    }
    return WKIM_OK;
}

int im_receivers_drop_denied(struct im_slot *is, struct im_channel *ch, struct im_members **m)
{
    struct im_members *all = *m, *denied = NULL;

    if (is->im->opt.clients.deny_mutes || !all)
        return WKIM_OK;
    int rc = receivers_denied(is, ch, &denied);
    if (rc == WKIM_OK && denied && denied->n)
        rc = receivers_subtract(ch, all, denied);
    else
        im_channel_forget_undenied(ch);
    if (ch->undenied) {
        *m = im_members_ref(ch->undenied->rest);
        im_members_unref(all);
    }
    im_members_unref(denied);
    return rc;
}

/* Replaces *p by a parcel that lists its members as its only receivers. */
static int receivers_list_members(const struct im_send_head *h, struct im_parcel **p)
{
    struct wk_buf uids = WK_BUF_INIT, bytes = WK_BUF_INIT;
    struct im_members_at at = { 0 };
    struct im_send_head head = *h;
    struct im_parcel *listed = NULL;
    wkim_slice uid;

    while ((*p)->members && im_members_next((*p)->members, &at, &uid))
        wk_buf_str(&uids, uid);
    head.bits |= IM_SEND_LIST;
    head.uids = wk_buf_slice(&uids);
    im_send_encode(&bytes, &head, &(*p)->record);
    const int rc = uids.oom || bytes.oom
                       ? WKIM_ENOMEM
                       : im_parcel_from_bytes(&listed, wk_buf_slice(&bytes), false);
    if (listed) {
        listed->stored_us = (*p)->stored_us;
        listed->quiet = (*p)->quiet;
        listed->id = (*p)->id;
        listed->cutoff = (*p)->cutoff;
        listed->repeated = (*p)->repeated;
        im_parcel_unref(*p);
        *p = listed;
    }
    wk_buf_fini(&uids);
    wk_buf_fini(&bytes);
    return rc;
}

/* Every node gives a message to the customer whom its channel's id names, unless it lists its
 * receivers.  So it must list them if the customer is denied. */
int im_receivers_drop_customer(struct im_slot *is, struct im_channel *ch,
                               const struct im_send_head *h, struct im_parcel **p)
{
    const wkim_channel_id *id = &(*p)->channel;
    struct im_members *denied = NULL;

    if (!im_names_customer(id) || is->im->opt.clients.deny_mutes)
        return WKIM_OK;
    int rc = receivers_denied(is, ch, &denied);
    if (rc == WKIM_OK && denied && im_members_has(denied, id->uids[0]))
        rc = receivers_list_members(h, p);
    im_members_unref(denied);
    return rc;
}

int im_receivers(struct im_slot *is, const struct wk_channel_key *of, struct im_members **out)
{
    struct wk_thread_id room;
    const struct wk_channel_key parent = im_parent_key(of, &room), *key = &parent;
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
    if (rc == WKIM_OK)
        rc = im_receivers_drop_denied(is, ch, out);
    im_channel_trim(is);
    return rc;
}
