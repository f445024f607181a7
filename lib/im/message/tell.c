/* A stream's events and an edit's hint come after their message, so the members of now are not its
 * readers.  They pass the rule that the history has (permission.c).  A single user is judged by
 * that rule itself, and the members as a list (channel/readers.h).
 *
 * Two parts of the rule need the recipient, so the event carries what they ask: the user's slot
 * knows the cleared position (conversation/cleared.h), and a room's gateway node knows its
 * visitors.  If the rule cannot be applied, the event is lost, and readers find the state. */
#include "im/message/tell.h"
#include "im/channel/channel.h"
#include "im/channel/readers.h"
#include "im/channel/thread_channels.h"
#include "im/channel/waking.h"
#include "im/message/internal.h"

struct telling {
    const struct im_subject *about;
    uint64_t seq; /* 0: no position hides it */
    wkim_channel_id id;
    struct im_known known;
    struct im_actor reader;
    struct im_members *members; /* counted: the subscribers who may read it; NULL: none */
    bool narrowed;
};

/* The last answers of the data source, by which messages are delivered too. */
static void tell_ask_source(struct telling *t)
{
    struct im_slot *is = t->reader.is;
    const struct im_options *o = &is->im->opt;
    const uint8_t type = t->id.channel_type;
    struct im_source_known got;

    t->known.members = true;
    if (!t->reader.row->open)
        t->known.lists[WK_LIST_SUBSCRIBER] = im_source_receivers(is, t->reader.ch);
    if (o->source.peek(o->user, wk_slot_id(is->slot), IM_SOURCE_DENY, type, t->id.base, &got))
        t->known.lists[WK_LIST_DENY] = got.members;
    if (o->source.info &&
        o->source.peek(o->user, wk_slot_id(is->slot), IM_SOURCE_INFO, type, t->id.base, &got))
        t->known.flags = got.flags;
}

static bool tell_may_read(struct telling *t, wkim_slice uid)
{
    uint64_t first_seq = 0;

    t->reader.uid = uid;
    return im_may_from(&t->reader, WKIM_ACTION_READ, &first_seq) == WKIM_OK &&
           (!t->seq || t->seq >= first_seq);
}

static int tell_find_lists(const struct telling *t, struct im_readers_query *q)
{
    struct im_channel *ch = t->reader.ch;
    const bool only_mutes = t->reader.is->im->opt.clients.deny_mutes;

    q->list = t->known.members ? WK_LIST_SOURCE : WK_LIST_SUBSCRIBER;
    q->members = t->known.lists[WK_LIST_SUBSCRIBER];
    q->denied = only_mutes ? NULL : t->known.lists[WK_LIST_DENY];
    if (t->known.members)
        return WKIM_OK;
    const int rc = im_channel_list(t->reader.is, ch, WK_LIST_SUBSCRIBER, &q->members);
    if (rc != WKIM_OK || !ch->row.n_deny || only_mutes)
        return rc;
    return im_channel_list(t->reader.is, ch, WK_LIST_DENY, &q->denied);
}

static int tell_find_positions(const struct telling *t, struct im_readers_query *q)
{
    struct im_members **first = t->about->first_members;
    struct im_channel *ch = t->reader.ch;

    q->seq = t->seq;
    if (!t->seq && first) {
        if (!*first)
            *first = im_members_ref(q->members);
        q->among = *first;
    }
    /* A member whom the data source names joins with the next message, which records them. */
    const bool may_await_record = t->seq && t->known.members && im_known_joins(&t->reader) &&
                                  q->members->serial != ch->source_serial;
    if (may_await_record)
        return im_channel_list(t->reader.is, ch, WK_LIST_SOURCE, &q->among);
    return WKIM_OK;
}

static int tell_find_members(struct telling *t)
{
    const uint8_t type = t->id.channel_type;
    struct im_readers_query q = { 0 };

    if (type == WKIM_CHANNEL_PERSON || type == WKIM_CHANNEL_AGENT || t->reader.row->open)
        return WKIM_OK;
    int rc = tell_find_lists(t, &q);
    if (rc != WKIM_OK || !q.members)
        return rc;
    if (im_history_is_joined(t->reader.is->im, t->reader.row))
        rc = tell_find_positions(t, &q);
    if (rc == WKIM_OK)
        rc = im_readers_find(t->reader.is, t->reader.ch, &q, &t->members);
    t->narrowed = rc == WKIM_OK && t->members->n < q.members->n;
    if (t->narrowed)
        im_channel_weigh(t->reader.is, t->reader.ch);
    if (rc != WKIM_OK || !t->reader.row->agent_group || !t->about->streamer.n || t->id.command)
        return rc;
    const struct im_waking waking = { .sender = t->about->streamer,
                                      .routing = wk_routing_of(t->about->routing),
                                      .in_thread = t->about->key.type != t->reader.ch->type,
                                      .is_event = true };
    struct im_members *subscribers;
    rc = im_channel_list(t->reader.is, t->reader.ch, WK_LIST_SUBSCRIBER, &subscribers);
    return rc == WKIM_OK ? im_waking_select(t->reader.is, t->reader.ch, &waking, &t->members) : rc;
}

/* An event reaches the users whom the channel's id names unless it lists its recipients.  So this
 * lists them all if one of those users must not get it.  WKIM_EDENIED: nobody is left. */
static int tell_list_if_needed(struct telling *t, struct wk_buf *listed)
{
    bool reads[2] = { true, true };
    struct im_members_at at = { 0 };
    wkim_slice uid;

    for (uint8_t i = 0; i < t->id.n_uids; i++)
        reads[i] = tell_may_read(t, t->id.uids[i]);
    if (reads[0] && reads[1])
        return WKIM_OK;
    for (uint8_t i = 0; i < t->id.n_uids; i++) {
        if (reads[i])
            wk_buf_str(listed, t->id.uids[i]);
    }
    while (t->members && im_members_next(t->members, &at, &uid)) {
        if (!wk_slice_eq(uid, t->id.uids[0]) && !wk_slice_eq(uid, t->id.uids[1]))
            wk_buf_str(listed, uid);
    }
    return listed->n ? WKIM_OK : WKIM_EDENIED;
}

static int tell_find_readers(struct telling *t, wkim_slice only, struct wk_buf *listed)
{
    if (only.n) {
        wk_buf_str(listed, only);
        return tell_may_read(t, only) ? WKIM_OK : WKIM_EDENIED;
    }
    if (!im_may_anybody_read(&t->reader))
        return WKIM_EDENIED;
    const int rc = tell_find_members(t);
    return rc == WKIM_OK ? tell_list_if_needed(t, listed) : rc;
}

bool im_tell_readers(struct im_slot *is, const struct im_subject *about, wkim_slice only,
                     const struct wk_event *e)
{
    struct wk_thread_id thread;
    struct im_subject root;

    /* The readers of a reply are those of its thread's root. */
    if (wk_thread_id_read(&thread, about->key.type, about->key.id)) {
        root = (struct im_subject){ .key = im_thread_parent(&thread),
                                    .seq = im_thread_root_seq(is, &about->key) };
        if (!root.seq)
            return false;
        about = &root;
    }
    struct telling t = { .about = about, .id = im_key_id(&about->key) };
    struct wk_buf listed = WK_BUF_INIT;
    struct im_channel *ch;

    if (im_channel_get(is, about->key.type, t.id.base, &ch) != WKIM_OK)
        return false;
    t.seq = t.id.command ? 0 : about->seq; /* commands have numbers of their own */
    t.reader =
        (struct im_actor){ .is = is, .ch = ch, .id = &t.id, .row = &ch->row, .known = &t.known };
    if (im_source_owns(is->im, about->key.type))
        tell_ask_source(&t);
    if (tell_find_readers(&t, only, &listed) == WKIM_OK && !listed.oom) {
        const struct im_event_push push = {
            .channel_type = about->key.type,
            .stored_id = about->key.id,
            .only = wk_buf_slice(&listed),
            .event = *e,
            .message_seq = t.seq,
            .not_for_visitors = t.seq && im_is_hidden_from_visitors(is, ch, t.seq),
        };
        im_fanout_event_to(is, ch, &push, listed.n ? NULL : t.members);
    }
    wk_buf_fini(&listed);
    im_members_unref(t.members);
    im_known_fini(&t.known);
    im_channel_trim(is);
    return t.narrowed;
}
