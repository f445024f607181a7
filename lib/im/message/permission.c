/* Who may send where: the first refusal in the order of the code decides which reason is told. */
#include "im/message/internal.h"
#include "im/channel/channel.h"
#include "im/channel/msgno.h"

#define NEIGHBOURS_BYTES 81920 /* read with a message: its block may end in a long one */

/* A sender and the channel whose lists decide about it. */
struct sender {
    struct im_slot *is;
    struct im_channel *ch;
    const struct im_known *k;
    wkim_slice uid;
};

/* The members of a list as the data source said it, or as it is stored. */
static uint64_t permission_members(const struct sender *s, uint8_t list)
{
    const struct wk_row_channel *row = &s->ch->row;

    if (s->k && s->k->members)
        return s->k->lists[list] ? s->k->lists[list]->n : 0;
    return list == WK_LIST_DENY    ? row->n_deny
           : list == WK_LIST_ALLOW ? row->n_allow
                                   : row->n_subscribers;
}

/* 1: on the list, 0: not, or an error.  A visitor may name any channel, and has no list loaded. */
static int permission_stored_has(const struct sender *s, uint8_t list)
{
    struct im_members *m;

    if (im_is_visitor(s->is->im, s->uid))
        return im_channel_look_up(s->is, s->ch, list, s->uid);
    const int rc = im_channel_list(s->is, s->ch, list, &m);
    return rc == WKIM_OK ? im_members_has(m, s->uid) : rc;
}

/* `refusal` if the sender is on the deny list, or missing from another. */
static enum im_refusal permission_check(const struct sender *s, uint8_t list,
                                        enum im_refusal refusal)
{
    const bool told = s->k && s->k->members;

    if (told && s->k->failed & 1u << list)
        return IM_REFUSED_SOURCE_SILENT;
    const int has = !permission_members(s, list) ? 0
                    : told                       ? im_members_has(s->k->lists[list], s->uid)
                                                 : permission_stored_has(s, list);
    if (has < 0)
        return IM_REFUSED_LIST_UNREADABLE;
    return has == (list == WK_LIST_DENY) ? refusal : IM_PERMITTED;
}

static enum im_refusal permission_check_lists(const struct sender *s)
{
    enum im_refusal why = permission_check(s, WK_LIST_DENY, IM_REFUSED_DENIED);

    if (why == IM_PERMITTED)
        why = permission_check(s, WK_LIST_SUBSCRIBER, IM_REFUSED_NO_SUBSCRIBER);
    if (why != IM_PERMITTED)
        return why;
    return permission_check(s, WK_LIST_ALLOW, /* an empty one allows all */
                            permission_members(s, WK_LIST_ALLOW) ? IM_REFUSED_NOT_ALLOWED
                                                                 : IM_PERMITTED);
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
    return permission_check_lists(&(struct sender){ is, ch, k, r->from_uid });
}

bool im_member_may_send(struct im_slot *is, struct im_channel *ch, wkim_slice uid)
{
    const struct wk_channel_key key = im_channel_key(ch);
    const wkim_channel_id id = im_key_id(&key);
    const struct wk_record r = { .channel_type = key.type, .channel_id = key.id, .from_uid = uid };

    if (im_source_owns(is->im, key.type))
        return !ch->row.ban && !ch->row.send_ban;
    return im_permit_channel(is, ch, &id, &r, false, NULL) == IM_PERMITTED;
}

enum im_refusal im_permit_peer(struct im_slot *is, wkim_slice from, wkim_slice to,
                               const struct im_known *k)
{
    uint32_t shard = wk_slot_shard(is->slot)->index;
    struct sender s = { .is = is, .k = k, .uid = from };

    if (im_is_system(is->im, shard, from) || im_is_system(is->im, shard, to))
        return IM_PERMITTED;
    if (im_channel_get(is, WKIM_CHANNEL_PERSON, to, &s.ch) != WKIM_OK)
        return IM_REFUSED_CHANNEL_UNREADABLE;
    const enum im_refusal why = permission_check(&s, WK_LIST_DENY, IM_REFUSED_DENIED_BY_PEER);
    if (why != IM_PERMITTED || is->im->opt.allowlist_off_of_person || s.ch->row.allow_stranger)
        return why;
    return permission_check(&s, WK_LIST_ALLOW, IM_REFUSED_NOT_ALLOWED_BY_PEER);
}

/* ---- the number of another sender ------------------------------------------------------------ */

struct number {
    struct im_slot *is;
    const struct im_channel *ch;
    wkim_slice no;
    bool taken;
    uint32_t twins; /* other numbers with its fingerprint */
};

/* At every candidate: apply() may have to read them all, on each replica. */
static int permission_look_at(void *arg, uint64_t seq)
{
    struct number *n = arg;
    const struct wk_channel_key key = im_channel_key(n->ch);
    struct wk_buf row = WK_BUF_INIT;
    struct wk_record old;
    int rc = wk_message_get(wk_slot_store(n->is->slot), wk_slot_id(n->is->slot), &key, seq, &row);

    im_count_read(n->is, row.n + NEIGHBOURS_BYTES);
    if (rc == WKIM_OK && wk_record_decode(&old, wk_buf_slice(&row)) == WKIM_OK) {
        const bool same = wk_slice_eq(old.client_msg_no, n->no);
        n->twins += !same;
        n->taken = same && im_owns_msgno(n->is->im, old.from_uid);
        rc = n->taken;
    }
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc; /* only apply() may forget it */
}

/* Events and repeats find a message by channel and client_msg_no, the newest first. */
enum im_refusal im_permit_msgno(struct im_slot *is, struct im_channel *ch,
                                const struct wk_record *r)
{
    struct number n = { .is = is, .ch = ch, .no = r->client_msg_no };
    const struct wk_channel_key key = im_channel_key(ch);
    struct im_anchor passed;

    if (r->flags & WKIM_FLAG_NO_PERSIST)
        return IM_PERMITTED;
    if (n.no.n && im_anchor_find(is, &key, n.no, &passed) &&
        im_owns_msgno(is->im, passed.from_uid))
        return IM_REFUSED_VISITOR_NUMBER;
    /* Also without a number: what apply() would have to load is loaded here, and paid for. */
    if (im_msgno_find(is, ch, n.no, permission_look_at, &n) < 0)
        return IM_REFUSED_CHANNEL_UNREADABLE;
    /* So many twins are no chance: they were made to hide the message behind them. */
    return n.taken || n.twins == IM_MSGNO_TRIES ? IM_REFUSED_VISITOR_NUMBER : IM_PERMITTED;
}
