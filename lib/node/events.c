/* Events of the node (messages stored, users online, lines of the log) into the queue of whoever
 * wants them. */
#include "node/send/message_call.h"

#define MESSAGES (1u << WKIM_EVENT_MESSAGE)
#define KINDS (MESSAGES | 1u << WKIM_EVENT_ONLINE | 1u << WKIM_EVENT_CHANGE)
#define EARLY_MS 10000
#define EARLY_BYTES_MAX ((size_t)32 << 20)
#define LOG_LINES_DEFAULT 10000
#define DROPS_PAUSE_MS 10000 /* between two warnings of dropped events */

/* ---- before the program asks: other nodes give this one messages as soon as it runs ---------- */

/* Under api_lock, like all of these. */
static void event_set_mask(struct wkim_node *n)
{
    atomic_store(&n->event_mask, n->events.mask | (n->early.open ? MESSAGES : 0));
}

/* They go into the queue if it wants them and they are not too old. */
static void event_end_early(struct wkim_node *n)
{
    const bool wanted = n->events.mask & MESSAGES && wk_node_now_ms(n) < n->early.until_ms;

    for (struct wkim_reply *r = n->early.first, *next; r; r = next) {
        next = r->next;
        if (wanted)
            n->event_drops.total += wk_queue_put_event(n->events.queue, r, n->events.max);
        else
            wkim_reply_free(r);
    }
    n->early = (struct wk_early_events){ .over = true };
    event_set_mask(n);
}

/* Takes r. */
static void event_keep_early(struct wkim_node *n, struct wkim_reply *r)
{
    struct wk_early_events *e = &n->early;
    const uint64_t now = wk_node_now_ms(n);

    if (!e->first)
        e->until_ms = now + EARLY_MS;
    r->next = NULL;
    *e->end = r;
    e->end = &r->next;
    e->bytes += sizeof(*r) + r->bytes.n;
    if (now >= e->until_ms || e->bytes > EARLY_BYTES_MAX)
        event_end_early(n);
}

void wk_node_events_start(struct wkim_node *n)
{
    pthread_mutex_lock(&n->api_lock);
    n->early.open = !n->early.over && !wk_cluster_is_alone(n->cluster);
    n->early.end = &n->early.first;
    event_set_mask(n);
    pthread_mutex_unlock(&n->api_lock);
}

void wk_node_events_free(struct wkim_node *n)
{
    wk_queue_unref(n->events.queue);
    n->events = (struct wk_events_target){ 0 };
    event_end_early(n);
}

/* ---- into the queue -------------------------------------------------------------------------- */

int wkim_node_events(wkim_node *n, wkim_queue *q, uint32_t mask, size_t max)
{
    if (n && n->remote)
        return wk_node_refuse_remote();
    if (!n)
        return wk_refuse(WKIM_EINVAL, "node is NULL");
    if (mask >> (WKIM_EVENT_CHANGE + 1)) /* "all", in programs older than this kind */
        mask &= ~(1u << WKIM_EVENT_CHANGE);
    pthread_mutex_lock(&n->api_lock);
    const uint32_t lost = n->events.mask & KINDS & ~(q == n->events.queue ? mask : 0);
    wk_queue_unref(n->events.queue);
    n->events = (struct wk_events_target){ wk_queue_ref(q), q ? mask : 0, max };
    if (!q || mask & MESSAGES)
        event_end_early(n);
    event_set_mask(n);
    pthread_mutex_unlock(&n->api_lock);
    if (q && !(mask & KINDS))
        wk_log(&n->log, WK_LOG_WARN, "node", "event_mask_empty",
               "mask=0x%x text=\"no event matches this mask of wkim_node_events: use bits such as "
               "1u << WKIM_EVENT_MESSAGE\"", mask);
    if (q && lost)
        wk_log(&n->log, WK_LOG_WARN, "node", "events_replaced",
               "mask=0x%x text=\"a second wkim_node_events replaces the first, whose queue no "
               "longer gets these events\"", lost);
    return WKIM_OK;
}

static void event_count_drops(struct wkim_node *n, size_t dropped, bool last)
{
    const uint64_t now = wk_node_now_ms(n);
    uint64_t count = 0;

    pthread_mutex_lock(&n->api_lock);
    const uint64_t total = n->event_drops.total += dropped;
    const size_t max = n->events.max;
    if (last || now >= n->event_drops.next_ms) {
        count = total - n->event_drops.told;
        n->event_drops.told = total;
        n->event_drops.next_ms = now + DROPS_PAUSE_MS;
    }
    pthread_mutex_unlock(&n->api_lock);
    if (count)
        wk_log(&n->log, WK_LOG_WARN, "node", "event_dropped",
               "count=%llu total=%llu limit=%zu limit_bytes=%zu", (unsigned long long)count,
               (unsigned long long)total, max, WK_EVENT_BYTES_MAX);
}

void wk_node_events_stop(struct wkim_node *n)
{
    event_count_drops(n, 0, true);
}

static void event_emit(struct wkim_node *n, struct wkim_reply *r)
{
    struct wkim_queue *q;
    size_t max;

    pthread_mutex_lock(&n->api_lock);
    if (n->early.open && r->kind == WKIM_EVENT_MESSAGE) {
        event_keep_early(n, r);
        pthread_mutex_unlock(&n->api_lock);
        return;
    }
    q = n->events.mask & 1u << r->kind ? wk_queue_ref(n->events.queue) : NULL;
    max = n->events.max;
    pthread_mutex_unlock(&n->api_lock);
    if (!q) {
        wkim_reply_free(r);
        return;
    }
    size_t dropped = wk_queue_put_event(q, r, max);
    if (dropped)
        event_count_drops(n, dropped, false);
    wk_queue_unref(q);
}

bool wk_node_event_message(void *user, const struct wk_record *rec)
{
    struct wkim_node *n = user;
    struct wk_buf row = WK_BUF_INIT, b = WK_BUF_INIT;

    if (!(atomic_load_explicit(&n->event_mask, memory_order_acquire) & MESSAGES))
        return false;
    struct wkim_reply *r = wk_reply_new(WKIM_EVENT_MESSAGE, 0);
    wk_record_encode(&row, rec);
    wk_buf_str(&b, wk_buf_slice(&row));
    bool ok = r && !row.oom && !b.oom;
    wk_buf_fini(&row);
    if (ok) {
        wk_reply_fill(r, &b, WK_REPLY_RECORDS);
        event_emit(n, r);
    } else {
        wk_buf_fini(&b);
        wkim_reply_free(r);
    }
    return true;
}

void wk_node_event_online(void *user, wkim_slice uid, uint8_t device_flag, bool online,
                          uint64_t conn_id, uint64_t device_count, uint64_t user_count)
{
    struct wkim_node *n = user;

    if (!(atomic_load_explicit(&n->event_mask, memory_order_acquire) & 1u << WKIM_EVENT_ONLINE))
        return;
    struct wkim_reply *r = wk_reply_new(WKIM_EVENT_ONLINE, 0);
    if (r)
        wk_buf_bytes(&r->bytes, uid.p, uid.n);
    if (!r || r->bytes.oom) {
        wkim_reply_free(r);
        return;
    }
    WK_REPLY_ANSWER(r, PRESENCE, presence, .uid = wk_buf_slice(&r->bytes),
                    .device_flag = device_flag, .online = online, .conn_id = (int64_t)conn_id,
                    .device_count = device_count, .user_count = user_count);
    event_emit(n, r);
}

void wk_node_event_change(void *user, const struct wk_channel_key *key, uint64_t seq, uint8_t kind)
{
    struct wkim_node *n = user;

    if (!(atomic_load_explicit(&n->event_mask, memory_order_acquire) & 1u << WKIM_EVENT_CHANGE))
        return;
    struct wkim_reply *r = wk_reply_new(WKIM_EVENT_CHANGE, 0);
    if (r)
        wk_buf_bytes(&r->bytes, key->id.p, key->id.n);
    if (!r || r->bytes.oom) {
        wkim_reply_free(r);
        return;
    }
    WK_REPLY_ANSWER(r, CHANGE, change, .channel_id = wk_buf_slice(&r->bytes),
                    .channel_type = key->type, .message_seq = seq, .kind = kind);
    event_emit(n, r);
}

static void event_log(void *user, int level, const char *room, const char *event,
                      const char *fields)
{
    struct wkim_node *n = user;
    const bool fits = wk_queue_length(n->log_lines.queue) < n->log_lines.max;
    struct wkim_reply *r = fits ? wk_reply_new(WKIM_EVENT_LOG, 0) : NULL;
    const size_t room_n = strlen(room), event_n = strlen(event);

    if (r)
        wk_buf_printf(&r->bytes, "%s%s%s", room, event, fields);
    if (!r || r->bytes.oom) {
        atomic_fetch_add(&n->log_dropped, 1);
        wkim_reply_free(r);
        return;
    }
    WK_REPLY_ANSWER(r, LOG, log, .level = level, .room = wk_slice(r->bytes.p, room_n),
                    .event = wk_slice(r->bytes.p + room_n, event_n),
                    .fields = wk_slice(r->bytes.p + room_n + event_n, strlen(fields)),
                    .dropped = atomic_load(&n->log_dropped));
    wk_queue_put(n->log_lines.queue, r);
}

int wkim_node_set_log_queue(wkim_node *n, int level, wkim_queue *q, size_t max)
{
    if (!n || !q || n->started)
        return wk_refuse(WKIM_EINVAL, "node or queue is NULL, or the node is started already");
    wk_queue_unref(n->log_lines.queue);
    n->log_lines.queue = wk_queue_ref(q);
    n->log_lines.max = max ? max : LOG_LINES_DEFAULT;
    n->log = (struct wk_log){ level, event_log, n };
    return WKIM_OK;
}

/* Hints may be lost, so nobody waits for the result. */
void wk_node_hint_command(void *user, wkim_slice uid, wkim_slice payload)
{
    const wkim_send command = { .size = sizeof(command),
                                .channel_id = uid,
                                .channel_type = WKIM_CHANNEL_PERSON,
                                .flags = WKIM_FLAG_NO_PERSIST | WKIM_FLAG_SYNC_ONCE,
                                .payload = payload };
    struct wkim_node *n = user;
    struct wk_api_call *a = NULL;

    if (wk_api_started(n) == WKIM_OK && wk_message_call(&a, n, command, NULL, 0) == WKIM_OK)
        wk_call_send(n->cluster, &a->call);
}
