/* Each node sends its new points to all others.  A node that has just
 * started gets their whole day, and the copies that it cannot get from their source.  It begins
 * with the day that it has saved itself (day_file.c), because all nodes may have restarted.
 *
 * Message: u16 sender, u64 its start time, u16 node described, u8 values per point, then repeated
 * points (history.h). */
#include "http/metrics/copies.h"

#include "base/clock.h"
#include "base/cursor.h"
#include "base/mem.h"
#include "http/metrics/day_file.h"
#include "node/cluster.h"
#include "node/peers/relay.h"

#define TICK_S 2

struct peer {
    struct wk_day *day;
    uint64_t start_ms;
    uint64_t sent_s;   /* it has this node's points up to then */
    uint64_t newest_s; /* in `day` */
};

struct wk_copies {
    struct wk_http *http;
    struct event *timer;
    struct wk_day_file *file;
    uint16_t self;
    uint64_t sent_s;
    struct peer peers[WK_NODE_ID_MAX + 1];
};

struct arrival {
    struct wk_work work;
    struct wk_copies *copies;
    size_t n;
    uint8_t bytes[];
};

static void copies_send(const struct wk_copies *c, uint16_t to, uint16_t about,
                        const struct wk_day *day, uint64_t after_s)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_u16(&b, c->self);
    wk_buf_u64(&b, c->http->start_ms);
    wk_buf_u16(&b, about);
    wk_buf_u8(&b, WK_VALUES);
    for (uint8_t t = 0; t < WK_HISTORY_TIERS; t++) {
        for (const struct wk_point *p = day->points[t]; p < day->points[t] + WK_HISTORY_POINTS;
             p++) {
            if (p->at_s > after_s)
                wk_point_put(&b, t, p);
        }
    }
    if (!b.oom)
        (void)wk_node_relay_send(c->http->node, WK_RELAY_HISTORY, to, wk_buf_slice(&b), NULL, 0);
    wk_buf_fini(&b);
}

static void copies_update(struct wk_copies *c, const struct wk_status *s, uint16_t to)
{
    struct peer *peer = &c->peers[to];

    for (uint16_t id = 1; !peer->sent_s && id <= WK_NODE_ID_MAX; id++)
        if (c->peers[id].day && (id == to || id == c->self || !wk_status_linked(s, id)))
            copies_send(c, to, id, c->peers[id].day, 0);
    copies_send(c, to, c->self, wk_history_day(c->http->history), peer->sent_s);
    peer->sent_s = c->sent_s;
}

static void copies_tick(evutil_socket_t fd, short what, void *arg)
{
    struct wk_copies *c = arg;
    const uint64_t now_s = wk_wall_ms() / 1000;
    const struct wk_point *newest = wk_day_point(wk_history_day(c->http->history), 0, now_s);
    struct wk_status *s;

    (void)fd;
    (void)what;
    wk_day_file_save(c->file, wk_history_day(c->http->history), now_s);
    if (!newest || newest->at_s == c->sent_s || wk_node_status(c->http->node, &s) != WKIM_OK)
        return;
    c->sent_s = newest->at_s;
    for (struct peer *p = c->peers; p < c->peers + WK_NODE_ID_MAX + 1; p++) {
        if (p->day && p->newest_s + WK_HISTORY_S < now_s) {
            wk_free(p->day);
            p->day = NULL;
        }
    }
    for (uint32_t i = 0; i < s->n_nodes; i++)
        if (s->nodes[i].linked && s->nodes[i].id != c->self)
            copies_update(c, s, s->nodes[i].id);
    wk_status_free(s);
}

static void copies_read_point(struct peer *about, struct wk_cursor *in, int values)
{
    const uint64_t at_s = wk_day_read_point(about->day, in, values);

    if (at_s > about->newest_s)
        about->newest_s = at_s;
}

static void copies_store(struct wk_work *w)
{
    struct arrival *a = (struct arrival *)w;
    struct peer *peers = a->copies->peers;
    struct wk_cursor in = wk_cursor(wk_slice(a->bytes, a->n));
    const uint16_t sender = wk_cursor_u16(&in);
    const uint64_t start_ms = wk_cursor_u64(&in);
    const uint16_t about = wk_cursor_u16(&in);
    const int values = wk_cursor_u8(&in);

    if (!in.bad && sender <= WK_NODE_ID_MAX && about <= WK_NODE_ID_MAX) {
        if (peers[sender].start_ms != start_ms)
            peers[sender].sent_s = a->copies->sent_s = 0;
        peers[sender].start_ms = start_ms;
        if (!peers[about].day)
            peers[about].day = wk_calloc(1, sizeof(struct wk_day));
        while (peers[about].day && !in.bad && wk_cursor_left(&in))
            copies_read_point(&peers[about], &in, values);
    }
    wk_free(a);
}

static void copies_drop(struct wk_work *w)
{
    wk_free(w);
}

static int copies_arrive(void *user, wkim_slice request, struct wk_relayed *handle)
{
    struct wk_copies *c = user;
    struct arrival *a = wk_malloc(sizeof(*a) + request.n);

    if (!a)
        return WKIM_ENOMEM;
    a->work =
        (struct wk_work){ .thread = c->http->threads, .done = copies_store, .drop = copies_drop };
    a->copies = c;
    a->n = request.n;
    if (request.n)
        memcpy(a->bytes, request.p, request.n);
    wk_work_post(&a->work);
    wk_node_relay_answer(handle, WKIM_OK, WK_LIT(""));
    return WKIM_OK;
}

const struct wk_day *wk_copies_day(const struct wk_copies *c, uint64_t node)
{
    return node <= WK_NODE_ID_MAX ? c->peers[node].day : NULL;
}

struct wk_copies *wk_copies_new(struct wk_http *h, uint16_t self, const char *root_dir)
{
    static const struct timeval every = { TICK_S, 0 };
    struct wk_copies *c = wk_calloc(1, sizeof(*c));

    if (!c)
        return NULL;
    c->http = h;
    c->self = self;
    c->timer = event_new(h->threads[0].base, -1, EV_PERSIST, copies_tick, c);
    c->file = wk_day_file_new(h, root_dir, self);
    if (!c->file || !c->timer || event_add(c->timer, &every) != 0) {
        wk_copies_free(c);
        return NULL;
    }
    if (self <= WK_NODE_ID_MAX)
        c->peers[self].day = wk_day_file_load(c->file, &c->peers[self].newest_s);
    wk_node_relay_serve(h->node, WK_RELAY_HISTORY, copies_arrive, c);
    return c;
}

void wk_copies_free(struct wk_copies *c)
{
    if (!c)
        return;
    wk_node_relay_serve(c->http->node, WK_RELAY_HISTORY, NULL, NULL);
    if (c->timer)
        event_free(c->timer);
    for (size_t i = 0; i <= WK_NODE_ID_MAX; i++)
        wk_free(c->peers[i].day);
    wk_day_file_free(c->file);
    wk_free(c);
}
