/* Admits IM_CONV_STATE on the leader of the user's slot.  It asks the channel's slot for access
 * and for the last sequence number.  A read first sets its receipt there: if that works, its answer
 * settles both questions.  For the client API, the entry node has done both
 * (node/service/checks.h). */
#include "im/update/update.h"
#include "im/access_requests.h"
#include "im/actor.h"
#include "im/channel/channel.h"
#include "im/charge.h"
#include "im/history_requests.h"
#include "im/state_requests.h"

struct admission {
    struct wk_call question;
    struct wk_call *call;
    struct im_slot *is;
    struct im_conv_state request; /* borrows from call->in */
    int receipt_code;             /* reported unless access is denied or the channel is empty */
};

static void conversation_end(struct admission *a, int code)
{
    struct wk_buf in = WK_BUF_INIT;

    a->call->code = code;
    if (code == WKIM_OK) {
        a->request.resolved = 0;
        a->request.now_ms = im_wall_ms(a->is->im);
        im_conv_state_encode(&in, &a->request);
        im_propose_next(a->is, a->call, IM_CONV_STATE, &in);
    } else {
        wk_call_finish(a->call);
    }
    wk_call_fini(&a->question);
    wk_free(a);
}

static void conversation_ask(struct admission *a, enum im_op op, struct wk_buf *in_take,
                             void (*answered)(struct wk_call *question))
{
    wk_call_fini(&a->question);
    im_ask(a->is->im, wk_slot_shard(a->is->slot), &a->question, (uint16_t)op,
           im_channel_slot(a->is->im->opt.cluster, a->request.key.type, a->request.key.id), in_take,
           answered);
}

static void conversation_charged(struct wk_call *q)
{
    struct admission *a = WK_CONTAINER(q, struct admission, question);

    if (q->code == WKIM_EDENIED)
        im_refuse(a->call, im_charge_verdict(a->is->im, WK_BUDGET_EMPTY_CHATS, q->code));
    a->call->number[0] = q->number[0];
    conversation_end(a, q->code);
}

static void conversation_find(struct im_slot *is, struct wk_call *c)
{
    const struct admission *a = c->mark;

    c->code = wk_conversation_get(wk_slot_store(is->slot), c->slot, a->request.uid, &a->request.key,
                                  &(struct wk_row_conversation){ 0 });
}

/* Settings make a row for any channel that a user cares to name. */
static void conversation_charge_if_new(struct im_slot *is, struct wk_call *c)
{
    struct admission *a = c->mark;
    struct im_charge one = { .uid = a->request.uid, .budget = WK_BUDGET_EMPTY_CHATS, .count = 1 };

    one.limit = im_quota_of(is->im, one.uid)->budgets[one.budget];
    wk_call_fini(&a->question);
    if (c->code == WKIM_ENOTFOUND)
        im_charge_send(is->im, wk_slot_shard(is->slot), &a->question, &one, conversation_charged);
    else
        conversation_end(a, c->code);
}

static void conversation_got_last(struct wk_call *q)
{
    struct admission *a = WK_CONTAINER(q, struct admission, question);

    a->request.last_seq = q->number[0];
    a->request.open = q->out.n;
    a->call->mark = a;
    if (q->code != WKIM_OK || q->number[0] || !a->request.enforce ||
        a->request.action != IM_CONV_CONFIGURE ||
        !im_quota_of(a->is->im, a->request.uid)->budgets[WK_BUDGET_EMPTY_CHATS])
        conversation_end(a, q->code == WKIM_OK && q->number[0] ? a->receipt_code : q->code);
    else if (im_read_small(a->is, a->call, a->request.uid, conversation_find,
                           conversation_charge_if_new) == WK_CALL_DONE)
        conversation_end(a, a->call->code);
}

static void conversation_ask_last(struct admission *a)
{
    struct wk_buf in = WK_BUF_INIT;

    im_last_encode(&in, &(struct im_last){ .key = a->request.key,
                                           .asks_open = a->request.key.type == WKIM_CHANNEL_LIVE });
    conversation_ask(a, IM_MESSAGE_LAST, &in, conversation_got_last);
}

static void conversation_got_access(struct wk_call *q)
{
    struct admission *a = WK_CONTAINER(q, struct admission, question);
    struct im_access_item access = { .error = 0 };
    const int rc =
        q->code == WKIM_OK ? im_access_item_decode(&access, wk_buf_slice(&q->out)) : q->code;

    if (rc == WKIM_OK && !access.error)
        conversation_ask_last(a);
    else
        conversation_end(a, rc == WKIM_OK ? -access.error : rc);
}

static void conversation_ask_access(struct admission *a)
{
    struct wk_buf in = WK_BUF_INIT;

    if (!a->request.enforce) {
        conversation_ask_last(a);
        return;
    }
    im_access_encode(&in, &(struct im_access){ .uid = a->request.uid });
    im_channel_key_encode(&in, a->request.key.type, a->request.key.id);
    conversation_ask(a, IM_ACCESS, &in, conversation_got_access);
}

int im_receipt_code(const struct wk_call *mark)
{
    const uint64_t refusal = mark->number[1];
    const bool has_none = refusal == IM_UPDATE_NO_ACCESS || refusal == IM_UPDATE_CHANNEL_LARGE;

    return has_none ? WKIM_OK : mark->code;
}

static void conversation_got_receipt(struct wk_call *q)
{
    struct admission *a = WK_CONTAINER(q, struct admission, question);
    struct wk_cursor answer = wk_cursor(wk_buf_slice(&q->out));

    (void)wk_cursor_bytes(&answer, 4 * sizeof(uint64_t)); /* as of any update */
    a->request.last_seq = wk_cursor_u64(&answer);
    a->receipt_code = im_receipt_code(q);
    if (q->code == WKIM_OK ? !answer.bad : wkim_err_retryable(q->code))
        conversation_end(a, q->code);
    else
        conversation_ask_access(a);
}

enum wk_call_result im_conv_state_handle(struct im_slot *is, struct wk_call *c)
{
    struct admission *a = wk_calloc(1, sizeof(*a));
    struct wk_buf in = WK_BUF_INIT;

    c->code = a ? im_conv_state_decode(&a->request, wk_blob_slice(c->in)) : WKIM_ENOMEM;
    if (c->code != WKIM_OK) {
        wk_free(a);
        return WK_CALL_DONE;
    }
    a->call = c;
    a->is = is;
    if (a->request.resolved) {
        conversation_end(a, WKIM_OK);
    } else if (im_conv_state_sets_receipt(&a->request)) {
        const struct im_channel *own =
            im_channel_peek(is, &(struct wk_channel_key){ WKIM_CHANNEL_PERSON, a->request.uid });

        im_update_encode(&in, &(struct im_update){ .key = a->request.key,
                                                   .uid = a->request.uid,
                                                   .seq = a->request.seq,
                                                   .checked = 1, /* by im_conv_check_ban */
                                                   .blocks_nobody = own && !own->row.n_deny,
                                                   .now_ms = im_wall_ms(is->im) });
        conversation_ask(a, IM_READ_MARK, &in, conversation_got_receipt);
    } else {
        conversation_ask_access(a);
    }
    return WK_CALL_PENDING;
}
