/* RECVs that wait for their RECVACK: a ring per connection, bounded. */
#include "node/conn/conn.h"
#include "im/recent.h"

#define BURST_MS 2000 /* a client has so long for the oldest RECV while it is beyond unacked_max */
#define VISITORS_BYTES 1048576u /* a user with so much unacknowledged keeps no more of theirs */

static struct wk_unacked *retry_at(const struct wk_conn *c, uint32_t i)
{
    return &c->unacked[(c->unacked_head + i) & (c->unacked_cap - 1)];
}

static int retry_grow(struct wk_conn *c)
{
    uint32_t cap = c->unacked_cap ? c->unacked_cap * 2 : 8;
    struct wk_unacked *v = wk_malloc(cap * sizeof(*v));

    if (!v)
        return WKIM_ENOMEM;
    for (uint32_t i = 0; i < c->unacked_n; i++)
        v[i] = *retry_at(c, i);
    wk_free(c->unacked);
    c->unacked = v;
    c->unacked_cap = cap;
    c->unacked_head = 0;
    return WKIM_OK;
}

static void retry_arm(struct wk_conn *c)
{
    if (c->unacked_n == 0) {
        wk_timer_disarm(&c->shard->timers, &c->retry);
        return;
    }
    if (!c->retry.pos)
        (void)wk_timer_arm(&c->shard->timers, &c->retry,
                           c->shard->now_ms + c->node->set.retry_scan_ms);
}

/* By the oldest message that the client was sent. */
static bool retry_is_burst(const struct wk_conn *c)
{
    uint32_t i = 0;

    while (i + 1 < c->unacked_n && retry_at(c, i)->put_off)
        i++;
    const struct wk_unacked *oldest = retry_at(c, i);
    const uint32_t pushed_ms = oldest->due_ms - (uint32_t)c->node->set.retry_ms;

    return oldest->count == 0 && (int32_t)((uint32_t)c->shard->now_ms - pushed_ms) < BURST_MS;
}

/* The messages stay in memory to be sent again, so that their bytes are limited, too. */
static bool retry_has_room(const struct wk_conn *c, const struct wk_blob *b)
{
    const struct wk_node_settings *set = &c->node->set;

    return (c->unacked_n < set->unacked_max ||
            (c->unacked_n < set->unacked_burst && retry_is_burst(c))) &&
           (c->unacked_n == 0 || (uint64_t)c->unacked_bytes + b->n <= WK_CONN_UNACKED_BYTES_MAX);
}

/* Visitors have half of a user's places and of the memory, or they could have it closed.  What they
 * write beyond that is not kept: it is sent once or not at all. */
static bool retry_is_beyond_visitors(const struct wk_conn *c, const struct im_push *p)
{
    return wk_conn_is_visitor_to_user(c, p) &&
           (c->unacked_n >= c->node->set.unacked_max / 2 || c->unacked_bytes >= VISITORS_BYTES ||
            wk_memory_is_short(c));
}

int wk_conn_track(struct wk_conn *c, const struct im_push *p)
{
    if (retry_is_beyond_visitors(c, p))
        return WKIM_OK;
    if (!retry_has_room(c, p->blob))
        return WKIM_EBUSY;
    if (c->unacked_n == c->unacked_cap && retry_grow(c) != WKIM_OK)
        return WKIM_ENOMEM;
    struct wk_kept *kept = wk_memory_keep(wk_conn_per(c), p->blob);
    if (!kept)
        return WKIM_ENOMEM;
    struct wk_unacked *u = retry_at(c, c->unacked_n++);
    *u =
        (struct wk_unacked){ .message_id = p->record->message_id,
                             .kept = kept,
                             .channel_id = p->channel_id,
                             .due_ms = (uint32_t)(c->shard->now_ms + c->node->set.retry_ms),
                             .flags = p->flags,
                             .of_visitor = wk_conn_is_visitor_to_user(c, p) };
    c->unacked_bytes += p->blob->n;
    wk_count(&wk_node_shard(c->node, c->shard)->count.retry_queue, 1);
    retry_arm(c);
    return WKIM_OK;
}

void wk_conn_put_off(struct wk_conn *c, const struct im_push *p)
{
    if (p->flags & WKIM_FLAG_NO_PERSIST || c->im.kicked || retry_is_beyond_visitors(c, p) ||
        wk_conn_track(c, p) != WKIM_OK) {
        wk_count(&wk_conn_per(c)->count.retries_exhausted, 1);
        return;
    }
    c->put_off = retry_at(c, c->unacked_n - 1)->put_off = true;
}

static void retry_drop(struct wk_conn *c, uint32_t i)
{
    WK_ASSERT(i < c->unacked_n);
    c->unacked_bytes -= retry_at(c, i)->kept->blob->n;
    wk_memory_unkeep(wk_conn_per(c), retry_at(c, i)->kept);
    wk_count(&wk_node_shard(c->node, c->shard)->count.retry_queue, (uint64_t)-1);
    for (; i > 0; i--) /* few are in front of it */
        *retry_at(c, i) = *retry_at(c, i - 1);
    c->unacked_head = (c->unacked_head + 1) & (c->unacked_cap - 1);
    if (--c->unacked_n == 0 && c->unacked_cap > 8) {
        wk_free(c->unacked); /* idle connections stay small */
        c->unacked = NULL;
        c->unacked_cap = c->unacked_head = 0;
    }
}

void wk_conn_acked(struct wk_conn *c, int64_t message_id, bool command)
{
    uint32_t i = 0;

    while (i < c->unacked_n && retry_at(c, i)->message_id != message_id) /* mostly the oldest */
        i++;
    if (i < c->unacked_n || !c->visitor) /* users are also sent messages that are not kept */
        im_recent_note(c->im.recent, IM_RECENT_ACKED, message_id, c->im.who, c->shard->wall_ms);
    if (i == c->unacked_n)
        return;
    struct wk_blob *b = command ? wk_blob_ref(retry_at(c, i)->kept->blob) : NULL;
    retry_drop(c, i);
    if (b)
        wk_conn_command_read(c, b);
    wk_blob_unref(b);
}

void wk_conn_untrack_all(struct wk_conn *c)
{
    while (c->unacked_n)
        retry_drop(c, 0);
}

static bool retry_record(const struct wk_unacked *u, struct wk_record *r)
{
    struct im_send_head h;

    return im_send_decode(&h, wk_blob_slice(u->kept->blob)) == WKIM_OK &&
           wk_record_decode(r, h.record) == WKIM_OK;
}

/* false: it is a visitor's, and there is no room for it within visitors_max. */
static bool retry_resend(struct wk_conn *c, struct wk_unacked *u, uint32_t visitors_max)
{
    struct wk_record r;

    u->due_ms = (uint32_t)(c->shard->now_ms + c->node->set.retry_ms);
    if (!retry_record(u, &r))
        return false;
    if (u->of_visitor && !wk_limit_output(c, &r, visitors_max))
        return false;
    wkim_slice from =
        wk_slice_eq(r.from_uid, WK_LIT(WKIM_SYSTEM_UID)) ? wk_slice(NULL, 0) : r.from_uid;
    wk_sealer_hold(wk_node_shard(c->node, c->shard)->sealer, u->kept->blob);
    (void)wk_session_recv(c->session, &r, from, u->channel_id,
                          u->put_off ? u->flags : u->flags | WKIM_FLAG_DUP);
    if (u->put_off)
        wk_conn_count_recv(c, &r);
    else
        wk_count(&wk_conn_per(c)->count.resends, 1);
    if (u->of_visitor)
        wk_memory_count_all(c);
    u->put_off = false;
    return true;
}

static void retry_give_up(struct wk_conn *c, uint32_t i)
{
    wk_count(&wk_conn_per(c)->count.retries_exhausted, 1);
    retry_drop(c, i);
}

/* Only the visitors' half of the places can hold what is put off.  Channels of different types and
 * one id count as one: their messages only leave earlier. */
void wk_conn_keep_order(struct wk_conn *c, const struct im_push *p)
{
    for (uint32_t i = 0; i < c->unacked_n && i < c->node->set.unacked_max / 2;) {
        struct wk_unacked *u = retry_at(c, i);
        if (!u->put_off || !wk_slice_eq(u->channel_id, p->channel_id) ||
            retry_resend(c, u, VISITORS_BYTES))
            i++;
        else
            retry_give_up(c, i);
    }
}

/* Nothing waits for memory: what waits holds some itself. */
void wk_conn_caught_up(struct wk_conn *c)
{
    uint32_t i = 0;

    c->of_visitors = 0;
    if (!c->put_off)
        return;
    while (i < c->unacked_n) {
        if (!retry_at(c, i)->put_off || retry_resend(c, retry_at(c, i), WK_VISITORS_OUTPUT_BYTES))
            i++;
        else if (wk_memory_is_short(c))
            retry_give_up(c, i);
        else
            break;
    }
    c->put_off = i < c->unacked_n;
    if (c->of_visitors)
        wk_conn_wake(c);
}

/* Whether a message that is due has no further try. */
static bool retry_is_exhausted(struct wk_conn *c, const struct wk_unacked *u)
{
    return u->count >= c->node->set.retry_max ||
           (c->visitor && !wk_limit_resend(c, u->kept->blob->n));
}

static bool retry_over(const struct wk_conn *c, const struct wk_unacked *u)
{
    struct wk_record r;

    return !retry_record(u, &r) || im_expired(&r, c->shard->wall_ms);
}

void wk_conn_retry(struct wk_timer *t)
{
    struct wk_conn *c = WK_CONTAINER(t, struct wk_conn, retry);
    uint32_t now = (uint32_t)c->shard->now_ms;

    for (uint32_t i = 0; i < c->unacked_n && !c->closed;) {
        struct wk_unacked *u = retry_at(c, i);
        if ((int32_t)(u->due_ms - now) > 0 || wk_session_state(c->session) != WK_SESSION_OPEN) {
            i++;
        } else if (retry_over(c, u)) {
            retry_drop(c, i);
        } else if (retry_is_exhausted(c, u)) {
            retry_give_up(c, i);
        } else {
            (void)retry_resend(c, u, WK_VISITORS_OUTPUT_BYTES);
            u->count++;
            i++;
        }
    }
    retry_arm(c);
    wk_conn_wake(c);
}
