/* RECVs that wait for their RECVACK: a ring per connection, bounded.  With messageRetry.on off they
 * wait for one interval all the same, so that a client that falls behind is still closed.
 *
 * A socket takes bytes for minutes after its phone has lost the network.  So a message counts as
 * missed if it has no RECVACK after OVERDUE_MS, or leaves the ring without one.  Each is reported
 * once (im/owner/report.c), and stays in the ring until its tries are used up. */
#include "node/conn/conn.h"
#include "base/hash.h"
#include "im/recent.h"
#include "node/notify/reread.h"

#define REREADING_MAX 32 /* connections of a shard, which leaves the readers to other calls */
#define TURN_MS 512      /* others try again within this time */
/* A client has so long for the oldest RECV while it is beyond its quota.  This must exceed the wait
 * of a paced SEND (im/deliver/pace.c), during which the sender's RECVACKs may stay unread. */
#define BURST_MS 10000
#define OVERDUE_MS 10000
/* Reports leave at multiples of this on the wall clock, so that those of all connections and nodes
 * about one message meet, and make one notification. */
#define REPORT_PERIOD_MS 500
#define REPORT_BYTES 16384 /* of one batch */

static struct wk_unacked *retry_at(const struct wk_conn *c, uint32_t i)
{
    return &c->unacked[(c->unacked_head + i) & (c->unacked_cap - 1)];
}

static int retry_grow(struct wk_conn *c, uint32_t more)
{
    uint32_t cap = c->unacked_cap ? c->unacked_cap * 2 : 8;

    while (cap < c->unacked_n + more)
        cap *= 2;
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

static uint32_t retry_age_ms(const struct wk_conn *c, const struct wk_unacked *u)
{
    return (uint32_t)c->shard->now_ms - u->sent_ms;
}

/* ---- missed messages ------------------------------------------------------------------------- */

static bool retry_reports(const struct wk_conn *c)
{
    return c->node->set.retry_on && im_owner_wants_reports(c->node->im);
}

/* Arms the timer for the oldest message that is not reported. */
static void retry_watch(struct wk_conn *c)
{
    if (c->unacked_reported == c->unacked_n || !retry_reports(c))
        return;
    const uint32_t age_ms = retry_age_ms(c, retry_at(c, c->unacked_reported));
    uint64_t wait_ms = age_ms < OVERDUE_MS ? OVERDUE_MS - age_ms : 0;

    wait_ms += REPORT_PERIOD_MS - (c->shard->wall_ms + wait_ms) % REPORT_PERIOD_MS;
    (void)wk_timer_arm(&c->shard->timers, &c->overdue, c->shard->now_ms + wait_ms);
}

/* Reports one batch of the messages that have at least that age.  False: there are none. */
static bool retry_report_batch(struct wk_conn *c, uint32_t age_ms)
{
    struct wk_buf list = WK_BUF_INIT;
    const uint32_t first = c->unacked_reported;

    for (; c->unacked_reported < c->unacked_n && list.n < REPORT_BYTES; c->unacked_reported++) {
        const struct wk_unacked *u = retry_at(c, c->unacked_reported);

        if (retry_age_ms(c, u) < age_ms)
            break;
        im_owner_add_unacked(&list, &c->im, wk_blob_slice(u->kept->blob));
    }
    const bool any = c->unacked_reported > first;
    im_owner_report(c->node->im, &c->im, &list);
    return any;
}

/* While the node does not read the client, its RECVACKs may be waiting in the socket. */
void wk_conn_report_overdue(struct wk_timer *t)
{
    struct wk_conn *c = WK_CONTAINER(t, struct wk_conn, overdue);

    while (!c->paused && im_owner_has_room_to_report(c->node->im) &&
           retry_report_batch(c, OVERDUE_MS))
        continue;
    retry_watch(c);
}

/* ---- the ring -------------------------------------------------------------------------------- */

/* By the oldest message that the client was sent. */
static bool retry_is_burst(const struct wk_conn *c)
{
    const struct wk_unacked *oldest = retry_at(c, 0);

    return oldest->count == 0 && retry_age_ms(c, oldest) < BURST_MS;
}

/* The messages stay in memory to be sent again, so that their bytes are limited, too. */
static bool retry_has_room(const struct wk_conn *c, const struct wk_blob *b)
{
    return (c->unacked_n < c->quota->unacked ||
            (c->unacked_n < c->quota->unacked_burst && retry_is_burst(c))) &&
           (c->unacked_n == 0 || (uint64_t)c->unacked_bytes + b->n <= c->quota->unacked_bytes);
}

int wk_conn_track(struct wk_conn *c, const struct im_push *p)
{
    if (!retry_has_room(c, p->blob))
        return WKIM_EBUSY;
    if (c->unacked_n == c->unacked_cap && retry_grow(c, p->batch) != WKIM_OK)
        return WKIM_ENOMEM;
    struct wk_kept *kept = wk_memory_keep(wk_conn_per(c), p->blob);
    if (!kept)
        return WKIM_ENOMEM;
    struct wk_unacked *u = retry_at(c, c->unacked_n++);
    *u =
        (struct wk_unacked){ .message_id = p->record->message_id,
                             .kept = kept,
                             .channel_id = p->channel_id.p,
                             .channel_id_len = (uint16_t)p->channel_id.n,
                             .sent_ms = (uint32_t)c->shard->now_ms,
                             .due_ms = (uint32_t)(c->shard->now_ms + c->node->set.retry_ms),
                             .flags = p->flags };
    c->unacked_bytes += p->blob->n;
    wk_count(&wk_node_shard(c->node, c->shard)->count.retry_queue, 1);
    retry_arm(c);
    if (!c->overdue.pos)
        retry_watch(c);
    return WKIM_OK;
}

static void retry_drop(struct wk_conn *c, uint32_t i)
{
    WK_ASSERT(i < c->unacked_n);
    c->unacked_bytes -= retry_at(c, i)->kept->blob->n;
    wk_memory_unkeep(wk_conn_per(c), retry_at(c, i)->kept);
    wk_count(&wk_node_shard(c->node, c->shard)->count.retry_queue, (uint64_t)-1);
    c->unacked_reported -= i < c->unacked_reported;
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
    if (i < c->unacked_n || wk_conn_is_known(c)) /* also after the last retry */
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
    wk_timer_disarm(&c->shard->timers, &c->overdue);
    while (c->unacked_n && retry_reports(c) && retry_report_batch(c, 0))
        continue;
    while (c->unacked_n)
        retry_drop(c, 0);
}

static bool retry_record(const struct wk_unacked *u, struct wk_record *r)
{
    struct im_send_head h;

    return im_send_decode(&h, wk_blob_slice(u->kept->blob)) == WKIM_OK &&
           wk_record_decode(r, h.record) == WKIM_OK;
}

static void retry_resend(struct wk_conn *c, struct wk_unacked *u, const struct wk_blob *edited)
{
    struct wk_record r;

    u->due_ms = (uint32_t)(c->shard->now_ms + c->node->set.retry_ms);
    if (!retry_record(u, &r))
        return;
    if (edited)
        r.payload = wk_blob_slice(edited);
    wkim_slice from =
        wk_slice_eq(r.from_uid, WK_LIT(WKIM_SYSTEM_UID)) ? wk_slice(NULL, 0) : r.from_uid;
    wk_sealer_hold(wk_node_shard(c->node, c->shard)->sealer, u->kept->blob);
    const uint8_t flags = u->flags | WKIM_FLAG_DUP;
    const wkim_slice channel_id = wk_slice(u->channel_id, u->channel_id_len);
    if (edited) { /* neither the sealer nor the verdict of `kept` covers that payload */
        (void)wk_session_recv(c->session, &r, from, channel_id, flags);
        wk_sealer_run(wk_conn_per(c)->sealer);
    } else {
        (void)wk_session_recv_copy(c->session, &r, from, channel_id, flags, &u->kept->verdict);
    }
    wk_count(&wk_conn_per(c)->count.resends, 1);
}

/* Whether a message that is due has no further try. */
static bool retry_is_exhausted(struct wk_conn *c, const struct wk_unacked *u)
{
    return u->count >= c->node->set.retry_max || !wk_limit_resend(c, u->kept->blob->n);
}

/* A message whose leader did not answer stays due. */
static void retry_reread(struct wk_reread *reread, void *user)
{
    struct wk_conn *c = user;
    struct wk_blob *edited;

    c->rereading = false;
    wk_conn_per(c)->rereading--;
    for (uint32_t i = 0; i < c->unacked_n && wk_session_state(c->session) == WK_SESSION_OPEN;) {
        struct wk_unacked *u = retry_at(c, i);
        const enum wk_copy_state state = wk_reread_state(reread, u->message_id, &edited);

        if (state == WK_COPY_RECALLED || state == WK_COPY_REMOVED) {
            retry_drop(c, i);
            continue;
        }
        if (state != WK_COPY_UNKNOWN) {
            u->count++;
            retry_resend(c, u, edited);
        }
        i++;
    }
    wk_reread_free(reread);
    if (!c->closed) {
        retry_arm(c);
        wk_conn_wake(c);
    }
    wk_conn_unref(c);
}

void wk_conn_retry(struct wk_timer *t)
{
    struct wk_conn *c = WK_CONTAINER(t, struct wk_conn, retry);
    uint32_t now = (uint32_t)c->shard->now_ms;
    struct wk_reread *reread = NULL;
    struct wk_buf given_up = WK_BUF_INIT; /* before they were overdue */
    struct wk_record r;

    if (c->rereading)
        return;
    if (wk_conn_per(c)->rereading == REREADING_MAX) {
        (void)wk_timer_arm(&c->shard->timers, t,
                           c->shard->now_ms + 1 + wk_hash64(&c->im.id, 8, now) % TURN_MS);
        return;
    }
    for (uint32_t i = 0; i < c->unacked_n && !c->closed;) {
        struct wk_unacked *u = retry_at(c, i);
        if ((int32_t)(u->due_ms - now) > 0 || wk_session_state(c->session) != WK_SESSION_OPEN) {
            i++;
        } else if (!c->node->set.retry_on || !retry_record(u, &r) ||
                   im_expired(c->shard->clock, &r, c->shard->wall_ms)) {
            retry_drop(c, i);
        } else if (retry_is_exhausted(c, u)) {
            wk_count(&wk_conn_per(c)->count.retries_exhausted, 1);
            if (i >= c->unacked_reported && retry_reports(c))
                im_owner_add_unacked(&given_up, &c->im, wk_blob_slice(u->kept->blob));
            retry_drop(c, i);
        } else {
            if (reread || (reread = wk_reread_new(c->node, c->unacked_n, false)))
                wk_reread_add(reread, &r, WK_LIT(""));
            i++;
        }
    }
    if (reread) {
        c->refs++;
        c->rereading = true;
        wk_conn_per(c)->rereading++;
        wk_reread_start(reread, c->shard, retry_reread, c);
    } else {
        retry_arm(c);
    }
    wk_conn_wake(c);
    im_owner_report(c->node->im, &c->im, &given_up);
}
