/* On the leader, before the log: what other slots know about a user who adds people. */
#include "im/group/internal.h"
#include <wkim/channel.h>
#include "im/charge.h"

#define QUESTIONS_AT_ONCE 32

/* Whether the actor may write to uid; about the actor, whether they may write at all. */
struct question {
    struct wk_call call;
    struct admission *admission;
    wkim_slice uid;
};

struct admission {
    struct im_slot *is;
    struct wk_call *call, charge;
    struct im_group_change r; /* borrows from call->in */
    struct wk_buf admitted;
    size_t n, asked, answered, n_admitted;
    bool asking;
    int result;
    struct question questions[];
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
    wk_buf_fini(&a->admitted);
    wk_free(a);
}

static void admit_charged(struct wk_call *c)
{
    struct admission *a = WK_CONTAINER(c, struct admission, charge);
    const int code = c->code;

    if (code == WKIM_EDENIED)
        im_refuse(a->call, im_charge_verdict(a->is->im, WK_BUDGET_NEW_CHATS, code));
    a->call->number[0] = c->number[0];
    wk_call_fini(c);
    admit_end(a, code == WKIM_EDENIED ? IM_GROUP_OVER_BUDGET : code);
}

/* The actor is among the admitted of a new group, and so pays for the group itself. */
static void admit_charge(struct admission *a)
{
    struct im *im = a->is->im;
    const struct im_charge charge = {
        .uid = a->r.actor,
        .budget = WK_BUDGET_NEW_CHATS,
        .count = a->n_admitted,
        .limit = im_quota_of(im, a->r.actor)->budgets[WK_BUDGET_NEW_CHATS]
    };

    a->r.admitted = wk_buf_slice(&a->admitted);
    if (a->admitted.oom)
        a->result = WKIM_ENOMEM;
    if (a->result == WKIM_OK && charge.count && charge.limit)
        im_charge_send(im, wk_slot_shard(a->is->slot), &a->charge, &charge, admit_charged);
    else
        admit_end(a, a->result);
}

static void admit_ask(struct admission *a);

static void admit_answered(struct wk_call *c)
{
    const struct question *q = WK_CONTAINER(c, struct question, call);
    struct admission *a = q->admission;
    const bool own = c->op == IM_CHANNEL_GET;

    if (own && c->number[1] & (WKIM_CHANNEL_FLAG_BAN | WKIM_CHANNEL_FLAG_SEND_BAN)) {
        a->result = IM_GROUP_SILENCED;
    } else if (c->code == WKIM_OK || (own && c->code == WKIM_ENOTFOUND)) {
        if (!own || a->r.action == WKIM_GROUP_CREATE) {
            wk_buf_str(&a->admitted, q->uid);
            a->n_admitted++;
        }
    } else if (c->code != WKIM_EDENIED || c->reason == WKIM_REASON_SYSTEM_ERROR ||
               c->reason == WKIM_REASON_RATE_LIMIT) {
        a->result = WKIM_EBUSY;
    }
    wk_call_fini(c);
    a->answered++;
    admit_ask(a);
}

static void admit_send(struct admission *a, struct question *q)
{
    struct wk_cluster *cluster = wk_slot_cluster(a->is->slot);
    struct wk_buf in = WK_BUF_INIT, pair = WK_BUF_INIT;
    const bool own = q == a->questions;

    wk_channel_id_put(&pair, WKIM_CHANNEL_PERSON, q->uid, a->r.actor, false);
    if (own)
        im_channel_key_encode(&in, WKIM_CHANNEL_PERSON, q->uid);
    else
        im_send_encode(&in, &(struct im_send_head){ 0 },
                       &(struct wk_record){ .channel_type = WKIM_CHANNEL_PERSON,
                                            .channel_id = wk_buf_slice(&pair),
                                            .from_uid = a->r.actor });
    wk_call_init(&q->call, own ? IM_CHANNEL_GET : IM_SEND_PEER,
                 in.oom || pair.oom ? NULL : wk_blob_copy(in.p, in.n), admit_answered);
    wk_buf_fini(&in);
    wk_buf_fini(&pair);
    q->admission = a;
    q->call.slot = wk_cluster_slot_of(cluster, q->uid);
    q->call.origin = wk_slot_shard(a->is->slot);
    if (q->call.in) {
        wk_call_send(cluster, &q->call);
    } else {
        a->result = WKIM_ENOMEM;
        a->answered++;
    }
}

/* Answers may come back while the loop runs. */
static void admit_ask(struct admission *a)
{
    if (a->asking)
        return;
    a->asking = true;
    while (a->result == WKIM_OK && a->asked < a->n && a->asked - a->answered < QUESTIONS_AT_ONCE)
        admit_send(a, &a->questions[a->asked++]);
    a->asking = false;
    if (a->answered == a->asked)
        admit_charge(a);
}

static int admit_invite(struct im_slot *is, struct wk_call *c, const struct im_channel *ch,
                        const struct im_group_change *r)
{
    size_t most = 1;
    wkim_slice uid;

    for (struct wk_cursor uids = wk_cursor(r->uids); im_uid_next(&uid, &uids);)
        most++;
    struct admission *a = wk_calloc(1, sizeof(*a) + most * sizeof(a->questions[0]));
    if (!a)
        return WKIM_ENOMEM;
    a->is = is;
    a->call = c;
    a->r = *r;
    a->questions[a->n++].uid = r->actor;
    for (struct wk_cursor uids = wk_cursor(r->uids); im_uid_next(&uid, &uids);) {
        if (!wk_slice_eq(uid, r->actor) && im_group_may_join(ch, uid))
            a->questions[a->n++].uid = uid;
    }
    admit_ask(a);
    return WKIM_OK;
}

/* A repeat is not charged again.  Its row never goes, so apply finds it too. */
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
    r->admitted = adds ? r->uids : WK_LIT("");
    if (!admit_is_repeat(is, r)) {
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
