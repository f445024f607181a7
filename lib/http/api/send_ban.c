/* /user/send_ban and /channel/send_ban.  A user's flag is that of the person channel of the uid. */
#include "http/answer.h"
#include "http/api/channel_body.h"
#include "http/api/coded.h"
#include "http/route.h"
#include "http/text.h"
#include "node/service/flags.h"

#include <string.h>

struct ban {
    wkim_slice uid, channel_id;
    int64_t send_ban;
    struct wk_decimal expected_version;
    uint8_t channel_type;
};

#define F(name, kind) WK_FIELD(struct ban, name, kind)
static const struct wk_field fields[] = { F(uid, STR), F(send_ban, I64),
                                          F(expected_version, DECIMAL), F(channel_id, STR),
                                          F(channel_type, U8) };
#undef F
const struct wk_body wk_body_user_send_ban = { "sendBanReq", fields, 3 };
const struct wk_body wk_body_channel_send_ban = { "sendBanReq", fields + 1, 4 };

static void ban_on_state(struct wk_http_call *c, const wkim_reply *reply)
{
    static const struct wk_error_row errors[] = { { WKIM_ENOTFOUND, 404, "channel_not_found" },
                                                  { WKIM_ECONFLICT, 409, "version_conflict" },
                                                  { WKIM_EDENIED, 409, "channel_disbanded" },
                                                  { WKIM_OK, 503, "temporarily_unavailable" } };
    const struct ban *b = c->req->state;
    struct wk_jsonbuf out;
    uint64_t version;

    if (wkim_reply_code(reply) != WKIM_OK) {
        wk_refuse_by(c->req, errors, wkim_reply_code(reply), NULL, wkim_reply_error(reply));
        return;
    }
    wk_jsonbuf_init(&out);
    wk_jsonbuf_lit(&out, b->uid.n ? "{\"data\":{\"uid\":" : "{\"data\":{\"channel_id\":");
    wk_jsonbuf_str(&out, b->uid.n ? b->uid : b->channel_id);
    if (!b->uid.n)
        wk_jsonbuf_member_u64(&out, "channel_type", b->channel_type);
    wk_jsonbuf_member_u64(&out, "send_ban", wk_reply_send_ban(reply, &version));
    wk_jsonbuf_lit_u64(&out, ",\"send_ban_version\":\"", version);
    wk_jsonbuf_lit(&out, "\"},\"status\":200}");
    wk_answer_json(c->req, &out);
}

static const char *ban_problem(const struct ban *b, bool user)
{
    if (user && wkim_uid_check(b->uid) != WKIM_ID_FINE)
        return "uid is too long or reserved, or has one of @ # &";
    if (b->channel_type == WKIM_CHANNEL_PERSON &&
        !wk_channel_is_pair(b->channel_type, b->channel_id))
        return "name a direct chat as a@b, or use /user/send_ban";
    return b->send_ban == 0 || b->send_ban == 1 ? NULL : "send_ban must be 0 or 1";
}

void wk_api_send_ban(struct wk_req *r)
{
    const bool user = strcmp(r->route->path, "/user/send_ban") == 0;
    const bool sets = strcmp(r->route->method, "POST") == 0;
    struct ban *b = r->state = wk_req_alloc(r, sizeof(*b));

    if (!b) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    if (sets) {
        if (wk_decode_object(r, user ? &wk_body_user_send_ban : &wk_body_channel_send_ban, b) !=
            WKIM_OK)
            return;
    } else if (user) {
        b->uid = wk_req_query(r, "uid");
    } else {
        b->channel_id = wk_req_query(r, "channel_id");
        b->channel_type = wk_req_query_u8(r, "channel_type");
    }
    const bool on = b->send_ban;
    const char *problem = ban_problem(b, user);
    if (wk_coded_require(r, !problem, problem))
        wk_coded_call(r, ban_on_state,
                      wk_send_ban(wk_req_node(r), user ? b->uid : b->channel_id,
                                  user ? WKIM_CHANNEL_PERSON : b->channel_type, sets ? &on : NULL,
                                  b->expected_version.present ? &b->expected_version.value : NULL,
                                  wk_req_queue(r), WKIM_TAG(&r->call)));
}
