#include "http/api/enforce.h"

#include "http/answer.h"
#include "http/api/coded.h"
#include "http/route.h"
#include "http/text.h"
#include "node/node.h"
#include "proto/id.h"

static bool enforce_is_default(const struct wk_req *r, enum wk_enforce_route route)
{
    return route == WK_ENFORCE_OURS || !wk_req_options(r)->preset[WK_PRESET_WUKONGIM2] ||
           wk_req_options(r)->compat[WK_COMPAT_CHECKED_READS];
}

static bool enforce_require_user(struct wk_req *r, bool enforce, wkim_slice uid)
{
    return wk_coded_require(r, !enforce || !wk_text_blank(uid),
                            "enforce needs the reader: login_uid or uid");
}

uint8_t wk_enforce_value(const json_t *enforce)
{
    return json_is_false(enforce) ? WKIM_ENFORCE_OFF : json_is_true(enforce);
}

bool wk_enforce_drop_user(struct wk_req *r, wkim_slice *login_uid, wkim_slice *channel_id,
                          uint8_t channel_type)
{
    struct wk_buf id = WK_BUF_INIT;

    wk_channel_id_put(&id, channel_type, *channel_id, *login_uid, false);
    void *copy = id.oom ? NULL : wk_req_alloc(r, id.n + 1);
    if (!copy)
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    else if (id.n)
        *channel_id = wk_slice(memcpy(copy, id.p, id.n), id.n);
    *login_uid = WK_LIT("");
    wk_buf_fini(&id);
    return copy != NULL;
}

bool wk_req_is_version3(const struct wk_req *r)
{
    return !r->user.n && wk_req_options(r)->preset[WK_PRESET_WUKONGIM3];
}

struct wk_reader wk_req_reader(const struct wk_req *r, wkim_slice uid)
{
    const bool names_peer = !r->user.n && wk_req_options(r)->compat[WK_COMPAT_PEER_CHANNEL_IDS];

    return (struct wk_reader){ names_peer ? uid : r->user, wk_req_is_version3(r) };
}

bool wk_enforce_refuses_with_400(const struct wk_req *r, const json_t *enforce)
{
    return !enforce && wk_req_options(r)->compat[WK_COMPAT_CHECKED_READS];
}

bool wk_enforce_query(struct wk_req *r, enum wk_enforce_route route, bool *enforce)
{
    const wkim_slice text = wk_req_query(r, "enforce"), uid = wk_req_query(r, "login_uid");

    *enforce = !wk_text_blank(uid) && enforce_is_default(r, route);
    return wk_coded_require(r, !text.n || wk_text_bool(text, enforce),
                            "enforce must be true or false") &&
           enforce_require_user(r, *enforce, uid);
}

bool wk_enforce_choose(struct wk_req *r, enum wk_enforce_route route, const json_t **enforce,
                       wkim_slice uid)
{
    if (!*enforce)
        *enforce = json_boolean(!wk_text_blank(uid) && enforce_is_default(r, route));
    return enforce_require_user(r, json_is_true(*enforce), uid);
}

wkim_slice wk_enforce_actor(const struct wk_req *r, wkim_slice login_uid, wkim_slice otherwise)
{
    return login_uid.n || json_object_get(r->root, "login_uid") ? login_uid : otherwise;
}

bool wk_enforce_refused(struct wk_http_call *c, const wkim_reply *reply)
{
    const char *refusal = wkim_reply_refusal(reply);

    if (refusal)
        wk_answer_coded(c->req, 403, refusal, refusal);
    return refusal != NULL;
}
