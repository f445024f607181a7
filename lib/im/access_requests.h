/* The requests of the access rule; ops.def says which operation takes which. */
#ifndef WK_IM_ACCESS_REQUESTS_H
#define WK_IM_ACCESS_REQUESTS_H
#include <wkim/access.h>
#include "im/request.h"

/* Not a public action; level 5.  Reading that neither a disbanding nor a deleted chat prevents. */
#define IM_ACTION_REPORT ((enum wkim_action)(WKIM_ACTION_SEARCH + 8))

/* `request` starts with the channel's key, and lacks its last field, the viewer.  From level 6,
 * `checked` is as in struct im_check, and op may be IM_MESSAGE_LAST without its message. */
#define IM_READ_AS_FIELDS(X)                                                                       \
    X(uid, uid) X(tagged, checked) X(u8, action) X(u16, op) X(bytes, request)
IM_REQUEST(im_read_as, IM_READ_AS_FIELDS)

#define IM_ACCESS_FIELDS(X) X(uid, uid) X(bytes, keys)
IM_REQUEST(im_access, IM_ACCESS_FIELDS)
/* One channel in its answer.  error: a negated WKIM_E..., or 0. */
#define IM_ACCESS_ITEM_FIELDS(X) X(u8, error) X(varint, first_seq)
IM_REQUEST(im_access_item, IM_ACCESS_ITEM_FIELDS)

#define IM_CONV_HIDDEN_FIELDS(X) X(uid, uid) X(key, key)
IM_REQUEST(im_conv_hidden, IM_CONV_HIDDEN_FIELDS)

#define IM_MEMBERS_AS_FIELDS(X) X(key, key) X(uid, uid) X(str, after) X(u32, limit)
IM_REQUEST(im_members_as, IM_MEMBERS_AS_FIELDS)

/* device_id, from level 10: the device that the client says it is. */
#define IM_TOKEN_CHECK_FIELDS(X) X(uid, uid) X(u8, device_flag) X(tag1_str, device_id) X(str, token)
IM_REQUEST(im_token_check, IM_TOKEN_CHECK_FIELDS)

#define IM_WITH_TOKEN_FIELDS(X) IM_TOKEN_CHECK_FIELDS(X) X(u16, op) X(bytes, request)
IM_REQUEST(im_with_token, IM_WITH_TOKEN_FIELDS)

/* sends_limit: unless it is 0, a user whose token passes is charged for one send.
 * key: the encoded key of a conversation, or nothing. */
#define IM_USER_CHECK_FIELDS(X) IM_TOKEN_CHECK_FIELDS(X) X(varint, sends_limit) X(bytes, key)
IM_REQUEST(im_user_check, IM_USER_CHECK_FIELDS)
/* deleted_seq: the user has cleared that conversation up to here. */
#define IM_USER_FACTS_FIELDS(X) X(flag, send_ban) X(flag, blocks_nobody) X(varint, deleted_seq)
IM_REQUEST(im_user_facts, IM_USER_FACTS_FIELDS)
#endif
