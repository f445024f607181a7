#include "im/people/people.h"

#include "im/actor.h"
#include "im/channel/channel.h"
#include "im/deliver/live.h"
#include "im/message/check.h"
#include "im/profile.h"
#include "im/update/update.h"

#define KEYS_ON_SHARD 32 /* more are read on a reader thread */

/* ---- changing -------------------------------------------------------------------------------- */

struct admission {
    struct wk_call question, *call;
    struct im_slot *is;
};

static void profiles_may_publish(struct im_slot *is, struct wk_call *c, const struct im_verdict *v,
                                 size_t n)
{
    (void)n;
    c->code = v->code;
    c->number[0] = v->why ? v->why : IM_REFUSED_NO_SUBSCRIBER;
    if (c->code == WKIM_OK)
        wk_slot_propose(is->slot, c);
    else
        wk_call_finish(c);
}

/* Only somebody who may write in a channel gives it a name or a notice.  That depends on the clock
 * and on the configuration, so the leader decides it and apply does not. */
static void profiles_propose(struct im_slot *is, struct wk_call *c)
{
    struct im_profile_change change;

    (void)im_profile_change_decode(&change, wk_blob_slice(c->in));
    const struct im_check check = { .uid = change.actor,
                                    .keys = wk_blob_slice(c->in),
                                    .n_keys = 1,
                                    .action = WKIM_ACTION_UPDATE,
                                    .then = profiles_may_publish };
    if (change.key.type == WKIM_CHANNEL_PERSON || !im_profile_has_text(&change.to))
        wk_slot_propose(is->slot, c);
    else if (im_check_start(is, c, &check) == WK_CALL_DONE)
        wk_call_finish(c);
}

static void profiles_got_actor(struct wk_call *question)
{
    struct admission *a = WK_CONTAINER(question, struct admission, question);

    a->call->code = im_actor_verdict(question);
    a->call->number[0] = question->cause;
    if (a->call->code == WKIM_OK)
        profiles_propose(a->is, a->call);
    else
        wk_call_finish(a->call);
    wk_free(a);
}

static enum wk_call_result profiles_ask_actor(struct im_slot *is, struct wk_call *c)
{
    struct im_profile_change change;

    (void)im_profile_change_decode(&change, wk_blob_slice(c->in));
    struct admission *a = wk_memdup(&(struct admission){ .call = c, .is = is }, sizeof(*a));
    if (!a) {
        c->code = WKIM_ENOMEM;
        return WK_CALL_DONE;
    }
    im_actor_ask(is->im, wk_slot_shard(is->slot), &a->question, change.actor, profiles_got_actor);
    return WK_CALL_PENDING;
}

static void profiles_got_access(struct im_slot *is, struct wk_call *c, const struct im_verdict *v,
                                size_t n)
{
    (void)n;
    c->code = v->code;
    c->number[0] = IM_REFUSED_DENIED;
    if (c->code != WKIM_OK || profiles_ask_actor(is, c) == WK_CALL_DONE)
        wk_call_finish(c);
}

enum wk_call_result im_profile_set_handle(struct im_slot *is, struct wk_call *c)
{
    const wkim_slice in = wk_blob_slice(c->in);
    struct im_profile_change change;

    if (im_profile_change_decode(&change, in) != WKIM_OK || !change.actor.n ||
        !(change.fields & IM_PROFILE_TEXTS))
        return WK_CALL_PROPOSE;
    const struct im_check check = { change.actor, in, 1, .then = profiles_got_access };
    /* Apply knows only the stored deny list. */
    return change.by_room_admin && is->im->opt.source.members ? im_check_start(is, c, &check)
                                                              : profiles_ask_actor(is, c);
}

/* The caller has checked that a user's profile is the actor's own. */
static int profiles_permit(struct im_slot *is, const struct im_profile_change *change,
                           enum im_refusal *why)
{
    struct im_channel *ch;
    struct im_members *list;

    if (!change->actor.n || change->key.type == WKIM_CHANNEL_PERSON)
        return WKIM_OK;
    int rc = im_channel_get(is, change->key.type, change->key.id, &ch);
    if (rc == WKIM_OK) /* a verdict would not say why a list is unreadable */
        rc = im_channel_list(is, ch, WK_LIST_SUBSCRIBER, &list);
    if (rc == WKIM_OK)
        rc = im_channel_list(is, ch, WK_LIST_DENY, &list);
    if (rc != WKIM_OK)
        return rc;
    *why = im_may_here(is, ch, change->actor, IM_ACTION_ADMINISTER);
    if (*why == IM_REFUSED_LIST_UNREADABLE)
        return WKIM_EIO;
    if (*why == IM_PERMITTED && ch->row.open && !change->by_room_admin)
        *why = IM_REFUSED_ROLE;
    return *why == IM_PERMITTED ? WKIM_OK : WKIM_EDENIED;
}

int im_profile_set_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct im_profile_change change;
    enum im_refusal why = IM_PERMITTED;
    int rc = im_profile_change_decode(&change, cmd->in);

    if (rc == WKIM_OK)
        rc = profiles_permit(is, &change, &why);
    if (rc == WKIM_OK)
        rc = im_profile_put(is, txn, &change);
    const bool hints = rc > 0 && cmd->op == IM_PROFILE_SET && change.key.type == WKIM_CHANNEL_GROUP;
    if (hints)
        rc = im_group_hint_put(is, txn, cmd->id, &change.key);
    if (rc < 0 && rc != WKIM_EDENIED)
        return rc;
    if (cmd->call) {
        cmd->call->code = rc < 0 ? rc : WKIM_OK;
        cmd->call->number[0] = why;
        cmd->call->stage = hints;
    }
    return WKIM_OK;
}

bool im_profile_set_applied(struct im_slot *is, const struct im_command *cmd)
{
    struct im_profile_change change;

    if (cmd->call->code != WKIM_OK || im_profile_change_decode(&change, cmd->in) != WKIM_OK)
        return true;
    if (cmd->call->stage)
        im_group_hint(is, cmd->id, &change.key, WK_LIT(",\"members\":[]"));
    im_live_announce(is, &change.key);
    return true;
}

/* ---- reading --------------------------------------------------------------------------------- */

struct query {
    struct im_profiles request;
    size_t n, guarded; /* keys; those of them that need the reader's access */
};

static int profiles_parse(struct query *q, wkim_slice in)
{
    const int rc = im_profiles_decode(&q->request, in);
    struct wk_cursor keys = wk_cursor(q->request.keys);
    struct wk_channel_key key;

    for (q->n = q->guarded = 0; wk_cursor_left(&keys) && !keys.bad; q->n++) {
        im_channel_key_decode(&keys, &key);
        if (q->request.reader.n && key.type != WKIM_CHANNEL_PERSON && q->guarded++ != q->n)
            return WKIM_EPROTO;
    }
    return keys.bad || q->n > WKIM_PROFILES_MAX ? WKIM_EPROTO : rc;
}

/* hidden: a byte for each guarded key.  It goes on after a failure, so that a prefetch finds all.
 */
static int profiles_append(struct im_slot *is, const struct query *q, wkim_slice hidden,
                           struct wk_buf *out)
{
    const wkim_slice reader = q->request.reader;
    struct wk_cursor keys = wk_cursor(q->request.keys);
    struct wk_buf row = WK_BUF_INIT;
    int failure = WKIM_OK;

    for (size_t i = 0; i < q->n; i++) {
        struct im_profile p = { .flags = 0 };
        struct wk_channel_key key;
        int rc = WKIM_OK;

        im_channel_key_decode(&keys, &key);
        if (i >= hidden.n || !hidden.p[i])
            rc = im_profile_get(wk_slot_store(is->slot), wk_slot_id(is->slot), &key, &row, &p);
        if (rc != WKIM_OK)
            failure = rc;
        if (reader.n && key.type == WKIM_CHANNEL_PERSON && !wk_slice_eq(key.id, reader))
            p.flags &= WKIM_PROFILE_NAME_LOCKED; /* it tells others that they can trust the name */
        if (out)
            im_profile_encode(out, &p);
    }
    wk_buf_fini(&row);
    return out && out->oom ? WKIM_ENOMEM : failure;
}

/* c->out arrives with the bytes for `hidden`. */
static void profiles_read(struct im_slot *is, struct wk_call *c)
{
    struct wk_buf hidden = c->out;
    struct query q;

    (void)profiles_parse(&q, wk_blob_slice(c->in));
    c->out = (struct wk_buf)WK_BUF_INIT;
    c->code = hidden.oom ? WKIM_ENOMEM : profiles_append(is, &q, wk_buf_slice(&hidden), &c->out);
    wk_buf_fini(&hidden);
}

static void profiles_checked(struct im_slot *is, struct wk_call *c, const struct im_verdict *v,
                             size_t n)
{
    for (size_t i = 0; i < n; i++) {
        wk_buf_u8(&c->out, v[i].code != WKIM_OK);
        if (v[i].code != WKIM_OK && v[i].code != WKIM_EDENIED)
            c->code = v[i].code;
    }
    if (c->code != WKIM_OK || im_read(is, c, profiles_read) == WK_CALL_DONE)
        wk_call_finish(c);
}

void im_profiles_prefetch(struct im_slot *is, wkim_slice in)
{
    struct query q;

    if (profiles_parse(&q, in) == WKIM_OK && !q.guarded && q.n <= KEYS_ON_SHARD)
        (void)profiles_append(is, &q, WK_LIT(""), NULL);
}

enum wk_call_result im_profiles_handle(struct im_slot *is, struct wk_call *c)
{
    struct query q;

    wk_buf_clear(&c->out);
    c->code = profiles_parse(&q, wk_blob_slice(c->in));
    if (c->code != WKIM_OK)
        return WK_CALL_DONE;
    if (q.guarded)
        return im_check_start(is, c,
                              &(struct im_check){ .uid = q.request.reader,
                                                  .keys = q.request.keys,
                                                  .n_keys = q.guarded,
                                                  .then = profiles_checked });
    if (q.n > KEYS_ON_SHARD)
        return im_read(is, c, profiles_read);
    c->code = profiles_append(is, &q, WK_LIT(""), &c->out);
    return WK_CALL_DONE;
}
