/* Creating a channel under the id of a deleted one.
 *
 * A deleted channel keeps its members and messages, so that it can be undeleted.  Whoever creates
 * the id again must not inherit them.  So the leader puts a purge into the log ahead of the new
 * flags.  These are ordinary commands, which need no feature level and leave the sequence numbers
 * as they are.
 *
 * What always holds:
 *   - A creation clears `disband` only behind a purge.  If the leader sees no deleted channel, the
 *     command keeps that flag, because a deletion may be in the log and not applied yet.
 *   - All commands are proposed in the turn in which the leader saw the deleted channel.  So even a
 *     second creation's purge precedes whatever is done in the new channel. */
#include "im/history/history.h"
#include <wkim/channel.h>
#include "im/channel/channel.h"
#include "im/flag_requests.h"

#define HISTORY_FLAGS (WKIM_CHANNEL_FLAG_HISTORY_ALL | WKIM_CHANNEL_FLAG_HISTORY_JOINED)

struct recreation {
    struct wk_call *call; /* NULL until the handler has said that it is pending */
    unsigned unanswered;
    int code; /* of the first command that failed */
};

static void recreate_step_done(struct wk_call *step)
{
    struct recreation *x = step->mark;

    if (x->code == WKIM_OK)
        x->code = step->code;
    wk_call_free(step);
    if (--x->unanswered || !x->call)
        return;
    x->call->code = x->code;
    wk_call_finish(x->call);
    wk_free(x);
}

/* A command that the slot does not take is answered at once, and then no later one is proposed. */
static void recreate_step(struct im_slot *is, struct recreation *x, enum im_op op,
                          struct wk_buf *in_take)
{
    struct wk_call *step = NULL;

    if (x->code == WKIM_OK && !in_take->oom)
        step = wk_call_new((uint16_t)op, wk_blob_copy(in_take->p, in_take->n),
                           wk_slot_shard(is->slot), recreate_step_done);
    wk_buf_fini(in_take);
    if (step) {
        step->mark = x;
        step->saves = step->settles = true; /* None waits for a hand-over or a stop. */
        x->unanswered++;
        wk_slot_send(is->slot, step);
    } else if (x->code == WKIM_OK) {
        x->code = WKIM_ENOMEM;
    }
}

static enum wk_call_result recreate(struct im_slot *is, struct wk_call *c, struct im_flags_set q,
                                    bool has_limits)
{
    struct recreation *x = wk_calloc(1, sizeof(*x));
    struct wk_buf purge = WK_BUF_INIT, limits = WK_BUF_INIT, flags = WK_BUF_INIT;

    if (!x) {
        c->code = WKIM_ENOMEM;
        return WK_CALL_DONE;
    }
    im_channel_key_encode(&purge, q.key.type, q.key.id);
    wk_buf_u8(&purge, true);
    wk_buf_u64(&purge, q.now_ms);
    recreate_step(is, x, IM_CHANNEL_DELETE, &purge);
    if (has_limits) {
        im_limits_encode(&limits, &(struct im_limits){ .key = q.key });
        recreate_step(is, x, IM_LIMITS_SET, &limits);
    }
    q.keep = 0;
    if (!(q.flags & HISTORY_FLAGS))
        q.flags |= WKIM_CHANNEL_FLAG_HISTORY_DEFAULT;
    im_flags_set_encode(&flags, &q);
    recreate_step(is, x, IM_CHANNEL_SET, &flags);
    if (x->unanswered) {
        x->call = c;
        return WK_CALL_PENDING;
    }
    c->code = x->code;
    wk_free(x);
    return WK_CALL_DONE;
}

/* Nothing is purged for a creation that would then be refused. */
static int recreate_check(const struct im_slot *is, const struct im_flags_set *q)
{
    const bool opens = q->key.type == WKIM_CHANNEL_LIVE && im_setting_after(0, q->open);

    if (opens && q->flags & WKIM_CHANNEL_FLAG_HISTORY_JOINED)
        return WKIM_EINVAL;
    return wk_slot_write_refusal(is->slot);
}

static enum wk_call_result recreate_keep_deletion(struct wk_call *c, struct im_flags_set q)
{
    struct wk_buf request = WK_BUF_INIT;

    q.keep = (q.keep & ~IM_KEEP_NOTHING_DELETED) | WKIM_CHANNEL_FLAG_DISBAND;
    im_flags_set_encode(&request, &q);
    struct wk_blob *in = request.oom ? NULL : wk_blob_copy(request.p, request.n);
    wk_buf_fini(&request);
    if (!in) {
        c->code = WKIM_ENOMEM;
        return WK_CALL_DONE;
    }
    wk_blob_unref(c->in);
    c->in = in;
    return WK_CALL_PROPOSE;
}

enum wk_call_result im_channel_set_handle(struct im_slot *is, struct wk_call *c)
{
    struct wk_row_channel row;
    struct im_flags_set q;

    /* A person channel is a user or a pair of users, so its id never passes to others here. */
    if (im_flags_set_decode(&q, wk_blob_slice(c->in)) != WKIM_OK ||
        !(q.keep & IM_KEEP_NOTHING_DELETED) || q.key.type == WKIM_CHANNEL_PERSON)
        return WK_CALL_PROPOSE;
    c->code = im_channel_row(is, q.key.type, q.key.id, &row);
    if (c->code == WKIM_OK && !row.disband)
        return recreate_keep_deletion(c, q);
    if (c->code == WKIM_OK)
        c->code = recreate_check(is, &q);
    return c->code == WKIM_OK ? recreate(is, c, q, row.keep.set != 0) : WK_CALL_DONE;
}
