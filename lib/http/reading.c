/* Keeps a crowd of readers from exhausting the node.  A short request can ask for megabytes, and a
 * slow client keeps them for long.
 *
 * A request's bytes count against the node's read memory (quota/read_memory.h) from its first reply
 * until the socket has taken the last byte.  That happens where replies are dispatched and where
 * responses are sent, so it covers every route.  A read first runs without a reservation.  If it
 * does not fit, here or in a slot, it is set aside: all that it has read is freed, and it waits.
 * When there is room, it gets a permit and runs again from the start, credentials included.
 *
 * A response on a WebSocket waits until its client pulls it.  It then counts against that
 * connection like all other output (node/conn/memory.c), and holds up only its own user's
 * further reads.
 *
 * What always holds:
 *   - A waiting request holds no read memory and no permit, and a running one never waits for
 *     memory.  So requests cannot block each other for good, however many calls they make.
 *   - A request with a permit is never refused.  The few permits bound what that can add.
 *   - Only routes that change nothing are repeated (wk_route_is_read).
 *   - A request is refused only before its response begins. */
#include "http/reading.h"

#include "base/hash.h"
#include "http/client/client.h"
#include "http/request.h"
#include "node/reply.h"

/* Anybody can be any number of visitors, so all of them count as this one user. */
#define OWNER_VISITORS 1
/* One user's reads may hold an eighth of limits.maxHttpMemory. */
#define OWNER_DIVISOR 8
/* When all responses take a quarter of it, each user has one long response at a time.  That is less
 * than users may fill, so those who do not take their responses leave room for everybody else. */
#define CROWDED_DIVISOR 4
/* A reply counts three times: as itself, as its text in base64, and as a growing buffer. */
#define COPIES 3
/* A thread has one permit for users for each 40 MiB of its part of the limit, and at most four. */
#define USER_PERMIT_BYTES (40 << 20)
#define USER_PERMITS_MAX 4
/* A read that needs more than an eighth of the limit waits for only that much room. */
#define NEED_DIVISOR 8
/* Waiting requests may take a quarter of limits.maxHttpRequests, and of the memory for bodies. */
#define WAITING_DIVISOR 4
/* A request waits for three times limits.httpRequestTimeout, so it outlasts a stalled client. */
#define WAIT_TIMEOUTS 3

/* Other threads and the slots free memory without telling this thread. */
static const struct timeval poll_interval = { 0, 10000 }, at_once = { 0, 0 };

static struct wk_read_memory *reading_memory(const struct wk_http *h)
{
    return &h->node->read_memory;
}

void wk_holding_set(struct wk_http *h, struct wk_holding *holding, size_t bytes)
{
    if (bytes <= WK_READ_SMALL_BYTES)
        bytes = 0;
    if (holding->owner && bytes != holding->bytes)
        atomic_fetch_add_explicit(&h->owned[holding->owner], bytes - holding->bytes,
                                  memory_order_relaxed);
    if (!holding->is_passed_on) {
        wk_read_memory_set(reading_memory(h), &holding->bytes, bytes);
        return;
    }
    atomic_fetch_add_explicit(&h->passed_on, bytes - holding->bytes, memory_order_relaxed);
    holding->bytes = bytes;
}

void wk_holding_pass_on(struct wk_http *h, struct wk_holding *holding)
{
    size_t counted = holding->bytes;

    WK_ASSERT(!holding->is_passed_on);
    holding->is_passed_on = true;
    atomic_fetch_add_explicit(&h->passed_on, counted, memory_order_relaxed);
    wk_read_memory_set(reading_memory(h), &counted, 0);
}

size_t wk_holdings_bytes(const struct wk_http *h)
{
    return atomic_load_explicit(&reading_memory(h)->used, memory_order_relaxed) +
           atomic_load_explicit(&h->passed_on, memory_order_relaxed);
}

static bool reading_fits(const struct wk_req *r, size_t bytes)
{
    const struct wk_http *h = r->thread->http;
    const struct wk_holding *own = &r->reading.holding;

    if (bytes <= WK_READ_SMALL_BYTES || bytes <= own->bytes)
        return true;
    if (!own->owner)
        return wk_read_memory_fits(reading_memory(h), WK_CLASS_BACKEND, own->bytes, bytes);
    const size_t others =
        atomic_load_explicit(&h->owned[own->owner], memory_order_relaxed) - own->bytes;
    const size_t max = (size_t)h->opt.reads_max;
    const bool is_crowded = wk_holdings_bytes(h) + bytes > max / CROWDED_DIVISOR + own->bytes;
    const bool over_quota = others && (is_crowded || others + bytes > max / OWNER_DIVISOR);

    return !over_quota && wk_read_memory_fits(reading_memory(h), WK_CLASS_USER, own->bytes, bytes);
}

static uint16_t reading_owner(const struct wk_req *r)
{
    const uint64_t first = OWNER_VISITORS + 1, seed = r->thread->http->owner_seed;
    const wkim_slice suffix = r->thread->http->client_api->visitors.suffix;

    if (!r->user.n)
        return 0;
    if (suffix.n && wk_slice_ends_with(r->user, suffix))
        return OWNER_VISITORS;
    return (uint16_t)(first + wk_hash64(r->user.p, r->user.n, seed) % (WK_READING_OWNERS - first));
}

void wk_reading_begin(struct wk_req *r, bool may_wait)
{
    r->reading.holding.owner = reading_owner(r);
    r->reading.fields = r->fields.n;
    r->reading.state = may_wait ? WK_READING_TRYING : WK_READING_FIXED;
}

bool wk_reading_hold(struct wk_req *r, size_t bytes)
{
    struct wk_reading *g = &r->reading;

    WK_ASSERT(g->state != WK_READING_WAITING);
    g->needed = bytes;
    if (g->state == WK_READING_ASIDE || (g->state == WK_READING_TRYING && !reading_fits(r, bytes)))
        return false;
    if (bytes > g->holding.bytes)
        wk_holding_set(r->thread->http, &g->holding, bytes);
    return true;
}

void wk_reading_set_aside(struct wk_req *r)
{
    WK_ASSERT(r->reading.state == WK_READING_TRYING || r->reading.state == WK_READING_ASIDE);
    r->reading.state = WK_READING_ASIDE;
    r->answered = 1;
}

static size_t reading_reply_bytes(const wkim_reply *reply)
{
    return reply->bytes.n + reply->n_rows * sizeof(*reply->rows) +
           reply->n_messages * sizeof(*reply->messages) + reply->n_convs * sizeof(*reply->convs);
}

bool wk_reading_take_reply(struct wk_req *r, const wkim_reply *reply)
{
    struct wk_reading *g = &r->reading;

    if (g->state == WK_READING_ASIDE)
        return false;
    if (r->answered) /* Its handler drops the reply. */
        return true;
    if (g->state == WK_READING_TRYING && wkim_reply_code(reply) == WKIM_EBUSY)
        g->needed += wk_quotas[WK_CLASS_USER].page_bytes; /* A slot does not say how much. */
    else if (wk_reading_hold(r, g->needed + COPIES * reading_reply_bytes(reply)))
        return true;
    wk_reading_set_aside(r);
    return false;
}

bool wk_reading_take_response(struct wk_req *r, size_t bytes)
{
    if (r->reading.state == WK_READING_ASIDE)
        return false;
    if (!wk_reading_hold(r, bytes)) {
        wk_reading_set_aside(r);
        return false;
    }
    wk_holding_set(r->thread->http, &r->reading.holding, bytes);
    return true;
}

/* ---- waiting and permits --------------------------------------------------------------------- */

static unsigned *reading_permits(const struct wk_req *r)
{
    return &r->thread->readings.permits[r->reading.holding.owner != 0];
}

static bool reading_has_free_permit(const struct wk_req *r)
{
    const struct wk_http_options *o = &r->thread->http->opt;
    const unsigned permits = *reading_permits(r);

    if (!permits)
        return true;
    return r->reading.holding.owner && permits < USER_PERMITS_MAX &&
           permits < o->reads_max / o->threads / USER_PERMIT_BYTES;
}

static void reading_release(struct wk_req *r)
{
    wk_holding_set(r->thread->http, &r->reading.holding, 0);
    if (r->reading.state != WK_READING_PERMITTED)
        return;
    WK_ASSERT(*reading_permits(r) > 0);
    --*reading_permits(r);
    r->reading.state = WK_READING_TRYING;
    if (r->thread->readings.n_waiting)
        (void)evtimer_add(r->thread->readings.event, &at_once);
}

void wk_reading_pause(struct wk_req *r)
{
    reading_release(r);
    r->reading.needed = 0;
}

static void reading_leave_queue(struct wk_req *r)
{
    WK_ASSERT(r->reading.state == WK_READING_WAITING && !r->reading.holding.bytes);
    wk_list_remove(&r->reading.link);
    r->thread->readings.n_waiting--;
    atomic_fetch_sub_explicit(&r->thread->http->reads_waiting, 1, memory_order_relaxed);
    r->reading.state = WK_READING_FIXED;
}

void wk_reading_end(struct wk_req *r)
{
    if (r->reading.state == WK_READING_WAITING)
        reading_leave_queue(r);
    reading_release(r);
}

/* Waiting requests still count against limits.maxHttpRequests and keep their parsed bodies.  Writes
 * need both too. */
static bool reading_may_wait(const struct wk_req *r)
{
    const struct wk_http_thread *t = r->thread;
    const struct wk_http_options *o = &t->http->opt;
    const bool too_many = t->readings.n_waiting > (size_t)o->requests_max / WAITING_DIVISOR;
    const bool bodies_too_long = atomic_load_explicit(&t->http->memory, memory_order_relaxed) >
                                 o->memory_max / WAITING_DIVISOR;

    return !t->stopping && !too_many && !(bodies_too_long && t->readings.n_waiting);
}

static bool reading_poll_later(struct wk_readings *all)
{
    return evtimer_pending(all->event, NULL) || evtimer_add(all->event, &poll_interval) == 0;
}

bool wk_reading_wait(struct wk_req *r)
{
    struct wk_readings *all = &r->thread->readings;
    struct wk_reading *g = &r->reading;

    WK_ASSERT(g->state == WK_READING_ASIDE && !r->calls);
    reading_release(r);
    if (!reading_may_wait(r) || !reading_poll_later(all)) {
        g->state = WK_READING_FIXED;
        return false;
    }
    g->state = WK_READING_WAITING;
    g->since_s = r->thread->now_s;
    wk_list_push(&all->waiting, &g->link);
    all->n_waiting++;
    atomic_fetch_add_explicit(&r->thread->http->reads_delayed, 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&r->thread->http->reads_waiting, 1, memory_order_relaxed);
    return true;
}

/* Returns true if the request's wait is over. */
static bool reading_consider(struct wk_req *r)
{
    struct wk_http_thread *t = r->thread;
    struct wk_reading *g = &r->reading;
    const size_t most = (size_t)t->http->opt.reads_max / NEED_DIVISOR;
    const size_t needed = g->needed < most ? g->needed : most;
    const bool is_gone = !wk_req_has_client(r) && !r->relayed;
    const bool is_late = t->now_s - g->since_s > WAIT_TIMEOUTS * t->http->opt.request_s;
    const bool gets_permit = !is_gone && reading_has_free_permit(r) && reading_fits(r, needed);

    if (!gets_permit && !is_gone && !is_late && !t->stopping)
        return false;
    reading_leave_queue(r);
    if (gets_permit) {
        g->state = WK_READING_PERMITTED;
        g->needed = 0;
        ++*reading_permits(r);
        wk_holding_set(t->http, &g->holding, needed);
    }
    return true;
}

/* A request that does not fit lets later ones pass, so that no user can hold up the others. */
void wk_reading_admit(struct wk_http_thread *t, void (*resume)(struct wk_req *r))
{
    struct wk_list unseen;

    wk_list_init(&unseen);
    wk_list_move(&t->readings.waiting, &unseen);
    while (!wk_list_empty(&unseen)) {
        struct wk_list *link = wk_list_pop(&unseen);
        struct wk_req *r = WK_CONTAINER(link, struct wk_req, reading.link);

        wk_list_push(&t->readings.waiting, link);
        if (reading_consider(r))
            resume(r);
    }
    if (t->readings.n_waiting)
        (void)reading_poll_later(&t->readings);
}
