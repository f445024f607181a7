/* The commands. */
#include "im/group/internal.h"
#include <wkim/channel.h>
#include "im/channel/mutes.h"
#include "im/channel/sleepers.h"
#include "im/deliver/deliver.h"
#include "im/history/history.h"
#include "im/profile.h"
#include "store/uncommitted.h"

#define HINTED_MAX 10000 /* members: in a larger audience, each join would cost a fan-out */

struct change {
    struct im_roles_edit e;
    const struct im_command *cmd;
    struct im_group_change r;
    struct im_group_rules rules;
    struct wk_buf affected; /* (str uid)* */
    struct wk_buf request;  /* the row of IM_TABLE_GROUP_REQUEST */
};

static int apply_list(struct change *x, uint8_t list, uint8_t op)
{
    const struct im_list_change change = { .key = x->r.key,
                                           .list = list,
                                           .op = op,
                                           .quiet = x->r.quiet,
                                           .exact = true,
                                           .uninvites = x->rules.uninvites,
                                           .now_ms = x->r.now_ms,
                                           .uids = wk_buf_slice(&x->affected) };

    if (x->affected.oom || !x->affected.n)
        return x->affected.oom ? WKIM_ENOMEM : WKIM_OK;
    if (list == WK_LIST_DENY &&
        op == WKIM_LIST_OP_ADD) /* the removal has taken the conversations */
        return im_list_apply(x->e.is, x->e.txn, NULL, &change);
    im_kept_before_members(x->e.is, x->r.key);
    return im_list_apply(x->e.is, x->e.txn, x->cmd, &change);
}

/* Puts those of uids into x->affected for whom the action changes a list. */
static void apply_select(struct change *x, wkim_slice uids, bool ban)
{
    const bool adds = x->r.action == WKIM_GROUP_CREATE || x->r.action == WKIM_GROUP_ADD;
    const uint8_t from = x->r.action == WKIM_GROUP_UNBAN ? WK_LIST_DENY : WK_LIST_SUBSCRIBER;
    wkim_slice uid;

    for (struct wk_cursor c = wk_cursor(uids); im_uid_next(&uid, &c);) {
        if (adds && x->rules.current && x->r.actor.n && im_group_stays_out(x->e.ch, uid))
            continue;
        if (im_group_may_join(x->e.ch, uid) ? adds || ban
                                            : !adds && im_members_has(x->e.ch->lists[from], uid))
            wk_buf_str(&x->affected, uid);
    }
}

static int apply_add(struct change *x)
{
    apply_select(x, x->r.admitted, false);
    return apply_list(x, WK_LIST_SUBSCRIBER, WKIM_LIST_OP_ADD);
}

/* Unlike an ADD, it admits a user who stays out.  im_roles_settle then drops that entry. */
static int apply_join(struct change *x)
{
    if (im_group_may_join(x->e.ch, x->r.actor))
        wk_buf_str(&x->affected, x->r.actor);
    return apply_list(x, WK_LIST_SUBSCRIBER, WKIM_LIST_OP_ADD);
}

static int apply_invite(const struct change *x, wkim_slice invite)
{
    struct im_roles roles = im_roles_of(x->e.ch);

    if (!invite.n && !roles.invite.n)
        return WKIM_OK;
    roles.invite = invite;
    return im_roles_store(&x->e, roles, (struct im_entry){ .role = 0 });
}

static int apply_name(const struct change *x)
{
    struct im_profile_change change;

    if (im_profile_change_decode(&change, x->r.profile) != WKIM_OK)
        return WKIM_OK;
    change.key = x->r.key;
    const int rc = im_profile_put(x->e.is, x->e.txn, &change);
    return rc < 0 ? rc : WKIM_OK;
}

static int apply_create(struct change *x)
{
    const struct im_roles roles = { .max_members = x->r.actor.n ? IM_GROUP_MEMBERS_DEFAULT : 0 };
    const struct im_entry owner = { .uid = x->r.actor, .role = x->r.actor.n ? WKIM_ROLE_OWNER : 0 };

    x->e.ch->row = (struct wk_row_channel){ .exists = true,
                                            .has_roles = true,
                                            .history = WK_HISTORY_JOINED,
                                            .created_ms = x->r.now_ms,
                                            .updated_ms = x->r.now_ms };
    im_group_made_encode(&x->request,
                         &(struct im_group_made){ .content = x->r.content, .id = x->r.key.id });
    wk_row_put(x->e.txn, wk_slot_id(x->e.is->slot), IM_TABLE_GROUP_REQUEST, x->r.request,
               wk_buf_slice(&x->request));
    int rc = apply_add(x);
    if (rc == WKIM_OK)
        rc = apply_name(x);
    return rc == WKIM_OK ? im_roles_store(&x->e, roles, owner) : rc;
}

static int apply_remove(struct change *x, bool ban)
{
    apply_select(x, x->r.uids, ban);
    const int rc = apply_list(x, WK_LIST_SUBSCRIBER, WKIM_LIST_OP_REMOVE);
    return rc == WKIM_OK && ban ? apply_list(x, WK_LIST_DENY, WKIM_LIST_OP_ADD) : rc;
}

static int apply_stay_out(struct change *x)
{
    struct im_entry s = im_entry_of(x->e.ch, x->r.actor);
    const int rc = apply_remove(x, false);

    s.absent = x->r.ban ? IM_STAYS_OUT : 1;
    return rc == WKIM_OK ? im_roles_store(&x->e, im_roles_of(x->e.ch), s) : rc;
}

static int apply_application(struct change *x)
{
    struct im_entry s = im_entry_of(x->e.ch, x->r.actor);

    s.absent = 1;
    const int rc = im_roles_store(&x->e, im_roles_of(x->e.ch), s);
    return rc == WKIM_OK ? (int)IM_GROUP_NEEDS_APPROVAL : rc;
}

static int apply_member(struct change *x)
{
    const struct im_roles roles = im_roles_of(x->e.ch);
    const struct im_entry old = im_entry_of(x->e.ch, im_group_subject(&x->r));
    struct im_entry s = old;

    if (x->r.action == WKIM_GROUP_MUTE)
        s.mute_until = x->r.mute_until;
    else
        s.role = x->r.role;
    if (s.role == old.role && s.mute_until == old.mute_until)
        return WKIM_OK;
    if (s.role == WKIM_ROLE_OWNER && old.role != WKIM_ROLE_OWNER)
        s.mute_until = 0; /* no user could lift it */
    wk_buf_str(&x->affected, s.uid);
    return im_roles_store(&x->e, roles, s);
}

static int apply_mute_in_bucket(struct change *x)
{
    const int rc = im_mute_store(&x->e, im_group_subject(&x->r), x->r.mute_until);

    if (rc > 0)
        wk_buf_str(&x->affected, im_group_subject(&x->r));
    return rc == WKIM_ETOOBIG ? IM_GROUP_MANY_ENTRIES : rc < 0 ? rc : WKIM_OK;
}

static int apply_settings(struct change *x)
{
    struct im_roles roles = im_roles_of(x->e.ch);

    if (x->r.who_adds)
        roles.all_add = x->r.who_adds == WKIM_GROUP_ALL;
    if (x->r.who_sends)
        roles.admins_send = x->r.who_sends == WKIM_GROUP_ADMINS;
    if (x->r.max_members)
        roles.max_members = x->r.max_members;
    if (x->r.sets_url)
        roles.url = x->r.url;
    if (x->r.slow_mode && x->r.key.type == WKIM_CHANNEL_LIVE) {
        x->e.ch->row.slow_mode_s = im_setting_after(x->e.ch->row.slow_mode_s, x->r.slow_mode);
        x->e.ch->row.updated_ms = x->r.now_ms;
        im_channel_save(x->e.is, x->e.txn, x->e.ch);
    }
    if (x->r.history) {
        x->e.ch->row.history =
            x->r.history == WKIM_GROUP_HISTORY_ALL ? WK_HISTORY_ALL : WK_HISTORY_JOINED;
        x->e.ch->row.updated_ms = x->r.now_ms;
        im_sleepers_wake(x->e.is, x->e.txn, x->e.ch, x->r.now_ms);
        im_channel_save(x->e.is, x->e.txn, x->e.ch);
    }
    return im_roles_store(&x->e, roles, (struct im_entry){ .role = 0 });
}

static int apply_action(struct change *x)
{
    switch (x->r.action) {
    case WKIM_GROUP_CREATE: return apply_create(x);
    case WKIM_GROUP_ADD: return apply_add(x);
    case WKIM_GROUP_REMOVE:
    case WKIM_GROUP_LEAVE: return apply_remove(x, x->r.ban);
    case WKIM_GROUP_STAY_OUT: return apply_stay_out(x);
    case WKIM_GROUP_UNBAN:
        apply_select(x, x->r.uids, false);
        return apply_list(x, WK_LIST_DENY, WKIM_LIST_OP_REMOVE);
    case WKIM_GROUP_ROLE:
    case WKIM_GROUP_MUTE:
        return im_group_mutes_in_bucket(x->e.ch, &x->r, x->rules) ? apply_mute_in_bucket(x)
                                                                  : apply_member(x);
    case WKIM_GROUP_SETTINGS: return apply_settings(x);
    case WKIM_GROUP_INVITE: return apply_invite(x, x->r.invite);
    case WKIM_GROUP_END_INVITE: return apply_invite(x, WK_LIT(""));
    case WKIM_GROUP_JOIN: return apply_join(x);
    case WKIM_GROUP_DISBAND:
        im_kept_before_members(x->e.is, x->r.key);
        return im_channel_dissolve(x->e.is, x->e.txn, x->cmd, x->e.ch, x->r.now_ms);
    default: return WKIM_EPROTO;
    }
}

static int apply_judged(struct change *x)
{
    const bool of_users = x->r.action != WKIM_GROUP_CREATE && x->r.uids.n;
    struct im_group_change done = x->r;
    int rc = im_group_open(x->e.is, &x->r.key, &x->e.ch);

    if (rc == WKIM_OK)
        rc = im_group_judge(x->e.is, x->e.ch, &x->r, x->rules);
    if (im_group_returns(x->e.ch, &x->r, x->rules, rc))
        return apply_application(x);
    if (rc == WKIM_OK)
        rc = apply_action(x);
    if (rc != WKIM_OK || (of_users && !x->affected.n))
        return rc;
    done.uids = wk_buf_slice(&x->affected);
    if (done.action == WKIM_GROUP_JOIN)
        done.action = WKIM_GROUP_ADD;
    rc = im_roles_settle(&x->e, done.action == WKIM_GROUP_DISBAND ? NULL : &done.uids);
    return rc < 0 ? rc : im_group_notify(&x->e, x->cmd, &done, rc || done.role == WKIM_ROLE_OWNER);
}

static int apply_unless_repeated(struct change *x)
{
    const int rc = wk_uncommitted_row_get(x->e.txn, wk_slot_id(x->e.is->slot),
                                          IM_TABLE_GROUP_REQUEST, x->r.request, &x->request);
    struct im_group_made made;

    /* It passed the leader unchecked, as a repeat, and its row has been swept since. */
    if (rc == WKIM_ENOTFOUND && x->r.actor.n && !x->r.admitted.n)
        return IM_GROUP_OTHER_REQUEST;
    if (rc != WKIM_OK)
        return rc == WKIM_ENOTFOUND ? apply_judged(x) : rc;
    (void)im_group_made_decode(&made, wk_buf_slice(&x->request));
    if (made.content != x->r.content)
        return IM_GROUP_OTHER_REQUEST;
    x->r.key.id = made.id;
    return im_group_open(x->e.is, &x->r.key, &x->e.ch);
}

/* Only those who may list the bans learn of one. */
static enum im_skipped apply_why_skipped(const struct change *x, wkim_slice uid)
{
    const struct im_entry actor = im_entry_of(x->e.ch, x->r.actor);
    const bool sees_bans = !x->r.actor.n || actor.role >= WKIM_ROLE_ADMIN;

    if (sees_bans && im_members_has(x->e.ch->lists[WK_LIST_DENY], uid))
        return IM_SKIPPED_BANNED;
    return im_group_stays_out(x->e.ch, uid) ? IM_SKIPPED_STAYS_OUT : IM_SKIPPED_PRIVATE;
}

static int apply_answer(const struct change *x, struct wk_buf *out)
{
    const bool adds = x->r.action == WKIM_GROUP_CREATE || x->r.action == WKIM_GROUP_ADD;
    uint8_t causes[WKIM_GROUP_UIDS_MAX + 1];
    size_t n = 0;
    wkim_slice uid;

    wk_buf_clear(out);
    wk_buf_str(out, x->r.key.id);
    for (struct wk_cursor c = wk_cursor(x->r.uids); adds && im_uid_next(&uid, &c);) {
        if (!im_members_has(x->e.ch->lists[WK_LIST_SUBSCRIBER], uid) ||
            im_members_has(x->e.ch->lists[WK_LIST_DENY], uid)) {
            WK_ASSERT(n < sizeof(causes)); /* im_group_parse has counted them */
            wk_buf_str(out, uid);
            causes[n++] = (uint8_t)apply_why_skipped(x, uid);
        }
    }
    if (n) {
        wk_buf_str(out, WK_LIT(""));
        wk_buf_bytes(out, causes, n);
    }
    return out->oom ? WKIM_ENOMEM : WKIM_OK;
}

int im_group_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct change x = { .cmd = cmd };
    int rc = im_group_parse(&x.r, cmd->in);

    if (rc == WKIM_OK && x.r.action != WKIM_GROUP_CREATE && x.r.rules.n)
        rc = im_group_rules_decode(&x.rules, x.r.rules);
    if (rc != WKIM_OK)
        return rc;
    if (cmd->call)
        cmd->call->number[0] = 0;
    x.e = (struct im_roles_edit){ is, txn, NULL, x.r.now_ms, x.rules.accounts, x.rules.entry_rows };
    rc = x.r.action == WKIM_GROUP_CREATE ? apply_unless_repeated(&x) : apply_judged(&x);
    if (x.affected.oom || x.request.oom)
        rc = WKIM_ENOMEM;
    if (rc == WKIM_OK && cmd->call)
        rc = apply_answer(&x, &cmd->call->out);
    if (rc >= 0 && cmd->call)
        im_group_result(cmd->call, rc);
    wk_buf_fini(&x.affected);
    wk_buf_fini(&x.request);
    return rc < 0 ? rc : WKIM_OK;
}

int im_group_forget_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct im_roles_edit e = { .is = is, .txn = txn };
    struct im_group_user r;
    int rc = im_group_user_decode(&r, cmd->in);

    if (rc == WKIM_OK)
        rc = im_channel_get(is, r.key.type, r.key.id, &e.ch);
    if (rc != WKIM_OK || !e.ch->roles ||
        (r.key.type != WKIM_CHANNEL_LIVE && !im_entry_of(e.ch, r.uid).absent))
        return rc;
    const bool has_buckets = r.key.type == WKIM_CHANNEL_LIVE && im_roles_of(e.ch).part;
    if (has_buckets && (rc = im_mute_store(&e, r.uid, 0)) < 0)
        return rc;
    struct im_entry s = { .uid = r.uid, .role = WKIM_ROLE_MEMBER, .mute_until = r.mute_until };
    return im_roles_store(&e, im_roles_of(e.ch), s);
}

int im_group_list_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct im_roles_edit e = { .is = is, .txn = txn };
    struct wk_buf heir = WK_BUF_INIT;
    struct im_list_change c;
    size_t n;
    int rc = im_list_parse(&c, cmd->in, false, &n);

    if (rc == WKIM_OK)
        rc = im_channel_get(is, c.key.type, c.key.id, &e.ch);
    if (rc != WKIM_OK)
        return rc;
    const uint64_t before = e.ch->row.n_subscribers;
    rc = im_list_apply(is, txn, cmd, &c);
    /* Without roles the hint has no row, so it may depend on the configuration. */
    if (cmd->call && is->im->opt.clients.self_service && !is->im->opt.source.members &&
        c.key.type == WKIM_CHANNEL_GROUP && c.list == WK_LIST_SUBSCRIBER && before < HINTED_MAX &&
        (e.ch->row.n_subscribers != before || c.op == WKIM_LIST_OP_SET))
        cmd->call->number[0] = IM_GROUP_HINT;
    if (rc != WKIM_OK || !e.ch->roles || c.list == WK_LIST_ALLOW)
        return rc;
    e.now_ms = c.now_ms;
    e.accounts = c.accounts;
    const bool names_all = c.op == WKIM_LIST_OP_ADD || c.op == WKIM_LIST_OP_REMOVE;
    const int handed_over = im_roles_settle(&e, names_all ? &c.uids : NULL);
    if (handed_over < 0)
        return handed_over;
    wk_buf_str(&heir, im_owner_of(e.ch));
    const struct im_group_change done = { .key = c.key,
                                          .action = WKIM_GROUP_ROLE,
                                          .role = WKIM_ROLE_OWNER,
                                          .uids = wk_buf_slice(&heir),
                                          .webhook = c.webhook && handed_over };
    rc = heir.oom ? WKIM_ENOMEM : im_group_notify(&e, cmd, &done, handed_over);
    wk_buf_fini(&heir);
    return rc;
}
