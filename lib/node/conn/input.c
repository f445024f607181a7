/* Bounds the memory that the input of logged-in users takes before it is answered.
 *
 * Each connection has its own limit (send.c), but thousands of them together could exhaust the
 * memory.  So a shard adds up the bytes that it has read and not yet answered, whether they are
 * SENDs under way or still in a session's buffer.  At the bound it reads only small pieces, and a
 * connection that holds more than one piece waits in a queue.  TCP then slows its sender down.
 * Clients that only ping, acknowledge or send a short message never wait.
 *
 * Answers free memory, but incomplete frames do not.  If they fill the bound, the connection at the
 * head of the queue may exceed it to complete a frame, so the queue always advances.
 *
 * Waiting absorbs a burst.  When the shard stays behind, it refuses SENDs (quota/overload.h).
 *
 * Visitors and connections without a login have limits of their own, and do not count here. */
#include "node/conn/conn.h"

#define FAVOUR_MS 50 /* a sender that is slower than this goes to the end of the queue */

static uint64_t input_room(const struct wk_conn *c)
{
    const struct wk_node_shard *ns = wk_node_shard(c->node, c->shard);
    const uint64_t used = ns->inflight_bytes + ns->input.buffered_bytes;

    return used < ns->input.bytes_max ? ns->input.bytes_max - used : 0;
}

static struct wk_unanswered input_unanswered(const struct wk_node_shard *ns)
{
    const bool receivers_lag = ns->memory.bytes > ns->node->set.client_memory / 2;

    return (struct wk_unanswered){ .sends = ns->inflight_sends,
                                   .bytes = ns->inflight_bytes,
                                   .bytes_max = ns->input.bytes_max,
                                   .senders_wait = !wk_list_empty(&ns->input.waiting),
                                   .receivers_lag = receivers_lag };
}

void wk_input_note_answer(const struct wk_conn *c, uint64_t waited_ms)
{
    struct wk_node_shard *ns = wk_node_shard(c->node, c->shard);
    const struct wk_unanswered unanswered = input_unanswered(ns);

    wk_overload_note_answer(&ns->overload, c->shard->now_ms, waited_ms, &unanswered);
}

bool wk_input_refuses(const struct wk_conn *c)
{
    struct wk_node_shard *ns = wk_node_shard(c->node, c->shard);
    const struct wk_unanswered unanswered = input_unanswered(ns);

    return wk_overload_refuses(&ns->overload, c->shard->now_ms, &unanswered,
                               !c->inflight_bytes && !c->quota->shed_first);
}

static void input_set_buffered(struct wk_conn *c, size_t bytes)
{
    struct wk_input_queue *q = &wk_node_shard(c->node, c->shard)->input;

    WK_ASSERT(q->buffered_bytes >= c->buffered_bytes);
    q->buffered_bytes += (uint64_t)bytes - c->buffered_bytes;
    c->buffered_bytes = (uint32_t)bytes;
}

static bool input_arm(struct wk_node_shard *ns)
{
    struct wk_timer *timer = &ns->input.timer;

    return timer->pos || wk_timer_arm(&ns->shard->timers, timer, ns->shard->now_ms + 1) == WKIM_OK;
}

size_t wk_input_read_bytes(const struct wk_conn *c, size_t most)
{
    if (!wk_conn_is_known(c))
        return wk_quota_clamp(most, c->quota->parse_bytes);
    const uint64_t least =
        wk_node_shard(c->node, c->shard)->input.favoured == c ? WK_READ_BYTES : WK_INPUT_PIECE;
    const uint64_t room = input_room(c);

    return wk_quota_clamp(most, room > least ? room : least);
}

void wk_input_count(struct wk_conn *c)
{
    struct wk_node_shard *ns = wk_node_shard(c->node, c->shard);

    if (c->closed || !c->counted || !wk_conn_is_known(c))
        return;
    input_set_buffered(c, wk_session_pending_in(c->session));
    if (ns->input.favoured == c && c->in_packets != ns->input.favoured_packets)
        ns->input.favoured = NULL;
    if (input_room(c) || c->paused || ns->input.favoured == c ||
        c->inflight_bytes + c->buffered_bytes <= WK_INPUT_PIECE || !input_arm(ns))
        return;
    wk_list_push(&ns->input.waiting, &c->input_turn);
    c->paused = true;
    wk_session_pause(c->session, true);
}

void wk_input_release(struct wk_conn *c)
{
    struct wk_input_queue *q = &wk_node_shard(c->node, c->shard)->input;

    input_set_buffered(c, 0);
    wk_list_remove(&c->input_turn);
    if (q->favoured == c)
        q->favoured = NULL;
}

static bool input_may_serve(const struct wk_node_shard *ns, const struct wk_conn *c)
{
    if (input_room(c))
        return true;
    return !ns->input.favoured && ns->inflight_bytes < ns->input.bytes_max / 2;
}

static void input_serve(struct wk_node_shard *ns, struct wk_conn *c)
{
    wk_list_remove(&c->input_turn);
    ns->input.favoured = c;
    ns->input.favoured_packets = c->in_packets;
    ns->input.favoured_until_ms = ns->shard->now_ms + FAVOUR_MS;
    ns->input.resume(c);
    if (!c->closed && c->want_in)
        c->tr->read(c);
}

/* Serves each waiting connection at most once.  Without memory for the timer, all are served. */
static void input_on_timer(struct wk_timer *timer)
{
    struct wk_node_shard *ns = WK_CONTAINER(timer, struct wk_node_shard, input.timer);
    struct wk_input_queue *q = &ns->input;
    const struct wk_list *last = q->waiting.prev;

    if (ns->shard->now_ms >= q->favoured_until_ms)
        q->favoured = NULL;
    for (bool ended = false; !wk_list_empty(&q->waiting);) {
        struct wk_conn *c = WK_CONTAINER(q->waiting.next, struct wk_conn, input_turn);

        if ((ended || !input_may_serve(ns, c)) && input_arm(ns))
            return;
        ended |= &c->input_turn == last;
        input_serve(ns, c);
    }
}

void wk_input_init(struct wk_node_shard *ns, void (*resume)(struct wk_conn *c))
{
    ns->input.bytes_max = ns->node->limits.queued_max / ns->node->n_shards;
    ns->input.resume = resume;
    ns->input.timer.fire = input_on_timer;
    wk_list_init(&ns->input.waiting);
}
