/* On the leader, before the log: what other slots know about a user who adds people. */
#include "im/group/internal.h"
#include <wkim/channel.h>
#include "im/charge.h"
#include "im/relation.h"

struct admission {
    struct im_slot *is;
    struct wk_call *call, question;
    struct im_group_change r;        /* borrows from call->in */
    struct wk_buf invited, admitted; /* (str uid)* */
};

static void admit_propose(struct im_slot *is, struct wk_call *c, struct im_group_change r)
{
    struct wk_buf in = WK_BUF_INIT;

    r.now_ms = im_wall_ms(is->im);
    r.quiet = is->im->opt.conversations_off;
    r.webhook = im_pending_wanted(is->im, IM_PENDING_GROUP);
    im_group_change_encode(&in, &r);
    im_propose_next(is, c, c->op, &in);
}

static void admit_end(struct admission *a, int result)
{
    im_group_result(a->call, result);
    if (result == WKIM_OK)
        admit_propose(a->is, a->call, a->r);
    else
        wk_call_finish(a->call);
    wk_buf_fini(&a->invited);
    wk_buf_fini(&a->admitted);
    wk_free(a);
}

static void admit_charged(struct wk_call *c)
{
    struct admission *a = WK_CONTAINER(c, struct admission, question);
    const int code = c->code;

    if (code == WKIM_EDENIED)
        im_refuse(a->call, im_charge_verdict(a->is->im, WK_BUDGET_NEW_CHATS, code));
    a->call->number[0] = c->number[0];
    wk_call_fini(c);
    admit_end(a, code == WKIM_EDENIED ? IM_GROUP_OVER_BUDGET : code);
}

static void admit_got_relations(void *user, int code, const uint8_t *relations)
{
    struct admission *a = user;
    struct im *im = a->is->im;
    struct wk_cursor invited = wk_cursor(wk_buf_slice(&a->invited));
    struct im_charge charge = { .uid = a->r.actor, .budget = WK_BUDGET_NEW_CHATS };
    wkim_slice uid;

    charge.limit = im_quota_of(im, a->r.actor)->budgets[WK_BUDGET_NEW_CHATS];
    if (a->r.action == WKIM_GROUP_CREATE) {
        wk_buf_str(&a->admitted, a->r.actor);
        charge.count++;
    }
    for (size_t i = 0; relations && im_uid_next(&uid, &invited); i++) {
        if (im_relation_admits(relations[i])) {
            wk_buf_str(&a->admitted, uid);
            charge.count++;
        }
    }
    a->r.admitted = wk_buf_slice(&a->admitted);
    if (a->invited.oom || a->admitted.oom)
        code = WKIM_ENOMEM;
    if (code == WKIM_OK && charge.count && charge.limit)
        im_charge_send(im, wk_slot_shard(a->is->slot), &a->question, &charge, admit_charged);
    else
        admit_end(a, code);
}

static void admit_got_flags(struct wk_call *c)
{
    struct admission *a = WK_CONTAINER(c, struct admission, question);
    const bool banned = c->number[1] & (WKIM_CHANNEL_FLAG_BAN | WKIM_CHANNEL_FLAG_SEND_BAN);
    const int code = c->code == WKIM_ENOTFOUND ? WKIM_OK : c->code;

    wk_call_fini(c);
    if (code != WKIM_OK || banned)
        admit_end(a, code != WKIM_OK ? code : IM_GROUP_SILENCED);
    else if (!a->invited.n)
        admit_got_relations(a, WKIM_OK, NULL);
    else
        im_relations_ask(a->is->im, wk_slot_shard(a->is->slot), a->r.actor,
                         wk_buf_slice(&a->invited), true, admit_got_relations, a);
}

static int admit_invite(struct im_slot *is, struct wk_call *c, const struct im_channel *ch,
                        const struct im_group_change *r)
{
    struct admission *a = wk_malloc(sizeof(*a));
    struct wk_buf in = WK_BUF_INIT;
    wkim_slice uid;

    im_channel_key_encode(&in, WKIM_CHANNEL_PERSON, r->actor);
    struct wk_blob *blob = a && !in.oom ? wk_blob_copy(in.p, in.n) : NULL;
    wk_buf_fini(&in);
    if (!blob) {
        wk_free(a);
        return WKIM_ENOMEM;
    }
    *a = (struct admission){ .is = is, .call = c, .r = *r };
    for (struct wk_cursor uids = wk_cursor(r->uids); im_uid_next(&uid, &uids);) {
        if (!wk_slice_eq(uid, r->actor) && im_group_may_join(ch, uid))
            wk_buf_str(&a->invited, uid);
    }
    wk_call_init(&a->question, IM_CHANNEL_GET, blob, admit_got_flags);
    a->question.slot = wk_cluster_slot_of(wk_slot_cluster(is->slot), r->actor);
    a->question.origin = wk_slot_shard(is->slot);
    wk_call_send(wk_slot_cluster(is->slot), &a->question);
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
    struct im_channel *ch;

    r->now_ms = im_wall_ms(is->im);
    const bool repeat = admit_is_repeat(is, r);
    r->admitted = adds && !(repeat && r->actor.n) ? r->uids : WK_LIT("");
    if (!repeat) {
        int rc = im_group_open(is, &r->key, &ch);

        if (rc == WKIM_OK)
            rc = im_group_judge(is, ch, r);
        if (rc != WKIM_OK)
            return rc;
        if (adds && r->actor.n)
            return im_type_is_offered(is->im, r->key.type) ? admit_invite(is, c, ch, r)
                                                           : IM_GROUP_NOT_OFFERED;
    }
    admit_propose(is, c, *r);
    return WKIM_OK;
}

enum wk_call_result im_group_handle(struct im_slot *is, struct wk_call *c)
{
    struct im_group_change r;
    int rc = im_group_parse(&r, wk_blob_slice(c->in));

    if (rc == WKIM_OK)
        rc = admit_start(is, c, &r);
    im_channel_trim(is);
    if (rc == WKIM_OK)
        return WK_CALL_PENDING;
    im_group_result(c, rc);
    return WK_CALL_DONE;
}
