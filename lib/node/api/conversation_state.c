/* The calls of wkim/conversation.h for settings, clearing, reading and the unread total. */
#include "node/api/target.h"
#include "im/refusal.h"
#include "im/state_requests.h"
#include "node/service/checks.h"

#define YEAR_2017_S 1500000000
#define ALL_FIELDS (WKIM_CONVERSATION_MUTE | WKIM_CONVERSATION_PIN | WKIM_CONVERSATION_EXTRA)

const wkim_conversation_settings *wkim_reply_conversation_settings(const wkim_reply *r, size_t i)
{
    WK_REMOTE_PART(i);
    return wkim_reply_conversation(r, i) ? &r->settings[i] : NULL;
}

const wkim_mention *wkim_reply_conversation_mention(const wkim_reply *r, size_t i)
{
    WK_REMOTE_PART(i);
    return wkim_reply_conversation(r, i) ? &r->mentions[i] : NULL;
}

const wkim_unread_total *wkim_reply_unread_total(const wkim_reply *r)
{
    WK_REMOTE_PART(0);
    return r->answer == WK_ANSWER_UNREAD_TOTAL ? &r->u.unread_total : NULL;
}

static int state_ready(const wkim_node *n, wkim_slice uid)
{
    const int rc = wk_api_ready_uid(n, uid);

    if (rc == WKIM_OK && !wkim_config_int(n->cfg, "conversation.on"))
        return wk_refuse(WKIM_EINVAL, "conversations are switched off (conversation.on)");
    return rc;
}

/* A time before 2017 was meant as a duration.  1 is the customary "long ago". */
int wk_api_check_mute(int64_t until)
{
    const bool is_duration = until > 1 && until < YEAR_2017_S;

    if (until < WKIM_MUTE_ALWAYS)
        return wk_refuse(WKIM_EINVAL, "mute_until must be a Unix time, 0 (off) or -1 (always)");
    if (is_duration)
        return wk_refuse(WKIM_EINVAL,
                         "mute_until must be a Unix time, 0 (off) or -1 (always), not a duration");
    return WKIM_OK;
}

static int state_check_settings(const wkim_conversation_change *c)
{
    if (!c->fields || c->fields & ~ALL_FIELDS)
        return wk_refuse(WKIM_EINVAL, "name one or more of mute_until, pinned and extra");
    if (c->fields & WKIM_CONVERSATION_MUTE && wk_api_check_mute(c->mute_until) != WKIM_OK)
        return WKIM_EINVAL;
    const int rc = wk_api_check_given("extra", c->extra.p, c->extra.n);
    return rc == WKIM_OK ? wk_api_check_bytes("extra", c->extra.n, WKIM_CONVERSATION_EXTRA_MAX)
                         : rc;
}

/* A time between 2017 and 2106 in milliseconds, microseconds or nanoseconds means that moment.
 * Other large numbers stay: programs use them for "always". */
int64_t wk_api_seconds(int64_t time)
{
    for (int64_t unit = 1000; unit <= 1000000000; unit *= 1000)
        if (time / unit >= YEAR_2017_S && time / unit <= UINT32_MAX)
            return (time + unit - 1) / unit;
    return time;
}

static void state_fill(struct wk_api_call *a, struct wkim_reply *r)
{
    if (a->call.code == WKIM_EDENIED && a->call.cause == IM_REFUSED_EMPTY_CHATS)
        wk_api_fill_over_budget(a, r);
    else if (a->call.code == WKIM_EDENIED)
        r->refusal = "channel_not_accessible";
}

static int state_send(wkim_node *n, enum im_conv_action action,
                      const wkim_conversation_change *given, wkim_queue *q, uint64_t tag)
{
    wkim_conversation_change c;
    struct wk_api_target t;
    int rc = WK_SIZED_IN(&c, given, "wkim_conversation_change");

    if (rc == WKIM_OK)
        rc = state_ready(n, c.uid);
    if (rc == WKIM_OK && action == IM_CONV_CONFIGURE)
        rc = state_check_settings(&c);
    if (rc == WKIM_OK && !c.channel_type)
        rc = wk_refuse(WKIM_EINVAL, "channel_type is required");
    if (rc == WKIM_OK)
        rc = wk_api_target(&t, n, c.channel_type, c.channel_id, c.uid);
    if (rc != WKIM_OK)
        return rc;
    wkim_channel_id id;
    wkim_channel_id_read(&id, t.key.type, t.key.id);
    const bool foreign = t.key.type == WKIM_CHANNEL_PERSON && !wkim_channel_id_peer(&id, c.uid).n;
    const bool enforce = c.enforce != WKIM_ENFORCE_OFF;
    if ((id.command || foreign) && !enforce) { /* the access rule has its own refusal */
        wk_buf_fini(&t.id);
        return wk_refuse(WKIM_EINVAL, "channel_id is a command channel, or a pair without uid");
    }
    const struct im_conv_state r = { .uid = c.uid,
                                     .key = t.key,
                                     .action = (uint8_t)action,
                                     .seq = c.message_seq,
                                     .enforce = enforce,
                                     .fields = c.fields,
                                     .mute_until = (uint64_t)wk_api_seconds(c.mute_until),
                                     .pinned = c.pinned != 0,
                                     .extra = action == IM_CONV_CONFIGURE ? c.extra : WK_LIT("") };
    im_conv_state_encode(&t.request, &r);
    wk_buf_fini(&t.id);
    struct wk_api_call *a = NULL;
    rc =
        wk_api_prepare(&a, n, IM_CONV_STATE, wk_api_slot(n, c.uid), &t.request, WK_LIT(""), q, tag);
    if (!a)
        return rc;
    a->layout = WK_REPLY_NONE;
    a->fill = state_fill;
    a->call.rides = c.can_wait != 0;
    if (!wk_checks_take(a, false))
        wk_call_send(n->cluster, &a->call);
    return WKIM_OK;
}

int wkim_conversation_configure(wkim_node *n, const wkim_conversation_change *c, wkim_queue *q,
                                uint64_t tag)
{
    WK_REMOTE_WRITE(&c);
    return state_send(n, IM_CONV_CONFIGURE, c, q, tag);
}

int wkim_conversation_clear(wkim_node *n, const wkim_conversation_change *c, wkim_queue *q,
                            uint64_t tag)
{
    WK_REMOTE_WRITE(&c);
    return state_send(n, IM_CONV_CLEAR_TO, c, q, tag);
}

int wkim_conversation_read(wkim_node *n, const wkim_conversation_change *c, wkim_queue *q,
                           uint64_t tag)
{
    WK_REMOTE_WRITE(&c);
    return state_send(n, IM_CONV_READ_TO, c, q, tag);
}

static void state_fill_total(struct wk_api_call *a, struct wkim_reply *r)
{
    struct im_conv_total sum;
    (void)a;

    if (r->code != WKIM_OK)
        return;
    if (im_conv_total_decode(&sum, wk_buf_slice(&r->bytes)) == WKIM_OK)
        WK_REPLY_ANSWER(r, UNREAD_TOTAL, unread_total, .total = sum.total, .muted = sum.muted,
                        .partial = sum.partial);
    else
        wk_reply_result(r, WKIM_EPROTO, 0);
}

int wkim_conversation_unread_total(wkim_node *n, wkim_slice uid, int enforce, wkim_queue *q,
                                   uint64_t tag)
{
    WK_REMOTE_READ(&uid, &enforce);
    struct wk_buf in = WK_BUF_INIT;
    const int rc = state_ready(n, uid);

    if (rc != WKIM_OK)
        return rc;
    im_conv_unread_encode(
        &in, &(struct im_conv_unread){ .uid = uid, .enforce = enforce != WKIM_ENFORCE_OFF });
    return wk_api_send(n, IM_CONV_UNREAD, wk_api_slot(n, uid), &in, WK_REPLY_NONE, state_fill_total,
                       WK_LIT(""), q, tag);
}
