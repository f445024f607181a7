/* msg.offline: lists of receivers wait in lanes that keep the order of their channel.  A list with
 * a row is safe: when memory is short its slot falls behind and the rows are read later.  Lists of
 * messages that are not stored have no row and may be dropped.
 *
 * A machine for msg.push uses the lanes for lists of devices, and always reads its rows. */
#include "hook/hook.h"
#include "base/cursor.h"
#include "base/hash.h"
#include "hook/internal.h"

#define ROWS_PER_READ 128
#define MEMBERS_PER_READ 16384 /* beyond the first message: their lists are not counted yet */
#define READS_MAX 2
#define COMPUTING_MAX 512 /* messages whose receivers are being looked up */
#define LIST_BYTES_MIN 65536
#define AGAIN_MS 1000

/* ---- rows of a slot -------------------------------------------------------------------------- */

static void offline_set_behind(struct wk_webhook *w, struct wk_webhook_offline_slot *s, bool ready,
                               bool behind)
{
    w->offline.n_behind -= s->ready && s->behind;
    s->ready = ready;
    s->behind = behind;
    w->offline.n_behind += s->ready && s->behind;
}

static void offline_count_waiting(struct wk_webhook *w)
{
    struct wk_webhook_counts *c = &w->counts[w->lane_event];

    c->waiting = w->backlog[w->lane_event].rows + w->offline.in_memory;
    c->unsaved = w->offline.in_memory;
}

static void offline_set_rows(struct wk_webhook *w, struct wk_webhook_offline_slot *s, uint64_t rows)
{
    w->backlog[w->lane_event].rows += rows - s->rows;
    s->rows = rows;
    offline_count_waiting(w);
}

/* Everything from row `id` on is read from the store. */
static void offline_fall_behind(struct wk_webhook *w, struct wk_webhook_offline_slot *s,
                                uint64_t id)
{
    if (!s->behind || id < s->next_id)
        s->next_id = id;
    offline_set_behind(w, s, s->ready, true);
}

static void offline_take(struct wk_webhook *w, struct wk_webhook_offline_slot *s)
{
    s->held++;
    s->computing++;
    w->offline.computing++;
}

static void offline_computed(struct wk_webhook *w, struct wk_webhook_offline_slot *s)
{
    WK_ASSERT(s->computing > 0 && w->offline.computing >= s->computing);
    s->computing--;
    w->offline.computing--;
}

static void offline_let_go(struct wk_webhook_offline_slot *s)
{
    s->held -= s->held > 0;
}

static void offline_row_done(struct wk_webhook *w, uint32_t slot, uint64_t id)
{
    struct wk_webhook_offline_slot *s = &w->offline.slots[slot];

    if (s->rows)
        offline_set_rows(w, s, s->rows - 1);
    w->opt.ops.remove(w->opt.user, w->lane_event, slot, id);
}

void wk_webhook_lanes_lead(struct wk_webhook *w, uint32_t slot)
{
    struct wk_webhook_offline_slot *s = &w->offline.slots[slot];

    s->epoch++;
    s->next_id = s->last_id = s->due_ms = 0;
    offline_set_behind(w, s, false, true);
}

void wk_webhook_lanes_recovered(struct wk_webhook *w, uint32_t slot, uint64_t rows)
{
    struct wk_webhook_offline_slot *s = &w->offline.slots[slot];

    if (s->ready)
        return;
    offline_set_rows(w, s, s->rows + rows);
    offline_set_behind(w, s, true, rows || s->last_id);
}

uint32_t wk_webhook_lanes_stored(struct wk_webhook *w, uint32_t slot, uint64_t id)
{
    struct wk_webhook_offline_slot *s = &w->offline.slots[slot];

    s->last_id = id;
    offline_set_rows(w, s, s->rows + 1);
    if (s->ready && !s->behind && !w->draining && !w->opt.push &&
        w->offline.bytes[true] <= w->opt.offline_bytes_max) {
        s->next_id = id + 1;
        offline_take(w, s);
        return s->epoch;
    }
    offline_fall_behind(w, s, id);
    return 0;
}

bool wk_webhook_lanes_postpone(struct wk_webhook *w, uint32_t slot, uint32_t epoch, uint64_t id,
                               uint64_t now_ms)
{
    struct wk_webhook_offline_slot *s = &w->offline.slots[slot];

    if (s->epoch != epoch)
        return false;
    wk_log(w->opt.log, WK_LOG_WARN, "hook", "webhook_receivers_postponed",
           "event=%s slot=%u row=%llu", wk_webhook_event_name(w->lane_event), slot,
           (unsigned long long)id);
    offline_computed(w, s);
    offline_let_go(s);
    offline_fall_behind(w, s, id);
    s->due_ms = now_ms + AGAIN_MS;
    return true;
}

/* ---- reading --------------------------------------------------------------------------------- */

static struct wk_webhook_offline_slot *offline_next_slot(struct wk_webhook *w, uint64_t now_ms)
{
    for (uint32_t i = 0; i < w->opt.n_slots; i++) {
        uint32_t id = (w->offline.cursor + i) % w->opt.n_slots;
        struct wk_webhook_offline_slot *s = &w->offline.slots[id];
        if (s->ready && s->behind && !s->reading && !s->computing && s->due_ms <= now_ms) {
            w->offline.cursor = (id + 1) % w->opt.n_slots;
            return s;
        }
    }
    return NULL;
}

static void offline_read_slot(struct wk_webhook *w, struct wk_webhook_offline_slot *s,
                              uint64_t now_ms)
{
    struct wk_webhook_batch *b = wk_calloc(1, sizeof(*b));

    if (b) {
        b->event = w->lane_event;
        b->n_parts = 1;
        b->parts[0] = (struct wk_webhook_part){ .slot = (uint32_t)(s - w->offline.slots),
                                                .epoch = s->epoch,
                                                .want = ROWS_PER_READ,
                                                .from_id = s->next_id,
                                                .last_id = s->last_id };
    }
    if (!b || w->opt.ops.read(w->opt.user, b) != WKIM_OK) {
        wk_free(b);
        s->due_ms = now_ms + AGAIN_MS;
        return;
    }
    s->reading = true;
    w->offline.reads++;
}

bool wk_webhook_has_room(const struct wk_webhook *w)
{
    return w->offline.bytes[true] <= w->opt.offline_bytes_max / 2;
}

static void offline_slots_pump(struct wk_webhook *w, uint64_t now_ms)
{
    while (w->offline.n_behind && !w->draining && w->offline.reads < READS_MAX &&
           w->offline.computing < COMPUTING_MAX && wk_webhook_has_room(w) &&
           w->offline.row_bytes <= w->opt.offline_bytes_max) {
        struct wk_webhook_offline_slot *s = offline_next_slot(w, now_ms);
        if (!s)
            return;
        offline_read_slot(w, s, now_ms);
    }
}

/* False: not all were taken; the slot goes on at next_id. */
static bool offline_take_rows(struct wk_webhook *w, struct wk_webhook_offline_slot *s,
                              const struct wk_webhook_part *p, uint64_t now_ms)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&p->out));
    uint64_t all = 0, members = 0;

    while (wk_cursor_left(&c) && !c.bad) {
        if (all >= MEMBERS_PER_READ)
            return false;
        uint64_t id = wk_cursor_u64(&c);
        wkim_slice message = wk_cursor_str(&c);
        if (c.bad)
            break;
        s->next_id = id + 1;
        s->last_id = id > s->last_id ? id : s->last_id;
        if (!message.n) {
            offline_row_done(w, p->slot, id); /* its message is gone */
            continue;
        }
        offline_take(w, s);
        if (w->opt.ops.receivers(w->opt.user, p->slot, p->epoch, id, message, &members) != WKIM_OK)
            (void)wk_webhook_lanes_postpone(w, p->slot, p->epoch, id, now_ms);
        if (s->next_id <= id)
            return false;
        all += members;
    }
    return true;
}

void wk_webhook_lanes_read(struct wk_webhook *w, struct wk_webhook_batch *b, uint64_t now_ms)
{
    struct wk_webhook_part *p = &b->parts[0];
    struct wk_webhook_offline_slot *s = &w->offline.slots[p->slot];

    s->reading = false;
    w->offline.reads--;
    /* The slot must be read from another place: its leadership changed or a list was lost. */
    bool mine = s->epoch == p->epoch && s->next_id == p->from_id;
    if (mine && p->rc != WKIM_OK) {
        s->due_ms = now_ms + AGAIN_MS;
    } else if (mine && offline_take_rows(w, s, p, now_ms) && !p->more) {
        s->next_id = s->next_id > p->last_id ? s->next_id : p->last_id + 1;
        if (s->next_id > s->last_id) {
            offline_set_behind(w, s, s->ready, false);
            offline_set_rows(w, s, s->held); /* corrects the assumed number of rows */
        }
    }
    wk_buf_fini(&p->out);
    wk_free(b);
}

/* ---- requests -------------------------------------------------------------------------------- */

static struct wk_webhook_request *offline_head(const struct wk_webhook_lane *l)
{
    return wk_list_empty(&l->queue) ? NULL
                                    : WK_CONTAINER(l->queue.next, struct wk_webhook_request, link);
}

static void offline_forget(struct wk_webhook *w, struct wk_webhook_request *r)
{
    WK_ASSERT(w->offline.bytes[r->origin != NULL] >= r->bytes);
    wk_webhook_refused_changed(w, r);
    wk_list_remove(&r->link);
    wk_list_remove(&r->age);
    w->offline.bytes[r->origin != NULL] -= r->bytes;
    w->offline.in_memory -= !r->origin;
}

/* Drops the oldest list without a row that is not being sent. */
static void offline_make_room(struct wk_webhook *w)
{
    struct wk_webhook_counts *c = &w->counts[w->lane_event];
    struct wk_list *it, *tmp;

    WK_LIST_EACH(it, tmp, &w->offline.age[false])
    {
        struct wk_webhook_request *r = WK_CONTAINER(it, struct wk_webhook_request, age);
        if (w->offline.bytes[false] <= w->opt.offline_bytes_max)
            return;
        if (r->out)
            continue;
        if (c->overflow_dropped == 0)
            wk_log(w->opt.log, WK_LOG_WARN, "hook", "webhook_queue_full",
                   "event=msg.offline bytes=%zu", w->offline.bytes[false]);
        c->overflow_dropped += r->n_items;
        offline_forget(w, r);
        wk_webhook_request_unref(r);
    }
}

static int offline_one_list(struct wk_webhook *w, const struct wk_webhook_offline *o,
                            struct wk_webhook_origin *origin, wkim_slice uids, uint32_t n,
                            uint64_t now_ms)
{
    struct wk_webhook_request *r = wk_webhook_request_new(w, w->lane_event, now_ms);
    const struct wk_record *m = o->record;

    if (!r)
        return WKIM_ENOMEM;
    wk_buf_bytes(&r->items, uids.p, uids.n);
    if (r->items.oom) {
        wk_webhook_request_unref(r);
        return WKIM_ENOMEM;
    }
    r->n_items = n;
    r->message = wk_blob_ref(o->message);
    r->record = *m;
    r->event_ms = m->timestamp_ms;
    r->list = o->list;
    r->unacked = o->unacked;
    r->origin = origin;
    wk_webhook_set_delivery(r, wk_hash64(uids.p, uids.n, (uint64_t)m->message_id),
                            wk_hash64(&m->message_id, sizeof(m->message_id), uids.n));
    uint64_t h = wk_hash64(m->channel_id.p, m->channel_id.n, m->channel_type);
    r->lane = (uint32_t)(h % w->offline.n_lanes);
    r->bytes = sizeof(*r) + o->message->n + uids.n;
    w->offline.bytes[origin != NULL] += r->bytes;
    w->offline.in_memory += !origin;
    if (origin)
        origin->left++;
    wk_list_push(&w->offline.lanes[r->lane].queue, &r->link);
    wk_list_push(&w->offline.age[origin != NULL], &r->age);
    return WKIM_OK;
}

/* Its last request is done. */
static void offline_end_origin(struct wk_webhook *w, struct wk_webhook_origin *o)
{
    struct wk_webhook_offline_slot *s = &w->offline.slots[o->slot];

    w->backlog[w->lane_event].dead -= o->dead;
    if (s->epoch == o->epoch) {
        offline_let_go(s);
        if (!o->keep)
            offline_row_done(w, o->slot, o->id);
    }
    wk_free(o);
}

static void offline_lost(struct wk_webhook *w, struct wk_webhook_origin *origin, uint32_t n,
                         uint64_t now_ms)
{
    if (origin) {
        origin->keep = true;
        offline_fall_behind(w, &w->offline.slots[origin->slot], origin->id);
        w->offline.slots[origin->slot].due_ms = now_ms + AGAIN_MS;
        return;
    }
    w->counts[w->lane_event].overflow_dropped += n;
    wk_log(w->opt.log, WK_LOG_WARN, "hook", "webhook_lost",
           "event=msg.offline count=%u reason=\"out of memory\"", n);
}

/* An upper bound for UTF-8 text as an item of a JSON list. */
static size_t offline_json_bytes(wkim_slice text)
{
    size_t n = 3;

    for (size_t i = 0; i < text.n; i++) {
        const uint8_t c = text.p[i];
        if (c < ' ' || strchr("<>&", c))
            n += 6;
        else
            n += c == '"' || c == '\\' || c > '~' ? 2 : 1;
    }
    return n;
}

/* What a body has left for receivers.  Each part repeats the message, so parts have a minimum. */
static size_t offline_list_room(const struct wk_record *m)
{
    const size_t message = m->payload.n / 3 * 4 + m->client_msg_no.n + m->topic.n;

    return message + LIST_BYTES_MIN < WK_WEBHOOK_LIST_BODY_BYTES
               ? WK_WEBHOOK_LIST_BODY_BYTES - message
               : LIST_BYTES_MIN;
}

void wk_webhook_row_add(struct wk_webhook *w, struct wk_webhook_origin *origin,
                        const struct wk_webhook_offline *o, uint64_t now_ms)
{
    struct wk_cursor c = wk_cursor(o->uids);
    const size_t room = offline_list_room(o->record);
    const uint32_t most = w->opt.uids_max ? w->opt.uids_max : UINT32_MAX;

    while (wk_cursor_left(&c) && !c.bad) {
        const uint8_t *from = c.p;
        uint32_t n = 0;
        for (size_t bytes = 0; wk_cursor_left(&c) && !c.bad && n < most && bytes < room; n++)
            bytes += w->opt.push ? wk_cursor_str(&c).n : offline_json_bytes(wk_cursor_str(&c));
        if (offline_one_list(w, o, origin, wk_slice(from, (size_t)(c.p - from)), n, now_ms) !=
            WKIM_OK)
            offline_lost(w, origin, n, now_ms);
    }
}

struct wk_webhook_origin *wk_webhook_row_take(struct wk_webhook *w, uint32_t slot, uint32_t epoch,
                                              uint64_t id)
{
    struct wk_webhook_origin *o = wk_malloc(sizeof(*o));

    if (!o)
        return NULL;
    offline_computed(w, &w->offline.slots[slot]);
    *o = (struct wk_webhook_origin){ .id = id, .slot = slot, .epoch = epoch, .left = 1 };
    return o;
}

void wk_webhook_row_ref(struct wk_webhook_origin *o)
{
    o->left++;
}

void wk_webhook_row_unref(struct wk_webhook *w, struct wk_webhook_origin *o, bool done)
{
    o->keep |= !done;
    if (--o->left == 0)
        offline_end_origin(w, o);
}

void wk_webhook_row_again(struct wk_webhook *w, struct wk_webhook_origin *o, uint64_t now_ms)
{
    offline_lost(w, o, 0, now_ms);
    wk_webhook_row_unref(w, o, false);
}

bool wk_webhook_row_is_ours(const struct wk_webhook *w, const struct wk_webhook_origin *o)
{
    return w->offline.slots[o->slot].epoch == o->epoch;
}

void wk_webhook_row_bytes(struct wk_webhook *w, size_t before, size_t now)
{
    w->offline.row_bytes += now - before;
}

bool wk_webhook_lanes_add(struct wk_webhook *w, const struct wk_webhook_offline *o, uint64_t now_ms)
{
    struct wk_webhook_offline_slot *s = &w->offline.slots[o->slot];
    struct wk_webhook_origin *origin = NULL;

    if (o->epoch && s->epoch != o->epoch)
        return false; /* the present leader of the slot reads the row */
    if (!o->uids.n) { /* nobody is away */
        if (!o->epoch)
            return false;
        offline_computed(w, s);
        offline_let_go(s);
        offline_row_done(w, o->slot, o->id);
        return w->offline.n_behind != 0;
    }
    if (o->epoch) {
        origin = wk_webhook_row_take(w, o->slot, o->epoch, o->id);
        if (!origin)
            return wk_webhook_lanes_postpone(w, o->slot, o->epoch, o->id, now_ms);
    }
    wk_webhook_row_add(w, origin, o, now_ms);
    if (origin)
        wk_webhook_row_unref(w, origin, true);
    offline_make_room(w);
    return true;
}

/* ---- lanes ----------------------------------------------------------------------------------- */

int wk_webhook_lanes_init(struct wk_webhook *w)
{
    struct wk_webhook_offline_state *o = &w->offline;

    wk_list_init(&o->age[false]);
    wk_list_init(&o->age[true]);
    o->slots = wk_calloc(w->opt.n_slots, sizeof(*o->slots));
    o->lanes = wk_calloc(w->opt.in_flight_max, sizeof(*o->lanes));
    if (!o->slots || !o->lanes)
        return WKIM_ENOMEM;
    o->n_lanes = w->opt.in_flight_max;
    for (uint32_t i = 0; i < o->n_lanes; i++)
        wk_list_init(&o->lanes[i].queue);
    for (uint32_t i = 0; i < w->opt.n_slots; i++)
        o->slots[i].behind = true; /* until it is led and its rows are counted */
    return WKIM_OK;
}

/* Few at once: every run passes those whose dead letters are not written yet. */
static void offline_give_way(struct wk_webhook *w, uint64_t now_ms)
{
    struct wk_list *it, *tmp;
    uint32_t dead = 0;

    if (w->draining || !wk_webhook_rows_over(w, w->lane_event))
        return;
    WK_LIST_EACH(it, tmp, &w->offline.age[true])
    {
        struct wk_webhook_request *r = WK_CONTAINER(it, struct wk_webhook_request, age);
        if (!r->out && !r->dead) {
            if (!r->origin->dead && !wk_webhook_rows_over(w, w->lane_event))
                return;
            wk_webhook_give_up(w, r, WK_WEBHOOK_FULL, now_ms);
        }
        if (r->dead && ++dead == WK_WEBHOOK_DEAD_MAX)
            return;
    }
}

void wk_webhook_lanes_hurry(struct wk_webhook *w, uint64_t now_ms)
{
    for (uint32_t i = 0; i < w->offline.n_lanes; i++) {
        struct wk_webhook_request *r = offline_head(&w->offline.lanes[i]);
        if (r && !r->out && !r->dead)
            r->due_ms = now_ms;
    }
}

void wk_webhook_lanes_drain(struct wk_webhook *w, uint64_t now_ms)
{
    struct wk_list *it, *tmp;

    for (uint32_t i = 0; i < w->offline.n_lanes; i++) {
        WK_LIST_EACH(it, tmp, &w->offline.lanes[i].queue)
            WK_CONTAINER(it, struct wk_webhook_request, link)->due_ms = now_ms;
    }
}

bool wk_webhook_lanes_idle(const struct wk_webhook *w)
{
    return !w->offline.reads && wk_list_empty(&w->offline.age[false]) &&
           wk_list_empty(&w->offline.age[true]);
}

uint64_t wk_webhook_lanes_oldest(const struct wk_webhook *w)
{
    uint64_t ms = 0;

    for (int row = 0; row < 2; row++) {
        const struct wk_list *l = &w->offline.age[row];
        if (wk_list_empty(l))
            continue;
        const uint64_t born_ms = WK_CONTAINER(l->next, struct wk_webhook_request, age)->born_ms;
        ms = !ms || born_ms < ms ? born_ms : ms;
    }
    return ms;
}

/* Rows are read slot by slot, so the first request need not have the oldest event. */
uint64_t wk_webhook_lanes_event_ms(const struct wk_webhook *w)
{
    uint64_t ms = UINT64_MAX;

    for (uint32_t i = 0; i < w->offline.n_lanes; i++) {
        const struct wk_webhook_request *r = offline_head(&w->offline.lanes[i]);
        ms = r && r->event_ms < ms ? r->event_ms : ms;
    }
    return ms;
}

static void offline_pump_lane(struct wk_webhook *w, struct wk_webhook_lane *l, uint64_t now_ms)
{
    struct wk_webhook_request *r;

    while ((r = offline_head(l))) {
        if (!r->out && r->due_ms <= now_ms)
            wk_webhook_dispatch(w, r, NULL, now_ms);
        const uint64_t stall_ms = wk_webhook_watch(w, r, NULL, now_ms);
        if (stall_ms < w->offline.stall_ms)
            w->offline.stall_ms = stall_ms;
        if (r->place == WK_WEBHOOK_IN_ORDER)
            return;
    }
}

void wk_webhook_lanes_pump(struct wk_webhook *w, uint64_t now_ms)
{
    offline_give_way(w, now_ms);
    w->offline.stall_ms = UINT64_MAX;
    for (uint32_t i = 0; i < w->offline.n_lanes; i++)
        offline_pump_lane(w, &w->offline.lanes[i], now_ms);
    offline_slots_pump(w, now_ms);
    offline_count_waiting(w);
}

uint64_t wk_webhook_lanes_next(const struct wk_webhook *w, uint64_t now_ms)
{
    uint64_t next = w->offline.stall_ms;

    for (uint32_t i = 0; i < w->offline.n_lanes; i++) {
        const struct wk_webhook_request *r = offline_head(&w->offline.lanes[i]);
        if (r && !r->out && r->due_ms > now_ms && r->due_ms < next)
            next = r->due_ms;
    }
    for (uint32_t i = 0; w->offline.n_behind && !w->draining && i < w->opt.n_slots; i++) {
        const struct wk_webhook_offline_slot *s = &w->offline.slots[i];
        if (s->ready && s->behind && s->due_ms > now_ms && s->due_ms < next)
            next = s->due_ms;
    }
    return next;
}

static void offline_leave_lane(struct wk_webhook *w, struct wk_webhook_request *r, bool remove)
{
    struct wk_webhook_origin *o = r->origin;

    offline_forget(w, r);
    r->origin = NULL;
    if (o)
        wk_webhook_row_unref(w, o, remove);
}

void wk_webhook_lanes_finish(struct wk_webhook *w, struct wk_webhook_request *r, bool remove)
{
    struct wk_webhook_lane *l = &w->offline.lanes[r->lane];
    bool stays = r->origin && !remove && r->place != WK_WEBHOOK_ISOLATED;
    struct wk_list *it, *tmp;

    offline_leave_lane(w, r, remove);
    if (!stays)
        return;
    /* The row will be read again later.  Requests behind it in the lane must not overtake it, so
     * they are dropped, too, and made again from their rows. */
    WK_LIST_EACH(it, tmp, &l->queue)
    {
        struct wk_webhook_request *next = WK_CONTAINER(it, struct wk_webhook_request, link);
        if (!next->origin || next->out)
            continue;
        offline_leave_lane(w, next, false);
        wk_webhook_request_unref(next);
    }
}

void wk_webhook_lanes_lost(struct wk_webhook *w, uint32_t slot)
{
    struct wk_webhook_offline_slot *s = &w->offline.slots[slot];
    struct wk_list *it, *tmp;

    WK_LIST_EACH(it, tmp, &w->offline.age[true])
    {
        struct wk_webhook_request *r = WK_CONTAINER(it, struct wk_webhook_request, age);
        if (r->origin->slot != slot || r->out)
            continue;
        offline_leave_lane(w, r, false); /* the present leader of the slot has its row */
        wk_webhook_request_unref(r);
    }
    s->epoch++;
    offline_set_behind(w, s, false, true);
    offline_set_rows(w, s, 0);
    w->offline.computing -= s->computing;
    s->computing = 0;
    s->held = 0;
}

void wk_webhook_lanes_free(struct wk_webhook *w)
{
    struct wk_list *n;

    for (int row = 0; row < 2; row++) {
        while ((n = wk_list_pop(&w->offline.age[row]))) {
            struct wk_webhook_request *r = WK_CONTAINER(n, struct wk_webhook_request, age);
            wk_list_remove(&r->link);
            if (r->origin && --r->origin->left == 0)
                wk_free(r->origin);
            r->origin = NULL;
            wk_webhook_request_unref(r);
        }
    }
    wk_free(w->offline.slots);
    wk_free(w->offline.lanes);
}
