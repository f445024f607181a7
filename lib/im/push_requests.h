/* The requests about push registrations and the selection of devices. */
#ifndef WK_IM_PUSH_REQUESTS_H
#define WK_IM_PUSH_REQUESTS_H
#include <wkim/push.h>
#include "im/request.h"

/* clang-format off */
/* Also the stored form: a row of IM_TABLE_PUSH is a sequence of these, oldest first.
 * made_by, from level 10: the device that has registered itself under another id. */
#define IM_REGISTRATION_FIELDS(X) \
    X(uid, uid) X(str, device_id) X(u64, registered_ms) X(u8, device_flag) X(flag, sandbox) \
    X(tag1_str, made_by) \
    X(str, provider) X(str, token) X(str, fid) X(str, endpoint) X(str, p256dh) X(str, auth)
IM_REQUEST(im_registration, IM_REGISTRATION_FIELDS)
/* Initializes the members that it shares with wkim_push_device and wk_item. */
#define IM_PUSH_MEMBERS_OF(d) \
    .uid = (d).uid, .device_id = (d).device_id, .provider = (d).provider, .token = (d).token, \
    .fid = (d).fid, .endpoint = (d).endpoint, .p256dh = (d).p256dh, .auth = (d).auth, \
    .device_flag = (uint8_t)(d).device_flag, .sandbox = (d).sandbox

/* An empty device_id means all devices.  Registrations after until_ms stay. */
#define IM_UNREGISTER_FIELDS(X) X(uid, uid) X(str, device_id) X(u64, until_ms)
IM_REQUEST(im_unregister, IM_UNREGISTER_FIELDS)

/* only: devices of an earlier answer, to check them again; empty: those of all recipients.
 * This is also a row of the push queue, where `only` names devices that did not acknowledge. */
#define IM_PUSH_SELECT_FIELDS(X) X(key, key) X(u64, seq) X(bytes, only)
IM_REQUEST(im_push_select, IM_PUSH_SELECT_FIELDS)
/* id: of the row, and so of the message's delivery.  record: the message as this leader stored it,
 * or empty.  The request never leaves its node. */
#define IM_PUSH_SELECT_ROW_FIELDS(X) X(u64, id) X(str, record) X(bytes, select)
IM_REQUEST(im_push_select_row, IM_PUSH_SELECT_ROW_FIELDS)
#define IM_PUSH_ASKS_SOURCE 1 /* the stage of its call while it waits for the data source */

/* listed, from level 10: as in im_remind_readers. */
#define IM_PUSH_FILTER_FIELDS(X) \
    X(key, key) X(u64, seq) X(tag1, listed) X(flag, badge) X(bytes, candidates)
IM_REQUEST(im_push_filter, IM_PUSH_FILTER_FIELDS)
/* answered: the slot has answered the message's IM_DELIVER. */
#define IM_PUSH_FILTER_AT_FIELDS(X) X(u64, stored_ms) X(flag, answered) X(bytes, filter)
IM_REQUEST(im_push_filter_at, IM_PUSH_FILTER_AT_FIELDS)
/* An empty device_id means all devices.  From level 5, one without a uid names the sender. */
#define IM_PUSH_CANDIDATE_FIELDS(X) X(str, uid) X(str, device_id, sender) X(flag, mentioned)
IM_REQUEST(im_push_candidate, IM_PUSH_CANDIDATE_FIELDS)

/* Asks for the news since `mark`, and which of `uids`, (str uid)*, have a device.  A slot that does
 * not know the mark lists up to `limit` users instead.  With limit 0 only `uids` count. */
#define IM_PUSH_REGISTERED_FIELDS(X) X(u64, mark) X(u64, limit) X(bytes, uids)
IM_REQUEST(im_push_registered, IM_PUSH_REGISTERED_FIELDS)
#define IM_PUSH_REGISTERED_HEAD_FIELDS(X) X(u64, mark) X(flag, too_many)
IM_REQUEST(im_push_registered_head, IM_PUSH_REGISTERED_HEAD_FIELDS)
#define IM_PUSH_NEWS_FIELDS(X) X(str, uid) X(flag, has_device)
IM_REQUEST(im_push_news, IM_PUSH_NEWS_FIELDS)

/* A selected device.  Lists of them are (str im_push_target)*; hook/body.c reads them too. */
#define IM_PUSH_TARGET_FIELDS(X) X(str, uid) X(str, device_id) X(bytes, json)
IM_REQUEST(im_push_target, IM_PUSH_TARGET_FIELDS)
/* clang-format on */

/* registration.c; any thread */
const char *im_registration_problem(const struct im_registration *r); /* NULL: it is valid */
wkim_slice im_provider_service(wkim_slice provider); /* "apns" of "apns:shop", which names an app */
/* Appends a JSON object without its closing brace. */
void im_registration_json(struct wk_buf *out, const struct im_registration *r);
void im_push_target_add(struct wk_buf *list, const struct im_push_target *t);
#endif
