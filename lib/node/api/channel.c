#include "node/reply.h"
#include <stdio.h>
#include "im/access_requests.h"
#include "im/flag_requests.h"
#include "node/service/flags.h"
#include "node/api/target.h"
#include "node/service/client.h"
#include "base/limits.h"
#include "im/answer.h"
#include "node/node.h"
#include "node/service/people.h"

_Static_assert(WK_KEEP_DIRECT_BAN == IM_KEEP_DIRECT_BAN, "keep is passed on as it is");
_Static_assert(WK_KEEP_NOTHING_DELETED == IM_KEEP_NOTHING_DELETED, "keep is passed on as it is");

/* WKIM_OK with the key in *in and *slot, or why not. */
static int channel_start(struct wkim_node *n, struct wk_buf *in, uint8_t type, wkim_slice id,
                         uint32_t *slot)
{
    int rc = wk_api_ready(n, id);

    return rc == WKIM_OK ? wk_api_put_channel(n, in, type, id, wk_slice(NULL, 0), slot) : rc;
}

/* The same for changes: commands have no flags and lists of their own. */
static int channel_start_change(struct wkim_node *n, struct wk_buf *in, uint8_t type, wkim_slice id,
                                uint32_t *slot)
{
    if (wkim_channel_name_check(id) == WKIM_ID_RESERVED)
        return wk_refuse(WKIM_EINVAL, "channel_id names commands: they have no flags and lists");
    return channel_start(n, in, type, id, slot);
}

static int channel_check_history(struct wkim_node *n, uint32_t flags)
{
    const uint32_t history = flags & (WKIM_CHANNEL_FLAG_HISTORY_ALL |
                                      WKIM_CHANNEL_FLAG_HISTORY_JOINED |
                                      WKIM_CHANNEL_FLAG_HISTORY_DEFAULT);
    const int rc = wk_api_started(n);

    if (rc == WKIM_OK && history & (history - 1))
        return wk_refuse(WKIM_EINVAL, "flags has more than one WKIM_CHANNEL_FLAG_HISTORY_*");
    return rc;
}

int wkim_channel_set(wkim_node *n, wkim_slice channel_id, uint8_t channel_type, uint32_t flags,
                     wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&channel_id, &channel_type, &flags);
    const bool creates = !(flags & (WKIM_CHANNEL_FLAG_DISBAND | WKIM_CHANNEL_FLAG_UNDELETE));

    return wk_channel_change_flags(n, channel_id, channel_type,
                                   flags & ~(uint32_t)WKIM_CHANNEL_FLAG_UNDELETE,
                                   creates ? WK_KEEP_NOTHING_DELETED : 0, -1, -1, q, tag);
}

static void channel_fill_set(struct wk_api_call *a, struct wkim_reply *r)
{
    if (a->call.code == WKIM_EINVAL)
        (void)snprintf(r->text, sizeof(r->text),
                       "an open room cannot have history: joined, nor an agent group be large");
}

int wk_channel_change_flags(wkim_node *n, wkim_slice channel_id, uint8_t channel_type,
                            uint32_t flags, uint64_t keep, int open, int slow_mode, wkim_queue *q,
                            uint64_t tag)
{
    struct wk_buf in = WK_BUF_INIT;
    uint32_t slot = 0;
    int rc = channel_check_history(n, flags);

    if (rc == WKIM_OK)
        rc = channel_start_change(n, &in, channel_type, channel_id, &slot);
    if (rc != WKIM_OK)
        return rc;
    wk_buf_u32(&in, (uint32_t)(flags & ~keep));
    wk_buf_u64(&in, wk_clock_wall_ms(n->clock));
    wk_buf_u8(&in, true);
    wk_buf_u64(&in, keep);
    wk_buf_u64(&in, im_setting_to_log(open));
    wk_buf_u64(&in, im_setting_to_log(slow_mode));
    return wk_api_send(n, IM_CHANNEL_SET, slot, &in, WK_REPLY_NONE, channel_fill_set,
                       wk_slice(NULL, 0), q, tag);
}

int wk_send_ban(wkim_node *n, wkim_slice channel_id, uint8_t channel_type, const bool *on,
                const uint64_t *expected, wkim_queue *q, uint64_t tag)
{
    struct im_send_ban ban = { .on = on && *on, .compare = expected != NULL,
                               .expected = expected ? *expected : 0 };
    struct wk_buf key = WK_BUF_INIT, in = WK_BUF_INIT;
    uint32_t slot = 0;
    const int rc = channel_start_change(n, &key, channel_type, channel_id, &slot);

    if (rc != WKIM_OK)
        return rc;
    struct wk_cursor at = wk_cursor(wk_buf_slice(&key));
    im_channel_key_decode(&at, &ban.key);
    ban.now_ms = wk_clock_wall_ms(n->clock);
    im_send_ban_encode(&in, &ban);
    in.oom |= key.oom;
    wk_buf_fini(&key);
    return wk_api_send(n, on ? IM_SEND_BAN_SET : IM_SEND_BAN_GET, slot, &in, WK_REPLY_NONE, NULL,
                       wk_slice(NULL, 0), q, tag);
}

bool wk_reply_send_ban(const wkim_reply *r, uint64_t *version)
{
    struct im_send_ban_state state;

    (void)im_send_ban_state_decode(&state, wk_buf_slice(&r->bytes));
    *version = state.version;
    return state.on;
}

static void channel_fill_info(struct wk_api_call *a, struct wkim_reply *r)
{
    if (r->code == WKIM_OK)
        WK_REPLY_ANSWER(r, CHANNEL_INFO, channel_info, .subscribers = a->call.number[0],
                        .flags = (uint32_t)a->call.number[1]);
}

int wkim_channel_get(wkim_node *n, wkim_slice channel_id, uint8_t channel_type, wkim_queue *q,
                     uint64_t tag)
{
    WK_REMOTE_READ(&channel_id, &channel_type);
    struct wk_buf in = WK_BUF_INIT;
    uint32_t slot;
    int rc = channel_start(n, &in, channel_type, channel_id, &slot);

    if (rc != WKIM_OK)
        return rc;
    return wk_api_send(n, IM_CHANNEL_GET, slot, &in, WK_REPLY_NONE, channel_fill_info,
                       wk_slice(NULL, 0), q, tag);
}

int wkim_channel_delete(wkim_node *n, wkim_slice channel_id, uint8_t channel_type, int purge,
                        wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&channel_id, &channel_type, &purge);
    struct wk_buf in = WK_BUF_INIT;
    uint32_t slot;
    int rc = channel_start_change(n, &in, channel_type, channel_id, &slot);

    if (rc != WKIM_OK)
        return rc;
    wk_buf_u8(&in, purge != 0);
    wk_buf_u64(&in, wk_clock_wall_ms(n->clock));
    return wk_api_send(n, IM_CHANNEL_DELETE, slot, &in, WK_REPLY_NONE, NULL, wk_slice(NULL, 0), q,
                       tag);
}

static int channel_check_list(int list)
{
    return list >= WKIM_LIST_SUBSCRIBER && list <= WKIM_LIST_DENY
               ? WKIM_OK
               : wk_refuse(WKIM_EINVAL, "list is %d, not one of enum wkim_list", list);
}

int wkim_channel_list_change(wkim_node *n, int list, int op, wkim_slice channel_id,
                             uint8_t channel_type, const wkim_slice *uids, size_t n_uids,
                             wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&list, &op, &channel_id, &channel_type, &uids, &n_uids);
    struct wk_buf in = WK_BUF_INIT;
    uint32_t slot;

    int rc = channel_check_list(list);

    if (rc == WKIM_OK && (op < WKIM_LIST_OP_ADD || op > WKIM_LIST_OP_CLEAR))
        rc = wk_refuse(WKIM_EINVAL, "op is %d, not one of enum wkim_list_op", op);
    if (rc == WKIM_OK)
        rc = wk_api_check_uids("uids", uids, n_uids);
    if (rc == WKIM_OK)
        rc = channel_start_change(n, &in, channel_type, channel_id, &slot);
    if (rc != WKIM_OK)
        return rc;
    wk_buf_u8(&in, (uint8_t)list);
    wk_buf_u8(&in, (uint8_t)op);
    wk_buf_u64(&in, wk_clock_wall_ms(n->clock));
    for (size_t i = 0; i < n_uids; i++)
        wk_buf_str(&in, uids[i]);
    return wk_api_send(n, IM_LIST_CHANGE, slot, &in, WK_REPLY_NONE, NULL, wk_slice(NULL, 0), q,
                       tag);
}

static void channel_fill_page(struct wk_api_call *a, struct wkim_reply *r)
{
    const bool more = r->code == WKIM_OK && r->n_rows && a->call.number[1];

    r->u.join_seq = a->call.number[0];
    if (r->code == WKIM_OK)
        WK_REPLY_PAGE(r, .more = more,
                      .cursor = more ? r->rows[r->n_rows - 1].text : wk_slice(NULL, 0));
}

int wkim_channel_list_get(wkim_node *n, int list, wkim_slice channel_id, uint8_t channel_type,
                          wkim_slice after, uint32_t limit, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&list, &channel_id, &channel_type, &after, &limit);
    struct wk_buf in = WK_BUF_INIT;
    uint32_t slot;

    int rc = channel_check_list(list);

    if (rc == WKIM_OK)
        rc = wk_api_check_bytes("after", after.n, WK_ID_BYTES_MAX);
    if (rc == WKIM_OK)
        rc = channel_start(n, &in, channel_type, channel_id, &slot);
    if (rc != WKIM_OK)
        return rc;
    wk_buf_u8(&in, (uint8_t)list);
    wk_buf_str(&in, after);
    wk_buf_u32(&in, limit);
    return wk_api_send(n, IM_LIST_GET, slot, &in, WK_REPLY_MEMBERS, channel_fill_page,
                       wk_slice(NULL, 0), q, tag);
}

int wk_members_as(wkim_node *n, wkim_slice uid, wkim_slice channel_id, uint8_t channel_type,
                  wkim_slice after, uint32_t limit, wkim_queue *q, uint64_t tag)
{
    struct wk_api_target t;
    int rc = wk_api_check_bytes("after", after.n, WK_ID_BYTES_MAX);

    if (rc == WKIM_OK)
        rc = wk_api_target(&t, n, channel_type, channel_id, uid);
    if (rc != WKIM_OK)
        return rc;
    const struct im_members_as request = { .key = t.key, .uid = uid, .after = after,
                                           .limit = limit };
    im_members_as_encode(&t.request, &request);
    return wk_api_target_send(&t, IM_MEMBERS_AS, WK_REPLY_MEMBERS, channel_fill_page, q, tag);
}

int wkim_channel_list_has(wkim_node *n, int list, wkim_slice channel_id, uint8_t channel_type,
                          wkim_slice uid, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&list, &channel_id, &channel_type, &uid);
    struct wk_buf in = WK_BUF_INIT;
    uint32_t slot;
    int rc = channel_check_list(list);

    if (rc == WKIM_OK)
        rc = wk_api_check_uid("uid", uid);
    if (rc == WKIM_OK)
        rc = channel_start(n, &in, channel_type, channel_id, &slot);
    if (rc != WKIM_OK)
        return rc;
    wk_buf_u8(&in, (uint8_t)list);
    wk_buf_str(&in, uid);
    return wk_api_send(n, IM_LIST_HAS, slot, &in, WK_REPLY_MEMBERS, NULL, wk_slice(NULL, 0), q,
                       tag);
}
