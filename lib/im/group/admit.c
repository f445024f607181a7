/* On the leader, before the log: what other slots know about the actor, the invited and the heirs.
 */
#include "im/group/internal.h"
#include "im/access_requests.h"
#include "im/actor.h"
#include "im/charge.h"
#include "im/history_requests.h"
#include "im/level.h"
#include "im/message/check.h"
#include "im/relation.h"

struct admission {
    struct im_slot *is;
    struct wk_call *call, question;
    struct im_group_change r;        /* borrows from call->in */
    struct wk_buf invited, admitted; /* (str uid)* */
    uint64_t costs[WK_BUDGETS];
    uint8_t budget; /* this and the higher ones have been charged */
};

static struct im_group_rules admit_rules(const struct im *im, wkim_slice accounts)
{
    return (struct im_group_rules){ .current = true,
                                    .admins_mute = im->opt.clients.admins_mute,
                                    .accounts = accounts,
                                    .buckets = true,
                                    .applications = true,
                                    .entry_rows = true };
}

static void admit_propose(struct im_slot *is, struct wk_call *c, struct im_group_change r,
                          wkim_slice accounts)
{
    /* A racing change can make anybody the owner.  With one entry, at least the mutes count then.
     */
    const struct im_heir nobody = { .cls = IM_HEIR_UNSEEN };
    struct im_group_rules rules =
        admit_rules(is->im, accounts.n ? accounts : wk_slice(&nobody, sizeof(nobody)));
    struct wk_buf in = WK_BUF_INIT;

    if (r.action == WKIM_GROUP_CLEAR) {
        im_trim_encode(&in, &(struct im_trim){ .key = r.key, .through = r.through_seq });
        im_propose_next(is, c, IM_TRIM, &in);
        return;
    }
    rules.uninvites = r.action == WKIM_GROUP_REMOVE && im_level(is->im) >= WK_LEVEL_10;
    r.strangers_plus_1 = 0;
    r.now_ms = im_wall_ms(is->im);
    r.quiet = is->im->opt.conversations_off;
    r.webhook = im_pending_wanted(is->im, IM_PENDING_GROUP);
    if (r.action != WKIM_GROUP_CREATE)
        r.rules.n = 0; /* those of an earlier leader */
    im_group_change_encode(&in, &r);
    if (r.action != WKIM_GROUP_CREATE)
        im_group_rules_encode(&in, &rules);
    im_propose_next(is, c, c->op, &in);
}

static void admit_end(void *user, int result, wkim_slice accounts)
{
    struct admission *a = user;

    im_group_result(a->call, result);
    if (result == WKIM_OK)
        admit_propose(a->is, a->call, a->r, accounts);
    else
        wk_call_finish(a->call);
    wk_buf_fini(&a->invited);
    wk_buf_fini(&a->admitted);
    wk_free(a);
}

static void admit_charge(struct admission *a, int result);

static void admit_charged(struct wk_call *c)
{
    struct admission *a = WK_CONTAINER(c, struct admission, question);
    const int code = c->code;

    if (c->out.n) /* the second of the pair was made too */
        a->budget = WK_BUDGET_NEW_CHATS;
    if (code == WKIM_EDENIED)
        im_refuse(a->call, im_charge_verdict(a->is->im, a->budget, code));
    a->call->number[0] = c->number[0];
    wk_call_fini(c);
    admit_charge(a, code == WKIM_EDENIED ? IM_GROUP_OVER_BUDGET : code);
}

static struct im_charge admit_charge_of(const struct admission *a, uint8_t budget)
{
    const uint64_t limit = im_quota_of(a->is->im, a->r.actor)->budgets[budget];

    return (struct im_charge){
        .uid = a->r.actor, .budget = budget, .count = limit ? a->costs[budget] : 0, .limit = limit
    };
}

/* The people before the group, so that a refused group costs no new chat. */
static void admit_charge(struct admission *a, int result)
{
    struct wk_shard *shard = wk_slot_shard(a->is->slot);
    const struct im_charge chats = admit_charge_of(a, WK_BUDGET_NEW_CHATS);

    while (result == WKIM_OK && a->budget--) {
        const struct im_charge charge = admit_charge_of(a, a->budget);

        if (!charge.count)
            continue;
        if (a->budget == WK_BUDGET_GROUP_ADDS && chats.count)
            im_charge_send_pair(a->is->im, shard, &a->question, &charge, &chats, admit_charged);
        else
            im_charge_send(a->is->im, shard, &a->question, &charge, admit_charged);
        return;
    }
    admit_end(a, result, WK_LIT(""));
}

/* All of the invited, because the entry node has left out the others. */
static struct im_admitted admit_as_told(struct admission *a)
{
    struct im_admitted result = { .strangers = a->r.strangers_plus_1 - 1 };
    struct wk_cursor invited = wk_cursor(wk_buf_slice(&a->invited));

    for (wkim_slice uid; im_uid_next(&uid, &invited); result.count++)
        wk_buf_str(&a->admitted, uid);
    return result;
}

/* relations is NULL if there are no invited, or if the entry node has checked them. */
static void admit_got_relations(void *user, int code, const uint8_t *relations)
{
    struct admission *a = user;
    const bool own_budget = im_quota_of(a->is->im, a->r.actor)->budgets[WK_BUDGET_GROUP_ADDS];
    struct im_admitted added = { 0 };

    if (a->r.action == WKIM_GROUP_CREATE) {
        wk_buf_str(&a->admitted, a->r.actor);
        a->costs[WK_BUDGET_NEW_CHATS]++;
    }
    if (a->r.strangers_plus_1)
        added = admit_as_told(a);
    else if (relations)
        added = im_relations_admit(wk_buf_slice(&a->invited), relations, &a->admitted);
    a->costs[WK_BUDGET_GROUP_ADDS] += added.strangers;
    if (!own_budget)
        a->costs[WK_BUDGET_NEW_CHATS] += added.count;
    a->r.admitted = wk_buf_slice(&a->admitted);
    admit_charge(a, a->invited.oom || a->admitted.oom ? WKIM_ENOMEM : code);
}

static void admit_got_actor(struct wk_call *c)
{
    struct admission *a = WK_CONTAINER(c, struct admission, question);
    const int code = im_actor_verdict(c);

    if (code != WKIM_OK)
        admit_end(a, code == WKIM_EDENIED ? IM_GROUP_SILENCED : code, WK_LIT(""));
    else if (!a->invited.n)
        admit_got_relations(a, WKIM_OK, NULL);
    else
        im_relations_ask(a->is->im, wk_slot_shard(a->is->slot), a->r.actor,
                         wk_buf_slice(&a->invited), true, WK_LIT(""), admit_got_relations, a);
}

static void admit_got_departure(struct wk_call *c)
{
    const int result = c->code == WKIM_OK && !c->out.n ? IM_GROUP_NO_ACCESS : c->code;

    wk_call_fini(c);
    admit_end(WK_CONTAINER(c, struct admission, question), result, WK_LIT(""));
}

/* Users cannot take the owner out, so a change needs either the actor's bans or the heirs. */
static int admit_ask(struct im_slot *is, struct wk_call *c, const struct im_channel *ch,
                     const struct im_group_change *r)
{
    const bool removes = im_group_leaves(r) || r->action == WKIM_GROUP_REMOVE;
    struct admission *a = wk_malloc(sizeof(*a));
    wkim_slice uid;

    if (!a)
        return WKIM_ENOMEM;
    *a = (struct admission){ .is = is, .call = c, .r = *r, .budget = WK_BUDGETS };
    if (r->action == WKIM_GROUP_JOIN)
        a->costs[WK_BUDGET_NEW_CHATS] = im_group_may_join(ch, r->actor);
    if (r->actor.n && !im_group_leaves(r)) {
        for (struct wk_cursor uids = wk_cursor(r->admitted); im_uid_next(&uid, &uids);) {
            if (!wk_slice_eq(uid, r->actor) && im_group_may_join(ch, uid) &&
                !im_group_stays_out(ch, uid))
                wk_buf_str(&a->invited, uid);
        }
        if (r->strangers_plus_1)
            admit_got_relations(a, WKIM_OK, NULL);
        else
            im_actor_ask(is->im, wk_slot_shard(is->slot), &a->question, r->actor, admit_got_actor);
    } else if (r->action == WKIM_GROUP_STAY_OUT && !im_group_stays_out(ch, r->actor) &&
               !im_members_has(ch->lists[WK_LIST_SUBSCRIBER], r->actor)) {
        struct wk_buf in = WK_BUF_INIT;

        im_conv_hidden_encode(&in, &(struct im_conv_hidden){ .uid = r->actor, .key = r->key });
        im_ask(is->im, wk_slot_shard(is->slot), &a->question, IM_LEFT_AT,
               wk_cluster_slot_of(wk_slot_cluster(is->slot), r->actor), &in, admit_got_departure);
    } else if (im_heirs_needed(ch, removes ? r->uids : WK_LIT(""))) {
        im_heirs_ask(is, ch, r->admitted, admit_end, a);
    } else {
        admit_end(a, WKIM_OK, WK_LIT(""));
    }
    return WKIM_OK;
}

/* A repeat is not charged again. */
static bool admit_is_repeat(struct im_slot *is, const struct im_group_change *r)
{
    struct wk_buf row = WK_BUF_INIT;
    const bool found = r->action == WKIM_GROUP_CREATE &&
                       wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot),
                                  IM_TABLE_GROUP_REQUEST, r->request, &row) == WKIM_OK;

    wk_buf_fini(&row);
    return found;
}

/* WKIM_OK: the call has been taken. */
static int admit_start(struct im_slot *is, struct wk_call *c, struct im_group_change *r)
{
    const bool adds = r->action == WKIM_GROUP_CREATE || r->action == WKIM_GROUP_ADD;
    const struct im_group_rules rules = admit_rules(is->im, WK_LIT(""));
    struct im_channel *ch = NULL;

    r->now_ms = im_wall_ms(is->im);
    const bool repeat = admit_is_repeat(is, r);
    const wkim_slice checked = r->admitted;
    r->admitted = adds && !(repeat && r->actor.n) ? r->uids : WK_LIT("");
    if (repeat) {
        admit_propose(is, c, *r, WK_LIT(""));
        return WKIM_OK;
    }
    const bool starts_chat = adds || r->action == WKIM_GROUP_JOIN || r->action == WKIM_GROUP_INVITE;
    if (starts_chat && im_group_is_confined(is, r->actor))
        return IM_GROUP_STARTS_CHAT;
    int rc = im_group_open(is, &r->key, &ch);
    if (rc == WKIM_OK)
        rc = im_group_judge(is, ch, r, rules);
    if (im_group_returns(ch, r, rules, rc)) {
        admit_propose(is, c, *r, WK_LIT(""));
        return WKIM_OK;
    }
    if (rc == WKIM_OK && (adds || r->action == WKIM_GROUP_JOIN) && r->actor.n &&
        !im_type_is_offered(is->im, r->key.type))
        rc = IM_GROUP_NOT_OFFERED;
    if (r->strangers_plus_1)
        r->admitted = checked;
    return rc == WKIM_OK ? admit_ask(is, c, ch, r) : rc;
}

static void admit_checked(struct im_slot *is, struct wk_call *c, const struct im_verdict *v,
                          size_t n)
{
    struct im_group_change r;
    int rc = im_group_parse(&r, wk_blob_slice(c->in));

    if (n && v->code != WKIM_OK)
        rc = v->code == WKIM_EDENIED ? IM_GROUP_NO_ACCESS : v->code;
    if (rc == WKIM_OK)
        rc = admit_start(is, c, &r);
    im_channel_trim(is);
    if (rc == WKIM_OK)
        return;
    im_group_result(c, rc);
    wk_call_finish(c);
}

enum wk_call_result im_group_handle(struct im_slot *is, struct wk_call *c)
{
    const wkim_slice in = wk_blob_slice(c->in);
    struct im_group_change r;

    /* The judge knows only the stored deny list. */
    if (is->im->opt.source.members && im_group_parse(&r, in) == WKIM_OK && r.actor.n)
        return im_check_start(is, c, &(struct im_check){ r.actor, in, 1, .then = admit_checked });
    admit_checked(is, c, NULL, 0);
    return WK_CALL_PENDING;
}
