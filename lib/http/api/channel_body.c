#include "http/api/channel_body.h"

#include "http/answer.h"
#include "http/api/agent_group.h"
#include "http/api/coded.h"
#include "http/api/enforce.h"
#include "http/route.h"
#include "http/text.h"
#include "node/service/flags.h"
#include "node/node.h"
#include "node/service/people.h"

#include <wkim/channel.h>

#include <stddef.h>

#define F(name, kind) WK_FIELD(struct wk_channel_body, name, kind)
#define FLAGS                                                                                      \
    F(channel_id, STR), F(channel_type, U8), F(large, I64), F(ban, I64), F(disband, I64),          \
    F(send_ban, I64), F(allow_stranger, I64), F(history, STR), F(open, JSON), F(slow_mode, JSON)
#define POLICY                                                                                     \
    {"agent_group_policy", WK_FIELD_OBJECT, offsetof(struct wk_channel_body, agent_group_policy),  \
     wk_agent_policy_fields, WK_AGENT_POLICY_FIELDS, 0, 0}
#define SPECS                                                                                      \
    {"member_specs", WK_FIELD_OBJECTS, offsetof(struct wk_channel_body, member_specs),             \
     wk_member_spec_fields, WK_MEMBER_SPEC_FIELDS, sizeof(struct wk_member_spec), 0}
const struct wk_field wk_channel_fields[WK_CHANNEL_FIELDS] = {
    FLAGS, F(reset, I64), F(subscribers, STRS),
};
static const struct wk_field info_fields[] = {FLAGS, POLICY};
static const struct wk_field create_fields[] = {
    FLAGS, F(reset, I64), F(subscribers, STRS), SPECS, POLICY,
};
static const struct wk_field delete_fields[] = {
    F(channel_id, STR),
    F(channel_type, U8),
    F(purge, I64),
};
static const struct wk_field subscriber_fields[] = {
    F(channel_id, STR),      F(channel_type, U8),  F(reset, I64),
    F(temp_subscriber, I64), F(subscribers, STRS), SPECS,
};
static const struct wk_field remove_fields[] = {
    F(channel_id, STR),
    F(channel_type, U8),
    F(subscribers, STRS),
};
static const struct wk_field uid_fields[] = {
    F(channel_id, STR),
    F(channel_type, U8),
    F(uids, STRS),
};
static const struct wk_field temporary_fields[] = {
    F(channel_id, STR),
    F(uids, STRS),
};
#undef F
/* Both bodies are the same struct, but each route reads other members of it. */
const struct wk_body wk_body_channel_name = {"channelReq", wk_channel_fields, 2};
WK_BODY(channel_info, "channelReq", info_fields);
WK_BODY(channel_create, "channelReq", create_fields);
WK_BODY(channel_delete, "channelReq", delete_fields);
WK_BODY(channel_subscribers, "channelReq", subscriber_fields);
WK_BODY(channel_remove, "channelReq", remove_fields);
WK_BODY(channel_uids, "channelReq", uid_fields);
WK_BODY(channel_temporary, "channelReq", temporary_fields);

const struct wk_field wk_channel_name_fields[WK_CHANNEL_NAME_FIELDS] = {
    WK_FIELD(struct wk_channel_name, channel_id, STR),
    WK_FIELD(struct wk_channel_name, channel_type, U8),
};

wkim_channel_pos *wk_channel_positions(struct wk_req *r, const struct wk_objects *names)
{
    const struct wk_channel_name *name = names->p;
    wkim_channel_pos *p = wk_req_alloc(r, (names->n + 1) * sizeof(*p));

    for (size_t i = 0; p && i < names->n; i++)
        p[i] = (wkim_channel_pos){.channel_id = name[i].channel_id,
                                  .channel_type = name[i].channel_type};
    if (!p)
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    return p;
}

const char *wk_channel_owner_problem(wkim_slice id)
{
    wkim_channel_id name;

    wkim_channel_id_read(&name, 0, id);
    return name.command ? WK_ID_RESERVED : NULL;
}

const char *wk_channel_name_problem(wkim_slice id)
{
    return wkim_channel_name_check(id) == WKIM_ID_SPECIAL ? WK_ID_SPECIAL
                                                          : wk_channel_owner_problem(id);
}

int wk_channel_is_pair(uint8_t channel_type, wkim_slice id)
{
    wkim_channel_id name;

    wkim_channel_id_read(&name, channel_type, id);
    return channel_type == WKIM_CHANNEL_PERSON && name.n_uids;
}

static uint32_t body_history_flag(wkim_slice history)
{
    return wk_text_equal(history, "all")       ? WKIM_CHANNEL_FLAG_HISTORY_ALL
           : wk_text_equal(history, "joined")  ? WKIM_CHANNEL_FLAG_HISTORY_JOINED
           : wk_text_equal(history, "default") ? WKIM_CHANNEL_FLAG_HISTORY_DEFAULT
                                               : 0;
}

/* As an argument of wkim_room_set, which refuses INT32_MAX. */
static int body_setting(const struct wk_channel_body *b, const json_t *v)
{
    const json_int_t n = json_is_integer(v) ? json_integer_value(v) : -1;

    return !v || b->channel_type != WKIM_CHANNEL_LIVE ? -1
           : n < 0 || n > INT32_MAX ? INT32_MAX : (int)n;
}

/* Whether a setting asks for something that the channel's type does not have.  WuKongIM has neither
 * setting, so in a dialect the name may be a back-end's own. */
static bool body_is_misplaced(const struct wk_req *r, const json_t *setting, bool fits_type)
{
    const bool is_off = json_is_integer(setting) && json_integer_value(setting) == 0;

    return setting && !is_off && !fits_type && !wk_req_has_dialect(r);
}

bool wk_channel_history_ready(struct wk_req *r, const struct wk_channel_body *b)
{
    const int open = body_setting(b, b->open), slow_mode = body_setting(b, b->slow_mode);
    const int rc = open > 0 || slow_mode > 0 ? wk_room_check(wk_req_node(r), open, slow_mode) : 0;
    const bool is_room = b->channel_type == WKIM_CHANNEL_LIVE;
    const bool is_flag = json_is_integer(b->open) && (uint64_t)json_integer_value(b->open) <= 1;

    if (body_is_misplaced(r, b->open, is_room || b->channel_type == WKIM_CHANNEL_INFO))
        wk_answer_invalid(r, "open", "open is only for channel_type 6 and 9");
    else if (body_is_misplaced(r, b->slow_mode, is_room))
        wk_answer_invalid(r, "slow_mode", "slow_mode is only for channel_type 9");
    else if (rc == WKIM_EINVAL)
        wk_answer_error(r, wkim_last_error()->text);
    else if (b->channel_type == WKIM_CHANNEL_INFO && b->open && !json_is_null(b->open) && !is_flag)
        wk_answer_error(r, "open must be 0 or 1");
    else if (b->history.n && !body_history_flag(b->history))
        wk_answer_error(r, "history must be all, joined or default");
    else if (rc != WKIM_OK)
        wk_coded_refuse(r, rc, NULL, wkim_last_error()->text);
    else
        return true;
    return false;
}

const char *wk_channel_body_problem(const struct wk_channel_body *b)
{
    if (wk_channel_name_problem(b->channel_id))
        return wk_channel_name_problem(b->channel_id);
    if (b->channel_type == WKIM_CHANNEL_PERSON && b->subscribers.n)
        return "不支持个人频道添加订阅者！";
    return NULL;
}

/* `open` of an info channel is its flag allow_stranger. */
static bool body_sets_open_info(const struct wk_channel_body *b)
{
    return b->channel_type == WKIM_CHANNEL_INFO && json_is_integer(b->open);
}

static uint32_t body_flags(const struct wk_channel_body *b)
{
    const bool allows_strangers =
        body_sets_open_info(b) ? json_integer_value(b->open) == 1 : b->allow_stranger == 1;

    return (b->ban == 1 ? WKIM_CHANNEL_FLAG_BAN : 0u) |
           (b->disband == 1 ? WKIM_CHANNEL_FLAG_DISBAND : 0u) |
           (b->send_ban == 1 ? WKIM_CHANNEL_FLAG_SEND_BAN : 0u) |
           (b->large == 1 ? WKIM_CHANNEL_FLAG_LARGE : 0u) |
           (allows_strangers ? WKIM_CHANNEL_FLAG_ALLOW_STRANGER : 0u) |
           body_history_flag(b->history);
}

static uint32_t body_if_omitted(const json_t *json, const char *name, uint32_t flag)
{
    return wk_decode_member(json, name) ? 0 : flag;
}

int wk_channel_body_set(struct wk_req *r, const struct wk_channel_body *b, const json_t *json,
                        struct wk_http_call *c)
{
    const int open = body_setting(b, b->open), slow_mode = body_setting(b, b->slow_mode);
    const bool slows = slow_mode >= 0 && open < 0; /* slowing a room down must not lift a ban */
    const bool *dialect = wk_req_options(r)->preset;
    const bool keeps = !dialect[WK_PRESET_WUKONGIM2] || dialect[WK_PRESET_WUKONGIM3];
    const uint32_t flags = body_flags(b);
    uint64_t keep = 0;

    if (wk_req_options(r)->compat[WK_COMPAT_KEEP_BANS])
        keep = WKIM_CHANNEL_FLAG_DISBAND | body_if_omitted(json, "send_ban", WK_KEEP_DIRECT_BAN);
    if (slows || (keeps && r->route->body == &wk_body_channel_info))
        keep |= body_if_omitted(json, "disband", WKIM_CHANNEL_FLAG_DISBAND);
    if (slows || keeps)
        keep |= body_if_omitted(json, "send_ban", WKIM_CHANNEL_FLAG_SEND_BAN);
    if (slows || !wk_req_has_dialect(r))
        keep |= body_if_omitted(json, "ban", WKIM_CHANNEL_FLAG_BAN) |
                body_if_omitted(json, "large", WKIM_CHANNEL_FLAG_LARGE) |
                body_if_omitted(json, "allow_stranger", WKIM_CHANNEL_FLAG_ALLOW_STRANGER);
    if (body_sets_open_info(b))
        keep &= ~(uint64_t)WKIM_CHANNEL_FLAG_ALLOW_STRANGER;
    /* A request that clears disband without naming it asks for a new channel, not the old one. */
    if (keeps && body_if_omitted(json, "disband", WKIM_CHANNEL_FLAG_DISBAND) & ~keep)
        keep |= WK_KEEP_NOTHING_DELETED;
    return wk_channel_change_flags(wk_req_node(r), b->channel_id, b->channel_type, flags,
                                   keep & ~(uint64_t)flags, open, slow_mode, wk_req_queue(r),
                                   WKIM_TAG(c));
}

void wk_channel_list_start(struct wk_req *r, int list, int op, const struct wk_channel_body *b,
                           const struct wk_strs *uids)
{
    const char *problem = wk_channel_owner_problem(b->channel_id);

    if (problem) {
        wk_answer_error(r, problem);
        return;
    }
    if (op == WKIM_LIST_OP_SET && !uids->n)
        op = WKIM_LIST_OP_CLEAR;
    wk_req_call(&r->call, wk_answer_ok_if_gone,
                wkim_channel_list_change(wk_req_node(r), list, op, b->channel_id, b->channel_type,
                                         uids ? uids->p : NULL, uids ? uids->n : 0, wk_req_queue(r),
                                         WKIM_TAG(&r->call)));
}

#define F(name, kind) WK_FIELD(struct wk_find_body, name, kind)
const struct wk_field wk_find_fields[WK_FIND_FIELDS] = {
    F(login_uid, STR),     F(channel_id, STR),   F(channel_type, U8),
    F(message_seqs, U32S), F(message_ids, I64S), F(client_msg_nos, STRS),
    F(enforce, BOOL),
};
#undef F
WK_BODY(message_find, "searchMessagesReq", wk_find_fields);
WK_BODY(messages_read, "searchMessagesReq", wk_find_fields);

size_t wk_find_body_names(const struct wk_find_body *b)
{
    return b->message_seqs.n + b->message_ids.n + b->client_msg_nos.n;
}

wkim_message_find wk_find_body_of(const struct wk_find_body *b)
{
    return (wkim_message_find){.size = sizeof(wkim_message_find),
                               .login_uid = b->login_uid,
                               .channel_id = b->channel_id,
                               .channel_type = b->channel_type,
                               .enforce = wk_enforce_value(b->enforce),
                               .seqs = b->message_seqs.u.u64,
                               .n_seqs = b->message_seqs.n,
                               .ids = b->message_ids.u.i64,
                               .n_ids = b->message_ids.n,
                               .client_msg_nos = b->client_msg_nos.p,
                               .n_client_msg_nos = b->client_msg_nos.n};
}

void wk_message_query(struct wk_req *r, struct wk_message_named *out)
{
    out->id = wk_req_query_i64(r, "message_id");
    out->no = wk_req_query(r, "client_msg_no");
    out->find = (wkim_message_find){.size = sizeof(out->find),
                                    .login_uid = wk_req_query(r, "login_uid"),
                                    .channel_id = wk_req_query(r, "channel_id"),
                                    .channel_type = wk_req_query_u8(r, "channel_type"),
                                    .ids = &out->id,
                                    .n_ids = out->id != 0,
                                    .client_msg_nos = &out->no,
                                    .n_client_msg_nos = out->id == 0 && out->no.n != 0};
}
