/* A channel's key starts with the epoch of its slot, and a user's with the serial of the channel's
 * summary.  No number is used twice, so what was dropped is never found again, and gets evicted.
 * The two users of a direct chat are in the channel's own entry, which saves a look-up for each. */
#include "im/channel/summary.h"
#include "im/channel/cache.h"

struct direct_chat {
    struct im_summary channel;
    uint64_t serial; /* the users are valid while it is the channel's */
    struct im_user_summary users[2];
};

static void *summary_find(struct im_slot *is, uint64_t number, uint8_t type, wkim_slice name,
                          size_t size_to_add)
{
    struct im_cache *cache = im_shard_of(is)->summaries;
    struct wk_key k;

    k.n = 0;
    k.rc = WKIM_OK;
    wk_key_u64(&k, number);
    wk_key_u8(&k, type);
    wk_key_tail(&k, name);
    if (k.rc != WKIM_OK)
        return NULL;
    struct im_cached *e = im_cache_enter(cache, wk_key_slice(&k), size_to_add);
    im_cache_leave(cache, e); /* it stays, as the newest entry of a cache that one thread uses */
    return e ? e->value : NULL;
}

void im_summary_clear(struct im_slot *is, struct im_summary *s)
{
    *s = (struct im_summary){ .serial = ++im_shard_of(is)->summary_serial,
                              .appended_ms = UINT64_MAX };
}

/* The epoch begins with the first summary, so a follower and a dry run have none to look for. */
struct im_summary *im_summary_get(struct im_slot *is, const struct wk_channel_key *key, bool add)
{
    if (!is->summaries.epoch && !add)
        return NULL;
    if (!is->summaries.epoch)
        is->summaries.epoch = ++im_shard_of(is)->summary_serial;
    const size_t size =
        key->type == WKIM_CHANNEL_PERSON ? sizeof(struct direct_chat) : sizeof(struct im_summary);
    struct im_summary *s =
        summary_find(is, is->summaries.epoch, key->type, key->id, add ? size : 0);
    if (s && !s->serial)
        im_summary_clear(is, s);
    return s;
}

/* NULL if the user is neither of the two. */
static struct im_user_summary *summary_of_side(struct direct_chat *chat,
                                               const struct wk_channel_key *key, wkim_slice uid)
{
    const wkim_channel_id id = im_key_id(key);

    if (chat->serial != chat->channel.serial) {
        memset(chat->users, 0, sizeof(chat->users));
        chat->serial = chat->channel.serial;
    }
    for (size_t i = 0; i < id.n_uids; i++) {
        if (wk_slice_eq(id.uids[i], uid))
            return &chat->users[i];
    }
    return NULL;
}

struct im_user_summary *im_user_summary_get(struct im_slot *is, struct im_summary *s,
                                            const struct wk_channel_key *key, wkim_slice uid,
                                            bool add)
{
    struct im_user_summary *side =
        key->type == WKIM_CHANNEL_PERSON
            ? summary_of_side(WK_CONTAINER(s, struct direct_chat, channel), key, uid)
            : NULL;

    return side ? side : summary_find(is, s->serial, 0, uid, add ? sizeof(*side) : 0);
}

/* No serial is as high as the complement of an epoch. */
struct im_cached *im_summary_enter_account(struct im_slot *is, wkim_slice uid, size_t value_bytes)
{
    struct wk_key k;

    if (!is->summaries.epoch && value_bytes)
        is->summaries.epoch = ++im_shard_of(is)->summary_serial;
    k.n = 0;
    k.rc = WKIM_OK;
    wk_key_u64(&k, ~is->summaries.epoch);
    wk_key_id(&k, uid);
    return im_cache_enter(im_shard_of(is)->summaries, wk_key_slice(&k),
                          k.rc == WKIM_OK ? value_bytes : 0);
}

/* All other names are longer. */
struct im_cached *im_summary_enter_part(struct im_slot *is, uint64_t number, size_t value_bytes)
{
    return im_cache_enter(im_shard_of(is)->summaries, wk_slice(&number, sizeof(number)),
                          value_bytes);
}

void im_summaries_reset(struct im_slot *is)
{
    is->summaries.epoch = 0;
}

void im_summary_drop(struct im_slot *is, const struct wk_channel_key *key)
{
    struct im_summary *s = im_summary_get(is, key, false);

    if (s)
        im_summary_clear(is, s);
}

static struct im_summary *summary_change(struct im_slot *is, const struct wk_channel_key *key,
                                         uint64_t at_ms)
{
    struct im_summary *s = im_summary_get(is, key, false);

    if (s) {
        s->version++;
        s->changed_ms = at_ms > s->changed_ms ? at_ms : s->changed_ms;
    }
    return s;
}

void im_summary_revised(struct im_slot *is, const struct wk_channel_key *key, uint64_t at_ms)
{
    struct im_summary *s = summary_change(is, key, at_ms);

    if (s && at_ms > s->revised_ms)
        s->revised_ms = at_ms;
}

void im_summary_appended(struct im_slot *is, const struct wk_channel_key *key,
                         const struct wk_record *r)
{
    const uint64_t expires_ms = r->timestamp_ms + (uint64_t)r->expire_s * 1000;
    struct im_summary *s = summary_change(is, key, r->timestamp_ms);

    if (!s)
        return;
    if (r->expire_s && expires_ms < s->appended_ms)
        s->appended_ms = expires_ms;
    s->bounds.last = s->newest_seq = r->message_seq;
    if (im_is_quiet(is->im, r)) {
        s->serial = ++im_shard_of(is)->summary_serial;
        return;
    }
    im_red_dots_add(&s->red_dots, r->message_seq - 1, r->message_seq);
    struct im_user_summary *sender = im_user_summary_get(is, s, key, r->from_uid, false);
    if (!sender)
        return;
    sender->has_own = false;
    sender->own_count = 0;
    if (r->flags & WKIM_FLAG_KEEP_UNREAD)
        sender->until_ms = 0;
}
