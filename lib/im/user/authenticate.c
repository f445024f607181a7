/* Checks the token of a login: the manager's, a stored one, or a JWT. */
#include "im/level.h"
#include "im/user/devices.h"
#include "im/user/user.h"

#define NOTE_EVERY_MS (UINT64_C(24) * 3600 * 1000) /* A write would double the cost of a login. */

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

/* `devices` has the head of the user's devices, and then the entries of one device, whose `facts`
 * borrow from it. */
struct attempt {
    struct im_slot *is;
    const struct im_credentials *login;
    struct wk_buf devices;
    size_t head_bytes; /* 0: the user has no entries */
    struct im_device_facts facts;
};

static int authenticate_find_device(struct attempt *a, wkim_slice id)
{
    if (!a->head_bytes)
        return WKIM_OK;
    a->devices.n = a->head_bytes;
    const int rc = im_devices_load_id(a->is, a->login->uid, id, &a->devices);
    a->facts = im_device_facts_of(wk_buf_slice(&a->devices), a->login->device_flag, id);
    return rc;
}

static void authenticate_grant_own(const struct im_device *d, struct im_grant *out)
{
    *out = (struct im_grant){ .expires_ms = d->expires_ms, .level = d->level };
    im_grant_set_device(out, d->id);
}

static enum im_refusal authenticate_own(const struct attempt *a, struct im_grant *out)
{
    uint8_t digest[IM_TOKEN_DIGEST_BYTES];

    if (!wk_slice_eq_ct(im_token_digest(digest, a->login->token), a->facts.own.digest))
        return IM_REFUSED_TOKEN_WRONG;
    authenticate_grant_own(&a->facts.own, out);
    return IM_PERMITTED;
}

/* Looks for the device that has this token.  The time that it takes tells only about digests. */
static enum im_refusal authenticate_unnamed(struct attempt *a, struct im_grant *out)
{
    uint8_t digest[IM_TOKEN_DIGEST_BYTES];
    struct im_devices_row head;
    struct im_device d;

    if (im_devices_row_decode(&head, wk_buf_slice(&a->devices)) != WKIM_OK || !head.has_tokens)
        return IM_REFUSED_TOKEN_UNKNOWN;
    if (im_devices_load_token(a->is, a->login->uid, im_token_digest(digest, a->login->token),
                              &a->devices) != WKIM_OK)
        return IM_REFUSED_TOKEN_UNREADABLE;
    for (struct wk_cursor at = im_devices_of(wk_buf_slice(&a->devices)); im_device_next(&d, &at);) {
        if (!d.digest.n || d.flag != a->login->device_flag)
            continue;
        a->facts = (struct im_device_facts){ .own = d, .has_own = true };
        authenticate_grant_own(&d, out);
        return IM_PERMITTED;
    }
    return IM_REFUSED_TOKEN_UNKNOWN;
}

static enum im_refusal authenticate_shared(const struct attempt *a, struct im_grant *out)
{
    const struct im_credentials *login = a->login;
    struct wk_row_device row;
    struct wk_buf text = WK_BUF_INIT;
    const int rc = wk_device_get(wk_slot_store(a->is->slot), wk_slot_id(a->is->slot), login->uid,
                                 login->device_flag, &row, &text);
    enum im_refusal why = IM_PERMITTED;

    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        why = IM_REFUSED_TOKEN_UNREADABLE;
    else if (rc == WKIM_ENOTFOUND || !row.token.n)
        why = IM_REFUSED_TOKEN_UNKNOWN;
    else if (!wk_slice_eq_ct(login->token, row.token))
        why = IM_REFUSED_TOKEN_WRONG;
    else if (a->facts.is_barred || (a->facts.revoked_ms && row.updated_ms <= a->facts.revoked_ms))
        why = IM_REFUSED_DEVICE_SIGNED_OUT;
    else
        *out = (struct im_grant){ .expires_ms = row.expires_ms, .level = row.level };
    wk_buf_fini(&text);
    return why;
}

/* A device with a registered token of its own cannot use the shared one. */
static enum im_refusal authenticate_stored(struct attempt *a, struct im_grant *out)
{
    const struct im_credentials *login = a->login;

    if (!login->token.n)
        return IM_REFUSED_TOKEN_MISSING;
    if (im_devices_load_head(a->is, login->uid, &a->devices) != WKIM_OK)
        return IM_REFUSED_TOKEN_UNREADABLE;
    a->head_bytes = a->devices.n;
    if (authenticate_find_device(a, login->device_id) != WKIM_OK)
        return IM_REFUSED_TOKEN_UNREADABLE;
    if (a->facts.has_own && a->facts.own.digest.n)
        return authenticate_own(a, out);
    const bool may_be_any_device = a->head_bytes && login->is_request && !login->device_id.n;
    const enum im_refusal why =
        may_be_any_device ? authenticate_unnamed(a, out) : IM_REFUSED_TOKEN_UNKNOWN;
    return why == IM_REFUSED_TOKEN_UNKNOWN ? authenticate_shared(a, out) : why;
}

/* `otherwise` is the answer if the node has no keys. */
static enum im_refusal authenticate_signed(struct attempt *a, const struct im_credentials *login,
                                           struct im_grant *out, enum im_refusal otherwise)
{
    const struct im_verifier *v = a->is->im->opt.verifier;
    const enum im_refusal why = v ? v->check(v, login, out) : IM_REFUSED_TOKEN_UNKNOWN;
    uint64_t revoked_ms;

    if (why != IM_PERMITTED)
        return why == IM_REFUSED_TOKEN_UNKNOWN ? otherwise : why;
    if (im_revocation_find(a->is, login->uid, login->device_flag, out->any_flag, &revoked_ms) !=
        WKIM_OK)
        return IM_REFUSED_TOKEN_UNREADABLE;
    if (out->device_len && !wk_slice_eq(im_grant_device(out), login->device_id) &&
        authenticate_find_device(a, im_grant_device(out)) != WKIM_OK)
        return IM_REFUSED_TOKEN_UNREADABLE;
    const uint64_t of_device = out->any_flag ? a->facts.revoked_any_ms : a->facts.revoked_ms;
    if (of_device > revoked_ms)
        revoked_ms = of_device;
    return revoked_ms && out->issued_ms <= revoked_ms ? IM_REFUSED_JWT_REVOKED : IM_PERMITTED;
}

/* Stores the time for the list of devices.  Nothing waits for that, and the next login makes up
 * for a failure. */
static void authenticate_note(const struct attempt *a, const struct im_grant *grant, bool is_signed)
{
    const struct im_credentials *login = a->login;
    const bool is_fresh = im_device_is_signed_in(&a->facts) &&
                          login->now_ms < a->facts.own.signed_in_ms + NOTE_EVERY_MS;
    struct wk_buf in = WK_BUF_INIT;

    if (is_fresh || im_level(a->is->im) < WK_LEVEL_10)
        return;
    im_device_seen_encode(&in, &(struct im_device_seen){ .uid = login->uid,
                                                         .id = im_grant_device(grant),
                                                         .flag = login->device_flag,
                                                         .now_ms = login->now_ms,
                                                         .issued_ms = grant->issued_ms,
                                                         .is_signed = is_signed });
    struct wk_call *c = wk_call_new(IM_DEVICE_SEEN, wk_blob_take(&in), NULL, wk_call_free);
    if (c)
        wk_slot_send(a->is->slot, c);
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
    struct attempt a = { .is = is, .login = login };
    enum im_refusal why = authenticate_stored(&a, out);
    const bool is_signed = why == IM_REFUSED_TOKEN_UNKNOWN || why == IM_REFUSED_TOKEN_WRONG;
    if (is_signed)
        why = authenticate_signed(&a, &signed_login, out, why);
    if (why == IM_PERMITTED && out->expires_ms && out->expires_ms <= login->now_ms)
        why = IM_REFUSED_TOKEN_EXPIRED;
    if (why == IM_PERMITTED && is_signed && (claims.n || o->all_users) && !claims.oom)
        im_claims_fill_profile(is, login->uid, out, wk_buf_slice(&claims));
    if (why == IM_PERMITTED && out->device_len)
        authenticate_note(&a, out, is_signed);
    wk_buf_fini(&a.devices);
    wk_buf_fini(&claims);
    return why;
}
