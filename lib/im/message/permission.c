/* Who may send where: the first refusal in the order of the code decides which reason is told. */
#include "im/message/internal.h"
#include "im/channel/channel.h"

/* The list as the data source said it, or as it is stored.  NULL: nobody is on it. */
static enum im_refusal permission_list_of(struct im_slot *is, struct im_channel *ch, uint8_t list,
                                          uint64_t stored, const struct im_known *k,
                                          struct im_members **out)
{
    *out = NULL;
    if (k && k->members) {
        *out = k->lists[list];
        return k->failed & 1u << list ? IM_REFUSED_SOURCE_SILENT : IM_PERMITTED;
    }
    if (!stored || im_channel_list(is, ch, list, out) == WKIM_OK)
        return IM_PERMITTED;
    return IM_REFUSED_LIST_UNREADABLE;
}

static enum im_refusal permission_check_lists(struct im_slot *is, struct im_channel *ch,
                                              wkim_slice uid, const struct im_known *k)
{
    struct im_members *m;
    enum im_refusal why = permission_list_of(is, ch, WK_LIST_DENY, ch->row.n_deny, k, &m);

    if (why != IM_PERMITTED)
        return why;
    if (m && im_members_has(m, uid))
        return IM_REFUSED_DENIED;
    why = permission_list_of(is, ch, WK_LIST_SUBSCRIBER, 1, k, &m);
    if (why != IM_PERMITTED)
        return why;
    if (!m || !im_members_has(m, uid))
        return IM_REFUSED_NO_SUBSCRIBER;
    why = permission_list_of(is, ch, WK_LIST_ALLOW, ch->row.n_allow, k, &m);
    if (why != IM_PERMITTED)
        return why;
    return m && m->n && !im_members_has(m, uid) ? IM_REFUSED_NOT_ALLOWED : IM_PERMITTED;
}

/* Who is stopped here is stopped by either: the operator's flag or the data source's. */
static enum im_refusal permission_check_flags(const struct im_channel *ch, const struct im_known *k)
{
    if (ch->row.ban)
        return IM_REFUSED_BAN;
    if (k && k->flags & IM_SOURCE_BAN)
        return IM_REFUSED_BAN_OF_SOURCE;
    if (ch->row.disband)
        return IM_REFUSED_DISBAND;
    if (k && k->flags & IM_SOURCE_DISBAND)
        return IM_REFUSED_DISBAND_OF_SOURCE;
    return k && k->failed & 1u << IM_SOURCE_INFO ? IM_REFUSED_SOURCE_SILENT : IM_PERMITTED;
}

/* Channels that a back-end creates. */
static bool permission_is_made(uint8_t type)
{
    return type != 0 && type != WKIM_CHANNEL_PERSON && type != WKIM_CHANNEL_TEMP &&
           !im_open_type(type);
}

enum im_refusal im_permit_channel(struct im_slot *is, struct im_channel *ch,
                                  const wkim_channel_id *id, const struct wk_record *r, bool api,
                                  const struct im_known *k)
{
    enum im_refusal why =
        im_open_type(r->channel_type) ? IM_PERMITTED : permission_check_flags(ch, k);

    if (why != IM_PERMITTED)
        return why;
    if (is->im->opt.channels_must_exist && !ch->row.exists && !(k && k->members) &&
        permission_is_made(r->channel_type))
        return IM_REFUSED_NOT_CREATED;
    bool trusted = api || im_is_system(is->im, wk_slot_shard(is->slot)->index, r->from_uid);
    if (ch->row.send_ban && !trusted && r->channel_type != WKIM_CHANNEL_PERSON)
        return IM_REFUSED_CHANNEL_SEND_BAN; /* everybody: those of the open types as well */
    if (r->channel_type == WKIM_CHANNEL_INFO || r->channel_type == WKIM_CHANNEL_CUSTOMER_SERVICE)
        return IM_PERMITTED;
    if (r->channel_type == WKIM_CHANNEL_AGENT && wkim_channel_id_peer(id, r->from_uid).n)
        return IM_PERMITTED;
    if (r->channel_type == WKIM_CHANNEL_VISITORS && wk_slice_eq(r->channel_id, r->from_uid))
        return IM_PERMITTED;
    if (trusted)
        return IM_PERMITTED;
    if (r->channel_type == WKIM_CHANNEL_PERSON)
        return IM_PERMITTED; /* the receiver's lists were checked in the receiver's slot */
    if (r->channel_type == 0)
        return IM_REFUSED_CHANNEL_TYPE;
    return permission_check_lists(is, ch, r->from_uid, k);
}

enum im_refusal im_permit_peer(struct im_slot *is, wkim_slice from, wkim_slice to,
                               const struct im_known *k)
{
    uint32_t shard = wk_slot_shard(is->slot)->index;
    struct im_channel *ch;
    struct im_members *m;

    if (im_is_system(is->im, shard, from) || im_is_system(is->im, shard, to))
        return IM_PERMITTED;
    if (im_channel_get(is, WKIM_CHANNEL_PERSON, to, &ch) != WKIM_OK)
        return IM_REFUSED_CHANNEL_UNREADABLE;
    enum im_refusal why = permission_list_of(is, ch, WK_LIST_DENY, ch->row.n_deny, k, &m);
    if (why != IM_PERMITTED)
        return why;
    if (m && im_members_has(m, from))
        return IM_REFUSED_DENIED_BY_PEER;
    if (is->im->opt.allowlist_off_of_person || ch->row.allow_stranger)
        return IM_PERMITTED;
    why = permission_list_of(is, ch, WK_LIST_ALLOW, 1, k, &m);
    if (why != IM_PERMITTED)
        return why;
    return m && im_members_has(m, from) ? IM_PERMITTED : IM_REFUSED_NOT_ALLOWED_BY_PEER;
}
