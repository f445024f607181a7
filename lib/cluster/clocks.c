/* Every clock is kept as its base: what it shows less this node's monotonic clock, in microseconds.
 * A base changes only when its clock steps or drifts. */
#include "cluster/clocks.h"
#include <stdatomic.h>
#include <stdlib.h>
#include "base/hash.h"
#include "base/mem.h"
#include "cluster/cluster.h"

#define SECOND 1000000LL
#define AGREE_US SECOND                 /* clocks this close agree */
#define WRONG_US (2 * SECOND)           /* a larger offset is reported ... */
#define REPORT_AFTER_US (2 * SECOND)    /* ... once the peers have been asked again */
#define ROUND_TRIP_MAX_US (10 * SECOND) /* also the most that a hello can have taken */
#define FRESH_US (5 * SECOND)           /* for so long an answer counts */
#define DRIFT_US 1000                   /* between two probes, at most */
#define LEAP_US (300 * SECOND)          /* a smaller change of the time is simply followed */
#define GAP_REPORTED_US (3600 * SECOND)
#define BACK_WAIT_US (3600 * SECOND)      /* before the time follows the clocks far back */
#define MAJORITY_BACK_US (43200 * SECOND) /* a majority is followed this far back at once */
#define SAVE_US (WK_CLOCKS_SAVE_MS * 1000LL)
#define TIME_MAX_US (1ULL << 60) /* keeps all sums in range */
#define NEVER INT64_MIN

/* The base lies between these: the clock was read at some moment of a round trip. */
struct span {
    int64_t lo, hi;
};

struct peer {
    struct span system, time;
    struct wk_clocks_state state;
    int64_t asked_us, heard_us; /* of the last answer; 0: none since the last hello */
    bool known, linked, settled;
};

struct wk_clocks {
    struct wk_clock clock;
    struct wk_clocks_options opt;
    _Atomic int64_t shown, age;     /* the bases that readers get; age may be NEVER */
    _Atomic bool settled, set_back; /* the latter: there are setbacks */
    struct wk_clocks_status told;   /* to the log */

    pthread_mutex_t write_lock; /* of opt.write; only a holder of `lock` takes it */
    pthread_mutex_t lock;       /* of all below */
    uint32_t members;
    int64_t now_us, asleep_us;
    int64_t own;   /* the system clock */
    int64_t base;  /* the time; until it is settled, that of the last run, or NEVER */
    int64_t voted; /* what the majority, or the only clock, showed last */
    struct wk_setbacks setbacks;
    int64_t lag_us, until_us;
    bool stepped;
    uint16_t rival;
    int64_t rival_us;
    /* Since when; 0: it is not so. */
    int64_t doubted_us, behind_us, wrong_us, undecided_us, saved_us;
    struct peer peers[WK_NODES_MAX];
    uint32_t n_votes;
    struct vote {
        struct span span;
        uint16_t node; /* 0: this one, which comes first */
    } votes[WK_NODES_MAX + 1];
};

static int64_t clocks_min(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* How far the span is ahead of the base, at least. */
static int64_t clocks_distance(struct span s, int64_t base)
{
    if (s.lo > base)
        return s.lo - base;
    return s.hi < base ? s.hi - base : 0;
}

static void clocks_note_since(int64_t *since_us, bool is, int64_t now_us)
{
    if (!is || !*since_us)
        *since_us = is ? now_us : 0;
}

/* ---- reading --------------------------------------------------------------------------------- */

static uint64_t clocks_now_us(void *user)
{
    return wk_clock_now_us(((const struct wk_clocks *)user)->opt.system);
}

static uint64_t clocks_read_ms(void *user, const _Atomic int64_t *base)
{
    const int64_t us =
        atomic_load_explicit(base, memory_order_relaxed) + (int64_t)clocks_now_us(user);

    return us > 0 ? (uint64_t)us / 1000 : 0;
}

static uint64_t clocks_wall_ms(void *user)
{
    return clocks_read_ms(user, &((const struct wk_clocks *)user)->shown);
}

static uint64_t clocks_age_ms(void *user)
{
    return clocks_read_ms(user, &((const struct wk_clocks *)user)->age);
}

static uint64_t clocks_stamped_ms(void *user, uint64_t stamp_ms)
{
    struct wk_clocks *k = user;

    if (!k->set_back || stamp_ms >= TIME_MAX_US / 1000)
        return stamp_ms;
    pthread_mutex_lock(&k->lock);
    int64_t us = wk_setbacks_latest(&k->setbacks, (int64_t)stamp_ms * 1000);
    if (k->settled && us > k->base + (int64_t)clocks_now_us(k) + LEAP_US)
        us = wk_setbacks_before(&k->setbacks, us);
    pthread_mutex_unlock(&k->lock);
    return us > 0 ? (uint64_t)us / 1000 : 0;
}

static bool clocks_is_in_doubt(void *user)
{
    const struct wk_clocks *k = user;

    return k->set_back || k->age < k->shown;
}

static int clocks_random(void *user, void *p, size_t n)
{
    return wk_clock_random(((const struct wk_clocks *)user)->opt.system, p, n);
}

/* The thread may be preempted between two readings, so the closest pair counts. */
static struct span clocks_read_system(void)
{
    struct span best = { 0, INT64_MAX };

    for (int i = 0; i < 3; i++) {
        const int64_t before = (int64_t)wk_now_us(), wall = (int64_t)wk_wall_us();
        const struct span s = { wall - (int64_t)wk_now_us(), wall - before };
        if (s.hi - s.lo < best.hi - best.lo)
            best = s;
    }
    return best;
}

static void clocks_lock(struct wk_clocks *k)
{
    pthread_mutex_lock(&k->lock);
    k->now_us = (int64_t)clocks_now_us(k);
    if (k->opt.system) {
        k->own = ((int64_t)wk_clock_wall_ms(k->opt.system) - k->now_us / 1000) * 1000;
        return;
    }
    const struct span own = clocks_read_system();
    if (llabs(clocks_distance(own, k->own)) > DRIFT_US / 10)
        k->own = own.hi;
    /* The monotonic clock stops while the machine is suspended; that is no step. */
    const int64_t slept_us = (int64_t)wk_asleep_us() - k->asleep_us;
    if (slept_us > AGREE_US) {
        k->asleep_us += slept_us;
        k->base += k->base == NEVER ? 0 : slept_us;
    }
}

/* ---- the vote -------------------------------------------------------------------------------- */

static bool clocks_has_answered(const struct wk_clocks *k, const struct peer *p)
{
    return p->linked && p->heard_us && k->now_us - p->heard_us < FRESH_US;
}

/* `hellos`: also count peers that have yet to answer. */
static void clocks_gather(struct wk_clocks *k, bool hellos)
{
    k->votes[0] = (struct vote){ { k->own, k->own }, 0 };
    k->n_votes = 1;
    for (uint16_t node = 1; node < WK_NODES_MAX; node++) {
        const struct peer *p = &k->peers[node];
        if (p->linked && p->known && (hellos || clocks_has_answered(k, p)))
            k->votes[k->n_votes++] = (struct vote){ p->system, node };
    }
}

/* A vote supports the group whose earliest clock may be up to AGREE_US before `point`. */
static bool clocks_supports(const struct vote *v, int64_t point)
{
    return v->span.lo <= point && point <= v->span.hi + AGREE_US;
}

struct group {
    uint32_t size;
    const struct vote *best; /* this node's, or else the most precise */
};

static struct group clocks_group(const struct wk_clocks *k, int64_t point)
{
    struct group g = { 0, NULL };

    for (const struct vote *v = k->votes; v < k->votes + k->n_votes; v++) {
        if (!clocks_supports(v, point))
            continue;
        g.size++;
        if (!g.best || v->span.hi - v->span.lo < g.best->span.hi - g.best->span.lo)
            g.best = v;
    }
    return g;
}

/* NULL: there is none. */
static const struct vote *clocks_majority(const struct wk_clocks *k)
{
    const uint32_t of = k->members > k->n_votes ? k->members : k->n_votes;
    const struct vote *best = NULL;

    for (uint32_t i = 0; k->members && i < k->n_votes && best != k->votes; i++) {
        const struct group g = clocks_group(k, k->votes[i].span.lo);
        if (g.size > of / 2 && (!best || g.best == k->votes))
            best = g.best;
    }
    return best;
}

/* Of the peers that have the time.  It can only be wrong where a machine has stood still, so the
 * latest counts.  NULL: there is none. */
static const struct peer *clocks_latest(const struct wk_clocks *k)
{
    const struct peer *best = NULL;

    for (uint32_t i = 1; i < k->n_votes; i++) {
        const struct peer *p = &k->peers[k->votes[i].node];
        if (p->settled && clocks_has_answered(k, p) && (!best || p->time.lo > best->time.lo))
            best = p;
    }
    return best;
}

/* The time is no earlier than any node last knew it.  NEVER: none did. */
static int64_t clocks_floor(const struct wk_clocks *k)
{
    int64_t floor = k->base;

    for (uint32_t i = 1; i < k->n_votes; i++) {
        const struct peer *p = &k->peers[k->votes[i].node];
        if (p->state.time_us && p->time.lo > floor)
            floor = p->time.lo;
    }
    return floor;
}

/* The largest group that is not before the floor, and of equal ones the closest to it.  Without a
 * floor the latest, since a stamp that is too late costs no message. */
static int64_t clocks_guess(struct wk_clocks *k)
{
    clocks_gather(k, true);
    const int64_t floor = clocks_floor(k);
    int64_t guess = floor;
    uint32_t size = 0;

    for (uint32_t i = 0; i < k->n_votes; i++) {
        const struct group g = clocks_group(k, k->votes[i].span.lo);
        const struct span s = g.best->span;
        if (s.hi + WRONG_US < floor)
            continue;
        if (g.size > size || (g.size == size && (floor == NEVER ? s.lo > guess : s.lo < guess))) {
            size = g.size;
            guess = s.lo;
        }
    }
    k->rival = 0;
    k->rival_us = WRONG_US;
    for (uint32_t i = 1; i < k->n_votes; i++) {
        const int64_t apart_us = llabs(clocks_distance(k->votes[i].span, k->own));
        if (apart_us > k->rival_us) {
            k->rival = k->votes[i].node;
            k->rival_us = apart_us;
        }
    }
    return guess;
}

/* ---- moving the time ------------------------------------------------------------------------- */

static int64_t clocks_delay_us(const struct wk_clocks *k)
{
    const uint64_t own_ms = atomic_load(k->opt.delay_ms);
    const uint64_t cluster_ms = k->opt.cluster_delay_ms ? atomic_load(k->opt.cluster_delay_ms) : 0;
    const uint64_t ms = cluster_ms > own_ms ? cluster_ms : own_ms;

    return (int64_t)(ms < TIME_MAX_US / 1000 ? ms * 1000 : TIME_MAX_US);
}

static void clocks_take_lag(struct wk_clocks *k, const struct wk_clocks_state *s)
{
    k->lag_us = (int64_t)s->lag_us;
    k->until_us = k->now_us + (int64_t)s->left_us;
    k->stepped = s->stepped;
}

static struct wk_clocks_state clocks_state(const struct wk_clocks *k)
{
    return (struct wk_clocks_state){
        .time_us = k->base == NEVER ? 0 : (uint64_t)(k->base + k->now_us),
        .lag_us = (uint64_t)k->lag_us,
        .left_us = k->until_us > k->now_us ? (uint64_t)(k->until_us - k->now_us) : 0,
        .stepped = k->stepped,
    };
}

static void clocks_store_step(struct wk_clocks *k)
{
    const struct wk_clocks_state state = clocks_state(k);

    if (!k->opt.write)
        return;
    pthread_mutex_lock(&k->write_lock);
    k->opt.write(k->opt.user, &state, &k->setbacks, false);
    pthread_mutex_unlock(&k->write_lock);
}

/* Returns the size of the step. */
static int64_t clocks_set(struct wk_clocks *k, int64_t to)
{
    const int64_t by_us = k->base == NEVER ? 0 : to - k->base;

    if (by_us)
        wk_setbacks_move(&k->setbacks, k->base + k->now_us, by_us);
    k->base = to;
    if (by_us < -AGREE_US)
        clocks_store_step(k);
    return by_us;
}

/* Deletion by age does not leap along.  It waits for as long as the leap was, up to the delay. */
static void clocks_move(struct wk_clocks *k, int64_t to)
{
    const int64_t by_us = clocks_set(k, to);

    if (by_us > LEAP_US || k->lag_us)
        k->lag_us += by_us;
    if (by_us > LEAP_US) {
        k->until_us = k->now_us + k->lag_us;
        k->stepped |= k->settled;
    }
    if (llabs(by_us) > AGREE_US)
        k->saved_us = 0;
}

/* Whether the time of a peer, or at a common start that of its last run, allows for `to`. */
static bool clocks_peer_is_at(const struct wk_clocks *k, int64_t to)
{
    for (uint32_t i = 1; i < k->n_votes; i++) {
        const struct peer *p = &k->peers[k->votes[i].node];
        if (p->state.time_us && (p->settled || !k->settled) && p->time.lo < to + LEAP_US)
            return true;
    }
    return false;
}

/* Where the time goes if the clocks show `to`.  Most steps far back are soon corrected, so it does
 * not follow them at once, unless that would part it from a peer's. */
static int64_t clocks_target(struct wk_clocks *k, int64_t to, int64_t far_us)
{
    const bool behind = k->base != NEVER && to < k->base - k->lag_us - LEAP_US;

    k->voted = to;
    clocks_note_since(&k->behind_us, behind, k->now_us);
    const bool waits = behind && to < k->base - k->lag_us - far_us && !clocks_peer_is_at(k, to) &&
                       k->now_us - k->behind_us < clocks_min(BACK_WAIT_US, clocks_delay_us(k));
    if (waits && !k->settled)
        (void)clocks_set(k, clocks_floor(k));
    if (behind && !k->settled) {
        wk_setbacks_resume(&k->setbacks, k->base + k->now_us);
        clocks_store_step(k);
    }
    return waits ? k->base - k->lag_us : to;
}

static void clocks_follow_alone(struct wk_clocks *k)
{
    clocks_move(k, clocks_target(k, k->own, LEAP_US));
    k->settled = true;
}

/* Answers of different moments can make up a majority that never existed. */
static bool clocks_is_confirmed(const struct wk_clocks *k)
{
    for (uint32_t i = 1; i < k->n_votes; i++) {
        const struct peer *p = &k->peers[k->votes[i].node];
        if (p->asked_us < k->doubted_us)
            return false;
    }
    return true;
}

/* Only the early end of a span is ever taken: a slow answer makes the time late, never early. */
static void clocks_follow_peers(struct wk_clocks *k)
{
    const struct vote *majority = clocks_majority(k);
    const struct peer *latest = clocks_latest(k);

    if (!k->settled && latest) {
        (void)clocks_set(k, latest->time.lo);
        clocks_take_lag(k, &latest->state);
    } else if (!k->settled && !majority) {
        return;
    }
    int64_t to = k->base;
    if (majority) {
        if (majority == k->votes || to == NEVER ||
            llabs(clocks_distance(majority->span, to)) > AGREE_US)
            to = majority->span.lo;
        to = clocks_target(k, to, MAJORITY_BACK_US);
    } else if (latest && latest->time.lo > to + AGREE_US) {
        to = latest->time.lo;
    }
    clocks_note_since(&k->doubted_us, k->settled && llabs(to - k->base) > AGREE_US, k->now_us);
    if (clocks_is_confirmed(k)) {
        /* If a peer's time is there already, it knows whether that was a leap: this machine may
         * only have been paused. */
        const bool catches_up = k->settled && latest && to - k->base > LEAP_US &&
                                llabs(clocks_distance(latest->time, to)) <= WRONG_US;
        clocks_move(k, to);
        if (catches_up)
            clocks_take_lag(k, &latest->state);
        k->doubted_us = 0;
    }
    k->settled = true;
}

static void clocks_judge(struct wk_clocks *k)
{
    clocks_gather(k, false);
    const bool alone = k->members == 1 && k->n_votes == 1;

    if (alone)
        clocks_follow_alone(k);
    else
        clocks_follow_peers(k);
    k->set_back = k->setbacks.n_steps || k->setbacks.n_ranges;
    if (!k->settled) {
        k->shown = clocks_guess(k);
        clocks_note_since(&k->undecided_us, k->rival, k->now_us);
        return;
    }
    k->until_us = clocks_min(k->until_us, k->now_us + clocks_delay_us(k));
    if (k->lag_us && (k->lag_us <= LEAP_US || k->until_us <= k->now_us))
        clocks_take_lag(k, &(struct wk_clocks_state){ 0 });
    k->shown = k->base;
    k->age = clocks_min(k->base - k->lag_us, k->behind_us ? k->voted : INT64_MAX);
    k->undecided_us = 0;
    clocks_note_since(&k->wrong_us, llabs(k->own - k->base) > WRONG_US, k->now_us);
}

/* ---- peers ----------------------------------------------------------------------------------- */

void wk_clocks_set_members(struct wk_clocks *k, uint32_t count)
{
    clocks_lock(k);
    k->members = count;
    clocks_judge(k);
    pthread_mutex_unlock(&k->lock);
}

void wk_clocks_hello(struct wk_clocks *k, uint16_t node, uint64_t clock_ms)
{
    WK_ASSERT(node < WK_NODES_MAX);
    if (!clock_ms || clock_ms >= TIME_MAX_US / 1000)
        return;
    clocks_lock(k);
    struct peer *p = &k->peers[node];
    const int64_t lo = (int64_t)clock_ms * 1000 - k->now_us;
    if (!clocks_has_answered(k, p))
        *p = (struct peer){ .system = { lo, lo + ROUND_TRIP_MAX_US },
                            .known = true,
                            .linked = p->linked };
    pthread_mutex_unlock(&k->lock);
}

void wk_clocks_link(struct wk_clocks *k, uint16_t node, bool up)
{
    WK_ASSERT(node < WK_NODES_MAX);
    clocks_lock(k);
    const bool came = up && !k->peers[node].linked;
    k->peers[node].linked = up;
    if (came && !k->settled)
        clocks_judge(k);
    pthread_mutex_unlock(&k->lock);
}

/* A slow answer that fits the earlier ones takes nothing from their precision. */
static void clocks_narrow(struct span *s, uint64_t read_us, int64_t asked_us, int64_t now_us)
{
    const struct span before = { s->lo - DRIFT_US, s->hi + DRIFT_US };

    *s = (struct span){ (int64_t)read_us - now_us, (int64_t)read_us - asked_us };
    if (before.lo > s->hi || before.hi < s->lo)
        return;
    s->lo = before.lo > s->lo ? before.lo : s->lo;
    s->hi = clocks_min(before.hi, s->hi);
}

void wk_clocks_heard(struct wk_clocks *k, uint16_t node, uint64_t asked_us, wkim_slice answer)
{
    struct wk_cursor in = wk_cursor(answer);
    const uint64_t system_us = wk_cursor_u64(&in);
    const bool settled = wk_cursor_u8(&in);
    struct wk_clocks_state state;
    struct wk_setbacks setbacks;

    WK_ASSERT(node < WK_NODES_MAX);
    if (!wk_clocks_state_take(&in, &state) || system_us >= TIME_MAX_US)
        return;
    clocks_lock(k);
    struct peer *p = &k->peers[node];
    if (asked_us <= (uint64_t)k->now_us && k->now_us - (int64_t)asked_us <= ROUND_TRIP_MAX_US) {
        p->asked_us = (int64_t)asked_us;
        p->heard_us = k->now_us;
        clocks_narrow(&p->system, system_us, p->asked_us, k->now_us);
        clocks_narrow(&p->time, state.time_us, p->asked_us, k->now_us);
        if (wk_setbacks_take(&in, &setbacks))
            wk_setbacks_merge(&k->setbacks, &setbacks);
        p->state = state;
        p->known = true;
        p->settled = settled;
        if (!k->settled || k->doubted_us)
            clocks_judge(k);
    }
    pthread_mutex_unlock(&k->lock);
}

/* ---- state ----------------------------------------------------------------------------------- */

void wk_clocks_state_put(struct wk_buf *out, const struct wk_clocks_state *s)
{
    wk_buf_u64(out, s->time_us);
    wk_buf_u64(out, s->lag_us);
    wk_buf_u64(out, s->left_us);
    wk_buf_u8(out, s->stepped);
}

void wk_clocks_file_begin(struct wk_buf *empty, const struct wk_clocks_state *s)
{
    wk_clocks_state_put(empty, s);
    wk_buf_u32(empty, wk_crc32c(0, empty->p, empty->n));
}

bool wk_clocks_state_take(struct wk_cursor *in, struct wk_clocks_state *out)
{
    out->time_us = wk_cursor_u64(in);
    out->lag_us = wk_cursor_u64(in);
    out->left_us = wk_cursor_u64(in);
    out->stepped = wk_cursor_u8(in);
    return !in->bad && (out->time_us | out->lag_us | out->left_us) < TIME_MAX_US;
}

void wk_clocks_state(struct wk_clocks *k, struct wk_clocks_state *out)
{
    clocks_lock(k);
    *out = clocks_state(k);
    pthread_mutex_unlock(&k->lock);
}

/* The write lock is taken first, so that an older state never replaces a newer one. */
void wk_clocks_store(struct wk_clocks *k, bool closed)
{
    clocks_lock(k);
    const struct wk_clocks_state state = clocks_state(k);
    const struct wk_setbacks setbacks = k->setbacks;

    pthread_mutex_lock(&k->write_lock);
    pthread_mutex_unlock(&k->lock);
    k->opt.write(k->opt.user, &state, &setbacks, closed);
    pthread_mutex_unlock(&k->write_lock);
}

void wk_clocks_answer(struct wk_clocks *k, struct wk_buf *out)
{
    clocks_lock(k);
    const struct wk_clocks_state state = clocks_state(k);
    wk_buf_u64(out, (uint64_t)(k->own + k->now_us));
    wk_buf_u8(out, k->settled);
    wk_clocks_state_put(out, &state);
    if (k->setbacks.n_ranges) /* release 0.4.0 does not read so far */
        wk_setbacks_put(out, &k->setbacks);
    pthread_mutex_unlock(&k->lock);
}

/* ---- reports --------------------------------------------------------------------------------- */

static bool clocks_has_lasted(const struct wk_clocks *k, int64_t since_us)
{
    return since_us && k->now_us - since_us >= REPORT_AFTER_US;
}

void wk_clocks_status(struct wk_clocks *k, struct wk_clocks_status *out)
{
    clocks_lock(k);
    const int64_t offset_us = k->own - k->shown;
    *out = (struct wk_clocks_status){
        .offset_ms = offset_us / 1000,
        .wrong = clocks_has_lasted(k, k->wrong_us) && llabs(offset_us) > WRONG_US,
    };
    if (clocks_has_lasted(k, k->undecided_us)) {
        out->rival = k->rival;
        out->rival_ms = (uint64_t)k->rival_us / 1000;
    }
    if (k->settled && (k->stepped || k->lag_us > GAP_REPORTED_US)) {
        out->lag_ms = (uint64_t)k->lag_us / 1000;
        out->left_ms = clocks_state(k).left_us / 1000;
        out->stepped = k->stepped;
    }
    pthread_mutex_unlock(&k->lock);
}

static void clocks_tell(struct wk_clocks *k)
{
    const struct wk_log *log = k->opt.log;
    struct wk_clocks_status s;

    wk_clocks_status(k, &s);
    if (s.wrong && !k->told.wrong)
        wk_log(log, WK_LOG_WARN, "cluster", "clock_offset",
               "ahead_ms=%lld text=\"the system clock is not used\"", (long long)s.offset_ms);
    if (s.rival && !k->told.rival)
        wk_log(log, WK_LOG_WARN, "cluster", "clock_undecided",
               "node=%u apart_ms=%llu text=\"nothing is deleted by age\"", s.rival,
               (unsigned long long)s.rival_ms);
    if (s.lag_ms && !k->told.lag_ms)
        wk_log(log, WK_LOG_WARN, "cluster", "clock_stepped",
               "ahead_ms=%llu wait_ms=%llu text=\"deletion by age is delayed\"",
               (unsigned long long)s.lag_ms, (unsigned long long)s.left_ms);
    if (!s.wrong && !s.rival && !s.lag_ms && (k->told.wrong || k->told.rival || k->told.lag_ms))
        wk_log(log, WK_LOG_INFO, "cluster", "clock_trusted", "ahead_ms=%lld",
               (long long)s.offset_ms);
    k->told = s;
}

void wk_clocks_tick(struct wk_clocks *k)
{
    clocks_lock(k);
    clocks_judge(k);
    const bool save = k->base != NEVER && (!k->saved_us || k->now_us - k->saved_us >= SAVE_US);
    if (save && k->settled)
        k->saved_us = k->now_us;
    pthread_mutex_unlock(&k->lock);
    if (save && k->opt.save)
        k->opt.save(k->opt.user);
    clocks_tell(k);
}

/* ---- life ------------------------------------------------------------------------------------ */

int wk_clocks_new(struct wk_clocks **out, const struct wk_clocks_options *opt)
{
    struct wk_clocks *k = wk_calloc(1, sizeof(*k));

    if (!k)
        return WKIM_ENOMEM;
    k->clock = (struct wk_clock){ clocks_now_us, clocks_wall_ms,    clocks_random,     k,
                                  clocks_age_ms, clocks_stamped_ms, clocks_is_in_doubt };
    k->opt = *opt;
    k->setbacks = opt->setbacks;
    k->age = k->base = NEVER;
    if (!opt->closed)
        wk_setbacks_extend(&k->setbacks,
                           (int64_t)(opt->last.time_us + WK_CLOCKS_UNSAVED_MS * 1000));
    pthread_mutex_init(&k->lock, NULL);
    pthread_mutex_init(&k->write_lock, NULL);
    clocks_lock(k);
    if (opt->last.time_us)
        k->base = (int64_t)opt->last.time_us - k->now_us;
    clocks_take_lag(k, &opt->last);
    clocks_judge(k);
    pthread_mutex_unlock(&k->lock);
    *out = k;
    return WKIM_OK;
}

void wk_clocks_free(struct wk_clocks *k)
{
    if (!k)
        return;
    pthread_mutex_destroy(&k->write_lock);
    pthread_mutex_destroy(&k->lock);
    wk_free(k);
}

const struct wk_clock *wk_clocks_clock(const struct wk_clocks *k)
{
    return &k->clock;
}

bool wk_clocks_is_settled(const struct wk_clocks *k)
{
    return k->settled;
}
