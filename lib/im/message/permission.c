/* Who may do what: the first refusal in the order of the code decides which reason is told. */
#include "im/message/internal.h"
#include "im/client.h"
#include "im/channel/bounds.h"
#include "im/channel/channel.h"
#include "im/channel/msgno.h"
#include "im/channel/mutes.h"
#include "im/channel/waking.h"
#include "im/message/check.h"
#include "im/skipped.h"

#define NEIGHBOURS_BYTES 81920 /* read with a message: its block may end in a long one */
#define LAST_TYPE 13           /* of the channels that WuKongIM 3 has rules for */
#define VISITOR_HISTORY 200    /* the newest messages of a room, which anybody at all can read */

/* The members of a list as the data source said it, or as it is stored. */
static uint64_t permission_members(const struct im_actor *s, uint8_t list)
{
    const struct wk_row_channel *row = s->row;

    if (s->known && s->known->members)
        return s->known->lists[list] ? s->known->lists[list]->n : 0;
    return list == WK_LIST_DENY    ? row->n_deny
           : list == WK_LIST_ALLOW ? row->n_allow
                                   : row->n_subscribers;
}

static int permission_member_row(const struct im_actor *s, uint8_t list, struct wk_row_member *out)
{
    const struct wk_channel_key key = { s->id->channel_type, s->id->base };

    return wk_member_get(wk_slot_store(s->is->slot), wk_slot_id(s->is->slot), &key, list, s->uid,
                         out);
}

/* 1: on the list, 0: not, or an error.  A visitor may name any channel, and has no list loaded. */
static int permission_stored_has(const struct im_actor *s, uint8_t list)
{
    struct im_members *m;

    if (!s->ch) {
        const int rc = permission_member_row(s, list, &(struct wk_row_member){ 0 });
        return rc == WKIM_OK ? 1 : rc == WKIM_ENOTFOUND ? 0 : rc;
    }
    if (im_is_visitor(s->is->im, s->uid))
        return im_channel_look_up(s->is, s->ch, list, s->uid);
    const int rc = im_channel_list(s->is, s->ch, list, &m);
    return rc == WKIM_OK ? im_members_has(m, s->uid) : rc;
}

/* `refusal` if the sender is on the deny list, or missing from another. */
static enum im_refusal permission_check(const struct im_actor *s, uint8_t list,
                                        enum im_refusal refusal)
{
    const bool told = s->known && s->known->members;

    if (told && s->known->failed & 1u << list)
        return IM_REFUSED_SOURCE_SILENT;
    const int has = !permission_members(s, list) ? 0
                    : told                       ? im_members_has(s->known->lists[list], s->uid)
                                                 : permission_stored_has(s, list);
    if (has < 0)
        return IM_REFUSED_LIST_UNREADABLE;
    return has == (list == WK_LIST_DENY) ? refusal : IM_PERMITTED;
}

/* takes_part: the sender need not be a subscriber. */
static enum im_refusal permission_check_lists(const struct im_actor *s, bool takes_part)
{
    const bool announces = s->id->channel_type == WKIM_CHANNEL_INFO;
    enum im_refusal why = permission_check(s, WK_LIST_DENY, IM_REFUSED_DENIED);

    if (why == IM_PERMITTED && !takes_part && !announces && !s->row->open)
        why = permission_check(s, WK_LIST_SUBSCRIBER, IM_REFUSED_NO_SUBSCRIBER);
    if (why != IM_PERMITTED)
        return why;
    return permission_check(s, WK_LIST_ALLOW, /* an empty one allows all, but no announcement */
                            announces || permission_members(s, WK_LIST_ALLOW)
                                ? IM_REFUSED_NOT_ALLOWED
                                : IM_PERMITTED);
}

/* Who is stopped here is stopped by either: the operator's flag or the data source's. */
static enum im_refusal permission_check_flags(const struct im_actor *s, bool sends)
{
    const struct im_known *k = s->known;
    const bool heeds_ban = sends && !(s->trusted && s->is->im->opt.version3);

    if (sends && !s->trusted ? im_open_to_users(s->is->im, s->id->channel_type)
                             : im_open_type(s->id->channel_type))
        return im_is_deleted(s->is->im, s->id->channel_type, s->row) ? IM_REFUSED_DISBAND
                                                                     : IM_PERMITTED;
    if (heeds_ban && s->row->ban)
        return IM_REFUSED_BAN;
    if (heeds_ban && k && k->flags & IM_SOURCE_BAN)
        return IM_REFUSED_BAN_OF_SOURCE;
    if (s->row->disband)
        return IM_REFUSED_DISBAND;
    if (k && k->flags & IM_SOURCE_DISBAND)
        return IM_REFUSED_DISBAND_OF_SOURCE;
    return k && k->failed & 1u << IM_SOURCE_INFO ? IM_REFUSED_SOURCE_SILENT : IM_PERMITTED;
}

/* WuKongIM 3 has no rule for these types, so anybody may write to them.  Rooms are our own. */
static bool permission_has_no_rule(const struct im_actor *s)
{
    const struct im *im = s->is->im;
    const uint8_t type = s->id->channel_type;
    const bool is_known_to_us = type == WKIM_CHANNEL_LIVE ||
                                (type > WKIM_CHANNEL_CUSTOMER_SERVICE && type < WKIM_CHANNEL_TEMP &&
                                 type != WKIM_CHANNEL_INFO);

    return im->opt.version3 && !im->opt.clients.listed && (is_known_to_us || type > LAST_TYPE) &&
           !s->row->open && !im_is_visitor(im, s->uid);
}

/* Channels that a back-end creates. */
static bool permission_is_made(uint8_t type)
{
    return type != 0 && type != WKIM_CHANNEL_PERSON && type != WKIM_CHANNEL_TEMP &&
           !im_open_type(type);
}

/* Whether the channel's id names the user. */
static bool permission_takes_part(const struct im_actor *s)
{
    for (uint8_t i = 0; i < s->id->n_uids; i++) {
        if (wk_slice_eq(s->id->uids[i], s->uid))
            return true;
    }
    return false;
}

/* Whether the sender has to be on no list, while clients may write to every type. */
static bool permission_needs_no_list(const struct im_actor *s)
{
    const uint8_t type = s->id->channel_type;

    if (type == WKIM_CHANNEL_AGENT)
        return wkim_channel_id_peer(s->id, s->uid).n != 0;
    if (type == WKIM_CHANNEL_VISITORS)
        return wk_slice_eq(s->id->stored, s->uid);
    return type == WKIM_CHANNEL_INFO || type == WKIM_CHANNEL_CUSTOMER_SERVICE ||
           permission_has_no_rule(s);
}

bool im_chat_has_begun(const struct wk_row_channel *row, uint64_t subscribers, uint64_t last_seq)
{
    const uint64_t erased_to =
        row->hidden_to[0] > row->hidden_to[1] ? row->hidden_to[0] : row->hidden_to[1];

    /* Whoever has the uid now is a stranger to the other user. */
    if ((erased_to && last_seq <= erased_to) || (row->renewed && !row->conversations))
        return false;
    return row->exists || subscribers || last_seq;
}

/* clients.startChats.  Any other chat needs a list or the flag `open`, which the back-end sets. */
static enum im_refusal permission_check_begun(const struct im_actor *s)
{
    const struct wk_channel_key key = { s->id->channel_type, s->id->base };
    struct im_bounds bounds = { .last = s->ch ? s->ch->last_seq : 0 };

    if (!s->is->im->opt.clients.given_chats || !permission_takes_part(s))
        return IM_PERMITTED;
    if (!s->ch && im_bounds_get(s->is, &key, &bounds) != WKIM_OK)
        return IM_REFUSED_CHANNEL_UNREADABLE;
    if (im_chat_has_begun(s->row, permission_members(s, WK_LIST_SUBSCRIBER), bounds.last))
        return IM_PERMITTED;
    const bool is_unknown = s->known && s->known->failed & 1u << WK_LIST_SUBSCRIBER;
    return is_unknown ? IM_REFUSED_SOURCE_SILENT : IM_REFUSED_NOT_BEGUN;
}

static enum im_refusal permission_to_send(const struct im_actor *s)
{
    const uint8_t type = s->id->channel_type;

    if (s->is->im->opt.channels_must_exist && !s->row->exists &&
        !(s->known && s->known->members) && permission_is_made(type) && !permission_has_no_rule(s))
        return IM_REFUSED_NOT_CREATED;
    const bool has_send_ban =
        type == WKIM_CHANNEL_PERSON ? s->row->send_ban_direct : s->row->send_ban;
    if (s->trusted)
        return has_send_ban && s->is->im->opt.version3 ? IM_REFUSED_CHANNEL_SEND_BAN : IM_PERMITTED;
    if (!im_type_is_offered(s->is->im, type))
        return IM_REFUSED_CHANNEL_TYPE;
    const enum im_refusal not_begun = permission_check_begun(s);
    if (not_begun != IM_PERMITTED)
        return not_begun;
    if (type == WKIM_CHANNEL_PERSON) /* the receiver's lists are checked in the receiver's slot */
        return s->row->send_ban_direct ? IM_REFUSED_CHANNEL_SEND_BAN : IM_PERMITTED;
    if (s->row->open && im_is_visitor(s->is->im, s->uid))
        return IM_REFUSED_VISITOR_WATCHES;
    if (s->row->send_ban)
        return IM_REFUSED_CHANNEL_SEND_BAN; /* everybody: those of the open types as well */
    if (s->is->im->opt.clients.listed)
        return permission_check_lists(s, permission_takes_part(s));
    if (!permission_needs_no_list(s))
        return type == 0 ? IM_REFUSED_CHANNEL_TYPE : permission_check_lists(s, false);
    return s->is->im->opt.clients.deny_mutes ? IM_PERMITTED
                                             : permission_check(s, WK_LIST_DENY, IM_REFUSED_DENIED);
}

/* Whether it is a room or an info channel that others than its subscribers may read. */
static bool permission_is_public(const struct im_actor *s)
{
    if (s->id->channel_type == WKIM_CHANNEL_INFO)
        return s->row->allow_stranger || s->is->im->opt.clients.public_info;
    return s->row->open;
}

static enum im_refusal permission_to_read(const struct im_actor *s)
{
    if (s->id->channel_type == WKIM_CHANNEL_PERSON) /* blocking leaves the history readable */
        return permission_takes_part(s) ? IM_PERMITTED : IM_REFUSED_NO_SUBSCRIBER;
    /* The deny list is all that keeps somebody out of a room. */
    const bool only_mutes = s->is->im->opt.clients.deny_mutes && !s->row->open;
    const enum im_refusal why =
        only_mutes ? IM_PERMITTED : permission_check(s, WK_LIST_DENY, IM_REFUSED_DENIED);
    if (why != IM_PERMITTED || permission_is_public(s) || permission_takes_part(s))
        return why;
    return permission_check(s, WK_LIST_SUBSCRIBER, IM_REFUSED_NO_SUBSCRIBER);
}

static int permission_entry(const struct im_actor *a, struct im_roles roles,
                               enum wkim_action action, struct im_entry *out)
{
    const struct wk_channel_key key = { a->id->channel_type, a->id->base };
    const bool needs_no_bucket = key.type == WKIM_CHANNEL_LIVE && action == IM_ACTION_ADMINISTER;

    if (!roles.part || needs_no_bucket)
        *out = im_roles_find(roles, a->uid);
    else if (a->ch && a->ch->entries)
        *out = im_entry_of(a->ch, a->uid);
    else
        return im_entry_get(wk_slot_store(a->is->slot), wk_slot_id(a->is->slot), &key, roles,
                               a->uid, out);
    return WKIM_OK;
}

static enum im_refusal permission_of_role(const struct im_actor *a, struct im_roles roles,
                                          enum wkim_action action)
{
    struct im_entry s;

    if (permission_entry(a, roles, action, &s) != WKIM_OK)
        return IM_REFUSED_LIST_UNREADABLE;
    if (action == IM_ACTION_ADMINISTER)
        return (roles.owned || a->row->open) && s.role >= WKIM_ROLE_ADMIN ? IM_PERMITTED
                                                                          : IM_REFUSED_ROLE;
    if (s.mute_until && im_is_muted(s, im_wall_ms(a->is->im)))
        return IM_REFUSED_MUTED;
    const bool admins_only = roles.admins_send || action == IM_ACTION_PIN;
    return admins_only && s.role < WKIM_ROLE_ADMIN ? IM_REFUSED_ROLE : IM_PERMITTED;
}

static enum im_refusal permission_check_roles(const struct im_actor *a, enum wkim_action action)
{
    const struct wk_channel_key key = { a->id->channel_type, a->id->base };
    struct wk_buf row = WK_BUF_INIT;

    /* Those of a group belong to its stored members. */
    if (!im_roles_apply(key.type, a->row) || (a->known && a->known->members && !a->row->open))
        return permission_of_role(a, im_roles_from(WK_LIT("")), action);
    if (a->ch)
        return permission_of_role(a, im_roles_of(a->ch), action);
    const enum im_refusal why =
        im_roles_read(wk_slot_store(a->is->slot), wk_slot_id(a->is->slot), &key, &row) == WKIM_OK
            ? permission_of_role(a, im_roles_from(wk_buf_slice(&row)), action)
            : IM_REFUSED_LIST_UNREADABLE;
    wk_buf_fini(&row);
    return why;
}

static enum im_refusal permission_check_attributes(const struct im_actor *a)
{
    struct wk_row_member member = { 0 };
    int rc = WKIM_OK;

    if (a->ch && a->ch->lists[WK_LIST_SUBSCRIBER])
        member.attributes = im_attributes_of(a->ch, a->uid);
    else
        rc = permission_member_row(a, WK_LIST_SUBSCRIBER, &member);
    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        return IM_REFUSED_LIST_UNREADABLE;
    return member.attributes & WK_MEMBER_READ_ONLY ? IM_REFUSED_READ_ONLY : IM_PERMITTED;
}

enum im_refusal im_may(const struct im_actor *a, enum wkim_action action)
{
    enum im_refusal why = action == IM_ACTION_REPORT
                              ? IM_PERMITTED
                              : permission_check_flags(a, im_action_writes(action));

    if (why == IM_PERMITTED && action == IM_ACTION_WATCH && !a->row->open)
        return IM_REFUSED_NOT_OPEN;
    if (why == IM_PERMITTED && action != WKIM_ACTION_SEND)
        why = permission_to_read(a);
    if (why == IM_PERMITTED && action == IM_ACTION_WATCH)
        return permission_check_flags(a, true); /* last, because a ban alone expels nobody */
    if (why != IM_PERMITTED || !im_action_writes(action))
        return why;
    if (action == IM_ACTION_ADMINISTER) {
        if (a->is->im->opt.clients.deny_mutes) /* then reading has not looked at that list */
            why = permission_check(a, WK_LIST_DENY, IM_REFUSED_DENIED);
        return why == IM_PERMITTED ? permission_check_roles(a, action) : why;
    }
    why = permission_to_send(a);
    if (why == IM_PERMITTED && a->row->agent_group && !a->trusted)
        why = permission_check_attributes(a);
    return why == IM_PERMITTED && (action == IM_ACTION_PIN || (a->row->has_roles && !a->trusted))
               ? permission_check_roles(a, action)
               : why;
}

enum im_refusal im_may_here(struct im_slot *is, struct im_channel *ch, wkim_slice uid,
                            enum wkim_action action)
{
    const struct wk_channel_key key = im_channel_key(ch);
    const wkim_channel_id id = im_key_id(&key);

    return im_may(&(struct im_actor){ is, ch, &id, &ch->row, NULL, uid, false }, action);
}

int im_visitor_first_seq(struct im_slot *is, const struct wk_channel_key *key, uint64_t last_seq,
                         uint64_t *out)
{
    struct im_skips skips;

    const int rc = im_skips_get(is->slot, key, &skips);
    *out = UINT64_MAX;
    if (rc != WKIM_OK)
        return rc;
    const uint64_t hidden = im_skips_back(&skips, last_seq, VISITOR_HISTORY);
    *out = hidden ? hidden + 1 : 0;
    return WKIM_OK;
}

bool im_is_hidden_from_visitors(struct im_slot *is, const struct im_channel *ch, uint64_t seq)
{
    const struct wk_channel_key key = im_channel_key(ch);
    uint64_t first_seq;

    if (!ch->row.open || seq + VISITOR_HISTORY > ch->last_seq || im_uid_classes(is->im) == 1)
        return false;
    (void)im_visitor_first_seq(is, &key, ch->last_seq, &first_seq);
    return seq < first_seq;
}

bool im_may_anybody_read(const struct im_actor *a)
{
    return permission_check_flags(a, false) == IM_PERMITTED;
}

bool im_known_joins(const struct im_actor *a)
{
    return a->id->channel_type != WKIM_CHANNEL_INFO &&
           im_known_is_recorded(a->known, a->id->channel_type, a->row) &&
           im_known_fits(a->known->lists[WK_LIST_SUBSCRIBER]);
}

uint64_t im_erased_to(const struct wk_row_channel *row, const wkim_channel_id *id, wkim_slice uid)
{
    for (uint8_t i = 0; i < id->n_uids; i++) {
        if (row->hidden_to[i] && wk_slice_eq(id->uids[i], uid))
            return row->hidden_to[i];
    }
    return 0;
}

static int permission_first_seq(const struct im_actor *a, uint64_t *out)
{
    const struct wk_channel_key key = { a->id->channel_type, a->id->base };
    const struct im_members *told = a->known->lists[WK_LIST_SUBSCRIBER];
    struct wk_row_member member = { 0 };
    struct im_bounds bounds = { 0 };

    *out = 0;
    if (a->row->open && im_is_visitor(a->is->im, a->uid)) {
        const int rc = im_bounds_get(a->is, &key, &bounds);

        return rc == WKIM_OK ? im_visitor_first_seq(a->is, &key, bounds.last, out) : rc;
    }
    const uint64_t erased_to = im_erased_to(a->row, a->id, a->uid);
    if (erased_to) {
        *out = erased_to + 1;
        return WKIM_OK;
    }
    if (!im_history_is_joined(a->is->im, a->row) || permission_takes_part(a) || a->row->open)
        return WKIM_OK;
    int rc = permission_member_row(a, told ? WK_LIST_SOURCE : WK_LIST_SUBSCRIBER, &member);
    *out = member.join_seq;
    if (rc != WKIM_ENOTFOUND || key.type == WKIM_CHANNEL_INFO || (told && !im_known_joins(a)))
        return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
    /* The next message will record this member of the data source; a stored one has just left. */
    rc = im_bounds_get(a->is, &key, &bounds);
    *out = bounds.last + 1;
    return rc;
}

/* A refusal that only says that the lists are not known must not look final. */
int im_code_of_reason(int reason)
{
    if (wkim_err_outcome(WKIM_EDENIED, reason) == WKIM_OUTCOME_RETRY)
        return WKIM_EBUSY;
    return reason == WKIM_REASON_SUCCESS ? WKIM_OK : WKIM_EDENIED;
}

int im_may_from(const struct im_actor *a, enum wkim_action action, uint64_t *first_seq)
{
    const int rc = im_code_of_reason(im_refusal_reason(im_may(a, action)));

    return rc == WKIM_OK ? permission_first_seq(a, first_seq) : rc;
}

enum im_refusal im_permit_peer(struct im_slot *is, const wkim_channel_id *id, wkim_slice from,
                               const struct im_known *k)
{
    const wkim_slice to = im_addressee(id, from);
    uint32_t shard = wk_slot_shard(is->slot)->index;
    struct im_actor s = { .is = is, .known = k, .uid = from };

    if (im_is_system(is->im, shard, from) || im_is_system(is->im, shard, to))
        return IM_PERMITTED;
    if (im_channel_get(is, WKIM_CHANNEL_PERSON, to, &s.ch) != WKIM_OK)
        return IM_REFUSED_CHANNEL_UNREADABLE;
    s.row = &s.ch->row;
    const enum im_refusal why = permission_check(&s, WK_LIST_DENY, IM_REFUSED_DENIED_BY_PEER);
    /* Whoever answers a customer was chosen by the back-end, and is no stranger. */
    if (why != IM_PERMITTED || is->im->opt.allowlist_off_of_person || s.ch->row.allow_stranger ||
        !wkim_channel_id_peer(id, from).n)
        return why;
    return permission_check(&s, WK_LIST_ALLOW, IM_REFUSED_NOT_ALLOWED_BY_PEER);
}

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
    /* A thread has numbers of its own, and ch is its parent. */
    if (r->channel_type != ch->type &&
        im_channel_get(is, r->channel_type, r->channel_id, &ch) != WKIM_OK)
        return IM_REFUSED_CHANNEL_UNREADABLE;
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
