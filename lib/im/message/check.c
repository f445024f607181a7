#include "im/message/check.h"
#include "im/actor.h"
#include "im/channel/thread_channels.h"
#include "im/client.h"
#include "im/message/internal.h"

#define QUESTIONS_AT_ONCE 4 /* to the data source, whose queue SENDs share */
#define CHANNELS_QUICK 32

/* The questions to other slots.  They come first, so that the verdict is fresh when it is used. */
enum step { STEP_DELETED, STEP_USER, STEP_PEER, STEPS };

/* A thread is judged as its parent, and then by its root. */
struct im_asked_thread {
    struct wk_channel_key key;
    struct wk_thread_id id;
};

struct checking {
    struct im_check check;
    struct im_slot *is;
    struct wk_call *call;
    struct wk_call other;
    unsigned step;
    uint64_t deleted_seq;
    size_t asked, answered;
    bool asking, trusted, if_known;
    struct im_verdict *verdicts;
    struct im_source_ask asks[];
};

static void check_free(struct checking *x, size_t n_keys)
{
    for (size_t i = 0; i < n_keys; i++) {
        im_known_fini(&x->asks[i].known);
        wk_free(x->asks[i].thread);
    }
    wk_free(x->verdicts);
    wk_free(x);
}

static void check_end(struct im_slot *is, struct wk_call *c)
{
    struct checking *x = c->mark;

    if (c->code == WKIM_OK)
        x->check.then(is, c, x->verdicts, x->check.n_keys);
    else
        wk_call_finish(c);
    check_free(x, x->check.n_keys);
}

/* Turns the verdict on a parent into that on its thread. */
static int check_judge_thread(struct im_slot *is, const struct wk_channel_key *thread,
                              struct im_verdict *v)
{
    const int visible = im_thread_is_visible(is, thread, v->first_seq);

    v->first_seq = v->pinned_from = visible > 0 ? 1 : INT64_MAX;
    v->erased_to = 0;
    return visible < 0 ? visible : WKIM_OK;
}

static int check_judge(const struct checking *x, const struct im_source_ask *ask,
                       struct im_verdict *v)
{
    const wkim_channel_id id = im_key_id(&ask->key);
    struct wk_row_channel row = { 0 };
    const struct im_actor actor = { .is = x->is,
                                    .id = &id,
                                    .row = &row,
                                    .known = &ask->known,
                                    .uid = x->check.uid,
                                    .trusted = x->trusted };

    if (ask->call.code != WKIM_OK)
        return WKIM_EBUSY;
    if (id.command ||
        (id.channel_type == WKIM_CHANNEL_PERSON && !wkim_channel_id_peer(&id, actor.uid).n))
        return WKIM_EDENIED;
    int rc = wk_channel_get(wk_slot_store(x->is->slot), wk_slot_id(x->is->slot), &ask->key, &row);
    if (rc == WKIM_OK || rc == WKIM_ENOTFOUND)
        rc = im_may_from(&actor, x->check.action, &v->first_seq);
    if (rc == WKIM_OK && x->if_known)
        rc = im_code_of_reason(im_refusal_reason(im_privacy_check(x->is, &id, actor.uid)));
    if (rc == WKIM_EDENIED && im_action_writes(x->check.action))
        v->why = (uint16_t)im_may(&actor, x->check.action);
    v->erased_to = im_erased_to(&row, &id, actor.uid);
    const uint64_t cleared = x->deleted_seq > v->erased_to ? x->deleted_seq : v->erased_to;
    if (v->first_seq <= cleared)
        v->first_seq = cleared + 1;
    /* A room has no join position: its first_seq is the limit for anonymous viewers. */
    v->pinned_from = row.open ? v->first_seq : cleared + 1;
    v->from_source = ask->known.lists[WK_LIST_SUBSCRIBER];
    v->open = row.open;
    v->members = v->from_source ? v->from_source->n : row.n_subscribers;
    return rc == WKIM_OK && ask->thread ? check_judge_thread(x->is, &ask->thread->key, v) : rc;
}

int im_check_stored(struct im_slot *is, const struct wk_channel_key *key, wkim_slice uid,
                    uint64_t *first_seq)
{
    const struct checking x = { .check = { .uid = uid, .action = WKIM_ACTION_READ }, .is = is };
    struct im_verdict v = { .first_seq = 0 };
    const int rc = im_is_thread(key) ? WKIM_EDENIED
                                     : check_judge(&x, &(struct im_source_ask){ .key = *key }, &v);

    *first_seq = v.first_seq;
    return rc;
}

int im_check_cached(struct im_slot *is, const struct wk_channel_key *key, wkim_slice uid)
{
    static const int questions[] = { IM_SOURCE_SUBSCRIBERS, IM_SOURCE_DENY, IM_SOURCE_INFO };
    const struct im_options *o = &is->im->opt;
    const wkim_channel_id id = im_key_id(key);
    const uint32_t slot = wk_slot_id(is->slot);
    const struct im_asker who = { o->source.mark(o->user, wk_slot_shard(is->slot)->index),
                                  im_quota_of(is->im, uid)->cls };
    const size_t n = o->source.info && !im_open_type(key->type) ? 3 : 2;
    struct im_known known = { .members = true };
    int rc = id.command || im_is_thread(key) ? WKIM_EDENIED : WKIM_OK;

    for (const int *q = questions; rc == WKIM_OK && q < questions + n; q++) {
        struct im_source_known got = { 0 };
        if (!o->source.knows(o->user, slot, *q, key->type, id.base) ||
            o->source.get(o->user, slot, *q, key->type, id.base, &who, &got) != WKIM_OK)
            rc = WKIM_EAGAIN;
        else if (*q == IM_SOURCE_INFO)
            known.flags = got.flags;
        else
            known.lists[*q] = got.members;
    }
    const struct im_actor actor = {
        .is = is, .id = &id, .row = &(struct wk_row_channel){ 0 }, .known = &known, .uid = uid
    };
    if (rc == WKIM_OK)
        rc = im_code_of_reason(im_refusal_reason(im_may(&actor, WKIM_ACTION_READ)));
    im_known_fini(&known);
    const bool may_be_open = key->type == WKIM_CHANNEL_LIVE || key->type == WKIM_CHANNEL_INFO;
    return rc == WKIM_EDENIED && may_be_open ? WKIM_EAGAIN : rc;
}

bool im_check_row_is_neutral(const struct im *im, const struct wk_row_channel *row)
{
    return !row->disband && !row->hidden_to[0] && !row->hidden_to[1] &&
           !im_history_is_joined(im, row);
}

/* From the store, so that cold channels evict no busy ones. */
static void check_read(struct im_slot *is, struct wk_call *c)
{
    struct checking *x = c->mark;
    (void)is;

    for (size_t i = 0; i < x->check.n_keys; i++) {
        x->verdicts[i] = (struct im_verdict){ .first_seq = 0 };
        x->verdicts[i].code = check_judge(x, &x->asks[i], &x->verdicts[i]);
    }
}

/* Answers from the cache come back while the loop runs. */
static void check_ask_source(struct checking *x)
{
    struct im_slot *is = x->is;
    struct wk_call *c = x->call;

    if (x->asking)
        return;
    x->asking = true;
    if (!is->leads && !is->im->alone)
        c->code = WKIM_ENOTLEADER;
    while (c->code == WKIM_OK && x->asked < x->check.n_keys &&
           x->asked - x->answered < QUESTIONS_AT_ONCE)
        im_source_ask(is, &x->asks[x->asked++]);
    x->asking = false;
    if (x->answered < x->asked)
        return;
    x->trusted = im_is_system(is->im, wk_slot_shard(is->slot)->index, x->check.uid);
    if (c->code != WKIM_OK ||
        (x->check.n_keys > CHANNELS_QUICK
             ? im_read_for_user(is, c, x->check.uid, true, check_read, check_end)
             : im_read_small(is, c, x->check.uid, check_read, check_end)) == WK_CALL_DONE)
        check_end(is, c);
}

static void check_source_answered(struct wk_call *c)
{
    struct checking *x = c->mark;

    if (c->code == WKIM_ENOTLEADER)
        x->call->code = c->code;
    x->answered++;
    check_ask_source(x);
}

/* Writes the question of a step, for the slot of *whom.  Returns its operation, or 0 for none. */
static uint16_t check_question(const struct checking *x, unsigned step, struct wk_buf *in,
                               wkim_slice *whom)
{
    const struct wk_channel_key key = x->asks[0].key;
    const wkim_channel_id id = im_key_id(&key);
    const wkim_slice uid = *whom = x->check.uid;

    if (step != STEP_PEER && x->check.checked)
        return 0;
    if (step == STEP_DELETED && (x->check.hide_deleted || x->check.asks_ban)) {
        im_conv_hidden_encode(in, &(struct im_conv_hidden){ .uid = uid, .key = key });
        return IM_CONV_HIDDEN;
    }
    if (step == STEP_DELETED || !im_action_writes(x->check.action))
        return 0;
    if (step == STEP_USER)
        return IM_CHANNEL_GET;
    *whom = im_addressee(&id, uid);
    if (!whom->n)
        return 0;
    const struct wk_record r = { .channel_type = key.type, .channel_id = key.id, .from_uid = uid };
    im_send_encode(in, &(struct im_send_head){ 0 }, &r);
    return IM_SEND_PEER;
}

static void check_slot_answered(struct wk_call *c);

static void check_ask_slots(struct checking *x)
{
    struct wk_cluster *cluster = wk_slot_cluster(x->is->slot);
    struct wk_buf in = WK_BUF_INIT;
    wkim_slice whom = WK_LIT("");
    uint16_t op = 0;

    while (!op && x->step < STEPS)
        op = check_question(x, x->step++, &in, &whom);
    if (!op)
        check_ask_source(x);
    else if (op == IM_CHANNEL_GET)
        im_actor_ask(x->is->im, wk_slot_shard(x->is->slot), &x->other, whom, check_slot_answered);
    else
        im_ask(x->is->im, wk_slot_shard(x->is->slot), &x->other, op,
               wk_cluster_slot_of(cluster, whom), &in, check_slot_answered);
}

static void check_slot_answered(struct wk_call *c)
{
    struct checking *x = WK_CONTAINER(c, struct checking, other);
    int rc = c->code == WKIM_EDENIED ? im_code_of_reason(c->reason) : c->code;

    if (c->op == IM_CONV_HIDDEN && x->check.hide_deleted)
        x->deleted_seq = c->number[0];
    if (c->op == IM_CONV_HIDDEN && rc == WKIM_OK && c->number[1])
        rc = WKIM_EDENIED;
    if (c->op == IM_SEND_PEER)
        x->if_known = c->number[1];
    if (c->op == IM_CHANNEL_GET)
        rc = im_actor_verdict(c);
    wk_call_fini(c);
    x->verdicts[0].code = rc;
    if (rc == WKIM_OK)
        check_ask_slots(x);
    else
        check_end(x->is, x->call);
}

/* Returns false without memory. */
static bool check_turn_to_parent(struct im_source_ask *ask)
{
    if (!im_is_thread(&ask->key))
        return true;
    ask->thread = wk_malloc(sizeof(*ask->thread));
    if (!ask->thread)
        return false;
    ask->thread->key = ask->key;
    ask->key = im_parent_key(&ask->thread->key, &ask->thread->id);
    return true;
}

enum wk_call_result im_check_start(struct im_slot *is, struct wk_call *c,
                                   const struct im_check *check)
{
    struct checking *x = wk_calloc(1, sizeof(*x) + check->n_keys * sizeof(x->asks[0]));
    struct im_verdict *verdicts = wk_calloc(check->n_keys, sizeof(*verdicts));
    struct wk_cursor keys = wk_cursor(check->keys);
    bool has_memory = x && verdicts;

    for (size_t i = 0; has_memory && i < check->n_keys; i++) {
        struct im_source_ask *ask = &x->asks[i];
        wk_call_init(&ask->call, IM_ACCESS, NULL, check_source_answered);
        ask->call.mark = x;
        ask->uid = check->uid;
        ask->action = check->action;
        im_channel_key_decode(&keys, &ask->key);
        has_memory = check_turn_to_parent(ask);
    }
    if (!has_memory || keys.bad) {
        if (x)
            check_free(x, check->n_keys);
        wk_free(verdicts);
        c->code = keys.bad ? WKIM_EPROTO : WKIM_ENOMEM;
        return WK_CALL_DONE;
    }
    x->check = *check;
    x->deleted_seq = check->hide_deleted && check->checked ? check->checked - 1 : 0;
    x->is = is;
    x->call = c;
    x->verdicts = verdicts;
    c->mark = x;
    check_ask_slots(x);
    return WK_CALL_PENDING;
}
