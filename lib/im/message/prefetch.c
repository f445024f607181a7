/* What a SEND will read (cluster/prefetch.h).  It is too frequent for a dry run of its apply. */
#include "im/message/internal.h"
#include "im/client.h"
#include "cluster/prefetch.h"
#include "im/files/file_links.h"
#include "im/channel/load.h"
#include "im/channel/mention.h"
#include "im/channel/sent.h"
#include "im/channel/thread.h"
#include "im/channel/msgno.h"
#include "im/channel/mutes.h"
#include "im/channel/sleepers.h"
#include "im/skipped.h"

/* With more fetches under way, a class with a read budget reads on the shard and pays for it. */
#define BUDGETED_FETCHES_MAX 64

uint32_t im_receiver_parts(const struct im *im, uint8_t type)
{
    if (type == WKIM_CHANNEL_PERSON || type == WKIM_CHANNEL_AGENT)
        return 0;
    if (im_source_owns(im, type))
        return 1u << WK_LIST_SOURCE;
    return 1u << WK_LIST_SUBSCRIBER | (im->opt.clients.deny_mutes ? 0 : IM_PART_RULES);
}

struct send {
    struct im_send_head head;
    struct wk_record record;
    wkim_channel_id id;
};

/* `parts` are those of the channel that has the lists, which is returned. */
static struct im_channel *prefetch_channels(struct im_slot *is, const struct send *s,
                                            uint32_t parts)
{
    const struct wk_channel_key stored = { s->record.channel_type, s->record.channel_id };
    const struct wk_channel_key base = { s->id.channel_type, s->id.base };
    const bool has_lists = !s->id.command && !s->head.in_thread;

    if (s->record.flags & WKIM_FLAG_NO_PERSIST && !s->head.in_thread)
        return im_channel_want(is, &base, parts);
    struct im_channel *ch = im_channel_want(is, &stored, IM_PART_MSGNOS | (has_lists ? parts : 0));
    if (ch ? im_skip_may_be_due(is, ch) : is->restored.state.skip != 0)
        (void)im_skips_get(is->slot, &stored, &(struct im_skips){ 0 });
    if (ch && ch->row.has_sleepers)
        im_sleepers_prefetch(is, ch);
    if (ch && ch->last_seq)
        (void)im_msgno_prefetch(is, ch, s->record.client_msg_no);
    return has_lists ? ch : im_channel_want(is, &base, parts);
}

static bool prefetch_is_allowed(struct im_slot *is, const struct wk_quota *q)
{
    return !q->read_share ||
           (wk_prefetch_running(is->slot) < BUDGETED_FETCHES_MAX && im_budget_may_read(is, q));
}

/* A visitor may name any channel, so no list is loaded before single rows have admitted it. */
static void prefetch_for_visitor(struct im_slot *is, const struct send *s)
{
    struct im_channel *ch = prefetch_channels(is, s, 0);

    if (!ch || im_source_owns(is->im, ch->type))
        return;
    const struct wk_channel_key key = im_channel_key(ch);
    const struct im_actor actor = {
        .is = is, .ch = ch, .id = &s->id, .row = &ch->row, .uid = s->record.from_uid
    };
    if (im_may(&actor, WKIM_ACTION_SEND) == IM_PERMITTED &&
        !im_channel_want(is, &key, im_receiver_parts(is->im, ch->type)))
        ch->list_unpaid = true;
}

static void prefetch_for_user(struct im_slot *is, const struct send *s, uint32_t parts)
{
    const struct im_channel *ch = prefetch_channels(is, s, parts | IM_PART_RULES);

    if (!ch || !ch->row.open)
        return;
    const struct wk_channel_key key = im_channel_key(ch);
    (void)im_entry_get(wk_slot_store(is->slot), wk_slot_id(is->slot), &key, im_roles_of(ch),
                       s->record.from_uid, &(struct im_entry){ .role = 0 });
}

void im_send_prefetch(struct im_slot *is, wkim_slice in)
{
    struct send s;

    if (im_send_read(&s.head, &s.record, &s.id, in) != WKIM_OK)
        return;
    const uint32_t receivers = im_receiver_parts(is->im, s.id.channel_type);
    if (s.head.bits & IM_SEND_API)
        (void)prefetch_channels(is, &s, receivers);
    else if (!im_is_visitor(is->im, s.record.from_uid))
        prefetch_for_user(is, &s, receivers);
    else if (prefetch_is_allowed(is, im_quota_of_send(is->im, &s.head, &s.record)))
        prefetch_for_visitor(is, &s);
}

void im_send_peer_prefetch(struct im_slot *is, wkim_slice in)
{
    struct send s;

    if (im_send_read(&s.head, &s.record, &s.id, in) != WKIM_OK)
        return;
    const wkim_slice from = s.record.from_uid;
    const struct wk_channel_key to = { WKIM_CHANNEL_PERSON, im_addressee(&s.id, from) };
    if (!im_is_visitor(is->im, from))
        (void)im_channel_want(is, &to, IM_PART_RULES);
    else if (prefetch_is_allowed(is, im_quota_of_send(is->im, &s.head, &s.record)) &&
             im_channel_want(is, &to, 0))
        (void)im_permit_peer(is, &s.id, from, NULL);
}

void im_send_find_prefetch(struct im_slot *is, wkim_slice in)
{
    struct send s;

    if (im_send_read(&s.head, &s.record, &s.id, in) == WKIM_OK &&
        prefetch_is_allowed(is, im_quota_of_send(is->im, &s.head, &s.record)))
        (void)prefetch_channels(is, &s, 0);
}

void im_send_apply_prefetch(struct im_slot *is, wkim_slice in)
{
    struct send s;

    if (im_send_read(&s.head, &s.record, &s.id, in) != WKIM_OK)
        return;
    /* A new leader delivers the last messages again. */
    const bool delivers = !is->im->alone && wk_slot_term(is->slot);
    (void)prefetch_channels(
        is, &s, delivers || s.id.command ? im_receiver_parts(is->im, s.id.channel_type) : 0);
    im_mentions_prefetch(is, s.record.payload);
    im_replies_prefetch(is, s.record.topic);
    im_files_prefetch(is, &s.record);
    im_sent_prefetch(is, &s.record);
    if (!is->changes.loaded)
        (void)im_changes_head(wk_slot_store(is->slot), wk_slot_id(is->slot),
                              &(struct im_feed_head){ 0 });
}
