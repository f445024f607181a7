/* What im does to a connection: deliver, kick, describe. */
#include "node/conn/conn.h"
#include <stdio.h>
#include "im/recent.h"
#include "node/send/message_call.h"
#include "proto/jsonrpc.h"

#define LARGE_BYTES 1024 /* smaller ones are counted when written, in the same round */
#define VIEWER_BACKLOG_BYTES 262144u

/* A stored message is queued in order, or the connection is closed so that its client syncs. */
static void push_one(struct im_conn *ic, const struct im_push *p)
{
    struct wk_conn *c = WK_CONTAINER(ic, struct wk_conn, im);
    const bool owed = !(p->flags & WKIM_FLAG_NO_PERSIST) && !p->live;

    if (c->closed || wk_session_state(c->session) != WK_SESSION_OPEN)
        return;
    if (p->batch > 1)
        wk_session_expect(c->session, p->batch_bytes);
    wk_sealer_hold(wk_conn_per(c)->sealer, p->blob);
    int rc = wk_session_recv_copy(c->session, p->record, p->from_uid, p->channel_id, p->flags,
                                  p->verdict);
    if (rc != WKIM_OK)
        im_recent_note(ic->recent, IM_RECENT_UNREAD, p->record->message_id, ic->who,
                       c->shard->wall_ms);
    if (rc == WKIM_EBUSY) {
        wk_conn_why(c, WK_CLOSE_SLOW);
        wk_count(&wk_conn_per(c)->count.slow_clients, 1);
    } else if (rc != WKIM_OK && owed) {
        wk_conn_why(c, WK_CLOSE_MISSED);
        wk_session_close(c->session);
    }
    if (rc == WKIM_OK) {
        wk_conn_count_recv(c, p->record);
        if (owed && !ic->kicked && wk_conn_track(c, p) != WKIM_OK) {
            wk_conn_why(c, WK_CLOSE_UNACKED);
            wk_count(&wk_conn_per(c)->count.flood_closes, 1);
            wk_session_close(c->session); /* the client will sync after it connects again */
        }
        if (p->blob->n > LARGE_BYTES)
            wk_memory_look(c);
    }
    wk_conn_wake(c);
}

/* Before protocol 5 there is no EVENT, but every SDK passes an unstored command on to its app. */
static void push_event_as_command(struct wk_conn *c, const struct wk_event *e)
{
    struct wk_buf text = WK_BUF_INIT;

    wk_buf_printf(&text, "{\"type\":99,\"cmd\":");
    wk_json_string(&text, e->type);
    wk_buf_printf(&text, ",\"param\":");
    wk_buf_bytes(&text, e->data.p, e->data.n);
    wk_buf_u8(&text, '}');
    struct wk_blob *blob = text.oom ? NULL : wk_blob_copy(text.p, text.n);
    wk_buf_fini(&text);
    if (!blob)
        return;
    const struct wk_record r = { .flags = WKIM_FLAG_NO_PERSIST | WKIM_FLAG_SYNC_ONCE,
                                 .channel_type = WKIM_CHANNEL_PERSON,
                                 .message_id = wk_message_next_id(c->node),
                                 .timestamp_ms = (uint64_t)e->timestamp,
                                 .payload = wk_blob_slice(blob) };
    _Atomic uint8_t verdict = 0;

    push_one(&c->im, &(struct im_push){
                         .blob = blob, .record = &r, .verdict = &verdict, .flags = r.flags });
    wk_blob_unref(blob);
}

static bool push_is_room_update(const struct wk_event *e)
{
    return wk_slice_eq(e->type, WK_LIT("room_updated")) ||
           wk_slice_eq(e->type, WK_LIT("room_member"));
}

static void push_event(struct im_conn *ic, const struct wk_event *e)
{
    struct wk_conn *c = WK_CONTAINER(ic, struct wk_conn, im);

    if (c->closed || wk_session_state(c->session) != WK_SESSION_OPEN)
        return;
    const bool room_update = push_is_room_update(e);
    const int rc = wk_session_event(c->session, e);
    if (rc == WKIM_EUNSUPPORTED && (room_update || wk_slice_eq(e->type, WK_LIT("room_left")))) {
        push_event_as_command(c, e);
        return;
    }
    if (rc == WKIM_OK) {
        c->out_packets++;
        wk_count(&wk_conn_per(c)->count.out_packets, 1);
        wk_memory_look(c);
    }
    wk_conn_wake(c);
}

static struct im_output push_output(const struct im_conn *ic)
{
    const struct wk_conn *c = WK_CONTAINER(ic, struct wk_conn, im);

    if (c->closed || wk_session_state(c->session) != WK_SESSION_OPEN)
        return IM_OUTPUT_LOST;
    return (struct im_output){ c->out_bytes + wk_session_out(c->session).n, c->tr->written(c) };
}

/* Viewers stop collecting output well before clients would be closed for lack of memory. */
static bool push_is_behind(const struct im_conn *ic, size_t bytes)
{
    const struct wk_conn *c = WK_CONTAINER(ic, struct wk_conn, im);
    const bool may_stay = c->out_left || bytes > VIEWER_BACKLOG_BYTES / 4; /* in its buffer */

    return wk_session_pending_out(c->session) + c->passed_on > VIEWER_BACKLOG_BYTES ||
           (may_stay && wk_conn_per(c)->memory.bytes > c->node->set.client_memory / 4);
}

static void push_joined(struct im_conn *ic, uint8_t reason)
{
    struct wk_conn *c = WK_CONTAINER(ic, struct wk_conn, im);

    if (!c->closed)
        wk_session_suback(c->session, reason);
    wk_conn_after_input(c);
}

static void push_kick(struct im_conn *ic, uint8_t reason, wkim_slice text, uint32_t delay_ms,
                      bool silent)
{
    struct wk_conn *c = WK_CONTAINER(ic, struct wk_conn, im);

    if (c->closed)
        return;
    wk_conn_why(c, WK_CLOSE_KICK);
    wk_count(&wk_conn_per(c)->count.kicks, 1);
    if (!silent)
        wk_session_warn(c->session, reason, text);
    c->close_at_ms = c->shard->now_ms + delay_ms + 1;
    wk_conn_arm(c, c->close_at_ms);
    if (!c->closed)
        wk_conn_wake(c);
}

static void push_close(struct im_conn *ic)
{
    struct wk_conn *c = WK_CONTAINER(ic, struct wk_conn, im);

    wk_conn_why(c, WK_CLOSE_MISSED);
    wk_conn_destroy(c);
}

static void push_describe(struct im_conn *ic, struct wk_buf *out)
{
    const struct wk_conn *c = WK_CONTAINER(ic, struct wk_conn, im);
    /* The shard's time is that of the round's beginning: input may have come since. */
    const uint64_t now = c->last_in_ms > c->shard->now_ms ? c->last_in_ms : c->shard->now_ms;
    const char *colon = c->remote ? strrchr(c->remote, ':') : NULL;
    unsigned port = 0;
    wkim_slice ip = colon ? wk_slice(c->remote, (size_t)(colon - c->remote)) : wk_slice(NULL, 0);
    const char *device = ic->device_flag == 0 ? "App" : ic->device_flag == 1 ? "Web"
                         : ic->device_flag == 2 ? "PC" : "未知";

    if (colon && sscanf(colon, ":%5u", &port) != 1)
        port = 0;
    wk_buf_printf(out, "{\"id\":%llu,\"uid\":", (unsigned long long)ic->id);
    wk_json_string(out, ic->uid);
    wk_buf_printf(out, ",\"ip\":");
    wk_json_string(out, ip);
    wk_buf_printf(out, ",\"port\":%u,\"idle_ms\":%llu,\"uptime_ms\":%llu,\"pending_bytes\":%zu",
                  port, (unsigned long long)(now - c->last_in_ms),
                  (unsigned long long)(now - c->connected_ms), wk_session_out(c->session).n);
    wk_buf_printf(
        out, ",\"in_msgs\":%u,\"out_msgs\":%u,\"in_msg_bytes\":%llu,\"out_msg_bytes\":%llu",
        c->in_msgs, c->out_msgs, (unsigned long long)c->in_msg_bytes,
        (unsigned long long)c->out_msg_bytes);
    wk_buf_printf(
        out,
        ",\"in_packets\":%u,\"out_packets\":%u,\"in_packet_bytes\":%llu,\"out_packet_bytes\":%llu",
        c->in_packets, c->out_packets, (unsigned long long)c->in_bytes,
        (unsigned long long)c->out_bytes);
    wk_buf_printf(out, ",\"device\":\"%s(%s)\",\"device_id\":", device, ic->level ? "主" : "从");
    wk_json_string(out, ic->device_id);
    wk_buf_printf(out, ",\"device_flag\":%u,\"device_level\":%u", ic->device_flag, ic->level);
    wk_buf_printf(out, ",\"version\":%u,\"node_id\":%llu}", wk_session_version(c->session),
                  (unsigned long long)c->node->set.node_id);
}

static uint64_t push_weigh(const struct im_conn *ic, uint8_t order)
{
    const struct wk_conn *c = WK_CONTAINER(ic, struct wk_conn, im);

    /* Times go by their beginning: shards are asked at different moments. */
    switch (order) {
    case WKIM_CONN_ORDER_IN_MSGS: return c->in_msgs;
    case WKIM_CONN_ORDER_OUT_MSGS: return c->out_msgs;
    case WKIM_CONN_ORDER_IN_MSG_BYTES: return c->in_msg_bytes;
    case WKIM_CONN_ORDER_OUT_MSG_BYTES: return c->out_msg_bytes;
    case WKIM_CONN_ORDER_IN_PACKETS: return c->in_packets;
    case WKIM_CONN_ORDER_OUT_PACKETS: return c->out_packets;
    case WKIM_CONN_ORDER_IN_PACKET_BYTES: return c->in_bytes;
    case WKIM_CONN_ORDER_OUT_PACKET_BYTES: return c->out_bytes;
    case WKIM_CONN_ORDER_UPTIME: return ~c->connected_ms;
    case WKIM_CONN_ORDER_IDLE: return ~c->last_in_ms;
    case WKIM_CONN_ORDER_VERSION: return wk_session_version(c->session);
    default: return ic->id;
    }
}

const struct im_conn_ops wk_conn_im_ops = { .login = wk_conn_on_login,
                                            .push = push_one,
                                            .event = push_event,
                                            .output = push_output,
                                            .is_behind = push_is_behind,
                                            .joined = push_joined,
                                            .kick = push_kick,
                                            .close = push_close,
                                            .describe = push_describe,
                                            .weigh = push_weigh };
