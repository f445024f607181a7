#include "node/reply.h"
#include "base/limits.h"
#include "cluster/scatter.h"
#include "im/answer.h"
#include "base/level.h"
#include "node/api/device.h"
#include "node/service/people.h"

int wk_api_check_token(const wkim_node *n, wkim_slice uid, wkim_slice token)
{
    const int rc = wk_api_ready_uid(n, uid);

    if (rc != WKIM_OK)
        return rc;
    if (wkim_uid_check(uid) != WKIM_ID_FINE)
        return wk_refuse(WKIM_EINVAL, "uid is no name that a user may have (wkim_uid_check)");
    return wk_api_check_bytes("token", token.n, WK_PROTO_STRING_BYTES_MAX);
}

int wkim_user_token_set(wkim_node *n, wkim_slice uid, wkim_slice token, uint8_t device_flag,
                        uint8_t device_level, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&uid, &token, &device_flag, &device_level);
    return wkim_user_token_set_expiring(n, uid, token, device_flag, device_level, 0, q, tag);
}

int wkim_user_token_set_expiring(wkim_node *n, wkim_slice uid, wkim_slice token,
                                 uint8_t device_flag, uint8_t device_level, uint32_t expire_s,
                                 wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&uid, &token, &device_flag, &device_level, &expire_s);
    struct wk_buf in = WK_BUF_INIT;
    const int rc = wk_api_check_token(n, uid, token);

    if (rc != WKIM_OK)
        return rc;
    wk_buf_str(&in, uid);
    wk_buf_u8(&in, device_flag);
    wk_buf_u8(&in, device_level);
    wk_buf_str(&in, token);
    wk_buf_u64(&in, wk_clock_wall_ms(n->clock));
    if (expire_s)
        wk_buf_u64(&in, wk_clock_wall_ms(n->clock) + (uint64_t)expire_s * 1000);
    wk_buf_u8(&in, 1); /* signs_out */
    return wk_api_send(n, expire_s ? IM_TOKEN_SET_EXPIRING : IM_TOKEN_SET, wk_api_slot(n, uid), &in,
                       WK_REPLY_NONE, NULL, wk_slice(NULL, 0), q, tag);
}

int wk_api_quit(wkim_node *n, enum im_op op, wkim_slice uid, int device_flag, wkim_slice farewell,
                wkim_queue *q, uint64_t tag)
{
    struct wk_buf in = WK_BUF_INIT;
    int rc = wk_api_ready_uid(n, uid);

    if (rc != WKIM_OK)
        return rc;
    if (device_flag < -1 || device_flag > UINT8_MAX)
        return wk_refuse(WKIM_EINVAL, "device_flag is %d: it must be from -1 to 255", device_flag);
    if (n->verifier.current)
        op = IM_DEVICE_REVOKE;
    wk_buf_str(&in, uid);
    wk_buf_u32(&in, (uint32_t)device_flag);
    wk_buf_u64(&in, wk_clock_wall_ms(n->clock));
    wk_buf_bytes(&in, farewell.p, farewell.n);
    return wk_api_send(n, (uint16_t)op, wk_api_slot(n, uid), &in, WK_REPLY_NONE, NULL,
                       wk_slice(NULL, 0), q, tag);
}

int wkim_user_device_quit(wkim_node *n, wkim_slice uid, int device_flag, wkim_queue *q,
                          uint64_t tag)
{
    WK_REMOTE_WRITE(&uid, &device_flag);
    return wk_api_quit(n, IM_DEVICE_QUIT, uid, device_flag, WK_LIT(""), q, tag);
}

int wkim_user_kick(wkim_node *n, wkim_slice uid, int device_flag, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&uid, &device_flag);
    return wk_api_quit(n, IM_USER_KICK, uid, device_flag, WK_LIT(""), q, tag);
}

int wkim_user_devices(wkim_node *n, wkim_slice uid, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&uid);
    struct wk_buf in = WK_BUF_INIT;
    int rc = wk_api_ready_uid(n, uid);

    if (rc != WKIM_OK)
        return rc;
    wk_buf_str(&in, uid);
    return wk_api_send(n, IM_DEVICES, wk_api_slot(n, uid), &in, WK_REPLY_DEVICES, NULL,
                       wk_slice(NULL, 0), q, tag);
}

/* ---- calls to several slots, one answer ------------------------------------------------------ */

struct gather {
    struct wkim_node *node;
    struct wkim_queue *queue;
    uint64_t tag;
    struct wk_scatter *slots;
    uint8_t layout;
};

static void user_gather_end(struct gather *g, int code)
{
    struct wkim_reply *r = g->queue ? wk_reply_new(WKIM_REPLY_CALL, g->tag) : NULL;
    struct wk_buf out = WK_BUF_INIT;

    if (r && code == WKIM_OK) {
        wk_scatter_join(g->slots, g->layout == WK_REPLY_JSON ? ',' : 0, &out);
        code = out.oom ? WKIM_ENOMEM : WKIM_OK;
    }
    if (r) {
        wk_reply_result(r, code, 0);
        if (code == WKIM_OK)
            wk_reply_fill(r, &out, g->layout);
        wk_queue_put(g->queue, r);
    } else if (g->queue) {
        wk_log(&g->node->log, WK_LOG_ERROR, "node", "answer_lost", "reason=\"out of memory\"");
    }
    wk_buf_fini(&out);
    wk_queue_unref(g->queue);
    wk_scatter_free(g->slots);
    wk_api_leave(g->node);
    wk_free(g);
}

static void user_gathered(struct wk_scatter *slots)
{
    user_gather_end(wk_scatter_user(slots), wk_scatter_code(slots));
}

static int user_gather_new(struct gather **out, struct wkim_node *n, uint8_t layout, wkim_queue *q,
                           uint64_t tag)
{
    int rc = wk_api_enter(n);

    if (rc != WKIM_OK)
        return rc;
    struct gather *g = wk_calloc(1, sizeof(*g));
    if (!g || wk_scatter_new(&g->slots, n->cluster, NULL) != WKIM_OK) {
        wk_free(g);
        wk_api_leave(n);
        return wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
    }
    wk_scatter_limit(g->slots, WK_SCATTER_LIST_BYTES_MAX);
    wk_scatter_share_memory(g->slots, wk_queue_memory(q));
    g->node = n;
    g->queue = wk_queue_ref(q);
    g->tag = tag;
    g->layout = layout;
    *out = g;
    return WKIM_OK;
}

int wkim_user_online(wkim_node *n, const wkim_slice *uids, size_t n_uids, wkim_queue *q,
                     uint64_t tag)
{
    WK_REMOTE_READ(&uids, &n_uids);
    struct gather *g;

    int rc = !uids && n_uids ? wk_refuse(WKIM_EINVAL, "uids is NULL")
                             : wk_api_check_count("uids", n_uids, WK_LIST_UIDS_MAX);
    for (size_t i = 0; rc == WKIM_OK && i < n_uids; i++)
        rc = wk_api_check_given("a uid", uids[i].p, uids[i].n);
    if (rc == WKIM_OK)
        rc = user_gather_new(&g, n, WK_REPLY_ONLINE, q, tag);
    if (rc != WKIM_OK)
        return rc;
    const bool names_devices = wkim_node_level(n) >= WK_LEVEL_10 || wk_cluster_is_alone(n->cluster);
    if (names_devices)
        g->layout = WK_REPLY_DEVICE_ITEMS;
    for (size_t i = 0; i < n_uids; i++) {
        if (!wk_uid_fits(uids[i]))
            continue; /* no user can have such a uid */
        struct wk_buf *b = wk_scatter_request(g->slots, wk_api_slot(n, uids[i]));
        wk_buf_str(b, uids[i]);
        wk_buf_u64(b, i);
    }
    wk_scatter_send(g->slots, names_devices ? IM_SESSIONS : IM_ONLINE, user_gathered, g);
    return WKIM_OK;
}

int wkim_node_report(wkim_node *n, uint64_t node_id, wkim_queue *q, uint64_t tag)
{
    struct gather *g = NULL;
    int rc = wk_api_check_node(node_id);

    if (rc == WKIM_OK)
        rc = user_gather_new(&g, n, WK_REPLY_JSON, q, tag);
    if (rc != WKIM_OK)
        return rc;
    wk_scatter_ask_node(g->slots, (uint16_t)(node_id ? node_id : n->set.node_id));
    (void)wk_scatter_request(g->slots, 0);
    wk_scatter_send(g->slots, IM_REPORT, user_gathered, g);
    return WKIM_OK;
}

int wkim_channel_tags(wkim_node *n, wkim_slice key, wkim_slice channel_id, uint8_t channel_type,
                      int drop, wkim_queue *q, uint64_t tag)
{
    struct gather *g;

    int rc = wk_api_check_bytes("key", key.n, WK_ID_BYTES_MAX);

    if (rc == WKIM_OK)
        rc = wk_api_check_bytes("channel_id", channel_id.n, WK_ID_BYTES_MAX);
    if (rc == WKIM_OK)
        rc = user_gather_new(&g, n, WK_REPLY_JSON, q, tag);
    if (rc != WKIM_OK)
        return rc;
    uint32_t slots = wk_cluster_slot_count(n->cluster);
    uint32_t only = channel_id.n ? im_channel_slot(n->cluster, channel_type, channel_id) : slots;
    for (uint32_t i = 0; i < slots; i++) {
        if (only != slots && only != i)
            continue;
        struct wk_buf *b = wk_scatter_request(g->slots, i);
        wk_buf_str(b, key);
        wk_buf_u8(b, channel_type);
        wk_buf_str(b, channel_id);
        wk_buf_u8(b, drop != 0);
    }
    wk_scatter_send(g->slots, IM_TAGS, user_gathered, g);
    return WKIM_OK;
}

/* ---- plugins of a uid ------------------------------------------------------------------------ */

int wkim_user_plugin_bind(wkim_node *n, wkim_slice uid, wkim_slice plugin_no, int op, wkim_queue *q,
                          uint64_t tag)
{
    struct wk_buf in = WK_BUF_INIT;
    int rc = wk_api_ready_uid(n, uid);

    if (rc == WKIM_OK)
        rc = wk_api_check_bytes("plugin_no", plugin_no.n, WK_PLUGIN_NO_BYTES_MAX);
    if (rc == WKIM_OK && (op < WKIM_PLUGIN_OP_BIND || op > WKIM_PLUGIN_OP_SET))
        rc = wk_refuse(WKIM_EINVAL, "op is %d, not one of enum wkim_plugin_op", op);
    if (rc == WKIM_OK && op != WKIM_PLUGIN_OP_SET && plugin_no.n == 0)
        rc = wk_refuse(WKIM_EINVAL, "plugin_no is empty: only WKIM_PLUGIN_OP_SET allows that");
    if (rc != WKIM_OK)
        return rc;
    wk_buf_str(&in, uid);
    wk_buf_u8(&in, (uint8_t)op);
    wk_buf_str(&in, plugin_no);
    wk_buf_u64(&in, wk_clock_wall_ms(n->clock));
    return wk_api_send(n, IM_PLUGIN_BIND, wk_api_slot(n, uid), &in, WK_REPLY_NONE, NULL,
                       wk_slice(NULL, 0), q, tag);
}

int wkim_user_plugins(wkim_node *n, wkim_slice uid, wkim_slice plugin_no, wkim_queue *q,
                      uint64_t tag)
{
    struct gather *g;

    int rc = wk_api_check_bytes("uid", uid.n, WK_UID_BYTES_MAX);

    if (rc == WKIM_OK)
        rc = wk_api_check_bytes("plugin_no", plugin_no.n, WK_PLUGIN_NO_BYTES_MAX);
    if (rc == WKIM_OK)
        rc = user_gather_new(&g, n, WK_REPLY_PLUGINS, q, tag);
    if (rc != WKIM_OK)
        return rc;
    for (uint32_t i = 0; i < wk_cluster_slot_count(n->cluster); i++) {
        if (uid.n && wk_api_slot(n, uid) != i)
            continue;
        wk_buf_str(wk_scatter_request(g->slots, i), uid);
        wk_buf_str(wk_scatter_request(g->slots, i), plugin_no);
    }
    wk_scatter_send(g->slots, IM_PLUGIN_BINDINGS, user_gathered, g);
    return WKIM_OK;
}

int wkim_node_conn_kick(wkim_node *n, uint64_t node_id, wkim_slice uid, int64_t conn_id, int silent,
                        wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&node_id, &uid, &conn_id, &silent);
    return wk_conn_kick(n, node_id, uid, conn_id, silent, false, q, tag);
}

void wk_api_put_conn_kick(struct wk_buf *in, wkim_slice uid, uint64_t conn_id, uint64_t node_id,
                          bool silent, bool banned)
{
    wk_buf_str(in, uid);
    wk_buf_u64(in, conn_id);
    wk_buf_u8(in, silent);
    wk_buf_u64(in, node_id);
    wk_buf_u8(in, banned);
}

int wk_conn_kick(wkim_node *n, uint64_t node_id, wkim_slice uid, int64_t conn_id, bool silent,
                 bool banned, wkim_queue *q, uint64_t tag)
{
    struct wk_buf in = WK_BUF_INIT;
    int rc = wk_api_ready_uid(n, uid);

    if (rc != WKIM_OK)
        return rc;
    wk_api_put_conn_kick(&in, uid, (uint64_t)conn_id, node_id, silent, banned);
    return wk_api_send(n, IM_CONN_KICK, wk_api_slot(n, uid), &in, WK_REPLY_NONE, NULL,
                       wk_slice(NULL, 0), q, tag);
}

/* ---- system accounts ------------------------------------------------------------------------- */

int wkim_user_system_change(wkim_node *n, int add, const wkim_slice *uids, size_t n_uids,
                            wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&add, &uids, &n_uids);
    struct wk_buf in = WK_BUF_INIT;

    const int rc = wk_api_check_uids("uids", uids, n_uids);

    if (rc != WKIM_OK)
        return rc;
    wk_buf_u8(&in, add != 0);
    for (size_t i = 0; i < n_uids; i++)
        wk_buf_str(&in, uids[i]);
    return wk_api_send(n, IM_SYSTEM_CHANGE, 0, &in, WK_REPLY_NONE, NULL, wk_slice(NULL, 0), q, tag);
}

int wkim_user_system_list(wkim_node *n, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(NULL);
    struct wk_buf in = WK_BUF_INIT;
    wk_buf_u8(&in, 0);
    return wk_api_send(n, IM_SYSTEM_LIST, 0, &in, WK_REPLY_NAMES, NULL, wk_slice(NULL, 0), q, tag);
}
