/* Checks a token without logging in. */
#include "im/access_requests.h"
#include "im/channel/channel.h"
#include "im/device_rows.h"
#include "im/level.h"
#include "im/user/user.h"

static enum im_refusal token_check_judge(struct im_slot *is, const struct im_token_check *r,
                                         struct wk_row_channel *person, struct im_grant *grant)
{
    const struct im_credentials login = { .uid = r->uid,
                                          .token = r->token,
                                          .now_ms = wk_slot_shard(is->slot)->wall_ms,
                                          .device_flag = r->device_flag,
                                          .device_id = r->device_id,
                                          .is_request = true };

    /* im_authenticate admits some of these without a token of their own. */
    if (wkim_uid_check(r->uid) != WKIM_ID_FINE || !wk_name_is_unambiguous(r->uid) ||
        im_is_visitor(is->im, r->uid) || wk_slice_eq(r->uid, is->im->opt.manager_uid) ||
        wk_slice_eq(r->uid, WK_LIT(WKIM_SYSTEM_UID)))
        return IM_REFUSED_TOKEN_UNKNOWN;
    const enum im_refusal why = im_authenticate(is, &login, grant);
    if (why != IM_PERMITTED)
        return why;
    if (im_channel_row(is, WKIM_CHANNEL_PERSON, r->uid, person) != WKIM_OK)
        return IM_REFUSED_CHANNEL_UNREADABLE;
    return person->ban ? IM_REFUSED_USER_BAN : IM_PERMITTED;
}

bool im_token_passes(struct im_slot *is, wkim_slice request, struct wk_row_channel *person)
{
    struct im_token_check r;

    return is->im->opt.token_auth && im_token_check_decode(&r, request) == WKIM_OK &&
           token_check_judge(is, &r, person, &(struct im_grant){ 0 }) == IM_PERMITTED;
}

enum wk_call_result im_token_check_handle(struct im_slot *is, struct wk_call *c)
{
    struct im_token_check r;

    c->code =
        is->im->opt.token_auth ? im_token_check_decode(&r, wk_blob_slice(c->in)) : WKIM_ECONFIG;
    if (c->code != WKIM_OK)
        return WK_CALL_DONE;
    struct im_grant grant;
    const enum im_refusal why = token_check_judge(is, &r, &(struct wk_row_channel){ 0 }, &grant);
    im_refuse(c, why);
    if (why != IM_PERMITTED || im_level(is->im) < WK_LEVEL_10)
        return WK_CALL_DONE;
    const struct im_device_item device = { .uid = r.uid,
                                           .id = grant.device_len ? im_grant_device(&grant)
                                                                  : r.device_id,
                                           .flag = r.device_flag,
                                           .own_token = grant.device_len };
    im_device_item_add(&c->out, &device, 0);
    if (c->out.oom)
        c->code = WKIM_ENOMEM;
    return WK_CALL_DONE;
}
