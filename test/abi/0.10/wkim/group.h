#ifndef WKIM_GROUP_H
#define WKIM_GROUP_H
#include <wkim/node.h>
#ifdef __cplusplus
extern "C" {
#endif
#define WKIM_GROUP_UIDS_MAX 500
#define WKIM_GROUP_URL_BYTES_MAX 2048
enum wkim_role { WKIM_ROLE_MEMBER = 1, WKIM_ROLE_ADMIN = 2, WKIM_ROLE_OWNER = 3 };
enum wkim_group_who { WKIM_GROUP_ALL = 1, WKIM_GROUP_ADMINS = 2 };
enum wkim_group_history { WKIM_GROUP_HISTORY_ALL = 1, WKIM_GROUP_HISTORY_JOINED = 2 };
enum wkim_group_action {
    WKIM_GROUP_CREATE = 1,
    WKIM_GROUP_ADD = 2,
    WKIM_GROUP_REMOVE = 3,
    WKIM_GROUP_LEAVE = 4,
    WKIM_GROUP_ROLE = 5,
    WKIM_GROUP_MUTE = 6,
    WKIM_GROUP_SETTINGS = 7,
    WKIM_GROUP_DISBAND = 8,
    WKIM_GROUP_UNBAN = 9,
    WKIM_GROUP_STAY_OUT = 10,
    WKIM_GROUP_CLEAR = 11,
    WKIM_GROUP_INVITE = 12,
    WKIM_GROUP_END_INVITE = 13,
    WKIM_GROUP_JOIN = 14
};
typedef struct wkim_group_request {
    size_t size;
    wkim_slice login_uid;
    wkim_slice channel_id;
    wkim_slice name;
    wkim_slice request_id;
    const wkim_slice *uids;
    size_t n_uids;
    wkim_slice member;
    int64_t mute_until;
    int32_t action;
    int32_t role;
    int32_t who_adds;
    int32_t who_sends;
    uint32_t max_members;
    int32_t ban;
    uint8_t channel_type;
    uint8_t reserved[7];
    uint64_t through_seq;
    int64_t slow_mode;
    wkim_slice code;
    int64_t expires_at;
    int32_t approval;
    int32_t history;
    wkim_slice url;
    int32_t remove_url;
    int32_t reserved2;
} wkim_group_request;
typedef struct wkim_group_result {
    size_t size;
    wkim_slice channel_id;
    const wkim_slice *skipped;
    size_t n_skipped;
    wkim_slice code;
} wkim_group_result;
typedef struct wkim_group_member {
    size_t size;
    wkim_slice uid;
    int64_t mute_until;
    int32_t role;
    uint32_t reserved;
} wkim_group_member;
typedef struct wkim_group {
    size_t size;
    wkim_slice owner;
    uint64_t member_count;
    int64_t mute_until;
    int32_t role;
    int32_t who_adds;
    int32_t who_sends;
    uint32_t max_members;
    int32_t history;
    int32_t approval;
    int64_t expires_at;
    wkim_slice code;
    wkim_slice name;
    wkim_slice avatar;
    wkim_slice extra;
    wkim_slice url;
} wkim_group;
WKIM_API int wkim_group_change(wkim_node *n, const wkim_group_request *request, wkim_queue *q,
                               uint64_t tag);
WKIM_API int wkim_group_get(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                            wkim_queue *q, uint64_t tag);
WKIM_API int wkim_group_joining(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                                wkim_queue *q, uint64_t tag);
WKIM_API int wkim_group_preview(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                                wkim_slice code, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_group_mutes(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                              uint8_t channel_type, wkim_slice cursor, uint32_t limit,
                              wkim_queue *q, uint64_t tag);
WKIM_API const wkim_group_result *wkim_reply_group_result(const wkim_reply *r);
WKIM_API const wkim_group *wkim_reply_group(const wkim_reply *r);
WKIM_API const wkim_group_member *wkim_reply_group_member(const wkim_reply *r, size_t i);
#ifdef __cplusplus
}
#endif
#endif
