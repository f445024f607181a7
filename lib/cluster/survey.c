/* Runs on the shard of slot 0.  Time is counted in ticks, so a stalled thread blames nobody. */
#include "cluster/survey.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/cursor.h"
#include "base/hold.h"
#include "base/mem.h"
#include "cluster/internal.h"
#include "cluster/path.h"
#include "cluster/rank.h"
#include "cluster/report.h"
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
#define LAPSE_US 2500000 /* calls fail in a stall of this length */
#define LOST_US 3000000  /* a connection that is silent for so long is closed */
#define STALLING_S 10    /* a node that keeps stalling is unready for so long after a lapse */
#define PAUSE_NEWS_S 4   /* by then a node that was paused has its links again */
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

struct wk_survey {
    struct wk_cluster *cluster;
    struct wk_shard *shard;
    struct wk_timer tick;
    uint64_t sampled_ms, late_ms; /* the latter: of the worst tick since */
    uint32_t samples, peers;
    bool stalled; /* before the last tick */
    bool held;    /* by a test: samples are taken and reported, but not judged */
    uint16_t self;
    struct wk_report own, *reports[WK_NODES_MAX];
    uint8_t missing_ticks[WK_NODES_MAX]; /* others reach the node, and this one cannot connect */
    uint16_t tried[WK_NODES_MAX];        /* the relay of the latest attempt */
    uint8_t silent_ticks[WK_NODES_MAX];  /* linked, since its last report */
    struct wk_slow slow[WK_RESOURCES], paths[WK_NODES_MAX];
    uint8_t behind_ticks;
    uint32_t least_path_us; /* the worst recent delay of its best path, if all fail; else 0 */
    struct {                /* the best that any peer reports; kept while none is heard */
        uint32_t wait_us, path_us;
    } best;
    _Atomic bool cut_off, isolated, stalling;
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
    if (!s->reports[node])
        s->reports[node] = wk_calloc(1, sizeof(*s->reports[node]));
    struct wk_report *r = s->reports[node];

    if (!r)
        return;
    r->age_ticks = wk_report_read(r, bytes) ? 0 : STALE_TICKS;
    s->silent_ticks[node] = 0;
}

/* NULL: the node has said nothing lately. */
static const struct wk_report *survey_report(const struct wk_survey *s, uint16_t node)
{
    return s->reports[node] && s->reports[node]->age_ticks < STALE_TICKS ? s->reports[node] : NULL;
}

static const struct wk_report *survey_any_report(const struct wk_survey *s, uint16_t node)
{
    return node == s->self ? &s->own : survey_report(s, node);
}

static void survey_age_reports(struct wk_survey *s)
{
    for (uint16_t node = 1; node < WK_NODES_MAX; node++) {
        const bool linked = wk_cluster_member_link(s->cluster, node);
        struct wk_report *r = s->reports[node];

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
    const struct wk_report *r = survey_any_report(s, node);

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
        wk_report_write(&s->own, &s->slow[WK_RESOURCE_SYNC],
                        wk_wire_begin(w, s->shard, node, WK_LINK_RAFT, WK_WIRE_REPORT, 0));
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
    const struct wk_report *r = survey_report(s, node);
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
    const struct wk_report *end = survey_report(s, node);
    const uint32_t end_us = end ? end->us[WK_RESOURCE_SHARDS] : 0;
    const uint32_t shards_us = MAX(s->own.us[WK_RESOURCE_SHARDS], end_us);
    uint32_t best_us = 0;

    for (uint16_t third = 1; late_us >= path_limits.slow_us / 2 && third < WK_NODES_MAX; third++) {
        const struct wk_report *r = third == node ? NULL : survey_report(s, third);

        if (r && r->path_us && (!best_us || r->path_us < best_us))
            best_us = r->path_us;
    }
    if (shards_us >= PAUSE_US)
        wk_slow_excuse(&s->paths[node]);
    wk_slow_sample(&s->paths[node], &path_limits, late_us, MAX(best_us, shards_us),
                   s->shard->now_ms);
}

/* A node that was paused tells so only afterwards, when its paths may have been judged already. */
static void survey_excuse_pause(struct wk_survey *s, uint16_t node)
{
    const struct wk_report *end = survey_report(s, node);
    const uint32_t paused_us = MAX(s->own.paused_us, end ? end->paused_us : 0);
    const uint64_t now_ms = s->shard->now_ms, ago_ms = paused_us / 1000 + PAUSE_NEWS_S * 1000;

    if (paused_us >= LAPSE_US)
        wk_slow_withdraw(&s->paths[node], now_ms - MIN(now_ms, ago_ms));
}

static uint32_t survey_path_worst_us(const struct wk_survey *s, uint16_t node)
{
    return MIN(wk_slow_worst_us(&s->paths[node], WK_SLOW_RECENT_S, s->shard->now_ms), LOST_US);
}

/* Two are reported, because one of them may lead to the reader of the report. */
static void survey_note_steady(struct wk_survey *s, uint16_t node)
{
    struct wk_steady_path path = { node, survey_path_worst_us(s, node) };

    for (struct wk_steady_path *p = s->own.steady; path.node && p < s->own.steady + 2; p++) {
        const struct wk_steady_path other = *p;

        if (other.node && other.worst_us <= path.worst_us)
            continue;
        *p = path;
        path = other;
    }
}

/* A single bad path does not tell which end is at fault. */
static void survey_paths(struct wk_survey *s)
{
    const struct wk_cluster *c = s->cluster;
    uint32_t working = 0, failing = 0, least_us = LOST_US;

    s->own.path_us = 0;
    memset(s->own.steady, 0, sizeof(s->own.steady));
    for (uint16_t node = 1; node < WK_NODES_MAX; node++) {
        struct wk_slow *path = &s->paths[node];
        const bool turn = s->self < node && (s->samples + node) % MAX(s->peers, FULL_SIZE_S) == 0;
        const struct wk_path_sample got = wk_path_sample(c, node, turn || wk_slow_is_doubted(path));

        if (got.lost && !s->held)
            wk_slow_lose(path);
        if (got.restarted || wk_cluster_standing(c, node) == WK_STANDING_REMOVED)
            *path = (struct wk_slow){ 0 };
        else if (got.late_us && !s->held)
            survey_judge_path(s, node, got.late_us);
        if (got.late_us && (!s->own.path_us || got.late_us < s->own.path_us))
            s->own.path_us = got.late_us;
        survey_excuse_pause(s, node);
        if (path->is && s->best.path_us >= LOST_US) /* no link is steady, so none is singled out */
            wk_slow_pardon_relapses(path);
        if (survey_is_direct(s, node))
            survey_note_steady(s, node);
        if (path->is ? path->score < PROMISING_S
                     : path->stalled_ms && survey_is_unreliable(s, node)) {
            failing++;
            least_us = MIN(least_us, MAX(survey_path_worst_us(s, node), path_limits.slow_us));
        } else {
            working += wk_tunnels_is_direct(c->tunnels, node);
        }
    }
    s->samples++;
    s->peers = working + failing;
    s->least_path_us = !working && failing > 1 ? least_us : 0;
}

/* ---- links ----------------------------------------------------------------------------------- */

/* The nodes that run, as this one's peers see them. */
static void survey_find_running(const struct wk_survey *s, uint8_t running[WK_NODE_SET_BYTES])
{
    for (uint16_t node = 1; node < WK_NODES_MAX; node++) {
        const struct wk_report *r = survey_report(s, node);

        if (!r || r->hung & SHARDS_BIT)
            continue;
        struct wk_cursor c = wk_cursor(wk_buf_slice(&r->missing));
        uint16_t other, relay;
        uint8_t lack;

        for (size_t i = 0; i < WK_NODE_SET_BYTES; i++)
            running[i] |= r->connected[i];
        while (survey_next_missing(&c, &other, &relay, &lack))
            if (relay)
                survey_set_add(running, other);
    }
}

static bool survey_can_relay(const struct wk_survey *s, uint16_t relay, uint16_t node)
{
    const struct wk_report *r = survey_report(s, relay);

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

/* A tunnel ends the connection that it replaces, which would count against the path.  After a fault
 * of all links, the first that recover would thus set back the others. */
static bool survey_recovers(const struct wk_survey *s, uint16_t node)
{
    const uint32_t worst_us = wk_slow_worst_us(&s->paths[node], PROMISING_S, s->shard->now_ms);

    return wk_tunnels_is_direct(s->cluster->tunnels, node) && worst_us &&
           worst_us < path_limits.slow_us;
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
    else if ((unreliable || s->missing_ticks[node] >= TUNNEL_TICKS) && !survey_recovers(s, node))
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
    uint8_t running[WK_NODE_SET_BYTES] = { 0 }, connected[WK_NODE_SET_BYTES] = { 0 };

    survey_find_running(s, running);
    wk_buf_clear(&s->own.missing);
    for (uint16_t node = 1; node < WK_NODES_MAX; node++) {
        const bool direct = survey_is_direct(s, node);
        const bool unreliable = s->paths[node].is && wk_tunnels_connection(c->tunnels, node);
        const enum wk_standing standing = wk_cluster_standing(c, node);

        /* The other end would close a tunnel over a path that it distrusts. */
        if (direct && standing == WK_STANDING_MEMBER && !(survey_hung(s, node) & SHARDS_BIT) &&
            !survey_is_unreliable(s, node))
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
    const bool changed = memcmp(connected, s->own.connected, WK_NODE_SET_BYTES) != 0;

    memcpy(s->own.connected, connected, WK_NODE_SET_BYTES);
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

static unsigned survey_failing_paths(const struct wk_survey *s)
{
    unsigned count = 0;

    for (uint16_t node = 1; node < WK_NODES_MAX; node++)
        count += s->paths[node].is;
    return count;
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
        const struct wk_report *r = survey_report(s, node);

        behind |= r && (uint64_t)r->reached + unreached > c->opt.slot_count;
    }
    if (!behind)
        s->behind_ticks = 0;
    else if (s->behind_ticks < CUT_OFF_TICKS)
        s->behind_ticks++;
    /* The peers may show that before this node has judged its last path. */
    const bool no_link_is_steady = s->best.path_us >= LOST_US && survey_failing_paths(s) > 1;
    const bool all_links_fail = no_link_is_steady || (s->least_path_us && !s->own.isolated);

    s->cut_off = s->behind_ticks == CUT_OFF_TICKS && survey_lacks_link(s) && !all_links_fail;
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
        const struct wk_report *r = survey_report(s, node);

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

    if (r == WK_RESOURCE_SHARDS && own_us >= LAPSE_US) /* nodes wake at different times */
        peers_us = MAX(peers_us, s->best.wait_us);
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
    const uint32_t us =
        wk_vitals_sample(s->cluster, r, r == WK_RESOURCE_SYNC ? best_us : s->best.wait_us);

    if (!s->held && s->own.us[r] && (r != WK_RESOURCE_SYNC || s->own.sync_age_s == 0))
        survey_judge(s, r, peers_us);
    if (us || r != WK_RESOURCE_SYNC)
        s->own.us[r] = us;
    if (r == WK_RESOURCE_SYNC)
        s->own.sync_age_s = us ? 0 : (uint8_t)MIN(s->own.sync_age_s + 1, UINT8_MAX);
}

/* With the sample that is not judged yet. */
static uint32_t survey_worst_us(const struct wk_survey *s, enum wk_resource r, uint32_t seconds)
{
    return MAX(s->own.us[r], wk_slow_worst_us(&s->slow[r], seconds, s->shard->now_ms));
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
    s->own.paused_us = survey_worst_us(s, WK_RESOURCE_SHARDS, PAUSE_NEWS_S);
    s->own.worst_us = MAX(survey_worst_us(s, WK_RESOURCE_SHARDS, WK_SLOW_RECENT_S),
                          survey_worst_us(s, WK_RESOURCE_READ, WK_SLOW_RECENT_S));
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
        const struct wk_report *r = survey_any_report(s, node);

        if (r && survey_set_has(r->connected, a) && survey_set_has(r->connected, b))
            link.relays++;
    }
    f->links[f->n_links++] = link;
}

static void survey_add_node(struct wk_survey *s, struct wk_survey_faults *f, uint16_t node)
{
    const struct wk_report *r = s->silent_ticks[node] >= STALE_TICKS && !s->paths[node].is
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
        const struct wk_report *r = survey_any_report(s, node);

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

/* ---- readiness ------------------------------------------------------------------------------- */

/* The worst recent delay of a peer's steadiest path to a third node. */
static uint32_t survey_steady_us(const struct wk_survey *s, const struct wk_report *r)
{
    const struct wk_steady_path *path = &r->steady[r->steady[0].node == s->self];

    return path->node ? path->worst_us : LOST_US;
}

/* Peers are judged by their recent worst.  That outlasts this node's own trouble, so a fault that
 * all share spares no node merely because it ends there a moment earlier. */
static void survey_find_best(struct wk_survey *s)
{
    uint32_t wait_us = UINT32_MAX, path_us = UINT32_MAX;
    bool has_peers = false;

    for (uint16_t node = 1; node < WK_NODES_MAX; node++) {
        const struct wk_report *r = survey_report(s, node);

        if (!s->reports[node] || wk_cluster_standing(s->cluster, node) == WK_STANDING_REMOVED)
            continue;
        has_peers = true;
        if (!r)
            continue;
        const uint32_t latest_us = MAX(r->us[WK_RESOURCE_SHARDS], r->us[WK_RESOURCE_READ]);

        wait_us = MIN(wait_us, MAX(r->worst_us, latest_us));
        path_us =
            MIN(path_us, r->hung & ~(1U << WK_RESOURCE_SYNC) ? LOST_US : survey_steady_us(s, r));
    }
    if (!has_peers) /* clients have no better node to go to than the last one */
        s->best.wait_us = s->best.path_us = 0;
    if (path_us == UINT32_MAX)
        return;
    s->best.wait_us = wait_us;
    s->best.path_us = path_us;
}

/* Trouble makes this node unready only while a peer does far better. */
static void survey_compare(struct wk_survey *s)
{
    const uint32_t stall_us = survey_worst_us(s, WK_RESOURCE_SHARDS, STALLING_S);

    s->stalling = s->slow[WK_RESOURCE_SHARDS].is && stall_us >= LAPSE_US &&
                  stall_us / WK_SLOW_FACTOR >= s->best.wait_us;
    s->own.isolated = s->least_path_us && s->least_path_us / WK_SLOW_FACTOR >= s->best.path_us;
    s->isolated = s->own.isolated;
}

/* Passing calls on needs no sync. */
const char *wk_survey_obstacle(const struct wk_cluster *c, uint64_t now_ms)
{
    const struct wk_survey *s = c->survey;

    if ((wk_vitals_hangs_alone(c, WK_RESOURCE_SHARDS, now_ms) && !(s && wk_paths_peers_hang(c))) ||
        (s && s->stalling))
        return "has a thread that hangs";
    if (s && wk_vitals_hangs_alone(c, WK_RESOURCE_READ, now_ms))
        return "cannot read from its disk";
    return s && s->isolated ? "has no reliable link" : NULL;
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
    if (!atomic_load(c->opt.level) || !atomic_load(&c->belongs))
        return;
    /* A long stall is judged before the next one can begin. */
    const bool due = now_ms >= s->sampled_ms + SAMPLE_MS || s->stalled;

    s->late_ms = MAX(s->late_ms, late_ms);
    survey_age_reports(s);
    survey_reach(s);
    survey_find_hung(s);
    survey_find_best(s);
    if (due) {
        s->held = wk_is_held("health");
        survey_resources(s);
        s->sampled_ms = now_ms;
        s->stalled = late_ms >= SAMPLE_MS;
        if (wk_tunnels_are_probed(c->tunnels))
            survey_paths(s);
    }
    survey_compare(s);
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
