/* Checks the token of a login: the manager's, a stored one, or a JWT. */
#include "im/user/user.h"

/* IM_REFUSED_TOKEN_UNKNOWN if the node has no managerToken. */
static enum im_refusal authenticate_manager(struct im_secret *secret, wkim_slice token)
{
    if (!secret)
        return IM_REFUSED_TOKEN_UNKNOWN;
    pthread_mutex_lock(&secret->lock);
    const bool is_set = *secret->text;
    const bool knows = wk_slice_eq_ct(token, wk_str(secret->text)) ||
                       (*secret->previous && wk_slice_eq_ct(token, wk_str(secret->previous)));
    pthread_mutex_unlock(&secret->lock);
    if (!is_set)
        return IM_REFUSED_TOKEN_UNKNOWN;
    return knows ? IM_PERMITTED : IM_REFUSED_MANAGER_TOKEN;
}

static enum im_refusal authenticate_stored(struct im_slot *is, const struct im_credentials *login,
                                           struct im_grant *out)
{
    struct wk_row_device row;
    struct wk_buf text = WK_BUF_INIT;
    const int rc = wk_device_get(wk_slot_store(is->slot), wk_slot_id(is->slot), login->uid,
                                 login->device_flag, &row, &text);
    enum im_refusal why = IM_PERMITTED;

    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        why = IM_REFUSED_TOKEN_UNREADABLE;
    else if (!login->token.n)
        why = IM_REFUSED_TOKEN_MISSING;
    else if (rc == WKIM_ENOTFOUND || !row.token.n)
        why = IM_REFUSED_TOKEN_UNKNOWN;
    else if (!wk_slice_eq_ct(login->token, row.token))
        why = IM_REFUSED_TOKEN_WRONG;
    else
        *out = (struct im_grant){ .expires_ms = row.expires_ms, .level = row.level };
    wk_buf_fini(&text);
    return why;
}

/* `otherwise` is the answer if the node has no keys. */
static enum im_refusal authenticate_signed(struct im_slot *is, const struct im_credentials *login,
                                           struct im_grant *out, enum im_refusal otherwise)
{
    const struct im_verifier *v = is->im->opt.verifier;
    const enum im_refusal why = v ? v->check(v, login, out) : IM_REFUSED_TOKEN_UNKNOWN;
    uint64_t revoked_ms;

    if (why != IM_PERMITTED)
        return why == IM_REFUSED_TOKEN_UNKNOWN ? otherwise : why;
    if (im_revocation_find(is, login->uid, login->device_flag, out->any_flag, &revoked_ms) !=
        WKIM_OK)
        return IM_REFUSED_TOKEN_UNREADABLE;
    return revoked_ms && out->issued_ms <= revoked_ms ? IM_REFUSED_JWT_REVOKED : IM_PERMITTED;
}

enum im_refusal im_authenticate(struct im_slot *is, const struct im_credentials *login,
                                struct im_grant *out)
{
    const struct im_options *o = &is->im->opt;

    *out = (struct im_grant){ .level = WKIM_DEVICE_SLAVE };
    if (wk_slice_eq(login->uid, o->manager_uid)) {
        const enum im_refusal manager = authenticate_manager(o->manager_token, login->token);
        if (manager != IM_REFUSED_TOKEN_UNKNOWN)
            return manager;
    }
    if (!o->token_auth || im_is_visitor(is->im, login->uid))
        return IM_PERMITTED;
    struct wk_buf claims = WK_BUF_INIT;
    struct im_credentials signed_login = *login;
    if (o->clients.self_service)
        signed_login.claims = &claims;
    enum im_refusal why = authenticate_stored(is, login, out);
    const bool is_signed = why == IM_REFUSED_TOKEN_UNKNOWN || why == IM_REFUSED_TOKEN_WRONG;
    if (is_signed)
        why = authenticate_signed(is, &signed_login, out, why);
    if (why == IM_PERMITTED && out->expires_ms && out->expires_ms <= login->now_ms)
        why = IM_REFUSED_TOKEN_EXPIRED;
    if (why == IM_PERMITTED && is_signed && (claims.n || o->all_users) && !claims.oom)
        im_claims_fill_profile(is, login->uid, out, wk_buf_slice(&claims));
    wk_buf_fini(&claims);
    return why;
}
