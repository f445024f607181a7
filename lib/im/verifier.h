/* Verifies login tokens that are not stored.  lib/jwt implements it, and a service installs it, so
 * that a plain node does not link the JWT library. */
#ifndef WK_IM_VERIFIER_H
#define WK_IM_VERIFIER_H
#include "im/device_id.h"
#include "im/refusal.h"

struct json_t;

struct im_credentials {
    wkim_slice uid, token;
    uint64_t now_ms; /* Unix time */
    uint8_t device_flag;
    struct wk_buf *claims; /* gets a valid token's str name and str picture; may be NULL */
    wkim_slice device_id;  /* as the client names it */
    bool is_request;       /* of the client API, which need not name the device of its token */
};

/* What a valid token grants.  The caller checks expiry and revocation. */
struct im_grant {
    uint64_t issued_ms;  /* 0: unknown, so any revocation applies */
    uint64_t expires_ms; /* 0: never */
    uint8_t level;       /* enum wkim_device_level */
    bool any_flag;       /* a JWT without the claim device_flag: every sign-out revokes it */
    uint8_t device_len;  /* 0: the token names no device */
    uint8_t device[WKIM_DEVICE_ID_BYTES_MAX];
};

/* The id must fit. */
static inline void im_grant_set_device(struct im_grant *g, wkim_slice id)
{
    memcpy(g->device, id.p, id.n);
    g->device_len = (uint8_t)id.n;
}

static inline wkim_slice im_grant_device(const struct im_grant *g)
{
    return wk_slice(g->device, g->device_len);
}

struct im_verifier {
    /* Called by several shards at once. */
    enum im_refusal (*check)(const struct im_verifier *v, const struct im_credentials *login,
                             struct im_grant *out);
    /* Describes why the keys cannot be refreshed, or returns false.  Any thread. */
    bool (*problem)(const struct im_verifier *v, char *text, size_t cap);
    /* What it accepts, for a comparison with other nodes (http/health/sign_in.c).  Any thread.
     * Owned; NULL: no memory. */
    struct json_t *(*report)(const struct im_verifier *v, uint64_t now_ms);
    void (*destroy)(struct im_verifier *v);
};

static inline void im_verifier_free(struct im_verifier *v)
{
    if (v)
        v->destroy(v);
}
#endif
