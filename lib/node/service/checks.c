/* A request of the client API needs its user's slot for the token, the bans and the cleared
 * position, and then usually another slot.  Asked one after the other, each costs a round trip.
 * Here each operation has a plan, which asks all that is independent in one round:
 *
 *   - A read of the user's own slot travels with the token, in one call.
 *   - A read of a channel runs beside the check, assuming that the user has cleared nothing.  If
 *     that was wrong, it is made again.
 *   - A write waits for the check, and tells its slot the result, so that it does not ask again.
 *     What else it needs to read is read beside the check.
 *
 * No answer leaves and nothing is written before the token has passed, and a token that fails ends
 * the call without waiting for the read.  All steps run on the shard of the call's slot. */
#include "node/service/checks.h"

#include "base/level.h"
#include "im/access_requests.h"
#include "im/charge.h"
#include "im/device_id.h"
#include "im/group_requests.h"
#include "im/history_requests.h"
#include "im/parent.h"
#include "im/relation.h"
#include "im/state_requests.h"
#include "im/update/update.h"
#include "node/admit.h"
#include "node/reply.h"

struct checks;
typedef void step_fn(struct checks *x);

struct plan {
    uint16_t op;
    step_fn *ask, *conclude;
};

struct checks {
    struct wk_post post;
    struct wk_api_call *api; /* NULL once it has been sent or answered */
    struct wkim_node *node;
    struct wkim_queue *queue; /* referenced, because a read may outlast the call */
    struct wk_shard *shard;
    const struct plan *plan;
    step_fn *then;    /* when the round is over */
    unsigned pending; /* questions of this round */
    struct wk_call user, channel;
    struct im_user_check check; /* borrows from `credentials` */
    struct im_user_facts facts;
    struct wk_buf invited, admitted; /* of a new group: (str uid)* */
    uint64_t strangers;              /* among the admitted */
    int relations_code;
    uint8_t credentials[];
};

static _Thread_local struct wk_caller *checks_caller;

/* ---- rounds ---------------------------------------------------------------------------------- */

static void checks_fail_call(struct wk_api_call *a, int code)
{
    a->call.code = wkim_err_retryable(code) ? code : WKIM_EDENIED;
    a->fill = NULL;
    a->token_passed = false;
    a->call.done(&a->call);
}

static struct wk_api_call *checks_release(struct checks *x)
{
    struct wk_api_call *a = x->api;

    x->api = NULL;
    return a;
}

static void checks_fail(struct checks *x, int code)
{
    checks_fail_call(checks_release(x), code);
}

/* The answer to a question becomes that of the call. */
static void checks_answer(struct checks *x, struct wk_call *question)
{
    struct wk_call *c = &checks_release(x)->call;

    c->code = question->code;
    c->reason = question->reason;
    c->cause = question->cause;
    memcpy(c->number, question->number, sizeof(c->number));
    c->out = question->out;
    question->out = (struct wk_buf)WK_BUF_INIT;
    c->done(c);
}

/* A step may ask further questions, and then names the next one.  May free x. */
static void checks_leave(struct checks *x)
{
    while (--x->pending == 0) {
        step_fn *step = x->then;

        if (!x->api) {
            wk_call_fini(&x->user);
            wk_call_fini(&x->channel);
            wk_buf_fini(&x->invited);
            wk_buf_fini(&x->admitted);
            wk_queue_unref(x->queue);
            wk_free(x);
            return;
        }
        x->pending = 1;
        x->then = x->plan->conclude;
        step(x);
    }
}

/* A node that stops does not wait for calls that begin afterwards. */
static int checks_readiness(const struct checks *x, const struct wk_blob *request)
{
    return atomic_load(&x->node->stopping) ? WKIM_ESTOPPED : request ? WKIM_OK : WKIM_ENOMEM;
}

static void checks_ask(struct checks *x, struct wk_call *c, uint16_t op, uint32_t slot,
                       struct wk_blob *in_take, void (*done)(struct wk_call *c))
{
    wk_call_fini(c);
    wk_call_init(c, op, in_take, done);
    c->slot = slot;
    c->origin = x->shard;
    c->waiting = wk_queue_waiting(x->queue);
    c->memory = wk_queue_memory(x->queue);
    c->rides = x->api->call.rides && im_op_in_log(op);
    c->code = checks_readiness(x, in_take);
    x->pending++;
    if (c->code == WKIM_OK)
        wk_call_send(x->node->cluster, c);
    else
        done(c);
}

/* Sends the call itself, with another request.  It is answered as any other from here on. */
static void checks_send(struct checks *x, struct wk_buf *in_take)
{
    struct wk_blob *in = wk_blob_take(in_take);
    const int rc = checks_readiness(x, in);

    if (rc != WKIM_OK) {
        wk_blob_unref(in);
        checks_fail(x, rc);
        return;
    }
    struct wk_call *c = &checks_release(x)->call;
    wk_blob_unref(c->in);
    c->in = in;
    c->origin = x->shard;
    wk_call_send(x->node->cluster, c);
}

static void checks_on_user(struct wk_call *c)
{
    checks_leave(WK_CONTAINER(c, struct checks, user));
}

static void checks_on_channel(struct wk_call *c)
{
    checks_leave(WK_CONTAINER(c, struct checks, channel));
}

static void checks_on_facts(struct wk_call *c)
{
    struct checks *x = WK_CONTAINER(c, struct checks, user);
    const int rc =
        c->code == WKIM_OK ? im_user_facts_decode(&x->facts, wk_buf_slice(&c->out)) : c->code;

    if (rc == WKIM_OK)
        x->api->token_passed = true;
    else
        checks_fail(x, rc);
    checks_leave(x);
}

/* conversation: whose cleared position is needed; NULL: none.  Ask it last, because it may end the
 * call before it returns. */
static void checks_ask_user(struct checks *x, const struct wk_channel_key *conversation)
{
    struct wk_buf in = WK_BUF_INIT;

    im_user_check_encode(&in, &x->check);
    if (conversation) {
        struct wk_thread_id room;
        const struct wk_channel_key chat = im_parent_key(conversation, &room);

        im_channel_key_encode(&in, chat.type, chat.id);
    }
    checks_ask(x, &x->user, IM_USER_CHECK, wk_cluster_slot_of(x->node->cluster, x->check.uid),
               wk_blob_take(&in), checks_on_facts);
}

/* This node has encoded it, so the plans need not check that it decodes. */
static wkim_slice checks_request(const struct checks *x)
{
    return wk_blob_slice(x->api->call.in);
}

/* ---- reads of the user's slot ---------------------------------------------------------------- */

static void checks_ask_with_token(struct checks *x)
{
    struct wk_buf in = WK_BUF_INIT;

    im_with_token_encode(&in, &(struct im_with_token){ .uid = x->check.uid,
                                                       .device_flag = x->check.device_flag,
                                                       .device_id = x->check.device_id,
                                                       .token = x->check.token,
                                                       .op = x->api->call.op,
                                                       .request = checks_request(x) });
    checks_ask(x, &x->user, IM_WITH_TOKEN, x->api->call.slot, wk_blob_take(&in), checks_on_user);
}

/* Only a success proves that the token has passed. */
static void checks_conclude_with_token(struct checks *x)
{
    x->api->token_passed = x->user.code == WKIM_OK;
    if (x->api->token_passed)
        checks_answer(x, &x->user);
    else
        checks_fail(x, x->user.code);
}

/* ---- reads of a channel, reactions and receipts ---------------------------------------------- */

/* Encodes the request with the facts known so far.  True: it hides what was cleared in *key. */
static bool checks_encode(const struct checks *x, struct wk_buf *out, struct wk_channel_key *key)
{
    struct im_read_as read;
    struct im_update update;

    if (x->api->call.op == IM_READ_AS) {
        (void)im_read_as_decode(&read, checks_request(x));
        struct wk_cursor at = wk_cursor(read.request);
        im_channel_key_decode(&at, key);
        read.checked = read.action == WKIM_ACTION_READ ? x->facts.deleted_seq + 1 : 0;
        im_read_as_encode(out, &read);
        return true;
    }
    (void)im_update_decode(&update, checks_request(x));
    *key = update.key;
    update.checked = x->facts.deleted_seq + 1;
    if (x->api->call.op == IM_READ_MARK)
        update.blocks_nobody = x->facts.blocks_nobody;
    im_update_encode(out, &update);
    return update.flags & IM_UPDATE_AS_USER;
}

static void checks_ask_beside(struct checks *x)
{
    struct wk_buf in = WK_BUF_INIT;
    struct wk_channel_key key;
    const bool hides = checks_encode(x, &in, &key);

    checks_ask(x, &x->channel, x->api->call.op, x->api->call.slot, wk_blob_take(&in),
               checks_on_channel);
    checks_ask_user(x, hides ? &key : NULL);
}

static void checks_send_with_facts(struct checks *x)
{
    struct wk_buf in = WK_BUF_INIT;

    (void)checks_encode(x, &in, &(struct wk_channel_key){ 0 });
    checks_send(x, &in);
}

static void checks_conclude_read(struct checks *x)
{
    if (x->facts.deleted_seq)
        checks_send_with_facts(x);
    else
        checks_answer(x, &x->channel);
}

static void checks_ask_before(struct checks *x)
{
    struct im_update update;

    (void)im_update_decode(&update, checks_request(x));
    checks_ask_user(x, update.flags & IM_UPDATE_AS_USER ? &update.key : NULL);
}

static void checks_conclude_reaction(struct checks *x)
{
    if (x->facts.send_ban)
        checks_fail(x, WKIM_EDENIED);
    else
        checks_send_with_facts(x);
}

/* ---- positions in a conversation ------------------------------------------------------------- */

static uint32_t checks_slot_of(const struct checks *x, const struct wk_channel_key *key)
{
    return im_channel_slot(x->node->cluster, key->type, key->id);
}

static void checks_ask_position(struct checks *x)
{
    struct wk_buf in = WK_BUF_INIT;
    struct im_conv_state r;

    (void)im_conv_state_decode(&r, checks_request(x));
    im_read_as_encode(&in,
                      &(struct im_read_as){ .uid = r.uid, .checked = 1, .op = IM_MESSAGE_LAST });
    im_last_encode(&in,
                   &(struct im_last){ .key = r.key, .asks_open = r.key.type == WKIM_CHANNEL_LIVE });
    checks_ask(x, &x->channel, IM_READ_AS, checks_slot_of(x, &r.key), wk_blob_take(&in),
               checks_on_channel);
    checks_ask_user(x, NULL);
}

/* Either write may have failed alone; repeating the call repairs that. */
static void checks_end_position(struct checks *x)
{
    if (x->user.code == WKIM_OK)
        x->user.code = im_receipt_code(&x->channel);
    checks_answer(x, &x->user);
}

static void checks_write_position(struct checks *x)
{
    struct wk_buf position = WK_BUF_INIT, receipt = WK_BUF_INIT;
    struct im_conv_state r;

    (void)im_conv_state_decode(&r, checks_request(x));
    if (x->channel.code != WKIM_OK || r.action == IM_CONV_CONFIGURE) {
        checks_fail(x, x->channel.code);
        return;
    }
    r.resolved = 1;
    r.last_seq = x->channel.number[0];
    r.open = x->channel.out.n;
    im_conv_state_encode(&position, &r);
    if (!im_conv_state_sets_receipt(&r) || !r.last_seq || r.open) {
        checks_send(x, &position);
        return;
    }
    im_update_encode(&receipt, &(struct im_update){ .key = r.key,
                                                    .uid = r.uid,
                                                    .seq = r.seq < r.last_seq ? r.seq : r.last_seq,
                                                    .checked = 1,
                                                    .blocks_nobody = x->facts.blocks_nobody,
                                                    .now_ms = x->shard->wall_ms });
    x->then = checks_end_position;
    checks_ask(x, &x->channel, IM_READ_MARK, checks_slot_of(x, &r.key), wk_blob_take(&receipt),
               checks_on_channel);
    checks_ask(x, &x->user, IM_CONV_STATE, x->api->call.slot, wk_blob_take(&position),
               checks_on_user);
}

/* ---- new groups ------------------------------------------------------------------------------ */

static void checks_on_relations(void *user, int code, const uint8_t *relations)
{
    struct checks *x = user;
    const wkim_slice invited = wk_buf_slice(&x->invited);

    if (relations)
        x->strangers = im_relations_admit(invited, relations, &x->admitted).strangers;
    x->relations_code = code;
    checks_leave(x);
}

static void checks_ask_invited(struct checks *x)
{
    struct im_group_change r;

    (void)im_group_change_decode(&r, checks_request(x));
    for (struct wk_cursor uids = wk_cursor(r.uids); wk_cursor_left(&uids) && !uids.bad;) {
        const wkim_slice uid = wk_cursor_str(&uids);

        if (!wk_slice_eq(uid, r.actor))
            wk_buf_str(&x->invited, uid);
    }
    if (x->invited.n && !x->invited.oom && !atomic_load(&x->node->stopping)) {
        x->pending++;
        im_relations_ask(x->node->im, x->shard, r.actor, wk_buf_slice(&x->invited), true,
                         WK_LIT(""), checks_on_relations, x);
    }
    checks_ask_user(x, NULL);
}

/* The repeat of a stored group needs no relations, so their failure is not final. */
static void checks_create_group(struct checks *x)
{
    struct wk_buf in = WK_BUF_INIT;
    struct im_group_change r;

    if (x->facts.send_ban || x->relations_code != WKIM_OK || x->invited.oom || x->admitted.oom) {
        checks_fail(x, WKIM_EDENIED);
        return;
    }
    (void)im_group_change_decode(&r, checks_request(x));
    r.admitted = wk_buf_slice(&x->admitted);
    r.strangers_plus_1 = x->strangers + 1;
    im_group_change_encode(&in, &r);
    checks_send(x, &in);
}

/* ---- the plans ------------------------------------------------------------------------------- */

static const struct plan plans[] = {
    { IM_CONV_SYNC_AS, checks_ask_with_token, checks_conclude_with_token },
    { IM_CONV_CATCH_UP, checks_ask_with_token, checks_conclude_with_token },
    { IM_CONV_SYNC_CHANNELS_AS, checks_ask_with_token, checks_conclude_with_token },
    { IM_CONV_LIST_AS, checks_ask_with_token, checks_conclude_with_token },
    { IM_CONV_UNREAD, checks_ask_with_token, checks_conclude_with_token },
    { IM_READ_AS, checks_ask_beside, checks_conclude_read },
    { IM_UPDATES, checks_ask_beside, checks_conclude_read },
    { IM_RECEIPTS, checks_ask_beside, checks_conclude_read },
    { IM_REACTION_USERS, checks_ask_beside, checks_conclude_read },
    { IM_READ_MARK, checks_ask_before, checks_send_with_facts },
    { IM_REACT, checks_ask_before, checks_conclude_reaction },
    { IM_PIN, checks_ask_before, checks_conclude_reaction },
    { IM_CONV_STATE, checks_ask_position, checks_write_position },
    { IM_GROUP_CREATE, checks_ask_invited, checks_create_group },
};

static const struct plan *checks_plan_of(uint16_t op)
{
    for (size_t i = 0; i < sizeof(plans) / sizeof(plans[0]); i++) {
        if (plans[i].op == op)
            return &plans[i];
    }
    return NULL;
}

/* Almost every check may ask a data source, which must hear nothing of a token that fails. */
bool wk_checks_are_available(const wkim_node *n, bool publishes)
{
    return !n->im->opt.source.system && !(publishes && wk_stages_enabled(n));
}

wkim_slice wk_checks_device(const wkim_node *n, wkim_slice device_id)
{
    const wkim_slice device = im_device_of(device_id);

    return device.n <= WKIM_DEVICE_ID_BYTES_MAX && wkim_node_level(n) >= WK_LEVEL_10 ? device
                                                                                     : WK_LIT("");
}

void wk_checks_begin(struct wk_caller *caller)
{
    checks_caller = caller;
}

void wk_checks_end(void)
{
    checks_caller = NULL;
}

bool wk_checks_passed(const wkim_reply *r)
{
    return r->token_passed;
}

int wk_checks_admit(uint16_t op)
{
    if (!checks_caller)
        return WKIM_OK;
    const bool first = !checks_caller->used;

    checks_caller->used = true;
    return first && checks_plan_of(op) ? WKIM_OK
                                       : wk_refuse(WKIM_EAGAIN, "the token is not checked yet");
}

static void checks_arrive(struct wk_shard *s, struct wk_post *p)
{
    (void)s;
    checks_leave(WK_CONTAINER(p, struct checks, post));
}

bool wk_checks_take(struct wk_api_call *a, bool publishes)
{
    const struct wk_caller *caller = checks_caller;

    if (!caller)
        return false;
    const wkim_slice device = wk_checks_device(a->node, caller->device_id);
    const size_t device_at = caller->uid.n + caller->token.n;
    struct checks *x = wk_checks_are_available(a->node, publishes)
                           ? wk_calloc(1, sizeof(*x) + device_at + device.n)
                           : NULL;
    if (!x) {
        checks_fail_call(a, WKIM_EDENIED);
        return true;
    }
    memcpy(x->credentials, caller->uid.p, caller->uid.n);
    memcpy(x->credentials + caller->uid.n, caller->token.p, caller->token.n);
    x->check.uid = wk_slice(x->credentials, caller->uid.n);
    x->check.token = wk_slice(x->credentials + caller->uid.n, caller->token.n);
    if (device.n)
        memcpy(x->credentials + device_at, device.p, device.n);
    x->check.device_id = wk_slice(x->credentials + device_at, device.n);
    x->check.device_flag = caller->device_flag;
    if (publishes)
        x->check.sends_limit = im_charge_for_change(a->node->im, caller->uid).limit;
    x->api = a;
    x->node = a->node;
    x->queue = wk_queue_ref(a->queue);
    x->shard = wk_cluster_shard_of(a->node->cluster, a->call.slot);
    x->plan = checks_plan_of(a->call.op);
    x->then = x->plan->ask;
    x->pending = 1;
    x->post.run = checks_arrive;
    wk_shard_post(x->shard, &x->post);
    return true;
}
