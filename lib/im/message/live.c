/* On the leader of a live channel: judges those who want to watch it. */
#include "im/message/internal.h"
#include "im/channel/channel.h"
#include "im/channel/roles.h"
#include "im/deliver/live.h"
#include "im/flag_requests.h"
#include "im/profile.h"
#include "proto/jsonrpc.h"

/* Appends the data of room_updated.  A node sends that event when they differ from the last. */
static int live_put_settings(struct im_slot *is, const struct im_channel *ch, struct wk_buf *out)
{
    const struct wk_channel_key key = im_channel_key(ch);
    struct wk_buf row = WK_BUF_INIT;
    struct im_profile p;
    const int rc = im_profile_get(wk_slot_store(is->slot), wk_slot_id(is->slot), &key, &row, &p);

    if (rc == WKIM_OK) {
        wk_buf_printf(out, "{\"channel_id\":");
        wk_json_string(out, key.id);
        wk_buf_printf(
            out, ",\"channel_type\":%u,\"slow_mode\":%u,\"who_sends\":\"%s\",\"name\":", key.type,
            ch->row.slow_mode_s, im_roles_of(ch).admins_send ? "admins" : "all");
        wk_json_string(out, p.name);
        wk_buf_printf(out, ",\"avatar\":");
        wk_json_string(out, p.avatar);
        wk_buf_printf(out, ",\"extra\":");
        wk_json_string(out, p.extra);
        wk_buf_u8(out, '}');
    }
    wk_buf_fini(&row);
    return rc;
}

static int live_judge(struct im_slot *is, struct wk_call *c, const struct im_known *known)
{
    const struct im_members *denied = known ? known->lists[WK_LIST_DENY] : NULL;
    struct wk_buf reasons = WK_BUF_INIT;
    struct im_live_renew r;
    struct im_channel *ch;

    (void)im_live_renew_decode(&r, wk_blob_slice(c->in));
    int rc = im_channel_get(is, r.key.type, r.key.id, &ch);
    if (rc != WKIM_OK)
        return rc;
    const wkim_channel_id id = im_key_id(&r.key);
    struct im_actor actor = { .is = is, .ch = ch, .id = &id, .row = &ch->row, .known = known };
    for (struct wk_cursor uids = wk_cursor(r.uids); wk_cursor_left(&uids) && !uids.bad;) {
        actor.uid = wk_cursor_str(&uids);
        const int reason = im_refusal_reason(im_may(&actor, IM_ACTION_WATCH));
        r.viewers += reasons.n < r.joining && reason == WKIM_REASON_SUCCESS;
        wk_buf_u8(&reasons, (uint8_t)reason);
        rc = reason == WKIM_REASON_SYSTEM_ERROR ? WKIM_EBUSY : rc;
    }
    c->number[0] = im_live_version(ch);
    c->number[1] = denied ? wk_slot_term(is->slot) << 48 ^ denied->serial << 8 ^ known->flags : 0;
    wk_buf_str(&c->out, wk_buf_slice(&reasons));
    wk_buf_u32(&c->out, r.viewers);
    if (rc == WKIM_OK && r.viewers && im_live_version(ch))
        rc = live_put_settings(is, ch, &c->out);
    if (rc == WKIM_OK)
        rc = reasons.oom || c->out.oom ? WKIM_ENOMEM : im_live_lease(is, ch, &r);
    wk_buf_fini(&reasons);
    im_channel_trim(is);
    return rc;
}

static void live_source_answered(struct wk_call *question)
{
    struct im_source_ask *ask = WK_CONTAINER(question, struct im_source_ask, call);
    struct wk_call *c = question->mark;

    c->code = question->code == WKIM_OK ? live_judge(c->mark, c, &ask->known) : question->code;
    im_known_fini(&ask->known);
    wk_free(ask);
    wk_call_finish(c);
}

enum wk_call_result im_live_renew_handle(struct im_slot *is, struct wk_call *c)
{
    struct wk_row_channel row;
    struct im_live_renew r;

    c->code = im_live_renew_decode(&r, wk_blob_slice(c->in)) != WKIM_OK ||
                      r.key.type != WKIM_CHANNEL_LIVE || r.node >= WK_NODES_MAX
                  ? WKIM_EPROTO
                  : im_channel_row(is, r.key.type, r.key.id, &row);
    if (c->code != WKIM_OK)
        return WK_CALL_DONE;
    const bool asks = row.open && im_source_owns(is->im, r.key.type);
    struct im_source_ask *ask = asks ? wk_malloc(sizeof(*ask)) : NULL;
    if (!ask) {
        c->code = asks ? WKIM_ENOMEM : live_judge(is, c, NULL);
        return WK_CALL_DONE;
    }
    *ask = (struct im_source_ask){ .key = r.key, .action = WKIM_ACTION_READ };
    wk_call_init(&ask->call, IM_ACCESS, NULL, live_source_answered);
    ask->call.mark = c;
    c->mark = is;
    im_source_ask(is, ask);
    return WK_CALL_PENDING;
}

static void live_describe(struct im_slot *is, struct wk_call *c, const struct im_verdict *v,
                          size_t n)
{
    struct wk_row_channel row = { 0 };
    struct im_group_user r = { .uid.n = 0 };

    c->code = n && v->code != WKIM_OK ? v->code : im_group_user_decode(&r, wk_blob_slice(c->in));
    if (c->code == WKIM_OK)
        c->code = im_channel_row(is, r.key.type, r.key.id, &row);
    if (c->code == WKIM_OK) {
        struct im_live_info info = { .open = row.open && !row.disband,
                                     .slow_mode = row.slow_mode_s };
        info.viewers = im_live_viewers(is, r.key.id);
        im_live_info_encode(&c->out, &info);
        c->code = c->out.oom ? WKIM_ENOMEM : row.exists ? WKIM_OK : WKIM_ENOTFOUND;
    }
    wk_call_finish(c);
}

enum wk_call_result im_live_info_handle(struct im_slot *is, struct wk_call *c)
{
    struct im_group_user r;

    if (im_group_user_decode(&r, wk_blob_slice(c->in)) == WKIM_OK && r.uid.n)
        return im_check_start(
            is, c, &(struct im_check){ r.uid, wk_blob_slice(c->in), 1, .then = live_describe });
    live_describe(is, c, NULL, 0);
    return WK_CALL_PENDING;
}
