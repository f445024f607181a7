/* Subscribers, allow and deny lists, and what their changes mean for conversations. */
#include "im/channel/channel.h"
#include "im/agent_requests.h"
#include "im/channel/sleepers.h"
#include "im/channel/waking.h"
#include <wkim/channel.h>
#include "im/channel/readers.h"
#include "im/channel/revision.h"
#include "im/channel/roles.h"
#include "im/level.h"
#include "im/outbox.h"
#include "im/request.h"

int im_list_parse(struct im_list_change *ch, wkim_slice in, bool source, size_t *n)
{
    struct wk_cursor c = wk_cursor(in);
    uint8_t first = source ? WK_LIST_SOURCE : WK_LIST_SUBSCRIBER;
    uint8_t last = source ? WK_LIST_SOURCE : WK_LIST_DENY;

    im_channel_key_decode(&c, &ch->key);
    ch->list = wk_cursor_u8(&c);
    ch->op_at = (size_t)(c.p - in.p);
    ch->op = wk_cursor_u8(&c);
    ch->quiet = ch->op & IM_LIST_QUIET;
    ch->exact = ch->op & IM_LIST_EXACT;
    ch->suspends = ch->op & IM_LIST_SUSPENDS;
    ch->webhook = ch->op & IM_LIST_WEBHOOK;
    ch->uninvites = ch->op & IM_LIST_UNINVITES;
    ch->op &= (uint8_t)~(IM_LIST_QUIET | IM_LIST_EXACT | IM_LIST_SUSPENDS | IM_LIST_WEBHOOK |
                         IM_LIST_UNINVITES);
    const bool tagged = wk_cursor_left(&c) && *c.p == IM_TAG && wk_cursor_u8(&c);
    ch->accounts = tagged ? wk_cursor_str(&c) : WK_LIT("");
    ch->attributes = WK_LIT("");
    ch->now_ms = wk_cursor_u64(&c);
    ch->uids = wk_cursor_rest(&c);
    if (c.bad || ch->list < first || ch->list > last)
        return WKIM_EPROTO;
    struct wk_cursor u = wk_cursor(ch->uids);
    for (*n = 0; wk_cursor_left(&u); ++*n) {
        wkim_slice uid = wk_cursor_str(&u);
        /* A blank uid must never enter the log. */
        if (u.bad || !wk_uid_fits(uid) || wk_slice_blank(uid))
            return WKIM_EPROTO;
    }
    return WKIM_OK;
}

enum wk_call_result im_list_change_handle(struct im_slot *is, struct wk_call *c)
{
    struct im_list_change ch;
    struct im_channel *channel;
    struct im_members *m;
    size_t n;

    if (im_list_parse(&ch, wk_blob_slice(c->in), c->op == IM_SOURCE_SET, &n) != WKIM_OK) {
        c->code = WKIM_EINVAL;
        return WK_CALL_DONE;
    }
    if (ch.op == WKIM_LIST_OP_SET && ch.key.type == WKIM_CHANNEL_TEMP)
        ch.quiet = true; /* who is to receive, not who takes part */
    if (ch.op == WKIM_LIST_OP_SET || ch.op == WKIM_LIST_OP_CLEAR) {
        c->code = im_channel_get(is, ch.key.type, ch.key.id, &channel);
        if (c->code == WKIM_OK)
            c->code = im_channel_list(is, channel, ch.list, &m);
        if (c->code != WKIM_OK)
            return WK_CALL_DONE;
        n += m->n;
    }
    if (n > IM_LIST_PIECE)
        return im_list_split(is, c, &ch);
    /* In the command, so that every replica writes the same rows whatever its configuration. */
    ch.quiet |= is->im->opt.conversations_off;
    c->in->p[ch.op_at] =
        (uint8_t)(ch.op | (ch.quiet ? IM_LIST_QUIET : 0) | IM_LIST_EXACT | IM_LIST_SUSPENDS);
    if (im_pending_wanted(is->im, IM_PENDING_GROUP))
        c->in->p[ch.op_at] |= IM_LIST_WEBHOOK;
    if (im_level(is->im) >= WK_LEVEL_10)
        c->in->p[ch.op_at] |= IM_LIST_UNINVITES;
    return WK_CALL_PROPOSE;
}

void im_list_count(struct wk_row_channel *row, uint8_t list, uint64_t n)
{
    if (list == WK_LIST_SUBSCRIBER)
        row->n_subscribers = n;
    else if (list == WK_LIST_ALLOW)
        row->n_allow = n;
    else if (list == WK_LIST_DENY)
        row->n_deny = n;
}

struct lists {
    struct im_slot *is;
    struct wk_txn *txn;
    struct im_channel *channel;
    const struct im_list_change *change;
    struct wk_buf added, removed; /* repeated str */
};

/* An agent reads the history from its start. */
static int list_give_attributes(struct lists *l, wkim_slice uid, size_t i,
                                struct wk_row_member *row)
{
    row->attributes = l->change->attributes.p[i];
    if (row->attributes & WK_MEMBER_AGENT) {
        row->join_seq = 0;
        im_readers_forget(l->channel);
    }
    return im_attributes_note(l->is, l->channel, uid, row->attributes);
}

static int list_add_all(struct lists *l, struct im_members **m)
{
    struct wk_cursor u = wk_cursor(l->change->uids);
    bool allow = l->change->list == WK_LIST_ALLOW && l->change->key.type == WKIM_CHANNEL_PERSON;

    for (size_t i = 0; wk_cursor_left(&u); i++) {
        wkim_slice uid = wk_cursor_str(&u);
        int rc = im_members_add(m, wk_slot_cluster(l->is->slot), uid);
        if (rc < 0)
            return rc;
        if (rc == 0)
            continue;
        wk_count(&l->is->count->members_added, 1);
        struct wk_row_member row = { .id = wk_hash64(uid.p, uid.n, l->change->list) >> 1,
                                     .created_ms = l->change->now_ms,
                                     .updated_ms = l->change->now_ms,
                                     .join_seq = l->channel->last_seq + 1 };
        if (l->change->attributes.n && (rc = list_give_attributes(l, uid, i, &row)) != WKIM_OK)
            return rc;
        wk_member_put(l->txn, wk_slot_id(l->is->slot), &l->change->key, l->change->list, uid, &row);
        im_readers_note_join(l->channel, l->change->list, uid, row.join_seq);
        IM_CHANGED(l->is, l->txn, .kind = IM_CHANGE_MEMBER, .channel = l->change->key,
                   .list = l->change->list, .uid = uid);
        /* Owners of a list may allow themselves; that makes no conversation. */
        if (!allow || !wk_slice_eq(uid, l->change->key.id))
            wk_buf_str(&l->added, uid);
    }
    return WKIM_OK;
}

static int list_remove_one(struct lists *l, struct im_members **m, wkim_slice uid)
{
    int rc = im_members_remove(m, uid);

    if (rc > 0) {
        wk_member_delete(l->txn, wk_slot_id(l->is->slot), &l->change->key, l->change->list, uid);
        IM_CHANGED(l->is, l->txn, .kind = IM_CHANGE_MEMBER, .channel = l->change->key,
                   .list = l->change->list, .uid = uid);
        /* A reader that finds the member added again must still learn that this is gone. */
        if (l->change->list == WK_LIST_SUBSCRIBER || l->change->list == WK_LIST_SOURCE)
            IM_CHANGED(l->is, l->txn, .kind = IM_CHANGE_READ, .channel = l->change->key,
                       .uid = uid);
        wk_buf_str(&l->removed, uid);
        if (l->change->list == WK_LIST_SUBSCRIBER || l->change->list == WK_LIST_SOURCE)
            rc = im_revision_forget_receipts(l->is, l->txn, &l->change->key, uid);
        if (rc >= 0 && l->change->list == WK_LIST_SUBSCRIBER)
            rc = im_attributes_note(l->is, l->channel, uid, 0);
    }
    return rc < 0 ? rc : WKIM_OK;
}

static int list_remove_listed(struct lists *l, struct im_members **m)
{
    struct wk_cursor u = wk_cursor(l->change->uids);
    int rc = WKIM_OK;

    while (rc == WKIM_OK && wk_cursor_left(&u))
        rc = list_remove_one(l, m, wk_cursor_str(&u));
    return rc;
}

/* Keep what is listed (a set keeps its members' rows and conversations), remove the rest. */
static int list_remove_others(struct lists *l, struct im_members **m)
{
    struct im_members *keep = NULL;
    struct wk_cursor u =
        wk_cursor(l->change->op == WKIM_LIST_OP_SET ? l->change->uids : wk_slice(NULL, 0));
    int rc = im_members_new(&keep);

    while (rc >= 0 && wk_cursor_left(&u))
        rc = im_members_add(&keep, wk_slot_cluster(l->is->slot), wk_cursor_str(&u));
    struct im_members *before = rc >= 0 ? im_members_ref(*m) : NULL;
    struct im_members_at at = { 0 };
    wkim_slice uid;
    while (rc >= 0 && im_members_next(before, &at, &uid)) {
        if (!im_members_has(keep, uid))
            rc = list_remove_one(l, m, uid);
    }
    im_members_unref(before);
    im_members_unref(keep);
    return rc < 0 ? rc : WKIM_OK;
}

static bool list_is_visitor(const wkim_channel_id *id, wkim_slice uid)
{
    return id->n_uids == 1 && id->channel_type != WKIM_CHANNEL_PERSON &&
           id->channel_type != WKIM_CHANNEL_AGENT && wk_slice_eq(id->uids[0], uid);
}

/* Keeps those of *uids who should have the conversation, or those who should not.  It shows
 * messages, so it is for members who are not denied.  An agent has none. */
static int list_filter(struct lists *l, struct wk_buf *uids, bool entitled)
{
    struct im_members *subscribers, *named, *denied;
    struct wk_buf kept = WK_BUF_INIT;
    struct wk_cursor u = wk_cursor(wk_buf_slice(uids));
    const wkim_channel_id id = im_key_id(&l->change->key);
    const uint8_t list = l->change->list;

    if (!uids->n)
        return WKIM_OK;
    /* A data source's members replace the stored ones, which an import may have left. */
    int rc = im_channel_list(l->is, l->channel, list == WK_LIST_DENY ? WK_LIST_SUBSCRIBER : list,
                             &subscribers);
    if (rc == WKIM_OK)
        rc = im_channel_list(l->is, l->channel, WK_LIST_SOURCE, &named);
    if (rc == WKIM_OK)
        rc = im_channel_list(l->is, l->channel, WK_LIST_DENY, &denied);
    while (rc == WKIM_OK && wk_cursor_left(&u)) {
        wkim_slice uid = wk_cursor_str(&u);
        const bool member = im_members_has(subscribers, uid) || list_is_visitor(&id, uid) ||
                            (list == WK_LIST_DENY && im_members_has(named, uid));
        const bool has_list = list == WK_LIST_SOURCE ||
                              (!im_members_has(denied, uid) &&
                               !(im_attributes_of(l->channel, uid) & WK_MEMBER_AGENT));
        if ((member && has_list) == entitled)
            wk_buf_str(&kept, uid);
    }
    wk_buf_fini(uids);
    *uids = kept;
    return kept.oom ? WKIM_ENOMEM : rc;
}

/* A set may remove and add: the removals get the second row, which comes first. */
static void list_put_effect(struct lists *l, const struct im_command *cmd, bool second,
                            uint8_t kind, const struct wk_buf *uids)
{
    const struct im_list_change *c = l->change;
    const struct im_effect_spec e = {
        .kind = kind, .key = c->key, .now_ms = c->now_ms, .read_seq = l->channel->last_seq,
        .bits = c->list == WK_LIST_ALLOW ? IM_ENSURE_PAIR | IM_ENSURE_OWNER
                : l->channel->row.has_roles ? IM_ENSURE_SHOWN : 0
    };

    if (uids->n == 0 || (c->quiet && kind == IM_EFFECT_ENSURE))
        return;
    im_outbox_put(l->is, l->txn, cmd->id | (second ? 0x8000 : 0), &e, wk_buf_slice(uids));
    if (cmd->call)
        cmd->call->stage |= second ? 2 : 1;
}

static int list_effects(struct lists *l, const struct im_command *cmd)
{
    const struct im_list_change *c = l->change;
    const bool person = c->key.type == WKIM_CHANNEL_PERSON, deny = c->list == WK_LIST_DENY;
    struct wk_buf *gain = deny ? &l->removed : &l->added, *lose = deny ? &l->added : &l->removed;

    if (c->list == WK_LIST_ALLOW && person)
        list_put_effect(l, cmd, false, IM_EFFECT_ENSURE, gain);
    /* Who may not write to a person may still be written to and must find it. */
    if (c->list == WK_LIST_ALLOW || c->key.type == WKIM_CHANNEL_LIVE || (deny && person))
        return WKIM_OK;
    int rc = c->exact || deny ? list_filter(l, gain, true) : WKIM_OK;
    if (rc == WKIM_OK && c->exact && !deny)
        rc = list_filter(l, lose, false);
    /* Below feature level 3, a change of the deny list has one row, as in release 0.2.0. */
    const bool two_rows = c->exact || !deny;
    list_put_effect(l, cmd, two_rows, deny && c->suspends ? IM_EFFECT_SUSPEND : IM_EFFECT_REMOVE,
                    lose);
    if (two_rows || !lose->n)
        list_put_effect(l, cmd, false, IM_EFFECT_ENSURE, gain);
    return rc;
}

int im_list_change_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct im_list_change c;
    size_t n;

    if (im_list_parse(&c, cmd->in, cmd->op == IM_SOURCE_SET, &n) != WKIM_OK)
        return WKIM_EPROTO;
    return im_list_apply(is, txn, cmd, &c);
}

int im_list_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd,
                  const struct im_list_change *change)
{
    const struct im_list_change c = *change;
    struct lists l = { .is = is, .txn = txn, .change = &c };
    struct im_members *m;

    int rc = im_channel_get(is, c.key.type, c.key.id, &l.channel);
    if (rc == WKIM_OK)
        rc = im_channel_list(is, l.channel, c.list, &m);
    if (rc != WKIM_OK)
        return rc;
    if (l.channel->row.agent_group && c.list == WK_LIST_SUBSCRIBER && c.op == WKIM_LIST_OP_ADD &&
        !im_members_have_room(m, c.uids, IM_AGENT_GROUP_MEMBERS_MAX, SIZE_MAX)) {
        if (cmd && cmd->call)
            cmd->call->code = WKIM_ETOOBIG;
        return WKIM_OK;
    }
    struct im_members **slot = &l.channel->lists[c.list];
    if (c.op == WKIM_LIST_OP_SET || c.op == WKIM_LIST_OP_CLEAR)
        rc = list_remove_others(&l, slot);
    if (rc == WKIM_OK && c.op == WKIM_LIST_OP_REMOVE)
        rc = list_remove_listed(&l, slot);
    if (rc == WKIM_OK && (c.op == WKIM_LIST_OP_ADD || c.op == WKIM_LIST_OP_SET))
        rc = list_add_all(&l, slot);
    if (c.list == WK_LIST_SOURCE)
        l.channel->source_serial = 0; /* an erasure removes members that the source still names */
    if (rc == WKIM_OK && (l.added.oom || l.removed.oom))
        rc = WKIM_ENOMEM;
    if (rc == WKIM_OK && c.uninvites && c.list == WK_LIST_SUBSCRIBER && l.removed.n)
        rc = im_roles_uninvite(&(struct im_roles_edit){ .is = is, .txn = txn, .ch = l.channel },
                               wk_buf_slice(&l.removed));
    if (rc == WKIM_OK) {
        struct wk_row_channel *row = &l.channel->row;
        im_list_count(row, c.list, (*slot)->n);
        row->members_version++;
        row->updated_ms = c.now_ms;
        if (c.list == WK_LIST_SUBSCRIBER && c.op == WKIM_LIST_OP_ADD)
            row->exists = true;
        im_sleepers_wake(is, txn, l.channel, c.now_ms);
        im_channel_save(is, txn, l.channel);
        rc = cmd ? list_effects(&l, cmd) : WKIM_OK;
    }
    wk_buf_fini(&l.added);
    wk_buf_fini(&l.removed);
    return rc;
}

struct get_list {
    struct wk_buf *out;
    uint32_t limit, n;
    uint64_t join_seq;
    bool more;
};

static int list_get_row(void *arg, wkim_slice uid, const struct wk_row_member *row)
{
    struct get_list *g = arg;

    if (g->n == g->limit) {
        g->more = true;
        return 1;
    }
    g->n++;
    g->join_seq = row->join_seq;
    im_row_a(g->out, uid, row->id, row->created_ms, row->updated_ms);
    return 0;
}

static void list_get_read(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    struct wk_channel_key key;
    struct get_list g = { .out = &c->out };

    im_channel_key_decode(&cur, &key);
    uint8_t list = wk_cursor_u8(&cur);
    wkim_slice after = wk_cursor_str(&cur);
    g.limit = wk_cursor_u32(&cur);
    if (g.limit == 0 || g.limit > WK_LIST_UIDS_MAX)
        g.limit = WK_LIST_UIDS_MAX;
    if (cur.bad || list < WK_LIST_SUBSCRIBER || list > WK_LIST_DENY) {
        c->code = WKIM_EINVAL;
        return;
    }
    int rc = wk_member_scan(wk_slot_store(is->slot), wk_slot_id(is->slot), &key, list, after,
                            list_get_row, &g);
    c->code = rc < 0 ? rc : WKIM_OK;
    c->number[0] = g.join_seq;
    c->number[1] = g.more;
}

enum wk_call_result im_list_get_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read(is, c, list_get_read);
}

static void list_has_read(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    struct wk_channel_key key;
    struct wk_row_member row;

    im_channel_key_decode(&cur, &key);
    const uint8_t list = wk_cursor_u8(&cur);
    const wkim_slice uid = wk_cursor_str(&cur);
    const int rc = cur.bad || list < WK_LIST_SUBSCRIBER || list > WK_LIST_DENY
                       ? WKIM_EINVAL
                       : wk_member_get(wk_slot_store(is->slot), c->slot, &key, list, uid, &row);
    if (rc == WKIM_OK)
        im_row_a(&c->out, uid, row.id, row.created_ms, row.updated_ms);
    c->code = rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

enum wk_call_result im_list_has_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read_small(is, c, WK_LIT(""), list_has_read, NULL);
}
