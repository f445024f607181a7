/* Runs on the shard of slot 0.  Time is counted in ticks, so a stalled thread blames nobody.
 *
 * A report (WK_WIRE_REPORT) is:
 *   u32 slots whose leader the node reaches
 *   u32 us of its latest syncs, u8 their age in seconds, u8 whether it wants fresh ones from all
 *   u8 whether it declines to lead, u32 own us and u32 peers' us when its syncs were found slow
 *   u8 bytes left out, str rest of the bitmap of the members to which it has a working connection
 *   str for each member to which it has none: u16 node, u16 relay, u8 enum lack
 * Release 0.4.0 stops here.
 *   u32 us of its reads, of its shards, and of its best path
 *   u8 bits of its slow resources, u8 of those that hang, u8 whether it is isolated */
#include "cluster/survey.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/cursor.h"
#include "base/level.h"
#include "base/mem.h"
#include "cluster/internal.h"
#include "cluster/path.h"
#include "cluster/rank.h"
#include "cluster/tunnel.h"

#define TICK_MS 250
#define SAMPLE_MS 1000
#define STALE_TICKS 16   /* a report counts for so long */
#define TUNNEL_TICKS 3   /* without a connection; the next dial usually succeeds sooner */
#define BROKEN_TICKS 20  /* longer than a report about a dead node can outlive it */
#define CUT_OFF_TICKS 12 /* nodes learn of a leader's loss at different times */
#define FRESH_S 10       /* older sync times are not compared */
#define IDLE_S 2         /* without a sync; then the disk is probed */
#define FULL_SIZE_S 4U   /* between such probes of a good path, at least */
#define PROMISING_S 8    /* of good samples: a node may take clients over such a path */
#define PAUSE_US 500000  /* shards that are so late explain what their paths showed */
#define SET_BYTES (WK_NODES_MAX / 8)
#define SHARDS_BIT (1U << WK_RESOURCE_SHARDS)

/* Whatever is quicker is never worth moving leaders or traffic. */
static const struct resource {
    struct wk_slow_limits limits;
    const char *slow, *recovered, *field; /* for the log */
} resources[WK_RESOURCES] = {
    { { 50000, 500000, 960 }, "disk_slow", "disk_recovered", "sync_ms" },
    { { 100000, 500000, 960 }, "reads_slow", "reads_recovered", "read_ms" },
    { { 300000, 500000, 960 }, "shards_slow", "shards_recovered", "wait_ms" },
};
static const struct wk_slow_limits path_limits = { 200000, 200000, 120 }; /* TCP's least timeout */

enum lack { LACK_BRIEF, LACK_LASTING, LACK_UNRELIABLE };

struct report {
    uint8_t age_ticks;
    uint32_t reached;
    uint32_t us[WK_RESOURCES], path_us; /* 0: unknown */
    uint8_t sync_age_s;
    bool compares; /* its syncs are slow, or look so */
    bool declines;
    bool isolated; /* none of its paths works, while others do */
    uint8_t slow, hung;
    uint8_t connected[SET_BYTES];
    struct wk_buf missing; /* as on the wire */
};

struct wk_survey {
    struct wk_cluster *cluster;
    struct wk_shard *shard;
    struct wk_timer tick;
    uint64_t sampled_ms, late_ms; /* the latter: of the worst tick since */
    uint32_t samples, peers;
    bool stalled; /* before the last tick */
    uint16_t self;
    struct report own, *reports[WK_NODES_MAX];
    uint8_t missing_ticks[WK_NODES_MAX]; /* others reach the node, and this one cannot connect */
    uint16_t tried[WK_NODES_MAX];        /* the relay of the latest attempt */
    uint8_t silent_ticks[WK_NODES_MAX];  /* linked, since its last report */
    struct wk_slow slow[WK_RESOURCES], paths[WK_NODES_MAX];
    uint8_t behind_ticks;
    _Atomic bool cut_off, isolated;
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

static void survey_write_report(const struct wk_survey *s, struct wk_buf *out)
{
    const struct report *r = &s->own;
    size_t first = 0, end = SET_BYTES;

    while (end > 0 && !r->connected[end - 1])
        end--;
    while (first < end && !r->connected[first])
        first++;
    wk_buf_u32(out, r->reached);
    wk_buf_u32(out, r->us[WK_RESOURCE_SYNC]);
    wk_buf_u8(out, r->sync_age_s);
    wk_buf_u8(out, r->compares);
    wk_buf_u8(out, r->declines);
    wk_buf_u32(out, s->slow[WK_RESOURCE_SYNC].own_us);
    wk_buf_u32(out, s->slow[WK_RESOURCE_SYNC].peers_us);
    wk_buf_u8(out, (uint8_t)first);
    wk_buf_str(out, wk_slice(r->connected + first, end - first));
    wk_buf_str(out, wk_buf_slice(&r->missing));
    wk_buf_u32(out, r->us[WK_RESOURCE_READ]);
    wk_buf_u32(out, r->us[WK_RESOURCE_SHARDS]);
    wk_buf_u32(out, r->path_us);
    wk_buf_u8(out, r->slow);
    wk_buf_u8(out, r->hung);
    wk_buf_u8(out, r->isolated);
}

/* Later releases may append fields. */
static bool survey_read_report(struct report *r, wkim_slice bytes)
{
    struct wk_cursor c = wk_cursor(bytes);

    r->reached = wk_cursor_u32(&c);
    r->us[WK_RESOURCE_SYNC] = wk_cursor_u32(&c);
    r->sync_age_s = wk_cursor_u8(&c);
    r->compares = wk_cursor_u8(&c);
    r->declines = wk_cursor_u8(&c);
    (void)wk_cursor_u64(&c);
    const size_t first = wk_cursor_u8(&c);
    const wkim_slice connected = wk_cursor_str(&c), missing = wk_cursor_str(&c);

    if (c.bad || first + connected.n > SET_BYTES)
        return false;
    memset(r->connected, 0, sizeof(r->connected));
    if (connected.n)
        memcpy(r->connected + first, connected.p, connected.n);
    wk_buf_clear(&r->missing);
    wk_buf_bytes(&r->missing, missing.p, missing.n);
    r->us[WK_RESOURCE_READ] = wk_cursor_u32(&c);
    r->us[WK_RESOURCE_SHARDS] = wk_cursor_u32(&c);
    r->path_us = wk_cursor_u32(&c);
    r->slow = wk_cursor_u8(&c);
    r->hung = wk_cursor_u8(&c);
    r->isolated = wk_cursor_u8(&c);
    if (c.bad) { /* it knows only of its syncs */
        r->slow = r->declines;
        r->hung = r->declines && r->us[WK_RESOURCE_SYNC] / 1000 >= WK_VITALS_HUNG_MS;
    }
    return true;
}

/* The next entry of report.missing; false at the end. */
static bool survey_next_missing(struct wk_cursor *c, uint16_t *node, uint16_t *relay, uint8_t *lack)
{
    *node = wk_cursor_u16(c);
    *relay = wk_cursor_u16(c);
    *lack = wk_cursor_u8(c);
    return !c->bad && *node < WK_NODES_MAX;
}

static void survey_receive(struct wk_cluster *c, uint32_t slot, uint16_t node, wkim_slice bytes)
{
    struct wk_survey *s = c->survey;

    if (slot != 0)
        return;
    wk_standing_report_ends(c, node);
    if (!s->reports[node])
        s->reports[node] = wk_calloc(1, sizeof(*s->reports[node]));
    struct report *r = s->reports[node];

    if (!r)
        return;
    r->age_ticks = survey_read_report(r, bytes) ? 0 : STALE_TICKS;
    s->silent_ticks[node] = 0;
}

/* NULL: the node has said nothing lately. */
static const struct report *survey_report(const struct wk_survey *s, uint16_t node)
{
    return s->reports[node] && s->reports[node]->age_ticks < STALE_TICKS ? s->reports[node] : NULL;
}

static const struct report *survey_any_report(const struct wk_survey *s, uint16_t node)
{
    return node == s->self ? &s->own : survey_report(s, node);
}

static void survey_age_reports(struct wk_survey *s)
{
    for (uint16_t node = 1; node < WK_NODES_MAX; node++) {
        const bool linked = wk_cluster_member_link(s->cluster, node);
        struct report *r = s->reports[node];

        if (r && r->age_ticks < STALE_TICKS)
            r->age_ticks = linked ? (uint8_t)(r->age_ticks + 1) : STALE_TICKS;
        if (!linked)
            s->silent_ticks[node] = 0;
        else if (s->silent_ticks[node] < BROKEN_TICKS)
            s->silent_ticks[node]++;
    }
}

/* The bits of a node's resources that hang. */
static unsigned survey_hung(const struct wk_survey *s, uint16_t node)
{
    const struct report *r = survey_any_report(s, node);

    if (r)
        return r->hung;
    return s->silent_ticks[node] == BROKEN_TICKS && !wk_slow_is_doubted(&s->paths[node])
               ? SHARDS_BIT
               : 0;
}

static void survey_send(const struct wk_survey *s)
{
    struct wk_wire *w = s->cluster->wire;

    for (uint16_t node = 1; node < WK_NODES_MAX; node++) {
        if (!wk_wire_link(w, s->shard, node))
            continue;
        wk_standing_send(s->cluster, node);
        survey_write_report(s, wk_wire_begin(w, s->shard, node, WK_LINK_RAFT, WK_WIRE_REPORT, 0));
        wk_wire_end(w, s->shard);
    }
}

/* ---- paths ----------------------------------------------------------------------------------- */

static bool survey_is_direct(const struct wk_survey *s, uint16_t node)
{
    return wk_tunnels_is_direct(s->cluster->tunnels, node) && !s->paths[node].is;
}

/* In the view of either end. */
static bool survey_is_unreliable(const struct wk_survey *s, uint16_t node)
{
    const struct report *r = survey_report(s, node);
    struct wk_cursor c = wk_cursor(r ? wk_buf_slice(&r->missing) : wk_slice(NULL, 0));
    uint16_t other, relay;
    uint8_t lack;

    while (r && survey_next_missing(&c, &other, &relay, &lack))
        if (other == s->self && lack == LACK_UNRELIABLE)
            return true;
    return s->paths[node].is;
}

/* A path is compared with the best one of a third node, and with the shards at its ends. */
static void survey_judge_path(struct wk_survey *s, uint16_t node, uint32_t late_us)
{
    const struct report *end = survey_report(s, node);
    const uint32_t end_us = end ? end->us[WK_RESOURCE_SHARDS] : 0;
    const uint32_t shards_us = MAX(s->own.us[WK_RESOURCE_SHARDS], end_us);
    uint32_t best_us = 0;

    for (uint16_t third = 1; late_us >= path_limits.slow_us / 2 && third < WK_NODES_MAX; third++) {
        const struct report *r = third == node ? NULL : survey_report(s, third);

        if (r && r->path_us && (!best_us || r->path_us < best_us))
            best_us = r->path_us;
    }
    if (shards_us >= PAUSE_US)
        wk_slow_excuse(&s->paths[node]);
    wk_slow_sample(&s->paths[node], &path_limits, late_us, MAX(best_us, shards_us),
                   s->shard->now_ms);
}

/* A single bad path does not tell which end is at fault. */
static void survey_paths(struct wk_survey *s)
{
    const struct wk_cluster *c = s->cluster;
    uint32_t working = 0, failing = 0;

    s->own.path_us = 0;
    for (uint16_t node = 1; node < WK_NODES_MAX; node++) {
        struct wk_slow *path = &s->paths[node];
        const bool turn = s->self < node && (s->samples + node) % MAX(s->peers, FULL_SIZE_S) == 0;
        const struct wk_path_sample got = wk_path_sample(c, node, turn || wk_slow_is_doubted(path));

        if (got.lost)
            wk_slow_lose(path);
        if (got.restarted || wk_cluster_standing(c, node) == WK_STANDING_REMOVED)
            *path = (struct wk_slow){ 0 };
        else if (got.late_us)
            survey_judge_path(s, node, got.late_us);
        if (got.late_us && (!s->own.path_us || got.late_us < s->own.path_us))
            s->own.path_us = got.late_us;
        if (path->is ? path->score < PROMISING_S
                     : path->stalled_ms && survey_is_unreliable(s, node))
            failing++;
        else
            working += wk_tunnels_is_direct(c->tunnels, node);
    }
    s->samples++;
    s->peers = working + failing;
    s->isolated = s->own.isolated = !working && failing > 1;
}

/* ---- links ----------------------------------------------------------------------------------- */

/* The nodes that run, as this one's peers see them. */
static void survey_find_running(const struct wk_survey *s, uint8_t running[SET_BYTES])
{
    for (uint16_t node = 1; node < WK_NODES_MAX; node++) {
        const struct report *r = survey_report(s, node);

        if (!r || r->hung & SHARDS_BIT)
            continue;
        struct wk_cursor c = wk_cursor(wk_buf_slice(&r->missing));
        uint16_t other, relay;
        uint8_t lack;

        for (size_t i = 0; i < SET_BYTES; i++)
            running[i] |= r->connected[i];
        while (survey_next_missing(&c, &other, &relay, &lack))
            if (relay)
                survey_set_add(running, other);
    }
}

static bool survey_can_relay(const struct wk_survey *s, uint16_t relay, uint16_t node)
{
    const struct report *r = survey_report(s, relay);

    return r && survey_set_has(r->connected, node) && survey_is_direct(s, relay);
}

/* Relays are tried in turn.  Starting behind the target spreads the tunnels over them. */
static void survey_open_tunnel(struct wk_survey *s, uint16_t node)
{
    const uint16_t last = s->tried[node] ? s->tried[node] : node;

    for (uint16_t i = 1; i <= WK_NODES_MAX; i++) {
        const uint16_t relay = (uint16_t)((last + i) % WK_NODES_MAX);

        if (!survey_can_relay(s, relay, node))
            continue;
        if (wk_tunnel_open(s->cluster->tunnels, node, relay, survey_is_unreliable(s, node)))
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
    if (s->self >= node || (!s->reports[node] && !s->missing_ticks[node]))
        return;
    const bool unreliable = survey_is_unreliable(s, node);

    if (relay && !unreliable && wk_path_is_proven(s->cluster, node))
        wk_tunnel_close(t, node);
    else if (unreliable || s->missing_ticks[node] >= TUNNEL_TICKS)
        survey_open_tunnel(s, node);
}

static void survey_count_missing(struct wk_survey *s, uint16_t node, bool missing)
{
    const struct wk_log *log = s->cluster->opt.log;
    uint8_t *ticks = &s->missing_ticks[node];

    if (s->paths[node].is && *ticks < BROKEN_TICKS)
        *ticks = BROKEN_TICKS - 1; /* it has lasted already */
    if (!missing)
        *ticks = 0;
    else if (*ticks < BROKEN_TICKS && ++*ticks == BROKEN_TICKS)
        wk_log(log, WK_LOG_WARN, "cluster", "link_down",
               "node=%u relay=%u text=\"the node runs, but no connection to it works\"", node,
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
        const bool direct = survey_is_direct(s, node);
        const bool unreliable = s->paths[node].is && wk_tunnels_connection(c->tunnels, node);
        const enum wk_standing standing = wk_cluster_standing(c, node);

        if (direct && standing == WK_STANDING_MEMBER && !(survey_hung(s, node) & SHARDS_BIT))
            survey_set_add(connected, node);
        survey_count_missing(s, node,
                             !direct && node != s->self && standing != WK_STANDING_REMOVED &&
                                 (unreliable || survey_set_has(running, node)));
        survey_mend(s, node);
        if (!s->missing_ticks[node])
            continue;
        wk_buf_u16(&s->own.missing, node);
        wk_buf_u16(&s->own.missing, wk_tunnel_relay(c->tunnels, node));
        wk_buf_u8(&s->own.missing,
                  unreliable ? LACK_UNRELIABLE : s->missing_ticks[node] == BROKEN_TICKS);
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

/* ---- resources ------------------------------------------------------------------------------- */

static int survey_compare_us(const void *a, const void *b)
{
    const uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;

    return (x > y) - (x < y);
}

/* The upper median: with two slow disks of three, every write waits for one anyway.  0: unknown. */
static uint32_t survey_peers_us(const struct wk_survey *s, enum wk_resource of, uint32_t *best_us)
{
    uint32_t all[WK_NODES_MAX];
    size_t n = 0;

    for (uint16_t node = 1; node < WK_NODES_MAX; node++) {
        const struct report *r = survey_report(s, node);

        if (r && r->us[of] && (of != WK_RESOURCE_SYNC || r->sync_age_s <= FRESH_S))
            all[n++] = r->us[of];
    }
    qsort(all, n, sizeof(*all), survey_compare_us);
    *best_us = n ? all[0] : 0;
    return n ? all[n / 2] : 0;
}

/* Without peers there is nobody to be slower than.  A disk is not blamed for a lack of CPU. */
static void survey_judge(struct wk_survey *s, enum wk_resource r, uint32_t peers_us)
{
    const uint32_t own_us = s->own.us[r];
    const uint32_t cpu_us = r == WK_RESOURCE_SHARDS ? 0 : s->own.us[WK_RESOURCE_SHARDS];
    const bool was = s->slow[r].is;

    wk_slow_sample(&s->slow[r], &resources[r].limits, own_us,
                   peers_us ? MAX(peers_us, cpu_us) : own_us, s->sampled_ms);
    if (s->slow[r].is == was)
        return;
    s->own.slow ^= (uint8_t)(1U << r);
    wk_log(s->cluster->opt.log, was ? WK_LOG_INFO : WK_LOG_WARN, "cluster",
           was ? resources[r].recovered : resources[r].slow, "%s=%u peers_ms=%u",
           resources[r].field, own_us / 1000, peers_us / 1000);
}

static bool survey_anyone_compares(const struct wk_survey *s)
{
    for (uint16_t node = 1; node < WK_NODES_MAX; node++)
        if (survey_report(s, node) && s->reports[node]->compares)
            return true;
    return s->own.compares;
}

/* A sample is judged a second late, when the peers have reported theirs of the same time. */
static void survey_sample(struct wk_survey *s, enum wk_resource r)
{
    uint32_t best_us;
    const uint32_t peers_us = survey_peers_us(s, r, &best_us);
    const uint32_t us = wk_vitals_sample(s->cluster, r, best_us);

    if (s->own.us[r] && (r != WK_RESOURCE_SYNC || s->own.sync_age_s == 0))
        survey_judge(s, r, peers_us);
    if (us || r != WK_RESOURCE_SYNC)
        s->own.us[r] = us;
    if (r == WK_RESOURCE_SYNC)
        s->own.sync_age_s = us ? 0 : (uint8_t)MIN(s->own.sync_age_s + 1, UINT8_MAX);
}

/* While any disk is in doubt all nodes measure theirs, so the outcome does not depend on traffic.
 */
static void survey_resources(struct wk_survey *s)
{
    const struct wk_cluster *c = s->cluster;
    uint32_t *shards_us = &s->own.us[WK_RESOURCE_SHARDS];

    for (enum wk_resource r = 0; r < WK_RESOURCES; r++)
        survey_sample(s, r);
    if (s->late_ms * 1000 > *shards_us) /* nobody else sees a pause of all shards */
        *shards_us = (uint32_t)MIN(s->late_ms * 1000, INT32_MAX);
    s->late_ms = 0;
    s->own.compares = wk_slow_is_doubted(&s->slow[WK_RESOURCE_SYNC]);
    if (survey_anyone_compares(s) ||
        (c->opt.probes && s->own.sync_age_s >= IDLE_S && c->space.level == WK_SPACE_ENOUGH))
        wk_wal_writer_probe(c->writer);
    if (c->opt.probes)
        wk_vitals_probe_read(c);
}

static void survey_find_hung(struct wk_survey *s)
{
    s->own.hung = 0;
    for (enum wk_resource r = 0; r < WK_RESOURCES; r++)
        if (wk_vitals_wait_ms(s->cluster, r, s->shard->now_ms) >= WK_VITALS_HUNG_MS)
            s->own.hung |= (uint8_t)(1U << r);
}

/* ---- faults ---------------------------------------------------------------------------------- */

static void survey_add_link(const struct wk_survey *s, struct wk_survey_faults *f, uint16_t a,
                            uint16_t b, uint16_t relay, bool connects)
{
    struct wk_broken_link link = { a < b ? a : b, a < b ? b : a, relay, 0, connects };

    /* Connections live on shards. */
    if (f->n_links == WK_SURVEY_FAULTS_MAX || (survey_hung(s, a) | survey_hung(s, b)) & SHARDS_BIT)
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

static void survey_add_node(struct wk_survey *s, struct wk_survey_faults *f, uint16_t node)
{
    const struct report *r = s->silent_ticks[node] >= STALE_TICKS && !s->paths[node].is
                                 ? s->reports[node] /* silence is no recovery */
                                 : survey_any_report(s, node);
    const unsigned hung = survey_hung(s, node), bad = hung | (r ? r->slow : 0U);
    const bool own = node == s->self;
    enum wk_fitness fitness = r && r->declines ? WK_FIT_TO_FOLLOW : WK_FIT;

    if (r ? r->isolated || (hung && !own) : hung || (s->paths[node].is && !s->own.isolated))
        fitness = WK_UNFIT;
    atomic_store_explicit(&s->cluster->fitness[node], (uint8_t)fitness, memory_order_relaxed);
    for (enum wk_resource i = 0; bad && i < WK_RESOURCES; i++)
        if (bad >> i & 1 && f->n_nodes < WK_SURVEY_FAULTS_MAX)
            f->nodes[f->n_nodes++] =
                (struct wk_slow_node){ node, i, hung >> i & 1, own ? s->slow[i].own_us : 0,
                                       own ? s->slow[i].peers_us : 0 };
}

static void survey_publish(struct wk_survey *s)
{
    struct wk_survey_faults f = { 0 };

    for (uint16_t node = 1; node < WK_NODES_MAX; node++) {
        const struct report *r = survey_any_report(s, node);

        survey_add_node(s, &f, node);
        if (!r)
            continue;
        struct wk_cursor c = wk_cursor(wk_buf_slice(&r->missing));
        uint16_t other, relay;
        uint8_t lack;

        while (survey_next_missing(&c, &other, &relay, &lack))
            if (lack != LACK_BRIEF)
                survey_add_link(s, &f, node, other, relay, lack == LACK_UNRELIABLE);
    }
    pthread_mutex_lock(&s->cluster->lock);
    s->faults = f;
    pthread_mutex_unlock(&s->cluster->lock);
}

void wk_survey_faults(struct wk_cluster *c, struct wk_survey_faults *out)
{
    out->n_links = out->n_nodes = 0;
    pthread_mutex_lock(&c->lock);
    if (c->survey)
        *out = c->survey->faults;
    pthread_mutex_unlock(&c->lock);
}

/* Passing calls on needs no sync. */
const char *wk_survey_obstacle(const struct wk_cluster *c, uint64_t now_ms)
{
    if (wk_vitals_hangs_alone(c, WK_RESOURCE_SHARDS, now_ms) ||
        (c->survey && wk_vitals_keeps_stalling(c, now_ms)))
        return "has a thread that hangs";
    if (c->survey && wk_vitals_hangs_alone(c, WK_RESOURCE_READ, now_ms))
        return "cannot read from its disk";
    return c->survey && c->survey->isolated ? "has no reliable link" : NULL;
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
    const uint64_t now_ms = s->shard->now_ms, late_ms = t->at_ms ? now_ms - t->at_ms : 0;

    (void)wk_timer_arm(&s->shard->timers, t, now_ms + TICK_MS);
    wk_tunnels_tick(c->tunnels);
    if (!c->opt.level || atomic_load(c->opt.level) < WK_LEVEL_4 || !atomic_load(&c->belongs))
        return;
    /* A long stall is judged before the next one can begin. */
    const bool due = now_ms >= s->sampled_ms + SAMPLE_MS || s->stalled;

    s->late_ms = MAX(s->late_ms, late_ms);
    survey_age_reports(s);
    survey_reach(s);
    survey_find_hung(s);
    if (due) {
        survey_resources(s);
        s->sampled_ms = now_ms;
        s->stalled = late_ms >= SAMPLE_MS;
        if (wk_tunnels_are_probed(c->tunnels))
            survey_paths(s);
    }
    s->own.declines = s->own.slow || s->own.isolated;
    const bool standings_changed = wk_standing_collect(c);

    if (survey_links(s) || due || standings_changed)
        survey_send(s);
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
