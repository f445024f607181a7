/* Bodies that several routes share, and their checks: channels and lists of members, lists of
 * channels, messages by name. */
#ifndef WK_HTTP_API_CHANNEL_BODY_H
#define WK_HTTP_API_CHANNEL_BODY_H

#include "http/decode.h"

#include <wkim/conversation.h>
#include <wkim/id.h>
#include <wkim/message.h>

#define WK_ID_SPECIAL "频道ID不能包含特殊字符！"
#define WK_ID_RESERVED "频道ID不能以____cmd结尾！"
#define WK_UIDS_EMPTY "uids不能为空！"
#define WK_PERSON_NO "个人频道不支持添加订阅者！"

struct wk_agent_policy {
    int64_t max_consecutive_agent_turns, max_hop_depth;
};

struct wk_channel_body {
    wkim_slice channel_id, history;
    struct wk_strs subscribers, uids;
    struct wk_objects member_specs; /* of struct wk_member_spec */
    struct wk_agent_policy agent_group_policy;
    const json_t *open, *slow_mode;
    int64_t large, ban, disband, send_ban, allow_stranger, reset, temp_subscriber, purge;
    uint8_t channel_type;
};

/* The message that a query names by message_id, or else by client_msg_no.  `find` borrows from
 * it. */
struct wk_message_named {
    int64_t id;
    wkim_slice no;
    wkim_message_find find;
};
void wk_message_query(struct wk_req *r, struct wk_message_named *out);

/* A channel as lists of channels name it. */
struct wk_channel_name {
    wkim_slice channel_id;
    uint8_t channel_type;
};
#define WK_CHANNEL_NAME_FIELDS 2
extern const struct wk_field wk_channel_name_fields[WK_CHANNEL_NAME_FIELDS];
#define WK_CHANNEL_NAMES(type, member)                                                             \
    {#member, WK_FIELD_OBJECTS, offsetof(type, member), wk_channel_name_fields,                    \
     WK_CHANNEL_NAME_FIELDS, sizeof(struct wk_channel_name), 0}
/* The names of a list, with message_seq 0; NULL: the request has been answered. */
wkim_channel_pos *wk_channel_positions(struct wk_req *r, const struct wk_objects *names);

/* Says what is wrong with a new channel id; NULL: nothing.  The library refuses one that is too
 * long. */
const char *wk_channel_name_problem(wkim_slice id);
/* The same for routes where version 2 accepts special characters, because they also change the
 * lists and flags of a pair "a@b". */
const char *wk_channel_owner_problem(wkim_slice id);
/* Whether the id is that of a pair, "a@b".  Then no login_uid is needed. */
int wk_channel_is_pair(uint8_t channel_type, wkim_slice id);
/* What is wrong with a channel to be created, NULL: nothing. */
const char *wk_channel_body_problem(const struct wk_channel_body *b);
/* Checks history, open and slow_mode, and their feature levels.  False: it has been answered. */
bool wk_channel_history_ready(struct wk_req *r, const struct wk_channel_body *b);
/* Starts writing the flags; `json` is the object that b was decoded from. */
int wk_channel_body_set(struct wk_req *r, const struct wk_channel_body *b, const json_t *json,
                        struct wk_http_call *c);
/* Of a channel that a batch creates. */
#define WK_CHANNEL_FIELDS 12
extern const struct wk_field wk_channel_fields[WK_CHANNEL_FIELDS];
/* Start a change of a list; its answer is the OK object. */
void wk_channel_list_start(struct wk_req *r, int list, int op, const struct wk_channel_body *b,
                           const struct wk_strs *uids);

/* Messages of one channel, named by number, id or client_msg_no. */
struct wk_find_body {
    wkim_slice login_uid, channel_id;
    struct wk_numbers message_seqs, message_ids;
    struct wk_strs client_msg_nos;
    const json_t *enforce;
    uint8_t channel_type;
};
#define WK_FIND_FIELDS 7
extern const struct wk_field wk_find_fields[WK_FIND_FIELDS];
size_t wk_find_body_names(const struct wk_find_body *b);
wkim_message_find wk_find_body_of(const struct wk_find_body *b); /* borrowed from b */

#endif
