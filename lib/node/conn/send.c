/* SENDs of a connection: checks, the call into the slots, SENDACK, credit. */
#include "node/conn/conn.h"
#include "base/level.h"
#include "base/limits.h"
#include "im/charge.h"
#include "im/client.h"
#include "im/parent.h"
#include "im/repeat.h"
#include "node/peers/clock.h"
#include "node/send/send_rules.h"
#include "proto/routing.h"

/* Of SENDs that are not yet answered.  Later ones wait behind them: when the clients of a shard
 * have so many under way, each is read only while it has few. */
#define INFLIGHT_BYTES_MAX 4194304u
#define INFLIGHT_FEW_BYTES 65536u
#define SEND_POOL_MAX 4096
#define ORDER_MS 500 /* how long a SENDACK waits for those of earlier SENDs */

/* One SEND until its SENDACK: it is in the stages (node/send/stages.h), it is in the slots, or its
 * result is known and waits for that of an earlier SEND. */
struct send_op {
    struct wk_call call;
    struct wk_conn *conn;
    uint64_t ack;
    uint32_t bytes;
    uint8_t what; /* enum wk_measured */
    bool called;  /* it reached a slot, so call must be ended */
    bool passed;  /* later SENDACKs no longer wait for it */
    /* While the receiver's lists are asked beside the charge: how many of the two are under way,
     * and the verdict of the charge. */
    uint8_t unanswered;
    enum im_refusal charged;
    bool known;   /* the three fields below are set */
    uint8_t reason;
    int64_t message_id;
    uint64_t message_seq;
    uint64_t read_us; /* when the SEND was read */
    uint64_t put_ms;  /* when it began to wait for its SENDACK */
    struct send_op *next;
    uint32_t client_seq;       /* while it is offered: what the offer does not hold */
    struct wk_blob *stream_no; /* the same; NULL: empty */
    struct wk_blob *routing;   /* the same */
};

static void send_op_free(struct wk_node_shard *ns, struct send_op *op)
{
    if (op->called)
        wk_call_fini(&op->call);
    if (ns->n_free_sends < SEND_POOL_MAX) {
        op->next = ns->free_sends;
        ns->free_sends = op;
        ns->n_free_sends++;
    } else {
        wk_free(op);
    }
}

static void send_answer(struct wk_conn *c, uint64_t ack, int64_t message_id, uint64_t message_seq,
                        uint8_t reason)
{
    struct wk_node_shard *ns = wk_conn_per(c);

    c->out_packets++;
    wk_count(&ns->count.out_packets, 1);
    if (reason != WKIM_REASON_SUCCESS)
        wk_count(&ns->count.refused_sends, 1);
    wk_count(&ns->count.sendack[reason < WK_REASONS ? reason : 0], 1);
    (void)wk_session_sendack(c->session, ack, message_id, message_seq, reason);
}

static void send_op_answer(struct wk_conn *c, struct send_op *op)
{
    struct wk_node_shard *ns = wk_conn_per(c);

    WK_ASSERT(c->inflight_bytes >= op->bytes && ns->inflight_bytes >= op->bytes);
    c->inflight_bytes -= op->bytes;
    ns->inflight_bytes -= op->bytes;
    ns->inflight_sends--;
    if (!c->closed) {
        if (op->called)
            wk_node_measure(ns, op->what, op->read_us);
        send_answer(c, op->ack, op->message_id, op->message_seq, op->reason);
    }
    send_op_free(ns, op);
    wk_conn_unref(c);
}

static struct send_op *send_op_take(struct wk_conn *c)
{
    struct send_op *op = c->sends;

    c->sends = op->next;
    if (!c->sends)
        c->sends_end = NULL;
    return op;
}

/* Sends SENDACKs in the order of the SENDs, whichever slot was faster. */
static void send_answer_known(struct wk_conn *c)
{
    while (c->sends && c->sends->known)
        send_op_answer(c, send_op_take(c));
}

/* What a connection may have under way before it is not read. */
static uint32_t send_bytes_max(const struct wk_conn *c)
{
    return wk_conn_per(c)->inflight_bytes > INFLIGHT_BYTES_MAX ? INFLIGHT_FEW_BYTES
                                                               : INFLIGHT_BYTES_MAX;
}

/* Fewer SENDs are under way: the client is read again if it was paused.  It may have to wait for
 * its turn, since thousands may end their rest in the same round. */
static void send_go_on(struct wk_conn *c, bool its_turn)
{
    if (c->closed)
        return;
    if (c->paused && !c->rest.pos && wk_list_empty(&c->input_turn) &&
        c->inflight_bytes < send_bytes_max(c) / 2 && (its_turn || !wk_conn_waits(c))) {
        c->paused = false;
        wk_session_pause(c->session, false);
        (void)wk_session_resume(c->session, c->last_in_ms, c->shard->wall_ms);
        wk_input_count(c);
    }
    /* Also off again: a SEND that was answered at once may have switched it on in between. */
    const bool reads = !wk_session_blocked(c->session) && !c->paused;
    if (reads != c->want_in)
        c->tr->want_input(c, reads);
    wk_conn_wake(c);
}

void wk_conn_resume(struct wk_conn *c)
{
    c->refs++;
    send_go_on(c, true);
    wk_conn_unref(c);
}

void wk_conn_rested(struct wk_timer *t)
{
    struct wk_conn *c = WK_CONTAINER(t, struct wk_conn, rest);

    c->refs++;
    send_go_on(c, false);
    wk_conn_unref(c);
}

/* A result is known while that of an earlier SEND is not: starts the timer that limits the wait. */
static void send_wait_in_order(struct wk_conn *c)
{
    if (!c->order.pos && !c->closed)
        (void)wk_timer_arm(&c->shard->timers, &c->order, c->sends->put_ms + ORDER_MS);
}

/* A slot that does not answer must not delay the SENDACKs of all others. */
void wk_conn_order(struct wk_timer *t)
{
    struct wk_conn *c = WK_CONTAINER(t, struct wk_conn, order);
    const uint64_t now_ms = c->shard->now_ms;

    c->refs++;
    while (c->sends && (c->sends->known || c->sends->put_ms + ORDER_MS <= now_ms)) {
        struct send_op *op = send_op_take(c);

        if (op->known)
            send_op_answer(c, op);
        else
            op->passed = true;
    }
    if (c->sends != c->sends_end)
        send_wait_in_order(c);
    send_go_on(c, false);
    wk_conn_unref(c);
}

static void send_op_known(struct wk_conn *c, struct send_op *op)
{
    op->known = true;
    c->refs++;
    if (op->passed)
        send_op_answer(c, op);
    else if (c->sends == op)
        send_answer_known(c);
    else
        send_wait_in_order(c);
    send_go_on(c, false);
    wk_conn_unref(c);
}

static void send_conclude(struct wk_call *call)
{
    struct send_op *op = WK_CONTAINER(call, struct send_op, call);
    struct wk_conn *c = op->conn;

    op->reason = call->code == WKIM_OK || call->code == WKIM_EDENIED ? (uint8_t)call->reason
                                                                     : WKIM_REASON_SYSTEM_ERROR;
    op->message_id = (int64_t)call->number[0];
    op->message_seq = op->reason == WKIM_REASON_SUCCESS ? call->number[1] : 0;
    if (op->reason != WKIM_REASON_SUCCESS)
        im_send_call_refused(c->node->im, call);
    wk_input_note_answer(c, c->shard->now_ms - op->put_ms);
    send_op_known(c, op);
}

static void send_done(struct wk_call *call)
{
    const struct wk_conn *c = WK_CONTAINER(call, struct send_op, call)->conn;

    if (im_send_goes_on(c->node->cluster, call))
        return;
    if (!c->closed && im_repeat_is_in_doubt(c->node->im, call))
        im_repeat_resolve(c->node->im, call, send_conclude);
    else
        send_conclude(call);
}

/* Ends op->call, which was not sent.  reason 0: that of `why`. */
static void send_end_refused(struct send_op *op, enum im_refusal why, uint8_t reason)
{
    im_refuse(&op->call, why);
    op->call.reason = reason ? reason : op->call.reason;
    op->call.code = WKIM_EDENIED;
    op->call.number[0] = (uint64_t)op->message_id;
    send_done(&op->call);
}

struct send_charge {
    struct wk_call call;
    struct send_op *op;
};

static void send_go_unless(struct send_op *op, enum im_refusal why)
{
    if (why == IM_PERMITTED)
        wk_call_send(op->conn->node->cluster, &op->call);
    else
        send_end_refused(op, why, 0);
}

/* The charges of a connection are answered in order, and so are the questions about one receiver.
 * So the SENDs to that receiver go on in order too.  A refused charge comes first. */
static void send_join(struct wk_call *call)
{
    struct send_op *op = WK_CONTAINER(call, struct send_op, call);

    if (--op->unanswered)
        return;
    call->done = send_done;
    if (op->charged == IM_PERMITTED)
        send_done(call);
    else
        send_end_refused(op, op->charged, 0);
}

static void send_on_charged(struct wk_call *call)
{
    struct send_charge *charge = WK_CONTAINER(call, struct send_charge, call);
    struct send_op *op = charge->op;
    struct wkim_node *n = op->conn->node;
    const bool late = op->conn->closed && atomic_load(&n->closing);
    const enum im_refusal why = im_charge_verdict(n->im, WK_BUDGET_SENDS, call->code);

    wk_call_fini(call);
    wk_free(charge);
    op->charged = late ? IM_REFUSED_STOPPING : why;
    if (op->unanswered)
        send_join(&op->call);
    else
        send_go_unless(op, op->charged);
}

/* Sends op->call, after the charge for limits.sendPerSecondPerUser. */
static void send_start(struct wk_conn *c, struct send_op *op)
{
    const struct im_charge one = im_charge_for_send(c->quota, c->im.uid);
    struct send_charge *charge = one.limit ? wk_malloc(sizeof(*charge)) : NULL;

    if (!charge) {
        send_go_unless(op, one.limit ? IM_REFUSED_MEMORY : IM_PERMITTED);
        return;
    }
    charge->op = op;
    op->unanswered = 0;
    if (op->call.op == IM_SEND_PEER && im_charge_may_overlap(c->node->im, c->quota)) {
        op->unanswered = 2;
        op->call.done = send_join;
        wk_call_send(c->node->cluster, &op->call);
    }
    im_charge_send(c->node->im, c->shard, &charge->call, &one, send_on_charged);
}

void wk_conn_free_pool(struct wk_node_shard *ns)
{
    while (ns->free_sends) {
        struct send_op *op = ns->free_sends;
        ns->free_sends = op->next;
        wk_free(op);
    }
}

static struct send_op *send_new(struct wk_node_shard *ns)
{
    struct send_op *op = ns->free_sends;

    if (!op)
        return wk_malloc(sizeof(*op));
    ns->free_sends = op->next;
    ns->n_free_sends--;
    return op;
}

/* Checks that are made before the payload is decrypted. */
static enum im_refusal send_check_sender(const struct wk_conn *c)
{
    if (c->im.kicked)
        return IM_REFUSED_KICKED;
    return c->im.send_ban ? IM_REFUSED_SENDER_SEND_BAN : IM_PERMITTED;
}

static struct wk_record send_as_written(const struct wk_conn *c, const struct wk_send *s,
                                        uint8_t flags, wkim_slice plain)
{
    return (struct wk_record){ .flags = flags,
                               .channel_type = s->channel_type,
                               .channel_id = s->channel_id,
                               .from_uid = c->im.uid,
                               .payload = plain };
}

static enum im_refusal send_check_routing(const struct wk_conn *c, const struct wk_send *s,
                                          uint8_t flags)
{
    if (!wk_routing_fits_channel(s->channel_type, s->channel_id, flags))
        return IM_REFUSED_ROUTING_MISPLACED;
    return wkim_node_level(c->node) >= WK_LEVEL_10 ? IM_PERMITTED : IM_REFUSED_ROUTING_LEVEL;
}

/* *banned: only the sender's send_ban is against it.  It passes here, and counts towards the
 * connection's rate, because it must be looked up (im/repeat.h).  That of a visitor would also take
 * from its receiver's share, so it is refused at once. */
static enum im_refusal send_check_rules(struct wk_conn *c, const struct wk_send *s, uint8_t flags,
                                        wkim_slice plain, bool *banned)
{
    const enum im_refusal misrouted = s->routing.n ? send_check_routing(c, s, flags) : IM_PERMITTED;
    const enum im_refusal gate = misrouted == IM_PERMITTED ? send_check_sender(c) : misrouted;
    const struct wk_record r = send_as_written(c, s, flags, plain);

    *banned = gate == IM_REFUSED_SENDER_SEND_BAN && !c->quota->shed_first &&
              wk_send_rules(wk_conn_per(c), &r) == IM_PERMITTED;
    if (*banned)
        return IM_PERMITTED;
    return gate == IM_PERMITTED ? wk_send_rules(wk_conn_per(c), &r) : gate;
}

/* From now on op waits for its SENDACK.  When too many wait, the client is not read. */
static void send_op_put(struct wk_conn *c, struct send_op *op, uint64_t ack, size_t bytes)
{
    op->conn = c;
    op->ack = ack;
    op->bytes = (uint32_t)(sizeof(*op) + bytes);
    op->passed = false;
    op->put_ms = c->shard->now_ms;
    op->next = NULL;
    if (c->sends_end)
        c->sends_end->next = op;
    else
        c->sends = op;
    c->sends_end = op;
    c->refs++;
    c->inflight_bytes += op->bytes;
    wk_conn_per(c)->inflight_bytes += op->bytes;
    wk_conn_per(c)->inflight_sends++;
    if (c->inflight_bytes > send_bytes_max(c) && !c->paused) {
        c->paused = true;
        wk_session_pause(c->session, true);
    }
}

/* Tells log and trace; returns the reason for the SENDACK.  reason 0: that of `why`. */
static uint8_t send_tell_refused(const struct wk_conn *c, const struct wk_send *s,
                                 int64_t message_id, enum im_refusal why, uint8_t reason)
{
    const struct im_refused r = { .why = why,
                                  .reason = reason,
                                  .uid = c->im.uid,
                                  .channel_id = s->channel_id,
                                  .channel_type = s->channel_type,
                                  .client_msg_no = s->client_msg_no,
                                  .message_id = message_id };

    im_send_refused(c->node->im, &r);
    return im_refused_reason(&r);
}

static void send_refuse(struct wk_conn *c, const struct wk_send *s, uint64_t ack,
                        int64_t message_id, enum im_refusal why)
{
    /* In an overload, refusals that kept their order would fill the memory for input. */
    struct send_op *op = c->sends && why != IM_REFUSED_OVERLOAD ? send_new(wk_conn_per(c)) : NULL;
    const uint8_t reason = send_tell_refused(c, s, message_id, why, 0);

    if (!op) { /* nothing is before it, or there is no memory to keep the order */
        send_answer(c, ack, message_id, 0, reason);
        return;
    }
    op->called = false;
    op->known = true;
    op->reason = reason;
    op->message_id = message_id;
    op->message_seq = 0;
    send_op_put(c, op, ack, 0);
    send_wait_in_order(c);
}

/* Whose personal lists come before those of the channel; empty: nobody's.  For a thread, `chat` is
 * its parent. */
static wkim_slice send_addressee(const struct wk_conn *c, const struct wk_send *s,
                                 struct wk_channel_key chat)
{
    wkim_channel_id id;

    if (s->channel_type == WKIM_CHANNEL_PERSON)
        return s->channel_id;
    if (s->channel_type == WKIM_CHANNEL_GROUP)
        return wk_slice(NULL, 0);
    wkim_channel_id_read(&id, chat.type, chat.id);
    return im_addressee(&id, c->im.uid);
}

static enum im_refusal send_make_call(struct wk_conn *c, struct send_op *op,
                                      const struct wk_send *s, uint8_t flags, wkim_slice plain,
                                      int64_t id)
{
    struct wk_buf *b = &wk_conn_per(c)->scratch;
    /* The stored id is built at the end of the request buffer and copied from there into the
     * record. */
    struct wk_buf sid = WK_BUF_INIT;
    /* Only WuKongIM 3 keeps a client's commands out of the history. */
    const bool command = flags & WKIM_FLAG_SYNC_ONCE && c->node->set.version3;
    wk_channel_id_put(&sid, s->channel_type, s->channel_id, c->im.uid, command);
    struct wk_record r = { .flags = flags & (WKIM_FLAG_NO_PERSIST | WKIM_FLAG_RED_DOT |
                                             WKIM_FLAG_SYNC_ONCE),
                           .setting = s->setting,
                           .channel_type = s->channel_type,
                           .message_id = id,
                           .expire_s = s->expire,
                           .client_seq = s->client_seq ? s->client_seq : 1,
                           .channel_id = wk_buf_slice(&sid),
                           .from_uid = c->im.uid,
                           .client_msg_no = s->client_msg_no,
                           .topic = s->topic,
                           .stream_no = s->stream_no,
                           .routing = s->routing,
                           .payload = plain };
    r.flags |= wk_send_read_flag(flags, s->topic);
    if (!wk_node_recv_fits(c->node, &r, s->channel_id)) {
        wk_buf_fini(&sid);
        return IM_REFUSED_RECV_LONG;
    }
    struct wk_thread_id room;
    const struct wk_channel_key chat =
        im_parent_key(&(struct wk_channel_key){ r.channel_type, r.channel_id }, &room);
    struct im_send_head h = { .conn = c->im.conn, .in_thread = chat.type != r.channel_type };
    wk_buf_clear(b);
    im_send_encode(b, &h, &r);
    struct wk_blob *in = b->oom || sid.oom ? NULL : wk_blob_copy(b->p, b->n);
    if (!in) {
        wk_buf_fini(&sid);
        return IM_REFUSED_MEMORY;
    }
    bool person = s->channel_type == WKIM_CHANNEL_PERSON;
    const wkim_slice to = send_addressee(c, s, chat);
    wk_call_init(&op->call, to.n ? IM_SEND_PEER : IM_SEND, in, send_done);
    op->call.slot = to.n ? wk_cluster_slot_of(c->node->cluster, to)
                         : im_channel_slot(c->node->cluster, r.channel_type, r.channel_id);
    wk_buf_fini(&sid);
    op->call.origin = c->shard;
    op->called = true;
    op->what = person                                  ? WK_ACK_PERSON
               : s->channel_type == WKIM_CHANNEL_GROUP ? WK_ACK_GROUP
                                                       : WK_ACK_OTHER;
    return IM_PERMITTED;
}

/* Takes o.  The id is made now, so that ids follow the order in which messages are stored. */
static void send_follow_verdict(struct wk_conn *c, struct wk_offer *o)
{
    struct send_op *op = o->user;
    const wkim_slice plain = o->payload ? wk_blob_slice(o->payload) : o->shown.payload;
    const struct wk_send s = { .setting = o->shown.setting,
                               .channel_type = o->shown.channel_type,
                               .client_seq = op->client_seq,
                               .expire = o->shown.expire_s,
                               .client_msg_no = o->shown.client_msg_no,
                               .stream_no = wk_blob_slice(op->stream_no),
                               .routing = wk_blob_slice(op->routing),
                               .channel_id = o->shown.channel_id,
                               .topic = o->shown.topic };
    /* The stop does not wait for calls that begin after it has closed the connections. */
    const bool late = c->closed && atomic_load(&c->node->closing);
    const enum im_refusal verdict = late ? IM_REFUSED_STOPPING : o->why;
    const uint8_t reason = o->reason;
    enum im_refusal why = verdict;

    op->message_id = wk_node_clock_id(c->node, &wk_conn_per(c)->ids, c->shard->wall_ms);
    op->message_seq = 0;
    if (verdict == IM_PERMITTED)
        why = send_make_call(c, op, &s, o->shown.flags, plain, op->message_id);
    else if (im_refusal_reason(verdict) != WKIM_REASON_SYSTEM_ERROR) /* it may be a repeat */
        (void)send_make_call(c, op, &s, o->shown.flags, plain, op->message_id);
    if (!op->called)
        op->reason = send_tell_refused(c, &s, op->message_id, why, reason);
    wk_blob_unref(op->stream_no);
    wk_blob_unref(op->routing);
    wk_offer_unref(o);
    if (!op->called)
        send_op_known(c, op);
    else if (verdict == IM_PERMITTED)
        send_start(c, op);
    else
        send_end_refused(op, verdict, reason);
}

/* SENDs go on in the order they came, whichever was answered first. */
static void send_on_verdict(struct wk_offer *o)
{
    struct wk_conn *c = ((struct send_op *)o->user)->conn;

    c->refs++;
    while ((o = wk_lane_take(&c->offers)))
        send_follow_verdict(c, o);
    wk_conn_unref(c);
}

static enum im_refusal send_offer(struct wk_conn *c, struct send_op *op, const struct wk_send *s,
                                  uint8_t flags, wkim_slice plain, uint64_t ack)
{
    wkim_offer what = wk_conn_offer(c, WKIM_ADMIT_SEND);
    struct wk_offer *o;

    what.channel_type = s->channel_type;
    what.flags = flags;
    what.setting = s->setting;
    what.expire_s = s->expire;
    what.channel_id = s->channel_id;
    what.client_msg_no = s->client_msg_no;
    what.topic = s->topic;
    what.payload = plain;
    op->client_seq = s->client_seq;
    op->stream_no = s->stream_no.n ? wk_blob_copy(s->stream_no.p, s->stream_no.n) : NULL;
    op->routing = s->routing.n ? wk_blob_copy(s->routing.p, s->routing.n) : NULL;
    const bool oom = (s->stream_no.n && !op->stream_no) || (s->routing.n && !op->routing);
    const struct wk_record r = send_as_written(c, s, flags, plain);
    const struct wk_sender sender = { .stages = wk_send_stages(c->node, &r),
                                      .device_level = c->im.level };
    const enum im_refusal why =
        oom ? IM_REFUSED_MEMORY : wk_lane_offer(&o, &c->offers, wk_conn_per(c), &what, sender);
    if (why != IM_PERMITTED) {
        wk_blob_unref(op->stream_no);
        wk_blob_unref(op->routing);
        return why;
    }
    o->done = send_on_verdict;
    o->user = op;
    send_op_put(c, op, ack, o->bytes + s->stream_no.n + s->routing.n);
    return IM_PERMITTED;
}

void wk_conn_on_send(void *user, const struct wk_send *s, uint8_t flags, wkim_slice plain,
                     uint64_t ack)
{
    struct wk_conn *c = user;
    struct wk_node_shard *ns = wk_conn_per(c);

    if (!im_owner_has_lease(c->node->im, &c->im)) { /* Its user may have been banned. */
        wk_conn_why(c, WK_CLOSE_MISSED);
        wk_session_close(c->session);
        return;
    }
    if (wk_conn_is_known(c))
        ns->talked_ms = c->shard->now_ms;
    wk_coalesce_note_send(c);
    c->in_msgs++;
    c->in_msg_bytes += plain.n;
    c->in_packets++;
    wk_count(&ns->count.in_msgs, 1);
    wk_count(&ns->count.in_packets, 1);
    wk_count(&ns->count.in_type[im_type_index(s->channel_type)], 1);
    wk_count(&ns->count.in_payload, plain.n);
    int64_t id = wk_node_clock_id(c->node, &ns->ids, c->shard->wall_ms);
    bool banned;
    enum im_refusal why = wk_limit_send(c, s, plain, send_check_rules(c, s, flags, plain, &banned));
    struct send_op *op = why == IM_PERMITTED ? send_new(ns) : NULL;
    if (!op) {
        send_refuse(c, s, ack, id, why == IM_PERMITTED ? IM_REFUSED_MEMORY : why);
        return;
    }
    op->called = false;
    op->known = false;
    op->message_id = id;
    op->read_us = c->last_in_us;
    /* After the last stage was disabled, a SEND still queues behind those that are in a stage. */
    why = !banned && (wk_stages_enabled(c->node) || !wk_list_empty(&c->offers))
              ? send_offer(c, op, s, flags, plain, ack)
              : send_make_call(c, op, s, flags, plain, id);
    if (why != IM_PERMITTED) {
        send_op_free(ns, op);
        send_refuse(c, s, ack, id, why);
    } else if (op->called) {
        send_op_put(c, op, ack, op->call.in->n);
        if (banned)
            send_end_refused(op, IM_REFUSED_SENDER_SEND_BAN, 0);
        else
            send_start(c, op);
    }
}

void wk_conn_on_send_refused(void *user, const struct wk_send *s, uint64_t ack)
{
    struct wk_conn *c = user;
    struct wk_node_shard *ns = wk_conn_per(c);
    const enum im_refusal gate = send_check_sender(c);

    c->in_msgs++;
    c->in_packets++;
    wk_count(&ns->count.in_type[im_type_index(s->channel_type)], 1);
    (void)wk_limit_send(c, s, s->payload, IM_REFUSED_PAYLOAD_KEY);
    send_refuse(c, s, ack, wk_node_clock_id(c->node, &ns->ids, c->shard->wall_ms),
                gate == IM_PERMITTED ? IM_REFUSED_PAYLOAD_KEY : gate);
}
