/* The calls of wkim/room.h. */
#include "node/api/target.h"
#include <stdio.h>
#include "im/flag_requests.h"
#include "im/group_requests.h"
#include "im/live_requests.h"
#include "node/service/flags.h"
#include "node/service/people.h"

int wk_room_check(const wkim_node *n, int open, int slow_mode)
{
    if (open < -1 || open > 1)
        return wk_refuse(WKIM_EINVAL, "open must be 0 or 1");
    if (slow_mode < -1 || slow_mode > IM_SLOW_MODE_MAX_S)
        return wk_refuse(WKIM_EINVAL, "slow_mode must be 0 to %d seconds", IM_SLOW_MODE_MAX_S);
    return wk_api_started(n);
}

int wkim_room_set(wkim_node *n, wkim_slice channel_id, int open, int slow_mode, wkim_queue *q,
                  uint64_t tag)
{
    WK_REMOTE_WRITE(&channel_id, &open, &slow_mode);
    const int rc = wk_room_check(n, open, slow_mode);
    const uint64_t keep = UINT32_MAX | (open == 1 ? WK_KEEP_NOTHING_DELETED : 0);

    return rc != WKIM_OK ? rc
                         : wk_channel_change_flags(n, channel_id, WKIM_CHANNEL_LIVE, 0, keep, open,
                                                   slow_mode, q, tag);
}

const wkim_room *wkim_reply_room(const wkim_reply *r)
{
    WK_REMOTE_PART(0);
    return r->answer == WK_ANSWER_ROOM ? &r->u.room : NULL;
}

wkim_room wk_reply_room_settings(const wkim_reply *r)
{
    struct im_live_info info = { .open = false };

    (void)im_live_info_decode(&info, wk_buf_slice(&r->bytes));
    return (wkim_room){ sizeof(wkim_room), info.viewers, info.slow_mode, info.open };
}

static void room_fill_info(struct wk_api_call *a, struct wkim_reply *r)
{
    r->answer = a->call.code == WKIM_OK ? WK_ANSWER_ROOM : WK_ANSWER_NONE;
    r->u.room = wk_reply_room_settings(r);
    if (r->code == WKIM_EDENIED || r->code == WKIM_ENOTFOUND)
        r->refusal = r->code == WKIM_EDENIED ? "channel_not_accessible" : "channel_not_found";
}

int wkim_room_get(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id, wkim_queue *q,
                  uint64_t tag)
{
    WK_REMOTE_READ(&login_uid, &channel_id);
    struct wk_api_target t;
    int rc = wk_api_check_bytes("login_uid", login_uid.n, WK_UID_BYTES_MAX);

    if (rc != WKIM_OK ||
        (rc = wk_api_target(&t, n, WKIM_CHANNEL_LIVE, channel_id, login_uid)) != WKIM_OK)
        return rc;
    im_group_user_encode(&t.request, &(struct im_group_user){ .key = t.key, .uid = login_uid });
    return wk_api_target_send(&t, IM_LIVE_INFO, WK_REPLY_NONE, room_fill_info, q, tag);
}

static void room_fill_left(struct wk_api_call *a, struct wkim_reply *r)
{
    if (r->code == WKIM_OK)
        WK_REPLY_ANSWER(r, ROOM, room, .viewers = a->call.number[0]);
}

static void room_fill_joined(struct wk_api_call *a, struct wkim_reply *r)
{
    if (r->code == WKIM_OK && !a->call.number[0]) {
        wk_reply_result(r, WKIM_ECONFLICT, 0);
        r->refusal = "not_connected";
        (void)snprintf(r->text, sizeof(r->text), "no connection has this uid and device");
    } else if (r->reason == WKIM_REASON_NOT_SUBSCRIBER) {
        (void)snprintf(r->text, sizeof(r->text), "the channel is not an open room");
    }
    room_fill_left(a, r);
}

int wkim_room_watch(wkim_node *n, wkim_slice uid, uint8_t device_flag, wkim_slice device_id,
                    wkim_slice channel_id, int on, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&uid, &device_flag, &device_id, &channel_id, &on);
    const struct im_live_watch request = { .uid = uid,
                                           .device_flag = device_flag,
                                           .device_id = device_id,
                                           .channel_id = channel_id,
                                           .on = on != 0 };
    struct wk_buf in = WK_BUF_INIT;
    int rc = wk_api_ready(n, channel_id);

    if (rc == WKIM_OK && device_id.n)
        rc = wk_api_check_id("device_id", device_id);
    if (rc != WKIM_OK || (rc = wk_api_check_uid("uid", uid)) != WKIM_OK)
        return rc;
    im_live_watch_encode(&in, &request);
    return wk_api_send(n, IM_LIVE_WATCH, wk_api_slot(n, uid), &in, WK_REPLY_NONE,
                       on ? room_fill_joined : room_fill_left, WK_LIT(""), q, tag);
}
