/* Runs on the shard of slot 0.  Time is counted in ticks, so a stalled thread blames nobody.
 *
 * A report (WK_WIRE_REPORT) is:
 *   u32 slots whose leader the node reaches
 *   u32 us of its latest syncs, u8 their age in seconds, u8 whether it wants fresh ones from all
 *   u8 whether its disk is slow, u32 own us and u32 peers' us when it was found so
 *   u8 bytes left out, str rest of the bitmap of the members to which it has a connection
 *   str for each member that it cannot connect to: u16 node, u16 relay, u8 whether that lasts */
#include "cluster/survey.h"

#include <stdlib.h>

#include "base/cursor.h"
#include "base/level.h"
#include "base/mem.h"
#include "cluster/internal.h"
#include "cluster/slow.h"
#include "cluster/tunnel.h"

#define TICK_MS 250
#define SECOND_TICKS 4
#define STALE_TICKS 16   /* a report counts for so long */
#define TUNNEL_TICKS 3   /* without a connection; the next dial usually succeeds sooner */
#define BROKEN_TICKS 20  /* longer than a report about a dead node can outlive it */
#define CUT_OFF_TICKS 12 /* nodes learn of a leader's loss at different times */
#define FRESH_S 10       /* older sync times are not compared */
#define SET_BYTES (WK_NODES_MAX / 8)

struct report {
    uint8_t age_ticks;
    uint32_t reached;
    uint32_t sync_us; /* 0: it has not written yet */
    uint8_t sync_age_s;
    bool compares;            /* its disk is slow, or looks so */
    struct wk_slow_disk slow; /* node 0: it is not */
    uint8_t connected[SET_BYTES];
    struct wk_buf missing; /* as on the wire */
};

struct wk_survey {
    struct wk_cluster *cluster;
    struct wk_shard *shard;
    struct wk_timer tick;
    uint32_t ticks;
    uint16_t self;
    struct report own, *reports[WK_NODES_MAX];
    uint8_t missing_ticks[WK_NODES_MAX]; /* others reach the node, and this one cannot connect */
    uint16_t tried[WK_NODES_MAX];        /* the relay of the latest attempt */
    struct wk_wal_syncs syncs;           /* as of the last sample */
    uint32_t stalled_s;                  /* for so long, one sync has been under way */
    struct wk_slow slow;
    uint8_t behind_ticks;
    _Atomic bool cut_off;
    struct wk_survey_faults faults; /* under the cluster's lock */
};

static bool survey_set_has(const uint8_t *set, uint16_t node)
{
    return set[node / 8] >> node % 8 & 1;
}

static void survey_set_add(uint8_t *set, uint16_t node)
{
    set[node / 8] |= (uint8_t)(1u << node % 8);
}

/* ---- reports --------------------------------------------------------------------------------- */

static void survey_write_report(const struct report *r, struct wk_buf *out)
{
    size_t first = 0, end = SET_BYTES;

    while (end > 0 && !r->connected[end - 1])
        end--;
    while (first < end && !r->connected[first])
        first++;
    wk_buf_u32(out, r->reached);
    wk_buf_u32(out, r->sync_us);
    wk_buf_u8(out, r->sync_age_s);
    wk_buf_u8(out, r->compares);
    wk_buf_u8(out, r->slow.node != 0);
    wk_buf_u32(out, r->slow.own_us);
    wk_buf_u32(out, r->slow.peers_us);
    wk_buf_u8(out, (uint8_t)first);
    wk_buf_str(out, wk_slice(r->connected + first, end - first));
    wk_buf_str(out, wk_buf_slice(&r->missing));
}

/* Later releases may append fields. */
static bool survey_read_report(struct report *r, uint16_t node, wkim_slice bytes)
{
    struct wk_cursor c = wk_cursor(bytes);

    r->reached = wk_cursor_u32(&c);
    r->sync_us = wk_cursor_u32(&c);
    r->sync_age_s = wk_cursor_u8(&c);
    r->compares = wk_cursor_u8(&c);
    r->slow.node = wk_cursor_u8(&c) ? node : 0;
    r->slow.own_us = wk_cursor_u32(&c);
    r->slow.peers_us = wk_cursor_u32(&c);
    const size_t first = wk_cursor_u8(&c);
    const wkim_slice connected = wk_cursor_str(&c), missing = wk_cursor_str(&c);

    if (c.bad || first + connected.n > SET_BYTES)
        return false;
    memset(r->connected, 0, sizeof(r->connected));
    if (connected.n)
        memcpy(r->connected + first, connected.p, connected.n);
    wk_buf_clear(&r->missing);
    wk_buf_bytes(&r->missing, missing.p, missing.n);
    return true;
}

/* The next entry of report.missing; false at the end. */
static bool survey_next_missing(struct wk_cursor *c, uint16_t *node, uint16_t *relay, bool *lasted)
{
    *node = wk_cursor_u16(c);
    *relay = wk_cursor_u16(c);
    *lasted = wk_cursor_u8(c);
    return !c->bad && *node < WK_NODES_MAX;
}

static void survey_receive(struct wk_cluster *c, uint32_t slot, uint16_t node, wkim_slice bytes)
{
    struct wk_survey *s = c->survey;

    if (slot != 0)
        return;
    if (!s->reports[node])
        s->reports[node] = wk_calloc(1, sizeof(*s->reports[node]));
    struct report *r = s->reports[node];

    if (!r)
        return;
    const bool valid = survey_read_report(r, node, bytes);

    r->age_ticks = valid ? 0 : STALE_TICKS;
    atomic_store(&c->slow_disk[node], valid && r->slow.node);
}

/* NULL: the node has said nothing lately. */
static const struct report *survey_report(const struct wk_survey *s, uint16_t node)
{
    return s->reports[node] && s->reports[node]->age_ticks < STALE_TICKS ? s->reports[node] : NULL;
}

static void survey_age_reports(struct wk_survey *s)
{
    for (uint16_t node = 1; node < WK_NODES_MAX; node++) {
        struct report *r = s->reports[node];

        if (r && r->age_ticks < STALE_TICKS)
            r->age_ticks = wk_cluster_member_link(s->cluster, node) ? (uint8_t)(r->age_ticks + 1)
                                                                    : STALE_TICKS;
    }
}

static void survey_send(const struct wk_survey *s)
{
    struct wk_wire *w = s->cluster->wire;

    for (uint16_t node = 1; node < WK_NODES_MAX; node++) {
        if (!wk_wire_link(w, s->shard, node))
            continue;
        survey_write_report(&s->own,
                            wk_wire_begin(w, s->shard, node, WK_LINK_RAFT, WK_WIRE_REPORT, 0));
        wk_wire_end(w, s->shard);
    }
}

/* ---- links ----------------------------------------------------------------------------------- */

/* The nodes that run, as this one's peers see them. */
static void survey_find_running(const struct wk_survey *s, uint8_t running[SET_BYTES])
{
    for (uint16_t node = 1; node < WK_NODES_MAX; node++) {
        const struct report *r = survey_report(s, node);

        if (!r)
            continue;
        struct wk_cursor c = wk_cursor(wk_buf_slice(&r->missing));
        uint16_t other, relay;
        bool lasted;

        for (size_t i = 0; i < SET_BYTES; i++)
            running[i] |= r->connected[i];
        while (survey_next_missing(&c, &other, &relay, &lasted))
            if (relay)
                survey_set_add(running, other);
    }
}

static bool survey_can_relay(const struct wk_survey *s, uint16_t relay, uint16_t node)
{
    const struct report *r = survey_report(s, relay);

    return r && survey_set_has(r->connected, node) &&
           wk_tunnels_is_direct(s->cluster->tunnels, relay);
}

/* Relays are tried in turn.  Starting behind the target spreads the tunnels over them. */
static void survey_open_tunnel(struct wk_survey *s, uint16_t node)
{
    const uint16_t last = s->tried[node] ? s->tried[node] : node;

    for (uint16_t i = 1; i <= WK_NODES_MAX; i++) {
        const uint16_t relay = (uint16_t)((last + i) % WK_NODES_MAX);

        if (!survey_can_relay(s, relay, node))
            continue;
        if (wk_tunnel_open(s->cluster->tunnels, node, relay))
            s->tried[node] = relay;
        return;
    }
}

static void survey_mend(struct wk_survey *s, uint16_t node)
{
    struct wk_tunnels *t = s->cluster->tunnels;
    const uint16_t relay = wk_tunnel_relay(t, node);

    if (relay && survey_report(s, relay) && !survey_can_relay(s, relay, node))
        wk_tunnel_close(t, node);
    if (s->self < node && s->missing_ticks[node] >= TUNNEL_TICKS)
        survey_open_tunnel(s, node);
}

static void survey_count_missing(struct wk_survey *s, uint16_t node, bool missing)
{
    const struct wk_log *log = s->cluster->opt.log;
    uint8_t *ticks = &s->missing_ticks[node];

    if (!missing)
        *ticks = 0;
    else if (*ticks < BROKEN_TICKS && ++*ticks == BROKEN_TICKS)
        wk_log(log, WK_LOG_WARN, "cluster", "link_down",
               "node=%u relay=%u text=\"the node runs, but this one cannot connect to it\"", node,
               wk_tunnel_relay(s->cluster->tunnels, node));
}

/* True: this node's connections have changed. */
static bool survey_links(struct wk_survey *s)
{
    const struct wk_cluster *c = s->cluster;
    uint8_t running[SET_BYTES] = { 0 }, connected[SET_BYTES] = { 0 };

    survey_find_running(s, running);
    wk_buf_clear(&s->own.missing);
    for (uint16_t node = 1; node < WK_NODES_MAX; node++) {
        const bool direct = wk_tunnels_is_direct(c->tunnels, node);
        const enum wk_standing standing = wk_cluster_standing(c, node);

        if (direct && standing == WK_STANDING_MEMBER)
            survey_set_add(connected, node);
        survey_count_missing(s, node,
                             !direct && node != s->self && standing != WK_STANDING_REMOVED &&
                                 survey_set_has(running, node));
        survey_mend(s, node);
        if (!s->missing_ticks[node])
            continue;
        wk_buf_u16(&s->own.missing, node);
        wk_buf_u16(&s->own.missing, wk_tunnel_relay(c->tunnels, node));
        wk_buf_u8(&s->own.missing, s->missing_ticks[node] == BROKEN_TICKS);
    }
    const bool changed = memcmp(connected, s->own.connected, SET_BYTES) != 0;

    memcpy(s->own.connected, connected, SET_BYTES);
    return changed;
}

/* Whether a node that others reach has been out of this one's reach, even through a relay. */
static bool survey_lacks_link(const struct wk_survey *s)
{
    for (uint16_t node = 1; node < WK_NODES_MAX; node++)
        if (s->missing_ticks[node] == BROKEN_TICKS && !wk_cluster_linked(s->cluster, node))
            return true;
    return false;
}

/* The node that reaches the most slots is never cut off, so trouble that all share stops none.
 * Counts also differ while news of a leader is late, so they prove nothing without a lost link. */
static void survey_reach(struct wk_survey *s)
{
    const struct wk_cluster *c = s->cluster;
    const uint32_t unreached = atomic_load(&c->phases[WK_SLOT_STARTING]);
    bool behind = false;

    s->own.reached = atomic_load(&c->phases[WK_SLOT_SERVING]) +
                     atomic_load(&c->phases[WK_SLOT_FOLLOWING]) +
                     atomic_load(&c->phases[WK_SLOT_READ_ONLY]);
    for (uint16_t node = 1; unreached && node < WK_NODES_MAX; node++) {
        const struct report *r = survey_report(s, node);

        behind |= r && (uint64_t)r->reached + unreached > c->opt.slot_count;
    }
    if (!behind)
        s->behind_ticks = 0;
    else if (s->behind_ticks < CUT_OFF_TICKS)
        s->behind_ticks++;
    atomic_store(&s->cut_off, s->behind_ticks == CUT_OFF_TICKS && survey_lacks_link(s));
}

/* ---- disks ----------------------------------------------------------------------------------- */

static int survey_compare_us(const void *a, const void *b)
{
    const uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;

    return (x > y) - (x < y);
}

/* The upper median: with two slow disks of three, every write waits for one anyway.  0: unknown. */
static uint32_t survey_peers_us(const struct wk_survey *s)
{
    uint32_t all[WK_NODES_MAX];
    size_t n = 0;

    for (uint16_t node = 1; node < WK_NODES_MAX; node++) {
        const struct report *r = survey_report(s, node);

        if (r && r->sync_us && r->sync_age_s <= FRESH_S)
            all[n++] = r->sync_us;
    }
    qsort(all, n, sizeof(*all), survey_compare_us);
    return n ? all[n / 2] : 0;
}

static void survey_judge_disk(struct wk_survey *s)
{
    struct wk_cluster *c = s->cluster;
    const uint32_t peers_us = survey_peers_us(s);
    const bool was = s->slow.is;

    /* Without peers there is nobody to be slower than. */
    wk_slow_sample(&s->slow, s->own.sync_us, peers_us ? peers_us : s->own.sync_us,
                   s->shard->now_ms);
    if (s->slow.is == was)
        return;
    s->own.slow =
        (struct wk_slow_disk){ s->slow.is ? s->self : 0, s->slow.own_us, s->slow.peers_us };
    wk_log(c->opt.log, s->slow.is ? WK_LOG_WARN : WK_LOG_INFO, "cluster",
           s->slow.is ? "disk_slow" : "disk_recovered", "sync_ms=%u peers_ms=%u",
           s->own.sync_us / 1000, peers_us / 1000);
}

/* 0: nothing was written in the last second. */
static uint64_t survey_sample_us(struct wk_survey *s)
{
    const struct wk_wal_syncs before = s->syncs;

    s->syncs = wk_wal_writer_syncs(s->cluster->writer);
    const uint64_t count = s->syncs.count - before.count;

    s->stalled_s = !count && before.busy && s->syncs.busy ? s->stalled_s + 1 : 0;
    return count ? 1 + (s->syncs.us - before.us) / count : s->stalled_s * 1000000ull;
}

static bool survey_anyone_compares(const struct wk_survey *s)
{
    for (uint16_t node = 1; node < WK_NODES_MAX; node++)
        if (survey_report(s, node) && s->reports[node]->compares)
            return true;
    return s->own.compares;
}

/* A sample is judged a second late, when the peers have reported theirs of the same writes.  While
 * any disk is in doubt all nodes measure theirs, so the outcome does not depend on traffic. */
static void survey_disk(struct wk_survey *s)
{
    const uint64_t us = survey_sample_us(s);

    if (s->own.sync_us && s->own.sync_age_s == 0)
        survey_judge_disk(s);
    if (us) {
        s->own.sync_us = us < UINT32_MAX ? (uint32_t)us : UINT32_MAX;
        s->own.sync_age_s = 0;
    } else if (s->own.sync_age_s < UINT8_MAX) {
        s->own.sync_age_s++;
    }
    s->own.compares = s->slow.is || s->slow.score > 0;
    if (survey_anyone_compares(s))
        wk_wal_writer_probe(s->cluster->writer);
}

/* ---- faults ---------------------------------------------------------------------------------- */

static const struct report *survey_any_report(const struct wk_survey *s, uint16_t node)
{
    return node == s->self ? &s->own : survey_report(s, node);
}

static void survey_add_link(const struct wk_survey *s, struct wk_survey_faults *f, uint16_t a,
                            uint16_t b, uint16_t relay)
{
    struct wk_broken_link link = { a < b ? a : b, a < b ? b : a, relay, 0 };

    if (f->n_links == WK_SURVEY_FAULTS_MAX)
        return;
    for (uint32_t i = 0; i < f->n_links; i++)
        if (f->links[i].low == link.low && f->links[i].high == link.high)
            return;
    for (uint16_t node = 1; node < WK_NODES_MAX; node++) {
        const struct report *r = survey_any_report(s, node);

        if (r && survey_set_has(r->connected, a) && survey_set_has(r->connected, b))
            link.relays++;
    }
    f->links[f->n_links++] = link;
}

static void survey_publish(struct wk_survey *s)
{
    struct wk_survey_faults f = { 0 };

    for (uint16_t node = 1; node < WK_NODES_MAX; node++) {
        const struct report *r = survey_any_report(s, node);

        if (!r)
            continue;
        struct wk_cursor c = wk_cursor(wk_buf_slice(&r->missing));
        uint16_t other, relay;
        bool lasted;

        while (survey_next_missing(&c, &other, &relay, &lasted))
            if (lasted)
                survey_add_link(s, &f, node, other, relay);
        if (r->slow.node && f.n_disks < WK_SURVEY_FAULTS_MAX)
            f.disks[f.n_disks++] = r->slow;
    }
    pthread_mutex_lock(&s->cluster->lock);
    s->faults = f;
    pthread_mutex_unlock(&s->cluster->lock);
}

void wk_survey_faults(struct wk_cluster *c, struct wk_survey_faults *out)
{
    out->n_links = out->n_disks = 0;
    pthread_mutex_lock(&c->lock);
    if (c->survey)
        *out = c->survey->faults;
    pthread_mutex_unlock(&c->lock);
}

bool wk_survey_is_cut_off(const struct wk_cluster *c)
{
    return c->survey && atomic_load(&c->survey->cut_off);
}

/* ---- life ------------------------------------------------------------------------------------ */

static void survey_tick(struct wk_timer *t)
{
    struct wk_survey *s = WK_CONTAINER(t, struct wk_survey, tick);
    struct wk_cluster *c = s->cluster;

    (void)wk_timer_arm(&s->shard->timers, t, s->shard->now_ms + TICK_MS);
    wk_tunnels_tick(c->tunnels);
    if (!c->opt.level || atomic_load(c->opt.level) < WK_LEVEL_4 || !atomic_load(&c->belongs))
        return;
    const bool due = ++s->ticks % SECOND_TICKS == 0;

    survey_age_reports(s);
    survey_reach(s);
    if (due)
        survey_disk(s);
    if (survey_links(s) || due)
        survey_send(s);
    atomic_store(&c->slow_disk[s->self], s->slow.is);
    survey_publish(s);
}

int wk_survey_new(struct wk_cluster *c)
{
    struct wk_survey *s = wk_calloc(1, sizeof(*s));

    c->survey = s;
    if (!s)
        return WKIM_ENOMEM;
    s->cluster = c;
    s->shard = c->slots[0].shard;
    s->self = (uint16_t)c->opt.node_id;
    s->tick.fire = survey_tick;
    wk_wire_take(c->wire, WK_WIRE_REPORT, survey_receive);
    return wk_timer_arm(&s->shard->timers, &s->tick, 0);
}

void wk_survey_free(struct wk_cluster *c)
{
    struct wk_survey *s = c->survey;

    if (!s)
        return;
    wk_timer_disarm(&s->shard->timers, &s->tick);
    for (uint16_t node = 0; node < WK_NODES_MAX; node++) {
        if (s->reports[node])
            wk_buf_fini(&s->reports[node]->missing);
        wk_free(s->reports[node]);
    }
    wk_buf_fini(&s->own.missing);
    wk_free(s);
    c->survey = NULL;
}
