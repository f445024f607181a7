/* Life of a connection: limits, input, output, end. */
#include "node/conn/conn.h"
#include "im/owner/viewers.h"
#include "im/recent.h"
#include "proto/proxy.h"

#define CONN_BYTES 2048 /* a connection that has sent nothing, with its session and its event */
#define SMALL_PER_SEND 64 /* so many PINGs or RECVACKs count as a SEND */

struct wk_node_shard *wk_conn_per(const struct wk_conn *c)
{
    return wk_node_shard(c->node, c->shard);
}

wkim_offer wk_conn_offer(const struct wk_conn *c, enum wkim_admit_kind kind)
{
    return (wkim_offer){ .size = sizeof(wkim_offer),
                         .kind = (int32_t)kind,
                         .listener = c->listener,
                         .conn_id = (int64_t)c->im.id,
                         .uid = c->im.uid,
                         .device_id = c->im.device_id,
                         .device_flag = c->im.device_flag,
                         .remote = wk_str(c->remote ? c->remote : ""),
                         .token = wk_blob_slice(c->token) };
}

void wk_conn_wake(struct wk_conn *c)
{
    wk_shard_defer(c->shard, WK_STAGE_FLUSH, &c->flush);
}

void wk_conn_arm(struct wk_conn *c, uint64_t at_ms)
{
    if (wk_timer_arm(&c->shard->timers, &c->timer, at_ms) != WKIM_OK) {
        wk_conn_why(c, WK_CLOSE_ERROR);
        wk_conn_destroy(c); /* a connection without a timer has no limits, so it is closed */
    }
}

static uint64_t conn_open_until(const struct wk_conn *c)
{
    const uint64_t idle = c->last_in_ms + c->node->set.idle_ms;
    const uint64_t expiry = c->connect_us / 1000 + (uint64_t)c->im.token_left_s * 1000;

    return c->node->set.close_on_expiry && c->im.token_left_s && expiry < idle ? expiry : idle;
}

/* When the connection is to be closed.  Only the input of a logged-in client extends its time. */
static uint64_t conn_end_of_patience(const struct wk_conn *c)
{
    if (c->close_at_ms)
        return c->close_at_ms;
    switch (wk_session_state(c->session)) {
    case WK_SESSION_NEW: return c->login_by_ms;
    case WK_SESSION_OPEN: return conn_open_until(c);
    default: return c->connect_us / 1000 + c->node->set.auth_ms;
    }
}

void wk_conn_watch_token(struct wk_conn *c)
{
    if (!c->closed && c->im.token_left_s && c->node->set.close_on_expiry)
        wk_conn_arm(c, conn_end_of_patience(c));
}

static void conn_on_timer(struct wk_timer *t)
{
    struct wk_conn *c = WK_CONTAINER(t, struct wk_conn, timer);

    if (!wk_list_empty(&c->input_turn)) /* the client is not idle: the node does not read it */
        c->last_in_ms = c->shard->now_ms;
    const uint64_t due = conn_end_of_patience(c);

    if (c->shard->now_ms < due) {
        wk_conn_arm(c, due);
        return;
    }
    wk_conn_why(c, WK_CLOSE_IDLE);
    wk_conn_destroy(c); /* a close without DISCONNECT: SDKs connect again after it */
}

void wk_conn_unref(struct wk_conn *c)
{
    WK_ASSERT(c->refs > 0);
    if (--c->refs)
        return;
    WK_ASSERT(c->closed && !c->sends && c->unacked_n == 0);
    if (c->session)
        wk_session_free(c->session);
    wk_free(c->unacked);
    wk_buf_fini(&c->head);
    wk_conn_forget_token(c);
    wk_free(c->text);
    wk_free(c->remote);
    wk_free(c);
}

void wk_conn_why(struct wk_conn *c, enum wk_close_reason why)
{
    if (!c->why)
        c->why = (uint8_t)why;
}

static unsigned conn_kind_of(const struct wk_conn *c)
{
    unsigned device = c->im.device_flag < WK_DEVICES - 1 ? c->im.device_flag : WK_DEVICES - 1;
    return (c->listener * WK_DEVICES + device) * WK_WIRES + c->json;
}

void wk_conn_count_login(struct wk_conn *c)
{
    c->counted = true;
    wk_limit_count_login(c, 1);
    wk_count(&wk_conn_per(c)->count.came[conn_kind_of(c)], 1);
}

void wk_conn_count_recv(struct wk_conn *c, const struct wk_record *r)
{
    struct wk_node_shard *ns = wk_conn_per(c);

    im_recent_note(c->im.recent, IM_RECENT_PUSHED, r->message_id, c->im.who, c->shard->wall_ms);
    if (wk_conn_is_known(c))
        ns->talked_ms = c->shard->now_ms;
    c->out_msgs++;
    c->out_msg_bytes += r->payload.n;
    c->out_packets++;
    wk_count(&ns->count.out_msgs, 1);
    wk_count(&ns->count.out_packets, 1);
    wk_count(&ns->count.out_payload, r->payload.n);
}

/* Updates the number of bytes that wait for transports. */
static void conn_count_left(struct wk_conn *c, size_t left)
{
    if (left == c->out_left)
        return;
    wk_count(&wk_conn_per(c)->count.outbound_queue, (uint64_t)left - c->out_left);
    c->out_left = (uint32_t)left;
}

static void conn_count_end(struct wk_conn *c)
{
    struct wk_node_counters *n = &wk_conn_per(c)->count;

    wk_count(&n->closed[c->listener * WK_CLOSE_REASONS + c->why], 1);
    if (c->counted)
        wk_count(&n->gone[conn_kind_of(c)], 1);
    wk_limit_count_login(c, -1);
    conn_count_left(c, 0);
}

static enum im_close conn_close_reason(const struct wk_conn *c)
{
    static const enum im_close reasons[WK_CLOSE_REASONS] = {
        [WK_CLOSE_CLIENT] = IM_CLOSE_PEER,      [WK_CLOSE_IDLE] = IM_CLOSE_IDLE,
        [WK_CLOSE_KICK] = IM_CLOSE_KICKED,      [WK_CLOSE_PROTOCOL] = IM_CLOSE_PROTOCOL,
        [WK_CLOSE_REFUSED] = IM_CLOSE_POLICY,   [WK_CLOSE_SLOW] = IM_CLOSE_OVERFLOW,
        [WK_CLOSE_UNACKED] = IM_CLOSE_OVERFLOW, [WK_CLOSE_MEMORY] = IM_CLOSE_OVERFLOW,
        [WK_CLOSE_MISSED] = IM_CLOSE_RESYNC,    [WK_CLOSE_CUT_OFF] = IM_CLOSE_RESYNC,
        [WK_CLOSE_STOP] = IM_CLOSE_STOP,        [WK_CLOSE_ERROR] = IM_CLOSE_ERROR,
    };
    const bool has_expired =
        c->why == WK_CLOSE_IDLE && conn_open_until(c) < c->last_in_ms + c->node->set.idle_ms;

    return has_expired ? IM_CLOSE_EXPIRED : reasons[c->why];
}

void wk_conn_destroy(struct wk_conn *c)
{
    if (c->closed)
        return;
    if (!wk_list_empty(&c->write_turn)) /* answers that only waited for their turn */
        (void)c->tr->flush(c);
    c->closed = true;
    if (c->login_offer) /* nobody waits for its verdict; SENDs go on without the connection */
        c->login_offer->done = wk_offer_unref;
    conn_count_end(c);
    wk_conn_untrack_all(c); /* while the leader still has its login */
    c->im.close = (uint8_t)conn_close_reason(c);
    im_owner_gone(c->node->im, &c->im);
    wk_limit_leave(c);
    wk_limit_release(c);
    wk_timer_disarm(&c->shard->timers, &c->timer);
    wk_timer_disarm(&c->shard->timers, &c->retry);
    wk_timer_disarm(&c->shard->timers, &c->pace);
    wk_timer_disarm(&c->shard->timers, &c->order);
    wk_timer_disarm(&c->shard->timers, &c->rest);
    wk_list_remove(&c->link);
    wk_list_remove(&c->turn);
    wk_list_remove(&c->write_turn);
    wk_memory_release(c);
    wk_input_release(c);
    c->tr->close(c);
    wk_count(&wk_conn_per(c)->count.connections, (uint64_t)-1);
    atomic_fetch_sub(&c->node->connections, 1);
    wk_conn_wake(c); /* the flush drops this reference, because callers may still use c */
}

/* A delivery under way may use c, so that its flush destroys it, later. */
void wk_conn_make_way(struct wk_conn *c)
{
    wk_limit_reached(c, WK_LIMIT_CLIENTS);
    wk_conn_why(c, WK_CLOSE_MEMORY);
    wk_session_discard(c->session);
    wk_conn_untrack_all(c);
    wk_memory_release(c);
    wk_conn_wake(c);
}

/* rc: of the transport's flush. */
static void conn_after_output(struct wk_conn *c, int rc)
{
    if (c->closed)
        return;
    conn_count_left(c, rc == WKIM_EAGAIN ? wk_session_out(c->session).n : 0);
    bool done = wk_session_state(c->session) == WK_SESSION_CLOSING;
    if (rc == WKIM_EIO || (done && rc == WKIM_OK)) {
        wk_conn_destroy(c);
        return;
    }
    if (done && !c->close_at_ms) { /* the client does not read its last bytes */
        c->close_at_ms = c->shard->now_ms + c->node->set.auth_ms;
        wk_conn_arm(c, c->close_at_ms);
    }
    if (c->stranger.bytes && !c->closed)
        wk_limit_hold(c);
    if (!c->closed)
        wk_memory_look(c);
}

void wk_conn_write(struct wk_conn *c)
{
    const int rc = c->tr->flush(c);

    wk_list_remove(&c->write_turn);
    conn_after_output(c, rc);
}

static void conn_flush(struct wk_shard *s, struct wk_deferred *h)
{
    struct wk_conn *c = WK_CONTAINER(h, struct wk_conn, flush);
    (void)s;

    if (c->closed) {
        wk_conn_unref(c);
        return;
    }
    if (!c->session)
        return;
    if (c->move) {
        wk_conn_move(c);
        return;
    }
    if (wk_conn_is_known(c) || wk_session_out(c->session).n == 0 || !wk_conn_waits_to_write(c))
        wk_conn_write(c);
    else
        conn_after_output(c, WKIM_EAGAIN); /* its memory counts, as behind a full socket */
}

/* Removes the PROXY header.  *in becomes the bytes for the session; it is empty while the header is
 * incomplete. */
static int conn_strip_proxy(struct wk_conn *c, wkim_slice *in)
{
    struct wk_proxy_header h;

    wk_buf_bytes(&c->head, in->p, in->n);
    if (c->head.oom)
        return WKIM_ENOMEM;
    wkim_ssize used = wk_proxy_decode(&h, wk_buf_slice(&c->head));
    if (used == 0) {
        in->n = 0;
        return c->head.n > WK_PROXY_BYTES_MAX ? WKIM_EPROTO : WKIM_OK;
    }
    if (used < 0 && used != WKIM_ENOTFOUND)
        return (int)used;
    c->proxy = false;
    if (used < 0)
        used = 0; /* it is no PROXY header */
    if (h.has_source) {
        char *text = wk_strdup_n(h.source, strlen(h.source));
        if (text) {
            wk_free(c->remote);
            c->remote = text;
        }
    }
    *in = wk_slice(c->head.p + used, c->head.n - (size_t)used);
    return WKIM_OK;
}

static void conn_refuse(struct wk_conn *c)
{
    wk_conn_why(c, WK_CLOSE_REFUSED);
    wk_conn_destroy(c);
}

void wk_conn_after_input(struct wk_conn *c)
{
    if (c->closed)
        return;
    if (!c->counted || c->stranger.bytes) {
        wk_limit_hold(c);
        if (c->closed)
            return;
    }
    if (c->move) { /* it moves at the end of the round */
        c->tr->want_input(c, false);
        wk_conn_wake(c);
        return;
    }
    wk_input_count(c);
    c->tr->want_input(c, !wk_session_blocked(c->session) && !c->paused);
    wk_conn_wake(c);
}

void wk_conn_input(struct wk_conn *c, wkim_slice in)
{
    if (c->closed)
        return;
    c->last_in_us = wk_clock_now_us(c->node->clock);
    c->last_in_ms = c->last_in_us / 1000;
    c->in_bytes += in.n;
    wk_count(&wk_conn_per(c)->count.in_bytes, in.n);
    if (c->proxy) {
        if (conn_strip_proxy(c, &in) != WKIM_OK) {
            wk_conn_why(c, WK_CLOSE_PROTOCOL);
            wk_conn_destroy(c);
            return;
        }
        if (!c->proxy && !wk_limit_enter(c)) { /* now its address is known */
            conn_refuse(c);
            return;
        }
    }
    if (in.n)
        (void)wk_session_feed(c->session, in, c->last_in_ms, c->shard->wall_ms);
    if (c->head.p && !c->proxy)
        wk_buf_fini(&c->head);
    wk_conn_after_input(c);
}

static void conn_count_small(struct wk_conn *c)
{
    c->in_packets++;
    wk_count(&wk_conn_per(c)->count.in_packets, 1);
    if (c->in_packets % SMALL_PER_SEND == 0)
        wk_limit_frame(c, 0);
}

static void conn_on_recvack(void *user, const struct wk_recvack *r, uint8_t flags)
{
    struct wk_conn *c = user;

    conn_count_small(c);
    if (!(flags & WKIM_FLAG_NO_PERSIST))
        wk_conn_acked(c, r->message_id, flags & WKIM_FLAG_SYNC_ONCE && c->im.level);
}

static void conn_on_ping(void *user)
{
    conn_count_small(user);
}

static void conn_on_useless(void *user, size_t bytes)
{
    wk_limit_frame(user, bytes);
}

static uint8_t conn_on_sub(void *user, const struct wk_suback *sub)
{
    struct wk_conn *c = user;

    conn_count_small(c);
    wk_limit_frame(c, sub->sub_no.n + sub->channel_id.n);
    if (sub->channel_type != WKIM_CHANNEL_LIVE)
        return WKIM_REASON_CHANNEL_TYPE;
    if (sub->action > 1)
        return WKIM_REASON_HEADER;
    return im_viewer_set(c->node->im, &c->im, sub->channel_id, !sub->action, NULL);
}

static void conn_on_close(void *user, int code, const char *text)
{
    struct wk_conn *c = user;
    char uid[160];

    if (code != WKIM_OK) {
        wk_conn_why(c, code == WKIM_ENOMEM ? WK_CLOSE_ERROR : WK_CLOSE_PROTOCOL);
        if (wk_log_wants(&c->node->log, WK_LOG_DEBUG)) /* also of a malformed CONNECT or SEND */
            wk_log(&c->node->log, WK_LOG_DEBUG, "node", "input_refused",
                   "uid=%s remote=%s cause=\"%s\"",
                   wk_log_quote(uid, sizeof(uid), c->im.uid.p, c->im.uid.n),
                   c->remote ? c->remote : "",
                   /* The text of a JSON error may hold a piece of it, a token for instance. */
                   wk_session_is_json(c->session) ? wkim_strerror(code) : text);
    }
    wk_conn_wake(c);
}

static const struct wk_session_events session_events = {
    .on_connect = wk_conn_on_connect,
    .on_send = wk_conn_on_send,
    .on_send_refused = wk_conn_on_send_refused,
    .on_recvack = conn_on_recvack,
    .on_ping = conn_on_ping,
    .on_close = conn_on_close,
    .on_useless = conn_on_useless,
    .on_sub = conn_on_sub,
    .takes_requests = wk_conn_takes_requests,
    .on_request = wk_conn_on_request,
};

int wk_conn_new(struct wk_conn **out, struct wkim_node *n, const struct wk_transport_ops *tr,
                const char *remote, bool proxy)
{
    struct wk_conn *c = wk_calloc(1, sizeof(*c));

    if (!c)
        return WKIM_ENOMEM;
    c->node = n;
    c->tr = tr;
    c->quota = &n->set.quotas[WK_CLASS_UNAUTHENTICATED];
    c->refs = 1;
    c->proxy = proxy;
    c->flush.run = conn_flush;
    c->timer.fire = conn_on_timer;
    c->retry.fire = wk_conn_retry;
    c->overdue.fire = wk_conn_report_overdue;
    c->order.fire = wk_conn_order;
    c->rest.fire = wk_conn_rested;
    c->pace.fire = wk_conn_pace;
    c->im.ops = &wk_conn_im_ops;
    c->fixed_bytes = CONN_BYTES;
    c->io.fd = -1;
    c->want_in = true;
    wk_list_init(&c->link);
    wk_list_init(&c->turn);
    wk_list_init(&c->write_turn);
    wk_list_init(&c->input_turn);
    wk_list_init(&c->offers);
    c->remote = remote ? wk_strdup_n(remote, strlen(remote)) : NULL;
    if (remote && !c->remote) {
        wk_free(c);
        return WKIM_ENOMEM;
    }
    *out = c;
    return WKIM_OK;
}

void wk_conn_begin(struct wk_conn *c)
{
    struct wk_node_shard *ns = wk_conn_per(c);
    struct wk_session_options so = { .encrypt = c->node->set.encrypt,
                                     .allow_json = c->node->set.allow_json,
                                     .framed = c->foreign != NULL,
                                     .version_max = c->node->set.version_max,
                                     .node_id = c->node->set.node_id,
                                     .crypto = ns->crypto,
                                     .sealer = ns->sealer };

    if (atomic_load(&c->node->closing) ||
        wk_session_new(&c->session, &so, &session_events, c) != WKIM_OK ||
        c->tr->attach(c) != WKIM_OK) {
        wk_conn_why(c, atomic_load(&c->node->closing) ? WK_CLOSE_STOP : WK_CLOSE_ERROR);
        wk_conn_destroy(c);
        return;
    }
    wk_session_count_into(c->session, &ns->count.frames);
    if (!c->proxy && !wk_limit_enter(c)) {
        conn_refuse(c);
        return;
    }
    wk_conn_arm(c, c->login_by_ms);
    if (!c->closed)
        wk_limit_hold(c);
}

void wk_conn_start(struct wk_conn *c)
{
    struct wk_node_shard *ns = wk_conn_per(c);

    wk_list_push(&ns->conns, &c->link);
    wk_count(&ns->count.connections, 1);
    c->im.id = ++ns->next_conn * c->node->n_shards + ns->shard->index;
    c->last_in_ms = c->shard->now_ms;
    c->connected_ms = c->shard->now_ms;
    const uint64_t limit = c->node->set.connect_ms;
    c->login_by_ms = c->shard->now_ms + (c->waited_ms < limit ? limit - c->waited_ms : 0);
    wk_count(&ns->count.opened[c->listener], 1);
    if (!wk_conn_waits(c))
        wk_conn_begin(c);
}

void wk_conn_close_all(struct wk_node_shard *ns)
{
    struct wk_list *it, *tmp;

    WK_LIST_EACH(it, tmp, &ns->conns)
    {
        struct wk_conn *c = WK_CONTAINER(it, struct wk_conn, link);
        wk_conn_why(c, WK_CLOSE_STOP);
        wk_conn_destroy(c);
    }
}
